//! Whether a copy keeps up with the primary.
//!
//! The link's state alone does not tell: Redis calls a link up for a minute after it was cut.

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
}

impl Manager {
    /// Whether the copy is the newest tenure's primary, or linked to it.
    pub(super) fn is_connected(&self, now: Time) -> bool {
        let is_linked = self.current(now).is_some_and(|it| it.it.role.is_linked());
        let has_joined = self
            .position(now)
            .is_some_and(|it| it.token == self.stored.fence);
        has_joined && (is_linked || self.serving(now).is_some())
    }

    pub(super) fn note_sync(&mut self, now: Time) {
        let Some(own) = self.position(now).filter(|_| self.is_connected(now)) else {
            return;
        };
        let newest = match self.leader(now) {
            Some((peer, _)) => peer.status.position.map(|it| (it, peer.asked_at)),
            None => self.serving(now).map(|_| (own, now)),
        };
        let sync = &mut self.sync;
        sync.connected = Some((self.stored.fence, now));
        for (position, at) in [sync.goal.take(), newest].into_iter().flatten() {
            if own >= position {
                sync.current_at = sync.current_at.max(Some(at));
            } else {
                sync.goal.get_or_insert((position, at));
            }
        }
    }

    /// Only the primary's later answers count against a replica, so that the primary's death does
    /// not make all its successors unhealthy.
    pub(super) fn is_behind(&self, now: Time) -> bool {
        let (Some(current_at), ttl) = (self.sync.current_at, self.settings.ttl) else {
            return true;
        };
        let Some((leader, serving)) = self.leader(now) else {
            // The servers would have ended the tenure of a primary that is lost.
            let assignment = self.hosting.assignment.as_ref();
            return assignment.is_some_and(|it| it.leader.is_some()) && now >= current_at + 2 * ttl;
        };
        // A new primary's followers need longer than a replica that reconnects.
        let has_dropped = (self.sync.connected)
            .is_some_and(|(token, at)| token == serving.token && leader.asked_at >= at + ttl / 4);
        has_dropped || leader.asked_at >= current_at + ttl
    }
}
