//! The SDK's one error type. Its kinds say what the caller should do next.

use quorate_types::NodeName;
use quorate_wire::api::{ApiError, ApiErrorKind, TenureId};

use crate::fence::FenceError;
use crate::kv::{KvFault, KvRefusal};

/// What to do about an [`Error`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// Nothing was applied, and the call may work later: try again.
    Retry,
    /// This session does not lead, or cannot be sure that it does: stop acting.
    NotLeader {
        /// The node that leads, if known.
        hint: Option<NodeName>,
    },
    /// A newer holder has written: stop leading for good.
    Fenced,
    /// The request is wrong, or names something that does not exist: correct it.
    Invalid,
    /// Something changed since the caller read it: read again, then decide again.
    Conflict,
    /// The caller may not do this: ask the operator.
    Denied,
    /// The call may have been applied, or may still be: check before trying again.
    Unknown,
    /// The session is over, and all its tenures with it: open a new one.
    SessionLost,
    /// A bug in the SDK or the server: report it.
    Internal,
    /// The node's own disk failed: stop the node, and repair it.
    Storage,
}

/// Why a call failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{what}")]
pub struct Error {
    kind: ErrorKind,
    what: String,
    #[source]
    said: Option<Said>,
}

/// A server's refusal, by the API that it came through.
#[derive(Clone, Debug, thiserror::Error)]
enum Said {
    #[error(transparent)]
    Api(ApiError),
    #[error(transparent)]
    Kv(KvRefusal),
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, what: impl Into<String>) -> Self {
        Self {
            kind,
            what: what.into(),
            said: None,
        }
    }

    /// `what` was tried, and a server refused it.
    pub(crate) fn api(what: impl Into<String>, error: ApiError) -> Self {
        Self {
            kind: kind_of(error.kind),
            what: what.into(),
            said: Some(Said::Api(error)),
        }
    }

    /// As [`api`](Self::api), but an earlier attempt may have been applied.
    pub(crate) fn maybe_applied(what: impl Into<String>, error: ApiError) -> Self {
        let what = format!("{}; it may have been applied", what.into());
        Self {
            kind: ErrorKind::Unknown,
            what,
            said: Some(Said::Api(error)),
        }
    }

    /// As [`api`](Self::api), for etcd's API.
    pub(crate) fn kv(kind: ErrorKind, what: impl Into<String>, refusal: KvRefusal) -> Self {
        Self {
            kind,
            what: what.into(),
            said: Some(Said::Kv(refusal)),
        }
    }

    pub(crate) fn not_leader(tenure: &TenureId) -> Self {
        let what = format!(
            "act as leader: tenure {} of group {:?} is not held",
            tenure.number, tenure.group
        );
        Self::new(ErrorKind::NotLeader { hint: None }, what)
    }

    /// As a field of a log line. `%error` would leave out the server's reason.
    pub(crate) fn as_logged(&self) -> &(dyn std::error::Error + 'static) {
        self
    }

    /// What to do about it.
    #[must_use]
    pub fn kind(&self) -> &ErrorKind {
        &self.kind
    }

    /// The exact refusal, if a server refused the call.
    #[must_use]
    pub fn api_kind(&self) -> Option<ApiErrorKind> {
        match &self.said {
            Some(Said::Api(error)) => Some(error.kind),
            _ => None,
        }
    }

    /// The exact refusal, if the key space refused the call.
    #[must_use]
    pub fn kv_fault(&self) -> Option<KvFault> {
        match &self.said {
            Some(Said::Kv(refusal)) => Some(refusal.fault),
            _ => None,
        }
    }
}

impl From<FenceError> for Error {
    fn from(error: FenceError) -> Self {
        Self::new(ErrorKind::Fenced, error.to_string())
    }
}

fn kind_of(kind: ApiErrorKind) -> ErrorKind {
    use ApiErrorKind as Api;
    match kind {
        Api::Invalid
        | Api::UnknownGroup
        | Api::UnknownNode
        | Api::UnknownOperation
        | Api::NotANode
        | Api::NotEligible
        | Api::BadTransfer
        | Api::MembershipRefused
        | Api::OtherCluster
        | Api::NewerContract => ErrorKind::Invalid,
        Api::GroupExists
        | Api::NodeLive
        | Api::RevisionMismatch
        | Api::WrongPhase
        | Api::GroupDeleting
        | Api::NeedsApproval
        | Api::StaleStep => ErrorKind::Conflict,
        Api::StaleTenure => ErrorKind::NotLeader { hint: None },
        Api::UnknownSession | Api::SessionRevoked => ErrorKind::SessionLost,
        Api::Overloaded
        | Api::NoLeader
        | Api::Behind
        | Api::Witness
        | Api::ShuttingDown
        | Api::Unreachable => ErrorKind::Retry,
        Api::PermissionDenied | Api::Unauthenticated => ErrorKind::Denied,
        Api::UnknownOutcome => ErrorKind::Unknown,
        // Kinds of a newer wire crate are unknown here, so they count as internal too.
        Api::RequestOutOfOrder | Api::Internal | _ => ErrorKind::Internal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_be_applied_is_never_folded_into_retry() {
        for kind in ApiErrorKind::ALL
            .into_iter()
            .filter(|kind| kind.may_be_applied())
        {
            assert_ne!(kind_of(kind), ErrorKind::Retry, "{kind:?}");
        }
    }
}
