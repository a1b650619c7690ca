//! The orders that agents have, their reports, and orders that are taken back.

use quorate_text::{Message, StepEnd};
use quorate_types::{
    FencingToken, OperationNumber, SessionId, SessionKey, StepCondition, StepOrder, StepOutcome,
    StepReport, StepResult,
};

use crate::command::Envelope;
use crate::context::Context;
use crate::level::Rule;
use crate::operations::budget::may_restart;
use crate::operations::progress::StepRecord;
use crate::operations::{Operation, OperationReader, OperationStore, OperationWriter, StepPhase};
use crate::reply::{Outcome, Rejection, done};

/// Most bytes that are kept of each text from an agent.
const TEXT_BYTES_MAX: usize = 512;
/// Larger operations keep only the output of failed attempts, because the state is in memory.
const STEPS_WITH_OUTPUT_MAX: usize = 1_000;
/// A step fails after losing this many agents or leaders in a row: it may be what takes them down.
pub(super) const INTERRUPTIONS_MAX: u32 = 3;

/// An order: the operation, the step's position, and the attempt.
type OrderKey = (OperationNumber, u32, u32);

pub(super) fn head(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

fn tail(text: &str) -> String {
    text[text.ceil_char_boundary(text.len().saturating_sub(TEXT_BYTES_MAX))..].to_owned()
}

impl OperationStore {
    /// What a session's agent is to do, with each step's history.
    pub fn orders_with_records(
        &self,
        session: SessionId,
    ) -> impl Iterator<Item = (StepOrder, &StepRecord)> {
        self.running().flat_map(move |(number, operation)| {
            operation.steps.under_way().filter_map(move |(at, step)| {
                let StepPhase::Ordered {
                    session: by,
                    token,
                    undoes,
                } = step.phase
                else {
                    return None;
                };
                let planned = (by == session).then(|| operation.planned_at(at))?;
                let order = StepOrder {
                    operation: number,
                    step: u32::try_from(at).expect("at most STEPS_MAX"),
                    attempt: step.attempt,
                    token,
                    run: planned.run.clone(),
                    arguments: planned.arguments.clone(),
                    undoes,
                    is_repeated: step.attempt > 1,
                };
                Some((order, &step.record))
            })
        })
    }

    /// What had to hold before one of this store's orders.
    #[must_use]
    pub fn condition_of(&self, order: &StepOrder) -> &StepCondition {
        let operation = &self.by_number[&order.operation];
        &operation.planned_at(order.step as usize).after
    }

    /// What a session's agent is to do.
    #[must_use]
    pub fn orders_for(&self, session: SessionId) -> Vec<StepOrder> {
        let orders = self.orders_with_records(session);
        orders.map(|(order, _)| order).collect()
    }

    /// Tells the audit log how an attempt or a step has ended.
    pub(super) fn note_step(
        &self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        at: usize,
        end: StepEnd,
    ) {
        let operation = &self.by_number[&number];
        let node = operation.steps[at].node.clone();
        let what = Message::StepEnded {
            operation: number,
            title: operation.plan.title.clone(),
            step: u32::try_from(at).expect("at most STEPS_MAX"),
            node: node.clone(),
            end,
            undoes: operation.undoes,
        };
        cx.notes.add_step(number, node, what);
    }
}

impl OperationReader<'_> {
    /// Whether a step's node leads the group that it has to lead, and not one that it must follow.
    /// A barred node is still elected if only it has the newest data.
    pub(super) fn is_in_place(&self, operation: &Operation, at: usize) -> bool {
        let (planned, node) = (operation.planned_at(at), operation.steps[at].node.as_ref());
        self.node_of_step(planned).ok() == node
            && !matches!((&planned.after, node), (StepCondition::Follows(group), Some(node)) if self.held_by(group, node).is_some())
    }
}

impl OperationWriter<'_> {
    /// Checks that a session has this order.
    fn check_order(
        &mut self,
        session: SessionKey,
        (number, at, attempt): OrderKey,
    ) -> Result<(), Rejection> {
        self.sessions.unrevoked(session)?;
        let step = self.operation_mut(number)?.steps.get(at as usize);
        let step = step.filter(|step| {
            step.attempt == attempt
                && matches!(step.phase, StepPhase::Ordered { session: by, .. } if by == session.id)
        });
        step.map(drop).ok_or(Rejection::StaleStep {
            operation: number,
            step: at,
        })
    }

    pub(crate) fn report_step(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        session: SessionKey,
        order: OrderKey,
        result: &StepResult,
    ) -> Outcome {
        let outcome = match result {
            StepResult::Running(said) => {
                self.check_order(session, order)?;
                self.step_mut(order.0, order.1 as usize).said = head(said);
                cx.changed = true;
                return done();
            }
            StepResult::Done => StepOutcome::Done,
            StepResult::Failed(why) => StepOutcome::Failed(why.clone()),
        };
        self.end_step(cx, envelope, session, order, &outcome.into())
    }

    pub(super) fn end_step(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        session: SessionKey,
        order: OrderKey,
        report: &StepReport,
    ) -> Outcome {
        self.check_order(session, order)?;
        self.note_clocks(envelope);
        let (number, at) = (order.0, order.1 as usize);
        let operation = &self.operations.by_number[&number];
        let tries = operation.plan.limits.tries;
        let is_small = operation.steps.len() <= STEPS_WITH_OUTPUT_MAX;
        let undoes = operation.undoes;
        let awaits_node = self.now.has(Rule::StepAwaitsNode);
        let has_records = self.now.has(Rule::StepRecords);
        let (now, wall) = (self.now.time, self.reader().estimated_wall());
        // Work inside a process can kill it too, which a health command would show at once. A
        // process that is its own agent proves with its report that it lives.
        let in_doubt = (operation.steps[at].node.clone())
            .filter(|node| {
                may_restart(operation.planned_at(at)) || !self.nodes().facts(node).passes_health
            })
            .filter(|node| self.sessions.session_of(node) != Some(session.id));
        if let Some(node) = in_doubt {
            self.doubt_sessions(&node, now);
        }
        let mut step = self.step_mut(number, at);
        let end = match &report.outcome {
            StepOutcome::Done => {
                step.said = String::new();
                step.phase = if undoes && !awaits_node {
                    StepPhase::Undone
                } else {
                    StepPhase::Returning
                };
                match (awaits_node, undoes) {
                    (true, _) => StepEnd::Reported,
                    (false, true) => StepEnd::Undone,
                    (false, false) => StepEnd::Done,
                }
            }
            StepOutcome::Failed(why) | StepOutcome::NeedsOperator(why) => {
                step.said = head(why);
                step.failed += 1;
                let may_retry =
                    step.failed < tries && matches!(report.outcome, StepOutcome::Failed(_));
                step.phase = if may_retry {
                    StepPhase::Waiting
                } else {
                    StepPhase::Failed
                };
                // The reason may quote a secret, and the audit log is permanent.
                StepEnd::Failed(if has_records {
                    String::new()
                } else {
                    step.said.clone()
                })
            }
        };
        if has_records {
            let keeps_output = is_small || report.outcome != StepOutcome::Done;
            let kept = |text| tail(if keeps_output { text } else { "" });
            let record = &mut step.record;
            (record.stdout, record.stderr) = (kept(&report.stdout), kept(&report.stderr));
            (record.ended, record.reported_at, record.interruptions) = (wall, now, 0);
            record.revocations = 0;
            record.is_in_doubt = matches!(report.outcome, StepOutcome::NeedsOperator(_));
        }
        let phase = step.phase;
        drop(step);
        self.operations.note_step(cx, number, at, end);
        if phase == StepPhase::Undone {
            self.give_back(cx, number, at);
        }
        self.skip_if_cancelled(cx, number, at);
        self.note_advance(cx, number);
        done()
    }

    /// Takes orders back from agents whose session ended, or whose node's role in the step's group
    /// changed. This cannot wait for the scheduler: a deposed leader's report must not count.
    pub(crate) fn revoke_stale_orders(&mut self, cx: &mut Context<'_>) {
        if !cx.drives && cx.moved.is_empty() {
            return;
        }
        let mut stale = Vec::new();
        for (number, operation) in self.operations.running() {
            for (at, step) in operation.steps.under_way() {
                if let StepPhase::Ordered { session, .. } = step.phase {
                    // A revoked agent may work until its session is over.
                    let is_interrupted = self.sessions.get(session).is_none();
                    let planned = operation.planned_at(at);
                    let lacks_role = |node| !self.nodes().may_run(session, node, planned);
                    let has_moved = !self.reader().is_in_place(operation, at)
                        || !is_interrupted && step.node.as_ref().is_some_and(lacks_role);
                    if is_interrupted || has_moved {
                        stale.push((number, at, has_moved));
                    }
                }
            }
        }
        for (number, at, has_moved) in stale {
            if has_moved {
                // The command may be what deposed its node. Its health takes time to show that.
                self.note_stopping(number, at, 0);
            }
            let mut step = self.step_mut(number, at);
            if has_moved {
                // The command may end in the wrong role, so the agent's journal must not count.
                (step.record.first_token, step.record.interruptions) = (FencingToken::ZERO, 0);
            } else {
                step.record.interruptions += 1;
            }
            step.record.revocations += 1;
            step.record.is_in_doubt = true;
            let has_failed = step.record.revocations >= INTERRUPTIONS_MAX;
            step.phase = if has_failed {
                StepPhase::Failed
            } else {
                StepPhase::Waiting
            };
            drop(step);
            self.operations
                .note_step(cx, number, at, StepEnd::Interrupted);
            if has_failed {
                self.operations
                    .note_step(cx, number, at, StepEnd::Failed(String::new()));
            }
            self.skip_if_cancelled(cx, number, at);
            self.note_advance(cx, number);
        }
        if std::mem::take(&mut cx.drives) {
            self.update_bars(cx);
        }
    }
}
