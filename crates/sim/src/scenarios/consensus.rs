//! Terms, rounds and expiry (protocol.md, sections 1 and 2).

use super::{SEEDS, Scenario, again, checked, ms, peaceful, struck, together};
use crate::faults::{Fault, Shape};

/// The leader is cut off while calls still arrive, and appends entries that it cannot commit. The
/// others elect a leader and commit other entries at the same indexes. The old leader must drop its
/// suffix, and must not have acknowledged any of it (Raft, figure 8).
pub(super) const UNACKNOWLEDGED_SUFFIX: Scenario = Scenario {
    name: "unacknowledged-suffix",
    rule: "1",
    setup: || {
        let off = Fault::Shaped {
            shape: Shape::Mute,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: false,
            lasts: ms(1_200),
        };
        let off = Fault::OnLeader(Box::new(off));
        let mut setup = peaceful(5, again(ms(3_000), ms(2_500), 5, &off));
        setup.think_max = ms(60);
        setup
    },
    shows: |stats| {
        vec![
            ("leader mute", struck(stats, "partition: mute"), 40..),
            ("leaders", stats.leaders, 60..),
            (
                "acknowledged",
                checked(stats, "acknowledged_writes_survive"),
                1_000..,
            ),
        ]
    },
};

/// Leaders lose power one after another. The first round of candidacies elects the next leader in
/// 99 % of all cases.
pub(super) const FIRST_ROUNDS: Scenario = Scenario {
    name: "first-rounds",
    rule: "1",
    setup: || {
        let crash = Fault::OnLeader(Box::new(Fault::Crash {
            server: 0,
            power: true,
            down: ms(700),
        }));
        peaceful(5, again(ms(2_000), ms(1_500), 10, &crash))
    },
    shows: |stats| {
        let (first, elections) = stats.first_rounds();
        vec![
            ("elections", elections, 100..),
            (
                "per cent by the first round",
                100 * first / elections.max(1),
                99..,
            ),
        ]
    },
};

/// Leaders lose power one after another, while a server answers every candidate in the name of the
/// others: with votes from other terms, without signatures, or with its own.
pub(super) const FORGED_VOTES: Scenario = Scenario {
    name: "forged-votes",
    rule: "9",
    setup: || {
        let crash = Fault::OnLeader(Box::new(Fault::Crash {
            server: 0,
            power: true,
            down: ms(700),
        }));
        let forger = Fault::ForgedVotes {
            server: 1,
            lasts: ms(30_000),
        };
        let forger = vec![(ms(1_000), forger)];
        let crashes = again(ms(2_000), ms(1_500), 10, &crash);
        peaceful(5, together([forger, crashes]))
    },
    shows: |stats| {
        vec![
            ("votes forged", struck(stats, "vote forged"), 100..),
            (
                "elections proved",
                checked(stats, "votes_prove_elections"),
                100..,
            ),
        ]
    },
};

/// Nothing fails. Timeouts fall to their minimum, heartbeats keep arriving in time, and the first
/// leader stays.
pub(super) const QUIET_NETWORK: Scenario = Scenario {
    name: "quiet-network",
    rule: "1",
    setup: || {
        let mut setup = peaceful(3, Vec::new());
        setup.faulty_for = ms(8_000);
        setup
    },
    shows: |stats| {
        let least = struck(stats, "timeouts at their least");
        let (_, elections) = stats.first_rounds();
        vec![
            ("timeouts at their least", least, SEEDS..),
            (
                "leaders that stay",
                (2 * SEEDS).saturating_sub(elections),
                SEEDS..,
            ),
        ]
    },
};

/// Servers are far apart. Timeouts must rise before a distant server is taken for dead.
pub(super) const DISTANT_SERVERS: Scenario = Scenario {
    name: "distant-servers",
    rule: "1",
    setup: || {
        let mut setup = peaceful(5, Vec::new());
        setup.faulty_for = ms(8_000);
        setup.quality.delay_min = ms(40);
        setup.quality.delay_mean = ms(5);
        setup.timing_bounds.detection_min = ms(100);
        setup
    },
    shows: |stats| {
        let fits = struck(stats, "timeouts of two round trips");
        let (_, elections) = stats.first_rounds();
        vec![
            ("timeouts of two round trips", fits, SEEDS..),
            (
                "leaders that stay",
                (2 * SEEDS).saturating_sub(elections),
                SEEDS..,
            ),
        ]
    },
};

/// A leader is deposed just before it expires sessions. Its uncommitted expiry may reach the log
/// under the next leader, which has granted all sessions their whole TTL again. Apply drops the
/// expiry because of its stamp.
pub(super) const STALE_EXPIRY: Scenario = Scenario {
    name: "stale-expiry",
    rule: "2",
    setup: || {
        // Nodes pause for about their TTL, so that expiries are under way when the leader goes.
        let pauses = (0..4).flat_map(|node| {
            let pause = Fault::PauseNode {
                node,
                lasts: ms(1_100 + node as u64 * 50),
            };
            again(ms(3_000 + node as u64 * 30), ms(2_500), 5, &pause)
        });
        let slow = Fault::OnLeader(Box::new(Fault::SlowDisk {
            server: 0,
            latency: ms(60),
            lasts: ms(1_500),
        }));
        let off = Fault::OnLeader(Box::new(Fault::Shaped {
            shape: Shape::Mute,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: false,
            lasts: ms(900),
        }));
        let plan = together([
            pauses.collect(),
            again(ms(3_500), ms(2_500), 5, &slow),
            again(ms(4_020), ms(2_500), 5, &off),
        ]);
        let mut setup = peaceful(3, plan);
        setup.ttl_ms = (900, 1_000);
        setup
    },
    shows: |stats| {
        vec![
            ("leaders", stats.leaders, 50..),
            (
                "nodes paused",
                struck(stats, "node paused for a TTL or more"),
                150..,
            ),
            (
                "sessions judged",
                checked(stats, "sessions_never_expire_early"),
                100..,
            ),
        ]
    },
};

/// Keep-alives arrive while the end of their session is being appended. None that arrives after the
/// append may be answered, whether or not the end is applied yet. Slow disks keep this window open.
pub(super) const KEEP_ALIVE_AROUND_EXPIRY: Scenario = Scenario {
    name: "keep-alive-around-expiry",
    rule: "2",
    setup: || {
        let pauses = (0..4).flat_map(|node| {
            // Just below, at and above the TTL, and the server's longer one.
            let pause = Fault::PauseNode {
                node,
                lasts: ms(780 + node as u64 * 12),
            };
            again(ms(2_500 + node as u64 * 200), ms(1_500), 9, &pause)
        });
        let slow = (0..3).flat_map(|server| {
            let slow = Fault::SlowDisk {
                server,
                latency: ms(120),
                lasts: ms(20_000),
            };
            again(ms(2_000), ms(1), 1, &slow)
        });
        let mut setup = peaceful(3, together([pauses.collect(), slow.collect()]));
        setup.ttl_ms = (800, 802);
        setup.habits.wander = true;
        setup
    },
    shows: |stats| {
        vec![
            ("keep-alives answered", stats.keep_alives, 500..),
            (
                "sessions judged",
                checked(stats, "sessions_never_expire_early"),
                100..,
            ),
        ]
    },
};

/// A leader is paused and cut off, and wakes when the others have a new one. It still believes that
/// it leads, and some nodes reach only it. It must answer neither their keep-alives nor any read.
pub(super) const DEPOSED_LEADER_WAKES: Scenario = Scenario {
    name: "deposed-leader-wakes",
    rule: "1",
    setup: || {
        let off = Fault::OnLeader(Box::new(Fault::Shaped {
            shape: Shape::OneOff,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: false,
            lasts: ms(3_000),
        }));
        let pause = Fault::OnLeader(Box::new(Fault::PauseServer {
            server: 0,
            lasts: ms(800),
        }));
        let (every, times) = (ms(4_000), 3);
        let cuts = (0..3).flat_map(|node| {
            let cut = Fault::CutNode {
                node,
                servers: (0..3).filter(|server| *server != node).collect(),
                lasts: ms(3_900),
            };
            again(ms(2_000), every, times, &cut)
        });
        let plan = together([
            cuts.collect(),
            again(ms(3_000), every, times, &off),
            again(ms(3_001), every, times, &pause),
        ]);
        let mut setup = peaceful(3, plan);
        setup.ttl_ms = (1_500, 2_000);
        setup.callers = 12;
        setup
    },
    shows: |stats| {
        vec![
            ("leaders", stats.leaders, 40..),
            ("reads", checked(stats, "reads_are_linearizable"), 500..),
            (
                "sessions judged",
                checked(stats, "sessions_never_expire_early"),
                20..,
            ),
        ]
    },
};

/// Every entry is large, and some take longer to apply than an election. A result must be dropped
/// if another leader has replaced its entry meanwhile, or a snapshot the state.
pub(super) const LARGE_ENTRIES_OVERTAKEN: Scenario = Scenario {
    name: "large-entries-overtaken",
    rule: "1",
    setup: || {
        let off = Fault::OnLeader(Box::new(Fault::Shaped {
            shape: Shape::OneOff,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: true,
            lasts: ms(700),
        }));
        let mut setup = peaceful(3, again(ms(3_000), ms(1_300), 8, &off));
        setup.apply_effort_max = 0;
        setup.apply_takes_max = ms(1_500);
        setup.snapshot_entries = 8;
        setup.snapshot_retain = 0;
        setup
    },
    shows: |stats| {
        vec![
            ("leaders", stats.leaders, 60..),
            (
                "large entries",
                struck(stats, "large entry applied apart"),
                1_000..,
            ),
        ]
    },
};
