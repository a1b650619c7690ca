//! Watches of the key space: which watch receives which change, and when. No I/O, threads or
//! messages of an API.
//!
//! To serve a stream, [`open`](KvWatches::open) it, and call [`take`](KvWatches::take) once now and
//! whenever it is woken. [`dispatch`](KvWatches::dispatch) each published version: that queues its
//! changes for *synced* watches, and says which streams to wake.
//!
//! A watch is *behind* if it was created in the past, or its stream's queue was full. It catches up
//! in bounded pieces by [`KvCatchUp::scan`], without a lock, so a slow stream costs others nothing
//! and never holds an old version. Changes are not copied for this: each version has its change
//! log, and a watch is little more than its next revision
//! (docs/internals/key-space.md#the-change-log).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_coord::kv::{Blob, KeyRange, KeyValue, KvChange, KvStore};

mod behind;
mod catch_up;
mod index;
mod long;
mod notice;
mod piece;
mod stream;
#[cfg(test)]
mod tests;

pub use catch_up::{KvCatchUp, KvCaught};
use index::{End, Index, Keys};
use long::LongRevision;
pub use notice::{
    KvEvent, KvNotice, KvWatchLimits, KvWatchRefusal, KvWatchSpec, KvWatchStats, NO_WATCH_ID,
};
use piece::{Piece, Reader};
use stream::Stream;

/// The old events that each watch gets in one piece. Streams do not share them, and keep them until
/// their client reads.
const CATCH_UP_BYTES: usize = 128 << 10;
/// The notices that a stream may queue for each watch, however little memory is left.
const ASSURED_NOTICES: usize = 4;

/// What watches read of one version of the key space.
pub trait KvLog {
    /// The newest revision.
    fn revision(&self) -> u64;
    /// The last compaction's revision. Its own changes are still there, as in etcd.
    fn compacted(&self) -> u64;
    /// The same for watches that include Quorate's own keys, whose history may begin later.
    fn own_compacted(&self) -> u64 {
        self.compacted()
    }
    /// The changes from a revision on, in order. Not before [`compacted`](Self::compacted).
    fn changes(&self, from: u64) -> impl Iterator<Item = &KvChange>;
    /// One revision's changes after the first `skipped`, which cost nothing. Not before
    /// [`own_compacted`](Self::own_compacted).
    fn changes_of(&self, revision: u64, skipped: usize) -> impl Iterator<Item = &KvChange>;
    /// A key at a revision; `None` if that was compacted.
    fn at(&self, key: &[u8], revision: u64) -> Option<KeyValue>;
}

impl KvLog for KvStore {
    fn revision(&self) -> u64 {
        self.revision()
    }

    fn compacted(&self) -> u64 {
        self.compacted()
    }

    fn own_compacted(&self) -> u64 {
        self.own_compacted()
    }

    fn changes(&self, from: u64) -> impl Iterator<Item = &KvChange> {
        self.changes(from)
    }

    fn changes_of(&self, revision: u64, skipped: usize) -> impl Iterator<Item = &KvChange> {
        self.changes_of(revision, skipped)
    }

    fn at(&self, key: &[u8], revision: u64) -> Option<KeyValue> {
        self.get_at(key, revision)
    }
}

/// A stream of watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KvStreamId(u64);

/// A watch of any stream. Never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WatchKey(u64);

/// Decides which changes a watch receives.
#[derive(Clone, Debug)]
struct Filter {
    /// Earlier changes were sent already, or are before the start.
    next_revision: u64,
    prev_kv: bool,
    no_put: bool,
    no_delete: bool,
}

impl Filter {
    fn wants(&self, change: &KvChange) -> bool {
        change.mod_revision() >= self.next_revision
            && !match change {
                KvChange::Put(_) => self.no_put,
                KvChange::Delete { .. } => self.no_delete,
            }
    }
}

#[derive(Debug)]
struct Watch {
    stream: KvStreamId,
    id: i64,
    keys: Keys,
    filter: Filter,
    synced: bool,
    progress: bool,
    fragment: bool,
    /// No event since periodic progress was last due.
    quiet: bool,
}

/// The watches of one server. `W` wakes the task that serves a stream.
///
/// # Invariants
/// - `index` holds exactly the synced watches, and `behind` of each stream its others.
/// - A synced watch has received or queued all its changes through `dispatched`. One that is behind
///   has received all before its next revision, which is at most `dispatched`. So no change is
///   skipped or repeated.
/// - Byte counts are the sums over the queues, and within the limits.
#[derive(Debug)]
pub struct KvWatches<W> {
    limits: KvWatchLimits,
    /// Synced watches have everything through this revision.
    dispatched: u64,
    /// Set while the revision after `dispatched` is read in slices.
    long: Option<LongRevision>,
    /// The limit for all queued events, and also for the events of one long revision.
    room_bytes: usize,
    streams: BTreeMap<KvStreamId, Stream<W>>,
    watches: BTreeMap<WatchKey, Watch>,
    index: Index,
    /// Streams whose request for progress is not answered yet.
    asking: BTreeSet<KvStreamId>,
    behind: usize,
    queued_events: usize,
    queued_bytes: usize,
    ids_given: u64,
}

/// What a stream has to send now.
#[derive(Debug, Default)]
pub struct KvTaken {
    /// The notices to send.
    pub notices: Vec<KvNotice>,
    /// If watches are behind: after sending the notices, scan the newest version with this, then
    /// call [`KvWatches::settle`].
    pub catch_up: Option<KvCatchUp>,
}

impl<W: Clone> KvWatches<W> {
    /// No watches yet. The newest version is at `revision`.
    #[must_use]
    pub fn new(revision: u64, limits: KvWatchLimits) -> Self {
        assert!(
            limits.piece_changes_max > 0 && limits.piece_watches_max > 0,
            "the limits of a piece of work are at least 1"
        );
        Self {
            limits,
            dispatched: revision,
            long: None,
            room_bytes: usize::MAX,
            streams: BTreeMap::new(),
            watches: BTreeMap::new(),
            index: Index::default(),
            asking: BTreeSet::new(),
            behind: 0,
            queued_events: 0,
            queued_bytes: 0,
            ids_given: 0,
        }
    }

    /// Notes the memory that is left. Watches fall behind rather than let the queues, or the
    /// events of a long revision, take more.
    pub fn note_room(&mut self, bytes: usize) {
        self.room_bytes = bytes;
    }

    /// The last revision that dispatch has begun to read. A watch that needs it cannot be synced.
    fn begun(&self) -> u64 {
        self.dispatched + u64::from(self.long.is_some())
    }

    fn draw_id(&mut self) -> u64 {
        self.ids_given += 1;
        self.ids_given
    }

    /// Opens a stream. Its task calls [`take`](Self::take) once now, and whenever it is woken.
    pub fn open(&mut self, waker: W) -> KvStreamId {
        let id = KvStreamId(self.draw_id());
        self.streams.insert(id, Stream::new(waker));
        id
    }

    /// Closes a stream and its watches.
    pub fn close(&mut self, id: KvStreamId) {
        let stream = self.streams.remove(&id).expect("a stream is closed once");
        self.queued_bytes -= stream.queued_bytes;
        self.queued_events -= stream.queued_events;
        self.behind -= stream.behind.len();
        self.asking.remove(&id);
        for key in stream.watches.into_values() {
            let watch = self.watches.remove(&key).expect("its stream names it");
            if watch.synced {
                self.index.remove(&watch.keys, key);
            }
        }
    }

    /// Like [`close`](Self::close), but removes at most `watches_max` watches. Call it again until
    /// it returns true.
    pub fn close_in_part(&mut self, id: KvStreamId, watches_max: usize) -> bool {
        let watches = &self.stream(id).watches;
        if watches.len() <= watches_max {
            self.close(id);
            return true;
        }
        for key in Vec::from_iter(watches.values().take(watches_max).copied()) {
            self.remove(key);
        }
        false
    }

    fn stream(&mut self, id: KvStreamId) -> &mut Stream<W> {
        self.streams
            .get_mut(&id)
            .expect("only an open stream is used")
    }

    /// Creates a watch, or refuses it. `newest` is the revision of the newest published version.
    pub fn create(&mut self, stream: KvStreamId, spec: &KvWatchSpec, newest: u64) {
        let Some(keys) = keys_of(&spec.range) else {
            return self.refuse(stream, KvWatchRefusal::EmptyRange, newest);
        };
        let begun = self.begun();
        let key = WatchKey(self.draw_id());
        let into = self.stream(stream);
        let Some(id) = into.choose_id(spec.id) else {
            return self.refuse(stream, KvWatchRefusal::DuplicateId, newest);
        };
        let next_revision = match u64::try_from(spec.start_revision) {
            Ok(0) => newest + 1,
            Ok(start) => start,
            Err(_) => 1,
        };
        let synced = next_revision > begun;
        into.watches.insert(id, key);
        if synced {
            self.index.insert(&keys, key);
        } else {
            into.behind.insert_quiet(key);
            self.behind += 1;
        }
        let watch = Watch {
            stream,
            id,
            keys,
            filter: Filter {
                next_revision,
                prev_kv: spec.prev_kv,
                no_put: spec.no_put,
                no_delete: spec.no_delete,
            },
            synced,
            progress: spec.progress,
            fragment: spec.fragment,
            quiet: true,
        };
        self.watches.insert(key, watch);
        self.stream(stream).answer(KvNotice::Created {
            id,
            revision: newest,
        });
    }

    /// Tells a stream that a watch was not created.
    pub fn refuse(&mut self, stream: KvStreamId, why: KvWatchRefusal, newest: u64) {
        self.stream(stream).answer(KvNotice::Refused {
            why,
            revision: newest,
        });
    }

    /// Cancels a watch. An unknown one is ignored, without an answer.
    pub fn cancel(&mut self, stream: KvStreamId, id: i64, newest: u64) {
        let Some(key) = self.stream(stream).watches.get(&id).copied() else {
            return;
        };
        self.stream(stream).behind.note_cancel(key);
        self.remove(key);
        self.stream(stream).answer(KvNotice::Canceled {
            id,
            revision: newest,
        });
        self.answer_progress(stream);
    }

    fn remove(&mut self, key: WatchKey) {
        let watch = self.watches.remove(&key).expect("its stream names it");
        let stream = self.stream(watch.stream);
        stream.watches.remove(&watch.id);
        if watch.synced {
            self.index.remove(&watch.keys, key);
        } else {
            stream.behind.remove(key);
            self.behind -= 1;
        }
    }

    /// Requests a progress notice. It comes once none of the stream's watches is behind and
    /// everything through `newest` was dispatched.
    pub fn ask_progress(&mut self, stream: KvStreamId, newest: u64) {
        self.stream(stream).asked = Some(newest);
        self.asking.insert(stream);
        self.answer_progress(stream);
    }

    fn answer_progress(&mut self, id: KvStreamId) -> bool {
        let revision = self.dispatched;
        let stream = self.stream(id);
        let due = stream.asked.is_some_and(|asked| asked <= revision) && stream.behind.is_empty();
        if due {
            stream.asked = None;
            stream.answer(KvNotice::Progress {
                id: NO_WATCH_ID,
                revision,
            });
            self.asking.remove(&id);
        }
        due
    }

    /// Sends periodic progress to the watches that asked for it, are synced, and had no event since
    /// the last time.
    pub fn tick_progress(&mut self, id: KvStreamId) {
        let revision = self.dispatched;
        let stream = self
            .streams
            .get_mut(&id)
            .expect("only an open stream is used");
        for key in stream.watches.values() {
            let watch = self.watches.get_mut(key).expect("its stream names it");
            if watch.progress && watch.synced && watch.quiet {
                let id = watch.id;
                stream.queue.push_back(KvNotice::Progress { id, revision });
            }
            watch.quiet = true;
        }
    }

    /// How many watches a stream has.
    #[must_use]
    pub fn watch_count(&self, stream: KvStreamId) -> usize {
        self.streams.get(&stream).map_or(0, |it| it.watches.len())
    }

    /// Whether to read further requests of a stream's client. This limits the answers that wait for
    /// it.
    #[must_use]
    pub fn has_room(&self, stream: KvStreamId) -> bool {
        self.streams
            .get(&stream)
            .is_none_or(|stream| stream.answers < stream::ANSWERS_MAX)
    }

    /// Queues the changes of a newer version for synced watches, one bounded piece at a time. Adds
    /// the streams to wake to `woken`. If it returns `true`, there is more: call it again with that
    /// version or a newer one.
    pub fn dispatch(&mut self, log: &impl KvLog, woken: &mut Vec<W>) -> bool {
        let newest = log.revision();
        if newest <= self.dispatched {
            return false;
        }
        if self.dispatched + 1 < log.own_compacted() {
            self.leap(log.own_compacted(), woken);
        }
        let through = match self.long.take() {
            _ if self.watches.is_empty() => newest,
            Some(long) => self.dispatch_slice(long, log, woken),
            None => self.dispatch_piece(log, woken),
        };
        self.dispatched = through;
        for id in Vec::from_iter(self.asking.iter().copied()) {
            if self.answer_progress(id) {
                self.wake(id, woken);
            }
        }
        through < newest
    }

    /// Delivers whole revisions. Returns the last one.
    fn dispatch_piece(&mut self, log: &impl KvLog, woken: &mut Vec<W>) -> u64 {
        let (from, limits) = (self.dispatched + 1, self.limits);
        let filter_of = |key| &self.watches[&key].filter;
        match Piece::read(Reader::Dispatch, log, from, limits, &self.index, filter_of) {
            Ok(Piece { found, through }) => {
                for (key, events) in found {
                    self.deliver(key, events, woken);
                }
                self.long = (through < from).then(LongRevision::default);
                through
            }
            Err(heaviest) => {
                for key in heaviest {
                    self.fall_behind(key, from, woken);
                }
                self.dispatched
            }
        }
    }

    /// Reads a slice of a long revision, and delivers the revision after the last one. Returns the
    /// last revision that is delivered.
    fn dispatch_slice(
        &mut self,
        mut long: LongRevision,
        log: &impl KvLog,
        woken: &mut Vec<W>,
    ) -> u64 {
        let revision = self.dispatched + 1;
        let filter_of = |key| &self.watches[&key].filter;
        let limits = KvWatchLimits {
            total_bytes_max: self.limits.total_bytes_max.min(self.room_bytes),
            ..self.limits
        };
        let slice = long.read(log, revision, limits, &self.index, filter_of);
        for key in slice.wide {
            self.fall_behind(key, revision, woken);
        }
        if !slice.is_last {
            self.long = Some(long);
            return self.dispatched;
        }
        for (key, events) in long.into_events() {
            if self.watches.contains_key(&key) {
                self.deliver(key, events, woken);
            }
        }
        revision
    }

    /// Skips changes that were compacted before they were dispatched, as after an installed
    /// snapshot. Watches that need them find out when they catch up.
    fn leap(&mut self, compacted: u64, woken: &mut Vec<W>) {
        let from = self.dispatched + 1;
        let lost: Vec<_> = self
            .watches
            .iter()
            .filter(|(_, watch)| watch.synced && watch.filter.next_revision < compacted)
            .map(|(key, _)| *key)
            .collect();
        for key in lost {
            self.fall_behind(key, from, woken);
        }
        (self.dispatched, self.long) = (compacted - 1, None);
    }

    /// Queues events. If the queue is full, the watch falls behind.
    fn deliver(&mut self, key: WatchKey, events: Vec<Arc<KvEvent>>, woken: &mut Vec<W>) {
        let first = events[0].change.mod_revision();
        let last = events[events.len() - 1].change.mod_revision();
        let bytes: usize = events.iter().map(|event| event.size_bytes()).sum();
        let watch = self.watches.get_mut(&key).expect("the index names it");
        let id = watch.stream;
        let stream = self.streams.get_mut(&id).expect("a watch has its stream");
        let full = stream.queued_bytes + bytes > self.limits.stream_bytes_max
            || self.queued_bytes + bytes > self.limits.total_bytes_max;
        let lacks_memory = self.queued_bytes + bytes > self.room_bytes
            && stream.queue.len() >= ASSURED_NOTICES * stream.watches.len();
        if full || lacks_memory {
            return self.fall_behind(key, first, woken);
        }
        watch.quiet = false;
        stream.queued_bytes += bytes;
        self.queued_bytes += bytes;
        stream.queued_events += events.len();
        self.queued_events += events.len();
        stream.queue.push_back(KvNotice::Events {
            id: watch.id,
            events,
            revision: last,
            fragment: watch.fragment,
        });
        self.wake(id, woken);
    }

    fn fall_behind(&mut self, key: WatchKey, next_revision: u64, woken: &mut Vec<W>) {
        let watch = self.watches.get_mut(&key).expect("the caller found it");
        assert!(watch.synced, "a watch falls behind once");
        watch.synced = false;
        watch.filter.next_revision = watch.filter.next_revision.max(next_revision);
        self.index.remove(&watch.keys, key);
        self.behind += 1;
        let id = watch.stream;
        self.stream(id).behind.insert_quiet(key);
        self.wake(id, woken);
    }

    fn wake(&mut self, id: KvStreamId, woken: &mut Vec<W>) {
        let stream = self.stream(id);
        if !std::mem::replace(&mut stream.awake, true) {
            woken.push(stream.waker.clone());
        }
    }

    /// Takes what waits for a stream. Send all of it, then settle and send its catch-up, before the
    /// next call.
    pub fn take(&mut self, id: KvStreamId) -> KvTaken {
        let limits = self.limits;
        let stream = self
            .streams
            .get_mut(&id)
            .expect("only an open stream is used");
        stream.awake = false;
        let notices = Vec::from(std::mem::take(&mut stream.queue));
        self.queued_bytes -= std::mem::take(&mut stream.queued_bytes);
        self.queued_events -= std::mem::take(&mut stream.queued_events);
        stream.answers = 0;
        let next_revision = |key: &WatchKey| self.watches[key].filter.next_revision;
        let watches: Vec<_> = stream
            .behind
            .next_group(limits.piece_watches_max, next_revision)
            .into_iter()
            .map(|key| {
                let watch = &self.watches[&key];
                (key, watch.keys.clone(), watch.filter.clone())
            })
            .collect();
        let piece_bytes_max = (limits.piece_bytes_max).min(CATCH_UP_BYTES * watches.len());
        let limits = KvWatchLimits {
            piece_bytes_max,
            ..limits
        };
        KvTaken {
            notices,
            catch_up: (!watches.is_empty()).then(|| KvCatchUp::new(id, limits, watches)),
        }
    }

    /// Records the result of a catch-up, and returns the notices to send. Watches that are no
    /// longer behind are dispatched to from now on.
    pub fn settle(&mut self, caught: KvCaught) -> Vec<KvNotice> {
        let KvCaught {
            stream,
            through,
            compacted,
            found,
        } = caught;
        let (mut notices, begun) = (Vec::new(), self.begun());
        for (key, events) in found {
            // Cancelled in the meantime; the queue has the answer to that.
            let Some(watch) = self.watches.get_mut(&key) else {
                continue;
            };
            let (id, compacted) = (watch.id, compacted.of(&watch.keys));
            if watch.filter.next_revision < compacted {
                self.remove(key);
                notices.push(KvNotice::Compacted { id, compacted });
                continue;
            }
            // Watches with few events are cheaper together, since they share the scan.
            let revisions = (through + 1).saturating_sub(watch.filter.next_revision);
            let is_busy = events.len() as u64 > revisions / 4;
            if !events.is_empty() {
                watch.quiet = false;
                notices.push(KvNotice::Events {
                    id,
                    events,
                    revision: through,
                    fragment: watch.fragment,
                });
            }
            watch.filter.next_revision = watch.filter.next_revision.max(through + 1);
            if watch.filter.next_revision > begun {
                watch.synced = true;
                self.index.insert(&watch.keys, key);
                self.behind -= 1;
                self.stream(stream).behind.remove(key);
            } else if is_busy {
                self.stream(stream).behind.insert_busy(key);
            } else if revisions > 0 {
                // A piece that ended before the watch's revision says nothing about it.
                self.stream(stream).behind.insert_quiet(key);
            }
        }
        self.stream(stream).behind.note_piece();
        self.answer_progress(stream);
        notices
    }

    /// The revision through which synced watches have everything.
    #[must_use]
    pub fn dispatched(&self) -> u64 {
        self.dispatched
    }

    /// Counts for metrics.
    #[must_use]
    pub fn stats(&self) -> KvWatchStats {
        KvWatchStats {
            streams: self.streams.len(),
            watches: self.watches.len(),
            behind: self.behind,
            queued_events: self.queued_events,
            queued_bytes: self.queued_bytes,
        }
    }

    /// Asserts the invariants.
    ///
    /// # Panics
    /// If one is broken, which is a bug of ours.
    pub fn check_invariants(&self) {
        let (mut behind, mut bytes, mut events) = (0, 0, 0);
        for stream in self.streams.values() {
            behind += stream.behind.len();
            bytes += stream.queued_bytes;
            events += stream.queued_events;
            assert_eq!(
                stream.measure(),
                (stream.queued_bytes, stream.queued_events)
            );
            assert!(stream.queued_bytes <= self.limits.stream_bytes_max);
        }
        assert_eq!(
            (behind, bytes, events),
            (self.behind, self.queued_bytes, self.queued_events)
        );
        assert!(bytes <= self.limits.total_bytes_max);
        for (key, watch) in &self.watches {
            let stream = &self.streams[&watch.stream];
            assert_eq!(stream.watches.get(&watch.id), Some(key));
            assert_eq!(stream.behind.contains(*key), !watch.synced);
            let next = watch.filter.next_revision;
            assert!(
                watch.synced || next <= self.dispatched + 1,
                "a watch behind is at {next}"
            );
        }
        let named: usize = self.streams.values().map(|s| s.watches.len()).sum();
        assert_eq!(named, self.watches.len());
    }
}

/// The keys of a range; `None` if it cannot hold any.
fn keys_of(range: &KeyRange) -> Option<Keys> {
    let smallest = [0_u8].as_slice();
    let start = if range.key.is_empty() {
        Blob::from(smallest)
    } else {
        range.key.clone()
    };
    match range.range_end.as_bytes() {
        [] => Some(Keys::One(start)),
        [0] => Some(Keys::From(start, End::Unbounded)),
        end if start.as_bytes() < end => {
            Some(Keys::From(start, End::Before(range.range_end.clone())))
        }
        _ => None,
    }
}
