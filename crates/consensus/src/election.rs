//! Pre-votes, votes and candidacies (thesis, sections 3.4, 9.6).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_types::{ReplicaId, Term, Time};

use crate::leader::Leading;
use crate::pace::FLOOR_HELD;
use crate::{Consensus, HardState, LogPosition, Message, Output, Payload, Role};

impl<C: Payload> Consensus<C> {
    /// Restarts the election timeout, counted from `from`. Ranks keep replicas from standing at the
    /// same time. After two failed rounds (they may know different successions) a random part is
    /// added, which grows with each failure.
    pub(crate) fn restart_election_timeout(&mut self, from: Time) {
        let election_timeout = self.election_timeout();
        let rank = self.timing.pace.delay_of(self.config.id);
        let jitter = match self.candidacy.rounds_failed {
            0 | 1 => Duration::ZERO,
            failed => {
                let widest = election_timeout * (1 << (failed - 2).min(3));
                let nanos = u64::try_from(widest.as_nanos()).unwrap_or(u64::MAX).max(1);
                Duration::from_nanos(self.rng.u64(0..nanos))
            }
        };
        self.candidacy.deadline = from + election_timeout + rank + jitter;
    }

    /// Does what is due at a replica that does not lead.
    pub(crate) fn on_election_tick(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        if now >= self.held_until() {
            self.grant_held_pre_votes(now, out);
        }
        if !self.may_stand() {
            return;
        }
        if now >= self.campaign_due() {
            if now.since(self.campaign_due()) > self.timing.pace.heartbeat_interval {
                // This replica was paused, so its pre-votes may be long out of date.
                self.become_pre_candidate(now, out);
            } else {
                self.campaign(now, out);
            }
            return;
        }
        if now < self.candidacy.deadline {
            return;
        }
        if self.disk.slow_syncs.is_electing(now) {
            self.candidacy.deadline = now + self.timing.pace.heartbeat_interval;
            return;
        }
        // A tick this late means that this replica was paused and may not have read the leader's
        // messages. Wait a little longer, once.
        let late = now.since(self.candidacy.deadline);
        if late > self.timing.pace.heartbeat_interval && !self.candidacy.is_second_chance {
            self.candidacy.is_second_chance = true;
            self.candidacy.deadline = now + self.timing.pace.heartbeat_interval;
            return;
        }
        self.become_pre_candidate(now, out);
    }

    /// When a pre-candidate that let others go first stands for election; otherwise [`Time::MAX`].
    pub(crate) fn campaign_due(&self) -> Time {
        match self.role {
            Role::PreCandidate => self.candidacy.campaigns_at.unwrap_or(Time::MAX),
            _ => Time::MAX,
        }
    }

    /// When held pre-votes are granted unless the leader is heard before; [`Time::MAX`] if none is
    /// held.
    pub(crate) fn held_until(&self) -> Time {
        if self.candidacy.held_pre_votes.is_empty() || self.role == Role::Leader {
            return Time::MAX;
        }
        let silent = self.leader_heard_at + self.patience();
        match self.leader {
            Some(_) => silent.min(self.candidacy.hint.acts_at()),
            None => Time::ZERO,
        }
    }

    /// Grants the held pre-votes now that the leader is believed dead, so that a candidate that was
    /// a moment too early need not ask again.
    fn grant_held_pre_votes(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        for (from, (term, last)) in std::mem::take(&mut self.candidacy.held_pre_votes) {
            self.on_pre_vote_request(now, from, term, last, out);
        }
    }

    /// Sends a newly connected voter the request that the others already have.
    pub(crate) fn ask_again(&mut self, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        if !self.is_asked(peer) || self.candidacy.votes.contains_key(&peer) {
            return;
        }
        let (term, last) = (self.hard_state.term, self.log.last());
        let is_voter = self.configuration().is_voter(peer);
        match self.role {
            Role::PreCandidate => {
                let term = term.next();
                self.send(peer, Message::PreVoteRequest { term, last }, out);
            }
            Role::Candidate if is_voter => {
                self.send(peer, Message::VoteRequest { term, last }, out);
            }
            Role::Candidate | Role::Follower | Role::Leader => {}
        }
    }

    /// Whether `peer` is asked for its pre-vote. After a failed round this replica asks everybody,
    /// since it may not know the current voters. Only the voters that it knows count, but the
    /// others can reveal that they are ahead.
    fn is_asked(&self, peer: ReplicaId) -> bool {
        let configuration = self.configuration();
        configuration.is_voter(peer)
            || (self.candidacy.rounds_failed > 0 && !configuration.was_removed(peer))
    }

    /// Begins a later term, and forgets everything about the leader of the last one.
    pub(crate) fn enter_term(&mut self, term: Term, voted_for: Option<ReplicaId>) {
        self.hard_state = HardState { term, voted_for };
        self.disk.is_behind = true;
        self.verified = self.commit;
        self.opening = None;
        self.candidacy.held_pre_votes.clear();
        self.candidacy.rivals.clear();
        self.candidacy.campaigns_at = None;
        self.candidacy.hint.forget();
    }

    /// Becomes a follower without a known leader, in `term`, which may be the current one.
    pub(crate) fn become_follower(&mut self, now: Time, term: Term, out: &mut Vec<Output<C>>) {
        assert!(
            term >= self.hard_state.term,
            "the term fell from {:?} to {term:?}",
            self.hard_state.term
        );
        if term > self.hard_state.term {
            self.enter_term(term, None);
            self.candidacy.adoption.forget();
            self.note_stall(now);
            if self.reaches_quorum(now) {
                // A healthy leader was taken for dead: timeouts are too short here.
                let timeout = self.window();
                let floor = (timeout * 2).min(self.config.timing_bounds.detection_max);
                self.timing.floor = Some((floor, now + FLOOR_HELD));
            }
        }
        if self.role == Role::Leader {
            // This drops its rounds and any transfer: nothing that this leader began can be
            // confirmed.
            self.leading = None;
            self.restart_election_timeout(now);
        }
        self.role = Role::Follower;
        self.leader = None;
        self.candidacy.votes.clear();
        self.announce(out);
    }

    /// Asks whether it could win, before it disturbs anyone with a new term.
    pub(crate) fn become_pre_candidate(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        if matches!(self.role, Role::PreCandidate | Role::Candidate) {
            self.candidacy.rounds_failed = self.candidacy.rounds_failed.saturating_add(1);
        }
        self.restart_election_timeout(now);
        self.role = Role::PreCandidate;
        self.leader = None;
        self.candidacy.adoption.give_up();
        self.candidacy.is_second_chance = false;
        self.candidacy.rivals.clear();
        self.candidacy.campaigns_at = None;
        // Its own pre-vote promises nothing, so it counts at once.
        self.candidacy.votes = BTreeMap::from([(self.config.id, true)]);
        self.announce(out);
        if self.has_won_votes() {
            self.campaign(now, out);
            return;
        }
        let (term, last) = (self.hard_state.term.next(), self.log.last());
        let members = self.configuration().replicas();
        let all: BTreeSet<ReplicaId> = members.union(&self.candidacy.newcomers).copied().collect();
        for peer in all {
            if peer != self.config.id && self.is_asked(peer) {
                self.send(peer, Message::PreVoteRequest { term, last }, out);
            }
        }
    }

    /// Stands for election in a new term.
    pub(crate) fn campaign(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        assert!(self.role != Role::Leader, "a leader stands again");
        self.restart_election_timeout(now);
        self.candidacy.deadline = self.candidacy.deadline + self.disk.slow_syncs.stand(now);
        self.enter_term(self.hard_state.term.next(), Some(self.config.id));
        self.candidacy.adoption.forget();
        self.role = Role::Candidate;
        self.leader = None;
        // Its own vote counts once it is durable: `count_own_vote`.
        self.candidacy.votes.clear();
        self.announce(out);
        self.flush(out);
        let (term, last) = (self.hard_state.term, self.log.last());
        // Like every message, these wait until the vote is durable. A candidate that forgot its own
        // vote could vote for another one in the same term.
        for voter in self.configuration().voters() {
            if voter != self.config.id {
                self.send(voter, Message::VoteRequest { term, last }, out);
            }
        }
    }

    /// Counts a candidate's own vote if it is durable.
    pub(crate) fn count_own_vote(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        if self.disk.hard_state == self.hard_state {
            self.candidacy.votes.insert(self.config.id, true);
            self.become_leader_if_elected(now, out);
        }
    }

    pub(crate) fn on_pre_vote_request(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        last: LogPosition,
        out: &mut Vec<Output<C>>,
    ) {
        // Only pre-votes are sticky (protocol, section 1). Refusing a real vote while a leader is
        // heard could lock everybody out through a higher term.
        let could_vote = self.could_vote(from, term) && !self.backs_rival_of(from, now);
        let has_log = last >= self.log.last();
        let hears_leader = self.hears_leader(now);
        if could_vote && hears_leader && self.role != Role::Leader {
            self.candidacy.held_pre_votes.insert(from, (term, last));
        }
        let granted = could_vote && has_log && !hears_leader;
        let only_log = could_vote && !has_log && !hears_leader;
        if granted {
            // The sender stands next. Standing before it has had its chance would split the votes.
            self.candidacy.deadline = self.candidacy.deadline.max(now + self.timing.pace.gap);
            self.disk.slow_syncs.note_grant(now);
            if self.role == Role::PreCandidate && self.goes_after(from, last) {
                self.candidacy.rivals.insert(from);
            }
        }
        let term = if granted { term } else { self.hard_state.term };
        let last = self.log.last();
        self.send(
            from,
            Message::PreVoteResponse {
                term,
                granted,
                last,
                only_log,
            },
            out,
        );
    }

    pub(crate) fn on_pre_vote_response(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        granted: bool,
        refused_for_log: Option<LogPosition>,
        out: &mut Vec<Output<C>>,
    ) {
        // A refusal with a higher term has already made this replica a follower.
        if self.role != Role::PreCandidate || (granted && term != self.hard_state.term.next()) {
            return;
        }
        self.candidacy.votes.insert(from, granted);
        if self.has_won_votes() {
            self.campaign_in_turn(now, out);
            return;
        }
        if let Some(last) = refused_for_log.filter(|_| !granted) {
            self.on_refused_for_log(from, last);
        }
        self.fetch_if_refused(out);
    }

    /// Stands for election, unless rivals come first. After a partition heals, all may stand at
    /// once, with each other's pre-votes, and split the votes. Rivals are only given time, since
    /// they may be unable to win.
    fn campaign_in_turn(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        let before = u32::try_from(self.candidacy.rivals.len()).unwrap_or(u32::MAX);
        if before == 0 {
            self.campaign(now, out);
        } else if self.candidacy.campaigns_at.is_none() {
            let at = now + (self.timing.pace.gap + self.disk.slow_syncs.election_time()) * before;
            self.candidacy.campaigns_at = Some(at);
            // Do not start a new round before that.
            self.candidacy.deadline = self.candidacy.deadline.max(at);
        }
    }

    /// Whether `other`, whose log ends at `last`, should be elected rather than this replica.
    fn goes_after(&self, other: ReplicaId, last: LogPosition) -> bool {
        let own = (self.timing.pace.delay_of(self.config.id), self.config.id);
        last > self.log.last() || (self.timing.pace.delay_of(other), other) < own
    }

    pub(crate) fn on_vote_request(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        last: LogPosition,
        out: &mut Vec<Output<C>>,
    ) {
        // This replica may be a voter without knowing it yet, so it does not look at its
        // configuration (thesis, section 4.2). Candidates ask and count only the voters of their
        // own.
        let granted =
            term == self.hard_state.term && self.could_vote(from, term) && last >= self.log.last();
        if granted && self.hard_state.voted_for.is_none() {
            self.hard_state.voted_for = Some(from);
            self.disk.is_behind = true;
        }
        if granted {
            self.candidacy.rounds_failed = 0;
            self.disk.slow_syncs.note_vote(now);
            self.restart_election_timeout(now);
        }
        // The response waits until the vote is durable, like every message.
        let term = self.hard_state.term;
        self.send(from, Message::VoteResponse { term, granted }, out);
    }

    pub(crate) fn on_vote_response(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        granted: bool,
        out: &mut Vec<Output<C>>,
    ) {
        if granted && self.role == Role::PreCandidate && term == self.hard_state.term {
            self.disk.slow_syncs.note_late_vote(now);
        }
        if self.role != Role::Candidate || term != self.hard_state.term {
            return;
        }
        self.candidacy.votes.insert(from, granted);
        self.become_leader_if_elected(now, out);
        if self.role == Role::Candidate && self.has_lost_votes() && self.candidacy.rounds_failed < 2
        {
            // Either the votes were split, or another candidate won, which is heard within a gap.
            // Ranks keep the next attempts apart.
            let again = now + self.timing.pace.gap + self.timing.pace.delay_of(self.config.id);
            self.candidacy.deadline = self.candidacy.deadline.min(again);
        }
    }

    /// The leader has stepped down, so only the rank and the random part are left to wait for.
    pub(crate) fn on_stepped_down(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        out: &mut Vec<Output<C>>,
    ) {
        if term != self.hard_state.term || self.leader != Some(from) || self.role != Role::Follower
        {
            return;
        }
        self.leader = None;
        self.restart_election_timeout(now);
        self.candidacy.deadline = self.candidacy.deadline - self.election_timeout();
        self.announce(out);
        self.grant_held_pre_votes(now, out);
    }

    fn become_leader_if_elected(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        // This replica's own vote is not required: a leader that is being removed votes like any
        // other. But its term must be durable, because everything it sends carries it.
        if !self.has_won_votes() || self.disk.hard_state != self.hard_state {
            return;
        }
        assert_eq!(self.role, Role::Candidate, "only a candidate is elected");
        self.role = Role::Leader;
        self.leader = Some(self.config.id);
        self.candidacy.votes.clear();
        self.candidacy.held_pre_votes.clear();
        self.candidacy.rounds_failed = 0;
        let own_term_index = self.log.last().index.next();
        self.leading = Some(Leading::new(
            own_term_index,
            self.round_last,
            (self.config.id, &self.peers()),
            (&self.timing.pace, self.config.timing),
            now,
        ));
        self.count_inherited_bytes();
        self.announce(out);
        self.begin_term(now, out);
    }

    fn could_vote(&self, from: ReplicaId, term: Term) -> bool {
        let HardState {
            term: own,
            voted_for,
        } = self.hard_state;
        term > own || (term == own && voted_for.is_none_or(|voted| voted == from))
    }

    /// Whether this replica leads, or believes its leader alive.
    #[must_use]
    pub fn hears_leader(&self, now: Time) -> bool {
        match self.leader {
            Some(leader) if leader == self.config.id => true,
            Some(_) => {
                now.since(self.leader_heard_at) < self.patience()
                    && now < self.candidacy.hint.acts_at()
            }
            None => false,
        }
    }

    /// How long a silent leader is believed alive when another voter wants to replace it: the
    /// shortest election timeout of all. Voters far from the leader stand later themselves, but
    /// believe those near it.
    pub(crate) fn patience(&self) -> Duration {
        self.timing.pace.election_timeout_min(self.config.timing)
    }

    fn has_won_votes(&self) -> bool {
        self.configuration()
            .has_election_quorum(|id| self.candidacy.votes.get(&id) == Some(&true))
    }

    /// Whether the remaining voters are too few to win.
    fn has_lost_votes(&self) -> bool {
        !self
            .configuration()
            .has_election_quorum(|id| self.candidacy.votes.get(&id) != Some(&false))
    }
}
