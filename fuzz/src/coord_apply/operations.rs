//! Generates commands about operations and their agents.

use quorate_coord::Command;
use quorate_types::{
    NodeName, OperationLimits, OperationNumber, OperationOrder, OperationPlan, OperationStage,
    OperationStep, SessionKey, StepCondition, StepPlace, StepResult,
};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn operation_command(&self, input: &mut Input<'_>) -> Command {
        match input.below(8) {
            0 | 1 => Command::StartOperation { plan: plan(input) },
            2 => Self::offer(self.session(input), Self::node(input)),
            3 | 4 => {
                let skip = OperationOrder::Skip(input.pick(0..5));
                Command::SteerOperation {
                    operation: OperationNumber(input.below(4)),
                    order: input.pick([
                        OperationOrder::Pause,
                        OperationOrder::Resume,
                        OperationOrder::Retry,
                        OperationOrder::Abort,
                        skip,
                    ]),
                }
            }
            _ => self.report_step(input),
        }
    }

    pub(super) fn offer(session: SessionKey, node: NodeName) -> Command {
        Command::OfferSteps {
            session,
            node,
            labels: [("zone".to_owned(), (session.id.0 % 2).to_string())].into(),
            commands: ["restart".to_owned()].into(),
        }
    }

    /// Usually reports on a step that is running.
    fn report_step(&self, input: &mut Input<'_>) -> Command {
        let mut running = Vec::new();
        for session in self.state.sessions() {
            for order in self.state.orders_for(session.key.id) {
                running.push((session.key, order.operation, order.step, order.attempt));
            }
        }
        let (session, operation, step, attempt) = if running.is_empty() || input.below(8) == 0 {
            (
                self.session(input),
                OperationNumber(input.below(4)),
                input.pick(0..5),
                input.count(),
            )
        } else {
            input.pick(running)
        };
        let result = match input.below(4) {
            0 => StepResult::Failed(input.text()),
            1 => StepResult::Running(input.text()),
            _ => StepResult::Done,
        };
        Command::ReportStep {
            session,
            operation,
            step,
            attempt,
            result,
        }
    }
}

fn plan(input: &mut Input<'_>) -> OperationPlan {
    OperationPlan {
        title: input.text(),
        stages: input.several(|input| OperationStage {
            name: input.text(),
            is_final: input.below(4) == 1,
            steps: input.several(step),
        }),
        limits: OperationLimits {
            at_once: input.count(),
            per_label: input.flag().then(|| ("zone".to_owned(), input.count())),
            tries: input.count(),
            failures: input.pick(0..3),
            may_strand: input.flag(),
        },
    }
}

fn step(input: &mut Input<'_>) -> OperationStep {
    OperationStep {
        on: match input.below(4) {
            0 => StepPlace::Leader(World::group(input)),
            _ => StepPlace::Node(World::node(input)),
        },
        run: if input.below(16) == 1 {
            "unknown"
        } else {
            "restart"
        }
        .to_owned(),
        arguments: Vec::new(),
        after: match input.below(3) {
            0 => StepCondition::Nothing,
            1 => StepCondition::Drained,
            _ => StepCondition::Follows(World::group(input)),
        },
    }
}
