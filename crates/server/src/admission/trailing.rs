//! Whether a flood outruns a voter. The others commit without it, but if one of them fails, nothing
//! commits until it has caught up.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_types::{LogIndex, ReplicaId};

/// How long a voter may take to store a committed entry, beside two round trips.
const DELAY_MAX: Duration = Duration::from_millis(250);

/// The leader's commit index, and how much of the log each other voter has stored.
pub(super) type Positions = (LogIndex, BTreeMap<ReplicaId, LogIndex>);

#[derive(Default)]
pub(super) struct Trailing {
    last: Option<(Instant, Positions)>,
    is_so: bool,
}

impl Trailing {
    /// Whether a voter advances, but is late. Waiting for a dead one, or a hung disk, is no use.
    pub(super) fn check(
        &mut self,
        now: Instant,
        round_trip: Duration,
        positions: impl FnOnce() -> Positions,
    ) -> bool {
        let period = DELAY_MAX + 2 * round_trip;
        if self.last.as_ref().is_some_and(|(at, _)| now < *at + period) {
            return self.is_so;
        }
        let (commit, stored) = positions();
        self.is_so = self.last.take().is_some_and(|(_, (due, before))| {
            (stored.iter()).any(|(id, it)| *it < due && before.get(id).is_some_and(|was| was < it))
        });
        self.last = Some((now, (commit, stored)));
        self.is_so
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_trails_while_it_advances_but_lacks_what_was_committed_a_while_ago() {
        let (mut trailing, start) = (Trailing::default(), Instant::now());
        let mut check = |ms, commit, stored| {
            let positions = || (LogIndex(commit), [(ReplicaId(2), LogIndex(stored))].into());
            let now = start + Duration::from_millis(ms);
            trailing.check(now, Duration::from_millis(25), positions)
        };
        assert!(!check(0, 100, 90));
        assert!(!check(299, 200, 95), "it is still in time");
        assert!(!check(300, 200, 100));
        assert!(check(600, 300, 150) && check(700, 300, 160));
        assert!(!check(900, 400, 150), "it stands still");
        assert!(check(1_200, 400, 390));
        assert!(!check(1_500, 500, 400));
    }
}
