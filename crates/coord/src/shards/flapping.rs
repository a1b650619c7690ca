//! Hosts that crash again and again. Each return ends their absence, so `away_max` alone would never
//! replace them.

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{ClusterTime, NodeName, ShardSpec};
use serde::{Deserialize, Serialize};

use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::level::Now;
use crate::shards::{ShardStore, ShardWriter};

/// A host is steady again once a session has lasted this long, and its TTL.
const STEADY_MS: u64 = 30_000;
/// Fewer losses in a row may be restarts that somebody wanted.
const LOSSES_MIN: u32 = 3;

/// The sessions that a host has lost since it was last steady.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Losses {
    count: u32,
    first: ClusterTime,
    last: ClusterTime,
    /// Set while it has a session.
    steady_at: Option<ClusterTime>,
}

pub(super) type HostLosses = OrdMap<NodeName, Losses>;

impl Losses {
    /// Whether they are several in a row, even if that began only a moment ago.
    pub(super) fn are_frequent(&self, now: ClusterTime) -> bool {
        self.count >= LOSSES_MIN && !self.is_over(now)
    }

    fn is_over(&self, now: ClusterTime) -> bool {
        self.steady_at.is_some_and(|at| at <= now)
    }

    fn exceed(&self, spec: &ShardSpec) -> bool {
        self.count >= LOSSES_MIN && self.last.ms_since(self.first) >= spec.away_max_ms
    }
}

impl ShardStore {
    /// Whether a host has kept losing its sessions for as long as a set waits for an absent one.
    pub(super) fn is_flapping(&self, node: &NodeName, spec: &ShardSpec, now: ClusterTime) -> bool {
        (self.losses.get(node)).is_some_and(|losses| losses.exceed(spec) && !losses.is_over(now))
    }

    /// The same, for the set of a shard with a replica set.
    pub(crate) fn is_flapping_in(&self, now: Now, id: GroupId, node: &NodeName) -> bool {
        let shard = self.by_id.get(&id).filter(|_| self.has_replica_set(id));
        shard.is_some_and(|shard| self.is_flapping(node, &self.sets[&shard.set].spec, now.time))
    }

    /// When hosts begin and cease to count as flapping for a set.
    pub(super) fn flapping_changes(&self, spec: &ShardSpec) -> impl Iterator<Item = ClusterTime> {
        let exceeding = self.losses.values().filter(|losses| losses.exceed(spec));
        exceeding.map(|losses| losses.steady_at.unwrap_or(losses.last))
    }
}

impl ShardWriter<'_> {
    pub(super) fn note_host_lost(&mut self, node: &NodeName) {
        let (now, all) = (self.now.time, &mut Arc::make_mut(self.shards).losses);
        let before = all.get(node).filter(|losses| !losses.is_over(now));
        let losses = Losses {
            count: before.map_or(1, |losses| losses.count.saturating_add(1)),
            first: before.map_or(now, |losses| losses.first),
            last: now,
            steady_at: None,
        };
        all.insert(node.clone(), losses);
    }

    pub(super) fn note_host_back(&mut self, node: &NodeName, ttl_ms: u64) {
        let steady_at = self.now.time.plus_ms(STEADY_MS + ttl_ms);
        if let Some(losses) = Arc::make_mut(self.shards).losses.get_mut(node) {
            losses.steady_at.get_or_insert(steady_at);
        }
    }
}
