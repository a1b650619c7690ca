//! Shards: groups that only some nodes host, and which nodes these are (docs/shards.md).
//!
//! Deliberately absent: what operators order, which is `shard_orders`; where replicas belong, which is
//! `placement`; and how they get there, which is `rehost`.

mod moves;
mod orders;
pub(crate) mod placement;
pub(crate) mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;
use quorate_text::{Message, Quantity};
use quorate_types::{
    BATCH_MAX, ClusterTime, GroupName, HostedShard, NodeName, Revision, SessionKey, ShardSpec,
    Slots,
};
use serde::{Deserialize, Serialize};

use crate::command::validate::within;
use crate::context::Context;
use crate::groups::GroupId;
use crate::reply::{Outcome, Rejection};
use crate::state::State;

/// Most shards of a set.
pub const SHARDS_MAX: u32 = 10_000;
const _: () = assert!(SHARDS_MAX as usize <= BATCH_MAX);
/// Most replicas of a shard.
pub const REPLICAS_MAX: u32 = 16;
/// Most nodes that host shards.
pub const HOSTS_MAX: usize = 1_000;
/// How long the servers wait for more nodes to join before they give the first one something.
const JOINING_MS: u64 = 1_000;
/// How often nodes' loads are looked at.
const LOADS_EVERY_MS: u64 = 60_000;

/// Where a replica stands on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaPhase {
    /// It waits until its node loads fewer others.
    Planned,
    /// Its node loads the data.
    Loading {
        /// Since when.
        since: ClusterTime,
    },
    /// It has caught up. Its node may be away.
    Hosted,
    /// It goes once the others suffice.
    Surplus,
    /// Its node hands over, and then forgets it.
    Leaving,
}

/// A copy of a shard on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    /// The node.
    pub node: NodeName,
    /// Where it stands.
    pub phase: ReplicaPhase,
}

impl Replica {
    /// Whether it is to stay.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        !matches!(self.phase, ReplicaPhase::Surplus | ReplicaPhase::Leaving)
    }

    /// Whether its node knows of it.
    pub(crate) fn is_told(&self) -> bool {
        self.phase != ReplicaPhase::Planned
    }
}

/// A part of the keys, and the nodes that host it. It is led like any group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// The set that it belongs to.
    pub set: GroupName,
    /// Its part of the keys.
    pub slots: Slots,
    /// Its replicas, one on each node.
    pub replicas: Vec<Replica>,
    /// How much it adds to a node's load, as its leader said last.
    pub load: u32,
    /// The shard whose upper half it was, until all nodes have split that off.
    pub split_from: Option<GroupName>,
    /// The shard that is to take over its slots and data.
    pub merges_into: Option<GroupName>,
    /// When its nodes or slots changed last.
    pub changed: Revision,
}

impl Shard {
    /// The nodes that are to keep a replica, or to get one.
    pub fn wanted(&self) -> impl Iterator<Item = &NodeName> {
        let wanted = self.replicas.iter().filter(|replica| replica.is_wanted());
        wanted.map(|replica| &replica.node)
    }

    /// Whether a replica of it is on its way, or its data.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        let is_hosted = |replica: &Replica| replica.phase == ReplicaPhase::Hosted;
        !self.replicas.iter().all(is_hosted) || self.merges_into.is_some()
    }
}

/// Shards that are placed together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardSet {
    /// How they are placed and led.
    pub spec: ShardSpec,
    /// The number of the last shard.
    last: u32,
    /// When to look where replicas belong.
    plan_at: Option<ClusterTime>,
    /// Whether a snapshot was restored, which may not know where data went after it. Until an operator
    /// orders a rebalancing, no node is told to forget what only it knows of.
    is_restored: bool,
}

impl ShardSet {
    /// Has the placement looked at by then.
    pub(crate) fn plan_by(&mut self, at: ClusterTime) {
        self.plan_at = Some(self.plan_at.map_or(at, |planned| planned.min(at)));
    }
}

/// A node that hosts shards. It is remembered while it has any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardHost {
    /// The sets whose shards it hosts.
    pub sets: BTreeSet<GroupName>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// How much it can carry, next to the others.
    pub weight: u32,
    /// Since when it has no session.
    pub away_since: Option<ClusterTime>,
    /// Whether it is to host nothing.
    pub is_drained: bool,
}

/// The answer to a node that asks which shards it hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardAssignments {
    /// Changed shards that the node hosts.
    pub hosted: Vec<HostedShard>,
    /// Changed shards that the node does not host. It deletes their data.
    pub others: Vec<GroupName>,
    /// How many shards the node hosts in all.
    pub count: u32,
    /// The revision of the last change of any shard.
    pub revision: Revision,
}

/// # Invariants
/// - `moving` has the shards for which [`Shard::is_moving`] holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardStore {
    sets: BTreeMap<GroupName, ShardSet>,
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    shards: OrdMap<GroupId, Arc<Shard>>,
    hosts: BTreeMap<NodeName, Arc<ShardHost>>,
    moving: BTreeSet<GroupId>,
    /// The revision of the last change of any shard.
    changed_at: Revision,
    /// When a replica counts as stuck, so that its node may load another.
    stuck_at: Option<ClusterTime>,
}

impl ShardStore {
    pub(crate) fn check(&self, has_group: impl Fn(&GroupId) -> bool) -> Result<(), String> {
        for (id, shard) in &self.shards {
            let nodes: BTreeSet<_> = shard.replicas.iter().map(|it| &it.node).collect();
            let is_right = self.sets.contains_key(&shard.set)
                && has_group(id)
                && nodes.len() == shard.replicas.len()
                && shard.slots.from < shard.slots.to
                && self.moving.contains(id) == shard.is_moving();
            if !is_right {
                return Err(format!("shard {id:?} is misfiled: {shard:?}"));
            }
        }
        match self.moving.iter().all(|id| self.shards.contains_key(id)) {
            true => Ok(()),
            false => Err("a shard moves that does not exist".into()),
        }
    }

    /// Forgets nodes that are away and whose sets are all deleted.
    pub(crate) fn forget_hosts(&mut self) {
        let sets = &self.sets;
        self.hosts.retain(|_, host| {
            host.away_since.is_none() || host.sets.iter().any(|set| sets.contains_key(set))
        });
    }

    /// For a restored cluster: all nodes have to come back.
    pub(crate) fn restored(&self, now: ClusterTime) -> Self {
        let mut store = self.clone();
        for host in store.hosts.values_mut() {
            Arc::make_mut(host).away_since = Some(now);
        }
        for set in store.sets.values_mut() {
            set.plan_by(now.plus_ms(set.spec.away_max_ms));
            set.is_restored = true;
        }
        store
    }
}

fn unknown(name: &GroupName) -> Rejection {
    Rejection::UnknownGroup {
        group: name.clone(),
    }
}

pub(crate) fn cannot(name: &GroupName, why: Message) -> Rejection {
    Rejection::CannotChangeShard {
        shard: name.clone(),
        why: why.into(),
    }
}

impl State {
    /// The sets of shards.
    pub fn shard_sets(&self) -> impl Iterator<Item = (&GroupName, &ShardSet)> {
        self.shards.sets.iter()
    }

    /// All shards, each with its group's name, in order of creation.
    pub fn shards(&self) -> impl Iterator<Item = (&GroupName, &Shard)> {
        let shards = self.shards.shards.iter();
        shards.map(|(id, shard)| (&self.by_id(*id).key.name, shard.as_ref()))
    }

    /// A shard by its name.
    #[must_use]
    pub fn shard(&self, name: &GroupName) -> Option<&Shard> {
        let found = self.find_shard(name).ok();
        found.map(|(_, shard)| shard.as_ref())
    }

    /// The nodes that host shards.
    pub fn shard_hosts(&self) -> impl Iterator<Item = (&NodeName, &ShardHost)> {
        let hosts = self.shards.hosts.iter();
        hosts.map(|(name, host)| (name, host.as_ref()))
    }

    /// How many shards have a move, a split or a merge under way.
    #[must_use]
    pub fn shards_moving(&self) -> usize {
        self.shards.moving.len()
    }

    pub(crate) fn is_shard(&self, id: GroupId) -> bool {
        self.shards.shards.contains_key(&id)
    }

    pub(crate) fn find_shard(&self, name: &GroupName) -> Result<(GroupId, &Arc<Shard>), Rejection> {
        let id = self.group_id(name).ok_or_else(|| unknown(name))?;
        let shard = self.shards.shards.get(&id);
        let shard = shard.ok_or_else(|| cannot(name, Message::NotAShard))?;
        Ok((id, shard))
    }

    /// How many replicas a shard needs before it gives one up: fewer than asked for if no more nodes
    /// can host it.
    #[must_use]
    pub fn replicas_needed(&self, shard: &Shard) -> usize {
        let asked = self.shards.sets[&shard.set].spec.replicas as usize;
        shard.wanted().count().clamp(1, asked)
    }

    /// How many others must be able to lead a group before one of its nodes goes down for a while. A
    /// shard keeps most of its replicas: without them many stores take no writes.
    pub(crate) fn others_needed(&self, name: &GroupName) -> usize {
        let shard = self.find_shard(name);
        match shard.map_or(1, |(_, shard)| self.replicas_needed(shard)) {
            ..=2 => 1,
            replicas => replicas / 2 + 1,
        }
    }

    /// Both shards of each merge. Leadership of neither moves for balance.
    pub(crate) fn merging(&self) -> BTreeSet<GroupId> {
        let mut merging = BTreeSet::new();
        for id in &self.shards.moving {
            if let Some(into) = &self.shards.shards[id].merges_into {
                merging.insert(*id);
                merging.extend(self.group_id(into));
            }
        }
        merging
    }

    /// Whether a shard waits for another node to lead it, so that both can merge.
    pub(crate) fn merges(&self, id: GroupId) -> bool {
        let shard = self.shards.shards.get(&id);
        shard.is_some_and(|shard| shard.merges_into.is_some())
    }

    /// Refuses to call off a handover that a move or a merge needs.
    pub(crate) fn check_settled(&self, id: GroupId) -> Result<(), Rejection> {
        if !self.shards.moving.contains(&id) {
            return Ok(());
        }
        let why = Message::HandoverNeeded;
        Err(cannot(&self.by_id(id).key.name, why))
    }

    /// The session of a node that contends for a shard, and whether it is about to stop.
    pub(crate) fn standing_for(&self, id: GroupId, node: &NodeName) -> Option<(SessionKey, bool)> {
        let session = self.node(node)?.session?;
        let contender = self.by_id(id).contenders.get(&session)?;
        let key = self.session(session)?.key;
        Some((key, contender.withdrawing))
    }

    /// Whether a node's replica has caught up, and can lead.
    pub(crate) fn is_replica_ready(&self, id: GroupId, node: &NodeName) -> bool {
        let standing = self.standing_for(id, node);
        standing.is_some_and(|(_, withdraws)| !withdraws)
    }

    /// What a session's node hosts, as far as it changed after the revision `known`.
    ///
    /// Nodes delete data by this answer, also by what a full one (`known` is zero) leaves out. So ask
    /// only a state that is at least as new as any that the node has seen.
    ///
    /// # Errors
    /// `UnknownSession`, `NotANode`: without the node, every shard would seem to be somebody else's.
    pub fn shards_for(
        &self,
        session: SessionKey,
        known: Revision,
    ) -> Result<ShardAssignments, Rejection> {
        let found = self.live(session).ok_or(Rejection::UnknownSession {
            session: session.id,
        })?;
        let node = found.node.as_ref().ok_or(Rejection::NotANode {
            session: session.id,
        })?;
        let (mut hosted, mut others, mut count) = (Vec::new(), Vec::new(), 0);
        for (id, shard) in &self.shards.shards {
            let group = self.by_id(*id);
            let name = &group.key.name;
            let told = shard.replicas.iter().filter(|replica| replica.is_told());
            let own = told.clone().find(|replica| replica.node == *node);
            count += u32::from(own.is_some());
            if shard.changed <= known {
                continue;
            }
            let Some(own) = own else {
                if !self.shards.sets[&shard.set].is_restored {
                    others.push(name.clone());
                }
                continue;
            };
            hosted.push(HostedShard {
                shard: name.clone(),
                created: group.key.created,
                slots: shard.slots,
                nodes: told.map(|replica| replica.node.clone()).collect(),
                is_new: shard.split_from.is_none() && !group.was_led(),
                loads: matches!(own.phase, ReplicaPhase::Loading { .. }),
                split_from: shard.split_from.clone(),
                merges_into: shard.merges_into.clone(),
            });
        }
        Ok(ShardAssignments {
            hosted,
            others,
            count,
            revision: self.shards.changed_at,
        })
    }

    /// When the last change of any shard was.
    #[must_use]
    pub fn shards_changed_at(&self) -> Revision {
        self.shards.changed_at
    }

    /// Changes a shard, and has its nodes told.
    pub(crate) fn edit_shard(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        change: impl FnOnce(&mut Shard),
    ) {
        let now = self.revision_next();
        let store = Arc::make_mut(&mut self.shards);
        let shard = store.shards.get_mut(&id).expect("an edited shard exists");
        let shard = Arc::make_mut(shard);
        change(shard);
        shard.changed = now;
        store.changed_at = now;
        match shard.is_moving() {
            true => store.moving.insert(id),
            false => store.moving.remove(&id),
        };
        cx.changed = true;
    }

    pub(crate) fn file_shard(&mut self, id: GroupId, shard: Shard) {
        let store = Arc::make_mut(&mut self.shards);
        if shard.is_moving() {
            store.moving.insert(id);
        }
        store.changed_at = shard.changed;
        store.shards.insert(id, Arc::new(shard));
    }

    pub(crate) fn unfile_shard(&mut self, id: GroupId) {
        let now = self.revision_next();
        let store = Arc::make_mut(&mut self.shards);
        store.shards.remove(&id);
        store.moving.remove(&id);
        store.changed_at = now;
    }

    pub(crate) fn host_shards(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        set: &GroupName,
        loads: &[(GroupName, u32)],
    ) -> Outcome {
        let node = self.unrevoked(key)?.node.clone();
        let node = node.ok_or(Rejection::NotANode { session: key.id })?;
        if !self.shards.sets.contains_key(set) {
            return Err(Rejection::UnknownShards { set: set.clone() });
        }
        let spec = &self
            .node(&node)
            .expect("a live session's node is filed")
            .spec;
        let known = self
            .shards
            .hosts
            .get(&node)
            .map(|host| host.as_ref().clone());
        within(
            Quantity::ShardHosts,
            self.shards.hosts.len(),
            0,
            HOSTS_MAX - 1,
        )
        .or_else(|full| known.as_ref().map(|_| ()).ok_or(full))?;
        let mut host = ShardHost {
            sets: known
                .as_ref()
                .map(|host| host.sets.clone())
                .unwrap_or_default(),
            labels: spec.labels.clone(),
            weight: spec.weight,
            away_since: None,
            is_drained: known.as_ref().is_some_and(|host| host.is_drained),
        };
        if known.as_ref().is_some_and(|host| host.away_since.is_some()) {
            host.sets.retain(|set| self.shards.sets.contains_key(set));
        }
        host.sets.insert(set.clone());
        let now = self.cluster_time;
        let store = Arc::make_mut(&mut self.shards);
        if known.as_ref() != Some(&host) {
            store.hosts.insert(node, Arc::new(host));
            self.plan_soon(set);
            cx.changed = true;
        }
        for (name, load) in loads {
            // It may have been merged or deleted meanwhile.
            let Ok((id, shard)) = self.find_shard(name) else {
                continue;
            };
            if shard.load == *load || self.by_id(id).holder() != Some(key.id) {
                continue;
            }
            let store = Arc::make_mut(&mut self.shards);
            let shard = store.shards.get_mut(&id).expect("it was found above");
            Arc::make_mut(shard).load = (*load).max(1);
            let set = store.sets.get_mut(set).expect("it was found above");
            set.plan_by(now.plus_ms(LOADS_EVERY_MS));
            cx.changed = true;
        }
        Self::done()
    }

    /// Has the placement of a set looked at, once others had the time to change, too.
    pub(crate) fn plan_soon(&mut self, set: &GroupName) {
        let at = self.cluster_time.plus_ms(JOINING_MS);
        let store = Arc::make_mut(&mut self.shards);
        store
            .sets
            .get_mut(set)
            .expect("the caller knows the set")
            .plan_by(at);
    }

    /// Whether a node may contend for a group: for a shard only if it hosts it.
    pub(crate) fn may_host(&self, id: GroupId, node: &NodeName) -> bool {
        self.shards.shards.get(&id).is_none_or(|shard| {
            let may = |it: &Replica| it.is_told() && it.phase != ReplicaPhase::Leaving;
            shard.replicas.iter().any(|it| may(it) && it.node == *node)
        })
    }

    /// Notes that a node's session ended. Others get its shards if it stays away.
    pub(crate) fn miss_host(&mut self, node: &NodeName) {
        if !self.shards.hosts.contains_key(node) {
            return;
        }
        let now = self.cluster_time;
        let store = Arc::make_mut(&mut self.shards);
        let host = store.hosts.get_mut(node).expect("it was found above");
        Arc::make_mut(host).away_since = Some(now);
        for name in &host.sets {
            if let Some(set) = store.sets.get_mut(name) {
                set.plan_by(now.plus_ms(set.spec.away_max_ms));
            }
        }
        store.forget_hosts();
    }
}
