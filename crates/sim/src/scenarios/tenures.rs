//! Tenures whose sessions live on, and who leads next (protocol.md, sections 2 to 4).

use super::{Scenario, again, checked, ms, peaceful, struck, together};
use crate::faults::{Fault, Whose};
use crate::setup::Clocks;

/// A group is transferred by force while its holder is paused. The holder cannot release, and still
/// believes when it wakes. Its successor may only be granted once that belief has ended: a TTL,
/// stretched by the drift bound, after the order.
pub(super) const PAUSED_HOLDER_FORCED: Scenario = Scenario {
    name: "paused-holder-forced",
    rule: "3",
    setup: || {
        let force = Fault::ForcePausedHolder { lasts: ms(700) };
        peaceful(3, again(ms(4_000), ms(1_300), 10, &force))
    },
    shows: |stats| {
        vec![
            (
                "forced",
                struck(stats, "holder paused under a forced transfer"),
                80..,
            ),
            (
                "beliefs",
                checked(stats, "believed_tenures_never_overlap"),
                1_000..,
            ),
            ("tenures", stats.tenures, 150..),
        ]
    },
};

/// Directives reach nodes long after their tenures have ended, while keep-alives are answered in
/// time. An answer must extend nothing until the node has processed every directive up to its
/// counter, and directives after the release are ignored.
pub(super) const LATE_DIRECTIVE: Scenario = Scenario {
    name: "late-directive",
    rule: "3",
    setup: || {
        // One server at a time, so that a successor hears of its grant before the holder hears of
        // the revocation.
        let late = (0..3).map(|server| {
            let late = Fault::LateDirectives {
                server,
                by: ms(2_500),
                lasts: ms(3_000),
            };
            (ms(2_000 + 3_000 * server as u64), late)
        });
        let force = Fault::ForcePausedHolder { lasts: ms(1) };
        let plan = together([late.collect(), again(ms(2_100), ms(1_000), 9, &force)]);
        let mut setup = peaceful(3, plan);
        setup.ttl_ms = (800, 900);
        setup.faulty_for = ms(12_000);
        setup.callers = 16;
        setup.habits.violence = 95;
        setup.habits.resign = 10;
        setup
    },
    shows: |stats| {
        vec![
            ("late", struck(stats, "late directives"), 36..),
            ("tenures", stats.tenures, 150..),
        ]
    },
};

/// A group is transferred by force while disks are slow and one server's directives are late.
/// Keep-alives are answered between the proposal of the revocation and its apply. These answers
/// know nothing of it and extend the belief, so the wait counts from the apply.
pub(super) const SLOW_REVOCATION: Scenario = Scenario {
    name: "slow-revocation",
    rule: "3",
    setup: || {
        let (every, times) = (ms(2_000), 9);
        let slow = (0..3).flat_map(|server| {
            // Slow enough for a keep-alive to overtake the revocation; over before the next grant.
            let slow = Fault::SlowDisk {
                server,
                latency: ms(350),
                lasts: ms(300),
            };
            again(ms(3_000), every, times, &slow)
        });
        let late = Fault::LateDirectives {
            server: 0,
            by: ms(4_000),
            lasts: ms(600),
        };
        // A brief pause, since only the forced transfer matters here.
        let force = Fault::ForcePausedHolder { lasts: ms(1) };
        let plan = together([
            slow.collect(),
            again(ms(3_000), every, times, &late),
            again(ms(3_010), every, times, &force),
        ]);
        let mut setup = peaceful(3, plan);
        setup.ttl_ms = (800, 900);
        // Keeps the caller that forces transfers free for them.
        setup.callers = 1;
        setup.think_max = ms(20);
        setup
    },
    shows: |stats| {
        vec![
            ("slow disks", struck(stats, "slow disk"), 300..),
            ("late", struck(stats, "late directives"), 100..),
            (
                "forced",
                struck(stats, "holder paused under a forced transfer"),
                80..,
            ),
            ("tenures", stats.tenures, 150..),
        ]
    },
};

/// A group is transferred by force while its holder is paused, and all servers lose power.
/// Snapshots say that the tenure is revoked, but not since when, so the wait starts over.
pub(super) const REVOKED_IN_SNAPSHOT: Scenario = Scenario {
    name: "revoked-in-snapshot",
    rule: "3",
    setup: || {
        let force = Fault::ForcePausedHolder { lasts: ms(3_500) };
        let lost = Fault::PowerLoss { down: ms(40) };
        let plan = together([
            again(ms(4_000), ms(6_500), 2, &force),
            again(ms(5_000), ms(6_500), 2, &lost),
        ]);
        let mut setup = peaceful(3, plan);
        setup.ttl_ms = (4_000, 5_000);
        setup.snapshot_entries = 8;
        setup.snapshot_retain = 0;
        setup.think_max = ms(40);
        setup
    },
    shows: |stats| {
        vec![
            (
                "forced",
                struck(stats, "holder paused under a forced transfer"),
                20..,
            ),
            ("power cuts", struck(stats, "power cut everywhere"), 24..),
            ("tenures", stats.tenures, 150..),
        ]
    },
};

/// The node with the newest data leads as many groups as it may. Groups with the freshest policy
/// must not go to a node behind the released position because of that
/// (docs/internals/groups.md#the-freshest-data-come-before-a-nodes-limits): the group waits, or the
/// full node gives up another one.
pub(super) const FRESHEST_ON_FULL_NODE: Scenario = Scenario {
    name: "freshest-on-full-node",
    rule: "4",
    setup: || {
        let kill = Fault::KillNode {
            node: 1,
            down: ms(900),
        };
        let mut setup = peaceful(3, again(ms(4_000), ms(2_000), 5, &kill));
        setup.groups = 24;
        setup.tenures_max = Some(5);
        setup.habits.resign = 4;
        setup
    },
    shows: |stats| {
        vec![
            (
                "positions",
                checked(stats, "released_positions_reached"),
                20..,
            ),
            ("killed", struck(stats, "node killed"), 40..),
        ]
    },
};

/// A hypervisor pauses a holder for longer than its TTL, with its `CLOCK_BOOTTIME` frozen. The
/// holder still believes when it wakes, but its successor already writes. Guarantee 3 does not hold
/// here; the fencing token protects the resource (guarantee 4).
pub(super) const FROZEN_HOLDER: Scenario = Scenario {
    name: "frozen-holder",
    rule: "2",
    setup: || {
        let plan = (0..4).flat_map(|node| {
            let freeze = Fault::ClockFrozen {
                whose: Whose::Node(node),
                paused: true,
                lasts: ms(2_800),
            };
            again(ms(4_000 + node as u64 * 400), ms(5_000), 2, &freeze)
        });
        let mut setup = peaceful(3, together([plan.collect()]));
        setup.clocks = Clocks::BeyondBound;
        setup
    },
    shows: |stats| {
        vec![
            ("frozen", struck(stats, "clock frozen"), 90..),
            ("fenced writes", stats.writes_fenced, 1..),
        ]
    },
};

/// Half of all commands come from a caller whose roles change all the time. Where it lacks one,
/// nothing may change.
pub(super) const STRANGERS: Scenario = Scenario {
    name: "strangers",
    rule: "4",
    setup: || {
        let mut setup = peaceful(3, Vec::new());
        setup.is_guarded = true;
        setup.faulty_for = ms(12_000);
        setup.habits.violence = 20;
        setup
    },
    shows: |stats| {
        vec![
            ("allowed", checked(stats, "roles_are_obeyed"), 1_000..),
            (
                "refused",
                checked(stats, "roles_are_obeyed: refused"),
                300..,
            ),
            ("approved", checked(stats, "approvals_are_needed"), 10..),
            (
                "overridden",
                checked(stats, "approvals_are_needed: overridden"),
                3..,
            ),
        ]
    },
};

/// Operations drain nodes and order steps, whose agents come and go, fail, and answer twice. One
/// server after the other is killed.
pub(super) const ROLLING_WORK: Scenario = Scenario {
    name: "rolling-work",
    rule: "4",
    setup: || {
        let kill = |server: usize| {
            let crash = Fault::Crash {
                server,
                power: false,
                down: ms(700),
            };
            again(ms(2_000 + server as u64 * 1_500), ms(4_500), 8, &crash)
        };
        let mut setup = peaceful(3, together((0..3).map(kill)));
        setup.operates = true;
        setup.faulty_for = ms(41_000);
        // Callers act often, so that steps do not mostly wait for agents and the operator.
        setup.think_max = ms(40);
        setup
    },
    shows: |stats| {
        vec![
            ("steps ended", checked(stats, "steps_run_once"), 100..),
            (
                "operations over",
                checked(stats, "steps_run_once: operations over"),
                10..,
            ),
        ]
    },
};

/// Shards are moved, split and merged, while nodes that host them are killed one after the other, and
/// operations take others down.
pub(super) const MOVING_SHARDS: Scenario = Scenario {
    name: "moving-shards",
    rule: "4",
    setup: || {
        let kill = |node: usize| {
            let kill = Fault::KillNode {
                node,
                down: ms(2_500),
            };
            again(ms(4_000 + node as u64 * 3_000), ms(12_000), 2, &kill)
        };
        let mut setup = peaceful(3, together((0..4).map(kill)));
        setup.shards = 6;
        setup.operates = true;
        setup.faulty_for = ms(28_000);
        setup
    },
    shows: |stats| {
        vec![
            ("replicas moved", checked(stats, "replicas_are_kept"), 100..),
            ("steps ended", checked(stats, "steps_run_once"), 50..),
        ]
    },
};
