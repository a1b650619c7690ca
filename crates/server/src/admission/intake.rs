//! Counts the memory of each call against a budget, until its answer has been sent.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use quorate_replica::admission::{Budget, Share, Use};

use super::{Admission, Overloaded};

/// What one request holds, until this is dropped.
pub(crate) struct Intake {
    admission: Arc<Admission>,
    budget: Budget,
    connection_bytes: Arc<AtomicUsize>,
    bytes: usize,
}

impl Intake {
    pub(crate) fn new(
        admission: &Arc<Admission>,
        budget: Budget,
        connection_bytes: &Arc<AtomicUsize>,
    ) -> Self {
        Self {
            admission: Arc::clone(admission),
            budget,
            connection_bytes: Arc::clone(connection_bytes),
            bytes: 0,
        }
    }

    fn total_bytes(&self) -> &AtomicUsize {
        self.admission.memory.total_of(self.budget)
    }

    /// Counts more bytes, whether or not they fit.
    pub(super) fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.connection_bytes.fetch_add(bytes, Relaxed);
        self.total_bytes().fetch_add(bytes, Relaxed);
    }

    /// Drop the intake after a refusal.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), Overloaded> {
        let more = bytes.saturating_sub(self.bytes);
        if more == 0 {
            return Ok(());
        }
        self.add(more);
        let share = Share {
            budget: self.budget,
            held: self.connection_bytes.load(Relaxed),
        };
        self.check(Use::Call(self.bytes, share))
    }

    /// Like [`Admission::check`], but a refusal counts for this call's budget.
    pub(crate) fn check(&self, wanted: Use) -> Result<(), Overloaded> {
        if self.admission.memory.allows(wanted) {
            return Ok(());
        }
        Err(self.refuse())
    }

    fn refuse(&self) -> Overloaded {
        // etcd's clients retry a refused watch silently.
        if matches!(self.budget, Budget::Streams) && self.admission.stream_warnings.allows() {
            tracing::warn!(
                "too many streams are open, so new ones are refused: let watches share streams, or raise the memory limit"
            );
        }
        self.admission.refuse(self.budget.class(self.bytes))
    }

    /// Gives back all that it holds.
    pub(crate) fn clear(&mut self) {
        let bytes = std::mem::take(&mut self.bytes);
        self.connection_bytes.fetch_sub(bytes, Relaxed);
        self.total_bytes().fetch_sub(bytes, Relaxed);
    }
}

impl Drop for Intake {
    fn drop(&mut self) {
        self.clear();
    }
}

/// A request's memory, or why it was refused.
#[derive(Clone)]
pub(crate) struct SharedIntake(Arc<Mutex<Result<Intake, Overloaded>>>);

impl SharedIntake {
    pub(crate) fn new(intake: Intake) -> Self {
        Self(Arc::new(Mutex::new(Ok(intake))))
    }

    pub(crate) fn downgrade(&self) -> WeakIntake {
        WeakIntake(Arc::downgrade(&self.0))
    }

    fn lock(&self) -> MutexGuard<'_, Result<Intake, Overloaded>> {
        super::lock(&self.0)
    }

    /// A refusal frees all that it holds, and is final.
    pub(crate) fn update(
        &self,
        update: impl FnOnce(&mut Intake) -> Result<(), Overloaded>,
    ) -> Result<(), Overloaded> {
        let mut intake = self.lock();
        let updated = update(intake.as_mut().map_err(|refusal| *refusal)?);
        updated.inspect_err(|refusal| *intake = Err(*refusal))
    }

    pub(crate) fn clear(&self) {
        self.lock().iter_mut().for_each(Intake::clear);
    }

    pub(crate) fn check(&self) -> Result<(), Overloaded> {
        self.lock().as_ref().map(drop).map_err(|refusal| *refusal)
    }
}

/// Lets a handler count more memory for its call, without keeping it counted after the call's end.
#[derive(Clone)]
pub(crate) struct WeakIntake(Weak<Mutex<Result<Intake, Overloaded>>>);

impl WeakIntake {
    pub(crate) fn grow_to(&self, bytes: usize) -> Result<(), Overloaded> {
        let grow = |shared| SharedIntake(shared).update(|intake| intake.grow_to(bytes));
        self.0.upgrade().map_or(Ok(()), grow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Begins requests of one size on a new connection, until one is refused.
    fn fill(admission: &Arc<Admission>, budget: Budget, bytes: usize) -> Vec<Intake> {
        let connection = Arc::default();
        Vec::from_iter(std::iter::from_fn(|| {
            let mut intake = Intake::new(admission, budget, &connection);
            intake.grow_to(bytes).ok().map(|()| intake)
        }))
    }

    #[test]
    fn leaked_vital_streams_are_bounded_and_leave_room_for_vital_requests() {
        let admission = Arc::new(super::super::tests::start().0);
        let _flood = fill(&admission, Budget::Other, 1 << 20);
        admission.memory.note(900 << 20);
        let reports = || fill(&admission, Budget::VitalRequests, 1 << 20).len();
        let fill = || fill(&admission, Budget::VitalStreams, 4 << 10);
        let leaks = [(); 20].map(|()| fill());
        assert_eq!((leaks[0].len(), leaks[19].len()), (32_768, 8));
        assert_eq!(reports(), 16);
        drop(leaks);
        assert_eq!(fill().len(), 32_768);
    }

    #[test]
    fn floods_leave_room_for_a_smaller_caller_and_give_all_back() {
        let admission = Arc::new(super::super::tests::start().0);
        let fill = |bytes| fill(&admission, Budget::Other, bytes);
        let floods = Vec::from_iter((0..600).map(|_| fill(1 << 20)));
        assert_eq!((floods[0].len(), floods[1].len()), (128, 64));
        assert_eq!(floods.iter().flatten().count(), 255);
        assert_eq!(fill(100 << 10).len(), 5);
        admission.memory.note(900 << 20);
        assert_eq!((fill(8 << 10).len(), fill(16 << 10).len()), (4, 0));
        drop(floods);
        assert_eq!(fill(1 << 20).len(), 16);
    }
}
