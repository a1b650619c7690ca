//! Counts the time and the memory of every call, whatever its API, and refuses what does not fit
//! (docs/guides/overload.md#at-the-port). A handler cannot forget this, and it begins before the
//! request has arrived.

use std::pin::Pin;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, Request, Response};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use quorate_replica::Refusal;
use quorate_wire::api::MESSAGE_BYTES_MAX;
use tokio::time::Sleep;

use super::kind::Kind;
use super::pacer::{Lane, Paced, Pacer, Running};
use super::request_size::RequestSize;
use crate::admission::backlog::{BACKLOG, Backlog, Queued};
use crate::admission::{Admission, COUNTED_BYTES, Counted, Intake};
use crate::{access, etcd};

/// What a call takes beside its request.
const CALL_BYTES: usize = 8 << 10;
/// A request is in memory as it arrived, and decoded.
const COPIES: usize = 2;
/// What a transaction's comparison or operation takes until it is answered.
const ENTRY_BYTES: usize = 600;
/// A client that stops in the middle of a large request must not keep its memory.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(60);
/// The streams of a connection with this many open calls are the first to be ended.
const MANY_CALLS: usize = 128;
/// So are streams that hold a copy of a large value.
const LARGE_PIECE_BYTES: usize = 128 << 10;

type Polled = Poll<Option<Result<Frame<Bytes>, axum::Error>>>;

/// One connection's calls. Each open call holds a reference.
pub(crate) struct Meter {
    admission: Arc<Admission>,
    lane: Arc<Lane>,
    /// For the tasks that streams spawn. They never end, so they would starve new calls in `lane`.
    background_lane: Arc<Lane>,
    request_bytes: Arc<AtomicUsize>,
    waiter_bytes: Arc<AtomicUsize>,
    keep_alive_bytes: Arc<AtomicUsize>,
    backlog: Arc<Backlog>,
}

impl Meter {
    pub(super) fn new(admission: Arc<Admission>, pacer: &Arc<Pacer>) -> Arc<Self> {
        Arc::new(Self {
            admission,
            lane: pacer.lane(),
            background_lane: pacer.lane(),
            request_bytes: Arc::default(),
            waiter_bytes: Arc::default(),
            keep_alive_bytes: Arc::default(),
            backlog: Arc::default(),
        })
    }

    fn has_many_calls(self: &Arc<Self>) -> bool {
        Arc::strong_count(self) > MANY_CALLS
    }

    /// Passes a call to `handler`, unless it is refused.
    pub(super) async fn serve<F: Future<Output = Response<Body>> + Send + 'static>(
        self: Arc<Self>,
        kind: Kind,
        mut request: Request<Incoming>,
        handler: impl FnOnce(Request<Body>) -> F,
    ) -> Response<Body> {
        if kind == Kind::Vital {
            return handler(request.map(Body::new)).await;
        }
        let is_grpc = access::is_grpc(request.headers());
        let refuse = |refusal| match kind {
            Kind::Stream | Kind::KeepAlive => {
                etcd::refusal_response(etcd::of_refused_stream(refusal), is_grpc)
            }
            _ => etcd::refusal_response(etcd::of_refusal(refusal), is_grpc),
        };
        if kind == Kind::KeepAlive {
            let counted = match self.admission.open_keep_alive(&self.keep_alive_bytes) {
                Ok(counted) => Arc::new(counted),
                Err(refusal) => return refuse(refusal),
            };
            // A WebSocket stays open after the upgrade response ends, so it holds the count too.
            request.extensions_mut().insert(Arc::clone(&counted));
            // The body owns this closure, and so the count, until the stream ends.
            let hold = move |error: axum::Error| {
                let _counted = &counted;
                error
            };
            let response = handler(request.map(Body::new)).await;
            return response.map(|body| Body::new(body.map_err(hold)));
        }
        let intake = match self.begin(kind) {
            Ok(intake) => Arc::new(Mutex::new(Ok(intake))),
            Err(refusal) => return refuse(refusal),
        };
        let request = if kind == Kind::Stream {
            // For a watch's requests and a WebSocket's answers, which do not pass here.
            request.extensions_mut().insert(Arc::clone(&self));
            request.map(Body::new)
        } else {
            request.map(|body| Body::new(Upload::new(body, Arc::clone(&intake), is_grpc)))
        };
        let paced = Paced::new(Arc::clone(&self.lane));
        let handled = INTAKE.scope(Arc::clone(&intake), handler(request));
        let handled = BACKLOG.scope(Arc::clone(&self.backlog), handled);
        let (mut head, body) = paced.run(handled).await.into_parts();
        // They may hold a seat, which must not wait for the client.
        head.extensions.clear();
        let checked = lock(&intake).as_ref().map(drop).map_err(Refusal::clone);
        match checked.and_then(|()| self.check_answer(kind, body.size_hint().lower() as usize)) {
            Ok(()) => Response::from_parts(head, self.download(body, kind, is_grpc)),
            Err(refusal) => refuse(refusal),
        }
    }

    fn begin(self: &Arc<Self>, kind: Kind) -> Result<Intake, Refusal> {
        if kind == Kind::Stream {
            self.admission.check_stream(self.has_many_calls())?;
        }
        let account = match kind {
            Kind::Waiter => &self.waiter_bytes,
            _ => &self.request_bytes,
        };
        let mut intake = Intake::new(&self.admission, account);
        intake.grow_to(CALL_BYTES).map(|()| intake)
    }

    fn check_answer(self: &Arc<Self>, kind: Kind, bytes: usize) -> Result<(), Refusal> {
        let admission = &self.admission;
        match kind {
            _ if bytes < COUNTED_BYTES => Ok(()),
            Kind::Read => admission.check_answer(COUNTED_BYTES),
            Kind::Stream => {
                let is_heavy = self.has_many_calls() || bytes >= LARGE_PIECE_BYTES;
                admission.check_stream(is_heavy && admission.has_backlog())
            }
            Kind::Vital | Kind::KeepAlive | Kind::Waiter | Kind::Other => Ok(()),
        }
    }

    /// Counts the entries of the current call's request, which grow a hundredfold in decoding.
    pub(crate) fn count_entries(entries: usize) -> Result<(), Refusal> {
        let grow = |intake: &SharedIntake| match &mut *lock(intake) {
            Ok(intake) => intake.grow_to(entries * ENTRY_BYTES),
            Err(refusal) => Err(*refusal),
        };
        INTAKE.try_with(grow).unwrap_or(Ok(()))
    }

    /// Paces a task that a call has spawned.
    pub(crate) fn pace<F: Future + Send + 'static>(&self, work: F) -> Running<F> {
        Paced::new(Arc::clone(&self.background_lane)).run(work)
    }

    /// Meters the answers of a watch on a WebSocket.
    pub(crate) fn stream(self: Arc<Self>, body: Body) -> Body {
        self.download(body, Kind::Stream, false)
    }

    fn download(self: Arc<Self>, body: Body, kind: Kind, is_grpc: bool) -> Body {
        Body::new(Download {
            paced: Paced::new(Arc::clone(&self.lane)),
            needs_turn: false,
            meter: self,
            body,
            kind,
            is_grpc,
        })
    }
}

/// A request's memory, or why its body was cut short.
type SharedIntake = Arc<Mutex<Result<Intake, Refusal>>>;

tokio::task_local! {
    static INTAKE: SharedIntake;
}

fn lock(intake: &SharedIntake) -> MutexGuard<'_, Result<Intake, Refusal>> {
    intake.lock().expect("no holder of this lock panics")
}

/// A request's body. It counts with its announced size, because many requests that arrive
/// interleaved would otherwise all be refused halfway.
struct Upload {
    body: Incoming,
    intake: SharedIntake,
    size: RequestSize,
    deadline: Option<Pin<Box<Sleep>>>,
}

impl Upload {
    fn new(body: Incoming, intake: SharedIntake, is_grpc: bool) -> Self {
        Self {
            body,
            intake,
            size: RequestSize::new(is_grpc),
            deadline: None,
        }
    }

    fn count(&mut self, data: &[u8]) -> Result<(), axum::Error> {
        let announced = self.size.note(data, self.body.size_hint().lower() as usize);
        if announced < COUNTED_BYTES / COPIES {
            return Ok(());
        }
        if !self.body.is_end_stream() && self.deadline.is_none() {
            self.deadline = Some(Box::pin(tokio::time::sleep(UPLOAD_TIMEOUT)));
        }
        // The handler refuses a larger request, with a better error.
        let bytes = CALL_BYTES + COPIES * announced.min(MESSAGE_BYTES_MAX);
        let mut intake = lock(&self.intake);
        if let Ok(Err(refusal)) = intake.as_mut().map(|it| it.grow_to(bytes)) {
            *intake = Err(refusal);
        }
        (intake.as_ref().map(drop)).map_err(|it| axum::Error::new(it.to_string()))
    }
}

impl HttpBody for Upload {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        match (&polled, &mut self.deadline) {
            (Poll::Ready(Some(Ok(frame))), _) => {
                self.count(frame.data_ref().map_or(&[], |it| it))?;
            }
            (Poll::Pending, Some(deadline)) => {
                ready!(deadline.as_mut().poll(cx));
                let why = format!("the request did not arrive within {UPLOAD_TIMEOUT:?}");
                return Poll::Ready(Some(Err(axum::Error::new(why))));
            }
            _ => {}
        }
        polled.map_err(axum::Error::new)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

/// A response's body.
struct Download {
    body: Body,
    meter: Arc<Meter>,
    kind: Kind,
    is_grpc: bool,
    paced: Paced,
    /// A short answer is sent in its handler's turn.
    needs_turn: bool,
}

/// A piece of an answer, which counts as unsent until the connection drops it.
struct Piece {
    bytes: Bytes,
    _unsent: Counted,
    _queued: Option<Queued>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Download {
    /// A stream is reset instead, since it may be in the middle of a message. Clients then resume.
    fn refuse(&mut self, refusal: Refusal) -> Result<Frame<Bytes>, axum::Error> {
        self.paced.discard(std::mem::take(&mut self.body));
        if !self.is_grpc || self.kind == Kind::Stream {
            return Err(axum::Error::new(refusal.to_string()));
        }
        let mut trailers = HeaderMap::new();
        (etcd::of_refusal(refusal).add_header(&mut trailers)).map_err(axum::Error::new)?;
        Ok(Frame::trailers(trailers))
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        if self.kind == Kind::Stream {
            self.paced.discard(std::mem::take(&mut self.body));
        }
    }
}

impl HttpBody for Download {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled {
        let this = self.get_mut();
        if std::mem::replace(&mut this.needs_turn, true) {
            ready!(this.paced.poll_turn(cx));
        }
        let frame = match this.paced.timed(|| Pin::new(&mut this.body).poll_frame(cx)) {
            Poll::Ready(Some(Ok(frame))) => frame,
            other => return other,
        };
        let size = frame.data_ref().map_or(0, Bytes::len);
        if size < COUNTED_BYTES {
            this.needs_turn = this.kind == Kind::Stream && !this.is_grpc;
            return Poll::Ready(Some(Ok(frame)));
        }
        Poll::Ready(Some(match this.meter.check_answer(this.kind, size) {
            Ok(()) => {
                let piece = |bytes| Piece {
                    bytes,
                    _unsent: this.meter.admission.unsent(size),
                    // A client may leave a stream unread for good.
                    _queued: (this.kind != Kind::Stream).then(|| this.meter.backlog.add(size)),
                };
                Ok(frame.map_data(|bytes| Bytes::from_owner(piece(bytes))))
            }
            Err(refusal) => this.refuse(refusal),
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
