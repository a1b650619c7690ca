//! `quorate bench` measures every case.

use serde_json::Value;

use crate::support::{Cluster, eventually, quorate, reserve_processes, run};

#[test]
fn every_case_is_measured_without_a_failure() {
    let cluster = Cluster::start();
    let cases = [
        "put@4",
        "range@4",
        "serializable@4",
        "txn@4",
        "keep-alive@4",
        "grant@4",
        "revoke@4",
        "watch@4",
        "elect@4",
        "create@4",
        "contend@4",
        "take-over@4",
        "leave@20",
        "lose-zone@4",
    ];
    let mut command = vec!["bench", "--time", "200ms", "-o", "json"];
    command.extend(cases);
    let text = cluster.run(&command).ok();
    let found: Vec<Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let names: Vec<&str> = found
        .iter()
        .filter_map(|one| one["case"].as_str())
        .collect();
    assert_eq!(names, cases);
    for outcome in found {
        assert!(outcome["operations"].as_u64() > Some(0), "{outcome}");
        let loses_a_node = outcome["case"] == "take-over@4" || outcome["case"] == "leave@20";
        assert_eq!(
            outcome["keep_alive_p99_ms"].as_f64() > Some(0.0),
            loses_a_node,
            "{outcome}"
        );
        assert_eq!(outcome["refused"], 0, "{outcome}");
        assert!(
            outcome["memory_bytes"].as_u64() > Some(1 << 20),
            "{outcome}"
        );
    }
}

#[test]
fn endpoints_need_no_scheme_and_a_wrong_one_is_named() {
    let cluster = Cluster::start();
    let bench = |endpoint: &str| {
        run(quorate().args(["--endpoints", endpoint, "bench", "--time", "100ms", "put@1"]))
    };
    let address = cluster.endpoints()[0].replace("http://", "");
    assert!(bench(&address).ok().contains("put@1"));
    let with_path = format!("{address}/v3");
    bench(&with_path).fails(1, &format!("{with_path}: expected `host:port`"));
}

#[test]
fn a_time_shorter_than_one_operation_still_gives_its_true_rate() {
    let cluster = Cluster::start();
    let text = cluster.run(&["bench", "--time", "1us", "-o", "json", "put@1"]);
    let outcome: Value = serde_json::from_str(&text.ok()).unwrap();
    let figure = |name: &str| outcome[name].as_f64().unwrap();
    let operations = figure("per_second") * figure("max_ms") / 1e3;
    assert!((0.9..1.1).contains(&operations), "{outcome}");
}

#[test]
fn growth_shows_each_size_and_draws_it() {
    reserve_processes(4);
    let directory = tempfile::tempdir().unwrap();
    let picture = directory.path().join("growth.svg");
    let picture = picture.to_str().unwrap();
    let grown = [
        "bench",
        "growth",
        "groups",
        "--divide",
        "1000",
        "--time",
        "500ms",
        "--picture",
        picture,
    ];
    let text = run(quorate().args(grown)).ok();
    let sizes = text.lines().skip(1).map(|line| {
        let mut words = line.split_whitespace();
        assert_eq!(words.next(), Some("Groups"), "{line}");
        words.next().unwrap().to_owned()
    });
    assert_eq!(sizes.collect::<Vec<_>>(), ["0", "10", "100", "1000"]);
    assert!(
        std::fs::read_to_string(picture)
            .unwrap()
            .contains("restart")
    );
}

#[test]
fn a_case_that_does_not_exist_is_refused_with_those_that_do() {
    let cluster = Cluster::start();
    let refused = cluster.run(&["bench", "write@3"]);
    refused.fails(2, "`write` is none of put, range");
    let refused = cluster.run(&["bench", "failover"]);
    refused.fails(2, "failover@3 kills servers: only `quorate bench compare`");
    let refused = cluster.run(&["bench", "fill"]);
    refused.fails(2, "only `quorate bench compare --with zookeeper`");
    let refused = cluster.run(&["bench", "compare", "--with", "zookeeper", "txn"]);
    refused.fails(2, "txn@128: with ZooKeeper, expected put, serializable,");
}

#[test]
fn writes_during_moves_are_compared_with_writes_at_rest_and_nothing_is_left() {
    let cluster = Cluster::start();
    eventually("the servers know shards", || {
        (cluster.run(&["audit", "on"]).code == 0).then_some(())
    });
    let bench = ["bench", "--time", "500ms", "-o", "json", "moves@200"];
    let outcome: Value = serde_json::from_str(&cluster.run(&bench).ok()).unwrap();
    let found = &outcome["interference"];
    assert_eq!(found["put"]["busy_p99_ms"], outcome["p99_ms"]);
    assert!(found["grant"]["ratio"].as_f64() > Some(0.0), "{outcome}");
    let left = found["moves_left"].as_u64().unwrap();
    assert!((1..200).contains(&left), "{outcome}");
    eventually("the groups are deleted and the operation is over", || {
        let groups = cluster.run(&["group", "list"]).ok();
        let operation = cluster.run(&["op", "show", "1", "-o", "json"]).ok();
        let operation: Value = serde_json::from_str(&operation).unwrap();
        (!groups.contains("quorate-bench") && operation["status"] == "undone").then_some(())
    });
}

#[test]
fn a_flood_waits_its_turn_and_is_named_by_status() {
    let cluster = Cluster::start();
    let flood = [
        "bench",
        "--time",
        "4s",
        "--size",
        "1",
        "-o",
        "json",
        "flood-txn@90",
    ];
    let flooding = cluster
        .quorate(&flood)
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    eventually("status names the flood", || {
        let status = cluster.run(&["status"]);
        let said = status.out + &status.err;
        (said.contains("bulk writes wait or are refused; ") && said.contains("at 127.0.0.1:"))
            .then_some(())
    });
    let outcome: Value =
        serde_json::from_slice(&flooding.wait_with_output().unwrap().stdout).unwrap();
    assert!(outcome["strain"]["keep_alive_p99_ms"].is_f64(), "{outcome}");
    for case in ["flood-large", "flood-small"] {
        cluster.run(&["bench", case]).fails(2, "drops the history");
    }
}
