"""SolrCloud: two nodes, and a collection of two shards with two replicas each."""

import io
import json
import zipfile
from typing import Any

from harness import install
from harness.cluster import Cluster
from harness.failover import System, write_through_kills
from harness.trial import Failure, Process, Trial, free_port, http

NODE_CONFIG = """<solr>
  <solrcloud>
    <str name="zkHost">{servers}/solr</str>
    <int name="zkClientTimeout">15000</int>
    <str name="host">127.0.0.1</str>
    <int name="hostPort">{port}</int>
  </solrcloud>
</solr>
"""
CONFIG_SET = {
    "solrconfig.xml": """<config>
  <luceneMatchVersion>10.4</luceneMatchVersion>
  <updateHandler><updateLog/></updateHandler>
  <requestHandler name="/select" class="solr.SearchHandler"/>
</config>
""",
    # Solr converts this to a managed schema, which it writes to the coordinator.
    "schema.xml": """<schema name="keys" version="1.7">
  <uniqueKey>id</uniqueKey>
  <field name="id" type="text"/>
  <field name="_version_" type="number"/>
  <fieldType name="text" class="solr.StrField"/>
  <fieldType name="number" class="solr.LongPointField"/>
</schema>
""",
}


class Solr(System):
    def __init__(self, trial: Trial, cluster: Cluster) -> None:
        super().__init__(trial)
        self._servers = cluster.connection_string
        self._ports = [free_port(), free_port()]

    def launch(self, node: int) -> list[Process]:
        port = self._ports[node]
        config = NODE_CONFIG.format(servers=self._servers, port=port)
        home = self.trial.write(f"node{node}/solr.xml", config).parent
        return [self.trial.start(f"node{node}", [
            *install.jvm("solr", 320), f"-DzkHost={self._servers}/solr",
            "-Dsolr.zookeeper.chroot.create=true", f"-Dsolr.install.dir={home}",
            f"-Dsolr.logs.dir={home}", "Node", home, str(port)])]

    def call(self, path: str, body: bytes | None = None, kind: str = "application/json") -> Any:
        """Asks the node that has run longest."""
        port = self._ports[list(self.nodes)[0]]
        return json.loads(http(port, f"/solr/{path}", body, content_type=kind))

    def is_ready(self) -> bool:
        status = self.call("admin/collections?action=CLUSTERSTATUS")["cluster"]
        running = {f"127.0.0.1:{self._ports[node]}_solr" for node in self.nodes}
        for collection in status["collections"].values():
            for shard in collection["shards"].values():
                active = [replica for replica in shard["replicas"].values()
                          if replica["state"] == "active" and replica["node_name"] in running]
                if len(active) != len(running) or not any("leader" in one for one in active):
                    return False
        return set(status["live_nodes"]) == running

    def create_collection(self) -> None:
        archive = io.BytesIO()
        with zipfile.ZipFile(archive, "w") as files:
            for name, text in CONFIG_SET.items():
                files.writestr(name, text)
        self.call("admin/configs?action=UPLOAD&name=keys", archive.getvalue(),
                  "application/octet-stream")
        self.call("admin/collections?action=CREATE&name=keys&collection.configName=keys"
                  "&numShards=2&replicationFactor=2")
        self.trial.wait_for("four active replicas", self.is_ready)

    def write(self, key: str) -> None:
        self.call("keys/update", json.dumps([{"id": key}]).encode())

    def read(self) -> set[str]:
        self.call("keys/update?commit=true", b"[]")
        found = self.call("keys/select?q=*:*&fl=id&rows=100000")["response"]["docs"]
        return {document["id"] for document in found}


def prepare() -> None:
    install.java("solr")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    solr = Solr(trial, cluster)
    solr.start(0)
    solr.start(1)
    solr.create_collection()
    # The admin page reads /zookeeper/config, and sends `ruok`, `mntr` and `conf` to each server.
    status = solr.call("admin/zookeeper/status")["zkStatus"]
    if status["status"] != "green":
        raise Failure(f"Solr's page about the servers is not green: {status}")
    write_through_kills(solr, cluster).verify(solr.read)
