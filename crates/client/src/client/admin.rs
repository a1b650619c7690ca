//! Calls about groups, nodes and servers.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_types::{
    ChangeNumber, FencingToken, GroupName, NodeName, OperationNumber, OperationOrder,
    OperationPlan, ReplicaId, Revision, SessionId, SessionKey, StepResult,
};
use quorate_wire::ProofKeys;
use quorate_wire::api::{
    AbortTransfer, AccessChange, AccessList, AdmitNode, AgentView, ApiErrorKind, BATCH_MAX,
    ChangeAccess, ChangeList, ChangeMembers, Contract, CreateGroups, DecideChange, Decided,
    Decision, DeleteGroup, Done, ExplainGroup, Explanation, Freshness, GetGroup, GroupDetail,
    GroupPage, GroupSpec, ListAccess, ListChanges, ListGroups, ListKeys, ListOperations,
    MemberChange, Membership, Moving, NodeAdmission, NodeList, OfferSteps, OperationList,
    OperationStarted, ProveRecord, ProveTenure, ProvenRecord, ReadRecord, Rebalance, RecordPage,
    RecordProof, ReportStep, RevokeSession, ServerStatus, StartOperation, SteerOperation,
    StepOrders, Subject, TakeSteps, TransferGroup, TransferLeader, TransferMode, UpdateGroup,
    Warning,
};

use super::Client;
use crate::error::Error;

fn common_prefix<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    let mut prefix = names.next().unwrap_or_default();
    for name in names {
        let same = prefix.char_indices().zip(name.chars());
        let end = same.take_while(|((_, a), b)| a == b).last();
        prefix = &prefix[..end.map_or(0, |((at, a), _)| at + a.len_utf8())];
    }
    prefix.to_owned()
}

impl Client {
    /// Creates groups; all or none.
    ///
    /// # Errors
    /// `Conflict`: one exists already. `Invalid`: a spec is out of bounds. `Unknown`: it may have
    /// been applied.
    pub async fn create_groups(&self, groups: Vec<(GroupName, GroupSpec)>) -> Result<Done, Error> {
        let what = match groups.as_slice() {
            [(name, _)] => format!("create group {name:?}"),
            _ => format!("create {} groups", groups.len()),
        };
        self.change(&what, |api, mutation, timeout| {
            let request = CreateGroups {
                mutation,
                groups: groups.clone(),
            };
            async move { api.create_groups(request, timeout).await }
        })
        .await
    }

    /// Creates the groups that do not exist yet, and leaves the others as they are.
    ///
    /// # Errors
    /// As [`create_groups`](Self::create_groups), but some of the groups may have been created.
    /// `Retry`: no server answered in time.
    pub async fn create_missing_groups(
        &self,
        groups: Vec<(GroupName, GroupSpec)>,
    ) -> Result<(), Error> {
        let prefix = common_prefix(groups.iter().map(|(name, _)| name.as_str()));
        for some in groups.chunks(BATCH_MAX) {
            let mut some = some.to_vec();
            while !some.is_empty() {
                let exists = match self.create_groups(some.clone()).await {
                    Err(error) if error.api_kind() == Some(ApiErrorKind::GroupExists) => error,
                    created => {
                        created?;
                        break;
                    }
                };
                let known = self.list_all_groups(&prefix).await?.groups;
                let known: BTreeSet<_> = known.iter().map(|group| &group.state.name).collect();
                let before = some.len();
                some.retain(|(name, _)| !known.contains(name));
                if some.len() == before {
                    return Err(exists);
                }
            }
        }
        Ok(())
    }

    /// Replaces a group's spec, provided that it was last changed at `expected`.
    ///
    /// # Errors
    /// `Conflict`: it was changed since; read it again. `Invalid`: no such group, or the spec is
    /// out of bounds. `Unknown`: it may have been applied.
    pub async fn update_group(
        &self,
        group: &GroupName,
        spec: GroupSpec,
        expected: Option<Revision>,
    ) -> Result<Done, Error> {
        self.change(
            &format!("update group {group:?}"),
            |api, mutation, timeout| {
                let request = UpdateGroup {
                    mutation,
                    group: group.clone(),
                    spec: spec.clone(),
                    expected,
                };
                async move { api.update_group(request, timeout).await }
            },
        )
        .await
    }

    /// Deletes a group. It disappears once its tenure has ended.
    ///
    /// # Errors
    /// `Conflict`: it was changed since `expected`. `Invalid`: no such group. `Unknown`: it may
    /// have been applied.
    pub async fn delete_group(
        &self,
        group: &GroupName,
        expected: Option<Revision>,
    ) -> Result<Done, Error> {
        self.change(
            &format!("delete group {group:?}"),
            |api, mutation, timeout| async move {
                api.delete_group(
                    DeleteGroup {
                        mutation,
                        group: group.clone(),
                        expected,
                    },
                    timeout,
                )
                .await
            },
        )
        .await
    }

    /// Reads one group, linearizably.
    ///
    /// # Errors
    /// `Invalid`: no such group. `Retry`: no server answered in time.
    pub async fn get_group(&self, group: &GroupName) -> Result<GroupDetail, Error> {
        self.get_group_at(group, Freshness::default()).await
    }

    /// Reads one group, with the given freshness.
    ///
    /// # Errors
    /// `Invalid`: no such group. `Retry`: no server answered in time.
    pub async fn get_group_at(
        &self,
        group: &GroupName,
        freshness: Freshness,
    ) -> Result<GroupDetail, Error> {
        self.read(
            &format!("read group {group:?}"),
            |api, timeout| async move {
                api.get_group(
                    GetGroup {
                        freshness,
                        group: group.clone(),
                    },
                    timeout,
                )
                .await
            },
        )
        .await
    }

    /// Reads one page of groups, sorted by name.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_groups(&self, request: ListGroups) -> Result<GroupPage, Error> {
        self.read("list groups", |api, timeout| {
            let request = request.clone();
            async move { api.list_groups(request, timeout).await }
        })
        .await
    }

    /// Reads all groups with a name prefix, page by page. The revision is that of the first page.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_all_groups(&self, prefix: &str) -> Result<GroupPage, Error> {
        let request = ListGroups {
            prefix: prefix.to_owned(),
            ..ListGroups::default()
        };
        let mut all = self.list_groups(request.clone()).await?;
        while all.more {
            // Later pages may come from a server that lags, but are never older than the first.
            let freshness = Freshness {
                min_revision: all.revision,
                stale_ok: false,
            };
            let after = all.groups.last().map(|group| group.state.name.clone());
            let page = self
                .list_groups(ListGroups {
                    freshness,
                    after,
                    ..request.clone()
                })
                .await?;
            all.more = page.more && !page.groups.is_empty();
            all.groups.extend(page.groups);
        }
        Ok(all)
    }

    /// Explains why a group is led as it is.
    ///
    /// # Errors
    /// `Invalid`: no such group. `Retry`: no server answered in time.
    pub async fn explain_group(&self, group: &GroupName) -> Result<Explanation, Error> {
        let freshness = Freshness::default();
        self.read(
            &format!("explain group {group:?}"),
            |api, timeout| async move {
                api.explain_group(
                    ExplainGroup {
                        freshness,
                        group: group.clone(),
                    },
                    timeout,
                )
                .await
            },
        )
        .await
    }

    /// Moves a group's leadership. Returns once the move has begun, not when it is done.
    ///
    /// # Errors
    /// `Invalid`: no such group, or the node cannot lead it. `Conflict`: nobody leads. `Unknown`:
    /// it may have begun.
    pub async fn transfer_group(
        &self,
        group: &GroupName,
        to: Option<&NodeName>,
        mode: TransferMode,
    ) -> Result<Done, Error> {
        self.change(
            &format!("transfer group {group:?}"),
            |api, mutation, timeout| {
                let request = TransferGroup {
                    mutation,
                    group: group.clone(),
                    to: to.cloned(),
                    mode,
                };
                async move { api.transfer_group(request, timeout).await }
            },
        )
        .await
    }

    /// Calls off a pending handover.
    ///
    /// # Errors
    /// `Conflict`: there is none. `Invalid`: no such group. `Unknown`: it may have been applied.
    pub async fn abort_transfer(&self, group: &GroupName) -> Result<Done, Error> {
        self.change(
            &format!("abort the transfer of group {group:?}"),
            |api, mutation, timeout| async move {
                api.abort_transfer(
                    AbortTransfer {
                        mutation,
                        group: group.clone(),
                    },
                    timeout,
                )
                .await
            },
        )
        .await
    }

    /// Evens out how many groups with the name prefix `prefix` each node leads, by at most
    /// `moves_max` handovers. Returns once they have begun.
    ///
    /// # Errors
    /// `Unknown`: they may have begun. `Retry`: no server answered in time.
    pub async fn rebalance(&self, prefix: &str, moves_max: u32) -> Result<Moving, Error> {
        self.change("rebalance", |api, mutation, timeout| async move {
            api.rebalance(
                Rebalance {
                    mutation,
                    prefix: prefix.to_owned(),
                    moves_max,
                },
                timeout,
            )
            .await
        })
        .await
    }

    /// Reads all nodes.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_nodes(&self) -> Result<NodeList, Error> {
        self.read("list nodes", |api, timeout| {
            let request = Freshness::default();
            async move { api.list_nodes(request, timeout).await }
        })
        .await
    }

    /// Opens, cordons or drains a node.
    ///
    /// # Errors
    /// `Invalid`: no such node. `Unknown`: it may have been applied.
    pub async fn admit_node(
        &self,
        node: &NodeName,
        admission: NodeAdmission,
    ) -> Result<Done, Error> {
        let verb = match admission {
            NodeAdmission::Draining => "drain",
            NodeAdmission::Cordoned => "cordon",
            _ => "admit",
        };
        self.change(
            &format!("{verb} node {node:?}"),
            |api, mutation, timeout| async move {
                api.admit_node(
                    AdmitNode {
                        mutation,
                        node: node.clone(),
                        admission,
                    },
                    timeout,
                )
                .await
            },
        )
        .await
    }

    /// Ends another node's session. Its tenures are waited out.
    ///
    /// # Errors
    /// `SessionLost`: it is over already. `Unknown`: it may have been applied.
    pub async fn revoke_session(&self, session: SessionId) -> Result<Done, Error> {
        self.change(
            &format!("revoke session {session}"),
            |api, mutation, timeout| {
                let request = RevokeSession { mutation, session };
                async move { api.revoke_session(request, timeout).await }
            },
        )
        .await
    }

    /// Reads the status of any one server.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn status(&self) -> Result<ServerStatus, Error> {
        self.read("read the status", |api, timeout| async move {
            api.status(timeout).await
        })
        .await
    }

    /// Reads the status of a server that has applied everything committed before this call. Use it
    /// to decide on members: a server that lags or is cut off may list former ones.
    ///
    /// # Errors
    /// `Retry`: no such server answered in time.
    pub async fn current_status(&self) -> Result<ServerStatus, Error> {
        self.read("read the status", |api, timeout| async move {
            // Any linearizable read makes this server catch up, and this one is small. Servers of
            // feature level 1 lack the call, and answer `Invalid`.
            match api.list_keys(ListKeys::default(), timeout).await {
                Err(error) if error.kind != ApiErrorKind::Invalid => Err(error),
                _ => api.status(timeout).await,
            }
        })
        .await
    }

    /// Reads the problems that need an operator, of the server that answers. To ask a particular
    /// server, use a client with that endpoint alone.
    ///
    /// # Errors
    /// `Retry`: no server answers. `Invalid`: the server is older than 0.3.0.
    pub async fn warnings(&self) -> Result<Vec<Warning>, Error> {
        self.read("read the warnings", |api, timeout| async move {
            api.list_warnings(timeout).await
        })
        .await
    }

    /// Reads the status of every server, in the order of the endpoints, each within `timeout`.
    pub async fn status_of_all(
        &self,
        timeout: Duration,
    ) -> Vec<(String, Result<ServerStatus, Error>)> {
        let ask = |at| async move {
            let (address, _) = self.server(at);
            let what = format!("read the status of {address}");
            let asked = async { self.server_as_user(at).await?.status(timeout).await };
            let status = match tokio::time::timeout(timeout, asked).await {
                Ok(status) => status.map_err(|error| Error::api(what, error.of_read())),
                Err(_) => Err(Error::new(
                    crate::ErrorKind::Retry,
                    format!("{what}: no answer in {timeout:?}"),
                )),
            };
            (address.to_owned(), status)
        };
        futures_util::future::join_all((0..self.server_count()).map(ask)).await
    }

    /// Hands the backbone's leadership to another server. Not deduplicated: it is repeated while
    /// its outcome is unknown, which has no effect if `to` is named and leads by then.
    ///
    /// # Errors
    /// `Invalid`: that server cannot lead. `Unknown`: it may have begun.
    pub async fn transfer_leader(&self, to: Option<ReplicaId>) -> Result<(), Error> {
        self.change("transfer the backbone's leadership", |api, _, timeout| {
            let request = TransferLeader { to };
            async move { api.transfer_leader(request, timeout).await }
        })
        .await
    }

    /// Changes the membership, or with `dry_run` only says what the change would lead to. Returns
    /// once the change is done. Not deduplicated: it is repeated while its outcome is unknown,
    /// which has no effect if it was done.
    ///
    /// # Errors
    /// `Invalid`: the membership cannot be changed so. `Unknown`: it may still change.
    pub async fn change_members(
        &self,
        change: MemberChange,
        dry_run: bool,
    ) -> Result<Membership, Error> {
        const WHAT: &str = "change the membership";
        let request = ChangeMembers { change, dry_run };
        if dry_run {
            return self
                .read(WHAT, |api, timeout| {
                    let request = request.clone();
                    async move { api.change_members(request, timeout).await }
                })
                .await;
        }
        self.change(WHAT, |api, _, timeout| {
            let request = request.clone();
            async move { api.change_members(request, timeout).await }
        })
        .await
    }

    /// Gives or takes a role, turns access control on or off, or changes how the audit log is kept.
    ///
    /// # Errors
    /// `Invalid`: the change is not possible, or would lock everybody out. `Denied`: the caller is
    /// no administrator. `Unknown`: it may have been applied.
    pub async fn change_access(&self, change: AccessChange) -> Result<Done, Error> {
        let what = match change {
            AccessChange::Record(_)
            | AccessChange::RecordKeys { .. }
            | AccessChange::KeepRecord { .. } => "change how the audit log is kept",
            _ => "change who may do what",
        };
        self.change(what, |api, mutation, timeout| {
            let change = change.clone();
            async move {
                api.change_access(ChangeAccess { mutation, change }, timeout)
                    .await
            }
        })
        .await
    }

    /// Starts an operation. It goes on by itself, whatever becomes of the caller.
    ///
    /// # Errors
    /// `Invalid`: the plan is out of bounds. `Denied`: the caller is no operator. `Unknown`: it may
    /// have been started.
    pub async fn start_operation(&self, plan: OperationPlan) -> Result<OperationStarted, Error> {
        self.change("start an operation", |api, mutation, timeout| {
            let plan = plan.clone();
            async move {
                api.start_operation(StartOperation { mutation, plan }, timeout)
                    .await
            }
        })
        .await
    }

    /// Reads the operations that are remembered, and the agents. With a number, only that one, with
    /// its steps.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation. `Retry`: no server answered in time.
    pub async fn list_operations(
        &self,
        number: Option<OperationNumber>,
    ) -> Result<OperationList, Error> {
        self.read("list operations", |api, timeout| async move {
            let freshness = Freshness::default();
            api.list_operations(ListOperations { freshness, number }, timeout)
                .await
        })
        .await
    }

    /// Pauses, resumes or aborts an operation, or changes what becomes of its steps.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation, or this is not possible now. `Unknown`: it may have
    /// been applied.
    pub async fn steer_operation(
        &self,
        number: OperationNumber,
        order: OperationOrder,
    ) -> Result<Done, Error> {
        let what = format!("steer operation {number}");
        self.change(&what, |api, mutation, timeout| async move {
            let request = SteerOperation {
                mutation,
                number,
                order,
            };
            api.steer_operation(request, timeout).await
        })
        .await
    }

    pub(crate) async fn offer_steps(
        &self,
        session: SessionKey,
        agent: AgentView,
    ) -> Result<Done, Error> {
        let what = format!("offer to work on node {:?}", agent.node);
        self.change(&what, |api, mutation, timeout| {
            let request = OfferSteps {
                mutation,
                session,
                agent: agent.clone(),
            };
            async move { api.offer_steps(request, timeout).await }
        })
        .await
    }

    pub(crate) async fn take_steps(
        &self,
        session: SessionKey,
        known: Revision,
    ) -> Result<StepOrders, Error> {
        self.read("take steps", |api, timeout| async move {
            api.take_steps(TakeSteps { session, known }, timeout).await
        })
        .await
    }

    pub(crate) async fn report_step(
        &self,
        session: SessionKey,
        (operation, step, attempt): (OperationNumber, u32, u32),
        result: StepResult,
    ) -> Result<Done, Error> {
        let what = format!("report step {step} of operation {operation}");
        self.change(&what, |api, mutation, timeout| {
            let request = ReportStep {
                mutation,
                session,
                operation,
                step,
                attempt,
                result: result.clone(),
            };
            async move { api.report_step(request, timeout).await }
        })
        .await
    }

    /// Reads all users' roles.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator. `Retry`: no server answered in time.
    pub async fn list_access(&self) -> Result<AccessList, Error> {
        self.read("list who may do what", |api, timeout| async move {
            api.list_access(ListAccess::default(), timeout).await
        })
        .await
    }

    /// A proof that a node leads a group, which others verify with [`proof_keys`](Self::proof_keys)
    /// or the usual library for JSON Web Tokens. For who leads the group, and for operators.
    ///
    /// # Errors
    /// `Conflict`: nobody leads it. `Denied`: the caller may not. `Retry`: no server answered in
    /// time.
    pub async fn prove_leader(&self, group: &GroupName) -> Result<String, Error> {
        self.prove(group, None).await
    }

    pub(crate) async fn prove(
        &self,
        group: &GroupName,
        token: Option<FencingToken>,
    ) -> Result<String, Error> {
        let what = format!("prove who leads group {group:?}");
        let proof = self.read(&what, |api, timeout| {
            let request = ProveTenure {
                group: group.clone(),
                token,
            };
            async move { api.prove_tenure(request, timeout).await }
        });
        Ok(proof.await?.0)
    }

    /// The keys that verify the cluster's proofs. They change when a server is added or replaced.
    ///
    /// # Errors
    /// `Denied`: the caller has no role. `Retry`: no server answered in time.
    pub async fn proof_keys(&self) -> Result<ProofKeys, Error> {
        self.read("read the servers' keys", |api, timeout| async move {
            api.list_keys(ListKeys::default(), timeout).await
        })
        .await
    }

    /// Reads all keys that the servers have had, to verify checkpoints of the audit log.
    ///
    /// # Errors
    /// `Invalid`: the server is older than 0.3.0.
    pub async fn key_history(&self) -> Result<quorate_wire::api::KeyHistory, Error> {
        self.read("read the history of keys", |api, timeout| async move {
            api.list_key_history(ListKeys::default(), timeout).await
        })
        .await
    }

    /// Reads items of the record of who led what, when and why, from a number on.
    ///
    /// # Errors
    /// `Denied`: the caller lacks a role for the whole cluster. `Retry`: no server answered in time.
    pub async fn read_record(
        &self,
        from: u64,
        items_max: u32,
        about: Option<&Subject>,
    ) -> Result<RecordPage, Error> {
        let request = ReadRecord {
            freshness: Freshness::default(),
            from,
            items_max,
            about: about.cloned(),
        };
        self.read("read the audit log", |api, timeout| {
            let request = request.clone();
            async move { api.read_record(request, timeout).await }
        })
        .await
    }

    /// Proves that an item is in the record, or that the record continues an earlier one.
    ///
    /// # Errors
    /// `Invalid`: the record is not that long. `Denied`: the caller lacks a role for the whole
    /// cluster. `Retry`: no server answered in time.
    pub async fn prove_record(&self, what: ProvenRecord) -> Result<RecordProof, Error> {
        let request = ProveRecord {
            freshness: Freshness::default(),
            what,
        };
        self.read("prove the audit log", |api, timeout| async move {
            api.prove_record(request, timeout).await
        })
        .await
    }

    /// Reads the changes that wait for approvals, and those that were overridden.
    ///
    /// # Errors
    /// `Denied`: the caller has no role. `Retry`: no server answered in time.
    pub async fn list_changes(&self) -> Result<ChangeList, Error> {
        self.read(
            "list changes that wait for approvals",
            |api, timeout| async move { api.list_changes(ListChanges::default(), timeout).await },
        )
        .await
    }

    /// Approves, rejects or overrides a change that waits for approvals.
    ///
    /// # Errors
    /// `Invalid`: no such change waits. `Denied`: the caller may not decide about it, or asked for it
    /// himself. The errors of the change itself, if this was the last approval: it goes on waiting.
    /// `Unknown`: it may have been applied.
    pub async fn decide_change(
        &self,
        number: ChangeNumber,
        decision: Decision,
    ) -> Result<Decided, Error> {
        let what = format!("decide about change {number}");
        self.change(&what, |api, mutation, timeout| {
            let request = DecideChange {
                mutation,
                number,
                decision: decision.clone(),
            };
            async move { api.decide_change(request, timeout).await }
        })
        .await
    }

    /// Reads the table of lifecycle transitions.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn contract(&self) -> Result<Contract, Error> {
        self.read("read the contract", |api, timeout| async move {
            api.contract(timeout).await
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_prefix_ends_between_characters() {
        let of = |names: &[&str]| common_prefix(names.iter().copied());
        assert_eq!(of(&["orders/1", "orders/22", "orders"]), "orders");
        assert_eq!(of(&["äa", "äb"]), "ä");
        assert_eq!(of(&["ä", "ö"]), "");
        assert_eq!(of(&["one"]), "one");
        assert_eq!(of(&[]), "");
    }
}
