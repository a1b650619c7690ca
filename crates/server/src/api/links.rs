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
