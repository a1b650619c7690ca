//! What servers tell the hosts of shards, their agents, and their clients.

use futures_util::StreamExt;
use quorate_types::{Revision, SessionId, ShardSpec};
use quorate_wire::api::{
    ApiError, ApiErrorKind, CreateShards, HostShards, SessionKey, ShardNews, TakeShards, TakeSteps,
    WatchRoutes,
};

use crate::support::*;

async fn take(
    cluster: &Cluster,
    at: usize,
    session: SessionKey,
    known: Revision,
) -> Result<ShardNews, ApiError> {
    let client = cluster.client(at).await;
    client
        .take_shards(TakeShards { session, known }, PATIENCE)
        .await
}

/// A node that hosts four shards, its session, and the revision that it knows.
async fn host(cluster: &Cluster) -> (Node, SessionKey, Revision) {
    let leader = cluster.leader().await;
    eventually("the newest feature level", || {
        let level = cluster.server(leader).state().feature_level();
        (level == quorate_coord::FEATURE_LEVEL_MAX).then_some(())
    })
    .await;
    let client = cluster.client(leader).await;
    let create = CreateShards {
        mutation: mutation(),
        set: group("data"),
        count: 4,
        spec: ShardSpec::default(),
    };
    client.create_shards(create, TIMEOUT).await.unwrap();
    let node = Node::open(&client, "n1", 30_000).await;
    let session = node.told.borrow().session.unwrap();
    let host = HostShards {
        mutation: mutation(),
        session,
        set: group("data"),
        loads: Default::default(),
    };
    client.host_shards(host, TIMEOUT).await.unwrap();
    let hosted = tokio::time::timeout(PATIENCE, async {
        let mut news = take(cluster, leader, session, Revision::ZERO)
            .await
            .unwrap();
        while news.count < 4 {
            news = take(cluster, leader, session, news.revision).await.unwrap();
        }
        news.revision
    });
    let known = hosted.await.unwrap();
    let warnings = client.list_warnings(TIMEOUT).await.unwrap();
    let codes: Vec<_> = warnings.iter().map(|it| it.code.as_str()).collect();
    assert_eq!(codes, ["shards_leaderless", "shards_under_replicated"]);
    (node, session, known)
}

/// Its list could omit a shard that the node has been given, and that the SDK would then delete.
#[tokio::test(flavor = "multi_thread")]
async fn server_that_may_lag_gives_no_list_of_shards() {
    let mut cluster = Cluster::start(3).await;
    let (_node, session, _) = host(&cluster).await;
    cluster.converge().await;
    let leader = cluster.leader().await;
    let alone = (leader + 1) % 3;
    cluster.kill(leader);
    cluster.kill((leader + 2) % 3);
    let not_yet_known = SessionKey {
        id: SessionId(999),
        ..session
    };
    let asked = [session, not_yet_known].map(|it| take(&cluster, alone, it, Revision::ZERO));
    for answer in futures_util::future::join_all(asked).await {
        assert_eq!(answer.unwrap_err().kind, ApiErrorKind::NoLeader);
    }
}

/// Released SDKs delete every shard that a successful answer does not list as hosted.
#[tokio::test(flavor = "multi_thread")]
async fn taking_shards_for_an_ended_or_unknown_session_is_an_error() {
    let cluster = Cluster::start(3).await;
    let (mut node, session, known) = host(&cluster).await;
    let leader = cluster.leader().await;
    node.close().await;
    eventually("the session's end", || {
        let state = cluster.server(leader).state();
        state.session(session.id).is_none().then_some(())
    })
    .await;
    let unknown = SessionKey {
        id: SessionId(999),
        ..session
    };
    let cases = [
        (session, known),
        (session, Revision::ZERO),
        (unknown, Revision::ZERO),
    ];
    let answers =
        (0..3).flat_map(|at| cases.map(|(session, known)| take(&cluster, at, session, known)));
    for answer in futures_util::future::join_all(answers).await {
        assert_eq!(answer.unwrap_err().kind, ApiErrorKind::UnknownSession);
    }
}

/// A restored cluster gives the id of a lost session to another one, whose steps it must not get.
#[tokio::test(flavor = "multi_thread")]
async fn taking_steps_with_only_the_id_of_a_live_session_is_an_error() {
    let cluster = Cluster::start(1).await;
    let (_node, live, _) = host(&cluster).await;
    let session = SessionKey {
        created: live.created.next(),
        ..live
    };
    let request = TakeSteps {
        session,
        known: Revision::ZERO,
    };
    let answer = cluster.client(0).await.take_orders(request, PATIENCE).await;
    assert_eq!(answer.unwrap_err().kind, ApiErrorKind::UnknownSession);
}

#[tokio::test(flavor = "multi_thread")]
async fn server_without_a_leader_gives_its_last_routes_and_ends_the_watch() {
    let mut cluster = Cluster::start(3).await;
    let _host = host(&cluster).await;
    cluster.converge().await;
    let leader = cluster.leader().await;
    cluster.kill(leader);
    cluster.kill((leader + 2) % 3);
    let client = cluster.client((leader + 1) % 3).await;
    let request = WatchRoutes::new(group("data"), Revision::ZERO);
    let mut updates = client.watch_routes(request).await.unwrap();
    assert_eq!(updates.next().await.unwrap().unwrap().routes.len(), 4);
    let ended = tokio::time::timeout(PATIENCE, updates.next())
        .await
        .unwrap();
    assert_eq!(ended.unwrap().unwrap_err().kind, ApiErrorKind::NoLeader);
}
