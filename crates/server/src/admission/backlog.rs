//! The answers that one connection has yet to send. If a server built large ones faster than it
//! sends them, they would share the connection and all miss their deadlines.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;

/// From this backlog on, reads wait until it is down to [`RESUME_BYTES`].
const FULL_BYTES: usize = 16 << 20;
const RESUME_BYTES: usize = 12 << 20;

#[derive(Default)]
pub(crate) struct Backlog {
    bytes: AtomicUsize,
    shrunk: Notify,
}

/// Counts an answer until this is dropped.
pub(crate) struct Queued(Arc<Backlog>, usize);

impl Backlog {
    pub(crate) fn add(self: &Arc<Self>, bytes: usize) -> Queued {
        self.bytes.fetch_add(bytes, Ordering::AcqRel);
        Queued(Arc::clone(self), bytes)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.load(Ordering::Acquire) == 0
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes.load(Ordering::Acquire) >= FULL_BYTES
    }

    pub(super) async fn has_shrunk(&self) {
        let shrunk = self.shrunk.notified();
        if self.bytes.load(Ordering::Acquire) > RESUME_BYTES {
            shrunk.await;
        }
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        let before = self.0.bytes.fetch_sub(self.1, Ordering::AcqRel);
        if before > RESUME_BYTES && before - self.1 <= RESUME_BYTES {
            self.0.shrunk.notify_waiters();
        }
    }
}
