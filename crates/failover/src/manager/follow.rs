//! A replica's part: promises, polls, and whom to follow.

use std::time::Duration;

use quorate_types::{DataPosition, FencingToken, PollAnswer, ReplicaReport, TenureId, Time};

use super::{Manager, Output, Peer, Settings};
use crate::driver::{Observation, Order, Outage, Role, Tail};
use crate::status::{Promise, Question, Serving, Status};

/// How long a copy of an unknown history waits for a peer to explain it, before it gives up its
/// vote.
const LINEAGE_TIMEOUT: Duration = Duration::from_millis(500);
/// A node that has not heard from the servers for this long is not expected to answer a poll.
const CONTACT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a replica waits for the answer of a former primary that has more data.
pub(super) const REJOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a lagging replica delays its poll answer, so that fresher ones answer first.
const ANSWER_TIME: Duration = Duration::from_millis(150);

#[derive(Debug)]
pub(super) struct Poll {
    tenure: TenureId,
    token: FencingToken,
    /// When the promise was over, so that the database could be parked.
    free_at: Option<Time>,
}

impl Manager {
    /// The servers ask for this copy's position.
    pub fn on_poll(&mut self, now: Time, tenure: TenureId, token: FencingToken) {
        if token < self.stored.fence || token <= self.stored.led {
            return;
        }
        self.on_contact(now);
        self.hosting.polled = token;
        self.stop_leading(now);
        self.stored.is_managed = true;
        self.hosting.poll = Some(Poll {
            tenure,
            token,
            free_at: None,
        });
    }

    /// A peer or an operator asks for the status. Call [`step`](Self::step) before answering.
    pub fn on_question(&mut self, now: Time, question: Question) -> Status {
        if question.has_news {
            self.gossip.asked_at = None;
        }
        let token = question.token;
        let may_promise = token > FencingToken::ZERO && token == self.stored.fence;
        let duration_ms = self.settings.ttl.as_millis().try_into().unwrap_or(u64::MAX);
        let promise = may_promise.then_some(Promise { token, duration_ms });
        if promise.is_some() {
            self.stored.promise = promise;
            self.promised_until = self.promised_until.max(now + self.settings.ttl);
        }
        Status {
            promise,
            ..self.status(now)
        }
    }

    /// A peer has answered a question that was sent at `asked_at`.
    pub fn on_answer(&mut self, asked_at: Time, status: Status) {
        if self.stored.shard.is_some_and(|it| status.shard != Some(it)) {
            return;
        }
        if self.stored.shard.is_some() {
            self.stored.learn(&status.lineages);
            if let Some(serving) = &status.serving {
                self.raise_fence(serving.token);
                self.hosting.poll.take_if(|it| it.token <= serving.token);
            }
            if (self.stored.promise).is_some_and(|it| it.token <= status.stopped) {
                self.promised_until = Time::ZERO;
            }
            if let Some(lead) = &mut self.lead {
                lead.note_promise(asked_at, &status);
            }
        }
        let node = status.node.clone();
        self.peers.insert(node, Peer { status, asked_at });
    }

    pub(super) fn is_fresh(&self, now: Time, peer: &Peer) -> bool {
        now < peer.asked_at + self.settings.ttl
    }

    /// The peer that serves under the newest token.
    pub(super) fn leader(&self, now: Time) -> Option<(&Peer, &Serving)> {
        let fresh = self.peers.values().filter(|it| self.is_fresh(now, it));
        let serving = fresh.filter_map(|it| Some((it, it.status.serving.as_ref()?)));
        let newest = serving.max_by_key(|(_, it)| it.token);
        newest.filter(|(_, it)| it.token >= self.stored.fence)
    }

    /// The writes that the database would lose by following the leader.
    pub(super) fn unsaved_tail(&self, now: Time) -> Option<Tail> {
        self.tail_of(&self.database.seen.as_ref()?.it, self.leader(now)?.1.token)
    }

    /// Whether a restart would lose diverged writes. That stays so while the leader changes, and
    /// while the database refuses to save them.
    pub(super) fn has_unsaved_tail(&self) -> bool {
        let seen = match &self.database.outage {
            Some(Outage::Stopped(_)) => None,
            Some(Outage::Refusing { seen, .. }) => Some(&**seen),
            _ => self.database.seen.as_ref().map(|it| &it.it),
        };
        seen.is_some_and(|it| self.tail_of(it, self.database.leader_seen).is_some())
    }

    fn tail_of(&self, seen: &Observation, leader: FencingToken) -> Option<Tail> {
        // Its position may not show yet that it has resynced.
        let has_resynced = seen.role.is_linked() && self.database.followed == leader;
        (self.stored.unsaved_tail(&seen.log, leader)).filter(|_| !has_resynced)
    }

    pub(super) fn follower_order(&self, now: Time) -> Order {
        let Some(seen) = &self.database.seen else {
            return Order::Observe;
        };
        let is_polled = (self.hosting.poll.as_ref()).is_some_and(|it| it.free_at.is_some());
        if self.stopping.is_some() || is_polled {
            return Order::Park;
        }
        if !self.stored.is_managed {
            return Order::Observe;
        }
        let Some((leader, serving)) = self.leader(now) else {
            // It stays with its primary: that may be writable by promises.
            return match seen.it.role.may_take_writes() || self.has_lost_primary(now, &seen.it.role)
            {
                true => Order::Park,
                false => Order::Observe,
            };
        };
        if let Some(tail) = self.unsaved_tail(now) {
            return match seen.it.role {
                Role::Parked => Order::Save(tail),
                _ => Order::Park,
            };
        }
        let has_joined = self.position(now).map(|it| it.token) == Some(serving.token);
        // A server that has restarted is parked by its module, not by an operator.
        let may_be_by_hand = match seen.it.role {
            Role::Following { .. } => true,
            Role::Parked => self.sync.has_synced(),
            _ => false,
        };
        let Settings { node, port, .. } = &self.settings;
        let is_admitted =
            serving.admitted.contains(node) && serving.ports.get(node).is_none_or(|it| it == port);
        match leader.status.address.clone() {
            _ if !is_admitted => Order::Park,
            _ if self.wishes.is_paused && has_joined && may_be_by_hand => Order::Observe,
            // Its last position is known only once it no longer gets the old tenure's writes.
            Some(address) if seen.it.role.may_get_writes_besides(&address) => Order::Park,
            Some(address) => Order::Follow {
                token: serving.token,
                address,
            },
            None => Order::Observe,
        }
    }

    /// Whether the server that this one follows may have become a replica. A full sync through it
    /// would wipe this copy's tail before that is saved.
    fn has_lost_primary(&self, now: Time, role: &Role) -> bool {
        let own = self
            .position(now)
            .unwrap_or_default()
            .token
            .max(self.database.followed);
        matches!(role, Role::Following { .. })
            && now >= self.promised_until
            && !self.wishes.is_paused
            && (self.is_cut_off(now) || self.stored.fence > own)
    }

    pub(super) fn is_cut_off(&self, now: Time) -> bool {
        now >= self.hosting.contact_at + 2 * CONTACT_TIMEOUT
    }

    pub(super) fn polled(&self, now: Time) -> FencingToken {
        // Electing a copy that lags would lose writes that a working primary still has.
        let lags = self.leader(now).is_some() && self.is_behind(now);
        match now < self.hosting.contact_at + CONTACT_TIMEOUT && !lags {
            true => self.hosting.polled,
            false => FencingToken::ZERO,
        }
    }

    /// Whether enough members are ready to elect a tenure's successor. Stopping a working primary
    /// any sooner would leave the set without one.
    pub(super) fn can_replace(&self, now: Time, token: FencingToken) -> bool {
        let Some(set) = self.hosting.assignment.as_ref().map(|it| &it.set) else {
            return false;
        };
        let is_ready = |Peer { status, .. }: &&Peer| status.polled > token && status.has_vote(set);
        let peers = self.peers.values().filter(|it| self.is_fresh(now, it));
        let own = self.polled(now) > token && self.position(now).is_some() && self.is_member();
        peers.filter(is_ready).count() + usize::from(own) >= set.answers_needed().max(1)
    }

    /// The first answers that suffice decide a poll, so copies with more data should give them.
    fn answer_delay(&self, now: Time, own: DataPosition) -> Duration {
        let needs_all_replicas =
            (self.hosting.assignment.as_ref()).is_none_or(|it| it.set.acks <= 1);
        let delay = |peer: &Peer| match peer.status.position > Some(own) && self.is_fresh(now, peer)
        {
            true if peer.status.is_rejoining => REJOIN_TIMEOUT,
            true if !needs_all_replicas => ANSWER_TIME,
            _ => Duration::ZERO,
        };
        self.peers.values().map(delay).max().unwrap_or_default()
    }

    pub(super) fn answer_poll(&mut self, now: Time) {
        let leader = self
            .hosting
            .assignment
            .as_ref()
            .and_then(|it| it.leader.as_ref());
        let decided = leader.map_or(FencingToken::ZERO, |it| it.token);
        self.hosting.poll.take_if(|it| it.token <= decided);
        let backs_primary = now < self.promised_until
            && (self.leader(now)).is_some_and(|(_, it)| !self.can_replace(now, it.token));
        let Some(poll) = self.hosting.poll.as_mut().filter(|_| !backs_primary) else {
            return;
        };
        // No promise is given from here on.
        self.stored.fence = self.stored.fence.max(poll.token);
        if now < self.promised_until {
            poll.free_at = None;
            return;
        }
        let free_at = *poll.free_at.get_or_insert(now);
        // An earlier order to follow may still have been under way.
        let is_parked = |seen: &&super::Seen| {
            let last = self.database.order.as_ref().map(|(order, _)| order);
            seen.it.role == Role::Parked && seen.ordered_at >= free_at && last == Some(&Order::Park)
        };
        let Some(seen) = self.current(now).filter(is_parked) else {
            return;
        };
        let Some(position) = self.stored.position(&seen.it.log) else {
            if now >= free_at + LINEAGE_TIMEOUT {
                let (seen, id) = (seen.it.clone(), self.new_data_id(now));
                self.stored.replace_copy(&seen, id);
                self.hosting.report_at = now;
            }
            return;
        };
        let data = self.stored.data().expect("the database was observed");
        // The servers take an answer only for the copy that stands.
        if self.hosting.assignment.as_ref().and_then(|it| it.standing) != Some(data) {
            return;
        }
        if now < free_at + self.answer_delay(now, position) {
            return;
        }
        let tenure = self.hosting.poll.take().expect("it was found above").tenure;
        self.stored.promise = None;
        let mut answer = PollAnswer::of_copy(data, position, self.stored.confirmed);
        answer.detects_loss = true;
        let report = ReplicaReport::Answer { tenure, answer };
        self.outputs.push(Output::Report(report));
    }
}
