//! Operations: what was ordered, how far it is, and which agents carry out steps
//! (docs/operations.md).
//!
//! The `scheduler` proposes `actions` outside apply, which accepts them within the `budget`.

pub(crate) mod actions;
mod budget;
pub(crate) mod command;
mod level2;
mod orders;
mod scheduler;
pub(crate) mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use quorate_record::Change;
use quorate_text::{Message, Quantity, StepEnd, Text};
use quorate_types::{
    FencingToken, NodeAdmission, NodeName, OperationNumber, OperationPlan, OperationStep,
    Principal, Revision, SessionId, SessionKey, StepOrder, StepPlace, StepResult, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::command::validate;
use crate::context::Context;
use crate::operations::steps::{StepMut, Steps};
use crate::reply::{Outcome, Rejection};
use crate::state::State;

/// Most steps of an operation.
pub const STEPS_MAX: usize = 10_000;
/// Most operations that are not over.
pub const OPERATIONS_MAX: usize = 100;
/// How many operations that are over are remembered.
const OVER_MAX: usize = 100;
/// Most commands that an agent offers, and most further words of a step.
const WORDS_MAX: usize = 100;
/// Most bytes of what an agent says.
const SAID_BYTES_MAX: usize = 512;

/// A process that carries out steps on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agent {
    /// Its session.
    pub session: SessionId,
    /// Labels of the node, by which steps are spread.
    pub labels: BTreeMap<String, String>,
    /// The names of the commands that it knows.
    pub commands: BTreeSet<String>,
}

/// Where a step stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepPhase {
    /// It has not begun, or is to be tried again.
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
}

impl Step {
    fn new() -> Self {
        Self {
            phase: StepPhase::Waiting,
            node: None,
            attempt: 0,
            failed: 0,
            said: String::new(),
            drained: false,
            returns: false,
            label: None,
        }
    }

    /// Whether nothing is left to do about it.
    #[must_use]
    pub fn is_over(&self) -> bool {
        let phase = self.phase;
        matches!(
            phase,
            StepPhase::Done | StepPhase::Skipped | StepPhase::Undone
        )
    }

    /// Whether it keeps its node from other work.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        let phase = self.phase;
        matches!(
            phase,
            StepPhase::Clearing | StepPhase::Ordered { .. } | StepPhase::Returning
        )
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
    /// The positions of the steps on each node that the plan names. Derived from the plan.
    #[serde(skip)]
    by_node: Arc<BTreeMap<NodeName, Vec<usize>>>,
}

impl Operation {
    fn index_nodes(&mut self) {
        let mut by_node: BTreeMap<NodeName, Vec<usize>> = BTreeMap::new();
        for (at, step) in self.plan.steps().enumerate() {
            if let StepPlace::Node(node) = &step.on {
                by_node.entry(node.clone()).or_default().push(at);
            }
        }
        self.by_node = Arc::new(by_node);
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

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OperationStore {
    last: OperationNumber,
    operations: BTreeMap<OperationNumber, Arc<Operation>>,
    agents: Arc<BTreeMap<NodeName, Agent>>,
    /// The revision of the last change of an order.
    ordered_at: Revision,
}

impl OperationStore {
    pub(crate) fn rebuild_index(&mut self) {
        for operation in self.operations.values_mut() {
            Arc::make_mut(operation).index_nodes();
        }
    }

    /// Whether there is nothing to carry out.
    pub(crate) fn is_idle(&self) -> bool {
        self.operations.values().all(|operation| operation.is_over)
    }

    pub(crate) fn check(&self, has_session: impl Fn(SessionId) -> bool) -> Result<(), String> {
        let mut busy = BTreeSet::new();
        for (number, operation) in &self.operations {
            if *number > self.last
                || operation.steps.is_empty()
                || operation.steps.len() != operation.plan.steps().count()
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
        match self.agents.values().all(|agent| has_session(agent.session)) {
            true => Ok(()),
            false => Err("an agent outlived its session".into()),
        }
    }

    /// For a restored cluster: it has no agents yet, and people look first.
    pub(crate) fn restored(&self, reason: &Text) -> Self {
        let mut store = self.clone();
        Arc::make_mut(&mut store.agents).clear();
        for operation in store.operations.values_mut().filter(|it| !it.is_over) {
            let operation = Arc::make_mut(operation);
            operation.paused = Some(reason.clone());
            operation.steps.edit_all(|step| {
                if step.is_under_way() {
                    step.phase = StepPhase::Waiting;
                }
            });
        }
        store
    }
}

/// What an agent said, as far as it is kept.
fn shortened(said: &str) -> String {
    let mut end = said.len().min(SAID_BYTES_MAX);
    while !said.is_char_boundary(end) {
        end -= 1;
    }
    said[..end].to_owned()
}

impl State {
    /// All operations that are remembered.
    pub fn operations(&self) -> impl DoubleEndedIterator<Item = (OperationNumber, &Operation)> {
        let operations = self.operations.operations.iter();
        operations.map(|(number, operation)| (*number, operation.as_ref()))
    }

    /// The agents, by the node that they work on.
    pub fn agents(&self) -> impl Iterator<Item = (&NodeName, &Agent)> {
        self.operations.agents.iter()
    }

    /// When any agent's orders changed last.
    #[must_use]
    pub fn ordered_at(&self) -> Revision {
        self.operations.ordered_at
    }

    /// What a session's agent is to do.
    #[must_use]
    pub fn orders_for(&self, session: SessionId) -> Vec<StepOrder> {
        let mut orders = Vec::new();
        for (number, operation) in self.operations().filter(|(_, it)| !it.is_over) {
            for (at, step) in operation.steps.under_way() {
                if let StepPhase::Ordered {
                    session: by,
                    token,
                    undoes,
                } = step.phase
                    && by == session
                {
                    let planned = operation.planned_at(at);
                    orders.push(StepOrder {
                        operation: number,
                        step: u32::try_from(at).expect("at most STEPS_MAX"),
                        attempt: step.attempt,
                        token,
                        run: planned.run.clone(),
                        arguments: planned.arguments.clone(),
                        undoes,
                        is_repeated: step.attempt > 1,
                    });
                }
            }
        }
        orders
    }

    /// What the agent of a node says about the label by which an operation is limited.
    fn limit_label(&self, plan: &OperationPlan, node: &NodeName) -> Option<&String> {
        let (label, _) = plan.limits.per_label.as_ref()?;
        self.operations.agents.get(node)?.labels.get(label)
    }

    /// Marks the operations as changed, which wakes their agents.
    fn touch_operations(&mut self, cx: &mut Context<'_>) {
        let now = self.revision_next();
        Arc::make_mut(&mut self.operations).ordered_at = now;
        cx.changed = true;
        cx.drives = true;
    }

    fn operation_mut(&mut self, number: OperationNumber) -> Result<&mut Operation, Rejection> {
        let store = Arc::make_mut(&mut self.operations);
        let operation = store.operations.get_mut(&number);
        let operation = operation.filter(|it| !it.is_over);
        operation
            .map(Arc::make_mut)
            .ok_or(Rejection::UnknownOperation { operation: number })
    }

    /// An operator decides about a node: steps that drained it do not open it again.
    pub(crate) fn keep_admission(&mut self, node: &NodeName) {
        let drained = self.operations().flat_map(|(number, operation)| {
            let here = operation
                .steps
                .drained()
                .filter(|(_, step)| step.node.as_ref() == Some(node));
            here.map(move |(at, _)| (number, at))
        });
        for (number, at) in drained.collect::<Vec<_>>() {
            self.step_mut(number, at).drained = false;
        }
    }

    fn step_mut(&mut self, number: OperationNumber, at: usize) -> StepMut<'_> {
        let operation = Arc::make_mut(&mut self.operations)
            .operations
            .get_mut(&number);
        Arc::make_mut(operation.expect("the caller knows the operation"))
            .steps
            .edit(at)
    }

    fn running_operations(&self) -> impl Iterator<Item = (OperationNumber, &Operation)> {
        self.operations().filter(|(_, it)| !it.is_over)
    }

    /// Lets a node that was drained for a step be elected again.
    fn reopen(&mut self, cx: &mut Context<'_>, node: &NodeName) {
        let is_drained = self
            .node(node)
            .is_some_and(|node| node.admission == NodeAdmission::Draining);
        if is_drained {
            let opened = self.admit_node(cx, node, NodeAdmission::Open);
            opened.expect("a known node can be opened");
        }
    }

    fn pause_operation(&mut self, cx: &mut Context<'_>, number: OperationNumber, why: Message) {
        let paused = self.text(why.clone());
        let operation = self.operation_mut(number).expect("it is under way");
        operation.paused = Some(paused);
        let what = Message::OperationPaused {
            operation: number,
            title: operation.plan.title.clone(),
            reason: Box::new(why),
        };
        cx.notes.steps.push(Change::Step {
            operation: number,
            node: None,
            what: what.into(),
        });
    }

    fn end_operation(&mut self, cx: &mut Context<'_>, operation: OperationNumber) {
        let found = self.operation_mut(operation).expect("it is under way");
        found.is_over = true;
        found.paused = None;
        let title = found.plan.title.clone();
        let what = match found.undoes {
            true => Message::OperationUndone { operation, title },
            false => Message::OperationDone { operation, title },
        };
        cx.notes.steps.push(Change::Step {
            operation,
            node: None,
            what: what.into(),
        });
    }

    pub(crate) fn offer_steps(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionKey,
        node: &NodeName,
        labels: &BTreeMap<String, String>,
        commands: &BTreeSet<String>,
    ) -> Outcome {
        self.unrevoked(session)?;
        validate::at_most(Quantity::AgentCommands, commands.len(), WORDS_MAX)?;
        let before = self.operations.agents.get(node);
        if let Some(other) = before.filter(|agent| agent.session != session.id) {
            return Err(Rejection::NodeLive {
                node: node.clone(),
                session: other.session,
            });
        }
        let agent = Agent {
            session: session.id,
            labels: labels.clone(),
            commands: commands.clone(),
        };
        if before != Some(&agent) {
            let store = Arc::make_mut(&mut self.operations);
            // A session works on one node.
            Arc::make_mut(&mut store.agents).retain(|_, agent| agent.session != session.id);
            Arc::make_mut(&mut store.agents).insert(node.clone(), agent);
            self.touch_operations(cx);
        }
        Self::done()
    }

    /// Forgets the agents of sessions that ended.
    pub(crate) fn drop_agents(&mut self, cx: &mut Context<'_>, session: SessionId) {
        let found = self.agents().find(|(_, agent)| agent.session == session);
        if let Some(node) = found.map(|(node, _)| node.clone()) {
            self.renew_name(crate::access::owners::Name::Agent(node));
            let store = Arc::make_mut(&mut self.operations);
            Arc::make_mut(&mut store.agents).retain(|_, agent| agent.session != session);
            self.touch_operations(cx);
        }
    }

    pub(crate) fn report_step(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionKey,
        (number, at, attempt): (OperationNumber, u32, u32),
        result: &StepResult,
    ) -> Outcome {
        self.unrevoked(session)?;
        let operation = self.operation_mut(number)?;
        let (tries, title) = (operation.plan.limits.tries, operation.plan.title.clone());
        let step = operation.steps.get(at as usize).filter(|step| {
            let is_by =
                matches!(step.phase, StepPhase::Ordered { session: by, .. } if by == session.id);
            is_by && step.attempt == attempt
        });
        let step = step.ok_or(Rejection::StaleStep {
            operation: number,
            step: at,
        })?;
        let StepPhase::Ordered { undoes, .. } = step.phase else {
            unreachable!("only an ordered step was found");
        };
        let mut step = operation.steps.edit(at as usize);
        let node = step.node.clone();
        let end = match result {
            StepResult::Running(said) => {
                step.said = shortened(said);
                cx.changed = true;
                return Self::done();
            }
            StepResult::Done => {
                step.said = String::new();
                step.phase = match undoes {
                    true => StepPhase::Undone,
                    false => StepPhase::Returning,
                };
                if undoes {
                    StepEnd::Undone
                } else {
                    StepEnd::Done
                }
            }
            StepResult::Failed(why) => {
                step.said = shortened(why);
                step.failed += 1;
                step.phase = match step.failed >= tries {
                    true => StepPhase::Failed,
                    false => StepPhase::Waiting,
                };
                StepEnd::Failed(step.said.clone())
            }
        };
        let is_undone = step.phase == StepPhase::Undone && std::mem::take(&mut step.drained);
        drop(step);
        if let Some(node) = node.as_ref().filter(|_| is_undone) {
            self.reopen(cx, node);
        }

        cx.notes.steps.push(Change::Step {
            operation: number,
            node: node.clone(),
            what: Message::StepEnded {
                operation: number,
                title,
                step: at,
                node,
                end,
            }
            .into(),
        });
        self.touch_operations(cx);
        Self::done()
    }
}
