//! Groups: their contenders, elections, tenures and handovers.

pub(crate) mod alike;
pub(crate) mod commands;
pub(crate) mod contract;
mod deadline;
pub(crate) mod depose;
pub(crate) mod elect;
pub(crate) mod eligibility;
pub(crate) mod explain;
pub(crate) mod footprint;
pub(crate) mod group;
mod handles;
pub(crate) mod handover;
pub(crate) mod keys;
mod level2;
pub(crate) mod lifecycle;
pub(crate) mod loss;
pub(crate) mod map;
mod orders;
mod poll;
mod rank;
pub(crate) mod rare;
mod releases;
pub(crate) mod replacement;
mod report;
mod seats;
pub(crate) mod set;
pub(crate) mod shard_facts;
pub(crate) mod spread;
pub(crate) mod standing;
pub(crate) mod stored;
mod succession;
pub(crate) mod tally;
mod trouble;
mod turnover;
mod verdict;
pub(crate) mod voters;

use std::ops::Bound;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use quorate_types::{ClusterTime, GroupName, Phase, SessionId};
use serde::{Deserialize, Serialize};

use self::alike::Alike;
use self::group::Group;
use self::map::GroupMap;
use self::set::GroupSet;
use self::spread::{Balance, Sweep};
use crate::context::Context;
use crate::kv::KvStore;

pub use handles::GroupReader;
pub(crate) use handles::GroupWriter;

/// A group's number, never reused. Indexes use it, since it is cheaper than a name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct GroupId(pub(crate) u64);

/// The groups that a session takes part in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Seat {
    /// Groups that it holds, including those it prepares.
    held: GroupSet,
    /// Groups that poll it, or that it is to take over.
    aside: GroupSet,
    /// Groups that it contends for.
    contending: GroupSet,
}

/// Indexes, derived from the groups and never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Derived {
    names: OrdMap<GroupName, GroupId>,
    /// The groups of each session that has any.
    seats: OrdMap<SessionId, Seat>,
    /// Groups that may need a change soon: vacant ones with contenders, and active ones whose
    /// handover waits for a successor, or where a contender of higher priority may become eligible.
    wanting: GroupSet,
    /// Groups to hand to a contender of higher priority once a slot is free.
    preempting: GroupSet,
    /// When to look at each group again.
    timers: OrdSet<(ClusterTime, GroupId)>,
    /// The number of voluntary handovers under way.
    spreading: usize,
    /// The number of groups in each phase.
    phases: [usize; Phase::ALL.len()],
}

/// The groups, with their indexes.
///
/// # Invariants
/// - `derived`, every node's `load` and the keys below `/quorate/` match the groups.
#[derive(Clone, Debug, Default)]
pub struct GroupStore {
    last: GroupId,
    by_id: GroupMap,
    balance: Balance,
    sweep: Sweep,
    /// Until then no group gets a leader; set by a restore.
    granting_from: ClusterTime,
    polls: voters::PollMemories,
    turnovers: turnover::Turnovers,
    troubles: trouble::Troubles,
    derived: Derived,
    /// Of the apply under way; empty between two.
    alike: Alike,
}

impl GroupStore {
    /// A group.
    #[must_use]
    pub fn get(&self, name: &GroupName) -> Option<&Group> {
        let id = self.derived.names.get(name)?;
        self.try_by_id(*id)
    }

    /// All groups, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Group> {
        self.derived.names.values().map(|id| self.by_id(*id))
    }

    /// The groups whose names start with `prefix`, by name.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Group> {
        self.after(prefix, None)
    }

    /// The groups after `after` whose names start with `prefix`, without reading those before.
    pub fn after<'a>(
        &'a self,
        prefix: &'a str,
        after: Option<&'a GroupName>,
    ) -> impl Iterator<Item = &'a Group> {
        // No name starts with an invalid prefix, unless it is empty. Neither needs a seek.
        let start = GroupName::new(prefix).ok();
        let bound = match (after, start.as_ref()) {
            (Some(after), Some(start)) if after < start => Bound::Included(start.clone()),
            (Some(after), _) => Bound::Excluded(after.clone()),
            (None, Some(start)) => Bound::Included(start.clone()),
            (None, None) => Bound::Unbounded,
        };
        self.derived
            .names
            .range((bound, Bound::Unbounded))
            .take_while(move |(name, _)| name.as_str().starts_with(prefix))
            .map(|(_, id)| self.by_id(*id))
    }

    /// The number of groups.
    #[must_use]
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// The number of groups in a phase, without a look at each.
    #[must_use]
    pub fn count_in(&self, phase: Phase) -> usize {
        self.derived.phases[phase as usize]
    }

    /// The groups that a session holds: prepares, leads, or is to release. In order of creation.
    pub fn held_by(&self, session: SessionId) -> impl Iterator<Item = &Group> {
        let held = self.seated(session, |seat| &seat.held);
        held.map(|id| self.by_id(id))
    }

    /// The groups that a session contends for, in order of creation.
    pub fn contended_by(&self, session: SessionId) -> impl Iterator<Item = &Group> {
        let contending = self.seated(session, |seat| &seat.contending);
        contending.map(|id| self.by_id(id))
    }

    /// The groups in one part of a session's seat.
    fn seated(
        &self,
        session: SessionId,
        part: fn(&Seat) -> &GroupSet,
    ) -> impl Iterator<Item = GroupId> {
        let seat = self.derived.seats.get(&session).into_iter();
        seat.flat_map(move |seat| part(seat).iter())
    }

    /// A cheap copy of a session's seat, which can be iterated while its groups change.
    fn seat_of(&self, session: SessionId) -> Seat {
        let seat = self.derived.seats.get(&session);
        seat.cloned().unwrap_or_default()
    }

    /// The group with an id that may be out of date.
    pub(crate) fn try_by_id(&self, id: GroupId) -> Option<&Group> {
        self.by_id.get(id).map(Arc::as_ref)
    }

    /// The group with an id from an index.
    pub(crate) fn by_id(&self, id: GroupId) -> &Group {
        self.by_id.get(id).expect("an indexed group exists")
    }

    /// Until this cluster time no group gets a leader.
    #[must_use]
    pub fn granting_from(&self) -> ClusterTime {
        self.granting_from
    }

    pub(crate) fn id_of(&self, name: &GroupName) -> Option<GroupId> {
        self.derived.names.get(name).copied()
    }

    /// When each group with a timer is due, the earliest first.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = ClusterTime> {
        self.derived.timers.iter().map(|(at, _)| *at)
    }

    pub(crate) fn first_deadline(&self) -> Option<ClusterTime> {
        self.derived.timers.get_min().map(|(at, _)| *at)
    }

    /// Publishes what changed at this revision as the groups' keys.
    pub(crate) fn finish(&mut self, cx: &mut Context<'_>, kv: &mut KvStore) {
        self.write_group_keys(cx, kv);
        // Changes at the next revision differ from these.
        self.alike.forget();
    }
}
