//! The tree moves as a whole: imports, exports, recoveries and restores.

use std::time::Duration;

use quorate_kit::free_ports;
use quorate_zookeeper::tree::Create;
use quorate_zookeeper::wire::{Code, Hello, Request};
use quorate_zookeeper::{Client, ClientError};

use super::{Servers, create, data_of, delete, log_in, ok, protected};
use crate::support::access::{commands_by_users, fed};
use crate::support::audit::recorded;
use crate::support::{Cluster, Said, quorate, run};

fn restore(file: &str, into: &Cluster, flags: &[&str]) -> Said {
    let server = into.server_command(0);
    let words = Vec::from_iter(server.get_args().skip(1).map(|word| word.to_str().unwrap()));
    let kept = [
        "--name",
        "--data-dir",
        "--initial-cluster",
        "--cluster-token",
    ];
    let options = words.windows(2).filter(|pair| kept.contains(&pair[0]));
    let mut command = quorate();
    run(command
        .args(["snapshot", "restore", file, "--epoch=1"])
        .args(flags)
        .args(options.flatten()))
}

#[test]
#[ignore = "variant"]
fn an_import_is_refused_if_it_would_need_approvals() {
    let (source, target) = (Servers::start(1, &[]), Servers::start(1, &[]));
    let cluster = &target.cluster;
    for user in ["ada", "bob"] {
        fed(&mut cluster.quorate(&["access", "add-user", user]), "pw").ok();
        cluster.run(&["access", "grant", user, "admin"]).ok();
    }
    cluster.run(&["access", "enable"]).ok();
    let as_user = commands_by_users(cluster);
    as_user(
        "ada",
        &["access", "require", "change-access", "--approvals", "1"],
    )
    .ok();
    let from = source.ports[0].address();
    as_user("ada", &["import", "zookeeper", "--from", &from]).fails(2, "cannot wait for approvals");
}

#[test]
fn an_import_waits_for_the_applications_and_keeps_versions_counters_and_acls() {
    let (source, target) = (
        Servers::start(1, &[]),
        Servers::start(1, &["--zookeeper-user=app"]),
    );
    let mut app = source.open(0);
    let item = create("/queue/é ", &[b'x'; 2_000], Create::SEQUENTIAL);
    ok(&mut app, &log_in());
    ok(&mut app, &protected("/queue"));
    (0..300).for_each(|_| drop(ok(&mut app, &item)));
    ok(&mut app, &delete("/queue/é 0000000299"));
    ok(&mut app, &create("/live", b"", Create::EPHEMERAL));

    let (from, logins) = (
        source.ports[0].address(),
        target.cluster.directory().join("logins"),
    );
    std::fs::write(&logins, "\u{feff}app:pw\r\n\r\n").unwrap();
    let import = |flags: &[&str]| {
        let mut command = target
            .cluster
            .quorate(&["import", "zookeeper", "--from", &from]);
        run(command.arg("--from-logins").arg(&logins).args(flags))
    };
    let anonymous = target
        .cluster
        .run(&["import", "zookeeper", "--from", &from]);
    anonymous.fails(2, r#"does not show the data of znode "/queue""#);
    assert!(
        import(&["--dry-run"])
            .ok()
            .contains("301 znodes can be copied")
    );
    let small = Servers::start(1, &["--quota-backend-bytes=100000"]);
    let mut dry_run = small
        .cluster
        .quorate(&["import", "zookeeper", "--dry-run", "--from", &from]);
    run(dry_run.arg("--from-logins").arg(&logins)).fails(2, "the quota leaves");
    import(&[]).fails(4, r#"ephemeral znodes, such as "/live""#);
    ok(&mut app, &delete("/live"));
    import(&[]).fails(4, "more open than its source");
    let admin = ["access", "add-user", "ada"];
    fed(&mut target.cluster.quorate(&admin), "pw").ok();
    for words in ["grant ada admin", "grant app node zookeeper/", "enable"] {
        (target.cluster)
            .run(&[&["access"], &*Vec::from_iter(words.split(' '))].concat())
            .ok();
    }
    let import = |flags: &[&str]| {
        let mut command = (target.cluster).quorate(&["import", "zookeeper", "--from", &from]);
        command.envs([("QUORATE_USER", "ada"), ("QUORATE_PASSWORD", "pw")]);
        run(command.arg("--from-logins").arg(&logins).args(flags))
    };
    assert!(import(&[]).ok().contains("verified 301 znodes"));
    import(&[]).fails(4, "already has znodes");
    ok(&mut app, &create("/later", b"", Create::PERSISTENT));
    import(&["--replace"]).ok();

    let hello = Hello {
        zxid_seen: app.resumption().zxid_seen,
        ..Hello::new(40_000)
    };
    let mut moved = target.connect(0, &hello);
    assert_eq!(data_of(&mut moved, "/queue"), Err(Code::NO_AUTH));
    ok(&mut moved, &log_in());
    assert_eq!(data_of(&mut moved, "/queue"), data_of(&mut app, "/queue"));
    assert_eq!(ok(&mut moved, &item), ok(&mut app, &item));
    import(&["--replace"]).fails(4, "clients use Quorate: session");
    let dry_run = import(&["--replace", "--dry-run"]);
    assert!(
        dry_run.code == 0 && dry_run.err.contains("must stop before"),
        "{dry_run:?}"
    );
    let out = target.cluster.directory().join("out").display().to_string();
    let export = commands_by_users(&target.cluster)("ada", &["export", "zookeeper", "--out", &out]);
    export.fails(4, "clients use Quorate: session");
}

#[test]
#[ignore = "variant"]
fn an_import_from_the_clusters_own_port_is_refused_before_it_writes() {
    let servers = Servers::start(1, &[]);
    let from = servers.ports[0].address();
    for flags in [&[][..], &["--dry-run"], &["--replace"]] {
        let words = [&["import", "zookeeper", "--from", &from], flags].concat();
        (servers.cluster.run(&words)).fails(2, "port of this Quorate cluster");
        ok(&mut servers.open(0), &create("/n", b"", Create::SEQUENTIAL));
    }
}

#[test]
#[ignore = "variant"]
fn the_audit_log_does_not_answer_for_a_znode_across_an_import() {
    let (source, target) = (Servers::start(1, &[]), Servers::start(1, &[]));
    let cluster = &target.cluster;
    recorded(cluster);
    cluster.run(&["audit", "record-keys", "zookeeper:/"]).ok();
    for (servers, path) in [(&source, "/new"), (&target, "/gone")] {
        let mut session = servers.open(0);
        ok(&mut session, &create(path, b"", Create::PERSISTENT));
        ok(&mut session, &Request::Close);
    }
    let last_change = || cluster.run(&["audit", "key", "zookeeper:/gone", "--at", "0s"]);
    assert!(last_change().ok().contains("create znode"));
    let from = source.ports[0].address();
    (cluster.run(&["import", "zookeeper", "--replace", "--from", &from])).ok();
    last_change().fails(3, "an import may have changed the znode");
}

#[tokio::test]
#[ignore = "variant"]
async fn a_failed_import_can_be_abandoned() {
    let servers = Servers::start(1, &[]);
    let abandon = || servers.cluster.run(&["import", "zookeeper", "--abandon"]);
    abandon().fails(4, "no import is under way");
    let client = servers.cluster.client();
    client.import_znodes(true, 0, &[]).await.unwrap();
    assert!(Client::connect(servers.socket(0), &Hello::new(40_000)).is_err());
    let dry_run = ["import", "zookeeper", "--abandon", "--dry-run"];
    assert!(
        servers
            .cluster
            .run(&dry_run)
            .ok()
            .starts_with("would abandon")
    );
    abandon().ok();
    let status = servers.cluster.run(&["status"]).ok();
    assert!(!status.contains("import"), "{status}");
    ok(&mut servers.open(0), &create("/a", b"", Create::PERSISTENT));
}

#[test]
#[ignore = "variant"]
fn a_recovery_counts_the_timeouts_of_the_sessions_that_it_drops() {
    let mut servers = Servers::start(1, &["--zookeeper-session-timeout-ms-max=300000"]);
    servers.connect(0, &Hello::new(300_000));
    servers.cluster.kill_server(0);
    let recover = ["recover", "--stop-before", "2", "--data-dir"];
    let preview = run(quorate().args(recover).arg(servers.cluster.data_dir(0))).ok();
    assert!(preview.contains("at least 300000 ms"), "{preview}");
}

#[test]
#[ignore = "variant"]
fn a_restore_waits_for_the_longest_timeout_that_the_port_allows() {
    let old = Servers::start(1, &[]);
    old.open(0);
    let file = old.cluster.directory().join("backup").display().to_string();
    old.cluster.run(&["snapshot", "save", &file]).ok();
    let listen = format!("--zookeeper-listen={}", old.ports[0].address());
    let port = [&listen, "--zookeeper-session-timeout-ms-max=180000"];
    let said = restore(&file, &old.cluster.moved(), &port);
    assert!(!said.err.contains("lease"), "{said:?}");
    assert!(said.ok().contains("nobody leads for 181."));
}

#[test]
#[ignore = "variant"]
fn a_restore_keeps_the_tree_and_ends_its_sessions() {
    let mut old = Servers::start(1, &[]);
    let mut session = old.connect(0, &Hello::new(10_000));
    ok(&mut session, &create("/kept", b"1", Create::PERSISTENT));
    let file = old.cluster.directory().join("backup").display().to_string();
    old.cluster.run(&["snapshot", "save", &file]).ok();
    ok(&mut session, &create("/lost", b"", Create::PERSISTENT));
    old.cluster.kill_server(0);

    let mut new = Servers {
        cluster: old.cluster.moved(),
        ports: free_ports(1).unwrap(),
    };
    restore(&file, &new.cluster, &["--ttl-longest", "1s"]).ok();
    let began = std::time::Instant::now();
    new.start_server(0, &[]);
    let mut fresh = new.open(0);
    // The old session may have taken a lock after the snapshot.
    assert!(began.elapsed() >= Duration::from_secs(9));
    assert!(data_of(&mut fresh, "/kept").is_ok());
    assert!(fresh.resumption().zxid_seen > session.resumption().zxid_seen);
    let resumed = Client::connect(new.socket(0), &session.resumption());
    assert!(matches!(resumed, Err(ClientError::Expired)), "{resumed:?}");
}
