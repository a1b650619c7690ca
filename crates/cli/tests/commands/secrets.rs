//! Secrets reach no child process, no output of a check, and no file that others can read.

use std::os::unix::fs::PermissionsExt;

use crate::support::{Cluster, quorate, run};

#[test]
fn commands_do_not_inherit_the_password() {
    let cluster = Cluster::single();
    let note = "echo \"${QUORATE_PASSWORD-none}\" >> seen";
    let position = format!("{note}; echo 1");
    let contend = [
        "contend",
        "g",
        "--create",
        "--once",
        "--position-command",
        &position,
    ];
    for words in [&["lock", "l"][..], &contend] {
        let mut command = cluster.quorate(words);
        command.args(["--ttl", "30s", "--", "sh", "-c", note]);
        command.current_dir(cluster.directory());
        run(command.env("QUORATE_PASSWORD", "secret")).ok();
    }
    let seen = std::fs::read_to_string(cluster.directory().join("seen")).unwrap();
    assert!(
        seen.lines().count() >= 3 && seen.lines().all(|line| line == "none"),
        "{seen}"
    );
}

#[test]
fn the_check_of_a_configuration_hides_the_super_digest() {
    let hash = "D/InIHSb7yEEbrWz8b9l71RjZJU=";
    let directory = tempfile::tempdir().unwrap();
    let mut check = quorate();
    check.args(["server", "--check-config", "--name=s1", "--data-dir=data"]);
    check.args([
        "--zookeeper-listen=127.0.0.1:2181",
        "--initial-cluster=s1=127.0.0.1:2380",
    ]);
    check.arg(format!("--zookeeper-super-digest=super:{hash}"));
    let shown = run(check.current_dir(&directory)).ok();
    assert!(
        shown.contains("super_digest") && !shown.contains(hash),
        "{shown}"
    );
}

#[test]
fn only_its_owner_can_read_an_export_of_the_audit_log() {
    let cluster = Cluster::single();
    let file = cluster.directory().join("audit.jsonl");
    cluster.run(&["audit", "on"]).ok();
    cluster
        .run(&["audit", "export", file.to_str().unwrap()])
        .ok();
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn certificates_for_plaintext_endpoints_are_refused_before_anything_is_sent() {
    let cluster = Cluster::single();
    let put = cluster.run(&["kv", "put", "k", "v", "--cacert", "ca.pem"]);
    put.fails(2, "no endpoint uses TLS");
    assert_eq!(cluster.run(&["kv", "get", "k"]).code, 3);
}
