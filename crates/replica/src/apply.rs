//! Applies committed entries, publishes versions and orders snapshots.

use std::time::Duration;

use quorate_consensus::{Body, Entry, LogPosition, Output as Order, SnapshotMeta};
use quorate_coord::{Command, Envelope, Event, FEATURE_LEVEL_MIN, Outcome, RequestKey, State};
use quorate_types::{ClusterTime, LogIndex, Payload as _, Time, TraceId, WallTime};

use crate::call::{Refusal, Response};
use crate::large::Ahead;
use crate::output::{AppliedEntry, Output, Published};
use crate::own_reply;
use crate::pending::Origin;
use crate::record::apply_configuration;
use crate::replica::Replica;
use crate::revocation::Revocations;
use crate::snapshot_pace::{self, SnapshotPace};
use crate::witness::bare;

/// How far this replica has applied, published and saved entries.
#[derive(Debug)]
pub(crate) struct Applied {
    pub(crate) index: LogIndex,
    /// Whether the state is working on the entry after it. Only a panic leaves this set.
    pub(crate) is_applying: bool,
    /// The committed large entry after it that another thread is applying, and since when.
    pub(crate) under_way: Option<(LogPosition, Time)>,
    /// The entry after it, if it is applied before it is known to be committed.
    pub(crate) ahead: Option<Ahead>,
    /// The last entry that was considered for that.
    pub(crate) looked_at: LogIndex,
    /// How much effort this step may still spend on applying entries.
    pub(crate) effort_left: usize,
    /// Entries applied since the last publication.
    unpublished: Vec<AppliedEntry>,
    /// Whether the state was replaced since the last publication.
    reset: bool,
    /// As in [`Published`].
    clocks: Option<(ClusterTime, WallTime)>,
    /// The last entry that a saved snapshot covers.
    snapshot: LogIndex,
    pub(crate) pace: SnapshotPace,
    /// At a witness: the last entry that `pace` has counted.
    counted: LogIndex,
    /// The snapshot being saved.
    pub(crate) saving: Option<SnapshotMeta>,
    /// Whether the log may still have entries that the last snapshot had to leave for witnesses.
    owes_compaction: bool,
    /// The snapshot being saved from which this witness starts.
    pub(crate) starting: Option<SnapshotMeta>,
    /// Whether to save a snapshot even if few entries were applied since the last.
    pub(crate) wants_snapshot: bool,
}

impl Applied {
    pub(crate) fn from_snapshot(index: LogIndex) -> Self {
        Self {
            index,
            is_applying: false,
            under_way: None,
            ahead: None,
            looked_at: index,
            effort_left: 0,
            unpublished: Vec::new(),
            reset: false,
            clocks: None,
            snapshot: index,
            pace: SnapshotPace::default(),
            counted: index,
            saving: None,
            owes_compaction: true,
            starting: None,
            wants_snapshot: false,
        }
    }

    /// Publishes one version for everything applied since the last.
    pub(crate) fn publish(&mut self, state: &State, out: &mut Vec<Output>) {
        if self.unpublished.is_empty() && !self.reset {
            return;
        }
        let applied = std::mem::take(&mut self.unpublished);
        out.push(Output::Publish(Published {
            state: state.clone(),
            applied,
            reset: self.reset,
            clocks: self.clocks,
        }));
        self.reset = false;
    }
}

impl Replica {
    /// After a panic in [`step`](Self::step): the entry that was being applied, if any. The replica
    /// must not be stepped again.
    #[must_use]
    pub fn interrupted_entry(&self) -> Option<Entry<Envelope>> {
        let next = self.applied.index.next();
        let entry = || self.consensus.entries(next, next)[0].clone();
        self.applied.is_applying.then(entry)
    }

    /// Applies committed entries, up to a large one that another thread has to apply. Answers the
    /// calls that waited for them.
    pub(crate) fn apply_committed(&mut self, now: Time, out: &mut Vec<Output>) {
        let through = self.consensus.commit();
        if self.is_witness() {
            self.pass_through(now, through, out);
            self.answer_reads(out);
            return;
        }
        while self.applied.index < through && self.applied.under_way.is_none() {
            let next = self.applied.index.next();
            let entry = self.consensus.entries(next, next)[0].clone();
            assert_eq!(entry.index, next, "committed entries are applied in order");
            self.applied.is_applying = true;
            self.apply_entry(now, &entry, out);
            self.applied.is_applying = false;
        }
        self.answer_unmarked(through, out);
        self.answer_reads(out);
    }

    fn apply_entry(&mut self, now: Time, entry: &Entry<Envelope>, out: &mut Vec<Output>) {
        match &entry.body {
            Body::OwnTerm => self.state.note_applied(entry.index, entry.term),
            Body::Configuration(configuration) => {
                let mut events = Vec::new();
                apply_configuration(&mut self.state, entry, configuration, &mut events);
                self.on_configuration_applied(configuration, out);
                self.note_applied(now, entry, events, out);
                return;
            }
            Body::Command(envelope) => {
                if self.use_ahead(now, entry, out)
                    || self.hand_over_large(now, entry, envelope, out)
                {
                    return;
                }
                let mut events = Vec::new();
                let outcome = self
                    .state
                    .apply(entry.index, entry.term, envelope, &mut events);
                self.follow_command(now, entry, envelope, outcome, events, out);
                return;
            }
        }
        self.note_applied(now, entry, Vec::new(), out);
    }

    /// Updates everything else after a command was applied to the state.
    pub(crate) fn follow_command(
        &mut self,
        now: Time,
        entry: &Entry<Envelope>,
        envelope: &Envelope,
        outcome: Outcome,
        events: Vec<Event>,
        out: &mut Vec<Output>,
    ) {
        let index = entry.index;
        self.follow_events(now, &events);
        if outcome.is_ok() {
            self.follow_marks(now, index, &envelope.command);
        }
        if let Command::RaiseFeatureLevel { level } = envelope.command {
            // So that the next start does not replay data by the rules of older levels.
            let has_data = snapshot_pace::size_bytes(&self.state) > 0;
            self.applied.wants_snapshot |= has_data && level >= FEATURE_LEVEL_MIN;
        }
        if let Some(serving) = self.serving_mut() {
            serving.applied(index);
        }
        if let Some(origin) = self.pending.proposed.remove(&index) {
            assert_ne!(
                envelope.request,
                RequestKey::Internal,
                "nobody waits for the leader's own commands"
            );
            // If the outcome is too large to send, the other server takes it from its own apply.
            let response = match origin {
                Origin::Peer { .. } if own_reply::is_large(&outcome) => {
                    out.push(Output::FreeOutcome(outcome));
                    Response::AppliedAt { index }
                }
                _ => Response::Applied { outcome, index },
            };
            self.pending.answer(origin, response, out);
        } else {
            let last_forwarded = self.pending.forwarded.keys().next_back().copied();
            self.pending
                .own_replies
                .applied(index, outcome, last_forwarded, out);
        }
        self.note_applied(now, entry, events, out);
    }

    fn note_applied(
        &mut self,
        now: Time,
        entry: &Entry<Envelope>,
        events: Vec<Event>,
        out: &mut Vec<Output>,
    ) {
        let trace = match &entry.body {
            Body::Command(envelope) => {
                self.applied.pace.applied(envelope.size_bytes() as u64, now);
                if envelope.wall > WallTime::default() {
                    self.applied.clocks = Some((envelope.cluster_time, envelope.wall));
                }
                envelope.trace
            }
            Body::OwnTerm | Body::Configuration(_) => TraceId::default(),
        };
        self.applied.index = entry.index;
        self.applied.is_applying = false;
        self.applied.unpublished.push(AppliedEntry {
            index: entry.index,
            term: entry.term,
            revision: self.state.revision(),
            cluster_time: self.state.cluster_time(),
            trace,
            events,
        });
        self.digest_if_named(now, out);
    }

    fn follow_events(&mut self, now: Time, events: &[Event]) {
        for event in events {
            match event {
                Event::SessionEnded { session, .. } => self.silence.ended(*session),
                Event::SessionRevoked { session } => self.silence.unmarked(*session),
                _ => {}
            }
            self.revocations.on_event(event, &self.state, now);
            if let Some(serving) = self.lead.as_mut().and_then(|it| it.serving.as_mut()) {
                serving.on_event(event, &self.state, now);
            }
        }
    }

    /// Every replica notes when it applied a silence mark, and a leader also updates its leases.
    fn follow_marks(&mut self, now: Time, index: LogIndex, command: &Command) {
        match command {
            Command::MarkSilent { marks, .. } => {
                for (session, _) in marks {
                    let found = self.state.session(session.id);
                    // The session may already have ended or been revoked.
                    let Some(left_ms) = found
                        .filter(|found| found.key == *session)
                        .and_then(|found| found.silent_ms)
                    else {
                        continue;
                    };
                    let left = Duration::from_millis(left_ms);
                    self.silence.marked(*session, left, now);
                    if let Some(serving) = self.serving_mut() {
                        serving.leases.mark_applied(*session, index, left, now);
                    }
                }
            }
            Command::UnmarkSilent { sessions, .. } => {
                for session in sessions {
                    self.silence.unmarked(*session);
                }
            }
            _ => {}
        }
    }

    fn answer_reads(&mut self, out: &mut Vec<Output>) {
        while let Some(entry) = self
            .pending
            .reading
            .first_entry()
            .filter(|entry| *entry.key() <= self.applied.index)
        {
            let (index, calls) = entry.remove_entry();
            for (call, _) in calls {
                let response = self.read_at(index);
                out.push(Output::Answer { call, response });
            }
        }
    }

    /// The answer to a read at an index that is applied here.
    pub(crate) fn read_at(&self, index: LogIndex) -> Response {
        if self.is_witness() {
            // The read arrived before this replica knew that it is a witness.
            Response::Refused(Refusal::Witness)
        } else {
            Response::ReadAt { index }
        }
    }

    /// Counts the entries that this witness has passed towards its next snapshot. Returns the last.
    fn count_passed(&mut self, now: Time) -> LogIndex {
        let through = self.consensus.witness_position();
        let counted = (self.applied.counted).max(self.consensus.snapshot().last.index);
        if counted < through {
            for entry in self.consensus.entries(counted.next(), through) {
                if let Body::Command(envelope) = &entry.body {
                    self.applied.pace.applied(envelope.size_bytes() as u64, now);
                }
            }
            self.applied.counted = through;
        }
        through
    }

    /// Orders a snapshot if enough was applied since the last one. Only one at a time.
    pub(crate) fn maybe_snapshot(&mut self, now: Time, out: &mut Vec<Output>) {
        let through = if self.is_witness() {
            self.count_passed(now)
        } else {
            self.applied.index
        };
        let since = through.0.saturating_sub(self.applied.snapshot.0);
        // The snapshot of a witness changes only with its position in the log.
        let is_wanted = self.applied.wants_snapshot && (since > 0 || !self.is_witness());
        let state_bytes = snapshot_pace::size_bytes(&self.state);
        let has_many = since >= self.config.snapshot_entries;
        let is_due = since > 0 && self.applied.pace.is_due(state_bytes, has_many, now);
        if !(is_due || is_wanted) || self.applied.saving.is_some() || through == LogIndex::ZERO {
            return;
        }
        let bytes_max = self.config.catch_up_bytes_max;
        let defers = |at| self.applied.pace.defers(at, state_bytes, bytes_max, now);
        if !is_wanted && self.consensus.catch_up_at().is_some_and(defers) {
            return;
        }
        self.applied.wants_snapshot = false;
        self.applied.pace = SnapshotPace::default();
        if self.is_witness() {
            self.applied.saving = self.save_place(through, out);
            return;
        }
        let (index, term) = self.state.applied();
        let meta = SnapshotMeta {
            last: LogPosition { term, index },
            configuration: self.consensus.configuration_at(index),
        };
        self.applied.saving = Some(meta.clone());
        out.push(Output::SaveSnapshot {
            meta,
            state: Box::new(self.state.clone()),
        });
    }

    pub(crate) fn on_snapshot_saved(
        &mut self,
        now: Time,
        meta: SnapshotMeta,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        if self.applied.starting.as_ref() == Some(&meta) {
            self.applied.starting = None;
            let state = bare(meta.last, self.state.feature_level());
            self.on_snapshot_arrived(now, meta, state, orders, out);
            return;
        }
        if self.applied.saving.as_ref() == Some(&meta) {
            self.applied.saving = None;
        }
        self.applied.snapshot = self.applied.snapshot.max(meta.last.index);
        let retain = self.config.snapshot_retain;
        let compacted = self.consensus.on_snapshot_saved(now, meta, retain, orders);
        out.push(Output::Free(compacted));
        self.applied.owes_compaction = !self.may_drop_saved();
    }

    fn may_drop_saved(&self) -> bool {
        self.consensus.droppable() >= self.consensus.snapshot().last.index
    }

    /// Drops saved entries once no witness needs them. This cannot wait for the next snapshot: if
    /// they fill memory, writes are refused and none becomes due.
    pub(crate) fn compact_if_owed(
        &mut self,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        if !self.applied.owes_compaction || self.applied.saving.is_some() || !self.may_drop_saved()
        {
            return;
        }
        self.applied.owes_compaction = false;
        let compacted = self.consensus.compact(self.config.snapshot_retain, orders);
        if !compacted.is_empty() {
            out.push(Output::Free(compacted));
        }
    }

    /// The leader's snapshot replaces a state that is behind it.
    pub(crate) fn on_snapshot_arrived(
        &mut self,
        now: Time,
        meta: SnapshotMeta,
        state: State,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        assert_eq!(
            state.applied().0,
            meta.last.index,
            "a snapshot's state is the one at its last entry"
        );
        let index = meta.last.index;
        if !self.consensus.on_snapshot_installed(now, meta, orders) {
            return;
        }
        assert!(self.lead.is_none(), "a leader never installs a snapshot");
        self.applied.snapshot = index;
        self.replace_state(now, state, out);
        self.answer_reads(out);
    }

    /// Continues with another state, further on in the log.
    pub(crate) fn replace_state(&mut self, now: Time, state: State, out: &mut Vec<Output>) {
        let index = state.applied().0;
        self.state = state;
        self.applied.index = index;
        // The new state includes its result.
        self.applied.under_way = None;
        self.applied.ahead = None;
        // The new state includes these entries.
        self.applied.unpublished.clear();
        if !self.is_witness() {
            self.applied.pace = SnapshotPace::default();
        }
        self.applied.reset = true;
        self.revocations = Revocations::from_state(self.config.drift, &self.state, now);
        self.silence.replaced(&self.state, now);
        self.digest_if_named(now, out);
        self.pending.own_replies.skipped_to(index, out);
    }
}
