//! Calls about groups, nodes and servers.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_types::{
    ChangeNumber, FencingToken, GroupName, NodeName, OperationNumber, OperationOrder,
    OperationPlan, ReplicaId, Revision, SessionId, SessionKey, StepResult,
};
use quorate_wire::api::{
    AbortTransfer, AccessChange, AccessList, AdmitNode, ApiErrorKind, BATCH_MAX, ChangeAccess,
    ChangeList, ChangeMembers, Contract, CreateGroups, DecideChange, Decided, Decision,
    DeleteGroup, Done, ExplainGroup, Explanation, Freshness, GetGroup, GroupDetail, GroupPage,
    GroupSpec, ListAccess, ListChanges, ListGroups, ListKeys, MemberChange, Membership, Moving,
    NodeAdmission, NodeList, OperationStarted, ProveRecord, ProveTenure, ProvenRecord, ReadRecord,
    Rebalance, RecordPage, RecordProof, ReportStep, RevokeSession, ServerStatus, StartOperation,
    SteerOperation, Subject, TransferGroup, TransferLeader, TransferMode, Warning,
};
use quorate_wire::{ApiClient, ProofKeys};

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
        let request = |mutation| CreateGroups { mutation, groups };
        self.change(&what, ApiClient::create_groups, request).await
    }

    /// Creates the groups that do not exist yet, and leaves the others as they are. A group that is
    /// named twice gets its first spec.
    ///
    /// # Errors
    /// As [`create_groups`](Self::create_groups), but some of the groups may have been created.
    /// `Retry`: no server answered in time.
    pub async fn create_missing_groups(
        &self,
        mut groups: Vec<(GroupName, GroupSpec)>,
    ) -> Result<(), Error> {
        let mut seen = BTreeSet::new();
        groups.retain(|(name, _)| seen.insert(name.clone()));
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
        let what = format!("delete group {group:?}");
        let request = |mutation| DeleteGroup {
            mutation,
            group: group.clone(),
            expected,
        };
        self.change(&what, ApiClient::delete_group, request).await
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
        let (what, group) = (format!("read group {group:?}"), group.clone());
        let request = GetGroup { freshness, group };
        self.read(&what, ApiClient::get_group, request).await
    }

    /// Reads one page of groups, sorted by name.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_groups(&self, request: ListGroups) -> Result<GroupPage, Error> {
        self.read("list groups", ApiClient::list_groups, request)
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
            let next = ListGroups {
                freshness,
                after,
                ..request.clone()
            };
            let page = self.list_groups(next).await?;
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
        let what = format!("explain group {group:?}");
        let (freshness, group) = (Freshness::default(), group.clone());
        let request = ExplainGroup { freshness, group };
        self.read(&what, ApiClient::explain_group, request).await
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
        let what = format!("transfer group {group:?}");
        let request = |mutation| TransferGroup {
            mutation,
            group: group.clone(),
            to: to.cloned(),
            mode,
        };
        self.change(&what, ApiClient::transfer_group, request).await
    }

    /// Calls off a pending handover.
    ///
    /// # Errors
    /// `Conflict`: there is none. `Invalid`: no such group. `Unknown`: it may have been applied.
    pub async fn abort_transfer(&self, group: &GroupName) -> Result<Done, Error> {
        let what = format!("abort the transfer of group {group:?}");
        let group = group.clone();
        let request = |mutation| AbortTransfer { mutation, group };
        self.change(&what, ApiClient::abort_transfer, request).await
    }

    /// Evens out how many groups with the name prefix `prefix` each node leads, by at most
    /// `moves_max` handovers. Returns once they have begun.
    ///
    /// # Errors
    /// `Unknown`: they may have begun. `Retry`: no server answered in time.
    pub async fn rebalance(&self, prefix: &str, moves_max: u32) -> Result<Moving, Error> {
        let request = |mutation| Rebalance {
            mutation,
            prefix: prefix.to_owned(),
            moves_max,
        };
        self.change("rebalance", ApiClient::rebalance, request)
            .await
    }

    /// Reads all nodes.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_nodes(&self) -> Result<NodeList, Error> {
        self.read("list nodes", ApiClient::list_nodes, Freshness::default())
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
        let what = format!("{verb} node {node:?}");
        let request = |mutation| AdmitNode {
            mutation,
            node: node.clone(),
            admission,
        };
        self.change(&what, ApiClient::admit_node, request).await
    }

    /// Ends another node's session. Its tenures are waited out.
    ///
    /// # Errors
    /// `SessionLost`: it is over already. `Unknown`: it may have been applied.
    pub async fn revoke_session(&self, session: SessionId) -> Result<Done, Error> {
        let what = format!("revoke session {session}");
        let request = |mutation| RevokeSession { mutation, session };
        self.change(&what, ApiClient::revoke_session, request).await
    }

    /// Reads the status of any one server.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn status(&self) -> Result<ServerStatus, Error> {
        self.read_with("read the status", |api, timeout| async move {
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
        self.read_with("read the status", |api, timeout| async move {
            // Any linearizable read makes this server catch up, and this one is small.
            api.list_keys(ListKeys::default(), timeout).await?;
            api.status(timeout).await
        })
        .await
    }

    /// Reads the problems that need an operator, of the server that answers. To ask a particular
    /// server, use a client with that endpoint alone.
    ///
    /// # Errors
    /// `Retry`: no server answers.
    pub async fn warnings(&self) -> Result<Vec<Warning>, Error> {
        self.read_with("read the warnings", |api, timeout| async move {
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

    /// Hands the cluster's leadership to another server. Not deduplicated: it is repeated while
    /// its outcome is unknown, which has no effect if `to` is named and leads by then.
    ///
    /// # Errors
    /// `Invalid`: that server cannot lead. `Unknown`: it may have begun.
    pub async fn transfer_leader(&self, to: Option<ReplicaId>) -> Result<(), Error> {
        let what = "transfer the cluster's leadership";
        let request = |_| TransferLeader { to };
        self.change(what, ApiClient::transfer_leader, request).await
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
        match dry_run {
            true => self.read(WHAT, ApiClient::change_members, request).await,
            false => {
                self.change(WHAT, ApiClient::change_members, |_| request)
                    .await
            }
        }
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
        let request = |mutation| ChangeAccess { mutation, change };
        self.change(what, ApiClient::change_access, request).await
    }

    /// Starts an operation. It goes on by itself, whatever becomes of the caller.
    ///
    /// # Errors
    /// `Invalid`: the plan is out of bounds. `Denied`: the caller is no operator. `Unknown`: it may
    /// have been started.
    pub async fn start_operation(&self, plan: OperationPlan) -> Result<OperationStarted, Error> {
        let request = |mutation| StartOperation { mutation, plan };
        self.change("start an operation", ApiClient::start_operation, request)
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
        let request = |mutation| SteerOperation {
            mutation,
            number,
            order,
        };
        self.change(&what, ApiClient::steer_operation, request)
            .await
    }

    pub(crate) async fn report_step(
        &self,
        session: SessionKey,
        (operation, step, attempt): (OperationNumber, u32, u32),
        result: StepResult,
    ) -> Result<Done, Error> {
        let what = format!("report step {step} of operation {operation}");
        let request = |mutation| ReportStep {
            mutation,
            session,
            operation,
            step,
            attempt,
            result,
        };
        self.change(&what, ApiClient::report_step, request).await
    }

    /// Reads all users' roles.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator. `Retry`: no server answered in time.
    pub async fn list_access(&self) -> Result<AccessList, Error> {
        let (what, request) = ("list who may do what", ListAccess::default());
        self.read(what, ApiClient::list_access, request).await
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
        let group = group.clone();
        let request = ProveTenure { group, token };
        Ok(self.read(&what, ApiClient::prove_tenure, request).await?.0)
    }

    /// The keys that verify the cluster's proofs. They change when a server is added or replaced.
    ///
    /// # Errors
    /// `Denied`: the caller has no role. `Retry`: no server answered in time.
    pub async fn proof_keys(&self) -> Result<ProofKeys, Error> {
        let (what, request) = ("read the servers' keys", ListKeys::default());
        self.read(what, ApiClient::list_keys, request).await
    }

    /// Reads all keys that the servers have had, to verify checkpoints of the audit log.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn key_history(&self) -> Result<quorate_wire::api::KeyHistory, Error> {
        let (what, request) = ("read the history of keys", ListKeys::default());
        self.read(what, ApiClient::list_key_history, request).await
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
        self.read("read the audit log", ApiClient::read_record, request)
            .await
    }

    /// Like [`read_record`](Self::read_record), also with a role for only some groups. The items
    /// then lack the changes of other teams, and the page has no checkpoint.
    ///
    /// # Errors
    /// `Denied`: `about` is another team's. `Retry`: no server answered in time.
    pub async fn query_record(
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
        self.read("read the audit log", ApiClient::query_record, request)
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
        self.read("prove the audit log", ApiClient::prove_record, request)
            .await
    }

    /// Reads the changes that wait for approvals, and those that were overridden.
    ///
    /// # Errors
    /// `Denied`: the caller has no role. `Retry`: no server answered in time.
    pub async fn list_changes(&self) -> Result<ChangeList, Error> {
        let what = "list changes that wait for approvals";
        self.read(what, ApiClient::list_changes, ListChanges::default())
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
        let request = |mutation| DecideChange {
            mutation,
            number,
            decision,
        };
        self.change(&what, ApiClient::decide_change, request).await
    }

    /// Reads the table of lifecycle transitions.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn contract(&self) -> Result<Contract, Error> {
        self.read_with("read the contract", |api, timeout| async move {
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
