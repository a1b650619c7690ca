//! The core of one replica: its state, its entry points, and the two effects that all others use,
//! `persist` and `send`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use quorate_types::{ConfigEpoch, LogIndex, ReplicaId, Term, Time};

use crate::adoption::Adoption;
use crate::hint::Hint;
use crate::history::History;
use crate::leader::Leading;
use crate::log::Log;
use crate::seen::{Past, Seen};
use crate::slow_syncs::SlowSyncs;
use crate::snapshot::{Chunk, Incoming};
use crate::transfer::Applying;
use crate::unloaded::Unloaded;
use crate::{
    AppendOutcome, Boot, Config, Configuration, Entry, HardState, LogPosition, Message, Output,
    Pace, Payload, PeerProgress, Role, RoundId, SnapshotMeta, Write, WriteSeq,
};

/// Larger terms and indexes from outside are rejected, so that counting on never overflows.
const COUNTER_MAX: u64 = u64::MAX / 2;

/// One replica's part of the consensus protocol.
///
/// The caller carries out the [`Output`]s in order, reports durable writes to
/// [`on_persisted`](Self::on_persisted), and calls [`on_tick`](Self::on_tick) at
/// [`deadline`](Self::deadline). After an [`Output::Fatal`] every call does nothing.
///
/// # Invariants
/// - `commit <= log.last().index`, and nothing at or below `commit` is ever truncated.
/// - `log.base().index <= snapshot.last.index <= commit`: a durable snapshot covers what memory
///   lacks.
/// - `hard_state` never falls behind the durable one; a leader's are equal.
/// - `leading.is_some()` if and only if `role` is leader, and then `leader` is this replica.
/// - No message leaves before the term it carries is durable.
#[derive(Clone, Debug)]
pub struct Consensus<C> {
    pub(crate) config: Config,
    pub(crate) rng: fastrand::Rng,

    pub(crate) hard_state: HardState,
    pub(crate) disk: Disk,
    pub(crate) applying: Applying,

    pub(crate) log: Log<C>,
    pub(crate) history: History,
    /// The newest durable snapshot.
    pub(crate) snapshot: SnapshotMeta,
    pub(crate) incoming: Option<Incoming>,
    pub(crate) commit: LogIndex,
    /// The last index through which this log is known to equal the current leader's, durable or
    /// not. At least `commit`.
    pub(crate) verified: LogIndex,
    /// With witnesses: the last committed index that this replica may drop, according to leaders.
    pub(crate) held: LogIndex,

    pub(crate) role: Role,
    pub(crate) leader: Option<ReplicaId>,
    /// When `leader` was last heard; meaningless without one.
    pub(crate) leader_heard_at: Time,
    pub(crate) candidacy: Candidacy,
    pub(crate) leading: Option<Leading>,
    /// The newest round begun here. Ids rise over terms, too, so a stale id never passes for a new
    /// one.
    pub(crate) round_last: RoundId,
    pub(crate) timing: Timing,

    pub(crate) seen: BTreeMap<ReplicaId, Seen>,
    pub(crate) past: Past,
    /// The last committed configuration that was processed; none at the start.
    pub(crate) settled: Option<ConfigEpoch>,
    /// What the first entry carries if this replica is elected in its current term.
    pub(crate) opening: Option<C>,
    pub(crate) stopped: bool,
}

/// What is durable, and what is being written.
#[derive(Clone, Debug)]
pub(crate) struct Disk {
    pub(crate) hard_state: HardState,
    /// Whether the current hard state changed since the last write.
    pub(crate) is_behind: bool,
    pub(crate) pending: VecDeque<(WriteSeq, HardState)>,
    pub(crate) write_last: WriteSeq,
    /// What the log file needs before any other write; see [`Boot::entries`].
    pub(crate) repair: Option<Repair>,
    /// The disk finishes no writes: this replica does not stand for election.
    pub(crate) is_stalled: bool,
    pub(crate) slow_syncs: SlowSyncs,
}

/// When this replica stands for election, and the state of its candidacy.
#[derive(Clone, Debug)]
pub(crate) struct Candidacy {
    pub(crate) deadline: Time,
    /// Whether the deadline was postponed because this replica itself was late.
    pub(crate) is_second_chance: bool,
    /// Consecutive candidacies that elected no leader.
    pub(crate) rounds_failed: u32,
    pub(crate) votes: BTreeMap<ReplicaId, bool>,
    /// Pre-votes refused only because the leader was believed alive. Granted once it no longer is.
    pub(crate) held_pre_votes: BTreeMap<ReplicaId, (Term, LogPosition)>,
    /// Other pre-candidates that should stand before this one.
    pub(crate) rivals: BTreeSet<ReplicaId>,
    /// When a pre-candidate with enough pre-votes stands although it has rivals.
    pub(crate) campaigns_at: Option<Time>,
    pub(crate) hint: Hint,
    pub(crate) adoption: Adoption,
    /// Connected peers that the log does not know: they joined while this replica was away.
    pub(crate) newcomers: BTreeSet<ReplicaId>,
}

#[derive(Clone, Debug)]
pub(crate) struct Timing {
    /// The pace in force.
    pub(crate) pace: Arc<Pace>,
    /// How late this replica's own steps recently were, at worst.
    pub(crate) stall: Duration,
    /// The least election timeout it asks for, and until when: it was deposed while healthy.
    pub(crate) floor: Option<(Duration, Time)>,
}

/// Aligns a log file with a snapshot that was installed just before a crash.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Repair {
    pub(crate) truncate_from: Option<LogIndex>,
    pub(crate) purge_through: LogPosition,
}

impl<C: Payload> Consensus<C> {
    /// Starts a follower from its durable state.
    ///
    /// # Panics
    /// If `boot` contradicts itself (gaps, falling terms, entries of unknown terms), which storage
    /// must rule out, or if the timing cannot work.
    #[must_use]
    pub fn new(config: Config, boot: Boot<C>, now: Time) -> Self {
        config.timing.check();
        config.timing_bounds.check();
        let Boot {
            mut hard_state,
            snapshot,
            entries,
            unloaded,
        } = boot;
        let hard_state_durable = hard_state;
        if snapshot.last.term > hard_state.term {
            // A snapshot can be installed just before its sender's term is durable. This replica
            // said nothing in that term, so it did not vote in it.
            hard_state = HardState {
                term: snapshot.last.term,
                voted_for: None,
            };
        }
        let (log, repair) = boot_log(&snapshot, unloaded, entries);
        assert!(
            log.last().term <= hard_state.term,
            "the log ends in {:?}, beyond the durable term {:?}",
            log.last(),
            hard_state.term
        );
        let mut history = History::new(snapshot.last.index, snapshot.configuration.clone());
        history.note_appended(log.slice(snapshot.last.index.next(), log.last().index));
        let past = Past::new(hard_state, log.last().index);
        let pace = Pace::initial(config.timing, history.newest());
        let mut rng = fastrand::Rng::with_seed(config.seed);
        let mut consensus = Self {
            hard_state,
            disk: Disk {
                hard_state: hard_state_durable,
                is_behind: hard_state != hard_state_durable,
                pending: VecDeque::new(),
                write_last: WriteSeq::default(),
                repair,
                is_stalled: false,
                slow_syncs: SlowSyncs::default(),
            },
            applying: Applying::default(),
            log,
            history,
            commit: snapshot.last.index,
            verified: snapshot.last.index,
            held: LogIndex::ZERO,
            snapshot,
            incoming: None,
            role: Role::Follower,
            leader: None,
            leader_heard_at: now,
            candidacy: Candidacy {
                deadline: now,
                is_second_chance: false,
                rounds_failed: 0,
                votes: BTreeMap::new(),
                held_pre_votes: BTreeMap::new(),
                rivals: BTreeSet::new(),
                campaigns_at: None,
                hint: Hint::default(),
                adoption: Adoption {
                    request_last: rng.u64(..),
                    ..Adoption::default()
                },
                newcomers: BTreeSet::new(),
            },
            leading: None,
            round_last: RoundId::default(),
            timing: Timing {
                pace: Arc::new(pace),
                stall: Duration::ZERO,
                floor: None,
            },
            seen: BTreeMap::new(),
            past,
            settled: None,
            opening: None,
            stopped: false,
            rng,
            config,
        };
        // This process has heard nobody, and a pre-vote disturbs no leader: wait only for the rank.
        let rank = consensus.timing.pace.delay_of(consensus.config.id);
        consensus.candidacy.deadline = now + consensus.timing.pace.heartbeat_interval + rank;
        consensus
    }

    /// Does what is due at [`deadline`](Self::deadline). Earlier calls do nothing.
    pub fn on_tick(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        if self.stopped {
            return;
        }
        if self.role == Role::Leader {
            self.on_leader_tick(now, out);
        } else {
            self.on_election_tick(now, out);
        }
        self.end_call(now, out);
    }

    /// Says what a candidate's first entry carries if it wins in its current term. Without this, the
    /// entry only marks the term's beginning.
    pub fn prepare_opening(&mut self, command: C) {
        self.opening = Some(command);
    }

    /// Says whether the disk is stalled. While it is, this replica does not stand for election,
    /// since its own vote would not become durable.
    pub fn note_disk(&mut self, is_stalled: bool) {
        self.disk.is_stalled = is_stalled;
    }

    /// When [`on_tick`](Self::on_tick) is due; [`Time::MAX`] if nothing is.
    #[must_use]
    pub fn deadline(&self) -> Time {
        if self.stopped {
            return Time::MAX;
        }
        match &self.leading {
            Some(leading) => leading.deadline(),
            None => {
                let stands = if self.may_stand() {
                    self.candidacy.deadline.min(self.campaign_due())
                } else {
                    Time::MAX
                };
                stands.min(self.held_until())
            }
        }
    }

    /// Handles a message from another replica. Invalid messages are ignored and never cause a
    /// panic.
    pub fn on_message(
        &mut self,
        now: Time,
        from: ReplicaId,
        message: Message<C>,
        out: &mut Vec<Output<C>>,
    ) {
        if self.stopped || from == self.config.id || !is_plausible(&message) {
            return;
        }
        if self.stops_for_rollback(from, &message, out) {
            return;
        }
        if let Message::PreVoteRequest { .. } | Message::VoteRequest { .. } = message
            && self.tells_removed(from, out)
        {
            return;
        }
        self.note_seen(from, &message);
        if let Some(term) = message.sender_term()
            && term > self.hard_state.term
        {
            self.become_follower(now, term, out);
        }
        match message {
            Message::PreVoteRequest { term, last } => {
                self.on_pre_vote_request(now, from, term, last, out);
            }
            Message::PreVoteResponse {
                term,
                granted,
                last,
                only_log,
            } => {
                let refusal = only_log.then_some(last);
                self.on_pre_vote_response(now, from, term, granted, refusal, out);
            }
            Message::FetchSuffix {
                request,
                last,
                arrived,
            } => self.on_fetch_suffix(from, request, last, arrived, out),
            Message::Suffix {
                term: _,
                request,
                previous,
                entries,
                end,
                commit,
            } => self.on_suffix(now, from, request, previous, &entries, end, commit, out),
            Message::VoteRequest { term, last } => self.on_vote_request(now, from, term, last, out),
            Message::VoteResponse { term, granted } => {
                self.on_vote_response(now, from, term, granted, out);
            }
            Message::Append {
                term,
                previous,
                entries,
                commit,
                round,
            } => {
                self.on_append(now, from, term, previous, &entries, commit, round, out);
            }
            Message::AppendResponse {
                term,
                outcome,
                round,
            } => {
                self.on_append_response(now, from, term, outcome, round, out);
            }
            Message::Heartbeat {
                term,
                commit,
                round,
                sent_at,
                pace,
                held,
            } => self.on_heartbeat(now, from, term, commit, round, (sent_at, pace, held), out),
            Message::HeartbeatResponse {
                term,
                round,
                last,
                echo,
            } => self.on_heartbeat_response(now, from, term, round, last, echo, out),
            Message::TimeoutNow { term } => self.on_timeout_now(now, from, term, out),
            Message::SteppedDown { term } => self.on_stepped_down(now, from, term, out),
            Message::SnapshotChunk {
                term,
                meta,
                offset,
                total,
                data,
            } => {
                let chunk = Chunk {
                    meta,
                    offset,
                    total,
                    data,
                };
                self.on_snapshot_chunk(now, from, term, chunk, out);
            }
            Message::SnapshotChunkResponse { term, last, next } => {
                self.on_snapshot_chunk_response(now, from, term, last, next, out);
            }
            Message::FetchedChunk {
                term,
                request,
                meta,
                offset,
                total,
                data,
            } => {
                let chunk = Chunk {
                    meta,
                    offset,
                    total,
                    data,
                };
                self.on_fetched_chunk(now, from, term, request, chunk, out);
            }
            // Handled above.
            Message::SeenOfYou { .. } => {}
            Message::Removed { epoch, .. } => self.on_removed(epoch, out),
        }
        self.end_call(now, out);
    }

    /// Handles the report that every write up to `through` is durable.
    ///
    /// # Panics
    /// If `through` was never ordered.
    pub fn on_persisted(&mut self, now: Time, through: WriteSeq, out: &mut Vec<Output<C>>) {
        if self.stopped {
            return;
        }
        assert!(
            through <= self.disk.write_last,
            "{through:?} reported durable, but only {:?} ordered",
            self.disk.write_last
        );
        self.log.on_persisted(through);
        while let Some((seq, hard_state)) = self.disk.pending.front().copied()
            && seq <= through
        {
            self.disk.hard_state = hard_state;
            self.disk.pending.pop_front();
        }
        match self.role {
            Role::Candidate => self.count_own_vote(now, out),
            Role::Leader => self.advance_commit(now, out),
            Role::Follower | Role::PreCandidate => {}
        }
        self.end_call(now, out);
    }

    /// Handles a new connection to `peer`: tells it what was seen of it (protocol, section 7). A
    /// leader also probes it, since messages in flight are lost and it may have restarted.
    pub fn on_peer_connected(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        if self.stopped {
            return;
        }
        let configuration = self.history.newest();
        self.candidacy
            .newcomers
            .retain(|id| *id >= configuration.next_id());
        if peer >= configuration.next_id() {
            self.candidacy.newcomers.insert(peer);
        }
        self.send_seen(peer, out);
        self.probe_again(now, peer, out);
        self.ask_again(peer, out);
        self.flush(out);
    }

    /// This replica's id.
    #[must_use]
    pub fn id(&self) -> ReplicaId {
        self.config.id
    }

    /// Its role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    /// Its term, durable or not.
    #[must_use]
    pub fn term(&self) -> Term {
        self.hard_state.term
    }

    /// The leader of the current term, where known.
    #[must_use]
    pub fn leader(&self) -> Option<ReplicaId> {
        self.leader
    }

    /// The commit index, as far as this replica knows.
    #[must_use]
    pub fn commit(&self) -> LogIndex {
        self.commit
    }

    /// The end of its log, durable or not.
    #[must_use]
    pub fn last(&self) -> LogPosition {
        self.log.last()
    }

    /// The last durable index of its log.
    #[must_use]
    pub fn last_durable(&self) -> LogIndex {
        self.log.last_durable()
    }

    /// The position before the first entry on disk.
    #[must_use]
    pub fn log_start(&self) -> LogPosition {
        self.log.start()
    }

    /// The first entry in memory; the end plus one if there is none.
    #[must_use]
    pub fn first_index(&self) -> LogIndex {
        self.log.base().index.next()
    }

    /// The entries from `from` through `through`, both included; none if `through` precedes `from`.
    ///
    /// # Panics
    /// If they reach outside `first_index()..=last().index`.
    #[must_use]
    pub fn entries(&self, from: LogIndex, through: LogIndex) -> &[Entry<C>] {
        self.log.slice(from, through)
    }

    /// The newest configuration in the log. It is in force, committed or not. Shared, so that hosts
    /// find out cheaply whether it changed.
    #[must_use]
    pub fn configuration(&self) -> &Arc<Configuration> {
        self.history.newest()
    }

    /// Announces that the host may pause this replica for so long at any time. Timeouts of a leader
    /// grow accordingly, and shrink over minutes unless this is repeated.
    pub fn expect_stall(&mut self, lasts: Duration) {
        if self.leading.is_some() {
            self.timing.stall = self.timing.stall.max(lasts);
        }
    }

    /// Whether [`configuration`](Self::configuration) is known to be committed.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.history.newest_since().0 <= self.commit
    }

    /// The configuration in force at `index`, for the meta of a snapshot at `index`. Not before the
    /// newest snapshot.
    #[must_use]
    pub fn configuration_at(&self, index: LogIndex) -> Configuration {
        self.history.at(index).clone()
    }

    /// The newest durable snapshot: index 0 if there is none.
    #[must_use]
    pub fn snapshot(&self) -> &SnapshotMeta {
        &self.snapshot
    }

    /// The term at `index`, where the log still knows it, for the meta of a snapshot at `index`.
    #[must_use]
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        self.log.term_at(index)
    }

    /// The first entry of this leader's term. It answers reads and keep-alives only after applying
    /// it (protocol, section 1).
    #[must_use]
    pub fn own_term_index(&self) -> Option<LogIndex> {
        self.leading.as_ref().map(|leading| leading.own_term_index)
    }

    /// Term and vote, durable or not.
    #[must_use]
    pub fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The durable term; messages wait until it equals [`term`](Self::term).
    #[must_use]
    pub fn term_durable(&self) -> Term {
        self.disk.hard_state.term
    }

    /// Whether this leader is handing over and refuses proposals.
    #[must_use]
    pub fn is_transferring(&self) -> bool {
        self.leading
            .as_ref()
            .is_some_and(|leading| leading.transfer.is_some())
    }

    /// At a leader: the size of the entries after the commit index.
    #[must_use]
    pub fn uncommitted_bytes(&self) -> usize {
        self.leading.as_ref().map_or(0, |it| it.uncommitted_bytes)
    }

    /// The timing in force, as far as this replica knows.
    #[must_use]
    pub fn pace(&self) -> &Pace {
        &self.timing.pace
    }

    /// How long this replica believes a silent leader alive.
    #[must_use]
    pub fn election_timeout(&self) -> Duration {
        self.timing
            .pace
            .election_timeout(self.config.id, self.config.timing)
    }

    /// How far each peer's log has come; empty unless this replica leads.
    #[must_use]
    pub fn progress(&self) -> Vec<PeerProgress> {
        let Some(leading) = &self.leading else {
            return Vec::new();
        };
        leading
            .progress
            .iter()
            .map(|(id, progress)| progress.report(*id))
            .collect()
    }

    /// Orders a durable write, which includes a changed hard state.
    pub(crate) fn persist(
        &mut self,
        truncate_from: Option<LogIndex>,
        purge_through: Option<LogPosition>,
        entries: Vec<Entry<C>>,
        out: &mut Vec<Output<C>>,
    ) -> WriteSeq {
        let writes_log = truncate_from.is_some() || purge_through.is_some() || !entries.is_empty();
        if writes_log && let Some(repair) = self.disk.repair.take() {
            self.persist(
                repair.truncate_from,
                Some(repair.purge_through),
                Vec::new(),
                out,
            );
        }
        let seq = WriteSeq(self.disk.write_last.0 + 1);
        self.disk.write_last = seq;
        let hard_state = std::mem::take(&mut self.disk.is_behind).then_some(self.hard_state);
        if let Some(hard_state) = hard_state {
            self.disk.pending.push_back((seq, hard_state));
        }
        // The last index that this write makes durable, since writes are carried out in order.
        let through = entries
            .last()
            .map(|entry| entry.index)
            .or(purge_through.map(|purged| purged.index));
        if let Some(through) = through {
            self.log.note_write(seq, through);
        }
        out.push(Output::Persist(Write {
            seq,
            hard_state,
            truncate_from,
            purge_through,
            entries,
            rewrites: false,
        }));
        seq
    }

    /// Ends every call that may have raised the commit index.
    pub(crate) fn end_call(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        self.follow_settled(now, out);
        self.finish_membership(now, out);
        self.flush(out);
    }

    /// Orders a write of the hard state if it changed and no other write included it.
    pub(crate) fn flush(&mut self, out: &mut Vec<Output<C>>) {
        if self.disk.is_behind && !self.stopped {
            self.persist(None, None, Vec::new(), out);
        }
    }

    /// Sends `message` once the current term and vote are durable.
    pub(crate) fn send(&mut self, to: ReplicaId, message: Message<C>, out: &mut Vec<Output<C>>) {
        self.send_after(None, to, message, out);
    }

    /// Sends `message` once `write` and the current term and vote are durable.
    pub(crate) fn send_after(
        &mut self,
        write: Option<WriteSeq>,
        to: ReplicaId,
        message: Message<C>,
        out: &mut Vec<Output<C>>,
    ) {
        self.note_told(to, &message);
        self.flush(out);
        let newest_hard_state = self.disk.pending.back().map(|(seq, _)| *seq);
        out.push(match write.max(newest_hard_state) {
            Some(write) => Output::SendAfterPersist { write, to, message },
            None => Output::Send { to, message },
        });
    }

    /// All other replicas that receive the log. A leader includes members that it has just removed,
    /// so that they learn of it.
    pub(crate) fn peers(&self) -> Vec<ReplicaId> {
        let mut peers = self.configuration().replicas();
        if let Some(leading) = &self.leading {
            peers.extend(leading.leaving.keys());
        }
        peers.remove(&self.config.id);
        peers.into_iter().collect()
    }

    /// Reports a changed role, term or leader.
    pub(crate) fn announce(&self, out: &mut Vec<Output<C>>) {
        out.push(Output::RoleChanged {
            role: self.role,
            term: self.hard_state.term,
            leader: self.leader,
        });
    }
}

/// Drops the part of the log file that does not fit the snapshot.
fn boot_log<C: Payload>(
    snapshot: &SnapshotMeta,
    unloaded: Vec<LogPosition>,
    mut entries: Vec<Entry<C>>,
) -> (Log<C>, Option<Repair>) {
    let covered = snapshot.last;
    let starts_over = |truncate_from| {
        // An empty log needs no repair.
        let repair = Repair {
            truncate_from,
            purge_through: covered,
        };
        (
            Log::new(covered, Vec::new()),
            (covered.index > LogIndex::ZERO).then_some(repair),
        )
    };
    let Some(first) = entries.first().map(Entry::position) else {
        return starts_over(None);
    };
    assert!(
        first.index.0 <= covered.index.0 + 1,
        "the log begins at {first:?}, but the newest snapshot ends at {covered:?}: entries are missing"
    );
    if first.index == covered.index.next() {
        if first.term < covered.term {
            return starts_over(Some(first.index)); // Another history, as below.
        }
        return (Log::new(covered, entries), None);
    }
    match entries
        .iter()
        .find(|entry| entry.index == covered.index)
        .map(|entry| entry.term)
    {
        // The file ends before the installed snapshot.
        None => starts_over(None),
        // The file holds another history: entries of a deposed leader that were never committed.
        Some(term) if term != covered.term => starts_over(Some(covered.index)),
        Some(_) => {
            let before = unloaded.last().copied();
            let base = before.unwrap_or_else(|| entries.remove(0).position());
            (Log::new(base, entries).after(Unloaded::new(unloaded)), None)
        }
    }
}

/// Whether a message's term and index are small enough. Handlers check its consistency.
fn is_plausible<C>(message: &Message<C>) -> bool {
    let (term, index) = match message {
        Message::PreVoteRequest { term, last }
        | Message::VoteRequest { term, last }
        | Message::PreVoteResponse { term, last, .. } => (*term, last.index),
        Message::Append { term, previous, .. } => (*term, previous.index),
        Message::HeartbeatResponse { term, last, .. } => (*term, *last),
        Message::SnapshotChunk { term, meta, .. } | Message::FetchedChunk { term, meta, .. } => {
            (*term.max(&meta.last.term), meta.last.index)
        }
        Message::SnapshotChunkResponse { term, last, .. } => (*term, last.index),
        Message::SeenOfYou {
            term, seen_match, ..
        } => (*term, seen_match.index),
        Message::Heartbeat {
            term, commit, held, ..
        } => (*term, *commit.max(held)),
        Message::AppendResponse {
            term,
            outcome: AppendOutcome::Matched { through },
            ..
        } => (*term, *through),
        Message::AppendResponse {
            term,
            outcome: AppendOutcome::Conflict { refused, .. },
            ..
        } => (*term, *refused),
        Message::VoteResponse { term, .. }
        | Message::TimeoutNow { term }
        | Message::SteppedDown { term }
        | Message::Removed { term, .. } => (*term, LogIndex::ZERO),
        Message::FetchSuffix { last, .. } => (last.term, last.index),
        Message::Suffix {
            term, end, commit, ..
        } => (*term.max(&end.term), end.index.max(*commit)),
    };
    term.0 <= COUNTER_MAX && index.0 <= COUNTER_MAX
}
