//! Tells the servers what only agents see of a set: roles, lag and warnings.

use std::time::Duration;

use quorate_client::api::{ReplicaLag, ReportLag};
use quorate_client::{Client, GroupName};
use quorate_failover::{Role, Status, View};
use tokio::sync::watch;

use super::Published;

const INTERVAL: Duration = Duration::from_secs(2);

/// Only a fence that has stayed open proves it: without one, a restarted server is a primary too.
fn has_served_on(own: &Status) -> bool {
    own.role == Some(Role::Primary) && own.has_fence && own.serving.is_none()
}

fn report_of(shard: &GroupName, view: &View) -> ReportLag {
    let end = view.own.position.filter(|_| view.own.serving.is_some());
    let replicas = [&view.own].into_iter().chain(&view.peers).map(|status| {
        let warnings = status.warning.iter().chain(&status.weakness);
        ReplicaLag::new(
            status.node.clone(),
            status.role_name().into(),
            end.and_then(|end| status.lag_behind(end)),
            status.address.clone().unwrap_or_default(),
            (warnings.filter(|_| status.role.is_some()).cloned()).collect(),
        )
    });
    ReportLag::new(shard.clone(), replicas.collect(), has_served_on(&view.own))
}

/// The primary's agent reports for all. Without one, each does.
pub(super) async fn report_forever(
    client: Client,
    shard: GroupName,
    mut published: watch::Receiver<Published>,
) {
    let mut has_told = false;
    loop {
        // The servers must hear of that before the next election ends the outage that they measure.
        let is_news = published.wait_for(|now| !has_told && has_served_on(&now.view.own));
        drop(tokio::time::timeout(INTERVAL, is_news).await);
        let view = published.borrow().view.clone();
        has_told = has_served_on(&view.own);
        let is_left_to_peer = view.peers.iter().any(|peer| peer.serving.is_some());
        if view.own.shard.is_some() && !is_left_to_peer {
            client.report_lag(&report_of(&shard, &view), INTERVAL).await;
        }
    }
}
