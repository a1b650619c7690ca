//! Servers with certificates: one authority signs theirs, another one those of clients.

use rcgen::{CertificateParams, KeyPair};

use crate::support::certificates::Authority;
use crate::support::{Process, Said, eventually, free_ports, quorate, run};

/// A server with certificates of `servers`. With `clients`, it asks clients for a certificate.
fn server(
    servers: &Authority,
    clients: Option<&Authority>,
    name: &str,
    (client, peer): (u16, u16),
) -> std::process::Command {
    let mut command = quorate();
    command
        .args(["server", "--name", name])
        .args(["--client-listen", &format!("127.0.0.1:{client}")])
        .args(["--peer-listen", &format!("127.0.0.1:{peer}")])
        .arg("--data-dir")
        .arg(servers.directory.join(name))
        .args(servers.flags("client-tls-", name, clients))
        .args(servers.flags("peer-tls-", name, Some(servers)))
        .args(["--log-filter", "warn"]);
    command
}

fn check(asks_clients: bool) {
    let directory = tempfile::tempdir().unwrap();
    let servers = Authority::new(directory.path(), "servers");
    let clients = Authority::new(directory.path(), "clients");
    let asked = asks_clients.then_some(&clients);
    let ports = free_ports(4);
    let founder = format!("s1=127.0.0.1:{}/127.0.0.1:{}", ports[1], ports[0]);
    let mut first = server(&servers, asked, "s1", (ports[0], ports[1]));
    let _first = Process::spawn(first.args(["--initial-cluster", &founder]));

    let endpoint = format!("https://127.0.0.1:{}", ports[0]);
    let mut certificates = vec![format!(
        "--cacert={}",
        directory.path().join("servers-ca.pem").display()
    )];
    if asks_clients {
        certificates.extend(clients.flags("", "me", None));
    }
    let ask = |arguments: &[&str]| -> Said {
        run(quorate()
            .args(["--endpoints", &endpoint])
            .args(&certificates)
            .args(arguments))
    };
    let at = |port: u16| format!("127.0.0.1:{port}");
    eventually("the founder serves", || {
        (ask(&["kv", "put", "a", "1"]).code == 0).then_some(())
    });
    ask(&[
        "member",
        "add",
        "s2",
        &at(ports[3]),
        &at(ports[2]),
        "--promote",
    ])
    .ok();
    let mut second = server(&servers, asked, "s2", (ports[2], ports[3]));
    second.args(["--join", &endpoint]);
    if asks_clients {
        // It joins with its own server certificate.
        second.args(&certificates);
    }
    let _second = Process::spawn(&mut second);
    eventually("it votes", || {
        let listed = ask(&["member", "list", "-o", "json"]).out;
        (listed.matches("\"voter\": true").count() == 2).then_some(())
    });
}

#[test]
fn a_server_joins_by_its_own_certificate() {
    check(false);
}

#[test]
fn a_server_joins_where_clients_need_certificates_of_another_authority() {
    check(true);
}

#[test]
fn a_running_client_uses_its_renewed_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let [servers, clients, foreign] =
        ["servers", "clients", "foreign"].map(|it| Authority::new(directory.path(), it));
    let ports = free_ports(2);
    let founder = format!("s1=127.0.0.1:{}/127.0.0.1:{}", ports[1], ports[0]);
    let mut first = server(&servers, Some(&clients), "s1", (ports[0], ports[1]));
    let _first = Process::spawn(first.args(["--initial-cluster", &founder]));
    let (ran, log) = (directory.path().join("ran"), directory.path().join("log"));
    let ask = |flags: Vec<String>| {
        let mut command = quorate();
        command.args(["--endpoints", &format!("https://127.0.0.1:{}", ports[0])]);
        command
            .arg("--cacert")
            .arg(directory.path().join("servers-ca.pem"));
        command.args(flags);
        command
    };
    run(ask(clients.flags("", "admin", None)).args(["group", "create", "g"])).ok();
    let mut contend = ask(foreign.flags("", "me", None));
    contend
        .args(["--timeout", "60s", "contend", "g", "--", "touch"])
        .arg(&ran);
    let _node = Process::spawn(contend.stderr(std::fs::File::create(&log).unwrap()));
    eventually("it says that it is refused", || {
        let said = std::fs::read_to_string(&log).unwrap();
        said.contains("no server takes the session").then_some(())
    });
    std::fs::remove_file(directory.path().join("me.pem")).unwrap();
    clients.flags("", "me", None);
    eventually("it leads", || ran.exists().then_some(()));
}

#[test]
fn locks_and_watches_say_that_they_distrust_the_server() {
    let directory = tempfile::tempdir().unwrap();
    let [servers, foreign] = ["servers", "foreign"].map(|it| Authority::new(directory.path(), it));
    let path = |name: &str| directory.path().join(name);
    let ports = free_ports(2);
    let founder = format!("s1=127.0.0.1:{}/127.0.0.1:{}", ports[1], ports[0]);
    let serve = |authority| {
        let mut server = server(authority, None, "s1", (ports[0], ports[1]));
        Process::spawn(server.args(["--initial-cluster", &founder]))
    };
    let await_log = |name: &str, words: &str| {
        let said = || std::fs::read_to_string(path(name)).unwrap();
        eventually(words, || said().contains(words).then_some(()));
    };
    let first = serve(&servers);
    let commands: [(&[&str], &str); 3] = [
        (&["lock", "l", "--ttl", "60s"], "holds"),
        (&["kv", "watch", "k"], "changes from"),
        (&["group", "watch"], "changes follow"),
    ];
    let _clients = commands.map(|(arguments, ready)| {
        let log = std::fs::File::create(path(arguments[0])).unwrap();
        let mut command = quorate();
        command.args(["--endpoints", &format!("https://127.0.0.1:{}", ports[0])]);
        command.arg("--cacert").arg(path("servers-ca.pem"));
        command.args(arguments).stdout(log.try_clone().unwrap());
        let client = Process::spawn(command.stderr(log));
        await_log(arguments[0], ready);
        client
    });
    drop(first);
    std::fs::remove_file(path("s1.pem")).unwrap();
    let _second = serve(&foreign);
    for (arguments, _) in commands {
        await_log(arguments[0], "no server takes the");
    }
}

#[test]
fn an_unusable_key_is_named_with_the_reason() {
    let directory = tempfile::tempdir().unwrap();
    let flags = Authority::new(directory.path(), "all").flags("", "me", None);
    std::fs::write(directory.path().join("me.key"), "not a key").unwrap();
    let mut status = quorate();
    let endpoint = format!("https://127.0.0.1:{}", free_ports(1)[0]);
    status.args(["--endpoints", &endpoint, "--cacert"]);
    status.arg(directory.path().join("all-ca.pem")).args(flags);
    let said = run(status.arg("status"));
    said.fails(2, "me.key");
    said.fails(2, "private key");
}

#[test]
fn the_console_names_a_certificate_that_expires_soon() {
    let mut cluster = crate::support::Cluster::prepare();
    let servers = Authority::new(cluster.directory(), "servers");
    cluster.flags = servers.flags("peer-tls-", "all", Some(&servers));
    (0..3).for_each(|it| cluster.start_server(it));
    cluster.wait_ready();
    let overview = || crate::support::get(&cluster.endpoint(0), "/api/v1/overview");
    assert!(!overview().contains("certificate_ends"));
    let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let now = std::time::UNIX_EPOCH.elapsed().unwrap();
    params.not_after = rcgen::date_time_ymd(1970, 1, 4) + now;
    let path = |name| cluster.directory().join(name);
    let key = KeyPair::from_pem(&std::fs::read_to_string(path("all.key")).unwrap()).unwrap();
    let ending = params.signed_by(&key, &servers.issuer).unwrap();
    std::fs::write(path("all.pem"), ending.pem()).unwrap();
    eventually("the console names it, also for the others", || {
        let shown = overview();
        (shown.contains("expires in 2 days") && shown.contains("server_warns")).then_some(())
    });
}

#[test]
fn a_command_names_its_expired_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    let clients = Authority::new(directory.path(), "clients");
    let flags = clients.flags("", "me", None);
    let endpoint = format!("https://127.0.0.1:{}", free_ports(1)[0]);
    let ask = |timeout| {
        let mut command = quorate();
        command.args(["--endpoints", &endpoint, "--timeout", timeout, "--cacert"]);
        command.arg(path("clients-ca.pem")).args(&flags);
        run(command.args(["kv", "get", "a"])).err
    };
    assert!(!ask("200ms").contains("expired"));
    let key = KeyPair::from_pem(&std::fs::read_to_string(path("me.key")).unwrap()).unwrap();
    let expire_at = |end| {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.not_after = end;
        let certificate = params.signed_by(&key, &clients.issuer).unwrap();
        std::fs::write(path("me.pem"), certificate.pem()).unwrap();
    };
    expire_at(rcgen::date_time_ymd(2020, 1, 2));
    let said = ask("200ms");
    assert!(said.contains("me.pem` expired at 2020-01-02"), "{said}");
    // This one expires while the command runs.
    let now = std::time::UNIX_EPOCH.elapsed().unwrap();
    expire_at(rcgen::date_time_ymd(1970, 1, 1) + now + std::time::Duration::from_secs(2));
    let said = ask("4s");
    assert!(said.contains("me.pem` expired at"), "{said}");
}
