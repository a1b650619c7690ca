//! How full the servers' memory is. Each must apply what another admits, and their use can differ
//! widely, for example after one has restarted.
//!
//! The byte that answers a peer's liveness question carries it. Followers rarely ask each other, so
//! a server also passes on what it has heard first-hand. Older releases send 0, and ignore the byte.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::lock;
use super::pressure::Pressure;

/// Reports are repeated with the heartbeats, so an older one is from a server that is away.
const VALID_FOR: Duration = Duration::from_secs(2);
/// The bits of one report in the byte. The sender's own are the lowest.
const BITS: u8 = 2;
/// A report is an index into this list. A server reports the highest level that it has reached.
const REPORTED: [Pressure; 1 << BITS] = [
    Pressure::None,
    Pressure::Half,
    Pressure::Tight,
    Pressure::Full,
];

/// When each level was last reported.
#[derive(Debug, Default)]
struct Heard([Option<Instant>; 1 << BITS]);

impl Heard {
    fn note(&mut self, bits: u8, now: Instant) {
        self.0[usize::from(bits % (1 << BITS))] = Some(now);
    }

    /// The bits of the highest report that is still valid.
    fn highest(&self, now: Instant) -> usize {
        let is_valid = |at: &Option<Instant>| at.is_some_and(|at| now < at + VALID_FOR);
        self.0.iter().rposition(is_valid).unwrap_or(0)
    }
}

/// What the other servers have reported.
#[derive(Debug, Default)]
pub(super) struct PeerFullness {
    first_hand: Mutex<Heard>,
    relayed: Mutex<Heard>,
}

impl PeerFullness {
    pub(super) fn encode(&self, own: Pressure, now: Instant) -> u8 {
        let own = REPORTED.iter().rposition(|it| *it <= own).unwrap_or(0);
        own as u8 | (lock(&self.first_hand).highest(now) as u8) << BITS
    }

    pub(super) fn note(&self, byte: u8, now: Instant) {
        lock(&self.first_hand).note(byte, now);
        lock(&self.relayed).note(byte >> BITS, now);
    }

    pub(super) fn highest(&self, now: Instant) -> Pressure {
        let first_hand = lock(&self.first_hand).highest(now);
        REPORTED[first_hand.max(lock(&self.relayed).highest(now))]
    }

    /// The percentage of its limit that the fullest peer is sure to have left.
    pub(super) fn free_percent(&self, now: Instant) -> u64 {
        let highest = self.highest(now);
        let next = REPORTED.into_iter().find(|it| *it > highest);
        next.map_or(0, |it| 100 - it.percent())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_reaches_the_other_follower_and_does_not_circle() {
        let [full, leader, other] = [(); 3].map(|()| PeerFullness::default());
        let mut now = Instant::now();
        leader.note(full.encode(Pressure::Full, now), now);
        let seen = [(); 4].map(|()| {
            other.note(leader.encode(Pressure::None, now), now);
            leader.note(other.encode(Pressure::None, now), now);
            let is_full = other.highest(now) == Pressure::Full;
            now += VALID_FOR / 2;
            is_full
        });
        assert_eq!(seen, [true, true, true, false]);
    }
}
