//! Sessions that fall silent while leaders change (protocol.md, section 2, silence marks).

use std::time::Duration;

use super::{Scenario, again, checked, ms, peaceful, struck, together};
use crate::faults::{Fault, Shape};
use crate::setup::Setup;

/// Pauses all nodes, at slightly different times.
fn pauses(from: u64, lasts: Duration, every: u64, times: u32) -> Vec<(Duration, Fault)> {
    let pauses = (0..4).flat_map(|node| {
        let pause = Fault::PauseNode { node, lasts };
        again(ms(from + node as u64 * 5), ms(every), times, &pause)
    });
    together([pauses.collect()])
}

fn all_slow(from: u64, lasts: Duration, every: u64, times: u32) -> Vec<(Duration, Fault)> {
    let slow = (0..3).flat_map(|server| {
        let slow = Fault::SlowDisk {
            server,
            latency: ms(180),
            lasts,
        };
        again(ms(from), ms(every), times, &slow)
    });
    together([slow.collect()])
}

fn with_long_ttl(plan: Vec<(Duration, Fault)>) -> Setup {
    let mut setup = peaceful(3, plan);
    setup.ttl_ms = (4_000, 4_400);
    setup.faulty_for += ms(5_000);
    setup.think_max = ms(40);
    setup
}

/// Leadership is handed over every two seconds, more often than any session's TTL, and nodes die.
/// If each new leader granted a whole TTL, no session would ever end. So the log records how much
/// time a silent session has left.
pub(super) const LEADER_CHANGES: Scenario = Scenario {
    name: "leader-changes-every-two-seconds",
    rule: "2",
    setup: || {
        let kills = (0..4).flat_map(|node| {
            let kill = Fault::KillNode {
                node,
                down: ms(7_500),
            };
            again(ms(5_000 + node as u64 * 1_370), ms(11_000), 2, &kill)
        });
        let plan = together([
            again(ms(3_000), ms(2_000), 13, &Fault::HandOver),
            kills.collect(),
        ]);
        with_long_ttl(plan)
    },
    shows: |stats| {
        vec![
            (
                "handed over",
                struck(stats, "leader told to hand over"),
                120..,
            ),
            ("nodes killed", struck(stats, "node killed"), 60..),
            (
                "ended through changes",
                checked(stats, "sessions_end_in_time: through changes of leader"),
                60..,
            ),
        ]
    },
};

/// Leaders are lost one after another and return, and nodes die. A returning server learns late
/// which sessions are marked, and soon leads again. It must not count marks from that time.
pub(super) const LEADERS_LOST: Scenario = Scenario {
    name: "leaders-lost-one-after-another",
    rule: "2",
    setup: || {
        let off = Fault::Shaped {
            shape: Shape::OneOff,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: true,
            lasts: ms(1_200),
        };
        let losses = (0..12).map(|turn| {
            // Only a restart makes a server count anew, and it takes several in a row to be late.
            let fault = match turn {
                5 => Fault::PauseServer {
                    server: 0,
                    lasts: ms(1_200),
                },
                6 => off.clone(),
                _ => Fault::Crash {
                    server: 0,
                    power: true,
                    down: ms(1_200),
                },
            };
            (ms(3_000 + turn * 3_500), Fault::OnLeader(Box::new(fault)))
        });
        let kills = (0..4).flat_map(|node| {
            let kill = Fault::KillNode {
                node,
                down: ms(19_000),
            };
            again(ms(5_000 + node as u64 * 1_370), ms(21_000), 2, &kill)
        });
        let mut setup = with_long_ttl(together([losses.collect(), kills.collect()]));
        setup.ttl_ms = (11_000, 12_000);
        setup.faulty_for += ms(12_000);
        setup.election = ms(1_000);
        setup
    },
    shows: |stats| {
        vec![
            ("leaders", stats.leaders, 100..),
            ("nodes killed", struck(stats, "node killed"), 60..),
            (
                "ended through changes",
                checked(stats, "sessions_end_in_time: through changes of leader"),
                60..,
            ),
        ]
    },
};

/// All servers lose power while paused nodes are marked as silent. Snapshots hold the marks, but
/// not since when, so the marks count from the restart.
pub(super) const MARKED_IN_SNAPSHOT: Scenario = Scenario {
    name: "marked-in-snapshot",
    rule: "2",
    setup: || {
        let lost = Fault::PowerLoss { down: ms(40) };
        let plan = together([
            pauses(4_000, ms(6_000), 9_000, 2),
            again(ms(6_600), ms(9_000), 2, &lost),
        ]);
        let mut setup = with_long_ttl(plan);
        setup.snapshot_entries = 8;
        setup.snapshot_retain = 0;
        setup
    },
    shows: |stats| {
        vec![
            (
                "paused",
                struck(stats, "node paused for a TTL or more"),
                80..,
            ),
            ("power cuts", struck(stats, "power cut everywhere"), 24..),
            (
                "sessions judged",
                checked(stats, "sessions_never_expire_early"),
                40..,
            ),
        ]
    },
};

/// Marked nodes speak again briefly, and all servers lose power before any disk holds the removal
/// of their marks. The next leader only knows the marks, so no such keep-alive may be answered.
pub(super) const UNMARK_LOST: Scenario = Scenario {
    name: "unmark-lost",
    rule: "2",
    setup: || {
        let lost = Fault::PowerLoss { down: ms(40) };
        let (every, times) = (10_500, 2);
        let plan = together([
            pauses(4_000, ms(2_600), every, times),
            all_slow(6_500, ms(400), every, times),
            pauses(6_640, ms(6_000), every, times),
            again(ms(6_700), ms(every), times, &lost),
        ]);
        with_long_ttl(plan)
    },
    shows: |stats| {
        vec![
            ("power cuts", struck(stats, "power cut everywhere"), 24..),
            ("slow disks", struck(stats, "slow disk"), 70..),
            (
                "sessions judged",
                checked(stats, "sessions_never_expire_early"),
                40..,
            ),
        ]
    },
};

/// A leader is cut off before it marks paused nodes as silent, so nobody learns of the marks. The
/// nodes speak to the next leader and pause again. The first leader's marks are outdated, and must
/// not count under a third one.
pub(super) const STALE_MARK: Scenario = Scenario {
    name: "stale-mark",
    rule: "2",
    setup: || {
        let off = Fault::OnLeader(Box::new(Fault::Shaped {
            shape: Shape::OneOff,
            server: 0,
            one_way: false,
            seed: 1,
            breaks: false,
            lasts: ms(1_700),
        }));
        let (every, times) = (11_000, 2);
        let plan = together([
            pauses(4_000, ms(2_700), every, times),
            again(ms(5_500), ms(every), times, &off),
            pauses(7_700, ms(5_000), every, times),
            again(ms(8_000), ms(every), times, &Fault::HandOver),
        ]);
        with_long_ttl(plan)
    },
    shows: |stats| {
        vec![
            (
                "leader off",
                struck(stats, "partition: one server off"),
                20..,
            ),
            ("leaders", stats.leaders, 60..),
            (
                "sessions judged",
                checked(stats, "sessions_never_expire_early"),
                40..,
            ),
        ]
    },
};
