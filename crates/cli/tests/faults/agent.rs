//! `quorate agent`: what it does to commands, and what becomes of them when it dies.

use std::path::PathBuf;

use rustix::process::Signal;

use crate::support::{Cluster, Process, Said, children, eventually, is_alive, signal};

/// One node, whose agent knows the command `work`: the script `work.sh`.
struct Host {
    cluster: Cluster,
    agent: Process,
}

fn spawn(cluster: &Cluster) -> Process {
    let mut agent = cluster.quorate(&["agent", "--ttl", "2s", "--config", "agent.toml"]);
    Process::spawn(agent.current_dir(cluster.directory()))
}

impl Host {
    /// Starts the agent before the server, and then an operation.
    fn start(script: &str, more: &str) -> Self {
        let mut cluster = Cluster::of(1);
        let config = format!("node = 'n1'\n[commands.work]\nrun = ['sh', 'work.sh']\n{more}\n");
        std::fs::write(cluster.directory().join("agent.toml"), config).unwrap();
        std::fs::write(cluster.directory().join("work.sh"), script).unwrap();
        let agent = spawn(&cluster);
        cluster.start_server(0);
        let run = [
            "op",
            "run",
            "rolling",
            "--tries",
            "2",
            "--wait-max",
            "5m",
            "work",
        ];
        eventually("the operation starts", || {
            (cluster.run(&run).code == 0).then_some(())
        });
        Self { cluster, agent }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.cluster.directory().join(name)
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = std::fs::read_to_string(self.path(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn await_id(&self, name: &str) -> u32 {
        eventually(name, || self.lines(name).first()?.parse().ok())
    }

    fn watch(&self) -> Said {
        self.cluster.run(&["op", "watch", "1"])
    }
}

#[test]
#[ignore = "variant"]
fn a_failed_command_is_not_done_because_its_check_passes() {
    let script = "date +%s%3N >> tried; echo fetching; echo no such package >&2; exit 100";
    let host = Host::start(script, "check = ['true']");
    assert_eq!(host.watch().code, 1);
    let tried: Vec<u64> = host
        .lines("tried")
        .iter()
        .map(|it| it.parse().unwrap())
        .collect();
    assert!(
        tried.len() == 2 && tried[1] - tried[0] >= 1_900,
        "{tried:?}"
    );
    let shown = host.cluster.run(&["op", "show", "1"]).ok();
    for line in [
        "exit status 100: no such package",
        "output:\n  fetching",
        "error:\n  no such",
    ] {
        assert!(shown.contains(line), "{shown}");
    }
}

#[test]
#[ignore = "variant"]
fn a_retry_runs_the_command_again_although_the_node_is_well_after_a_rollback() {
    let more = "check = ['test', '-e', 'well']\ntimeout = '2s'";
    let mut host = Host::start("echo >> ran", more);
    assert_eq!(host.watch().code, 1);
    std::fs::write(host.path("well"), "").unwrap();
    host.agent.kill();
    host.cluster.run(&["op", "retry", "1"]).ok();
    host.agent = spawn(&host.cluster);
    // If the retry was ordered to the dead agent, the new one cannot tell it from a lost report.
    if host.watch().out.contains("may or may not") {
        host.cluster.run(&["op", "retry", "1"]).ok();
    }
    host.watch().ok();
    assert_eq!(host.lines("ran").len(), 2);
}

#[test]
fn a_command_does_not_run_again_unasked_if_its_agent_dies_before_the_report() {
    // The health command runs between a step and its report.
    let health = "[health]\ninterval = '1h'\ntimeout = '1m'\n\
        run = ['sh', '-c', 'if rm hold; then echo $$ > held; sleep 5; fi; true']";
    let more = format!("check = ['false']\ntimeout = '2s'\n{health}");
    let mut host = Host::start("echo >> ran; touch hold", &more);
    host.await_id("held");
    host.agent.kill();
    host.agent = spawn(&host.cluster);
    assert!(host.watch().out.contains("may or may not"));
    assert_eq!(host.lines("ran").len(), 1);
}

#[test]
#[ignore = "variant"]
fn an_aborted_command_may_take_longer_than_its_agents_ttl_to_stop() {
    let script = "trap 'sleep 4; echo > tidy; exit 1' TERM; echo $$ > worker; sleep 60 & wait";
    let host = Host::start(script, "");
    host.await_id("worker");
    host.cluster.run(&["op", "abort", "1"]).ok();
    assert!(host.watch().out.contains("is undone"));
    assert!(host.path("tidy").exists());
}

#[test]
#[ignore = "variant"]
fn an_abort_waits_for_the_check_of_a_command_without_undo() {
    let check = "check = ['sh', '-c', 'echo $$ > checks-$QUORATE_UNDO; test -e well']";
    let host = Host::start("", check);
    host.await_id("checks-0");
    host.cluster.run(&["op", "abort", "1"]).ok();
    host.await_id("checks-1");
    std::fs::write(host.path("well"), "").unwrap();
    assert!(host.watch().out.contains("is undone"));
}

#[test]
#[ignore = "variant"]
fn work_without_the_environment_of_its_step_ends_with_its_supervisor() {
    let host = Host::start(
        "env -i /bin/sh -c 'echo $$ > worker; exec sleep 60'; true",
        "",
    );
    let worker = host.await_id("worker");
    signal(children(host.agent.id())[0], Signal::KILL);
    assert_eq!(host.watch().code, 1);
    assert!(!is_alive(worker));
}

#[test]
#[ignore = "variant"]
fn a_command_that_is_killed_or_takes_too_long_is_not_repeated_unasked() {
    for end in ["kill -9 $$", "sleep 60"] {
        let host = Host::start(&format!("echo >> ran; {end}"), "timeout = '2s'");
        assert!(host.watch().out.contains("may or may not"), "{end}");
        assert_eq!(host.lines("ran").len(), 1, "{end}");
    }
}

#[test]
#[ignore = "variant"]
fn a_new_agent_ends_what_a_killed_one_left_although_no_step_follows() {
    let mut host = Host::start(WORK, "");
    let worker = host.await_id("worker");
    let supervisor = children(host.agent.id())[0];
    host.agent.kill();
    signal(supervisor, Signal::KILL);
    host.cluster.run(&["op", "cancel", "1"]).ok();
    host.agent = spawn(&host.cluster);
    eventually("the work ends", || (!is_alive(worker)).then_some(()));
}

#[test]
#[ignore = "variant"]
fn daemons_outlive_their_step_and_its_agent_and_any_output_will_do() {
    let script = r#"
        sh -c 'echo $$ > talker; while test -e work.sh; do echo alive; echo >> beats; sleep 0.05; done' &
        printf 'caf\351\n'; head -c 5000000 /dev/zero; sleep 0.3; echo last words"#;
    let mut host = Host::start(script, "");
    host.watch().ok();
    host.agent.signal(Signal::TERM);
    assert_eq!(host.agent.wait(), 143);
    let beats = host.lines("beats").len();
    eventually("the daemon goes on", || {
        (host.lines("beats").len() > beats + 3).then_some(())
    });
    assert!(is_alive(host.await_id("talker")));
    assert!(
        host.cluster
            .run(&["op", "show", "1", "0"])
            .ok()
            .contains("last words")
    );
}

#[test]
#[ignore = "variant"]
fn a_commands_words_appear_in_no_process_but_its_own() {
    let check = "check = ['sh', '-c', 'cat /proc/$PPID/cmdline > seen; env >> seen', 'needle']";
    let host = Host::start("true", check);
    host.watch().ok();
    let seen = host.lines("seen").concat();
    assert!(
        seen.contains("__step") && !seen.contains("needle"),
        "{seen}"
    );
}

#[test]
#[ignore = "variant"]
fn health_is_checked_again_after_a_step_that_was_stopped() {
    let health = "[health]\nrun = ['test', '!', '-e', 'down']\ninterval = '1h'";
    let host = Host::start("echo $$ > down; exec sleep 600", health);
    host.await_id("down");
    for _ in 0..2 {
        host.cluster.run(&["op", "cancel", "1"]).ok();
    }
    eventually("the node is unhealthy", || {
        let agents = host.cluster.run(&["op", "agents"]).ok();
        agents.contains("exit status").then_some(())
    });
}

/// Notes a second run beside the first, and leaves work in another process group.
const WORK: &str = r#"
    exec 9> lock; flock -n 9 || touch twice
    test -e worker && exit 0
    trap 'touch asked' TERM
    timeout 60 sh -c 'trap "" TERM; echo $$ > worker; exec sleep 60' & wait; wait"#;

#[test]
#[ignore = "variant"]
fn an_interrupted_step_never_runs_beside_itself_and_waits_for_an_operator() {
    for fault in ["term", "kill", "kill all"] {
        let mut host = Host::start(WORK, "check = ['true']");
        let worker = host.await_id("worker");
        let supervisors = children(host.agent.id());
        host.agent.signal(if fault == "term" {
            Signal::TERM
        } else {
            Signal::KILL
        });
        if fault == "kill all" {
            signal(supervisors[0], Signal::KILL);
        }
        host.agent.wait();
        host.agent = spawn(&host.cluster);
        let watched = host.watch();
        assert!(
            watched.out.contains("may or may not"),
            "{fault}: {watched:?}"
        );
        assert!(!is_alive(worker), "{fault}");
        assert_eq!(host.path("asked").exists(), fault != "kill all");
        host.cluster.run(&["op", "retry", "1"]).ok();
        host.watch().ok();
        assert!(!host.path("twice").exists(), "{fault}");
    }
}

#[test]
fn a_step_ends_before_the_session_of_its_frozen_agent_and_done_decides_about_it() {
    let host = Host::start(WORK, "done = ['sh', '-c', 'echo >> asked-done; exit 1']");
    let worker = host.await_id("worker");
    host.agent.signal(Signal::STOP);
    eventually("the session ends", || {
        (!host.cluster.run(&["op", "agents"]).out.contains("n1")).then_some(())
    });
    assert!(!is_alive(worker));
    host.agent.signal(Signal::CONT);
    host.watch().ok();
    assert_eq!(host.lines("asked-done").len(), 1);
}

#[test]
#[ignore = "variant"]
fn a_node_is_unhealthy_while_the_command_of_a_step_that_is_over_still_runs() {
    let host = Host::start(WORK, "");
    host.await_id("worker");
    let supervisor = children(host.agent.id())[0];
    signal(supervisor, Signal::STOP);
    host.cluster.run(&["op", "exclude", "1", "n1"]).ok();
    let still_runs = || {
        host.cluster
            .run(&["op", "agents"])
            .ok()
            .contains("still runs")
    };
    eventually("the agent says so", || still_runs().then_some(()));
    signal(supervisor, Signal::CONT);
    eventually("the command has ended", || (!still_runs()).then_some(()));
}

#[test]
#[ignore = "variant"]
fn an_agent_that_hangs_in_a_read_counts_as_away() {
    let host = Host::start("", "");
    host.watch().ok();
    let path = host.path("agent.toml");
    std::fs::remove_file(&path).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, &path, rustix::fs::Mode::RWXU).unwrap();
    host.agent.signal(Signal::HUP);
    eventually("the session ends", || {
        (!host.cluster.run(&["op", "agents"]).ok().contains("n1")).then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn a_step_that_restarts_its_agent_runs_once() {
    let mut host = Host::start(
        "echo $$ >> ran; while test ! -e killed; do sleep 0.01; done",
        "",
    );
    host.await_id("ran");
    host.agent.kill();
    std::fs::write(host.path("killed"), "").unwrap();
    host.agent = spawn(&host.cluster);
    host.watch().ok();
    assert_eq!(host.lines("ran").len(), 1);
}

#[test]
fn a_reload_takes_a_valid_file_and_keeps_the_old_one_otherwise() {
    let host = Host::start("", "");
    host.watch().ok();
    let reload = |text: &str| {
        std::fs::write(host.path("agent.toml"), text).unwrap();
        host.agent.signal(Signal::HUP);
    };
    reload("node = 'n2'\ncommands = {}\n");
    reload(
        "node = 'n1'\nhealth.run = ['sh', '-c', 'echo refused; false']\ncommands.tidy.run = ['true']\n",
    );
    eventually("the new file is in force", || {
        let agents = host.cluster.run(&["op", "agents"]).out;
        (agents.contains("tidy") && agents.contains("fails: refused")).then_some(())
    });
    reload("node = 'n1'\ncommands.other.run = ['no-such-program']\n");
    let path = host.path("agent.toml");
    let check = [
        "agent",
        "--check-config",
        "--config",
        path.to_str().unwrap(),
    ];
    host.cluster.run(&check).fails(2, "no-such-program");
    assert!(host.cluster.run(&["op", "agents"]).ok().contains("tidy"));
}
