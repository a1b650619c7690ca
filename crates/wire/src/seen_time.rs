//! The cluster time that a client has seen. Each attempt of a call carries it, so a server can tell
//! how long the attempt may have been on its way (docs/reference/errors.md#late-retries).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tonic::metadata::MetadataMap;

/// The header of the cluster time: a server's in a response, the last one seen in a request.
pub const CLUSTER_TIME_HEADER: &str = "quorate-cluster-time-ms";

/// The cluster time in the last response, or zero. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct SeenTime(Arc<AtomicU64>);

impl SeenTime {
    pub(crate) fn stamp(&self, request: &mut MetadataMap) {
        request.insert(CLUSTER_TIME_HEADER, self.0.load(Ordering::Relaxed).into());
    }

    /// Keeps the last time, not the highest: a restore sets the cluster time back.
    pub(crate) fn note(&self, response: &MetadataMap) {
        let header = response.get(CLUSTER_TIME_HEADER);
        if let Some(time_ms) = header.and_then(|value| value.to_str().ok()?.parse().ok()) {
            self.0.store(time_ms, Ordering::Relaxed);
        }
    }
}
