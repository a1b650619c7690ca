//! Membership changes, at a client's request or by the leader's policies.

use quorate_consensus::{MemberChange, Standing};

use super::*;

/// Three voters and a spare.
fn cluster() -> Cluster {
    with_spares(&[ReplicaId(4)])
}

fn with_spares(spares: &[ReplicaId]) -> Cluster {
    let spare = Member {
        standing: Standing::Spare,
        ..Member::default()
    };
    let ids: BTreeSet<ReplicaId> = (1..=3).map(ReplicaId).collect();
    let mut members: BTreeMap<_, _> = ids.iter().map(|id| (*id, Member::default())).collect();
    members.extend(spares.iter().map(|id| (*id, spare.clone())));
    let mut cluster = Cluster::with(&Configuration {
        epoch: ConfigEpoch(1),
        incoming: VoterSet::majority(ids),
        learners: spares.iter().copied().collect(),
        members,
        ..Configuration::default()
    });
    cluster.run(ms(2_000));
    cluster
}

fn votes(cluster: &Cluster, id: ReplicaId) -> bool {
    let leader = &cluster.replicas[&cluster.leader()];
    leader.configuration().is_voter(id)
}

pub(super) fn is_refused_for_quorum(response: &Response) -> bool {
    matches!(response, Response::MembersRefused(it) if it.because == crate::RefusedBecause::QuorumLost)
}

/// Asks at a follower, which has the shorter deadline.
fn change(cluster: &mut Cluster, change: MemberChange) -> Response {
    let (change, dry_run) = (Box::new(change), false);
    let call = cluster.call(
        cluster.follower(),
        Request::ChangeMembers { change, dry_run },
    );
    cluster.run(ms(3_000));
    cluster.answers[&call].clone()
}

fn drain(id: ReplicaId) -> MemberChange {
    let is_forced = false;
    MemberChange::Drain { id, is_forced }
}

fn followers(cluster: &Cluster) -> [ReplicaId; 2] {
    let ids = (1..=3).map(ReplicaId).filter(|it| *it != cluster.leader());
    Vec::from_iter(ids).try_into().unwrap()
}

#[test]
fn no_voter_may_go_while_the_quorum_would_need_a_hung_disk() {
    let mut cluster = cluster();
    let [sound, hung] = followers(&cluster);
    cluster.stuck.insert(hung);
    let remove = |id| MemberChange::Remove { id };
    for refused in [drain(sound), remove(sound)] {
        assert!(is_refused_for_quorum(&change(&mut cluster, refused)));
    }
    change(&mut cluster, remove(hung));
    assert!(!votes(&cluster, hung));
}

#[test]
fn a_drained_voter_stays_safe_to_stop_or_a_repeated_drain_is_refused() {
    let mut cluster = cluster();
    let [id, other] = followers(&cluster);
    for _ in 0..2 {
        assert!(matches!(
            change(&mut cluster, drain(id)),
            Response::Members(_)
        ));
    }
    let removal = change(&mut cluster, MemberChange::Remove { id: other });
    assert!(is_refused_for_quorum(&removal));
    cluster.stuck.insert(other);
    assert!(is_refused_for_quorum(&change(&mut cluster, drain(id))));
}

#[test]
fn a_forced_drain_does_not_cancel_the_protection_of_another() {
    let mut cluster = cluster();
    for id in followers(&cluster) {
        let is_forced = true;
        change(&mut cluster, MemberChange::Drain { id, is_forced });
    }
    let id = cluster.leader();
    let removal = change(&mut cluster, MemberChange::Remove { id });
    assert!(is_refused_for_quorum(&removal));
}

#[test]
fn a_learner_with_a_hung_disk_is_not_promoted_if_the_quorum_would_need_it() {
    let (voter, learner) = (ReplicaId(1), ReplicaId(2));
    let mut cluster = Cluster::with(&Configuration {
        epoch: ConfigEpoch(1),
        incoming: VoterSet::majority(BTreeSet::from([voter])),
        learners: BTreeSet::from([learner]),
        members: [voter, learner].map(|id| (id, Member::default())).into(),
        ..Configuration::default()
    });
    cluster.run(ms(2_000));
    cluster.stuck.insert(learner);
    let member = Member {
        standing: Standing::Promoted,
        ..Member::default()
    };
    change(
        &mut cluster,
        MemberChange::Update {
            id: learner,
            member,
        },
    );
    let members = &cluster.replicas[&voter].configuration().members;
    assert_eq!(members[&learner].standing, Standing::Promoted);
    assert!(!votes(&cluster, learner));
}

#[test]
fn a_spare_takes_the_place_of_a_silent_voter_but_not_of_one_that_is_drained() {
    let mut cluster = cluster();
    let (leader, silent) = (cluster.leader(), cluster.follower());
    let drain = Request::ChangeMembers {
        change: Box::new(drain(silent)),
        dry_run: false,
    };
    assert!(matches!(cluster.ask(leader, drain), Response::Members(_)));
    cluster.cut.insert(silent);
    cluster.run(ms(20_000));
    assert!(votes(&cluster, silent) && !votes(&cluster, ReplicaId(4)));
    let undrain = Request::ChangeMembers {
        change: Box::new(MemberChange::Undrain { id: silent }),
        dry_run: false,
    };
    assert!(matches!(cluster.ask(leader, undrain), Response::Members(_)));
    cluster.run(ms(2_000));
    assert!(!votes(&cluster, silent) && votes(&cluster, ReplicaId(4)));
}

#[test]
fn a_silent_spare_takes_no_place_until_it_is_back() {
    let mut cluster = cluster();
    let ([silent, _], spare) = (followers(&cluster), ReplicaId(4));
    cluster.cut.extend([silent, spare]);
    cluster.run(ms(20_000));
    assert!(votes(&cluster, silent) && !votes(&cluster, spare));
    cluster.cut.remove(&spare);
    cluster.run(ms(3_000));
    assert!(!votes(&cluster, silent) && votes(&cluster, spare));
}

#[test]
fn a_spare_whose_disk_hangs_does_not_keep_another_waiting() {
    let (hung, sound) = (ReplicaId(4), ReplicaId(5));
    let mut cluster = with_spares(&[hung, sound]);
    let [silent, _] = followers(&cluster);
    cluster.stuck.insert(hung);
    cluster.cut.insert(silent);
    cluster.run(ms(12_000));
    assert!(votes(&cluster, sound) && !votes(&cluster, hung) && !votes(&cluster, silent));
}

#[test]
fn a_voter_that_returns_while_its_spare_is_probed_keeps_its_place() {
    let mut cluster = cluster();
    let ([silent, _], spare) = (followers(&cluster), ReplicaId(4));
    cluster.cut.insert(silent);
    cluster.run(ms(1_000));
    cluster.slow_disks.insert(spare, Default::default());
    let log_end = |cluster: &Cluster| cluster.replicas[&cluster.leader()].last_index();
    let before_probe = log_end(&cluster);
    while log_end(&cluster) == before_probe {
        cluster.run(ms(10));
    }
    cluster.cut.clear();
    cluster.run(ms(600));
    cluster.run_with_syncs(3_000);
    assert!(votes(&cluster, silent) && !votes(&cluster, spare));
}

#[test]
fn a_pause_of_all_servers_is_no_silence_of_a_voter() {
    let mut cluster = cluster();
    let [late, _] = followers(&cluster);
    cluster.paused.extend((1..=4).map(ReplicaId));
    cluster.run(ms(20_000));
    cluster.paused.retain(|id| *id == late);
    cluster.run(ms(1_000));
    assert!(votes(&cluster, late));
    cluster.run(ms(20_000));
    assert!(!votes(&cluster, late));
}

#[test]
fn a_learner_that_has_just_died_or_whose_disk_hangs_gets_no_vote() {
    for is_dead in [true, false] {
        let mut cluster = cluster();
        let ([old, _], new) = (followers(&cluster), ReplicaId(4));
        match is_dead {
            true => cluster.cut.insert(new),
            false => cluster.stuck.insert(new),
        };
        for refused in [
            MemberChange::Replace { old, new },
            MemberChange::Promote { id: new },
        ] {
            let response = change(&mut cluster, refused);
            assert!(matches!(response, Response::MembersRefused(_)));
            assert!(votes(&cluster, old) && !votes(&cluster, new));
        }
    }
}

#[test]
fn a_learner_that_never_starts_does_not_keep_a_spare_waiting() {
    let mut cluster = cluster();
    let absent = ReplicaId(5);
    cluster.paused.insert(absent);
    let add = MemberChange::AddLearner {
        id: Some(absent),
        member: Member {
            standing: Standing::Promoted,
            ..Member::default()
        },
        is_witness: false,
    };
    assert!(matches!(change(&mut cluster, add), Response::Members(_)));
    let [silent, _] = followers(&cluster);
    cluster.cut.insert(silent);
    cluster.run(ms(20_000));
    assert!(!votes(&cluster, silent) && votes(&cluster, ReplicaId(4)));
}

/// The connection to a leader that is removed or moved ends, and its answer is lost.
#[test]
fn a_change_of_the_leader_s_own_place_is_answered_though_its_answer_is_lost() {
    let update = |id| MemberChange::Update {
        id,
        member: Member {
            peer_address: "elsewhere:2380".to_owned(),
            ..Member::default()
        },
    };
    for change in [update, |id| MemberChange::Remove { id }] {
        let mut cluster = cluster();
        let (leader, follower) = (cluster.leader(), cluster.follower());
        let request = Request::ChangeMembers {
            change: Box::new(change(leader)),
            dry_run: false,
        };
        let call = cluster.call(follower, request);
        for _ in 0..100 {
            while let Some((from, to, message)) = cluster.network.pop_front() {
                if !matches!(message, PeerMessage::Answers { .. }) {
                    cluster.step(to, Input::Peer { from, message });
                }
            }
            cluster.now = cluster.now + ms(10);
            for id in [1, 2, 3, 4].map(ReplicaId) {
                cluster.step(id, Input::Tick);
            }
        }
        let Some(Response::Members(configuration)) = cluster.answers.get(&call) else {
            panic!("{:?}", cluster.answers.get(&call));
        };
        let shown = cluster.replicas[&follower].configuration();
        assert_eq!(configuration, shown);
    }
}
