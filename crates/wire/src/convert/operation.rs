//! Operations: routine work on many nodes.

use proto::operation_step::{After, On};
use proto::report_step_request::Result as Reported;
use proto::steer_operation_request::Order;
use quorate_types::{
    OperationLimits, OperationOrder, OperationPlan, OperationStage, OperationStep, StepCondition,
    StepOrder, StepPlace, StepResult,
};

use super::{Convert, Decoded, decode, required, required_field, same_fields, same_variants};
use crate::api::*;
use crate::proto;

same_variants!(
    OperationStatus,
    "status",
    [Running, Paused, Undoing, Done, Undone]
);
same_variants!(
    StepStatus,
    "status",
    [
        Waiting, Clearing, Running, Returning, Done, Failed, Undone, Skipped
    ]
);

same_fields! {
    OperationStep <=> OperationStep { on, run, arguments, after }
    OperationStage <=> OperationStage { name, is_final, steps }
    OperationPlan <=> OperationPlan { title, limits, stages }
    AgentView <=> AgentView { node, labels, commands }
    StepView <=> StepView { stage, step, status, node, attempt, said }
    OperationView <=> OperationView {
        number, title, by, at_ms, status, paused, steps, steps_done, each,
    }
    StepOrder <=> StepOrder { operation, step, attempt, token, run, arguments, undoes, is_repeated }
    StartOperation <=> StartOperationRequest { mutation, plan }
    OperationStarted <=> StartOperationReply { revision, number }
    ListOperations <=> ListOperationsRequest { freshness, number }
    SteerOperation <=> SteerOperationRequest { mutation, number, order }
    TakeSteps <=> TakeStepsRequest { session, known }
    ReportStep <=> ReportStepRequest { mutation, session, operation, step, attempt, result }
}

required_field!(OperationStep, proto::OperationStep, "step");
required_field!(OperationPlan, proto::OperationPlan, "plan");
required_field!(AgentView, proto::AgentView, "agent");
required_field!(StepView, proto::StepView, "view");
required_field!(OperationView, proto::OperationView, "view");
required_field!(StepOrder, proto::StepOrder, "order");

impl Convert<Option<On>> for StepPlace {
    fn decode(on: Option<On>) -> Decoded<Self> {
        Ok(match required(on, "on")? {
            On::Node(name) => Self::Node(decode(name)?),
            On::LeaderOf(name) => Self::Leader(decode(name)?),
        })
    }

    fn encode(self) -> Option<On> {
        Some(match self {
            Self::Node(name) => On::Node(name.encode()),
            Self::Leader(name) => On::LeaderOf(name.encode()),
        })
    }
}

impl Convert<Option<After>> for StepCondition {
    fn decode(after: Option<After>) -> Decoded<Self> {
        Ok(match after {
            None | Some(After::Drained(false)) => Self::Nothing,
            Some(After::Drained(true)) => Self::Drained,
            Some(After::Follows(name)) => Self::Follows(decode(name)?),
        })
    }

    fn encode(self) -> Option<After> {
        match self {
            Self::Nothing => None,
            Self::Drained => Some(After::Drained(true)),
            Self::Follows(name) => Some(After::Follows(name.encode())),
        }
    }
}

impl Convert<Option<proto::OperationLimits>> for OperationLimits {
    fn decode(limits: Option<proto::OperationLimits>) -> Decoded<Self> {
        let limits = required(limits, "limits")?;
        let has_label = !limits.label.is_empty();
        Ok(Self {
            at_once: limits.at_once,
            per_label: has_label.then_some((limits.label, limits.at_once_per_label)),
            tries: limits.tries,
            failures: limits.failures,
            may_strand: limits.may_strand,
        })
    }

    fn encode(self) -> Option<proto::OperationLimits> {
        let (label, at_once_per_label) = self.per_label.unwrap_or_default();
        Some(proto::OperationLimits {
            at_once: self.at_once,
            label,
            at_once_per_label,
            tries: self.tries,
            failures: self.failures,
            may_strand: self.may_strand,
        })
    }
}

impl Convert<Option<Order>> for OperationOrder {
    fn decode(order: Option<Order>) -> Decoded<Self> {
        Ok(match required(order, "order")? {
            Order::Pause(_) => Self::Pause,
            Order::Resume(_) => Self::Resume,
            Order::Retry(_) => Self::Retry,
            Order::Skip(step) => Self::Skip(step),
            Order::Abort(_) => Self::Abort,
        })
    }

    fn encode(self) -> Option<Order> {
        Some(match self {
            Self::Pause => Order::Pause(true),
            Self::Resume => Order::Resume(true),
            Self::Retry => Order::Retry(true),
            Self::Skip(step) => Order::Skip(step),
            Self::Abort => Order::Abort(true),
        })
    }
}

impl Convert<Option<Reported>> for StepResult {
    fn decode(result: Option<Reported>) -> Decoded<Self> {
        Ok(match required(result, "result")? {
            Reported::Done(_) => Self::Done,
            Reported::Failed(why) => Self::Failed(why),
            Reported::Running(said) => Self::Running(said),
        })
    }

    fn encode(self) -> Option<Reported> {
        Some(match self {
            Self::Done => Reported::Done(true),
            Self::Failed(why) => Reported::Failed(why),
            Self::Running(said) => Reported::Running(said),
        })
    }
}
