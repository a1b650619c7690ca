//! Nodes that host shards through the SDK keep their data through an outage.

use std::time::Duration;

use quorate_client::{Client, ClientOptions};
use quorate_kit::relay::{Cut, Link};

use crate::support::shard_host::host;
use crate::support::{Cluster, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_are_cut_off_beyond_their_ttl_delete_no_shard() {
    let cluster = Cluster::start();
    let create = |set: &str| cluster.run(&["shards", "create", set, "--count", "4"]);
    eventually("the servers know shards", || {
        (create("store").code == 0).then_some(())
    });
    let link = Link::to(&cluster.endpoints(), Cut::Closing).await.unwrap();
    let mut nodes = Vec::new();
    for (n, address) in link.endpoints.iter().enumerate() {
        let client = Client::lazy([address], ClientOptions::default()).unwrap();
        nodes.push(host(client, &format!("n{n}"), Duration::from_secs(1)));
    }
    let all_host = |sessions: usize| {
        for node in &nodes {
            eventually("a node hosts all shards", || {
                let told = node.borrow();
                assert!(told.deleted.is_empty(), "{told:?}");
                (told.sessions >= sessions && told.hosted.len() == 4).then_some(())
            });
        }
    };
    all_host(1);
    // Several times: a node may learn of its session's end before it asks for its shards.
    for outage in 1..=3 {
        link.cut(true);
        eventually("all sessions have expired", || {
            let list = cluster.run(&["node", "list", "-o", "json"]).ok();
            let list: Vec<serde_json::Value> = serde_json::from_str(&list).unwrap();
            list.iter()
                .all(|node| node["session"].is_null())
                .then_some(())
        });
        create(&format!("unrelated-{outage}")).ok();
        link.cut(false);
        all_host(1 + outage);
    }
}
