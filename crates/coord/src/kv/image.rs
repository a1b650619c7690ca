//! The stored form of the key space in snapshots: the versions that were current before the log
//! begins, and the log. Loading checks and replays it, and never panics.

use std::fmt;

use serde::de::{DeserializeSeed, Error as _, SeqAccess, Visitor};
use serde::ser::{SerializeSeq, SerializeStruct};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::history::History;
use super::index::{Index, history_of};
use super::value::Rests;
use super::{KeyValue, KvChange, KvStore};
use crate::snapshot::ensure;

/// No real counter reaches this. A larger one in an image would overflow.
const NUMBER_MAX: u64 = 1 << 62;

/// Version 1 of the section `kv`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    /// Stored as [`FIELDS`].
    pub(crate) keys: KvStore,
    pub(crate) own_compacted: u64,
}

impl From<&KvStore> for V1 {
    fn from(store: &KvStore) -> Self {
        Self {
            keys: store.clone(),
            own_compacted: store.own_compacted,
        }
    }
}

impl From<V1> for KvStore {
    fn from(stored: V1) -> Self {
        Self {
            own_compacted: stored.own_compacted,
            ..stored.keys
        }
    }
}

/// The stored fields. `base` is sorted by key.
const FIELDS: &[&str] = &["revision", "compaction", "swept", "base", "log"];

impl Serialize for KvStore {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut to = to.serialize_struct("KvStore", FIELDS.len())?;
        to.serialize_field("revision", &self.revision)?;
        to.serialize_field("compaction", &self.compaction)?;
        to.serialize_field("swept", &self.swept)?;
        to.serialize_field("base", &self.base())?;
        to.serialize_field("log", &Log(self))?;
        to.end()
    }
}

struct Log<'a>(&'a KvStore);

impl Serialize for Log<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let index = &self.0.index;
        let mut to = to.serialize_seq(Some(index.position(u64::MAX)))?;
        (index.changes(0)).try_for_each(|change| to.serialize_element(change))?;
        to.end()
    }
}

impl<'de> Deserialize<'de> for KvStore {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_struct("KvStore", FIELDS, Fields)
    }
}

/// Replays changes while it reads them. A list of them would take more memory than the key space,
/// where groups share most of their values.
struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = KvStore;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key space")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<KvStore, A::Error> {
        let missing = |at: usize| A::Error::missing_field(FIELDS[at]);
        let revision = from.next_element()?.ok_or_else(|| missing(0))?;
        let compaction: Option<u64> = from.next_element()?.ok_or_else(|| missing(1))?;
        let swept = from.next_element()?.ok_or_else(|| missing(2))?;
        let mut replay = Replay::default();
        let base = Each(&mut |kv| replay.add_base(kv));
        from.next_element_seed(base)?.ok_or_else(|| missing(3))?;
        let log = Each(&mut |change| replay.add_change(change));
        from.next_element_seed(log)?.ok_or_else(|| missing(4))?;
        let store = KvStore {
            revision,
            compaction,
            swept,
            own_compacted: 0,
            index: replay.index,
        };
        store.check_primary().map_err(A::Error::custom)?;
        Ok(store)
    }
}

/// Reads a list, and passes each item to a function.
struct Each<'a, T>(&'a mut dyn FnMut(T) -> Result<(), String>);

impl<'de, T: Deserialize<'de>> DeserializeSeed<'de> for Each<'_, T> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_seq(self)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Each<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<(), A::Error> {
        while let Some(item) = from.next_element()? {
            self.0(item).map_err(A::Error::custom)?;
        }
        Ok(())
    }
}

impl KvStore {
    /// Checks what is cheap to check: the counters, and that the log is within them.
    pub(crate) fn check_primary(&self) -> Result<(), String> {
        ensure(
            self.swept <= self.compacted()
                && self.compacted() <= self.revision
                && (1..NUMBER_MAX).contains(&self.revision),
            || {
                format!(
                    "key-value revision {}, compacted {:?}, swept {}",
                    self.revision, self.compaction, self.swept
                )
            },
        )?;
        ensure(self.own_compacted <= self.revision, || {
            format!(
                "own keys are trimmed through revision {}",
                self.own_compacted
            )
        })?;
        let last = self.index.last();
        ensure(last <= self.revision, || {
            format!(
                "a key changed at revision {last}, after the newest, {}",
                self.revision
            )
        })?;
        let first = self.index.first().map_or(u64::MAX, |(first, _)| first);
        ensure(self.swept <= first, || {
            format!(
                "swept through revision {}, but the log has a change of {first}",
                self.swept
            )
        })
    }

    /// Asserts that everything derived equals what it is derived from. O(n).
    ///
    /// # Panics
    /// If it does not, which is a bug of ours.
    pub fn check_invariants(&self) {
        if let Err(broken) = self.check_primary() {
            panic!("the key space is broken at {}: {broken}", self.revision);
        }
        match self.replayed() {
            Ok(index) => assert!(
                index == self.index,
                "an index differs: {index:?} rebuilt, {:?} kept",
                self.index
            ),
            Err(broken) => panic!("the key space is broken at {}: {broken}", self.revision),
        }
    }

    /// The index that loading would build.
    fn replayed(&self) -> Result<Index, String> {
        let mut replay = Replay::default();
        for kv in self.base() {
            replay.add_base(kv.clone())?;
        }
        for change in self.index.changes(0) {
            replay.add_change(change.clone())?;
        }
        Ok(replay.index)
    }

    /// The versions whose own change is no longer in the log, by key. They were current when the
    /// log begins.
    fn base(&self) -> Vec<&KeyValue> {
        let histories = &self.index.histories;
        let live = self.index.live.values();
        let mut base: Vec<&KeyValue> = live
            .filter(|live| !histories[history_of(live.change.key())].has(live))
            .map(|live| live.version())
            .chain(histories.iter().flat_map(History::replaced))
            .collect();
        base.sort_by(|a, b| a.key.cmp(&b.key));
        base
    }
}

/// Rebuilds the index: first from the versions before the log, then from the changes. After an
/// error the index is of no use.
#[derive(Default)]
struct Replay {
    index: Index,
    rests: Rests,
    /// The revision of the log's first change.
    first: Option<u64>,
    /// The highest revision so far, in each history.
    last: [u64; 2],
}

impl Replay {
    fn add_base(&mut self, mut kv: KeyValue) -> Result<(), String> {
        let last = self.index.live.get_max();
        ensure(last.is_none_or(|(last, _)| *last < kv.key), || {
            format!("key {:?} is out of order", kv.key)
        })?;
        ensure(
            1 <= kv.create_revision
                && kv.create_revision <= kv.mod_revision
                && (1..NUMBER_MAX).contains(&kv.version),
            || format!("impossible numbers: {kv:?}"),
        )?;
        let last = &mut self.last[history_of(&kv.key)];
        *last = kv.mod_revision.max(*last);
        self.rests.share(&mut kv);
        self.index.apply_base(kv);
        Ok(())
    }

    fn add_change(&mut self, change: KvChange) -> Result<(), String> {
        let (key, revision) = (change.key().clone(), change.mod_revision());
        let last = std::mem::replace(&mut self.last[history_of(&key)], revision);
        let last = last.max(self.index.last());
        ensure(last <= revision, || {
            format!("a change of revision {revision} follows one of {last}")
        })?;
        // For the first revision, the change before it may have been swept.
        let mut is_sound = *self.first.get_or_insert(revision) == revision;
        if let KvChange::Put(mut kv) = change {
            self.rests.share(&mut kv);
            self.index.put(&key, |before| {
                is_sound |= follows(&kv, before);
                // All versions of a key share its bytes.
                let key = before.map_or(kv.key, |before| before.key.clone());
                KeyValue { key, ..kv }
            });
        } else {
            let live = self.index.live.get(&key).map(|it| it.change.key());
            is_sound |= live.is_some();
            let shared = live.unwrap_or(&key).clone();
            self.index.delete(shared, revision);
        }
        ensure(is_sound, || {
            format!("the change of {key:?} at revision {revision} does not follow the one before")
        })
    }
}

/// Whether a put could have made this version of the one before.
fn follows(kv: &KeyValue, before: Option<&KeyValue>) -> bool {
    match before {
        None => kv.create_revision == kv.mod_revision && kv.version == 1,
        Some(before) => {
            kv.create_revision == before.create_revision
                && before.version.checked_add(1) == Some(kv.version)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, filled, put, put_leased, run, txn};
    use super::*;

    fn stored(store: &KvStore) -> Vec<u8> {
        postcard::to_allocvec(store).unwrap()
    }

    #[derive(Serialize)]
    struct Image {
        revision: u64,
        compaction: Option<u64>,
        swept: u64,
        base: Vec<KeyValue>,
        log: Vec<KvChange>,
    }

    fn loads(image: &Image) -> bool {
        postcard::from_bytes::<KvStore>(&postcard::to_allocvec(image).unwrap()).is_ok()
    }

    fn sample() -> KvStore {
        let mut store = filled(&[("a", "1"), ("b", "1"), ("a", "2")]);
        run(&mut store, &put_leased("c", 7));
        run(
            &mut store,
            &txn([put("a", "3"), delete("b"), put("d", "1")]),
        );
        run(&mut store, &put("a", "4"));
        store
    }

    #[test]
    fn equal_versions_of_a_key_share_their_bytes_before_and_after_loading() {
        let value = "v".repeat(1_000);
        let live = filled(&[("a", &value), ("a", &value)]);
        let loaded: KvStore = postcard::from_bytes(&stored(&live)).unwrap();
        for store in [live, loaded] {
            let versions = store.index.changes(0).map(KvChange::version);
            let places = Vec::from_iter(versions.map(|it| it.value().as_ptr()));
            assert_eq!(places, [places[0]; 2]);
        }
    }

    #[test]
    fn stored_space_comes_back_wherever_the_sweep_stopped() {
        let mut store = sample();
        store.compact(7).unwrap();
        loop {
            let loaded: KvStore = postcard::from_bytes(&stored(&store)).unwrap();
            assert_eq!(loaded, store);
            loaded.check_invariants();
            if !store.sweep(1) {
                break;
            }
        }
    }

    #[test]
    fn rotten_bytes_are_refused_or_read_and_never_stop_the_process() {
        let store = sample();
        let bytes = stored(&store);
        for at in 0..bytes.len() {
            assert!(postcard::from_bytes::<KvStore>(&bytes[..at]).is_err());
            for bit in 0..8 {
                let mut rotten = bytes.clone();
                rotten[at] ^= 1 << bit;
                if let Ok(mut loaded) = postcard::from_bytes::<KvStore>(&rotten) {
                    loaded.check_invariants();
                    let now = i64::try_from(loaded.revision()).unwrap();
                    if loaded.compact(now).is_ok() {
                        while loaded.sweep(1) {}
                    }
                    run(&mut loaded, &put("a", "5"));
                }
            }
        }
    }

    #[test]
    fn images_that_contradict_themselves_are_refused() {
        let base = |key: &str, mod_revision| KeyValue {
            key: key.into(),
            create_revision: 2,
            mod_revision,
            version: 1,
            ..KeyValue::default()
        };
        let gone = |key: &str, mod_revision| KvChange::Delete {
            key: key.into(),
            mod_revision,
        };
        let image = || Image {
            revision: 9,
            compaction: Some(5),
            swept: 5,
            base: vec![base("a", 3), base("b", 4)],
            log: vec![gone("a", 6), gone("b", 7)],
        };
        assert!(loads(&image()));
        type Break = fn(&mut Image);
        let broken: [(&str, Break); 9] = [
            ("swept, compacted and now", |i| i.swept = 6),
            ("compacted in the future", |i| i.compaction = Some(10)),
            ("changes in the future", |i| i.revision = 6),
            ("a log below the sweep", |i| i.swept = 7),
            ("keys out of order", |i| i.base.swap(0, 1)),
            ("changes out of order", |i| i.log.swap(0, 1)),
            ("a base after the log", |i| i.base[0].mod_revision = 7),
            ("a version that does not rise", |i| {
                i.log[1] = KvChange::Put(KeyValue {
                    mod_revision: 7,
                    ..i.base[1].clone()
                });
            }),
            ("a key deleted twice", |i| {
                i.log.push(KvChange::Delete {
                    key: "b".into(),
                    mod_revision: 8,
                });
            }),
        ];
        for (what, break_it) in broken {
            let mut image = image();
            break_it(&mut image);
            assert!(!loads(&image), "{what}");
        }
    }
}
