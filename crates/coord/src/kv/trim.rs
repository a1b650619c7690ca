//! Drops old changes of the state machine's own keys, and keeps those of users' keys. Elections
//! make such changes although nobody writes.

use super::index::OWN;
use super::{KeyRange, KvChange, KvStore, OWN_PREFIX};

impl KeyRange {
    /// Whether the range may include keys below [`OWN_PREFIX`].
    fn has_own_keys(&self) -> bool {
        self.contains(OWN_PREFIX) || (self.key.starts_with(OWN_PREFIX) && self.bounds().is_some())
    }
}

impl KvStore {
    /// The oldest revision at which keys below `/quorate/` can be read and watched.
    #[must_use]
    pub fn own_compacted(&self) -> u64 {
        self.own_compacted.max(self.compacted())
    }

    /// The oldest revision at which a range can be read and watched.
    #[must_use]
    pub fn compacted_in(&self, range: &KeyRange) -> u64 {
        match range.has_own_keys() {
            true => self.own_compacted(),
            false => self.compacted(),
        }
    }

    /// The retained changes of keys below `/quorate/`, oldest first.
    pub fn own_changes(&self) -> impl Iterator<Item = &KvChange> {
        self.index.histories[OWN].changes(self.own_compacted())
    }

    /// How many changes [`trim`](Self::trim) would drop.
    pub(crate) fn trim_effort(&self, before: u64) -> usize {
        self.index.histories[OWN].position(before.min(self.revision))
    }

    /// Drops the changes of keys below `/quorate/` before a revision, all at once.
    pub(crate) fn trim(&mut self, before: u64) {
        for _ in 0..self.trim_effort(before) {
            self.index.forget_first(OWN);
        }
        self.own_compacted = self.own_compacted.max(before.min(self.revision));
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{Lcg, delete, keys, put, read, run};
    use super::super::{KvError, KvOp, Range, Txn};
    use super::*;

    #[test]
    fn ranges_around_and_within_the_own_prefix_have_own_keys() {
        for (key, end, has) in [
            ("\0", "\0", true),
            ("/", "0", true),
            ("/quorate/groups/a", "", true),
            ("/quorate/z", "z", true),
            ("/quorate", "", false),
            ("/", "/quorate/", false),
            ("/quorate0", "\0", false),
        ] {
            assert_eq!(keys(key, end).has_own_keys(), has, "{key:?} {end:?}");
        }
    }

    #[test]
    fn a_trimmed_store_answers_like_a_whole_one_or_says_that_it_cannot() {
        for seed in 1..100 {
            let mut random = Lcg(seed);
            let (mut whole, mut trimmed) = (KvStore::new(), KvStore::new());
            for step in 0..60 {
                let (name, kind) = (format!("k{}", random.below(3)), random.below(12));
                let revision = random.below(whole.revision() + 2);
                let own = |name: &str, kept: bool| (name.to_owned(), kept.then(|| "v".into()));
                for store in [&mut whole, &mut trimmed] {
                    match kind {
                        0..3 => drop(run(store, &put(&name, "v"))),
                        3 => drop(run(store, &delete(&name))),
                        4..9 => {
                            let changes = vec![own(&name, kind < 7), own("k0", step % 3 > 0)];
                            store.write_own("/quorate/groups/", changes);
                        }
                        9 => drop(store.compact(revision.cast_signed() / 2)),
                        _ => drop(store.sweep(2)),
                    }
                }
                if random.chance(15) {
                    trimmed.trim(revision);
                    let left = trimmed.index.histories[OWN].changes(0).next();
                    assert!(left.is_none_or(|it| it.mod_revision() >= trimmed.own_compacted));
                }
                trimmed.check_invariants();
                compare(&whole, &trimmed);
            }
        }
    }

    fn compare(whole: &KvStore, trimmed: &KvStore) {
        for revision in whole.compacted().max(1)..=whole.revision() {
            let at = |key, end| Range {
                revision: revision.cast_signed(),
                ..read(key, end)
            };
            assert_eq!(trimmed.range(&at("k", "l")), whole.range(&at("k", "l")));
            let all = at("\0", "\0");
            let in_txn = trimmed.read_txn(&Txn {
                success: vec![KvOp::Range(all.clone())],
                ..Txn::default()
            });
            if revision < trimmed.own_compacted {
                assert!(matches!(
                    trimmed.range(&all),
                    Err(KvError::Compacted { .. })
                ));
                assert!(matches!(in_txn, Err(KvError::Compacted { .. })));
            } else {
                assert_eq!(trimmed.range(&all), whole.range(&all));
                assert!(in_txn.is_ok() && trimmed.changes(revision).eq(whole.changes(revision)));
            }
        }
        let is_users = |it: &&KvChange| !it.key().starts_with(OWN_PREFIX);
        assert!((trimmed.changes(0).filter(is_users)).eq(whole.changes(0).filter(is_users)));
    }
}
