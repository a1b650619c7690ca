//! Estimates the time of work on keys. The unit is a visit of one short key.
//!
//! From feature level 3, apply refuses transactions by this estimate, so changing it takes a new level.

use quorate_text::Quantity;

use super::{CompareTarget, KeyRange, KeyValue, KvChange, KvOp, KvStore, Range, SortTarget};
use crate::command::validate;
use crate::kv::group_key::GROUP_KEYS_PREFIX;
use crate::reply::Rejection;

/// Comparing this many bytes of a key or value counts as one more visit.
const BYTES_PER_UNIT: usize = 512;
/// A group's value is built for each comparison, with its name escaped byte by byte.
const GROUP_VALUE_EFFORT: usize = 4;
const GROUP_KEY_BYTES_PER_UNIT: usize = 16;
/// How often each value counts in a sort by value.
const SORT_COMPARISONS: usize = 4;
/// The most that sorting adds for each key.
const SORT_EFFORT_MAX: usize = 10;
/// Searching a key's history, for each doubling of its versions.
pub(super) const HISTORY_EFFORT: usize = 32;
/// A transaction may visit twice the number of live keys, plus this many. The limit exists
/// because apply cannot be interrupted.
const EXTRA_VISITS_MAX: usize = 10_000_000;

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

/// What sorting adds for each key. It grows with the number of keys that the sort keeps.
fn sort_effort(read: &Range) -> usize {
    match read.sort_target {
        SortTarget::Key => 0,
        _ => (read.limit.checked_ilog2())
            .map_or(SORT_EFFORT_MAX, |it| SORT_EFFORT_MAX.min(it as usize)),
    }
}

fn value_effort(kv: &KeyValue) -> usize {
    let building = match kv.key.starts_with(GROUP_KEYS_PREFIX.as_bytes()) {
        true => GROUP_VALUE_EFFORT + kv.key.len() / GROUP_KEY_BYTES_PER_UNIT,
        false => 0,
    };
    building + kv.value_len() / BYTES_PER_UNIT
}

impl KvStore {
    /// The effort of an operation in all its branches, counted up to `enough`. Ranges may overlap,
    /// so this can be many times the key space.
    #[must_use]
    pub fn effort(&self, op: &KvOp, enough: usize) -> usize {
        let mut countdown = Countdown {
            store: self,
            left: enough,
            put_bytes: 0,
            has_written: false,
        };
        countdown.op(op);
        enough - countdown.left
    }

    /// Checks the limit on a transaction's effort. Check the caller's rights first, since a refusal
    /// reveals roughly how many keys its ranges have.
    ///
    /// # Errors
    /// The transaction visits too many keys.
    pub fn check_effort(&self, op: &KvOp) -> Result<(), Rejection> {
        let max = 2 * self.index.live.len() + EXTRA_VISITS_MAX;
        match op {
            KvOp::Txn(_) => validate::at_most(Quantity::TxnVisits, self.effort(op, max + 1), max),
            _ => Ok(()),
        }
    }
}

/// Subtracts efforts from a budget, and visits no more keys once that is spent.
struct Countdown<'a> {
    store: &'a KvStore,
    left: usize,
    /// The values put so far, which a later read may sort.
    put_bytes: usize,
    /// Whether the transaction has written. If so, its past reads count every key as changed.
    has_written: bool,
}

impl Countdown<'_> {
    fn spend(&mut self, efforts: impl IntoIterator<Item = usize>) {
        if self.left > 0 {
            self.left -= sum_up_to(efforts.into_iter(), self.left);
        }
    }

    fn op(&mut self, op: &KvOp) {
        self.has_written |= matches!(op, KvOp::Put(_) | KvOp::DeleteRange(_));
        match op {
            KvOp::Put(put) => {
                self.put_bytes += put.value.len();
                self.spend([key_effort(&put.key)]);
            }
            KvOp::Range(read) => self.read(read),
            KvOp::DeleteRange(deletion) => self.live_keys(&deletion.range, 1),
            KvOp::Txn(txn) => {
                self.spend([1]);
                for compare in &txn.compare {
                    self.live_keys(&compare.range, 1);
                    if matches!(compare.target, CompareTarget::Value(_)) {
                        self.values(&compare.range, None, 1);
                    }
                }
                txn.success
                    .iter()
                    .chain(&txn.failure)
                    .for_each(|it| self.op(it));
            }
        }
    }

    fn read(&mut self, read: &Range) {
        let past = u64::try_from(read.revision).ok().filter(|it| *it > 0);
        let is_by_value = read.sort_target == SortTarget::Value;
        let passes = 1 + sort_effort(read);
        match past {
            // Counting the values searches the history again.
            Some(at) if is_by_value => self.past_keys(&read.range, at, passes, SORT_COMPARISONS),
            Some(at) => self.past_keys(&read.range, at, passes, 1),
            None => self.live_keys(&read.range, passes),
        }
        if is_by_value {
            self.spend([SORT_COMPARISONS * self.put_bytes / BYTES_PER_UNIT]);
            self.values(&read.range, past, SORT_COMPARISONS);
        }
    }

    fn past_keys(&mut self, range: &KeyRange, revision: u64, passes: usize, searches: usize) {
        self.spend([key_effort(&range.key)]);
        let (Some(bounds), index) = (range.bounds(), &self.store.index) else {
            return;
        };
        let least = usize::from(self.has_written);
        let doublings = |newest: &KvChange| match newest {
            _ if newest.mod_revision() <= revision => least,
            KvChange::Put(kv) => kv.version.max(2).ilog2() as usize,
            KvChange::Delete { .. } => 1,
        };
        let deleted = index.histories.iter().map(|it| it.gone());
        let found = deleted
            .chain([&index.live])
            .flat_map(|it| it.range::<_, [u8]>(bounds));
        self.spend(found.map(|(key, newest)| {
            passes * key_effort(key) + searches * HISTORY_EFFORT * doublings(&newest.change)
        }));
    }

    fn live_keys(&mut self, range: &KeyRange, passes: usize) {
        self.spend([key_effort(&range.key)]);
        let found = self.store.index.live_in(range);
        self.spend(found.map(|(key, _)| passes * key_effort(key)));
    }

    /// Charges for values. Charge for the keys before, since only that bounds this scan.
    fn values(&mut self, range: &KeyRange, past: Option<u64>, comparisons: usize) {
        let store = self.store;
        let found = range
            .bounds()
            .into_iter()
            .flat_map(|it| store.scan(it, past));
        self.spend(found.map(|it| comparisons * value_effort(it)));
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{delete, filled, keys, put, range, read, run, txn};
    use super::super::{Compare, CompareResult, Txn};
    use super::*;

    #[test]
    fn a_long_key_counts_as_many_until_it_is_swept() {
        let long = "k".repeat(100 * BYTES_PER_UNIT);
        let mut store = filled(&[("a", ""), (&long, "")]);
        assert_eq!(store.effort(&range("a", "z"), 500), 103);
        assert_eq!(store.effort(&range("a", "z"), 50), 50);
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
        assert_eq!(
            [500, 7].map(|it| store.effort(&txn, it)),
            [38 + 2 * HISTORY_EFFORT, 7]
        );
    }

    #[test]
    fn a_sort_counts_the_values_of_its_revision() {
        let store = filled(&[("a", &"v".repeat(10 * BYTES_PER_UNIT)), ("a", "")]);
        let effort = |revision, sort_target| {
            store.effort(
                &KvOp::Range(Range {
                    revision,
                    sort_target,
                    ..read("a", "z")
                }),
                500,
            )
        };
        assert_eq!(effort(2, SortTarget::Value), 52 + 4 * HISTORY_EFFORT);
        assert_eq!(effort(2, SortTarget::Key), 2 + HISTORY_EFFORT);
        assert_eq!(effort(0, SortTarget::Value), 12);
    }

    #[test]
    fn a_sort_counts_the_values_that_its_transaction_has_put() {
        let sort = KvOp::Range(Range {
            sort_target: SortTarget::Value,
            ..read("a", "z")
        });
        let op = txn([put("a", &"v".repeat(10 * BYTES_PER_UNIT)), sort]);
        assert_eq!(filled(&[]).effort(&op, 500), 43);
    }

    #[test]
    fn a_past_read_costs_more_with_a_deep_history_or_after_a_write() {
        let store = filled(&[("a", ""); 8]);
        let at = |revision| {
            KvOp::Range(Range {
                revision,
                ..read("a", "z")
            })
        };
        assert_eq!(store.effort(&at(9), 500), 2);
        assert_eq!(store.effort(&at(2), 500), 2 + 3 * HISTORY_EFFORT);
        assert_eq!(
            store.effort(&txn([delete("a"), at(9)]), 500),
            5 + HISTORY_EFFORT
        );
    }

    #[test]
    fn a_groups_value_counts_with_the_length_of_its_name() {
        let store = filled(&[("a", "")]);
        let mut kv = store.get(b"a").unwrap().clone();
        assert_eq!(value_effort(&kv), 0);
        kv.key = format!("{GROUP_KEYS_PREFIX}{}", "g".repeat(160))
            .into_bytes()
            .into();
        assert_eq!(value_effort(&kv), 15);
    }

    #[test]
    fn compared_values_count_towards_the_limit() {
        let store = filled(&[("a", &"v".repeat(1_998 * BYTES_PER_UNIT))]);
        let passes = |count, target| {
            let compare = Compare {
                result: CompareResult::Equal,
                target,
                range: keys("a", ""),
            };
            let txn = Txn {
                compare: vec![compare; count],
                ..Txn::default()
            };
            store.check_effort(&KvOp::Txn(txn)).is_ok()
        };
        assert!(passes(5_000, CompareTarget::Value("".into())));
        assert!(!passes(5_001, CompareTarget::Value("".into())));
        assert!(passes(5_001, CompareTarget::Version(1)));
    }
}
