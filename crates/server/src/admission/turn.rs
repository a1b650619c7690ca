//! Lets streams of watches catch up in turns. Side by side, many would all miss their deadlines.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_types::Principal;
use tokio::sync::Notify;
use tokio_util::task::AbortOnDropHandle;

use super::{Admission, ORIGIN, Origin};

/// A turn ends after this long, so that a client that reads slowly holds up nobody for longer.
const TURN: Duration = Duration::from_millis(500);

/// One stream's right to read old changes.
pub(crate) struct Turn {
    admission: Arc<Admission>,
    user: Principal,
    origin: Origin,
    wake: Arc<Notify>,
    /// Whether the stream has had the one piece that needs no turn.
    is_behind: bool,
    /// The task that acquires and holds this stream's seat, and a flag set once it has the seat.
    asked: Option<(AbortOnDropHandle<()>, Arc<AtomicBool>)>,
}

impl Turn {
    /// Call it while the stream's request is served. `wake` is notified when a turn begins.
    pub(crate) fn new(admission: Arc<Admission>, user: Principal, wake: Arc<Notify>) -> Self {
        Self {
            admission,
            user,
            origin: ORIGIN.try_get().unwrap_or_default(),
            wake,
            is_behind: false,
            asked: None,
        }
    }

    /// The stream has caught up.
    pub(crate) fn give_up(&mut self) {
        (self.is_behind, self.asked) = (false, None);
    }

    /// Whether the stream may scan a piece. If not, it is in line.
    pub(crate) fn may_scan(&mut self) -> bool {
        if !std::mem::replace(&mut self.is_behind, true) {
            return true;
        }
        if let Some((_, has_begun)) = self.asked.as_ref().filter(|(task, _)| !task.is_finished()) {
            return has_begun.load(Ordering::Acquire);
        }
        let (admission, user) = (Arc::clone(&self.admission), self.user.clone());
        let (wake, has_begun) = (Arc::clone(&self.wake), Arc::new(AtomicBool::new(false)));
        let begin = Arc::clone(&has_begun);
        let task = tokio::spawn(ORIGIN.scope(self.origin, async move {
            let _seat = admission.admit_catch_up(&user).await;
            begin.store(true, Ordering::Release);
            wake.notify_one();
            tokio::time::sleep(TURN).await;
        }));
        self.asked = Some((AbortOnDropHandle::new(task), has_begun));
        false
    }
}
