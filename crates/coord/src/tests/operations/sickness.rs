//! A leader whose health command keeps failing is replaced.

use quorate_types::{Cause, ElectionPolicy, GroupSpec, NodeHealth, Position, Report};

use super::*;

impl Store {
    fn fall_sick(&mut self, at: usize) {
        self.set_health(at, NodeHealth::Failing("down".into()));
    }

    fn pass_seconds(&mut self, seconds: u64) {
        (0..seconds).for_each(|_| self.world.advance(1_000));
    }

    fn is_first_in(&self, name: &str, phase: Phase) {
        self.world.check(name, phase, Some(self.nodes[0]));
    }
}

#[test]
fn leader_hands_over_after_ten_seconds_without_a_pass() {
    let mut store = Store::at_level(4);
    store.fall_sick(0);
    store.pass_seconds(9);
    store.set_health(0, NodeHealth::Passing);
    store.fall_sick(0);
    store.fall_sick(1);
    store.pass_seconds(9);
    store.is_first_in("a", Phase::Active);
    store.world.state = store.world.stored();
    store.pass_seconds(1);
    store.is_first_in("a", Phase::Draining);
    store.world.release(store.nodes[0], "a", None);
    store.world.check("a", Phase::Active, Some(store.nodes[2]));
}

#[test]
fn sick_leader_stays_until_another_node_is_healthy() {
    let mut store = Store::at_level(4);
    (0..3).for_each(|at| store.fall_sick(at));
    store.pass_seconds(60);
    store.is_first_in("a", Phase::Active);
    store.set_health(1, NodeHealth::Passing);
    store.pass_seconds(2);
    store.is_first_in("a", Phase::Draining);
}

#[test]
fn check_that_fails_on_every_leader_moves_the_group_ever_more_seldom() {
    let mut store = Store::at_level(4);
    store.fall_sick(2);
    let mut lengths_s = Vec::new();
    for at in [0, 1].repeat(4) {
        store.set_health(1 - at, NodeHealth::Passing);
        store.fall_sick(at);
        lengths_s.extend((1..100).find(|_| {
            store.pass_seconds(1);
            store.world.group("a").phase == Phase::Draining
        }));
        store.world.release(store.nodes[at], "a", None);
    }
    assert_eq!(lengths_s, [10, 10, 10, 10, 20, 20, 40, 40]);
}

#[test]
fn failure_that_began_before_the_upgrade_counts() {
    let mut store = Store::at_level(3);
    store.fall_sick(0);
    store.pass_seconds(60);
    store.is_first_in("a", Phase::Active);
    store.world.raise(4);
    store.pass_seconds(10);
    store.is_first_in("a", Phase::Draining);
}

#[test]
fn sick_leader_that_declines_stays_and_is_asked_for_another_successor() {
    let mut store = Store::at_level(4);
    store.fall_sick(0);
    store.pass_seconds(10);
    let mut successors = Vec::new();
    for _ in 0..3 {
        successors.push(store.world.group("a").successor().unwrap().session);
        (store.world).report_done(store.nodes[0], "a", Report::Declined);
        store.pass_seconds(29);
        store.is_first_in("a", Phase::Active);
        store.pass_seconds(1);
    }
    assert!(successors[0] != successors[1] && successors[0] == successors[2]);
}

#[test]
fn sick_leader_that_hangs_is_revoked_and_its_poll_does_without_it() {
    let mut store = Store::at_level(4);
    let policy = ElectionPolicy::Freshest { answers_min: None };
    store.world.create("f", GroupSpec { policy, ..plain() });
    let nodes = store.nodes.clone();
    let answer = |store: &mut Store, at: usize, position| {
        let position = Position(position);
        (store.world).report_done(nodes[at], "f", Report::Polled { position });
    };
    store.world.contend(nodes[0], "f");
    answer(&mut store, 0, 1);
    (1..3).for_each(|at| store.world.contend(nodes[at], "f"));
    store.fall_sick(0);
    store.pass_seconds(40);
    store.is_first_in("f", Phase::Revoking);
    let tenure = store.world.group("f").tenure.as_ref().unwrap();
    assert_eq!(tenure.revoked_for, Some(Cause::Failed));
    store.world.vacate("f");
    answer(&mut store, 1, 5);
    answer(&mut store, 2, 6);
    store.world.check("f", Phase::Polling, None);
    store.pass_seconds(10);
    store.world.check("f", Phase::Active, Some(nodes[2]));
}

#[test]
fn migration_that_makes_the_check_fail_is_not_interrupted() {
    let mut store = Store::at_level(4);
    let on = StepPlace::Leader(group("a"));
    store.start(plan(vec![vec![step(on, "expand", StepCondition::Nothing)]]));
    store.fall_sick(0);
    store.pass_seconds(20);
    store.is_first_in("a", Phase::Active);
    store.is_first_in("b", Phase::Draining);
}
