from quorate.v1 import tenure_pb2 as _tenure_pb2
from quorate.v1 import group_pb2 as _group_pb2
from quorate.v1 import replica_pb2 as _replica_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class NodeUp(_message.Message):
    __slots__ = ("open", "resume", "keep_alive", "contend", "withdraw", "report", "close", "report_faulty", "withdraw_report")
    OPEN_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    KEEP_ALIVE_FIELD_NUMBER: _ClassVar[int]
    CONTEND_FIELD_NUMBER: _ClassVar[int]
    WITHDRAW_FIELD_NUMBER: _ClassVar[int]
    REPORT_FIELD_NUMBER: _ClassVar[int]
    CLOSE_FIELD_NUMBER: _ClassVar[int]
    REPORT_FAULTY_FIELD_NUMBER: _ClassVar[int]
    WITHDRAW_REPORT_FIELD_NUMBER: _ClassVar[int]
    open: Open
    resume: Resume
    keep_alive: KeepAlive
    contend: Contend
    withdraw: Withdraw
    report: Reports
    close: Close
    report_faulty: ReportFaulty
    withdraw_report: WithdrawReport
    def __init__(self, open: _Optional[_Union[Open, _Mapping]] = ..., resume: _Optional[_Union[Resume, _Mapping]] = ..., keep_alive: _Optional[_Union[KeepAlive, _Mapping]] = ..., contend: _Optional[_Union[Contend, _Mapping]] = ..., withdraw: _Optional[_Union[Withdraw, _Mapping]] = ..., report: _Optional[_Union[Reports, _Mapping]] = ..., close: _Optional[_Union[Close, _Mapping]] = ..., report_faulty: _Optional[_Union[ReportFaulty, _Mapping]] = ..., withdraw_report: _Optional[_Union[WithdrawReport, _Mapping]] = ...) -> None: ...

class Open(_message.Message):
    __slots__ = ("request_id", "ttl_ms", "node", "contract_min", "contract_max")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_MIN_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_MAX_FIELD_NUMBER: _ClassVar[int]
    request_id: bytes
    ttl_ms: int
    node: _group_pb2.NodeSpec
    contract_min: int
    contract_max: int
    def __init__(self, request_id: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., node: _Optional[_Union[_group_pb2.NodeSpec, _Mapping]] = ..., contract_min: _Optional[int] = ..., contract_max: _Optional[int] = ...) -> None: ...

class Resume(_message.Message):
    __slots__ = ("session", "processed", "contract_min", "contract_max")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    PROCESSED_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_MIN_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_MAX_FIELD_NUMBER: _ClassVar[int]
    session: _tenure_pb2.SessionKey
    processed: int
    contract_min: int
    contract_max: int
    def __init__(self, session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., processed: _Optional[int] = ..., contract_min: _Optional[int] = ..., contract_max: _Optional[int] = ...) -> None: ...

class KeepAlive(_message.Message):
    __slots__ = ("seq", "clock_ms", "healthy")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    HEALTHY_FIELD_NUMBER: _ClassVar[int]
    seq: int
    clock_ms: int
    healthy: bool
    def __init__(self, seq: _Optional[int] = ..., clock_ms: _Optional[int] = ..., healthy: _Optional[bool] = ...) -> None: ...

class Contend(_message.Message):
    __slots__ = ("request_seq", "entries")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    entries: _containers.RepeatedCompositeFieldContainer[ContendEntry]
    def __init__(self, request_seq: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[ContendEntry, _Mapping]]] = ...) -> None: ...

class ContendEntry(_message.Message):
    __slots__ = ("group", "priority", "configuration")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    CONFIGURATION_FIELD_NUMBER: _ClassVar[int]
    group: str
    priority: int
    configuration: _tenure_pb2.ProposedConfiguration
    def __init__(self, group: _Optional[str] = ..., priority: _Optional[int] = ..., configuration: _Optional[_Union[_tenure_pb2.ProposedConfiguration, _Mapping]] = ...) -> None: ...

class Withdraw(_message.Message):
    __slots__ = ("request_seq", "groups")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    groups: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, request_seq: _Optional[int] = ..., groups: _Optional[_Iterable[str]] = ...) -> None: ...

class Reports(_message.Message):
    __slots__ = ("request_seq", "reports")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    reports: _containers.RepeatedCompositeFieldContainer[_tenure_pb2.Report]
    def __init__(self, request_seq: _Optional[int] = ..., reports: _Optional[_Iterable[_Union[_tenure_pb2.Report, _Mapping]]] = ...) -> None: ...

class ReportFaulty(_message.Message):
    __slots__ = ("request_seq", "tenure", "reason")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    TENURE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    tenure: _tenure_pb2.TenureId
    reason: str
    def __init__(self, request_seq: _Optional[int] = ..., tenure: _Optional[_Union[_tenure_pb2.TenureId, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class WithdrawReport(_message.Message):
    __slots__ = ("request_seq", "tenure")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    TENURE_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    tenure: _tenure_pb2.TenureId
    def __init__(self, request_seq: _Optional[int] = ..., tenure: _Optional[_Union[_tenure_pb2.TenureId, _Mapping]] = ...) -> None: ...

class Close(_message.Message):
    __slots__ = ("request_seq",)
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    def __init__(self, request_seq: _Optional[int] = ...) -> None: ...

class NodeDown(_message.Message):
    __slots__ = ("opened", "kept_alive", "session_gone", "directive", "standing", "request_done", "request_unknown", "refused", "replica_directive")
    OPENED_FIELD_NUMBER: _ClassVar[int]
    KEPT_ALIVE_FIELD_NUMBER: _ClassVar[int]
    SESSION_GONE_FIELD_NUMBER: _ClassVar[int]
    DIRECTIVE_FIELD_NUMBER: _ClassVar[int]
    STANDING_FIELD_NUMBER: _ClassVar[int]
    REQUEST_DONE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    REPLICA_DIRECTIVE_FIELD_NUMBER: _ClassVar[int]
    opened: Opened
    kept_alive: KeptAlive
    session_gone: SessionGone
    directive: _tenure_pb2.Directive
    standing: Standing
    request_done: RequestDone
    request_unknown: RequestUnknown
    refused: Refused
    replica_directive: _replica_pb2.ReplicaDirective
    def __init__(self, opened: _Optional[_Union[Opened, _Mapping]] = ..., kept_alive: _Optional[_Union[KeptAlive, _Mapping]] = ..., session_gone: _Optional[_Union[SessionGone, _Mapping]] = ..., directive: _Optional[_Union[_tenure_pb2.Directive, _Mapping]] = ..., standing: _Optional[_Union[Standing, _Mapping]] = ..., request_done: _Optional[_Union[RequestDone, _Mapping]] = ..., request_unknown: _Optional[_Union[RequestUnknown, _Mapping]] = ..., refused: _Optional[_Union[Refused, _Mapping]] = ..., replica_directive: _Optional[_Union[_replica_pb2.ReplicaDirective, _Mapping]] = ...) -> None: ...

class Opened(_message.Message):
    __slots__ = ("session", "ttl_ms", "ttl_ms_min_safe", "contract", "cluster_id", "drift_ppm", "node")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_MIN_SAFE_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    DRIFT_PPM_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    session: _tenure_pb2.SessionKey
    ttl_ms: int
    ttl_ms_min_safe: int
    contract: int
    cluster_id: int
    drift_ppm: int
    node: str
    def __init__(self, session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., ttl_ms: _Optional[int] = ..., ttl_ms_min_safe: _Optional[int] = ..., contract: _Optional[int] = ..., cluster_id: _Optional[int] = ..., drift_ppm: _Optional[int] = ..., node: _Optional[str] = ...) -> None: ...

class KeptAlive(_message.Message):
    __slots__ = ("seq", "ttl_ms", "directive_seq", "deleted_groups")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    DIRECTIVE_SEQ_FIELD_NUMBER: _ClassVar[int]
    DELETED_GROUPS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    ttl_ms: int
    directive_seq: int
    deleted_groups: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, seq: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., directive_seq: _Optional[int] = ..., deleted_groups: _Optional[_Iterable[str]] = ...) -> None: ...

class SessionGone(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Standing(_message.Message):
    __slots__ = ("directive_seq", "tenures", "replicas")
    DIRECTIVE_SEQ_FIELD_NUMBER: _ClassVar[int]
    TENURES_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    directive_seq: int
    tenures: _containers.RepeatedCompositeFieldContainer[_tenure_pb2.StandingTenure]
    replicas: _containers.RepeatedCompositeFieldContainer[_replica_pb2.ReplicaOrder]
    def __init__(self, directive_seq: _Optional[int] = ..., tenures: _Optional[_Iterable[_Union[_tenure_pb2.StandingTenure, _Mapping]]] = ..., replicas: _Optional[_Iterable[_Union[_replica_pb2.ReplicaOrder, _Mapping]]] = ...) -> None: ...

class RequestDone(_message.Message):
    __slots__ = ("request_seq", "revision", "refused", "error")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    revision: int
    refused: _containers.RepeatedCompositeFieldContainer[ItemRefusal]
    error: ErrorInfo
    def __init__(self, request_seq: _Optional[int] = ..., revision: _Optional[int] = ..., refused: _Optional[_Iterable[_Union[ItemRefusal, _Mapping]]] = ..., error: _Optional[_Union[ErrorInfo, _Mapping]] = ...) -> None: ...

class ItemRefusal(_message.Message):
    __slots__ = ("position", "error")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    position: int
    error: ErrorInfo
    def __init__(self, position: _Optional[int] = ..., error: _Optional[_Union[ErrorInfo, _Mapping]] = ...) -> None: ...

class RequestUnknown(_message.Message):
    __slots__ = ("request_seq",)
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    def __init__(self, request_seq: _Optional[int] = ...) -> None: ...

class Refused(_message.Message):
    __slots__ = ("request_seq", "error")
    REQUEST_SEQ_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    request_seq: int
    error: ErrorInfo
    def __init__(self, request_seq: _Optional[int] = ..., error: _Optional[_Union[ErrorInfo, _Mapping]] = ...) -> None: ...

class ErrorInfo(_message.Message):
    __slots__ = ("code", "message", "retry_after_ms")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    retry_after_ms: int
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...
