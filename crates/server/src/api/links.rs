//! Voters that answer, but on which a quorum cannot rely: one that is reached only through another,
//! or one that is far behind. `quorate member drain` recognises these warnings by making them too.

use std::time::Duration;

use quorate_replica::Status;
use quorate_types::ReplicaId;
use quorate_wire::api::Warning;

use super::ApiState;

/// A server that is silent for longer is down.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(2);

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

/// Whether this server leads, and another one answers but lacks entries that are 3 s old.
fn lags(api: &ApiState, status: &Status, id: ReplicaId) -> bool {
    let due = api.history.old_log_end().min(status.last);
    status.progress.iter().any(|it| {
        it.id == id && it.matched < due && crate::clock::now().since(it.heard_at) < SILENCE_MAX
    })
}

fn is_unreachable(api: &ApiState, id: ReplicaId) -> bool {
    (api.peers.path(id)).is_some_and(|it| it.down_for() >= SILENCE_MAX)
}

/// What this server can tell of another one's problems.
pub(crate) fn seen_from_here(api: &ApiState, status: &Status, id: ReplicaId) -> Vec<Warning> {
    let peer = status.progress.iter().find(|peer| peer.id == id);
    let is_silent = peer.is_some_and(|it| crate::clock::now().since(it.heard_at) >= SILENCE_MAX);
    if is_silent || is_unreachable(api, id) {
        return vec![Warning::new(
            "server_down",
            format!("it does not answer server {}", api.name),
        )];
    }
    let lag = lags(api, status, id)
        .then(|| Warning::new("server_lags", "it is over 3 s behind the leader"));
    reported_by(api, id).chain(lag).collect()
}

/// Such a server still answers heartbeats, but does not count towards the commit quorum.
pub(super) fn disk_stalled() -> Warning {
    Warning::new("disk_stalled", "its disk is stalled")
}

/// What another server says about itself.
pub(super) fn reported_by(api: &ApiState, id: ReplicaId) -> impl Iterator<Item = Warning> + use<> {
    let reports = api.peers.path(id).map(|path| {
        let warns = "it has a warning; see its console, or `quorate status`";
        let warning = path
            .trouble
            .has_warning()
            .then(|| Warning::new("server_warns", warns));
        [path.trouble.is_disk_stalled().then(disk_stalled), warning]
    });
    reports.into_iter().flatten().flatten()
}

pub(super) fn warnings(api: &ApiState, status: &Status) -> Vec<Warning> {
    let known = api.membership.borrow().clone();
    let (voters, mut all) = (known.configuration.voters(), Vec::new());
    for (&id, member) in known.members() {
        if voters.contains(&api.own) && voters.contains(&id) {
            all.extend(is_unreachable(api, id).then(|| peer_unreachable(id, &member.name)));
            all.extend(lags(api, status, id).then(|| server_lags(id, &member.name)));
        }
    }
    all
}
