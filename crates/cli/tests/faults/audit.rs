//! The audit log outlasts crashes, and any change of it is found.

use std::path::{Path, PathBuf};

use crate::support::audit::{ask, create_groups, led_by, node, recorded};
use crate::support::{Cluster, eventually};

#[test]
fn who_led_a_group_and_why_no_longer_is_told_after_the_servers_were_killed_and_started_again() {
    let mut cluster = Cluster::start();
    recorded(&cluster);
    let mut first = node(&cluster, "n1", "3s");
    led_by(&cluster, "n1");
    let mut second = node(&cluster, "n2", "30s");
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

#[test]
#[ignore = "variant"]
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
#[ignore = "variant"]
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
