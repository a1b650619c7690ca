//! Commands about operations from feature level 3 on, with all that the rest of the crate asks of them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::{
    Action, FeatureLevel, NAME_BYTES_MAX, NodeHealth, NodeName, OperationNumber, OperationPacing,
    OperationPlan, OperationStep, Revision, SessionKey, StepOutcome, StepPlace, StepReport,
};
use serde::{Deserialize, Serialize};

use crate::command::permissions::Needs;
use crate::command::{Envelope, Subcommand};
use crate::context::Context;
use crate::level::Rule;
use crate::operations::actions::OperationAction;
use crate::operations::{OperationReader, OperationWriter};
use crate::reply::{Outcome, moving};

/// A command about operations. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationCommand {
    /// Actions of the leader's planner. Those that no longer fit are skipped.
    Planned(Vec<OperationAction>),
    /// Starts an operation with pacing.
    Start(Box<(OperationPlan, OperationPacing)>),
    /// Ends an operation without undoing it.
    Cancel(OperationNumber),
    /// Leaves a node out of an operation, and out of its budget.
    Exclude(OperationNumber, NodeName),
    /// Forgets an agent that is gone, or that its node had a session.
    Forget(NodeName),
    /// Offers to run steps on a node, with the node's health.
    Offer {
        /// The agent's session.
        session: SessionKey,
        /// The node.
        node: NodeName,
        /// Its labels.
        labels: BTreeMap<String, String>,
        /// The names of the agent's commands.
        commands: BTreeSet<String>,
        /// The result of its health command.
        health: NodeHealth,
        /// The [`crate::SessionStore::service_start`] that the agent knew before that command began.
        service_start: Revision,
        /// Rises with each offer of the session, so that a late one changes nothing.
        seq: u64,
    },
    /// Reports how an order ended.
    EndStep {
        /// The agent's session.
        session: SessionKey,
        /// The operation.
        operation: OperationNumber,
        /// The step's position.
        step: u32,
        /// The order.
        attempt: u32,
        /// How it ended.
        report: Box<StepReport>,
    },
    /// Starts an operation whose pacing has this `settle_ms`, which its own encoding leaves out.
    StartSettling(Box<(OperationPlan, OperationPacing)>, u64),
}

/// The nodes and groups that a plan names, for the audit log.
pub(crate) fn subjects_of(plan: &OperationPlan) -> Vec<Subject> {
    let on: BTreeSet<_> = plan.steps().map(|step| &step.on).collect();
    let on = on.into_iter().map(|place| match place {
        StepPlace::Node(node) => Subject::Node(node.clone()),
        StepPlace::Leader(group) => Subject::Group(group.clone()),
    });
    on.collect()
}

pub(crate) fn plan_bytes(plan: &OperationPlan) -> usize {
    let words = |step: &OperationStep| -> usize {
        let words = step.arguments.iter().map(|word| word.len() + 2);
        step.run.len() + words.sum::<usize>() + NAME_BYTES_MAX
    };
    let stages = plan.stages.iter().map(|stage| stage.name.len());
    let label = (plan.limits.per_label.as_ref()).map_or(0, |(label, _)| label.len());
    plan.title.len() + label + stages.chain(plan.steps().map(words)).sum::<usize>()
}

pub(crate) fn offer_bytes(
    node: &NodeName,
    labels: &BTreeMap<String, String>,
    commands: &BTreeSet<String>,
) -> usize {
    let labels = labels.iter().map(|(name, value)| name.len() + value.len());
    node.as_str().len() + labels.sum::<usize>() + commands.iter().map(String::len).sum::<usize>()
}

impl Subcommand for OperationCommand {
    fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::Planned(_)
            | Self::Start(_)
            | Self::Cancel(_)
            | Self::Exclude(..)
            | Self::Forget(_)
            | Self::Offer { .. }
            | Self::EndStep { .. } => Rule::Planners.level(),
            Self::StartSettling(..) => Rule::Probation.level(),
        }
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            Self::Planned(_) => Needs::Nothing,
            Self::Start(_)
            | Self::StartSettling(..)
            | Self::Cancel(_)
            | Self::Exclude(..)
            | Self::Forget(_) => Needs::Right(Action::Operate, ""),
            Self::Offer { session, .. } | Self::EndStep { session, .. } => Needs::Session(*session),
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        let about = |node: &NodeName| vec![Subject::Node(node.clone())];
        match self {
            Self::Planned(_) | Self::Offer { .. } | Self::EndStep { .. } => None,
            Self::Start(start) | Self::StartSettling(start, _) => {
                let (title, steps) = (start.0.title.clone(), start.0.steps().count());
                let what = Message::StartOperation { title, steps };
                Some((what, subjects_of(&start.0)))
            }
            &Self::Cancel(operation) => Some((Message::CancelOperation { operation }, Vec::new())),
            Self::Exclude(operation, node) => {
                let what = Message::ExcludeNode {
                    operation: *operation,
                    node: node.clone(),
                };
                Some((what, about(node)))
            }
            Self::Forget(node) => Some((Message::ForgetAgent { node: node.clone() }, about(node))),
        }
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Planned(actions) => size_of_val(actions.as_slice()),
            Self::Start(start) | Self::StartSettling(start, _) => {
                plan_bytes(&start.0) + start.1.covers.as_ref().map_or(0, String::len)
            }
            Self::Cancel(_) => 0,
            Self::Exclude(_, node) | Self::Forget(node) => node.as_str().len(),
            Self::Offer {
                node,
                labels,
                commands,
                health,
                ..
            } => {
                offer_bytes(node, labels, commands)
                    + match health {
                        NodeHealth::Failing(problem) => problem.len(),
                        NodeHealth::Unchecked | NodeHealth::Passing => 0,
                    }
            }
            Self::EndStep { report, .. } => {
                report.stdout.len()
                    + report.stderr.len()
                    + match &report.outcome {
                        StepOutcome::Done => 0,
                        StepOutcome::Failed(why) | StepOutcome::NeedsOperator(why) => why.len(),
                    }
            }
        }
    }
}

impl OperationCommand {
    /// The command that starts an operation, of the lowest feature level that has its pacing.
    #[must_use]
    pub fn start(plan: OperationPlan, mut pacing: OperationPacing) -> Self {
        match std::mem::take(&mut pacing.settle_ms) {
            0 => Self::Start(Box::new((plan, pacing))),
            settle_ms => Self::StartSettling(Box::new((plan, pacing)), settle_ms),
        }
    }

    /// Of the operation that it starts. Only this value reaches all servers.
    pub(crate) fn settle_ms(&self) -> u64 {
        match self {
            Self::StartSettling(_, settle_ms) => *settle_ms,
            _ => 0,
        }
    }

    /// Roughly how many steps and groups it reads or changes.
    pub(crate) fn effort(&self, reader: OperationReader<'_>) -> usize {
        match self {
            Self::Planned(actions) => actions.iter().map(|action| action.effort(reader)).sum(),
            Self::Start(start) | Self::StartSettling(start, _) => start.0.steps().count(),
            Self::Cancel(number) | Self::Exclude(number, _) => {
                reader.operations.steering_effort(*number)
            }
            Self::Forget(_) | Self::Offer { .. } | Self::EndStep { .. } => 1,
        }
    }

    /// Applies any command but `Offer`, which also claims a name.
    pub(crate) fn apply(
        &self,
        writer: &mut OperationWriter<'_>,
        cx: &mut Context<'_>,
        envelope: &Envelope,
    ) -> Outcome {
        match self {
            Self::Planned(actions) => {
                let taken = actions
                    .iter()
                    .filter(|action| writer.apply_operation_action(cx, action));
                moving(taken.count())
            }
            Self::Start(start) | Self::StartSettling(start, _) => {
                let mut pacing = start.1.clone();
                pacing.settle_ms = self.settle_ms();
                writer.start_operation(cx, envelope, &start.0, &pacing)
            }
            Self::Cancel(number) => writer.cancel_operation(cx, *number),
            Self::Exclude(number, node) => writer.exclude_node(cx, *number, node),
            Self::Forget(node) => writer.forget_agent(cx, node),
            Self::Offer { .. } => unreachable!("`State::offer_steps` applies offers"),
            Self::EndStep {
                session,
                operation,
                step,
                attempt,
                report,
            } => {
                let order = (*operation, *step, *attempt);
                writer.end_step(cx, envelope, *session, order, report)
            }
        }
    }
}
