//! What only a leader does: serve calls once an own-term entry is applied, confirm rounds, expire
//! sessions, end revocations, advance cluster time (protocol, sections 1 to 4).

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_consensus::{Output as Order, RoundId, TransferError};
use quorate_coord::{Command, Envelope, Event, RequestKey, State};
use quorate_types::{
    ClusterTime, ContractVersion, FeatureLevel, LogIndex, Principal, SessionKey, Term, Time,
    TraceId, WallTime,
};

use crate::ballots::KeysHeard;
use crate::call::{Proposal, Refusal, Request, Response};
use crate::congestion::Congestion;
use crate::lease::{Leases, Logged};
use crate::members::ChangeCall;
use crate::output::Output;
use crate::pending::{Confirming, Origin, Queued};
use crate::planning::Planning;
use crate::renewal::Renewal;
use crate::replica::Replica;
use crate::revocation::Revoked;
use crate::silence::Speaker;
use crate::spread_pace::SpreadPace;

/// Most sessions or tenures that one command of the leader ends.
const END_BATCH_MAX: usize = 10_000;
/// How long to wait after the log refused one of the leader's own commands.
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// A leader's memory, dropped with its leadership.
#[derive(Debug)]
pub(crate) struct Lead {
    pub(crate) term: Term,
    /// When it won the election. Every TTL starts again from here.
    pub(crate) elected_at: Time,
    /// When sessions last spoke to other servers, as reported before this leader serves.
    spoken: BTreeMap<SessionKey, Time>,
    /// The highest feature level in its log, committed or not.
    pub(crate) level_logged: FeatureLevel,
    /// Whether it has appended an identity for the cluster.
    pub(crate) has_drawn_identity: bool,
    pub(crate) keys: KeysHeard,
    /// Stalls of the step loop that are not yet added to the deadlines (protocol, section 2).
    stalled: Duration,
    /// Present once an own-term entry is applied.
    pub(crate) serving: Option<Serving>,
}

impl Lead {
    pub(crate) fn new(term: Term, elected_at: Time, level_logged: FeatureLevel) -> Self {
        Self {
            term,
            elected_at,
            spoken: BTreeMap::new(),
            level_logged,
            has_drawn_identity: false,
            keys: KeysHeard::default(),
            stalled: Duration::ZERO,
            serving: None,
        }
    }

    /// Another server reports which sessions spoke there recently, and how many milliseconds ago.
    pub(crate) fn note_spoken(&mut self, ages_ms: Vec<(SessionKey, u64)>, now: Time) {
        for (session, age_ms) in ages_ms {
            let at = now - Duration::from_millis(age_ms);
            match &mut self.serving {
                Some(serving) => serving.leases.postpone_mark(session, at),
                None => {
                    let newest = self.spoken.entry(session).or_insert(at);
                    *newest = at.max(*newest);
                }
            }
        }
    }

    /// The step loop stalled for this long.
    pub(crate) fn note_stall(&mut self, stall: Duration) {
        self.stalled += stall;
    }

    /// Adds stalls to the deadlines, once the step loop is on time again or something would be due.
    /// So a row of late steps uses up only one of a session's grace periods.
    pub(crate) fn credit_stalls(&mut self, now: Time) {
        if !self.stalled.is_zero()
            && let Some(serving) = &mut self.serving
        {
            serving
                .leases
                .stalled(std::mem::take(&mut self.stalled), now);
        }
    }
}

/// The memory of a leader that serves.
#[derive(Debug)]
pub(crate) struct Serving {
    pub(crate) leases: Leases,
    /// Cluster time at takeover, and the local time then.
    stamp: (ClusterTime, Time),
    /// An `Advance` that is appended but not yet applied.
    advance: Option<LogIndex>,
    /// Commands that end sessions, appended but not yet applied.
    ending: BTreeMap<LogIndex, Vec<SessionKey>>,
    /// Removals of silence marks, appended but not yet applied.
    unmarking: BTreeMap<LogIndex, Vec<SessionKey>>,
    /// The last entry that marks silent sessions. Marks are renewed only once it is applied, so that
    /// writes wait for one such entry at most.
    marking: LogIndex,
    congestion: Congestion,
    /// Which servers need to be told again what silent sessions have left.
    pub(crate) renewal: Renewal,
    /// No own command is proposed before this, because the log refused one.
    retry_at: Time,
    spread: SpreadPace,
    pub(crate) planning: Planning,
}

impl Serving {
    /// The cluster time of an entry proposed at `now`: its value at takeover, plus the time since
    /// on this leader's clock.
    pub(crate) fn stamp_at(&self, now: Time) -> ClusterTime {
        let (base, since) = self.stamp;
        base.plus_ms(u64::try_from(now.since(since).as_millis()).unwrap_or(u64::MAX))
    }

    /// The next cluster time that the state or the planners wait for.
    fn next_advance(&self, state: &State) -> Option<ClusterTime> {
        state
            .next_deadline()
            .into_iter()
            .chain(self.planning.awaited_time(state))
            .min()
    }

    /// When cluster time will reach `at`.
    fn time_of(&self, at: ClusterTime) -> Time {
        let (base, since) = self.stamp;
        since + Duration::from_millis(at.ms_since(base))
    }

    pub(crate) fn on_event(&mut self, event: &Event, state: &State, now: Time) {
        self.spread.on_event(event);
        match event {
            Event::SessionOpened { session, ttl_ms } => {
                let found = state.session(session.id);
                let speaker = found.map_or(Speaker::Lease, |it| Speaker::of(it, state));
                self.leases
                    .opened(*session, Duration::from_millis(*ttl_ms), speaker, now);
            }
            Event::SessionRevoked { session } | Event::SessionEnded { session, .. } => {
                self.leases.ended(*session);
            }
            _ => {}
        }
    }

    /// An entry was applied. If it should have ended sessions but did not, they continue.
    pub(crate) fn applied(&mut self, index: LogIndex) {
        if self.advance == Some(index) {
            self.advance = None;
        }
        self.spread.applied(index);
        for session in self.unmarking.remove(&index).unwrap_or_default() {
            self.leases.unmark_applied(session, index);
        }
        for session in self.ending.remove(&index).unwrap_or_default() {
            // Most ends succeed, so check that first. The log may have another end of this session.
            if self.leases.is_ending(session)
                && !self
                    .ending
                    .values()
                    .flatten()
                    .any(|other| *other == session)
            {
                self.leases.end_refused(session);
            }
        }
    }
}

impl Replica {
    pub(crate) fn serving_mut(&mut self) -> Option<&mut Serving> {
        self.lead.as_mut().and_then(|lead| lead.serving.as_mut())
    }

    /// When the leader next has something to do by itself.
    pub(crate) fn lead_deadline(&self, lead: &Lead) -> Option<Time> {
        let serving = lead.serving.as_ref().filter(|_| self.may_serve())?;
        let advance = match serving.advance {
            None => serving
                .next_advance(&self.state)
                .map(|at| serving.time_of(at)),
            Some(_) => None,
        };
        let due = [
            serving.leases.next_due(),
            self.revocations.next_due(),
            serving.planning.next_due(&self.state),
            advance,
        ]
        .into_iter()
        .flatten()
        .min()?;
        Some(due.max(serving.retry_at))
    }

    pub(crate) fn lead_duties(
        &mut self,
        now: Time,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        let Some(lead) = &self.lead else { return };
        if lead.serving.is_none() {
            let own_term = self
                .consensus
                .own_term_index()
                .expect("a leader has appended an entry of its term");
            if self.applied.index < own_term {
                return;
            }
            self.take_over(now);
        }
        if !self.may_serve() {
            self.raise_level(now, orders);
            return self.draw_identity(now, orders);
        }
        self.serve_queued(now, orders, out);
        let (commit, last) = (self.commit(), self.last_index());
        let bytes = self.consensus.uncommitted_bytes();
        let serving = self.serving_mut().expect("it serves");
        serving.congestion.note(now, commit, last, bytes);
        self.end_silence(now, orders);
        self.renew_marks(now, orders);
        self.end_revoked(now, orders);
        self.advance(now, orders);
        self.spread(now, orders);
        self.plan(now, orders, out);
        self.finish_probes(now, orders, out);
        self.follow_policies(now, orders, out);
        self.raise_level(now, orders);
    }

    fn take_over(&mut self, now: Time) {
        let peers = self.consensus.progress().into_iter().map(|peer| peer.id);
        let renewal = Renewal::new(peers, self.last_index(), now);
        let lead = self.lead.as_mut().expect("only a leader takes over");
        let leases = Leases::take_over(
            self.config.drift,
            &self.state,
            &self.silence,
            &std::mem::take(&mut lead.spoken),
            lead.elected_at,
            now,
        );
        lead.serving = Some(Serving {
            leases,
            stamp: (self.state.cluster_time(), now),
            advance: None,
            ending: BTreeMap::new(),
            unmarking: BTreeMap::new(),
            marking: LogIndex::ZERO,
            congestion: Congestion::default(),
            renewal,
            retry_at: Time::ZERO,
            spread: SpreadPace::new(),
            planning: Planning::default(),
        });
    }

    /// Serves the queued calls. Keep-alives and reads that arrived together share one confirmation
    /// round.
    fn serve_queued(
        &mut self,
        now: Time,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        if self.pending.queued.is_empty() {
            return;
        }
        // First, so that stalls are not added to deadlines that start with a keep-alive read now.
        if let Some(lead) = &mut self.lead {
            lead.credit_stalls(now);
        }
        let mut proposals = Vec::new();
        let mut confirming = Vec::new();
        let mut spoke_again = Vec::new();
        for Queued {
            origin, request, ..
        } in std::mem::take(&mut self.pending.queued)
        {
            match request {
                Request::Propose(proposal) => proposals.push((origin, *proposal)),
                Request::KeepAlive { session, seq } => {
                    let serving = self
                        .serving_mut()
                        .expect("calls are served by a serving leader");
                    if serving.leases.is_ending(session) {
                        confirming.push(Confirming::Unheard {
                            origin,
                            session,
                            seq,
                        });
                        continue;
                    }
                    let mut after = LogIndex::ZERO;
                    if serving.leases.is_answerable(session) {
                        match serving.leases.heard(session, now) {
                            Logged::Heard => {}
                            Logged::Unmarking(index) => after = index,
                            Logged::Marked(_) => {
                                spoke_again.push((origin, session, seq));
                                continue;
                            }
                        }
                    }
                    confirming.push(Confirming::KeepAlive {
                        origin,
                        session,
                        seq,
                        after,
                    });
                }
                Request::Read => {
                    // The index at arrival, after an own-term entry was applied, covers everything
                    // acknowledged before. Nobody has seen later entries yet, even if they are
                    // committed.
                    confirming.push(Confirming::Read {
                        origin,
                        index: self.applied.index,
                    });
                }
                Request::SessionAge { session } => {
                    confirming.push(Confirming::SessionAge { origin, session });
                }
                Request::TransferLeader { to } => {
                    let response = match self.consensus.transfer(now, to, orders) {
                        Ok(()) => Response::Transferring,
                        // An earlier attempt succeeded, but its answer was lost.
                        Err(TransferError::NotAnotherVoter { to }) if to == self.id() => {
                            Response::Transferring
                        }
                        Err(TransferError::InProgress { to: under_way })
                            if to.is_none_or(|to| to == under_way) =>
                        {
                            Response::Transferring
                        }
                        Err(_) => Response::Refused(Refusal::BadTransfer),
                    };
                    self.pending.answer(origin, response, out);
                }
                Request::ChangeMembers { change, dry_run } => {
                    let call = ChangeCall {
                        origin: Some(origin),
                        change,
                        dry_run,
                    };
                    self.change_members(now, call, orders, out);
                }
            }
        }
        confirming.extend(self.unmark(now, spoke_again, orders, out));
        self.confirm(now, confirming, orders, out);
        self.propose(now, proposals, orders, out);
    }

    /// Removes the marks of sessions that spoke again. Their keep-alives are answered only after
    /// that is applied. Otherwise a leader that does not know of the answer could end the sessions
    /// by their marks.
    fn unmark(
        &mut self,
        now: Time,
        spoke_again: Vec<(Origin, SessionKey, u64)>,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) -> Vec<Confirming> {
        if spoke_again.is_empty() {
            return Vec::new();
        }
        if self.consensus.awaits_successor(now) {
            // A refusal would end the stream of an etcd client, with all its other leases.
            let deadline = now + self.config.queue_timeout();
            let again = spoke_again
                .into_iter()
                .map(|(origin, session, seq)| Queued {
                    origin,
                    request: Request::KeepAlive { session, seq },
                    deadline,
                });
            self.pending.queued.extend(again);
            return Vec::new();
        }
        let mut sessions: Vec<_> = spoke_again.iter().map(|(_, session, _)| *session).collect();
        sessions.sort_unstable();
        sessions.dedup();
        let command = Command::UnmarkSilent {
            term: self.consensus.term(),
            sessions: sessions.clone(),
        };
        match self.propose_own(now, command, orders) {
            Ok(after) => {
                let serving = self.serving_mut().expect("it still serves");
                for session in &sessions {
                    serving.leases.appended(*session, Logged::Unmarking(after));
                }
                serving.unmarking.insert(after, sessions);
                let waiting = |(origin, session, seq)| Confirming::KeepAlive {
                    origin,
                    session,
                    seq,
                    after,
                };
                spoke_again.into_iter().map(waiting).collect()
            }
            Err(refusal) => {
                for (origin, ..) in spoke_again {
                    self.pending.answer(origin, Response::Refused(refusal), out);
                }
                Vec::new()
            }
        }
    }

    fn confirm(
        &mut self,
        now: Time,
        confirming: Vec<Confirming>,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        if confirming.is_empty() {
            return;
        }
        match self.consensus.confirm(now, orders) {
            Ok(round) => self
                .pending
                .confirming
                .extend(confirming.into_iter().map(|waiting| (round, waiting))),
            Err(_) => {
                for waiting in confirming {
                    let refusal = Response::Refused(Refusal::NotLeader { leader: None });
                    self.pending.answer(waiting.origin(), refusal, out);
                }
            }
        }
    }

    /// A commit quorum confirmed the term, so calls that waited for it can be answered.
    pub(crate) fn on_confirmed(&mut self, now: Time, round: RoundId, out: &mut Vec<Output>) {
        while self
            .pending
            .confirming
            .front()
            .is_some_and(|(waiting, _)| *waiting <= round)
        {
            let (_, waiting) = self
                .pending
                .confirming
                .pop_front()
                .expect("the front was just seen");
            match waiting {
                Confirming::Read { origin, index } => {
                    assert!(
                        index <= self.applied.index,
                        "a read is of what was applied when it arrived"
                    );
                    self.pending.answer(origin, Response::ReadAt { index }, out);
                }
                Confirming::KeepAlive {
                    origin,
                    session,
                    seq,
                    after,
                } if after <= self.consensus.commit() => {
                    let response = self.keep_alive_response(session, seq);
                    self.pending.answer(origin, response, out);
                }
                Confirming::KeepAlive { after, .. } => {
                    self.pending
                        .unmarking
                        .entry(after)
                        .or_default()
                        .push(waiting);
                }
                Confirming::Unheard {
                    origin,
                    session,
                    seq,
                } => {
                    let response = match self.keep_alive_response(session, seq) {
                        Response::KeptAlive { .. } => Response::Refused(Refusal::SessionEnding),
                        other => other,
                    };
                    self.pending.answer(origin, response, out);
                }
                Confirming::SessionAge { origin, session } => {
                    let response = self.session_age_response(session, now);
                    self.pending.answer(origin, response, out);
                }
            }
        }
    }

    /// Answers confirmed keep-alives that waited for an entry up to `through` to be committed.
    pub(crate) fn answer_unmarked(&mut self, through: LogIndex, out: &mut Vec<Output>) {
        while let Some(entry) = self.pending.unmarking.first_entry()
            && *entry.key() <= through
        {
            for waiting in entry.remove() {
                if let Confirming::KeepAlive {
                    origin,
                    session,
                    seq,
                    ..
                } = waiting
                {
                    let response = self.keep_alive_response(session, seq);
                    self.pending.answer(origin, response, out);
                }
            }
        }
    }

    fn keep_alive_response(&self, session: SessionKey, seq: u64) -> Response {
        let serving = self
            .lead
            .as_ref()
            .and_then(|lead| lead.serving.as_ref())
            .expect("rounds confirm a serving leader");
        match self
            .state
            .session(session.id)
            .filter(|found| found.key == session && !found.revoked)
        {
            None => Response::SessionGone { session, seq },
            // An end of the session is appended (rule iii), and may or may not succeed.
            Some(_) if !serving.leases.is_answerable(session) => {
                Response::Refused(Refusal::SessionEnding)
            }
            Some(found) => Response::KeptAlive {
                session,
                seq,
                ttl_ms: found.ttl_ms,
                directive_seq: found.directive_seq,
            },
        }
    }

    fn session_age_response(&self, session: SessionKey, now: Time) -> Response {
        let serving = self
            .lead
            .as_ref()
            .and_then(|lead| lead.serving.as_ref())
            .expect("rounds confirm a serving leader");
        let remaining_ms = self
            .state
            .session(session.id)
            .filter(|found| found.key == session && !found.revoked)
            .map(|_| serving.leases.remaining_ms(session, now));
        Response::SessionAge {
            session,
            remaining_ms,
        }
    }

    fn propose(
        &mut self,
        now: Time,
        proposals: Vec<(Origin, Proposal)>,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        if proposals.is_empty() {
            return;
        }
        let serving = self
            .serving_mut()
            .expect("calls are served by a serving leader");
        let stamp = serving.stamp_at(now);
        let (origins, envelopes): (Vec<_>, Vec<_>) = proposals
            .into_iter()
            .map(|(origin, proposal)| (origin, self.wall.date(proposal.into_envelope(stamp))))
            .unzip();
        let ends: Vec<_> = envelopes
            .iter()
            .map(|envelope| match envelope.command {
                Command::CloseSession { session } => vec![session],
                // Revocations may be denied, so they count only once applied (protocol, section 2).
                _ => Vec::new(),
            })
            .collect();
        match self.consensus.propose(now, envelopes, orders) {
            Ok(first) => {
                let indexes = (first.0..).map(LogIndex);
                for ((origin, sessions), index) in origins.into_iter().zip(ends).zip(indexes) {
                    self.pending.proposed.insert(index, origin);
                    self.note_ending(index, sessions);
                }
            }
            Err(error) => {
                let refusal = refusal_of(error);
                for origin in origins {
                    self.pending.answer(origin, Response::Refused(refusal), out);
                }
            }
        }
    }

    fn note_ending(&mut self, index: LogIndex, sessions: Vec<SessionKey>) {
        if sessions.is_empty() {
            return;
        }
        let serving = self.serving_mut().expect("only a serving leader appends");
        for session in &sessions {
            serving.leases.end_appended(*session);
        }
        serving.ending.insert(index, sessions);
    }

    /// A command of this replica itself.
    pub(crate) fn own_envelope(cluster_time: ClusterTime, command: Command) -> Envelope {
        Envelope {
            principal: Principal::new(quorate_coord::SERVERS).expect("a constant, valid name"),
            request: RequestKey::Internal,
            trace: TraceId::default(),
            wall: WallTime::default(),
            cluster_time,
            contract: ContractVersion(*quorate_coord::CONTRACT_VERSIONS.end()),
            command,
        }
    }

    /// Appends one of the leader's own commands, without retries: a later leader decides for
    /// itself.
    pub(crate) fn propose_own(
        &mut self,
        now: Time,
        command: Command,
        orders: &mut Vec<Order<Envelope>>,
    ) -> Result<LogIndex, Refusal> {
        let serving = self.serving_mut().expect("only a serving leader proposes");
        let envelope = Self::own_envelope(serving.stamp_at(now), command);
        let mut envelope = self.wall.date(envelope);
        if matches!(envelope.command, Command::ExpireSessions { .. }) {
            // The failover's id in traces, logs and the audit log.
            let seed = self.config.incarnation ^ self.last_index().0;
            envelope.trace = TraceId(fastrand::Rng::with_seed(seed).u128(1..));
        }
        let proposed = match envelope.command {
            Command::UnmarkSilent { .. } => self.consensus.propose_vital(now, envelope, orders),
            _ => self.consensus.propose(now, vec![envelope], orders),
        };
        match proposed {
            Ok(index) => Ok(index),
            Err(error) => {
                self.serving_mut().expect("it still serves").retry_at = now + RETRY_AFTER;
                Err(refusal_of(error))
            }
        }
    }

    pub(crate) fn may_propose(&self, now: Time) -> bool {
        self.lead
            .as_ref()
            .and_then(|lead| lead.serving.as_ref())
            .is_some_and(|serving| serving.retry_at <= now)
    }

    /// Appends marks of silent sessions.
    fn mark(
        &mut self,
        now: Time,
        marks: Vec<(SessionKey, u64)>,
        orders: &mut Vec<Order<Envelope>>,
    ) -> Result<(), Refusal> {
        let sessions: Vec<_> = marks.iter().map(|(session, _)| *session).collect();
        let term = self.consensus.term();
        let index = self.propose_own(now, Command::MarkSilent { term, marks }, orders)?;
        let serving = self.serving_mut().expect("it still serves");
        serving.marking = index;
        for session in sessions {
            serving.leases.appended(session, Logged::Marked(index));
        }
        Ok(())
    }

    /// Ends sessions a stretched TTL after they were last heard, or when their marks run out. Marks
    /// sessions that fell silent.
    fn end_silence(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        if !self.may_propose(now) {
            return;
        }
        let is_due = |serving: &Serving| serving.leases.next_due().is_some_and(|at| at <= now);
        let lead = self.lead.as_mut().expect("only a leader expires");
        if !lead.serving.as_ref().is_some_and(is_due) {
            return;
        }
        lead.credit_stalls(now);
        let serving = lead.serving.as_mut().expect("it serves");
        let due = serving.leases.due(now, END_BATCH_MAX);
        if !due.expired.is_empty() {
            let command = Command::ExpireSessions {
                term: self.consensus.term(),
                sessions: due.expired.clone(),
            };
            match self.propose_own(now, command, orders) {
                Ok(index) => self.note_ending(index, due.expired),
                Err(_) => return,
            }
        }
        let serving = self.serving_mut().expect("it still serves");
        if serving.congestion.is_congested(now) {
            for (session, _) in due.silent {
                serving.leases.postpone_mark(session, now);
            }
        } else if !due.silent.is_empty() {
            // If the log refuses them, they stay due.
            let _ = self.mark(now, due.silent, orders);
        }
    }

    /// Renews silence marks if a server has returned that does not know how old they are.
    fn renew_marks(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let (has_marks, may_propose) = (self.silence.has_marks(), self.may_propose(now));
        let applied = self.applied.index;
        let serving = self.serving_mut().expect("it serves");
        let is_waiting = !may_propose || applied < serving.marking;
        if is_waiting || (!has_marks && serving.renewal.is_idle()) {
            return;
        }
        if serving.renewal.reached().is_none() {
            let (peers, last) = (self.consensus.progress(), self.last_index());
            let silence = self.consensus.election_timeout();
            let serving = self.serving_mut().expect("it serves");
            if !serving.renewal.is_due(now, silence, last, &peers) {
                return;
            }
            serving.renewal.begin(now, &peers);
        }
        let serving = self.serving_mut().expect("it serves");
        let after = serving.renewal.reached().expect("marks are being renewed");
        let marks = serving.leases.marks(after, now);
        let Some((last, _)) = marks.last().copied() else {
            return serving.renewal.renewed(None);
        };
        if self.mark(now, marks, orders).is_ok() {
            let serving = self.serving_mut().expect("it still serves");
            serving.renewal.renewed(Some(last));
        }
    }

    /// Ends revoked tenures and sessions after their wait.
    fn end_revoked(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        if !self.may_propose(now) {
            return;
        }
        let (sessions, tenures) = self.revocations.due(now, END_BATCH_MAX);
        let term = self.consensus.term();
        if !tenures.is_empty() {
            let command = Command::VacateTenures {
                term,
                tenures: tenures.clone(),
            };
            if self.propose_own(now, command, orders).is_ok() {
                tenures
                    .into_iter()
                    .for_each(|tenure| self.revocations.end_appended(Revoked::Tenure(tenure)));
            }
        }
        if !sessions.is_empty() {
            let command = Command::ExpireSessions {
                term,
                sessions: sessions.clone(),
            };
            if self.propose_own(now, command, orders).is_ok() {
                sessions
                    .into_iter()
                    .for_each(|session| self.revocations.end_appended(Revoked::Session(session)));
            }
        }
    }

    /// Advances cluster time if a deadline has passed and no other entry did.
    fn advance(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let serving = self
            .lead
            .as_ref()
            .and_then(|lead| lead.serving.as_ref())
            .expect("it serves");
        let due = serving
            .next_advance(&self.state)
            .is_some_and(|at| at <= serving.stamp_at(now));
        if !due || serving.advance.is_some() || !self.may_propose(now) {
            return;
        }
        let index = self.propose_own(now, Command::Advance, orders).ok();
        self.serving_mut().expect("it serves").advance = index;
    }

    /// If the nodes keep up, spreads more groups at a time than apply does by itself.
    fn spread(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let under_way = self.state.groups().spreading();
        let serving = self.serving_mut().expect("it serves");
        let wanted = serving.spread.wanted(under_way, now);
        if wanted == 0 || !self.may_propose(now) {
            return;
        }
        let moves_max = self.state.group_reader().spread_ahead(wanted);
        let index = (moves_max > 0).then(|| {
            let prefix = String::new();
            self.propose_own(now, Command::Rebalance { prefix, moves_max }, orders)
        });
        let index = index.and_then(Result::ok);
        let serving = self.serving_mut().expect("it still serves");
        serving.spread.proposed(index, now);
    }

    /// Leadership is lost: drops the memory of leases, reports proposed commands as unknown, and
    /// refuses reads and keep-alives, which can be repeated elsewhere.
    pub(crate) fn step_down(&mut self, out: &mut Vec<Output>) {
        if self.lead.take().is_none() {
            return;
        }
        self.revocations.forget_appended();
        self.forget_waiting(out);
        for origin in std::mem::take(&mut self.pending.proposed).into_values() {
            self.pending.answer(origin, Response::Unknown, out);
        }
        let not_leader = Response::Refused(Refusal::NotLeader { leader: None });
        let confirmed = std::mem::take(&mut self.pending.unmarking);
        let confirming = std::mem::take(&mut self.pending.confirming);
        let confirming = confirming.into_iter().map(|(_, waiting)| waiting);
        for waiting in confirmed.into_values().flatten().chain(confirming) {
            self.pending
                .answer(waiting.origin(), not_leader.clone(), out);
        }
        for queued in std::mem::take(&mut self.pending.queued) {
            match queued.origin {
                Origin::Local(_) => self.pending.queued.push_back(queued),
                Origin::Peer { .. } => self.pending.answer(queued.origin, not_leader.clone(), out),
            }
        }
    }
}

fn refusal_of(error: quorate_consensus::ProposeError) -> Refusal {
    use quorate_consensus::ProposeError;
    match error {
        ProposeError::NotLeader { leader } => Refusal::NotLeader { leader },
        ProposeError::Transferring { .. } => Refusal::NotLeader { leader: None },
        ProposeError::Overloaded { .. } => Refusal::NO_ROOM,
    }
}
