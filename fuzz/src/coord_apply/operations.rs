//! Generates commands about operations and their agents.

use quorate_coord::{Command, OperationCommand};
use quorate_types::{
    MaintenanceWindow, NodeHealth, NodeName, OperationLimits, OperationNumber, OperationOrder,
    OperationPacing, OperationPlan, OperationStage, OperationStep, SessionKey, StepCondition,
    StepOutcome, StepPlace, StepReport, StepResult,
};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn operation_command(&self, input: &mut Input<'_>) -> Command {
        match input.below(11) {
            8.. => Command::Operations(self.level3_command(input)),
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

    fn level3_command(&self, input: &mut Input<'_>) -> OperationCommand {
        let number = OperationNumber(input.below(4));
        match input.below(6) {
            0 | 1 => {
                let (plan, mut pacing) = (plan(input), pacing(input));
                pacing.settle_ms = input.pick([0, 0, 1_000, u64::MAX]);
                OperationCommand::start(plan, pacing)
            }
            2 => OperationCommand::Cancel(number),
            3 => OperationCommand::Exclude(number, Self::node(input)),
            4 => OperationCommand::Forget(Self::node(input)),
            _ => OperationCommand::Offer {
                session: self.session(input),
                node: Self::node(input),
                labels: [("service".to_owned(), "db".to_owned())].into(),
                commands: ["restart".to_owned()].into(),
                service_start: quorate_types::Revision(input.below(16) as u64),
                seq: input.below(3) as u64,
                health: match input.below(3) {
                    0 => NodeHealth::Passing,
                    1 => NodeHealth::Failing(input.text()),
                    _ => NodeHealth::Unchecked,
                },
            },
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
        for session in self.state.sessions().iter() {
            for order in self.state.operations().orders_for(session.key.id) {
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
        if input.below(3) == 1 {
            let mut report = StepReport::from(match input.below(4) {
                0 => StepOutcome::Failed(input.text()),
                1 => StepOutcome::NeedsOperator(input.text()),
                _ => StepOutcome::Done,
            });
            report.stdout = input.text();
            let report = Box::new(report);
            return Command::Operations(OperationCommand::EndStep {
                session,
                operation,
                step,
                attempt,
                report,
            });
        }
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

fn pacing(input: &mut Input<'_>) -> OperationPacing {
    let mut pacing = OperationPacing::default();
    pacing.canary = input.pick(0..3);
    pacing.delay_ms = input.pick([0, 500, u64::MAX]);
    pacing.leaders_last = input.flag();
    pacing.wait_max_ms = input.pick([1_000, 5_000, 0]);
    pacing.covers = (input.below(8) == 1).then(String::new);
    pacing.window = (input.below(4) == 1).then(|| MaintenanceWindow {
        days: input.pick([MaintenanceWindow::EVERY_DAY, 1, 0]),
        opens_minute: input.pick([0, 1, u32::MAX]),
        minutes: input.count(),
    });
    pacing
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
