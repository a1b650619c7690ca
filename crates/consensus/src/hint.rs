//! The crash hint: a leader that closed its connections and refuses new ones has most likely
//! crashed. The hint relaxes only pre-votes, so safety never rests on it (protocol, section 1).

use std::time::Duration;

use quorate_types::{ReplicaId, Time};

use crate::{Consensus, Output, Payload, Role};

/// False hints are forgotten after this long without another one.
const FLAPS_FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

/// Whether the current term's leader seems to have crashed.
///
/// # Invariants
/// - `acts_at` is set only if the leader was not heard since.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Hint {
    /// When the leader is taken for dead.
    acts_at: Option<Time>,
    /// Consecutive hints that the leader has refuted by speaking.
    flaps: u32,
    flapped_at: Time,
}

impl Hint {
    /// When pre-votes begin to ignore the leader; [`Time::MAX`] without a hint.
    pub(crate) fn acts_at(&self) -> Time {
        self.acts_at.unwrap_or(Time::MAX)
    }

    pub(crate) fn forget(&mut self) {
        self.acts_at = None;
    }
}

impl<C: Payload> Consensus<C> {
    /// Handles the hint that `peer` has crashed: its connections were closed, and it refused a new
    /// one. If it is the leader, voters stand and grant pre-votes without waiting out its silence.
    /// Any message from it undoes that.
    pub fn on_peer_gone(&mut self, now: Time, peer: ReplicaId, out: &mut Vec<Output<C>>) {
        if self.stopped || self.leader != Some(peer) || self.role != Role::Follower {
            return;
        }
        if self.candidacy.hint.acts_at.is_some() {
            return;
        }
        if now.since(self.candidacy.hint.flapped_at) >= FLAPS_FORGOTTEN_AFTER {
            self.candidacy.hint.flaps = 0;
        }
        // After false hints, wait longer each time, at most as long as for plain silence.
        let timeout = self.election_timeout();
        let doubt = match self.candidacy.hint.flaps {
            0 => Duration::ZERO,
            flaps => self.timing.pace.heartbeat_interval * (1 << flaps.min(16)),
        };
        let acts_at = now + doubt.min(timeout);
        self.candidacy.hint.acts_at = Some(acts_at);
        let rank = self.timing.pace.delay_of(self.config.id);
        self.candidacy.deadline = self.candidacy.deadline.min(acts_at + rank);
        self.on_tick(now, out);
    }

    /// The leader was heard, so it is alive.
    pub(crate) fn cancel_hint(&mut self, now: Time) {
        if self.candidacy.hint.acts_at.take().is_some() {
            self.candidacy.hint.flaps = self.candidacy.hint.flaps.saturating_add(1);
            self.candidacy.hint.flapped_at = now;
        }
    }
}
