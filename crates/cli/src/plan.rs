//! What each way to form quorums survives, how long its commits take, and how long writes stop when
//! the leader is lost. Computed for `quorate member plan` from the statuses of all servers.
//!
//! Lives in this crate because it needs both the quorums of `consensus` and the statuses of the
//! client API (docs/internals/membership.md#quorate-member-plan). No server calls it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_client::api::{QuorumShape, ServerStatus};
use quorate_consensus::{Shape, VoterSet};
use quorate_types::ReplicaId;
use serde::Serialize;

mod forecast;

use forecast::{Measured, Takes, Voter, us};

/// Round trips measured longer ago than this are marked as old.
const OLD_MS: u64 = 60_000;

/// A comparison of quorum shapes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Plan {
    /// The voters to plan for.
    pub(crate) voters: BTreeSet<ReplicaId>,
    /// Voters that do not answer now. What the shapes survive assumes that they are up.
    pub(crate) silent: BTreeSet<ReplicaId>,
    /// The current leader, if it is one of the voters.
    pub(crate) leader: Option<ReplicaId>,
    pub(crate) round_trips: Vec<Between>,
    pub(crate) shapes: Vec<ShapePlan>,
}

/// The round trip between two servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Between {
    pub(crate) a: ReplicaId,
    pub(crate) b: ReplicaId,
    /// The measurement; `None` if neither server reported one.
    pub(crate) measured: Option<RoundTrip>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct RoundTrip {
    /// The median of the last few, in microseconds.
    pub(crate) typical_us: u64,
    /// The longest of the last few, in microseconds.
    pub(crate) worst_us: u64,
    /// Milliseconds since the last one.
    pub(crate) age_ms: u64,
    /// Whether the measurement is too old to rely on.
    pub(crate) is_old: bool,
}

/// What one shape survives, and how fast it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ShapePlan {
    pub(crate) shape: QuorumShape,
    /// Whether this shape is in force now, with these voters.
    pub(crate) is_current: bool,
    /// How many voters, whichever they are, can be lost while a remaining leader commits.
    pub(crate) losses_to_commit: usize,
    /// How many voters, whichever they are, can be lost while a new leader can be elected.
    pub(crate) losses_to_elect: usize,
    /// Regions whose loss stops the cluster; `None` if a voter has no region.
    pub(crate) regions_needed: Option<BTreeSet<String>>,
    /// How long a commit takes under the current leader, in microseconds; `None` if it is not among
    /// the voters, or if measurements are missing.
    pub(crate) commit_us: Option<u64>,
    /// The leader with the fastest commits.
    pub(crate) best: Option<BestLeader>,
    /// How long writes stop when the leader falls silent.
    pub(crate) leader_lost: Outage,
    /// How long writes stop when the leader's region is cut off; `None` if it has no region.
    pub(crate) region_lost: Option<Outage>,
}

/// The leader with the fastest commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct BestLeader {
    pub(crate) id: ReplicaId,
    /// How long a commit takes, in microseconds.
    pub(crate) commit_us: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "outcome")]
pub(crate) enum Outage {
    /// Until another server leads.
    Ends {
        /// If the first in the succession takes over, in microseconds.
        first_us: u64,
        /// If instead the slowest possible successor does, in microseconds.
        at_most_us: u64,
    },
    /// Until the lost servers come back: the remaining ones are no quorum.
    Lasts,
    Unknown,
}

impl Plan {
    /// Compares the shapes for `voters`, or for the current ones. `statuses` may lack servers that
    /// did not answer; `None` if it is empty.
    ///
    /// # Panics
    /// If `voters` is empty, or contains a server that is not a member.
    #[must_use]
    pub(crate) fn new(
        statuses: &[ServerStatus],
        voters: Option<BTreeSet<ReplicaId>>,
    ) -> Option<Self> {
        // The most reliable view: the newest term, then the leader's own.
        let newest = |of: &&ServerStatus| (of.term, of.leader == Some(of.id), of.config_epoch);
        let status = statuses.iter().max_by_key(newest)?;
        let now: BTreeSet<ReplicaId> = status
            .members
            .iter()
            .filter(|member| member.voter)
            .map(|member| member.id)
            .collect();
        let voters = voters.unwrap_or_else(|| now.clone());
        assert!(!voters.is_empty(), "a plan needs voters");
        let round_trips = round_trips(statuses, &voters);
        let measured = measured(status, statuses, &voters, &round_trips);
        let leader = status.leader.filter(|leader| voters.contains(leader));
        let current = (voters == now).then_some(status.shape);
        let labels: BTreeMap<ReplicaId, String> = measured
            .voters
            .iter()
            .map(|(id, voter)| (*id, voter.region.clone()))
            .collect();
        let shapes = shapes(voters.len(), current)
            .into_iter()
            .filter_map(|shape| {
                let set = VoterSet {
                    voters: voters.clone(),
                    shape: match shape {
                        QuorumShape::Majority => Shape::Majority,
                        QuorumShape::Flexible { election, commit } => {
                            Shape::Flexible { election, commit }
                        }
                        QuorumShape::Regions => Shape::Regions {
                            labels: labels.clone(),
                        },
                    },
                };
                set.check().ok()?;
                Some(plan_of(
                    &measured,
                    &set,
                    shape,
                    current == Some(shape),
                    leader,
                ))
            })
            .collect();
        let answers = |id: &ReplicaId| statuses.iter().any(|status| status.id == *id);
        Some(Self {
            silent: voters.iter().copied().filter(|id| !answers(id)).collect(),
            voters,
            leader,
            round_trips,
            shapes,
        })
    }
}

/// Majority, regions, the current shape, and all pairs of sizes of which neither can be smaller.
fn shapes(voters: usize, current: Option<QuorumShape>) -> Vec<QuorumShape> {
    let majority = voters / 2 + 1;
    let size = |size: usize| u8::try_from(size).unwrap_or(u8::MAX);
    let sizes = (majority..=voters).map(|election| (election, voters - election + 1));
    let flexible = sizes
        .filter(|both| *both != (majority, majority))
        .map(|(election, commit)| QuorumShape::Flexible {
            election: size(election),
            commit: size(commit),
        });
    let mut shapes: Vec<QuorumShape> = std::iter::once(QuorumShape::Majority)
        .chain(flexible)
        .chain([QuorumShape::Regions])
        .collect();
    if let Some(current) = current
        && !shapes.contains(&current)
    {
        shapes.insert(1, current);
    }
    shapes
}

fn plan_of(
    measured: &Measured,
    set: &VoterSet,
    shape: QuorumShape,
    is_current: bool,
    leader: Option<ReplicaId>,
) -> ShapePlan {
    let region = |id: ReplicaId| &measured.voters[&id].region;
    let best = measured.best_leader(set);
    // If the current leader is not among the voters, assume the fastest one.
    let lost = leader.or(best.map(|(_, id)| id));
    let outage = |is_left: &dyn Fn(ReplicaId, ReplicaId) -> bool| {
        lost.map_or(Outage::Unknown, |lost| {
            measured.outage(set, lost, &|id| is_left(lost, id))
        })
    };
    let has_regions = set.voters.iter().all(|id| !region(*id).is_empty());
    ShapePlan {
        shape,
        is_current,
        losses_to_commit: measured.losses_to_commit(set),
        losses_to_elect: measured.losses_to_elect(set),
        regions_needed: has_regions.then(|| measured.regions_needed(set)),
        commit_us: leader
            .and_then(|leader| measured.commit_latency(set, leader))
            .map(us),
        best: best.map(|(commit, id)| BestLeader {
            id,
            commit_us: us(commit),
        }),
        leader_lost: outage(&|lost, id| id != lost),
        region_lost: lost
            .filter(|lost| !region(*lost).is_empty())
            .map(|_| outage(&|lost, id| region(id) != region(lost))),
    }
}

/// The newer of the two measurements for every pair.
fn round_trips(statuses: &[ServerStatus], voters: &BTreeSet<ReplicaId>) -> Vec<Between> {
    let said = |from: ReplicaId, to: ReplicaId| {
        let status = statuses.iter().find(|status| status.id == from)?;
        status.round_trips.iter().find(|of| of.to == to).copied()
    };
    let pairs = voters.iter().flat_map(|a| {
        let later = voters.iter().filter(move |b| a < b);
        later.map(move |b| (*a, *b))
    });
    pairs
        .map(|(a, b)| {
            let both = [said(a, b), said(b, a)].into_iter().flatten();
            let newer = both.min_by_key(|of| of.age_ms);
            let measured = newer.map(|of| RoundTrip {
                typical_us: of.typical_us,
                worst_us: of.worst_us,
                age_ms: of.age_ms,
                is_old: of.age_ms > OLD_MS,
            });
            Between { a, b, measured }
        })
        .collect()
}

fn measured(
    status: &ServerStatus,
    statuses: &[ServerStatus],
    voters: &BTreeSet<ReplicaId>,
    round_trips: &[Between],
) -> Measured {
    let takes = |typical_us, worst_us| Takes {
        typical: Duration::from_micros(typical_us),
        worst: Duration::from_micros(worst_us),
    };
    let timing = &status.timing;
    let timeouts = timing.voters.iter();
    let longest = timeouts.map(|voter| voter.detection_timeout_us).max();
    let voter = |id: ReplicaId| {
        let member = status.members.iter().find(|member| member.id == id);
        let member = member.expect("voters are members");
        let timeout = timing.voters.iter().find(|voter| voter.id == id);
        let timeout = timeout.map(|voter| voter.detection_timeout_us).or(longest);
        // A server that is not in the succession stands last.
        let succession = &timing.succession;
        let rank = succession.iter().position(|of| *of == id);
        let rank = u32::try_from(rank.unwrap_or(succession.len())).unwrap_or(u32::MAX);
        let disk = statuses.iter().find(|status| status.id == id);
        Voter {
            region: member.region.clone(),
            is_witness: member.witness,
            is_silent: disk.is_none(),
            election_timeout: Duration::from_micros(timeout.unwrap_or_default()),
            delay: Duration::from_micros(timing.gap_us) * rank,
            sync: disk.map_or_else(Takes::default, |of| takes(of.sync_us, of.sync_worst_us)),
        }
    };
    Measured {
        voters: voters.iter().map(|id| (*id, voter(*id))).collect(),
        round_trips: round_trips
            .iter()
            .filter_map(|of| {
                let measured = of.measured?;
                Some(((of.a, of.b), takes(measured.typical_us, measured.worst_us)))
            })
            .collect(),
    }
}

#[cfg(test)]
mod tests;
