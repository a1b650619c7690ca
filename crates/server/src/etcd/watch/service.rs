//! The gRPC service of watches. The generated one would encode each event again for each watch.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::task::{Context, Poll};

use axum::http;
use futures_util::future::BoxFuture;
use quorate_wire::SmallBuffers;
use quorate_wire::etcd::etcdserverpb as pb;
use tonic::body::Body;
use tonic::codec::{BufferSettings, Codec, CompressionEncoding, EncodeBuf, Encoder};
use tonic::codegen::Service;
use tonic::server::{Grpc, NamedService, StreamingService};
use tonic::{Request, Response, Status, Streaming};

use super::{Answer, Answers};
use crate::etcd::{Etcd, MESSAGE_BYTES_MAX};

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
        let method = WatchMethod(self.0.clone());
        Box::pin(async move {
            if request.uri().path() != "/etcdserverpb.Watch/Watch" {
                return Ok(Status::unimplemented("").into_http());
            }
            let mut grpc = Grpc::new(WatchCodec)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .accept_compressed(CompressionEncoding::Gzip);
            Ok(grpc.streaming(method, request).await)
        })
    }
}

struct WatchMethod(Etcd);

impl StreamingService<pb::WatchRequest> for WatchMethod {
    type Response = Answer;
    type ResponseStream = Answers;
    type Future = Ready<Result<Response<Answers>, Status>>;

    fn call(&mut self, request: Request<Streaming<pb::WatchRequest>>) -> Self::Future {
        ready(Ok(self.0.watch(request)))
    }
}

/// The codec of the generated service.
type Generated = SmallBuffers<pb::WatchResponse, pb::WatchRequest>;

struct WatchCodec;

impl Codec for WatchCodec {
    type Encode = Answer;
    type Decode = pb::WatchRequest;
    type Encoder = Self;
    type Decoder = <Generated as Codec>::Decoder;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self::Decoder {
        Generated::default().decoder()
    }
}

impl Encoder for WatchCodec {
    type Item = Answer;
    type Error = Status;

    fn encode(&mut self, answer: Answer, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        let encoded = answer.encode(to);
        encoded.map_err(|error| Status::internal(error.to_string()))
    }

    fn buffer_settings(&self) -> BufferSettings {
        Generated::default().encoder().buffer_settings()
    }
}
