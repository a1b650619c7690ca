from quorate.v1 import shard_pb2 as _shard_pb2
from quorate.v1 import tenure_pb2 as _tenure_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ReplicaRole(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPLICA_ROLE_UNSPECIFIED: _ClassVar[ReplicaRole]
    REPLICA_ROLE_WAITING: _ClassVar[ReplicaRole]
    REPLICA_ROLE_LOADING: _ClassVar[ReplicaRole]
    REPLICA_ROLE_FOLLOWING: _ClassVar[ReplicaRole]
REPLICA_ROLE_UNSPECIFIED: ReplicaRole
REPLICA_ROLE_WAITING: ReplicaRole
REPLICA_ROLE_LOADING: ReplicaRole
REPLICA_ROLE_FOLLOWING: ReplicaRole

class ShardKey(_message.Message):
    __slots__ = ("name", "id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    id: int
    def __init__(self, name: _Optional[str] = ..., id: _Optional[int] = ...) -> None: ...

class DataPosition(_message.Message):
    __slots__ = ("token", "offset")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    token: int
    offset: int
    def __init__(self, token: _Optional[int] = ..., offset: _Optional[int] = ...) -> None: ...

class SetMember(_message.Message):
    __slots__ = ("node", "data")
    NODE_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    node: str
    data: int
    def __init__(self, node: _Optional[str] = ..., data: _Optional[int] = ...) -> None: ...

class ReplicaSet(_message.Message):
    __slots__ = ("members", "acks")
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[SetMember]
    acks: int
    def __init__(self, members: _Optional[_Iterable[_Union[SetMember, _Mapping]]] = ..., acks: _Optional[int] = ...) -> None: ...

class GiveSlots(_message.Message):
    __slots__ = ("slots", "to", "token")
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    slots: _shard_pb2.Slots
    to: ShardKey
    token: int
    def __init__(self, slots: _Optional[_Union[_shard_pb2.Slots, _Mapping]] = ..., to: _Optional[_Union[ShardKey, _Mapping]] = ..., token: _Optional[int] = ...) -> None: ...

class ShardLeader(_message.Message):
    __slots__ = ("node", "token", "endpoints")
    NODE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    node: str
    token: int
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node: _Optional[str] = ..., token: _Optional[int] = ..., endpoints: _Optional[_Iterable[str]] = ...) -> None: ...

class Assignment(_message.Message):
    __slots__ = ("shard", "slots", "epoch", "version", "set", "members", "give", "leader", "is_forming", "role", "standing")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    GIVE_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    IS_FORMING_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    STANDING_FIELD_NUMBER: _ClassVar[int]
    shard: ShardKey
    slots: _shard_pb2.Slots
    epoch: int
    version: int
    set: ReplicaSet
    members: ReplicaSet
    give: GiveSlots
    leader: ShardLeader
    is_forming: bool
    role: ReplicaRole
    standing: int
    def __init__(self, shard: _Optional[_Union[ShardKey, _Mapping]] = ..., slots: _Optional[_Union[_shard_pb2.Slots, _Mapping]] = ..., epoch: _Optional[int] = ..., version: _Optional[int] = ..., set: _Optional[_Union[ReplicaSet, _Mapping]] = ..., members: _Optional[_Union[ReplicaSet, _Mapping]] = ..., give: _Optional[_Union[GiveSlots, _Mapping]] = ..., leader: _Optional[_Union[ShardLeader, _Mapping]] = ..., is_forming: _Optional[bool] = ..., role: _Optional[_Union[ReplicaRole, str]] = ..., standing: _Optional[int] = ...) -> None: ...

class ReplicaOrder(_message.Message):
    __slots__ = ("host", "delete")
    HOST_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    host: Assignment
    delete: ShardKey
    def __init__(self, host: _Optional[_Union[Assignment, _Mapping]] = ..., delete: _Optional[_Union[ShardKey, _Mapping]] = ...) -> None: ...

class ReplicaDirective(_message.Message):
    __slots__ = ("seq", "order")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    seq: int
    order: ReplicaOrder
    def __init__(self, seq: _Optional[int] = ..., order: _Optional[_Union[ReplicaOrder, _Mapping]] = ...) -> None: ...

class ReplicaReport(_message.Message):
    __slots__ = ("stand", "progress", "answer", "confirm", "deleted", "lag")
    STAND_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    ANSWER_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    stand: StandReport
    progress: ProgressReport
    answer: AnswerReport
    confirm: ConfirmReport
    deleted: ShardKey
    lag: LagReport
    def __init__(self, stand: _Optional[_Union[StandReport, _Mapping]] = ..., progress: _Optional[_Union[ProgressReport, _Mapping]] = ..., answer: _Optional[_Union[AnswerReport, _Mapping]] = ..., confirm: _Optional[_Union[ConfirmReport, _Mapping]] = ..., deleted: _Optional[_Union[ShardKey, _Mapping]] = ..., lag: _Optional[_Union[LagReport, _Mapping]] = ...) -> None: ...

class StandReport(_message.Message):
    __slots__ = ("shard", "data", "priority", "configuration")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    CONFIGURATION_FIELD_NUMBER: _ClassVar[int]
    shard: ShardKey
    data: int
    priority: int
    configuration: _tenure_pb2.ProposedConfiguration
    def __init__(self, shard: _Optional[_Union[ShardKey, _Mapping]] = ..., data: _Optional[int] = ..., priority: _Optional[int] = ..., configuration: _Optional[_Union[_tenure_pb2.ProposedConfiguration, _Mapping]] = ...) -> None: ...

class ProgressReport(_message.Message):
    __slots__ = ("shard", "data", "is_loaded")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    IS_LOADED_FIELD_NUMBER: _ClassVar[int]
    shard: ShardKey
    data: int
    is_loaded: bool
    def __init__(self, shard: _Optional[_Union[ShardKey, _Mapping]] = ..., data: _Optional[int] = ..., is_loaded: _Optional[bool] = ...) -> None: ...

class AnswerReport(_message.Message):
    __slots__ = ("tenure", "position", "data", "confirmed", "detects_loss")
    TENURE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    CONFIRMED_FIELD_NUMBER: _ClassVar[int]
    DETECTS_LOSS_FIELD_NUMBER: _ClassVar[int]
    tenure: _tenure_pb2.TenureId
    position: DataPosition
    data: int
    confirmed: int
    detects_loss: bool
    def __init__(self, tenure: _Optional[_Union[_tenure_pb2.TenureId, _Mapping]] = ..., position: _Optional[_Union[DataPosition, _Mapping]] = ..., data: _Optional[int] = ..., confirmed: _Optional[int] = ..., detects_loss: _Optional[bool] = ...) -> None: ...

class ConfirmReport(_message.Message):
    __slots__ = ("shard", "version")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    shard: ShardKey
    version: int
    def __init__(self, shard: _Optional[_Union[ShardKey, _Mapping]] = ..., version: _Optional[int] = ...) -> None: ...

class LagReport(_message.Message):
    __slots__ = ("shard", "token", "seq", "nodes", "is_cut_off")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    IS_CUT_OFF_FIELD_NUMBER: _ClassVar[int]
    shard: ShardKey
    token: int
    seq: int
    nodes: _containers.RepeatedScalarFieldContainer[str]
    is_cut_off: bool
    def __init__(self, shard: _Optional[_Union[ShardKey, _Mapping]] = ..., token: _Optional[int] = ..., seq: _Optional[int] = ..., nodes: _Optional[_Iterable[str]] = ..., is_cut_off: _Optional[bool] = ...) -> None: ...

class RouteReplica(_message.Message):
    __slots__ = ("node", "endpoints")
    NODE_FIELD_NUMBER: _ClassVar[int]
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    node: str
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node: _Optional[str] = ..., endpoints: _Optional[_Iterable[str]] = ...) -> None: ...

class Route(_message.Message):
    __slots__ = ("shard", "slots", "epoch", "leader", "replicas")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    shard: str
    slots: _shard_pb2.Slots
    epoch: int
    leader: ShardLeader
    replicas: _containers.RepeatedCompositeFieldContainer[RouteReplica]
    def __init__(self, shard: _Optional[str] = ..., slots: _Optional[_Union[_shard_pb2.Slots, _Mapping]] = ..., epoch: _Optional[int] = ..., leader: _Optional[_Union[ShardLeader, _Mapping]] = ..., replicas: _Optional[_Iterable[_Union[RouteReplica, _Mapping]]] = ...) -> None: ...

class RouteUpdate(_message.Message):
    __slots__ = ("revision", "routes", "is_last")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    IS_LAST_FIELD_NUMBER: _ClassVar[int]
    revision: int
    routes: _containers.RepeatedCompositeFieldContainer[Route]
    is_last: bool
    def __init__(self, revision: _Optional[int] = ..., routes: _Optional[_Iterable[_Union[Route, _Mapping]]] = ..., is_last: _Optional[bool] = ...) -> None: ...

class BlockedGroup(_message.Message):
    __slots__ = ("group", "reason", "survivor", "position")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SURVIVOR_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    group: str
    reason: str
    survivor: str
    position: DataPosition
    def __init__(self, group: _Optional[str] = ..., reason: _Optional[str] = ..., survivor: _Optional[str] = ..., position: _Optional[_Union[DataPosition, _Mapping]] = ...) -> None: ...

class SetHealth(_message.Message):
    __slots__ = ("set", "leaderless", "under_replicated", "stuck")
    SET_FIELD_NUMBER: _ClassVar[int]
    LEADERLESS_FIELD_NUMBER: _ClassVar[int]
    UNDER_REPLICATED_FIELD_NUMBER: _ClassVar[int]
    STUCK_FIELD_NUMBER: _ClassVar[int]
    set: str
    leaderless: int
    under_replicated: int
    stuck: int
    def __init__(self, set: _Optional[str] = ..., leaderless: _Optional[int] = ..., under_replicated: _Optional[int] = ..., stuck: _Optional[int] = ...) -> None: ...
