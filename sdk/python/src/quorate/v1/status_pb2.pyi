from quorate.v1 import access_pb2 as _access_pb2
from quorate.v1 import tenure_pb2 as _tenure_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Role(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ROLE_UNSPECIFIED: _ClassVar[Role]
    ROLE_FOLLOWER: _ClassVar[Role]
    ROLE_CANDIDATE: _ClassVar[Role]
    ROLE_LEADER: _ClassVar[Role]
    ROLE_LEARNER: _ClassVar[Role]

class LearnerStanding(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LEARNER_STANDING_UNSPECIFIED: _ClassVar[LearnerStanding]
    LEARNER_STANDING_STAYS: _ClassVar[LearnerStanding]
    LEARNER_STANDING_PROMOTED: _ClassVar[LearnerStanding]
    LEARNER_STANDING_SPARE: _ClassVar[LearnerStanding]
ROLE_UNSPECIFIED: Role
ROLE_FOLLOWER: Role
ROLE_CANDIDATE: Role
ROLE_LEADER: Role
ROLE_LEARNER: Role
LEARNER_STANDING_UNSPECIFIED: LearnerStanding
LEARNER_STANDING_STAYS: LearnerStanding
LEARNER_STANDING_PROMOTED: LearnerStanding
LEARNER_STANDING_SPARE: LearnerStanding

class StatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StatusReply(_message.Message):
    __slots__ = ("cluster_id", "id", "name", "version", "role", "term", "leader", "commit", "applied", "last_index", "revision", "cluster_time_ms", "feature_level", "feature_level_allowed", "feature_level_known", "config_epoch", "members", "peers", "sessions", "nodes", "groups", "pending_transfers", "pending_transfers_total", "drains", "pending_specs", "uptime_ms", "disk_stalled_ms", "cluster_epoch", "shape", "joint", "timing", "preferred_regions", "round_trips", "sync_us", "sync_worst_us", "certificate_left_s", "overrides")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    FEATURE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    FEATURE_LEVEL_ALLOWED_FIELD_NUMBER: _ClassVar[int]
    FEATURE_LEVEL_KNOWN_FIELD_NUMBER: _ClassVar[int]
    CONFIG_EPOCH_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    PEERS_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    PENDING_TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    PENDING_TRANSFERS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    DRAINS_FIELD_NUMBER: _ClassVar[int]
    PENDING_SPECS_FIELD_NUMBER: _ClassVar[int]
    UPTIME_MS_FIELD_NUMBER: _ClassVar[int]
    DISK_STALLED_MS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    SHAPE_FIELD_NUMBER: _ClassVar[int]
    JOINT_FIELD_NUMBER: _ClassVar[int]
    TIMING_FIELD_NUMBER: _ClassVar[int]
    PREFERRED_REGIONS_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIPS_FIELD_NUMBER: _ClassVar[int]
    SYNC_US_FIELD_NUMBER: _ClassVar[int]
    SYNC_WORST_US_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_LEFT_S_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    cluster_id: int
    id: int
    name: str
    version: str
    role: Role
    term: int
    leader: int
    commit: int
    applied: int
    last_index: int
    revision: int
    cluster_time_ms: int
    feature_level: int
    feature_level_allowed: int
    feature_level_known: int
    config_epoch: int
    members: _containers.RepeatedCompositeFieldContainer[ServerMember]
    peers: _containers.RepeatedCompositeFieldContainer[PeerProgress]
    sessions: int
    nodes: int
    groups: _containers.RepeatedCompositeFieldContainer[PhaseCount]
    pending_transfers: _containers.RepeatedScalarFieldContainer[str]
    pending_transfers_total: int
    drains: _containers.RepeatedCompositeFieldContainer[PendingDrain]
    pending_specs: _containers.RepeatedScalarFieldContainer[str]
    uptime_ms: int
    disk_stalled_ms: int
    cluster_epoch: int
    shape: QuorumShape
    joint: bool
    timing: BackboneTiming
    preferred_regions: _containers.RepeatedScalarFieldContainer[str]
    round_trips: _containers.RepeatedCompositeFieldContainer[RoundTrip]
    sync_us: int
    sync_worst_us: int
    certificate_left_s: int
    overrides: _containers.RepeatedCompositeFieldContainer[_access_pb2.Override]
    def __init__(self, cluster_id: _Optional[int] = ..., id: _Optional[int] = ..., name: _Optional[str] = ..., version: _Optional[str] = ..., role: _Optional[_Union[Role, str]] = ..., term: _Optional[int] = ..., leader: _Optional[int] = ..., commit: _Optional[int] = ..., applied: _Optional[int] = ..., last_index: _Optional[int] = ..., revision: _Optional[int] = ..., cluster_time_ms: _Optional[int] = ..., feature_level: _Optional[int] = ..., feature_level_allowed: _Optional[int] = ..., feature_level_known: _Optional[int] = ..., config_epoch: _Optional[int] = ..., members: _Optional[_Iterable[_Union[ServerMember, _Mapping]]] = ..., peers: _Optional[_Iterable[_Union[PeerProgress, _Mapping]]] = ..., sessions: _Optional[int] = ..., nodes: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[PhaseCount, _Mapping]]] = ..., pending_transfers: _Optional[_Iterable[str]] = ..., pending_transfers_total: _Optional[int] = ..., drains: _Optional[_Iterable[_Union[PendingDrain, _Mapping]]] = ..., pending_specs: _Optional[_Iterable[str]] = ..., uptime_ms: _Optional[int] = ..., disk_stalled_ms: _Optional[int] = ..., cluster_epoch: _Optional[int] = ..., shape: _Optional[_Union[QuorumShape, _Mapping]] = ..., joint: _Optional[bool] = ..., timing: _Optional[_Union[BackboneTiming, _Mapping]] = ..., preferred_regions: _Optional[_Iterable[str]] = ..., round_trips: _Optional[_Iterable[_Union[RoundTrip, _Mapping]]] = ..., sync_us: _Optional[int] = ..., sync_worst_us: _Optional[int] = ..., certificate_left_s: _Optional[int] = ..., overrides: _Optional[_Iterable[_Union[_access_pb2.Override, _Mapping]]] = ...) -> None: ...

class RoundTrip(_message.Message):
    __slots__ = ("to", "typical_us", "worst_us", "age_ms")
    TO_FIELD_NUMBER: _ClassVar[int]
    TYPICAL_US_FIELD_NUMBER: _ClassVar[int]
    WORST_US_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    to: int
    typical_us: int
    worst_us: int
    age_ms: int
    def __init__(self, to: _Optional[int] = ..., typical_us: _Optional[int] = ..., worst_us: _Optional[int] = ..., age_ms: _Optional[int] = ...) -> None: ...

class BackboneTiming(_message.Message):
    __slots__ = ("version", "heartbeat_interval_us", "gap_us", "succession", "voters", "detection_min_us", "detection_max_us")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_US_FIELD_NUMBER: _ClassVar[int]
    GAP_US_FIELD_NUMBER: _ClassVar[int]
    SUCCESSION_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    DETECTION_MIN_US_FIELD_NUMBER: _ClassVar[int]
    DETECTION_MAX_US_FIELD_NUMBER: _ClassVar[int]
    version: int
    heartbeat_interval_us: int
    gap_us: int
    succession: _containers.RepeatedScalarFieldContainer[int]
    voters: _containers.RepeatedCompositeFieldContainer[VoterTiming]
    detection_min_us: int
    detection_max_us: int
    def __init__(self, version: _Optional[int] = ..., heartbeat_interval_us: _Optional[int] = ..., gap_us: _Optional[int] = ..., succession: _Optional[_Iterable[int]] = ..., voters: _Optional[_Iterable[_Union[VoterTiming, _Mapping]]] = ..., detection_min_us: _Optional[int] = ..., detection_max_us: _Optional[int] = ...) -> None: ...

class VoterTiming(_message.Message):
    __slots__ = ("id", "detection_timeout_us", "round_trip_us", "deviation_us", "worst_us", "loss_ppm")
    ID_FIELD_NUMBER: _ClassVar[int]
    DETECTION_TIMEOUT_US_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIP_US_FIELD_NUMBER: _ClassVar[int]
    DEVIATION_US_FIELD_NUMBER: _ClassVar[int]
    WORST_US_FIELD_NUMBER: _ClassVar[int]
    LOSS_PPM_FIELD_NUMBER: _ClassVar[int]
    id: int
    detection_timeout_us: int
    round_trip_us: int
    deviation_us: int
    worst_us: int
    loss_ppm: int
    def __init__(self, id: _Optional[int] = ..., detection_timeout_us: _Optional[int] = ..., round_trip_us: _Optional[int] = ..., deviation_us: _Optional[int] = ..., worst_us: _Optional[int] = ..., loss_ppm: _Optional[int] = ...) -> None: ...

class QuorumShape(_message.Message):
    __slots__ = ("flexible", "regions")
    class Flexible(_message.Message):
        __slots__ = ("election", "commit")
        ELECTION_FIELD_NUMBER: _ClassVar[int]
        COMMIT_FIELD_NUMBER: _ClassVar[int]
        election: int
        commit: int
        def __init__(self, election: _Optional[int] = ..., commit: _Optional[int] = ...) -> None: ...
    FLEXIBLE_FIELD_NUMBER: _ClassVar[int]
    REGIONS_FIELD_NUMBER: _ClassVar[int]
    flexible: QuorumShape.Flexible
    regions: bool
    def __init__(self, flexible: _Optional[_Union[QuorumShape.Flexible, _Mapping]] = ..., regions: _Optional[bool] = ...) -> None: ...

class ChangeMembersRequest(_message.Message):
    __slots__ = ("add", "promote", "remove", "replace", "update", "reshape", "drain", "undrain", "prefer", "dry_run")
    class Replace(_message.Message):
        __slots__ = ("old", "new")
        OLD_FIELD_NUMBER: _ClassVar[int]
        NEW_FIELD_NUMBER: _ClassVar[int]
        old: int
        new: int
        def __init__(self, old: _Optional[int] = ..., new: _Optional[int] = ...) -> None: ...
    class Update(_message.Message):
        __slots__ = ("id", "name", "peer_address", "client_address", "region", "priority")
        ID_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
        CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
        REGION_FIELD_NUMBER: _ClassVar[int]
        PRIORITY_FIELD_NUMBER: _ClassVar[int]
        id: int
        name: str
        peer_address: str
        client_address: str
        region: str
        priority: int
        def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., peer_address: _Optional[str] = ..., client_address: _Optional[str] = ..., region: _Optional[str] = ..., priority: _Optional[int] = ...) -> None: ...
    class Drain(_message.Message):
        __slots__ = ("id", "forced")
        ID_FIELD_NUMBER: _ClassVar[int]
        FORCED_FIELD_NUMBER: _ClassVar[int]
        id: int
        forced: bool
        def __init__(self, id: _Optional[int] = ..., forced: _Optional[bool] = ...) -> None: ...
    class Prefer(_message.Message):
        __slots__ = ("regions",)
        REGIONS_FIELD_NUMBER: _ClassVar[int]
        regions: _containers.RepeatedScalarFieldContainer[str]
        def __init__(self, regions: _Optional[_Iterable[str]] = ...) -> None: ...
    ADD_FIELD_NUMBER: _ClassVar[int]
    PROMOTE_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    UPDATE_FIELD_NUMBER: _ClassVar[int]
    RESHAPE_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    UNDRAIN_FIELD_NUMBER: _ClassVar[int]
    PREFER_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    add: ServerMember
    promote: int
    remove: int
    replace: ChangeMembersRequest.Replace
    update: ChangeMembersRequest.Update
    reshape: QuorumShape
    drain: ChangeMembersRequest.Drain
    undrain: int
    prefer: ChangeMembersRequest.Prefer
    dry_run: bool
    def __init__(self, add: _Optional[_Union[ServerMember, _Mapping]] = ..., promote: _Optional[int] = ..., remove: _Optional[int] = ..., replace: _Optional[_Union[ChangeMembersRequest.Replace, _Mapping]] = ..., update: _Optional[_Union[ChangeMembersRequest.Update, _Mapping]] = ..., reshape: _Optional[_Union[QuorumShape, _Mapping]] = ..., drain: _Optional[_Union[ChangeMembersRequest.Drain, _Mapping]] = ..., undrain: _Optional[int] = ..., prefer: _Optional[_Union[ChangeMembersRequest.Prefer, _Mapping]] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class ChangeMembersReply(_message.Message):
    __slots__ = ("config_epoch", "members", "shape", "joint", "preferred_regions")
    CONFIG_EPOCH_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    SHAPE_FIELD_NUMBER: _ClassVar[int]
    JOINT_FIELD_NUMBER: _ClassVar[int]
    PREFERRED_REGIONS_FIELD_NUMBER: _ClassVar[int]
    config_epoch: int
    members: _containers.RepeatedCompositeFieldContainer[ServerMember]
    shape: QuorumShape
    joint: bool
    preferred_regions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, config_epoch: _Optional[int] = ..., members: _Optional[_Iterable[_Union[ServerMember, _Mapping]]] = ..., shape: _Optional[_Union[QuorumShape, _Mapping]] = ..., joint: _Optional[bool] = ..., preferred_regions: _Optional[_Iterable[str]] = ...) -> None: ...

class ServerMember(_message.Message):
    __slots__ = ("id", "name", "peer_address", "client_address", "voter", "witness", "region", "priority", "standing", "drained")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    WITNESS_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    STANDING_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    peer_address: str
    client_address: str
    voter: bool
    witness: bool
    region: str
    priority: int
    standing: LearnerStanding
    drained: bool
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., peer_address: _Optional[str] = ..., client_address: _Optional[str] = ..., voter: _Optional[bool] = ..., witness: _Optional[bool] = ..., region: _Optional[str] = ..., priority: _Optional[int] = ..., standing: _Optional[_Union[LearnerStanding, str]] = ..., drained: _Optional[bool] = ...) -> None: ...

class PeerProgress(_message.Message):
    __slots__ = ("id", "matched", "silent_ms", "snapshot", "kept_by_witnesses")
    ID_FIELD_NUMBER: _ClassVar[int]
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    SILENT_MS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    KEPT_BY_WITNESSES_FIELD_NUMBER: _ClassVar[int]
    id: int
    matched: int
    silent_ms: int
    snapshot: bool
    kept_by_witnesses: int
    def __init__(self, id: _Optional[int] = ..., matched: _Optional[int] = ..., silent_ms: _Optional[int] = ..., snapshot: _Optional[bool] = ..., kept_by_witnesses: _Optional[int] = ...) -> None: ...

class PhaseCount(_message.Message):
    __slots__ = ("phase", "groups")
    PHASE_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    phase: _tenure_pb2.Phase
    groups: int
    def __init__(self, phase: _Optional[_Union[_tenure_pb2.Phase, str]] = ..., groups: _Optional[int] = ...) -> None: ...

class PendingDrain(_message.Message):
    __slots__ = ("node", "cordoned", "tenures_left")
    NODE_FIELD_NUMBER: _ClassVar[int]
    CORDONED_FIELD_NUMBER: _ClassVar[int]
    TENURES_LEFT_FIELD_NUMBER: _ClassVar[int]
    node: str
    cordoned: bool
    tenures_left: int
    def __init__(self, node: _Optional[str] = ..., cordoned: _Optional[bool] = ..., tenures_left: _Optional[int] = ...) -> None: ...

class TransferLeaderRequest(_message.Message):
    __slots__ = ("to",)
    TO_FIELD_NUMBER: _ClassVar[int]
    to: int
    def __init__(self, to: _Optional[int] = ...) -> None: ...

class TransferLeaderReply(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListWarningsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListWarningsReply(_message.Message):
    __slots__ = ("warnings",)
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    warnings: _containers.RepeatedCompositeFieldContainer[Warning]
    def __init__(self, warnings: _Optional[_Iterable[_Union[Warning, _Mapping]]] = ...) -> None: ...

class Warning(_message.Message):
    __slots__ = ("code", "message", "subject", "owner", "remedy")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    REMEDY_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    subject: str
    owner: str
    remedy: str
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., subject: _Optional[str] = ..., owner: _Optional[str] = ..., remedy: _Optional[str] = ...) -> None: ...

class ContractRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ContractReply(_message.Message):
    __slots__ = ("version_min", "version_max", "transitions")
    VERSION_MIN_FIELD_NUMBER: _ClassVar[int]
    VERSION_MAX_FIELD_NUMBER: _ClassVar[int]
    TRANSITIONS_FIELD_NUMBER: _ClassVar[int]
    version_min: int
    version_max: int
    transitions: _containers.RepeatedCompositeFieldContainer[Transition]
    def __init__(self, version_min: _Optional[int] = ..., version_max: _Optional[int] = ..., transitions: _Optional[_Iterable[_Union[Transition, _Mapping]]] = ...) -> None: ...

class Transition(_message.Message):
    __slots__ = ("to", "cause", "initiator", "requires", "approval")
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    INITIATOR_FIELD_NUMBER: _ClassVar[int]
    REQUIRES_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_FIELD_NUMBER: _ClassVar[int]
    to: _tenure_pb2.Phase
    cause: _tenure_pb2.Cause
    initiator: str
    requires: str
    approval: str
    def __init__(self, to: _Optional[_Union[_tenure_pb2.Phase, str]] = ..., cause: _Optional[_Union[_tenure_pb2.Cause, str]] = ..., initiator: _Optional[str] = ..., requires: _Optional[str] = ..., approval: _Optional[str] = ..., **kwargs) -> None: ...

class GetHistoryRequest(_message.Message):
    __slots__ = ("since_ms",)
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    since_ms: int
    def __init__(self, since_ms: _Optional[int] = ...) -> None: ...

class GetHistoryReply(_message.Message):
    __slots__ = ("json",)
    JSON_FIELD_NUMBER: _ClassVar[int]
    json: str
    def __init__(self, json: _Optional[str] = ...) -> None: ...

class ReportLagRequest(_message.Message):
    __slots__ = ("shard", "replicas", "has_served_on")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    HAS_SERVED_ON_FIELD_NUMBER: _ClassVar[int]
    shard: str
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaLag]
    has_served_on: bool
    def __init__(self, shard: _Optional[str] = ..., replicas: _Optional[_Iterable[_Union[ReplicaLag, _Mapping]]] = ..., has_served_on: _Optional[bool] = ...) -> None: ...

class ReplicaLag(_message.Message):
    __slots__ = ("node", "role", "lag", "address", "warnings")
    NODE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    node: str
    role: str
    lag: int
    address: str
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node: _Optional[str] = ..., role: _Optional[str] = ..., lag: _Optional[int] = ..., address: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...
