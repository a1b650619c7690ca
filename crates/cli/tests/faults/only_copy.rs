//! No command and no agent destroys the only copy of a database's data, or commands a stranger.

use crate::support::eventually;
use crate::support::redis_set::{Set, has_redis, module};

/// Starts a node whose Redis has a key that no other has.
fn start_with_data(set: &mut Set, n: usize) {
    set.configure_redis(n, "rdbcompression no");
    set.start_redis(n);
    assert_eq!(set.redis(n, &["set", &format!("only-on-n{n}"), "1"]), "OK");
    assert_eq!(set.redis(n, &["save"]), "OK");
    set.configure_redis(n, &(module() + "rdbcompression no"));
    set.start_redis(n);
    set.start_agent(n);
    await_report(set, n, "it has data");
}

fn await_report(set: &Set, n: usize, text: &str) {
    eventually(text, || {
        let agents = set.cluster.run(&["op", "agents", "--all"]).ok();
        let mut lines = agents.lines();
        (lines.any(|line| line.contains(&format!("n{n}.db")) && line.contains(text))).then_some(())
    });
}

/// Waits until a node has copied the primary, and a listed snapshot has its own key.
fn await_saved(set: &Set, n: usize) {
    let key = format!("only-on-n{n}");
    eventually("it is replaced", || {
        (set.redis(n, &["exists", &key]) == "0").then_some(())
    });
    let mut grep = std::process::Command::new("grep");
    let found = grep
        .args(["-rqa", &key])
        .arg(set.nodes[n].home.join("tails"));
    assert!(found.status().unwrap().success(), "{key} is lost");
    eventually("it is listed", || {
        let list = set.cluster.run(&["divergence", "list"]).out;
        let is_own = |line: &str| line.contains(&format!("n{n}.db")) && line.contains("snapshot");
        list.lines().any(is_own).then_some(())
    });
}

#[test]
fn every_way_into_a_set_saves_the_data_that_it_replaces() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(5);
    start_with_data(&mut set, 1);
    for n in [0, 2] {
        set.start_redis(n);
        set.start_agent(n);
        await_report(&set, n, "no replica");
    }
    let create = ["create", "db", "--primary", "n0"];
    set.run(&create)
        .fails(1, "n0.db is empty, but n1.db has data");
    assert_eq!(set.redis(1, &["dbsize"]), "1");
    set.run(&[&create[..], &["--yes"]].concat()).ok();
    await_saved(&set, 1);

    start_with_data(&mut set, 3);
    set.run(&["add", "db", "n3"]).ok();
    await_saved(&set, 3);

    // A spare joins by itself once the set has room for it.
    start_with_data(&mut set, 4);
    let grow = [
        "shards",
        "change",
        "db",
        "--replicas",
        "5",
        "--freshest",
        "4",
    ];
    set.cluster.run(&grow).ok();
    await_saved(&set, 4);
    let list = set.cluster.run(&["divergence", "list"]).out;
    assert!(
        !list.contains("n2.db"),
        "an empty instance has nothing to save: {list}"
    );
}

#[test]
fn a_member_that_returns_with_other_data_saves_it() {
    if !has_redis() {
        return;
    }
    let files = "appendonly yes\nappendfsync always\nrdbcompression no\n";
    let mut set = Set::prepare(4);
    (0..4).for_each(|n| set.configure_redis(n, &(module() + files)));
    set.create();
    set.start_redis(3);
    set.start_agent(3);
    set.run(&["add", "db", "n3"]).ok();
    set.write(set.wait_well(), "of-the-set");
    let mut followers = (0..4).filter(|n| *n != set.wait_well());
    let [swapped, unfenced, removed] = [(); 3].map(|()| followers.next().unwrap());
    for n in [swapped, unfenced, removed] {
        set.wait_well();
        if n == removed {
            set.run(&["remove", "db", &format!("n{n}")]).ok();
            await_report(&set, n, "no replica");
        }
        set.nodes[n].agent = None;
        if n == unfenced {
            set.redis(n, &["shutdown"]);
            set.nodes[n].redis.as_mut().unwrap().wait();
        }
        set.nodes[n].redis = None;
        if n == swapped {
            std::fs::remove_dir_all(set.nodes[n].home.join("appendonlydir")).unwrap();
        }
        set.configure_redis(n, files);
        set.start_redis(n);
        eventually("it takes a key of its own", || {
            (set.redis(n, &["set", &format!("only-on-n{n}"), "1"]) == "OK").then_some(())
        });
        set.configure_redis(n, &(module() + files));
        set.start_redis(n);
        set.start_agent(n);
        if n == removed {
            await_report(&set, n, "it has data");
            set.run(&["add", "db", &format!("n{n}")]).ok();
        }
        await_saved(&set, n);
    }
}

#[test]
fn a_set_begins_only_with_the_fence_and_a_synced_file() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    set.is_strict = true;
    let durable = "appendonly yes\nappendfsync always\n";
    for (n, config) in [(0, module() + durable), (1, module()), (2, durable.into())] {
        set.configure_redis(n, &config);
        set.configure_agent(
            n,
            "",
            &format!("redis.address = '127.0.0.1:{}'", set.nodes[n].port),
        );
        set.start_redis(n);
        set.start_agent(n);
    }
    let create = ["create", "db", "--primary", "n0"];
    for (n, risk) in [(1, "a power cut loses"), (2, "without the fence")] {
        await_report(&set, n, risk);
        set.run(&create).fails(1, risk);
        if n == 1 {
            // A restart would not load this file.
            for setting in [["appendonly", "yes"], ["appendfsync", "always"]] {
                set.redis(n, &[&["config", "set"], &setting[..]].concat());
            }
            await_report(&set, n, "since its start");
        }
        set.configure_redis(n, &(module() + durable));
        set.start_redis(n);
        await_report(&set, n, "no replica");
    }
    set.run(&create).ok();
    set.wait_well();
}

#[test]
fn a_stranger_at_the_address_of_an_agents_redis_gets_no_order() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    let elsewhere = set.nodes[2].home.join("stranger");
    std::fs::create_dir(&elsewhere).unwrap();
    set.configure_redis(2, &format!("dir {elsewhere:?}"));
    set.start_redis(2);
    assert_eq!(set.redis(2, &["set", "own", "1"]), "OK");
    await_report(&set, 2, "gets no orders");
    set.write(0, "later");
    assert!(set.redis(2, &["role"]).starts_with("master"));
    assert_eq!(set.redis(2, &["keys", "*"]), "own");

    set.configure_redis(2, &module());
    set.start_redis(2);
    set.wait_well();
    assert_eq!(set.redis(2, &["get", "later"]), "1");
}
