//! Which contender is preferred? A [`Rank`] holds all that is compared, and has each order.
//!
//! | Choice | Compares, in this order |
//! |---|---|
//! | an election | [`tier`](Rank::tier), [`compare`](Rank::compare), a rendezvous hash |
//! | a handover's successor | [`doubt`](Rank::doubt), then as an election |
//! | the successor of a surplus replica | [`relief`](Rank::relief) |
//!
//! Deliberately absent: who may lead at all (`eligibility`), and positions (`verdict`).

use std::cmp::Ordering;

use quorate_types::ClusterTime;

use crate::groups::eligibility::{ContenderFacts, Purpose};
use crate::groups::group::Criterion;
use crate::nodes::facts::Condition;

/// How well a contender is suited to lead its group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rank {
    /// Counts before an order, because the node may have failed since.
    pub(super) condition: Condition,
    /// It loses to any other eligible contender in equal or better condition.
    pub(super) is_last_choice: bool,
    /// An operator's order names it.
    pub(super) is_ordered: bool,
    pub(super) priority: i32,
    /// A bit for each preferred label that its node has. The most important is the highest bit.
    locality: u64,
    /// The node's load including this group, and its weight.
    pub(super) load: u64,
    weight: u32,
    /// Nothing is known against its node, whatever it did in this group.
    is_healthy: bool,
    is_lagging: bool,
    /// When a handover to it failed, if that was lately.
    pub(super) failed_at: Option<ClusterTime>,
}

impl Rank {
    /// `is_unready`: the contender has lately failed to prepare in this group.
    pub(super) fn of(facts: &ContenderFacts<'_>, purpose: Purpose, is_unready: bool) -> Self {
        let (group, node, health) = (facts.group, facts.node, facts.health.condition);
        let is_ordered = matches!(purpose, Purpose::Lead { .. }) && facts.is_ordered();
        let is_last_choice = match purpose {
            Purpose::Lead { .. } => {
                !is_ordered && (facts.held_last() || group.pending_from() == Some(facts.name()))
            }
            Purpose::LeadWithOnlyCopy | Purpose::Return => !facts.is_in_reserve(),
            _ => false,
        };
        let condition = if is_ordered {
            health
        } else if facts.replica.is_some_and(|replica| replica.is_unsteady) {
            Condition::Failing
        } else if is_unready {
            health.min(Condition::Unready)
        } else {
            health
        };
        let locality = group.spec.prefer.iter().fold(0, |bits, (key, value)| {
            bits << 1 | u64::from(node.spec.labels.get(key) == Some(value))
        });
        Self {
            condition,
            is_last_choice,
            is_ordered,
            priority: facts.contender.priority,
            locality,
            load: node.load.weight + node.load.incoming_weight + u64::from(group.spec.weight),
            weight: node.spec.weight,
            is_healthy: health == Condition::Well,
            is_lagging: !facts.may(Purpose::CatchUp),
            failed_at: facts.failed_at,
        }
    }

    /// Only the contenders of the highest tier are compared further.
    pub(super) fn tier(&self) -> (Condition, bool) {
        (self.condition, !self.is_last_choice)
    }

    /// Whether it is better (`Greater`) than another of its tier, and why. `None` for a tie.
    pub(super) fn compare(&self, other: &Self) -> Option<(Ordering, Criterion)> {
        let load = u128::from(self.load) * u128::from(other.weight);
        let other_load = u128::from(other.load) * u128::from(self.weight);
        let steps = [
            (self.is_ordered.cmp(&other.is_ordered), Criterion::Ordered),
            (self.priority.cmp(&other.priority), Criterion::Priority),
            (self.locality.cmp(&other.locality), Criterion::Locality),
            (other_load.cmp(&load), Criterion::Load),
        ];
        steps.into_iter().find(|(ordering, _)| ordering.is_ne())
    }

    /// Whether its priority and locality are at least the other's, so that load may decide.
    pub(super) fn is_at_least(&self, other: &Self) -> bool {
        (self.priority, self.locality) >= (other.priority, other.locality)
    }

    /// How unlikely it is to catch up; the least is preferred. First it must not lag, and if all
    /// have failed, it is the turn of the earliest. `None` if an order or its health decides.
    pub(super) fn doubt(&self) -> Option<(bool, Option<ClusterTime>)> {
        (self.is_healthy && !self.is_ordered).then_some((self.is_lagging, self.failed_at))
    }

    /// The order in which members are asked to take over from a surplus replica; the least first.
    pub(crate) fn relief(&self) -> (bool, Option<ClusterTime>, u64) {
        (
            self.condition == Condition::Failing,
            self.failed_at,
            self.load,
        )
    }
}
