//! Answers to probes, and to clients that require a leader, with and without a majority.

use std::net::SocketAddr;

use quorate_server::config::KeySpaceConfig;
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use quorate_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use tonic::transport::Channel;
use tonic::{Code, Request};

use crate::auth::check;
use crate::support::*;

const NO_LEADER: (Code, &str) = (Code::Unavailable, "etcdserver: no leader");

async fn channel(cluster: &Cluster, at: usize) -> Channel {
    let address = format!("http://{}", cluster.configs[at].client_listen);
    let channel = Channel::from_shared(address).unwrap();
    channel.connect().await.unwrap()
}

fn requiring_a_leader<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    let value = "true".parse().unwrap();
    request.metadata_mut().insert("hasleader", value);
    request
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_the_process_is_alive_and_who_requires_a_leader_is_refused() {
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    assert_eq!(get(at, "/health").await.0, 200);
    let channel = channel(&cluster, 0).await;
    let mut lease = LeaseClient::new(channel.clone());
    let (sender, receiver) = tokio::sync::mpsc::channel(1);
    let requests = tokio_stream::wrappers::ReceiverStream::new(receiver);
    let kept = lease.lease_keep_alive(requiring_a_leader(requests)).await;
    let mut kept = kept.unwrap().into_inner();
    sender
        .send(pb::LeaseKeepAliveRequest { id: 9 })
        .await
        .unwrap();
    assert_eq!(kept.message().await.unwrap().unwrap().ttl, 0);

    cluster.kill(1);
    cluster.kill(2);
    eventually("that no leader is known", || {
        let leader = cluster.server(0).role_view().leader;
        leader.is_none().then_some(())
    })
    .await;
    assert_eq!(get(at, "/health").await.0, 503);
    let (status, said) = get(at, "/health?serializable=true").await;
    assert_eq!(status, 200, "{said}");
    assert_eq!(get(at, "/livez").await.0, 200);

    let mut kv = KvClient::new(channel);
    let range = pb::RangeRequest {
        key: "a".into(),
        serializable: true,
        ..Default::default()
    };
    kv.range(range.clone()).await.unwrap();
    check(kept.message().await, NO_LEADER);
    check(kv.range(requiring_a_leader(range)).await, NO_LEADER);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alarm_is_bad_health_where_it_is_not_excluded() {
    let cluster = Cluster::start_with(1, |config| {
        config.key_space = KeySpaceConfig {
            quota_bytes: Some(1),
            ..Default::default()
        };
    })
    .await;
    cluster.leader().await;
    let mut kv = KvClient::new(channel(&cluster, 0).await);
    kv.put(crate::auth::put("a")).await.unwrap_err();
    let at = cluster.server(0).client_address();
    // The alarm is raised before the refusal is sent.
    let (status, said) = get(at, "/health").await;
    assert_eq!(status, 503);
    assert!(said.contains("ALARM NOSPACE"), "{said}");
    assert_eq!(get(at, "/health?serializable=true").await.0, 503);
    assert_eq!(get(at, "/health?exclude=NOSPACE").await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_have_a_port_of_their_own_where_it_is_wanted() {
    let cluster = Cluster::start_with(1, |config| {
        config.metrics_listen = Some(SocketAddr::new(config.client_listen.ip(), 0));
    })
    .await;
    cluster.leader().await;
    let at = cluster.server(0).metrics_address().unwrap();
    let (status, text) = get(at, "/metrics").await;
    assert_eq!(status, 200);
    assert!(metric(&text, "quorate_backbone_has_leader") > 0.0, "{text}");
    for (path, status) in [("/readyz", 200), ("/version", 200), ("/leader/a", 404)] {
        assert_eq!(get(at, path).await.0, status, "{path}");
    }
    let (status, _) = get(at, "/v3/kv/range").await;
    assert_eq!(status, 404, "nothing but probes is served there");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_may_be_out_of_date_names_no_leader_and_serves_no_watch() {
    use tokio_stream::StreamExt;
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    let client = cluster.client(0).await;
    create_names(&client, &[group("g")]).await;
    let mut node = Node::open(&client, "n1", 3_000).await;
    node.contend(&[group("g")]).await.unwrap();
    node.until("it leads", |told| told.leads() == 1).await;
    let at = cluster.server(0).client_address();
    assert_eq!(get(at, "/leader/g").await.0, 200);
    let all = || quorate_wire::api::WatchGroups {
        prefix: String::new(),
        min_revision: quorate_types::Revision::ZERO,
    };
    let watch = client.watch_groups(all()).await.unwrap();
    cluster.kill(1);
    cluster.kill(2);
    let ended = tokio::time::timeout(PATIENCE, watch.filter_map(Result::err).next()).await;
    assert!(ended.unwrap().unwrap().message.contains("out of date"));
    assert_eq!(get(at, "/leader/g").await.0, 503);

    cluster.kill(0);
    cluster.restart(0);
    let (status, body) = get(at, "/leader/g").await;
    assert!(status == 503 && body.contains("not caught up"), "{body}");
    assert!(cluster.client(0).await.watch_groups(all()).await.is_err());
    let read = pb::RangeRequest {
        key: "k".into(),
        serializable: true,
        ..Default::default()
    };
    let refused = KvClient::new(channel(&cluster, 0).await).range(read).await;
    assert_eq!(refused.unwrap_err().code(), Code::Unavailable);
}
