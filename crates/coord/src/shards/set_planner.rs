//! Plans the changes of replica sets: which comes next, and when one is given up. Like `planner`,
//! it runs outside apply.

use quorate_types::{ClusterTime, NodeName};

use crate::draft::Draft;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::shards::actions::ShardAction;
use crate::shards::changes::SetStep;
use crate::shards::handles::ShardTrial;
use crate::shards::planner::in_retiring_order;
use crate::shards::{ReplicaPhase, ShardReader};

/// When each loading replica is given to another node unless it makes progress: after as long as a
/// node may be away, counted while there was a leader to copy from.
pub(super) fn stalled_loads(
    reader: ShardReader<'_>,
    id: GroupId,
) -> impl Iterator<Item = (&NodeName, ClusterTime)> {
    let shard = &reader.shards.by_id[&id];
    let tenure = reader.groups.by_id(id).tenure.as_ref();
    let led_since = tenure.and_then(|tenure| tenure.activated_at);
    let led_since = led_since.filter(|_| reader.shards.has_replica_set(id));
    let timeout_ms = reader.shards.progress_timeout_ms(id);
    let replicas = shard.replicas.iter();
    replicas.filter_map(move |replica| match replica.phase {
        ReplicaPhase::Loading { since } => {
            Some((&replica.node, since.max(led_since?).plus_ms(timeout_ms)))
        }
        _ => None,
    })
}

/// The surplus members that take the place of absent nodes: while a set shrinks, which would stop
/// halfway otherwise, or if too few of its wanted nodes are there to acknowledge a write.
pub(super) fn standby(reader: ShardReader<'_>, id: GroupId) -> Vec<&NodeName> {
    let shard = &reader.shards.by_id[&id];
    let membership = reader.shards.membership_of(id);
    let Some(membership) = membership.filter(|_| shard.is_moving()) else {
        return Vec::new();
    };
    let spec = &reader.shards.sets[&shard.set].spec;
    let is_open = |node: &&NodeName| {
        (reader.shards.hosts.get(*node))
            .is_some_and(|host| host.is_open(spec) && reader.nodes.may_host_set(node, &shard.set))
    };
    let acks = spec.acks();
    if membership.set.acks <= acks && shard.wanted().filter(is_open).count() > acks as usize {
        return Vec::new();
    }
    let surplus = shard.replicas_in(ReplicaPhase::Surplus);
    let members = surplus.filter(|replica| membership.set.member_on(&replica.node).is_some());
    members.map(|member| &member.node).filter(is_open).collect()
}

/// Proposes the next step for a shard's replica set, if it has one.
pub(super) fn plan_set(draft: &mut Draft<ShardTrial<'_>>, reader: ShardReader<'_>, id: GroupId) {
    if !reader.shards.has_replica_set(id) {
        return;
    }
    let shard = &reader.shards.by_id[&id];
    let name = || reader.groups.by_id(id).key.name.clone();
    let giver = reader.giver_for(id);
    let deadline = giver.and_then(|giver| reader.shards.giving_deadline(giver));
    if let Some(deadline) = deadline.filter(|at| *at > reader.now.time) {
        draft.wake_by(deadline);
    }
    if let Some(parent) = giver.filter(|other| *other != id) {
        let spec = &reader.shards.sets[&shard.set].spec;
        let is_lost = |node| {
            let host = reader.shards.hosts.get(node);
            host.is_none_or(|host| host.is_lost(spec, reader.now.time))
                || !reader.nodes.may_host_set(node, &shard.set)
        };
        if shard.wanted().any(is_lost) || reader.is_giving_over(parent) {
            propose(draft, reader, id, SetStep::CancelSplit);
        } else if !watch_change(draft, reader, parent) {
            propose(draft, reader, parent, SetStep::Give(name()));
        }
    } else if shard.merges_into.is_some() && reader.is_giving_over(id) {
        draft.propose(ShardAction::CancelMerge { shard: name() });
    } else if !watch_change(draft, reader, id) {
        let mut steps = next_steps(reader, id).into_iter();
        if !steps.any(|step| propose(draft, reader, id, step)) {
            hand_over(draft, reader, id);
        }
    }
}

fn propose(
    draft: &mut Draft<ShardTrial<'_>>,
    reader: ShardReader<'_>,
    id: GroupId,
    step: SetStep,
) -> bool {
    let shard = reader.groups.by_id(id).key.name.clone();
    draft.propose(ShardAction::Set { shard, step })
}

/// Withdraws a pending change that cannot succeed, is incomplete or is overdue. Returns whether
/// there was one.
fn watch_change(draft: &mut Draft<ShardTrial<'_>>, reader: ShardReader<'_>, id: GroupId) -> bool {
    let Some((_, since)) = reader.shards.change_of(id) else {
        return false;
    };
    let deadline = since.plus_ms(reader.shards.progress_timeout_ms(id));
    if reader.is_change_hopeless(id) || reader.omits_newcomers(id) || deadline <= reader.now.time {
        propose(draft, reader, id, SetStep::Cancel);
    } else {
        draft.wake_by(deadline);
    }
    true
}

/// The steps to try, in order. Removals come first, which keeps the set small.
fn next_steps(reader: ShardReader<'_>, id: GroupId) -> Vec<SetStep> {
    let shard = &reader.shards.by_id[&id];
    let replicas = in_retiring_order(reader, shard);
    let surplus = (replicas.iter())
        .filter(|replica| !replica.is_wanted() && !holds_zone(reader, id, &replica.node));
    let loading = replicas.iter().filter(|replica| !replica.has_data());
    let removals = surplus.map(|replica| SetStep::Remove(replica.node.clone()));
    let additions = loading.map(|replica| SetStep::Add(replica.node.clone()));
    let merge = shard.merges_into.clone().map(SetStep::Give);
    let steps = removals.chain(additions).chain([SetStep::Acks]);
    steps.chain(merge).collect()
}

/// Whether a live member is the last one in its zone, while another zone has one too many. That one
/// has to go first, even if it must hand over for that.
fn holds_zone(reader: ShardReader<'_>, id: GroupId, node: &NodeName) -> bool {
    let shard = &reader.shards.by_id[&id];
    let spread = reader.shards.sets[&shard.set].spec.spread.as_ref();
    let Some((label, membership)) = spread.zip(reader.shards.membership_of(id)) else {
        return false;
    };
    let zone = |node: &NodeName| reader.shards.hosts.get(node)?.labels.get(label);
    let members = || membership.set.members.iter().map(|member| &member.node);
    let is_doubled = |node| members().filter(|other| zone(other) == zone(node)).count() > 1;
    let mut leaving = members().filter(|member| !shard.wants(member));
    reader.stands_as_member(id, node) && !is_doubled(node) && leaving.any(is_doubled)
}

/// Moves the leadership from a surplus replica to the member that leads least.
fn hand_over(draft: &mut Draft<ShardTrial<'_>>, reader: ShardReader<'_>, id: GroupId) {
    let (shard, group) = (&reader.shards.by_id[&id], reader.groups.by_id(id));
    let leader = reader
        .leader_of(id)
        .and_then(|leader| shard.replica_on(leader));
    let may_go = |node| reader.is_replaced(id, node) || reader.has_enough_without(id, shard, node);
    if !leader.is_some_and(|replica| !replica.is_wanted() && may_go(&replica.node)) {
        return;
    }
    // Also the pause after a handover that was declined.
    if group.calm_until > reader.now.time {
        return draft.wake_by(group.calm_until);
    }
    // The trial's loads include the handovers that this plan has proposed already.
    let contest = draft.trial.reader().group_reader().contest(group);
    let ranked = (shard.wanted()).filter_map(|node| Some((node, contest.rank_on(node)?)));
    let mut successors: Vec<_> = ranked.collect();
    successors.sort_by_key(|(_, rank)| rank.relief());
    for (node, _) in successors {
        if propose(draft, reader, id, SetStep::HandOver(node.clone())) {
            return;
        }
    }
}
