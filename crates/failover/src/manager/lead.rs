//! The primary's part: its deadline, changes of members, handovers, and stopping.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_types::{
    Assignment, DataPosition, FencingToken, Member, NodeName, Position, ReplicaSet, Revision,
    SetChange, Time,
};

use super::{Manager, Output, Peer};
use crate::driver::{Order, Role};
use crate::status::{Serving, Status};
use crate::stored::Stored;

/// How long a handover waits for its successor. Clients' writes may wait as long.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a hung primary without a successor keeps its tenure. That blocks `accept-loss`.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// A duration on another clock may be shorter by this part: twice the bound on clock rates.
const DRIFT_DIVISOR: u32 = 50;

#[derive(Debug)]
pub(super) struct Lead {
    pub(super) token: FencingToken,
    /// The latest deadline that the driver was given.
    pub(super) deadline: Time,
    /// Until when each follower answers no poll.
    promises: BTreeMap<Member, Time>,
    /// When the database went down, and the end of the lease at that time.
    down: Option<(Time, Time)>,
    handover: Option<Handover>,
    transition: Option<Transition>,
}

#[derive(Debug)]
struct Handover {
    successor: Option<NodeName>,
    deadline: Time,
    /// The primary's position when it began.
    start: Option<DataPosition>,
    /// Since when writes are held back.
    quiesced_at: Option<Time>,
}

/// How far a change of members is.
#[derive(Debug)]
struct Transition {
    version: Revision,
    since: Time,
    /// The position that the new members must reach, and when it was read.
    barrier: Option<(DataPosition, Time)>,
    /// Whether it is confirmed or about to be, so that the new members' promises are needed too.
    is_imminent: bool,
    is_confirmed: bool,
    /// Whether members that leave replicate again, because those that stay do not keep up.
    is_suspended: bool,
}

/// A tenure whose database may still take writes.
#[derive(Debug)]
pub(super) struct Stopping {
    token: FencingToken,
    since: Time,
    /// When its fence closes. A restarted agent does not know.
    fenced_at: Option<Time>,
    /// The last offset, if a successor has reached it.
    handed_over: Option<Position>,
}

impl Stopping {
    pub(super) fn inherited(stored: &Stored, now: Time) -> Self {
        Self {
            token: stored.led,
            since: now,
            fenced_at: None,
            handed_over: None,
        }
    }

    pub(super) fn has_deadline(&self) -> bool {
        self.fenced_at.is_some()
    }
}

impl Lead {
    pub(super) fn is_handing_over(&self) -> bool {
        self.handover.is_some()
    }

    pub(super) fn note_promise(&mut self, asked_at: Time, status: &Status) {
        let promise = status.promise.filter(|it| it.token == self.token);
        if let (Some(promise), Some(data)) = (promise, status.data) {
            let (node, duration) = (&status.node, Duration::from_millis(promise.duration_ms));
            self.promises.retain(|it, _| it.node != *node);
            let node = node.clone();
            let until = asked_at + (duration - duration / DRIFT_DIVISOR);
            self.promises.insert(Member { node, data }, until);
        }
    }

    /// Until when too few members of a set can answer a poll.
    fn promised_until(&self, set: &ReplicaSet) -> Time {
        let members = set.members.iter();
        let mut ends: Vec<_> = members.filter_map(|it| self.promises.get(it)).collect();
        ends.sort_unstable();
        let place = set.acks.max(1) as usize - 1;
        ends.into_iter()
            .rev()
            .nth(place)
            .copied()
            .unwrap_or_default()
    }
}

fn next_set(assignment: &Assignment) -> &ReplicaSet {
    match &assignment.change {
        Some(SetChange::Members(next)) => next,
        _ => &assignment.set,
    }
}

/// The nodes that may replicate. `WAIT` counts every replica, so only members are admitted. A
/// member's node with a new copy is too, because a poll then needs all the other members. So are
/// the newcomers of a set that is too small to acknowledge a write.
fn admitted(assignment: &Assignment, transition: Option<&Transition>) -> Vec<NodeName> {
    let set = &assignment.set;
    if transition.is_some_and(|it| it.is_suspended && it.version == assignment.version) {
        return set.members.iter().map(|it| it.node.clone()).collect();
    }
    let is_founding = set.members.len() <= set.acks as usize;
    let nodes = next_set(assignment).members.iter().map(|it| &it.node);
    let nodes = nodes.filter(|it| is_founding || set.member_on(it).is_some());
    nodes.cloned().collect()
}

impl Manager {
    /// The session's lease on a tenure.
    pub fn on_lease(&mut self, token: FencingToken, until: Time) {
        self.hosting.lease = (token, until);
    }

    fn lease(&self, lead: &Lead) -> Time {
        let (token, until) = self.hosting.lease;
        if token == lead.token {
            until
        } else {
            Time::ZERO
        }
    }

    /// The servers ask for a handover.
    pub fn on_handover(&mut self, now: Time, token: FencingToken, successor: Option<NodeName>) {
        let (is_paused, start) = (self.wishes.is_paused, self.position(now));
        match self.lead_of(token).filter(|_| !is_paused) {
            Some(lead) => {
                lead.handover = Some(Handover {
                    successor,
                    deadline: now + HANDOVER_TIMEOUT,
                    start,
                    quiesced_at: None,
                });
            }
            None => self.outputs.push(Output::Decline(token)),
        }
    }

    /// The servers have called a handover off.
    pub fn on_continue(&mut self, token: FencingToken) {
        if let Some(lead) = self.lead_of(token) {
            lead.handover = None;
        }
    }

    /// The servers have revoked this node's tenure.
    pub fn on_revoked(&mut self, now: Time, token: FencingToken) {
        self.raise_fence(token);
        self.on_ended(now, token);
        if token > self.stored.led || token <= self.stopped {
            self.finish_tenure(token, None);
        }
    }

    /// This session's part in a tenure is over.
    pub fn on_ended(&mut self, now: Time, token: FencingToken) {
        if self.lead_of(token).is_some() {
            self.stop_leading(now);
        }
    }

    /// The agent is to stop. Withdraw from the group if [`has_tenure`](Self::has_tenure), and go on
    /// until [`has_left`](Self::has_left).
    pub fn on_leave(&mut self, now: Time) {
        let since = *self.wishes.leaves_at.get_or_insert(now);
        // A switch that is under way can no longer be declined, so it gets the full time.
        if let Some(handover) = self.lead.as_mut().and_then(|it| it.handover.as_mut()) {
            handover.deadline = handover.deadline.max(since + HANDOVER_TIMEOUT);
        }
    }

    /// Whether the agent may exit. A former primary stays until it follows its successor, because
    /// its peers and clients learn of the handover from it.
    #[must_use]
    pub fn has_left(&self, now: Time) -> bool {
        let Some(since) = self.wishes.leaves_at else {
            return false;
        };
        let is_parked = self
            .current(now)
            .is_some_and(|it| it.it.role == Role::Parked);
        let is_unreplaced = self.stopped > FencingToken::ZERO && self.leader(now).is_none();
        let lingers = (is_parked || is_unreplaced) && now < since + 2 * HANDOVER_TIMEOUT;
        self.wishes.is_paused || !self.has_tenure() && !lingers
    }

    /// Whether the session holds a tenure that it must not give up yet, as closing it would.
    #[must_use]
    pub fn has_tenure(&self) -> bool {
        self.lead.is_some() || self.stopping.as_ref().is_some_and(Stopping::has_deadline)
    }

    fn lead_of(&mut self, token: FencingToken) -> Option<&mut Lead> {
        self.lead.as_mut().filter(|it| it.token == token)
    }

    pub(super) fn stop_leading(&mut self, now: Time) {
        if let Some(lead) = self.lead.take() {
            let ttl = self.settings.ttl;
            let fenced_at = match self.has_fence() {
                true => lead.deadline + ttl / DRIFT_DIVISOR,
                // Only the order to park stops this database, so give that time.
                false => now + ttl,
            };
            self.stopping = Some(Stopping {
                token: lead.token,
                since: now,
                fenced_at: Some(fenced_at),
                handed_over: None,
            });
        }
    }

    fn has_fence(&self) -> bool {
        (self.database.seen.as_ref()).is_some_and(|it| it.it.has_fence)
    }

    /// A database without a fence has to be parked before its time is over.
    pub(super) fn writable_until(&self) -> Time {
        match self.has_fence() {
            true => self.safe_until(),
            false => self.safe_until() - self.settings.ttl / 4,
        }
    }

    /// Until when nobody else can be elected.
    pub(super) fn safe_until(&self) -> Time {
        let (Some(lead), Some(assignment)) = (&self.lead, &self.hosting.assignment) else {
            return Time::ZERO;
        };
        let mut promised = lead.promised_until(&assignment.set);
        if lead.transition.as_ref().is_some_and(|it| it.is_imminent) {
            promised = promised.min(lead.promised_until(next_set(assignment)));
        }
        self.lease(lead).max(promised)
    }

    pub(super) fn serving(&self, now: Time) -> Option<Serving> {
        let (lead, assignment) = (self.lead.as_ref()?, self.hosting.assignment.as_ref()?);
        // A connection that is being replaced changes nothing for clients.
        let seen = self.database.seen.as_ref().filter(|_| !self.is_down(now))?;
        let is_primary = matches!(seen.it.role, Role::Primary | Role::Quiesced);
        (is_primary && now < self.safe_until()).then(|| Serving {
            token: lead.token,
            admitted: admitted(assignment, lead.transition.as_ref()),
            ports: self.stored.ports.clone(),
            is_handing_over: lead.is_handing_over(),
            is_on_promises: now >= self.lease(lead),
        })
    }

    pub(super) fn leader_order(&self, now: Time) -> Order {
        let lead = self.lead.as_ref().expect("the caller has checked it");
        // A peer's longer TTL must not delay a failover.
        let until = self.writable_until().min(now + self.settings.ttl);
        // Nor must deadlines that a failing database was given after its last good answer.
        let until = until.min(self.silent_at().unwrap_or_default());
        let token = lead.token;
        match lead.handover.as_ref().and_then(|it| it.quiesced_at) {
            _ if now >= until => Order::Park,
            Some(_) => Order::Quiesce { until },
            None => Order::Lead { token, until },
        }
    }

    pub(super) fn step_lead(&mut self, now: Time) {
        let down = self.is_down(now).then_some((now, self.hosting.lease.1));
        if let Some(lead) = &mut self.lead {
            lead.down = down.map(|it| lead.down.unwrap_or(it));
        }
        if self
            .lead
            .as_ref()
            .is_some_and(|it| !self.may_lead(now, it.token))
        {
            self.stop_leading(now);
        }
        self.step_handover(now);
        self.step_transition(now);
        self.step_stopping(now);
        self.begin_leading(now);
    }

    /// The token under which the servers name this node as the leader.
    fn own_token(&self) -> Option<FencingToken> {
        let leader = self.hosting.assignment.as_ref()?.leader.as_ref()?;
        (leader.node == self.settings.node).then_some(leader.token)
    }

    fn may_lead(&self, now: Time, token: FencingToken) -> bool {
        let seen = self.database.seen.as_ref();
        let follows = seen.is_some_and(|it| matches!(it.it.role, Role::Following { .. }));
        let is_late = |since: Time| now >= since + HANDOVER_TIMEOUT * 3 / 2;
        self.own_token() == Some(token)
            && token == self.stored.fence
            && self.is_member()
            && !follows
            && !self.can_replace(now, token)
            && !self.must_rejoin(now, token)
            && (!self.hosting.is_lost || now < self.safe_until() || self.is_cut_off(now))
            && !self.must_be_replaced(now)
            && !self.wishes.leaves_at.is_some_and(is_late)
    }

    /// Whether a primary without a session is to be elected again, which its own answer is enough
    /// for. That stops writes for a moment, so it waits for a member that needs the servers too.
    fn must_rejoin(&self, now: Time, token: FencingToken) -> bool {
        let set = self.hosting.assignment.as_ref().map(|it| &it.set);
        let waits = |Peer { status, .. }: &Peer| {
            set.is_some_and(|it| it.member_on(&status.node).is_some())
                && !status.is_cut_off
                && (status.polled > token || status.problem.is_some())
        };
        let mut fresh = self.peers.values().filter(|it| self.is_fresh(now, it));
        self.polled(now) > token && fresh.any(waits)
    }

    /// A database that is down may come back, so it keeps its tenure while no poll could succeed.
    fn must_be_replaced(&self, now: Time) -> bool {
        if !self.is_down(now) || self.wishes.is_paused {
            return false;
        }
        self.lead.as_ref().is_none_or(|lead| {
            let lease = self.lease(lead);
            let has_heard =
                |(since, old_lease)| self.hosting.contact_at >= since || lease > old_lease;
            let is_overdue = lead
                .down
                .is_some_and(|(since, _)| now >= since + STALL_TIMEOUT);
            now < lease
                && lead.down.is_some_and(has_heard)
                && (self.database.is_dead() || is_overdue || self.may_have_successor(now))
        })
    }

    /// False if too many members have said that they could not answer a poll.
    fn may_have_successor(&self, now: Time) -> bool {
        let Some(set) = self.hosting.assignment.as_ref().map(|it| &it.set) else {
            return true;
        };
        let may_answer = |member: &&Member| {
            let peer = self
                .peers
                .get(&member.node)
                .filter(|it| self.is_fresh(now, it));
            peer.is_none_or(|Peer { status, .. }| !status.is_cut_off && status.has_vote(set))
        };
        let others = || {
            set.members
                .iter()
                .filter(|it| it.node != self.settings.node)
        };
        others().filter(may_answer).count() >= set.answers_needed().min(others().count())
    }

    pub(super) fn is_member(&self) -> bool {
        let assignment = self.hosting.assignment.as_ref();
        let member = assignment.and_then(|it| it.set.member_on(&self.settings.node));
        member.is_some_and(|it| Some(it.data) == self.stored.data())
    }

    fn begin_leading(&mut self, now: Time) {
        let is_idle = self.lead.is_none() && self.stopping.is_none();
        let Some(token) = self.own_token().filter(|it| is_idle && *it > self.stopped) else {
            return;
        };
        let log = self.database.seen.as_ref().map(|it| it.it.log.clone());
        match log.filter(|_| token > self.stored.led && self.may_lead(now, token)) {
            Some(log) => {
                self.stored.begin_tenure(token, &log);
                // An agent that is elected while it stops needs the full time to hand over.
                self.wishes.leaves_at = self.wishes.leaves_at.map(|_| now);
                self.lead = Some(Lead {
                    token,
                    deadline: Time::ZERO,
                    promises: BTreeMap::new(),
                    down: None,
                    handover: None,
                    transition: None,
                });
            }
            None => self.finish_tenure(token, None),
        }
    }

    fn step_stopping(&mut self, now: Time) {
        let Some(stopping) = &self.stopping else {
            return;
        };
        let is_stopped = self
            .database
            .seen
            .as_ref()
            .is_some_and(|it| it.ordered_at >= stopping.since && !it.it.role.may_take_writes());
        let is_dead = self.database.is_dead() && !self.database.is_busy;
        if is_stopped || is_dead || stopping.fenced_at.is_some_and(|at| now >= at) {
            let (token, handed_over) = (stopping.token, stopping.handed_over);
            self.stopping = None;
            // Restart the exit timeout, so that peers can read that the primary has stopped.
            self.wishes.leaves_at = self.wishes.leaves_at.map(|_| now);
            self.finish_tenure(token, handed_over);
        }
    }

    fn finish_tenure(&mut self, token: FencingToken, handed_over: Option<Position>) {
        // The tenure may be of a replica set that this node has left since.
        if token <= self.stored.fence {
            self.stopped = self.stopped.max(token);
        }
        self.outputs.push(Output::Release(token, handed_over));
    }

    fn step_handover(&mut self, now: Time) {
        let Some((token, handover)) =
            (self.lead.as_ref()).and_then(|it| Some((it.token, it.handover.as_ref()?)))
        else {
            return;
        };
        // If the servers name no successor, their poll may still elect any member.
        let may_succeed = |peer: &&Status| match &handover.successor {
            Some(node) => peer.node == *node,
            None => (self.hosting.assignment.as_ref()).is_some_and(|it| peer.has_vote(&it.set)),
        };
        let fresh = self.peers.values().filter(|it| self.is_fresh(now, it));
        let reached = (fresh.map(|it| &it.status).filter(may_succeed))
            .filter(|it| it.role.as_ref().is_some_and(Role::is_linked))
            .filter_map(|it| it.position.filter(|at| at.token == token))
            .max();
        let is_quiet = self
            .current(now)
            .zip(handover.quiesced_at)
            .is_some_and(|(seen, since)| {
                seen.it.role == Role::Quiesced && seen.ordered_at >= since
            });
        let has_caught_up = is_quiet && reached.is_some() && reached >= self.position(now);
        let is_overdue = now >= handover.deadline;
        let is_leaving = self.wishes.leaves_at.is_some() || handover.successor.is_none();
        // A successor that needs half of the time for the earlier writes would only stall clients.
        let is_close = reached.is_some()
            && reached >= handover.start
            && now + HANDOVER_TIMEOUT / 2 <= handover.deadline;
        if has_caught_up || is_overdue && is_leaving {
            let last = self.position(now).filter(|_| has_caught_up);
            self.stop_leading(now);
            let stopping = self.stopping.as_mut().expect("it has just led");
            stopping.handed_over = last.map(|it| Position(it.offset));
            return;
        }
        let lead = self.lead.as_mut().expect("it was found above");
        if is_overdue {
            lead.handover = None;
            self.outputs.push(Output::Decline(token));
        } else if let Some(handover) = lead.handover.as_mut().filter(|_| is_close || is_leaving) {
            handover.quiesced_at.get_or_insert(now);
        }
    }

    /// Whether `WAIT` depends on a live member that is to leave.
    fn needs_leavers(&self, now: Time, set: &ReplicaSet, next: &ReplicaSet) -> bool {
        let fresh = self.peers.values().filter(|it| self.is_fresh(now, it));
        let live = fresh
            .map(|it| &it.status)
            .filter(|it| it.position.is_some() && set.member_on(&it.node).is_some());
        let (staying, leaving): (Vec<_>, Vec<_>) =
            live.partition(|it| next.member_on(&it.node).is_some());
        let keeps_up =
            |it: &&Status| it.role.as_ref().is_some_and(Role::is_linked) && !it.is_behind();
        let needed = (next.acks as usize).min(next.members.len().saturating_sub(1));
        !leaving.is_empty() && staying.into_iter().filter(keeps_up).count() < needed
    }

    /// Confirms a change of members once enough of the new ones have all earlier writes.
    fn step_transition(&mut self, now: Time) {
        let (Some(lead), Some(assignment)) = (&mut self.lead, &self.hosting.assignment) else {
            return;
        };
        let (token, version, known) = (lead.token, assignment.version, lead.transition.take());
        let Some(SetChange::Members(next)) = &assignment.change else {
            return;
        };
        let mut transition = known
            .filter(|it| it.version == version)
            .unwrap_or(Transition {
                version,
                since: now,
                barrier: None,
                is_imminent: false,
                is_confirmed: false,
                is_suspended: false,
            });
        let is_overdue = transition.is_suspended || now >= transition.since + self.settings.ttl;
        transition.is_suspended = is_overdue
            && !transition.is_confirmed
            && self.needs_leavers(now, &assignment.set, next);
        transition.is_imminent = transition.is_confirmed;
        if transition.is_suspended {
            (transition.since, transition.barrier) = (now, None);
            self.lead.as_mut().expect("it was found above").transition = Some(transition);
            return;
        }
        let followers = |since: Time| {
            let peers = self.peers.values().filter(move |it| it.asked_at >= since);
            let is_next = |peer: &&Peer| {
                let member = next.member_on(&peer.status.node);
                member.is_some_and(|it| Some(it.data) == peer.status.data)
            };
            peers.filter(is_next).map(|it| &it.status)
        };
        // Until the one that leaves has detached, `WAIT` may count it instead of a new member.
        let shrinks = (assignment.set.members.iter()).any(|it| next.member_on(&it.node).is_none());
        // A new copy on a member's node stays attached, and cannot join before this change ends.
        let stays = |peer: &&Peer| {
            peer.asked_at >= transition.since
                && next.member_on(&peer.status.node).is_some()
                && peer.status.role.as_ref().is_some_and(Role::is_linked)
        };
        let linked = self.peers.values().filter(stays).count();
        let is_settled = self.current(now).is_some_and(|seen| {
            seen.ordered_at >= transition.since && (!shrinks || seen.it.attached as usize <= linked)
        });
        if transition.barrier.is_none() && is_settled {
            let position = self.position(now).filter(|it| it.token == token);
            transition.barrier = position.map(|it| (it, now));
        }
        // A poll of a set that only grows still hears a member that has each confirmed write. Its
        // newcomer may be the only live follower, and cannot replicate before this.
        let set = &assignment.set;
        let only_grows = set.members.len() > set.acks as usize
            && next.acks == set.acks
            && set.members.iter().all(|it| next.members.contains(it));
        let others = if only_grows {
            0
        } else {
            next.members.len().saturating_sub(1)
        };
        let needed = (next.acks as usize).min(others);
        let is_reached = transition.barrier.is_some_and(|(barrier, since)| {
            followers(since)
                .filter(|it| it.position >= Some(barrier))
                .count()
                >= needed
        });
        let lead = self.lead.as_ref().expect("it was found above");
        let lease = self.lease(lead);
        // Without the servers, it could not learn which of the two sets is in force.
        transition.is_imminent |= is_reached && now < lease;
        // The fence may be open on the promise of a member that leaves.
        let is_covered = lead.deadline <= lease.max(lead.promised_until(next));
        if transition.is_imminent && is_covered && !transition.is_confirmed {
            transition.is_confirmed = true;
            self.confirm(version);
        }
        self.lead.as_mut().expect("it was found above").transition = Some(transition);
    }
}
