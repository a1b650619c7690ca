//! A peer's address. Its name is looked up apart from connecting, because a silent name server
//! takes longer than an attempt may.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::sync::{Mutex, watch};

/// Least time between two look-ups.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(250);

/// Shared by the lanes to one peer.
pub(crate) struct Address {
    /// `host:port`.
    pub(super) text: String,
    /// The last addresses that were found; before that, why none were.
    found: watch::Sender<Option<Result<Vec<SocketAddr>, String>>>,
    /// Held during a look-up, each of which takes a thread.
    lookup: Arc<Mutex<()>>,
}

impl Address {
    pub(crate) fn new(text: String) -> Arc<Self> {
        Arc::new(Self {
            text,
            found: watch::Sender::new(None),
            lookup: Arc::default(),
        })
    }

    /// The last known addresses. It starts a look-up for the next call, and waits only for the
    /// first one. Dropping the future does not stop the look-up.
    pub(super) async fn resolve(self: &Arc<Self>) -> io::Result<Vec<SocketAddr>> {
        if let Ok(literal) = self.text.parse() {
            return Ok(vec![literal]);
        }
        if let Ok(turn) = Arc::clone(&self.lookup).try_lock_owned() {
            let address = Arc::clone(self);
            tokio::spawn(async move {
                let result = lookup_host(&address.text).await;
                let result = result.map(Vec::from_iter).map_err(|it| it.to_string());
                address.found.send_modify(|found| {
                    // A name server that fails must not separate servers that know each other.
                    if result.is_ok() || !matches!(found, Some(Ok(_))) {
                        *found = Some(result);
                    }
                });
                tokio::time::sleep(LOOKUP_INTERVAL).await;
                drop(turn);
            });
        }
        let mut found = self.found.subscribe();
        let found = found.wait_for(Option::is_some).await;
        let found = found.expect("self holds the sender").clone();
        found.expect("it was awaited").map_err(io::Error::other)
    }
}
