//! What level 3 does for the data of nodes that know no replica sets.

use quorate_types::Position;

use super::*;
use crate::{ReplicaPhase, ShardCommand};

impl Fleet {
    fn stand(&mut self, name: &str, shard: &str) {
        self.world.contend(self.sessions[name], shard);
    }

    fn news(&self, name: &str) -> ShardAssignments {
        let news = self
            .world
            .state
            .shard_reader()
            .shards_for(self.sessions[name], Revision::ZERO);
        news.unwrap()
    }

    fn host_replicas(&mut self, session: SessionKey) -> Outcome {
        self.world
            .apply(Command::Shards(ShardCommand::HostReplicas {
                session,
                set: group("s"),
                stored: Vec::new(),
            }))
    }

    /// Restarts a lost node with code that knows replica sets.
    fn convert(&mut self, name: &str) {
        let session = self.world.open(name);
        done(&self.host_replicas(session));
    }

    fn shards_on(&self, name: &str) -> Vec<GroupName> {
        let hosted = self.news(name).hosted;
        hosted.into_iter().map(|it| it.shard).collect()
    }

    fn phases(&self) -> Vec<ReplicaPhase> {
        let replicas = self
            .world
            .state
            .shard_reader()
            .iter()
            .flat_map(|(_, it)| &it.replicas);
        replicas.map(|it| it.phase).collect()
    }

    fn leader(&self, shard: &str) -> String {
        let tenure = self.world.group(shard).tenure.as_ref().unwrap();
        tenure.node.as_ref().unwrap().to_string()
    }
}

#[test]
fn node_is_told_to_delete_only_what_was_taken_from_it() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    // It may come from another cluster, with the data of a shard of the same name.
    fleet.join("b2");
    fleet.settle();
    assert_eq!(fleet.news("b2").others, []);
    done(&fleet.steer(ShardOrder::Drain { node: node("b1") }));
    fleet.settle();
    assert_eq!(fleet.news("b1").others, [group("s/0000")]);
}

#[test]
fn new_half_has_no_leader_while_a_node_may_serve_its_slots_as_the_old_shard() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    done(&fleet.steer(ShardOrder::Split {
        shard: group("s/0000"),
    }));
    fleet.stand("a1", "s/0001");
    fleet.world.advance(3_000);
    fleet.world.check("s/0001", Phase::Vacant, None);
    fleet.lose("b1");
    fleet.world.advance(1_000);
    assert_eq!(fleet.leader("s/0001"), "a1");
}

#[test]
fn successor_that_is_behind_prepares_under_the_default_policy() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    let holder = fleet.sessions[&fleet.leader("s/0000")];
    let heir = *fleet.sessions.values().find(|it| **it != holder).unwrap();
    let (shard, mode) = (group("s/0000"), TransferMode::Handover);
    done(&fleet.world.apply(Command::Transfer {
        group: shard,
        to: None,
        mode,
    }));
    let w = &mut fleet.world;
    w.report_done(
        heir,
        "s/0000",
        Report::Ready {
            position: Position(0),
        },
    );
    w.release(holder, "s/0000", Some(100));
    w.check("s/0000", Phase::Preparing, Some(heir));
    let position = Position(100);
    w.report_done(heir, "s/0000", Report::Ready { position });
    w.check("s/0000", Phase::Active, Some(heir));
}

#[test]
fn replicas_of_one_shard_move_one_at_a_time() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    fleet.join("a2");
    fleet.join("b2");
    for name in ["a1", "b1"] {
        done(&fleet.steer(ShardOrder::Drain { node: node(name) }));
    }
    for _ in 0..20 {
        let told = fleet
            .phases()
            .into_iter()
            .filter(|it| *it != ReplicaPhase::Planned);
        assert!(told.count() <= 3, "{:?}", fleet.phases());
        fleet.react();
        fleet.world.advance(250);
    }
    assert_eq!(fleet.phases(), [ReplicaPhase::Hosted; 2]);
    assert_eq!((fleet.news("a2").count, fleet.news("b2").count), (1, 1));
}

#[test]
fn poll_during_a_move_needs_one_answer_more() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    let mut spec = spec();
    spec.group.policy = ElectionPolicy::Freshest {
        answers_min: Some(1),
    };
    done(&fleet.steer(ShardOrder::Change {
        set: group("s"),
        spec,
    }));
    let leader = fleet.leader("s/0000");
    let (other, new) = if leader == "a1" {
        ("b1", "b2")
    } else {
        ("a1", "a2")
    };
    fleet.join(new);
    done(&fleet.steer(ShardOrder::Drain { node: node(other) }));
    fleet.world.plans = false;
    fleet.stand(new, "s/0000");
    fleet.lose(&leader);
    for (name, position) in [(new, 50), (other, 100)] {
        let report = Report::Polled {
            position: Position(position),
        };
        fleet
            .world
            .report_done(fleet.sessions[name], "s/0000", report);
    }
    assert_eq!(fleet.leader("s/0000"), other);
}

#[test]
fn cordoned_node_that_holds_up_a_drain_is_named() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    fleet.join("b2");
    let admission = NodeAdmission::Cordoned;
    done(&fleet.world.apply(Command::AdmitNode {
        node: node("a1"),
        admission,
    }));
    done(&fleet.steer(ShardOrder::Drain { node: node("b1") }));
    fleet.settle();
    let state = &fleet.world.state;
    let (name, shard) = state.shard_reader().iter().next().unwrap();
    let why = state.shard_reader().shard_waits_for(name, shard).unwrap();
    assert!(why.contains("\"a1\" is no longer cordoned"), "{why}");
    assert_eq!(
        state
            .shard_reader()
            .shard_health(state.cluster_time())
            .next()
            .unwrap()
            .1
            .stuck,
        1
    );
}

#[test]
fn nodes_that_return_one_after_the_other_keep_their_replicas() {
    let names = ["a1", "a2", "b1", "b2"];
    let mut fleet = Fleet::new(&names, 8);
    let before = names.map(|name| fleet.shards_on(name));
    names.iter().for_each(|name| fleet.lose(name));
    fleet.settle();
    for name in names {
        fleet.join(name);
        for _ in 0..4 {
            fleet.react();
            fleet.world.advance(250);
        }
    }
    fleet.settle();
    let after = names.map(|name| fleet.shards_on(name));
    assert_eq!(before, after);
}

#[test]
fn nodes_with_and_without_replica_sets_never_share_a_set() {
    let mut fleet = Fleet::new(&["a1"], 1);
    let stray = fleet.world.open("new");
    fleet.host_replicas(stray).unwrap_err();
    fleet.lose("a1");
    fleet.host_replicas(stray).unwrap_err();
    fleet.convert("a1");
    let (session, set, loads) = (fleet.world.open("b1"), group("s"), Vec::new());
    let offer = Command::HostShards {
        session,
        set,
        loads,
    };
    fleet.world.apply(offer).unwrap_err();
}

#[test]
fn shard_with_a_replica_set_keeps_the_policy_of_its_set() {
    let mut fleet = Fleet::new(&["a1"], 1);
    fleet.lose("a1");
    fleet.convert("a1");
    let mut update = |spec| {
        fleet.world.apply(Command::UpdateGroup {
            group: group("s/0000"),
            spec,
            expected: None,
        })
    };
    let mut spec = plain();
    spec.weight += 1;
    done(&update(spec.clone()));
    spec.policy = ElectionPolicy::Freshest { answers_min: None };
    update(spec).unwrap_err();
}

#[test]
fn split_skips_a_name_that_another_group_has() {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    fleet.world.create("s/0001", plain());
    let shard = group("s/0000");
    done(&fleet.steer(ShardOrder::Split { shard }));
    assert!(
        fleet
            .world
            .state
            .shard_reader()
            .shard(&group("s/0002"))
            .is_some()
    );
}
