//! Nodes that host shards through the SDK keep their data through an outage.

use std::time::Duration;

use quorate_client::{Client, ClientOptions};
use quorate_kit::relay::{Cut, Link};

use crate::support::access::fed;
use crate::support::audit::recorded;
use crate::support::shard_host::host;
use crate::support::{Cluster, eventually, run};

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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn node_that_was_refused_for_a_while_learns_its_shards_again() {
    let cluster = Cluster::single();
    let create = ["shards", "create", "store", "--count", "2"];
    eventually("the servers know shards", || {
        (cluster.run(&create).code == 0).then_some(())
    });
    let node = host(cluster.client(), "n1", Duration::from_secs(60));
    eventually("it hosts both", || {
        (node.borrow().hosted.len() == 2).then_some(())
    });
    fed(&mut cluster.quorate(&["access", "add-user", "ada"]), "pw").ok();
    cluster.run(&["access", "grant", "ada", "admin"]).ok();
    recorded(&cluster);
    cluster.run(&["access", "enable"]).ok();
    let by_ada = |words: &[&str]| {
        let mut command = cluster.quorate(&["--user", "ada"]);
        run(command.args(words).env("QUORATE_PASSWORD", "pw")).ok()
    };
    eventually("it is refused", || {
        by_ada(&["audit", "all"])
            .contains("TakeShards")
            .then_some(())
    });
    by_ada(&["access", "disable"]);
    cluster.run(&["shards", "delete", "store", "--yes"]).ok();
    eventually("it is told", || {
        (node.borrow().deleted.len() == 2).then_some(())
    });
    assert_eq!(node.borrow().sessions, 1);
}
