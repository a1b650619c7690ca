//! What polls remember from feature level 3 on: whose data counted while a group was led, and the
//! parts of an answer that a tenure has no field for.
//!
//! Shards know their replicas (`shards/sets.rs`). For other groups the voters are inferred from who
//! contended, since released nodes say nothing else.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{
    Cause, ClusterTime, ElectionPolicy, NodeName, PollAnswer, Revision, SessionId,
};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::groups::eligibility::{ContenderFacts, Purpose};
use crate::groups::group::Group;
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter};
use crate::level::Rule;

/// A node that left this long before a tenure ended is no longer waited for.
pub(super) const VOTER_AWAY_MS: u64 = 600_000;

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
    /// The last revision that outdated previews of a loss: a tenure ended, a poll began, or a
    /// contender left the poll or lost its copy.
    pub(super) changed: Revision,
    /// The next round repeats one that elected nobody, so it is the same poll.
    pub(super) repeats: bool,
    /// Whether a node has named a position above 0. At level 3 a full answer at 0 also sets it.
    pub(super) has_seen_data: bool,
    /// Whether a node ever gave a full answer, which can have a token.
    pub(super) has_tokens: bool,
    /// The last leader's session, if it released in good order.
    pub(super) released_by: Option<SessionId>,
    /// Contenders that had not answered when the last poll elected a leader at its deadline.
    pub(super) silent: Vec<SessionId>,
    /// The latest `seen_at` of a voter that was dropped to make room for a new contender.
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
        self.voters
            .iter()
            .filter(is_recent)
            .map(|voter| &voter.node)
    }

    /// Whether a node that may have the last leader's writes is missing from the voters.
    pub(super) fn has_displaced_voter(&self) -> bool {
        let end = self.voters.iter().map(|voter| voter.seen_at).max();
        self.displaced_at
            .is_some_and(|at| Some(at.plus_ms(VOTER_AWAY_MS)) >= end)
    }

    /// A newcomer takes the place of the node that left first, so changing names add no voters.
    /// Returns those that lose their places, each with the time when it left.
    fn note_contenders(
        &mut self,
        nodes: Vec<NodeName>,
        now: ClusterTime,
    ) -> Vec<(NodeName, ClusterTime)> {
        let mut displaced = Vec::new();
        for voter in &mut self.voters {
            if nodes.contains(&voter.node) {
                voter.seen_at = now;
            }
        }
        for node in nodes {
            if self.voters.iter().any(|voter| voter.node == node) {
                continue;
            }
            let voter = Voter { node, seen_at: now };
            let departed = self.voters.iter_mut().filter(|voter| voter.seen_at < now);
            match departed.min_by_key(|voter| voter.seen_at) {
                Some(place) => {
                    self.displaced_at = self.displaced_at.max(Some(place.seen_at));
                    let left = std::mem::replace(place, voter);
                    displaced.push((left.node, left.seen_at));
                }
                None => self.voters.push(voter),
            }
        }
        displaced
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PollMemories(
    #[serde(deserialize_with = "crate::snapshot::bounded::map")] OrdMap<GroupId, Arc<PollMemory>>,
);

impl GroupStore {
    pub(super) fn poll_memory(&self, id: GroupId) -> Option<&PollMemory> {
        self.polls.0.get(&id).map(Arc::as_ref)
    }

    pub(super) fn poll_memory_mut(&mut self, id: GroupId) -> &mut PollMemory {
        Arc::make_mut(self.polls.0.entry(id).or_default())
    }

    pub(super) fn forget_polls(&mut self, id: GroupId) {
        if self.polls.0.contains_key(&id) {
            self.polls.0.remove(&id);
        }
        self.forget_turnover(id);
    }
}

impl<'a> GroupReader<'a> {
    /// Whether a handover would leave the group without a leader while its poll waits for answers.
    /// Always false for a group whose nodes have no agents, since only agents report health.
    #[must_use]
    pub fn poll_would_wait(&self, group: &Group) -> bool {
        if !self.has_inferred_voters(group) {
            return false;
        }
        let voters = || {
            let memory = self.groups.poll_memory(group.id).into_iter();
            let recorded = memory.flat_map(|memory| memory.voters_at(self.now.time));
            self.contending_nodes(group).chain(recorded)
        };
        if !voters().any(|node| self.nodes.agents.knows(node)) {
            return false;
        }
        let leader = group.holder_node();
        // The poll does without a leader that is to be replaced, as if that had died.
        let is_sick = self.keeps_failing(group);
        let answers = |facts: ContenderFacts<'_>| {
            if Some(facts.name()) == leader {
                is_sick || facts.may(Purpose::AnswerAsLeader)
            } else {
                facts.may(Purpose::AnswerAsFollower)
            }
        };
        let needed = match group.spec.policy {
            ElectionPolicy::Freshest {
                answers_min: Some(needed),
            } => needed as usize,
            _ => voters().collect::<BTreeSet<_>>().len().div_ceil(2),
        };
        // Even with enough answers, a poll waits for all if the others lag behind the leader.
        // One of a group without writes may also need a voter that a step has stopped.
        group.contenders.len() < needed + usize::from(is_sick)
            || self.silent_contender(group).is_some()
            || !self.contenders(group).all(answers)
            || voters().any(|node| Some(node) != leader && self.nodes.facts(node).steps().is_taken)
    }

    /// A follower for which the last poll waited in vain. The next one probably would too.
    #[must_use]
    pub fn silent_contender(&self, group: &Group) -> Option<&'a NodeName> {
        let mut silent = self.groups.poll_memory(group.id)?.silent.iter();
        let follows =
            |id: &&SessionId| group.contenders.contains_key(id) && group.holder() != Some(**id);
        self.sessions.node_name(*silent.find(follows)?)
    }

    pub(super) fn contending_nodes(self, group: &'a Group) -> impl Iterator<Item = &'a NodeName> {
        let sessions = group.contenders.keys();
        sessions.filter_map(|id| self.sessions.get(*id)?.node.as_ref())
    }

    /// Call it when a contender leaves: a handover may have been waiting for that contender.
    pub(super) fn reconsider_poll(&self, cx: &mut Context<'_>, id: GroupId) {
        if self.groups.derived.wanting.contains(id)
            && self.has_inferred_voters(self.groups.by_id(id))
        {
            cx.dirty.insert(id);
        }
    }

    /// Whether a group is freshest and has no replica set, so its voters are whoever contended.
    pub(crate) fn has_inferred_voters(&self, group: &Group) -> bool {
        self.now.has(Rule::CountedPolls)
            && group.is_freshest()
            && !self.shards.has_replica_set(group.id)
    }
}

impl GroupWriter<'_> {
    /// Outdates earlier previews of a loss in this group, so that `accept_loss` refuses them.
    pub(crate) fn note_poll_changed(&mut self, id: GroupId) {
        self.groups.poll_memory_mut(id).changed = self.now.revision_next();
    }

    /// Records the contenders of a led group. Call it before one leaves, and before the tenure
    /// ends.
    pub(super) fn note_voters(&mut self, id: GroupId) {
        self.note_voters_until(id, self.now.time);
    }

    fn note_voters_until(&mut self, id: GroupId, left_at: ClusterTime) {
        let group = self.groups.by_id(id);
        let tenure = group.tenure.as_ref();
        let is_led = tenure.is_some_and(|tenure| tenure.activated_at.is_some());
        if !self.now.has(Rule::CountedPolls)
            || !is_led
            || !group.is_polled(self.shards.has_replica_set(id))
        {
            return;
        }
        let nodes = self.reader().contending_nodes(group).cloned();
        let nodes = nodes.filter(|_| !self.shards.is_shard(id)).collect();
        let (now, revision) = (self.now.time, self.now.revision_next());
        let memory = self.groups.poll_memory_mut(id);
        let displaced = memory.note_contenders(nodes, now);
        memory.changed = revision;
        self.note_departure(id, left_at, displaced);
    }

    /// Records the contenders of each group that a session is about to leave.
    pub(crate) fn note_voters_of(&mut self, session: SessionId, cause: Cause) {
        // The process of an expired session has been silent for a TTL.
        let expired = (self.sessions.get(session)).filter(|_| cause == Cause::Expired);
        let silent_ms = expired.map_or(0, |session| session.ttl_ms);
        let left_at = ClusterTime(self.now.time.0.saturating_sub(silent_ms));
        let seat = self.groups.derived.seats.get(&session);
        if let Some(seat) = seat.filter(|_| self.now.has(Rule::CountedPolls)) {
            for id in seat.contending.clone().iter() {
                self.note_voters_until(id, left_at);
            }
        }
    }
}
