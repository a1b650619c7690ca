//! Operations: routine work on many nodes, one step after another, under limits.

use serde::{Deserialize, Serialize};

use crate::{FencingToken, GroupName, NodeName, OperationNumber};

/// What an operation does, and how carefully.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperationPlan {
    /// What it is for, for people.
    pub title: String,
    /// One begins when the one before is done.
    pub stages: Vec<OperationStage>,
    /// What it must respect.
    pub limits: OperationLimits,
}

impl OperationPlan {
    /// The steps of all stages, in order.
    pub fn steps(&self) -> impl Iterator<Item = &OperationStep> {
        self.stages.iter().flat_map(|stage| &stage.steps)
    }
}

/// Steps that may run side by side.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperationStage {
    /// For people.
    pub name: String,
    /// Once one of its steps has begun, the operation can no longer be undone.
    #[serde(default)]
    pub is_final: bool,
    /// The steps.
    pub steps: Vec<OperationStep>,
}

/// One command on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperationStep {
    /// Where it runs.
    pub on: StepPlace,
    /// The name of a command that the node's agent knows.
    pub run: String,
    /// Further words for the command.
    #[serde(default)]
    pub arguments: Vec<String>,
    /// What must hold before it begins.
    #[serde(default)]
    pub after: StepCondition,
}

/// Where a step runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepPlace {
    /// On this node.
    Node(NodeName),
    /// On the node that leads this group. If another one takes over, the step moves there.
    Leader(GroupName),
}

/// What must hold before a step begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepCondition {
    /// Nothing.
    #[default]
    Nothing,
    /// The node has handed over all that it leads. It is elected again once the step is done.
    Drained,
    /// The node does not lead this group.
    Follows(GroupName),
}

/// What an operation must respect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OperationLimits {
    /// On how many nodes steps may run at once. A node that is away counts, too.
    pub at_once: u32,
    /// On how many nodes with the same value of a label.
    pub per_label: Option<(String, u32)>,
    /// How often a step is tried.
    pub tries: u32,
    /// How many steps may fail before the operation pauses.
    pub failures: u32,
    /// Whether a group may be left without another contender meanwhile.
    pub may_strand: bool,
}

impl Default for OperationLimits {
    fn default() -> Self {
        Self {
            at_once: 1,
            per_label: None,
            tries: 3,
            failures: 0,
            may_strand: false,
        }
    }
}

/// A step that an agent is to carry out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOrder {
    /// The operation.
    pub operation: OperationNumber,
    /// The step's place in it, from 0.
    pub step: u32,
    /// Counts the orders of this step. A report must name it.
    pub attempt: u32,
    /// Rises with each order. Guarded resources refuse a lower one than they have seen.
    pub token: FencingToken,
    /// The command.
    pub run: String,
    /// Further words for it.
    pub arguments: Vec<String>,
    /// Whether to undo it.
    pub undoes: bool,
    /// Whether it was ordered before, so that it may have taken effect.
    pub is_repeated: bool,
}

/// What became of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepResult {
    /// It is done.
    Done,
    /// It failed, for this reason.
    Failed(String),
    /// It goes on. For people: how far it is.
    Running(String),
}

/// What an operator orders about an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationOrder {
    /// Begin no more steps.
    Pause,
    /// Go on.
    Resume,
    /// Try failed steps again, and go on.
    Retry,
    /// Leave out this step.
    Skip(u32),
    /// Undo what was done, in reverse order.
    Abort,
}
