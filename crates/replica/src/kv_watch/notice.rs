//! The requests and notices of watches, and the limits of what may wait.

use std::sync::{Arc, OnceLock};

use quorate_coord::kv::{KeyRange, KeyValue, KvChange};

/// The id in notices that concern all watches of a stream, or none.
pub const NO_WATCH_ID: i64 = -1;

/// A request for a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KvWatchSpec {
    /// The id that the client chose; 0 for the stream to choose one.
    pub id: i64,
    /// The keys. An empty key means the smallest one.
    pub range: KeyRange,
    /// The first revision; 0 for the next one, negative for the oldest available.
    pub start_revision: i64,
    /// Send the previous version, too.
    pub prev_kv: bool,
    /// Leave out puts.
    pub no_put: bool,
    /// Leave out deletions.
    pub no_delete: bool,
    /// Send progress periodically while there are no events.
    pub progress: bool,
    /// Large answers may be split. Only passed on.
    pub fragment: bool,
}

/// Why a watch was not created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KvWatchRefusal {
    /// The stream already has a watch with that id.
    DuplicateId,
    /// The range ends at or before its start.
    EmptyRange,
    /// The server refused it for this reason, a missing right for example.
    Denied(String),
}

/// A change, as sent to watches. Watches that receive it together share one instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KvEvent {
    /// The change.
    pub change: KvChange,
    /// The previous version, if requested and not compacted.
    pub prev: Option<KeyValue>,
    encoded: OnceLock<Box<[u8]>>,
}

impl KvEvent {
    /// An event that is not encoded yet.
    #[must_use]
    pub fn new(change: KvChange, prev: Option<KeyValue>) -> Arc<Self> {
        let encoded = OnceLock::new();
        Arc::new(Self {
            change,
            prev,
            encoded,
        })
    }

    /// Its bytes for the network. Only the first watch that sends it calls `encode`.
    pub fn encoded(&self, encode: impl FnOnce(&Self) -> Box<[u8]>) -> &[u8] {
        self.encoded.get_or_init(|| encode(self))
    }

    pub(super) fn size_bytes(&self) -> usize {
        let pair = |pair: &KeyValue| pair.key.len() + pair.value_len();
        let change = match &self.change {
            KvChange::Put(now) => pair(now),
            KvChange::Delete { key, .. } => key.len(),
        };
        size_of::<Self>() + change + self.prev.as_ref().map_or(0, pair)
    }
}

/// A notice to a stream. Send them in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KvNotice {
    /// A watch was created.
    Created {
        /// Its id.
        id: i64,
        /// The newest revision at that time.
        revision: u64,
    },
    /// A watch was not created.
    Refused {
        /// Why.
        why: KvWatchRefusal,
        /// The newest revision at that time.
        revision: u64,
    },
    /// A watch was cancelled on request.
    Canceled {
        /// Its id.
        id: i64,
        /// The newest revision at that time.
        revision: u64,
    },
    /// A watch ended because its next changes were compacted.
    Compacted {
        /// Its id.
        id: i64,
        /// The last compaction's revision.
        compacted: u64,
    },
    /// Changes. Those of one revision are never separated.
    Events {
        /// The watch.
        id: i64,
        /// The changes, in order; at least one.
        events: Vec<Arc<KvEvent>>,
        /// The watch now has everything through this revision.
        revision: u64,
        /// Whether the answer may be split.
        fragment: bool,
    },
    /// A watch, or with [`NO_WATCH_ID`] every watch of the stream, has everything through this
    /// revision.
    Progress {
        /// Its id.
        id: i64,
        /// The revision.
        revision: u64,
    },
}

/// Limits of what waits for slow streams, and of one piece of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvWatchLimits {
    /// Bytes of events that may wait for a stream. Beyond that, its watches fall behind.
    pub stream_bytes_max: usize,
    /// Bytes of events that may wait for all streams together.
    pub total_bytes_max: usize,
    /// Changes read in one piece of work. A revision is never split.
    pub piece_changes_max: usize,
    /// Bytes of events made in one piece of work. A revision is never split.
    pub piece_bytes_max: usize,
    /// Watches that catch up in one piece of work.
    pub piece_watches_max: usize,
}

impl Default for KvWatchLimits {
    fn default() -> Self {
        Self {
            stream_bytes_max: 2 * 1024 * 1024,
            total_bytes_max: 256 * 1024 * 1024,
            piece_changes_max: 2_048,
            piece_bytes_max: 1024 * 1024,
            piece_watches_max: 512,
        }
    }
}

/// Counts for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KvWatchStats {
    /// Open streams.
    pub streams: usize,
    /// Watches.
    pub watches: usize,
    /// Watches that are behind.
    pub behind: usize,
    /// Events in queues.
    pub queued_events: usize,
    /// The bytes of these events.
    pub queued_bytes: usize,
}
