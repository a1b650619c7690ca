//! Bounds the memory of the requests that wait on streams, and of unread answers to vital calls
//! (docs/guides/overload.md#memory).
//!
//! `h2` takes about 300 bytes for each unread frame, however small, and keeps that memory until the
//! connection ends. It does not say how many frames wait, so each stream reads ahead to count them.
//! A connection thus *holds* its peak of frames, and the data of those that still wait.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};

use axum::body::Body;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http_body_util::BodyExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::limits::STREAM_WINDOW_BYTES;
use crate::admission::{Admission, LARGE_BYTES};

const FRAME_BYTES: usize = 320;
/// A connection updates the ledger, which takes a lock, only when its use has changed this much.
const STEP_BYTES: usize = 20 << 10;

/// What all connections of a port hold.
pub(super) struct Ledger {
    admission: Arc<Admission>,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    /// By the bytes held and serial number: the token that closes each connection.
    connections: BTreeMap<(usize, u64), CancellationToken>,
    /// The sum of those bytes.
    bytes: usize,
}

impl Table {
    fn remove(&mut self, (bytes, serial): (usize, u64)) {
        if self.connections.remove(&(bytes, serial)).is_some() {
            self.bytes -= bytes;
        }
    }

    /// Closes the connections that hold the most, until the others fit.
    fn shed(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max
            && let Some(((bytes, _), closing)) = self.connections.pop_last()
        {
            self.bytes -= bytes;
            closing.cancel();
        }
    }
}

impl Ledger {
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
            ledger: Arc::clone(self),
            serial,
            frames: AtomicUsize::new(0),
            peak: AtomicUsize::new(0),
            data_bytes: AtomicUsize::new(0),
            recorded_bytes: AtomicUsize::new(0),
            exceeded: CancellationToken::new(),
        })
    }
}

/// The waiting frames of one connection's streams.
pub(super) struct ReadAhead {
    ledger: Arc<Ledger>,
    serial: u64,
    frames: AtomicUsize,
    peak: AtomicUsize,
    data_bytes: AtomicUsize,
    /// Its entry in the table, changed only under the table's lock.
    recorded_bytes: AtomicUsize,
    /// Cancelled when the connection has to close.
    pub(super) exceeded: CancellationToken,
}

/// Counts frames as waiting, until this is dropped.
struct Waiting {
    connection: Arc<ReadAhead>,
    frames: usize,
    data_bytes: usize,
}

impl Waiting {
    fn grow_to(&mut self, data_bytes: usize) {
        let more = data_bytes - std::mem::replace(&mut self.data_bytes, data_bytes);
        self.connection.data_bytes.fetch_add(more, Relaxed);
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.connection.frames.fetch_sub(self.frames, Relaxed);
        (self.connection.data_bytes).fetch_sub(self.data_bytes, Relaxed);
        self.connection.record();
    }
}

/// An answer, which waits until `h2` has sent and dropped it.
struct Unsent {
    data: Bytes,
    _waiting: Waiting,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

type Frame = Result<(Bytes, Waiting, OwnedSemaphorePermit), axum::Error>;

impl ReadAhead {
    /// Large requests leave a connection with buffers that only its end frees.
    pub(super) fn close_if_memory_is_full(&self) {
        if self.ledger.admission.is_full() {
            self.exceeded.cancel();
        }
    }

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

    /// Passes on a call's answers, and counts those that wait for the client. The largest counts
    /// until the call ends, because the encoder keeps its buffer.
    pub(super) fn count_answers(self: Arc<Self>, body: Body) -> Body {
        let mut buffer = self.count(0, 0);
        Body::new(body.map_frame(move |frame| {
            frame.map_data(|data| {
                let is_largest = data.len() > buffer.data_bytes.max(LARGE_BYTES);
                if is_largest {
                    buffer.grow_to(data.len());
                }
                let _waiting = self.count(1, if is_largest { 0 } else { data.len() });
                Bytes::from_owner(Unsent { data, _waiting })
            })
        }))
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
                let _unseen = self.count(Arc::strong_count(&room), STREAM_WINDOW_BYTES as usize);
                let permit = Arc::clone(&room).acquire_many_owned(size).await;
                permit.expect("it is never closed")
            };
            let waiting = self.count(1, data.len());
            if sender.send(Ok((data, waiting, permit))).is_err() {
                return;
            }
        }
    }

    fn count(self: &Arc<Self>, frames: usize, data_bytes: usize) -> Waiting {
        let total = self.frames.fetch_add(frames, Relaxed) + frames;
        self.peak.fetch_max(total, Relaxed);
        self.data_bytes.fetch_add(data_bytes, Relaxed);
        self.record();
        let connection = Arc::clone(self);
        Waiting {
            connection,
            frames,
            data_bytes,
        }
    }

    fn record(&self) {
        let held = self.peak.load(Relaxed) * FRAME_BYTES + self.data_bytes.load(Relaxed);
        if held.abs_diff(self.recorded_bytes.load(Relaxed)) < STEP_BYTES {
            return;
        }
        let mut table = self.ledger.lock();
        table.remove((self.recorded_bytes.swap(held, Relaxed), self.serial));
        if !self.exceeded.is_cancelled() {
            (table.connections).insert((held, self.serial), self.exceeded.clone());
            table.bytes += held;
            table.shed(self.ledger.admission.read_ahead_budget());
        }
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        (self.ledger.lock()).remove((self.recorded_bytes.load(Relaxed), self.serial));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::memory::Memory;
    use crate::metrics::Metrics;

    /// With a budget of this many frames.
    fn ledger(frames: usize) -> Arc<Ledger> {
        let memory = Memory::with_limit(Some((8 * frames * FRAME_BYTES) as u64));
        let metrics = Arc::new(Metrics::new("1"));
        Ledger::new(Arc::new(Admission::new(metrics, Arc::new(memory))))
    }

    #[test]
    fn the_connection_with_the_highest_peak_is_closed_although_another_grows() {
        let ledger = ledger(1_000);
        let [flood, quiet] = [1, 2].map(|serial| ledger.open(serial));
        drop((flood.count(800, 0), quiet.count(200, 0)));
        assert!(!flood.exceeded.is_cancelled());
        drop(quiet.count(300, 0));
        assert!(flood.exceeded.is_cancelled() && !quiet.exceeded.is_cancelled());
        drop(flood.count(900, 0));
        assert_eq!(ledger.lock().bytes, 300 * FRAME_BYTES);
        drop((flood, quiet));
        assert_eq!(ledger.lock().bytes, 0);
    }

    #[test]
    fn data_counts_while_it_waits() {
        let connection = ledger(1_000).open(1);
        (0..10).for_each(|_| drop(connection.count(1, 200_000)));
        assert!(!connection.exceeded.is_cancelled());
        let _waiting = [(); 2].map(|()| connection.count(1, 200_000));
        assert!(connection.exceeded.is_cancelled());
    }

    #[tokio::test]
    async fn the_largest_answer_counts_until_its_call_ends() {
        let connection = ledger(1 << 20).open(1);
        let answers =
            [100_000, 300_000, 200_000, 10].map(|size| Ok::<_, axum::Error>(vec![0; size]));
        let body = Body::from_stream(stream::iter(answers));
        let mut body = Arc::clone(&connection).count_answers(body);
        while body.frame().await.is_some() {}
        assert_eq!(connection.data_bytes.load(Relaxed), 300_000);
        drop(body);
        assert_eq!(connection.data_bytes.load(Relaxed), 0);
    }

    #[tokio::test]
    async fn a_stream_arrives_whole_and_counts_at_most_two_windows() {
        let connection = ledger(1 << 20).open(1);
        let frames = (0..100_000_u128).map(|it| Bytes::from(it.to_be_bytes().to_vec()));
        let sent = Vec::from_iter(frames.clone()).concat();
        let body = Body::from_stream(stream::iter(frames.map(Ok::<_, axum::Error>)));
        let received = axum::body::to_bytes(connection.wrap(body), usize::MAX).await;
        assert!(received.unwrap() == sent);
        assert_eq!(connection.peak.load(Relaxed) / 1_000, 32);
        assert_eq!(connection.frames.load(Relaxed), 0);
    }
}
