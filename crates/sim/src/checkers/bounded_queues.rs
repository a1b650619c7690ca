//! Queues and memory of a server have bounds, by configuration or constants (basis of guarantee 8):
//!
//! - waiting calls: `calls_max`, and as many keep-alives;
//! - appends in flight to one peer: `appends_in_flight_max`;
//! - uncommitted bytes at a leader: `uncommitted_bytes_max`, or what earlier leaders left, plus one
//!   proposal;
//! - entries in memory: those applied since the last snapshot was ordered (`snapshot_entries`, or
//!   three times that at the sender of one), `snapshot_retain` before it, and the unapplied ones;
//! - batches and events in the ring that streams read: its limits;
//! - past tenures and cool-downs of a group: `HISTORY_MAX` and `COOLDOWNS_MAX`;
//! - messages that wait for a sync: those of a few heartbeats and the appends in flight.

use std::collections::BTreeMap;

use super::{Verdict, Violation};

/// Counts from one look at a server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Look {
    /// What was counted, the count, and its bound.
    pub counts: Vec<(&'static str, u64, u64)>,
}

/// All counts so far.
#[derive(Debug, Default)]
pub struct Queues {
    /// The highest count of each kind.
    pub peaks: BTreeMap<&'static str, u64>,
    /// How many counts were checked.
    pub checked: u64,
}

impl Queues {
    /// Checks a server's counts between steps.
    ///
    /// # Errors
    /// If a count exceeds its bound.
    pub fn on_look(&mut self, server: usize, look: &Look) -> Verdict {
        for (what, found, bound) in &look.counts {
            self.checked += 1;
            let peak = self.peaks.entry(what).or_default();
            *peak = (*peak).max(*found);
            if found > bound {
                return Err(Violation {
                    checker: "bounded_queues",
                    guarantee: "8: latency under overload: every queue has a bound",
                    what: format!("server {}: {found} {what}, bound {bound}", server + 1),
                });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_over_its_bound_is_reported() {
        let look = |found| Look {
            counts: vec![("calls", 1, 10), ("appends in flight", found, 16)],
        };
        let mut queues = Queues::default();
        assert!(queues.on_look(0, &look(16)).is_ok());
        assert!(queues.on_look(0, &look(17)).is_err());
        assert_eq!(queues.peaks["appends in flight"], 17);
    }
}
