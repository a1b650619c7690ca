//! Turns cluster time into wall time. Cluster time skips outages, and the idle time before the
//! servers change their leader, so the difference between the two grows in steps.

use std::collections::VecDeque;

use quorate_types::ClusterTime;
use serde::{Deserialize, Serialize};

use super::push_bounded;

const STEPS_MAX: usize = 1_024;
/// A smaller difference may be the time that an entry took to be applied.
const STEP_MS_MIN: u64 = 500;

/// Both clocks in milliseconds, at the first entry that this server saw after each step.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Dates(VecDeque<(ClusterTime, u64)>);

impl Dates {
    /// Returns whether this is a step.
    pub(super) fn note(&mut self, at: ClusterTime, unix_ms: u64) -> bool {
        let is_step = (self.unix_ms(at)).is_none_or(|it| it.abs_diff(unix_ms) >= STEP_MS_MIN);
        if is_step {
            push_bounded(&mut self.0, (at, unix_ms), STEPS_MAX);
        }
        is_step
    }

    pub(super) fn unix_ms(&self, at: ClusterTime) -> Option<u64> {
        let (step, unix_ms) = self.0.iter().rfind(|it| it.0 <= at).or(self.0.front())?;
        Some(unix_ms.saturating_add(at.0).saturating_sub(step.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_shifts_only_later_dates() {
        let mut dates = Dates::default();
        for (at, unix_ms) in [(100, 1_100), (200, 1_230), (300, 61_300)] {
            dates.note(ClusterTime(at), unix_ms);
        }
        let found = [0, 200, 300, 400].map(|it| dates.unix_ms(ClusterTime(it)).unwrap());
        assert_eq!(found, [1_000, 1_200, 61_300, 61_400]);
    }
}
