//! Contenders' reports about tenures: polled, ready, failed, released, declined.

use quorate_text::Message;
use quorate_types::{
    Cause, DataPosition, Phase, PollAnswer, Position, Report, SessionKey, TenureId,
};

use crate::context::Context;
use crate::groups::commands::{not_eligible, wrong_phase};
use crate::groups::lifecycle::strike;
use crate::groups::{GroupId, GroupWriter};
use crate::level::Rule;
use crate::reply::Rejection;

impl GroupWriter<'_> {
    /// Applies a report, even one of a revoked session: its release ends the wait early.
    pub(crate) fn report(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        tenure: &TenureId,
        report: Report,
    ) -> Result<(), Rejection> {
        let id = self.groups.reported(tenure)?;
        self.follow_report(cx, id, key, report)?;
        if let Report::Polled { position }
        | Report::Ready { position }
        | Report::Released {
            position: Some(position),
        } = report
            && position > Position(0)
        {
            self.note_data(id);
        }
        Ok(())
    }

    fn follow_report(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        key: SessionKey,
        report: Report,
    ) -> Result<(), Rejection> {
        let group = self.groups.by_id(id);
        let is_holder = group.holder() == Some(key.id);
        let is_successor = group.successor().is_some_and(|s| s.session == key.id);
        match report {
            Report::Polled { .. } if self.shards.has_replica_set(id) => {
                Err(wrong_phase(group, Message::HostedWithSets))
            }
            Report::Polled { position } => self.report_polled(cx, id, key, position),
            Report::Ready { position } if is_holder => self.report_ready(cx, id, position),
            Report::Ready { position } if is_successor => {
                self.edit_tenure(id, |tenure| {
                    let successor = tenure.successor.as_mut();
                    successor.expect("the session is the successor").ready = Some(position);
                });
                Ok(())
            }
            Report::Ready { .. } => Err(wrong_phase(group, Message::CannotBeReady)),
            Report::Failed => self.report_failed(cx, id, key, is_holder, is_successor),
            // Applies even if the handover was called off: belief has ended (protocol, section 3).
            Report::Released { position } if is_holder => {
                // A released position has no token, so a deposed leader's longer tail would seem to
                // have reached it. A replica set knows the token, but a revocation must not wait for it.
                let memory = self.groups.poll_memory(id);
                let has_tokens = memory.is_some_and(|memory| memory.has_tokens);
                let is_floor = !has_tokens
                    || self.shards.has_replica_set(id) && group.phase != Phase::Revoking;

                self.end_tenure(cx, id, Cause::Released, position.filter(|_| is_floor));
                Ok(())
            }
            Report::Released { .. } => Err(wrong_phase(group, Message::CannotRelease)),
            Report::Declined if is_holder && group.phase == Phase::Draining => {
                self.fail_handover(cx, id, Cause::Aborted);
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
        let group = self.groups.by_id(id);
        if !group.has_asked(key.id) {
            return Err(wrong_phase(group, Message::NotPolled));
        }
        self.edit_tenure(id, |tenure| tenure.asked.insert(key.id, Some(position)));
        if self.groups.poll_memory(id).is_some() {
            let memory = self.groups.poll_memory_mut(id);
            memory.answers.retain(|(by, _)| *by != key.id);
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
        if let Ok(id) = self.groups.reported(tenure)
            && let Some(session) = self.sessions.live(key)
            && let Some(node) = &session.node
            && self.reader().may_answer_for(id, node, key.id, answer.data)
            && !self.reader().may_be_wiped_founder(id, key.id)
            && (self.report_polled(cx, id, key, Position(answer.position.offset))).is_ok()
        {
            let memory = self.groups.poll_memory_mut(id);
            memory.answers.push((key.id, answer));
            memory.has_tokens = true;
            memory.has_seen_data |= !self.now.has(Rule::EmptyAnswersCountByCopy);
            if answer.position > DataPosition::default() {
                self.note_data(id);
            }
        }
    }

    fn report_ready(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        position: Position,
    ) -> Result<(), Rejection> {
        let group = self.groups.by_id(id);
        match group.phase {
            // The report tells whether the group has writes, or was repeated after a reconnect.
            Phase::Active => {
                if position == Position(0) {
                    self.note_no_writes(id);
                }
                Ok(())
            }
            Phase::Preparing => {
                if let Some(required) = group.required.filter(|required| position < *required) {
                    let node = group.holder_node().expect("a preparing tenure has a node");
                    let why = Message::BehindPredecessor {
                        position: position.0,
                        required: required.0,
                    };
                    return Err(not_eligible(group, node, why));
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
        let group = self.groups.by_id(id);
        let is_asked = group.has_asked(key.id);
        if is_holder && group.phase == Phase::Preparing {
            self.end_tenure(cx, id, Cause::Failed, None);
            return Ok(());
        }
        if !is_successor && !is_asked {
            return Err(wrong_phase(group, Message::CannotFail));
        }
        let now = self.now.time;
        let node = self.sessions.live(key).and_then(|s| s.node.clone());
        let node = node.expect("a contender is a node");
        self.edit(id, |group| strike(group, &node, now, true));
        self.leave_aside(cx, id, key.id, Cause::Failed);
        Ok(())
    }
}
