//! Moves real Sentinels' sets to agents, by `redis import` and the commands that it prints.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, KeyPair};
use serde_json::Value;

use crate::support::certificates::Authority;
use crate::support::redis_set::{Set, has_redis};
use crate::support::{Process, Said, eventually, free_ports, install_script, quorate, run};

const PASSWORD: &str = "it's 0";

const WAIVERS: [&str; 2] = ["--without-fence", "--durability=cache"];

fn import(directory: &Path, more: &[&str]) -> Said {
    let words = ["redis", "import", "sentinel.conf"];
    run(quorate().args(words).args(more).current_dir(directory))
}

/// Three instances and their Sentinels. The second instance is the primary.
struct Site {
    set: Set,
    host: &'static str,
}

impl Site {
    /// `lines` gives what Redis and Sentinel have alike, for a port.
    fn start(set: Set, host: &'static str, lines: impl Fn(u16) -> String) -> Self {
        let mut site = Self { set, host };
        let primary = site.set.nodes[1].port;
        for n in [1, 0, 2] {
            let node = &mut site.set.nodes[n];
            let follows = format!("replicaof {host} {primary}");
            let redis = format!(
                "{}\nsave ''\nrepl-diskless-sync-delay 0\nlogfile redis.log\n{}",
                lines(node.port),
                if n == 1 { "" } else { &follows }
            );
            std::fs::write(node.home.join("redis.conf"), redis).unwrap();
            let mut server = Command::new("redis-server");
            let server = server.arg("redis.conf").current_dir(&node.home);
            node.redis = Some(Process::spawn(server));
        }
        eventually("both replicate", || {
            let info = site.set.redis(1, &["info", "replication"]);
            (info.matches("state=online").count() == 2).then_some(())
        });
        for node in &mut site.set.nodes {
            let script = node.home.join("switched");
            install_script("#!/bin/sh\necho \"$@\" >>\"$0.log\"\n", &script);
            let text = format!(
                "{}\nlogfile sentinel.log\nrequirepass \"{PASSWORD}\"\n\
                 sentinel monitor db {host} {primary} 2\n\
                 sentinel down-after-milliseconds db 3000\n\
                 sentinel client-reconfig-script db ./switched\n",
                lines(node.sentinel)
            );
            std::fs::write(node.home.join("sentinel.conf"), text).unwrap();
            let mut sentinel = Command::new("redis-server");
            sentinel.args(["sentinel.conf", "--sentinel"]);
            node.agent = Some(Process::spawn(sentinel.current_dir(&node.home)));
        }
        site.await_lists();
        site
    }

    /// The ports of the instances or managers that a node's port lists as up.
    fn listed(&self, n: usize, what: &str) -> BTreeSet<u16> {
        let words = ["--no-auth-warning", "-a", PASSWORD, "--json", "sentinel"];
        let words = [&words[..], what.split(' ').collect::<Vec<_>>().as_slice()].concat();
        let reply = self.set.cli(self.set.nodes[n].sentinel, &words);
        let all: Vec<Value> = serde_json::from_str(&reply).unwrap_or_default();
        let is_up = |it: &&Value| it["ip"] == self.host && it.get("s-down-time").is_none();
        let port = |it: &Value| it["port"].as_str().unwrap().parse().unwrap();
        all.iter().filter(is_up).map(port).collect()
    }

    #[track_caller]
    fn await_lists(&self) {
        let nodes = &self.set.nodes;
        for n in 0..3 {
            let others = (0..3).filter(|it| *it != n).map(|it| nodes[it].sentinel);
            for (what, expected) in [
                ("masters", [nodes[1].port].into()),
                ("replicas db", [nodes[0].port, nodes[2].port].into()),
                ("sentinels db", BTreeSet::from_iter(others)),
            ] {
                eventually(what, || (self.listed(n, what) == expected).then_some(()));
            }
        }
    }

    /// The commands in a node's file.
    fn printed(&self, n: usize) -> Vec<String> {
        let text = std::fs::read_to_string(self.set.nodes[n].home.join("agent.toml")).unwrap();
        let commands = text
            .lines()
            .filter_map(|line| line.split_once(": quorate "));
        commands.map(|(_, command)| command.into()).collect()
    }

    fn shell(&self, command: &str) -> Said {
        let mut shell = Command::new("sh");
        let line = format!("\"$0\" {command}");
        shell.args(["-c", &line, env!("CARGO_BIN_EXE_quorate")]);
        shell.env("QUORATE_ENDPOINTS", self.set.cluster.endpoint(0));
        shell.env("QUORATE_SENTINEL_PASSWORD", PASSWORD);
        run(shell.env("QUORATE_TIMEOUT", "30s"))
    }

    /// Replaces the Sentinels, creates the set, and loses its primary.
    fn move_and_fail_over(&mut self) {
        for n in 0..3 {
            let node = &mut self.set.nodes[n];
            node.agent = None;
            let address = quorate_agent::resp::join_address(self.host, node.port);
            let (name, redis) = (format!("n{n}"), format!("db={address}"));
            let said = import(
                &node.home,
                &[&["--node", &name, "--redis", &redis], &WAIVERS[..]].concat(),
            );
            assert_eq!(said.err.lines().count(), 1, "only of the script: {said:?}");
            std::fs::write(node.home.join("agent.toml"), said.ok()).unwrap();
            self.set.start_agent(n);
        }
        self.await_lists();
        self.shell(&self.printed(1)[0]).ok();
        for command in [0, 1, 2].map(|n| self.printed(n).pop().unwrap()) {
            eventually(&command, || (self.shell(&command).code == 0).then_some(()));
        }
        assert_eq!([0, 1, 2].map(|n| self.printed(n).len()), [1, 2, 1]);
        self.await_lists();

        (self.set.nodes[1].redis, self.set.nodes[1].agent) = (None, None);
        let new = eventually("another leads", || {
            let leads = |n: &usize| self.set.redis(*n, &["role"]).starts_with("master");
            [0, 2].into_iter().find(leads)
        });
        // This agent has missed the failover.
        self.set.spawn_agent(1);
        let (host, nodes) = (self.host, &self.set.nodes);
        for (n, node) in nodes.iter().enumerate() {
            let role = if n == new { "leader" } else { "observer" };
            let (from, to) = (nodes[1].port, nodes[new].port);
            let heard = eventually("the script runs", || {
                let heard = std::fs::read_to_string(node.home.join("switched.log"));
                heard.ok().filter(|text| text.ends_with('\n'))
            });
            assert_eq!(
                heard,
                format!("db {role} start {host} {from} {host} {to}\n")
            );
        }
    }
}

fn tls_lines(port: u16, [ca, cert, key]: [&str; 3]) -> String {
    format!(
        "bind 127.0.0.1\nport 0\ntls-port {port}\ntls-replication yes\n\
         tls-ca-cert-file ../{ca}\ntls-cert-file ../{cert}\ntls-key-file ../{key}\n"
    )
}

fn tls_flags(directory: &Path, files: [&str; 3]) -> Vec<String> {
    let [ca, cert, key] = files.map(|name| directory.join(name).display().to_string());
    let flags = ["--tls", "--cacert", &ca, "--cert", &cert, "--key", &key];
    flags.map(String::from).into()
}

/// As `openssl req -x509` makes it: an authority without a host's name.
fn self_signed(directory: &Path, name: &str, last_year: i32) {
    let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
    let pem = params.self_signed(&key).unwrap().pem();
    std::fs::write(directory.join(format!("{name}.pem")), pem).unwrap();
    std::fs::write(directory.join(format!("{name}.key")), key.serialize_pem()).unwrap();
}

#[test]
#[ignore = "variant"]
fn set_moves_with_nameless_certificates_for_servers_and_for_clients() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    let authority = Authority::new(set.cluster.directory(), "all");
    for (name, purpose) in [
        ("server", ExtendedKeyUsagePurpose::ServerAuth),
        ("client", ExtendedKeyUsagePurpose::ClientAuth),
    ] {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.extended_key_usages = vec![purpose];
        let pem = params.signed_by(&key, &authority.issuer).unwrap().pem();
        let path = authority.directory.join(name);
        std::fs::write(path.with_extension("pem"), pem).unwrap();
        std::fs::write(path.with_extension("key"), key.serialize_pem()).unwrap();
    }
    let client = ["all-ca.pem", "client.pem", "client.key"];
    set.flags = tls_flags(&authority.directory, client);
    let mut site = Site::start(set, "127.0.0.1", |port| {
        tls_lines(port, ["all-ca.pem", "server.pem", "server.key"])
            + "tls-client-cert-file ../client.pem\ntls-client-key-file ../client.key"
    });
    site.move_and_fail_over();
    let status = site.printed(0).pop().unwrap();
    let strict = site.shell(&status.replace(" --sentinel-skip-name-check", ""));
    assert!(strict.out.contains("not valid for name"), "{strict:?}");
}

#[test]
#[ignore = "variant"]
fn set_moves_with_a_self_signed_certificate_and_refuses_another() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    let (directory, own) = (set.cluster.directory().to_owned(), "own.pem");
    self_signed(&directory, "own", 4000);
    self_signed(&directory, "other", 4000);
    set.flags = tls_flags(&directory, [own, own, "own.key"]);
    let lines = |port| tls_lines(port, [own, own, "own.key"]);
    let mut site = Site::start(set, "127.0.0.1", lines);
    site.move_and_fail_over();
    let status = site.printed(0).pop().unwrap();
    let distrusting = site.shell(&status.replacen(own, "other.pem", 1));
    assert!(distrusting.out.contains("certificate"), "{distrusting:?}");
    let ping = |set: &Set| set.cli(set.nodes[0].sentinel, &["ping"]);
    assert!(ping(&site.set).starts_with("NOAUTH"));
    site.set.flags = tls_flags(&directory, [own, "other.pem", "other.key"]);
    assert_eq!(ping(&site.set), "");
    // The agents read these files for each connection.
    self_signed(&directory, "own", 2001);
    assert!(site.shell(&status).out.contains("xpired"));
}

#[test]
#[ignore = "variant"]
fn set_moves_on_ipv6() {
    if std::net::TcpListener::bind("[::1]:0").is_err() {
        return eprintln!("SKIPPED: no IPv6");
    }
    if has_redis() {
        let mut set = Set::prepare(3);
        set.flags = ["-h", "::1"].map(String::from).into();
        Site::start(set, "::1", |port| format!("bind ::1\nport {port}")).move_and_fail_over();
    }
}

#[test]
#[ignore = "variant"]
fn hand_written_file_is_read_as_sentinel_reads_it() {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_ports(1)[0]);
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    std::fs::create_dir(directory.path().join("more files")).unwrap();
    write(
        "sentinel.conf",
        "\u{feff}# it's ours\r\n  PORT\t'26380'\r\nBind localhost\r\nDir \"more files\"\r\n\
         Include *.conf\r\ninclude secret\r\nsentinel notification-script db /bin/true",
    );
    let monitor = format!("Sentinel Monitor \"db\" localhost {port} 2\n");
    write("more files/1.conf", &monitor);
    write("more files/2.conf", "SENTINEL down-after-milliseconds db 9");
    write(
        "more files/secret",
        "requirepass 0\nsentinel auth-pass db ''",
    );
    let said = import(directory.path(), &["--node", "n0"]);
    for warning in ["could not ask", "nearest TTL", "notification-script"] {
        assert!(said.err.contains(warning), "{said:?}");
    }
    assert!(!said.err.contains("will not start"), "{said:?}");
    let file: toml::Table = said.ok().parse().unwrap();
    let expected = format!(
        "ttl = '500ms'\nredis.address = 'localhost:{port}'\n\
         [sentinel]\nannounce = 'localhost:26380'\npassword = '0'"
    );
    let mut found = file["databases"]["db"].as_table().unwrap().clone();
    let mut sentinel = file["sentinel"].as_table().unwrap().clone();
    sentinel.remove("listen");
    found.insert("sentinel".into(), sentinel.into());
    assert_eq!(found, expected.parse().unwrap());

    for (line, why) in [
        ("port 1 # ours", "line 2: `port` has the wrong number"),
        ("port x", "needs a port"),
        ("include sentinel.conf", "include each other"),
        ("include missing", "missing"),
        ("sentinel auth-pass bd x", "`sentinel monitor bd"),
    ] {
        write("sentinel.conf", &format!("{monitor}{line}"));
        import(directory.path(), &["--node", "n0"]).fails(2, why);
    }
    write("sentinel.conf", &monitor);
    import(directory.path(), &["--node=n0", "--redis=db=::1:1"]).fails(2, "[HOST]:PORT");
    import(directory.path(), &["--node=n0", "--redis=bd=a:1"]).fails(2, "no such set");
}
