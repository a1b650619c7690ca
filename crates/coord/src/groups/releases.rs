//! The leader that has released a group. It has all acknowledged writes while its session lasts, so
//! it is the way back from a handover that fails.

use quorate_types::{Cause, SessionId};

use crate::groups::group::Group;
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter};

impl GroupStore {
    /// The session that released a group in good order, unless another has led since.
    pub(super) fn released_by(&self, group: &Group) -> Option<SessionId> {
        group.holder_last.as_ref()?;
        self.poll_memory(group.id)?.released_by
    }
}

impl GroupReader<'_> {
    pub(super) fn has_agents(&self, group: &Group) -> bool {
        self.nodes.agents.known().next().is_some()
            && self
                .contending_nodes(group)
                .any(|node| self.nodes.agents.knows(node))
    }
}

impl GroupWriter<'_> {
    /// Records whether the leader released in good order. Call it just before its tenure ends.
    /// Groups that neither poll nor have agents keep no record.
    pub(super) fn note_release(&mut self, id: GroupId, cause: Cause) {
        let group = self.groups.by_id(id);
        let tenure = group.tenure.as_ref();
        let Some(tenure) = tenure.filter(|tenure| tenure.activated_at.is_some()) else {
            return;
        };
        let is_needed = self.groups.poll_memory(id).is_some() || self.reader().has_agents(group);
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
            self.groups.poll_memory_mut(id).released_by = released_by;
        }
    }
}
