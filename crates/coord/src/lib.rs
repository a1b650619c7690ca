//! The replicated state machine: sessions, nodes, groups, tenures. A pure function of the log,
//! sans-IO.
//!
//! Deliberately absent: clocks (time comes with each entry), keep-alives (the leader's memory, in
//! `replica`), any I/O.

mod command;
mod event;
mod reply;
mod spec;

mod contract;
mod group;
mod group_map;
mod group_set;
mod state;

mod access;
mod alike;
mod apply;
mod approvals;
mod deadline;
mod dedup;
mod depose;
mod elect;
mod group_keys;
mod groups;
mod handover;
mod keys;
mod level;
mod lifecycle;
mod members;
mod needs;
mod node;
mod operations;
mod placement;
mod poll;
mod rare;
mod record;
mod rehost;
mod report;
mod restore;
mod session;
mod shard_orders;
mod shards;
mod silence;
mod spread;
mod validate;

pub mod kv;

mod bounded;
mod describe;
mod digest;
mod drive;
mod effort;
mod explain;
mod footprint;
mod image;
mod shard_views;
mod size;
mod standing;

#[cfg(test)]
mod tests;

pub use access::{ANONYMOUS, AccessChange};
pub use approvals::{
    APPROVALS_MAX, APPROVED_WITHIN_MS, AskedChange, CHANGES_MAX, Decision, OVERRIDES_MAX, Override,
    WaitingChange,
};
pub use command::{AlarmAction, AlarmKind, Command, Envelope, RequestKey};
pub use contract::{CONTRACT_VERSIONS, Initiator, TRANSITIONS, Transition, is_listed};
pub use dedup::{DEDUP_ENTRIES_MAX, DEDUP_KEPT_MS_MIN, DEDUP_WINDOW_MS};
pub use depose::REPORTS_KEPT_MAX;
pub use elect::Exclusion;
pub use event::{Event, SharedDirective, TenureOf};
pub use explain::{ExplainedContender, ExplainedTenure, Explanation};
pub use group::{
    Contender, Cooldown, Criterion, Group, GroupBody, HISTORY_MAX, PastTenure, Pending,
    PendingKind, Successor, Tenure,
};
pub use group_keys::GROUP_KEYS_PREFIX;
pub use image::ImageError;
pub use level::{FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, FEATURE_LEVEL_OF_KEYS, format_of};
pub use members::Election;
pub use operations::{Agent, OPERATIONS_MAX, Operation, STEPS_MAX, Step, StepPhase};
pub use reply::{Outcome, Rejection, Reply};
pub use restore::{RECOVERED_KEYS_PREFIX, RESTORE_RAISE, Restore};
pub use shard_views::ShardPreview;
pub use shards::{
    HOSTS_MAX, REPLICAS_MAX, Replica, ReplicaPhase, SHARDS_MAX, Shard, ShardAssignments, ShardHost,
    ShardSet,
};
pub use spec::{
    LEASE_ID_MAX, LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, NodeSpec, TTL_MS_MAX, TTL_MS_MIN,
};
pub use spread::SPREAD_DRAINS_MAX;
pub use standing::{DirectiveCursor, Place, Standing};
pub use state::{Load, Node, Session, State};
pub use validate::{DEADLINE_MS_MAX, PREFER_MAX};
