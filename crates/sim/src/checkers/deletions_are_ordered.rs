//! A node deletes a shard's data only if a committed entry took the replica away after the node was
//! last told to host it (docs/guides/shards.md). An ended session or a lagging server is no reason.

use std::collections::BTreeMap;

use quorate_coord::{ReplicaPhase, Shard, State};
use quorate_types::{GroupName, NodeName, Revision};

use super::{Verdict, Violation};

/// The replicas that the log has taken away.
#[derive(Debug, Default)]
pub struct Deletions {
    removed_at: BTreeMap<(NodeName, GroupName), Revision>,
    /// Copies that nodes deleted.
    pub checked: u64,
}

fn hosts(shard: &Shard) -> impl Iterator<Item = &NodeName> {
    let begun = shard
        .replicas
        .iter()
        .filter(|it| it.phase != ReplicaPhase::Planned);
    begun.map(|replica| &replica.node)
}

impl Deletions {
    /// Notes the replicas that an entry removed.
    pub fn on_committed(&mut self, before: &State, after: &State) {
        for (name, old) in before.shard_reader().iter() {
            let new = after.shard_reader().shard(name);
            for node in hosts(old) {
                if new.is_none_or(|new| hosts(new).all(|host| host != node)) {
                    self.removed_at
                        .insert((node.clone(), name.clone()), after.revision());
                }
            }
        }
    }

    /// A node deletes a shard that it was last told to host at `assigned_at`.
    ///
    /// # Errors
    /// If the servers have counted on that copy ever since.
    pub fn on_deleted(
        &mut self,
        node: &NodeName,
        shard: &GroupName,
        assigned_at: Revision,
    ) -> Verdict {
        self.checked += 1;
        let removed_at = self.removed_at.get(&(node.clone(), shard.clone()));
        if removed_at.is_some_and(|at| *at > assigned_at) {
            return Ok(());
        }
        Err(Violation {
            checker: "deletions_are_ordered",
            guarantee: "12: a node deletes only replicas that were taken away from it",
            what: format!(
                "{node} deletes {shard}, which it has hosted since revision {assigned_at}"
            ),
        })
    }
}
