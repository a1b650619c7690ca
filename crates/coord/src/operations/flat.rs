//! Operations in snapshots of feature levels 2 to 4, which store each in up to three places.
//!
//! The `remote` definitions freeze the fields that those levels have. A field that a live type
//! gains does not compile until it is listed here, as skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_text::Text;
use quorate_types::{
    ClusterTime, GroupName, NodeName, OperationNumber, OperationPacing, OperationPlan, Principal,
    WallTime,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::operations::progress::{OperationProgress, StepRecord};
use crate::operations::roll_call::RollCall;
use crate::operations::scope::Scope;
use crate::operations::steps::Steps;
use crate::operations::{Operation, Step, StepPhase};

type Operations = BTreeMap<OperationNumber, Arc<Operation>>;

/// The operations, by the level that stores each part. The lists follow the order of the map.
pub(crate) struct SplitOperations {
    pub(crate) level2: BTreeMap<OperationNumber, Level2>,
    pub(crate) level3: Vec<Level3>,
    pub(crate) level4: Vec<Level4>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Level2(#[serde(with = "FlatOperation")] Operation);

#[derive(Serialize, Deserialize)]
pub(crate) struct Level3 {
    #[serde(with = "FlatProgress")]
    progress: OperationProgress,
    records: Vec<StepRecord>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Level4 {
    settle_ms: u64,
    probations: BTreeMap<NodeName, ClusterTime>,
    scope: Option<Arc<Scope>>,
    /// By the position of their step.
    roll_calls: Vec<(usize, RollCall)>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Operation")]
struct FlatOperation {
    plan: Arc<OperationPlan>,
    by: Principal,
    at: WallTime,
    #[serde(serialize_with = "write_steps", deserialize_with = "read_steps")]
    steps: Steps,
    paused: Option<Text>,
    undoes: bool,
    is_over: bool,
    #[serde(skip)]
    progress: OperationProgress,
    #[serde(skip)]
    groups: Arc<BTreeSet<GroupName>>,
    #[serde(skip)]
    by_node: Arc<BTreeMap<NodeName, Vec<usize>>>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Step")]
struct FlatStep {
    phase: StepPhase,
    node: Option<NodeName>,
    attempt: u32,
    failed: u32,
    said: String,
    drained: bool,
    returns: bool,
    label: Option<String>,
    #[serde(skip)]
    record: StepRecord,
    #[serde(skip)]
    roll_call: Option<RollCall>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "OperationProgress")]
struct FlatProgress {
    pacing: OperationPacing,
    is_cancelled: bool,
    excluded: BTreeSet<NodeName>,
    leaders: BTreeSet<NodeName>,
    stopping: BTreeMap<NodeName, ClusterTime>,
    is_held: bool,
    canaries: BTreeSet<u32>,
    is_canary_over: bool,
    advanced_at: ClusterTime,
    finished_at: Option<ClusterTime>,
    #[serde(skip)]
    probations: BTreeMap<NodeName, ClusterTime>,
    #[serde(skip)]
    scope: Option<Arc<Scope>>,
}

#[derive(Serialize, Deserialize)]
struct Level2Step(#[serde(with = "FlatStep")] Step);

fn write_steps<S: Serializer>(steps: &Steps, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(steps.iter().map(|step| Level2Step(step.clone())))
}

fn read_steps<'de, D: Deserializer<'de>>(from: D) -> Result<Steps, D::Error> {
    let steps = Vec::<Level2Step>::deserialize(from)?;
    Ok(steps.into_iter().map(|step| step.0).collect())
}

impl From<&Operations> for SplitOperations {
    fn from(operations: &Operations) -> Self {
        let (mut level2, mut level3, mut level4) = (BTreeMap::new(), Vec::new(), Vec::new());
        for (number, operation) in operations {
            let (progress, steps) = (&operation.progress, &operation.steps);
            let roll_calls =
                (steps.under_way()).filter_map(|(at, step)| Some((at, step.roll_call.clone()?)));
            level2.insert(*number, Level2(Operation::clone(operation)));
            level3.push(Level3 {
                progress: progress.clone(),
                records: steps.iter().map(|step| step.record.clone()).collect(),
            });
            level4.push(Level4 {
                settle_ms: progress.pacing.settle_ms,
                probations: progress.probations.clone(),
                scope: progress.scope.clone(),
                roll_calls: roll_calls.collect(),
            });
        }
        Self {
            level2,
            level3,
            level4,
        }
    }
}

impl SplitOperations {
    pub(crate) fn join(mut self, has_level3: bool) -> Result<Operations, String> {
        let records = self.level3.iter().map(|part| part.records.len());
        if has_level3 && !records.eq(self.level2.values().map(|part| part.0.steps.len())) {
            return Err("the records of steps do not match the operations".into());
        }
        for (Level2(operation), part) in self.level2.values_mut().zip(self.level3) {
            operation.progress = part.progress;
            for (at, record) in part.records.into_iter().enumerate() {
                operation.steps.edit(at).record = record;
            }
        }
        for (Level2(operation), part) in self.level2.values_mut().zip(self.level4) {
            let progress = &mut operation.progress;
            progress.pacing.settle_ms = part.settle_ms;
            (progress.probations, progress.scope) = (part.probations, part.scope);
            for (at, call) in part.roll_calls {
                if at < operation.steps.len() {
                    operation.steps.edit(at).roll_call = Some(call);
                }
            }
        }
        let operations = self.level2.into_iter();
        Ok(operations
            .map(|(number, part)| (number, Arc::new(part.0)))
            .collect())
    }
}
