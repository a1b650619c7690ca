//! Plans that are late, wrong or cut short.

use quorate_types::{NodeHealth, NodeName};

use super::*;
use crate::{OperationCommand, ReplicaStep, Reply, ShardAction, ShardCommand};

impl Fleet {
    fn takes(&mut self, action: ShardAction) -> bool {
        let outcome = self
            .world
            .apply(Command::Shards(ShardCommand::Planned(vec![action])));
        matches!(outcome.unwrap(), Reply::Moving { moves: 1, .. })
    }

    fn set_health(&mut self, name: &str, health: NodeHealth) {
        let session = self.sessions[name];
        let offer = OperationCommand::Offer {
            session,
            node: node(name),
            labels: [].into(),
            commands: [].into(),
            health,
            service_start: session.created,
            seq: 0,
        };
        done(&self.world.apply(Command::Operations(offer)));
    }

    fn nodes_of(&self, shard: &str) -> Vec<&str> {
        let replicas = &self
            .world
            .state
            .shard_reader()
            .shard(&group(shard))
            .unwrap()
            .replicas;
        let mut nodes: Vec<_> = replicas.iter().map(|it| it.node.as_str()).collect();
        nodes.sort_unstable();
        nodes
    }

    fn assigns(&mut self, to: &[&str]) -> bool {
        let shard = group("s/0000");
        let from = self
            .world
            .state
            .shard_reader()
            .shard(&shard)
            .unwrap()
            .wanted()
            .cloned()
            .collect();
        let to: Vec<NodeName> = to.iter().map(|it| node(it)).collect();
        self.takes(ShardAction::Assign { shard, from, to })
    }

    fn steps(&mut self, name: &str, step: ReplicaStep) -> bool {
        self.takes(ShardAction::Replica {
            shard: group("s/0000"),
            node: node(name),
            step,
        })
    }
}

/// One shard on a1 and b1, an empty node a2, and no planner.
fn unplanned() -> Fleet {
    let mut fleet = Fleet::new(&["a1", "b1"], 1);
    fleet.world.plans = false;
    fleet.join("a2");
    fleet
}

#[test]
fn assignment_to_too_few_or_unfit_nodes_is_skipped() {
    let mut fleet = unplanned();
    for to in [
        &[][..],
        &["a1"],
        &["a1", "a1"],
        &["a1", "a2"],
        &["a1", "x9"],
    ] {
        assert!(!fleet.assigns(to), "{to:?}");
    }
    done(&fleet.steer(ShardOrder::Drain { node: node("a2") }));
    assert!(!fleet.assigns(&["a2", "b1"]));
    assert_eq!(fleet.hosted(), counts([("a1", 1), ("b1", 1)]));
}

#[test]
fn replica_is_not_retired_unless_the_others_can_lead_when_the_plan_is_applied() {
    let mut fleet = unplanned();
    assert!(!fleet.steps("a1", ReplicaStep::Retire));
    assert!(fleet.assigns(&["a2", "b1"]) && fleet.steps("a2", ReplicaStep::Load));
    assert!(!fleet.steps("a1", ReplicaStep::Retire) && !fleet.steps("a1", ReplicaStep::Remove));
    fleet.react();
    assert_eq!(fleet.world.plan().actions, 1, "it would retire a1");
    fleet.lose("a2");
    assert!(!fleet.steps("a1", ReplicaStep::Retire));
    assert!(!fleet.takes(ShardAction::ForgetHost { node: node("a2") }));
    assert_eq!(fleet.nodes_of("s/0000"), ["a1", "a2", "b1"]);
}

/// The leader a1 is handing over, because its replica has moved to a2.
fn retiring() -> Fleet {
    let mut fleet = unplanned();
    assert!(fleet.assigns(&["a2", "b1"]) && fleet.steps("a2", ReplicaStep::Load));
    fleet.react();
    assert!(fleet.steps("a1", ReplicaStep::Retire));
    fleet
}

#[test]
fn unhealthy_replica_does_not_make_another_dispensable() {
    let mut fleet = unplanned();
    assert!(fleet.assigns(&["a2", "b1"]) && fleet.steps("a2", ReplicaStep::Load));
    fleet.react();
    fleet.set_health("a2", NodeHealth::Failing("empty".into()));
    assert!(!fleet.steps("a1", ReplicaStep::Retire));
    fleet.set_health("a2", NodeHealth::Passing);
    assert!(fleet.steps("a1", ReplicaStep::Retire));
    fleet.world.answer_all();
    fleet.set_health("a2", NodeHealth::Failing("empty".into()));
    assert!(!fleet.steps("a1", ReplicaStep::Remove) && fleet.steps("a1", ReplicaStep::Keep));
}

#[test]
fn leaving_leader_returns_if_the_others_fail_just_before_its_release() {
    let mut fleet = retiring();
    for name in ["a2", "b1"] {
        fleet.set_health(name, NodeHealth::Failing("empty".into()));
    }
    let a1 = fleet.sessions["a1"];
    fleet.world.release(a1, "s/0000", None);
    fleet.world.check("s/0000", Phase::Active, Some(a1));
}

#[test]
fn replica_that_has_handed_over_leads_again_if_the_others_are_lost_before_the_next_plan() {
    let mut fleet = retiring();
    fleet.world.answer_all();
    assert_ne!(
        fleet.world.group("s/0000").holder(),
        Some(fleet.sessions["a1"].id)
    );
    fleet.lose("a2");
    fleet.lose("b1");
    assert!(!fleet.steps("a1", ReplicaStep::Remove));
    assert!(fleet.steps("a1", ReplicaStep::Keep));
    let a1 = fleet.sessions["a1"];
    fleet.world.check("s/0000", Phase::Active, Some(a1));
}

#[test]
fn leaving_replica_whose_node_restarts_between_two_plans_contends_and_is_retired_again() {
    let mut fleet = retiring();
    fleet.lose("a2");
    fleet.lose("b1");
    fleet.lose("a1");
    fleet.join("a1");
    let a1 = fleet.sessions["a1"];
    fleet.world.contend(a1, "s/0000");
    fleet.world.check("s/0000", Phase::Active, Some(a1));
    assert!(!fleet.steps("a1", ReplicaStep::Remove));
    fleet.join("a2");
    fleet.join("b1");
    fleet.world.plans = true;
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a2", 1), ("b1", 1)]));
}

#[test]
fn replica_that_has_handed_over_stops_contending_when_it_is_removed() {
    let mut fleet = retiring();
    assert!(!fleet.steps("a1", ReplicaStep::Remove), "it still leads");
    fleet.world.answer_all();
    assert!(fleet.steps("a1", ReplicaStep::Remove));
    let contenders = &fleet.world.group("s/0000").contenders;
    assert!(!contenders.contains_key(&fleet.sessions["a1"].id));
    assert_eq!(fleet.nodes_of("s/0000"), ["a2", "b1"]);
}

#[test]
fn plan_does_not_undo_the_own_withdrawal_of_a_leaving_replicas_node() {
    let mut fleet = retiring();
    let (session, groups) = (fleet.sessions["a1"], vec![group("s/0000")]);
    done(&fleet.world.apply(Command::Withdraw { session, groups }));
    assert!(!fleet.steps("a1", ReplicaStep::Retire));
    fleet.lose("a2");
    fleet.lose("b1");
    assert!(!fleet.steps("a1", ReplicaStep::Keep));
    fleet.world.answer_all();
    fleet.world.check("s/0000", Phase::Vacant, None);
}

#[test]
fn draining_node_hands_over_although_its_replica_stays() {
    let mut fleet = retiring();
    done(&fleet.world.apply(Command::AdmitNode {
        node: node("a1"),
        admission: NodeAdmission::Draining,
    }));
    fleet.lose("a2");
    assert!(fleet.steps("a1", ReplicaStep::Keep));
    fleet.react();
    fleet
        .world
        .check("s/0000", Phase::Active, Some(fleet.sessions["b1"]));
}

#[test]
fn returning_host_gets_replicas_of_all_its_sets() {
    let mut fleet = Fleet::new(&["a1"], 1);
    done(&fleet.world.apply(Command::CreateShards {
        set: group("t"),
        count: 1,
        spec: spec(),
    }));
    let offer = |fleet: &mut Fleet| {
        done(&fleet.world.apply(Command::HostShards {
            session: fleet.sessions["a1"],
            set: group("t"),
            loads: Vec::new(),
        }));
    };
    offer(&mut fleet);
    fleet.lose("a1");
    fleet.world.advance(1_500);
    assert!(fleet.nodes_of("t/0000").is_empty());
    fleet.join("a1");
    offer(&mut fleet);
    fleet.world.advance(1_500);
    assert_eq!(fleet.nodes_of("t/0000"), ["a1"]);
}

#[test]
fn node_keeps_a_shard_until_it_has_split_the_upper_half_off() {
    let mut fleet = unplanned();
    done(&fleet.steer(ShardOrder::Split {
        shard: group("s/0000"),
    }));
    assert!(fleet.assigns(&["a2", "b1"]) && fleet.steps("a2", ReplicaStep::Load));
    fleet.world.contend(fleet.sessions["a2"], "s/0000");
    assert!(!fleet.steps("a1", ReplicaStep::Retire));
    fleet.world.contend(fleet.sessions["a1"], "s/0001");
    assert!(fleet.steps("a1", ReplicaStep::Retire));
}

#[test]
fn order_survives_a_plan_that_did_not_see_it_and_a_restart() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1"], 4);
    fleet.world.plans = false;
    done(&fleet.steer(ShardOrder::Fill { node: node("a1") }));
    let late = fleet.world.plan();
    done(&fleet.steer(ShardOrder::Drain { node: node("a1") }));
    for command in late.commands {
        done(&fleet.world.apply(command));
    }
    fleet.world.state = fleet.world.stored();
    assert!(fleet.world.state.shards().awaits_placement(&group("s")));
    fleet.world.plans = true;
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a2", 4), ("b1", 4)]));
}

#[test]
fn merge_before_any_node_hosts_the_shards_does_not_block_their_placement() {
    for level in [2, 3] {
        let mut fleet = Fleet::at_level(level, &[], 2);
        let merged = fleet.steer(ShardOrder::Merge {
            shard: group("s/0000"),
        });
        assert_eq!(merged.is_ok(), level == 2);
        fleet.world.raise(3);
        fleet.join("a1");
        fleet.settle();
        assert_eq!(fleet.hosted(), counts([("a1", 2)]));
    }
}

#[test]
fn merge_is_refused_while_an_earlier_order_is_not_planned() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1"], 2);
    fleet.world.plans = false;
    done(&fleet.steer(ShardOrder::Drain { node: node("a1") }));
    let shard = group("s/0000");
    let refused = fleet.steer(ShardOrder::Merge { shard });
    assert!(matches!(refused, Err(Rejection::CannotChangeShard { .. })));
}

fn raise_replicas_during_a_merge(level: u32) {
    let mut fleet = Fleet::at_level(level, &["a1", "b1"], 2);
    let shard = group("s/0000");
    done(&fleet.steer(ShardOrder::Merge { shard }));
    fleet.join("c1");
    let spec = ShardSpec {
        replicas: 3,
        ..spec()
    };
    let set = group("s");
    done(&fleet.steer(ShardOrder::Change { set, spec }));
    fleet.settle();
    let holder = fleet.world.group("s/0000").holder();
    let mut sessions = fleet.sessions.values().copied();
    let session = sessions.find(|it| Some(it.id) == holder).unwrap();
    let shard = group("s/0001");
    done(&fleet.world.apply(Command::ShardMerged { session, shard }));
    if level < 3 {
        fleet.world.raise(3);
    }
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a1", 1), ("b1", 1), ("c1", 1)]));
}

#[test]
fn shard_gets_the_replicas_that_were_ordered_while_it_merged() {
    raise_replicas_during_a_merge(2);
    raise_replicas_during_a_merge(3);
}

#[test]
fn merge_is_called_off_if_its_replicas_are_too_few_to_elect_a_leader() {
    let mut fleet = Fleet::new(&["a1"], 2);
    let (set, mut spec) = (group("s"), spec());
    spec.group.policy = ElectionPolicy::Freshest {
        answers_min: Some(2),
    };
    done(&fleet.steer(ShardOrder::Change { set, spec }));
    let shard = group("s/0000");
    done(&fleet.steer(ShardOrder::Merge { shard }));
    fleet.join("b1");
    fleet.world.advance(1_500);
    assert_eq!(fleet.nodes_of("s/0001"), ["a1", "b1"]);
}

#[test]
fn order_to_delete_outlives_a_replica_that_was_planned_and_dropped_again() {
    let mut fleet = retiring();
    fleet.world.answer_all();
    assert!(fleet.steps("a1", ReplicaStep::Remove));
    let ordered = |fleet: &Fleet| {
        let news = fleet
            .world
            .state
            .shard_reader()
            .shards_for(fleet.sessions["a1"], Revision::ZERO);
        news.unwrap().others.len()
    };
    assert_eq!(ordered(&fleet), 1);
    assert!(fleet.assigns(&["a1", "b1"]));
    assert_eq!(ordered(&fleet), 0);
    assert!(fleet.assigns(&["a2", "b1"]));
    assert_eq!(ordered(&fleet), 1);
}
