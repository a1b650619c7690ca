//! Planted incidents: `advise`, the trace, the console's API and the audit log name the cause, and
//! agree with an outside client on the length.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use rustix::process::Signal;
use serde_json::Value;

use crate::support::collector::{Collector, attribute, environment, hex};
use crate::support::redis_set::{Set, has_redis, module};
use crate::support::{Cluster, Process, eventually, get, reserve_processes};

/// A busy machine delays the start of a command, which no server sees.
const SLACK_MS: u64 = 2_500;
/// The command of each leader. It writes the time in milliseconds, also to a file for its tenure.
const BEAT: &str =
    "date +%s%3N >began-$QUORATE_TENURE; while date +%s%3N >>beats; do sleep .1; done";

struct Traced {
    collector: Collector,
    _runtime: tokio::runtime::Runtime,
}

fn start(servers: usize) -> (Cluster, Traced) {
    let (listener, collector) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        Collector::default(),
    );
    let mut cluster = Cluster::of(servers);
    cluster.environment = environment(&listener, "grpc");
    let _runtime = collector.serve(listener);
    let cluster = cluster.started(&[]);
    cluster.run(&["audit", "on"]).ok();
    (
        cluster,
        Traced {
            collector,
            _runtime,
        },
    )
}

fn advice(cluster: &Cluster) -> Value {
    cluster.run(&["advise", "-o", "json"]).ok().parse().unwrap()
}

impl Traced {
    /// Checks all four accounts of the one outage with this cause.
    fn check(&self, cluster: &Cluster, cause: &str, words: &str, measured_ms: u64) {
        let has_cause = |outage: &&Value| outage["cause"] == cause;
        let line = eventually(words, || {
            let log = cluster.run(&["audit", "all"]).ok();
            log.lines()
                .find(|line| line.contains(words) && !line.contains("at least"))
                .map(str::to_owned)
        });
        let span = (self.collector)
            .find(|span| attribute(span, "quorate.outage.cause").as_deref() == Some(cause));
        let length_ms = (span.end_time_unix_nano - span.start_time_unix_nano) / 1_000_000;
        eprintln!("{cause}: recorded {length_ms} ms, measured {measured_ms} ms: {line}");
        assert!(
            length_ms.abs_diff(measured_ms) <= measured_ms / 5 + SLACK_MS,
            "a client saw {measured_ms} ms: {line}"
        );
        for endpoint in cluster.endpoints() {
            let answer = get(&endpoint, "/api/v1/outages");
            let page: Value = answer.split_once("\r\n\r\n").unwrap().1.parse().unwrap();
            let shown = Vec::from_iter(page["items"].as_array().unwrap().iter().filter(has_cause));
            let [shown] = shown[..] else { panic!("{page}") };
            assert_eq!(shown["length_ms"], length_ms);
            assert_eq!(shown["trace"], hex(&span.trace_id));
            assert!(line.ends_with(shown["what"].as_str().unwrap()), "{line}");
            let token = shown["tenures"][0][1].to_string();
            assert_eq!(attribute(&span, "quorate.token"), Some(token));
        }
        eventually("advice has the same", || {
            let advice = advice(cluster);
            let sum = advice["causes"].as_array()?.iter().find(has_cause)?;
            (sum["longest_ms"] == length_ms && sum["outages"] == 1).then_some(())
        });
        assert!(cluster.run(&["advise"]).ok().contains(words));
    }
}

fn contend(cluster: &Cluster, name: &str, ttl: &str) -> Process {
    let words = [
        "contend", "g", "--create", "--name", name, "--ttl", ttl, "--",
    ];
    let mut command = cluster.quorate(&words);
    let node = Process::spawn(
        command
            .args(["sh", "-c", BEAT])
            .current_dir(cluster.directory()),
    );
    eventually("it contends", || {
        cluster.run(&["why", "g"]).out.contains(name).then_some(())
    });
    node
}

fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64
}

fn beats(cluster: &Cluster) -> Vec<u64> {
    let text = std::fs::read_to_string(cluster.directory().join("beats")).unwrap_or_default();
    text.lines().flat_map(str::parse).collect()
}

fn await_beat(cluster: &Cluster) -> u64 {
    let since_ms = now_ms();
    eventually("a leader works", || {
        beats(cluster).into_iter().find(|at| *at > since_ms)
    })
}

fn second_tenure_began(cluster: &Cluster) -> u64 {
    eventually("the successor works", || {
        let text = std::fs::read_to_string(cluster.directory().join("began-2")).ok()?;
        text.trim().parse().ok()
    })
}

/// Waits until a pause of the beats since then, of about 2 s or more, has ended. Returns its ends.
fn pause_since(cluster: &Cluster, since_ms: u64) -> [u64; 2] {
    eventually("the work goes on", || {
        let beats = beats(cluster);
        let mut pauses = beats.array_windows().copied();
        pauses.find(|[from, to]| *to > since_ms && to.saturating_sub(*from) > 1_900)
    })
}

fn await_saved_dates(cluster: &Cluster) {
    eventually("the server has saved when the tenure began", || {
        let saved = std::fs::read_to_string(cluster.data_dir(0).join("history.json")).ok()?;
        saved.contains("\"dates\":[[").then_some(())
    });
}

fn all_servers_show_the_crash(cluster: &Cluster) {
    for endpoint in cluster.endpoints() {
        eventually("the crash is shown", || {
            let page = get(&endpoint, "/api/v1/outages");
            let is_shown = page.contains("node n1 crashed") && page.contains("\"is_ongoing\":true");
            let is_counted = get(&endpoint, "/metrics").contains("quorate_groups_leaderless 1\n");
            (is_shown && is_counted).then_some(())
        });
    }
}

#[test]
fn a_crash_of_a_node_counts_and_a_handover_does_not() {
    let (cluster, traced) = start(3);
    let (_first, mut second) = (contend(&cluster, "n1", "6s"), contend(&cluster, "n2", "6s"));
    cluster.run(&["group", "transfer", "g", "--to", "n2"]).ok();
    let handover = traced.collector.find(|span| span.name == "handover");
    assert_eq!(attribute(&handover, "quorate.node").unwrap(), "n1");
    let found = advice(&cluster);
    assert_eq!(found["handovers"]["count"], 1);
    assert!(
        found["failovers"].as_object().unwrap().is_empty(),
        "{found}"
    );

    let since_ms = await_beat(&cluster);
    second.kill();
    let [from, to] = pause_since(&cluster, since_ms);
    traced.check(
        &cluster,
        "node_crashed",
        "node n2 crashed; g had no leader",
        to - from,
    );
}

#[test]
#[ignore = "variant"]
fn a_command_that_fails_is_a_crash_also_if_nobody_follows() {
    let cluster = Cluster::start();
    let words = "contend g --create --name n1 -- false";
    assert_eq!(cluster.run(&Vec::from_iter(words.split(' '))).code, 1);
    all_servers_show_the_crash(&cluster);
    let status = cluster.run(&["status"]);
    let text = status.out + &status.err;
    assert!(text.contains("the last leader of g has failed"), "{text}");
    assert!(get(&cluster.endpoint(0), "/api/v1/overview").contains("leader_failed"));
}

#[test]
#[ignore = "variant"]
fn a_command_that_fails_does_not_spoil_the_handover_of_another_group() {
    let cluster = Cluster::single();
    // A long minimum tenure keeps the balancer from moving `x` to n2 before its command fails.
    let create = ["group", "create", "x", "y", "--minimum-tenure", "10m"];
    cluster.run(&create).ok();
    let script = "[ $QUORATE_GROUP = y ] && sleep 600; until [ -e fail ]; do sleep .1; done; false";
    let start = |name, script| {
        let mut command = cluster.quorate(&["contend", "x", "y", "--name", name]);
        command.args(["--", "sh", "-c", script]);
        let node = Process::spawn(command.current_dir(cluster.directory()));
        eventually("it contends", || {
            let contends = |group| cluster.run(&["why", group]).out.contains(name);
            (contends("x") && contends("y")).then_some(())
        });
        node
    };
    let _nodes = [start("n1", script), start("n2", "sleep 600")];
    std::fs::write(cluster.directory().join("fail"), "").unwrap();
    eventually("the successor leads", || {
        let why = cluster.run(&["why", "x"]).out;
        why.contains("active, n2").then_some(())
    });
    cluster.run(&["group", "transfer", "y", "--to", "n2"]).ok();
    let found = eventually("the handover is counted", || {
        Some(advice(&cluster)).filter(|it| it["handovers"]["count"] == 1)
    });
    assert_eq!(found["outages"].as_array().unwrap().len(), 1, "{found}");
    assert_eq!(found["outages"][0]["cause"], "node_crashed");
}

#[test]
#[ignore = "variant"]
fn an_outage_goes_on_through_a_restart_of_the_servers() {
    let (mut cluster, traced) = start(1);
    let mut only = contend(&cluster, "n1", "6s");
    let since_ms = await_beat(&cluster);
    only.kill();
    eventually("it has a first record", || {
        let log = cluster.run(&["audit", "all"]).ok();
        log.contains("node n1 crashed").then_some(())
    });
    cluster.kill_server(0);
    sleep(Duration::from_secs(6));
    cluster.start_server(0);
    cluster.wait_ready();
    all_servers_show_the_crash(&cluster);
    let _successor = contend(&cluster, "n2", "6s");
    let measured_ms = second_tenure_began(&cluster) - since_ms;
    traced.check(&cluster, "node_crashed", "node n1 crashed", measured_ms);
}

#[test]
#[ignore = "variant"]
fn a_frozen_node_is_no_crash() {
    let (cluster, traced) = start(3);
    let (first, _second) = (contend(&cluster, "n1", "9s"), contend(&cluster, "n2", "9s"));
    let since_ms = await_beat(&cluster);
    first.signal(Signal::STOP);
    // Its command goes on to the end of its lease. On a frozen host it would not.
    let to = second_tenure_began(&cluster);
    traced.check(
        &cluster,
        "node_silent",
        "node n1 was frozen or unreachable",
        to - since_ms,
    );
}

#[test]
fn a_power_cut_of_the_servers_counts_from_their_last_quorum() {
    let (mut cluster, traced) = start(3);
    let _node = contend(&cluster, "n1", "6s");
    eventually("all have saved their history", || {
        (0..3)
            .all(|n| cluster.data_dir(n).join("history.json").exists())
            .then_some(())
    });
    // One server is away for longer, which is no outage.
    cluster.kill_server(0);
    sleep(Duration::from_secs(4));
    let since_ms = await_beat(&cluster);
    (1..3).for_each(|n| cluster.kill_server(n));
    sleep(Duration::from_secs(12));
    (0..3).for_each(|n| cluster.start_server(n));
    let [from, to] = pause_since(&cluster, since_ms + 12_000);
    traced.check(
        &cluster,
        "servers_down",
        "the servers had no quorum",
        to - from,
    );
    let found = advice(&cluster);
    assert_eq!(found["outages"].as_array().unwrap().len(), 1, "{found}");
}

#[test]
#[ignore = "variant"]
fn a_leader_that_is_lost_with_the_servers_has_one_outage_from_their_end() {
    let (mut cluster, traced) = start(1);
    let mut lost = contend(&cluster, "n1", "6s");
    await_beat(&cluster);
    await_saved_dates(&cluster);
    let since_ms = await_beat(&cluster);
    cluster.kill_server(0);
    lost.kill();
    sleep(Duration::from_secs(6));
    cluster.start_server(0);
    cluster.wait_ready();
    let _successor = contend(&cluster, "n2", "6s");
    let measured_ms = second_tenure_began(&cluster) - since_ms;
    traced.check(&cluster, "node_silent", "node n1 was", measured_ms);
    eventually("the servers' outage does not count the group again", || {
        let log = cluster.run(&["audit", "all"]).ok();
        log.contains("that alone stopped no leader").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn all_servers_know_the_cause_of_an_outage_that_goes_on() {
    let (cluster, _traced) = start(3);
    let mut only = contend(&cluster, "n1", "6s");
    await_beat(&cluster);
    only.kill();
    all_servers_show_the_crash(&cluster);
}

#[test]
#[ignore = "variant"]
fn a_leader_that_leaves_without_a_successor_causes_an_outage() {
    let (cluster, traced) = start(1);
    let (first, _second) = (
        contend(&cluster, "n1", "6s"),
        contend(&cluster, "n2", "30s"),
    );
    cluster.run(&["node", "cordon", "n2"]).ok();
    let since_ms = await_beat(&cluster);
    first.signal(Signal::TERM);
    sleep(Duration::from_secs(9));
    cluster.run(&["node", "uncordon", "n2"]).ok();
    let measured_ms = second_tenure_began(&cluster) - since_ms;
    traced.check(
        &cluster,
        "no_successor",
        "no successor was ready",
        measured_ms,
    );
}

#[test]
#[ignore = "variant"]
fn a_forced_transfer_counts_the_wait_for_the_old_leader() {
    let (cluster, traced) = start(1);
    let (first, _second) = (
        contend(&cluster, "n1", "30s"),
        contend(&cluster, "n2", "30s"),
    );
    await_beat(&cluster);
    first.signal(Signal::STOP);
    let _order = Process::spawn(&mut cluster.quorate(&["group", "transfer", "g", "--force"]));
    let is_revoked = || get(&cluster.endpoint(0), "/api/v1/groups").contains("revoking");
    eventually("the order has arrived", || is_revoked().then_some(()));
    let since_ms = now_ms();
    sleep(Duration::from_secs(4));
    first.signal(Signal::CONT);
    let measured_ms = second_tenure_began(&cluster) - since_ms;
    traced.check(&cluster, "forced", "an order deposed node n1", measured_ms);
}

fn start_redis() -> Option<(Set, Traced)> {
    has_redis().then(|| {
        reserve_processes(6);
        let (cluster, traced) = start(1);
        let mut set = Set::prepare_on(cluster, 3);
        (0..3).for_each(|n| set.configure_redis(n, &(module() + "appendonly yes\n")));
        set.create();
        (set, traced)
    })
}

/// The milliseconds from a fault of the primary until another Redis takes a write.
fn time_without_writes(set: &Set, old: usize, fault: Signal) -> u64 {
    let takes_write = |port: u16| {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        stream.write_all(b"set probe 1\r\n").ok()?;
        let answer = BufReader::new(stream).lines().next()?.ok()?;
        (answer == "+OK").then_some(())
    };
    let (others, began) = ([(old + 1) % 3, (old + 2) % 3], Instant::now());
    set.nodes[old].redis.as_ref().unwrap().signal(fault);
    while !others
        .iter()
        .any(|n| takes_write(set.nodes[*n].port).is_some())
    {
        assert!(began.elapsed() < Duration::from_mins(1), "no failover");
        sleep(Duration::from_millis(2));
    }
    began.elapsed().as_millis() as u64
}

#[test]
#[ignore = "variant"]
fn a_switch_a_hang_and_a_crash_of_redis_read_differently() {
    let Some((set, traced)) = start_redis() else {
        return;
    };
    set.wait_well();
    set.run(&["switch", "db", "--to", "n1"]).ok();

    let hung = set.wait_well();
    let measured_ms = time_without_writes(&set, hung, Signal::STOP);
    traced.check(
        &set.cluster,
        "database_hung",
        "the database of n1.db hung",
        measured_ms,
    );
    set.nodes[hung].redis.as_ref().unwrap().signal(Signal::CONT);

    let crashed = set.wait_well();
    let measured_ms = time_without_writes(&set, crashed, Signal::KILL);
    let words = format!("the database of n{crashed}.db crashed");
    traced.check(&set.cluster, "database_crashed", &words, measured_ms);

    let log = set.cluster.run(&["audit", "group", "db/0000"]).ok();
    let ends = log.lines().filter(|line| line.contains("no longer leads"));
    let ends = Vec::from_iter(ends.map(|line| line.rsplit_once("): ").unwrap().1));
    assert_eq!(ends, ["it released the group", "it failed", "it failed"]);
}

#[test]
#[ignore = "variant"]
fn a_redis_that_is_lost_while_the_servers_are_down_counts_from_their_outage() {
    let Some((mut set, traced)) = start_redis() else {
        return;
    };
    let await_write = |set: &Set| {
        let takes_write = |n| set.redis(n, &["set", "k", "1"]) == "OK";
        eventually("a write is taken", || (0..3).any(takes_write).then_some(()));
    };
    let primary = set.wait_well();
    await_saved_dates(&set.cluster);
    let began = Instant::now();
    set.cluster.kill_server(0);
    set.nodes[primary].redis = None;
    sleep(Duration::from_secs(8));
    set.cluster.start_server(0);
    await_write(&set);
    let measured_ms = began.elapsed().as_millis() as u64;
    traced.check(&set.cluster, "database_crashed", "crashed", measured_ms);
    set.start_redis(primary);

    // A power cut.
    let primary = set.wait_well();
    let began = Instant::now();
    set.cluster.kill_server(0);
    for node in &mut set.nodes {
        (node.agent, node.redis) = (None, None);
    }
    sleep(Duration::from_secs(8));
    set.cluster.start_server(0);
    for n in [1, 2, 0].map(|it| (primary + it) % 3) {
        set.start_redis(n);
        set.spawn_agent(n);
    }
    await_write(&set);
    let measured_ms = began.elapsed().as_millis() as u64;
    traced.check(
        &set.cluster,
        "node_silent",
        "frozen or unreachable",
        measured_ms,
    );
}

#[test]
#[ignore = "variant"]
fn a_redis_is_down_while_it_takes_no_writes_whatever_its_tenure_says() {
    let Some((set, traced)) = start_redis() else {
        return;
    };
    let primary = set.wait_linked();
    let agent = set.nodes[primary].agent.as_ref().unwrap();
    agent.signal(Signal::STOP);
    sleep(Duration::from_secs(8));
    assert_eq!(set.redis(primary, &["set", "k", "1"]), "OK");
    eventually("no alert says that it takes no writes", || {
        let metrics = get(&set.cluster.endpoint(0), "/metrics");
        metrics
            .contains("quorate_shards_leaderless 0\n")
            .then_some(())
    });
    agent.signal(Signal::CONT);
    traced.check(&set.cluster, "agent_gave_up", "had served on without it", 0);

    let primary = set.wait_well();
    set.run(&["pause", "db"]).ok();
    set.nodes[primary]
        .redis
        .as_ref()
        .unwrap()
        .signal(Signal::STOP);
    eventually("the outage shows while it lasts", || {
        let status = set.cluster.run(&["status"]);
        let advice = set.cluster.run(&["advise"]).out;
        ((status.out + &status.err).contains("the primary is down, and not replaced")
            && advice.contains("hung; db/0000 had no leader for at least"))
        .then_some(())
    });
}
