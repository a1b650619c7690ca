//! Overload modes, and that leaders and sessions survive an overload.

use std::process::Stdio;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_client::kv::{KeyRange, KvWatchEvent, WatchOptions};
use quorate_client::{Client, ClientOptions, NodeName, NodeSpec, SessionOptions};
use rustix::process::Signal;

use crate::support::{Cluster, Process, eventually, metrics, signal};

fn await_mode(cluster: &Cluster, mode: &str) {
    eventually(mode, || {
        let said = cluster.run(&["overload"]);
        (said.out.contains(&format!("the mode is {mode}"))).then_some(())
    });
}

#[test]
fn a_flood_degrades_the_cluster_until_it_ends_and_the_record_says_so() {
    let cluster = Cluster::start_timed();
    await_mode(&cluster, "normal");
    cluster.run(&["audit", "on"]).ok();
    cluster.run(&["group", "create", "g"]).ok();
    let mut flood = cluster.quorate(&["bench", "--time", "10m", "flood-txn@400"]);
    let flood = Process::spawn(flood.stdout(Stdio::null()));
    await_mode(&cluster, "degraded");
    assert!(cluster.run(&["why", "g"]).ok().contains("is degraded"));
    cluster.run(&["overload", "pin", "normal"]).ok();
    assert!(
        cluster
            .run(&["status"])
            .out
            .contains("the mode stays normal")
    );
    cluster.run(&["overload", "unpin"]).ok();
    drop(flood);
    await_mode(&cluster, "normal");
    let record = cluster.run(&["audit", "all"]).ok();
    for line in [
        "is overloaded: bulk writes",
        "pin the mode `normal`",
        "is over",
    ] {
        assert!(record.contains(line), "{record}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute: a leader must be slow for long"]
async fn a_leader_that_keeps_standing_still_hands_over() {
    let mut cluster = Cluster::start_timed();
    let slow = cluster.status().await.leader.unwrap();
    let at = slow.0 as usize - 1;
    let (id, began) = (cluster.server(at).id(), Instant::now());
    let has_asked = |at| {
        let log = std::fs::read_to_string(cluster.log_path(at)).unwrap();
        log.contains("asking the slow leader to hand over")
    };
    while !(0..3).any(has_asked) {
        assert!(
            began.elapsed() < Duration::from_secs(90),
            "no follower asked"
        );
        for (what, ms) in [(Signal::STOP, 70), (Signal::CONT, 10)] {
            signal(id, what);
            tokio::time::sleep(Duration::from_millis(ms)).await;
        }
    }
    let moved = async { while cluster.status().await.leader == Some(slow) {} };
    tokio::time::timeout(Duration::from_secs(10), moved)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs 5,000 open files, and the processors for itself"]
async fn a_thousand_nodes_that_reconnect_at_once_keep_their_sessions() {
    const TTL: Duration = Duration::from_secs(3);
    let mut cluster = Cluster::start_timed();
    let leader = cluster.status().await.leader.unwrap().0 as usize - 1;
    let mut endpoints = cluster.endpoints();
    endpoints.swap(0, leader);
    let open = async |number: usize| {
        let client = Client::lazy(&endpoints, ClientOptions::default())?;
        let node = NodeSpec::new(NodeName::new(&format!("n{number}")).unwrap());
        let options = SessionOptions {
            ttl: TTL,
            ..SessionOptions::for_node(node)
        };
        client.open_session(options).await
    };
    let _nodes = try_join_all((0..1_000).map(open)).await.unwrap();
    cluster.kill_server(leader);
    // A session that was not kept would have ended by then.
    tokio::time::sleep(3 * TTL).await;
    assert_eq!(cluster.status().await.sessions, 1_000);
}

#[test]
fn changes_of_leader_do_not_fill_the_key_space_and_users_keep_their_history() {
    let mut cluster = Cluster::start_with(&["--quota-backend-bytes", "100000"]);
    for value in ["first", "second"] {
        cluster.run(&["kv", "put", "k", value]).ok();
    }
    let groups: Vec<_> = (0..50).map(|it| format!("orders/{it}")).collect();
    let groups = Vec::from_iter(groups.iter().map(String::as_str));
    cluster
        .run(&[&["group", "create"], &groups[..]].concat())
        .ok();
    for _ in 0..8 {
        cluster
            .run(&[&["contend"], &groups[..], &["--", "true"]].concat())
            .ok();
    }
    eventually("the history is dropped", || {
        (metrics(&cluster, "quorate_kv_size_bytes")
            .iter()
            .all(|it| *it < 60_000))
        .then_some(())
    });
    cluster.run(&["kv", "put", "a", "b"]).ok();
    cluster.kill_server(0);
    cluster.start_server(0);
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = Client::lazy([cluster.endpoint(0)], ClientOptions::default()).unwrap();
        for (prefix, is_kept) in [("k", true), ("/quorate/", false), ("", false)] {
            let options = WatchOptions {
                start_revision: 2,
                ..WatchOptions::of(KeyRange::prefix(prefix))
            };
            let mut watch = client.kv().watch(options).await.unwrap();
            match watch.next().await.unwrap() {
                Ok(KvWatchEvent::Changes { events, .. }) => assert!(is_kept && events.len() == 2),
                other => assert!(!is_kept, "{other:?}"),
            }
        }
    });
}
