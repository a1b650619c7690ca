//! Counts the time and the memory of every call, whatever its API, and refuses what does not fit
//! (docs/internals/admission.md#at-the-port). A handler cannot forget this, and it begins before
//! the request has arrived.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Instant;

use axum::body::Body;
use axum::http::{HeaderMap, Request, Response};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use quorate_replica::Refusal;
use quorate_replica::admission::{Budget, COUNTED_BYTES, Use};

use super::pacer::{Lane, Paced, Pacers, Running};
use super::upload::{CALL_BYTES, Upload};
use super::{headers, oversize, refusal};
use crate::admission::backlog::Queued;
use crate::admission::footprint::Footprint;
use crate::admission::{Admission, Counted, Intake, Overloaded, SharedIntake};
use crate::context::CallContext;
use crate::policy::{Kind, Policy, Tag};

/// What an open stream of keep-alives takes.
const KEEP_ALIVE_BYTES: usize = 4 << 10;

pub(crate) type Polled = Poll<Option<Result<Frame<Bytes>, axum::Error>>>;

/// One connection's calls.
pub(crate) struct Meter {
    admission: Arc<Admission>,
    lane: Arc<Lane>,
    /// For the tasks that streams spawn. They never end, so they would starve new calls in `lane`.
    background_lane: Arc<Lane>,
    /// Only for the beginning of vital calls. Long messages here would delay probes and renewals.
    vital_lane: Arc<Lane>,
    footprint: Arc<Footprint>,
}

impl Meter {
    pub(crate) fn new(
        admission: Arc<Admission>,
        pacers: &Pacers,
        footprint: Arc<Footprint>,
    ) -> Arc<Self> {
        Arc::new(Self {
            admission,
            lane: pacers.normal.lane(),
            background_lane: pacers.normal.lane(),
            vital_lane: pacers.vital.lane(),
            footprint,
        })
    }

    /// Passes a call to `handler`, unless it is refused.
    pub(crate) async fn serve<F: Future<Output = Response<Body>> + Send + 'static>(
        self: Arc<Self>,
        policy: &'static Policy,
        mut context: CallContext,
        mut request: Request<Incoming>,
        handler: impl FnOnce(Request<Body>) -> F,
    ) -> Response<Body> {
        if oversize::is_announced(policy, &request) {
            return oversize::refuse(request);
        }
        let (kind, is_stream) = (policy.kind, policy.has(Tag::StreamsRequests));
        let is_grpc = headers::is_grpc(request.headers());
        let is_resumed = matches!(kind, Kind::Stream | Kind::KeepAlive);
        let refuse = |refused| refusal::response(refused, is_resumed, is_grpc);
        let intake = match self.begin(kind, is_stream) {
            Ok(intake) => SharedIntake::new(intake),
            Err(refusal) => return refuse(refusal),
        };
        context.intake = (!kind.is_vital()).then(|| intake.downgrade());
        request.extensions_mut().insert(context);
        // For a watch's requests and for WebSockets, which outlive this call.
        if matches!(kind, Kind::Stream | Kind::KeepAlive) {
            request.extensions_mut().insert(intake.clone());
        }
        if kind == Kind::Stream {
            request.extensions_mut().insert(Arc::clone(&self));
        }
        let lane = match kind.is_vital() {
            true => &self.vital_lane,
            false => &self.lane,
        };
        let ((mut head, body), mut paced) = (request.into_parts(), Paced::new(Arc::clone(lane)));
        // A JSON stream has no length prefixes. The gateway finds its messages, and paces them.
        let body = if is_stream && !is_grpc {
            head.extensions.insert(Arc::clone(&self.background_lane));
            Body::new(body)
        } else {
            let mut upload = self.upload(body, &intake, kind, is_stream, is_grpc);
            let mut waiting = None;
            let turn = paced.await_turn(|cx| {
                waiting
                    .get_or_insert_with(|| (Instant::now(), self.footprint.count_waiting_call()));
                upload.count_early(cx)
            });
            if let Err(refusal) = turn.await {
                return refuse(refusal);
            }
            if let Some((since, _counted)) = waiting {
                self.admission.note_port_wait(since.elapsed());
            }
            Body::new(upload)
        };
        let request = Request::from_parts(head, body);
        if kind.is_vital() {
            // Only the start of the call is paced, so keep-alives on an open stream never wait.
            paced.begin_vital_call().await;
            let response = handler(request).await;
            return match intake.check() {
                Ok(()) if is_stream || kind == Kind::KeepAlive => {
                    response.map(|body| hold(body, intake))
                }
                Ok(()) => response.map(|body| self.download(body, Some(intake), kind, is_grpc)),
                Err(refusal) => refuse(refusal),
            };
        }
        let (mut head, body) = paced.run(handler(request)).await.into_parts();
        // Extensions may hold a permit, which must not wait for the client.
        head.extensions.clear();
        let bytes = body.size_hint().lower() as usize;
        if let Err(refusal) = intake.check().and_then(|()| self.check_answer(kind, bytes)) {
            return refuse(refusal);
        }
        Response::from_parts(head, self.download(body, Some(intake), kind, is_grpc))
    }

    fn begin(&self, kind: Kind, is_stream: bool) -> Result<Intake, Overloaded> {
        if kind == Kind::Stream {
            self.admission.check(Use::Stream)?;
        }
        let mut intake = match (kind, is_stream) {
            (Kind::KeepAlive, _) | (Kind::Vital, true) => self.intake(Budget::VitalStreams),
            (Kind::Stream, _) => self.intake(Budget::Streams),
            _ => self.request_intake(kind),
        };
        let bytes = match kind {
            Kind::KeepAlive => KEEP_ALIVE_BYTES,
            _ => CALL_BYTES,
        };
        intake.grow_to(bytes).map(|()| intake)
    }

    fn request_intake(&self, kind: Kind) -> Intake {
        self.intake(match kind {
            Kind::Vital | Kind::KeepAlive => Budget::VitalRequests,
            Kind::Waiter => Budget::Waiters,
            Kind::Release => Budget::Releases,
            Kind::Read | Kind::Scrape | Kind::Stream | Kind::Other => Budget::Other,
        })
    }

    fn intake(&self, budget: Budget) -> Intake {
        Intake::new(&self.admission, budget, self.footprint.intake_bytes(budget))
    }

    fn upload(
        &self,
        body: Incoming,
        call: &SharedIntake,
        kind: Kind,
        is_stream: bool,
        is_grpc: bool,
    ) -> Upload {
        let intake = match is_stream {
            false => call.clone(),
            // Its messages count apart from the call, one after the other.
            true => SharedIntake::new(self.request_intake(kind)),
        };
        let turns = (kind.is_vital()).then(|| Paced::new(Arc::clone(&self.background_lane)));
        Upload::new(body, intake, is_grpc, is_stream, turns)
    }

    fn check_answer(&self, kind: Kind, bytes: usize) -> Result<(), Overloaded> {
        self.admission.check(match kind {
            Kind::Stream => {
                let unsent = self.footprint.unsent_bytes();
                Use::StreamPiece { bytes, unsent }
            }
            Kind::Read => Use::Outgoing(bytes),
            Kind::Scrape if !self.footprint.backlog.is_empty() => Use::Outgoing(bytes),
            Kind::Scrape
            | Kind::Vital
            | Kind::KeepAlive
            | Kind::Waiter
            | Kind::Release
            | Kind::Other => return Ok(()),
        })
    }

    /// Paces a task that a call has spawned.
    pub(crate) fn pace<F: Future + Send + 'static>(&self, work: F) -> Running<F> {
        Paced::new(Arc::clone(&self.background_lane)).run(work)
    }

    /// Meters the answers of a watch on a WebSocket.
    pub(crate) fn stream(self: Arc<Self>, body: Body) -> Body {
        self.download(body, None, Kind::Stream, false)
    }

    fn download(
        self: Arc<Self>,
        body: Body,
        call: Option<SharedIntake>,
        kind: Kind,
        is_grpc: bool,
    ) -> Body {
        let body = match kind {
            Kind::Stream => self.admission.slow_streams.track(body),
            _ => body,
        };
        let mut download = Download {
            first: None,
            _call: call,
            paced: Paced::new(Arc::clone(&self.lane)),
            meter: self,
            body,
            kind,
            is_grpc,
        };
        // A short answer is sent in its handler's turn.
        download.paced.extend_turn();
        if matches!(kind, Kind::Read | Kind::Scrape | Kind::Vital) {
            download.encode_first();
        }
        Body::new(download)
    }
}

/// Keeps a vital stream counted for as long as it answers.
fn hold(body: Body, intake: SharedIntake) -> Body {
    Body::new(body.map_err(move |error| {
        let _intake = &intake;
        error
    }))
}

/// A response's body.
struct Download {
    first: Option<Result<Frame<Bytes>, axum::Error>>,
    /// A call counts while its answer waits for the client, however small that is.
    _call: Option<SharedIntake>,
    body: Body,
    meter: Arc<Meter>,
    kind: Kind,
    is_grpc: bool,
    paced: Paced,
}

/// A piece of an answer, which counts as unsent until the connection drops it.
struct Piece {
    bytes: Bytes,
    /// For the server, and for the connection.
    _unsent: [Counted; 2],
    _queued: Option<Queued>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Download {
    /// The connection asks for a frame only once it can send. Until it is encoded, an answer has no
    /// known size, and would wait uncounted.
    fn encode_first(&mut self) {
        let mut cx = Context::from_waker(Waker::noop());
        match Pin::new(&mut *self).poll_frame(&mut cx) {
            Poll::Ready(Some(first)) => self.first = Some(first),
            Poll::Ready(None) | Poll::Pending => self.paced.extend_turn(),
        }
    }

    /// A stream is reset instead, since it may be in the middle of a message. Clients then resume.
    fn refuse(&mut self, refusal: Overloaded) -> Result<Frame<Bytes>, axum::Error> {
        self.paced.discard(std::mem::take(&mut self.body));
        if !self.is_grpc || self.kind == Kind::Stream {
            return Err(axum::Error::new(Refusal::from(refusal).to_string()));
        }
        let mut trailers = HeaderMap::new();
        (tonic::Status::from(refusal).add_header(&mut trailers)).map_err(axum::Error::new)?;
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
        if let Some(first) = this.first.take() {
            return Poll::Ready(Some(first));
        }
        let frame = match this
            .paced
            .poll_work(cx, |cx| Pin::new(&mut this.body).poll_frame(cx))
        {
            Poll::Ready(Some(Ok(frame))) => frame,
            other => return other,
        };
        let size = frame.data_ref().map_or(0, Bytes::len);
        if size < COUNTED_BYTES {
            if this.kind != Kind::Stream || this.is_grpc {
                this.paced.extend_turn();
            }
            if this.kind != Kind::Stream || size == 0 {
                return Poll::Ready(Some(Ok(frame)));
            }
        }
        Poll::Ready(Some(match this.meter.check_answer(this.kind, size) {
            Ok(()) => {
                let piece = |bytes| Piece {
                    bytes,
                    _unsent: [
                        this.meter.admission.memory.count_unsent(size),
                        this.meter.footprint.count_unsent(size),
                    ],
                    // A client may leave a stream unread for good.
                    _queued: (this.kind != Kind::Stream)
                        .then(|| this.meter.footprint.backlog.add(size)),
                };
                Ok(frame.map_data(|bytes| Bytes::from_owner(piece(bytes))))
            }
            Err(refusal) => this.refuse(refusal),
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let first = match &self.first {
            Some(Ok(frame)) => frame.data_ref().map_or(0, Bytes::len) as u64,
            // With a length of 0, a refused answer would pass for an empty one.
            Some(Err(_)) => return SizeHint::new(),
            None => 0,
        };
        (self.body.size_hint().exact())
            .map_or_else(SizeHint::new, |rest| SizeHint::with_exact(first + rest))
    }
}
