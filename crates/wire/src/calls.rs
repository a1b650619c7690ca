//! The table of `quorate.v1`: one row for each RPC, with its policy and its signature.
//!
//! The rows generate [`Api`](crate::api::Api), the gRPC service, [`ApiClient`](crate::ApiClient)
//! and the [`WireMessage`](crate::WireMessage)s, and in `quorate-server` the policy and the calls
//! of the handlers.

/// Passes the table of RPCs to the macro `$generate`. A row is:
///
/// ```text
/// /// The documentation of the method.
/// NameInTheProto [permission, overload class, tags...]
/// fn method(Request) -> Answer;
/// ```
///
/// `policy.rs` of the server defines the words in brackets. The streams come first, with their
/// policy only: their methods differ too much to be generated.
#[macro_export]
macro_rules! native_calls {
    ($generate:ident) => {
        $generate! {
            {
                Node [Role(Contend), Vital, KeepAlives]
                WatchGroups [Role(View), Stream]
                WatchRoutes [Role(View), Stream]
            }

            /// Creates groups: all of them, or none if one fails.
            CreateGroups [Role(CreateGroup), Other]
            fn create_groups(CreateGroups) -> Done;
            /// Replaces a group's spec.
            UpdateGroup [Role(UpdateGroup), Other]
            fn update_group(UpdateGroup) -> Done;
            /// Deletes a group.
            DeleteGroup [Role(DeleteGroup), Other]
            fn delete_group(DeleteGroup) -> Done;
            /// Reads one group.
            GetGroup [Role(View), Read]
            fn get_group(GetGroup) -> GroupDetail;
            /// Reads groups, sorted by name.
            ListGroups [Role(View), Read]
            fn list_groups(ListGroups) -> GroupPage;
            /// Explains who leads a group, and why.
            ExplainGroup [Role(View), Read]
            fn explain_group(ExplainGroup) -> Explanation;
            /// Moves a group's leadership.
            TransferGroup [Role(Transfer), Other]
            fn transfer_group(TransferGroup) -> Done;
            /// Cancels a pending handover.
            AbortTransfer [Role(AbortTransfer), Other]
            fn abort_transfer(AbortTransfer) -> Done;
            /// Starts handovers from nodes that hold more than their share.
            Rebalance [Role(Rebalance), Other]
            fn rebalance(Rebalance) -> Moving;
            /// Reads all nodes.
            ListNodes [Role(View), Read]
            fn list_nodes(Freshness) -> NodeList;
            /// Opens, cordons or drains a node.
            // The role depends on whose node it is, so `apply` checks it.
            AdmitNode [User, Other]
            fn admit_node(AdmitNode) -> Done;
            /// Ends a node's session.
            RevokeSession [Role(RevokeSession), Other]
            fn revoke_session(RevokeSession) -> Done;
            /// Returns this server's status.
            Status [Role(View), Other, OnWitness, Diagnosis]
            fn status() -> ServerStatus;
            /// Returns the problems that need a person: this server's, and the cluster's.
            ListWarnings [Role(View), Read, OnWitness, Diagnosis]
            fn list_warnings() -> Warnings;
            /// What this server has seen of failovers, pauses and growth.
            GetHistory [Role(View), Read]
            fn get_history(GetHistory) -> HistoryDocument;
            /// Shows a database's replicas in this server's console.
            ReportLag [Role(Contend), Other]
            fn report_lag(ReportLag) -> Done;
            /// Makes another server the leader of the cluster.
            TransferLeader [Role(TransferLeader), Other]
            fn transfer_leader(TransferLeader) -> ();
            /// Changes the membership.
            ChangeMembers [Role(ChangeMembers), Other]
            fn change_members(ChangeMembers) -> Membership;
            /// Returns the transitions of the lifecycle.
            Contract [Role(View), Other, OnWitness, Diagnosis, Probe]
            fn contract() -> Contract;
            /// Changes users' roles, or turns access control on or off.
            ChangeAccess [Role(ChangeAccess), Other]
            fn change_access(ChangeAccess) -> Done;
            /// Reads all users' roles.
            ListAccess [Role(ChangeAccess), Read]
            fn list_access(ListAccess) -> AccessList;
            /// Reads the changes that wait for approvals.
            ListChanges [Role(View), Read]
            fn list_changes(ListChanges) -> ChangeList;
            /// Decides about a change that waits for approvals.
            // Who may decide depends on the change, so `apply` checks it.
            DecideChange [User, Other]
            fn decide_change(DecideChange) -> Decided;
            /// Proves that a group's leader leads it.
            // The handler admits only the leader of the group, and operators.
            ProveTenure [User, Other]
            fn prove_tenure(ProveTenure) -> SignedProof;
            /// Reads the keys that verify proofs.
            ListKeys [Role(View), Read]
            fn list_keys(ListKeys) -> ProofKeys;
            /// Lists all keys that the servers have had.
            ListKeyHistory [Role(View), Read]
            fn list_key_history(ListKeys) -> KeyHistory;
            /// Reads the record of who led what, when and why.
            ReadRecord [Role(View), Read]
            fn read_record(ReadRecord) -> RecordPage;
            /// Reads the record, without the changes that the caller's roles do not reach.
            QueryRecord [Role(View), Read]
            fn query_record(ReadRecord) -> RecordPage;
            /// The prefixes of the groups that a node may serve, and the caller may view.
            ListNodePrefixes [Role(View), Read]
            fn list_node_prefixes(ListNodePrefixes) -> NodePrefixes;
            /// Starts an operation.
            // For all orders about operations, `apply` checks whose nodes they concern.
            StartOperation [User, Other]
            fn start_operation(StartOperation) -> OperationStarted;
            /// Steers an operation.
            SteerOperation [User, Other]
            fn steer_operation(SteerOperation) -> Done;
            /// Reports how far a step is.
            ReportStep [Role(Contend), Vital]
            fn report_step(ReportStep) -> Done;
            /// Creates a set of shards.
            CreateShards [Role(CreateGroup), Other]
            fn create_shards(CreateShards) -> Done;
            /// Lists sets, hosts and shards.
            ListShards [Role(View), Read]
            fn list_shards(ListShards) -> ShardList;
            /// Moves, splits, merges or deletes shards.
            // Deleting a set needs another role, so `apply` checks it.
            SteerShards [User, Other]
            fn steer_shards(SteerShards) -> Done;
            /// Offers a session's node as a host.
            HostShards [Role(Contend), Vital]
            fn host_shards(HostShards) -> Done;
            /// Returns what a session's node is to host.
            TakeShards [Role(Contend), Read]
            fn take_shards(TakeShards) -> ShardNews;
            /// Ends a shard that was merged.
            FinishMerge [Role(Contend), Other]
            fn finish_merge(FinishMerge) -> Done;
            /// Offers a session's node as a host that keeps the rules of replica sets.
            HostReplicas [Role(Contend), Vital]
            fn host_replicas(HostReplicas) -> Done;
            /// Reports about a node's copies.
            ReportReplicas [Role(Contend), Vital]
            fn report_replicas(ReportReplicas) -> RequestDone;
            /// Reads a page of a set's shards, or the health of all sets.
            PageShards [Role(View), Read]
            fn page_shards(PageShards) -> ShardPage;
            /// Lists the groups that stay without a leader for lack of data.
            ListBlocked [Role(View), Read]
            fn list_blocked(ListBlocked) -> BlockedList;
            /// Elects a leader in blocked groups, although it may lack acknowledged writes.
            AcceptLoss [Role(ForcedTransfer), Other]
            fn accept_loss(AcceptLoss) -> Moving;
            /// Adds a named node to a set with one shard, or removes it.
            ResizeSet [User, Other]
            fn resize_set(ResizeSet) -> Done;
            /// Replaces the options of a set.
            UpdateSetOptions [Role(UpdateGroup), Other]
            fn update_set_options(UpdateSetOptions) -> Done;
            /// Frees the name of a node and of its agent.
            ReleaseName [Role(ChangeAccess), Other]
            fn release_name(ReleaseName) -> Done;
            /// The mode and the rate limits.
            GetOverload [Role(View), Read]
            fn get_overload(GetOverload) -> OverloadView;
            /// Fixes the mode, or lets it follow the load.
            PinMode [Role(Operate), Vital]
            fn pin_mode(PinMode) -> Done;
            /// Sets or removes a user's rate limit.
            LimitRate [Role(ChangeAccess), Vital]
            fn limit_rate(LimitRate) -> Done;
            /// The open divergences, and the latest closed ones.
            ListDivergences [Role(View), Read]
            fn list_divergences(ListDivergences) -> DivergenceList;
            /// Records a tail, or what has become of it.
            ReportTail [Role(Contend), Other]
            fn report_tail(ReportTail) -> Done;
            /// Gives a tail's node an order.
            SteerDivergence [Role(Transfer), Other]
            fn steer_divergence(SteerDivergence) -> Done;
            /// Starts an operation with pacing.
            StartPacedOperation [User, Other]
            fn start_paced_operation(StartPacedOperation) -> OperationStarted;
            /// Operations with times and output, and all known agents.
            DescribeOperations [Role(View), Read]
            fn describe_operations(ListOperations) -> OperationDetails;
            /// Ends an operation without undoing it. A second call also stops its running steps.
            CancelOperation [User, Other]
            fn cancel_operation(CancelOperation) -> Done;
            /// Leaves a node out of an operation, and out of its budget.
            ExcludeNode [User, Other]
            fn exclude_node(ExcludeNode) -> Done;
            /// Forgets an agent that is gone, or that its node had a session.
            ForgetAgent [User, Other]
            fn forget_agent(ForgetAgent) -> Done;
            /// The agents of a managed database.
            ListSetAgents [Role(View), Read]
            fn list_set_agents(ListSetAgents) -> SetAgents;
            /// Offers to run steps on a node, with the node's health. Call it again when either
            /// changes.
            OfferAgent [Role(Contend), Vital]
            fn offer_agent(OfferAgent) -> Done;
            /// An agent's orders, with their history. Answers once they changed, or after some
            /// seconds.
            TakeOrders [Role(Contend), Vital]
            fn take_orders(TakeSteps) -> AgentOrders;
            /// Reports how an order ended, with its output.
            EndStep [Role(Contend), Vital]
            fn end_step(EndStep) -> Done;
            /// Proves that an item is in the record, or that the record continues an earlier one.
            ProveRecord [Role(View), Other]
            fn prove_record(ProveRecord) -> RecordProof;
            /// This server's ZooKeeper port, and the size of the tree.
            GetTreeStatus [Role(View), Read, Diagnosis]
            fn get_tree_status() -> TreeStatus;
            /// A page of the sessions of ZooKeeper's clients.
            ListTreeSessions [Role(View), Read]
            fn list_tree_sessions(ListTreeSessions) -> TreeSessionPage;
            /// A page of the tree, whatever its ACLs say.
            ListZnodes [Admin, Other]
            fn list_znodes(ListZnodes) -> ZnodePage;
            /// Adds znodes with their versions.
            ImportZnodes [Admin, Other]
            fn import_znodes(ImportZnodes) -> Done;
        }
    };
}
