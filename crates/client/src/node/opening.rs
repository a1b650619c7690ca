//! Opens a node's next session, however long the servers are away.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::client::Client;
use crate::error::{Error, ErrorKind};
use crate::session::{Session, SessionEvents, SessionOptions};

/// Timeout of one attempt. A little longer than that of one server, so that a second is tried.
const ATTEMPT: Duration = Duration::from_secs(4);
/// How long to wait for another session to free the node's name: this, or three TTLs if longer.
const NAME_WAIT_MIN: Duration = Duration::from_secs(15);
const WARNING_INTERVAL: Duration = Duration::from_secs(30);
const HEALTH_INTERVAL: Duration = Duration::from_millis(100);

/// Fails only for a refusal that waiting cannot cure.
pub(super) async fn open(
    client: Client,
    mut options: SessionOptions,
) -> Result<(Session, SessionEvents), Error> {
    options.open_timeout = ATTEMPT;
    let name_wait_max = NAME_WAIT_MIN.max(options.ttl.saturating_mul(3));
    let mut name_wait = name_wait_max;
    let mut warn_at = Instant::now();
    loop {
        if !(options.health)() {
            tracing::warn!("this node is unhealthy, so it does not contend");
            while !(options.health)() {
                sleep(HEALTH_INTERVAL).await;
            }
        }
        let error = match client.open_session(options.clone()).await {
            Ok((session, events)) => {
                // After a refused resume, opening the next session reports the refusal.
                (session.shared().ends_when_refused).store(true, Ordering::Relaxed);
                return Ok((session, events));
            }
            Err(error) => error,
        };
        match error.kind() {
            // The node's last session may have yet to expire.
            ErrorKind::Conflict if name_wait > ATTEMPT => name_wait -= ATTEMPT,
            ErrorKind::Retry | ErrorKind::Unknown => {
                // That session does not expire during an outage.
                name_wait = name_wait_max;
                client.pass_over(client.preferred());
            }
            _ => return Err(error),
        }
        if Instant::now() >= warn_at {
            warn_at = Instant::now() + WARNING_INTERVAL;
            tracing::warn!(target: "quorate_client::unreachable", error = error.as_logged(), "this node has no session; still trying");
        }
    }
}
