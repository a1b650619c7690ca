//! What operators order about operations: starting and steering them.

use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    OperationNumber, OperationOrder, OperationPlan, Principal, Revision, StepPlace, WallTime,
};

use super::{OPERATIONS_MAX, OVER_MAX, Operation, STEPS_MAX, Step, StepPhase, WORDS_MAX};
use crate::command::validate;
use crate::context::Context;
use crate::reply::{Outcome, Rejection, Reply};
use crate::state::State;

fn check_plan(plan: &OperationPlan) -> Result<(), Rejection> {
    validate::within(Quantity::Steps, plan.steps().count(), 1, STEPS_MAX)?;
    let limits = &plan.limits;
    let positive = [
        (Quantity::NodesAtOnce, limits.at_once),
        (Quantity::Tries, limits.tries),
        (
            Quantity::NodesPerLabel,
            limits.per_label.as_ref().map_or(1, |(_, most)| *most),
        ),
    ];
    for (what, found) in positive {
        if found == 0 {
            return Err(validate::beyond(what, found, Message::AtLeast { min: 1 }));
        }
    }
    for step in plan.steps() {
        if !step.arguments.is_empty() {
            validate::within(Quantity::StepArguments, step.arguments.len(), 1, WORDS_MAX)?;
        }
    }
    Ok(())
}

impl State {
    pub(crate) fn start_operation(
        &mut self,
        cx: &mut Context<'_>,
        by: &Principal,
        at: WallTime,
        plan: &OperationPlan,
    ) -> Outcome {
        check_plan(plan)?;
        let under_way = self.operations().filter(|(_, it)| !it.is_over).count();
        validate::at_most(Quantity::Operations, under_way + 1, OPERATIONS_MAX)?;
        let steps = plan.steps().map(|planned| {
            let mut step = Step::new();
            if let StepPlace::Node(node) = &planned.on {
                step.label = self.limit_label(plan, node).cloned();
            }
            step
        });
        let mut operation = Operation {
            by_node: Arc::default(),
            steps: steps.collect(),
            plan: Arc::new(plan.clone()),
            by: by.clone(),
            at,
            paused: None,
            undoes: false,
            is_over: false,
        };
        operation.index_nodes();
        let store = Arc::make_mut(&mut self.operations);
        store.last = store.last.next();
        let number = store.last;
        store.operations.insert(number, Arc::new(operation));
        let over = store.operations.iter().filter(|(_, it)| it.is_over);
        let over: Vec<_> = over.map(|(number, _)| *number).collect();
        for old in over.iter().rev().skip(OVER_MAX) {
            store.operations.remove(old);
        }
        self.touch_operations(cx);
        Ok(Reply::OperationStarted {
            revision: Revision::ZERO,
            number,
        })
    }

    pub(crate) fn steer_operation(
        &mut self,
        cx: &mut Context<'_>,
        by: &Principal,
        number: OperationNumber,
        order: OperationOrder,
    ) -> Outcome {
        let mut cleared = Vec::new();
        let paused = self.text(Message::PausedBy { user: by.clone() });
        let operation = self.operation_mut(number)?;
        match order {
            OperationOrder::Pause => operation.paused = Some(paused),
            OperationOrder::Resume => operation.paused = None,
            OperationOrder::Retry => {
                operation.paused = None;
                operation.steps.edit_all(|step| {
                    step.failed = 0;
                    if step.phase == StepPhase::Failed {
                        step.phase = StepPhase::Waiting;
                    }
                });
            }
            OperationOrder::Skip(at) => {
                validate::within(Quantity::Step, at as usize, 0, operation.steps.len() - 1)?;
                let mut step = operation.steps.edit(at as usize);
                if !matches!(step.phase, StepPhase::Waiting | StepPhase::Failed) {
                    return Err(Rejection::CannotSteer {
                        operation: number,
                        why: Message::StepNotSkippable { step: at }.into(),
                    });
                }
                step.phase = StepPhase::Skipped;
                cleared.extend(
                    step.node
                        .clone()
                        .filter(|_| std::mem::take(&mut step.drained)),
                );
                operation.paused = None;
            }
            OperationOrder::Abort => {
                let planned = operation.planned().zip(&operation.steps);
                let begun = planned.filter(|(_, step)| step.attempt > 0);
                let stages = begun.map(|((stage, _), _)| &operation.plan.stages[stage]);
                if let Some(stage) = stages.into_iter().find(|stage| stage.is_final) {
                    return Err(Rejection::CannotSteer {
                        operation: number,
                        why: Message::StageFinal {
                            stage: stage.name.clone(),
                        }
                        .into(),
                    });
                }
                operation.undoes = true;
                operation.paused = None;
                operation.steps.edit_all(|step| {
                    step.failed = 0;
                    step.phase = match step.phase {
                        StepPhase::Waiting | StepPhase::Clearing if step.attempt == 0 => {
                            let drained = std::mem::take(&mut step.drained);
                            cleared.extend(step.node.clone().filter(|_| drained));
                            StepPhase::Skipped
                        }
                        StepPhase::Skipped => StepPhase::Skipped,
                        StepPhase::Undone => StepPhase::Undone,
                        // All others have begun, and may have taken effect.
                        _ => StepPhase::Waiting,
                    };
                });
            }
        }
        for node in cleared {
            self.reopen(cx, &node);
        }
        self.touch_operations(cx);
        Self::done()
    }

    /// How many steps an order about an operation may change.
    pub(crate) fn steering_effort(&self, number: OperationNumber) -> usize {
        self.operations
            .operations
            .get(&number)
            .map_or(1, |it| it.steps.len())
    }
}
