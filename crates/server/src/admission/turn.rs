//! Lets long streams send in turns: watches that catch up, and ranges. Side by side, many would all
//! miss their deadlines.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_types::Principal;
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::{Admission, ORIGIN, Origin, Seat};

const TURN: Duration = Duration::from_secs(2);
/// Clients do not tell the deadlines of watches. A stream that has waited half of this goes to the
/// end of the queue, since strict order would give every turn to one that is about to give up.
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
    /// The task that acquires and holds this stream's seat.
    asked: Option<(AbortOnDropHandle<()>, Arc<Progress>)>,
}

#[derive(Default)]
struct Progress {
    has_begun: AtomicBool,
    piece_asked: Notify,
}

impl Turn {
    /// Call it while the stream's request is served. `wake` is notified when a turn begins.
    pub(crate) fn new(admission: Arc<Admission>, user: Principal, wake: Arc<Notify>) -> Self {
        Self {
            admission,
            user,
            origin: Origin {
                timeout: Some(ASSUMED_TIMEOUT),
                ..ORIGIN.try_get().unwrap_or_default()
            },
            wake,
            is_behind: false,
            asked: None,
        }
    }

    /// The stream has caught up.
    pub(crate) fn give_up(&mut self) {
        (self.is_behind, self.asked) = (false, None);
    }

    /// Waits for a seat to read a large revision. After a refusal it pauses, and returns `None`.
    pub(crate) async fn admit_large(&self) -> Option<Seat> {
        let seat = ORIGIN
            .scope(self.origin, self.admission.admit_read(&self.user))
            .await;
        let seat = seat.ok().filter(|_| self.admission.may_catch_up());
        if seat.is_none() {
            tokio::time::sleep(IDLE_MAX).await;
        }
        seat
    }

    /// Whether the stream may scan a piece. If not, it is in line.
    pub(crate) fn may_scan(&mut self) -> bool {
        // In a flood, the first pieces alone would take much of the time.
        if !std::mem::replace(&mut self.is_behind, true)
            && !(self.admission).waits_to_catch_up(&self.user, self.origin.address)
        {
            return true;
        }
        if let Some((_, progress)) = self.asked.as_ref().filter(|(task, _)| !task.is_finished()) {
            progress.piece_asked.notify_one();
            return progress.has_begun.load(Ordering::Acquire);
        }
        let (admission, user) = (Arc::clone(&self.admission), self.user.clone());
        let (wake, progress) = (Arc::clone(&self.wake), Arc::<Progress>::default());
        let shared = Arc::clone(&progress);
        let task = tokio::spawn(ORIGIN.scope(self.origin, async move {
            let _seat = admission.admit_catch_up(&user).await;
            shared.has_begun.store(true, Ordering::Release);
            wake.notify_one();
            let idle = async {
                while timeout(IDLE_MAX, shared.piece_asked.notified())
                    .await
                    .is_ok()
                {}
            };
            let _ = timeout(TURN, idle).await;
        }));
        self.asked = Some((AbortOnDropHandle::new(task), progress));
        false
    }
}

/// The turns of a stream that has nothing else to wait for.
pub(crate) struct Pace(Turn);

impl Pace {
    /// Call it while the stream's request is served.
    pub(crate) fn new(admission: Arc<Admission>, user: Principal) -> Self {
        Self(Turn::new(admission, user, Arc::default()))
    }

    /// Waits until the stream may send a piece.
    pub(crate) async fn next_piece(&mut self) {
        while !self.0.may_scan() {
            self.0.wake.notified().await;
        }
        tokio::task::yield_now().await;
    }
}
