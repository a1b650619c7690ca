//! Messages between replicas.

use std::sync::Arc;
use std::time::Duration;

use quorate_types::{ConfigEpoch, LogIndex, ReplicaId, Term, Time};
use serde::{Deserialize, Serialize};

use crate::{Entry, LogPosition, Pace, SnapshotMeta};

/// Identifies a confirmation round, carried by heartbeats and appends (protocol, section 1). Zero
/// precedes the first.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct RoundId(pub u64);

/// Timing information in the answer to a heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Echo {
    /// When the heartbeat was sent, by its sender's clock.
    pub sent_at: Time,
    /// The version of the responder's pace.
    pub pace: u64,
    /// The least election timeout that the responder asks for, if it was recently deposed while
    /// healthy.
    pub floor: Duration,
}

/// A message between two replicas. `term` is the sender's term, except in pre-votes, where it is
/// the term that the sender would stand in.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message<C> {
    /// Asks whether the receiver would vote for the sender. Changes nothing there (thesis, section
    /// 9.6).
    PreVoteRequest {
        /// The term the sender would stand in.
        term: Term,
        /// The end of the sender's log.
        last: LogPosition,
    },
    /// The answer to a pre-vote.
    PreVoteResponse {
        /// If granted, the term asked about, otherwise the responder's own.
        term: Term,
        /// Whether it would vote.
        granted: bool,
        /// The end of the responder's log.
        last: LogPosition,
        /// Whether only the log was the reason to refuse. The receiver may then fetch the missing
        /// entries (protocol, section 5).
        only_log: bool,
    },
    /// Asks for a vote.
    VoteRequest {
        /// The term the sender stands in.
        term: Term,
        /// The end of the sender's log.
        last: LogPosition,
    },
    /// The answer to a vote request. A granted vote is durable before it is sent.
    VoteResponse {
        /// The responder's term.
        term: Term,
        /// Whether it voted for the receiver.
        granted: bool,
    },
    /// Entries for a follower or learner, or a probe for where its log matches.
    Append {
        /// The leader's term.
        term: Term,
        /// The entry that precedes `entries`.
        previous: LogPosition,
        /// The entries, consecutive.
        entries: Vec<Entry<C>>,
        /// The leader's commit index.
        commit: LogIndex,
        /// The newest confirmation round.
        round: RoundId,
    },
    /// The answer to an append. Accepted entries are durable before it is sent.
    AppendResponse {
        /// The responder's term.
        term: Term,
        /// Whether the logs matched, and how far.
        outcome: AppendOutcome,
        /// The round of the append answered; 0 if that was of an earlier term.
        round: RoundId,
    },
    /// Shows that the leader is alive; carries rounds and the commit index.
    Heartbeat {
        /// The leader's term.
        term: Term,
        /// What the receiver may commit: never more than it is known to match.
        commit: LogIndex,
        /// The newest confirmation round.
        round: RoundId,
        /// The sender's clock when it sent this. The answer returns it, to measure the round trip.
        sent_at: Time,
        /// The new timing, until the receiver has acknowledged it.
        pace: Option<Arc<Pace>>,
        /// With witnesses: the receiver need not keep the committed log up to here (protocol,
        /// section 6).
        held: LogIndex,
    },
    /// The answer to a heartbeat.
    HeartbeatResponse {
        /// The responder's term.
        term: Term,
        /// The round of the heartbeat answered; 0 if that was of an earlier term.
        round: RoundId,
        /// Through here the responder's log is durable and equals the leader's. Reveals a lost
        /// append or a restart.
        last: LogIndex,
        /// For the leader's measurements.
        echo: Echo,
    },
    /// Tells the receiver to stand now, without a pre-vote: the leader hands over (thesis, section
    /// 3.10).
    TimeoutNow {
        /// The leader's term.
        term: Term,
    },
    /// The leader of `term` has stepped down, so the receiver need not wait for a timeout
    /// (protocol, section 1).
    SteppedDown {
        /// The term it led.
        term: Term,
    },
    /// A piece of a snapshot file, for a follower whose next entry was purged. A witness gets no
    /// data, only `meta`, which says where its log starts.
    SnapshotChunk {
        /// The leader's term.
        term: Term,
        /// What the snapshot covers.
        meta: SnapshotMeta,
        /// Where this piece starts in the file.
        offset: u64,
        /// The file's length.
        total: u64,
        /// The bytes.
        data: Arc<[u8]>,
    },
    /// How much of a snapshot file has arrived; complete when `next == total`.
    SnapshotChunkResponse {
        /// The responder's term.
        term: Term,
        /// The last entry the snapshot covers.
        last: LogPosition,
        /// The offset wanted next; zero restarts the transfer.
        next: u64,
    },
    /// Sent on every new connection: what the sender saw the receiver promise (protocol, section
    /// 7).
    SeenOfYou {
        /// The sender's term.
        term: Term,
        /// The highest term in which the receiver sent something.
        seen_term: Term,
        /// The receiver's vote in `seen_term`.
        seen_vote: Option<ReplicaId>,
        /// The highest index that the receiver acknowledged to the leader of `seen_match.term`.
        seen_match: LogPosition,
    },
    /// The receiver asked for votes, but a committed configuration has removed it.
    Removed {
        /// The sender's term.
        term: Term,
        /// The version of that configuration, or of a later one.
        epoch: ConfigEpoch,
    },
    /// Asks a voter that refused the sender only because of its log for the missing entries
    /// (protocol, section 5).
    FetchSuffix {
        /// Identifies the request; the answer returns it.
        request: u64,
        /// The last position at which the logs may agree, as far as the sender knows.
        last: LogPosition,
        /// How much of the receiver's snapshot has arrived: the last entry it covers, and the next
        /// offset.
        arrived: Option<(LogPosition, u64)>,
    },
    /// A piece of the sender's log, for a pre-candidate that it refused only because of its log.
    Suffix {
        /// The sender's term. Leaders of earlier terms may not know what `commit` covers.
        term: Term,
        /// The request answered.
        request: u64,
        /// The entry that precedes `entries`.
        previous: LogPosition,
        /// The entries, consecutive.
        entries: Vec<Entry<C>>,
        /// The end of the sender's log.
        end: LogPosition,
        /// The sender's commit index.
        commit: LogIndex,
    },
    /// The other answer to [`FetchSuffix`](Self::FetchSuffix), if the sender has compacted the
    /// entries asked for: a piece of its newest snapshot. The sender need not lead.
    FetchedChunk {
        /// The sender's term.
        term: Term,
        /// The request answered.
        request: u64,
        /// What the snapshot covers.
        meta: SnapshotMeta,
        /// Where this piece starts in the file.
        offset: u64,
        /// The file's length.
        total: u64,
        /// The bytes.
        data: Arc<[u8]>,
    },
}

impl<C> Message<C> {
    /// Hides commits beyond `through` from the receiver. A lower commit index is always true.
    pub fn limit_commit(&mut self, through: LogIndex) {
        if let Self::Append { commit, .. }
        | Self::Heartbeat { commit, .. }
        | Self::Suffix { commit, .. } = self
        {
            *commit = through.min(*commit);
        }
    }

    /// The sender's own term, if the message names it.
    ///
    /// A message leaves only after this term is durable, so the sender can never fall behind it
    /// again.
    pub(crate) fn sender_term(&self) -> Option<Term> {
        match self {
            // The sender only asks, and must not change anybody's term.
            Self::PreVoteRequest { .. }
            | Self::PreVoteResponse { granted: true, .. }
            | Self::FetchSuffix { .. } => None,
            Self::PreVoteResponse { term, .. }
            | Self::VoteRequest { term, .. }
            | Self::VoteResponse { term, .. }
            | Self::Append { term, .. }
            | Self::AppendResponse { term, .. }
            | Self::Heartbeat { term, .. }
            | Self::HeartbeatResponse { term, .. }
            | Self::TimeoutNow { term }
            | Self::SteppedDown { term }
            | Self::SnapshotChunk { term, .. }
            | Self::SnapshotChunkResponse { term, .. }
            | Self::SeenOfYou { term, .. }
            | Self::Removed { term, .. }
            | Self::Suffix { term, .. }
            | Self::FetchedChunk { term, .. } => Some(*term),
        }
    }

    /// The message that carries the bytes read for
    /// [`Output::SendSnapshotChunk`](crate::Output::SendSnapshotChunk).
    #[must_use]
    pub fn snapshot_chunk(
        (term, request): (Term, Option<u64>),
        meta: SnapshotMeta,
        offset: u64,
        total: u64,
        data: Arc<[u8]>,
    ) -> Self {
        match request {
            None => Self::SnapshotChunk {
                term,
                meta,
                offset,
                total,
                data,
            },
            Some(request) => Self::FetchedChunk {
                term,
                request,
                meta,
                offset,
                total,
                data,
            },
        }
    }
}

/// Whether the entry before an append matched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AppendOutcome {
    /// Through here the receiver's log durably equals the leader's.
    Matched {
        /// The last index known equal.
        through: LogIndex,
    },
    /// The entry before the append differs or is missing.
    Conflict {
        /// The `previous` that was refused.
        refused: LogIndex,
        /// The receiver's best guess of where the logs match, skipping a whole term at a time
        /// (thesis, section 3.5).
        hint: LogPosition,
    },
}
