//! The changes since the last sweep, each linked to the one before of its key.
//!
//! A key's version at a revision is found from its newest change. No map has the old versions: with
//! every put, it would copy some of what it shares with the published version.

use std::ops::Range;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use quorate_types::stable_hash;

use super::{Blob, KeyValue, KvChange};

/// A change and its place.
#[derive(Clone, Debug)]
pub(super) struct Filed {
    pub(super) change: KvChange,
    /// Changes are numbered in their order, from 1. A version from before the log has 0.
    pub(super) number: u64,
    /// How many changes ago the key changed before; 0: not within the log.
    before: u32,
    /// How many changes ago the key last had a change of a higher level; 0: not within the log.
    /// With it, a search skips most versions of a key that has very many.
    far: u32,
}

impl Filed {
    /// A version from before the log.
    pub(super) fn base(kv: KeyValue) -> Arc<Self> {
        Arc::new(Self {
            change: KvChange::Put(kv),
            number: 0,
            before: 0,
            far: 0,
        })
    }

    pub(super) fn version(&self) -> &KeyValue {
        self.change.version()
    }
}

/// One change in four has a higher level than 0, one in 16 a higher one than 1, and so on.
fn level(number: u64) -> u32 {
    stable_hash(number.to_le_bytes().into_iter()).leading_zeros() / 2
}

/// # Invariants
/// - `log` has every change since the last sweep, in order, and `last` is the newest one's number.
/// - `gone` has the last change of each deleted key that the log still has.
/// - `base` has the versions with which the log begins, of the keys that it changes. They are
///   missing for changes of the revision through which the store was swept.
/// - `brief` has the numbers of versions that ended within the revision that began them: no read
///   can see them.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub(super) log: Vector<Arc<Filed>>,
    last: u64,
    gone: OrdMap<Blob, Arc<Filed>>,
    base: OrdMap<Blob, Arc<Filed>>,
    brief: OrdSet<u64>,
}

impl History {
    /// The number of the oldest change in the log.
    fn first(&self) -> u64 {
        self.last + 1 - self.log.len() as u64
    }

    /// The number of changes in the log before a revision.
    pub(super) fn position(&self, revision: u64) -> usize {
        let (mut from, mut to) = (0, self.log.len());
        let mut focus = self.log.focus();
        while from < to {
            let middle = from + (to - from) / 2;
            if focus.index(middle).change.mod_revision() < revision {
                from = middle + 1;
            } else {
                to = middle;
            }
        }
        from
    }

    /// The changes from a revision on.
    pub(super) fn changes(&self, from: u64) -> impl Iterator<Item = &KvChange> {
        self.changes_at(self.position(from)..self.log.len())
    }

    /// The places in the log of one revision's changes.
    pub(super) fn places(&self, revision: u64) -> Range<usize> {
        self.position(revision)..self.position(revision + 1)
    }

    /// The changes at some places in the log.
    pub(super) fn changes_at(&self, places: Range<usize>) -> impl Iterator<Item = &KvChange> {
        let focus = self.log.focus().narrow(places);
        focus.into_iter().map(|filed| &filed.change)
    }

    /// Whether the change itself is in the log, and not only its version still visible.
    pub(super) fn has(&self, filed: &Filed) -> bool {
        filed.number >= self.first()
    }

    /// The change that is so many places before this one in the log. `None` if it has left the log,
    /// and for 0, which stands for no link.
    fn ago(&self, filed: &Filed, changes: u32) -> Option<&Arc<Filed>> {
        let number = filed.number.checked_sub(u64::from(changes))?;
        let at = number.checked_sub(self.first())?;
        let at = usize::try_from(at).ok().filter(|_| changes != 0)?;
        self.log.get(at)
    }

    /// Adds the newest change. `live` is the version that it replaces.
    pub(super) fn file(&mut self, change: KvChange, live: Option<&Arc<Filed>>) -> Arc<Filed> {
        // `imbl` copies shared nodes even if there is nothing to remove, so look first.
        let gone = if live.is_none() && self.gone.contains_key(change.key()) {
            self.gone.remove(change.key())
        } else {
            None
        };
        let number = self.last + 1;
        let (mut before, mut far) = (0, 0);
        if let Some(earlier) = live.or(gone.as_ref()) {
            if self.has(earlier) {
                before = distance(number, earlier.number);
                far = self.higher(number, earlier);
                if live.is_some() && earlier.change.mod_revision() == change.mod_revision() {
                    self.brief.insert(earlier.number);
                }
            } else {
                self.base.insert(change.key().clone(), earlier.clone());
            }
        }
        let filed = Arc::new(Filed {
            change,
            number,
            before,
            far,
        });
        if let KvChange::Delete { key, .. } = &filed.change {
            self.gone.insert(key.clone(), filed.clone());
        }
        self.last = number;
        self.log.push_back(filed.clone());
        filed
    }

    /// How many changes ago the key last had a change of a higher level than this number's. The
    /// search begins with the key's last change.
    fn higher(&self, number: u64, before: &Arc<Filed>) -> u32 {
        let own = level(number);
        let mut at = before;
        while level(at.number) <= own {
            // A far link always leads to a higher level. From level 0 the first one is enough, and
            // most changes have level 0, so this saves them from reading another change.
            if own == 0 && at.far != 0 {
                return distance(number, at.number - u64::from(at.far));
            }
            match self.ago(at, at.far) {
                Some(higher) => at = higher,
                None => return 0,
            }
        }
        distance(number, at.number)
    }

    /// What a key was at a revision, searched from its newest change.
    pub(super) fn version_at<'a>(
        &'a self,
        newest: &'a Filed,
        revision: u64,
    ) -> Option<&'a KeyValue> {
        let mut at = newest;
        while at.change.mod_revision() > revision {
            let Some(earlier) = self.step_back(at, revision) else {
                return self.base.get(at.change.key()).map(|base| base.version());
            };
            at = earlier;
        }
        match &at.change {
            KvChange::Put(kv) => Some(kv),
            KvChange::Delete { .. } => None,
        }
    }

    /// An earlier change of the same key: one later than `revision` if the far link leads there,
    /// otherwise the one before.
    fn step_back(&self, at: &Filed, revision: u64) -> Option<&Filed> {
        let far = self.ago(at, at.far);
        far.filter(|far| far.change.mod_revision() > revision)
            .or_else(|| self.ago(at, at.before))
            .map(Arc::as_ref)
    }

    /// The last changes of deleted keys.
    pub(super) fn gone(&self) -> &OrdMap<Blob, Arc<Filed>> {
        &self.gone
    }

    /// The versions with which the log begins, of the keys that it changes, by key.
    pub(super) fn replaced(&self) -> impl Iterator<Item = &KeyValue> {
        self.base.values().map(|base| base.version())
    }

    /// Drops the version of a key with which the log begins, and returns how much it took. The
    /// change that replaced it leaves the log, or no revision before that can be read.
    pub(super) fn forget_base(&mut self, key: &Blob) -> u64 {
        // As above, look first.
        if !self.base.contains_key(key) {
            return 0;
        }
        let base = self.base.remove(key);
        base.map_or(0, |base| base.change.footprint())
    }

    /// Takes the oldest change out of the log, and returns how much that frees. `is_live` tells
    /// whether this change made the key's current version.
    pub(super) fn forget_first(&mut self, is_live: impl FnOnce(&Arc<Filed>) -> bool) -> u64 {
        let first = self.log.pop_front().expect("the log is not empty");
        let key = first.change.key();
        let freed = self.forget_base(key);
        if is_live(&first) {
            return freed;
        }
        match &first.change {
            KvChange::Put(_) if self.brief.remove(&first.number).is_none() => {
                self.base.insert(key.clone(), first.clone());
                return freed;
            }
            KvChange::Put(_) => {}
            KvChange::Delete { .. } => {
                let last = self.gone.get(key);
                if last.is_some_and(|last| last.number == first.number) {
                    self.gone.remove(key);
                }
            }
        }
        freed + first.change.footprint()
    }

    /// The positions in the log of each change's predecessor, and of what is brief.
    fn links(&self) -> (impl Iterator<Item = Option<u64>>, impl Iterator<Item = u64>) {
        let first = self.first();
        let before = self.log.iter().map(move |filed| {
            let before = self.ago(filed, filed.before);
            before.map(|before| before.number - first)
        });
        (before, self.brief.iter().map(move |number| number - first))
    }
}

fn distance(from: u64, to: u64) -> u32 {
    u32::try_from(from - to).expect("no memory holds a log of four thousand million changes")
}

/// The same change. Its number depends on how much was swept since the server started.
impl PartialEq for Filed {
    fn eq(&self, other: &Self) -> bool {
        self.change == other.change
    }
}

impl Eq for Filed {}

impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        let (links, brief) = self.links();
        let (their_links, their_brief) = other.links();
        self.log == other.log
            && self.gone == other.gone
            && self.base == other.base
            && links.eq(their_links)
            && brief.eq(their_brief)
    }
}

impl Eq for History {}

#[cfg(test)]
mod tests {
    use super::super::{KvStore, Value};

    #[test]
    fn old_versions_of_a_hot_key_are_found_in_few_steps() {
        let mut store = KvStore::new();
        for _ in 0..20_000 {
            store.write_put(b"hot", Value::default(), 0);
            store.seal();
            store.write_put(b"other", Value::default(), 0);
            store.seal();
        }
        let history = &store.index.histories[super::super::index::USERS];
        let newest = store.index.live.get(b"hot".as_slice()).unwrap();
        for revision in (2..store.revision()).step_by(97) {
            let (mut at, mut steps) = (&**newest, 0);
            while at.change.mod_revision() > revision {
                at = history.step_back(at, revision).unwrap();
                steps += 1;
            }
            assert_eq!(at.change.mod_revision(), revision - revision % 2);
            assert!(steps < 150, "{steps} steps back to revision {revision}");
        }
    }
}
