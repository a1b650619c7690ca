//! What servers tell the hosts of shards.

use quorate_types::{Revision, SessionId, ShardSpec};
use quorate_wire::api::{ApiErrorKind, CreateShards, HostShards, SessionKey, TakeShards};

use crate::support::*;

/// Released SDKs delete every shard that a successful answer does not list as hosted.
#[tokio::test(flavor = "multi_thread")]
async fn taking_shards_for_an_ended_or_unknown_session_is_an_error() {
    let cluster = Cluster::start(3).await;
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
    let mut node = Node::open(&client, "n1", 30_000).await;
    let session = node.told.borrow().session.unwrap();
    let host = HostShards {
        mutation: mutation(),
        session,
        set: group("data"),
        loads: Default::default(),
    };
    client.host_shards(host, TIMEOUT).await.unwrap();
    let take = async |at, session, known| {
        let client = cluster.client(at).await;
        client
            .take_shards(TakeShards { session, known }, PATIENCE)
            .await
    };
    let hosted = tokio::time::timeout(PATIENCE, async {
        let mut news = take(leader, session, Revision::ZERO).await.unwrap();
        while news.count < 4 {
            news = take(leader, session, news.revision).await.unwrap();
        }
        news.revision
    });
    let known = hosted.await.unwrap();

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
    let answers = (0..3).flat_map(|at| cases.map(|(session, known)| take(at, session, known)));
    for answer in futures_util::future::join_all(answers).await {
        assert_eq!(answer.unwrap_err().kind, ApiErrorKind::UnknownSession);
    }
}
