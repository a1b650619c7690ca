//! Snapshots: compacting the log, and sending a snapshot in pieces to a follower whose next entry
//! was compacted (thesis, chapter 5). The caller reads and writes the files.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use quorate_types::{LogIndex, ReplicaId, Term, Time};

use crate::fingerprint::hash_snapshot;
use crate::history::History;
use crate::progress::Sending;
use crate::{
    Consensus, Entry, LogPosition, Message, Output, Payload, Rename, Role, RoundId, SnapshotMeta,
};

/// Most bytes of the entries kept behind a snapshot.
const RETAINED_BYTES_MAX: usize = 8 << 20;

/// A piece of a snapshot file.
pub(crate) struct Chunk {
    pub(crate) meta: SnapshotMeta,
    pub(crate) offset: u64,
    pub(crate) total: u64,
    pub(crate) data: Arc<[u8]>,
}

impl Chunk {
    /// Whether a working replica of `term` can have sent this to `own`. Only witnesses get a
    /// snapshot without data.
    pub(crate) fn is_sound(&self, term: Term, own: ReplicaId) -> bool {
        let last = self.meta.last;
        let end = self.offset.checked_add(self.data.len() as u64);
        end.is_some_and(|end| end <= self.total)
            && (self.total == 0 || !self.data.is_empty())
            && (self.total == 0) == self.meta.configuration.is_witness(own)
            && last.index > LogIndex::ZERO
            && last.term > Term::ZERO
            && last.term <= term
    }
}

/// The sender of a snapshot, which decides how to ask for the next piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    /// The leader, to bring this replica up to date.
    Leader(ReplicaId),
    /// A voter that refused a pre-vote only because of the log (`adoption.rs`).
    Refuser(ReplicaId),
}

/// A snapshot that is being received.
#[derive(Clone, Debug)]
pub(crate) struct Incoming {
    from: Source,
    meta: SnapshotMeta,
    /// Where the next piece starts.
    next: u64,
    /// Whether a piece is being written, or the file verified. Pieces that arrive meanwhile are
    /// dropped, and sent again.
    is_busy: bool,
}

impl Incoming {
    /// Hashes the transfer; see `fingerprint.rs`.
    pub(crate) fn hash_state(&self, rename: Rename, to: &mut impl Hasher) {
        let Self {
            from,
            meta,
            next,
            is_busy,
        } = self;
        hash_snapshot(meta, rename, to);
        let from = match *from {
            Source::Leader(id) => Source::Leader(rename(id)),
            Source::Refuser(id) => Source::Refuser(rename(id)),
        };
        (from, next, is_busy).hash(to);
    }

    /// How much of a snapshot from `source` has arrived.
    pub(crate) fn arrived_from(&self, source: Source) -> Option<(LogPosition, u64)> {
        (self.from == source).then_some((self.meta.last, self.next))
    }
}

impl<C: Payload> Consensus<C> {
    /// Handles the report that a snapshot of the applied state is durable, and
    /// [compacts](Self::compact) the log.
    ///
    /// # Panics
    /// If the snapshot covers more than is committed.
    pub fn on_snapshot_saved(
        &mut self,
        _now: Time,
        meta: SnapshotMeta,
        retain: u64,
        out: &mut Vec<Output<C>>,
    ) -> Vec<Entry<C>> {
        if self.stopped || meta.last.index <= self.snapshot.last.index {
            return Vec::new();
        }
        assert!(
            meta.last.index <= self.commit,
            "a snapshot at {:?}, beyond the commit {:?}",
            meta.last,
            self.commit
        );
        assert_eq!(
            self.log.term_at(meta.last.index),
            Some(meta.last.term),
            "a snapshot at {:?}",
            meta.last
        );
        self.snapshot = meta;
        self.compact(retain, out)
    }

    /// Compacts the log up to the newest snapshot, as far as it is [droppable](Self::droppable).
    /// Keeps the last `retain` entries, up to 8 MiB, so that slightly slow followers need no
    /// snapshot. What a witness may not drop stays on its disk alone. Returns the entries that left
    /// memory.
    pub fn compact(&mut self, retain: u64, out: &mut Vec<Output<C>>) -> Vec<Entry<C>> {
        let (saved, mut compacted) = (self.snapshot.last.index, Vec::new());
        if self.stopped {
            return compacted;
        }
        let needless = match self.droppable() {
            // Keep a spare entry: a restart drops the log's first one if a snapshot covers it.
            droppable if droppable < saved => LogIndex(droppable.0.saturating_sub(1)),
            _ => saved,
        };
        let unretained = LogIndex(saved.0.saturating_sub(retain))
            .max(self.log.beyond(saved, RETAINED_BYTES_MAX));
        let through = unretained.min(needless);
        if through > self.log.start().index {
            compacted = self.log.compact_through(through);
            let start = self.log.start();
            self.history.note_compacted(start.index);
            self.persist(None, Some(start), Vec::new(), out);
        }
        let unloaded = unretained.min(self.log.last_durable());
        if self.is_witness() && unloaded > self.log.base().index {
            compacted.append(&mut self.log.unload_through(unloaded));
        }
        self.flush(out);
        compacted
    }

    /// Handles the report that a piece from [`Output::WriteSnapshotChunk`] was written. The next
    /// piece starts at `next`.
    pub fn on_snapshot_chunk_written(
        &mut self,
        _now: Time,
        meta: &SnapshotMeta,
        next: u64,
        out: &mut Vec<Output<C>>,
    ) {
        let Some(incoming) = &mut self.incoming else {
            return;
        };
        if self.stopped || incoming.meta.last != meta.last {
            return;
        }
        incoming.is_busy = false;
        incoming.next = next;
        let from = incoming.from;
        self.ask_for_chunk(from, meta.last, next, out);
    }

    /// Handles the report that a received snapshot is complete, verified and durable. If this
    /// returns true, log and commit index now start at `meta`, and the caller must replace its
    /// state. Otherwise the snapshot is stale, and the caller drops it.
    pub fn on_snapshot_installed(
        &mut self,
        now: Time,
        meta: SnapshotMeta,
        out: &mut Vec<Output<C>>,
    ) -> bool {
        if self.stopped {
            return false;
        }
        let from = self.incoming.take().map(|incoming| incoming.from);
        let last = meta.last;
        let is_news = last.index > self.commit && self.role != Role::Leader;
        let is_adopted =
            matches!(from, Some(Source::Refuser(_))) && self.role == Role::PreCandidate;
        if is_news {
            self.install(meta, is_adopted, out);
        }
        // The snapshot is committed, so it matches the log of any current leader.
        if let Some(leader) = self.leader
            && Some(Source::Leader(leader)) == from
            && self.role == Role::Follower
        {
            self.verified = self.verified.max(last.index);
            self.send_matched(leader, last.index, RoundId::default(), out);
        }
        if is_adopted && self.may_stand() {
            // Voters that are still ahead refuse again, and their logs have the rest.
            self.candidacy.adoption.forget();
            self.become_pre_candidate(now, out);
        }
        self.end_call(now, out);
        is_news
    }

    /// Handles the report that a received snapshot was invalid or could not be written. Fetches it
    /// again.
    pub fn on_snapshot_failed(
        &mut self,
        _now: Time,
        meta: &SnapshotMeta,
        out: &mut Vec<Output<C>>,
    ) {
        let Some(incoming) = &self.incoming else {
            return;
        };
        if self.stopped || incoming.meta.last != meta.last {
            return;
        }
        let from = incoming.from;
        self.incoming = None;
        self.ask_for_chunk(from, meta.last, 0, out);
    }

    pub(crate) fn on_snapshot_chunk(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        chunk: Chunk,
        out: &mut Vec<Output<C>>,
    ) {
        let last = chunk.meta.last;
        if term < self.hard_state.term {
            // The term in the answer makes a deposed leader step down.
            self.ask_for_chunk(Source::Leader(from), last, chunk.offset, out);
            return;
        }
        if !chunk.is_sound(term, self.id()) || !self.hear_leader(now, from, out) {
            return;
        }
        if self.has_already(last, out) {
            self.verified = self.verified.max(last.index);
            self.send_matched(from, last.index, RoundId::default(), out);
            return;
        }
        self.take_chunk(Source::Leader(from), chunk, out);
    }

    /// Orders the next piece to be written, or asks for it if `chunk` is another one.
    pub(crate) fn take_chunk(&mut self, from: Source, chunk: Chunk, out: &mut Vec<Output<C>>) {
        let Chunk {
            meta,
            offset,
            total,
            data,
        } = chunk;
        let last = meta.last;
        let expected = match &self.incoming {
            Some(incoming) if incoming.is_busy => return,
            Some(incoming) if incoming.from == from && incoming.meta.last == last => incoming.next,
            _ => 0,
        };
        if offset != expected {
            self.ask_for_chunk(from, last, expected, out);
            return;
        }
        self.incoming = Some(Incoming {
            from,
            meta: meta.clone(),
            next: expected,
            is_busy: true,
        });
        // Order the write of the term first: a snapshot should not outlive the term it came in.
        self.flush(out);
        let (Source::Leader(from) | Source::Refuser(from)) = from;
        out.push(Output::WriteSnapshotChunk {
            from,
            meta,
            offset,
            total,
            data,
        });
    }

    /// Whether this log contains the last entry of a leader's snapshot. Then it contains the rest,
    /// too (log matching), and all of it is committed, like everything in a snapshot.
    fn has_already(&mut self, last: LogPosition, out: &mut Vec<Output<C>>) -> bool {
        if last.index <= self.commit {
            return true;
        }
        if self.log.term_at(last.index) != Some(last.term) {
            return false;
        }
        self.commit = last.index;
        out.push(Output::Committed {
            through: last.index,
        });
        true
    }

    fn install(&mut self, meta: SnapshotMeta, is_adopted: bool, out: &mut Vec<Output<C>>) {
        let last = meta.last;
        let end = self.log.last().index;
        let keeps_rest = self.log.term_at(last.index) == Some(last.term);
        let truncate_from = (!keeps_rest && end >= last.index).then_some(last.index);
        if truncate_from.is_some() && is_adopted {
            // As in `adopt`.
            self.enter_term(self.hard_state.term.next(), None);
            self.announce(out);
        }
        if keeps_rest {
            self.log.compact_through(last.index);
            self.history.note_compacted(last.index);
        } else {
            // Entries up to the commit index agree with the snapshot; later ones may differ.
            self.log.restart_after(last, self.commit);
            self.history = History::new(last.index, meta.configuration.clone());
        }
        self.commit = last.index;
        self.verified = self.verified.max(last.index).min(self.log.last().index);
        self.snapshot = meta;
        self.persist(truncate_from, Some(last), Vec::new(), out);
    }

    fn ask_for_chunk(
        &mut self,
        from: Source,
        last: LogPosition,
        next: u64,
        out: &mut Vec<Output<C>>,
    ) {
        let term = self.hard_state.term;
        match from {
            Source::Leader(leader) => {
                let message = Message::SnapshotChunkResponse { term, last, next };
                self.send(leader, message, out);
            }
            Source::Refuser(refuser) => self.fetch_on(refuser, out),
        }
    }

    /// At a leader: the last progress of a follower that is sent a snapshot, or the entries after
    /// it. A newer snapshot would make that follower start again.
    #[must_use]
    pub fn catch_up_at(&self) -> Option<Time> {
        let peers = self.leading.as_ref()?.progress.values();
        peers.filter_map(|progress| progress.catch_up_at).max()
    }

    /// Begins to send the newest snapshot to `peer`.
    pub(crate) fn begin_snapshot(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        if self.starts_as_witness(peer) {
            self.start_witness(now, peer, out);
            return;
        }
        let leading = self.leading.as_mut();
        if let Some(progress) = leading.and_then(|leading| leading.progress.get_mut(&peer)) {
            // Not `now`: the peer may be long dead.
            progress.catch_up_at = Some(progress.heard_at);
        }
        let meta = self.snapshot.clone();
        assert!(
            meta.last.index >= self.log.base().index,
            "compacted through {:?} without a snapshot",
            self.log.base()
        );
        self.send_chunk(now, peer, meta, 0, out);
    }

    /// Sends the awaited piece to `peer` again, or the first one of a newer snapshot, since the old
    /// file may be gone.
    pub(crate) fn resend_snapshot(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        if self.starts_as_witness(peer) {
            self.start_witness(now, peer, out);
            return;
        }
        let Some(progress) = self
            .leading
            .as_ref()
            .and_then(|leading| leading.progress.get(&peer))
        else {
            return;
        };
        let Sending::Snapshot { meta, offset } = &progress.sending else {
            return;
        };
        let offset = if meta.last == self.snapshot.last {
            *offset
        } else {
            0
        };
        self.send_chunk(now, peer, self.snapshot.clone(), offset, out);
    }

    pub(crate) fn on_snapshot_chunk_response(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        last: LogPosition,
        next: u64,
        out: &mut Vec<Output<C>>,
    ) {
        if !self.note_answer(now, from, term) {
            return;
        }
        let Some(progress) = self
            .leading
            .as_mut()
            .and_then(|leading| leading.progress.get_mut(&from))
        else {
            return;
        };
        let Sending::Snapshot { meta, offset } = &progress.sending else {
            return;
        };
        // Repeated or delayed answers ask for pieces already sent. Only a restart goes back, to
        // zero.
        let asks_for_news = next > *offset || (next == 0 && *offset > 0);
        if meta.last == last && asks_for_news {
            let meta = meta.clone();
            progress.piece_time = now.since(progress.catch_up_at.unwrap_or(now));
            progress.catch_up_at = Some(now);
            self.send_chunk(now, from, meta, next, out);
        }
    }

    fn send_chunk(
        &mut self,
        now: Time,
        to: ReplicaId,
        meta: SnapshotMeta,
        offset: u64,
        out: &mut Vec<Output<C>>,
    ) {
        let term = self.hard_state.term;
        let leading = self
            .leading
            .as_mut()
            .expect("only a leader sends snapshots");
        let Some(progress) = leading.progress.get_mut(&to) else {
            return;
        };
        progress.sending = Sending::Snapshot {
            meta: meta.clone(),
            offset,
        };
        progress.waiting_since = now;
        self.note_told_term(to);
        out.push(Output::SendSnapshotChunk {
            to,
            term,
            request: None,
            meta,
            offset,
        });
    }
}
