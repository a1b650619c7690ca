//! Real Redis servers under their agents.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::access::fed;
use crate::support::certificates::Authority;
use crate::support::redis_set::{Node, Set, has_redis, module};
use crate::support::{eventually, free_ports, quorate, run};

#[test]
fn fence_refuses_all_that_waited_in_a_frozen_server() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    let requests = [
        ("", "SET late 1\r\n"),
        ("MULTI\r\nSET late 1\r\n", "EXEC\r\n"),
        ("", "EVAL \"redis.call('set','late',1)\" 0\r\n"),
        ("CLIENT PAUSE 1500 WRITE\r\n", "SET late 1\r\n"),
    ];
    let clients = requests.map(|(before, after)| {
        let mut client =
            BufReader::new(TcpStream::connect(("127.0.0.1", set.nodes[0].port)).unwrap());
        client
            .get_mut()
            .write_all(format!("PING\r\n{before}").as_bytes())
            .unwrap();
        (0..=before.lines().count()).for_each(|_| drop(client.read_line(&mut String::new())));
        (client, after)
    });
    set.nodes[0].agent = None;
    set.nodes[0].redis.as_ref().unwrap().signal(Signal::STOP);
    set.wait_primary(0);
    let clients = clients.map(|(mut client, after)| {
        client.get_mut().write_all(after.as_bytes()).unwrap();
        client
    });
    set.nodes[0].redis.as_ref().unwrap().signal(Signal::CONT);
    for mut client in clients {
        let mut answer = String::new();
        drop(client.read_line(&mut answer));
        assert!(answer.is_empty() || answer.starts_with('-'), "{answer}");
    }
    eventually("it is parked", || {
        set.redis(0, &["role"]).starts_with("slave").then_some(())
    });
    assert_eq!(set.redis(0, &["exists", "late"]), "0");
    assert_eq!(
        set.redis(0, &["config", "get", "min-replicas-to-write"]),
        "min-replicas-to-write\n0"
    );
}

#[test]
fn primary_goes_on_by_promises_until_its_followers_are_gone() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare_with_servers(3, 3);
    let metrics = free_ports(1)[0];
    set.configure_agent(
        0,
        &format!("metrics_listen = '127.0.0.1:{metrics}'"),
        &format!("redis.address = '127.0.0.1:{}'", set.nodes[0].port),
    );
    set.create();
    set.wait_well();
    (0..3).for_each(|n| set.cluster.kill_server(n));
    eventually("the lease has run out", || {
        assert_eq!(set.redis(0, &["set", "k", "1"]), "OK");
        let mut stream = TcpStream::connect(("127.0.0.1", metrics)).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let text = std::io::read_to_string(stream).unwrap();
        text.contains("quorate_database_on_promises{set=\"db\"} 1")
            .then_some(())
    });
    let check = || set.cli(set.nodes[1].sentinel, &["sentinel", "ckquorum", "db"]);
    eventually("no quorum", || {
        check().starts_with("NOQUORUM").then_some(())
    });
    assert_eq!(set.wait_primary(usize::MAX), 0);
    let stall = "local t = redis.call('time')[1] + 4 repeat until redis.call('time')[1] + 0 >= t";
    set.redis(0, &["eval", stall, "0"]);
    eventually("writes go on after a stall", || {
        (set.redis(0, &["set", "k", "1"]) == "OK").then_some(())
    });
    (set.nodes[1].agent, set.nodes[2].agent) = (None, None);
    (1..3).for_each(|n| drop(set.redis(n, &["replicaof", "127.0.0.1", "0"])));
    eventually("writes stop", || {
        set.redis(0, &["set", "k", "2"])
            .starts_with("READONLY")
            .then_some(())
    });
    set.spawn_agent(1);
    eventually("writes go on", || {
        (set.redis(0, &["set", "k", "3"]) == "OK").then_some(())
    });
    eventually("the restarted agent finds its primary", || {
        let words = ["sentinel", "get-primary-addr-by-name", "db"];
        let named = set.cli(set.nodes[1].sentinel, &words);
        named
            .ends_with(&set.nodes[0].port.to_string())
            .then_some(())
    });
}

#[test]
fn replicas_are_added_and_removed_and_a_stopped_agent_hands_over() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(5);
    set.run(&["add", "db", "n4"]).fails(3, "no agent runs");
    for n in [3, 4] {
        set.start_redis(n);
        set.start_agent(n);
    }
    for _ in 0..2 {
        set.run(&["add", "db", "n4"]).ok();
    }
    set.wait_well();
    set.run(&["remove", "db", "n0"]).ok();
    let primary = set.wait_primary(0);
    assert!(set.redis(0, &["role"]).starts_with("slave\n127.0.0.1\n0"));
    (set.nodes[0].agent, set.nodes[0].redis) = (None, None);
    set.wait_well();
    let status = set.run(&["status", "db"]).ok();
    assert!(
        status.starts_with("healthy: ") && status.contains("`WAIT 1`"),
        "{status}"
    );
    let listed = set.run(&["list"]).ok();
    assert!(
        listed.contains("\ndb ") && listed.contains("3 of 3"),
        "{listed}"
    );
    let mut agent = set.nodes[primary].agent.take().unwrap();
    agent.signal(Signal::TERM);
    agent.wait();
    let next = set.wait_primary(primary);
    assert!(
        set.redis(primary, &["role"])
            .contains(&set.nodes[next].port.to_string())
    );
    assert_eq!(set.redis(4, &["get", "first"]), "1");
    assert_eq!(set.redis(3, &["dbsize"]), "0", "it was not added");
}

#[test]
#[ignore = "variant"]
fn rolling_restart_keeps_data_that_is_only_in_memory() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    for n in 0..3 {
        let port = set.nodes[n].port;
        let restart = format!(
            "redis-cli -p {port} shutdown nosave; rm -f dump.rdb; until [ -e up ]; do sleep 0.05; done"
        );
        set.configure_agent(n, "", &format!("redis.address = '127.0.0.1:{port}'\ncommands.restart.run = ['sh', '-c', '{restart}']"));
    }
    set.create();
    set.write(set.wait_well(), "first");
    set.cluster
        .run(&[
            "op",
            "run",
            "rolling",
            "restart",
            "--on",
            "service=db",
            "--leaders-last",
            "--settle=0s",
        ])
        .ok();
    let mut order = Vec::new();
    for _ in 0..3 {
        let has_ended = |it: &mut Node| it.redis.as_mut().unwrap().0.try_wait().unwrap().is_some();
        let n = eventually("a server stops", || {
            set.nodes.iter_mut().position(has_ended)
        });
        assert_eq!(set.redis(set.wait_primary(n), &["get", "first"]), "1");
        set.start_redis(n);
        std::fs::write(set.nodes[n].home.join("up"), "").unwrap();
        order.push(n);
    }
    set.cluster.run(&["op", "watch", "1"]).ok();
    assert_eq!(order[2], 0);
    (0..3).for_each(|n| assert_eq!(set.redis(n, &["get", "first"]), "1"));
}

#[test]
#[ignore = "variant"]
fn manual_recovery_waits_for_an_operator_and_takes_the_newest_file() {
    for more in ["", "appendonly yes\nappendfsync always\n"]
        .into_iter()
        .filter(|_| has_redis())
    {
        let mut set = Set::prepare(3);
        (0..3).for_each(|n| set.configure_redis(n, &(module() + more)));
        set.create();
        set.wait_well();
        set.run(&["recovery", "db", "manual"]).ok();
        assert!(
            set.run(&["status", "db"])
                .out
                .contains("waits for a person")
        );
        set.run(&["switch", "db", "--to", "n1"]).ok();
        set.write(set.wait_well(), "first");
        for n in [0, 2, 1] {
            assert_eq!(
                set.redis(1, &["incr", "count"]),
                (1 + [0, 2, 1][n]).to_string()
            );
            assert_eq!(set.redis(n, &["save"]), "OK");
            (set.nodes[n].agent, set.nodes[n].redis) = (None, None);
        }
        for n in 0..3 {
            set.start_redis(n);
            set.start_agent(n);
        }
        let preview = || set.cluster.run(&["accept-loss", "db"]);
        eventually("all have answered", || {
            let why = set.cluster.run(&["why", "db/0000"]).ok();
            (why.matches("it answered the poll").count() == 3).then_some(())
        });
        assert!(preview().out.contains("n1.db"), "{:?}", preview());
        set.run(&["status", "db"]).out.find("accept-loss").unwrap();
        set.cluster.run(&["accept-loss", "db", "--yes"]).ok();
        assert_eq!(set.wait_well(), 1);
        (0..3).for_each(|n| assert_eq!(set.redis(n, &["get", "count"]), "3"));
    }
}

#[test]
fn priority_decides_and_a_pause_holds_it_back() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    set.run(&["pause", "db"]).ok();
    let check = |n: usize| set.cli(set.nodes[n].sentinel, &["sentinel", "ckquorum", "db"]);
    eventually("it is paused", || {
        (0..3).all(|n| check(n).contains("paused")).then_some(())
    });
    eventually("the console says so", || {
        let overview = crate::support::get(&set.cluster.endpoint(0), "/api/v1/overview");
        overview.contains("database_paused").then_some(())
    });
    set.run(&["switch", "db"]).fails(1, "is paused");
    let primary = set.nodes[0].redis.as_ref().unwrap();
    primary.signal(Signal::STOP);
    eventually("it counts as down", || {
        set.run(&["status", "db"])
            .out
            .contains("does not answer")
            .then_some(())
    });
    primary.signal(Signal::CONT);
    assert_eq!(set.wait_well(), 0);
    set.redis(2, &["config", "set", "replica-priority", "10"]);
    set.run(&["resume", "db"]).ok();
    assert_eq!(set.wait_primary(0), 2);
}

#[test]
fn running_set_is_taken_over_from_its_sentinels_files_without_the_fence() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    let ports: Vec<_> = set.nodes.iter().map(|it| it.port).collect();
    set.flags = ["--no-auth-warning", "-a", "a \"b\""]
        .map(String::from)
        .into();
    for n in 0..3 {
        let follows = if n == 1 {
            String::new()
        } else {
            format!("replicaof 127.0.0.1 {}", ports[1])
        };
        set.configure_redis(
            n,
            &format!("requirepass 'a \"b\"'\nmasterauth 'a \"b\"'\n{follows}"),
        );
        set.start_redis(n);
        let (home, sentinel) = (&set.nodes[n].home, set.nodes[n].sentinel);
        let text = format!(
            "\u{feff}port {sentinel}\r\nbind 127.0.0.1\r\n# it's a comment\r\nrequirepass 'a \"b\"'\r\nSENTINEL monitor db 127.0.0.1 {} 2\r\n\
             sentinel auth-pass db \"a \\\"b\\\"\"\r\nsentinel down-after-milliseconds db 2000\r\nsentinel known-replica db 127.0.0.1 {}\r\n",
            ports[1], ports[0]
        );
        std::fs::write(home.join("sentinel.conf"), text).unwrap();
        let import = |more: &[&str]| {
            run(quorate()
                .args([
                    "redis",
                    "import",
                    "sentinel.conf",
                    "--without-fence",
                    "--durability=cache",
                    "--node",
                    &format!("n{n}"),
                ])
                .args(more)
                .current_dir(home))
        };
        import(&[]).hints("--redis db=HOST:PORT");
        std::fs::write(
            home.join("agent.toml"),
            import(&["--redis", &format!("db=127.0.0.1:{}", ports[n])]).ok(),
        )
        .unwrap();
        set.start_agent(n);
    }
    assert_eq!(set.wait_primary(usize::MAX), 1);
    set.write(1, "first");
    let syncs = |set: &Set| {
        set.redis(1, &["info", "stats"])
            .lines()
            .find(|it| it.starts_with("sync_full"))
            .map(String::from)
    };
    let before = syncs(&set);
    set.run(&["create", "db", "--primary", "n1"]).ok();
    let status = || set.run(&["status", "db", "--sentinel-password", "a \"b\""]);
    eventually("all is well", || (status().code == 0).then_some(()));
    assert!(status().out.contains("without the fence"));
    assert_eq!(syncs(&set), before);
    set.nodes[1].redis = None;
    assert_eq!(set.redis(set.wait_primary(1), &["get", "first"]), "1");
}

#[test]
fn failover_works_with_tls_and_acl_users_on_all_ports() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    Authority::new(set.cluster.directory(), "all").flags("", "node", None);
    let [ca, cert, key] = ["all-ca.pem", "node.pem", "node.key"]
        .map(|it| set.cluster.directory().join(it).display().to_string());
    let login = format!(
        "user = 'q'\npassword = 'secret'\ntls = {{ ca = '{ca}', cert = '{cert}', key = '{key}' }}"
    );
    for n in 0..3 {
        let port = set.nodes[n].port;
        // The user `agent` has the rights that the manual lists.
        let more = format!(
            "port 0\ntls-port {port}\ntls-ca-cert-file {ca}\ntls-cert-file {cert}\ntls-key-file {key}\ntls-replication yes\n\
             user default off\nuser q on >secret ~* +@all\nmasteruser q\nmasterauth secret\n\
             user agent on >secret +ping +info +config|get +replicaof +client|kill +client|pause +client|unpause +quorate.fence ~* +psync +replconf +select +pexpiretime\n"
        );
        set.configure_redis(n, &(module() + &more));
        let redis = format!(
            "[databases.db.redis]\naddress = '127.0.0.1:{port}'\ndurability = 'cache'\n{}",
            login.replace("'q'", "'agent'")
        );
        set.configure_agent(n, &format!("require_client_cert = true\n{login}"), &redis);
    }
    set.create();
    set.flags = ["--tls", "--cacert", &ca, "--cert", &cert, "--key", &key]
        .map(String::from)
        .into();
    assert!(
        set.cli(set.nodes[0].sentinel, &["sentinel", "masters"])
            .starts_with("NOAUTH")
    );
    assert!(
        set.cli(set.nodes[0].sentinel, &["auth", "q", "wrong"])
            .starts_with("WRONGPASS")
    );
    set.flags
        .extend(["--no-auth-warning", "--user", "q", "--pass", "secret", "-3"].map(String::from));
    let status = [
        "status",
        "db",
        "--sentinel-user=q",
        "--sentinel-password=secret",
        "--sentinel-ca",
        &ca,
        "--sentinel-cert",
        &cert,
        "--sentinel-key",
        &key,
    ];
    eventually("all is well", || (set.run(&status).code == 0).then_some(()));
    set.write(0, "first");
    eventually("a switch is ordered", || {
        (set.cli(set.nodes[1].sentinel, &["sentinel", "failover", "db"]) == "OK").then_some(())
    });
    assert_eq!(set.redis(set.wait_primary(0), &["get", "first"]), "1");
}

#[test]
#[ignore = "variant"]
fn agent_leaves_a_foreign_primary_alone_and_refuses_wrong_files() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    set.configure_redis(2, "");
    (0..3).for_each(|n| set.start_redis(n));
    set.redis(2, &["set", "precious", "1"]);
    (0..3).for_each(|n| set.start_agent(n));
    let create = [
        "redis",
        "create",
        "db",
        "--primary",
        "n0",
        "--timeout",
        "3s",
        "--yes",
    ];
    set.cluster
        .run(&create)
        .fails(1, "not all replicas have joined");
    let agents = || set.cluster.run(&["op", "agents"]).ok();
    eventually("it says why", || {
        agents().contains("in use outside the set").then_some(())
    });
    assert_eq!(set.redis(2, &["get", "precious"]), "1");
    for (sentinel, database, why) in [
        ("", "ttl = '2s'", "either `redis` or `exec`"),
        ("", "redis.address = 'db'", "not HOST:PORT"),
        ("", "redis.address = 'db:1'\nttl = '1ms'", "not between"),
        (
            "announce = '0.0.0.0:1'",
            "redis.address = 'db:1'",
            "set `announce`",
        ),
        (
            "[health]\nrun = ['true']",
            "redis.address = 'db:1'",
            "beside `databases`",
        ),
        (
            "[commands.x]\nrun = ['true']",
            "redis.address = 'db:1'",
            "beside `databases`",
        ),
        ("tls.ca = 'none.pem'", "redis.address = 'db:1'", "none.pem"),
    ] {
        set.configure_agent(0, sentinel, database);
        let mut check = quorate();
        check.args(["agent", "--check-config", "--config", "agent.toml"]);
        run(check.current_dir(&set.nodes[0].home).stdin(Stdio::null())).fails(2, why);
    }
}

#[test]
fn primary_that_cannot_save_is_replaced() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    let file = set.nodes[0].home.join("dump.rdb");
    std::fs::create_dir(file).unwrap();
    set.redis(0, &["config", "set", "save", "3600 1"]);
    set.redis(0, &["bgsave"]);
    assert_eq!(set.redis(set.wait_primary(0), &["get", "first"]), "1");
}

#[test]
#[ignore = "variant"]
fn set_that_is_created_again_begins_with_its_new_first_primary() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.cluster.run(&["shards", "delete", "db", "--yes"]).ok();
    set.start_redis(1);
    set.run(&["create", "db", "--primary", "n1", "--replicas", "2"])
        .fails(2, "3 agents");
    set.run(&["create", "db", "--primary", "n1"]).ok();
    assert_eq!(set.wait_well(), 1);
}

#[test]
#[ignore = "variant"]
fn only_replica_is_replaced_after_its_host_is_lost() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    for n in 0..3 {
        if n == 2 {
            set.run(&["create", "db", "--primary", "n0", "--replicas", "2"])
                .ok();
            set.write(set.wait_well(), "first");
            (set.nodes[1].agent, set.nodes[1].redis) = (None, None);
        }
        set.start_redis(n);
        set.start_agent(n);
    }
    set.run(&["add", "db", "n2"]).ok();
    // The lost host counts as healthy until its session ends, and the new one once it is in sync.
    eventually("the set can do without it", || {
        (set.run(&["remove", "db", "n1", "--dry-run"]).code == 0).then_some(())
    });
    set.run(&["remove", "db", "n1"]).ok();
    set.wait_well();
    assert_eq!(set.redis(2, &["get", "first"]), "1");
}

#[test]
#[ignore = "variant"]
fn fence_lets_a_transaction_end_whole() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.nodes[0].agent = None;
    let mut client = TcpStream::connect(("127.0.0.1", set.nodes[0].port)).unwrap();
    // The script outlasts the fence's deadline, and writes only then.
    let script = "local t = redis.call('time')[1] + 4 \
                  repeat until redis.call('time')[1] + 0 >= t redis.call('set', 'b', 1)";
    let requests =
        format!("MULTI\r\nSET a 1\r\nEVAL \"{script}\" 0\r\nEXEC\r\nSET c 1\r\nQUIT\r\n");
    client.write_all(requests.as_bytes()).unwrap();
    drop(std::io::read_to_string(client));
    // Parking closes all clients.
    eventually("it is parked", || {
        set.redis(0, &["role"]).starts_with("slave").then_some(())
    });
    let found = ["a", "b", "c"].map(|it| set.redis(0, &["exists", it]));
    assert_eq!(found, ["1", "1", "0"]);
}

#[test]
#[ignore = "variant"]
fn replica_whose_link_is_up_but_carries_nothing_is_unhealthy_and_stalls_no_switch() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    // The agent has tried the command when it connected.
    set.redis(0, &["config", "resetstat"]);
    set.redis(2, &["client", "pause", "60000", "write"]);
    set.redis(0, &["set", "k", "1"]);
    eventually("the primary's agent has seen the write", || {
        let said = set.run(&["status", "db", "-o", "json"]);
        let status: Value = serde_json::from_str(&said.out).ok()?;
        (status["replicas"][2]["lag_bytes"].as_u64()? > 20).then_some(())
    });
    set.cluster
        .run(&["group", "transfer", "db/0000", "--to", "n2.db", "--no-wait"]);
    eventually("it is unhealthy", || {
        let status = set.run(&["status", "db"]);
        (status.code == 1 && status.out.contains("not in sync")).then_some(())
    });
    eventually("the only replica in sync cannot be removed", || {
        let said = set.run(&["remove", "db", "n1", "--dry-run"]);
        said.err.contains("only 1 would be left").then_some(())
    });
    eventually("clients are told not to read there", || {
        let listed = set.cli(set.nodes[0].sentinel, &["sentinel", "replicas", "db"]);
        (listed.matches("s_down").count() == 1).then_some(())
    });
    assert!(
        !set.redis(0, &["info", "commandstats"])
            .contains("client|pause")
    );
}

#[test]
#[ignore = "variant"]
fn thousands_of_logical_databases_are_no_fault() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    (0..3).for_each(|n| set.configure_redis(n, &(module() + "databases 4000\n")));
    set.create();
    let fill = "for db = 0, 3999 do redis.call('select', db) redis.call('set', 'k', 1) end";
    set.redis(set.wait_well(), &["eval", fill, "0"]);
    set.run(&["switch", "db", "--to", "n1"]).ok();
    assert_eq!(set.redis(1, &["-n", "3999", "incr", "k"]), "2");
}

#[test]
#[ignore = "variant"]
fn switch_fails_if_its_successor_cannot_be_promoted() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    let rights = [
        "acl",
        "setuser",
        "default",
        "-replicaof",
        "+replicaof|127.0.0.1",
    ];
    assert_eq!(set.redis(1, &rights), "OK");
    set.run(&["switch", "db", "--to", "n1"])
        .fails(1, "takes no writes");
}

#[test]
#[ignore = "variant"]
fn two_agents_of_one_server_are_reported() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    let address = format!("redis.address = 'localhost:{}'", set.nodes[1].port);
    set.configure_agent(2, "", &address);
    set.create();
    eventually("it says so", || {
        let status = set.run(&["status", "db"]);
        (status.code == 1 && status.out.contains("manages the same database")).then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn seal_that_was_stored_in_the_configuration_is_removed_at_the_start() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.redis(0, &["config", "set", "min-replicas-to-write", "1"]);
    set.nodes[0].agent = None;
    let mut client = TcpStream::connect(("127.0.0.1", set.nodes[0].port)).unwrap();
    let script = "local t = redis.call('time')[1] + 4 repeat until redis.call('time')[1] + 0 >= t";
    let requests = format!("EVAL \"{script}\" 0\r\nCONFIG REWRITE\r\nQUIT\r\n");
    client.write_all(requests.as_bytes()).unwrap();
    drop(std::io::read_to_string(client));
    let file = std::fs::read_to_string(set.nodes[0].home.join("redis.conf")).unwrap();
    assert!(file.contains("min-replicas-to-write 1000000001"), "{file}");
    set.start_redis(0);
    assert_eq!(
        set.redis(0, &["config", "get", "min-replicas-to-write"]),
        "min-replicas-to-write\n1"
    );
}

#[test]
#[ignore = "variant"]
fn unfenced_primary_follows_its_successor_although_its_agent_has_lost_its_file() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    (0..3).for_each(|n| set.configure_redis(n, "replicaof 127.0.0.1 0\n"));
    set.create();
    set.write(set.wait_well(), "first");
    set.nodes[0].agent = None;
    std::fs::remove_dir_all(set.nodes[0].home.join("databases")).unwrap();
    let primary = set.wait_primary(0);
    set.start_agent(0);
    assert_eq!(set.wait_well(), primary);
    assert!(set.redis(0, &["role"]).starts_with("slave"));
}

#[test]
#[ignore = "variant"]
fn switch_does_not_wait_for_a_third_server_that_has_just_frozen() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    let port = set.nodes[2].port;
    set.configure_agent(
        2,
        "",
        &format!("ttl = '1m'\nredis.address = '127.0.0.1:{port}'"),
    );
    set.create();
    set.wait_well();
    set.write(0, "first");
    set.nodes[2].redis.as_ref().unwrap().signal(Signal::STOP);
    // The poll's deadline is 10 s.
    let words = ["redis", "switch", "db", "--to", "n1", "--timeout", "9s"];
    set.cluster.run(&words).ok();
}

#[test]
#[ignore = "variant"]
fn dead_primary_is_replaced_without_the_ttl_while_it_loads_or_its_agent_stops() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare(3);
    for n in 0..3 {
        let database = format!(
            "ttl = '10m'\nredis.address = '127.0.0.1:{}'",
            set.nodes[n].port
        );
        set.configure_agent(n, "", &database);
    }
    set.create();
    set.wait_well();
    let fill = "for i = 1, 9000 do redis.call('set', i, redis.sha1hex(i)) end";
    set.redis(0, &["eval", fill, "0"]);
    // After a diskless sync, Redis can hold back a replica's stream for a second.
    set.write(0, "filled");
    assert_eq!(set.redis(0, &["save"]), "OK");
    let slow = "key-load-delay 20000\nloading-process-events-interval-bytes 1024\n";
    set.configure_redis(0, &(module() + slow));
    let agent = set.nodes[0].agent.take().unwrap();
    agent.signal(Signal::STOP);
    set.start_redis(0);
    agent.signal(Signal::TERM);
    agent.signal(Signal::CONT);
    assert_eq!(set.redis(set.wait_primary(0), &["dbsize"]), "9001");
}

#[test]
#[ignore = "variant"]
fn replicas_load_without_a_disk_and_are_repaired_after_the_primary_has_stalled() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    (set.nodes[1].redis, set.nodes[2].redis) = (None, None);
    let stall = "local t = redis.call('time')[1] + 4 repeat until redis.call('time')[1] + 0 >= t";
    set.redis(0, &["eval", stall, "0"]);
    for n in 1..3 {
        set.configure_redis(
            n,
            &(module() + "repl-diskless-load swapdb\ndbfilename none.rdb\n"),
        );
        set.start_redis(n);
    }
    assert_eq!(set.wait_well(), 0);
    assert_eq!(set.redis(1, &["get", "first"]), "1");
    assert!(!set.nodes[1].home.join("none.rdb").exists());
}

#[test]
#[ignore = "variant"]
fn primary_in_a_new_session_leads_again_though_no_replica_has_a_vote() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    (0..3).for_each(|n| set.nodes[n].agent = None);
    for n in [1, 2] {
        set.nodes[n].redis = None;
        set.start_redis(n);
    }
    (0..3).for_each(|n| set.start_agent(n));
    assert_eq!(set.wait_well(), 0);
    (0..3).for_each(|n| assert_eq!(set.redis(n, &["get", "first"]), "1"));
}

#[test]
#[ignore = "variant"]
fn stopped_agent_waits_for_drained_replicas_to_catch_up() {
    if !has_redis() {
        return;
    }
    let set = Set::started(3);
    for node in ["n1.db", "n2.db"] {
        set.cluster.run(&["node", "drain", node, "--yes"]).ok();
    }
    for n in [1, 2] {
        set.redis(n, &["client", "pause", "1000", "write"]);
    }
    assert_eq!(set.redis(0, &["set", "last", "1"]), "OK");
    set.nodes[0].agent.as_ref().unwrap().signal(Signal::TERM);
    assert_eq!(set.redis(set.wait_primary(0), &["get", "last"]), "1");
}

#[test]
#[ignore = "variant"]
fn primary_stops_when_its_agents_lose_their_last_role_or_their_user() {
    if !has_redis() {
        return;
    }
    for change in ["revoke db node db/", "remove-user db --yes"] {
        let mut set = Set::prepare(3);
        for role in ["ada admin", "db node db/"] {
            let words = Vec::from_iter(["access", "grant"].into_iter().chain(role.split(' ')));
            set.cluster.run(&words).ok();
            let password = ["access", "set-password", words[2]];
            fed(&mut set.cluster.quorate(&password), "pw").ok();
        }
        set.environment = vec![("QUORATE_USER", "db"), ("QUORATE_PASSWORD", "pw")];
        set.create();
        set.wait_well();
        let access = |words: &str| {
            let mut command = set.cluster.quorate(&["--user", "ada", "access"]);
            run(command.env("QUORATE_PASSWORD", "pw").args(words.split(' '))).ok();
        };
        access("enable --yes");
        set.write(set.wait_primary(usize::MAX), "before");
        access(change);
        eventually("no instance takes writes", || {
            (0..3)
                .all(|n| set.redis(n, &["set", "after", "1"]).contains("READONLY"))
                .then_some(())
        });
    }
}
