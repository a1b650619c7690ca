//! The freshest policy's poll: contenders fence out the old token, then report their positions
//! under the new tenure number (protocol, section 4).

use std::sync::Arc;

use quorate_types::{Cause, DirectiveKind, Phase, Position, SessionId};

use crate::context::Context;
use crate::groups::elect::Bid;
use crate::groups::group::{Criterion, GroupBody};
use crate::groups::lifecycle::activate;
use crate::groups::rare::RareMap;
use crate::groups::shard_facts::GroupNotice;
use crate::groups::{GroupId, GroupWriter, level2};
use crate::level::Rule;

impl GroupWriter<'_> {
    /// Begins a tenure and asks all live contenders for their positions.
    pub(super) fn start_poll(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        let can_answer = |session: SessionId| self.nodes().may_take_part(session, &group.key.name);
        let asked: RareMap<SessionId, Option<Position>> = group
            .contenders
            .iter()
            .filter(|(session, contender)| !contender.withdrawing && can_answer(**session))
            .map(|(session, _)| (*session, None))
            .collect();
        assert!(
            !asked.is_empty(),
            "{:?} is polled without contenders",
            group.key
        );
        if self.now.has(Rule::CountedPolls) {
            let memory = self.groups.poll_memory_mut(id);
            memory.answers.clear();
            if !std::mem::take(&mut memory.repeats) {
                self.note_poll_changed(id);
            }
        }
        self.grant(cx, id, Phase::Polling, None, asked.clone());
        for session in asked.keys() {
            self.direct_poll(cx, id, *session);
        }
    }

    fn direct_poll(&mut self, cx: &mut Context<'_>, id: GroupId, session: SessionId) {
        let (tenure, key) = self.groups.tenure_of(id);
        let deadline = tenure.deadline.expect("a poll has a deadline");
        let kind = DirectiveKind::Poll {
            token: tenure.token,
            deadline_ms: deadline.ms_since(self.now.time),
        };
        self.direct(cx, session, &key, kind);
    }

    /// Asks a contender that joined during the poll.
    pub(super) fn join_poll(&mut self, cx: &mut Context<'_>, id: GroupId, session: SessionId) {
        if !self.groups.by_id(id).has_asked(session) {
            self.edit_tenure(id, |tenure| tenure.asked.insert(session, None));
            self.direct_poll(cx, id, session);
        }
    }

    /// Removes a contender from the poll. The poll ends with the last one.
    pub(super) fn leave_poll(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        session: SessionId,
        cause: Cause,
    ) {
        let (tenure, key) = self.groups.tenure_of(id);
        if !tenure.asked.contains_key(&session) {
            return;
        }
        let is_last = tenure.asked.len() == 1;
        if self.now.has(Rule::CountedPolls) {
            self.note_poll_changed(id);
        }
        if is_last {
            return self.end_tenure(cx, id, Cause::Failed, None);
        }
        self.edit_tenure(id, |tenure| tenure.asked.remove(&session));
        self.direct(cx, session, &key, DirectiveKind::Ended { cause });
        cx.dirty.insert(id);
    }

    /// Elects if enough contenders have answered. If not, starts another round at the deadline.
    pub(super) fn settle_poll(&mut self, cx: &mut Context<'_>, id: GroupId, at_deadline: bool) {
        let group = self.groups.by_id(id);
        let elected = if self.now.has(Rule::CountedPolls) {
            self.reader().poll(group, at_deadline).decide().ok()
        } else {
            level2::decide_poll(&self.reader().contest(group), at_deadline)
        };
        match elected {
            Some((bid, criterion)) => {
                self.note_silent(id, at_deadline);
                self.elect_polled(cx, id, &bid, criterion, false);
            }
            None if let Some(bid) = self.reader().recovers_by(group) => self.recover(cx, id, &bid),
            None if at_deadline => {
                if self.now.has(Rule::CountedPolls) {
                    self.groups.poll_memory_mut(id).repeats = true;
                }
                self.end_tenure(cx, id, Cause::Overdue, None);
            }
            None => {}
        }
    }

    fn note_silent(&mut self, id: GroupId, at_deadline: bool) {
        let asked = self.groups.tenure_of(id).0.asked.iter();
        let silent = asked.filter(|(_, answer)| at_deadline && answer.is_none());
        // Its health holds handovers back for as long as is needed.
        let excused = self.reader().failing_last_holder(self.groups.by_id(id));
        let excused = excused.and_then(|node| self.sessions.session_of(node));
        let silent = silent.map(|(session, _)| *session);
        let silent = silent.filter(|session| Some(*session) != excused).collect();
        if self.now.has(Rule::CountedPolls) {
            self.groups.poll_memory_mut(id).silent = silent;
        }
    }

    /// Ends a poll with its winner. `is_loss`: it may lack acknowledged writes.
    pub(super) fn elect_polled(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        bid: &Bid,
        criterion: Criterion,
        is_loss: bool,
    ) {
        let (tenure, _) = self.groups.tenure_of(id);
        let has_data = tenure.asked.values().flatten().any(|at| at.0 > 0);
        if self.now.has(Rule::CountedPolls) && has_data {
            self.groups.poll_memory_mut(id).has_seen_data = true;
        }
        if self.groups.poll_memory(id).is_some() {
            let memory = self.groups.poll_memory_mut(id);
            let heir = memory.heir.take();
            let mut answers = std::mem::take(&mut memory.answers).into_iter();
            if heir.is_some() {
                self.back_off_if_returned(id, &bid.node);
            }
            if let Some((_, answer)) = answers.find(|(by, _)| *by == bid.session)
                && self.shards.has_replica_set(id)
            {
                let notice = GroupNotice::PollWon {
                    node: bid.node.clone(),
                    answer,
                    is_loss,
                };
                cx.notices.push((id, notice));
            }
        }
        if self.shards.has_replica_set(id) && self.groups.by_id(id).required.is_some() {
            self.edit(id, |group| group.required = None);
        }
        self.pause_handover_from(id, &bid.node);
        let group = self.groups.by_id(id);
        let (tenure, key) = self.groups.tenure_of(id);
        let mut others: Vec<_> = tenure.asked.keys().copied().collect();
        others.retain(|session| *session != bid.session);
        let deadline = self.now.time.plus_ms(group.spec.prepare_deadline_ms);
        let prepares = group.spec.readiness;
        let configuration = Arc::clone(&group.contenders[&bid.session].configuration);
        let elect = |group: &mut GroupBody| {
            let tenure = group.tenure_mut().expect("a polled group has a tenure");
            tenure.configuration = configuration;
            tenure.won_by = Some(criterion);
            tenure.holder = Some(bid.session);
            tenure.node = Some(bid.node.clone());
            tenure.asked = RareMap::new();
            tenure.deadline = Some(deadline);
        };
        if prepares {
            self.transition(cx, id, Phase::Preparing, Cause::Polled, elect);
            self.direct_prepare(cx, id);
        } else {
            let now = self.now.time;
            self.transition(cx, id, Phase::Active, Cause::Polled, |group| {
                elect(group);
                activate(group, now);
            });
            self.direct_activate(cx, id);
        }
        let cause = Cause::Polled;
        for session in others {
            self.direct(cx, session, &key, DirectiveKind::Ended { cause });
        }
    }
}
