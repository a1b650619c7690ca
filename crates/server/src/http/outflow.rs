//! Hands an answer to its connection piece by piece, as the [link](crate::admission::bandwidth)
//! has room. Pacing the socket instead would also hold back the keep-alives on that connection.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_replica::admission::Flow;

use crate::admission::Admission;

/// A shorter answer takes little more of the link than its request did.
pub(super) const PACED_BYTES: usize = 1 << 10;

/// The unsent part of one frame.
pub(super) struct Outflow {
    rest: Bytes,
    may_split: bool,
    /// The size of the next piece, and the wait for its admission.
    waiting: Option<(usize, BoxFuture<'static, ()>)>,
}

impl Outflow {
    pub(super) fn new(frame: Bytes, may_split: bool) -> Self {
        Self {
            rest: frame,
            may_split,
            waiting: None,
        }
    }

    pub(super) fn bytes_left(&self) -> usize {
        self.rest.len()
    }

    pub(super) fn poll_piece(
        &mut self,
        cx: &mut Context<'_>,
        admission: &Arc<Admission>,
        flow: &Flow,
    ) -> Poll<Bytes> {
        let (bytes, admitted) = match &mut self.waiting {
            Some(waiting) => waiting,
            None => {
                let bytes = match self.may_split {
                    true => self.rest.len().min(admission.piece_bytes()),
                    false => self.rest.len(),
                };
                if admission.try_admit_piece(bytes) {
                    return Poll::Ready(self.rest.split_to(bytes));
                }
                let admitted = Arc::clone(admission).admit_piece(flow.clone(), bytes);
                self.waiting.insert((bytes, Box::pin(admitted)))
            }
        };
        ready!(Pin::new(admitted).poll(cx));
        let piece = self.rest.split_to(*bytes);
        self.waiting = None;
        Poll::Ready(piece)
    }
}
