//! Keeps a command until it has its approvals, and then executes it.
//!
//! The last approval makes the change in its own entry, with the same checks as if it had been
//! ordered then. A change of the members is not part of this state: the server that sent the last
//! approval makes it.

use std::collections::BTreeSet;

use quorate_text::Quantity;
use quorate_types::{Action, ApprovalRule, ChangeNumber, REASON_BYTES_MAX, Revision, Term};

use crate::access::EVERYWHERE;
use crate::access::approvals::{AskedChange, Decision, Override, WaitingChange};
use crate::audit::details::check_commands_are_shown;
use crate::command::subjects::Steered;
use crate::command::{Command, Envelope, RequestKey, validate};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, Reply, done};
use crate::state::State;

impl State {
    /// Executes a command, or if it needs approvals, keeps it until it has them.
    pub(super) fn execute_or_ask(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
    ) -> Outcome {
        match self.policy().approvals_for(envelope) {
            Some(needed) => self.ask(cx, term, envelope, needed),
            None => self.execute_first(cx, term, envelope),
        }
    }

    /// Executes a command ahead of those that wait, and drops the ones whose effect that changes.
    fn execute_first(&mut self, cx: &mut Context<'_>, term: Term, envelope: &Envelope) -> Outcome {
        let reply = self.execute(cx, term, envelope)?;
        if let Some(steered) = Steered::moved_on_by(&envelope.command) {
            self.access.drop_waiting_orders(self.now(), steered);
        }
        Ok(reply)
    }

    fn ask(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
        (action, on, rule): (Action, String, ApprovalRule),
    ) -> Outcome {
        let change = match &envelope.command {
            Command::AskForMembers {
                action,
                what,
                change,
            } => AskedChange::Members {
                action: *action,
                what: what.clone(),
                change: change.clone(),
            },
            command => {
                // What would be refused in the end is refused at once.
                if self.has(Rule::ApprovalsShowCommands) {
                    check_commands_are_shown(command)?;
                }
                let mut events = Vec::new();
                let mut trial = self.clone();
                trial.execute(&mut Context::new(&mut events), term, envelope)?;
                AskedChange::Command(Box::new(command.clone()))
            }
        };
        let now = self.cluster_time;
        let (policy, waiting) = (self.policy(), self.access.waiting_changes(now));
        let lapsed =
            waiting.filter(|(number, waiting)| policy.has_lapsed(*number, waiting, envelope.wall));
        let lapsed: BTreeSet<_> = lapsed.map(|(number, _)| number).collect();
        let basis = self
            .has(Rule::ApprovalsLapse)
            .then(|| policy.basis_of(&change));
        let waiting = WaitingChange {
            change,
            action,
            on,
            by: envelope.principal.clone(),
            asked_at: envelope.wall,
            until: now.plus_ms(rule.within_ms),
            rule,
            approved_by: BTreeSet::new(),
        };
        let (number, missing) = self
            .access
            .add_waiting(self.now(), cx, waiting, basis, &lapsed)?;
        Err(Rejection::NeedsApproval {
            change: number,
            missing,
            from: rule.from,
        })
    }

    pub(super) fn decide(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
        number: ChangeNumber,
        decision: &Decision,
    ) -> Outcome {
        let caller = &envelope.principal;
        let waiting = self.access.waiting_change(number);
        let waiting = waiting.filter(|waiting| waiting.until > self.cluster_time);
        let mut waiting = waiting
            .filter(|waiting| !self.policy().has_lapsed(number, waiting, envelope.wall))
            .ok_or(Rejection::UnknownChange { change: number })?
            .clone();
        match decision {
            Decision::Approve => {
                if waiting.by == *caller {
                    return Err(Rejection::OwnChange { change: number });
                }
                waiting.rule = self.policy().current_rule(&waiting);
                if let AskedChange::Command(command) = &waiting.change {
                    // A node that is to be drained may have begun to host another team's set.
                    waiting.on = self.policy().approval_scope(command).unwrap_or(waiting.on);
                }
                self.policy().may_approve(caller, &waiting)?;
                waiting.approved_by.insert(caller.clone());
                let valid = self.policy().valid_approvers(&waiting);
                let missing = waiting.missing(valid.len());
                if missing == 0 {
                    if self.has(Rule::ApprovalsLapse) {
                        waiting.approved_by = valid;
                    }
                    return self.make(cx, term, envelope, number, waiting, decision);
                }
                self.access.approvals_mut().replace(number, waiting);
                cx.changed = true;
                Ok(Reply::Decided {
                    revision: Revision::ZERO,
                    missing,
                    members: None,
                })
            }
            Decision::Reject => {
                if waiting.by != *caller {
                    self.policy().may_approve(caller, &waiting)?;
                }
                self.access.approvals_mut().remove(number);
                cx.changed = true;
                done()
            }
            Decision::Override { reason } => {
                self.roles()
                    .allow(caller, Action::ChangeAccess, EVERYWHERE)?;
                let reason = reason.trim();
                validate::within(Quantity::ReasonSize, reason.len(), 1, REASON_BYTES_MAX)?;
                let made = Override {
                    number,
                    what: self.now().text(waiting.change.describe()),
                    asked_by: waiting.by.clone(),
                    by: caller.clone(),
                    reason: reason.to_owned(),
                    at: envelope.wall,
                };
                let outcome = self.make(cx, term, envelope, number, waiting, decision)?;
                self.access.approvals_mut().add_override(made);
                Ok(outcome)
            }
        }
    }

    /// Makes a change that has its approvals, by the rights that its caller has by then. If it is
    /// refused, it goes on waiting.
    fn make(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
        number: ChangeNumber,
        waiting: WaitingChange,
        decision: &Decision,
    ) -> Outcome {
        let made = (cx.notes.was_on || self.has(Rule::AuditAttribution))
            .then(|| self.audit_reader().approved(number, &waiting, decision));
        let members = match waiting.change {
            AskedChange::Members { action, change, .. } => {
                self.roles().allow(&waiting.by, action, EVERYWHERE)?;
                Some(change)
            }
            AskedChange::Command(mut command) => {
                if let Command::Auth { caller, .. } | Command::RevokeLease { caller, .. } =
                    &mut *command
                    && let Some(caller) = caller
                {
                    caller.auth_revision = self.auth.revision();
                }
                let asked = Envelope {
                    principal: waiting.by,
                    request: RequestKey::Unkeyed,
                    trace: envelope.trace,
                    wall: envelope.wall,
                    cluster_time: envelope.cluster_time,
                    contract: envelope.contract,
                    command: *command,
                };
                self.policy().authorize(&asked)?;
                self.execute_first(cx, term, &asked)?;
                None
            }
        };
        self.access.approvals_mut().remove(number);
        cx.changed = true;
        cx.notes.made = made;
        Ok(Reply::Decided {
            revision: Revision::ZERO,
            missing: 0,
            members,
        })
    }
}
