//! What an operation has to know before it stops a service: of each failure from before the step,
//! however young, and whether the nodes that it has restarted have stayed well.

use std::collections::BTreeMap;

use quorate_coord::{State, StepPhase};
use quorate_types::{NodeAdmission, NodeName, StepOrder};

use super::{TICK_MS, TTL_MS, World, broken};
use crate::checkers::Verdict;

/// An order reaches its host a little after it was given.
const SLACK_MS: u64 = 2 * TICK_MS;

/// When the operator saw an operation's steps advance.
#[derive(Default)]
pub(super) struct Timeline {
    /// When each step last began, or its drained node last led.
    ready_ms: BTreeMap<u32, u64>,
    /// When the step on each node was done.
    done_ms: BTreeMap<NodeName, u64>,
    /// When a node that crashed after its step was last down, for long enough to be known.
    relapsed_ms: BTreeMap<NodeName, u64>,
}

impl World {
    /// Call it after each entry, with the state before it.
    pub(super) fn follow_steps(&mut self, before: &State) {
        let (now_ms, state) = (self.cluster.now_ms(), self.cluster.state());
        let mut has_young_failure = false;
        for (number, operation) in state.operations().iter() {
            let old = before.operations().iter().find(|(old, _)| *old == number);
            let (Some(ordered), Some((_, old))) = (self.ordered.get_mut(&number), old) else {
                continue;
            };
            for ((at, step), old) in (0..).zip(&operation.steps).zip(&old.steps) {
                let Some(name) = &step.node else { continue };
                let hands_over = ordered.drains
                    && before.node(name).is_some_and(|node| {
                        node.admission == NodeAdmission::Draining && node.load.tenures > 0
                    });
                let begins = step.is_under_way() && !old.is_under_way();
                if begins || step.phase == StepPhase::Clearing && hands_over {
                    ordered.timeline.ready_ms.insert(at, now_ms);
                }
                if step.phase == StepPhase::Done && old.phase != StepPhase::Done {
                    ordered.timeline.done_ms.insert(name.clone(), now_ms);
                }
                let mut downtimes = self.hosts.iter().filter_map(|host| host.down);
                has_young_failure |= begins && downtimes.any(|down| down.known_from_ms > now_ms);
            }
        }
        if has_young_failure {
            self.count("steps that begin just after a failure");
        }
    }

    /// A step that has stopped its service is not done while that is still down.
    pub(super) fn check_returns(&mut self, before: &State) -> Verdict {
        let mut returned = Vec::new();
        for (number, operation) in self.state().operations().iter() {
            let old = before.operations().iter().find(|(old, _)| *old == number);
            let steps = operation.steps.iter().zip(operation.plan.steps());
            for ((step, planned), old) in steps.zip(old.into_iter().flat_map(|it| &it.1.steps)) {
                let ends = old.phase == StepPhase::Returning && step.phase == StepPhase::Done;
                if ends && planned.run == "restart" && self.sees_services() {
                    returned.extend(step.node.clone());
                }
            }
        }
        for name in returned {
            let host = self.hosts.iter().find(|host| host.name == name);
            let down = host.and_then(|host| host.down);
            if down.is_some_and(|down| down.is_by_step && down.until_ms > self.now_ms) {
                let what = format!("the restart of {name} is done, but its service is not back");
                return broken("steps_await_their_nodes", what);
            }
            self.count("restarts that are done");
        }
        Ok(())
    }

    /// A failure before this time must count for an order, even within the detection time.
    pub(super) fn asked_ms(&self, order: &StepOrder) -> u64 {
        let timeline = &self.ordered[&order.operation].timeline;
        let ready_ms = timeline.ready_ms.get(&order.step).copied().unwrap_or(0);
        // Disturbed servers may commit a step long after they have begun it.
        match self.sees_services() && self.cluster.disturbed_ms() + TTL_MS < ready_ms {
            true => ready_ms.saturating_sub(TICK_MS),
            false => 0,
        }
    }

    /// Whether a step's node hands over, and the given host is another.
    pub(super) fn is_beside_handover(&self, at: usize) -> bool {
        (0..self.hosts.len()).any(|other| {
            let node = self.state().node(&self.hosts[other].name);
            let is_draining = node.is_some_and(|node| node.admission == NodeAdmission::Draining);
            other != at && is_draining && self.leads(other, &[])
        })
    }

    /// Call it in each tick for each host. With two operations, the other one may explain a crash.
    pub(super) fn note_relapse(&mut self, at: usize) {
        let (host, is_alone) = (&self.hosts[at], self.ordered.len() == 1);
        let is_known = |known_from_ms| known_from_ms <= self.now_ms && is_alone;
        let down = host
            .down
            .filter(|down| !down.is_by_step && is_known(down.known_from_ms));
        let Some(down) = down.filter(|down| down.until_ms > self.now_ms) else {
            return;
        };
        for ordered in self.ordered.values_mut() {
            let timeline = &mut ordered.timeline;
            if timeline
                .done_ms
                .get(&host.name)
                .is_some_and(|done_ms| *done_ms < down.since_ms)
            {
                timeline.relapsed_ms.insert(host.name.clone(), self.now_ms);
            }
        }
    }

    /// A step is about to stop a service that is really up.
    pub(super) fn check_probation(&mut self, at: usize, order: &StepOrder) -> Verdict {
        let ordered = &self.ordered[&order.operation];
        let timeline = &ordered.timeline;
        let applies = ordered.settle_ms > 0 && self.sees_services() && ordered.excused.is_empty();
        if !applies || order.undoes || order.is_repeated || self.ordered.len() > 1 {
            return Ok(());
        }
        let first = timeline.done_ms.iter().min_by_key(|(_, done_ms)| **done_ms);
        // An order that is on its way cannot be held back.
        let is_young = |ms: u64| {
            ms + SLACK_MS < self.now_ms && self.now_ms + SLACK_MS < ms + ordered.settle_ms
        };
        let mut unsteady = first.into_iter().chain(&timeline.relapsed_ms);
        if let Some((node, ms)) = unsteady.find(|(_, ms)| is_young(**ms)) {
            let what =
                format!("{order:?} stops n{at}, but {node} has been well only since {ms} ms");
            return broken("bad_versions_stay", what);
        }
        if first.is_some() {
            self.count("services stopped after a probation");
        }
        Ok(())
    }
}
