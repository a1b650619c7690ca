//! Rate limits.

use std::time::{Duration, Instant};

use quorate_client::{Client, ClientOptions, SessionOptions};

use crate::support::Cluster;

#[tokio::test]
async fn a_limited_user_gets_its_rate_and_the_sdk_waits_for_it() {
    let cluster = Cluster::start();
    cluster.run(&["overload", "limit", "anonymous", "5"]).ok();
    let client = Client::lazy([cluster.endpoint(0)], ClientOptions::default()).unwrap();
    client.overload().await.unwrap();
    let (kv, began) = (client.kv(), Instant::now());
    for _ in 0..15 {
        kv.put("a", "b").await.unwrap();
    }
    assert!(began.elapsed() >= Duration::from_secs(2), "five are free");
    let began = Instant::now();
    for _ in 0..10 {
        let opened = client.open_session(SessionOptions::default()).await;
        let (session, _events) = opened.unwrap();
        session.close().await.unwrap();
    }
    assert!(began.elapsed() >= Duration::from_millis(800));
    let said = cluster.run(&["overload", "unlimit", "anonymous"]).ok();
    assert_eq!(said, "the mode is normal\n");
    let again = cluster.run(&["overload", "unlimit", "anonymous"]);
    assert!(again.code == 0 && again.err.contains("has no limit"));
}
