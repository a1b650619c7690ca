//! The API in plain types, which servers implement and clients call.

mod access;
mod call;
mod divergence;
mod error;
mod extensible;
mod group;
mod insight;
mod operation;
mod operation_details;
mod overload;
mod proof;
mod record;
mod replica;
mod shard;
mod status;
mod stream;

use std::pin::Pin;

use tokio_stream::{Stream, StreamExt as _};

use crate::ProofKeys;

pub use quorate_types::{
    AccessGrant, AccessRole, Action, ApprovalRule, BATCH_MAX, Cause, ContenderSpec, DeposeQuorum,
    Directive, DirectiveKind, ElectionPolicy, FaultReport, GroupSpec, NodeAdmission, OverduePolicy,
    Part, Phase, Position, Predecessor, ProposedConfiguration, REASON_BYTES_MAX, ReplicaStatus,
    Report, SPEC_BYTES_MAX, SessionKey, StandingTenure, TenureId, TransferMode,
};

pub use access::{
    AccessChange, AccessList, ChangeAccess, ChangeList, DecideChange, Decided, Decision,
    ListAccess, ListChanges, Override, RequiredApproval, UserRole, WaitingChange,
};
pub use call::{
    AbortTransfer, AdmitNode, Caller, ContenderVerdict, Contract, CreateGroups, DeleteGroup, Done,
    ExplainGroup, Explanation, Freshness, GetGroup, GroupDetail, GroupPage, ListGroups, Moving,
    Mutation, NodeList, PastTenure, Rebalance, RevokeSession, TransferGroup, TransferLeader,
    Transition, UpdateGroup,
};
pub use divergence::{DivergenceList, ListDivergences, ReportTail, SteerDivergence};
pub use error::{ApiError, ApiErrorKind};
pub use group::{ContenderView, GroupState, GroupView, NodeSpec, NodeView};
pub use insight::{GetHistory, HistoryDocument, ReplicaLag, ReportLag};
pub use operation::{
    AgentView, ListOperations, OfferSteps, OperationList, OperationStarted, OperationStatus,
    OperationView, ReportStep, StartOperation, SteerOperation, StepOrders, StepStatus, StepView,
    TakeSteps,
};
pub use operation_details::{
    AgentDetail, AgentOrder, AgentOrders, CancelOperation, EndStep, ExcludeNode, ForgetAgent,
    ListSetAgents, OfferAgent, OperationDetail, OperationDetails, SetAgents, StartPacedOperation,
    StepDetail,
};
pub use overload::{GetOverload, LimitRate, OverloadView, PinMode};
pub use proof::{ListKeys, ProveTenure, SignedProof};
pub use quorate_record::{Hash, KeyHistory, Subject};
pub use record::{ProveRecord, ProvenRecord, ReadRecord, RecordPage, RecordProof};
pub use replica::{
    AcceptLoss, BlockedGroup, BlockedList, HostReplicas, ListBlocked, PageShards, ReleaseName,
    ReportReplicas, ResizeSet, RouteUpdate, SessionDown, SetHealth, ShardPage, WatchRoutes,
};
pub use shard::{
    CreateShards, FinishMerge, HostShards, ListShards, ReplicaView, ShardHostView, ShardList,
    ShardNews, ShardSetView, ShardView, SteerShards, TakeShards,
};
pub use status::{
    BackboneTiming, ChangeMembers, LearnerStanding, MemberChange, MemberUpdate, Membership,
    NewMember, PeerProgress, PendingDrain, QuorumShape, Role, RoundTrip, ServerMember,
    ServerStatus, VoterTiming, Warning,
};
pub use stream::{NodeDown, NodeUp, RequestDone, WatchGroups, WatchItem};

/// The contract version that this build speaks as a client.
pub const CONTRACT: quorate_types::ContractVersion = quorate_types::ContractVersion(1);
/// Largest request in bytes.
pub const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Largest message from a server. The full state of a session takes about 100 bytes for each
/// tenure, and it may have a million.
pub const NODE_DOWN_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Largest page of groups.
pub const PAGE_MAX: u32 = 1_000;

/// A stream that can end with an error.
pub type ApiStream<T> = Pin<Box<dyn Stream<Item = Result<T, ApiError>> + Send + 'static>>;

/// The calls that a server implements. Requests have been validated: names, sizes and limits are
/// right.
#[tonic::async_trait]
pub trait Api: Send + Sync + 'static {
    /// The stream of one session. `up` ends when the node disconnects. An error in it is a message
    /// that could not be decoded.
    async fn node(
        &self,
        caller: Caller,
        up: ApiStream<NodeUp>,
    ) -> Result<ApiStream<NodeDown>, ApiError>;
    /// [`node`](Self::node) with the messages about replica sets. This is what the service calls.
    async fn session(
        &self,
        caller: Caller,
        up: ApiStream<NodeUp>,
    ) -> Result<ApiStream<SessionDown>, ApiError> {
        let down = self.node(caller, up).await?;
        Ok(Box::pin(down.map(|it| it.map(SessionDown::Plain))))
    }
    /// Creates groups: all of them, or none if one fails.
    async fn create_groups(&self, caller: Caller, request: CreateGroups) -> Result<Done, ApiError>;
    /// Replaces a group's spec.
    async fn update_group(&self, caller: Caller, request: UpdateGroup) -> Result<Done, ApiError>;
    /// Deletes a group.
    async fn delete_group(&self, caller: Caller, request: DeleteGroup) -> Result<Done, ApiError>;
    /// Reads one group.
    async fn get_group(&self, caller: Caller, request: GetGroup) -> Result<GroupDetail, ApiError>;
    /// Reads groups, sorted by name.
    async fn list_groups(&self, caller: Caller, request: ListGroups)
    -> Result<GroupPage, ApiError>;
    /// Watches groups.
    async fn watch_groups(
        &self,
        caller: Caller,
        request: WatchGroups,
    ) -> Result<ApiStream<WatchItem>, ApiError>;
    /// Explains who leads a group, and why.
    async fn explain_group(
        &self,
        caller: Caller,
        request: ExplainGroup,
    ) -> Result<Explanation, ApiError>;
    /// Moves a group's leadership.
    async fn transfer_group(
        &self,
        caller: Caller,
        request: TransferGroup,
    ) -> Result<Done, ApiError>;
    /// Cancels a pending handover.
    async fn abort_transfer(
        &self,
        caller: Caller,
        request: AbortTransfer,
    ) -> Result<Done, ApiError>;
    /// Starts handovers from nodes that hold more than their share.
    async fn rebalance(&self, caller: Caller, request: Rebalance) -> Result<Moving, ApiError>;
    /// Reads all nodes.
    async fn list_nodes(&self, caller: Caller, freshness: Freshness) -> Result<NodeList, ApiError>;
    /// Opens, cordons or drains a node.
    async fn admit_node(&self, caller: Caller, request: AdmitNode) -> Result<Done, ApiError>;
    /// Ends a node's session.
    async fn revoke_session(
        &self,
        caller: Caller,
        request: RevokeSession,
    ) -> Result<Done, ApiError>;
    /// Returns this server's status.
    async fn status(&self, caller: Caller) -> Result<ServerStatus, ApiError>;
    /// Returns this server's problems that need an operator.
    async fn list_warnings(&self, _caller: Caller) -> Result<Vec<Warning>, ApiError> {
        Ok(Vec::new())
    }
    /// What this server has seen of failovers, pauses and growth.
    async fn get_history(
        &self,
        _caller: Caller,
        _request: GetHistory,
    ) -> Result<HistoryDocument, ApiError> {
        Err(ApiError::invalid("this server keeps no history"))
    }
    /// Shows a database's replicas in this server's console.
    async fn report_lag(&self, _caller: Caller, _request: ReportLag) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no console"))
    }
    /// Makes another server the leader of the backbone.
    async fn transfer_leader(
        &self,
        caller: Caller,
        request: TransferLeader,
    ) -> Result<(), ApiError>;
    /// Changes the membership.
    async fn change_members(
        &self,
        caller: Caller,
        request: ChangeMembers,
    ) -> Result<Membership, ApiError>;
    /// Returns the transitions of the lifecycle.
    async fn contract(&self, caller: Caller) -> Result<Contract, ApiError>;
    /// Changes users' roles, or turns access control on or off.
    async fn change_access(
        &self,
        _caller: Caller,
        _request: ChangeAccess,
    ) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no access control"))
    }
    /// Reads all users' roles.
    async fn list_access(
        &self,
        _caller: Caller,
        _request: ListAccess,
    ) -> Result<AccessList, ApiError> {
        Err(ApiError::invalid("this server has no access control"))
    }
    /// Reads the changes that wait for approvals.
    async fn list_changes(
        &self,
        _caller: Caller,
        _request: ListChanges,
    ) -> Result<ChangeList, ApiError> {
        Err(ApiError::invalid("this server has no access control"))
    }
    /// Decides about a change that waits for approvals.
    async fn decide_change(
        &self,
        _caller: Caller,
        _request: DecideChange,
    ) -> Result<Decided, ApiError> {
        Err(ApiError::invalid("this server has no access control"))
    }
    /// Proves that a group's leader leads it.
    async fn prove_tenure(
        &self,
        _caller: Caller,
        _request: ProveTenure,
    ) -> Result<SignedProof, ApiError> {
        Err(ApiError::invalid("this server signs no proofs"))
    }
    /// Reads the keys that verify proofs.
    async fn list_keys(&self, _caller: Caller, _request: ListKeys) -> Result<ProofKeys, ApiError> {
        Err(ApiError::invalid("this server signs no proofs"))
    }
    /// Lists all keys that the servers have had.
    async fn list_key_history(
        &self,
        _caller: Caller,
        _request: ListKeys,
    ) -> Result<KeyHistory, ApiError> {
        Err(ApiError::invalid("this server keeps no history of keys"))
    }
    /// Reads the record of who led what, when and why.
    async fn read_record(
        &self,
        _caller: Caller,
        _request: ReadRecord,
    ) -> Result<RecordPage, ApiError> {
        Err(ApiError::invalid("this server keeps no record"))
    }
    /// Starts an operation.
    async fn start_operation(
        &self,
        _caller: Caller,
        _request: StartOperation,
    ) -> Result<OperationStarted, ApiError> {
        Err(ApiError::invalid("this server runs no operations"))
    }
    /// Lists operations and agents.
    async fn list_operations(
        &self,
        _caller: Caller,
        _request: ListOperations,
    ) -> Result<OperationList, ApiError> {
        Err(ApiError::invalid("this server runs no operations"))
    }
    /// Steers an operation.
    async fn steer_operation(
        &self,
        _caller: Caller,
        _request: SteerOperation,
    ) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server runs no operations"))
    }
    /// Offers to carry out steps on a node.
    async fn offer_steps(&self, _caller: Caller, _request: OfferSteps) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server runs no operations"))
    }
    /// Returns what an agent is to do.
    async fn take_steps(
        &self,
        _caller: Caller,
        _request: TakeSteps,
    ) -> Result<StepOrders, ApiError> {
        Err(ApiError::invalid("this server runs no operations"))
    }
    /// Reports what became of a step.
    async fn report_step(&self, _caller: Caller, _request: ReportStep) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server runs no operations"))
    }
    /// Creates a set of shards.
    async fn create_shards(
        &self,
        _caller: Caller,
        _request: CreateShards,
    ) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no shards"))
    }
    /// Lists sets, hosts and shards.
    async fn list_shards(
        &self,
        _caller: Caller,
        _request: ListShards,
    ) -> Result<ShardList, ApiError> {
        Err(ApiError::invalid("this server has no shards"))
    }
    /// Moves, splits, merges or deletes shards.
    async fn steer_shards(&self, _caller: Caller, _request: SteerShards) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no shards"))
    }
    /// Offers a session's node as a host.
    async fn host_shards(&self, _caller: Caller, _request: HostShards) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no shards"))
    }
    /// Returns what a session's node is to host.
    async fn take_shards(
        &self,
        _caller: Caller,
        _request: TakeShards,
    ) -> Result<ShardNews, ApiError> {
        Err(ApiError::invalid("this server has no shards"))
    }
    /// Ends a shard that was merged.
    async fn finish_merge(&self, _caller: Caller, _request: FinishMerge) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no shards"))
    }
    /// Offers a session's node as a host that keeps the rules of replica sets.
    async fn host_replicas(
        &self,
        _caller: Caller,
        _request: HostReplicas,
    ) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Reports about a node's copies.
    async fn report_replicas(
        &self,
        _caller: Caller,
        _request: ReportReplicas,
    ) -> Result<RequestDone, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Reads a page of a set's shards, or the health of all sets.
    async fn page_shards(
        &self,
        _caller: Caller,
        _request: PageShards,
    ) -> Result<ShardPage, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Lists the groups that stay without a leader for lack of data.
    async fn list_blocked(
        &self,
        _caller: Caller,
        _request: ListBlocked,
    ) -> Result<BlockedList, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Elects a leader in blocked groups, although it may lack acknowledged writes.
    async fn accept_loss(&self, _caller: Caller, _request: AcceptLoss) -> Result<Moving, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Adds a named node to a set with one shard, or removes it.
    async fn resize_set(&self, _caller: Caller, _request: ResizeSet) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Frees the name of a node and of its agent.
    async fn release_name(&self, _caller: Caller, _request: ReleaseName) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// The mode and the rate limits.
    async fn get_overload(
        &self,
        _caller: Caller,
        _request: GetOverload,
    ) -> Result<OverloadView, ApiError> {
        Err(ApiError::invalid(
            "this server has no modes and rate limits",
        ))
    }
    /// Fixes the mode, or lets it follow the load.
    async fn pin_mode(&self, _caller: Caller, _request: PinMode) -> Result<Done, ApiError> {
        Err(ApiError::invalid(
            "this server has no modes and rate limits",
        ))
    }
    /// Sets or removes a user's rate limit.
    async fn limit_rate(&self, _caller: Caller, _request: LimitRate) -> Result<Done, ApiError> {
        Err(ApiError::invalid(
            "this server has no modes and rate limits",
        ))
    }
    /// The open divergences, and the latest closed ones.
    async fn list_divergences(
        &self,
        _caller: Caller,
        _request: ListDivergences,
    ) -> Result<DivergenceList, ApiError> {
        Err(ApiError::invalid("this server records no divergences"))
    }
    /// Records a tail, or what has become of it.
    async fn report_tail(&self, _caller: Caller, _request: ReportTail) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server records no divergences"))
    }
    /// Gives a tail's node an order.
    async fn steer_divergence(
        &self,
        _caller: Caller,
        _request: SteerDivergence,
    ) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server records no divergences"))
    }
    /// Starts an operation with pacing.
    async fn start_paced_operation(
        &self,
        _caller: Caller,
        _request: StartPacedOperation,
    ) -> Result<OperationStarted, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Operations with times and output, and all known agents.
    async fn describe_operations(
        &self,
        _caller: Caller,
        _request: ListOperations,
    ) -> Result<OperationDetails, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Ends an operation without undoing it. A second call also stops its running steps.
    async fn cancel_operation(
        &self,
        _caller: Caller,
        _request: CancelOperation,
    ) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Leaves a node out of an operation, and out of its budget.
    async fn exclude_node(&self, _caller: Caller, _request: ExcludeNode) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Forgets an agent that is gone, or that its node had a session.
    async fn forget_agent(&self, _caller: Caller, _request: ForgetAgent) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// The agents of a managed database.
    async fn list_set_agents(
        &self,
        _caller: Caller,
        _request: ListSetAgents,
    ) -> Result<SetAgents, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Offers to run steps on a node, with the node's health. Call it again when either changes.
    async fn offer_agent(&self, _caller: Caller, _request: OfferAgent) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// An agent's orders, with their history. Answers once they changed, or after some seconds.
    async fn take_orders(
        &self,
        _caller: Caller,
        _request: TakeSteps,
    ) -> Result<AgentOrders, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Reports how an order ended, with its output.
    async fn end_step(&self, _caller: Caller, _request: EndStep) -> Result<Done, ApiError> {
        Err(ApiError::invalid("this server is older than 0.3.0"))
    }
    /// Watches the routes of a set.
    async fn watch_routes(
        &self,
        _caller: Caller,
        _request: WatchRoutes,
    ) -> Result<ApiStream<RouteUpdate>, ApiError> {
        Err(ApiError::invalid("this server has no replica sets"))
    }
    /// Proves that an item is in the record, or that the record continues an earlier one.
    async fn prove_record(
        &self,
        _caller: Caller,
        _request: ProveRecord,
    ) -> Result<RecordProof, ApiError> {
        Err(ApiError::invalid("this server keeps no record"))
    }
}
