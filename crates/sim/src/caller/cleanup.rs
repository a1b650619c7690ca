//! What agents and an operator do after the faults, so that moves and operations can end.
//!
//! The operator only removes obstacles that it can name. It never nudges work that merely stands
//! still, since that would hide a planner that has stopped.

use std::time::Duration;

use quorate_coord::{Command, Decision, NameCommand, Operation, State, StepPhase};
use quorate_types::{
    ElectionPolicy, NodeAdmission, NodeName, OperationOrder, ShardOrder, StepPlace, StepResult,
};

use crate::checkers::best_contender_leads::surely_eligible;
use crate::world::World;

/// How long obstacles get to go away by themselves.
const GRACE: Duration = Duration::from_secs(5);

impl World {
    /// No approver acts any more, so the operator overrides.
    fn release_name(&mut self, node: NodeName) -> Command {
        let release = Command::Names(NameCommand::Release { node });
        let waiting = self.checkers.approvals.find(&release);
        waiting
            .filter(|_| self.random.bool())
            .map_or(release, |change| {
                let reason = "nobody is there".into();
                let decision = Decision::Override { reason };
                Command::Decide { change, decision }
            })
    }

    pub(super) fn cleanup_command(&mut self, caller: usize) -> Option<Command> {
        // Several callers would send each command several times.
        if caller + 1 < self.callers.len() || self.setup.shards == 0 && !self.setup.operates {
            return None;
        }
        let state = self.checkers.full.state().clone();
        if let Some((node, _)) = state.shards().hosts().find(|(_, host)| host.is_drained) {
            let order = ShardOrder::Fill { node: node.clone() };
            return Some(Command::SteerShards { order });
        }
        if state.operations().iter().all(|(_, it)| it.is_over) {
            let closed = state
                .sessions()
                .nodes()
                .find(|it| it.admission != NodeAdmission::Open)?;
            return Some(Command::AdmitNode {
                node: closed.spec.name.clone(),
                admission: NodeAdmission::Open,
            });
        }
        let mut agents = state
            .agents()
            .present()
            .filter_map(|(_, it)| state.session(it.session));
        if let Some(revoked) = agents.find(|session| session.revoked) {
            return Some(Command::CloseSession {
                session: revoked.key,
            });
        }
        let lacks_agent = |name| state.agents().present().all(|(node, _)| node != name);
        if let Some(node) = self.nodes.iter().position(|it| lacks_agent(&it.spec.name)) {
            // Another user may have taken the agent's name.
            if state.access().is_guarded() && self.random.u8(..4) == 0 {
                let node = self.nodes[node].spec.name.clone();
                return Some(self.release_name(node));
            }
            return Some(self.start_agent(node));
        }
        if let Some(offer) = self.repeat_offer() {
            return Some(offer);
        }
        self.report_step(StepResult::Done).or_else(|| {
            let mut running = state.operations().iter().filter(|(_, it)| !it.is_over);
            running.find_map(|(operation, found)| {
                let steer = |order| Command::SteerOperation { operation, order };
                let has_failed = found.steps.iter().any(|it| it.phase == StepPhase::Failed);
                if has_failed || found.paused.is_some() {
                    return Some(steer(OperationOrder::Retry));
                }
                let at = blocked_step(&state, found).filter(|_| self.is_calm_for(GRACE))?;
                Some(steer(OperationOrder::Skip(at)))
            })
        })
    }
}

/// A step that may rightly wait until its operation's deadline.
fn blocked_step(state: &State, operation: &Operation) -> Option<u32> {
    let mut steps = (0..).zip(operation.steps.iter().zip(operation.plan.steps()));
    let blocked = steps.find(|(_, (step, planned))| match (&planned.on, step.phase) {
        (StepPlace::Leader(group), StepPhase::Waiting) => {
            state.group(group).and_then(|it| it.holder()).is_none()
        }
        (StepPlace::Node(node), StepPhase::Waiting) => {
            !operation.plan.limits.may_strand && may_be_needed(state, node)
                || step.attempt > 0 && has_failed_elsewhere(state, node)
        }
        (StepPlace::Node(node), StepPhase::Clearing) => {
            state.node(node).is_some_and(|it| it.load.tenures > 0)
        }
        _ => false,
    });
    blocked.map(|(at, _)| at)
}

/// Whether one of the node's groups may have too few other contenders, or answers to a poll.
fn may_be_needed(state: &State, node: &NodeName) -> bool {
    let Some(session) = state.node(node).and_then(|node| node.session) else {
        return false;
    };
    let mut groups = state
        .groups()
        .iter()
        .filter(|it| it.contenders.contains_key(&session));
    groups.any(|group| {
        let others = group.contenders.keys().filter(|other| **other != session);
        let able = others.filter_map(|other| surely_eligible(state, group, *other));
        // A shard has up to three replicas here, and keeps a majority.
        able.count() < 1 + usize::from(state.shard_reader().shard(&group.key.name).is_some())
            || group.spec.policy != ElectionPolicy::Priority
    })
}

/// Whether a step has failed on another node. Without health commands both may be down, so each
/// keeps the other from being tried again.
fn has_failed_elsewhere(state: &State, node: &NodeName) -> bool {
    let running = state.operations().iter().filter(|(_, it)| !it.is_over);
    running.flat_map(|(_, it)| &it.steps).any(|step| {
        step.phase == StepPhase::Waiting
            && !step.said.is_empty()
            && step.node.as_ref().is_some_and(|it| it != node)
    })
}
