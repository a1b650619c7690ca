//! What operations do next: a function of the state, applied until nothing changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_record::Change;
use quorate_text::Message;
use quorate_types::{
    NodeAdmission, NodeName, OperationNumber, OperationStep, Phase, StepCondition, StepPlace,
    TransferMode,
};

use crate::context::Context;
use crate::operations::{Operation, Step, StepPhase};
use crate::state::State;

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

impl State {
    /// Carries on all operations. Whether anything changed: then leaderships may have to be settled.
    pub(crate) fn drive_operations(&mut self, cx: &mut Context<'_>) -> bool {
        let has_events = cx.events.len() > cx.notes.events_begun();
        let has_news = cx.drives || cx.changed || has_events;
        cx.drives = false;
        if !has_news || self.operations.is_idle() {
            return false;
        }
        let under_way = self.operations().filter(|(_, it)| !it.is_over);
        let numbers: Vec<_> = under_way.map(|(number, _)| number).collect();
        let mut has_changed = false;
        for number in numbers {
            // Far more than one entry can cause.
            for _ in 0..CHANGES_MAX * (self.operation(number).steps.len() + 1) {
                let Some(next) = self.next_of(number) else {
                    break;
                };
                self.carry_on(cx, number, next);
                has_changed = true;
            }
        }
        has_changed
    }

    fn operation(&self, number: OperationNumber) -> &Operation {
        self.operations
            .operations
            .get(&number)
            .expect("it is under way")
    }

    fn next_of(&self, number: OperationNumber) -> Option<Next> {
        let operation = self.operation(number);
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
                    let is_served = self.session(session).is_some()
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
        let room = self.room(number);
        in_stage.into_iter().find_map(|(at, (_, (_, planned)))| {
            let node = self.may_begin(&room, planned).ok()?;
            Some(Next::Clear(at, node))
        })
    }

    /// The node on which a step runs.
    fn place_of(&self, planned: &OperationStep) -> Option<NodeName> {
        match &planned.on {
            StepPlace::Node(node) => Some(node.clone()),
            StepPlace::Leader(group) => {
                let group = self.group(group)?;
                let leads = matches!(group.phase, Phase::Active | Phase::Draining);
                group.tenure.as_ref().filter(|_| leads)?.node.clone()
            }
        }
    }

    fn is_live(&self, step: &Step) -> bool {
        let node = step.node.as_ref().and_then(|name| self.node(name));
        node.is_some_and(|node| node.session.is_some())
    }

    /// Whether the step's node has handed over what it must.
    fn is_clear(&self, step: &Step, planned: &OperationStep) -> bool {
        let Some(name) = &step.node else { return false };
        match &planned.after {
            StepCondition::Nothing => true,
            StepCondition::Drained => self.node(name).is_none_or(|node| node.load.tenures == 0),
            StepCondition::Follows(group) => {
                let tenure = self.group(group).and_then(|group| group.tenure.as_ref());
                tenure.is_none_or(|tenure| tenure.node.as_ref() != Some(name))
            }
        }
    }

    fn room(&self, number: OperationNumber) -> Room<'_> {
        let operation = self.operation(number);
        let mut busy = BTreeMap::new();
        for (number, found) in self.operations().filter(|(_, it)| !it.is_over) {
            let under_way = found.steps.iter().filter(|step| step.is_under_way());
            busy.extend(under_way.filter_map(|step| Some((step.node.as_ref()?, number))));
        }
        // Nodes that are away count, so that the next is not taken before the last is back.
        let planned = operation.planned().zip(&operation.steps);
        let away = planned.filter_map(|((_, it), step)| {
            let StepPlace::Node(name) = &it.on else {
                return None;
            };
            let is_here = self.operations.agents.contains_key(name);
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

    /// The node on which a step may begin now, or why it may not.
    fn may_begin(&self, room: &Room<'_>, planned: &OperationStep) -> Result<NodeName, String> {
        let limits = &room.operation.plan.limits;
        let node = self.place_of(planned);
        let node = node.ok_or_else(|| match &planned.on {
            StepPlace::Leader(group) => format!("nobody leads group {group:?}"),
            StepPlace::Node(node) => format!("node {node:?} is unknown"),
        })?;
        let agents = &self.operations.agents;
        let is_trusted = |session| self.session(session).is_some_and(|it| !it.revoked);
        let agent = agents.get(&node).filter(|it| is_trusted(it.session));
        let agent = agent.ok_or_else(|| format!("no agent works on node {node:?}"))?;
        if !agent.commands.contains(&planned.run) {
            return Err(format!(
                "the agent of node {node:?} knows no {:?}",
                planned.run
            ));
        }
        if let Some(other) = room.busy.get(&node) {
            return Err(format!("operation {other} works on node {node:?}"));
        }
        let taken = &room.taken;
        if taken.len() >= limits.at_once as usize {
            let names = taken.iter().take(3).map(|name| format!("{name:?}"));
            let names = names.collect::<Vec<_>>().join(", ");
            return Err(format!("{} nodes are busy or away: {names}", taken.len()));
        }
        if let Some((label, most)) = &limits.per_label {
            let value = |name: &NodeName| {
                let known = self.limit_label(&room.operation.plan, name);
                known.or_else(|| room.operation.label_of(name))
            };
            let own = value(&node);
            let same = taken.iter().filter(|name| value(name) == own).count();
            if same >= *most as usize {
                let own = own.map_or("-", String::as_str);
                return Err(format!("a node with {label}={own} is busy or away"));
            }
        }
        let is_freed = planned.after != StepCondition::Nothing && !room.operation.undoes;
        match self
            .needed_by(&node)
            .filter(|_| is_freed && !limits.may_strand)
        {
            Some(why) => Err(why),
            None => Ok(node),
        }
    }

    /// Why a node cannot be spared: a group would have too few others who can lead it.
    fn needed_by(&self, node: &NodeName) -> Option<String> {
        let session = self.node(node)?.session?;
        self.groups_contended(session).find_map(|group| {
            let name = &group.key.name;
            let others = group.contenders.iter().filter(|(id, _)| **id != session);
            let able = others.filter(|(id, it)| self.admit(group, **id, it).is_ok());
            let needed = self.others_needed(name);
            let able = able.take(needed).count();
            (able < needed).then(|| match needed {
                1 => format!("group {name:?} would have no other contender"),
                _ => format!("shard {name:?} needs {needed} others that can lead, and has {able}"),
            })
        })
    }

    fn step_mut(&mut self, number: OperationNumber, at: usize) -> &mut Step {
        let operation = self.operation_mut(number).expect("it is under way");
        &mut operation.steps[at]
    }

    fn carry_on(&mut self, cx: &mut Context<'_>, number: OperationNumber, next: Next) {
        self.touch_operations(cx);
        match next {
            Next::Clear(at, node) => self.clear(cx, number, at, &node),
            Next::Order(at) => {
                let (undoes, token) = (self.operation(number).undoes, self.revision_next());
                let node = self.operation(number).steps[at].node.clone();
                let agent = node.and_then(|node| self.operations.agents.get(&node));
                let session = agent.map(|agent| agent.session);
                let step = self.step_mut(number, at);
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
                let step = self.step_mut(number, at);
                step.phase = StepPhase::Done;
                let node = step.node.clone();
                let drained = std::mem::take(&mut step.drained);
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
        let operation = Arc::clone(&self.operations.operations[&number]);
        let (_, planned) = operation.planned().nth(at).expect("a step of the plan");
        let found = self.node(node);
        let is_live = found.is_some_and(|node| node.session.is_some());
        let is_open = found.is_some_and(|node| node.admission == NodeAdmission::Open);
        let label = self.limit_label(&operation.plan, node).cloned();
        let step = self.step_mut(number, at);
        step.label = label;
        step.phase = StepPhase::Clearing;
        step.node = Some(node.clone());
        step.returns |= is_live;
        if operation.undoes {
            return;
        }
        match &planned.after {
            StepCondition::Nothing => {}
            StepCondition::Drained => {
                if is_live && is_open {
                    step.drained = true;
                    let drained = self.admit_node(cx, node, NodeAdmission::Draining);
                    drained.expect("a live node can be drained");
                }
            }
            StepCondition::Follows(group) => {
                let leads = self.group(group).and_then(|group| group.tenure.as_ref());
                if leads.is_some_and(|tenure| tenure.node.as_ref() == Some(node)) {
                    // A group that cannot move now keeps the step waiting.
                    let _ = self.transfer(cx, group, None, TransferMode::Handover);
                }
            }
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

    /// Why each step of an operation has not begun, for people.
    #[must_use]
    pub fn steps_wait_for(&self, number: OperationNumber) -> Vec<Option<String>> {
        let Some(operation) = self.operations.operations.get(&number) else {
            return Vec::new();
        };
        let room = self.room(number);
        let mut steps = operation.planned().zip(&operation.steps);
        let first = steps.find(|(_, step)| !step.is_over());
        let first = first.map_or(usize::MAX, |((stage, _), _)| stage);
        let planned = operation.planned().zip(&operation.steps);
        let waits = planned.map(|((stage, planned), step)| match step.phase {
            StepPhase::Clearing => Some("its node hands over what it leads".into()),
            StepPhase::Returning => Some("its node is to come back".into()),
            StepPhase::Waiting if operation.is_over => None,
            StepPhase::Waiting if stage > first && !operation.undoes => {
                Some("the stage before is not done".into())
            }
            StepPhase::Waiting => self.may_begin(&room, planned).err(),
            _ => None,
        });
        waits.collect()
    }
}
