//! Pacing, health and details of operations. These types can grow.

use quorate_types::{
    FeatureLevel, FencingToken, GroupName, NodeHealth, NodeName, OperationNumber, OperationPacing,
    OperationPlan, Revision, SessionKey, StepOrder, StepReport,
};
use serde::Serialize;

use super::extensible::extensible;
use super::{AgentView, Mutation, OperationView, StepView};

extensible! {
    /// Starts an operation with pacing.
    StartPacedOperation {
        /// The part that all changes have.
        mutation: Mutation,
        /// What it does.
        plan: OperationPlan,
        /// When it may take its next node.
        pacing: OperationPacing,
    }
}

extensible! {
    /// Ends an operation without undoing it.
    CancelOperation {
        /// The part that all changes have.
        mutation: Mutation,
        /// The operation.
        number: OperationNumber,
    }
}

extensible! {
    /// Leaves a node out of an operation, and out of its budget.
    ExcludeNode {
        /// The part that all changes have.
        mutation: Mutation,
        /// The operation.
        number: OperationNumber,
        /// The node.
        node: NodeName,
    }
}

extensible! {
    /// Forgets an agent that is gone, or that its node had a session.
    ForgetAgent {
        /// The part that all changes have.
        mutation: Mutation,
        /// The agent's node.
        node: NodeName,
    }
}

extensible! {
    /// Offers to run steps on a node, with the node's health.
    OfferAgent {
        /// The part that all changes have.
        mutation: Mutation,
        /// The agent's session.
        session: SessionKey,
        /// What it offers.
        agent: AgentView,
        /// The result of its health command.
        health: NodeHealth,
        /// [`AgentOrders::service_start`], as the agent knew it before that command began.
        service_start: Revision,
        /// Rises with each offer of the session.
        seq: u64,
    }
}

/// An order, with what an agent needs in order to run no step twice.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentOrder {
    /// The order.
    pub order: StepOrder,
    /// The token of the step's first order on this node. Undoing starts anew.
    pub first_token: FencingToken,
    /// Whether an earlier order ended with its agent's session, without a report.
    pub is_interrupted: bool,
    /// Whether a database that elects its own primary has to step down before the command.
    pub drains: bool,
}

impl AgentOrder {
    /// An order that does not drain.
    #[must_use]
    pub fn new(order: StepOrder, first_token: FencingToken, is_interrupted: bool) -> Self {
        Self {
            order,
            first_token,
            is_interrupted,
            drains: false,
        }
    }
}

extensible! {
    /// What an agent is to do.
    AgentOrders {
        /// All of it. The agent stops what is no longer among them.
        orders: Vec<AgentOrder>,
        /// When any agent's orders changed last.
        revision: Revision,
        /// Rises when the node's service opens a session, and at a roll call.
        service_start: Revision,
    }
}

extensible! {
    /// Reports how an order ended.
    EndStep {
        /// The part that all changes have.
        mutation: Mutation,
        /// The agent's session.
        session: SessionKey,
        /// The operation.
        number: OperationNumber,
        /// The step.
        step: u32,
        /// The order that it is about.
        attempt: u32,
        /// How it ended.
        report: StepReport,
    }
}

extensible! {
    /// Operations with times and output, and all known agents.
    #[derive(Serialize)]
    OperationDetails {
        /// The revision that it is from.
        revision: Revision,
        /// The operations, the oldest first.
        operations: Vec<OperationDetail>,
        /// The nodes that have or had an agent.
        agents: Vec<AgentDetail>,
        /// Below 3, the servers keep no details.
        feature_level: FeatureLevel,
    }
}

extensible! {
    /// Asks which groups a node may serve.
    ListNodePrefixes {
        /// The node.
        node: NodeName,
    }
}

extensible! {
    /// The groups that a node may serve, as far as the caller may view them.
    NodePrefixes {
        /// The beginnings of their names.
        prefixes: Vec<String>,
    }
}

extensible! {
    /// Asks for the agents of a managed database.
    ListSetAgents {
        /// The database's set.
        set: GroupName,
    }
}

extensible! {
    /// The agents of a managed database.
    SetAgents {
        /// The nodes that have or had an agent.
        agents: Vec<AgentDetail>,
    }
}

extensible! {
    /// An operation.
    #[derive(Serialize)]
    OperationDetail {
        /// The summary, without steps. A cancelled operation counts as paused there.
        #[serde(flatten)]
        view: OperationView,
        /// When it may take its next node.
        pacing: OperationPacing,
        /// Whether nothing is left to do.
        is_over: bool,
        /// Whether an operator cancelled it.
        is_cancelled: bool,
        /// Steps that are done. An abort sets this to 0.
        steps_succeeded: u32,
        /// Steps that were left out; while undoing, those of them that had run.
        steps_skipped: u32,
        /// Nodes that do not count against its budget.
        excluded: Vec<NodeName>,
        /// Its steps, if they were asked for.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        each: Vec<StepDetail>,
    }
}

extensible! {
    /// A step of an operation.
    #[derive(Serialize)]
    StepDetail {
        /// The summary.
        #[serde(flatten)]
        view: StepView,
        /// When it first began, in Unix milliseconds.
        began_ms: Option<u64>,
        /// When its last attempt ended.
        ended_ms: Option<u64>,
        /// The end of the last attempt's standard output.
        stdout: String,
        /// The end of its standard error.
        stderr: String,
    }
}

extensible! {
    /// A node that has or had an agent.
    #[derive(Serialize)]
    AgentDetail {
        /// What the agent offered last.
        #[serde(flatten)]
        view: AgentView,
        /// Whether the agent has a session.
        is_present: bool,
        /// The last result of its health command.
        health: NodeHealth,
        /// Whether a process with the node's name has a session.
        has_session: bool,
        /// Why the node counts as unavailable, for people.
        unavailable: Option<String>,
    }
}
