//! Large entries: while one is applied, the leader goes on leading and answering, and all its
//! answers are true.

use super::*;

impl Cluster {
    /// Makes a replica apply large entries only in [`finish`](Self::finish).
    fn slow_down(&mut self, id: ReplicaId) {
        self.slow.insert(id, VecDeque::new());
    }

    /// Applies all large entries that wait at a replica.
    fn finish(&mut self, id: ReplicaId) {
        while let Some(entry) = self.slow.get_mut(&id).and_then(VecDeque::pop_front) {
            self.step(id, Input::Applied(Box::new(entry.apply())));
        }
    }

    fn create(&mut self, at: ReplicaId, prefix: &str, count: usize) -> CallId {
        let spec = GroupSpec::default();
        let name = |n| GroupName::new(&format!("{prefix}{n}")).unwrap();
        let groups = (0..count).map(|n| (name(n), spec.clone())).collect();
        let id = u128::from(self.calls) + 50_000;
        self.call(at, proposal(id, Command::CreateGroups { groups }))
    }

    fn is_kept_alive(&mut self, at: ReplicaId, session: SessionKey, seq: u64) -> bool {
        let answer = self.keep_alive(at, session, seq);
        matches!(answer, Response::KeptAlive { seq: answered, .. } if answered == seq)
    }
}

#[test]
fn sessions_are_kept_alive_and_the_leader_leads_on_while_a_large_entry_is_applied() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let term = cluster.replicas[&leader].term();
    cluster.slow_down(leader);
    let large = cluster.create(leader, "many/", 101);
    let small = cluster.create(leader, "few/", 1);
    let before = cluster.replicas[&leader].applied();
    for seq in 1..=40 {
        cluster.run(ms(100));
        assert!(cluster.is_kept_alive(leader, session, 2 * seq));
        assert!(cluster.is_kept_alive(follower, session, 2 * seq + 1));
    }
    let read = cluster.ask(leader, Request::Read);
    assert_eq!(read, Response::ReadAt { index: before });
    assert_eq!(cluster.replicas[&leader].applied(), before);
    assert!(cluster.replicas[&leader].commit() > before);
    assert_eq!(cluster.replicas[&leader].term(), term);
    assert_eq!(
        cluster.answers.get(&small),
        None,
        "it waits behind the large one"
    );
    cluster.finish(leader);
    cluster.run(ms(1));
    for call in [large, small] {
        assert!(matches!(
            cluster.answers[&call],
            Response::Applied { outcome: Ok(_), .. }
        ));
    }
    let state = cluster.replicas[&follower].state();
    assert_eq!(state.groups().count(), 103, "the others are told at once");
    assert_eq!(state.group(&group).unwrap().phase, Phase::Active);
}

#[test]
fn a_few_big_entries_behind_a_slow_one_are_a_long_backlog() {
    use quorate_coord::kv::{KvOp, Put};
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (leader, follower) = (cluster.leader(), cluster.follower());
    cluster.slow_down(follower);
    cluster.create(leader, "many/", 101);
    for mib in 1..=16 {
        let op = KvOp::Put(Put {
            key: "k".into(),
            value: vec![0; 1 << 20].into(),
            ..Put::default()
        });
        cluster.call(leader, proposal(mib, Command::Kv { caller: None, op }));
        cluster.run(ms(100));
        assert_eq!(
            cluster.replicas[&follower].status().will_free_log,
            mib == 16
        );
    }
}

#[test]
fn followers_apply_a_large_entry_ahead_and_show_it_once_the_leader_has_applied_it() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (leader, follower) = (cluster.leader(), cluster.follower());
    cluster.slow_down(leader);
    cluster.slow_down(follower);
    cluster.create(leader, "many/", 101);
    cluster.run(ms(100));
    let groups = |cluster: &Cluster| cluster.replicas[&follower].state().groups().count();
    assert_eq!(cluster.slow[&follower].len(), 1, "it does not wait");
    cluster.finish(follower);
    cluster.run(ms(100));
    assert_eq!(groups(&cluster), 0, "the leader has not applied it");
    cluster.finish(leader);
    cluster.run(ms(1));
    assert_eq!(groups(&cluster), 101);
    assert!(
        cluster.slow[&follower].is_empty(),
        "it is not applied twice"
    );
}

/// The trace of docs/internals/protocol.md, section 1, large entries. If the revocation were
/// applied elsewhere before the leader's answers include it, the next leader would end the tenure
/// while its holder still relies on a later answer.
#[test]
fn a_revocation_behind_a_large_entry_is_applied_nowhere_before_the_leaders_answers_carry_it() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let (leader, follower) = (cluster.leader(), cluster.follower());
    cluster.slow_down(leader);
    cluster.create(leader, "many/", 101);
    let transfer = Command::Transfer {
        group: group.clone(),
        to: None,
        mode: TransferMode::Force,
    };
    cluster.call(leader, proposal(7, transfer));
    cluster.run(ms(500));
    let phase = |cluster: &Cluster| {
        let state = cluster.replicas[&follower].state();
        state.group(&group).unwrap().phase
    };
    let Response::KeptAlive { directive_seq, .. } = cluster.keep_alive(leader, session, 1) else {
        panic!("not kept alive")
    };
    assert_eq!(phase(&cluster), Phase::Active);
    cluster.finish(leader);
    cluster.run(ms(1));
    assert_eq!(phase(&cluster), Phase::Revoking);
    let Response::KeptAlive {
        directive_seq: after,
        ..
    } = cluster.keep_alive(leader, session, 2)
    else {
        panic!("not kept alive")
    };
    assert!(after > directive_seq, "the answer names the revocation");
}

#[test]
fn a_new_leader_that_applies_for_longer_than_a_ttl_expires_nobody_who_was_kept_waiting() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let old = cluster.leader();
    for id in [1, 2, 3].map(ReplicaId).into_iter().filter(|id| *id != old) {
        cluster.slow_down(id);
    }
    cluster.create(old, "many/", 101);
    cluster.run(ms(10));
    cluster.keep_alive(old, session, 1);
    cluster.cut.insert(old);
    cluster.run(ms(1_000));
    let new = cluster.leader();
    // Nothing is answered before all entries of earlier terms are applied, which takes three TTLs.
    for seq in 2..=30 {
        cluster.call(new, Request::KeepAlive { session, seq });
        cluster.run(ms(100));
    }
    assert!(cluster.answers.values().all(|answer| !matches!(
        answer,
        Response::KeptAlive { seq, .. } if *seq > 1
    )));
    cluster.finish(new);
    cluster.run(ms(200));
    assert!(cluster.is_kept_alive(new, session, 31));
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Active);
}

#[test]
fn a_handover_waits_for_a_large_entry_so_that_keep_alives_are_answered_throughout() {
    // How much longer the followers take than the leader, and whether the first attempt waits.
    for (lag_ms, is_patient) in [(0, true), (1_500, true), (4_000, false)] {
        let mut cluster = Cluster::of(3);
        cluster.run(ms(1_000));
        let (_, session) = cluster.lead("g", "n1");
        let rare = cluster.open_for("n2", ms(60_000));
        for seq in 0..60 {
            cluster.run(ms(100));
            assert!(cluster.is_kept_alive(cluster.leader(), session, seq));
        }
        let (old, all) = (cluster.leader(), [1, 2, 3].map(ReplicaId));
        for id in all {
            cluster.slow_down(id);
        }
        let large = cluster.create(old, "many/", 101);
        cluster.run(ms(10));
        cluster.step(old, Input::HandOver);
        for tick in 0..=30 + lag_ms / 100 {
            cluster.run(ms(100));
            assert_eq!(cluster.leader(), old);
            assert!(cluster.is_kept_alive(old, session, 60 + tick));
            if tick == 10 {
                assert!(
                    cluster
                        .state()
                        .session(rare.id)
                        .unwrap()
                        .silent_ms
                        .is_some()
                );
                assert!(cluster.is_kept_alive(old, rare, 1));
            }
            if tick == 30 {
                cluster.finish(old);
            }
        }
        assert!(matches!(cluster.answers[&large], Response::Applied { .. }));
        let write = cluster.create(old, "few/", 1);
        cluster.run(ms(1));
        let is_refused = matches!(cluster.answers[&write], Response::Refused(_));
        assert_eq!(is_refused, is_patient);
        for id in all {
            cluster.finish(id);
        }
        cluster.run(ms(10));
        assert_eq!(cluster.leader() != old, is_patient);
        assert!(cluster.is_kept_alive(old, session, 999));
    }
}

#[test]
fn a_late_keep_alive_is_answered_while_the_target_of_a_handover_still_applies() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open_for("n1", ms(60_000));
    cluster.run(ms(6_000));
    let (old, all) = (cluster.leader(), [1, 2, 3].map(ReplicaId));
    for id in all {
        cluster.slow_down(id);
    }
    cluster.create(old, "many/", 101);
    cluster.run(ms(10));
    cluster.step(old, Input::HandOver);
    cluster.run(ms(2_000));
    cluster.finish(old);
    let late = cluster.call(old, Request::KeepAlive { session, seq: 1 });
    cluster.run(ms(500));
    assert!(matches!(cluster.answers[&late], Response::KeptAlive { .. }));
    for id in all {
        cluster.finish(id);
    }
    cluster.run(ms(10));
    assert_ne!(cluster.leader(), old);
}

#[test]
fn a_handover_waits_for_a_large_entry_behind_one_that_is_not_committed() {
    let mut cluster = Cluster::of(5);
    cluster.run(ms(1_000));
    let (old, to) = (cluster.leader(), cluster.follower());
    let far = (1..=5).map(ReplicaId).filter(|it| ![old, to].contains(it));
    cluster.slow_down(old);
    cluster.paused.extend(far);
    cluster.create(old, "few/", 1);
    cluster.create(old, "many/", 101);
    cluster.call(old, Request::TransferLeader { to: Some(to) });
    cluster.run(ms(1));
    assert_eq!(cluster.replicas[&to].term(), cluster.replicas[&old].term());
    assert_eq!(cluster.leader(), old);
}

#[test]
fn a_leader_that_applies_a_large_entry_hands_over_before_it_is_removed() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let ((_, session), old) = (cluster.lead("g", "n1"), cluster.leader());
    cluster.slow_down(old);
    cluster.create(old, "many/", 101);
    cluster.run(ms(10));
    let remove = Request::ChangeMembers {
        change: Box::new(quorate_consensus::MemberChange::Remove { id: old }),
        dry_run: false,
    };
    let refused = Response::Refused(Refusal::NotLeader { leader: None });
    assert_eq!(cluster.ask(old, remove.clone()), refused);
    assert!(cluster.is_kept_alive(old, session, 1));
    cluster.finish(old);
    cluster.run(ms(100));
    let new = cluster.leader();
    assert_ne!(new, old);
    assert!(matches!(cluster.ask(new, remove), Response::Members(_)));
}

#[test]
fn a_revocation_stops_keep_alives_only_once_it_has_taken_effect() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (session, leader) = (cluster.open("n1"), cluster.leader());
    cluster.slow_down(leader);
    cluster.create(leader, "many/", 101);
    let revoke = Command::RevokeSession {
        session: session.id,
    };
    cluster.call(leader, proposal(7, revoke));
    for seq in 1..=30 {
        cluster.run(ms(100));
        assert!(cluster.is_kept_alive(leader, session, seq));
    }
    cluster.finish(leader);
    assert!(!cluster.is_kept_alive(leader, session, 31));
    cluster.run(TTL);
    assert!(cluster.state().session(session.id).is_some());
    cluster.run(ms(100));
    assert!(cluster.state().session(session.id).is_none());
}

#[test]
fn a_step_applies_no_more_than_its_share_of_many_small_entries() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let leader = cluster.leader();
    cluster.slow_down(leader);
    let before = cluster.replicas[&leader].applied();
    // They arrive together, and are committed together.
    let calls = (0..8).map(|at: u128| {
        let name = |n| GroupName::new(&format!("{at}/{n}")).unwrap();
        let groups = (0..30).map(|n| (name(n), GroupSpec::default())).collect();
        let call = CallId(9_000 + u64::try_from(at).unwrap());
        (call, proposal(9_000 + at, Command::CreateGroups { groups }))
    });
    cluster.step(leader, Input::Calls(calls.collect()));
    cluster.run(ms(100));
    let applied = |cluster: &Cluster| cluster.replicas[&leader].applied().0 - before.0;
    assert_eq!(applied(&cluster), 3, "90 groups; 100 are allowed");
    cluster.finish(leader);
    assert_eq!(applied(&cluster), 8);
}
