//! The queueing delay on the way to the peers: how much a round trip exceeds the shortest one.

use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// Questions this close together have met about the same queue.
const SIMULTANEOUS: Duration = Duration::from_millis(200);

/// A liveness question that was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Echo {
    pub(crate) asked_at: Instant,
    /// The queueing delay that it met.
    pub(crate) delay: Duration,
}

impl Echo {
    /// The newest question, with the least delay of that time. A delay to only one peer is that
    /// peer's trouble, and no reason to slow this server.
    pub(super) fn best(all: &[Self]) -> Option<Self> {
        let asked_at = all.iter().map(|it| it.asked_at).max()?;
        let recent = all
            .iter()
            .filter(|it| it.asked_at + SIMULTANEOUS > asked_at);
        let delay = recent.map(|it| it.delay).min()?;
        Some(Self { asked_at, delay })
    }
}

/// The answers of one peer.
#[derive(Default)]
pub(super) struct Echoes(Mutex<State>);

#[derive(Default)]
struct State {
    last: Option<Echo>,
    least: Option<Duration>,
}

impl Echoes {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no holder of this lock panics")
    }

    pub(super) fn note(&self, asked_at: Instant, now: Instant) {
        let (mut state, round_trip) = (self.lock(), now - asked_at);
        let least = state.least.map_or(round_trip, |it| it.min(round_trip));
        let delay = round_trip - least;
        (state.last, state.least) = (Some(Echo { asked_at, delay }), Some(least));
    }

    pub(super) fn last(&self) -> Option<Echo> {
        self.lock().last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_distance_nor_one_slow_peer_is_a_queue() {
        let (began, ms) = (Instant::now(), Duration::from_millis);
        let [near, far] = [(); 2].map(|()| Echoes::default());
        let note = |peer: &Echoes, at, took| peer.note(began + ms(at), began + ms(at + took));
        let delay = || {
            Echo::best(&[near.last().unwrap(), far.last().unwrap()])
                .unwrap()
                .delay
        };
        note(&near, 0, 1);
        note(&far, 0, 150);
        note(&near, 100, 401);
        assert_eq!(delay(), ms(0));
        note(&far, 200, 450);
        assert_eq!(delay(), ms(300));
        // The far peer has stopped answering.
        note(&near, 1_000, 501);
        assert_eq!(delay(), ms(500));
    }
}
