//! Notices that this server is a survivor: so many members have come back with other disks that the
//! rest is no quorum. Those members may have founded an empty cluster under the same id.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_consensus::Configuration;
use quorate_types::ReplicaId;

use crate::throttle::Throttle;

/// While such a member runs, this server meets it again much sooner.
const REMEMBERED: Duration = Duration::from_secs(10);

/// For `quorate status` and the log.
pub(crate) const SURVIVOR: &str = "too many members have lost their disks, and may serve an empty cluster: keep this server's data, and see docs/guides/members.md#when-a-majority-is-gone-for-good";

#[derive(Default)]
pub(crate) struct LostDisks {
    /// When each member last showed another disk than its first.
    met_at: Mutex<BTreeMap<ReplicaId, Instant>>,
    logged: Throttle,
}

impl LostDisks {
    pub(super) fn note(&self, member: ReplicaId, members: &Configuration) {
        let met_at = self.met_at.lock();
        (met_at.expect("no holder of this lock panics")).insert(member, Instant::now());
        if self.leave_no_quorum(members) && self.logged.allows() {
            tracing::error!("{SURVIVOR}");
        }
    }

    pub(super) fn leave_no_quorum(&self, members: &Configuration) -> bool {
        let met_at = self.met_at.lock().expect("no holder of this lock panics");
        let is_lost = |id| met_at.get(&id).is_some_and(|it| it.elapsed() < REMEMBERED);
        members.voters().into_iter().any(is_lost) && !members.has_election_quorum(|id| !is_lost(id))
    }
}
