//! `quorate shards` and the store that hosts them.

use serde_json::Value;

use crate::support::{Cluster, Process, eventually};

/// Nodes of the example store, which host the set `store`.
struct Store {
    cluster: Cluster,
    nodes: Vec<Process>,
}

impl Store {
    /// The first letter of a node's name is its zone.
    fn start(names: &[&str]) -> Self {
        let cluster = Cluster::single();
        let create = "shards create store --count 4 --replicas 2 --spread zone --freshest 1";
        let create: Vec<_> = create.split(' ').collect();
        eventually("the servers know shards", || {
            (cluster.run(&create).code == 0).then_some(())
        });
        let nodes = names.iter().map(|name| spawn(&cluster, name)).collect();
        let store = Self { cluster, nodes };
        store.until("all shards are hosted and led", |shards| {
            shards.len() == 4 && shards.iter().all(|it| it["replicas"][1].is_object())
        });
        store
    }

    fn shards(&self, words: &str) -> crate::support::Said {
        let words: Vec<_> = ["shards"].into_iter().chain(words.split(' ')).collect();
        self.cluster.run(&words)
    }

    /// Waits until no shard waits for anything, and something else holds.
    fn until(&self, what: &str, is_so: impl Fn(&[Value]) -> bool) {
        eventually(what, || {
            let list = self.shards("list store -o json");
            let shards: Vec<Value> = serde_json::from_str(&list.out).unwrap_or_default();
            let is_settled = shards.iter().all(|it| it["waits_for"].is_null());
            (is_settled && is_so(&shards)).then_some(())
        });
    }
}

fn spawn(cluster: &Cluster, name: &str) -> Process {
    let data = cluster.directory().join(name);
    let data = data.to_str().unwrap();
    Process::spawn(&mut cluster.quorate(&["__demo-store", name, &name[..1], data]))
}

fn is_on(shard: &Value, node: &str) -> bool {
    let mut replicas = shard["replicas"].as_array().unwrap().iter();
    replicas.any(|replica| replica["node"] == node)
}

#[test]
fn shards_are_moved_drained_split_and_merged() {
    let store = Store::start(&["a1", "b1", "b2"]);
    let preview = store.shards("drain b1 --dry-run").ok();
    assert_eq!(preview.lines().count(), 1 + 2, "{preview}");
    assert!(
        preview.lines().skip(1).all(|line| line.ends_with("b2")),
        "{preview}"
    );
    store.shards("drain b1").ok();
    store.until("b1 hosts nothing", |shards| {
        !shards.iter().any(|shard| is_on(shard, "b1"))
    });
    store.shards("undrain b1").ok();
    store.until("b1 has its share", |shards| {
        shards.iter().filter(|shard| is_on(shard, "b1")).count() == 2
    });
    store.shards("split store/0001").ok();
    store.until("there are five", |shards| shards.len() == 5);
    store.shards("merge store/0001").ok();
    store.until("there are four", |shards| shards.len() == 4);
    let shown = store.shards("show store/0001").ok();
    assert!(shown.contains("slots      16384-32767"), "{shown}");
    assert!(shown.contains("a1"), "{shown}");
    store.shards("delete store --yes").ok();
    assert!(!store.shards("list").ok().contains("store"));
}

#[test]
fn what_cannot_be_done_with_a_shard_is_said() {
    let mut store = Store::start(&["a1", "b1"]);
    let refused = |words: &str, code, why: &str| store.shards(words).fails(code, why);
    refused("move store/0001 a1 b1", 4, "node \"b1\" hosts it already");
    refused(
        "move store/0001 a1 c1",
        4,
        "node \"c1\" hosts no shards of its set",
    );
    refused("drain c1", 3, "c1");
    refused("merge store/0003", 4, "store/0003");
    refused("show store/0009", 3, "there is no shard `store/0009`");
    refused("rebalance other", 3, "there are no shards \"other\"");
    refused("create store --count 4", 4, "already exists");
    store
        .shards("create fresh --count 1 --replicas 3 --freshest 2")
        .ok();
    refused("change fresh --replicas 2", 2, "gives W = 0");
    store.shards("change fresh --replicas 2 --freshest 1").ok();
    refused("create other --count 0", 2, "allowed: 1 to 10000");
    let group = store.cluster.run(&["group", "delete", "store/0001"]);
    group.fails(4, "store/0001");
    store.nodes[1].kill();
    eventually("a shard says what it waits for", || {
        let shown = store.shards("show store/0001").out;
        shown.contains("node \"b1\" is away").then_some(())
    });
}

#[test]
fn shards_that_lost_all_copies_wait_until_an_operator_accepts_it() {
    let mut store = Store::start(&["a1", "b1"]);
    let accept = |store: &Store, words: &[&str]| {
        store
            .cluster
            .run(&[&["accept-loss", "store"], words].concat())
    };
    accept(&store, &["--yes"]).fails(4, "is blocked");
    store.nodes.iter_mut().for_each(Process::kill);
    for name in ["a1", "b1"] {
        std::fs::remove_dir_all(store.cluster.directory().join(name)).unwrap();
        store.nodes.push(spawn(&store.cluster, name));
    }
    eventually("all shards say why they are blocked", || {
        let shown = accept(&store, &[]).ok();
        (shown.matches("a wiped or restarted copy on").count() == 4 && !shown.contains("no answer"))
            .then_some(())
    });
    let preview = accept(&store, &["--yes", "--dry-run"]).ok();
    assert!(preview.contains("would be lost"), "{preview}");
    let why = store.cluster.run(&["why", "store/0001"]).ok();
    assert!(why.contains("quorate accept-loss store/0001"), "{why}");
    let status = store.cluster.run(&["status"]).out;
    assert!(status.contains("4 shards are without a leader"), "{status}");
    eventually("the loss is accepted for all", || {
        accept(&store, &["--yes"]);
        accept(&store, &[])
            .ok()
            .contains("no group is blocked")
            .then_some(())
    });
    store.until("all shards are led again", |shards| shards.len() == 4);
}

#[test]
fn nodes_that_are_pointed_at_another_cluster_delete_nothing() {
    let mut old = Store::start(&["a1", "b1"]);
    old.nodes.iter_mut().for_each(Process::kill);
    let files = |directory: &std::path::Path| {
        let files = std::fs::read_dir(directory)
            .unwrap()
            .map(|it| it.unwrap().path());
        let logs = files.filter(|it| it.extension().is_some_and(|it| it == "log"));
        // The node may delete a log between the listing and the read.
        logs.filter_map(|path| Some((std::fs::read(&path).ok()?, path)))
            .collect::<Vec<_>>()
    };
    let disk = old.cluster.directory().join("a1");
    let before = files(&disk);
    assert_eq!(before.len(), 4);
    let mut new = Store::start(&["a2", "b1"]);
    let words = ["__demo-store", "a1", "a", disk.to_str().unwrap()];
    new.nodes
        .push(Process::spawn(&mut new.cluster.quorate(&words)));
    new.until("a1 has its share", |shards| {
        shards.iter().filter(|it| is_on(it, "a1")).count() == 2
    });
    new.shards("delete store --yes").ok();
    eventually("only the other cluster's logs are left", || {
        (files(&disk).len() == 4).then_some(())
    });
    assert!(before.iter().all(|file| files(&disk).contains(file)));
}

#[test]
fn set_with_fixed_slots_is_split_only_after_a_change() {
    let store = Store::start(&["a1", "b1"]);
    let is_whole = |count| move |shards: &[Value]| shards.len() == count;
    store.shards("change store --fixed-slots --yes").ok();
    store.until("the change is placed", is_whole(4));
    for order in ["split store/0000 --yes", "merge store/0000 --yes"] {
        let refused = store.shards(order);
        assert!(
            refused.err.contains("--fixed-slots=false"),
            "{}",
            refused.err
        );
    }
    store.shards("change store --fixed-slots=false --yes").ok();
    store.until("the change is placed", is_whole(4));
    store.shards("split store/0000 --yes").ok();
    store.until("it is split", is_whole(5));
}

#[test]
fn options_of_a_set_outlast_updates_of_its_shard_and_the_rise_to_level_5() {
    let mut cluster = Cluster::of(1);
    cluster.environment = vec![("QUORATE_FEATURE_LEVEL_MAX", "4".into())];
    let mut cluster = cluster.started(&[]);
    let run = |cluster: &Cluster, line: &str| cluster.run(&Vec::from_iter(line.split(' '))).ok();
    let json = |cluster: &Cluster, line: &str| -> Value {
        serde_json::from_str(&run(cluster, &format!("{line} -o json"))).unwrap()
    };
    let shard = |cluster: &Cluster| json(cluster, "group show db/0000")["group"].clone();
    run(&cluster, "shards create db --count 1");
    run(&cluster, "redis recovery db automatic");
    run(&cluster, "audit on");
    for (level, zone) in [(4, "a"), (5, "b")] {
        eventually("the level is in force", || {
            (json(&cluster, "status")["feature_level"]["in_force"] == level).then_some(())
        });
        run(&cluster, "redis pause db");
        run(
            &cluster,
            &format!("group update db/0000 --prefer zone={zone}"),
        );
        let paused = shard(&cluster);
        assert_eq!(
            paused["spec"]["prefer"],
            serde_json::json!([["zone", zone]])
        );
        assert_eq!(paused["options"]["is_paused"], true, "level {level}");
        run(&cluster, "redis resume db");
        let options = &shard(&cluster)["options"];
        assert_eq!([&options["is_paused"], &options["recovers"]], [false, true]);
        run(
            &cluster,
            "group update db/0000 --prefer quorate/paused=true",
        );
        let options = &shard(&cluster)["options"];
        assert_eq!([&options["is_paused"], &options["recovers"]], [true, true]);
        run(&cluster, "redis resume db");
        if level == 4 {
            cluster.kill_server(0);
            cluster.environment.clear();
            cluster.start_server(0);
            cluster.wait_ready();
        }
    }
    eventually("the shard's history has the pause", || {
        let history = run(&cluster, "audit group db/0000");
        history.contains("change the options of set").then_some(())
    });
}
