//! Roll calls and probation.

use quorate_types::{NodeHealth, OperationPacing};

use super::*;

impl Store {
    /// With agents that check their nodes' health, and answer roll calls when a test says so.
    fn with_checks() -> Self {
        let mut store = Self::at_level(4);
        store.check_all();
        store
    }

    fn check(&mut self, at: usize, health: NodeHealth) {
        let session = self.agents[at];
        let offer = OperationCommand::Offer {
            session,
            node: node(NODES[at]),
            labels: [].into(),
            commands: ["restart".to_owned()].into(),
            health,
            service_start: self.world.state.operation_reader().check_due(session.id),
            seq: 0,
        };
        self.command(offer).unwrap();
    }

    fn check_all(&mut self) {
        (0..3).for_each(|at| self.check(at, NodeHealth::Passing));
    }

    /// Answers both roll calls of a step, and hands over between them.
    fn clear(&mut self) {
        self.check_all();
        self.hand_over();
        self.check_all();
    }

    fn roll_with(&mut self, settle_ms: u64, at_once: u32) -> OperationNumber {
        let mut pacing = OperationPacing::default();
        pacing.settle_ms = settle_ms;
        let mut plan = plan(NODES.map(|name| vec![restart(name)]).to_vec());
        plan.limits.at_once = at_once;
        match self.command(OperationCommand::start(plan, pacing)) {
            Ok(Reply::OperationStarted { number, .. }) => number,
            other => panic!("{other:?}"),
        }
    }

    fn is_draining(&self, name: &str) -> bool {
        self.world.state.node(&node(name)).unwrap().admission == NodeAdmission::Draining
    }
}

#[test]
fn a_step_asks_the_others_before_its_handover_and_again_before_its_command() {
    let mut store = Store::with_checks();
    let number = store.roll_with(0, 1);
    store.check(1, NodeHealth::Passing);
    assert!(
        store
            .waits(number, 0)
            .contains(r#""n3" before the handover"#)
    );
    assert!(!store.is_draining("n1"));
    store.check(2, NodeHealth::Passing);
    assert!(store.is_draining("n1"));
    store.hand_over();
    store.check(1, NodeHealth::Passing);
    assert!(
        store
            .waits(number, 0)
            .contains(r#""n3" before the command"#)
    );
    assert_eq!(store.orders(), []);
    store.check(2, NodeHealth::Passing);
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn answers_lapse_while_a_step_waits_for_an_unhealthy_node() {
    let mut store = Store::with_checks();
    let number = store.roll_with(0, 1);
    store.check_all();
    store.hand_over();
    store.check(1, NodeHealth::Passing);
    store.check(2, NodeHealth::Failing("lags".into()));
    store.check(2, NodeHealth::Passing);
    assert!(store.waits(number, 0).contains(r#""n2" and "n3""#));
}

#[test]
fn an_agent_that_offers_once_answers_by_its_keep_alives_and_those_of_its_service() {
    for is_agent in [true, false] {
        let mut store = Store::at_level(4);
        let dead = if is_agent {
            store.agents[2]
        } else {
            store.nodes[2]
        };
        store.world.silent.push(dead.id);
        let number = store.roll_with(0, 1);
        assert!(store.waits(number, 0).contains(r#"from "n3""#));
        store.world.silent.clear();
        store.world.advance(1_000);
        assert_eq!(store.finish(), 0);
    }
}

#[test]
fn a_node_that_stays_silent_pauses_the_operation_and_frees_the_steps_node() {
    let mut store = Store::with_checks();
    let number = store.roll_with(0, 1);
    store.world.advance(600_000);
    assert!(store.paused(number).is_some());
    assert_eq!(store.phases(number)[0], StepPhase::Waiting);
}

#[test]
fn the_first_two_nodes_and_one_that_fails_have_to_stay_well() {
    let mut store = Store::with_checks();
    // The budget has room for a crashed node, so only its probation holds the next step.
    let number = store.roll_with(30_000, 2);
    store.clear();
    store.finish();
    store.world.advance(20_000);
    assert!(store.waits(number, 1).contains("stay well for 10 s"));
    store.check(0, NodeHealth::Failing("crashed".into()));
    store.world.advance(60_000);
    assert!(store.waits(number, 1).contains("has to be well"));
    store.check(0, NodeHealth::Passing);
    assert!(store.waits(number, 1).contains("stay well for 30 s"));
    store.world.advance(30_000);
    store.clear();
    assert_eq!(store.finish(), 1);
    assert!(store.waits(number, 2).contains("stay well for 30 s"));
    store.world.advance(30_000);
    store.clear();
    assert_eq!(store.finish(), 2);
    assert!(store.is_over(number));
}

#[test]
fn an_undo_waits_for_no_probation() {
    let mut store = Store::with_checks();
    let number = store.roll_with(30_000, 1);
    store.clear();
    store.finish();
    store.world.advance(30_000);
    store.clear();
    store.finish();
    store.check(0, NodeHealth::Failing("crashed".into()));
    store.steer(number, OperationOrder::Abort).unwrap();
    store.clear();
    assert!(store.order().1.undoes);
}

#[test]
fn a_node_that_a_roll_call_finds_unhealthy_gets_its_own_step_first() {
    for after in [StepCondition::Drained, StepCondition::Nothing] {
        let mut store = Store::with_checks();
        let on = |name| step(StepPlace::Node(node(name)), "restart", after.clone());
        let number = store.start(plan(vec![NODES.map(on).to_vec()]));
        store.check(2, NodeHealth::Failing("down".into()));
        let phases = store.phases(number);
        assert_eq!(
            (phases[0], phases[2]),
            (StepPhase::Waiting, StepPhase::Clearing)
        );
    }
}
