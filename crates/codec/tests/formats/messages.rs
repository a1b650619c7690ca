//! Messages between servers, as they are encoded.

use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::{AppendOutcome, Echo, Estimate, Message, Pace, RoundId, VoterPace};
use quorate_coord::kv::{KvError, KvOpReply, RangeReply, TxnReply};
use quorate_coord::{Rejection, Reply, RequestKey};
use quorate_replica::{CallId, PeerMessage, Refusal, Request, Response, StateDigest};
use quorate_types::{ConfigEpoch, DirectiveSeq, FeatureLevel, LogIndex, ReplicaId, Term, Time};

use crate::commands::proposal;
use crate::values::{at, entries, group, key_value, meta, position, session};

/// Every peer message once.
pub(crate) fn messages() -> Vec<PeerMessage> {
    let mut messages = basic_messages();
    messages.extend(answers_and_calls());
    messages.push(PeerMessage::Consensus(Message::Removed {
        term: Term(5),
        epoch: ConfigEpoch(3),
    }));
    messages.push(PeerMessage::HeardLately {
        term: Term(5),
        ages_ms: vec![(session(), 250)],
    });
    let ms = Duration::from_millis;
    let estimate = Estimate {
        mean: ms(2),
        deviation: ms(1),
        peak: ms(30),
        loss_ppm: 4,
        samples: 500,
    };
    let voter = |timeout| VoterPace {
        election_timeout: ms(timeout),
        estimate,
    };
    let pace = Pace {
        version: 17,
        heartbeat_interval: ms(40),
        gap: ms(50),
        succession: vec![ReplicaId(3), ReplicaId(2)],
        voters: [(ReplicaId(2), voter(200)), (ReplicaId(3), voter(300))].into(),
    };
    let (term, round) = (Term(5), RoundId(9));
    messages.extend(
        [
            Message::Heartbeat {
                term,
                commit: LogIndex(39),
                round,
                sent_at: Time(1_000_007),
                pace: Some(Arc::new(pace)),
                held: LogIndex(31),
            },
            Message::HeartbeatResponse {
                term,
                round,
                last: LogIndex(41),
                echo: Echo {
                    sent_at: Time(1_000_007),
                    pace: 17,
                    floor: ms(400),
                },
            },
            Message::PreVoteResponse {
                term,
                granted: false,
                last: at(5, 41),
                only_log: true,
            },
            Message::FetchSuffix {
                request: 77,
                last: at(4, 38),
                arrived: None,
            },
            Message::Suffix {
                term,
                request: 77,
                previous: at(4, 38),
                entries: entries(),
                end: at(5, 41),
                commit: LogIndex(39),
            },
            Message::FetchSuffix {
                request: 78,
                last: at(4, 38),
                arrived: Some((at(5, 40), 4)),
            },
            Message::FetchedChunk {
                term,
                request: 78,
                meta: meta(),
                offset: 4,
                total: 8,
                data: [1, 2, 3, 4].into(),
            },
        ]
        .map(PeerMessage::Consensus),
    );
    let digest = StateDigest {
        feature_level: FeatureLevel(1),
        image_format: 4,
        hash: 0x0123_4567_89ab_cdef,
    };
    messages.push(PeerMessage::StateAt {
        index: LogIndex(41),
        digest: Some(digest),
    });
    let inner = PeerMessage::HeardLately {
        term,
        ages_ms: vec![(session(), 250)],
    };
    messages.push(inner.relayed(ReplicaId(3), ReplicaId(1)));
    messages
}

fn answers_and_calls() -> [PeerMessage; 3] {
    let replies = [
        Reply::Kv {
            revision: 9,
            reply: Box::new(KvOpReply::Txn(TxnReply {
                succeeded: true,
                responses: vec![
                    KvOpReply::Range(RangeReply {
                        kvs: vec![key_value()],
                        more: true,
                        count: 2,
                    }),
                    KvOpReply::Put {
                        prev_kv: Some(key_value()),
                    },
                    KvOpReply::DeleteRange {
                        deleted: 1,
                        prev_kvs: vec![key_value()],
                    },
                ],
            })),
        },
        Reply::Compacted { revision: 9 },
        Reply::LeaseGranted {
            session: session(),
            ttl_ms: 60_000,
        },
        Reply::LeaseRevoked { revision: 10 },
        Reply::Alarmed { was_on: true },
        Reply::AuthChanged { auth_revision: 6 },
    ];
    let refused = Rejection::Kv(KvError::LeaseNotFound { lease: 78 });
    let outcomes = replies.into_iter().map(Ok).chain([Err(refused)]);
    let answers = PeerMessage::Answers {
        incarnation: 11,
        answers: (1..)
            .zip(outcomes)
            .map(|(call, outcome)| {
                let index = LogIndex(41);
                (CallId(call), Response::Applied { outcome, index })
            })
            .collect(),
    };
    let mut proposal = proposal();
    proposal.request = RequestKey::Unkeyed;
    let forward = PeerMessage::Forward {
        incarnation: 11,
        calls: vec![(CallId(1), Request::Propose(Box::new(proposal)))],
    };
    let later = PeerMessage::Answers {
        incarnation: 11,
        answers: vec![
            (
                CallId(1),
                Response::SessionAge {
                    session: session(),
                    remaining_ms: Some(7),
                },
            ),
            (
                CallId(2),
                Response::AppliedAt {
                    index: LogIndex(41),
                },
            ),
        ],
    };
    [answers, forward, later]
}

fn basic_messages() -> Vec<PeerMessage> {
    let (term, last, round) = (Term(5), position(), RoundId(6));
    let consensus = vec![
        Message::PreVoteRequest { term, last },
        Message::PreVoteResponse {
            term,
            granted: true,
            last,
            only_log: false,
        },
        Message::VoteRequest { term, last },
        Message::VoteResponse {
            term,
            granted: false,
        },
        Message::Append {
            term,
            previous: last,
            entries: entries(),
            commit: LogIndex(39),
            round,
        },
        Message::AppendResponse {
            term,
            outcome: AppendOutcome::Matched {
                through: LogIndex(41),
            },
            round,
        },
        Message::AppendResponse {
            term,
            outcome: AppendOutcome::Conflict {
                refused: LogIndex(40),
                hint: last,
            },
            round,
        },
        Message::Heartbeat {
            term,
            commit: LogIndex(39),
            round,
            sent_at: Time::ZERO,
            pace: None,
            held: LogIndex::ZERO,
        },
        Message::HeartbeatResponse {
            term,
            round,
            last: LogIndex(41),
            echo: Echo::default(),
        },
        Message::TimeoutNow { term },
        Message::SteppedDown { term },
        Message::SnapshotChunk {
            term,
            meta: meta(),
            offset: 4,
            total: 8,
            data: [1, 2, 3, 4].into(),
        },
        Message::SnapshotChunkResponse {
            term,
            last,
            next: 8,
        },
        Message::SeenOfYou {
            term,
            seen_term: term,
            seen_vote: Some(ReplicaId(2)),
            seen_match: last,
        },
    ];
    let calls = vec![
        (CallId(1), Request::Propose(Box::new(proposal()))),
        (
            CallId(2),
            Request::KeepAlive {
                session: session(),
                seq: 4,
            },
        ),
        (CallId(3), Request::Read),
        (
            CallId(4),
            Request::TransferLeader {
                to: Some(ReplicaId(2)),
            },
        ),
    ];
    let rejection = Rejection::UnknownGroup { group: group() };
    let answers = vec![
        (
            CallId(1),
            Response::Applied {
                outcome: Err(rejection),
                index: LogIndex(41),
            },
        ),
        (
            CallId(2),
            Response::KeptAlive {
                session: session(),
                seq: 4,
                ttl_ms: 3_000,
                directive_seq: DirectiveSeq(8),
            },
        ),
        (
            CallId(3),
            Response::SessionGone {
                session: session(),
                seq: 4,
            },
        ),
        (
            CallId(4),
            Response::ReadAt {
                index: LogIndex(40),
            },
        ),
        (CallId(5), Response::Transferring),
        (
            CallId(6),
            Response::Refused(Refusal::Overloaded {
                retry_after_ms: 100,
            }),
        ),
        (CallId(7), Response::Unknown),
    ];
    consensus
        .into_iter()
        .map(PeerMessage::Consensus)
        .chain([
            PeerMessage::Forward {
                incarnation: 11,
                calls,
            },
            PeerMessage::Answers {
                incarnation: 11,
                answers,
            },
        ])
        .collect()
}
