//! The gRPC service of watches. The generated one would encode each event again for each watch, into a buffer that its stream keeps.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::task::{Context, Poll};

use axum::http;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, Empty, Stream, StreamExt};
use http_body_util::StreamBody;
use hyper::body::Frame;
use quorate_wire::SmallBuffers;
use quorate_wire::etcd::etcdserverpb as pb;
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::codegen::Service;
use tonic::server::{Grpc, NamedService, StreamingService};
use tonic::{Request, Response, Status, Streaming};

use super::Answers;
use super::answer::Pieces;
use crate::etcd::{Etcd, MESSAGE_BYTES_MAX};

/// Most messages that are ready together and share a piece.
const BATCH_MAX: usize = 64;

#[derive(Clone)]
pub(crate) struct WatchService(pub(crate) Etcd);

impl NamedService for WatchService {
    const NAME: &str = pb::watch_server::SERVICE_NAME;
}

impl Service<http::Request<Body>> for WatchService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let etcd = self.0.clone();
        Box::pin(async move {
            if request.uri().path() != "/etcdserverpb.Watch/Watch" {
                return Ok(Status::unimplemented("").into_http());
            }
            let mut grpc =
                Grpc::new(SmallBuffers::<pb::WatchResponse, pb::WatchRequest>::default())
                    .max_decoding_message_size(MESSAGE_BYTES_MAX)
                    .accept_compressed(CompressionEncoding::Gzip);
            let mut answers = None;
            let mut response = grpc
                .streaming(WatchMethod(&etcd, &mut answers), request)
                .await;
            if let Some(answers) = answers {
                *response.body_mut() = Body::new(StreamBody::new(frames(answers)));
            }
            Ok(response)
        })
    }
}

/// Lets tonic decode the requests, and keeps the answers from it.
struct WatchMethod<'a>(&'a Etcd, &'a mut Option<Answers>);

impl StreamingService<pb::WatchRequest> for WatchMethod<'_> {
    type Response = pb::WatchResponse;
    type ResponseStream = Empty<Result<Self::Response, Status>>;
    type Future = Ready<Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<Streaming<pb::WatchRequest>>) -> Self::Future {
        *self.1 = Some(self.0.watch(request));
        ready(Ok(Response::new(stream::empty())))
    }
}

/// The body of the response. A watch ends only with an error, which goes into the trailers.
fn frames(answers: Answers) -> impl Stream<Item = Result<Frame<Bytes>, Status>> {
    let state = (
        answers.ready_chunks(BATCH_MAX),
        Pieces::default(),
        None::<Status>,
    );
    stream::unfold(Some(state), async |state| {
        let (mut batches, mut pieces, mut end) = state?;
        loop {
            if let Some(piece) = pieces.next() {
                return Some((Ok(Frame::data(piece)), Some((batches, pieces, end))));
            }
            if let Some(status) = end {
                let mut trailers = http::HeaderMap::new();
                let added = status.add_header(&mut trailers);
                return Some((added.map(|()| Frame::trailers(trailers)), None));
            }
            let mut batch = batches.next().await?.into_iter();
            end = batch.try_for_each(|answer| pieces.push(answer?)).err();
        }
    })
}
