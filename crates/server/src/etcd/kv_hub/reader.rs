//! The receiving end of a stream of watches. It reads the history for watches that are behind,
//! which takes a [`Turn`] for the time and a [`ReadAhead`] budget for the memory.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_replica::admission::{Budget, Use, Work};
use quorate_replica::{KvCatchUp, KvCaught, KvNotice};
use quorate_types::Principal;

use super::{KvHub, KvStream};
use crate::admission::Intake;
use crate::admission::read_ahead::ReadAhead;
use crate::admission::turn::Turn;
use crate::context::CallContext;

/// How long a watch waits for the memory that a large revision's events take. Then it ends.
pub(crate) const MEMORY_WAIT_MAX: Duration = Duration::from_secs(10);
/// The pause between two attempts to get memory.
const MEMORY_PAUSE: Duration = Duration::from_millis(500);

/// The outcome of reading a piece of the history.
enum Scan {
    Read(Vec<KvNotice>, Option<Intake>),
    /// Other streams have to send their events before these fit.
    NoRoom {
        bytes: usize,
    },
    /// The revision does not fit into the server's free memory.
    TooLarge,
}

pub(crate) struct KvReader {
    stream: Arc<KvStream>,
    turn: Turn,
    budget: ReadAhead,
    /// The next scan of old changes, to run once the last notices were sent.
    catch_up: Option<KvCatchUp>,
    piece_memory: Option<Intake>,
    /// The size of the last scan if it was refused. It is repeated only once that fits.
    refused_bytes: Option<usize>,
    too_large_since: Option<Instant>,
}

impl KvReader {
    pub(super) fn new(stream: Arc<KvStream>, context: &CallContext, user: Principal) -> Self {
        let admission = &stream.hub.admission;
        Self {
            turn: Turn::new(
                Arc::clone(admission),
                context.origin,
                user,
                Arc::clone(&stream.wake),
            ),
            budget: ReadAhead::new(
                admission,
                context.footprint.as_deref(),
                Budget::LargeRevisions,
            ),
            stream,
            catch_up: None,
            piece_memory: None,
            refused_bytes: None,
            too_large_since: None,
        }
    }

    /// The memory of the last notices, if they are from the history. Keep it until they are sent.
    pub(crate) fn take_memory(&mut self) -> Option<Intake> {
        self.piece_memory.take()
    }

    /// Waits for the next notices, at least one. Call it again only after sending them.
    pub(crate) async fn next(&mut self) -> Vec<KvNotice> {
        let stream = Arc::clone(&self.stream);
        loop {
            if let Some(catch_up) = self.catch_up.take() {
                let notices = self.catch_up(catch_up).await;
                // Let other tasks run between two pieces.
                tokio::task::yield_now().await;
                if !notices.is_empty() {
                    return notices;
                }
            }
            self.piece_memory = None;
            let taken = stream.hub.lock().take(stream.id);
            stream.room.notify_one();
            if taken.catch_up.is_none() {
                self.turn.give_up();
                (self.refused_bytes, self.too_large_since) = (None, None);
            }
            if taken
                .notices
                .iter()
                .any(|it| matches!(it, KvNotice::Canceled { .. }))
            {
                // Scan again at once: without the cancelled watch, the events may fit.
                self.refused_bytes = None;
            }
            let lacks_room = (self.refused_bytes).is_some_and(|it| self.budget.check(it).is_err());
            if lacks_room {
                self.turn.pause();
            }
            self.catch_up = (taken.catch_up).filter(|_| !lacks_room && self.turn.may_scan());
            if !taken.notices.is_empty() {
                return taken.notices;
            }
            if lacks_room {
                let _ = tokio::time::timeout(MEMORY_PAUSE, stream.wake.notified()).await;
            } else if self.catch_up.is_none() {
                stream.wake.notified().await;
            }
        }
    }

    async fn catch_up(&mut self, catch_up: KvCatchUp) -> Vec<KvNotice> {
        match self.scan(catch_up).await {
            Some(Scan::Read(notices, memory)) => {
                (self.refused_bytes, self.too_large_since) = (None, None);
                self.piece_memory = memory;
                return notices;
            }
            Some(Scan::NoRoom { bytes }) => {
                (self.refused_bytes, self.too_large_since) = (Some(bytes), None);
            }
            Some(Scan::TooLarge) => {
                self.too_large_since.get_or_insert_with(Instant::now);
                tokio::time::sleep(MEMORY_PAUSE).await;
            }
            None => {}
        }
        Vec::new()
    }

    /// Reads a large revision as a range read, on a blocking thread. `None` if that is refused.
    async fn scan(&self, catch_up: KvCatchUp) -> Option<Scan> {
        let (hub, version) = (&self.stream.hub, self.stream.hub.publisher.version());
        if catch_up.large_revision(version.state.kv()).is_none() {
            return Some(settle(hub, catch_up.scan(version.state.kv()), &self.budget));
        }
        drop(version);
        // The stream must stay open until the thread has settled its scan.
        let (stream, budget) = (Arc::clone(&self.stream), self.budget.clone());
        let may_give_up = (self.too_large_since).is_some_and(|it| it.elapsed() > MEMORY_WAIT_MAX);
        let read = move || scan_large(&stream.hub, catch_up, &budget, may_give_up);
        self.turn.read_large(read).await
    }
}

fn settle(hub: &KvHub, caught: KvCaught, budget: &ReadAhead) -> Scan {
    let bytes = caught.memory_bytes();
    match budget.hold(bytes) {
        Ok(memory) => Scan::Read(hub.lock().settle(caught), Some(memory)),
        Err(_) => Scan::NoRoom { bytes },
    }
}

/// Counts a large revision's events before it reads them, since they might not fit into memory.
fn scan_large(hub: &KvHub, mut catch_up: KvCatchUp, budget: &ReadAhead, may_give_up: bool) -> Scan {
    let (admission, version) = (&hub.admission, hub.publisher.version());
    let store = version.state.kv();
    let Some(revision) = catch_up.large_revision(store) else {
        // It was compacted meanwhile.
        return settle(hub, catch_up.scan(store), budget);
    };
    let mut reserve = |room| {
        let bytes = catch_up.fit(store, revision, room);
        (budget.check(bytes)).map_err(|_| Scan::NoRoom { bytes })?;
        (admission.reserve(Use::Reservation(bytes))).map_err(|_| Scan::TooLarge)
    };
    // If the events of all watches do not fit, try only the watch that is furthest behind.
    match reserve(admission.memory.ledger().room(Work::Events)).or_else(|_| reserve(0)) {
        Ok(_reserved) => settle(hub, catch_up.scan(store), budget),
        Err(Scan::TooLarge) if may_give_up => {
            tracing::warn!(
                revision,
                "no memory for the events of one revision: ending a watch as compacted"
            );
            let caught = catch_up.give_up(store, revision);
            Scan::Read(hub.lock().settle(caught), None)
        }
        Err(refused) => refused,
    }
}
