//! The gRPC service of watches. The generated one would encode each event again for each watch,
//! into a buffer that its stream keeps.

use std::future::{Ready, ready};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http;
use bytes::Bytes;
use futures_util::stream::{self, Empty, Stream, StreamExt};
use http_body_util::StreamBody;
use hyper::body::Frame;
use quorate_replica::admission::{BULK_ANSWER_BYTES, Use, Work};
use quorate_wire::SmallBuffers;
use quorate_wire::etcd::etcdserverpb as pb;
use tonic::body::Body;
use tonic::server::StreamingService;
use tonic::{Request, Response, Status, Streaming};

use super::Answers;
use super::answer::{Answer, Pieces};
use crate::admission::{Admission, Counted, Intake};
use crate::context::CallContext;
use crate::etcd::Etcd;
use crate::etcd::dispatch::grpc;
use crate::etcd::kv_hub::reader::MEMORY_WAIT_MAX;
use crate::lock;

/// Most messages that are ready together and share a piece.
const BATCH_MAX: usize = 64;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(in crate::etcd) async fn serve(
    etcd: &Etcd,
    request: http::Request<axum::body::Body>,
) -> http::Response<Body> {
    let mut grpc = grpc(SmallBuffers::<pb::WatchResponse, pb::WatchRequest>::default());
    let is_json = CallContext::of(request.extensions()).origin.is_json;
    let mut answers = None;
    let mut response = grpc
        .streaming(WatchMethod(etcd, &mut answers), request)
        .await;
    if let Some(answers) = answers {
        let gateway = is_json.then(Mailbox::default);
        response.extensions_mut().insert(gateway.clone());
        let admission = Arc::clone(&etcd.replica.calls.admission);
        *response.body_mut() = Body::new(StreamBody::new(frames(answers, admission, gateway)));
    }
    response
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

/// A message, and the memory to convert it.
type Reserved = (Bytes, Option<Counted>);

/// Passes one message at a time to the gateway; an empty one on the stream announces it. tonic
/// would keep a buffer of the largest message's size for as long as the watch lives.
#[derive(Clone, Default)]
pub(crate) struct Mailbox(Arc<Mutex<Option<Reserved>>>);

impl Mailbox {
    pub(crate) fn take(&self) -> Option<Reserved> {
        lock(&self.0).take()
    }
}

/// Waits for the memory that the gateway needs for a message, which it holds as a whole.
async fn reserve_json(admission: &Admission, answer: &Answer) -> Result<Option<Counted>, Status> {
    let (bytes, began) = (answer.json_memory(), Instant::now());
    loop {
        if let Ok(reserved) = admission.reserve(Use::Reservation(bytes)) {
            return Ok(reserved);
        }
        let is_late = bytes > BULK_ANSWER_BYTES && began.elapsed() > MEMORY_WAIT_MAX;
        if is_late || bytes > admission.memory.ledger().room(Work::Read) {
            return Err(Status::resource_exhausted(format!(
                "quorate: these events need {} MiB of memory as JSON, more than this server has \
                 left; watch again with `fragment`",
                bytes >> 20
            )));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// What a response's body has yet to send.
struct Sending {
    batches: stream::ReadyChunks<Answers>,
    pieces: Pieces,
    end: Option<Status>,
    /// Set if the messages go to the JSON gateway.
    gateway: Option<Mailbox>,
    admission: Arc<Admission>,
    /// Counts the events in `pieces` that were read from the history.
    read_ahead: Vec<Intake>,
}

impl Sending {
    async fn push(&mut self, batch: Vec<Result<Answer, Status>>) -> Result<(), Status> {
        for answer in batch {
            let mut answer = answer?;
            if let Some(mailbox) = &self.gateway {
                let memory = reserve_json(&self.admission, &answer).await?;
                *lock(&mailbox.0) = Some((std::mem::take(&mut answer).into_bytes(), memory));
            }
            self.read_ahead.extend(answer.piece_memory.take());
            self.pieces.push(answer)?;
        }
        Ok(())
    }
}

/// The body of the response. A watch ends only with an error, which goes into the trailers.
fn frames(
    answers: Answers,
    admission: Arc<Admission>,
    gateway: Option<Mailbox>,
) -> impl Stream<Item = Result<Frame<Bytes>, Status>> {
    let sending = Sending {
        batches: answers.ready_chunks(if gateway.is_some() { 1 } else { BATCH_MAX }),
        pieces: Pieces::default(),
        end: None,
        gateway,
        admission,
        read_ahead: Vec::new(),
    };
    stream::unfold(Some(sending), async |sending| {
        let mut sending = sending?;
        loop {
            if let Some(piece) = sending.pieces.next() {
                return Some((Ok(Frame::data(piece)), Some(sending)));
            }
            if let Some(status) = sending.end {
                let mut trailers = http::HeaderMap::new();
                let added = status.add_header(&mut trailers);
                return Some((added.map(|()| Frame::trailers(trailers)), None));
            }
            // An idle stream must not keep the capacity of its largest batch.
            sending.pieces = Pieces::default();
            sending.read_ahead.clear();
            let batch = sending.batches.next().await?;
            sending.end = sending.push(batch).await.err();
        }
    })
}
