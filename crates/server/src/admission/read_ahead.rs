//! The memory of data that streams have read, and not yet sent (docs/guides/memory.md#streams).
//!
//! Its size is known only after the read. So a read is admitted while its connection has any room
//! in the budget, and may exceed that.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use quorate_replica::Refusal;
use quorate_replica::admission::Class;

use super::footprint::Footprint;
use super::{Admission, Budget, COUNTED_BYTES, Intake};

/// One connection's access to a budget.
#[derive(Clone)]
pub(crate) struct ReadAhead {
    admission: Arc<Admission>,
    budget: Budget,
    connection_bytes: Arc<AtomicUsize>,
}

impl ReadAhead {
    /// Call it while the stream's request is served.
    pub(crate) fn new(admission: &Arc<Admission>, budget: Budget) -> Self {
        Self {
            admission: Arc::clone(admission),
            budget,
            connection_bytes: Footprint::current()
                .map_or_else(Arc::default, |it| Arc::clone(it.intake_bytes(budget))),
        }
    }

    /// Refuses further reads if the connection has used its share, or unread answers fill memory.
    pub(crate) fn check_room(&self) -> Result<(), Refusal> {
        match (self.admission).is_within_share(self.budget, self.connection_bytes.load(Relaxed)) {
            true => self.admission.check_answer(COUNTED_BYTES),
            false => Err(self.admission.refuse(Class::CatchUps)),
        }
    }

    /// A small read always passes, since a lock's waiter watches from a past revision.
    pub(crate) fn check(&self, bytes: usize) -> Result<(), Refusal> {
        match bytes < COUNTED_BYTES {
            true => Ok(()),
            false => self.check_room(),
        }
    }

    /// Counts a read's data until the result is dropped. After a refusal, drop the data.
    pub(crate) fn hold(&self, bytes: usize) -> Result<Intake, Refusal> {
        self.check(bytes)?;
        let mut intake = Intake::new(&self.admission, self.budget, &self.connection_bytes);
        intake.add(bytes);
        Ok(intake)
    }
}

impl Admission {
    /// Whether streams hold so much that a connection may have used its share.
    pub(super) fn is_read_ahead_scarce(&self) -> bool {
        [Budget::OldEvents, Budget::LargeRevisions, Budget::KeyLists]
            .into_iter()
            .any(|it| !self.is_within_share(it, self.intake_bytes[it as usize].load(Relaxed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_share_a_budget_that_small_reads_may_exceed() {
        let admission = Arc::new(crate::admission::tests::start().0);
        let connect = || ReadAhead::new(&admission, Budget::OldEvents);
        let fill = |it: ReadAhead| Vec::from_iter((0..1_000).flat_map(|_| it.hold(1 << 20)));
        assert!(!admission.is_read_ahead_scarce());
        let first = fill(connect());
        assert_eq!(first.len(), 129);
        assert!(connect().check_room().is_ok() && admission.is_read_ahead_scarce());
        let others = Vec::from_iter((0..20).flat_map(|_| fill(connect())));
        assert_eq!(others.len(), 128);
        assert!(connect().check_room().is_err() && connect().hold(1_000).is_ok());
        drop(first);
        assert!(connect().check_room().is_ok());
    }

    #[test]
    fn a_full_budget_stops_no_other_reads_but_unread_answers_stop_all() {
        let admission = Arc::new(crate::admission::tests::start().0);
        admission.memory.note(700 << 20);
        let connect = |budget| ReadAhead::new(&admission, budget);
        let _revision = connect(Budget::LargeRevisions).hold(100 << 20).unwrap();
        assert!(connect(Budget::LargeRevisions).check_room().is_err());
        assert!(admission.check_answer(COUNTED_BYTES).is_ok());
        let others = [Budget::OldEvents, Budget::KeyLists].map(connect);
        assert!(others.iter().all(|it| it.check_room().is_ok()));
        let _unread = admission.unsent(20 << 20);
        assert!(others.iter().all(|it| it.check_room().is_err()));
    }
}
