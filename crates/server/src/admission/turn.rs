//! Lets long streams send in turns: watches that catch up, ranges, and snapshots of groups. Side by
//! side, many would all miss their deadlines.
//!
//! A stream is polled only while its client reads. So it never waits for a permit or holds one
//! itself: a task does that for it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_replica::admission::Use;
use quorate_types::Principal;
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::blocking::read_aside;
use super::{Admission, Origin, Overloaded};
use crate::tasks;

const TURN: Duration = Duration::from_secs(2);
/// The deadline that a watch is assumed to have, since clients send none. After half of it a
/// stream lines up anew: strict order would give every turn to one that is about to give up.
const ASSUMED_TIMEOUT: Duration = Duration::from_secs(1);
/// A turn ends early if no piece was asked for in this time: its client reads slowly.
const IDLE_MAX: Duration = Duration::from_millis(100);

/// One stream's right to read old changes.
pub(crate) struct Turn {
    admission: Arc<Admission>,
    user: Principal,
    origin: Origin,
    wake: Arc<Notify>,
    /// Whether the stream has had the one piece that needs no turn.
    is_behind: bool,
    /// The task that acquires and holds this stream's permit.
    asked: Option<(AbortOnDropHandle<()>, Arc<Progress>)>,
}

#[derive(Default)]
struct Progress {
    has_begun: AtomicBool,
    piece_asked: Notify,
}

impl Turn {
    /// `wake` is notified when a turn begins.
    pub(crate) fn new(
        admission: Arc<Admission>,
        origin: Origin,
        user: Principal,
        wake: Arc<Notify>,
    ) -> Self {
        Self {
            admission,
            user,
            origin: Origin {
                timeout: Some(ASSUMED_TIMEOUT),
                ..origin
            },
            wake,
            is_behind: false,
            asked: None,
        }
    }

    /// Gives back the permit, or leaves the queue.
    pub(crate) fn pause(&mut self) {
        self.asked = None;
    }

    /// The stream has caught up.
    pub(crate) fn give_up(&mut self) {
        (self.is_behind, self.asked) = (false, None);
    }

    /// Reads a large revision. After a refusal it pauses, and returns `None`.
    pub(crate) async fn read_large<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let read = read_aside(
            Arc::clone(&self.admission),
            self.user.clone(),
            self.origin,
            work,
        );
        let read = read.await.ok();
        if read.is_none() {
            tokio::time::sleep(IDLE_MAX).await;
        }
        read
    }

    /// Whether the stream may scan a piece. If not, it is in line.
    pub(crate) fn may_scan(&mut self) -> bool {
        if !std::mem::replace(&mut self.is_behind, true) {
            return true;
        }
        if let Some((_, progress)) = self.asked.as_ref().filter(|(task, _)| !task.is_finished()) {
            progress.piece_asked.notify_one();
            return progress.has_begun.load(Ordering::Acquire);
        }
        self.line_up();
        false
    }

    fn line_up(&mut self) {
        let (admission, user) = (Arc::clone(&self.admission), self.user.clone());
        let (wake, progress) = (Arc::clone(&self.wake), Arc::<Progress>::default());
        let (origin, shared) = (self.origin, Arc::clone(&progress));
        let task = tasks::spawn(async move {
            let _permit = admission.admit_catch_up(&origin, &user).await;
            shared.has_begun.store(true, Ordering::Release);
            wake.notify_one();
            let idle = async {
                while timeout(IDLE_MAX, shared.piece_asked.notified())
                    .await
                    .is_ok()
                {}
            };
            let _ = timeout(TURN, idle).await;
        });
        self.asked = Some((AbortOnDropHandle::new(task), progress));
    }
}

/// The turns of a stream that has nothing else to wait for.
pub(crate) struct Pace(Turn);

impl Pace {
    pub(crate) fn new(admission: Arc<Admission>, origin: Origin, user: Principal) -> Self {
        Self(Turn::new(admission, origin, user, Arc::default()))
    }

    /// Waits until the stream may send a piece. End the stream after a refusal.
    pub(crate) async fn next_piece(&mut self) -> Result<(), Overloaded> {
        while !self.0.may_scan() {
            self.0.wake.notified().await;
        }
        tokio::task::yield_now().await;
        self.0.admission.check(Use::RangePart)
    }
}

/// The turns of a watcher that gets snapshots. It waits only before it takes a version, since
/// waiting later would keep that version in memory.
pub(crate) struct SnapshotTurn(Turn);

impl SnapshotTurn {
    pub(crate) fn new(admission: Arc<Admission>, origin: Origin, user: Principal) -> Self {
        Self(Turn::new(admission, origin, user, Arc::default()))
    }

    /// Waits for a turn, and goes on without one after `wait_max`.
    pub(crate) async fn begin(&mut self, wait_max: Duration) {
        // An earlier turn may have left a notification.
        self.0.wake = Arc::default();
        self.0.line_up();
        if timeout(wait_max, self.0.wake.notified()).await.is_err() {
            self.end();
        }
    }

    /// Shows that the client keeps up, so that the turn lasts.
    pub(crate) fn note_piece(&self) {
        if let Some((_, progress)) = &self.0.asked {
            progress.piece_asked.notify_one();
        }
    }

    pub(crate) fn end(&mut self) {
        self.0.give_up();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_replica::admission::{Class, Cost};

    use super::*;

    #[tokio::test]
    async fn only_the_first_piece_needs_no_turn() {
        let (admission, user) = crate::admission::tests::start();
        let mut turn = Turn::new(Arc::new(admission), Origin::SERVER, user, Arc::default());
        assert_eq!([turn.may_scan(), turn.may_scan()], [true, false]);
    }

    #[tokio::test]
    async fn a_range_never_waits_for_memory_but_is_refused_behind_unread_answers() {
        for used_mib in [680, 850] {
            let (admission, user) = crate::admission::tests::start();
            admission.memory.note(used_mib << 20);
            let mut pace = Pace::new(Arc::new(admission), Origin::SERVER, user);
            for _ in 0..3 {
                let next = timeout(Duration::from_secs(60), pace.next_piece());
                assert_eq!(next.await, Ok(Ok(())));
            }
            let _unread = pace.0.admission.memory.count_unsent(20 << 20);
            assert!(pace.next_piece().await.is_err());
        }
    }

    #[tokio::test]
    async fn a_snapshot_waits_for_a_permit_but_neither_for_ever_nor_for_memory() {
        let (admission, user) = crate::admission::tests::start();
        let admission = Arc::new(admission);
        admission.classes[Class::CatchUps as usize].lock().capacity = 1;
        admission.memory.note(850 << 20);
        let permit = admission
            .admit(&Origin::SERVER, Class::CatchUps, &user, Cost::READ)
            .await;
        let mut turn = SnapshotTurn::new(Arc::clone(&admission), Origin::SERVER, user.clone());
        turn.begin(Duration::ZERO).await;
        assert!(turn.0.asked.is_none());

        let mut waiting = Box::pin(turn.begin(Duration::from_secs(60)));
        while admission.classes[Class::CatchUps as usize].lock().waiting() == 0 {
            assert!((&mut waiting).now_or_never().is_none());
            tokio::task::yield_now().await;
        }
        drop(permit);
        waiting.await;
        assert!(turn.0.asked.is_some());
    }
}
