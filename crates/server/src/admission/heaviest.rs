//! Names the callers with the most waiting requests.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_replica::admission::Flow;

/// How many callers an overload names.
const CALLERS_MAX: usize = 3;
/// Floods come in waves, so the queues are often empty when they are sampled.
const SAMPLE_KEPT: Duration = Duration::from_secs(5);

/// The last sample in which a request waited.
#[derive(Default)]
pub(super) struct Heaviest {
    callers: Vec<(Flow, usize)>,
    sampled_at: Option<Instant>,
}

impl Heaviest {
    /// Takes each queue's waiting requests by caller, and returns the heaviest callers first.
    pub(super) fn sample(
        &mut self,
        backlogs: impl Iterator<Item = (Flow, usize)>,
        now: Instant,
    ) -> Vec<(Flow, usize)> {
        let mut sums = BTreeMap::<Flow, usize>::new();
        for (flow, requests) in backlogs {
            *sums.entry(flow).or_default() += requests;
        }
        if !sums.is_empty() || self.sampled_at.is_some_and(|at| now >= at + SAMPLE_KEPT) {
            let mut callers = Vec::from_iter(sums);
            callers.sort_by_key(|(_, requests)| Reverse(*requests));
            callers.truncate(CALLERS_MAX);
            (self.callers, self.sampled_at) = (callers, Some(now));
        }
        self.callers.clone()
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Principal;

    use super::*;

    #[test]
    fn callers_are_named_for_five_seconds_after_their_queues_emptied() {
        let flow = |user| Flow {
            user: Principal::new(user).unwrap(),
            source: Default::default(),
        };
        let (mut heaviest, began) = (Heaviest::default(), Instant::now());
        let backlogs = [(flow("a"), 3), (flow("b"), 2), (flow("b"), 2)];
        let named = heaviest.sample(backlogs.into_iter(), began);
        assert_eq!(named, [(flow("b"), 4), (flow("a"), 3)]);
        let mut after = |s| heaviest.sample(std::iter::empty(), began + Duration::from_secs(s));
        assert_eq!(after(4), named);
        assert_eq!(after(5), []);
    }
}
