//! Tells a live process with this node's name from the session that a crash has left behind.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::{Client, NodeName};
use quorate_types::SessionId;
use tokio::time::sleep;

use crate::exit::{Code, Failure};
use crate::output;

/// A session under a free name opens sooner, so that usually nothing is looked up.
const LOOK_UP_AFTER: Duration = Duration::from_millis(500);
/// Time for the servers to end a session whose TTL has passed.
const EXPIRY_MARGIN: Duration = Duration::from_secs(1);
/// The process that this one replaces may need some time to stop.
const WAIT_MIN: Duration = Duration::from_secs(15);

/// The other session under this node's name.
#[derive(Default)]
pub(super) struct Holder {
    is_watched: AtomicBool,
}

impl Holder {
    /// Whether [`outlives_ttl`](Self::outlives_ttl) still waits for that session to end.
    pub(super) fn may_expire(&self) -> bool {
        self.is_watched.load(Ordering::Relaxed)
    }

    /// Says that the name is in use, and returns once its session proves to be alive. Otherwise it
    /// never returns. Run it while the own session is being opened.
    pub(super) async fn outlives_ttl(&self, client: &Client, name: &NodeName) -> Failure {
        sleep(LOOK_UP_AFTER).await;
        if let Some((session, ttl)) = look_up(client, name).await {
            // A change of the leading server starts the TTL again.
            let wait = (ttl * 2 + EXPIRY_MARGIN).max(WAIT_MIN);
            output::note(format!(
                "note: the name `{name}` is in use by session {session}; waiting up to {wait:?}, \
                 in case its process has crashed or is stopping"
            ));
            self.is_watched.store(true, Ordering::Relaxed);
            sleep(wait).await;
            if look_up(client, name).await == Some((session, ttl)) {
                let message =
                    format!("the name `{name}` is in use: session {session} is still alive");
                return Failure::new(Code::Conflict, message).with_hint(
                    "give this node another --name, or stop the other process; `quorate node list` shows it",
                );
            }
            self.is_watched.store(false, Ordering::Relaxed);
        }
        std::future::pending().await
    }
}

/// The session under a name, and its TTL.
async fn look_up(client: &Client, name: &NodeName) -> Option<(SessionId, Duration)> {
    let nodes = client.list_nodes().await.ok()?.nodes;
    let node = nodes.iter().find(|node| node.spec.name == *name)?;
    Some((node.session?.id, Duration::from_millis(node.ttl_ms)))
}
