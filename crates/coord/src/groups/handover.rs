//! Handovers: draining, calling off, and electing the successor on the release. `succession`
//! chooses that successor.

use quorate_types::{Cause, DirectiveKind, GroupSpec, NodeAdmission, NodeName, Phase};

use crate::context::Context;
use crate::groups::elect::Bid;
use crate::groups::eligibility::Purpose;
use crate::groups::group::{Criterion, Group, Pending, PendingKind, Successor};
use crate::groups::{GroupId, GroupReader, GroupWriter};
use crate::level::Rule;

/// Which pending changes of leader survive a handover that was called off.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Retry {
    /// None.
    Never,
    /// A node's drain and a withdrawal. They are tried again after a pause.
    Later,
    /// These and an ordered transfer, after a moment: another successor is there.
    Soon,
    /// These and an ordered transfer, tried again as soon as there is a possible successor.
    WhenPossible,
}

/// Shortest pause before a failed handover is tried again, in milliseconds.
const RETRY_MS_MIN: u64 = 1_000;

/// Longest pause after a voluntary handover that ended with the same leader, in milliseconds.
const BACKOFF_MS_MAX: u64 = 600_000;

fn retry_pause_ms(spec: &GroupSpec) -> u64 {
    spec.handover_deadline_ms.max(RETRY_MS_MIN)
}

impl GroupReader<'_> {
    /// Whether a handover waits for a healthy successor.
    #[must_use]
    pub fn awaits_healthy_successor(&self, group: &Group) -> bool {
        let contest = self.contest(group);
        contest.choose_successor().is_none() && !contest.followers().is_empty()
    }

    /// Whether only a poll can tell that the successor lacks nothing. Its `Ready` may be older than
    /// the last writes of a holder that named no position.
    fn needs_poll_after_release(&self, group: &Group) -> bool {
        self.shards.has_replica_set(group.id)
            || self.now.has(Rule::CountedPolls)
                && group.is_freshest()
                && !group.has_complete_release()
    }

    /// The best contender whose priority is above the holder's, if a handover to it can succeed.
    pub(crate) fn outranking(&self, group: &Group) -> Option<Bid> {
        if !group.is_outranked() || self.poll_would_wait(group) {
            return None;
        }
        self.contest(group).outranking()
    }
}

impl GroupWriter<'_> {
    /// Settles an active group: replaces a sick holder, or looks for another reason to hand over.
    pub(super) fn settle_active(&mut self, cx: &mut Context<'_>, id: GroupId) {
        self.note_holder_health(id);
        if !self.replace_sick_holder(cx, id) {
            self.settle_pending(cx, id);
            self.watch_sick_holder(id);
        }
    }

    /// Starts an active group's pending handover, or records who outranks the holder.
    fn settle_pending(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let now = self.now.time;
        let group = self.groups.by_id(id);
        let Some(pending) = &group.pending else {
            return self.settle_outranked(id);
        };
        // Reopening a node calls off only the handovers of groups that it holds at that moment.
        // If a poll has elected it since, that handover is still pending.
        let is_open = |node| self.sessions.has_admission(node, NodeAdmission::Open);
        if self.now.has(Rule::ReopeningEndsDrain)
            && pending.kind == PendingKind::NodeDrain
            && group.pending_from().is_some_and(is_open)
        {
            return self.call_off(cx, id);
        }
        if pending.not_before > now {
            return self.set_wake(id, Some(pending.not_before));
        }
        if !group.holder_withdraws() && self.reader().poll_would_wait(group) {
            // Check on a timer: health, steps, contenders and time can each end this wait.
            return self.set_wake(id, Some(now.plus_ms(RETRY_MS_MIN)));
        }
        let kind = pending.kind;
        let contest = self.reader().contest(group);
        match contest.choose_successor() {
            Some(bid) => self.start_drain(cx, id, Some(&bid), kind),
            // A holder that withdrew stops even without a successor; others keep leading.
            None if group.holder_withdraws() => self.start_drain(cx, id, None, kind),
            None => {
                let again = (!contest.followers().is_empty()).then(|| now.plus_ms(RETRY_MS_MIN));
                let wake = contest.cooldown_end().into_iter().chain(again).min();
                self.set_wake(id, wake);
            }
        }
    }

    fn settle_outranked(&mut self, id: GroupId) {
        let group = self.groups.by_id(id);
        if !group.is_outranked() {
            return self.set_wake(id, None);
        }
        let now = self.now.time;
        if self.reader().outranking(group).is_none() {
            let wake = self.reader().contest(group).cooldown_end();
            self.set_wake(id, wake);
        } else if group.calm_until > now {
            self.set_wake(id, Some(group.calm_until));
        } else if !group.preempting {
            self.edit(id, |group| {
                group.wake = None;
                group.preempting = true;
            });
        }
    }

    pub(super) fn start_drain(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        successor: Option<&Bid>,
        kind: PendingKind,
    ) {
        let now = self.now.time;
        let (tenure, key) = self.groups.tenure_of(id);
        let holder = tenure.holder.expect("an active tenure has a holder");
        let pending = Pending::new(kind, tenure.node.clone(), now);
        let deadline_ms = self.roles.handover_deadline_ms(&self.groups.by_id(id).spec);
        self.transition(cx, id, Phase::Draining, kind.cause(), |group| {
            group.pending.get_or_insert(Box::new(pending));
            let tenure = group.tenure_mut().expect("an active group has a tenure");
            tenure.deadline = Some(now.plus_ms(deadline_ms));
            tenure.successor = successor.map(|bid| Box::new(bid.to_successor()));
        });
        let kind = DirectiveKind::Drain {
            deadline_ms,
            successor: successor.map(|bid| bid.node.clone()),
        };
        self.direct(cx, holder, &key, kind);
        if let Some(bid) = successor {
            self.direct(cx, bid.session, &key, DirectiveKind::CatchUp);
        }
    }

    /// Settles a draining group: replaces a successor that can no longer follow.
    pub(super) fn settle_draining(&mut self, cx: &mut Context<'_>, id: GroupId) {
        self.note_holder_health(id);
        let group = self.groups.by_id(id);
        let (tenure, key) = self.groups.tenure_of(id);
        let before = tenure.successor.as_ref().map(|s| s.session);
        let successor = before.and_then(|session| self.reader().contender(group, session));
        if successor.is_some_and(|facts| facts.may(Purpose::Stand)) {
            return;
        }
        match self.reader().contest(group).choose_successor() {
            Some(bid) => {
                self.replace_successor(cx, id, Some(bid.to_successor()));
                self.direct(cx, bid.session, &key, DirectiveKind::CatchUp);
            }
            None if group.holder_withdraws() => self.replace_successor(cx, id, None),
            None => self.stop_drain(cx, id, Cause::Aborted, Retry::WhenPossible),
        }
    }

    /// Replaces the successor, and tells the old one.
    pub(super) fn replace_successor(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        next: Option<Successor>,
    ) {
        let (_, key) = self.groups.tenure_of(id);
        let before = self.edit_tenure(id, |tenure| {
            std::mem::replace(&mut tenure.successor, next.map(Box::new))
        });
        if let Some(before) = before {
            self.direct(cx, before.session, &key, DirectiveKind::StandBy);
        }
    }

    /// Calls off a handover that was declined or is overdue.
    pub(super) fn fail_handover(&mut self, cx: &mut Context<'_>, id: GroupId, cause: Cause) {
        self.note_failed_successor(id);
        let group = self.groups.by_id(id);
        // A replica set's leader declines only for its successor. Others may just be busy.
        let has_another = self.now.has(Rule::FailedSuccessorsWait)
            && self.shards.has_replica_set(id)
            && group.pending_to().is_none()
            && self.reader().contest(group).has_untried_successor();
        let retry = match has_another {
            true => Retry::Soon,
            false => Retry::Later,
        };
        self.stop_drain(cx, id, cause, retry);
    }

    /// Calls off a handover: the holder keeps leading under the same tenure.
    pub(super) fn stop_drain(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        cause: Cause,
        retry: Retry,
    ) {
        let now = self.now.time;
        let (tenure, key) = self.groups.tenure_of(id);
        let holder = tenure.holder.expect("a draining tenure has a holder");
        let successor = tenure.successor.as_ref().map(|s| s.session);
        let was_spread = self.groups.by_id(id).is_pending(PendingKind::Spread);
        // It would be ordered again at once.
        let merges = self.shards.merges(id);
        // On a draining node the transfer also serves as the drain's handover, so it is kept.
        let is_draining = |node| self.sessions.has_admission(node, NodeAdmission::Draining);
        let is_drained =
            self.now.has(Rule::DrainKeepsTransfer) && tenure.node.as_ref().is_some_and(is_draining);
        self.transition(cx, id, Phase::Active, cause, |group| {
            let pause = retry_pause_ms(&group.spec);
            // No voluntary handover right after a failed attempt, or leadership would oscillate.
            let calm = now.plus_ms(group.spec.minimum_tenure_ms.max(pause));
            group.calm_until = group.calm_until.max(calm);
            let tenure = group.tenure_mut().expect("a draining group has a tenure");
            tenure.deadline = None;
            tenure.successor = None;
            let is_kept = |kind| match kind {
                PendingKind::NodeDrain | PendingKind::Withdrawal => retry != Retry::Never,
                PendingKind::Transfer => match retry {
                    Retry::Never => false,
                    Retry::Later => merges || is_drained,
                    Retry::Soon | Retry::WhenPossible => true,
                },
                PendingKind::Spread | PendingKind::Unhealthy => false,
            };
            let pause = match retry {
                Retry::WhenPossible => 0,
                Retry::Soon => RETRY_MS_MIN,
                Retry::Never | Retry::Later => pause,
            };
            match &mut group.pending {
                Some(pending) if is_kept(pending.kind) => pending.not_before = now.plus_ms(pause),
                pending => *pending = None,
            }
        });
        self.direct(cx, holder, &key, DirectiveKind::Continue);
        if let Some(successor) = successor {
            self.direct(cx, successor, &key, DirectiveKind::StandBy);
        }
        if was_spread {
            self.groups.balance.trigger();
        }
        cx.dirty.insert(id);
    }

    /// Lets a poll's winner lead for a while before it is asked to hand over again. The others lack
    /// its data, and can only catch up meanwhile.
    pub(super) fn pause_handover_from(&mut self, id: GroupId, winner: &NodeName) {
        let group = self.groups.by_id(id);
        let until = self.now.time.plus_ms(retry_pause_ms(&group.spec));
        if self.now.has(Rule::PollWinnerKeepsLead) && group.pending_from() == Some(winner) {
            self.edit(id, |group| {
                let pending = group.pending.as_mut().expect("it names the winner");
                pending.not_before = until;
            });
        }
    }

    /// Delays voluntary handovers if one has ended with its own holder, since the successor lacked
    /// data. Each attempt costs a tenure, so the next waits twice as long as the last one lasted.
    pub(super) fn back_off_if_returned(&mut self, id: GroupId, winner: &NodeName) {
        let group = self.groups.by_id(id);
        // The planner hands a replica set only to members that are in sync.
        if group.holder_last.as_ref() != Some(winner) || self.shards.has_replica_set(id) {
            return;
        }
        let lengths = group.history.iter();
        let mut lengths =
            lengths.filter_map(|past| Some(past.ended_at.ms_since(past.activated_at?)));
        let doubled = lengths.next_back().unwrap_or(0).saturating_mul(2);
        let pause = doubled.max(retry_pause_ms(&group.spec));
        let until = self.now.time.plus_ms(pause.min(BACKOFF_MS_MAX));
        self.edit(id, |group| group.calm_until = group.calm_until.max(until));
    }

    /// Elects the successor after the release. False if it cannot lead, or must be polled.
    pub(super) fn grant_heir(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        heir: &Successor,
    ) -> bool {
        let group = self.groups.by_id(id);
        if !group.contenders.contains_key(&heir.session) {
            return false;
        }
        if self.reader().needs_poll_after_release(group) {
            self.groups.poll_memory_mut(id).heir = Some(heir.node.clone());
            return false;
        }
        let is_ready = heir
            .ready
            .is_some_and(|at| group.required.is_none_or(|required| at >= required));
        if group.is_freshest() && group.required.is_none() && !is_ready {
            return false; // The position that it must reach is unknown: poll.
        }
        // A shard's successor that has named a position must reach the released one, whatever the
        // policy.
        let has_position = self.now.has(Rule::ShardSuccessorCatchesUp)
            && self.shards.is_shard(id)
            && heir.ready.is_some();
        let prepares = !is_ready && (group.is_prepared_for() || has_position);
        let contest = self.reader().contest(group);
        let Some(bid) = contest.bid(heir.session, Purpose::Lead { prepares }) else {
            return false;
        };
        let (bid, criterion, prepares) = match contest.returning_holder(&bid) {
            // A successor that must reach a position proves that it has the data.
            None if !has_position && contest.has_healthier_than(&bid) => return false,
            None => (bid, Criterion::Succession, prepares),
            Some(_) if contest.is_polled() => return false,
            Some(back) => (back, Criterion::Only, group.spec.readiness),
        };
        self.grant_to(cx, id, &(bid, criterion), prepares);
        true
    }
}
