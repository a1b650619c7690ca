//! `quorate audit`: what happened, told later, and every change of the record found.

use std::path::{Path, PathBuf};

use crate::harness::{Cluster, Process, Said, eventually};

/// Contends for a group until it is killed.
pub(crate) fn node(cluster: &Cluster, name: &str) -> Process {
    let mut contend = cluster.quorate(&["contend", "orders/1", "--create", "--name", name]);
    Process::spawn(contend.args(["--ttl", "1s", "--", "sleep", "60"]))
}

pub(crate) fn recorded(cluster: &Cluster) {
    // The feature level rises once all servers know each other's.
    eventually("the record is on", || {
        (cluster.run(&["audit", "on"]).code == 0).then_some(())
    });
    // The leader records the servers' keys a moment later.
    eventually("every server has a verifier", || {
        let told = cluster.run(&["audit", "status"]).ok();
        (told.matches("VERIFIER").count() == 3).then_some(())
    });
}

pub(crate) fn led_by(cluster: &Cluster, name: &str) {
    eventually("a node leads", || {
        let listed = cluster.run(&["group", "list", "orders/"]);
        (listed.code == 0 && listed.ok().contains(name)).then_some(())
    });
}

/// Asks one server.
pub(crate) fn ask(cluster: &Cluster, server: usize, arguments: &[&str]) -> Said {
    let endpoint = cluster.endpoint(server);
    cluster.run(&[arguments, &["--endpoints", &endpoint]].concat())
}

#[test]
fn who_led_a_group_and_why_no_longer_is_told_after_the_servers_were_killed_and_started_again() {
    let mut cluster = Cluster::start();
    recorded(&cluster);
    let mut first = node(&cluster, "n1");
    led_by(&cluster, "n1");
    let mut second = node(&cluster, "n2");
    eventually("both contend", || {
        let listed = cluster.run(&["node", "list"]).ok();
        (listed.contains("n1") && listed.contains("n2")).then_some(())
    });
    first.kill();
    led_by(&cluster, "n2");
    for server in 0..3 {
        cluster.kill_server(server);
    }
    for server in 0..3 {
        cluster.start_server(server);
    }
    cluster.wait_ready();

    let told = cluster
        .run(&["audit", "group", "orders/1", "--since", "1h"])
        .ok();
    let lines: Vec<&str> = told.lines().collect();
    assert!(lines[0].contains("create group \"orders/1\""), "{told}");
    assert!(
        lines[1].contains("n1 leads orders/1 under tenure 1"),
        "{told}"
    );
    assert!(lines[2].contains("n1 no longer leads orders/1"), "{told}");
    assert!(lines[2].contains("its session expired"), "{told}");
    assert!(
        lines[3].contains("n2 leads orders/1 under tenure 2"),
        "{told}"
    );
    let ended = cluster.run(&["audit", "node", "n1"]).ok();
    assert!(ended.contains("the session of n1 ended"), "{ended}");
    let elections = cluster.run(&["audit", "elections"]).ok();
    assert!(
        elections.contains("leads the servers in term"),
        "{elections}"
    );
    let later = cluster.run(&["audit", "all", "--since", "2099-01-01"]).ok();
    assert_eq!(later, "nothing was recorded about it\n");
    // Each server has made again what its files lacked.
    for server in 0..3 {
        let said = ask(&cluster, server, &["audit", "verify"]).ok();
        assert!(said.contains("items, as server"), "{said}");
    }
    second.kill();
}

#[test]
fn who_deleted_a_key_is_told_if_its_changes_are_recorded() {
    let cluster = Cluster::start();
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

/// The files with the items of a stopped server.
fn files(data_dir: &Path) -> Vec<PathBuf> {
    let folder = std::fs::read_dir(data_dir.join("record")).unwrap();
    let files = folder.map(|entry| entry.unwrap().path());
    files
        .filter(|path| path.extension().is_some_and(|it| it == "items"))
        .collect()
}

#[test]
fn a_changed_a_dropped_and_an_old_record_are_found() {
    let mut cluster = Cluster::start();
    recorded(&cluster);
    let names: Vec<String> = (0..20).map(|at| format!("jobs/{at}")).collect();
    for name in &names {
        cluster.run(&["group", "create", name]).ok();
    }
    let saved = cluster.directory().join("record.jsonl");
    let saved = saved.to_str().unwrap();
    let keys = cluster.directory().join("keys.json");
    std::fs::write(&keys, cluster.run(&["proof", "keys"]).ok()).unwrap();
    let keys = keys.to_str().unwrap();
    cluster.run(&["audit", "export", saved]).ok();
    let verify = || cluster.run(&["audit", "verify", saved, "--keys", keys]);
    assert!(verify().ok().contains("items, as server"));

    let whole = std::fs::read_to_string(saved).unwrap();
    let lines: Vec<&str> = whole.lines().collect();
    let refused = |text: String, why: &str| {
        std::fs::write(saved, text).unwrap();
        verify().fails(4, why);
    };
    let mut dropped = lines.clone();
    dropped.remove(5);
    refused(dropped.join("\n"), "the audit log was changed");
    let mut swapped = lines.clone();
    swapped.swap(5, 6);
    refused(swapped.join("\n"), "the audit log was changed");
    refused(whole.replacen("jobs/3", "jobs/4", 1), "says something else");
    refused(
        whole.replacen("quorate/", "quorate/1", 1),
        "no trusted key has signed",
    );

    // On a server's own disk: it gets what is damaged from the others.
    cluster.kill_server(1);
    let path = files(cluster.data_dir(1)).pop().unwrap();
    let mut changed = std::fs::read(&path).unwrap();
    let at = changed.len() / 2;
    changed[at] ^= 1;
    std::fs::write(&path, changed).unwrap();
    cluster.start_server(1);
    cluster.wait_ready();
    eventually("the record is whole again", || {
        (ask(&cluster, 1, &["audit", "verify"]).code == 0).then_some(())
    });
}

pub(crate) fn create_groups(cluster: &Cluster, prefix: &str, count: u32) {
    let names: Vec<String> = (0..count).map(|at| format!("{prefix}/{at}")).collect();
    for name in &names {
        cluster.run(&["group", "create", name]).ok();
    }
}

#[test]
fn a_server_that_starts_from_anothers_snapshot_gets_the_older_items_from_the_others() {
    let mut cluster = Cluster::start_with(&["--snapshot-entries", "20", "--snapshot-retain", "5"]);
    recorded(&cluster);
    create_groups(&cluster, "before", 5);
    cluster.kill_server(2);
    create_groups(&cluster, "meanwhile", 60);
    cluster.start_server(2);
    cluster.wait_ready();
    eventually("it has the whole record", || {
        (ask(&cluster, 2, &["audit", "verify"]).code == 0).then_some(())
    });
    let told = ask(&cluster, 2, &["audit", "group", "before/3"]).ok();
    assert!(told.contains("create group \"before/3\""), "{told}");

    // All that was on its disk is gone.
    cluster.kill_server(1);
    std::fs::remove_dir_all(cluster.data_dir(1).join("record")).unwrap();
    cluster.start_server(1);
    cluster.wait_ready();
    eventually("it has the whole record again", || {
        (ask(&cluster, 1, &["audit", "verify"]).code == 0).then_some(())
    });
}

#[test]
fn an_item_is_proven_without_the_others_and_a_witness_finds_a_rewritten_record() {
    let mut cluster = Cluster::start();
    recorded(&cluster);
    create_groups(&cluster, "jobs", 12);
    let file = |name: &str| cluster.directory().join(name).to_str().unwrap().to_owned();
    let (proof, keys, seen) = (file("proof.jsonl"), file("keys.json"), file("seen"));
    std::fs::write(&keys, cluster.run(&["proof", "keys"]).ok()).unwrap();
    let told = cluster
        .run(&["audit", "group", "jobs/7", "-o", "json"])
        .ok();
    let line: serde_json::Value = serde_json::from_str(&told).unwrap();
    let number = line["number"].to_string();
    cluster.run(&["audit", "prove", &number, &proof]).ok();
    let verify = || cluster.run(&["audit", "verify", &proof, "--keys", &keys]);
    assert!(
        verify()
            .ok()
            .contains(&format!("item {number} is in the audit log"))
    );
    let whole = std::fs::read_to_string(&proof).unwrap();
    assert!(
        whole.contains("jobs/7") && !whole.contains("jobs/8"),
        "{whole}"
    );
    cluster.run(&["audit", "prove", "1", &proof]).ok();
    let other = std::fs::read_to_string(&proof).unwrap();
    let (head, _) = other.split_once('\n').unwrap();
    let (_, item) = whole.split_once('\n').unwrap();
    std::fs::write(&proof, format!("{head}\n{item}")).unwrap();
    verify().fails(4, "the item is not in the one that was signed");
    cluster
        .run(&["audit", "prove", "9999", &proof])
        .fails(2, "items, so there is no proof");

    let witness =
        |cluster: &Cluster| cluster.run(&["audit", "witness", &seen, "--once", "--keys", &keys]);
    let copies: Vec<_> = (0..3)
        .map(|server| cluster.directory().join(format!("copy{server}")))
        .collect();
    assert!(
        witness(&cluster)
            .ok()
            .contains("nothing before them was changed")
    );
    for (server, copy) in copies.iter().enumerate() {
        cluster.kill_server(server);
        copy_folder(cluster.data_dir(server), copy);
        cluster.start_server(server);
        cluster.wait_ready();
    }
    create_groups(&cluster, "true", 12);
    assert!(
        witness(&cluster)
            .ok()
            .contains("nothing before them was changed")
    );
    // Old copies of all disks are put back, and another history follows.
    for (server, copy) in copies.iter().enumerate() {
        cluster.kill_server(server);
        std::fs::remove_dir_all(cluster.data_dir(server)).unwrap();
        std::fs::rename(copy, cluster.data_dir(server)).unwrap();
    }
    for server in 0..3 {
        cluster.start_server(server);
    }
    cluster.wait_ready();
    witness(&cluster).fails(1, "it was rewritten");
    create_groups(&cluster, "false", 30);
    witness(&cluster).fails(1, "it was rewritten");
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy_folder(&entry.path(), &target),
            false => drop(std::fs::copy(entry.path(), target).unwrap()),
        }
    }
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
    let cluster = Cluster::start();
    recorded(&cluster);
    let mut first = node(&cluster, "n1");
    led_by(&cluster, "n1");
    let told = cluster.run(&["why", "orders/1"]).ok();
    assert!(told.contains("RECORDED"), "{told}");
    assert!(told.contains("n1 leads orders/1 under tenure 1"), "{told}");
    let told = cluster.run(&["why", "orders/1", "-o", "json"]).ok();
    let told: serde_json::Value = serde_json::from_str(&told).unwrap();
    assert_eq!(told["recorded"].as_array().unwrap().len(), 2, "{told}");
    first.kill();
}
