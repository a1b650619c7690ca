//! Chooses the connections to close for their memory (docs/reference/overload.md#connections).
//! Refusing calls does not help here: only the end of a connection frees its buffers.

use std::cmp::Reverse;

use quorate_replica::admission::ConnectionBudget;

/// The allowance for a connection's ordinary buffers.
const CONNECTION_BYTES: usize = 128 << 10;
/// HTTP/2's state for one open call. A larger allowance would let idle streams hide a flood.
const CALL_BYTES: usize = 1 << 10;

/// A connection's measured memory, and what explains it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    pub(super) bytes: usize,
    pub(super) calls: usize,
    /// What admission has counted for its requests and unread answers.
    pub(super) admitted_bytes: usize,
    /// Answers that its client has left unread for long. Resetting a stream does not free them.
    pub(super) stale_bytes: usize,
    /// Whether it has a stream of a session or of keep-alives.
    pub(super) is_vital: bool,
}

impl Usage {
    /// What it holds beyond the calls and answers that admission has let in.
    fn excess_bytes(&self) -> usize {
        (self.bytes)
            .saturating_sub(CONNECTION_BYTES + self.calls * CALL_BYTES + self.admitted_bytes)
    }
}

/// The indexes of the connections to close, so that the rest fit the budget.
pub(super) fn victims(usages: &[Usage], budget: ConnectionBudget) -> Vec<usize> {
    let mut usages = usages.to_vec();
    let plain_excess = |it: &Usage| if it.is_vital { 0 } else { it.excess_bytes() };
    let mut victims = shed(&mut usages, budget.plain_excess_bytes, plain_excess);
    victims.extend(shed(&mut usages, budget.excess_bytes, Usage::excess_bytes));
    victims.extend(shed(&mut usages, budget.stale_bytes, |it| it.stale_bytes));
    victims.extend(shed(&mut usages, budget.total_bytes, |it| it.bytes));
    victims
}

/// Empties the largest usages until the sum fits. Vital connections and the others are each sure
/// of half the budget, so that neither kind pays for a flood of the other.
fn shed(usages: &mut [Usage], bytes_max: usize, bytes_of: fn(&Usage) -> usize) -> Vec<usize> {
    let mut sums = [0, 0];
    for usage in &*usages {
        sums[usize::from(usage.is_vital)] += bytes_of(usage);
    }
    if sums[0] + sums[1] <= bytes_max {
        return Vec::new();
    }
    let mut indexes = Vec::from_iter(0..usages.len());
    indexes.sort_by_key(|&at| (usages[at].is_vital, Reverse((bytes_of(&usages[at]), at))));
    indexes.retain(|&at| {
        let kind = usize::from(usages[at].is_vital);
        let is_victim = sums[0] + sums[1] > bytes_max && sums[kind] > bytes_max / 2;
        if is_victim {
            sums[kind] -= bytes_of(&std::mem::take(&mut usages[at]));
        }
        is_victim
    });
    indexes
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUDGET: ConnectionBudget = ConnectionBudget {
        excess_bytes: 10 << 20,
        plain_excess_bytes: 10 << 20,
        stale_bytes: 8 << 20,
        total_bytes: 100 << 20,
    };

    fn usage(mib: usize, is_vital: bool) -> Usage {
        Usage {
            bytes: mib << 20,
            is_vital,
            ..Usage::default()
        }
    }

    #[test]
    fn a_session_outlasts_smaller_connections_that_fill_the_budget() {
        let mut usages = Vec::from([2, 3, 2, 2, 2].map(|mib| usage(mib, false)));
        usages.push(usage(4, true));
        assert_eq!(victims(&usages, BUDGET), [1, 4]);
    }

    #[test]
    fn a_flood_on_vital_streams_closes_only_its_own_connection() {
        let usages = [usage(2, false), usage(1, true), usage(30, true)];
        assert_eq!(victims(&usages, BUDGET), [2]);
    }

    #[test]
    fn a_tight_budget_for_plain_connections_spares_vital_ones() {
        let budget = ConnectionBudget {
            plain_excess_bytes: 1 << 20,
            ..BUDGET
        };
        let usages = [usage(2, false), usage(6, true), usage(1, false)];
        assert_eq!(victims(&usages, budget), [0]);
    }

    #[test]
    fn idle_streams_hide_no_flood() {
        let flood = Usage {
            calls: 1_500,
            ..usage(12, true)
        };
        assert_eq!(victims(&[flood], BUDGET), [0]);
    }

    #[test]
    fn admitted_calls_and_answers_count_only_against_the_total() {
        let busy = Usage {
            calls: 1_024,
            admitted_bytes: 59 << 20,
            ..usage(60, false)
        };
        assert!(victims(&[busy], BUDGET).is_empty());
        assert_eq!(victims(&[busy, busy, usage(1, false)], BUDGET), [1]);
    }
}
