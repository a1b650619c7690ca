//! Calls about operations and their agents.

use quorate_types::{
    GroupName, NodeHealth, NodeName, OperationNumber, OperationPacing, OperationPlan, Revision,
    SessionKey, StepReport,
};
use quorate_wire::ApiClient;
use quorate_wire::api::{
    AgentOrders, AgentView, CancelOperation, Done, EndStep, ExcludeNode, ForgetAgent, Freshness,
    ListNodePrefixes, ListOperations, ListSetAgents, NodePrefixes, OfferAgent, OperationDetails,
    OperationStarted, SetAgents, StartPacedOperation, TakeSteps,
};

use super::Client;
use crate::error::Error;

impl Client {
    /// Starts an operation with pacing.
    ///
    /// # Errors
    /// `Invalid`: the plan or the pacing is out of bounds. `Denied`: the caller may not, or needs
    /// approvals. `Unknown`: it may have been started.
    pub async fn start_paced_operation(
        &self,
        plan: OperationPlan,
        pacing: OperationPacing,
    ) -> Result<OperationStarted, Error> {
        let request = |mutation| StartPacedOperation::new(mutation, plan, pacing);
        self.change(
            "start an operation",
            ApiClient::start_paced_operation,
            request,
        )
        .await
    }

    /// Reads the operations that are remembered, and all known agents. With a number, only that
    /// operation, with its steps.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation. `Retry`: no server answered in time.
    pub async fn describe_operations(
        &self,
        number: Option<OperationNumber>,
    ) -> Result<OperationDetails, Error> {
        let freshness = Freshness::default();
        let request = ListOperations { freshness, number };
        self.read("list operations", ApiClient::describe_operations, request)
            .await
    }

    /// Ends an operation without undoing it. Running steps finish, unless it is called again.
    ///
    /// # Errors
    /// `Invalid`: there is no such operation, or it is over. `Unknown`: it may have been applied.
    pub async fn cancel_operation(&self, number: OperationNumber) -> Result<Done, Error> {
        let what = format!("cancel operation {number}");
        let request = |mutation| CancelOperation::new(mutation, number);
        self.change(&what, ApiClient::cancel_operation, request)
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
        let request = |mutation| ExcludeNode::new(mutation, number, node.clone());
        self.change(&what, ApiClient::exclude_node, request).await
    }

    /// Forgets an agent that is gone for good. Of a present one, forgets that its node had a
    /// session.
    ///
    /// # Errors
    /// `Invalid`: no such agent is known. `Unknown`: it may have been applied.
    pub async fn forget_agent(&self, node: &NodeName) -> Result<Done, Error> {
        let what = format!("forget the agent of {node:?}");
        let request = |mutation| ForgetAgent::new(mutation, node.clone());
        self.change(&what, ApiClient::forget_agent, request).await
    }

    /// The agents of a managed database. Unlike the list of all agents, it takes only the right to
    /// view the set.
    ///
    /// # Errors
    /// `PermissionDenied`: the caller may not view the set.
    pub async fn list_set_agents(&self, set: &GroupName) -> Result<SetAgents, Error> {
        let (what, request) = ("list the agents of a set", ListSetAgents::new(set.clone()));
        self.read(what, ApiClient::list_set_agents, request).await
    }

    /// The prefixes of the groups that a node may serve, as far as the caller may view them.
    ///
    /// # Errors
    /// `Denied`: the node is another team's.
    pub async fn list_node_prefixes(&self, node: &NodeName) -> Result<NodePrefixes, Error> {
        let what = format!("list the prefixes of node {node:?}");
        let request = ListNodePrefixes::new(node.clone());
        self.read(&what, ApiClient::list_node_prefixes, request)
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
        let (agent, health) = (agent.clone(), health.clone());
        let request =
            |mutation| OfferAgent::new(mutation, session, agent, health, service_start, seq);
        self.change(&what, ApiClient::offer_agent, request).await
    }

    pub(crate) async fn take_orders(
        &self,
        session: SessionKey,
        known: Revision,
    ) -> Result<AgentOrders, Error> {
        let request = TakeSteps { session, known };
        self.read("take steps", ApiClient::take_orders, request)
            .await
    }

    pub(crate) async fn end_step(
        &self,
        session: SessionKey,
        order: (OperationNumber, u32, u32),
        report: &StepReport,
    ) -> Result<Done, Error> {
        let (number, step, attempt) = order;
        let what = format!("report step {step} of operation {number}");
        let request =
            |mutation| EndStep::new(mutation, session, number, step, attempt, report.clone());
        self.change(&what, ApiClient::end_step, request).await
    }
}
