//! The timing of heartbeats and elections: what a leader measures of each voter, and the timeouts,
//! heartbeat interval and succession that it derives (docs/internals/timing.md; Dynatune, arXiv
//! 2507.15154; ESCAPE, arXiv 2202.09434).
//!
//! No safety rule depends on it. All arithmetic is on whole nanoseconds, so that every machine gets
//! the same result.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_types::{ReplicaId, Time};
use serde::{Deserialize, Serialize};

use crate::{Configuration, Timing, TimingBounds};

const PEAK_HALF_LIFE: Duration = Duration::from_secs(60);
/// A timeout falls only after every voter of the fastest quorum has answered this many probes.
const SAMPLES_MIN: u32 = 16;
/// The least time between two reductions of a timeout, each by at most a quarter.
const LOWER_EVERY: Duration = Duration::from_millis(500);
/// Smaller changes are not sent.
const CHANGE_MIN_PERCENT: u32 = 10;
/// The least distance between ranks if the election timeout leaves room: two round trips and two
/// syncs of a fair disk.
const GAP_MIN: Duration = Duration::from_millis(50);
/// How many unanswered probes are remembered per voter.
const OUTSTANDING_MAX: usize = 64;
/// A pace with a longer time is invalid.
const DURATION_MAX: Duration = Duration::from_secs(3_600);
/// A pace with more voters is invalid.
const MEMBERS_MAX: usize = 64;
/// How long a leader that was deposed while healthy asks for doubled timeouts.
pub(crate) const FLOOR_HELD: Duration = Duration::from_secs(600);

/// A leader's measurements of the link to one voter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Estimate {
    /// The smoothed round trip (RFC 6298, section 2).
    pub mean: Duration,
    /// The smoothed deviation from it (RFC 6298, section 2).
    pub deviation: Duration,
    /// The longest recent round trip, stalls at either end included, halved every minute. For the
    /// leader itself: the longest time that a commit quorum took to answer.
    pub peak: Duration,
    /// The smoothed share of probes that a live voter never answered, in parts per million.
    pub loss_ppm: u32,
    /// How many probes were answered.
    pub samples: u32,
}

impl Estimate {
    /// A round trip that is rarely exceeded.
    pub(crate) fn delay(&self) -> Duration {
        self.mean + 4 * self.deviation
    }

    fn note(&mut self, sample: Duration) {
        if self.samples == 0 {
            self.mean = sample;
            self.deviation = sample / 2;
        } else {
            let off = sample.abs_diff(self.mean);
            self.deviation = (self.deviation * 3 + off) / 4;
            self.mean = (self.mean * 7 + sample) / 8;
        }
        self.peak = self.peak.max(sample);
        self.samples = self.samples.saturating_add(1);
    }

    fn note_fate(&mut self, is_lost: bool) {
        let ppm = if is_lost { 1_000_000 } else { 0 };
        self.loss_ppm = (self.loss_ppm * 31 + ppm) / 32;
    }

    /// How many heartbeats must fit into an election timeout, so that losing all of them is rarer
    /// than one in a million.
    fn heartbeats(&self) -> u32 {
        match self.loss_ppm {
            0..60_000 => 5,
            60_000..100_000 => 6,
            100_000..180_000 => 8,
            180_000..250_000 => 10,
            _ => 14,
        }
    }
}

/// Halves a peak every minute.
pub(crate) fn fade(peak: Duration, elapsed: Duration) -> Duration {
    // Linear approximation of exp(-ln 2 * t), since steps are far shorter than the half-life.
    let elapsed = elapsed.min(PEAK_HALF_LIFE);
    let lost = peak.as_nanos() * elapsed.as_nanos() * 7 / (PEAK_HALF_LIFE.as_nanos() * 10);
    peak.saturating_sub(Duration::from_nanos(
        u64::try_from(lost).unwrap_or(u64::MAX),
    ))
}

/// One voter's part of a [`Pace`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VoterPace {
    /// How long it believes a silent leader alive.
    pub election_timeout: Duration,
    /// The measurements behind it; a new leader starts with them.
    pub estimate: Estimate,
}

/// The timing in force, decided by a leader and sent with its heartbeats.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Pace {
    /// Rises with each change, over leaders, too; zero before any leader has decided.
    pub version: u64,
    /// How often the leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// The time between the candidacies of successive ranks.
    pub gap: Duration,
    /// The order in which voters stand when the leader is lost; without the leader itself.
    pub succession: Vec<ReplicaId>,
    /// The timeouts of all voters, including the leader.
    pub voters: BTreeMap<ReplicaId, VoterPace>,
}

impl Pace {
    /// The timing before any leader has measured anything.
    pub(crate) fn initial(timing: Timing, configuration: &Configuration) -> Self {
        let voters = configuration.voters();
        let election_timeout = timing.election_timeout;
        let estimate = Estimate::default();
        Self {
            version: 0,
            heartbeat_interval: timing.heartbeat_interval,
            gap: widest_gap(election_timeout, voters.len()),
            succession: voters.iter().copied().collect(),
            voters: voters
                .into_iter()
                .map(|id| {
                    let voter = VoterPace {
                        election_timeout,
                        estimate,
                    };
                    (id, voter)
                })
                .collect(),
        }
    }

    /// Whether a working leader can have decided this. Values from outside must not cause
    /// overflows.
    pub(crate) fn is_plausible(&self) -> bool {
        let Self {
            version,
            heartbeat_interval,
            gap,
            succession,
            voters,
        } = self;
        let fits = |time: &Duration| *time <= DURATION_MAX;
        *version <= u64::MAX / 2
            && fits(heartbeat_interval)
            && !heartbeat_interval.is_zero()
            && fits(gap)
            && succession.len() <= MEMBERS_MAX
            && voters.len() <= MEMBERS_MAX
            && voters.values().all(|voter| {
                let Estimate {
                    mean,
                    deviation,
                    peak,
                    loss_ppm,
                    samples: _,
                } = &voter.estimate;
                fits(&voter.election_timeout)
                    && *heartbeat_interval < voter.election_timeout
                    && fits(mean)
                    && fits(deviation)
                    && fits(peak)
                    && *loss_ppm <= 1_000_000
            })
    }

    /// How long `id` believes a silent leader alive.
    pub(crate) fn election_timeout(&self, id: ReplicaId, initial: Timing) -> Duration {
        self.voters
            .get(&id)
            .map_or(initial.election_timeout, |voter| voter.election_timeout)
    }

    /// The longest election timeout, which limits check-quorum.
    pub(crate) fn election_timeout_max(&self, initial: Timing) -> Duration {
        let timeouts = self.voters.values().map(|voter| voter.election_timeout);
        timeouts.max().unwrap_or(initial.election_timeout)
    }

    /// The longest time that a commit quorum took to answer the leader that decided this.
    pub(crate) fn quorum_peak(&self) -> Duration {
        let estimates = self.voters.values().map(|voter| voter.estimate);
        let own = estimates.filter(|estimate| estimate.samples == 0);
        own.map(|estimate| estimate.peak).max().unwrap_or_default()
    }

    /// The shortest election timeout: how long a silent leader is believed alive when other voters
    /// want to replace it.
    pub(crate) fn election_timeout_min(&self, initial: Timing) -> Duration {
        let timeouts = self.voters.values().map(|voter| voter.election_timeout);
        timeouts.min().unwrap_or(initial.election_timeout)
    }

    /// How long after its election timeout `id` stands. Voters outside the succession stand last.
    pub(crate) fn delay_of(&self, id: ReplicaId) -> Duration {
        let rank = self.succession.iter().position(|voter| *voter == id);
        let rank = rank.unwrap_or(self.succession.len());
        self.gap * u32::try_from(rank).unwrap_or(u32::MAX)
    }
}

/// All ranks stand within one election timeout.
fn widest_gap(election_timeout: Duration, voters: usize) -> Duration {
    let others = u32::try_from(voters.saturating_sub(1)).unwrap_or(u32::MAX);
    election_timeout / others.max(1)
}

/// A leader's measurements of one peer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meter {
    pub(crate) estimate: Estimate,
    /// When the newest answered probe was sent.
    pub(crate) answered: Time,
    /// When the unanswered probes were sent, oldest first.
    outstanding: VecDeque<Time>,
    /// The least election timeout that the peer asks for.
    pub(crate) floor: Duration,
    /// The newest pace that the peer has acknowledged.
    pub(crate) acked: u64,
}

impl Meter {
    pub(crate) fn starting_with(estimate: Estimate) -> Self {
        Self {
            estimate,
            ..Self::default()
        }
    }

    pub(crate) fn on_sent(&mut self, now: Time) {
        if self.outstanding.len() == OUTSTANDING_MAX {
            // Forget every other one: without the oldest, no answer of a distant voter would count.
            let mut is_kept = false;
            self.outstanding.retain(|_| {
                is_kept = !is_kept;
                is_kept
            });
        }
        if self.outstanding.back() != Some(&now) {
            self.outstanding.push_back(now);
        }
    }

    pub(crate) fn on_echo(&mut self, now: Time, sent_at: Time) {
        // Count each probe once, even if its answer is repeated.
        let Ok(at) = self.outstanding.binary_search(&sent_at) else {
            return;
        };
        self.outstanding.remove(at);
        self.answered = self.answered.max(sent_at);
        self.estimate.note(now.since(sent_at));
        self.estimate.note_fate(false);
    }

    /// The peer is back after an outage: ignore answers to probes from that time.
    pub(crate) fn forget_outstanding(&mut self) {
        self.outstanding.clear();
    }

    /// Gives up on overdue probes, and lets the peak fade.
    pub(crate) fn on_tick(
        &mut self,
        now: Time,
        elapsed: Duration,
        is_alive: bool,
        after: Duration,
    ) {
        self.estimate.peak = fade(self.estimate.peak, elapsed);
        while let Some(sent_at) = self.outstanding.front()
            && now.since(*sent_at) > after
        {
            self.outstanding.pop_front();
            if is_alive {
                self.estimate.note_fate(true);
            }
        }
    }
}

/// The inputs of a plan besides the meters.
pub(crate) struct Circumstances<'a> {
    pub(crate) bounds: &'a TimingBounds,
    pub(crate) initial: Timing,
    pub(crate) configuration: &'a Configuration,
    pub(crate) leader: ReplicaId,
    /// How late the leader's own steps recently were, at worst.
    pub(crate) stall: Duration,
    /// The longest time that a commit quorum recently took to answer.
    pub(crate) peak: Duration,
    /// The least election timeout that the leader itself asks for.
    pub(crate) floor: Duration,
    pub(crate) succession: Vec<ReplicaId>,
    /// Whether timeouts may fall now.
    pub(crate) may_lower: bool,
}

/// Derives the pace from the measurements. The version stays the same.
pub(crate) fn plan<'a>(
    current: &Pace,
    around: Circumstances<'_>,
    meter: impl Fn(ReplicaId) -> Option<&'a Meter>,
) -> Pace {
    let Circumstances {
        bounds,
        initial,
        configuration,
        leader,
        stall,
        peak,
        floor,
        succession,
        may_lower,
    } = around;
    let voters = configuration.voters();
    let own = Estimate {
        peak,
        ..Estimate::default()
    };
    let estimate = |id: ReplicaId| meter(id).map_or(own, |meter| meter.estimate);
    // The least timeout of each voter: twice the usual round trip and the worst stall.
    let needed = |id: ReplicaId| {
        if id == leader {
            return Duration::ZERO;
        }
        let estimate = estimate(id);
        if estimate.samples < SAMPLES_MIN {
            return current
                .election_timeout(id, initial)
                .max(2 * estimate.delay() + 2 * stall);
        }
        let asked = meter(id).map_or(Duration::ZERO, |meter| meter.floor);
        let heartbeats = bounds.heartbeat_min * estimate.heartbeats() + estimate.delay();
        (2 * estimate.delay() + 2 * stall)
            .max(asked)
            .max(heartbeats)
    };
    // The fastest quorum decides. A slower voter has a longer timeout of its own, and slows nobody
    // down.
    let Reverse(quorum) = configuration.commit_quorum_reached(|id| Reverse(needed(id)));
    let least = bounds.detection_min.max(floor.min(bounds.detection_max));
    // Twice the worst case seen so far, as a margin. A delay at one voter alone does not count,
    // because the others would not help it to replace the leader.
    let quorum = quorum.max(2 * peak).max(least).min(bounds.detection_max);
    let timeout = |id: ReplicaId| {
        let wanted = needed(id).max(quorum).min(bounds.detection_max);
        let had = current.election_timeout(id, initial);
        settle(had, wanted, may_lower)
    };
    let voter_paces: BTreeMap<ReplicaId, VoterPace> = voters
        .iter()
        .map(|id| {
            let voter = VoterPace {
                election_timeout: timeout(*id),
                estimate: estimate(*id),
            };
            (*id, voter)
        })
        .collect();
    let shortest = voter_paces.values().map(|voter| voter.election_timeout);
    let shortest = shortest.min().unwrap_or(initial.election_timeout);
    let in_quorum = || {
        let others = voters.iter().filter(|id| **id != leader);
        others
            .filter(|id| needed(**id) <= quorum)
            .map(|id| estimate(*id))
    };
    let delay = in_quorum().map(|of| of.delay()).max().unwrap_or_default();
    let heartbeats = in_quorum().map(|of| of.heartbeats()).max().unwrap_or(5);
    // The last heartbeat still needs time to arrive.
    let heartbeat_interval = (shortest.saturating_sub(delay) / heartbeats)
        .max(bounds.heartbeat_min)
        .min(bounds.heartbeat_max)
        .min(shortest / 2);
    let gap = (4 * delay)
        .max(GAP_MIN)
        .min(widest_gap(shortest, voters.len()));
    Pace {
        version: current.version,
        heartbeat_interval,
        gap,
        succession,
        voters: voter_paces,
    }
}

/// Moves a timeout from `had` towards `wanted`: up at once, down slowly.
fn settle(had: Duration, wanted: Duration, may_lower: bool) -> Duration {
    if wanted >= had {
        wanted
    } else if may_lower {
        wanted.max(had * 3 / 4)
    } else {
        had
    }
}

/// Whether timeouts may fall again.
pub(crate) fn may_lower(last: Time, now: Time) -> bool {
    now.since(last) >= LOWER_EVERY
}

/// Whether `new` differs enough from the current pace to be sent.
pub(crate) fn is_news(old: &Pace, new: &Pace) -> bool {
    let differs = |a: Duration, b: Duration| a.abs_diff(b) * 100 > a.max(b) * CHANGE_MIN_PERCENT;
    old.version == 0
        || old.succession != new.succession
        || !old.voters.keys().eq(new.voters.keys())
        || differs(old.heartbeat_interval, new.heartbeat_interval)
        || old
            .voters
            .values()
            .zip(new.voters.values())
            .any(|(a, b)| differs(a.election_timeout, b.election_timeout))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VoterSet;

    const MS: Duration = Duration::from_millis(1);

    fn bounds() -> TimingBounds {
        TimingBounds {
            heartbeat_min: 20 * MS,
            heartbeat_max: 500 * MS,
            detection_min: 200 * MS,
            detection_max: 5_000 * MS,
        }
    }

    fn initial() -> Timing {
        Timing {
            heartbeat_interval: 100 * MS,
            election_timeout: 1_000 * MS,
        }
    }

    fn configuration(voters: u64) -> Configuration {
        Configuration {
            incoming: VoterSet {
                voters: (1..=voters).map(ReplicaId).collect(),
                ..VoterSet::default()
            },
            ..Configuration::default()
        }
    }

    fn metered(round_trip: Duration, peak: Duration) -> Meter {
        let mut meter = Meter::default();
        for n in 0..64 {
            let sent_at = Time(n * 1_000_000_000);
            meter.on_sent(sent_at);
            meter.on_echo(sent_at + round_trip, sent_at);
        }
        meter.estimate.peak = meter.estimate.peak.max(peak);
        meter
    }

    /// Plans repeatedly, as a leader does, until nothing changes.
    fn settled(voters: u64, meters: &BTreeMap<ReplicaId, Meter>, floor: Duration) -> Pace {
        let configuration = configuration(voters);
        let mut pace = Pace::initial(initial(), &configuration);
        for _ in 0..50 {
            let around = Circumstances {
                bounds: &bounds(),
                initial: initial(),
                configuration: &configuration,
                leader: ReplicaId(1),
                stall: MS,
                peak: MS,
                floor,
                succession: (2..=voters).map(ReplicaId).collect(),
                may_lower: true,
            };
            pace = plan(&pace, around, |id| meters.get(&id));
        }
        pace
    }

    fn of(round_trips: &[u64]) -> BTreeMap<ReplicaId, Meter> {
        let ids = (2..).map(ReplicaId);
        ids.zip(
            round_trips
                .iter()
                .map(|ms| metered(MS * u32::try_from(*ms).expect("small"), MS)),
        )
        .collect()
    }

    #[test]
    fn a_fast_network_settles_at_the_floor_and_a_slow_one_above_its_round_trips() {
        let near = settled(3, &of(&[1, 1]), Duration::ZERO);
        assert_eq!(near.voters[&ReplicaId(2)].election_timeout, 200 * MS);
        assert!(near.heartbeat_interval >= 30 * MS && near.heartbeat_interval <= 40 * MS);
        let far = settled(3, &of(&[150, 150]), Duration::ZERO);
        let timeout = far.voters[&ReplicaId(2)].election_timeout;
        assert!(timeout >= 300 * MS && timeout < 1_000 * MS, "{timeout:?}");
        assert!(far.heartbeat_interval * 2 <= timeout);
    }

    #[test]
    fn one_slow_voter_has_a_long_timeout_of_its_own_and_slows_nobody_down() {
        let pace = settled(3, &of(&[1, 400]), Duration::ZERO);
        assert_eq!(pace.voters[&ReplicaId(2)].election_timeout, 200 * MS);
        assert!(pace.voters[&ReplicaId(3)].election_timeout >= 800 * MS);
        assert!(pace.heartbeat_interval <= 40 * MS);
    }

    #[test]
    fn all_ranks_stand_within_one_election_timeout() {
        for voters in 2..=7 {
            let round_trips: Vec<u64> = (1..voters).map(|n| n * 30).collect();
            let pace = settled(voters, &of(&round_trips), Duration::ZERO);
            let others = u32::try_from(voters - 1).expect("small");
            for voter in pace.voters.values() {
                assert!(pace.gap * others <= voter.election_timeout, "{pace:?}");
            }
        }
    }

    #[test]
    fn a_floor_is_respected_up_to_the_bound() {
        let floored = |floor| {
            let pace = settled(3, &of(&[1, 1]), floor);
            pace.voters[&ReplicaId(3)].election_timeout
        };
        assert_eq!(floored(700 * MS), 700 * MS);
        assert_eq!(floored(60_000 * MS), 5_000 * MS);
    }

    #[test]
    fn a_timeout_rises_at_once_and_falls_by_steps() {
        assert_eq!(settle(100 * MS, 300 * MS, false), 300 * MS);
        assert_eq!(settle(400 * MS, 100 * MS, false), 400 * MS);
        assert_eq!(settle(400 * MS, 100 * MS, true), 300 * MS);
    }

    #[test]
    fn a_peak_fades_by_half_within_a_minute_or_so() {
        let mut peak = 100 * MS;
        for _ in 0..600 {
            peak = fade(peak, 100 * MS);
        }
        assert!(peak > 45 * MS && peak < 55 * MS, "{peak:?}");
    }

    #[test]
    fn what_is_never_answered_counts_as_lost_only_while_the_peer_lives() {
        let lost = |is_alive| {
            let mut meter = Meter::default();
            for n in 0..100 {
                meter.on_sent(Time(n * 1_000_000));
            }
            meter.on_tick(Time(10_000_000_000), MS, is_alive, 1_000 * MS);
            meter.estimate.loss_ppm
        };
        assert!(lost(true) > 500_000);
        assert_eq!(lost(false), 0);
    }

    #[test]
    fn a_distant_peer_is_measured_though_many_probes_are_under_way() {
        let (mut meter, round_trip) = (Meter::default(), 150 * MS);
        for n in 0..1_000 {
            let now = Time(n * 1_000_000);
            meter.on_sent(now);
            if now >= Time::ZERO + round_trip {
                meter.on_echo(now, Time(now.0 - 150_000_000));
            }
        }
        assert_eq!(meter.estimate.mean, round_trip);
        assert!(meter.estimate.samples > 30, "{}", meter.estimate.samples);
        assert!(meter.answered > Time(800_000_000), "{:?}", meter.answered);
    }

    #[test]
    fn what_was_sent_to_a_dead_peer_measures_nothing() {
        let mut meter = Meter::default();
        meter.on_sent(Time(5));
        meter.forget_outstanding();
        meter.on_echo(Time(9_000_000_000), Time(5));
        assert_eq!(meter.estimate.samples, 0);
    }

    #[test]
    fn an_answer_that_comes_twice_counts_once() {
        let mut meter = Meter::default();
        meter.on_sent(Time(5));
        meter.on_echo(Time(10), Time(5));
        meter.on_echo(Time(1_000), Time(5));
        assert_eq!(meter.estimate.samples, 1);
        assert_eq!(meter.estimate.mean, Duration::from_nanos(5));
    }
}
