//! Plans where replicas go and when they move. It runs on the leader, outside apply, so it can
//! change without a feature level.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{ClusterTime, GroupName, NodeName};

use super::actions::{ReplicaStep, ShardAction};
use super::placement::{Place, Placed, place};
use super::requests::Trigger;
use super::set_planner::{plan_set, stalled_loads, standby};
use super::{Replica, ReplicaPhase, SHARDS_MAX, Shard};
use crate::groups::GroupId;
use crate::plan::Draft;
use crate::state::State;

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

impl State {
    pub(crate) fn plan_shard_actions(&self) -> Draft<ShardAction> {
        let mut draft = Draft::new(self, Self::apply_shard_action);
        for set in self.shards.sets.keys() {
            match placement_due(self, set) {
                Some(at) if at <= self.cluster_time && draft.actions.len() < PLACEMENTS_MAX => {
                    place_set(&mut draft, set);
                }
                Some(at) => draft.wake_by(at),
                None => {}
            }
        }
        advance_moves(&mut draft);
        draft
    }

    /// For a dry run: makes the placements that the planner would propose for operators' orders.
    pub(super) fn place_ordered_sets(&mut self) {
        let mut draft = Draft::new(self, Self::apply_shard_action);
        for set in self
            .shards
            .sets
            .keys()
            .filter(|it| self.awaits_placement(it))
        {
            place_set(&mut draft, set);
        }
        *self = draft.state;
    }
}

fn placement_due(state: &State, set: &GroupName) -> Option<ClusterTime> {
    let requests = state.shards.requests.of(set);
    let spec = &state.shards.sets[set].spec;
    let joining_ms = match requests.is_some_and(|it| it.open.contains_key(&Trigger::Hosts))
        && awaits_returns(state, set)
    {
        true => RETURNING_MS.min(spec.away_max_ms).max(JOINING_MS),
        false => JOINING_MS,
    };
    let open = requests.into_iter().flat_map(|it| &it.open);
    let requested = open.map(|(trigger, request)| {
        request.since.plus_ms(match trigger {
            Trigger::Created | Trigger::Order | Trigger::Rebalance => 0,
            Trigger::Hosts => joining_ms,
            Trigger::Loads => LOADS_EVERY_MS,
        })
    });
    let placed_at = requests.map_or(ClusterTime::ZERO, |it| it.placed_at);
    let hosts = state
        .shards
        .hosts
        .values()
        .filter(|it| it.sets.contains(set));
    let gone = hosts.filter_map(|host| host.gone_at(spec));
    let moving = state.shards.moving.iter();
    let moving =
        moving.filter(|id| state.has_replica_set(**id) && state.shards.shards[*id].set == *set);
    let stalled = (moving.clone()).flat_map(|id| stalled_loads(state, *id).map(|(_, at)| at));
    let needy = moving.filter(|id| !standby(state, **id).is_empty());
    let missed = needy
        .flat_map(|id| state.shards.shards[id].wanted())
        .filter_map(|node| Some(state.shards.hosts.get(node)?.away_since?.plus_ms(1)));
    let overdue = (gone
        .chain(stalled)
        .chain(missed)
        .chain(state.flapping_changes(spec)))
    .filter(|at| *at > placed_at);
    requested.chain(overdue).min()
}

/// Whether the last placement found no other nodes for replicas on nodes that are gone.
fn awaits_returns(state: &State, set: &GroupName) -> bool {
    let spec = &state.shards.sets[set].spec;
    let hosts = state.shard_hosts();
    let gone =
        hosts.filter(|(_, it)| it.sets.contains(set) && it.is_gone(spec, state.cluster_time));
    let gone: BTreeSet<_> = gone.map(|(node, _)| node).collect();
    let mut shards = state.shards.shards.values();
    !gone.is_empty() && shards.any(|it| it.set == *set && it.wanted().any(|it| gone.contains(it)))
}

/// The hosts of a set in the order of their names, as placement sees them.
fn places(state: &State, set: &GroupName) -> (Vec<NodeName>, Vec<Place>) {
    let (spec, now) = (&state.shards.sets[set].spec, state.cluster_time);
    let mut values = BTreeMap::new();
    let mut elsewhere: BTreeMap<&NodeName, u64> = BTreeMap::new();
    for shard in state.shards.shards.values().filter(|it| it.set != *set) {
        for node in shard.wanted() {
            *elsewhere.entry(node).or_default() += 1;
        }
    }
    let moving = state
        .shards
        .moving
        .iter()
        .filter(|id| state.shards.shards[*id].set == *set);
    let loads = moving.flat_map(|id| stalled_loads(state, *id));
    let stalled: BTreeSet<_> = loads
        .filter_map(|(node, at)| (at <= now).then_some(node))
        .collect();
    let hosts = state.shard_hosts().filter(|(_, it)| it.sets.contains(set));
    let places = hosts.enumerate().map(|(at, (node, host))| {
        let value = spec.spread.as_ref().map_or(at, |label| {
            *values.entry(host.labels.get(label)).or_insert(at)
        });
        let has_role = state.may_host_set(node, set);
        let place = Place {
            weight: host.weight,
            value,
            elsewhere: elsewhere.get(node).copied().unwrap_or(0),
            is_open: host.is_open(spec) && has_role,
            is_lost: host.is_lost(spec, now) || !has_role,
            is_gone: host.is_gone(spec, now),
            is_stalled: stalled.contains(node),
            is_flapping: state.is_flapping(node, spec, now),
        };
        (node.clone(), place)
    });
    places.unzip()
}

fn place_set(draft: &mut Draft<ShardAction>, set: &GroupName) {
    // Merging shards stay where they are, so those on a lost node have to stop merging first.
    let merging = draft
        .state
        .shards()
        .filter(|(_, it)| it.set == *set && it.merges_into.is_some());
    for shard in merging.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
        draft.propose(ShardAction::CancelMerge { shard });
    }
    let (nodes, places) = places(&draft.state, set);
    for action in assignments(&draft.state, set, &nodes, &places) {
        draft.propose(action);
    }
    for (node, _) in nodes.into_iter().zip(places).filter(|(_, it)| it.is_gone) {
        draft.propose(ShardAction::ForgetHost { node });
    }
    draft.propose(ShardAction::Placed {
        set: set.clone(),
        seen: draft.state.revision,
        at: draft.state.cluster_time,
    });
}

fn assignments(
    state: &State,
    set: &GroupName,
    nodes: &[NodeName],
    places: &[Place],
) -> Vec<ShardAction> {
    let shards = state.shards.shards.iter();
    let shards: Vec<_> = shards
        .filter(|(id, it)| it.set == *set && !state.is_pinned(**id, it))
        .collect();
    let placed = shards.iter().map(|(id, shard)| {
        let stalled = stalled_loads(state, **id).filter(|(_, at)| *at <= state.cluster_time);
        let stalled = stalled.filter_map(|(node, _)| nodes.binary_search(node).ok());
        let on = |is: fn(&Replica) -> bool| {
            shard
                .replicas
                .iter()
                .filter(|it| is(it))
                .filter_map(|it| nodes.binary_search(&it.node).ok())
                .collect()
        };
        // What waits in line behind a stalled copy would stall too.
        let queued: Vec<usize> = on(|it| it.phase == ReplicaPhase::Planned);
        let queued = queued.into_iter().filter(|at| places[*at].is_stalled);
        Placed {
            load: shard.load,
            loading: match state.has_replica_set(**id) && state.by_id(**id).was_led() {
                true => on(|it| matches!(it.phase, ReplicaPhase::Loading { .. })),
                false => Vec::new(),
            },
            nodes: on(Replica::is_wanted),
            spare: on(|it| it.phase == ReplicaPhase::Surplus),
            standby: (standby(state, **id).into_iter())
                .filter_map(|node| nodes.binary_search(node).ok())
                .collect(),
            barred: on(|it| it.phase == ReplicaPhase::Leaving),
            empty: on(|it| !it.has_data()),
            stalled: stalled.chain(queued).collect(),
            stays: shard.split_from.is_some(),
        }
    });
    let mut placed: Vec<_> = placed.collect();
    let replicas = state.shards.sets[set].spec.replicas as usize;
    place(
        places,
        &mut placed,
        replicas,
        state.shards.requests.has(set, Trigger::Rebalance),
    );
    let changed = shards
        .into_iter()
        .zip(placed)
        .filter_map(|((id, shard), placed)| {
            let to = placed.nodes.iter().map(|at| &nodes[*at]);
            shard.wanted().ne(to.clone()).then(|| ShardAction::Assign {
                shard: state.by_id(*id).key.name.clone(),
                from: shard.wanted().cloned().collect(),
                to: to.cloned().collect(),
            })
        });
    changed.collect()
}

/// Proposes each safe step of a moving replica, but only `loads_max` loads at once on a node.
fn advance_moves(draft: &mut Draft<ShardAction>) {
    let state = draft.state.clone();
    let mut moving: Vec<_> = state
        .shards
        .moving
        .iter()
        .map(|id| (*id, &state.shards.shards[id]))
        .collect();
    // Repairs come before moves for balance.
    moving.sort_by_cached_key(|(id, shard)| is_complete(&state, *id, shard));
    // Copies without a leader to copy from have places of their own, or they would hold up repairs.
    let has_source = |id| !state.has_replica_set(id) || state.poll_block(state.by_id(id)).is_none();
    let mut loading: BTreeMap<(&NodeName, bool), u32> = BTreeMap::new();
    for (id, shard) in &moving {
        for replica in &shard.replicas {
            if let Some(at) = state.stuck_at(*id, replica)
                && at > state.cluster_time
            {
                *loading.entry((&replica.node, has_source(*id))).or_default() += 1;
                draft.wake_by(at);
            }
        }
    }
    let enough = draft.actions.len() + STEPS_MAX;
    for (id, shard) in moving {
        let name = || state.by_id(id).key.name.clone();
        let loads_max = state.shards.sets[&shard.set].spec.loads_max;
        let has_source = has_source(id);
        let mut is_busy = is_changing(&state, id, shard) || waits_for_calm(&state, id);
        for replica in in_retiring_order(&state, shard) {
            let node = &replica.node;
            let is_queued = replica.phase == ReplicaPhase::Planned
                && (is_busy
                    || loading
                        .get(&(node, has_source))
                        .is_some_and(|count| *count >= loads_max));
            if !is_queued && let Some(step) = state.safe_step(id, shard, replica) {
                if step == ReplicaStep::Load {
                    *loading.entry((node, has_source)).or_default() += 1;
                    is_busy = is_complete(&state, id, shard);
                }
                draft.propose(ShardAction::Replica {
                    shard: name(),
                    node: node.clone(),
                    step,
                });
            }
        }
        if let Some(to) = shard
            .merges_into
            .as_ref()
            .and_then(|_| state.merge_leader(&name()))
        {
            // A named transfer overrides the cool-down, and each try leaves the shard unled.
            let group = state.by_id(id);
            let failed = group.cooldown(&to).filter(|it| it.strict);
            match failed.map(|it| it.until.plus_ms(group.spec.cooldown_max_ms)) {
                Some(at) if at > state.cluster_time => draft.wake_by(at),
                _ => drop(draft.propose(ShardAction::Unite { shard: name() })),
            }
        }
        plan_set(draft, &state, id);
        if draft.actions.len() >= enough {
            return;
        }
    }
    for id in state.shards.replica_sets.outdated.iter() {
        if draft.actions.len() < enough && !state.shards.moving.contains(id) {
            plan_set(draft, &state, *id);
        }
    }
}

/// Whether a shard begins no copy because the cluster is degraded. Repairs go on.
pub(super) fn waits_for_calm(state: &State, id: GroupId) -> bool {
    state.is_degraded() && is_complete(state, id, &state.shards.shards[&id])
}

fn is_complete(state: &State, id: GroupId, shard: &Shard) -> bool {
    state.usable_replicas(id, shard, state.cluster_time)
        >= state.shards.sets[&shard.set].spec.replicas as usize
}

/// Whether a shard that lacks no replica is moving one. The next waits, because each additional
/// replica raises the number of answers that a poll needs.
fn is_changing(state: &State, id: GroupId, shard: &Shard) -> bool {
    let is_on_its_way = |it: &Replica| match state.stuck_at(id, it) {
        Some(at) => at > state.cluster_time,
        None => !it.is_wanted() && state.safe_step(id, shard, it).is_some(),
    };
    let replicas = || shard.replicas.iter();
    replicas().any(|it| it.phase == ReplicaPhase::Planned)
        && replicas().any(is_on_its_way)
        && is_complete(state, id, shard)
}

/// The replicas, first those that share their zone with one that stays. So a shard remains spread
/// while several of its replicas move.
pub(super) fn in_retiring_order<'a>(state: &State, shard: &'a Shard) -> Vec<&'a Replica> {
    let mut replicas: Vec<_> = shard.replicas.iter().collect();
    if let Some(label) = &state.shards.sets[&shard.set].spec.spread {
        let zone = |it: &Replica| state.shards.hosts.get(&it.node)?.labels.get(label);
        replicas.sort_by_key(|replica| {
            let mut hosted = shard
                .replicas
                .iter()
                .filter(|it| it.phase == ReplicaPhase::Hosted);
            replica.is_wanted() || !hosted.any(|it| zone(it) == zone(replica))
        });
    }
    replicas
}
