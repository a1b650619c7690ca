//! Plans that are late or wrong.

use quorate_types::Report;

use super::*;
use crate::{OperationAction, OperationActionKind as Kind, OperationCommand};

impl Store {
    fn takes(&mut self, kind: Kind) -> bool {
        let action = OperationAction {
            operation: OperationNumber(1),
            undoes: false,
            kind,
        };
        let outcome = self
            .world
            .apply(Command::Operations(OperationCommand::Planned(vec![action])));
        matches!(outcome.unwrap(), Reply::Moving { moves: 1, .. })
    }
}

#[test]
fn actions_that_break_the_order_or_the_budget_are_skipped() {
    let mut store = Store::new();
    store.world.plans = false;
    let mut rolling = plan(vec![
        vec![restart("n1"), restart("n2")],
        vec![restart("n3")],
    ]);
    rolling.limits.tries = 1;
    let number = store.start(rolling);
    for kind in [
        Kind::Begin(2),
        Kind::Begin(3),
        Kind::Order(0),
        Kind::Finish(0),
        Kind::HandOver(0),
        Kind::Pause,
        Kind::End,
    ] {
        assert!(!store.takes(kind), "{kind:?}");
    }
    assert!(store.takes(Kind::Begin(0)));
    assert!(!store.takes(Kind::Begin(1)), "one node at a time");
    assert!(!store.takes(Kind::Order(0)), "the node still leads");
    store.hand_over();
    assert!(store.takes(Kind::Order(0)));
    store
        .report(&store.order(), StepResult::Failed("no".into()))
        .unwrap();
    assert!(!store.takes(Kind::Begin(1)), "it is about to pause");
    store.steer(number, OperationOrder::Abort).unwrap();
    assert!(!store.takes(Kind::Begin(0)), "planned before the abort");
}

#[test]
fn report_of_a_deposed_leader_is_refused_before_any_plan() {
    let mut store = Store::new();
    store.start(plan(vec![vec![step(
        StepPlace::Leader(group("a")),
        "expand",
        StepCondition::Nothing,
    )]]));
    let order = store.order();
    store.world.plans = false;
    store.world.expire(&store.nodes[..1]);
    let stale = store.report(&order, StepResult::Done);
    assert!(matches!(stale, Err(Rejection::StaleStep { .. })));
}

#[test]
fn declined_handover_for_a_step_is_asked_for_again_later() {
    let mut store = Store::new();
    store.start(plan(vec![vec![step(
        StepPlace::Node(node("n1")),
        "expand",
        StepCondition::Follows(group("a")),
    )]]));
    store
        .world
        .report_done(store.nodes[0], "a", Report::Declined);
    store.world.check("a", Phase::Active, Some(store.nodes[0]));
    let due = store.world.plan().wake_at.unwrap();
    store.world.advance(due.ms_since(store.world.now));
    store.hand_over();
    assert_eq!(store.order().0, store.agents[0]);
}

#[test]
fn plan_with_too_many_stages_or_too_long_names_is_refused() {
    let mut store = Store::new();
    let mut plans = [(); 3].map(|()| plan(vec![vec![restart("n1")]]));
    plans[0].stages.resize(10_001, OperationStage::default());
    plans[1].stages[0].name = "x".repeat(1_025);
    plans[2].title = "x".repeat(1_025);
    for plan in plans {
        assert!(store.world.apply(Command::StartOperation { plan }).is_err());
    }
}

#[test]
fn cancelled_undo_says_which_steps_are_left_in_effect() {
    let mut store = Store::new();
    let number = store.start(plan(vec![vec![restart("n1")], vec![restart("n2")]]));
    store.hand_over();
    store.order();
    store.steer(number, OperationOrder::Abort).unwrap();
    for _ in 0..2 {
        let _ = store.command(OperationCommand::Cancel(number));
        assert!(store.steer(number, OperationOrder::Abort).is_err());
    }
    assert_eq!(store.phases(number), [StepPhase::Skipped; 2]);
    let said = store
        .world
        .state
        .operation_reader()
        .steps_wait_for(number, Default::default());
    assert!(said[0].as_ref().unwrap().contains("may not be undone"));
    assert_eq!(said[1], None);
}
