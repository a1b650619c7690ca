//! Answers on a link that clients and peers share.

use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::kv::{KeyRange, Read};
use quorate_client::{Client, ClientOptions};
use rustix::process::Signal;

use crate::harness::{Cluster, run};

const INSIDE: &str = "TEST_HAS_NARROW_LINK";
const VALUE_BYTES: usize = 200_000;

/// Runs a test again, in a network namespace whose loopback is slow and has a deep queue.
fn rerun_on_narrow_link(test: &str) {
    let script = "ip link set lo mtu 1500 up && \
                  ip route replace local 127.0.0.1 dev lo table local congctl reno && \
                  tc qdisc add dev lo root tbf rate 40mbit burst 32k latency 5s && exec \"$@\"";
    let narrow = || {
        let mut command = Command::new("unshare");
        command.args(["-n", "sh", "-c", script, "sh"]);
        command
    };
    if !narrow().arg("true").status().is_ok_and(|it| it.success()) {
        return eprintln!("SKIPPED: cannot shape the traffic of a network namespace");
    }
    let own = std::env::current_exe().unwrap();
    let said = run(narrow().arg(own).arg(test).env(INSIDE, "1"));
    assert!(said.out.contains("ok. 1 passed"), "{}", said.out);
}

/// The bytes in the link's queue.
fn backlog() -> u64 {
    let said = run(Command::new("tc").args(["-s", "-j", "qdisc", "show", "dev", "lo"])).ok();
    let queues: serde_json::Value = serde_json::from_str(&said).unwrap();
    queues[0]["backlog"].as_u64().unwrap()
}

fn value() -> Vec<u8> {
    (0..VALUE_BYTES).map(|it| (it % 251) as u8).collect()
}

fn patient_client(endpoint: String) -> Client {
    let options = ClientOptions {
        timeout: Duration::from_mins(1),
        ..ClientOptions::default()
    };
    Client::lazy([endpoint], options).unwrap()
}

#[tokio::test]
async fn a_flood_of_reads_keeps_the_queue_of_its_link_short() {
    if std::env::var_os(INSIDE).is_none() {
        return rerun_on_narrow_link("a_flood_of_reads_keeps_the_queue_of_its_link_short");
    }
    let (cluster, value) = (Cluster::start(), value());
    cluster.client().kv().put("k", value.clone()).await.unwrap();
    let read = async |_| {
        let (kv, mut backlogs) = (patient_client(cluster.endpoint(0)).kv(), Vec::new());
        for _ in 0..5 {
            assert!(kv.get("k").await.unwrap().unwrap().value == value);
            backlogs.push(backlog());
        }
        backlogs
    };
    let mut backlogs = join_all((0..40).map(read)).await.concat();
    backlogs.sort_unstable();
    // Without pacing it holds most of the 8 MB that are asked for at once.
    assert!(backlogs[backlogs.len() / 2] < 1 << 20, "{backlogs:?}");
}

#[tokio::test]
async fn a_server_whose_peers_are_frozen_still_sends_long_answers() {
    let mut cluster = Cluster::start();
    let kv = patient_client(cluster.endpoint(0)).kv();
    kv.put("k", value()).await.unwrap();
    kv.get("k").await.unwrap();
    (1..3).for_each(|it| cluster.server(it).signal(Signal::STOP));
    for _ in 0..20 {
        let read = Read::of(KeyRange::key("k")).serializable();
        assert!(kv.range(read).await.unwrap().kvs[0].value == value());
    }
}
