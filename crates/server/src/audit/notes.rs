//! Proposes this server's own items for the audit log: its endorsement of the servers' keys, and
//! the calls that it has denied.

use std::sync::Arc;
use std::time::Duration;

use quorate_coord::{AuditCommand, Command};
use quorate_keys::MemberKey;
use tokio::time::{Instant, sleep};

use super::AuditView;
use crate::context::CallContext;
use crate::replica::ReplicaHandle;

const DENIALS_INTERVAL: Duration = Duration::from_secs(10);

/// Signs the history of keys, if it has grown.
pub(crate) async fn endorse_keys(replica: &ReplicaHandle, key: &MemberKey, context: &CallContext) {
    let due = replica.version().state.record().key_history().due_from(key);
    if let Some(due) = due {
        let endorse = AuditCommand::Endorse(Box::new((key.public(), due)));
        replica.propose_own(context, Command::Audit(endorse)).await;
    }
}

/// Runs until it is dropped.
pub(crate) async fn propose_forever(replica: Arc<ReplicaHandle>, key: MemberKey, view: AuditView) {
    let (mut readable, mut due) = (view.readable, Instant::now());
    while readable.wait_for(|items| *items > 0).await.is_ok() {
        endorse_keys(&replica, &key, &CallContext::NONE).await;
        if Instant::now() >= due && replica.record_denials().await {
            due = Instant::now() + DENIALS_INTERVAL;
        }
        sleep(Duration::from_secs(1)).await;
    }
}
