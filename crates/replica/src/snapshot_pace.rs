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
/// for a follower that has made progress within this time, which also covers loading a large state.
const CATCH_UP_PATIENCE: Duration = Duration::from_secs(60);
/// It waits until the log takes twice as much as the state, and at least this. A follower that is
/// further behind by then receives more slowly than clients write, and can never catch up.
const CATCH_UP_BYTES_MIN: u64 = 128 << 20;
/// A session's part of the state.
const SESSION_BYTES: u64 = 128;

/// Roughly the size of a state. Each group has a key, so the key space stands for the groups.
pub(crate) fn size_bytes(state: &State) -> u64 {
    state.data_bytes() + state.sessions().count() as u64 * SESSION_BYTES
}

/// The log since the last snapshot was ordered.
#[derive(Debug, Default)]
pub(crate) struct SnapshotPace {
    bytes: u64,
    /// When it reached [`LINGERING_BYTES`].
    lingers_since: Option<Time>,
}

impl SnapshotPace {
    /// An entry of about this size was applied.
    pub(crate) fn applied(&mut self, bytes: u64, now: Time) {
        self.bytes += bytes;
        if self.bytes >= LINGERING_BYTES {
            self.lingers_since.get_or_insert(now);
        }
    }

    /// Whether a snapshot that is due should wait for a follower that last made progress at
    /// `catch_up_at`.
    pub(crate) fn defers(
        &self,
        catch_up_at: Time,
        state_bytes: u64,
        bytes_max: u64,
        now: Time,
    ) -> bool {
        let worthwhile = CATCH_UP_BYTES_MIN.max(2 * state_bytes);
        now.since(catch_up_at) < CATCH_UP_PATIENCE && self.bytes < worthwhile.min(bytes_max)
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
    fn a_snapshot_waits_for_a_follower_that_makes_progress_while_the_log_is_bounded() {
        let defers = |log_mib: u64, state_mib: u64, max_mib: u64, idle| {
            let mut pace = SnapshotPace::default();
            pace.applied(log_mib << 20, Time::ZERO);
            pace.defers(
                Time::ZERO,
                state_mib << 20,
                max_mib << 20,
                Time::ZERO + idle,
            )
        };
        assert!(defers(127, 0, 4_000, CATCH_UP_PATIENCE / 2));
        assert!(!defers(1, 0, 4_000, CATCH_UP_PATIENCE));
        assert!(!defers(128, 0, 4_000, Duration::ZERO));
        assert!(defers(999, 500, 4_000, Duration::ZERO));
        assert!(!defers(1_000, 500, 4_000, Duration::ZERO));
        assert!(!defers(256, 500, 256, Duration::ZERO));
    }

    #[test]
    fn a_large_state_waits_for_a_log_of_an_eighth_of_its_size() {
        assert!(!is_due(4, 40, false, 3_600));
        assert!(is_due(1, 256, true, 0));
        assert!(!is_due(99, 800, true, 3_600));
        assert!(is_due(100, 800, false, 0));
    }
}
