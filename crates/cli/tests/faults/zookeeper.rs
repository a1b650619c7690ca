//! The port for ZooKeeper's clients. `clients/zookeeper` tries real clients against it, and
//! `quorate-trials zookeeper-diff` compares its answers with ZooKeeper's.

mod moving;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use quorate_kit::{Port, free_ports};
use quorate_zookeeper::tree::{Acl, Create, Id, Perms, Write, Written};
use quorate_zookeeper::wire::{Code, EventKind, Hello, Read, ReadKind, Reply, Request, SetWatches};
use quorate_zookeeper::{Client, ClientError, Incoming};
use rustix::process::Signal;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::disk::Freezable;
use crate::hosts::with_200_files;
use crate::support::access::{commands_by_users, fed};
use crate::support::audit::recorded;
use crate::support::certificates::Authority;
use crate::support::{Cluster, Process, eventually, get};

type Session = Client<TcpStream>;

struct Servers {
    cluster: Cluster,
    ports: Vec<Port>,
}

impl Servers {
    fn start(count: usize, flags: &[&str]) -> Self {
        let mut servers = Self {
            cluster: Cluster::of(count),
            ports: free_ports(count).unwrap(),
        };
        (0..count).for_each(|n| servers.start_server(n, flags));
        servers.cluster.wait_ready();
        servers
    }

    fn start_server(&mut self, n: usize, flags: &[&str]) {
        let listen = format!("--zookeeper-listen={}", self.ports[n].address());
        self.cluster.flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        self.cluster.flags.push(listen);
        self.cluster.start_server(n);
    }

    fn socket(&self, n: usize) -> TcpStream {
        let socket = eventually("the port is open", || {
            TcpStream::connect(self.ports[n].address()).ok()
        });
        (socket.set_read_timeout(Some(Duration::from_secs(60)))).unwrap();
        socket
    }

    fn connect(&self, n: usize, hello: &Hello) -> Session {
        eventually("the server accepts the session", || {
            Client::connect(self.socket(n), hello).ok()
        })
    }

    fn open(&self, n: usize) -> Session {
        self.connect(n, &Hello::new(40_000))
    }

    fn word(&self, n: usize, word: &str) -> String {
        let (mut socket, mut answer) = (self.socket(n), String::new());
        socket.write_all(word.as_bytes()).unwrap();
        socket.read_to_string(&mut answer).unwrap();
        answer
    }

    fn leader(&self) -> usize {
        eventually("a server leads", || {
            (0..self.ports.len()).find(|n| self.word(*n, "srvr").contains("Mode: leader"))
        })
    }

    fn shows(&self, part: &str) {
        eventually(part, || {
            let status = self.cluster.run(&["status"]).out;
            let words = Vec::from_iter(status.split_whitespace());
            words.join(" ").contains(part).then_some(())
        });
    }
}

fn create(path: &str, data: &[u8], mode: i32) -> Request {
    Request::Write(Write::Create(Create::open(path, data, mode)))
}

fn protected(path: &str) -> Request {
    let (perms, id) = (Perms::ALL, Id::new("auth", ""));
    Request::Write(Write::Create(Create {
        acl: vec![Acl { perms, id }],
        ..Create::open(path, b"secret", Create::PERSISTENT)
    }))
}

fn delete(path: &str) -> Request {
    let (path, version) = (path.into(), -1);
    Request::Write(Write::Delete { path, version })
}

fn log_in() -> Request {
    let (scheme, secret) = ("digest".into(), b"app:pw".to_vec());
    Request::Auth { scheme, secret }
}

#[track_caller]
fn ok<S: std::io::Read + std::io::Write>(session: &mut Client<S>, request: &Request) -> Reply {
    session.call(request).unwrap().unwrap()
}

fn data_of(session: &mut Session, path: &str) -> Result<Reply, Code> {
    (session.call(&Request::read(ReadKind::Data, path))).unwrap()
}

#[test]
fn pipelined_writes_take_effect_once_on_a_connection_that_outlives_the_leader() {
    for signal in [Signal::KILL, Signal::STOP] {
        let mut servers = Servers::start(3, &[]);
        let leader = servers.leader();
        let mut session = servers.open((leader + 1) % 3);
        ok(&mut session, &create("/q", b"", Create::PERSISTENT));
        for round in 0..20 {
            (0..50).for_each(|_| session.send(&create("/q/", b"", Create::EPHEMERAL_SEQUENTIAL)));
            session.flush().unwrap();
            if round == 10 {
                servers.cluster.server(leader).signal(signal);
            }
            for number in round * 50..(round + 1) * 50 {
                let created = Written::Created(format!("/q/{number:010}").into(), None);
                assert_eq!(session.reply().unwrap(), Ok(Reply::Written(created)));
            }
        }
    }
}

#[test]
fn a_session_resumes_at_another_server_and_hears_what_it_has_missed() {
    let mut servers = Servers::start(3, &[]);
    let (mut session, mut other) = (servers.open(0), servers.open(1));
    ok(&mut session, &create("/mine", b"", Create::EPHEMERAL));
    servers.cluster.kill_server(0);
    ok(&mut other, &create("/new", b"", Create::PERSISTENT));
    let wrong = Hello {
        password: vec![1; 16],
        ..session.resumption()
    };
    let refused = Client::connect(servers.socket(2), &wrong);
    assert!(matches!(refused, Err(ClientError::Expired)), "{refused:?}");

    let mut resumed = servers.connect(2, &session.resumption());
    let watches = SetWatches {
        zxid_seen: session.resumption().zxid_seen,
        data: vec!["/mine".into()],
        missing: vec!["/new".into()],
        ..SetWatches::default()
    };
    ok(&mut resumed, &Request::SetWatches(Box::new(watches)));
    let events = Vec::from_iter(
        resumed
            .events
            .iter()
            .map(|event| (event.kind, &*event.path)),
    );
    assert_eq!(events, [(EventKind::Created, "/new")]);
    let tree = get(&servers.cluster.endpoint(2), "/api/v1/tree?name=/mine");
    let owner = format!(r#""session":{}"#, resumed.welcome().session);
    assert!(
        tree.contains(&owner) && tree.contains("127.0.0.1:"),
        "{tree}"
    );
    servers.shows("ZooKeeper: 6 znodes");
}

#[test]
fn the_znode_of_a_silent_client_goes_although_its_connection_is_open() {
    let servers = Servers::start(1, &[]);
    let (mut silent, mut watcher) = (servers.connect(0, &Hello::new(10_000)), servers.open(0));
    ok(&mut silent, &create("/lock", b"", Create::EPHEMERAL));
    let (kind, path, watch) = (ReadKind::Stat, "/lock".into(), true);
    ok(&mut watcher, &Request::Read(Read { kind, path, watch }));
    let Incoming::Event(event) = watcher.receive().unwrap() else {
        panic!("only an event can come");
    };
    assert_eq!(event.kind, EventKind::Deleted);
    assert!(silent.receive().is_err());
    let resumed = Client::connect(servers.socket(0), &silent.resumption());
    assert!(matches!(resumed, Err(ClientError::Expired)), "{resumed:?}");
}

#[test]
#[ignore = "variant"]
fn a_session_is_revoked_by_the_id_that_its_client_logs() {
    let servers = Servers::start(1, &[]);
    let (mut holder, mut other) = (servers.connect(0, &Hello::new(10_000)), servers.open(0));
    ok(&mut holder, &create("/lock", b"", Create::EPHEMERAL));
    let id = format!("{:#x}", holder.welcome().session);
    let listed = servers.cluster.run(&["session", "list"]).ok();
    let line = listed.lines().find(|line| line.starts_with(&id)).unwrap();
    assert!(line.contains("ZooKeeper client 127.0.0.1:"), "{listed}");
    let revoke = |id, flag| servers.cluster.run(&["session", "revoke", id, flag]);
    assert!(
        revoke(&id, "--dry-run")
            .ok()
            .contains("ephemeral znodes: 1")
    );
    revoke("0x777", "--dry-run").fails(3, "no node or ZooKeeper client has");
    revoke(&id, "--yes").ok();
    eventually("the lock is free", || {
        (data_of(&mut other, "/lock") == Err(Code::NO_NODE)).then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn the_audit_log_names_the_session_that_wrote_a_znode() {
    let servers = Servers::start(1, &[]);
    let audit = |words: &[&str]| servers.cluster.run(&[&["audit"], words].concat()).ok();
    recorded(&servers.cluster);
    audit(&["record-keys", "zookeeper:/lock"]);
    let mut session = servers.open(0);
    ok(&mut session, &create("/lock", b"", Create::EPHEMERAL));
    ok(&mut session, &Request::Close);
    let id = format!("session {:#x}", session.welcome().session);
    let lines = eventually("the deletion is recorded", || {
        let lines = audit(&["key", "zookeeper:/lock"]);
        lines.contains(&format!("{id} has ended")).then_some(lines)
    });
    let created = format!(r#"create znode "/lock", in {id} from 127.0.0.1:"#);
    assert!(lines.contains(&created), "{lines}");
    audit(&["verify"]);
}

#[test]
fn a_server_without_a_quorum_sends_its_clients_away() {
    let mut servers = Servers::start(3, &[]);
    let mut session = servers.connect(0, &Hello::new(10_000));
    (1..3).for_each(|n| servers.cluster.server(n).signal(Signal::STOP));
    eventually("the connection is closed", || {
        session.send(&Request::Ping);
        session.receive().err()
    });
    eventually("it says so", || {
        (servers.word(0, "srvr").contains("not currently serving")).then_some(())
    });
    assert_eq!(servers.word(0, "ruok"), "imok");
}

#[test]
#[ignore = "variant"]
fn a_bad_frame_closes_only_its_connection_and_the_size_limit_is_a_setting() {
    let servers = Servers::start(1, &["--zookeeper-request-bytes-max=4000000"]);
    let mut session = servers.open(0);
    for garbage in [
        &b"\xff\xff\xff\xff"[..],
        b"\0\0\0\x02ab",
        b"GET / HTTP/1.1\r\n\r\n",
    ] {
        let (mut socket, mut answer) = (servers.socket(0), Vec::new());
        socket.write_all(garbage).unwrap();
        drop(socket.read_to_end(&mut answer));
        assert_eq!(answer, b"");
    }
    let large = |bytes| create("/large", &vec![7; bytes], Create::PERSISTENT);
    assert!(servers.open(0).call(&large(4_000_000)).is_err());
    servers.shows("raise `zookeeper.request_bytes_max`");
    ok(&mut session, &large(3_900_000));
    assert_eq!(
        session.call(&Request::Reconfig).unwrap(),
        Err(Code::RECONFIG_DISABLED)
    );
    assert_eq!(
        session.call(&Request::Sasl).unwrap(),
        Err(Code::AUTH_FAILED)
    );
}

#[test]
#[ignore = "variant"]
fn a_host_that_leaks_connections_leaves_the_port_open() {
    let servers = Servers {
        cluster: Cluster::of(1),
        ports: free_ports(1).unwrap(),
    };
    let mut limited = with_200_files(&servers.cluster.server_command(0));
    limited.arg(format!("--zookeeper-listen={}", servers.ports[0].address()));
    let _server = Process::spawn(limited.stderr(Stdio::null()));
    let mut first = servers.open(0);
    // The port has 50 places.
    let _leaked = Vec::from_iter((0..60).map(|_| servers.open(0)));
    assert!(data_of(&mut first, "/").is_ok());
    assert_eq!(servers.word(0, "ruok"), "imok");
}

#[test]
#[ignore = "variant"]
fn a_server_without_the_port_and_a_path_without_a_slash_are_pointed_out() {
    let mut servers = Servers::start(3, &[]);
    servers.cluster.kill_server(2);
    servers.cluster.flags.clear();
    servers.cluster.start_server(2);
    servers.shows("NO PORT at ");
    let record = servers
        .cluster
        .run(&["audit", "record-keys", "zookeeper:solr"]);
    assert!(
        record.err.contains("no znode's path begins with"),
        "{record:?}"
    );
    record.ok();
}

#[test]
#[ignore = "variant"]
fn a_full_tree_takes_writes_again_after_a_deletion() {
    let servers = Servers::start(1, &["--quota-backend-bytes=100000"]);
    let mut session = servers.open(0);
    ok(
        &mut session,
        &create("/large", &[0; 100_000], Create::PERSISTENT),
    );
    let small = create("/small", b"", Create::PERSISTENT);
    assert_eq!(session.call(&small).unwrap(), Err(Code::QUOTA_EXCEEDED));
    servers.shows("ZooKeeper's clients cannot add data");
    assert_ne!(servers.cluster.run(&["kv", "put", "a", "b"]).code, 0);
    ok(&mut session, &delete("/large"));
    ok(&mut session, &small);
    servers.cluster.run(&["kv", "put", "a", "b"]).ok();
}

#[test]
#[ignore = "variant"]
fn under_access_control_only_a_user_with_the_role_gets_in() {
    let mut servers = Servers::start(1, &[]);
    let mut early = servers.open(0);
    ok(&mut early, &log_in());
    ok(&mut early, &protected("/private"));
    let cluster = &servers.cluster;
    for (user, role) in [("ada", "admin"), ("vera", "viewer")] {
        fed(&mut cluster.quorate(&["access", "add-user", user]), "pw").ok();
        cluster.run(&["access", "grant", user, role]).ok();
    }
    fed(&mut cluster.quorate(&["access", "add-user", "tim"]), "pw").ok();
    cluster
        .run(&["access", "grant", "tim", "viewer", "team/"])
        .ok();
    cluster.run(&["access", "enable"]).ok();
    assert!(early.call(&Request::read(ReadKind::Data, "/")).is_err());
    assert!(Client::connect(servers.socket(0), &Hello::new(40_000)).is_err());
    assert!(servers.word(0, "mntr").starts_with("mntr is not executed"));
    let out = cluster.directory().join("out").display().to_string();
    let export = ["export", "zookeeper", "--out", &out];
    assert_ne!(commands_by_users(cluster)("vera", &export).code, 0);

    servers.cluster.kill_server(0);
    servers.start_server(0, &["--zookeeper-user=solr"]);
    let as_user = commands_by_users(&servers.cluster);
    let change = |verb| as_user("ada", &["access", verb, "solr", "node", "zookeeper/"]);
    eventually("the role is granted", || {
        (change("grant").code == 0).then_some(())
    });
    let mut session = servers.open(0);
    assert_eq!(data_of(&mut session, "/private"), Err(Code::NO_AUTH));
    for (user, is_shown) in [("vera", true), ("tim", false)] {
        let listed = as_user(user, &["session", "list"]).ok();
        assert_eq!(listed.contains("user solr"), is_shown, "{listed}");
    }
    change("revoke").ok();
    assert!(session.call(&Request::read(ReadKind::Data, "/")).is_err());
}

#[test]
fn a_certificate_is_an_identity_for_acls() {
    let mut servers = Servers {
        cluster: Cluster::of(1),
        ports: free_ports(1).unwrap(),
    };
    let directory = servers.cluster.directory().to_owned();
    let authority = Authority::new(&directory, "own");
    let flags = authority.flags("client-tls-", "server", Some(&authority));
    servers.start_server(0, &Vec::from_iter(flags.iter().map(String::as_str)));
    let connect = |who: &str| {
        authority.flags("", who, None);
        let file = |name: &str| directory.join(name);
        let mut roots = rustls::RootCertStore::empty();
        (roots.add(CertificateDer::from_pem_file(file("own-ca.pem")).unwrap())).unwrap();
        let chain = vec![CertificateDer::from_pem_file(file(&format!("{who}.pem"))).unwrap()];
        let key = PrivateKeyDer::from_pem_file(file(&format!("{who}.key"))).unwrap();
        let config = rustls::ClientConfig::builder_with_provider(quorate_server::crypto_provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let config = Arc::new(config.with_client_auth_cert(chain, key).unwrap());
        eventually("the server accepts the session", || {
            let name = "127.0.0.1".try_into().unwrap();
            let tls = rustls::ClientConnection::new(Arc::clone(&config), name).unwrap();
            let stream = rustls::StreamOwned::new(tls, servers.socket(0));
            Client::connect(stream, &Hello::new(40_000)).ok()
        })
    };
    let mut owner = connect("hbase");
    ok(&mut owner, &protected("/hbase"));
    let Reply::Acl(acl, _) = ok(&mut owner, &Request::read(ReadKind::Acl, "/hbase")) else {
        panic!("it asked for the ACL");
    };
    assert_eq!(acl[0].id, Id::new("x509", "CN=hbase"));
    ok(
        &mut owner,
        &create("/large", &[1; 900_000], Create::PERSISTENT),
    );
    ok(&mut owner, &Request::read(ReadKind::Data, "/large"));
    let read = connect("other").call(&Request::read(ReadKind::Data, "/hbase"));
    assert_eq!(read.unwrap(), Err(Code::NO_AUTH));
    assert!(Client::connect(servers.socket(0), &Hello::new(40_000)).is_err());
    eventually("the log names the cause", || {
        let log = std::fs::read_to_string(servers.cluster.log_path(0)).unwrap();
        log.contains("TLS fails").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn the_super_user_passes_every_acl() {
    let digest = quorate_zookeeper::digest_of(b"super:pw").name;
    let servers = Servers::start(1, &[&format!("--zookeeper-super-digest={digest}")]);
    let (mut app, mut admin) = (servers.open(0), servers.open(0));
    ok(&mut app, &log_in());
    ok(&mut app, &protected("/private"));
    for (secret, is_allowed) in [(&b"super:guess"[..], false), (b"super:pw", true)] {
        let (scheme, secret) = ("digest".into(), secret.to_vec());
        ok(&mut admin, &Request::Auth { scheme, secret });
        let (path, acl, version) = ("/private".into(), vec![Acl::anyone(Perms::ALL)], -1);
        let reset = admin.call(&Request::Write(Write::SetAcl { path, acl, version }));
        assert_eq!(reset.unwrap().is_ok(), is_allowed);
    }
}

#[test]
#[ignore = "variant"]
fn a_close_takes_effect_although_its_client_does_not_wait_for_the_reply() {
    let servers = Servers::start(1, &[]);
    for _ in 0..20 {
        let mut session = servers.open(0);
        session.send(&Request::Close);
        session.flush().unwrap();
    }
    // Before they would expire.
    servers.shows(" 0 sessions");
}

#[test]
#[ignore = "variant"]
fn pings_pass_requests_that_wait_for_the_rate_limit() {
    let servers = Servers::start(1, &[]);
    let mut session = servers.open(0);
    servers
        .cluster
        .run(&["overload", "limit", "anonymous", "1"])
        .ok();
    (0..100).for_each(|_| session.send(&Request::read(ReadKind::Stat, "/")));
    session.send(&Request::Ping);
    while session.receive().unwrap() != Incoming::Pong {}
    assert!(session.in_flight() > 50);
}

#[test]
#[ignore = "variant"]
fn a_server_that_lags_sends_its_clients_to_one_that_is_current() {
    let mut servers = Servers {
        cluster: Cluster::of(3),
        ports: free_ports(3).unwrap(),
    };
    let [place, image] = ["frozen", "image"].map(|name| servers.cluster.directory().join(name));
    let Some(disk) = Freezable::mount(&image, &place) else {
        eprintln!("SKIPPED: freezing a file system needs root, loop devices and mkfs.ext4");
        return;
    };
    servers.cluster.place(0, &place.join("s1"));
    (1..3).for_each(|n| servers.start_server(n, &["--found-with=majority"]));
    servers.cluster.wait_ready();
    servers.start_server(0, &[]);
    let (mut reader, mut writer) = (servers.connect(0, &Hello::new(20_000)), servers.open(1));
    ok(&mut reader, &create("/lock", b"", Create::EPHEMERAL));

    assert!(disk.freeze(), "it froze before");
    // Once its window of appends is full, the leader sends it no more.
    let large = create("/large", &vec![0; 1_000_000], Create::SEQUENTIAL);
    (0..24).for_each(|_| drop(ok(&mut writer, &large)));
    ok(&mut writer, &create("/new", b"", Create::PERSISTENT));
    eventually("the connection is closed", || {
        reader.call(&Request::read(ReadKind::Stat, "/new")).err()
    });
    let mut resumed = servers.connect(1, &reader.resumption());
    assert!(data_of(&mut resumed, "/lock").is_ok() && data_of(&mut resumed, "/new").is_ok());
}
