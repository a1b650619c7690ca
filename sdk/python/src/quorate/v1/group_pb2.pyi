from quorate.v1 import tenure_pb2 as _tenure_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OverduePolicy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OVERDUE_POLICY_UNSPECIFIED: _ClassVar[OverduePolicy]
    OVERDUE_POLICY_ABORT: _ClassVar[OverduePolicy]
    OVERDUE_POLICY_REVOKE: _ClassVar[OverduePolicy]

class NodeAdmission(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    NODE_ADMISSION_UNSPECIFIED: _ClassVar[NodeAdmission]
    NODE_ADMISSION_OPEN: _ClassVar[NodeAdmission]
    NODE_ADMISSION_CORDONED: _ClassVar[NodeAdmission]
    NODE_ADMISSION_DRAINING: _ClassVar[NodeAdmission]
OVERDUE_POLICY_UNSPECIFIED: OverduePolicy
OVERDUE_POLICY_ABORT: OverduePolicy
OVERDUE_POLICY_REVOKE: OverduePolicy
NODE_ADMISSION_UNSPECIFIED: NodeAdmission
NODE_ADMISSION_OPEN: NodeAdmission
NODE_ADMISSION_CORDONED: NodeAdmission
NODE_ADMISSION_DRAINING: NodeAdmission

class ElectionPolicy(_message.Message):
    __slots__ = ("priority", "freshest")
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    FRESHEST_FIELD_NUMBER: _ClassVar[int]
    priority: PriorityPolicy
    freshest: FreshestPolicy
    def __init__(self, priority: _Optional[_Union[PriorityPolicy, _Mapping]] = ..., freshest: _Optional[_Union[FreshestPolicy, _Mapping]] = ...) -> None: ...

class PriorityPolicy(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class FreshestPolicy(_message.Message):
    __slots__ = ("answers_min",)
    ANSWERS_MIN_FIELD_NUMBER: _ClassVar[int]
    answers_min: int
    def __init__(self, answers_min: _Optional[int] = ...) -> None: ...

class Label(_message.Message):
    __slots__ = ("key", "value")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: str
    def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...

class DeposeQuorum(_message.Message):
    __slots__ = ("off", "majority", "reports")
    OFF_FIELD_NUMBER: _ClassVar[int]
    MAJORITY_FIELD_NUMBER: _ClassVar[int]
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    off: DeposeOff
    majority: DeposeMajority
    reports: int
    def __init__(self, off: _Optional[_Union[DeposeOff, _Mapping]] = ..., majority: _Optional[_Union[DeposeMajority, _Mapping]] = ..., reports: _Optional[int] = ...) -> None: ...

class DeposeOff(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DeposeMajority(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GroupSpec(_message.Message):
    __slots__ = ("require", "prefer", "policy", "readiness", "prepare_deadline_ms", "handover_deadline_ms", "handover_overdue", "minimum_tenure_ms", "cooldown_ms", "cooldown_max_ms", "spread", "weight", "depose_quorum", "depose_window_ms")
    class RequireEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    REQUIRE_FIELD_NUMBER: _ClassVar[int]
    PREFER_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    READINESS_FIELD_NUMBER: _ClassVar[int]
    PREPARE_DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    HANDOVER_DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    HANDOVER_OVERDUE_FIELD_NUMBER: _ClassVar[int]
    MINIMUM_TENURE_MS_FIELD_NUMBER: _ClassVar[int]
    COOLDOWN_MS_FIELD_NUMBER: _ClassVar[int]
    COOLDOWN_MAX_MS_FIELD_NUMBER: _ClassVar[int]
    SPREAD_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    DEPOSE_QUORUM_FIELD_NUMBER: _ClassVar[int]
    DEPOSE_WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    require: _containers.ScalarMap[str, str]
    prefer: _containers.RepeatedCompositeFieldContainer[Label]
    policy: ElectionPolicy
    readiness: bool
    prepare_deadline_ms: int
    handover_deadline_ms: int
    handover_overdue: OverduePolicy
    minimum_tenure_ms: int
    cooldown_ms: int
    cooldown_max_ms: int
    spread: bool
    weight: int
    depose_quorum: DeposeQuorum
    depose_window_ms: int
    def __init__(self, require: _Optional[_Mapping[str, str]] = ..., prefer: _Optional[_Iterable[_Union[Label, _Mapping]]] = ..., policy: _Optional[_Union[ElectionPolicy, _Mapping]] = ..., readiness: _Optional[bool] = ..., prepare_deadline_ms: _Optional[int] = ..., handover_deadline_ms: _Optional[int] = ..., handover_overdue: _Optional[_Union[OverduePolicy, str]] = ..., minimum_tenure_ms: _Optional[int] = ..., cooldown_ms: _Optional[int] = ..., cooldown_max_ms: _Optional[int] = ..., spread: _Optional[bool] = ..., weight: _Optional[int] = ..., depose_quorum: _Optional[_Union[DeposeQuorum, _Mapping]] = ..., depose_window_ms: _Optional[int] = ...) -> None: ...

class NodeSpec(_message.Message):
    __slots__ = ("name", "labels", "weight", "max_tenures", "max_preparing")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    MAX_TENURES_FIELD_NUMBER: _ClassVar[int]
    MAX_PREPARING_FIELD_NUMBER: _ClassVar[int]
    name: str
    labels: _containers.ScalarMap[str, str]
    weight: int
    max_tenures: int
    max_preparing: int
    def __init__(self, name: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., weight: _Optional[int] = ..., max_tenures: _Optional[int] = ..., max_preparing: _Optional[int] = ...) -> None: ...

class GroupState(_message.Message):
    __slots__ = ("name", "incarnation", "phase", "tenure", "token", "node", "session", "configuration", "vacancy")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    PHASE_FIELD_NUMBER: _ClassVar[int]
    TENURE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    CONFIGURATION_FIELD_NUMBER: _ClassVar[int]
    VACANCY_FIELD_NUMBER: _ClassVar[int]
    name: str
    incarnation: int
    phase: _tenure_pb2.Phase
    tenure: int
    token: int
    node: str
    session: int
    configuration: _tenure_pb2.ProposedConfiguration
    vacancy: _tenure_pb2.Cause
    def __init__(self, name: _Optional[str] = ..., incarnation: _Optional[int] = ..., phase: _Optional[_Union[_tenure_pb2.Phase, str]] = ..., tenure: _Optional[int] = ..., token: _Optional[int] = ..., node: _Optional[str] = ..., session: _Optional[int] = ..., configuration: _Optional[_Union[_tenure_pb2.ProposedConfiguration, _Mapping]] = ..., vacancy: _Optional[_Union[_tenure_pb2.Cause, str]] = ...) -> None: ...

class SetOptions(_message.Message):
    __slots__ = ("first_primary", "recovers", "has_fixed_slots", "is_paused", "winner")
    FIRST_PRIMARY_FIELD_NUMBER: _ClassVar[int]
    RECOVERS_FIELD_NUMBER: _ClassVar[int]
    HAS_FIXED_SLOTS_FIELD_NUMBER: _ClassVar[int]
    IS_PAUSED_FIELD_NUMBER: _ClassVar[int]
    WINNER_FIELD_NUMBER: _ClassVar[int]
    first_primary: str
    recovers: bool
    has_fixed_slots: bool
    is_paused: bool
    winner: str
    def __init__(self, first_primary: _Optional[str] = ..., recovers: _Optional[bool] = ..., has_fixed_slots: _Optional[bool] = ..., is_paused: _Optional[bool] = ..., winner: _Optional[str] = ...) -> None: ...

class GroupView(_message.Message):
    __slots__ = ("state", "spec", "spec_revision", "contenders", "successor", "transfer_pending", "deleting", "fault_reports", "options")
    STATE_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    SPEC_REVISION_FIELD_NUMBER: _ClassVar[int]
    CONTENDERS_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    TRANSFER_PENDING_FIELD_NUMBER: _ClassVar[int]
    DELETING_FIELD_NUMBER: _ClassVar[int]
    FAULT_REPORTS_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    state: GroupState
    spec: GroupSpec
    spec_revision: int
    contenders: int
    successor: str
    transfer_pending: bool
    deleting: bool
    fault_reports: int
    options: SetOptions
    def __init__(self, state: _Optional[_Union[GroupState, _Mapping]] = ..., spec: _Optional[_Union[GroupSpec, _Mapping]] = ..., spec_revision: _Optional[int] = ..., contenders: _Optional[int] = ..., successor: _Optional[str] = ..., transfer_pending: _Optional[bool] = ..., deleting: _Optional[bool] = ..., fault_reports: _Optional[int] = ..., options: _Optional[_Union[SetOptions, _Mapping]] = ...) -> None: ...

class ContenderView(_message.Message):
    __slots__ = ("session", "node", "priority", "configuration")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    CONFIGURATION_FIELD_NUMBER: _ClassVar[int]
    session: int
    node: str
    priority: int
    configuration: _tenure_pb2.ProposedConfiguration
    def __init__(self, session: _Optional[int] = ..., node: _Optional[str] = ..., priority: _Optional[int] = ..., configuration: _Optional[_Union[_tenure_pb2.ProposedConfiguration, _Mapping]] = ...) -> None: ...

class NodeView(_message.Message):
    __slots__ = ("spec", "session", "session_created", "ttl_ms", "admission", "tenures", "preparing", "load", "revoked")
    SPEC_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SESSION_CREATED_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    ADMISSION_FIELD_NUMBER: _ClassVar[int]
    TENURES_FIELD_NUMBER: _ClassVar[int]
    PREPARING_FIELD_NUMBER: _ClassVar[int]
    LOAD_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    spec: NodeSpec
    session: int
    session_created: int
    ttl_ms: int
    admission: NodeAdmission
    tenures: int
    preparing: int
    load: int
    revoked: bool
    def __init__(self, spec: _Optional[_Union[NodeSpec, _Mapping]] = ..., session: _Optional[int] = ..., session_created: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., admission: _Optional[_Union[NodeAdmission, str]] = ..., tenures: _Optional[int] = ..., preparing: _Optional[int] = ..., load: _Optional[int] = ..., revoked: _Optional[bool] = ...) -> None: ...
