//! The partial partitions of Omni-Paxos (EuroSys 2023, section 2), in which Raft-like protocols may
//! livelock or stall. Here, a server that reaches a quorum can lead (guarantee 7).

use super::{Scenario, again, checked, ms, peaceful, struck, together};
use crate::faults::{Fault, Shape};
use crate::setup::Setup;

/// One election at the start of each of the twelve runs, and one in each of its two partitions.
const ELECTIONS: u64 = 12 + 24;

fn partitioned(shape: Shape) -> Setup {
    let partition = Fault::Shaped {
        shape,
        server: 2,
        one_way: false,
        seed: 5,
        breaks: true,
        lasts: ms(5_000),
    };
    peaceful(5, again(ms(3_000), ms(7_000), 2, &partition))
}

/// All servers, including the leader, reach only one follower, the hub. The leader notices by
/// check-quorum that it lost its quorum, and steps down. That ends the others' stickiness, and the
/// hub, which alone can collect a quorum, wins.
pub(super) const QUORUM_LOSS: Scenario = Scenario {
    name: "quorum-loss",
    rule: "1",
    setup: || {
        let mut setup = partitioned(Shape::QuorumLoss);
        // Callers also transfer the leadership, which counts as an election.
        setup.callers = 1;
        setup.operations_min = 10;
        setup
    },
    shows: |stats| {
        vec![
            ("partitions", struck(stats, "partition: quorum loss"), 24..),
            ("leaders", stats.leaders, ELECTIONS..),
        ]
    },
};

/// A constrained election whose hub was briefly isolated before.
fn constrained() -> Setup {
    let mut setup = partitioned(Shape::Constrained);
    let off = Fault::Shaped {
        shape: Shape::OneOff,
        server: 2,
        one_way: false,
        seed: 5,
        breaks: true,
        lasts: ms(200),
    };
    setup.plan = together([again(ms(2_850), ms(7_000), 2, &off), setup.plan]);
    setup.think_max = ms(20);
    setup
}

/// The leader is isolated, and the others reach only one server, the hub, so only the hub can win.
/// Its log is behind, since it was briefly isolated before. Servers with longer logs refuse it but
/// cannot win themselves, so it takes the missing entries from one of them (protocol, section 5).
pub(super) const CONSTRAINED_ELECTION: Scenario = Scenario {
    name: "constrained-election",
    rule: "5",
    setup: constrained,
    shows: |stats| {
        vec![
            (
                "partitions",
                struck(stats, "partition: constrained election"),
                24..,
            ),
            ("suffixes", struck(stats, "log suffix sent"), 8..),
            ("leaders", stats.leaders, ELECTIONS..),
        ]
    },
};

/// The same with compacted logs: the hub takes over a snapshot, then the rest of the log.
pub(super) const CONSTRAINED_COMPACTED: Scenario = Scenario {
    name: "constrained-election-compacted",
    rule: "5",
    setup: || {
        let mut setup = constrained();
        (setup.snapshot_entries, setup.snapshot_retain) = (8, 0);
        setup
    },
    shows: |stats| {
        vec![
            (
                "partitions",
                struck(stats, "partition: constrained election"),
                24..,
            ),
            ("snapshots", struck(stats, "snapshot adopted"), 12..),
            ("leaders", stats.leaders, ELECTIONS..),
        ]
    },
};

/// A chain of five with the leader at one end. The leader reaches one follower and loses its
/// quorum. The middle server reaches two, which makes a quorum. Without pre-votes both ends would
/// keep deposing each other; with them, a server that cannot win disturbs nobody.
pub(super) const CHAINED: Scenario = Scenario {
    name: "chained",
    rule: "1",
    setup: || partitioned(Shape::Chained),
    shows: |stats| {
        vec![
            ("partitions", struck(stats, "partition: chained"), 24..),
            ("leaders", stats.leaders, ELECTIONS..),
            ("calls", struck(stats, "served through others"), 500..),
        ]
    },
};

/// One of three servers is a witness. The leader and the witness commit while the third server is
/// isolated; then the leader dies. The witness refuses the third server because of its log, but
/// gives it the missing entries, and the third server leads while the old leader is away. The
/// witness saves its position often: if it dropped entries that are committed but not held by all,
/// the two would stay without a leader.
pub(super) const WITNESS_KNOWS_MORE: Scenario = Scenario {
    name: "witness-knows-more",
    rule: "6",
    setup: || {
        let off = Fault::Shaped {
            shape: Shape::OneOff,
            // If this server led, the other one soon does. So this one is behind either way.
            server: 0,
            one_way: false,
            seed: 5,
            breaks: true,
            lasts: ms(1_200),
        };
        let dies = Fault::OnLeader(Box::new(Fault::Crash {
            server: 0,
            power: true,
            down: ms(3_500),
        }));
        let plans = [
            again(ms(3_000), ms(7_000), 2, &off),
            again(ms(4_100), ms(7_000), 2, &dies),
        ];
        let mut setup = peaceful(3, together(plans));
        setup.has_witness = true;
        setup.think_max = ms(20);
        setup.snapshot_entries = 4;
        setup.snapshot_retain = 0;
        setup
    },
    shows: |stats| {
        vec![
            ("leaders lost", struck(stats, "power cut"), 24..),
            ("suffixes", struck(stats, "log suffix sent"), 24..),
            ("leaders", stats.leaders, ELECTIONS..),
            (
                "read from disk",
                struck(stats, "witness sent entries from its disk"),
                12..,
            ),
            (
                "dropped by the witness",
                checked(stats, "witnesses_keep_what_others_lack"),
                100..,
            ),
        ]
    },
};

/// `A` receives the log of `L` in pieces, is cut off before the last one, and takes over the log of
/// `R`, which contradicts what it acknowledged to `L`. If the term then stayed the same, `A` would
/// apply the next heartbeat of `L` to the log that it had dropped.
///
/// `L` leads first, and `R` is next in the succession. `L` is isolated with entries that nobody
/// else has. `R` wins, and is cut off with its first entry. `L` returns and is elected by the two
/// others. `A` was away all along.
pub(super) const ADOPTED_AFTER_ACK: Scenario = Scenario {
    name: "adopted-after-acknowledging",
    rule: "1",
    setup: || {
        const L: usize = 0;
        const R: usize = 1;
        const A: usize = 4;
        let apart = |from: u64, to: u64, pairs: &[(usize, usize)]| {
            let cuts = pairs.iter().flat_map(|(a, b)| [(*a, *b), (*b, *a)]);
            let fault = Fault::Partition {
                kind: "partition: by hand",
                cuts: cuts.collect(),
                breaks: false,
                lasts: ms(to - from),
            };
            (ms(from), fault)
        };
        let winner = Fault::CutWinner {
            but: Some(A),
            lasts: ms(6_000),
        };
        let plan = vec![
            apart(1_500, 2_700, &[(L, 2), (L, 3)]),
            apart(1_500, 7_500, &[(L, R)]),
            apart(1_500, 4_500, &[(A, L), (A, 2), (A, 3)]),
            apart(1_500, 4_650, &[(A, R)]),
            (ms(1_501), winner),
            (ms(1_550), Fault::Overload { calls: 500 }),
            apart(4_650, 7_500, &[(A, L), (A, 2), (A, 3)]),
        ];
        let mut setup = peaceful(5, plan);
        setup.faulty_for = ms(9_500);
        setup.append_bytes = 1;
        setup.quality.delay_min = ms(10);
        setup
    },
    shows: |stats| {
        vec![
            (
                "winners cut off",
                struck(stats, "leader cut off as it was elected"),
                9..,
            ),
            ("suffixes", struck(stats, "log suffix sent"), 12..),
        ]
    },
};
