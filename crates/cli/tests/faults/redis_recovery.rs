//! A set of Redis instances comes back by itself after restarts.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use crate::support::audit::recorded;
use crate::support::redis_set::{Set, has_redis, module};
use crate::support::{eventually, run};

const SYNCED: &str = "appendonly yes\nappendfsync always\n";

fn cut_power(set: &mut Set) {
    (0..3).for_each(|n| set.nodes[n].agent = None);
    (0..3).for_each(|n| set.nodes[n].redis = None);
}

fn start_all(set: &mut Set) {
    for n in 0..3 {
        set.start_redis(n);
        set.spawn_agent(n);
    }
}

fn in_home(set: &Set, n: usize, script: &str) {
    let mut shell = Command::new("sh");
    run(shell.args(["-c", script]).current_dir(&set.nodes[n].home)).ok();
}

/// A replica's first file is written some time after its sync.
fn await_files(set: &Set, n: usize) {
    eventually("no rewrite is left", || {
        let info = set.redis(n, &["info", "persistence"]);
        let idle = ["aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"];
        idle.iter().all(|it| info.contains(it)).then_some(())
    });
}

#[test]
fn newest_append_only_file_wins_after_a_power_cut_also_if_it_was_rewritten() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with("appendonly yes\n", "");
    recorded(&set.cluster);
    (0..3).for_each(|n| await_files(&set, n));
    in_home(&set, 0, "cp -r appendonlydir old");
    (set.nodes[1].agent, set.nodes[1].redis) = (None, None);
    set.write(0, "last");
    set.redis(2, &["bgrewriteaof"]);
    await_files(&set, 2);
    cut_power(&mut set);
    // As if the primary's disk had not got the last writes.
    in_home(&set, 0, "rm -r appendonlydir; mv old appendonlydir");
    start_all(&mut set);
    assert_eq!(set.wait_well(), 2);
    (0..3).for_each(|n| assert_eq!(set.redis(n, &["dbsize"]), "2"));
    let status = set.cluster.run(&["status"]);
    assert!(format!("{status:?}").contains("set db has recovered"));
    eventually("it is in the audit log", || {
        let items = set.cluster.run(&["audit", "all"]).ok();
        items.contains("newest remaining data").then_some(())
    });
    // The winner contains the others, so none was saved.
    let divergences = set.cluster.run(&["divergence", "list", "-o", "json"]);
    assert_eq!(divergences.ok().trim(), "[]");

    cut_power(&mut set);
    set.configure_redis(2, "appendonly yes\n");
    set.start_redis(2);
    eventually("the file loads without the fence", || {
        (set.redis(2, &["dbsize"]) == "2").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn cache_without_files_recovers_empty() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    cut_power(&mut set);
    (0..3).for_each(|n| in_home(&set, n, "rm -f dump.rdb"));
    start_all(&mut set);
    let primary = set.wait_well();
    assert_eq!(set.redis(primary, &["dbsize"]), "0");
    set.write(primary, "again");
}

#[test]
#[ignore = "variant"]
fn recovery_waits_for_an_instance_that_misses_its_files() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    eventually("the agent has noted the files", || {
        let mut grep = Command::new("grep");
        grep.args(["-r", "--include=*.json", "\"had_files\":true", "databases"]);
        (run(grep.current_dir(&set.nodes[0].home)).code == 0).then_some(())
    });
    (1..3).for_each(|n| set.nodes[n].redis = None);
    assert_eq!(set.redis(0, &["set", "only-here", "1"]), "OK");
    cut_power(&mut set);
    in_home(&set, 0, "mv appendonlydir unmounted");
    start_all(&mut set);
    eventually("all have answered, and nobody is elected", || {
        let why = set.cluster.run(&["why", "db/0000"]).ok();
        (why.matches("it answered the poll").count() == 3).then_some(())
    });
    set.nodes[0].redis = None;
    in_home(&set, 0, "rm -r appendonlydir; mv unmounted appendonlydir");
    set.start_redis(0);
    assert_eq!(set.redis(set.wait_well(), &["get", "only-here"]), "1");
}

#[test]
#[ignore = "variant"]
fn primary_with_synced_files_leads_again_after_a_crash_while_a_host_is_off() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    (set.nodes[2].agent, set.nodes[2].redis) = (None, None);
    set.write(0, "last");
    set.start_redis(0);
    eventually("writes are back", || {
        (set.redis(0, &["set", "again", "1"]) == "OK").then_some(())
    });
    eventually("the replica follows", || {
        (set.redis(1, &["dbsize"]) == "3").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn operator_names_a_winner_whose_data_is_older() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    set.run(&["elect", "db", "n1"]).hints("redis switch");
    set.run(&["recovery", "db", "manual"]).ok();
    await_files(&set, 1);
    set.nodes[1].redis = None;
    set.write(0, "newer");
    cut_power(&mut set);
    start_all(&mut set);
    eventually("all have answered", || {
        let why = set.cluster.run(&["why", "db/0000"]).ok();
        (why.matches("it answered the poll").count() == 3).then_some(())
    });
    set.run(&["elect", "db", "n1"]).ok();
    assert_eq!(set.wait_well(), 1);
    (0..3).for_each(|n| assert_eq!(set.redis(n, &["keys", "*"]), "first"));
    eventually("the newer data is saved", || {
        let list = set.cluster.run(&["divergence", "list"]).ok();
        list.contains("n0.db").then_some(())
    });
}

#[test]
fn set_is_restored_from_a_backup_on_a_replica_or_on_its_primary() {
    for chosen in [1, 0].into_iter().filter(|_| has_redis()) {
        let mut set = Set::started(3);
        assert_eq!(set.redis(0, &["save"]), "OK");
        in_home(&set, 0, "cp dump.rdb ../backup.rdb");
        set.redis(0, &["flushall"]);
        set.write(0, "mistake");
        let words = ["redis", "--timeout", "30s", "restore", "db"];
        let mut command = set.cluster.quorate(&words);
        command.arg(format!("n{chosen}")).stderr(Stdio::piped());
        let mut restore = command.stdin(Stdio::null()).spawn().unwrap();
        let mut notes = BufReader::new(restore.stderr.take().unwrap()).lines();
        let note = notes.next().unwrap().unwrap();
        assert!(note.contains("put the backup"), "{note}");
        set.nodes[chosen].redis = None;
        in_home(&set, chosen, "rm -f dump.rdb");
        set.start_redis(chosen);
        assert!(notes.next().unwrap().unwrap().contains("restarted empty"));
        set.nodes[chosen].redis = None;
        in_home(&set, chosen, "cp ../backup.rdb dump.rdb");
        set.start_redis(chosen);
        assert!(restore.wait().unwrap().success(), "{:?}", notes.next());
        assert_eq!(set.wait_well(), chosen);
        (0..3).for_each(|n| assert_eq!(set.redis(n, &["keys", "*"]), "first"));
    }
}

#[test]
#[ignore = "variant"]
fn position_of_a_file_ends_with_the_flush_for_a_sync_that_fails() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    await_files(&set, 1);
    set.write(0, "last");
    set.nodes[1].agent = None;
    in_home(&set, 1, "rm -f dump.rdb; mkdir dump.rdb");
    set.start_redis(1);
    let has_position = || {
        set.redis(1, &["info", "quorate"])
            .contains("quorate_loaded")
    };
    eventually("it has loaded", || has_position().then_some(()));
    set.redis(
        1,
        &["replicaof", "127.0.0.1", &set.nodes[0].port.to_string()],
    );
    eventually("its data is flushed", || {
        (set.redis(1, &["dbsize"]) == "0").then_some(())
    });
    assert!(!has_position());
}

#[test]
#[ignore = "variant"]
fn no_winner_is_chosen_while_an_instance_may_run_without_its_agent() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.wait_linked();
    (set.nodes[0].agent, set.nodes[2].agent) = (None, None);
    eventually("their sessions have ended", || {
        let status = set.run(&["status", "db"]).out;
        let (_verdict, status) = status.split_once('\n')?;
        (status.matches("its agent is down").count() >= 2 && !status.contains("ask redis"))
            .then_some(())
    });
    for verb in ["elect", "restore"] {
        set.run(&[verb, "db", "n1"]).hints("--stopped n");
    }
    set.write(0, "last");
    (set.nodes[0].redis, set.nodes[2].redis) = (None, None);
    for verb in ["elect", "restore"] {
        let dry_run = set.run(&[verb, "db", "n1", "--stopped", "n0,n2", "--dry-run"]);
        assert!(dry_run.ok().starts_with("would "));
    }
    let status = set.run(&["status", "db"]).out;
    assert!(
        !status.starts_with("healthy") && !status.contains("stay parked"),
        "{status}"
    );
    set.run(&["elect", "db", "n1", "--stopped", "n0,n2"]).ok();
    assert_eq!(set.redis(1, &["incr", "last"]), "2");
}

#[test]
#[ignore = "variant"]
fn synced_file_that_has_lost_its_end_does_not_win() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    (0..3).for_each(|n| await_files(&set, n));
    ["kept", "cut-off"].iter().for_each(|key| set.write(0, key));
    cut_power(&mut set);
    let files = std::fs::read_dir(set.nodes[0].home.join("appendonlydir")).unwrap();
    let mut paths = files.map(|file| file.unwrap().path());
    let path = paths.find(|path| path.to_str().unwrap().ends_with("incr.aof"));
    let (path, end) = (path.unwrap(), b"kept\r\n$1\r\n1\r\n");
    let bytes = std::fs::read(&path).unwrap();
    let at = bytes.windows(end.len()).position(|it| it == end).unwrap();
    std::fs::write(path, &bytes[..at + end.len()]).unwrap();
    start_all(&mut set);
    assert_eq!(set.redis(set.wait_well(), &["get", "cut-off"]), "1");
}

#[test]
#[ignore = "variant"]
fn primary_with_synced_files_leads_again_after_a_shutdown_while_a_host_is_off() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(&format!("{SYNCED}shutdown-timeout 1\n"), "");
    (set.nodes[2].agent, set.nodes[2].redis) = (None, None);
    // The shutdown then waits for this replica, and the stream gets requests that no file has.
    set.redis(1, &["client", "pause", "1500", "write"]);
    assert_eq!(set.redis(0, &["set", "last", "1"]), "OK");
    set.redis(0, &["shutdown"]);
    set.start_redis(0);
    eventually("writes are back", || {
        (set.redis(0, &["incr", "last"]) == "2").then_some(())
    });
}

/// Stops all agents, and then each Redis in order, the primary first.
fn shut_down(set: &mut Set) {
    (0..3).for_each(|n| set.nodes[n].agent = None);
    for n in 0..3 {
        shut_down_redis(set, n);
    }
}

fn shut_down_redis(set: &mut Set, n: usize) {
    set.redis(n, &["shutdown"]);
    eventually("it has stopped", || {
        set.redis(n, &["ping"]).is_empty().then_some(())
    });
    set.nodes[n].redis = None;
}

#[test]
#[ignore = "variant"]
fn set_comes_back_from_an_orderly_shutdown_without_one_of_its_hosts() {
    let cases = [
        ("appendonly yes\n", 0),
        ("appendonly yes\n", 2),
        ("save 3600 1\n", 0),
    ];
    for (files, lost) in cases.into_iter().filter(|_| has_redis()) {
        let mut set = Set::started_with(files, "");
        (0..3).for_each(|n| await_files(&set, n));
        set.write(0, "last");
        shut_down(&mut set);
        for n in (0..3).filter(|n| *n != lost) {
            set.start_redis(n);
            set.spawn_agent(n);
        }
        let primary = set.wait_primary(lost);
        assert_eq!(set.redis(primary, &["incr", "last"]), "2");
        let status = set.cluster.run(&["status"]);
        assert!(!format!("{status:?}").contains("has recovered"));
    }
}

#[test]
#[ignore = "variant"]
fn host_that_is_restored_from_an_image_of_its_disk_does_not_win() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with("appendonly yes\n", "");
    (0..3).for_each(|n| await_files(&set, n));
    shut_down(&mut set);
    (0..3).for_each(|n| in_home(&set, n, &format!("cp -a . ../image{n}")));
    start_all(&mut set);
    let primary = set.wait_well();
    (0..3).for_each(|n| await_files(&set, n));
    set.write(primary, "later");
    shut_down(&mut set);
    in_home(
        &set,
        primary,
        &format!("rm -r ./*; cp -a ../image{primary}/. ."),
    );
    set.start_redis(primary);
    set.start_agent(primary);
    eventually("it is polled alone", || {
        let why = set.cluster.run(&["why", "db/0000"]).ok();
        why.contains("poll").then_some(())
    });
    for n in (0..3).filter(|n| *n != primary) {
        set.start_redis(n);
        set.spawn_agent(n);
    }
    assert_eq!(set.redis(set.wait_well(), &["get", "later"]), "1");
}

#[test]
#[ignore = "variant"]
fn set_comes_back_from_a_power_cut_before_its_old_sessions_expire() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "ttl = '10m'");
    cut_power(&mut set);
    start_all(&mut set);
    assert_eq!(set.redis(set.wait_well(), &["incr", "first"]), "2");
}

#[test]
#[ignore = "variant"]
fn last_host_of_a_site_that_was_shut_down_goes_on_when_the_loss_is_accepted() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with("appendonly yes\n", "");
    await_files(&set, 1);
    shut_down(&mut set);
    set.start_redis(1);
    set.spawn_agent(1);
    eventually("writes are back", || {
        set.cluster.run(&["accept-loss", "db", "--yes"]);
        (set.redis(1, &["incr", "first"]) == "2").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn file_that_stopped_growing_before_a_restart_does_not_win() {
    let cases = [
        ("redis-cli -p $PORT config set appendonly no", false),
        ("redis-cli -p $PORT config set appendonly no", true),
        (
            "cp -r appendonlydir old; rm -r appendonlydir; mv old appendonlydir",
            true,
        ),
    ];
    for (script, is_orderly) in cases.into_iter().filter(|_| has_redis()) {
        let mut set = Set::started_with(SYNCED, "");
        set.nodes[2].agent = None;
        in_home(&set, 0, &format!("PORT={}; {script}", set.nodes[0].port));
        set.write(0, "last");
        if is_orderly {
            shut_down_redis(&mut set, 0);
        }
        set.start_redis(0);
        eventually("two have answered, and nobody is elected", || {
            let why = set.cluster.run(&["why", "db/0000"]).ok();
            (why.matches("it answered the poll").count() == 2).then_some(())
        });
        set.spawn_agent(2);
        assert_eq!(set.redis(set.wait_well(), &["get", "last"]), "1");
    }
}

#[test]
#[ignore = "variant"]
fn restore_ends_also_if_the_backup_is_the_current_data() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with("save 3600 1\n", "");
    let mut command = set.cluster.quorate(&["redis", "restore", "db", "n0"]);
    let command = command.stdin(Stdio::null()).stderr(Stdio::piped());
    let mut restore = command.spawn().unwrap();
    let mut notes = BufReader::new(restore.stderr.take().unwrap()).lines();
    assert!(notes.next().unwrap().unwrap().contains("put the backup"));
    shut_down_redis(&mut set, 0);
    set.start_redis(0);
    assert_eq!(set.wait_well(), 0);
    assert!(restore.wait().unwrap().success());
}

#[test]
#[ignore = "variant"]
fn backup_is_restored_on_an_instance_that_was_stopped_before() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.redis(0, &["save"]);
    set.write(0, "mistake");
    set.nodes[1].redis = None;
    in_home(&set, 0, "cp dump.rdb ../n1");
    eventually("status gives its agent's reason", || {
        set.run(&["status", "db"])
            .out
            .contains("refused")
            .then_some(())
    });
    let words = ["redis", "--timeout", "30s", "restore", "db", "n1"];
    set.run(&words[3..]).hints("--stopped n1");
    let mut command = set.cluster.quorate(&words);
    let command = command.arg("--stopped=n1").stderr(Stdio::piped());
    let mut restore = command.stdin(Stdio::null()).spawn().unwrap();
    let mut notes = BufReader::new(restore.stderr.take().unwrap()).lines();
    assert!(notes.next().unwrap().unwrap().contains("put the backup"));
    set.start_redis(1);
    assert!(restore.wait().unwrap().success());
    assert_eq!(set.wait_well(), 1);
    (0..3).for_each(|n| assert_eq!(set.redis(n, &["keys", "*"]), "first"));
}

#[test]
#[ignore = "variant"]
fn newest_file_wins_against_a_replica_that_was_shut_down_long_before() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    set.run(&["remove", "db", "n2"]).ok();
    (set.nodes[2].agent, set.nodes[2].redis) = (None, None);
    await_files(&set, 1);
    shut_down_redis(&mut set, 1);
    set.write(0, "alone");
    cut_power(&mut set);
    for n in 0..2 {
        set.start_redis(n);
        set.spawn_agent(n);
        eventually("the old primary has answered", || {
            let why = set.cluster.run(&["why", "db/0000"]).ok();
            (n == 1 || why.contains("it answered the poll")).then_some(())
        });
    }
    assert_eq!(set.redis(set.wait_well(), &["get", "alone"]), "1");
}

#[test]
#[ignore = "variant"]
fn old_file_gets_no_newer_position_when_appending_ends() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started_with(SYNCED, "");
    in_home(&set, 0, "cp -r appendonlydir old");
    set.write(0, "last");
    in_home(&set, 0, "rm -r appendonlydir; mv old appendonlydir");
    set.redis(0, &["config", "set", "appendonly", "no"]);
    cut_power(&mut set);
    set.configure_redis(0, &format!("{}{SYNCED}replica-priority 1\n", module()));
    start_all(&mut set);
    assert_eq!(set.redis(set.wait_well(), &["get", "last"]), "1");
}
