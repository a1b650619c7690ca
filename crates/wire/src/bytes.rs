//! The API's messages as protobuf bytes without gRPC, for callers with a connection of their own.
//!
//! Uses the same conversions as the service and the client, so that the same messages are refused.

use prost::Message;

use crate::ProofKeys;
use crate::api::{
    AbortTransfer, AcceptLoss, AccessList, AdmitNode, AgentOrders, ApiError, BlockedList,
    CancelOperation, ChangeAccess, ChangeList, Contract, CreateGroups, CreateShards, DecideChange,
    Decided, DeleteGroup, DivergenceList, Done, EndStep, ExcludeNode, ExplainGroup, Explanation,
    FinishMerge, ForgetAgent, Freshness, GetGroup, GetHistory, GetOverload, GroupDetail, GroupPage,
    HistoryDocument, HostReplicas, HostShards, KeyHistory, LimitRate, ListAccess, ListBlocked,
    ListChanges, ListDivergences, ListGroups, ListKeys, ListOperations, ListSetAgents, ListShards,
    Moving, NodeDown, NodeList, NodeUp, OfferAgent, OfferSteps, OperationDetails, OperationList,
    OperationStarted, OverloadView, PageShards, PinMode, ProveRecord, ProveTenure, ReadRecord,
    Rebalance, RecordPage, RecordProof, ReleaseName, ReportLag, ReportReplicas, ReportStep,
    ReportTail, RequestDone, ResizeSet, RevokeSession, RouteUpdate, ServerStatus, SessionDown,
    SetAgents, ShardList, ShardNews, ShardPage, SignedProof, StartOperation, StartPacedOperation,
    SteerDivergence, SteerOperation, SteerShards, StepOrders, TakeShards, TakeSteps, TransferGroup,
    TransferLeader, UpdateGroup, WatchGroups, WatchItem, WatchRoutes,
};
use crate::proto;

/// A message of the API with a protobuf encoding.
pub trait WireMessage: Sized {
    /// Decodes and validates a message.
    ///
    /// # Errors
    /// [`ApiError`] of kind `Invalid`: ignore the whole message.
    fn from_wire(bytes: &[u8]) -> Result<Self, ApiError>;

    /// Encodes the message.
    fn into_wire(self) -> Vec<u8>;
}

macro_rules! as_protobuf {
    ($($plain:ident: $generated:ident),+ $(,)?) => {
        $(impl WireMessage for $plain {
            fn from_wire(bytes: &[u8]) -> Result<Self, ApiError> {
                let message = proto::$generated::decode(bytes).map_err(|why| {
                    ApiError::invalid(format!(concat!("no ", stringify!($generated), ": {}"), why))
                })?;
                Self::try_from(message)
            }

            fn into_wire(self) -> Vec<u8> {
                proto::$generated::from(self).encode_to_vec()
            }
        })+
    };
}

as_protobuf! {
    NodeUp: NodeUp,
    NodeDown: NodeDown,
    WatchGroups: WatchGroupsRequest,
    WatchItem: WatchItem,
    CreateGroups: CreateGroupsRequest,
    UpdateGroup: UpdateGroupRequest,
    DeleteGroup: DeleteGroupRequest,
    GetGroup: GetGroupRequest,
    GroupDetail: GetGroupReply,
    ListGroups: ListGroupsRequest,
    GroupPage: ListGroupsReply,
    ExplainGroup: ExplainGroupRequest,
    Explanation: ExplainGroupReply,
    TransferGroup: TransferGroupRequest,
    AbortTransfer: AbortTransferRequest,
    Rebalance: RebalanceRequest,
    Moving: RebalanceReply,
    Freshness: ListNodesRequest,
    NodeList: ListNodesReply,
    AdmitNode: AdmitNodeRequest,
    RevokeSession: RevokeSessionRequest,
    Done: MutationReply,
    TransferLeader: TransferLeaderRequest,
    ServerStatus: StatusReply,
    Contract: ContractReply,
    ChangeAccess: ChangeAccessRequest,
    ListAccess: ListAccessRequest,
    AccessList: ListAccessReply,
    ListChanges: ListChangesRequest,
    ChangeList: ListChangesReply,
    DecideChange: DecideChangeRequest,
    Decided: DecideChangeReply,
    ProveTenure: ProveTenureRequest,
    SignedProof: ProveTenureReply,
    ListKeys: ListKeysRequest,
    ProofKeys: ListKeysReply,
    KeyHistory: ListKeyHistoryReply,
    ReadRecord: ReadRecordRequest,
    RecordPage: ReadRecordReply,
    ProveRecord: ProveRecordRequest,
    RecordProof: ProveRecordReply,
    StartOperation: StartOperationRequest,
    OperationStarted: StartOperationReply,
    ListOperations: ListOperationsRequest,
    OperationList: ListOperationsReply,
    SteerOperation: SteerOperationRequest,
    OfferSteps: OfferStepsRequest,
    TakeSteps: TakeStepsRequest,
    StepOrders: TakeStepsReply,
    ReportStep: ReportStepRequest,
    CreateShards: CreateShardsRequest,
    ListShards: ListShardsRequest,
    ShardList: ListShardsReply,
    SteerShards: SteerShardsRequest,
    HostShards: HostShardsRequest,
    TakeShards: TakeShardsRequest,
    ShardNews: TakeShardsReply,
    FinishMerge: FinishMergeRequest,
    SessionDown: NodeDown,
    HostReplicas: HostReplicasRequest,
    ReportReplicas: ReportReplicasRequest,
    RequestDone: ReportReplicasReply,
    PageShards: PageShardsRequest,
    ShardPage: PageShardsReply,
    ListBlocked: ListBlockedRequest,
    BlockedList: ListBlockedReply,
    AcceptLoss: AcceptLossRequest,
    ResizeSet: ResizeSetRequest,
    ReleaseName: ReleaseNameRequest,
    GetOverload: GetOverloadRequest,
    OverloadView: GetOverloadReply,
    PinMode: PinModeRequest,
    LimitRate: LimitRateRequest,
    ListDivergences: ListDivergencesRequest,
    DivergenceList: ListDivergencesReply,
    GetHistory: GetHistoryRequest,
    HistoryDocument: GetHistoryReply,
    ReportLag: ReportLagRequest,
    ReportTail: ReportTailRequest,
    SteerDivergence: SteerDivergenceRequest,
    WatchRoutes: WatchRoutesRequest,
    RouteUpdate: RouteUpdate,
    StartPacedOperation: StartPacedOperationRequest,
    CancelOperation: CancelOperationRequest,
    ExcludeNode: ExcludeNodeRequest,
    ForgetAgent: ForgetAgentRequest,
    OfferAgent: OfferAgentRequest,
    EndStep: EndStepRequest,
    OperationDetails: DescribeOperationsReply,
    AgentOrders: TakeOrdersReply,
    ListSetAgents: ListSetAgentsRequest,
    SetAgents: ListSetAgentsReply,
}

#[cfg(test)]
mod tests {
    use quorate_types::{ContractVersion, RequestId};

    use super::*;
    use crate::api::{ApiErrorKind, Mutation};

    #[test]
    fn bytes_come_back_as_the_same_message() {
        let mutation = Mutation {
            request_id: RequestId(5),
            contract: ContractVersion(1),
        };
        let rebalance = Rebalance {
            mutation,
            prefix: "a/".to_owned(),
            moves_max: 3,
        };
        let bytes = rebalance.clone().into_wire();
        assert_eq!(Rebalance::from_wire(&bytes), Ok(rebalance));
    }

    #[test]
    fn bytes_that_are_no_message_are_refused() {
        let refused = Rebalance::from_wire(&[0xff]).unwrap_err();
        assert_eq!(refused.kind, ApiErrorKind::Invalid);
    }
}
