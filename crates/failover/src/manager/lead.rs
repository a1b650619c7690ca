//! The primary's rules: when a tenure begins and ends, and until when the database takes writes.

use std::time::Duration;

use quorate_types::{FencingToken, Member, NodeName, Position, ReplicaReport, Time};

use super::eligibility::Purpose;
use super::handover::{Handover, Outcome};
use super::tenure::{Downtime, Facts, Lead, Tenure};
use super::{Manager, Output};
use crate::driver::{Order, Role};
use crate::status::{Serving, Status};

/// How long a hung primary without a successor keeps its tenure. That blocks `accept-loss`.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

impl Manager {
    pub(super) fn on_handover(
        &mut self,
        now: Time,
        token: FencingToken,
        successor: Option<NodeName>,
    ) {
        let handover = Handover::new(now, successor, self.position(now));
        let is_paused = self.options.is_paused;
        match self.lead_of(token).filter(|_| !is_paused) {
            Some(lead) => lead.set_handover(Some(handover)),
            None => self.outputs.push(Output::Decline(token)),
        }
    }

    pub(super) fn on_continue(&mut self, token: FencingToken) {
        if let Some(lead) = self.lead_of(token) {
            lead.set_handover(None);
        }
    }

    pub(super) fn on_revoked(&mut self, now: Time, token: FencingToken) {
        self.raise_fence(token);
        self.on_ended(now, token);
        if token > self.stored.led || token <= self.stopped {
            self.release(token, None);
        }
    }

    pub(super) fn on_ended(&mut self, now: Time, token: FencingToken) {
        if self.lead_of(token).is_some() {
            self.stop_leading(now, None);
        }
    }

    /// Whether the session holds a tenure that it must not give up yet, as closing it would.
    pub(super) fn has_tenure(&self) -> bool {
        matches!(self.tenure, Tenure::Leading(_) | Tenure::Stopping { .. })
    }

    fn lead_of(&mut self, token: FencingToken) -> Option<&mut Lead> {
        self.tenure.lead_mut().filter(|lead| lead.token() == token)
    }

    pub(super) fn stop_leading(&mut self, now: Time, handed_over: Option<Position>) {
        let (ttl, has_fence) = (self.settings.ttl, self.database.has_fence());
        self.tenure.stop(now, ttl, has_fence, handed_over);
    }

    pub(super) fn safe_until(&self, lead: &Lead) -> Time {
        lead.safe_until(&self.session, &self.database)
    }

    /// A database without a fence has to be parked before its time is over.
    pub(super) fn writable_until(&self, lead: &Lead) -> Time {
        let until = self.safe_until(lead);
        if self.database.has_fence() {
            until
        } else {
            until - self.settings.ttl / 4
        }
    }

    pub(super) fn serving(&self, now: Time) -> Option<Serving> {
        let (lead, assignment) = (self.tenure.lead()?, self.session.assignment()?);
        // A connection that is being replaced changes nothing for clients.
        let is_down = self.database.is_down(now);
        let seen = self.database.last().filter(|_| !is_down)?;
        let is_primary = matches!(seen.role, Role::Primary | Role::Quiesced);
        (is_primary && now < self.safe_until(lead)).then(|| Serving {
            token: lead.token(),
            admitted: lead.admitted(assignment),
            ports: self.stored.ports.clone(),
            is_handing_over: lead.handover().is_some(),
            is_on_promises: now >= self.session.lease(lead.token()),
            linked: self.asks_for_links().then(|| lead.link_promises().nodes()),
            outlasts_agents: self.outlasts_agent(now),
        })
    }

    pub(super) fn leader_order(&self, now: Time, lead: &Lead) -> Order {
        // A peer's longer TTL must not delay a failover.
        let until = self.writable_until(lead).min(now + self.settings.ttl);
        // Nor must deadlines that a failing database was given after its last good answer.
        let until = until.min(self.database.silent_at().unwrap_or_default());
        let token = lead.token();
        if now >= until {
            Order::Park
        } else if lead.handover().is_some_and(Handover::is_quiescing) {
            Order::Quiesce { until }
        } else {
            let links = self.links(lead);
            Order::Lead {
                token,
                until,
                links,
            }
        }
    }

    /// Moves the tenure through as many of its states as it can.
    pub(super) fn step_tenure(&mut self, now: Time) {
        if let Some(lead) = self.tenure.lead_mut() {
            let (token, lease) = (lead.token(), self.session.last_lease());
            let is_down = self.database.is_down(now);
            lead.note_downtime(is_down.then_some(Downtime { since: now, lease }));
            if self.may(now, Purpose::Lead(token)) {
                self.step_leading(now, token);
            } else {
                self.stop_leading(now, None);
            }
        }
        if let Some((token, handed_over)) = self.tenure.finish_stopping(now, &self.database) {
            // Restart the exit timeout, so that peers can read that the primary has stopped.
            self.leaving_since = self.leaving_since.map(|_| now);
            self.release(token, handed_over);
        }
        if let (Tenure::Idle, Some(token)) = (&self.tenure, self.own_token())
            && token > self.stopped
        {
            self.begin_leading(now, token);
        }
    }

    fn step_leading(&mut self, now: Time, token: FencingToken) {
        let facts = Facts {
            now,
            ttl: self.settings.ttl,
            token,
            lease: self.session.lease(token),
            position: self.position(now),
            assignment: self.session.assignment().expect("a leader has one"),
            database: &self.database,
            peers: &self.peers,
        };
        let lead = self.tenure.lead_mut().expect("the caller has checked it");
        match lead.step_handover(&facts, self.leaving_since.is_some()) {
            Some(Outcome::Release(handed_over)) => return self.stop_leading(now, handed_over),
            Some(Outcome::Decline) => self.outputs.push(Output::Decline(token)),
            None => {}
        }
        if lead.step_member_change(&facts) {
            let (shard, version) = (facts.assignment.shard.clone(), facts.assignment.version);
            self.stored.confirmed = self.stored.confirmed.max(version);
            let report = ReplicaReport::Confirm { shard, version };
            self.outputs.push(Output::Report(report));
        }
    }

    /// Takes up the tenure that the servers have given this node, or releases it.
    fn begin_leading(&mut self, now: Time, token: FencingToken) {
        if !self.may(now, Purpose::Promote(token)) {
            return self.release(token, None);
        }
        let seen = self.database.last().expect("it has data");
        self.stored.begin_tenure(token, &seen.log);
        if self.options.winner.is_some() {
            self.stored.disown_past();
        }
        // An agent that is elected while it stops needs the full time to hand over.
        self.leaving_since = self.leaving_since.map(|_| now);
        self.tenure.become_leading(token);
    }

    fn release(&mut self, token: FencingToken, handed_over: Option<Position>) {
        let is_leading = self.lead_of(token).is_some();
        assert!(!is_leading, "a tenure stops before it is released");
        // The tenure may be of a replica set that this node has left since.
        if token <= self.stored.fence {
            self.stopped = self.stopped.max(token);
        }
        self.outputs.push(Output::Release(token, handed_over));
    }

    /// The token under which the servers name this node as the leader.
    pub(super) fn own_token(&self) -> Option<FencingToken> {
        let leader = self.session.leader()?;
        (leader.node == self.settings.node).then_some(leader.token)
    }

    /// Whether a lost session ends the tenure. Without the servers no election could follow.
    pub(super) fn has_lapsed(&self, now: Time) -> bool {
        let is_safe = |lead: &Lead| now < self.safe_until(lead);
        let goes_on = self.tenure.lead().is_some_and(is_safe) || self.session.is_cut_off(now);
        self.session.is_lost() && !goes_on
    }

    /// Whether a primary without a session is to be elected again, which its own answer is enough
    /// for. That stops writes for a moment, so it waits until the servers poll another member too.
    pub(super) fn must_rejoin(&self, now: Time, token: FencingToken) -> bool {
        let set = self.session.set();
        let needs_servers = |peer: &Status| {
            set.is_some_and(|set| set.member_on(&peer.node).is_some())
                && !peer.is_cut_off
                // After a restore, the servers end all sessions long before they poll.
                && peer.asked > token
        };
        self.polled(now) > token && self.peers.fresh(now).any(needs_servers)
    }

    /// Whether a database that rejects writes is to be passed over. If too few others are healthy,
    /// as when all disks are full, it goes on serving reads.
    pub(super) fn makes_way(&self, now: Time) -> bool {
        let is_healthy = |peer: &&Status| peer.problem.is_none() && !peer.is_cut_off;
        let healthy = self.peers.fresh(now).filter(is_healthy).count();
        self.database.keeps_refusing(now)
            && !self.options.is_paused
            && (self.answers_needed).is_some_and(|needed| healthy >= needed.max(1))
    }

    /// A primary without a lease cannot reach the servers, so giving up would elect no successor.
    pub(super) fn may_resign(&self, now: Time) -> bool {
        (self.tenure.lead()).is_none_or(|lead| now < self.session.lease(lead.token()))
    }

    /// A database that is down may come back, so it keeps its tenure while no poll could succeed,
    /// and for a while if it is only busy.
    pub(super) fn is_down_for_good(&self, now: Time) -> bool {
        if !self.database.is_down(now) || self.options.is_paused {
            return false;
        }
        let Some(lead) = self.tenure.lead() else {
            return true;
        };
        let lease = self.session.lease(lead.token());
        lead.downtime().is_some_and(|down| {
            let has_heard = self.session.has_contact_since(down.since) || lease > down.lease;
            let is_hopeless = self.database.is_dead() || now >= down.since + STALL_TIMEOUT;
            let is_busy =
                self.database.is_working(now) && now < down.since + self.settings.busy_timeout;
            has_heard && !is_busy && (is_hopeless || self.may_have_successor(now))
        })
    }

    /// False if too many members have said that they could not answer a poll.
    fn may_have_successor(&self, now: Time) -> bool {
        let set = self.session.set().expect("a leader has one");
        let may_answer = |member: &&Member| {
            let peer = self.peers.fresh(now).find(|peer| peer.node == member.node);
            peer.is_none_or(|peer| !peer.is_cut_off && peer.has_vote(set))
        };
        let is_other = |member: &&Member| member.node != self.settings.node;
        let others = set.members.iter().filter(is_other);
        others.clone().filter(may_answer).count() >= set.answers_needed().min(others.count())
    }
}
