//! The memory of requests, from their first byte until their answer begins.
//!
//! A connection may hold as much as all leave free (Choudhury and Hahne's dynamic threshold). So
//! one gets half of the budget, many get equal parts, and a smaller caller always finds room.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use quorate_replica::Refusal;
use quorate_replica::admission::Class;

use super::{Admission, Counted};

/// A connection may hold this much even if the budget has shrunk below what others hold.
const ASSURED_BYTES: usize = 32 << 10;
/// What an open stream of keep-alives takes.
const KEEP_ALIVE_BYTES: usize = 4 << 10;
/// What a keep-alive takes until it is answered.
const RENEWAL_BYTES: usize = 1 << 10;

impl Admission {
    /// Counts a stream of keep-alives by the same rule. Its budget is separate, so only a leak of
    /// such streams can use it up.
    pub(crate) fn open_keep_alive(
        &self,
        connection_bytes: &Arc<AtomicUsize>,
    ) -> Result<[Counted; 2], Refusal> {
        let accounts = [connection_bytes, &self.keep_alive_bytes];
        let counted = accounts.map(|it| Counted::add(it, KEEP_ALIVE_BYTES));
        let [own, total] = accounts.map(|it| it.load(Relaxed));
        match own <= ASSURED_BYTES || own + total <= self.memory.keep_alive_budget() {
            true => Ok(counted),
            false => Err(self.refuse(Class::Writes)),
        }
    }

    /// Reserves memory for one keep-alive from the budget that all streams share. `None` if full.
    pub(crate) fn try_renewal(&self) -> Option<Counted> {
        let counted = Counted::add(&self.renewal_bytes, RENEWAL_BYTES);
        (self.renewal_bytes.load(Relaxed) <= self.memory.keep_alive_budget() / 4).then_some(counted)
    }

    /// The memory for the requests that wait on streams.
    pub(crate) fn read_ahead_budget(&self) -> usize {
        self.memory.keep_alive_budget() / 2
    }
}

/// What one request holds, until this is dropped.
pub(crate) struct Intake {
    admission: Arc<Admission>,
    connection_bytes: Arc<AtomicUsize>,
    bytes: usize,
}

impl Intake {
    pub(crate) fn new(admission: &Arc<Admission>, connection_bytes: &Arc<AtomicUsize>) -> Self {
        Self {
            admission: Arc::clone(admission),
            connection_bytes: Arc::clone(connection_bytes),
            bytes: 0,
        }
    }

    /// Drop the intake after a refusal.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), Refusal> {
        let more = bytes.saturating_sub(self.bytes);
        self.bytes += more;
        let own = self.connection_bytes.fetch_add(more, Relaxed) + more;
        let total = self.admission.request_bytes.fetch_add(more, Relaxed) + more;
        match more == 0
            || own <= ASSURED_BYTES
            || own + total <= self.admission.memory.request_budget()
        {
            true => Ok(()),
            false if bytes > ASSURED_BYTES => Err(self.admission.refuse(Class::BulkWrites)),
            false => Err(self.admission.refuse(Class::Writes)),
        }
    }
}

impl Drop for Intake {
    fn drop(&mut self) {
        self.connection_bytes.fetch_sub(self.bytes, Relaxed);
        self.admission.request_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaked_keep_alive_streams_are_bounded_and_leave_room_for_others() {
        let admission = super::super::tests::start().0;
        admission.memory.note(900 << 20);
        let fill = || {
            let connection = Arc::default();
            Vec::from_iter(std::iter::from_fn(|| {
                admission.open_keep_alive(&connection).ok()
            }))
        };
        let leaks = [(); 20].map(|()| fill());
        assert_eq!((leaks[0].len(), leaks[19].len()), (32_768, 8));
        drop(leaks);
        assert_eq!(fill().len(), 32_768);
    }

    #[test]
    fn floods_leave_room_for_a_smaller_caller_and_give_all_back() {
        let admission = Arc::new(super::super::tests::start().0);
        let fill = |bytes| {
            let connection = Arc::default();
            Vec::from_iter(std::iter::from_fn(|| {
                let mut intake = Intake::new(&admission, &connection);
                intake.grow_to(bytes).ok().map(|()| intake)
            }))
        };
        let floods = Vec::from_iter((0..600).map(|_| fill(1 << 20)));
        assert_eq!((floods[0].len(), floods[1].len()), (128, 64));
        assert_eq!(floods.iter().flatten().count(), 255);
        assert_eq!(fill(100 << 10).len(), 5);
        admission.memory.note(900 << 20);
        assert_eq!(fill(8 << 10).len(), 4);
        drop(floods);
        assert_eq!(fill(1 << 20).len(), 16);
    }
}
