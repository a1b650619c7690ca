//! Estimates how much an entry changes, so that large ones can be applied on their own thread.
//!
//! Not part of the replicated state: replicas may disagree on the estimate and still apply alike.

use std::collections::BTreeSet;

use quorate_types::SessionId;

use crate::access::AccessChange;
use crate::access::owners::NameCommand;
use crate::command::{Command, Envelope};
use crate::kv::effort::{key_effort, sum_up_to};
use crate::kv::{AuthChange, KvCaller, KvOp};
use crate::level::Rule;
use crate::operations::command::OperationCommand;
use crate::overload::OverloadCommand;
use crate::state::State;

/// Asking this many roles for a right takes as long as visiting a key.
const ROLES_PER_KEY: usize = 32;

impl State {
    /// Roughly how many groups, sessions and keys applying this entry reads or changes. Stops
    /// counting at `enough`, so it takes no longer than applying a small entry.
    #[must_use]
    pub fn effort(&self, envelope: &Envelope, enough: usize) -> usize {
        let now = self.cluster_time.max(envelope.cluster_time);
        let timers = self.groups.deadlines();
        let due = timers.take_while(|at| *at <= now).take(enough).count();
        let is_planned = self.shards.shards_deadline().is_some_and(|at| at <= now);
        let planned = if is_planned { self.shards.count() } else { 0 };
        // At level 2, each change may let any moving shard go on.
        let is_kv = matches!(envelope.command, Command::Kv { .. });
        let moving = if is_kv || self.has(Rule::Planners) {
            0
        } else {
            self.shards.moving_count()
        };
        let due = due.saturating_add(planned).saturating_add(moving);
        due.saturating_add(self.command_effort(&envelope.command, enough))
    }

    /// The part of [`effort`](Self::effort) that is the command's own.
    #[must_use]
    pub fn command_effort(&self, command: &Command, enough: usize) -> usize {
        let sessions = |ids: &mut dyn Iterator<Item = SessionId>| {
            sum_up_to(ids.map(|id| self.session_effort(id, enough)), enough)
        };
        match command {
            Command::CreateGroups { groups } => groups.len(),
            Command::Contend { groups, .. } => groups.len(),
            Command::Withdraw { groups, .. } => groups.len(),
            Command::Report { reports, .. } => reports.len(),
            Command::VacateTenures { tenures, .. } => tenures.len(),
            Command::MarkSilent { marks, .. } => marks.len(),
            Command::UnmarkSilent { sessions, .. } => sessions.len(),
            Command::CloseSession { session } => self.session_effort(session.id, enough),
            Command::RevokeSession { session } => self.session_effort(*session, enough),
            Command::RevokeLease { id, .. } => self.session_effort(SessionId(*id), enough),
            Command::ExpireSessions { sessions: keys, .. } => {
                sessions(&mut keys.iter().map(|key| key.id))
            }
            Command::AdmitNode { node, .. } => {
                let session = self.sessions.session_of(node);
                sessions(&mut session.into_iter())
            }
            // It may look at every group that is held.
            Command::Rebalance { .. } => self.groups.count(),
            Command::StartOperation { plan } => plan.steps().count(),
            Command::SteerOperation { operation, .. } => {
                self.operations.steering_effort(*operation)
            }
            Command::CreateShards { count, .. } => *count as usize,
            Command::SteerShards { .. } => self.shards.count().min(enough),
            Command::HostShards { loads, .. } => loads.len(),
            Command::Kv { caller, op } => self.checked_kv_effort(caller.as_ref(), op, enough),
            Command::Auth { change, .. } => {
                self.enforcing_effort(command) + self.auth().effort(change)
            }
            Command::RaiseFeatureLevel { level } if Rule::SetOptions.holds_at(*level) => {
                self.enforcing_effort(command) + self.shards.count()
            }
            Command::Access { .. } | Command::RaiseFeatureLevel { .. } => {
                self.enforcing_effort(command)
            }
            Command::Advance => self.kv.sweep_effort(enough),
            Command::Decide { change, .. } => self
                .access
                .asked_command(*change)
                .map_or(1, |command| self.command_effort(command, enough)),
            Command::Shards(command) => command.effort(&self.shards),
            Command::Tree(command) => command.effort(&self.tree),
            // A change of health concerns all groups that the node leads.
            Command::Operations(OperationCommand::Offer { node, .. })
                if self.has(Rule::SickHoldersAreReplaced) =>
            {
                1 + (self.node(node)).map_or(0, |node| node.load.tenures as usize)
            }
            Command::Operations(command) => command.effort(self.operation_reader()),
            Command::Names(NameCommand::Adopt { session }) => 1 + self.groups.seat_size(session.id),
            Command::Overload(OverloadCommand::TrimOwnKeys { before }) => {
                1 + self.kv.trim_effort(*before)
            }
            Command::Names(_)
            | Command::Overload(_)
            | Command::Divergences(_)
            | Command::Audit(_)
            | Command::OpenSession { .. }
            | Command::UpdateGroup { .. }
            | Command::DeleteGroup { .. }
            | Command::Transfer { .. }
            | Command::AbortTransfer { .. }
            | Command::ReportFaulty { .. }
            | Command::WithdrawReport { .. }
            | Command::CompactKv { .. }
            | Command::GrantLease { .. }
            | Command::Alarm { .. }
            | Command::AskForMembers { .. }
            | Command::Identify { .. }
            | Command::MemberKeys { .. }
            | Command::Elected { .. }
            | Command::OfferSteps { .. }
            | Command::ReportStep { .. }
            | Command::ShardMerged { .. } => 1,
        }
    }

    /// What the end or the revocation of a session changes.
    fn session_effort(&self, id: SessionId, enough: usize) -> usize {
        1 + self.groups.seat_size(id)
            + self.tree.session_effort(id, enough)
            + sum_up_to(self.kv.lease_keys(id.0).map(|key| key_effort(key)), enough)
    }

    /// An operation's effort plus that of its permission check, which visits its leases' keys.
    fn checked_kv_effort(&self, caller: Option<&KvCaller>, op: &KvOp, enough: usize) -> usize {
        let (roles, intervals) = self.auth().roles_and_intervals(caller);
        let mut sum = self.kv.effort(op, enough);
        if intervals > 1 {
            let mut leases = BTreeSet::new();
            add_leases(op, &mut leases);
            for lease in leases {
                let most = intervals.min(enough.saturating_sub(sum));
                sum += self.kv.lease_keys(lease).take(most).count();
            }
        }
        sum.saturating_mul(1 + roles / ROLES_PER_KEY)
    }

    /// How many groups and sessions a change of roles may visit.
    fn enforcing_effort(&self, command: &Command) -> usize {
        let user = command.changed_user();
        let keeps_roles = matches!(command, Command::Auth { change, .. }
            if user.is_none() || matches!(change, AuthChange::ChangePassword { .. }));
        if keeps_roles {
            return 1;
        }
        let nodes = self.sessions.nodes();
        let sessions = nodes.filter_map(|node| self.sessions.get(node.session?));
        let concerned =
            sessions.filter(|session| user.is_none_or(|user| session.principal.as_str() == user));
        let disowned = match command {
            Command::Access {
                change: AccessChange::Enable { .. },
            } => self.sessions.count(),
            _ => 0,
        };
        let seats = concerned.map(|session| self.groups.seat_size(session.key.id));
        1 + disowned + seats.sum::<usize>()
    }
}

fn add_leases(op: &KvOp, leases: &mut BTreeSet<u64>) {
    match op {
        KvOp::Put(put) => leases.extend(u64::try_from(put.lease).ok().filter(|lease| *lease != 0)),
        KvOp::Txn(txn) => {
            (txn.success.iter().chain(&txn.failure)).for_each(|op| add_leases(op, leases));
        }
        KvOp::Range(_) | KvOp::DeleteRange(_) => {}
    }
}
