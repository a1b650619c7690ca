//! A client's socket, which moves bulk data in turns with the [pacer](crate::http::pacer)'s other
//! work.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;

use super::FIRST_BYTE_TIMEOUT;
use crate::admission::Counted;
use crate::http::pacer::{Paced, Pacer};
use crate::http::slots::Slot;
use crate::tls::Stream;

/// The bytes of one turn.
const TURN_BYTES: usize = 128 << 10;
/// About the time to copy them.
const TURN_TIME: Duration = Duration::from_micros(250);
/// HTTP/2 parses all that it can read, and then starts those calls at once. This bounds how many.
const READING_TIME_MAX: Duration = Duration::from_micros(500);
/// A shorter read has probably emptied the socket.
const FULL_READ_BYTES: usize = 1 << 10;
/// What a new or quiet connection may move without a turn. Hundreds may open at once.
const FREE_BYTES: usize = 16 << 10;
/// A connection is quiet if it takes this long to use up its allowance of bytes. It then skips the
/// pacer's queue, where its keep-alives could wait behind all other connections.
const QUIET_TIME: Duration = Duration::from_millis(250);
/// The length of HTTP/2's preface. hyper starts no timeout while this may be what arrives.
const PREFACE_BYTES: usize = 24;

struct Direction {
    paced: Paced,
    left: usize,
    /// When `left` was refilled; `None` while it waits for a turn.
    refilled_at: Option<Instant>,
}

impl Direction {
    fn new(pacer: &Arc<Pacer>) -> Self {
        Self {
            paced: Paced::new(pacer.lane()),
            left: FREE_BYTES,
            refilled_at: Some(Instant::now()),
        }
    }

    fn poll_ready(&mut self, cx: &Context<'_>) -> Poll<()> {
        if self.left > 0 {
            return Poll::Ready(());
        }
        if (self.refilled_at.take()).is_some_and(|it| it.elapsed() >= QUIET_TIME) {
            self.left = FREE_BYTES;
        } else {
            ready!(self.paced.poll_turn(cx));
            self.paced.charge(TURN_TIME);
            self.left = TURN_BYTES;
        }
        self.refilled_at = Some(Instant::now());
        Poll::Ready(())
    }
}

/// A connection that has sent less than a preface.
struct Opening {
    missing_bytes: usize,
    deadline: Pin<Box<Sleep>>,
    /// Keeps memory reserved for the buffers that hyper allocates once the preface has arrived.
    _reserved: Counted,
}

/// It offers no vectored writes, for the reason of [`quorate_wire::Unvectored`].
pub(super) struct Socket {
    stream: Box<dyn Stream>,
    reading: Direction,
    writing: Direction,
    /// Since when the connection has read without a break.
    reads_since: Option<Instant>,
    opening: Option<Opening>,
    /// The socket owns its slot, because a WebSocket outlives its HTTP connection.
    _slot: Arc<Slot>,
}

impl Socket {
    pub(super) fn new(
        stream: Box<dyn Stream>,
        pacer: &Arc<Pacer>,
        slot: Arc<Slot>,
        reserved: Counted,
    ) -> Self {
        Self {
            stream,
            reading: Direction::new(pacer),
            writing: Direction::new(pacer),
            reads_since: None,
            opening: Some(Opening {
                missing_bytes: PREFACE_BYTES,
                deadline: Box::pin(tokio::time::sleep(FIRST_BYTE_TIMEOUT)),
                _reserved: reserved,
            }),
            _slot: slot,
        }
    }

    /// Waits for more bytes, and fails if the connection has taken too long to open.
    fn poll_opening_timeout(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(Opening { deadline, .. }) = &mut self.opening else {
            return Poll::Pending;
        };
        let expired = deadline.as_mut().poll(cx);
        expired.map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let since = self.reads_since.take();
        if since.is_some_and(|it| it.elapsed() > READING_TIME_MAX) {
            self.reading.paced.charge(READING_TIME_MAX);
            self.reading.left = 0;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        ready!(self.reading.poll_ready(cx));
        let before = buffer.filled().len();
        if Pin::new(&mut self.stream)
            .poll_read(cx, buffer)?
            .is_pending()
        {
            return self.poll_opening_timeout(cx);
        }
        let read = buffer.filled().len() - before;
        self.opening.take_if(|it| {
            it.missing_bytes = it.missing_bytes.saturating_sub(read);
            it.missing_bytes == 0
        });
        self.reading.left = self.reading.left.saturating_sub(read);
        self.reads_since = since.or_else(|| (read >= FULL_READ_BYTES).then(Instant::now));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.writing.poll_ready(cx));
        let bytes = &bytes[..bytes.len().min(TURN_BYTES)];
        let written = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes))?;
        self.writing.left = self.writing.left.saturating_sub(written);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[test]
    fn only_a_quiet_connection_goes_on_without_a_turn() {
        let (pacer, cx) = (Pacer::new(1), Context::from_waker(Waker::noop()));
        Paced::new(pacer.lane()).charge(Duration::from_secs(1));
        let spent_within = |time| Direction {
            left: 0,
            refilled_at: Some(Instant::now() - time),
            ..Direction::new(&pacer)
        };
        let mut quiet = spent_within(QUIET_TIME);
        assert!(quiet.poll_ready(&cx).is_ready() && quiet.left == FREE_BYTES);
        let mut busy = spent_within(Duration::ZERO);
        assert!(busy.poll_ready(&cx).is_pending());
        // The time that it waits does not make it quiet.
        assert_eq!(busy.refilled_at, None);
    }
}
