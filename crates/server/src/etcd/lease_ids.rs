//! Ids for leases whose clients leave the choice to the server.
//!
//! Each server counts from a random start. Consecutive ids lie side by side in the map of sessions,
//! so a batch of grants copies one path of the published map; random ids would copy one each.

use std::io;
use std::ops::Range;
use std::sync::Mutex;

use crate::lock;

/// Number of ids that follow each random start.
const RUN: u64 = 1 << 20;

/// The unused ids of the current run.
#[derive(Debug, Default)]
pub(super) struct LeaseIds(Mutex<Range<u64>>);

impl LeaseIds {
    /// An id from 1 to 2^63 - 1 that is almost certainly free.
    pub(super) fn next(&self) -> io::Result<u64> {
        let mut run = lock(&self.0);
        if run.is_empty() {
            *run = run_from(crate::clock::random_u64()?);
        }
        Ok(run.next().expect("the run is not empty"))
    }

    /// An id was taken, so its successors may be, too: continues from another start.
    pub(super) fn skip_run(&self) {
        *lock(&self.0) = Range::default();
    }
}

fn run_from(drawn: u64) -> Range<u64> {
    let first = (drawn >> 1).clamp(1, (1 << 63) - RUN);
    first..first + RUN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_consecutive_until_one_was_taken() {
        let ids = LeaseIds::default();
        let first = ids.next().unwrap();
        assert_eq!(ids.next().unwrap(), first + 1);
        ids.skip_run();
        assert!(ids.next().unwrap().abs_diff(first) > 2);
    }

    #[test]
    fn every_id_is_positive_as_a_signed_number() {
        assert_eq!(run_from(0).start, 1);
        assert_eq!(run_from(u64::MAX).end - 1, i64::MAX.cast_unsigned());
    }
}
