//! Compaction: takes effect at once, and frees memory in bounded pieces.
//!
//! The compacted revision itself can still be read, and watches may start there.

use super::effort::{key_effort, sum_up_to};
use super::{KvError, KvStore};

/// Most changes freed by one `Advance` after a compaction: some milliseconds of work.
pub(crate) const SWEPT_MAX: usize = 2_000;

impl KvStore {
    /// Compacts the history before a revision.
    ///
    /// # Errors
    /// [`KvError::Compacted`]: it already was. [`KvError::FutureRevision`]: there is no such
    /// revision yet.
    pub(crate) fn compact(&mut self, revision: i64) -> Result<(), KvError> {
        let refused = KvError::Compacted {
            asked: u64::try_from(revision).unwrap_or(0),
            compacted: self.compacted(),
        };
        let Ok(asked) = u64::try_from(revision) else {
            return Err(refused);
        };
        if self.compaction.is_some_and(|through| asked <= through) {
            return Err(refused);
        }
        if asked > self.revision {
            let now = self.revision;
            return Err(KvError::FutureRevision { asked, now });
        }
        self.compaction = Some(asked);
        Ok(())
    }

    /// Frees up to `budget` changes that no readable revision needs. `true` if more are left.
    pub(crate) fn sweep(&mut self, budget: usize) -> bool {
        let compacted = self.compacted();
        if self.swept == compacted {
            return false;
        }
        for _ in 0..budget {
            let Some(history) = self.sweepable() else {
                break;
            };
            self.index.forget_first(history);
        }
        if self.sweepable().is_some() {
            return true;
        }
        // Watches may still read the changes of the compacted revision, but nobody reads the
        // versions that these superseded. Freed together: they are no more than one request
        // changed.
        self.index.forget_before(compacted);
        self.swept = compacted;
        false
    }

    /// Estimates the work that [`SWEPT_MAX`] does not bound: comparing long keys, and the compacted
    /// revision's own changes, which the last sweep processes all at once.
    pub(crate) fn sweep_effort(&self, enough: usize) -> usize {
        let compacted = self.compacted();
        if self.swept == compacted {
            return 1;
        }
        let next = self
            .index
            .changes(0)
            .take(SWEPT_MAX)
            .take_while(|it| it.mod_revision() < compacted);
        let long_keys = next.map(|it| key_effort(it.key()) - 1);
        let last = self
            .index
            .changes_of(compacted, 0)
            .map(|it| key_effort(it.key()));
        1 + sum_up_to(long_keys.chain(last), enough)
    }

    /// The history that has the oldest change, if that is compacted.
    fn sweepable(&self) -> Option<usize> {
        let (revision, history) = self.index.first()?;
        (revision < self.compacted()).then_some(history)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, filled, put, run};
    use super::*;

    fn sweep_all(store: &mut KvStore) {
        while store.sweep(1) {
            store.check_invariants();
        }
        store.check_invariants();
    }

    #[test]
    fn compaction_goes_forward_only_and_not_into_the_future() {
        let mut store = filled(&[("a", "1"), ("a", "2")]);
        let refused = |asked, compacted| Err(KvError::Compacted { asked, compacted });
        assert_eq!(store.compact(-1), refused(0, 0));
        assert_eq!(store.compact(0), Ok(()), "etcd lets it, once");
        assert_eq!(store.compact(0), refused(0, 0));
        let future = KvError::FutureRevision { asked: 4, now: 3 };
        assert_eq!(store.compact(4), Err(future));
        assert_eq!(store.compact(3), Ok(()));
        assert_eq!(store.compact(2), refused(2, 3));
        assert_eq!(store.compact(3), refused(3, 3));
        assert_eq!(store.revision(), 3, "a compaction is no revision");
    }

    #[test]
    fn newest_versions_at_the_compacted_revision_stay() {
        let mut store = filled(&[("a", "1"), ("a", "2"), ("b", "1"), ("a", "3")]);
        run(&mut store, &delete("b"));
        store.compact(4).unwrap();
        sweep_all(&mut store);
        assert_eq!(&*store.get_at(b"a", 4).unwrap().value(), b"2");
        assert_eq!(store.get_at(b"b", 5).unwrap().version, 1);
        assert_eq!(store.changes(0).count(), 3, "those of 4, 5 and 6");
    }

    #[test]
    fn sweep_goes_in_pieces_and_gives_the_room_back() {
        let mut store = filled(&[("a", "1")]);
        let one = store.size_bytes();
        for value in ["2", "3", "4", "5"] {
            run(&mut store, &put("a", value));
        }
        store.compact(6).unwrap();
        assert_eq!((store.swept(), store.size_bytes()), (0, 5 * one));
        assert!(store.sweep(3));
        assert!(!store.sweep(3));
        assert_eq!(store.swept(), 6);
        assert_eq!(store.size_bytes(), one);
        run(&mut store, &delete("a"));
        run(&mut store, &put("b", "1"));
        store.compact(8).unwrap();
        sweep_all(&mut store);
        assert_eq!(store.size_bytes(), one);
    }

    #[test]
    fn deletion_at_the_compacted_revision_is_still_told() {
        let mut store = filled(&[("a", "1")]);
        run(&mut store, &delete("a"));
        store.compact(3).unwrap();
        sweep_all(&mut store);
        assert_eq!(store.changes(3).count(), 1);
        assert_eq!(store.get_at(b"a", 2), None, "what it was is compacted");
    }

    #[test]
    fn deleting_all_at_once_and_compacting_to_it_gives_the_room_back() {
        let value = "v".repeat(1_000);
        let mut store = filled(&[("a", &value), ("b", &value), ("c", "1")]);
        let before = store.size_bytes();
        run(&mut store, &delete("a"));
        run(&mut store, &delete("b"));
        let now = i64::try_from(store.revision()).unwrap();
        store.compact(now).unwrap();
        sweep_all(&mut store);
        assert!(store.size_bytes() < before - 2_000, "{before}");
    }
}
