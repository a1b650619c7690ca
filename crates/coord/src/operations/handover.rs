//! How a step takes leadership from its node, and lets the node lead again.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{GroupName, NodeAdmission, NodeName, OperationNumber, Phase, StepCondition};

use crate::context::Context;
use crate::groups::group::Group;
use crate::level::Rule;
use crate::nodes::facts::StepFacts;
use crate::operations::{Operation, OperationReader, OperationWriter, StepPhase};

impl<'a> OperationReader<'a> {
    pub(super) fn has_handed_over(&self, condition: &StepCondition, node: &NodeName) -> bool {
        // Until a successor leads, it may fail or lack data, and the node is needed again.
        let may_return = |group: &Group| group.holder_last.as_ref() == Some(node);
        match condition {
            StepCondition::Nothing => true,
            StepCondition::Drained => self.sessions.node(node).is_none_or(|node| {
                let sessions = node.session.into_iter();
                let mut groups = sessions.flat_map(|id| self.groups.contended_by(id));
                node.load.tenures == 0 && !groups.any(may_return)
            }),
            StepCondition::Follows(group) => {
                self.held_by(group, node).is_none()
                    && !self.groups.get(group).is_some_and(may_return)
            }
        }
    }

    pub(super) fn held_by(&self, group: &GroupName, node: &NodeName) -> Option<&'a Group> {
        let group = self.groups.get(group)?;
        (group.holder_node() == Some(node)).then_some(group)
    }

    /// The group that a clearing step waits for, if no handover of it is pending: the holder
    /// declined, or was elected again before the step was ordered.
    pub(super) fn stalled_handover(&self, operation: &Operation, at: usize) -> Option<&'a Group> {
        let StepCondition::Follows(group) = &operation.planned_at(at).after else {
            return None;
        };
        let group = self.held_by(group, operation.steps[at].node.as_ref()?)?;
        (operation.paused.is_none() && group.phase == Phase::Active && group.pending.is_none())
            .then_some(group)
    }

    /// Whether a node that a step needs drained may lead: it had no session when the step began, or
    /// an operator has opened it.
    pub(super) fn lacks_drain(&self, operation: &Operation, at: usize) -> bool {
        let name = operation.steps[at].node.as_ref();
        let node = name.and_then(|node| self.sessions.node(node));
        operation.planned_at(at).after == StepCondition::Drained
            && node.is_some_and(|node| node.admission != NodeAdmission::Draining)
    }
}

impl OperationWriter<'_> {
    /// Has the node of a step that begins hand over what it must.
    pub(super) fn take_leadership(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        at: usize,
        node: &NodeName,
    ) {
        let operation = &self.operations.by_number[&number];
        match operation.planned_at(at).after.clone() {
            StepCondition::Nothing => {}
            StepCondition::Drained => {
                let admission = self.sessions.node(node).map(|node| node.admission);
                let Some(before) = admission else { return };
                if before != NodeAdmission::Draining {
                    let mut step = self.step_mut(number, at);
                    step.drained = true;
                    step.record.was_cordoned = before == NodeAdmission::Cordoned;
                }
                // Also if it is draining already: an operator may have called a handover off.
                self.group_writer()
                    .admit_node(cx, node, NodeAdmission::Draining)
                    .expect("a known node can be drained");
            }
            StepCondition::Follows(group) => {
                // A new transfer would overwrite one that an operator has ordered.
                let held = self.reader().held_by(&group, node);
                if held.is_some_and(|group| !group.has_requested_handover()) {
                    // A group that cannot move keeps the step waiting.
                    self.group_writer().hand_over(cx, &group, None);
                }
            }
        }
    }

    /// Ends the drain of a step's node, if the step began it.
    pub(super) fn give_back(&mut self, cx: &mut Context<'_>, number: OperationNumber, at: usize) {
        let mut step = self.step_mut(number, at);
        let (node, drained) = (step.node.clone(), std::mem::take(&mut step.drained));
        let was_cordoned = std::mem::take(&mut step.record.was_cordoned);
        let is_back = matches!(step.phase, StepPhase::Done | StepPhase::Undone);
        drop(step);
        let Some(node) = node.filter(|_| drained) else {
            return;
        };
        // Another step may count on this drain, also one that has failed, unless the node is back.
        let heir = self.operations.running().find_map(|(other, operation)| {
            let failed = (operation.steps.unsettled())
                .filter(|(_, step)| step.phase == StepPhase::Failed && !is_back);
            let mut claiming = operation.steps.under_way().chain(failed);
            let (place, _) = claiming.find(|(place, step)| {
                (other, *place) != (number, at)
                    && step.node.as_ref() == Some(&node)
                    && operation.planned_at(*place).after == StepCondition::Drained
            })?;
            Some((other, place))
        });
        match heir.filter(|_| self.now.has(Rule::StepsShareDrains)) {
            Some((number, at)) => {
                let mut step = self.step_mut(number, at);
                (step.drained, step.record.was_cordoned) = (true, was_cordoned);
            }
            None if was_cordoned => self.end_drain(cx, &node, NodeAdmission::Cordoned),
            None => self.reopen(cx, &node),
        }
    }

    /// Lets a node that was drained for a step be elected again.
    pub(super) fn reopen(&mut self, cx: &mut Context<'_>, node: &NodeName) {
        self.end_drain(cx, node, NodeAdmission::Open);
    }

    fn end_drain(&mut self, cx: &mut Context<'_>, node: &NodeName, admission: NodeAdmission) {
        if self.sessions.has_admission(node, NodeAdmission::Draining) {
            let admitted = self.group_writer().admit_node(cx, node, admission);
            admitted.expect("a known node can be admitted");
        }
    }

    /// An operator decides about a node: steps that drained it do not open it again.
    pub(crate) fn keep_admission(&mut self, node: &NodeName) {
        let drained = self.operations.iter().flat_map(|(number, operation)| {
            let steps = operation.steps.drained();
            let here = steps.filter(|(_, step)| step.node.as_ref() == Some(node));
            here.map(move |(at, _)| (number, at))
        });
        for (number, at) in drained.collect::<Vec<_>>() {
            self.step_mut(number, at).drained = false;
        }
    }

    /// Recomputes which nodes steps bar from leading. Groups whose bar changed are settled again,
    /// and a lifted bar ends its handover.
    pub(super) fn update_bars(&mut self, cx: &mut Context<'_>) {
        let mut barred = BTreeMap::new();
        for (_, operation) in self.operations.running() {
            for (at, step) in operation.steps.under_way() {
                let is_over =
                    step.phase == StepPhase::Returning && self.now.has(Rule::BarEndsWithReport);
                if let StepCondition::Follows(group) = &operation.planned_at(at).after
                    && !is_over
                {
                    barred.extend(step.node.clone().map(|node| (node, group.clone())));
                }
            }
        }
        if barred != self.operations.barred {
            let groups = barred.values().chain(self.operations.barred.values());
            cx.dirty
                .extend(groups.filter_map(|name| self.groups.id_of(name)));
            let before = std::mem::replace(&mut Arc::make_mut(self.operations).barred, barred);
            for (node, group) in before {
                if !self.operations.is_barred(&node, &group) {
                    self.end_step_handover(cx, &node, &group);
                }
            }
        }
    }

    /// Calls off the transfer that a step ordered. A draining node still hands over.
    fn end_step_handover(&mut self, cx: &mut Context<'_>, node: &NodeName, group: &GroupName) {
        if let Some(id) = self.groups.id_of(group) {
            self.group_writer().call_off_transfer(cx, id, node);
            self.group_writer().resume_drain(cx, id, node);
        }
    }
}
