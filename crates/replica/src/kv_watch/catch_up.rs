//! Catching up: some watches of a stream read a bounded piece of the newest version's changes,
//! without a lock.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::index::{Index, Keys};
use super::piece::{Piece, Reader};
use super::{Filter, KvEvent, KvLog, KvStreamId, KvWatchLimits, WatchKey};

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

/// Where the histories of users' keys and of Quorate's own begin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Compacted {
    users: u64,
    own: u64,
}

impl Compacted {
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

    /// Whether the piece may include a revision far beyond the limits.
    #[must_use]
    pub fn is_large(&self, log: &impl KvLog) -> bool {
        let next = self.watches.values().map(|(_, it)| it.next_revision);
        let Some(from) = next.filter(|it| *it >= log.compacted()).min() else {
            return false;
        };
        let mut samples = log
            .changes(from)
            .step_by(self.limits.piece_changes_max)
            .skip(1);
        let pair = samples.next().zip(samples.next());
        pair.is_some_and(|(first, second)| first.mod_revision() == second.mod_revision())
    }

    /// Reads one piece of the newest version.
    #[must_use]
    pub fn scan(mut self, log: &impl KvLog) -> KvCaught {
        let (users, own) = (log.compacted(), log.own_compacted());
        let compacted = Compacted { users, own };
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
