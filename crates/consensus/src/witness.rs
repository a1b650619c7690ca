//! Witnesses vote and keep the log, but hold no state (protocol, section 6). This file decides what
//! may be dropped from the log, where a new witness starts, and which changes of the voters must
//! wait.
//!
//! Elsewhere: a witness never stands (`membership.rs`), and its caller applies nothing.

use quorate_types::{LogIndex, ReplicaId, Time};

use crate::progress::Sending;
use crate::{
    Configuration, Consensus, LogPosition, MemberError, Message, Output, Payload, SnapshotMeta,
};

/// The member that makes witnesses keep the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Laggard {
    /// Its id.
    pub id: ReplicaId,
    /// How many committed entries it lacks; a lower bound if it has not answered this leader yet.
    pub entries: u64,
}

impl<C: Payload> Consensus<C> {
    /// Whether a committed configuration names this replica a witness. It remains one, even in the
    /// step that commits its removal.
    #[must_use]
    pub fn is_witness(&self) -> bool {
        self.history.names_witness(self.config.id, self.commit)
    }

    /// Through which entry the log may be dropped once a snapshot covers it. Without witnesses,
    /// that is everything committed. A witness keeps what some member with the state does not hold
    /// durably, since a voter that it refuses must find the missing entries there. The others keep
    /// what a witness may need for that.
    #[must_use]
    pub fn droppable(&self) -> LogIndex {
        let has_witnesses = self.is_witness() || self.may_have_witnesses();
        match &self.leading {
            _ if !has_witnesses => self.commit,
            Some(_) => self.needless_to(self.config.id),
            None => self.commit.min(self.held),
        }
    }

    /// The last entry that a witness's snapshot may cover. Its log keeps the entries all the same,
    /// but after a restart it knows that they are committed, so a voter that fetches them can free
    /// them.
    #[must_use]
    pub fn witness_position(&self) -> LogIndex {
        // A restart drops a whole log that ends before the snapshot.
        self.commit.min(self.log.last_durable())
    }

    /// Whether a configuration that may still be in force has witnesses.
    pub(crate) fn may_have_witnesses(&self) -> bool {
        let mut in_force = self.history.from(self.commit);
        in_force.any(|by| !by.witnesses.is_empty())
    }

    /// Whether `id` is the one witness of every configuration that may still be in force.
    pub(crate) fn is_only_witness(&self, id: ReplicaId) -> bool {
        let mut in_force = self.history.from(self.commit);
        in_force.all(|by| by.witnesses.iter().eq([&id]))
    }

    /// How many committed entries this witness keeps because some member may lack them.
    #[must_use]
    pub fn kept(&self) -> u64 {
        if !self.is_witness() {
            return 0;
        }
        let held = self.droppable().max(self.log.start().index);
        self.commit.0 - held.0
    }

    /// At a leader with witnesses: the member that lacks most of the log.
    #[must_use]
    pub fn laggard(&self) -> Option<Laggard> {
        let leading = self.leading.as_ref()?;
        if self.configuration().witnesses.is_empty() {
            return None;
        }
        let (held, id) = self.least_held(false)?;
        // It has not answered yet, but it certainly lacks what this leader appended.
        let held = if held == LogIndex::ZERO {
            LogIndex(leading.own_term_index.0 - 1)
        } else {
            held
        };
        let entries = self.commit.0.saturating_sub(held.0);
        (entries > 0).then_some(Laggard { id, entries })
    }

    /// Through which entry `to` need not keep the committed log. A witness needs what some member
    /// with the state does not hold durably. The others need of that what some witness does not
    /// hold either.
    ///
    /// The result stays valid under later leaders and members. Committed entries are never
    /// truncated, and a newcomer counts from the entry that adds it, which follows all that was
    /// committed before. For earlier entries see [`check_witnesses`](Self::check_witnesses).
    pub(crate) fn needless_to(&self, to: ReplicaId) -> LogIndex {
        let by_all = |witnesses| {
            let least = self.least_held(witnesses);
            // No such member: nobody lacks anything.
            least.map_or(self.commit, |(held, _)| held.min(self.commit))
        };
        // A witness still votes while its removal is not committed.
        if self.starts_as_witness(to) {
            by_all(false)
        } else {
            by_all(false).max(by_all(true))
        }
    }

    /// The member with the shortest durable log, among the voting witnesses or among the others,
    /// learners included. A witness that was added but never started delays nobody.
    fn least_held(&self, witnesses: bool) -> Option<(LogIndex, ReplicaId)> {
        // An uncommitted removal may be undone, so the removed member still counts.
        self.history
            .from(self.commit)
            .flat_map(|by| {
                let replicas = by.replicas().into_iter();
                replicas.filter(move |id| match witnesses {
                    true => by.is_witness(*id) && by.is_voter(*id),
                    false => !by.is_witness(*id),
                })
            })
            .map(|id| (self.held_by(id), id))
            .min()
    }

    /// The last index at which a member's log is known to be durable and equal to the leader's.
    fn held_by(&self, id: ReplicaId) -> LogIndex {
        if id == self.config.id {
            return self.log.last_durable();
        }
        let leading = self.leading.as_ref();
        let progress = leading.and_then(|leading| leading.progress.get(&id));
        progress.map_or(LogIndex::ZERO, |of| of.matched)
    }

    pub(crate) fn note_held(&mut self, held: LogIndex) {
        self.held = self.held.max(held);
    }

    /// Whether `peer` is started as a witness if it lacks compacted entries. Removed witnesses are
    /// remembered as long as the log names them.
    pub(crate) fn starts_as_witness(&self, peer: ReplicaId) -> bool {
        self.history.names_witness(peer, self.log.last().index)
    }

    /// Tells a witness where its log starts, as early as this log allows, since others may lack the
    /// entries after that. But not before a committed configuration names it a witness, or it would
    /// take itself for another kind of member.
    pub(crate) fn start_witness(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        let mut all = self.history.all().iter();
        let Some((since, _)) = all.find(|(_, by)| by.is_witness(peer)) else {
            return;
        };
        let index = self.log.base().index.max(*since);
        if index > self.commit {
            return; // Tried again after the next answer to a heartbeat.
        }
        let term = self.log.term_at(index);
        let meta = SnapshotMeta {
            last: LogPosition {
                term: term.expect("the log holds what follows its base"),
                index,
            },
            configuration: self.history.at(index).clone(),
        };
        let term = self.hard_state.term;
        let leading = self.leading.as_mut().expect("only a leader starts others");
        let Some(progress) = leading.progress.get_mut(&peer) else {
            return;
        };
        progress.sending = Sending::Snapshot {
            meta: meta.clone(),
            offset: 0,
        };
        progress.waiting_since = now;
        let message = Message::SnapshotChunk {
            term,
            meta,
            offset: 0,
            total: 0,
            data: Vec::new().into(),
        };
        self.send(peer, message, out);
    }

    /// Refuses a change after which voters that lack what witnesses may have dropped could form an
    /// election quorum with witnesses alone: none of them could win.
    pub(crate) fn check_witnesses(&self, next: &Configuration) -> Result<(), MemberError> {
        let Some(leading) = &self.leading else {
            return Ok(());
        };
        // No witness's log starts after `floor`. A witness drops only what all members held, the
        // newest of which joined at `since`. Or a leader told it where to start: an earlier leader
        // before this term, this one where its own log starts.
        let (since, _) = self.history.newest_since();
        let floor = since
            .max(leading.own_term_index)
            .max(self.snapshot.last.index);
        let is_short = |id: ReplicaId| !next.is_witness(id) && self.held_by(id) < floor;
        let voters = next.incoming.voters.iter().copied();
        let Some(id) = voters
            .clone()
            .filter(|id| is_short(*id))
            .min_by_key(|id| self.held_by(*id))
        else {
            return Ok(());
        };
        let has_witness = voters.clone().any(|id| next.is_witness(id));
        if has_witness
            && next
                .incoming
                .can_elect(|id| next.is_witness(id) || is_short(id))
        {
            let lag = floor.0 - self.held_by(id).0;
            return Err(MemberError::BehindWitness { id, lag });
        }
        Ok(())
    }
}
