//! Pacing, health and details of operations.

use proto::end_step_request::Outcome;
use quorate_types::{
    FeatureLevel, FencingToken, MaintenanceWindow, NodeHealth, OperationNumber, OperationPacing,
    Revision, StepOutcome, StepReport,
};

use super::operation::{
    agent, agent_to, order, order_to, plan, plan_to, step_view, step_view_to, view, view_to,
};
use super::tenure::{session, session_to};
use super::{
    Decoded, all, both_ways, group_name, missing, mutation, mutation_to, node_name, required,
};
use crate::api::{
    AgentDetail, AgentOrder, AgentOrders, ApiError, CancelOperation, EndStep, ExcludeNode,
    ForgetAgent, ListSetAgents, OfferAgent, OperationDetail, OperationDetails, SetAgents,
    StartPacedOperation, StepDetail,
};
use crate::proto;

fn pacing(from: Option<proto::OperationPacing>) -> Decoded<OperationPacing> {
    let from = from.unwrap_or_default();
    let mut pacing = OperationPacing::default();
    pacing.canary = from.canary;
    pacing.delay_ms = from.delay_ms;
    pacing.leaders_last = from.leaders_last;
    pacing.covers = from.covers;
    if from.wait_max_ms > 0 {
        pacing.wait_max_ms = from.wait_max_ms;
    }
    if let Some(window) = from.window {
        let days = u8::try_from(window.days);
        pacing.window = Some(MaintenanceWindow {
            days: days.map_err(|_| ApiError::invalid("a window's days have seven bits"))?,
            opens_minute: window.opens_minute,
            minutes: window.minutes,
        });
    }
    Ok(pacing)
}

fn pacing_to(pacing: OperationPacing) -> proto::OperationPacing {
    proto::OperationPacing {
        canary: pacing.canary,
        delay_ms: pacing.delay_ms,
        leaders_last: pacing.leaders_last,
        window: pacing.window.map(|it| proto::MaintenanceWindow {
            days: it.days.into(),
            opens_minute: it.opens_minute,
            minutes: it.minutes,
        }),
        wait_max_ms: pacing.wait_max_ms,
        covers: pacing.covers,
    }
}

fn health(health: Option<proto::NodeHealth>) -> NodeHealth {
    match health {
        None => NodeHealth::Unchecked,
        Some(it) if it.passes => NodeHealth::Passing,
        Some(it) => NodeHealth::Failing(it.problem),
    }
}

fn health_to(health: NodeHealth) -> Option<proto::NodeHealth> {
    let (passes, problem) = match health {
        NodeHealth::Unchecked => return None,
        NodeHealth::Passing => (true, String::new()),
        NodeHealth::Failing(problem) => (false, problem),
    };
    Some(proto::NodeHealth { passes, problem })
}

both_ways!(
    StartPacedOperation,
    StartPacedOperationRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        plan(required(it.plan, "plan")?)?,
        pacing(it.pacing)?
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        plan: Some(plan_to(it.plan)),
        pacing: Some(pacing_to(it.pacing))
    }
);

both_ways!(
    CancelOperation,
    CancelOperationRequest,
    |it| Self::new(mutation(it.mutation)?, OperationNumber(it.number)),
    |it| Self {
        mutation: mutation_to(it.mutation),
        number: it.number.0
    }
);

both_ways!(
    ExcludeNode,
    ExcludeNodeRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        OperationNumber(it.number),
        node_name(&it.node)?
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        number: it.number.0,
        node: it.node.into()
    }
);

both_ways!(
    ForgetAgent,
    ForgetAgentRequest,
    |it| Self::new(mutation(it.mutation)?, node_name(&it.node)?),
    |it| Self {
        mutation: mutation_to(it.mutation),
        node: it.node.into()
    }
);

both_ways!(
    OfferAgent,
    OfferAgentRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        session(it.session)?,
        agent(required(it.agent, "agent")?)?,
        health(it.health),
        Revision(it.service_start),
        it.seq
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        session: session_to(it.session),
        agent: Some(agent_to(it.agent)),
        health: health_to(it.health),
        service_start: it.service_start.0,
        seq: it.seq
    }
);

both_ways!(
    AgentOrder,
    AgentOrder,
    |it| Self::new(
        order(required(it.order, "order")?),
        FencingToken(it.first_token),
        it.is_interrupted
    ),
    |it| Self {
        order: Some(order_to(it.order)),
        first_token: it.first_token.0,
        is_interrupted: it.is_interrupted
    }
);

both_ways!(
    AgentOrders,
    TakeOrdersReply,
    |it| Self::new(
        all(it.orders, TryInto::try_into)?,
        Revision(it.revision),
        Revision(it.service_start)
    ),
    |it| Self {
        orders: it.orders.into_iter().map(Into::into).collect(),
        revision: it.revision.0,
        service_start: it.service_start.0
    }
);

both_ways!(
    EndStep,
    EndStepRequest,
    |it| {
        let mut report = StepReport::from(match it.outcome.ok_or_else(|| missing("outcome"))? {
            Outcome::Done(_) => StepOutcome::Done,
            Outcome::Failed(why) => StepOutcome::Failed(why),
            Outcome::NeedsOperator(why) => StepOutcome::NeedsOperator(why),
        });
        (report.stdout, report.stderr) = (it.stdout, it.stderr);
        Self::new(
            mutation(it.mutation)?,
            session(it.session)?,
            OperationNumber(it.operation),
            it.step,
            it.attempt,
            report,
        )
    },
    |it| Self {
        mutation: mutation_to(it.mutation),
        session: session_to(it.session),
        operation: it.number.0,
        step: it.step,
        attempt: it.attempt,
        outcome: Some(match it.report.outcome {
            StepOutcome::Done => Outcome::Done(true),
            StepOutcome::Failed(why) => Outcome::Failed(why),
            StepOutcome::NeedsOperator(why) => Outcome::NeedsOperator(why),
        }),
        stdout: it.report.stdout,
        stderr: it.report.stderr,
    }
);

both_ways!(
    StepDetail,
    StepDetail,
    |it| Self::new(
        step_view(required(it.view, "view")?)?,
        Some(it.began_ms).filter(|ms| *ms > 0),
        Some(it.ended_ms).filter(|ms| *ms > 0),
        it.stdout,
        it.stderr
    ),
    |it| Self {
        view: Some(step_view_to(it.view)),
        began_ms: it.began_ms.unwrap_or(0),
        ended_ms: it.ended_ms.unwrap_or(0),
        stdout: it.stdout,
        stderr: it.stderr
    }
);

both_ways!(
    OperationDetail,
    OperationDetail,
    |it| Self::new(
        view(required(it.view, "view")?)?,
        pacing(it.pacing)?,
        it.is_over,
        it.is_cancelled,
        it.steps_succeeded,
        it.steps_skipped,
        all(it.excluded, |name| node_name(&name))?,
        all(it.each, TryInto::try_into)?
    ),
    |it| Self {
        view: Some(view_to(it.view)),
        pacing: Some(pacing_to(it.pacing)),
        is_over: it.is_over,
        is_cancelled: it.is_cancelled,
        steps_succeeded: it.steps_succeeded,
        steps_skipped: it.steps_skipped,
        excluded: it.excluded.into_iter().map(Into::into).collect(),
        each: it.each.into_iter().map(Into::into).collect(),
    }
);

both_ways!(
    AgentDetail,
    AgentDetail,
    |it| Self::new(
        agent(required(it.view, "view")?)?,
        it.is_present,
        health(it.health),
        it.has_session,
        Some(it.unavailable).filter(|why| !why.is_empty())
    ),
    |it| Self {
        view: Some(agent_to(it.view)),
        is_present: it.is_present,
        health: health_to(it.health),
        has_session: it.has_session,
        unavailable: it.unavailable.unwrap_or_default()
    }
);

both_ways!(
    ListSetAgents,
    ListSetAgentsRequest,
    |it| Self::new(group_name(&it.set)?),
    |it| Self { set: it.set.into() }
);

both_ways!(
    SetAgents,
    ListSetAgentsReply,
    |it| Self::new(all(it.agents, TryInto::try_into)?),
    |it| Self {
        agents: it.agents.into_iter().map(Into::into).collect()
    }
);

both_ways!(
    OperationDetails,
    DescribeOperationsReply,
    |it| Self::new(
        Revision(it.revision),
        all(it.operations, TryInto::try_into)?,
        all(it.agents, TryInto::try_into)?,
        FeatureLevel(it.feature_level)
    ),
    |it| Self {
        revision: it.revision.0,
        operations: it.operations.into_iter().map(Into::into).collect(),
        agents: it.agents.into_iter().map(Into::into).collect(),
        feature_level: it.feature_level.0,
    }
);
