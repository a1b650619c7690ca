//! Voters that answer, but on which a quorum cannot rely: one that is reached only through another,
//! or one that is far behind. `quorate member drain` recognises these warnings by making them too.

use std::time::Duration;

use quorate_replica::Status;
use quorate_types::{LogIndex, ReplicaId};
use quorate_wire::api::Warning;

use super::ServerWarnings;
use crate::lock;

/// A server that is silent for longer is down.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// The warning of a voter that has no connection to this other one.
#[must_use]
pub fn peer_unreachable(id: ReplicaId, name: &str) -> Warning {
    let message = format!("it has no connection to server {id} ({name})");
    Warning::new("peer_unreachable", message)
}

/// The warning of a leader about this voter.
#[must_use]
pub fn server_lags(id: ReplicaId, name: &str) -> Warning {
    let message = format!("server {id} ({name}) is over 3 s behind it");
    Warning::new("server_lags", message)
}

/// Such a server still answers heartbeats, but does not count towards the commit quorum.
pub(crate) fn disk_stalled() -> Warning {
    Warning::new("disk_stalled", "its disk is stalled")
}

impl ServerWarnings {
    /// Call it once a second.
    pub(crate) fn record_log_end(&self, last: LogIndex) {
        let mut ends = lock(&self.log_ends);
        ends.rotate_right(1);
        ends[0] = last;
    }

    /// The last entry that has been in this server's log for three seconds.
    pub(crate) fn old_log_end(&self) -> LogIndex {
        let ends = *lock(&self.log_ends);
        ends.into_iter().min().unwrap_or_default()
    }

    /// Whether this server leads, and another one answers but lacks entries that are 3 s old.
    fn lags(&self, status: &Status, id: ReplicaId) -> bool {
        let due = self.old_log_end().min(status.last);
        status.progress.iter().any(|it| {
            it.id == id && it.matched < due && crate::clock::now().since(it.heard_at) < SILENCE_MAX
        })
    }

    fn is_unreachable(&self, id: ReplicaId) -> bool {
        (self.peers.path(id)).is_some_and(|it| it.down_for() >= SILENCE_MAX)
    }

    /// What this server can tell of another one's problems.
    pub(crate) fn seen_from_here(&self, status: &Status, id: ReplicaId) -> Vec<Warning> {
        let peer = status.progress.iter().find(|peer| peer.id == id);
        let is_silent =
            peer.is_some_and(|it| crate::clock::now().since(it.heard_at) >= SILENCE_MAX);
        if is_silent || self.is_unreachable(id) {
            return vec![Warning::new(
                "server_down",
                format!("it does not answer server {}", self.replica.name),
            )];
        }
        let lag = self
            .lags(status, id)
            .then(|| Warning::new("server_lags", "it is over 3 s behind the leader"));
        self.reported_by(id).chain(lag).collect()
    }

    /// What another server says about itself.
    pub(crate) fn reported_by(&self, id: ReplicaId) -> impl Iterator<Item = Warning> + use<> {
        let reports = self.peers.path(id).map(|path| {
            let warns = "it has a warning; see its console, or `quorate status`";
            let warning = path
                .trouble
                .has_warning()
                .then(|| Warning::new("server_warns", warns));
            [path.trouble.is_disk_stalled().then(disk_stalled), warning]
        });
        reports.into_iter().flatten().flatten()
    }

    pub(super) fn of_links(&self, status: &Status) -> Vec<Warning> {
        let known = self.replica.membership.borrow().clone();
        let (voters, mut all) = (known.configuration.voters(), Vec::new());
        for (&id, member) in known.members() {
            if voters.contains(&self.replica.own) && voters.contains(&id) {
                all.extend(
                    self.is_unreachable(id)
                        .then(|| peer_unreachable(id, &member.name)),
                );
                all.extend(self.lags(status, id).then(|| server_lags(id, &member.name)));
            }
        }
        all
    }
}
