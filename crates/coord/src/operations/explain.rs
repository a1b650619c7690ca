//! Tells people what steps wait for. Nothing here is stored.

use std::collections::BTreeSet;

use quorate_types::{ClusterTime, NodeName, OperationNumber, WallTime};

use super::budget::Obstacle;
use crate::nodes::Outage;
use crate::operations::budget::{DisruptionBudget, Gate, Unavailable};
use crate::operations::reports::INTERRUPTIONS_MAX;
use crate::operations::roll_call::Purpose;
use crate::operations::scheduler::Hold;
use crate::operations::{OperationReader, Step, StepPhase};
use crate::reply::excerpt;

impl OperationReader<'_> {
    /// What each step of an operation waits for or has left behind, given the current times.
    #[must_use]
    pub fn steps_wait_for(
        &self,
        number: OperationNumber,
        (now, wall): (ClusterTime, WallTime),
    ) -> Vec<Option<String>> {
        let Some(operation) = self.operations.by_number.get(&number) else {
            return Vec::new();
        };
        let mut budget = DisruptionBudget::new(*self, number, Gate::Begin);
        let mut order_budget = None;
        let (stage, _) = operation.current_stage();
        let steps = operation.plan.steps().zip(&operation.steps).enumerate();
        let waits = steps.map(|(at, (planned, step))| match step.phase {
            StepPhase::Clearing if step.roll_call.is_some() => {
                Some(self.explain_roll_call(step))
            }
            StepPhase::Clearing => {
                let budget = order_budget.get_or_insert_with(|| DisruptionBudget::new(*self, number, Gate::Order));
                let is_done = |node| self.has_handed_over(&planned.after, node);
                Some(match budget.admit(planned) {
                    Err(it) if step.node.as_ref().is_some_and(is_done) => explain_obstacle(it, budget, now),
                    Err(it @ Obstacle::PollWouldBlock(_)) => explain_obstacle(it, budget, now),
                    _ => self.explain_handover(step),
                })
            }
            StepPhase::Returning => Some(self.explain_return(step)),
            StepPhase::Failed if step.record.revocations >= INTERRUPTIONS_MAX => Some(format!(
                "its agent or leader was lost {INTERRUPTIONS_MAX} times while it ran; look whether it took effect"
            )),
            StepPhase::Waiting if !stage.contains(&at) => Some(match operation.undoes {
                true => "the stage after it is not undone".into(),
                false => "the stage before is not done".into(),
            }),
            StepPhase::Waiting => match budget.admit(planned) {
                Err(obstacle) => Some(explain_obstacle(obstacle, &budget, now)),
                Ok(node) => match self.hold_of(operation, at, wall) {
                    Some(hold) => Some(explain_hold(hold, step, now)),
                    None if step.record.was_put_off && !self.has_handed_over(&planned.after, node) => {
                        Some("its node did not hand over what it leads; see `quorate why`".into())
                    }
                    None => None,
                },
            },
            StepPhase::Skipped if step.attempt > 0 && step.said.is_empty() => Some(match operation.undoes {
                true => "its command was ordered, and may not be undone".into(),
                false => "its command was ordered, and may have taken effect".into(),
            }),
            _ => None,
        });
        waits.collect()
    }

    fn explain_roll_call(&self, step: &Step) -> String {
        let calls = step.roll_call.iter();
        let silent: BTreeSet<_> = calls.flat_map(|call| self.silent_nodes(call)).collect();
        let next = match step.calls_roll_for(Purpose::HandOver) {
            true => "handover",
            false => "command",
        };
        let named: Vec<_> = silent
            .iter()
            .take(2)
            .map(|node| format!("{node:?}"))
            .collect();
        let nodes = match silent.len() {
            0 => "the other nodes".to_owned(),
            1 | 2 => named.join(" and "),
            count => format!("{}, and {} more", named.join(", "), count - 2),
        };
        format!("its node waits for a sign of life from {nodes} before the {next}")
    }

    fn explain_handover(&self, step: &Step) -> String {
        let node = step.node.as_ref();
        let session = node.and_then(|node| self.sessions.session_of(node));
        let mut held = session.into_iter().flat_map(|id| self.groups.held_by(id));
        match held.find(|group| self.group_reader().awaits_healthy_successor(group)) {
            Some(group) => format!(
                "no other node of {:?} is known to be healthy",
                group.key.name.as_str()
            ),
            None => "its node hands over what it leads".into(),
        }
    }

    fn explain_return(&self, step: &Step) -> String {
        let node = step.node.as_ref();
        match node.and_then(|node| self.nodes().outage_of(node)) {
            Some(outage) => format!("its node is to come back: {outage}"),
            None if node.is_some_and(|node| self.shard_reader().is_opening_copies(node)) =>
            {
                "its node is to come back: it has not opened all its replicas".into()
            }
            None if self.awaits_keep_alives(step) => {
                "its node is to come back: its service has not kept its session alive since the step".into()
            }
            None => "its node is to come back".into(),
        }
    }
}

fn explain_hold(hold: Hold, step: &Step, now: ClusterTime) -> String {
    let seconds = |until: ClusterTime| until.ms_since(now).div_ceil(1_000);
    match hold {
        Hold::Retry(until) => format!("next try in {} s, after: {}", seconds(until), step.said),
        Hold::Delay(until) => format!("the delay between steps ends in {} s", seconds(until)),
        Hold::Window(ms) => format!(
            "the maintenance window opens in {} min",
            ms.div_ceil(60_000)
        ),
        Hold::Degraded => "the cluster is degraded; see `quorate overload`".into(),
        Hold::Canary => "the canary comes first".into(),
    }
}

fn explain_unavailable(node: &NodeName, why: Unavailable<'_>) -> String {
    match why {
        Unavailable::Busy(by) => format!("{node:?} (operation {by} works on it)"),
        Unavailable::Unsettled(by) => {
            format!("{node:?} (a step of operation {by} failed or was interrupted there)")
        }
        Unavailable::Unheard => {
            format!("{node:?} (its service has not kept a session alive since it last stopped)")
        }
        Unavailable::Silent => format!("{node:?} (it has not answered the roll call)"),
        // The output of a health command would be repeated for each step.
        Unavailable::Down(Outage::Unhealthy(_)) => format!("{node:?} (its health command fails)"),
        Unavailable::Down(outage) => format!("{node:?} ({outage})"),
    }
}

fn explain_obstacle(
    obstacle: Obstacle<'_>,
    budget: &DisruptionBudget<'_>,
    now: ClusterTime,
) -> String {
    match obstacle {
        Obstacle::NoLeader(group) => format!("nobody leads group {group:?}"),
        Obstacle::NoAgent(node) => format!("no agent works on node {node:?}"),
        Obstacle::ForeignAgent(node) => {
            format!("the agent of node {node:?} lacks the role `node` for its groups")
        }
        Obstacle::OutOfScope(node) => {
            format!("node {node:?} serves groups beyond those of the team that started this")
        }
        Obstacle::Probation(node, until) if until > now => {
            let seconds = until.ms_since(now).div_ceil(1_000);
            format!("node {node:?} has to stay well for {seconds} s more after its step")
        }
        Obstacle::Probation(node, _) => format!("node {node:?} has to be well after its step"),
        Obstacle::UnknownCommand(node, run) => {
            format!("the agent of node {node:?} knows no {run:?}")
        }
        Obstacle::NodeBusy(node, other) => format!("operation {other} works on node {node:?}"),
        Obstacle::UnsavedTail(node, id) => {
            format!("node {node:?} has unsaved writes; see `quorate divergence show {id}`")
        }
        Obstacle::Exhausted(own) => {
            let unavailable = budget.unavailable().iter();
            let others = unavailable.filter(|(node, _)| **node != own);
            let named = others.clone().take(2);
            let named = named.map(|(node, why)| explain_unavailable(node, *why));
            let named = named.collect::<Vec<_>>().join(", ");
            match others.count() {
                ..=2 => format!("unavailable: {named}"),
                count => format!("unavailable: {named}, and {} more", count - 2),
            }
        }
        Obstacle::OtherBudget(other) => {
            format!("operation {other} runs a step, and allows no more")
        }
        Obstacle::LabelExhausted(label, value) => {
            let (label, value) = (excerpt(label), excerpt(value.unwrap_or("-")));
            format!("a node with {label}={value} is unavailable")
        }
        Obstacle::PollWouldBlock(group) => format!(
            "group {group:?} would elect no successor: a node that must answer its poll is away, unhealthy or in a step"
        ),
        Obstacle::PollIsDue(group) => {
            format!("group {group:?} is changing its leader; see `quorate why`")
        }
        Obstacle::Strands {
            group, needed: 1, ..
        } => format!("group {group:?} would have no other contender"),
        Obstacle::Strands {
            group,
            needed,
            able,
        } => format!("shard {group:?} needs {needed} others that can lead, and has {able}"),
    }
}
