//! Times a leader's commits, one entry at a time. While the leader's own disk is stalled, they show
//! how fast the other disks are.

use std::time::Duration;

use quorate_types::{LogIndex, Time};

/// Call [`note`](Self::note) after each step of a leader, and reset this when it no longer leads.
#[derive(Debug, Default)]
pub(crate) struct CommitTimer {
    /// The last entry of the log, and when it was appended.
    newest: Option<(LogIndex, Time)>,
    /// The same for the entry whose commit is awaited.
    timed: Option<(LogIndex, Time)>,
    /// The durations of the last two timed commits, the older first.
    times: [Duration; 2],
    committed_at: Option<Time>,
}

impl CommitTimer {
    pub(crate) fn note(&mut self, last: LogIndex, commit: LogIndex, now: Time) {
        if self.newest.is_none_or(|(index, _)| index != last) {
            self.newest = Some((last, now));
        }
        if let Some((_, appended_at)) = self.timed.take_if(|(index, _)| *index <= commit) {
            self.times = [self.times[1], now.since(appended_at)];
            self.committed_at = Some(now);
        }
        // An entry is timed from its append, not from the commit before it: one slow sync can
        // acknowledge both at the same moment.
        if last > commit {
            self.timed = self.timed.or(self.newest);
        }
    }

    /// The shorter time of the last two commits, unless they are older than `age_max`. One slow
    /// commit may have been a pause that is over.
    pub(crate) fn sustained_time(&self, now: Time, age_max: Duration) -> Option<Duration> {
        let is_recent = now.since(self.committed_at?) < age_max;
        is_recent.then(|| self.times[0].min(self.times[1]))
    }

    /// The longest time of the last two commits and the one under way. One quick commit may have
    /// been luck on a slow disk.
    pub(crate) fn longest_time(&self, now: Time) -> Duration {
        let pending = self.timed.map_or(Duration::ZERO, |(_, at)| now.since(at));
        pending.max(self.times[0]).max(self.times[1])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The longest time in milliseconds after steps of `(last, commit, now)`.
    fn longest_ms_after(steps: &[(u64, u64, u64)]) -> u128 {
        let (mut timer, mut now) = (CommitTimer::default(), Time::ZERO);
        for &(last, commit, ms) in steps {
            now = Time(ms * 1_000_000);
            timer.note(LogIndex(last), LogIndex(commit), now);
        }
        timer.longest_time(now).as_millis()
    }

    #[test]
    fn an_entry_is_timed_from_its_append() {
        let steps = [(1, 0, 0), (2, 0, 100), (2, 1, 150), (2, 2, 900)];
        assert_eq!(longest_ms_after(&steps), 800);
    }

    #[test]
    fn a_slow_commit_counts_until_two_quick_ones_have_followed() {
        let steps = [(1, 0, 0), (2, 1, 900), (3, 2, 905), (3, 3, 910)];
        assert_eq!(longest_ms_after(&steps[..3]), 900);
        assert_eq!(longest_ms_after(&steps), 5);
    }
}
