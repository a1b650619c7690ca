//! Applies one entry: deadlines first, then the command. Each has a revision if it changed
//! anything.

use quorate_text::Quantity;
use quorate_types::{Action, LogIndex, NodeHealth, OperationPacing, Revision, Term};

use crate::command::{Command, Envelope, Subcommand, validate};
use crate::context::Context;
use crate::event::Event;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, Reply, adapt_outcome};
use crate::sessions::dedup::Recall;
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
        let notes = self.begin_notes(events.len());
        let mut cx = Context::new(events);
        cx.notes = notes;
        // Before the command, and with a revision of their own: if both elect a leader for one
        // group, the two tenures get different tokens.
        self.fire_deadlines(&mut cx);
        self.complete(&mut cx);
        self.record_deadlines(&mut cx, envelope);
        let (outcome, is_retry) = match self.recall(&envelope.request) {
            Recall::Answer(outcome) => (outcome, true),
            _ => (self.apply_command(&mut cx, term, envelope), false),
        };
        let decided = (!is_retry).then_some(&outcome);
        self.record_changes(&mut cx, envelope, decided);
        outcome
    }

    fn apply_command(&mut self, cx: &mut Context<'_>, term: Term, envelope: &Envelope) -> Outcome {
        let mut outcome = match self.authorize(envelope) {
            Ok(()) => {
                self.note_order(cx, envelope);
                self.execute_or_ask(cx, term, envelope)
            }
            Err(denied) => Err(denied),
        };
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
        self.remember(&envelope.request, &outcome);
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
            self.run_sweep(cx);
            self.run_balance(cx);
            self.settle_all(cx);
            if self.has(Rule::Planners) {
                self.revoke_stale_orders(cx);
                break;
            }
            if !self.drive_operations(cx) && !self.move_shards(cx) {
                break;
            }
        }
        self.settle_all(cx);
        self.send_assignments(cx);
        // Before the next command, so that a transaction sees who leads when it is applied; after
        // the keys that ended sessions lost.
        self.finish_groups(cx);
        if cx.changed {
            self.revision = self.revision.next();
            cx.changed = false;
        }
    }

    /// The reply of a command that took effect or had nothing to change; `apply` sets the revision.
    pub(crate) fn done() -> Outcome {
        Ok(Reply::Done {
            revision: Revision::ZERO,
        })
    }

    fn execute_in(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        command: &impl Subcommand,
    ) -> Outcome {
        validate::at_most(
            Quantity::FeatureLevel,
            command.feature_level().0,
            self.feature_level.0,
        )?;
        command.apply(self, cx, envelope)
    }

    pub(crate) fn execute(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
    ) -> Outcome {
        match &envelope.command {
            Command::OpenSession { ttl_ms, node } => {
                self.open_session(cx, &envelope.principal, *ttl_ms, node.as_ref())
            }
            Command::CloseSession { session } => self.close_session(cx, *session),
            Command::RevokeSession { session } => self.revoke_session(cx, *session),
            Command::ExpireSessions {
                term: stamp,
                sessions,
            } => self.expire_sessions(cx, term, *stamp, sessions),
            Command::VacateTenures {
                term: stamp,
                tenures,
            } => self.vacate_tenures(cx, term, *stamp, tenures),
            Command::Advance => {
                self.sweep_kv();
                Self::done()
            }
            Command::CreateGroups { groups } => self.create_groups(cx, groups),
            Command::UpdateGroup {
                group,
                spec,
                expected,
            } => {
                self.check_policy_of_shard(group, spec)?;
                self.update_group(cx, group, spec.clone().into(), *expected)
            }
            Command::DeleteGroup { group, expected } => self.delete_group(cx, group, *expected),
            Command::Contend { session, groups } => {
                self.contend(cx, &envelope.principal, *session, groups)
            }
            Command::Withdraw { session, groups } => self.withdraw(cx, *session, groups),
            Command::Report { session, reports } => self.report(cx, *session, reports),
            Command::Transfer { group, to, mode } => self.transfer(cx, group, to.as_ref(), *mode),
            Command::AbortTransfer { group } => self.abort_transfer(cx, group),
            Command::AdmitNode { node, admission } => {
                let admitted = self.admit_node(cx, node, *admission)?;
                self.keep_admission(node);
                Ok(admitted)
            }
            Command::Rebalance { prefix, moves_max } => {
                self.rebalance_command(cx, prefix, *moves_max)
            }
            Command::ReportFaulty {
                session,
                tenure,
                reason,
            } => self.report_faulty(cx, *session, tenure, reason),
            Command::WithdrawReport { session, tenure } => {
                self.withdraw_report(cx, *session, tenure)
            }
            Command::Kv { caller, op } => self.execute_kv(&envelope.request, caller.as_ref(), op),
            Command::CompactKv { caller, revision } => self.compact_kv(caller.as_ref(), *revision),
            Command::GrantLease { caller, id, ttl_ms } => {
                self.auth.check_known(caller.as_ref())?;
                self.grant_lease(cx, &envelope.principal, *id, *ttl_ms)
            }
            Command::RevokeLease { caller, id } => {
                self.revoke_lease(cx, &envelope.principal, caller.as_ref(), *id)
            }
            Command::Alarm {
                action,
                member,
                kind,
            } => self.set_alarm(*action, *member, *kind),
            Command::Auth { caller, change } => {
                self.enforcing_roles(cx, |state, _| state.change_auth(caller.as_ref(), change))
            }
            Command::MarkSilent { term: stamp, marks } => self.mark_silent(term, *stamp, marks),
            Command::UnmarkSilent {
                term: stamp,
                sessions,
            } => self.unmark_silent(term, *stamp, sessions),
            Command::RaiseFeatureLevel { level } => {
                self.enforcing_roles(cx, |state, cx| state.raise_feature_level(cx, *level))
            }
            Command::Access { change } => self.enforcing_roles(cx, |state, cx| {
                state.change_access(cx, &envelope.principal, change)
            }),
            // It is only ever kept for approvals. Without a rule there is nothing to do.
            Command::AskForMembers { .. } => Self::done(),
            Command::Decide { change, decision } => {
                self.decide(cx, term, envelope, *change, decision)
            }
            Command::MemberKeys { keys } => self.record_keys(keys),
            Command::Elected { leader, votes } => self.record_election(term, *leader, votes),
            Command::StartOperation { plan } => {
                self.start_operation(cx, envelope, plan, &OperationPacing::default())
            }
            Command::SteerOperation { operation, order } => {
                self.steer_operation(cx, envelope, *operation, *order)
            }
            Command::OfferSteps {
                session,
                node,
                labels,
                commands,
            } => {
                let (by, health) = (&envelope.principal, &NodeHealth::Unchecked);
                self.offer_steps(
                    cx,
                    by,
                    (*session, node),
                    (labels, commands),
                    (health, Revision::ZERO, 0),
                )
            }
            Command::ReportStep {
                session,
                operation,
                step,
                attempt,
                result,
            } => self.report_step(
                cx,
                envelope,
                *session,
                (*operation, *step, *attempt),
                result,
            ),
            Command::CreateShards { set, count, spec } => self.create_shards(cx, set, *count, spec),
            Command::SteerShards { order } => self.steer_shards(cx, order),
            Command::HostShards {
                session,
                set,
                loads,
            } => {
                // Or its replicas could never stand.
                let shards = format!("{set}/");
                self.allow(&envelope.principal, Action::Contend, Some(&shards))?;
                self.host_shards(cx, *session, set, loads)
            }
            Command::Shards(command) => self.execute_in(cx, envelope, command),
            Command::Operations(command) => self.execute_in(cx, envelope, command),
            Command::Names(command) => self.execute_in(cx, envelope, command),
            Command::Overload(command) => self.execute_in(cx, envelope, command),
            Command::Divergences(command) => self.execute_in(cx, envelope, command),
            Command::Audit(command) => self.execute_in(cx, envelope, command),
            Command::ShardMerged { session, shard } => self.merged_shard(cx, *session, shard),
        }
    }
}
