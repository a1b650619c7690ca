//! Detects a stalled disk, which may stop finishing writes without reporting an error.
//!
//! It does no I/O: it times the writes from request to sync.

use std::time::Duration;

use quorate_consensus::WriteSeq;
use quorate_types::Time;

use crate::commit_timer::CommitTimer;

/// The longest wait between two attempts to hand over leadership.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// Shorter syncs fit into any election timeout.
const SLOW_SYNC: Duration = Duration::from_millis(50);
/// How long the last sync's duration is used as an estimate.
const SYNC_TIME_KEPT: Duration = Duration::from_secs(10);
/// A handover stops the service for several of the others' syncs. So a leader first waits for its
/// own disk for as long as this many commits take.
const PATIENCE_COMMITS: u32 = 8;
const PATIENCE_MAX: Duration = Duration::from_secs(10);
/// The least patience on a crowded host, where the log's writer may only wait for a processor.
const PATIENCE_CROWDED: Duration = Duration::from_secs(2);
/// How long a host counts as crowded after the last report of that.
const CROWDING_KEPT: Duration = Duration::from_secs(3);
/// Unwritten entries stay in memory. With this much, a leader hands over even to slow disks.
const UNWRITTEN_BYTES_MAX: usize = 32 << 20;
/// What an entry takes in memory beside its encoded size.
const ENTRY_BYTES: usize = 512;

/// The writes that the disk has not finished.
///
/// # Invariants
/// - `owed_since` is present exactly while a write up to `ordered` is not reported durable.
#[derive(Debug)]
pub(crate) struct DiskWatch {
    /// The disk counts as stalled after this long without progress.
    stalled_after: Duration,
    ordered: WriteSeq,
    /// Since when a write has been waiting while none finished.
    owed_since: Option<Time>,
    /// What was ordered since the last sync ended.
    unwritten_bytes: usize,
    /// When the last sync ended, and how long it took.
    last_sync: Option<(Time, Duration)>,
    crowded_until: Time,
    pub(crate) commits: CommitTimer,
    /// At a leader: when it may offer the leadership again.
    pub(crate) try_at: Time,
    wait: Duration,
}

impl DiskWatch {
    pub(crate) fn new(stalled_after: Duration) -> Self {
        Self {
            stalled_after,
            ordered: WriteSeq::default(),
            owed_since: None,
            unwritten_bytes: 0,
            last_sync: None,
            crowded_until: Time::ZERO,
            commits: CommitTimer::default(),
            try_at: Time::ZERO,
            wait: Duration::ZERO,
        }
    }

    pub(crate) fn ordered(&mut self, write: WriteSeq, now: Time) {
        self.ordered = write;
        self.owed_since.get_or_insert(now);
    }

    pub(crate) fn count_unwritten(&mut self, entry_sizes: impl Iterator<Item = usize>) {
        self.unwritten_bytes += entry_sizes.map(|it| it + ENTRY_BYTES).sum::<usize>();
    }

    /// Writes up to this one are durable. That is progress, even if others still wait.
    pub(crate) fn persisted(&mut self, through: WriteSeq, now: Time) {
        self.unwritten_bytes = 0;
        self.last_sync = self.owed_since.map(|since| (now, now.since(since)));
        self.owed_since = (through < self.ordered).then_some(now);
        (self.try_at, self.wait) = (Time::ZERO, Duration::ZERO);
    }

    /// The step loop stalled, so reports of the disk may be unread. Start measuring again, unless
    /// the disk had stalled before the pause.
    pub(crate) fn paused(&mut self, since: Time, now: Time) {
        if self.owed_since.is_some() && self.stalled_since(since).is_none() {
            self.owed_since = Some(now);
        }
    }

    /// The threads of this server wait for processors.
    pub(crate) fn note_crowding(&mut self, now: Time) {
        self.crowded_until = now + CROWDING_KEPT;
    }

    /// Since when a write has waited without progress, if the disk counts as stalled.
    pub(crate) fn stalled_since(&self, now: Time) -> Option<Time> {
        self.owed_since
            .filter(|since| now.since(*since) >= self.stalled_after)
    }

    /// The time of the last sync or of the one under way, if that is slow; otherwise zero.
    pub(crate) fn slow_sync_time(&self, now: Time) -> Duration {
        let last = self
            .last_sync
            .filter(|(at, _)| now.since(*at) < SYNC_TIME_KEPT);
        let longer = last
            .map(|(_, time)| time)
            .max(self.owed_since.map(|at| now.since(at)));
        longer.filter(|it| *it >= SLOW_SYNC).unwrap_or_default()
    }

    /// How long a leader's commits take, if recent ones were slow; otherwise zero.
    pub(crate) fn slow_commit_time(&self, now: Time) -> Duration {
        let time = self.commits.sustained_time(now, SYNC_TIME_KEPT);
        time.filter(|it| *it >= SLOW_SYNC).unwrap_or_default()
    }

    /// Whether a leader should leave its stalled disk. It can serve without it, while an election
    /// on slow disks stops reads and keep-alives for seconds.
    pub(crate) fn is_handover_due(&self, now: Time) -> bool {
        let commit_time = self.commits.longest_time(now);
        let mut patience = PATIENCE_MAX.min(PATIENCE_COMMITS * commit_time);
        if now < self.crowded_until {
            patience = patience.max(PATIENCE_CROWDED);
        }
        let is_quick = commit_time < self.stalled_after / 2;
        (is_quick || self.unwritten_bytes >= UNWRITTEN_BYTES_MAX)
            && self.owed_since.is_some_and(|it| now.since(it) >= patience)
    }

    /// When a leader has to check: the disk becomes stalled, or another attempt is due.
    pub(crate) fn next_look(&self) -> Option<Time> {
        let stalls_at = self.owed_since? + self.stalled_after;
        Some(stalls_at.max(self.try_at))
    }

    /// Leadership was offered. Proposals wait during an attempt, so the time to the next
    /// one doubles.
    pub(crate) fn offered(&mut self, now: Time) {
        self.wait =
            (self.wait * 2).clamp(self.stalled_after * 4, WAIT_MAX.max(self.stalled_after * 4));
        self.try_at = now + self.wait;
    }

    /// No replica could take over. Checking again is cheap.
    pub(crate) fn found_nobody(&mut self, now: Time) {
        self.try_at = now + self.stalled_after / 4;
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::LogIndex;

    use super::*;

    fn at(ms: u64) -> Time {
        Time(ms * 1_000_000)
    }

    fn watch() -> DiskWatch {
        DiskWatch::new(Duration::from_millis(300))
    }

    #[test]
    fn a_slow_disk_that_finishes_writes_is_not_stalled() {
        let mut disk = watch();
        for n in 1..20 {
            disk.ordered(WriteSeq(n), at(n * 100));
            if n > 2 {
                disk.persisted(WriteSeq(n - 2), at(n * 100));
            }
            assert_eq!(disk.stalled_since(at(n * 100 + 99)), None);
        }
        assert_eq!(disk.stalled_since(at(2_200)), Some(at(1_900)));
        disk.persisted(WriteSeq(19), at(2_300));
        assert_eq!(disk.stalled_since(at(60_000)), None, "it owes nothing");
    }

    #[test]
    fn a_pause_of_the_process_is_not_the_disks() {
        let mut disk = watch();
        disk.ordered(WriteSeq(1), at(100));
        disk.paused(at(200), at(5_000));
        assert_eq!(disk.stalled_since(at(5_100)), None);
        assert_eq!(disk.stalled_since(at(5_300)), Some(at(5_000)));
        disk.paused(at(5_300), at(9_000));
        assert_eq!(
            disk.stalled_since(at(9_000)),
            Some(at(5_000)),
            "a pause ends no stall"
        );
    }

    #[test]
    fn only_unwritten_entries_force_a_handover_to_slow_disks() {
        let mut disk = watch();
        disk.ordered(WriteSeq(1), at(0));
        disk.commits.note(LogIndex(1), LogIndex(0), at(0));
        disk.commits.note(LogIndex(1), LogIndex(1), at(500));
        assert!(!disk.is_handover_due(at(60_000)));
        disk.count_unwritten(std::iter::once(UNWRITTEN_BYTES_MAX));
        assert!(disk.is_handover_due(at(60_000)));
    }

    #[test]
    fn commits_count_as_slow_from_the_second_one_and_not_for_long() {
        let mut disk = watch();
        disk.commits.note(LogIndex(1), LogIndex(0), at(0));
        disk.commits.note(LogIndex(2), LogIndex(1), at(3_000));
        assert_eq!(disk.slow_commit_time(at(3_000)), Duration::ZERO);
        disk.commits.note(LogIndex(2), LogIndex(2), at(4_000));
        let seconds_at = |ms| disk.slow_commit_time(at(ms)).as_secs();
        assert_eq!([4_000, 14_000].map(seconds_at), [1, 0]);
    }

    #[test]
    fn attempts_to_hand_over_come_later_and_later() {
        let mut disk = watch();
        disk.ordered(WriteSeq(1), at(0));
        assert_eq!(disk.next_look(), Some(at(300)));
        disk.offered(at(300));
        assert_eq!(disk.next_look(), Some(at(1_500)));
        disk.offered(at(1_500));
        assert_eq!(disk.next_look(), Some(at(3_900)));
        disk.persisted(WriteSeq(1), at(4_000));
        disk.ordered(WriteSeq(2), at(4_000));
        assert_eq!(disk.next_look(), Some(at(4_300)));
    }
}
