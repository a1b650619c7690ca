// The API of Quorate. Any server accepts any call, and forwards it to the leader if necessary.
//
// # Errors
//
// A failed call has the metadata key `quorate-error` with one of these codes, and
// `quorate-retry-after-ms` if waiting helps. Codes are stable. For an unknown code, use the gRPC
// status.
//
// | code               | gRPC status         | applied? | do                                                          |
// |--------------------|---------------------|----------|-------------------------------------------------------------|
// | invalid            | INVALID_ARGUMENT    | no       | correct the request                                         |
// | unknown-group      | NOT_FOUND           | no       | create the group                                            |
// | unknown-node       | NOT_FOUND           | no       | check the name                                              |
// | unknown-session    | NOT_FOUND           | no       | open a new session; all tenures of the old one are over     |
// | unknown-operation  | NOT_FOUND           | no       | check the number; it may be over                            |
// | stale-step         | FAILED_PRECONDITION | no       | stop the step, and report nothing                           |
// | group-exists       | ALREADY_EXISTS      | no       | use it, or another name                                     |
// | node-live          | ALREADY_EXISTS      | no       | wait until the node's previous session has ended            |
// | revision-mismatch  | FAILED_PRECONDITION | no       | read again before you retry                                 |
// | stale-tenure       | FAILED_PRECONDITION | no       | stop: the tenure named is not current                       |
// | wrong-phase        | FAILED_PRECONDITION | no       | read the group's phase                                      |
// | group-deleting     | FAILED_PRECONDITION | no       | wait, then create it again                                  |
// | not-eligible       | FAILED_PRECONDITION | no       | choose another node                                         |
// | not-a-node         | FAILED_PRECONDITION | no       | open the session with a node                                |
// | session-revoked    | FAILED_PRECONDITION | no       | stop; open a new session                                    |
// | request-out-of-order | FAILED_PRECONDITION | no     | fix the client: its request counter is wrong                |
// | membership-refused | FAILED_PRECONDITION | no       | look at the members; the message gives the reason           |
// | bad-transfer       | FAILED_PRECONDITION | no       | name a voter that is alive                                  |
// | other-cluster      | FAILED_PRECONDITION | no       | ask another server; stop if all say so                      |
// | newer-contract     | OUT_OF_RANGE        | no       | upgrade the older side                                      |
// | overloaded         | RESOURCE_EXHAUSTED  | no       | retry after `quorate-retry-after-ms`                        |
// | permission-denied  | PERMISSION_DENIED   | no       | ask the operator                                            |
// | needs-approval     | FAILED_PRECONDITION | not yet  | wait until others approve it; do not repeat it              |
// | unauthenticated    | UNAUTHENTICATED     | no       | log in again: the token has ended                           |
// | no-leader          | UNAVAILABLE         | no       | retry, here or at another server                            |
// | behind             | UNAVAILABLE         | no       | the server has not reached `min_revision`: retry elsewhere  |
// | witness            | UNAVAILABLE         | no       | the server holds no state: ask another one                  |
// | shutting-down      | UNAVAILABLE         | no       | retry at another server                                     |
// | unknown-outcome    | UNAVAILABLE         | maybe    | retry with the same `request_id` to learn which             |
// | internal           | INTERNAL            | maybe    | report this bug of the server                               |
//
// Without `quorate-error`, UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, UNKNOWN and INTERNAL mean
// that the call may have been applied. Retry after those, and after the codes `overloaded`,
// `no-leader`, `behind`, `witness`, `shutting-down` and `unknown-outcome`: at the next server at
// once, or after `quorate-retry-after-ms`, and with a growing random pause once all have failed.
// Allow a server 4 s, which is a little longer than it waits for a leader. Any other status without
// `quorate-error`, except INVALID_ARGUMENT, may come from a proxy or from another program at that
// address: treat the endpoint as down.
//
// # Logging in
//
// A caller is the common name of its client certificate, or a user with a password. For a user,
// send a `LoginRequest` to etcd's method `/etcdserverpb.Auth/Authenticate` on the same port. Put
// the token of the `LoginReply` into the header `token` of each call and stream, at any server.
// After `unauthenticated`, log in again. A wrong name or password is INVALID_ARGUMENT. While
// authentication is off, logging in fails with FAILED_PRECONDITION and "authentication is not
// enabled": go on without a token, and log in again after `permission-denied`.
//
// # Clusters
//
// Set the header `quorate-cluster-identity` to `unknown` until an answer has an identity in the same
// header, and to that identity from then on. A server of another cluster answers `other-cluster`.
// An address may have passed to another cluster, so first call `Contract` at all endpoints, and
// take the most frequent identity; even errors have the header. The answers `unknown` and `none`,
// and an answer without the header, name no identity.
//
// # Retries
//
// Every call that changes something has a `Mutation.request_id` of 16 random bytes. For ten
// minutes, retries with the same id take effect only once, and get the same answer. A flood can
// shorten that to 10 s. So set the header `quorate-retry-age-ms` to the time since the first attempt
// that may have been applied: if its id may be forgotten, the answer is `unknown-outcome`. An
// attempt may also be delayed on its way. So send `quorate-cluster-time-ms` with each, as in the last
// response or error that had this header, or 0; after `unknown-outcome`, retry with the new value.

// Code generated by protoc-gen-go-grpc. DO NOT EDIT.
// versions:
// - protoc-gen-go-grpc v1.6.2
// - protoc             (unknown)
// source: quorate/v1/service.proto

package quoratev1

import (
	context "context"
	grpc "google.golang.org/grpc"
	codes "google.golang.org/grpc/codes"
	status "google.golang.org/grpc/status"
)

// This is a compile-time assertion to ensure that this generated file
// is compatible with the grpc package it is being compiled against.
// Requires gRPC-Go v1.64.0 or later.
const _ = grpc.SupportPackageIsVersion9

const (
	Quorate_Node_FullMethodName                = "/quorate.v1.Quorate/Node"
	Quorate_CreateGroups_FullMethodName        = "/quorate.v1.Quorate/CreateGroups"
	Quorate_UpdateGroup_FullMethodName         = "/quorate.v1.Quorate/UpdateGroup"
	Quorate_DeleteGroup_FullMethodName         = "/quorate.v1.Quorate/DeleteGroup"
	Quorate_GetGroup_FullMethodName            = "/quorate.v1.Quorate/GetGroup"
	Quorate_ListGroups_FullMethodName          = "/quorate.v1.Quorate/ListGroups"
	Quorate_WatchGroups_FullMethodName         = "/quorate.v1.Quorate/WatchGroups"
	Quorate_ExplainGroup_FullMethodName        = "/quorate.v1.Quorate/ExplainGroup"
	Quorate_TransferGroup_FullMethodName       = "/quorate.v1.Quorate/TransferGroup"
	Quorate_AbortTransfer_FullMethodName       = "/quorate.v1.Quorate/AbortTransfer"
	Quorate_Rebalance_FullMethodName           = "/quorate.v1.Quorate/Rebalance"
	Quorate_ListNodes_FullMethodName           = "/quorate.v1.Quorate/ListNodes"
	Quorate_AdmitNode_FullMethodName           = "/quorate.v1.Quorate/AdmitNode"
	Quorate_RevokeSession_FullMethodName       = "/quorate.v1.Quorate/RevokeSession"
	Quorate_Status_FullMethodName              = "/quorate.v1.Quorate/Status"
	Quorate_ListWarnings_FullMethodName        = "/quorate.v1.Quorate/ListWarnings"
	Quorate_GetHistory_FullMethodName          = "/quorate.v1.Quorate/GetHistory"
	Quorate_ReportLag_FullMethodName           = "/quorate.v1.Quorate/ReportLag"
	Quorate_TransferLeader_FullMethodName      = "/quorate.v1.Quorate/TransferLeader"
	Quorate_ChangeMembers_FullMethodName       = "/quorate.v1.Quorate/ChangeMembers"
	Quorate_Contract_FullMethodName            = "/quorate.v1.Quorate/Contract"
	Quorate_ChangeAccess_FullMethodName        = "/quorate.v1.Quorate/ChangeAccess"
	Quorate_ListAccess_FullMethodName          = "/quorate.v1.Quorate/ListAccess"
	Quorate_ListChanges_FullMethodName         = "/quorate.v1.Quorate/ListChanges"
	Quorate_DecideChange_FullMethodName        = "/quorate.v1.Quorate/DecideChange"
	Quorate_ProveTenure_FullMethodName         = "/quorate.v1.Quorate/ProveTenure"
	Quorate_ListKeys_FullMethodName            = "/quorate.v1.Quorate/ListKeys"
	Quorate_ListKeyHistory_FullMethodName      = "/quorate.v1.Quorate/ListKeyHistory"
	Quorate_ReadRecord_FullMethodName          = "/quorate.v1.Quorate/ReadRecord"
	Quorate_QueryRecord_FullMethodName         = "/quorate.v1.Quorate/QueryRecord"
	Quorate_ProveRecord_FullMethodName         = "/quorate.v1.Quorate/ProveRecord"
	Quorate_StartOperation_FullMethodName      = "/quorate.v1.Quorate/StartOperation"
	Quorate_SteerOperation_FullMethodName      = "/quorate.v1.Quorate/SteerOperation"
	Quorate_ReportStep_FullMethodName          = "/quorate.v1.Quorate/ReportStep"
	Quorate_CreateShards_FullMethodName        = "/quorate.v1.Quorate/CreateShards"
	Quorate_ListShards_FullMethodName          = "/quorate.v1.Quorate/ListShards"
	Quorate_SteerShards_FullMethodName         = "/quorate.v1.Quorate/SteerShards"
	Quorate_HostShards_FullMethodName          = "/quorate.v1.Quorate/HostShards"
	Quorate_TakeShards_FullMethodName          = "/quorate.v1.Quorate/TakeShards"
	Quorate_FinishMerge_FullMethodName         = "/quorate.v1.Quorate/FinishMerge"
	Quorate_HostReplicas_FullMethodName        = "/quorate.v1.Quorate/HostReplicas"
	Quorate_ReportReplicas_FullMethodName      = "/quorate.v1.Quorate/ReportReplicas"
	Quorate_WatchRoutes_FullMethodName         = "/quorate.v1.Quorate/WatchRoutes"
	Quorate_PageShards_FullMethodName          = "/quorate.v1.Quorate/PageShards"
	Quorate_ListBlocked_FullMethodName         = "/quorate.v1.Quorate/ListBlocked"
	Quorate_AcceptLoss_FullMethodName          = "/quorate.v1.Quorate/AcceptLoss"
	Quorate_ResizeSet_FullMethodName           = "/quorate.v1.Quorate/ResizeSet"
	Quorate_UpdateSetOptions_FullMethodName    = "/quorate.v1.Quorate/UpdateSetOptions"
	Quorate_ReleaseName_FullMethodName         = "/quorate.v1.Quorate/ReleaseName"
	Quorate_GetOverload_FullMethodName         = "/quorate.v1.Quorate/GetOverload"
	Quorate_PinMode_FullMethodName             = "/quorate.v1.Quorate/PinMode"
	Quorate_LimitRate_FullMethodName           = "/quorate.v1.Quorate/LimitRate"
	Quorate_ListDivergences_FullMethodName     = "/quorate.v1.Quorate/ListDivergences"
	Quorate_ReportTail_FullMethodName          = "/quorate.v1.Quorate/ReportTail"
	Quorate_SteerDivergence_FullMethodName     = "/quorate.v1.Quorate/SteerDivergence"
	Quorate_GetTreeStatus_FullMethodName       = "/quorate.v1.Quorate/GetTreeStatus"
	Quorate_ListTreeSessions_FullMethodName    = "/quorate.v1.Quorate/ListTreeSessions"
	Quorate_ListZnodes_FullMethodName          = "/quorate.v1.Quorate/ListZnodes"
	Quorate_ImportZnodes_FullMethodName        = "/quorate.v1.Quorate/ImportZnodes"
	Quorate_StartPacedOperation_FullMethodName = "/quorate.v1.Quorate/StartPacedOperation"
	Quorate_DescribeOperations_FullMethodName  = "/quorate.v1.Quorate/DescribeOperations"
	Quorate_CancelOperation_FullMethodName     = "/quorate.v1.Quorate/CancelOperation"
	Quorate_ExcludeNode_FullMethodName         = "/quorate.v1.Quorate/ExcludeNode"
	Quorate_ForgetAgent_FullMethodName         = "/quorate.v1.Quorate/ForgetAgent"
	Quorate_ListSetAgents_FullMethodName       = "/quorate.v1.Quorate/ListSetAgents"
	Quorate_ListNodePrefixes_FullMethodName    = "/quorate.v1.Quorate/ListNodePrefixes"
	Quorate_OfferAgent_FullMethodName          = "/quorate.v1.Quorate/OfferAgent"
	Quorate_TakeOrders_FullMethodName          = "/quorate.v1.Quorate/TakeOrders"
	Quorate_EndStep_FullMethodName             = "/quorate.v1.Quorate/EndStep"
)

// QuorateClient is the client API for Quorate service.
//
// For semantics around ctx use and closing/ending streaming RPCs, please refer to https://pkg.go.dev/google.golang.org/grpc/?tab=doc#ClientConn.NewStream.
type QuorateClient interface {
	// One stream for each node, for all its groups. See node.proto.
	Node(ctx context.Context, opts ...grpc.CallOption) (grpc.BidiStreamingClient[NodeUp, NodeDown], error)
	// Creates groups: all of them, or none if one fails.
	CreateGroups(ctx context.Context, in *CreateGroupsRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Replaces a group's spec.
	UpdateGroup(ctx context.Context, in *UpdateGroupRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Deletes a group. If it has a holder, its tenure is revoked first, and the group is deleted once
	// that has ended.
	DeleteGroup(ctx context.Context, in *DeleteGroupRequest, opts ...grpc.CallOption) (*MutationReply, error)
	GetGroup(ctx context.Context, in *GetGroupRequest, opts ...grpc.CallOption) (*GetGroupReply, error)
	ListGroups(ctx context.Context, in *ListGroupsRequest, opts ...grpc.CallOption) (*ListGroupsReply, error)
	// A snapshot, then ordered deltas. See watch.proto.
	WatchGroups(ctx context.Context, in *WatchGroupsRequest, opts ...grpc.CallOption) (grpc.ServerStreamingClient[WatchItem], error)
	// Explains why the holder leads, and why the others do not.
	ExplainGroup(ctx context.Context, in *ExplainGroupRequest, opts ...grpc.CallOption) (*ExplainGroupReply, error)
	// Moves a group's leadership, by a handover or by force.
	TransferGroup(ctx context.Context, in *TransferGroupRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Cancels a pending handover. The holder keeps leading under the same tenure.
	AbortTransfer(ctx context.Context, in *AbortTransferRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Starts handovers from nodes that hold more than their share.
	Rebalance(ctx context.Context, in *RebalanceRequest, opts ...grpc.CallOption) (*RebalanceReply, error)
	ListNodes(ctx context.Context, in *ListNodesRequest, opts ...grpc.CallOption) (*ListNodesReply, error)
	// Opens, cordons or drains a node, by name. Applies to its later sessions, too.
	AdmitNode(ctx context.Context, in *AdmitNodeRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Ends a node's session. Its tenures are revoked, and end at the latest when its lease has
	// expired.
	RevokeSession(ctx context.Context, in *RevokeSessionRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// This server's state, and its view of the cluster.
	Status(ctx context.Context, in *StatusRequest, opts ...grpc.CallOption) (*StatusReply, error)
	// Problems of this server that need an operator.
	ListWarnings(ctx context.Context, in *ListWarningsRequest, opts ...grpc.CallOption) (*ListWarningsReply, error)
	// What this server has seen of failovers, pauses and growth.
	GetHistory(ctx context.Context, in *GetHistoryRequest, opts ...grpc.CallOption) (*GetHistoryReply, error)
	// Shows a database's replicas in this server's console for 15 s. It is not replicated.
	ReportLag(ctx context.Context, in *ReportLagRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Makes another server the leader of the cluster.
	TransferLeader(ctx context.Context, in *TransferLeaderRequest, opts ...grpc.CallOption) (*TransferLeaderReply, error)
	// Changes the membership, one change at a time. Answers once the change is complete.
	ChangeMembers(ctx context.Context, in *ChangeMembersRequest, opts ...grpc.CallOption) (*ChangeMembersReply, error)
	// The transitions of the lifecycle.
	Contract(ctx context.Context, in *ContractRequest, opts ...grpc.CallOption) (*ContractReply, error)
	// Gives or takes a role, or turns access control on or off.
	ChangeAccess(ctx context.Context, in *ChangeAccessRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// All users' roles.
	ListAccess(ctx context.Context, in *ListAccessRequest, opts ...grpc.CallOption) (*ListAccessReply, error)
	// The changes that wait for approvals, and those that were overridden.
	ListChanges(ctx context.Context, in *ListChangesRequest, opts ...grpc.CallOption) (*ListChangesReply, error)
	// Approves, rejects or overrides a change that waits for approvals.
	DecideChange(ctx context.Context, in *DecideChangeRequest, opts ...grpc.CallOption) (*DecideChangeReply, error)
	// Proves that a group's leader leads it. For the leader itself, and for operators.
	ProveTenure(ctx context.Context, in *ProveTenureRequest, opts ...grpc.CallOption) (*ProveTenureReply, error)
	// The keys that verify proofs.
	ListKeys(ctx context.Context, in *ListKeysRequest, opts ...grpc.CallOption) (*ListKeysReply, error)
	// All keys that the servers have had, with their endorsements.
	ListKeyHistory(ctx context.Context, in *ListKeysRequest, opts ...grpc.CallOption) (*ListKeyHistoryReply, error)
	// Reads the record of who led what, when and why.
	ReadRecord(ctx context.Context, in *ReadRecordRequest, opts ...grpc.CallOption) (*ReadRecordReply, error)
	// Like ReadRecord, also for a caller whose roles reach only some groups. That caller gets each
	// item without the changes of other teams, and no checkpoint.
	QueryRecord(ctx context.Context, in *ReadRecordRequest, opts ...grpc.CallOption) (*ReadRecordReply, error)
	// Proves that an item is in the record, or that the record continues an earlier one.
	ProveRecord(ctx context.Context, in *ProveRecordRequest, opts ...grpc.CallOption) (*ProveRecordReply, error)
	// Starts an operation.
	StartOperation(ctx context.Context, in *StartOperationRequest, opts ...grpc.CallOption) (*StartOperationReply, error)
	// Pauses, resumes or aborts an operation, or changes what becomes of its steps.
	SteerOperation(ctx context.Context, in *SteerOperationRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Reports how far a step is.
	ReportStep(ctx context.Context, in *ReportStepRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Creates a set of shards, each with a group.
	CreateShards(ctx context.Context, in *CreateShardsRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// The sets, the nodes that host shards, and the shards of one set.
	ListShards(ctx context.Context, in *ListShardsRequest, opts ...grpc.CallOption) (*ListShardsReply, error)
	// Moves, splits, merges or deletes shards.
	SteerShards(ctx context.Context, in *SteerShardsRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Offers a session's node as a host of a set's shards, and tells how much they add to its load.
	HostShards(ctx context.Context, in *HostShardsRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// What the session's node is to host. Answers once that changed, or after some seconds.
	TakeShards(ctx context.Context, in *TakeShardsRequest, opts ...grpc.CallOption) (*TakeShardsReply, error)
	// Ends a shard whose data the session moved to the one that it merges into.
	FinishMerge(ctx context.Context, in *FinishMergeRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Offers a session's node as a host that keeps the rules in replica.proto. It is refused while
	// nodes host the set by `HostShards`, and that call is refused afterwards, except to report
	// loads.
	HostReplicas(ctx context.Context, in *HostReplicasRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// A node's reports about its copies. Repeating them is harmless, so they have no request id.
	ReportReplicas(ctx context.Context, in *ReportReplicasRequest, opts ...grpc.CallOption) (*ReportReplicasReply, error)
	// The slots, leaders and replicas of a set's shards, and then each change.
	WatchRoutes(ctx context.Context, in *WatchRoutesRequest, opts ...grpc.CallOption) (grpc.ServerStreamingClient[RouteUpdate], error)
	// A page of a set's shards, or the health of all sets.
	PageShards(ctx context.Context, in *PageShardsRequest, opts ...grpc.CallOption) (*PageShardsReply, error)
	// The groups that stay without a leader for lack of data, and what `AcceptLoss` would do.
	ListBlocked(ctx context.Context, in *ListBlockedRequest, opts ...grpc.CallOption) (*ListBlockedReply, error)
	// Elects a leader in blocked groups, although it may lack acknowledged writes. `moves` counts
	// them.
	AcceptLoss(ctx context.Context, in *AcceptLossRequest, opts ...grpc.CallOption) (*RebalanceReply, error)
	// Adds a named node to a set with one shard, or removes it, in one change. Other spare hosts of
	// the set are drained, and as many replicas as before must confirm a write.
	ResizeSet(ctx context.Context, in *ResizeSetRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Replaces the options of a set. Since 0.5.0, at feature level 5.
	UpdateSetOptions(ctx context.Context, in *UpdateSetOptionsRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Frees the name of a node and of its agent for their next user.
	ReleaseName(ctx context.Context, in *ReleaseNameRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// The cluster's mode, its reasons, and the rate limits.
	GetOverload(ctx context.Context, in *GetOverloadRequest, opts ...grpc.CallOption) (*GetOverloadReply, error)
	// Fixes the mode, or lets it follow the load again.
	PinMode(ctx context.Context, in *PinModeRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Sets or removes a user's rate limit.
	LimitRate(ctx context.Context, in *LimitRateRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// The open divergences and the latest closed ones, of the shards that the caller may view.
	ListDivergences(ctx context.Context, in *ListDivergencesRequest, opts ...grpc.CallOption) (*ListDivergencesReply, error)
	// Records a tail, or what has become of it.
	ReportTail(ctx context.Context, in *ReportTailRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Gives a tail's node an order.
	SteerDivergence(ctx context.Context, in *SteerDivergenceRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// This server's ZooKeeper port, and the size of the tree.
	GetTreeStatus(ctx context.Context, in *TreeStatusRequest, opts ...grpc.CallOption) (*TreeStatusReply, error)
	// A page of the sessions of ZooKeeper's clients; empty without a role for `zookeeper/`.
	ListTreeSessions(ctx context.Context, in *ListTreeSessionsRequest, opts ...grpc.CallOption) (*ListTreeSessionsReply, error)
	// A page of the tree, whatever its ACLs say. For administrators.
	ListZnodes(ctx context.Context, in *ListZnodesRequest, opts ...grpc.CallOption) (*ListZnodesReply, error)
	// Adds znodes with their versions, all or none. For administrators, and only while no ZooKeeper
	// client has a session.
	ImportZnodes(ctx context.Context, in *ImportZnodesRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Starts an operation with pacing.
	StartPacedOperation(ctx context.Context, in *StartPacedOperationRequest, opts ...grpc.CallOption) (*StartOperationReply, error)
	// Operations with times and output, and all known agents.
	DescribeOperations(ctx context.Context, in *ListOperationsRequest, opts ...grpc.CallOption) (*DescribeOperationsReply, error)
	// Ends an operation without undoing it. A second call also stops its running steps.
	CancelOperation(ctx context.Context, in *CancelOperationRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Leaves a node out of an operation, and out of its budget.
	ExcludeNode(ctx context.Context, in *ExcludeNodeRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// Forgets an agent that is gone, or that its node had a session.
	ForgetAgent(ctx context.Context, in *ForgetAgentRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// The known agents of a managed database, named NODE.SET. It takes only the right to view the set.
	ListSetAgents(ctx context.Context, in *ListSetAgentsRequest, opts ...grpc.CallOption) (*ListSetAgentsReply, error)
	// The prefixes of the groups that a node may serve, and the caller may view.
	ListNodePrefixes(ctx context.Context, in *ListNodePrefixesRequest, opts ...grpc.CallOption) (*ListNodePrefixesReply, error)
	// Offers to run steps on a node, with the node's health. Call it again when either changes.
	OfferAgent(ctx context.Context, in *OfferAgentRequest, opts ...grpc.CallOption) (*MutationReply, error)
	// An agent's orders, with their history. Answers once they changed, or after some seconds.
	TakeOrders(ctx context.Context, in *TakeStepsRequest, opts ...grpc.CallOption) (*TakeOrdersReply, error)
	// Reports how an order ended, with its output.
	EndStep(ctx context.Context, in *EndStepRequest, opts ...grpc.CallOption) (*MutationReply, error)
}

type quorateClient struct {
	cc grpc.ClientConnInterface
}

func NewQuorateClient(cc grpc.ClientConnInterface) QuorateClient {
	return &quorateClient{cc}
}

func (c *quorateClient) Node(ctx context.Context, opts ...grpc.CallOption) (grpc.BidiStreamingClient[NodeUp, NodeDown], error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	stream, err := c.cc.NewStream(ctx, &Quorate_ServiceDesc.Streams[0], Quorate_Node_FullMethodName, cOpts...)
	if err != nil {
		return nil, err
	}
	x := &grpc.GenericClientStream[NodeUp, NodeDown]{ClientStream: stream}
	return x, nil
}

// This type alias is provided for backwards compatibility with existing code that references the prior non-generic stream type by name.
type Quorate_NodeClient = grpc.BidiStreamingClient[NodeUp, NodeDown]

func (c *quorateClient) CreateGroups(ctx context.Context, in *CreateGroupsRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_CreateGroups_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) UpdateGroup(ctx context.Context, in *UpdateGroupRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_UpdateGroup_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) DeleteGroup(ctx context.Context, in *DeleteGroupRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_DeleteGroup_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) GetGroup(ctx context.Context, in *GetGroupRequest, opts ...grpc.CallOption) (*GetGroupReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(GetGroupReply)
	err := c.cc.Invoke(ctx, Quorate_GetGroup_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListGroups(ctx context.Context, in *ListGroupsRequest, opts ...grpc.CallOption) (*ListGroupsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListGroupsReply)
	err := c.cc.Invoke(ctx, Quorate_ListGroups_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) WatchGroups(ctx context.Context, in *WatchGroupsRequest, opts ...grpc.CallOption) (grpc.ServerStreamingClient[WatchItem], error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	stream, err := c.cc.NewStream(ctx, &Quorate_ServiceDesc.Streams[1], Quorate_WatchGroups_FullMethodName, cOpts...)
	if err != nil {
		return nil, err
	}
	x := &grpc.GenericClientStream[WatchGroupsRequest, WatchItem]{ClientStream: stream}
	if err := x.ClientStream.SendMsg(in); err != nil {
		return nil, err
	}
	if err := x.ClientStream.CloseSend(); err != nil {
		return nil, err
	}
	return x, nil
}

// This type alias is provided for backwards compatibility with existing code that references the prior non-generic stream type by name.
type Quorate_WatchGroupsClient = grpc.ServerStreamingClient[WatchItem]

func (c *quorateClient) ExplainGroup(ctx context.Context, in *ExplainGroupRequest, opts ...grpc.CallOption) (*ExplainGroupReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ExplainGroupReply)
	err := c.cc.Invoke(ctx, Quorate_ExplainGroup_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) TransferGroup(ctx context.Context, in *TransferGroupRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_TransferGroup_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) AbortTransfer(ctx context.Context, in *AbortTransferRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_AbortTransfer_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) Rebalance(ctx context.Context, in *RebalanceRequest, opts ...grpc.CallOption) (*RebalanceReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(RebalanceReply)
	err := c.cc.Invoke(ctx, Quorate_Rebalance_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListNodes(ctx context.Context, in *ListNodesRequest, opts ...grpc.CallOption) (*ListNodesReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListNodesReply)
	err := c.cc.Invoke(ctx, Quorate_ListNodes_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) AdmitNode(ctx context.Context, in *AdmitNodeRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_AdmitNode_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) RevokeSession(ctx context.Context, in *RevokeSessionRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_RevokeSession_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) Status(ctx context.Context, in *StatusRequest, opts ...grpc.CallOption) (*StatusReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(StatusReply)
	err := c.cc.Invoke(ctx, Quorate_Status_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListWarnings(ctx context.Context, in *ListWarningsRequest, opts ...grpc.CallOption) (*ListWarningsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListWarningsReply)
	err := c.cc.Invoke(ctx, Quorate_ListWarnings_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) GetHistory(ctx context.Context, in *GetHistoryRequest, opts ...grpc.CallOption) (*GetHistoryReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(GetHistoryReply)
	err := c.cc.Invoke(ctx, Quorate_GetHistory_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ReportLag(ctx context.Context, in *ReportLagRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ReportLag_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) TransferLeader(ctx context.Context, in *TransferLeaderRequest, opts ...grpc.CallOption) (*TransferLeaderReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(TransferLeaderReply)
	err := c.cc.Invoke(ctx, Quorate_TransferLeader_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ChangeMembers(ctx context.Context, in *ChangeMembersRequest, opts ...grpc.CallOption) (*ChangeMembersReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ChangeMembersReply)
	err := c.cc.Invoke(ctx, Quorate_ChangeMembers_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) Contract(ctx context.Context, in *ContractRequest, opts ...grpc.CallOption) (*ContractReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ContractReply)
	err := c.cc.Invoke(ctx, Quorate_Contract_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ChangeAccess(ctx context.Context, in *ChangeAccessRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ChangeAccess_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListAccess(ctx context.Context, in *ListAccessRequest, opts ...grpc.CallOption) (*ListAccessReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListAccessReply)
	err := c.cc.Invoke(ctx, Quorate_ListAccess_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListChanges(ctx context.Context, in *ListChangesRequest, opts ...grpc.CallOption) (*ListChangesReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListChangesReply)
	err := c.cc.Invoke(ctx, Quorate_ListChanges_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) DecideChange(ctx context.Context, in *DecideChangeRequest, opts ...grpc.CallOption) (*DecideChangeReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(DecideChangeReply)
	err := c.cc.Invoke(ctx, Quorate_DecideChange_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ProveTenure(ctx context.Context, in *ProveTenureRequest, opts ...grpc.CallOption) (*ProveTenureReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ProveTenureReply)
	err := c.cc.Invoke(ctx, Quorate_ProveTenure_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListKeys(ctx context.Context, in *ListKeysRequest, opts ...grpc.CallOption) (*ListKeysReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListKeysReply)
	err := c.cc.Invoke(ctx, Quorate_ListKeys_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListKeyHistory(ctx context.Context, in *ListKeysRequest, opts ...grpc.CallOption) (*ListKeyHistoryReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListKeyHistoryReply)
	err := c.cc.Invoke(ctx, Quorate_ListKeyHistory_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ReadRecord(ctx context.Context, in *ReadRecordRequest, opts ...grpc.CallOption) (*ReadRecordReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ReadRecordReply)
	err := c.cc.Invoke(ctx, Quorate_ReadRecord_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) QueryRecord(ctx context.Context, in *ReadRecordRequest, opts ...grpc.CallOption) (*ReadRecordReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ReadRecordReply)
	err := c.cc.Invoke(ctx, Quorate_QueryRecord_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ProveRecord(ctx context.Context, in *ProveRecordRequest, opts ...grpc.CallOption) (*ProveRecordReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ProveRecordReply)
	err := c.cc.Invoke(ctx, Quorate_ProveRecord_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) StartOperation(ctx context.Context, in *StartOperationRequest, opts ...grpc.CallOption) (*StartOperationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(StartOperationReply)
	err := c.cc.Invoke(ctx, Quorate_StartOperation_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) SteerOperation(ctx context.Context, in *SteerOperationRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_SteerOperation_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ReportStep(ctx context.Context, in *ReportStepRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ReportStep_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) CreateShards(ctx context.Context, in *CreateShardsRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_CreateShards_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListShards(ctx context.Context, in *ListShardsRequest, opts ...grpc.CallOption) (*ListShardsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListShardsReply)
	err := c.cc.Invoke(ctx, Quorate_ListShards_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) SteerShards(ctx context.Context, in *SteerShardsRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_SteerShards_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) HostShards(ctx context.Context, in *HostShardsRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_HostShards_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) TakeShards(ctx context.Context, in *TakeShardsRequest, opts ...grpc.CallOption) (*TakeShardsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(TakeShardsReply)
	err := c.cc.Invoke(ctx, Quorate_TakeShards_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) FinishMerge(ctx context.Context, in *FinishMergeRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_FinishMerge_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) HostReplicas(ctx context.Context, in *HostReplicasRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_HostReplicas_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ReportReplicas(ctx context.Context, in *ReportReplicasRequest, opts ...grpc.CallOption) (*ReportReplicasReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ReportReplicasReply)
	err := c.cc.Invoke(ctx, Quorate_ReportReplicas_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) WatchRoutes(ctx context.Context, in *WatchRoutesRequest, opts ...grpc.CallOption) (grpc.ServerStreamingClient[RouteUpdate], error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	stream, err := c.cc.NewStream(ctx, &Quorate_ServiceDesc.Streams[2], Quorate_WatchRoutes_FullMethodName, cOpts...)
	if err != nil {
		return nil, err
	}
	x := &grpc.GenericClientStream[WatchRoutesRequest, RouteUpdate]{ClientStream: stream}
	if err := x.ClientStream.SendMsg(in); err != nil {
		return nil, err
	}
	if err := x.ClientStream.CloseSend(); err != nil {
		return nil, err
	}
	return x, nil
}

// This type alias is provided for backwards compatibility with existing code that references the prior non-generic stream type by name.
type Quorate_WatchRoutesClient = grpc.ServerStreamingClient[RouteUpdate]

func (c *quorateClient) PageShards(ctx context.Context, in *PageShardsRequest, opts ...grpc.CallOption) (*PageShardsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(PageShardsReply)
	err := c.cc.Invoke(ctx, Quorate_PageShards_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListBlocked(ctx context.Context, in *ListBlockedRequest, opts ...grpc.CallOption) (*ListBlockedReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListBlockedReply)
	err := c.cc.Invoke(ctx, Quorate_ListBlocked_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) AcceptLoss(ctx context.Context, in *AcceptLossRequest, opts ...grpc.CallOption) (*RebalanceReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(RebalanceReply)
	err := c.cc.Invoke(ctx, Quorate_AcceptLoss_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ResizeSet(ctx context.Context, in *ResizeSetRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ResizeSet_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) UpdateSetOptions(ctx context.Context, in *UpdateSetOptionsRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_UpdateSetOptions_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ReleaseName(ctx context.Context, in *ReleaseNameRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ReleaseName_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) GetOverload(ctx context.Context, in *GetOverloadRequest, opts ...grpc.CallOption) (*GetOverloadReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(GetOverloadReply)
	err := c.cc.Invoke(ctx, Quorate_GetOverload_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) PinMode(ctx context.Context, in *PinModeRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_PinMode_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) LimitRate(ctx context.Context, in *LimitRateRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_LimitRate_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListDivergences(ctx context.Context, in *ListDivergencesRequest, opts ...grpc.CallOption) (*ListDivergencesReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListDivergencesReply)
	err := c.cc.Invoke(ctx, Quorate_ListDivergences_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ReportTail(ctx context.Context, in *ReportTailRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ReportTail_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) SteerDivergence(ctx context.Context, in *SteerDivergenceRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_SteerDivergence_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) GetTreeStatus(ctx context.Context, in *TreeStatusRequest, opts ...grpc.CallOption) (*TreeStatusReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(TreeStatusReply)
	err := c.cc.Invoke(ctx, Quorate_GetTreeStatus_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListTreeSessions(ctx context.Context, in *ListTreeSessionsRequest, opts ...grpc.CallOption) (*ListTreeSessionsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListTreeSessionsReply)
	err := c.cc.Invoke(ctx, Quorate_ListTreeSessions_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListZnodes(ctx context.Context, in *ListZnodesRequest, opts ...grpc.CallOption) (*ListZnodesReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListZnodesReply)
	err := c.cc.Invoke(ctx, Quorate_ListZnodes_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ImportZnodes(ctx context.Context, in *ImportZnodesRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ImportZnodes_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) StartPacedOperation(ctx context.Context, in *StartPacedOperationRequest, opts ...grpc.CallOption) (*StartOperationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(StartOperationReply)
	err := c.cc.Invoke(ctx, Quorate_StartPacedOperation_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) DescribeOperations(ctx context.Context, in *ListOperationsRequest, opts ...grpc.CallOption) (*DescribeOperationsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(DescribeOperationsReply)
	err := c.cc.Invoke(ctx, Quorate_DescribeOperations_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) CancelOperation(ctx context.Context, in *CancelOperationRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_CancelOperation_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ExcludeNode(ctx context.Context, in *ExcludeNodeRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ExcludeNode_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ForgetAgent(ctx context.Context, in *ForgetAgentRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_ForgetAgent_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListSetAgents(ctx context.Context, in *ListSetAgentsRequest, opts ...grpc.CallOption) (*ListSetAgentsReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListSetAgentsReply)
	err := c.cc.Invoke(ctx, Quorate_ListSetAgents_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) ListNodePrefixes(ctx context.Context, in *ListNodePrefixesRequest, opts ...grpc.CallOption) (*ListNodePrefixesReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(ListNodePrefixesReply)
	err := c.cc.Invoke(ctx, Quorate_ListNodePrefixes_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) OfferAgent(ctx context.Context, in *OfferAgentRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_OfferAgent_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) TakeOrders(ctx context.Context, in *TakeStepsRequest, opts ...grpc.CallOption) (*TakeOrdersReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(TakeOrdersReply)
	err := c.cc.Invoke(ctx, Quorate_TakeOrders_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *quorateClient) EndStep(ctx context.Context, in *EndStepRequest, opts ...grpc.CallOption) (*MutationReply, error) {
	cOpts := append([]grpc.CallOption{grpc.StaticMethod()}, opts...)
	out := new(MutationReply)
	err := c.cc.Invoke(ctx, Quorate_EndStep_FullMethodName, in, out, cOpts...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// QuorateServer is the server API for Quorate service.
// All implementations must embed UnimplementedQuorateServer
// for forward compatibility.
type QuorateServer interface {
	// One stream for each node, for all its groups. See node.proto.
	Node(grpc.BidiStreamingServer[NodeUp, NodeDown]) error
	// Creates groups: all of them, or none if one fails.
	CreateGroups(context.Context, *CreateGroupsRequest) (*MutationReply, error)
	// Replaces a group's spec.
	UpdateGroup(context.Context, *UpdateGroupRequest) (*MutationReply, error)
	// Deletes a group. If it has a holder, its tenure is revoked first, and the group is deleted once
	// that has ended.
	DeleteGroup(context.Context, *DeleteGroupRequest) (*MutationReply, error)
	GetGroup(context.Context, *GetGroupRequest) (*GetGroupReply, error)
	ListGroups(context.Context, *ListGroupsRequest) (*ListGroupsReply, error)
	// A snapshot, then ordered deltas. See watch.proto.
	WatchGroups(*WatchGroupsRequest, grpc.ServerStreamingServer[WatchItem]) error
	// Explains why the holder leads, and why the others do not.
	ExplainGroup(context.Context, *ExplainGroupRequest) (*ExplainGroupReply, error)
	// Moves a group's leadership, by a handover or by force.
	TransferGroup(context.Context, *TransferGroupRequest) (*MutationReply, error)
	// Cancels a pending handover. The holder keeps leading under the same tenure.
	AbortTransfer(context.Context, *AbortTransferRequest) (*MutationReply, error)
	// Starts handovers from nodes that hold more than their share.
	Rebalance(context.Context, *RebalanceRequest) (*RebalanceReply, error)
	ListNodes(context.Context, *ListNodesRequest) (*ListNodesReply, error)
	// Opens, cordons or drains a node, by name. Applies to its later sessions, too.
	AdmitNode(context.Context, *AdmitNodeRequest) (*MutationReply, error)
	// Ends a node's session. Its tenures are revoked, and end at the latest when its lease has
	// expired.
	RevokeSession(context.Context, *RevokeSessionRequest) (*MutationReply, error)
	// This server's state, and its view of the cluster.
	Status(context.Context, *StatusRequest) (*StatusReply, error)
	// Problems of this server that need an operator.
	ListWarnings(context.Context, *ListWarningsRequest) (*ListWarningsReply, error)
	// What this server has seen of failovers, pauses and growth.
	GetHistory(context.Context, *GetHistoryRequest) (*GetHistoryReply, error)
	// Shows a database's replicas in this server's console for 15 s. It is not replicated.
	ReportLag(context.Context, *ReportLagRequest) (*MutationReply, error)
	// Makes another server the leader of the cluster.
	TransferLeader(context.Context, *TransferLeaderRequest) (*TransferLeaderReply, error)
	// Changes the membership, one change at a time. Answers once the change is complete.
	ChangeMembers(context.Context, *ChangeMembersRequest) (*ChangeMembersReply, error)
	// The transitions of the lifecycle.
	Contract(context.Context, *ContractRequest) (*ContractReply, error)
	// Gives or takes a role, or turns access control on or off.
	ChangeAccess(context.Context, *ChangeAccessRequest) (*MutationReply, error)
	// All users' roles.
	ListAccess(context.Context, *ListAccessRequest) (*ListAccessReply, error)
	// The changes that wait for approvals, and those that were overridden.
	ListChanges(context.Context, *ListChangesRequest) (*ListChangesReply, error)
	// Approves, rejects or overrides a change that waits for approvals.
	DecideChange(context.Context, *DecideChangeRequest) (*DecideChangeReply, error)
	// Proves that a group's leader leads it. For the leader itself, and for operators.
	ProveTenure(context.Context, *ProveTenureRequest) (*ProveTenureReply, error)
	// The keys that verify proofs.
	ListKeys(context.Context, *ListKeysRequest) (*ListKeysReply, error)
	// All keys that the servers have had, with their endorsements.
	ListKeyHistory(context.Context, *ListKeysRequest) (*ListKeyHistoryReply, error)
	// Reads the record of who led what, when and why.
	ReadRecord(context.Context, *ReadRecordRequest) (*ReadRecordReply, error)
	// Like ReadRecord, also for a caller whose roles reach only some groups. That caller gets each
	// item without the changes of other teams, and no checkpoint.
	QueryRecord(context.Context, *ReadRecordRequest) (*ReadRecordReply, error)
	// Proves that an item is in the record, or that the record continues an earlier one.
	ProveRecord(context.Context, *ProveRecordRequest) (*ProveRecordReply, error)
	// Starts an operation.
	StartOperation(context.Context, *StartOperationRequest) (*StartOperationReply, error)
	// Pauses, resumes or aborts an operation, or changes what becomes of its steps.
	SteerOperation(context.Context, *SteerOperationRequest) (*MutationReply, error)
	// Reports how far a step is.
	ReportStep(context.Context, *ReportStepRequest) (*MutationReply, error)
	// Creates a set of shards, each with a group.
	CreateShards(context.Context, *CreateShardsRequest) (*MutationReply, error)
	// The sets, the nodes that host shards, and the shards of one set.
	ListShards(context.Context, *ListShardsRequest) (*ListShardsReply, error)
	// Moves, splits, merges or deletes shards.
	SteerShards(context.Context, *SteerShardsRequest) (*MutationReply, error)
	// Offers a session's node as a host of a set's shards, and tells how much they add to its load.
	HostShards(context.Context, *HostShardsRequest) (*MutationReply, error)
	// What the session's node is to host. Answers once that changed, or after some seconds.
	TakeShards(context.Context, *TakeShardsRequest) (*TakeShardsReply, error)
	// Ends a shard whose data the session moved to the one that it merges into.
	FinishMerge(context.Context, *FinishMergeRequest) (*MutationReply, error)
	// Offers a session's node as a host that keeps the rules in replica.proto. It is refused while
	// nodes host the set by `HostShards`, and that call is refused afterwards, except to report
	// loads.
	HostReplicas(context.Context, *HostReplicasRequest) (*MutationReply, error)
	// A node's reports about its copies. Repeating them is harmless, so they have no request id.
	ReportReplicas(context.Context, *ReportReplicasRequest) (*ReportReplicasReply, error)
	// The slots, leaders and replicas of a set's shards, and then each change.
	WatchRoutes(*WatchRoutesRequest, grpc.ServerStreamingServer[RouteUpdate]) error
	// A page of a set's shards, or the health of all sets.
	PageShards(context.Context, *PageShardsRequest) (*PageShardsReply, error)
	// The groups that stay without a leader for lack of data, and what `AcceptLoss` would do.
	ListBlocked(context.Context, *ListBlockedRequest) (*ListBlockedReply, error)
	// Elects a leader in blocked groups, although it may lack acknowledged writes. `moves` counts
	// them.
	AcceptLoss(context.Context, *AcceptLossRequest) (*RebalanceReply, error)
	// Adds a named node to a set with one shard, or removes it, in one change. Other spare hosts of
	// the set are drained, and as many replicas as before must confirm a write.
	ResizeSet(context.Context, *ResizeSetRequest) (*MutationReply, error)
	// Replaces the options of a set. Since 0.5.0, at feature level 5.
	UpdateSetOptions(context.Context, *UpdateSetOptionsRequest) (*MutationReply, error)
	// Frees the name of a node and of its agent for their next user.
	ReleaseName(context.Context, *ReleaseNameRequest) (*MutationReply, error)
	// The cluster's mode, its reasons, and the rate limits.
	GetOverload(context.Context, *GetOverloadRequest) (*GetOverloadReply, error)
	// Fixes the mode, or lets it follow the load again.
	PinMode(context.Context, *PinModeRequest) (*MutationReply, error)
	// Sets or removes a user's rate limit.
	LimitRate(context.Context, *LimitRateRequest) (*MutationReply, error)
	// The open divergences and the latest closed ones, of the shards that the caller may view.
	ListDivergences(context.Context, *ListDivergencesRequest) (*ListDivergencesReply, error)
	// Records a tail, or what has become of it.
	ReportTail(context.Context, *ReportTailRequest) (*MutationReply, error)
	// Gives a tail's node an order.
	SteerDivergence(context.Context, *SteerDivergenceRequest) (*MutationReply, error)
	// This server's ZooKeeper port, and the size of the tree.
	GetTreeStatus(context.Context, *TreeStatusRequest) (*TreeStatusReply, error)
	// A page of the sessions of ZooKeeper's clients; empty without a role for `zookeeper/`.
	ListTreeSessions(context.Context, *ListTreeSessionsRequest) (*ListTreeSessionsReply, error)
	// A page of the tree, whatever its ACLs say. For administrators.
	ListZnodes(context.Context, *ListZnodesRequest) (*ListZnodesReply, error)
	// Adds znodes with their versions, all or none. For administrators, and only while no ZooKeeper
	// client has a session.
	ImportZnodes(context.Context, *ImportZnodesRequest) (*MutationReply, error)
	// Starts an operation with pacing.
	StartPacedOperation(context.Context, *StartPacedOperationRequest) (*StartOperationReply, error)
	// Operations with times and output, and all known agents.
	DescribeOperations(context.Context, *ListOperationsRequest) (*DescribeOperationsReply, error)
	// Ends an operation without undoing it. A second call also stops its running steps.
	CancelOperation(context.Context, *CancelOperationRequest) (*MutationReply, error)
	// Leaves a node out of an operation, and out of its budget.
	ExcludeNode(context.Context, *ExcludeNodeRequest) (*MutationReply, error)
	// Forgets an agent that is gone, or that its node had a session.
	ForgetAgent(context.Context, *ForgetAgentRequest) (*MutationReply, error)
	// The known agents of a managed database, named NODE.SET. It takes only the right to view the set.
	ListSetAgents(context.Context, *ListSetAgentsRequest) (*ListSetAgentsReply, error)
	// The prefixes of the groups that a node may serve, and the caller may view.
	ListNodePrefixes(context.Context, *ListNodePrefixesRequest) (*ListNodePrefixesReply, error)
	// Offers to run steps on a node, with the node's health. Call it again when either changes.
	OfferAgent(context.Context, *OfferAgentRequest) (*MutationReply, error)
	// An agent's orders, with their history. Answers once they changed, or after some seconds.
	TakeOrders(context.Context, *TakeStepsRequest) (*TakeOrdersReply, error)
	// Reports how an order ended, with its output.
	EndStep(context.Context, *EndStepRequest) (*MutationReply, error)
	mustEmbedUnimplementedQuorateServer()
}

// UnimplementedQuorateServer must be embedded to have
// forward compatible implementations.
//
// NOTE: this should be embedded by value instead of pointer to avoid a nil
// pointer dereference when methods are called.
type UnimplementedQuorateServer struct{}

func (UnimplementedQuorateServer) Node(grpc.BidiStreamingServer[NodeUp, NodeDown]) error {
	return status.Error(codes.Unimplemented, "method Node not implemented")
}
func (UnimplementedQuorateServer) CreateGroups(context.Context, *CreateGroupsRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method CreateGroups not implemented")
}
func (UnimplementedQuorateServer) UpdateGroup(context.Context, *UpdateGroupRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method UpdateGroup not implemented")
}
func (UnimplementedQuorateServer) DeleteGroup(context.Context, *DeleteGroupRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method DeleteGroup not implemented")
}
func (UnimplementedQuorateServer) GetGroup(context.Context, *GetGroupRequest) (*GetGroupReply, error) {
	return nil, status.Error(codes.Unimplemented, "method GetGroup not implemented")
}
func (UnimplementedQuorateServer) ListGroups(context.Context, *ListGroupsRequest) (*ListGroupsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListGroups not implemented")
}
func (UnimplementedQuorateServer) WatchGroups(*WatchGroupsRequest, grpc.ServerStreamingServer[WatchItem]) error {
	return status.Error(codes.Unimplemented, "method WatchGroups not implemented")
}
func (UnimplementedQuorateServer) ExplainGroup(context.Context, *ExplainGroupRequest) (*ExplainGroupReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ExplainGroup not implemented")
}
func (UnimplementedQuorateServer) TransferGroup(context.Context, *TransferGroupRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method TransferGroup not implemented")
}
func (UnimplementedQuorateServer) AbortTransfer(context.Context, *AbortTransferRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method AbortTransfer not implemented")
}
func (UnimplementedQuorateServer) Rebalance(context.Context, *RebalanceRequest) (*RebalanceReply, error) {
	return nil, status.Error(codes.Unimplemented, "method Rebalance not implemented")
}
func (UnimplementedQuorateServer) ListNodes(context.Context, *ListNodesRequest) (*ListNodesReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListNodes not implemented")
}
func (UnimplementedQuorateServer) AdmitNode(context.Context, *AdmitNodeRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method AdmitNode not implemented")
}
func (UnimplementedQuorateServer) RevokeSession(context.Context, *RevokeSessionRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method RevokeSession not implemented")
}
func (UnimplementedQuorateServer) Status(context.Context, *StatusRequest) (*StatusReply, error) {
	return nil, status.Error(codes.Unimplemented, "method Status not implemented")
}
func (UnimplementedQuorateServer) ListWarnings(context.Context, *ListWarningsRequest) (*ListWarningsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListWarnings not implemented")
}
func (UnimplementedQuorateServer) GetHistory(context.Context, *GetHistoryRequest) (*GetHistoryReply, error) {
	return nil, status.Error(codes.Unimplemented, "method GetHistory not implemented")
}
func (UnimplementedQuorateServer) ReportLag(context.Context, *ReportLagRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ReportLag not implemented")
}
func (UnimplementedQuorateServer) TransferLeader(context.Context, *TransferLeaderRequest) (*TransferLeaderReply, error) {
	return nil, status.Error(codes.Unimplemented, "method TransferLeader not implemented")
}
func (UnimplementedQuorateServer) ChangeMembers(context.Context, *ChangeMembersRequest) (*ChangeMembersReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ChangeMembers not implemented")
}
func (UnimplementedQuorateServer) Contract(context.Context, *ContractRequest) (*ContractReply, error) {
	return nil, status.Error(codes.Unimplemented, "method Contract not implemented")
}
func (UnimplementedQuorateServer) ChangeAccess(context.Context, *ChangeAccessRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ChangeAccess not implemented")
}
func (UnimplementedQuorateServer) ListAccess(context.Context, *ListAccessRequest) (*ListAccessReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListAccess not implemented")
}
func (UnimplementedQuorateServer) ListChanges(context.Context, *ListChangesRequest) (*ListChangesReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListChanges not implemented")
}
func (UnimplementedQuorateServer) DecideChange(context.Context, *DecideChangeRequest) (*DecideChangeReply, error) {
	return nil, status.Error(codes.Unimplemented, "method DecideChange not implemented")
}
func (UnimplementedQuorateServer) ProveTenure(context.Context, *ProveTenureRequest) (*ProveTenureReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ProveTenure not implemented")
}
func (UnimplementedQuorateServer) ListKeys(context.Context, *ListKeysRequest) (*ListKeysReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListKeys not implemented")
}
func (UnimplementedQuorateServer) ListKeyHistory(context.Context, *ListKeysRequest) (*ListKeyHistoryReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListKeyHistory not implemented")
}
func (UnimplementedQuorateServer) ReadRecord(context.Context, *ReadRecordRequest) (*ReadRecordReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ReadRecord not implemented")
}
func (UnimplementedQuorateServer) QueryRecord(context.Context, *ReadRecordRequest) (*ReadRecordReply, error) {
	return nil, status.Error(codes.Unimplemented, "method QueryRecord not implemented")
}
func (UnimplementedQuorateServer) ProveRecord(context.Context, *ProveRecordRequest) (*ProveRecordReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ProveRecord not implemented")
}
func (UnimplementedQuorateServer) StartOperation(context.Context, *StartOperationRequest) (*StartOperationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method StartOperation not implemented")
}
func (UnimplementedQuorateServer) SteerOperation(context.Context, *SteerOperationRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method SteerOperation not implemented")
}
func (UnimplementedQuorateServer) ReportStep(context.Context, *ReportStepRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ReportStep not implemented")
}
func (UnimplementedQuorateServer) CreateShards(context.Context, *CreateShardsRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method CreateShards not implemented")
}
func (UnimplementedQuorateServer) ListShards(context.Context, *ListShardsRequest) (*ListShardsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListShards not implemented")
}
func (UnimplementedQuorateServer) SteerShards(context.Context, *SteerShardsRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method SteerShards not implemented")
}
func (UnimplementedQuorateServer) HostShards(context.Context, *HostShardsRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method HostShards not implemented")
}
func (UnimplementedQuorateServer) TakeShards(context.Context, *TakeShardsRequest) (*TakeShardsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method TakeShards not implemented")
}
func (UnimplementedQuorateServer) FinishMerge(context.Context, *FinishMergeRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method FinishMerge not implemented")
}
func (UnimplementedQuorateServer) HostReplicas(context.Context, *HostReplicasRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method HostReplicas not implemented")
}
func (UnimplementedQuorateServer) ReportReplicas(context.Context, *ReportReplicasRequest) (*ReportReplicasReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ReportReplicas not implemented")
}
func (UnimplementedQuorateServer) WatchRoutes(*WatchRoutesRequest, grpc.ServerStreamingServer[RouteUpdate]) error {
	return status.Error(codes.Unimplemented, "method WatchRoutes not implemented")
}
func (UnimplementedQuorateServer) PageShards(context.Context, *PageShardsRequest) (*PageShardsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method PageShards not implemented")
}
func (UnimplementedQuorateServer) ListBlocked(context.Context, *ListBlockedRequest) (*ListBlockedReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListBlocked not implemented")
}
func (UnimplementedQuorateServer) AcceptLoss(context.Context, *AcceptLossRequest) (*RebalanceReply, error) {
	return nil, status.Error(codes.Unimplemented, "method AcceptLoss not implemented")
}
func (UnimplementedQuorateServer) ResizeSet(context.Context, *ResizeSetRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ResizeSet not implemented")
}
func (UnimplementedQuorateServer) UpdateSetOptions(context.Context, *UpdateSetOptionsRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method UpdateSetOptions not implemented")
}
func (UnimplementedQuorateServer) ReleaseName(context.Context, *ReleaseNameRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ReleaseName not implemented")
}
func (UnimplementedQuorateServer) GetOverload(context.Context, *GetOverloadRequest) (*GetOverloadReply, error) {
	return nil, status.Error(codes.Unimplemented, "method GetOverload not implemented")
}
func (UnimplementedQuorateServer) PinMode(context.Context, *PinModeRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method PinMode not implemented")
}
func (UnimplementedQuorateServer) LimitRate(context.Context, *LimitRateRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method LimitRate not implemented")
}
func (UnimplementedQuorateServer) ListDivergences(context.Context, *ListDivergencesRequest) (*ListDivergencesReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListDivergences not implemented")
}
func (UnimplementedQuorateServer) ReportTail(context.Context, *ReportTailRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ReportTail not implemented")
}
func (UnimplementedQuorateServer) SteerDivergence(context.Context, *SteerDivergenceRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method SteerDivergence not implemented")
}
func (UnimplementedQuorateServer) GetTreeStatus(context.Context, *TreeStatusRequest) (*TreeStatusReply, error) {
	return nil, status.Error(codes.Unimplemented, "method GetTreeStatus not implemented")
}
func (UnimplementedQuorateServer) ListTreeSessions(context.Context, *ListTreeSessionsRequest) (*ListTreeSessionsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListTreeSessions not implemented")
}
func (UnimplementedQuorateServer) ListZnodes(context.Context, *ListZnodesRequest) (*ListZnodesReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListZnodes not implemented")
}
func (UnimplementedQuorateServer) ImportZnodes(context.Context, *ImportZnodesRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ImportZnodes not implemented")
}
func (UnimplementedQuorateServer) StartPacedOperation(context.Context, *StartPacedOperationRequest) (*StartOperationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method StartPacedOperation not implemented")
}
func (UnimplementedQuorateServer) DescribeOperations(context.Context, *ListOperationsRequest) (*DescribeOperationsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method DescribeOperations not implemented")
}
func (UnimplementedQuorateServer) CancelOperation(context.Context, *CancelOperationRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method CancelOperation not implemented")
}
func (UnimplementedQuorateServer) ExcludeNode(context.Context, *ExcludeNodeRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ExcludeNode not implemented")
}
func (UnimplementedQuorateServer) ForgetAgent(context.Context, *ForgetAgentRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ForgetAgent not implemented")
}
func (UnimplementedQuorateServer) ListSetAgents(context.Context, *ListSetAgentsRequest) (*ListSetAgentsReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListSetAgents not implemented")
}
func (UnimplementedQuorateServer) ListNodePrefixes(context.Context, *ListNodePrefixesRequest) (*ListNodePrefixesReply, error) {
	return nil, status.Error(codes.Unimplemented, "method ListNodePrefixes not implemented")
}
func (UnimplementedQuorateServer) OfferAgent(context.Context, *OfferAgentRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method OfferAgent not implemented")
}
func (UnimplementedQuorateServer) TakeOrders(context.Context, *TakeStepsRequest) (*TakeOrdersReply, error) {
	return nil, status.Error(codes.Unimplemented, "method TakeOrders not implemented")
}
func (UnimplementedQuorateServer) EndStep(context.Context, *EndStepRequest) (*MutationReply, error) {
	return nil, status.Error(codes.Unimplemented, "method EndStep not implemented")
}
func (UnimplementedQuorateServer) mustEmbedUnimplementedQuorateServer() {}
func (UnimplementedQuorateServer) testEmbeddedByValue()                 {}

// UnsafeQuorateServer may be embedded to opt out of forward compatibility for this service.
// Use of this interface is not recommended, as added methods to QuorateServer will
// result in compilation errors.
type UnsafeQuorateServer interface {
	mustEmbedUnimplementedQuorateServer()
}

func RegisterQuorateServer(s grpc.ServiceRegistrar, srv QuorateServer) {
	// If the following call panics, it indicates UnimplementedQuorateServer was
	// embedded by pointer and is nil.  This will cause panics if an
	// unimplemented method is ever invoked, so we test this at initialization
	// time to prevent it from happening at runtime later due to I/O.
	if t, ok := srv.(interface{ testEmbeddedByValue() }); ok {
		t.testEmbeddedByValue()
	}
	s.RegisterService(&Quorate_ServiceDesc, srv)
}

func _Quorate_Node_Handler(srv interface{}, stream grpc.ServerStream) error {
	return srv.(QuorateServer).Node(&grpc.GenericServerStream[NodeUp, NodeDown]{ServerStream: stream})
}

// This type alias is provided for backwards compatibility with existing code that references the prior non-generic stream type by name.
type Quorate_NodeServer = grpc.BidiStreamingServer[NodeUp, NodeDown]

func _Quorate_CreateGroups_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(CreateGroupsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).CreateGroups(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_CreateGroups_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).CreateGroups(ctx, req.(*CreateGroupsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_UpdateGroup_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(UpdateGroupRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).UpdateGroup(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_UpdateGroup_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).UpdateGroup(ctx, req.(*UpdateGroupRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_DeleteGroup_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(DeleteGroupRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).DeleteGroup(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_DeleteGroup_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).DeleteGroup(ctx, req.(*DeleteGroupRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_GetGroup_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(GetGroupRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).GetGroup(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_GetGroup_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).GetGroup(ctx, req.(*GetGroupRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListGroups_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListGroupsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListGroups(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListGroups_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListGroups(ctx, req.(*ListGroupsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_WatchGroups_Handler(srv interface{}, stream grpc.ServerStream) error {
	m := new(WatchGroupsRequest)
	if err := stream.RecvMsg(m); err != nil {
		return err
	}
	return srv.(QuorateServer).WatchGroups(m, &grpc.GenericServerStream[WatchGroupsRequest, WatchItem]{ServerStream: stream})
}

// This type alias is provided for backwards compatibility with existing code that references the prior non-generic stream type by name.
type Quorate_WatchGroupsServer = grpc.ServerStreamingServer[WatchItem]

func _Quorate_ExplainGroup_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ExplainGroupRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ExplainGroup(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ExplainGroup_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ExplainGroup(ctx, req.(*ExplainGroupRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_TransferGroup_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(TransferGroupRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).TransferGroup(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_TransferGroup_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).TransferGroup(ctx, req.(*TransferGroupRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_AbortTransfer_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(AbortTransferRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).AbortTransfer(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_AbortTransfer_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).AbortTransfer(ctx, req.(*AbortTransferRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_Rebalance_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(RebalanceRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).Rebalance(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_Rebalance_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).Rebalance(ctx, req.(*RebalanceRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListNodes_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListNodesRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListNodes(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListNodes_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListNodes(ctx, req.(*ListNodesRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_AdmitNode_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(AdmitNodeRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).AdmitNode(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_AdmitNode_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).AdmitNode(ctx, req.(*AdmitNodeRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_RevokeSession_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(RevokeSessionRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).RevokeSession(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_RevokeSession_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).RevokeSession(ctx, req.(*RevokeSessionRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_Status_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(StatusRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).Status(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_Status_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).Status(ctx, req.(*StatusRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListWarnings_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListWarningsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListWarnings(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListWarnings_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListWarnings(ctx, req.(*ListWarningsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_GetHistory_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(GetHistoryRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).GetHistory(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_GetHistory_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).GetHistory(ctx, req.(*GetHistoryRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ReportLag_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReportLagRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ReportLag(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ReportLag_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ReportLag(ctx, req.(*ReportLagRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_TransferLeader_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(TransferLeaderRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).TransferLeader(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_TransferLeader_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).TransferLeader(ctx, req.(*TransferLeaderRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ChangeMembers_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ChangeMembersRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ChangeMembers(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ChangeMembers_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ChangeMembers(ctx, req.(*ChangeMembersRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_Contract_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ContractRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).Contract(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_Contract_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).Contract(ctx, req.(*ContractRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ChangeAccess_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ChangeAccessRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ChangeAccess(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ChangeAccess_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ChangeAccess(ctx, req.(*ChangeAccessRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListAccess_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListAccessRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListAccess(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListAccess_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListAccess(ctx, req.(*ListAccessRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListChanges_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListChangesRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListChanges(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListChanges_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListChanges(ctx, req.(*ListChangesRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_DecideChange_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(DecideChangeRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).DecideChange(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_DecideChange_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).DecideChange(ctx, req.(*DecideChangeRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ProveTenure_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ProveTenureRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ProveTenure(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ProveTenure_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ProveTenure(ctx, req.(*ProveTenureRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListKeys_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListKeysRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListKeys(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListKeys_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListKeys(ctx, req.(*ListKeysRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListKeyHistory_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListKeysRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListKeyHistory(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListKeyHistory_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListKeyHistory(ctx, req.(*ListKeysRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ReadRecord_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReadRecordRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ReadRecord(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ReadRecord_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ReadRecord(ctx, req.(*ReadRecordRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_QueryRecord_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReadRecordRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).QueryRecord(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_QueryRecord_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).QueryRecord(ctx, req.(*ReadRecordRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ProveRecord_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ProveRecordRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ProveRecord(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ProveRecord_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ProveRecord(ctx, req.(*ProveRecordRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_StartOperation_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(StartOperationRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).StartOperation(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_StartOperation_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).StartOperation(ctx, req.(*StartOperationRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_SteerOperation_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(SteerOperationRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).SteerOperation(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_SteerOperation_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).SteerOperation(ctx, req.(*SteerOperationRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ReportStep_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReportStepRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ReportStep(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ReportStep_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ReportStep(ctx, req.(*ReportStepRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_CreateShards_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(CreateShardsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).CreateShards(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_CreateShards_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).CreateShards(ctx, req.(*CreateShardsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListShards_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListShardsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListShards(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListShards_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListShards(ctx, req.(*ListShardsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_SteerShards_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(SteerShardsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).SteerShards(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_SteerShards_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).SteerShards(ctx, req.(*SteerShardsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_HostShards_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(HostShardsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).HostShards(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_HostShards_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).HostShards(ctx, req.(*HostShardsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_TakeShards_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(TakeShardsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).TakeShards(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_TakeShards_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).TakeShards(ctx, req.(*TakeShardsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_FinishMerge_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(FinishMergeRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).FinishMerge(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_FinishMerge_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).FinishMerge(ctx, req.(*FinishMergeRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_HostReplicas_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(HostReplicasRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).HostReplicas(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_HostReplicas_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).HostReplicas(ctx, req.(*HostReplicasRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ReportReplicas_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReportReplicasRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ReportReplicas(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ReportReplicas_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ReportReplicas(ctx, req.(*ReportReplicasRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_WatchRoutes_Handler(srv interface{}, stream grpc.ServerStream) error {
	m := new(WatchRoutesRequest)
	if err := stream.RecvMsg(m); err != nil {
		return err
	}
	return srv.(QuorateServer).WatchRoutes(m, &grpc.GenericServerStream[WatchRoutesRequest, RouteUpdate]{ServerStream: stream})
}

// This type alias is provided for backwards compatibility with existing code that references the prior non-generic stream type by name.
type Quorate_WatchRoutesServer = grpc.ServerStreamingServer[RouteUpdate]

func _Quorate_PageShards_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(PageShardsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).PageShards(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_PageShards_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).PageShards(ctx, req.(*PageShardsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListBlocked_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListBlockedRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListBlocked(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListBlocked_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListBlocked(ctx, req.(*ListBlockedRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_AcceptLoss_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(AcceptLossRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).AcceptLoss(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_AcceptLoss_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).AcceptLoss(ctx, req.(*AcceptLossRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ResizeSet_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ResizeSetRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ResizeSet(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ResizeSet_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ResizeSet(ctx, req.(*ResizeSetRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_UpdateSetOptions_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(UpdateSetOptionsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).UpdateSetOptions(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_UpdateSetOptions_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).UpdateSetOptions(ctx, req.(*UpdateSetOptionsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ReleaseName_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReleaseNameRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ReleaseName(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ReleaseName_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ReleaseName(ctx, req.(*ReleaseNameRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_GetOverload_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(GetOverloadRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).GetOverload(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_GetOverload_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).GetOverload(ctx, req.(*GetOverloadRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_PinMode_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(PinModeRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).PinMode(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_PinMode_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).PinMode(ctx, req.(*PinModeRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_LimitRate_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(LimitRateRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).LimitRate(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_LimitRate_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).LimitRate(ctx, req.(*LimitRateRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListDivergences_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListDivergencesRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListDivergences(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListDivergences_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListDivergences(ctx, req.(*ListDivergencesRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ReportTail_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ReportTailRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ReportTail(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ReportTail_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ReportTail(ctx, req.(*ReportTailRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_SteerDivergence_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(SteerDivergenceRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).SteerDivergence(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_SteerDivergence_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).SteerDivergence(ctx, req.(*SteerDivergenceRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_GetTreeStatus_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(TreeStatusRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).GetTreeStatus(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_GetTreeStatus_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).GetTreeStatus(ctx, req.(*TreeStatusRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListTreeSessions_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListTreeSessionsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListTreeSessions(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListTreeSessions_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListTreeSessions(ctx, req.(*ListTreeSessionsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListZnodes_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListZnodesRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListZnodes(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListZnodes_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListZnodes(ctx, req.(*ListZnodesRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ImportZnodes_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ImportZnodesRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ImportZnodes(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ImportZnodes_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ImportZnodes(ctx, req.(*ImportZnodesRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_StartPacedOperation_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(StartPacedOperationRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).StartPacedOperation(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_StartPacedOperation_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).StartPacedOperation(ctx, req.(*StartPacedOperationRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_DescribeOperations_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListOperationsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).DescribeOperations(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_DescribeOperations_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).DescribeOperations(ctx, req.(*ListOperationsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_CancelOperation_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(CancelOperationRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).CancelOperation(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_CancelOperation_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).CancelOperation(ctx, req.(*CancelOperationRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ExcludeNode_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ExcludeNodeRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ExcludeNode(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ExcludeNode_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ExcludeNode(ctx, req.(*ExcludeNodeRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ForgetAgent_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ForgetAgentRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ForgetAgent(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ForgetAgent_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ForgetAgent(ctx, req.(*ForgetAgentRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListSetAgents_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListSetAgentsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListSetAgents(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListSetAgents_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListSetAgents(ctx, req.(*ListSetAgentsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_ListNodePrefixes_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(ListNodePrefixesRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).ListNodePrefixes(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_ListNodePrefixes_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).ListNodePrefixes(ctx, req.(*ListNodePrefixesRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_OfferAgent_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(OfferAgentRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).OfferAgent(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_OfferAgent_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).OfferAgent(ctx, req.(*OfferAgentRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_TakeOrders_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(TakeStepsRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).TakeOrders(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_TakeOrders_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).TakeOrders(ctx, req.(*TakeStepsRequest))
	}
	return interceptor(ctx, in, info, handler)
}

func _Quorate_EndStep_Handler(srv interface{}, ctx context.Context, dec func(interface{}) error, interceptor grpc.UnaryServerInterceptor) (interface{}, error) {
	in := new(EndStepRequest)
	if err := dec(in); err != nil {
		return nil, err
	}
	if interceptor == nil {
		return srv.(QuorateServer).EndStep(ctx, in)
	}
	info := &grpc.UnaryServerInfo{
		Server:     srv,
		FullMethod: Quorate_EndStep_FullMethodName,
	}
	handler := func(ctx context.Context, req interface{}) (interface{}, error) {
		return srv.(QuorateServer).EndStep(ctx, req.(*EndStepRequest))
	}
	return interceptor(ctx, in, info, handler)
}

// Quorate_ServiceDesc is the grpc.ServiceDesc for Quorate service.
// It's only intended for direct use with grpc.RegisterService,
// and not to be introspected or modified (even as a copy)
var Quorate_ServiceDesc = grpc.ServiceDesc{
	ServiceName: "quorate.v1.Quorate",
	HandlerType: (*QuorateServer)(nil),
	Methods: []grpc.MethodDesc{
		{
			MethodName: "CreateGroups",
			Handler:    _Quorate_CreateGroups_Handler,
		},
		{
			MethodName: "UpdateGroup",
			Handler:    _Quorate_UpdateGroup_Handler,
		},
		{
			MethodName: "DeleteGroup",
			Handler:    _Quorate_DeleteGroup_Handler,
		},
		{
			MethodName: "GetGroup",
			Handler:    _Quorate_GetGroup_Handler,
		},
		{
			MethodName: "ListGroups",
			Handler:    _Quorate_ListGroups_Handler,
		},
		{
			MethodName: "ExplainGroup",
			Handler:    _Quorate_ExplainGroup_Handler,
		},
		{
			MethodName: "TransferGroup",
			Handler:    _Quorate_TransferGroup_Handler,
		},
		{
			MethodName: "AbortTransfer",
			Handler:    _Quorate_AbortTransfer_Handler,
		},
		{
			MethodName: "Rebalance",
			Handler:    _Quorate_Rebalance_Handler,
		},
		{
			MethodName: "ListNodes",
			Handler:    _Quorate_ListNodes_Handler,
		},
		{
			MethodName: "AdmitNode",
			Handler:    _Quorate_AdmitNode_Handler,
		},
		{
			MethodName: "RevokeSession",
			Handler:    _Quorate_RevokeSession_Handler,
		},
		{
			MethodName: "Status",
			Handler:    _Quorate_Status_Handler,
		},
		{
			MethodName: "ListWarnings",
			Handler:    _Quorate_ListWarnings_Handler,
		},
		{
			MethodName: "GetHistory",
			Handler:    _Quorate_GetHistory_Handler,
		},
		{
			MethodName: "ReportLag",
			Handler:    _Quorate_ReportLag_Handler,
		},
		{
			MethodName: "TransferLeader",
			Handler:    _Quorate_TransferLeader_Handler,
		},
		{
			MethodName: "ChangeMembers",
			Handler:    _Quorate_ChangeMembers_Handler,
		},
		{
			MethodName: "Contract",
			Handler:    _Quorate_Contract_Handler,
		},
		{
			MethodName: "ChangeAccess",
			Handler:    _Quorate_ChangeAccess_Handler,
		},
		{
			MethodName: "ListAccess",
			Handler:    _Quorate_ListAccess_Handler,
		},
		{
			MethodName: "ListChanges",
			Handler:    _Quorate_ListChanges_Handler,
		},
		{
			MethodName: "DecideChange",
			Handler:    _Quorate_DecideChange_Handler,
		},
		{
			MethodName: "ProveTenure",
			Handler:    _Quorate_ProveTenure_Handler,
		},
		{
			MethodName: "ListKeys",
			Handler:    _Quorate_ListKeys_Handler,
		},
		{
			MethodName: "ListKeyHistory",
			Handler:    _Quorate_ListKeyHistory_Handler,
		},
		{
			MethodName: "ReadRecord",
			Handler:    _Quorate_ReadRecord_Handler,
		},
		{
			MethodName: "QueryRecord",
			Handler:    _Quorate_QueryRecord_Handler,
		},
		{
			MethodName: "ProveRecord",
			Handler:    _Quorate_ProveRecord_Handler,
		},
		{
			MethodName: "StartOperation",
			Handler:    _Quorate_StartOperation_Handler,
		},
		{
			MethodName: "SteerOperation",
			Handler:    _Quorate_SteerOperation_Handler,
		},
		{
			MethodName: "ReportStep",
			Handler:    _Quorate_ReportStep_Handler,
		},
		{
			MethodName: "CreateShards",
			Handler:    _Quorate_CreateShards_Handler,
		},
		{
			MethodName: "ListShards",
			Handler:    _Quorate_ListShards_Handler,
		},
		{
			MethodName: "SteerShards",
			Handler:    _Quorate_SteerShards_Handler,
		},
		{
			MethodName: "HostShards",
			Handler:    _Quorate_HostShards_Handler,
		},
		{
			MethodName: "TakeShards",
			Handler:    _Quorate_TakeShards_Handler,
		},
		{
			MethodName: "FinishMerge",
			Handler:    _Quorate_FinishMerge_Handler,
		},
		{
			MethodName: "HostReplicas",
			Handler:    _Quorate_HostReplicas_Handler,
		},
		{
			MethodName: "ReportReplicas",
			Handler:    _Quorate_ReportReplicas_Handler,
		},
		{
			MethodName: "PageShards",
			Handler:    _Quorate_PageShards_Handler,
		},
		{
			MethodName: "ListBlocked",
			Handler:    _Quorate_ListBlocked_Handler,
		},
		{
			MethodName: "AcceptLoss",
			Handler:    _Quorate_AcceptLoss_Handler,
		},
		{
			MethodName: "ResizeSet",
			Handler:    _Quorate_ResizeSet_Handler,
		},
		{
			MethodName: "UpdateSetOptions",
			Handler:    _Quorate_UpdateSetOptions_Handler,
		},
		{
			MethodName: "ReleaseName",
			Handler:    _Quorate_ReleaseName_Handler,
		},
		{
			MethodName: "GetOverload",
			Handler:    _Quorate_GetOverload_Handler,
		},
		{
			MethodName: "PinMode",
			Handler:    _Quorate_PinMode_Handler,
		},
		{
			MethodName: "LimitRate",
			Handler:    _Quorate_LimitRate_Handler,
		},
		{
			MethodName: "ListDivergences",
			Handler:    _Quorate_ListDivergences_Handler,
		},
		{
			MethodName: "ReportTail",
			Handler:    _Quorate_ReportTail_Handler,
		},
		{
			MethodName: "SteerDivergence",
			Handler:    _Quorate_SteerDivergence_Handler,
		},
		{
			MethodName: "GetTreeStatus",
			Handler:    _Quorate_GetTreeStatus_Handler,
		},
		{
			MethodName: "ListTreeSessions",
			Handler:    _Quorate_ListTreeSessions_Handler,
		},
		{
			MethodName: "ListZnodes",
			Handler:    _Quorate_ListZnodes_Handler,
		},
		{
			MethodName: "ImportZnodes",
			Handler:    _Quorate_ImportZnodes_Handler,
		},
		{
			MethodName: "StartPacedOperation",
			Handler:    _Quorate_StartPacedOperation_Handler,
		},
		{
			MethodName: "DescribeOperations",
			Handler:    _Quorate_DescribeOperations_Handler,
		},
		{
			MethodName: "CancelOperation",
			Handler:    _Quorate_CancelOperation_Handler,
		},
		{
			MethodName: "ExcludeNode",
			Handler:    _Quorate_ExcludeNode_Handler,
		},
		{
			MethodName: "ForgetAgent",
			Handler:    _Quorate_ForgetAgent_Handler,
		},
		{
			MethodName: "ListSetAgents",
			Handler:    _Quorate_ListSetAgents_Handler,
		},
		{
			MethodName: "ListNodePrefixes",
			Handler:    _Quorate_ListNodePrefixes_Handler,
		},
		{
			MethodName: "OfferAgent",
			Handler:    _Quorate_OfferAgent_Handler,
		},
		{
			MethodName: "TakeOrders",
			Handler:    _Quorate_TakeOrders_Handler,
		},
		{
			MethodName: "EndStep",
			Handler:    _Quorate_EndStep_Handler,
		},
	},
	Streams: []grpc.StreamDesc{
		{
			StreamName:    "Node",
			Handler:       _Quorate_Node_Handler,
			ServerStreams: true,
			ClientStreams: true,
		},
		{
			StreamName:    "WatchGroups",
			Handler:       _Quorate_WatchGroups_Handler,
			ServerStreams: true,
		},
		{
			StreamName:    "WatchRoutes",
			Handler:       _Quorate_WatchRoutes_Handler,
			ServerStreams: true,
		},
	},
	Metadata: "quorate/v1/service.proto",
}
