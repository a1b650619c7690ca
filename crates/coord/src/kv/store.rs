//! The key space at one version: its log of changes, what is derived from it, and the functions
//! that write it.
//!
//! `txn` and `compact` check requests before they write anything.

use super::index::Index;
use super::{Blob, KeyValue, KvChange, Value};

/// The prefix of the state machine's own keys, which clients cannot write.
pub const OWN_PREFIX: &[u8] = b"/quorate/";

/// Bytes that a change takes beside its key and value: its numbers, and its places in log and
/// index.
const CHANGE_BYTES: u64 = 128;

impl KvChange {
    /// The key that changed.
    #[must_use]
    pub fn key(&self) -> &Blob {
        match self {
            KvChange::Put(kv) => &kv.key,
            KvChange::Delete { key, .. } => key,
        }
    }

    /// The revision of the change.
    #[must_use]
    pub fn mod_revision(&self) -> u64 {
        match self {
            KvChange::Put(kv) => kv.mod_revision,
            KvChange::Delete { mod_revision, .. } => *mod_revision,
        }
    }

    /// The version that a put made.
    ///
    /// # Panics
    /// For a deletion, which is never filed as a version.
    pub(super) fn version(&self) -> &KeyValue {
        match self {
            KvChange::Put(kv) => kv,
            KvChange::Delete { .. } => panic!("{self:?} is filed as a version"),
        }
    }

    /// Roughly the bytes that it takes in the key space.
    #[must_use]
    pub fn footprint(&self) -> u64 {
        let value = match self {
            KvChange::Put(kv) => kv.value_len(),
            KvChange::Delete { .. } => 0,
        };
        (self.key().len() + value) as u64 + CHANGE_BYTES
    }
}

/// The key space at one version. A clone shares structure and is O(1).
///
/// # Invariants
/// - `swept <= compacted <= revision`; `revision` and `compaction` never decrease.
/// - The history has every change after `swept`, of own keys only from `own_compacted` on. Of those
///   below `compaction`, a prefix may be gone.
/// - `index` is derived from its log and from the versions that were current at its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KvStore {
    pub(super) revision: u64,
    /// The revision of the last compaction; `None` before the first one, which may be at 0.
    pub(super) compaction: Option<u64>,
    /// The last compaction whose memory was freed.
    pub(super) swept: u64,
    /// The changes of own keys before this revision were trimmed.
    pub(super) own_compacted: u64,
    pub(super) index: Index,
}

impl Default for KvStore {
    fn default() -> Self {
        Self::new()
    }
}

impl KvStore {
    /// The empty key space, at revision 1 as in etcd.
    #[must_use]
    pub fn new() -> Self {
        Self {
            revision: 1,
            compaction: None,
            swept: 0,
            own_compacted: 0,
            index: Index::default(),
        }
    }

    /// The revision of the last change.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The last compaction's revision, which is the oldest that can be read; 0 before the first
    /// one.
    #[must_use]
    pub fn compacted(&self) -> u64 {
        self.compaction.unwrap_or(0)
    }

    /// The last compaction whose memory was freed: equals `compacted` if nothing is left to sweep.
    #[must_use]
    pub fn swept(&self) -> u64 {
        self.swept
    }

    /// The number of keys.
    #[must_use]
    pub fn key_count(&self) -> u64 {
        self.index.live.len() as u64
    }

    /// Roughly the bytes that the key space takes, with its history. A sweep lowers it.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.index.size_bytes
    }

    /// How many keys have a lease.
    #[must_use]
    pub fn leased_key_count(&self) -> usize {
        self.index.leases.len()
    }

    /// Deletes a lease's keys at one revision and in key order, as etcd does. `false` if it had
    /// none.
    pub(crate) fn end_lease(&mut self, lease: u64) -> bool {
        let keys: Vec<Blob> = self.lease_keys(lease).cloned().collect();
        for key in &keys {
            self.write_delete(key);
        }
        self.seal()
    }

    /// Writes some of the state machine's own keys at one revision and in their order: each is
    /// `prefix` and a name. No value deletes the key. Of several changes to one key, the last
    /// counts. `false` if nothing changed.
    pub(crate) fn write_own<N: AsRef<str>>(
        &mut self,
        prefix: &str,
        changes: Vec<(N, Option<Value>)>,
    ) -> bool {
        self.write_own_as(prefix, changes, |value| value)
    }

    /// Like [`write_own`](Self::write_own), with values that are made only when they are written.
    pub(crate) fn write_own_as<N: AsRef<str>, V>(
        &mut self,
        prefix: &str,
        mut changes: Vec<(N, Option<V>)>,
        mut value_of: impl FnMut(V) -> Value,
    ) -> bool {
        assert!(
            prefix.as_bytes().starts_with(OWN_PREFIX),
            "{prefix:?} is not ours"
        );
        changes.sort_by(|(a, _), (b, _)| a.as_ref().cmp(b.as_ref()));
        let mut changes = changes.into_iter().peekable();
        let mut key = prefix.to_owned();
        while let Some((name, value)) = changes.next() {
            let next = changes.peek();
            if next.is_some_and(|(next, _)| next.as_ref() == name.as_ref()) {
                continue;
            }
            key.truncate(prefix.len());
            key.push_str(name.as_ref());
            match value {
                Some(value) => self.write_put(key.as_bytes(), value_of(value), 0),
                None => self.write_delete(key.as_bytes()),
            }
        }
        self.seal()
    }

    /// Continues at a much later revision, without history. A restored key space does this, so that
    /// no client confuses its revisions with those of the original.
    pub(crate) fn raise(&mut self, by: u64) {
        self.revision = self.revision.saturating_add(by);
        self.compaction = Some(self.revision);
    }

    /// Writes a version at the next revision.
    pub(super) fn write_put(&mut self, key: &[u8], value: Value, lease: u64) {
        let mod_revision = self.revision + 1;
        self.index.put(key, |before| KeyValue {
            // All versions of a key share its bytes.
            key: before.map_or_else(|| Blob::from(key), |before| before.key.clone()),
            value,
            create_revision: before.map_or(mod_revision, |before| before.create_revision),
            mod_revision,
            version: before.map_or(1, |before| before.version + 1),
            lease,
        });
    }

    /// Deletes a key at the next revision, if it exists.
    pub(super) fn write_delete(&mut self, key: &[u8]) {
        if let Some(before) = self.get(key) {
            let key = before.key.clone();
            self.index.delete(key, self.revision + 1);
        }
    }

    /// Whether the next revision has changes.
    pub(super) fn is_writing(&self) -> bool {
        self.index.last() > self.revision
    }

    /// Ends the next revision, if it has changes.
    pub(super) fn seal(&mut self) -> bool {
        let changed = self.is_writing();
        self.revision += u64::from(changed);
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{filled, found, put, put_leased, read, run};
    use super::*;

    #[test]
    fn lease_takes_its_keys_along_at_one_revision_in_their_order() {
        let mut store = filled(&[("d", "1")]);
        for (key, lease) in [("c", 7), ("a", 7), ("b", 8)] {
            run(&mut store, &put_leased(key, lease));
        }
        assert_eq!(store.leases().collect::<Vec<_>>(), [7, 8]);
        assert!(store.end_lease(7));
        assert_eq!(store.revision(), 6);
        let keys: Vec<_> = store.changes(6).map(|change| change.key()).collect();
        assert_eq!(keys, [&Blob::from("a"), &Blob::from("c")]);
        assert!(!store.end_lease(7), "it has none any more");
        assert_eq!(store.revision(), 6);
        assert_eq!(found(&store, &read("a", "\0")), "bd");
    }

    #[test]
    fn own_changes_share_a_revision_and_the_last_of_a_key_counts() {
        let mut store = KvStore::new();
        let changes = vec![
            ("b", Some("1".into())),
            ("a", Some("1".into())),
            ("b", Some("2".into())),
            ("missing", None),
        ];
        assert!(store.write_own("/quorate/groups/", changes));
        assert_eq!((store.revision(), store.changes(0).count()), (2, 2));
        assert_eq!(&*store.get(b"/quorate/groups/b").unwrap().value(), b"2");
        let nothing = vec![("missing", None)];
        assert!(!store.write_own("/quorate/groups/", nothing));
        assert!(store.write_own("/quorate/groups/", vec![("a", None)]));
        assert_eq!(store.revision(), 3);
        store.check_invariants();
    }

    #[test]
    fn raised_space_keeps_its_keys_and_gives_up_its_history() {
        let mut store = filled(&[("a", "1"), ("a", "2")]);
        store.raise(1 << 40);
        store.check_invariants();
        assert_eq!(store.compacted(), store.revision());
        assert_eq!(store.get(b"a").unwrap().mod_revision, 3);
        assert!(!store.sweep(9));
        run(&mut store, &put("a", "3"));
        assert_eq!(store.get(b"a").unwrap().mod_revision, (1 << 40) + 4);
    }
}
