//! Unary calls and their answers.

use quorate_types::{
    ContractVersion, FencingToken, GroupName, NodeName, Principal, ReplicaId, RequestId, Revision,
    SessionId, TenureNumber, TraceId,
};
use serde::Serialize;

use super::{
    Cause, ContenderView, FaultReport, GroupSpec, GroupState, GroupView, NodeAdmission, NodeView,
    Phase, TransferMode,
};

/// The caller, as the server's transport sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The subject of its certificate, or `anonymous`.
    pub principal: Principal,
    /// Identifies the call in logs; zero if it is not traced.
    pub trace: TraceId,
    /// How long the caller waits, if it said so.
    pub timeout: Option<std::time::Duration>,
}

/// Part of every call that changes something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mutation {
    /// The same in every retry.
    pub request_id: RequestId,
    /// The contract version that the caller speaks.
    pub contract: ContractVersion,
}

/// Part of every read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Freshness {
    /// Answer only from a state at least this new.
    pub min_revision: Revision,
    /// Answer from this server's state, without asking the leader.
    pub stale_ok: bool,
}

/// The answer to a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Done {
    /// The revision after the change.
    pub revision: Revision,
}

/// Creates groups: all of them, or none if one fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateGroups {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// Names and specs.
    pub groups: Vec<(GroupName, GroupSpec)>,
}

/// Replaces a group's spec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateGroup {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The group.
    pub group: GroupName,
    /// The new spec.
    pub spec: GroupSpec,
    /// Refused unless the spec was last changed at this revision.
    pub expected: Option<Revision>,
}

/// Deletes a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroup {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The group.
    pub group: GroupName,
    /// Refused unless the spec was last changed at this revision.
    pub expected: Option<Revision>,
}

/// Reads one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGroup {
    /// How fresh the answer must be.
    pub freshness: Freshness,
    /// The group.
    pub group: GroupName,
}

/// A group and its contenders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupDetail {
    /// The revision of the state that was read.
    pub revision: Revision,
    /// The group.
    pub group: GroupView,
    /// Its contenders.
    pub contenders: Vec<ContenderView>,
}

/// Reads groups, sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListGroups {
    /// How fresh the answer must be.
    pub freshness: Freshness,
    /// Only groups whose name starts with this.
    pub prefix: String,
    /// Only groups after this one.
    pub after: Option<GroupName>,
    /// Maximum number of groups; after decoding 1 to [`PAGE_MAX`](super::PAGE_MAX).
    pub limit: u32,
}

/// A page of groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupPage {
    /// The revision of the state that was read.
    pub revision: Revision,
    /// The groups.
    pub groups: Vec<GroupView>,
    /// There are more groups.
    pub more: bool,
}

/// Asks who leads a group, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplainGroup {
    /// How fresh the answer must be.
    pub freshness: Freshness,
    /// The group.
    pub group: GroupName,
}

/// Who leads a group, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Explanation {
    /// The revision of the state that was read.
    pub revision: Revision,
    /// The state of the group.
    pub state: GroupState,
    /// Why the holder was chosen, or why nobody was; for people.
    pub reason: String,
    /// The case of each contender.
    pub contenders: Vec<ContenderVerdict>,
    /// Pending transfers, drains and deletions; for people.
    pub pending: Vec<String>,
    /// The last tenures, newest first.
    pub history: Vec<PastTenure>,
    /// The cluster's clock, to compare with the times in `history`.
    pub cluster_time_ms: u64,
    /// Current reports of a faulty holder, or those that deposed the last one.
    pub fault_reports: Vec<FaultReport>,
    /// How many reports depose the holder; `None` if nobody holds the group, or if contenders
    /// cannot depose.
    pub fault_reports_needed: Option<u32>,
}

/// The case of one contender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ContenderVerdict {
    /// Its session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeName,
    /// Its priority.
    pub priority: i32,
    /// Whether it holds the group's tenure.
    pub holder: bool,
    /// Whether it can be elected.
    pub eligible: bool,
    /// Why it leads, could follow, or is excluded; for people.
    pub verdict: String,
    /// Milliseconds until it can be elected here again after a failure.
    pub cooldown_left_ms: u64,
}

/// A tenure that ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PastTenure {
    /// Its number.
    pub number: TenureNumber,
    /// Its token.
    pub token: FencingToken,
    /// The elected node.
    pub node: Option<NodeName>,
    /// When it began, on the cluster's clock.
    pub began_ms: u64,
    /// When it ended.
    pub ended_ms: u64,
    /// Why it ended.
    pub cause: Cause,
    /// The reason, if it was revoked.
    pub revoked_for: Option<Cause>,
    /// The reports that deposed its holder, at most 16.
    pub fault_reports: Vec<FaultReport>,
}

/// Moves a group's leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransferGroup {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The group.
    pub group: GroupName,
    /// The new holder; `None` lets the election choose.
    pub to: Option<NodeName>,
    /// By a handover or by force.
    pub mode: TransferMode,
}

/// Cancels a pending handover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortTransfer {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The group.
    pub group: GroupName,
}

/// Starts handovers from nodes that hold more than their share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rebalance {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// Only groups whose name starts with this.
    pub prefix: String,
    /// Maximum number of handovers.
    pub moves_max: u32,
}

/// The answer to [`Rebalance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Moving {
    /// The revision after the change.
    pub revision: Revision,
    /// The number of handovers that were started.
    pub moves: u32,
}

/// All nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeList {
    /// The revision of the state that was read.
    pub revision: Revision,
    /// The nodes, sorted by name.
    pub nodes: Vec<NodeView>,
}

/// Opens, cordons or drains a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmitNode {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The node.
    pub node: NodeName,
    /// The new admission.
    pub admission: NodeAdmission,
}

/// Ends a node's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RevokeSession {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The session.
    pub session: SessionId,
}

/// Makes another server the leader of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferLeader {
    /// The new leader; `None` for the best voter that has caught up.
    pub to: Option<ReplicaId>,
}

/// The transitions of the lifecycle, and the contract versions that the cluster speaks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Contract {
    /// The lowest version.
    pub version_min: ContractVersion,
    /// The highest version.
    pub version_max: ContractVersion,
    /// The transitions.
    pub transitions: Vec<Transition>,
}

/// A transition of the lifecycle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Transition {
    /// The phase before.
    pub from: Phase,
    /// The phase after.
    pub to: Phase,
    /// The cause.
    pub cause: Cause,
    /// Who can initiate it; for people.
    pub initiator: String,
    /// What must hold before it; for people.
    pub requires: String,
    /// Who must approve it if an operator orders it; for people. Empty: nobody.
    pub approval: String,
}
