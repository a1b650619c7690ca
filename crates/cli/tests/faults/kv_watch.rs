//! Watches of the key space while the leader is killed with -9. A watch that continues at another
//! server from its next revision has no gap.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::kv::pb::EventType;
use quorate_client::kv::{KeyRange, KvWatchEvent, Read, WatchOptions};
use quorate_client::{Client, ClientOptions, ErrorKind};
use tokio::sync::watch;

use crate::support::{Cluster, Process, eventually};

/// The changes that a watcher received: value by revision.
type Told = BTreeMap<u64, String>;

fn client(endpoints: impl IntoIterator<Item = String>) -> Client {
    let options = ClientOptions {
        timeout: Duration::from_secs(20),
        ..ClientOptions::default()
    };
    Client::lazy(endpoints, options).expect("the endpoints are well-formed")
}

/// Follows the keys at one server. When told of another, continues there from the next revision.
/// Ends at the value `end`.
async fn follow(mut endpoint: watch::Receiver<String>) -> (Told, usize) {
    let mut told = Told::new();
    let (mut next, mut watches) = (2, 0);
    loop {
        let at = endpoint.borrow_and_update().clone();
        let options = WatchOptions {
            start_revision: next,
            ..WatchOptions::of(KeyRange::prefix("key/"))
        };
        let moved = async |endpoint: &mut watch::Receiver<String>| {
            endpoint.changed().await.expect("the test holds the sender");
        };
        let kv = client([at]).kv();
        let mut watching = tokio::select! {
            watching = kv.watch(options) => watching.expect("the server serves it"),
            () = moved(&mut endpoint) => continue,
        };
        watches += 1;
        loop {
            let event = tokio::select! {
                event = watching.next() => event,
                () = moved(&mut endpoint) => break,
            };
            let event = event
                .expect("a watch goes on")
                .expect("nothing is compacted");
            let KvWatchEvent::Changes {
                next_revision,
                events,
            } = event
            else {
                continue;
            };
            for event in events {
                assert_eq!(event.r#type(), EventType::Put);
                let kv = event.kv.expect("a put has its key");
                let revision = u64::try_from(kv.mod_revision).expect("revisions are positive");
                let value = String::from_utf8(kv.value.to_vec()).expect("values are text");
                let is_end = value == "end";
                assert!(revision >= next, "{revision} was told again");
                assert!(told.insert(revision, value).is_none());
                if is_end {
                    return (told, watches);
                }
            }
            next = next_revision;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_go_on_without_a_gap_when_the_leader_is_killed() {
    let mut cluster = tokio::task::block_in_place(Cluster::start);
    let leader = cluster.leader().await;
    let (moves, watchers): (Vec<_>, Vec<_>) = (0..3)
        .map(|n| {
            let (sender, receiver) = watch::channel(cluster.endpoint(n));
            (sender, tokio::spawn(follow(receiver)))
        })
        .unzip();
    let stop = Arc::new(AtomicBool::new(false));
    let writer = {
        // All servers, beginning with the one that is killed.
        let endpoints = (leader..leader + 3).map(|n| cluster.endpoint(n % 3));
        let kv = client(endpoints).kv();
        let stop = Arc::clone(&stop);
        tokio::spawn(async move {
            let mut acknowledged = Told::new();
            for n in 0_u64.. {
                let last = stop.load(Ordering::Relaxed);
                let value = if last {
                    "end".to_owned()
                } else {
                    n.to_string()
                };
                match kv.put(format!("key/{}", n % 7), value.clone()).await {
                    Ok(revision) => {
                        acknowledged.insert(revision, value);
                        if last {
                            break;
                        }
                    }
                    // Neither counts as done, but either may have been applied.
                    Err(error) => assert!(
                        matches!(error.kind(), ErrorKind::Retry | ErrorKind::Unknown),
                        "{error:?}"
                    ),
                }
            }
            acknowledged
        })
    };
    let survivor_kv = client([cluster.endpoint((leader + 2) % 3)]).kv();
    let revision = async || {
        let read = Read::of(KeyRange::prefix("key/")).serializable();
        let header = survivor_kv
            .range(read)
            .await
            .ok()
            .and_then(|read| read.header);
        header.map_or(0, |header| header.revision)
    };
    let survivor = (leader + 2) % 3;
    while revision().await < 50 {
        assert!(!writer.is_finished(), "the writer gave up");
        tokio::task::yield_now().await;
    }
    let at_kill = revision().await;
    tokio::task::block_in_place(|| cluster.kill_server(leader));
    moves[leader].send_replace(cluster.endpoint(survivor));
    while revision().await < at_kill + 50 {
        assert!(!writer.is_finished(), "the writer gave up");
        tokio::task::yield_now().await;
    }
    stop.store(true, Ordering::Relaxed);
    let acknowledged = writer.await.expect("the writer finishes");
    let last = *acknowledged.keys().last().expect("something was written");
    let mut whole = Told::new();
    for (n, watcher) in watchers.into_iter().enumerate() {
        let (told, watches) = watcher.await.expect("the watcher finishes");
        assert!(told.keys().copied().eq(2..=last), "watcher {n} has a gap");
        assert_eq!(watches, if n == leader { 2 } else { 1 });
        for (revision, value) in &acknowledged {
            assert_eq!(told.get(revision), Some(value), "watcher {n}");
        }
        whole = told;
    }
    tokio::task::block_in_place(|| {
        cluster.start_server(leader);
        eventually("the killed server is back", || {
            (cluster.run(&["kv", "get", "key/0", "--timeout", "5s"]).code == 0).then_some(())
        });
    });
    // The killed server has exactly the acknowledged writes, at their revisions.
    let (_alone, endpoint) = watch::channel(cluster.endpoint(leader));
    let (told, _) = follow(endpoint).await;
    assert!(told == whole, "the restarted server tells another history");
    let read = Read::of(KeyRange::prefix("key/"));
    let found = client([cluster.endpoint(leader)]).kv().range(read).await;
    for kv in found.expect("the server serves it").kvs {
        let revision = kv.mod_revision.unsigned_abs();
        assert_eq!(whole.get(&revision).map(String::as_bytes), Some(&*kv.value));
    }
}

#[test]
#[ignore = "variant"]
fn a_watch_goes_on_without_a_gap_when_its_server_is_killed() {
    let mut cluster = Cluster::start();
    let out = cluster.directory().join("watched");
    let file = std::fs::File::create(&out).unwrap();
    let watch = [
        "kv",
        "watch",
        "n/",
        "--prefix",
        "-o",
        "json",
        "--changes",
        "40",
    ];
    let mut watching = Process::spawn(cluster.quorate(&watch).stdout(file));
    let lines = || std::fs::read_to_string(&out).unwrap_or_default();
    eventually("it watches", || {
        lines().contains("watching_from").then_some(())
    });
    for n in 0..40 {
        let arguments = ["kv", "put", &format!("n/{n:02}"), "x"];
        let arguments: Vec<&str> = arguments.iter().map(|a| &**a).collect();
        // Retry: the outcome is unknown if the server was killed meanwhile.
        eventually("it is put", || {
            (cluster.run(&arguments).code == 0).then_some(())
        });
        if n % 15 == 7 {
            let killed = n / 15;
            cluster.kill_server(killed);
            cluster.start_server(killed);
        }
    }
    assert_eq!(watching.wait(), 0);
    let text = lines();
    let changes = text.lines().skip(1).map(|line| {
        let change: serde_json::Value = serde_json::from_str(line).unwrap();
        (
            change["revision"].as_u64().unwrap(),
            change["key"].as_str().unwrap().to_owned(),
        )
    });
    let changes: Vec<(u64, String)> = changes.collect();
    // In order, without gaps or repetitions.
    assert!(
        changes.windows(2).all(|pair| pair[0].0 < pair[1].0),
        "{changes:?}"
    );
    let mut keys: Vec<String> = changes.into_iter().map(|(_, key)| key).collect();
    keys.dedup();
    let expected: Vec<String> = (0..keys.len()).map(|n| format!("n/{n:02}")).collect();
    assert_eq!(keys, expected);
}
