//! Reads of the key space, at the newest and at earlier revisions.

use std::ops::Bound;

use super::index::{Bounds, OWN, history_of};
use super::{
    Blob, KeyValue, KvChange, KvError, KvStore, Range, RangeReply, SortOrder, SortTarget, Txn,
    TxnReply, Value,
};

/// A limited read buffers `2 * limit + SPARE_KEYS` keys, then sorts them and keeps `limit`.
const SPARE_KEYS: usize = 128;

impl KvStore {
    /// The current version of a key.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&KeyValue> {
        self.index.live.get(key).map(|live| live.version())
    }

    /// The current versions of the keys with a prefix, in their order.
    pub(crate) fn starting_with<'a>(
        &'a self,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = &'a KeyValue> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        let live = self.index.live.range::<_, [u8]>(from);
        live.take_while(move |(key, _)| key.starts_with(prefix))
            .map(|(_, live)| live.version())
    }

    /// A key at a revision. `None` also if the revision was compacted or does not exist yet.
    #[must_use]
    pub fn get_at(&self, key: &[u8], revision: u64) -> Option<KeyValue> {
        let at = history_of(key);
        // The last trimmed revision's versions are still there, as the next one's previous ones.
        let is_trimmed = at == OWN && revision.saturating_add(1) < self.own_compacted;
        if is_trimmed || revision < self.compacted() || revision > self.revision {
            return None;
        }
        let history = &self.index.histories[at];
        let newest = self
            .index
            .live
            .get(key)
            .or_else(|| history.gone().get(key))?;
        history.version_at(newest, revision).cloned()
    }

    /// Reads a range of keys.
    ///
    /// # Errors
    /// [`KvError::Compacted`], [`KvError::FutureRevision`]: the revision cannot be read.
    pub fn range(&self, asked: &Range) -> Result<RangeReply, KvError> {
        let at = self.readable(asked)?;
        let Some(bounds) = asked.range.bounds() else {
            return Ok(RangeReply::default());
        };
        let limit = usize::try_from(asked.limit).unwrap_or(0);
        // As in etcd, only an order or a filter makes a read look at all keys before the limit
        // applies. A sort target without an order does not.
        let is_cut_early = limit > 0 && asked.sort_order == SortOrder::None && !is_filtered(asked);
        let fetched = match (asked.count_only, is_cut_early) {
            (true, _) => 0,
            (false, true) => limit.saturating_add(1),
            (false, false) => usize::MAX,
        };
        let (mut found, mut count, mut matches) = (Vec::new(), 0, 0);
        let found_max = limit.saturating_mul(2).saturating_add(SPARE_KEYS);
        self.scan(bounds, at).for_each(|kv| {
            count += 1;
            if matches < fetched && passes_filters(asked, kv) {
                matches += 1;
                found.push(kv);
                if limit > 0 && found.len() == found_max {
                    sort(asked, &mut found, limit);
                    found.truncate(limit);
                }
            }
        });
        let more = limit > 0 && matches > limit;
        let kept = if more { limit } else { matches };
        sort(asked, &mut found, kept);
        found.truncate(kept);
        let nothing = Value::default();
        let kvs = found
            .into_iter()
            .map(|kv| {
                let value = if asked.keys_only { &nothing } else { &kv.value };
                KeyValue {
                    key: kv.key.clone(),
                    value: value.clone(),
                    ..*kv
                }
            })
            .collect();
        Ok(RangeReply { kvs, more, count })
    }

    /// How many keys [`range`](Self::range) returns, counted without collecting them. 0 if it fails.
    #[must_use]
    pub fn range_len(&self, asked: &Range) -> usize {
        let (Ok(at), Some(bounds)) = (self.readable(asked), asked.range.bounds()) else {
            return 0;
        };
        let limit = match usize::try_from(asked.limit) {
            _ if asked.count_only => 0,
            Ok(limit @ 1..) => limit,
            _ => usize::MAX,
        };
        let found = self.scan(bounds, at).filter(|kv| passes_filters(asked, kv));
        found.take(limit).count()
    }

    /// Answers a transaction without the log. Anything that it writes is lost, so check
    /// [`Txn::is_read_only`] first.
    ///
    /// # Errors
    /// Those of its reads.
    pub fn read_txn(&self, txn: &Txn) -> Result<TxnReply, KvError> {
        self.clone().execute_txn(txn, &|_| true)
    }

    /// The changes from a revision on, in order. Those before [`KvStore::compacted_in`] are
    /// missing; callers that need them must be told so.
    pub fn changes(&self, from_revision: u64) -> impl Iterator<Item = &KvChange> {
        self.index.changes(from_revision.max(self.compacted()))
    }

    /// One revision's changes after the first `skipped`, which are not visited. The revision must
    /// not be before [`KvStore::own_compacted`].
    pub fn changes_of(&self, revision: u64, skipped: usize) -> impl Iterator<Item = &KvChange> {
        self.index.changes_of(revision, skipped)
    }

    /// The keys attached to a lease, in order.
    pub fn lease_keys(&self, lease: u64) -> impl Iterator<Item = &Blob> {
        self.index
            .leases
            .range((lease, Blob::default())..)
            .take_while(move |(of, _)| *of == lease)
            .map(|(_, key)| key)
    }

    /// The look-up of [`LeaseKeys`](super::LeaseKeys).
    pub fn lease_lookup(&self) -> impl Fn(u64, Blob) -> Option<Blob> {
        |lease, from| {
            let (of, key) = self.index.leases.range((lease, from)..).next()?;
            (*of == lease).then(|| key.clone())
        }
    }

    /// The leases that have keys, in order.
    pub fn leases(&self) -> impl Iterator<Item = u64> {
        let mut last = None;
        self.index.leases.iter().filter_map(move |(lease, _)| {
            let is_new = last != Some(*lease);
            last = Some(*lease);
            is_new.then_some(*lease)
        })
    }

    /// The revision to read at; `None` for the newest.
    fn readable(&self, read: &Range) -> Result<Option<u64>, KvError> {
        let asked = match u64::try_from(read.revision) {
            Err(_) | Ok(0) => return Ok(None),
            Ok(asked) => asked,
        };
        if asked > self.revision {
            let now = self.revision;
            return Err(KvError::FutureRevision { asked, now });
        }
        let compacted = self.compacted_in(&read.range);
        if asked < compacted {
            return Err(KvError::Compacted { asked, compacted });
        }
        let is_now = asked == self.revision && !self.is_writing();
        Ok((!is_now).then_some(asked))
    }

    /// The versions within the bounds at a revision, or the current ones, by key.
    pub(super) fn scan<'a>(
        &'a self,
        bounds: Bounds<'a>,
        at: Option<u64>,
    ) -> impl Iterator<Item = &'a KeyValue> {
        let live = at
            .is_none()
            .then(|| self.index.live.range::<_, [u8]>(bounds));
        let live = live.into_iter().flatten().map(|(_, it)| it.version());
        live.chain(at.into_iter().flat_map(move |it| self.scan_at(bounds, it)))
    }

    /// The versions within the bounds at a revision, by key.
    pub(super) fn scan_at<'a>(
        &'a self,
        bounds: Bounds<'a>,
        revision: u64,
    ) -> impl Iterator<Item = &'a KeyValue> {
        let histories = &self.index.histories;
        let maps = std::iter::once(&self.index.live).chain(histories.iter().map(|it| it.gone()));
        let mut sources = Vec::from_iter(maps.map(|it| it.range::<_, [u8]>(bounds).peekable()));
        let by_key = std::iter::from_fn(move || {
            let heads = sources.iter_mut().filter_map(|it| Some((it.peek()?.0, it)));
            heads.min_by_key(|(key, _)| *key)?.1.next()
        });
        by_key.filter_map(move |(key, newest)| {
            histories[history_of(key)].version_at(newest, revision)
        })
    }
}

fn is_filtered(asked: &Range) -> bool {
    asked.min_mod_revision != 0
        || asked.max_mod_revision != 0
        || asked.min_create_revision != 0
        || asked.max_create_revision != 0
}

fn passes_filters(asked: &Range, kv: &KeyValue) -> bool {
    let is_within = |revision: u64, min: i64, max: i64| {
        let revision = i64::try_from(revision).unwrap_or(i64::MAX);
        (min == 0 || revision >= min) && (max == 0 || revision <= max)
    };
    !is_filtered(asked)
        || is_within(
            kv.mod_revision,
            asked.min_mod_revision,
            asked.max_mod_revision,
        ) && is_within(
            kv.create_revision,
            asked.min_create_revision,
            asked.max_create_revision,
        )
}

/// Puts the first `kept` elements in order. Equal ones are in key order, in both directions.
fn sort(asked: &Range, found: &mut [&KeyValue], kept: usize) {
    let order = match (asked.sort_order, asked.sort_target) {
        (SortOrder::None, SortTarget::Key) => return,
        // Without an order, a target other than the key means ascending.
        (SortOrder::None, _) => SortOrder::Ascend,
        (order, _) => order,
    };
    let compare = |a: &&KeyValue, b: &&KeyValue| {
        let ascending = match asked.sort_target {
            SortTarget::Key => a.key.cmp(&b.key),
            SortTarget::Version => a.version.cmp(&b.version),
            SortTarget::Create => a.create_revision.cmp(&b.create_revision),
            SortTarget::Mod => a.mod_revision.cmp(&b.mod_revision),
            SortTarget::Value => a.value().cmp(&b.value()),
        };
        if order == SortOrder::Descend {
            ascending.reverse()
        } else {
            ascending
        }
    };
    if kept == found.len() {
        return found.sort_by(compare);
    }
    // Selection takes linear time, but is not stable.
    let then_by_key = |a: &&KeyValue, b: &&KeyValue| compare(a, b).then_with(|| a.key.cmp(&b.key));
    found.select_nth_unstable_by(kept - 1, then_by_key);
    found[..kept].sort_by(then_by_key);
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, filled, found, pairs, put, read, run};
    use super::*;

    fn three() -> KvStore {
        filled(&[("a", "2"), ("b", "3"), ("c", "1"), ("a", "4")])
    }

    #[test]
    fn ends_of_ranges_mean_what_they_mean_in_etcd() {
        let store = three();
        for (key, end, keys) in [
            ("a", "", "a"),
            ("aa", "", ""),
            ("a", "c", "ab"),
            ("b", "\0", "bc"),
            ("\0", "\0", "abc"),
            ("b", "a", ""),
            ("b", "b", ""),
        ] {
            assert_eq!(found(&store, &read(key, end)), keys, "{key:?} {end:?}");
        }
    }

    #[test]
    fn limit_cuts_and_says_so_and_counts_all() {
        let limited = Range {
            limit: 2,
            ..read("a", "\0")
        };
        let reply = three().range(&limited).unwrap();
        assert_eq!((reply.kvs.len(), reply.more, reply.count), (2, true, 3));
        let just = Range {
            limit: 3,
            ..limited.clone()
        };
        assert!(!three().range(&just).unwrap().more);
        let counted = Range {
            count_only: true,
            limit: 1,
            ..limited
        };
        let reply = three().range(&counted).unwrap();
        assert_eq!((reply.kvs.len(), reply.more, reply.count), (0, false, 3));
    }

    #[test]
    fn a_limit_gives_the_start_of_the_whole_order_also_among_equals() {
        let texts =
            Vec::from_iter((0..300).map(|it| [it * 37 % 211, it % 7].map(|it| it.to_string())));
        let store = filled(&Vec::from_iter(
            texts.iter().map(|[key, value]| (&**key, &**value)),
        ));
        for sort_order in [SortOrder::Ascend, SortOrder::Descend] {
            for sort_target in [
                SortTarget::Key,
                SortTarget::Version,
                SortTarget::Mod,
                SortTarget::Value,
            ] {
                let first = |limit| {
                    let asked = Range {
                        limit,
                        sort_order,
                        sort_target,
                        ..read("0", "\0")
                    };
                    let kvs = store.range(&asked).unwrap().kvs;
                    assert_eq!(store.range_len(&asked), kvs.len());
                    kvs
                };
                for limit in [1_u8, 2, 37, 50, 210, 211] {
                    assert_eq!(first(limit.into()), first(0)[..limit.into()]);
                }
            }
        }
    }

    /// As etcd 3.4.23 answered.
    #[test]
    fn target_without_an_order_sorts_what_the_limit_left() {
        let sorted = |limit, sort_order, sort_target| {
            let asked = Range {
                limit,
                sort_order,
                sort_target,
                ..read("a", "\0")
            };
            found(&three(), &asked)
        };
        assert_eq!(sorted(1, SortOrder::None, SortTarget::Version), "b");
        assert_eq!(sorted(1, SortOrder::Ascend, SortTarget::Value), "c");
        assert_eq!(sorted(0, SortOrder::None, SortTarget::Value), "cba");
        assert_eq!(sorted(0, SortOrder::Descend, SortTarget::Version), "abc");
        assert_eq!(sorted(0, SortOrder::Descend, SortTarget::Mod), "acb");
        assert_eq!(sorted(2, SortOrder::Descend, SortTarget::Key), "cb");
    }

    #[test]
    fn filters_leave_the_count_alone() {
        let asked = Range {
            min_mod_revision: 4,
            max_create_revision: 3,
            ..read("a", "\0")
        };
        let reply = three().range(&asked).unwrap();
        assert_eq!(pairs(&reply), [("a".into(), "4".into())]);
        assert_eq!(reply.count, 3);
        let none = Range {
            max_mod_revision: -1,
            ..read("a", "\0")
        };
        assert_eq!(found(&three(), &none), "");
    }

    #[test]
    fn earlier_revisions_are_read_as_they_were() {
        let mut store = three();
        run(&mut store, &delete("b"));
        let at = |store: &KvStore, revision| {
            let asked = Range {
                revision,
                ..read("a", "\0")
            };
            store.range(&asked).map(|reply| pairs(&reply).len())
        };
        let counts: Vec<_> = (1..7).map(|revision| at(&store, revision)).collect();
        assert_eq!(counts, [Ok(0), Ok(1), Ok(2), Ok(3), Ok(3), Ok(2)]);
        let future = KvError::FutureRevision { asked: 7, now: 6 };
        assert_eq!(at(&store, 7), Err(future));
        store.compact(5).unwrap();
        let compacted = KvError::Compacted {
            asked: 4,
            compacted: 5,
        };
        assert_eq!(at(&store, 4), Err(compacted));
        assert_eq!(at(&store, 5), Ok(3));
        assert_eq!(at(&store, -4), Ok(2), "not positive: the newest");
        assert_eq!(store.get_at(b"b", 4), None);
        assert_eq!(store.get_at(b"b", 5).unwrap().mod_revision, 3);
        assert_eq!(store.get_at(b"b", 6), None);
    }

    #[test]
    fn keys_only_leaves_the_values_out() {
        let asked = Range {
            keys_only: true,
            ..read("a", "")
        };
        let reply = three().range(&asked).unwrap();
        assert_eq!(pairs(&reply), [("a".into(), String::new())]);
    }

    #[test]
    fn changes_begin_at_the_revision_asked_for() {
        let store = three();
        let revisions = |from| -> Vec<u64> {
            let changes = store.changes(from);
            changes.map(KvChange::mod_revision).collect()
        };
        assert_eq!(revisions(0), [2, 3, 4, 5]);
        assert_eq!(revisions(4), [4, 5]);
        assert!(revisions(6).is_empty());
    }

    #[test]
    fn older_versions_do_not_see_later_writes() {
        let mut store = three();
        let before = store.clone();
        run(&mut store, &put("d", "5"));
        assert_eq!(found(&before, &read("a", "\0")), "abc");
        assert_eq!(before.revision(), 5);
    }
}
