//! A server whose data directory is deleted stops, and confirms nothing more. One that loses only
//! a file which it can write again does that.

use std::path::PathBuf;

use quorate_server::{RunningServer, StopReason};
use quorate_storage::StorageError;
use quorate_wire::api::{CreateGroups, Freshness, GetGroup, GroupSpec};

use crate::support::*;

fn creation(name: &str) -> CreateGroups {
    CreateGroups {
        mutation: mutation(),
        groups: vec![(group(name), GroupSpec::default())],
    }
}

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
    // The audit log may create a file meanwhile.
    let delete = || std::fs::remove_dir_all(&cluster.configs[0].data_dir).ok();
    eventually("it is deleted", delete).await;
    let created = client.create_groups(creation("after"), TIMEOUT).await;
    assert!(created.is_err());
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

/// A lone server whose log has two segments, and their paths.
async fn with_two_segments() -> (Cluster, Vec<PathBuf>) {
    let mut cluster = Cluster::start(1).await;
    for name in ["before", "after"] {
        // Each start begins a new segment.
        if name == "after" {
            cluster.kill(0);
            cluster.restart(0);
        }
        let client = cluster.client(cluster.leader().await).await;
        create_names(&client, &names(name, 1)).await;
    }
    let log = std::fs::read_dir(cluster.configs[0].data_dir.join("log")).unwrap();
    let mut segments: Vec<_> = log.map(|it| it.unwrap().path()).collect();
    segments.sort();
    assert_eq!(segments.len(), 2);
    (cluster, segments)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_older_segment_is_written_again() {
    let (mut cluster, segments) = with_two_segments().await;
    std::fs::remove_file(&segments[0]).unwrap();
    expect_repair(&mut cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_open_segment_loses_nothing_whether_a_write_comes_or_not() {
    for writes in [false, true] {
        let (mut cluster, segments) = with_two_segments().await;
        let client = cluster.client(cluster.leader().await).await;
        std::fs::remove_file(&segments[1]).unwrap();
        if writes {
            drop(client.create_groups(creation("late"), TIMEOUT).await);
        }
        // An entry of the server's own may come before the repair.
        eventually("the repair, or the copy", || {
            let metrics = cluster.server(0).metrics_text();
            let is_repaired = metric(&metrics, "quorate_scrub_repaired_total") >= 1.0;
            (is_repaired || segments[1].exists()).then_some(())
        })
        .await;
        cluster.kill(0);
        cluster.restart(0);
        let client = cluster.client(cluster.leader().await).await;
        let request = GetGroup {
            freshness: Freshness::default(),
            group: names("after", 1).remove(0),
        };
        client.get_group(request, TIMEOUT).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_snapshot_is_written_again() {
    let mut cluster = Cluster::start_with(1, |config| {
        (config.snapshot.entries, config.snapshot.retain) = (10, 0);
    })
    .await;
    let client = cluster.client(cluster.leader().await).await;
    for n in 0..10 {
        create_names(&client, &names(&format!("g{n}"), 1)).await;
    }
    let folder = cluster.configs[0].data_dir.join("snapshots");
    let files = || std::fs::read_dir(&folder).unwrap().flatten();
    let is_whole = |file: std::fs::DirEntry| file.path().extension().is_none_or(|it| it != "tmp");
    eventually("a snapshot", || files().any(is_whole).then_some(())).await;
    files().for_each(|file| std::fs::remove_file(file.path()).unwrap());
    expect_repair(&mut cluster).await;
}

/// The only server repairs its files, and has all its entries after a restart.
async fn expect_repair(cluster: &mut Cluster) {
    eventually("the repair", || {
        let metrics = cluster.server(0).metrics_text();
        (metric(&metrics, "quorate_scrub_repaired_total") >= 1.0).then_some(())
    })
    .await;
    let (applied, _) = cluster.server(0).digest();
    cluster.kill(0);
    cluster.restart(0);
    cluster.server(0).wait_applied(applied).await;
}
