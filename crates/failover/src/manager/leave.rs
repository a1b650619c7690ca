//! An agent that is told to stop. Its host may be next, so a primary hands over if it can. If the
//! other agents stop too, all of them leave the primary to its links.

use std::time::Duration;

use quorate_types::Time;

use super::handover::HANDOVER_TIMEOUT;
use super::tenure::Lead;
use super::{Manager, Output};
use crate::driver::Role;
use crate::status::Status;

/// How long a stopping primary's agent waits to learn whether other agents keep running.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_millis(500);

impl Manager {
    pub(super) fn on_leave(&mut self, now: Time) {
        let since = *self.leaving_since.get_or_insert(now);
        // A switch that is under way can no longer be declined, so it gets the full time.
        if let Some(lead) = self.tenure.lead_mut() {
            lead.extend_handover(since);
        }
    }

    /// Whether the agent may exit.
    pub(super) fn has_left(&self, now: Time) -> bool {
        let Some(since) = self.leaving_since else {
            return false;
        };
        match self.tenure.lead() {
            _ if self.options.is_paused => true,
            Some(lead) => now >= since + SUCCESSOR_TIMEOUT && self.may_leave_serving(now, lead),
            None if self.has_tenure() => false,
            None => now >= since + 2 * HANDOVER_TIMEOUT || !self.is_awaited(now, since),
        }
    }

    fn may_leave_serving(&self, now: Time, lead: &Lead) -> bool {
        !lead.is_withdrawn() && lead.handover().is_none() && self.outlasts_agent(now)
    }

    /// Whether a change of the primary may still need this replica's agent. Peers and clients also
    /// learn of a handover from the former primary.
    fn is_awaited(&self, now: Time, since: Time) -> bool {
        let Some((leader, serving)) = self.leader(now) else {
            // An agent that answers, but no longer serves, is about to park its primary.
            let goes_on = self.primary_by_links(now).is_some_and(|(address, _)| {
                (self.peers.fresh(now)).all(|peer| peer.address.as_ref() != Some(&address))
            });
            return self.stored.is_managed && !goes_on;
        };
        let Some(seen) = self.database.current(now) else {
            return false;
        };
        let linked = serving.linked.as_ref().filter(|_| self.is_member());
        seen.role == Role::Parked
            || leader.asked_at < since
            || leader.status.is_leaving
            || serving.is_handing_over
            || linked.is_some_and(|nodes| !nodes.contains(&self.settings.node))
    }

    /// Asks for a handover, unless the primary is better left to its links.
    pub(super) fn step_departure(&mut self, now: Time) {
        let (Some(since), Some(lead)) = (self.leaving_since, self.tenure.lead()) else {
            return;
        };
        let may_stay = self.asks_for_links()
            && (now < since + HANDOVER_TIMEOUT / 2 || self.outlasts_agent(now))
            && lead.handover().is_none();
        let hands_over = !may_stay || self.has_successors(now, since, lead);
        if hands_over && !lead.is_withdrawn() && !self.options.is_paused {
            self.tenure.lead_mut().expect("it leads").withdraw();
            self.outputs.push(Output::Withdraw);
        }
    }

    /// Whether a poll could succeed without this node.
    fn has_successors(&self, now: Time, since: Time, lead: &Lead) -> bool {
        let set = self.session.set().expect("a leader has one");
        let stays = |peer: &&Status| peer.has_vote(set) && !peer.is_cut_off && !peer.is_leaving;
        now < self.session.lease(lead.token())
            && self.peers.asked_since(since).filter(stays).count() >= set.answers_needed()
    }
}
