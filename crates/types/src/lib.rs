//! Types that the state machine, the APIs and the SDK share: newtypes for ids and numbers, so that
//! mixing them up does not compile; specs; tenures and their directives.
//!
//! Deliberately absent: any protocol logic, any I/O.

mod access;
mod divergence;
mod heap;
mod mode;
mod name;
mod number;
mod operation;
mod options;
mod outage;
mod pacing;
mod payload;
mod replica;
mod shard;
mod spec;
mod tenure;
mod time;

pub use access::{AccessGrant, AccessRole, Action, ApprovalRule};
pub use divergence::{
    Divergence, DivergenceOrder, TAIL_TEXT_BYTES_MAX, TailRange, TailReport, TailState, WriteCounts,
};
pub use heap::heap_bytes;
pub use mode::ClusterMode;
pub use name::{GroupName, NAME_BYTES_MAX, NameError, NodeName, Principal};
pub use number::{
    ChangeNumber, ClusterEpoch, ClusterId, ClusterIdentity, ConfigEpoch, ContractVersion, DataId,
    DirectiveSeq, FeatureLevel, FencingToken, IdentityError, LogIndex, OperationNumber, OrNone,
    ReplicaId, RequestId, Revision, SessionId, ShardId, TenureNumber, Term, TraceId,
};
pub use operation::{
    OperationLimits, OperationOrder, OperationPlan, OperationStage, OperationStep, StepCondition,
    StepOrder, StepPlace, StepResult,
};
pub use options::{FIRST_PRIMARY_LABEL, FIXED_SLOTS_LABEL, RECOVERY_LABEL, SetOptions};
pub use outage::{Outage, OutageCause, OutageId};
pub use pacing::{
    MaintenanceWindow, NodeHealth, OperationPacing, PRIMARY_ROLE, ROLE_LABEL, STEPS_DOWN_LABEL,
    StepOutcome, StepReport,
};
pub use payload::Payload;
pub use replica::{
    Assignment, DataPosition, Lag, Member, PollAnswer, ReplicaDirective, ReplicaReport,
    ReplicaRole, ReplicaSet, Route, SetChange, ShardKey, ShardLeader,
};
pub use shard::{
    HostedShard, ReplicaStatus, SLOTS, ShardMove, ShardOrder, ShardSpec, Slots, slot_of,
    stable_hash,
};
pub use spec::{
    BATCH_MAX, ContenderSpec, DeposeQuorum, EPHEMERAL_LABEL, ElectionPolicy, GroupSpec,
    NodeAdmission, OverduePolicy, REASON_BYTES_MAX, SPEC_BYTES_MAX, TransferMode,
};
pub use tenure::{
    Cause, Directive, DirectiveKind, FaultReport, GroupKey, Part, Phase, Position, Predecessor,
    ProposedConfiguration, Report, SessionKey, StandingTenure, TenureId,
};
pub use time::{ClusterTime, DriftBound, Time, WallTime};

/// The words by which servers refuse a write to their own keys. The code is that of a missing
/// permission, so the SDK matches on them.
pub const READ_ONLY_KEY_WORDS: &str = "which is read-only";
