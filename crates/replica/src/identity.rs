//! The leader gives a cluster without an identity a random one (protocol, section 7).

use quorate_consensus::Output as Order;
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_MIN};
use quorate_types::{ClusterIdentity, Time};

use crate::replica::Replica;

impl Replica {
    pub(crate) fn draw_identity(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let is_due =
            self.state.identity().is_none() && self.state.feature_level() >= FEATURE_LEVEL_MIN;
        let is_drawn = self.lead.as_ref().is_some_and(|it| it.has_drawn_identity);
        if !is_due || is_drawn || !self.may_propose(now) {
            return;
        }
        // A core has no randomness of its own. The server draws both numbers at each start.
        let [high, low] = [self.config.incarnation, self.config.consensus.seed]
            .map(|seed| u128::from(fastrand::Rng::with_seed(seed).u64(..)));
        let identity = ClusterIdentity((high << 64) | low);
        let proposed = self.propose_own(now, Command::Identify { identity }, orders);
        let lead = self.lead.as_mut().expect("it still leads");
        lead.has_drawn_identity = proposed.is_ok();
    }
}
