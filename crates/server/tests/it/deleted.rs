//! A server whose data directory is deleted stops, and confirms nothing more.

use quorate_server::{RunningServer, StopReason};
use quorate_storage::StorageError;
use quorate_wire::api::{CreateGroups, GroupSpec};

use crate::support::*;

async fn expect_stop(server: &RunningServer) {
    let reason = tokio::time::timeout(PATIENCE, server.wait()).await;
    let Ok(StopReason::Storage(error)) = reason else {
        panic!("{reason:?}")
    };
    assert!(matches!(*error, StorageError::Deleted { .. }), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn not_one_write_is_confirmed_after_the_directory_is_deleted() {
    let cluster = Cluster::start(1).await;
    let client = cluster.client(cluster.leader().await).await;
    create_names(&client, &names("before", 1)).await;
    std::fs::remove_dir_all(&cluster.configs[0].data_dir).unwrap();
    let request = CreateGroups {
        mutation: mutation(),
        groups: vec![(group("after"), GroupSpec::default())],
    };
    assert!(client.create_groups(request, TIMEOUT).await.is_err());
    expect_stop(cluster.server(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_server_without_its_identity_stops_and_the_others_go_on() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    std::fs::remove_file(cluster.configs[leader].data_dir.join("identity")).unwrap();
    expect_stop(cluster.server(leader)).await;
    cluster.kill(leader);
    let client = cluster.client(cluster.leader().await).await;
    create_names(&client, &names("after", 1)).await;
}
