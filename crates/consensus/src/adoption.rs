//! Log adoption: a pre-candidate that is refused only because of its log fetches the missing
//! entries from the refuser, and stands again (protocol, section 5; guarantee 7). So a voter that
//! alone reaches a quorum can always win. If the refuser has compacted those entries, it sends its
//! newest snapshot first, piece by piece.
//!
//! Adopting entries never acknowledges them, so they count for no commit.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{LogIndex, ReplicaId, Term, Time};

use crate::follower::is_consistent;
use crate::snapshot::{Chunk, Source};
use crate::{
    Consensus, Entry, FatalError, LogPosition, Message, Output, Payload, Role, UnloadedSuffix,
    WriteSeq,
};

/// For so many failed rounds a pre-candidate takes only committed entries from non-voters.
pub(crate) const ROUNDS_WARY: u32 = 5;

#[derive(Clone, Debug, Default)]
pub(crate) struct Adoption {
    /// Voters that refused this round's pre-vote only because of the log, and where their logs end.
    pub(crate) refusers: BTreeMap<ReplicaId, LogPosition>,
    pub(crate) fetch: Option<Fetch>,
    /// Refusers that did not send what was fetched in earlier rounds. Others are asked first, since
    /// a witness's log may start after the end of this one.
    pub(crate) unhelpful: BTreeSet<ReplicaId>,
    /// Rises over terms and restarts, so that a late piece is never taken for one of another fetch.
    pub(crate) request_last: u64,
}

/// A request for the missing entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Fetch {
    pub(crate) from: ReplicaId,
    pub(crate) request: u64,
    /// Where the logs may still agree.
    pub(crate) last: LogPosition,
    /// The term of the request. Any other change of term, or a leader's append, ends the fetch.
    pub(crate) term: Term,
}

impl Adoption {
    /// Drops the fetch: a new round, term or leader has begun.
    pub(crate) fn forget(&mut self) {
        self.refusers.clear();
        self.fetch = None;
    }

    /// The round has ended, and the entries are still missing.
    pub(crate) fn give_up(&mut self) {
        self.unhelpful.extend(self.fetch.map(|fetch| fetch.from));
        self.forget();
    }
}

impl<C: Payload> Consensus<C> {
    /// Notes that `from`, whose log ends at `last`, refused a pre-vote only because of the log.
    pub(crate) fn on_refused_for_log(&mut self, from: ReplicaId, last: LogPosition) {
        if last > self.log.last() && !self.configuration().was_removed(from) {
            self.candidacy.adoption.refusers.insert(from, last);
        }
    }

    /// Fetches missing entries if only logs prevent this replica from winning. Called after each
    /// answer, since grants and refusals arrive in any order.
    pub(crate) fn fetch_if_refused(&mut self, out: &mut Vec<Output<C>>) {
        let reaches = |id: ReplicaId| {
            self.candidacy.votes.get(&id) == Some(&true)
                || self.candidacy.adoption.refusers.contains_key(&id)
        };
        // Without a possible quorum, don't adopt entries at first: the higher term could depose the
        // leader after the partition heals. But after a failed round this replica may not know the
        // current voters, and replicas that are ahead do.
        let may_win =
            self.candidacy.rounds_failed > 0 || self.configuration().has_election_quorum(reaches);
        if self.candidacy.adoption.fetch.is_some() || !may_win {
            return;
        }
        let refusers = &self.candidacy.adoption.refusers;
        if refusers
            .keys()
            .all(|id| self.candidacy.adoption.unhelpful.contains(id))
        {
            self.candidacy.adoption.unhelpful.clear();
        }
        // Prefer the newest log, since none of the others refuses that one. Ask witnesses last: if
        // a witness's log starts after the end of this one, another refuser has the entries in
        // between (protocol, section 6).
        let refusers = self.candidacy.adoption.refusers.iter();
        let by = self.configuration();
        let best = refusers.max_by_key(|(id, last)| {
            let is_helpful = !self.candidacy.adoption.unhelpful.contains(id);
            (is_helpful, !by.is_witness(**id), **last, Reverse(**id))
        });
        if let Some((from, _)) = best {
            self.fetch_suffix(*from, self.log.last(), None, out);
        }
    }

    /// Asks for the entries that follow `last`, once the write `after` is durable.
    fn fetch_suffix(
        &mut self,
        from: ReplicaId,
        last: LogPosition,
        after: Option<WriteSeq>,
        out: &mut Vec<Output<C>>,
    ) {
        self.candidacy.adoption.request_last = self.candidacy.adoption.request_last.wrapping_add(1);
        let request = self.candidacy.adoption.request_last;
        let term = self.hard_state.term;
        self.candidacy.adoption.fetch = Some(Fetch {
            from,
            request,
            last,
            term,
        });
        // A long transfer outlives its round: continue a snapshot that has partly arrived.
        let incoming = self.incoming.as_ref();
        let arrived = incoming.and_then(|incoming| incoming.arrived_from(Source::Refuser(from)));
        self.send_after(
            after,
            from,
            Message::FetchSuffix {
                request,
                last,
                arrived,
            },
            out,
        );
    }

    /// Asks `from` for the next piece if the fetch is still under way.
    pub(crate) fn fetch_on(&mut self, from: ReplicaId, out: &mut Vec<Output<C>>) {
        if let Some(fetch) = self
            .candidacy
            .adoption
            .fetch
            .filter(|fetch| fetch.from == from)
        {
            self.fetch_suffix(from, fetch.last, None, out);
        }
    }

    /// Sends a piece of the log to a refused pre-candidate. The logs may still agree at `last`.
    pub(crate) fn on_fetch_suffix(
        &mut self,
        from: ReplicaId,
        request: u64,
        last: LogPosition,
        arrived: Option<(LogPosition, u64)>,
        out: &mut Vec<Output<C>>,
    ) {
        let end = self.log.last();
        if end <= last || self.configuration().was_removed(from) {
            return;
        }
        let term = self.hard_state.term;
        let commit = match self.starts_as_witness(self.config.id) {
            // The receiver may compact up to this index, so it must be on this witness's disk.
            true => self.commit.min(self.log.last_durable()),
            false => self.commit,
        };
        let base = self.log.base();
        if base.index > last.index || base.term > last.term {
            // The logs can agree only before the base.
            match self.log.unloaded().last_at_most(last.index, last.term) {
                None => self.offer_snapshot(from, request, arrived, out),
                // The caller sends without waiting for any write, so the term must be durable.
                Some(_) if self.hard_state != self.disk.hard_state => {}
                Some(previous) => {
                    self.note_told_term(from);
                    let suffix = UnloadedSuffix {
                        term,
                        request,
                        previous,
                        through: base.index,
                        bytes_max: self.config.append_bytes_max,
                        end,
                        commit,
                    };
                    out.push(Output::SendUnloaded { to: from, suffix });
                }
            }
            return;
        }
        let previous = self.log.last_at_most(last.index, last.term);
        let entries = self
            .log
            .batch(previous.index.next(), self.config.append_bytes_max)
            .to_vec();
        self.send(
            from,
            Message::Suffix {
                term,
                request,
                previous,
                entries,
                end,
                commit,
            },
            out,
        );
    }

    /// Sends the newest snapshot instead of log entries, continuing after what has `arrived`.
    fn offer_snapshot(
        &mut self,
        to: ReplicaId,
        request: u64,
        arrived: Option<(LogPosition, u64)>,
        out: &mut Vec<Output<C>>,
    ) {
        // A witness has no state. And the caller sends a piece without waiting for any write, so
        // the term in it must be durable already.
        let is_witness = self.configuration().is_witness(self.config.id);
        if is_witness || self.hard_state != self.disk.hard_state {
            return;
        }
        let meta = self.snapshot.clone();
        let offset = arrived
            .filter(|(last, _)| *last == meta.last)
            .map_or(0, |(_, next)| next);
        self.note_told_term(to);
        out.push(Output::SendSnapshotChunk {
            to,
            term: self.hard_state.term,
            request: Some(request),
            meta,
            offset,
        });
    }

    /// Whether this is the answer to the current request. A new term or leader would have ended it.
    fn is_fetching(&self, from: ReplicaId, request: u64) -> bool {
        self.role == Role::PreCandidate
            && self.candidacy.adoption.fetch.is_some_and(|fetch| {
                fetch.from == from && fetch.request == request && fetch.term == self.hard_state.term
            })
    }

    /// Takes a piece of a refuser's snapshot. All it covers is committed, so it contradicts only a
    /// corrupt log. But only leaders of the refuser's term or later are sure to know those entries.
    pub(crate) fn on_fetched_chunk(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        request: u64,
        chunk: Chunk,
        out: &mut Vec<Output<C>>,
    ) {
        if !self.is_fetching(from, request) || !chunk.is_sound(term, self.id()) {
            return;
        }
        let last = chunk.meta.last;
        if last.index <= self.commit {
            if self
                .log
                .term_at(last.index)
                .is_some_and(|own| own != last.term)
            {
                self.stop_for_conflict(last.index, out);
            }
            return;
        }
        // The refuser is alive, and a new round would only ask for the same.
        self.restart_election_timeout(now);
        self.take_chunk(Source::Refuser(from), chunk, out);
    }

    /// Takes over a piece of a refuser's log.
    #[expect(clippy::too_many_arguments, reason = "the fields of one message")]
    pub(crate) fn on_suffix(
        &mut self,
        now: Time,
        from: ReplicaId,
        request: u64,
        previous: LogPosition,
        entries: &[Entry<C>],
        end: LogPosition,
        commit: LogIndex,
        out: &mut Vec<Output<C>>,
    ) {
        let last_given = entries.last().map_or(previous, Entry::position);
        let is_sound = is_consistent(end.term, previous, entries)
            && last_given.index <= end.index
            && last_given <= end;
        // This replica asked for what follows its own log, or an earlier position.
        let follows = previous.index <= self.log.last().index;
        if !self.is_fetching(from, request) || !is_sound || !follows || self.log.last() >= end {
            return;
        }
        // A non-voter may hold entries that no voter ever got, for example a change of the voters
        // with which nobody could win. So take only its committed entries. A refuser that has
        // restarted may not know what is committed, so this ends after some failed rounds.
        let is_trusted =
            self.configuration().is_voter(from) || self.candidacy.rounds_failed > ROUNDS_WARY;
        let committed = entries.partition_point(|entry| entry.index <= commit);
        let is_cut = !is_trusted && committed < entries.len();
        let entries = if is_cut {
            &entries[..committed]
        } else {
            entries
        };
        let last_given = entries.last().map_or(previous, Entry::position);
        let base = self.log.base().index;
        if previous.index >= base && self.log.term_at(previous.index) != Some(previous.term) {
            if previous.index <= self.commit {
                self.stop_for_conflict(previous.index, out);
                return;
            }
            // The logs diverge earlier; go back at least one entry.
            let hint = self.log.last_at_most(previous.index, previous.term);
            self.fetch_suffix(from, hint, None, out);
            return;
        }
        if !self.adopt(entries, out) {
            return;
        }
        // Both logs are equal through the last entry given, so the sender's commits hold here, too.
        let committed = commit.min(last_given.index);
        if committed > self.commit {
            self.commit = committed;
            self.verified = self.verified.max(committed);
            out.push(Output::Committed { through: committed });
        }
        // No witness lacks these entries, so this replica may compact them before it leads.
        if self.is_only_witness(from) {
            self.note_held(committed);
        }
        self.restart_election_timeout(now);
        if last_given.index < end.index && !entries.is_empty() && !is_cut {
            // Pieces would pile up in memory if they arrived faster than the disk writes them.
            let earlier_piece = self.log.write_of(previous.index);
            self.fetch_suffix(from, last_given, earlier_piece, out);
        } else if self.may_stand() && !(is_cut && entries.is_empty()) {
            self.candidacy.adoption.forget();
            self.become_pre_candidate(now, out);
        }
    }

    /// Makes `entries` part of the log by one durable write. Returns false, and stops this replica,
    /// if they contradict committed ones.
    fn adopt(&mut self, entries: &[Entry<C>], out: &mut Vec<Output<C>>) -> bool {
        let Some(new) = self.first_new_entry(entries) else {
            return true;
        };
        let first = entries[new].index;
        if first <= self.commit {
            self.stop_for_conflict(first, out);
            return false;
        }
        let truncate_from = (first <= self.log.last().index).then_some(first);
        let entries = entries[new..].to_vec();
        let mut term = self.hard_state.term;
        term = term.max(entries.last().expect("one is new").term);
        if truncate_from.is_some() {
            // The dropped entries may have been acknowledged in this term. A new term voids that.
            term = term.next();
        }
        if term > self.hard_state.term {
            self.enter_term(term, None);
            self.announce(out);
        }
        self.splice(truncate_from, entries, out);
        true
    }

    fn stop_for_conflict(&mut self, index: LogIndex, out: &mut Vec<Output<C>>) {
        let term = self.hard_state.term;
        self.stop(FatalError::CommittedConflict { term, index }, out);
    }
}
