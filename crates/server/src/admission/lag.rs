//! Whether a server applies entries later than the leader. Every server does the work of a bulk
//! write, so without this the fastest would set the pace, and the others would be late for
//! their clients, and for taking over.
//!
//! It travels in the byte of [`fullness`](super::fullness), and is passed on in the same way.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::lock;

/// A server lags once a committed entry has waited this long.
const WAIT_LONG: Duration = Duration::from_millis(60);
/// A little longer than the time between two reports.
const VALID_FOR: Duration = Duration::from_millis(60);
/// How long a follower obeys the leader's request to pause bulk writes. It exceeds the heartbeat
/// interval, because during the pause only heartbeats may renew the request.
const OUTRUN_FOR: Duration = Duration::from_millis(600);
const OWN_BIT: u8 = 1 << 4;
const RELAYED_BIT: u8 = 1 << 5;
const OUTRUN_BIT: u8 = 1 << 6;

/// Until when each observation holds.
#[derive(Debug, Default)]
struct Deadlines {
    own_lag: Option<Instant>,
    peer_lag: Option<Instant>,
    /// The lag of a peer's peer.
    relayed_lag: Option<Instant>,
    /// A flood outruns a follower of this server.
    own_outrun: Option<Instant>,
    /// A flood outruns a follower of a peer.
    peer_outrun: Option<Instant>,
}

#[derive(Debug, Default)]
pub(crate) struct Lag(Mutex<Deadlines>);

impl Lag {
    pub(crate) fn note_wait(&self, since: Instant, now: Instant) {
        let waited = now.saturating_duration_since(since);
        if waited >= WAIT_LONG {
            lock(&self.0).own_lag = Some(now + VALID_FOR);
        }
    }

    /// At the leader: a flood [outruns](super::trailing) a follower.
    pub(crate) fn note_outrun(&self, now: Instant) {
        lock(&self.0).own_outrun = Some(now + OUTRUN_FOR / 2);
    }

    pub(super) fn encode(&self, now: Instant) -> u8 {
        let until = lock(&self.0);
        let bit = |deadline, bit| u8::from(Some(now) < deadline) * bit;
        bit(until.own_lag, OWN_BIT)
            | bit(until.peer_lag, RELAYED_BIT)
            | bit(until.own_outrun, OUTRUN_BIT)
    }

    pub(super) fn note_report(&self, byte: u8, now: Instant) {
        if byte & OWN_BIT != 0 {
            lock(&self.0).peer_lag = Some(now + VALID_FOR);
        }
        if byte & RELAYED_BIT != 0 {
            lock(&self.0).relayed_lag = Some(now + VALID_FOR);
        }
        if byte & OUTRUN_BIT != 0 {
            lock(&self.0).peer_outrun = Some(now + OUTRUN_FOR);
        }
    }

    pub(super) fn is_anywhere(&self, now: Instant) -> bool {
        let until = lock(&self.0);
        let lag = until.own_lag.max(until.peer_lag).max(until.relayed_lag);
        Some(now) < lag.max(until.own_outrun).max(until.peer_outrun)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_knows_of_an_outrun_until_the_next_heartbeat_and_does_not_pass_it_on() {
        let ([leader, follower], now) = ([(); 2].map(|()| Lag::default()), Instant::now());
        leader.note_outrun(now);
        follower.note_report(leader.encode(now), now);
        assert!(follower.is_anywhere(now + Duration::from_millis(500)));
        assert!(!follower.is_anywhere(now + OUTRUN_FOR) && !leader.is_anywhere(now + OUTRUN_FOR));
        assert_eq!(follower.encode(now), 0);
    }

    #[test]
    fn long_wait_reaches_the_other_follower_and_does_not_circle() {
        let [slow, leader, other] = [(); 3].map(|()| Lag::default());
        let since = Instant::now();
        slow.note_wait(since, since + WAIT_LONG / 2);
        assert!(!slow.is_anywhere(since));
        let mut now = since + WAIT_LONG;
        slow.note_wait(since, now);
        leader.note_report(slow.encode(now), now);
        let seen = [(); 4].map(|()| {
            other.note_report(leader.encode(now), now);
            leader.note_report(other.encode(now), now);
            now += VALID_FOR / 2;
            other.is_anywhere(now)
        });
        assert_eq!(seen, [true, true, false, false]);
    }
}
