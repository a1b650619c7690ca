//! Whether this server's own state is recent enough to answer from. After a start it may be
//! arbitrarily old, and without a leader it stands still.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate_types::Revision;
use quorate_wire::api::{ApiError, ApiErrorKind};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::ReplicaHandle;
use crate::context::CallContext;

/// How long calls and streams continue without a leader: three of etcd's default election timeouts.
///
/// New calls have this time, too. When the leader's server dies, its clients reconnect to the
/// others during the election, and the Go client gives up a watch for good once it is refused.
pub(crate) const NO_LEADER_TIME: Duration = Duration::from_secs(3);
/// How long a call waits for a server that has just started.
const START_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a server confirms that it keeps up with the leader.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A watch begins anew with a snapshot, so it leaves a lagging server only after this long.
pub(crate) const WATCH_LAG_MAX: Duration = Duration::from_secs(10);
/// A server is stuck after this many check intervals without catching up. They are counted as they
/// pass, so a pause of the process counts as only one.
const STUCK_INTERVALS: u64 = 11;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Keep-alives and logins are refused after this much lag, or time without a leader. It outlasts a
/// normal election, and equals the pause of etcd's Go client before it tries another server.
const LEASE_PATIENCE: Duration = Duration::from_millis(500);
/// Round trips added to that. A healthy follower needs up to three to confirm that it is current.
const PATIENCE_ROUND_TRIPS: u32 = 4;
/// A longer round trip is a queue on the link, and so lag, not distance.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    /// When this server last had all that was committed.
    current_at: Option<Instant>,
    /// Since when no leader is known.
    lost_at: Option<Instant>,
    /// Since when a leader is known again.
    found_at: Option<Instant>,
    /// Check intervals with a leader since this server last caught up.
    intervals_behind: u64,
    /// The shortest recent round trip to the farthest peer.
    round_trip: Duration,
}

/// This server's contact with the cluster. [`follow_forever`] keeps it up to date.
#[derive(Debug, Default)]
pub(crate) struct Contact(watch::Sender<Seen>);

impl Contact {
    pub(crate) fn has_caught_up(&self) -> bool {
        self.0.borrow().current_at.is_some()
    }

    /// Waits briefly until this server has applied all that was committed before its start.
    pub(crate) async fn caught_up(&self) -> Result<(), ApiError> {
        if self.has_caught_up() {
            return Ok(());
        }
        let mut seen = self.0.subscribe();
        let waited = timeout(START_TIMEOUT, seen.wait_for(|it| it.current_at.is_some())).await;
        waited.map(drop).map_err(|_| {
            let message = "this server has not caught up since its start: ask another server";
            ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(100)
        })
    }

    /// Refuses if no leader was known for `limit`.
    pub(crate) fn check(&self, limit: Duration) -> Result<(), ApiError> {
        match self.0.borrow().lost_at.filter(|at| at.elapsed() >= limit) {
            Some(_) => Err(cut_off()),
            None => Ok(()),
        }
    }

    /// Waits out an election, but no longer than `at_least` at a server that is cut off.
    pub(crate) async fn finds_leader(&self, at_least: Duration) -> bool {
        let Some(lost_at) = self.0.borrow().lost_at else {
            return true;
        };
        let deadline = (lost_at + self.lease_patience()).max(Instant::now() + at_least);
        let mut seen = self.0.subscribe();
        let found = timeout_at(deadline, seen.wait_for(|it| it.lost_at.is_none())).await;
        found.is_ok()
    }

    /// Whether no leader was known for longer than an election takes.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.check(self.lease_patience()).is_err()
    }

    /// Refuses if this server may be more than `limit` behind, as on a narrow link.
    pub(crate) fn check_lag(&self, limit: Duration) -> Result<(), ApiError> {
        if self
            .0
            .borrow()
            .current_at
            .is_some_and(|at| at.elapsed() < limit + CHECK_INTERVAL)
        {
            return Ok(());
        }
        Err(lagging())
    }

    pub(crate) fn note_round_trip(&self, round_trip: Duration) {
        self.0.send_if_modified(|it| {
            it.round_trip = round_trip.min(ROUND_TRIP_MAX);
            false
        });
    }

    /// How much lag, or time without a leader, keep-alives and logins wait out.
    pub(crate) fn lease_patience(&self) -> Duration {
        LEASE_PATIENCE + PATIENCE_ROUND_TRIPS * self.0.borrow().round_trip
    }

    /// Whether this server has had no leader for a while, or one with which it does not keep up.
    pub(crate) fn is_unfit_for_leases(&self) -> bool {
        let patience = self.lease_patience();
        let seen = *self.0.borrow();
        match seen.lost_at {
            Some(at) => at.elapsed() >= patience,
            None => {
                seen.found_at.is_none_or(|at| at.elapsed() >= patience)
                    && self.check_lag(patience).is_err()
            }
        }
    }

    /// Runs a call, but gives up once it waits and `is_hopeless` holds. Its client can then reach
    /// another server before its leases expire.
    pub(crate) async fn unless<T>(
        &self,
        is_hopeless: impl Fn(&Self) -> bool,
        call: impl Future<Output = T>,
    ) -> Option<T> {
        let mut call = std::pin::pin!(call);
        loop {
            match timeout(RETRY_INTERVAL, &mut call).await {
                Ok(answer) => return Some(answer),
                Err(_) if is_hopeless(self) => return None,
                Err(_) => {}
            }
        }
    }

    fn note_caught_up(&self, as_of: Instant) {
        self.0.send_if_modified(|it| {
            it.intervals_behind = 0;
            // Only the first time is worth waking all streams.
            it.current_at.replace(as_of).is_none()
        });
    }

    fn count_interval(&self) {
        self.0.send_if_modified(|it| {
            it.intervals_behind += u64::from(it.lost_at.is_none());
            it.intervals_behind == STUCK_INTERVALS
        });
    }

    /// Whether this server has a leader but has long been behind it, as when its disk hangs.
    pub(crate) fn is_stuck(&self) -> bool {
        self.0.borrow().intervals_behind >= STUCK_INTERVALS
    }

    /// Waits until this server [is stuck](Self::is_stuck).
    pub(crate) async fn stuck(&self) {
        let mut seen = self.0.subscribe();
        while !self.is_stuck() {
            seen.changed().await.expect("the sender is borrowed");
        }
    }

    /// Waits until this server is too far behind for watches, with or without a leader.
    pub(crate) async fn lagged(&self) {
        while !self.has_caught_up() || self.check_lag(WATCH_LAG_MAX).is_ok() {
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Waits until no leader was known for [`NO_LEADER_TIME`].
    pub(crate) async fn lost(&self) -> ApiError {
        let mut seen = self.0.subscribe();
        loop {
            let lost_at = seen.borrow_and_update().lost_at;
            let deadline = lost_at.unwrap_or_else(Instant::now) + NO_LEADER_TIME;
            tokio::select! {
                () = sleep_until(deadline), if lost_at.is_some() => return cut_off(),
                _ = seen.changed() => {}
            }
        }
    }
}

pub(crate) fn lagging() -> ApiError {
    let message = "this server lags behind the leader: ask another server";
    ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(100)
}

fn cut_off() -> ApiError {
    let message = "this server has no leader, so its state may be out of date: ask another server";
    ApiError::new(ApiErrorKind::NoLeader, message).retry_after_ms(100)
}

/// A change of this server's contact with the cluster.
pub(crate) enum ContactEvent {
    /// A quorum has confirmed a read, and this server has applied all entries before it.
    QuorumConfirmed,
    /// This server had caught up, and has given up on its leader.
    LeaderLost,
}

/// Runs until the server stops.
pub(crate) async fn follow_forever(replica: Arc<ReplicaHandle>, notify: impl Fn(ContactEvent)) {
    let catching_up = async {
        let (mut role, mut members) = (replica.role.clone(), replica.membership.clone());
        // A witness has no state to catch up.
        while (members
            .wait_for(|it| !it.configuration.is_witness(replica.own))
            .await)
            .is_ok()
            && role.wait_for(|it| it.leader.is_some()).await.is_ok()
        {
            let began = Instant::now();
            if let Ok(index) = replica.read_index(&CallContext::NONE).await {
                drop(replica.publisher.reached(index, Revision::ZERO).await);
                replica.contact.note_caught_up(began);
                notify(ContactEvent::QuorumConfirmed);
                sleep_until(began + CHECK_INTERVAL).await;
                continue;
            }
            sleep(RETRY_INTERVAL).await;
        }
    };
    let counting = async {
        loop {
            sleep(CHECK_INTERVAL).await;
            replica.contact.count_interval();
        }
    };
    tokio::select! {
        _ = async { tokio::join!(catching_up, follow_leader(&replica, &notify)) } => {}
        () = counting => {}
    }
}

async fn follow_leader(
    replica: &ReplicaHandle,
    notify: &impl Fn(ContactEvent),
) -> Result<Infallible, watch::error::RecvError> {
    let mut role = replica.role.clone();
    loop {
        role.wait_for(|it| it.leader.is_none()).await?;
        let lost_at = Some(Instant::now());
        if replica.contact.has_caught_up() {
            notify(ContactEvent::LeaderLost);
        }
        (replica.contact.0).send_modify(|it| (it.lost_at, it.intervals_behind) = (lost_at, 0));
        role.wait_for(|it| it.leader.is_some()).await?;
        let found_at = Some(Instant::now());
        (replica.contact.0).send_modify(|it| (it.lost_at, it.found_at) = (None, found_at));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_unfit_for_leases_once_it_lags_or_lacks_a_leader_for_longer_than_an_election() {
        let is_unfit = |ages_ms: [Option<u64>; 3]| {
            let ago = |ms| Instant::now() - Duration::from_millis(ms);
            let [current_at, lost_at, found_at] = ages_ms.map(|it| it.map(ago));
            let seen = Seen {
                current_at,
                lost_at,
                found_at,
                ..Seen::default()
            };
            Contact(watch::Sender::new(seen)).is_unfit_for_leases()
        };
        assert!(!is_unfit([Some(0), None, Some(9_000)]));
        assert!(!is_unfit([Some(0), Some(0), Some(9_000)]), "an election");
        assert!(!is_unfit([Some(3_000), None, Some(0)]), "just after one");
        assert!(is_unfit([Some(900), Some(600), Some(9_000)]), "cut off");
        assert!(is_unfit([Some(2_000), None, Some(9_000)]), "it lags");
        assert!(is_unfit([None, None, Some(600)]), "it has restarted");
    }

    #[test]
    fn a_server_is_stuck_only_after_it_had_time_to_catch_up() {
        use futures_util::FutureExt;

        let contact = Contact::default();
        // As after a pause of the process.
        contact.note_caught_up(Instant::now() - 2 * WATCH_LAG_MAX);
        let mut stuck = Box::pin(contact.stuck());
        for _ in 0..STUCK_INTERVALS {
            assert_eq!((&mut stuck).now_or_never(), None);
            contact.count_interval();
        }
        assert_eq!(stuck.now_or_never(), Some(()));
        contact.note_caught_up(Instant::now());
        assert!(!contact.is_stuck());
    }

    #[test]
    fn distance_does_not_count_as_lag() {
        let contact = Contact(watch::Sender::new(Seen {
            current_at: Some(Instant::now() - Duration::from_millis(1_600)),
            ..Seen::default()
        }));
        assert!(contact.is_unfit_for_leases());
        contact.note_round_trip(Duration::from_millis(500));
        assert!(!contact.is_unfit_for_leases());
        contact.note_round_trip(Duration::from_millis(1_500));
        assert_eq!(contact.lease_patience(), Duration::from_millis(2_500));
    }
}
