//! The boundary to groups: what they may ask about shards, and how shards follow their notices.

use std::collections::BTreeSet;

use quorate_types::{FencingToken, GroupName, NodeName, SessionId};

use crate::context::Context;
use crate::groups::group::Group;
use crate::groups::shard_facts::{CopyFacts, GroupNotice, ShardFacts};
use crate::groups::tally::Electorate;
use crate::groups::{GroupId, GroupStore};
use crate::level::Now;
use crate::shards::{Replica, ReplicaPhase, ShardStore, ShardWriter};

impl ShardWriter<'_> {
    /// Acts on all notices of groups. Call it after each change of a group that may have made one.
    pub(crate) fn follow_groups(&mut self, cx: &mut Context<'_>) {
        for (id, notice) in std::mem::take(&mut cx.notices) {
            match notice {
                GroupNotice::Contending(node) => self.on_contending(cx, id, &node),
                GroupNotice::PollWon {
                    node,
                    answer,
                    is_loss,
                } => self.on_poll_won(cx, id, &node, answer, is_loss),
                GroupNotice::LeaderChanged => self.on_leader_changed(cx, id),
            }
        }
    }
}

impl ShardStore {
    fn nodes_where(&self, id: GroupId, is_meant: fn(&Replica) -> bool) -> Vec<&NodeName> {
        let shard = self.by_id.get(&id).into_iter();
        let replicas = shard.flat_map(|shard| &shard.replicas);
        let meant = replicas.filter(|replica| is_meant(replica));
        meant.map(|replica| &replica.node).collect()
    }
}

impl ShardFacts for ShardStore {
    fn is_shard(&self, id: GroupId) -> bool {
        self.by_id.contains_key(&id)
    }

    fn has_replica_set(&self, id: GroupId) -> bool {
        self.replica_sets.memberships.contains_key(&id)
    }

    fn recovers(&self, group: &Group) -> bool {
        self.options_of(group).recovers
    }

    fn shards_of(&self, set: &GroupName) -> Vec<GroupId> {
        let shards = self.by_id.iter().filter(|(_, shard)| shard.set == *set);
        shards.map(|(id, _)| *id).collect()
    }

    fn is_moving(&self, id: GroupId) -> bool {
        self.moving.contains(&id)
    }

    fn merges(&self, id: GroupId) -> bool {
        self.by_id
            .get(&id)
            .is_some_and(|shard| shard.merges_into.is_some())
    }

    fn merging(&self, groups: &GroupStore) -> BTreeSet<GroupId> {
        let mut merging = BTreeSet::new();
        for id in self.index.all_linked() {
            let shard = &self.by_id[&id];
            let parent = shard.split_from.as_ref().filter(|_| self.is_forming(id));
            if let Some(other) = shard.merges_into.as_ref().or(parent) {
                merging.insert(id);
                merging.extend(groups.id_of(other));
            }
        }
        merging
    }

    fn split_of(&self, id: GroupId) -> Option<(&GroupName, Vec<&NodeName>)> {
        let parent = self.by_id.get(&id)?.split_from.as_ref()?;
        Some((parent, self.nodes_where(id, Replica::is_loading)))
    }

    fn electorate(&self, group: &Group) -> Option<Electorate<'_>> {
        let shard = self.by_id.get(&group.id)?;
        let nodes =
            |is_meant| Vec::from_iter(self.nodes_where(group.id, is_meant).into_iter().cloned());
        Some(match self.membership_of(group.id) {
            None => Electorate::Nodes {
                voters: nodes(Replica::has_data),
                spare: self.sets[&shard.set].spec.acks() as usize,
            },
            Some(membership) if !membership.set.members.is_empty() => Electorate::Members {
                set: &membership.set,
                last_winner: membership.last_winner.as_ref(),
                returned_winner: membership.returned_winner.as_ref(),
                last_token: (membership.starts.last()).map_or(FencingToken::ZERO, |start| start.0),
                restored: membership.is_restored.then_some(membership.version),
            },
            Some(membership) if membership.is_restored => Electorate::Unknown,
            Some(_) if group.was_led() => Electorate::Founders(nodes(|_| true)),
            Some(_) => Electorate::Founders(Vec::new()),
        })
    }

    fn nodes_with_data(&self, id: GroupId) -> Vec<&NodeName> {
        self.nodes_where(id, Replica::has_data)
    }

    fn nodes_with_replica(&self, id: GroupId) -> Vec<&NodeName> {
        self.nodes_where(id, |_| true)
    }

    fn copy_of(&self, id: GroupId, node: &NodeName, session: SessionId) -> Option<CopyFacts> {
        let membership = self.membership_of(id)?;
        let standing = membership.standing.get(node)?;
        let data = (standing.session == session).then_some(standing.data)?;
        let member = membership.set.member_on(node);
        let is_member = member.is_some_and(|member| member.data == data);
        Some(CopyFacts { data, is_member })
    }

    fn may_host(
        &self,
        now: Now,
        id: GroupId,
        node: &NodeName,
        session: SessionId,
        is_contending: bool,
    ) -> bool {
        if self.has_replica_set(id) {
            return self.copy_of(id, node, session).is_some();
        }
        if self.is_leaving(now, id, node) {
            // A restarted node asks only once, and its replica may be needed after all.
            return !is_contending;
        }
        self.by_id.get(&id).is_none_or(|shard| {
            let replica = shard.replica_on(node);
            replica
                .is_some_and(|replica| replica.is_told() && replica.phase != ReplicaPhase::Leaving)
        })
    }

    fn is_leaving(&self, now: Now, id: GroupId, node: &NodeName) -> bool {
        self.planned_phase(now, id, node) == Some(ReplicaPhase::Leaving)
    }

    fn is_unsteady(&self, now: Now, node: &NodeName) -> bool {
        self.losses
            .get(node)
            .is_some_and(|losses| losses.are_frequent(now.time))
    }
}
