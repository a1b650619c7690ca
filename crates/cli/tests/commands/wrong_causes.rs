//! Ordinary mistakes whose errors must name their real cause.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use rcgen::{CertificateParams, KeyPair};
use rustix::process::Signal;

use crate::support::certificates::Authority;
use crate::support::{Cluster, Process, eventually, quorate, run};

#[test]
fn a_wrong_scheme_or_certificate_is_named_with_the_way_out() {
    let mut cluster = Cluster::of(1);
    let home = cluster.directory().to_owned();
    let (ours, other) = (Authority::new(&home, "our"), Authority::new(&home, "other"));
    ours.flags("", "me", None);
    other.flags("", "stranger", None);
    cluster.flags = ours.flags("client-tls-", "server", Some(&ours));
    cluster.start_server(0);
    let plain = cluster.endpoint(0);
    let secure = plain.replace("http://", "https://");
    let ask = |endpoint: &str, roots: &str, flags: &str| {
        let mut command = quorate();
        command.current_dir(&home).env_remove("SSL_CERT_DIR");
        command.env("SSL_CERT_FILE", roots);
        command.args(["group", "list", "--timeout=1s", "--endpoints", endpoint]);
        run(command.args(flags.split_whitespace()))
    };
    let me = "--cert=me.pem --key=me.key";
    eventually("the system's roots verify the server", || {
        (ask(&secure, "our-ca.pem", me).code == 0).then_some(())
    });
    let unencrypted = Cluster::single();
    let without_tls = unencrypted.endpoint(0).replace("http://", "https://");
    let by_name = secure.replace("127.0.0.1", "localhost");
    let stranger = "--cert=stranger.pem --key=stranger.key";
    let cases = [
        (&secure, "other-ca.pem", me, "unknown issuer"),
        // With --cacert, the system's roots do not count.
        (
            &secure,
            "our-ca.pem",
            "--cacert=other-ca.pem",
            "unknown issuer",
        ),
        (&secure, "none.pem", "", "no root certificates"),
        (
            &secure,
            "our-ca.pem",
            "--cacert=me.key",
            "certificate of the CA",
        ),
        (&secure, "our-ca.pem", "", "requires a client certificate"),
        (&secure, "our-ca.pem", stranger, "refuses the certificate"),
        (
            &secure,
            "our-ca.pem",
            "--cert=me.pem --key=stranger.key",
            "another certificate",
        ),
        (&by_name, "our-ca.pem", me, "does not name this host"),
        (&plain, "our-ca.pem", "", "another protocol"),
        (&without_tls, "our-ca.pem", "", "does not speak TLS"),
    ];
    std::thread::scope(|scope| {
        for (endpoint, roots, flags, hint) in cases {
            // A server's TLS alert may be lost when it closes the connection.
            let is_hinted = move || ask(endpoint, roots, flags).err.contains(hint);
            scope.spawn(move || eventually(hint, || is_hinted().then_some(())));
        }
        let get = ["kv", "get", "a", "--timeout=1s"];
        eventually("a key's read names it too", || {
            (cluster.run(&get).err.contains("another protocol")).then_some(())
        });
    });
}

#[test]
fn an_expired_server_and_a_peer_port_are_named() {
    let mut cluster = Cluster::of(1);
    let home = cluster.directory().to_owned();
    let authority = Authority::new(&home, "our");
    cluster.flags = authority.flags("client-tls-", "server", None);
    let key = KeyPair::from_pem(&fs::read_to_string(home.join("server.key")).unwrap()).unwrap();
    let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(2020, 1, 2);
    let expired = params.signed_by(&key, &authority.issuer).unwrap();
    fs::write(home.join("server.pem"), expired.pem()).unwrap();
    cluster.start_server(0);
    let server = cluster.server_command(0);
    let mut flags = server.get_args().skip_while(|it| *it != "--peer-listen");
    let peer = format!("http://{}", flags.nth(1).unwrap().display());
    let secure = cluster.endpoint(0).replace("http://", "https://");
    for (endpoint, hint) in [(secure, "has expired: renew"), (peer, "not its peer port")] {
        let mut ask = quorate();
        ask.args(["status", "--cacert=our-ca.pem", "--endpoints", &endpoint]);
        ask.arg("--timeout=500ms").current_dir(&home);
        eventually(hint, || run(&mut ask).err.contains(hint).then_some(()));
    }
}

#[test]
fn a_name_in_use_is_named_and_a_crashed_holder_is_awaited() {
    let cluster = Cluster::single();
    let contend = |command: &[&str]| {
        let mut contend = cluster.quorate(&["contend", "g", "--create", "--name=n", "--ttl=1s"]);
        contend.arg("--").args(command);
        contend
    };
    let mut first = Process::spawn(&mut contend(&["sleep", "600"]));
    eventually("the first has the name", || {
        (cluster
            .run(&["node", "list", "-o", "json"])
            .ok()
            .contains("\"n\""))
        .then_some(())
    });
    let said = run(&mut contend(&["true"]));
    said.fails(4, "the name `n` is in use by session");
    said.hints("--name");
    first.kill();
    run(&mut contend(&["true"])).ok();
}

#[test]
fn a_failed_login_does_not_speak_of_etcd() {
    let cluster = Cluster::single();
    let path = cluster.directory().join("password");
    fs::write(&path, "right").unwrap();
    let mut add = cluster.quorate(&["access", "add-user", "ada"]);
    run(add.stdin(fs::File::open(&path).unwrap())).ok();
    cluster.run(&["access", "grant", "ada", "admin"]).ok();
    cluster.run(&["access", "enable"]).ok();
    for command in [["group", "list"].as_slice(), &["kv", "get", "a"]] {
        let said = run(cluster
            .quorate(command)
            .args(["--user=ada", "--password=wrong"]));
        assert!(said.err.contains("authentication failed"), "{said:?}");
        assert!(!said.err.contains("etcd"), "{said:?}");
    }
}

#[test]
fn dev_outlives_the_removal_of_a_member() {
    let mut command = quorate();
    command.args(["dev", "--port", "0", "-o", "json"]);
    let mut dev = Process::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()));
    let mut out = BufReader::new(dev.0.stdout.take().unwrap()).lines();
    let started: serde_json::Value = serde_json::from_str(&out.next().unwrap().unwrap()).unwrap();
    let endpoint = started["endpoints"][0].as_str().unwrap();
    let ask = |arguments: &[&str]| run(quorate().args(["--endpoints", endpoint]).args(arguments));
    ask(&["kv", "put", "a", "kept"]).ok();
    eventually("the member is removed", || {
        (ask(&["member", "remove", "dev3", "--yes"]).code == 0).then_some(())
    });
    let mut notes = BufReader::new(dev.0.stderr.take().unwrap()).lines();
    assert!(notes.any(|line| line.unwrap().contains("the others keep running")));
    assert!(ask(&["kv", "get", "a"]).ok().contains("kept"));
    dev.signal(Signal::INT);
    assert_eq!(dev.wait(), 0);
}
