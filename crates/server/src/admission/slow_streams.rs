//! Ends the streams of slow readers to free their memory (docs/reference/overload.md#streams).
//!
//! A stream shares its values, or a whole version, with the state, so no budget counts them. But
//! after a compaction it may be their only holder. It cannot give them up itself, since it is
//! polled only when its client reads.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, SizeHint};

use super::lock;
use super::registry::{Registration, Registry};

pub(super) const LAG_MAX: Duration = Duration::from_secs(10);

/// How far a client is behind its stream: the time that the stream has waited for the client, less
/// the time in which it had nothing to send.
struct Reading {
    /// As of `polled_at`.
    lag: Duration,
    polled_at: Instant,
    awaits_client: bool,
    /// The key space's compacted revision when the client fell behind, to detect later compactions.
    compacted: u64,
}

impl Reading {
    fn new(now: Instant, compacted: u64) -> Self {
        Self {
            lag: Duration::ZERO,
            polled_at: now,
            awaits_client: true,
            compacted,
        }
    }

    fn lag(&self, now: Instant) -> Duration {
        let time = now.saturating_duration_since(self.polled_at);
        match self.awaits_client {
            true => LAG_MAX.min(self.lag + time),
            false => self.lag.saturating_sub(time),
        }
    }

    fn note_poll(&mut self, now: Instant, has_sent: bool, compacted: u64) {
        (self.lag, self.polled_at, self.awaits_client) = (self.lag(now), now, has_sent);
        if self.lag.is_zero() {
            self.compacted = compacted;
        }
    }

    /// A stalled client is always too slow. One that lags is spared while its memory is not needed,
    /// because a reset makes it read the same revision or snapshot again.
    fn is_too_slow(&self, now: Instant, compacted: u64, are_others_refused: bool) -> bool {
        let has_stalled = now >= self.polled_at + LAG_MAX;
        let is_costly = compacted > self.compacted || are_others_refused;
        self.awaits_client && (has_stalled || self.lag(now) == LAG_MAX && is_costly)
    }
}

struct Stream {
    body: Body,
    /// `None` once it was ended.
    reading: Option<Reading>,
    _registration: Registration<Mutex<Self>>,
}

/// The bodies of all open streams.
#[derive(Default)]
pub(crate) struct SlowStreams {
    open: Registry<Mutex<Stream>>,
    compacted: AtomicU64,
}

impl SlowStreams {
    pub(crate) fn track(self: &Arc<Self>, body: Body) -> Body {
        let reading = Some(Reading::new(Instant::now(), self.compacted.load(Relaxed)));
        let stream = self.open.add(|registration| {
            Mutex::new(Stream {
                body,
                reading,
                _registration: registration,
            })
        });
        let all = Arc::clone(self);
        Body::new(Tracked { all, stream })
    }

    pub(crate) fn note_compacted(&self, revision: u64) {
        self.compacted.store(revision, Relaxed);
    }

    /// Frees what slow streams hold, which can take long. Their clients get a reset when they read
    /// again. Returns how many there were.
    pub(crate) fn end(&self, now: Instant, are_others_refused: bool) -> usize {
        let compacted = self.compacted.load(Relaxed);
        let open = self.open.list();
        let take_body = |stream: Arc<Mutex<Stream>>| {
            // A stream that is being polled is not waiting for its client.
            let mut stream = stream.try_lock().ok()?;
            (stream.reading).take_if(|it| it.is_too_slow(now, compacted, are_others_refused))?;
            let reset = Err::<Bytes, _>("this stream is read too slowly");
            let reset = Body::from_stream(futures_util::stream::iter([reset]));
            Some(std::mem::replace(&mut stream.body, reset))
        };
        open.into_iter().filter_map(take_body).map(drop).count()
    }
}

struct Tracked {
    all: Arc<SlowStreams>,
    stream: Arc<Mutex<Stream>>,
}

impl HttpBody for Tracked {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let mut stream = lock(&self.stream);
        let polled = Pin::new(&mut stream.body).poll_frame(cx);
        if let Some(reading) = &mut stream.reading {
            let compacted = self.all.compacted.load(Relaxed);
            reading.note_poll(Instant::now(), polled.is_ready(), compacted);
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        lock(&self.stream).body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        lock(&self.stream).body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt, stream};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_slow_reader_is_ended_only_if_it_costs_others_and_an_idle_one_never() {
        let mut now = Instant::now();
        let mut reading = Reading::new(now, 5);
        for _ in 0..60 {
            now += SECOND;
            reading.note_poll(now, true, 5);
        }
        assert!(!reading.is_too_slow(now + SECOND, 5, false));
        assert!(reading.is_too_slow(now + SECOND, 5, true));
        assert!(reading.is_too_slow(now + SECOND, 6, false));
        assert!(reading.is_too_slow(now + LAG_MAX, 5, false));
        reading.note_poll(now, false, 6);
        now += 60 * SECOND;
        assert!(!reading.is_too_slow(now, 6, true));
        reading.note_poll(now, true, 6);
        assert!(!reading.is_too_slow(now + SECOND, 7, true));
    }

    #[test]
    fn a_stalled_stream_frees_its_data_unpolled_and_then_fails_once() {
        let (all, data) = (Arc::<SlowStreams>::default(), Bytes::from(vec![1; 10]));
        let body = Body::from_stream(stream::repeat(data.clone()).map(Ok::<_, axum::Error>));
        let mut stalled = all.track(body).into_data_stream();
        let idle = Body::from_stream(stream::pending::<Result<Bytes, axum::Error>>());
        let mut idle = all.track(idle).into_data_stream();
        assert!(idle.next().now_or_never().is_none());
        assert!(matches!(stalled.next().now_or_never(), Some(Some(Ok(_)))));
        let later = Instant::now() + LAG_MAX;
        assert_eq!([all.end(later, false), all.end(later, false)], [1, 0]);
        assert!(data.is_unique());
        assert!(matches!(stalled.next().now_or_never(), Some(Some(Err(_)))));
        assert!(matches!(stalled.next().now_or_never(), Some(None)));
        drop((stalled, idle));
        assert!(all.open.list().is_empty());
    }
}
