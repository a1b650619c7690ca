//! Recognises the clients that connect again after a server that is unfit has sent them away.
//!
//! etcd's Go client logs in before each stream of keep-alives, and takes its endpoints in turn. With
//! two, all logins would reach the healthy server, and all streams the other. While its new
//! connection gets no answer, it sends both to the healthy one.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// gRPC connects again at once. A later connection from that host is somebody else's.
const REDIAL_TIME: Duration = Duration::from_millis(500);
/// Outlasts the Go client's pause of 500 ms, and its login.
pub(super) const REDIAL_DELAY: Duration = Duration::from_millis(1_500);

/// When each host was last sent away.
#[derive(Default)]
pub(super) struct Redials(Mutex<HashMap<IpAddr, Instant>>);

impl Redials {
    fn lock(&self) -> MutexGuard<'_, HashMap<IpAddr, Instant>> {
        self.0.lock().expect("no holder of this lock panics")
    }

    pub(super) fn expect(&self, host: IpAddr, now: Instant) {
        let mut hosts = self.lock();
        hosts.retain(|_, at| now < *at + REDIAL_TIME);
        hosts.insert(host, now);
    }

    pub(super) fn is_expected(&self, host: IpAddr, now: Instant) -> bool {
        (self.lock().get(&host)).is_some_and(|at| now < *at + REDIAL_TIME)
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
        assert_eq!(redials.lock().len(), 1);
    }
}
