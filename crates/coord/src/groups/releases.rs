//! The leader that has released a group. It has all acknowledged writes while its session lasts, so
//! it is the way back from a handover that fails.

use quorate_types::{Cause, NodeName, SessionId};

use super::GroupId;
use super::elect::Bid;
use super::group::Group;
use crate::state::State;

/// A handover is given up when this many successors have failed to prepare. The group has no leader
/// while they try, and their cool-downs alone may never exclude all of them at once.
const SUCCESSORS_MAX: usize = 2;

impl Group {
    /// The nodes that were elected since the last leader, and never led.
    fn failed_successors(&self) -> impl Iterator<Item = &NodeName> {
        let newest_first = self.history.iter().rev();
        let unled = newest_first.take_while(|it| it.activated_at.is_none());
        unled.filter_map(|it| it.node.as_ref())
    }

    /// Whether it is the turn of the last leader again.
    pub(super) fn has_failed_handover(&self) -> bool {
        let is_other = |node: &&NodeName| Some(*node) != self.holder_last.as_ref();
        self.failed_successors().take_while(is_other).count() >= SUCCESSORS_MAX
    }
}

impl State {
    /// Records whether the leader released in good order. Call it just before its tenure ends.
    /// Groups that neither poll nor have agents keep no record.
    pub(super) fn note_release(&mut self, id: GroupId, cause: Cause) {
        let group = self.by_id(id);
        let Some(tenure) = group.tenure.as_ref().filter(|it| it.activated_at.is_some()) else {
            return;
        };
        let is_needed = self.poll_memory(id).is_some() || self.has_agents(group);
        // A leader that withdraws or is deposed may have lost its data. One that is only slow, or
        // forced out by an operator, has not.
        let is_sound = cause == Cause::Released
            && matches!(
                tenure.revoked_for,
                None | Some(Cause::Overdue | Cause::Ordered)
            )
            && !group.holder_withdraws();
        let released_by = tenure.holder.filter(|_| is_sound);
        if is_needed {
            self.poll_memory_mut(id).released_by = released_by;
        }
    }

    /// The session that released a group in good order, unless another has led since.
    pub(super) fn released_by(&self, group: &Group) -> Option<SessionId> {
        group.holder_last.as_ref()?;
        self.poll_memory(group.id)?.released_by
    }

    /// The bid of the session that released, even if its node is cordoned, drained or at its
    /// limits. `None` in a group without agents.
    pub(super) fn bid_to_return(&self, group: &Group) -> Option<Bid> {
        let session = self.released_by(group)?;
        let may_lead =
            !self.session(session)?.revoked && !group.contenders.get(&session)?.withdrawing;
        (self.bid_for_its_data(group, session)).filter(|_| may_lead && self.has_agents(group))
    }

    /// Lets a leader that follows failed successors serve before it is asked to hand over again.
    pub(super) fn pause_failed_handover(&mut self, id: GroupId) {
        let group = self.by_id(id);
        let has_failed = group.pending.is_some() && group.has_failed_handover();
        if has_failed && self.has_planners() && self.has_agents(group) {
            let until = self.cluster_time.plus_ms(group.spec.cooldown_max_ms);
            self.edit(id, |group| {
                let pending = group.pending.as_mut().expect("it was found above");
                pending.not_before = pending.not_before.max(until);
            });
        }
    }

    fn has_agents(&self, group: &Group) -> bool {
        self.known_agents().next().is_some()
            && self.contending_nodes(group).any(|it| self.knows_agent(it))
    }
}
