//! The leader's side of replication: appends, their answers, and the commit index (thesis, sections
//! 3.5, 3.6.2, 10.2).

use std::time::Duration;

use quorate_types::{LogIndex, ReplicaId, Term, Time};

use crate::log::Log;
use crate::progress::{Progress, Sending};
use crate::{
    AppendOutcome, Consensus, Echo, Entry, LogPosition, Message, Output, Payload, RoundId,
};

/// A peer counts as dead after a silence of this many of the shortest election timeouts. Shorter
/// delays are measured, so that timeouts grow if the network is sometimes slow.
pub(crate) const DEAD_TIMEOUTS: u32 = 2;
/// Minimum time between heartbeats that only announce a commit to a peer.
const COMMIT_TOLD_EVERY: Duration = Duration::from_millis(1);
/// Shorter if everything is committed: a client may send its next write only after it has learned
/// of this commit.
const LAST_COMMIT_TOLD_EVERY: Duration = Duration::from_micros(250);

/// The longest wait for a snapshot's piece on a narrow link, before it is sent again.
const PIECE_TIME_MAX: Duration = Duration::from_secs(3);

/// The time to send the oldest unanswered append at 1 MB/s, counting whole blocks of 64 KiB; for a
/// snapshot's piece, twice the time of the last one.
/// Heartbeats overtake both, so resending after their round trip would saturate a narrow link.
fn transfer_time<C: Payload>(log: &Log<C>, progress: &Progress, bytes_max: usize) -> Duration {
    let from = match progress.sending {
        Sending::Replicate(_) => progress.matched.next(),
        Sending::Probe { .. } => progress.next,
        Sending::Snapshot { .. } => return (progress.piece_time * 2).min(PIECE_TIME_MAX),
    };
    if from <= log.base().index || from > log.last().index {
        return Duration::ZERO;
    }
    let bytes: usize = log
        .batch(from, bytes_max)
        .iter()
        .map(Entry::size_bytes)
        .sum();
    Duration::from_millis(64 * (bytes >> 16) as u64)
}

impl<C: Payload> Consensus<C> {
    /// Sends `peer` the entries that it lacks, as far as its window allows.
    pub(crate) fn send_appends(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        while let Some(message) = self.next_append(now, peer, out) {
            self.send(peer, message, out);
        }
    }

    /// The next append for `peer`; none if it must wait or has everything.
    fn next_append(
        &mut self,
        now: Time,
        peer: ReplicaId,
        out: &mut Vec<Output<C>>,
    ) -> Option<Message<C>> {
        let (bytes_max, appends_max) = (
            self.config.append_bytes_max,
            self.config.appends_in_flight_max,
        );
        let last = self.log.last().index;
        let leading = self.leading.as_mut()?;
        let progress = leading.progress.get_mut(&peer)?;
        let was_awaiting = progress.is_awaiting();
        match &progress.sending {
            Sending::Probe { awaiting: true } | Sending::Snapshot { .. } => return None,
            Sending::Probe { awaiting: false } => {}
            Sending::Replicate(_) if progress.next > last => {
                progress.catch_up_at = None;
                return None;
            }
            Sending::Replicate(_) => {
                if !progress.has_room(now, appends_max, bytes_max) {
                    return None;
                }
            }
        }
        let previous = LogIndex(progress.next.0 - 1);
        let Some(term) = self.log.term_at(previous) else {
            self.begin_snapshot(now, peer, out);
            return None;
        };
        let entries = self.log.batch(progress.next, bytes_max).to_vec();
        let through = LogIndex(previous.0 + entries.len() as u64);
        match &mut progress.sending {
            Sending::Probe { awaiting } => *awaiting = true,
            Sending::Replicate(in_flight) => {
                in_flight.push(through, entries.iter().map(Entry::size_bytes).sum());
                progress.next = through.next();
            }
            Sending::Snapshot { .. } => unreachable!("returned above"),
        }
        if !was_awaiting {
            progress.waiting_since = now;
        }
        progress.commit_told = progress.commit_told.max(self.commit.min(through));
        Some(Message::Append {
            term: self.hard_state.term,
            previous: LogPosition {
                term,
                index: previous,
            },
            entries,
            commit: self.commit,
            round: leading.rounds.newest(),
        })
    }

    pub(crate) fn on_append_response(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        outcome: AppendOutcome,
        round: RoundId,
        out: &mut Vec<Output<C>>,
    ) {
        if !self.note_answer(now, from, term) {
            return;
        }
        self.on_round_ack(now, from, round, out);
        match outcome {
            AppendOutcome::Matched { through } => self.on_matched(now, from, through, out),
            AppendOutcome::Conflict { refused, hint } => {
                self.on_conflict(now, from, refused, hint, out);
            }
        }
    }

    fn on_matched(
        &mut self,
        now: Time,
        from: ReplicaId,
        through: LogIndex,
        out: &mut Vec<Output<C>>,
    ) {
        let (base, last) = (self.log.base().index, self.log.last().index);
        let Some(leading) = &mut self.leading else {
            return;
        };
        let Some(progress) = leading.progress.get_mut(&from) else {
            return;
        };
        if through > last {
            return; // Invalid: this was never sent.
        }
        let rose = progress.on_matched(through, now);
        let can_replicate = match progress.sending {
            Sending::Probe { .. } => true,
            Sending::Snapshot { .. } => progress.matched >= base,
            Sending::Replicate(_) => false,
        };
        if can_replicate {
            progress.become_replicate();
        }
        if rose {
            self.advance_commit(now, out);
            self.on_target_matched(now, from, out);
        }
        self.send_appends(now, from, out);
        self.tell_commit(now, from, out);
    }

    fn on_conflict(
        &mut self,
        now: Time,
        from: ReplicaId,
        refused: LogIndex,
        hint: LogPosition,
        out: &mut Vec<Output<C>>,
    ) {
        let Some(leading) = &mut self.leading else {
            return;
        };
        let Some(progress) = leading.progress.get_mut(&from) else {
            return;
        };
        let is_stale = match progress.sending {
            // Refused before the logs matched, or an answer to an abandoned append.
            Sending::Replicate(_) => refused <= progress.matched || refused >= progress.next,
            Sending::Probe { .. } => refused <= progress.matched || refused.next() != progress.next,
            Sending::Snapshot { .. } => true,
        };
        if is_stale {
            return;
        }
        // The logs can agree only where this log's term is not above the hint's. Go back at least
        // one entry.
        let agreed = self.log.last_at_most(hint.index, hint.term).index;
        let next = agreed.next().min(refused).max(progress.matched.next());
        progress.become_probe(next);
        progress.waiting_since = now;
        self.send_appends(now, from, out);
    }

    #[expect(clippy::too_many_arguments, reason = "the fields of one message")]
    pub(crate) fn on_heartbeat_response(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        round: RoundId,
        last: LogIndex,
        echo: Echo,
        out: &mut Vec<Output<C>>,
    ) {
        if !self.note_answer(now, from, term) {
            return;
        }
        self.note_echo(now, from, echo);
        self.on_round_ack(now, from, round, out);
        let resend_after = self.resend_after(from);
        let Some(leading) = &mut self.leading else {
            return;
        };
        let Some(progress) = leading.progress.get_mut(&from) else {
            return;
        };
        // The peer answers, but an append or its answer is overdue. Or the peer has restarted, has
        // verified less than it once acknowledged, and needs an append to learn the commit index.
        let is_behind = last < progress.matched;
        if (progress.is_awaiting() || is_behind)
            && let Some(overdue) = now.since(progress.waiting_since).checked_sub(resend_after)
            && overdue >= transfer_time(&self.log, progress, self.config.append_bytes_max)
        {
            progress.waiting_since = now;
            if matches!(progress.sending, Sending::Snapshot { .. }) {
                self.resend_snapshot(now, from, out);
                return;
            }
            let next = progress.matched.next();
            if matches!(progress.sending, Sending::Replicate(_)) {
                progress.become_probe(next);
            } else {
                let next = progress.next;
                progress.become_probe(next);
            }
        }
        self.send_appends(now, from, out);
    }

    /// Probes `peer` again, because the appends in flight are lost.
    pub(crate) fn probe_again(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        let Some(leading) = &mut self.leading else {
            return;
        };
        let Some(progress) = leading.progress.get_mut(&peer) else {
            return;
        };
        match &progress.sending {
            Sending::Snapshot { .. } => self.resend_snapshot(now, peer, out),
            Sending::Probe { .. } => {
                let next = progress.next;
                progress.become_probe(next);
            }
            Sending::Replicate(_) => {
                let next = progress.matched.next();
                progress.become_probe(next);
            }
        }
        self.send_appends(now, peer, out);
    }

    /// Commits entries that a commit quorum holds durably. This replica's own disk counts like the
    /// others.
    pub(crate) fn advance_commit(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        let (id, own) = (self.config.id, self.log.last_durable());
        let configuration = self.history.newest();
        let Some(leading) = &mut self.leading else {
            return;
        };
        let reached = configuration.commit_quorum_reached(|peer| {
            if peer == id {
                own
            } else {
                leading
                    .progress
                    .get(&peer)
                    .map_or(LogIndex::ZERO, |peer| peer.matched)
            }
        });
        // Count only entries of the leader's own term; they commit all earlier ones. An older entry
        // on a quorum can still be overwritten (thesis, section 3.6.2, figure 3.7).
        if reached <= self.commit || self.log.term_at(reached) != Some(self.hard_state.term) {
            return;
        }
        let bytes: usize = self
            .log
            .slice(self.commit.next(), reached)
            .iter()
            .map(Entry::size_bytes)
            .sum();
        leading.uncommitted_bytes -= bytes;
        self.commit = reached;
        self.verified = self.verified.max(reached);
        out.push(Output::Committed { through: reached });
        for peer in self.peers() {
            self.tell_commit(now, peer, out);
        }
    }

    /// Announces a risen commit index to a peer that has nothing else to receive, so that it
    /// applies before the next heartbeat. A single commit is announced at once. In a stream of
    /// commits, most are announced by the next append.
    fn tell_commit(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        let (commit, last) = (self.commit, self.log.last().index);
        let Some(leading) = &mut self.leading else {
            return;
        };
        let Some(progress) = leading.progress.get(&peer) else {
            return;
        };
        let has_everything =
            matches!(progress.sending, Sending::Replicate(_)) && progress.next > last;
        if !has_everything || commit.min(progress.matched) <= progress.commit_told {
            return;
        }
        let pause = if commit == last {
            LAST_COMMIT_TOLD_EVERY
        } else {
            COMMIT_TOLD_EVERY
        };
        let due = progress.commit_told_at + pause;
        if now < due {
            leading.commit_due = leading.commit_due.min(due);
            return;
        }
        self.send_heartbeat(now, peer, out);
    }

    /// Announces commits that are due and that no append has announced.
    pub(crate) fn tell_late_commits(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        match &mut self.leading {
            Some(leading) if now >= leading.commit_due => leading.commit_due = Time::MAX,
            _ => return,
        }
        for peer in self.peers() {
            self.tell_commit(now, peer, out);
        }
    }

    /// Announces the commit index again, after the caller had limited the one that was sent
    /// ([`Message::limit_commit`]).
    pub fn repeat_commit(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        self.broadcast_heartbeat(now, out);
    }

    /// How long an append or snapshot piece to `peer` stays unanswered before it is sent again.
    pub(crate) fn resend_after(&self, peer: ReplicaId) -> Duration {
        let timeout = self.timing.pace.election_timeout(peer, self.config.timing);
        (self.timing.pace.heartbeat_interval * 2).max(timeout / 2)
    }

    fn note_echo(&mut self, now: Time, from: ReplicaId, echo: Echo) {
        let Echo {
            sent_at,
            pace,
            floor,
        } = echo;
        let before = self.answered_by_quorum(now);
        let leading = self.leading.as_mut();
        let Some(progress) = leading.and_then(|leading| leading.progress.get_mut(&from)) else {
            return;
        };
        progress.meter.on_echo(now, sent_at);
        progress.meter.acked = pace;
        progress.meter.floor = floor;
        let answered = self.answered_by_quorum(now);
        if answered > before
            && let Some(leading) = &mut self.leading
        {
            leading.peak = leading.peak.max(now.since(answered));
        }
    }

    /// Notes an answer from `from`. Returns false if it is not for this leader's current term.
    pub(crate) fn note_answer(&mut self, now: Time, from: ReplicaId, term: Term) -> bool {
        if term != self.hard_state.term {
            return false;
        }
        let Some(leading) = &mut self.leading else {
            return false;
        };
        let Some(progress) = leading.progress.get_mut(&from) else {
            return false;
        };
        // The peer was as good as dead, so delays in that time say nothing about the link.
        let patience = self.timing.pace.election_timeout_min(self.config.timing);
        if now.since(progress.heard_at) >= patience * DEAD_TIMEOUTS {
            progress.meter.forget_outstanding();
        }
        progress.heard_at = now;
        true
    }
}
