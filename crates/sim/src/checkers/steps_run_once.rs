//! Operations work on no more nodes at once than they may, on no node twice at the same time, and
//! each step takes effect by its newest order alone (docs/guides/operations.md).

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{
    Command, Envelope, Operation, Outcome, ReplicaPhase, RequestKey, Shard, State, Step, StepPhase,
};
use quorate_replica::AppliedEntry;
use quorate_types::NodeAdmission::Open;
use quorate_types::{
    FencingToken, NodeName, OperationNumber, StepCondition, StepPlace, StepResult,
};

use super::replicas_are_kept::asked;
use super::{Verdict, Violation};

/// How often one entry may order a step: its agent or leader can change meanwhile.
const ORDERS_MAX: u32 = 3;

/// Whether the entry that followed `before` began this step.
fn began(before: &State, number: OperationNumber, at: usize, step: &Step) -> bool {
    let old = before.operations().iter().find(|(old, _)| *old == number);
    step.is_under_way() && old.is_none_or(|(_, old)| !old.steps[at].is_under_way())
}

/// The nodes on which the entry began steps of operations that may leave shards with too few
/// replicas.
fn taken_anyway<'a>(before: &State, state: &'a State) -> BTreeSet<&'a NodeName> {
    let operations = state.operations().iter();
    let operations = operations.filter(|(_, operation)| operation.plan.limits.may_strand);
    let steps = operations.flat_map(|(number, operation)| {
        let steps = operation.steps.iter().enumerate();
        steps.map(move |(at, step)| (number, at, step))
    });
    steps
        .filter(|(number, at, step)| began(before, *number, *at, step))
        .filter_map(|(.., step)| step.node.as_ref())
        .collect()
}

/// The nodes whose replicas are not on their way out.
fn staying(shard: &Shard) -> impl Iterator<Item = &NodeName> {
    let leaves = |phase| matches!(phase, ReplicaPhase::Surplus | ReplicaPhase::Leaving);
    let replicas = shard.replicas.iter().filter(move |it| !leaves(it.phase));
    replicas.map(|replica| &replica.node)
}

/// A shard that a step leaves without most of its replicas, when its node goes down. The nodes in
/// `excused` count as open: another step took them in the same entry, after this one had begun.
fn thinned(state: &State, down: &NodeName, excused: &BTreeSet<&NodeName>) -> Option<String> {
    let mut shards = state
        .shard_reader()
        .iter()
        .filter(|(_, it)| staying(it).any(|on| on == down));
    let thinned = shards.find(|(name, shard)| {
        let group = state.group(name).expect("a shard is a group");
        let stands = |name: &NodeName| {
            let session = state.node(name).and_then(|node| node.session);
            let contender = session.and_then(|session| group.contenders.get(&session));
            contender.is_some_and(|contender| !contender.withdrawing)
        };
        let is_open = |name: &NodeName| {
            excused.contains(name) || state.node(name).is_some_and(|it| it.admission == Open)
        };
        let nodes = shard.replicas.iter().map(|replica| &replica.node);
        let others = nodes.filter(|node| *node != down && is_open(node) && stands(node));
        let replicas = staying(shard).count().min(asked(state, shard));
        // A node that cannot lead the shard yet is no loss to it.
        replicas > 2 && stands(down) && others.count() * 2 <= replicas
    });
    thinned.map(|(name, shard)| format!("{name} ({shard:?})"))
}

/// How an entry advanced an operation out of turn, if it did.
fn out_of_turn(
    before: &State,
    state: &State,
    number: OperationNumber,
    operation: &Operation,
) -> Option<String> {
    use StepPhase::{Done, Skipped, Undone};
    let (_, old) = before
        .operations()
        .iter()
        .find(|(old, it)| *old == number && !it.is_over)?;
    let steps = || operation.steps.iter().zip(operation.planned());
    let open = steps().find(|(step, _)| !matches!(step.phase, Done | Skipped | Undone));
    let open_stage = open.map(|(_, (stage, _))| stage);
    if operation.is_over && open_stage.is_some() {
        return Some(format!("operation {number} ended with open steps"));
    }
    steps()
        .enumerate()
        .find_map(|(at, (step, (stage, planned)))| {
            let began = began(before, number, at, step);
            let is_ordered = step.attempt > old.steps[at].attempt;
            let drains = planned.after == StepCondition::Drained;
            let why = if began && old.paused.is_some() && operation.paused.is_some() {
                "began during a pause"
            } else if began && !operation.undoes && open_stage != Some(stage) {
                "began before its stage"
            } else if is_ordered && drains && keeps_tenure(before, state, step.node.as_ref()?) {
                "was ordered while its node leads"
            } else {
                return None;
            };
            Some(format!("step {at} of {number} {why}"))
        })
}

/// Whether a node held one tenure throughout an entry.
fn keeps_tenure(before: &State, state: &State, node: &NodeName) -> bool {
    state.groups().iter().any(|group| {
        let holder = group.tenure.as_ref().and_then(|it| it.node.as_ref());
        let old = before.group(&group.key.name);
        holder == Some(node) && old.is_some_and(|old| old.tenure_key() == group.tenure_key())
    })
}

/// The orders that agents got.
#[derive(Debug, Default)]
pub struct Steps {
    /// The newest order of each step, and whether it was reported.
    orders: BTreeMap<(OperationNumber, usize), (u32, FencingToken, bool)>,
    /// The zone of each node that had an agent.
    zones: BTreeMap<NodeName, Option<String>>,
    /// Requests whose reports counted.
    accepted: BTreeSet<RequestKey>,
    /// Steps that were done or undone.
    pub done: u64,
    /// Operations that came to an end.
    pub over: u64,
}

impl Steps {
    /// An entry was committed, after which the state is this.
    ///
    /// # Errors
    /// If a limit is broken, or a step took effect by an old order.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        command: Option<(&Envelope, &Outcome)>,
        before: &State,
        state: &State,
    ) -> Verdict {
        let broken = |what: String| {
            Err(Violation {
                checker: "steps_run_once",
                guarantee: "each step takes effect once, within the operation's limits",
                what: format!("after entry {}: {what}", entry.index),
            })
        };
        if let Some((envelope, Ok(_))) = command
            && let Command::ReportStep {
                operation,
                step,
                attempt,
                result: StepResult::Done | StepResult::Failed(_),
                ..
            } = &envelope.command
        {
            let known = self.orders.get_mut(&(*operation, *step as usize));
            match known {
                // The answer to a retry.
                _ if !self.accepted.insert(envelope.request) => {}
                Some((newest, _, is_reported)) if newest == attempt && !*is_reported => {
                    *is_reported = true;
                    self.done += 1;
                }
                other => return broken(format!("a report about {attempt} counts: {other:?}")),
            }
        }
        for (node, agent) in state.agents().present() {
            let zone = agent.labels.get("zone").cloned();
            self.zones.insert(node.clone(), zone);
        }
        let excused = taken_anyway(before, state);
        let mut busy: BTreeSet<&NodeName> = BTreeSet::new();
        for (number, operation) in state.operations().iter() {
            if let Some(what) = out_of_turn(before, state, number, operation) {
                return broken(what);
            }
            let mut nodes = BTreeSet::new();
            let steps = operation.steps.iter().zip(operation.plan.steps());
            for (at, (step, planned)) in steps.enumerate() {
                let began = began(before, number, at, step);
                if began
                    && matches!(planned.on, StepPlace::Node(_))
                    && !operation.plan.limits.may_strand
                    && let Some(shard) = step
                        .node
                        .as_ref()
                        .and_then(|it| thinned(state, it, &excused))
                {
                    return broken(format!("step {at} of {number} takes too much of {shard}"));
                }
                if began
                    && let Some(node) = &step.node
                    && let Some((_, most)) = &operation.plan.limits.per_label
                {
                    // Nodes whose agents went away with an order may be down.
                    let is_away = |name| !state.agents().present().any(|(agent, _)| agent == name);
                    let down = operation.steps.iter().filter(|it| {
                        let name = it.node.as_ref().filter(|name| *name != node);
                        let is_waiting = it.phase == StepPhase::Waiting && it.attempt > 0;
                        name.is_some_and(|name| {
                            (it.is_under_way() || is_waiting && is_away(name))
                                && self.zones.get(name) == self.zones.get(node)
                        })
                    });
                    if down.count() >= *most as usize {
                        return broken(format!("step {at} of {number}: its zone is taken"));
                    }
                }
                if step.is_under_way() {
                    let node = step.node.as_ref().expect("it runs somewhere");
                    if !busy.insert(node) {
                        return broken(format!("two steps work on node {node:?}"));
                    }
                    nodes.insert(node);
                }
                let known = self.orders.get(&(number, at)).copied();
                if step.phase == StepPhase::Done
                    && known.is_none_or(|(.., is_reported)| !is_reported)
                {
                    return broken(format!("step {at} of {number} is done without a report"));
                }
                let StepPhase::Ordered { token, .. } = step.phase else {
                    continue;
                };
                if known.is_none_or(|(attempt, ..)| attempt != step.attempt) {
                    if known
                        .is_some_and(|(attempt, last, _)| attempt > step.attempt || last >= token)
                    {
                        return broken(format!("step {at} of {number} got an old order"));
                    }
                    if step.attempt > known.map_or(0, |(attempt, ..)| attempt) + ORDERS_MAX {
                        return broken(format!("step {at} of {number} is ordered over and over"));
                    }
                    self.orders
                        .insert((number, at), (step.attempt, token, false));
                }
            }
            if nodes.len() > operation.plan.limits.at_once as usize {
                return broken(format!("operation {number} works on {nodes:?} at once"));
            }
            let was_over = before
                .operations()
                .iter()
                .any(|(old, found)| old == number && found.is_over);
            self.over += u64::from(operation.is_over && !was_over);
        }
        Ok(())
    }
}
