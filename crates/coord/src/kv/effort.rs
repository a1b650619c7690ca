//! Estimates the time of work on keys. The unit is a visit of one short key.

use super::{KeyRange, KvOp, KvStore, SortTarget};

/// Long keys are slow to compare, so this many key bytes count as one more visit.
const BYTES_PER_UNIT: usize = 512;

pub(crate) fn key_effort(key: &[u8]) -> usize {
    1 + key.len() / BYTES_PER_UNIT
}

/// Adds efforts until the sum reaches `enough`.
pub(crate) fn sum_up_to(efforts: impl Iterator<Item = usize>, enough: usize) -> usize {
    let mut sum = 0_usize;
    for effort in efforts {
        sum = sum.saturating_add(effort);
        if sum >= enough {
            return enough;
        }
    }
    sum
}

impl KvStore {
    /// The effort of visiting a range's current keys, up to `enough`.
    pub(crate) fn range_effort(&self, range: &KeyRange, enough: usize) -> usize {
        let live = (range.bounds().into_iter()).flat_map(|it| self.index.live.range::<_, [u8]>(it));
        sum_up_to(live.map(|(key, _)| key_effort(key)), enough)
    }

    /// The effort of an operation's comparisons and reads in all its branches, up to `enough`.
    /// Their ranges may overlap, so this can be many times the key space.
    #[must_use]
    pub fn scan_effort(&self, op: &KvOp, enough: usize) -> usize {
        let mut left = enough;
        self.spend_on_scans(op, &mut left);
        enough - left
    }

    fn spend_on_scans(&self, op: &KvOp, left: &mut usize) {
        match op {
            KvOp::Range(read) => {
                let Some(bounds) = read.range.bounds() else {
                    return;
                };
                let by_value = usize::from(read.sort_target == SortTarget::Value);
                let live = self.index.live.range::<_, [u8]>(bounds).map(|(key, it)| {
                    key_effort(key) + by_value * it.version().value_len() / BYTES_PER_UNIT
                });
                let histories = self.index.histories.iter().filter(|_| read.revision > 0);
                let gone = histories.flat_map(|it| it.gone().range::<_, [u8]>(bounds));
                *left -= sum_up_to(live.chain(gone.map(|(key, _)| key_effort(key))), *left);
            }
            KvOp::Txn(txn) => {
                for compare in &txn.compare {
                    *left -= self.range_effort(&compare.range, *left);
                }
                for op in txn.success.iter().chain(&txn.failure) {
                    self.spend_on_scans(op, left);
                }
            }
            KvOp::Put(_) | KvOp::DeleteRange(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, filled, keys, put, read, run};
    use super::super::{Compare, CompareResult, CompareTarget, Range, Txn};
    use super::*;

    #[test]
    fn a_long_key_counts_as_many_until_it_is_swept() {
        let long = "k".repeat(100 * BYTES_PER_UNIT);
        let mut store = filled(&[("a", ""), (&long, "")]);
        assert_eq!(store.range_effort(&keys("a", "z"), 500), 102);
        assert_eq!(store.range_effort(&keys("a", "z"), 50), 50);
        run(&mut store, &delete(&long));
        run(&mut store, &put("a", ""));
        store.compact(store.revision().cast_signed()).unwrap();
        assert!(store.sweep_effort(500) > 200);
    }

    #[test]
    fn scans_count_each_comparison_and_the_deleted_keys_of_past_reads() {
        let mut store = filled(&[("a", ""), ("b", ""), ("c", "")]);
        run(&mut store, &delete("c"));
        let compare = Compare {
            result: CompareResult::Equal,
            target: CompareTarget::Version(1),
            range: keys("a", "z"),
        };
        let at = |revision| {
            vec![KvOp::Range(Range {
                revision,
                ..read("a", "z")
            })]
        };
        let txn = KvOp::Txn(Txn {
            compare: vec![compare; 10],
            success: at(0),
            failure: at(2),
        });
        assert_eq!([100, 7].map(|it| store.scan_effort(&txn, it)), [25, 7]);
    }
}
