//! Handlers of `quorate.v1`. Those that need more than a few lines are in the file of their topic.

use quorate_coord::{DivergenceCommand, OverloadCommand};

use super::*;

impl NativeApi {
    pub(super) async fn create_groups(
        &self,
        caller: &Caller,
        request: api::CreateGroups,
    ) -> Result<Done, ApiError> {
        let groups = request.groups;
        self.done(caller, request.mutation, Command::CreateGroups { groups })
            .await
    }

    pub(super) async fn update_group(
        &self,
        caller: &Caller,
        request: api::UpdateGroup,
    ) -> Result<Done, ApiError> {
        let command = Command::UpdateGroup {
            group: request.group,
            spec: request.spec,
            expected: request.expected,
        };
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn delete_group(
        &self,
        caller: &Caller,
        request: api::DeleteGroup,
    ) -> Result<Done, ApiError> {
        let (group, expected) = (request.group, request.expected);
        let command = Command::DeleteGroup { group, expected };
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn get_group(
        &self,
        caller: &Caller,
        request: api::GetGroup,
    ) -> Result<api::GroupDetail, ApiError> {
        let name = Some(request.group.as_str());
        let version = self.view(caller, request.freshness, name).await?;
        let group = version
            .state
            .group(&request.group)
            .ok_or_else(|| no_group(&request.group))?;
        self.check_answer(caller, group.contenders.values())?;
        Ok(api::GroupDetail {
            revision: version.state.revision(),
            group: convert::group_view(&version.state, group),
            contenders: convert::contenders(&version.state, group),
        })
    }

    pub(super) async fn list_groups(
        &self,
        caller: &Caller,
        request: api::ListGroups,
    ) -> Result<api::GroupPage, ApiError> {
        let prefix = Some(request.prefix.as_str());
        let version = self.view(caller, request.freshness, prefix).await?;
        let _permit = self.admit_list(caller).await?;
        let limit =
            usize::try_from(request.limit.clamp(1, api::PAGE_MAX)).expect("a page is short");
        let mut groups = Vec::new();
        let (mut bytes, mut more) = (0, false);
        for group in version
            .state
            .groups()
            .after(&request.prefix, request.after.as_ref())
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

    pub(super) async fn explain_group(
        &self,
        caller: &Caller,
        request: api::ExplainGroup,
    ) -> Result<api::Explanation, ApiError> {
        let name = Some(request.group.as_str());
        let version = self.view(caller, request.freshness, name).await?;
        explain::explain(&version, &self.history, &request.group)
            .ok_or_else(|| no_group(&request.group))
    }

    pub(super) async fn transfer_group(
        &self,
        caller: &Caller,
        request: api::TransferGroup,
    ) -> Result<Done, ApiError> {
        let (group, to, mode) = (request.group, request.to, request.mode);
        let command = Command::Transfer { group, to, mode };
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn abort_transfer(
        &self,
        caller: &Caller,
        request: api::AbortTransfer,
    ) -> Result<Done, ApiError> {
        let api::AbortTransfer { mutation, group } = request;
        self.done(caller, mutation, Command::AbortTransfer { group })
            .await
    }

    pub(super) async fn rebalance(
        &self,
        caller: &Caller,
        request: api::Rebalance,
    ) -> Result<Moving, ApiError> {
        let (prefix, moves_max) = (request.prefix, request.moves_max);
        let command = Command::Rebalance { prefix, moves_max };
        match self.change(caller, request.mutation, command).await? {
            Reply::Moving { revision, moves } => Ok(Moving { revision, moves }),
            Reply::Done { revision } => Ok(Moving { revision, moves: 0 }),
            reply => Err(unexpected(&reply)),
        }
    }

    pub(super) async fn list_nodes(
        &self,
        caller: &Caller,
        freshness: Freshness,
    ) -> Result<api::NodeList, ApiError> {
        let version = self.view(caller, freshness, None).await?;
        let _permit = self.admit_list(caller).await?;
        let state = &version.state;
        self.check_answer(caller, state.sessions().nodes().map(|node| &node.spec))?;
        let nodes = state.sessions().nodes();
        Ok(api::NodeList {
            revision: state.revision(),
            nodes: nodes.map(|node| convert::node_view(state, node)).collect(),
        })
    }

    pub(super) async fn admit_node(
        &self,
        caller: &Caller,
        request: api::AdmitNode,
    ) -> Result<Done, ApiError> {
        let (node, admission) = (request.node, request.admission);
        let command = Command::AdmitNode { node, admission };
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn revoke_session(
        &self,
        caller: &Caller,
        request: api::RevokeSession,
    ) -> Result<Done, ApiError> {
        let api::RevokeSession { mutation, session } = request;
        self.done(caller, mutation, Command::RevokeSession { session })
            .await
    }

    pub(super) async fn get_history(
        &self,
        caller: &Caller,
        request: api::GetHistory,
    ) -> Result<api::HistoryDocument, ApiError> {
        self.replica.contact.caught_up().await?;
        let _permit = self.admit_list(caller).await?;
        // It may visit a million groups, so other tasks of this thread move to another one.
        let report = tokio::task::block_in_place(|| {
            self.history.report(&caller.principal, request.since_ms)
        })?;
        Ok(api::HistoryDocument::new(
            serde_json::to_string(&report).expect("it has a JSON form"),
        ))
    }

    pub(super) async fn transfer_leader(
        &self,
        caller: &Caller,
        request: api::TransferLeader,
    ) -> Result<(), ApiError> {
        self.await_leader(caller).await?;
        self.allow_now(caller, Action::TransferLeader).await?;
        let known = Arc::clone(&self.replica.membership.borrow());
        let members: BTreeSet<_> = known.members().keys().copied().collect();
        if let Some(to) = request.to
            && !members.contains(&to)
        {
            return Err(ApiError::new(
                ApiErrorKind::BadTransfer,
                format!("server {to} is not a member; the members are {members:?}"),
            ));
        }
        self.replica
            .record_transfer(&caller.context, caller.principal.clone(), request.to)
            .await;
        match self
            .replica
            .calls
            .ask(Request::TransferLeader { to: request.to })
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

    pub(super) async fn contract(&self, _caller: &Caller) -> Result<api::Contract, ApiError> {
        Ok(explain::contract(&self.replica.version().state))
    }

    pub(super) async fn change_access(
        &self,
        caller: &Caller,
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
        self.done(caller, request.mutation, Command::Access { change })
            .await
    }

    pub(super) async fn list_access(
        &self,
        caller: &Caller,
        request: api::ListAccess,
    ) -> Result<api::AccessList, ApiError> {
        let version = self
            .read(caller, request.0, Action::ChangeAccess, None)
            .await?;
        let _permit = self.admit_list(caller).await?;
        let state = &version.state;
        self.check_answer(caller, state.roles().grants())?;
        let roles = state.roles().grants().filter_map(|(user, grant)| {
            // Other names belong to users of the key space alone.
            let user = Principal::new(user).ok()?;
            Some(api::UserRole { user, grant })
        });
        Ok(api::AccessList {
            revision: state.revision(),
            enabled: state.access().is_guarded(),
            roles: roles.collect(),
            rules: state
                .access()
                .approval_rules()
                .map(|(action, rule)| api::RequiredApproval { action, rule })
                .collect(),
        })
    }

    pub(super) async fn resize_set(
        &self,
        caller: &Caller,
        request: api::ResizeSet,
    ) -> Result<Done, ApiError> {
        let resize = quorate_coord::Resize {
            set: request.set,
            node: request.node,
            is_added: request.is_added,
            replicas: request.replicas,
        };
        let command = Command::Shards(quorate_coord::ShardCommand::Resize(resize));
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn update_set_options(
        &self,
        caller: &Caller,
        request: api::UpdateSetOptions,
    ) -> Result<Done, ApiError> {
        let command = Command::Shards(quorate_coord::ShardCommand::UpdateOptions {
            set: request.set,
            options: request.options,
            expected: request.expected,
        });
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn pin_mode(
        &self,
        caller: &Caller,
        request: api::PinMode,
    ) -> Result<Done, ApiError> {
        let command = Command::Overload(OverloadCommand::Pin(request.mode));
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn limit_rate(
        &self,
        caller: &Caller,
        request: api::LimitRate,
    ) -> Result<Done, ApiError> {
        let (user, per_second) = (request.user, request.per_second);
        let command = Command::Overload(OverloadCommand::LimitRate { user, per_second });
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn report_tail(
        &self,
        caller: &Caller,
        request: api::ReportTail,
    ) -> Result<Done, ApiError> {
        let command = Command::Divergences(DivergenceCommand::Report(Box::new(request.tail)));
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn steer_divergence(
        &self,
        caller: &Caller,
        request: api::SteerDivergence,
    ) -> Result<Done, ApiError> {
        let (id, shard, order) = (request.id, request.shard, request.order);
        let command = Command::Divergences(DivergenceCommand::Steer { id, shard, order });
        self.done(caller, request.mutation, command).await
    }
}
