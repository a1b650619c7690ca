//! Keeps a version for a watcher that gets it in parts. A version holds all keys and their history
//! too, so a watcher that has stopped reading must not keep it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_wire::api::{ApiError, ApiErrorKind};
use tokio_util::task::AbortOnDropHandle;

const IDLE_MAX: Duration = Duration::from_secs(10);

/// A value that is released if it is not used in time, even if its owner is never polled.
pub(super) struct Pinned<T> {
    value: Weak<T>,
    _keeper: AbortOnDropHandle<()>,
}

impl<T: Send + Sync + 'static> Pinned<T> {
    pub(super) fn new(value: Arc<T>) -> Self {
        Self {
            value: Arc::downgrade(&value),
            _keeper: AbortOnDropHandle::new(tokio::spawn(async move {
                tokio::time::sleep(IDLE_MAX).await;
                drop(value);
            })),
        }
    }

    pub(super) fn resume(self) -> Result<Arc<T>, ApiError> {
        self.value.upgrade().ok_or_else(|| {
            let why = format!("the watcher read nothing for {IDLE_MAX:?}; watch again");
            ApiError::new(ApiErrorKind::Behind, why).retry_after_ms(100)
        })
    }
}
