//! Whether a flood outruns a voter. The others commit without it, but if one of them fails, nothing
//! commits until it has caught up.
//!
//! Pausing writes helps only a voter with a backlog. One with slow syncs is late at any rate of
//! writes, but has caught up after its next two.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_types::{LogIndex, ReplicaId};

/// How long a committed entry may take to reach a voter, beside two round trips.
const DELAY_MAX: Duration = Duration::from_millis(250);
/// A voter has a backlog if it advances this often after [`DELAY_MAX`], and still lacks the entry.
const LATE_STEPS: u32 = 3;
/// A backlog no longer counts once its voter has stood still this long, as with a hung disk.
const STANDSTILL: Duration = Duration::from_secs(2);
/// Bulk writes are throttled for this long after a voter falls silent, in case it comes back.
const ABSENCE_MAX: Duration = Duration::from_secs(10);

/// Whether a voter has just fallen silent. Throttling then keeps its backlog small.
pub(super) fn is_briefly_away(silence: Duration, round_trip: Duration) -> bool {
    (2 * (DELAY_MAX + round_trip)..ABSENCE_MAX).contains(&silence)
}

struct Voter {
    /// The committed entry that it is to store, and by when.
    due: (LogIndex, Instant),
    /// How far it has stored the log, and since when.
    stored: (LogIndex, Instant),
    late_steps: u32,
}

#[derive(Default)]
pub(super) struct Trailing(BTreeMap<ReplicaId, Voter>);

impl Trailing {
    /// Notes how far each voter has stored the log. Returns whether one has a backlog.
    pub(super) fn check(
        &mut self,
        now: Instant,
        round_trip: Duration,
        commit: LogIndex,
        voters: impl Iterator<Item = (ReplicaId, LogIndex)>,
    ) -> bool {
        let mut known = std::mem::take(&mut self.0);
        for (id, stored) in voters {
            let behind = known.remove(&id).filter(|it| stored < it.due.0);
            let mut voter = behind.unwrap_or(Voter {
                due: (commit, now + DELAY_MAX + 2 * round_trip),
                stored: (stored, now),
                late_steps: 0,
            });
            if stored > voter.stored.0 {
                voter.stored = (stored, now);
                voter.late_steps += u32::from(now >= voter.due.1);
            }
            self.0.insert(id, voter);
        }
        (self.0.values()).any(|it| it.late_steps >= LATE_STEPS && now < it.stored.1 + STANDSTILL)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Commits one entry a millisecond for 10 s, and returns the times at which the voter trails.
    fn trails_at(stored_at: impl Fn(u64) -> u64) -> Vec<u64> {
        let (mut trailing, start) = (Trailing::default(), Instant::now());
        let trails = |ms: &u64| {
            let voters = [(ReplicaId(2), LogIndex(stored_at(*ms)))].into_iter();
            let now = start + Duration::from_millis(*ms);
            trailing.check(now, Duration::from_millis(100), LogIndex(*ms), voters)
        };
        (0..10_000).step_by(20).filter(trails).collect()
    }

    #[test]
    fn distance_and_slow_syncs_are_no_backlog() {
        assert_eq!(trails_at(|ms| ms.saturating_sub(400)), [0_u64; 0]);
        for sync_ms in [100, 300, 1_500] {
            let stored_at = |ms: u64| (ms / sync_ms * sync_ms).saturating_sub(sync_ms + 100);
            assert_eq!(trails_at(stored_at), [0_u64; 0], "{sync_ms}");
        }
    }

    #[test]
    fn a_silent_voter_is_awaited_for_ten_seconds() {
        let is_away = |ms| is_briefly_away(Duration::from_millis(ms), Duration::from_millis(100));
        assert_eq!(
            [600, 700, 9_999, 10_000].map(is_away),
            [false, true, true, false]
        );
    }

    #[test]
    fn a_backlog_counts_until_the_voter_catches_up_or_stands_still() {
        let caught_up = trails_at(|ms| if ms < 5_000 { ms / 10 } else { ms });
        assert!(caught_up[0] < 1_500 && caught_up.last() == Some(&4_980));
        let hung = trails_at(|ms| ms.min(5_000) / 10);
        assert_eq!(hung.last(), Some(&6_980));
    }
}
