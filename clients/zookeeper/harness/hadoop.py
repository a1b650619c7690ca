"""Hadoop's configuration, for HBase and Accumulo."""

from collections.abc import Mapping

# The default for local files adds checksums, and for their sake buffers a write-ahead log.
UNBUFFERED_LOCAL_FILES = {"fs.file.impl": "org.apache.hadoop.fs.RawLocalFileSystem"}


def site_xml(settings: Mapping[str, object]) -> str:
    properties = "".join(f"  <property><name>{name}</name><value>{value}</value></property>\n"
                         for name, value in settings.items())
    return f"<configuration>\n{properties}</configuration>\n"
