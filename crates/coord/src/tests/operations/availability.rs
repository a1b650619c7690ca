//! What counts against the budget, when a node is back, and the ways out.

use quorate_types::{
    DriftBound, ElectionPolicy, GroupSpec, NodeHealth, Position, Report, StepOutcome, TransferMode,
};

use super::*;

impl Store {
    pub(super) fn set_health(&mut self, at: usize, health: NodeHealth) {
        self.offer_health(at, health, 0);
    }

    fn offer_health(&mut self, at: usize, health: NodeHealth, seq: u64) {
        let offer = OperationCommand::Offer {
            session: self.agents[at],
            node: node(NODES[at]),
            labels: [("service".to_owned(), "db".to_owned())].into(),
            commands: ["restart".to_owned()].into(),
            health,
            service_start: self.nodes[at].created,
            seq,
        };
        self.command(offer).unwrap();
    }

    /// The new session is silent.
    fn restart_service(&mut self, at: usize) {
        self.world.expire(&self.nodes[at..=at]);
        self.world.plans = false;
        self.nodes[at] = self.world.open(NODES[at]);
        self.world.silent.push(self.nodes[at].id);
        self.world.plans = true;
    }

    fn roll(&mut self) -> OperationNumber {
        self.start(plan(vec![NODES.map(restart).to_vec()]))
    }

    fn admission(&self, name: &str) -> NodeAdmission {
        self.world.state.node(&node(name)).unwrap().admission
    }
}

#[test]
fn session_of_a_killed_process_does_not_show_that_its_node_is_back() {
    let mut store = Store::new();
    let number = store.roll();
    store.world.silent.push(store.nodes[0].id);
    store.finish();
    store.world.advance(5_000);
    assert_eq!(
        store.phases(number)[..2],
        [StepPhase::Returning, StepPhase::Waiting]
    );
    store.world.expire(&store.nodes[..1]);
    store.world.advance(600_000);
    assert_eq!(
        store.paused(number).unwrap(),
        "it made no progress for 600 s"
    );
    store.steer(number, OperationOrder::Skip(0)).unwrap();
    assert_eq!(store.finish(), 1);
}

#[test]
fn service_that_crashes_after_each_start_is_not_back() {
    let mut store = Store::new();
    let number = store.roll();
    store.world.silent.push(store.nodes[0].id);
    store.finish();
    for _ in 0..3 {
        store.restart_service(0);
        store.world.advance(5_000);
        assert_eq!(store.phases(number)[0], StepPhase::Returning);
    }
    store.world.silent.clear();
    store.world.advance(60_000);
    assert_eq!(store.phases(number)[0], StepPhase::Done);
}

#[test]
fn service_that_crashed_counts_until_it_has_run_for_a_while_although_it_looks_healthy() {
    let mut store = Store::new();
    let ttl_ms = store.world.state.session(store.nodes[2].id).unwrap().ttl_ms;
    store.restart_service(2);
    store.world.silent.clear();
    store.set_health(2, NodeHealth::Passing);
    let number = store.start(plan(vec![vec![restart("n1")], vec![restart("n3")]]));
    store.world.advance(2 * ttl_ms);
    assert!(store.waits(number, 0).contains("not kept a session alive"));
    store.world.advance(ttl_ms);
    assert_eq!(store.finish(), 0);
}

#[test]
fn node_stays_drained_until_each_operation_that_failed_on_it_is_decided() {
    let mut store = Store::new();
    let [first, second] = [(); 2].map(|()| {
        let mut once = plan(vec![vec![restart("n1")]]);
        once.limits.tries = 1;
        let number = store.start(once);
        store.fail();
        number
    });
    store.command(OperationCommand::Cancel(first)).unwrap();
    assert_eq!(store.admission("n1"), NodeAdmission::Draining);
    store.command(OperationCommand::Cancel(second)).unwrap();
    assert_eq!(store.admission("n1"), NodeAdmission::Open);
}

#[test]
fn unhealthy_node_of_the_same_service_counts_although_the_plan_omits_it() {
    let mut store = Store::new();
    store.set_health(0, NodeHealth::Passing);
    store.set_health(2, NodeHealth::Failing("refused".into()));
    let number = store.start(plan(vec![vec![restart("n1")]]));
    assert_eq!(
        store.waits(number, 0),
        "unavailable: \"n3\" (its health command fails)"
    );
    store
        .command(OperationCommand::Exclude(number, node("n3")))
        .unwrap();
    assert_eq!(store.finish(), 0);
}

#[test]
fn node_that_fails_during_a_handover_stops_the_order_and_ends_the_drain() {
    let mut store = Store::new();
    let number = store.roll();
    assert_eq!(store.phases(number)[0], StepPhase::Clearing);
    store.world.expire(&store.agents[2..]);
    store.hand_over();
    assert_eq!(
        (store.orders(), store.admission("n1")),
        (vec![], NodeAdmission::Open)
    );
}

#[test]
fn failed_step_keeps_its_node_unavailable_for_all_operations_until_its_health_passes() {
    let mut store = Store::new();
    let mut first = plan(vec![NODES.map(restart).to_vec()]);
    (first.limits.tries, first.limits.failures) = (1, 2);
    let first = store.start(first);
    store.fail();
    assert_eq!(store.paused(first).unwrap(), "step 0 failed on n1");
    store.start(plan(vec![vec![restart("n2")], vec![restart("n1")]]));
    assert_eq!(store.orders(), []);
    store.set_health(0, NodeHealth::Passing);
    assert_eq!(store.finish(), 0);
}

#[test]
fn failed_step_that_ends_its_stage_pauses_the_operation() {
    let mut store = Store::new();
    let on = |name| {
        step(
            StepPlace::Leader(group(name)),
            "expand",
            StepCondition::Nothing,
        )
    };
    let mut migration = plan(vec![vec![on("a"), on("b")], vec![on("a")]]);
    (migration.limits.tries, migration.limits.failures) = (1, 1);
    let number = store.start(migration);
    store
        .report(&store.order(), StepResult::Failed("no".into()))
        .unwrap();
    assert_eq!(store.finish(), 1);
    assert!(store.paused(number).unwrap().starts_with("step 0 failed"));
}

#[test]
fn cordoned_leader_is_drained_and_cordoned_again() {
    let mut store = Store::new();
    let (node, admission) = (node("n1"), NodeAdmission::Cordoned);
    store
        .world
        .apply(Command::AdmitNode { node, admission })
        .unwrap();
    store.roll();
    assert_eq!(store.finish(), 0);
    assert_eq!(store.admission("n1"), NodeAdmission::Cordoned);
}

#[test]
fn step_that_takes_its_agent_down_is_not_ordered_without_end() {
    let mut store = Store::new();
    let number = store.roll();
    store.hand_over();
    for lost in 0..3 {
        let (_, record) = store
            .world
            .state
            .operations()
            .orders_with_records(store.agents[0].id)
            .next()
            .unwrap();
        assert_eq!(record.interruptions, lost);
        store.world.expire(&store.agents[..1]);
        store.agents[0] = store.agent("n1");
    }
    assert_eq!(store.phases(number)[0], StepPhase::Failed);
    store.steer(number, OperationOrder::Retry).unwrap();
    let (session, order) = store.order();
    let end = OperationCommand::EndStep {
        session,
        operation: number,
        step: 0,
        attempt: order.attempt,
        report: Box::new(StepOutcome::NeedsOperator("unknown".into()).into()),
    };
    store.command(end).unwrap();
    assert_eq!(store.phases(number)[0], StepPhase::Failed);
}

#[test]
fn cancel_lets_the_running_step_finish_unless_it_is_repeated() {
    for times in [1, 2] {
        let mut store = Store::new();
        let number = store.roll();
        store.hand_over();
        for _ in 0..times {
            store.command(OperationCommand::Cancel(number)).unwrap();
        }
        if times == 1 {
            assert!(store.steer(number, OperationOrder::Abort).is_err());
            store.finish();
        }
        let first = if times == 1 {
            StepPhase::Done
        } else {
            StepPhase::Skipped
        };
        assert_eq!(
            store.phases(number),
            [first, StepPhase::Skipped, StepPhase::Skipped]
        );
        assert!(store.is_over(number));
        assert_eq!(store.admission("n1"), NodeAdmission::Open);
    }
}

#[test]
fn drain_of_a_name_that_never_returns_ends_with_its_session() {
    let mut store = Store::new();
    let mut spec = node_spec("host-4711");
    spec.labels
        .insert(quorate_types::EPHEMERAL_LABEL.into(), "true".into());
    let (node, admission) = (spec.name.clone(), NodeAdmission::Draining);
    let session = store.world.open_spec(spec);
    store
        .world
        .apply(Command::AdmitNode { node, admission })
        .unwrap();
    store.world.expire(&[session]);
    assert_eq!(store.world.state.sessions().nodes().count(), NODES.len());
}

#[test]
fn step_without_a_drain_spares_the_last_able_contender_but_may_restart_the_only_one() {
    let mut store = Store::new();
    store.world.create("alone", plain());
    store.world.contend(store.nodes[0], "alone");
    let (node_name, admission) = (node("n2"), NodeAdmission::Cordoned);
    store
        .world
        .apply(Command::AdmitNode {
            node: node_name,
            admission,
        })
        .unwrap();
    store.set_health(2, NodeHealth::Failing("refused".into()));
    let in_place = step(
        StepPlace::Node(node("n1")),
        "restart",
        StepCondition::Nothing,
    );
    let number = store.start(plan(vec![vec![in_place]]));
    assert_eq!(
        store.waits(number, 0),
        "group \"a\" would have no other contender"
    );
    store.set_health(2, NodeHealth::Passing);
    assert_eq!(store.finish(), 0);
}

#[test]
fn failed_nodes_that_are_healthy_do_not_block_each_others_retry() {
    let mut store = Store::new();
    (0..3).for_each(|at| store.set_health(at, NodeHealth::Passing));
    let mut two = plan(vec![vec![restart("n2"), restart("n3")]]);
    (two.limits.tries, two.limits.failures) = (1, 2);
    let number = store.start(two);
    store
        .report(&store.order(), StepResult::Failed("no".into()))
        .unwrap();
    store.fail();
    store.steer(number, OperationOrder::Retry).unwrap();
    assert_eq!([store.finish(), store.finish()], [0, 1]);
}

#[test]
fn step_that_kills_each_leader_fails_and_none_may_chase_the_leadership() {
    let mut store = Store::new();
    let on_leader = |after| {
        plan(vec![vec![step(
            StepPlace::Leader(group("a")),
            "restart",
            after,
        )]])
    };
    for after in [StepCondition::Drained, StepCondition::Follows(group("a"))] {
        let plan = on_leader(after);
        store
            .world
            .apply(Command::StartOperation { plan })
            .unwrap_err();
    }
    let number = store.start(on_leader(StepCondition::Nothing));
    for _ in 0..3 {
        let at = store
            .agents
            .iter()
            .position(|it| *it == store.order().0)
            .unwrap();
        store.world.expire(&store.nodes[at..=at]);
        store.nodes[at] = store.world.open(NODES[at]);
        store.world.contend(store.nodes[at], "a");
        store.world.advance(12_500);
    }
    assert_eq!(store.phases(number), [StepPhase::Failed]);
}

#[test]
fn last_of_two_contenders_is_not_taken_for_the_only_one() {
    let mut store = Store::new();
    store.world.create("pair", plain());
    (0..2).for_each(|at| store.world.contend(store.nodes[at], "pair"));
    let in_place = |name| {
        step(
            StepPlace::Node(node(name)),
            "restart",
            StepCondition::Nothing,
        )
    };
    let mut both = plan(vec![vec![in_place("n1"), in_place("n2")]]);
    both.limits.at_once = 2;
    store.start(both);
    store.world.expire(&store.nodes[..1]);
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn node_whose_command_was_stopped_counts_until_the_command_must_be_dead() {
    for is_aborted in [false, true] {
        let mut store = Store::new();
        let first = store.roll();
        store.hand_over();
        store.start(plan(vec![vec![restart("n2")], vec![restart("n1")]]));
        if is_aborted {
            store.steer(first, OperationOrder::Abort).unwrap();
        }
        for _ in 0..2 {
            store.command(OperationCommand::Cancel(first)).unwrap();
        }
        store.hand_over();
        assert_eq!(store.orders(), []);
        let due = store.world.plan().wake_at.unwrap();
        store.world.advance(due.ms_since(store.world.now));
        assert_eq!(store.finish(), 0);
    }
}

#[test]
fn undo_that_began_at_level_2_ends_at_level_3() {
    let mut store = Store::at_level(2);
    let number = store.roll();
    assert_eq!([store.finish(), store.finish()], [0, 1]);
    store.hand_over();
    store.steer(number, OperationOrder::Abort).unwrap();
    store.world.raise(3);
    assert_eq!([store.finish(), store.finish(), store.finish()], [2, 1, 0]);
    assert!(store.is_over(number));
}

#[test]
fn node_that_may_be_elected_again_has_not_handed_over() {
    let mut store = Store::new();
    let policy = ElectionPolicy::Freshest { answers_min: None };
    store.world.create("g", GroupSpec { policy, ..plain() });
    let nodes = store.nodes.clone();
    let poll = |store: &mut Store, positions: [u64; 3]| {
        for (session, position) in nodes.iter().zip(positions.map(Position)) {
            if store.world.group("g").phase == Phase::Polling {
                store
                    .world
                    .report_done(*session, "g", Report::Polled { position });
            }
        }
    };
    nodes.iter().for_each(|it| store.world.contend(*it, "g"));
    poll(&mut store, [2, 1, 1]);
    store.roll();
    store.hand_over();
    store.world.check("g", Phase::Polling, None);
    assert_eq!(store.orders(), []);
    poll(&mut store, [2, 2, 2]);
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn pause_during_a_handover_holds_the_order_back() {
    let mut store = Store::new();
    let number = store.roll();
    store.steer(number, OperationOrder::Pause).unwrap();
    store.hand_over();
    assert_eq!(
        (store.orders(), store.admission("n1")),
        (vec![], NodeAdmission::Open)
    );
    store.steer(number, OperationOrder::Resume).unwrap();
    assert_eq!(store.finish(), 0);
}

#[test]
fn step_begins_anew_on_a_node_that_leads_again() {
    let mut store = Store::new();
    let on = StepPlace::Leader(group("a"));
    store.start(plan(vec![vec![step(on, "expand", StepCondition::Nothing)]]));
    store.world.plans = false;
    store.world.expire(&store.nodes);
    store.world.expire(&store.agents[..1]);
    store.nodes = NODES.map(|name| store.world.open(name)).to_vec();
    store.world.contend(store.nodes[0], "a");
    store.world.plans = true;
    store.agents[0] = store.agent("n1");
    store.world.advance(60_000);
    let state = &store.world.state;
    let (order, record) = state
        .operations()
        .orders_with_records(store.agents[0].id)
        .next()
        .unwrap();
    assert_eq!((record.first_token, record.interruptions), (order.token, 0));
}

#[test]
fn abort_undoes_a_step_that_was_skipped_after_it_ran_or_whose_leader_is_lost() {
    for is_lost in [true, false] {
        let mut store = Store::new();
        let on = |name| {
            step(
                StepPlace::Leader(group(name)),
                "expand",
                StepCondition::Nothing,
            )
        };
        let number = store.start(plan(vec![vec![on("a")], vec![restart("n3")]]));
        if is_lost {
            store.finish();
            store.world.expire(&[store.nodes[0], store.agents[0]]);
            store
                .command(OperationCommand::Exclude(number, node("n1")))
                .unwrap();
        } else {
            store
                .report(&store.order(), StepResult::Failed("slow".into()))
                .unwrap();
            store.steer(number, OperationOrder::Skip(0)).unwrap();
        }
        store.steer(number, OperationOrder::Abort).unwrap();
        while !store.is_over(number) {
            store.finish();
            store.world.advance(60_000);
        }
        assert_eq!(store.phases(number)[0], StepPhase::Undone);
    }
}

#[test]
fn skip_right_after_a_failure_keeps_a_healthy_node_in_the_budget() {
    let mut store = Store::new();
    let mut once = plan(vec![NODES.map(restart).to_vec()]);
    once.limits.tries = 1;
    let number = store.start(once);
    store.world.silent.push(store.nodes[0].id);
    store.fail();
    assert!(store.world.state.nodes().is_unheard(&node("n1")));
    store.steer(number, OperationOrder::Skip(0)).unwrap();
    let mut operations = store.world.state.operations().iter();
    assert!(operations.all(|(_, it)| it.progress.excluded.is_empty()));
}

#[test]
fn excluded_node_counts_again_once_a_step_takes_it() {
    let mut store = Store::new();
    store.set_health(0, NodeHealth::Failing("refused".into()));
    let mut twice = plan(vec![
        vec![restart("n1")],
        vec![restart("n1"), restart("n2")],
    ]);
    (twice.limits.tries, twice.limits.failures) = (1, 1);
    let number = store.start(twice);
    store.fail();
    store.steer(number, OperationOrder::Skip(0)).unwrap();
    store.fail();
    assert_eq!(
        store.phases(number)[1..],
        [StepPhase::Failed, StepPhase::Waiting]
    );
}

#[test]
fn restored_operation_can_only_be_cancelled() {
    let mut store = Store::new();
    let number = store.roll();
    let (ttl_ms_longest, drift) = (0, DriftBound::default());
    let known = store.world.state.operations().ordered_at();
    let state = (store.world.state.clone()).restored(&crate::Restore {
        ttl_ms_longest,
        drift,
    });
    store.world.adopt(state);
    assert!(store.world.state.operations().ordered_at() > known);
    for order in [
        OperationOrder::Resume,
        OperationOrder::Retry,
        OperationOrder::Abort,
    ] {
        store.steer(number, order).unwrap_err();
    }
    store.command(OperationCommand::Cancel(number)).unwrap();
    assert!(store.is_over(number));
}

#[test]
fn last_contender_is_not_taken_while_the_others_are_down_outside_its_operation() {
    let mut store = Store::new();
    store.world.expire(&store.nodes[..2]);
    let on = StepPlace::Node(node("n3"));
    let number = store.start(plan(vec![vec![step(
        on,
        "restart",
        StepCondition::Nothing,
    )]]));
    assert_eq!(store.phases(number), [StepPhase::Waiting]);
    for name in ["n1", "n2"] {
        store.command(OperationCommand::Forget(node(name))).unwrap();
    }
    assert_eq!(store.finish(), 0);
}

#[test]
fn work_inside_a_process_needs_a_sign_of_life_too() {
    let on_leader = step(
        StepPlace::Leader(group("a")),
        "restart",
        StepCondition::Nothing,
    );
    let follows = StepCondition::Follows(group("a"));
    for planned in [
        on_leader,
        step(StepPlace::Node(node("n1")), "restart", follows),
    ] {
        for has_health in [false, true] {
            let mut store = Store::new();
            store.world.silent.push(store.nodes[0].id);
            if has_health {
                store.set_health(0, NodeHealth::Passing);
            }
            let number = store.start(plan(vec![vec![planned.clone()]]));
            store.finish();
            assert_eq!(store.is_over(number), has_health);
        }
    }
}

#[test]
fn old_leader_counts_while_its_command_is_stopped() {
    let mut store = Store::new();
    let on = StepPlace::Leader(group("a"));
    store.start(plan(vec![vec![step(
        on,
        "restart",
        StepCondition::Nothing,
    )]]));
    let (group, to, mode) = (group("a"), None, TransferMode::Handover);
    store
        .world
        .apply(Command::Transfer { group, to, mode })
        .unwrap();
    store.hand_over();
    assert_eq!(store.orders(), []);
    store.world.advance(12_500);
    assert_ne!(store.order().0, store.agents[0]);
}

#[test]
fn health_that_arrives_late_does_not_replace_newer_health() {
    let mut store = Store::new();
    for seq in [1, 3] {
        store.offer_health(2, NodeHealth::Failing("down".into()), seq);
    }
    store.offer_health(2, NodeHealth::Passing, 2);
    assert!(
        store
            .world
            .state
            .nodes()
            .outage_of(&node(NODES[2]))
            .is_some()
    );
    store.offer_health(2, NodeHealth::Passing, 4);
    assert_eq!(store.world.state.nodes().outage_of(&node(NODES[2])), None);
}

#[test]
fn contender_that_was_forgotten_can_still_be_excluded() {
    let mut store = Store::new();
    let on_leader = step(
        StepPlace::Leader(group("a")),
        "expand",
        StepCondition::Nothing,
    );
    let number = store.start(plan(vec![vec![on_leader]]));
    store.world.expire(&store.agents[2..]);
    store.command(OperationCommand::Forget(node("n3"))).unwrap();
    store
        .command(OperationCommand::Exclude(number, node("n3")))
        .unwrap();
}

#[test]
fn compaction_and_restart_in_one_plan_leave_a_contender() {
    let mut store = Store::new();
    store.world.expire(&store.nodes[2..]);
    let on = |name, after| step(StepPlace::Node(node(name)), "restart", after);
    let mut both = plan(vec![vec![
        on("n2", StepCondition::Follows(group("a"))),
        on("n1", StepCondition::Nothing),
    ]]);
    both.limits.at_once = 2;
    let number = store.start(both);
    assert_eq!(store.order().1.step, 0);
    assert!(store.waits(number, 1).contains("no other contender"));
}

#[test]
fn node_stays_drained_while_its_handover_leaves_a_follower_unhealthy() {
    let mut store = Store::new();
    let number = store.roll();
    store.world.plans = false;
    store.hand_over();
    store.world.plans = true;
    store.offer_health(2, NodeHealth::Failing("syncs".into()), 1);
    assert_eq!(store.admission("n1"), NodeAdmission::Draining);
    assert!(store.waits(number, 0).contains("health command fails"));
    store.offer_health(2, NodeHealth::Passing, 2);
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn handovers_that_never_lead_to_an_order_are_no_progress() {
    let mut store = Store::new();
    let number = store.start(plan(vec![vec![restart("n1")]]));
    for round in 1..=11 {
        store.world.plans = false;
        store.hand_over();
        for at in [1, 2] {
            store.offer_health(at, NodeHealth::Failing("syncs".into()), 2 * round);
        }
        store.world.plans = true;
        store.world.follow_plans();
        let (group, to, mode) = (group("a"), Some(node("n1")), TransferMode::Handover);
        done(&store.world.apply(Command::Transfer { group, to, mode }));
        store.hand_over();
        store.world.advance(60_000);
        for at in [1, 2] {
            store.offer_health(at, NodeHealth::Passing, 2 * round + 1);
        }
    }
    assert!(store.paused(number).unwrap().contains("no progress"));
}

#[test]
fn unhealthy_node_gets_no_leadership_until_it_recovers() {
    let mut store = Store::new();
    store.offer_health(1, NodeHealth::Failing("down".into()), 1);
    let spec = quorate_types::ContenderSpec {
        priority: 9,
        ..Default::default()
    };
    let (session, groups) = (store.nodes[1], vec![(group("a"), spec)]);
    done(&store.world.apply(Command::Contend { session, groups }));
    store.start(plan(vec![vec![restart("n1")]]));
    for _ in 0..2 {
        store.hand_over();
        store.world.advance(60_000);
    }
    for name in ["a", "b", "c"] {
        store.world.check(name, Phase::Active, Some(store.nodes[2]));
    }
    store.offer_health(1, NodeHealth::Passing, 2);
    store.hand_over();
    store.world.check("a", Phase::Active, Some(store.nodes[1]));
}

#[test]
fn health_does_not_free_the_node_of_a_command_that_may_yet_take_effect() {
    let mut store = Store::new();
    store.set_health(0, NodeHealth::Passing);
    let mut plan = plan(vec![NODES.map(restart).to_vec()]);
    plan.limits.failures = 1;
    let number = store.start(plan);
    store.hand_over();
    let (session, order) = store.order();
    let end = OperationCommand::EndStep {
        session,
        operation: number,
        step: order.step,
        attempt: order.attempt,
        report: Box::new(StepOutcome::NeedsOperator("the reboot is pending".into()).into()),
    };
    store.command(end).unwrap();
    store.world.advance(60_000);
    assert_eq!(store.phases(number)[1], StepPhase::Waiting);
    store.steer(number, OperationOrder::Skip(0)).unwrap();
    assert_eq!(store.finish(), 1);
}

#[test]
fn node_of_an_aborted_command_counts_for_a_while_although_its_undo_is_done() {
    let mut store = Store::new();
    let number = store.roll();
    assert_eq!(store.finish(), 0);
    store.hand_over();
    store.steer(number, OperationOrder::Abort).unwrap();
    assert_eq!(store.finish(), 1);
    store.world.advance(5_000);
    assert_eq!(
        store.phases(number)[..2],
        [StepPhase::Waiting, StepPhase::Undone]
    );
    store.world.advance(60_000);
    assert_eq!(store.finish(), 0);
}

#[test]
fn leader_is_not_restarted_while_the_other_contenders_cool_down() {
    let mut store = Store::new();
    let spec = GroupSpec {
        cooldown_ms: 30_000,
        cooldown_max_ms: 60_000,
        ..plain()
    };
    store.world.create("g", spec);
    for at in [1, 0] {
        store.world.contend(store.nodes[at], "g");
    }
    store.restart_service(1);
    store.world.silent.clear();
    store.world.contend(store.nodes[1], "g");
    let on = StepPlace::Node(node("n1"));
    store.start(plan(vec![vec![step(
        on,
        "restart",
        StepCondition::Nothing,
    )]]));
    let cooled_at = store.world.group("g").cooldowns[0].until;
    store.world.advance(29_000);
    assert_eq!(
        (store.orders(), store.world.plan().wake_at),
        (vec![], Some(cooled_at))
    );
    store.world.advance(1_000);
    assert_eq!(store.orders().len(), 1);
}
