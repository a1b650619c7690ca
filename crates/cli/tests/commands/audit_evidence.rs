//! What an auditor can rely on: files, keys that change, restores, and times.

use std::fs;
use std::time::{Duration, SystemTime};

use serde_json::Value;

use crate::support::audit::{ask, create_groups, led_by, node, recorded};
use crate::support::{Cluster, eventually, quorate, run};

fn file(cluster: &Cluster, name: &str) -> String {
    cluster.directory().join(name).to_str().unwrap().to_owned()
}

fn save_keys(cluster: &Cluster, name: &str) -> String {
    fs::write(file(cluster, name), cluster.run(&["proof", "keys"]).ok()).unwrap();
    file(cluster, name)
}

/// Rewrites each line of an export from a JSON object into an array of the same values.
fn as_arrays(items: &str) -> String {
    let array = |line: &str| {
        let it: Value = line.parse().unwrap();
        format!("[{},{},{}]\n", it["item"], it["number"], it["said"])
    };
    items.lines().map(array).collect()
}

#[test]
fn a_file_with_anything_unproven_is_refused() {
    let cluster = Cluster::single();
    recorded(&cluster);
    create_groups(&cluster, "jobs", 3);
    let (path, keys) = (file(&cluster, "file"), save_keys(&cluster, "keys"));
    for command in [
        &["export"][..],
        &["export", "--from-item", "1"],
        &["prove", "2"],
    ] {
        drop(fs::remove_file(&path));
        cluster.run(&[&["audit"], command, &[&path]].concat()).ok();
        let whole = fs::read_to_string(&path).unwrap();
        let verify = |text: &str| {
            fs::write(&path, text).unwrap();
            cluster.run(&["audit", "verify", &path, "--keys", &keys])
        };
        verify(&format!("\u{feff}{}\r\n", whole.replace('\n', "\r\n"))).ok();
        let (head, items) = whole.split_once('\n').unwrap();
        for changed in [
            format!("{head}\n{whole}"),
            format!("{head}\n{}", as_arrays(items)),
            format!("{whole}{items}"),
            format!("{head}\n"),
            whole.replacen('{', r#"{"note":"approved","#, 1),
            whole.replacen('{', r#"{"earlier":[0,[]],"#, 1),
            whole.replacen(r#"{"item""#, r#"{"by":"ada","item""#, 1),
            whole.replacen(r#"{"item""#, r#"{"said":["forged"],"item""#, 1),
            whole.replacen(r#""number":"#, r#""number":1"#, 1),
            whole.replacen(r#"\n","#, r#"\nalso signed by ada\n","#, 1),
            whole.replacen(r#""key_history":""#, r#""key_history":"AAAA"#, 1),
        ] {
            assert_eq!(verify(&changed).code, 4, "{changed}");
        }
        // Without its key history, the file must not pass for one of a forgotten key.
        let mut bare: Value = serde_json::from_str(head).unwrap();
        bare.as_object_mut().unwrap().remove("key_history");
        let note = bare["checkpoint"].as_str().unwrap().to_owned();
        let (signed, signature) = note.rsplit_once(' ').unwrap();
        for forged in ["approved\n".to_owned(), format!("AAAA{}", &signature[4..])] {
            bare["checkpoint"] = format!("{signed} {forged}").into();
            fs::write(&path, format!("{bare}\n{items}")).unwrap();
            assert_eq!(cluster.run(&["audit", "verify", &path]).code, 4, "{bare}");
        }
    }
}

#[test]
fn old_and_new_key_files_verify_after_a_member_is_removed_and_another_loses_its_key() {
    let mut cluster = Cluster::start();
    recorded(&cluster);
    let [seen, old, new] = ["seen", "old", "new"].map(|it| file(&cluster, it));
    let old_keys = save_keys(&cluster, "old-keys");
    let witness = [
        "audit",
        "witness",
        &seen,
        "--once",
        "--keys",
        &old_keys,
        "--timeout",
        "2s",
    ];
    ask(&cluster, 0, &witness).ok();
    ask(&cluster, 0, &["audit", "export", &old]).ok();
    cluster.kill_server(0);
    cluster.wait_ready();
    cluster.run(&["member", "remove", "s1", "--yes"]).ok();
    cluster.kill_server(1);
    fs::remove_file(cluster.data_dir(1).join("key")).unwrap();
    cluster.start_server(1);
    cluster.wait_ready();
    eventually("both are checked", || {
        cluster
            .run(&witness)
            .ok()
            .contains("checked 2 of 3")
            .then_some(())
    });
    ask(&cluster, 1, &["audit", "export", &new]).ok();
    let new_keys = save_keys(&cluster, "new-keys");
    let verify = |file, keys| cluster.run(&["audit", "verify", file, "--keys", keys]).ok();
    assert!(verify(&new, &old_keys).contains("as server 2 signed"));
    assert!(verify(&old, &new_keys).contains("as server 1 with a RETIRED key"));
}

#[test]
fn a_recovered_cluster_begins_with_the_checkpoint_of_the_saved_log() {
    let mut cluster = Cluster::start_with(&["--snapshot-entries", "10"]);
    recorded(&cluster);
    create_groups(&cluster, "jobs", 25);
    assert!(
        cluster
            .run(&["snapshot", "save", &file(&cluster, "saved")])
            .err
            .contains("audit export")
    );
    assert!(
        ask(&cluster, 0, &["audit", "all"])
            .ok()
            .contains("download a snapshot")
    );
    (0..3).for_each(|it| cluster.kill_server(it));
    // The items are enough.
    fs::remove_file(cluster.data_dir(0).join("record/hashes-0")).unwrap();
    let state = file(&cluster, "state");
    run(quorate()
        .args([
            "recover",
            "--i-accept-data-loss",
            "--out",
            &state,
            "--data-dir",
        ])
        .arg(cluster.data_dir(0)))
    .ok();
    let mut restored = cluster.moved();
    for server in 0..3 {
        let flags = restored.server_command(server);
        let flags = flags.get_args().skip_while(|it| *it != "--name");
        assert!(
            run(quorate()
                .args(["snapshot", "restore", "--epoch=1", &state])
                .args(flags))
            .err
            .contains("audit log are not restored")
        );
        restored.start_server(server);
    }
    restored.wait_ready();
    let told = restored.run(&["audit", "all"]).ok();
    // No item shows that the log has been on ever since.
    restored
        .run(&["audit", "node", "idle", "--at", "0s"])
        .fails(3, "does not cover");
    let (_, checkpoint) = told
        .lines()
        .next()
        .unwrap()
        .split_once("had the checkpoint ")
        .unwrap();
    let log = format!("{state}.audit.jsonl");
    assert_eq!(
        fs::read_to_string(&log)
            .unwrap()
            .matches("create_group")
            .count(),
        25
    );
    restored
        .run(&["audit", "verify", &log, "--checkpoint", checkpoint])
        .ok();
    restored
        .run(&[
            "audit",
            "verify",
            &log,
            "--checkpoint",
            &format!("1{checkpoint}"),
        ])
        .fails(4, "can prove checkpoints");
    restored.run(&["audit", "verify"]).ok();
    restored
        .run(&["audit", "export", &log])
        .fails(4, "another audit log");
    let new = format!("{log}.new");
    for _ in 0..2 {
        restored.run(&["audit", "export", &new]).ok();
    }
    restored
        .run(&["audit", "export", &new, "--from-item", "1"])
        .fails(4, "items before number 1");
    restored
        .run(&["audit", "prove", "0", &new])
        .fails(4, "has an export");
    restored
        .run(&["snapshot", "save", &new])
        .fails(4, "may be the only copy");
    fs::write(&new, "{\"keys\": []}").unwrap();
    for verb in [&["export"][..], &["prove", "0"]] {
        restored
            .run(&[&["audit"], verb, &[&new]].concat())
            .fails(4, "something other than an export");
    }
}

#[test]
fn at_names_the_leader_or_says_that_it_cannot_and_an_outage_shifts_no_date() {
    let mut cluster = Cluster::start();
    let mut holder = node(&cluster, "n1", "1s");
    led_by(&cluster, "n1");
    recorded(&cluster);
    cluster
        .run(&["group", "update", "orders/1", "--weight", "2"])
        .ok();
    let at = |cluster: &Cluster, time| {
        cluster.run(&["audit", "group", "orders/1", "--at", time, "-o", "json"])
    };
    let line: Value = serde_json::from_str(&at(&cluster, "0s").ok()).unwrap();
    assert!(
        line["node"] == "n1" && line["tenure"].is_u64() && line["token"].is_u64(),
        "{line}"
    );
    at(&cluster, "1h").fails(3, "does not cover");

    (0..3).for_each(|it| cluster.kill_server(it));
    holder.kill();
    // The outage must last longer than the start and the session's TTL.
    std::thread::sleep(Duration::from_secs(4));
    let back_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    (0..3).for_each(|it| cluster.start_server(it));
    let ended = eventually("the tenure ends", || {
        serde_json::from_str::<Value>(&at(&cluster, "0s").out)
            .ok()
            .filter(|it| it["kind"] == "tenure_ended")
    });
    assert!(ended["at_ms"].as_u64().unwrap() >= back_ms, "{ended}");
    cluster.run(&["transfer-leader"]).ok();
    assert!(
        cluster
            .run(&["audit", "elections"])
            .ok()
            .contains("move the servers' leader")
    );
    cluster.run(&["audit", "off"]).ok();
    cluster
        .run(&["audit", "elections", "--at", "0s"])
        .fails(3, "it was off");
    at(&cluster, "0s").fails(3, "it was off");
}

#[test]
fn a_key_that_changed_while_it_was_not_recorded_has_a_gap() {
    let cluster = Cluster::single();
    recorded(&cluster);
    let run = |words: &str| cluster.run(&Vec::from_iter(words.split(' ')));
    for words in [
        "audit record-keys c/",
        "kv put c/1 a",
        "audit record-keys c/",
        "audit key c/1 --at 0s",
        "audit record-keys c/ --off",
        "kv put c/1 b",
        "audit record-keys c/ --off",
        "audit record-keys c/",
    ] {
        run(words).ok();
    }
    run("audit record-keys c/1 --off").fails(4, "recorded as part of");
    assert!(run("audit key c/1").err.contains("unrecorded just after"));
    run("audit key c/1 --at 0s").fails(3, "does not cover");
}

#[test]
fn a_recorded_key_of_a_group_names_no_user_for_its_election() {
    let cluster = Cluster::single();
    recorded(&cluster);
    let run = |words: &str| cluster.run(&Vec::from_iter(words.split(' '))).ok();
    run("audit record-keys /");
    run("contend g --create --name n1 --once -- true");
    let all = run("audit all");
    assert!(all.contains("key \"/quorate/groups/"), "{all}");
    let led = all.lines().find(|it| it.contains("n1 leads g")).unwrap();
    assert!(!led.contains("(by "), "{all}");
}

#[test]
fn at_does_not_answer_nothing_if_the_answer_may_be_in_a_part_that_it_has_not_read() {
    let cluster = Cluster::single();
    recorded(&cluster);
    let run = |words: &str| cluster.run(&Vec::from_iter(words.split(' ')));
    for words in [
        "audit record-keys c/",
        "kv put c/1 a",
        "audit off",
        "audit on",
    ] {
        run(words).ok();
    }
    run("audit key c/1 --at 0s").fails(3, "does not cover");

    run("contend g --create --name n1 --once -- true").ok();
    let lines = run("audit node n1 -o json").ok();
    let first: Value = lines.lines().next().unwrap().parse().unwrap();
    assert!(run("audit node n1 --at 0s").ok().contains("led nothing"));
    run(&format!(
        "audit node n1 --at 0s --from-item {}",
        first["number"]
    ))
    .fails(3, "does not cover");
}

#[test]
fn a_name_of_several_words_is_quoted_and_its_export_verifies() {
    let cluster = Cluster::single();
    recorded(&cluster);
    let name = "n7 leads orders/1 under tenure 9 with token 99";
    let contend = [
        "contend", "g", "--create", "--once", "--name", name, "--", "true",
    ];
    cluster.run(&contend).ok();
    let log = cluster.run(&["audit", "all"]).ok();
    assert!(log.contains(&format!("  {name:?} leads g ")), "{log}");
    assert!(!log.contains(&format!(" {name}")), "{log}");
    let path = file(&cluster, "export");
    cluster.run(&["audit", "export", &path]).ok();
    // Earlier releases verify exports by this form.
    let exported = fs::read_to_string(&path).unwrap();
    assert!(exported.contains(&format!("  {name} leads g ")));
    cluster.run(&["audit", "verify", &path]).ok();
}
