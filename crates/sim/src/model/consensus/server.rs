//! A modelled server: the shipping core, its disk, and outputs that are not carried out yet.

use std::collections::VecDeque;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::{
    AppendOutcome, Boot, Config, Configuration, Consensus, Entry, FatalError, HardState,
    LogPosition, Message, Output, Payload, Rename, RoundId, SnapshotMeta, Timing, TimingBounds,
    Write, WriteSeq,
};
use quorate_types::{LogIndex, ReplicaId, Term, Time};

use crate::model::explorer::Hash128;

/// A command, identified by one byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Word(pub(super) u8);

impl Payload for Word {
    fn size_bytes(&self) -> usize {
        1
    }
}

/// Heartbeats take no time that matters, and election timeouts are so long that they only pass
/// when an action says so.
const HEARTBEAT: Duration = Duration::from_secs(1);
/// See [`HEARTBEAT`].
pub(super) const ELECTION_TIMEOUT: Duration = Duration::from_secs(1_000_000);

/// Random numbers only move deadlines, so the generator does not belong to the core's state.
fn config(id: ReplicaId, append_bytes_max: usize) -> Config {
    let timing = Timing {
        heartbeat_interval: HEARTBEAT,
        election_timeout: ELECTION_TIMEOUT,
    };
    Config {
        id,
        timing,
        timing_bounds: TimingBounds::fixed(timing),
        append_bytes_max,
        appends_in_flight_max: 4,
        uncommitted_bytes_max: 1_000_000,
        seed: 0,
    }
}

/// What is durable.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    pub(super) hard_state: HardState,
    /// The position before the log's first entry.
    base: LogPosition,
    entries: Vec<Entry<Word>>,
    pub(super) snapshot: SnapshotMeta,
}

impl Disk {
    /// A disk without a snapshot.
    pub(super) fn new(
        configuration: &Configuration,
        hard_state: HardState,
        entries: Vec<Entry<Word>>,
    ) -> Self {
        Self {
            hard_state,
            base: LogPosition::default(),
            entries,
            snapshot: SnapshotMeta {
                last: LogPosition::default(),
                configuration: configuration.clone(),
            },
        }
    }

    /// Makes a snapshot up to `last` durable, and removes the log before it.
    pub(super) fn compact(&mut self, last: LogPosition) {
        self.snapshot.last = last;
        self.entries.retain(|entry| entry.index > last.index);
        self.base = last;
    }

    /// Whether `entry` is durable here, in the log or in the snapshot.
    pub(super) fn holds(&self, entry: &Entry<Word>) -> bool {
        entry.index <= self.snapshot.last.index || self.entries.contains(entry)
    }

    /// The last index of the log or the snapshot.
    fn last_index(&self) -> LogIndex {
        let end = self.entries.last().map_or(self.base, Entry::position);
        end.index.max(self.snapshot.last.index)
    }

    fn carry_out(&mut self, write: &Write<Word>) {
        if let Some(hard_state) = write.hard_state {
            let before = self.hard_state;
            assert!(
                hard_state.term >= before.term,
                "the durable term falls from {before:?} to {hard_state:?}"
            );
            assert!(
                hard_state.term > before.term
                    || before.voted_for.is_none()
                    || hard_state.voted_for == before.voted_for,
                "the durable vote changes within its term, from {before:?} to {hard_state:?}"
            );
            self.hard_state = hard_state;
        }
        if let Some(from) = write.truncate_from {
            self.entries.retain(|entry| entry.index < from);
        }
        if let Some(through) = write.purge_through
            && through.index > self.base.index
        {
            self.entries.retain(|entry| entry.index > through.index);
            self.base = through;
        }
        for entry in &write.entries {
            let end = self.entries.last().map_or(self.base, Entry::position);
            assert_eq!(
                entry.index,
                end.index.next(),
                "a gap in the durable log after {end:?}"
            );
            self.entries.push(entry.clone());
        }
    }
}

/// A pending message.
#[derive(Clone, Debug)]
pub(super) struct Envelope {
    pub(super) from: ReplicaId,
    pub(super) to: ReplicaId,
    pub(super) message: Message<Word>,
}

impl Envelope {
    pub(super) fn hash_as(&self, rename: Rename, to: &mut Hash128) {
        (rename(self.from), rename(self.to)).hash(to);
        match &self.message {
            // The only message that names a replica.
            Message::SeenOfYou {
                term,
                seen_term,
                seen_vote,
                seen_match,
            } => (term, seen_term, seen_vote.map(rename), seen_match).hash(to),
            // Send times and timing only move deadlines.
            Message::Heartbeat {
                term,
                commit,
                round,
                sent_at: _,
                pace: _,
                held,
            } => (term, commit, round, held).hash(to),
            Message::HeartbeatResponse {
                term,
                round,
                last,
                echo: _,
            } => (term, round, last).hash(to),
            message => message.hash(to),
        }
    }
}

/// A read that waits for its round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Read {
    pub(super) round: RoundId,
    /// The index captured when it arrived.
    pub(super) captured: LogIndex,
    /// The last index committed anywhere when it arrived.
    pub(super) due: LogIndex,
}

/// An effect of a call that the ghost must record.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all effects are messages, and none is kept"
)]
pub(super) enum Effect {
    /// A message was sent.
    Leaves(Envelope),
    /// The commit index rose.
    Committed(LogIndex),
    /// A round was confirmed.
    Confirmed(RoundId),
}

/// A modelled server. It is always running: a crash and the restart are one step, because messages
/// that arrive in between are lost, and any message may be lost anyway.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) id: ReplicaId,
    pub(super) core: Consensus<Word>,
    pub(super) disk: Disk,
    /// Its clock, which only moves when an action lets a timeout pass.
    pub(super) now: Time,
    /// Pending writes.
    pub(super) writes: VecDeque<Write<Word>>,
    /// Messages that wait for a write.
    held: Vec<(WriteSeq, Envelope)>,
    /// A received snapshot that is neither durable nor reported.
    pub(super) arrived: Option<SnapshotMeta>,
    pub(super) reads: Vec<Read>,
    /// The highest round in any message since it started.
    pub(super) round_sent: RoundId,
    append_bytes_max: usize,
}

impl Server {
    /// Starts a server from `disk`.
    pub(super) fn new(id: ReplicaId, disk: Disk, append_bytes_max: usize) -> Self {
        let now = Time::ZERO + ELECTION_TIMEOUT;
        Self {
            id,
            core: start(id, &disk, append_bytes_max, now),
            disk,
            now,
            writes: VecDeque::new(),
            held: Vec::new(),
            arrived: None,
            reads: Vec::new(),
            round_sent: RoundId::default(),
            append_bytes_max,
        }
    }

    /// Restarts the server, and loses everything that is not durable. The first `survive` pending
    /// writes reached the disk unreported, and so did the received snapshot if `keeps_arrived`.
    pub(super) fn crash(&mut self, survive: usize, keeps_arrived: bool) {
        for write in self.writes.drain(..).take(survive) {
            self.disk.carry_out(&write);
        }
        if let Some(meta) = self.arrived.take()
            && keeps_arrived
        {
            self.save(meta);
        }
        self.held.clear();
        self.reads.clear();
        self.round_sent = RoundId::default();
        self.core = start(self.id, &self.disk, self.append_bytes_max, self.now);
    }

    /// Makes a snapshot durable.
    pub(super) fn save(&mut self, meta: SnapshotMeta) {
        if meta.last.index > self.disk.snapshot.last.index {
            self.disk.snapshot = meta;
        }
    }

    /// Calls the core, and carries out the outputs that take effect at once.
    pub(super) fn step<R>(
        &mut self,
        effects: &mut Vec<Effect>,
        call: impl FnOnce(&mut Consensus<Word>, Time, &mut Vec<Output<Word>>) -> R,
    ) -> Result<R, String> {
        let mut out = Vec::new();
        let before = self.core.commit();
        let answer = call(&mut self.core, self.now, &mut out);
        let after = self.core.commit();
        if after < before {
            let id = self.id;
            return Err(format!(
                "what is committed never changes: the commit index of {id} falls from {before} to {after}"
            ));
        }
        for output in out {
            self.carry_out(output, effects)?;
        }
        Ok(answer)
    }

    fn carry_out(&mut self, output: Output<Word>, effects: &mut Vec<Effect>) -> Result<(), String> {
        match output {
            Output::Persist(write) => self.writes.push_back(write),
            Output::Send { to, message } => self.send(to, message, effects)?,
            Output::SendAfterPersist { write, to, message } => {
                self.note_round(&message);
                let from = self.id;
                self.held.push((write, Envelope { from, to, message }));
            }
            Output::Committed { through } => effects.push(Effect::Committed(through)),
            Output::Confirmed { round } => effects.push(Effect::Confirmed(round)),
            Output::RoleChanged { .. } => {}
            Output::SendUnloaded { .. } => unreachable!("the model has no witnesses"),
            Output::SendSnapshotChunk {
                to,
                term,
                request,
                meta,
                ..
            } => {
                // One piece holds the whole snapshot. If it no longer exists, nothing is sent, and
                // the core asks again for a newer one.
                if meta.last == self.disk.snapshot.last {
                    let data = Arc::from([0_u8]);
                    let message = Message::snapshot_chunk((term, request), meta, 0, 1, data);
                    self.send(to, message, effects)?;
                }
            }
            Output::WriteSnapshotChunk { meta, .. } => self.arrived = Some(meta),
            // It does nothing from now on, and finds this out again after a restart.
            Output::Fatal(FatalError::Removed { .. }) => {}
            Output::Fatal(error) => return Err(format!("{} stops: {error}", self.id)),
        }
        Ok(())
    }

    /// Makes the oldest pending write durable, reports it, and sends waiting messages.
    pub(super) fn persist(&mut self, effects: &mut Vec<Effect>) -> Result<(), String> {
        let write = self.writes.pop_front().expect("a write is pending");
        self.disk.carry_out(&write);
        let (ready, held) = std::mem::take(&mut self.held)
            .into_iter()
            .partition::<Vec<_>, _>(|(after, _)| *after <= write.seq);
        self.held = held;
        for (_, Envelope { to, message, .. }) in ready {
            self.send(to, message, effects)?;
        }
        self.step(effects, |core, now, out| {
            core.on_persisted(now, write.seq, out);
        })
    }

    fn send(
        &mut self,
        to: ReplicaId,
        message: Message<Word>,
        effects: &mut Vec<Effect>,
    ) -> Result<(), String> {
        self.check_promise(to, &message)?;
        self.note_round(&message);
        let from = self.id;
        effects.push(Effect::Leaves(Envelope { from, to, message }));
        Ok(())
    }

    fn note_round(&mut self, message: &Message<Word>) {
        if let Message::Append { round, .. } | Message::Heartbeat { round, .. } = message {
            self.round_sent = self.round_sent.max(*round);
        }
    }

    /// Checks that what a message promises is durable when it is sent.
    fn check_promise(&self, to: ReplicaId, message: &Message<Word>) -> Result<(), String> {
        let HardState { term, voted_for } = self.disk.hard_state;
        let broken = |what: &str| {
            let (id, disk) = (self.id, &self.disk.hard_state);
            Err(format!(
                "{id} promises what is not durable ({what}), with {disk:?} on its disk: {message:?}"
            ))
        };
        if term_of(message) > term {
            return broken("its term");
        }
        match message {
            Message::VoteRequest { term: at, .. } if *at == term && voted_for != Some(self.id) => {
                broken("its own vote")
            }
            Message::VoteResponse {
                term: at,
                granted: true,
            } if *at == term && voted_for != Some(to) => broken("its vote"),
            Message::AppendResponse {
                term: at,
                outcome: AppendOutcome::Matched { through },
                ..
            } if *at == term && self.disk.last_index() < *through => broken("its log"),
            _ => Ok(()),
        }
    }

    pub(super) fn hash_as(&self, rename: Rename, with_promises: bool, to: &mut Hash128) {
        let Self {
            id: _, // The core says it.
            core,
            disk,
            now,
            writes,
            held,
            arrived,
            reads,
            round_sent,
            append_bytes_max: _, // The same everywhere.
        } = self;
        core.hash_state(*now, rename, to);
        if with_promises {
            core.hash_promises(rename, to);
        }
        let Disk {
            hard_state,
            base,
            entries,
            snapshot,
        } = disk;
        (hard_state.term, hard_state.voted_for.map(rename)).hash(to);
        (base, entries, snapshot.last).hash(to);
        // Number writes from the newest one, as the core does.
        let newest = writes.back().map_or(0, |write| write.seq.0);
        writes.len().hash(to);
        for write in writes {
            let Write {
                seq,
                hard_state,
                truncate_from,
                purge_through,
                entries,
                rewrites,
            } = write;
            assert!(!rewrites, "no disk rots here");
            let vote = hard_state.map(|state| (state.term, state.voted_for.map(rename)));
            (newest - seq.0, vote, truncate_from, purge_through, entries).hash(to);
        }
        // Their order depends on the receivers' names, so hash them as a set.
        let held = held.iter().map(|(after, envelope)| {
            let mut one = Hash128::default();
            (newest - after.0).hash(&mut one);
            envelope.hash_as(rename, &mut one);
            one.finish128()
        });
        held.fold(0_u128, u128::wrapping_add).hash(to);
        let arrived = arrived.as_ref().map(|meta| meta.last);
        (arrived, reads, round_sent).hash(to);
    }
}

fn start(id: ReplicaId, disk: &Disk, append_bytes_max: usize, now: Time) -> Consensus<Word> {
    let boot = Boot {
        hard_state: disk.hard_state,
        snapshot: disk.snapshot.clone(),
        entries: disk.entries.clone(),
        unloaded: Vec::new(),
    };
    Consensus::new(config(id, append_bytes_max), boot, now)
}

/// The sender's own term, or zero for a pre-vote, which names the term of the planned election.
pub(super) fn term_of(message: &Message<Word>) -> Term {
    match message {
        Message::PreVoteRequest { .. }
        | Message::PreVoteResponse { granted: true, .. }
        | Message::FetchSuffix { .. } => Term::ZERO,
        Message::PreVoteResponse { term, .. }
        | Message::VoteRequest { term, .. }
        | Message::VoteResponse { term, .. }
        | Message::Append { term, .. }
        | Message::AppendResponse { term, .. }
        | Message::Heartbeat { term, .. }
        | Message::HeartbeatResponse { term, .. }
        | Message::TimeoutNow { term }
        | Message::SteppedDown { term }
        | Message::SnapshotChunk { term, .. }
        | Message::SnapshotChunkResponse { term, .. }
        | Message::SeenOfYou { term, .. }
        | Message::Removed { term, .. }
        | Message::Suffix { term, .. }
        | Message::FetchedChunk { term, .. } => *term,
    }
}
