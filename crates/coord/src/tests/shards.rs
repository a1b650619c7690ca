//! Shards: placing, moving, splitting and merging, while nodes come and go.

mod plans;
mod safety;
mod sets;

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{
    ContenderSpec, DriftBound, ElectionPolicy, GroupName, NodeAdmission, OperationPlan,
    OperationStage, OperationStep, Phase, Report, Revision, SLOTS, SessionKey, ShardOrder,
    ShardSpec, Slots, StepCondition, StepPlace, TransferMode,
};

use super::random::Lcg;
use super::world::*;
use crate::{Command, Outcome, Rejection, Restore, ShardAssignments, State};

const AWAY_MAX_MS: u64 = 5_000;

fn spec() -> ShardSpec {
    ShardSpec {
        replicas: 2,
        spread: Some("zone".to_owned()),
        loads_max: 2,
        away_max_ms: AWAY_MAX_MS,
        group: plain(),
    }
}

/// Nodes that host what they are told to, and a set of shards.
struct Fleet {
    world: World,
    sessions: BTreeMap<String, SessionKey>,
}

impl Fleet {
    fn new(nodes: &[&str], count: u32) -> Self {
        Self::at_level(3, nodes, count)
    }

    fn at_level(level: u32, nodes: &[&str], count: u32) -> Self {
        let mut world = World::new();
        world.raise(level);
        let mut fleet = Self {
            world,
            sessions: BTreeMap::new(),
        };
        let create = Command::CreateShards {
            set: group("s"),
            count,
            spec: spec(),
        };
        done(&fleet.world.apply(create));
        for name in nodes {
            fleet.join(name);
        }
        fleet.settle();
        fleet
    }

    /// The first letter of a node's name is its zone.
    fn join(&mut self, name: &str) {
        let mut spec = node_spec(name);
        spec.labels.insert("zone".to_owned(), name[..1].to_owned());
        let session = self.world.open_spec(spec);
        self.sessions.insert(name.to_owned(), session);
        let (set, loads) = (group("s"), Vec::new());
        let host = Command::HostShards {
            session,
            set,
            loads,
        };
        done(&self.world.apply(host));
    }

    fn lose(&mut self, name: &str) {
        let session = self.sessions.remove(name).unwrap();
        self.world.expire(&[session]);
    }

    /// Has each node stand for what it hosts, and answer its directives.
    fn react(&mut self) {
        for session in self.sessions.values().copied().collect::<Vec<_>>() {
            let ShardAssignments { hosted, count, .. } = self
                .world
                .state
                .shard_reader()
                .shards_for(session, Revision::ZERO)
                .unwrap();
            assert_eq!(hosted.len(), count as usize);
            let name = self.world.state.session(session.id).unwrap().node.clone();
            let may = |shard: &GroupName| {
                let mut shards = self.world.state.shard_reader().iter();
                let (_, shard) = shards.find(|(found, _)| *found == shard).unwrap();
                let mut replicas = shard.replicas.iter();
                let own = replicas.find(|it| Some(&it.node) == name.as_ref()).unwrap();
                own.phase != crate::ReplicaPhase::Leaving
            };
            let standing = |name: &GroupName| {
                let group = self.world.state.group(name).unwrap();
                group.contenders.contains_key(&session.id)
            };
            let new = hosted
                .iter()
                .filter(|it| !standing(&it.shard) && may(&it.shard));
            let groups: Vec<_> = new
                .map(|hosted| (hosted.shard.clone(), ContenderSpec::default()))
                .collect();
            if !groups.is_empty() {
                done(&self.world.apply(Command::Contend { session, groups }));
            }
        }
        self.world.answer_all();
        self.check();
    }

    /// Reacts until nothing changes for longer than nodes may be away.
    fn settle(&mut self) {
        for _ in 0..60 {
            self.react();
            self.world.advance(250);
        }
    }

    fn steer(&mut self, order: ShardOrder) -> Outcome {
        self.world.apply(Command::SteerShards { order })
    }

    fn ready(&self, name: &GroupName) -> usize {
        let group = self.world.state.group(name).unwrap();
        let standing = group.contenders.values();
        standing.filter(|contender| !contender.withdrawing).count()
    }

    /// All slots belong to one shard, and no two replicas of a shard are in one zone.
    fn check(&self) {
        let mut slots: Vec<Slots> = self
            .world
            .state
            .shard_reader()
            .iter()
            .map(|(_, it)| it.slots)
            .collect();
        slots.sort_by_key(|slots| slots.from);
        let last = slots.iter().fold(0, |next, slots| {
            assert_eq!(slots.from, next);
            slots.to
        });
        assert_eq!(last, SLOTS);
        for (name, shard) in self.world.state.shard_reader().iter() {
            let zones: BTreeSet<_> = shard.wanted().map(|node| &node.as_str()[..1]).collect();
            assert_eq!(zones.len(), shard.wanted().count(), "{name}: {shard:?}");
        }
    }

    /// How many shards each node hosts, once all are led and settled.
    fn hosted(&self) -> BTreeMap<String, usize> {
        let mut hosted = BTreeMap::new();
        for (name, shard) in self.world.state.shard_reader().iter() {
            assert!(!shard.is_moving(), "{name}: {shard:?}");
            assert_eq!(self.world.group(name.as_str()).phase, Phase::Active);
            for replica in &shard.replicas {
                *hosted.entry(replica.node.to_string()).or_default() += 1;
            }
        }
        hosted
    }
}

fn counts<const N: usize>(counts: [(&str, usize); N]) -> BTreeMap<String, usize> {
    counts.map(|(name, count)| (name.to_owned(), count)).into()
}

#[test]
fn shards_are_spread_and_only_their_hosts_may_lead_them() {
    let mut fleet = Fleet::new(&["a1", "b1", "c1"], 12);
    assert_eq!(fleet.hosted(), counts([("a1", 8), ("b1", 8), ("c1", 8)]));
    let shard = fleet.world.state.shard_reader().iter().next().unwrap();
    let (name, hosts) = (shard.0.clone(), shard.1.replicas.clone());
    let other = ["a1", "b1", "c1"].into_iter();
    let mut other = other.filter(|name| hosts.iter().all(|it| it.node.as_str() != *name));
    let session = fleet.sessions[other.next().unwrap()];
    let groups = vec![(name.clone(), ContenderSpec::default())];
    let refused = fleet.world.apply(Command::Contend { session, groups });
    assert!(
        matches!(&refused, Ok(crate::Reply::Partly { refused, .. }) if refused.len() == 1),
        "{refused:?}"
    );
    let deleted = Command::DeleteGroup {
        group: name,
        expected: None,
    };
    let deleted = fleet.world.apply(deleted);
    assert!(matches!(deleted, Err(Rejection::CannotChangeShard { .. })));
    let stored: State = fleet.world.stored();
    assert_eq!(stored.shard_reader().iter().count(), 12);
}

#[test]
fn node_that_joins_gets_its_share_and_no_shard_has_too_few_replicas_meanwhile() {
    let mut fleet = Fleet::new(&["a1", "b1"], 12);
    fleet.join("a2");
    for _ in 0..40 {
        fleet.react();
        let loading = fleet
            .world
            .state
            .shard_reader()
            .iter()
            .filter(|(_, shard)| {
                let mut replicas = shard.replicas.iter();
                replicas.any(|it| matches!(it.phase, crate::ReplicaPhase::Loading { .. }))
            });
        assert!(loading.count() <= 2, "more than `loads_max`");
        for (name, _) in fleet.world.state.shard_reader().iter() {
            assert!(fleet.ready(name) >= 2, "{name}");
        }
        fleet.world.advance(250);
    }
    assert_eq!(fleet.hosted(), counts([("a1", 6), ("a2", 6), ("b1", 12)]));
}

#[test]
fn replicas_of_a_node_that_stays_away_go_to_another() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1"], 8);
    fleet.lose("a1");
    fleet.react();
    fleet.world.advance(AWAY_MAX_MS - 1_000);
    fleet.join("a1");
    fleet.settle();
    let even = counts([("a1", 4), ("a2", 4), ("b1", 8)]);
    assert_eq!(fleet.hosted(), even, "it was back in time");
    fleet.lose("a1");
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a2", 8), ("b1", 8)]));
    assert_eq!(fleet.world.state.shards().hosts().count(), 2);
    fleet.lose("b1");
    fleet.settle();
    assert_eq!(
        fleet.hosted(),
        counts([("a2", 8), ("b1", 8)]),
        "no other zone"
    );
}

#[test]
fn drained_node_gives_up_its_shards_and_can_be_filled_again() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1"], 8);
    let drain = ShardOrder::Drain { node: node("a1") };
    let preview = fleet
        .world
        .state
        .shard_reader()
        .preview_shards(&drain)
        .unwrap();
    assert_eq!((preview.moves.len(), preview.effect), (4, None));
    done(&fleet.steer(drain));
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a2", 8), ("b1", 8)]));
    done(&fleet.steer(ShardOrder::Fill { node: node("a1") }));
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a1", 4), ("a2", 4), ("b1", 8)]));
    let (shard, from, to) = (group("s/0000"), node("b1"), node("a1"));
    let moved = fleet.steer(ShardOrder::Move { shard, from, to });
    assert!(matches!(moved, Err(Rejection::CannotChangeShard { .. })));
}

#[test]
fn replicas_that_no_other_node_can_host_say_so() {
    let mut fleet = Fleet::new(&["a1", "b1"], 3);
    let drain = ShardOrder::Drain { node: node("a1") };
    let preview = fleet
        .world
        .state
        .shard_reader()
        .preview_shards(&drain)
        .unwrap();
    let effect = "3 replicas stay on a1: no other node can host them";
    assert_eq!(
        (preview.moves.len(), preview.effect.as_deref()),
        (0, Some(effect))
    );
    done(&fleet.steer(drain));
    fleet.settle();
    let waits_for = |fleet: &Fleet| {
        let state = &fleet.world.state;
        let (name, shard) = state.shard_reader().iter().next().unwrap();
        state.shard_reader().shard_waits_for(name, shard)
    };
    let why = "no other node can host it instead of \"a1\"";
    assert_eq!(waits_for(&fleet).as_deref(), Some(why));
    fleet.join("a2");
    fleet.settle();
    assert_eq!(waits_for(&fleet), None);
    assert_eq!(fleet.hosted(), counts([("a2", 3), ("b1", 3)]));
}

#[test]
fn options_of_a_set_can_be_changed() {
    let mut fleet = Fleet::new(&["a1", "b1", "c1"], 6);
    let change = |replicas| ShardOrder::Change {
        set: group("s"),
        spec: ShardSpec { replicas, ..spec() },
    };
    done(&fleet.steer(change(3)));
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a1", 6), ("b1", 6), ("c1", 6)]));
    done(&fleet.steer(change(1)));
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a1", 2), ("b1", 2), ("c1", 2)]));
    let mut asks_too_many = spec();
    asks_too_many.group.policy = ElectionPolicy::Freshest {
        answers_min: Some(3),
    };
    let refused = fleet.steer(ShardOrder::Change {
        set: group("s"),
        spec: asks_too_many,
    });
    assert!(matches!(refused, Err(Rejection::OutOfBounds { .. })));
}

#[test]
fn nodes_host_a_set_that_is_created_again() {
    let mut fleet = Fleet::new(&["a1", "b1"], 2);
    fleet.join("c1");
    fleet.lose("c1");
    let created = |fleet: &Fleet| {
        let session = fleet.sessions["a1"];
        fleet
            .world
            .state
            .shard_reader()
            .shards_for(session, Revision::ZERO)
            .unwrap()
            .hosted[0]
            .created
    };
    let before = created(&fleet);
    done(&fleet.steer(ShardOrder::Delete { set: group("s") }));
    fleet.world.answer_all();
    assert_eq!(
        fleet.world.state.shards().hosts().count(),
        2,
        "one was away"
    );
    done(&fleet.world.apply(Command::CreateShards {
        set: group("s"),
        count: 3,
        spec: spec(),
    }));
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a1", 3), ("b1", 3)]));
    assert!(created(&fleet) > before, "nodes can tell them apart");
}

#[test]
fn operation_leaves_each_shard_most_of_its_replicas() {
    const NODES: [&str; 3] = ["a1", "b1", "c1"];
    for (may_strand, at_once) in [(false, 1), (true, 3)] {
        let mut fleet = Fleet::new(&NODES, 3);
        let spec = ShardSpec {
            replicas: 3,
            ..spec()
        };
        let set = group("s");
        done(&fleet.steer(ShardOrder::Change { set, spec }));
        fleet.settle();
        for name in NODES {
            let session = fleet.world.open_client();
            done(&fleet.world.apply(Command::OfferSteps {
                session,
                node: node(name),
                labels: BTreeMap::new(),
                commands: ["restart".to_owned()].into(),
            }));
        }
        let restart = |name| OperationStep {
            on: StepPlace::Node(node(name)),
            run: "restart".to_owned(),
            arguments: Vec::new(),
            after: StepCondition::Drained,
        };
        let mut plan = OperationPlan {
            title: "restart".to_owned(),
            stages: vec![OperationStage {
                steps: NODES.map(restart).into(),
                ..OperationStage::default()
            }],
            ..OperationPlan::default()
        };
        (plan.limits.at_once, plan.limits.may_strand) = (3, may_strand);
        let started = fleet.world.apply(Command::StartOperation { plan });
        started.unwrap();
        let state = &fleet.world.state;
        let (number, operation) = state.operations().iter().next().unwrap();
        let busy = operation.steps.iter().filter(|step| step.is_under_way());
        assert_eq!(busy.count(), at_once);
        let waits = state
            .operation_reader()
            .steps_wait_for(number, Default::default())
            .into_iter()
            .flatten();
        let needed = waits.filter(|why| why.contains("needs 2 others that can lead, and has 1"));
        assert_eq!(needed.count(), 3 - at_once);
    }
}

#[test]
fn shard_is_split_on_its_nodes_and_merged_again_by_who_leads_both() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1", "b2"], 2);
    let (lower, upper) = (group("s/0000"), group("s/0002"));
    let shard = lower.clone();
    done(&fleet.steer(ShardOrder::Split { shard }));
    fleet.settle();
    fleet.hosted();
    let slots = |fleet: &Fleet, name: &GroupName| {
        let mut shards = fleet.world.state.shard_reader().iter();
        shards.find(|(found, _)| *found == name).unwrap().1.slots
    };
    let quarter = SLOTS / 4;
    assert_eq!(
        slots(&fleet, &upper),
        Slots {
            from: quarter,
            to: 2 * quarter
        }
    );
    let shard = lower.clone();
    done(&fleet.steer(ShardOrder::Merge { shard }));
    fleet.settle();
    let leader = fleet.world.group("s/0000").holder();
    assert_eq!(leader, fleet.world.group("s/0002").holder());
    for session in fleet.sessions.values().copied().collect::<Vec<_>>() {
        let shard = upper.clone();
        let merged = fleet.world.apply(Command::ShardMerged { session, shard });
        assert_eq!(merged.is_ok(), Some(session.id) == leader);
        if merged.is_ok() {
            break;
        }
    }
    fleet.settle();
    assert_eq!(
        slots(&fleet, &lower),
        Slots {
            from: 0,
            to: 2 * quarter
        }
    );
    assert_eq!(fleet.world.state.groups().count(), 2);
    done(&fleet.steer(ShardOrder::Delete { set: group("s") }));
    fleet.world.answer_all();
    assert_eq!(fleet.world.state.groups().count(), 0);
}

#[test]
fn new_half_of_a_split_shard_stays_until_its_nodes_have_split_it_off() {
    let mut fleet = Fleet::new(&["a1", "b1"], 2);
    let shard = group("s/0001");
    done(&fleet.steer(ShardOrder::Split { shard }));
    let merged = fleet.steer(ShardOrder::Merge {
        shard: group("s/0000"),
    });
    assert!(matches!(merged, Err(Rejection::CannotChangeShard { .. })));
    fleet.join("a2");
    fleet.join("b2");
    fleet.world.advance(1_500);
    let hosts = |fleet: &Fleet| -> Vec<String> {
        let mut shards = fleet.world.state.shard_reader().iter();
        let (_, upper) = shards.find(|(name, _)| name.as_str() == "s/0002").unwrap();
        upper.wanted().map(ToString::to_string).collect()
    };
    assert_eq!(hosts(&fleet), ["a1", "b1"]);
    fleet.settle();
    assert_eq!(fleet.hosted().len(), 4, "all nodes have their share");
}

#[test]
fn leader_gives_up_its_replica_only_if_the_new_one_can_lead() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1"], 1);
    let admit = |fleet: &mut Fleet, name: &str, admission| {
        let node = node(name);
        let admit = Command::AdmitNode { node, admission };
        fleet.world.apply(admit).unwrap();
    };
    let before = fleet.hosted();
    let (from, to) = match before.contains_key("a1") {
        true => ("a1", "a2"),
        false => ("a2", "a1"),
    };
    admit(&mut fleet, to, NodeAdmission::Cordoned);
    done(&fleet.steer(ShardOrder::Move {
        shard: group("s/0000"),
        from: node(from),
        to: node(to),
    }));
    fleet.settle();
    let standing = fleet.ready(&group("s/0000"));
    assert_eq!(standing, 3, "the old replica stays");
    admit(&mut fleet, to, NodeAdmission::Open);
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([(to, 1), ("b1", 1)]));
}

#[test]
fn replicas_move_although_there_are_fewer_zones_than_replicas() {
    let mut fleet = Fleet::new(&["a1", "a2"], 4);
    assert_eq!(fleet.hosted(), counts([("a1", 2), ("a2", 2)]));
    done(&fleet.steer(ShardOrder::Drain { node: node("a1") }));
    fleet.settle();
    assert_eq!(fleet.hosted(), counts([("a2", 4)]));
}

#[test]
fn nodes_of_a_restored_cluster_keep_copies_that_it_does_not_know() {
    let mut fleet = Fleet::new(&["a1", "b1", "c1"], 3);
    let restore = Restore {
        ttl_ms_longest: 0,
        drift: DriftBound::default(),
    };
    let state = fleet.world.state.clone().restored(&restore);
    fleet.world.adopt(state);
    fleet.sessions.clear();
    fleet.join("a1");
    let others = |fleet: &Fleet| {
        let session = fleet.sessions["a1"];
        let assigned = fleet
            .world
            .state
            .shard_reader()
            .shards_for(session, Revision::ZERO);
        assigned.unwrap().others.len()
    };
    assert_eq!(others(&fleet), 0);
    done(&fleet.steer(ShardOrder::Rebalance { set: group("s") }));
    assert_eq!(others(&fleet), 0);
}

#[test]
fn leader_that_declines_to_hand_over_for_a_merge_is_asked_again_later() {
    let mut fleet = Fleet::new(&["a1", "b1"], 2);
    let leader = |fleet: &Fleet, name| {
        let holder = fleet.world.group(name).holder();
        let mut sessions = fleet.sessions.values();
        *sessions.find(|it| Some(it.id) == holder).unwrap()
    };
    let to_other = Command::Transfer {
        group: group("s/0001"),
        to: Some(node("b1")),
        mode: TransferMode::Handover,
    };
    fleet.world.apply(to_other).unwrap();
    fleet.settle();
    let upper = leader(&fleet, "s/0001");
    assert_ne!(leader(&fleet, "s/0000"), upper);
    let shard = group("s/0000");
    done(&fleet.steer(ShardOrder::Merge { shard }));
    fleet.world.check("s/0001", Phase::Draining, Some(upper));
    fleet.world.report_done(upper, "s/0001", Report::Declined);
    fleet.world.check("s/0001", Phase::Active, Some(upper));
    let abort = Command::AbortTransfer {
        group: group("s/0001"),
    };
    let refused = fleet.world.apply(abort);
    assert!(matches!(refused, Err(Rejection::CannotChangeShard { .. })));
    let deadline = fleet.world.group("s/0001").spec.handover_deadline_ms;
    for _ in 0..=deadline / 250 {
        fleet.react();
        fleet.world.advance(250);
    }
    fleet.settle();
    assert_eq!(leader(&fleet, "s/0000"), leader(&fleet, "s/0001"));
}

#[test]
fn whatever_happens_shards_settle_in_the_end() {
    for seed in 0..30 {
        let mut random = Lcg(seed);
        let names = ["a1", "a2", "b1", "b2", "c1"];
        let mut fleet = Fleet::at_level(2, &names[..3], 6);
        for turn in 0..60 {
            // A third of the worlds stays at level 2.
            if turn == seed * 3 {
                fleet.world.raise(3);
            }
            let name = names[random.below(5) as usize];
            let shards: Vec<_> = fleet
                .world
                .state
                .shard_reader()
                .iter()
                .map(|(name, _)| name.clone())
                .collect();
            let shard = shards[random.below(shards.len() as u64) as usize].clone();
            let order = match random.below(12) {
                0 if fleet.sessions.len() > 2 && fleet.sessions.contains_key(name) => {
                    fleet.lose(name);
                    continue;
                }
                1..=3 if !fleet.sessions.contains_key(name) => {
                    fleet.join(name);
                    continue;
                }
                4 => ShardOrder::Drain { node: node(name) },
                5 => ShardOrder::Fill { node: node(name) },
                6 => ShardOrder::Rebalance { set: group("s") },
                7 => ShardOrder::Split { shard },
                8 => ShardOrder::Merge { shard },
                9 => ShardOrder::Move {
                    shard,
                    from: node(name),
                    to: node(names[random.below(5) as usize]),
                },
                _ => {
                    fleet.react();
                    fleet.world.advance(random.below(1_500));
                    continue;
                }
            };
            // Many are refused, which has no effect.
            let _ = fleet.steer(order);
            fleet.check();
        }
        for name in names {
            if !fleet.sessions.contains_key(name) {
                fleet.join(name);
            }
            done(&fleet.steer(ShardOrder::Fill { node: node(name) }));
        }
        fleet.settle();
        for (name, shard) in fleet.world.state.shard_reader().iter() {
            let is_settled = !shard.is_moving() || shard.merges_into.is_some();
            assert!(
                is_settled && shard.replicas.len() == 2,
                "{seed}: {name}: {shard:?}"
            );
        }
    }
}

#[test]
fn session_without_a_live_node_is_refused_instead_of_told_to_delete() {
    let mut fleet = Fleet::new(&["a1", "b1"], 2);
    let ended = fleet.sessions["a1"];
    fleet.lose("a1");
    let lagging = fleet.world.state.clone();
    fleet.join("a1");
    let nodeless = fleet.world.open_client();
    let (state, new) = (&fleet.world.state, fleet.sessions["a1"]);
    let same_id = SessionKey {
        created: Revision(1),
        ..new
    };
    for (state, session) in [(state, ended), (&lagging, new), (state, same_id)] {
        let unknown = Rejection::UnknownSession {
            session: session.id,
        };
        assert_eq!(
            state.shard_reader().shards_for(session, Revision::ZERO),
            Err(unknown)
        );
    }
    let refused = state.shard_reader().shards_for(nodeless, Revision::ZERO);
    assert!(matches!(refused, Err(Rejection::NotANode { .. })));
}

#[test]
fn a_change_of_the_set_leaves_a_shard_its_other_settings() {
    let mut world = Fleet::new(&["a1", "b1"], 2).world;
    let mut own = plain();
    own.require.insert("zone".into(), "a".into());
    done(&world.apply(Command::UpdateGroup {
        group: group("s/0001"),
        spec: own.clone(),
        expected: None,
    }));
    let mut spec = spec();
    spec.group.weight = 7;
    let set = group("s");
    let order = ShardOrder::Change {
        set,
        spec: spec.clone(),
    };
    done(&world.apply(Command::SteerShards { order }));
    own.weight = 7;
    assert_eq!(*world.group("s/0000").spec, spec.group);
    assert_eq!(*world.group("s/0001").spec, own);
}
