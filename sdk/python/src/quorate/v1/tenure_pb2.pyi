from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Phase(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PHASE_UNSPECIFIED: _ClassVar[Phase]
    PHASE_VACANT: _ClassVar[Phase]
    PHASE_POLLING: _ClassVar[Phase]
    PHASE_PREPARING: _ClassVar[Phase]
    PHASE_ACTIVE: _ClassVar[Phase]
    PHASE_DRAINING: _ClassVar[Phase]
    PHASE_REVOKING: _ClassVar[Phase]

class Cause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CAUSE_UNSPECIFIED: _ClassVar[Cause]
    CAUSE_ELECTED: _ClassVar[Cause]
    CAUSE_POLLED: _ClassVar[Cause]
    CAUSE_READY: _ClassVar[Cause]
    CAUSE_RELEASED: _ClassVar[Cause]
    CAUSE_EXPIRED: _ClassVar[Cause]
    CAUSE_CLOSED: _ClassVar[Cause]
    CAUSE_ORDERED: _ClassVar[Cause]
    CAUSE_WAITED_OUT: _ClassVar[Cause]
    CAUSE_OVERDUE: _ClassVar[Cause]
    CAUSE_FAILED: _ClassVar[Cause]
    CAUSE_ABORTED: _ClassVar[Cause]
    CAUSE_REBALANCED: _ClassVar[Cause]
    CAUSE_WITHDRAWN: _ClassVar[Cause]
    CAUSE_DELETED: _ClassVar[Cause]
    CAUSE_SESSION_REVOKED: _ClassVar[Cause]
    CAUSE_DEPOSED: _ClassVar[Cause]

class Part(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PART_UNSPECIFIED: _ClassVar[Part]
    PART_POLLED: _ClassVar[Part]
    PART_PREPARING: _ClassVar[Part]
    PART_ACTIVE: _ClassVar[Part]
    PART_DRAINING: _ClassVar[Part]
    PART_REVOKING: _ClassVar[Part]
    PART_SUCCESSOR: _ClassVar[Part]
    PART_ANSWERED: _ClassVar[Part]
PHASE_UNSPECIFIED: Phase
PHASE_VACANT: Phase
PHASE_POLLING: Phase
PHASE_PREPARING: Phase
PHASE_ACTIVE: Phase
PHASE_DRAINING: Phase
PHASE_REVOKING: Phase
CAUSE_UNSPECIFIED: Cause
CAUSE_ELECTED: Cause
CAUSE_POLLED: Cause
CAUSE_READY: Cause
CAUSE_RELEASED: Cause
CAUSE_EXPIRED: Cause
CAUSE_CLOSED: Cause
CAUSE_ORDERED: Cause
CAUSE_WAITED_OUT: Cause
CAUSE_OVERDUE: Cause
CAUSE_FAILED: Cause
CAUSE_ABORTED: Cause
CAUSE_REBALANCED: Cause
CAUSE_WITHDRAWN: Cause
CAUSE_DELETED: Cause
CAUSE_SESSION_REVOKED: Cause
CAUSE_DEPOSED: Cause
PART_UNSPECIFIED: Part
PART_POLLED: Part
PART_PREPARING: Part
PART_ACTIVE: Part
PART_DRAINING: Part
PART_REVOKING: Part
PART_SUCCESSOR: Part
PART_ANSWERED: Part

class SessionKey(_message.Message):
    __slots__ = ("id", "created")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    id: int
    created: int
    def __init__(self, id: _Optional[int] = ..., created: _Optional[int] = ...) -> None: ...

class TenureId(_message.Message):
    __slots__ = ("group", "incarnation", "number")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    group: str
    incarnation: int
    number: int
    def __init__(self, group: _Optional[str] = ..., incarnation: _Optional[int] = ..., number: _Optional[int] = ...) -> None: ...

class Predecessor(_message.Message):
    __slots__ = ("number", "outcome", "position")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    number: int
    outcome: Cause
    position: int
    def __init__(self, number: _Optional[int] = ..., outcome: _Optional[_Union[Cause, str]] = ..., position: _Optional[int] = ...) -> None: ...

class Directive(_message.Message):
    __slots__ = ("seq", "tenure", "poll", "prepare", "activate", "catch_up", "stand_by", "drain", "revoke", "ended")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TENURE_FIELD_NUMBER: _ClassVar[int]
    POLL_FIELD_NUMBER: _ClassVar[int]
    PREPARE_FIELD_NUMBER: _ClassVar[int]
    ACTIVATE_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_FIELD_NUMBER: _ClassVar[int]
    STAND_BY_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    CONTINUE_FIELD_NUMBER: _ClassVar[int]
    REVOKE_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    seq: int
    tenure: TenureId
    poll: Poll
    prepare: Prepare
    activate: Activate
    catch_up: CatchUp
    stand_by: StandBy
    drain: Drain
    revoke: Revoke
    ended: Ended
    def __init__(self, seq: _Optional[int] = ..., tenure: _Optional[_Union[TenureId, _Mapping]] = ..., poll: _Optional[_Union[Poll, _Mapping]] = ..., prepare: _Optional[_Union[Prepare, _Mapping]] = ..., activate: _Optional[_Union[Activate, _Mapping]] = ..., catch_up: _Optional[_Union[CatchUp, _Mapping]] = ..., stand_by: _Optional[_Union[StandBy, _Mapping]] = ..., drain: _Optional[_Union[Drain, _Mapping]] = ..., revoke: _Optional[_Union[Revoke, _Mapping]] = ..., ended: _Optional[_Union[Ended, _Mapping]] = ..., **kwargs) -> None: ...

class Poll(_message.Message):
    __slots__ = ("token", "deadline_ms", "shard_id")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    SHARD_ID_FIELD_NUMBER: _ClassVar[int]
    token: int
    deadline_ms: int
    shard_id: int
    def __init__(self, token: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., shard_id: _Optional[int] = ...) -> None: ...

class Prepare(_message.Message):
    __slots__ = ("token", "deadline_ms", "predecessor")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    PREDECESSOR_FIELD_NUMBER: _ClassVar[int]
    token: int
    deadline_ms: int
    predecessor: Predecessor
    def __init__(self, token: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., predecessor: _Optional[_Union[Predecessor, _Mapping]] = ...) -> None: ...

class Activate(_message.Message):
    __slots__ = ("token", "predecessor")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    PREDECESSOR_FIELD_NUMBER: _ClassVar[int]
    token: int
    predecessor: Predecessor
    def __init__(self, token: _Optional[int] = ..., predecessor: _Optional[_Union[Predecessor, _Mapping]] = ...) -> None: ...

class CatchUp(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StandBy(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Drain(_message.Message):
    __slots__ = ("deadline_ms", "successor")
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    deadline_ms: int
    successor: str
    def __init__(self, deadline_ms: _Optional[int] = ..., successor: _Optional[str] = ...) -> None: ...

class Continue(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Revoke(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Ended(_message.Message):
    __slots__ = ("cause",)
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    cause: Cause
    def __init__(self, cause: _Optional[_Union[Cause, str]] = ...) -> None: ...

class StandingTenure(_message.Message):
    __slots__ = ("tenure", "part", "token", "predecessor", "deadline_ms", "successor", "shard_id")
    TENURE_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    PREDECESSOR_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    SHARD_ID_FIELD_NUMBER: _ClassVar[int]
    tenure: TenureId
    part: Part
    token: int
    predecessor: Predecessor
    deadline_ms: int
    successor: str
    shard_id: int
    def __init__(self, tenure: _Optional[_Union[TenureId, _Mapping]] = ..., part: _Optional[_Union[Part, str]] = ..., token: _Optional[int] = ..., predecessor: _Optional[_Union[Predecessor, _Mapping]] = ..., deadline_ms: _Optional[int] = ..., successor: _Optional[str] = ..., shard_id: _Optional[int] = ...) -> None: ...

class Report(_message.Message):
    __slots__ = ("tenure", "polled", "ready", "failed", "released", "declined")
    TENURE_FIELD_NUMBER: _ClassVar[int]
    POLLED_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    DECLINED_FIELD_NUMBER: _ClassVar[int]
    tenure: TenureId
    polled: int
    ready: int
    failed: Failed
    released: Released
    declined: Declined
    def __init__(self, tenure: _Optional[_Union[TenureId, _Mapping]] = ..., polled: _Optional[int] = ..., ready: _Optional[int] = ..., failed: _Optional[_Union[Failed, _Mapping]] = ..., released: _Optional[_Union[Released, _Mapping]] = ..., declined: _Optional[_Union[Declined, _Mapping]] = ...) -> None: ...

class Failed(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Released(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: int
    def __init__(self, position: _Optional[int] = ...) -> None: ...

class Declined(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class FaultReport(_message.Message):
    __slots__ = ("session", "node", "reason", "at_ms")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    session: int
    node: str
    reason: str
    at_ms: int
    def __init__(self, session: _Optional[int] = ..., node: _Optional[str] = ..., reason: _Optional[str] = ..., at_ms: _Optional[int] = ...) -> None: ...

class ProposedConfiguration(_message.Message):
    __slots__ = ("endpoints", "metadata")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    metadata: _containers.ScalarMap[str, str]
    def __init__(self, endpoints: _Optional[_Iterable[str]] = ..., metadata: _Optional[_Mapping[str, str]] = ...) -> None: ...
