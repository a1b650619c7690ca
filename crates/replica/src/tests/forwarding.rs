//! Calls that a follower forwards to the leader.

use quorate_coord::DEDUP_WINDOW_MS;

use super::*;

fn create(name: &str) -> Command {
    let groups = vec![(GroupName::new(name).unwrap(), GroupSpec::default())];
    Command::CreateGroups { groups }
}

#[test]
fn a_delayed_first_attempt_has_no_effect_once_its_retry_is_forgotten() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    for id in (1..=3).map(ReplicaId) {
        cluster.introduce(id, Some(FEATURE_LEVEL_MAX));
    }
    cluster.run(ms(1_000));
    let (leader, follower) = (cluster.leader(), cluster.follower());
    cluster.propose(follower, create("g")).unwrap();
    cluster.run(ms(100));
    let group = GroupName::new("g").unwrap();
    let delete = Command::DeleteGroup {
        group: group.clone(),
        expected: None,
    };
    cluster.call(follower, proposal(1, delete.clone()));
    let delayed = cluster.network.pop_back().unwrap();
    cluster.ask(leader, proposal(1, delete));
    assert!(cluster.state().group(&group).is_none());
    cluster.run(ms(DEDUP_WINDOW_MS + 1_000));
    cluster.propose(follower, create("g")).unwrap();
    cluster.network.push_back(delayed);
    cluster.run(ms(100));
    assert!(cluster.state().group(&group).is_some());
    // Fresh forwards must still pass after old ids have expired.
    cluster.propose(follower, create("h")).unwrap();
}

#[test]
fn a_command_that_meets_a_handover_is_refused_and_not_unknown() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let leader = cluster.leader();
    cluster.step(leader, Input::HandOver);
    // The target and the third server both learn of the election before the leader's answer.
    let followers = (1..=3).map(ReplicaId).filter(|id| *id != leader);
    let calls: Vec<_> = followers
        .map(|id| cluster.call(id, proposal(id.0.into(), create("g"))))
        .collect();
    cluster.run(ms(100));
    assert_ne!(cluster.leader(), leader);
    for call in calls {
        let answer = &cluster.answers[&call];
        let is_refused = matches!(answer, Response::Refused(Refusal::NotLeader { .. }));
        assert!(is_refused, "{answer:?}");
    }
    assert!(
        cluster
            .state()
            .group(&GroupName::new("g").unwrap())
            .is_none()
    );
}
