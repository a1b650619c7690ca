//! Refuses a JSON body that is too large, in such a way that its caller gets to read the error.

use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::http::{Request, Response, Version, header};
use futures_util::{FutureExt, StreamExt};
use hyper::body::{Body as _, Incoming};
use tonic::Code;

use super::refusal::json_error;
use crate::policy::{Policy, Tag};
use crate::tasks;

/// Largest body, or value of a stream: the largest request in base64, and its field names. The
/// service checks the exact limit.
pub(crate) const JSON_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The error of etcd's API for a request beyond a limit of bytes.
pub(crate) const TOO_LARGE: &str = "etcdserver: request is too large";
/// How long the rest of a refused body is read.
const DISCARD_TIME: Duration = Duration::from_secs(5);

/// Whether `Content-Length` is over the limit. A stream's body may have any number of values.
pub(super) fn is_announced(policy: &Policy, request: &Request<Incoming>) -> bool {
    request.body().size_hint().lower() > JSON_BYTES_MAX as u64
        && policy.has(Tag::Gateway)
        && !policy.has(Tag::StreamsRequests)
}

/// Answers such a request without waiting for its body.
pub(super) fn refuse(request: Request<Incoming>) -> Response<Body> {
    // With `Expect` the body is not sent at all, and HTTP/2 can refuse it without closing.
    if request.version() < Version::HTTP_2 && !request.headers().contains_key(header::EXPECT) {
        discard(Body::new(request.into_body()).into_data_stream());
    }
    json_error(Code::InvalidArgument, &format!("\"{TOO_LARGE}\""))
}

/// Reads and drops the rest of a body. Many clients send all of it before they read the answer, and
/// would see only a reset connection.
pub(crate) fn discard(mut body: BodyDataStream) {
    let reading = async move { while let Some(Ok(_)) = body.next().await {} };
    tasks::spawn(tokio::time::timeout(DISCARD_TIME, reading).map(drop));
}
