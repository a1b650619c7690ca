//! Overload modes, rate limits, and that leaders and sessions survive an overload.

use std::process::Stdio;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_client::kv::{KeyRange, KvWatchEvent, WatchOptions};
use quorate_client::{Client, ClientOptions, NodeName, NodeSpec, SessionOptions};
use rustix::process::Signal;

use crate::deposing::metrics;
use crate::harness::{Cluster, Process, eventually, signal};

fn await_mode(cluster: &Cluster, mode: &str) {
    eventually(mode, || {
        let said = cluster.run(&["overload"]);
        (said.out.contains(&format!("the mode is {mode}"))).then_some(())
    });
}

#[test]
fn a_flood_degrades_the_cluster_until_it_ends_and_the_record_says_so() {
    let cluster = Cluster::start();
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

#[test]
fn a_founder_that_lost_its_disk_rejoins_with_the_same_flags() {
    let mut cluster = Cluster::start();
    let flags = ["--join", &cluster.endpoint(0)].map(str::to_owned);
    let start = |cluster: &Cluster| {
        let mut server = cluster.server_command(2);
        Process::spawn(server.args(&flags).stderr(Stdio::null()))
    };
    let await_quorum_with_it = |cluster: &mut Cluster| {
        cluster.kill_server(1);
        eventually("two of three write", || {
            (cluster.run(&["kv", "put", "a", "b"]).code == 0).then_some(())
        });
        cluster.start_server(1);
    };
    cluster.kill_server(2);
    let founder = start(&cluster);
    await_quorum_with_it(&mut cluster);
    drop(founder);
    std::fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.start_server(2);
    eventually("status names it, and the way out", || {
        let words: Vec<String> = (cluster.run(&["status"]).out.split_whitespace())
            .map(str::to_owned)
            .collect();
        let said = words.join(" ");
        (said.contains("refuses server 3") && said.contains("member remove 3")).then_some(())
    });
    cluster.kill_server(2);
    let arguments = cluster.server_command(2);
    let mut arguments = arguments.get_args().map(|it| it.to_str().unwrap());
    let peer = arguments
        .find(|it| *it == "--peer-listen")
        .and_then(|_| arguments.next());
    let (peer, client) = (peer.unwrap(), cluster.endpoint(2).replace("http://", ""));
    eventually("it is removed", || {
        (cluster.run(&["member", "remove", "s3", "--yes"]).code == 0).then_some(())
    });
    std::fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.run(&["member", "add", "s3", peer, &client]).ok();
    let joiner = start(&cluster);
    eventually("it votes", || {
        (cluster.run(&["member", "promote", "s3"]).code == 0).then_some(())
    });
    drop(joiner);
    let _restarted = start(&cluster);
    await_quorum_with_it(&mut cluster);
    // The other founders lose theirs, and must not found an empty cluster beside it.
    for n in 0..2 {
        cluster.kill_server(n);
        std::fs::remove_dir_all(cluster.data_dir(n)).unwrap();
    }
    (0..2).for_each(|n| cluster.start_server(n));
    let put = cluster.run(&["kv", "put", "a", "c", "--timeout", "4s"]);
    assert_ne!(put.code, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute: a leader must be slow for long"]
async fn a_leader_that_keeps_standing_still_hands_over() {
    let mut cluster = Cluster::start();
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
    let mut cluster = Cluster::start();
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
