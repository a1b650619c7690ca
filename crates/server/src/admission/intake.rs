//! Counts the memory of each call against a budget, until its answer has been sent.
//!
//! A connection may hold as much as all leave free (Choudhury and Hahne's dynamic threshold). So
//! one gets half of the budget, many get equal parts, and a smaller caller always finds room.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use quorate_replica::Refusal;
use quorate_replica::admission::Class;

use super::{Admission, Counted};

/// How many times its size a native request can take once it is decoded: a label of a few bytes
/// becomes two strings in a map.
pub(crate) const DECODED_COPIES: u64 = 12;
/// A request below this size counts as part of its call.
pub(crate) const SMALL_BYTES: usize = 2 << 10;
/// A connection may hold this much even if the budget has shrunk below what others hold.
const ASSURED_BYTES: usize = 32 << 10;
/// While memory is exhausted, [`ASSURED_BYTES`] applies only to calls up to this size.
const SMALL_CALL_BYTES: usize = 12 << 10;
/// The assurance for open streams, of which an ordinary client has several.
const ASSURED_STREAM_BYTES: usize = 128 << 10;
/// What a keep-alive takes until it is answered.
const RENEWAL_BYTES: usize = 1 << 10;

impl Admission {
    /// Whether a connection that holds `own_bytes` of a budget holds no more than is still free.
    pub(super) fn is_within_share(&self, budget: Budget, own_bytes: usize) -> bool {
        let bytes_max = match budget {
            Budget::VitalStreams if self.is_at_limit() => 0,
            Budget::VitalStreams => self.memory.stream_budget(),
            _ => self.memory.request_budget(),
        };
        own_bytes + self.intake_bytes[budget as usize].load(Relaxed) <= bytes_max
    }

    fn can_decode(&self, bytes: usize) -> bool {
        !(self.memory).is_at_limit_with(bytes as u64 * (1 + DECODED_COPIES))
    }

    /// Checks a stream's message again after decompression. Thousands can pass the check on arrival
    /// together, since they take little memory while they are compressed.
    pub(crate) fn check_inflated(&self, bytes: usize) -> Result<(), Refusal> {
        match bytes < SMALL_BYTES || self.can_decode(bytes) {
            true => Ok(()),
            false => Err(self.refuse(Class::BulkWrites)),
        }
    }

    /// Reserves memory for one keep-alive from the budget that all streams share. `None` if full.
    pub(crate) fn try_renewal(&self) -> Option<Counted> {
        let counted = Counted::add(&self.renewal_bytes, RENEWAL_BYTES);
        (self.renewal_bytes.load(Relaxed) <= self.memory.stream_budget() / 4).then_some(counted)
    }
}

/// The kinds of calls that cannot take each other's memory.
#[derive(Clone, Copy)]
pub(crate) enum Budget {
    /// Open streams of sessions and keep-alives, which a client can leak.
    VitalStreams,
    VitalRequests,
    /// Open watches and other streams of answers. They all grow at once when events arrive, so
    /// their number must be bounded before memory is short.
    Streams,
    /// Small pieces that streams have [read ahead](super::read_ahead).
    Pieces,
    /// The events of large revisions, which are read whole.
    LargeRevisions,
    /// The keys that large streamed ranges have yet to send.
    KeyLists,
    /// Calls that wait for a lock, and may do so for hours.
    Waiters,
    /// Calls that may release a lock.
    Releases,
    Other,
}

impl Budget {
    pub(super) const COUNT: usize = Self::Other as usize + 1;
}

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
        &self.admission.intake_bytes[self.budget as usize]
    }

    /// Counts more bytes, whether or not they fit.
    pub(super) fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.connection_bytes.fetch_add(bytes, Relaxed);
        self.total_bytes().fetch_add(bytes, Relaxed);
    }

    /// Drop the intake after a refusal.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), Refusal> {
        let more = bytes.saturating_sub(self.bytes);
        self.add(more);
        let own = self.connection_bytes.load(Relaxed);
        let assured_bytes = match self.budget {
            Budget::Streams => ASSURED_STREAM_BYTES,
            // Thousands of connections may use their assurance at once.
            Budget::Other if self.bytes > SMALL_CALL_BYTES && self.admission.lacks_memory() => 0,
            _ => ASSURED_BYTES,
        };
        match more == 0 || own <= assured_bytes || self.admission.is_within_share(self.budget, own)
        {
            true => Ok(()),
            false => Err(self.refuse()),
        }
    }

    /// Refuses a stream's message, as the last resort, if there is no room to decode it.
    pub(crate) fn check_decoding(&self, bytes: usize) -> Result<(), Refusal> {
        match self.admission.can_decode(bytes) {
            true => Ok(()),
            false => Err(self.refuse()),
        }
    }

    fn refuse(&self) -> Refusal {
        // etcd's clients retry a refused watch silently.
        if matches!(self.budget, Budget::Streams) && self.admission.stream_warnings.allows() {
            tracing::warn!(
                "too many streams are open, so new ones are refused: let watches share streams, or raise the memory limit"
            );
        }
        self.admission.refuse(match self.budget {
            Budget::VitalStreams | Budget::VitalRequests => Class::VitalWrites,
            Budget::Streams | Budget::Pieces | Budget::LargeRevisions | Budget::KeyLists => {
                Class::CatchUps
            }
            Budget::Other if self.bytes > ASSURED_BYTES => Class::BulkWrites,
            Budget::Waiters | Budget::Releases | Budget::Other => Class::Writes,
        })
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
