//! Runs the watches of the key space: one task dispatches published changes, and each stream takes
//! its own.
//!
//! It locks the watches and wakes their streams. The replica crate's [`KvWatches`] decides which
//! watch gets what, so that the simulator can run that, too.

pub(crate) mod reader;

use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use quorate_replica::admission::Work;
use quorate_replica::{KvStreamId, KvWatchLimits, KvWatchRefusal, KvWatchSpec, KvWatches};
use quorate_types::Principal;
use tokio::sync::Notify;

use self::reader::KvReader;
use crate::admission::Admission;
use crate::context::CallContext;
use crate::http::pacer::yield_to_ready;
use crate::lock;
use crate::metrics::Metrics;
use crate::publish::{Publisher, Version};
use crate::tasks;

/// After a piece that took this long, dispatching leaves the thread to others for as long.
const LONG_PIECE: Duration = Duration::from_millis(10);

/// The time slice for removing a closed stream's watches, during which keep-alives wait. It is a
/// time and not a count, because removing one watch on a very long key takes milliseconds.
const CLOSING_TIME: Duration = Duration::from_micros(200);

/// Narrow watches stay synced even at full memory, where they could not catch up.
const ROOM_BYTES_MIN: usize = 8 << 20;

/// How often dispatch runs while no watch stream is open. It must still run, to free the version
/// that is kept from before a compaction.
const UNWATCHED_INTERVAL: Duration = Duration::from_millis(100);

type Watches = KvWatches<Arc<Notify>>;

pub(crate) struct KvHub {
    watches: Mutex<Watches>,
    /// Closed streams take turns, so that their pieces do not add up.
    closing: tokio::sync::Mutex<()>,
    /// Notified when a stream is opened.
    opened: Notify,
    admission: Arc<Admission>,
    publisher: Arc<Publisher>,
    metrics: Arc<Metrics>,
    progress_interval: Duration,
}

/// A lock guard that updates the metrics when it is dropped.
struct Held<'a> {
    watches: MutexGuard<'a, Watches>,
    metrics: &'a Metrics,
}

impl Deref for Held<'_> {
    type Target = Watches;

    fn deref(&self) -> &Watches {
        &self.watches
    }
}

impl DerefMut for Held<'_> {
    fn deref_mut(&mut self) -> &mut Watches {
        &mut self.watches
    }
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        let stats = self.watches.stats();
        self.metrics.kv_watch_streams.set(stats.streams as f64);
        self.metrics.kv_watches.set(stats.watches as f64);
        self.metrics.kv_watches_behind.set(stats.behind as f64);
        self.metrics
            .kv_watch_queued_events
            .set(stats.queued_events as f64);
        self.metrics
            .kv_watch_queued_bytes
            .set(stats.queued_bytes as f64);
    }
}

impl KvHub {
    pub(crate) fn new(
        admission: Arc<Admission>,
        publisher: Arc<Publisher>,
        metrics: Arc<Metrics>,
        progress_interval: Duration,
    ) -> Arc<Self> {
        let revision = publisher.version().state.kv().revision();
        Arc::new(Self {
            watches: Mutex::new(KvWatches::new(revision, KvWatchLimits::default())),
            closing: tokio::sync::Mutex::default(),
            opened: Notify::new(),
            admission,
            publisher,
            metrics,
            progress_interval,
        })
    }

    /// How often watches that ask for it are told their progress.
    pub(crate) fn progress_interval(&self) -> Duration {
        self.progress_interval
    }

    fn lock(&self) -> Held<'_> {
        Held {
            watches: lock(&self.watches),
            metrics: &self.metrics,
        }
    }

    /// Removes some of a stream's watches. Returns whether the stream is gone.
    fn close_in_part(&self, id: KvStreamId) -> bool {
        let (mut watches, began) = (self.lock(), Instant::now());
        while !watches.close_in_part(id, 1) {
            if began.elapsed() > CLOSING_TIME {
                return false;
            }
        }
        true
    }

    async fn finish_closing(self: Arc<Self>, id: KvStreamId) {
        loop {
            let (_turn, began) = (self.closing.lock().await, Instant::now());
            if self.close_in_part(id) {
                return;
            }
            match began.elapsed() {
                time if time > 5 * CLOSING_TIME => tokio::time::sleep(time).await,
                _ => yield_to_ready().await,
            }
        }
    }

    fn newest(&self) -> u64 {
        self.publisher.version().state.kv().revision()
    }

    /// Dispatches published changes until the task is dropped. Run it once.
    pub(crate) async fn dispatch_forever(self: Arc<Self>) {
        let mut changes = self.publisher.changes();
        let mut woken = Vec::new();
        loop {
            changes.borrow_and_update();
            let newest = self.publisher.version();
            if let Some(older) = self.publisher.take_before_compaction() {
                self.dispatch_through(older, &mut woken).await;
            }
            self.dispatch_through(newest, &mut woken).await;
            // Otherwise each write would wake the network thread of every server, for nothing.
            if self.lock().stats().streams == 0 {
                let _ = tokio::time::timeout(UNWATCHED_INTERVAL, self.opened.notified()).await;
            }
            changes.changed().await.expect("self holds the publisher");
        }
    }

    /// Dispatches at least the changes of `version`.
    async fn dispatch_through(&self, mut version: Arc<Version>, woken: &mut Vec<Arc<Notify>>) {
        loop {
            let (newest, began) = (self.publisher.version(), Instant::now());
            let more = {
                let mut watches = self.lock();
                // The newest version has the earlier changes too, unless a compaction has
                // overtaken dispatch. That would cancel all watches, so finish the older one.
                if newest.state.kv().own_compacted() <= watches.dispatched() + 1 {
                    self.release(std::mem::replace(&mut version, newest));
                }
                let room = self.admission.memory.ledger().room(Work::Events);
                watches.note_room(room.max(ROOM_BYTES_MIN));
                watches.dispatch(version.state.kv(), woken)
            };
            for waker in woken.drain(..) {
                waker.notify_one();
            }
            if began.elapsed() > LONG_PIECE {
                tokio::time::sleep(began.elapsed()).await;
            }
            if !more {
                break;
            }
            yield_to_ready().await;
        }
        self.release(version);
    }

    /// Drops a version. After a compaction nobody else may hold its history, and freeing that on
    /// the network thread would delay keep-alives.
    fn release(&self, version: Arc<Version>) {
        let compacted = |it: &Version| it.state.kv().own_compacted();
        if compacted(&version) < compacted(&self.publisher.version()) {
            tasks::spawn_blocking(|| drop(version));
        }
    }

    /// Opens a stream of watches: one end for requests, one for events and answers.
    pub(crate) fn open(
        self: &Arc<Self>,
        context: &CallContext,
        user: Principal,
    ) -> (Arc<KvStream>, KvReader) {
        let wake = Arc::new(Notify::new());
        let id = {
            let mut watches = self.lock();
            // Dispatch lags while no stream is open. Catch up, or a watch from a compacted revision
            // would get events instead of being cancelled.
            if watches.stats().streams == 0 {
                watches.dispatch(self.publisher.version().state.kv(), &mut Vec::new());
            }
            watches.open(Arc::clone(&wake))
        };
        self.opened.notify_one();
        let stream = Arc::new(KvStream {
            hub: Arc::clone(self),
            id,
            wake,
            room: Notify::new(),
        });
        let reader = KvReader::new(Arc::clone(&stream), context, user);
        (stream, reader)
    }
}

/// The requesting end of a stream, which closes when both ends are dropped.
pub(crate) struct KvStream {
    hub: Arc<KvHub>,
    id: KvStreamId,
    wake: Arc<Notify>,
    room: Notify,
}

impl KvStream {
    fn with(&self, change: impl FnOnce(&mut Watches, u64)) {
        // Read the newest revision under the lock, so that it is not behind the dispatched changes.
        let mut watches = self.hub.lock();
        let newest = self.hub.newest();
        change(&mut watches, newest);
        drop(watches);
        self.wake.notify_one();
    }

    /// Creates a watch. All answers arrive at the other end.
    pub(crate) fn create(&self, spec: &KvWatchSpec) {
        self.with(|watches, newest| watches.create(self.id, spec, newest));
    }

    /// Reports that a watch was not created.
    pub(crate) fn refuse(&self, why: KvWatchRefusal) {
        self.with(|watches, newest| watches.refuse(self.id, why, newest));
    }

    pub(crate) fn cancel(&self, id: i64) {
        self.with(|watches, newest| watches.cancel(self.id, id, newest));
    }

    pub(crate) fn ask_progress(&self) {
        self.with(|watches, newest| watches.ask_progress(self.id, newest));
    }

    /// Sends the periodic progress.
    pub(crate) fn tick_progress(&self) {
        self.with(|watches, _| watches.tick_progress(self.id));
    }

    pub(crate) fn watch_count(&self) -> usize {
        self.hub.lock().watch_count(self.id)
    }

    /// Waits until the other end has taken enough answers.
    pub(crate) async fn room(&self) {
        while !self.hub.lock().has_room(self.id) {
            self.room.notified().await;
        }
    }
}

impl Drop for KvStream {
    fn drop(&mut self) {
        if self.hub.close_in_part(self.id) {
            return;
        }
        // Without a runtime, the server has stopped.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else {
            return;
        };
        tasks::spawn_on(&runtime, Arc::clone(&self.hub).finish_closing(self.id));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_coord::Command;
    use quorate_coord::kv::{DeleteRange, KeyRange, KvOp};
    use quorate_replica::KvNotice;

    use super::*;
    use crate::admission::memory::Memory;
    use crate::admission::read_ahead::ReadAhead;
    use crate::publish::space::{Space, put};
    use quorate_replica::admission::Budget;

    fn range(key: &str, end: &str) -> KeyRange {
        KeyRange {
            key: key.into(),
            range_end: end.into(),
        }
    }

    /// A hub whose history is so long that catching up takes twenty scans.
    fn start() -> (Space, Arc<KvHub>) {
        let mut space = Space::default();
        for n in 0..20 * KvWatchLimits::default().piece_changes_max {
            space.apply(put(&format!("bulk/{n}"), ""));
        }
        space.publish(false);
        let metrics = Arc::new(Metrics::new("1"));
        let memory = Arc::new(Memory::with_limit(Some(1 << 30)));
        let admission = Admission::new(Arc::clone(&metrics), memory);
        let publisher = Arc::clone(&space.publisher);
        let hub = KvHub::new(Arc::new(admission), publisher, metrics, Duration::MAX);
        (space, hub)
    }

    fn delete_bulk(space: &mut Space) {
        let op = KvOp::DeleteRange(DeleteRange {
            range: range("bulk/", "bulk0"),
            prev_kv: false,
        });
        space.apply(Command::Kv { caller: None, op });
        space.publish(false);
    }

    #[tokio::test]
    async fn without_room_a_narrow_watch_catches_up_and_wide_ones_wait() {
        let (mut space, hub) = start();
        delete_bulk(&mut space);
        let deletion = i64::try_from(hub.newest()).unwrap();
        space.put("lock", "");
        hub.lock()
            .dispatch(hub.publisher.version().state.kv(), &mut Vec::new());
        let hold = |bytes| ReadAhead::new(&hub.admission, None, Budget::LargeRevisions).hold(bytes);
        let full = Vec::from_iter([1 << 20, 2 << 20].repeat(1_000).into_iter().flat_map(hold));
        let first_events = |range, start_revision| {
            let (stream, mut reader) = hub.open(&CallContext::NONE, crate::tls::anonymous());
            stream.create(&KvWatchSpec {
                range,
                start_revision,
                ..KvWatchSpec::default()
            });
            tokio::spawn(tokio::time::timeout(Duration::from_secs(60), async move {
                reader.next().await;
                match &reader.next().await[..] {
                    [KvNotice::Events { events, .. }] => events[0].change.mod_revision() as i64,
                    other => panic!("{other:?}"),
                }
            }))
        };
        let wide = [2, deletion].map(|it| (it, first_events(range("bulk/", "bulk0"), it)));
        let narrow = first_events(range("lock", ""), 1);
        assert_eq!(narrow.await.unwrap(), Ok(deletion + 1));
        assert!(wide.iter().all(|(_, it)| !it.is_finished()));
        drop(full);
        for (revision, watch) in wide {
            assert_eq!(watch.await.unwrap(), Ok(revision));
        }
    }

    #[tokio::test]
    async fn a_compaction_before_dispatch_has_woken_cancels_no_synced_watch() {
        let (mut space, hub) = start();
        let (stream, mut reader) = hub.open(&CallContext::NONE, crate::tls::anonymous());
        stream.create(&KvWatchSpec {
            range: range("lock", ""),
            ..KvWatchSpec::default()
        });
        reader.next().await;
        space.put("lock", "");
        space.put("other", "");
        space.compact(hub.newest().try_into().unwrap());
        tokio::spawn(Arc::clone(&hub).dispatch_forever());
        let notices = reader.next().await;
        assert!(
            matches!(notices[..], [KvNotice::Events { .. }]),
            "{notices:?}"
        );
        assert!(hub.publisher.take_before_compaction().is_none());
    }

    #[tokio::test]
    async fn a_compaction_during_a_long_revision_cancels_no_synced_watch() {
        let (mut space, hub) = start();
        let (stream, mut reader) = hub.open(&CallContext::NONE, crate::tls::anonymous());
        stream.create(&KvWatchSpec {
            range: range("lock", ""),
            ..KvWatchSpec::default()
        });
        assert!(matches!(
            reader.next().await[..],
            [KvNotice::Created { .. }]
        ));

        delete_bulk(&mut space);
        let deletion = hub.newest();
        let mut dispatching = Box::pin(Arc::clone(&hub).dispatch_forever());
        assert!((&mut dispatching).now_or_never().is_none());
        assert!(hub.lock().dispatched() < deletion);
        space.put("lock", "");
        space.compact(hub.newest().try_into().unwrap());
        tokio::spawn(dispatching);
        let notices = reader.next().await;
        assert!(
            matches!(notices[..], [KvNotice::Events { .. }]),
            "{notices:?}"
        );
    }
}
