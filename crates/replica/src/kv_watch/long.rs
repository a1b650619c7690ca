//! Dispatch of a revision with more changes than fit into one piece, such as the deletion of a
//! prefix. Keep-alives wait while dispatch runs, so it reads such a revision in slices. No watch
//! gets an event of it before the last slice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::index::Index;
use super::piece::SharedEvents;
use super::{Filter, KvEvent, KvLog, KvWatchLimits, WatchKey};

/// The matches of one slice, as a multiple of its changes.
const MATCHES_PER_CHANGE: usize = 16;

/// What was read of the revision so far.
#[derive(Debug, Default)]
pub(super) struct LongRevision {
    changes: usize,
    /// The sum over `found`.
    bytes: usize,
    found: BTreeMap<WatchKey, Found>,
}

#[derive(Debug, Default)]
struct Found {
    /// Also counts the changes that the watch filters out, which take time too.
    bytes: usize,
    events: Vec<Arc<KvEvent>>,
}

pub(super) struct Slice {
    /// The watches whose events would not fit into the queues. They must fall behind before the
    /// next slice. No others do, because each catch-up scans the whole revision again.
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
        let changes_end = self.changes + limits.piece_changes_max;
        let mut changes = log.changes_of(revision, self.changes).peekable();
        let (mut wide, mut matches) = (BTreeSet::new(), 0);
        while self.changes < changes_end
            && matches < MATCHES_PER_CHANGE * limits.piece_changes_max
            && let Some(change) = changes.next()
        {
            self.changes += 1;
            let mut shared = SharedEvents::new(change);
            index.find(change.key(), &mut |watch| {
                matches += 1;
                let filter = filter_of(watch);
                if filter.next_revision <= revision
                    && !wide.contains(&watch)
                    && !self.add(watch, shared.get(filter, log), limits)
                {
                    wide.insert(watch);
                }
            });
        }
        let is_last = changes.peek().is_none();
        Slice { wide, is_last }
    }

    /// Notes a match. If it does not fit, drops the watch's events and returns false.
    fn add(&mut self, watch: WatchKey, event: Option<Arc<KvEvent>>, limits: KvWatchLimits) -> bool {
        let bytes = (event.as_ref()).map_or(size_of::<KvEvent>(), |it| it.size_bytes());
        let found = self.found.entry(watch).or_default();
        found.bytes += bytes;
        self.bytes += bytes;
        found.events.extend(event);
        let fits = found.bytes <= limits.stream_bytes_max && self.bytes <= limits.total_bytes_max;
        if !fits {
            self.bytes -= found.bytes;
            self.found.remove(&watch);
        }
        fits
    }

    /// The events of each watch that has any, also of those that have ended meanwhile.
    pub(super) fn into_events(self) -> impl Iterator<Item = (WatchKey, Vec<Arc<KvEvent>>)> {
        let found = self.found.into_iter().map(|(watch, it)| (watch, it.events));
        found.filter(|(_, events)| !events.is_empty())
    }
}
