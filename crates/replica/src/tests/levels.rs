//! When the feature level is raised, and which peers get messages meanwhile (protocol, section 8).

use quorate_consensus::{Body, Entry, Message};
use quorate_coord::{Envelope, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MIN};
use quorate_types::{ClusterTime, FeatureLevel, LogIndex, Term};

use super::*;

const OLD: FeatureLevel = FEATURE_LEVEL_MIN;
const NEW: FeatureLevel = FEATURE_LEVEL_MAX;

impl Cluster {
    /// Tells every other replica the highest level that `peer` supports, or `None` if it is away.
    pub(super) fn introduce(&mut self, peer: ReplicaId, level: Option<FeatureLevel>) {
        let others: Vec<ReplicaId> = self.replicas.keys().copied().collect();
        for id in others.into_iter().filter(|id| *id != peer) {
            self.step(id, Input::PeerLevel { peer, level });
        }
        self.deliver();
    }

    fn levels(&self) -> Vec<FeatureLevel> {
        let replicas = self.replicas.values();
        replicas.map(|of| of.state().feature_level()).collect()
    }
}

/// Three voters and a learner.
fn members() -> Configuration {
    let ids = (1..=4).map(ReplicaId);
    Configuration {
        epoch: ConfigEpoch(1),
        incoming: VoterSet::majority((1..=3).map(ReplicaId).collect()),
        learners: BTreeSet::from([ReplicaId(4)]),
        members: ids.map(|id| (id, Member::default())).collect(),
        ..Configuration::default()
    }
}

/// The state of a cluster that has created a group at an earlier level.
fn state_at(level: FeatureLevel) -> State {
    let groups = vec![(GroupName::new("g").unwrap(), GroupSpec::default())];
    let commands = [
        Command::RaiseFeatureLevel { level },
        Command::CreateGroups { groups },
    ];
    let mut state = State::new();
    for (index, command) in (1..).zip(commands) {
        let envelope = Replica::own_envelope(ClusterTime(index), command);
        let outcome = state.apply(LogIndex(index), Term(1), &envelope, &mut Vec::new());
        outcome.unwrap();
    }
    state
}

/// A cluster at the previous release's level, whose members have not told theirs yet.
fn cluster() -> Cluster {
    let mut cluster = Cluster::unintroduced(&members(), &state_at(OLD));
    cluster.run(ms(2_000));
    cluster
}

#[test]
fn a_new_cluster_begins_at_the_highest_level_that_its_connected_founders_support() {
    for level in [OLD, NEW] {
        let mut cluster = Cluster::unintroduced(&members(), &State::new());
        cluster.paused.insert(ReplicaId(3));
        for (member, level) in [(1, NEW), (2, NEW), (4, level)] {
            cluster.introduce(ReplicaId(member), Some(level));
        }
        cluster.run(ms(3_000));
        assert_eq!(cluster.levels(), [level, level, FEATURE_LEVEL_FIRST, level]);
        assert!(cluster.state().identity().is_some());
    }
}

#[test]
fn calls_wait_with_the_first_leader_for_a_founder_that_starts_a_moment_later() {
    let mut cluster = Cluster::unintroduced(&members(), &State::new());
    (1..=3).for_each(|member| cluster.introduce(ReplicaId(member), Some(NEW)));
    while cluster.replicas.values().any(|it| it.leader().is_none()) {
        cluster.run(ms(10));
    }
    let calls = [cluster.leader(), cluster.follower()].map(|at| cluster.call(at, Request::Read));
    cluster.run(ms(500));
    assert_eq!(cluster.answers, BTreeMap::new());
    cluster.introduce(ReplicaId(4), Some(OLD));
    cluster.run(ms(100));
    assert_eq!(cluster.levels(), [OLD; 4]);
    for call in calls {
        assert!(matches!(cluster.answers[&call], Response::ReadAt { .. }));
    }
}

#[test]
fn older_data_rises_to_the_minimum_and_no_further_while_a_member_is_away() {
    for level in (1..OLD.0).map(FeatureLevel) {
        let mut cluster = Cluster::unintroduced(&members(), &state_at(level));
        cluster.paused.insert(ReplicaId(3));
        for member in [1, 2, 4] {
            cluster.introduce(ReplicaId(member), Some(NEW));
        }
        cluster.run(ms(3_000));
        assert_eq!(cluster.levels(), [OLD, OLD, level, OLD]);
        let answer = cluster.ask(cluster.leader(), Request::Read);
        assert!(matches!(answer, Response::ReadAt { .. }));
    }
}

#[test]
fn a_rise_saves_a_snapshot_if_there_is_data() {
    let saved = |cluster: &Cluster| -> Vec<_> {
        let replicas = cluster.replicas.values();
        replicas
            .map(|it| it.consensus().snapshot().last.index)
            .collect()
    };
    let mut cluster = cluster();
    let before = cluster.state().applied().0;
    (1..=4).for_each(|member| cluster.introduce(ReplicaId(member), Some(NEW)));
    cluster.run(ms(500));
    assert!(saved(&cluster).iter().all(|index| *index > before));

    let mut empty = Cluster::with(&members());
    empty.run(ms(2_000));
    assert_eq!(saved(&empty), [LogIndex::ZERO; 4]);
}

#[test]
fn the_level_is_raised_once_every_member_is_there_and_can_follow() {
    let mut cluster = cluster();
    for member in (1..=3).map(ReplicaId) {
        cluster.introduce(member, Some(NEW));
        cluster.run(ms(500));
        assert_eq!(cluster.levels(), [OLD; 4]);
    }
    cluster.introduce(ReplicaId(4), Some(NEW));
    cluster.run(ms(500));
    assert_eq!(cluster.levels(), [NEW; 4]);
}

#[test]
fn a_learner_of_the_older_release_and_a_member_that_is_away_hold_the_level_back() {
    let mut cluster = cluster();
    let away = cluster.follower();
    cluster.introduce(away, Some(NEW));
    cluster.introduce(away, None);
    for member in (1..=4).map(ReplicaId).filter(|id| *id != away) {
        let level = if member == ReplicaId(4) { OLD } else { NEW };
        cluster.introduce(member, Some(level));
    }
    cluster.run(ms(1_000));
    assert_eq!(cluster.levels(), [OLD; 4]);
    cluster.introduce(ReplicaId(4), Some(NEW));
    cluster.run(ms(1_000));
    assert_eq!(cluster.levels(), [OLD; 4], "one is away");
    cluster.introduce(away, Some(NEW));
    cluster.run(ms(1_000));
    assert_eq!(cluster.levels(), [NEW; 4]);
}

#[test]
fn a_member_that_came_back_as_the_older_release_is_sent_nothing_of_the_raise() {
    let mut cluster = cluster();
    let leader = cluster.leader();
    let older = cluster.follower();
    // All others are away when the leader logs the raise, so that it stays uncommitted.
    let others: Vec<ReplicaId> = (1..=4).map(ReplicaId).filter(|id| *id != leader).collect();
    cluster.cut.extend(&others);
    for member in &others {
        let (peer, level) = (*member, Some(NEW));
        cluster.step(leader, Input::PeerLevel { peer, level });
    }
    cluster.deliver();
    let log = |cluster: &Cluster, id| {
        let replica = &cluster.replicas[&id];
        let consensus = replica.consensus();
        let entries = consensus.entries(replica.commit().next(), replica.last_index());
        entries.iter().map(crate::level_of).max()
    };
    assert_eq!(log(&cluster, leader), Some(NEW));
    let (peer, level) = (older, Some(OLD));
    cluster.step(leader, Input::PeerLevel { peer, level });
    cluster.network.clear();
    cluster.step(leader, Input::PeerConnected { peer });
    cluster.now = cluster.now + ms(60);
    cluster.step(leader, Input::Tick);
    let sent = |to: ReplicaId| cluster.network.iter().filter(move |(_, at, _)| *at == to);
    assert_eq!(sent(older).count(), 0);
    assert!(sent(others[2]).count() > 0, "the others are spoken to");
}

#[test]
fn a_command_above_the_level_in_force_is_refused_where_it_comes_in() {
    let mut cluster = cluster();
    let command = Command::RaiseFeatureLevel { level: NEW };
    let refusal = Response::Refused(Refusal::FeatureLevel {
        needed: NEW,
        in_force: OLD,
    });
    for at in [cluster.leader(), cluster.follower()] {
        let answer = cluster.ask(at, proposal(u128::from(at.0), command.clone()));
        assert_eq!(answer, refusal);
    }
    assert_eq!(cluster.levels(), [OLD; 4]);
}

#[test]
fn what_a_peer_must_be_able_to_follow_is_told_by_what_a_message_holds() {
    let mut cluster = cluster();
    for member in (1..=4).map(ReplicaId) {
        cluster.introduce(member, Some(NEW));
    }
    cluster.run(ms(500));
    let leader = &cluster.replicas[&cluster.leader()];
    let consensus = leader.consensus();
    let entries = consensus.entries(consensus.first_index(), leader.last_index());
    let is_raise = |entry: &&Entry<Envelope>| matches!(&entry.body, Body::Command(envelope) if matches!(envelope.command, Command::RaiseFeatureLevel { .. }));
    assert_eq!(
        entries.iter().filter(is_raise).count(),
        1,
        "it is raised once"
    );
    let (newer, others): (Vec<_>, Vec<_>) = entries
        .iter()
        .cloned()
        .partition(|entry| crate::level_of(entry) == NEW);
    let append = |entries| {
        let message = Message::Append {
            term: leader.term(),
            previous: Default::default(),
            entries,
            commit: leader.commit(),
            round: Default::default(),
        };
        let message = PeerMessage::Consensus(message);
        let relayed = message.clone().relayed(ReplicaId(1), ReplicaId(2));
        assert_eq!(message.feature_level(), relayed.feature_level());
        message.feature_level()
    };
    assert!(append(others.clone()) <= OLD);
    assert_eq!(append(others.into_iter().chain(newer).collect()), NEW);
}
