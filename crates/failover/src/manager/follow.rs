//! A replica's rules: promises, polls, and whom to follow.

use std::time::Duration;

use quorate_types::{DataPosition, FencingToken, PollAnswer, ReplicaReport, TenureId, Time};

use super::eligibility::Purpose;
use super::session::{Poll, PollPhase};
use super::{Manager, Output, Settings};
use crate::driver::{Observation, Order, Role, Tail};
use crate::status::{Promise, Question, Status};

/// How long a copy of an unknown history waits for a peer to explain it, before it gives up its
/// vote.
const LINEAGE_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a replica waits for the answer of a former primary that lacks none of its data.
pub(super) const REJOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a lagging replica delays its poll answer, so that fresher ones answer first.
const ANSWER_TIME: Duration = Duration::from_millis(150);

impl Manager {
    pub(super) fn on_poll(&mut self, now: Time, tenure: TenureId, token: FencingToken) {
        let is_over = token < self.stored.fence || token <= self.stored.led;
        if is_over || tenure.group != self.settings.shard {
            return;
        }
        self.stop_leading(now, None);
        self.stored.is_managed = true;
        self.session.begin_poll(now, tenure, token);
    }

    pub(super) fn on_question(&mut self, now: Time, question: Question) {
        if question.has_news {
            self.peers.ask_soon();
        }
        let token = question.token;
        let may_promise = token > FencingToken::ZERO && token == self.stored.fence;
        let promise =
            (may_promise && !self.is_passed_over()).then(|| Promise::of(token, self.settings.ttl));
        if promise.is_some() {
            self.stored.promise = promise;
            self.promised_until = self.promised_until.max(now + self.settings.ttl);
        }
        let status = Status {
            promise,
            ..self.status(now)
        };
        self.outputs.push(Output::Answer(Box::new(status)));
    }

    pub(super) fn on_answer(&mut self, asked_at: Time, status: Status) {
        if self.stored.shard.is_some() && status.shard != self.stored.shard {
            return;
        }
        if self.stored.shard.is_some() {
            self.stored.learn(&status.lineages);
            self.stored.witness(&status);
            if let Some(serving) = &status.serving {
                self.raise_fence(serving.token);
                self.session.end_poll(serving.token);
            }
            if (self.stored.promise).is_some_and(|promise| promise.token <= status.stopped) {
                self.promised_until = Time::ZERO;
            }
            self.update_link_promise(&status);
            if let Some(lead) = self.tenure.lead_mut() {
                lead.note_promise(asked_at, &status);
            }
        }
        self.peers.insert(asked_at, status);
    }

    /// The writes that the database would lose by following the leader.
    pub(super) fn unsaved_tail(&self, now: Time) -> Option<Tail> {
        self.tail_of(self.database.last()?, self.leader(now)?.1.token)
    }

    /// Whether a restart would lose diverged writes. That stays so while the leader changes, and
    /// while the database refuses to save them.
    pub(super) fn has_unsaved_tail(&self) -> bool {
        let seen = self.database.last_alive();
        seen.is_some_and(|seen| self.tail_of(seen, self.leader_seen).is_some())
    }

    fn tail_of(&self, seen: &Observation, leader: FencingToken) -> Option<Tail> {
        // A driver may report a resynced database as a new copy. `Stored` then forgets that it was
        // told to follow this leader.
        let has_resynced = seen.role.is_linked() && self.database.followed() == leader;
        (self.stored.unsaved_tail(&seen.log, leader)).filter(|_| !has_resynced)
    }

    pub(super) fn follower_order(&self, now: Time) -> Order {
        let Some(seen) = self.database.last() else {
            return Order::Observe;
        };
        if self.keeps_inherited_primary(now) {
            return Order::Observe;
        }
        let phase = self.session.poll().map(|poll| poll.phase);
        if self.tenure.is_stopping() || matches!(phase, Some(PollPhase::Parking { .. })) {
            return Order::Park;
        }
        if !self.stored.is_managed {
            return Order::Observe;
        }
        if self.is_passed_over() {
            return Order::Park;
        }
        let Some((leader, serving)) = self.leader(now) else {
            // It stays with its primary: that may be writable by promises.
            let must_park = seen.role.may_take_writes() || self.has_lost_primary(now, &seen.role);
            return if must_park {
                Order::Park
            } else {
                Order::Observe
            };
        };
        if let Some(tail) = self.unsaved_tail(now) {
            return match seen.role {
                Role::Parked => Order::Save(tail),
                _ => Order::Park,
            };
        }
        let has_joined = self.position(now).map(|at| at.token) == Some(serving.token);
        // A server that has restarted is parked by its module, not by an operator.
        let may_be_by_hand = match seen.role {
            Role::Following { .. } => true,
            Role::Parked => self.sync.has_synced(),
            _ => false,
        };
        let Settings { node, port, .. } = &self.settings;
        let is_admitted = serving.admitted.contains(node)
            && serving.ports.get(node).is_none_or(|known| known == port);
        match leader.status.address.clone() {
            _ if !is_admitted => Order::Park,
            _ if self.options.is_paused && has_joined && may_be_by_hand => Order::Observe,
            // Its last position is known only once it no longer gets the old tenure's writes.
            Some(address) if seen.role.may_get_writes_besides(&address) => Order::Park,
            Some(address) if !seen.is_loading() => Order::Follow {
                token: serving.token,
                address,
            },
            _ => Order::Observe,
        }
    }

    /// Whether the server that this one follows may have become a replica. A full sync through it
    /// would wipe this copy's tail before that is saved.
    fn has_lost_primary(&self, now: Time, role: &Role) -> bool {
        let joined = self.position(now).unwrap_or_default().token;
        let own = joined.max(self.database.followed());
        matches!(role, Role::Following { .. })
            && !self.is_promised(now)
            && !self.options.is_paused
            && (self.session.is_cut_off(now) || self.stored.fence > own)
    }

    /// The tenure of a primary that reaches the servers but not this node, if enough members are in
    /// reach to elect another and to follow it.
    fn unreachable_primary(&self, now: Time) -> Option<FencingToken> {
        let (leader, set) = self.session.leader().zip(self.session.set())?;
        let is_heard = leader.node == self.settings.node
            || self.peers.fresh(now).any(|peer| peer.node == leader.node)
            || self.is_promised(now);
        let voters = self.peers.fresh(now).filter(|peer| peer.has_vote(set));
        let are_enough = voters.count() + 1 >= set.answers_needed().max(set.acks as usize + 1);
        (!is_heard && are_enough && self.is_member() && !self.options.is_paused)
            .then_some(leader.token)
    }

    pub(super) fn step_suspicion(&mut self, now: Time) {
        let Some(token) = self.unreachable_primary(now) else {
            return self.session.trust_leader();
        };
        // By then the session of a lost host has ended.
        if self.session.suspect_leader(now, self.settings.ttl / 4)
            && let Some(tenure) = self.servers.tenure(token)
        {
            self.outputs.push(Output::Suspect(tenure.clone()));
        }
    }

    /// Whether a promise of either kind keeps this node from answering a poll.
    pub(super) fn is_promised(&self, now: Time) -> bool {
        now < self.promised_until.max(self.link_promised_until())
    }

    /// The token of the poll that this node could answer, or zero.
    pub(super) fn polled(&self, now: Time) -> FencingToken {
        // Electing a copy that lags would lose writes that a working primary still has.
        let lags = self.leader(now).is_some() && self.is_behind(now);
        if lags {
            FencingToken::ZERO
        } else {
            self.session.polled(now)
        }
    }

    /// Whether enough members are ready to elect a tenure's successor. Stopping a working primary
    /// any sooner would leave the set without one.
    pub(super) fn can_replace(&self, now: Time, token: FencingToken) -> bool {
        let Some(set) = self.session.set() else {
            return false;
        };
        let is_ready = |peer: &&Status| peer.polled > token && peer.has_vote(set);
        let peers = self.peers.fresh(now);
        let own = self.polled(now) > token && self.may(now, Purpose::Vote);
        peers.filter(is_ready).count() + usize::from(own) >= set.answers_needed().max(1)
    }

    /// The first answers that suffice decide a poll, so copies with more data should give them.
    fn answer_delay(&self, now: Time, own: DataPosition) -> Duration {
        let needs_all_replicas = self.session.set().is_none_or(|set| set.acks <= 1);
        let is_ahead = |peer: &Status| peer.position > Some(own);
        let is_awaited = |peer: &Status| peer.is_rejoining && peer.position >= Some(own);
        if self.peers.fresh(now).any(is_awaited) {
            REJOIN_TIMEOUT
        } else if !needs_all_replicas && self.peers.fresh(now).any(is_ahead) {
            ANSWER_TIME
        } else {
            Duration::ZERO
        }
    }

    /// Waits out this node's promise, then has the database parked, then answers.
    pub(super) fn step_poll(&mut self, now: Time) {
        let decided = self.session.leader().map(|leader| leader.token);
        self.session.end_poll(decided.unwrap_or_default());
        let Some(&Poll { token, phase, .. }) = self.session.poll() else {
            return;
        };
        let is_promised = self.is_promised(now);
        let primary = self.leader(now).map(|(_, serving)| serving.token);
        if is_promised && primary.is_some_and(|primary| !self.can_replace(now, primary)) {
            return;
        }
        // No promise is given from here on.
        self.raise_fence(token);
        let since = match phase {
            _ if is_promised => return self.session.set_poll_phase(PollPhase::Waiting),
            PollPhase::Waiting => now,
            PollPhase::Parking { since } => since,
        };
        self.session.set_poll_phase(PollPhase::Parking { since });
        self.answer_poll(now, token, since);
    }

    /// The answer of a copy that a full sync has left without data. It cannot lead, so it answers
    /// only if enough members are polled, and one of them has more than it ever confirmed.
    fn outranked_position(
        &self,
        now: Time,
        token: FencingToken,
        seen: &Observation,
    ) -> Option<DataPosition> {
        let (dropped, set) = (self.stored.dropped_position(seen)?, self.session.set()?);
        let is_voter = |peer: &&Status| peer.polled >= token && peer.has_vote(set);
        let voters = Vec::from_iter(self.peers.fresh(now).filter(is_voter));
        let is_outranked = voters.iter().any(|peer| peer.position > Some(dropped));
        (is_outranked && voters.len() + 1 >= set.answers_needed()).then_some(dropped)
    }

    /// Answers once the database is parked. No promise has bound this node since `free_at`.
    fn answer_poll(&mut self, now: Time, token: FencingToken, free_at: Time) {
        let Some(seen) = self.database.parked_since(now, free_at) else {
            return;
        };
        let held = self.stored.position_to_lead(seen);
        let Some(position) = held.or_else(|| self.outranked_position(now, token, seen)) else {
            if !seen.is_loading() && now >= free_at + LINEAGE_TIMEOUT {
                self.stored.replace_copy(seen, self.new_data_id(now));
                self.session.report_soon(now);
            }
            return;
        };
        let is_trusted = held.is_none() || self.stored.trusts_position(&seen.log);
        let data = self.stored.data().expect("the database was observed");
        // The servers take an answer only for the copy that stands.
        let assignment = self.session.assignment();
        let stands = assignment.is_some_and(|assignment| assignment.standing == Some(data));
        if !stands || now < free_at + self.answer_delay(now, position) {
            return;
        }
        let tenure = self.session.answer_poll();
        (self.stored.promise, self.promised_until) = (None, Time::ZERO);
        self.stored.link_promise = None;
        // After a restore, the poll needs the other answers too.
        self.rejoins_until = self.rejoins_until.min(now + ANSWER_TIME);
        let mut answer = PollAnswer::of_copy(data, position, self.stored.confirmed);
        answer.detects_loss = is_trusted;
        let report = ReplicaReport::Answer { tenure, answer };
        self.outputs.push(Output::Report(report));
    }
}
