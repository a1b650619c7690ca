//! Operations: starting and steering them, and what their agents ask for.

use std::sync::Arc;

use quorate_coord::{Command, Operation, OperationCommand, Rejection, Reply, State, StepPhase};
use quorate_text::Text;
use quorate_types::{Action, NodeName, OperationNumber, Principal, StepCondition};
use quorate_wire::api::{
    AgentDetail, AgentOrder, AgentOrders, AgentView, ApiError, ApiErrorKind, CancelOperation, Done,
    EndStep, ExcludeNode, ForgetAgent, Freshness, ListNodePrefixes, ListOperations, ListSetAgents,
    Mutation, NodePrefixes, OfferAgent, OperationDetail, OperationDetails, OperationStarted,
    OperationStatus, OperationView, ReportStep, SetAgents, StartOperation, StartPacedOperation,
    SteerOperation, StepDetail, StepView, TakeSteps,
};

use super::{Caller, NativeApi, refusal, unexpected};
use crate::access;
use crate::operation_watch::step_status;
use crate::publish::Version;

fn status(operation: &Operation) -> OperationStatus {
    match operation {
        // Released clients know no other status, and must not take it for a success.
        it if it.is_over && it.progress.is_cancelled => OperationStatus::Paused,
        it if it.is_over && it.undoes => OperationStatus::Undone,
        it if it.is_over => OperationStatus::Done,
        it if it.paused.is_some() => OperationStatus::Paused,
        it if it.undoes => OperationStatus::Undoing,
        _ => OperationStatus::Running,
    }
}

fn step_views(version: &Version, number: OperationNumber, operation: &Operation) -> Vec<StepView> {
    let planned = operation.planned().zip(&operation.steps);
    let now = (version.cluster_time_now(), crate::clock::wall());
    let planned = planned.zip(version.state.operation_reader().steps_wait_for(number, now));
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

fn count(steps: usize) -> u32 {
    u32::try_from(steps).unwrap_or(u32::MAX)
}

fn view(
    version: &Version,
    (number, operation): (OperationNumber, &Operation),
    each: bool,
) -> OperationView {
    let steps = &operation.steps;
    let is_cancelled = operation.is_over && operation.progress.is_cancelled;
    OperationView {
        number,
        title: operation.plan.title.clone(),
        by: operation.by.clone(),
        at_ms: operation.at.0,
        status: status(operation),
        paused: (operation.paused.as_ref().map(Text::render))
            .or_else(|| is_cancelled.then(|| "it was cancelled".to_owned())),
        steps: count(steps.len()),
        steps_done: count(steps.iter().filter(|step| step.is_over()).count()),
        each: match each {
            true => step_views(version, number, operation),
            false => Vec::new(),
        },
    }
}

fn detail(mut view: OperationView, operation: &Operation) -> OperationDetail {
    let steps = std::mem::take(&mut view.each)
        .into_iter()
        .zip(&operation.steps);
    let steps = steps.map(|(view, step)| {
        let record = &step.record;
        let (began, ended) = (record.began.map(|it| it.0), record.ended.map(|it| it.0));
        StepDetail::new(
            view,
            began,
            ended,
            record.stdout.clone(),
            record.stderr.clone(),
        )
    });
    let progress = &operation.progress;
    let succeeded = operation
        .steps
        .iter()
        .filter(|it| it.phase == StepPhase::Done);
    OperationDetail::new(
        view,
        progress.pacing.clone(),
        operation.is_over,
        progress.is_cancelled,
        count(succeeded.count()),
        count(operation.steps_skipped()),
        progress.excluded.iter().cloned().collect(),
        steps.collect(),
    )
}

fn agent_details(state: &State, is_wanted: impl Fn(&NodeName) -> bool) -> Vec<AgentDetail> {
    let has_session = |node: &NodeName| state.node(node).is_some_and(|it| it.session.is_some());
    let wanted = state.agents().known().filter(|(node, _)| is_wanted(node));
    let details = wanted.map(|(node, known)| {
        let view = AgentView {
            node: node.clone(),
            labels: (*known.labels).clone(),
            commands: (*known.commands).clone(),
        };
        let outage = state.nodes().outage_of(node);
        let is_present = outage != Some(quorate_coord::Outage::NoAgent);
        let unheard = "its service has not kept a session alive since it last stopped";
        let why = (outage.map(|it| it.to_string()))
            .or_else(|| state.nodes().is_unheard(node).then(|| unheard.to_owned()));
        AgentDetail::new(
            view,
            is_present,
            known.health.clone(),
            has_session(node),
            why,
        )
    });
    details.collect()
}

/// The operations that a caller may see, or the one that it asks for.
fn visible<'a>(
    state: &'a State,
    caller: &'a Principal,
    wanted: Option<OperationNumber>,
) -> impl Iterator<Item = (OperationNumber, &'a Operation)> {
    state.operations().iter().filter(move |(number, _)| {
        wanted.is_none_or(|wanted| wanted == *number)
            && state.operation_reader().is_visible_to(caller, *number)
    })
}

impl NativeApi {
    pub(super) async fn start_operation(
        &self,
        caller: &Caller,
        request: StartOperation,
    ) -> Result<OperationStarted, ApiError> {
        let StartOperation { mutation, plan } = request;
        self.start(caller, mutation, Command::StartOperation { plan })
            .await
    }

    pub(super) async fn start_paced_operation(
        &self,
        caller: &Caller,
        request: StartPacedOperation,
    ) -> Result<OperationStarted, ApiError> {
        let start = OperationCommand::start(request.plan, request.pacing);
        self.start(caller, request.mutation, Command::Operations(start))
            .await
    }

    async fn start(
        &self,
        caller: &Caller,
        mutation: Mutation,
        command: Command,
    ) -> Result<OperationStarted, ApiError> {
        match self.change(caller, mutation, command).await? {
            Reply::OperationStarted { revision, number } => {
                Ok(OperationStarted { revision, number })
            }
            reply => Err(unexpected(&reply)),
        }
    }

    pub(super) async fn describe_operations(
        &self,
        caller: &Caller,
        request: ListOperations,
    ) -> Result<OperationDetails, ApiError> {
        let version = self.view(caller, request.freshness, None).await?;
        let (state, user, wanted) = (&version.state, &caller.principal, request.number);
        let _permit = self.admit_list(caller).await?;
        let asked_for = || state.operations().iter().filter(|it| Some(it.0) == wanted);
        self.check_answer(caller, asked_for())?;
        self.check_answer(caller, state.agents().known())?;
        let operations: Vec<_> = visible(state, user, wanted)
            .map(|found| detail(view(&version, found, wanted.is_some()), found.1))
            .collect();
        if let Some(number) = wanted.filter(|_| operations.is_empty()) {
            if asked_for().next().is_some() {
                access::allow(state, user, Action::View, Some(""))?;
            }
            let message = format!("there is no operation {number}, or no longer");
            return Err(ApiError::new(ApiErrorKind::UnknownOperation, message));
        }
        Ok(OperationDetails::new(
            state.revision(),
            operations,
            agent_details(state, |node| state.nodes().is_visible_to(user, node)),
            state.feature_level(),
        ))
    }

    pub(super) async fn cancel_operation(
        &self,
        caller: &Caller,
        request: CancelOperation,
    ) -> Result<Done, ApiError> {
        let command = Command::Operations(OperationCommand::Cancel(request.number));
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn exclude_node(
        &self,
        caller: &Caller,
        request: ExcludeNode,
    ) -> Result<Done, ApiError> {
        let command = Command::Operations(OperationCommand::Exclude(request.number, request.node));
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn list_set_agents(
        &self,
        caller: &Caller,
        request: ListSetAgents,
    ) -> Result<SetAgents, ApiError> {
        let (prefix, suffix) = (format!("{}/", request.set), format!(".{}", request.set));
        let version = self
            .view(caller, Freshness::default(), Some(&prefix))
            .await?;
        let state = &version.state;
        let is_of_set = |node: &NodeName| {
            node.as_str().ends_with(&suffix) && state.nodes().may_agent_serve(node, &prefix)
        };
        self.check_answer(
            caller,
            state.agents().known().filter(|(node, _)| is_of_set(node)),
        )?;
        Ok(SetAgents::new(agent_details(state, is_of_set)))
    }

    pub(super) async fn list_node_prefixes(
        &self,
        caller: &Caller,
        request: ListNodePrefixes,
    ) -> Result<NodePrefixes, ApiError> {
        let version = self.view(caller, Freshness::default(), None).await?;
        let state = &version.state;
        let mut prefixes = state.nodes().drain_scope(&request.node);
        prefixes.retain(|on| access::may_view(state, &caller.principal, on));
        if prefixes.is_empty() {
            access::allow(state, &caller.principal, Action::View, Some(""))?;
        }
        let prefixes = prefixes.into_iter().map(str::to_owned);
        Ok(NodePrefixes::new(prefixes.collect()))
    }

    pub(super) async fn forget_agent(
        &self,
        caller: &Caller,
        request: ForgetAgent,
    ) -> Result<Done, ApiError> {
        let command = Command::Operations(OperationCommand::Forget(request.node));
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn offer_agent(
        &self,
        caller: &Caller,
        request: OfferAgent,
    ) -> Result<Done, ApiError> {
        let offer = OperationCommand::Offer {
            session: request.session,
            node: request.agent.node,
            labels: request.agent.labels,
            commands: request.agent.commands,
            health: request.health,
            service_start: request.service_start,
            seq: request.seq,
        };
        self.done(caller, request.mutation, Command::Operations(offer))
            .await
    }

    pub(super) async fn take_orders(
        &self,
        caller: &Caller,
        request: TakeSteps,
    ) -> Result<AgentOrders, ApiError> {
        let session = request.session;
        let version = self.version_for_agent(caller, &request).await?;
        let has_offered = |version: &Version| {
            let mut agents = version.state.agents().present();
            agents.any(|(_, agent)| agent.session == session.id)
        };
        if !has_offered(&version) && !has_offered(&*self.replica.latest(&caller.context).await?) {
            let why = "the servers know no offer of this session, as after a restore";
            return Err(ApiError::new(ApiErrorKind::UnknownSession, why));
        }
        let operations = version.state.operations();
        let orders = operations.orders_with_records(session.id);
        let orders = orders.map(|(order, record)| {
            let drains = *operations.condition_of(&order) == StepCondition::Drained;
            let mut order = AgentOrder::new(order, record.first_token, record.interruptions > 0);
            order.drains = drains;
            order
        });
        Ok(AgentOrders::new(
            orders.collect(),
            operations.ordered_at(),
            version.state.operation_reader().check_due(session.id),
        ))
    }

    pub(super) async fn end_step(
        &self,
        caller: &Caller,
        request: EndStep,
    ) -> Result<Done, ApiError> {
        let end = OperationCommand::EndStep {
            session: request.session,
            operation: request.number,
            step: request.step,
            attempt: request.attempt,
            report: Box::new(request.report),
        };
        self.done(caller, request.mutation, Command::Operations(end))
            .await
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

    /// The next version with other orders, if the session lives. Its id is not enough: a restored
    /// cluster gives the ids after its snapshot to other sessions.
    async fn version_for_agent(
        &self,
        caller: &Caller,
        request: &TakeSteps,
    ) -> Result<Arc<Version>, ApiError> {
        let session = request.session;
        let is_live = |it: &Version| {
            (it.state.lease_or_node_session(session.id)).is_some_and(|it| it.key == session)
        };
        // An agent relies on "no news" too, so a server that lags or is cut off must not say it.
        let is_current = async {
            self.await_leader(caller).await?;
            self.replica.latest(&caller.context).await
        };
        let news = self.after(caller, session, request.known, |state| {
            state.operations().ordered_at()
        });
        let (waited, current) = tokio::try_join!(news, is_current)?;
        let version = std::cmp::max_by_key(waited, current, |it| it.applied);
        access::allow_waiter(&version.state, &caller.principal, session)?;
        let unknown = Rejection::UnknownSession {
            session: session.id,
        };
        is_live(&version)
            .then_some(version)
            .ok_or_else(|| refusal::of_rejection(&unknown))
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
