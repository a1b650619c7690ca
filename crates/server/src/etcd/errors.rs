//! The codes and texts that clients of etcd match on.
//!
//! # Invariants
//! - A write that fails with a code other than `UNAVAILABLE` or `DEADLINE_EXCEEDED` was not applied
//!   and never will be. Some definite refusals are `UNAVAILABLE` nevertheless, as clients expect:
//!   those without a leader, for example.

use std::error::Error as _;
use std::sync::Arc;

use axum::http::HeaderMap;
use quorate_coord::Rejection;
use quorate_coord::kv::{AuthError, KvError};
use quorate_replica::{Refusal, Response};
use quorate_wire::api::ApiError;
use tonic::{Code, Status};

use crate::access::Refused;
use crate::admission::Overloaded;
use crate::http::headers::CLIENT_API_VERSION;
pub(super) use crate::http::refusal::of_stream as of_refused_stream;
use crate::policy::{Policy, Tag};

/// How etcd refuses calls at a learner, which a server without state resembles.
const NOT_SERVED: &str = "etcdserver: rpc not supported for learner";
/// From this API version on, clients expect `FAILED_PRECONDITION` for the refusal of a unary
/// call. With a stream they try another server only after `UNAVAILABLE`.
const FAILED_PRECONDITION_SINCE: (u32, u32) = (3, 6);

/// The errors that this server itself tells apart. Each is the source of its status, which clients
/// do not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{self:?}")]
pub(crate) enum Cause {
    TimedOut,
    /// Nothing was applied.
    Behind,
    /// Nothing was applied.
    NoLeader,
    LeaseExists,
}

impl Cause {
    fn mark(self, mut status: Status) -> Status {
        status.set_source(Arc::new(self));
        status
    }

    pub(crate) fn is_source_of(self, status: &Status) -> bool {
        status.source().and_then(|source| source.downcast_ref()) == Some(&self)
    }
}

/// The refusal of a call by a server without state. Its code makes the client try another server,
/// with writes, too. Quorate's own client also reads the reason.
pub(crate) fn not_served(mut why: ApiError, policy: &Policy, headers: &HeaderMap) -> Status {
    let version = headers
        .get(&CLIENT_API_VERSION)
        .and_then(|version| version.to_str().ok()?.split_once('.'))
        .and_then(|(major, minor)| Some((major.parse().ok()?, minor.parse().ok()?)));
    let is_precondition =
        version >= Some(FAILED_PRECONDITION_SINCE) && !policy.has(Tag::EtcdStream);
    if is_precondition {
        return Status::failed_precondition(NOT_SERVED);
    }
    why.message = NOT_SERVED.to_owned();
    quorate_wire::refusal(why)
}

/// A refusal by the replica; nothing was applied.
pub(crate) fn of_refusal(refusal: Refusal) -> Status {
    match refusal {
        Refusal::NoLeader => Cause::NoLeader.mark(Status::unavailable("etcdserver: no leader")),
        Refusal::NotLeader { .. } => {
            Cause::NoLeader.mark(Status::unavailable("etcdserver: leader changed"))
        }
        Refusal::Overloaded { retry_after_ms } => Overloaded { retry_after_ms }.into(),
        Refusal::BadTransfer => Status::failed_precondition("etcdserver: bad leader transferee"),
        Refusal::Witness => Status::unavailable(NOT_SERVED),
        Refusal::FeatureLevel { .. } => Status::failed_precondition(format!("quorate: {refusal}")),
        // Whether the session ends is known only once that was applied.
        Refusal::SessionEnding => timed_out(),
    }
}

/// The error of a `call` that the replica has refused or left unanswered. Panics on other answers.
pub(crate) fn of_failure(call: &str, answer: Response) -> Status {
    match answer {
        Response::Refused(refusal) => of_refusal(refusal),
        Response::Unknown => timed_out(),
        other => unreachable!("{call} was answered with {other:?}"),
    }
}

/// The outcome is unknown: the command may have been applied, or may yet be.
pub(crate) fn timed_out() -> Status {
    Cause::TimedOut.mark(Status::unavailable("etcdserver: request timed out"))
}

/// This server did not reach the requested state in time.
pub(crate) fn behind() -> Status {
    let text = "etcdserver: request timed out, waiting for the applied index took too long";
    Cause::Behind.mark(Status::unavailable(text))
}

/// The request is too large for the log.
pub(crate) fn too_large() -> Status {
    Status::invalid_argument(crate::http::oversize::TOO_LARGE)
}

/// Refuses a name that is too long.
pub(crate) fn check_name(what: &str, name: &[u8], bytes_max: usize) -> Result<(), Status> {
    match name.len() {
        bytes if bytes > bytes_max => Err(Status::invalid_argument(format!(
            "quorate: {what} has {bytes} bytes; at most {bytes_max} are allowed"
        ))),
        _ => Ok(()),
    }
}

/// The text of an error that etcd does not have. It may quote a key of any length.
pub(crate) fn own_text(error: &impl std::fmt::Display) -> String {
    quorate_wire::shorten_message(format!("quorate: {error}"))
}

/// The refusal of a command, which changed nothing.
pub(crate) fn of_rejection(rejection: &Rejection) -> Status {
    match rejection {
        Rejection::Kv(error) => of_kv(error),
        Rejection::Denied { .. } => of_auth(&AuthError::PermissionDenied),
        other => Status::failed_precondition(own_text(other)),
    }
}

pub(crate) fn of_kv(error: &KvError) -> Status {
    use Code::{DataLoss, InvalidArgument, NotFound, OutOfRange};
    let (code, text) = match error {
        KvError::EmptyKey => (InvalidArgument, "key is not provided"),
        KvError::ValueProvided => (InvalidArgument, "value is provided"),
        KvError::LeaseProvided => (InvalidArgument, "lease is provided"),
        KvError::KeyNotFound => (InvalidArgument, "key not found"),
        KvError::DuplicateKey => (InvalidArgument, "duplicate key given in txn request"),
        KvError::TooManyOps { .. } => (InvalidArgument, "too many operations in txn request"),
        KvError::Compacted { .. } => (OutOfRange, "mvcc: required revision has been compacted"),
        KvError::FutureRevision { .. } => {
            (OutOfRange, "mvcc: required revision is a future revision")
        }
        KvError::LeaseNotFound { .. } => (NotFound, "requested lease not found"),
        KvError::LeaseExists { .. } => {
            let status = Status::failed_precondition("etcdserver: lease already exists");
            return Cause::LeaseExists.mark(status);
        }
        KvError::TtlTooLarge => (OutOfRange, "too large lease TTL"),
        KvError::NoSpace { .. } => (Code::ResourceExhausted, "mvcc: database space exceeded"),
        KvError::Corrupt => (DataLoss, "corrupt cluster"),
        KvError::Auth(error) => return of_auth(error),
        // These have no counterpart in etcd.
        KvError::LeaseIsNode { .. } | KvError::ReadOnlyKey { .. } => {
            return Status::permission_denied(own_text(error));
        }
        other => return Status::invalid_argument(own_text(other)),
    };
    Status::new(code, format!("etcdserver: {text}"))
}

/// A refusal by the rules of users and roles.
pub(crate) fn of_auth(error: &AuthError) -> Status {
    let code = match error {
        AuthError::RootUserMissing
        | AuthError::RootRoleMissing
        | AuthError::UserExists
        | AuthError::UserNotFound
        | AuthError::RoleExists
        | AuthError::RoleNotFound
        | AuthError::RoleNotGranted
        | AuthError::PermissionNotGranted
        | AuthError::NotEnabled => Code::FailedPrecondition,
        AuthError::PermissionDenied => Code::PermissionDenied,
        AuthError::InvalidToken => Code::Unauthenticated,
        _ => Code::InvalidArgument,
    };
    Status::new(code, format!("etcdserver: {error}"))
}

/// A bug of ours: a command was applied with a reply of another type. The outcome counts as
/// unknown.
pub(crate) fn unexpected(reply: &impl std::fmt::Debug) -> Status {
    tracing::error!(?reply, "a command was applied with an unexpected reply");
    Status::unavailable("quorate: the command was applied with an unexpected reply")
}

/// A refusal by access control.
pub(crate) fn of_refused_caller(refused: &Refused) -> Status {
    of_auth(&match refused {
        Refused::Unknown => return Status::unimplemented("this server has no such method"),
        Refused::Behind(_) => return behind(),
        Refused::Unchecked => {
            return Status::permission_denied(format!("quorate: {}", crate::access::UNCHECKED));
        }
        Refused::Stranger => AuthError::UserEmpty,
        Refused::BadToken => AuthError::InvalidToken,
        Refused::Denied(_) => AuthError::PermissionDenied,
    })
}

#[cfg(test)]
mod tests {
    use quorate_wire::api::ApiErrorKind;

    use super::*;

    #[test]
    fn each_client_is_refused_by_the_code_that_sends_it_elsewhere() {
        let code = |path, version: Option<&'static str>| {
            let version = version.map(|version| ("client-api-version", version));
            let headers = version.into_iter().map(|(name, value)| {
                let name = axum::http::HeaderName::from_static(name);
                (name, axum::http::HeaderValue::from_static(value))
            });
            let why = ApiError::new(ApiErrorKind::Witness, "it holds no state");
            not_served(why, Policy::of(path), &headers.collect()).code()
        };
        let put = "/etcdserverpb.KV/Put";
        assert_eq!(code(put, None), Code::Unavailable);
        assert_eq!(code(put, Some("3.5")), Code::Unavailable);
        assert_eq!(code(put, Some("unknown")), Code::Unavailable);
        assert_eq!(code(put, Some("3.6")), Code::FailedPrecondition);
        assert_eq!(code(put, Some("3.10")), Code::FailedPrecondition);
        let watch = "/etcdserverpb.Watch/Watch";
        assert_eq!(code(watch, Some("3.7")), Code::Unavailable);
    }
}
