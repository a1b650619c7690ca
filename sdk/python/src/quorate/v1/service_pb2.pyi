from quorate.v1 import access_pb2 as _access_pb2
from quorate.v1 import divergence_pb2 as _divergence_pb2
from quorate.v1 import group_pb2 as _group_pb2
from quorate.v1 import node_pb2 as _node_pb2
from quorate.v1 import operation_pb2 as _operation_pb2
from quorate.v1 import replica_pb2 as _replica_pb2
from quorate.v1 import shard_pb2 as _shard_pb2
from quorate.v1 import status_pb2 as _status_pb2
from quorate.v1 import tenure_pb2 as _tenure_pb2
from quorate.v1 import tree_pb2 as _tree_pb2
from quorate.v1 import watch_pb2 as _watch_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ClusterMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CLUSTER_MODE_UNSPECIFIED: _ClassVar[ClusterMode]
    CLUSTER_MODE_NORMAL: _ClassVar[ClusterMode]
    CLUSTER_MODE_DEGRADED: _ClassVar[ClusterMode]
CLUSTER_MODE_UNSPECIFIED: ClusterMode
CLUSTER_MODE_NORMAL: ClusterMode
CLUSTER_MODE_DEGRADED: ClusterMode

class Mutation(_message.Message):
    __slots__ = ("request_id", "contract")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_FIELD_NUMBER: _ClassVar[int]
    request_id: bytes
    contract: int
    def __init__(self, request_id: _Optional[bytes] = ..., contract: _Optional[int] = ...) -> None: ...

class Freshness(_message.Message):
    __slots__ = ("min_revision", "stale_ok")
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    min_revision: int
    stale_ok: bool
    def __init__(self, min_revision: _Optional[int] = ..., stale_ok: _Optional[bool] = ...) -> None: ...

class MutationReply(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    def __init__(self, revision: _Optional[int] = ...) -> None: ...

class NamedSpec(_message.Message):
    __slots__ = ("name", "spec")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    name: str
    spec: _group_pb2.GroupSpec
    def __init__(self, name: _Optional[str] = ..., spec: _Optional[_Union[_group_pb2.GroupSpec, _Mapping]] = ...) -> None: ...

class CreateGroupsRequest(_message.Message):
    __slots__ = ("mutation", "groups")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    groups: _containers.RepeatedCompositeFieldContainer[NamedSpec]
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., groups: _Optional[_Iterable[_Union[NamedSpec, _Mapping]]] = ...) -> None: ...

class UpdateGroupRequest(_message.Message):
    __slots__ = ("mutation", "name", "spec", "expected_revision")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_REVISION_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    name: str
    spec: _group_pb2.GroupSpec
    expected_revision: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., name: _Optional[str] = ..., spec: _Optional[_Union[_group_pb2.GroupSpec, _Mapping]] = ..., expected_revision: _Optional[int] = ...) -> None: ...

class DeleteGroupRequest(_message.Message):
    __slots__ = ("mutation", "name", "expected_revision")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_REVISION_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    name: str
    expected_revision: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., name: _Optional[str] = ..., expected_revision: _Optional[int] = ...) -> None: ...

class GetGroupRequest(_message.Message):
    __slots__ = ("freshness", "name")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    name: str
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., name: _Optional[str] = ...) -> None: ...

class GetGroupReply(_message.Message):
    __slots__ = ("revision", "group", "contenders")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    CONTENDERS_FIELD_NUMBER: _ClassVar[int]
    revision: int
    group: _group_pb2.GroupView
    contenders: _containers.RepeatedCompositeFieldContainer[_group_pb2.ContenderView]
    def __init__(self, revision: _Optional[int] = ..., group: _Optional[_Union[_group_pb2.GroupView, _Mapping]] = ..., contenders: _Optional[_Iterable[_Union[_group_pb2.ContenderView, _Mapping]]] = ...) -> None: ...

class ListGroupsRequest(_message.Message):
    __slots__ = ("freshness", "prefix", "after", "limit")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    prefix: str
    after: str
    limit: int
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., prefix: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListGroupsReply(_message.Message):
    __slots__ = ("revision", "groups", "more")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    revision: int
    groups: _containers.RepeatedCompositeFieldContainer[_group_pb2.GroupView]
    more: bool
    def __init__(self, revision: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[_group_pb2.GroupView, _Mapping]]] = ..., more: _Optional[bool] = ...) -> None: ...

class ExplainGroupRequest(_message.Message):
    __slots__ = ("freshness", "name")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    name: str
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., name: _Optional[str] = ...) -> None: ...

class ExplainGroupReply(_message.Message):
    __slots__ = ("revision", "state", "reason", "contenders", "pending", "history", "cluster_time_ms", "fault_reports", "fault_reports_needed")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    CONTENDERS_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    FAULT_REPORTS_FIELD_NUMBER: _ClassVar[int]
    FAULT_REPORTS_NEEDED_FIELD_NUMBER: _ClassVar[int]
    revision: int
    state: _group_pb2.GroupState
    reason: str
    contenders: _containers.RepeatedCompositeFieldContainer[ContenderVerdict]
    pending: _containers.RepeatedScalarFieldContainer[str]
    history: _containers.RepeatedCompositeFieldContainer[PastTenure]
    cluster_time_ms: int
    fault_reports: _containers.RepeatedCompositeFieldContainer[_tenure_pb2.FaultReport]
    fault_reports_needed: int
    def __init__(self, revision: _Optional[int] = ..., state: _Optional[_Union[_group_pb2.GroupState, _Mapping]] = ..., reason: _Optional[str] = ..., contenders: _Optional[_Iterable[_Union[ContenderVerdict, _Mapping]]] = ..., pending: _Optional[_Iterable[str]] = ..., history: _Optional[_Iterable[_Union[PastTenure, _Mapping]]] = ..., cluster_time_ms: _Optional[int] = ..., fault_reports: _Optional[_Iterable[_Union[_tenure_pb2.FaultReport, _Mapping]]] = ..., fault_reports_needed: _Optional[int] = ...) -> None: ...

class ContenderVerdict(_message.Message):
    __slots__ = ("session", "node", "priority", "holder", "eligible", "verdict", "cooldown_left_ms")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    ELIGIBLE_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    COOLDOWN_LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    session: int
    node: str
    priority: int
    holder: bool
    eligible: bool
    verdict: str
    cooldown_left_ms: int
    def __init__(self, session: _Optional[int] = ..., node: _Optional[str] = ..., priority: _Optional[int] = ..., holder: _Optional[bool] = ..., eligible: _Optional[bool] = ..., verdict: _Optional[str] = ..., cooldown_left_ms: _Optional[int] = ...) -> None: ...

class PastTenure(_message.Message):
    __slots__ = ("number", "token", "node", "began_ms", "ended_ms", "cause", "revoked_for", "fault_reports")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    BEGAN_MS_FIELD_NUMBER: _ClassVar[int]
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FOR_FIELD_NUMBER: _ClassVar[int]
    FAULT_REPORTS_FIELD_NUMBER: _ClassVar[int]
    number: int
    token: int
    node: str
    began_ms: int
    ended_ms: int
    cause: _tenure_pb2.Cause
    revoked_for: _tenure_pb2.Cause
    fault_reports: _containers.RepeatedCompositeFieldContainer[_tenure_pb2.FaultReport]
    def __init__(self, number: _Optional[int] = ..., token: _Optional[int] = ..., node: _Optional[str] = ..., began_ms: _Optional[int] = ..., ended_ms: _Optional[int] = ..., cause: _Optional[_Union[_tenure_pb2.Cause, str]] = ..., revoked_for: _Optional[_Union[_tenure_pb2.Cause, str]] = ..., fault_reports: _Optional[_Iterable[_Union[_tenure_pb2.FaultReport, _Mapping]]] = ...) -> None: ...

class TransferGroupRequest(_message.Message):
    __slots__ = ("mutation", "name", "to", "force")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    name: str
    to: str
    force: bool
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., name: _Optional[str] = ..., to: _Optional[str] = ..., force: _Optional[bool] = ...) -> None: ...

class AbortTransferRequest(_message.Message):
    __slots__ = ("mutation", "name")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    name: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., name: _Optional[str] = ...) -> None: ...

class RebalanceRequest(_message.Message):
    __slots__ = ("mutation", "prefix", "moves_max")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    MOVES_MAX_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    prefix: str
    moves_max: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., prefix: _Optional[str] = ..., moves_max: _Optional[int] = ...) -> None: ...

class RebalanceReply(_message.Message):
    __slots__ = ("revision", "moves")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    moves: int
    def __init__(self, revision: _Optional[int] = ..., moves: _Optional[int] = ...) -> None: ...

class ListNodesRequest(_message.Message):
    __slots__ = ("freshness",)
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ...) -> None: ...

class ListNodesReply(_message.Message):
    __slots__ = ("revision", "nodes")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    nodes: _containers.RepeatedCompositeFieldContainer[_group_pb2.NodeView]
    def __init__(self, revision: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[_group_pb2.NodeView, _Mapping]]] = ...) -> None: ...

class AdmitNodeRequest(_message.Message):
    __slots__ = ("mutation", "name", "admission")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADMISSION_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    name: str
    admission: _group_pb2.NodeAdmission
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., name: _Optional[str] = ..., admission: _Optional[_Union[_group_pb2.NodeAdmission, str]] = ...) -> None: ...

class RevokeSessionRequest(_message.Message):
    __slots__ = ("mutation", "session")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    session: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., session: _Optional[int] = ...) -> None: ...

class ChangeAccessRequest(_message.Message):
    __slots__ = ("mutation", "grant", "revoke", "enabled", "require", "recorded", "recorded_keys", "record_kept_ms")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    GRANT_FIELD_NUMBER: _ClassVar[int]
    REVOKE_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_FIELD_NUMBER: _ClassVar[int]
    RECORDED_FIELD_NUMBER: _ClassVar[int]
    RECORDED_KEYS_FIELD_NUMBER: _ClassVar[int]
    RECORD_KEPT_MS_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    grant: _access_pb2.UserRole
    revoke: _access_pb2.UserRole
    enabled: bool
    require: _access_pb2.ApprovalRule
    recorded: bool
    recorded_keys: RecordedKeys
    record_kept_ms: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., grant: _Optional[_Union[_access_pb2.UserRole, _Mapping]] = ..., revoke: _Optional[_Union[_access_pb2.UserRole, _Mapping]] = ..., enabled: _Optional[bool] = ..., require: _Optional[_Union[_access_pb2.ApprovalRule, _Mapping]] = ..., recorded: _Optional[bool] = ..., recorded_keys: _Optional[_Union[RecordedKeys, _Mapping]] = ..., record_kept_ms: _Optional[int] = ...) -> None: ...

class ListAccessRequest(_message.Message):
    __slots__ = ("freshness",)
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ...) -> None: ...

class ListAccessReply(_message.Message):
    __slots__ = ("revision", "enabled", "roles", "rules")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    enabled: bool
    roles: _containers.RepeatedCompositeFieldContainer[_access_pb2.UserRole]
    rules: _containers.RepeatedCompositeFieldContainer[_access_pb2.ApprovalRule]
    def __init__(self, revision: _Optional[int] = ..., enabled: _Optional[bool] = ..., roles: _Optional[_Iterable[_Union[_access_pb2.UserRole, _Mapping]]] = ..., rules: _Optional[_Iterable[_Union[_access_pb2.ApprovalRule, _Mapping]]] = ...) -> None: ...

class ListChangesRequest(_message.Message):
    __slots__ = ("freshness",)
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ...) -> None: ...

class ListChangesReply(_message.Message):
    __slots__ = ("revision", "waiting", "overrides")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    waiting: _containers.RepeatedCompositeFieldContainer[_access_pb2.WaitingChange]
    overrides: _containers.RepeatedCompositeFieldContainer[_access_pb2.Override]
    def __init__(self, revision: _Optional[int] = ..., waiting: _Optional[_Iterable[_Union[_access_pb2.WaitingChange, _Mapping]]] = ..., overrides: _Optional[_Iterable[_Union[_access_pb2.Override, _Mapping]]] = ...) -> None: ...

class DecideChangeRequest(_message.Message):
    __slots__ = ("mutation", "number", "approve", "override")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    APPROVE_FIELD_NUMBER: _ClassVar[int]
    OVERRIDE_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    number: int
    approve: bool
    override: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., number: _Optional[int] = ..., approve: _Optional[bool] = ..., override: _Optional[str] = ...) -> None: ...

class DecideChangeReply(_message.Message):
    __slots__ = ("revision", "missing")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    revision: int
    missing: int
    def __init__(self, revision: _Optional[int] = ..., missing: _Optional[int] = ...) -> None: ...

class ProveTenureRequest(_message.Message):
    __slots__ = ("group", "token")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    group: str
    token: int
    def __init__(self, group: _Optional[str] = ..., token: _Optional[int] = ...) -> None: ...

class ProveTenureReply(_message.Message):
    __slots__ = ("proof",)
    PROOF_FIELD_NUMBER: _ClassVar[int]
    proof: str
    def __init__(self, proof: _Optional[str] = ...) -> None: ...

class ListKeysRequest(_message.Message):
    __slots__ = ("freshness",)
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ...) -> None: ...

class ListKeysReply(_message.Message):
    __slots__ = ("issuer", "keys")
    ISSUER_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    issuer: str
    keys: _containers.RepeatedCompositeFieldContainer[MemberKey]
    def __init__(self, issuer: _Optional[str] = ..., keys: _Optional[_Iterable[_Union[MemberKey, _Mapping]]] = ...) -> None: ...

class ListKeyHistoryReply(_message.Message):
    __slots__ = ("history",)
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    history: bytes
    def __init__(self, history: _Optional[bytes] = ...) -> None: ...

class MemberKey(_message.Message):
    __slots__ = ("member", "key")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    member: int
    key: bytes
    def __init__(self, member: _Optional[int] = ..., key: _Optional[bytes] = ...) -> None: ...

class ReadRecordRequest(_message.Message):
    __slots__ = ("freshness", "items_max", "about")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    ITEMS_MAX_FIELD_NUMBER: _ClassVar[int]
    ABOUT_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    items_max: int
    about: RecordSubject
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., items_max: _Optional[int] = ..., about: _Optional[_Union[RecordSubject, _Mapping]] = ..., **kwargs) -> None: ...

class RecordSubject(_message.Message):
    __slots__ = ("group", "node", "user", "key", "servers")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SERVERS_FIELD_NUMBER: _ClassVar[int]
    group: str
    node: str
    user: str
    key: bytes
    servers: bool
    def __init__(self, group: _Optional[str] = ..., node: _Optional[str] = ..., user: _Optional[str] = ..., key: _Optional[bytes] = ..., servers: _Optional[bool] = ...) -> None: ...

class ReadRecordReply(_message.Message):
    __slots__ = ("numbers", "items", "next", "complete_from", "size", "is_on", "key_prefixes", "kept_ms", "checkpoint")
    NUMBERS_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FROM_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    IS_ON_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIXES_FIELD_NUMBER: _ClassVar[int]
    KEPT_MS_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    numbers: _containers.RepeatedScalarFieldContainer[int]
    items: _containers.RepeatedScalarFieldContainer[bytes]
    next: int
    complete_from: int
    size: int
    is_on: bool
    key_prefixes: _containers.RepeatedScalarFieldContainer[str]
    kept_ms: int
    checkpoint: str
    def __init__(self, numbers: _Optional[_Iterable[int]] = ..., items: _Optional[_Iterable[bytes]] = ..., next: _Optional[int] = ..., complete_from: _Optional[int] = ..., size: _Optional[int] = ..., is_on: _Optional[bool] = ..., key_prefixes: _Optional[_Iterable[str]] = ..., kept_ms: _Optional[int] = ..., checkpoint: _Optional[str] = ...) -> None: ...

class ProveRecordRequest(_message.Message):
    __slots__ = ("freshness", "item", "size_before")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    SIZE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    item: int
    size_before: int
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., item: _Optional[int] = ..., size_before: _Optional[int] = ...) -> None: ...

class ProveRecordReply(_message.Message):
    __slots__ = ("checkpoint", "hashes")
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    HASHES_FIELD_NUMBER: _ClassVar[int]
    checkpoint: str
    hashes: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, checkpoint: _Optional[str] = ..., hashes: _Optional[_Iterable[bytes]] = ...) -> None: ...

class RecordedKeys(_message.Message):
    __slots__ = ("prefix", "recorded")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    RECORDED_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    recorded: bool
    def __init__(self, prefix: _Optional[str] = ..., recorded: _Optional[bool] = ...) -> None: ...

class StartOperationRequest(_message.Message):
    __slots__ = ("mutation", "plan")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    plan: _operation_pb2.OperationPlan
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., plan: _Optional[_Union[_operation_pb2.OperationPlan, _Mapping]] = ...) -> None: ...

class StartOperationReply(_message.Message):
    __slots__ = ("revision", "number")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    revision: int
    number: int
    def __init__(self, revision: _Optional[int] = ..., number: _Optional[int] = ...) -> None: ...

class ListOperationsRequest(_message.Message):
    __slots__ = ("freshness", "number")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    number: int
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., number: _Optional[int] = ...) -> None: ...

class SteerOperationRequest(_message.Message):
    __slots__ = ("mutation", "number", "pause", "resume", "retry", "skip", "abort")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PAUSE_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    ABORT_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    number: int
    pause: bool
    resume: bool
    retry: bool
    skip: int
    abort: bool
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., number: _Optional[int] = ..., pause: _Optional[bool] = ..., resume: _Optional[bool] = ..., retry: _Optional[bool] = ..., skip: _Optional[int] = ..., abort: _Optional[bool] = ...) -> None: ...

class TakeStepsRequest(_message.Message):
    __slots__ = ("session", "known")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    session: _tenure_pb2.SessionKey
    known: int
    def __init__(self, session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., known: _Optional[int] = ...) -> None: ...

class ReportStepRequest(_message.Message):
    __slots__ = ("mutation", "session", "operation", "step", "attempt", "done", "failed", "running")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    session: _tenure_pb2.SessionKey
    operation: int
    step: int
    attempt: int
    done: bool
    failed: str
    running: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., operation: _Optional[int] = ..., step: _Optional[int] = ..., attempt: _Optional[int] = ..., done: _Optional[bool] = ..., failed: _Optional[str] = ..., running: _Optional[str] = ...) -> None: ...

class CreateShardsRequest(_message.Message):
    __slots__ = ("mutation", "set", "count", "spec")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    set: str
    count: int
    spec: _shard_pb2.ShardSpec
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., set: _Optional[str] = ..., count: _Optional[int] = ..., spec: _Optional[_Union[_shard_pb2.ShardSpec, _Mapping]] = ...) -> None: ...

class ListShardsRequest(_message.Message):
    __slots__ = ("freshness", "set", "preview", "shard")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    set: str
    preview: _shard_pb2.ShardOrder
    shard: str
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., set: _Optional[str] = ..., preview: _Optional[_Union[_shard_pb2.ShardOrder, _Mapping]] = ..., shard: _Optional[str] = ...) -> None: ...

class ListShardsReply(_message.Message):
    __slots__ = ("revision", "sets", "hosts", "shards", "moves", "effect")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SETS_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    EFFECT_FIELD_NUMBER: _ClassVar[int]
    revision: int
    sets: _containers.RepeatedCompositeFieldContainer[_shard_pb2.ShardSetView]
    hosts: _containers.RepeatedCompositeFieldContainer[_shard_pb2.ShardHostView]
    shards: _containers.RepeatedCompositeFieldContainer[_shard_pb2.ShardView]
    moves: _containers.RepeatedCompositeFieldContainer[_shard_pb2.ShardMove]
    effect: str
    def __init__(self, revision: _Optional[int] = ..., sets: _Optional[_Iterable[_Union[_shard_pb2.ShardSetView, _Mapping]]] = ..., hosts: _Optional[_Iterable[_Union[_shard_pb2.ShardHostView, _Mapping]]] = ..., shards: _Optional[_Iterable[_Union[_shard_pb2.ShardView, _Mapping]]] = ..., moves: _Optional[_Iterable[_Union[_shard_pb2.ShardMove, _Mapping]]] = ..., effect: _Optional[str] = ...) -> None: ...

class SteerShardsRequest(_message.Message):
    __slots__ = ("mutation", "order")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    order: _shard_pb2.ShardOrder
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., order: _Optional[_Union[_shard_pb2.ShardOrder, _Mapping]] = ...) -> None: ...

class HostShardsRequest(_message.Message):
    __slots__ = ("mutation", "session", "set", "loads")
    class LoadsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    LOADS_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    session: _tenure_pb2.SessionKey
    set: str
    loads: _containers.ScalarMap[str, int]
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., set: _Optional[str] = ..., loads: _Optional[_Mapping[str, int]] = ...) -> None: ...

class TakeShardsRequest(_message.Message):
    __slots__ = ("session", "known")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    session: _tenure_pb2.SessionKey
    known: int
    def __init__(self, session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., known: _Optional[int] = ...) -> None: ...

class TakeShardsReply(_message.Message):
    __slots__ = ("hosted", "others", "count", "revision")
    HOSTED_FIELD_NUMBER: _ClassVar[int]
    OTHERS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    hosted: _containers.RepeatedCompositeFieldContainer[_shard_pb2.HostedShard]
    others: _containers.RepeatedScalarFieldContainer[str]
    count: int
    revision: int
    def __init__(self, hosted: _Optional[_Iterable[_Union[_shard_pb2.HostedShard, _Mapping]]] = ..., others: _Optional[_Iterable[str]] = ..., count: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class FinishMergeRequest(_message.Message):
    __slots__ = ("mutation", "session", "shard")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    session: _tenure_pb2.SessionKey
    shard: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., shard: _Optional[str] = ...) -> None: ...

class HostReplicasRequest(_message.Message):
    __slots__ = ("session", "set", "stored")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    session: _tenure_pb2.SessionKey
    set: str
    stored: _containers.RepeatedCompositeFieldContainer[_replica_pb2.ShardKey]
    def __init__(self, session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., set: _Optional[str] = ..., stored: _Optional[_Iterable[_Union[_replica_pb2.ShardKey, _Mapping]]] = ...) -> None: ...

class ReportReplicasRequest(_message.Message):
    __slots__ = ("session", "reports")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    session: _tenure_pb2.SessionKey
    reports: _containers.RepeatedCompositeFieldContainer[_replica_pb2.ReplicaReport]
    def __init__(self, session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., reports: _Optional[_Iterable[_Union[_replica_pb2.ReplicaReport, _Mapping]]] = ...) -> None: ...

class ReportReplicasReply(_message.Message):
    __slots__ = ("revision", "refused")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    revision: int
    refused: _containers.RepeatedCompositeFieldContainer[_node_pb2.ItemRefusal]
    def __init__(self, revision: _Optional[int] = ..., refused: _Optional[_Iterable[_Union[_node_pb2.ItemRefusal, _Mapping]]] = ...) -> None: ...

class WatchRoutesRequest(_message.Message):
    __slots__ = ("set", "min_revision")
    SET_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    set: str
    min_revision: int
    def __init__(self, set: _Optional[str] = ..., min_revision: _Optional[int] = ...) -> None: ...

class PageShardsRequest(_message.Message):
    __slots__ = ("freshness", "set", "from_slot")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    FROM_SLOT_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    set: str
    from_slot: int
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., set: _Optional[str] = ..., from_slot: _Optional[int] = ...) -> None: ...

class PageShardsReply(_message.Message):
    __slots__ = ("revision", "shards", "next_slot", "health")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_SLOT_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    revision: int
    shards: _containers.RepeatedCompositeFieldContainer[_shard_pb2.ShardView]
    next_slot: int
    health: _containers.RepeatedCompositeFieldContainer[_replica_pb2.SetHealth]
    def __init__(self, revision: _Optional[int] = ..., shards: _Optional[_Iterable[_Union[_shard_pb2.ShardView, _Mapping]]] = ..., next_slot: _Optional[int] = ..., health: _Optional[_Iterable[_Union[_replica_pb2.SetHealth, _Mapping]]] = ...) -> None: ...

class ListBlockedRequest(_message.Message):
    __slots__ = ("freshness", "name")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    name: str
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., name: _Optional[str] = ...) -> None: ...

class ListBlockedReply(_message.Message):
    __slots__ = ("revision", "groups")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    revision: int
    groups: _containers.RepeatedCompositeFieldContainer[_replica_pb2.BlockedGroup]
    def __init__(self, revision: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[_replica_pb2.BlockedGroup, _Mapping]]] = ...) -> None: ...

class AcceptLossRequest(_message.Message):
    __slots__ = ("mutation", "name", "seen")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    name: str
    seen: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., name: _Optional[str] = ..., seen: _Optional[int] = ...) -> None: ...

class ResizeSetRequest(_message.Message):
    __slots__ = ("mutation", "set", "node", "is_added", "replicas")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    IS_ADDED_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    set: str
    node: str
    is_added: bool
    replicas: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., set: _Optional[str] = ..., node: _Optional[str] = ..., is_added: _Optional[bool] = ..., replicas: _Optional[int] = ...) -> None: ...

class UpdateSetOptionsRequest(_message.Message):
    __slots__ = ("mutation", "set", "options", "expected")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    set: str
    options: _group_pb2.SetOptions
    expected: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., set: _Optional[str] = ..., options: _Optional[_Union[_group_pb2.SetOptions, _Mapping]] = ..., expected: _Optional[int] = ...) -> None: ...

class ReleaseNameRequest(_message.Message):
    __slots__ = ("mutation", "node")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    node: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., node: _Optional[str] = ...) -> None: ...

class GetOverloadRequest(_message.Message):
    __slots__ = ("freshness",)
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ...) -> None: ...

class GetOverloadReply(_message.Message):
    __slots__ = ("mode", "is_pinned", "reasons", "rate_limits")
    class RateLimitsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    MODE_FIELD_NUMBER: _ClassVar[int]
    IS_PINNED_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    RATE_LIMITS_FIELD_NUMBER: _ClassVar[int]
    mode: ClusterMode
    is_pinned: bool
    reasons: _containers.RepeatedScalarFieldContainer[str]
    rate_limits: _containers.ScalarMap[str, int]
    def __init__(self, mode: _Optional[_Union[ClusterMode, str]] = ..., is_pinned: _Optional[bool] = ..., reasons: _Optional[_Iterable[str]] = ..., rate_limits: _Optional[_Mapping[str, int]] = ...) -> None: ...

class PinModeRequest(_message.Message):
    __slots__ = ("mutation", "mode")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    mode: ClusterMode
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., mode: _Optional[_Union[ClusterMode, str]] = ...) -> None: ...

class LimitRateRequest(_message.Message):
    __slots__ = ("mutation", "user", "per_second")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    user: str
    per_second: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., user: _Optional[str] = ..., per_second: _Optional[int] = ...) -> None: ...

class ListDivergencesRequest(_message.Message):
    __slots__ = ("freshness", "node")
    FRESHNESS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    freshness: Freshness
    node: str
    def __init__(self, freshness: _Optional[_Union[Freshness, _Mapping]] = ..., node: _Optional[str] = ...) -> None: ...

class ListDivergencesReply(_message.Message):
    __slots__ = ("divergences",)
    DIVERGENCES_FIELD_NUMBER: _ClassVar[int]
    divergences: _containers.RepeatedCompositeFieldContainer[_divergence_pb2.Divergence]
    def __init__(self, divergences: _Optional[_Iterable[_Union[_divergence_pb2.Divergence, _Mapping]]] = ...) -> None: ...

class ReportTailRequest(_message.Message):
    __slots__ = ("mutation", "tail")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    TAIL_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    tail: _divergence_pb2.TailReport
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., tail: _Optional[_Union[_divergence_pb2.TailReport, _Mapping]] = ...) -> None: ...

class SteerDivergenceRequest(_message.Message):
    __slots__ = ("mutation", "id", "shard", "order")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    id: int
    shard: str
    order: _divergence_pb2.DivergenceOrder
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., id: _Optional[int] = ..., shard: _Optional[str] = ..., order: _Optional[_Union[_divergence_pb2.DivergenceOrder, str]] = ...) -> None: ...

class StartPacedOperationRequest(_message.Message):
    __slots__ = ("mutation", "plan", "pacing")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    PACING_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    plan: _operation_pb2.OperationPlan
    pacing: _operation_pb2.OperationPacing
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., plan: _Optional[_Union[_operation_pb2.OperationPlan, _Mapping]] = ..., pacing: _Optional[_Union[_operation_pb2.OperationPacing, _Mapping]] = ...) -> None: ...

class DescribeOperationsReply(_message.Message):
    __slots__ = ("revision", "operations", "agents", "feature_level")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    FEATURE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    revision: int
    operations: _containers.RepeatedCompositeFieldContainer[_operation_pb2.OperationDetail]
    agents: _containers.RepeatedCompositeFieldContainer[_operation_pb2.AgentDetail]
    feature_level: int
    def __init__(self, revision: _Optional[int] = ..., operations: _Optional[_Iterable[_Union[_operation_pb2.OperationDetail, _Mapping]]] = ..., agents: _Optional[_Iterable[_Union[_operation_pb2.AgentDetail, _Mapping]]] = ..., feature_level: _Optional[int] = ...) -> None: ...

class CancelOperationRequest(_message.Message):
    __slots__ = ("mutation", "number")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    number: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., number: _Optional[int] = ...) -> None: ...

class ExcludeNodeRequest(_message.Message):
    __slots__ = ("mutation", "number", "node")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    number: int
    node: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., number: _Optional[int] = ..., node: _Optional[str] = ...) -> None: ...

class ForgetAgentRequest(_message.Message):
    __slots__ = ("mutation", "node")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    node: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., node: _Optional[str] = ...) -> None: ...

class ListNodePrefixesRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class ListNodePrefixesReply(_message.Message):
    __slots__ = ("prefixes",)
    PREFIXES_FIELD_NUMBER: _ClassVar[int]
    prefixes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, prefixes: _Optional[_Iterable[str]] = ...) -> None: ...

class ListSetAgentsRequest(_message.Message):
    __slots__ = ("set",)
    SET_FIELD_NUMBER: _ClassVar[int]
    set: str
    def __init__(self, set: _Optional[str] = ...) -> None: ...

class ListSetAgentsReply(_message.Message):
    __slots__ = ("agents",)
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[_operation_pb2.AgentDetail]
    def __init__(self, agents: _Optional[_Iterable[_Union[_operation_pb2.AgentDetail, _Mapping]]] = ...) -> None: ...

class OfferAgentRequest(_message.Message):
    __slots__ = ("mutation", "session", "agent", "health", "seq", "service_start")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    SERVICE_START_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    session: _tenure_pb2.SessionKey
    agent: _operation_pb2.AgentView
    health: _operation_pb2.NodeHealth
    seq: int
    service_start: int
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., agent: _Optional[_Union[_operation_pb2.AgentView, _Mapping]] = ..., health: _Optional[_Union[_operation_pb2.NodeHealth, _Mapping]] = ..., seq: _Optional[int] = ..., service_start: _Optional[int] = ...) -> None: ...

class TakeOrdersReply(_message.Message):
    __slots__ = ("orders", "revision", "service_start")
    ORDERS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SERVICE_START_FIELD_NUMBER: _ClassVar[int]
    orders: _containers.RepeatedCompositeFieldContainer[_operation_pb2.AgentOrder]
    revision: int
    service_start: int
    def __init__(self, orders: _Optional[_Iterable[_Union[_operation_pb2.AgentOrder, _Mapping]]] = ..., revision: _Optional[int] = ..., service_start: _Optional[int] = ...) -> None: ...

class EndStepRequest(_message.Message):
    __slots__ = ("mutation", "session", "operation", "step", "attempt", "done", "failed", "needs_operator", "stdout", "stderr")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    NEEDS_OPERATOR_FIELD_NUMBER: _ClassVar[int]
    STDOUT_FIELD_NUMBER: _ClassVar[int]
    STDERR_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    session: _tenure_pb2.SessionKey
    operation: int
    step: int
    attempt: int
    done: bool
    failed: str
    needs_operator: str
    stdout: str
    stderr: str
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., session: _Optional[_Union[_tenure_pb2.SessionKey, _Mapping]] = ..., operation: _Optional[int] = ..., step: _Optional[int] = ..., attempt: _Optional[int] = ..., done: _Optional[bool] = ..., failed: _Optional[str] = ..., needs_operator: _Optional[str] = ..., stdout: _Optional[str] = ..., stderr: _Optional[str] = ...) -> None: ...

class ImportZnodesRequest(_message.Message):
    __slots__ = ("mutation", "clears", "zxid", "znodes", "completes")
    MUTATION_FIELD_NUMBER: _ClassVar[int]
    CLEARS_FIELD_NUMBER: _ClassVar[int]
    ZXID_FIELD_NUMBER: _ClassVar[int]
    ZNODES_FIELD_NUMBER: _ClassVar[int]
    COMPLETES_FIELD_NUMBER: _ClassVar[int]
    mutation: Mutation
    clears: bool
    zxid: int
    znodes: _containers.RepeatedCompositeFieldContainer[_tree_pb2.Znode]
    completes: bool
    def __init__(self, mutation: _Optional[_Union[Mutation, _Mapping]] = ..., clears: _Optional[bool] = ..., zxid: _Optional[int] = ..., znodes: _Optional[_Iterable[_Union[_tree_pb2.Znode, _Mapping]]] = ..., completes: _Optional[bool] = ...) -> None: ...
