//! What the end or the revocation of a session does to the groups that it takes part in.

use quorate_types::{Cause, Phase, SessionId, TenureId};

use crate::context::Context;
use crate::groups::{GroupId, GroupStore, GroupWriter};
use crate::reply::{Outcome, done};

/// Events of a session that ends, beside those of its groups.
const EVENTS_BESIDE: usize = 16;

impl GroupStore {
    /// In how many groups a session takes part, counting each role.
    pub(crate) fn seat_size(&self, session: SessionId) -> usize {
        self.derived.seats.get(&session).map_or(0, |seat| {
            seat.held.len() + seat.aside.len() + seat.contending.len()
        })
    }
}

impl GroupWriter<'_> {
    pub(crate) fn vacate_seat(&mut self, cx: &mut Context<'_>, session: SessionId, cause: Cause) {
        // As a whole: a node may lead many groups, and stand in all.
        let seats = &mut self.groups.derived.seats;
        let seat = seats.remove(&session).unwrap_or_default();
        // In most groups one tenure ends and another begins, which adds three events and two
        // entries to `moved`. Reserving room for all of them avoids copying these lists when 100,000
        // groups change their leader.
        cx.events.reserve(3 * seat.held.len() + EVENTS_BESIDE);
        cx.moved.reserve(2 * seat.held.len());
        for id in seat.held.iter() {
            self.end_tenure_and(cx, id, cause, None, |group| {
                group.remove_contender(session);
            });
        }
        for id in seat.aside.iter() {
            self.leave_aside(cx, id, session, cause);
        }
        for id in seat.contending.iter() {
            // The end of its own tenure may have removed the group or the contender.
            let group = self.groups.try_by_id(id);
            if group.is_some_and(|group| group.contenders.contains_key(&session)) {
                self.change(id, |group| group.remove_contender(session));
                self.reader().reconsider_poll(cx, id);
            }
        }
        cx.changed |= !seat.contending.is_empty();
    }

    /// Removes a session from a poll, or as a successor.
    pub(super) fn leave_aside(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        session: SessionId,
        cause: Cause,
    ) {
        let Some(group) = self.groups.try_by_id(id) else {
            return;
        };
        match group.phase {
            Phase::Polling => self.leave_poll(cx, id, session, cause),
            Phase::Draining if group.successor().is_some_and(|s| s.session == session) => {
                self.replace_successor(cx, id, None);
                cx.dirty.insert(id);
            }
            _ => {}
        }
    }

    pub(crate) fn vacate_tenures(&mut self, cx: &mut Context<'_>, tenures: &[TenureId]) -> Outcome {
        for tenure in tenures {
            let Some(id) = self.groups.id_of(&tenure.group) else {
                continue;
            };
            let group = self.groups.by_id(id);
            // A tenure that has ended meanwhile, for example by a release, needs no wait.
            if group.phase == Phase::Revoking && group.tenure_key().as_ref() == Some(tenure) {
                self.end_tenure(cx, id, Cause::WaitedOut, None);
            }
        }
        done()
    }

    /// Ends a tenure: by revocation if it is believed, otherwise at once.
    pub(crate) fn stop_tenure(&mut self, cx: &mut Context<'_>, id: GroupId, cause: Cause) {
        match self.groups.by_id(id).phase {
            Phase::Vacant | Phase::Revoking => {}
            Phase::Polling | Phase::Preparing => self.end_tenure(cx, id, cause, None),
            Phase::Active | Phase::Draining => self.revoke_tenure(cx, id, cause),
        }
    }

    /// Ends a session's part in the groups for which it has lost its role, and resumes it where the
    /// role is back. It stays a contender, since its node would not know to contend again.
    pub(crate) fn follow_contender_role(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        had_role: impl Fn(&quorate_types::GroupName) -> bool,
    ) {
        let roles = self.groups.contended_by(session).filter_map(|group| {
            let has_role = self.nodes().may_take_part(session, &group.key.name);
            (has_role != had_role(&group.key.name)).then_some((group.id, has_role))
        });
        for (id, has_role) in roles.collect::<Vec<_>>() {
            let group = self.groups.by_id(id);
            if has_role {
                if group.phase == Phase::Polling && !group.contenders[&session].withdrawing {
                    self.join_poll(cx, id, session);
                }
                self.groups.rebalance_leaders();
            } else if group.holder() == Some(session) {
                self.stop_tenure(cx, id, Cause::Ordered);
            } else {
                self.leave_aside(cx, id, session, Cause::Ordered);
            }
            cx.dirty.insert(id);
        }
    }

    /// Ends somebody else's session: its tenures are revoked and waited out (protocol, section 3).
    pub(crate) fn revoke_session(&mut self, cx: &mut Context<'_>, id: SessionId) -> Outcome {
        if self.sessions.revoke(cx, id)? {
            // It loses its tenures, and its part in polls and handovers.
            let seat = self.groups.seat_of(id);
            for group in seat.held.iter() {
                self.stop_tenure(cx, group, Cause::SessionRevoked);
            }
            for group in seat.aside.iter() {
                self.leave_aside(cx, group, id, Cause::SessionRevoked);
            }
        }
        done()
    }
}
