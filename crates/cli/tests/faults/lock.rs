//! `quorate lock`: COMMAND runs only while the lock is held, and only one process holds it.

use std::process::Stdio;

use rustix::process::Signal;

use crate::support::{Cluster, Process, eventually, is_alive};

/// A COMMAND that notes its process id and token.
const NOTING: &str = r#"echo "$QUORATE_LOCK_NAME $QUORATE_FENCING_TOKEN $$" >> "$NOTES"; while :; do sleep 0.05; done"#;

struct Locker {
    process: Process,
    notes: std::path::PathBuf,
}

impl Locker {
    fn start(cluster: &Cluster, name: &str, ttl: &str) -> Self {
        let notes = cluster.directory().join(format!("{name}.notes"));
        let mut command = cluster.quorate(&["lock", "l", "--ttl", ttl, "--", "sh", "-c", NOTING]);
        let log = std::fs::File::create(cluster.directory().join(format!("{name}.log"))).unwrap();
        command
            .env("NOTES", &notes)
            .stdout(Stdio::null())
            .stderr(log);
        Self {
            process: Process::spawn(&mut command),
            notes,
        }
    }

    fn held(&self) -> Option<(u64, u32)> {
        let text = std::fs::read_to_string(&self.notes).unwrap_or_default();
        let words: Vec<&str> = text.lines().next()?.split(' ').collect();
        Some((words[1].parse().unwrap(), words[2].parse().unwrap()))
    }

    /// Waits until COMMAND runs; returns its token and process id.
    fn wait_held(&self) -> (u64, u32) {
        eventually("COMMAND runs", || self.held())
    }
}

#[test]
fn command_runs_under_the_lock_and_its_exit_code_is_passed_on() {
    let cluster = Cluster::single();
    let script = "echo $QUORATE_LOCK_NAME; test -n \"$QUORATE_FENCING_TOKEN\" && exit 3";
    let said = cluster.run(&["lock", "jobs/nightly", "--ttl=1h", "--", "sh", "-c", script]);
    assert_eq!(
        (said.code, said.out.as_str()),
        (3, "jobs/nightly\n"),
        "{said:?}"
    );
    // The lock was released, so the next run need not wait for the TTL.

    cluster
        .run(&["lock", "jobs/nightly", "--wait", "0s", "--", "true"])
        .ok();

    assert_eq!(
        cluster.run(&["lock", "l", "--", "/nowhere/at/all"]).code,
        127
    );
}

#[test]
fn the_next_one_has_the_lock_with_a_higher_token_when_the_holder_is_killed() {
    let cluster = Cluster::single();
    let mut first = Locker::start(&cluster, "n1", "3s");
    let (token, command) = first.wait_held();
    let said = cluster.run(&["lock", "l", "--wait", "0s", "--", "true"]);
    said.fails(4, "another holds it");
    cluster
        .run(&["lock", "l", "--wait", "300ms", "--", "true"])
        .fails(4, "was not free");
    let second = Locker::start(&cluster, "n2", "30s");
    first.process.kill();
    let (newer, _) = second.wait_held();
    assert!(newer > token, "{newer} after {token}");
    assert!(!is_alive(command), "the first COMMAND still runs");
}

#[test]
fn command_is_dead_before_another_has_the_lock_of_a_holder_that_is_stopped() {
    let cluster = Cluster::single();
    let first = Locker::start(&cluster, "n1", "3s");
    let (_, command) = first.wait_held();
    let second = Locker::start(&cluster, "n2", "30s");
    first.process.signal(Signal::STOP);
    second.wait_held();
    assert!(!is_alive(command), "two at once");
    first.process.signal(Signal::CONT);
}

#[test]
#[ignore = "variant"]
fn after_a_pause_the_exit_code_tells_whether_command_was_stopped_or_had_finished() {
    let cluster = Cluster::single();
    let notes = cluster.directory().join("notes");
    let script = r#"trap 'echo stopping >> "$NOTES"; sleep 0.3; exit 0' TERM
        echo runs >> "$NOTES"; until test -e "$NOTES.finish"; do sleep 0.02; done; exit 5"#;
    let locker = || {
        std::fs::write(&notes, "").unwrap();
        let mut command = cluster.quorate(&["lock", "l", "--ttl", "2s", "--", "sh", "-c", script]);
        let process = Process::spawn(command.env("NOTES", &notes));
        noted(&notes, "runs");
        process.signal(Signal::STOP);
        process
    };
    let mut stopped = locker();
    noted(&notes, "stopping");
    stopped.signal(Signal::CONT);
    assert_eq!(stopped.wait(), 7, "COMMAND was stopped by its guard");

    let mut finished = locker();
    std::fs::write(notes.with_extension("finish"), "").unwrap();
    eventually("the session has expired", || {
        let said = cluster.run(&["lock", "l", "--wait", "10s", "--", "true"]);
        (said.code == 0).then_some(())
    });
    finished.signal(Signal::CONT);
    assert_eq!(finished.wait(), 5, "COMMAND had done its work");
}

/// Waits until COMMAND has noted something.
#[track_caller]
fn noted(notes: &std::path::Path, what: &str) {
    eventually(what, || {
        let text = std::fs::read_to_string(notes).unwrap_or_default();
        text.lines().any(|line| line == what).then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn a_lock_whose_key_is_deleted_is_lost() {
    let cluster = Cluster::single();
    let mut first = Locker::start(&cluster, "n1", "30s");
    let (_, command) = first.wait_held();
    cluster.run(&["kv", "del", "l/", "--prefix", "--yes"]).ok();
    assert_eq!(first.process.wait(), 7);
    assert!(!is_alive(command));
}

#[test]
#[ignore = "variant"]
fn a_lock_without_a_command_is_held_until_it_is_stopped() {
    let cluster = Cluster::single();
    let out = cluster.directory().join("held");
    let file = std::fs::File::create(&out).unwrap();
    let mut holding = Process::spawn(cluster.quorate(&["lock", "l", "-o", "json"]).stdout(file));
    let text = eventually("it is held", || {
        let text = std::fs::read_to_string(&out).unwrap();
        text.ends_with('\n').then_some(text)
    });
    let held: serde_json::Value = serde_json::from_str(&text).unwrap();
    let key = held["key"].as_str().unwrap();
    let pair = cluster.run(&["kv", "get", key, "-o", "json"]).ok();
    let pair: serde_json::Value = serde_json::from_str(&pair).unwrap();
    assert_eq!(pair["pairs"][0]["create_revision"], held["fencing_token"]);
    holding.signal(Signal::TERM);
    assert_eq!(holding.wait(), 128 + 15);
    assert_eq!(cluster.run(&["kv", "get", key]).code, 3);
}

#[test]
#[ignore = "variant"]
fn a_lock_that_is_held_is_refused_without_a_wait() {
    let cluster = Cluster::single();
    let holder = Locker::start(&cluster, "holder", "30s");
    holder.wait_held();
    let said = cluster.run(&["lock", "l", "--wait", "0s", "--", "echo", "ran"]);
    assert!(said.code != 0 && said.out.is_empty(), "{said:?}");
}

#[test]
#[ignore = "variant"]
fn a_wait_without_a_quorum_is_no_conflict() {
    let mut cluster = Cluster::start();
    let holder = Locker::start(&cluster, "holder", "30s");
    holder.wait_held();
    let lock = ["--timeout", "2s", "lock", "l", "--ttl", "60s"];
    let mut waiter = Process::spawn(cluster.quorate(&lock).args(["--wait", "6s"]));
    eventually("both are in the queue", || {
        let queue = cluster.run(&["kv", "get", "l/", "--prefix"]).ok();
        (queue.matches("l/").count() == 2).then_some(())
    });
    (0..2).for_each(|at| cluster.kill_server(at));
    assert_eq!(waiter.wait(), 5);
    eventually("`member list` doubts its answer", || {
        let said = cluster.run(&["member", "list"]);
        said.err.contains("may be outdated").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn a_wait_that_is_too_short_for_a_free_lock_is_no_conflict() {
    let cluster = Cluster::single();
    for ms in 1..=12 {
        let (name, wait) = (format!("l{ms}"), format!("{ms}ms"));
        let said = cluster.run(&["lock", &name, "--wait", &wait, "--", "true"]);
        assert!(matches!(said.code, 0 | 5), "{said:?}");
    }
}

#[test]
#[ignore = "variant"]
fn a_lock_without_a_command_is_given_up_when_no_server_confirms_it() {
    let mut cluster = Cluster::start();
    let output = cluster.directory().join("held");
    let mut command = cluster.quorate(&["--timeout", "10m", "lock", "l", "--ttl", "2s"]);
    let mut holder = Process::spawn(command.stdout(std::fs::File::create(&output).unwrap()));
    eventually("it holds", || {
        let said = std::fs::read_to_string(&output).unwrap();
        said.contains("holds").then_some(())
    });
    (0..3).for_each(|at| cluster.kill_server(at));
    assert_eq!(holder.wait(), 7);
}
