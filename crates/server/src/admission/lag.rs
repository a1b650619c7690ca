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

/// Until when this server lags, a peer does, and a peer's peer does; and until when a flood outruns
/// a follower of this server, and of a peer.
#[derive(Debug, Default)]
pub(super) struct Lag(Mutex<[Option<Instant>; 5]>);

impl Lag {
    pub(super) fn note_wait(&self, since: Instant, now: Instant) {
        let waited = now.saturating_duration_since(since);
        if waited >= WAIT_LONG {
            lock(&self.0)[0] = Some(now + VALID_FOR);
        }
    }

    /// At the leader: a flood [outruns](super::trailing) a follower.
    pub(super) fn note_outrun(&self, now: Instant) {
        lock(&self.0)[3] = Some(now + OUTRUN_FOR / 2);
    }

    fn flags(&self, now: Instant) -> [bool; 5] {
        lock(&self.0).map(|until| Some(now) < until)
    }

    pub(super) fn encode(&self, now: Instant) -> u8 {
        let [own, peer, _, outrun, _] = self.flags(now).map(u8::from);
        own * OWN_BIT + peer * RELAYED_BIT + outrun * OUTRUN_BIT
    }

    pub(super) fn note_report(&self, byte: u8, now: Instant) {
        for (at, bit, time) in [
            (1, OWN_BIT, VALID_FOR),
            (2, RELAYED_BIT, VALID_FOR),
            (4, OUTRUN_BIT, OUTRUN_FOR),
        ] {
            if byte & bit != 0 {
                lock(&self.0)[at] = Some(now + time);
            }
        }
    }

    pub(super) fn is_anywhere(&self, now: Instant) -> bool {
        self.flags(now).contains(&true)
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
