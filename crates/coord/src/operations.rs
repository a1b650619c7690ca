//! Operations: what was ordered, how far it is, and which agents carry out steps
//! (docs/guides/operations.md).
//!
//! The `scheduler` proposes `actions` outside apply, which accepts them within the `budget`.
//! Operators give `orders`; `agents` send `reports`.

pub(crate) mod actions;
pub(crate) mod agents;
mod budget;
mod claims;
pub(crate) mod command;
mod explain;
pub(crate) mod flat;
mod handles;
mod handover;
mod level2;
mod liveness;
mod orders;
mod probation;
pub(crate) mod progress;
mod reports;
mod roll_call;
mod scheduler;
pub(crate) mod scope;
pub(crate) mod steps;
pub(crate) mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use quorate_text::{Message, Text};
use quorate_types::{
    ClusterTime, FencingToken, GroupName, NAME_BYTES_MAX, NodeName, OperationNumber, OperationPlan,
    OperationStep, Principal, Revision, SessionId, StepCondition, StepPlace, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::level::Rule;
use crate::nodes::agents::AgentStore;
use crate::operations::progress::{OperationProgress, StepRecord};
use crate::operations::roll_call::RollCall;
use crate::operations::steps::{StepMut, Steps};
use crate::reply::Rejection;

pub use handles::OperationReader;
pub(crate) use handles::OperationWriter;

/// Most steps of an operation.
pub const STEPS_MAX: usize = 10_000;
/// Most operations that are not over.
pub const OPERATIONS_MAX: usize = 100;
/// How many operations that are over are remembered.
const OVER_MAX: usize = 100;
/// Most commands that an agent offers, and most further words of a step.
const WORDS_MAX: usize = 100;

/// Where a step stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepPhase {
    /// It has not begun, or is to be tried again.
    #[default]
    Waiting,
    /// Its node hands over what it leads.
    Clearing,
    /// An agent works on it.
    Ordered {
        /// The agent's session.
        session: SessionId,
        /// The order's token.
        token: FencingToken,
        /// Whether it undoes the step.
        undoes: bool,
    },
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

/// One step's progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Where it stands.
    pub phase: StepPhase,
    /// The node that it runs on, or ran on last.
    pub node: Option<NodeName>,
    /// How often it was ordered.
    pub attempt: u32,
    /// How often it failed since an operator last had it tried.
    pub failed: u32,
    /// What its agent said last.
    pub said: String,
    /// Whether its node was drained for it.
    drained: bool,
    /// Whether its node had a session when it began, so that it is to have one again.
    returns: bool,
    /// Its node's value of the label by which the operation is limited, also while its agent is away.
    label: Option<String>,
    /// Its times and output.
    pub record: StepRecord,
    /// Only while it is clearing.
    roll_call: Option<RollCall>,
}

impl Step {
    /// Whether it keeps a node drained that no operator has closed.
    #[must_use]
    pub fn has_closed_node(&self) -> bool {
        self.drained && !self.record.was_cordoned
    }

    /// Whether it is done, undone or skipped.
    #[must_use]
    pub fn is_over(&self) -> bool {
        use StepPhase::{Done, Skipped, Undone};
        matches!(self.phase, Done | Skipped | Undone)
    }

    /// Whether it keeps its node from other work.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        use StepPhase::{Clearing, Ordered, Returning};
        matches!(self.phase, Clearing | Ordered { .. } | Returning)
    }
}

/// An operation, and how far it is.
///
/// # Invariants
/// - `steps` are those of the plan's stages, in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// What it does.
    pub plan: Arc<OperationPlan>,
    /// Who ordered it.
    pub by: Principal,
    /// When, by the clock of the server that was asked.
    pub at: WallTime,
    /// Its steps.
    pub steps: Steps,
    /// Why it begins no more steps.
    pub paused: Option<Text>,
    /// Whether it undoes what was done.
    pub undoes: bool,
    /// Whether nothing is left to do.
    pub is_over: bool,
    /// Its pacing, and operators' decisions.
    pub progress: OperationProgress,
    /// The groups whose leaders or followers its steps are for. Derived from the plan.
    #[serde(skip)]
    groups: Arc<BTreeSet<GroupName>>,
    /// The positions of the steps on each node that the plan names. Derived from the plan.
    #[serde(skip)]
    by_node: Arc<BTreeMap<NodeName, Vec<usize>>>,
}

impl Operation {
    fn index_places(&mut self) {
        let mut by_node: BTreeMap<NodeName, Vec<usize>> = BTreeMap::new();
        let mut groups = BTreeSet::new();
        for (at, step) in self.plan.steps().enumerate() {
            match &step.on {
                StepPlace::Node(node) => by_node.entry(node.clone()).or_default().push(at),
                StepPlace::Leader(group) => drop(groups.insert(group.clone())),
            }
            if let StepCondition::Follows(group) = &step.after {
                groups.insert(group.clone());
            }
        }
        (self.by_node, self.groups) = (Arc::new(by_node), Arc::new(groups));
    }

    /// How many steps were left out. While undoing, only those that had run.
    #[must_use]
    pub fn steps_skipped(&self) -> usize {
        let counts =
            |step: &&Step| step.phase == StepPhase::Skipped && (!self.undoes || step.attempt > 0);
        self.steps.iter().filter(counts).count()
    }

    /// The stage of a step: the positions of its steps, and those steps in the plan.
    fn stage_of(&self, at: usize) -> (Range<usize>, &[OperationStep]) {
        let mut start = 0;
        for stage in &self.plan.stages {
            let end = start + stage.steps.len();
            if at < end {
                return (start..end, &stage.steps);
            }
            start = end;
        }
        unreachable!("step {at} is not in the plan")
    }

    fn planned_at(&self, at: usize) -> &OperationStep {
        let (stage, steps) = self.stage_of(at);
        &steps[at - stage.start]
    }

    /// The first stage with steps left, or the last one while undoing.
    fn current_stage(&self) -> (Range<usize>, &[OperationStep]) {
        let open = self.steps.open();
        let next = if self.undoes {
            open.get_max()
        } else {
            open.get_min()
        };
        next.map_or((0..0, &[]), |at| self.stage_of(*at))
    }

    /// The plan's steps, each with the place of its stage.
    pub fn planned(&self) -> impl Iterator<Item = (usize, &OperationStep)> {
        let stages = self.plan.stages.iter().enumerate();
        stages.flat_map(|(stage, found)| found.steps.iter().map(move |step| (stage, step)))
    }
}

/// The operations that run, and the latest that are over.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OperationStore {
    last: OperationNumber,
    by_number: BTreeMap<OperationNumber, Arc<Operation>>,
    agents: AgentStore,
    /// The revision of the last change of an order.
    ordered_at: Revision,

    /// From level 3 on: cluster time and wall time of the last order or report.
    clocks: (ClusterTime, WallTime),
    /// From level 3 on: the group that a node must not lead, because of a step that is under way.
    barred: BTreeMap<NodeName, GroupName>,
}

impl OperationStore {
    pub(crate) fn agents(&self) -> &AgentStore {
        &self.agents
    }

    pub(crate) fn rebuild_index(&mut self) {
        for operation in self.by_number.values_mut() {
            Arc::make_mut(operation).index_places();
        }
    }

    /// Whether there is nothing to carry out.
    pub(crate) fn is_idle(&self) -> bool {
        self.by_number.values().all(|operation| operation.is_over)
    }

    pub(crate) fn check(&self, has_session: impl Fn(SessionId) -> bool) -> Result<(), String> {
        let mut busy = BTreeSet::new();
        for (number, operation) in &self.by_number {
            if *number > self.last
                || operation.steps.is_empty()
                || operation.steps.len() != operation.plan.steps().count()
                || operation.progress.canaries.last() >= Some(&(operation.steps.len() as u32))
            {
                return Err(format!("operation {number} does not match its plan"));
            }
            for step in operation.steps.iter().filter(|step| step.is_under_way()) {
                let is_served = match step.phase {
                    StepPhase::Ordered { session, .. } => has_session(session),
                    _ => true,
                };
                if operation.is_over || !is_served || !busy.insert(&step.node) {
                    return Err(format!("a step of operation {number} is wrongly under way"));
                }
            }
        }
        let mut agents = self.agents.present();
        match agents.all(|(_, agent)| has_session(agent.session)) {
            true => Ok(()),
            false => Err("an agent outlived its session".into()),
        }
    }

    /// The store after a restore: no agent is present, and all operations are paused.
    ///
    /// From level 3 on, there is an `at`, which tells agents that know of later orders to ask
    /// again. Operations can then only be cancelled: any step may have been done or undone
    /// meanwhile.
    pub(crate) fn restored(&self, reason: &Text, at: Option<Revision>) -> Self {
        let mut store = self.clone();
        store.ordered_at = at.unwrap_or(store.ordered_at);
        store.agents.clear_present();
        store.barred.clear();
        let operations = store.by_number.values_mut();
        for operation in operations.filter(|operation| !operation.is_over) {
            let operation = Arc::make_mut(operation);
            operation.paused = Some(reason.clone());
            operation.progress.is_cancelled = at.is_some();
            operation.progress.is_held = at.is_some();
            operation.steps.edit_all(|step| {
                if step.is_under_way() {
                    step.phase = StepPhase::Waiting;
                }
            });
        }
        store
    }

    /// All operations that are remembered.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (OperationNumber, &Operation)> {
        let operations = self.by_number.iter();
        operations.map(|(number, operation)| (*number, operation.as_ref()))
    }

    /// When any agent's orders changed last.
    #[must_use]
    pub fn ordered_at(&self) -> Revision {
        self.ordered_at
    }

    fn running(&self) -> impl Iterator<Item = (OperationNumber, &Operation)> {
        self.iter().filter(|(_, operation)| !operation.is_over)
    }
}

impl<'a> OperationReader<'a> {
    /// What the agent of a node says about the label by which an operation is limited. Each step
    /// keeps a copy, so a long value is left out. The budget then assumes that it matches.
    fn limit_label(&self, plan: &OperationPlan, node: &NodeName) -> Option<&'a String> {
        let (label, _) = plan.limits.per_label.as_ref()?;
        let value = self.operations.agents.present_on(node)?.labels.get(label);
        value.filter(|value| value.len() <= NAME_BYTES_MAX || !self.now.has(Rule::SizeLimits))
    }
}

impl OperationWriter<'_> {
    /// Marks the operations as changed, which wakes their agents.
    pub(crate) fn touch_operations(&mut self, cx: &mut Context<'_>) {
        let now = self.now.revision_next();
        Arc::make_mut(self.operations).ordered_at = now;
        cx.changed = true;
        cx.drives = true;
    }

    fn operation_mut(&mut self, number: OperationNumber) -> Result<&mut Operation, Rejection> {
        let store = Arc::make_mut(self.operations);
        let operation = store.by_number.get_mut(&number);
        let operation = operation.filter(|operation| !operation.is_over);
        operation
            .map(Arc::make_mut)
            .ok_or(Rejection::UnknownOperation { operation: number })
    }

    /// An operation that the caller has found to be under way.
    fn running_mut(&mut self, number: OperationNumber) -> &mut Operation {
        self.operation_mut(number).expect("it is under way")
    }

    fn step_mut(&mut self, number: OperationNumber, at: usize) -> StepMut<'_> {
        let operation = Arc::make_mut(self.operations).by_number.get_mut(&number);
        let operation = Arc::make_mut(operation.expect("the caller knows the operation"));
        operation.steps.edit(at)
    }

    fn pause_operation(&mut self, cx: &mut Context<'_>, number: OperationNumber, why: Message) {
        cx.paused.push(number);
        let paused = self.now.text(why.clone());
        let operation = self.running_mut(number);
        operation.paused = Some(paused);
        let what = Message::OperationPaused {
            operation: number,
            title: operation.plan.title.clone(),
            reason: Box::new(why),
        };
        cx.notes.add_step(number, None, what);
    }

    fn end_operation(&mut self, cx: &mut Context<'_>, operation: OperationNumber) {
        let found = self.running_mut(operation);
        found.is_over = true;
        found.paused = None;
        let title = found.plan.title.clone();
        let (skipped, undoes) = (found.steps_skipped(), found.undoes);
        let what = if found.progress.is_cancelled {
            Message::OperationCancelled { operation, title }
        } else if skipped > 0 && self.now.has(Rule::StepRecords) {
            Message::OperationEndedWithSkips {
                operation,
                title,
                undoes,
                skipped,
            }
        } else if undoes {
            Message::OperationUndone { operation, title }
        } else {
            Message::OperationDone { operation, title }
        };
        cx.notes.add_step(operation, None, what);
    }
}
