//! A step closes its node to elections, but leaves no group vacant for that.

use quorate_types::{GroupSpec, NodeHealth, OverduePolicy, Position, Report, TransferMode};

use super::*;

fn ready() -> Report {
    Report::Ready {
        position: Position(0),
    }
}

impl Store {
    /// A step on n1, which does not come back by itself.
    fn with_step(after: StepCondition, tries: u32) -> (Self, OperationNumber) {
        let mut store = Self::new();
        store.world.silent.push(store.nodes[0].id);
        let on = StepPlace::Node(node("n1"));
        let mut plan = plan(vec![vec![step(on, "restart", after)]]);
        plan.limits.tries = tries;
        let number = store.start(plan);
        store.hand_over();
        (store, number)
    }

    /// n1 leads the group `r`, for which contenders prepare. n2 follows.
    fn with_readiness() -> Self {
        let mut store = Self::new();
        let spec = GroupSpec {
            readiness: true,
            cooldown_ms: 5_000,
            cooldown_max_ms: 60_000,
            ..plain()
        };
        store.world.create("r", spec);
        let [first, second] = [store.nodes[0], store.nodes[1]];
        store.world.contend(first, "r");
        store.world.report(first, "r", ready()).unwrap();
        store.world.contend(second, "r");
        store
    }

    fn check_leader(&mut self, session: SessionKey) {
        self.world.check("a", Phase::Active, Some(session));
    }
}

#[test]
fn drained_node_leads_once_it_is_seen_to_be_well_and_only_until_another_can() {
    for tries in [3, 1] {
        let (mut store, _) = Store::with_step(StepCondition::Drained, tries);
        store.world.expire(&store.nodes[1..]);
        let stays_vacant = |store: &mut Store| {
            store.world.advance(60_000);
            store.world.check("a", Phase::Vacant, None);
        };
        store.set_health(0, NodeHealth::Passing);
        stays_vacant(&mut store);
        store.fail();
        // The command may have killed the process that has the session.
        stays_vacant(&mut store);
        store.set_health(0, NodeHealth::Failing("empty".into()));
        store.world.silent.clear();
        stays_vacant(&mut store);
        store.set_health(0, NodeHealth::Passing);
        store.world.advance(1_000);
        store.check_leader(store.nodes[0]);
        assert_eq!(store.orders(), []);
        let back = store.world.open("n2");
        store.world.contend(back, "a");
        store.hand_over();
        store.check_leader(back);
        store.world.check("b", Phase::Active, Some(store.nodes[0]));
    }
}

#[test]
fn drained_node_that_is_well_goes_before_an_open_one_that_is_not() {
    let (mut store, _) = Store::with_step(StepCondition::Drained, 1);
    store.world.silent.clear();
    store.fail();
    store.set_health(0, NodeHealth::Passing);
    store.world.advance(60_000);
    let ailing = 1 + usize::from(store.world.group("a").holder() == Some(store.nodes[1].id));
    store.set_health(ailing, NodeHealth::Failing("down".into()));
    store.world.expire(&[store.nodes[3 - ailing]]);
    store.world.advance(60_000);
    store.check_leader(store.nodes[0]);
    store.set_health(ailing, NodeHealth::Passing);
    store.world.advance(1_000);
    store.hand_over();
    store.check_leader(store.nodes[ailing]);
}

#[test]
fn node_that_an_operator_has_cordoned_is_no_last_resort() {
    let mut store = Store::new();
    let (node, admission) = (node("n1"), NodeAdmission::Cordoned);
    done(&store.world.apply(Command::AdmitNode { node, admission }));
    store.start(plan(vec![vec![restart("n1")]]));
    store.fail();
    store.set_health(0, NodeHealth::Passing);
    store.world.expire(&store.nodes[1..]);
    store.world.advance(60_000);
    store.world.check("a", Phase::Vacant, None);
}

#[test]
fn compaction_is_stopped_for_a_group_that_has_nobody_else() {
    let (mut store, _) = Store::with_step(StepCondition::Follows(group("a")), 3);
    assert_eq!(store.orders().len(), 1);
    store.world.expire(&store.nodes[1..]);
    store.check_leader(store.nodes[0]);
    assert_eq!(store.orders(), []);
}

#[test]
fn higher_priority_waits_until_its_process_is_known_to_have_survived_a_compaction() {
    for result in [StepResult::Done, StepResult::Failed("no".into())] {
        let (mut store, _) = Store::with_step(StepCondition::Follows(group("a")), 1);
        store.world.contend_at(store.nodes[0], "a", 9);
        store.report(&store.order(), result).unwrap();
        store.world.advance(5_000);
        assert_eq!(store.world.group("a").phase, Phase::Active);
        store.world.silent.clear();
        store.world.advance(5_000);
        store.hand_over();
        store.check_leader(store.nodes[0]);
    }
}

#[test]
fn step_waits_for_a_successor_to_prepare_and_its_node_leads_again_if_none_does() {
    let mut store = Store::with_readiness();
    let [first, second] = [store.nodes[0], store.nodes[1]];
    let number = store.start(plan(vec![vec![restart("n1")]]));
    let released = Report::Released { position: None };
    store.world.report(first, "r", released).unwrap();
    store.hand_over();
    store.world.check("r", Phase::Preparing, Some(second));
    assert_eq!(store.orders(), []);
    store.world.report(second, "r", Report::Failed).unwrap();
    store.world.check("r", Phase::Preparing, Some(first));
    store.world.report(first, "r", ready()).unwrap();
    store.steer(number, OperationOrder::Pause).unwrap();
    store.world.advance(600_000);
    store.world.check("r", Phase::Active, Some(first));
    assert_eq!(store.orders(), []);
}

#[test]
fn step_spares_the_last_leader_of_a_group_in_which_nobody_has_prepared() {
    let mut store = Store::with_readiness();
    let [first, second] = [store.nodes[0], store.nodes[1]];
    store.start(plan(vec![vec![restart("n1")]]));
    store.world.release(first, "r", None);
    store.hand_over();
    for session in [second, first] {
        store.world.report(session, "r", Report::Failed).unwrap();
    }
    assert_eq!(store.orders(), []);
}

#[test]
fn health_of_an_agent_that_is_away_makes_neither_a_last_resort_nor_a_successor() {
    let (mut store, _) = Store::with_step(StepCondition::Drained, 1);
    store.world.silent.clear();
    (0..3).for_each(|at| store.set_health(at, NodeHealth::Passing));
    store.fail();
    store.world.advance(60_000);
    store.world.expire(&store.agents);
    store.world.expire(&store.nodes[1..]);
    store.world.check("a", Phase::Vacant, None);
    store.agents[0] = store.world.open_client();
    store.set_health(0, NodeHealth::Passing);
    store.world.advance(1_000);
    let back = store.world.open("n2");
    store.world.contend(back, "a");
    store.world.advance(600_000);
    store.check_leader(store.nodes[0]);
}

#[test]
fn step_hands_over_to_no_unhealthy_node_even_if_its_own_is_unhealthy() {
    let mut store = Store::new();
    (0..3).for_each(|at| store.set_health(at, NodeHealth::Failing("empty".into())));
    let mut plan = plan(vec![vec![restart("n1")]]);
    (plan.limits.at_once, plan.limits.may_strand) = (3, true);
    let number = store.start(plan);
    store.check_leader(store.nodes[0]);
    assert!(store.waits(number, 0).contains("is known to be healthy"));
}

#[test]
fn leader_returns_if_its_successors_fail_while_it_stops_whatever_becomes_of_the_step() {
    let admissions = [
        NodeAdmission::Open,
        NodeAdmission::Cordoned,
        NodeAdmission::Draining,
    ];
    let conditions = [StepCondition::Drained, StepCondition::Follows(group("a"))];
    let orders = [
        OperationOrder::Resume,
        OperationOrder::Pause,
        OperationOrder::Abort,
    ];
    for (admission, after) in admissions
        .iter()
        .flat_map(|it| conditions.clone().map(|after| (*it, after)))
    {
        for (order, is_killed) in orders.iter().flat_map(|it| [(*it, false), (*it, true)]) {
            let mut store = Store::new();
            let on = StepPlace::Node(node("n1"));
            done(&store.world.apply(Command::AdmitNode {
                node: node("n1"),
                admission,
            }));
            let number = store.start(plan(vec![vec![step(on, "restart", after.clone())]]));
            store
                .world
                .check("a", Phase::Draining, Some(store.nodes[0]));
            (1..3).for_each(|at| store.set_health(at, NodeHealth::Failing("down".into())));
            if is_killed {
                store.world.expire(&store.nodes[1..]);
            }
            store.steer(number, order).unwrap();
            store.world.release(store.nodes[0], "a", None);
            store.world.advance(5_000);
            store.check_leader(store.nodes[0]);
        }
    }
}

#[test]
fn leader_that_released_goes_before_unhealthy_nodes_even_if_it_is_one() {
    for first in [0, 1] {
        let mut store = Store::new();
        (first..3).for_each(|at| store.set_health(at, NodeHealth::Failing("empty".into())));
        store.world.release(store.nodes[0], "a", None);
        store.check_leader(store.nodes[0]);
    }
}

#[test]
fn neither_a_priority_nor_a_drain_moves_a_group_to_an_unhealthy_node() {
    for is_drain in [false, true] {
        let mut store = Store::new();
        if is_drain {
            let (node, admission) = (node("n1"), NodeAdmission::Draining);
            store
                .world
                .apply(Command::AdmitNode { node, admission })
                .unwrap();
        } else {
            store.world.contend_at(store.nodes[1], "a", 9);
            store.world.advance(5_000);
        }
        store
            .world
            .check("a", Phase::Draining, Some(store.nodes[0]));
        (1..3).for_each(|at| store.set_health(at, NodeHealth::Failing("empty".into())));
        store.world.release(store.nodes[0], "a", None);
        store.set_health(0, NodeHealth::Failing("slow".into()));
        store.world.advance(60_000);
        store.check_leader(store.nodes[0]);
        store.set_health(1, NodeHealth::Passing);
        store.world.advance(5_000);
        store.hand_over();
        store.check_leader(store.nodes[1]);
    }
}

#[test]
fn session_that_a_step_may_have_killed_stays_in_doubt_after_the_operation() {
    let (mut store, number) = Store::with_step(StepCondition::Drained, 1);
    store.world.contend_at(store.nodes[0], "a", 9);
    store.fail();
    store.steer(number, OperationOrder::Skip(0)).unwrap();
    store.world.advance(5_000);
    assert_eq!(store.world.group("a").phase, Phase::Active);
    store.world.silent.clear();
    store.world.advance(5_000);
    store.hand_over();
    store.check_leader(store.nodes[0]);
}

#[test]
fn leader_that_withdraws_leaves_the_group_to_a_healthy_last_resort() {
    let mut store = Store::new();
    store.set_health(2, NodeHealth::Passing);
    let mut once = plan(vec![vec![restart("n3")]]);
    once.limits.tries = 1;
    store.start(once);
    store.fail();
    store.world.advance(60_000);
    store.set_health(1, NodeHealth::Failing("empty".into()));
    let (session, groups) = (store.nodes[0], vec![group("a")]);
    store
        .world
        .apply(Command::Withdraw { session, groups })
        .unwrap();
    store.world.release(session, "a", None);
    store.check_leader(store.nodes[2]);
}

#[test]
fn drained_leader_returns_although_it_was_overdue_or_has_no_agent() {
    for is_overdue in [true, false] {
        let mut store = Store::new();
        let spec = GroupSpec {
            handover_overdue: OverduePolicy::Revoke,
            ..plain()
        };
        let deadline_ms = spec.handover_deadline_ms;
        store.world.create("g", spec);
        for session in store.nodes.clone() {
            store.world.contend(session, "g");
        }
        if !is_overdue {
            store.world.expire(&store.agents[..1]);
            store.command(OperationCommand::Forget(node("n1"))).unwrap();
        }
        let (node, admission) = (node("n1"), NodeAdmission::Draining);
        store
            .world
            .apply(Command::AdmitNode { node, admission })
            .unwrap();
        (1..3).for_each(|at| store.set_health(at, NodeHealth::Failing("empty".into())));
        if is_overdue {
            store.world.advance(deadline_ms);
            store
                .world
                .check("g", Phase::Revoking, Some(store.nodes[0]));
        }
        store.world.release(store.nodes[0], "g", None);
        store.world.check("g", Phase::Active, Some(store.nodes[0]));
    }
}

#[test]
fn handover_waits_for_a_health_check_that_began_after_the_successors_restart() {
    let mut store = Store::new();
    store.set_health(1, NodeHealth::Passing);
    store.world.expire(&store.nodes[1..]);
    let restarted = store.world.open("n2");
    store.world.contend(restarted, "a");
    store.transfer("a", TransferMode::Handover);
    // A check that was under way during the restart.
    store.set_health(1, NodeHealth::Passing);
    store.world.advance(60_000);
    store.check_leader(store.nodes[0]);
    store.nodes[1] = restarted;
    store.set_health(1, NodeHealth::Passing);
    store.hand_over();
    store.check_leader(restarted);
}

#[test]
fn leader_returns_if_the_successor_of_its_step_restarts_while_it_stops() {
    for health in [NodeHealth::Passing, NodeHealth::Unchecked] {
        let mut store = Store::new();
        store.set_health(1, health);
        store.world.expire(&store.nodes[2..]);
        store.start(plan(vec![vec![restart("n1")]]));
        assert_eq!(store.world.group("a").phase, Phase::Draining);
        store.world.expire(&store.nodes[1..2]);
        let restarted = store.world.open("n2");
        store.world.contend(restarted, "a");
        store.world.release(store.nodes[0], "a", None);
        store.check_leader(store.nodes[0]);
    }
}

impl Store {
    fn transfer_to(&mut self, name: &str, mode: TransferMode) -> Outcome {
        let (group, to) = (group("a"), Some(node(name)));
        self.world.apply(Command::Transfer { group, to, mode })
    }
}

#[test]
fn named_successor_that_restarts_must_pass_its_health_check_like_any_other() {
    let mut store = Store::new();
    store.set_health(1, NodeHealth::Passing);
    store.world.expire(&store.nodes[2..]);
    done(&store.transfer_to("n2", TransferMode::Handover));
    store.world.expire(&store.nodes[1..2]);
    let restarted = store.world.open("n2");
    store.world.contend(restarted, "a");
    store.world.advance(60_000);
    store.check_leader(store.nodes[0]);
    store.nodes[1] = restarted;
    store.set_health(1, NodeHealth::Passing);
    store.hand_over();
    store.check_leader(restarted);
}

#[test]
fn transfer_to_an_unhealthy_node_is_refused_until_its_health_command_is_gone() {
    let mut store = Store::new();
    store.set_health(1, NodeHealth::Failing("empty".into()));
    for mode in [TransferMode::Handover, TransferMode::Force] {
        let outcome = store.transfer_to("n2", mode);
        assert!(matches!(outcome, Err(Rejection::NotEligible { .. })));
    }
    store.set_health(1, NodeHealth::Unchecked);
    done(&store.transfer_to("n2", TransferMode::Handover));
    store.hand_over();
    store.check_leader(store.nodes[1]);
}

#[test]
fn node_that_prepares_is_not_left_for_an_unhealthy_one() {
    let drain = Command::AdmitNode {
        node: node("n2"),
        admission: NodeAdmission::Draining,
    };
    let transfer = Command::Transfer {
        group: group("r"),
        to: None,
        mode: TransferMode::Handover,
    };
    for orders in [vec![drain.clone()], vec![drain, transfer]] {
        let mut store = Store::with_readiness();
        let [second, third] = [store.nodes[1], store.nodes[2]];
        store.world.contend(third, "r");
        store.set_health(2, NodeHealth::Failing("empty".into()));
        store.world.expire(&store.nodes[..1]);
        for order in orders {
            done(&store.world.apply(order));
            store.world.check("r", Phase::Preparing, Some(second));
        }
        store.world.report_done(second, "r", ready());
        store.world.advance(60_000);
        store.world.check("r", Phase::Active, Some(second));
        store.set_health(2, NodeHealth::Passing);
        store.world.advance(1_000);
        store.world.release(second, "r", None);
        store.world.check("r", Phase::Preparing, Some(third));
    }
}

fn transfer_r(to: Option<&str>) -> Command {
    Command::Transfer {
        group: group("r"),
        to: to.map(node),
        mode: TransferMode::Handover,
    }
}

#[test]
fn node_that_prepares_is_not_left_for_nobody() {
    for admission in [NodeAdmission::Cordoned, NodeAdmission::Draining] {
        let mut store = Store::with_readiness();
        let second = store.nodes[1];
        store.world.expire(&store.nodes[..1]);
        let node = node("n2");
        done(&store.world.apply(Command::AdmitNode { node, admission }));
        done(&store.world.apply(transfer_r(None)));
        store.world.report_done(second, "r", ready());
        store.world.check("r", Phase::Active, Some(second));
    }
}

#[test]
fn leader_returns_and_serves_after_two_successors_have_failed_to_prepare() {
    let drain = Command::AdmitNode {
        node: node("n1"),
        admission: NodeAdmission::Draining,
    };
    for order in [drain, transfer_r(None)] {
        let mut store = Store::with_readiness();
        let first = store.nodes[0];
        store.world.contend(store.nodes[2], "r");
        done(&store.world.apply(order));
        store.world.release(first, "r", None);
        let deadline = store.world.group("r").spec.prepare_deadline_ms;
        assert!(deadline > store.world.group("r").spec.cooldown_ms);
        for _ in 0..2 {
            assert_ne!(store.world.group("r").holder(), Some(first.id));
            store.world.advance(deadline);
        }
        store.world.report_done(first, "r", ready());
        store.world.advance(54_000);
        store.world.check("r", Phase::Active, Some(first));
        store.world.advance(2_000);
        store.world.check("r", Phase::Draining, Some(first));
    }
}

#[test]
fn transfer_lapses_when_the_node_that_it_names_fails_to_prepare() {
    let mut store = Store::with_readiness();
    let [first, second] = [store.nodes[0], store.nodes[1]];
    done(&store.world.apply(transfer_r(Some("n2"))));
    store.world.release(first, "r", None);
    store.world.report_done(second, "r", Report::Failed);
    store.world.report_done(first, "r", ready());
    store.world.advance(600_000);
    store.world.check("r", Phase::Active, Some(first));
}

#[test]
fn empty_leader_does_not_return_ahead_of_a_successor_that_was_only_slow() {
    let mut store = Store::with_readiness();
    let first = store.nodes[0];
    store.world.contend(store.nodes[2], "r");
    done(&store.world.apply(transfer_r(None)));
    store.world.release(first, "r", None);
    store.set_health(0, NodeHealth::Failing("empty".into()));
    for _ in 0..4 {
        store
            .world
            .advance(store.world.group("r").spec.prepare_deadline_ms);
        assert_ne!(store.world.group("r").holder(), Some(first.id));
    }
}

#[test]
fn empty_leader_waits_for_a_successor_that_cools_down() {
    let mut store = Store::with_readiness();
    let [first, second] = [store.nodes[0], store.nodes[1]];
    done(&store.world.apply(transfer_r(None)));
    store.world.release(first, "r", None);
    store.set_health(0, NodeHealth::Failing("empty".into()));
    store.world.report_done(second, "r", Report::Failed);
    store.world.check("r", Phase::Vacant, None);
    store.world.advance(5_000);
    store.world.check("r", Phase::Preparing, Some(second));
}

#[test]
fn successor_that_exits_while_it_prepares_has_failed() {
    let mut store = Store::with_readiness();
    let [first, session] = [store.nodes[0], store.nodes[1]];
    done(&store.world.apply(transfer_r(None)));
    store.world.release(first, "r", None);
    done(&store.world.apply(Command::CloseSession { session }));
    store.world.report_done(first, "r", ready());
    let again = store.world.open("n2");
    store.world.contend(again, "r");
    store.world.advance(30_000);
    store.world.check("r", Phase::Active, Some(first));
}

#[test]
fn unhealthy_node_is_not_elected_while_a_healthy_one_cools_down() {
    let mut store = Store::with_readiness();
    let second = store.nodes[1];
    store.world.contend(store.nodes[2], "r");
    store.set_health(2, NodeHealth::Failing("empty".into()));
    store.world.expire(&store.nodes[..1]);
    store.world.report_done(second, "r", Report::Failed);
    store.world.check("r", Phase::Vacant, None);
    store.world.advance(5_000);
    store.world.check("r", Phase::Preparing, Some(second));
}
