//! A merge holds what it cannot be sure of, and lists no outcome that a power cut could undo.

use std::path::Path;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_client::divergence::{TailRange, TailReport, TailState};
use quorate_client::{GroupName, NodeName, ShardId, ShardKey};
use quorate_types::RequestId;
use quorate_wire::api::{CONTRACT, Mutation, ReportTail};
use quorate_wire::{ApiClient, ConnectOptions};
use serde_json::Value;

use crate::disk::Freezable;
use crate::divergence::{commands, diverge, divergence, plant_tail, start, wait_state};
use crate::support::redis_set::{Set, has_redis, module};
use crate::support::{eventually, quorate, run};

const SMALL_BACKLOG: &str = "repl-backlog-size 16kb\n";

/// Commands that push all earlier ones out of a small backlog, and leave no key.
fn overflow() -> String {
    format!("set fill {};", "x".repeat(1_000)).repeat(200) + "del fill"
}

/// Brings the former primary back, and merges its tail. Returns the writes with their outcomes.
fn merge(set: &mut Set, old: usize) -> Vec<Value> {
    set.spawn_agent(old);
    wait_state(set, "1", "saved");
    divergence(set, &["merge", "1"]).ok();
    let exported = divergence(set, &["export", "1"]).ok();
    exported.lines().map(|line| line.parse().unwrap()).collect()
}

fn outcomes(writes: &[Value]) -> Vec<&str> {
    let outcomes = writes.iter().map(|write| write["outcome"].as_str());
    outcomes.map(Option::unwrap).collect()
}

#[test]
#[ignore = "variant"]
fn a_database_that_has_keys_only_for_a_moment_is_not_taken_for_another() {
    if !has_redis() {
        return;
    }
    let mut set = start(SMALL_BACKLOG, "");
    let brief = format!(
        "select 5; multi; set fill {}; del fill; exec;",
        "x".repeat(1_000)
    );
    let before = format!("set user:1 kept; {} wait 2 0", brief.repeat(200));
    commands(&set, 0, &before);
    let (old, new) = diverge(&mut set, "select 5; multi; set user:1 x; del user:1; exec");
    assert_eq!(outcomes(&merge(&mut set, old)), ["held"]);
    assert_eq!(commands(&set, new, "get user:1"), "kept");
}

#[test]
#[ignore = "variant"]
fn a_value_that_looks_like_commands_selects_no_database() {
    if !has_redis() {
        return;
    }
    let mut set = start(SMALL_BACKLOG, "");
    // The backlog begins inside this value.
    let select = r"*2\r\n$6\r\nSELECT\r\n$1\r\n5";
    let value = format!(r"{}\r\n{select}", "x".repeat(5 << 20));
    let before = format!("select 5; set n:a 50; select 0; set dump \"{value}\"; wait 2 0");
    commands(&set, 0, &before);
    let (old, new) = diverge(&mut set, "incr n:a; incr n:b");
    assert_eq!(outcomes(&merge(&mut set, old)), ["merged"; 2]);
    let read = commands(&set, new, "mget n:a n:b; select 5; get n:a");
    assert_eq!(read, "1 1 OK 50");
}

#[test]
#[ignore = "variant"]
fn the_keys_that_unnamed_writes_leave_show_their_database() {
    if !has_redis() {
        return;
    }
    let mut set = start(SMALL_BACKLOG, "");
    let before = format!(
        "set user:1 kept; select 3; set user:1 x; {}; wait 2 0",
        overflow()
    );
    commands(&set, 0, &before);
    let (old, new) = diverge(
        &mut set,
        "select 3; del user:1; incr n:a; select 0; incr n:b",
    );
    assert_eq!(outcomes(&merge(&mut set, old)), ["merged"; 3]);
    let read = commands(&set, new, "mget user:1 n:b; select 3; keys *");
    assert_eq!(read, "kept 1 OK n:a");
}

#[test]
#[ignore = "variant"]
fn an_expired_key_does_not_point_to_its_namesake_in_another_database() {
    if !has_redis() {
        return;
    }
    let mut set = start(&format!("{SMALL_BACKLOG}enable-debug-command yes\n"), "");
    let before = format!(
        "mset n:a 1 user:1 kept; select 3; set user:1 x; {}; wait 2 0",
        overflow()
    );
    commands(&set, 0, &before);
    let tail = "debug set-active-expire 0; select 3; del user:1; set n:a 1 px 100";
    let (old, new) = diverge(&mut set, tail);
    assert_eq!(outcomes(&merge(&mut set, old)), ["held"; 2]);
    assert_eq!(commands(&set, new, "get user:1"), "kept");
}

#[test]
#[ignore = "variant"]
fn an_eviction_is_not_repeated_as_a_deletion() {
    if !has_redis() {
        return;
    }
    let evict = "config set maxmemory-policy volatile-random maxmemory 1";
    // Either the settings or the counter no longer show the evictions.
    for hide in [
        "config set maxmemory 0 maxmemory-policy noeviction",
        "config resetstat",
    ] {
        let mut set = start("", "");
        let keys = "set user:1 a ex 900; set user:2 a ex 900; set cache a ex 900; set user:3 a";
        commands(&set, 0, &format!("{keys}; wait 2 0"));
        let rebuild = "multi; del user:3; rpush user:3 b; exec";
        let (old, new) = diverge(&mut set, &format!("{rebuild}; {evict}; dbsize; {hide}"));
        let writes = merge(&mut set, old);
        let mut outcomes = outcomes(&writes);
        outcomes.sort_unstable();
        assert_eq!(outcomes, ["discarded", "held", "held", "merged"], "{hide}");
        let read = commands(&set, new, "mget user:1 user:2; lindex user:3 0");
        assert_eq!(read, "a a b");
    }
}

#[test]
#[ignore = "variant"]
fn a_replica_does_not_take_its_primarys_evictions_for_deletions() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(&set, 0, "set user:1 a ex 900; wait 2 0");
    commands(&set, 0, "acl setuser default -psync -sync");
    commands(&set, 2, "client kill type master");
    let evict = "incr n:a; config set maxmemory-policy volatile-random maxmemory 1; dbsize";
    commands(&set, 0, evict);
    eventually("the replica has the eviction", || {
        (set.redis(1, &["keys", "*"]) == "n:a").then_some(())
    });
    (set.nodes[1].agent, set.nodes[0].agent, set.nodes[0].redis) = (None, None, None);
    eventually("the replica that lacks it is elected", || {
        set.cluster.run(&["accept-loss", "db", "--yes"]);
        set.redis(2, &["role"]).starts_with("master").then_some(())
    });
    let writes = merge(&mut set, 1);
    assert!(
        writes[1]["reason"].to_string().contains("eviction"),
        "{writes:?}"
    );
    assert_eq!(commands(&set, 2, "get user:1"), "a");
}

#[test]
#[ignore = "variant"]
fn an_expired_hash_field_is_not_revived() {
    if !has_redis() {
        return;
    }
    let mut set = start("enable-debug-command yes\n", "");
    if commands(&set, 0, "httl none fields 1 f").contains("unknown command") {
        eprintln!("SKIPPED: this Redis has no expiry times for hash fields");
        return;
    }
    let fields = "hset n:a f 5 g 5; hset n:b f 5 g 5; hset n:c f 5 g 5; hset n:d f 5 g 5";
    let times =
        "hexpire n:a 900 fields 1 f; hexpire n:b 900 fields 1 f; hexpire n:c 900 fields 1 f";
    commands(&set, 0, &format!("{fields}; {times}; wait 2 0"));
    let tail = "hincrby n:a f 1; hincrby n:b f 1; hincrby n:c g 1; hincrby n:d f 1";
    // The time of `n:a` comes before the tail is saved. Like one from before the fork, it is not in
    // the stream, and a parked server does not delete the field.
    let expire = "debug set-active-expire 0; \
        eval \"redis.set_repl(redis.REPL_NONE) redis.call('hpexpire', 'n:a', 50, 'fields', 1, 'f')\" 0";
    let (old, new) = diverge(&mut set, &format!("{tail}; {expire}"));
    commands(
        &set,
        new,
        "hexpire n:a 0 fields 1 f; hexpire n:b 0 fields 1 f",
    );
    let writes = merge(&mut set, old);
    assert_eq!(commands(&set, new, "hexists n:a f; hexists n:b f"), "0 0");
    // Valkey replicates the third as `HSET`, which `add` does not fit.
    let is_valkey = set
        .redis(new, &["info", "server"])
        .contains("valkey_version");
    let third = if is_valkey { "held" } else { "merged" };
    assert_eq!(outcomes(&writes), ["held", "held", third, "merged"]);
}

/// Reports so many closed divergences of another set that the servers forget all earlier ones.
fn crowd_out_divergences(set: &Set) {
    let shard = ShardKey {
        name: GroupName::new("other/0000").unwrap(),
        id: ShardId(999),
    };
    let mut report = TailReport::new(shard, NodeName::new("other").unwrap(), TailRange::default());
    report.state = TailState::Resolved;
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let api = ApiClient::lazy(&set.cluster.endpoint(0), &ConnectOptions::default()).unwrap();
        let requests = (0..2_000).map(|offset| {
            report.range.end.offset = offset;
            let mutation = Mutation {
                request_id: RequestId(u128::from(offset) + 1),
                contract: CONTRACT,
            };
            ReportTail::new(mutation, report.clone())
        });
        let send = async |request| {
            let timeout = Duration::from_secs(30);
            api.report_tail(request, timeout).await.unwrap();
        };
        stream::iter(requests).for_each_concurrent(16, send).await;
    });
}

#[test]
#[ignore = "variant"]
fn a_late_copy_is_refused_without_the_ledger_although_the_servers_have_forgotten_the_first() {
    if !has_redis() {
        return;
    }
    for (order, applied) in [("merge", "OK 1"), ("discard", "OK")] {
        let mut set = start("", "");
        let (old, new) = diverge(&mut set, "select 1; incr n:a");
        set.spawn_agent(old);
        let (tail, late) = (wait_state(&set, "1", "saved"), 3 - old - new);
        plant_tail(&set, &tail, late);
        divergence(&set, &[order, "1"]).ok();
        crowd_out_divergences(&set);
        commands(&set, set.wait_well(), "flushdb");
        set.nodes[late].agent = None;
        set.spawn_agent(late);
        wait_state(&set, "2002", "saved");
        for words in [&["merge", "2002"][..], &["merge", "2002", "--dry-run"]] {
            divergence(&set, words).fails(1, "lost the ledger");
        }
        divergence(&set, &["discard", "2002"]).ok();
        assert_eq!(
            commands(&set, set.wait_well(), "select 1; get n:a"),
            applied
        );
    }
}

#[test]
#[ignore = "variant"]
fn a_lost_ledger_does_not_stop_the_tail_of_a_later_tenure() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, new) = diverge(&mut set, "select 1; incr n:a");
    merge(&mut set, old);
    assert_eq!(set.wait_well(), new);
    commands(&set, new, "flushdb; wait 2 0");
    // A receipt in a tail is no write of a client.
    let receipt = r##"function load "#!lua name=quorate_merged_9_9_9\nredis.register_function('f', function() end)""##;
    let (old, new) = diverge(&mut set, &format!("{receipt}; select 1; incr n:a"));
    set.spawn_agent(old);
    wait_state(&set, "2", "saved");
    let said = divergence(&set, &["merge", "2"]).ok();
    assert!(
        said.contains("1 merged") && said.contains("0 held"),
        "{said}"
    );
    assert_eq!(commands(&set, new, "select 1; get n:a"), "OK 2");
}

/// After a power cut, a file can end with zeros in place of unsynced data, which Redis refuses.
fn trim_zeros(directory: &Path) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "aof") {
            let bytes = std::fs::read(&path).unwrap();
            std::fs::write(path, bytes.split(|byte| *byte == 0).next().unwrap()).unwrap();
        }
    }
}

#[test]
fn a_resolved_merge_outlasts_a_power_cut() {
    if !has_redis() {
        return;
    }
    // While a child saves, these instances do not sync at all.
    let slow_save = "config set no-appendfsync-on-rewrite yes rdb-key-save-delay 3000000; bgsave";
    for before_merge in ["ping", slow_save] {
        let mut set = Set::prepare(3);
        let [image, place] = ["image", "disk"].map(|name| set.cluster.directory().join(name));
        let Some(disk) = Freezable::mount(&image, &place) else {
            eprintln!("SKIPPED: a loop device needs root; the power cut was not tested");
            return;
        };
        for (n, node) in set.nodes.iter().enumerate() {
            let directory = place.join(n.to_string());
            std::fs::create_dir(&directory).unwrap();
            let log = node.home.join("redis.log");
            let files = format!("dir {directory:?}\nlogfile {log:?}\nappendonly yes\n");
            set.configure_redis(n, &(module() + &files));
            let rules = "rule = [{ glob = '*', merge = 'add' }]";
            std::fs::write(node.home.join("rules.toml"), rules).unwrap();
            let address = format!("redis.address = '127.0.0.1:{}'", node.port);
            set.configure_agent(n, "", &format!("{address}\nmerge_rules = 'rules.toml'"));
        }
        set.create();
        set.write(set.wait_well(), "first");
        let (old, _) = diverge(&mut set, "incr n:a");
        set.spawn_agent(old);
        wait_state(&set, "1", "saved");
        set.wait_well();
        for n in 0..3 {
            eventually("no rewrite is left", || {
                let info = set.redis(n, &["info", "persistence"]);
                let idle = ["aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"];
                idle.iter().all(|line| info.contains(line)).then_some(())
            });
        }
        (0..3).for_each(|n| drop(commands(&set, n, before_merge)));
        assert!(divergence(&set, &["merge", "1"]).ok().contains("1 merged"));

        for node in &mut set.nodes {
            (node.redis, node.agent) = (None, None);
        }
        let _left = disk.cut_power(&image);
        for n in 0..3 {
            trim_zeros(&place.join(format!("{n}/appendonlydir")));
            set.start_redis(n);
            set.spawn_agent(n);
        }
        let merged = set.redis(set.wait_well(), &["get", "n:a"]);
        assert_eq!(merged, "1", "{before_merge}");
    }
}

#[test]
#[ignore = "variant"]
fn brackets_in_a_keys_pattern_get_a_warning() {
    let set = Set::prepare(1);
    let home = &set.nodes[0].home;
    set.configure_agent(
        0,
        "",
        "redis.address = '127.0.0.1:1'\nmerge_rules = 'rules.toml'",
    );
    for (field, is_refused) in [("keys", true), ("glob", false)] {
        let rules = format!("[[rule]]\n{field} = 'stock:[0-9]*'\nmerge = 'add'");
        std::fs::write(home.join("rules.toml"), rules).unwrap();
        let mut check = quorate();
        check.args(["agent", "--check-config", "--config", "agent.toml"]);
        let said = run(check.current_dir(home));
        let names_cause = said.err.contains("line 2: `keys` takes the brackets");
        assert_eq!([said.code != 0, names_cause], [is_refused; 2], "{said:?}");
    }
}
