//! The current versions, and the keys of leases. Never stored, but rebuilt on loading.

use std::ops::Bound;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

use super::history::{Filed, History};
use super::{Blob, KeyRange, KeyValue, KvChange, OWN_PREFIX};

pub(super) type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

impl KeyRange {
    /// The bounds of the range; `None` if it cannot hold a key.
    pub(super) fn bounds(&self) -> Option<Bounds<'_>> {
        let from = Bound::Included(self.key.as_bytes());
        match self.range_end.as_bytes() {
            [] => Some((from, from)),
            [0] => Some((from, Bound::Unbounded)),
            end if end <= self.key.as_bytes() => None,
            end => Some((from, Bound::Excluded(end))),
        }
    }

    /// Whether the range includes the key.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        match self.range_end.as_bytes() {
            [] => key == self.key.as_bytes(),
            [0] => key >= self.key.as_bytes(),
            end => key >= self.key.as_bytes() && key < end,
        }
    }
}

/// Which of the two histories has a key's changes.
pub(super) fn history_of(key: &[u8]) -> usize {
    usize::from(key.starts_with(OWN_PREFIX))
}

pub(super) const USERS: usize = 0;
pub(super) const OWN: usize = 1;

/// # Invariants
/// - No revision has changes in both histories.
/// - `live` has the current version of each key.
/// - `leases` has `(lease, key)` for each live key with a lease.
/// - `size_bytes` is the sum of the footprints of the changes in the log, and of versions that are
///   only visible.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Index {
    /// Users' keys and keys below `/quorate/` have one each, so the latter can be trimmed alone.
    pub(super) histories: [History; 2],
    pub(super) live: OrdMap<Blob, Arc<Filed>>,
    pub(super) leases: OrdSet<(u64, Blob)>,
    pub(super) size_bytes: u64,
}

impl Index {
    /// The keys of a range that exist now, in order.
    pub(super) fn live_in<'a>(
        &'a self,
        range: &'a KeyRange,
    ) -> impl Iterator<Item = (&'a Blob, &'a Arc<Filed>)> {
        let bounds = range.bounds().into_iter();
        bounds.flat_map(move |bounds| self.live.range::<_, [u8]>(bounds))
    }

    /// Adds the newest version of a key, which `make` derives from the one before.
    pub(super) fn put(&mut self, key: &[u8], make: impl FnOnce(Option<&KeyValue>) -> KeyValue) {
        let history = &mut self.histories[history_of(key)];
        if let Some(live) = self.live.get_mut(key) {
            let mut kv = make(Some(live.version()));
            // `ignore_value` takes no copy, and a state must be as large loaded as it was live.
            if kv.value.has_bytes_of(&live.version().value) {
                kv.value = live.version().value.clone();
            }
            let put = history.file(KvChange::Put(kv), Some(live));
            let before = std::mem::replace(live, put.clone());
            self.account(Some(before.version()), &put.change);
        } else {
            let put = history.file(KvChange::Put(make(None)), None);
            self.live.insert(put.change.key().clone(), put.clone());
            self.account(None, &put.change);
        }
    }

    /// Adds a deletion. The key is missing only in a log whose first changes were swept.
    pub(super) fn delete(&mut self, key: Blob, mod_revision: u64) {
        let before = self.live.remove(&key);
        let history = &mut self.histories[history_of(&key)];
        let change = KvChange::Delete { key, mod_revision };
        let gone = history.file(change, before.as_ref());
        let before = before.as_ref().map(|before| before.version());
        self.account(before, &gone.change);
    }

    /// Keeps `size_bytes` and `leases` up to date.
    fn account(&mut self, before: Option<&KeyValue>, change: &KvChange) {
        self.size_bytes += change.footprint();
        let lease_before = before.map_or(0, |before| before.lease);
        let lease_now = match change {
            KvChange::Put(kv) => kv.lease,
            KvChange::Delete { .. } => 0,
        };
        if lease_before != lease_now {
            let key = change.key();
            if lease_before != 0 {
                self.leases.remove(&(lease_before, key.clone()));
            }
            if lease_now != 0 {
                self.leases.insert((lease_now, key.clone()));
            }
        }
    }

    /// Adds a version that was current before the log's first change.
    pub(super) fn apply_base(&mut self, kv: KeyValue) {
        let base = Filed::base(kv);
        self.account(None, &base.change);
        self.live.insert(base.change.key().clone(), base);
    }

    /// The revision of the oldest change, and the history that has it.
    pub(super) fn first(&self) -> Option<(u64, usize)> {
        let first = |at: usize| Some((self.histories[at].log.front()?.change.mod_revision(), at));
        [USERS, OWN].into_iter().filter_map(first).min()
    }

    /// The revision of the newest change; 0 if there is none.
    pub(super) fn last(&self) -> u64 {
        let last = self.histories.iter().filter_map(|it| it.log.back());
        last.map(|it| it.change.mod_revision()).max().unwrap_or(0)
    }

    /// The changes of both histories from a revision on, in order.
    pub(super) fn changes(&self, from: u64) -> impl Iterator<Item = &KvChange> {
        let [mut users, mut own] =
            (self.histories.each_ref()).map(|it| it.changes(from).peekable());
        std::iter::from_fn(move || match (users.peek(), own.peek()) {
            (Some(user), Some(ours)) if ours.mod_revision() < user.mod_revision() => own.next(),
            (Some(_), _) => users.next(),
            (None, _) => own.next(),
        })
    }

    /// One revision's changes after the first `skipped`, in the order of [`Self::changes`].
    pub(super) fn changes_of(
        &self,
        revision: u64,
        mut skipped: usize,
    ) -> impl Iterator<Item = &KvChange> {
        self.histories.iter().flat_map(move |history| {
            let places = history.places(revision);
            let skipped_here = skipped.min(places.len());
            skipped -= skipped_here;
            history.changes_at(places.start + skipped_here..places.end)
        })
    }

    /// The number of changes before a revision.
    pub(super) fn position(&self, revision: u64) -> usize {
        self.histories.iter().map(|it| it.position(revision)).sum()
    }

    /// Takes the oldest change out of a history. Its version stays as long as it is visible.
    pub(super) fn forget_first(&mut self, history: usize) {
        let live = &self.live;
        self.size_bytes -= self.histories[history].forget_first(|first| {
            let held = live.get(first.change.key());
            held.is_some_and(|held| held.number == first.number)
        });
    }

    /// Drops the versions that the changes of a revision replaced. All changes before this revision
    /// must have left the log.
    pub(super) fn forget_before(&mut self, revision: u64) {
        for history in &mut self.histories {
            let log = history.log.clone();
            let changes = log.iter().map(|filed| &filed.change);
            for change in changes.take_while(|change| change.mod_revision() == revision) {
                self.size_bytes -= history.forget_base(change.key());
            }
        }
    }
}
