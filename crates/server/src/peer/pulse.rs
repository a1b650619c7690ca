//! Checks whether a connection still gets through, by frames that ask for a byte in return.
//!
//! After an outage, TCP retries only after ever longer pauses, up to minutes. To reach a peer at
//! once when the network works again, a connection is doubted if its question waits too long:
//! another one is dialled beside it, and the first that works is used. The answers also measure the
//! round trip, for planning the membership.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::sync::Notify;
use tokio::time::sleep_until;

use crate::lock;

/// Minimum time between two questions.
pub(super) const ASK_INTERVAL: Duration = Duration::from_millis(50);
/// Minimum wait for an answer before doubt, however near the peer is: it may be busy.
const DOUBT_MIN: Duration = Duration::from_millis(150);
/// Maximum wait, however far the peer is.
const DOUBT_MAX: Duration = Duration::from_secs(2);
/// Assumed round trip before the first measurement.
const ROUND_TRIP_FIRST: Duration = Duration::from_millis(250);

/// The open question on one connection, and how long answers take.
///
/// # Invariants
/// - At most one question is open.
pub(super) struct Pulse {
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    asked: Option<Instant>,
    last_asked: Option<Instant>,
    /// Mean and mean deviation of round trips, as TCP keeps them (RFC 6298).
    mean: Duration,
    deviation: Duration,
}

impl State {
    /// How long to wait for an answer before doubting the connection.
    fn patience(&self) -> Duration {
        (self.mean * 2 + self.deviation * 4).clamp(DOUBT_MIN, DOUBT_MAX)
    }
}

impl Pulse {
    pub(super) fn new() -> Self {
        Self {
            state: Mutex::new(State {
                asked: None,
                last_asked: None,
                mean: ROUND_TRIP_FIRST,
                deviation: Duration::ZERO,
            }),
            changed: Notify::new(),
        }
    }

    /// Whether to send a question with the data written at `now`. If true, it counts as asked.
    pub(super) fn ask(&self, now: Instant) -> bool {
        let mut state = lock(&self.state);
        let is_soon = state
            .last_asked
            .is_some_and(|last| now < last + ASK_INTERVAL);
        if state.asked.is_some() || is_soon {
            return false;
        }
        state.asked = Some(now);
        state.last_asked = Some(now);
        drop(state);
        self.changed.notify_one();
        true
    }

    /// Records an answer and returns the round trip; `None` if the connection was already doubted,
    /// since that measures an outage.
    pub(super) fn answered(&self, now: Instant) -> Option<Duration> {
        let mut state = lock(&self.state);
        let patience = state.patience();
        let asked = state.asked.take()?;
        let sample = now.saturating_duration_since(asked);
        let off = state.mean.abs_diff(sample);
        state.deviation = (state.deviation * 3 + off) / 4;
        state.mean = (state.mean * 7 + sample) / 8;
        drop(state);
        self.changed.notify_one();
        (sample < patience).then_some(sample)
    }

    /// When the open question becomes a doubt.
    fn doubted_at(&self) -> Option<Instant> {
        let state = lock(&self.state);
        Some(state.asked? + state.patience())
    }

    pub(super) fn is_doubted(&self) -> bool {
        self.doubted_at().is_some_and(|at| at <= Instant::now())
    }

    /// Waits until the connection is in doubt.
    pub(super) async fn doubted(&self) {
        loop {
            match self.doubted_at() {
                None => self.changed.notified().await,
                Some(at) if at <= Instant::now() => return,
                Some(at) => {
                    tokio::select! {
                        () = sleep_until(at.into()) => {}
                        () = self.changed.notified() => {}
                    }
                }
            }
        }
    }

    /// Waits until no question is open.
    pub(super) async fn calm(&self) {
        while lock(&self.state).asked.is_some() {
            self.changed.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(length: u64) -> Duration {
        Duration::from_millis(length)
    }

    #[test]
    fn one_question_at_a_time_and_not_too_often() {
        let (pulse, now) = (Pulse::new(), Instant::now());
        assert!(pulse.ask(now));
        assert!(!pulse.ask(now + ms(400)));
        assert_eq!(pulse.answered(now + ms(410)), Some(ms(410)));
        assert!(pulse.ask(now + ms(520)));
        pulse.answered(now + ms(521));
        assert!(!pulse.ask(now + ms(569)));
        assert!(pulse.ask(now + ms(570)));
    }

    #[test]
    fn near_peers_are_doubted_sooner_than_far_ones() {
        let patience = |round_trip| {
            let pulse = Pulse::new();
            let mut now = Instant::now();
            for _ in 0..100 {
                assert!(pulse.ask(now));
                pulse.answered(now + round_trip);
                now += round_trip + ASK_INTERVAL;
            }
            assert!(pulse.ask(now));
            pulse.doubted_at().unwrap() - now
        };
        assert_eq!(patience(ms(1)), DOUBT_MIN);
        let far = patience(ms(150));
        assert!(far >= ms(300) && far < ms(320), "{far:?}");
        assert_eq!(patience(ms(1_500)), DOUBT_MAX);
    }

    #[tokio::test]
    async fn an_answered_question_is_not_doubted() {
        let pulse = Pulse::new();
        let long_ago = Instant::now().checked_sub(ms(3_000)).unwrap();
        assert!(pulse.ask(long_ago));
        pulse.doubted().await;
        assert_eq!(pulse.answered(Instant::now()), None);
        pulse.calm().await;
        assert_eq!(pulse.doubted_at(), None);
    }
}
