//! Changes of replica sets and of slots. The planner proposes one at a time, and it takes effect
//! only when the shard's leader confirms it (docs/guides/replica-sets.md#changing-a-replica-set).

use std::cmp::Ordering;
use std::collections::BTreeSet;

use quorate_types::{
    Cause, ClusterTime, FencingToken, GroupName, Member, NodeName, Phase, ReplicaSet, Revision,
    SessionId, SetChange, Slots,
};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::level::Rule;
use crate::shards::requests::Trigger;
use crate::shards::{Replica, ReplicaPhase, Shard, ShardReader, ShardStore, ShardWriter};

/// A split or merge is called off after so many tries. Each stops its slots, and copies their keys.
const GIVES_MAX: u8 = 3;

/// What the planner may propose about a replica set. Positions are encoded: add variants at the
/// end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SetStep {
    /// Makes a node's loaded copy a member, in place of the one that it lost. If the leader could
    /// not confirm that for lack of followers, all loaded copies join together.
    Add(NodeName),
    /// Takes a surplus replica out of the set. If it is no member, the leader confirms the set
    /// unchanged, which allows its deletion.
    Remove(NodeName),
    /// Adopts the number of acknowledgements from the spec.
    Acks,
    /// Moves the leadership from a surplus replica to this member.
    HandOver(NodeName),
    /// Gives slots to this shard: the new half of a split, or the target of a merge.
    Give(GroupName),
    /// Withdraws the change that waits for the leader.
    Cancel,
    /// Calls off the split that made this shard, which then ends.
    CancelSplit,
}

impl ShardStore {
    fn members_except(&self, id: GroupId, node: &NodeName) -> Vec<Member> {
        let members = self.membership_of(id).into_iter();
        let members = members.flat_map(|membership| &membership.set.members);
        members
            .filter(|member| member.node != *node)
            .cloned()
            .collect()
    }

    /// When a shard's split or merge is called off.
    pub(super) fn giving_deadline(&self, id: GroupId) -> Option<ClusterTime> {
        let since = self.membership_of(id)?.progressed_at;
        Some(since.plus_ms(self.progress_timeout_ms(id)))
    }
}

impl<'a> ShardReader<'a> {
    pub(super) fn leader_of(&self, id: GroupId) -> Option<&'a NodeName> {
        let group = self.groups.by_id(id);
        group.holder_node().filter(|_| group.phase.is_believed())
    }

    /// `acks` follows the spec only once the set has its size. On the way it is a majority of the
    /// members, within its old and new value, so that a set that stops halfway survives failures.
    fn next_set(&self, id: GroupId, members: Vec<Member>) -> ReplicaSet {
        let shard = &self.shards.by_id[&id];
        let spec = &self.shards.sets[&shard.set].spec;
        let membership = self.shards.membership_of(id);
        let current = membership.map_or(0, |membership| membership.set.acks);
        let (wanted, size) = (spec.acks(), spec.replicas as usize);
        // Count only members that stay, or a move's outgoing copy would raise `acks` for good.
        let staying = members.iter().filter(|member| shard.wants(&member.node));
        let acks = match (wanted.cmp(&current), staying.count(), members.len()) {
            (Ordering::Greater, staying, _) if staying < size => {
                (staying as u32 / 2).clamp(current, wanted)
            }
            (Ordering::Less, _, all) if all > size => {
                let is_live = |member: &&Member| self.stands(id, member);
                let live = members.iter().filter(is_live).count();
                ((all / 2).min(live.saturating_sub(1)) as u32).clamp(wanted, current)
            }
            _ => wanted,
        };
        ReplicaSet::new(members, acks)
    }

    /// A node's copy, if it has loaded and is to become a member.
    fn loaded_copy(&self, id: GroupId, replica: &Replica) -> Option<Member> {
        let node = &replica.node;
        let copy = self.standing_copy(id, node).filter(|copy| copy.is_loaded)?;
        let fits = replica.is_loading()
            && self.leader_of(id) != Some(node)
            // A step that has wiped a member may wait for its repair.
            && (!self.nodes.facts(node).steps().is_restarting || self.shards.membership_of(id)?.set.member_on(node).is_some());
        fits.then(|| Member {
            node: node.clone(),
            data: copy.data,
        })
    }

    fn with_copies(&self, id: GroupId, added: Vec<Member>) -> Option<SetChange> {
        let mut members = self.shards.membership_of(id)?.set.members.clone();
        members.retain(|old| added.iter().all(|member| member.node != old.node));
        members.extend(added);
        self.change_to(id, members)
    }

    fn with_all_loaded(&self, id: GroupId) -> Option<SetChange> {
        let replicas = self.shards.by_id[&id].replicas.iter();
        let loaded = replicas.filter_map(|replica| self.loaded_copy(id, replica));
        self.with_copies(id, loaded.collect())
    }

    /// The change for a set that is too small to acknowledge a write. The leader confirms it once
    /// enough newcomers have caught up, so a slow one must not be the only one in it.
    fn founding_change(&self, id: GroupId) -> Option<SetChange> {
        let set = &self.shards.membership_of(id)?.set;
        let is_too_small = set.members.len() <= set.acks as usize;
        (is_too_small && self.now.has(Rule::NewcomersJoinTogether))
            .then(|| self.with_all_loaded(id))?
    }

    fn with_member(&self, id: GroupId, node: &NodeName) -> Option<SetChange> {
        let copy = self.loaded_copy(id, self.shards.by_id[&id].replica_on(node)?)?;
        (self.founding_change(id))
            .or_else(|| self.with_copies(id, vec![copy]))
            .or_else(|| self.with_all_loaded(id))
    }

    /// Whether the pending change of a too small set lacks a copy that has loaded since it began.
    pub(super) fn omits_newcomers(&self, id: GroupId) -> bool {
        let (Some(membership), Some(SetChange::Members(all))) =
            (self.shards.membership_of(id), self.founding_change(id))
        else {
            return false;
        };
        let sizes = membership.set.members.len() + 1..all.members.len();
        matches!(&membership.change, Some((SetChange::Members(next), _))
            if sizes.contains(&next.members.len()))
    }

    fn without_member(&self, id: GroupId, node: &NodeName) -> Option<SetChange> {
        let shard = &self.shards.by_id[&id];
        let is_member = self.shards.membership_of(id)?.set.member_on(node).is_some();
        let next = self.next_set(id, self.shards.members_except(id, node));
        let spec = &self.shards.sets[&shard.set].spec;
        let is_lost = self.standing_copy(id, node).is_some()
            || (self.shards.hosts.get(node)).is_none_or(|host| host.is_gone(spec, self.now.time));
        // A copy that is lost or replaced only raises the number of answers that a poll needs. One
        // whose node restarts is needed until its replacement has loaded.
        let is_dead_weight = is_member
            && (is_lost || next.members.len() >= spec.replicas as usize)
            && !self.stands_as_member(id, node)
            && next.members.len() > next.acks as usize;
        // Removing a non-member changes nothing, but the confirmation proves that the leader lives.
        let fits = (is_member || self.is_unvouched(id, node))
            && shard.replica_on(node)?.phase == ReplicaPhase::Surplus
            && self.leader_of(id) != Some(node)
            && (is_dead_weight
                || self.is_replaced(id, node)
                || self.has_enough_without(id, shard, node));
        fits.then(|| self.change_to(id, next.members))?
    }

    /// Whether a member can leave the set although its copy may have to stay. A cordon elsewhere
    /// must not keep two members in one zone.
    pub(super) fn is_replaced(&self, id: GroupId, node: &NodeName) -> bool {
        let spec = &self.shards.sets[&self.shards.by_id[&id].set].spec;
        let others = self.shards.members_except(id, node);
        self.stands_as_member(id, node)
            && others.len() >= spec.replicas as usize
            && others.iter().all(|member| {
                self.stands(id, member) && !self.nodes.facts(&member.node).steps().may_be_restarted
            })
            && others.iter().any(|member| self.is_open(&member.node))
    }

    /// The copies of a new half, once all stand.
    fn first_set_of_half(&self, parent: GroupId, half: GroupId) -> Option<ReplicaSet> {
        let replicas = &self.shards.by_id[&half].replicas;
        let members = replicas.iter().filter_map(|replica| {
            let data = self.standing_copy(half, &replica.node)?.data;
            let node = replica.node.clone();
            Some(Member { node, data })
        });
        let acks = self.shards.membership_of(parent)?.set.acks;
        let set = ReplicaSet::new(members.collect(), acks);
        set.member_on(self.leader_of(parent)?)?;
        let fits = self.can_take_keys(parent, half, &set) && !self.would_lack_leader(half);
        fits.then_some(set)
    }

    /// Whether a shard's open nodes may lead all their shards that have no leader, and `more`.
    pub(super) fn has_room_to_lead(&self, shard: &Shard, more: usize) -> bool {
        let mut room = 0;
        let open = shard.wanted().filter(|node| self.is_open(node));
        for node in open.filter_map(|node| self.sessions.node(node)) {
            if node.spec.max_tenures == 0 {
                return true;
            }
            room += (node.spec.max_tenures).saturating_sub(node.load.tenures + node.load.incoming);
        }
        let index = &self.shards.index;
        let theirs = shard.wanted().flat_map(|node| index.on_node(node));
        let unled = theirs.filter(|id| self.groups.by_id(*id).holder().is_none());
        room as usize >= BTreeSet::from_iter(unled).len() + more
    }

    /// Whether the slots of a split's new half would have no leader.
    fn would_lack_leader(&self, taker: GroupId) -> bool {
        let shard = &self.shards.by_id[&taker];
        shard.split_from.is_some() && !self.has_room_to_lead(shard, 0)
    }

    /// Whether all copies of the taker's `set` are there, one beside each of the giver's. A node
    /// drops the keys from their old shard afterwards, so it needs them in the new one first.
    fn can_take_keys(&self, giver: GroupId, taker: GroupId, set: &ReplicaSet) -> bool {
        let mut nodes = self.shards.by_id[&giver].wanted();
        nodes.all(|node| set.member_on(node).is_some())
            && set.members.len() > set.acks as usize
            && set.members.iter().all(|member| self.stands(taker, member))
    }

    fn stands(&self, id: GroupId, member: &Member) -> bool {
        let copy = self.standing_copy(id, &member.node);
        copy.is_some_and(|copy| copy.data == member.data)
    }

    /// Whether too few of a set's copies are there to acknowledge a write.
    fn lacks_copies(&self, id: GroupId, set: &ReplicaSet) -> bool {
        let standing = set.members.iter().filter(|member| self.stands(id, member));
        standing.count() < set.members.len().min(set.acks as usize + 1)
    }

    /// The change to these members, if the leader can confirm it. Copies that are lost for good are
    /// left out too if they stand in its way.
    fn change_to(&self, id: GroupId, members: Vec<Member>) -> Option<SetChange> {
        let is_lost = |member: &Member| match self.standing_copy(id, &member.node) {
            Some(copy) => copy.data != member.data,
            None => {
                let replica = self.shards.by_id[&id].replica_on(&member.node);
                replica.is_none_or(|replica| !replica.is_wanted())
            }
        };
        let mut kept = members.clone();
        kept.retain(|member| !is_lost(member));
        let sets = [members, kept].map(|members| self.next_set(id, members));
        let next = sets.into_iter().find(|set| !self.lacks_copies(id, set));
        next.map(SetChange::Members)
    }

    /// Whether the leader cannot confirm the change as things stand.
    pub(super) fn is_change_hopeless(&self, id: GroupId) -> bool {
        match self.shards.change_of(id) {
            Some((SetChange::Members(next), _)) => self.lacks_copies(id, next),
            // The leader waits for its own writes, and no copy can join meanwhile.
            Some((SetChange::Give { .. }, _))
                if self.now.has(Rule::RepairsPrecedeGiving)
                    && (self.shards.replica_sets_of(id)).any(|set| self.lacks_copies(id, set)) =>
            {
                true
            }
            Some((SetChange::Give { to, token, .. }, _)) => {
                self.receiver(&to.name, *token).is_none_or(|other| {
                    let taker = self.shards.membership_of(other);
                    taker.is_none_or(|taker| !self.can_take_keys(id, other, &taker.set))
                })
            }
            _ => false,
        }
    }

    /// The shard that gives slots away in the split that makes this shard, or the merge that ends
    /// it.
    pub(super) fn giver_for(&self, id: GroupId) -> Option<GroupId> {
        self.parent_of(id).or(self.shards.merges(id).then_some(id))
    }

    /// Whether a shard's split or merge is overdue or has failed too often, or a restore has made
    /// its outcome unknown.
    pub(super) fn is_giving_over(&self, id: GroupId) -> bool {
        let is_restored = self.shards.sets[&self.shards.by_id[&id].set].is_restored;
        let has_failed = (self.shards.membership_of(id)).is_some_and(|membership| {
            membership.gives >= GIVES_MAX
                && !matches!(membership.change, Some((SetChange::Give { .. }, _)))
        });
        self.shards
            .giving_deadline(id)
            .is_some_and(|at| is_restored || has_failed || at <= self.now.time)
    }

    /// The shard that takes slots, while it is still filled under this token.
    fn receiver(&self, name: &GroupName, token: FencingToken) -> Option<GroupId> {
        let (id, shard) = self.find_shard(name).ok()?;
        let group = self.groups.by_id(id);
        let is_led = group.phase.is_believed() && group.token_last == token;
        (shard.split_from.is_some() || is_led).then_some(id)
    }
}

impl ShardWriter<'_> {
    /// Takes a step if its preconditions hold, and says whether they did.
    pub(super) fn step_set(&mut self, cx: &mut Context<'_>, id: GroupId, step: &SetStep) -> bool {
        let Some(membership) = self.shards.membership_of(id) else {
            return false;
        };
        let is_free = membership.change.is_none() && self.groups.by_id(id).phase.is_believed();
        let change = match step {
            SetStep::Cancel => return self.drop_change(cx, id),
            SetStep::CancelSplit => return self.cancel_split(cx, id),
            _ if !is_free => None,
            SetStep::HandOver(to) => return self.hand_over(cx, id, to),
            SetStep::Add(node) => self.reader().with_member(id, node),
            SetStep::Remove(node) => self.reader().without_member(id, node),
            SetStep::Acks => {
                let next = self.reader().next_set(id, membership.set.members.clone());
                let fits = next != membership.set && !self.reader().lacks_copies(id, &next);
                fits.then_some(SetChange::Members(next))
            }
            SetStep::Give(to) => self.begin_giving(cx, id, to),
        };
        let Some(change) = change else {
            return false;
        };
        let (version, now) = (self.now.revision_next(), self.now.time);
        self.edit_membership(cx, id, |membership| {
            if matches!(change, SetChange::Give { .. }) {
                membership.gives = membership.gives.saturating_add(1);
            }
            membership.change = Some((change, now));
            membership.version = version;
        });
        true
    }

    fn hand_over(&mut self, cx: &mut Context<'_>, id: GroupId, to: &NodeName) -> bool {
        let (shard, group) = (&self.shards.by_id[&id], self.groups.by_id(id));
        let leader = self.reader().leader_of(id);
        let leader = leader.and_then(|node| shard.replica_on(node));
        let fits = group.phase == Phase::Active
            && group.pending.is_none()
            && leader.is_some_and(|replica| !replica.is_wanted() && replica.node != *to);
        let name = group.key.name.clone();
        fits && self.group_writer().hand_over(cx, &name, Some(to))
    }

    fn begin_giving(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        to: &GroupName,
    ) -> Option<SetChange> {
        let (other, receiver) = self.reader().find_shard(to).ok()?;
        let (giver, key) = (&self.shards.by_id[&id], self.reader().shard_key(other)?);
        if self.shards.sets[&giver.set].is_restored {
            // The nodes may have finished this after the snapshot, and written more since.
            return None;
        }
        let (slots, token) = if giver.merges_into.as_ref() == Some(to) {
            let is_united = self.reader().leader_of(other) == self.reader().leader_of(id)
                && giver.is_hosted()
                && receiver.is_hosted()
                // It would be cancelled and retried, and each try copies the whole shard.
                && self.reader().can_take_keys(id, other, &self.shards.membership_of(other)?.set);
            is_united.then_some((giver.slots, self.groups.by_id(other).token_last))?
        } else if receiver.split_from.as_ref() == Some(&self.groups.by_id(id).key.name) {
            let (slots, set) = (receiver.slots, self.reader().first_set_of_half(id, other)?);
            self.edit_membership(cx, other, |membership| membership.set = set);
            // Each attempt has a token of its own, below those of the new shard's tenures.
            (slots, FencingToken(self.now.revision_next().0))
        } else {
            return None;
        };
        Some(SetChange::Give {
            slots,
            to: key,
            token,
        })
    }

    /// Starts the time that a shard has for a split or a merge.
    pub(super) fn note_resharding(&mut self, cx: &mut Context<'_>, giver: GroupId) {
        if self.shards.has_replica_set(giver) {
            let now = self.now.time;
            self.edit_membership(cx, giver, |membership| {
                (membership.progressed_at, membership.gives) = (now, 0);
            });
        }
    }

    /// Restarts the time of a split or a merge, because its leader has got further.
    pub(super) fn note_giving_progress(&mut self, cx: &mut Context<'_>, giver: GroupId) {
        let now = self.now.time;
        self.edit_membership(cx, giver, |membership| {
            if let Some((SetChange::Give { .. }, since)) = &mut membership.change {
                (*since, membership.progressed_at) = (now, now);
            }
        });
    }

    /// Withdraws the pending change. A confirmation that is on its way then names an old version.
    pub(super) fn drop_change(&mut self, cx: &mut Context<'_>, id: GroupId) -> bool {
        let Some((change, _)) = self.shards.change_of(id).cloned() else {
            return false;
        };
        let version = self.now.revision_next();
        self.edit_membership(cx, id, |membership| {
            membership.change = None;
            membership.version = version;
        });
        if let SetChange::Give { to, .. } = change
            && let Ok((other, receiver)) = self.reader().find_shard(&to.name)
        {
            let is_half = receiver.split_from.is_some();
            self.edit_membership(cx, other, |receiver| {
                // The receiver's copy may have stored the dropped change's version. A restore would
                // take that for a change after its snapshot.
                receiver.version = version;
                if is_half {
                    receiver.set = ReplicaSet::default();
                }
            });
        }
        true
    }

    /// A shard got a leader or lost it. A change ends with the tenure that was to confirm it.
    pub(super) fn on_leader_changed(&mut self, cx: &mut Context<'_>, id: GroupId) {
        if self.shards.has_replica_set(id) {
            self.drop_change(cx, id);
            cx.reassigned.insert(id);
        }
    }

    pub(super) fn cancel_split(&mut self, cx: &mut Context<'_>, half: GroupId) -> bool {
        let Some(parent) = self.reader().parent_of(half) else {
            return false;
        };
        let set = self.shards.by_id[&half].set.clone();
        self.drop_change(cx, parent);
        self.end_shard(cx, half);
        self.request_placement(cx, &set, Trigger::Hosts);
        true
    }

    /// Makes the change that the leader has prepared. A stale confirmation does nothing.
    pub(super) fn confirm_change(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        session: SessionId,
        version: Revision,
    ) {
        let membership = self.shards.membership_of(id);
        let current = membership.filter(|membership| membership.version == version);
        let change = current.and_then(|membership| membership.change.clone());
        match change.filter(|_| self.groups.by_id(id).holder() == Some(session)) {
            Some((SetChange::Members(next), _)) => {
                self.drop_change(cx, id);
                let revision = self.now.revision_next();
                self.edit_membership(cx, id, |membership| {
                    for member in &membership.set.members {
                        // A copy that leaves stops following, and has to load before it returns.
                        if let Some(standing) = membership.standing.get_mut(&member.node)
                            && next.member_on(&member.node).is_none()
                        {
                            standing.is_loaded = false;
                        }
                    }
                    membership.set = next;
                    membership.confirmed = revision;
                });
                self.align_phases(cx, id);
                // A successor may have become possible, or impossible.
                cx.dirty.insert(id);
                self.groups.rebalance_leaders();
            }
            Some((SetChange::Give { slots, to, token }, _)) => {
                match self.reader().receiver(&to.name, token) {
                    Some(other) if self.reader().would_lack_leader(other) => {
                        self.drop_change(cx, id);
                    }
                    Some(other) => self.finish_giving(cx, id, other, slots),
                    None => {}
                }
            }
            _ => {}
        }
    }

    fn finish_giving(
        &mut self,
        cx: &mut Context<'_>,
        giver: GroupId,
        taker: GroupId,
        slots: Slots,
    ) {
        let epoch = |id| self.shards.epoch_of(id);
        let (epoch, version) = (epoch(giver).max(epoch(taker)) + 1, self.now.revision_next());
        let set = self.shards.by_id[&giver].set.clone();
        let is_split = self.shards.by_id[&taker].split_from.is_some();
        self.edit_membership(cx, taker, |membership| {
            membership.epoch = epoch;
            membership.version = version;
        });
        if is_split {
            let leader = self.reader().leader_of(giver).cloned();
            self.edit_shard(cx, taker, |half| half.split_from = None);
            self.edit_membership(cx, taker, |half| {
                half.last_winner = leader.and_then(|node| half.set.member_on(&node).cloned());
            });
            self.align_phases(cx, taker);
            cx.dirty.insert(taker);
            self.drop_change(cx, giver);
            self.edit_membership(cx, giver, |membership| membership.epoch = epoch);
            self.edit_shard(cx, giver, |shard| {
                shard.slots.to = slots.from;
                shard.load = (shard.load / 2).max(1);
            });
        } else {
            self.end_shard(cx, giver);
            // The slots' new owner needs a token above that of their old one.
            self.group_writer().stop_tenure(cx, taker, Cause::Ordered);
            self.follow_groups(cx);
            self.edit_shard(cx, taker, |shard| shard.slots.to = slots.to);
        }
        self.request_placement(cx, &set, Trigger::Hosts);
    }
}
