//! Operators' orders: transfers, admission of nodes, rebalancing.

use quorate_text::Message;
use quorate_types::{Cause, GroupName, NodeAdmission, NodeName, Phase, TransferMode};

use crate::context::Context;
use crate::event::Event;
use crate::groups::commands::{check_labels, not_eligible, wrong_phase};
use crate::groups::eligibility::{Obstacle, Purpose};
use crate::groups::group::{Criterion, Group, Pending, PendingKind};
use crate::groups::{GroupId, GroupReader, GroupWriter};
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, done, moving};

impl GroupReader<'_> {
    /// Whether an order may name this node as the next leader.
    fn check_target(
        &self,
        group: &Group,
        name: &NodeName,
        mode: TransferMode,
    ) -> Result<(), Rejection> {
        let node = self.sessions.find_node(name)?;
        let refuse = |why: Message| Err(not_eligible(group, name, why));
        let Some(facts) = self.contender_on(group, name) else {
            return refuse(Message::NotContending);
        };
        let purpose = if group.holder() == Some(facts.session) {
            Purpose::Stand
        } else if group
            .successor()
            .is_some_and(|successor| successor.session == facts.session)
        {
            Purpose::StandHealthy
        } else {
            Purpose::BecomeTarget {
                prepares: group.is_prepared_for(),
            }
        };
        let lag = (facts.obstacle(Purpose::CatchUp)).filter(|_| mode == TransferMode::Handover);
        let Some(obstacle) = facts.obstacle(purpose).or(lag) else {
            return Ok(());
        };
        refuse(match obstacle {
            Obstacle::SessionRevoked => Message::SessionRevoked,
            Obstacle::LacksRole => Message::LacksRole,
            Obstacle::Withdrawing => Message::Withdrawn,
            Obstacle::NotOpen => Message::NodeNotOpen {
                admission: node.admission,
            },
            Obstacle::LacksLabel => return check_labels(group, node, self.now),
            Obstacle::InStep => Message::InStep,
            Obstacle::OutsiderUnderHolder => Message::NotAMember,
            Obstacle::Lagging => Message::Lagging,
            Obstacle::TenuresMax => Message::TenureLimit {
                limit: node.spec.max_tenures,
            },
            Obstacle::PreparingMax => Message::PreparingLimit {
                limit: node.spec.max_preparing,
            },
            // These rows have no other obstacle than `Unwell`.
            _ => Message::NotWell,
        })
    }
}

impl GroupWriter<'_> {
    pub(crate) fn transfer(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        to: Option<&NodeName>,
        mode: TransferMode,
    ) -> Outcome {
        let id = self.groups.find(name)?;
        let group = self.groups.by_id(id);
        if let Some(to) = to {
            self.reader().check_target(group, to, mode)?;
        }
        let phase = group.phase;
        let from = group.holder_node().cloned();
        if to.is_some() && to == from.as_ref() && phase != Phase::Revoking {
            // It leads already. A pending handover away from it is called off.
            if group.pending.is_some() && !group.holder_withdraws() {
                self.call_off(cx, id);
            }
            return done();
        }
        if phase == Phase::Vacant && to.is_none() {
            return Err(wrong_phase(group, Message::NoHolder));
        }
        // If a holder that is being revoked is named as the next one, there is no node to leave.
        let from = from.filter(|from| Some(from) != to);
        // A withdrawal stays one: the holder leaves in any case.
        let kind = match group.holder_withdraws() {
            true => PendingKind::Withdrawal,
            false => PendingKind::Transfer,
        };
        let mut pending = Pending::new(kind, from, self.now.time);
        pending.to = to.cloned();
        let successor = group.successor().map(|s| s.node.clone());
        self.edit(id, |group| group.pending = Some(Box::new(pending)));
        cx.changed = true;
        cx.dirty.insert(id);
        match (phase, mode) {
            // Settling ends the tenure if there is a successor.
            (Phase::Preparing, TransferMode::Handover)
                if self.now.has(Rule::TransferAwaitsSuccessor) => {}
            (Phase::Polling | Phase::Preparing, _) => self.end_tenure(cx, id, Cause::Ordered, None),
            (Phase::Active | Phase::Draining, TransferMode::Force) => {
                self.revoke_tenure(cx, id, Cause::Ordered);
            }
            // Settling then chooses the named node.
            (Phase::Draining, TransferMode::Handover)
                if to.is_some() && to != successor.as_ref() =>
            {
                self.replace_successor(cx, id, None);
            }
            _ => {}
        }
        done()
    }

    /// Orders a handover, and says whether that was accepted.
    pub(crate) fn hand_over(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        to: Option<&NodeName>,
    ) -> bool {
        self.transfer(cx, name, to, TransferMode::Handover).is_ok()
    }

    pub(crate) fn abort_transfer(&mut self, cx: &mut Context<'_>, name: &GroupName) -> Outcome {
        let id = self.groups.find(name)?;
        if self.shards.is_moving(id) {
            // A move or a merge needs this handover.
            return Err(Rejection::CannotChangeShard {
                shard: name.clone(),
                why: Message::HandoverNeeded.into(),
            });
        }
        let group = self.groups.by_id(id);
        if group.pending.is_none() || !matches!(group.phase, Phase::Active | Phase::Draining) {
            return Err(wrong_phase(group, Message::NoHandover));
        }
        self.keep_holder(cx, id);
        done()
    }

    /// Calls off a handover, even if the holder wanted to leave.
    fn keep_holder(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        if let Some(holder) = group.holder().filter(|_| group.holder_withdraws()) {
            self.edit(id, |group| group.set_withdrawing(holder, false));
        }
        self.call_off(cx, id);
    }

    /// Calls off a pending transfer away from `node`, unless it names a successor.
    pub(crate) fn call_off_transfer(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        let group = self.groups.by_id(id);
        if group.is_pending(PendingKind::Transfer)
            && group.pending_to().is_none()
            && group.pending_from() == Some(node)
        {
            self.call_off(cx, id);
        }
    }

    /// Keeps a node that was about to leave a shard.
    pub(crate) fn keep_contender(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        let Some(facts) = self.reader().contender_on(self.groups.by_id(id), node) else {
            return;
        };
        let (session, withdraws) = (facts.session, facts.contender.withdrawing);
        if self.groups.by_id(id).holder() == Some(session) {
            self.keep_holder(cx, id);
        } else if withdraws {
            self.edit(id, |group| group.set_withdrawing(session, false));
            cx.dirty.insert(id);
            let group = self.groups.by_id(id);
            if group.phase == Phase::Polling && self.nodes().may_take_part(session, &group.key.name)
            {
                self.join_poll(cx, id, session);
            }
        }
    }

    pub(crate) fn admit_node(
        &mut self,
        cx: &mut Context<'_>,
        name: &NodeName,
        admission: NodeAdmission,
    ) -> Outcome {
        let node = self.sessions.find_node(name)?;
        let before = node.admission;
        let session = node.session;
        if before != admission {
            self.sessions.set_admission(name, admission);
            cx.emit(Event::NodeChanged { node: name.clone() });
        }
        let Some(session) = session else {
            return match admission {
                NodeAdmission::Draining => moving(0),
                _ => done(),
            };
        };
        let seat = self.groups.seat_of(session);
        // Groups that it was to succeed in choose another successor.
        cx.dirty.extend(seat.aside.iter());
        if admission == NodeAdmission::Draining {
            let moved = seat.held.iter().filter(|id| self.drain_one(cx, *id, name));
            return moving(moved.count());
        }
        if before == NodeAdmission::Draining {
            for id in seat.held.iter() {
                let group = self.groups.by_id(id);
                match group.phase {
                    _ if !group.is_pending(PendingKind::NodeDrain) => {}
                    Phase::Active | Phase::Draining => self.call_off(cx, id),
                    _ => self.edit(id, |group| group.pending = None),
                }
            }
        }
        if admission == NodeAdmission::Open && before != admission {
            self.reconsider_node(cx, name);
        }
        done()
    }

    /// Requests a group's handover again if this node holds it and is being drained.
    pub(crate) fn resume_drain(&mut self, cx: &mut Context<'_>, id: GroupId, name: &NodeName) {
        let is_draining = self.sessions.has_admission(name, NodeAdmission::Draining);
        let session = self.sessions.session_of(name).filter(|_| is_draining);
        if session.is_some() && session == self.groups.by_id(id).holder() {
            self.drain_one(cx, id, name);
        }
    }

    /// Moves a group on from a closed node that was elected for its data, or as a last resort.
    pub(super) fn hand_back(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let tenure = self.groups.by_id(id).tenure.as_ref();
        let won_by = tenure.and_then(|tenure| tenure.won_by);
        let is_for_data = matches!(won_by, Some(Criterion::Position | Criterion::Recovery));
        let Some(node) = tenure.and_then(|tenure| self.sessions.node(tenure.node.as_ref()?)) else {
            return;
        };
        let (name, admission) = (node.spec.name.clone(), node.admission);
        if self.now.has(Rule::ClosedNodeHandsBack)
            && admission != NodeAdmission::Open
            && (is_for_data || admission == NodeAdmission::Draining)
            && self.drain_one(cx, id, &name)
            && admission == NodeAdmission::Cordoned
        {
            self.edit(id, |group| {
                let pending = group.pending.as_mut().expect("it was requested just above");
                pending.kind = PendingKind::Transfer;
            });
        }
    }

    /// Requests the handover of a group from a draining node. False if it is under way already.
    fn drain_one(&mut self, cx: &mut Context<'_>, id: GroupId, name: &NodeName) -> bool {
        let group = self.groups.by_id(id);
        if group.phase == Phase::Revoking || group.has_requested_handover() {
            return false;
        }
        let pending = Pending::new(PendingKind::NodeDrain, Some(name.clone()), self.now.time);
        self.edit(id, |group| group.pending = Some(Box::new(pending)));
        cx.changed = true;
        cx.dirty.insert(id);
        true
    }
}
