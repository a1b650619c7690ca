//! What one set of voters with one shape survives, how long its commits take, and how long writes
//! stop when its leader is lost.
//!
//! Follows the steps of `consensus` with measured times. The quorum rules are those of `consensus`
//! itself ([`VoterSet`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_consensus::VoterSet;
use quorate_types::ReplicaId;

use super::Outage;

/// A duration: the typical one, and the longest of the last few.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Takes {
    pub(super) typical: Duration,
    pub(super) worst: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Voter {
    pub(super) region: String,
    /// Whether it never leads.
    pub(super) is_witness: bool,
    /// Whether it sent no measurements. It then cannot lead now either.
    pub(super) is_silent: bool,
    /// How long it waits for a silent leader.
    pub(super) election_timeout: Duration,
    /// Its delay behind the first server of the succession.
    pub(super) delay: Duration,
    /// How long its disk takes to sync a write.
    pub(super) sync: Takes,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Measured {
    pub(super) voters: BTreeMap<ReplicaId, Voter>,
    /// By pairs of servers, the smaller id first.
    pub(super) round_trips: BTreeMap<(ReplicaId, ReplicaId), Takes>,
}

/// Whether a voter is left after a fault.
type Left<'a> = &'a dyn Fn(ReplicaId) -> bool;

impl Measured {
    fn round_trip(&self, a: ReplicaId, b: ReplicaId) -> Option<Takes> {
        self.round_trips.get(&(a.min(b), a.max(b))).copied()
    }

    fn may_lead(&self, id: ReplicaId) -> bool {
        !self.voters[&id].is_witness
    }

    /// Whether the remaining voters can elect one of themselves and commit, whatever the lost ones
    /// did.
    fn goes_on(&self, set: &VoterSet, is_left: Left<'_>) -> bool {
        let leads = |id: &ReplicaId| is_left(*id) && self.may_lead(*id);
        set.can_elect(is_left) && set.can_commit(is_left) && set.voters.iter().any(leads)
    }

    /// How many voters, whichever they are, can be lost while `can` holds for the rest.
    fn losses(set: &VoterSet, can: impl Fn(Left<'_>) -> bool) -> usize {
        let voters: Vec<ReplicaId> = set.voters.iter().copied().collect();
        let survives = |lost: u32| {
            (0..1_u64 << voters.len())
                .filter(|sets| sets.count_ones() == lost)
                .all(|lost| {
                    can(&|id| {
                        let at = voters.iter().position(|voter| *voter == id);
                        at.is_some_and(|at| lost >> at & 1 == 0)
                    })
                })
        };
        (1..).take_while(|lost| survives(*lost)).count()
    }

    /// How many voters can be lost while a remaining leader commits.
    pub(super) fn losses_to_commit(&self, set: &VoterSet) -> usize {
        Self::losses(set, |is_left| set.can_commit(is_left))
    }

    /// How many voters can be lost while the rest can elect a leader.
    pub(super) fn losses_to_elect(&self, set: &VoterSet) -> usize {
        Self::losses(set, |is_left| {
            let leads = |id: &ReplicaId| is_left(*id) && self.may_lead(*id);
            set.can_elect(is_left) && set.voters.iter().any(leads)
        })
    }

    /// The regions whose loss stops the cluster.
    pub(super) fn regions_needed(&self, set: &VoterSet) -> BTreeSet<String> {
        let region = |id: ReplicaId| &self.voters[&id].region;
        let regions: BTreeSet<&String> = set.voters.iter().map(|id| region(*id)).collect();
        regions
            .into_iter()
            .filter(|lost| !lost.is_empty() && !self.goes_on(set, &|id| region(id) != *lost))
            .cloned()
            .collect()
    }

    /// When the earliest `arrivals` satisfy `is_enough`; `None` if all of them together do not.
    fn quorum_at(
        mut arrivals: Vec<(Duration, ReplicaId)>,
        is_enough: impl Fn(Left<'_>) -> bool,
    ) -> Option<Duration> {
        arrivals.sort_unstable();
        (1..=arrivals.len())
            .find(|count| is_enough(&|id| arrivals[..*count].iter().any(|(_, of)| *of == id)))
            .map(|count| arrivals[count - 1].0)
    }

    /// From a leader's append until the entry is durable at a commit quorum of the remaining
    /// voters. The leader syncs its own copy in parallel.
    fn commit(
        &self,
        set: &VoterSet,
        leader: ReplicaId,
        is_left: Left<'_>,
        time: impl Fn(Takes) -> Duration,
    ) -> Option<Duration> {
        let durable = |id: ReplicaId| {
            let sync = time(self.voters[&id].sync);
            if id == leader {
                return Some((sync, id));
            }
            Some((time(self.round_trip(leader, id)?) + sync, id))
        };
        let left = set.voters.iter().filter(|id| is_left(**id));
        let arrivals = left.filter_map(|id| durable(*id)).collect();
        Self::quorum_at(arrivals, |is_in| set.can_commit(is_in))
    }

    /// The typical duration of a commit under a leader; `None` if it cannot lead, or if round trips
    /// are missing.
    pub(super) fn commit_latency(&self, set: &VoterSet, leader: ReplicaId) -> Option<Duration> {
        if !set.voters.contains(&leader) || !self.may_lead(leader) {
            return None;
        }
        self.commit(set, leader, &|_| true, |takes| takes.typical)
    }

    pub(super) fn best_leader(&self, set: &VoterSet) -> Option<(Duration, ReplicaId)> {
        let voters = set.voters.iter();
        let voters = voters.filter(|id| !self.voters[id].is_silent);
        let latencies = voters.filter_map(|id| Some((self.commit_latency(set, *id)?, *id)));
        latencies.min()
    }

    /// How long writes stop when `leader` falls silent and only the remaining voters reach each
    /// other.
    pub(super) fn outage(&self, set: &VoterSet, leader: ReplicaId, is_left: Left<'_>) -> Outage {
        if !self.goes_on(set, is_left) {
            return Outage::Lasts;
        }
        let left = || set.voters.iter().copied().filter(|id| is_left(*id));
        let first = left()
            .filter(|id| self.may_lead(*id))
            .min_by_key(|id| (self.voters[id].delay, *id));
        let first = first.and_then(|id| self.takes_over(set, leader, id, is_left));
        // The first candidate may fail, and so may the next. Skip voters that cannot reach a
        // quorum.
        let ways = left().filter(|id| self.may_lead(*id));
        let ways = ways.filter_map(|id| self.takes_over(set, leader, id, is_left));
        match (first, ways.max()) {
            (Some(first), Some(most)) => Outage::Ends {
                first_us: us(first),
                at_most_us: us(most),
            },
            _ => Outage::Unknown,
        }
    }

    /// From the old leader's last message until the first commit under `candidate`, with every step
    /// as slow as the slowest of the last few.
    fn takes_over(
        &self,
        set: &VoterSet,
        leader: ReplicaId,
        candidate: ReplicaId,
        is_left: Left<'_>,
    ) -> Option<Duration> {
        let worst = |a, b| Some(self.round_trip(a, b)?.worst);
        // The last heartbeat is still in flight when the leader falls silent.
        let doubts =
            |id: ReplicaId| Some(worst(leader, id)? / 2 + self.voters[&id].election_timeout);
        let stands = doubts(candidate)? + self.voters[&candidate].delay;
        let others = || {
            set.voters
                .iter()
                .copied()
                .filter(|id| is_left(*id) && *id != candidate)
        };
        // A voter grants a pre-vote once its own election timeout has passed.
        let grants = others().filter_map(|id| {
            let way = worst(candidate, id)? / 2;
            Some(((stands + way).max(doubts(id)?) + way, id))
        });
        let arrivals = grants.chain([(stands, candidate)]).collect();
        let is_quorum = |is_in: Left<'_>| set.can_elect(is_in);
        let pre_elected = Self::quorum_at(arrivals, is_quorum)?;
        // A vote counts once it is durable. The candidate asks after syncing its own.
        let own = self.voters[&candidate].sync.worst;
        let votes = others().filter_map(|id| {
            Some((
                own + worst(candidate, id)? + self.voters[&id].sync.worst,
                id,
            ))
        });
        let arrivals = votes.chain([(own, candidate)]).collect();
        let elected = pre_elected + Self::quorum_at(arrivals, is_quorum)?;
        // A new leader accepts writes after committing an entry of its own term.
        let commit = self.commit(set, candidate, is_left, |takes| takes.worst)?;
        Some(elected + 2 * commit)
    }
}

pub(super) fn us(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
