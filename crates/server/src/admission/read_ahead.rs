//! The memory of data that streams have read, and not yet sent
//! (docs/reference/overload.md#streams).
//!
//! A revision or a range cannot be read in part. So a read is admitted while its connection has any
//! room in the budget, and may exceed that.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use quorate_replica::admission::{Budget, Share, Use};

use super::footprint::Footprint;
use super::{Admission, Intake, Overloaded};

/// Reads of this size use the bulk budget. A watch's usual batch of old events is smaller.
const BULK_BYTES: usize = 2 << 20;

/// A budget, and the counter of the bytes that one connection has taken from it.
type Counter = (Budget, Arc<AtomicUsize>);

/// One stream's access to the budgets. Bulk reads have their own, since a few of them can fill it.
#[derive(Clone)]
pub(crate) struct ReadAhead {
    admission: Arc<Admission>,
    small: Counter,
    bulk: Counter,
}

impl ReadAhead {
    pub(crate) fn new(
        admission: &Arc<Admission>,
        connection: Option<&Footprint>,
        bulk: Budget,
    ) -> Self {
        let counter = |budget| {
            let held = connection.map(|footprint| Arc::clone(footprint.intake_bytes(budget)));
            (budget, held.unwrap_or_default())
        };
        Self {
            admission: Arc::clone(admission),
            small: counter(Budget::Pieces),
            bulk: counter(bulk),
        }
    }

    fn counter(&self, bytes: usize) -> &Counter {
        match bytes < BULK_BYTES {
            true => &self.small,
            false => &self.bulk,
        }
    }

    /// Refuses a read if the connection has used its share, or unread answers fill memory.
    pub(crate) fn check(&self, bytes: usize) -> Result<(), Overloaded> {
        let (budget, held) = self.counter(bytes);
        let (budget, held) = (*budget, held.load(Relaxed));
        (self.admission).check(Use::ReadAhead(bytes, Share { budget, held }))?;
        self.admission.check(Use::Outgoing(bytes))
    }

    /// Counts a read's data until the result is dropped.
    pub(crate) fn hold(&self, bytes: usize) -> Result<Intake, Overloaded> {
        self.check(bytes)?;
        let (budget, held) = self.counter(bytes);
        let mut intake = Intake::new(&self.admission, *budget, held);
        intake.add(bytes);
        Ok(intake)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_share_a_budget_that_small_reads_do_not_need() {
        let admission = Arc::new(crate::admission::tests::start().0);
        let connect = || ReadAhead::new(&admission, None, Budget::KeyLists);
        let fill = |it: ReadAhead| Vec::from_iter((0..1_000).flat_map(|_| it.hold(BULK_BYTES)));
        assert!(admission.memory.allows(Use::SlowStreams));
        let first = fill(connect());
        assert_eq!(first.len(), 65);
        assert!(connect().check(BULK_BYTES).is_ok() && !admission.memory.allows(Use::SlowStreams));
        let others = Vec::from_iter((0..20).flat_map(|_| fill(connect())));
        assert_eq!(others.len(), 64);
        assert!(connect().check(BULK_BYTES).is_err() && connect().hold(100_000).is_ok());
        drop(first);
        assert!(connect().check(BULK_BYTES).is_ok());
    }

    #[test]
    fn a_full_budget_stops_no_other_reads_but_unread_answers_do() {
        let admission = Arc::new(crate::admission::tests::start().0);
        admission.memory.note(700 << 20);
        let connect = |budget| ReadAhead::new(&admission, None, budget);
        let _revision = connect(Budget::LargeRevisions).hold(100 << 20).unwrap();
        assert!(connect(Budget::LargeRevisions).check(BULK_BYTES).is_err());
        assert!(admission.check(Use::Answer(4 << 10)).is_ok());
        let other = connect(Budget::KeyLists);
        let passes = || [1_000, 100_000, BULK_BYTES].map(|bytes| other.check(bytes).is_ok());
        assert_eq!(passes(), [true; 3]);
        let _unread = admission.memory.count_unsent(20 << 20);
        assert_eq!(passes(), [true, false, false]);
    }
}
