//! How much an operation finds, worked out before it runs, so that a server can admit or refuse it.

use std::collections::BTreeMap;

use super::effort::HISTORY_EFFORT;
use super::{KeyRange, KeyValue, KvOp, KvOpReply, KvStore, Range};

/// What a key of an answer takes beside its bytes, while the answer is built.
const ANSWER_KEY_BYTES: usize = 256;
/// What deleting a key takes until the next compaction: its tombstone, its event, and the copied
/// parts of the index.
const DELETED_KEY_BYTES: usize = 768;

fn size(kv: &KeyValue) -> usize {
    kv.key.len() + kv.value_len()
}

/// An answer's bytes are copied once, and then encoded.
fn memory_of(kv: &KeyValue, keys_only: bool) -> usize {
    ANSWER_KEY_BYTES + 2 * if keys_only { kv.key.len() } else { size(kv) }
}

/// Sums the keys that an operation's reads return, in the larger branch of each transaction.
/// `count` gets a read and its limit. It stops adding once the sum exceeds `enough`.
fn answer_keys(op: &KvOp, enough: usize, count: &impl Fn(&Range, usize) -> usize) -> usize {
    let of_branch = |ops: &[KvOp]| {
        ops.iter().fold(0, |sum, op| match enough.checked_sub(sum) {
            Some(left) => sum + answer_keys(op, left, count),
            None => sum,
        })
    };
    match op {
        KvOp::Range(read) if read.count_only => 0,
        KvOp::Range(read) if read.range.range_end.is_empty() => 1,
        KvOp::Range(read) => match usize::try_from(read.limit) {
            Ok(limit @ 1..) => count(read, limit.min(enough + 1)),
            _ => count(read, enough + 1),
        },
        KvOp::Txn(txn) => of_branch(&txn.success).max(of_branch(&txn.failure)),
        KvOp::Put(_) | KvOp::DeleteRange(_) => 0,
    }
}

impl KvOpReply {
    /// The memory that sending this answer takes, by the measure of [`KvStore::memory_for`].
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let of = |kvs: &[KeyValue]| kvs.iter().map(|it| memory_of(it, false)).sum();
        match self {
            Self::Range(range) => of(&range.kvs),
            Self::Put { prev_kv } => of(prev_kv.as_slice()),
            Self::DeleteRange { prev_kvs, .. } => of(prev_kvs),
            Self::Txn(txn) => txn.responses.iter().map(Self::memory_bytes).sum(),
        }
    }
}

impl KvStore {
    /// How many stored keys a transaction's reads return at least, if that is over `keys_max`.
    pub(crate) fn answer_keys_over(&self, op: &KvOp, keys_max: usize) -> Option<usize> {
        let KvOp::Txn(txn) = op else {
            return None;
        };
        let upper_bound = |read: &Range, limit: usize| match read.revision {
            1.. => limit,
            _ => limit.min(self.index.live.len()),
        };
        let count = |read: &Range, limit: usize| match u64::try_from(read.revision) {
            Ok(past @ 1..) => {
                (read.range.bounds()).map_or(0, |it| self.scan_at(it, past).take(limit).count())
            }
            _ => self.index.live_in(&read.range).take(limit).count(),
        };
        // The bound spares nearly all transactions a second visit of their keys.
        if answer_keys(op, keys_max, &upper_bound) <= keys_max {
            return None;
        }
        let mut keys = 0;
        self.chosen_ops(txn).into_iter().find_map(|op| {
            keys += answer_keys(op, keys_max - keys, &count);
            (keys > keys_max).then_some(keys)
        })
    }

    /// The most bytes that an operation's puts add, with `key_overhead` for each. A value that a
    /// put keeps counts too: snapshots and watchers get it again.
    #[must_use]
    pub fn put_bytes(&self, op: &KvOp, key_overhead: usize) -> usize {
        let of_branch =
            |ops: &[KvOp]| -> usize { ops.iter().map(|it| self.put_bytes(it, key_overhead)).sum() };
        match op {
            KvOp::Put(put) => {
                let kept = put.ignore_value.then(|| self.get(&put.key)).flatten();
                key_overhead + put.key.len() + kept.map_or(put.value.len(), KeyValue::value_len)
            }
            KvOp::Txn(txn) => of_branch(&txn.success).max(of_branch(&txn.failure)),
            KvOp::Range(_) | KvOp::DeleteRange(_) => 0,
        }
    }

    /// The bytes of the keys and values that an operation's reads may find. `None` if one of its
    /// ranges has more than `keys_max` keys, or is at a past revision.
    #[must_use]
    pub fn read_bytes(&self, op: &KvOp, keys_max: usize) -> Option<usize> {
        let of = |range: &KeyRange, revision: i64| match u64::try_from(revision) {
            Ok(past @ 1..) => (range.range_end.is_empty())
                .then(|| self.get_at(&range.key, past).as_ref().map_or(0, size)),
            _ => {
                let mut found = self.index.live_in(range);
                let first = found.by_ref().take(keys_max);
                let bytes = first.map(|(_, live)| size(live.version())).sum();
                found.next().is_none().then_some(bytes)
            }
        };
        match op {
            KvOp::Range(read) => of(&read.range, read.revision),
            KvOp::Txn(txn) => {
                let ops = txn.success.iter().chain(&txn.failure);
                ops.map(|op| self.read_bytes(op, keys_max)).sum()
            }
            KvOp::Put(_) | KvOp::DeleteRange(_) => Some(0),
        }
    }

    /// The most memory that an operation's answer and its deletions take. The reads of a
    /// transaction may overlap, so this can be many times the key space.
    ///
    /// `None` if its ranges have more than `keys_max` keys together, or one is at a past revision.
    /// It stops adding once the sum exceeds `enough`.
    #[must_use]
    pub fn memory_for(&self, op: &KvOp, keys_max: usize, enough: usize) -> Option<usize> {
        let mut estimate = Estimate {
            store: self,
            keys_max,
            visited: 0,
            enough,
            puts: BTreeMap::new(),
        };
        estimate.of(op)
    }
}

struct Estimate<'a> {
    store: &'a KvStore,
    keys_max: usize,
    visited: usize,
    enough: usize,
    /// The longest value put for each key so far, which a later read may return.
    puts: BTreeMap<&'a [u8], usize>,
}

impl<'a> Estimate<'a> {
    fn of(&mut self, op: &'a KvOp) -> Option<usize> {
        match op {
            KvOp::Range(read) if read.count_only => Some(0),
            KvOp::Range(read) => self.of_read(read),
            KvOp::Put(put) => {
                let longest = self.puts.entry(&put.key).or_default();
                *longest = put.value.len().max(*longest);
                let live = put
                    .prev_kv
                    .then(|| self.store.index.live.get(put.key.as_bytes()));
                Some((live.flatten()).map_or(0, |it| memory_of(it.version(), false)))
            }
            KvOp::DeleteRange(delete) => {
                let mut sum = 0;
                let is_whole = self.visit(&delete.range, usize::MAX, |kv| {
                    sum += DELETED_KEY_BYTES + usize::from(delete.prev_kv) * memory_of(kv, false);
                });
                is_whole.then_some(sum)
            }
            KvOp::Txn(txn) => Some(
                self.of_branch(&txn.success)?
                    .max(self.of_branch(&txn.failure)?),
            ),
        }
    }

    fn of_branch(&mut self, ops: &'a [KvOp]) -> Option<usize> {
        let mut sum = 0;
        for op in ops {
            if sum <= self.enough {
                sum += self.of(op)?;
            }
        }
        Some(sum)
    }

    /// Visits up to `most` live keys of a range, and returns whether that was all.
    fn visit(&mut self, range: &KeyRange, most: usize, mut visitor: impl FnMut(&KeyValue)) -> bool {
        let mut found = self.store.index.live_in(range);
        for (_, it) in found.by_ref().take(most.min(self.keys_max - self.visited)) {
            self.visited += 1;
            visitor(it.version());
        }
        found.next().is_none()
    }

    fn of_read(&mut self, read: &Range) -> Option<usize> {
        let (mut sum, mut largest) = (0, 0);
        let mut add = |bytes: usize| (sum, largest) = (sum + bytes, bytes.max(largest));
        let bounds = read.range.bounds().into_iter();
        for (key, longest) in bounds.flat_map(|it| self.puts.range::<[u8], _>(it)) {
            let value_bytes = if read.keys_only { 0 } else { *longest };
            add(ANSWER_KEY_BYTES + 2 * (key.len() + value_bytes));
        }
        let add = |kv: &KeyValue| add(memory_of(kv, read.keys_only));
        match u64::try_from(read.revision) {
            Ok(1..) if self.keys_max < usize::MAX && !read.range.range_end.is_empty() => {
                return None;
            }
            Ok(past @ 1..) => {
                self.visited =
                    Some(self.visited + HISTORY_EFFORT).filter(|it| *it <= self.keys_max)?;
                let found = read.range.bounds().map(|it| self.store.scan_at(it, past));
                found.into_iter().flatten().for_each(add);
            }
            // Locks read their first waiter with `limit == 1`, once in each branch. Sample the
            // range, so that a lock with many waiters still gets a quick estimate.
            _ if read.limit == 1 => {
                let is_whole = self.visit(&read.range, self.keys_max / 4, add);
                (is_whole || self.visited < self.keys_max).then_some(())?;
            }
            _ => self.visit(&read.range, usize::MAX, add).then_some(())?,
        }
        Some(match usize::try_from(read.limit) {
            Ok(limit @ 1..) => sum.min(limit.saturating_mul(largest)),
            _ => sum,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, delete_range, filled, put, read, run, txn};
    use super::super::{Put, Txn};
    use super::*;

    #[test]
    fn put_bytes_are_those_of_the_larger_branch_with_kept_values() {
        let keep = Put {
            key: "a".into(),
            ignore_value: true,
            ..Put::default()
        };
        let op = KvOp::Txn(Txn {
            compare: Vec::new(),
            success: vec![put("b", "1"), put("c", "1")],
            failure: vec![KvOp::Put(keep)],
        });
        let store = filled(&[("a", "1234567")]);
        assert_eq!([0, 10].map(|it| store.put_bytes(&op, it)), [8, 24]);
    }

    #[test]
    fn memory_of_an_answer_counts_each_read_of_the_larger_branch() {
        let mut store = filled(&[("a", "1"), ("b", "22"), ("c", "333")]);
        run(&mut store, &delete("c"));
        let memory = |reads: Vec<Range>, enough| {
            let txn = Txn {
                compare: Vec::new(),
                success: Vec::new(),
                failure: reads.into_iter().map(KvOp::Range).collect(),
            };
            store
                .memory_for(&KvOp::Txn(txn), usize::MAX, enough)
                .unwrap()
        };
        let all = read("a", "z");
        let with = |limit, revision, count_only| Range {
            limit,
            revision,
            count_only,
            ..all.clone()
        };
        assert_eq!(memory(vec![all.clone(); 3], usize::MAX), 3 * 522);
        assert_eq!(memory(vec![all.clone(); 3], 600), 2 * 522);
        assert_eq!(memory(vec![with(1, 0, false)], usize::MAX), 262);
        assert_eq!(memory(vec![with(0, 4, false)], usize::MAX), 522 + 264);
        assert_eq!(memory(vec![with(0, 0, true)], usize::MAX), 0);
    }

    #[test]
    fn keys_of_an_answer_are_counted_with_limits_and_at_past_revisions() {
        let mut store = filled(&[("a", "1"), ("b", "22"), ("c", "333")]);
        run(&mut store, &delete("c"));
        for (limit, revision, keys) in [(0, 0, 4), (1, 0, 2), (i64::MAX, 0, 4), (0, 4, 6)] {
            let read = KvOp::Range(Range {
                limit,
                revision,
                ..read("a", "z")
            });
            let op = txn([read.clone(), txn([read])]);
            assert_eq!(store.answer_keys_over(&op, keys), None);
            assert_eq!(store.answer_keys_over(&op, keys - 1), Some(keys));
            let not_taken = KvOp::Txn(Txn {
                failure: vec![op],
                ..Txn::default()
            });
            assert_eq!(store.answer_keys_over(&not_taken, 0), None);
        }
    }

    #[test]
    fn samples_and_past_versions_use_up_the_keys_that_an_estimate_may_visit() {
        let store = filled(&[("a", "1"), ("b", "2"), ("c", "3")]);
        let first = KvOp::Range(Range {
            limit: 1,
            ..read("a", "z")
        });
        let past = KvOp::Range(Range {
            revision: 2,
            ..read("a", "")
        });
        for (op, keys_max) in [(first, 8), (past, 2 * HISTORY_EFFORT)] {
            let memory = |count| {
                let txn = Txn {
                    success: vec![op.clone(); count],
                    ..Txn::default()
                };
                store.memory_for(&KvOp::Txn(txn), keys_max, usize::MAX)
            };
            assert_eq!([memory(2), memory(5)], [Some(2 * 260), None]);
        }
    }

    #[test]
    fn memory_counts_own_puts_previous_values_and_deleted_keys() {
        let store = filled(&[("a", "1"), ("b", "22")]);
        let memory = |op: KvOp, keys_max| store.memory_for(&op, keys_max, usize::MAX);
        let get = || KvOp::Range(read("new", ""));
        assert_eq!(memory(txn([get(), put("new", "1234567")]), 9), Some(0));
        assert_eq!(
            memory(txn([put("new", "1234567"), get(), get()]), 9),
            Some(2 * 276)
        );
        let replace = Put {
            key: "b".into(),
            prev_kv: true,
            ..Put::default()
        };
        assert_eq!(memory(KvOp::Put(replace), 9), Some(262));
        assert_eq!(memory(delete_range("a", "z"), 2), Some(2 * 768 + 522));
        assert_eq!(memory(delete_range("a", "z"), 1), None);
        assert_eq!(memory(txn([delete("a"), delete("b")]), 1), None);
    }
}
