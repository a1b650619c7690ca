//! How full the servers' memory is. Each must apply what another admits, and their use can differ
//! widely, for example after one has restarted.
//!
//! The byte that answers a peer's liveness question carries it. Followers rarely ask each other, so
//! a server also passes on what it has heard first-hand. Older releases send 0, and ignore the byte.

use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::lock;

/// Reports are repeated with the heartbeats, so an older one is from a server that is away.
const VALID_FOR: Duration = Duration::from_secs(2);
/// The bits of one report in the byte. The sender's own are the lowest.
const BITS: u8 = 2;

/// What a server asks of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fullness {
    Roomy,
    /// Refuse only what takes very much memory at once.
    Half,
    /// Refuse bulk writes that add data.
    Tight,
    /// Refuse all that adds data.
    Full,
}

impl Fullness {
    const HIGHEST_FIRST: [Self; 4] = [Self::Full, Self::Tight, Self::Half, Self::Roomy];

    /// The use of memory at which this level is reported. A server refuses its own clients sooner.
    /// So a flood of reads at one stops no small writes at the others.
    pub(super) fn percents(self) -> Range<u64> {
        match self {
            Self::Roomy => 0..45,
            Self::Half => 45..72,
            Self::Tight => 72..90,
            Self::Full => 90..100,
        }
    }

    pub(super) fn at_percent(percent: u64) -> Self {
        Self::highest(|it| percent >= it.percents().start)
    }

    fn highest(holds: impl FnMut(&Self) -> bool) -> Self {
        (Self::HIGHEST_FIRST.into_iter().find(holds)).unwrap_or(Self::Roomy)
    }
}

/// When each level was last reported.
#[derive(Debug, Default)]
struct Heard([Option<Instant>; 1 << BITS]);

impl Heard {
    fn note(&mut self, bits: u8, now: Instant) {
        self.0[usize::from(bits % (1 << BITS))] = Some(now);
    }

    fn highest(&self, now: Instant) -> Fullness {
        Fullness::highest(|it| self.0[*it as usize].is_some_and(|at| now < at + VALID_FOR))
    }
}

/// What the other servers have reported.
#[derive(Debug, Default)]
pub(super) struct PeerFullness {
    first_hand: Mutex<Heard>,
    relayed: Mutex<Heard>,
}

impl PeerFullness {
    pub(super) fn encode(&self, own: Fullness, now: Instant) -> u8 {
        own as u8 | (lock(&self.first_hand).highest(now) as u8) << BITS
    }

    pub(super) fn note(&self, byte: u8, now: Instant) {
        lock(&self.first_hand).note(byte, now);
        lock(&self.relayed).note(byte >> BITS, now);
    }

    pub(super) fn highest(&self, now: Instant) -> Fullness {
        let first_hand = lock(&self.first_hand).highest(now);
        first_hand.max(lock(&self.relayed).highest(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_reaches_the_other_follower_and_does_not_circle() {
        let [full, leader, other] = [(); 3].map(|()| PeerFullness::default());
        let mut now = Instant::now();
        leader.note(full.encode(Fullness::Full, now), now);
        let seen = [(); 4].map(|()| {
            other.note(leader.encode(Fullness::Roomy, now), now);
            leader.note(other.encode(Fullness::Roomy, now), now);
            let is_full = other.highest(now) == Fullness::Full;
            now += VALID_FOR / 2;
            is_full
        });
        assert_eq!(seen, [true, true, true, false]);
    }
}
