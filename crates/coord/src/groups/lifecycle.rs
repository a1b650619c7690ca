//! The lifecycle of a tenure: the one function that changes a phase, the grant, the end, and
//! settling a group.
//!
//! Every change of phase goes through [`GroupWriter::transition`], which asserts that the contract's
//! table lists it (protocol, section 4). Groups that may need an election are settled once, after
//! the command has ended everything that it ends, so that no group is granted twice at one
//! revision.

use std::sync::Arc;

use quorate_types::{
    Cause, ClusterTime, DirectiveKind, FencingToken, NodeName, Phase, Position, Predecessor,
    SessionId, TenureId,
};

use crate::context::Context;
use crate::event::{Event, SharedDirective};
use crate::groups::depose::reports_to_keep;
use crate::groups::elect::{Bid, Elected, best};
use crate::groups::footprint::Changed;
use crate::groups::group::{
    COOLDOWNS_MAX, Cooldown, Criterion, Group, GroupBody, HISTORY_MAX, PastTenure, PendingKind,
    Tenure,
};
use crate::groups::rare::RareMap;
use crate::groups::shard_facts::GroupNotice;
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter, contract};
use crate::level::Rule;

/// How often the new half of a split checks whether it may elect a leader.
const SPLIT_CHECK_MS: u64 = 500;
/// How often a vacant group checks whether a contender that a step has drained may lead.
const STEP_CHECK_MS: u64 = 1_000;

impl GroupStore {
    pub(super) fn tenure_of(&self, id: GroupId) -> (&Tenure, TenureId) {
        let group = self.by_id(id);
        let tenure = group
            .tenure
            .as_ref()
            .expect("the caller knows that the group has a tenure");
        (tenure, group.key.tenure(tenure.number))
    }
}

impl GroupReader<'_> {
    /// Whether a new half of a split must not be elected yet, because another leader may still
    /// serve its slots. Without a replica set, a node shows that it knows of the split by
    /// contending.
    #[must_use]
    pub fn awaits_split(&self, group: &Group) -> bool {
        let Some((parent, loading)) = self.shards.split_of(group.id) else {
            return false;
        };
        let parent = self.groups.get(parent);
        let is_unaware =
            |node| parent.is_some_and(|parent| self.contender_on(parent, node).is_some());
        self.shards.has_replica_set(group.id)
            || self.now.has(Rule::SplitAwaitsNodes)
                && !group.was_led()
                && loading.into_iter().any(is_unaware)
    }
}

impl GroupWriter<'_> {
    /// Changes a group's phase. `change` updates the fields that depend on it.
    ///
    /// # Panics
    /// When the contract does not list the transition, which is a bug.
    pub(crate) fn transition(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        to: Phase,
        cause: Cause,
        change: impl FnOnce(&mut GroupBody),
    ) -> Changed {
        let changed = self.change(id, |group| {
            let from = group.phase;
            assert!(
                contract::is_listed(from, to, cause),
                "{from:?} -> {to:?} by {cause:?} is not in the contract"
            );
            group.phase = to;
            group.unsettled = to == Phase::Vacant;
            group.wake = None;
            group.preempting = false;
            change(group);
        });
        let Changed { group, old } = &changed;
        let of = if to == Phase::Vacant {
            old
        } else {
            &group.body
        };
        let tenure = of.tenure_of(&group.key);
        cx.moved.push(id);
        cx.emit(Event::Transition {
            group: group.key.clone(),
            from: old.phase,
            to,
            cause,
            tenure: tenure.expect("a transition is about a tenure"),
        });
        if old.phase.is_believed() != to.is_believed() && self.shards.has_replica_set(id) {
            cx.notices.push((id, GroupNotice::LeaderChanged));
        }
        changed
    }

    /// Sends a session a directive about a tenure, if the session still lives.
    pub(super) fn direct(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        tenure: &TenureId,
        kind: DirectiveKind,
    ) {
        let Some((session, seq)) = self.sessions.next_directive(session) else {
            return;
        };
        let directive = SharedDirective {
            seq,
            tenure: tenure.clone(),
            kind: cx.share(kind),
        };
        cx.emit(Event::Directive { session, directive });
    }

    /// Begins a new tenure of a vacant group. If the policy polls, it has no holder yet.
    pub(crate) fn grant(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        to: Phase,
        winner: Option<(&Bid, Criterion)>,
        asked: RareMap<SessionId, Option<Position>>,
    ) {
        let token = FencingToken(self.now.revision_next().0);
        let now = self.now.time;

        self.transition(cx, id, to, Cause::Elected, |group| {
            assert!(
                token > group.token_last,
                "token {token} does not rise above {}",
                group.token_last
            );
            let configuration = winner
                .and_then(|(bid, _)| group.contenders.get(&bid.session))
                .map(|contender| Arc::clone(&contender.configuration))
                .unwrap_or_default();
            let deadline = now.plus_ms(group.spec.prepare_deadline_ms);
            group.number_last = group.number_last.next();
            group.token_last = token;
            group.tenure = Some(Arc::new(Tenure {
                holder: winner.map(|(bid, _)| bid.session),
                node: winner.map(|(bid, _)| bid.node.clone()),
                configuration,
                won_by: winner.map(|(_, criterion)| criterion),
                deadline: (to != Phase::Active).then_some(deadline),
                asked,
                ..Tenure::new(group.number_last, token, now)
            }));
            if to == Phase::Active {
                activate(group, now);
            }
        });
        if to == Phase::Active {
            self.direct_activate(cx, id);
        } else if to == Phase::Preparing {
            self.direct_prepare(cx, id);
        }
    }

    /// Begins the tenure of an election's winner.
    pub(super) fn grant_to(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        (bid, criterion): &Elected,
        prepares: bool,
    ) {
        let to = if prepares {
            Phase::Preparing
        } else {
            Phase::Active
        };
        self.grant(cx, id, to, Some((bid, *criterion)), RareMap::new());
    }

    /// Makes the elected contender the leader.
    pub(super) fn enter_active(&mut self, cx: &mut Context<'_>, id: GroupId, cause: Cause) {
        let now = self.now.time;
        self.transition(cx, id, Phase::Active, cause, |group| activate(group, now));
        self.direct_activate(cx, id);
    }

    pub(super) fn direct_activate(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        let (tenure, key) = self.groups.tenure_of(id);
        let holder = tenure.holder.expect("an active tenure has a holder");
        let kind = DirectiveKind::Activate {
            token: tenure.token,
            predecessor: group.predecessor,
        };
        // Settling then looks for a drain of the new holder's node, for higher priorities, and at
        // its health.
        if group.pending.is_some()
            || group.is_outranked()
            || self.reader().has_failing_holder(group)
        {
            cx.dirty.insert(id);
        }
        self.direct(cx, holder, &key, kind);
        self.hand_back(cx, id);
    }

    pub(super) fn direct_prepare(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let predecessor = self.groups.by_id(id).predecessor;
        let (tenure, key) = self.groups.tenure_of(id);
        let holder = tenure.holder.expect("a preparing tenure has a holder");
        let deadline = tenure.deadline.expect("a preparing tenure has a deadline");
        let kind = DirectiveKind::Prepare {
            token: tenure.token,
            deadline_ms: deadline.ms_since(self.now.time),
            predecessor,
        };
        self.direct(cx, holder, &key, kind);
    }

    /// Ends the current tenure. The caller ensures that the contract allows it.
    pub(super) fn end_tenure(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        cause: Cause,
        position: Option<Position>,
    ) {
        self.end_tenure_and(cx, id, cause, position, |_| ());
    }

    /// Ends the current tenure, and changes something else of the group at the same time.
    pub(super) fn end_tenure_and(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        cause: Cause,
        position: Option<Position>,

        change: impl FnOnce(&mut GroupBody),
    ) {
        let now = self.now.time;
        self.note_voters(id);
        self.note_release(id, cause);
        self.groups.forget_trouble(id);
        let orders_lapse = self.now.has(Rule::FailedTransferLapses);
        let closing_fails = cause == Cause::Closed
            && self.now.has(Rule::UnreadyNodesWait)
            && self.reader().has_agents(self.groups.by_id(id));
        let ended = self.transition(cx, id, Phase::Vacant, cause, |group| {
            let tenure = group.tenure.take().expect("only a tenure can end");
            let is_asked_to_go = group.is_pending(PendingKind::Unhealthy);
            let is_sick = is_asked_to_go || tenure.revoked_for == Some(Cause::Failed);
            let shown = match cause {
                Cause::Released if is_asked_to_go && tenure.revoked_for.is_none() => Cause::Failed,
                _ => cause,
            };
            record(group, &tenure, now, shown, position);
            if tenure.activated_at.is_some() {
                let mut known = group.required;
                if cause == Cause::Released {
                    known = position;
                    if position.is_some() {
                        group.required = position;
                    }
                }
                group.predecessor = Some(Predecessor {
                    number: tenure.number,
                    outcome: cause,
                    position: known,
                });
                group.holder_last.clone_from(&tenure.node);
                // A voluntary handover was about this tenure only. If kept, it would end the same
                // node's next tenure while that prepares.
                group
                    .pending
                    .take_if(|pending| !pending.kind.is_requested());
            }
            if let Some(node) = &tenure.node {
                judge(group, node, &tenure, now, cause, is_sick);
                // A service that exits because it cannot prepare may do so in good order.
                if closing_fails && tenure.activated_at.is_none() {
                    strike(group, node, now, true);
                }
                // An order overrides the cool-down, so its node would be elected for ever.
                if orders_lapse
                    && tenure.activated_at.is_none()
                    && cause != Cause::Ordered
                    && group.pending_to() == Some(node)
                {
                    group.pending = None;
                }
            }
            group.heir = (tenure.successor.clone()).filter(|_| cause == Cause::Released);
            change(group);
        });
        let tenure = ended.old.tenure.as_ref();
        let tenure = tenure.expect("only a tenure can end");
        let asked = tenure.asked.keys().copied();
        let successor = ended.old.successor().map(|successor| successor.session);
        let parts = tenure.holder.into_iter().chain(successor).chain(asked);
        let key = ended.group.key.tenure(tenure.number);
        for session in parts {
            self.direct(cx, session, &key, DirectiveKind::Ended { cause });
        }
        if let Some(holder) = tenure.holder.filter(|_| ended.old.holder_withdraws()) {
            // A leaving replica stays a withdrawn contender until it is removed. Its node does not
            // know of the withdrawal, so it would not contend again if the replica were kept.
            let is_leaving = |node| self.shards.is_leaving(self.now, id, node);
            if !tenure.node.as_ref().is_some_and(is_leaving) {
                self.drop_contender(id, holder);
            }
            self.edit(id, fulfil_withdrawal);
        }
        if ended.group.deleting {
            self.remove_group(cx, id);
            return;
        }
        cx.dirty.insert(id);
        if ended.group.heir.is_some() {
            cx.heirs.push(id);
        }
    }

    /// Orders the holder to stop. The tenure ends once it has, or is waited out (protocol, section
    /// 3).
    pub(super) fn revoke_tenure(&mut self, cx: &mut Context<'_>, id: GroupId, cause: Cause) {
        let (tenure, key) = self.groups.tenure_of(id);
        let holder = tenure.holder.expect("a believed tenure has a holder");
        let successor = tenure.successor.as_ref().map(|s| s.session);
        self.transition(cx, id, Phase::Revoking, cause, |group| {
            let tenure = group.tenure_mut().expect("the group has a tenure");
            tenure.deadline = None;
            tenure.successor = None;
            tenure.revoked_for = Some(cause);
            if cause != Cause::Deposed {
                tenure.reports = RareMap::new();
            }
        });
        self.direct(cx, holder, &key, DirectiveKind::Revoke);
        if let Some(successor) = successor {
            self.direct(cx, successor, &key, DirectiveKind::StandBy);
        }
    }

    /// Settles the groups whose handover has just ended. Call it before settling others, which must
    /// not take the places reserved for the successors.
    pub(crate) fn settle_heirs(&mut self, cx: &mut Context<'_>) {
        let mut heirs = std::mem::take(&mut cx.heirs);
        heirs.sort_unstable();
        heirs.dedup();
        heirs.retain(|id| {
            let group = self.groups.try_by_id(*id);
            cx.dirty.contains(*id) && group.is_some_and(|group| group.heir.is_some())
        });
        for id in heirs {
            cx.dirty.remove(id);
            self.settle(cx, id);
        }
    }

    /// Elects, polls, hands over or waits, as the group requires. Grants at most once per revision.
    pub(crate) fn settle(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let Some(group) = self.groups.try_by_id(id) else {
            return;
        };
        debug_assert!(
            (group.contenders.keys()).all(|session| self.sessions.get(*session).is_some()),
            "{:?} is settled before a contender whose session has ended is removed",
            group.key.name
        );
        match group.phase {
            Phase::Vacant => self.settle_vacant(cx, id),
            Phase::Polling => self.settle_poll(cx, id, false),
            Phase::Preparing => self.settle_preparing(cx, id),
            Phase::Active => self.settle_active(cx, id),
            Phase::Draining => self.settle_draining(cx, id),
            Phase::Revoking => {}
        }
    }

    fn settle_vacant(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let heir = match self.groups.by_id(id).heir {
            Some(_) => self.edit(id, |group| group.heir.take()),
            None => None,
        };
        let group = self.groups.by_id(id);
        if self.now.time < self.groups.granting_from {
            // A holder from the history that a restore lost may still lead (protocol, section 7).
            let wake = (!group.contenders.is_empty()).then_some(self.groups.granting_from);
            return self.set_wake(id, wake);
        }
        if group.token_last.0 >= self.now.revision_next().0 {
            // A tenure was granted and ended within this revision. The next one needs a higher
            // token, so it waits for the next entry.
            return self.set_wake(id, Some(self.now.time));
        }
        if self.reader().awaits_split(group) {
            // Nothing else would look again when a node of the other half ends.
            let again = self.now.time.plus_ms(SPLIT_CHECK_MS);
            let wake = (!self.shards.has_replica_set(id)).then_some(again);
            return self.set_wake(id, wake);
        }
        if heir.is_some_and(|heir| self.grant_heir(cx, id, &heir)) {
            return;
        }
        let group = self.groups.by_id(id);
        let contest = self.reader().contest(group);

        match contest.elect() {
            None if contest.has_reserve_replica(self.shards.electorate(group).as_ref()) => {
                self.start_poll(cx, id);
            }
            None => {
                let mut contenders = contest.contenders.iter();
                let is_in_step = contenders.any(|facts| facts.health.steps().is_drained);
                let again = (self.now.has(Rule::LastResort) && is_in_step)
                    .then(|| self.now.time.plus_ms(STEP_CHECK_MS));
                let wake = contest.cooldown_end().into_iter().chain(again).min();
                self.set_wake(id, wake);
            }
            Some(_) if contest.is_polled() => self.start_poll(cx, id),
            Some(winner) => self.grant_to(cx, id, &winner, group.spec.readiness),
        }
    }

    /// A preparing contender is not believed yet, so an order to leave it applies at once, if
    /// somebody else is eligible. In a group with agents it waits: only a handover checks health.
    fn settle_preparing(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        let is_left = group.pending_from().is_some() && group.pending_from() == group.holder_node();
        // A tenure granted in this very apply stays: no group is granted twice at one revision.
        if is_left
            && group.token_last.0 < self.now.revision_next().0
            && best(self.reader().contest(group).followers(), &group.key.name)
                .is_some_and(|(bid, _)| !bid.rank.is_last_choice)
            && !(self.now.has(Rule::TransferAwaitsSuccessor) && self.reader().has_agents(group))
        {
            self.end_tenure(cx, id, Cause::Ordered, None);
        }
    }

    pub(super) fn set_wake(&mut self, id: GroupId, wake: Option<ClusterTime>) {
        let group = self.groups.by_id(id);
        if group.unsettled || group.wake != wake {
            self.edit(id, |group| {
                group.unsettled = false;
                group.wake = wake;
            });
        }
    }

    /// Removes a contender that no longer takes part in the tenure.
    pub(super) fn drop_contender(&mut self, id: GroupId, session: SessionId) {
        self.edit(id, |group| group.remove_contender(session));
        self.groups.note_contending(session, id, false);
    }

    pub(super) fn remove_group(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        let key = group.key.clone();
        let contenders: Vec<_> = group.contenders.keys().copied().collect();
        for session in contenders {
            self.drop_contender(id, session);
        }
        self.unfile_group(id);
        self.groups.forget_polls(id);
        cx.dirty.remove(id);
        cx.gone.push(key.name.clone());
        cx.emit(Event::GroupDeleted { group: key });
    }
}

/// Once the holder has withdrawn, the request is fulfilled, and does not count if the node contends
/// again. An order that names the next leader stays.
fn fulfil_withdrawal(group: &mut GroupBody) {
    if let Some(pending) = &mut group.pending
        && pending.kind == PendingKind::Withdrawal
    {
        if pending.to.is_some() {
            pending.kind = PendingKind::Transfer;
            pending.from = None;
        } else {
            group.pending = None;
        }
    }
}

pub(super) fn activate(group: &mut GroupBody, now: ClusterTime) {
    let calm = now.plus_ms(group.spec.minimum_tenure_ms);
    group.calm_until = group.calm_until.max(calm);
    group.holder_last = None;
    let tenure = group.tenure_mut().expect("an activated group has a tenure");
    tenure.activated_at = Some(now);
    tenure.deadline = None;
    tenure.asked = RareMap::new();
    // An order to leave this very node stays; any other pending change is fulfilled. A voluntary
    // one was about the last tenure. If kept, it would move the new one before its minimum tenure
    // (guarantee 9).
    let node = tenure.node.clone();
    if group
        .pending
        .as_ref()
        .is_some_and(|p| p.from != node || p.from.is_none() || !p.kind.is_requested())
    {
        group.pending = None;
    }
}

fn record(
    group: &mut GroupBody,
    tenure: &Tenure,
    now: ClusterTime,
    cause: Cause,
    position: Option<Position>,
) {
    let past = PastTenure {
        number: tenure.number,
        token: tenure.token,
        holder: tenure.holder,
        node: tenure.node.clone(),
        granted_at: tenure.granted_at,
        activated_at: tenure.activated_at,
        ended_at: now,
        cause,
        revoked_for: tenure.revoked_for,
        position,
        reports: reports_to_keep(tenure),
    };
    let full = (group.history.len() + 1).saturating_sub(HISTORY_MAX);
    let kept = group.history.iter().skip(full).cloned();
    group.history = kept.chain([past]).collect();
}

/// Counts a tenure's end for or against its node. Each failure in a row doubles the cool-down.
fn judge(
    group: &mut GroupBody,
    node: &NodeName,
    tenure: &Tenure,
    now: ClusterTime,
    cause: Cause,
    is_sick: bool,
) {
    let is_prepared = tenure.activated_at.is_some();
    let is_deposed = tenure.revoked_for == Some(Cause::Deposed);
    let is_faulty = is_deposed || is_sick;
    // However long it was, a faulty tenure does not clear failures. Otherwise a faulty node of
    // high priority would keep coming back.
    let lasted = !is_faulty
        && tenure
            .activated_at
            .is_some_and(|at| now.ms_since(at) >= group.spec.minimum_tenure_ms);
    if lasted && group.cooldown(node).is_some() {
        let others = group.cooldowns.iter().filter(|c| c.node != *node);
        group.cooldowns = others.cloned().collect();
    }
    let failed = match cause {
        Cause::Expired
        | Cause::WaitedOut
        | Cause::Failed
        | Cause::Overdue
        | Cause::SessionRevoked => true,
        // An elected contender that releases before it was ready could not prepare.
        Cause::Released => !is_prepared,
        _ => false,
    };
    // A deposed node cools down even if nobody else is eligible, and however its tenure then ended.
    // The exception: under the freshest policy it may hold acknowledged data that nobody else has.
    // Then it is polled with the others.
    let strict =
        !is_prepared || is_deposed && (group.has_complete_release() || !group.is_freshest());
    if failed || is_faulty {
        strike(group, node, now, strict);
    }
}

pub(super) fn strike(group: &mut GroupBody, node: &NodeName, now: ClusterTime, strict: bool) {
    let (base, bound) = (group.spec.cooldown_ms, group.spec.cooldown_max_ms);
    let mut cooldowns = group.cooldowns.to_vec();
    if group.cooldown(node).is_none() {
        if cooldowns.len() == COOLDOWNS_MAX {
            let oldest = (0..cooldowns.len()).min_by_key(|at| cooldowns[*at].until);
            cooldowns.remove(oldest.expect("the list is full"));
        }
        cooldowns.push(Cooldown {
            node: node.clone(),
            failures: 0,
            until: now,
            strict,
        });
    }
    let cooldown = cooldowns.iter_mut().find(|cooldown| cooldown.node == *node);
    let cooldown = cooldown.expect("it was there, or added above");
    let doubled = base.saturating_mul(1_u64 << cooldown.failures.min(40));
    cooldown.failures = cooldown.failures.saturating_add(1);
    cooldown.until = now.plus_ms(doubled.min(bound));
    cooldown.strict = strict;
    group.cooldowns = cooldowns.into();
}
