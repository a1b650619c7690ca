//! Frozen: how feature level 2 places and moves replicas inside apply. Its logs must replay to the
//! same state, so change nothing here, and call nothing here from a later level.

mod placement;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_types::{ClusterTime, GroupName, NodeAdmission, NodeName, Phase, TransferMode};

use self::placement::{Place, Placed, place};
use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::shards::requests::Trigger;
use crate::shards::{Replica, ReplicaPhase, Shard, ShardReader, ShardSet, ShardStore, ShardWriter};

/// A replica that loads for longer is stuck: its node may load others meanwhile.
const STUCK_MS: u64 = 60_000;

/// How long the servers wait for more nodes to join before they give the first one something.
const JOINING_MS: u64 = 1_000;

/// How often nodes' loads are looked at.
const LOADS_EVERY_MS: u64 = 60_000;

impl ShardSet {
    /// Has the placement looked at by then.
    pub(super) fn plan_by(&mut self, at: ClusterTime) {
        self.plan_at = Some(self.plan_at.map_or(at, |planned| planned.min(at)));
    }
}

/// What becomes of a replica.
enum Next {
    Phase(ReplicaPhase),
    /// It stays after all, because others can no longer lead.
    Keep,
    Gone,
}

impl ShardStore {
    /// When the leader should look at shards again.
    pub(crate) fn shards_deadline(&self) -> Option<ClusterTime> {
        let plans = self.sets.values().filter_map(|set| set.plan_at);
        plans.chain(self.stuck_at).min()
    }
}

impl ShardReader<'_> {
    /// How many replicas each node loads, and when the first of them counts as stuck.
    fn loading(&self) -> (BTreeMap<NodeName, u32>, Option<ClusterTime>) {
        let (mut loading, mut stuck_at) = (BTreeMap::new(), None::<ClusterTime>);
        let moving = self.shards.moving.iter();
        for replica in moving.flat_map(|id| &self.shards.by_id[id].replicas) {
            let ReplicaPhase::Loading { since } = replica.phase else {
                continue;
            };
            let until = since.plus_ms(STUCK_MS);
            if until > self.now.time {
                *loading.entry(replica.node.clone()).or_default() += 1;
                stuck_at = Some(stuck_at.map_or(until, |at| at.min(until)));
            }
        }
        (loading, stuck_at)
    }

    fn next_of_replica(
        &self,
        id: GroupId,
        shard: &Shard,
        replica: &Replica,
        loading: &BTreeMap<NodeName, u32>,
    ) -> Option<Next> {
        let node = &replica.node;
        let spec = &self.shards.sets[&shard.set].spec;
        let (is_next, next) = match replica.phase {
            ReplicaPhase::Planned => {
                let is_here = self
                    .sessions
                    .node(node)
                    .is_some_and(|node| node.session.is_some());
                let has_room = loading
                    .get(node)
                    .is_none_or(|count| *count < spec.loads_max);
                let since = self.now.time;
                (
                    is_here && has_room,
                    Next::Phase(ReplicaPhase::Loading { since }),
                )
            }
            ReplicaPhase::Loading { .. } => (
                self.is_replica_ready(id, node),
                Next::Phase(ReplicaPhase::Hosted),
            ),
            ReplicaPhase::Surplus => (
                self.others_suffice(id, shard),
                Next::Phase(ReplicaPhase::Leaving),
            ),
            ReplicaPhase::Leaving if self.others_suffice(id, shard) => {
                (self.standing_for(id, node).is_none(), Next::Gone)
            }
            ReplicaPhase::Leaving => (self.standing_for(id, node).is_some(), Next::Keep),
            ReplicaPhase::Hosted => return None,
        };
        is_next.then_some(next)
    }

    /// Whether as many replicas as there should be can lead, without those that are to go.
    fn others_suffice(&self, id: GroupId, shard: &Shard) -> bool {
        let can_lead = |it: &&Replica| {
            let node = self.sessions.node(&it.node);
            let is_open = node.is_some_and(|node| node.admission == NodeAdmission::Open);
            it.phase == ReplicaPhase::Hosted && is_open && self.is_replica_ready(id, &it.node)
        };
        let ready = shard.replicas.iter().filter(can_lead).count();
        ready >= self.shards.replicas_needed(shard)
    }
}

impl ShardWriter<'_> {
    /// Places a set at once, or schedules that.
    pub(super) fn place_at_level2(
        &mut self,
        cx: &mut Context<'_>,
        set: &GroupName,
        trigger: Trigger,
    ) {
        let delay_ms = match trigger {
            Trigger::Order | Trigger::Rebalance => {
                self.plan_shards(cx, set, trigger == Trigger::Rebalance);
                return;
            }
            Trigger::Created => 0,
            Trigger::Hosts => JOINING_MS,
            Trigger::Loads => LOADS_EVERY_MS,
        };
        self.plan_in(set, delay_ms);
    }

    fn plan_in(&mut self, set: &GroupName, delay_ms: u64) {
        let at = self.now.time.plus_ms(delay_ms);
        let set = self.set_mut(set);
        set.expect("the caller knows the set").plan_by(at);
    }

    /// Hands all sets to the planner when the level rises: also those without a timer, because
    /// level 2 may have left a shard short of replicas.
    pub(crate) fn retire_level2_timers(&mut self, cx: &mut Context<'_>) {
        let store = Arc::make_mut(self.shards);
        store.stuck_at = None;
        store
            .sets
            .values_mut()
            .for_each(|set| Arc::make_mut(set).plan_at = None);
        for set in Vec::from_iter(store.sets.keys().cloned()) {
            self.request_placement(cx, &set, Trigger::Hosts);
        }
    }

    /// Carries on all moves. Whether anything changed: then leaderships may have to be settled.
    pub(crate) fn move_shards(&mut self, cx: &mut Context<'_>) -> bool {
        let now = self.now.time;
        let is_due = self.shards.shards_deadline().is_some_and(|at| at <= now);
        let has_news = cx.changed || cx.events.len() > cx.notes.events_begun;
        if !is_due && (self.shards.moving.is_empty() || !has_news) {
            return false;
        }
        let sets = self.shards.sets.iter();
        let due = sets.filter(|(_, set)| set.plan_at.is_some_and(|at| at <= now));
        let due: Vec<_> = due.map(|(name, _)| name.clone()).collect();
        let mut has_changed = false;
        for set in due {
            has_changed |= self.plan_shards(cx, &set, false);
        }
        let (mut loading, stuck_at) = self.reader().loading();
        if self.shards.stuck_at != stuck_at {
            Arc::make_mut(self.shards).stuck_at = stuck_at;
        }
        for id in self.shards.moving.clone() {
            while self.move_on(cx, id, &mut loading) {
                has_changed = true;
            }
        }
        has_changed
    }

    /// Moves one replica of a shard on by one phase, if it can.
    fn move_on(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        loading: &mut BTreeMap<NodeName, u32>,
    ) -> bool {
        let Some(shard) = self.shards.by_id.get(&id).map(Arc::clone) else {
            return false;
        };
        let next = (0..).zip(&shard.replicas).find_map(|(at, replica)| {
            let next = self
                .reader()
                .next_of_replica(id, &shard, replica, loading)?;
            Some((at, next))
        });
        let Some((at, next)) = next else {
            return self.unite(cx, id, &shard);
        };
        let node = &shard.replicas[at].node;
        match next {
            Next::Phase(ReplicaPhase::Loading { .. }) => {
                *loading.entry(node.clone()).or_default() += 1;
            }
            Next::Phase(ReplicaPhase::Hosted) => {
                let count = loading.entry(node.clone()).or_default();
                *count = count.saturating_sub(1);
            }
            Next::Keep => self.group_writer().keep_contender(cx, id, node),
            // Its node can get the shard again.
            Next::Gone => self.plan_in(&shard.set, JOINING_MS),
            Next::Phase(_) => {}
        }
        self.edit_shard(cx, id, |shard| match next {
            Next::Phase(phase) => shard.replicas[at].phase = phase,
            Next::Keep => shard.replicas[at].phase = ReplicaPhase::Surplus,
            Next::Gone => drop(shard.replicas.remove(at)),
        });
        if shard.split_from.is_some() && !self.shards.by_id[&id].is_moving() {
            self.edit_shard(cx, id, |shard| shard.split_from = None);
            self.plan_in(&shard.set, JOINING_MS);
        }
        if let Next::Phase(ReplicaPhase::Leaving) = next
            && let Some((session, _)) = self.reader().standing_for(id, node)
        {
            self.group_writer().withdraw(cx, session, id);
        }
        true
    }

    /// Once two shards that merge are on the same nodes, has one node lead both.
    fn unite(&mut self, cx: &mut Context<'_>, id: GroupId, shard: &Shard) -> bool {
        let is_hosted = |replica: &Replica| replica.phase == ReplicaPhase::Hosted;
        let Some(into) = &shard.merges_into else {
            return false;
        };
        let (group, into) = (self.groups.by_id(id), self.groups.get(into));
        let leader = into.filter(|into| into.phase == Phase::Active);
        let leader = leader.and_then(|into| into.tenure.as_ref()?.node.clone());
        let led_by = group
            .tenure
            .as_ref()
            .and_then(|tenure| tenure.node.as_ref());
        let is_due = shard.replicas.iter().all(is_hosted)
            && group.phase == Phase::Active
            && group.pending.is_none()
            && leader.as_ref() != led_by;
        let (name, Some(leader)) = (group.key.name.clone(), leader.filter(|_| is_due)) else {
            return false;
        };
        let moved = self
            .group_writer()
            .transfer(cx, &name, Some(&leader), TransferMode::Handover);
        moved.is_ok()
    }

    /// Decides where the replicas of a set belong. Whether any is to move.
    pub(super) fn plan_shards(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        is_thorough: bool,
    ) -> bool {
        let now = self.now.time;
        let spec = self.shards.sets[name].spec.clone();
        let mut nodes: Vec<NodeName> = Vec::new();
        let mut places: Vec<Place> = Vec::new();
        let mut values: BTreeMap<Option<String>, usize> = BTreeMap::new();
        let mut plan_at = None::<ClusterTime>;
        let hosts = self.shards.hosts.iter();
        for (node, host) in hosts.filter(|(_, host)| host.sets.contains(name)) {
            let until = host.away_since.map(|since| since.plus_ms(spec.away_max_ms));
            let is_gone = until.is_some_and(|until| until <= now);
            plan_at = plan_at.into_iter().chain(until.filter(|_| !is_gone)).min();
            let value = match &spec.spread {
                Some(label) => {
                    let next = values.len();
                    *values
                        .entry(host.labels.get(label).cloned())
                        .or_insert(next)
                }
                None => places.len(),
            };
            let mut required = spec.group.require.iter();
            let may_lead = required.all(|(name, value)| host.labels.get(name) == Some(value));
            nodes.push(node.clone());
            places.push(Place {
                weight: host.weight,
                value,
                is_open: host.away_since.is_none() && !host.is_drained && may_lead,
                is_lost: is_gone || host.is_drained || !may_lead,
                is_gone,
            });
        }
        let numbers: BTreeMap<&NodeName, usize> = nodes.iter().zip(0..).collect();
        self.call_off_merges(cx, name, |node| places[numbers[node]].is_lost);
        let merging = self.shards.merging(self.groups);
        let mut ids = Vec::new();
        let mut placed = Vec::new();
        for (id, shard) in self.shards.by_id.iter().filter(|(_, it)| it.set == *name) {
            if merging.contains(id) {
                continue;
            }
            let on = |is: fn(&Replica) -> bool| {
                let replicas = shard.replicas.iter().filter(|replica| is(replica));
                replicas.map(|replica| numbers[&replica.node]).collect()
            };
            ids.push(*id);
            placed.push(Placed {
                load: shard.load,
                nodes: on(Replica::is_wanted),
                spare: on(|replica| replica.phase == ReplicaPhase::Surplus),
                barred: on(|replica| replica.phase == ReplicaPhase::Leaving),
                stays: shard.split_from.is_some(),
            });
        }
        let before: Vec<Vec<usize>> = placed.iter().map(|shard| shard.nodes.clone()).collect();
        place(&places, &mut placed, spec.replicas as usize, is_thorough);
        let mut has_changed = false;
        for ((id, before), after) in ids.into_iter().zip(before).zip(placed) {
            if before == after.nodes {
                continue;
            }
            let wanted: Vec<&NodeName> = after.nodes.iter().map(|at| &nodes[*at]).collect();
            let standing: Vec<NodeName> = self.shards.by_id[&id]
                .replicas
                .iter()
                .filter(|replica| self.reader().standing_for(id, &replica.node).is_some())
                .map(|replica| replica.node.clone())
                .collect();
            self.edit_shard(cx, id, |shard| rehost(shard, &wanted, &standing, now));
            has_changed = true;
        }
        // Nodes that are gone for good, once others have their replicas.
        let replicas = self.shards.by_id.values().flat_map(|shard| &shard.replicas);
        let used: BTreeSet<&NodeName> = replicas.map(|replica| &replica.node).collect();
        let is_over = |node: &&NodeName| places[numbers[node]].is_gone && !used.contains(node);
        let over: Vec<NodeName> = nodes.iter().filter(is_over).cloned().collect();
        let store = Arc::make_mut(self.shards);
        for node in &over {
            store.hosts.remove(node);
        }
        self.set_mut(name).expect("it was found above").plan_at = plan_at;
        has_changed
    }

    /// Merging shards stay where they are. If a node of theirs is lost, they have to move first.
    fn call_off_merges(
        &mut self,
        cx: &mut Context<'_>,
        set: &GroupName,
        is_lost: impl Fn(&NodeName) -> bool,
    ) {
        let moving = self.shards.moving.iter();
        let called_off = moving.filter(|id| {
            let shard = &self.shards.by_id[*id];
            shard.set == *set && shard.merges_into.is_some() && shard.wanted().any(&is_lost)
        });
        for id in called_off.copied().collect::<Vec<_>>() {
            self.edit_shard(cx, id, |shard| shard.merges_into = None);
        }
    }
}

/// Gives a shard's replicas their new phases.
fn rehost(shard: &mut Shard, wanted: &[&NodeName], standing: &[NodeName], now: ClusterTime) {
    // Nobody has data of a new shard, so there is nothing to wait for.
    let is_new = shard.replicas.iter().all(|replica| {
        matches!(
            replica.phase,
            ReplicaPhase::Planned | ReplicaPhase::Loading { .. }
        )
    });
    shard.replicas.retain_mut(|replica| {
        let is_wanted = wanted.contains(&&replica.node);
        let has_caught_up = standing.contains(&replica.node);
        replica.phase = match replica.phase {
            ReplicaPhase::Planned if !is_wanted => return false,
            ReplicaPhase::Loading { .. } if !is_wanted && !has_caught_up => return false,
            ReplicaPhase::Hosted | ReplicaPhase::Loading { .. } if !is_wanted => {
                ReplicaPhase::Surplus
            }
            ReplicaPhase::Surplus if is_wanted => ReplicaPhase::Hosted,
            phase => phase,
        };
        true
    });
    for node in wanted {
        if !shard.replicas.iter().any(|replica| replica.node == **node) {
            shard.replicas.push(Replica {
                node: (*node).clone(),
                phase: match is_new {
                    true => ReplicaPhase::Loading { since: now },
                    false => ReplicaPhase::Planned,
                },
            });
        }
    }
}
