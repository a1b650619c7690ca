//! What the scheduler may propose about operations, and the safety rules by which apply accepts it.
//!
//! Any action may be stale or wrong. Whatever is proposed, stages keep their order, the budget
//! holds, and a step is ordered only once its node has handed over.

use std::sync::Arc;

use quorate_text::Message;
use quorate_types::{
    FencingToken, GroupName, NodeAdmission, NodeName, OperationNumber, Phase, StepCondition,
    TransferMode,
};
use serde::{Deserialize, Serialize};

use super::budget::DisruptionBudget;
use super::{Operation, StepPhase};
use crate::context::Context;
use crate::groups::group::Group;
use crate::state::State;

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
    /// Asks again for the handover of a group that the step's node is not to lead.
    HandOver(u32),
    /// Gives the order to the agent, once the node has handed over.
    Order(u32),
    /// Ends a step whose node is back.
    Finish(u32),
    /// Pauses the operation because of its failed steps.
    Pause,
    /// Ends the operation, whose steps are all over.
    End,
}

impl OperationAction {
    pub(super) fn size_bytes(&self) -> usize {
        size_of_val(self)
    }

    /// Taking a node or giving it back visits its groups.
    pub(super) fn effort(&self, state: &State) -> usize {
        let (OperationActionKind::Begin(at) | OperationActionKind::Finish(at)) = self.kind else {
            return 1;
        };
        let operation = state.operations.operations.get(&self.operation);
        let Some(operation) = operation.filter(|it| (at as usize) < it.steps.len()) else {
            return 1;
        };
        let node = state.node_of_step(operation.planned_at(at as usize)).ok();
        let session = node.and_then(|node| state.node(node)?.session);
        1 + operation.by_node.len() + session.map_or(0, |it| state.seat_size(it))
    }
}

impl Operation {
    /// The reason to pause, if too many steps have failed or nothing else is left.
    fn failure(&self) -> Option<Message> {
        let failed = self.steps.failed();
        let step = *failed.get_min()?;
        let is_stuck = failed.len() == self.steps.open().len();
        (is_stuck || failed.len() > self.plan.limits.failures as usize).then(|| {
            Message::StepsFailed {
                step,
                node: self.steps[step].node.clone(),
                others: failed.len() - 1,
            }
        })
    }

    pub(super) fn may_begin_steps(&self) -> bool {
        self.paused.is_none() && self.failure().is_none()
    }
}

impl State {
    /// Takes an action if its preconditions hold, and says whether they did.
    pub(super) fn apply_operation_action(
        &mut self,
        cx: &mut Context<'_>,
        action: &OperationAction,
    ) -> bool {
        use OperationActionKind as Kind;
        let number = action.operation;
        let operation = self.operations.operations.get(&number);
        let Some(operation) = operation.filter(|it| !it.is_over && it.undoes == action.undoes)
        else {
            return false;
        };
        let is = |at: u32, phase| {
            operation
                .steps
                .get(at as usize)
                .is_some_and(|it| it.phase == phase)
        };
        let is_taken = match action.kind {
            Kind::Begin(at) => {
                is(at, StepPhase::Waiting) && self.begin_step(cx, number, at as usize)
            }
            Kind::HandOver(at) => {
                is(at, StepPhase::Clearing) && {
                    let group = self
                        .stalled_handover(operation, at as usize)
                        .map(|it| it.key.name.clone());
                    group.is_some_and(|it| {
                        self.transfer(cx, &it, None, TransferMode::Handover).is_ok()
                    })
                }
            }
            Kind::Order(at) => is(at, StepPhase::Clearing) && self.order_step(number, at as usize),
            Kind::Finish(at) => {
                is(at, StepPhase::Returning) && self.finish_step(cx, number, at as usize)
            }
            Kind::Pause => match operation.failure().filter(|_| operation.paused.is_none()) {
                Some(why) => {
                    self.pause_operation(cx, number, why);
                    true
                }
                None => false,
            },
            Kind::End if operation.steps.open().is_empty() => {
                self.end_operation(cx, number);
                true
            }
            Kind::End => false,
        };
        if is_taken {
            self.touch_operations(cx);
        }
        is_taken
    }

    fn begin_step(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let operation = Arc::clone(&self.operations.operations[&number]);
        if !operation.may_begin_steps() || !operation.current_stage().0.contains(&at) {
            return false;
        }
        let planned = operation.planned_at(at);
        let Ok(node) = DisruptionBudget::new(self, &operation)
            .admit(planned)
            .cloned()
        else {
            return false;
        };
        let condition = if operation.undoes {
            &StepCondition::Nothing
        } else {
            &planned.after
        };
        let live = self
            .node(&node)
            .filter(|it| it.session.is_some())
            .map(|it| it.admission);
        let drains = *condition == StepCondition::Drained && live == Some(NodeAdmission::Open);
        let label = self.limit_label(&operation.plan, &node).cloned();
        {
            let mut step = self.step_mut(number, at);
            step.phase = StepPhase::Clearing;
            step.node = Some(node.clone());
            step.label = label;
            step.returns |= live.is_some();
            step.drained |= drains;
        }
        if drains {
            self.admit_node(cx, &node, NodeAdmission::Draining)
                .expect("a live node can be drained");
        }
        if let StepCondition::Follows(group) = condition
            && self.held_by(group, &node).is_some()
        {
            // A group that cannot move keeps the step waiting.
            let _ = self.transfer(cx, group, None, TransferMode::Handover);
        }
        self.order_step(number, at);
        true
    }

    fn held_by(&self, group: &GroupName, node: &NodeName) -> Option<&Group> {
        let group = self.group(group)?;
        (group.tenure.as_ref()?.node.as_ref() == Some(node)).then_some(group)
    }

    /// The group that a clearing step waits for, if no handover of it is pending: the holder
    /// declined, or was elected again before the step was ordered.
    pub(super) fn stalled_handover(&self, operation: &Operation, at: usize) -> Option<&Group> {
        let StepCondition::Follows(group) = &operation.planned_at(at).after else {
            return None;
        };
        let group = self.held_by(group, operation.steps[at].node.as_ref()?)?;
        (operation.paused.is_none() && group.phase == Phase::Active && group.pending.is_none())
            .then_some(group)
    }

    fn order_step(&mut self, number: OperationNumber, at: usize) -> bool {
        let operation = &self.operations.operations[&number];
        let (planned, undoes) = (operation.planned_at(at), operation.undoes);
        let Some(node) = &operation.steps[at].node else {
            return false;
        };
        let has_handed_over = match &planned.after {
            StepCondition::Nothing => true,
            StepCondition::Drained => self.node(node).is_none_or(|it| it.load.tenures == 0),
            StepCondition::Follows(group) => self.held_by(group, node).is_none(),
        };
        if !has_handed_over && !undoes {
            return false;
        }
        let is_in_place = self.node_of_step(planned).ok() == Some(node);
        let session = self
            .trusted_agent(node)
            .filter(|_| is_in_place)
            .map(|it| it.session);
        let token = FencingToken(self.revision_next().0);
        let mut step = self.step_mut(number, at);
        step.attempt += u32::from(session.is_some());
        step.phase = session.map_or(StepPhase::Waiting, |session| StepPhase::Ordered {
            session,
            token,
            undoes,
        });
        true
    }

    fn finish_step(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) -> bool {
        let step = &self.operations.operations[&number].steps[at];
        let session = step.node.as_ref().and_then(|it| self.node(it)?.session);
        if step.returns && session.is_none() {
            return false;
        }
        if let Some(node) = step.node.clone().filter(|_| step.drained) {
            self.reopen(cx, &node);
        }
        let mut step = self.step_mut(number, at);
        (step.phase, step.drained) = (StepPhase::Done, false);
        true
    }

    /// Takes orders back from agents whose session ended, or whose node stopped leading the step's
    /// group. This cannot wait for the scheduler: a deposed leader's report must not count.
    pub(crate) fn revoke_stale_orders(&mut self, cx: &mut Context<'_>) {
        if !std::mem::take(&mut cx.drives) && cx.moved.is_empty() {
            return;
        }
        let mut stale = Vec::new();
        for (number, operation) in self.running_operations() {
            for (at, step) in operation.steps.under_way() {
                // A revoked agent may work until its session is over.
                if let StepPhase::Ordered { session, .. } = step.phase
                    && (self.session(session).is_none()
                        || self.node_of_step(operation.planned_at(at)).ok() != step.node.as_ref())
                {
                    stale.push((number, at));
                }
            }
        }
        for (number, at) in stale {
            self.step_mut(number, at).phase = StepPhase::Waiting;
            self.touch_operations(cx);
        }
    }
}
