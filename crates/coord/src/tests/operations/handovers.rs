//! Steps and the polls of freshest groups exclude each other.

use quorate_types::{ElectionPolicy, GroupSpec, NodeHealth, Position, Report, TransferMode};

use super::*;

impl Store {
    fn answer(&mut self, at: usize, position: u64) {
        let position = Position(position);
        let _ = (self.world).report(self.nodes[at], "f", Report::Polled { position });
    }

    /// n1 leads the freshest group `f`.
    fn with_freshest(answers_min: Option<u32>) -> Self {
        let mut store = Self::new();
        let policy = ElectionPolicy::Freshest { answers_min };
        store.world.create("f", GroupSpec { policy, ..plain() });
        for session in store.nodes.clone() {
            store.world.contend(session, "f");
        }
        for (at, position) in [(0, 5), (1, 1), (2, 1)] {
            store.answer(at, position);
        }
        store.world.check("f", Phase::Active, Some(store.nodes[0]));
        store
    }

    /// Starts a compaction or a restart on n1, which releases `f`.
    fn release_for_step(&mut self, is_compaction: bool) -> OperationNumber {
        let number = match is_compaction {
            true => self.compact("n1"),
            false => self.start(plan(vec![vec![restart("n1")]])),
        };
        let released = Report::Released { position: None };
        self.world.report(self.nodes[0], "f", released).unwrap();
        number
    }

    /// All answer the poll. The followers lag, so n1 wins it.
    fn reelect_leader(&mut self) {
        for (at, position) in [(0, 9), (1, 5), (2, 5)] {
            self.answer(at, position);
        }
        self.world.check("f", Phase::Active, Some(self.nodes[0]));
    }

    fn compact(&mut self, name: &str) -> OperationNumber {
        let (on, after) = (
            StepPlace::Node(node(name)),
            StepCondition::Follows(group("f")),
        );
        self.start(plan(vec![vec![step(on, "restart", after)]]))
    }

    fn restart_follower(&mut self) -> OperationNumber {
        let on = StepPlace::Node(node("n3"));
        self.start(plan(vec![vec![step(
            on,
            "restart",
            StepCondition::Nothing,
        )]]))
    }
}

#[test]
fn leader_keeps_a_group_whose_poll_would_lack_an_answer() {
    for (answers_min, unhealthy) in [(None, 2), (Some(3), 2), (Some(2), 2), (None, 0)] {
        let mut store = Store::with_freshest(answers_min);
        store.set_health(unhealthy, NodeHealth::Failing("down".into()));
        store.start(plan(vec![vec![restart("n1")]]));
        let admission = store.world.state.node(&node("n1")).unwrap().admission;
        assert_eq!(admission, NodeAdmission::Open);
    }
}

#[test]
fn follower_is_not_taken_from_the_start_of_a_handover_to_the_end_of_its_poll() {
    let mut store = Store::with_freshest(None);
    let (group, to, mode) = (group("f"), Some(node("n2")), TransferMode::Handover);
    done(&store.world.apply(Command::Transfer { group, to, mode }));
    let number = store.restart_follower();
    let released = Report::Released { position: None };
    store.world.report(store.nodes[0], "f", released).unwrap();
    for at in 0..3 {
        assert!(store.waits(number, 0).contains("changing its leader"));
        store.answer(at, 9);
    }
    store.world.check("f", Phase::Active, Some(store.nodes[1]));
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn higher_priority_waits_for_a_follower_that_is_in_a_step_or_unhealthy() {
    for is_in_step in [true, false] {
        let mut store = Store::with_freshest(None);
        match is_in_step {
            true => drop(store.restart_follower()),
            false => store.set_health(2, NodeHealth::Failing("down".into())),
        }
        store.world.contend_at(store.nodes[1], "f", 9);
        store.world.advance(60_000);
        store.world.check("f", Phase::Active, Some(store.nodes[0]));
        match is_in_step {
            true => drop(store.report(&store.order(), StepResult::Done)),
            false => store.set_health(2, NodeHealth::Passing),
        }
        store
            .world
            .check("f", Phase::Draining, Some(store.nodes[0]));
    }
}

#[test]
fn transfer_waits_for_a_follower_that_a_step_has_stopped() {
    let mut store = Store::with_freshest(None);
    store.restart_follower();
    store.world.expire(&store.nodes[2..]);
    store.transfer("f", TransferMode::Handover);
    store.world.check("f", Phase::Active, Some(store.nodes[0]));
}

#[test]
fn repeated_handover_waits_for_a_follower_that_has_failed_meanwhile() {
    for is_compaction in [true, false] {
        let mut store = Store::with_freshest(None);
        let number = store.release_for_step(is_compaction);
        store.reelect_leader();
        store.set_health(2, NodeHealth::Failing("down".into()));
        store.world.advance(120_000);
        store.world.check("f", Phase::Active, Some(store.nodes[0]));
        assert!(!store.waits(number, 0).contains("hands over"));
        store.set_health(2, NodeHealth::Passing);
        store
            .world
            .check("f", Phase::Draining, Some(store.nodes[0]));
    }
}

#[test]
fn handover_of_a_cancelled_step_ends_with_it_even_during_the_poll() {
    for is_compaction in [true, false] {
        let mut store = Store::with_freshest(None);
        let number = store.release_for_step(is_compaction);
        let cancel = Command::Operations(OperationCommand::Cancel(number));
        done(&store.world.apply(cancel));
        store.reelect_leader();
        store.world.advance(120_000);
        store.world.check("f", Phase::Active, Some(store.nodes[0]));
    }
}

#[test]
fn transfer_waits_for_a_follower_that_compacts_unless_it_is_forced() {
    for (mode, phase) in [
        (TransferMode::Handover, Phase::Active),
        (TransferMode::Force, Phase::Revoking),
    ] {
        let mut store = Store::with_freshest(None);
        store.compact("n3");
        store.transfer("f", mode);
        store.world.check("f", phase, Some(store.nodes[0]));
    }
}

#[test]
fn unhealthy_follower_is_taken_only_after_it_has_missed_a_round() {
    let mut store = Store::with_freshest(None);
    store.transfer("f", TransferMode::Handover);
    store.set_health(2, NodeHealth::Failing("lags".into()));
    let number = store.restart_follower();
    let released = Report::Released { position: None };
    store.world.report(store.nodes[0], "f", released).unwrap();
    assert!(store.waits(number, 0).contains("changing its leader"));
    store.world.advance(plain().prepare_deadline_ms);
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn silent_followers_delay_one_handover_until_the_deadline_and_hold_the_next_back() {
    for answers in [1, 2] {
        let mut store = Store::with_freshest(None);
        let deadline_ms = store.world.group("f").spec.prepare_deadline_ms;
        let number = store.release_for_step(true);
        // Rounds without any answer do not end the trust in the leader.
        (0..20).for_each(|_| store.world.advance(deadline_ms));
        (0..answers).for_each(|at| store.answer(at, 9));
        store.world.check("f", Phase::Polling, None);
        store.world.advance(deadline_ms);
        let leader = store.nodes[answers - 1];
        store.world.check("f", Phase::Active, Some(leader));
        store
            .command(OperationCommand::Exclude(number, node("n1")))
            .unwrap();
        store.world.advance(60_000);
        let (group, to, mode) = (group("f"), None, TransferMode::Handover);
        store
            .world
            .apply(Command::Transfer { group, to, mode })
            .unwrap();
        store.world.advance(5_000);
        store.world.check("f", Phase::Active, Some(leader));
    }
}

#[test]
fn poll_waits_for_a_silent_leader_and_does_not_trust_one_that_answers_empty() {
    for is_silent in [true, false] {
        let mut store = Store::with_freshest(None);
        store.release_for_step(true);
        store.answer(1, 5);
        if !is_silent {
            store.answer(0, 0);
        }
        store.world.advance(60_000);
        store.world.check("f", Phase::Polling, None);
    }
}

#[test]
fn silent_follower_is_passed_over_after_a_forced_transfer_too() {
    let mut store = Store::with_freshest(None);
    let (group, to, mode) = (group("f"), None, TransferMode::Force);
    store
        .world
        .apply(Command::Transfer { group, to, mode })
        .unwrap();
    store.world.release(store.nodes[0], "f", None);
    (0..2).for_each(|at| store.answer(at, 9));
    let deadline_ms = store.world.group("f").spec.prepare_deadline_ms;
    store.world.advance(deadline_ms);
    assert_eq!(store.world.group("f").phase, Phase::Active);
}

#[test]
fn paused_step_names_the_handover_that_did_not_happen() {
    let mut store = Store::new();
    let number = store.start(plan(vec![vec![restart("n1")]]));
    store.steer(number, OperationOrder::Pause).unwrap();
    assert_eq!(store.phases(number), [StepPhase::Waiting]);
    assert!(store.waits(number, 0).contains("did not hand over"));
}

#[test]
fn leader_that_is_to_hand_over_loses_a_tie_in_the_poll_after_its_revocation() {
    for leader in 0..3 {
        let mut store = Store::new();
        let policy = ElectionPolicy::Freshest { answers_min: None };
        store.world.create("f", GroupSpec { policy, ..plain() });
        for (at, session) in store.nodes.clone().into_iter().enumerate() {
            store
                .world
                .contend_at(session, "f", i32::from(at == leader));
        }
        (0..3).for_each(|at| store.answer(at, 5));
        store
            .world
            .check("f", Phase::Active, Some(store.nodes[leader]));
        store.transfer("f", TransferMode::Force);
        store.world.release(store.nodes[leader], "f", None);
        (0..3).for_each(|at| store.answer(at, 5));
        let holder = store.world.group("f").holder().unwrap();
        assert_ne!(holder, store.nodes[leader].id);
    }
}
