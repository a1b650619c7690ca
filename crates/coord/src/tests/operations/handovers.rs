//! The poll of a freshest group's handover, while a contender is down.

use quorate_types::{ElectionPolicy, GroupSpec, NodeHealth, Position, Report, TransferMode};

use super::*;

impl Store {
    fn answer(&mut self, at: usize, position: u64) {
        let position = Position(position);
        let _ = (self.world).report(self.nodes[at], "f", Report::Polled { position });
    }

    /// n1 has led the group `f`, and has released it to n2 without a position.
    fn polling(answers_min: Option<u32>) -> Self {
        let mut store = Self::new();
        let policy = ElectionPolicy::Freshest { answers_min };
        store.world.create("f", GroupSpec { policy, ..plain() });
        for session in store.nodes.clone() {
            store.world.contend(session, "f");
        }
        for (at, position) in [(1, 1), (2, 1), (0, 5)] {
            store.answer(at, position);
        }
        store.world.check("f", Phase::Active, Some(store.nodes[0]));
        let (group, to, mode) = (group("f"), Some(node("n2")), TransferMode::Handover);
        done(&store.world.apply(Command::Transfer { group, to, mode }));
        let released = Report::Released { position: None };
        store.world.report(store.nodes[0], "f", released).unwrap();
        store.world.check("f", Phase::Polling, None);
        store
    }

    fn fail_health(&mut self, at: usize) {
        self.set_health(at, NodeHealth::Failing("down".into()));
    }
}

#[test]
fn old_leaders_answer_stands_for_a_contender_that_is_unhealthy_or_in_a_step() {
    for (answers_min, is_in_step) in [(None, false), (None, true), (Some(3), true)] {
        let mut store = Store::polling(answers_min);
        store.answer(0, 9);
        store.answer(1, 9);
        store.world.check("f", Phase::Polling, None);
        if is_in_step {
            store.start(plan(vec![vec![restart("n3")]]));
            store.hand_over();
        } else {
            store.fail_health(2);
        }
        store.world.check("f", Phase::Active, Some(store.nodes[1]));
    }
}

#[test]
fn old_leader_that_has_lost_data_stands_for_nobody() {
    for (old, heir) in [(0, 0), (4, 7)] {
        let mut store = Store::polling(None);
        store.fail_health(2);
        store.answer(0, old);
        store.answer(1, heir);
        store.world.check("f", Phase::Polling, None);
        store.answer(2, 9);
        store.world.check("f", Phase::Active, Some(store.nodes[2]));
    }
}

#[test]
fn old_leader_that_has_restarted_stands_for_nobody() {
    let mut store = Store::polling(None);
    store.fail_health(2);
    store.world.expire(&store.nodes[..1]);
    store.nodes[0] = store.world.open("n1");
    store.world.contend(store.nodes[0], "f");
    store.answer(0, 4);
    store.answer(1, 4);
    store.world.check("f", Phase::Polling, None);
}

#[test]
fn successor_is_waited_for_although_it_is_unhealthy() {
    let mut store = Store::polling(None);
    store.fail_health(1);
    store.fail_health(2);
    store.answer(0, 9);
    store.world.check("f", Phase::Polling, None);
    store.answer(1, 9);
    store.world.check("f", Phase::Active, Some(store.nodes[1]));
}
