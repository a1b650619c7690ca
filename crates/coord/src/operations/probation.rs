//! Keeps a version that crashes soon after its start from spreading
//! (docs/reference/operations.md#probation).
//!
//! A node on probation must stay well for the operation's `settle_ms` before another is taken.
//! Waiting after each would cost a large service hours, and the first alone proves little: it may
//! be an arbiter. So the first, second, fourth and so on are on probation, and the others once they
//! fail.

use quorate_types::{ClusterTime, NodeHealth, NodeName, OperationNumber};

use crate::operations::budget::may_restart;
use crate::operations::{Operation, OperationReader, OperationWriter, StepPhase};

impl Operation {
    fn watches_nodes(&self) -> bool {
        self.progress.pacing.settle_ms > 0 && !self.undoes
    }

    fn has_restarted(&self, node: &NodeName) -> bool {
        let mut steps = self.by_node.get(node).into_iter().flatten();
        steps
            .any(|at| self.steps[*at].phase == StepPhase::Done && may_restart(self.planned_at(*at)))
    }

    /// The nodes that have been on probation, and until when.
    pub(super) fn probations(&self) -> impl Iterator<Item = (&NodeName, ClusterTime)> {
        let all = self.progress.probations.iter();
        all.filter(|(node, _)| self.watches_nodes() && !self.progress.excluded.contains(*node))
            .map(|(node, until)| (node, *until))
    }
}

impl<'a> OperationReader<'a> {
    /// The nodes on probation, with its earliest end. It lasts while they are down.
    pub(super) fn on_probation(
        self,
        operation: &'a Operation,
    ) -> impl Iterator<Item = (&'a NodeName, ClusterTime)> {
        (operation.probations())
            .filter(move |(node, until)| *until > self.now.time || self.is_down(node))
    }
}

impl OperationWriter<'_> {
    /// Call it before a step is done. Nodes are counted for each command.
    pub(super) fn begin_probation(&mut self, number: OperationNumber, at: usize) {
        let operation = &self.operations.by_number[&number];
        let planned = operation.planned_at(at);
        let node = operation.steps[at].node.clone();
        let Some(node) = node.filter(|_| operation.watches_nodes() && may_restart(planned)) else {
            return;
        };
        let forerunners = (operation.plan.steps().zip(&operation.steps)).filter(|(other, step)| {
            let is_excluded = |node| operation.progress.excluded.contains(node);
            step.phase == StepPhase::Done
                && other.run == planned.run
                && !step.node.as_ref().is_some_and(is_excluded)
        });
        let is_watched = (forerunners.count() + 1).is_power_of_two();
        // Without either, a crash would not show however long we waited.
        let known = self.operations.agents.known_on(&node);
        let is_observed = self.sessions.session_of(&node).is_some()
            || known.is_some_and(|known| known.health != NodeHealth::Unchecked);
        if is_watched && is_observed {
            self.put_on_probation(number, node);
        }
    }

    /// Call it when a node goes down or comes up. Unless a step explains that, the operations that
    /// have restarted the node put it on probation.
    pub(super) fn renew_probation(&mut self, node: &NodeName) {
        let watching: Vec<_> = (self.operations.running())
            .filter(|(_, operation)| operation.watches_nodes() && operation.has_restarted(node))
            .map(|(number, _)| number)
            .collect();
        if !watching.is_empty() && !self.nodes().facts(node).steps().may_be_restarted {
            for number in watching {
                self.put_on_probation(number, node.clone());
            }
        }
    }

    fn put_on_probation(&mut self, number: OperationNumber, node: NodeName) {
        let now = self.now.time;
        let progress = &mut self.running_mut(number).progress;
        let until = now.plus_ms(progress.pacing.settle_ms);
        progress.probations.insert(node, until);
    }
}
