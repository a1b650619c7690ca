//! Indexes of the shards, so that no action and no node's poll has to visit all of them.

use std::ops::Bound;

use imbl::{OrdMap, OrdSet};
use quorate_types::{GroupName, NodeName, Revision};

use crate::groups::GroupId;
use crate::shards::{Shard, ShardStore};

/// Derived from the shards, and never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Index {
    by_change: OrdSet<(Revision, GroupId)>,
    /// Shards by the one that they split from or merge into.
    links: OrdSet<(GroupName, GroupId)>,
    by_node: OrdMap<NodeName, NodeShards>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct NodeShards {
    all: OrdSet<GroupId>,
    told: u32,
}

impl Index {
    pub(super) fn add(&mut self, id: GroupId, shard: &Shard) {
        self.by_change.insert((shard.changed, id));
        for other in shard.split_from.iter().chain(&shard.merges_into) {
            self.links.insert((other.clone(), id));
        }
        for replica in &shard.replicas {
            let shards = self.by_node.entry(replica.node.clone()).or_default();
            shards.all.insert(id);
            shards.told += u32::from(replica.is_told());
        }
    }

    pub(super) fn remove(&mut self, id: GroupId, shard: &Shard) {
        self.by_change.remove(&(shard.changed, id));
        for other in shard.split_from.iter().chain(&shard.merges_into) {
            self.links.remove(&(other.clone(), id));
        }
        for replica in &shard.replicas {
            let shards = self.by_node.get_mut(&replica.node);
            let shards = shards.expect("the replica was added");
            shards.all.remove(&id);
            shards.told -= u32::from(replica.is_told());
            if shards.all.is_empty() {
                self.by_node.remove(&replica.node);
            }
        }
    }

    /// The shards that changed after a revision, in order of creation.
    pub(super) fn changed_after(&self, known: Revision) -> Vec<GroupId> {
        let after = (
            Bound::Excluded((known, GroupId(u64::MAX))),
            Bound::Unbounded,
        );
        let mut changed: Vec<_> = self.by_change.range(after).map(|(_, id)| *id).collect();
        changed.sort_unstable();
        changed
    }

    /// The shards that split from this one or merge into it.
    pub(super) fn linked_to(&self, shard: &GroupName) -> impl Iterator<Item = GroupId> {
        let all = (shard.clone(), GroupId(0))..=(shard.clone(), GroupId(u64::MAX));
        self.links.range(all).map(|(_, id)| *id)
    }

    pub(super) fn all_linked(&self) -> impl Iterator<Item = GroupId> {
        self.links.iter().map(|(_, id)| *id)
    }

    pub(super) fn has_replicas(&self, node: &NodeName) -> bool {
        self.by_node.contains_key(node)
    }

    /// The shards that have a replica on a node.
    pub(super) fn on_node(&self, node: &NodeName) -> impl Iterator<Item = GroupId> + use<'_> {
        let shards = self.by_node.get(node).into_iter();
        shards.flat_map(|it| &it.all).copied()
    }

    /// How many replicas the node knows of.
    pub(super) fn told(&self, node: &NodeName) -> u32 {
        self.by_node.get(node).map_or(0, |it| it.told)
    }
}

impl ShardStore {
    pub(crate) fn rebuild_index(&mut self) {
        self.index = Index::default();
        for (id, shard) in &self.by_id {
            self.index.add(*id, shard);
        }
    }

    pub(crate) fn assert_index(&self) {
        let mut twin = self.clone();
        twin.rebuild_index();
        assert_eq!(
            twin.index, self.index,
            "the shards' index, rebuilt and kept"
        );
    }
}
