//! Crashes lose nothing that was acknowledged, and holders that keep trying stay under the same
//! tenure.

use std::time::{Duration, Instant};

use quorate_server::config::ZooKeeperConfig;
use quorate_types::SessionId;
use quorate_wire::api::{Freshness, GetGroup, GroupSpec};
use quorate_zookeeper::wire::Hello;

use crate::support::*;

#[tokio::test(flavor = "multi_thread")]
async fn killing_the_leader_moves_no_group_and_clients_of_the_others_go_on() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let other = (leader + 1) % 3;
    let client = cluster.client(other).await;
    let groups = names("orders", 50);
    create_names(&client, &groups).await;
    let mut node = Node::open(&client, "n1", 10_000).await;
    node.contend(&groups).await.unwrap();
    let before = node
        .until("all groups led", |told| told.leads() == 50)
        .await;

    cluster.kill(leader);
    create(&client, vec![(group("after"), GroupSpec::default())])
        .await
        .unwrap();

    let kept = node.told.borrow().kept_alive;
    let after = node
        .until("another answered keep-alive", |told| {
            told.kept_alive > kept + 1
        })
        .await;
    assert_eq!(after.parts, before.parts, "a group changed hands");
    cluster.restart(leader);
    cluster.leader().await;
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_all_three_loses_nothing_and_a_resumed_session_keeps_its_tenures() {
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    let client = cluster.client(0).await;
    let groups = names("orders", 30);
    let done = create_names(&client, &groups).await;
    let mut node = Node::open(&client, "n1", 20_000).await;
    node.contend(&groups).await.unwrap();
    let before = node
        .until("all groups led", |told| told.leads() == 30)
        .await;
    let seq = node.request_seq();

    for at in 0..3 {
        cluster.kill(at);
    }
    node.until("the end of the stream", |told| told.ended).await;
    for at in 0..3 {
        cluster.restart(at);
    }
    let leader = cluster.leader().await;
    let client = cluster.client((leader + 1) % 3).await;
    let freshness = Freshness {
        min_revision: done.revision,
        stale_ok: false,
    };
    for name in &groups {
        client
            .get_group(
                GetGroup {
                    freshness,
                    group: name.clone(),
                },
                TIMEOUT,
            )
            .await
            .unwrap();
    }
    let mut node = Node::stream(&client, resume(&before), Duration::from_millis(500))
        .await
        .unwrap();
    node.set_request_seq(seq);
    let after = node
        .until("the standing", |told| {
            told.leads() == 30 && told.kept_alive > 0
        })
        .await;
    assert_eq!(after.parts, before.parts, "the tenures are other ones");
    assert_eq!(after.session, before.session);

    // The request counter has survived, too: the next request takes effect once.
    create(&client, vec![(group("more"), GroupSpec::default())])
        .await
        .unwrap();
    node.contend(&[group("more")]).await.unwrap();
    node.until("the new group led", |told| told.leads() == 31)
        .await;
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_session_expires_and_its_groups_go_to_another_node() {
    let cluster = Cluster::start(3).await;
    cluster.leader().await;
    let client = cluster.client(0).await;
    let groups = names("orders", 40);
    create_names(&client, &groups).await;
    let mut first = Node::open(&client, "n1", 1_000).await;
    first.contend(&groups).await.unwrap();
    first
        .until("all groups led", |told| told.leads() == 40)
        .await;
    let mut second = Node::open(&client, "n2", 20_000).await;
    second.contend(&groups).await.unwrap();
    let session = first.told.borrow().clone();
    drop(first);
    let begun = Instant::now();
    second
        .until("all groups led by the other", |told| told.leads() == 40)
        .await;
    assert!(
        begun.elapsed() >= Duration::from_millis(700),
        "expired early: {:?}",
        begun.elapsed()
    );
    let late = Node::stream(&client, resume(&session), Duration::from_millis(100))
        .await
        .unwrap();
    late.until("the end of the session", |told| told.gone).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_cannot_resume_the_session_of_a_zookeeper_client() {
    let cluster = Cluster::start_with(1, |config| {
        config.zookeeper = Some(ZooKeeperConfig {
            listen: "127.0.0.1:0".parse().unwrap(),
            tls: false,
            user: None,
            super_digest: None,
            request_bytes_max: 1 << 10,
            session_timeout_ms_max: 40_000,
        });
    })
    .await;
    let port = cluster.server(0).zookeeper_address().unwrap();
    let holder = eventually("a session is opened", || {
        let socket = std::net::TcpStream::connect(port).unwrap();
        quorate_zookeeper::Client::connect(socket, &Hello::new(40_000)).ok()
    })
    .await;
    let id = SessionId(holder.welcome().session.cast_unsigned());
    let told = Told {
        session: cluster.server(0).state().session(id).map(|it| it.key),
        ..Told::default()
    };
    let client = cluster.client(0).await;
    let node = Node::stream(&client, resume(&told), Duration::from_secs(1)).await;
    node.unwrap().until("it is turned away", |it| it.gone).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_a_leader_resumes_no_session() {
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    let client = cluster.client(0).await;
    let told = Node::open(&client, "n1", 60_000)
        .await
        .until("it is open", |_| true)
        .await;
    (1..3).for_each(|it| cluster.kill(it));
    eventually("no leader", || {
        cluster.server(0).role_view().leader.is_none().then_some(())
    })
    .await;
    let up =
        tokio_stream::StreamExt::chain(tokio_stream::once(resume(&told)), tokio_stream::pending());
    let mut down = client.session(up).await.unwrap();
    let first = format!("{:?}", tokio_stream::StreamExt::next(&mut down).await);
    assert!(first.contains("NoLeader"), "{first}");
}
