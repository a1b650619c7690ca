//! Spreading on join, preemption by priority, rebalancing, and the size of one apply.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::world::{World, done, group, node_spec, plain};
use crate::*;
use quorate_types::*;

fn spreading() -> GroupSpec {
    GroupSpec {
        spread: true,
        minimum_tenure_ms: 5_000,
        ..plain()
    }
}

fn many(w: &mut World, count: usize, spec: &GroupSpec) -> Vec<GroupName> {
    let names: Vec<_> = (0..count)
        .map(|g| group(&format!("orders/{g:06}")))
        .collect();
    for names in names.chunks(BATCH_MAX) {
        let groups = names
            .iter()
            .map(|name| (name.clone(), spec.clone()))
            .collect();
        done(&w.apply(Command::CreateGroups { groups }));
    }
    names
}

fn contend_all(w: &mut World, session: SessionKey, names: &[GroupName]) {
    for names in names.chunks(BATCH_MAX) {
        let groups = names
            .iter()
            .map(|name| (name.clone(), ContenderSpec::default()))
            .collect();
        done(&w.apply(Command::Contend { session, groups }));
    }
}

/// Holders release groups when asked to hand over, until nothing moves.
fn let_hand_over(w: &mut World) -> usize {
    let mut moved = 0;
    loop {
        let draining: Vec<_> = w
            .state
            .groups()
            .iter()
            .filter(|g| g.phase == Phase::Draining)
            .map(|g| (g.holder().unwrap(), g.tenure_key().unwrap()))
            .collect();
        if draining.is_empty() {
            return moved;
        }
        assert!(draining.len() <= SPREAD_DRAINS_MAX);
        for (holder, tenure) in draining {
            let session = w.state.session(holder).unwrap().key;
            done(&w.apply(Command::Report {
                session,
                reports: vec![(tenure, Report::Released { position: None })],
            }));
            moved += 1;
        }
        w.catch_up();
    }
}

#[test]
fn six_nodes_and_a_thousand_groups_end_even_and_no_group_moves_twice() {
    let mut w = World::new();
    w.checked = false;
    let names = many(&mut w, 1_000, &spreading());
    for n in ["a", "b", "c", "d", "e", "f"] {
        let session = w.open(n);
        contend_all(&mut w, session, &names);
        w.advance(100);
    }
    assert_eq!(
        w.load("a"),
        1_000,
        "minimum tenure keeps them with the first"
    );
    assert_eq!(let_hand_over(&mut w), 0);
    w.advance(5_000);
    let moved = let_hand_over(&mut w);
    for _ in 0..20 {
        w.advance(5_000);
        assert_eq!(let_hand_over(&mut w), 0, "nothing moves once it is even");
    }
    for n in ["a", "b", "c", "d", "e", "f"] {
        assert!((150..=183).contains(&w.load(n)), "{n}: {}", w.load(n));
    }
    assert!(moved <= 850, "{moved} moves");
    assert!(
        w.activations.values().all(|count| *count <= 2),
        "a group moved twice"
    );
    assert_eq!(w.state.next_deadline(), None);
    w.state.check_invariants();
}

#[test]
fn a_node_that_joins_while_groups_move_gets_its_share_too() {
    let mut w = World::new();
    let spec = GroupSpec {
        minimum_tenure_ms: 0,
        ..spreading()
    };
    let names = many(&mut w, 60, &spec);
    for n in ["a", "b", "c"] {
        let session = w.open(n);
        contend_all(&mut w, session, &names);
    }
    // None of the groups moving to `b` have arrived yet, so it cannot pass them on to `c`.
    for _ in 0..4 {
        let_hand_over(&mut w);
        w.advance(1_000);
    }
    for n in ["a", "b", "c"] {
        assert_eq!(w.load(n), 20, "{n}");
    }
    assert_eq!(w.state.next_deadline(), None, "and then it rests");
}

#[test]
fn a_dead_nodes_groups_go_to_the_survivors_evenly_in_one_apply() {
    let mut w = World::new();
    w.checked = false;
    let names = many(&mut w, 600, &plain());
    let sessions = ["a", "b", "c", "d"].map(|n| w.open(n));
    for s in sessions {
        contend_all(&mut w, s, &names);
    }
    w.expire(&sessions[..1]);
    for n in ["b", "c", "d"] {
        assert_eq!(w.load(n), 200, "{n}");
    }
    w.state.check_invariants();
}

#[test]
fn node_weights_scale_the_share() {
    let mut w = World::new();
    w.checked = false;
    let names = many(
        &mut w,
        400,
        &GroupSpec {
            minimum_tenure_ms: 0,
            ..spreading()
        },
    );
    let a = w.open("a");
    contend_all(&mut w, a, &names);
    let b = w.open_spec(NodeSpec {
        weight: 3,
        ..node_spec("b")
    });
    contend_all(&mut w, b, &names);
    w.catch_up();
    let_hand_over(&mut w);
    assert_eq!((w.load("a"), w.load("b")), (100, 300));
}

#[test]
fn a_declined_spread_is_not_asked_again_at_once() {
    let mut w = World::new();
    w.create(
        "g",
        GroupSpec {
            minimum_tenure_ms: 0,
            ..spreading()
        },
    );
    w.create(
        "h",
        GroupSpec {
            minimum_tenure_ms: 0,
            ..spreading()
        },
    );
    let a = w.open("a");
    for g in ["g", "h"] {
        w.contend(a, g);
    }
    let b = w.open("b");
    for g in ["g", "h"] {
        w.contend(b, g);
    }
    w.check("g", Phase::Draining, Some(a));
    w.check("h", Phase::Active, Some(a));
    w.report_done(a, "g", Report::Declined);
    w.catch_up();
    w.check("g", Phase::Active, Some(a));
    w.check("h", Phase::Draining, Some(a));
    w.report_done(a, "h", Report::Declined);
    w.catch_up();
    w.check("h", Phase::Active, Some(a));
    w.advance(29_999);
    w.check("g", Phase::Active, Some(a));
    w.advance(1);
    assert!(w.state.groups().iter().any(|g| g.phase == Phase::Draining));
}

#[test]
fn a_higher_priority_takes_over_after_the_minimum_tenure_by_handover() {
    let mut w = World::new();
    w.create(
        "g",
        GroupSpec {
            spread: false,
            ..spreading()
        },
    );
    let (a, b) = (w.open("a"), w.open("b"));
    w.contend(a, "g");
    w.contend_at(b, "g", 1);
    w.check("g", Phase::Active, Some(a));
    assert_eq!(w.state.next_deadline(), Some(w.now.plus_ms(5_000)));
    w.advance(4_999);
    w.check("g", Phase::Active, Some(a));
    w.advance(1);
    w.check("g", Phase::Draining, Some(a));
    w.release(a, "g", None);
    w.check("g", Phase::Active, Some(b));
    w.advance(100_000);
    w.check("g", Phase::Active, Some(b));
}

#[test]
fn a_voluntary_handover_that_ended_in_a_revocation_does_not_move_the_next_tenure_early() {
    // Found by simulation: a revoked tenure's pending move applied to the next one.
    let mut w = World::new();
    w.create(
        "g",
        GroupSpec {
            spread: false,
            handover_deadline_ms: 1_000,
            handover_overdue: OverduePolicy::Revoke,
            ..spreading()
        },
    );
    let (a, b) = (w.open("a"), w.open("b"));
    w.contend(a, "g");
    w.contend_at(b, "g", 1);
    w.advance(5_000);
    w.check("g", Phase::Draining, Some(a));
    w.advance(1_000);
    w.check("g", Phase::Revoking, Some(a));
    done(&w.apply(Command::Withdraw {
        session: b,
        groups: vec![group("g")],
    }));
    w.release(a, "g", None);
    while w.state.group(&group("g")).unwrap().phase != Phase::Active {
        w.advance(50);
    }
    w.contend_at(b, "g", 1);
    w.check("g", Phase::Active, Some(a));
    w.advance(4_999);
    w.check("g", Phase::Active, Some(a));
    w.advance(1);
    w.check("g", Phase::Draining, Some(a));
}

#[test]
fn rebalancing_on_demand_moves_no_more_than_asked_and_only_the_prefix() {
    let mut w = World::new();
    let (a, b) = (w.open("a"), w.open("b"));
    for g in 0..20 {
        let name = format!("{}/{g}", if g % 2 == 0 { "even" } else { "odd" });
        w.create(&name, plain());
        w.contend(a, &name);
        w.contend(b, &name);
    }
    let rebalance = |moves_max| Command::Rebalance {
        prefix: "even/".into(),
        moves_max,
    };
    assert!(matches!(
        w.apply(rebalance(3)),
        Ok(Reply::Moving { moves: 3, .. })
    ));
    assert!(matches!(
        w.apply(rebalance(100)),
        Ok(Reply::Moving { moves: 7, .. })
    ));
    assert!(matches!(
        w.apply(rebalance(100)),
        Ok(Reply::Moving { moves: 0, .. })
    ));
    assert!(
        w.state
            .groups()
            .with_prefix("odd/")
            .all(|g| g.phase == Phase::Active)
    );
    let_hand_over(&mut w);
    assert_eq!((w.load("a"), w.load("b")), (10, 10));
}

#[test]
fn a_large_nodes_end_is_one_apply_and_one_revision() {
    let mut w = World::new();
    w.checked = false;
    let names = many(&mut w, 20_000, &plain());
    let sessions = ["a", "b", "c"].map(|n| w.open(n));
    for s in sessions {
        contend_all(&mut w, s, &names);
    }
    assert_eq!(w.load("a"), 20_000);
    let before = w.revision();
    w.expire(&sessions[..1]);
    assert_eq!(w.revision(), before.next());
    assert_eq!((w.load("b"), w.load("c")), (10_000, 10_000));
    w.state.check_invariants();
}

#[test]
#[expect(clippy::disallowed_methods, reason = "it counts allocations")]
fn groups_that_went_through_the_same_share_a_body_even_after_a_restart() {
    let mut w = World::new();
    w.checked = false;
    let names = many(&mut w, 1_000, &plain());
    let sessions = ["a", "b", "c"].map(|n| w.open(n));
    for s in sessions {
        contend_all(&mut w, s, &names);
    }
    w.expire(&sessions[..1]);
    let bodies = |state: &State| {
        let groups = state.groups().iter();
        let bodies: BTreeSet<_> = groups.map(|group| Arc::as_ptr(&group.body)).collect();
        bodies.len()
    };
    assert!(bodies(&w.state) < 20, "{}", bodies(&w.state));
    assert!(bodies(&w.stored()) < 20, "{}", bodies(&w.stored()));
}

#[test]
fn flapping_priorities_and_loads_move_a_group_no_more_often_than_its_minimum_tenure() {
    let mut w = World::new();
    let spec = GroupSpec {
        minimum_tenure_ms: 1_000,
        ..spreading()
    };
    w.create("g", spec.clone());
    w.create("h", spec);
    let sessions = ["a", "b"].map(|n| w.open(n));
    let started = w.now;
    for step in 0..200 {
        for (at, session) in sessions.into_iter().enumerate() {
            for name in ["g", "h"] {
                w.contend_at(session, name, i32::from((step + at) % 2 == 0));
            }
        }
        w.advance(77);
        let_hand_over(&mut w);
    }
    let most = w.now.ms_since(started) / 1_000 + 1;
    for (name, count) in &w.activations {
        assert!(
            u64::from(*count) <= most,
            "{name:?} changed hands {count} times, {most} allowed"
        );
        assert!(*count > 3, "{name:?} never followed the priorities");
    }
}

#[test]
fn degraded_cluster_spreads_nothing_and_catches_up_afterwards() {
    let mut w = World::new();
    w.raise(3);
    let names = many(&mut w, 10, &spreading());
    w.pin(Some(ClusterMode::Degraded));
    for name in ["a", "b"] {
        let session = w.open_spec(node_spec(name));
        contend_all(&mut w, session, &names);
    }
    w.advance(60_000);
    assert_eq!(
        (w.state.groups().spreading(), w.state.next_deadline()),
        (0, None)
    );
    w.pin(None);
    assert_eq!(let_hand_over(&mut w), 5);
}
