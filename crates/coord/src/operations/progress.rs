//! What feature levels 3 and 4 keep about operations. Released structs cannot grow, so a snapshot
//! stores it after them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_types::{
    ClusterTime, FencingToken, GroupName, NodeHealth, NodeName, OperationNumber, OperationPacing,
    Revision, StepPlace, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::command::Envelope;
use crate::context::Context;
use crate::level::Rule;
use crate::nodes::agents;
use crate::operations::roll_call::RollCall;
use crate::operations::scope::Scope;
use crate::operations::{OperationReader, OperationStore, OperationWriter, StepPhase};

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
    /// Nodes that must stay well, and until when. Stored with the parts of level 4.
    #[serde(skip)]
    pub(super) probations: BTreeMap<NodeName, ClusterTime>,
    /// What it is confined to, if a team has started it. Stored with the parts of level 4.
    #[serde(skip)]
    pub(super) scope: Option<Arc<Scope>>,
}

impl OperationProgress {
    /// When the delay after the last finished step ends.
    pub(super) fn rested_at(&self) -> Option<ClusterTime> {
        Some(self.finished_at?.plus_ms(self.pacing.delay_ms))
    }
}

/// The stored form, in the order of the operations and their steps.
#[derive(Serialize, Deserialize)]
pub(crate) struct Level3Part {
    operations: Vec<(OperationProgress, Vec<StepRecord>)>,
    agents: agents::Level3Part,
    clocks: (ClusterTime, WallTime),
    barred: Vec<(NodeName, GroupName)>,
}

impl OperationStore {
    pub(crate) fn level3_part(&self) -> Level3Part {
        let operations = self.by_number.values().map(|operation| {
            let records = operation.steps.iter().map(|step| step.record.clone());
            (operation.progress.clone(), records.collect())
        });
        Level3Part {
            operations: operations.collect(),
            agents: self.agents.level3_part(),
            clocks: self.clocks,
            barred: self.barred.clone().into_iter().collect(),
        }
    }

    pub(crate) fn load_level3_part(&mut self, part: Level3Part) -> Result<(), &'static str> {
        let stored = part.operations.iter().map(|(_, records)| records.len());
        let operations = self.by_number.values();
        if !stored.eq(operations.map(|operation| operation.steps.len())) {
            return Err("the records of steps do not match the operations");
        }
        for (operation, (progress, records)) in self.by_number.values_mut().zip(part.operations) {
            if progress.canaries.last() >= Some(&(records.len() as u32)) {
                return Err("a canary is no step");
            }
            let operation = Arc::make_mut(operation);
            operation.progress = progress;
            for (at, record) in records.into_iter().enumerate() {
                operation.steps.edit(at).record = record;
            }
        }
        self.agents.load_level3_part(part.agents);
        self.clocks = part.clocks;
        self.barred = part.barred.into_iter().collect();
        Ok(())
    }
}

/// What level 4 adds to each operation, in their order.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Level4Part(Vec<Level4Operation>);

#[derive(Serialize, Deserialize)]
struct Level4Operation {
    settle_ms: u64,
    probations: BTreeMap<NodeName, ClusterTime>,
    scope: Option<Arc<Scope>>,
    /// By the position of their step.
    roll_calls: Vec<(usize, RollCall)>,
}

impl OperationStore {
    pub(crate) fn level4_part(&self) -> Level4Part {
        let operations = self.by_number.values().map(|operation| {
            let (progress, steps) = (&operation.progress, operation.steps.under_way());
            let roll_calls = steps.filter_map(|(at, step)| Some((at, step.roll_call.clone()?)));
            Level4Operation {
                settle_ms: progress.pacing.settle_ms,
                probations: progress.probations.clone(),
                scope: progress.scope.clone(),
                roll_calls: roll_calls.collect(),
            }
        });
        Level4Part(operations.collect())
    }

    pub(crate) fn load_level4_part(&mut self, part: Level4Part) {
        for (operation, stored) in self.by_number.values_mut().zip(part.0) {
            let operation = Arc::make_mut(operation);
            let progress = &mut operation.progress;
            progress.pacing.settle_ms = stored.settle_ms;
            (progress.probations, progress.scope) = (stored.probations, stored.scope);
            for (at, call) in stored.roll_calls {
                if at < operation.steps.len() {
                    operation.steps.edit(at).roll_call = Some(call);
                }
            }
        }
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
