//! Messages between replicas: those of the consensus protocol, and calls forwarded to the leader.

use quorate_consensus::{LogPosition, Message};
use quorate_coord::{Envelope, FEATURE_LEVEL_FIRST, Rule};
use quorate_keys::{PublicKey, Signature};
use quorate_types::{FeatureLevel, LogIndex, ReplicaId, SessionKey, Term};
use serde::{Deserialize, Deserializer, Serialize};

use crate::call::{CallId, Request, Response};
use crate::comparison::StateDigest;
use crate::level::level_of;

/// A message between replicas.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all messages are of the large kind, and none is kept for long"
)]
pub enum PeerMessage {
    /// A message of the consensus protocol.
    Consensus(Message<Envelope>),
    /// Calls of the sender's clients, for the leader. Any other receiver refuses them, so that
    /// forwarding never loops. A repeated command is neither accepted again nor answered
    /// (docs/internals/consensus.md#calls-at-a-follower).
    Forward {
        /// The sender's process. Call numbers start again with each, so answers to an earlier
        /// process must not count.
        incarnation: u64,
        /// The calls, with the sender's numbers for them.
        calls: Vec<(CallId, Request)>,
    },
    /// Answers to forwarded calls.
    Answers {
        /// The process that sent the calls.
        incarnation: u64,
        /// The answers, with the receiver's numbers for the calls.
        answers: Vec<(CallId, Response)>,
    },
    /// Tells a new leader which sessions sent keep-alives here recently. This only postpones
    /// silence marks, and extends no session (protocol, section 2).
    HeardLately {
        /// The leader's term.
        term: Term,
        /// Sessions, and how many milliseconds ago each spoke.
        ages_ms: Vec<(SessionKey, u64)>,
    },
    /// The digest of the sender's state right after an entry. With `None` the leader asks for the
    /// receiver's digest (protocol, section 7).
    StateAt {
        /// The entry.
        index: LogIndex,
        /// The digest.
        digest: Option<StateDigest>,
    },
    /// A message relayed around a broken link
    /// (docs/internals/consensus.md#who-is-cut-off-from-the-leader-reaches-it-through-others).
    Relayed {
        /// The original sender.
        origin: ReplicaId,
        /// The final receiver.
        target: ReplicaId,
        /// How many more replicas may relay it.
        hops: u8,
        /// The message, which is never itself a relayed one.
        #[serde(deserialize_with = "not_relayed")]
        message: Box<PeerMessage>,
    },
    /// Asks for a signed vote.
    AskForVote {
        /// The term the sender stands in.
        term: Term,
        /// The end of the sender's log.
        last: LogPosition,
    },
    /// A vote for the receiver. It is durable before it is sent.
    Vote {
        /// The term.
        term: Term,
        /// The signature of a [`quorate_keys::Vote`].
        signature: Signature,
    },
    /// The sender's public key, for the leader to record.
    Key(PublicKey),
    /// Asks for a part of the record that the sender lacks. The server answers it from its files:
    /// the replica has no part in it.
    AskForRecord {
        /// What of it.
        part: RecordPart,
        /// The number of the first item.
        from: u64,
    },
    /// A part of the record.
    Record {
        /// What of it.
        part: RecordPart,
        /// The number that was asked for.
        from: u64,
        /// The number of the first piece: a later one if the sender lacks some, too.
        first: u64,
        /// A hash, or an encoded item, for each number.
        pieces: Vec<Vec<u8>>,
    },
    /// Like [`Forward`](Self::Forward), for calls among which one has a request id. The leader can
    /// tell whether it may have applied and forgotten a retry while this message was delayed.
    ForwardAfter {
        /// The sender's [`State::requests_applied`](quorate_coord::State::requests_applied).
        requests_applied: u64,
        /// The sender's process.
        incarnation: u64,
        /// The calls.
        calls: Vec<(CallId, Request)>,
    },
}

/// A part of the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordPart {
    /// The hashes of its items.
    Hashes,
    /// The items.
    Items,
    /// No pieces. The answer comes once the receiver has a whole copy of so many items.
    Copied,
}

/// Most replicas between sender and receiver: all other voters of the largest cluster.
const HOPS_MAX: u8 = 5;

/// What a relayed message may contain. Decoding into this type prevents endless nesting in hostile
/// bytes.
#[derive(Deserialize)]
#[expect(clippy::large_enum_variant, reason = "as above")]
enum Content {
    Consensus(Message<Envelope>),
    Forward {
        incarnation: u64,
        calls: Vec<(CallId, Request)>,
    },
    Answers {
        incarnation: u64,
        answers: Vec<(CallId, Response)>,
    },
    HeardLately {
        term: Term,
        ages_ms: Vec<(SessionKey, u64)>,
    },
    StateAt {
        index: LogIndex,
        digest: Option<StateDigest>,
    },
    /// In the place of a relayed message.
    Nothing(Nothing),
    AskForVote {
        term: Term,
        last: LogPosition,
    },
    Vote {
        term: Term,
        signature: Signature,
    },
    Key(PublicKey),
    AskForRecord {
        part: RecordPart,
        from: u64,
    },
    Record {
        part: RecordPart,
        from: u64,
        first: u64,
        pieces: Vec<Vec<u8>>,
    },
    ForwardAfter {
        requests_applied: u64,
        incarnation: u64,
        calls: Vec<(CallId, Request)>,
    },
}

/// Bytes never decode to this.
#[derive(Deserialize)]
enum Nothing {}

fn not_relayed<'de, D: Deserializer<'de>>(from: D) -> Result<Box<PeerMessage>, D::Error> {
    let message = match Content::deserialize(from)? {
        Content::Consensus(message) => PeerMessage::Consensus(message),
        Content::Forward { incarnation, calls } => PeerMessage::Forward { incarnation, calls },
        Content::Answers {
            incarnation,
            answers,
        } => PeerMessage::Answers {
            incarnation,
            answers,
        },
        Content::HeardLately { term, ages_ms } => PeerMessage::HeardLately { term, ages_ms },
        Content::StateAt { index, digest } => PeerMessage::StateAt { index, digest },
        Content::Nothing(nothing) => match nothing {},
        Content::AskForVote { term, last } => PeerMessage::AskForVote { term, last },
        Content::Vote { term, signature } => PeerMessage::Vote { term, signature },
        Content::Key(key) => PeerMessage::Key(key),
        Content::AskForRecord { part, from } => PeerMessage::AskForRecord { part, from },
        Content::Record {
            part,
            from,
            first,
            pieces,
        } => PeerMessage::Record {
            part,
            from,
            first,
            pieces,
        },
        Content::ForwardAfter {
            requests_applied,
            incarnation,
            calls,
        } => PeerMessage::ForwardAfter {
            requests_applied,
            incarnation,
            calls,
        },
    };
    Ok(Box::new(message))
}

/// The connection that a message uses. Lanes are independent, so that appends and snapshots never
/// delay heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Votes, heartbeats and their answers, and small forwarded calls and answers.
    Vital,
    /// Appends and their answers, and large forwarded calls and answers.
    Log,
    /// Snapshot chunks.
    Bulk,
}

/// Calls or answers larger than this would delay heartbeats, so they use the lane of appends.
pub(crate) const VITAL_BYTES_MAX: usize = 64 * 1024;

/// Approximate encoded size of one session and its age.
pub(crate) const HEARD_BYTES: usize = 16;

fn is_large(sizes: impl Iterator<Item = usize>) -> bool {
    sizes.sum::<usize>() > VITAL_BYTES_MAX
}

impl PeerMessage {
    /// Wraps this message of `origin` to `target`, to be relayed.
    #[must_use]
    pub fn relayed(self, origin: ReplicaId, target: ReplicaId) -> Self {
        Self::Relayed {
            origin,
            target,
            hops: HOPS_MAX,
            message: Box::new(self),
        }
    }

    /// The feature level that the receiver must support. New messages and fields belong to the
    /// newest level.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::Consensus(Message::Append { entries, .. } | Message::Suffix { entries, .. }) => {
                let levels = entries.iter().map(level_of);
                levels.max().unwrap_or(FEATURE_LEVEL_FIRST)
            }
            Self::Forward { calls, .. } => {
                let levels = calls.iter().map(|(_, request)| request.feature_level());
                levels.max().unwrap_or(FEATURE_LEVEL_FIRST)
            }
            Self::Relayed { message, .. } => message.feature_level(),
            Self::ForwardAfter { .. } => Rule::GuardedForwards.level(),
            Self::AskForRecord {
                part: RecordPart::Copied,
                ..
            }
            | Self::Record {
                part: RecordPart::Copied,
                ..
            } => Rule::AuditCopies.level(),
            Self::AskForVote { .. }
            | Self::Vote { .. }
            | Self::Key(_)
            | Self::AskForRecord { .. }
            | Self::Record { .. } => Rule::MemberKeys.level(),
            Self::Consensus(_)
            | Self::Answers { .. }
            | Self::HeardLately { .. }
            | Self::StateAt { .. } => FEATURE_LEVEL_FIRST,
        }
    }

    /// Whether this is a small message that shows that two replicas reach each other.
    pub(crate) fn probes(&self) -> bool {
        let is_of_protocol = matches!(
            self,
            Self::Consensus(_) | Self::AskForVote { .. } | Self::Vote { .. }
        );
        is_of_protocol && self.lane() == Lane::Vital
    }

    /// The lane for this message.
    #[must_use]
    pub fn lane(&self) -> Lane {
        match self {
            Self::Consensus(Message::Append { entries, .. } | Message::Suffix { entries, .. })
                if !entries.is_empty() =>
            {
                Lane::Log
            }
            Self::Consensus(Message::SnapshotChunk { .. } | Message::FetchedChunk { .. }) => {
                Lane::Bulk
            }
            Self::Record { .. } => Lane::Bulk,
            Self::Forward { calls, .. } | Self::ForwardAfter { calls, .. }
                if is_large(calls.iter().map(|(_, request)| request.size_bytes())) =>
            {
                Lane::Log
            }
            Self::Answers { answers, .. }
                if is_large(answers.iter().map(|(_, response)| response.size_bytes())) =>
            {
                Lane::Log
            }
            Self::HeardLately { ages_ms, .. } if is_large(ages_ms.iter().map(|_| HEARD_BYTES)) => {
                Lane::Log
            }
            Self::Relayed { message, .. } => message.lane(),
            Self::HeardLately { .. } | Self::StateAt { .. } => Lane::Vital,
            Self::AskForVote { .. }
            | Self::Vote { .. }
            | Self::Key(_)
            | Self::AskForRecord { .. } => Lane::Vital,
            Self::Consensus(_)
            | Self::Forward { .. }
            | Self::ForwardAfter { .. }
            | Self::Answers { .. } => Lane::Vital,
        }
    }
}
