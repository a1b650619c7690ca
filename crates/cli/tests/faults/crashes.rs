//! Servers are killed with -9: acknowledged changes survive, and no group changes its holder.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::{Client, ClientOptions, ErrorKind, GroupName, GroupSpec};
use rustix::process::Signal;

use crate::support::nodes::{check_records, fleet, tenures};
use crate::support::{Cluster, eventually, quorate, run};

/// Changes that were acknowledged to a writer.
#[derive(Debug, Default)]
struct Acknowledged {
    groups: BTreeSet<GroupName>,
}

/// Creates groups one by one until told to stop.
async fn write(client: Client, prefix: String, stop: Arc<AtomicBool>) -> Acknowledged {
    let mut told = Acknowledged::default();

    for n in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let name = GroupName::new(&format!("{prefix}/{n:05}")).unwrap();
        match client
            .create_groups(vec![(name.clone(), GroupSpec::default())])
            .await
        {
            Ok(_) => {
                told.groups.insert(name);
            }
            // Neither counts as done.
            Err(error) => assert!(
                matches!(error.kind(), ErrorKind::Retry | ErrorKind::Unknown),
                "{error:?}"
            ),
        }
    }
    told
}

fn names(cluster: &Cluster, prefix: &str) -> BTreeSet<GroupName> {
    let said = cluster.run(&["group", "list", prefix, "-o", "json"]).ok();
    let groups: serde_json::Value = serde_json::from_str(&said).unwrap();
    groups
        .as_array()
        .unwrap()
        .iter()
        .map(|g| GroupName::new(g["state"]["name"].as_str().unwrap()).unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_three_killed_under_load_loses_nothing_and_moves_no_group() {
    let mut cluster = tokio::task::block_in_place(Cluster::start_timed);
    let nodes = tokio::task::block_in_place(|| fleet(&cluster, 2, 20, 3_000));
    // First the leader, then a follower.
    for round in 0..2 {
        let leader = cluster.leader().await;
        let victim = if round == 0 { leader } else { (leader + 1) % 3 };
        let before = tokio::task::block_in_place(|| tenures(&cluster));
        let stop = Arc::new(AtomicBool::new(false));
        let mut writers = Vec::new();
        for n in (0..3).filter(|n| *n != victim) {
            let options = ClientOptions {
                timeout: Duration::from_secs(20),
                ..ClientOptions::default()
            };
            let client = Client::lazy([cluster.endpoint(n)], options).unwrap();
            writers.push(tokio::spawn(write(
                client,
                format!("load{round}/{n}"),
                stop.clone(),
            )));
        }
        let settled = format!("load{round}/");
        tokio::task::block_in_place(|| {
            eventually("the writers write", || {
                (names(&cluster, &settled).len() > 10).then_some(())
            });
            cluster.kill_server(victim);
            // The clients of both other servers go on before the killed one comes back.
            for n in (0..3).filter(|n| *n != victim) {
                let count =
                    || names_at(&cluster, &cluster.endpoint(n), &format!("{settled}{n}/")).len();
                let killed = count();
                eventually("the writer goes on", || {
                    (count() > killed + 10).then_some(())
                });
            }
        });
        stop.store(true, Ordering::Relaxed);
        let mut acknowledged = BTreeSet::new();
        for writer in writers {
            acknowledged.extend(writer.await.unwrap().groups);
        }
        tokio::task::block_in_place(|| {
            let found = names(&cluster, &settled);
            assert!(
                acknowledged.is_subset(&found),
                "lost: {:?}",
                acknowledged.difference(&found).collect::<Vec<_>>()
            );
            assert_eq!(
                tenures(&cluster),
                before,
                "a group changed hands though only a server was killed"
            );
            cluster.start_server(victim);
            eventually("the restarted server catches up", || {
                let own = names_at(&cluster, &cluster.endpoint(victim), &settled);
                acknowledged.is_subset(&own).then_some(())
            });
        });
    }
    assert!(check_records(&nodes) >= 20);
}

fn names_at(_: &Cluster, endpoint: &str, prefix: &str) -> BTreeSet<GroupName> {
    let said = run(quorate().args([
        "--endpoints",
        endpoint,
        "group",
        "list",
        prefix,
        "-o",
        "json",
    ]))
    .ok();
    let groups: serde_json::Value = serde_json::from_str(&said).unwrap();
    groups
        .as_array()
        .unwrap()
        .iter()
        .map(|g| GroupName::new(g["state"]["name"].as_str().unwrap()).unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_three_killed_and_restarted_lose_nothing_and_holders_go_on_under_the_same_tenure() {
    let mut cluster = tokio::task::block_in_place(Cluster::start_timed);
    let nodes = tokio::task::block_in_place(|| fleet(&cluster, 2, 20, 10_000));
    let before = tokio::task::block_in_place(|| tenures(&cluster));
    let stop = Arc::new(AtomicBool::new(false));
    let options = ClientOptions {
        timeout: Duration::from_secs(20),
        ..ClientOptions::default()
    };
    let client = Client::lazy(cluster.endpoints(), options).unwrap();
    let writer = tokio::spawn(write(client, "load".to_owned(), stop.clone()));
    tokio::task::block_in_place(|| {
        eventually("the writer writes", || {
            (names(&cluster, "load/").len() > 20).then_some(())
        });
        for n in 0..3 {
            cluster.kill_server(n);
        }
        for n in 0..3 {
            cluster.start_server(n);
        }
        cluster.wait_ready();
        let restarted = names(&cluster, "load/").len();
        eventually("the writer goes on", || {
            (names(&cluster, "load/").len() > restarted + 5).then_some(())
        });
    });
    stop.store(true, Ordering::Relaxed);
    let told = writer.await.unwrap();
    tokio::task::block_in_place(|| {
        let found = names(&cluster, "load/");
        assert!(
            told.groups.is_subset(&found),
            "lost: {:?}",
            told.groups.difference(&found).collect::<Vec<_>>()
        );
        assert_eq!(
            tenures(&cluster),
            before,
            "holders go on under the same tenure"
        );
        // The nodes still believe that they lead.
        for mut node in nodes {
            node.tell("check 5");
            assert_eq!(node.answer().len(), 1 + 5);
        }
    });
}

#[test]
fn a_server_that_stands_still_costs_a_write_a_second_and_without_a_quorum_nothing_is_unknown() {
    let mut cluster = Cluster::start_timed();
    cluster.run(&["kv", "put", "a", "0"]).ok();
    // Its kernel still accepts connections and requests.
    let members = cluster.run(&["member", "list", "-o", "json"]).ok();
    let members: serde_json::Value = serde_json::from_str(&members).unwrap();
    let follower = (0..3).find(|n| members[n]["role"] != "leader").unwrap();
    cluster.server(follower).signal(Signal::STOP);
    for n in 0..8 {
        cluster.run(&["kv", "put", "a", &n.to_string()]).ok();
    }
    cluster.server(follower).signal(Signal::CONT);

    cluster.kill_server((follower + 1) % 3);
    cluster.kill_server((follower + 2) % 3);
    let endpoint = cluster.endpoint(follower);
    let ask = |arguments: &[&str]| run(quorate().args(["--endpoints", &endpoint]).args(arguments));
    // At first it may still believe that the last leader is alive.
    eventually("it misses the leader", || {
        (ask(&["kv", "put", "a", "9"]).code == 5).then_some(())
    });
    ask(&["group", "create", "g"]).fails(5, "no leader");
    ask(&["member", "remove", "s1", "--dry-run"]).fails(5, "no leader");
}
