//! One bounded piece of a version's changes, sorted by watch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_coord::kv::KvChange;

use super::index::Index;
use super::{Filter, KvEvent, KvLog, KvWatchLimits, WatchKey};

/// How often the changes of one revision may match a watch, beyond once each. A revision is never
/// split, so a large one is read for fewer watches at a time instead.
const MATCHES_MAX: usize = 32_768;
/// Dispatch does not count this many matches of each watch, so that narrow watches stay synced.
const DISPATCHED_PER_WATCH: usize = 64;

/// Who reads a piece.
#[derive(Clone, Copy)]
pub(super) enum Reader {
    /// Runs on the network thread, so it leaves a large revision to the catch-up.
    Dispatch,
    CatchUp,
}

pub(super) struct Piece {
    /// The events of each watch.
    pub(super) found: BTreeMap<WatchKey, Vec<Arc<KvEvent>>>,
    /// Everything from the start of the piece through this revision was read.
    pub(super) through: u64,
    /// Whether the log continues.
    pub(super) more: bool,
}

impl Piece {
    pub(super) fn empty(through: u64) -> Self {
        Self {
            found: BTreeMap::new(),
            through,
            more: false,
        }
    }

    /// Reads whole revisions, starting at `from`, until a limit is reached.
    ///
    /// # Errors
    /// A revision is too large for so many watches. These got the most of it.
    pub(super) fn read<'a>(
        reader: Reader,
        log: &impl KvLog,
        from: u64,
        limits: KvWatchLimits,
        index: &Index,
        filter_of: impl Fn(WatchKey) -> &'a Filter,
    ) -> Result<Self, Vec<WatchKey>> {
        let newest = log.revision();
        let mut piece = Self::empty(from - 1);
        let (mut changes, mut bytes, mut matches) = (0_usize, 0, 0);
        for change in log.changes(from) {
            let revision = change.mod_revision();
            assert!(
                from <= revision && piece.through <= revision && revision <= newest,
                "a change of revision {revision} follows one of {} in a log from {from} to {newest}",
                piece.through
            );
            let full = changes >= limits.piece_changes_max || bytes >= limits.piece_bytes_max;
            if full && revision > piece.through {
                piece.more = true;
                return Ok(piece);
            }
            let uncounted = match reader {
                Reader::Dispatch => changes.min(DISPATCHED_PER_WATCH * piece.found.len()),
                Reader::CatchUp => changes,
            };
            if revision > piece.through {
                matches = 0;
            } else if matches > uncounted + MATCHES_MAX {
                let mut heaviest = piece.heaviest();
                // Watches that filter all changes out cost as much.
                index.find(change.key(), &mut |watch| _ = heaviest.insert(watch));
                if !heaviest.is_empty() {
                    return Err(Vec::from_iter(heaviest));
                }
            }
            piece.through = revision;
            changes += 1;
            // All watches share one of two events: with or without the previous version.
            let (mut plain, mut with_prev) = (None, None);
            let mut shared_bytes = 0;
            index.find(change.key(), &mut |watch| {
                matches += 1;
                bytes += size_of::<KvEvent>();
                let filter = filter_of(watch);
                if !filter.wants(change) {
                    return;
                }
                let event = if filter.prev_kv && !creates(change) {
                    let prev = || log.at(change.key(), revision - 1);
                    with_prev.get_or_insert_with(|| KvEvent::new(change.clone(), prev()))
                } else {
                    plain.get_or_insert_with(|| KvEvent::new(change.clone(), None))
                };
                shared_bytes = shared_bytes.max(event.size_bytes());
                piece
                    .found
                    .entry(watch)
                    .or_default()
                    .push(Arc::clone(event));
            });
            bytes += shared_bytes;
        }
        piece.through = piece.through.max(newest);
        Ok(piece)
    }

    fn heaviest(&self) -> BTreeSet<WatchKey> {
        let mean = self.found.values().map(Vec::len).sum::<usize>() / self.found.len().max(1);
        let heavy = self.found.iter().filter(|(_, it)| it.len() >= mean);
        heavy.map(|(key, _)| *key).collect()
    }
}

/// As in etcd, a created key has no previous version, even if the same transaction deleted it
/// first.
fn creates(change: &KvChange) -> bool {
    matches!(change, KvChange::Put(kv) if kv.create_revision == kv.mod_revision)
}
