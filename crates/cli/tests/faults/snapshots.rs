//! `quorate snapshot`: saved under load, and restored as a new cluster that ignores the old one's
//! servers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use quorate_client::kv::pb::PutRequest;
use quorate_client::{Client, ClientOptions};

use crate::support::{Cluster, eventually, quorate, run};

/// The options of server `n`, without the program and `server`.
pub(crate) fn server_options(cluster: &Cluster, n: usize) -> Vec<std::ffi::OsString> {
    let command = cluster.server_command(n);
    let all = command.get_args().map(ToOwned::to_owned);
    all.skip_while(|argument| argument != "server")
        .skip(1)
        .collect()
}

#[test]
fn a_snapshot_saved_under_load_is_restored_as_another_cluster() {
    let mut old = Cluster::start();
    old.run(&["kv", "put", "before", "1"]).ok();
    old.run(&["group", "create", "g"]).ok();
    let file = old.directory().join("saved");
    let file = file.to_str().unwrap();
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut n = 0;
            while !stop.load(Ordering::SeqCst) {
                n += 1;
                old.run(&["kv", "put", "load", &n.to_string()]);
            }
        });
        eventually("writes go on", || {
            (old.run(&["kv", "get", "load"]).code == 0).then_some(())
        });
        old.run(&["snapshot", "save", file]).ok();
        stop.store(true, Ordering::SeqCst);
    });
    let status = run(quorate().args(["snapshot", "status", file, "-o", "json"])).ok();
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert_eq!(
        (&status["epoch"], &status["groups"]),
        (&0.into(), &1.into()),
        "{status}"
    );
    let saved_revision = status["kv_revision"].as_u64().unwrap();

    // The same members at the same addresses, while one server of the old cluster still runs.
    let mut new = old.moved();
    let restore = |n: usize, epoch: &str| {
        let mut command = quorate();
        command.args(["snapshot", "restore", file, epoch, "--ttl-longest=1s"]);
        run(command.args(server_options(&new, n)))
    };
    for n in 0..3 {
        restore(n, "--epoch=1").ok();
        // An existing directory is never overwritten.
        restore(n, "--epoch=2").fails(4, "is not empty");
    }
    old.kill_server(0);
    old.kill_server(1);
    new.start_server(0);
    new.start_server(1);
    let endpoints = [new.endpoint(0), new.endpoint(1)].join(",");
    let ask = |arguments: &[&str]| run(quorate().args(["--endpoints", &endpoints]).args(arguments));
    let found = eventually("the restored servers answer", || {
        let said = ask(&["kv", "get", "before", "-o", "json"]);
        (said.code == 0).then_some(said.out)
    });
    let found: serde_json::Value = serde_json::from_str(&found).unwrap();
    assert_eq!(found["pairs"][0]["value"], "1");
    let revision = found["revision"].as_u64().unwrap();
    assert!(revision > saved_revision + (1 << 40), "{revision}");
    assert_eq!(
        ask(&["group", "list", "-o", "json"])
            .ok()
            .matches("\"name\"")
            .count(),
        1
    );
    // A server of the old cluster tries to connect, and is refused.
    eventually("the old server is refused", || {
        let log = std::fs::read_to_string(new.log_path(0)).unwrap_or_default();
        (log.contains("epoch") && log.contains("restored by disaster recovery")).then_some(())
    });
    ask(&["kv", "put", "after", "2"]).ok();
    let said = ask(&["kv", "watch", "before", "--rev", "2", "--changes", "1"]);
    assert_eq!(
        said.code, 3,
        "history before the restore is compacted: {said:?}"
    );
}

#[test]
#[ignore = "variant"]
fn a_restored_cluster_grants_no_lock_while_an_old_holder_may_believe_in_its_own() {
    let mut old = Cluster::start();
    let file = old.directory().join("saved");
    let file = file.to_str().unwrap();
    old.run(&["snapshot", "save", file]).ok();
    (0..3).for_each(|n| old.kill_server(n));
    let mut new = old.moved();
    for n in 0..3 {
        let mut command = quorate();
        command.args([
            "snapshot",
            "restore",
            "--epoch=1",
            file,
            "--ttl-longest",
            "12s",
        ]);
        run(command.args(server_options(&new, n))).ok();
    }
    let started = Instant::now();
    (0..3).for_each(|n| new.start_server(n));
    eventually("keys can be written", || {
        (new.run(&["kv", "put", "after", "1"]).code == 0).then_some(())
    });
    let status = new.run(&["status"]).ok();
    assert!(status.contains("locks get no holder"), "{status}");
    // The wait is longer than the timeout of one call.
    new.run(&["lock", "l", "--", "true"]).ok();
    assert!(started.elapsed() >= Duration::from_secs(12));
    eventually("the warning ends", || {
        (!new.run(&["status"]).ok().contains("after a restore")).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "variant"]
async fn a_lease_that_may_hold_a_lock_cannot_be_renewed_after_a_restore() {
    let kv_of = |cluster: &Cluster| {
        let client = Client::lazy(cluster.endpoints(), ClientOptions::default());
        client.unwrap().kv()
    };
    let mut old = Cluster::start();
    let kv = kv_of(&old);
    for (lease, ttl_seconds) in [(1, 10), (2, 600)] {
        kv.grant_lease(lease, ttl_seconds).await.unwrap();
        let put = PutRequest {
            key: format!("of/{lease}").into(),
            lease,
            ..PutRequest::default()
        };
        kv.put_with(put).await.unwrap();
    }
    let file = old.directory().join("saved");
    let file = file.to_str().unwrap();
    old.run(&["snapshot", "save", file]).ok();
    (0..3).for_each(|n| old.kill_server(n));
    let mut new = old.moved();
    for n in 0..3 {
        let mut command = quorate();
        command.args([
            "snapshot",
            "restore",
            "--epoch=1",
            file,
            "--ttl-longest",
            "10s",
        ]);
        let said = run(command.args(server_options(&new, n)));
        assert!(said.err.contains("The snapshot has 1 of them"), "{said:?}");
    }
    let started = Instant::now();
    (0..3).for_each(|n| new.start_server(n));
    new.wait_ready();
    let kv = kv_of(&new);
    assert_eq!(kv.keep_lease(1).await.unwrap(), None);
    assert_eq!(kv.keep_lease(2).await.unwrap(), Some(600));
    eventually("the revoked lease ends", || {
        let keys = new.run(&["kv", "get", "of/", "--prefix"]).out;
        (keys.contains("of/2") && !keys.contains("of/1")).then_some(())
    });
    assert!(started.elapsed() >= Duration::from_secs(10));
}

#[test]
fn what_one_member_has_left_founds_another_cluster_and_that_is_recorded() {
    let mut old = Cluster::start();
    old.run(&["kv", "put", "before", "1"]).ok();
    let file = old.directory().join("rescued");
    let data = old.data_dir(2).to_owned();
    let recover = [
        "recover",
        "--data-dir",
        data.to_str().unwrap(),
        "--out",
        file.to_str().unwrap(),
        "--i-accept-data-loss",
    ];
    // After a linearizable read, the server has everything that it returned.
    run(quorate().args(["--endpoints", &old.endpoint(2), "kv", "get", "before"])).ok();
    old.kill_server(2);
    old.run(&recover)
        .fails(4, "is still running; nothing was saved");
    assert!(!file.exists());
    old.kill_server(0);
    old.kill_server(1);
    let said = old.run(&recover);
    assert!(said.err.contains("never start"), "{said:?}");
    said.ok();
    // The recovered member refuses to start, but the file can be written again.
    old.start_server(2);
    assert_ne!(old.take_server(2).wait(), 0);
    let log = std::fs::read_to_string(old.log_path(2)).unwrap();
    assert!(log.contains("a new cluster was made"), "{log}");
    std::fs::remove_file(&file).unwrap();
    std::fs::remove_file(file.with_added_extension("audit.jsonl")).unwrap();
    old.run(&recover).ok();

    let mut new = old.moved();
    for n in 0..3 {
        let mut command = quorate();
        command.args(["snapshot", "restore", "--epoch=1", file.to_str().unwrap()]);
        run(command.args(server_options(&new, n))).ok();
        new.start_server(n);
    }
    let record = eventually("the new cluster answers", || {
        let said = new.run(&["kv", "get", "/quorate/recovered/", "--prefix"]);
        (said.code == 0).then_some(said.out)
    });
    assert!(record.contains("\"member\":3"), "{record}");
    assert!(new.run(&["kv", "get", "before"]).ok().contains('1'));
}

#[test]
fn what_is_no_snapshot_or_is_damaged_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    std::fs::write(&path, "no snapshot").unwrap();
    let shown = path.to_str().unwrap();
    run(quorate().args(["snapshot", "status", shown])).fails(2, "this is not a backup");
    run(quorate().args(["snapshot", "status", "/nowhere"])).fails(2, "/nowhere");
    let cluster = Cluster::single();
    let refused = cluster.run(&["snapshot", "save", shown]);
    refused.fails(4, "something other than a snapshot");
    assert_eq!(std::fs::read(&path).unwrap(), b"no snapshot");
    std::fs::remove_file(&path).unwrap();
    for _ in 0..2 {
        cluster.run(&["snapshot", "save", shown]).ok();
    }
    let mut bytes = std::fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let mut restore = quorate();
    restore.args(["snapshot", "restore", "--epoch=1", shown]);
    run(restore.args(server_options(&cluster, 0))).fails(2, "checksum");
}

#[test]
#[ignore = "variant"]
fn what_is_sent_and_is_no_snapshot_leaves_no_file() {
    let Some(etcd) = crate::support::etcd::Etcd::start() else {
        return;
    };
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("saved");
    let shown = path.to_str().unwrap();
    etcd.run(&["snapshot", "save", shown])
        .fails(1, "this is not a backup");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
    etcd.run(&["snapshot", "save", "/nowhere/saved"])
        .fails(2, "/nowhere/saved");
}

#[test]
#[ignore = "variant"]
fn snapshots_go_where_people_point_and_are_for_their_owner_only() {
    use std::os::unix::fs::{PermissionsExt, symlink};
    let cluster = Cluster::start();
    cluster.run(&["kv", "put", "a", "1"]).ok();
    let at = |name: &str| cluster.directory().join(name);
    let save = |name: &str| cluster.run(&["snapshot", "save", at(name).to_str().unwrap()]);
    let mode = |path: &std::path::Path| {
        let metadata = std::fs::metadata(path).unwrap();
        metadata.permissions().mode() & 0o777
    };
    // A symbolic link stays a link.
    std::fs::create_dir(at("elsewhere")).unwrap();
    std::fs::write(at("elsewhere/saved"), "").unwrap();
    symlink(at("elsewhere/saved"), at("link")).unwrap();
    save("link").ok();
    assert!(at("link").is_symlink());
    assert_eq!(mode(&at("elsewhere/saved")), 0o600);
    symlink(at("nowhere/saved"), at("broken")).unwrap();
    save("broken").fails(2, "broken");
    // A pipe is written to directly.
    let (kind, mode_of_pipe) = (rustix::fs::FileType::Fifo, rustix::fs::Mode::RWXU);
    rustix::fs::mknodat(rustix::fs::CWD, at("pipe"), kind, mode_of_pipe, 0).unwrap();
    let reader = {
        let pipe = at("pipe");
        std::thread::spawn(move || std::fs::read(pipe).unwrap())
    };
    save("pipe").ok();
    std::fs::write(at("piped"), reader.join().unwrap()).unwrap();
    let piped = at("piped");
    run(quorate().args(["snapshot", "status", piped.to_str().unwrap()])).ok();
    for path in [
        cluster.data_dir(0).to_owned(),
        cluster.data_dir(0).join("log"),
    ] {
        assert_eq!(mode(&path), 0o700, "{}", path.display());
    }

    // A mounted volume exists, contains files of its file system, and cannot be replaced.
    let mut new = cluster.moved();
    let volume = at("volume");
    std::fs::create_dir_all(volume.join("lost+found")).unwrap();
    std::fs::create_dir_all(volume.join(".snapshot")).unwrap();
    symlink(&volume, at("mounted")).unwrap();
    new.place(0, &at("mounted"));
    let restore = |file: &str| {
        let mut command = quorate();
        command.args([
            "snapshot",
            "restore",
            "--epoch=1",
            at(file).to_str().unwrap(),
        ]);
        run(command.args(server_options(&new, 0)))
    };
    std::fs::write(at("cut"), "no snapshot").unwrap();
    restore("cut").fails(2, "not a backup");
    restore("link").ok();
    let mut names: Vec<_> = std::fs::read_dir(&volume)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    assert_eq!(
        names,
        [
            ".snapshot",
            "identity",
            "log",
            "lost+found",
            "origin",
            "record",
            "snapshots"
        ]
    );
    assert!(at("mounted").is_symlink());
}
