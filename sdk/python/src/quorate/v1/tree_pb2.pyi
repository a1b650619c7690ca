from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ZnodeAcl(_message.Message):
    __slots__ = ("perms", "scheme", "id")
    PERMS_FIELD_NUMBER: _ClassVar[int]
    SCHEME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    perms: int
    scheme: str
    id: str
    def __init__(self, perms: _Optional[int] = ..., scheme: _Optional[str] = ..., id: _Optional[str] = ...) -> None: ...

class Znode(_message.Message):
    __slots__ = ("path", "data", "acl", "czxid", "mzxid", "pzxid", "ctime_ms", "mtime_ms", "version", "aversion", "children_created")
    PATH_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    ACL_FIELD_NUMBER: _ClassVar[int]
    CZXID_FIELD_NUMBER: _ClassVar[int]
    MZXID_FIELD_NUMBER: _ClassVar[int]
    PZXID_FIELD_NUMBER: _ClassVar[int]
    CTIME_MS_FIELD_NUMBER: _ClassVar[int]
    MTIME_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    AVERSION_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_CREATED_FIELD_NUMBER: _ClassVar[int]
    path: str
    data: bytes
    acl: _containers.RepeatedCompositeFieldContainer[ZnodeAcl]
    czxid: int
    mzxid: int
    pzxid: int
    ctime_ms: int
    mtime_ms: int
    version: int
    aversion: int
    children_created: int
    def __init__(self, path: _Optional[str] = ..., data: _Optional[bytes] = ..., acl: _Optional[_Iterable[_Union[ZnodeAcl, _Mapping]]] = ..., czxid: _Optional[int] = ..., mzxid: _Optional[int] = ..., pzxid: _Optional[int] = ..., ctime_ms: _Optional[int] = ..., mtime_ms: _Optional[int] = ..., version: _Optional[int] = ..., aversion: _Optional[int] = ..., children_created: _Optional[int] = ...) -> None: ...

class TreeStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class TreeStatusReply(_message.Message):
    __slots__ = ("listen", "connections", "watches", "sessions", "znodes", "size_bytes")
    LISTEN_FIELD_NUMBER: _ClassVar[int]
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    WATCHES_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    ZNODES_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    listen: str
    connections: int
    watches: int
    sessions: int
    znodes: int
    size_bytes: int
    def __init__(self, listen: _Optional[str] = ..., connections: _Optional[int] = ..., watches: _Optional[int] = ..., sessions: _Optional[int] = ..., znodes: _Optional[int] = ..., size_bytes: _Optional[int] = ...) -> None: ...

class ListZnodesRequest(_message.Message):
    __slots__ = ("after",)
    AFTER_FIELD_NUMBER: _ClassVar[int]
    after: str
    def __init__(self, after: _Optional[str] = ...) -> None: ...

class ListZnodesReply(_message.Message):
    __slots__ = ("zxid", "znodes", "next", "clients", "is_incomplete", "room_bytes")
    ZXID_FIELD_NUMBER: _ClassVar[int]
    ZNODES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    CLIENTS_FIELD_NUMBER: _ClassVar[int]
    IS_INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    ROOM_BYTES_FIELD_NUMBER: _ClassVar[int]
    zxid: int
    znodes: _containers.RepeatedCompositeFieldContainer[Znode]
    next: str
    clients: _containers.RepeatedScalarFieldContainer[str]
    is_incomplete: bool
    room_bytes: int
    def __init__(self, zxid: _Optional[int] = ..., znodes: _Optional[_Iterable[_Union[Znode, _Mapping]]] = ..., next: _Optional[str] = ..., clients: _Optional[_Iterable[str]] = ..., is_incomplete: _Optional[bool] = ..., room_bytes: _Optional[int] = ...) -> None: ...

class TreeSession(_message.Message):
    __slots__ = ("id", "address", "user", "timeout_ms", "ephemeral_znodes", "revoked")
    ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    EPHEMERAL_ZNODES_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    id: int
    address: str
    user: str
    timeout_ms: int
    ephemeral_znodes: int
    revoked: bool
    def __init__(self, id: _Optional[int] = ..., address: _Optional[str] = ..., user: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., ephemeral_znodes: _Optional[int] = ..., revoked: _Optional[bool] = ...) -> None: ...

class ListTreeSessionsRequest(_message.Message):
    __slots__ = ("after",)
    AFTER_FIELD_NUMBER: _ClassVar[int]
    after: int
    def __init__(self, after: _Optional[int] = ...) -> None: ...

class ListTreeSessionsReply(_message.Message):
    __slots__ = ("sessions", "next")
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    sessions: _containers.RepeatedCompositeFieldContainer[TreeSession]
    next: int
    def __init__(self, sessions: _Optional[_Iterable[_Union[TreeSession, _Mapping]]] = ..., next: _Optional[int] = ...) -> None: ...
