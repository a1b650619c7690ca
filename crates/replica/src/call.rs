//! Calls: what clients request from a replica, and its answers.

use std::sync::Arc;

use quorate_consensus::{Configuration, MemberChange};
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_FIRST, Outcome, RequestKey};
use quorate_types::{
    ClusterTime, ContractVersion, DirectiveSeq, FeatureLevel, LogIndex, OrNone, Principal,
    ReplicaId, SessionKey, TraceId, WallTime,
};
use serde::{Deserialize, Serialize};

/// Identifies a call at one server. Unique while the process lives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u64);

/// A command before the leader stamps it and appends it to the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The user who asks.
    pub principal: Principal,
    /// Makes retries exactly-once.
    pub request: RequestKey,
    /// The trace id of the request, for logs.
    pub trace: TraceId,
    /// The proposer's wall clock.
    pub wall: WallTime,
    /// The contract version of the caller.
    pub contract: ContractVersion,
    /// The command.
    pub command: Command,
}

impl Proposal {
    /// Adds the cluster time.
    #[must_use]
    pub fn into_envelope(self, cluster_time: ClusterTime) -> Envelope {
        Envelope {
            principal: self.principal,
            request: self.request,
            trace: self.trace,
            wall: self.wall,
            cluster_time,
            contract: self.contract,
            command: self.command,
        }
    }
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Append a command to the log.
    Propose(Box<Proposal>),
    /// Keep a session alive. Not replicated (protocol, section 2).
    KeepAlive {
        /// The session.
        session: SessionKey,
        /// The SDK's counter, returned in the answer. Only the send time of that keep-alive counts.
        seq: u64,
    },
    /// A linearizable read. Answered once this server's published version includes everything that
    /// was committed when the call arrived.
    Read,
    /// Transfer the cluster's leadership to another replica.
    TransferLeader {
        /// The replica. `None`: the best of the caught-up voters.
        to: Option<ReplicaId>,
    },
    /// How long a session has left, according to the leader. This does not extend the session.
    SessionAge {
        /// The session.
        session: SessionKey,
    },
    /// Change the membership. Answered when the change is complete.
    ChangeMembers {
        /// The change.
        change: Box<MemberChange>,
        /// Only check the change, and return the resulting membership.
        dry_run: bool,
    },
}

/// The result of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The command was applied, with this outcome.
    Applied {
        /// The effect, or why nothing changed.
        outcome: Outcome,
        /// The log index. A version applied up to here includes the effect.
        index: LogIndex,
    },
    /// The session is alive: a quorum confirmed the leader's term after the keep-alive arrived.
    KeptAlive {
        /// The session.
        session: SessionKey,
        /// The keep-alive answered.
        seq: u64,
        /// The session's TTL in milliseconds.
        ttl_ms: u64,
        /// The number of directives so far. Only who has processed them all may extend tenures.
        directive_seq: DirectiveSeq,
    },
    /// The session has ended, or is about to.
    SessionGone {
        /// The session.
        session: SessionKey,
        /// The keep-alive answered.
        seq: u64,
    },
    /// The version published here includes at least this index.
    ReadAt {
        /// The read index.
        index: LogIndex,
    },
    /// The transfer of the cluster's leadership has started.
    Transferring,
    /// Nothing was done, or will be. Try again.
    Refused(Refusal),
    /// It may have been applied, or may be later. Retry with the same request key to find out.
    Unknown,
    /// How long a session has left. A quorum confirmed the leader's term after the call arrived.
    SessionAge {
        /// The session.
        session: SessionKey,
        /// Milliseconds until it may expire if no keep-alive arrives, at most its TTL. 0 while its
        /// end is being committed. `None`: it has ended.
        remaining_ms: Option<u64>,
    },
    /// Only between servers: the command was applied, but its outcome is too large to send. The
    /// asking server takes it from its own apply of that entry.
    AppliedAt {
        /// The log index.
        index: LogIndex,
    },
    /// The new membership; for a dry run, the one that would result.
    Members(Arc<Configuration>),
    /// The membership is unchanged.
    MembersRefused(MembersRefused),
}

/// Why a change of the membership was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembersRefused {
    /// The kind of reason.
    pub because: RefusedBecause,
    /// The reason, as text for people.
    pub why: String,
}

/// The kind of reason why a change of the membership was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusedBecause {
    /// Another change is in progress, or the leader is new. Try again in a moment.
    Busy,
    /// The membership is already like that.
    NoChange,
    /// There is no such member.
    Unknown,
    /// The id was used before.
    IdReused,
    /// Another member has this name or address.
    Exists,
    /// The member is not a learner.
    NotALearner,
    /// The learner's log is too far behind.
    Behind,
    /// Too few voters answer.
    QuorumLost,
    /// The change is not possible in this cluster.
    Invalid,
}

impl Response {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        match self {
            Self::Applied {
                outcome: Ok(reply), ..
            } => 64 + reply.size_bytes(),
            _ => 256,
        }
    }
}

impl Request {
    /// Whether this is a command without a session, whose retries are deduplicated by its id.
    pub(crate) fn has_request_id(&self) -> bool {
        matches!(self, Self::Propose(it) if matches!(it.request, RequestKey::Caller(_)))
    }

    /// The feature level that the request needs.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::Propose(proposal) => proposal.command.feature_level(),
            Self::ChangeMembers { change, .. }
                if matches!(**change, MemberChange::UpdateIfUnchanged { .. }) =>
            {
                quorate_coord::Rule::GuardedMemberUpdates.level()
            }
            Self::KeepAlive { .. }
            | Self::Read
            | Self::TransferLeader { .. }
            | Self::SessionAge { .. }
            | Self::ChangeMembers { .. } => FEATURE_LEVEL_FIRST,
        }
    }

    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        match self {
            Self::Propose(proposal) => {
                proposal.command.size_bytes() + proposal.principal.as_str().len() + 128
            }
            _ => 32,
        }
    }
}

/// Why a call was refused. It had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// No leader was known in time.
    #[error("the cluster has no leader that this server can reach")]
    NoLeader,
    /// The call was forwarded to a server that does not lead.
    #[error("the server no longer leads (leader: {})", OrNone(.leader))]
    NotLeader {
        /// The leader, if that server knows it.
        leader: Option<ReplicaId>,
    },
    /// Too many calls are waiting.
    #[error("refused for overload, short memory or a rate limit; retry after {retry_after_ms} ms")]
    Overloaded {
        /// When to try again, in milliseconds.
        retry_after_ms: u64,
    },
    /// The end of the session is being committed, and may still fail. Ask again.
    #[error("the end of the session is being committed")]
    SessionEnding,
    /// The transfer named a replica that cannot lead now.
    #[error(
        "that server cannot take over the leadership now: it must vote, hold the state, answer, and not be drained"
    )]
    BadTransfer,
    /// This server is a witness. Ask another one.
    #[error("this server is a witness, which holds no state: ask another server")]
    Witness,
    /// The command needs a higher feature level than the one in force. Only the client's server
    /// says this, never another one.
    #[error(
        "this needs feature level {needed}, and the cluster is at {in_force}: `quorate status` says what holds it back"
    )]
    FeatureLevel {
        /// The level that the command needs.
        needed: FeatureLevel,
        /// The level in force.
        in_force: FeatureLevel,
    },
}

impl Refusal {
    /// The refusal for a full queue.
    pub const NO_ROOM: Self = Self::Overloaded {
        retry_after_ms: 100,
    };
}
