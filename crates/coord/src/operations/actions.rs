//! What the scheduler may propose about operations, and the safety rules by which apply accepts it.
//!
//! Any action may be stale or wrong. Whatever is proposed, stages keep their order, the budget
//! holds, and a step is ordered only once its node has handed over.

use std::sync::Arc;

use quorate_text::{Message, StepEnd};
use quorate_types::{ClusterTime, FencingToken, OperationNumber, SessionId, StepPlace};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::operations::budget::{DisruptionBudget, Gate};
use crate::operations::roll_call::Purpose;
use crate::operations::{Operation, OperationReader, OperationWriter, StepPhase};

/// The time that an agent gives a command between SIGTERM and SIGKILL.
const STOP_MS: u64 = 10_000;

/// One step of a plan for operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationAction {
    /// The operation.
    pub operation: OperationNumber,
    /// Whether it was being undone when the plan was made.
    pub undoes: bool,
    /// What to do.
    pub kind: OperationActionKind,
}

/// A change of a step, by its position, or of the operation. Add variants at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationActionKind {
    /// Takes a waiting step's node, and has it hand over what it must.
    Begin(u32),
    /// Asks for what a clearing step needs next: a handover, or a roll call.
    HandOver(u32),
    /// Gives the order to the agent, once the node has handed over.
    Order(u32),
    /// Ends a step whose node is back.
    Finish(u32),
    /// Pauses the operation because of its failed steps.
    Pause,
    /// Ends the operation, whose steps are all over.
    End,
    /// A service's process was alive at this time, as its session's keep-alives show. Like a
    /// session's expiry, only the leader can know this. It needs no operation.
    Heard(SessionId, ClusterTime),
    /// Pauses the operation, whose first steps are done.
    PauseAfterCanary,
    /// Pauses the operation, whose deadline for progress has passed.
    PauseStalled,
}

impl OperationAction {
    /// Taking a node or giving it back visits its groups.
    pub(super) fn effort(&self, reader: OperationReader<'_>) -> usize {
        use OperationActionKind::{Begin, Finish, HandOver, Order};
        let (Begin(at) | HandOver(at) | Order(at) | Finish(at)) = self.kind else {
            return 1;
        };
        let operation = reader.operations.by_number.get(&self.operation);
        let Some(operation) = operation.filter(|operation| (at as usize) < operation.steps.len())
        else {
            return 1;
        };
        let node = reader.node_of_step(operation.planned_at(at as usize)).ok();
        let session = node.and_then(|node| reader.sessions.node(node)?.session);
        1 + operation.by_node.len() + session.map_or(0, |id| reader.groups.seat_size(id))
    }
}

impl Operation {
    /// The reason to pause, if a step has failed.
    pub(super) fn failure(&self) -> Option<Message> {
        let failed = self.steps.failed();
        let step = *failed.get_min()?;
        Some(Message::StepsFailed {
            step,
            node: self.steps[step].node.clone(),
            others: failed.len() - 1,
        })
    }

    /// Whether too many steps have failed, or nothing else is left in their stage.
    pub(super) fn is_stopped_by_failures(&self) -> bool {
        let failed = self.steps.failed();
        let mut left = self.steps.open().range(self.current_stage().0);
        failed.len() > self.plan.limits.failures as usize
            || !failed.is_empty() && left.all(|at| failed.contains(at))
    }

    pub(super) fn may_begin_steps(&self) -> bool {
        self.paused.is_none() && !self.progress.is_cancelled && !self.is_stopped_by_failures()
    }

    /// The phases of the canaries, unless the operation is past them. A skipped one is replaced.
    fn canaries(&self) -> Option<Vec<StepPhase>> {
        let progress = &self.progress;
        let canaries = progress.canaries.iter();
        let phases = canaries.map(|at| self.steps[*at as usize].phase);
        let kept = phases.filter(|phase| *phase != StepPhase::Skipped);
        (progress.pacing.canary > 0 && !progress.is_canary_over && !self.undoes)
            .then(|| kept.collect())
    }

    /// Whether a step has to wait for the pause after the canaries.
    pub(super) fn awaits_canary(&self, at: usize) -> bool {
        !self.progress.canaries.contains(&(at as u32))
            && (self.canaries())
                .is_some_and(|canaries| canaries.len() >= self.progress.pacing.canary as usize)
    }

    fn are_canaries_done(&self) -> bool {
        self.canaries().is_some_and(|phases| {
            let done = phases.iter().filter(|phase| **phase == StepPhase::Done);
            done.count() >= self.progress.pacing.canary as usize
        })
    }
}

impl OperationReader<'_> {
    /// Whether a clearing step's node has handed over, and cannot lead again.
    fn has_cleared_node(&self, operation: &Operation, at: usize) -> bool {
        let (planned, node) = (operation.planned_at(at), operation.steps[at].node.as_ref());
        node.is_some_and(|node| self.has_handed_over(&planned.after, node))
            && !self.lacks_drain(operation, at)
    }

    /// Whether a step has a roll call for this purpose, and enough nodes have answered it.
    fn has_answers(&self, number: OperationNumber, at: usize, purpose: Purpose) -> bool {
        let operation = &self.operations.by_number[&number];
        let step = &operation.steps[at];
        let call = (step.roll_call.as_ref()).filter(|_| step.calls_roll_for(purpose));
        call.is_some_and(|call| {
            let mut budget = DisruptionBudget::after_roll_call(*self, number, call);
            budget.admit(operation.planned_at(at)).is_ok()
        })
    }

    /// Whether the node of a step that was reported as done serves again.
    fn is_back(&self, operation: &Operation, at: usize) -> bool {
        let step = &operation.steps[at];
        let is_up = |node| {
            (self.sessions.session_of(node).is_some() || !step.returns)
                && self.nodes().outage_of(node).is_none()
                && !self.shard_reader().is_opening_copies(node)
        };
        // A step on a leader does not wait for a node that is known to be down: the budget counts
        // it.
        !self.awaits_keep_alives(step)
            && (!step.record.is_unsettled || step.node.as_ref().is_none_or(is_up))
    }
}

impl OperationWriter<'_> {
    /// Takes an action if its preconditions hold, and says whether they did.
    pub(super) fn apply_operation_action(
        &mut self,
        cx: &mut Context<'_>,
        action: &OperationAction,
    ) -> bool {
        use OperationActionKind as Kind;
        if let Kind::Heard(session, at) = action.kind {
            // No progress: a service that keeps crashing must not renew a deadline.
            let has_answered = self.answer_by_keep_alive(session, at);
            let is_taken = self.note_heard(cx, session, at) || has_answered;
            cx.changed |= is_taken;
            return is_taken;
        }
        let number = action.operation;
        let operation = self.operations.by_number.get(&number);
        let Some(operation) =
            operation.filter(|operation| !operation.is_over && operation.undoes == action.undoes)
        else {
            return false;
        };
        let is = |at: u32, phase| {
            (operation.steps.get(at as usize)).is_some_and(|step| step.phase == phase)
        };
        let is_taken = match action.kind {
            Kind::Begin(at) => {
                is(at, StepPhase::Waiting) && self.begin_step(cx, number, at as usize)
            }
            Kind::HandOver(at) => {
                // Asking again is no progress: the deadline runs on.
                let is_taken =
                    is(at, StepPhase::Clearing) && self.ask_next(cx, number, at as usize);
                if is_taken {
                    self.touch_operations(cx);
                }
                return is_taken;
            }
            Kind::Order(at) => {
                is(at, StepPhase::Clearing) && self.order_step(cx, number, at as usize)
            }
            Kind::Finish(at) => {
                is(at, StepPhase::Returning) && self.finish_step(cx, number, at as usize)
            }
            Kind::Pause | Kind::PauseAfterCanary | Kind::PauseStalled => {
                self.pause_for(cx, number, action.kind)
            }
            Kind::End if operation.steps.open().is_empty() => {
                self.end_operation(cx, number);
                true
            }
            Kind::End | Kind::Heard(..) => false,
        };
        let is_put_off = matches!(action.kind, Kind::Begin(at) | Kind::Order(at)
            if is_taken && self.operations.by_number[&number].steps[at as usize].record.was_put_off);
        if is_put_off {
            self.touch_operations(cx);
        } else if is_taken {
            self.note_advance(cx, number);
        }
        is_taken
    }

    fn pause_for(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        kind: OperationActionKind,
    ) -> bool {
        let operation = &self.operations.by_number[&number];
        let (progress, pacing) = (&operation.progress, &operation.progress.pacing);
        let why = match kind {
            OperationActionKind::PauseAfterCanary => {
                (operation.are_canaries_done()).then_some(Message::CanaryDone {
                    steps: pacing.canary,
                })
            }
            OperationActionKind::PauseStalled => (self.now.time.ms_since(progress.advanced_at)
                >= pacing.wait_max_ms)
                .then_some(Message::NoProgress {
                    ms: pacing.wait_max_ms,
                }),
            _ => operation.failure(),
        };
        let Some(why) = why.filter(|_| operation.paused.is_none()) else {
            return false;
        };
        let progress = &mut self.running_mut(number).progress;
        progress.is_held = kind == OperationActionKind::PauseAfterCanary;
        progress.is_canary_over |= progress.is_held;
        self.pause_operation(cx, number, why);
        true
    }

    fn begin_step(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let operation = Arc::clone(&self.operations.by_number[&number]);
        if !operation.may_begin_steps()
            || !operation.current_stage().0.contains(&at)
            || operation.awaits_canary(at)
        {
            return false;
        }
        let planned = operation.planned_at(at);
        let admitted = DisruptionBudget::new(self.reader(), number, Gate::Begin).admit(planned);
        let Ok(node) = admitted.cloned() else {
            return false;
        };
        let before = operation.steps[at].node.as_ref();
        if before.is_some_and(|other| *other != node) {
            // The step moves to another leader, whose agent knows nothing of it.
            self.give_back(cx, number, at);
            let record = &mut self.step_mut(number, at).record;
            (record.first_token, record.interruptions) = (FencingToken::ZERO, 0);
        }
        let progress = &mut self.running_mut(number).progress;
        if operation.canaries().is_some() {
            progress.canaries.insert(at as u32);
        }
        if matches!(planned.on, StepPlace::Leader(_)) {
            progress.leaders.insert(node.clone());
        }
        // A node that this operation works on again counts again.
        progress.excluded.remove(&node);
        let label = self.reader().limit_label(&operation.plan, &node).cloned();
        let wall = self.reader().estimated_wall();
        let mut step = self.step_mut(number, at);
        step.phase = StepPhase::Clearing;
        (step.node, step.label) = (Some(node.clone()), label);
        step.record.began = step.record.began.or(wall);
        drop(step);
        let needs_roll_call = self.reader().needs_roll_call(planned);
        if needs_roll_call && !self.reader().has_handed_over(&planned.after, &node) {
            // The successor may be one of the dead.
            self.call_roll(number, at, Purpose::HandOver, true);
            return true;
        }
        self.take_leadership(cx, number, at, &node);
        // The next action of the same plan must see that this node cannot lead.
        self.update_bars(cx);
        if needs_roll_call {
            self.call_roll(number, at, Purpose::Order, true);
        } else if self.reader().has_handed_over(&planned.after, &node) {
            self.give_order(number, at);
        }
        true
    }

    /// Takes a clearing step from its first roll call to its handover, and on to the second.
    fn ask_next(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let (reader, operation) = (self.reader(), &self.operations.by_number[&number]);
        let (planned, step) = (operation.planned_at(at), &operation.steps[at]);
        let is_asked = reader.needs_roll_call(planned) && operation.paused.is_none();
        let Some(node) = step.node.clone().filter(|_| is_asked) else {
            return self.ask_again(cx, number, at);
        };
        if step.calls_roll_for(Purpose::HandOver) {
            let has_answers = reader.has_answers(number, at, Purpose::HandOver);
            if has_answers {
                self.step_mut(number, at).roll_call = None;
                self.take_leadership(cx, number, at, &node);
            }
            return has_answers;
        }
        let is_ready = reader.has_cleared_node(operation, at)
            && (DisruptionBudget::new(reader, number, Gate::Order).admit(planned)).is_ok();
        match (is_ready, step.roll_call.is_some()) {
            (true, false) => self.call_roll(number, at, Purpose::Order, false),
            // The answers would be old by the time that the step can go on.
            (false, true) => self.step_mut(number, at).roll_call = None,
            _ => return self.ask_again(cx, number, at),
        }
        true
    }

    fn ask_again(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let operation = &self.operations.by_number[&number];
        if let Some(node) = operation.steps[at].node.clone()
            && operation.paused.is_none()
            && self.reader().lacks_drain(operation, at)
        {
            self.take_leadership(cx, number, at, &node);
            return true;
        }
        let group = self.reader().stalled_handover(operation, at);
        let name = group.map(|group| group.key.name.clone());
        name.is_some_and(|name| self.group_writer().hand_over(cx, &name, None))
    }

    fn order_step(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let operation = &self.operations.by_number[&number];
        let planned = operation.planned_at(at);
        let Some(node) = &operation.steps[at].node else {
            return false;
        };
        let is_undrained = operation.steps[at].calls_roll_for(Purpose::HandOver);
        let is_clear = self.reader().has_cleared_node(operation, at);
        // A paused operation must not go on with handovers that fail.
        if !is_clear && !is_undrained && operation.paused.is_none() {
            return false;
        }
        let mut budget = DisruptionBudget::new(self.reader(), number, Gate::Order);
        if operation.paused.is_none() && budget.admit(planned).ok() == Some(node) {
            let has_evidence = !self.reader().needs_roll_call(planned)
                || self.reader().has_answers(number, at, Purpose::Order);
            if has_evidence {
                self.give_order(number, at);
            }
            return has_evidence;
        }
        // Followers are often unhealthy for a while after a handover. Taking it back would cause
        // another.
        let is_early = (operation.steps[at].roll_call.as_ref()).is_some_and(|call| call.is_first);
        if operation.paused.is_none() && !is_early && budget.awaits_only_health(node) {
            return false;
        }
        // A node that has to wait is more useful if it may lead.
        let mut step = self.step_mut(number, at);
        (step.phase, step.record.was_put_off) = (StepPhase::Waiting, true);
        let is_untouched = !step.record.is_unsettled;
        drop(step);
        if is_untouched {
            self.give_back(cx, number, at);
        }
        true
    }

    /// Orders a step that the budget has just admitted.
    fn give_order(&mut self, number: OperationNumber, at: usize) {
        let operation = &self.operations.by_number[&number];
        let node = operation.steps[at].node.as_ref().expect("it has begun");
        let agent = self.nodes().trusted_agent(node);
        let agent = agent.expect("it was admitted").session;
        let (planned, undoes) = (operation.planned_at(at), operation.undoes);
        let is_on_node = matches!(planned.on, StepPlace::Node(_));
        let session = self.sessions.session_of(node);
        let token = FencingToken(self.now.revision_next().0);
        let mut step = self.step_mut(number, at);
        step.attempt += 1;
        step.phase = StepPhase::Ordered {
            session: agent,
            token,
            undoes,
        };
        step.returns |= is_on_node && session.is_some();
        let record = &mut step.record;
        (record.is_unsettled, record.had_failed) = (is_on_node, false);
        record.was_put_off = false;
        if record.first_token == FencingToken::ZERO {
            record.first_token = token;
        }
    }

    fn finish_step(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let operation = &self.operations.by_number[&number];
        if !self.reader().is_back(operation, at) {
            return false;
        }
        self.begin_probation(number, at);
        let now = self.now.time;
        let operation = self.running_mut(number);
        operation.progress.finished_at = Some(now);
        let phase = if operation.undoes {
            StepPhase::Undone
        } else {
            StepPhase::Done
        };
        self.close_step(cx, number, at, phase);
        true
    }

    /// Keeps a step's node in the budget while its command is stopped, and for at least `least_ms`.
    pub(super) fn note_stopping(&mut self, number: OperationNumber, at: usize, least_ms: u64) {
        let until = self.now.time.plus_ms(least_ms.max(STOP_MS) * 5 / 4);
        let operation = self.running_mut(number);
        let node = operation.steps[at].node.clone().expect("it was ordered");
        operation.progress.stopping.insert(node, until);
    }

    /// Call it before an operator takes a step's order away, if it has one. What the command has
    /// begun may yet take the node down.
    pub(super) fn note_order_withdrawn(&mut self, number: OperationNumber, at: usize) {
        let phase = self.operations.by_number[&number].steps[at].phase;
        if let StepPhase::Ordered { session, .. } = phase {
            // An agent that is cut off stops the command within a TTL.
            let agent = self.sessions.get(session);
            self.note_stopping(number, at, agent.map_or(0, |agent| agent.ttl_ms));
        }
    }

    /// Ends a step, and its claim to its node.
    pub(super) fn close_step(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        at: usize,
        phase: StepPhase,
    ) {
        self.note_order_withdrawn(number, at);
        let mut step = self.step_mut(number, at);
        let was_taken = step.record.is_unsettled;
        let is_news = step.attempt > 0 && step.phase != phase;
        (step.phase, step.record.is_unsettled) = (phase, false);
        drop(step);
        if is_news {
            let end = match phase {
                StepPhase::Done => StepEnd::Done,
                StepPhase::Undone => StepEnd::Undone,
                _ => StepEnd::Skipped,
            };
            self.operations.note_step(cx, number, at, end);
        }
        if was_taken {
            self.groups.reconsider_handovers();
        }
        self.give_back(cx, number, at);
    }
}
