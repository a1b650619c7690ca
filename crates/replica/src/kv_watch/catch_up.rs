//! Catching up: some watches of a stream read a bounded piece of the newest version's changes,
//! without a lock.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coord::kv::KvChange;

use super::index::{Index, Keys};
use super::piece::{Piece, Reader};
use super::{Filter, KvEvent, KvLog, KvStreamId, KvWatchLimits, WatchKey};

/// An event with its counts of references, its place in a list that doubles, and the allocator's
/// rounding. Keys and values are shared with the key space.
const EVENT_BYTES: usize = size_of::<KvEvent>() + 64;
/// A stream encodes about this much at a time.
const ENCODED_BYTES_MAX: usize = 64 << 10;

/// Watches of a stream that were behind when it called [`take`](super::KvWatches::take).
#[derive(Debug)]
pub struct KvCatchUp {
    stream: KvStreamId,
    limits: KvWatchLimits,
    watches: BTreeMap<WatchKey, (Keys, Filter)>,
}

/// The result of a catch-up, for [`settle`](super::KvWatches::settle).
#[derive(Debug)]
pub struct KvCaught {
    pub(super) stream: KvStreamId,
    /// Everything through this revision was read.
    pub(super) through: u64,
    /// Watches whose next revision is older have lost changes.
    pub(super) compacted: Compacted,
    pub(super) found: BTreeMap<WatchKey, Vec<Arc<KvEvent>>>,
}

impl KvCaught {
    /// The memory that sending its events takes. An event that several watches share counts once,
    /// but keeps its encoding.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let (mut held, mut encoded) = (0, 0);
        for event in self.found.values().flatten() {
            let watches = Arc::strong_count(event);
            let cached = usize::from(watches > 1) * event.size_bytes().min(ENCODED_BYTES_MAX);
            held += (EVENT_BYTES + cached) / watches + size_of::<Arc<KvEvent>>();
            encoded += event.size_bytes();
        }
        held + encoded.min(ENCODED_BYTES_MAX)
    }
}

/// Where the histories of users' keys and of Quorate's own begin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Compacted {
    users: u64,
    own: u64,
}

impl Compacted {
    fn in_log(log: &impl KvLog) -> Self {
        Self {
            users: log.compacted(),
            own: log.own_compacted(),
        }
    }

    pub(super) fn of(self, keys: &Keys) -> u64 {
        if keys.has_own() { self.own } else { self.users }
    }
}

impl KvCatchUp {
    pub(super) fn new(
        stream: KvStreamId,
        limits: KvWatchLimits,
        watches: Vec<(WatchKey, Keys, Filter)>,
    ) -> Self {
        Self {
            stream,
            limits,
            watches: watches
                .into_iter()
                .map(|(key, keys, filter)| (key, (keys, filter)))
                .collect(),
        }
    }

    /// A revision far beyond the limits that the piece may include.
    #[must_use]
    pub fn large_revision(&self, log: &impl KvLog) -> Option<u64> {
        let (_, from) = self.oldest(log)?;
        let changes = log.changes(from).step_by(self.limits.piece_changes_max);
        let mut samples = changes.skip(1).map(KvChange::mod_revision);
        let (first, second) = samples.next().zip(samples.next())?;
        (first == second).then_some(first)
    }

    /// The watch that is furthest behind without having lost changes, and its next revision.
    fn oldest(&self, log: &impl KvLog) -> Option<(WatchKey, u64)> {
        let compacted = Compacted::in_log(log);
        (self.watches.iter())
            .filter(|(_, (keys, filter))| filter.next_revision >= compacted.of(keys))
            .map(|(key, (_, filter))| (*key, filter.next_revision))
            .min_by_key(|(_, next_revision)| *next_revision)
    }

    /// The memory for the events of a [large revision](Self::large_revision). If all its changes
    /// would take more than `room_bytes`, only the oldest watch stays in this catch-up, and only
    /// its events count.
    pub fn fit(&mut self, log: &impl KvLog, revision: u64, room_bytes: usize) -> usize {
        let changes = || (log.changes(revision)).take_while(|it| it.mod_revision() == revision);
        let all_bytes = changes().count() * EVENT_BYTES;
        let Some((oldest, _)) = self.oldest(log).filter(|_| all_bytes > room_bytes) else {
            return all_bytes;
        };
        self.watches.retain(|key, _| *key == oldest);
        let (keys, filter) = &self.watches[&oldest];
        let wanted = changes().filter(|it| filter.wants(it) && keys.contains(it.key()));
        wanted.count() * EVENT_BYTES
    }

    /// Ends the oldest watch as if `revision` were compacted, because its events do not fit into
    /// memory. That is the error on which clients read their keys again.
    #[must_use]
    pub fn give_up(self, log: &impl KvLog, revision: u64) -> KvCaught {
        let oldest = self.oldest(log).map(|(key, _)| (key, Vec::new()));
        KvCaught {
            stream: self.stream,
            through: revision,
            compacted: Compacted {
                users: revision + 1,
                own: revision + 1,
            },
            found: BTreeMap::from_iter(oldest),
        }
    }

    /// Reads one piece of the newest version.
    #[must_use]
    pub fn scan(mut self, log: &impl KvLog) -> KvCaught {
        let compacted = Compacted::in_log(log);
        let mut index = Index::default();
        let mut from = u64::MAX;
        for (key, (keys, filter)) in &self.watches {
            if filter.next_revision >= compacted.of(keys) {
                index.insert(keys, *key);
                from = from.min(filter.next_revision);
            }
        }
        let mut caught = KvCaught {
            stream: self.stream,
            through: log.revision(),
            compacted,
            found: BTreeMap::new(),
        };
        if from <= log.revision() {
            let filter_of = |watch| &self.watches[&watch].1;
            let piece =
                match Piece::read(Reader::CatchUp, log, from, self.limits, &index, filter_of) {
                    Ok(piece) => piece,
                    // One watch alone is never too many. The others stay behind.
                    Err(heaviest) => {
                        self.watches.retain(|key, _| *key == heaviest[0]);
                        return self.scan(log);
                    }
                };
            caught.through = piece.through;
            caught.found = piece.found;
        }
        // Watches without an event have advanced, too.
        for key in self.watches.into_keys() {
            caught.found.entry(key).or_default();
        }
        caught
    }
}
