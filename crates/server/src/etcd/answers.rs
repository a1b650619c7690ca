//! Post-processing of answers. Large ones are built and encoded on blocking threads, so that they
//! delay no other call; gRPC's own errors get the texts that clients of etcd know.

use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderMap, Response};
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use quorate_replica::admission::{Class, Use};
use tokio::sync::mpsc;
use tonic::Status;

use super::{Caller, Etcd, MESSAGE_BYTES_MAX};
pub(super) use crate::admission::LARGE_BYTES;
use crate::admission::{Counted, Permit};
use crate::http::headers::GRPC_STATUS;
use crate::tasks;

/// Marks an answer as large, and holds its read's permit until it is encoded.
#[derive(Clone)]
pub(super) struct Large {
    _permit: Option<Arc<Permit>>,
    /// A write's memory, which encoding needs too.
    pub(super) reserved: Option<Arc<[Counted]>>,
    /// Counts the answer until the client port has it.
    unsent: Arc<Counted>,
}

impl Etcd {
    /// Runs a read of many keys on a blocking thread, once it is admitted. `work` also returns the
    /// size of its answer in bytes.
    pub(super) async fn aside<T: Send + 'static>(
        &self,
        caller: &Caller,
        work: impl FnOnce() -> Result<(T, usize), Status> + Send + 'static,
    ) -> Result<tonic::Response<T>, Status> {
        self.aside_in(Class::RangeReads, caller, work).await
    }

    /// Like [`aside`](Self::aside), for a read of either class.
    pub(super) async fn aside_in<T: Send + 'static>(
        &self,
        class: Class,
        caller: &Caller,
        work: impl FnOnce() -> Result<(T, usize), Status> + Send + 'static,
    ) -> Result<tonic::Response<T>, Status> {
        let admission = Arc::clone(&self.replica.calls.admission);
        let (origin, backlog) = (&caller.context.origin, caller.context.backlog());
        let permit = admission
            .admit_read(origin, backlog, class, &caller.sharer())
            .await?;
        let copies = caller.context.answer_copies();
        let checked = move || {
            let (answer, bytes) = work()?;
            admission.check(Use::Answer(copies * bytes))?;
            Ok((answer, bytes))
        };
        self.build_aside(caller, Some(permit), checked).await
    }

    /// Builds an answer on a blocking thread. That of a write has no permit, since it cannot be
    /// refused.
    pub(super) async fn build_aside<T: Send + 'static>(
        &self,
        caller: &Caller,
        permit: Option<Permit>,
        work: impl FnOnce() -> Result<(T, usize), Status> + Send + 'static,
    ) -> Result<tonic::Response<T>, Status> {
        // The thread keeps the permit, because it goes on although its caller has left.
        let (built, permit) = tasks::spawn_blocking(move || (work(), permit))
            .await
            .map_err(|_| Status::internal("quorate: the read failed; see the server's log"))?;
        let (answer, bytes) = built?;
        let mut response = tonic::Response::new(answer);
        if bytes >= LARGE_BYTES {
            let _permit = permit.map(Arc::new);
            let unsent = Arc::new(
                self.replica
                    .calls
                    .admission
                    .memory
                    .count_unsent(caller.context.answer_copies() * bytes),
            );
            response.extensions_mut().insert(Large {
                _permit,
                reserved: None,
                unsent,
            });
        }
        Ok(response)
    }
}

pub(super) fn finish(mut response: Response<Body>) -> Response<Body> {
    rename(response.headers_mut());
    // The gateway needs the mark too.
    match response.extensions().get::<Large>().cloned() {
        Some(place) => response.map(|body| encode_aside(body, place)),
        None => response,
    }
}

/// Moves the encoding of a body to a blocking thread.
fn encode_aside(mut body: Body, place: Large) -> Body {
    let (sender, mut frames) = mpsc::channel(4);
    let mut unsent = Some(Arc::clone(&place.unsent));
    let handle = tokio::runtime::Handle::current();
    tasks::spawn_blocking(move || {
        handle.block_on(async move {
            let _place = place;
            while let Some(frame) = body.frame().await {
                if sender.send(frame).await.is_err() {
                    return; // the client has gone
                }
            }
        });
    });
    Body::new(StreamBody::new(stream::poll_fn(move |cx| {
        let polled = frames.poll_recv(cx);
        unsent.take_if(|_| polled.is_ready());
        polled
    })))
}

/// How tonic's error for a message over the limit begins.
const TOO_LONG: &str = "Error, decoded message length too large: found ";

/// Reports a message over the limit as `RESOURCE_EXHAUSTED`, as etcd does; tonic says
/// `OUT_OF_RANGE`. Other errors stay as they are.
pub(super) fn name_limit(status: Status) -> Status {
    let Some(rest) = status.message().strip_prefix(TOO_LONG) else {
        return status;
    };
    let found: String = rest.chars().take_while(char::is_ascii_digit).collect();
    Status::resource_exhausted(format!(
        "grpc: received message larger than max ({found} vs. {MESSAGE_BYTES_MAX})"
    ))
}

/// [`name_limit`] for a call that failed before its first answer.
fn rename(headers: &mut HeaderMap) {
    // Skip the text of answers that have another code.
    if headers.get(&GRPC_STATUS).is_none_or(|code| code != "11") {
        return;
    }
    let Some(status) = Status::from_header_map(headers) else {
        return;
    };
    for (name, value) in name_limit(status).into_http::<Body>().headers() {
        headers.insert(name, value.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_over_the_limit_is_refused_in_the_words_of_etcd() {
        let status = Status::out_of_range(
            "Error, decoded message length too large: found 2100010 bytes, the limit is: 2097152 bytes",
        );
        let mut response = status.into_http::<Body>();
        rename(response.headers_mut());
        let status = Status::from_header_map(response.headers()).unwrap();
        assert_eq!(status.code(), tonic::Code::ResourceExhausted);
        assert_eq!(
            status.message(),
            "grpc: received message larger than max (2100010 vs. 2097152)"
        );
    }
}
