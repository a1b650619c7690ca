//! Replica sets, among nodes that do at once what their assignments say.

mod contract;
mod lag;
mod losses;
mod operations;
mod options;

use quorate_types::{
    Assignment, DataId, DataPosition, FencingToken, PollAnswer, ReplicaDirective, ReplicaReport,
    ReplicaRole, SetChange, ShardKey,
};

use super::*;
use crate::{Event, NodeSpec, PollBlock, ShardCommand};

const LOWER: &str = "s/0000";
const UPPER: &str = "s/0001";

/// All nodes host all shards. A copy's id is its session's.
#[derive(Clone)]
struct Stores {
    world: World,
    sessions: BTreeMap<&'static str, SessionKey>,
    /// Whether leaders confirm splits and merges.
    gives: bool,
}

impl Stores {
    fn new(nodes: &[&'static str], count: u32) -> Self {
        let mut world = World::new();
        world.raise(3);
        let spec = ShardSpec {
            replicas: nodes.len() as u32,
            spread: None,
            away_max_ms: 60_000,
            ..spec()
        };
        let set = group("s");
        done(&world.apply(Command::CreateShards { set, count, spec }));
        let mut stores = Self {
            world,
            sessions: BTreeMap::new(),
            gives: false,
        };
        nodes.iter().for_each(|it| stores.join(it, Vec::new()));
        stores.run(20);
        stores
    }

    fn join(&mut self, name: &'static str, stored: Vec<ShardKey>) {
        let mut spec = node_spec(name);
        spec.labels.insert("zone".to_owned(), name[..1].to_owned());
        let session = self.world.open_spec(spec);
        self.host(name, session, stored);
    }

    fn host(&mut self, name: &'static str, session: SessionKey, stored: Vec<ShardKey>) {
        let set = group("s");
        self.sessions.insert(name, session);
        done(
            &self
                .world
                .apply(Command::Shards(ShardCommand::HostReplicas {
                    session,
                    set,
                    stored,
                })),
        );
    }

    fn report(&mut self, session: SessionKey, report: ReplicaReport) {
        let reports = vec![report];
        done(&(self.world).apply(Command::Shards(ShardCommand::Report { session, reports })));
    }

    fn key(&self, shard: &str) -> ShardKey {
        let name = group(shard);
        let id = self
            .world
            .state
            .shard_reader()
            .membership(&name)
            .unwrap()
            .id;
        ShardKey { name, id }
    }

    fn stand(&mut self, session: SessionKey, shard: &str, data: u64) {
        let (shard, data, spec) = (self.key(shard), DataId(data), ContenderSpec::default());
        self.report(session, ReplicaReport::Stand { shard, data, spec });
    }

    fn answer(&mut self, session: SessionKey, shard: &str, token: u64, offset: u64) {
        let Some(tenure) = self.world.group(shard).tenure_key() else {
            return;
        };
        let token = FencingToken(token);
        let at = DataPosition { token, offset };
        let answer = PollAnswer::of_copy(DataId(session.id.0), at, Revision::ZERO);
        self.report(session, ReplicaReport::Answer { tenure, answer });
    }

    fn obey(&mut self, session: SessionKey, it: &Assignment) {
        let (shard, data) = (it.shard.clone(), DataId(session.id.0));
        if it.standing.is_none() {
            self.stand(session, shard.name.as_str(), data.0);
        } else if it.role == ReplicaRole::Loading && it.leader.is_some() {
            let is_loaded = true;
            self.report(
                session,
                ReplicaReport::Progress {
                    shard,
                    data,
                    is_loaded,
                },
            );
        } else if self.gives || matches!(it.change, Some(SetChange::Members(_))) {
            let version = it.version;
            self.report(session, ReplicaReport::Confirm { shard, version });
        } else if self.world.group(shard.name.as_str()).phase == Phase::Polling {
            self.answer(session, shard.name.as_str(), 0, 0);
        }
    }

    /// Lets the nodes work for some quarters of a second. Returns how many deletions were ordered.
    fn run(&mut self, rounds: usize) -> usize {
        let mut deletions = 0;
        for _ in 0..rounds {
            for session in self.sessions.values().copied().collect::<Vec<_>>() {
                for directive in self.world.state.shard_reader().replica_standing(session.id) {
                    match directive {
                        ReplicaDirective::Host(it) => self.obey(session, &it),
                        ReplicaDirective::Delete(shard) => {
                            deletions += 1;
                            self.report(session, ReplicaReport::Deleted { shard });
                        }
                        _ => {}
                    }
                }
            }
            self.world.answer_all();
            self.world.advance(250);
        }
        deletions
    }

    fn leader(&self, shard: &str) -> SessionKey {
        let holder = self.world.group(shard).holder().unwrap();
        self.world.state.session(holder).unwrap().key
    }

    fn steer(&mut self, order: ShardOrder) {
        done(&self.world.apply(Command::SteerShards { order }));
    }

    fn is_giving(&self, shard: &str) -> bool {
        let membership = self
            .world
            .state
            .shard_reader()
            .membership(&group(shard))
            .unwrap();
        matches!(membership.change, Some((SetChange::Give { .. }, _)))
    }

    /// Ends the tenure, so that a poll waits for answers.
    fn depose(&mut self, shard: &str) {
        let (holder, mode) = (self.leader(shard), TransferMode::Force);
        let group = group(shard);
        done(&self.world.apply(Command::Transfer {
            group,
            to: None,
            mode,
        }));
        self.world.release(holder, shard, None);
        self.world.check(shard, Phase::Polling, None);
    }

    /// Returns the leader and its followers.
    fn depose_one_of_three(&mut self) -> (SessionKey, [SessionKey; 2]) {
        let leader = self.leader(LOWER);
        self.depose(LOWER);
        let others = self.sessions.values().copied().filter(|it| *it != leader);
        (leader, others.collect::<Vec<_>>().try_into().unwrap())
    }
}

#[test]
fn copy_that_a_node_brings_back_is_deleted_only_once_the_leader_shows_that_it_lives() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    // They may be dead, but their sessions last.
    let members = std::mem::take(&mut stores.sessions);
    stores.join("d", vec![stores.key(LOWER)]);
    assert_eq!(stores.run(20), 0);
    stores.sessions.extend(members);
    assert_eq!(stores.run(20), 1);
}

#[test]
fn replica_may_have_only_few_and_short_endpoints() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let session = stores.sessions["a"];
    for (count, bytes, fits) in [(8, 75, true), (9, 1, false), (1, 601, false)] {
        let mut spec = ContenderSpec::default();
        spec.configuration.endpoints = vec!["x".repeat(bytes); count];
        let groups = vec![(group(LOWER), spec)];
        let outcome = stores.world.apply(Command::Contend { session, groups });
        assert_eq!(matches!(outcome, Ok(crate::Reply::Done { .. })), fits);
    }
}

#[test]
fn leader_that_loses_its_copy_is_replaced() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let leader = stores.leader(LOWER);
    stores.stand(leader, LOWER, 999);
    stores.world.check(LOWER, Phase::Revoking, Some(leader));
}

#[test]
fn answer_of_a_copy_that_is_lost_during_the_poll_is_void() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let (leader, [lost, other]) = stores.depose_one_of_three();
    stores.answer(lost, LOWER, 1, 101);
    stores.stand(lost, LOWER, 999);
    stores.answer(other, LOWER, 1, 100);
    stores.answer(leader, LOWER, 1, 99);
    stores.world.advance(10_000);
    stores.world.check(LOWER, Phase::Active, Some(other));
}

#[test]
fn copy_with_a_token_of_another_restore_blocks_the_poll() {
    let mut stores = Stores::new(&["a"], 1);
    stores.depose(LOWER);
    stores.answer(stores.sessions["a"], LOWER, 1 << 40, 1);
    let blocked = stores
        .world
        .state
        .group_reader()
        .blocked_groups(&group("s"))
        .unwrap();
    assert_eq!(blocked[0].block, PollBlock::TokenAhead(node("a")));
    assert_eq!(blocked[0].survivor, None);
}

#[test]
fn merge_waits_quietly_for_followers_and_can_be_called_off() {
    let mut stores = Stores::new(&["a", "b"], 2);
    let shard = || group(LOWER);
    stores.steer(ShardOrder::Merge { shard: shard() });
    stores.run(20);
    assert!(stores.is_giving(UPPER));
    let leader = stores.leader(LOWER);
    let follower = stores.sessions.values().copied().find(|it| *it != leader);
    stores.sessions.retain(|_, it| *it == leader);
    stores.world.expire(&[follower.unwrap()]);
    for _ in 0..8 {
        stores.run(1);
        assert!(!stores.is_giving(UPPER));
        let is_directive = |it: &Event| matches!(it, Event::ReplicaDirective { .. });
        assert!(!stores.world.events.iter().any(is_directive));
    }
    stores.steer(ShardOrder::Split { shard: shard() });
    let shards = stores.world.state.shard_reader().iter();
    let merges: Vec<_> = shards.map(|(_, it)| it.merges_into.is_some()).collect();
    assert_eq!(merges, [false, false]);
}

#[test]
fn split_and_merge_wait_for_a_node_that_is_away() {
    for count in [1, 2] {
        let mut stores = Stores::new(&["a", "b", "c"], count);
        let away = stores.sessions.remove("c").unwrap();
        stores.world.expire(&[away]);
        stores.run(8);
        let shard = group(LOWER);
        stores.steer(match count {
            1 => ShardOrder::Split { shard },
            _ => ShardOrder::Merge { shard },
        });
        stores.run(40);
        assert!(!stores.is_giving(LOWER) && !stores.is_giving(UPPER));
        stores.join("c", Vec::new());
        for shard in [LOWER, UPPER] {
            stores.stand(stores.sessions["c"], shard, away.id.0);
        }
        stores.run(40);
        assert!(stores.is_giving([LOWER, UPPER][count as usize - 1]));
    }
}

#[test]
fn split_goes_on_as_long_as_its_leader_reports_progress() {
    for is_reported in [true, false] {
        let mut stores = Stores::new(&["a", "b", "c"], 1);
        let shard = group(LOWER);
        stores.steer(ShardOrder::Split { shard });
        for _ in 0..10 {
            stores.run(4);
            stores.world.advance(9_000);
            let (leader, shard) = (stores.leader(LOWER), stores.key(LOWER));
            let (data, is_loaded) = (DataId(leader.id.0), false);
            if is_reported {
                stores.report(
                    leader,
                    ReplicaReport::Progress {
                        shard,
                        data,
                        is_loaded,
                    },
                );
            }
        }
        stores.gives = true;
        stores.run(4);
        let routes = [LOWER, UPPER].map(|it| stores.world.state.shard_reader().route(&group(it)));
        assert_eq!(routes[1].is_some(), is_reported);
    }
}

#[test]
fn leader_that_is_cut_off_from_its_followers_can_be_replaced() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let (leader, others) = stores.depose_one_of_three();
    for (session, offset) in [(leader, 105), (others[0], 99), (others[1], 100)] {
        stores.answer(session, LOWER, 1, offset);
    }
    stores.world.check(LOWER, Phase::Active, Some(others[1]));
}

#[test]
fn set_gets_a_leader_although_all_its_followers_cool_down() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let mut spec = stores.world.group(LOWER).spec.as_ref().clone();
    (spec.cooldown_ms, spec.cooldown_max_ms) = (600_000, 600_000);
    let spec = ShardSpec {
        replicas: 3,
        spread: None,
        group: spec,
        ..super::spec()
    };
    stores.steer(ShardOrder::Change {
        set: group("s"),
        spec,
    });
    for round in 0..6 {
        let leader = stores.leader(LOWER);
        let name = *stores.sessions.iter().find(|it| *it.1 == leader).unwrap().0;
        stores.world.expire(&[leader]);
        stores.sessions.remove(name);
        stores.run(4);
        assert_eq!(stores.world.group(LOWER).phase, Phase::Active, "{round}");
        stores.join(name, vec![stores.key(LOWER)]);
        stores.run(20);
    }
}

#[test]
fn handover_loses_no_write_when_its_successor_is_lost() {
    let mut stores = Stores::new(&["a", "b", "c", "d"], 1);
    let leader = stores.leader(LOWER);
    let mut others = stores.sessions.clone();
    others.retain(|_, it| *it != leader);
    let (name, successor) = others.pop_first().unwrap();
    done(&stores.world.apply(Command::Transfer {
        group: group(LOWER),
        to: Some(node(name)),
        mode: TransferMode::Handover,
    }));
    stores.world.release(leader, LOWER, None);
    stores.world.expire(&[successor]);
    for session in others.into_values() {
        stores.answer(session, LOWER, 1, 99);
    }
    stores.world.check(LOWER, Phase::Polling, None);
    stores.answer(leader, LOWER, 1, 105);
    stores.world.check(LOWER, Phase::Active, Some(leader));
}

#[test]
fn member_on_a_closed_node_leads_if_no_other_is_left() {
    for admission in [NodeAdmission::Cordoned, NodeAdmission::Draining] {
        let mut stores = Stores::new(&["a", "b", "c"], 1);
        let (leader, token) = (stores.leader(LOWER), stores.world.group(LOWER).token_last.0);
        let mut others = stores.sessions.clone();
        others.retain(|_, it| *it != leader);
        for node in others.keys().map(|it| node(it)) {
            done(&stores.world.apply(Command::AdmitNode { node, admission }));
        }
        stores.world.expire(&[leader]);
        let others: Vec<_> = others.into_values().collect();
        stores.answer(others[0], LOWER, token, 99);
        stores.answer(others[1], LOWER, token, 105);
        stores.world.check(LOWER, Phase::Active, Some(others[1]));
    }
}

#[test]
fn released_position_is_awaited_though_the_successor_died_before_the_release() {
    let mut stores = Stores::new(&["a", "b", "c", "d", "e"], 1);
    let (leader, token) = (stores.leader(LOWER), stores.world.group(LOWER).token_last.0);
    let mut others = stores.sessions.clone();
    others.retain(|_, it| *it != leader);
    let (name, successor) = others.pop_first().unwrap();
    done(&stores.world.apply(Command::Transfer {
        group: group(LOWER),
        to: Some(node(name)),
        mode: TransferMode::Handover,
    }));
    stores.world.expire(&[successor]);
    stores.world.release(leader, LOWER, Some(105));
    for session in others.into_values() {
        stores.answer(session, LOWER, token, 99);
    }
    stores.world.check(LOWER, Phase::Polling, None);
    stores.answer(leader, LOWER, token, 105);
    stores.world.check(LOWER, Phase::Active, Some(leader));
}

#[test]
fn leader_in_a_new_session_is_elected_alone_only_if_it_would_detect_a_loss() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let leader = stores.leader(LOWER);
    let (name, _) = stores
        .sessions
        .iter()
        .find(|(_, it)| **it == leader)
        .unwrap();
    let (name, all) = (*name, Vec::from_iter(stores.sessions.values().copied()));
    stores.world.expire(&all);
    stores.join(name, vec![stores.key(LOWER)]);
    let session = stores.sessions[name];
    for (data, detects_loss, phase, holder) in [
        (leader.id.0, false, Phase::Polling, None),
        (leader.id.0, true, Phase::Active, Some(session)),
        (999, true, Phase::Polling, None),
    ] {
        let mut stores = stores.clone();
        stores.stand(session, LOWER, leader.id.0);
        stores.stand(session, LOWER, data);
        let tenure = stores.world.group(LOWER).tenure_key().unwrap();
        let mut answer = PollAnswer::of_copy(DataId(data), DataPosition::default(), Revision::ZERO);
        answer.detects_loss = detects_loss;
        stores.report(session, ReplicaReport::Answer { tenure, answer });
        stores.world.check(LOWER, phase, holder);
    }
}

#[test]
fn set_that_is_short_of_its_new_size_acknowledges_by_majority() {
    let mut stores = Stores::new(&["a"], 1);
    stores.join("b", Vec::new());
    let spec = ShardSpec {
        replicas: 3,
        spread: None,
        ..spec()
    };
    stores.steer(ShardOrder::Change {
        set: group("s"),
        spec,
    });
    stores.run(20);
    let set = &stores
        .world
        .state
        .shard_reader()
        .membership(&group(LOWER))
        .unwrap()
        .set;
    assert_eq!((set.members.len(), set.acks), (2, 1));
}

#[test]
fn split_that_would_be_called_off_at_once_is_refused() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let lost = stores.sessions.remove("c").unwrap();
    stores.world.expire(&[lost]);
    stores.world.advance(61_000);
    stores.run(20);
    let order = ShardOrder::Split {
        shard: group(LOWER),
    };
    let refused = stores.world.apply(Command::SteerShards { order });
    let why = refused.unwrap_err().to_string();
    assert!(why.contains("node \"c\" is away"), "{why}");
}

#[test]
fn loss_is_not_accepted_while_a_live_member_that_cannot_lead_has_the_data() {
    for restarts in [false, true] {
        let mut stores = Stores::new(&["a", "b", "c"], 1);
        let [a, b, c] = ["a", "b", "c"].map(|it| stores.sessions[it]);
        let labels = [("zone".to_owned(), "c".to_owned())];
        let spec = quorate_types::GroupSpec {
            require: labels.clone().into(),
            ..stores.world.group(LOWER).spec.as_ref().clone()
        };
        let (name, expected) = (group(LOWER), None);
        let update = Command::UpdateGroup {
            group: name.clone(),
            spec,
            expected,
        };
        stores.world.apply(update).unwrap();
        stores.world.expire(&[a, c]);
        if restarts {
            stores.world.expire(&[b]);
            stores.join("b", vec![stores.key(LOWER)]);
        }
        let mut wiped = node_spec("c");
        wiped.labels = labels.into();
        let c = stores.world.open_spec(wiped);
        stores.host("c", c, Vec::new());
        stores.stand(c, LOWER, c.id.0);
        if stores.world.group(LOWER).holder() == Some(b.id) {
            stores.depose(LOWER);
        }
        stores.answer(c, LOWER, 0, 0);
        if !restarts {
            stores.answer(b, LOWER, 1, 40);
        }
        let blocked = stores
            .world
            .state
            .group_reader()
            .blocked_groups(&name)
            .unwrap();
        assert_eq!(
            (&blocked[0].survivor, &blocked[0].awaited),
            (&None, &Some(node("b")))
        );
        let accept = |stores: &mut Stores| {
            let (name, seen) = (name.clone(), stores.world.revision());
            (stores.world).apply(Command::Shards(ShardCommand::AcceptLoss { name, seen }))
        };
        accept(&mut stores).unwrap_err();
        stores.world.expire(&[stores.sessions["b"]]);
        accept(&mut stores).unwrap();
    }
}

#[test]
fn node_that_missed_a_merge_keeps_its_copy_until_a_rebalance_of_a_served_set() {
    for are_others_lost in [true, false] {
        let mut stores = Stores::new(&["a", "b", "c"], 2);
        let (stored, upper) = (
            vec![stores.key(LOWER), stores.key(UPPER)],
            stores.key(UPPER),
        );
        stores.steer(ShardOrder::Merge {
            shard: group(LOWER),
        });
        stores.run(40);
        let leader = stores.leader(UPPER);
        let (&name, _) = (stores.sessions.iter())
            .find(|(_, it)| **it != leader)
            .unwrap();
        let away = stores.sessions.remove(name).unwrap();
        stores.gives = true;
        stores.run(1);
        stores.gives = false;
        stores.world.expire(&[away]);
        stores.run(8);
        assert_eq!(stores.world.state.shard_reader().shard(&group(UPPER)), None);
        if are_others_lost {
            let others: Vec<_> = std::mem::take(&mut stores.sessions).into_values().collect();
            stores.world.expire(&others);
        }
        stores.join(name, stored);
        assert_eq!(stores.run(8), 0);
        stores.world.plans = false;
        let losses = stores.losses(&ShardOrder::Rebalance { set: group("s") });
        assert_eq!(
            losses.contains(&format!("{UPPER} on {name}")),
            !are_others_lost
        );
        stores.steer(ShardOrder::Rebalance { set: group("s") });
        let (back, deletion) = (stores.sessions[name], ReplicaDirective::Delete(upper));
        let is_ordered = stores.world.events.iter().any(|event| {
            matches!(event, Event::ReplicaDirective { session, directive, .. } if *session == back && **directive == deletion)
        });
        assert_eq!(is_ordered, !are_others_lost);
    }
}

#[test]
fn member_that_restarts_during_its_move_stays_until_its_replacement_has_loaded() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let leader = stores.leader(LOWER);
    let (&name, &session) = stores
        .sessions
        .iter()
        .find(|(_, it)| **it != leader)
        .unwrap();
    stores.join("d", Vec::new());
    // It loads for longer than this test runs.
    stores.sessions.remove("d");
    stores.steer(ShardOrder::Drain { node: node(name) });
    stores.sessions.remove(name);
    stores.world.expire(&[session]);
    stores.run(20);
    let set = &stores
        .world
        .state
        .shard_reader()
        .membership(&group(LOWER))
        .unwrap()
        .set;
    assert!(set.member_on(&node(name)).is_some(), "{set:?}");
}

#[test]
fn copies_join_together_if_the_leader_needs_them_all() {
    let mut stores = Stores::new(&["a", "b", "c", "d", "e"], 1);
    let leader = stores.leader(LOWER);
    let lost: Vec<_> = stores
        .sessions
        .extract_if(.., |_, it| *it != leader)
        .collect();
    stores
        .world
        .expire(&lost.iter().map(|(_, it)| *it).collect::<Vec<_>>());
    // Two return with empty disks.
    lost[..2]
        .iter()
        .for_each(|(name, _)| stores.join(name, Vec::new()));
    stores.run(20);
    let set = &stores
        .world
        .state
        .shard_reader()
        .membership(&group(LOWER))
        .unwrap()
        .set;
    let is_live =
        |it: &&quorate_types::Member| stores.sessions.values().any(|key| key.id.0 == it.data.0);
    assert_eq!(
        (set.members.iter().filter(is_live).count(), set.acks),
        (3, 2)
    );
}

impl Stores {
    fn ask_for(&mut self, replicas: u32) {
        let (_, set) = self.world.state.shards().sets().next().unwrap();
        let spec = ShardSpec {
            replicas,
            ..set.spec.clone()
        };
        self.steer(ShardOrder::Change {
            set: group("s"),
            spec,
        });
    }
}

#[test]
fn set_that_shrinks_always_has_the_followers_that_a_write_needs() {
    let mut stores = Stores::new(&["a", "b", "c", "d", "e"], 1);
    stores.ask_for(1);
    for _ in 0..60 {
        stores.run(1);
        let set = &stores
            .world
            .state
            .shard_reader()
            .membership(&group(LOWER))
            .unwrap()
            .set;
        assert!(set.members.len() > set.acks as usize, "{set:?}");
    }
}

#[test]
fn copy_that_is_taken_back_while_it_joins_follows_until_the_change_ends() {
    let mut stores = Stores::new(&["a"], 1);
    stores.join("b", Vec::new());
    stores.ask_for(2);
    // The leader is slow to confirm.
    stores.sessions.remove("a");
    stores.run(20);
    stores.ask_for(1);
    let directives = stores
        .world
        .state
        .shard_reader()
        .replica_standing(stores.sessions["b"].id);
    let [ReplicaDirective::Host(it)] = &directives[..] else {
        panic!("{directives:?}")
    };
    assert!(
        it.change.is_some() && it.role == ReplicaRole::Following,
        "{it:?}"
    );
}

#[test]
fn second_survivor_of_a_loss_keeps_its_copy_until_others_have_loaded() {
    let mut stores = Stores::new(&["a", "b", "c", "d", "e"], 1);
    let lost = ["c", "d", "e"].map(|it| stores.sessions.remove(it).unwrap());
    stores.world.expire(&lost);
    if stores.world.group(LOWER).holder().is_some() {
        stores.depose(LOWER);
    }
    stores.answer(stores.sessions["a"], LOWER, 1, 9);
    stores.answer(stores.sessions["b"], LOWER, 1, 8);
    let (name, seen) = (group(LOWER), stores.world.revision());
    done(&(stores.world).apply(Command::Shards(ShardCommand::AcceptLoss { name, seen })));
    stores.join("f", Vec::new());
    let slow = stores.sessions.remove("f").unwrap();
    stores.steer(ShardOrder::Drain { node: node("b") });
    assert_eq!(stores.run(20), 0);
    stores.sessions.insert("f", slow);
    ["c", "d", "e"]
        .into_iter()
        .for_each(|it| stores.join(it, Vec::new()));
    assert_eq!(stores.run(80), 1);
}

#[test]
fn cordon_elsewhere_keeps_a_replaced_copy_but_not_its_vote() {
    for (cordoned, old) in [("a", "b"), ("b", "c"), ("c", "a")] {
        let mut stores = Stores::new(&["a", "b", "c"], 1);
        let admit = |admission| Command::AdmitNode {
            node: node(cordoned),
            admission,
        };
        done(&stores.world.apply(admit(NodeAdmission::Cordoned)));
        stores.join("d", Vec::new());
        stores.steer(ShardOrder::Drain { node: node(old) });
        assert_eq!(stores.run(60), 0);
        let set = &stores
            .world
            .state
            .shard_reader()
            .membership(&group(LOWER))
            .unwrap()
            .set;
        assert_eq!((set.members.len(), set.member_on(&node(old))), (3, None));
        done(&stores.world.apply(admit(NodeAdmission::Open)));
        assert_eq!(stores.run(20), 1);
    }
}

#[test]
fn loss_is_not_accepted_while_a_node_opens_the_copy_that_it_brought() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let (leader, [lost, survivor]) = stores.depose_one_of_three();
    stores.world.expire(&[leader, lost]);
    stores.answer(survivor, LOWER, 1, 5);
    stores.join("d", vec![stores.key(LOWER)]);
    let blocked = stores
        .world
        .state
        .group_reader()
        .blocked_groups(&group(LOWER))
        .unwrap();
    assert_eq!(
        (&blocked[0].survivor, &blocked[0].awaited),
        (&None, &Some(node("d")))
    );
}

#[test]
fn set_that_shrinks_ends_on_live_nodes_whichever_followers_fail_halfway() {
    let cases = [1, 3].map(|replicas| (replicas + 1..=7).map(move |size| (replicas, size)));
    for (replicas, size) in cases.into_iter().flatten() {
        let mut halfway = Stores::new(&["a", "b", "c", "d", "e", "f", "g"], 1);
        let set = |it: &Stores| {
            it.world
                .state
                .shard_reader()
                .membership(&group(LOWER))
                .unwrap()
                .set
                .clone()
        };
        halfway.ask_for(replicas as u32);
        while set(&halfway).members.len() > size
            || halfway.world.group(LOWER).phase != Phase::Active
        {
            halfway.run(1);
        }
        let (members, leader) = (set(&halfway).members, halfway.leader(LOWER));
        let followers = members.iter().filter(|it| it.data.0 != leader.id.0);
        for failures in 0..1_u32 << (members.len() - 1) {
            if members.len() - failures.count_ones() as usize <= replicas / 2 {
                continue;
            }
            let mut stores = halfway.clone();
            for (_, failed) in (0..)
                .zip(followers.clone())
                .filter(|(at, _)| failures >> at & 1 == 1)
            {
                let session = stores.sessions.remove(failed.node.as_str()).unwrap();
                stores.world.expire(&[session]);
            }
            stores.run(60);
            let set = set(&stores);
            let live =
                (set.members.iter()).filter(|it| stores.sessions.contains_key(it.node.as_str()));
            assert!(
                live.count() > set.acks as usize,
                "{size} {failures:b}: {set:?}"
            );
            assert_eq!(
                set.acks as usize,
                replicas / 2,
                "{size} {failures:b}: {set:?}"
            );
        }
    }
}

#[test]
fn node_that_returns_with_an_empty_disk_copies_nothing_out_of_turn() {
    let mut stores = Stores::new(&["a", "b", "c"], 8);
    stores.world.expire(&[stores.sessions["c"]]);
    stores.join("c", Vec::new());
    let directives = stores
        .world
        .state
        .shard_reader()
        .replica_standing(stores.sessions["c"].id);
    let waits = |it: &&ReplicaDirective| matches!(it, ReplicaDirective::Host(it) if it.role == ReplicaRole::Waiting);
    assert_eq!(directives.iter().filter(waits).count(), 8);
}

#[test]
fn move_does_not_raise_the_acknowledgements_of_a_set_that_cannot_grow() {
    let mut stores = Stores::new(&["a"], 1);
    let spec = ShardSpec {
        replicas: 2,
        spread: Some("rack".into()),
        ..spec()
    };
    stores.steer(ShardOrder::Change {
        set: group("s"),
        spec,
    });
    stores.join("b", Vec::new());
    stores.run(20);
    stores.steer(ShardOrder::Drain { node: node("a") });
    stores.run(80);
    let set = &stores
        .world
        .state
        .shard_reader()
        .membership(&group(LOWER))
        .unwrap()
        .set;
    assert!(set.member_on(&node("b")).is_some(), "{set:?}");
    assert_eq!((set.members.len(), set.acks), (1, 0));
}

#[test]
fn operation_leaves_a_set_the_copies_that_a_write_needs() {
    for (answers, needed) in [(3, 3), (2, 4), (1, 4)] {
        let mut stores = Stores::new(&["a", "b", "c", "d", "e"], 1);
        let mut spec = stores
            .world
            .state
            .shards()
            .sets()
            .next()
            .unwrap()
            .1
            .spec
            .clone();
        spec.group.policy = ElectionPolicy::Freshest {
            answers_min: Some(answers),
        };
        stores.steer(ShardOrder::Change {
            set: group("s"),
            spec,
        });
        stores.run(20);
        assert_eq!(
            stores
                .world
                .state
                .shard_reader()
                .others_needed(&group(LOWER)),
            needed
        );
    }
}

#[test]
fn restarted_node_is_opening_until_it_has_stood_with_each_copy() {
    let mut stores = Stores::new(&["a", "b", "c"], 2);
    let old = stores.sessions["c"];
    stores.world.expire(&[old]);
    stores.join("c", Vec::new());
    for shard in [LOWER, UPPER] {
        assert!(
            stores
                .world
                .state
                .shard_reader()
                .is_opening_copies(&node("c"))
        );
        stores.stand(stores.sessions["c"], shard, old.id.0);
    }
    assert!(
        !stores
            .world
            .state
            .shard_reader()
            .is_opening_copies(&node("c"))
    );
}

#[test]
fn set_keeps_all_its_zones_while_all_its_replicas_move() {
    let mut stores = Stores::new(&["a1", "b1", "c1"], 1);
    let spec = ShardSpec {
        replicas: 3,
        ..spec()
    };
    stores.steer(ShardOrder::Change {
        set: group("s"),
        spec,
    });
    ["a2", "b2", "c2"]
        .into_iter()
        .for_each(|it| stores.join(it, Vec::new()));
    stores.run(8);
    for name in ["a1", "b1", "c1"] {
        stores.steer(ShardOrder::Drain { node: node(name) });
    }
    let mut members = Vec::new();
    for _ in 0..200 {
        stores.run(1);
        let set = &stores
            .world
            .state
            .shard_reader()
            .membership(&group(LOWER))
            .unwrap()
            .set;
        members = set.members.iter().map(|it| it.node.to_string()).collect();
        let zones: BTreeSet<_> = members.iter().map(|it| &it[..1]).collect();
        assert_eq!(zones.len(), 3, "{members:?}");
    }
    members.sort();
    assert_eq!(members, ["a2", "b2", "c2"]);
}

#[test]
fn degraded_cluster_repairs_a_set_but_begins_no_other_copy() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let members = |stores: &Stores| {
        let set = &stores
            .world
            .state
            .shard_reader()
            .membership(&group(LOWER))
            .unwrap()
            .set;
        String::from_iter(set.members.iter().map(|it| it.node.to_string()))
    };
    let before = members(&stores);
    stores.world.pin(Some(quorate_types::ClusterMode::Degraded));
    stores.join("d", Vec::new());
    stores.steer(ShardOrder::Drain { node: node("c") });
    stores.run(40);
    assert_eq!(members(&stores), before);
    let lost = stores.sessions.remove("c").unwrap();
    stores.world.expire(&[lost]);
    stores.run(40);
    assert!(members(&stores).contains('d'));
}

#[test]
fn split_whose_half_nobody_could_lead_is_refused_or_waits() {
    let mut stores = Stores::new(&["a", "b"], 1);
    let split = || Command::SteerShards {
        order: ShardOrder::Split {
            shard: group(LOWER),
        },
    };
    let restart = |stores: &mut Stores, name, max_tenures| {
        let old = stores.sessions[name];
        stores.world.expire(&[old]);
        let session = stores.world.open_spec(NodeSpec {
            max_tenures,
            ..node_spec(name)
        });
        stores.host(name, session, Vec::new());
        stores.run(40);
    };
    let admit = |stores: &mut Stores, name, admission| {
        done(&stores.world.apply(Command::AdmitNode {
            node: node(name),
            admission,
        }));
    };
    restart(&mut stores, "a", 1);
    admit(&mut stores, "b", NodeAdmission::Cordoned);
    restart(&mut stores, "b", 0);
    assert_eq!(stores.leader(LOWER), stores.sessions["a"]);
    assert!(
        stores
            .world
            .apply(split())
            .unwrap_err()
            .to_string()
            .contains("max_tenures")
    );
    admit(&mut stores, "b", NodeAdmission::Open);
    done(&stores.world.apply(split()));
    stores.run(8);
    assert!(stores.is_giving(LOWER));
    admit(&mut stores, "b", NodeAdmission::Cordoned);
    stores.gives = true;
    stores.run(8);
    assert_eq!(
        stores
            .world
            .state
            .shard_reader()
            .shard(&group(LOWER))
            .unwrap()
            .slots
            .to,
        SLOTS
    );
    admit(&mut stores, "b", NodeAdmission::Open);
    stores.run(8);
    stores.gives = false;
    stores.run(8);
    assert_eq!(stores.world.group(UPPER).phase, Phase::Active);
}

#[test]
fn node_that_keeps_crashing_is_short_of_a_replica_and_is_replaced() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let crash = |stores: &mut Stores, times| {
        for _ in 0..times {
            let old = stores.sessions["c"];
            stores.world.expire(&[old]);
            stores.join("c", vec![stores.key(LOWER)]);
            stores.run(60);
        }
    };
    let short = |stores: &Stores| {
        let state = &stores.world.state;
        state
            .shard_reader()
            .shard_health(state.cluster_time())
            .next()
            .unwrap()
            .1
            .under_replicated
    };
    crash(&mut stores, 4);
    assert_eq!(short(&stores), 0, "that took less than `away_max`");
    crash(&mut stores, 1);
    assert_eq!(short(&stores), 1);
    stores.join("d", Vec::new());
    crash(&mut stores, 2);
    let set = &stores
        .world
        .state
        .shard_reader()
        .membership(&group(LOWER))
        .unwrap()
        .set;
    assert!(set.member_on(&node("d")).is_some() && set.member_on(&node("c")).is_none());
    assert_eq!(short(&stores), 0);
}

#[test]
fn split_is_called_off_after_three_tries() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    stores.steer(ShardOrder::Split {
        shard: group(LOWER),
    });
    for _ in 0..3 {
        stores.run(8);
        assert!(stores.is_giving(LOWER));
        let (shard, step) = (group(LOWER), crate::SetStep::Cancel);
        let cancel = vec![crate::ShardAction::Set { shard, step }];
        done(
            &stores
                .world
                .apply(Command::Shards(ShardCommand::Planned(cancel))),
        );
    }
    stores.run(8);
    assert!(
        !stores.is_giving(LOWER)
            && stores
                .world
                .state
                .shard_reader()
                .shard(&group(UPPER))
                .is_none()
    );
}

/// Makes forced transfers need the approval of `ada` or `abe`.
fn guard_forced_transfers(world: &mut World) {
    use crate::AccessChange;
    use crate::tests::access::{enable, grant, role};
    use quorate_types::{AccessRole, Action, ApprovalRule};

    let rule = Some(ApprovalRule {
        approvals: 1,
        from: AccessRole::Admin,
        within_ms: 60_000,
    });
    let action = Action::ForcedTransfer;
    for admin in ["ada", "abe"] {
        let change = grant(admin, role(AccessRole::Admin, ""));
        world.change("anonymous", change).unwrap();
    }
    for change in [enable(), AccessChange::Require { action, rule }] {
        world.change("ada", change).unwrap();
    }
}

#[test]
fn addition_that_leaves_a_short_set_fewer_replicas_waits() {
    let mut world = Stores::new(&["a1", "b1", "c1", "d1"], 1).world;
    let mut spec = world.state.shards().spec_of(&group("s")).unwrap().clone();
    spec.replicas = 5;
    let set = group("s");
    let order = ShardOrder::Change { set, spec };
    done(&world.apply(Command::SteerShards { order }));
    guard_forced_transfers(&mut world);
    let add = Command::Shards(ShardCommand::Resize(crate::Resize {
        set: group("s"),
        node: node_spec("d1").name,
        is_added: true,
        replicas: 4,
    }));
    let asked = world.by("ada", add);
    assert!(
        matches!(asked, Err(Rejection::NeedsApproval { .. })),
        "{asked:?}"
    );
}

#[test]
fn removal_that_lowers_the_confirmations_waits_and_lapses_with_a_pause() {
    use crate::{Decision, Resize};

    let mut world = Stores::new(&["a1", "b1", "c1", "d1"], 1).world;
    guard_forced_transfers(&mut world);
    let remove = Command::Shards(ShardCommand::Resize(Resize {
        set: group("s"),
        node: node_spec("d1").name,
        is_added: false,
        replicas: 3,
    }));
    let change = match world.by("ada", remove) {
        Err(Rejection::NeedsApproval { change, .. }) => change,
        other => panic!("one confirmation would replace two: {other:?}"),
    };
    let mut spec = (*world.group("s/0000").spec).clone();
    spec.prefer.push(("quorate/paused".into(), "true".into()));
    let pause = Command::UpdateGroup {
        group: group("s/0000"),
        spec,
        expected: None,
    };
    let Err(Rejection::NeedsApproval { change: paused, .. }) = world.by("ada", pause) else {
        panic!("a pause turns failover off")
    };
    let decision = Decision::Approve;
    let approve = Command::Decide {
        change: paused,
        decision: decision.clone(),
    };
    world.by("abe", approve).unwrap();
    assert_eq!(
        world.by("abe", Command::Decide { change, decision }),
        Err(Rejection::UnknownChange { change })
    );

    // A change that needs no approval does not end the pause.
    let mut spec = world.state.shards().spec_of(&group("s")).unwrap().clone();
    spec.group.prefer.push(("zone".into(), "b".into()));
    let set = group("s");
    let order = ShardOrder::Change { set, spec };
    world.by("ada", Command::SteerShards { order }).unwrap();
    let labels = world.group("s/0000").spec.prefer.iter().map(|it| &it.0);
    assert_eq!(Vec::from_iter(labels), ["zone", "quorate/paused"]);
}
