//! The replicated state machine: sessions, nodes, groups, tenures. A pure function of the log,
//! sans-IO.
//!
//! Deliberately absent: clocks (time comes with each entry), keep-alives (the leader's memory, in
//! `replica`), any I/O.

mod access;
mod apply;
mod audit;
mod command;
mod context;
mod divergences;
mod draft;
mod event;
mod groups;
pub mod kv;
mod level;
mod members;
mod nodes;
mod operations;
mod overload;
mod plan;
mod policy;
mod reply;
mod sessions;
mod shards;
mod snapshot;
mod state;
pub mod tree;

#[cfg(test)]
mod tests;

pub use access::approvals::{
    APPROVALS_MAX, APPROVED_WITHIN_MS, AskedChange, CHANGES_MAX, Decision, OVERRIDES_MAX, Override,
    WaitingChange,
};
pub use access::owners::NameCommand;
pub use access::{ANONYMOUS, AccessChange, AccessStore, Roles, SERVERS};
pub use audit::RecordStore;
pub use audit::command::AuditCommand;
pub use audit::item::RecordedItem;
pub use audit::orders::AuditReader;
pub use audit::outages::OutageList;
pub use audit::{RECORD_KEPT_MS_MIN, RECORD_KEPT_WHILE_ROOM};
pub use command::validate::{DEADLINE_MS_MAX, PREFER_MAX};
pub use command::{AlarmAction, AlarmKind, Command, Envelope, RequestKey};
pub use divergences::{DivergenceCommand, DivergenceStore};
pub use event::{Event, SharedDirective, TenureOf};
pub use groups::contract::{CONTRACT_VERSIONS, Initiator, TRANSITIONS, Transition, is_listed};
pub use groups::depose::REPORTS_KEPT_MAX;
pub use groups::replacement::Sickness;
pub use groups::{GroupReader, GroupStore};
pub use policy::Policy;

pub use draft::PlanInput;
pub use groups::explain::{Exclusion, ExplainedContender, ExplainedTenure, Explanation};
pub use groups::group::{
    Contender, Cooldown, Criterion, Group, GroupBody, HISTORY_MAX, PastTenure, Pending,
    PendingKind, Successor, Tenure,
};
pub use groups::loss::BlockedGroup;
pub use groups::spread::SPREAD_DRAINS_MAX;
pub use groups::standing::{DirectiveCursor, Place, Standing};
pub use groups::tally::PollBlock;
pub use kv::group_key::GROUP_KEYS_PREFIX;
pub use level::{FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN, Now, Rule, format_of};
pub use members::{Election, MemberStore};
pub use nodes::agents::{Agent, AgentStore, KnownAgent};
pub use nodes::{Nodes, Outage};
pub use operations::actions::{OperationAction, OperationActionKind};
pub use operations::command::OperationCommand;
pub use operations::progress::{OperationProgress, StepRecord};
pub use operations::steps::Steps;
pub use operations::{
    OPERATIONS_MAX, Operation, OperationReader, OperationStore, STEPS_MAX, Step, StepPhase,
};
pub use overload::{Overload, OverloadCommand, OverloadReport, SlowLeader};
pub use plan::Plan;
pub use reply::{Outcome, Rejection, Reply};
pub use sessions::dedup::{DEDUP_ENTRIES_MAX, DEDUP_KEPT_MS_MIN, DEDUP_WINDOW_MS};
pub use sessions::spec::{
    LEASE_ID_MAX, LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, NodeSpec, TTL_MS_MAX, TTL_MS_MIN,
};
pub use sessions::{Load, Node, Session, SessionStore};
pub use shards::actions::{ReplicaStep, ShardAction};
pub use shards::changes::SetStep;
pub use shards::command::ShardCommand;
pub use shards::health::ShardHealth;
pub use shards::resize::Resize;
pub use shards::sets::Membership;
pub use shards::views::ShardPreview;
pub use shards::{
    HOSTS_MAX, REPLICAS_MAX, Replica, ReplicaPhase, SHARDS_MAX, Shard, ShardAssignments, ShardHost,
    ShardReader, ShardSet, ShardStore,
};
pub use snapshot::ImageError;
pub use snapshot::restore::{RECOVERED_KEYS_PREFIX, RESTORE_RAISE, Restore};
pub use state::State;
