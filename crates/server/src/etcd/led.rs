//! Clients that require a leader (`WithRequireLeader` of etcd's client): after a while without one,
//! their calls are refused and their streams end, so that they try another server. Any watch ends
//! at a server that is stuck behind its leader.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::http::{HeaderMap, Response};
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use quorate_replica::Refusal;
use tonic::Status;

use super::errors;
use crate::http::headers::HAS_LEADER;
use crate::replica::ReplicaHandle;

/// Whether the metadata field `hasleader` asks for a leader.
pub(super) fn is_required(headers: &HeaderMap) -> bool {
    headers
        .get(&HAS_LEADER)
        .is_some_and(|value| value == "true")
}

pub(super) fn refusal() -> Status {
    errors::of_refusal(Refusal::NoLeader)
}

/// Ends an answer with an error once this server has been without a leader for a while, and a
/// watch also once the server lags. Keep-alives still work then.
pub(super) fn end_without_leader(
    answer: Response<Body>,
    replica: Arc<ReplicaHandle>,
    is_watch: bool,
) -> Response<Body> {
    let lost = async move {
        tokio::select! {
            _ = replica.contact.lost() => {}
            () = replica.contact.lagged(), if is_watch => {}
        }
        refusal()
    };
    end_when(answer, lost)
}

/// Ends a watch once this server is stuck. A lock's waiter would otherwise keep its place in line,
/// and never learn that it is first.
pub(super) fn end_when_stuck(
    answer: Response<Body>,
    replica: Arc<ReplicaHandle>,
) -> Response<Body> {
    end_when(answer, async move {
        replica.contact.stuck().await;
        errors::behind()
    })
}

fn end_when(
    answer: Response<Body>,
    lost: impl Future<Output = Status> + Send + 'static,
) -> Response<Body> {
    answer.map(|body| {
        Body::new(WhileLed {
            body: Some(body),
            lost: Box::pin(lost),
        })
    })
}

/// An answer that ends with an error when the leader is lost, or far ahead.
struct WhileLed {
    /// `None` after the answer ended early; dropping the body tells its source.
    body: Option<Body>,
    lost: Pin<Box<dyn Future<Output = Status> + Send>>,
}

impl HttpBody for WhileLed {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let Some(body) = &mut self.body else {
            return Poll::Ready(None);
        };
        if let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) {
            return Poll::Ready(frame);
        }
        let status = ready!(self.lost.as_mut().poll(cx));
        self.body = None;
        let mut trailers = HeaderMap::new();
        let told = status.add_header(&mut trailers);
        Poll::Ready(told.is_ok().then(|| Ok(Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(HttpBody::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body
            .as_ref()
            .map_or_else(SizeHint::default, HttpBody::size_hint)
    }
}
