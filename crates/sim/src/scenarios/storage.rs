//! Disks (protocol.md, section 7).

use quorate_consensus::MemberChange;
use quorate_types::ReplicaId;

use super::{Scenario, again, checked, ms, peaceful, struck, together};
use crate::faults::{CrashPoint, Fault, Shape, SnapshotCut};

/// A member starts from an old disk while the leader, which remembers its acknowledgements, is cut
/// off. It first meets the third server, and adopts a newer term. When the leader returns, the
/// member must still be told and stop, although its memory is now newer than what it forgot
/// (docs/internals/storage.md#a-disk-that-went-back-in-time). Clients are nearly idle, so that no
/// pending entry is held by only these two.
pub(super) const RESTORED_DISK_ADOPTS_TERM: Scenario = Scenario {
    name: "restored-disk-adopts-term",
    rule: "7",
    setup: || {
        let old = Fault::OldDisk {
            server: 1,
            age: ms(3_010),
            sure: false,
        };
        let off = Fault::OnLeader(Box::new(Fault::Shaped {
            shape: Shape::OneOff,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: true,
            lasts: ms(2_000),
        }));
        let plan = together([
            again(ms(3_000), ms(1), 1, &old),
            again(ms(6_000), ms(1), 1, &off),
        ]);
        let mut setup = peaceful(3, plan);
        setup.think_max = ms(1_500);
        setup
    },
    shows: |stats| {
        vec![
            ("restored", struck(stats, "started from an old disk"), 12..),
            // If this server led when its disk was copied, nobody else knows what it acknowledged.
            (
                "told",
                struck(stats, "an old disk was told by its peers"),
                6..,
            ),
        ]
    },
};

/// The first two members commit while the third is isolated. Then the second starts from an older
/// disk. The first must tell it, so that it stops: once the first is isolated in turn, the other
/// two would be a quorum that knows nothing of what was acknowledged.
///
/// If the second led itself and its term has not changed since, nobody can tell it. Then the first,
/// which holds everything, is elected and updates it before leaving; low jitter gives it the time.
pub(super) const RESTORED_DISK_WAS_IN_THE_QUORUM: Scenario = Scenario {
    name: "restored-disk-was-in-the-quorum",
    rule: "7",
    setup: || {
        let off = |server, lasts| Fault::Shaped {
            shape: Shape::OneOff,
            server,
            one_way: false,
            seed: 1,
            breaks: true,
            lasts,
        };
        let old = Fault::OldDisk {
            server: 1,
            age: ms(3_000),
            sure: false,
        };
        let plan = together([
            again(ms(4_000), ms(1), 1, &old),
            again(ms(4_100), ms(1), 1, &off(2, ms(3_700))),
            again(ms(7_650), ms(1), 1, &off(0, ms(2_000))),
        ]);
        let mut setup = peaceful(3, plan);
        setup.think_max = ms(60);
        setup
    },
    shows: |stats| {
        vec![
            ("restored", struck(stats, "started from an old disk"), 12..),
            (
                "told",
                struck(stats, "an old disk was told by its peers"),
                6..,
            ),
            ("off", struck(stats, "partition: one server off"), 24..),
        ]
    },
};

/// A member that was away for long receives a snapshot, and the transfer is interrupted in each
/// possible way. It must continue or restart, until the member has the others' state.
pub(super) const SNAPSHOT_CUT_MIDWAY: Scenario = Scenario {
    name: "snapshot-cut-midway",
    rule: "7",
    setup: || {
        let cuts = [
            SnapshotCut::Connection,
            SnapshotCut::Sender,
            SnapshotCut::Receiver,
        ];
        let plan = cuts.into_iter().enumerate().map(|(at, cut)| {
            let cut = Fault::CutSnapshot {
                server: at,
                down: ms(2_500),
                cut,
            };
            again(ms(3_000 + at as u64 * 6_000), ms(1), 1, &cut)
        });
        let mut setup = peaceful(3, together(plan));
        setup.chunk_bytes = 256;
        setup.value_bytes_max = 1;
        setup.snapshot_entries = 16;
        setup.snapshot_retain = 0;
        setup.think_max = ms(60);
        setup
    },
    shows: |stats| {
        vec![
            (
                "connection",
                struck(stats, "snapshot cut midway: connection"),
                3..,
            ),
            ("sender", struck(stats, "snapshot cut midway: sender"), 3..),
            (
                "receiver",
                struck(stats, "snapshot cut midway: receiver"),
                3..,
            ),
            ("installed", struck(stats, "snapshot installed"), 12..),
        ]
    },
};

/// A member returns while clients write so much that many snapshots become due during the transfer
/// of one. It must catch up while they go on.
pub(super) const SNAPSHOTS_OUTRUN_TRANSFER: Scenario = Scenario {
    name: "snapshots-outrun-transfer",
    rule: "7",
    setup: || {
        let away = Fault::Crash {
            server: 2,
            power: false,
            down: ms(1_000),
        };
        let mut setup = peaceful(3, again(ms(2_000), ms(1), 1, &away));
        setup.chunk_bytes = 64;
        setup.snapshot_entries = 4;
        setup.snapshot_retain = 0;
        setup.think_max = ms(60);
        setup
    },
    shows: |stats| {
        let in_time = struck(stats, "snapshot installed before the next replaced it");
        vec![("caught up under load", in_time, 9..)]
    },
};

/// All servers lose power at once, at each point around a write. What was acknowledged must already
/// be durable at a quorum.
pub(super) const POWER_LOST_AROUND_WRITES: Scenario = Scenario {
    name: "power-lost-around-writes",
    rule: "7",
    setup: || {
        let points = [
            CrashPoint::BeforeWrite,
            CrashPoint::DuringSync,
            CrashPoint::AfterSync,
            CrashPoint::AfterPromises,
        ];
        let crashes = points.into_iter().enumerate().map(|(at, point)| {
            let crash = Fault::CrashAt {
                server: at % 3,
                point,
                passes: 3,
                power: true,
            };
            again(ms(2_500 + at as u64 * 400), ms(2_600), 4, &crash)
        });
        let everywhere = Fault::PowerLoss { down: ms(40) };
        let plan = crashes.chain([again(ms(2_900), ms(1_700), 6, &everywhere)]);
        let mut setup = peaceful(3, together(plan));
        setup.sync = ms(8);
        setup.think_max = ms(40);
        setup
    },
    shows: |stats| {
        vec![
            ("power cuts", struck(stats, "power cut everywhere"), 60..),
            ("before", struck(stats, "crash before a write"), 20..),
            ("during", struck(stats, "crash before its sync ended"), 20..),
            (
                "after",
                struck(stats, "crash after a sync, before its promises left"),
                20..,
            ),
            (
                "reported",
                struck(stats, "crash after a sync, before it was reported"),
                5..,
            ),
            (
                "acknowledged",
                checked(stats, "acknowledged_writes_survive"),
                500..,
            ),
        ]
    },
};

/// The leader's disk neither finishes nor fails anything. Other disks commit its proposals, so
/// nobody notices until one of them is lost, too. The leader must hand over while the others can
/// still elect one of them without its vote.
pub(super) const LEADERS_DISK_STALLS: Scenario = Scenario {
    name: "leaders-disk-stalls",
    rule: "7",
    setup: || {
        let stalls = Fault::OnLeader(Box::new(Fault::StalledDisk {
            server: 0,
            lasts: ms(7_000),
        }));
        let mut setup = peaceful(3, again(ms(3_000), ms(19_000), 2, &stalls));
        setup.faulty_for += ms(5_000);
        setup
    },
    shows: |stats| {
        vec![
            ("stalled", struck(stats, "stalled disk"), 24..),
            (
                "handed over",
                checked(stats, "stalled_leaders_hand_over"),
                // Sometimes a client's transfer moves the leadership just before.
                20..,
            ),
            (
                "acknowledged",
                checked(stats, "acknowledged_writes_survive"),
                1_000..,
            ),
        ]
    },
};

/// A voter's disk hangs, but it still answers heartbeats and is hardly behind. A drain of another
/// voter must be refused until the disk is back.
pub(super) const DRAIN_BESIDE_HUNG_DISK: Scenario = Scenario {
    name: "drain-beside-hung-disk",
    rule: "7",
    setup: || {
        let hangs = Fault::StalledDisk {
            server: 0,
            lasts: ms(6_000),
        };
        let drain = Fault::AskForChange(Box::new(MemberChange::Drain {
            id: ReplicaId(2),
            is_forced: false,
        }));
        let drains = again(ms(3_010), ms(9_000), 2, &drain);
        peaceful(3, together([vec![(ms(3_000), hangs)], drains]))
    },
    shows: |stats| {
        vec![
            ("refused", checked(stats, "changes_are_told: refused"), 8..),
            ("granted", checked(stats, "drains_are_safe"), 8..),
        ]
    },
};

/// The two syncs of a vote outlast the election timeout, also in the calm. A leader must still be
/// elected, and stay long enough to serve (docs/internals/storage.md#slow-disks).
pub(super) const ALL_DISKS_SLOW: Scenario = Scenario {
    name: "all-disks-slow",
    rule: "7",
    setup: || {
        let crash = Fault::OnLeader(Box::new(Fault::Crash {
            server: 0,
            power: false,
            down: ms(2_000),
        }));
        let mut setup = peaceful(3, again(ms(8_000), ms(1), 1, &crash));
        setup.sync = ms(100);
        // The election timeout is far shorter than a sync. Otherwise the rule for late votes would
        // elect a leader by itself, and the rule for slow syncs would go untested.
        setup.timing.heartbeat_interval = ms(5);
        setup.timing.election_timeout = ms(25);
        setup.timing_bounds.heartbeat_min = ms(5);
        setup.timing_bounds.heartbeat_max = ms(5);
        setup.timing_bounds.detection_min = ms(25);
        setup.timing_bounds.detection_max = ms(25);
        setup.election = ms(5_000);
        setup.ttl_ms = (10_000, 15_000);
        setup
    },
    shows: |stats| vec![("leaders", stats.leaders, 20..)],
};
