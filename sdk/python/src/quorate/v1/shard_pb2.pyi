from quorate.v1 import group_pb2 as _group_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ReplicaStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPLICA_STATUS_UNSPECIFIED: _ClassVar[ReplicaStatus]
    REPLICA_STATUS_LEADS: _ClassVar[ReplicaStatus]
    REPLICA_STATUS_READY: _ClassVar[ReplicaStatus]
    REPLICA_STATUS_LOADING: _ClassVar[ReplicaStatus]
    REPLICA_STATUS_PLANNED: _ClassVar[ReplicaStatus]
    REPLICA_STATUS_LEAVING: _ClassVar[ReplicaStatus]
    REPLICA_STATUS_AWAY: _ClassVar[ReplicaStatus]
REPLICA_STATUS_UNSPECIFIED: ReplicaStatus
REPLICA_STATUS_LEADS: ReplicaStatus
REPLICA_STATUS_READY: ReplicaStatus
REPLICA_STATUS_LOADING: ReplicaStatus
REPLICA_STATUS_PLANNED: ReplicaStatus
REPLICA_STATUS_LEAVING: ReplicaStatus
REPLICA_STATUS_AWAY: ReplicaStatus

class Slots(_message.Message):
    __slots__ = ("to",)
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    to: int
    def __init__(self, to: _Optional[int] = ..., **kwargs) -> None: ...

class ShardSpec(_message.Message):
    __slots__ = ("replicas", "spread", "loads_max", "away_max_ms", "group")
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    SPREAD_FIELD_NUMBER: _ClassVar[int]
    LOADS_MAX_FIELD_NUMBER: _ClassVar[int]
    AWAY_MAX_MS_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    replicas: int
    spread: str
    loads_max: int
    away_max_ms: int
    group: _group_pb2.GroupSpec
    def __init__(self, replicas: _Optional[int] = ..., spread: _Optional[str] = ..., loads_max: _Optional[int] = ..., away_max_ms: _Optional[int] = ..., group: _Optional[_Union[_group_pb2.GroupSpec, _Mapping]] = ...) -> None: ...

class ShardOrder(_message.Message):
    __slots__ = ("move", "rebalance", "drain", "fill", "split", "merge", "delete", "change")
    MOVE_FIELD_NUMBER: _ClassVar[int]
    REBALANCE_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    FILL_FIELD_NUMBER: _ClassVar[int]
    SPLIT_FIELD_NUMBER: _ClassVar[int]
    MERGE_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    move: MoveReplica
    rebalance: str
    drain: str
    fill: str
    split: str
    merge: str
    delete: str
    change: ChangeShards
    def __init__(self, move: _Optional[_Union[MoveReplica, _Mapping]] = ..., rebalance: _Optional[str] = ..., drain: _Optional[str] = ..., fill: _Optional[str] = ..., split: _Optional[str] = ..., merge: _Optional[str] = ..., delete: _Optional[str] = ..., change: _Optional[_Union[ChangeShards, _Mapping]] = ...) -> None: ...

class ChangeShards(_message.Message):
    __slots__ = ("set", "spec")
    SET_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    set: str
    spec: ShardSpec
    def __init__(self, set: _Optional[str] = ..., spec: _Optional[_Union[ShardSpec, _Mapping]] = ...) -> None: ...

class MoveReplica(_message.Message):
    __slots__ = ("shard", "to")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    shard: str
    to: str
    def __init__(self, shard: _Optional[str] = ..., to: _Optional[str] = ..., **kwargs) -> None: ...

class HostedShard(_message.Message):
    __slots__ = ("shard", "slots", "nodes", "split_from", "merges_into", "is_new", "created", "loads")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    SPLIT_FROM_FIELD_NUMBER: _ClassVar[int]
    MERGES_INTO_FIELD_NUMBER: _ClassVar[int]
    IS_NEW_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    LOADS_FIELD_NUMBER: _ClassVar[int]
    shard: str
    slots: Slots
    nodes: _containers.RepeatedScalarFieldContainer[str]
    split_from: str
    merges_into: str
    is_new: bool
    created: int
    loads: bool
    def __init__(self, shard: _Optional[str] = ..., slots: _Optional[_Union[Slots, _Mapping]] = ..., nodes: _Optional[_Iterable[str]] = ..., split_from: _Optional[str] = ..., merges_into: _Optional[str] = ..., is_new: _Optional[bool] = ..., created: _Optional[int] = ..., loads: _Optional[bool] = ...) -> None: ...

class ShardMove(_message.Message):
    __slots__ = ("shard", "to")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    shard: str
    to: str
    def __init__(self, shard: _Optional[str] = ..., to: _Optional[str] = ..., **kwargs) -> None: ...

class ReplicaView(_message.Message):
    __slots__ = ("node", "status")
    NODE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    node: str
    status: ReplicaStatus
    def __init__(self, node: _Optional[str] = ..., status: _Optional[_Union[ReplicaStatus, str]] = ...) -> None: ...

class ShardView(_message.Message):
    __slots__ = ("shard", "slots", "load", "replicas", "waits_for")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    LOAD_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    shard: str
    slots: Slots
    load: int
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaView]
    waits_for: str
    def __init__(self, shard: _Optional[str] = ..., slots: _Optional[_Union[Slots, _Mapping]] = ..., load: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaView, _Mapping]]] = ..., waits_for: _Optional[str] = ...) -> None: ...

class ShardSetView(_message.Message):
    __slots__ = ("set", "spec", "shards", "moving", "unled")
    SET_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    MOVING_FIELD_NUMBER: _ClassVar[int]
    UNLED_FIELD_NUMBER: _ClassVar[int]
    set: str
    spec: ShardSpec
    shards: int
    moving: int
    unled: int
    def __init__(self, set: _Optional[str] = ..., spec: _Optional[_Union[ShardSpec, _Mapping]] = ..., shards: _Optional[int] = ..., moving: _Optional[int] = ..., unled: _Optional[int] = ...) -> None: ...

class ShardHostView(_message.Message):
    __slots__ = ("node", "labels", "weight", "replicas", "leads", "load", "is_away", "is_drained")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NODE_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    LEADS_FIELD_NUMBER: _ClassVar[int]
    LOAD_FIELD_NUMBER: _ClassVar[int]
    IS_AWAY_FIELD_NUMBER: _ClassVar[int]
    IS_DRAINED_FIELD_NUMBER: _ClassVar[int]
    node: str
    labels: _containers.ScalarMap[str, str]
    weight: int
    replicas: int
    leads: int
    load: int
    is_away: bool
    is_drained: bool
    def __init__(self, node: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., weight: _Optional[int] = ..., replicas: _Optional[int] = ..., leads: _Optional[int] = ..., load: _Optional[int] = ..., is_away: _Optional[bool] = ..., is_drained: _Optional[bool] = ...) -> None: ...
