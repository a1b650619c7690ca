//! Applies one entry: deadlines first, then the command. Each has a revision if it changed
//! anything.
//!
//! This folder is the only one that knows all subsystems. It hands each the stores that it may
//! reach, and passes on the notices that one leaves for another in the [`Context`].

mod access;
mod approvals;
mod effort;
mod groups;
pub(crate) mod kv;
mod sessions;

use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    Action, Cause, FeatureLevel, LogIndex, NodeHealth, OperationPacing, Revision, Term,
};

use crate::access::Roles;
use crate::command::subjects::Steered;
use crate::command::{Command, Envelope, validate};
use crate::context::Context;
use crate::event::Event;
use crate::kv::compact::SWEPT_MAX;
use crate::level::{FEATURE_LEVEL_MAX, Rule};
use crate::operations::agents::Offer;
use crate::operations::command::OperationCommand;
use crate::reply::{Outcome, Rejection, Reply, adapt_outcome, done, moving};
use crate::state::State;

/// Level 2 only: how often one entry alternates between elections and planning, which wait for each
/// other. Two or three times suffice; a bound, because no entry may hold up all servers.
const ROUNDS_MAX: usize = 100;

impl State {
    /// Applies one entry and reports what it changed. Deterministic; no command makes it panic.
    ///
    /// # Panics
    /// When entries come out of order: the caller's bug.
    pub fn apply(
        &mut self,
        index: LogIndex,
        term: Term,
        envelope: &Envelope,
        events: &mut Vec<Event>,
    ) -> Outcome {
        self.note_applied(index, term);
        self.cluster_time = self.cluster_time.max(envelope.cluster_time);
        let notes = self.audit_writer().begin_notes(events.len());
        let mut cx = Context::new(events);
        cx.notes = notes;
        if (self.tree.first_expiry()).is_some_and(|at| at <= self.cluster_time) {
            Arc::make_mut(&mut self.tree).expire(self.cluster_time, cx.events);
        }
        // Before the command, and with a revision of their own: if both elect a leader for one
        // group, the two tenures get different tokens.
        self.group_writer().fire_deadlines(&mut cx);
        self.complete(&mut cx);
        self.audit_writer().record_deadlines(&mut cx, envelope);
        let (outcome, is_retry) = match self.sessions.recall(self.now(), &envelope.request) {
            Some(outcome) => (outcome, true),
            None => (self.apply_command(&mut cx, term, envelope), false),
        };
        let decided = (!is_retry).then_some(&outcome);
        self.audit_writer()
            .record_changes(&mut cx, envelope, decided);
        outcome
    }

    fn apply_command(&mut self, cx: &mut Context<'_>, term: Term, envelope: &Envelope) -> Outcome {
        let mut outcome = self.policy().authorize(envelope).and_then(|()| {
            self.audit_reader().note_order(cx, envelope);
            self.execute_or_ask(cx, term, envelope)
        });
        if matches!(outcome, Ok(_) | Err(Rejection::NeedsApproval { .. })) {
            self.complete(cx);
        }
        assert!(
            !cx.changed && cx.dirty.is_empty() && cx.moved.is_empty() && cx.gone.is_empty(),
            "a refused command had an effect"
        );
        if let Ok(
            Reply::Done { revision }
            | Reply::Partly { revision, .. }
            | Reply::Moving { revision, .. }
            | Reply::Decided { revision, .. }
            | Reply::OperationStarted { revision, .. },
        ) = &mut outcome
        {
            *revision = self.revision;
        }
        adapt_outcome(&mut outcome, self.feature_level);
        self.sessions
            .remember(self.now(), &envelope.request, &outcome);
        outcome
    }

    /// Records an entry without a command (a leader's own-term entry, a configuration).
    ///
    /// # Panics
    /// When entries come out of order: the caller's bug.
    pub fn note_applied(&mut self, index: LogIndex, term: Term) {
        assert!(
            index > self.applied_index,
            "entry {index} applied after {}",
            self.applied_index
        );
        assert!(
            term >= self.applied_term,
            "entry {index} of term {term} applied after term {}",
            self.applied_term
        );
        self.applied_index = index;
        self.applied_term = term;
    }

    fn complete(&mut self, cx: &mut Context<'_>) {
        for _ in 0..ROUNDS_MAX {
            self.settle_all(cx);
            cx.notes.background_from = Some(cx.events.len());
            self.group_writer().run_sweep(cx);
            self.group_writer().run_balance(cx);
            self.settle_all(cx);
            if self.has(Rule::Planners) {
                self.operation_writer().revoke_stale_orders(cx);
                break;
            }
            if !self.operation_writer().drive_operations(cx) && !self.shard_writer().move_shards(cx)
            {
                break;
            }
        }
        self.settle_all(cx);
        self.shard_writer().send_assignments(cx);
        // Before the next command, so that a transaction sees who leads when it is applied; after
        // the keys that ended sessions lost.
        self.groups.finish(cx, &mut self.kv);
        if cx.changed {
            self.revision = self.revision.next();
            cx.changed = false;
        }
    }

    /// Executes a command that is authorised and needs no further approvals.
    fn execute(&mut self, cx: &mut Context<'_>, term: Term, envelope: &Envelope) -> Outcome {
        if let Some(command) = envelope.command.subcommand() {
            let needed = command.feature_level();
            validate::at_most(Quantity::FeatureLevel, needed.0, self.feature_level.0)?;
        }
        let outcome = self.dispatch(cx, term, envelope);
        self.shard_writer().follow_groups(cx);
        for operation in std::mem::take(&mut cx.paused) {
            self.access
                .drop_waiting_orders(self.now(), Steered::Operation(operation));
        }
        outcome
    }

    fn dispatch(&mut self, cx: &mut Context<'_>, term: Term, envelope: &Envelope) -> Outcome {
        let (caller, now) = (&envelope.principal, self.now());
        match &envelope.command {
            // The leader that decided this may have been deposed, and its successor may have
            // answered keep-alives since (protocol, section 2).
            Command::VacateTenures { term: stamp, .. }
            | Command::ExpireSessions { term: stamp, .. }
            | Command::MarkSilent { term: stamp, .. }
            | Command::UnmarkSilent { term: stamp, .. }
                if *stamp != term =>
            {
                Err(Rejection::StaleTerm)
            }
            Command::OpenSession { ttl_ms, node } => {
                self.open_session(cx, caller, *ttl_ms, node.as_ref())
            }
            Command::CloseSession { session } => self.close_session(cx, *session),
            Command::RevokeSession { session } => self.group_writer().revoke_session(cx, *session),
            Command::ExpireSessions { sessions, .. } => {
                self.end_sessions(cx, sessions, Cause::Expired);
                done()
            }
            Command::VacateTenures { tenures, .. } => {
                self.group_writer().vacate_tenures(cx, tenures)
            }
            Command::Advance => {
                // Frees a part of the compacted history, and leaves the rest for the next `Advance`.
                self.kv.sweep(SWEPT_MAX);
                done()
            }
            Command::CreateGroups { groups } => self.group_writer().create_groups(cx, groups),
            Command::UpdateGroup {
                group,
                spec,
                expected,
            } => self.shard_writer().update_group(cx, group, spec, *expected),
            Command::DeleteGroup { group, expected } => {
                self.group_writer().delete_group(cx, group, *expected)
            }
            Command::Contend { session, groups } => self.contend_all(cx, caller, *session, groups),
            Command::Withdraw { session, groups } => self.withdraw_all(cx, *session, groups),
            Command::Report { session, reports } => self.report_all(cx, *session, reports),
            Command::Transfer { group, to, mode } => {
                self.group_writer().transfer(cx, group, to.as_ref(), *mode)
            }
            Command::AbortTransfer { group } => self.group_writer().abort_transfer(cx, group),
            Command::AdmitNode { node, admission } => {
                let admitted = self.group_writer().admit_node(cx, node, *admission)?;
                self.operation_writer().keep_admission(node);
                Ok(admitted)
            }
            Command::Rebalance { prefix, moves_max } => {
                moving(self.group_writer().rebalance(cx, prefix, *moves_max))
            }
            Command::ReportFaulty {
                session,
                tenure,
                reason,
            } => self
                .group_writer()
                .report_faulty(cx, *session, tenure, reason),
            Command::WithdrawReport { session, tenure } => {
                self.group_writer().withdraw_report(cx, *session, tenure)
            }
            Command::Kv { caller, op } => self.execute_kv(&envelope.request, caller.as_ref(), op),
            Command::CompactKv { caller, revision } => self.compact_kv(caller.as_ref(), *revision),
            Command::GrantLease { caller, id, ttl_ms } => {
                self.auth.check_known(caller.as_ref())?;
                self.grant_lease(cx, &envelope.principal, *id, *ttl_ms)
            }
            Command::RevokeLease { caller: user, id } => {
                self.revoke_lease(cx, caller, user.as_ref(), *id)
            }
            Command::Alarm {
                action,
                member,
                kind,
            } => self.set_alarm(*action, *member, *kind),
            Command::Auth { caller, change } => self.enforcing_roles(cx, |state, _| {
                state.access_writer().change_auth(caller.as_ref(), change)
            }),
            Command::MarkSilent { marks, .. } => self.sessions.mark_silent(marks),
            Command::UnmarkSilent { sessions, .. } => self.sessions.unmark_silent(sessions),
            Command::RaiseFeatureLevel { level } => {
                self.enforcing_roles(cx, |state, cx| state.raise_feature_level(cx, *level))
            }
            Command::Access { change } => {
                self.enforcing_roles(cx, |state, cx| state.change_access(cx, caller, change))
            }
            // It is only ever kept for approvals. Without a rule there is nothing to do.
            Command::AskForMembers { .. } => done(),
            Command::Decide { change, decision } => {
                self.decide(cx, term, envelope, *change, decision)
            }
            Command::Identify { identity } => {
                let needed = Rule::ClusterIdentity.level();
                validate::at_most(Quantity::FeatureLevel, needed.0, self.feature_level.0)?;
                self.identity.get_or_insert(*identity);
                done()
            }
            Command::MemberKeys { keys } => {
                Arc::make_mut(&mut self.members).record_keys(keys);
                Arc::make_mut(&mut self.record).extend_key_history(now, self.members.keys());
                done()
            }
            Command::Elected { leader, votes } => {
                Arc::make_mut(&mut self.members).record_election(term, *leader, votes)
            }
            Command::StartOperation { plan } => {
                let pacing = OperationPacing::default();
                self.operation_writer()
                    .start_operation(cx, envelope, plan, &pacing)
            }
            Command::SteerOperation { operation, order } => self
                .operation_writer()
                .steer_operation(cx, envelope, *operation, *order),
            Command::OfferSteps {
                session,
                node,
                labels,
                commands,
            } => {
                let offer = Offer {
                    session: *session,
                    node,
                    labels,
                    commands,
                    health: &NodeHealth::Unchecked,
                    service_start: Revision::ZERO,
                    seq: 0,
                };
                self.offer_steps(cx, caller, &offer)
            }
            Command::ReportStep {
                session,
                operation,
                step,
                attempt,
                result,
            } => {
                let order = (*operation, *step, *attempt);
                self.operation_writer()
                    .report_step(cx, envelope, *session, order, result)
            }
            Command::CreateShards { set, count, spec } => {
                self.shard_writer().create_shards(cx, set, *count, spec)
            }
            Command::SteerShards { order } => self.shard_writer().steer_shards(cx, order),
            Command::HostShards {
                session,
                set,
                loads,
            } => {
                // Or its replicas could never stand.
                let shards = format!("{set}/");
                self.roles().allow(caller, Action::Contend, Some(&shards))?;
                self.shard_writer().host_shards(cx, *session, set, loads)
            }
            Command::Shards(command) => command.apply(&mut self.shard_writer(), cx, envelope),
            &Command::Operations(OperationCommand::Offer {
                session,
                ref node,
                ref labels,
                ref commands,
                ref health,
                service_start,
                seq,
            }) => {
                let offer = Offer {
                    session,
                    node,
                    labels,
                    commands,
                    health,
                    service_start,
                    seq,
                };
                self.offer_steps(cx, caller, &offer)
            }
            Command::Operations(command) => {
                command.apply(&mut self.operation_writer(), cx, envelope)
            }
            Command::Names(command) => self.change_names(cx, caller, command),
            Command::Overload(command) => {
                let overload = Arc::make_mut(&mut self.overload);
                command.apply(overload, &mut self.kv, cx, (now.time, caller))
            }
            Command::Divergences(command) => {
                let roles = Roles::new(&self.access, &self.auth, now);
                command.apply(&mut self.divergences, roles, cx, envelope)
            }
            Command::Audit(command) => command.apply(&mut self.record, cx),
            Command::Tree(command) => {
                self.check_open()?;
                self.tree_writer().apply(cx, envelope, command)
            }
            Command::ShardMerged { session, shard } => {
                self.shard_writer().merged_shard(cx, *session, shard)
            }
        }
    }

    fn raise_feature_level(&mut self, cx: &mut Context<'_>, level: FeatureLevel) -> Outcome {
        validate::at_most(Quantity::FeatureLevel, level.0, FEATURE_LEVEL_MAX.0)?;
        // It never falls: an earlier leader's raise may be applied after a later one's.
        let had_planners = self.has(Rule::Planners);
        let had_options = self.has(Rule::SetOptions);
        self.note_feature_level(level);
        if self.has(Rule::Planners) && !had_planners {
            self.operation_writer().adopt_operations(cx);
        }
        if self.has(Rule::Planners) {
            self.shard_writer().retire_level2_timers(cx);
            self.claim_live_names();
            self.reconsider_failing_holders(cx);
            let now = self.now();
            Arc::make_mut(&mut self.record).extend_key_history(now, self.members.keys());
        }
        if self.has(Rule::SetOptions) && !had_options {
            self.shard_writer().adopt_options();
        }
        done()
    }

    /// Applies an entry that changes the servers: only the audit log takes note of it.
    pub fn record_members(
        &mut self,
        index: LogIndex,
        term: Term,
        members: Message,
        events: &mut Vec<Event>,
    ) {
        self.note_applied(index, term);
        self.audit_writer().record_members(members, events);
    }
}
