//! The deadline of a call, and whether another attempt fits in before it.
//!
//! An attempt that the deadline cuts off has an unknown outcome. That would replace the refusal of
//! the attempt before it, which told the caller the reason, and that nothing was applied.

use std::time::Duration;

use tokio::time::Instant;

/// How much slower than the earlier ones an attempt may be. A third of the call's timeout, if that
/// is shorter.
const MARGIN: Duration = Duration::from_millis(250);

/// When a call ends, retries included.
#[derive(Debug)]
pub(crate) struct Deadline {
    at: Instant,
    margin: Duration,
    /// The longest time that a server waited (for a leader, say) before it refused.
    refused_after: Duration,
}

impl Deadline {
    pub(crate) fn new(now: Instant, timeout: Duration) -> Self {
        Self {
            at: now + timeout,
            margin: MARGIN.min(timeout / 3),
            refused_after: Duration::ZERO,
        }
    }

    pub(crate) fn left(&self, now: Instant) -> Duration {
        self.at.saturating_duration_since(now)
    }

    pub(crate) fn note_refusal(&mut self, after: Duration) {
        self.refused_after = self.refused_after.max(after);
    }

    /// Whether an attempt that begins at `start` would likely be answered before the deadline.
    pub(crate) fn allows_retry(&self, start: Instant) -> bool {
        self.left(start) > self.refused_after + self.margin
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn retry_needs_the_time_of_the_slowest_refusal_and_a_margin() {
        let now = Instant::now();
        let mut deadline = Deadline::new(now, 3_000 * MS);
        deadline.note_refusal(5 * MS);
        assert!(deadline.allows_retry(now + 2_700 * MS));
        assert!(!deadline.allows_retry(now + 2_994 * MS));
        deadline.note_refusal(1_000 * MS);
        deadline.note_refusal(5 * MS);
        assert!(deadline.allows_retry(now + 1_700 * MS));
        assert!(!deadline.allows_retry(now + 1_800 * MS));
    }

    #[test]
    fn short_timeout_leaves_time_to_ask_another_server() {
        let now = Instant::now();
        let deadline = Deadline::new(now, 90 * MS);
        assert!(deadline.allows_retry(now + 50 * MS));
        assert!(!deadline.allows_retry(now + 70 * MS));
    }
}
