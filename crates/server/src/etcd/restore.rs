//! Holds locks back after a restore, while a holder in the old cluster may still believe in its own
//! (docs/guides/snapshots.md#restore).

use std::sync::OnceLock;
use std::time::Duration;

use quorate_coord::kv::KvOp;
use tokio::time::{Instant, sleep_until};

use super::Etcd;

/// When the wait ends, by this server's clock. Cluster time advances only with entries, so a caller
/// that times out and retries would otherwise start the whole wait again each time.
#[derive(Debug, Default)]
pub(super) struct RestoreWait(OnceLock<Instant>);

impl Etcd {
    /// How long the wait still lasted at the last entry.
    pub(super) fn restore_wait_ms(&self) -> u64 {
        let state = &self.replica.version().state;
        state
            .groups()
            .granting_from()
            .ms_since(state.cluster_time())
    }

    /// Returns once locks may be granted.
    pub(super) async fn await_old_holders(&self) {
        if self.restore_wait_ms() > 0 {
            // A restarted server may show a wait that ended long ago.
            let _ = self.replica.contact.caught_up().await;
        }
        let left_ms = self.restore_wait_ms();
        if left_ms > 0 {
            let first = || Instant::now() + Duration::from_millis(left_ms);
            sleep_until(*self.restore_wait.0.get_or_init(first)).await;
        }
    }
}

/// Whether a transaction enters a lock's queue as the SDK and etcd's clients do: it puts
/// `NAME/LEASE` with that lease, named in hexadecimal.
pub(super) fn enters_queue(op: &KvOp) -> bool {
    let KvOp::Txn(txn) = op else { return false };
    txn.success.iter().any(|op| {
        matches!(op, KvOp::Put(put)
            if put.lease != 0 && put.key.ends_with(format!("/{:x}", put.lease).as_bytes()))
    })
}
