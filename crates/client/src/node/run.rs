//! One call of the user's work: its token, its lease, and whether it should go on.

use std::time::Duration;

use quorate_types::FencingToken;
use tokio::sync::watch;

use crate::clock;
use crate::leadership::Leadership;

/// What a run has been told. It only rises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Signal {
    Continue,
    Finish,
    Stop,
}

/// How much of a lease is left for a run to stop in.
pub(super) fn stop_margin(ttl: Duration) -> Duration {
    ttl / 4
}

/// One call of the work in [`Node::lead`](crate::Node::lead). Cheap to clone.
#[derive(Clone, Debug)]
pub struct Run {
    leadership: Leadership,
    margin: Duration,
    signal: watch::Sender<Signal>,
}

impl Run {
    pub(super) fn new(leadership: Leadership, ttl: Duration) -> Self {
        Self {
            leadership,
            margin: stop_margin(ttl),
            signal: watch::Sender::new(Signal::Continue),
        }
    }

    pub(super) fn tell(&self, signal: Signal) {
        self.signal
            .send_if_modified(|told| std::mem::replace(told, signal.max(*told)) < signal);
    }

    pub(super) fn is_stopped(&self) -> bool {
        *self.signal.borrow() == Signal::Stop
    }

    /// Whether to begin more work. It turns false for good at a handover, when the node closes, and
    /// when only a quarter of the TTL is left of the lease.
    #[must_use]
    pub fn should_continue(&self) -> bool {
        // After a pause of the process, the driver may not have looked at the clock yet.
        if self.lease_left() <= self.margin {
            self.tell(Signal::Stop);
        }
        *self.signal.borrow() == Signal::Continue
    }

    /// Waits until [`should_continue`](Self::should_continue) is false: finish the work in flight.
    pub async fn finishing(&self) {
        self.until(Signal::Finish).await;
    }

    /// Waits until the lease is about to end, or has: abandon the work in flight.
    pub async fn stopping(&self) {
        self.until(Signal::Stop).await;
    }

    async fn until(&self, signal: Signal) {
        // It cannot fail, because this is a sender.
        drop(
            self.signal
                .subscribe()
                .wait_for(|told| *told >= signal)
                .await,
        );
    }

    /// Whether this node leads at this instant, as [`Leadership::check`]. It stays true while a
    /// handover waits for the work.
    #[must_use]
    pub fn check(&self) -> bool {
        let leads = self.leadership.check();
        if !leads {
            self.tell(Signal::Stop);
        }
        leads
    }

    /// For how long this node may act without hearing from the servers again.
    #[must_use]
    pub fn lease_left(&self) -> Duration {
        let until = self.leadership.valid_until();
        until.map_or(Duration::ZERO, |until| until.since(clock::now()))
    }

    /// The fencing token, to send with every write.
    #[must_use]
    pub fn token(&self) -> FencingToken {
        self.leadership.fencing_token()
    }

    /// The tenure under which it runs.
    #[must_use]
    pub fn leadership(&self) -> &Leadership {
        &self.leadership
    }
}
