//! Servers and clients among proxies, clones, low limits and readers that go away.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use quorate_kit::relay::{Cut, Link};
use rustix::process::Signal;

use crate::support::{Cluster, Process, eventually, free_ports, is_alive, quorate, run};

fn log_of(cluster: &Cluster, at: usize) -> String {
    std::fs::read_to_string(cluster.log_path(at)).unwrap()
}

pub(crate) fn with_200_files(plain: &Command) -> Command {
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -n 200 && exec \"$@\"", "sh"]);
    limited.arg(plain.get_program()).args(plain.get_args());
    limited
}

fn ask(endpoint: &str, arguments: &[&str]) -> Command {
    let mut command = quorate();
    command
        .args(["--endpoints", endpoint, "--timeout", "3s"])
        .args(arguments);
    command
}

fn await_writes(cluster: &Cluster, at: usize) {
    eventually("the server takes a write", || {
        (run(&mut ask(&cluster.endpoint(at), &["kv", "put", "a", "b"])).code == 0).then_some(())
    });
}

fn full_pipe() -> (std::io::PipeReader, std::io::PipeWriter) {
    let (reader, mut writer) = std::io::pipe().unwrap();
    rustix::io::ioctl_fionbio(&writer, true).unwrap();
    while writer.write(b"full").is_ok() {}
    rustix::io::ioctl_fionbio(&writer, false).unwrap();
    (reader, writer)
}

#[test]
#[ignore = "variant"]
fn a_server_stops_although_all_its_output_is_stalled() {
    let (mut cluster, (_reader, writer)) = (Cluster::prepare().incomplete(), full_pipe());
    let mut server = cluster.server_command(0);
    server.args(["--log-filter", "trace"]);
    let mut first = Process::spawn(server.stdout(writer.try_clone().unwrap()).stderr(writer));
    cluster.start_server(1);
    // Each call logs hundreds of lines, so the log's queue fills.
    (0..40).for_each(|_| await_writes(&cluster, 0));
    first.signal(Signal::TERM);
    assert_eq!(first.wait(), 0);
}

#[test]
#[ignore = "variant"]
fn a_lease_and_a_lock_are_kept_while_the_output_is_stalled_or_has_no_reader() {
    let cluster = Cluster::single();
    for is_gone in [false, true] {
        let (reader, writer) = full_pipe();
        let _reader = (!is_gone).then_some(reader);
        let spawn = |arguments: &[&str]| {
            Process::spawn(
                cluster
                    .quorate(arguments)
                    .stdout(writer.try_clone().unwrap()),
            )
        };
        let (kept, unkept) = if is_gone { ("a", "b") } else { ("c", "d") };
        let _lock = spawn(&["lock", kept]);
        eventually("the lock is held", || {
            let keys = cluster.run(&["kv", "get", &format!("{kept}/"), "--prefix"]);
            keys.out.contains(&format!("{kept}/")).then_some(())
        });
        cluster.run(&["lease", "grant", "4s", "--id", kept]).ok();
        let _keeper = spawn(&["lease", "keep-alive", kept]);
        cluster.run(&["lease", "grant", "6s", "--id", unkept]).ok();
        eventually("a longer lease has expired", || {
            (cluster.run(&["lease", "ttl", unkept]).code == 3).then_some(())
        });
        cluster.run(&["lease", "ttl", kept]).ok();
        let second = cluster.run(&["lock", kept, "--wait", "0s", "--", "true"]);
        assert_eq!(second.code, 4, "{second:?}");
    }
}

#[test]
#[ignore = "variant"]
fn a_lock_that_lapses_exits_in_time_although_its_output_is_stalled() {
    let (cluster, (_reader, writer)) = (Cluster::single(), full_pipe());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let link = runtime
        .block_on(Link::to(&cluster.endpoints(), Cut::Closing))
        .unwrap();
    let mut lock = ask(&link.endpoints[0], &["lock", "l", "--ttl", "6s"]);
    lock.args(["--term-before", "2s", "--kill-before", "2s"]);
    let mut holder = Process::spawn(lock.stdout(writer.try_clone().unwrap()).stderr(writer));
    eventually("the lock is taken", || {
        let second = cluster.run(&["lock", "l", "--wait", "0s", "--", "true"]);
        (second.code == 4).then_some(())
    });
    link.cut(true);
    // The next holder's COMMAND finds that the first holder has exited.
    let stat = format!("/proc/{}/stat", holder.id());
    cluster
        .run(&["lock", "l", "--wait", "30s", "--", "grep", " Z ", &stat])
        .ok();
    assert_eq!(holder.wait(), 7);
}

#[test]
#[ignore = "variant"]
fn a_json_watch_frees_its_connection_when_its_client_leaves_in_the_middle_of_the_body() {
    let cluster = Cluster::single();
    let endpoint = cluster.endpoint(0);
    let connections = || {
        let metrics = crate::support::get(&endpoint, "/metrics");
        let mut lines = metrics.lines();
        let value = lines.find_map(|it| it.strip_prefix("quorate_client_connections "));
        value.unwrap().parse::<u32>().unwrap()
    };
    for next in ["", "{\"crea", "no JSON"] {
        let watch = |_| {
            let mut stream = TcpStream::connect(endpoint.trim_start_matches("http://")).unwrap();
            let head = "POST /v3/watch HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n";
            let chunk = format!(r#"{{"create_request":{{"key":"aw=="}}}}{next}"#);
            write!(stream, "{head}{:x}\r\n{chunk}\r\n", chunk.len()).unwrap();
            let mut lines = std::io::BufRead::lines(std::io::BufReader::new(&stream));
            assert!(lines.any(|it| it.unwrap().contains("created")));
            stream
        };
        let watches = Vec::from_iter((0..20).map(watch));
        assert!(connections() >= 20);
        drop(watches);
        eventually("they are closed", || (connections() < 10).then_some(()));
    }
}

#[test]
#[ignore = "variant"]
fn a_watch_ends_when_its_reader_has_gone() {
    let cluster = Cluster::single();
    cluster.run(&["group", "create", "g"]).ok();
    for watch in [&["group", "watch"][..], &["kv", "watch", "k"]] {
        let (_, writer) = std::io::pipe().unwrap();
        let mut watch = Process::spawn(cluster.quorate(watch).stdout(writer));
        eventually("the watch ends", || {
            cluster.run(&["kv", "put", "k", "v"]).ok();
            (!is_alive(watch.id())).then_some(())
        });
        assert_eq!(watch.wait(), 0);
    }
}

#[test]
#[ignore = "variant"]
fn a_holder_does_not_wait_for_the_reader_of_its_notes() {
    let (cluster, (_reader, writer)) = (Cluster::single(), full_pipe());
    for holder in ["contend", "lock"] {
        // The only note is the error about this TTL.
        let mut holder = cluster.quorate(&[holder, "g", "--ttl", "1ms", "--", "true"]);
        let mut holder = Process::spawn(holder.stderr(writer.try_clone().unwrap()));
        assert_eq!(holder.wait(), 2);
    }
}

#[test]
#[ignore = "variant"]
fn an_agent_starts_reloads_and_stops_while_its_log_is_not_read() {
    let (cluster, (_reader, writer)) = (Cluster::single(), full_pipe());
    let file = cluster.directory().join("agent.toml");
    // The label is a slip, so each reading of the file logs a warning.
    let configure = |command: &str| {
        let text = format!("node = 'a'\nlabels.state_dir = 'x'\ncommands.{command}.run = ['true']");
        std::fs::write(&file, text).unwrap();
    };
    let await_offer = |command: &str| {
        let has_it = || cluster.run(&["op", "agents"]).out.contains(command);
        eventually("the agent offers its command", || has_it().then_some(()));
    };
    configure("first");
    let mut agent = cluster.quorate(&["agent", "--config"]);
    let mut agent = Process::spawn(agent.arg(&file).stderr(writer));
    await_offer("first");
    configure("second");
    agent.signal(Signal::HUP);
    await_offer("second");
    agent.signal(Signal::TERM);
    assert_eq!(agent.wait(), 128 + 15);
}

#[test]
fn a_server_goes_on_while_its_log_is_not_read_or_has_no_reader() {
    let mut cluster = Cluster::prepare().incomplete();
    let (reader, writer) = full_pipe();
    let _first = Process::spawn(cluster.server_command(0).stderr(writer));
    cluster.start_server(1);
    await_writes(&cluster, 0);
    drop(reader);
    cluster.kill_server(1);
    cluster.start_server(2);
    await_writes(&cluster, 0);
}

#[test]
fn clients_cannot_take_the_files_that_a_server_needs_or_keep_others_out() {
    let mut cluster = Cluster::prepare().incomplete();
    let plain = cluster.server_command(0);
    let mut limited = with_200_files(&plain);
    let log = std::fs::File::create(cluster.log_path(0)).unwrap();
    let first = Process::spawn(limited.stderr(log));
    cluster.start_server(1);
    await_writes(&cluster, 0);
    let address = cluster.endpoint(0).replace("http://", "");
    let mut flags = plain.get_args().skip_while(|it| *it != "--peer-listen");
    let peer_address = flags.nth(1).unwrap().to_str().unwrap();
    let clients: Vec<_> = [[peer_address; 200], [address.as_str(); 200]]
        .as_flattened()
        .iter()
        .map(|it| TcpStream::connect(it).unwrap())
        .collect();
    eventually("the limit is reached", || {
        log_of(&cluster, 0)
            .contains("the port is full")
            .then_some(())
    });
    let open = std::fs::read_dir(format!("/proc/{}/fd", first.id())).unwrap();
    assert!(open.count() < 150);
    let mut put = quorate();
    put.args([
        "--endpoints",
        &address,
        "--timeout",
        "5s",
        "kv",
        "put",
        "a",
        "1",
    ]);
    run(&mut put).ok();
    let status = run(&mut ask(&address, &["status"]));
    assert!(status.out.contains("client port is full"), "{status:?}");
    drop(clients);
}

#[test]
#[ignore = "variant"]
fn websockets_of_watchers_cannot_keep_others_out() {
    let mut cluster = Cluster::prepare().incomplete();
    let plain = cluster.server_command(0);
    let mut limited = with_200_files(&plain);
    let _first = Process::spawn(limited.stderr(Stdio::null()));
    cluster.start_server(1);
    await_writes(&cluster, 0);
    let upgrade = "GET /v3/watch HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    let watcher = |_| {
        let mut socket = TcpStream::connect(cluster.endpoint(0).replace("http://", "")).unwrap();
        let patience = Duration::from_secs(20);
        socket.set_read_timeout(Some(patience)).unwrap();
        socket.write_all(upgrade.as_bytes()).unwrap();
        let mut status = [0; 12];
        socket.read_exact(&mut status).unwrap();
        assert_eq!(&status, b"HTTP/1.1 101");
        socket
    };
    let _watchers = Vec::from_iter((0..120).map(watcher));
    run(&mut ask(&cluster.endpoint(0), &["kv", "put", "a", "1"])).ok();
}

#[test]
fn a_clone_of_a_server_is_refused_and_named() {
    let mut cluster = Cluster::start();
    let (original, copy) = (
        cluster.data_dir(0).to_owned(),
        cluster.directory().join("clone"),
    );
    cluster.server(0).signal(Signal::STOP);
    run(Command::new("cp").arg("-a").args([&original, &copy])).ok();
    cluster.server(0).signal(Signal::CONT);
    cluster.place(0, &copy);
    let ports: Vec<_> = free_ports(2)
        .iter()
        .map(|it| format!("127.0.0.1:{it}"))
        .collect();
    let mut clone = cluster.server_command_on(0, &ports[0], &ports[1]);
    let _clone = Process::spawn(clone.stderr(Stdio::null()));
    for at in [1, 2] {
        eventually("the clone is named", || {
            let log = log_of(&cluster, at);
            log.contains("a second process claims to be member 1")
                .then_some(())
        });
    }
    eventually("`status` names it", || {
        let said = cluster.run(&["status"]);
        (said
            .out
            .contains("it refuses server 1 at 127.0.0.1: a second process"))
        .then_some(())
    });
    cluster.kill_server(2);
    await_writes(&cluster, 0);
}

#[test]
#[ignore = "variant"]
fn members_that_were_restored_from_different_snapshots_refuse_each_other() {
    let old = Cluster::start();
    let mut new = Cluster::prepare();
    let file = |at: usize| old.directory().join(format!("saved-{at}"));
    for at in 0..2 {
        old.run(&["kv", "put", "k", &format!("v{at}")]).ok();
        old.run(&["snapshot", "save", file(at).to_str().unwrap()])
            .ok();
    }
    for at in 0..3 {
        let server = new.server_command(at);
        let mut restore = quorate();
        restore.args(["snapshot", "restore", "--epoch", "1"]);
        restore.arg(file(at / 2));
        run(restore.args(server.get_args().skip_while(|it| *it != "--name"))).ok();
    }
    (0..3).for_each(|at| new.start_server(at));
    let get = |at: usize| run(&mut ask(&new.endpoint(at), &["kv", "get", "k"]));
    eventually("the two equal members serve", || {
        get(0).out.contains("v0").then_some(())
    });
    eventually("the third is named", || {
        log_of(&new, 2)
            .contains("restored from different snapshots")
            .then_some(())
    });
    eventually("`status` names it", || {
        let said = run(&mut ask(&new.endpoint(0), &["status"]));
        (said
            .out
            .contains("it refuses server 3 at 127.0.0.1: the two servers"))
        .then_some(())
    });
    assert_ne!(get(2).code, 0);
}

#[test]
#[ignore = "variant"]
fn status_names_a_member_that_was_not_restored_with_the_others() {
    let (old, mut new) = (Cluster::start(), Cluster::prepare());
    let file = old.directory().join("saved");
    old.run(&["snapshot", "save", file.to_str().unwrap()]).ok();
    let server = new.server_command(0);
    let mut restore = quorate();
    restore.args(["snapshot", "restore", "--epoch=1"]).arg(file);
    run(restore.args(server.get_args().skip_while(|it| *it != "--name"))).ok();
    (0..2).for_each(|at| new.start_server(at));
    eventually("`status` names the cause", || {
        let said = new.run(&["status"]);
        said.out.contains("one of them was restored").then_some(())
    });
}

#[tokio::test]
#[ignore = "variant"]
async fn a_restore_waits_for_the_ttl_of_a_node_in_any_epoch() {
    let (old, new) = (Cluster::start(), Cluster::prepare());
    let node = quorate_client::NodeSpec::new(quorate_client::NodeName::new("n").unwrap());
    let options = quorate_client::SessionOptions {
        ttl: Duration::from_secs(120),
        ..quorate_client::SessionOptions::for_node(node)
    };
    let _session = old.client().open_session(options).await.unwrap();
    let file = old.directory().join("saved");
    old.run(&["snapshot", "save", file.to_str().unwrap()]).ok();
    for (at, epoch) in ["1", "2", "5"].into_iter().enumerate() {
        let server = new.server_command(at);
        let mut restore = quorate();
        restore.args(["snapshot", "restore", "--epoch", epoch]);
        restore.arg(&file);
        let out = run(restore.args(server.get_args().skip_while(|it| *it != "--name"))).ok();
        assert!(out.contains("nobody leads for 121."), "{out}");
    }
}

#[tokio::test]
#[ignore = "variant"]
async fn a_restore_waits_for_leases_that_may_hold_locks_and_warns_of_longer_ones() {
    let (old, new) = (Cluster::start(), Cluster::prepare());
    let client = quorate_client::Client::lazy([old.endpoint(0)], Default::default()).unwrap();
    let mut sessions = Vec::new();
    for seconds in [120, 3_600] {
        let options = quorate_client::SessionOptions {
            ttl: Duration::from_secs(seconds),
            ..Default::default()
        };
        sessions.push(client.open_session(options).await.unwrap());
    }
    let file = old.directory().join("saved");
    old.run(&["snapshot", "save", file.to_str().unwrap()]).ok();
    let server = new.server_command(0);
    let mut restore = quorate();
    restore.args(["snapshot", "restore", "--epoch=1"]).arg(file);
    let said = run(restore.args(server.get_args().skip_while(|it| *it != "--name")));
    assert!(said.out.contains("nobody leads for 121."), "{}", said.out);
    assert!(said.err.contains("--ttl-longest 3600s"), "{}", said.err);
}

/// Passes each new connection on to the chosen one of two addresses. Returns its own address, and
/// the connections in their order.
fn balance(targets: [String; 2], chosen: Arc<AtomicUsize>) -> (String, Receiver<TcpStream>) {
    let (accepted, connections) = channel();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&targets[chosen.load(Ordering::SeqCst)]) else {
                continue;
            };
            let _ = accepted.send(client.try_clone().unwrap());
            let back = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (mut from, mut to) in [(client, server), back] {
                std::thread::spawn(move || {
                    let mut chunk = [0; 4096];
                    while let Ok(read @ 1..) = from.read(&mut chunk) {
                        let _ = to.write_all(&chunk[..read]);
                    }
                    let _ = to.shutdown(Shutdown::Write);
                });
            }
        }
    });
    (address, connections)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_behind_a_balancer_leaves_a_server_without_a_leader() {
    let mut cut_off = Cluster::prepare();
    cut_off.start_server(0);
    let served = Cluster::single();
    let targets = [&cut_off, &served].map(|it| it.endpoint(0).replace("http://", ""));
    let chosen = Arc::new(AtomicUsize::new(0));
    let (endpoint, _) = balance(targets, Arc::clone(&chosen));
    let options = quorate_client::ClientOptions {
        timeout: Duration::from_secs(30),
        ..Default::default()
    };
    let client = quorate_client::Client::connect([endpoint], options)
        .await
        .unwrap();
    chosen.store(1, Ordering::SeqCst);
    let name = quorate_client::GroupName::new("g").unwrap();
    client
        .create_groups(vec![(name, Default::default())])
        .await
        .unwrap();
}

#[test]
#[ignore = "variant"]
fn advice_behind_a_balancer_names_the_server_whose_history_is_missing() {
    let mut cluster = Cluster::start();
    let targets = [0, 1].map(|it| cluster.endpoint(it).replace("http://", ""));
    let (endpoint, _) = balance(targets, Arc::default());
    let missing = || {
        let said = run(quorate().args(["advise", "-o", "json", "--endpoints", &endpoint]));
        let found: serde_json::Value = said.out.parse().unwrap_or_default();
        found["missing"].to_string()
    };
    eventually("all histories", || (missing() == "[]").then_some(()));
    cluster.server(2).kill();
    eventually("one is missing", || {
        missing().contains("server 3 at").then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn a_client_behind_a_balancer_leaves_a_server_that_never_answers() {
    let (frozen, served) = (TcpListener::bind("127.0.0.1:0").unwrap(), Cluster::single());
    let targets = [
        frozen.local_addr().unwrap().to_string(),
        served.endpoint(0).replace("http://", ""),
    ];
    let chosen = Arc::new(AtomicUsize::new(0));
    let (endpoint, connections) = balance(targets, Arc::clone(&chosen));
    let client = quorate_client::Client::lazy([endpoint], Default::default()).unwrap();
    let options = quorate_client::SessionOptions {
        // HTTP/2 itself gives a connection up after ten seconds.
        open_timeout: Duration::from_secs(9),
        ..Default::default()
    };
    let opening = tokio::spawn(async move { client.open_session(options).await.map(drop) });
    let _first = connections.recv().unwrap();
    chosen.store(1, Ordering::SeqCst);
    opening.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn a_holder_behind_a_balancer_keeps_its_command_when_its_server_freezes() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader().await;
    let frozen = (leader + 1) % 3;
    let targets = [frozen, leader].map(|at| cluster.endpoint(at).replace("http://", ""));
    let chosen = Arc::new(AtomicUsize::new(0));
    let (endpoint, connections) = balance(targets, Arc::clone(&chosen));
    let notes = cluster.directory().join("notes");
    let script = "echo began >> $NOTES; trap 'echo stopped >> $NOTES' TERM; sleep 600 & wait";
    let mut contend = ask(
        &endpoint,
        &["contend", "g", "--create", "--ttl", "16s", "--"],
    );
    let _holder = Process::spawn(contend.args(["sh", "-c", script]).env("NOTES", &notes));
    let noted = || std::fs::read_to_string(&notes).unwrap_or_default();
    eventually("COMMAND runs", || (noted() == "began\n").then_some(()));
    connections.try_iter().for_each(drop);
    cluster.server(frozen).signal(Signal::STOP);
    let frozen_at = tokio::time::Instant::now();
    // The balancer notices late: the first two attempts reach the frozen server again.
    connections.iter().take(2).for_each(drop);
    chosen.store(1, Ordering::SeqCst);
    // Nothing is to happen, until after the lease that the frozen server gave.
    tokio::time::sleep_until(frozen_at + Duration::from_secs(16)).await;
    assert_eq!(noted(), "began\n");
}

#[test]
#[ignore = "variant"]
fn an_agent_that_cannot_hear_its_orders_counts_as_away() {
    let cluster = Cluster::single();
    await_writes(&cluster, 0);
    let closed = format!("127.0.0.1:{}", free_ports(1)[0]);
    let chosen = Arc::new(AtomicUsize::new(0));
    let targets = [cluster.endpoint(0).replace("http://", ""), closed];
    let (endpoint, connections) = balance(targets, Arc::clone(&chosen));
    let file = cluster.directory().join("agent.toml");
    std::fs::write(&file, "node = 'n1'\ncommands = {}\n").unwrap();
    let mut agent = ask(&endpoint, &["agent", "--ttl", "3s", "--config"]);
    let _agent = Process::spawn(agent.arg(file).env("XDG_STATE_HOME", cluster.directory()));
    let is_listed = || cluster.run(&["op", "agents"]).ok().contains("n1");
    eventually("the agent is there", || is_listed().then_some(()));
    chosen.store(1, Ordering::SeqCst);
    // The first one has its session.
    for calls in connections.try_iter().skip(1) {
        let _ = calls.shutdown(Shutdown::Both);
    }
    eventually("the agent is away", || (!is_listed()).then_some(()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn a_node_that_is_late_for_its_orders_keeps_its_session_and_refuses_them() {
    use quorate_client::{NodeHealth, NodeName, NodeSpec, SessionOptions, StepOutcome};
    let cluster = Cluster::single();
    let (node, ttl) = (NodeName::new("n1").unwrap(), Duration::from_secs(3));
    let options = SessionOptions {
        ttl,
        node: Some(NodeSpec::new(node.clone())),
        ..Default::default()
    };
    let (session, _events) = cluster.client().open_session(options).await.unwrap();
    let agent = quorate_client::api::AgentView {
        node,
        labels: Default::default(),
        commands: ["work".to_owned()].into(),
    };
    session
        .offer_agent(
            &agent,
            &NodeHealth::Unchecked,
            quorate_client::Revision::ZERO,
        )
        .await
        .unwrap();
    let mut serving = Box::pin(session.serve_orders(async |_, _| StepOutcome::Done.into()));
    cluster
        .run(&["op", "run", "rolling", "--tries", "1", "work"])
        .ok();
    // Asked any sooner, the servers could answer without the order.
    eventually("the step is ordered", || {
        cluster
            .run(&["op", "show", "1"])
            .ok()
            .lines()
            .any(|it| it.contains("n1") && it.contains("running"))
            .then_some(())
    });
    assert!(futures_util::FutureExt::now_or_never(&mut serving).is_none());
    // The silence itself is what is tested.
    tokio::time::sleep(2 * ttl).await;
    let mut watch = cluster.quorate(&["op", "watch", "1"]);
    let watched = tokio::select! {
        ended = serving => panic!("the session is over: {ended:?}"),
        watched = tokio::task::spawn_blocking(move || run(&mut watch)) => watched.unwrap(),
    };
    assert!(watched.out.contains("too late"), "{watched:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn a_session_is_resumed_past_any_number_of_silent_servers() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader().await;
    let silent = [(); 5].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let mut endpoints = vec![cluster.endpoint((leader + 1) % 3)];
    endpoints.extend(silent.iter().map(|it| it.local_addr().unwrap().to_string()));
    endpoints.push(cluster.endpoint(leader));
    let client = quorate_client::Client::lazy(endpoints, Default::default()).unwrap();
    let ttl = Duration::from_secs(6);
    let options = quorate_client::SessionOptions {
        ttl,
        open_timeout: 5 * ttl,
        ..Default::default()
    };
    let (session, _events) = client.open_session(options).await.unwrap();
    cluster.kill_server((leader + 1) % 3);
    // A client that tried the silent servers one by one would have lost its session by then.
    tokio::time::sleep(2 * ttl).await;
    assert!(!session.is_over());
}
