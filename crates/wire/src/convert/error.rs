//! Conversion of errors: a stable code in the metadata, and a gRPC status for callers that do not
//! know the code.

use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

use super::{Convert, Decoded, required_field, same_fields};
use crate::api::{ApiError, ApiErrorKind};
use crate::proto;

pub(crate) const CODE_KEY: &str = "quorate-error";
const RETRY_AFTER_KEY: &str = "quorate-retry-after-ms";

/// A status travels in a header, with up to three bytes for each of its own. Clients may refuse
/// headers over 8 KiB, and then report an error of their own.
const MESSAGE_BYTES_MAX: usize = 2_400;

/// Cuts the middle out of a message that repeats too much of a request to fit into a status.
#[must_use]
pub fn shorten_message(message: String) -> String {
    if message.len() <= MESSAGE_BYTES_MAX {
        return message;
    }
    let half = MESSAGE_BYTES_MAX / 2;
    let (head, tail) = (
        message.floor_char_boundary(half),
        message.ceil_char_boundary(message.len() - half),
    );
    format!("{} ... {}", &message[..head], &message[tail..])
}

/// Whether a status is that of a request over the size limit: gRPC's layers give those no code of
/// ours.
pub(crate) fn is_oversize(status: &Status) -> bool {
    matches!(status.code(), Code::OutOfRange | Code::ResourceExhausted)
        && !status.metadata().contains_key(CODE_KEY)
}

/// The gRPC status of a kind. A definite status means that the call was certainly not applied.
fn status_code(kind: ApiErrorKind) -> Code {
    use ApiErrorKind as Kind;
    match kind {
        Kind::Invalid => Code::InvalidArgument,
        Kind::UnknownGroup | Kind::UnknownNode | Kind::UnknownSession | Kind::UnknownOperation => {
            Code::NotFound
        }
        Kind::GroupExists | Kind::NodeLive => Code::AlreadyExists,
        Kind::RevisionMismatch
        | Kind::StaleTenure
        | Kind::StaleStep
        | Kind::WrongPhase
        | Kind::GroupDeleting
        | Kind::NotEligible
        | Kind::NotANode
        | Kind::SessionRevoked
        | Kind::RequestOutOfOrder
        | Kind::BadTransfer
        | Kind::MembershipRefused
        | Kind::OtherCluster
        | Kind::NeedsApproval => Code::FailedPrecondition,
        Kind::NewerContract => Code::OutOfRange,
        Kind::Overloaded => Code::ResourceExhausted,
        Kind::PermissionDenied => Code::PermissionDenied,
        Kind::Unauthenticated => Code::Unauthenticated,
        Kind::NoLeader
        | Kind::Behind
        | Kind::Witness
        | Kind::ShuttingDown
        | Kind::Unreachable
        | Kind::UnknownOutcome => Code::Unavailable,
        Kind::Internal => Code::Internal,
    }
}

/// Encodes an error.
pub(crate) fn status_of(error: ApiError) -> Status {
    let mut status = Status::new(status_code(error.kind), shorten_message(error.message));
    status
        .metadata_mut()
        .insert(CODE_KEY, MetadataValue::from_static(error.kind.code()));
    if let Some(retry_after_ms) = error.retry_after_ms {
        status
            .metadata_mut()
            .insert(RETRY_AFTER_KEY, retry_after_ms.into());
    }
    status
}

/// Decodes an error.
#[must_use]
pub fn error_of(status: &Status) -> ApiError {
    let text = |key: &str| {
        status
            .metadata()
            .get(key)
            .and_then(|value| value.to_str().ok())
    };
    let retry_after_ms = text(RETRY_AFTER_KEY).and_then(|value| value.parse().ok());
    let kind = text(CODE_KEY).and_then(ApiErrorKind::from_code);
    if let Some(kind) = kind {
        return ApiError {
            kind,
            message: without_etcd_prefix(status.message()).to_owned(),
            retry_after_ms,
        };
    }
    // Sent by another program or by a newer server. Unless it is a definite refusal, the call may
    // have been applied.
    let kind = match status.code() {
        Code::InvalidArgument | Code::Unimplemented => ApiErrorKind::Invalid,
        Code::OutOfRange => ApiErrorKind::NewerContract,
        Code::ResourceExhausted => ApiErrorKind::Overloaded,
        Code::PermissionDenied => ApiErrorKind::PermissionDenied,
        Code::Unauthenticated => ApiErrorKind::Unauthenticated,
        Code::NotFound | Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => {
            ApiErrorKind::Invalid
        }
        _ if never_sent(status) => {
            let message = format!("connect: {}", chain(status));
            return ApiError {
                kind: ApiErrorKind::Unreachable,
                message,
                retry_after_ms,
            };
        }
        _ => {
            return ApiError {
                retry_after_ms,
                ..ApiError::unknown_outcome(chain(status))
            };
        }
    };
    ApiError {
        kind,
        message: chain(status),
        retry_after_ms,
    }
}

/// Whether the error's chain proves that no server has begun the call. Otherwise it counts as sent.
#[must_use]
pub fn never_sent(status: &Status) -> bool {
    // The connection closed while the request was still in its queue.
    let was_queued = hyper::Error::is_canceled;
    // A server that stops names the last stream that it serves (RFC 9113, section 8.7). Only later
    // streams fail with its GOAWAY.
    let was_refused = |error: &h2::Error| {
        error.is_remote()
            && match error.reason() {
                Some(h2::Reason::NO_ERROR) => error.is_go_away(),
                reason => reason == Some(h2::Reason::REFUSED_STREAM),
            }
    };
    std::iter::successors(std::error::Error::source(status), |error| error.source()).any(|error| {
        error.is::<tonic::ConnectError>()
            || error.downcast_ref().is_some_and(was_queued)
            || error.downcast_ref().is_some_and(was_refused)
    })
}

/// A server's text for people. On the wire it begins as etcd's does, since etcd's clients match it.
#[must_use]
pub fn without_etcd_prefix(text: &str) -> &str {
    match text.split_once("etcdserver: ") {
        // A watch's cancel reason has a gRPC status in front.
        Some((before, rest)) if before.is_empty() || before.starts_with("rpc error: ") => {
            rest.strip_prefix("mvcc: ").unwrap_or(rest)
        }
        _ => text,
    }
}

/// The message with its causes, without repetitions.
fn chain(status: &Status) -> String {
    let mut text = without_etcd_prefix(status.message()).to_owned();
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        let next = error.to_string();
        if !text.contains(&next) {
            text = if text.is_empty() {
                next
            } else {
                format!("{text}: {next}")
            };
        }
        cause = error.source();
    }
    text
}

same_fields! {
    ApiError <=> ErrorInfo { kind = code, message, retry_after_ms }
}

required_field!(ApiError, proto::ErrorInfo, "error");

impl Convert<String> for ApiErrorKind {
    fn decode(code: String) -> Decoded<Self> {
        // An unknown code of a newer server: assume nothing.
        Ok(Self::from_code(&code).unwrap_or(Self::Internal))
    }

    fn encode(self) -> String {
        self.code().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tonic::transport::Endpoint;

    use super::*;
    use crate::etcd::etcdserverpb::PutRequest;
    use crate::etcd::etcdserverpb::kv_client::KvClient;

    const HEADERS: u8 = 1;
    const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];

    fn go_away(last_stream: u8) -> Vec<u8> {
        vec![0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, last_stream, 0, 0, 0, 0]
    }

    fn reset(reason: u8) -> Vec<u8> {
        vec![0, 0, 4, 3, 0, 0, 0, 0, 1, 0, 0, 0, reason]
    }

    /// The error of a put at a server that answers its stream with this frame, and hangs up.
    async fn error_after(frame: Vec<u8>) -> Status {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut socket, _) = listener.accept().await.unwrap();
            socket.write_all(&SETTINGS).await.unwrap();
            socket.read_exact(&mut [0; 24]).await.unwrap();
            let mut head = [0; 9];
            while head[3] != HEADERS {
                socket.read_exact(&mut head).await.unwrap();
                let mut payload = vec![0; u16::from_be_bytes([head[1], head[2]]).into()];
                socket.read_exact(&mut payload).await.unwrap();
            }
            socket.write_all(&frame).await.unwrap();
            socket.shutdown().await.unwrap();
            drop(socket.read_to_end(&mut Vec::new()).await);
        });
        let mut client = KvClient::new(Endpoint::from_shared(address).unwrap().connect_lazy());
        client.put(PutRequest::default()).await.unwrap_err()
    }

    #[tokio::test]
    async fn only_a_stream_that_the_server_has_not_begun_counts_as_never_sent() {
        let cases = [
            (go_away(0), true),
            (reset(7), true),
            (go_away(1), false),
            (reset(0), false),
            (reset(8), false),
            (Vec::new(), false),
        ];
        for (frame, is_unsent) in cases {
            let status = error_after(frame).await;
            assert_eq!(never_sent(&status), is_unsent, "{status:?}");
            assert_eq!(error_of(&status).kind.may_be_applied(), !is_unsent);
        }
    }
}
