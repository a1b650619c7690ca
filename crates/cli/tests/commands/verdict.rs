//! The first line of `quorate status`.

use crate::support::{Cluster, Process, eventually};

#[track_caller]
fn await_verdict(cluster: &Cluster, start: &str) {
    eventually(start, || {
        let status = cluster.run(&["status", "--timeout", "1s"]).ok();
        status.starts_with(start).then_some(())
    });
}

#[test]
fn the_verdict_follows_groups_and_servers() {
    let mut cluster = Cluster::start();
    cluster.run(&["group", "create", "idle", "g"]).ok();
    let contend = ["contend", "g", "--name", "n1", "--", "sleep", "600"];
    let _node = Process::spawn(&mut cluster.quorate(&contend));
    cluster.run(&["group", "wait", "g"]).ok();
    await_verdict(&cluster, "healthy: 3 of 3 servers answer");

    cluster
        .run(&["group", "update", "g", "--require", "zone=a"])
        .ok();
    cluster
        .run(&["group", "transfer", "g", "--force", "--no-wait"])
        .ok();
    await_verdict(&cluster, "needs attention: group g has no leader\n");
    cluster.run(&["group", "delete", "g"]).ok();

    cluster.kill_server(2);
    await_verdict(&cluster, "needs attention: server 3 (s3) does not answer\n");
    cluster.kill_server(1);
    // The very next answer must say so, although the last server may still believe that it leads.
    let status = cluster
        .run(&["status", "--timeout", "1s", "-o", "json"])
        .ok();
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status["verdict"]["state"], "unavailable", "{status}");
}
