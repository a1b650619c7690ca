//! The progress of operations: their steps' histories, their pacing and their deadlines.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_types::{
    ClusterTime, FencingToken, NodeHealth, NodeName, OperationNumber, OperationPacing, Revision,
    StepPlace, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::command::Envelope;
use crate::context::Context;
use crate::level::Rule;
use crate::operations::scope::Scope;
use crate::operations::{OperationReader, OperationWriter, StepPhase};

/// The history of one step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRecord {
    /// When it first began.
    pub began: Option<WallTime>,
    /// When its last attempt ended.
    pub ended: Option<WallTime>,
    /// The end of the last attempt's standard output.
    pub stdout: String,
    /// The end of its standard error.
    pub stderr: String,
    /// The token of its first order on its node. Undoing starts anew.
    pub first_token: FencingToken,
    /// Orders since the last report that ended with their agent's session.
    pub interruptions: u32,
    /// Orders since the last report that were taken back for any reason, on whichever node.
    pub(super) revocations: u32,
    /// It was ordered, and its node was not seen back since. So the node may be down.
    pub(super) is_unsettled: bool,
    /// It has failed for good since its last order, and an operator has it tried again or undone.
    pub(super) had_failed: bool,
    /// Its last attempt may yet take effect, so a passing health check does not free its node.
    pub(super) is_in_doubt: bool,
    pub(super) reported_at: ClusterTime,
    /// Its node was cordoned before the step drained it.
    pub(super) was_cordoned: bool,
    /// The step drained its node, then released it without running a command. Starting the step
    /// again does not count as progress.
    pub(super) was_put_off: bool,
}

/// An operation's pacing, and what operators decided about it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationProgress {
    /// When it may take its next node.
    #[serde(with = "crate::operations::stored::pacing")]
    pub pacing: OperationPacing,
    /// It ends once its running steps have.
    pub is_cancelled: bool,
    /// Nodes that do not count against its budget.
    pub excluded: BTreeSet<NodeName>,
    /// The nodes that its steps on leaders may run on, or have. They count against its budget.
    pub(super) leaders: BTreeSet<NodeName>,
    /// Nodes whose command was stopped, and when it is dead for certain.
    pub(super) stopping: BTreeMap<NodeName, ClusterTime>,
    /// Its pause is an operator's or the canary's, so that removing an obstacle does not end it.
    pub(super) is_held: bool,
    /// The positions of the steps that began before the pause for the canary.
    pub(super) canaries: BTreeSet<u32>,
    pub(super) is_canary_over: bool,
    /// When a step last advanced, or an operator decided something.
    pub(super) advanced_at: ClusterTime,
    pub(super) finished_at: Option<ClusterTime>,
    /// Nodes that must stay well, and until when.
    pub(super) probations: BTreeMap<NodeName, ClusterTime>,
    /// What it is confined to, if a team has started it.
    pub(super) scope: Option<Arc<Scope>>,
}

impl OperationProgress {
    /// When the delay after the last finished step ends.
    pub(super) fn rested_at(&self) -> Option<ClusterTime> {
        Some(self.finished_at?.plus_ms(self.pacing.delay_ms))
    }
}

impl OperationReader<'_> {
    pub(super) fn estimated_wall(&self) -> Option<WallTime> {
        let (then, wall) = self.operations.clocks;
        let since_ms = self.now.time.ms_since(then);
        (wall > WallTime::default()).then(|| WallTime(wall.0.saturating_add(since_ms)))
    }
}

impl OperationWriter<'_> {
    /// Takes over the operations and agents of level 2, once, when the level rises.
    pub(crate) fn adopt_operations(&mut self, cx: &mut Context<'_>) {
        for (node, agent) in self.operations.agents.clone().present() {
            self.agents_mut()
                .remember(node, agent, (NodeHealth::Unchecked, Revision::ZERO), 0);
        }
        let running = self.operations.running().map(|(number, _)| number);
        for number in running.collect::<Vec<_>>() {
            let operation = Arc::clone(&self.operations.by_number[&number]);
            let steps = operation.steps.iter().zip(operation.plan.steps());
            for (at, (step, planned)) in steps.enumerate() {
                // After an abort, finished steps are `Waiting` for their undo. Their nodes are up.
                let awaits_undo =
                    operation.undoes && step.phase == StepPhase::Waiting && step.failed == 0;
                if step.attempt == 0
                    || awaits_undo
                    || step.is_over()
                    || matches!(planned.on, StepPlace::Leader(_))
                {
                    continue;
                }
                let now = self.now.time;
                if let Some(node) = &step.node {
                    self.doubt_sessions(node, now);
                }
                let record = &mut self.step_mut(number, at).record;
                (record.is_unsettled, record.reported_at) = (true, now);
                // Any entry in its agent's journal counts, and none proves nothing.
                record.first_token = FencingToken(1);
                // Level 2 does not say whether a waiting step failed or lost its agent.
                record.interruptions =
                    u32::from(step.phase == StepPhase::Waiting && step.failed == 0);
            }
            self.note_advance(cx, number);
        }
    }

    /// The leader's own entries have no wall time, so times of steps are derived from this one.
    pub(super) fn note_clocks(&mut self, envelope: &Envelope) {
        if self.now.has(Rule::StepRecords) && envelope.wall > WallTime::default() {
            Arc::make_mut(self.operations).clocks = (self.now.time, envelope.wall);
        }
    }

    /// Restarts the operation's deadline, and wakes its agents.
    pub(super) fn note_advance(&mut self, cx: &mut Context<'_>, number: OperationNumber) {
        let now = self.now.time;
        if self.now.has(Rule::StepRecords)
            && let Ok(operation) = self.operation_mut(number)
        {
            operation.progress.advanced_at = now;
        }
        self.touch_operations(cx);
    }
}
