from quorate.v1 import replica_pb2 as _replica_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TailState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TAIL_STATE_UNSPECIFIED: _ClassVar[TailState]
    TAIL_STATE_UNSAVED: _ClassVar[TailState]
    TAIL_STATE_SAVED: _ClassVar[TailState]
    TAIL_STATE_SNAPSHOT: _ClassVar[TailState]
    TAIL_STATE_RESOLVED: _ClassVar[TailState]
    TAIL_STATE_DROPPED: _ClassVar[TailState]

class DivergenceOrder(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DIVERGENCE_ORDER_UNSPECIFIED: _ClassVar[DivergenceOrder]
    DIVERGENCE_ORDER_DRY_RUN: _ClassVar[DivergenceOrder]
    DIVERGENCE_ORDER_MERGE: _ClassVar[DivergenceOrder]
    DIVERGENCE_ORDER_DISCARD: _ClassVar[DivergenceOrder]
    DIVERGENCE_ORDER_ABANDON: _ClassVar[DivergenceOrder]
TAIL_STATE_UNSPECIFIED: TailState
TAIL_STATE_UNSAVED: TailState
TAIL_STATE_SAVED: TailState
TAIL_STATE_SNAPSHOT: TailState
TAIL_STATE_RESOLVED: TailState
TAIL_STATE_DROPPED: TailState
DIVERGENCE_ORDER_UNSPECIFIED: DivergenceOrder
DIVERGENCE_ORDER_DRY_RUN: DivergenceOrder
DIVERGENCE_ORDER_MERGE: DivergenceOrder
DIVERGENCE_ORDER_DISCARD: DivergenceOrder
DIVERGENCE_ORDER_ABANDON: DivergenceOrder

class WriteCounts(_message.Message):
    __slots__ = ("merged", "superseded", "discarded", "held")
    MERGED_FIELD_NUMBER: _ClassVar[int]
    SUPERSEDED_FIELD_NUMBER: _ClassVar[int]
    DISCARDED_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    merged: int
    superseded: int
    discarded: int
    held: int
    def __init__(self, merged: _Optional[int] = ..., superseded: _Optional[int] = ..., discarded: _Optional[int] = ..., held: _Optional[int] = ...) -> None: ...

class TailReport(_message.Message):
    __slots__ = ("shard", "node", "fork", "end", "successor", "state", "path", "counts", "preview", "problem", "answered", "ledger_id")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    FORK_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_FIELD_NUMBER: _ClassVar[int]
    LEDGER_ID_FIELD_NUMBER: _ClassVar[int]
    shard: _replica_pb2.ShardKey
    node: str
    fork: _replica_pb2.DataPosition
    end: _replica_pb2.DataPosition
    successor: int
    state: TailState
    path: str
    counts: WriteCounts
    preview: WriteCounts
    problem: str
    answered: int
    ledger_id: int
    def __init__(self, shard: _Optional[_Union[_replica_pb2.ShardKey, _Mapping]] = ..., node: _Optional[str] = ..., fork: _Optional[_Union[_replica_pb2.DataPosition, _Mapping]] = ..., end: _Optional[_Union[_replica_pb2.DataPosition, _Mapping]] = ..., successor: _Optional[int] = ..., state: _Optional[_Union[TailState, str]] = ..., path: _Optional[str] = ..., counts: _Optional[_Union[WriteCounts, _Mapping]] = ..., preview: _Optional[_Union[WriteCounts, _Mapping]] = ..., problem: _Optional[str] = ..., answered: _Optional[int] = ..., ledger_id: _Optional[int] = ...) -> None: ...

class Divergence(_message.Message):
    __slots__ = ("id", "found_at_ms", "tail", "order", "order_revision")
    ID_FIELD_NUMBER: _ClassVar[int]
    FOUND_AT_MS_FIELD_NUMBER: _ClassVar[int]
    TAIL_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    ORDER_REVISION_FIELD_NUMBER: _ClassVar[int]
    id: int
    found_at_ms: int
    tail: TailReport
    order: DivergenceOrder
    order_revision: int
    def __init__(self, id: _Optional[int] = ..., found_at_ms: _Optional[int] = ..., tail: _Optional[_Union[TailReport, _Mapping]] = ..., order: _Optional[_Union[DivergenceOrder, str]] = ..., order_revision: _Optional[int] = ...) -> None: ...
