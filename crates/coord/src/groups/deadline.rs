//! Deadlines on cluster time: of polls, preparations, handovers, cool-downs and minimum tenures.

use quorate_types::{Cause, OverduePolicy, Phase};

use crate::context::Context;
use crate::groups::{GroupId, GroupWriter};

/// Most deadlines fired in one apply. The rest stay due, and the leader proposes `Advance` again.
pub(crate) const DEADLINES_FIRED_MAX: usize = 10_000;

impl GroupWriter<'_> {
    /// Fires all due deadlines, so that the next command finds the state as of its cluster time.
    pub(crate) fn fire_deadlines(&mut self, cx: &mut Context<'_>) {
        // Collected first: a deadline set by firing waits for the next entry, even if it is due.
        let now = self.now.time;
        let timers = &self.groups.derived.timers;
        let due = timers.iter().take_while(|(at, _)| *at <= now);
        let due: Vec<_> = due.take(DEADLINES_FIRED_MAX).map(|(_, id)| *id).collect();
        for id in due {
            self.fire(cx, id);
        }
    }

    fn fire(&mut self, cx: &mut Context<'_>, id: GroupId) {
        match self.groups.by_id(id).phase {
            Phase::Vacant | Phase::Active => {
                self.set_wake(id, None);
                cx.dirty.insert(id);
            }
            Phase::Polling => self.settle_poll(cx, id, true),
            Phase::Preparing => self.end_tenure(cx, id, Cause::Overdue, None),
            Phase::Draining if self.reader().must_force_handover(self.groups.by_id(id)) => {
                self.revoke_tenure(cx, id, Cause::Failed);
            }
            Phase::Draining => match self.groups.by_id(id).spec.handover_overdue {
                OverduePolicy::Abort => self.fail_handover(cx, id, Cause::Overdue),
                OverduePolicy::Revoke => self.revoke_tenure(cx, id, Cause::Overdue),
            },
            Phase::Revoking => unreachable!("the leader waits a revocation out, not cluster time"),
        }
    }
}
