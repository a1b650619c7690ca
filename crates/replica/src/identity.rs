//! The leader gives a cluster without an identity a random one (protocol, section 7). A new
//! cluster first gets its audit log. No client is served before the identity.

use quorate_consensus::Output as Order;
use quorate_coord::{
    AccessChange, Command, Envelope, FEATURE_LEVEL_MIN, RECORD_KEPT_WHILE_ROOM, Rule,
};
use quorate_types::{ClusterIdentity, Revision, Time};

use crate::replica::Replica;

/// Each raises the revision, unless an earlier leader has made it.
const FOUNDING: [AccessChange; 2] = [
    AccessChange::KeepRecord {
        kept_ms: Some(RECORD_KEPT_WHILE_ROOM),
    },
    AccessChange::Record { is_on: true },
];

impl Replica {
    pub(crate) fn draw_identity(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let is_due =
            self.state.identity().is_none() && self.state.feature_level() >= FEATURE_LEVEL_MIN;
        let is_drawn = self.lead.as_ref().is_some_and(|it| it.has_drawn_identity);
        if !is_due || is_drawn || !self.may_propose(now) {
            return;
        }
        let is_new = self.state.revision() <= Revision(FOUNDING.len() as u64);
        if is_new && self.state.has(Rule::BoundedAuditLog) {
            for change in FOUNDING {
                if (self.propose_own(now, Command::Access { change }, orders)).is_err() {
                    return;
                }
            }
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
