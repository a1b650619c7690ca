//! The headers that are looked up in every call. A name given as text would be parsed each time.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, header};

pub(crate) static GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
pub(crate) static GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");
pub(crate) static GRPC_TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");
pub(crate) static HAS_LEADER: HeaderName = HeaderName::from_static("hasleader");
pub(crate) static TOKEN: HeaderName = HeaderName::from_static("token");
/// A read waits until this server has this key-value revision.
pub(crate) static MIN_REVISION: HeaderName = HeaderName::from_static("quorate-min-revision");
/// The caller does not become the owner of the leases that it grants or renews.
pub(crate) static OWNERLESS: HeaderName = HeaderName::from_static("quorate-ownerless-leases");
/// The time since the first attempt of this change that may have been applied.
pub(crate) static RETRY_AGE: HeaderName = HeaderName::from_static("quorate-retry-age-ms");
/// The cluster time: the server's in a response, the last one that the client saw in a request.
pub(crate) static CLUSTER_TIME: HeaderName =
    HeaderName::from_static(quorate_wire::CLUSTER_TIME_HEADER);
/// Only etcd's Go client sends this.
pub(crate) static CLIENT_API_VERSION: HeaderName = HeaderName::from_static("client-api-version");
/// The caller asks another server after a refusal that applied nothing.
pub(crate) static RETRIES: HeaderName = HeaderName::from_static("quorate-retries");

pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE);
    kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// How long a gRPC caller waits.
pub(crate) fn timeout_of(headers: &HeaderMap) -> Option<Duration> {
    quorate_wire::grpc_timeout(headers.get(&GRPC_TIMEOUT)?.to_str().ok()?)
}
