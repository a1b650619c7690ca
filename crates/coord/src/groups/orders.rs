//! Operators' orders: transfers, admission of nodes, rebalancing.

use quorate_text::Message;
use quorate_types::{
    BATCH_MAX, Cause, GroupName, NodeAdmission, NodeName, Phase, Revision, TransferMode,
};

use crate::context::Context;
use crate::event::Event;
use crate::groups::GroupId;
use crate::groups::elect::Exclusion;
use crate::groups::group::{Criterion, Group, Pending, PendingKind};
use crate::level::Rule;
use crate::operations::condition::Condition;
use crate::reply::{Outcome, Rejection, Reply};
use crate::state::State;

impl State {
    /// Whether an order may name this node as the next leader.
    fn check_target(&self, group: &Group, name: &NodeName) -> Result<(), Rejection> {
        let node = self
            .node(name)
            .ok_or_else(|| Rejection::UnknownNode { node: name.clone() })?;
        let refuse = |why: Message| Rejection::NotEligible {
            group: group.key.name.clone(),
            node: name.clone(),
            why: why.into(),
        };
        let standing = node
            .session
            .and_then(|s| group.contenders.get(&s).map(|c| (s, c)));
        let Some((session, contender)) = standing else {
            return Err(refuse(Message::NotContending));
        };
        match self.admit(group, session, contender) {
            Ok(_) => {}
            Err(Exclusion::SessionRevoked) => return Err(refuse(Message::SessionRevoked)),
            Err(Exclusion::Withdrawing) => return Err(refuse(Message::Withdrawn)),
            Err(Exclusion::NotOpen { admission }) => {
                return Err(refuse(Message::NodeNotOpen { admission }));
            }
            Err(Exclusion::Label { key, value }) => {
                return Err(refuse(Message::LacksLabel { key, value }));
            }
            Err(Exclusion::NotAMember) => return Err(refuse(Message::NotAMember)),
            Err(Exclusion::InStep) => return Err(refuse(Message::InStep)),
            Err(Exclusion::LacksRole) => return Err(refuse(Message::LacksRole)),
            // `admit` has no other reason.
            Err(_) => return Err(refuse(Message::NotContending)),
        }
        if self.condition_of(name) != Condition::Well && group.holder() != Some(session) {
            return Err(refuse(Message::NotWell));
        }
        let is_part = group.holder() == Some(session)
            || group.successor().is_some_and(|s| s.session == session);
        if !is_part && !node.has_tenure_room() {
            return Err(refuse(Message::TenureLimit {
                limit: node.spec.max_tenures,
            }));
        }
        if !is_part && group.is_prepared_for() && !node.has_preparing_room() {
            return Err(refuse(Message::PreparingLimit {
                limit: node.spec.max_preparing,
            }));
        }
        Ok(())
    }

    pub(crate) fn transfer(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        to: Option<&NodeName>,
        mode: TransferMode,
    ) -> Outcome {
        let id = self.find_group(name)?;
        let group = self.by_id(id);
        if let Some(to) = to {
            self.check_target(group, to)?;
        }
        let phase = group.phase;
        let from = group.tenure.as_ref().and_then(|t| t.node.clone());
        if to.is_some() && to == from.as_ref() && phase != Phase::Revoking {
            // It leads already. A pending handover away from it is called off.
            if group.pending.is_some() && !group.holder_withdraws() {
                self.call_off(cx, id);
            }
            return Self::done();
        }
        if phase == Phase::Vacant && to.is_none() {
            let needed = Message::NoHolder.into();
            return Err(Rejection::WrongPhase {
                group: name.clone(),
                phase,
                needed,
            });
        }
        let now = self.cluster_time;
        // If a holder that is being revoked is named as the next one, there is no node to leave.
        let from = from.filter(|from| Some(from) != to);
        let pending = Pending {
            kind: PendingKind::Transfer,
            to: to.cloned(),
            from,
            since: now,
            not_before: now,
        };
        // A withdrawal stays one: the holder leaves in any case.
        let withdraws = group.holder_withdraws();
        let successor = group.successor().map(|s| s.node.clone());
        self.edit(id, |group| {
            let kind = if withdraws {
                PendingKind::Withdrawal
            } else {
                PendingKind::Transfer
            };
            group.pending = Some(Box::new(Pending { kind, ..pending }));
        });
        cx.changed = true;
        cx.dirty.insert(id);
        match (phase, mode) {
            // Settling ends the tenure if there is a successor.
            (Phase::Preparing, TransferMode::Handover)
                if self.has(Rule::TransferAwaitsSuccessor) => {}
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
        Self::done()
    }

    pub(crate) fn abort_transfer(&mut self, cx: &mut Context<'_>, name: &GroupName) -> Outcome {
        let id = self.find_group(name)?;
        self.check_settled(id)?;
        let group = self.by_id(id);
        if group.pending.is_none() || !matches!(group.phase, Phase::Active | Phase::Draining) {
            let needed = Message::NoHandover.into();
            return Err(Rejection::WrongPhase {
                group: name.clone(),
                phase: group.phase,
                needed,
            });
        }
        self.keep_holder(cx, id);
        Self::done()
    }

    /// Calls off a handover, even if the holder wanted to leave.
    fn keep_holder(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.by_id(id);
        if let Some(holder) = group.holder().filter(|_| group.holder_withdraws()) {
            self.edit(id, |group| {
                group
                    .contenders
                    .get_mut(&holder)
                    .expect("a holder stands")
                    .withdrawing = false;
            });
        }
        self.call_off(cx, id);
    }

    /// Calls off a pending transfer away from `node`, unless it names a successor.
    pub(crate) fn call_off_transfer(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        let is_meant = |it: &Pending| {
            it.kind == PendingKind::Transfer && it.to.is_none() && it.from.as_ref() == Some(node)
        };
        if self.by_id(id).pending.as_deref().is_some_and(is_meant) {
            self.call_off(cx, id);
        }
    }

    /// Keeps a node that was about to leave a shard.
    pub(crate) fn keep_contender(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        let Some((session, withdraws)) = self.standing_for(id, node) else {
            return;
        };
        if self.by_id(id).holder() == Some(session.id) {
            self.keep_holder(cx, id);
        } else if withdraws {
            self.edit(id, |group| {
                let contender = group.contenders.get_mut(&session.id);
                contender.expect("it was found above").withdrawing = false;
            });
            cx.dirty.insert(id);
            if self.by_id(id).phase == Phase::Polling
                && self.may_take_part(session.id, &self.by_id(id).key.name)
            {
                self.join_poll(cx, id, session.id);
            }
        }
    }

    pub(crate) fn admit_node(
        &mut self,
        cx: &mut Context<'_>,
        name: &NodeName,
        admission: NodeAdmission,
    ) -> Outcome {
        let Some(node) = self.node(name) else {
            return Err(Rejection::UnknownNode { node: name.clone() });
        };
        let before = node.admission;
        let session = node.session;
        if before != admission {
            self.set_admission(name, admission);
            cx.emit(Event::NodeChanged { node: name.clone() });
        }
        let Some(session) = session else {
            return if admission == NodeAdmission::Draining {
                Ok(moving(0))
            } else {
                Self::done()
            };
        };
        let seat = self
            .groups
            .derived
            .seats
            .get(&session)
            .cloned()
            .unwrap_or_default();
        // Groups that it was to succeed in choose another successor.
        cx.dirty.extend(seat.aside.iter());
        if admission == NodeAdmission::Draining {
            let moves = seat
                .held
                .iter()
                .filter(|id| self.drain_one(cx, *id, name))
                .count();
            return Ok(moving(moves as u32));
        }
        if before == NodeAdmission::Draining {
            let drains = |group: &Group| {
                group
                    .pending
                    .as_ref()
                    .is_some_and(|p| p.kind == PendingKind::NodeDrain)
            };
            for id in seat.held.iter() {
                if drains(self.by_id(id))
                    && matches!(self.by_id(id).phase, Phase::Active | Phase::Draining)
                {
                    self.call_off(cx, id);
                } else if drains(self.by_id(id)) {
                    self.edit(id, |group| group.pending = None);
                }
            }
        }
        if admission == NodeAdmission::Open && before != admission {
            self.reconsider_node(cx, name);
        }
        Self::done()
    }

    /// Requests a group's handover again if this node holds it and is being drained.
    pub(crate) fn resume_drain(&mut self, cx: &mut Context<'_>, id: GroupId, name: &NodeName) {
        let draining = self
            .node(name)
            .filter(|it| it.admission == NodeAdmission::Draining);
        let session = draining.and_then(|it| it.session);
        if session.is_some() && session == self.by_id(id).holder() {
            self.drain_one(cx, id, name);
        }
    }

    /// Moves a group on from a closed node that was elected for its data, or as a last resort.
    pub(super) fn hand_back(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let tenure = self.by_id(id).tenure.as_ref();
        let is_for_data = tenure.is_some_and(|it| it.won_by == Some(Criterion::Position));
        let Some(node) = tenure.and_then(|it| self.node(it.node.as_ref()?)) else {
            return;
        };
        let (name, admission) = (node.spec.name.clone(), node.admission);
        if self.has(Rule::ClosedNodeHandsBack)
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
        let now = self.cluster_time;
        let group = self.by_id(id);
        if group.phase == Phase::Revoking || group.has_requested_handover() {
            return false;
        }
        self.edit(id, |group| {
            let from = Some(name.clone());
            group.pending = Some(Box::new(Pending {
                kind: PendingKind::NodeDrain,
                to: None,
                from,
                since: now,
                not_before: now,
            }));
        });
        cx.changed = true;
        cx.dirty.insert(id);
        true
    }

    pub(crate) fn rebalance_command(
        &mut self,
        cx: &mut Context<'_>,
        prefix: &str,
        moves_max: u32,
    ) -> Outcome {
        let moves = self.rebalance(cx, prefix, moves_max.min(BATCH_MAX as u32));
        Ok(moving(moves))
    }
}

fn moving(moves: u32) -> Reply {
    Reply::Moving {
        revision: Revision::ZERO,
        moves,
    }
}
