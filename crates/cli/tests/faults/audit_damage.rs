//! Any file of the audit log may be damaged, deleted or replaced under a running server.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::audit::{ask, create_groups, recorded};
use crate::support::{Cluster, eventually};

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::from_iter(fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()));
    files.retain(|it| it.extension().is_none_or(|it| it != "new"));
    files.sort();
    files
}

/// `seen` has the contents of files so far, to put an old or a wrong one in place.
fn damage(random: &mut fastrand::Rng, folder: &Path, seen: &mut Vec<(PathBuf, Vec<u8>)>) {
    seen.extend(
        files(folder)
            .into_iter()
            .map(|it| (it.clone(), fs::read(it).unwrap())),
    );
    let path = random.choice(files(folder)).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    let (at, kind) = (random.usize(..bytes.len().max(1)), random.u8(..12));
    eprintln!("damage {kind} at byte {at} of {}", path.display());
    match kind {
        0 => return drop(fs::remove_dir_all(folder)),
        1 | 2 => return fs::remove_file(path).unwrap(),
        3 => bytes.truncate(at),
        4 => bytes[at..].fill(0),
        5 => bytes.insert(0, 0),
        6..9 => {
            let alike = Vec::from_iter(
                seen.iter()
                    .filter(|it| it.0.extension() == path.extension()),
            );
            bytes.clone_from(&random.choice(alike).unwrap().1);
            drop(fs::remove_file(&path));
        }
        _ => bytes
            .get_mut(at)
            .into_iter()
            .for_each(|it| *it ^= 1 << random.u8(..8)),
    }
    fs::write(path, bytes).unwrap();
}

#[test]
fn every_query_is_complete_or_fails_and_the_files_are_repaired() {
    let seed = fastrand::u64(..);
    eprintln!("seed {seed}");
    let (mut random, mut seen) = (fastrand::Rng::with_seed(seed), Vec::new());
    let mut cluster = Cluster::start_with(&["--snapshot-entries", "20"]);
    recorded(&cluster);
    create_groups(&cluster, "g0", 2);
    let export = cluster.directory().join("export.jsonl");
    for round in 1..=25 {
        eventually("the log is repaired", || {
            (ask(&cluster, 0, &["audit", "verify"]).code == 0).then_some(())
        });
        damage(&mut random, &cluster.data_dir(0).join("record"), &mut seen);
        if round % 8 == 0 {
            cluster.kill_server(0);
            cluster.start_server(0);
        }
        create_groups(&cluster, &format!("g{round}"), 2);
        let (group, all) = (format!("g{}/1", random.usize(..=round)), 2 * (round + 1));
        let mut queries = [
            (vec!["group", &group], 1),
            (vec!["all"], all),
            (vec!["user", "anonymous", "--since", "1h"], all),
            (vec!["export", export.to_str().unwrap()], all),
        ];
        random.shuffle(&mut queries);
        for (query, expected) in queries {
            let said = ask(
                &cluster,
                0,
                &[&["audit", "--timeout", "250ms"], &query[..]].concat(),
            );
            if said.code == 0 {
                let text = if query[0] == "export" {
                    fs::read_to_string(&export).unwrap()
                } else {
                    said.out
                };
                assert_eq!(
                    text.lines().filter(|it| it.contains("create")).count(),
                    expected,
                    "{query:?}: {text}"
                );
            }
        }
    }
}

#[test]
#[ignore = "variant"]
fn damage_on_all_servers_is_reported_and_later_items_stay_readable() {
    let cluster = Cluster::start();
    recorded(&cluster);
    create_groups(&cluster, "jobs", 5);
    let line = cluster
        .run(&["audit", "group", "jobs/3", "-o", "json"])
        .ok();
    let after = serde_json::from_str::<serde_json::Value>(&line).unwrap()["number"].to_string();
    (0..3).for_each(|server| drop(ask(&cluster, server, &["audit", "verify"]).ok()));
    for server in 0..3 {
        let path = files(&cluster.data_dir(server).join("record")).remove(0);
        let mut bytes = fs::read(&path).unwrap();
        let at = bytes.windows(6).position(|it| it == b"jobs/2").unwrap();
        bytes[at] ^= 1;
        fs::write(path, bytes).unwrap();
    }
    cluster
        .run(&["audit", "group", "jobs/2", "--timeout", "2s"])
        .fails(5, &format!("--from-item {after} "));
    eventually("status warns", || {
        cluster
            .run(&["status"])
            .out
            .contains("audit log is damaged")
            .then_some(())
    });
    let export = cluster.directory().join("export.jsonl");
    let export = export.to_str().unwrap();
    cluster
        .run(&["audit", "export", export, "--timeout", "2s"])
        .fails(5, "damaged");
    assert!(!Path::new(export).exists());
    cluster
        .run(&["audit", "export", export, "--from-item", &after])
        .ok();
    assert!(
        cluster
            .run(&["audit", "verify", export])
            .ok()
            .contains(&format!("WITHOUT the {after} earlier"))
    );
}

#[test]
#[ignore = "variant"]
fn a_backup_repairs_its_items_and_costs_no_later_ones() {
    let mut cluster = Cluster::start();
    recorded(&cluster);
    create_groups(&cluster, "early", 5);
    ask(&cluster, 0, &["audit", "verify"]).ok();
    let (folder, saved) = (
        cluster.data_dir(0).join("record"),
        cluster.directory().join("saved"),
    );
    fs::create_dir(&saved).unwrap();
    for path in files(&folder) {
        fs::copy(&path, saved.join(path.file_name().unwrap())).unwrap();
    }
    create_groups(&cluster, "late", 5);
    let whole = ask(&cluster, 0, &["audit", "all"]).ok();
    (0..3).for_each(|it| drop(ask(&cluster, it, &["audit", "verify"]).ok()));
    // Freeze the servers, so that none repairs its file from a copy that is not yet damaged.
    (0..3).for_each(|it| cluster.server(it).signal(rustix::process::Signal::STOP));
    for server in 0..3 {
        let path = files(&cluster.data_dir(server).join("record")).remove(0);
        let mut bytes = fs::read(&path).unwrap();
        bytes[20] ^= 1;
        fs::write(path, bytes).unwrap();
    }
    (0..3).for_each(|it| cluster.server(it).signal(rustix::process::Signal::CONT));
    assert_ne!(ask(&cluster, 0, &["audit", "verify"]).code, 0);
    fs::rename(saved, folder.with_file_name("record-backup")).unwrap();
    for server in 0..3 {
        eventually("the log is repaired", || {
            let said = ask(&cluster, server, &["audit", "all"]);
            (said.code == 0 && said.out.starts_with(&whole)).then_some(())
        });
    }
}
