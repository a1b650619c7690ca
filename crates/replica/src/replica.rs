//! [`Replica`]: handles inputs, tracks calls and their answers, and fixes the order of work in a
//! step.

use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::{
    Configuration, Consensus, FatalError, LogPosition, Message, Output as Order, Role,
};
use quorate_coord::{Envelope, State};
use quorate_types::{LogIndex, ReplicaId, Revision, Term, Time};

use crate::apply::Applied;
use crate::ballots::Ballots;
use crate::call::{CallId, Refusal, Request, Response};
use crate::commit_timer::CommitTimer;
use crate::comparison::{Compared, Comparison};
use crate::config::{Boot, Config};
use crate::disk::DiskWatch;
use crate::input::Input;
use crate::lead::Lead;
use crate::level::Levels;
use crate::members::{Membership, may_show};
use crate::output::Output;
use crate::peer::{HEARD_BYTES, PeerMessage};
use crate::pending::{Forwarded, Origin, Pending, Queued, split};
use crate::relay::Relay;
use crate::revocation::Revocations;
use crate::silence::Silence;
use crate::status::Status;
use crate::taken::Taken;
use crate::wall_clock::WallClock;

/// One server of the cluster, without its I/O.
///
/// Pass every event to [`step`](Self::step), and [`Input::Tick`] by [`deadline`](Self::deadline) at
/// the latest. Carry out the [`Output`]s in order.
///
/// # Invariants
/// - After each step `state` is applied up to the commit index, or up to a large entry that another
///   thread is applying. A witness's state is empty except for that index.
/// - `lead` is present exactly while the role is `Leader`.
/// - No keep-alive or read is answered, and no session expired, before an own-term entry is applied
///   (protocol, section 1).
/// - No call is served or forwarded below the minimum feature level, or before the cluster has its
///   identity (protocol, section 8).
#[derive(Debug)]
pub struct Replica {
    pub(crate) config: Config,
    pub(crate) consensus: Consensus<Envelope>,
    pub(crate) state: State,
    pub(crate) pending: Pending,
    pub(crate) revocations: Revocations,
    pub(crate) silence: Silence,
    pub(crate) disk: DiskWatch,
    /// How often a step came late, and the total delay.
    pub(crate) stalls: (u64, Duration),
    pub(crate) lead: Option<Lead>,
    pub(crate) applied: Applied,
    taken: Taken,
    pub(crate) relay: Relay,
    pub(crate) membership: Membership,
    pub(crate) comparison: Comparison,
    pub(crate) levels: Levels,
    pub(crate) ballots: Ballots,
    pub(crate) wall: WallClock,
    /// Why to stop after this step. Its other outputs are sent first.
    pub(crate) fatal: Option<FatalError>,
    /// The leader last announced by consensus.
    known_leader: Option<ReplicaId>,
    /// When the previous step ran.
    pub(crate) last_step: Time,
    /// When the step after `last_step` is due.
    due: Time,
}

impl Replica {
    /// Starts from the durable state. Entries after the snapshot are applied once they are known to
    /// be committed.
    ///
    /// # Panics
    /// If the state is not the one at the snapshot.
    #[must_use]
    pub fn new(config: Config, boot: Boot, now: Time) -> Self {
        let snapshot = boot.consensus.snapshot.last;
        assert_eq!(
            boot.state.applied().0,
            snapshot.index,
            "the state given at start is not the one at its snapshot {snapshot:?}"
        );
        let consensus = Consensus::new(config.consensus.clone(), boot.consensus, now);
        let revocations = Revocations::from_state(config.drift, &boot.state, now);
        let silence = Silence::from_state(config.drift, &boot.state, now);
        let due = consensus.deadline();
        Self {
            consensus,
            state: boot.state,
            pending: Pending::default(),
            revocations,
            silence,
            disk: DiskWatch::new(config.disk_stall),
            stalls: (0, Duration::ZERO),
            lead: None,
            applied: Applied::from_snapshot(snapshot.index),
            config,
            taken: Taken::default(),
            relay: Relay::default(),
            membership: Membership::default(),
            comparison: Comparison::default(),
            levels: Levels::default(),
            ballots: Ballots::default(),
            wall: WallClock::default(),
            fatal: None,
            known_leader: None,
            last_step: now,
            due,
        }
    }

    /// Handles one input and appends the resulting outputs to `out`. Carry them out in order, and
    /// call [`publish`](Self::publish) before waiting for further inputs.
    pub fn step(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        // The clock never goes back. If a step seems earlier than the previous one, count it as
        // simultaneous.
        let now = now.max(self.last_step);
        let begun = out.len();
        self.note_stall(now);
        self.wall.advance(now);
        if let Input::Persisted { through } = input {
            self.disk.persisted(through, now);
        }
        let is_stalled = self.disk.stalled_since(now).is_some();
        self.consensus.note_disk(is_stalled);
        self.consensus.note_sync_time(self.disk.slow_sync_time(now));
        (self.consensus).note_commit_time(self.disk.slow_commit_time(now));
        self.applied.effort_left = self.config.apply_effort_max;
        self.ballots.asked_by = None;
        self.open_ballots();
        let mut orders = Vec::new();
        match input {
            Input::Tick => self.consensus.on_tick(now, &mut orders),
            Input::PeerConnected { peer } => {
                self.relay.connected(peer);
                self.pending.repeat_forwarded(peer);
                let last = self.last_index();
                if let Some(serving) = self.serving_mut() {
                    serving.renewal.connected(peer, last);
                }
                self.consensus.on_peer_connected(now, peer, &mut orders);
            }
            Input::PeerLevel { peer, level } => self.levels.note(peer, level),
            Input::WallClock(wall) => self.wall.set(wall),
            Input::MayStall { lasts } => {
                self.consensus.expect_stall(lasts);
                self.disk.note_crowding(now);
            }
            Input::PeerGone { peer } => self.consensus.on_peer_gone(now, peer, &mut orders),
            Input::Peer { from, message } => self.on_peer(now, from, message, &mut orders, out),
            Input::Calls(calls) => {
                for (call, request) in calls {
                    self.take_call(now, Origin::Local(call), request, out);
                }
            }
            Input::Persisted { through } => self.consensus.on_persisted(now, through, &mut orders),
            Input::SnapshotChunkWritten { meta, next } => {
                self.consensus
                    .on_snapshot_chunk_written(now, &meta, next, &mut orders);
            }
            Input::SnapshotArrived { meta, state } => {
                self.on_snapshot_arrived(now, meta, *state, &mut orders, out);
            }
            Input::SnapshotBroken { meta } => {
                self.consensus.on_snapshot_failed(now, &meta, &mut orders);
            }
            Input::SnapshotSaved { meta } => {
                self.on_snapshot_saved(now, meta, &mut orders, out);
            }
            Input::LogDamaged => {
                // If the log is too long for one write, take a snapshot first. The damage is found
                // again.
                if !self.consensus.rewrite_log(&mut orders) {
                    self.applied.wants_snapshot = true;
                }
            }
            Input::SnapshotDamaged => self.applied.wants_snapshot = true,
            Input::StateDigested { index, digest } => {
                self.on_state_digested(now, index, digest, out);
            }
            Input::Applied(applied) => {
                self.on_large_applied(now, *applied, &mut orders, out);
            }
            Input::Planned(planned) => self.on_planned(now, planned),
            Input::HandOver => {
                // This fails if we do not lead or nobody can take over. Then nothing is left to do.
                let _ = self.consensus.transfer(now, None, &mut orders);
            }
        }
        if is_stalled {
            self.leave_stalled_disk(now, &mut orders);
        }
        self.settle(now, orders, out);
        self.apply_ahead(out);
        let mut orders = Vec::new();
        (self.consensus).note_apply(now, self.backlog(), &mut orders);
        self.compact_if_owed(&mut orders, out);
        if !orders.is_empty() {
            self.settle(now, orders, out);
        }
        match self.lead {
            Some(_) => (self.disk.commits).note(self.last_index(), self.commit(), now),
            None => self.disk.commits = CommitTimer::default(),
        }
        self.name_entry(now, out);
        self.time_out_calls(now, out);
        self.pending
            .flush(self.known_leader, self.config.incarnation, &self.state, out);
        self.maybe_snapshot(now, out);
        self.tell_configuration(out);
        self.tell_key(now, out);
        self.take_ways(out, begun);
        self.pass_over_older(out, begun);
        if let Some(error) = self.fatal.take() {
            out.push(Output::Fatal(error));
        }
        self.last_step = now;
        self.due = self.deadline();
    }

    /// Publishes one version for everything applied since the last.
    pub fn publish(&mut self, out: &mut Vec<Output>) {
        self.applied.publish(&self.state, out);
    }

    /// When [`Input::Tick`] is needed at the latest.
    #[must_use]
    pub fn deadline(&self) -> Time {
        let lead = self.lead.as_ref().and_then(|lead| self.lead_deadline(lead));
        let disk = self.lead.as_ref().and_then(|_| self.disk.next_look());
        [
            disk,
            Some(self.consensus.deadline()),
            self.pending.next_deadline(),
            lead,
        ]
        .into_iter()
        .flatten()
        .min()
        .expect("consensus always has a deadline")
    }

    /// Carries out consensus's orders until no more follow: applying entries may let the leader
    /// serve, and serving may propose entries.
    fn settle(&mut self, now: Time, mut orders: Vec<Order<Envelope>>, out: &mut Vec<Output>) {
        loop {
            for order in std::mem::take(&mut orders) {
                self.carry_out(now, order, out);
            }
            self.lead_duties(now, &mut orders, out);
            self.forward_queued();
            if orders.is_empty() {
                return;
            }
        }
    }

    fn carry_out(&mut self, now: Time, order: Order<Envelope>, out: &mut Vec<Output>) {
        match order {
            Order::Persist(write) => {
                self.disk.ordered(write.seq, now);
                (self.disk).count_unwritten(
                    write
                        .entries
                        .iter()
                        .map(quorate_consensus::Entry::size_bytes),
                );
                out.push(Output::Persist(write));
            }
            Order::Send { to, mut message } => {
                self.hold_commit_back(&mut message);
                let message = self.signed(to, message);
                out.push(Output::Send { to, message });
            }
            Order::SendAfterPersist {
                write,
                to,
                mut message,
            } => {
                self.hold_commit_back(&mut message);
                let message = self.signed(to, message);
                out.push(Output::SendAfterPersist { write, to, message });
            }
            Order::Committed { .. } => self.apply_committed(now, out),
            Order::Confirmed { round } => self.on_confirmed(now, round, out),
            Order::RoleChanged { role, term, leader } => {
                self.on_role_changed(now, role, term, leader, out);
            }
            Order::SendSnapshotChunk {
                to,
                term,
                request,
                meta,
                offset,
            } => {
                out.push(Output::SendSnapshotChunk {
                    to,
                    term,
                    request,
                    meta,
                    offset,
                    through: None,
                });
            }
            Order::SendUnloaded { to, suffix } => out.push(Output::SendUnloaded {
                to,
                suffix,
                through: None,
            }),
            Order::WriteSnapshotChunk { meta, total: 0, .. } => self.start_at(meta, out),
            Order::WriteSnapshotChunk {
                from,
                meta,
                offset,
                total,
                data,
            } => {
                out.push(Output::WriteSnapshotChunk {
                    from,
                    meta,
                    offset,
                    total,
                    data,
                });
            }
            Order::Fatal(error) => self.fatal = Some(error),
        }
    }

    pub(crate) fn on_peer_message(
        &mut self,
        now: Time,
        from: ReplicaId,
        message: PeerMessage,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        // Only the target of a handover stands while the leader is alive.
        if let PeerMessage::Consensus(
            Message::TimeoutNow { term } | Message::VoteRequest { term, .. },
        )
        | PeerMessage::AskForVote { term, .. } = &message
            && *term >= self.term()
            && self.consensus.hears_leader(now)
        {
            self.pending.note_handover();
        }
        match message {
            PeerMessage::Consensus(message) => {
                self.consensus.on_message(now, from, message, orders);
            }
            PeerMessage::AskForVote { term, last } => {
                self.ballots.asked_by = Some(from);
                let message = Message::VoteRequest { term, last };
                self.consensus.on_message(now, from, message, orders);
            }
            PeerMessage::Vote { term, signature } => {
                self.on_vote(now, from, (term, signature), orders);
            }
            PeerMessage::Key(key) => self.on_key(from, key),
            PeerMessage::Forward { incarnation, calls } => {
                self.on_forward(now, (from, incarnation), calls, false, out);
            }
            PeerMessage::ForwardAfter {
                requests_applied,
                incarnation,
                calls,
            } => {
                let is_late = self
                    .state
                    .sessions()
                    .may_forget_requests_after(self.state.now(), requests_applied);
                self.on_forward(now, (from, incarnation), calls, is_late, out);
            }
            PeerMessage::Answers {
                incarnation,
                answers,
            } if incarnation == self.config.incarnation => {
                for (call, response) in answers {
                    self.on_forward_answered(now, from, call, response, out);
                }
            }
            PeerMessage::HeardLately { term, ages_ms } => {
                if let Some(lead) = self.lead.as_mut().filter(|lead| lead.term == term) {
                    lead.note_spoken(ages_ms, now);
                }
            }
            PeerMessage::StateAt { index, digest } => {
                self.on_peer_state(now, from, index, digest, out);
            }
            // For an earlier process of this replica, whose call numbers meant other calls.
            PeerMessage::Answers { .. } => {}
            // Already unwrapped, and never nested.
            PeerMessage::Relayed { .. } => {}
            // For the server's files.
            PeerMessage::AskForRecord { .. } | PeerMessage::Record { .. } => {}
        }
    }

    /// Takes a peer's calls. If they are late, those with a request id may have been applied.
    fn on_forward(
        &mut self,
        now: Time,
        (replica, incarnation): (ReplicaId, u64),
        calls: Vec<(CallId, Request)>,
        is_late: bool,
        out: &mut Vec<Output>,
    ) {
        for (call, request) in calls {
            if !self.taken.take(replica, incarnation, call, &request) {
                // The server that proposed it first answers it.
                continue;
            }
            let origin = Origin::Peer {
                replica,
                incarnation,
                call,
            };
            if is_late && request.has_request_id() {
                let refusal = Refusal::NO_ROOM;
                self.pending.answer(origin, Response::Refused(refusal), out);
            } else {
                self.take_call(now, origin, request, out);
            }
        }
    }

    /// Queues a call until this replica leads and serves, or until it knows a leader.
    fn take_call(&mut self, now: Time, origin: Origin, request: Request, out: &mut Vec<Output>) {
        if let (Origin::Local(_), Request::KeepAlive { session, .. }) = (origin, &request) {
            self.silence.spoke(*session, &self.state, now);
        }
        // Reads skip admission, so they get less room than commands. Keep-alives get the most, so
        // that nothing crowds them out (guarantee 8).
        let calls_max = match request {
            Request::Read => self.config.calls_max / 2,
            Request::KeepAlive { .. } => self.config.calls_max * 2,
            _ => self.config.calls_max,
        };
        if matches!(origin, Origin::Local(_)) && self.configuration().is_witness(self.id()) {
            // Even if the leader could answer: clients should find a server that serves them.
            let refusal = Refusal::Witness;
            self.pending.answer(origin, Response::Refused(refusal), out);
        } else if self.pending.len() >= calls_max {
            let refusal = Refusal::NO_ROOM;
            self.pending.answer(origin, Response::Refused(refusal), out);
        } else if let (Origin::Local(_), Some(refusal)) = (origin, self.refuse_newer(&request)) {
            self.pending.answer(origin, Response::Refused(refusal), out);
        } else if matches!(origin, Origin::Peer { .. }) && self.lead.is_none() {
            let refusal = Refusal::NotLeader {
                leader: self.known_leader,
            };
            self.pending.answer(origin, Response::Refused(refusal), out);
        } else {
            let deadline = now + self.config.queue_timeout();
            self.pending.queued.push_back(Queued {
                origin,
                request,
                deadline,
            });
        }
    }

    /// A follower that knows the leader forwards its clients' calls.
    fn forward_queued(&mut self) {
        let Some(leader) = self
            .known_leader
            .filter(|leader| *leader != self.id() && self.may_serve())
        else {
            return;
        };
        for Queued {
            origin,
            request,
            deadline,
        } in std::mem::take(&mut self.pending.queued)
        {
            let Origin::Local(call) = origin else {
                unreachable!(
                    "calls of peers wait only at a leader; {origin:?} waits at a follower of {leader}"
                )
            };
            self.pending.forwards.push((call, request.clone()));
            self.pending.forwarded.insert(
                call,
                Forwarded {
                    leader,
                    request,
                    deadline,
                    outlasts_leader: false,
                },
            );
        }
    }

    fn on_forward_answered(
        &mut self,
        now: Time,
        from: ReplicaId,
        call: CallId,
        response: Response,
        out: &mut Vec<Output>,
    ) {
        // A late answer: the call has timed out, or another leader was asked meanwhile.
        let Some(forwarded) = self.pending.forwarded.get(&call) else {
            return;
        };
        if forwarded.leader != from {
            return;
        }
        if response == Response::Unknown && may_show(&forwarded.request) {
            // The change may have ended that leader's leadership, for example. Answer when the
            // change shows in the membership, or at the timeout.
            return;
        }
        self.pending.forwarded.remove(&call);
        match response {
            Response::ReadAt { index } => self.answer_read(now, call, index, out),
            Response::AppliedAt { index } => {
                let until = (self.applied.index, now + self.config.call_timeout);
                self.pending.own_replies.answered(call, index, until, out);
            }
            response => out.push(Output::Answer { call, response }),
        }
    }

    /// Answers a read with a known index once the local state includes it.
    fn answer_read(&mut self, now: Time, call: CallId, index: LogIndex, out: &mut Vec<Output>) {
        if index <= self.applied.index {
            let response = self.read_at(index);
            out.push(Output::Answer { call, response });
        } else {
            let deadline = now + self.config.call_timeout;
            self.pending
                .reading
                .entry(index)
                .or_default()
                .push((call, deadline));
        }
    }

    fn on_role_changed(
        &mut self,
        now: Time,
        role: Role,
        term: Term,
        leader: Option<ReplicaId>,
        out: &mut Vec<Output>,
    ) {
        if role == Role::Leader && self.lead.as_ref().is_none_or(|lead| lead.term != term) {
            self.step_down(out);
            self.lead = Some(Lead::new(term, now, self.level_logged()));
        } else if role != Role::Leader {
            self.step_down(out);
        }
        if leader != self.known_leader {
            self.known_leader = leader;
            self.take_back_forwarded(out);
        }
        if let Some(to) = leader.filter(|leader| *leader != self.id()) {
            self.tell_who_spoke(now, to, term, out);
        }
        out.push(Output::RoleChanged { role, term, leader });
    }

    /// Tells a new leader which sessions spoke here recently, so that it does not mark them.
    fn tell_who_spoke(&mut self, now: Time, to: ReplicaId, term: Term, out: &mut Vec<Output>) {
        let all = self.silence.tell(term, &self.state, now);
        split(
            all,
            crate::pending::MESSAGE_BYTES_MAX,
            |_| HEARD_BYTES,
            |ages_ms| {
                out.push(Output::Send {
                    to,
                    message: PeerMessage::HeardLately { term, ages_ms },
                });
            },
        );
    }

    /// Handles calls that were sent to a former leader. It may have appended a command, so the
    /// outcome is unknown, and a server never proposes such a command again (protocol, section 7).
    /// Membership changes are answered once they show, and commands by a leader that has handed
    /// over. The other calls are safe to repeat, and go to the next leader, except a transfer to
    /// any server.
    fn take_back_forwarded(&mut self, out: &mut Vec<Output>) {
        assert!(
            self.pending.forwards.is_empty(),
            "calls were gathered for a leader before the change of leader was seen"
        );
        for (call, forwarded) in std::mem::take(&mut self.pending.forwarded) {
            if forwarded.outlasts_leader || may_show(&forwarded.request) {
                self.pending.forwarded.insert(call, forwarded);
                continue;
            }
            let Forwarded {
                request, deadline, ..
            } = forwarded;
            match request {
                Request::Propose(_) | Request::ChangeMembers { dry_run: false, .. } => {
                    out.push(Output::Answer {
                        call,
                        response: Response::Unknown,
                    });
                }
                // The leadership moved before the answer arrived. The next leader would move it
                // once more.
                Request::TransferLeader { to: None } => out.push(Output::Answer {
                    call,
                    response: Response::Transferring,
                }),
                Request::KeepAlive { .. }
                | Request::Read
                | Request::SessionAge { .. }
                | Request::ChangeMembers { dry_run: true, .. }
                | Request::TransferLeader { to: Some(_) } => {
                    self.pending.queued.push_back(Queued {
                        origin: Origin::Local(call),
                        request,
                        deadline,
                    });
                }
            }
        }
        self.answer_shown_changes(out);
    }

    /// Answers calls that have waited too long, with what is known of their outcome.
    fn time_out_calls(&mut self, now: Time, out: &mut Vec<Output>) {
        while self
            .pending
            .queued
            .front()
            .is_some_and(|queued| queued.deadline <= now)
        {
            let queued = self
                .pending
                .queued
                .pop_front()
                .expect("the front was just seen");
            self.pending
                .answer(queued.origin, Response::Refused(Refusal::NoLeader), out);
        }
        while let Some(entry) = self
            .pending
            .forwarded
            .first_entry()
            .filter(|entry| entry.get().deadline <= now)
        {
            let (call, forwarded) = entry.remove_entry();
            let response = match forwarded.request {
                Request::Propose(_)
                | Request::TransferLeader { .. }
                | Request::ChangeMembers { .. } => Response::Unknown,
                Request::KeepAlive { .. } | Request::Read | Request::SessionAge { .. } => {
                    Response::Refused(Refusal::NoLeader)
                }
            };
            out.push(Output::Answer { call, response });
        }
        for calls in self.pending.reading.values_mut() {
            for (call, _) in calls.extract_if(.., |(_, deadline)| *deadline <= now) {
                out.push(Output::Answer {
                    call,
                    response: Response::Refused(Refusal::NoLeader),
                });
            }
        }
        self.pending.reading.retain(|_, calls| !calls.is_empty());
        self.pending.own_replies.time_out(now, out);
        let first_forwarded = self.pending.forwarded.keys().next().copied();
        (self.pending.own_replies).drop_unclaimed(first_forwarded, out);
    }

    /// After a stall of the step loop, the leader extends every session's deadline: keep-alives may
    /// have waited unread.
    fn note_stall(&mut self, now: Time) {
        let is_late = now > self.due + self.config.stall_min;
        if is_late {
            self.stalls.0 += 1;
            self.stalls.1 += now.since(self.due);
            self.disk.paused(self.last_step, now);
            let silent_max = self.config.replace_silent_after;
            (self.membership).note_stall(now, now.since(self.last_step), silent_max);
        }
        match &mut self.lead {
            Some(lead) if is_late => lead.note_stall(now.since(self.last_step)),
            Some(lead) => lead.credit_stalls(now),
            None => {}
        }
    }

    /// A leader with a stalled disk hands over, if the others can elect a leader without it.
    fn leave_stalled_disk(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        if self.lead.is_none() || now < self.disk.try_at {
            return;
        }
        if !self.disk.is_handover_due(now) {
            return self.disk.found_nobody(now);
        }
        match self.consensus.transfer_from_stalled_disk(now, orders) {
            Ok(()) => self.disk.offered(now),
            Err(_) => self.disk.found_nobody(now),
        }
    }

    /// For how long a write has waited while the disk finished none, if that is a stall.
    #[must_use]
    pub fn disk_stalled(&self) -> Option<Duration> {
        let since = self.disk.stalled_since(self.last_step)?;
        Some(self.last_step.since(since))
    }

    /// How often a step came late since the start, and the total delay.
    #[must_use]
    pub fn step_stalls(&self) -> (u64, Duration) {
        self.stalls
    }

    /// The result of comparing this replica's state with the others'.
    #[must_use]
    pub fn compared(&self) -> Compared {
        self.comparison.compared
    }

    /// The applied state.
    #[must_use]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// This replica's id.
    #[must_use]
    pub fn id(&self) -> ReplicaId {
        self.config.consensus.id
    }

    /// Its role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.consensus.role()
    }

    /// Its term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.consensus.term()
    }

    /// The leader, if known.
    #[must_use]
    pub fn leader(&self) -> Option<ReplicaId> {
        self.known_leader
    }

    /// Its commit index.
    #[must_use]
    pub fn commit(&self) -> LogIndex {
        self.consensus.commit()
    }

    /// The last applied entry: the commit index after each step, unless another thread is applying
    /// a large entry.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.applied.index
    }

    /// The last entry of its log.
    #[must_use]
    pub fn last_index(&self) -> LogIndex {
        self.consensus.last().index
    }

    /// The newest configuration in its log.
    #[must_use]
    pub fn configuration(&self) -> &Arc<Configuration> {
        self.consensus.configuration()
    }

    /// The consensus layer, for checkers.
    #[must_use]
    pub fn consensus(&self) -> &Consensus<Envelope> {
        &self.consensus
    }

    /// A summary for operators.
    #[must_use]
    pub fn status(&self) -> Status {
        Status::of(self)
    }

    /// Checks the invariants between steps.
    ///
    /// # Panics
    /// If one is broken.
    pub fn check_invariants(&self) {
        self.consensus.check_invariants();
        self.revocations.check_invariants();
        self.silence.check_invariants(&self.state);
        self.comparison.check_invariants(self.applied.index);
        self.pending
            .own_replies
            .check_invariants(self.applied.index);
        assert_eq!(
            self.lead.is_some(),
            self.role() == Role::Leader,
            "the leader's memory and the role disagree"
        );
        match self.applied.under_way {
            None => assert_eq!(
                self.applied.index,
                self.consensus.commit(),
                "committed entries are not applied"
            ),
            Some((LogPosition { index, .. }, _)) => assert!(
                index == self.applied.index.next() && index <= self.consensus.commit(),
                "entry {index} is being applied after {}",
                self.applied.index
            ),
        }
        assert_eq!(
            self.state.applied().0,
            self.applied.index,
            "the state is not at the last applied entry"
        );
        assert!(
            !self.is_witness() || self.state.revision() == Revision::ZERO,
            "a witness holds a state at revision {}",
            self.state.revision()
        );
        if let Some(serving) = self.lead.as_ref().and_then(|lead| lead.serving.as_ref()) {
            serving.leases.check_invariants();
            let sessions = self
                .state
                .sessions()
                .iter()
                .filter(|session| !session.revoked)
                .count();
            assert_eq!(
                serving.leases.len(),
                sessions,
                "sessions and leases disagree"
            );
        }
    }
}
