//! Silence marks: the time left for a silent session survives any number of leaders, and a session
//! that speaks again is safe before it is answered.

use super::*;
use crate::Lane;
use crate::silence::Silence;

impl Cluster {
    fn silent_ms(&self, session: SessionKey) -> Option<u64> {
        self.state().session(session.id).unwrap().silent_ms
    }

    /// Whether there is a leader that is not cut off.
    fn has_leader(&self) -> bool {
        let leads = |id: &ReplicaId| self.replicas[id].role() == Role::Leader;
        self.replicas
            .keys()
            .any(|id| !self.cut.contains(id) && leads(id))
    }

    /// Moves the leadership to another replica at once.
    fn hand_over(&mut self) {
        let old = self.leader();
        self.step(old, Input::HandOver);
        self.deliver();
        assert_ne!(self.leader(), old, "the leadership moved");
    }
}

#[test]
fn a_session_silent_for_half_its_ttl_is_marked_and_a_keep_alive_takes_the_mark_away() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    // The followers must apply it, too.
    cluster.run(ms(10));
    let revision = cluster.state().revision();
    let events = cluster.events.len();
    cluster.run(ms(480));
    assert_eq!(cluster.silent_ms(session), None);
    cluster.run(ms(20));
    // Stretched by 1 %, that is the 510 ms that are left of the stretched TTL.
    assert_eq!(cluster.silent_ms(session), Some(505));
    let follower = cluster.follower();
    assert!(matches!(
        cluster.keep_alive(follower, session, 1),
        Response::KeptAlive { seq: 1, .. }
    ));
    assert_eq!(
        cluster.silent_ms(session),
        None,
        "before its answer is given"
    );
    cluster.run(ms(990));
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Active);
    assert_eq!(
        (cluster.state().revision(), cluster.events.len()),
        (revision, events),
        "nobody outside sees marks"
    );
}

#[test]
fn a_late_keep_alive_does_not_wait_behind_large_entries_and_a_dead_node_still_expires() {
    use quorate_coord::kv::{KvOp, Put};
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (_, session) = cluster.lead("g", "n1");
    let leader = cluster.leader();
    // Heartbeats get through, and entries do not.
    cluster.stuck.extend([1, 2, 3].map(ReplicaId));
    cluster.stuck.remove(&leader);
    let op = KvOp::Put(Put {
        key: "key".into(),
        value: vec![0; 1 << 20].as_slice().into(),
        ..Put::default()
    });
    cluster.call(leader, proposal(7, Command::Kv { caller: None, op }));
    cluster.run(ms(800));
    let answer = cluster.keep_alive(leader, session, 1);
    assert!(matches!(answer, Response::KeptAlive { .. }), "{answer:?}");
    let last = cluster.replicas[&leader].last_index();
    cluster.run(ms(1_020));
    let expiry = cluster.replicas[&leader]
        .consensus()
        .entries(last.next(), last.next());
    assert!(format!("{expiry:?}").contains("ExpireSessions"));
}

#[test]
fn a_dead_nodes_session_ends_though_leaders_change_more_often_than_its_ttl() {
    for offset in [0, 100, 200, 300, 400, 499] {
        let mut cluster = Cluster::of(3);
        cluster.run(ms(1_000));
        let (group, session) = cluster.lead("g", "n1");
        let leader = cluster.leader();
        cluster.keep_alive(leader, session, 1);
        let died = cluster.now;
        cluster.run(ms(offset));
        while cluster.state().group(&group).unwrap().phase == Phase::Active {
            assert!(
                cluster.now.since(died) < ms(1_000 + 500 + 300),
                "leaders change from {offset} ms on: the dead node still leads"
            );
            cluster.hand_over();
            cluster.run(ms(500));
        }
        assert!(cluster.now.since(died) >= ms(1_000));
    }
}

/// A replica that was cut off learns of marks late, and may lead next.
#[test]
fn a_dead_nodes_session_ends_in_time_though_one_leader_after_another_is_lost_and_comes_back() {
    let ttl = ms(30_000);
    for size in [3, 5] {
        for offset in [0, 700, 1_400, 2_100, 2_800] {
            let mut cluster = Cluster::of(size);
            cluster.run(ms(1_000));
            let session = cluster.open_for("n1", ttl);
            let leader = cluster.leader();
            cluster.keep_alive(leader, session, 1);
            let died = cluster.now;
            cluster.run(ms(offset));
            let mut without_leader = Duration::ZERO;
            while cluster.state().session(session.id).is_some() {
                let late = cluster.now.since(died + ttl);
                assert!(
                    late < ms(5_000 + 500) + without_leader,
                    "{size} servers, first loss after {offset} ms: {late:?} late, of which {without_leader:?} without a leader"
                );
                let lost = cluster.leader();
                cluster.cut.insert(lost);
                let since = cluster.now;
                while !cluster.has_leader() {
                    cluster.run(ms(10));
                }
                without_leader += cluster.now.since(since);
                cluster.run(ms(1_500));
                cluster.cut.clear();
                cluster.run(ms(1_500));
            }
            assert!(cluster.now.since(died) >= ttl);
        }
    }
}

#[test]
fn a_keep_alive_of_a_marked_session_waits_until_the_marks_removal_is_applied() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    cluster.run(ms(600));
    assert!(cluster.silent_ms(session).is_some());
    let leader = cluster.leader();
    let call = cluster.call(leader, Request::KeepAlive { session, seq: 1 });
    // Confirmations arrive, entries do not.
    for _ in 0..20 {
        cluster
            .network
            .retain(|(_, _, message)| message.lane() != Lane::Log);
        let Some((from, to, message)) = cluster.network.pop_front() else {
            cluster.now = cluster.now + ms(10);
            cluster.step(leader, Input::Tick);
            continue;
        };
        cluster.step(to, Input::Peer { from, message });
    }
    assert_eq!(
        cluster.answers.get(&call),
        None,
        "the next leader may not know that it was heard"
    );
    cluster.run(ms(250));
    assert!(matches!(
        cluster.answers[&call],
        Response::KeptAlive { seq: 1, .. }
    ));
    assert_eq!(cluster.silent_ms(session), None);
}

#[test]
fn who_spoke_to_any_server_lately_is_not_marked_by_the_next_leader() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let speaking = cluster.open("n1");
    let silent = cluster.open("n2");
    cluster.run(ms(300));
    // Both to the next leader and to another server.
    for (seq, at) in (1..).zip(cluster.replicas.keys().copied().collect::<Vec<_>>()) {
        if at != cluster.leader() {
            cluster.keep_alive(at, speaking, seq);
        }
    }
    cluster.hand_over();
    cluster.run(ms(300));
    assert_eq!(
        cluster.silent_ms(speaking),
        None,
        "its server reported that it spoke"
    );
    assert!(
        cluster.silent_ms(silent).is_some(),
        "nobody heard it lately"
    );
    cluster.run(ms(250));
    assert!(
        cluster.silent_ms(speaking).is_some(),
        "reports of other servers do not extend its TTL"
    );
}

#[test]
fn a_marked_session_that_lives_gets_the_time_to_speak_to_a_new_leader() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let old = cluster.leader();
    cluster.run(ms(990));
    cluster.cut.insert(old);
    let elected = loop {
        cluster.run(ms(1));
        let leads = |id: &&ReplicaId| **id != old && cluster.replicas[*id].role() == Role::Leader;
        if let Some(id) = cluster.replicas.keys().find(leads) {
            break *id;
        }
    };
    cluster.run(ms(200));
    assert_eq!(
        cluster.state().group(&group).unwrap().phase,
        Phase::Active,
        "its mark has long run out, the new leader has just begun to listen"
    );
    assert!(matches!(
        cluster.keep_alive(elected, session, 1),
        Response::KeptAlive { .. }
    ));
    cluster.run(ms(900));
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Active);
}

#[test]
fn marks_found_in_a_state_count_from_when_it_was_loaded_whatever_was_noted_before() {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    cluster.run(ms(600));
    let (state, now) = (cluster.state().clone(), cluster.now);
    assert!(state.session(session.id).unwrap().silent_ms.is_some());
    let drift = DriftBound::default();
    let left = ms(state.session(session.id).unwrap().silent_ms.unwrap());
    let mut silence = Silence::from_state(drift, &state, now);
    assert_eq!(
        silence.marks().get(session),
        Some(now + drift.stretch(left))
    );
    let later = now + ms(300);
    silence.replaced(&state, later);
    let until = later + drift.stretch(left);
    assert_eq!(silence.marks().get(session), Some(until));
    // A renewed mark that arrives late gives no time back.
    silence.marked(session, left, later + ms(100));
    assert_eq!(silence.marks().get(session), Some(until));
    silence.marked(session, ms(1), later);
    assert_eq!(
        silence.marks().get(session),
        Some(later + drift.stretch(ms(1)))
    );
    silence.check_invariants(&state);
}

#[test]
fn a_fleet_that_falls_silent_is_marked_by_one_entry() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let sessions: Vec<_> = (0..50).map(|n| cluster.open(&format!("n{n}"))).collect();
    let leader = cluster.leader();
    for session in &sessions {
        cluster.keep_alive(leader, *session, 1);
    }
    let before = cluster.replicas[&leader].last_index();
    cluster.run(ms(600));
    assert!(sessions.iter().all(|key| cluster.silent_ms(*key).is_some()));
    assert_eq!(cluster.replicas[&leader].last_index(), before.next());
}

#[test]
fn a_new_leader_renews_the_marks_of_a_large_fleet_part_by_part() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let open = |n| cluster.open_for(&format!("n{n}"), ms(60_000));
    let sessions: Vec<_> = (0..2_500).map(open).collect();
    cluster.run(ms(10_000));
    let left = |cluster: &Cluster| -> Vec<_> {
        let left = sessions.iter().map(|key| cluster.silent_ms(*key));
        left.map(|left| left.expect("it is marked")).collect()
    };
    let before = (
        left(&cluster),
        cluster.replicas[&cluster.leader()].last_index(),
    );
    cluster.hand_over();
    cluster.run(ms(500));
    let renewed = left(&cluster).into_iter().zip(before.0);
    assert!(renewed.into_iter().all(|(after, before)| after < before));
    // The new leader's first entry, then three with up to 1,000 marks each.
    let last = cluster.replicas[&cluster.leader()].last_index();
    assert_eq!(last.0 - before.1.0, 1 + 3);
}

#[test]
fn a_short_lease_at_the_pace_of_etcds_go_client_is_never_marked() {
    for ttl_ms in [1_000, 2_000, 3_000] {
        let mut cluster = Cluster::of(3);
        cluster.run(ms(1_000));
        let leader = cluster.leader();
        let opened = cluster.propose(leader, Command::OpenSession { ttl_ms, node: None });
        let Ok(Reply::SessionOpened { session, .. }) = opened else {
            panic!("{opened:?}")
        };
        cluster.keep_alive(leader, session, 1);
        cluster.run(ms(ttl_ms / 2 + 100));
        assert_eq!(cluster.silent_ms(session), None);
        cluster.run(ms(200));
        assert!(cluster.silent_ms(session).is_some());
    }
}
