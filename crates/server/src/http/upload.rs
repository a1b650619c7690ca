//! Counts the memory of a request's body while it arrives.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, Incoming};
use quorate_replica::admission::{DECODED_COPIES, SMALL_REQUEST_BYTES, Use};
use quorate_wire::api::MESSAGE_BYTES_MAX;
use tokio::time::Sleep;

use super::meter::Polled;
use super::pacer::Paced;
use super::refusal;
use super::request_size::RequestSize;
use crate::admission::{Overloaded, SharedIntake};

/// What a call takes beside its request.
pub(super) const CALL_BYTES: usize = 8 << 10;
/// A client that stops in the middle of a large request must not keep its memory.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(60);
/// A vital message of this size is decoded in turns with other work, at about this speed.
const PACED_BYTES: usize = 16 << 10;
const DECODING_NS_PER_BYTE: u64 = 20;

/// A frame, and the size of the largest message that it completes.
type Piece = (Frame<Bytes>, usize);

/// A request's body. It counts with its announced size, because many requests that arrive
/// interleaved would otherwise all be refused halfway.
pub(super) struct Upload {
    body: Incoming,
    intake: SharedIntake,
    size: RequestSize,
    is_stream: bool,
    deadline: Option<Pin<Box<Sleep>>>,
    /// Paces the decoding of a vital call's large messages, since its handler is not paced.
    turns: Option<Paced>,
    /// A frame that was read, and waits for the pacer's turn.
    held: Option<Result<Piece, axum::Error>>,
}

impl Upload {
    pub(super) fn new(
        body: Incoming,
        intake: SharedIntake,
        is_grpc: bool,
        is_stream: bool,
        turns: Option<Paced>,
    ) -> Self {
        Self {
            body,
            intake,
            size: RequestSize::new(is_grpc),
            is_stream,
            deadline: None,
            turns,
            held: None,
        }
    }

    /// Counts the request by its first frame, before its handler has a turn. HTTP/2 buffers the
    /// other frames meanwhile, and thousands of connections may do so.
    pub(super) fn count_early(&mut self, cx: &mut Context<'_>) -> Result<(), Overloaded> {
        if self.held.is_none()
            && !self.body.is_end_stream()
            && let Poll::Ready(first) = self.poll_counted(cx)
        {
            self.held = first;
        }
        self.intake.check()
    }

    /// How many times its size a message takes.
    fn copies(&self) -> usize {
        match (self.is_stream, self.turns.is_some()) {
            // It counts only until it is decoded.
            (true, _) => 1,
            // Nodes send long lists of small items, which grow in decoding.
            (false, true) => DECODED_COPIES,
            // As it arrived, and decoded.
            (false, false) => 2,
        }
    }

    /// Returns the size of the largest message that this piece completes.
    fn count(&mut self, data: &[u8]) -> Result<usize, Overloaded> {
        let completed = self.size.note(data, self.body.size_hint().lower() as usize);
        let mut bytes = self.size.largest();
        if self.is_stream && bytes >= SMALL_REQUEST_BYTES {
            bytes = self.size.arriving();
            // The decoder keeps its buffer until the stream ends, so only the memory in use shows it.
            let current = bytes.max(completed).min(MESSAGE_BYTES_MAX);
            if current >= SMALL_REQUEST_BYTES {
                (self.intake).update(|intake| intake.check(Use::Decoding(current)))?;
            }
            if completed > 0 && self.deadline.take().is_some() {
                self.intake.clear();
            }
        }
        if bytes >= SMALL_REQUEST_BYTES {
            if !self.body.is_end_stream() && self.deadline.is_none() {
                self.deadline = Some(Box::pin(tokio::time::sleep(UPLOAD_TIMEOUT)));
            }
            // Capped, so that the handler refuses an oversized request and names the size limit.
            let bytes = CALL_BYTES + self.copies() * bytes.min(MESSAGE_BYTES_MAX);
            self.intake.update(|intake| intake.grow_to(bytes))?;
        }
        Ok(completed.min(MESSAGE_BYTES_MAX))
    }

    fn poll_counted(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Piece, axum::Error>>> {
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
            let Some(deadline) = &mut self.deadline else {
                return Poll::Pending;
            };
            ready!(deadline.as_mut().poll(cx));
            let why = format!("the request did not arrive within {UPLOAD_TIMEOUT:?}");
            return Poll::Ready(Some(Err(axum::Error::new(why))));
        };
        Poll::Ready(frame.map(|frame| {
            let frame = frame.map_err(axum::Error::new)?;
            match self.count(frame.data_ref().map_or(&[], |data| data)) {
                Ok(completed) => Ok((frame, completed)),
                // A stream's client gets this status. For other calls the meter answers.
                Err(refused) => Err(axum::Error::new(refusal::of_stream(refused))),
            }
        }))
    }
}

impl HttpBody for Upload {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled {
        let this = self.get_mut();
        let (frame, completed) = match this.held.take() {
            Some(held) => held?,
            None => match ready!(this.poll_counted(cx)?) {
                Some(counted) => counted,
                None => return Poll::Ready(None),
            },
        };
        if let Some(turns) = this.turns.as_mut().filter(|_| completed >= PACED_BYTES) {
            if turns.poll_turn(cx).is_pending() {
                this.held = Some(Ok((frame, completed)));
                return Poll::Pending;
            }
            turns.charge(Duration::from_nanos(
                completed as u64 * DECODING_NS_PER_BYTE,
            ));
        }
        Poll::Ready(Some(Ok(frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.held.is_none() && self.body.is_end_stream()
    }
}
