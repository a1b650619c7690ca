//! Contenders' reports about tenures: polled, ready, failed, released, declined.

use crate::command::validate;
use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::group::Group;
use crate::groups::handover::Retry;
use crate::groups::lifecycle::strike;
use crate::reply::{Outcome, Rejection};
use crate::state::State;
use quorate_text::{Message, Quantity};
use quorate_types::{Cause, Phase, PollAnswer, Position, Report, SessionKey, TenureId};

fn wrong_phase(group: &Group, needed: Message) -> Rejection {
    Rejection::WrongPhase {
        group: group.key.name.clone(),
        phase: group.phase,
        needed: needed.into(),
    }
}

impl State {
    /// Applies reports, even those of a revoked session: its release ends the wait early.
    pub(crate) fn report(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        reports: &[(TenureId, Report)],
    ) -> Outcome {
        if self.live(key).is_none() {
            return Err(Rejection::UnknownSession { session: key.id });
        }
        validate::batch(Quantity::Reports, reports.len())?;
        let mut refused = Vec::new();
        for (at, (tenure, report)) in reports.iter().enumerate() {
            if let Err(rejection) = self.report_one(cx, key, tenure, *report) {
                refused.push((at as u32, rejection));
            }
        }
        Self::batch_outcome(refused)
    }

    fn report_one(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        tenure: &TenureId,
        report: Report,
    ) -> Result<(), Rejection> {
        let name = &tenure.group;
        let id = self.groups.derived.names.get(name).copied();
        let id = id.ok_or_else(|| Rejection::UnknownGroup {
            group: name.clone(),
        })?;
        let group = self.by_id(id);
        if group.tenure_key().as_ref() != Some(tenure) {
            let current = group.tenure.as_ref().map(|t| t.number);
            return Err(Rejection::StaleTenure {
                tenure: tenure.clone(),
                current,
            });
        }
        let is_holder = group.holder() == Some(key.id);
        let is_successor = group.successor().is_some_and(|s| s.session == key.id);
        match report {
            Report::Polled { .. } if self.has_replica_set(id) => {
                Err(wrong_phase(group, Message::HostedWithSets))
            }
            Report::Polled { position } => self.report_polled(cx, id, key, position),
            Report::Ready { position } if is_holder => self.report_ready(cx, id, position),
            Report::Ready { position } if is_successor => {
                self.edit(id, |group| {
                    let tenure = group
                        .tenure_mut()
                        .expect("a successor has a tenure to succeed");
                    tenure
                        .successor
                        .as_mut()
                        .expect("the session is the successor")
                        .ready = Some(position);
                });
                Ok(())
            }
            Report::Ready { .. } => Err(wrong_phase(group, Message::CannotBeReady)),
            Report::Failed => self.report_failed(cx, id, key, is_holder, is_successor),
            // Applies even if the handover was called off: belief has ended (protocol, section 3).
            Report::Released { position } if is_holder => {
                // A released position has no token, so a deposed leader's longer tail would seem to
                // have reached it. A replica set knows the token, but a revocation must not wait for it.
                let has_tokens = self.poll_memory(id).is_some_and(|it| it.has_tokens);
                let is_floor =
                    !has_tokens || self.has_replica_set(id) && group.phase != Phase::Revoking;
                self.keep_needed_leader(cx, id);
                self.end_tenure(cx, id, Cause::Released, position.filter(|_| is_floor));
                Ok(())
            }
            Report::Released { .. } => Err(wrong_phase(group, Message::CannotRelease)),
            Report::Declined if is_holder && group.phase == Phase::Draining => {
                // The holder refused a transfer, so that is not tried again.
                self.stop_drain(cx, id, Cause::Aborted, Retry::Later);
                Ok(())
            }
            Report::Declined => Err(wrong_phase(group, Message::CannotDecline)),
        }
    }

    fn report_polled(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        key: SessionKey,
        position: Position,
    ) -> Result<(), Rejection> {
        let group = self.by_id(id);
        let is_asked = group
            .tenure
            .as_ref()
            .is_some_and(|t| t.asked.contains_key(&key.id));
        if !is_asked {
            return Err(wrong_phase(group, Message::NotPolled));
        }
        self.edit(id, |group| {
            let tenure = group.tenure_mut().expect("a polled group has a tenure");
            tenure.asked.insert(key.id, Some(position));
        });
        if self.poll_memory(id).is_some() {
            self.poll_memory_mut(id)
                .answers
                .retain(|(by, _)| *by != key.id);
        }
        cx.dirty.insert(id);
        Ok(())
    }

    /// Takes an answer with a token, or with the id of a copy. A stale one does nothing.
    pub(crate) fn answer_poll(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        tenure: &TenureId,
        answer: PollAnswer,
    ) {
        let group = self.group(&tenure.group);
        let group = group.filter(|it| it.tenure_key().as_ref() == Some(tenure));
        if let Some(id) = group.map(|it| it.id)
            && let Some(node) = self.live(key).and_then(|it| it.node.as_ref())
            && self.may_answer_for(id, node, answer.data)
            && (self.report_polled(cx, id, key, Position(answer.position.offset))).is_ok()
        {
            let memory = self.poll_memory_mut(id);
            memory.answers.push((key.id, answer));
            (memory.has_tokens, memory.has_seen_data) = (true, true);
        }
    }

    fn report_ready(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        position: Position,
    ) -> Result<(), Rejection> {
        let group = self.by_id(id);
        match group.phase {
            // The report was repeated after a reconnect.
            Phase::Active => Ok(()),
            Phase::Preparing => {
                if let Some(required) = group.required.filter(|required| position < *required) {
                    let node = group
                        .tenure
                        .as_ref()
                        .and_then(|t| t.node.clone())
                        .expect("a preparing tenure has a node");
                    let why = Message::BehindPredecessor {
                        position: position.0,
                        required: required.0,
                    }
                    .into();
                    return Err(Rejection::NotEligible {
                        group: group.key.name.clone(),
                        node,
                        why,
                    });
                }
                self.enter_active(cx, id, Cause::Ready);
                Ok(())
            }
            _ => Err(wrong_phase(group, Message::CannotBeReady)),
        }
    }

    fn report_failed(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        key: SessionKey,
        is_holder: bool,
        is_successor: bool,
    ) -> Result<(), Rejection> {
        let group = self.by_id(id);
        let is_asked = group
            .tenure
            .as_ref()
            .is_some_and(|t| t.asked.contains_key(&key.id));
        if is_holder && group.phase == Phase::Preparing {
            self.end_tenure(cx, id, Cause::Failed, None);
            return Ok(());
        }
        if !is_successor && !is_asked {
            return Err(wrong_phase(group, Message::CannotFail));
        }
        let now = self.cluster_time;
        let node = self
            .live(key)
            .and_then(|s| s.node.clone())
            .expect("a contender is a node");
        self.edit(id, |group| strike(group, &node, now, true));
        self.leave_aside(cx, id, key.id, Cause::Failed);
        Ok(())
    }
}
