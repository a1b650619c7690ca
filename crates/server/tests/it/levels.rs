//! The feature level on real servers: which server holds it back, and what is in force afterwards.

use quorate_types::{FeatureLevel, ShardSpec};
use quorate_wire::api::{ApiErrorKind, CreateShards};

use crate::support::*;

const OLDEST: FeatureLevel = quorate_coord::FEATURE_LEVEL_MIN;
const NEWEST: FeatureLevel = quorate_coord::FEATURE_LEVEL_MAX;

async fn reached(cluster: &Cluster, level: FeatureLevel) {
    eventually("the level everywhere", || {
        let mut all = cluster.running();
        let is_there = all.all(|(_, server)| server.state().feature_level() == level);
        is_there.then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_uses_all_that_its_release_has() {
    let cluster = Cluster::start(3).await;
    reached(&cluster, NEWEST).await;
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_server_that_is_told_to_holds_the_level_back_until_it_is_told_otherwise() {
    let mut cluster = Cluster::start_with(3, |config| {
        if config.name == "s2" {
            config.feature_level_max = OLDEST;
        }
    })
    .await;
    let leader = cluster.leader().await;
    create_names(&cluster.client(leader).await, &names("held", 3)).await;
    // All have applied this, so all are connected.
    cluster.converge().await;
    reached(&cluster, OLDEST).await;
    let status = cluster.client(1).await.status(TIMEOUT).await.unwrap();
    assert_eq!(
        (
            status.feature_level,
            status.feature_level_allowed,
            status.feature_level_known
        ),
        (OLDEST, OLDEST, NEWEST)
    );

    cluster.kill(1);
    cluster.configs[1].feature_level_max = NEWEST;
    cluster.restart(1);
    reached(&cluster, NEWEST).await;

    // A level in force stays, even on a server that is configured for a lower one.
    cluster.kill(1);
    cluster.configs[1].feature_level_max = OLDEST;
    cluster.restart(1);
    cluster.leader().await;
    create_names(&cluster.client(1).await, &names("raised", 3)).await;
    cluster.converge().await;
    reached(&cluster, NEWEST).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_has_just_started_refuses_nothing_by_the_level_of_its_snapshot() {
    let mut cluster = Cluster::start(3).await;
    reached(&cluster, NEWEST).await;
    cluster.converge().await;
    for round in 0..5 {
        (0..3).for_each(|at| cluster.kill(at));
        (0..3).for_each(|at| cluster.restart(at));
        let create = async |at: usize| {
            let create = CreateShards {
                mutation: mutation(),
                set: group(&format!("s{round}-{at}")),
                count: 1,
                spec: ShardSpec::default(),
            };
            cluster
                .client(at)
                .await
                .create_shards(create, TIMEOUT)
                .await
        };
        for answer in futures_util::future::join_all((0..3).map(create)).await {
            assert!(
                answer
                    .as_ref()
                    .err()
                    .is_none_or(|it| it.kind != ApiErrorKind::NewerContract),
                "{answer:?}"
            );
        }
    }
}
