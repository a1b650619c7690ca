//! Replica sets: which copies of a shard count, and who votes in its polls
//! (docs/guides/replica-sets.md).
//!
//! A set of shards has them once a node hosts it by `HostReplicas`. `changes` alters them,
//! `reports` takes the nodes' reports, and `directives` tells the nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use quorate_text::Message;
use quorate_types::{
    ClusterTime, DataId, DataPosition, FencingToken, GroupName, GroupSpec, Member, NodeName,
    PollAnswer, ReplicaSet, Revision, SessionId, SetChange, ShardId, ShardKey, stable_hash,
};
use serde::{Deserialize, Serialize};

use super::cannot;
use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::group::{Group, HISTORY_MAX};
use crate::groups::shard_facts::ShardFacts;
use crate::reply::Rejection;
use crate::shards::{ReplicaPhase, Shard, ShardReader, ShardStore, ShardWriter};
use crate::snapshot::bounded;

/// The copy with which a session contends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) session: SessionId,
    pub(super) data: DataId,
    /// Whether it has caught up with a leader, so that it may become a member.
    pub(super) is_loaded: bool,
}

/// A shard's replica set, and what belongs to it.
///
/// # Invariants
/// - Each member's node has a replica, so it is never told to delete its copy.
/// - `change` is of the current tenure, and was proposed at `version`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The shard's id.
    pub id: ShardId,
    /// Rises at a split or a merge.
    pub epoch: u64,
    /// The replica set in force.
    pub set: ReplicaSet,
    /// The revision of the last change to `set` or `change`.
    pub version: Revision,
    /// The change that waits for the leader, and since when.
    pub change: Option<(SetChange, ClusterTime)>,
    /// The last tenures' tokens, each with the position at which it began.
    pub starts: Vec<(FencingToken, DataPosition)>,
    /// When its last split or merge was ordered, or a copy last made progress.
    pub(super) progressed_at: ClusterTime,
    /// How often its leader was told to give slots away since that order.
    pub(super) gives: u8,
    /// When its leader last confirmed a change of members.
    pub(super) confirmed: Revision,
    /// The winner of the last poll, until its node stands again in another session.
    pub(super) last_winner: Option<Member>,
    /// That winner from then on.
    pub(super) returned_winner: Option<Member>,
    pub(super) standing: BTreeMap<NodeName, Standing>,
    /// Whether a restore brought it back, and no poll has confirmed it since.
    pub(super) is_restored: bool,
}

impl Membership {
    /// The set in force, and the one that its leader may confirm at any moment.
    fn sets(&self) -> impl Iterator<Item = &ReplicaSet> {
        let next = match &self.change {
            Some((SetChange::Members(next), _)) => Some(next),
            _ => None,
        };
        std::iter::once(&self.set).chain(next)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetStore {
    /// The sets of shards that have replica sets, each with the seed of its shards' ids.
    #[serde(deserialize_with = "bounded::map")]
    pub(super) seeds: OrdMap<GroupName, u64>,
    #[serde(deserialize_with = "bounded::map")]
    pub(super) memberships: OrdMap<GroupId, Arc<Membership>>,
    /// Shards whose `acks` differ from their set's spec.
    #[serde(deserialize_with = "bounded::set")]
    pub(super) outdated: OrdSet<GroupId>,
    /// The sets that each node's live session gets directives about.
    #[serde(deserialize_with = "bounded::map")]
    pub(super) hosting: OrdMap<NodeName, Vec<GroupName>>,
    /// Orders to delete that no report has answered, each with its shard's set.
    #[serde(deserialize_with = "bounded::map")]
    pub(super) deletions: OrdMap<(NodeName, ShardKey), GroupName>,
}

impl SetStore {
    pub(super) fn check(&self, shards: &OrdMap<GroupId, Arc<Shard>>) -> Result<(), String> {
        for (id, shard) in shards {
            let membership = self.memberships.get(id);
            let mut members = membership.iter().flat_map(|found| &found.set.members);
            let is_right = membership.is_some() == self.seeds.contains_key(&shard.set)
                && members.all(|member| shard.replica_on(&member.node).is_some());
            if !is_right {
                return Err(format!("shard {id:?} and its replica set differ"));
            }
        }
        let is_filed = self.memberships.keys().all(|id| shards.contains_key(id))
            && (self.outdated.iter()).all(|id| self.memberships.contains_key(id));
        match is_filed {
            true => Ok(()),
            false => Err("a replica set has no shard".into()),
        }
    }

    /// After a restore, nothing is known about what happened after the snapshot.
    pub(super) fn restore(&mut self) {
        self.hosting.clear();
        self.deletions.clear();
        for (id, mut membership) in self.memberships.clone() {
            let restored = Arc::make_mut(&mut membership);
            if restored.change.take().is_some() {
                // Its leader may have confirmed it.
                restored.version = Revision(restored.version.0.saturating_sub(1));
            }
            (restored.last_winner, restored.returned_winner) = (None, None);
            restored.standing.clear();
            restored.is_restored = true;
            self.memberships.insert(id, membership);
        }
    }
}

impl ShardStore {
    pub(super) fn membership_of(&self, id: GroupId) -> Option<&Membership> {
        let memberships = &self.replica_sets.memberships;
        memberships.get(&id).map(Arc::as_ref)
    }

    /// A shard's [`Membership::sets`].
    pub(super) fn replica_sets_of(&self, id: GroupId) -> impl Iterator<Item = &ReplicaSet> {
        let membership = self.membership_of(id).into_iter();
        membership.flat_map(Membership::sets)
    }

    /// The change that waits for a shard's leader, and since when.
    pub(super) fn change_of(&self, id: GroupId) -> Option<&(SetChange, ClusterTime)> {
        self.membership_of(id)?.change.as_ref()
    }

    /// Zero without a replica set.
    pub(super) fn epoch_of(&self, id: GroupId) -> u64 {
        self.membership_of(id)
            .map_or(0, |membership| membership.epoch)
    }

    /// Whether a restored shard has yet to have its first poll, which all members must answer.
    pub(crate) fn awaits_all_members(&self, id: GroupId) -> bool {
        self.membership_of(id)
            .is_some_and(|membership| membership.is_restored)
    }
}

impl<'a> ShardReader<'a> {
    /// A shard's replica set, if its set has them.
    #[must_use]
    pub fn membership(&self, shard: &GroupName) -> Option<&'a Membership> {
        self.shards.membership_of(self.groups.id_of(shard)?)
    }

    /// Refuses a policy for one shard. W follows the set's spec, so it would have no effect.
    pub(super) fn check_policy_of_shard(
        &self,
        name: &GroupName,
        spec: &GroupSpec,
    ) -> Result<(), Rejection> {
        let group = self.groups.get(name);
        let shard = group.filter(|group| self.shards.has_replica_set(group.id));
        match shard.is_some_and(|group| group.spec.policy != spec.policy) {
            true => Err(cannot(name, Message::PolicyOfSet)),
            false => Ok(()),
        }
    }

    pub(super) fn shard_key(&self, id: GroupId) -> Option<ShardKey> {
        Some(ShardKey {
            id: self.shards.membership_of(id)?.id,
            name: self.groups.by_id(id).key.name.clone(),
        })
    }

    /// The copy with which a node contends for a shard.
    pub(super) fn standing_copy(&self, id: GroupId, node: &NodeName) -> Option<Standing> {
        let standing = self.shards.membership_of(id)?.standing.get(node)?;
        let (session, _) = self.standing_for(id, node)?;
        (session.id == standing.session).then_some(*standing)
    }

    /// Whether a node contends with a copy that is a member.
    pub(super) fn stands_as_member(&self, id: GroupId, node: &NodeName) -> bool {
        let session = self.standing_for(id, node).map(|(session, _)| session.id);
        let copy = session.and_then(|session| self.shards.copy_of(id, node, session));
        copy.is_some_and(|copy| copy.is_member)
    }

    /// Whether a node has started since the shard's leader last confirmed a change. Its copy may be
    /// the last one: the sessions of the others outlive their processes, and their disks.
    pub(super) fn is_unvouched(&self, id: GroupId, node: &NodeName) -> bool {
        let session = self.sessions.of_node(node);
        let both = session.zip(self.shards.membership_of(id));
        both.is_some_and(|(session, membership)| session.key.created > membership.confirmed)
    }

    /// The shards of whose replica set a node is a member, or is about to be. It may be down.
    pub(crate) fn shards_with_member(self, node: &'a NodeName) -> impl Iterator<Item = &'a Group> {
        let is_member = |id: &GroupId| {
            let mut sets = self.shards.replica_sets_of(*id);
            sets.any(|set| set.member_on(node).is_some())
        };
        (self.shards.index.on_node(node).filter(is_member)).map(|id| self.groups.by_id(id))
    }

    /// Whether a node has a session, and has yet to open some of the copies that it hosts.
    pub(crate) fn is_opening_copies(&self, node: &NodeName) -> bool {
        let Some(session) = self.sessions.session_of(node) else {
            return false;
        };
        self.shards.index.on_node(node).any(|id| {
            let opened_by =
                |membership: &Membership| membership.standing.get(node).map(|copy| copy.session);
            self.shards.by_id[&id].phase_on(node) == Some(ReplicaPhase::Hosted)
                && (self.shards.membership_of(id))
                    .is_some_and(|membership| opened_by(membership) != Some(session))
        })
    }

    /// Whether a node's copy is outside the group's replica set, so that it cannot take over.
    pub(crate) fn is_outsider(&self, id: GroupId, node: &NodeName) -> bool {
        self.shards.has_replica_set(id) && !self.stands_as_member(id, node)
    }
}

impl ShardWriter<'_> {
    pub(super) fn sets_mut(&mut self) -> &mut SetStore {
        &mut Arc::make_mut(self.shards).replica_sets
    }

    /// Changes a replica set, and has the shard's nodes told.
    pub(super) fn edit_membership(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        change: impl FnOnce(&mut Membership),
    ) {
        debug_assert!(
            cx.notices.is_empty(),
            "shards change before they have followed their groups"
        );
        let wanted = self.shards.sets[&self.shards.by_id[&id].set].spec.acks();
        let store = self.sets_mut();
        let membership = store.memberships.get_mut(&id);
        let membership = Arc::make_mut(membership.expect("the caller found the replica set"));
        change(membership);
        if membership.set.acks == wanted || membership.set.members.is_empty() {
            store.outdated.remove(&id);
        } else {
            store.outdated.insert(id);
        }
        cx.reassigned.insert(id);
        cx.changed = true;
    }

    /// Gives a shard an empty replica set, if its set has them.
    pub(super) fn found_membership(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let set = &self.shards.by_id[&id].set;
        let Some(seed) = self.shards.replica_sets.seeds.get(set) else {
            return;
        };
        let version = self.now.revision_next();
        let numbers = [*seed, id.0, version.0, self.now.time.0];
        let membership = Membership {
            id: ShardId(stable_hash(numbers.into_iter().flat_map(u64::to_le_bytes))),
            epoch: 1,
            version,
            progressed_at: self.now.time,
            is_restored: self.shards.sets[set].is_restored,
            ..Membership::default()
        };
        self.sets_mut().memberships.insert(id, Arc::new(membership));
        cx.reassigned.insert(id);
    }

    /// Records a poll's winner. After a first election or an accepted loss only the winner is known
    /// to have the data, so the set starts from it alone.
    pub(super) fn on_poll_won(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        node: &NodeName,
        answer: PollAnswer,
        is_loss: bool,
    ) {
        let Some(membership) = self.shards.membership_of(id) else {
            return;
        };
        let starts_anew = is_loss || membership.set.members.is_empty();
        let winner = Member {
            node: node.clone(),
            data: answer.data,
        };
        let acks = self.shards.sets[&self.shards.by_id[&id].set].spec.acks();
        let (token, version) = (self.groups.by_id(id).token_last, self.now.revision_next());
        self.edit_membership(cx, id, |membership| {
            if starts_anew {
                membership.set = ReplicaSet::new(vec![winner.clone()], acks);
                for standing in membership.standing.values_mut() {
                    standing.is_loaded = false;
                }
            }
            if membership.starts.len() == HISTORY_MAX {
                membership.starts.remove(0);
            }
            membership.starts.push((token, answer.position));
            (membership.last_winner, membership.returned_winner) = (Some(winner), None);
            membership.is_restored = false;
            membership.version = version;
        });
        if starts_anew {
            self.align_phases(cx, id);
        }
    }

    /// Makes the replicas that are to stay `Hosted` exactly if they are members, and have their
    /// data as far as is known. The others queue for loading.
    pub(super) fn align_phases(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let membership = &self.shards.replica_sets.memberships[&id];
        let is_member = |node: &NodeName| {
            let standing = membership.standing.get(node);
            let member = membership.set.member_on(node);
            member.is_some_and(|member| standing.is_none_or(|copy| copy.data == member.data))
        };
        let shard = &self.shards.by_id[&id];
        let is_settled = !membership.set.members.is_empty() && shard.split_from.is_none();
        let phases = shard.replicas.iter().map(|replica| match replica.phase {
            phase if !is_settled || !replica.is_wanted() => phase,
            _ if is_member(&replica.node) => ReplicaPhase::Hosted,
            ReplicaPhase::Hosted => ReplicaPhase::Planned,
            phase => phase,
        });
        let phases: Vec<_> = phases.collect();
        self.edit_shard(cx, id, |shard| {
            for (replica, phase) in shard.replicas.iter_mut().zip(phases) {
                replica.phase = phase;
            }
        });
    }
}
