//! A majority of the servers starts with empty disks while the last one with the data is down.

use crate::snapshots::server_options;
use crate::support::{Cluster, Said, eventually, get, quorate, run};

fn ask(cluster: &Cluster, n: usize, arguments: &[&str]) -> Said {
    run(quorate()
        .args(["--endpoints", &cluster.endpoint(n)])
        .args(arguments))
}

fn await_warning(cluster: &Cluster, n: usize, needle: &str) {
    eventually(needle, || {
        let said = ask(cluster, n, &["status", "--only-endpoints"]);
        said.out.contains(needle).then_some(())
    });
}

/// Servers 0 and 1 run with empty disks. Server 2 is down, and has one key.
fn lose_two_disks(mut cluster: Cluster) -> Cluster {
    cluster.run(&["kv", "put", "k", "v"]).ok();
    ask(&cluster, 2, &["kv", "get", "k"]).ok();
    (0..3).for_each(|n| cluster.kill_server(n));
    for n in 0..2 {
        std::fs::remove_dir_all(cluster.data_dir(n)).unwrap();
        cluster.start_server(n);
    }
    cluster
}

fn assert_survivor_alerts_and_keeps_its_key(cluster: &mut Cluster) {
    cluster.start_server(2);
    await_warning(cluster, 2, "keep this server's data");
    assert!(get(&cluster.endpoint(2), "/metrics").contains("quorate_majority_lost 1"));
    cluster.kill_server(2);
    let data_dir = cluster.data_dir(2).to_str().unwrap();
    let found = cluster.run(&["recover", "--data-dir", data_dir]).ok();
    assert!(found.contains(" 1 keys"), "{found}");
    assert!(!cluster.data_dir(2).join("removed").exists());
}

#[test]
fn servers_that_lost_their_disks_create_no_empty_cluster() {
    let mut cluster = lose_two_disks(Cluster::start());
    (0..2).for_each(|n| await_warning(&cluster, n, "(missing: 3)"));
    assert_eq!(
        ask(&cluster, 0, &["kv", "get", "k", "--timeout", "5s"]).code,
        5
    );
    assert_survivor_alerts_and_keeps_its_key(&mut cluster);
}

#[test]
#[ignore = "variant"]
fn an_empty_cluster_cannot_remove_the_survivor_of_the_real_one() {
    let mut cluster = lose_two_disks(Cluster::start_with(&["--found-with", "majority"]));
    eventually("they serve an empty cluster", || {
        (ask(&cluster, 0, &["kv", "get", "k"]).code == 3).then_some(())
    });
    ask(&cluster, 0, &["member", "remove", "s3", "--yes"]).ok();
    // Now nobody connects to the survivor, and it only hears that it was removed.
    for n in 0..2 {
        eventually("the farewell is over", || {
            let log = std::fs::read_to_string(cluster.log_path(n)).unwrap();
            log.contains("no longer connecting to a removed member")
                .then_some(())
        });
    }
    assert_survivor_alerts_and_keeps_its_key(&mut cluster);
}

#[test]
#[ignore = "variant"]
fn the_survivor_of_a_restored_cluster_alerts_too() {
    let (old, new) = (Cluster::single(), Cluster::prepare());
    let file = old.directory().join("saved");
    old.run(&["snapshot", "save", file.to_str().unwrap()]).ok();
    for n in 0..3 {
        let mut restore = quorate();
        restore
            .args(["snapshot", "restore", "--epoch=1"])
            .arg(&file);
        run(restore.args(server_options(&new, n))).ok();
    }
    let mut cluster = lose_two_disks(new.started(&[]));
    cluster.start_server(2);
    await_warning(&cluster, 2, "keep this server's data");
}
