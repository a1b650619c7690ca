//! `quorate contend`: COMMAND runs only while its group is led, and never outlives the lease.

mod guard;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::support::{
    Cluster, Process, children, eventually, install_program, is_alive, run, signal,
};

/// A COMMAND that notes its start, with its environment, and each request to stop.
const NOTING: &str = r#"
trap 'echo "stopping $QUORATE_GROUP" >> "$NOTES"; exit 0' TERM
echo "leads $QUORATE_GROUP $QUORATE_TENURE $QUORATE_FENCING_TOKEN $$" >> "$NOTES"
while :; do sleep 0.05; done
"#;

/// For contenders whose lease must run out during the test.
const SHORT_TTL: &[&str] = &["--ttl", "2s"];

/// Like `NOTING`, but first notes whether an earlier COMMAND still runs.
fn looking_for(earlier: u32) -> String {
    format!(
        "test -d /proc/{earlier} && grep -qv ' Z ' /proc/{earlier}/stat && echo 'two at once' >> \"$NOTES\"\n{NOTING}"
    )
}

fn notes(path: &Path) -> Vec<String> {
    std::fs::read_to_string(path)
        .unwrap_or_default()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Parses a `leads` line: group, tenure, token, process id.
fn leads(line: &str) -> Option<(String, u64, u64, u32)> {
    let words: Vec<&str> = line.split(' ').collect();
    match words[..] {
        ["leads", group, tenure, token, process] => Some((
            group.to_owned(),
            tenure.parse().ok()?,
            token.parse().ok()?,
            process.parse().ok()?,
        )),
        _ => None,
    }
}

struct Contender {
    process: Process,
    notes: PathBuf,
}

impl Contender {
    fn start(cluster: &Cluster, name: &str, more: &[&str], group: &str, script: &str) -> Self {
        let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
        Self::start_as(program, cluster, name, more, group, script)
    }

    fn start_as(
        program: &Path,
        cluster: &Cluster,
        name: &str,
        more: &[&str],
        group: &str,
        script: &str,
    ) -> Self {
        let notes = cluster.directory().join(format!("{name}.notes"));
        let ours = cluster.quorate(&["contend", "--create", "--name", name]);
        let ttl = if more.contains(&"--ttl") {
            None
        } else {
            Some("--ttl=30s")
        };
        let mut command = Command::new(program);
        command
            .args(ours.get_args())
            .stdin(Stdio::null())
            .args(ttl)
            .args(more)
            .args([group, "--", "sh", "-c", script])
            .env("NOTES", &notes);
        let log = std::fs::File::create(cluster.directory().join(format!("{name}.log"))).unwrap();
        Self {
            process: Process::spawn(command.stdout(Stdio::null()).stderr(log)),
            notes,
        }
    }

    /// Waits until COMMAND runs; returns its process id and token.
    fn wait_leads(&self) -> (u32, u64) {
        eventually("COMMAND runs", || {
            notes(&self.notes)
                .iter()
                .rev()
                .find_map(|line| leads(line))
                .map(|led| (led.3, led.2))
        })
    }
}

#[test]
fn command_learns_its_tenure_and_its_exit_code_is_passed_on() {
    let cluster = Cluster::single();
    let script =
        "echo $QUORATE_GROUP $QUORATE_TENURE; test -n \"$QUORATE_FENCING_TOKEN\" && exit 3";
    let said = cluster.run(&[
        "contend",
        "--create",
        "--ttl=1h",
        "jobs/nightly",
        "--",
        "sh",
        "-c",
        script,
    ]);
    assert_eq!(
        (said.code, said.out.as_str()),
        (3, "jobs/nightly 1\n"),
        "{said:?}"
    );
    // The group was released, so the next run need not wait for the TTL.
    let why = cluster.run(&["why", "jobs/nightly", "-o", "json"]).ok();
    let why: serde_json::Value = why.parse().unwrap();
    assert_eq!(why["state"]["phase"], "vacant", "{why}");
    let said = cluster.run(&[
        "elect",
        "jobs/nightly",
        "--",
        "sh",
        "-c",
        "echo $QUORATE_TENURE",
    ]);
    assert_eq!((said.code, said.out.as_str()), (0, "2\n"), "{said:?}");

    assert_eq!(
        cluster
            .run(&["contend", "jobs/nightly", "--", "/nowhere/at/all"])
            .code,
        127
    );
    assert_eq!(
        cluster
            .run(&["contend", "jobs/nightly", "--", "sh", "-c", "kill -9 $$"])
            .code,
        137
    );
    let said = cluster.run(&["contend", "jobs/unknown", "--", "true"]);
    said.fails(3, "jobs/unknown");
    said.hints("--create");
}

#[test]
#[ignore = "variant"]
fn several_groups_have_a_command_each_and_the_first_failure_is_the_exit_code() {
    let cluster = Cluster::single();
    let script = "echo $QUORATE_GROUP; case $QUORATE_GROUP in b) exit 4;; esac";
    let said = cluster.run(&[
        "contend", "--create", "a", "b", "c", "--", "sh", "-c", script,
    ]);
    assert_eq!(said.code, 4, "{said:?}");
    let mut lines: Vec<&str> = said.out.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["a", "b", "c"]);
}

#[test]
fn command_dies_with_a_wrapper_that_is_killed() {
    let cluster = Cluster::single();
    // Ignores SIGTERM, and leaves a process in a session of its own.
    let script = r#"trap '' TERM
        setsid sh -c 'trap "" TERM; echo "leads escaped 0 0 $$" >> "$NOTES.escaped"; sleep 1000' &
        echo "leads $QUORATE_GROUP $QUORATE_TENURE $QUORATE_FENCING_TOKEN $$" >> "$NOTES"
        while :; do sleep 0.05; done"#;
    let mut contender = Contender::start(&cluster, "n1", SHORT_TTL, "g", script);
    let (child, _) = contender.wait_leads();
    let escaped = contender.notes.with_extension("notes.escaped");
    let grandchild = eventually("the grandchild runs", || {
        notes(&escaped).first().and_then(|line| leads(line))
    })
    .3;
    assert!(is_alive(child) && is_alive(grandchild));
    let next = Contender::start(&cluster, "n2", &[], "g", &looking_for(child));
    eventually("the next one stands", || {
        (cluster.run(&["group", "show", "g"]).out.contains("n2")).then_some(())
    });
    contender.process.kill();
    // Within the rest of the lease, although COMMAND ignores SIGTERM.
    next.wait_leads();
    assert!(!notes(&next.notes).contains(&"two at once".to_owned()));
    assert!(!is_alive(child));
    eventually("what it left behind is gone", || {
        (!is_alive(grandchild)).then_some(())
    });
}

#[test]
fn command_is_dead_before_another_leads_when_its_wrapper_is_stopped() {
    let cluster = Cluster::single();
    // Ignores SIGTERM: only the guard's SIGKILL ends it.
    let stubborn = r#"trap '' TERM
        echo "leads $QUORATE_GROUP $QUORATE_TENURE $QUORATE_FENCING_TOKEN $$" >> "$NOTES"
        while :; do sleep 0.05; done"#;
    let first = Contender::start(&cluster, "n1", SHORT_TTL, "g", stubborn);
    let (child, token) = first.wait_leads();
    // Reports at its start whether the other COMMAND still runs.
    let looking = looking_for(child);
    let second = Contender::start(&cluster, "n2", SHORT_TTL, "g", &looking);
    eventually("the second stands", || {
        (cluster.run(&["group", "show", "g"]).out.contains("n2")).then_some(())
    });
    first.process.signal(Signal::STOP);
    let (_, newer) = second.wait_leads();
    assert!(newer > token);
    assert!(!is_alive(child));
    assert!(
        !notes(&second.notes).contains(&"two at once".to_owned()),
        "{:?}",
        notes(&second.notes)
    );
    first.process.signal(Signal::CONT);
    // The first contender opened another session. It takes over when the second one is gone.
    drop(second);
    eventually("the first leads again", || {
        notes(&first.notes)
            .iter()
            .filter_map(|line| leads(line))
            .nth(1)
    });
}

/// The tenures for which COMMAND was started.
fn tenures(path: &Path) -> Vec<u64> {
    let notes = notes(path);
    let leads = notes.iter().filter_map(|line| leads(line));
    leads.map(|led| led.1).collect()
}

/// Three times, pauses `contend` until its guard has asked COMMAND to stop, then lets it contend
/// again.
#[track_caller]
fn paused_three_times(cluster: &Cluster, name: &str, script: &str) {
    let contender = Contender::start(cluster, name, SHORT_TTL, name, script);
    for round in 1..=3 {
        eventually("COMMAND runs", || {
            (tenures(&contender.notes).len() == round).then_some(())
        });
        contender.process.signal(Signal::STOP);
        eventually("COMMAND is asked to stop", || {
            let notes = notes(&contender.notes);
            let stopping = notes.iter().filter(|line| line.starts_with("stopping"));
            (stopping.count() == round).then_some(())
        });
        // The session has half a second left, and COMMAND needs part of that to stop.
        contender.process.signal(Signal::CONT);
    }
    eventually("COMMAND runs again", || {
        (tenures(&contender.notes).len() == 4).then_some(())
    });
    let tenures = tenures(&contender.notes);
    assert!(
        tenures.is_sorted_by(|one, next| one < next),
        "one COMMAND for each tenure: {tenures:?}"
    );
}

#[test]
#[ignore = "variant"]
fn a_node_stands_again_after_a_pause_in_which_its_command_was_stopped() {
    let cluster = Cluster::single();
    let slow = NOTING.replace("exit 0", "sleep 0.3; exit 0");
    paused_three_times(&cluster, "slow", &slow);
    paused_three_times(&cluster, "quick", NOTING);
}

#[test]
#[ignore = "variant"]
fn a_stop_counts_though_the_lease_is_confirmed_before_the_guard_hears_of_it() {
    let cluster = Cluster::single();
    // Only the handover can end COMMAND during this test.
    let spec = ["--handover-deadline", "60s", "--minimum-tenure", "0ms"];
    let create = ["group", "create", "g", "--spread", "false"];
    cluster.run(&[&create[..], &spec[..]].concat()).ok();
    let first = Contender::start(&cluster, "n1", &["--ttl", "12s"], "g", NOTING);
    let (child, _) = first.wait_leads();
    let second = Contender::start(&cluster, "n2", &[], "g", NOTING);
    eventually("the second stands", || {
        (cluster.run(&["group", "show", "g"]).out.contains("n2")).then_some(())
    });
    let guards = children(children(first.process.id())[0]);
    assert_eq!(guards.len(), 1);
    signal(guards[0], Signal::STOP);
    let mut transfer = Process::spawn(&mut cluster.quorate(&["group", "transfer", "g"]));
    eventually("the handover is asked for", || {
        (cluster
            .run(&["group", "show", "g"])
            .out
            .contains("draining"))
        .then_some(())
    });
    // The next confirmation comes within a third of the TTL.
    std::thread::sleep(Duration::from_millis(4_500));
    signal(guards[0], Signal::CONT);
    eventually("COMMAND is stopped", || (!is_alive(child)).then_some(()));
    assert_eq!(transfer.wait(), 0);
    second.wait_leads();
}

#[test]
#[ignore = "variant"]
fn command_that_is_frozen_with_its_guard_is_dead_before_another_leads() {
    let cluster = Cluster::single();
    let first = Contender::start(&cluster, "n1", SHORT_TTL, "g", NOTING);
    let (command, _) = first.wait_leads();
    let outer = children(first.process.id())[0];
    for id in [first.process.id(), outer, children(outer)[0], command] {
        signal(id, Signal::STOP);
    }
    let second = Contender::start(&cluster, "n2", &[], "g", NOTING);
    second.wait_leads();
    let has_survived = is_alive(command);
    signal(outer, Signal::CONT);
    assert!(!has_survived);
}

#[test]
#[ignore = "variant"]
fn a_deleted_group_takes_its_command_along_and_no_other() {
    let cluster = Cluster::single();
    let mut contender = Contender::start(&cluster, "n1", &["other"], "g", NOTING);
    let all = eventually("both COMMANDs run", || {
        let led: Vec<_> = notes(&contender.notes)
            .iter()
            .filter_map(|line| leads(line))
            .collect();
        (led.len() == 2).then_some(led)
    });
    let child = |group: &str| all.iter().find(|led| led.0 == group).unwrap().3;
    cluster.run(&["group", "delete", "g", "--yes"]).ok();
    eventually("its COMMAND is gone", || {
        (!is_alive(child("g"))).then_some(())
    });
    // By then the servers have answered that the group is gone.
    eventually("it stands in the other one only", || {
        let nodes = cluster.run(&["group", "list", "-o", "json"]).ok();
        (!nodes.contains("\"g\"")).then_some(())
    });
    assert!(is_alive(child("other")));
    contender.process.signal(Signal::TERM);
    assert_eq!(contender.process.wait(), 128 + 15);
}

#[test]
#[ignore = "variant"]
fn a_command_that_finished_during_a_pause_is_not_started_again() {
    let cluster = Cluster::single();
    let script = r#"
        echo "leads $QUORATE_GROUP $QUORATE_TENURE $QUORATE_FENCING_TOKEN $$" >> "$NOTES"
        until test -e "$NOTES.finish"; do sleep 0.02; done
        exit 5"#;
    let mut contender = Contender::start(&cluster, "n1", SHORT_TTL, "g", script);
    let (child, _) = contender.wait_leads();
    contender.process.signal(Signal::STOP);
    std::fs::write(contender.notes.with_extension("notes.finish"), "").unwrap();
    eventually("COMMAND has finished", || (!is_alive(child)).then_some(()));
    // This holds even if the session ends meanwhile: the work was done while the group was led.
    eventually("the session has expired", || {
        let nodes = cluster.run(&["node", "list", "-o", "json"]).ok();
        (nodes.trim() == "[]").then_some(())
    });
    contender.process.signal(Signal::CONT);
    assert_eq!(contender.process.wait(), 5);
    assert_eq!(tenures(&contender.notes), [1]);
}

#[test]
#[ignore = "variant"]
fn command_starts_after_an_upgrade_has_replaced_the_program() {
    let cluster = Cluster::single();
    let first = Contender::start(&cluster, "n1", &[], "g", NOTING);
    first.wait_leads();
    let program = cluster.directory().join("quorate");
    install_program(env!("CARGO_BIN_EXE_quorate"), &program);
    let second = Contender::start_as(&program, &cluster, "n2", &[], "g", NOTING);
    eventually("both stand", || {
        let why = cluster.run(&["why", "g"]);
        why.out.contains("n2").then_some(())
    });
    let newer = cluster.directory().join("newer");
    std::fs::write(&newer, "the next release").unwrap();
    std::fs::rename(newer, program).unwrap();
    first.process.signal(Signal::TERM);
    second.wait_leads();
}

#[test]
fn a_transfer_stops_command_before_the_next_one_starts() {
    let cluster = Cluster::single();
    cluster
        .run(&[
            "group",
            "create",
            "g",
            "--minimum-tenure",
            "0ms",
            "--spread",
            "false",
        ])
        .ok();
    let first = Contender::start(&cluster, "n1", &[], "g", NOTING);
    let (child, token) = first.wait_leads();
    let looking = looking_for(child);
    let second = Contender::start(&cluster, "n2", &[], "g", &looking);
    eventually("the second stands", || {
        (cluster.run(&["group", "show", "g"]).out.contains("n2")).then_some(())
    });
    let said = cluster
        .run(&["group", "transfer", "g", "--to", "n2", "-o", "json"])
        .ok();
    let moved: serde_json::Value = serde_json::from_str(&said).unwrap();
    assert_eq!(
        (moved["from"].as_str(), moved["to"].as_str()),
        (Some("n1"), Some("n2")),
        "{moved}"
    );
    assert!(moved["gap_ms"].is_number());
    let (_, newer) = second.wait_leads();
    assert!(newer > token);
    assert!(notes(&first.notes).contains(&"stopping g".to_owned()));
    assert!(!notes(&second.notes).contains(&"two at once".to_owned()));
    assert!(!is_alive(child));
    // The first contender is still in the group.
    let text = cluster.run(&["group", "transfer", "g", "--to", "n1"]).ok();
    assert!(
        text.contains("n2 -> n1") && text.contains("without a holder for"),
        "{text}"
    );
    eventually("the first leads again", || {
        notes(&first.notes)
            .iter()
            .filter_map(|line| leads(line))
            .nth(1)
    });
    let text = cluster.run(&["group", "transfer", "g", "--to", "n1"]).ok();
    assert!(text.contains("is already led by `n1`"), "{text}");
}

#[test]
#[ignore = "variant"]
fn once_ends_with_code_7_when_leadership_is_lost_and_0_when_it_is_handed_over() {
    let cluster = Cluster::single();
    let mut lost = Contender::start(&cluster, "n1", &["--once"], "g", NOTING);
    let (child, _) = lost.wait_leads();
    let nodes: serde_json::Value =
        serde_json::from_str(&cluster.run(&["node", "list", "-o", "json"]).ok()).unwrap();
    let session = nodes[0]["session"]["id"].to_string();
    cluster.run(&["session", "revoke", &session, "--yes"]).ok();
    assert_eq!(lost.process.wait(), 7);
    assert!(!is_alive(child));

    let mut handed = Contender::start(&cluster, "n2", &["--once"], "h", NOTING);
    handed.wait_leads();
    let other = Contender::start(&cluster, "n3", &[], "h", NOTING);
    eventually("the other stands", || {
        (cluster.run(&["group", "show", "h"]).out.contains("n3")).then_some(())
    });
    cluster.run(&["group", "transfer", "h", "--to", "n3"]).ok();
    assert_eq!(handed.process.wait(), 0);
    drop(other);
}

#[test]
fn sigterm_stops_command_in_good_order_and_frees_the_group_at_once() {
    let cluster = Cluster::single();
    let mut contender = Contender::start(&cluster, "n1", &[], "g", NOTING);
    let (child, _) = contender.wait_leads();
    contender.process.signal(Signal::TERM);
    assert_eq!(contender.process.wait(), 128 + 15);
    assert!(!is_alive(child));
    assert!(notes(&contender.notes).contains(&"stopping g".to_owned()));
    let text =
        run(&mut cluster.quorate(&["group", "wait", "g", "--vacant", "--timeout", "1s"])).ok();
    assert!(text.contains("vacant"), "{text}");
    let nodes = cluster.run(&["node", "list", "-o", "json"]).ok();
    assert_eq!(nodes.trim(), "[]", "the session was closed");
}

#[test]
fn without_any_server_command_is_stopped_before_its_lease_ends() {
    let mut cluster = Cluster::start();
    let lease = ["--ttl", "6s", "--term-before", "2500ms"];
    let contender = Contender::start(&cluster, "n1", &lease, "g", NOTING);
    let (child, _) = contender.wait_leads();
    // Without servers there is no successor to compare with, so the lease's end needs a clock.
    let cut = Instant::now();
    for n in 0..3 {
        cluster.kill_server(n);
    }
    eventually("COMMAND is stopped", || (!is_alive(child)).then_some(()));
    assert!(
        cut.elapsed() < Duration::from_secs(6),
        "{:?}",
        cut.elapsed()
    );
    assert!(
        notes(&contender.notes).contains(&"stopping g".to_owned()),
        "it had time to stop by itself"
    );
    // The session survives if the servers come back in time. Otherwise `contend` opens another.
    for n in 0..3 {
        cluster.start_server(n);
    }
    eventually("COMMAND runs again", || {
        notes(&contender.notes)
            .iter()
            .filter_map(|line| leads(line))
            .nth(1)
    });
}

#[test]
#[ignore = "variant"]
fn contend_does_not_need_a_terminal_or_a_shell() {
    let cluster = Cluster::single();
    let mut command: Command = cluster.quorate(&["contend", "--create", "g", "--", "cat"]);
    // Standard input of COMMAND is empty, so it exits at once.
    assert_eq!(run(command.stdin(Stdio::piped())).code, 0);
}

#[test]
#[ignore = "variant"]
fn without_a_majority_of_the_servers_it_ends_within_its_timeout() {
    let mut cluster = Cluster::start();
    let more = ["--timeout", "1s", "--ttl", "2s"];
    let mut contender = Contender::start(&cluster, "n1", &more, "g", NOTING);
    contender.wait_leads();
    cluster.kill_server(0);
    cluster.kill_server(1);
    contender.process.signal(Signal::TERM);
    let asked = Instant::now();
    contender.process.wait();
    // COMMAND is asked to stop before `contend` waits for the servers.
    assert!(
        asked.elapsed() < Duration::from_secs(5),
        "{:?}",
        asked.elapsed()
    );
}

#[test]
fn a_position_command_is_never_ignored() {
    let cluster = Cluster::single();
    let contend = |group: &str| {
        let mut command = cluster.quorate(&["contend", group, "--create", "--once"]);
        run(command.args(["--ttl", "30s", "--position-command", "echo 7", "--", "true"]))
    };
    contend("new").ok();
    let shown = cluster.run(&["group", "show", "new"]).ok();
    assert!(shown.contains("freshest"), "{shown}");
    cluster.run(&["group", "create", "plain"]).ok();
    contend("plain").fails(4, "would ignore --position-command");
}

/// Starts nodes with these names and position commands in a freshest group that all must answer.
fn contend_at<const N: usize>(cluster: &Cluster, nodes: [(&str, &str); N]) -> [Contender; N] {
    let mut create = cluster.quorate(&["group", "create", "db", "--policy", "freshest"]);
    run(create.args(["--answers-min", &N.to_string()])).ok();
    nodes.map(|(name, script)| {
        Contender::start(cluster, name, &["--position-command", script], "db", NOTING)
    })
}

#[test]
fn the_node_whose_command_prints_the_newest_position_leads() {
    let cluster = Cluster::single();
    let nodes = contend_at(
        &cluster,
        [("a", "echo 3 900"), ("b", "echo 4 10"), ("c", "echo 5")],
    );
    eventually("the later token wins", || {
        notes(&nodes[1].notes).first().and_then(|it| leads(it))
    });
}

#[test]
#[ignore = "variant"]
fn handover_to_a_node_that_stays_behind_is_not_reported_as_done() {
    let cluster = Cluster::single();
    let nodes = contend_at(&cluster, [("a", "echo 100"), ("b", "echo 50")]);
    nodes[0].wait_leads();
    for order in [["group", "transfer", "db"], ["node", "drain", "a"]] {
        let mut command = cluster.quorate(&order);
        run(command.args(["--timeout", "3s"])).fails(1, "after");
    }
    assert_eq!(notes(&nodes[1].notes), [""; 0]);
}

#[test]
#[ignore = "variant"]
fn drain_that_begins_during_a_poll_waits_for_its_result() {
    let cluster = Cluster::single();
    let dir = tempfile::tempdir().unwrap();
    let hold = dir.path().join("hold");
    let slow = format!("while [ -e {hold:?} ]; do sleep 0.05; done; echo 50");
    let nodes = contend_at(&cluster, [("a", "echo 100"), ("b", &slow)]);
    nodes[0].wait_leads();
    std::fs::write(&hold, "").unwrap();
    cluster.run(&["node", "drain", "a", "--no-wait"]).ok();
    let list = || cluster.run(&["group", "list"]).ok();
    eventually("a poll", || list().contains("polling").then_some(()));
    let again = cluster.run(&["node", "drain", "a", "--timeout", "2s"]);
    again.fails(1, "still holds 1 groups");
}

#[test]
#[ignore = "variant"]
fn drain_that_leaves_a_group_without_a_leader_fails() {
    let cluster = Cluster::single();
    let slow =
        "trap 'echo stopping >> $NOTES; until [ -e $NOTES.go ]; do sleep 0.05; done; exit 0' TERM
        echo leads g 1 1 $$ >> $NOTES; while :; do sleep 0.05; done";
    let first = Contender::start(&cluster, "n1", &[], "g", slow);
    first.wait_leads();
    let mut second = Contender::start(&cluster, "n2", &[], "g", NOTING);
    let contenders = || cluster.run(&["why", "g"]).ok();
    eventually("n2 contends", || contenders().contains("n2").then_some(()));
    let mut drain = cluster.quorate(&["node", "drain", "n1", "--yes"]);
    let drain = std::thread::spawn(move || run(&mut drain));
    eventually("n1 stops", || (notes(&first.notes).len() > 1).then_some(()));
    second.process.signal(Signal::TERM);
    second.process.wait();
    std::fs::write(first.notes.with_extension("notes.go"), "").unwrap();
    drain.join().unwrap().fails(1, "`g` has no leader");
}
