//! What polls remember from feature level 3 on: whose data counted while a group was led, and the
//! parts of an answer that a tenure has no field for.
//!
//! Shards know their replicas (`shards/sets.rs`). For other groups the voters are inferred from who
//! contended, since released nodes say nothing else.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{ClusterTime, ElectionPolicy, NodeName, PollAnswer, Revision, SessionId};
use serde::{Deserialize, Serialize};

use super::group::Group;
use super::{GroupId, GroupStore};
use crate::context::Context;
use crate::level::Rule;
use crate::operations::condition::Condition;
use crate::state::State;

/// A node that left this long before a tenure ended is no longer waited for.
const VOTER_AWAY_MS: u64 = 600_000;

/// A node that contended while the group was led.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Voter {
    node: NodeName,
    seen_at: ClusterTime,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PollMemory {
    voters: Vec<Voter>,
    /// The full answers to the current poll.
    pub(super) answers: Vec<(SessionId, PollAnswer)>,
    /// The successor of a handover that ends in a poll.
    pub(super) heir: Option<NodeName>,
    /// When accepting a loss last came to mean something else: a tenure ended, a poll began, or a
    /// contender left it or lost its copy.
    pub(super) changed: Revision,
    /// The next round repeats one that elected nobody, so it is the same poll.
    pub(super) repeats: bool,
    /// Whether the nodes keep positions: a poll had a full answer, or one above 0.
    pub(super) has_seen_data: bool,
    /// Whether a node ever gave a full answer, which can have a token.
    pub(super) has_tokens: bool,
    /// The last leader's session, if it released in good order.
    pub(super) released_by: Option<SessionId>,
    /// Contenders that had not answered when the last poll elected a leader at its deadline.
    pub(super) silent: Vec<SessionId>,
    /// When the last voter whose place a newcomer took was seen.
    displaced_at: Option<ClusterTime>,
}

impl PollMemory {
    /// The nodes that may have the last leader's writes.
    pub(super) fn voters(&self) -> Vec<NodeName> {
        let end = self.voters.iter().map(|voter| voter.seen_at).max();
        self.voters_at(end.unwrap_or_default()).cloned().collect()
    }

    /// The recorded nodes that would be voters if the tenure ended at `end`.
    fn voters_at(&self, end: ClusterTime) -> impl Iterator<Item = &NodeName> {
        let is_recent = move |voter: &&Voter| voter.seen_at.plus_ms(VOTER_AWAY_MS) >= end;
        self.voters.iter().filter(is_recent).map(|it| &it.node)
    }

    /// Whether a node that may have the last leader's writes is missing from the voters.
    pub(super) fn has_displaced_voter(&self) -> bool {
        let end = self.voters.iter().map(|voter| voter.seen_at).max();
        self.displaced_at
            .is_some_and(|at| Some(at.plus_ms(VOTER_AWAY_MS)) >= end)
    }

    /// A newcomer takes the place of the node that left first, so changing names add no voters.
    fn note_contenders(&mut self, nodes: Vec<NodeName>, now: ClusterTime) {
        for voter in self.voters.iter_mut().filter(|it| nodes.contains(&it.node)) {
            voter.seen_at = now;
        }
        for node in nodes {
            if self.voters.iter().any(|voter| voter.node == node) {
                continue;
            }
            let voter = Voter { node, seen_at: now };
            let departed = self.voters.iter_mut().filter(|it| it.seen_at < now);
            match departed.min_by_key(|it| it.seen_at) {
                Some(place) => {
                    self.displaced_at = self.displaced_at.max(Some(place.seen_at));
                    *place = voter;
                }
                None => self.voters.push(voter),
            }
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PollMemories(
    #[serde(deserialize_with = "crate::snapshot::bounded::map")] OrdMap<GroupId, Arc<PollMemory>>,
);

impl GroupStore {
    /// What level 3 adds to a snapshot.
    pub(crate) fn level3_part(&self) -> PollMemories {
        self.polls.clone()
    }

    pub(crate) fn load_level3_part(&mut self, polls: PollMemories) {
        self.polls = polls;
    }
}

impl State {
    /// Whether a handover would leave the group without a leader while its poll waits for answers.
    /// Always false for a group whose nodes have no agents, since only agents report health.
    #[must_use]
    pub fn poll_would_wait(&self, group: &Group) -> bool {
        if !self.has_inferred_voters(group) {
            return false;
        }
        let voters = || {
            let memory = self.poll_memory(group.id).into_iter();
            let recorded = memory.flat_map(|it| it.voters_at(self.cluster_time));
            self.contending_nodes(group).chain(recorded)
        };
        if !voters().any(|it| self.knows_agent(it)) {
            return false;
        }
        // An unhealthy leader may still serve, and yet give no position. A step that works on the
        // leader is no reason to keep it.
        let leader = group.tenure.as_ref().and_then(|it| it.node.as_ref());
        let answers = |it: &NodeName| match Some(it) == leader {
            true => !self.fails_health(it),
            false => self.condition_of(it) == Condition::Well && !self.is_taken(it),
        };
        let needed = match group.spec.policy {
            ElectionPolicy::Freshest {
                answers_min: Some(needed),
            } => needed as usize,
            _ => voters().collect::<BTreeSet<_>>().len().div_ceil(2),
        };
        // Even with enough answers, a poll waits for all if the others lag behind the leader.
        // So does one of a group without writes, also for a voter that a step has stopped.
        group.contenders.len() < needed
            || self.silent_contender(group).is_some()
            || !self.contending_nodes(group).all(answers)
            || voters().any(|it| Some(it) != leader && self.is_taken(it))
    }

    /// A follower for which the last poll waited in vain. The next one probably would too.
    #[must_use]
    pub fn silent_contender(&self, group: &Group) -> Option<&NodeName> {
        let mut silent = self.poll_memory(group.id)?.silent.iter();
        let follows =
            |it: &&SessionId| group.contenders.contains_key(it) && group.holder() != Some(**it);
        self.session(*silent.find(follows)?)?.node.as_ref()
    }

    pub(super) fn contending_nodes<'a>(
        &'a self,
        group: &'a Group,
    ) -> impl Iterator<Item = &'a NodeName> {
        let sessions = group.contenders.keys();
        sessions.filter_map(|it| self.session(*it)?.node.as_ref())
    }

    /// Call it when a contender leaves: a handover may have been waiting for that contender.
    pub(super) fn reconsider_poll(&self, cx: &mut Context<'_>, id: GroupId) {
        if self.groups.derived.wanting.contains(id) && self.has_inferred_voters(self.by_id(id)) {
            cx.dirty.insert(id);
        }
    }

    /// Whether a group is freshest and has no replica set, so its voters are whoever contended.
    pub(crate) fn has_inferred_voters(&self, group: &Group) -> bool {
        self.has(Rule::CountedPolls) && group.is_freshest() && !self.has_replica_set(group.id)
    }

    pub(super) fn poll_memory(&self, id: GroupId) -> Option<&PollMemory> {
        self.groups.polls.0.get(&id).map(Arc::as_ref)
    }

    pub(super) fn poll_memory_mut(&mut self, id: GroupId) -> &mut PollMemory {
        Arc::make_mut(self.groups.polls.0.entry(id).or_default())
    }

    /// Voids what operators have seen of a group's poll: see `accept_loss`.
    pub(crate) fn note_poll_changed(&mut self, id: GroupId) {
        self.poll_memory_mut(id).changed = self.revision_next();
    }

    pub(super) fn forget_polls(&mut self, id: GroupId) {
        if self.groups.polls.0.contains_key(&id) {
            self.groups.polls.0.remove(&id);
        }
    }

    /// Records the contenders of a led group. Call it before one leaves, and before the tenure
    /// ends.
    pub(super) fn note_voters(&mut self, id: GroupId) {
        let group = self.by_id(id);
        let tenure = group.tenure.as_ref();
        let is_led = tenure.is_some_and(|it| it.activated_at.is_some());
        if !self.has(Rule::CountedPolls) || !is_led || !self.is_polled(group) {
            return;
        }
        let nodes = self.contending_nodes(group).cloned();
        let nodes = nodes.filter(|_| !self.is_shard(id)).collect();
        let (now, revision) = (self.cluster_time, self.revision_next());
        let memory = self.poll_memory_mut(id);
        memory.note_contenders(nodes, now);
        memory.changed = revision;
    }

    /// Records the contenders of each group that a session is about to leave.
    pub(crate) fn note_voters_of(&mut self, session: SessionId) {
        let seat = self.groups.derived.seats.get(&session);
        if let Some(seat) = seat.filter(|_| self.has(Rule::CountedPolls)) {
            for id in seat.contending.clone().iter() {
                self.note_voters(id);
            }
        }
    }
}
