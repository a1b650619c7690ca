//! The calls of `quorate.v1`. Those that need more than a few lines are in the file of their topic.

use quorate_coord::{DivergenceCommand, OverloadCommand};

use super::*;

#[tonic::async_trait]
impl Api for ServerApi {
    async fn node(
        &self,
        caller: Caller,
        up: ApiStream<api::NodeUp>,
    ) -> Result<ApiStream<api::NodeDown>, ApiError> {
        let down = self.session(caller, up).await?;
        let plain = down.filter_map(|it| it.map(api::SessionDown::into_plain).transpose());
        Ok(Box::pin(plain))
    }

    async fn session(
        &self,
        caller: Caller,
        up: ApiStream<api::NodeUp>,
    ) -> Result<ApiStream<api::SessionDown>, ApiError> {
        Ok(node_stream::start(Arc::clone(&self.state), caller, up))
    }

    async fn create_groups(
        &self,
        caller: Caller,
        request: api::CreateGroups,
    ) -> Result<Done, ApiError> {
        let groups = request.groups;
        self.state
            .done(&caller, request.mutation, Command::CreateGroups { groups })
            .await
    }

    async fn update_group(
        &self,
        caller: Caller,
        request: api::UpdateGroup,
    ) -> Result<Done, ApiError> {
        let api::UpdateGroup {
            mutation,
            group,
            spec,
            expected,
        } = request;
        self.state
            .done(
                &caller,
                mutation,
                Command::UpdateGroup {
                    group,
                    spec,
                    expected,
                },
            )
            .await
    }

    async fn delete_group(
        &self,
        caller: Caller,
        request: api::DeleteGroup,
    ) -> Result<Done, ApiError> {
        let api::DeleteGroup {
            mutation,
            group,
            expected,
        } = request;
        self.state
            .done(&caller, mutation, Command::DeleteGroup { group, expected })
            .await
    }

    async fn get_group(
        &self,
        caller: Caller,
        request: api::GetGroup,
    ) -> Result<api::GroupDetail, ApiError> {
        let name = Some(request.group.as_str());
        let version = self
            .state
            .read(&caller, request.freshness, Action::View, name)
            .await?;
        let group = version
            .state
            .group(&request.group)
            .ok_or_else(|| no_group(&request.group))?;
        (self.state).check_answer(group.contenders.values())?;
        Ok(api::GroupDetail {
            revision: version.state.revision(),
            group: convert::group_view(&version.state, group),
            contenders: convert::contenders(&version.state, group),
        })
    }

    async fn list_groups(
        &self,
        caller: Caller,
        request: api::ListGroups,
    ) -> Result<api::GroupPage, ApiError> {
        let prefix = Some(request.prefix.as_str());
        let version = self
            .state
            .read(&caller, request.freshness, Action::View, prefix)
            .await?;
        let _seat = self.state.admit_list(&caller).await?;
        let limit =
            usize::try_from(request.limit.clamp(1, api::PAGE_MAX)).expect("a page is short");
        let mut groups = Vec::new();
        let (mut bytes, mut more) = (0, false);
        for group in version
            .state
            .groups_after(&request.prefix, request.after.as_ref())
        {
            let configuration = group.tenure.as_ref().map(|tenure| &tenure.configuration);
            bytes += group.spec.size_bytes() + configuration.map_or(0, |c| c.size_bytes()) + 1024;
            if groups.len() == limit || (bytes > PAGE_BYTES && !groups.is_empty()) {
                more = true;
                break;
            }
            groups.push(convert::group_view(&version.state, group));
        }
        Ok(api::GroupPage {
            revision: version.state.revision(),
            groups,
            more,
        })
    }

    async fn watch_groups(
        &self,
        caller: Caller,
        request: api::WatchGroups,
    ) -> Result<ApiStream<api::WatchItem>, ApiError> {
        watch::start(Arc::clone(&self.state), caller, request).await
    }

    async fn explain_group(
        &self,
        caller: Caller,
        request: api::ExplainGroup,
    ) -> Result<api::Explanation, ApiError> {
        let name = Some(request.group.as_str());
        let version = self
            .state
            .read(&caller, request.freshness, Action::View, name)
            .await?;
        explain::explain(&version, &self.state.history, &request.group)
            .ok_or_else(|| no_group(&request.group))
    }

    async fn transfer_group(
        &self,
        caller: Caller,
        request: api::TransferGroup,
    ) -> Result<Done, ApiError> {
        let api::TransferGroup {
            mutation,
            group,
            to,
            mode,
        } = request;
        self.state
            .done(&caller, mutation, Command::Transfer { group, to, mode })
            .await
    }

    async fn abort_transfer(
        &self,
        caller: Caller,
        request: api::AbortTransfer,
    ) -> Result<Done, ApiError> {
        let api::AbortTransfer { mutation, group } = request;
        self.state
            .done(&caller, mutation, Command::AbortTransfer { group })
            .await
    }

    async fn rebalance(&self, caller: Caller, request: api::Rebalance) -> Result<Moving, ApiError> {
        let api::Rebalance {
            mutation,
            prefix,
            moves_max,
        } = request;
        match self
            .state
            .change(&caller, mutation, Command::Rebalance { prefix, moves_max })
            .await?
        {
            Reply::Moving { revision, moves } => Ok(Moving { revision, moves }),
            Reply::Done { revision } => Ok(Moving { revision, moves: 0 }),
            reply => Err(unexpected(&reply)),
        }
    }

    async fn list_nodes(
        &self,
        caller: Caller,
        freshness: Freshness,
    ) -> Result<api::NodeList, ApiError> {
        let version = self
            .state
            .read(&caller, freshness, Action::View, None)
            .await?;
        let _seat = self.state.admit_list(&caller).await?;
        (self.state).check_answer(version.state.nodes().map(|it| &it.spec))?;
        let nodes = version
            .state
            .nodes()
            .map(|node| convert::node_view(&version.state, node))
            .collect();
        Ok(api::NodeList {
            revision: version.state.revision(),
            nodes,
        })
    }

    async fn admit_node(&self, caller: Caller, request: api::AdmitNode) -> Result<Done, ApiError> {
        let api::AdmitNode {
            mutation,
            node,
            admission,
        } = request;
        self.state
            .done(&caller, mutation, Command::AdmitNode { node, admission })
            .await
    }

    async fn revoke_session(
        &self,
        caller: Caller,
        request: api::RevokeSession,
    ) -> Result<Done, ApiError> {
        let api::RevokeSession { mutation, session } = request;
        self.state
            .done(&caller, mutation, Command::RevokeSession { session })
            .await
    }

    async fn status(&self, caller: Caller) -> Result<api::ServerStatus, ApiError> {
        self.state.status(&caller.principal).await
    }

    async fn list_warnings(&self, _caller: Caller) -> Result<Vec<api::Warning>, ApiError> {
        let status = self.state.replica_status().await?;
        Ok(warnings::of(
            &self.state,
            &status,
            &self.state.publisher.version(),
        ))
    }

    async fn get_history(
        &self,
        caller: Caller,
        request: api::GetHistory,
    ) -> Result<api::HistoryDocument, ApiError> {
        self.state.contact.caught_up().await?;
        let _seat = self.state.admit_list(&caller).await?;
        // It may visit a million groups, so other tasks of this thread move to another one.
        let report = tokio::task::block_in_place(|| {
            (self.state).history_report(&caller.principal, request.since_ms)
        })?;
        Ok(api::HistoryDocument::new(
            serde_json::to_string(&report).expect("it has a JSON form"),
        ))
    }

    async fn report_lag(&self, caller: Caller, request: api::ReportLag) -> Result<Done, ApiError> {
        self.state.report_lag(&caller, request)
    }

    async fn transfer_leader(
        &self,
        caller: Caller,
        request: api::TransferLeader,
    ) -> Result<(), ApiError> {
        self.state.await_leader(&caller).await?;
        self.state
            .allow_now(&caller, Action::TransferLeader)
            .await?;
        let known = Arc::clone(&self.state.membership.borrow());
        let members: BTreeSet<_> = known.members().keys().copied().collect();
        if let Some(to) = request.to
            && !members.contains(&to)
        {
            return Err(ApiError::new(
                ApiErrorKind::BadTransfer,
                format!("server {to} is not a member; the members are {members:?}"),
            ));
        }
        self.state
            .record_transfer(caller.principal, request.to)
            .await;
        match self
            .state
            .calls
            .call(Request::TransferLeader { to: request.to })
            .await
        {
            Response::Transferring => Ok(()),
            Response::Refused(refused) => Err(refusal::of(refused)),
            Response::Unknown => Err(ApiError::unknown_outcome(
                "the leader did not answer in time",
            )),
            other => unreachable!("a transfer was answered with {other:?}"),
        }
    }

    async fn change_members(
        &self,
        caller: Caller,
        request: api::ChangeMembers,
    ) -> Result<api::Membership, ApiError> {
        self.state.await_leader(&caller).await?;
        self.state.allow_now(&caller, Action::ChangeMembers).await?;
        self.state.change_members(&caller, request).await
    }

    async fn contract(&self, _caller: Caller) -> Result<api::Contract, ApiError> {
        Ok(explain::contract(&self.state.publisher.version().state))
    }

    async fn change_access(
        &self,
        caller: Caller,
        request: api::ChangeAccess,
    ) -> Result<Done, ApiError> {
        let change = match request.change {
            api::AccessChange::Grant(api::UserRole { user, grant }) => {
                AccessChange::Grant { user, grant }
            }
            api::AccessChange::Revoke(api::UserRole { user, grant }) => {
                AccessChange::Revoke { user, grant }
            }
            api::AccessChange::Enable => {
                let token_key = crate::etcd::draw_token_key();
                let token_key = token_key.map_err(|error| {
                    ApiError::new(ApiErrorKind::ShuttingDown, error.message().to_owned())
                })?;
                AccessChange::Enable { token_key }
            }
            api::AccessChange::Disable => AccessChange::Disable,
            api::AccessChange::Record(is_on) => AccessChange::Record { is_on },
            api::AccessChange::RecordKeys { prefix, is_on } => {
                AccessChange::RecordKeys { prefix, is_on }
            }
            api::AccessChange::KeepRecord { kept_ms } => AccessChange::KeepRecord { kept_ms },
            api::AccessChange::Require { action, rule } => AccessChange::Require { action, rule },
        };
        self.state
            .done(&caller, request.mutation, Command::Access { change })
            .await
    }

    async fn list_access(
        &self,
        caller: Caller,
        request: api::ListAccess,
    ) -> Result<api::AccessList, ApiError> {
        let version = self
            .state
            .read(&caller, request.0, Action::ChangeAccess, None)
            .await?;
        let _seat = self.state.admit_list(&caller).await?;
        let state = &version.state;
        self.state.check_answer(state.grants())?;
        let roles = state.grants().filter_map(|(user, grant)| {
            // Other names belong to users of the key space alone.
            let user = Principal::new(user).ok()?;
            Some(api::UserRole { user, grant })
        });
        Ok(api::AccessList {
            revision: state.revision(),
            enabled: state.is_guarded(),
            roles: roles.collect(),
            rules: state
                .approval_rules()
                .map(|(action, rule)| api::RequiredApproval { action, rule })
                .collect(),
        })
    }

    async fn list_changes(
        &self,
        caller: Caller,
        request: api::ListChanges,
    ) -> Result<api::ChangeList, ApiError> {
        self.state.list_changes(&caller, request).await
    }

    async fn decide_change(
        &self,
        caller: Caller,
        request: api::DecideChange,
    ) -> Result<api::Decided, ApiError> {
        self.state.decide_change(&caller, request).await
    }

    async fn prove_tenure(
        &self,
        caller: Caller,
        request: api::ProveTenure,
    ) -> Result<api::SignedProof, ApiError> {
        self.state.prove_tenure(&caller, &request).await
    }

    async fn list_keys(
        &self,
        caller: Caller,
        request: api::ListKeys,
    ) -> Result<ProofKeys, ApiError> {
        self.state.list_keys(&caller, request).await
    }

    async fn read_record(
        &self,
        caller: Caller,
        request: api::ReadRecord,
    ) -> Result<api::RecordPage, ApiError> {
        self.state.read_record(&caller, request).await
    }

    async fn prove_record(
        &self,
        caller: Caller,
        request: api::ProveRecord,
    ) -> Result<api::RecordProof, ApiError> {
        self.state.prove_record(&caller, request).await
    }

    async fn start_operation(
        &self,
        caller: Caller,
        request: api::StartOperation,
    ) -> Result<api::OperationStarted, ApiError> {
        self.state.start_operation(&caller, request).await
    }

    async fn list_operations(
        &self,
        caller: Caller,
        request: api::ListOperations,
    ) -> Result<api::OperationList, ApiError> {
        self.state.list_operations(&caller, request).await
    }

    async fn start_paced_operation(
        &self,
        caller: Caller,
        request: api::StartPacedOperation,
    ) -> Result<api::OperationStarted, ApiError> {
        self.state.start_paced_operation(&caller, request).await
    }

    async fn describe_operations(
        &self,
        caller: Caller,
        request: api::ListOperations,
    ) -> Result<api::OperationDetails, ApiError> {
        self.state.describe_operations(&caller, request).await
    }

    async fn cancel_operation(
        &self,
        caller: Caller,
        request: api::CancelOperation,
    ) -> Result<Done, ApiError> {
        self.state.cancel_operation(&caller, request).await
    }

    async fn exclude_node(
        &self,
        caller: Caller,
        request: api::ExcludeNode,
    ) -> Result<Done, ApiError> {
        self.state.exclude_node(&caller, request).await
    }

    async fn forget_agent(
        &self,
        caller: Caller,
        request: api::ForgetAgent,
    ) -> Result<Done, ApiError> {
        self.state.forget_agent(&caller, request).await
    }

    async fn list_set_agents(
        &self,
        caller: Caller,
        request: api::ListSetAgents,
    ) -> Result<api::SetAgents, ApiError> {
        self.state.list_set_agents(&caller, request).await
    }

    async fn offer_agent(
        &self,
        caller: Caller,
        request: api::OfferAgent,
    ) -> Result<Done, ApiError> {
        self.state.offer_agent(&caller, request).await
    }

    async fn take_orders(
        &self,
        caller: Caller,
        request: api::TakeSteps,
    ) -> Result<api::AgentOrders, ApiError> {
        self.state.take_orders(&caller, request).await
    }

    async fn end_step(&self, caller: Caller, request: api::EndStep) -> Result<Done, ApiError> {
        self.state.end_step(&caller, request).await
    }

    async fn steer_operation(
        &self,
        caller: Caller,
        request: api::SteerOperation,
    ) -> Result<Done, ApiError> {
        self.state.steer_operation(&caller, request).await
    }

    async fn offer_steps(
        &self,
        caller: Caller,
        request: api::OfferSteps,
    ) -> Result<Done, ApiError> {
        self.state.offer_steps(&caller, request).await
    }

    async fn take_steps(
        &self,
        caller: Caller,
        request: api::TakeSteps,
    ) -> Result<api::StepOrders, ApiError> {
        self.state.take_steps(&caller, request).await
    }

    async fn report_step(
        &self,
        caller: Caller,
        request: api::ReportStep,
    ) -> Result<Done, ApiError> {
        self.state.report_step(&caller, request).await
    }

    async fn create_shards(
        &self,
        caller: Caller,
        request: api::CreateShards,
    ) -> Result<Done, ApiError> {
        self.state.create_shards(&caller, request).await
    }

    async fn list_shards(
        &self,
        caller: Caller,
        request: api::ListShards,
    ) -> Result<api::ShardList, ApiError> {
        self.state.list_shards(&caller, request).await
    }

    async fn steer_shards(
        &self,
        caller: Caller,
        request: api::SteerShards,
    ) -> Result<Done, ApiError> {
        self.state.steer_shards(&caller, request).await
    }

    async fn host_shards(
        &self,
        caller: Caller,
        request: api::HostShards,
    ) -> Result<Done, ApiError> {
        self.state.host_shards(&caller, request).await
    }

    async fn take_shards(
        &self,
        caller: Caller,
        request: api::TakeShards,
    ) -> Result<api::ShardNews, ApiError> {
        self.state.take_shards(&caller, request).await
    }

    async fn finish_merge(
        &self,
        caller: Caller,
        request: api::FinishMerge,
    ) -> Result<Done, ApiError> {
        self.state.finish_merge(&caller, request).await
    }

    async fn host_replicas(
        &self,
        caller: Caller,
        request: api::HostReplicas,
    ) -> Result<Done, ApiError> {
        self.state.host_replicas(&caller, request).await
    }

    async fn report_replicas(
        &self,
        caller: Caller,
        request: api::ReportReplicas,
    ) -> Result<api::RequestDone, ApiError> {
        self.state.report_replicas(&caller, request).await
    }

    async fn page_shards(
        &self,
        caller: Caller,
        request: api::PageShards,
    ) -> Result<api::ShardPage, ApiError> {
        self.state.page_shards(&caller, request).await
    }

    async fn list_blocked(
        &self,
        caller: Caller,
        request: api::ListBlocked,
    ) -> Result<api::BlockedList, ApiError> {
        self.state.list_blocked(&caller, request).await
    }

    async fn resize_set(&self, caller: Caller, request: api::ResizeSet) -> Result<Done, ApiError> {
        let resize = quorate_coord::Resize {
            set: request.set,
            node: request.node,
            is_added: request.is_added,
            replicas: request.replicas,
        };
        let command = Command::Shards(quorate_coord::ShardCommand::Resize(resize));
        self.state.done(&caller, request.mutation, command).await
    }

    async fn accept_loss(
        &self,
        caller: Caller,
        request: api::AcceptLoss,
    ) -> Result<Moving, ApiError> {
        self.state.accept_loss(&caller, request).await
    }

    async fn release_name(
        &self,
        caller: Caller,
        request: api::ReleaseName,
    ) -> Result<Done, ApiError> {
        self.state.release_name(&caller, request).await
    }

    async fn get_overload(
        &self,
        caller: Caller,
        request: api::GetOverload,
    ) -> Result<api::OverloadView, ApiError> {
        self.state.get_overload(&caller, request).await
    }

    async fn pin_mode(&self, caller: Caller, request: api::PinMode) -> Result<Done, ApiError> {
        let command = Command::Overload(OverloadCommand::Pin(request.mode));
        self.state.done(&caller, request.mutation, command).await
    }

    async fn limit_rate(&self, caller: Caller, request: api::LimitRate) -> Result<Done, ApiError> {
        let (user, per_second) = (request.user, request.per_second);
        let command = Command::Overload(OverloadCommand::LimitRate { user, per_second });
        self.state.done(&caller, request.mutation, command).await
    }

    async fn list_key_history(
        &self,
        caller: Caller,
        request: api::ListKeys,
    ) -> Result<api::KeyHistory, ApiError> {
        self.state.list_key_history(&caller, request).await
    }

    async fn list_divergences(
        &self,
        caller: Caller,
        request: api::ListDivergences,
    ) -> Result<api::DivergenceList, ApiError> {
        self.state.list_divergences(&caller, request).await
    }

    async fn report_tail(
        &self,
        caller: Caller,
        request: api::ReportTail,
    ) -> Result<Done, ApiError> {
        let command = Command::Divergences(DivergenceCommand::Report(Box::new(request.tail)));
        self.state.done(&caller, request.mutation, command).await
    }

    async fn steer_divergence(
        &self,
        caller: Caller,
        request: api::SteerDivergence,
    ) -> Result<Done, ApiError> {
        let (id, shard, order) = (request.id, request.shard, request.order);
        let command = Command::Divergences(DivergenceCommand::Steer { id, shard, order });
        self.state.done(&caller, request.mutation, command).await
    }

    async fn watch_routes(
        &self,
        caller: Caller,
        request: api::WatchRoutes,
    ) -> Result<ApiStream<api::RouteUpdate>, ApiError> {
        routes::start(Arc::clone(&self.state), caller, request).await
    }
}
