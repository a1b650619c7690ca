//! In the calm, nobody waits for long: calls and keep-alives are answered, servers apply what is
//! committed, and watchers learn everything (guarantee 7: if a commit quorum can be reached, the
//! service goes on). The checker `progress` only asks whether anybody is served at all.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_types::LogIndex;

use super::{Verdict, Violation};
use crate::clock::Moment;

/// How long after the faults the service may need for elections and snapshots.
pub const SETTLED: Duration = Duration::from_secs(8);
/// The longest that a call or keep-alive may take after that, including an election by handover.
pub const CALL_MAX: Duration = Duration::from_secs(4);
/// The longest that a server may lag behind what is committed.
pub const LAG_MAX: Duration = Duration::from_secs(4);

/// The state of this checker.
#[derive(Debug, Default)]
pub struct Served {
    /// The committed index over time, newest last.
    committed: VecDeque<(Moment, LogIndex)>,
    /// How many callers, nodes and servers were checked.
    pub checked: u64,
}

impl Served {
    /// Records how far the log is committed.
    pub fn on_commit(&mut self, now: Moment, index: LogIndex) {
        self.committed.push_back((now, index));
        while self
            .committed
            .get(1)
            .is_some_and(|(at, _)| now.since(*at) >= LAG_MAX)
        {
            self.committed.pop_front();
        }
    }

    /// Somebody has been waiting for an answer.
    ///
    /// # Errors
    /// If that takes too long.
    pub fn on_waiting(&mut self, now: Moment, who: &str, since: Moment) -> Verdict {
        self.checked += 1;
        if now.since(since) <= CALL_MAX {
            return Ok(());
        }
        violated(format!("{who} since {since:?}, and it is {now:?}"))
    }

    /// A client was told that its call's outcome is unknown, long after the last fault.
    ///
    /// # Errors
    /// Always: nothing loses answers then.
    pub fn on_unknown(&mut self, now: Moment, what: &str) -> Verdict {
        violated(format!("{what} ends with an unknown outcome at {now:?}"))
    }

    /// A running server has applied this much.
    ///
    /// # Errors
    /// If more was committed long ago.
    pub fn on_server(&mut self, now: Moment, server: usize, applied: LogIndex) -> Verdict {
        self.checked += 1;
        match self.committed.front() {
            Some((at, index)) if now.since(*at) >= LAG_MAX && applied < *index => {
                violated(format!(
                    "server {} has applied {applied} at {now:?}; {index} was committed at {at:?}",
                    server + 1
                ))
            }
            _ => Ok(()),
        }
    }
}

fn violated(what: String) -> Verdict {
    Err(Violation {
        checker: "calm_is_served",
        guarantee: "7: if a commit quorum can be reached, the cluster leads, and the service goes on",
        what,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Moment {
        Moment::default() + Duration::from_millis(ms)
    }

    #[test]
    fn who_waits_or_lags_for_long_is_reported() {
        let mut served = Served::default();
        let who = "a caller waits";
        assert!(served.on_waiting(at(5_000), who, at(1_000)).is_ok());
        assert!(served.on_waiting(at(5_001), who, at(1_000)).is_err());
        assert!(served.on_unknown(at(5_001), "a read").is_err());
        for (ms, index) in [(0, 5), (2_000, 9), (4_000, 12), (6_000, 20)] {
            served.on_commit(at(ms), LogIndex(index));
        }
        assert!(served.on_server(at(6_000), 0, LogIndex(9)).is_ok());
        assert!(served.on_server(at(6_000), 0, LogIndex(8)).is_err());
    }
}
