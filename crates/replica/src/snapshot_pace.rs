//! When to save a snapshot (docs/internals/storage.md#when-a-snapshot-is-saved). A large state
//! makes each snapshot expensive; a long log takes memory, and time at the next start.

use std::time::Duration;

use quorate_coord::State;
use quorate_types::Time;

/// A log of this size is reason enough for a snapshot, unless the state is large.
const LOG_BYTES: u64 = 32 << 20;
/// So is this size after [`LINGER`], so that a burst of writes does not stay in memory for good.
const LINGERING_BYTES: u64 = 4 << 20;
const LINGER: Duration = Duration::from_secs(10);
/// A new snapshot restarts a transfer, and compacts the entries that must follow it. So it waits
/// for this long after one, unless the log reaches this multiple of its usual bounds.
const CATCH_UP: Duration = Duration::from_secs(3);
pub(crate) const DEFERRAL_FACTOR: u64 = 3;
/// A session's part of the state.
const SESSION_BYTES: u64 = 128;

/// Roughly the size of a state. Each group has a key, so the key space stands for the groups.
pub(crate) fn size_bytes(state: &State) -> u64 {
    state.kv().size_bytes() + state.sessions().count() as u64 * SESSION_BYTES
}

/// The log since the last snapshot was ordered.
#[derive(Debug, Default)]
pub(crate) struct SnapshotPace {
    bytes: u64,
    /// When it reached [`LINGERING_BYTES`].
    lingers_since: Option<Time>,
    /// When a follower was last seen to receive a snapshot.
    transfer_seen: Option<Time>,
}

impl SnapshotPace {
    /// An entry of about this size was applied.
    pub(crate) fn applied(&mut self, bytes: u64, now: Time) {
        self.bytes += bytes;
        if self.bytes >= LINGERING_BYTES {
            self.lingers_since.get_or_insert(now);
        }
    }

    pub(crate) fn note_transfer(&mut self, heard_at: Time) {
        self.transfer_seen = self.transfer_seen.max(Some(heard_at));
    }

    /// Whether a snapshot that is due should wait for a follower.
    pub(crate) fn defers(&self, state_bytes: u64, has_too_many_entries: bool, now: Time) -> bool {
        let scaled = Self {
            bytes: self.bytes / DEFERRAL_FACTOR,
            ..Self::default()
        };
        self.transfer_seen
            .is_some_and(|at| now.since(at) < CATCH_UP)
            && !scaled.is_due(state_bytes, has_too_many_entries, now)
    }

    /// `has_many_entries`: whether the configured number of entries is reached.
    pub(crate) fn is_due(&self, state_bytes: u64, has_many_entries: bool, now: Time) -> bool {
        let worthwhile = state_bytes / 8;
        let has_lingered = self.lingers_since.is_some_and(|at| now.since(at) >= LINGER);
        self.bytes >= worthwhile && (self.bytes >= LOG_BYTES || has_lingered)
            || has_many_entries && worthwhile <= LOG_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_due(log_mib: u64, state_mib: u64, has_many_entries: bool, seconds: u64) -> bool {
        let mut pace = SnapshotPace::default();
        pace.applied(log_mib << 20, Time::ZERO);
        let now = Time::ZERO + Duration::from_secs(seconds);
        pace.applied(1, now);
        pace.is_due(state_mib << 20, has_many_entries, now)
    }

    #[test]
    fn a_burst_is_saved_after_ten_seconds_even_if_writes_go_on() {
        assert!(!is_due(4, 1, false, 9));
        assert!(is_due(4, 1, false, 10));
        assert!(!is_due(3, 1, false, 3_600));
        assert!(is_due(32, 1, false, 0));
    }

    #[test]
    fn a_transfer_defers_a_snapshot_only_for_a_while_and_a_bounded_log() {
        let mut pace = SnapshotPace::default();
        pace.applied(95 << 20, Time::ZERO);
        pace.note_transfer(Time::ZERO);
        assert!(pace.defers(0, false, Time::ZERO));
        assert!(!pace.defers(0, false, Time::ZERO + CATCH_UP));
        pace.applied(1 << 20, Time::ZERO);
        assert!(!pace.defers(0, false, Time::ZERO));
    }

    #[test]
    fn a_large_state_waits_for_a_log_of_an_eighth_of_its_size() {
        assert!(!is_due(4, 40, false, 3_600));
        assert!(is_due(1, 256, true, 0));
        assert!(!is_due(99, 800, true, 3_600));
        assert!(is_due(100, 800, false, 0));
    }
}
