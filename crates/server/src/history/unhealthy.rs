//! An agent releases the tenure of a database that hangs or has crashed, so no session expires.
//! The node's health tells such a release from a planned one.

use std::sync::Arc;
use std::time::Duration;

use quorate_coord::Outage;
use quorate_types::{Cause, NodeHealth};
use tokio::time::{sleep, timeout};

use super::{Expiry, Failovers, lock};
use crate::api::ApiState;

/// The health and the release come by two sessions, in either order.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Counts a release without a handover like an expiry, if its node turns out to be unhealthy.
pub(super) async fn note_release(api: Arc<ApiState>, cause: Cause, mut release: Expiry) {
    let problem = async {
        loop {
            if let Some(Outage::Unhealthy(why)) = api
                .publisher
                .version()
                .state
                .nodes()
                .outage_of(&release.node)
            {
                return why.to_owned();
            }
            sleep(CHECK_INTERVAL).await;
        }
    };
    let Ok(problem) = timeout(HEALTH_TIMEOUT, problem).await else {
        return;
    };
    let mut events = lock(&api.history.events);
    if events.expiry_of_session(release.session).is_some() {
        return;
    }
    release.was_connected = problem == NodeHealth::DATABASE_SILENT;
    release.was_failing = problem.starts_with(NodeHealth::DATABASE_FAILS);
    if release.has_waited() {
        let waited = Failovers {
            count: 0,
            leaderless_ms: release.ttl_ms,
            leaderless_ms_max: release.ttl_ms,
        };
        events.hour_of(release.at_ms).add_failovers(cause, waited);
    }
    events.push_expiry(release);
}
