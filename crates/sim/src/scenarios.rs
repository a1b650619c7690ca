//! Named scenarios: fixed bugs, and the traces in protocol.md, reproduced on purpose. Each runs
//! over a few seeds, which vary the details. All must be clean, and what the scenario describes
//! must happen.

use std::ops::RangeFrom;
use std::time::Duration;

use quorate_consensus::{Timing, TimingBounds};
use quorate_types::DriftBound;

use crate::checkers::Violation;
use crate::faults::Fault;
use crate::network::Quality;
use crate::run::guard;
use crate::setup::{Clocks, Habits, Setup};
use crate::stats::Stats;
use crate::trace::Trace;
use crate::world::World;

mod consensus;
mod partitions;
mod silence;
mod storage;
mod tenures;

/// Something that must have happened: its name, how often it did, and how often it must.
pub type Shown = (&'static str, u64, RangeFrom<u64>);

/// One scenario.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// Its name for `--scenario`.
    pub name: &'static str,
    /// The section of protocol.md with its rule.
    pub rule: &'static str,
    /// Its world.
    pub setup: fn() -> Setup,
    /// What must have happened, summed over [`SEEDS`].
    pub shows: fn(&Stats) -> Vec<Shown>,
}

/// All scenarios.
pub const ALL: [Scenario; 37] = [
    consensus::UNACKNOWLEDGED_SUFFIX,
    consensus::FIRST_ROUNDS,
    consensus::QUIET_NETWORK,
    consensus::DISTANT_SERVERS,
    consensus::FORGED_VOTES,
    consensus::STALE_EXPIRY,
    consensus::KEEP_ALIVE_AROUND_EXPIRY,
    consensus::DEPOSED_LEADER_WAKES,
    consensus::LARGE_ENTRIES_OVERTAKEN,
    silence::LEADER_CHANGES,
    silence::LEADERS_LOST,
    silence::MARKED_IN_SNAPSHOT,
    silence::UNMARK_LOST,
    silence::STALE_MARK,
    partitions::QUORUM_LOSS,
    partitions::CONSTRAINED_ELECTION,
    partitions::CONSTRAINED_COMPACTED,
    partitions::CHAINED,
    partitions::WITNESS_KNOWS_MORE,
    partitions::ADOPTED_AFTER_ACK,
    storage::RESTORED_DISK_ADOPTS_TERM,
    storage::RESTORED_DISK_WAS_IN_THE_QUORUM,
    storage::SNAPSHOT_CUT_MIDWAY,
    storage::SNAPSHOTS_OUTRUN_TRANSFER,
    storage::POWER_LOST_AROUND_WRITES,
    storage::LEADERS_DISK_STALLS,
    storage::DRAIN_BESIDE_HUNG_DISK,
    storage::ALL_DISKS_SLOW,
    tenures::PAUSED_HOLDER_FORCED,
    tenures::LATE_DIRECTIVE,
    tenures::SLOW_REVOCATION,
    tenures::REVOKED_IN_SNAPSHOT,
    tenures::FRESHEST_ON_FULL_NODE,
    tenures::FROZEN_HOLDER,
    tenures::STRANGERS,
    tenures::ROLLING_WORK,
    tenures::MOVING_SHARDS,
];

/// How many seeds a scenario runs by default.
pub const SEEDS: u64 = 12;

/// The result of a scenario.
#[derive(Debug)]
pub struct Outcome {
    /// The first violation, and its seed.
    pub failure: Option<(u64, Violation)>,
    /// What should have happened and did not.
    pub missing: Vec<String>,
    /// Counts over all seeds.
    pub stats: Stats,
}

impl Scenario {
    /// Runs one seed.
    #[must_use]
    pub fn run_seed(&self, seed: u64, trace: impl Into<Trace>) -> crate::world::Ended {
        let trace = trace.into();
        guard(|| World::with_setup(seed, (self.setup)(), trace, None).run())
    }

    /// Runs so many seeds, or until the first failure.
    #[must_use]
    pub fn run(&self, seeds: u64) -> Outcome {
        let mut stats = Stats::default();
        for seed in 0..seeds {
            let ended = self.run_seed(seed, false);
            stats += &ended.stats;
            if let Some(violation) = ended.violation {
                return Outcome {
                    failure: Some((seed, violation)),
                    missing: Vec::new(),
                    stats,
                };
            }
        }
        let missing = (self.shows)(&stats)
            .into_iter()
            .map(|(what, seen, least)| (what, seen, least.start * seeds / SEEDS))
            .filter(|(_, seen, least)| seen < least)
            .map(|(what, seen, least)| format!("{what}: {seen} times, expected {least} or more"))
            .collect();
        Outcome {
            failure: None,
            missing,
            stats,
        }
    }
}

/// The scenario with this name, or all of them for `all`.
#[must_use]
pub fn named(name: &str) -> Vec<Scenario> {
    ALL.into_iter()
        .filter(|scenario| name == "all" || scenario.name == name)
        .collect()
}

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// How often a fault of a kind struck.
fn struck(stats: &Stats, kind: &str) -> u64 {
    stats.faults.get(kind).copied().unwrap_or(0)
}

/// How often a checker had something to check.
fn checked(stats: &Stats, checker: &str) -> u64 {
    stats.checks.get(checker).copied().unwrap_or(0)
}

/// A world with well-behaved clients, in which nothing fails except what the plan says.
fn peaceful(replicas: usize, plan: Vec<(Duration, Fault)>) -> Setup {
    Setup {
        replicas,
        spares: 0,
        has_witness: false,
        older: Default::default(),
        nodes: 4,
        callers: 3,
        groups: 8,
        equal_groups: 0,
        timing: Timing {
            heartbeat_interval: ms(50),
            election_timeout: ms(300),
        },
        timing_bounds: TimingBounds {
            heartbeat_min: ms(20),
            heartbeat_max: ms(100),
            detection_min: ms(200),
            detection_max: ms(1_000),
        },
        drift: DriftBound::default(),
        clocks: Clocks::WithinBound,
        rate_ppm_max: 4_970,
        faulty_for: plan.last().map_or(ms(5_000), |(at, _)| *at + ms(4_000)),
        calm_for: ms(3_000),
        operations_min: 50,
        election: Duration::ZERO,
        quality: Quality {
            delay_min: ms(1) / 5,
            delay_mean: ms(1) / 2,
            loss_ppm: 0,
            duplicate_ppm: 0,
            reorder_ppm: 0,
        },
        sync: ms(1),
        snapshot_entries: 100,
        apply_effort_max: usize::MAX,
        apply_takes_max: Duration::ZERO,
        plan_takes_max: Some(Duration::from_millis(600)),
        digest_rarity: 1,
        snapshot_retain: 20,
        append_bytes: 16 << 10,
        chunk_bytes: 1_024,
        value_bytes_max: 1,
        codec_every: 8,
        ttl_ms: (800, 1_500),
        is_guarded: false,
        is_recorded: true,
        operates: false,
        shards: 0,
        planners_differ: false,
        tenures_max: None,
        think_max: ms(150),
        habits: Habits {
            resign: 0,
            decline: 0,
            ignore: 0,
            fail: 0,
            restand: 0,
            close: 0,
            wander: false,
            reaction_max: ms(50),
            violence: 0,
        },
        plan,
    }
}

/// Repeats a fault at fixed intervals.
fn again(from: Duration, every: Duration, times: u32, fault: &Fault) -> Vec<(Duration, Fault)> {
    (0..times)
        .map(|at| (from + every * at, fault.clone()))
        .collect()
}

/// Merges plans by time.
fn together(plans: impl IntoIterator<Item = Vec<(Duration, Fault)>>) -> Vec<(Duration, Fault)> {
    let mut all: Vec<_> = plans.into_iter().flatten().collect();
    all.sort_by_key(|(at, _)| *at);
    all
}
