//! Diverged writes of real Redis servers, and of the example store.

use std::os::unix::fs::PermissionsExt as _;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::disk::Small;
use crate::support::redis_set::{Set, has_redis, module};
use crate::support::{Process, Said, eventually, run};

const RULES: &str =
    "rule = [{ keys = 'stock:*', merge = 'add', min = 0 }, { keys = 'n:*', merge = 'add' },
    { keys = 'tags', merge = 'union' }, { keys = 'best:*', merge = 'max' },
    { keys = 'user:*', merge = 'unchanged' }, { keys = 'cache', merge = 'discard' }]";
const CHECK: &str =
    "if redis.call('EXISTS', 'closed:' .. changes[1].key) == 1 then return 'closed *' end";

pub(crate) fn start(redis: &str, agent: &str) -> Set {
    let mut set = Set::prepare(3);
    for (n, node) in set.nodes.iter().enumerate() {
        std::fs::write(node.home.join("rules.toml"), RULES).unwrap();
        std::fs::write(node.home.join("check.lua"), CHECK).unwrap();
        set.configure_redis(n, &(module() + redis));
        let files = "merge_rules = 'rules.toml'\nredis.merge_check = 'check.lua'";
        set.configure_agent(
            n,
            "",
            &format!(
                "{agent}\n{files}\nredis.address = '127.0.0.1:{}'",
                node.port
            ),
        );
    }
    set.cluster.run(&["audit", "on"]).ok();
    set.create();
    let primary = set.wait_well();
    // The rule `unchanged` holds all writes if a backlog begins at the fork. This leaves no key.
    commands(&set, primary, "publish start 1; wait 2 10000");
    set
}

/// Runs commands on one connection. Semicolons separate them.
pub(crate) fn commands(set: &Set, n: usize, text: &str) -> String {
    let path = set.nodes[n].home.join("commands");
    std::fs::write(&path, text.replace(';', "\n") + "\n").unwrap();
    let mut cli = std::process::Command::new("redis-cli");
    cli.args(["-p", &set.nodes[n].port.to_string()])
        .stdin(std::fs::File::open(path).unwrap());
    String::from_utf8_lossy(&cli.output().unwrap().stdout)
        .trim()
        .replace('\n', " ")
}

/// The primary takes writes that no replica gets, and its agent dies. Returns it and its successor.
pub(crate) fn diverge(set: &mut Set, tail: &str) -> (usize, usize) {
    let old = set.wait_well();
    commands(
        set,
        old,
        "acl setuser default -psync -sync; client kill type replica",
    );
    commands(set, old, tail);
    set.nodes[old].agent = None;
    let new = set.wait_primary(old);
    commands(set, old, "acl setuser default +@all");
    (old, new)
}

pub(crate) fn divergence(set: &Set, words: &[&str]) -> Said {
    run(set.cluster.quorate(&["divergence"]).args(words))
}

pub(crate) fn wait_state(set: &Set, id: &str, state: &str) -> Value {
    eventually(state, || {
        let shown: Value =
            serde_json::from_str(&divergence(set, &["show", id, "-o", "json"]).out).ok()?;
        (shown["tail"]["state"] == state).then(|| shown["tail"].clone())
    })
}

#[test]
fn each_rule_gives_its_outcome_and_nothing_is_applied_twice() {
    if !has_redis() {
        return;
    }
    let tail = [
        ("select 3; incrby n:three 2; select 0", "merged"),
        ("decrby stock:a 2", "merged"),
        ("multi; incr n:orders; decrby stock:a 2; exec", "held"),
        ("incr n:orders", "held"),
        ("hincrby n:hash f 5", "merged"),
        ("expire n:hash 1000", "merged"),
        ("zincrby n:zset 1.5 m", "merged"),
        ("incr n:text", "held"),
        ("incr n:checked", "held"),
        ("set n:reset 1", "held"),
        ("sadd tags \"\\xff*\" b", "merged"),
        ("set best:a 9", "merged"),
        ("zadd best:z gt 3 m", "superseded"),
        ("set user:1 secret ex 1000", "merged"),
        ("set user:2 old", "held"),
        ("set cache 1", "discarded"),
        ("set other \"\\x1b[2J\"", "held"),
        ("del user:3", "merged"),
        ("append user:1 !", "merged"),
        ("rename user:4 user:5", "held"),
        ("append user:5 !", "held"),
        ("multi; expire user:1 5000; incr nobodys; exec", "held"),
        (
            "multi; incr n:x; xadd user:log maxlen ~ 9 limit 9 * a b; exec",
            "held",
        ),
    ];
    let mut set = start("", "");
    commands(
        &set,
        0,
        "mset stock:a 5 user:3 x user:4 y; select 3; set n:three 1; wait 2 10000",
    );
    let (old, new) = diverge(&mut set, &tail.map(|it| it.0).join(";"));
    commands(
        &set,
        new,
        "decrby stock:a 2; mset n:text 1.0 closed:n:checked 1 best:a 4 user:2 new; sadd tags c; zadd best:z 8 m; expire best:a 900",
    );
    set.spawn_agent(old);
    set.wait_well();
    let path = wait_state(&set, "1", "saved")["path"]
        .as_str()
        .unwrap()
        .to_owned();
    assert_eq!(
        std::fs::metadata(format!("{path}/writes.jsonl"))
            .unwrap()
            .permissions()
            .mode()
            & 0o777,
        0o600
    );
    let status = set.cluster.run(&["status"]);
    assert!((status.out + &status.err).contains("divergence 1 of"));
    let rules = set.nodes[old].home.join("rules.toml");
    std::fs::write(&rules, "\nrule = 1").unwrap();
    divergence(&set, &["merge", "1"]).fails(1, "line 2");
    std::fs::write(&rules, RULES).unwrap();

    let counts = "10 merged, 1 superseded, 1 discarded, 11 held";
    let preview = divergence(&set, &["merge", "1", "--dry-run"]).ok();
    assert!(
        preview.contains(counts) && preview.contains("closed *") && !preview.contains('\x1b'),
        "{preview}"
    );
    assert_eq!(commands(&set, new, "get stock:a; keys quorate:*"), "3");
    for _ in 0..2 {
        // As if the agent had died before it stored the outcomes.
        std::fs::write(
            format!("{path}/outcomes.jsonl"),
            "{\"outcome\":\"held\"}\n".repeat(tail.len()),
        )
        .unwrap();
        let merged = divergence(&set, &["merge", "1"]).ok();
        assert!(merged.contains(counts), "{merged}");
    }
    let reads = "mget stock:a best:a user:1 user:2; exists n:orders cache user:3; scard tags; hget n:hash f; zscore n:zset m; select 3; get n:three";
    assert_eq!(commands(&set, new, reads), "1 9 secret! new 0 3 5 1.5 OK 3");
    assert_eq!(commands(&set, new, "ttl best:a; exists n:x"), "-1 0");
    for (read, expected) in [("ttl user:1", 4000..=5000), ("ttl n:hash", 1..=1000)] {
        assert!(expected.contains(&commands(&set, new, read).parse().unwrap()));
    }
    let lines: Vec<Value> = divergence(&set, &["export", "1"])
        .ok()
        .lines()
        .map(|it| it.parse().unwrap())
        .collect();
    assert_eq!(
        Vec::from_iter(lines.iter().map(|it| it["outcome"].as_str().unwrap())),
        tail.map(|it| it.1)
    );
    assert_eq!(
        lines[10]["changes"][0]["command"][2],
        json!({ "base64": "/yo=" })
    );

    commands(&set, new, "incr stock:a");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("12 merged"));
    for _ in 0..2 {
        let dry_run = divergence(&set, &["discard", "1", "--dry-run"]).ok();
        assert!(dry_run.starts_with("would discard 9 held"), "{dry_run}");
    }
    assert!(
        divergence(&set, &["discard", "1"])
            .ok()
            .contains("10 discarded, 0 held")
    );
    assert!(divergence(&set, &["merge", "1"]).ok().contains("12 merged"));
    let audit = set.cluster.run(&["audit", "all"]).ok();
    assert!(
        audit.contains(counts) && !audit.contains("secret"),
        "{audit}"
    );
    std::fs::write(format!("{path}/writes.jsonl"), "").unwrap();
    divergence(&set, &["export", "--directory", &path]).fails(1, "damaged");
}

#[test]
fn overflowed_backlog_leaves_a_snapshot_and_a_full_store_keeps_the_replica_parked() {
    if !has_redis() {
        return;
    }
    let mut set = start(
        "repl-backlog-size 16kb\nrdbcompression no\n",
        "tail_limit_mib = 1",
    );
    let fill = |count| {
        format!(
            "eval \"for i = 1, {count} do redis.call('set', 'k' .. i, string.rep('x', 1000)) end\" 0; set last 1"
        )
    };
    let (old, _) = diverge(&mut set, &fill(200));
    set.spawn_agent(old);
    let path = wait_state(&set, "1", "snapshot")["path"]
        .as_str()
        .unwrap()
        .to_owned();
    let checked = run(std::process::Command::new("redis-check-rdb").arg(path + "/snapshot.rdb"));
    assert!(
        checked.code == 0 && checked.out.contains("201 keys read"),
        "{checked:?}"
    );
    divergence(&set, &["merge", "1"]).fails(4, "snapshot");

    let (old, new) = diverge(&mut set, &fill(2_000));
    set.spawn_agent(old);
    // On a busy host, an earlier attempt may fail for another reason.
    eventually("the limit is named", || {
        let problem = wait_state(&set, "2", "unsaved")["problem"].to_string();
        problem.contains("1 MiB").then_some(())
    });
    // It still votes, and does not win.
    set.write(new, "later");
    set.nodes[new].redis.as_ref().unwrap().signal(Signal::KILL);
    assert_ne!(set.wait_primary(new), old);
    assert_eq!(set.redis(old, &["get", "last"]), "1");
    set.start_redis(new);
    divergence(&set, &["discard", "2"]).ok();
    set.wait_well();
}

#[test]
#[ignore = "variant"]
fn a_snapshot_leaves_room_for_the_resync_and_fills_no_disk() {
    if !has_redis() {
        return;
    }
    let mut set = start("repl-backlog-size 16kb\nrdbcompression no\n", "");
    let tails = set.nodes[0].home.join("tails");
    let Some(_mounted) = Small::mount(&tails, "3m") else {
        eprintln!("SKIPPED: mounting a tmpfs needs root; the short disk was not tested");
        return;
    };
    let fill = "for i = 1, 2000 do redis.call('set', i, string.rep('x', 1000)) end";
    let (old, _) = diverge(&mut set, &format!("eval \"{fill}\" 0; set last 1"));
    set.spawn_agent(old);
    eventually("the disk is named", || {
        let problem = wait_state(&set, "1", "unsaved")["problem"].to_string();
        problem.contains("twice its size").then_some(())
    });
    let _larger = Small::mount(&tails, "5m");
    wait_state(&set, "1", "snapshot");
    set.wait_well();
}

#[test]
#[ignore = "variant"]
fn a_replica_rejoins_once_a_tail_that_its_short_disk_refuses_is_discarded() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let tails = set.nodes[0].home.join("tails");
    let Some(_mounted) = Small::mount(&tails, "20m") else {
        eprintln!("SKIPPED: mounting a tmpfs needs root; the short disk was not tested");
        return;
    };
    // Less than the reserve stays free.
    std::fs::write(tails.join("filler"), vec![0; (20 << 20) - (600 << 10)]).unwrap();
    let (old, _) = diverge(&mut set, &format!("set big {}", "x".repeat(300 << 10)));
    set.spawn_agent(old);
    wait_state(&set, "1", "unsaved");
    divergence(&set, &["discard", "1"]).ok();
    set.wait_well();
}

#[test]
#[ignore = "variant"]
fn the_deletion_of_a_ledger_is_held_under_any_rule() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(&set, 0, "hset quorate:merged:1 1.7 m; wait 2 0");
    let (old, new) = diverge(&mut set, "del quorate:merged:1");
    let rules = "rule = [{ keys = '*', merge = 'unchanged' }]";
    std::fs::write(set.nodes[old].home.join("rules.toml"), rules).unwrap();
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 held"));
    assert_eq!(commands(&set, new, "hget quorate:merged:1 1.7"), "m");
}

#[test]
#[ignore = "variant"]
fn write_of_an_unnamed_database_is_not_merged_into_another() {
    if !has_redis() {
        return;
    }
    let mut set = start("repl-backlog-size 16kb\n", "");
    let fill = format!("set fill {};", "x".repeat(1_000)).repeat(200);
    commands(
        &set,
        0,
        &format!("select 1; set user:1 a; select 0; set user:1 b; {fill} wait 2 10000"),
    );
    let (old, new) = diverge(&mut set, "del user:1");
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 held"));
    assert_eq!(commands(&set, new, "select 1; get user:1"), "OK a");
}

#[test]
#[ignore = "variant"]
fn no_key_expires_before_the_time_with_which_the_tail_ends() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(&set, 0, "mset best:a 1 best:b 1 stock:a 5; wait 2 10000");
    let tail = "expire best:a 90; set best:a 7; set best:b 60 ex 90; set best:b 60 ex 3600; expire stock:a 90; decrby stock:a 4; persist stock:a; expire n:kept 90";
    let (old, new) = diverge(&mut set, tail);
    commands(&set, new, "mset best:a 50 best:b 50 stock:a 3 n:kept 1");
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("4 merged"));
    assert_eq!(
        commands(&set, new, "ttl best:a; ttl stock:a; ttl n:kept"),
        "-1 -1 -1"
    );
    assert_eq!(commands(&set, new, "get best:b; ttl best:b"), "60 -1");
}

#[test]
#[ignore = "variant"]
fn merge_revives_no_deleted_data_halves_no_transaction_and_fills_no_primary() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let tail = "sadd tags guest; del tags; sadd tags root; multi; set best:bid 10; set user:winner ada; exec; incr n:a";
    let (old, new) = diverge(&mut set, tail);
    commands(&set, new, "set best:bid 20; config set maxmemory 100kb");
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    divergence(&set, &["merge", "1"]).fails(1, "85 % of `maxmemory`");
    commands(&set, new, "config set maxmemory 0");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("4 held"));
    assert_eq!(
        commands(&set, new, "exists tags user:winner; get n:a"),
        "0 1"
    );
}

#[test]
#[ignore = "variant"]
fn primary_that_restarts_parked_from_an_append_only_file_leaves_a_snapshot() {
    if !has_redis() {
        return;
    }
    let settings = "appendonly yes\nappendfsync always\n";
    let mut set = start(settings, "");
    let (old, _) = diverge(&mut set, "set only-here 1");
    set.nodes[old].redis = None;
    set.configure_redis(
        old,
        &format!("{}{settings}replicaof 127.0.0.1 0\n", module()),
    );
    set.start_redis(old);
    set.spawn_agent(old);
    let tail = wait_state(&set, "1", "snapshot");
    let saved = std::fs::read(format!("{}/snapshot.rdb", tail["path"].as_str().unwrap())).unwrap();
    assert!(String::from_utf8_lossy(&saved).contains("only-here"));
    set.wait_well();
}

#[test]
#[ignore = "variant"]
fn renewal_of_a_key_that_the_leader_has_lost_is_held() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(&set, 0, "set n:a 5 ex 900; set n:b 5 ex 900; wait 2 0");
    let (old, new) = diverge(
        &mut set,
        "persist n:a; expire n:b 5000; hincrby n:c f 1; expire n:c 5000",
    );
    commands(&set, new, "del n:a n:b");
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    for words in [&["merge", "1", "--dry-run"][..], &["merge", "1"]] {
        let said = divergence(&set, words).ok();
        assert!(
            said.contains("2 merged") && said.contains("2 held"),
            "{said}"
        );
    }
}

#[test]
#[ignore = "variant"]
fn a_key_ends_with_the_later_expiry_time() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(
        &set,
        0,
        "set best:a 5 ex 900; set best:b 5 ex 900; sadd tags x; expire tags 900; set user:a 1 ex 900; set user:b 1 ex 900; wait 2 0",
    );
    let (old, new) = diverge(
        &mut set,
        "set best:a 5 ex 5000; set best:b 4; multi; persist tags; expire tags 5000; exec; \
         expire user:a 5000; persist user:b; multi; persist user:a; expire user:b 500; decr stock:a; exec; \
         multi; set best:c 5 ex 2000; persist best:c; expire best:c 3000; exec",
    );
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    divergence(&set, &["merge", "1"]).ok();
    assert_eq!(
        commands(&set, new, "get best:b; ttl best:b; ttl user:a; ttl user:b"),
        "5 -1 -1 -1"
    );
    let ttl = |key| {
        commands(&set, new, &format!("ttl {key}"))
            .parse::<i64>()
            .unwrap()
    };
    assert!(ttl("best:c") > 2_000);
    assert!(ttl("best:a") > 4_000 && (1..=900).contains(&ttl("tags")));
    assert!(
        divergence(&set, &["show", "1"])
            .ok()
            .contains("sets one again")
    );
}

#[test]
#[ignore = "variant"]
fn no_operation_restarts_the_only_copy_of_a_tail_and_its_loss_stays_open() {
    if !has_redis() {
        return;
    }
    let agent = "tail_limit_mib = 1\ncommands.restart.run = ['true']";
    let mut set = start("repl-backlog-size 8mb\n", agent);
    let (old, _) = diverge(&mut set, &format!("set big {}", "x".repeat(2 << 20)));
    set.spawn_agent(old);
    wait_state(&set, "1", "unsaved");
    let rolling = [
        "op",
        "run",
        "rolling",
        "restart",
        "--on=service=db",
        "--settle=0s",
    ];
    set.cluster.run(&rolling).ok();
    let shown = || set.cluster.run(&["op", "show", "1"]).ok();
    eventually("the step waits", || {
        shown().contains("has unsaved writes").then_some(())
    });
    set.start_redis(old);
    eventually("the loss is named", || {
        let problem = wait_state(&set, "1", "unsaved")["problem"].to_string();
        problem.contains("probably lost").then_some(())
    });
    divergence(&set, &["discard", "1"]).ok();
    set.cluster.run(&["op", "watch", "1"]).ok();
}

#[test]
#[ignore = "variant"]
fn write_that_would_stall_the_primary_is_held_and_the_check_sees_deletions() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let fill = "eval \"for i = 1, 20000 do redis.call('rpush', 'user:q', i) end\" 0";
    let keys = "set user:kept 1; sadd user:set a; expire user:set 900; wait 2 0";
    commands(&set, 0, &format!("{fill}; {keys}"));
    let removals = String::from_iter((1..=300).map(|it| format!("lrem user:q 1 {it};")));
    let (old, new) = diverge(
        &mut set,
        &format!("set user:set v keepttl; unlink user:kept; multi;{removals}exec"),
    );
    let check = "if changes[1].command[1] == 'DEL' then return 'no deletions' end";
    std::fs::write(set.nodes[old].home.join("check.lua"), check).unwrap();
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    divergence(&set, &["merge", "1"]).ok();
    let held = divergence(&set, &["export", "1", "--held"]).ok();
    assert!(held.contains("no deletions") && held.contains("would stall"));
    assert_eq!(commands(&set, new, "llen user:q; get user:kept"), "20000 1");
    assert_eq!(commands(&set, new, "get user:set; persist user:set"), "v 1");
}

#[test]
#[ignore = "variant"]
fn a_restart_that_waits_for_a_returning_node_runs_only_once_its_tail_is_saved() {
    if !has_redis() {
        return;
    }
    let agent = "commands.restart.run = ['sh', '-c', 'find .. -name tail.json >> seen; true']";
    let mut set = start("repl-backlog-size 16kb\nrdb-key-save-delay 5000\n", agent);
    let fill =
        "eval \"for i = 1, 400 do redis.call('set', i, string.rep('x', 999)) end\" 0; set last 1";
    let (old, _) = diverge(&mut set, fill);
    let rolling = [
        "op",
        "run",
        "rolling",
        "restart",
        "--on=service=db",
        "--settle=0s",
    ];
    set.cluster.run(&rolling).ok();
    set.spawn_agent(old);
    set.cluster.run(&["op", "watch", "1"]).ok();
    let seen = std::fs::read_to_string(set.nodes[old].home.join("seen")).unwrap();
    assert!(seen.contains("tail.json"), "{seen}");
}

#[test]
#[ignore = "variant"]
fn expired_key_that_the_check_reads_counts_as_changed() {
    if !has_redis() {
        return;
    }
    let mut set = start("enable-debug-command yes\n", "");
    commands(&set, 0, "rpush user:cart a b; wait 2 0");
    let others = String::from_iter((0..20).map(|it| format!("set user:{it} 1;")));
    let (old, new) = diverge(&mut set, &format!("{others}rpush user:cart c"));
    let check = "if changes[1].key == 'user:3' then redis.call('EXISTS', 'user:cart') end";
    std::fs::write(set.nodes[old].home.join("check.lua"), check).unwrap();
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    commands(&set, new, "debug set-active-expire 0");
    // Like a time from before the fork, this one is not in the stream.
    let unreplicated =
        "eval \"redis.set_repl(redis.REPL_NONE) redis.call('pexpire', 'user:cart', 1)\" 0";
    commands(&set, new, unreplicated);
    divergence(&set, &["merge", "1"]).ok();
    let held = divergence(&set, &["export", "1", "--held"]).ok();
    assert!(held.contains("changed since the fork"), "{held}");
    assert_eq!(commands(&set, new, "exists user:cart; get user:19"), "0 1");
}

#[test]
#[ignore = "variant"]
fn fraction_is_checked_as_it_was_written() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    // The first score is the largest double below the amount that is withdrawn.
    let scores = "zadd n:a 21.48970526590887 m; zadd n:b 21.489705265908874 m; wait 2 0";
    commands(&set, 0, scores);
    let withdrawals = "zincrby n:a -21.489705265908874 m; zincrby n:b -21.489705265908874 m";
    let (old, new) = diverge(&mut set, withdrawals);
    let rules = "rule = [{ keys = '*', merge = 'add', min = 0 }]";
    std::fs::write(set.nodes[old].home.join("rules.toml"), rules).unwrap();
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    let said = divergence(&set, &["merge", "1"]).ok();
    assert!(
        said.contains("1 merged") && said.contains("1 held"),
        "{said}"
    );
    assert_eq!(commands(&set, new, "zcount n:a 0 30; zscore n:b m"), "1 0");
}

#[test]
#[ignore = "variant"]
fn write_keeps_the_database_that_the_stream_names_before_the_fork() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(&set, 0, "set user:1 kept; wait 2 0");
    let brief = "select 5; multi; set user:1 x; del user:1; exec";
    commands(&set, 0, &format!("{brief}; wait 2 0"));
    let (old, new) = diverge(&mut set, brief);
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    divergence(&set, &["merge", "1"]).ok();
    assert_eq!(commands(&set, new, "get user:1"), "kept");
}

#[test]
#[ignore = "variant"]
fn check_that_hangs_a_primary_is_not_run_again_after_its_restart() {
    if !has_redis() {
        return;
    }
    let mut set = start("busy-reply-threshold 1500\n", "");
    let (old, _) = diverge(&mut set, "incr n:1");
    std::fs::write(set.nodes[old].home.join("check.lua"), "while true do end").unwrap();
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    let primary = set.wait_well();
    let mut order = set
        .cluster
        .quorate(&["divergence", "merge", "1", "--dry-run"]);
    let _order = Process::spawn(&mut order);
    eventually("the primary hangs", || {
        set.redis(primary, &["ping"]).contains("BUSY").then_some(())
    });
    set.start_redis(primary);
    eventually("the order has ended", || {
        let shown = divergence(&set, &["show", "1"]).out;
        shown.contains("correct `merge_check`").then_some(())
    });
    set.write(set.wait_well(), "after");
}

#[test]
#[ignore = "variant"]
fn key_that_expires_while_writes_are_paused_counts_as_changed() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    commands(&set, 0, "set user:balance 100; wait 2 0");
    let (old, new) = diverge(&mut set, "incrby user:balance 5");
    // No `merge_check`: with one, the agent aborts a merge whose batch takes over a second.
    let port = set.nodes[old].port;
    let database = format!("merge_rules = 'rules.toml'\nredis.address = '127.0.0.1:{port}'");
    set.configure_agent(old, "", &database);
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    set.wait_well();
    let unreplicated =
        "eval \"redis.set_repl(redis.REPL_NONE) redis.call('pexpire', 'user:balance', 5)\" 0";
    commands(
        &set,
        new,
        &format!("multi; {unreplicated}; client pause 1500 write; exec"),
    );
    divergence(&set, &["merge", "1"]).ok();
    let held = divergence(&set, &["export", "1", "--held"]).ok();
    assert!(held.contains("changed since the fork"), "{held}");
    assert_eq!(commands(&set, new, "exists user:balance"), "0");
}

/// Stops a merge of increments of `n:a` by the primary's `maxmemory`. Returns the counter.
fn merge_halfway(set: &Set, primary: usize) -> String {
    let memory = commands(set, primary, "info memory");
    let used = memory
        .split_whitespace()
        .find_map(|it| it.strip_prefix("used_memory:"));
    let limit = (used.unwrap().parse::<u64>().unwrap() + 500_000) * 100 / 85;
    commands(set, primary, &format!("config set maxmemory {limit}"));
    assert_ne!(divergence(set, &["merge", "1"]).code, 0);
    let applied = commands(set, primary, "get n:a");
    assert_ne!(applied, "");
    applied
}

/// Gives a node a copy of a tail, as if it had been cut off with the former primary. Its agent
/// finds that at its next start.
pub(crate) fn plant_tail(set: &Set, tail: &Value, node: usize) {
    let slot = quorate_client::slot_of(format!("n{node}.db").as_bytes());
    let copies = (set.nodes[node].home).join(format!("tails/n{node}-db-{slot:04x}"));
    std::fs::create_dir_all(&copies).unwrap();
    let mut copy = std::process::Command::new("cp");
    run(copy
        .args(["-r", tail["path"].as_str().unwrap()])
        .arg(copies))
    .ok();
}

fn copy_tail(set: &mut Set, tail: &Value, node: usize) {
    plant_tail(set, tail, node);
    set.nodes[node].agent = None;
    set.spawn_agent(node);
    wait_state(set, "2", "saved");
}

#[test]
fn an_interrupted_merge_does_not_go_on_without_its_ledger() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, new) = diverge(&mut set, &"incr n:a;".repeat(10_000));
    set.spawn_agent(old);
    let tail = wait_state(&set, "1", "saved");
    set.wait_well();
    copy_tail(&mut set, &tail, 3 - old - new);
    let new = set.wait_well();
    let applied = merge_halfway(&set, new);
    let ledgers = commands(&set, new, "keys quorate:merged:*");
    commands(&set, new, &format!("config set maxmemory 0; del {ledgers}"));
    for words in [
        &["merge", "2"][..],
        &["merge", "1"],
        &["merge", "1", "--dry-run"],
        &["merge", "1"],
    ] {
        let said = divergence(&set, words);
        assert!(said.err.contains("lost the ledger"), "{}", said.err);
    }
    assert_eq!(commands(&set, new, "get n:a"), applied);
    divergence(&set, &["discard", "1"]).ok();
}

#[test]
#[ignore = "variant"]
fn a_merge_waits_for_the_successor_of_a_primary_that_has_restarted() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, _) = diverge(&mut set, "incr n:a; decr stock:a");
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 held"));
    let primary = set.wait_well();
    commands(&set, primary, "set stock:a 5; wait 2 0");
    // The other agents name its address for a TTL, and it is empty.
    set.nodes[primary].agent = None;
    set.start_redis(primary);
    assert!(divergence(&set, &["merge", "1"]).ok().contains("2 merged"));
    let successor = set.wait_primary(primary);
    assert_eq!(commands(&set, successor, "mget n:a stock:a"), "1 4");
}

#[test]
#[ignore = "variant"]
fn a_second_copy_is_not_merged_without_the_ledger_of_the_first() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, new) = diverge(&mut set, "select 1; incr n:a; decr stock:a");
    set.spawn_agent(old);
    let tail = wait_state(&set, "1", "saved");
    set.wait_well();
    copy_tail(&mut set, &tail, 3 - old - new);
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 merged"));
    let primary = set.wait_well();
    commands(&set, primary, "flushdb");
    for id in ["2", "1", "2"] {
        divergence(&set, &["merge", id]).fails(1, "lost the ledger");
    }
    assert_eq!(commands(&set, primary, "select 1; get n:a"), "OK 1");
}

#[test]
#[ignore = "variant"]
fn a_node_with_an_old_disk_does_not_merge_again_without_the_ledger() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, _) = diverge(&mut set, "select 1; incr n:a; decr stock:a");
    set.spawn_agent(old);
    let tail = wait_state(&set, "1", "saved");
    let directory = std::path::Path::new(tail["path"].as_str().unwrap());
    let manifest = std::fs::read(directory.join("tail.json")).unwrap();
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 merged"));
    set.wait_well();
    set.nodes[old].agent = None;
    std::fs::write(directory.join("tail.json"), manifest).unwrap();
    std::fs::remove_file(directory.join("outcomes.jsonl")).unwrap();
    set.spawn_agent(old);
    eventually("the report from the old disk", || {
        let shown = divergence(&set, &["show", "1"]).ok();
        shown.contains("0 merged").then_some(())
    });
    let primary = set.wait_well();
    commands(&set, primary, "flushdb");
    divergence(&set, &["merge", "1"]).fails(1, "lost the ledger");
    assert_eq!(commands(&set, primary, "select 1; get n:a"), "OK 1");
}

#[test]
#[ignore = "variant"]
fn losing_a_ledger_without_merged_writes_stops_no_merge() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, _) = diverge(&mut set, "decr stock:a");
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 held"));
    let primary = set.wait_well();
    commands(&set, primary, "flushdb; set stock:a 5");
    assert!(divergence(&set, &["merge", "1"]).ok().contains("1 merged"));
    assert_eq!(commands(&set, primary, "get stock:a"), "4");
}

#[test]
#[ignore = "variant"]
fn a_transaction_is_held_if_its_key_is_about_to_expire() {
    if !has_redis() {
        return;
    }
    let mut set = start("", "");
    let (old, new) = diverge(
        &mut set,
        "multi; set user:quota 10 ex 20; decrby user:quota 3; exec",
    );
    set.spawn_agent(old);
    wait_state(&set, "1", "saved");
    set.wait_well();
    let write: Value = divergence(&set, &["export", "1"]).ok().parse().unwrap();
    let at_ms = write["changes"][0]["expires_at_ms"].as_u64().unwrap();
    let soon = std::time::UNIX_EPOCH + std::time::Duration::from_millis(at_ms - 990);
    eventually("the last second", || soon.elapsed().ok());
    divergence(&set, &["merge", "1"]).ok();
    let held = divergence(&set, &["export", "1", "--held"]).ok();
    assert!(held.contains("expired"), "{held}");
    assert_eq!(commands(&set, new, "exists user:quota"), "0");
}
