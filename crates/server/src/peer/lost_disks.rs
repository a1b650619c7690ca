//! Notices that this server is a survivor: so many members have come back with other disks that the
//! rest is no quorum. Those members may have founded an empty cluster under the same id.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use quorate_consensus::Configuration;
use quorate_types::ReplicaId;

use crate::lock;
use crate::throttle::Throttle;

/// While such a member runs, this server meets it again much sooner.
const REMEMBERED: Duration = Duration::from_secs(10);

/// For `quorate status` and the log.
pub(crate) const SURVIVOR: &str = "too many members have lost their disks, and may serve an empty cluster: keep this server's data, and see docs/guides/members.md#when-a-majority-is-gone-for-good";

#[derive(Default)]
pub(crate) struct LostDisks {
    /// When each member last showed another disk than its first.
    met_at: Mutex<BTreeMap<ReplicaId, Instant>>,
    /// Members that are connected with their first disk. Their former hosts may run too.
    connected: Mutex<BTreeMap<ReplicaId, Weak<()>>>,
    logged: Throttle,
}

impl LostDisks {
    /// The member has its disk until the result is dropped.
    pub(super) fn note_connected(&self, member: ReplicaId) -> Arc<()> {
        let connection = Arc::new(());
        lock(&self.connected).insert(member, Arc::downgrade(&connection));
        connection
    }

    pub(super) fn note(&self, member: ReplicaId, members: &Configuration) {
        lock(&self.met_at).insert(member, Instant::now());
        if self.leave_no_quorum(members) && self.logged.allows() {
            tracing::error!("{SURVIVOR}");
        }
    }

    pub(super) fn leave_no_quorum(&self, members: &Configuration) -> bool {
        let met_at = lock(&self.met_at);
        let connected = lock(&self.connected);
        let is_lost = |id| {
            met_at.get(&id).is_some_and(|at| at.elapsed() < REMEMBERED)
                && connected
                    .get(&id)
                    .is_none_or(|link| link.strong_count() == 0)
        };
        members.voters().into_iter().any(is_lost) && !members.has_election_quorum(|id| !is_lost(id))
    }
}

#[cfg(test)]
mod tests {
    use quorate_consensus::VoterSet;

    use super::*;

    #[test]
    fn a_former_host_does_not_make_a_connected_member_lost() {
        let members = Configuration {
            incoming: VoterSet::majority([1, 2, 3].map(ReplicaId).into()),
            ..Configuration::default()
        };
        let disks = LostDisks::default();
        let connection = disks.note_connected(ReplicaId(2));
        for member in [2, 3] {
            disks.note(ReplicaId(member), &members);
        }
        assert!(!disks.leave_no_quorum(&members));
        drop(connection);
        assert!(disks.leave_no_quorum(&members));
    }
}
