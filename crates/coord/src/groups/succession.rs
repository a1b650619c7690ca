//! Chooses who takes over from a holder, as a pure function of a [`Contest`].

use crate::groups::elect::{Bid, Contest, best};
use crate::groups::eligibility::{ContenderFacts, Obstacle, Purpose};
use crate::groups::tally::Electorate;
use crate::nodes::facts::Condition;

impl Contest<'_> {
    /// The bids of all that may follow the holder.
    pub(crate) fn followers(&self) -> Vec<Bid> {
        let prepares = self.group.is_prepared_for();
        let mut bids = self.bids(Purpose::Lead { prepares });
        bids.retain(|bid| Some(bid.session) != self.group.holder());
        bids
    }

    /// The best contender to which the holder may hand over.
    pub(super) fn choose_successor(&self) -> Option<Bid> {
        let mut bids = self.followers();
        let holder = self.group.holder().and_then(|holder| self.facts(holder));
        if let Some(holder) = holder.filter(|_| !self.group.holder_withdraws()) {
            // Once chosen, an unready successor is no reason to pass over the other contenders.
            bids.retain(|bid| {
                bid.rank.condition != Condition::Unready && self.may_succeed(holder, bid)
            });
        }
        self.best_successor(bids)
    }

    /// The best of these bids. Of healthy contenders only those likeliest to catch up count.
    pub(super) fn best_successor(&self, mut bids: Vec<Bid>) -> Option<Bid> {
        let least = bids.iter().filter_map(|bid| bid.rank.doubt()).min();
        bids.retain(|bid| bid.rank.doubt() <= least);
        best(bids, &self.group.key.name).map(|(bid, _)| bid)
    }

    /// Whether a handover would go to a successor that has not failed lately.
    pub(super) fn has_untried_successor(&self) -> bool {
        (self.choose_successor()).is_some_and(|bid| bid.rank.failed_at.is_none())
    }

    /// Whether the group may pass from one contender to another by a handover.
    fn may_succeed(&self, from: &ContenderFacts<'_>, successor: &Bid) -> bool {
        self.facts(successor.session).is_some_and(|facts| {
            let is_for_step = || from.is_barred || from.health.steps().is_drained;
            if facts.health.has_agent && is_for_step() {
                facts.may(Purpose::SucceedForStep)
            } else {
                facts.may(Purpose::Succeed)
            }
        })
    }

    /// The holder that has released, if it could not have handed over to this successor.
    pub(super) fn returning_holder(&self, successor: &Bid) -> Option<Bid> {
        let back = self.bid_to_return()?;
        (!self.may_succeed(self.facts(back.session)?, successor)).then_some(back)
    }

    /// Whether an election would find a node in better condition than a successor.
    pub(super) fn has_healthier_than(&self, successor: &Bid) -> bool {
        successor.rank.condition < Condition::Well
            && self
                .elect()
                .is_some_and(|(bid, _)| bid.rank.condition > successor.rank.condition)
    }

    /// The best contender whose priority is above the holder's, if it can take over.
    pub(super) fn outranking(&self) -> Option<Bid> {
        let priority = self.facts(self.group.holder()?)?.contender.priority;
        let mut bids = self.followers();
        bids.retain(|bid| {
            bid.rank.priority > priority
                && bid.rank.condition != Condition::Unready
                && self.may(bid, Purpose::Succeed)
        });
        self.best_successor(bids)
    }

    /// Whether some replica could lead but for its cool-down, or an operator's cordon or drain.
    /// The shard then polls anyway, because those are no reason to stay without a leader.
    pub(super) fn has_reserve_replica(&self, electorate: Option<&Electorate<'_>>) -> bool {
        let has_members = matches!(electorate, Some(Electorate::Members { .. }));
        let is_reserve = |facts: &ContenderFacts<'_>| {
            let is_excused = match facts.obstacle(Purpose::Lead { prepares: false }) {
                Some(Obstacle::CoolingDown) => true,
                Some(Obstacle::NotOpen) => has_members && !facts.health.steps().is_drained,
                _ => false,
            };
            is_excused && facts.may(Purpose::LeadWithOnlyCopy)
        };
        self.has_replica_set && self.contenders.iter().any(is_reserve)
    }
}
