//! How full the servers' memory is. Each must apply what another admits, and their use can differ
//! widely, for example after one has restarted.
//!
//! The byte that answers a peer's liveness question carries it. Followers rarely ask each other, so
//! a server also passes on what it has heard first-hand.

use std::cell::LazyCell;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use quorate_replica::admission::Pressure;

/// Reports are repeated with the heartbeats, so an older one is from a server that is away.
const VALID_FOR: Duration = Duration::from_secs(2);
/// The bits of one report in the byte. The sender's own are the lowest.
const BITS: u8 = 2;

/// Times are stored as nanoseconds since this one, so that reading them takes no lock.
static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

fn nanos(time: Instant) -> u64 {
    time.saturating_duration_since(*EPOCH).as_nanos() as u64
}

/// Until when the last report of each level is valid; 0 if there was none.
#[derive(Debug, Default)]
struct Heard([AtomicU64; 1 << BITS]);

impl Heard {
    fn note(&self, bits: u8, now: Instant) {
        self.0[usize::from(bits % (1 << BITS))].store(nanos(now + VALID_FOR), Relaxed);
    }

    /// The bits of the highest report that is still valid.
    fn highest(&self, now: &impl Fn() -> u64) -> usize {
        let is_valid =
            |bits: &usize| matches!(self.0[*bits].load(Relaxed), end @ 1.. if now() < end);
        (1..self.0.len()).rfind(is_valid).unwrap_or(0)
    }
}

/// What the other servers have reported.
#[derive(Debug, Default)]
pub(super) struct PeerFullness {
    first_hand: Heard,
    relayed: Heard,
}

impl PeerFullness {
    pub(super) fn encode(&self, own: Pressure, now: Instant) -> u8 {
        (own.report() | self.first_hand.highest(&|| nanos(now)) << BITS) as u8
    }

    pub(super) fn note(&self, byte: u8, now: Instant) {
        self.first_hand.note(byte, now);
        self.relayed.note(byte >> BITS, now);
    }

    /// Reads the clock only if a peer has ever reported any pressure.
    pub(super) fn highest(&self, clock: impl FnOnce() -> Instant) -> Pressure {
        let time = LazyCell::new(|| nanos(clock()));
        let now = || *time;
        Pressure::REPORTED[self
            .first_hand
            .highest(&now)
            .max(self.relayed.highest(&now))]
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
            let is_full = other.highest(|| now) == Pressure::Full;
            now += VALID_FOR / 2;
            is_full
        });
        assert_eq!(seen, [true, true, true, false]);
    }
}
