//! What a leader knows of one peer: how far its log matches, the appends in flight, and when it
//! last answered.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_types::{LogIndex, ReplicaId, Time};

use crate::pace::Meter;
use crate::{Estimate, RoundId, SnapshotMeta};

/// How a leader sends to a peer, for status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerState {
    /// One append at a time, to find where the logs match.
    Probe,
    /// Appends are pipelined.
    Replicate {
        /// How many are unanswered.
        in_flight: usize,
    },
    /// A snapshot is being sent.
    Snapshot {
        /// How many bytes have arrived.
        offset: u64,
    },
}

/// A leader's view of a peer, for status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerProgress {
    /// The peer.
    pub id: ReplicaId,
    /// Its log durably equals the leader's through here.
    pub matched: LogIndex,
    /// The next entry to send.
    pub next: LogIndex,
    /// How the leader sends to it.
    pub state: PeerState,
    /// When it last answered, or the election if it has not answered since.
    pub heard_at: Time,
    /// The measurements of the link to it.
    pub estimate: Estimate,
}

/// One peer of a leader.
///
/// # Invariants
/// - `matched` never falls within a term, and `matched < next`.
/// - Only entries in `matched + 1 ..= next - 1` are in flight.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    pub(crate) matched: LogIndex,
    /// When `matched` last rose.
    pub(crate) matched_at: Time,
    /// When a transfer to it last expired. Its disk may be slow or hung.
    pub(crate) transfer_failed_at: Option<Time>,
    pub(crate) next: LogIndex,
    pub(crate) sending: Sending,
    /// Its last progress, from the start of a snapshot's transfer until it was sent the whole log.
    pub(crate) catch_up_at: Option<Time>,
    /// How long the last piece of a snapshot took.
    pub(crate) piece_time: Duration,
    /// The newest round it has answered in this term.
    pub(crate) round_acked: RoundId,
    pub(crate) heard_at: Time,
    /// Since when an answer is awaited: the last progress, or the last message to an idle peer.
    pub(crate) waiting_since: Time,
    /// The highest commit index sent to it.
    pub(crate) commit_told: LogIndex,
    /// When a heartbeat last carried it.
    pub(crate) commit_told_at: Time,
    pub(crate) meter: Meter,
}

/// How a leader sends to a peer.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "there is one for each peer")]
pub(crate) enum Sending {
    /// One append at a time until one matches.
    Probe { awaiting: bool },
    /// Appends are pipelined: `next` runs ahead of the answers.
    Replicate(InFlight),
    /// The peer needs entries that were compacted.
    Snapshot { meta: SnapshotMeta, offset: u64 },
}

/// The unanswered appends, oldest first: the last entry and the size of each.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct InFlight {
    appends: VecDeque<(LogIndex, usize)>,
    bytes: usize,
}

/// While appends are in flight, entries gather for the next one. So one append leaves about this
/// often, which costs all servers less than an append for every entry.
const GATHERING: Duration = Duration::from_millis(1);
/// If no answer has come for this long, later appends are sent without it. The answer may be lost, or
/// the peer's disk may be slow.
const OVERDUE: Duration = Duration::from_millis(5);
/// A follower that was paused receives this much at once, and holds it several times over.
const IN_FLIGHT_BYTES_MAX: usize = 16 << 20;
/// A voter that lags by at most this many entries counts as nearly caught up. A transfer waits
/// until it has them all.
const LAG_MAX: u64 = 100;

impl InFlight {
    fn has_room(&self, appends_max: usize, bytes_max: usize) -> bool {
        self.appends.is_empty()
            || self.appends.len() < appends_max
                && self.bytes < IN_FLIGHT_BYTES_MAX.min(bytes_max.saturating_mul(appends_max))
    }

    /// Whether the next append should wait until more entries have gathered. `waited` is how long the
    /// leader has waited for an answer. The longer the round trip, the more appends are in flight.
    fn gathers(&self, link: &Estimate, waited: Duration, bytes_max: usize) -> bool {
        let at_once = link.mean.as_nanos() / GATHERING.as_nanos() + 1;
        // A full append has nothing to gather.
        let is_full = |(_, bytes): &(LogIndex, usize)| *bytes >= bytes_max / 2;
        link.samples > 0
            && waited < OVERDUE
            && self.appends.len() as u128 >= at_once
            && !self.appends.back().is_some_and(is_full)
    }

    pub(crate) fn push(&mut self, last: LogIndex, bytes: usize) {
        self.appends.push_back((last, bytes));
        self.bytes += bytes;
    }

    fn free_through(&mut self, matched: LogIndex) {
        while let Some((last, bytes)) = self.appends.front().copied()
            && last <= matched
        {
            self.appends.pop_front();
            self.bytes -= bytes;
        }
    }
}

impl Progress {
    /// A peer of a new leader, assumed to match up to `next - 1` until it answers.
    pub(crate) fn new(next: LogIndex, estimate: Estimate, now: Time) -> Self {
        Self {
            matched: LogIndex::ZERO,
            matched_at: now,
            transfer_failed_at: None,
            next,
            sending: Sending::Probe { awaiting: false },
            catch_up_at: None,
            piece_time: Duration::ZERO,
            round_acked: RoundId::default(),
            heard_at: now,
            waiting_since: now,
            commit_told: LogIndex::ZERO,
            commit_told_at: Time::ZERO,
            meter: Meter::starting_with(estimate),
        }
    }

    /// Whether the peer has nearly caught up with a log that ends at `last`.
    pub(crate) fn is_near(&self, last: LogIndex) -> bool {
        self.matched.0 + LAG_MAX >= last.0
    }

    /// Notes that the peer's log matches through `through`, and returns whether that is progress.
    pub(crate) fn on_matched(&mut self, through: LogIndex, now: Time) -> bool {
        let rose = through > self.matched;
        if rose {
            (self.matched, self.matched_at) = (through, now);
            self.catch_up_at = self.catch_up_at.and(Some(now));
            self.waiting_since = now;
        }
        self.next = self.next.max(self.matched.next());
        if let Sending::Replicate(in_flight) = &mut self.sending {
            in_flight.free_through(self.matched);
        }
        rose
    }

    /// Whether the next append may leave, if the peer's log is known to match so far.
    pub(crate) fn has_room(&self, now: Time, appends_max: usize, bytes_max: usize) -> bool {
        let Sending::Replicate(in_flight) = &self.sending else {
            return false;
        };
        let waited = now.since(self.waiting_since);
        in_flight.has_room(appends_max, bytes_max)
            && !in_flight.gathers(&self.meter.estimate, waited, bytes_max)
    }

    pub(crate) fn become_probe(&mut self, next: LogIndex) {
        self.next = next;
        self.sending = Sending::Probe { awaiting: false };
    }

    pub(crate) fn become_replicate(&mut self) {
        if !matches!(self.sending, Sending::Replicate(_)) {
            self.next = self.matched.next();
            self.sending = Sending::Replicate(InFlight::default());
        }
    }

    pub(crate) fn is_awaiting(&self) -> bool {
        match &self.sending {
            Sending::Probe { awaiting } => *awaiting,
            Sending::Replicate(in_flight) => !in_flight.appends.is_empty(),
            Sending::Snapshot { .. } => true,
        }
    }

    pub(crate) fn report(&self, id: ReplicaId) -> PeerProgress {
        let state = match &self.sending {
            Sending::Probe { .. } => PeerState::Probe,
            Sending::Replicate(in_flight) => PeerState::Replicate {
                in_flight: in_flight.appends.len(),
            },
            Sending::Snapshot { offset, .. } => PeerState::Snapshot { offset: *offset },
        };
        PeerProgress {
            id,
            matched: self.matched,
            next: self.next,
            state,
            heard_at: self.heard_at,
            estimate: self.meter.estimate,
        }
    }

    pub(crate) fn check_invariants(&self, last: LogIndex) {
        assert!(
            self.matched < self.next,
            "matched {:?}, but next is {:?}",
            self.matched,
            self.next
        );
        assert!(
            self.next.0 <= last.0 + 1,
            "next {:?} is beyond the log's end {last:?}",
            self.next
        );
        if let Sending::Replicate(in_flight) = &self.sending {
            for (sent, _) in &in_flight.appends {
                assert!(
                    *sent > self.matched,
                    "{sent:?} in flight, though matched through {:?}",
                    self.matched
                );
                assert!(
                    *sent < self.next,
                    "{sent:?} in flight, though next is {:?}",
                    self.next
                );
            }
            assert_eq!(
                in_flight.bytes,
                in_flight
                    .appends
                    .iter()
                    .map(|(_, bytes)| bytes)
                    .sum::<usize>()
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_appends_fill_the_window_long_before_their_number_does() {
        let mut in_flight = InFlight::default();
        let mut sent = 0;
        while in_flight.has_room(64, 1 << 20) {
            sent += 1;
            in_flight.push(LogIndex(sent), 1 << 20);
        }
        assert_eq!(sent, 16);
        in_flight.free_through(LogIndex(1));
        assert!(in_flight.has_room(64, 1 << 20));
    }
}
