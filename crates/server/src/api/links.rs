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
    let path = api.peers.path(id);
    let problems = [
        (
            path.as_ref().is_some_and(|it| it.trouble.is_disk_stalled()),
            "disk_stalled",
            "its disk is stalled",
        ),
        (
            lags(api, status, id),
            "server_lags",
            "it is over 3 s behind the leader",
        ),
        (
            path.as_ref().is_some_and(|it| it.trouble.has_warning()),
            "server_warns",
            "it has a warning; see its console, or `quorate status`",
        ),
    ];
    let found = problems.into_iter().filter(|(is_found, ..)| *is_found);
    found
        .map(|(_, code, text)| Warning::new(code, text.to_owned()))
        .collect()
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
