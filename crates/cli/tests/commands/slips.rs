//! Mistakes in the files that people write, and the examples in the packaged files.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::certificates::Authority;
use crate::support::{Cluster, Process, Said, eventually, quorate, run};

const SERVER: &str = "name = 's1'\ndata_dir = 'data'\n";
const ALONE: &str = "initial_cluster = 's1=127.0.0.1:2380'\n";
const CHECK_SERVER: [&str; 3] = ["server", "--check-config", "--config"];
const CHECK_AGENT: [&str; 3] = ["agent", "--check-config", "--config"];

/// Runs a command whose last argument is a file with this text.
fn with_file(arguments: &[&str], text: &str) -> Said {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("my.toml"), text).unwrap();
    let mut command = quorate();
    command.args(arguments).arg("my.toml");
    run(command.current_dir(directory.path()))
}

#[test]
fn a_server_takes_units_in_its_file_and_in_flags() {
    let text = format!("{SERVER}{ALONE}quota_backend_bytes = '8GiB'\nauth_token_ttl = '300s'");
    let check = ["server", "--check-config", "--disk-stall-ms=2s", "--config"];
    let shown = with_file(&check, &text).ok();
    for line in ["bytes = 8589934592", "ttl = 300", "stall_ms = 2000"] {
        assert!(shown.contains(line), "{shown}");
    }
}

#[test]
fn the_check_of_an_agent_refuses_an_unknown_log_level() {
    let check = [
        "agent",
        "--log-filter=warning",
        "--check-config",
        "--config",
    ];
    with_file(&check, "node = 'n1'\n[commands.nothing]\nrun = ['true']\n")
        .fails(2, "`log_filter` is `warning`");
}

#[test]
fn the_check_of_a_server_names_the_line_of_a_mistake() {
    for (more, cause) in [
        (
            "log_filter = 'warning'",
            "line 4: `log_filter` is `warning`",
        ),
        (
            "log_filter = 'h2=loud'",
            "line 4: `log_filter` is `h2=loud`",
        ),
        (
            "metrics_listen = '0.0.0.0:2379'",
            "the port of `client_listen`",
        ),
        ("disk_stall_ms = 1", "line 4: `disk_stall_ms` is `1`"),
        ("heartbeat_min_ms = 30", "it belongs in [timing]"),
        ("[timing]\ninsecure = true", "it belongs at the top"),
    ] {
        let said = with_file(&CHECK_SERVER, &format!("{SERVER}{ALONE}{more}"));
        said.fails(2, cause);
        said.fails(2, "my.toml");
    }
    let check = |members: &str| {
        with_file(
            &CHECK_SERVER,
            &format!("{SERVER}initial_cluster = '{members}'"),
        )
    };
    check("s1=127.0.0.1,s2=s2.invalid").fails(2, "line 3: `initial_cluster` announces `127.");
    check("s1=0.0.0.0,s2=s2.invalid").fails(2, "announces `0.0.0.0:2380`");
    let said = check("s1=s1.invalid,s2=s2.invalid");
    assert!(said.err.contains("warning: `peer_listen` is"), "{said:?}");
    said.ok();
}

#[test]
fn a_huge_file_is_refused_before_it_is_parsed() {
    for words in [
        "redis import /dev/zero --node a",
        "redis run --config /dev/zero",
        "agent --config /dev/zero",
        "group apply -f /dev/zero",
    ] {
        run(quorate().args(words.split(' '))).fails(2, "more than 64 MiB");
    }
}

#[test]
fn a_file_that_was_copied_from_another_host_is_warned_of() {
    let mut command = Command::new("unshare");
    let script = "ip address add 10.0.0.2/32 dev lo && exec \"$@\"";
    command.args(["-n", "sh", "-c", script, "sh"]);
    if !command.status().is_ok_and(|it| it.success()) {
        eprintln!("SKIPPED: cannot make a network namespace");
        return;
    }
    command.arg(quorate().get_program());
    command.args(["server", "--check-config", "--name=s1", "--data-dir=data"]);
    let said = run(command.arg("--initial-cluster=s1=10.0.0.1,s2=10.0.0.2"));
    assert!(said.err.contains("the address of member `s2`"), "{said:?}");
}

#[test]
fn services_start_in_spite_of_a_slip_and_warn_of_it() {
    let cluster = Cluster::of(1);
    let path = |name| cluster.directory().join(name);
    let await_log = |name, words| {
        let has_them = || fs::read_to_string(path(name)).unwrap().contains(words);
        eventually(words, || has_them().then_some(()));
    };
    let mut server = cluster.server_command(0);
    server.env("QUORATE_LOG_FILTER", "warning");
    let _server = Process::spawn(server.stderr(fs::File::create(path("server.log")).unwrap()));
    await_log("server.log", "`warning` is no level");

    let text = "node = 'a'\n[labels]\nstate_dir = '/x'\n[commands.r]\nrun = ['true']";
    with_file(&CHECK_AGENT, text).fails(2, "line 3: `state_dir` has no effect below [labels]");
    fs::write(path("agent.toml"), text).unwrap();
    let mut agent = cluster.quorate(&["agent", "--config"]);
    agent.arg(path("agent.toml")).arg("--log-json");
    let _agent = Process::spawn(agent.stderr(fs::File::create(path("agent.log")).unwrap()));
    await_log("agent.log", "line 3: `state_dir` has no effect");
    await_log(
        "agent.log",
        r#""level":"INFO","message":"working on node a""#,
    );
}

#[test]
fn the_check_of_an_agent_names_the_line_of_a_mistake() {
    let check = |announced: &str, address: &str, more: &str| {
        let text = format!(
            "node = 'a'\n[sentinel]\nlisten = '0.0.0.0:26379'\nannounce = '{announced}:26379'\n\
             [databases.c]\nredis.address = '{address}:6379'\n{more}"
        );
        with_file(&CHECK_AGENT, &text)
    };
    let host = "a.invalid";
    assert_eq!(check(host, host, "tail_limit_mib = '8GiB'").err, "");
    assert_eq!(check("127.0.0.1", "127.0.0.1", "").err, "");
    check(host, "127.0.0.1", "").fails(2, "`databases.c` announces the loopback address");
    let said = check("localhost", host, "");
    assert!(said.err.contains("`sentinel` announces"), "{said:?}");
    check(host, host, "ttl = 3").fails(2, "line 7: `databases.c.ttl`: a duration needs a unit");
    check(host, host, "ttl = 'x'").fails(2, "line 5: `databases.c`: `ttl`: `x` is not a time");
    check(host, host, "password = 'x'").fails(2, "in [databases.NAME.redis]");
    let text = "node = 'a'\n[sentinel]\nlisten = '127.0.0.1:1'\nmetrics_listen = '0.0.0.0:1'\n\
                [databases.c]\nredis.address = '127.0.0.1:6379'";
    with_file(&CHECK_AGENT, text).fails(2, "has the port of `sentinel.listen`");
    let text = text
        .replace("0.0.0.0:1", "0.0.0.0:2")
        .replace(":6379", ":1");
    with_file(&CHECK_AGENT, &text).fails(2, "`databases.c` has the port of");
}

#[test]
fn plans_and_groups_are_read_like_the_files_of_services() {
    let cluster = Cluster::single();
    let endpoints = format!("--endpoints={}", cluster.endpoint(0));
    let apply = |more: &str| {
        let text = format!("[[group]]\nname = 'g'\n{more}");
        with_file(&[&endpoints, "group", "apply", "-f"], &text)
    };
    apply("readyness = true").fails(2, "line 3: unknown key `group.readyness`; did you mean");
    apply("[group.require]\nweight = 2").fails(2, "line 4: `weight` has no effect below");
    apply("cooldown_ms = '2s'").ok();
    assert!(apply("cooldown_ms = 2000").ok().contains("1 unchanged"));
    let plan = "title = 't'\nstages = []\n[pacing]\ndelay = 30";
    with_file(&[&endpoints, "op", "run", "plan"], plan).fails(2, "line 4: `pacing.delay`");
}

#[test]
fn adding_a_host_to_members_on_loopback_is_warned_of() {
    let add = [
        "member",
        "add",
        "s2",
        "s2.invalid:1",
        "s2.invalid:2",
        "--dry-run",
    ];
    let said = Cluster::single().run(&add);
    assert!(said.err.contains("`s1` announces `127.0.0.1:"), "{said:?}");
}

#[test]
fn the_file_of_redis_hosts_is_checked_with_the_agents_keys() {
    let directory = tempfile::tempdir().unwrap();
    let init = |hosts: &str| {
        let mut command = quorate();
        command.args([
            "redis",
            "init",
            "cache",
            "--config=my.toml",
            "--hosts",
            hosts,
        ]);
        run(command.current_dir(directory.path()))
    };
    init("127.0.0.1,b.invalid,c.invalid").fails(2, "loopback address `127.0.0.1`");
    init("127.0.0.1,127.0.0.2,127.0.0.3").ok();
    let text = fs::read_to_string(directory.path().join("my.toml")).unwrap();
    let misspelt = text.replace("\nport = 6379", "\nprot = 6379");
    let state = format!("--state-dir={}", directory.path().join("state").display());
    with_file(&["redis", "run", &state, "--config"], &misspelt).fails(2, "did you mean `port`?");
}

/// The setting or the table's header that a line has commented out.
fn commented_out(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("# ")?;
    let is_setting = (rest.split_once(" = ")).is_some_and(|(key, _)| !key.contains(' '));
    (is_setting || rest.starts_with('[')).then_some(rest)
}

/// The file with none of its blocks uncommented, with each alone, and with all. The lines that a
/// user must uncomment are so in each.
fn uncommented(text: &str) -> Vec<String> {
    let required = ["node ", "name ", "initial_cluster ", "insecure "];
    let blocks: Vec<&str> = text.split("\n\n").collect();
    let with = |is_chosen: &dyn Fn(usize) -> bool| {
        let mut lines = Vec::new();
        for (at, block) in blocks.iter().enumerate() {
            let is_on = |it: &&str| is_chosen(at) || required.iter().any(|key| it.starts_with(key));
            let chosen = |line| commented_out(line).filter(is_on).unwrap_or(line);
            lines.extend(block.lines().map(chosen));
        }
        lines.join("\n")
    };
    let mut all = Vec::from_iter((0..blocks.len()).map(|chosen| with(&|at| at == chosen)));
    all.extend([with(&|_| false), with(&|_| true)]);
    all.sort();
    all.dedup();
    all
}

#[test]
fn packaged_examples_are_valid_once_uncommented() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    Authority::new(home, "clients");
    Authority::new(home, "servers").flags("", "server", None);
    for program in [
        "sh",
        "false",
        "systemctl",
        "quorate-mongodb",
        "quorate-postgresql",
    ] {
        std::os::unix::fs::symlink("/bin/true", home.join(program)).unwrap();
    }
    let packaging = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../packaging");
    let files = glob::glob(&format!("{}/**/*.toml", packaging.display())).unwrap();
    let files: Vec<_> = files.map(Result::unwrap).collect();
    assert!(files.len() >= 5, "{files:?}");
    for file in files {
        let service = file.file_stem().unwrap();
        let text = fs::read_to_string(&file).unwrap();
        let text = text.replace("/etc/quorate/", "").replace("/var/lib/", "");
        for variant in uncommented(&text) {
            fs::write(home.join("my.toml"), &variant).unwrap();
            let mut check = quorate();
            check.arg(service);
            check.args(["--check-config", "--config=my.toml"]);
            let said = run(check.env("PATH", home).current_dir(home));
            assert_eq!((said.code, &*said.err), (0, ""), "{variant}");
        }
    }
}
