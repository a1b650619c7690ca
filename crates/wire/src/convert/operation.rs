//! Operations: routine work on many nodes.

use proto::operation_step::{After, On};
use proto::report_step_request::Result as Reported;
use proto::steer_operation_request::Order;
use quorate_types::{
    FencingToken, OperationLimits, OperationNumber, OperationOrder, OperationPlan, OperationStage,
    OperationStep, Principal, Revision, StepCondition, StepOrder, StepPlace, StepResult,
};

use super::tenure::{session, session_to};
use super::{
    Decoded, all, freshness, freshness_to, group_name, missing, mutation, mutation_to, node_name,
    node_name_or_none, not_known, required,
};
use crate::api::{
    AgentView, ApiError, ListOperations, OfferSteps, OperationList, OperationStarted,
    OperationStatus, OperationView, ReportStep, StartOperation, SteerOperation, StepOrders,
    StepStatus, StepView, TakeSteps,
};
use crate::proto;

fn step(step: proto::OperationStep) -> Decoded<OperationStep> {
    Ok(OperationStep {
        on: match step.on.ok_or_else(|| missing("on"))? {
            On::Node(name) => StepPlace::Node(node_name(&name)?),
            On::LeaderOf(name) => StepPlace::Leader(group_name(&name)?),
        },
        run: step.run,
        arguments: step.arguments,
        after: match step.after {
            None | Some(After::Drained(false)) => StepCondition::Nothing,
            Some(After::Drained(true)) => StepCondition::Drained,
            Some(After::Follows(name)) => StepCondition::Follows(group_name(&name)?),
        },
    })
}

fn step_to(step: OperationStep) -> proto::OperationStep {
    proto::OperationStep {
        on: Some(match step.on {
            StepPlace::Node(name) => On::Node(name.to_string()),
            StepPlace::Leader(name) => On::LeaderOf(name.to_string()),
        }),
        run: step.run,
        arguments: step.arguments,
        after: match step.after {
            StepCondition::Nothing => None,
            StepCondition::Drained => Some(After::Drained(true)),
            StepCondition::Follows(name) => Some(After::Follows(name.to_string())),
        },
    }
}

pub(super) fn plan(plan: proto::OperationPlan) -> Decoded<OperationPlan> {
    let stage = |stage: proto::OperationStage| {
        Ok(OperationStage {
            name: stage.name,
            is_final: stage.is_final,
            steps: all(stage.steps, step)?,
        })
    };
    let limits = required(plan.limits, "limits")?;
    Ok(OperationPlan {
        title: plan.title,
        stages: all(plan.stages, stage)?,
        limits: OperationLimits {
            at_once: limits.at_once,
            per_label: (!limits.label.is_empty())
                .then_some((limits.label, limits.at_once_per_label)),
            tries: limits.tries,
            failures: limits.failures,
            may_strand: limits.may_strand,
        },
    })
}

pub(super) fn plan_to(plan: OperationPlan) -> proto::OperationPlan {
    let stage = |stage: OperationStage| proto::OperationStage {
        name: stage.name,
        is_final: stage.is_final,
        steps: stage.steps.into_iter().map(step_to).collect(),
    };
    let (label, at_once_per_label) = plan.limits.per_label.unwrap_or_default();
    proto::OperationPlan {
        title: plan.title,
        stages: plan.stages.into_iter().map(stage).collect(),
        limits: Some(proto::OperationLimits {
            at_once: plan.limits.at_once,
            label,
            at_once_per_label,
            tries: plan.limits.tries,
            failures: plan.limits.failures,
            may_strand: plan.limits.may_strand,
        }),
    }
}

fn status(value: i32) -> Decoded<OperationStatus> {
    match proto::OperationStatus::try_from(value) {
        Ok(proto::OperationStatus::Running) => Ok(OperationStatus::Running),
        Ok(proto::OperationStatus::Paused) => Ok(OperationStatus::Paused),
        Ok(proto::OperationStatus::Undoing) => Ok(OperationStatus::Undoing),
        Ok(proto::OperationStatus::Done) => Ok(OperationStatus::Done),
        Ok(proto::OperationStatus::Undone) => Ok(OperationStatus::Undone),
        Ok(proto::OperationStatus::Unspecified) | Err(_) => Err(not_known("status", value)),
    }
}

fn status_to(status: OperationStatus) -> i32 {
    let status = match status {
        OperationStatus::Running => proto::OperationStatus::Running,
        OperationStatus::Paused => proto::OperationStatus::Paused,
        OperationStatus::Undoing => proto::OperationStatus::Undoing,
        OperationStatus::Done => proto::OperationStatus::Done,
        OperationStatus::Undone => proto::OperationStatus::Undone,
    };
    status.into()
}

fn step_status(value: i32) -> Decoded<StepStatus> {
    match proto::StepStatus::try_from(value) {
        Ok(proto::StepStatus::Waiting) => Ok(StepStatus::Waiting),
        Ok(proto::StepStatus::Clearing) => Ok(StepStatus::Clearing),
        Ok(proto::StepStatus::Running) => Ok(StepStatus::Running),
        Ok(proto::StepStatus::Returning) => Ok(StepStatus::Returning),
        Ok(proto::StepStatus::Done) => Ok(StepStatus::Done),
        Ok(proto::StepStatus::Failed) => Ok(StepStatus::Failed),
        Ok(proto::StepStatus::Undone) => Ok(StepStatus::Undone),
        Ok(proto::StepStatus::Skipped) => Ok(StepStatus::Skipped),
        Ok(proto::StepStatus::Unspecified) | Err(_) => Err(not_known("status", value)),
    }
}

fn step_status_to(status: StepStatus) -> i32 {
    let status = match status {
        StepStatus::Waiting => proto::StepStatus::Waiting,
        StepStatus::Clearing => proto::StepStatus::Clearing,
        StepStatus::Running => proto::StepStatus::Running,
        StepStatus::Returning => proto::StepStatus::Returning,
        StepStatus::Done => proto::StepStatus::Done,
        StepStatus::Failed => proto::StepStatus::Failed,
        StepStatus::Undone => proto::StepStatus::Undone,
        StepStatus::Skipped => proto::StepStatus::Skipped,
    };
    status.into()
}

pub(super) fn agent(agent: proto::AgentView) -> Decoded<AgentView> {
    Ok(AgentView {
        node: node_name(&agent.node)?,
        labels: agent.labels.into_iter().collect(),
        commands: agent.commands.into_iter().collect(),
    })
}

pub(super) fn agent_to(agent: AgentView) -> proto::AgentView {
    proto::AgentView {
        node: agent.node.to_string(),
        labels: agent.labels.into_iter().collect(),
        commands: agent.commands.into_iter().collect(),
    }
}

pub(super) fn step_view(view: proto::StepView) -> Decoded<StepView> {
    Ok(StepView {
        stage: view.stage,
        step: step(required(view.step, "step")?)?,
        status: step_status(view.status)?,
        node: node_name_or_none(&view.node)?,
        attempt: view.attempt,
        said: view.said,
    })
}

pub(super) fn step_view_to(view: StepView) -> proto::StepView {
    proto::StepView {
        stage: view.stage,
        step: Some(step_to(view.step)),
        status: step_status_to(view.status),
        node: view.node.map(String::from).unwrap_or_default(),
        attempt: view.attempt,
        said: view.said,
    }
}

pub(super) fn view(view: proto::OperationView) -> Decoded<OperationView> {
    let by = Principal::new(&view.by);
    Ok(OperationView {
        number: OperationNumber(view.number),
        title: view.title,
        by: by.map_err(|why| ApiError::invalid(format!("user name: {why}")))?,
        at_ms: view.at_ms,
        status: status(view.status)?,
        paused: Some(view.paused).filter(|why| !why.is_empty()),
        steps: view.steps,
        steps_done: view.steps_done,
        each: all(view.each, step_view)?,
    })
}

pub(super) fn view_to(view: OperationView) -> proto::OperationView {
    proto::OperationView {
        number: view.number.0,
        title: view.title,
        by: view.by.into(),
        at_ms: view.at_ms,
        status: status_to(view.status),
        paused: view.paused.unwrap_or_default(),
        steps: view.steps,
        steps_done: view.steps_done,
        each: view.each.into_iter().map(step_view_to).collect(),
    }
}

pub(super) fn order(order: proto::StepOrder) -> StepOrder {
    StepOrder {
        operation: OperationNumber(order.operation),
        step: order.step,
        attempt: order.attempt,
        token: FencingToken(order.token),
        run: order.run,
        arguments: order.arguments,
        undoes: order.undoes,
        is_repeated: order.is_repeated,
    }
}

pub(super) fn order_to(order: StepOrder) -> proto::StepOrder {
    proto::StepOrder {
        operation: order.operation.0,
        step: order.step,
        attempt: order.attempt,
        token: order.token.0,
        run: order.run,
        arguments: order.arguments,
        undoes: order.undoes,
        is_repeated: order.is_repeated,
    }
}

impl TryFrom<proto::StartOperationRequest> for StartOperation {
    type Error = ApiError;
    fn try_from(request: proto::StartOperationRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            plan: plan(required(request.plan, "plan")?)?,
        })
    }
}

impl From<StartOperation> for proto::StartOperationRequest {
    fn from(request: StartOperation) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            plan: Some(plan_to(request.plan)),
        }
    }
}

impl TryFrom<proto::StartOperationReply> for OperationStarted {
    type Error = ApiError;
    fn try_from(reply: proto::StartOperationReply) -> Decoded<Self> {
        Ok(Self {
            revision: Revision(reply.revision),
            number: OperationNumber(reply.number),
        })
    }
}

impl From<OperationStarted> for proto::StartOperationReply {
    fn from(reply: OperationStarted) -> Self {
        Self {
            revision: reply.revision.0,
            number: reply.number.0,
        }
    }
}

impl TryFrom<proto::ListOperationsRequest> for ListOperations {
    type Error = ApiError;
    fn try_from(request: proto::ListOperationsRequest) -> Decoded<Self> {
        Ok(Self {
            freshness: freshness(request.freshness),
            number: Some(OperationNumber(request.number)).filter(|number| number.0 > 0),
        })
    }
}

impl From<ListOperations> for proto::ListOperationsRequest {
    fn from(request: ListOperations) -> Self {
        Self {
            freshness: freshness_to(request.freshness),
            number: request.number.unwrap_or_default().0,
        }
    }
}

impl TryFrom<proto::ListOperationsReply> for OperationList {
    type Error = ApiError;
    fn try_from(reply: proto::ListOperationsReply) -> Decoded<Self> {
        Ok(Self {
            revision: Revision(reply.revision),
            operations: all(reply.operations, view)?,
            agents: all(reply.agents, agent)?,
        })
    }
}

impl From<OperationList> for proto::ListOperationsReply {
    fn from(list: OperationList) -> Self {
        Self {
            revision: list.revision.0,
            operations: list.operations.into_iter().map(view_to).collect(),
            agents: list.agents.into_iter().map(agent_to).collect(),
        }
    }
}

impl TryFrom<proto::SteerOperationRequest> for SteerOperation {
    type Error = ApiError;
    fn try_from(request: proto::SteerOperationRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            number: OperationNumber(request.number),
            order: match request.order.ok_or_else(|| missing("order"))? {
                Order::Pause(_) => OperationOrder::Pause,
                Order::Resume(_) => OperationOrder::Resume,
                Order::Retry(_) => OperationOrder::Retry,
                Order::Skip(step) => OperationOrder::Skip(step),
                Order::Abort(_) => OperationOrder::Abort,
            },
        })
    }
}

impl From<SteerOperation> for proto::SteerOperationRequest {
    fn from(request: SteerOperation) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            number: request.number.0,
            order: Some(match request.order {
                OperationOrder::Pause => Order::Pause(true),
                OperationOrder::Resume => Order::Resume(true),
                OperationOrder::Retry => Order::Retry(true),
                OperationOrder::Skip(step) => Order::Skip(step),
                OperationOrder::Abort => Order::Abort(true),
            }),
        }
    }
}

impl TryFrom<proto::OfferStepsRequest> for OfferSteps {
    type Error = ApiError;
    fn try_from(request: proto::OfferStepsRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            session: session(request.session)?,
            agent: agent(required(request.agent, "agent")?)?,
        })
    }
}

impl From<OfferSteps> for proto::OfferStepsRequest {
    fn from(request: OfferSteps) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            session: session_to(request.session),
            agent: Some(agent_to(request.agent)),
        }
    }
}

impl TryFrom<proto::TakeStepsRequest> for TakeSteps {
    type Error = ApiError;
    fn try_from(request: proto::TakeStepsRequest) -> Decoded<Self> {
        Ok(Self {
            session: session(request.session)?,
            known: Revision(request.known),
        })
    }
}

impl From<TakeSteps> for proto::TakeStepsRequest {
    fn from(request: TakeSteps) -> Self {
        Self {
            session: session_to(request.session),
            known: request.known.0,
        }
    }
}

impl TryFrom<proto::TakeStepsReply> for StepOrders {
    type Error = ApiError;
    fn try_from(reply: proto::TakeStepsReply) -> Decoded<Self> {
        Ok(Self {
            orders: reply.orders.into_iter().map(order).collect(),
            revision: Revision(reply.revision),
        })
    }
}

impl From<StepOrders> for proto::TakeStepsReply {
    fn from(reply: StepOrders) -> Self {
        Self {
            orders: reply.orders.into_iter().map(order_to).collect(),
            revision: reply.revision.0,
        }
    }
}

impl TryFrom<proto::ReportStepRequest> for ReportStep {
    type Error = ApiError;
    fn try_from(request: proto::ReportStepRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            session: session(request.session)?,
            operation: OperationNumber(request.operation),
            step: request.step,
            attempt: request.attempt,
            result: match request.result.ok_or_else(|| missing("result"))? {
                Reported::Done(_) => StepResult::Done,
                Reported::Failed(why) => StepResult::Failed(why),
                Reported::Running(said) => StepResult::Running(said),
            },
        })
    }
}

impl From<ReportStep> for proto::ReportStepRequest {
    fn from(request: ReportStep) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            session: session_to(request.session),
            operation: request.operation.0,
            step: request.step,
            attempt: request.attempt,
            result: Some(match request.result {
                StepResult::Done => Reported::Done(true),
                StepResult::Failed(why) => Reported::Failed(why),
                StepResult::Running(said) => Reported::Running(said),
            }),
        }
    }
}
