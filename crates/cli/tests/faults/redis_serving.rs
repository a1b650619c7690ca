//! A healthy Redis keeps serving, whatever happens around it.

use std::io::Write as _;
use std::net::TcpStream;

use rustix::process::Signal;

use crate::snapshots::server_options;
use crate::support::access::fed;
use crate::support::redis_set::{Set, has_redis, module};
use crate::support::{eventually, quorate, run};

fn await_write(set: &Set, n: usize) {
    eventually("it takes writes", || {
        (set.redis(n, &["set", "k", "1"]) == "OK").then_some(())
    });
}

fn tenure(set: &Set) -> String {
    let why = set.cluster.run(&["why", "db/0000"]).ok();
    why.lines().next().unwrap().into()
}

#[test]
fn crashed_agent_does_not_wait_for_its_old_session() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with("", "ttl = '10m'");
    let before = tenure(&set);
    set.nodes[0].agent = None;
    set.spawn_agent(0);
    eventually("it leads under a new token", || {
        let now = tenure(&set);
        (now != before && now.contains("active")).then_some(())
    });
    await_write(&set, set.wait_primary(usize::MAX));
}

#[test]
fn slow_script_ends_on_its_primary_and_an_endless_one_costs_the_tenure() {
    if !has_redis() {
        return;
    }
    let set = Set::started_with("", "busy_timeout = '4s'");
    let before = tenure(&set);
    let script = "redis.call('set', 'slow', 1) local t = redis.call('time')[1] + 4 \
                  repeat until redis.call('time')[1] + 0 >= t return 'done'";
    assert_eq!(set.redis(0, &["eval", script, "0"]), "done");
    await_write(&set, 0);
    assert_eq!(tenure(&set), before);
    set.wait_well();
    let mut client = TcpStream::connect(("127.0.0.1", set.nodes[0].port)).unwrap();
    client
        .write_all(b"EVAL \"while true do end\" 0\r\n")
        .unwrap();
    assert_eq!(set.redis(set.wait_primary(0), &["get", "slow"]), "1");
}

#[test]
#[ignore = "variant"]
fn reads_go_on_while_no_instance_can_save() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    let (before, file) = (tenure(&set), |n: usize| set.nodes[n].home.join("dump.rdb"));
    for n in [2, 1, 0] {
        drop(std::fs::remove_file(file(n)));
        std::fs::create_dir(file(n)).unwrap();
        set.redis(n, &["config", "set", "save", "3600 1"]);
        set.redis(n, &["bgsave"]);
    }
    eventually("all refuse writes", || {
        let status = set.run(&["status", "db"]).out;
        let (_verdict, table) = status.split_once('\n')?;
        (table.matches("MISCONF").count() == 3).then_some(())
    });
    // Outlast the TTL, after which a healthy replica would take over.
    std::thread::sleep(std::time::Duration::from_secs(3));
    assert_eq!(set.wait_primary(usize::MAX), 0);
    assert_eq!(set.redis(0, &["get", "first"]), "1");
    assert_eq!(tenure(&set), before);
}

#[test]
#[ignore = "variant"]
fn passwords_that_no_longer_work_are_named_and_a_reload_brings_new_ones() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    fed(
        &mut set.cluster.quorate(&["access", "add-user", "db"]),
        "old",
    )
    .ok();
    set.cluster.run(&["access", "grant", "db", "admin"]).ok();
    let configure = |set: &Set, password: &str| {
        for (n, node) in set.nodes.iter().enumerate() {
            let database = format!(
                "redis.address = '127.0.0.1:{}'\nredis.password = '{password}'\n\
                 [login]\nuser = 'db'\npassword = '{password}'",
                node.port
            );
            set.configure_agent(n, "", &database);
            node.agent.iter().for_each(|it| it.signal(Signal::HUP));
        }
    };
    configure(&set, "old");
    (0..3).for_each(|n| set.configure_redis(n, &(module() + "requirepass old\nmasterauth old")));
    set.create();
    let as_db = |set: &Set, password: &str, words: &str| {
        let mut command = set.cluster.quorate(&["--user", "db"]);
        run(command
            .args(words.split(' '))
            .env("QUORATE_PASSWORD", password))
    };
    as_db(&set, "old", "access enable").ok();
    let await_status = |set: &Set, password, text: &str| {
        eventually(text, || {
            let status = as_db(set, password, "redis status db");
            let is_so = match text {
                "well" => status.code == 0,
                text => status.out.contains(text),
            };
            is_so.then_some(())
        });
    };
    let in_all = |set: &Set, password: &str, words: &str| {
        let login = ["--no-auth-warning", "-a", password];
        let words = Vec::from_iter(login.into_iter().chain(words.split(' ')));
        (0..3).for_each(|n| drop(set.redis(n, &words)));
    };
    await_status(&set, "old", "well");
    in_all(&set, "old", "config set requirepass new");
    await_status(&set, "old", "its Redis refuses the agent's login");
    let mut change = set.cluster.quorate(&["--user", "db", "access"]);
    let change = change.args(["set-password", "db"]);
    fed(change.env("QUORATE_PASSWORD", "old"), "new").ok();
    configure(&set, "new");
    await_status(&set, "new", "its `masterauth` is wrong");
    in_all(&set, "new", "config set masterauth new");
    in_all(&set, "new", "client kill type normal");
    await_status(&set, "new", "well");
    as_db(&set, "new", "redis switch db --timeout 30s").ok();
    let fail_over = |login: &[&str]| {
        let words = [
            &["--no-auth-warning"],
            login,
            &["sentinel", "failover", "db"],
        ]
        .concat();
        set.cli(set.nodes[0].sentinel, &words)
    };
    for login in [&[][..], &["-a", "old"], &["--user", "other", "-a", "new"]] {
        let said = fail_over(login);
        assert!(said.starts_with("NOPERM log in"), "{login:?}: {said}");
    }
    eventually("the password orders a switch", || {
        (fail_over(&["-a", "new"]) == "OK").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn fence_works_without_config_and_a_second_load_is_harmless() {
    for name in ["hidden", ""].into_iter().filter(|_| has_redis()) {
        let redis = format!("rename-command CONFIG '{name}'\nenable-module-command local\n");
        let mut set = Set::started_with(&redis, &format!("redis.config_command = '{name}'"));
        let path = module().split('"').nth(1).unwrap().to_owned();
        assert!(set.redis(0, &["module", "load", &path]).contains("ERR"));
        set.write(0, "second");
        let mut client = TcpStream::connect(("127.0.0.1", set.nodes[0].port)).unwrap();
        set.nodes[0].agent = None;
        let frozen = set.nodes[0].redis.as_ref().unwrap();
        frozen.signal(Signal::STOP);
        set.wait_primary(0);
        client.write_all(b"SET late 1\r\n").unwrap();
        frozen.signal(Signal::CONT);
        eventually("it is parked", || {
            let refusal = set.redis(0, &["set", "later", "1"]);
            refusal.starts_with("READONLY").then_some(())
        });
        assert_eq!(set.redis(0, &["dbsize"]), "2");
    }
}

#[test]
#[ignore = "variant"]
fn replica_that_cannot_sync_keeps_no_other_out_of_a_new_set() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    set.configure_redis(1, &(module() + "masteruser nobody\nmasterauth wrong\n"));
    for n in 0..2 {
        set.start_redis(n);
        set.start_agent(n);
    }
    let words = [
        "redis",
        "create",
        "db",
        "--primary",
        "n0",
        "--timeout",
        "1s",
    ];
    set.cluster
        .run(&words)
        .fails(1, "not all replicas have joined");
    eventually("the faulty replica is told to follow", || {
        let port = set.nodes[0].port.to_string();
        set.redis(1, &["role"]).contains(&port).then_some(())
    });
    set.start_redis(2);
    set.start_agent(2);
    eventually("the other one follows", || {
        set.redis(2, &["role"]).contains("connected").then_some(())
    });
    set.write(0, "confirmed");
}

#[test]
#[ignore = "variant"]
fn primary_goes_on_while_restored_servers_wait() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    let file = set.cluster.directory().join("saved");
    let file = file.to_str().unwrap();
    set.cluster.run(&["snapshot", "save", file]).ok();
    set.cluster.kill_server(0);
    let mut restored = set.cluster.moved();
    let mut restore = quorate();
    restore.args([
        "snapshot",
        "restore",
        file,
        "--epoch=1",
        "--ttl-longest=12s",
    ]);
    run(restore.args(server_options(&restored, 0))).ok();
    // A replica that lags has a problem, but that is no reason to stop.
    set.redis(2, &["client", "pause", "8000", "write"]);
    restored.start_server(0);
    restored.wait_ready();
    eventually("the wait is nearly over", || {
        assert_eq!(set.redis(0, &["set", "k", "1"]), "OK");
        let status = restored.run(&["status"]).out;
        let (_, left) = status.split_once("no holder for about ")?;
        (left.split(' ').next()?.parse::<u32>().ok()? <= 5).then_some(())
    });
    assert_eq!(set.redis(set.wait_well(), &["get", "k"]), "1");
}

#[test]
#[ignore = "variant"]
fn a_full_redis_is_named_and_keeps_its_role() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    for policy in ["noeviction", "volatile-lru"] {
        set.redis(
            0,
            &[
                "config",
                "set",
                "maxmemory",
                "1",
                "maxmemory-policy",
                policy,
            ],
        );
        eventually("the status warns", || {
            let status = set.run(&["status", "db"]);
            let text = status.out + &status.err;
            text.contains("has reached `maxmemory`").then_some(())
        });
        set.redis(0, &["config", "set", "maxmemory", "0"]);
        assert_eq!(set.wait_well(), 0);
    }
}

#[test]
#[ignore = "variant"]
fn older_instance_takes_over_from_a_newer_one() {
    let Some(newer) = std::env::var_os("REDIS_NEWER").filter(|_| has_redis()) else {
        return eprintln!("SKIPPED: REDIS_NEWER names no server that is newer than redis-server");
    };
    let mut set = Set::started(3);
    for n in [1, 0] {
        set.start_program(n, &newer);
        set.wait_well();
    }
    eventually("the old one leads", || {
        (set.wait_primary(usize::MAX) == 2).then_some(())
    });
    set.wait_well();
    set.write(2, "last");
}
