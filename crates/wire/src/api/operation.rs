//! Operations: routine work on many nodes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{
    NodeName, OperationNumber, OperationOrder, OperationPlan, OperationStep, Principal, Revision,
    SessionKey, StepResult,
};
use serde::Serialize;

use super::{Freshness, Mutation};

/// Starts an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartOperation {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// What it does.
    pub plan: OperationPlan,
}

/// The answer to [`StartOperation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct OperationStarted {
    /// The revision after it.
    pub revision: Revision,
    /// Its number.
    pub number: OperationNumber,
}

/// Asks for operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ListOperations {
    /// How fresh the answer must be.
    pub freshness: Freshness,
    /// Only this one, with all its steps.
    pub number: Option<OperationNumber>,
}

/// How an operation stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationStatus {
    /// It goes on.
    Running,
    /// It begins no more steps.
    Paused,
    /// It undoes what was done.
    Undoing,
    /// It is done.
    Done,
    /// It was undone.
    Undone,
}

/// An operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OperationView {
    /// Its number.
    pub number: OperationNumber,
    /// What it is for.
    pub title: String,
    /// Who ordered it.
    pub by: Principal,
    /// When, in Unix milliseconds.
    pub at_ms: u64,
    /// How it stands.
    pub status: OperationStatus,
    /// Why it begins no more steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused: Option<String>,
    /// How many steps it has.
    pub steps: u32,
    /// How many of them are over.
    pub steps_done: u32,
    /// Its steps, if they were asked for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub each: Vec<StepView>,
}

/// How a step stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StepStatus {
    /// It has not begun, or is to be tried again.
    Waiting,
    /// Its node hands over what it leads.
    Clearing,
    /// An agent works on it.
    Running,
    /// It is done, and its node is to come back.
    Returning,
    /// It is done.
    Done,
    /// It failed too often.
    Failed,
    /// It was undone.
    Undone,
    /// It was left out.
    Skipped,
}

/// A step of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StepView {
    /// The stage that it belongs to.
    pub stage: String,
    /// What it does.
    pub step: OperationStep,
    /// How it stands.
    pub status: StepStatus,
    /// The node that it runs on, or ran on last.
    pub node: Option<NodeName>,
    /// How often it was ordered.
    pub attempt: u32,
    /// What its agent said last, or what it waits for.
    pub said: String,
}

/// Carries out steps on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AgentView {
    /// The node.
    pub node: NodeName,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The names of the commands that it knows.
    pub commands: BTreeSet<String>,
}

/// Steers an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SteerOperation {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The operation.
    pub number: OperationNumber,
    /// What to do.
    pub order: OperationOrder,
}

/// Asks what an agent is to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TakeSteps {
    /// The agent's session.
    pub session: SessionKey,
    /// The revision of the last answer; 0: there was none.
    pub known: Revision,
}

/// Reports what became of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportStep {
    /// The part that all changes have.
    pub mutation: Mutation,
    /// The agent's session.
    pub session: SessionKey,
    /// The operation.
    pub operation: OperationNumber,
    /// The step.
    pub step: u32,
    /// The order that it is about.
    pub attempt: u32,
    /// What became of it.
    pub result: StepResult,
}
