//! Plans where replicas go and when they move. It runs on the leader, outside apply, so it can
//! change without a feature level.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{ClusterTime, GroupName, NodeName};

use super::placement::{Place, Placed, place};
use crate::draft::Draft;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::shards::actions::{ReplicaStep, ShardAction};
use crate::shards::handles::ShardTrial;
use crate::shards::requests::Trigger;
use crate::shards::set_planner::{plan_set, stalled_loads, standby};
use crate::shards::{Replica, ReplicaPhase, SHARDS_MAX, Shard, ShardReader};

/// How long to wait for more nodes to join before the first one gets replicas.
const JOINING_MS: u64 = 1_000;
/// How long reported loads are collected before they cause a placement.
const LOADS_EVERY_MS: u64 = 60_000;
/// After an outage of many nodes: how long the first to return waits for the others, which still
/// have their data.
const RETURNING_MS: u64 = 30_000;
/// A plan with this many actions places no further set. A set's placement is never cut short,
/// because the rest might look too small to be worth moving.
const PLACEMENTS_MAX: usize = SHARDS_MAX as usize;
/// About the most steps of replicas in one plan.
const STEPS_MAX: usize = 1_024;

impl<'a> ShardReader<'a> {
    /// For a dry run: makes the placements that the planner would propose for operators' orders.
    pub(super) fn place_ordered_sets(&self) -> ShardTrial<'a> {
        let mut draft = Draft::new(ShardTrial::new(*self));
        for set in self.shards.sets.keys() {
            if self.shards.awaits_placement(set) {
                place_set(&mut draft, set);
            }
        }
        draft.trial
    }

    pub(crate) fn plan_shard_actions(&self) -> Draft<ShardTrial<'a>> {
        let mut draft = Draft::new(ShardTrial::new(*self));
        for set in self.shards.sets.keys() {
            match placement_due(*self, set) {
                Some(at) if at <= self.now.time && draft.actions.len() < PLACEMENTS_MAX => {
                    place_set(&mut draft, set);
                }
                Some(at) => draft.wake_by(at),
                None => {}
            }
        }
        advance_moves(&mut draft);
        draft
    }
}

fn placement_due(reader: ShardReader<'_>, set: &GroupName) -> Option<ClusterTime> {
    let requests = reader.shards.requests.of(set);
    let spec = &reader.shards.sets[set].spec;
    let has_new_hosts = reader.shards.requests.has(set, Trigger::Hosts);
    let joining_ms = match has_new_hosts && awaits_returns(reader, set) {
        true => RETURNING_MS.min(spec.away_max_ms).max(JOINING_MS),
        false => JOINING_MS,
    };
    let open = requests.into_iter().flat_map(|requests| &requests.open);
    let requested = open.map(|(trigger, request)| {
        request.since.plus_ms(match trigger {
            Trigger::Created | Trigger::Order | Trigger::Rebalance => 0,
            Trigger::Hosts => joining_ms,
            Trigger::Loads => LOADS_EVERY_MS,
        })
    });
    let placed_at = requests.map_or(ClusterTime::ZERO, |requests| requests.placed_at);
    let hosts = reader.shards.hosts_of(set);
    let gone = hosts.filter_map(|(_, host)| host.gone_at(spec));
    let moving = reader.shards.moving.iter();
    let moving = moving
        .filter(|id| reader.shards.has_replica_set(**id) && reader.shards.by_id[*id].set == *set);
    let stalled = (moving.clone()).flat_map(|id| stalled_loads(reader, *id).map(|(_, at)| at));
    let needy = moving.filter(|id| !standby(reader, **id).is_empty());
    let missed = needy
        .flat_map(|id| reader.shards.by_id[id].wanted())
        .filter_map(|node| Some(reader.shards.hosts.get(node)?.away_since?.plus_ms(1)));
    let flapping = reader.shards.flapping_changes(spec);
    let changes = gone.chain(stalled).chain(missed).chain(flapping);
    let overdue = changes.filter(|at| *at > placed_at);
    requested.chain(overdue).min()
}

/// Whether the last placement found no other nodes for replicas on nodes that are gone.
fn awaits_returns(reader: ShardReader<'_>, set: &GroupName) -> bool {
    let spec = &reader.shards.sets[set].spec;
    let hosts = reader.shards.hosts_of(set);
    let gone = hosts.filter(|(_, host)| host.is_gone(spec, reader.now.time));
    let gone: BTreeSet<_> = gone.map(|(node, _)| node).collect();
    let mut shards = reader.shards.by_id.values();
    !gone.is_empty()
        && shards.any(|shard| shard.set == *set && shard.wanted().any(|node| gone.contains(node)))
}

/// The hosts of a set in the order of their names, as placement sees them.
fn places(reader: ShardReader<'_>, set: &GroupName) -> (Vec<NodeName>, Vec<Place>) {
    let (spec, now) = (&reader.shards.sets[set].spec, reader.now.time);
    let mut values = BTreeMap::new();
    let mut elsewhere: BTreeMap<&NodeName, u64> = BTreeMap::new();
    let shards = &reader.shards.by_id;
    for shard in shards.values().filter(|shard| shard.set != *set) {
        for node in shard.wanted() {
            *elsewhere.entry(node).or_default() += 1;
        }
    }
    let moving = reader.shards.moving.iter();
    let moving = moving.filter(|id| shards[*id].set == *set);
    let loads = moving.flat_map(|id| stalled_loads(reader, *id));
    let stalled: BTreeSet<_> = loads
        .filter_map(|(node, at)| (at <= now).then_some(node))
        .collect();
    let hosts = reader.shards.hosts_of(set);
    let places = hosts.enumerate().map(|(at, (node, host))| {
        let value = spec.spread.as_ref().map_or(at, |label| {
            *values.entry(host.labels.get(label)).or_insert(at)
        });
        let has_role = reader.nodes.may_host_set(node, set);
        let place = Place {
            weight: host.weight,
            value,
            elsewhere: elsewhere.get(node).copied().unwrap_or(0),
            is_open: host.is_open(spec) && has_role,
            is_lost: host.is_lost(spec, now) || !has_role,
            is_gone: host.is_gone(spec, now),
            is_stalled: stalled.contains(node),
            is_flapping: reader.shards.is_flapping(node, spec, now),
        };
        (node.clone(), place)
    });
    places.unzip()
}

fn place_set(draft: &mut Draft<ShardTrial<'_>>, set: &GroupName) {
    // Merging shards stay where they are, so those on a lost node have to stop merging first.
    let shards = draft.trial.reader().iter();
    let merging = shards.filter(|(_, shard)| shard.set == *set && shard.merges_into.is_some());
    for shard in merging.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
        draft.propose(ShardAction::CancelMerge { shard });
    }
    let (nodes, places) = places(draft.trial.reader(), set);
    for action in assignments(draft.trial.reader(), set, &nodes, &places) {
        draft.propose(action);
    }
    for (node, place) in nodes.into_iter().zip(places) {
        if place.is_gone {
            draft.propose(ShardAction::ForgetHost { node });
        }
    }
    let now = draft.trial.reader().now;
    draft.propose(ShardAction::Placed {
        set: set.clone(),
        seen: now.revision,
        at: now.time,
    });
}

fn assignments(
    reader: ShardReader<'_>,
    set: &GroupName,
    nodes: &[NodeName],
    places: &[Place],
) -> Vec<ShardAction> {
    let shards = reader.shards.by_id.iter();
    let shards: Vec<_> = shards
        .filter(|(id, shard)| shard.set == *set && !reader.is_pinned(**id, shard))
        .collect();
    let place_of = |node: &NodeName| nodes.binary_search(node).ok();
    let placed = shards.iter().map(|(id, shard)| {
        let stalled = stalled_loads(reader, **id).filter(|(_, at)| *at <= reader.now.time);
        let stalled = stalled.filter_map(|(node, _)| place_of(node));
        let on = |is: fn(&Replica) -> bool| {
            let meant = shard.replicas.iter().filter(|replica| is(replica));
            meant
                .filter_map(|replica| place_of(&replica.node))
                .collect()
        };
        // What waits in line behind a stalled copy would stall too.
        let queued: Vec<usize> = on(|replica| replica.phase == ReplicaPhase::Planned);
        let queued = queued.into_iter().filter(|at| places[*at].is_stalled);
        let copies = reader.shards.has_replica_set(**id) && reader.groups.by_id(**id).was_led();
        Placed {
            load: shard.load,
            loading: match copies {
                true => on(Replica::is_loading),
                false => Vec::new(),
            },
            nodes: on(Replica::is_wanted),
            spare: on(|replica| replica.phase == ReplicaPhase::Surplus),
            standby: (standby(reader, **id).into_iter())
                .filter_map(place_of)
                .collect(),
            barred: on(|replica| replica.phase == ReplicaPhase::Leaving),
            empty: on(|replica| !replica.has_data()),
            lagging: (shard.replicas.iter())
                .filter(|replica| reader.groups.is_lagging(**id, &replica.node))
                .filter_map(|replica| place_of(&replica.node))
                .collect(),
            stalled: stalled.chain(queued).collect(),
            stays: shard.split_from.is_some(),
        }
    });
    let mut placed: Vec<_> = placed.collect();
    let replicas = reader.shards.sets[set].spec.replicas as usize;
    let is_thorough = reader.shards.requests.has(set, Trigger::Rebalance);
    place(places, &mut placed, replicas, is_thorough);
    let changed = shards
        .into_iter()
        .zip(placed)
        .filter_map(|((id, shard), placed)| {
            let to = placed.nodes.iter().map(|at| &nodes[*at]);
            shard.wanted().ne(to.clone()).then(|| ShardAction::Assign {
                shard: reader.name_of(*id).clone(),
                from: shard.wanted().cloned().collect(),
                to: to.cloned().collect(),
            })
        });
    changed.collect()
}

/// Proposes each safe step of a moving replica, but only `loads_max` loads at once on a node.
fn advance_moves(draft: &mut Draft<ShardTrial<'_>>) {
    let placed = draft.trial.clone();
    let reader = placed.reader();
    let ids = reader.shards.moving.iter();
    let mut moving: Vec<_> = ids.map(|id| (*id, &reader.shards.by_id[id])).collect();
    // Repairs come before moves for balance.
    moving.sort_by_cached_key(|(id, shard)| is_complete(reader, *id, shard));
    // Copies without a leader to copy from have places of their own, or they would hold up repairs.
    let has_source = |id| {
        let group = reader.groups.by_id(id);
        !reader.shards.has_replica_set(id) || reader.group_reader().poll_block(group).is_none()
    };
    let mut loading: BTreeMap<(&NodeName, bool), u32> = BTreeMap::new();
    for (id, shard) in &moving {
        for replica in &shard.replicas {
            if let Some(at) = reader.shards.stuck_at(*id, replica)
                && at > reader.now.time
            {
                *loading.entry((&replica.node, has_source(*id))).or_default() += 1;
                draft.wake_by(at);
            }
        }
    }
    let enough = draft.actions.len() + STEPS_MAX;
    for (id, shard) in moving {
        let name = || reader.groups.by_id(id).key.name.clone();
        let loads_max = reader.shards.sets[&shard.set].spec.loads_max;
        let has_source = has_source(id);
        let mut is_busy = is_changing(reader, id, shard) || waits_for_calm(reader, id);
        for replica in in_retiring_order(reader, shard) {
            let node = &replica.node;
            let loads = loading.get(&(node, has_source));
            let is_full = loads.is_some_and(|count| *count >= loads_max);
            let is_queued = replica.phase == ReplicaPhase::Planned && (is_busy || is_full);
            if !is_queued && let Some(step) = reader.safe_step(id, shard, replica) {
                if step == ReplicaStep::Load {
                    *loading.entry((node, has_source)).or_default() += 1;
                    is_busy = is_complete(reader, id, shard);
                }
                draft.propose(ShardAction::Replica {
                    shard: name(),
                    node: node.clone(),
                    step,
                });
            }
        }
        if let Some(to) = reader.merge_leader(reader.name_of(id)) {
            // A named transfer overrides the cool-down, and each try leaves the shard unled.
            let group = reader.groups.by_id(id);
            let failed = group.cooldown(&to).filter(|cooldown| cooldown.strict);
            match failed.map(|cooldown| cooldown.until.plus_ms(group.spec.cooldown_max_ms)) {
                Some(at) if at > reader.now.time => draft.wake_by(at),
                _ => drop(draft.propose(ShardAction::Unite { shard: name() })),
            }
        }
        plan_set(draft, reader, id);
        if draft.actions.len() >= enough {
            return;
        }
    }
    for id in reader.shards.replica_sets.outdated.iter() {
        if draft.actions.len() < enough && !reader.shards.moving.contains(id) {
            plan_set(draft, reader, *id);
        }
    }
}

/// Whether a shard begins no copy because the cluster is degraded. Repairs go on.
pub(super) fn waits_for_calm(reader: ShardReader<'_>, id: GroupId) -> bool {
    reader.now.is_degraded && is_complete(reader, id, &reader.shards.by_id[&id])
}

fn is_complete(reader: ShardReader<'_>, id: GroupId, shard: &Shard) -> bool {
    reader.usable_replicas(id, shard, reader.now.time)
        >= reader.shards.sets[&shard.set].spec.replicas as usize
}

/// Whether a shard that lacks no replica is moving one. The next waits, because each additional
/// replica raises the number of answers that a poll needs.
fn is_changing(reader: ShardReader<'_>, id: GroupId, shard: &Shard) -> bool {
    let is_on_its_way = |replica: &Replica| match reader.shards.stuck_at(id, replica) {
        Some(at) => at > reader.now.time,
        None => !replica.is_wanted() && reader.safe_step(id, shard, replica).is_some(),
    };
    let replicas = || shard.replicas.iter();
    replicas().any(|replica| replica.phase == ReplicaPhase::Planned)
        && replicas().any(is_on_its_way)
        && is_complete(reader, id, shard)
}

/// The replicas, first those that share their zone with one that stays. So a shard remains spread
/// while several of its replicas move.
pub(super) fn in_retiring_order<'a>(reader: ShardReader<'_>, shard: &'a Shard) -> Vec<&'a Replica> {
    let mut replicas: Vec<_> = shard.replicas.iter().collect();
    if let Some(label) = &reader.shards.sets[&shard.set].spec.spread {
        let zone = |replica: &Replica| reader.shards.hosts.get(&replica.node)?.labels.get(label);
        replicas.sort_by_key(|replica| {
            let mut hosted = shard.replicas_in(ReplicaPhase::Hosted);
            replica.is_wanted() || !hosted.any(|other| zone(other) == zone(replica))
        });
    }
    replicas
}
