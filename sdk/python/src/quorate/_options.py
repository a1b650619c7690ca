"""The options of a connection, and the checks of what users pass in."""

import logging
import os
import re
import ssl
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypedDict

import grpc

_ENDPOINT = re.compile(r"(?:(https?)://)?((?:[\w.-]+|\[[0-9a-fA-F:.]+\]):(\d{1,5}))/?")
_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f]")
_NAME_BYTES_MAX = 512
_SPEC_BYTES_MAX = 64 * 1024

type File = str | os.PathLike[str]


class ConnectionOptions(TypedDict, total=False):
    """How a `Client` or a `Node` reaches its cluster. `None` means the default."""

    ca_file: File | None
    """Verifies the servers, PEM. By default the system's roots do."""
    cert_file: File | None
    """The client certificate, PEM."""
    key_file: File | None
    """The private key of the client certificate, PEM."""
    user: str | None
    password: str | None
    cluster_identity: str | None
    """Refuses any other cluster. By default, the one of most endpoints is used."""


class Tls:
    """Reads its files again when they change, so that certificates can be renewed."""

    def __init__(self, options: ConnectionOptions) -> None:
        self._options = options
        self._stamp = self._read_stamp()
        self._credentials = _credentials(options)

    def credentials(self) -> grpc.ChannelCredentials:
        if (stamp := self._read_stamp()) != self._stamp:
            self._stamp = stamp
            try:
                self._credentials = _credentials(self._options)
            except (ValueError, OSError) as error:
                # A renewal may be half done.
                logging.getLogger("quorate").warning("keeping the old certificates: %s", error)
        return self._credentials

    def _read_stamp(self) -> list[bytes | None]:
        options, stamp = self._options, []
        for file in (options.get("ca_file"), options.get("cert_file"), options.get("key_file")):
            with suppress(OSError):
                stamp.append(_read(file))
        return stamp


@dataclass(frozen=True, slots=True)
class Endpoint:
    address: str
    tls: Tls | None


@dataclass(frozen=True, slots=True)
class Connection:
    """Checked options."""

    endpoints: list[Endpoint]
    identity: str | None
    user: str | None
    password: str | None = field(repr=False)


def connection_of(endpoints: str | Iterable[str] | None, options: ConnectionOptions) -> Connection:
    if unknown := options.keys() - ConnectionOptions.__optional_keys__:
        known = ", ".join(sorted(ConnectionOptions.__optional_keys__))
        raise TypeError(f"unknown option {min(unknown)!r}; those of the connection are {known}")
    for first, second in (("user", "password"), ("cert_file", "key_file")):
        if (options.get(first) is None) != (options.get(second) is None):
            raise ValueError(f"{first} and {second} belong together; give both or neither")
    identity = options.get("cluster_identity")
    if identity is not None and not re.fullmatch("[0-9a-fA-F]{32}", identity):
        raise ValueError(
            f"cluster_identity is {identity!r}; give the 32 hex digits that `quorate status` shows"
        )
    return Connection(
        _parse_endpoints(endpoints, options),
        identity and identity.lower(),
        options.get("user"),
        options.get("password"),
    )


def check_name(what: str, name: str) -> None:
    if not isinstance(name, str):
        raise TypeError(f"{what} is {name!r}; give a string")
    if not 1 <= (size := len(name.encode())) <= _NAME_BYTES_MAX:
        raise ValueError(f"{what} has {size} bytes; give it 1 to {_NAME_BYTES_MAX}")
    if _CONTROL.search(name):
        raise ValueError(f"{what} {name!r} has a control character; remove it")


def check_size(what: str, size: int) -> None:
    if size > _SPEC_BYTES_MAX:
        raise ValueError(f"{what} take {size} bytes; shorten them to {_SPEC_BYTES_MAX}")


def _parse_endpoints(
    given: str | Iterable[str] | None, options: ConnectionOptions
) -> list[Endpoint]:
    if given is None:
        given = os.environ.get("QUORATE_ENDPOINTS") or "127.0.0.1:2379"
    has_files = bool(options.get("ca_file") or options.get("cert_file"))
    tls = None
    endpoints: dict[str, Endpoint] = {}
    for text in given.split(",") if isinstance(given, str) else given:
        found = _ENDPOINT.fullmatch(text.strip())
        if not found or not 0 < int(found[3]) < 65536:
            raise ValueError(
                f"the endpoint {text!r} is malformed; "
                "write host:port, http://host:port or https://host:port"
            )
        scheme, address = found[1], found[2]
        if scheme == "http" and has_files:
            raise ValueError(f"the endpoint {text!r} would ignore the TLS files; write https://")
        is_secure = scheme == "https" or has_files
        if is_secure and tls is None:
            tls = Tls(options)
        endpoints[address] = Endpoint(address, tls if is_secure else None)
    if not endpoints:
        raise ValueError("there are no endpoints; give at least one, or None for the default")
    return list(endpoints.values())


def _credentials(options: ConnectionOptions) -> grpc.ChannelCredentials:
    ca, cert, key = options.get("ca_file"), options.get("cert_file"), options.get("key_file")
    # gRPC would report a bad file only as a server that cannot be reached.
    try:
        context = ssl.create_default_context(cafile=ca and os.fspath(ca))
    except OSError as error:
        raise ValueError(f"ca_file {ca}: {error}; give a certificate in PEM") from error
    try:
        if cert:
            context.load_cert_chain(cert, key, password="")
    except OSError as error:
        raise ValueError(
            f"cert_file {cert} and key_file {key}: {error}; "
            "give a certificate and its unencrypted key in PEM"
        ) from error
    system = "".join(map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(binary_form=True)))
    return grpc.ssl_channel_credentials(
        # Where Python lists no roots of the system, gRPC uses those that it comes with.
        root_certificates=_read(ca) or system.encode() or None,
        private_key=_read(key),
        certificate_chain=_read(cert),
    )


def _read(file: File | None) -> bytes | None:
    return Path(file).read_bytes() if file else None
