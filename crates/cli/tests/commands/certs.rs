//! `quorate certs`, and servers, clients and agents with its certificates.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use crate::support::{Cluster, Process, Said, eventually, quorate, run};

fn create(dir: &Path, words: &str) -> Said {
    let mut command = quorate();
    command.args(["certs", "create", "--dir"]).arg(dir);
    run(command.args(words.split(' ')))
}

fn files(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = std::fs::read_dir(dir).unwrap().map(Result::unwrap);
    let read = |entry: std::fs::DirEntry| {
        let name = entry.file_name().into_string().unwrap();
        (name, std::fs::read(entry.path()).unwrap())
    };
    entries.map(read).collect()
}

fn openssl(dir: &Path, words: &str) {
    run(Command::new("openssl")
        .current_dir(dir)
        .args(words.split(' ')))
    .ok();
}

#[test]
fn three_servers_an_administrator_and_an_agent_use_the_certificates() {
    let cluster = Cluster::prepare();
    let dir = cluster.directory().join("certs");
    let servers = "--server s1=10.0.0.1,s1.example.com --server s2=::1 --server s3=10.0.0.3";
    create(&dir, &format!("{servers} --client ada")).ok();
    create(&dir, "--client db-1").ok();
    openssl(
        &dir,
        "verify -x509_strict -CAfile ca.pem s1.pem s2.pem ada.pem db-1.pem",
    );
    let flag = |flag: &str, file: &str| format!("--{flag}={}", dir.join(file).display());
    let _servers = [0, 1, 2].map(|n| {
        let mut server = cluster.server_command(n);
        for port in ["client", "peer"] {
            server.arg(flag(
                &format!("{port}-tls-cert"),
                &format!("s{}.pem", n + 1),
            ));
            server.arg(flag(&format!("{port}-tls-key"), &format!("s{}.key", n + 1)));
            server.arg(flag(&format!("{port}-tls-ca"), "ca.pem"));
        }
        Process::spawn(server.args(["--log-filter", "error"]))
    });
    let endpoints = cluster.endpoints().join(",").replace("http:", "https:");
    let by = |user: &str, words: &str| {
        let mut command = quorate();
        command.args(["--endpoints", &endpoints, &flag("cacert", "ca.pem")]);
        command.arg(flag("cert", &format!("{user}.pem")));
        command.arg(flag("key", &format!("{user}.key")));
        command.env("XDG_STATE_HOME", cluster.directory());
        command.args(words.split(' '));
        command
    };
    for words in [
        "access grant ada admin",
        "access grant db-1 node",
        "access enable",
    ] {
        eventually(words, || {
            (run(&mut by("ada", words)).code == 0).then_some(())
        });
    }
    run(&mut by("db-1", "access disable")).fails(1, "db-1");

    let file = cluster.directory().join("agent.toml");
    std::fs::write(&file, "node = 'db-1'\n[commands.noop]\nrun = ['true']").unwrap();
    let _agent = Process::spawn(by("db-1", "agent --config").arg(&file));
    eventually("the agent is known, and all servers answer", || {
        let agents = run(&mut by("ada", "op agents")).out;
        let status = run(&mut by("ada", "status")).out;
        (agents.contains("db-1") && status.starts_with("healthy: 3 of 3")).then_some(())
    });
}

#[test]
fn files_are_private_and_replaced_only_with_yes() {
    let directory = tempfile::tempdir().unwrap();
    let dir = directory.path();
    create(dir, "--server s1=a --client ada").ok();
    let before = files(dir);
    for key in ["ca.key", "s1.key", "ada.key"] {
        let mode = dir.join(key).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
    for (words, code, message) in [
        ("--server s1=b", 4, "s1.pem, s1.key already"),
        ("--server s2", 2, "NAME=HOST"),
        ("--server s2=b:2379", 2, "without a port"),
        ("--server s2=b,s3=c", 2, "one --server"),
        ("--server new=b", 2, "named twice"),
        ("--client ca", 2, "reserved"),
        ("--client a/b", 2, "--client"),
        ("--days 0", 2, "--days"),
    ] {
        create(dir, &format!("--client new {words}")).fails(code, message);
    }
    let dry_run = create(dir, "--client new --server s1=b --yes --dry-run").ok();
    assert!(
        dry_run.contains("create new.pem, new.key, and replace s1.pem"),
        "{dry_run}"
    );
    assert!(files(dir) == before);

    create(dir, "--server s1=b --days 30 --yes").ok();
    let after = files(dir);
    let changed = before.keys().filter(|name| before[*name] != after[*name]);
    assert_eq!(Vec::from_iter(changed), ["s1.key", "s1.pem"]);
    let listed = run(quorate().args(["certs", "list", "--dir"]).arg(dir)).ok();
    let row = listed.lines().find(|row| row.contains("s1.pem")).unwrap();
    assert!(
        row.contains("(30 days)") && row.ends_with("b,127.0.0.1,localhost"),
        "{listed}"
    );

    std::fs::rename(dir.join("ada.key"), dir.join("ca.key")).unwrap();
    create(dir, "--client new").fails(2, "does not belong");
    std::fs::remove_file(dir.join("ca.key")).unwrap();
    create(dir, "--client new --yes").fails(2, "ca.key");
}

#[test]
fn the_check_of_a_server_refuses_a_certificate_of_a_client() {
    let cluster = Cluster::of(1);
    let dir = cluster.directory();
    create(dir, "--client ada").ok();
    let mut check = cluster.server_command(0);
    check.args(["--client-tls-cert=ada.pem", "--client-tls-key=ada.key"]);
    run(check.arg("--check-config").current_dir(dir)).fails(1, "`ada.pem` is a client's");
}

#[test]
fn the_check_of_a_server_warns_of_another_members_certificate() {
    let directory = tempfile::tempdir().unwrap();
    create(directory.path(), "--server s2=b.invalid").ok();
    let words = "server --check-config --name=s1 --data-dir=data --peer-tls-ca=ca.pem \
                 --initial-cluster=s1=a.invalid,s2=b.invalid --peer-tls-cert=s2.pem --peer-tls-key=s2.key";
    let said = run(quorate()
        .args(words.split(' '))
        .current_dir(directory.path()));
    assert!(said.err.contains("of member `s2`, not for"), "{said:?}");
}

#[test]
fn the_ca_of_another_tool_signs_until_it_expires() {
    let directory = tempfile::tempdir().unwrap();
    let dir = directory.path();
    openssl(
        dir,
        "req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -days 30 \
         -subj /C=DE/O=Example/CN=Root -addext keyUsage=critical,keyCertSign",
    );
    let said = create(dir, "--server s1=a");
    assert!(said.err.contains("the CA expires"), "{said:?}");
    assert!(said.ok().contains("(30 days)"));
    openssl(
        dir,
        "verify -x509_strict -purpose sslserver -CAfile ca.pem s1.pem",
    );
}
