//! Replaces a holder that keeps its session but cannot work, if another contender can
//! (docs/internals/groups.md#sick-holders-are-replaced).

use quorate_types::{Cause, NodeName, Phase};

use crate::context::Context;
use crate::groups::eligibility::Purpose;
use crate::groups::group::{Group, PendingKind};
use crate::groups::tally::Electorate;
use crate::groups::{GroupId, GroupReader, GroupWriter};

/// A holder is sick once its health command has failed for this long: five checks by default.
const FAILING_MS: u64 = 10_000;
/// The least time that a follower gets to reach a cut-off leader, and the leader to report that.
const CUT_OFF_MS_MIN: u64 = 3_000;
/// The wait doubles with each holder that was replaced within this time.
const REPLACED_LATELY_MS: u64 = 1_800_000;
/// The longest that either wait becomes by doubling.
const WAIT_MS_MAX: u64 = 600_000;
/// How often a group with a sick holder looks for a successor.
const CHECK_MS: u64 = 2_000;

/// Why a holder is to be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sickness {
    /// Its health command keeps failing.
    Failing,
    /// It reaches no other member of its replica set.
    CutOff,
}

impl GroupReader<'_> {
    /// Why a group's holder is to be replaced, if it is.
    #[must_use]
    pub fn sickness(&self, group: &Group) -> Option<Sickness> {
        match self.groups.trouble(group.id)?.cut_off_since {
            Some(_) => Some(Sickness::CutOff),
            None => self.keeps_failing(group).then_some(Sickness::Failing),
        }
    }

    pub(super) fn has_failing_holder(&self, group: &Group) -> bool {
        (group.holder_node()).is_some_and(|node| self.nodes.is_failing(node))
    }

    /// Whether the holder's health command has failed for long enough. A migration may well make it
    /// fail, and would be interrupted by a handover.
    pub(super) fn keeps_failing(&self, group: &Group) -> bool {
        let since = (self.groups.trouble(group.id)).and_then(|trouble| trouble.failing_since);
        // A check that fails on whoever leads must not move the group every few seconds.
        let cooldown = group.holder_node().and_then(|node| group.cooldown(node));
        let repeats = cooldown.map_or(0, |cooldown| cooldown.failures.saturating_sub(1));
        let wait_ms = (FAILING_MS << repeats.min(u32::BITS)).min(WAIT_MS_MAX);
        since.is_some_and(|since| since.plus_ms(wait_ms) <= self.now.time)
            && self.has_failing_holder(group)
            && self.nodes.steps.operation_on(&group.key.name).is_none()
    }

    /// Whether a sick holder that lets its handover run out must be forced to stop.
    pub(super) fn must_force_handover(&self, group: &Group) -> bool {
        let successor = group.successor();
        let successor = successor.and_then(|next| self.contender(group, next.session));
        self.keeps_failing(group)
            && successor.is_some_and(|facts| facts.may(Purpose::Succeed))
            && !self.poll_would_wait(group)
    }

    /// Whether the other members can elect one of them and acknowledge writes, while the holder
    /// cannot. Followers that died look cut off too, so each must first outlast its TTL.
    fn can_serve_without_holder(&self, group: &Group) -> bool {
        let since = (self.groups.trouble(group.id)).and_then(|trouble| trouble.cut_off_since);
        let (Some(since), Some(Electorate::Members { set, .. })) =
            (since, self.shards.electorate(group))
        else {
            return false;
        };
        // If no node reaches another, each leader is cut off, and each change costs a poll.
        let replaced = group.history.iter().filter(|past| {
            past.revoked_for == Some(Cause::Failed)
                && self.now.time.ms_since(past.ended_at) < REPLACED_LATELY_MS
        });
        let factor = 1 << replaced.count();
        let contest = self.contest(group);
        let ready = contest.contenders.iter().filter(|facts| {
            let session = self.sessions.get(facts.session);
            let ttl_ms = session.map_or(0, |session| session.ttl_ms);
            let wait_ms = (ttl_ms.max(CUT_OFF_MS_MIN) * factor).min(ttl_ms.max(WAIT_MS_MAX));
            Some(facts.session) != group.holder()
                && facts.may(Purpose::ServeWithoutHolder)
                && since.max(facts.contender.since).plus_ms(wait_ms) <= self.now.time
        });
        let acks = set.acks as usize;
        acks > 0
            && ready.count() >= set.answers_needed().max(acks + 1)
            && (contest.followers().iter()).any(|bid| contest.may(bid, Purpose::ServeWithoutHolder))
            // Copying its keys may keep the followers silent. That has a deadline of its own.
            && !self.shards.merging(self.groups).contains(&group.id)
    }
}

impl GroupWriter<'_> {
    /// Looks again at the groups of a node whose health command has begun or ceased to fail.
    pub(crate) fn reconsider_holder(&mut self, cx: &mut Context<'_>, node: &NodeName) {
        if let Some(session) = self.sessions.session_of(node) {
            let held = self.groups.seated(session, |seat| &seat.held);
            cx.dirty.extend(held);
        }
    }

    /// Starts or stops the time for which the holder's health command fails.
    pub(super) fn note_holder_health(&mut self, id: GroupId) {
        let is_failing = self.reader().has_failing_holder(self.groups.by_id(id));
        let since = (self.groups.trouble(id)).and_then(|trouble| trouble.failing_since);
        if is_failing != since.is_some() {
            self.groups.trouble_mut(id).failing_since = is_failing.then_some(self.now.time);
        }
    }

    /// Begins to replace an active holder that is sick, and says whether it did.
    pub(super) fn replace_sick_holder(&mut self, cx: &mut Context<'_>, id: GroupId) -> bool {
        let (reader, group) = (self.reader(), self.groups.by_id(id));
        if reader.can_serve_without_holder(group) {
            // No successor can catch up, so a handover would never end.
            self.revoke_tenure(cx, id, Cause::Failed);
            return true;
        }
        let is_due = reader.keeps_failing(group)
            && group.pending.is_none()
            && group.calm_until <= self.now.time
            && !reader.poll_would_wait(group);
        let successor = is_due.then(|| reader.contest(group).choose_successor());
        let Some(bid) = successor.flatten() else {
            return false;
        };
        self.start_drain(cx, id, Some(&bid), PendingKind::Unhealthy);
        true
    }

    /// Keeps a timer for an active holder that may have to be replaced: time, health, steps and
    /// contenders can each make that possible.
    pub(super) fn watch_sick_holder(&mut self, id: GroupId) {
        let (group, trouble) = (self.groups.by_id(id), self.groups.trouble(id));
        let is_sick = trouble
            .is_some_and(|trouble| trouble.failing_since.or(trouble.cut_off_since).is_some());
        if is_sick && group.phase == Phase::Active && group.contenders.len() > 1 {
            let again = self.now.time.plus_ms(CHECK_MS);
            self.set_wake(id, Some(group.wake.map_or(again, |wake| wake.min(again))));
        }
    }
}
