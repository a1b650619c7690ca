//! What an order about shards would destroy or weaken, beyond the moves that it lists.

use std::collections::BTreeSet;

use quorate_types::{GroupName, NodeName, ReplicaDirective, ShardOrder};

use crate::event::Event;
use crate::groups::shard_facts::ShardFacts;
use crate::shards::ShardReader;

/// How many copies a sentence names.
const NAMED_MAX: usize = 20;

/// A shard, and the node that has a copy of it.
type ShardCopy = (GroupName, NodeName);

impl ShardReader<'_> {
    /// The losses that an order causes, for people. `events` are those of applying it.
    pub(super) fn losses(&self, order: &ShardOrder, events: &[Event]) -> Vec<String> {
        match order {
            ShardOrder::Rebalance { set } => {
                let kept = self.copies_kept_since_restore(set);
                let unled = kept.iter().filter(|(shard, _)| {
                    (self.groups.id_of(shard)).is_some_and(|id| self.leader_of(id).is_none())
                });
                let unled = unled.cloned().collect();
                let copies = [
                    (
                        "deletes copies of merged shards",
                        self.copies_deleted_by(events),
                    ),
                    ("ends the restore, which deletes spare copies", kept),
                    (
                        "these may be the only data, since their shards have no leader",
                        unled,
                    ),
                ];
                let some = copies.into_iter().filter(|(_, copies)| !copies.is_empty());
                some.map(|(what, copies)| format!("{what}: {}", list(&copies)))
                    .collect()
            }
            ShardOrder::Change { set, spec } => {
                let before = self
                    .shards
                    .spec_of(set)
                    .filter(|before| before.acks() > spec.acks());
                let has_sets = self.shards.replica_sets.seeds.contains_key(set);
                let fall = before.filter(|_| has_sets).map(|before| {
                    let (from, to) = (before.acks(), spec.acks());
                    let copies = to + 1;
                    format!("W falls from {from} to {to}: a write is acknowledged once {copies} of {} replicas have it", spec.replicas)
                });
                fall.into_iter().collect()
            }
            _ => Vec::new(),
        }
    }

    /// The copies that exist only because a restored set deletes none.
    fn copies_kept_since_restore(&self, set: &GroupName) -> BTreeSet<ShardCopy> {
        if !self.shards.sets.get(set).is_some_and(|set| set.is_restored) {
            return BTreeSet::new();
        }
        let mut copies = BTreeSet::new();
        for id in self.shards.shards_of(set) {
            let shard = &self.shards.by_id[&id];
            let spare = shard.replicas.iter().filter(|replica| !replica.is_wanted());
            let removed = self.shards.removed.get(&id).into_iter().flatten();
            let removed = removed.filter(|node| shard.replica_on(node).is_none());
            let nodes = spare.map(|replica| &replica.node).chain(removed);
            copies.extend(nodes.map(|node| (self.name_of(id).clone(), node.clone())));
        }
        copies
    }

    fn copies_deleted_by(&self, events: &[Event]) -> BTreeSet<ShardCopy> {
        let deleted = |event: &Event| {
            let Event::ReplicaDirective {
                session, directive, ..
            } = event
            else {
                return None;
            };
            let ReplicaDirective::Delete(shard) = &**directive else {
                return None;
            };
            Some((
                shard.name.clone(),
                self.sessions.node_name(session.id)?.clone(),
            ))
        };
        events.iter().filter_map(deleted).collect()
    }
}

fn list(copies: &BTreeSet<ShardCopy>) -> String {
    let named = copies.iter().take(NAMED_MAX);
    let named: Vec<_> = named
        .map(|(shard, node)| format!("{shard} on {node}"))
        .collect();
    match copies.len() - named.len() {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}
