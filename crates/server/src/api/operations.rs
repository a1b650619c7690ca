//! Operations: starting and steering them, and what their agents ask for.

use std::sync::Arc;

use quorate_coord::{Command, Operation, Rejection, Reply, State, StepPhase};
use quorate_text::Text;
use quorate_types::{Action, OperationNumber};
use quorate_wire::api::{
    AgentView, ApiError, ApiErrorKind, Caller, Done, Freshness, ListOperations, OfferSteps,
    OperationList, OperationStarted, OperationStatus, OperationView, ReportStep, StartOperation,
    SteerOperation, StepOrders, StepStatus, StepView, TakeSteps,
};

use super::{ApiState, refusal, unexpected};
use crate::publish::Version;

fn status(operation: &Operation) -> OperationStatus {
    match operation {
        it if it.is_over && it.undoes => OperationStatus::Undone,
        it if it.is_over => OperationStatus::Done,
        it if it.paused.is_some() => OperationStatus::Paused,
        it if it.undoes => OperationStatus::Undoing,
        _ => OperationStatus::Running,
    }
}

fn step_status(phase: StepPhase) -> StepStatus {
    match phase {
        StepPhase::Waiting => StepStatus::Waiting,
        StepPhase::Clearing => StepStatus::Clearing,
        StepPhase::Ordered { .. } => StepStatus::Running,
        StepPhase::Returning => StepStatus::Returning,
        StepPhase::Done => StepStatus::Done,
        StepPhase::Failed => StepStatus::Failed,
        StepPhase::Undone => StepStatus::Undone,
        StepPhase::Skipped => StepStatus::Skipped,
    }
}

fn step_views(state: &State, number: OperationNumber, operation: &Operation) -> Vec<StepView> {
    let planned = operation.planned().zip(&operation.steps);
    let planned = planned.zip(state.steps_wait_for(number));
    let views = planned.map(|(((stage, planned), step), waits_for)| StepView {
        stage: operation.plan.stages[stage].name.clone(),
        step: planned.clone(),
        status: step_status(step.phase),
        node: step.node.clone(),
        attempt: step.attempt,
        said: waits_for.unwrap_or_else(|| step.said.clone()),
    });
    views.collect()
}

fn view(
    state: &State,
    (number, operation): (OperationNumber, &Operation),
    each: bool,
) -> OperationView {
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let steps = &operation.steps;
    OperationView {
        number,
        title: operation.plan.title.clone(),
        by: operation.by.clone(),
        at_ms: operation.at.0,
        status: status(operation),
        paused: operation.paused.as_ref().map(Text::render),
        steps: count(steps.len()),
        steps_done: count(steps.iter().filter(|step| step.is_over()).count()),
        each: match each {
            true => step_views(state, number, operation),
            false => Vec::new(),
        },
    }
}

impl ApiState {
    pub(super) async fn start_operation(
        &self,
        caller: &Caller,
        request: StartOperation,
    ) -> Result<OperationStarted, ApiError> {
        let StartOperation { mutation, plan } = request;
        match self
            .change(caller, mutation, Command::StartOperation { plan })
            .await?
        {
            Reply::OperationStarted { revision, number } => {
                Ok(OperationStarted { revision, number })
            }
            reply => Err(unexpected(&reply)),
        }
    }

    pub(super) async fn list_operations(
        &self,
        caller: &Caller,
        request: ListOperations,
    ) -> Result<OperationList, ApiError> {
        let version = self
            .read(caller, request.freshness, Action::View, Some(""))
            .await?;
        let state = &version.state;
        let wanted = |number| request.number.is_none_or(|wanted| wanted == number);
        let operations = state.operations().filter(|(number, _)| wanted(*number));
        let each = request.number.is_some();
        let operations: Vec<_> = operations.map(|found| view(state, found, each)).collect();
        if let Some(number) = request.number.filter(|_| operations.is_empty()) {
            let message = format!("there is no operation {number}, or no longer");
            return Err(ApiError::new(ApiErrorKind::UnknownOperation, message));
        }
        let agents = state.agents().map(|(node, agent)| AgentView {
            node: node.clone(),
            labels: agent.labels.clone(),
            commands: agent.commands.clone(),
        });
        Ok(OperationList {
            revision: state.revision(),
            operations,
            agents: agents.collect(),
        })
    }

    pub(super) async fn steer_operation(
        &self,
        caller: &Caller,
        request: SteerOperation,
    ) -> Result<Done, ApiError> {
        let command = Command::SteerOperation {
            operation: request.number,
            order: request.order,
        };
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn offer_steps(
        &self,
        caller: &Caller,
        request: OfferSteps,
    ) -> Result<Done, ApiError> {
        let AgentView {
            node,
            labels,
            commands,
        } = request.agent;
        let command = Command::OfferSteps {
            session: request.session,
            node,
            labels,
            commands,
        };
        self.done(caller, request.mutation, command).await
    }

    /// The next version with other orders, if the session lives. Its id is not enough: a restored
    /// cluster gives the ids after its snapshot to other sessions.
    async fn version_for_agent(
        &self,
        caller: &Caller,
        request: &TakeSteps,
    ) -> Result<Arc<Version>, ApiError> {
        let session = request.session;
        let is_live =
            |it: &Version| (it.state.session(session.id)).is_some_and(|it| it.key == session);
        let mut version = self
            .after(caller, session, request.known, State::ordered_at)
            .await?;
        if !is_live(&version) {
            // A lagging server may not know the session yet.
            version = self.version_at(Freshness::default()).await?;
            let allowed = version.state.allow_session(&caller.principal, session);
            allowed.map_err(|denied| refusal::of_rejection(&denied))?;
        }
        let unknown = Rejection::UnknownSession {
            session: session.id,
        };
        is_live(&version)
            .then_some(version)
            .ok_or_else(|| refusal::of_rejection(&unknown))
    }

    /// Answers from this server's own version: an agent that acts on an old order is refused when
    /// it reports, and the order's token protects what it changes.
    pub(super) async fn take_steps(
        &self,
        caller: &Caller,
        request: TakeSteps,
    ) -> Result<StepOrders, ApiError> {
        let session = request.session;
        let version = self.version_for_agent(caller, &request).await?;
        let state = &version.state;
        Ok(StepOrders {
            orders: state.orders_for(session.id),
            revision: state.ordered_at(),
        })
    }

    pub(super) async fn report_step(
        &self,
        caller: &Caller,
        request: ReportStep,
    ) -> Result<Done, ApiError> {
        let command = Command::ReportStep {
            session: request.session,
            operation: request.operation,
            step: request.step,
            attempt: request.attempt,
            result: request.result,
        };
        self.done(caller, request.mutation, command).await
    }
}
