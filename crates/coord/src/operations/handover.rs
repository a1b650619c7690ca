//! How a step takes leadership from its node, and lets the node lead again.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{
    GroupName, NodeAdmission, NodeName, OperationNumber, Phase, StepCondition, TransferMode,
};

use super::{Operation, Step, StepPhase};
use crate::context::Context;
use crate::groups::group::Group;
use crate::level::Rule;
use crate::sessions::Node;
use crate::state::State;

impl State {
    /// Has the node of a step that begins hand over what it must.
    pub(super) fn take_leadership(
        &mut self,
        cx: &mut Context<'_>,
        number: OperationNumber,
        at: usize,
        node: &NodeName,
    ) {
        match self.operations.operations[&number]
            .planned_at(at)
            .after
            .clone()
        {
            StepCondition::Nothing => {}
            StepCondition::Drained => {
                let admission = self.node(node).map(|it| it.admission);
                let Some(before) = admission else { return };
                if before != NodeAdmission::Draining {
                    let mut step = self.step_mut(number, at);
                    step.drained = true;
                    step.record.was_cordoned = before == NodeAdmission::Cordoned;
                }
                // Also if it is draining already: an operator may have called a handover off.
                self.admit_node(cx, node, NodeAdmission::Draining)
                    .expect("a known node can be drained");
            }
            StepCondition::Follows(group) => {
                // A new transfer would overwrite one that an operator has ordered.
                let held = self.held_by(&group, node);
                if held.is_some_and(|it| !it.has_requested_handover()) {
                    // A group that cannot move keeps the step waiting.
                    let _ = self.transfer(cx, &group, None, TransferMode::Handover);
                }
            }
        }
    }

    pub(super) fn has_handed_over(&self, condition: &StepCondition, node: &NodeName) -> bool {
        // Until a successor leads, it may fail or lack data, and the node is needed again.
        let may_return = |group: &Group| group.holder_last.as_ref() == Some(node);
        match condition {
            StepCondition::Nothing => true,
            StepCondition::Drained => self.node(node).is_none_or(|it| {
                let sessions = it.session.into_iter();
                let mut groups = sessions.flat_map(|it| self.groups_contended(it));
                it.load.tenures == 0 && !groups.any(may_return)
            }),
            StepCondition::Follows(group) => {
                self.held_by(group, node).is_none() && !self.group(group).is_some_and(may_return)
            }
        }
    }

    pub(super) fn held_by(&self, group: &GroupName, node: &NodeName) -> Option<&Group> {
        let group = self.group(group)?;
        (group.tenure.as_ref()?.node.as_ref() == Some(node)).then_some(group)
    }

    /// The group that a clearing step waits for, if no handover of it is pending: the holder
    /// declined, or was elected again before the step was ordered.
    pub(super) fn stalled_handover(&self, operation: &Operation, at: usize) -> Option<&Group> {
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
        let node = operation.steps[at]
            .node
            .as_ref()
            .and_then(|it| self.node(it));
        operation.planned_at(at).after == StepCondition::Drained
            && node.is_some_and(|it| it.admission != NodeAdmission::Draining)
    }

    /// The steps that keep a node drained. There are none once an operator has decided about it.
    fn steps_draining(&self, node: &NodeName) -> impl Iterator<Item = &Step> {
        let steps = (self.running_operations()).flat_map(|(_, it)| it.steps.drained());
        (steps.map(|(_, step)| step)).filter(move |it| it.node.as_ref() == Some(node))
    }

    /// Whether a step keeps a node drained.
    #[must_use]
    pub fn is_drained_by_step(&self, node: &NodeName) -> bool {
        self.steps_draining(node).next().is_some()
    }

    /// Whether a node that only steps close to a group may lead it if no other is well. A
    /// compaction is stopped for that.
    pub(crate) fn is_last_resort(&self, node: &Node, group: &Group) -> bool {
        let name = &node.spec.name;
        match node.admission {
            _ if !self.has(Rule::LastResort) => false,
            NodeAdmission::Open => {
                self.is_barred(name, &group.key.name) && !self.has_old_session(name)
            }
            _ => {
                self.steps_draining(name).any(Step::has_closed_node) && self.is_spared(name, group)
            }
        }
    }

    /// Whether no step's command can have killed or wiped a node unnoticed. Only a poll or its
    /// health can show that it still has data.
    pub(crate) fn is_spared(&self, node: &NodeName, group: &Group) -> bool {
        !self.has_old_session(node)
            && !self.is_restarting(node)
            && (self.is_polled(group) || self.passes_health(node) || !self.is_taken(node))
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
        let heir = self.running_operations().find_map(|(other, operation)| {
            let failed = (operation.steps.unsettled())
                .filter(|(_, it)| it.phase == StepPhase::Failed && !is_back);
            let (place, _) = operation
                .steps
                .under_way()
                .chain(failed)
                .find(|(place, step)| {
                    (other, *place) != (number, at)
                        && step.node.as_ref() == Some(&node)
                        && operation.planned_at(*place).after == StepCondition::Drained
                })?;
            Some((other, place))
        });
        match heir.filter(|_| self.has(Rule::StepsShareDrains)) {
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
        if (self.node(node)).is_some_and(|it| it.admission == NodeAdmission::Draining) {
            let admitted = self.admit_node(cx, node, admission);
            admitted.expect("a known node can be admitted");
        }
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

    /// Whether a step that is under way needs this node to follow in this group.
    pub(crate) fn is_barred(&self, node: &NodeName, group: &GroupName) -> bool {
        self.operations.barred.get(node) == Some(group)
    }

    /// Recomputes which nodes steps bar from leading. Groups whose bar changed are settled again,
    /// and a lifted bar ends its handover.
    pub(super) fn update_bars(&mut self, cx: &mut Context<'_>) {
        let mut barred = BTreeMap::new();
        for (_, operation) in self.running_operations() {
            for (at, step) in operation.steps.under_way() {
                let is_over =
                    step.phase == StepPhase::Returning && self.has(Rule::BarEndsWithReport);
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
                .extend(groups.filter_map(|name| self.group_id(name)));
            let before = std::mem::replace(&mut Arc::make_mut(&mut self.operations).barred, barred);
            for (node, group) in before {
                if !self.is_barred(&node, &group) {
                    self.end_step_handover(cx, &node, &group);
                }
            }
        }
    }

    /// Calls off the transfer that a step ordered. A draining node still hands over.
    fn end_step_handover(&mut self, cx: &mut Context<'_>, node: &NodeName, group: &GroupName) {
        if let Some(id) = self.group_id(group) {
            self.call_off_transfer(cx, id, node);
            self.resume_drain(cx, id, node);
        }
    }
}
