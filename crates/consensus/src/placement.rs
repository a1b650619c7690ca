//! Moves the leadership to the voter that operators prefer, with hysteresis so that it does not
//! oscillate. A leader that is drained for maintenance hands over at once
//! (docs/internals/timing.md#where-the-leadership-belongs).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use quorate_types::{ReplicaId, Time};

use crate::{Configuration, Consensus, Output, Payload};

/// A leader leads at least this long before it hands over to a preferred voter.
pub(crate) const TENURE_MIN: Duration = Duration::from_secs(60);
/// The preferred voter must have answered without a break, and been nearly caught up, for this
/// long.
pub(crate) const STEADY_MIN: Duration = Duration::from_secs(10);
/// How long a drained leader waits after a failed transfer, since writes stop during each. It tries
/// the first one at once.
const DRAIN_AGAIN: Duration = Duration::from_secs(1);
/// Each failed transfer doubles the wait for the next, at most this many times.
const DOUBLINGS_MAX: u32 = 6;

/// How much operators want a voter to lead. Fields are in order of weight; the greatest value wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Preference {
    is_open: bool,
    /// Its region's place among the preferred ones.
    region: Reverse<usize>,
    priority: u32,
}

impl Configuration {
    /// Whether `id` is about to be stopped for a while. It leads only if nobody else can.
    #[must_use]
    pub fn is_drained(&self, id: ReplicaId) -> bool {
        self.members.get(&id).is_some_and(|member| member.drained)
    }

    /// Whether `id` may take over from a slow leader, and would not hand back for being less
    /// preferred.
    #[must_use]
    pub fn may_relieve(&self, id: ReplicaId, leader: ReplicaId) -> bool {
        id != leader && self.may_lead(id) && self.preference(id) >= self.preference(leader)
    }

    pub(crate) fn preference(&self, id: ReplicaId) -> Preference {
        let regions = &self.preferred_regions;
        let member = self.members.get(&id);
        let region =
            member.and_then(|member| regions.iter().position(|region| *region == member.region));
        Preference {
            is_open: !self.is_drained(id),
            region: Reverse(region.unwrap_or(regions.len())),
            priority: member.map_or(0, |member| member.priority),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Placement {
    elected_at: Time,
    /// The voters that would lead better, and since when each has been fit without a break.
    better: BTreeMap<ReplicaId, Time>,
    /// Whether it hands over because it is drained.
    is_drained: bool,
    /// Failed transfers for that reason.
    tries: u32,
}

impl Placement {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            elected_at: now,
            better: BTreeMap::new(),
            is_drained: false,
            tries: 0,
        }
    }

    /// How long a voter must have been fit before it is handed the leadership.
    fn steady_min(&self) -> Duration {
        match (self.is_drained, self.tries) {
            (true, 0) => Duration::ZERO,
            (true, tries) => DRAIN_AGAIN * (1 << (tries - 1).min(DOUBLINGS_MAX)),
            (false, tries) => STEADY_MIN * (1 << tries.min(DOUBLINGS_MAX)),
        }
    }
}

impl<C: Payload> Consensus<C> {
    /// Hands over to a preferred voter when due; at once if this replica is drained.
    pub(crate) fn place(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        // First answer the caller that asked for the drain.
        let is_drained = self.is_settled() && self.configuration().is_drained(self.config.id);
        let better = self.better_placed(now);
        let Some(leading) = &mut self.leading else {
            return;
        };
        let placement = &mut leading.placement;
        if placement.is_drained != is_drained {
            (placement.is_drained, placement.tries) = (is_drained, 0);
        }
        // The wait for the next attempt begins when this one ends.
        if leading.transfer.is_some() {
            return placement.better.clear();
        }
        placement.better.retain(|id, _| better.contains(id));
        for id in &better {
            placement.better.entry(*id).or_insert(now);
        }
        let tenure_min = if is_drained {
            Duration::ZERO
        } else {
            TENURE_MIN
        };
        if now.since(placement.elected_at) < tenure_min {
            return;
        }
        // An unsteady voter must not keep the next best from leading.
        let steady_min = placement.steady_min();
        let is_steady = |id: &ReplicaId| now.since(placement.better[id]) >= steady_min;
        let Some(id) = better.into_iter().find(is_steady) else {
            return;
        };
        placement.tries += 1;
        placement.better.clear();
        // A refused transfer is retried later, like a failed one.
        let _ = self.transfer(now, Some(id), out);
    }

    /// The nearly caught-up successors that operators prefer to this leader, best first.
    fn better_placed(&self, now: Time) -> Vec<ReplicaId> {
        let Some(leading) = &self.leading else {
            return Vec::new();
        };
        let configuration = self.configuration();
        let own = configuration.preference(self.config.id);
        let mut better = self.successors(now);
        better.retain(|id| {
            let peer = &leading.progress[id];
            !configuration.is_drained(*id)
                && configuration.preference(*id) > own
                && peer.matched >= leading.own_term_index
                && peer.is_near(self.log.last().index)
        });
        better
    }
}
