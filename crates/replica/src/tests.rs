//! Tests of whole replicas: a few in memory, with writes that are durable at once, and messages
//! delivered until none is left.

mod ballots;
mod cluster;
mod comparison;
mod forwarding;
mod large;
mod levels;
mod members;
mod planning;
mod relay;
mod silence;
mod slow_disks;
mod spreading;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use quorate_consensus::{
    Boot as ConsensusBoot, Configuration, FatalError, Member, Role, SnapshotMeta, Timing,
    TimingBounds, VoterSet,
};
use quorate_coord::{
    Command, Event, FEATURE_LEVEL_MAX, NodeSpec, Outcome, Reply, RequestKey, State,
};
use quorate_keys::MemberKey;
use quorate_types::{
    ConfigEpoch, ContenderSpec, ContractVersion, DriftBound, GroupName, GroupSpec, NodeName, Phase,
    Principal, ReplicaId, RequestId, SessionKey, Time, TraceId, TransferMode, WallTime,
};

use self::cluster::Cluster;
use crate::{
    Boot, CallId, Config, Input, LargeEntry, Output, PeerMessage, PlanRequest, Planned, Proposal,
    Refusal, Replica, Request, Response, StateDigest,
};

const TTL: Duration = Duration::from_secs(1);

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn proposal(id: u128, command: Command) -> Request {
    Request::Propose(Box::new(Proposal {
        principal: Principal::new("test").unwrap(),
        request: RequestKey::Caller(RequestId(id)),
        trace: TraceId::default(),
        wall: WallTime::default(),
        contract: ContractVersion(1),
        command,
    }))
}

#[test]
fn a_silent_session_expires_one_stretched_ttl_after_its_last_keep_alive() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let leader = cluster.leader();
    cluster.run(ms(900));
    assert!(matches!(
        cluster.keep_alive(leader, session, 1),
        Response::KeptAlive {
            seq: 1,
            ttl_ms: 1_000,
            ..
        }
    ));
    cluster.run(ms(1_003));
    assert_eq!(
        cluster.state().group(&group).unwrap().phase,
        Phase::Active,
        "the time left by its mark is stretched by 1 % for drift"
    );
    cluster.run(ms(10));
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Vacant);
    assert!(matches!(
        cluster.keep_alive(leader, session, 2),
        Response::SessionGone { seq: 2, .. }
    ));
}

#[test]
fn any_server_takes_a_keep_alive_and_a_command_and_a_read() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let follower = cluster.follower();
    assert!(matches!(
        cluster.keep_alive(follower, session, 1),
        Response::KeptAlive { seq: 1, .. }
    ));
    let name = GroupName::new("g").unwrap();
    cluster
        .propose(
            follower,
            Command::CreateGroups {
                groups: vec![(name.clone(), GroupSpec::default())],
            },
        )
        .unwrap();
    let call = cluster.call(follower, Request::Read);
    cluster.run(ms(100));
    let Some(Response::ReadAt { index }) = cluster.answers.get(&call) else {
        panic!("no read index")
    };
    assert!(cluster.replicas[&follower].applied() >= *index);
    assert!(cluster.replicas[&follower].state().group(&name).is_some());
}

#[test]
fn a_keep_alive_that_a_connection_lost_is_sent_again_on_the_next() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let (peer, follower) = (cluster.leader(), cluster.follower());
    let call = cluster.call(follower, Request::KeepAlive { session, seq: 1 });
    cluster.network.clear();
    cluster.step(follower, Input::PeerConnected { peer });
    cluster.deliver();
    assert!(!matches!(
        cluster.answers[&call],
        Response::Refused(_) | Response::Unknown
    ));
}

#[test]
fn a_leader_cut_off_from_the_quorum_answers_no_keep_alive_and_its_calls_end_as_unknown() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let old = cluster.leader();
    cluster.cut.insert(old);
    let keep_alive = cluster.call(old, Request::KeepAlive { session, seq: 1 });
    let command = cluster.call(
        old,
        proposal(
            7,
            Command::RevokeSession {
                session: session.id,
            },
        ),
    );
    cluster.run(ms(3_000));
    assert!(matches!(cluster.answers[&keep_alive], Response::Refused(_)));
    assert_eq!(cluster.answers[&command], Response::Unknown);
    assert_ne!(cluster.leader(), old);
}

#[test]
fn a_new_leader_gives_a_session_that_is_not_marked_one_full_ttl_from_its_election() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, _) = cluster.lead("g", "n1");
    let old = cluster.leader();
    cluster.run(ms(400));
    cluster.cut.insert(old);
    cluster.run(ms(700));
    assert_ne!(cluster.leader(), old, "the others elected one of them");
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Active);
    cluster.run(ms(1_100));
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Vacant);
}

#[test]
fn a_revoked_holder_is_waited_out_while_its_session_lives() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let other = cluster.open("n2");
    let leader = cluster.leader();
    cluster
        .propose(
            leader,
            Command::Contend {
                session: other,
                groups: vec![(group.clone(), ContenderSpec::default())],
            },
        )
        .unwrap();
    cluster
        .propose(
            leader,
            Command::Transfer {
                group: group.clone(),
                to: None,
                mode: TransferMode::Force,
            },
        )
        .unwrap();
    let revoked_at = cluster.now;
    for seq in 1..=10 {
        assert_eq!(
            cluster.state().group(&group).unwrap().phase,
            Phase::Revoking,
            "at {:?}",
            cluster.now.since(revoked_at)
        );
        assert!(matches!(
            cluster.keep_alive(leader, session, seq),
            Response::KeptAlive { .. }
        ));
        assert!(matches!(
            cluster.keep_alive(leader, other, seq),
            Response::KeptAlive { .. }
        ));
        cluster.run(ms(100));
    }
    cluster.run(ms(20));
    let led = cluster.state().group(&group).unwrap();
    assert_eq!(led.phase, Phase::Active);
    assert_eq!(led.tenure.as_ref().unwrap().holder, Some(other.id));
}

#[test]
fn a_stalled_leader_credits_the_stall_so_that_unread_keep_alives_count() {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let leader = cluster.leader();
    assert!(matches!(
        cluster.keep_alive(leader, session, 1),
        Response::KeptAlive { .. }
    ));
    // The process stalls for 1.5 TTL. A keep-alive sent meanwhile is read only after the tick that
    // was due.
    cluster.now = cluster.now + ms(1_500);
    cluster.step(leader, Input::Tick);
    assert!(matches!(
        cluster.keep_alive(leader, session, 2),
        Response::KeptAlive { .. }
    ));
    cluster.run(ms(900));
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Active);
}

#[test]
fn a_session_tells_what_it_has_left_and_the_question_does_not_extend_it() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let follower = cluster.follower();
    let ttl = cluster.state().session(session.id).unwrap().ttl_ms;
    let mut left = || match cluster.ask(follower, Request::SessionAge { session }) {
        Response::SessionAge { remaining_ms, .. } => {
            cluster.run(ms(300));
            remaining_ms
        }
        other => panic!("not told: {other:?}"),
    };
    let (first, second) = (left().unwrap(), left().unwrap());
    assert!(
        first <= ttl && second + 200 < first,
        "of {ttl}: {first}, then {second}"
    );
    let at = cluster.leader();
    cluster
        .propose(at, Command::CloseSession { session })
        .unwrap();
    let Response::SessionAge { remaining_ms, .. } =
        cluster.ask(follower, Request::SessionAge { session })
    else {
        panic!("not told")
    };
    assert_eq!(remaining_ms, None);
}

#[test]
fn a_session_whose_close_is_appended_is_not_kept_alive() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let leader = cluster.leader();
    let keep_alive = cluster.call(leader, Request::KeepAlive { session, seq: 1 });
    let close = cluster.call(leader, proposal(9, Command::CloseSession { session }));
    cluster.deliver();
    assert!(matches!(
        cluster.answers[&close],
        Response::Applied { outcome: Ok(_), .. }
    ));
    assert!(
        matches!(
            cluster.answers[&keep_alive],
            Response::SessionGone { .. } | Response::Refused(Refusal::SessionEnding)
        ),
        "the keep-alive came first, but its round ended after the close was appended: {:?}",
        cluster.answers[&keep_alive]
    );
}

/// A close that has no effect, since its request id is used up.
fn vain_close(cluster: &mut Cluster, session: SessionKey) -> Request {
    let leader = cluster.leader();
    let groups = Vec::new();
    cluster.ask(leader, proposal(9, Command::Withdraw { session, groups }));
    proposal(9, Command::CloseSession { session })
}

#[test]
fn a_keep_alive_during_a_refused_end_gives_no_belief() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (session, leader) = (cluster.open("n1"), cluster.leader());
    let close = vain_close(&mut cluster, session);
    cluster.call(leader, close);
    let keep_alive = cluster.call(leader, Request::KeepAlive { session, seq: 1 });
    cluster.deliver();
    let refused = Response::Refused(Refusal::SessionEnding);
    assert_eq!(cluster.answers[&keep_alive], refused);
    let next = cluster.ask(leader, Request::KeepAlive { session, seq: 2 });
    assert!(matches!(next, Response::KeptAlive { .. }), "{next:?}");
}

#[test]
fn an_answer_to_an_earlier_process_of_a_server_is_ignored() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let call = cluster.call(follower, Request::Read);
    let stale = PeerMessage::Answers {
        incarnation: 99,
        answers: vec![(call, Response::Unknown)],
    };
    cluster.step(
        follower,
        Input::Peer {
            from: leader,
            message: stale,
        },
    );
    assert_eq!(cluster.answers.get(&call), None);
    cluster.run(ms(100));
    assert!(matches!(cluster.answers[&call], Response::ReadAt { .. }));
}

#[test]
fn a_retry_of_an_unknown_outcome_has_its_effect_once() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let leader = cluster.leader();
    let request = proposal(
        5,
        Command::OpenSession {
            ttl_ms: 1_000,
            node: None,
        },
    );
    let Response::Applied { outcome: first, .. } = cluster.ask(leader, request.clone()) else {
        panic!("not applied")
    };
    let Response::Applied { outcome: again, .. } = cluster.ask(leader, request) else {
        panic!("not applied")
    };
    assert_eq!(first, again);
    assert_eq!(cluster.state().sessions().count(), 1);
}

#[test]
fn commands_that_wait_do_not_keep_out_keep_alives() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let leader = cluster.leader();
    let command = |id| {
        let ttl_ms = 60_000;
        proposal(id, Command::OpenSession { ttl_ms, node: None })
    };
    let calls: Vec<_> = (0..1_001)
        .map(|id| (CallId(10_000 + id), command(u128::from(id))))
        .collect();
    cluster.step(leader, Input::Calls(calls));
    assert!(matches!(
        cluster.answers.get(&CallId(11_000)),
        Some(Response::Refused(Refusal::Overloaded { .. }))
    ));
    let keep_alive = cluster.call(leader, Request::KeepAlive { session, seq: 1 });
    cluster.deliver();
    assert!(matches!(
        cluster.answers[&keep_alive],
        Response::KeptAlive { .. }
    ));
}

#[test]
fn reads_that_wait_do_not_keep_out_commands() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let leader = cluster.leader();
    let reads = (0..1_001).map(|id| (CallId(10_000 + id), Request::Read));
    cluster.step(leader, Input::Calls(reads.collect()));
    let (ttl_ms, node) = (60_000, None);
    let open = cluster.call(leader, proposal(1, Command::OpenSession { ttl_ms, node }));
    cluster.deliver();
    assert!(matches!(cluster.answers[&open], Response::Applied { .. }));
}

/// The new leader's election may overtake the answer. It must not take the call back and transfer
/// the leadership once more.
#[test]
fn a_transfer_asked_of_any_follower_moves_the_leadership_once() {
    for place in 0..2 {
        let mut cluster = Cluster::of(3);
        cluster.run(ms(2_000));
        let leader = cluster.leader();
        let term = cluster.replicas[&leader].term();
        let mut followers = (1..=3).map(ReplicaId).filter(|id| *id != leader);
        let follower = followers.nth(place).expect("two of three follow");
        let response = cluster.ask(follower, Request::TransferLeader { to: None });
        assert_eq!(response, Response::Transferring);
        cluster.run(ms(2_000));
        assert_ne!(cluster.leader(), leader);
        assert_eq!(cluster.replicas[&cluster.leader()].term(), term.next());
    }
}

#[test]
fn without_a_leader_calls_are_refused_as_not_applied() {
    let mut cluster = Cluster::of(3);
    let at = ReplicaId(1);
    cluster.cut.insert(at);
    let call = cluster.call(
        at,
        proposal(
            1,
            Command::OpenSession {
                ttl_ms: 1_000,
                node: None,
            },
        ),
    );
    cluster.run(ms(2_500));
    assert_eq!(cluster.answers[&call], Response::Refused(Refusal::NoLeader));
}

#[test]
fn snapshots_are_taken_as_entries_are_applied() {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let at = cluster.leader();
    for id in 0..120 {
        let Response::Applied { .. } = cluster.ask(
            at,
            proposal(
                id,
                Command::OpenSession {
                    ttl_ms: 60_000,
                    node: None,
                },
            ),
        ) else {
            panic!("not applied")
        };
    }
    assert!(
        cluster.replicas[&at].status().first.0 > 50,
        "the log was compacted: {:?}",
        cluster.replicas[&at].status()
    );
}

#[test]
fn a_leader_that_stalls_again_and_again_still_expires_a_silent_session() {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let leader = cluster.leader();
    assert!(matches!(
        cluster.keep_alive(leader, session, 1),
        Response::KeptAlive { .. }
    ));
    // Every tick is late enough to be a stall, but the grace periods must not add up for ever.
    for _ in 0..60 {
        cluster.now = cluster.now + ms(200);
        cluster.step(leader, Input::Tick);
    }
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Vacant);
}

#[test]
fn one_stall_counts_once_however_much_is_read_after_it() {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let (group, _) = cluster.lead("g", "n1");
    let leader = cluster.leader();
    // Longer than the most that is ever credited, so that only the grace period remains.
    cluster.now = cluster.now + ms(7_000);
    for _ in 0..10 {
        cluster.step(leader, Input::Calls(Vec::new()));
        cluster.now = cluster.now + ms(1);
    }
    cluster.step(leader, Input::Tick);
    cluster.now = cluster.now + ms(300);
    cluster.step(leader, Input::Tick);
    assert_eq!(
        cluster.state().group(&group).unwrap().phase,
        Phase::Active,
        "the second stall has a grace of its own"
    );
}

#[test]
fn a_stall_between_the_election_and_its_own_entry_is_credited_too() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let old = cluster.leader();
    cluster.cut.insert(old);
    let elected = loop {
        let leads = |id: &&ReplicaId| **id != old && cluster.replicas[*id].role() == Role::Leader;
        if let Some(id) = cluster.replicas.keys().find(leads) {
            break *id;
        }
        if let Some((from, to, message)) = cluster.network.pop_front() {
            if cluster.cut.contains(&from) == cluster.cut.contains(&to) {
                cluster.step(to, Input::Peer { from, message });
            }
            continue;
        }
        let (due, id) = cluster
            .replicas
            .iter()
            .map(|(id, replica)| (replica.deadline(), *id))
            .min()
            .unwrap();
        cluster.now = cluster.now.max(due);
        cluster.step(id, Input::Tick);
    };
    assert_eq!(cluster.replicas[&elected].status().sessions, None);
    // The elected leader stalls for 1.5 TTL before it learns that its first entry is committed.
    cluster.now = cluster.now + ms(1_500);
    cluster.deliver();
    assert_eq!(cluster.leader(), elected);
    assert_eq!(cluster.replicas[&elected].status().sessions, Some(1));
    assert!(
        matches!(
            cluster.keep_alive(elected, session, 1),
            Response::KeptAlive { .. }
        ),
        "what was sent meanwhile is read right after"
    );
    assert_eq!(cluster.state().group(&group).unwrap().phase, Phase::Active);
}

#[test]
fn a_stall_is_not_credited_to_a_keep_alive_read_after_it() {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let (group, session) = cluster.lead("g", "n1");
    let leader = cluster.leader();
    // The keep-alive is the first input after the stall, in the same step that notices it.
    cluster.now = cluster.now + ms(900);
    assert!(matches!(
        cluster.keep_alive(leader, session, 1),
        Response::KeptAlive { .. }
    ));
    cluster.run(ms(1_100));
    assert_eq!(
        cluster.state().group(&group).unwrap().phase,
        Phase::Vacant,
        "it was silent for a stretched TTL"
    );
}

#[test]
fn a_leader_whose_disk_finishes_nothing_hands_over_and_stands_no_more() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let old = cluster.leader();
    cluster.stuck.insert(old);
    // The others commit it.
    cluster.open("n1");
    cluster.run(ms(290));
    assert_eq!(cluster.leader(), old);
    cluster.run(ms(100));
    let new = cluster.leader();
    assert_ne!(new, old);
    cluster.open("n2");
    cluster.cut.insert(new);
    cluster.run(ms(3_000));
    assert_ne!(cluster.replicas[&old].role(), Role::Leader);
    assert!(cluster.replicas[&old].status().disk_stalled.is_some());
}

#[test]
fn a_leader_that_waits_for_processors_has_more_patience_with_its_disk() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let old = cluster.leader();
    cluster.step(old, Input::MayStall { lasts: ms(300) });
    cluster.stuck.insert(old);
    cluster.open("n1");
    cluster.run(ms(1_900));
    assert_eq!(cluster.leader(), old);
    cluster.run(ms(300));
    assert_ne!(cluster.leader(), old);
}

#[test]
fn a_leader_whose_disk_finishes_nothing_leads_on_where_nobody_could_be_elected_without_it() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let session = cluster.open("n1");
    let old = cluster.leader();
    let away = cluster.follower();
    cluster.cut.insert(away);
    cluster.stuck.insert(old);
    let call = cluster.call(old, proposal(9, Command::CloseSession { session }));
    for seq in 1..20 {
        cluster.run(ms(100));
        assert_eq!(cluster.leader(), old, "after {seq} times 100 ms");
    }
    assert_eq!(cluster.answers.get(&call), None, "one disk is no majority");
    let read = cluster.call(old, Request::Read);
    cluster.run(ms(100));
    assert!(
        matches!(cluster.answers[&read], Response::ReadAt { .. }),
        "confirming needs no disk"
    );
}
