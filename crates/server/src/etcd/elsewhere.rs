//! Sends a call that this server cannot serve on to another server, by a refusal that its client
//! retries (docs/reference/etcd-compatibility.md#a-server-that-cannot-serve).
//!
//! Clients repeat a write only if they can tell that it was not applied. Those that can are refused
//! at once. Other clients would fail, so their calls wait for this server instead.

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, Response};
use quorate_wire::api::{ApiError, ApiErrorKind};
use tokio::time::Instant;
use tonic::Status;

use super::errors::Cause;
use crate::http::headers::{CLIENT_API_VERSION, RETRIES};
use crate::policy::{Kind, Policy, Tag};

/// How long a call waits before it is sent elsewhere. The Go client tries a hundred times, so even
/// with a single endpoint it keeps trying for five seconds.
pub(super) const HOLD_TIME: Duration = Duration::from_millis(30);
/// With less time left, the Go client gets etcd's own error, which says more than its deadline.
const LAST_ATTEMPT: Duration = Duration::from_millis(100);
/// The text of the only `UNAVAILABLE` after which the Go client repeats a write.
const NOT_SENT: &str = "there is no connection available";

/// How the client of a call takes a refusal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retries {
    /// It is not known to ask another server.
    Unknown,
    /// It reads the error's kind: our SDK with several endpoints, or etcd's Go client for a read.
    ByKind,
    /// etcd's Go client, which reads the error's text. It waits until the deadline, if there is
    /// one.
    ByText(Option<Instant>),
}

impl Retries {
    /// `None` for streams, and for calls that take several steps: a refusal may follow a change.
    pub(super) fn of(policy: &Policy, headers: &HeaderMap) -> Option<Self> {
        if policy.has(Tag::EtcdStream) || policy.kind == Kind::Waiter {
            None
        } else if policy.kind == Kind::Read && headers.contains_key(&CLIENT_API_VERSION) {
            Some(Self::ByKind)
        } else if headers.contains_key(&CLIENT_API_VERSION) {
            let timeout = crate::http::headers::timeout_of(headers);
            Some(Self::ByText(
                timeout.and_then(|it| Instant::now().checked_add(it)),
            ))
        } else if headers.contains_key(&RETRIES) {
            Some(Self::ByKind)
        } else {
            Some(Self::Unknown)
        }
    }

    /// Rewords a refusal that applied nothing, so that the client asks another server.
    pub(super) fn reword(self, response: Response<Body>) -> Response<Body> {
        let status = response.extensions().get::<Status>();
        match status.and_then(|status| self.refusal(status)) {
            Some(refusal) => refusal.into_http(),
            None => response,
        }
    }

    fn refusal(self, status: &Status) -> Option<Status> {
        let is_behind = Cause::Behind.is_source_of(status);
        if !is_behind && !Cause::NoLeader.is_source_of(status) {
            return None;
        }
        match self {
            Self::ByText(deadline)
                if deadline.is_none_or(|at| Instant::now() + LAST_ATTEMPT < at) =>
            {
                Some(Status::unavailable(NOT_SENT))
            }
            // Unlike "no leader", etcd's text for this leaves the outcome open.
            _ => is_behind.then(|| {
                quorate_wire::refusal(ApiError::new(ApiErrorKind::Behind, status.message()))
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_replica::Refusal;

    use super::*;
    use crate::etcd::errors;

    #[test]
    fn only_a_refusal_that_applied_nothing_is_reworded() {
        let text = |retries: Retries, status| Some(retries.refusal(&status)?.message().to_owned());
        let no_leader = || errors::of_refusal(Refusal::NoLeader);
        let (patient, late) = (Retries::ByText(None), Retries::ByText(Some(Instant::now())));
        assert_eq!(text(patient, no_leader()).unwrap(), NOT_SENT);
        assert_eq!(text(patient, errors::behind()).unwrap(), NOT_SENT);
        assert_eq!(text(patient, errors::timed_out()), None);
        assert_eq!(text(late, no_leader()), None);
        let refusal = Retries::Unknown.refusal(&errors::behind()).unwrap();
        assert_eq!(refusal.message(), errors::behind().message());
        assert_eq!(quorate_wire::error_of(&refusal).kind, ApiErrorKind::Behind);
    }
}
