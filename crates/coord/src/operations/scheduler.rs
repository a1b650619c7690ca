//! Plans which steps are next, and tells why the others wait. It runs outside apply, so it can
//! change without a feature level.

use quorate_types::OperationNumber;

use super::actions::{OperationAction, OperationActionKind as Kind};
use super::budget::{DisruptionBudget, Obstacle};
use super::{Operation, StepPhase};
use crate::plan::Draft;
use crate::state::State;

/// Most steps of one operation that one plan begins.
const BEGUN_MAX: usize = 64;

impl State {
    pub(crate) fn plan_operation_actions(&self) -> Draft<OperationAction> {
        let mut draft = Draft::new(self, Self::apply_operation_action);
        for (number, operation) in self.running_operations() {
            schedule(&mut draft, number, operation);
        }
        draft
    }

    /// Why each step of an operation has not begun, for people.
    #[must_use]
    pub fn steps_wait_for(&self, number: OperationNumber) -> Vec<Option<String>> {
        let Some(operation) = self.operations.operations.get(&number) else {
            return Vec::new();
        };
        let mut budget = DisruptionBudget::new(self, operation);
        let (stage, _) = operation.current_stage();
        let steps = operation.plan.steps().zip(&operation.steps).enumerate();
        let waits = steps.map(|(at, (planned, step))| match step.phase {
            StepPhase::Clearing => Some("its node hands over what it leads".into()),
            StepPhase::Returning => Some("its node is to come back".into()),
            StepPhase::Waiting if at >= stage.end && !operation.undoes => {
                Some("the stage before is not done".into())
            }
            StepPhase::Waiting => budget.admit(planned).err().map(|it| explain(it, &budget)),
            _ => None,
        });
        waits.collect()
    }
}

fn schedule(draft: &mut Draft<OperationAction>, number: OperationNumber, operation: &Operation) {
    let action = |kind| OperationAction {
        operation: number,
        undoes: operation.undoes,
        kind,
    };
    for (at, step) in operation.steps.under_way() {
        if step.phase == StepPhase::Returning {
            draft.propose(action(Kind::Finish(at as u32)));
        } else if step.phase == StepPhase::Clearing
            && !draft.propose(action(Kind::Order(at as u32)))
            && let Some(group) = draft.state.stalled_handover(operation, at)
        {
            // Asking at once would loop with a holder that declines.
            let due = group.calm_until;
            if due <= draft.state.cluster_time {
                draft.propose(action(Kind::HandOver(at as u32)));
            } else {
                draft.wake_by(due);
            }
        }
    }
    if draft.propose(action(Kind::End)) || draft.propose(action(Kind::Pause)) {
        return;
    }
    for _ in 0..BEGUN_MAX {
        let next = next_step(&draft.state, number);
        if !next.is_some_and(|at| draft.propose(action(Kind::Begin(at as u32)))) {
            return;
        }
    }
}

/// The first waiting step of the current stage that the budget admits; while undoing, the last.
fn next_step(state: &State, number: OperationNumber) -> Option<usize> {
    let operation = &state.operations.operations[&number];
    let mut budget = DisruptionBudget::new(state, operation);
    if !operation.may_begin_steps() || budget.is_exhausted() {
        return None;
    }
    let (stage, planned) = operation.current_stage();
    let mut steps = stage.zip(planned).filter(|(at, planned)| {
        operation.steps[*at].phase == StepPhase::Waiting && budget.admit(planned).is_ok()
    });
    let next = if operation.undoes {
        steps.next_back()
    } else {
        steps.next()
    };
    next.map(|(at, _)| at)
}

fn explain(obstacle: Obstacle<'_>, budget: &DisruptionBudget<'_>) -> String {
    match obstacle {
        Obstacle::NoLeader(group) => format!("nobody leads group {group:?}"),
        Obstacle::NoAgent(node) => format!("no agent works on node {node:?}"),
        Obstacle::UnknownCommand(node, run) => {
            format!("the agent of node {node:?} knows no {run:?}")
        }
        Obstacle::NodeBusy(node, other) => format!("operation {other} works on node {node:?}"),
        Obstacle::Exhausted => {
            let names = budget.taken.iter().take(3).map(|name| format!("{name:?}"));
            let names = names.collect::<Vec<_>>().join(", ");
            format!("{} nodes are busy or away: {names}", budget.taken.len())
        }
        Obstacle::LabelExhausted(label, value) => format!(
            "a node with {label}={} is busy or away",
            value.unwrap_or("-")
        ),
        Obstacle::Strands {
            group, needed: 1, ..
        } => format!("group {group:?} would have no other contender"),
        Obstacle::Strands {
            group,
            needed,
            able,
        } => format!("shard {group:?} needs {needed} others that can lead, and has {able}"),
    }
}
