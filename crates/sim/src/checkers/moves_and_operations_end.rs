//! After the faults, every operation ends, and every shard comes to rest with as many copies on the
//! nodes' disks as its set asks for (docs/guides/shards.md, docs/guides/operations.md).

use std::collections::BTreeSet;

use quorate_coord::{NodeSpec, ReplicaPhase, Shard, State};
use quorate_types::{GroupName, NodeName, OperationNumber, ShardSpec};

use super::{Verdict, Violation};

/// The work that was seen unfinished in the calm.
#[derive(Debug, Default)]
pub struct Endings {
    /// Shards that moved, or lacked copies.
    pub shards: BTreeSet<GroupName>,
    /// Operations that were not over.
    pub operations: BTreeSet<OperationNumber>,
    /// Shards that were moving when the feature level rose.
    pub shards_at_raise: u64,
    /// Operations that were running then.
    pub operations_at_raise: u64,
    /// The nodes that were told to host each shard. Only they are told to delete it.
    told: BTreeSet<(GroupName, NodeName)>,
}

impl Endings {
    /// Counts the work that has to continue under a higher feature level.
    pub fn on_committed(&mut self, before: &State, after: &State) {
        self.note_told(after);
        if after.feature_level() > before.feature_level() {
            self.shards_at_raise += before
                .shard_reader()
                .iter()
                .filter(|(_, it)| it.is_moving())
                .count() as u64;
            self.operations_at_raise += before
                .operations()
                .iter()
                .filter(|(_, it)| !it.is_over)
                .count() as u64;
        }
    }

    fn note_told(&mut self, state: &State) {
        self.told
            .retain(|(name, _)| state.shard_reader().shard(name).is_some());
        for (name, shard) in state.shard_reader().iter() {
            let told = shard
                .replicas
                .iter()
                .filter(|it| it.phase != ReplicaPhase::Planned);
            self.told
                .extend(told.map(|it| (name.clone(), it.node.clone())));
        }
    }

    /// Looks for unfinished work. `has_loaded` says whether a node's disk has a shard.
    ///
    /// # Errors
    /// If there is any. The caller decides whether it is overdue.
    pub fn on_calm(
        &mut self,
        state: &State,
        nodes: &[&NodeSpec],
        has_loaded: impl Fn(usize, &GroupName) -> bool,
    ) -> Verdict {
        if let Some((number, operation)) = state.operations().iter().find(|(_, it)| !it.is_over) {
            self.operations.insert(number);
            return unfinished(format!("operation {number} is not over: {operation:?}"));
        }
        for (set, found) in state.shards().sets() {
            // Copies from before the set was spread stay, if they have nowhere to go.
            let expected = copies_possible(&found.spec, nodes)..=found.spec.replicas as usize;
            for (name, shard) in state.shard_reader().iter().filter(|(_, it)| it.set == *set) {
                let copies = (0..nodes.len())
                    .filter(|node| has_loaded(*node, name))
                    .filter(|node| {
                        self.told
                            .contains(&(name.clone(), nodes[*node].name.clone()))
                    })
                    .count();
                let is_hosted = shard
                    .replicas
                    .iter()
                    .all(|it| it.phase == ReplicaPhase::Hosted);
                let is_complete = expected.contains(&copies);
                let rests = is_hosted && shard.merges_into.is_none() && is_complete;
                // Both shards of a merge stay on their nodes for as long as it waits.
                let shards = state.shard_reader().iter().map(|(_, other)| other);
                let merging = shards.filter(|other| other.merges_into.as_ref() == Some(name));
                let mut bound = merging.chain([shard]);
                if !rests && !bound.any(|it| waits_for_full_node(state, it)) {
                    self.shards.insert(name.clone());
                    return unfinished(format!(
                        "{name} is on {copies} disks, and should rest on {expected:?}: {shard:?}, {:?}",
                        state.group(name)
                    ));
                }
            }
        }
        Ok(())
    }
}

/// One copy for each node, or for each value of the label that spreads them.
fn copies_possible(spec: &ShardSpec, nodes: &[&NodeSpec]) -> usize {
    let places = spec.spread.as_ref().map_or(nodes.len(), |label| {
        let values = nodes.iter().map(|node| node.labels.get(label));
        values.collect::<BTreeSet<_>>().len()
    });
    places.min(spec.replicas as usize)
}

/// Whether a shard needs a handover, and one of its nodes already leads as many groups as it may.
fn waits_for_full_node(state: &State, shard: &Shard) -> bool {
    let hands_over = shard.merges_into.is_some()
        || shard
            .replicas
            .iter()
            .any(|it| it.phase == ReplicaPhase::Leaving);
    let mut nodes = shard.replicas.iter().filter_map(|it| state.node(&it.node));
    hands_over && nodes.any(|node| (1..=node.load.tenures).contains(&node.spec.max_tenures))
}

fn unfinished(what: String) -> Verdict {
    Err(Violation {
        checker: "moves_and_operations_end",
        guarantee: "once faults cease, shards are fully replicated and operations end",
        what,
    })
}
