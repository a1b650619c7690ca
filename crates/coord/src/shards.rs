//! Shards: groups that only some nodes host, and which nodes these are (docs/guides/shards.md).
//!
//! Operators' `orders` and nodes' offers leave `requests` for a placement. The `planner` answers them
//! and carries on moves by proposing `actions`, which apply validates.

pub(crate) mod actions;
mod boundary;
pub(crate) mod changes;
pub(crate) mod command;
mod directives;
mod flapping;
mod handles;
pub(crate) mod health;
mod hosts;
mod index;
mod level2;
mod losses;
mod options;
mod orders;
mod placement;
mod planner;
mod reports;
pub(crate) mod requests;
pub(crate) mod resize;
mod set_planner;
pub(crate) mod sets;
pub(crate) mod stored;
pub(crate) mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use quorate_text::Message;
use quorate_types::{
    BATCH_MAX, ClusterTime, GroupName, HostedShard, NodeName, Revision, SessionKey, SetOptions,
    ShardSpec, Slots,
};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::groups::GroupId;
use crate::level::{Now, Rule};
use crate::reply::Rejection;
use crate::shards::flapping::HostLosses;
use crate::shards::index::Index;
use crate::shards::requests::Requests;
use crate::shards::sets::SetStore;

pub use handles::ShardReader;
pub(crate) use handles::ShardWriter;

/// Most shards of a set.
pub const SHARDS_MAX: u32 = 10_000;
const _: () = assert!(SHARDS_MAX as usize <= BATCH_MAX);
/// Most replicas of a shard.
pub const REPLICAS_MAX: u32 = 16;
/// Most nodes that host shards.
pub const HOSTS_MAX: usize = 1_000;

/// A replica's phase, from its placement to its removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaPhase {
    /// It waits until its node loads fewer others.
    Planned,
    /// Its node loads the data.
    Loading {
        /// Since when, or when it last reported progress.
        since: ClusterTime,
    },
    /// It has caught up. Its node may be away.
    Hosted,
    /// It is removed once enough other replicas can lead.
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

    /// Whether it was complete at some time.
    pub(crate) fn has_data(&self) -> bool {
        self.is_told() && !self.is_loading()
    }

    fn is_loading(&self) -> bool {
        matches!(self.phase, ReplicaPhase::Loading { .. })
    }

    /// Whether its node knows of it.
    fn is_told(&self) -> bool {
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

    fn wants(&self, node: &NodeName) -> bool {
        self.wanted().any(|wanted| wanted == node)
    }

    /// Whether a replica is being added or removed, or the shard is merging.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        !self.is_hosted() || self.merges_into.is_some()
    }

    fn is_hosted(&self) -> bool {
        let mut replicas = self.replicas.iter();
        replicas.all(|replica| replica.phase == ReplicaPhase::Hosted)
    }

    fn replica_on(&self, node: &NodeName) -> Option<&Replica> {
        self.replicas.iter().find(|replica| replica.node == *node)
    }

    fn phase_on(&self, node: &NodeName) -> Option<ReplicaPhase> {
        Some(self.replica_on(node)?.phase)
    }

    fn set_phase(&mut self, node: &NodeName, phase: ReplicaPhase) {
        let mut replicas = self.replicas.iter_mut();
        let replica = replicas.find(|replica| replica.node == *node);
        replica.expect("the caller found the replica").phase = phase;
    }

    fn add_replica(&mut self, node: &NodeName, phase: ReplicaPhase) {
        let node = node.clone();
        self.replicas.push(Replica { node, phase });
    }

    fn replicas_in(&self, phase: ReplicaPhase) -> impl Iterator<Item = &Replica> {
        let replicas = self.replicas.iter();
        replicas.filter(move |replica| replica.phase == phase)
    }
}

/// Shards that are placed together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardSet {
    /// How they are placed and led.
    pub spec: ShardSpec,
    /// The number of the last shard.
    last: u32,
    /// Level 2 only: when the next placement is due.
    plan_at: Option<ClusterTime>,
    /// Whether a snapshot was restored, which may not know where data went after it. Until an operator
    /// orders a rebalancing, no node is told to forget what only it knows of.
    is_restored: bool,
}

/// A node that hosts shards. It is remembered while it has any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardHost {
    /// The sets whose shards it hosts.
    pub sets: BTreeSet<GroupName>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its capacity relative to other hosts.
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

/// The shards, their sets and their hosts.
///
/// # Invariants
/// - `moving` has the shards for which [`Shard::is_moving`] holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardStore {
    sets: BTreeMap<GroupName, Arc<ShardSet>>,
    by_id: OrdMap<GroupId, Arc<Shard>>,
    hosts: OrdMap<NodeName, Arc<ShardHost>>,
    moving: OrdSet<GroupId>,
    /// The revision of the last change of any shard.
    changed_at: Revision,
    /// Level 2 only: when a replica counts as stuck, so that its node may load another.
    stuck_at: Option<ClusterTime>,
    requests: Requests,
    replica_sets: SetStore,
    /// For shards without a replica set: the nodes that were ordered to delete their copy.
    removed: OrdMap<GroupId, Vec<NodeName>>,
    losses: HostLosses,
    /// From level 5 on. A set without an entry has the default.
    options: OrdMap<GroupName, SetOptions>,
    index: Index,
}

impl ShardStore {
    pub(crate) fn check(&self, has_group: impl Fn(&GroupId) -> bool) -> Result<(), String> {
        for (id, shard) in &self.by_id {
            let nodes: BTreeSet<_> = shard.replicas.iter().map(|replica| &replica.node).collect();
            let is_right = self.sets.contains_key(&shard.set)
                && has_group(id)
                && nodes.len() == shard.replicas.len()
                && shard.slots.from < shard.slots.to
                && self.moving.contains(id) == shard.is_moving();
            if !is_right {
                return Err(format!("shard {id:?} is misfiled: {shard:?}"));
            }
        }
        if !self.requests.sets().all(|set| self.sets.contains_key(set)) {
            return Err("a set waits for a placement and does not exist".into());
        }
        if !self.options.keys().all(|set| self.sets.contains_key(set)) {
            return Err("a set has options and does not exist".into());
        }
        self.replica_sets.check(&self.by_id)?;
        match self.moving.iter().all(|id| self.by_id.contains_key(id)) {
            true => Ok(()),
            false => Err("a shard moves that does not exist".into()),
        }
    }

    /// Forgets nodes that are away and whose sets are all deleted.
    fn forget_hosts(&mut self) {
        for (node, host) in self.hosts.clone() {
            if host.away_since.is_some() && !host.sets.iter().any(|set| self.sets.contains_key(set))
            {
                self.forget_host(&node);
            }
        }
    }

    /// For a restored cluster: all nodes have to come back.
    pub(crate) fn restored(&self, now: Now) -> Self {
        let mut store = self.clone();
        for (node, mut host) in self.hosts.clone() {
            Arc::make_mut(&mut host).away_since = Some(now.time);
            store.hosts.insert(node, host);
        }
        for set in store.sets.values_mut().map(Arc::make_mut) {
            if !now.has(Rule::Planners) {
                set.plan_by(now.time.plus_ms(set.spec.away_max_ms));
            }
            set.is_restored = true;
        }
        store.replica_sets.restore();
        store.losses.clear();
        store
    }
}

fn cannot(name: &GroupName, why: Message) -> Rejection {
    Rejection::CannotChangeShard {
        shard: name.clone(),
        why: why.into(),
    }
}

impl ShardStore {
    /// The sets of shards.
    pub fn sets(&self) -> impl Iterator<Item = (&GroupName, &ShardSet)> {
        (self.sets.iter()).map(|(name, set)| (name, set.as_ref()))
    }

    /// The nodes that host shards.
    pub fn hosts(&self) -> impl Iterator<Item = (&NodeName, &ShardHost)> {
        let hosts = self.hosts.iter();
        hosts.map(|(name, host)| (name, host.as_ref()))
    }

    fn hosts_of<'a>(
        &'a self,
        set: &GroupName,
    ) -> impl Iterator<Item = (&'a NodeName, &'a ShardHost)> {
        self.hosts()
            .filter(move |(_, host)| host.sets.contains(set))
    }

    fn is_drained(&self, node: &NodeName) -> bool {
        self.hosts.get(node).is_some_and(|host| host.is_drained)
    }

    fn is_away(&self, node: &NodeName) -> bool {
        let host = self.hosts.get(node);
        host.is_some_and(|host| host.away_since.is_some())
    }

    fn find_set(&self, set: &GroupName) -> Result<&ShardSet, Rejection> {
        let found = self.sets.get(set).map(Arc::as_ref);
        found.ok_or_else(|| Rejection::UnknownShards { set: set.clone() })
    }

    /// How many shards have a move, a split or a merge under way.
    #[must_use]
    pub fn moving_count(&self) -> usize {
        self.moving.len()
    }

    pub(crate) fn is_host(&self, node: &NodeName) -> bool {
        self.hosts.contains_key(node)
    }

    /// How many replicas a shard needs before it gives one up: fewer than asked for if no more nodes
    /// can host it.
    #[must_use]
    pub fn replicas_needed(&self, shard: &Shard) -> usize {
        let asked = self.sets[&shard.set].spec.replicas as usize;
        shard.wanted().count().clamp(1, asked)
    }

    /// When the last change of any shard was.
    #[must_use]
    pub fn changed_at(&self) -> Revision {
        self.changed_at
    }

    /// The number of shards.
    #[must_use]
    pub fn count(&self) -> usize {
        self.by_id.len()
    }
}

impl<'a> ShardReader<'a> {
    /// All shards, each with its group's name, in order of creation.
    pub fn iter(self) -> impl Iterator<Item = (&'a GroupName, &'a Shard)> {
        let shards = self.shards.by_id.iter();
        shards.map(|(id, shard)| (&self.groups.by_id(*id).key.name, shard.as_ref()))
    }

    /// A shard by its name.
    #[must_use]
    pub fn shard(&self, name: &GroupName) -> Option<&'a Shard> {
        let found = self.find_shard(name).ok();
        found.map(|(_, shard)| shard.as_ref())
    }

    fn find_shard(&self, name: &GroupName) -> Result<(GroupId, &'a Arc<Shard>), Rejection> {
        let id = self.groups.find_any(name)?;
        let shard = self.shards.by_id.get(&id);
        let shard = shard.ok_or_else(|| cannot(name, Message::NotAShard))?;
        Ok((id, shard))
    }

    fn name_of(&self, id: GroupId) -> &'a GroupName {
        &self.groups.by_id(id).key.name
    }

    /// The shard that this one splits from.
    fn parent_of(&self, id: GroupId) -> Option<GroupId> {
        let parent = self.shards.by_id[&id].split_from.as_ref()?;
        self.groups.id_of(parent)
    }

    /// How many others must be able to lead a group before one of its nodes goes down for a while. A
    /// shard keeps most of its replicas: without them many stores take no writes.
    pub(crate) fn others_needed(&self, name: &GroupName) -> usize {
        let Ok((id, shard)) = self.find_shard(name) else {
            return 1;
        };
        let replicas = self.shards.replicas_needed(shard);
        // Enough for a write and for a poll. If that is all, one may still go, or none could ever
        // be restarted.
        let needed = |size: usize, acks: usize| {
            let quorum = (acks + 1).max(size.saturating_sub(acks));
            quorum.min(size - 1).max(1)
        };
        let sets = self.shards.replica_sets_of(id);
        let needs = sets.map(|set| needed(replicas.max(set.members.len()), set.acks as usize));
        needs
            .max()
            .unwrap_or_else(|| needed(replicas, replicas / 2))
    }

    /// The shards whose slots a split or a merge is changing.
    pub(crate) fn resharding(&self) -> BTreeSet<&'a GroupName> {
        let mut names = BTreeSet::new();
        for id in self.shards.index.all_linked() {
            let shard = &self.shards.by_id[&id];
            if let Some(other) = shard.merges_into.as_ref().or(shard.split_from.as_ref()) {
                names.extend([&self.groups.by_id(id).key.name, other]);
            }
        }
        names
    }

    /// The session of a node that contends for a shard, and whether it is about to stop.
    pub(crate) fn standing_for(&self, id: GroupId, node: &NodeName) -> Option<(SessionKey, bool)> {
        let session = self.sessions.node(node)?.session?;
        let contender = self.groups.by_id(id).contenders.get(&session)?;
        let key = self.sessions.get(session)?.key;
        Some((key, contender.withdrawing))
    }

    /// Whether a node's replica has caught up, and can lead.
    fn is_replica_ready(&self, id: GroupId, node: &NodeName) -> bool {
        let standing = self.standing_for(id, node);
        standing.is_some_and(|(_, withdraws)| !withdraws) && !self.is_outsider(id, node)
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
        let node = self.sessions.find(session)?.node.as_ref();
        let node = node.ok_or(Rejection::NotANode {
            session: session.id,
        })?;
        let (mut hosted, mut others) = (Vec::new(), Vec::new());
        for id in self.shards.index.changed_after(known) {
            let (shard, group) = (&self.shards.by_id[&id], self.groups.by_id(id));
            let name = &group.key.name;
            let told = shard.replicas.iter().filter(|replica| replica.is_told());
            let Some(own) = told.clone().find(|replica| replica.node == *node) else {
                // Level 2 keeps no orders, so there the absence has to do.
                let is_ordered = !self.now.has(Rule::ExplicitDeletions)
                    || shard.replica_on(node).is_none()
                        && (self.shards.removed.get(&id)).is_some_and(|nodes| nodes.contains(node));
                if is_ordered && !self.shards.sets[&shard.set].is_restored {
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
                loads: own.is_loading(),
                split_from: shard.split_from.clone(),
                merges_into: shard.merges_into.clone(),
            });
        }
        Ok(ShardAssignments {
            hosted,
            others,
            count: self.shards.index.told(node),
            revision: self.shards.changed_at,
        })
    }
}

impl ShardWriter<'_> {
    fn set_mut(&mut self, name: &GroupName) -> Option<&mut ShardSet> {
        let sets = &mut Arc::make_mut(self.shards).sets;
        sets.get_mut(name).map(Arc::make_mut)
    }

    /// Changes a shard, and has its nodes told.
    fn edit_shard(&mut self, cx: &mut Context<'_>, id: GroupId, change: impl FnOnce(&mut Shard)) {
        debug_assert!(
            cx.notices.is_empty(),
            "shards change before they have followed their groups"
        );
        let now = self.now.revision_next();
        let store = Arc::make_mut(self.shards);
        let shard = store.by_id.get_mut(&id).expect("an edited shard exists");
        let before = Arc::clone(shard);
        store.index.remove(id, shard);
        let shard = Arc::make_mut(shard);
        change(shard);
        shard.changed = now;
        store.index.add(id, shard);
        store.changed_at = now;
        match shard.is_moving() {
            true => store.moving.insert(id),
            false => store.moving.remove(&id),
        };
        cx.changed = true;
        if self.now.has(Rule::ExplicitDeletions) {
            self.direct_changes(cx, id, &before);
        }
    }

    fn file_shard(&mut self, id: GroupId, shard: Shard) {
        let store = Arc::make_mut(self.shards);
        if shard.is_moving() {
            store.moving.insert(id);
        }
        store.changed_at = shard.changed;
        store.index.add(id, &shard);
        store.by_id.insert(id, Arc::new(shard));
    }

    fn unfile_shard(&mut self, id: GroupId) {
        let now = self.now.revision_next();
        let store = Arc::make_mut(self.shards);
        let shard = store.by_id.remove(&id).expect("a removed shard exists");
        store.index.remove(id, &shard);
        store.moving.remove(&id);
        store.removed.remove(&id);
        store.replica_sets.memberships.remove(&id);
        store.replica_sets.outdated.remove(&id);
        store.changed_at = now;
    }
}
