//! Watches of keys have no gap and no repetition, and keep the key space's order, over reconnects,
//! slow streams and compactions (guarantee 2). A watch is told that history is gone when it is, and
//! only then (docs/internals/key-space.md#the-change-log).

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coord::kv::{KeyRange, KeyValue, KvChange};
use quorate_replica::KvEvent;

use super::key_space_follows_rules::{KeySpace, holds};
use super::{Verdict, Violation};

/// A watcher's number and its watch's id. One watch may span several streams.
pub type WatchId = (usize, i64);

#[derive(Clone, Debug)]
struct Watching {
    range: KeyRange,
    /// The next revision that it must be told.
    next: u64,
}

/// All watches of keys.
#[derive(Debug, Default)]
pub struct KeyWatches {
    watches: BTreeMap<WatchId, Watching>,
    /// How many changes were checked.
    pub checked: u64,
    /// How often a watch was told that history is gone.
    pub compacted: u64,
    /// How often a watch was only told its progress.
    pub progress: u64,
}

impl KeyWatches {
    /// A watch begins, and must be told everything from revision `next` on.
    pub fn on_begun(&mut self, id: WatchId, range: KeyRange, next: u64) {
        self.watches.insert(id, Watching { range, next });
    }

    /// The next revision that a watch must be told.
    #[must_use]
    pub fn next(&self, id: WatchId) -> Option<u64> {
        self.watches.get(&id).map(|watching| watching.next)
    }

    /// Whether a watch has not been told all changes up to a revision.
    #[must_use]
    pub fn lacks(&self, id: WatchId, through: u64, space: &KeySpace) -> bool {
        let of = self.watches.get(&id);
        of.is_some_and(|Watching { range, next }| {
            let mut untold = space.changes(*next, through).iter();
            untold.any(|change| holds(range, change.key()))
        })
    }

    fn expected<'a>(
        &self,
        id: WatchId,
        through: u64,
        space: &'a KeySpace,
    ) -> Result<Vec<&'a KvChange>, Violation> {
        let Watching { range, next } = &self.watches[&id];
        if through > space.revision() {
            return Err(violation(format!(
                "watch {id:?} was told of revision {through}; {} is the newest committed",
                space.revision()
            )));
        }
        let told = space.changes(*next, through).iter();
        Ok(told
            .filter(|change| {
                let (KvChange::Put(KeyValue { key, .. }) | KvChange::Delete { key, .. }) = change;
                holds(range, key)
            })
            .collect())
    }

    /// A watch receives changes, said to be all up to revision `through`.
    ///
    /// # Errors
    /// If they differ from those of the key space.
    pub fn on_events(
        &mut self,
        id: WatchId,
        events: &[Arc<KvEvent>],
        through: u64,
        space: &KeySpace,
    ) -> Verdict {
        let expected = self.expected(id, through, space)?;
        self.checked += events.len() as u64;
        let differs = (0..expected.len().max(events.len()))
            .find(|at| expected.get(*at).copied() != events.get(*at).map(|event| &event.change));
        if let Some(at) = differs {
            return Err(violation(format!(
                "watch {id:?}, to be told from revision {} on, was told {} changes through {through}, not {}; the {at}th is {:?}, not {:?}",
                self.watches[&id].next,
                events.len(),
                expected.len(),
                events.get(at).map(|event| &event.change),
                expected.get(at)
            )));
        }
        for event in events {
            check_previous(id, event, space)?;
        }
        self.told(id, through);
        Ok(())
    }

    fn told(&mut self, id: WatchId, through: u64) {
        let watching = self.watches.get_mut(&id).expect("it has begun");
        watching.next = watching.next.max(through + 1);
    }

    /// A watch is told that there is nothing more for it up to a revision.
    ///
    /// # Errors
    /// If there is.
    pub fn on_progress(&mut self, id: WatchId, through: u64, space: &KeySpace) -> Verdict {
        self.progress += 1;
        let missed = self.expected(id, through, space)?;
        if let Some(first) = missed.first() {
            return Err(violation(format!(
                "watch {id:?} is said to be at revision {through}, and was not told of {first:?}"
            )));
        }
        self.told(id, through);
        Ok(())
    }

    /// A watch is told that its next revision is compacted, and begins again from there.
    ///
    /// # Errors
    /// If it is not compacted.
    pub fn on_compacted(&mut self, id: WatchId, compacted: u64, space: &KeySpace) -> Verdict {
        self.compacted += 1;
        let watching = self.watches.get_mut(&id).expect("it has begun");
        if watching.next >= compacted || compacted > space.compacted() {
            return Err(violation(format!(
                "watch {id:?}, to be told from revision {} on, was cancelled for a compaction at {compacted}; the newest is at {}",
                watching.next,
                space.compacted()
            )));
        }
        watching.next = compacted;
        Ok(())
    }
}

/// Checks the previous value in an event. It may only be missing because of a compaction.
fn check_previous(id: WatchId, event: &KvEvent, space: &KeySpace) -> Verdict {
    let (KvChange::Put(KeyValue { key, .. }) | KvChange::Delete { key, .. }) = &event.change;
    let revision = event.change.mod_revision();
    let held = match space.before(key, revision) {
        Some(KvChange::Put(kv)) => Some(kv),
        Some(KvChange::Delete { .. }) | None => None,
    };
    let is_right = match (&event.prev, held) {
        (None, None) => true,
        (None, Some(_)) => id.1 != PREVIOUS || revision <= space.compacted(),
        (Some(told), held) => Some(told) == held,
    };
    if is_right {
        return Ok(());
    }
    Err(violation(format!(
        "watch {id:?} was told that {:?} came before {:?}; it was {held:?}",
        event.prev, event.change
    )))
}

/// The watch of each watcher that asks for previous values.
pub const PREVIOUS: i64 = 2;

fn violation(what: String) -> Violation {
    Violation {
        checker: "key_watches_unbroken",
        guarantee: "2: every answer carries the revision it saw; watches have no gap, no repetition, and the log's order",
        what,
    }
}
