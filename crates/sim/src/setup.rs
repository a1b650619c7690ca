//! The parameters of a seed's world.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_consensus::{Timing, TimingBounds};
use quorate_types::DriftBound;

use crate::faults::{self, Fault};
use crate::network::Quality;

/// How clients behave. Chances are in per cent.
#[derive(Clone, Copy, Debug)]
pub struct Habits {
    /// A node resigns a leadership, per beat.
    pub resign: u32,
    /// A node declines a handover.
    pub decline: u32,
    /// A node never answers a directive, as if its preparation or drain never ended.
    pub ignore: u32,
    /// A node reports that it cannot prepare.
    pub fail: u32,
    /// A node withdraws, or stands with other parameters, per beat.
    pub restand: u32,
    /// A node closes its session, per beat.
    pub close: u32,
    /// Whether nodes also send keep-alives to servers other than their stream's.
    pub wander: bool,
    /// The longest reaction time.
    pub reaction_max: Duration,
    /// A caller forces a transfer, deletes or revokes, per operation.
    pub violence: u32,
}

/// Whether clocks keep the drift bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clocks {
    /// The rates of any two clocks differ by no more than the configured bound.
    WithinBound,
    /// Clocks exceed it, jump, and stop. Only guarantee 4 and those of the cluster hold.
    BeyondBound,
}

/// The parameters of a world.
#[derive(Clone, Debug)]
pub struct Setup {
    /// How many servers there are, including spares.
    pub replicas: usize,
    /// How many of them are not founding members, but may be added later.
    pub spares: usize,
    /// Whether the last founding member is a witness.
    pub has_witness: bool,
    /// The servers that start with the older release.
    pub older: BTreeSet<usize>,
    /// How many nodes of the service.
    pub nodes: usize,
    /// How many callers there are. They have no sessions.
    pub callers: usize,
    /// How many groups there are.
    pub groups: usize,
    /// How many more groups are created with one spec, and handled by nodes in batches.
    pub equal_groups: usize,
    /// The cluster's timeouts.
    pub timing: Timing,
    /// The range in which timeouts may adapt.
    pub timing_bounds: TimingBounds,
    /// The configured bound on clock drift.
    pub drift: DriftBound,
    /// Whether clocks keep that bound.
    pub clocks: Clocks,
    /// The largest error of a clock's rate, in either direction.
    pub rate_ppm_max: i32,
    /// How long faults strike.
    pub faulty_for: Duration,
    /// The minimum length of the calm after the faults.
    pub calm_for: Duration,
    /// The calm lasts until this many operations were answered.
    pub operations_min: u64,
    /// The longest election after a leader was lost. Sessions may end later by this much
    /// (`sessions_end_in_time`).
    pub election: Duration,
    /// The network.
    pub quality: Quality,
    /// How long a sync takes at least; at most four times as long.
    pub sync: Duration,
    /// Entries between snapshots.
    pub snapshot_entries: u64,
    /// Entries kept in the log before a snapshot.
    pub snapshot_retain: u64,
    /// The limit on the bytes of entries per append. One entry is always sent.
    pub append_bytes: usize,
    /// The largest value that callers put into the key space, in bytes.
    pub value_bytes_max: usize,
    /// Bytes per piece of a snapshot.
    pub chunk_bytes: usize,
    /// One in this many peer messages goes through the codec.
    pub codec_every: u64,
    /// Entries that change more than this are applied on another thread.
    pub apply_effort_max: usize,
    /// The longest time that this may take.
    pub apply_takes_max: Duration,
    /// The longest time that a late plan takes. `None`: no plan is late.
    pub plan_takes_max: Option<Duration>,
    /// Digests, which cost a pass over the state, are this many times rarer than usual.
    pub digest_rarity: u32,
    /// The range of sessions' TTLs.
    pub ttl_ms: (u64, u64),
    /// How many groups each node leads at most. If `None`, this differs by node.
    pub tenures_max: Option<u32>,
    /// Whether access control is turned on.
    pub is_guarded: bool,
    /// Whether changes are recorded.
    pub is_recorded: bool,
    /// Whether operations run on the nodes.
    pub operates: bool,
    /// How many shards the nodes host.
    pub shards: usize,
    /// Whether some servers make wrong plans while faults strike.
    pub planners_differ: bool,
    /// The longest pause of a caller between operations.
    pub think_max: Duration,
    /// How clients behave while faults strike.
    pub habits: Habits,
    /// The faults, sorted by time.
    pub plan: Vec<(Duration, Fault)>,
}

/// The usual limit on the bytes of entries per append.
const APPEND_BYTES: usize = 16 << 10;

impl Setup {
    /// A disk that finishes nothing for this long counts as stalled.
    #[must_use]
    pub fn disk_stall(&self) -> Duration {
        self.timing.election_timeout.max(Duration::from_millis(200))
    }

    /// Draws a world from a seed.
    #[must_use]
    pub fn from_seed(seed: u64, asked: Option<usize>) -> Self {
        let mut random = fastrand::Rng::with_seed(seed ^ 0x5e_7009);
        let drawn = [3, 3, 3, 3, 5, 5, 7, 1][random.usize(..8)];
        let replicas = asked.unwrap_or(drawn);
        let heartbeat_ms = [40, 60, 100][random.usize(..3)];
        let detection_ms = heartbeat_ms * random.u64(5..=10);
        let timing = Timing {
            heartbeat_interval: Duration::from_millis(heartbeat_ms),
            election_timeout: Duration::from_millis(detection_ms),
        };
        // In a third of the worlds timeouts are fixed; in the others they adapt.
        let timing_bounds = if random.u8(..3) == 0 {
            TimingBounds::fixed(timing)
        } else {
            TimingBounds {
                heartbeat_min: Duration::from_millis(20),
                heartbeat_max: Duration::from_millis(heartbeat_ms * 2),
                detection_min: Duration::from_millis(random.u64(100..=detection_ms)),
                detection_max: Duration::from_millis(detection_ms * random.u64(1..=3)),
            }
        };
        let far = random.u8(..4) == 0;
        let noisy = random.bool();
        let quality = Quality {
            delay_min: Duration::from_micros(if far {
                random.u64(1_000..8_000)
            } else {
                random.u64(50..500)
            }),
            delay_mean: Duration::from_micros(if far {
                random.u64(1_000..4_000)
            } else {
                random.u64(50..1_000)
            }),
            loss_ppm: if noisy { random.u32(0..20_000) } else { 0 },
            duplicate_ppm: if random.bool() {
                random.u32(0..30_000)
            } else {
                0
            },
            reorder_ppm: if random.bool() {
                random.u32(0..30_000)
            } else {
                0
            },
        };
        let nodes = random.usize(3..=6);
        let mut some = |most: u32| {
            if random.bool() {
                random.u32(0..=most)
            } else {
                0
            }
        };
        let habits = Habits {
            resign: some(6),
            decline: some(40),
            ignore: some(30),
            fail: some(30),
            restand: some(5),
            close: some(1),
            violence: some(15),
            wander: random.u8(..4) == 0,
            reaction_max: Duration::from_millis(random.u64(1..400)),
        };
        let ttl_min = random.u64(300..1_500);
        let ttl_ms = (ttl_min, ttl_min + random.u64(0..1_500));
        // Usually short, since most faults do their harm quickly. Some need longer.
        let faulty_for = Duration::from_millis(match random.u8(..8) {
            0 => random.u64(22_000..45_000),
            _ => random.u64(7_000..20_000),
        });
        // Long calms show what fails again, short ones whether the service recovers at all.
        let calm_for = Duration::from_millis(match random.u8(..6) {
            0 => 16_000,
            _ => random.u64(2_000..6_000),
        });
        let clocks = match random.u8(..10) {
            0 => Clocks::BeyondBound,
            _ => Clocks::WithinBound,
        };
        let (apply_effort_max, apply_takes_max) = large_entries(seed);
        let operations_min = faulty_for.as_secs() * 15 + 50;
        let mut setup = Self {
            replicas,
            spares: 0,
            // A separate generator, so that all other draws stay the same.
            has_witness: replicas >= 3 && fastrand::Rng::with_seed(seed ^ 0x71_7e55).u8(..5) == 0,
            older: BTreeSet::new(),
            nodes,
            callers: random.usize(3..=5),
            groups: random.usize(4..=24),
            equal_groups: 0,
            timing,
            timing_bounds,
            drift: DriftBound::default(),
            // Keeps (1 + r) / (1 - r) below 1 + rho.
            rate_ppm_max: if random.bool() { 4_970 } else { 200 },
            clocks,
            faulty_for,
            calm_for,
            operations_min,
            election: timing_bounds.detection_max.max(timing.election_timeout) * 6,
            quality,
            sync: Duration::from_micros([100, 500, 2_000, 8_000][random.usize(..4)]),
            snapshot_entries: if random.bool() {
                random.u64(16..60)
            } else {
                random.u64(60..400)
            },
            snapshot_retain: if random.bool() { 0 } else { random.u64(0..200) },
            // Also a separate generator. Small appends transfer a log in many steps.
            append_bytes: match fastrand::Rng::with_seed(seed ^ 0xa9_9e4d).u32(..3) {
                0 => 1,
                _ => APPEND_BYTES,
            },
            // Each piece waits for the one before. Over slow links, a transfer in small pieces
            // would outlast the calm.
            chunk_bytes: match (random.bool(), far) {
                (true, false) => random.usize(256..1_024),
                (true, true) => random.usize(4_096..16_384),
                (false, _) => random.usize(4_096..65_536),
            },
            value_bytes_max: 1,
            codec_every: random.u64(1..16),
            apply_effort_max,
            apply_takes_max,
            plan_takes_max: Some(Duration::from_millis(600)),
            digest_rarity: 1,
            ttl_ms,
            tenures_max: None,
            is_guarded: false,
            operates: false,
            shards: 0,
            planners_differ: false,
            is_recorded: false,
            think_max: Duration::from_millis(random.u64(120..200)),
            habits,
            plan: Vec::new(),
        };
        if far || setup.sync > Duration::from_millis(1) {
            // Appends wait for each other: in small ones, a burst of calls would outlast the calm.
            setup.append_bytes = APPEND_BYTES;
        }
        let is_fast = !far && setup.chunk_bytes >= 16 << 10;
        if is_fast {
            // Answers with large values do not fit into one message between servers.
            let kinds = [1, 1, 72 << 10, 300 << 10];
            setup.value_bytes_max = kinds[fastrand::Rng::with_seed(seed ^ 0x1a_49e6).usize(..4)];
        }
        setup.plan = faults::plan(&mut random, &setup);
        setup.draw_features(seed);
        setup.let_releases_mix(seed);
        setup.let_votes_be_forged(seed);
        setup
    }

    /// Turns features on: all together in one world of eight, and each by itself in the others. A
    /// separate generator keeps all other draws the same.
    fn draw_features(&mut self, seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed ^ 0x09_e4a7);
        let has_all = random.u8(..8) == 0;
        self.is_guarded = has_all || random.u8(..10) == 0;
        self.is_recorded = has_all || random.bool();
        self.operates = has_all || random.u8(..6) == 0;
        if has_all || random.u8(..6) == 0 {
            self.shards = random.usize(2..=6);
        }
        if random.u8(..4) == 0 {
            self.equal_groups = random.usize(8..=12);
        }
        self.planners_differ = random.bool();
        // The cost of a run grows with the number of all groups.
        self.groups = self
            .groups
            .saturating_sub(self.equal_groups + self.shards)
            .max(4);
    }

    /// Entries between a server's snapshots. Servers differ, so that they restart from different
    /// indexes.
    pub(crate) fn snapshot_entries_of(&self, server: usize) -> u64 {
        self.snapshot_entries.saturating_add(server as u64)
    }

    /// Lets a server of some worlds forge votes. A separate generator keeps all other draws the
    /// same.
    fn let_votes_be_forged(&mut self, seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed ^ 0xf0_49ed);
        if self.replicas < 3 || random.u8(..3) > 0 {
            return;
        }
        let fault = Fault::ForgedVotes {
            server: random.usize(..self.replicas),
            lasts: self.faulty_for,
        };
        self.plan.insert(0, (Duration::from_secs(1), fault));
        self.plan.sort_by_key(|(at, _)| *at);
    }

    /// Adds membership changes to the plan. A separate generator keeps all other draws the same.
    pub(crate) fn let_members_change(&mut self, seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed ^ 0x3e_3be6);
        self.spares = random.usize(1..=4);
        self.replicas += self.spares;
        // These faults lose members for good. Together with removals that could be a majority.
        self.plan.retain(|(_, fault)| {
            !matches!(
                fault,
                Fault::OldDisk { .. } | Fault::MisdirectedWrite { .. }
            )
        });
        let end = u64::try_from(self.faulty_for.as_millis()).expect("short");
        for _ in 0..random.u64(4..40) {
            let at = Duration::from_millis(random.u64(1_000..end));
            let seed = random.u64(..);
            self.plan.push((at, Fault::ChangeMembers { seed }));
        }
        self.plan.sort_by_key(|(at, _)| *at);
    }
}

/// Draws which entries count as large, and how long applying one may take. A separate generator
/// keeps all other draws the same.
fn large_entries(seed: u64) -> (usize, Duration) {
    let mut random = fastrand::Rng::with_seed(seed ^ 0x1a_49e5);
    let effort_max = match random.u8(..3) {
        0 => random.usize(0..12),
        _ => usize::MAX,
    };
    let takes_max = Duration::from_millis([10, 100, 400, 1_500][random.usize(..4)]);
    (effort_max, takes_max)
}
