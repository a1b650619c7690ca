//! Which copy answers a poll, in a group that has no replica set and has shown no data
//! (docs/internals/groups.md#groups-without-writes).
//!
//! There an answer at position 0 is either the truth about a group without writes, or comes from an
//! empty disk. Such nodes name no copy, so their session stands for it.

use imbl::OrdMap;
use quorate_types::{ClusterTime, EPHEMERAL_LABEL, FencingToken, NodeName, SessionId};
use serde::{Deserialize, Serialize};

use crate::groups::eligibility::ContenderFacts;
use crate::groups::group::Group;
use crate::groups::voters::VOTER_AWAY_MS;
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter};
use crate::level::Rule;

const DISPLACED_MAX: usize = 16;

/// What is known of the copy behind an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// It followed the last leader.
    Follower,
    /// It may have taken the place of a copy with data.
    Unknown,
    /// Its node keeps no positions, and changes its name with each start.
    Anonymous,
}

/// When contenders left during the last active tenure. Its end counts as a departure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Turnover {
    token: FencingToken,
    /// When the group was last known to have no writes. Earlier departures lost no data.
    empty_at: ClusterTime,
    /// The first departure since then.
    first: Option<ClusterTime>,
    last: ClusterTime,
    /// Whether any contender had a name that it keeps.
    has_names: bool,
    /// The voters that have left since `empty_at`, and whose places newcomers have taken. A full
    /// list may lack some.
    displaced: Vec<NodeName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Turnovers(
    #[serde(deserialize_with = "crate::snapshot::bounded::map")] OrdMap<GroupId, Turnover>,
);

fn is_ephemeral(facts: &ContenderFacts<'_>) -> bool {
    facts.node.spec.labels.contains_key(EPHEMERAL_LABEL)
}

impl GroupStore {
    pub(super) fn displaced_voters(&self, id: GroupId) -> Option<Vec<NodeName>> {
        let displaced = &self.turnovers.0.get(&id)?.displaced;
        (displaced.len() < DISPLACED_MAX).then(|| displaced.clone())
    }

    pub(super) fn forget_turnover(&mut self, id: GroupId) {
        if self.turnovers.0.contains_key(&id) {
            self.turnovers.0.remove(&id);
        }
    }
}

impl GroupReader<'_> {
    pub(super) fn origin(&self, group: &Group, session: SessionId) -> Origin {
        if !self.now.has(Rule::EmptyAnswersCountByCopy) {
            return Origin::Anonymous;
        }
        let Some(facts) = self.contender(group, session) else {
            return Origin::Unknown;
        };
        let turnover = self.groups.turnovers.0.get(&group.id);
        let memory = self.groups.poll_memory(group.id);
        let since = facts.contender.since;
        // One that joined after another had left may be that one, wiped. In time it has caught up.
        let has_followed = |turnover: &Turnover| {
            since <= turnover.empty_at
                || turnover.first.is_some_and(|first| since < first)
                || since.plus_ms(VOTER_AWAY_MS) <= turnover.last
        };
        if is_ephemeral(&facts)
            && turnover.is_none_or(|turnover| !turnover.has_names)
            && memory.is_none_or(|memory| !memory.has_tokens)
        {
            Origin::Anonymous
        } else if turnover.is_some_and(has_followed) {
            Origin::Follower
        } else {
            Origin::Unknown
        }
    }
}

impl GroupWriter<'_> {
    fn counts_by_copy(&self, group: &Group) -> bool {
        self.now.has(Rule::EmptyAnswersCountByCopy)
            && group.is_freshest()
            && !self.shards.has_replica_set(group.id)
    }

    fn may_lack_writes(&self, group: &Group) -> bool {
        self.counts_by_copy(group)
            && (self.groups.poll_memory(group.id)).is_none_or(|memory| !memory.has_seen_data)
    }

    /// The turnover of a led group's tenure so far.
    fn turnover(&self, group: &Group) -> Turnover {
        let known = self.groups.turnovers.0.get(&group.id);
        let known = known.filter(|known| known.token == group.token_last);
        let activated_at = group.tenure.as_ref().and_then(|tenure| tenure.activated_at);
        Turnover {
            token: group.token_last,
            empty_at: known.map_or(activated_at.unwrap_or_default(), |known| known.empty_at),
            first: known.and_then(|known| known.first),
            last: self.now.time,
            has_names: known.is_some_and(|known| known.has_names)
                || (self.reader().contenders(group)).any(|facts| !is_ephemeral(&facts)),
            displaced: known.map_or_else(Vec::new, |known| known.displaced.clone()),
        }
    }

    /// Call it before a contender leaves a led group, and before the tenure ends. The contender may
    /// have been gone since `left_at`.
    pub(super) fn note_departure(
        &mut self,
        id: GroupId,
        left_at: ClusterTime,
        displaced: Vec<(NodeName, ClusterTime)>,
    ) {
        let group = self.groups.by_id(id);
        if self.may_lack_writes(group) {
            let mut turnover = self.turnover(group);
            turnover.first = Some(turnover.first.map_or(left_at, |first| first.min(left_at)));
            let since = turnover.empty_at;
            let recent = displaced.into_iter().filter(|(_, at)| *at >= since);
            turnover.displaced.extend(recent.map(|(node, _)| node));
            turnover.displaced.truncate(DISPLACED_MAX);
            self.groups.turnovers.0.insert(id, turnover);
        }
    }

    /// The active holder is at position 0, so no contender lacks anything.
    pub(super) fn note_no_writes(&mut self, id: GroupId) {
        let group = self.groups.by_id(id);
        if self.counts_by_copy(group) {
            let mut turnover = self.turnover(group);
            (turnover.empty_at, turnover.first) = (self.now.time, None);
            turnover.displaced.clear();
            self.groups.turnovers.0.insert(id, turnover);
            // At level 3, a full answer at 0 has set it.
            self.groups.poll_memory_mut(id).has_seen_data = false;
        }
    }

    /// A contender has named a position above 0. From here on, an answer at 0 is of an empty disk.
    pub(super) fn note_data(&mut self, id: GroupId) {
        let group = self.groups.try_by_id(id);
        if group.is_some_and(|group| self.may_lack_writes(group)) {
            self.groups.poll_memory_mut(id).has_seen_data = true;
            self.groups.forget_turnover(id);
        }
    }
}
