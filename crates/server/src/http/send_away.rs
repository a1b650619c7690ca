//! Sends `GOAWAY` to clients whose leases this server cannot renew. Behind a load balancer, a client
//! reaches another server only by reconnecting.
//!
//! etcd's Go client logs in before each stream of keep-alives, and takes its endpoints in turn. With
//! two, all logins would reach the healthy server, and all streams the other. While its new
//! connection gets no answer, it sends both to the healthy one.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;

use crate::lock;

/// A younger connection is not sent away: without a quorum, clients would reconnect all the time.
const SEND_AWAY_AGE: Duration = Duration::from_secs(2);
/// gRPC connects again at once. A later connection from that host is somebody else's.
const REDIAL_TIME: Duration = Duration::from_millis(500);
/// How long a reconnecting client waits. The Go client retries after 500 ms, and then logs in.
pub(crate) const REDIAL_DELAY: Duration = Duration::from_millis(1_500);

/// A client's connection. Handlers of logins and keep-alives find it in the request's extensions.
#[derive(Clone)]
pub(crate) struct Connection {
    pub(crate) address: SocketAddr,
    pub(crate) accepted_at: Instant,
    /// Cancelling it sends `GOAWAY`: running calls finish, and new ones need a new connection.
    pub(crate) closing: CancellationToken,
    pub(crate) redials: Arc<Redials>,
}

impl Connection {
    pub(crate) fn send_away(&self, has_password: bool) {
        if self.accepted_at.elapsed() < SEND_AWAY_AGE {
            return;
        }
        if has_password {
            self.redials.expect(self.address.ip(), Instant::now());
        }
        self.closing.cancel();
    }
}

/// When each host was last sent away.
#[derive(Default)]
pub(crate) struct Redials(Mutex<HashMap<IpAddr, Instant>>);

impl Redials {
    fn expect(&self, host: IpAddr, now: Instant) {
        let mut hosts = lock(&self.0);
        hosts.retain(|_, at| now < *at + REDIAL_TIME);
        hosts.insert(host, now);
    }

    pub(crate) fn is_expected(&self, host: IpAddr, now: Instant) -> bool {
        (lock(&self.0).get(&host)).is_some_and(|at| now < *at + REDIAL_TIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_that_was_just_sent_away_is_expected() {
        let (redials, now) = (Redials::default(), Instant::now());
        let [host, other] = [1, 2].map(|it| IpAddr::from([10, 0, 0, it]));
        redials.expect(host, now);
        assert!(redials.is_expected(host, now) && !redials.is_expected(other, now));
        assert!(!redials.is_expected(host, now + REDIAL_TIME));
        redials.expect(other, now + REDIAL_TIME);
        assert_eq!(lock(&redials.0).len(), 1);
    }
}
