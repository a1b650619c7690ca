//! A replica that loads a full sync holds up no failover, and confirms nothing afterwards.

use crate::support::eventually;
use crate::support::redis_set::{Set, has_redis, module};

/// Each key takes 50 ms to load, and the server answers in between.
const SLOW_LOAD: &str = "key-load-delay 50000\nloading-process-events-interval-bytes 1024\n";
const KEYS: usize = 4_000;

fn fill(set: &Set) {
    let script =
        "for key = 1, ARGV[1] do redis.call('set', key, string.rep(redis.sha1hex(key), 30)) end";
    set.redis(0, &["config", "set", "rdbcompression", "no"]);
    set.redis(0, &["eval", script, "0", &KEYS.to_string()]);
    set.write(0, "filled");
}

fn is_loading(set: &Set, n: usize) -> bool {
    set.redis(n, &["info", "persistence"])
        .contains("\nloading:1")
}

fn await_load(set: &Set, n: usize) {
    eventually("it loads", || is_loading(set, n).then_some(()));
}

fn finish_load(set: &Set, n: usize) {
    assert_eq!(
        set.redis(n, &["config", "set", "key-load-delay", "0"]),
        "OK"
    );
}

/// Kills the primary, and expects another before the replica has loaded.
fn fail_over_beside(set: &mut Set, loader: usize) {
    await_load(set, loader);
    set.nodes[0].redis = None;
    let primary = set.wait_primary(0);
    assert_eq!(set.redis(primary, &["incr", "filled"]), "2");
    assert!(is_loading(set, loader));
    finish_load(set, loader);
    set.configure_redis(0, &module());
    set.start_redis(0);
    set.wait_well();
    set.write(primary, "last");
    assert_eq!(set.redis(loader, &["dbsize"]), (KEYS + 3).to_string());
}

#[test]
fn primary_is_replaced_while_a_new_replica_loads() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(4);
    fill(&set);
    set.configure_redis(3, &(module() + SLOW_LOAD));
    set.start_redis(3);
    set.start_agent(3);
    set.run(&["add", "db", "n3"]).ok();
    fail_over_beside(&mut set, 3);
}

#[test]
#[ignore = "variant"]
fn primary_is_replaced_while_a_replica_that_fell_behind_loads() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(&format!("{SLOW_LOAD}repl-backlog-size 16kb\n"), "");
    set.redis(
        2,
        &[
            "config",
            "set",
            "masterauth",
            "wrong",
            "masteruser",
            "nobody",
        ],
    );
    set.redis(2, &["client", "kill", "type", "master"]);
    fill(&set);
    set.redis(2, &["config", "set", "masterauth", "", "masteruser", ""]);
    fail_over_beside(&mut set, 2);
}

#[test]
#[ignore = "variant"]
fn replica_that_is_parked_while_it_loads_never_acknowledges() {
    for diskless in ["yes", "no"].into_iter().filter(|_| has_redis()) {
        let mut set = Set::prepare(2);
        set.configure_redis(0, &format!("repl-diskless-sync {diskless}\n"));
        set.configure_redis(1, &(module() + SLOW_LOAD));
        (0..2).for_each(|n| set.start_redis(n));
        fill(&set);
        set.redis(
            1,
            &["replicaof", "127.0.0.1", &set.nodes[0].port.to_string()],
        );
        await_load(&set, 1);
        set.redis(0, &["config", "resetstat"]);
        assert!(
            set.redis(1, &["quorate.fence", "PARK"])
                .parse::<u64>()
                .is_ok()
        );
        finish_load(&set, 1);
        eventually("it is parked", || {
            let info = set.redis(1, &["info", "replication", "quorate"]);
            (info.contains("master_port:0") && info.contains("parking:0")).then_some(())
        });
        assert!(!set.redis(0, &["info", "commandstats"]).contains("replconf"));
    }
}
