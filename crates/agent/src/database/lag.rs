//! Tells the servers' consoles the roles and the lag of a set, while this node is its primary.

use std::time::Duration;

use quorate_client::api::{ReplicaLag, ReportLag};
use quorate_client::{Client, GroupName};
use tokio::sync::watch;

use super::Published;

const INTERVAL: Duration = Duration::from_secs(3);

pub(super) async fn report_forever(
    client: Client,
    shard: GroupName,
    published: watch::Receiver<Published>,
) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let view = published.borrow().view.clone();
        if let Some(end) = view.own.position.filter(|_| view.own.serving.is_some()) {
            let all = [&view.own].into_iter().chain(&view.peers);
            let replicas = all.map(|it| {
                ReplicaLag::new(it.node.clone(), it.role_name().into(), it.lag_behind(end))
            });
            let report = ReportLag::new(shard.clone(), replicas.collect());
            client.report_lag(&report, INTERVAL).await;
        }
    }
}
