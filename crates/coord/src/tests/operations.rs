//! Operations: limits, failures, agents that go away, and undoing.

mod availability;
mod handovers;
mod last_resort;
mod pacing;
mod plans;
mod safeguards;
mod sickness;

use std::collections::BTreeSet;

use quorate_types::{
    NodeAdmission, OperationLimits, OperationNumber, OperationOrder, OperationPlan, OperationStage,
    OperationStep, Phase, SessionKey, StepCondition, StepOrder, StepPlace, StepResult,
    TransferMode,
};

use super::random::Lcg;
use super::world::*;
use crate::{Command, OperationCommand, Outcome, Rejection, Reply, StepPhase};

const NODES: [&str; 3] = ["n1", "n2", "n3"];

fn step(on: StepPlace, run: &str, after: StepCondition) -> OperationStep {
    OperationStep {
        on,
        run: run.to_owned(),
        arguments: Vec::new(),
        after,
    }
}

fn restart(node_name: &str) -> OperationStep {
    step(
        StepPlace::Node(node(node_name)),
        "restart",
        StepCondition::Drained,
    )
}

fn plan(stages: Vec<Vec<OperationStep>>) -> OperationPlan {
    let stage = |steps| OperationStage {
        steps,
        ..OperationStage::default()
    };
    OperationPlan {
        title: "test".to_owned(),
        stages: stages.into_iter().map(stage).collect(),
        limits: OperationLimits::default(),
    }
}

/// Nodes that stand in groups, each with an agent beside it.
struct Store {
    world: World,
    nodes: Vec<SessionKey>,
    agents: Vec<SessionKey>,
}

impl Store {
    fn new() -> Self {
        Self::at_level(3)
    }

    fn at_level(level: u32) -> Self {
        let mut world = World::new();
        world.raise(level);
        for name in ["a", "b", "c"] {
            world.create(name, plain());
        }
        let nodes = NODES.map(|name| world.open(name)).to_vec();
        for session in &nodes {
            for name in ["a", "b", "c"] {
                world.contend(*session, name);
            }
        }
        let mut store = Self {
            world,
            nodes,
            agents: Vec::new(),
        };
        for name in NODES {
            let agent = store.agent(name);
            store.agents.push(agent);
        }
        store
    }

    fn agent(&mut self, name: &str) -> SessionKey {
        let session = self.world.open_client();
        let zone = if name == "n3" { "b" } else { "a" };
        let offered = self.world.apply(Command::OfferSteps {
            session,
            node: node(name),
            labels: [("zone".to_owned(), zone.to_owned())].into(),
            commands: ["restart", "expand", "contract"].map(str::to_owned).into(),
        });
        offered.unwrap();
        session
    }

    fn start(&mut self, plan: OperationPlan) -> OperationNumber {
        match self.world.apply(Command::StartOperation { plan }) {
            Ok(Reply::OperationStarted { number, .. }) => number,
            other => panic!("{other:?}"),
        }
    }

    fn steer(&mut self, operation: OperationNumber, order: OperationOrder) -> Outcome {
        let steer = Command::SteerOperation { operation, order };
        self.world.apply(steer)
    }

    fn transfer(&mut self, name: &str, mode: TransferMode) {
        let (group, to) = (group(name), None);
        done(&self.world.apply(Command::Transfer { group, to, mode }));
    }

    /// All orders, each with the agent that has it.
    fn orders(&self) -> Vec<(SessionKey, StepOrder)> {
        let agents = self.agents.iter();
        let orders = agents.flat_map(|agent| {
            let orders = self.world.state.operations().orders_for(agent.id);
            orders.into_iter().map(|order| (*agent, order))
        });
        orders.collect()
    }

    fn order(&self) -> (SessionKey, StepOrder) {
        let mut orders = self.orders();
        assert_eq!(orders.len(), 1, "{orders:?}");
        orders.remove(0)
    }

    fn report(
        &mut self,
        (session, order): &(SessionKey, StepOrder),
        result: StepResult,
    ) -> Outcome {
        self.world.apply(Command::ReportStep {
            session: *session,
            operation: order.operation,
            step: order.step,
            attempt: order.attempt,
            result,
        })
    }

    fn phases(&self, number: OperationNumber) -> Vec<StepPhase> {
        let mut operations = self.world.state.operations().iter();
        let (_, operation) = operations.find(|(found, _)| *found == number).unwrap();
        operation.steps.iter().map(|step| step.phase).collect()
    }

    fn waits(&self, number: OperationNumber, at: usize) -> String {
        let now = (self.world.now, quorate_types::WallTime(self.world.now.0));
        self.world
            .state
            .operation_reader()
            .steps_wait_for(number, now)[at]
            .clone()
            .unwrap()
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "tests read what operators are told"
    )]
    fn paused(&self, number: OperationNumber) -> Option<String> {
        let found = self
            .world
            .state
            .operations()
            .iter()
            .find(|(it, _)| *it == number);
        found
            .unwrap()
            .1
            .paused
            .as_ref()
            .map(quorate_text::Text::render)
    }

    fn command(&mut self, command: OperationCommand) -> Outcome {
        self.world.apply(Command::Operations(command))
    }

    /// Reports the only order as done, and returns its step.
    fn finish(&mut self) -> u32 {
        self.hand_over();
        let found = self.order();
        self.report(&found, StepResult::Done).unwrap();
        found.1.step
    }

    /// Reports the only order as failed, and waits for the retry.
    fn fail(&mut self) {
        self.hand_over();
        self.report(&self.order(), StepResult::Failed("no".into()))
            .unwrap();
        assert_eq!(self.orders(), []);
        self.world.advance(5_000);
    }

    fn is_over(&self, number: OperationNumber) -> bool {
        let mut operations = self.world.state.operations().iter();
        operations.any(|(found, operation)| found == number && operation.is_over)
    }

    /// Has each node release what it is asked to hand over.
    fn hand_over(&mut self) {
        let groups = self.world.state.groups().iter();
        let names: Vec<_> = groups.map(|group| group.key.name.to_string()).collect();
        for name in &names {
            let found = self.world.group(name);
            let holder = found.holder().filter(|_| found.phase == Phase::Draining);
            let session = self.nodes.iter().find(|node| Some(node.id) == holder);
            if let Some(session) = session.copied() {
                self.world.release(session, name, None);
            }
        }
    }
}

#[test]
fn nodes_are_restarted_one_after_the_other_and_lead_nothing_meanwhile() {
    let mut store = Store::new();
    let number = store.start(plan(vec![NODES.map(restart).to_vec()]));
    for (at, name) in NODES.into_iter().enumerate() {
        store.hand_over();
        let found = store.order();
        assert_eq!((found.0, found.1.step), (store.agents[at], at as u32));
        let draining = store.world.state.node(&node(name)).unwrap();
        assert_eq!(
            (draining.load.tenures, draining.admission),
            (0, NodeAdmission::Draining)
        );
        // Its process ends, and its session with it.
        let session = store.nodes[at];
        store
            .world
            .apply(Command::CloseSession { session })
            .unwrap();
        store.report(&found, StepResult::Done).unwrap();
        assert_eq!(store.phases(number)[at], StepPhase::Returning);
        assert!(store.orders().is_empty(), "it is not back yet");
        store.nodes[at] = store.world.open(name);
        for group in ["a", "b", "c"] {
            store.world.contend(store.nodes[at], group);
        }
        assert_eq!(store.phases(number)[at], StepPhase::Done);
        let back = store.world.state.node(&node(name)).unwrap();
        assert_eq!(back.admission, NodeAdmission::Open);
    }
    assert!(store.is_over(number));
}

#[test]
fn the_audit_log_calls_a_step_done_only_once_its_node_is_back() {
    use quorate_record::{Change, Item};
    let mut store = Store::new();
    let change = crate::AccessChange::Record { is_on: true };
    store.world.apply(Command::Access { change }).unwrap();
    let number = store.start(plan(vec![vec![restart("n1"), restart("n2")]]));
    store.world.plans = false;
    // The ends that the last command, and the plans after it, have recorded.
    let ends = |world: &mut World| {
        let mut events = world.events.clone();
        while let Some(command) = world.plan().commands.into_iter().next() {
            world.apply(command).unwrap();
            events.extend(world.events.clone());
        }
        let changes = events.iter().flat_map(|event| match event {
            crate::Event::Recorded { item, .. } => Item::decode(&item.encode()).unwrap().changes,
            _ => Vec::new(),
        });
        let ends = changes.filter_map(|change| match change {
            Change::Step { what, .. } => {
                let (_, end) = what.as_stored().split_once("\"end\":\"")?;
                let undo = if end.contains("true") { "undo " } else { "" };
                Some(format!("{undo}{}", end.split_once('"')?.0))
            }
            _ => None,
        });
        Vec::from_iter(ends)
    };
    for (node_dies, expected) in [(false, &["reported", "done"][..]), (true, &["reported"])] {
        store.hand_over();
        store.world.follow_plans();
        if node_dies {
            store.world.expire(&[store.nodes[1]]);
        }
        store.finish();
        assert_eq!(ends(&mut store.world), expected);
    }
    store.steer(number, OperationOrder::Skip(1)).unwrap();
    assert_eq!(ends(&mut store.world), ["skipped"]);

    let on_leader = step(
        StepPlace::Leader(group("a")),
        "expand",
        StepCondition::Nothing,
    );
    let mut store = Store::new();
    let change = crate::AccessChange::Record { is_on: true };
    store.world.apply(Command::Access { change }).unwrap();
    let number = store.start(plan(vec![vec![on_leader]]));
    store.world.plans = false;
    store.steer(number, OperationOrder::Abort).unwrap();
    assert_eq!(ends(&mut store.world), ["interrupted"]);
    store.world.advance(60_000);
    store.world.follow_plans();
    store.finish();
    assert_eq!(ends(&mut store.world), ["undo reported", "undo undone"]);
}

#[test]
fn a_key_that_ends_with_an_agents_lease_is_deleted_by_its_user_although_a_step_is_interrupted() {
    use crate::AccessChange::{Record, RecordKeys};
    use crate::kv::{KvOp, Put};
    let mut store = Store::new();
    let (prefix, is_on) = ("k".to_owned(), true);
    for change in [Record { is_on }, RecordKeys { prefix, is_on }] {
        store.world.apply(Command::Access { change }).unwrap();
    }
    store.start(plan(vec![vec![restart("n1")]]));
    store.hand_over();
    let (id, caller) = (store.order().0.id.0, None);
    let op = KvOp::Put(Put {
        key: "k".into(),
        lease: id.cast_signed(),
        ..Put::default()
    });
    store.world.apply(Command::Kv { caller, op }).unwrap();
    store.world.plans = false;
    let revoke = Command::RevokeLease { caller: None, id };
    store.world.by("tester", revoke).unwrap();
    let users = store.world.events.iter().filter_map(|event| match event {
        crate::Event::Recorded { item, .. } => {
            Some(quorate_record::Item::decode(&item.encode()).unwrap().by)
        }
        _ => None,
    });
    assert_eq!(
        Vec::from_iter(users.map(String::from)),
        ["tester", "quorate"]
    );
}

#[test]
fn a_step_that_fails_too_often_pauses_the_operation_until_people_decide() {
    let mut store = Store::new();
    let mut two = plan(vec![vec![restart("n1"), restart("n2")]]);
    two.limits.tries = 2;
    let number = store.start(two);
    store.hand_over();
    for attempt in 1..=2 {
        let found = store.order();
        assert_eq!(
            (found.1.attempt, found.1.is_repeated),
            (attempt, attempt > 1)
        );
        store.fail();
    }
    assert_eq!(store.phases(number)[0], StepPhase::Failed);
    assert!(store.orders().is_empty());
    let refused = store.steer(number, OperationOrder::Resume).unwrap_err();
    assert!(refused.to_string().contains("retry, skip"), "{refused}");
    store.steer(number, OperationOrder::Retry).unwrap();
    let found = store.order();
    assert_eq!(found.1.attempt, 3);
    let stale = (
        found.0,
        StepOrder {
            attempt: 2,
            ..found.1.clone()
        },
    );
    let refused = store.report(&stale, StepResult::Done);
    assert!(
        matches!(refused, Err(Rejection::StaleStep { .. })),
        "{refused:?}"
    );
    store.fail();
    store.fail();
    store.steer(number, OperationOrder::Skip(0)).unwrap();
    store.hand_over();
    let found = store.order();
    assert_eq!(found.1.step, 1);
    store.report(&found, StepResult::Done).unwrap();
    assert!(store.is_over(number));
    assert_eq!(store.phases(number), [StepPhase::Skipped, StepPhase::Done]);
    assert!(store.steer(number, OperationOrder::Pause).is_err());
}

#[test]
fn an_aborted_operation_undoes_what_was_done_in_reverse_order() {
    let mut store = Store::new();
    let on = |name: &str| {
        step(
            StepPlace::Node(node(name)),
            "expand",
            StepCondition::Nothing,
        )
    };
    let mut migration = plan(vec![
        vec![on("n1")],
        vec![on("n2"), on("n3")],
        vec![on("n1")],
    ]);
    migration.stages[2].is_final = true;
    let number = store.start(migration.clone());
    for _ in 0..2 {
        let found = store.order();
        store.report(&found, StepResult::Done).unwrap();
    }
    let under_way = store.order();
    assert_eq!(under_way.1.step, 2);
    store.steer(number, OperationOrder::Abort).unwrap();
    let mut undone = Vec::new();
    while !store.is_over(number) {
        let found = store.order();
        assert!(found.1.undoes);
        undone.push(found.1.step);
        store.report(&found, StepResult::Done).unwrap();
        // The node of the stopped command counts for a while.
        store.world.advance(60_000);
    }
    assert_eq!(undone, [2, 1, 0]);
    assert!(store.report(&under_way, StepResult::Done).is_err());

    let number = store.start(migration);
    for _ in 0..3 {
        let found = store.order();
        store.report(&found, StepResult::Done).unwrap();
    }
    assert!(
        store.steer(number, OperationOrder::Abort).is_err(),
        "its last stage has begun"
    );
    let found = store.order();
    store.report(&found, StepResult::Done).unwrap();
    assert!(store.is_over(number));
}

#[test]
fn the_order_of_an_agent_that_went_away_is_given_again_and_says_so() {
    let mut store = Store::new();
    store.start(plan(vec![vec![restart("n2"), restart("n1")]]));
    store.hand_over();
    let (session, before) = store.order();
    store
        .world
        .apply(Command::CloseSession { session })
        .unwrap();
    assert!(
        store.orders().is_empty(),
        "the other node waits while this one is away"
    );
    store.agents[1] = store.agent("n2");
    let (_, again) = store.order();
    assert_eq!((again.step, again.is_repeated), (before.step, true));
    assert!(again.token > before.token);
}

#[test]
fn a_node_that_an_operator_drains_meanwhile_stays_drained() {
    let mut store = Store::new();
    let number = store.start(plan(vec![vec![restart("n1")]]));
    store.hand_over();
    let found = store.order();
    let drain = Command::AdmitNode {
        node: node("n1"),
        admission: NodeAdmission::Draining,
    };
    store.world.apply(drain).unwrap();
    store.report(&found, StepResult::Done).unwrap();
    assert!(store.is_over(number));
    let kept = store.world.state.node(&node("n1")).unwrap();
    assert_eq!(kept.admission, NodeAdmission::Draining);
}

#[test]
fn a_revoked_agent_keeps_its_step_until_its_session_is_over_and_gets_no_other() {
    let mut store = Store::new();
    store.start(plan(vec![vec![restart("n1"), restart("n2")]]));
    store.hand_over();
    let (session, before) = store.order();
    let revoke = |session: SessionKey| Command::RevokeSession {
        session: session.id,
    };
    store.world.apply(revoke(session)).unwrap();
    store.world.apply(revoke(store.agents[1])).unwrap();
    assert_eq!(store.order(), (session, before.clone()), "it may work yet");
    store.world.expire(&[session]);
    store.agents[0] = store.agent("n1");
    let found = store.order();
    assert_eq!((found.1.step, found.1.is_repeated), (before.step, true));
    store.report(&found, StepResult::Done).unwrap();
    store.hand_over();
    assert!(store.orders().is_empty(), "the other agent is revoked, too");
}

#[test]
fn limits_hold_for_all_nodes_and_for_each_value_of_a_label() {
    let mut store = Store::new();
    let on = |name: &str| {
        step(
            StepPlace::Node(node(name)),
            "expand",
            StepCondition::Nothing,
        )
    };
    let mut wide = plan(vec![NODES.map(on).to_vec()]);
    wide.limits.at_once = 3;
    wide.limits.may_strand = true;
    wide.limits.per_label = Some(("zone".to_owned(), 1));
    let first = store.start(wide.clone());
    let steps: Vec<_> = store.orders().iter().map(|(_, order)| order.step).collect();
    assert_eq!(steps, [0, 2], "n1 and n2 are in one zone");
    // A node that is away keeps its zone taken.
    store.world.expire(&[store.agents[0]]);
    let steps: Vec<_> = store.orders().iter().map(|(_, order)| order.step).collect();
    assert_eq!(steps, [2]);
    store.agents[0] = store.agent("n1");
    // Another operation never works on the same node.
    wide.limits.per_label = None;
    let second = store.start(wide);
    let busy = store.orders();
    let nodes: BTreeSet<_> = busy.iter().map(|(agent, _)| *agent).collect();
    assert_eq!((busy.len(), nodes.len()), (2, 2));
    let why = store.waits(second, 1);
    assert!(why.contains("runs a step, and allows no more"), "{why}");
    let why = store.waits(second, 0);
    assert!(why.contains(&format!("operation {first}")), "{why}");
}

#[test]
fn forgotten_node_of_a_running_operation_still_counts_in_its_zone() {
    let mut store = Store::new();
    let on = |name| {
        step(
            StepPlace::Node(node(name)),
            "expand",
            StepCondition::Nothing,
        )
    };
    let mut wide = plan(vec![vec![on("n3")], vec![on("n1"), on("n2")]]);
    (wide.limits.at_once, wide.limits.may_strand) = (3, true);
    wide.limits.per_label = Some(("zone".to_owned(), 1));
    let number = store.start(wide);
    store.world.expire(&[store.agents[1], store.nodes[1]]);
    store.command(OperationCommand::Forget(node("n2"))).unwrap();
    store.finish();
    store.hand_over();
    assert_eq!(
        store.phases(number)[..2],
        [StepPhase::Done, StepPhase::Waiting]
    );
}

#[test]
fn a_group_is_not_left_without_a_contender() {
    let mut store = Store::new();
    store.world.create("alone", plain());
    store.world.contend(store.nodes[0], "alone");
    let number = store.start(plan(vec![vec![restart("n1")]]));
    assert!(store.orders().is_empty());
    let why = store.waits(number, 0);
    assert!(
        why.contains("\"alone\" would have no other contender"),
        "{why}"
    );
    store.world.contend(store.nodes[1], "alone");
    store.hand_over();
    assert_eq!(store.order().1.step, 0);
}

#[test]
fn a_step_on_a_groups_leader_moves_with_the_leadership() {
    let mut store = Store::new();
    let on = StepPlace::Leader(group("a"));
    let number = store.start(plan(vec![vec![step(on, "expand", StepCondition::Nothing)]]));
    let (agent, before) = store.order();
    let at = store
        .agents
        .iter()
        .position(|found| *found == agent)
        .unwrap();
    let session = store.nodes[at];
    store
        .world
        .apply(Command::CloseSession { session })
        .unwrap();
    assert_eq!(store.orders(), [], "the step may have killed its node");
    store
        .command(OperationCommand::Exclude(number, node(NODES[at])))
        .unwrap();
    let (other, again) = store.order();
    assert!(other != agent && again.is_repeated);
    let stale = store.report(&(agent, before), StepResult::Done);
    assert!(
        matches!(stale, Err(Rejection::StaleStep { .. })),
        "{stale:?}"
    );
}

#[test]
fn whatever_happens_an_operation_ends_and_respects_its_limits() {
    for seed in 0..60 {
        let mut random = Lcg(seed);
        let mut store = Store::at_level(2);
        store.world.checked = seed < 5;
        let mut rolling = plan(vec![
            NODES.map(restart).to_vec(),
            NODES.map(restart).to_vec(),
        ]);
        rolling.limits.at_once = 1 + u32::from(random.below(2) == 0);
        let at_once = rolling.limits.at_once as usize;
        let number = store.start(rolling);
        for turn in 0..2_000 {
            if turn == seed {
                store.world.raise(3);
            }
            if store.is_over(number) {
                break;
            }
            assert!(turn < 1_999, "seed {seed}: {:?}", store.phases(number));
            let at = random.below(3) as usize;
            store.world.advance(500);
            match random.below(12) {
                0 => {
                    let session = store.agents[at];
                    let _ = store.world.apply(Command::CloseSession { session });
                }
                1 => {
                    let session = store.nodes[at];
                    let _ = store.world.apply(Command::CloseSession { session });
                }
                2 if turn < 1_000 => drop(store.steer(number, OperationOrder::Pause)),
                3 if random.below(20) == 0 => drop(store.steer(number, OperationOrder::Abort)),
                4 => drop(store.steer(number, OperationOrder::Retry)),
                5..8 => {
                    for (at, name) in NODES.into_iter().enumerate() {
                        if store.world.state.session(store.agents[at].id).is_none() {
                            store.agents[at] = store.agent(name);
                        }
                        if store.world.state.session(store.nodes[at].id).is_none() {
                            store.nodes[at] = store.world.open(name);
                            for group in ["a", "b", "c"] {
                                store.world.contend(store.nodes[at], group);
                            }
                        }
                    }
                    store.hand_over();
                }
                _ => {
                    for found in store.orders() {
                        let result = match random.below(4) {
                            0 => StepResult::Failed("no".into()),
                            _ => StepResult::Done,
                        };
                        store.report(&found, result).unwrap();
                    }
                }
            }
            let (_, operation) = store.world.state.operations().iter().next().unwrap();
            let busy = operation.steps.iter().filter(|step| step.is_under_way());
            let busy: Vec<_> = busy.map(|step| step.node.clone()).collect();
            let nodes: BTreeSet<_> = busy.iter().collect();
            assert!(
                busy.len() <= at_once && nodes.len() == busy.len(),
                "{busy:?}"
            );
        }
        let phases = store.phases(number);
        let all = |wanted: &[StepPhase]| phases.iter().all(|phase| wanted.contains(phase));
        let (_, operation) = store.world.state.operations().iter().next().unwrap();
        assert!(match operation.undoes {
            true => all(&[StepPhase::Undone, StepPhase::Skipped]),
            false => all(&[StepPhase::Done]),
        });
        let mut nodes = store.world.state.sessions().nodes();
        assert!(
            nodes.all(|node| node.admission == NodeAdmission::Open),
            "seed {seed}"
        );
    }
}
