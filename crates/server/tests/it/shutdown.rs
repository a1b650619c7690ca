//! Graceful shutdown.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use quorate_wire::etcd::etcdserverpb::PutRequest;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use tokio::task::JoinSet;
use tonic::Code;
use tonic::transport::Endpoint;

use crate::support::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_leader_hands_over_before_it_goes() {
    let mut cluster = Cluster::start_with(3, |config| {
        // Only a handover lets the leader go during this test.
        config.shutdown_timeout = Duration::from_secs(3_600);
    })
    .await;
    let leader = cluster.leader().await;
    create_names(&cluster.client(leader).await, &names("a", 1)).await;
    cluster.converge().await;
    let stopping = cluster.servers[leader].take().unwrap();
    let reason = tokio::time::timeout(PATIENCE, stopping.shutdown()).await;
    let reason = reason.expect("a successor takes over");
    assert!(reason.is_asked(), "{reason:?}");
    let after = cluster.leader().await;
    assert_ne!(after, leader);
    create_names(&cluster.client(after).await, &names("b", 1)).await;
    cluster.restart(leader);
    cluster.leader().await;
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_waits_for_no_successor() {
    let mut cluster = Cluster::start_with(1, |config| {
        // If the server waited for a successor, this test would not end.
        config.shutdown_timeout = Duration::from_secs(3_600);
    })
    .await;
    cluster.leader().await;
    let reason = cluster.servers[0].take().unwrap().shutdown().await;
    assert!(reason.is_asked());
    cluster.restart(0);
    cluster.leader().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_that_stop_together_wait_for_no_successor() {
    let mut cluster = Cluster::start_with(3, |config| {
        // If the last server waited for a successor, this test would not end.
        config.shutdown_timeout = Duration::from_secs(3_600);
    })
    .await;
    cluster.leader().await;
    cluster.converge().await;
    let mut stopping = JoinSet::new();
    for server in cluster.servers.drain(..).flatten() {
        stopping.spawn(server.shutdown());
    }
    while let Some(reason) = stopping.join_next().await {
        assert!(reason.unwrap().is_asked());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_server_answers_what_is_under_way() {
    const WRITERS: usize = 16;
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let uri = format!("http://{}", cluster.configs[leader].client_listen);
    let channel = Endpoint::from_shared(uri).unwrap().connect_lazy();
    let written = Arc::new(AtomicUsize::new(0));
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let (mut client, written) = (KvClient::new(channel.clone()), Arc::clone(&written));
        writers.spawn(async move {
            // Ends when the server is gone and refuses connections.
            loop {
                let request = PutRequest {
                    key: format!("writer/{writer}").into_bytes().into(),
                    value: vec![b'x'; 32].into(),
                    ..Default::default()
                };
                match client.put(request).await {
                    Ok(_) => written.fetch_add(1, Ordering::Relaxed),
                    Err(refused) if refused.message().contains("tcp connect error") => return,
                    // Refused, or not sent at all (`Cancelled` in the client's HTTP library), but
                    // never aborted.
                    Err(refused) => {
                        assert_ne!(refused.code(), Code::Unknown, "{refused:?}");
                        continue;
                    }
                };
            }
        });
    }
    eventually("writes by all of them", || {
        (written.load(Ordering::Relaxed) > 10 * WRITERS).then_some(())
    })
    .await;
    let reason = cluster.servers[leader].take().unwrap().shutdown().await;
    assert!(reason.is_asked(), "{reason:?}");
    while let Some(ended) = writers.join_next().await {
        ended.unwrap();
    }
}
