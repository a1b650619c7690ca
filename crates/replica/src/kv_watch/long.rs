//! Dispatch of a revision with more changes than fit into one piece, such as the deletion of a
//! prefix. Keep-alives wait while dispatch runs, so it reads such a revision in slices. No watch
//! gets an event of it before the last slice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::index::Index;
use super::piece::SharedEvents;
use super::{Filter, KvEvent, KvLog, KvWatchLimits, WatchKey};

/// The matches of one slice, as a multiple of its changes. Once the whole revision has had that
/// many, wide watches are left to the catch-up, whose memory and time are admitted.
const MATCHES_PER_CHANGE: usize = 16;
/// A watch is wide if its matches exceed a slice's changes divided by this.
const WIDE_DIVISOR: usize = 32;

/// What was read of the revision so far.
#[derive(Debug, Default)]
pub(super) struct LongRevision {
    changes: usize,
    matches: usize,
    found: BTreeMap<WatchKey, Found>,
}

#[derive(Debug, Default)]
struct Found {
    /// Includes the changes that the watch filters out, which take time too.
    matches: usize,
    events: Vec<Arc<KvEvent>>,
}

pub(super) struct Slice {
    /// The watches that must fall behind before the next slice. Their events were dropped.
    pub(super) wide: BTreeSet<WatchKey>,
    pub(super) is_last: bool,
}

impl LongRevision {
    /// Reads the next slice. Watches may leave `index` between two slices, but none that wants
    /// this revision may enter it.
    pub(super) fn read<'a>(
        &mut self,
        log: &impl KvLog,
        revision: u64,
        limits: KvWatchLimits,
        index: &Index,
        filter_of: impl Fn(WatchKey) -> &'a Filter,
    ) -> Slice {
        let matches_max = MATCHES_PER_CHANGE * limits.piece_changes_max;
        let changes_end = self.changes + limits.piece_changes_max;
        let matches_end = self.matches + matches_max;
        let mut changes = log.changes_of(revision, self.changes).peekable();
        let mut wide = BTreeSet::new();
        while self.changes < changes_end
            && self.matches < matches_end
            && let Some(change) = changes.next()
        {
            self.changes += 1;
            let mut shared = SharedEvents::new(change);
            index.find(change.key(), &mut |watch| {
                self.matches += 1;
                let filter = filter_of(watch);
                if filter.next_revision > revision {
                    return;
                }
                let found = self.found.entry(watch).or_default();
                found.matches += 1;
                if self.matches > matches_max
                    && found.matches > limits.piece_changes_max / WIDE_DIVISOR
                {
                    wide.insert(watch);
                } else {
                    found.events.extend(shared.get(filter, log));
                }
            });
        }
        for watch in &wide {
            self.found.remove(watch);
        }
        let is_last = changes.peek().is_none();
        Slice { wide, is_last }
    }

    /// The events of each watch that has any, also of those that have ended meanwhile.
    pub(super) fn into_events(self) -> impl Iterator<Item = (WatchKey, Vec<Arc<KvEvent>>)> {
        let found = self.found.into_iter().map(|(watch, it)| (watch, it.events));
        found.filter(|(_, events)| !events.is_empty())
    }
}
