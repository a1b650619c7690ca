//! Clusters with one planted fault get its advice, and following that removes the symptom.

use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use crate::support::{Cluster, Process, eventually};

fn run(cluster: &Cluster, words: &str) -> String {
    cluster.run(&Vec::from_iter(words.split(' '))).ok()
}

fn findings(cluster: &Cluster) -> Value {
    run(cluster, "advise -o json").parse().unwrap()
}

/// A busy test machine may really have a slow disk.
fn advice(cluster: &Cluster) -> Vec<Value> {
    let mut all = findings(cluster)["advice"].as_array().unwrap().clone();
    all.retain(|it| it["code"] != "slow_disk");
    all
}

fn command(cluster: &Cluster, code: &str) -> Option<String> {
    let found = advice(cluster).into_iter().find(|it| it["code"] == code)?;
    Some(found["command"].as_str()?.to_owned())
}

/// The value in the advised command.
fn advised(cluster: &Cluster, code: &str) -> String {
    eventually(code, || command(cluster, code))
        .split(' ')
        .nth(3)
        .unwrap()
        .to_owned()
}

fn node(cluster: &Cluster, name: &str, ttl: &str) -> Process {
    Process::spawn(&mut cluster.quorate(&[
        "contend", name, "--create", "--name", name, "--ttl", ttl, "--", "sleep", "600",
    ]))
}

fn await_phase(cluster: &Cluster, group: &str, phase: &str) -> Value {
    eventually(phase, || {
        let why: Value = cluster
            .run(&["why", group, "-o", "json"])
            .out
            .parse()
            .ok()?;
        (why["state"]["phase"] == phase).then(|| why["state"]["tenure"].clone())
    })
}

/// The pause is the fault, so it is a fixed time.
fn pause(process: &Process, ms: u64) {
    process.signal(Signal::STOP);
    sleep(Duration::from_millis(ms));
    process.signal(Signal::CONT);
}

#[test]
fn pauses_need_a_longer_ttl() {
    let cluster = Cluster::start();
    let mut short = node(&cluster, "n1", "1s");
    for _ in 0..4 {
        await_phase(&cluster, "n1", "active");
        pause(&short, 1_800);
    }
    let ttl = advised(&cluster, "ttl_too_short");
    assert!(findings(&cluster)["failovers"]["expired"]["leaderless_ms"].as_u64() >= Some(2_000));
    // A restart under another name has not followed the advice.
    let mut renamed = node(&cluster, "n2", "1s");
    await_phase(&cluster, "n2", "active");
    short.kill();
    await_phase(&cluster, "n1", "vacant");
    assert_eq!(advised(&cluster, "ttl_too_short"), ttl);
    renamed.kill();
    await_phase(&cluster, "n2", "vacant");
    let long = node(&cluster, "n1", &ttl);
    let tenure = await_phase(&cluster, "n1", "active");
    pause(&long, 1_800);
    assert_eq!(await_phase(&cluster, "n1", "active"), tenure);
    assert_eq!(command(&cluster, "ttl_too_short"), None);
}

#[test]
#[ignore = "variant"]
fn a_crash_loop_is_flapping_and_needs_no_longer_ttl() {
    let cluster = Cluster::start();
    run(&cluster, "group create n1 --cooldown 0s");
    let mut flapping = node(&cluster, "n1", "1s");
    for _ in 0..4 {
        await_phase(&cluster, "n1", "active");
        flapping.kill();
        await_phase(&cluster, "n1", "vacant");
        flapping = node(&cluster, "n1", "1s");
    }
    await_phase(&cluster, "n1", "active");
    let priority = advised(&cluster, "node_flaps");
    assert_eq!(command(&cluster, "ttl_too_short"), None);
    flapping.kill();
    await_phase(&cluster, "n1", "vacant");
    let contend = |words: &str| {
        let words = format!("contend n1 {words} -- sleep 600");
        Process::spawn(&mut cluster.quorate(&Vec::from_iter(words.split(' '))))
    };
    // Alone it still leads, and with a second contender its crashes cost nothing.
    let mut flapping = contend(&format!("--name n1 --ttl 1s --priority {priority}"));
    await_phase(&cluster, "n1", "active");
    let _steady = contend("--name n2 --ttl 30s");
    eventually("n2 leads", || {
        run(&cluster, "why n1").contains("active, n2").then_some(())
    });
    let tenure = await_phase(&cluster, "n1", "active");
    flapping.kill();
    assert_eq!(await_phase(&cluster, "n1", "active"), tenure);
}

#[test]
#[ignore = "variant"]
fn crashes_without_pauses_allow_a_shorter_ttl() {
    // The advised TTL is at least four election timeouts.
    let cluster = Cluster::start_timed();
    let names = Vec::from_iter((0..15).map(|it| format!("n{it}")));
    let mut nodes = Vec::from_iter(names.iter().map(|it| node(&cluster, it, "15s")));
    for (name, node) in names.iter().zip(&mut nodes).take(3) {
        await_phase(&cluster, name, "active");
        node.kill();
    }
    let ttl = advised(&cluster, "ttl_too_long");
    let mut quick = node(&cluster, "n0", &ttl);
    await_phase(&cluster, "n0", "active");
    // Those with the long TTL die first, and still lead when the other's group is free.
    nodes.clear();
    quick.kill();
    await_phase(&cluster, "n0", "vacant");
    assert!(run(&cluster, "why n14").contains("active, n14"));
}

/// The leading server's index, its term, and the followers' longest timeout in milliseconds.
fn leader(cluster: &Cluster) -> (usize, u64, u64) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    eventually("a leader", || {
        let status = runtime
            .block_on(async { cluster.client().status().await })
            .ok()?;
        let timeout_us = status
            .timing
            .voters
            .iter()
            .map(|it| it.detection_timeout_us)
            .max()?;
        Some((
            status.leader?.0 as usize - 1,
            status.term.0,
            timeout_us / 1_000,
        ))
    })
}

#[test]
#[ignore = "variant"]
fn a_leader_that_pauses_needs_a_longer_election_timeout() {
    let mut cluster = Cluster::prepare().timed().started(&[
        "--detection-max-ms",
        "500",
        "--heartbeat-max-ms",
        "50",
    ]);
    let timeout = eventually("advice", || {
        pause(cluster.server(leader(&cluster).0), 1_200);
        command(&cluster, "election_timeout_too_short")
    });
    cluster.flags = timeout
        .split(' ')
        .skip(2)
        .take(4)
        .map(str::to_owned)
        .collect();
    for n in 0..3 {
        cluster.server(n).signal(Signal::TERM);
        cluster.take_server(n).wait();
        cluster.start_server(n);
        cluster.wait_ready();
    }
    let (at, term, _) = eventually("the new timeout", || {
        Some(leader(&cluster)).filter(|it| it.2 > 1_500)
    });
    pause(cluster.server(at), 1_200);
    assert_eq!(leader(&cluster).1, term);
    assert_eq!(command(&cluster, "election_timeout_too_short"), None);
    let saved = |n| std::fs::read_to_string(cluster.data_dir(n).join("history.json")).unwrap();
    assert!((0..3).any(|n| saved(n).contains("silent_ms")));
}

#[test]
#[ignore = "variant"]
fn a_very_short_election_timeout_is_found_too() {
    let flags =
        "--heartbeat-min-ms 20 --heartbeat-max-ms 20 --detection-min-ms 60 --detection-max-ms 60";
    let mut cluster = Cluster::prepare()
        .timed()
        .started(&Vec::from_iter(flags.split(' ')));
    eventually("advice", || {
        pause(cluster.server(leader(&cluster).0), 90);
        command(&cluster, "election_timeout_too_short")
    });
}

#[test]
#[ignore = "variant"]
fn two_voters_in_one_zone_get_advice_and_a_healthy_cluster_none() {
    let cluster = Cluster::start();
    let _node = node(&cluster, "n1", "10s");
    await_phase(&cluster, "n1", "active");
    for (member, zone) in [(1, "a"), (2, "a"), (3, "b")] {
        run(&cluster, &format!("member update {member} --region {zone}"));
    }
    assert!(run(&cluster, "advise").contains("servers of region a, the others have no quorum"));
    run(&cluster, "member update 2 --region c");
    run(&cluster, "member shape 3/1 --yes");
    assert_eq!(advised(&cluster, "zone_breaks_quorum"), "majority");
    run(&cluster, "member shape majority --yes");
    eventually("no advice", || advice(&cluster).is_empty().then_some(()));
    assert!(run(&cluster, "advise").contains("too little data"));
}

#[test]
#[ignore = "variant"]
fn a_history_that_grows_fills_the_quota_until_it_is_compacted() {
    let cluster = Cluster::start_with(&["--quota-backend-bytes", "100000000"]);
    let put = || {
        run(
            &cluster,
            &format!("kv put k {} -o json", "x".repeat(100_000)),
        )
    };
    let began = Instant::now();
    // On a busy machine the growth is uneven, so the forecast can come and go.
    let is_forecast = || {
        command(&cluster, "quota_runs_out").is_some()
            && run(&cluster, "advise").contains("runs out in about")
    };
    while !is_forecast() {
        assert!(began.elapsed() < Duration::from_mins(2));
        put();
    }

    let revision = &put().parse::<Value>().unwrap()["revision"];
    run(&cluster, &format!("kv compact {revision} --physical"));
    eventually("no advice", || {
        command(&cluster, "quota_runs_out").is_none().then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn a_redis_that_hangs_needs_a_longer_ttl() {
    if !crate::support::redis_set::has_redis() {
        return;
    }
    let set = crate::support::redis_set::Set::started(3);
    for _ in 0..4 {
        let old = set.wait_well();
        let redis = set.nodes[old].redis.as_ref().unwrap();
        redis.signal(Signal::STOP);
        set.wait_primary(old);
        redis.signal(Signal::CONT);
    }
    advised(&set.cluster, "ttl_too_short");
    let found = findings(&set.cluster);
    // The agent releases the tenure and closes its session, and either may end the tenure.
    let causes = found["causes"].as_array().unwrap().iter();
    let hangs = causes.filter(|it| it["cause"] == "database_hung");
    let leaderless_ms = hangs.filter_map(|it| it["groups"]["leaderless_ms"].as_u64());
    assert!(leaderless_ms.sum::<u64>() >= 6_000, "{found}");
}

#[test]
#[ignore = "variant"]
fn a_leader_without_answers_needs_a_longer_election_timeout_and_a_handover_does_not() {
    let mut cluster = Cluster::prepare().timed().started(&[
        "--detection-max-ms",
        "500",
        "--heartbeat-max-ms",
        "50",
    ]);
    run(&cluster, "transfer-leader");
    assert_eq!(command(&cluster, "election_timeout_too_short"), None);
    eventually("advice", || {
        let at = leader(&cluster).0;
        let (one, other) = ((at + 1) % 3, (at + 2) % 3);
        cluster.server(one).signal(Signal::STOP);
        pause(cluster.server(other), 1_200);
        cluster.server(one).signal(Signal::CONT);
        command(&cluster, "election_timeout_too_short")
    });
}

#[test]
#[ignore = "variant"]
fn contenders_that_die_together_count_each_leaderless_moment_once() {
    let cluster = Cluster::start_with(&[]);
    let mut nodes = Vec::new();
    for (name, ttl) in [("a", "3s"), ("b", "5s"), ("c", "7s")] {
        nodes.push(Process::spawn(&mut cluster.quorate(&[
            "contend", "g", "--create", "--name", name, "--ttl", ttl, "--", "sleep", "600",
        ])));
        eventually("it contends", || {
            let why = cluster.run(&["why", "g", "-o", "json"]).out;
            why.contains(&format!("\"{name}\"")).then_some(())
        });
    }
    let since = Instant::now();
    nodes.iter().for_each(|it| it.signal(Signal::KILL));
    await_phase(&cluster, "g", "vacant");
    let counted_ms = eventually("the failovers are counted", || {
        findings(&cluster)["failovers"]["expired"]["leaderless_ms"].as_u64()
    });
    // The first TTL began at the last keep-alive before the kill.
    let real_ms = since.elapsed().as_millis() as u64 + 3_000;
    assert!(counted_ms <= real_ms, "{counted_ms} of {real_ms} ms");
}
