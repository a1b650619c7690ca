//! Calls about operations that exist since 0.3.0. Where it is safe, they fall back to older calls.

use quorate_types::{
    FencingToken, GroupName, NodeHealth, NodeName, OperationNumber, OperationPacing, OperationPlan,
    Revision, SessionKey, StepOutcome, StepReport, StepResult,
};
use quorate_wire::api::{
    AgentOrder, AgentOrders, AgentView, ApiErrorKind, CancelOperation, Done, EndStep, ExcludeNode,
    ForgetAgent, Freshness, ListOperations, ListSetAgents, OfferAgent, OperationDetails,
    OperationStarted, SetAgents, StartPacedOperation, TakeSteps,
};

use super::Client;
use crate::error::Error;

/// Whether the call may have been refused because the servers do not have it yet.
pub(crate) fn may_be_too_new(error: &Error) -> bool {
    matches!(
        error.api_kind(),
        Some(ApiErrorKind::Invalid | ApiErrorKind::NewerContract)
    )
}

impl Client {
    /// Starts an operation with pacing. It needs feature level 3.
    ///
    /// # Errors
    /// `Invalid`: the plan or the pacing is out of bounds. `Denied`: the caller may not, or needs
    /// approvals. `Unknown`: it may have been started.
    pub async fn start_paced_operation(
        &self,
        plan: OperationPlan,
        pacing: OperationPacing,
    ) -> Result<OperationStarted, Error> {
        self.change("start an operation", |api, mutation, timeout| {
            let request = StartPacedOperation::new(mutation, plan.clone(), pacing.clone());
            async move { api.start_paced_operation(request, timeout).await }
        })
        .await
    }

    /// Like [`list_operations`](Self::list_operations), with times, output, and the agents that are
    /// away.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation. `Retry`: no server answered in time.
    pub async fn describe_operations(
        &self,
        number: Option<OperationNumber>,
    ) -> Result<OperationDetails, Error> {
        let described = self.read("list operations", |api, timeout| async move {
            let freshness = Freshness::default();
            api.describe_operations(ListOperations { freshness, number }, timeout)
                .await
        });
        match described.await {
            Err(error) if may_be_too_new(&error) => Ok(self.list_operations(number).await?.into()),
            described => described,
        }
    }

    /// Ends an operation without undoing it. Running steps finish, unless it is called again.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation, or it is over. `Unknown`: it may have been applied.
    pub async fn cancel_operation(&self, number: OperationNumber) -> Result<Done, Error> {
        self.change(
            &format!("cancel operation {number}"),
            |api, mutation, timeout| async move {
                api.cancel_operation(CancelOperation::new(mutation, number), timeout)
                    .await
            },
        )
        .await
    }

    /// Leaves out a node's steps, and takes the node out of the operation's budget.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation or node. `Unknown`: it may have been applied.
    pub async fn exclude_node(
        &self,
        number: OperationNumber,
        node: &NodeName,
    ) -> Result<Done, Error> {
        let what = format!("exclude node {node:?} from operation {number}");
        self.change(&what, |api, mutation, timeout| {
            let request = ExcludeNode::new(mutation, number, node.clone());
            async move { api.exclude_node(request, timeout).await }
        })
        .await
    }

    /// Forgets an agent that is gone for good. Of a present one, forgets that its node had a
    /// session.
    ///
    /// # Errors
    /// `Invalid`: no such agent is known. `Unknown`: it may have been applied.
    pub async fn forget_agent(&self, node: &NodeName) -> Result<Done, Error> {
        self.change(
            &format!("forget the agent of {node:?}"),
            |api, mutation, timeout| {
                let request = ForgetAgent::new(mutation, node.clone());
                async move { api.forget_agent(request, timeout).await }
            },
        )
        .await
    }

    /// The agents of a managed database. Unlike the list of all agents, it takes only the right to
    /// view the set.
    ///
    /// # Errors
    /// `PermissionDenied`: the caller may not view the set.
    pub async fn list_set_agents(&self, set: &GroupName) -> Result<SetAgents, Error> {
        self.read("list the agents of a set", |api, timeout| async move {
            api.list_set_agents(ListSetAgents::new(set.clone()), timeout)
                .await
        })
        .await
    }

    pub(crate) async fn offer_agent(
        &self,
        session: SessionKey,
        agent: &AgentView,
        health: &NodeHealth,
        service_start: Revision,
        seq: u64,
    ) -> Result<Done, Error> {
        let what = format!("offer to work on node {:?}", agent.node);
        self.change(&what, |api, mutation, timeout| {
            let request = OfferAgent::new(
                mutation,
                session,
                agent.clone(),
                health.clone(),
                service_start,
                seq,
            );
            async move { api.offer_agent(request, timeout).await }
        })
        .await
    }

    pub(crate) async fn take_orders(
        &self,
        session: SessionKey,
        known: Revision,
    ) -> Result<AgentOrders, Error> {
        let taken = self.read("take steps", |api, timeout| async move {
            api.take_orders(TakeSteps { session, known }, timeout).await
        });
        match taken.await {
            Err(error) if may_be_too_new(&error) => {
                let taken = self.take_steps(session, known).await?;
                let orders = (taken.orders.into_iter())
                    .map(|it| AgentOrder::new(it, FencingToken::ZERO, false));
                Ok(AgentOrders::new(
                    orders.collect(),
                    taken.revision,
                    Revision::ZERO,
                ))
            }
            taken => taken,
        }
    }

    pub(crate) async fn end_step(
        &self,
        session: SessionKey,
        order: (OperationNumber, u32, u32),
        report: &StepReport,
    ) -> Result<Done, Error> {
        let (number, step, attempt) = order;
        let what = format!("report step {step} of operation {number}");
        let ended = self.change(&what, |api, mutation, timeout| {
            let request = EndStep::new(mutation, session, number, step, attempt, report.clone());
            async move { api.end_step(request, timeout).await }
        });
        match ended.await {
            Err(error) if may_be_too_new(&error) => {
                let result = match &report.outcome {
                    StepOutcome::Done => StepResult::Done,
                    StepOutcome::Failed(why) | StepOutcome::NeedsOperator(why) => {
                        StepResult::Failed(why.clone())
                    }
                };
                self.report_step(session, order, result).await
            }
            ended => ended,
        }
    }
}
