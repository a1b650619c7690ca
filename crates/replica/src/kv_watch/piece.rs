//! One bounded piece of a version's changes, sorted by watch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_coord::kv::KvChange;

use super::index::Index;
use super::{Filter, KvEvent, KvLog, KvWatchLimits, WatchKey};

/// How often the changes of one revision may match a watch, beyond once each. A revision is never
/// split, so a large one is read for fewer watches at a time instead.
const MATCHES_MAX: usize = 32_768;

/// Who reads a piece.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reader {
    /// Runs on the network thread, so it stops before a [long revision](super::long).
    Dispatch,
    CatchUp,
}

pub(super) struct Piece {
    /// The events of each watch.
    pub(super) found: BTreeMap<WatchKey, Vec<Arc<KvEvent>>>,
    /// Everything from the start of the piece through this revision was read.
    pub(super) through: u64,
}

impl Piece {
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
        let mut piece = Self {
            found: BTreeMap::new(),
            through: from - 1,
        };
        let (mut changes, mut bytes) = (0_usize, 0);
        let (mut revision_changes, mut matches) = (0, 0);
        for change in log.changes(from) {
            let revision = change.mod_revision();
            assert!(
                from <= revision && piece.through <= revision && revision <= newest,
                "a change of revision {revision} follows one of {} in a log from {from} to {newest}",
                piece.through
            );
            let full = changes >= limits.piece_changes_max || bytes >= limits.piece_bytes_max;
            if full && revision > piece.through {
                return Ok(piece);
            }
            if revision > piece.through {
                (revision_changes, matches) = (0, 0);
            } else if reader == Reader::Dispatch && revision_changes >= limits.piece_changes_max {
                piece.end_before(revision);
                return Ok(piece);
            } else if matches > changes + MATCHES_MAX {
                let mut heaviest = piece.heaviest();
                // Watches that filter all changes out cost as much.
                index.find(change.key(), &mut |watch| _ = heaviest.insert(watch));
                if !heaviest.is_empty() {
                    return Err(Vec::from_iter(heaviest));
                }
            }
            piece.through = revision;
            changes += 1;
            revision_changes += 1;
            let (mut shared, mut shared_bytes) = (SharedEvents::new(change), 0);
            index.find(change.key(), &mut |watch| {
                matches += 1;
                bytes += size_of::<KvEvent>();
                if let Some(event) = shared.get(filter_of(watch), log) {
                    shared_bytes = shared_bytes.max(event.size_bytes());
                    piece.found.entry(watch).or_default().push(event);
                }
            });
            bytes += shared_bytes;
        }
        piece.through = piece.through.max(newest);
        Ok(piece)
    }

    /// Drops the events of the last revision, which was read in part.
    fn end_before(&mut self, revision: u64) {
        self.found.retain(|_, events| {
            events.truncate(events.partition_point(|it| it.change.mod_revision() < revision));
            !events.is_empty()
        });
        self.through = revision - 1;
    }

    fn heaviest(&self) -> BTreeSet<WatchKey> {
        let mean = self.found.values().map(Vec::len).sum::<usize>() / self.found.len().max(1);
        let heavy = self.found.iter().filter(|(_, it)| it.len() >= mean);
        heavy.map(|(key, _)| *key).collect()
    }
}

/// The events of one change. All watches share one of two: with or without the previous version.
pub(super) struct SharedEvents<'a> {
    change: &'a KvChange,
    plain: Option<Arc<KvEvent>>,
    with_prev: Option<Arc<KvEvent>>,
}

impl<'a> SharedEvents<'a> {
    pub(super) fn new(change: &'a KvChange) -> Self {
        Self {
            change,
            plain: None,
            with_prev: None,
        }
    }

    /// The event for a watch, unless its filter leaves the change out.
    pub(super) fn get(&mut self, filter: &Filter, log: &impl KvLog) -> Option<Arc<KvEvent>> {
        let change = self.change;
        if !filter.wants(change) {
            return None;
        }
        let event = if filter.prev_kv && !creates(change) {
            let prev = || log.at(change.key(), change.mod_revision() - 1);
            (self.with_prev).get_or_insert_with(|| KvEvent::new(change.clone(), prev()))
        } else {
            (self.plain).get_or_insert_with(|| KvEvent::new(change.clone(), None))
        };
        Some(Arc::clone(event))
    }
}

/// As in etcd, a created key has no previous version, even if the same transaction deleted it
/// first.
fn creates(change: &KvChange) -> bool {
    matches!(change, KvChange::Put(kv) if kv.create_revision == kv.mod_revision)
}
