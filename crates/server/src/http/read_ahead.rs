//! Bounds the memory of the requests that wait on streams (docs/guides/overload.md#memory).
//!
//! `h2` takes about 300 bytes for each unread frame, however small, and keeps that memory until the
//! connection ends. It does not say how many frames wait, so each stream reads ahead to count them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};

use axum::body::Body;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::limits::STREAM_WINDOW_BYTES;
use crate::admission::Admission;

const FRAME_BYTES: usize = 320;
/// A connection's peak is recorded in steps of this many frames.
const STEP: usize = 64;

/// The peaks of all connections of a port.
pub(super) struct Peaks {
    admission: Arc<Admission>,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    /// By peak and serial number: the token that closes each connection.
    connections: BTreeMap<(usize, u64), CancellationToken>,
    /// The sum of their peaks.
    frames: usize,
}

impl Table {
    fn remove(&mut self, (peak, serial): (usize, u64)) {
        if self.connections.remove(&(peak, serial)).is_some() {
            self.frames -= peak;
        }
    }

    /// Closes the connections with the highest peaks, until the others fit.
    fn shed(&mut self, frames_max: usize) {
        while self.frames > frames_max
            && let Some(((peak, _), closing)) = self.connections.pop_last()
        {
            self.frames -= peak;
            closing.cancel();
        }
    }
}

impl Peaks {
    pub(super) fn new(admission: Arc<Admission>) -> Arc<Self> {
        let table = Mutex::default();
        Arc::new(Self { admission, table })
    }

    fn lock(&self) -> MutexGuard<'_, Table> {
        self.table.lock().expect("no holder of this lock panics")
    }

    /// Begins to count for the connection with this serial number.
    pub(super) fn open(self: &Arc<Self>, serial: u64) -> Arc<ReadAhead> {
        Arc::new(ReadAhead {
            peaks: Arc::clone(self),
            serial,
            frames: AtomicUsize::new(0),
            peak: AtomicUsize::new(0),
            exceeded: CancellationToken::new(),
        })
    }
}

/// The waiting frames of one connection's streams.
pub(super) struct ReadAhead {
    peaks: Arc<Peaks>,
    serial: u64,
    frames: AtomicUsize,
    /// Changed only under the table's lock.
    peak: AtomicUsize,
    /// Cancelled when the connection has to close.
    pub(super) exceeded: CancellationToken,
}

/// Counts frames as waiting, until this is dropped.
struct Waiting(Arc<ReadAhead>, usize);

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.frames.fetch_sub(self.1, Relaxed);
    }
}

type Frame = Result<(Bytes, Waiting, OwnedSemaphorePermit), axum::Error>;

impl ReadAhead {
    /// Passes on a stream's requests.
    pub(super) fn wrap(self: &Arc<Self>, body: Body) -> Body {
        let (sender, frames) = mpsc::unbounded_channel();
        let reading = Arc::clone(self).read(body.into_data_stream(), sender);
        let reading = AbortOnDropHandle::new(tokio::spawn(reading));
        Body::from_stream(stream::unfold(
            (frames, reading),
            async |(mut frames, reading)| {
                let data = frames.recv().await?.map(|(data, ..)| data);
                Some((data, (frames, reading)))
            },
        ))
    }

    /// Reads at most one window ahead, so that flow control still slows the client down.
    async fn read(
        self: Arc<Self>,
        mut body: impl Stream<Item = Result<Bytes, axum::Error>> + Unpin,
        sender: mpsc::UnboundedSender<Frame>,
    ) {
        let room = Arc::new(Semaphore::new(STREAM_WINDOW_BYTES as usize));
        while let Some(data) = body.next().await {
            let data = match data {
                Ok(data) => data,
                Err(error) => return drop(sender.send(Err(error))),
            };
            let size = data.len().clamp(1, STREAM_WINDOW_BYTES as usize) as u32;
            let permit = if let Ok(permit) = Arc::clone(&room).try_acquire_many_owned(size) {
                permit
            } else {
                // Each waiting frame refers to `room`. As many again can arrive in `h2`'s window.
                let _unseen = self.count(Arc::strong_count(&room));
                let permit = Arc::clone(&room).acquire_many_owned(size).await;
                permit.expect("it is never closed")
            };
            if sender.send(Ok((data, self.count(1), permit))).is_err() {
                return;
            }
        }
    }

    fn count(self: &Arc<Self>, more: usize) -> Waiting {
        let frames = self.frames.fetch_add(more, Relaxed) + more;
        if frames >= self.peak.load(Relaxed) + STEP {
            self.raise_peak(frames);
        }
        Waiting(Arc::clone(self), more)
    }

    fn raise_peak(&self, frames: usize) {
        let mut table = self.peaks.lock();
        let before = self.peak.fetch_max(frames, Relaxed);
        if before < frames && !self.exceeded.is_cancelled() {
            table.remove((before, self.serial));
            (table.connections).insert((frames, self.serial), self.exceeded.clone());
            table.frames += frames;
            table.shed(self.peaks.admission.read_ahead_budget() / FRAME_BYTES);
        }
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        (self.peaks.lock()).remove((self.peak.load(Relaxed), self.serial));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::memory::Memory;
    use crate::metrics::Metrics;

    /// With a budget of this many frames.
    fn peaks(frames: usize) -> Arc<Peaks> {
        let memory = Memory::with_limit(Some((8 * frames * FRAME_BYTES) as u64));
        let metrics = Arc::new(Metrics::new("1"));
        Peaks::new(Arc::new(Admission::new(metrics, Arc::new(memory))))
    }

    #[test]
    fn the_connection_with_the_highest_peak_is_closed_although_another_grows() {
        let peaks = peaks(1_000);
        let [flood, quiet] = [1, 2].map(|serial| peaks.open(serial));
        drop((flood.count(800), quiet.count(200)));
        assert!(!flood.exceeded.is_cancelled());
        drop(quiet.count(300));
        assert!(flood.exceeded.is_cancelled() && !quiet.exceeded.is_cancelled());
        drop(flood.count(900));
        assert_eq!(peaks.lock().frames, 300);
        drop((flood, quiet));
        assert_eq!(peaks.lock().frames, 0);
    }

    #[tokio::test]
    async fn a_stream_arrives_whole_and_counts_at_most_two_windows() {
        let connection = peaks(1 << 20).open(1);
        let frames = (0..100_000_u128).map(|it| Bytes::from(it.to_be_bytes().to_vec()));
        let sent = Vec::from_iter(frames.clone()).concat();
        let body = Body::from_stream(stream::iter(frames.map(Ok::<_, axum::Error>)));
        let received = axum::body::to_bytes(connection.wrap(body), usize::MAX).await;
        assert!(received.unwrap() == sent);
        assert_eq!(connection.peak.load(Relaxed) / 1_000, 32);
        assert_eq!(connection.frames.load(Relaxed), 0);
    }
}
