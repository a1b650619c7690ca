//! The freshest policy's poll: contenders fence out the old token, then report their positions
//! under the new tenure number (protocol, section 4).

use quorate_types::{
    Cause, DataPosition, DirectiveKind, ElectionPolicy, FencingToken, Phase, Position, SessionId,
};

use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::elect::{Bid, best};
use crate::groups::group::{Criterion, Group, GroupBody};
use crate::groups::lifecycle::activate;
use crate::groups::rare::RareMap;
use crate::level::Rule;
use crate::state::State;

impl State {
    /// Begins a tenure and asks all live contenders for their positions.
    pub(super) fn start_poll(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.by_id(id);
        let can_answer = |session: SessionId| self.may_take_part(session, &group.key.name);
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
        if self.has(Rule::CountedPolls) {
            let memory = self.poll_memory_mut(id);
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
        let now = self.cluster_time;
        let (tenure, key) = self.tenure_of(id);
        let deadline_ms = tenure
            .deadline
            .expect("a poll has a deadline")
            .ms_since(now);
        let kind = DirectiveKind::Poll {
            token: tenure.token,
            deadline_ms,
        };
        self.direct(cx, session, &key, kind);
    }

    /// Asks a contender that joined during the poll.
    pub(super) fn join_poll(&mut self, cx: &mut Context<'_>, id: GroupId, session: SessionId) {
        let is_new = self.edit(id, |group| {
            let tenure = group.tenure_mut().expect("a polled group has a tenure");
            let is_new = !tenure.asked.contains_key(&session);
            if is_new {
                tenure.asked.insert(session, None);
            }
            is_new
        });
        if is_new {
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
        let (tenure, key) = self.tenure_of(id);
        if !tenure.asked.contains_key(&session) {
            return;
        }
        let is_last = tenure.asked.len() == 1;
        if self.has(Rule::CountedPolls) {
            self.note_poll_changed(id);
        }
        if is_last {
            return self.end_tenure(cx, id, Cause::Failed, None);
        }
        self.edit(id, |group| {
            group
                .tenure_mut()
                .expect("a polled group has a tenure")
                .asked
                .remove(&session);
        });
        self.direct(cx, session, &key, DirectiveKind::Ended { cause });
        cx.dirty.insert(id);
    }

    /// Elects if enough contenders have answered. If not, starts another round at the deadline.
    pub(super) fn settle_poll(&mut self, cx: &mut Context<'_>, id: GroupId, at_deadline: bool) {
        let group = self.by_id(id);
        let elected = match self.has(Rule::CountedPolls) {
            true => self.decide_poll(group, at_deadline).ok(),
            false => self.decide_poll_at_level2(group, at_deadline),
        };
        match elected {
            Some((bid, criterion)) => {
                self.note_silent(id, at_deadline);
                self.elect_polled(cx, id, &bid, criterion, false);
            }
            None if at_deadline => {
                if self.has(Rule::CountedPolls) {
                    self.poll_memory_mut(id).repeats = true;
                }
                self.end_tenure(cx, id, Cause::Overdue, None);
            }
            None => {}
        }
    }

    fn note_silent(&mut self, id: GroupId, at_deadline: bool) {
        let asked = self.tenure_of(id).0.asked.iter();
        let silent = asked.filter(|(_, answer)| at_deadline && answer.is_none());
        let silent = silent.map(|(session, _)| *session).collect();
        if self.has(Rule::CountedPolls) {
            self.poll_memory_mut(id).silent = silent;
        }
    }

    /// Frozen: any contender's answer counts.
    fn decide_poll_at_level2(&self, group: &Group, at_deadline: bool) -> Option<(Bid, Criterion)> {
        let tenure = group.tenure.as_ref()?;
        let answers = tenure.asked.values().flatten().count();
        let enough = match group.spec.policy {
            ElectionPolicy::Freshest {
                answers_min: Some(answers_min),
            } => answers >= answers_min as usize,
            // If the policy was changed meanwhile, requiring all answers is safe.
            ElectionPolicy::Freshest { answers_min: None } | ElectionPolicy::Priority => {
                answers == tenure.asked.len()
            }
        };
        // After a release at a known position a silent contender holds no acknowledged data beyond
        // it, so it is not waited for beyond the deadline
        // (docs/internals/groups.md#who-must-answer-a-poll). The number of answers that a policy
        // names is always required.
        let is_skipping = at_deadline
            && group.has_complete_release()
            && matches!(
                group.spec.policy,
                ElectionPolicy::Freshest { answers_min: None } | ElectionPolicy::Priority
            );
        let reached = |session| {
            let answer = tenure.asked.get(&session).copied().flatten();
            let offset = answer.filter(|at| Some(*at) >= group.required)?.0;
            let token = FencingToken::ZERO;
            Some(DataPosition { token, offset })
        };
        (enough || is_skipping)
            .then(|| self.freshest(group, group.has_complete_release(), reached))?
    }

    /// Ends a poll with its winner. `is_loss`: an operator accepted that it may lack writes.
    pub(super) fn elect_polled(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        bid: &Bid,
        criterion: Criterion,
        is_loss: bool,
    ) {
        let has_data = self
            .tenure_of(id)
            .0
            .asked
            .values()
            .flatten()
            .any(|at| at.0 > 0);
        if self.has(Rule::CountedPolls) && has_data {
            self.poll_memory_mut(id).has_seen_data = true;
        }
        if self.poll_memory(id).is_some() {
            let memory = self.poll_memory_mut(id);
            let heir = memory.heir.take();
            let mut answers = std::mem::take(&mut memory.answers).into_iter();
            if heir.is_some() {
                self.back_off_if_returned(id, &bid.node);
            }
            if let Some((_, answer)) = answers.find(|(by, _)| *by == bid.session) {
                self.on_poll_won(cx, id, &bid.node, answer, is_loss);
            }
        }
        if self.has_replica_set(id) && self.by_id(id).required.is_some() {
            self.edit(id, |group| group.required = None);
        }
        self.pause_handover_from(id, &bid.node);
        let group = self.by_id(id);
        let (tenure, key) = self.tenure_of(id);
        let others: Vec<_> = tenure
            .asked
            .keys()
            .copied()
            .filter(|session| *session != bid.session)
            .collect();
        let deadline = self.cluster_time.plus_ms(group.spec.prepare_deadline_ms);
        let prepares = group.spec.readiness;
        let configuration = group
            .contenders
            .get(&bid.session)
            .expect("a bidder stands")
            .configuration
            .clone();
        self.edit(id, |group| {
            let tenure = group.tenure_mut().expect("a polled group has a tenure");
            tenure.configuration = configuration;
            tenure.won_by = Some(criterion);
        });
        let elect = |group: &mut GroupBody| {
            let tenure = group.tenure_mut().expect("a polled group has a tenure");
            tenure.holder = Some(bid.session);
            tenure.node = Some(bid.node.clone());
            tenure.asked = RareMap::new();
            tenure.deadline = Some(deadline);
        };
        if prepares {
            self.transition(cx, id, Phase::Preparing, Cause::Polled, elect);
            self.direct_prepare(cx, id);
        } else {
            let now = self.cluster_time;
            self.transition(cx, id, Phase::Active, Cause::Polled, |group| {
                elect(group);
                activate(group, now);
            });
            self.direct_activate(cx, id);
        }
        for session in others {
            self.direct(
                cx,
                session,
                &key,
                DirectiveKind::Ended {
                    cause: Cause::Polled,
                },
            );
        }
    }

    /// The freshest open contender. `reached` gives the positions of those that may win.
    /// `is_complete`: the last tenure was released at a position that they all have reached.
    pub(super) fn freshest(
        &self,
        group: &Group,
        is_complete: bool,
        reached: impl Fn(SessionId) -> Option<DataPosition>,
    ) -> Option<(Bid, Criterion)> {
        let asked = &group.tenure.as_ref()?.asked;
        let position = |bid: &Bid| reached(bid.session);
        let reaches = |bid: &Bid| position(bid).is_some();
        let mut bids = self.bids(group, group.spec.readiness, None);
        bids.retain(reaches);
        // The old holder is a last resort only after a release at a known position: a contender
        // that has reached it lacks nothing. After any other end the old holder may have
        // acknowledged data that nobody else has.
        let pool: Vec<_> = if is_complete && bids.iter().any(|bid| !bid.last) {
            bids.into_iter().filter(|bid| !bid.last).collect()
        } else {
            // A node that is to hand over must lose ties, or it would be asked again for ever.
            let leaving = group.pending.as_ref().and_then(|it| it.from.as_ref());
            let leaving = leaving.filter(|_| self.has(Rule::LeavingNodeLosesTies));
            for bid in &mut bids {
                bid.last &= Some(&bid.node) == leaving;
            }
            bids
        };
        // An ordered transfer may name any contender that has reached the released position, if no
        // data go beyond it.
        let named = pool
            .iter()
            .find(|bid| is_complete && bid.is_ordered())
            .cloned();
        if let Some(named) = named {
            return Some((named, Criterion::Ordered));
        }
        // Positions count before limits and cool-downs (protocol, section 4): a contender whose
        // node is merely full leads if it has data that nobody else has. After a release at a known
        // position, no such data exist.
        let beyond: Vec<_> = if is_complete {
            Vec::new()
        } else {
            let answered = asked.keys().filter_map(|session| {
                let contender = group.contenders.get(session)?;
                self.bid_beyond_limits(group, *session, contender)
            });
            answered.filter(reaches).collect()
        };
        let highest = pool.iter().chain(&beyond).filter_map(&position).max()?;
        let count = pool.len().max(beyond.len());
        let is_fresh = |bid: &Bid| position(bid) == Some(highest);
        let source = if pool.iter().any(is_fresh) {
            pool
        } else {
            beyond
        };
        let fresh: Vec<_> = source.into_iter().filter(is_fresh).collect();
        let is_alone = fresh.len() == 1 && count > 1;
        best(fresh, &group.key.name).map(|(bid, criterion)| {
            (
                bid,
                if is_alone {
                    Criterion::Position
                } else {
                    criterion
                },
            )
        })
    }
}
