//! `quorate audit`: what happened, told later.

use crate::support::Cluster;
use crate::support::audit::{led_by, node, recorded};

#[test]
fn who_deleted_a_key_is_told_if_its_changes_are_recorded() {
    let cluster = Cluster::single();
    recorded(&cluster);
    cluster.run(&["audit", "record-keys", "config/"]).ok();
    cluster.run(&["kv", "put", "config/a", "1"]).ok();
    cluster.run(&["kv", "put", "other/a", "1"]).ok();
    cluster.run(&["kv", "del", "config/a"]).ok();
    let told = cluster.run(&["audit", "key", "config/a"]).ok();
    let lines: Vec<&str> = told.lines().collect();
    assert!(
        lines[0].ends_with("key \"config/a\" was put  (by anonymous)"),
        "{told}"
    );
    assert!(lines[1].contains("key \"config/a\" was deleted"), "{told}");
    let at = cluster
        .run(&["audit", "key", "config/a", "--at", "0s"])
        .ok();
    assert_eq!(at, format!("{}\n", lines[1]));
    let told = cluster.run(&["audit", "key", "other/a"]).ok();
    assert_eq!(told, "nothing was recorded about it\n");
}

#[test]
fn status_tells_how_the_record_is_kept() {
    let cluster = Cluster::start();
    recorded(&cluster);
    cluster
        .run(&["audit", "keep", "5m"])
        .fails(2, "an hour at least");
    cluster.run(&["audit", "keep", "90d"]).ok();
    cluster.run(&["audit", "record-keys", "config/"]).ok();
    let told = cluster.run(&["audit", "status"]).ok();
    for part in [
        "AUDIT LOG",
        "on",
        "for 90d",
        "config/",
        "VERIFIER",
        "quorate/",
    ] {
        assert!(told.contains(part), "{part}: {told}");
    }
    cluster.run(&["audit", "keep", "forever"]).ok();
    cluster.run(&["audit", "off"]).ok();
    let told = cluster.run(&["audit", "status", "-o", "json"]).ok();
    let told: serde_json::Value = serde_json::from_str(&told).unwrap();
    assert_eq!(
        (&told["on"], &told["kept_ms"]),
        (&false.into(), &serde_json::Value::Null)
    );
}

#[test]
fn why_tells_all_that_was_recorded_about_a_group() {
    let cluster = Cluster::single();
    recorded(&cluster);
    let mut first = node(&cluster, "n1", "30s");
    led_by(&cluster, "n1");
    let told = cluster.run(&["why", "orders/1"]).ok();
    assert!(told.contains("RECORDED"), "{told}");
    assert!(told.contains("n1 leads orders/1 under tenure 1"), "{told}");
    let told = cluster.run(&["why", "orders/1", "-o", "json"]).ok();
    let told: serde_json::Value = serde_json::from_str(&told).unwrap();
    assert_eq!(told["recorded"].as_array().unwrap().len(), 2, "{told}");
    first.kill();
}
