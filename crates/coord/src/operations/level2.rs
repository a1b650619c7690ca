//! Frozen: how feature level 2 schedules operations inside apply. Its logs must replay to the same
//! state, so change nothing here, and call nothing here from a later level.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    NodeAdmission, NodeName, OperationNumber, OperationOrder, OperationStep, Phase, Principal,
    StepCondition, StepPlace, TransferMode,
};

use crate::command::validate;
use crate::context::Context;
use crate::groups::eligibility::Purpose;
use crate::operations::{
    Operation, OperationReader, OperationStore, OperationWriter, Step, StepPhase,
};
use crate::reply::{Outcome, Rejection, done};

/// How often a step may change by one entry.
const CHANGES_MAX: usize = 8;

/// What the steps of an operation share when one is to begin.
struct Room<'a> {
    operation: &'a Operation,
    /// Nodes on which steps of any operation are under way.
    busy: BTreeMap<&'a NodeName, OperationNumber>,
    /// Nodes that count towards the limits: busy with this operation, or away.
    taken: BTreeSet<&'a NodeName>,
}

/// A change of one step, or the end of the operation.
enum Next {
    /// Its node is to hand over what it leads.
    Clear(usize, NodeName),
    /// Its node is free: an agent gets the order.
    Order(usize),
    /// Its agent is gone, or another node leads.
    Again(usize),
    /// Its node is back.
    Finish(usize),
    /// People have to decide.
    Pause(Message),
    Over,
}

impl Operation {
    /// The value, such as a zone, by which a node counts towards `--per LABEL` while its agent is away.
    pub(super) fn label_of(&self, node: &NodeName) -> Option<&String> {
        let mut steps = self.planned().zip(&self.steps);
        let found = steps.find(|((_, planned), step)| {
            let is_planned = matches!(&planned.on, StepPlace::Node(on) if on == node);
            is_planned || step.node.as_ref() == Some(node)
        });
        found?.1.label.as_ref()
    }
}

impl OperationStore {
    fn operation(&self, number: OperationNumber) -> &Operation {
        self.by_number.get(&number).expect("it is under way")
    }

    fn room(&self, number: OperationNumber) -> Room<'_> {
        let operation = self.operation(number);
        let mut busy = BTreeMap::new();
        for (number, found) in self.iter().filter(|(_, it)| !it.is_over) {
            let under_way = found.steps.iter().filter(|step| step.is_under_way());
            busy.extend(under_way.filter_map(|step| Some((step.node.as_ref()?, number))));
        }
        // Nodes that are away count, so that the next is not taken before the last is back.
        let planned = operation.planned().zip(&operation.steps);
        let away = planned.filter_map(|((_, it), step)| {
            let StepPlace::Node(name) = &it.on else {
                return None;
            };
            let is_here = self.agents.present_on(name).is_some();
            (step.phase != StepPhase::Skipped && !is_here).then_some(name)
        });
        let own = busy.iter().filter(|(_, by)| **by == number);
        let taken = away.chain(own.map(|(node, _)| *node)).collect();
        Room {
            operation,
            busy,
            taken,
        }
    }
}

impl OperationReader<'_> {
    fn next_of(&self, number: OperationNumber) -> Option<Next> {
        let operation = self.operations.operation(number);
        if operation.is_over {
            return None;
        }
        let all = || operation.steps.iter().zip(operation.planned()).enumerate();
        for (at, (step, (_, planned))) in all() {
            match step.phase {
                StepPhase::Clearing if operation.undoes || self.is_clear(step, planned) => {
                    return Some(Next::Order(at));
                }
                StepPhase::Ordered { session, .. } => {
                    // A revoked agent may work until its session is over.
                    let is_served = self.sessions.get(session).is_some()
                        && self.place_of(planned).as_ref() == step.node.as_ref();
                    if !is_served {
                        return Some(Next::Again(at));
                    }
                }
                StepPhase::Returning if !step.returns || self.is_live(step) => {
                    return Some(Next::Finish(at));
                }
                _ => {}
            }
        }
        if operation.steps.iter().all(Step::is_over) {
            return Some(Next::Over);
        }
        if operation.paused.is_some() {
            return None;
        }
        let failed: Vec<_> = all()
            .filter(|(_, (step, _))| step.phase == StepPhase::Failed)
            .map(|(at, _)| at)
            .collect();
        let is_stuck = operation
            .steps
            .iter()
            .all(|step| step.phase == StepPhase::Failed || step.is_over());
        let too_many = failed.len() > operation.plan.limits.failures as usize;
        if !failed.is_empty() && (too_many || is_stuck) {
            return Some(Next::Pause(Message::StepsFailed {
                step: failed[0],
                node: operation.steps[failed[0]].node.clone(),
                others: failed.len() - 1,
            }));
        }
        // The first stage with steps left, or the last if it undoes them.
        let stages = all().filter(|(_, (step, _))| !step.is_over());
        let mut stages = stages.map(|(_, (_, (stage, _)))| stage);
        let stage = match operation.undoes {
            false => stages.next(),
            true => stages.last(),
        }?;
        let mut in_stage: Vec<_> = all()
            .filter(|(_, (step, (found, _)))| *found == stage && step.phase == StepPhase::Waiting)
            .collect();
        if operation.undoes {
            in_stage.reverse();
        }
        let room = self.operations.room(number);
        in_stage.into_iter().find_map(|(at, (_, (_, planned)))| {
            let node = self.may_begin(&room, planned)?;
            Some(Next::Clear(at, node))
        })
    }

    /// The node on which a step runs.
    fn place_of(&self, planned: &OperationStep) -> Option<NodeName> {
        match &planned.on {
            StepPlace::Node(node) => Some(node.clone()),
            StepPlace::Leader(group) => {
                let group = self.groups.get(group)?;
                let leads = matches!(group.phase, Phase::Active | Phase::Draining);
                group.tenure.as_ref().filter(|_| leads)?.node.clone()
            }
        }
    }

    fn is_live(&self, step: &Step) -> bool {
        let node = step.node.as_ref().and_then(|name| self.sessions.node(name));
        node.is_some_and(|node| node.session.is_some())
    }

    /// Whether the step's node has handed over what it must.
    fn is_clear(&self, step: &Step, planned: &OperationStep) -> bool {
        let Some(name) = &step.node else { return false };
        match &planned.after {
            StepCondition::Nothing => true,
            StepCondition::Drained => self
                .sessions
                .node(name)
                .is_none_or(|node| node.load.tenures == 0),
            StepCondition::Follows(group) => {
                let tenure = self
                    .groups
                    .get(group)
                    .and_then(|group| group.tenure.as_ref());
                tenure.is_none_or(|tenure| tenure.node.as_ref() != Some(name))
            }
        }
    }

    /// The node on which a step may begin.
    fn may_begin(&self, room: &Room<'_>, planned: &OperationStep) -> Option<NodeName> {
        let limits = &room.operation.plan.limits;
        let node = self.place_of(planned)?;
        let agent = self.operations.agents.present_on(&node)?;
        let taken = &room.taken;
        if self.sessions.get(agent.session)?.revoked
            || !agent.commands.contains(&planned.run)
            || room.busy.contains_key(&node)
            || taken.len() >= limits.at_once as usize
        {
            return None;
        }
        if let Some((_, most)) = &limits.per_label {
            let value = |name: &NodeName| {
                let known = self.limit_label(&room.operation.plan, name);
                known.or_else(|| room.operation.label_of(name))
            };
            let own = value(&node);
            if taken.iter().filter(|name| value(name) == own).count() >= *most as usize {
                return None;
            }
        }
        let is_freed = planned.after != StepCondition::Nothing && !room.operation.undoes;
        (!is_freed || limits.may_strand || !self.is_needed(&node)).then_some(node)
    }

    /// Whether a group would have too few others who can lead it without this node.
    fn is_needed(&self, node: &NodeName) -> bool {
        let Some(session) = self.sessions.node(node).and_then(|it| it.session) else {
            return false;
        };
        self.groups.contended_by(session).any(|group| {
            let others = group.contenders.keys().filter(|id| **id != session);
            let others = others.filter_map(|id| self.group_reader().contender(group, *id));
            let able = others.filter(|facts| facts.may(Purpose::Stand));
            let needed = self.shard_reader().others_needed(&group.key.name);
            able.take(needed).count() < needed
        })
    }
}

impl OperationWriter<'_> {
    /// Carries on all operations. Whether anything changed: then leaderships may have to be settled.
    pub(crate) fn drive_operations(&mut self, cx: &mut Context<'_>) -> bool {
        let has_events = cx.events.len() > cx.notes.events_begun;
        let has_news = cx.drives || cx.changed || has_events;
        cx.drives = false;
        if !has_news || self.operations.is_idle() {
            return false;
        }
        let under_way = self.operations.iter().filter(|(_, it)| !it.is_over);
        let numbers: Vec<_> = under_way.map(|(number, _)| number).collect();
        let mut has_changed = false;
        for number in numbers {
            // Far more than one entry can cause.
            for _ in 0..CHANGES_MAX * (self.operations.operation(number).steps.len() + 1) {
                let Some(next) = self.reader().next_of(number) else {
                    break;
                };
                self.carry_on(cx, number, next);
                has_changed = true;
            }
        }
        has_changed
    }

    fn carry_on(&mut self, cx: &mut Context<'_>, number: OperationNumber, next: Next) {
        self.touch_operations(cx);
        match next {
            Next::Clear(at, node) => self.clear(cx, number, at, &node),
            Next::Order(at) => {
                let (undoes, token) = (
                    self.operations.operation(number).undoes,
                    self.now.revision_next(),
                );
                let node = self.operations.operation(number).steps[at].node.clone();
                let agent = node.and_then(|node| self.operations.agents.present_on(&node));
                let session = agent.map(|agent| agent.session);
                let mut step = self.step_mut(number, at);
                match session {
                    Some(session) => {
                        step.attempt += 1;
                        step.phase = StepPhase::Ordered {
                            session,
                            token: quorate_types::FencingToken(token.0),
                            undoes,
                        };
                    }
                    // It went away just before.
                    None => step.phase = StepPhase::Waiting,
                }
            }
            Next::Again(at) => self.step_mut(number, at).phase = StepPhase::Waiting,
            Next::Finish(at) => {
                let mut step = self.step_mut(number, at);
                step.phase = StepPhase::Done;
                let node = step.node.clone();
                let drained = std::mem::take(&mut step.drained);
                drop(step);
                if let Some(node) = node.filter(|_| drained) {
                    self.reopen(cx, &node);
                }
            }
            Next::Pause(why) => self.pause_operation(cx, number, why),
            Next::Over => self.end_operation(cx, number),
        }
    }

    /// Has a node hand over what it must before a step.
    fn clear(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize, node: &NodeName) {
        let operation = Arc::clone(&self.operations.by_number[&number]);
        let (_, planned) = operation.planned().nth(at).expect("a step of the plan");
        let found = self.sessions.node(node);
        let is_live = found.is_some_and(|node| node.session.is_some());
        let is_open = found.is_some_and(|node| node.admission == NodeAdmission::Open);
        let label = self.reader().limit_label(&operation.plan, node).cloned();
        let mut step = self.step_mut(number, at);
        step.label = label;
        step.phase = StepPhase::Clearing;
        step.node = Some(node.clone());
        step.returns |= is_live;
        drop(step);
        if operation.undoes {
            return;
        }
        match &planned.after {
            StepCondition::Nothing => {}
            StepCondition::Drained => {
                if is_live && is_open {
                    self.step_mut(number, at).drained = true;
                    let drained = self
                        .group_writer()
                        .admit_node(cx, node, NodeAdmission::Draining);
                    drained.expect("a live node can be drained");
                }
            }
            StepCondition::Follows(group) => {
                let leads = self
                    .groups
                    .get(group)
                    .and_then(|group| group.tenure.as_ref());
                if leads.is_some_and(|tenure| tenure.node.as_ref() == Some(node)) {
                    // A group that cannot move now keeps the step waiting.
                    let _ = self
                        .group_writer()
                        .transfer(cx, group, None, TransferMode::Handover);
                }
            }
        }
    }
}

impl OperationWriter<'_> {
    pub(super) fn steer_at_level2(
        &mut self,
        cx: &mut Context<'_>,
        by: &Principal,
        number: OperationNumber,
        order: OperationOrder,
    ) -> Outcome {
        let mut cleared = Vec::new();
        let paused = self.now.text(Message::PausedBy { user: by.clone() });
        let operation = self.operation_mut(number)?;
        match order {
            OperationOrder::Pause => operation.paused = Some(paused),
            OperationOrder::Resume => operation.paused = None,
            OperationOrder::Retry => {
                operation.paused = None;
                operation.steps.edit_all(|step| {
                    step.failed = 0;
                    if step.phase == StepPhase::Failed {
                        step.phase = StepPhase::Waiting;
                    }
                });
            }
            OperationOrder::Skip(at) => {
                validate::within(Quantity::Step, at as usize, 0, operation.steps.len() - 1)?;
                let mut step = operation.steps.edit(at as usize);
                if !matches!(step.phase, StepPhase::Waiting | StepPhase::Failed) {
                    return Err(Rejection::CannotSteer {
                        operation: number,
                        why: Message::StepNotSkippable { step: at }.into(),
                    });
                }
                step.phase = StepPhase::Skipped;
                cleared.extend(
                    step.node
                        .clone()
                        .filter(|_| std::mem::take(&mut step.drained)),
                );
                operation.paused = None;
            }
            OperationOrder::Abort => {
                let planned = operation.planned().zip(&operation.steps);
                let begun = planned.filter(|(_, step)| step.attempt > 0);
                let stages = begun.map(|((stage, _), _)| &operation.plan.stages[stage]);
                if let Some(stage) = stages.into_iter().find(|stage| stage.is_final) {
                    return Err(Rejection::CannotSteer {
                        operation: number,
                        why: Message::StageFinal {
                            stage: stage.name.clone(),
                        }
                        .into(),
                    });
                }
                operation.undoes = true;
                operation.paused = None;
                operation.steps.edit_all(|step| {
                    step.failed = 0;
                    step.phase = match step.phase {
                        StepPhase::Waiting | StepPhase::Clearing if step.attempt == 0 => {
                            let drained = std::mem::take(&mut step.drained);
                            cleared.extend(step.node.clone().filter(|_| drained));
                            StepPhase::Skipped
                        }
                        StepPhase::Skipped => StepPhase::Skipped,
                        StepPhase::Undone => StepPhase::Undone,
                        // All others have begun, and may have taken effect.
                        _ => StepPhase::Waiting,
                    };
                });
            }
        }
        for node in cleared {
            self.reopen(cx, &node);
        }
        self.touch_operations(cx);
        done()
    }
}
