//! Refusals by servers through etcd's API, told apart by gRPC code and text like in all clients.

use quorate_types::READ_ONLY_KEY_WORDS;
use quorate_wire::api::{ApiError, ApiErrorKind};
use quorate_wire::without_etcd_prefix;
use tonic::{Code, Status};

use crate::client::Client;
use crate::error::{Error, ErrorKind};

/// Why the key space refused a call, for programs that react to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KvFault {
    /// The revision was compacted: start again from a newer one.
    Compacted,
    /// The revision does not exist yet.
    FutureRevision,
    /// The lease does not exist, or no longer.
    LeaseNotFound,
    /// A lease with that id exists.
    LeaseExists,
    /// The key whose value or lease was to be kept does not exist.
    KeyNotFound,
    /// Only the servers write this key.
    ReadOnlyKey,
    /// The key space is full.
    NoSpace,
    /// The request is larger than the servers accept.
    TooLarge,
    /// The user, the password or the token is wrong.
    Unauthenticated,
    /// The user may not do this.
    PermissionDenied,
    /// The server does not support this.
    Unsupported,
    /// The server could not be reached, so nothing was applied.
    Unreachable,
    /// Another reason; see the message.
    Other,
}

/// A server's refusal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct KvRefusal {
    /// The reason.
    pub fault: KvFault,
    /// The server's message.
    pub message: String,
}

#[derive(Clone, Debug)]
pub(super) enum Attempt {
    /// With the exact error of a Quorate server.
    Api(ApiError),
    /// With etcd's code and text.
    Kv(ErrorKind, KvRefusal),
}

impl Attempt {
    /// There was no answer in time.
    pub(super) fn silent(address: &str, after: std::time::Duration) -> Self {
        let message = format!("{address} did not answer within {after:.1?}");
        let fault = KvFault::Other;
        Self::Kv(ErrorKind::Unknown, KvRefusal { fault, message })
    }

    /// Nothing was sent, since the server would most likely not answer.
    pub(super) fn unreached(address: &str, foreign: Option<String>) -> Self {
        let message = match foreign {
            Some(foreign) => format!("no server of this cluster answers at {address}; {foreign}"),
            None => format!("{address} does not answer"),
        };
        let fault = KvFault::Unreachable;
        Self::Kv(ErrorKind::Retry, KvRefusal { fault, message })
    }

    pub(super) fn from_status(address: &str, status: &Status) -> Self {
        let api = quorate_wire::error_of(status);
        let is_ours = status.metadata().contains_key("quorate-error");
        if is_ours && api.kind == ApiErrorKind::Witness {
            // The server's own message is for etcd clients, which know no witnesses.
            let message = format!("{address} is a witness, which holds no state");
            return Self::Api(ApiError::new(api.kind, message));
        }
        if is_ours && api.kind != ApiErrorKind::Internal {
            return Self::Api(api);
        }
        let (kind, fault) = meaning(status);
        // Name the server only if the failure is its own, and not the request's.
        let is_transport = std::error::Error::source(status).is_some();
        let message = if is_transport || fault == KvFault::Unreachable || kind == ErrorKind::Unknown
        {
            // Only `of_write` may say that something may have been applied.
            format!("{address}: {}", api.of_read().message)
        } else {
            without_etcd_prefix(status.message()).to_owned()
        };
        Self::Kv(kind, KvRefusal { fault, message })
    }

    /// Whether nothing was applied, and the same call may succeed later or elsewhere.
    pub(super) fn is_refused_for_now(&self) -> bool {
        match self {
            Self::Api(error) => error.kind.is_transient() && !error.kind.may_be_applied(),
            Self::Kv(kind, _) => *kind == ErrorKind::Retry,
        }
    }

    pub(super) fn may_be_applied(&self) -> bool {
        match self {
            Self::Api(error) => error.kind.may_be_applied(),
            Self::Kv(kind, _) => matches!(kind, ErrorKind::Unknown | ErrorKind::Internal),
        }
    }

    pub(super) fn fault(&self) -> KvFault {
        match self {
            Self::Api(_) => KvFault::Other,
            Self::Kv(_, refusal) => refusal.fault,
        }
    }

    /// Lets the client reconnect to the server at position `at`, if that may help.
    pub(super) fn note_at(&self, client: &Client, at: usize) {
        let kind = match self {
            Self::Api(error) => error.kind,
            Self::Kv(_, it) if it.message.ends_with("no leader") => ApiErrorKind::NoLeader,
            _ if self.may_be_applied() || self.fault() == KvFault::Unreachable => {
                ApiErrorKind::Unreachable
            }
            Self::Kv(..) => return,
        };
        client.note_failure(at, kind);
    }

    pub(super) fn retry_after(&self) -> Option<std::time::Duration> {
        match self {
            Self::Api(error) => error.retry_after_ms.map(std::time::Duration::from_millis),
            Self::Kv(..) => None,
        }
    }

    /// The error of a read. It has no effect, so a read with an unknown outcome may be repeated.
    pub(super) fn of_read(self, what: &str) -> Error {
        match self {
            Self::Api(error) => Error::api(what, error.of_read()),
            Self::Kv(ErrorKind::Unknown, refusal) => Error::kv(ErrorKind::Retry, what, refusal),
            Self::Kv(kind, refusal) => Error::kv(kind, what, refusal),
        }
    }

    pub(super) fn of_write(self, what: &str) -> Error {
        match self {
            Self::Api(error) if error.kind.may_be_applied() => Error::maybe_applied(what, error),
            Self::Api(error) => Error::api(what, error),
            Self::Kv(kind, refusal) if !self.may_be_applied() => Error::kv(kind, what, refusal),
            Self::Kv(_, refusal) => {
                let what = format!("{what}; it may have been applied");
                Error::kv(ErrorKind::Unknown, what, refusal)
            }
        }
    }
}

impl std::fmt::Display for Attempt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Api(error) => error.fmt(f),
            Self::Kv(_, refusal) => refusal.fmt(f),
        }
    }
}

/// The meaning of a watch's cancel reason. `None` if another server may continue the watch.
pub(super) fn of_cancel(reason: &str) -> Option<(ErrorKind, KvRefusal)> {
    let fault = fault_of(reason);
    let kind = match fault {
        KvFault::PermissionDenied | KvFault::Unauthenticated => ErrorKind::Denied,
        _ if reason.contains("range") || reason.contains("duplicate") => ErrorKind::Invalid,
        _ => return None,
    };
    let message = without_etcd_prefix(reason).to_owned();
    Some((kind, KvRefusal { fault, message }))
}

fn fault_of(text: &str) -> KvFault {
    const TEXTS: [(&str, KvFault); 14] = [
        ("required revision has been compacted", KvFault::Compacted),
        ("is a future revision", KvFault::FutureRevision),
        ("requested lease not found", KvFault::LeaseNotFound),
        ("lease already exists", KvFault::LeaseExists),
        ("key not found", KvFault::KeyNotFound),
        (READ_ONLY_KEY_WORDS, KvFault::ReadOnlyKey),
        ("database space exceeded", KvFault::NoSpace),
        ("request is too large", KvFault::TooLarge),
        ("received message larger than max", KvFault::TooLarge),
        ("permission denied", KvFault::PermissionDenied),
        ("invalid auth token", KvFault::Unauthenticated),
        ("revision of auth store is old", KvFault::Unauthenticated),
        ("user name is empty", KvFault::Unauthenticated),
        ("authentication failed", KvFault::Unauthenticated),
    ];
    let found = TEXTS.into_iter().find(|(part, _)| text.contains(part));
    found.map_or(KvFault::Other, |(_, fault)| fault)
}

/// Every outcome counts as unknown unless the status proves that nothing was or will be applied.
fn meaning(status: &Status) -> (ErrorKind, KvFault) {
    let fault = fault_of(status.message());
    let kind = match status.code() {
        _ if quorate_wire::never_sent(status) => {
            return (ErrorKind::Retry, KvFault::Unreachable);
        }
        // Quorate and etcd send these before proposing anything; other texts may come later.
        Code::Unavailable
            if ["no leader", "leader changed"]
                .iter()
                .any(|of| status.message().ends_with(of)) =>
        {
            ErrorKind::Retry
        }
        Code::Unimplemented => return (ErrorKind::Invalid, KvFault::Unsupported),
        Code::PermissionDenied if fault == KvFault::ReadOnlyKey => ErrorKind::Denied,
        Code::PermissionDenied => return (ErrorKind::Denied, KvFault::PermissionDenied),
        Code::Unauthenticated => return (ErrorKind::Denied, KvFault::Unauthenticated),
        Code::InvalidArgument if fault == KvFault::Unauthenticated => ErrorKind::Denied,
        Code::InvalidArgument | Code::OutOfRange | Code::NotFound => ErrorKind::Invalid,
        Code::AlreadyExists | Code::FailedPrecondition => ErrorKind::Conflict,
        Code::ResourceExhausted if fault == KvFault::NoSpace => ErrorKind::Denied,
        Code::ResourceExhausted if fault == KvFault::TooLarge => ErrorKind::Invalid,
        Code::ResourceExhausted => ErrorKind::Retry,
        Code::Internal | Code::DataLoss => ErrorKind::Internal,
        _ => ErrorKind::Unknown,
    };
    (kind, fault)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(status: &Status, kind: &ErrorKind, fault: KvFault, maybe_applied: bool) {
        let attempt = Attempt::from_status("s1", status);
        assert_eq!(attempt.fault(), fault, "{status:?}");
        assert_eq!(attempt.may_be_applied(), maybe_applied, "{status:?}");
        let error = attempt.of_write("put a");
        assert_eq!(error.kind(), kind, "{status:?}");
        let says = error.to_string().contains("may have been applied");
        assert_eq!(says, maybe_applied, "{error}");
        let read = Attempt::from_status("s1", status).of_read("get a");
        assert!(!read.to_string().contains("applied"), "{read}");
        assert!(!format!("{read:?}").contains("etcdserver"), "{read:?}");
    }

    #[test]
    fn texts_of_etcd_are_told_apart() {
        let compacted = "etcdserver: mvcc: required revision has been compacted";
        check(
            &Status::out_of_range(compacted),
            &ErrorKind::Invalid,
            KvFault::Compacted,
            false,
        );
        let no_lease = "etcdserver: requested lease not found";
        check(
            &Status::not_found(no_lease),
            &ErrorKind::Invalid,
            KvFault::LeaseNotFound,
            false,
        );
        let full = "etcdserver: mvcc: database space exceeded";
        check(
            &Status::resource_exhausted(full),
            &ErrorKind::Denied,
            KvFault::NoSpace,
            false,
        );
        let own = "quorate: \"/quorate/a\" is below /quorate/, which is read-only";
        check(
            &Status::permission_denied(own),
            &ErrorKind::Denied,
            KvFault::ReadOnlyKey,
            false,
        );
        check(
            &Status::permission_denied("permission denied: user \"read-only\""),
            &ErrorKind::Denied,
            KvFault::PermissionDenied,
            false,
        );
        let large = "grpc: received message larger than max (3000010 vs. 2097152)";
        check(
            &Status::resource_exhausted(large),
            &ErrorKind::Invalid,
            KvFault::TooLarge,
            false,
        );
        let busy = "etcdserver: too many requests";
        check(
            &Status::resource_exhausted(busy),
            &ErrorKind::Retry,
            KvFault::Other,
            false,
        );
        let token = "etcdserver: invalid auth token";
        check(
            &Status::unauthenticated(token),
            &ErrorKind::Denied,
            KvFault::Unauthenticated,
            false,
        );
    }

    #[test]
    fn without_a_leader_nothing_is_applied() {
        for text in ["etcdserver: no leader", "etcdserver: leader changed"] {
            check(
                &Status::unavailable(text),
                &ErrorKind::Retry,
                KvFault::Other,
                false,
            );
        }
    }

    #[test]
    fn what_is_not_a_definite_refusal_may_have_been_applied() {
        for code in [
            Code::Unavailable,
            Code::DeadlineExceeded,
            Code::Cancelled,
            Code::Unknown,
            Code::Aborted,
        ] {
            check(
                &Status::new(code, "etcdserver: request timed out"),
                &ErrorKind::Unknown,
                KvFault::Other,
                true,
            );
        }
        check(
            &Status::internal("a fault"),
            &ErrorKind::Unknown,
            KvFault::Other,
            true,
        );
    }

    #[test]
    fn a_read_of_unknown_outcome_is_to_be_tried_again() {
        let attempt = Attempt::from_status("s1", &Status::deadline_exceeded("late"));
        assert_eq!(*attempt.of_read("read a").kind(), ErrorKind::Retry);
    }
}
