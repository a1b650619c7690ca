//! The error of the API: what happened, and whether anything may have been applied.

use std::fmt;

/// The end of the message of every unknown outcome.
const MAYBE_APPLIED: &str = "; it may have been applied";

/// Why a call failed. Each kind has a stable code (`quorate-error` on the wire), and implies what
/// to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ApiErrorKind {
    /// The request is wrong: correct it.
    Invalid,
    /// The group does not exist.
    UnknownGroup,
    /// The node does not exist.
    UnknownNode,
    /// The session has ended: open a new one.
    UnknownSession,
    /// The group exists already.
    GroupExists,
    /// Another live session has that node name.
    NodeLive,
    /// The spec changed since it was read.
    RevisionMismatch,
    /// The tenure is not the current one: stop.
    StaleTenure,
    /// The group is in another phase.
    WrongPhase,
    /// The group is being deleted.
    GroupDeleting,
    /// The node cannot lead the group.
    NotEligible,
    /// The session names no node.
    NotANode,
    /// The session was revoked.
    SessionRevoked,
    /// The request counter is wrong, which is a bug of the client.
    RequestOutOfOrder,
    /// The server cannot become leader of the cluster.
    BadTransfer,
    /// The membership cannot be changed in this way.
    MembershipRefused,
    /// The two sides have no common contract version: upgrade the older one.
    NewerContract,
    /// Too many requests are waiting: retry after the given time.
    Overloaded,
    /// The caller lacks permission.
    PermissionDenied,
    /// The caller's token has ended: log in again.
    Unauthenticated,
    /// The change waits until others approve it: do not repeat it.
    NeedsApproval,
    /// There is no such operation, or it is over.
    UnknownOperation,
    /// The step was taken from this agent: stop it, and report nothing.
    StaleStep,
    /// There is no leader. Certainly not applied.
    NoLeader,
    /// The server has not reached the requested revision.
    Behind,
    /// The server is a witness, without any state. Certainly not applied: ask another one.
    Witness,
    /// The server is shutting down. Certainly not applied.
    ShuttingDown,
    /// The server could not be reached. Certainly not applied. Created only by the client.
    Unreachable,
    /// It may have been applied, or may yet be: retry with the same request id.
    UnknownOutcome,
    /// A bug of the server; the call may have been applied.
    Internal,
    /// The servers belong to another cluster than the client. Not applied: stop.
    OtherCluster,
}

impl ApiErrorKind {
    /// All kinds but [`OtherCluster`](Self::OtherCluster): the length is part of a stable type.
    pub const ALL: [Self; 30] = [
        Self::Invalid,
        Self::UnknownGroup,
        Self::UnknownNode,
        Self::UnknownSession,
        Self::GroupExists,
        Self::NodeLive,
        Self::RevisionMismatch,
        Self::StaleTenure,
        Self::WrongPhase,
        Self::GroupDeleting,
        Self::NotEligible,
        Self::NotANode,
        Self::SessionRevoked,
        Self::RequestOutOfOrder,
        Self::BadTransfer,
        Self::MembershipRefused,
        Self::NewerContract,
        Self::Overloaded,
        Self::PermissionDenied,
        Self::Unauthenticated,
        Self::NeedsApproval,
        Self::UnknownOperation,
        Self::StaleStep,
        Self::NoLeader,
        Self::Behind,
        Self::Witness,
        Self::ShuttingDown,
        Self::Unreachable,
        Self::UnknownOutcome,
        Self::Internal,
    ];

    /// The stable code.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Invalid => "invalid",
            Self::UnknownGroup => "unknown-group",
            Self::UnknownNode => "unknown-node",
            Self::UnknownSession => "unknown-session",
            Self::GroupExists => "group-exists",
            Self::NodeLive => "node-live",
            Self::RevisionMismatch => "revision-mismatch",
            Self::StaleTenure => "stale-tenure",
            Self::WrongPhase => "wrong-phase",
            Self::GroupDeleting => "group-deleting",
            Self::NotEligible => "not-eligible",
            Self::NotANode => "not-a-node",
            Self::SessionRevoked => "session-revoked",
            Self::RequestOutOfOrder => "request-out-of-order",
            Self::BadTransfer => "bad-transfer",
            Self::MembershipRefused => "membership-refused",
            Self::NewerContract => "newer-contract",
            Self::Overloaded => "overloaded",
            Self::PermissionDenied => "permission-denied",
            Self::Unauthenticated => "unauthenticated",
            Self::NeedsApproval => "needs-approval",
            Self::UnknownOperation => "unknown-operation",
            Self::StaleStep => "stale-step",
            Self::NoLeader => "no-leader",
            Self::Behind => "behind",
            Self::Witness => "witness",
            Self::ShuttingDown => "shutting-down",
            Self::Unreachable => "unreachable",
            Self::UnknownOutcome => "unknown-outcome",
            Self::Internal => "internal",
            Self::OtherCluster => "other-cluster",
        }
    }

    /// The kind with this code, if it is known.
    #[must_use]
    pub fn from_code(code: &str) -> Option<Self> {
        let mut kinds = Self::ALL.into_iter().chain([Self::OtherCluster]);
        kinds.find(|kind| kind.code() == code)
    }

    /// Whether a change may have been applied, or may yet be.
    #[must_use]
    pub fn may_be_applied(self) -> bool {
        matches!(self, Self::UnknownOutcome | Self::Internal)
    }

    /// Whether the same call may succeed later, or at another server.
    #[must_use]
    pub fn is_transient(self) -> bool {
        matches!(
            self,
            Self::Overloaded
                | Self::NoLeader
                | Self::Behind
                | Self::Witness
                | Self::ShuttingDown
                | Self::Unreachable
                | Self::UnknownOutcome
        )
    }
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    /// The kind of error, which implies what to do next.
    pub kind: ApiErrorKind,
    /// For people: what was tried, on what, what was expected and what was found.
    pub message: String,
    /// When to retry, in milliseconds.
    pub retry_after_ms: Option<u64>,
}

impl ApiError {
    /// Creates an error.
    #[must_use]
    pub fn new(kind: ApiErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            retry_after_ms: None,
        }
    }

    /// An error for a wrong request.
    #[must_use]
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(ApiErrorKind::Invalid, message)
    }

    /// An error for an unknown outcome.
    #[must_use]
    pub fn unknown_outcome(message: impl fmt::Display) -> Self {
        Self::new(
            ApiErrorKind::UnknownOutcome,
            format!("{message}{MAYBE_APPLIED}"),
        )
    }

    /// Converts the error of a read. A read has no effect, so an unknown outcome only means that
    /// nobody answered.
    #[must_use]
    pub fn of_read(mut self) -> Self {
        if self.kind == ApiErrorKind::UnknownOutcome {
            self.kind = ApiErrorKind::Unreachable;
            let answered = self.message.strip_suffix(MAYBE_APPLIED).map(str::to_owned);
            self.message = answered.unwrap_or(self.message);
        }
        self
    }

    /// Adds the time after which to retry.
    #[must_use]
    pub fn retry_after_ms(mut self, retry_after_ms: u64) -> Self {
        self.retry_after_ms = Some(retry_after_ms);
        self
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}
