//! Whether a copy keeps up with the primary.
//!
//! The link's state alone does not tell: Redis calls a link up for a minute after it was cut.

use std::time::Duration;

use quorate_types::{DataPosition, FencingToken, Time};

use super::Manager;

/// What is known of one copy's replication.
#[derive(Debug, Default)]
pub(super) struct SyncState {
    /// The copy has reached the position that the primary reported at this time.
    current_at: Option<Time>,
    /// The oldest such report that it has yet to reach.
    goal: Option<(DataPosition, Time)>,
    /// When it was last connected, and in which tenure.
    connected: Option<(FencingToken, Time)>,
}

impl SyncState {
    pub(super) fn has_synced(&self) -> bool {
        self.current_at.is_some()
    }

    /// Compares a connected copy's position with the primary's `newest` report.
    fn note(&mut self, now: Time, own: DataPosition, newest: Option<(DataPosition, Time)>) {
        self.connected = Some((own.token, now));
        for (position, at) in [self.goal.take(), newest].into_iter().flatten() {
            if own >= position {
                self.current_at = self.current_at.max(Some(at));
            } else {
                self.goal.get_or_insert((position, at));
            }
        }
    }

    /// Whether the copy had been out of sync for `duration` by that time, or never was in sync.
    fn has_lagged(&self, by: Time, duration: Duration) -> bool {
        self.current_at.is_none_or(|at| by >= at + duration)
    }

    /// Whether the copy had lost its link to this tenure's primary for `duration` by that time. A
    /// new primary's followers need longer than a replica that reconnects, so they do not count.
    fn has_dropped(&self, token: FencingToken, by: Time, duration: Duration) -> bool {
        self.connected
            .is_some_and(|(joined, at)| joined == token && by >= at + duration)
    }
}

impl Manager {
    /// Whether the copy is the newest tenure's primary, or linked to it.
    pub(super) fn is_connected(&self, now: Time) -> bool {
        let seen = self.database.current(now);
        let is_linked = seen.is_some_and(|seen| seen.role.is_linked());
        let has_joined = self.position(now).map(|at| at.token) == Some(self.stored.fence);
        has_joined && (is_linked || self.serving(now).is_some())
    }

    pub(super) fn note_sync(&mut self, now: Time) {
        let Some(own) = self.position(now).filter(|_| self.is_connected(now)) else {
            return;
        };
        let newest = match self.leader(now) {
            Some((peer, _)) => peer.status.position.map(|at| (at, peer.asked_at)),
            None => self.serving(now).map(|_| (own, now)),
        };
        self.sync.note(now, own, newest);
    }

    /// Only the primary's later answers count against a replica, so that the primary's death does
    /// not make all its successors unhealthy.
    pub(super) fn is_behind(&self, now: Time) -> bool {
        let (sync, ttl) = (&self.sync, self.settings.ttl);
        match self.leader(now) {
            Some((peer, serving)) => {
                sync.has_lagged(peer.asked_at, ttl)
                    || sync.has_dropped(serving.token, peer.asked_at, ttl / 4)
            }
            // The servers would have ended the tenure of a primary that is lost.
            None if self.session.leader().is_some() => sync.has_lagged(now, 2 * ttl),
            None => !sync.has_synced(),
        }
    }
}
