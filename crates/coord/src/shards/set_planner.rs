//! Plans the changes of replica sets: which comes next, and when one is given up. Like `planner`,
//! it runs outside apply.

use quorate_types::{ClusterTime, NodeName};

use super::ReplicaPhase;
use super::actions::ShardAction;
use super::changes::SetStep;
use super::planner::in_retiring_order;
use crate::groups::GroupId;
use crate::plan::Draft;
use crate::state::State;

/// When each loading replica is given to another node unless it makes progress: after as long as a
/// node may be away, counted while there was a leader to copy from.
pub(super) fn stalled_loads(
    state: &State,
    id: GroupId,
) -> impl Iterator<Item = (&NodeName, ClusterTime)> {
    let shard = &state.shards.shards[&id];
    let tenure = state.by_id(id).tenure.as_ref();
    let led_since = tenure.and_then(|it| it.activated_at);
    let led_since = led_since.filter(|_| state.has_replica_set(id));
    let timeout_ms = state.progress_timeout_ms(id);
    shard.replicas.iter().filter_map(move |it| match it.phase {
        ReplicaPhase::Loading { since } => {
            Some((&it.node, since.max(led_since?).plus_ms(timeout_ms)))
        }
        _ => None,
    })
}

/// The surplus members that take the place of absent nodes: while a set shrinks, which would stop
/// halfway otherwise, or if too few of its wanted nodes are there to acknowledge a write.
pub(super) fn standby(state: &State, id: GroupId) -> Vec<&NodeName> {
    let shard = &state.shards.shards[&id];
    let Some(membership) = state.membership_of(id).filter(|_| shard.is_moving()) else {
        return Vec::new();
    };
    let spec = &state.shards.sets[&shard.set].spec;
    let is_open = |node: &&NodeName| {
        (state.shards.hosts.get(*node))
            .is_some_and(|it| it.is_open(spec) && state.may_host_set(node, &shard.set))
    };
    let acks = spec.acks();
    if membership.set.acks <= acks && shard.wanted().filter(is_open).count() > acks as usize {
        return Vec::new();
    }
    let surplus = (shard.replicas.iter()).filter(|it| it.phase == ReplicaPhase::Surplus);
    let members = surplus.filter(|it| membership.set.member_on(&it.node).is_some());
    members.map(|it| &it.node).filter(is_open).collect()
}

/// Proposes the next step for a shard's replica set, if it has one.
pub(super) fn plan_set(draft: &mut Draft<ShardAction>, state: &State, id: GroupId) {
    if !state.has_replica_set(id) {
        return;
    }
    let shard = &state.shards.shards[&id];
    let name = || state.by_id(id).key.name.clone();
    let giver = state.giver_for(id);
    let deadline = giver.and_then(|it| state.giving_deadline(it));
    if let Some(deadline) = deadline.filter(|at| *at > state.cluster_time) {
        draft.wake_by(deadline);
    }
    if let Some(parent) = giver.filter(|it| *it != id) {
        let spec = &state.shards.sets[&shard.set].spec;
        let is_lost = |node| {
            let host = state.shards.hosts.get(node);
            host.is_none_or(|it| it.is_lost(spec, state.cluster_time))
                || !state.may_host_set(node, &shard.set)
        };
        if shard.wanted().any(is_lost) || state.is_giving_over(parent) {
            propose(draft, state, id, SetStep::CancelSplit);
        } else if !watch_change(draft, state, parent) {
            propose(draft, state, parent, SetStep::Give(name()));
        }
    } else if shard.merges_into.is_some() && state.is_giving_over(id) {
        draft.propose(ShardAction::CancelMerge { shard: name() });
    } else if !watch_change(draft, state, id) {
        let mut steps = next_steps(state, id).into_iter();
        if !steps.any(|step| propose(draft, state, id, step)) {
            hand_over(draft, state, id);
        }
    }
}

fn propose(draft: &mut Draft<ShardAction>, state: &State, id: GroupId, step: SetStep) -> bool {
    let shard = state.by_id(id).key.name.clone();
    draft.propose(ShardAction::Set { shard, step })
}

/// Withdraws a pending change that cannot succeed, or is overdue. Returns whether there was one.
fn watch_change(draft: &mut Draft<ShardAction>, state: &State, id: GroupId) -> bool {
    let Some((_, since)) = state.membership_of(id).and_then(|it| it.change.as_ref()) else {
        return false;
    };
    let deadline = since.plus_ms(state.progress_timeout_ms(id));
    if state.is_change_hopeless(id) || deadline <= state.cluster_time {
        propose(draft, state, id, SetStep::Cancel);
    } else {
        draft.wake_by(deadline);
    }
    true
}

/// The steps to try, in order. Removals come first, which keeps the set small.
fn next_steps(state: &State, id: GroupId) -> Vec<SetStep> {
    let shard = &state.shards.shards[&id];
    let replicas = in_retiring_order(state, shard);
    let surplus =
        (replicas.iter()).filter(|it| !it.is_wanted() && !holds_zone(state, id, &it.node));
    let loading = replicas.iter().filter(|it| !it.has_data());
    let removals = surplus.map(|it| SetStep::Remove(it.node.clone()));
    let additions = loading.map(|it| SetStep::Add(it.node.clone()));
    let merge = shard.merges_into.clone().map(SetStep::Give);
    let steps = removals.chain(additions).chain([SetStep::Acks]);
    steps.chain(merge).collect()
}

/// Whether a live member is the last one in its zone, while another zone has one too many. That one
/// has to go first, even if it must hand over for that.
fn holds_zone(state: &State, id: GroupId, node: &NodeName) -> bool {
    let shard = &state.shards.shards[&id];
    let spread = state.shards.sets[&shard.set].spec.spread.as_ref();
    let Some((label, membership)) = spread.zip(state.membership_of(id)) else {
        return false;
    };
    let zone = |node: &NodeName| state.shards.hosts.get(node)?.labels.get(label);
    let members = || membership.set.members.iter().map(|it| &it.node);
    let is_doubled = |node| members().filter(|it| zone(it) == zone(node)).count() > 1;
    let mut leaving = members().filter(|it| shard.wanted().all(|wanted| wanted != *it));
    state.stands_as_member(id, node) && !is_doubled(node) && leaving.any(is_doubled)
}

/// Moves the leadership from a surplus replica to the member that leads least.
fn hand_over(draft: &mut Draft<ShardAction>, state: &State, id: GroupId) {
    let (shard, group) = (&state.shards.shards[&id], state.by_id(id));
    let leader = state.leader_of(id).and_then(|it| shard.replica_on(it));
    let may_go = |node| state.is_replaced(id, node) || state.has_enough_without(id, shard, node);
    if !leader.is_some_and(|it| !it.is_wanted() && may_go(&it.node)) {
        return;
    }
    // Also the pause after a handover that was declined.
    if group.calm_until > state.cluster_time {
        return draft.wake_by(group.calm_until);
    }
    let mut heirs: Vec<_> = shard.wanted().collect();
    heirs.sort_by_key(|node| {
        let load = draft.state.node(node).map(|it| it.load);
        let is_ailing = state.is_unsteady(node) || state.fails_health(node);
        (is_ailing, load.map(|it| it.weight + it.incoming_weight))
    });
    for heir in heirs {
        if propose(draft, state, id, SetStep::HandOver(heir.clone())) {
            return;
        }
    }
}
