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
mod tree;

use std::pin::Pin;

use tokio_stream::Stream;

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
    AgentView, ListOperations, OperationStarted, OperationStatus, OperationView, ReportStep,
    StartOperation, SteerOperation, StepStatus, StepView, TakeSteps,
};
pub use operation_details::{
    AgentDetail, AgentOrder, AgentOrders, CancelOperation, EndStep, ExcludeNode, ForgetAgent,
    ListNodePrefixes, ListSetAgents, NodePrefixes, OfferAgent, OperationDetail, OperationDetails,
    SetAgents, StartPacedOperation, StepDetail,
};
pub use overload::{GetOverload, LimitRate, OverloadView, PinMode};
pub use proof::{ListKeys, ProveTenure, SignedProof};
pub use quorate_record::{Hash, KeyHistory, Subject};
pub use record::{ProveRecord, ProvenRecord, ReadRecord, RecordPage, RecordProof};
pub use replica::{
    AcceptLoss, BlockedGroup, BlockedList, HostReplicas, ListBlocked, PageShards, ReleaseName,
    ReportReplicas, ResizeSet, RouteUpdate, SessionDown, SetHealth, ShardPage, UpdateSetOptions,
    WatchRoutes,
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
pub use tree::{
    ImportZnodes, ListTreeSessions, ListZnodes, TreeSession, TreeSessionPage, TreeStatus, Znode,
    ZnodeAcl, ZnodePage,
};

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

/// The table needs one word for each type.
pub(crate) type Warnings = Vec<Warning>;

macro_rules! api_trait {
    ($streams:tt $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt;
    )*) => {
        /// The calls that a server implements. Requests have been validated: names, sizes and
        /// limits are right.
        #[tonic::async_trait]
        pub trait Api: Send + Sync + 'static {
            /// The stream of one session. `up` ends when the node disconnects. An error in it is a
            /// message that could not be decoded.
            async fn session(
                &self,
                caller: Caller,
                up: ApiStream<NodeUp>,
            ) -> Result<ApiStream<SessionDown>, ApiError>;
            /// Watches groups.
            async fn watch_groups(
                &self,
                caller: Caller,
                request: WatchGroups,
            ) -> Result<ApiStream<WatchItem>, ApiError>;
            /// Watches the routes of a set.
            async fn watch_routes(
                &self,
                caller: Caller,
                request: WatchRoutes,
            ) -> Result<ApiStream<RouteUpdate>, ApiError>;
            $(
                $(#[$doc])*
                async fn $method(
                    &self,
                    caller: Caller,
                    $(request: $request,)?
                ) -> Result<$answer, ApiError>;
            )*
        }
    };
}
crate::native_calls!(api_trait);
