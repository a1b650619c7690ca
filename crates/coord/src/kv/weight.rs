//! How much a read finds, worked out before it runs, so that a server can admit or refuse it.

use super::{KeyRange, KeyValue, KvOp, KvStore, Range, Txn};

/// What a key of an answer takes beside its bytes, while the answer is built.
const ANSWER_KEY_BYTES: usize = 256;

fn size(kv: &KeyValue) -> usize {
    kv.key.len() + kv.value_len()
}

/// An answer's bytes are copied once, and then encoded.
fn memory_of(kv: &KeyValue, keys_only: bool) -> usize {
    ANSWER_KEY_BYTES + 2 * if keys_only { kv.key.len() } else { size(kv) }
}

impl KvStore {
    /// The number of keys in a range, counted up to `enough`.
    pub(crate) fn count_up_to(&self, range: &KeyRange, enough: usize) -> usize {
        let bounds = range.bounds();
        bounds.map_or(0, |bounds| {
            let keys = self.index.live.range::<_, [u8]>(bounds);
            keys.take(enough).count()
        })
    }

    /// The bytes of the keys and values that an operation's reads may find. `None` if one of its
    /// ranges has more than `keys_max` keys, or is at a past revision.
    #[must_use]
    pub fn read_bytes(&self, op: &KvOp, keys_max: usize) -> Option<usize> {
        let of = |range: &KeyRange, revision: i64| match u64::try_from(revision) {
            Ok(past @ 1..) => (range.range_end.is_empty())
                .then(|| self.get_at(&range.key, past).as_ref().map_or(0, size)),
            _ => {
                let bounds = range.bounds().into_iter();
                let mut found = bounds.flat_map(|it| self.index.live.range::<_, [u8]>(it));
                let first = found.by_ref().take(keys_max);
                let bytes = first.map(|(_, live)| size(live.version())).sum();
                found.next().is_none().then_some(bytes)
            }
        };
        match op {
            KvOp::Range(read) => of(&read.range, read.revision),
            KvOp::Txn(txn) => {
                let compared = txn.compare.iter().map(|it| of(&it.range, 0).map(|_| 0));
                let ops = txn.success.iter().chain(&txn.failure);
                (compared.chain(ops.map(|op| self.read_bytes(op, keys_max)))).sum()
            }
            KvOp::Put(_) | KvOp::DeleteRange(_) => Some(0),
        }
    }

    /// The most memory that the answer to a transaction takes. Its reads may overlap, so this can
    /// be many times the key space. It visits their keys, until the sum exceeds `enough`.
    #[must_use]
    pub fn answer_memory(&self, txn: &Txn, enough: usize) -> usize {
        let of_branch = |ops: &[KvOp]| {
            let mut sum = 0;
            for op in ops {
                sum += match op {
                    _ if sum > enough => break,
                    KvOp::Range(read) => self.range_memory(read),
                    KvOp::Txn(nested) => self.answer_memory(nested, enough - sum),
                    // No key is written twice, so these cannot multiply an answer.
                    KvOp::Put(_) | KvOp::DeleteRange(_) => 0,
                };
            }
            sum
        };
        of_branch(&txn.success).max(of_branch(&txn.failure))
    }

    fn range_memory(&self, read: &Range) -> usize {
        let Some(bounds) = read.range.bounds().filter(|_| !read.count_only) else {
            return 0;
        };
        let (mut sum, mut largest) = (0, 0);
        let mut add = |kv: &KeyValue| {
            let bytes = memory_of(kv, read.keys_only);
            (sum, largest) = (sum + bytes, bytes.max(largest));
        };
        match u64::try_from(read.revision) {
            Ok(past @ 1..) => self.scan_at(bounds, past).into_iter().for_each(add),
            _ => (self.index.live.range::<_, [u8]>(bounds)).for_each(|(_, it)| add(it.version())),
        }
        match usize::try_from(read.limit) {
            Ok(limit @ 1..) => sum.min(limit.saturating_mul(largest)),
            _ => sum,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, filled, read, run};
    use super::*;

    #[test]
    fn a_range_at_a_past_revision_is_much_work_even_without_live_keys() {
        let effort = |revision| {
            let op = KvOp::Range(Range {
                revision,
                ..read("a", "z")
            });
            crate::State::new().command_effort(&crate::Command::Kv { caller: None, op }, 500)
        };
        assert_eq!((effort(0), effort(1)), (1, 500));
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
            store.answer_memory(&txn, enough)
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
}
