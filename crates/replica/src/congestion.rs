//! Whether large entries have lately taken long to commit. The leader then sets no silence marks
//! (docs/internals/sessions.md#silence-marks).

use std::time::Duration;

use quorate_types::{LogIndex, Time};

/// Uncommitted bytes from which a slow commit counts as congestion. With fewer, the cause is a slow
/// disk or an absent server.
const BACKLOG_BYTES: usize = 128 << 10;
const COMMIT_SLOW: Duration = Duration::from_millis(100);
/// How long the log counts as congested after a slow commit, to cover the pauses within a flood.
const REMEMBERED: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct Congestion {
    /// The last entry of a backlog, and when it was seen.
    backlog: Option<(LogIndex, Time)>,
    until: Time,
}

impl Congestion {
    /// Notes the state of the leader's log. `bytes` lie between `commit` and `last`.
    pub(crate) fn note(&mut self, now: Time, commit: LogIndex, last: LogIndex, bytes: usize) {
        if (self.backlog).is_some_and(|(_, since)| now.since(since) >= COMMIT_SLOW) {
            self.until = now + REMEMBERED;
        }
        self.backlog.take_if(|(end, _)| *end <= commit);
        if bytes >= BACKLOG_BYTES {
            self.backlog.get_or_insert((last, now));
        }
    }

    pub(crate) fn is_congested(&self, now: Time) -> bool {
        now < self.until
    }
}
