//! Stops a server whose data directory is deleted. The log notices that before it confirms a write;
//! this covers an idle server, and the directory's other parts.

use std::sync::Arc;
use std::time::Duration;

use super::boot::SharedDataDir;
use crate::stop::{Stop, StopReason};
use crate::tasks;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it has stopped the server, or the task is dropped.
pub(crate) async fn stop_when_deleted(data_dir: SharedDataDir, stop: Stop) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let data_dir = data_dir.clone();
        let checked = tasks::spawn_blocking(move || data_dir.check_present());
        if let Ok(Err(error)) = checked.await {
            return stop.leave(StopReason::Storage(Arc::new(error)));
        }
    }
}
