//! Which shards need an operator, and where clients find each shard.

use quorate_types::{ClusterTime, GroupName, Revision, Route};

use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::shards::{Replica, ReplicaPhase, Shard, ShardReader, ShardStore};

/// A copy that reports no progress for this long, or a change that waits as long, is stuck.
const STUCK_MS: u64 = 60_000;

/// How many shards are in trouble. One shard may count several times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardHealth {
    /// Shards without a leader.
    pub leaderless: u32,
    /// Shards with fewer usable replicas than their set asks for.
    pub under_replicated: u32,
    /// Shards whose move makes no progress.
    pub stuck: u32,
}

impl ShardStore {
    /// Whether a shard is the new half of a split whose parent still serves its slots.
    pub(super) fn is_forming(&self, id: GroupId) -> bool {
        self.by_id[&id].split_from.is_some() && self.has_replica_set(id)
    }

    /// How long a shard's copy, change, split or merge may make no progress before it is given up.
    pub(super) fn progress_timeout_ms(&self, id: GroupId) -> u64 {
        let spec = &self.sets[&self.by_id[&id].set].spec;
        spec.away_max_ms.max(STUCK_MS)
    }

    /// When a loading replica counts as stuck. Released nodes report no progress, so they get
    /// longer.
    pub(super) fn stuck_at(&self, id: GroupId, replica: &Replica) -> Option<ClusterTime> {
        let ReplicaPhase::Loading { since } = replica.phase else {
            return None;
        };
        Some(since.plus_ms(match self.has_replica_set(id) {
            true => STUCK_MS,
            false => self.progress_timeout_ms(id),
        }))
    }
}

impl<'a> ShardReader<'a> {
    /// The health of each set, by the estimated cluster time `now`.
    pub fn shard_health(
        self,
        now: ClusterTime,
    ) -> impl Iterator<Item = (&'a GroupName, ShardHealth)> {
        let sets = self.shards.sets.keys();
        let mut sets: std::collections::BTreeMap<_, _> =
            sets.map(|name| (name, ShardHealth::default())).collect();
        for (id, shard) in &self.shards.by_id {
            let health = sets.get_mut(&shard.set).expect("a shard's set exists");
            health.stuck += u32::from(self.is_stuck(*id, shard, now));
            if !self.shards.is_forming(*id) {
                let spec = &self.shards.sets[&shard.set].spec;
                let is_short = self.usable_replicas(*id, shard, now) < spec.replicas as usize;
                health.leaderless += u32::from(self.leader_of(*id).is_none());
                health.under_replicated += u32::from(is_short);
            }
        }
        sets.into_iter()
    }

    pub(super) fn usable_replicas(&self, id: GroupId, shard: &Shard, now: ClusterTime) -> usize {
        let spec = &self.shards.sets[&shard.set].spec;
        let is_usable = |replica: &&Replica| {
            replica.has_data()
                && self.is_replica_ready(id, &replica.node)
                && !self.groups.is_lagging(id, &replica.node)
                && !self.shards.is_flapping(&replica.node, spec, now)
        };
        shard.replicas.iter().filter(is_usable).count()
    }

    fn is_stuck(&self, id: GroupId, shard: &Shard, now: ClusterTime) -> bool {
        let replicas = || shard.replicas.iter();
        let is_stalled = |replica: &Replica| {
            let stuck_at = self.shards.stuck_at(id, replica);
            stuck_at.is_some_and(|at| at <= now)
        };
        let change = self.shards.change_of(id);
        let is_blocked = |replica: &Replica| {
            replica.phase == ReplicaPhase::Surplus
                && !self.has_enough_without(id, shard, &replica.node)
        };
        let giving = self
            .giver_for(id)
            .and_then(|giver| self.shards.membership_of(giver));
        replicas().any(is_stalled)
            || giving.is_some_and(|membership| membership.progressed_at.plus_ms(STUCK_MS) <= now)
            || change.is_some_and(|(_, since)| since.plus_ms(STUCK_MS) <= now)
            || replicas().all(Replica::has_data) && replicas().any(is_blocked)
    }

    /// The route of a shard that serves slots.
    #[must_use]
    pub fn route(&self, name: &GroupName) -> Option<Route> {
        let (id, shard) = self.find_shard(name).ok()?;
        if self.shards.is_forming(id) {
            return None;
        }
        let mut route = Route::new(name.clone(), shard.slots, self.shards.epoch_of(id));
        route.leader = self.shard_leader(id);
        for replica in shard.replicas.iter().filter(|replica| replica.has_data()) {
            if self.is_replica_ready(id, &replica.node)
                && let Some((session, _)) = self.standing_for(id, &replica.node)
                && let Some(contender) = self.groups.by_id(id).contenders.get(&session.id)
            {
                let endpoints = contender.configuration.endpoints.clone();
                route.replicas.push((replica.node.clone(), endpoints));
            }
        }
        Some(route)
    }

    /// The shards of a set whose slots or replicas changed after a revision.
    pub fn shards_changed_after(
        self,
        set: &'a GroupName,
        known: Revision,
    ) -> impl Iterator<Item = &'a GroupName> {
        let changed = self.shards.index.changed_after(known).into_iter();
        let changed = changed.filter(move |id| self.shards.by_id[id].set == *set);
        changed.map(|id| &self.groups.by_id(id).key.name)
    }
}
