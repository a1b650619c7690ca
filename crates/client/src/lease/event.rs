//! Events about what a session may believe.

use quorate_types::{DirectiveSeq, FencingToken, NodeName};
use quorate_wire::api::{Cause, Predecessor, TenureId};

/// Why a tenure, or this session's part in it, is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LostCause {
    /// The cluster ended it.
    Ended(Cause),
    /// It ended while this side was cut off: the full list of tenures no longer has it.
    Superseded,
    /// The session expired or was revoked.
    SessionGone,
    /// This side closed the session.
    Closed,
}

impl std::fmt::Display for LostCause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Ended(Cause::Expired) => "it expired",
            Self::Ended(Cause::SessionRevoked | Cause::Ordered) => "it was revoked",
            Self::Ended(Cause::Deposed) => "it was deposed",
            Self::Ended(_) => "the servers ended it",
            Self::Superseded => "it ended while this side was cut off",
            Self::SessionGone => "it expired or was revoked",
            Self::Closed => "this side closed it",
        })
    }
}

/// What changed. Before each act as a leader, still call `check()`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseEvent {
    /// Fence out older tokens, then report the position.
    Poll {
        /// The new tenure.
        tenure: TenureId,
        /// Its token.
        token: FencingToken,
        /// Milliseconds left when the server sent it.
        deadline_ms: u64,
    },
    /// Elected, but not leading yet: prepare, then report `Ready`.
    Elected {
        /// The tenure.
        tenure: TenureId,
        /// Its token.
        token: FencingToken,
        /// Milliseconds left when the server sent it.
        deadline_ms: u64,
        /// How the previous tenure ended.
        predecessor: Option<Predecessor>,
    },
    /// This session leads.
    Activated {
        /// The tenure.
        tenure: TenureId,
        /// Its token.
        token: FencingToken,
        /// How the previous tenure ended.
        predecessor: Option<Predecessor>,
    },
    /// Chosen as the tenure's successor: catch up while its holder serves.
    CatchUp {
        /// The holder's tenure.
        tenure: TenureId,
    },
    /// No longer the chosen successor.
    StandBy {
        /// The holder's tenure.
        tenure: TenureId,
    },
    /// A handover was requested: finish, then release.
    Draining {
        /// The tenure.
        tenure: TenureId,
        /// Milliseconds left when the server sent it.
        deadline_ms: u64,
        /// The successor, if one is chosen.
        successor: Option<NodeName>,
    },
    /// The handover was called off.
    Continue {
        /// The tenure.
        tenure: TenureId,
    },
    /// The session's confirmation ran out: stop acting. The tenure may still be confirmed again.
    Unconfirmed {
        /// The tenure.
        tenure: TenureId,
    },
    /// Confirmed again, under the same tenure and token.
    Confirmed {
        /// The tenure.
        tenure: TenureId,
    },
    /// The tenure was revoked: stop now, then report `Released`.
    Revoked {
        /// The tenure.
        tenure: TenureId,
    },
    /// The tenure, or this session's part in it, is over.
    Lost {
        /// The tenure.
        tenure: TenureId,
        /// The cause.
        cause: LostCause,
    },
    /// A directive is missing: resume the session to get the full list of tenures.
    NeedResync {
        /// The newest processed directive.
        processed: DirectiveSeq,
    },
    /// The session is over, with all its tenures.
    SessionLost {
        /// The cause.
        cause: LostCause,
    },
}
