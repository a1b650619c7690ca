//! Steps of operations on the nodes of replica sets.

use super::*;

#[test]
fn move_does_not_rely_on_a_node_whose_restart_is_ordered() {
    for (restarted, members) in [("d", "abc"), ("a", "abcd")] {
        let mut stores = Stores::new(&["a", "b", "c"], 1);
        stores.join("d", Vec::new());
        stores.run(20);
        stores.restart(restarted);
        stores.steer(ShardOrder::Drain { node: node("c") });
        stores.run(80);
        let set = &stores
            .world
            .state
            .shard_reader()
            .membership(&group(LOWER))
            .unwrap()
            .set;
        let found: BTreeSet<_> = set.members.iter().map(|it| it.node.as_str()).collect();
        assert_eq!(String::from_iter(found), members);
    }
}

impl Stores {
    /// Starts an operation that restarts one node, and says whether its step is ordered.
    fn restart(&mut self, restarted: &str) -> bool {
        use quorate_types::{
            OperationLimits, OperationPlan, OperationStage, OperationStep, StepCondition, StepPlace,
        };
        done(&self.world.apply(Command::OfferSteps {
            session: self.sessions[restarted],
            node: node(restarted),
            labels: BTreeMap::new(),
            commands: ["restart".to_owned()].into(),
        }));
        let step = OperationStep {
            on: StepPlace::Node(node(restarted)),
            after: StepCondition::Nothing,
            run: "restart".into(),
            arguments: Vec::new(),
        };
        let plan = OperationPlan {
            title: String::new(),
            stages: vec![OperationStage {
                name: String::new(),
                steps: vec![step],
                is_final: false,
            }],
            limits: OperationLimits::default(),
        };
        self.world.apply(Command::StartOperation { plan }).unwrap();
        !self
            .world
            .state
            .operations()
            .orders_for(self.sessions[restarted].id)
            .is_empty()
    }
}

#[test]
fn step_does_not_take_a_copy_for_which_only_an_empty_one_is_left() {
    for is_opening in [false, true] {
        let mut stores = Stores::new(&["a", "b", "c"], 1);
        let (_, [wiped, taken]) = stores.depose_one_of_three();
        let name = *stores.sessions.iter().find(|it| *it.1 == taken).unwrap().0;
        stores.stand(wiped, LOWER, 999);
        if is_opening {
            stores.world.expire(&[taken]);
            stores.join(name, Vec::new());
        }
        assert!(!stores.restart(name), "{is_opening}");
    }
}

#[test]
fn member_that_its_step_has_wiped_joins_again_before_the_step_ends() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let leader = stores.leader(LOWER);
    let (&name, &session) = stores.sessions.iter().find(|it| *it.1 != leader).unwrap();
    assert!(stores.restart(name));
    stores.stand(session, LOWER, 999);
    let (shard, data, is_loaded) = (stores.key(LOWER), DataId(999), true);
    stores.report(
        session,
        ReplicaReport::Progress {
            shard,
            data,
            is_loaded,
        },
    );
    stores.run(8);
    let set = &stores
        .world
        .state
        .shard_reader()
        .membership(&group(LOWER))
        .unwrap()
        .set;
    assert_eq!(set.member_on(&node(name)).unwrap().data, data);
}

#[test]
fn step_takes_no_member_of_a_restored_set_before_its_first_poll() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let restored = stores.world.state.clone().restored(&Restore {
        ttl_ms_longest: 60_000,
        drift: DriftBound::default(),
    });
    stores.world.adopt(restored);
    for name in ["a", "b", "c"] {
        stores.join(name, Vec::new());
    }
    stores.run(5);
    assert!(!stores.restart("b"));
}

#[test]
fn move_does_not_rely_on_a_node_whose_restart_is_tried_again() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    stores.join("d", Vec::new());
    stores.run(20);
    assert!(stores.restart("d"));
    let session = stores.sessions["d"];
    let order = stores
        .world
        .state
        .operations()
        .orders_for(session.id)
        .remove(0);
    done(&stores.world.apply(Command::ReportStep {
        session,
        operation: order.operation,
        step: order.step,
        attempt: order.attempt,
        result: quorate_types::StepResult::Failed("no".into()),
    }));
    stores.steer(ShardOrder::Drain { node: node("c") });
    stores.run(80);
    let replicas = &stores
        .world
        .state
        .shard_reader()
        .shard(&group(LOWER))
        .unwrap()
        .replicas;
    assert!(replicas.iter().any(|it| it.node == node("c")));
}
