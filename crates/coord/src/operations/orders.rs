//! What operators order about operations: starting and steering them.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_text::{Message, Quantity, StepEnd};
use quorate_types::{
    Action, FencingToken, MaintenanceWindow, NodeName, OperationNumber, OperationOrder,
    OperationPacing, OperationPlan, OperationStep, Revision, StepCondition, StepPlace,
};

use super::{OVER_MAX, WORDS_MAX};
use crate::access::EVERYWHERE;
use crate::command::validate::{at_most, within};
use crate::command::{Envelope, validate};
use crate::context::Context;
use crate::level::Rule;
use crate::operations::progress::OperationProgress;
use crate::operations::{
    OPERATIONS_MAX, Operation, OperationReader, OperationStore, OperationWriter, STEPS_MAX, Step,
    StepPhase,
};
use crate::reply::{Outcome, Rejection, Reply, done};

const CANARIES_MAX: u32 = 100;
/// The title is copied into the record for each step, and a stage's name into each step's view.
const TITLE_BYTES_MAX: usize = 1_024;
const DAY_MINUTES: u32 = 24 * 60;
const WAIT_MS_MIN: u64 = 1_000;
const WAIT_MS_MAX: u64 = 30 * 24 * 3_600_000;

fn cannot(operation: OperationNumber, why: Message) -> Rejection {
    let why = why.into();
    Rejection::CannotSteer { operation, why }
}

/// Only a restore leaves a cancelled operation with steps that are not under way.
fn check_not_restored(number: OperationNumber, operation: &Operation) -> Result<(), Rejection> {
    let steps = &operation.steps;
    match operation.progress.is_cancelled && steps.open().len() > steps.under_way().count() {
        true => Err(cannot(number, Message::OutdatedByRestore)),
        false => Ok(()),
    }
}

fn check_pacing(pacing: &OperationPacing) -> Result<(), Rejection> {
    at_most(Quantity::Canaries, pacing.canary, CANARIES_MAX)?;
    at_most(Quantity::StepDelay, pacing.delay_ms, WAIT_MS_MAX)?;
    at_most(Quantity::SettleTime, pacing.settle_ms, WAIT_MS_MAX)?;
    let wait_ms = pacing.wait_max_ms;
    within(Quantity::WaitMax, wait_ms, WAIT_MS_MIN, WAIT_MS_MAX)?;
    if let Some(window) = &pacing.window {
        let (days, opens) = (window.days, window.opens_minute);
        within(Quantity::WindowDays, days, 1, MaintenanceWindow::EVERY_DAY)?;
        at_most(Quantity::WindowOpening, opens, DAY_MINUTES - 1)?;
        within(Quantity::WindowLength, window.minutes, 1, DAY_MINUTES)?;
    }
    Ok(())
}

fn check_plan(plan: &OperationPlan) -> Result<(), Rejection> {
    within(Quantity::Steps, plan.steps().count(), 1, STEPS_MAX)?;
    let limits = &plan.limits;
    let per_label = limits.per_label.as_ref().map_or(1, |(_, most)| *most);
    let positive = [
        (Quantity::NodesAtOnce, limits.at_once),
        (Quantity::Tries, limits.tries),
        (Quantity::NodesPerLabel, per_label),
    ];
    for (what, found) in positive {
        if found == 0 {
            return Err(validate::beyond(what, found, Message::AtLeast { min: 1 }));
        }
    }
    for step in plan.steps() {
        if !step.arguments.is_empty() {
            within(Quantity::StepArguments, step.arguments.len(), 1, WORDS_MAX)?;
        }
    }
    Ok(())
}

/// The limits that level 3 adds to a plan.
fn check_stages(plan: &OperationPlan) -> Result<(), Rejection> {
    at_most(Quantity::Stages, plan.stages.len(), STEPS_MAX)?;
    at_most(Quantity::TitleSize, plan.title.len(), TITLE_BYTES_MAX)?;
    let sizes = plan.stages.iter().map(|stage| stage.name.len());
    let longest = sizes.max().unwrap_or(0);
    at_most(Quantity::StageNameSize, longest, TITLE_BYTES_MAX)
}

impl OperationStore {
    /// How many steps an order about an operation may change.
    pub(crate) fn steering_effort(&self, number: OperationNumber) -> usize {
        self.by_number
            .get(&number)
            .map_or(1, |operation| operation.steps.len())
    }
}

impl OperationReader<'_> {
    /// The nodes with agents that contend in groups on whose leaders a plan has steps.
    pub(super) fn possible_leaders(&self, plan: &OperationPlan) -> BTreeSet<NodeName> {
        let groups = plan.steps().filter_map(|step| match &step.on {
            StepPlace::Leader(name) => self.groups.get(name),
            StepPlace::Node(_) => None,
        });
        let sessions: BTreeSet<_> = groups.flat_map(|group| group.contenders.keys()).collect();
        let ids = sessions.into_iter();
        let nodes = ids.filter_map(|id| self.sessions.node_name(*id));
        let with_agents = nodes.filter(|node| self.operations.agents.knows(node));
        with_agents.cloned().collect()
    }

    /// Refuses a plan whose work on groups would miss data. The groups may have changed since it
    /// was made, and shards cannot split or merge once it runs.
    fn check_groups_of(&self, operation: &Operation) -> Result<(), Rejection> {
        let refuse = |why| Err(cannot(self.operations.last.next(), why));
        // Such a step would chase the leadership from node to node.
        let contradicts = |step: &OperationStep| match (&step.on, &step.after) {
            (StepPlace::Leader(_), StepCondition::Drained) => true,
            (StepPlace::Leader(led), StepCondition::Follows(followed)) => led == followed,
            _ => false,
        };
        if let Some(step) = operation.plan.steps().position(contradicts) {
            return refuse(Message::StepContradicts { step });
        }
        let resharding = self.shard_reader().resharding();
        let mut planned = operation.groups.iter();
        if let Some(group) = planned.clone().find(|name| resharding.contains(name)) {
            let group = group.clone();
            return refuse(Message::GroupReshards { group });
        }
        let Some(prefix) = &operation.progress.pacing.covers else {
            return Ok(());
        };
        let names = self.groups.with_prefix(prefix).map(|group| &group.key.name);
        let mut missed = names.filter(|name| !operation.groups.contains(*name));
        let gone = || planned.find(|name| self.groups.get(name).is_none());
        match missed.next().or_else(gone).cloned() {
            Some(group) => refuse(Message::PlanOutdated { group }),
            None => Ok(()),
        }
    }

    pub(super) fn is_down(&self, node: &NodeName) -> bool {
        self.nodes().outage_of(node).is_some() || self.nodes().is_unheard(node)
    }
}

impl OperationWriter<'_> {
    pub(crate) fn start_operation(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        plan: &OperationPlan,
        pacing: &OperationPacing,
    ) -> Outcome {
        check_plan(plan)?;
        check_pacing(pacing)?;
        if self.now.has(Rule::SizeLimits) {
            check_stages(plan)?;
        }
        let under_way = self.operations.running().count();
        at_most(Quantity::Operations, under_way + 1, OPERATIONS_MAX)?;
        let steps = plan.steps().map(|planned| {
            let mut step = Step::default();
            if let StepPlace::Node(node) = &planned.on {
                step.label = self.reader().limit_label(plan, node).cloned();
            }
            step
        });
        let mut operation = Operation {
            by_node: Arc::default(),
            groups: Arc::default(),
            progress: OperationProgress {
                pacing: pacing.clone(),
                ..OperationProgress::default()
            },
            steps: steps.collect(),
            plan: Arc::new(plan.clone()),
            by: envelope.principal.clone(),
            at: envelope.wall,
            paused: None,
            undoes: false,
            is_over: false,
        };
        operation.index_places();
        if self.now.has(Rule::OperationsExcludeResharding) {
            self.reader().check_groups_of(&operation)?;
            operation.progress.leaders = self.reader().possible_leaders(plan);
        }
        let may_operate_all = self.roles.allow(&operation.by, Action::Operate, EVERYWHERE);
        if self.now.has(Rule::TeamOperations) && may_operate_all.is_err() {
            let scope = self.reader().scope_of_plan(plan, pacing.covers.as_deref());
            operation.progress.scope = Some(Arc::new(scope));
        }
        self.note_clocks(envelope);
        let (now, store) = (self.now.time, Arc::make_mut(self.operations));
        store.last = store.last.next();
        let number = store.last;
        store.by_number.insert(number, Arc::new(operation));
        // Budgets still count the nodes whose commands are being stopped.
        let has_stopped =
            |operation: &Operation| operation.progress.stopping.values().all(|at| *at <= now);
        let over = (store.by_number.iter())
            .filter(|(_, operation)| operation.is_over && has_stopped(operation));
        let over: Vec<_> = over.map(|(number, _)| *number).collect();
        for old in over.iter().rev().skip(OVER_MAX) {
            store.by_number.remove(old);
        }
        self.note_advance(cx, number);
        Ok(Reply::OperationStarted {
            revision: Revision::ZERO,
            number,
        })
    }

    pub(crate) fn steer_operation(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        number: OperationNumber,
        order: OperationOrder,
    ) -> Outcome {
        if !self.now.has(Rule::Planners) {
            return self.steer_at_level2(cx, &envelope.principal, number, order);
        }
        let paused = self.now.text(Message::PausedBy {
            user: envelope.principal.clone(),
        });
        let steps = self.operation_mut(number)?.progress.pacing.canary;
        let after_canary = self.now.text(Message::CanaryDone { steps });
        let operation = self.operation_mut(number)?;
        let keeps_pause = match order {
            OperationOrder::Skip(_) | OperationOrder::Pause => operation.progress.is_held,
            OperationOrder::Retry => operation.paused == Some(after_canary),
            _ => false,
        };
        check_not_restored(number, operation)?;
        match order {
            OperationOrder::Pause => {}
            OperationOrder::Resume => {
                if let Some(why) = operation.failure()
                    && operation.is_stopped_by_failures()
                {
                    return Err(cannot(number, Message::CannotResume { why: Box::new(why) }));
                }
            }
            OperationOrder::Abort | OperationOrder::Retry if operation.progress.is_cancelled => {
                return Err(cannot(number, Message::IsCancelled));
            }
            OperationOrder::Abort if !operation.undoes => self.abort_operation(cx, number)?,
            OperationOrder::Retry | OperationOrder::Abort => operation.steps.edit_all(|step| {
                step.failed = 0;
                if step.phase == StepPhase::Failed {
                    (step.phase, step.record.interruptions) = (StepPhase::Waiting, 0);
                    (step.record.had_failed, step.record.revocations) = (true, 0);
                }
            }),
            OperationOrder::Skip(at) => self.skip_step(cx, number, at)?,
        }
        let operation = self.operation_mut(number)?;
        if !keeps_pause {
            operation.progress.is_held = order == OperationOrder::Pause;
            operation.paused = operation.progress.is_held.then_some(paused);
        }
        self.note_clocks(envelope);
        self.note_advance(cx, number);
        done()
    }

    /// Leaves out a step. If its node is down, the operator has decided to go on without the node.
    fn skip_step(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        at: u32,
    ) -> Result<(), Rejection> {
        let operation = &self.operations.by_number[&number];
        within(Quantity::Step, at as usize, 0, operation.steps.len() - 1)?;
        let step = &operation.steps[at as usize];
        let down = match &operation.planned_at(at as usize).on {
            // A session that is only in doubt, as each is after a step, is no outage.
            StepPlace::Node(node) => self.nodes().outage_of(node).map(|_| node.clone()),
            StepPlace::Leader(_) => None,
        };
        if matches!(step.phase, StepPhase::Ordered { .. }) || step.is_over() && down.is_none() {
            return Err(cannot(number, Message::StepRunsOrIsOver { step: at }));
        }
        if !step.is_over() {
            self.close_step(cx, number, at as usize, StepPhase::Skipped);
        }
        self.operation_mut(number)?.progress.excluded.extend(down);
        Ok(())
    }

    fn abort_operation(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
    ) -> Result<(), Rejection> {
        let operation = Arc::clone(&self.operations.by_number[&number]);
        let planned = operation.planned().zip(&operation.steps);
        let begun = planned.filter(|(_, step)| step.attempt > 0);
        let mut stages = begun.map(|((stage, _), _)| &operation.plan.stages[stage]);
        if let Some(stage) = stages.find(|stage| stage.is_final) {
            let stage = stage.name.clone();
            return Err(cannot(number, Message::StageFinal { stage }));
        }
        for (at, step) in operation.steps.under_way() {
            if matches!(step.phase, StepPhase::Ordered { .. } | StepPhase::Returning) {
                self.operations
                    .note_step(cx, number, at, StepEnd::Interrupted);
            }
        }
        self.operation_mut(number)?.undoes = true;
        for (at, step) in operation.steps.iter().enumerate() {
            // A step on a leader is undone by whoever leads then.
            let is_lost = matches!(&operation.planned_at(at).on, StepPlace::Node(node)
                if operation.progress.excluded.contains(node) && self.reader().is_down(node));
            if step.attempt == 0 || is_lost {
                self.close_step(cx, number, at, StepPhase::Skipped);
                continue;
            }
            self.note_order_withdrawn(number, at);
            // It may have taken effect, also if it was skipped. If it was running, its node stays
            // unsettled.
            let mut step = self.step_mut(number, at);
            step.record.had_failed |= step.phase == StepPhase::Failed;
            (step.phase, step.failed) = (StepPhase::Waiting, 0);
            (step.record.first_token, step.record.interruptions) = (FencingToken::ZERO, 0);
            step.record.revocations = 0;
        }
        Ok(())
    }

    /// Leaves out all steps that have not been ordered. The second time, also those that have.
    pub(super) fn cancel_operation(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
    ) -> Outcome {
        let operation = self.operation_mut(number)?;
        let is_forced = std::mem::replace(&mut operation.progress.is_cancelled, true);
        operation.paused = None;
        for at in operation.steps.open().clone() {
            if is_forced {
                self.close_step(cx, number, at, StepPhase::Skipped);
            } else {
                self.skip_if_cancelled(cx, number, at);
            }
        }
        self.note_advance(cx, number);
        done()
    }

    /// A cancelled operation gives no more orders.
    pub(super) fn skip_if_cancelled(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        at: usize,
    ) {
        use StepPhase::{Clearing, Failed, Waiting};
        let operation = &self.operations.by_number[&number];
        if operation.progress.is_cancelled
            && matches!(operation.steps[at].phase, Waiting | Clearing | Failed)
        {
            self.close_step(cx, number, at, StepPhase::Skipped);
        }
    }

    /// Leaves out a node's steps, even a running one, and takes the node out of the budget.
    pub(super) fn exclude_node(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        node: &NodeName,
    ) -> Outcome {
        let is_known = self.operations.agents.knows(node);
        let operation = self.operation_mut(number)?;
        check_not_restored(number, operation)?;
        let steps = operation.by_node.get(node).cloned();
        if steps.is_none() && !is_known && !operation.progress.leaders.contains(node) {
            return Err(Rejection::UnknownNode { node: node.clone() });
        }
        let mut open = steps.unwrap_or_default();
        open.retain(|at| !operation.steps[*at].is_over());
        operation.progress.excluded.insert(node.clone());
        if !operation.progress.is_held {
            operation.paused = None;
        }
        for at in open {
            self.close_step(cx, number, at, StepPhase::Skipped);
        }
        self.note_advance(cx, number);
        done()
    }
}
