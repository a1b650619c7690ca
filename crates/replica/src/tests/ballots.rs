//! Signed votes, and the keys that verify them.

use quorate_consensus::Message;
use quorate_keys::Vote;
use quorate_types::Term;

use super::*;

/// Three servers that know each other's keys.
fn cluster() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    for member in (1..=3).map(ReplicaId) {
        cluster.introduce(member, Some(FEATURE_LEVEL_MAX));
    }
    cluster.run(ms(6_000));
    assert_eq!(cluster.state().members().keys().len(), 3);
    cluster
}

#[test]
fn the_first_entry_of_a_term_carries_the_votes_that_elected_its_leader() {
    let mut cluster = cluster();
    let old = cluster.leader();
    cluster.cut.insert(old);
    cluster.run(ms(3_000));
    let leader = cluster.leader();
    assert_ne!(leader, old);
    let state = cluster.replicas[&leader].state();
    let election = state.members().election().expect("it is recorded");
    assert_eq!(election.leader, leader);
    assert_eq!(election.term, cluster.replicas[&leader].term());
    let voters = election.verified(state.members().keys()).count();
    assert_eq!(voters, 2, "{election:?}");
}

/// A candidate whose requests reach nobody gets answers in the name of another server.
#[test]
fn a_relayed_vote_counts_only_with_its_voters_signature() {
    let mut cluster = cluster();
    let (leader, candidate) = (cluster.leader(), cluster.follower());
    let mut ids = (1..=3).map(ReplicaId);
    let voter = ids.find(|id| ![leader, candidate].contains(id)).unwrap();
    // One pre-vote is enough to stand.
    cluster.paused.insert(leader);
    while cluster.replicas[&candidate].role() != Role::Candidate {
        cluster.now = cluster.replicas[&candidate].deadline();
        cluster.step(candidate, Input::Tick);
        let granted = PeerMessage::Consensus(Message::PreVoteResponse {
            term: cluster.replicas[&candidate].term().next(),
            granted: true,
            last: Default::default(),
            only_log: false,
        });
        let (from, message) = (voter, granted);
        cluster.step(candidate, Input::Peer { from, message });
    }
    let term = cluster.replicas[&candidate].term();
    let vote = |by: ReplicaId, term: Term| {
        let vote = Vote {
            term,
            voter,
            candidate,
        };
        vote.sign(&MemberKey::from_seed(&[u8::try_from(by.0).unwrap(); 32]))
    };
    let plain = Message::VoteResponse {
        term,
        granted: true,
    };
    let signed = |signature| PeerMessage::Vote { term, signature };
    let forged = [
        PeerMessage::Consensus(plain),
        signed(vote(leader, term)),
        signed(vote(voter, Term(term.0 - 1))),
    ];
    let relay = |cluster: &mut Cluster, message: PeerMessage| {
        let message = message.relayed(voter, candidate);
        let from = leader;
        cluster.step(candidate, Input::Peer { from, message });
        cluster.replicas[&candidate].role()
    };
    for message in forged {
        assert_eq!(relay(&mut cluster, message), Role::Candidate);
    }
    assert_eq!(cluster.replicas[&candidate].forged_votes(), 3);
    let genuine = signed(vote(voter, term));
    assert_eq!(relay(&mut cluster, genuine), Role::Leader);
}
