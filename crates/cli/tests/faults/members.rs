//! The membership changes while the cluster runs: servers join, vote, are replaced and leave.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::{Cluster, Process, Said, eventually, free_ports, quorate, run};

/// A cluster of three, and the servers that join it.
struct Growing {
    cluster: Cluster,
    joined: Vec<Joined>,
    /// The client endpoints of all servers that ever become members.
    endpoints: Vec<String>,
    spare_ports: Vec<(u16, u16)>,
    /// Flags of every server, in addition to its addresses.
    flags: &'static [&'static str],
}

struct Joined {
    name: String,
    ports: (u16, u16),
    data: PathBuf,
    process: Option<Process>,
}

impl Growing {
    fn start(spares: usize) -> Self {
        Self::start_with(spares, &[])
    }

    fn start_with(spares: usize, flags: &'static [&'static str]) -> Self {
        let cluster = Cluster::start_with(flags);
        let known = cluster.endpoints();
        let ports = eventually("free ports beside the cluster's", || {
            let ports = free_ports(2 * spares);
            let is_free = |port: &u16| !known.iter().any(|of| of.ends_with(&format!(":{port}")));
            ports.iter().all(is_free).then_some(ports)
        });
        let spare_ports: Vec<(u16, u16)> = ports.chunks(2).map(|pair| (pair[0], pair[1])).collect();
        let mut endpoints = known;
        endpoints.extend(
            spare_ports
                .iter()
                .map(|(client, _)| format!("http://127.0.0.1:{client}")),
        );
        Self {
            cluster,
            joined: Vec::new(),
            endpoints,
            spare_ports,
            flags,
        }
    }

    fn run(&self, arguments: &[&str]) -> Said {
        let mut command = quorate();
        run(command
            .args(["--endpoints", &self.endpoints.join(",")])
            .args(arguments))
    }

    /// Adds a server and starts it.
    fn join(&mut self, flags: &[&str]) -> String {
        let (client, peer) = self.spare_ports[self.joined.len()];
        let name = format!("n{}", self.joined.len() + 4);
        let (client_at, peer_at) = (format!("127.0.0.1:{client}"), format!("127.0.0.1:{peer}"));
        let mut add = vec!["member", "add", &name, &peer_at, &client_at];
        add.extend(flags);
        self.run(&add).ok();
        let data = self.cluster.directory().join(&name);
        self.joined.push(Joined {
            name: name.clone(),
            ports: (client, peer),
            data,
            process: None,
        });
        let at = self.joined.len() - 1;
        self.start_joined(at);
        name
    }

    fn start_joined(&mut self, at: usize) {
        let log = std::fs::File::options()
            .append(true)
            .create(true)
            .open(self.log_path(at))
            .expect("a log file");
        let joined = &self.joined[at];
        let mut command = quorate();
        command
            .args(["server", "--name", &joined.name])
            .args(["--join", &self.endpoints.join(",")])
            .args(["--client-listen", &format!("127.0.0.1:{}", joined.ports.0)])
            .args(["--peer-listen", &format!("127.0.0.1:{}", joined.ports.1)])
            .arg("--data-dir")
            .arg(&joined.data)
            .args(self.flags)
            .stdout(Stdio::null())
            .stderr(log);
        self.joined[at].process = Some(Process::spawn(&mut command));
    }

    fn log_path(&self, at: usize) -> PathBuf {
        self.cluster
            .directory()
            .join(format!("{}.log", self.joined[at].name))
    }

    fn members(&self) -> Vec<Value> {
        let listed = self
            .run(&["member", "list", "-o", "json", "--timeout", "2s"])
            .ok();
        serde_json::from_str(&listed).expect("a list")
    }

    /// Waits until a member has everything that the leader has.
    fn wait_caught_up(&self, name: &str) {
        eventually("the learner has caught up", || {
            let members = self.members();
            let member = members.iter().find(|member| member["name"] == name)?;
            (member["lag"].as_u64()? < 100).then_some(())
        });
    }

    /// Runs a step, and retries while another change is in progress or the leader changes.
    #[track_caller]
    fn step(&self, arguments: &[&str]) {
        eventually("the step is taken", || {
            let said = self.run(arguments);
            if said.code != 0 {
                eprintln!("{arguments:?}: {said:?}");
            }
            (said.code == 0).then_some(())
        });
    }

    fn voters(&self) -> Vec<String> {
        let names = self.members().into_iter();
        let voters = names.filter(|member| member["voter"] == true);
        let mut names: Vec<String> = voters
            .map(|member| member["name"].as_str().expect("a name").to_owned())
            .collect();
        names.sort();
        names
    }
}

/// Writes keys one by one until told to stop.
struct Load {
    stop: Arc<AtomicBool>,
    written: Arc<AtomicU64>,
    thread: JoinHandle<u64>,
}

impl Load {
    fn start(endpoints: &[String]) -> Self {
        let (stop, written) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicU64::new(0)),
        );
        let endpoints = endpoints.join(",");
        let (stopped, count) = (Arc::clone(&stop), Arc::clone(&written));
        let thread = std::thread::spawn(move || {
            let mut retries = 0;
            while !stopped.load(Ordering::Relaxed) {
                let number = count.load(Ordering::Relaxed);
                let put = || {
                    run(quorate()
                        .args(["--endpoints", &endpoints, "--timeout", "5s"])
                        .args([
                            "kv",
                            "put",
                            &format!("load/{number:06}"),
                            &number.to_string(),
                        ]))
                };
                let first = put();
                if first.code != 0 {
                    retries += 1;
                    let again = put();
                    assert_eq!(again.code, 0, "key {number}: {first:?}, then {again:?}");
                }
                count.store(number + 1, Ordering::Relaxed);
            }
            retries
        });
        Self {
            stop,
            written,
            thread,
        }
    }

    /// Waits for some more writes.
    fn goes_on(&self) {
        let goal = self.written.load(Ordering::Relaxed) + 5;
        eventually("writes go on", || {
            (self.written.load(Ordering::Relaxed) >= goal).then_some(())
        });
    }

    fn end(self) -> (u64, u64) {
        self.stop.store(true, Ordering::Relaxed);
        let retries = self.thread.join().expect("no write failed twice");
        (self.written.load(Ordering::Relaxed), retries)
    }
}

#[test]
fn every_member_is_replaced_under_load_and_no_write_is_lost() {
    let mut all = Growing::start(5);
    let load = Load::start(&all.endpoints);
    load.goes_on();
    // Grow from three to five.
    for _ in 0..2 {
        let name = all.join(&["--promote"]);
        eventually("the newcomer votes", || {
            all.voters().contains(&name).then_some(())
        });
        load.goes_on();
    }
    assert_eq!(all.voters().len(), 5);
    // Replace each founder by a new server, including the leader.
    for n in 0..3 {
        let name = all.join(&[]);
        all.wait_caught_up(&name);
        let old = format!("s{}", n + 1);
        all.step(&["member", "replace", &old, "--with", &name, "--yes"]);
        let mut founder = all.cluster.take_server(n);
        assert_ne!(
            founder.wait(),
            0,
            "a removed member does not end as if it was asked to"
        );
        let log = std::fs::read_to_string(all.cluster.log_path(n)).expect("its log");
        assert!(
            log.contains("this member was removed from the cluster"),
            "{log}"
        );
        load.goes_on();
    }
    assert_eq!(all.voters(), ["n4", "n5", "n6", "n7", "n8"]);
    // Shrink from five to three.
    for name in ["n4", "n5"] {
        all.step(&["member", "remove", name, "--yes"]);
        load.goes_on();
    }
    assert_eq!(all.voters(), ["n6", "n7", "n8"]);
    let (written, retries) = load.end();
    println!("{written} writes, {retries} of them retried");
    let keys = all
        .run(&["kv", "get", "load/", "--prefix", "-o", "json"])
        .ok();
    for number in 0..written {
        assert!(
            keys.contains(&format!("load/{number:06}")),
            "write {number} of {written} is lost"
        );
    }
    // A removed founder refuses to start from its directory.
    let mut again = all.cluster.server_command(0);
    let said = run(&mut again);
    assert_ne!(said.code, 0);
    assert!(
        said.err.contains("was removed from the cluster"),
        "{said:?}"
    );
    said.hints("quorate member add");
}

#[test]
#[ignore = "variant"]
fn changes_that_make_no_sense_are_refused_with_their_reason() {
    let mut all = Growing::start(2);
    // Repeating a change succeeds, as after a lost answer.
    all.run(&["member", "promote", "s1", "--yes"]).ok();
    let said = all.run(&["member", "add", "s2", "127.0.0.1:1", "127.0.0.1:2"]);
    assert!(said.err.contains("has the name `s2`"), "{said:?}");
    let said = all.run(&["member", "remove", "nobody"]);
    said.fails(3, "is not a member");
    // A dry run changes nothing.
    let before = all.members().len();
    let said = all
        .run(&[
            "member",
            "add",
            "n4",
            "127.0.0.1:1",
            "127.0.0.1:2",
            "--dry-run",
        ])
        .ok();
    assert!(said.contains("would add"), "{said}");
    assert_eq!(all.members().len(), before);
    // If one of three is dead, only the dead one can be removed.
    all.cluster.kill_server(2);
    eventually("the leader misses it", || {
        let said = all.run(&["member", "remove", "s1", "--dry-run"]);
        said.err.contains("would lose the quorum").then_some(())
    });
    all.step(&["member", "remove", "s3", "--yes"]);
    assert_eq!(all.voters(), ["s1", "s2"]);
    // The removed server comes back, learns that it was removed, and stops.
    all.cluster.start_server(2);
    let mut gone = all.cluster.take_server(2);
    let code = gone.wait();
    let log = std::fs::read_to_string(all.cluster.log_path(2)).expect("its log");
    assert_ne!(code, 0, "{log}");
    assert!(log.contains("was removed from"), "{log}");
    // A server that nobody has added is refused, with a hint.
    all.spare_ports.swap(0, 1);
    let ports = all.spare_ports[0];
    let said = run(quorate()
        .args([
            "server",
            "--name",
            "stranger",
            "--join",
            &all.endpoints.join(","),
        ])
        .args(["--client-listen", &format!("127.0.0.1:{}", ports.0)])
        .args(["--peer-listen", &format!("127.0.0.1:{}", ports.1)])
        .arg("--data-dir")
        .arg(all.cluster.directory().join("stranger")));
    assert_eq!(said.code, 3, "{said:?}");
    said.hints("quorate member add stranger");
}

#[test]
#[ignore = "variant"]
fn a_joined_member_restarts_from_its_own_directory_and_an_empty_one_is_refused() {
    let mut all = Growing::start(1);
    let name = all.join(&["--promote"]);
    eventually("the newcomer votes", || {
        all.voters().contains(&name).then_some(())
    });
    all.joined[0].process.take().expect("it runs").kill();
    all.start_joined(0);
    all.wait_caught_up(&name);
    // With an empty directory it is refused, because it may have forgotten its votes.
    let mut process = all.joined[0].process.take().expect("it runs");
    process.signal(Signal::TERM);
    process.wait();
    all.joined[0].data = all.cluster.directory().join("empty");
    all.start_joined(0);
    eventually("the others refuse the empty disk", || {
        let log = std::fs::read_to_string(all.log_path(0)).expect("its log");
        (log.contains("quorate member remove 4")).then_some(())
    });
    // Follow the log's hint, with the same name and addresses.
    all.joined[0].process.take().expect("it runs").kill();
    all.step(&["member", "remove", "4", "--yes"]);
    let at = |port: u16| format!("127.0.0.1:{port}");
    let (client, peer) = all.joined[0].ports;
    all.run(&["member", "add", &name, &at(peer), &at(client), "--promote"])
        .ok();
    all.joined[0].data = all.cluster.directory().join("new");
    all.start_joined(0);
    eventually("it votes again", || {
        all.voters().contains(&name).then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn recovery_is_refused_while_a_member_runs_that_only_the_dropped_entries_name() {
    let mut all = Growing::start(1);
    let name = all.join(&[]);
    all.wait_caught_up(&name);
    let (first, learner) = (all.cluster.endpoint(0), all.joined[0].ports.0);
    // A linearizable read makes sure that a server runs, and has the change.
    for endpoint in [&first, &format!("http://127.0.0.1:{learner}")] {
        eventually("it answers", || {
            let said = run(quorate().args(["--endpoints", endpoint, "group", "list"]));
            (said.code == 0).then_some(())
        });
    }
    (0..3).for_each(|at| all.cluster.kill_server(at));
    run(quorate()
        .args(["--endpoints", &first, "recover", "--stop-before", "2"])
        .args(["--i-accept-data-loss", "--data-dir"])
        .arg(all.cluster.data_dir(0))
        .arg("--out")
        .arg(all.cluster.directory().join("saved")))
    .fails(4, "(`n4`) of this cluster is still running");
}

#[test]
#[ignore = "variant"]
fn a_server_that_was_away_follows_members_that_it_never_heard_of() {
    let mut all = Growing::start(1);
    all.cluster.kill_server(0);
    let name = all.join(&[]);
    all.wait_caught_up(&name);
    all.step(&["member", "replace", "s3", "--with", &name, "--yes"]);
    all.cluster.take_server(2).wait();
    all.step(&["kv", "put", "before", "1"]);
    // Now the new server is the only one left, and needs the vote of the one that was away.
    all.cluster.kill_server(1);
    all.cluster.start_server(0);
    all.step(&["kv", "put", "after", "2"]);
    let found = all.run(&["kv", "get", "before"]).ok();
    assert!(found.contains('1'), "{found}");
}

#[test]
#[ignore = "variant"]
fn a_server_that_was_away_follows_a_leader_that_has_moved() {
    let mut all = Growing::start(2);
    all.join(&[]);
    let at = |port: u16| format!("127.0.0.1:{port}");
    let own = at(all.joined[0].ports.0);
    let has = |what: &str, key: &str| {
        eventually(what, || {
            let mut command = quorate();
            let said = run(command.args(["--endpoints", &own, "kv", "get", key]));
            said.out.contains('1').then_some(())
        });
    };
    all.step(&["kv", "put", "before", "1"]);
    has("it has what the leader has", "before");
    all.joined[0].process.take().expect("it runs").kill();
    // s2 moves to the address of a second new server that was never started, and leads there.
    let (client, peer) = all.spare_ports[1];
    let (client, peer) = (at(client), at(peer));
    all.step(&[
        "member",
        "update",
        "s2",
        "--peer-address",
        &peer,
        "--client-address",
        &client,
    ]);
    all.cluster.kill_server(1);
    let mut moved = Process::spawn(&mut all.cluster.server_command_on(1, &client, &peer));
    eventually("it leads", || {
        all.run(&["transfer-leader", "--to", "s2", "--yes"]);
        let members = all.members();
        let leader = members.iter().find(|member| member["role"] == "leader")?;
        (leader["name"] == "s2").then_some(())
    });
    all.step(&["kv", "put", "moved", "1"]);
    all.start_joined(0);
    has("the one that was away has what the leader has", "moved");
    moved.kill();
}

#[test]
#[ignore = "variant"]
fn a_member_that_stood_still_while_it_was_removed_exits() {
    let mut all = Growing::start(1);
    let members = all.members();
    let leader = members.iter().find(|member| member["role"] == "leader");
    let paused = usize::from(leader.expect("somebody leads")["name"] == "s1");
    let name = format!("s{}", paused + 1);
    all.cluster.server(paused).signal(Signal::STOP);
    eventually("it is removed", || {
        let said = all.run(&["member", "remove", &name, "--yes", "--timeout", "2s"]);
        (said.code == 0 || !all.voters().contains(&name)).then_some(())
    });
    eventually("the others no longer try to tell it", || {
        let mut logs = (0..3).filter(|at| *at != paused);
        let gave_up = |at| {
            let log = std::fs::read_to_string(all.cluster.log_path(at)).expect("a log");
            log.contains("no longer connecting to a removed member")
        };
        logs.all(gave_up).then_some(())
    });
    let mut gone = all.cluster.take_server(paused);
    gone.signal(Signal::CONT);
    let code = gone.wait();
    let log = std::fs::read_to_string(all.cluster.log_path(paused)).expect("its log");
    assert_ne!(code, 0, "{log}");
    assert!(log.contains("was removed from"), "{log}");
}

fn newest_snapshot(data: &Path) -> Option<PathBuf> {
    let mut wait = vec![data.to_owned()];
    let mut newest = None;
    while let Some(directory) = wait.pop() {
        for entry in std::fs::read_dir(directory).ok()? {
            let path = entry.ok()?.path();
            let name = path.file_name()?.to_str()?.to_owned();
            if path.is_dir() {
                wait.push(path);
            } else if name.starts_with("snap-") && name.ends_with(".zst") {
                newest = newest.max(Some((name, path)));
            }
        }
    }
    Some(newest?.1)
}

/// The unpacked size of the newest snapshot in a data directory, from its header
/// (`storage/src/snapshot_store.rs`).
fn snapshot_bytes(data: &Path) -> Option<u64> {
    let bytes = std::fs::read(newest_snapshot(data)?).ok()?;
    Some(u64::from_le_bytes(bytes.get(32..40)?.try_into().ok()?))
}

#[test]
#[ignore = "variant"]
fn a_witness_saves_a_snapshot_after_few_large_entries() {
    let mut all = Growing::start_with(1, &["--snapshot-entries", "100000"]);
    let name = all.join(&["--witness"]);
    all.wait_caught_up(&name);
    let saved = || newest_snapshot(&all.joined[0].data);
    let (before, value) = (saved(), "v".repeat(100_000));
    for _ in 0..50 {
        all.step(&["kv", "put", "large", &value]);
    }
    eventually("the witness saves its place", || {
        (saved() > before).then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn the_only_full_server_beside_witnesses_cannot_be_drained() {
    let mut all = Growing::start_with(2, &[]);
    for old in ["s2", "s3"] {
        let name = all.join(&["--witness"]);
        all.wait_caught_up(&name);
        all.step(&["member", "replace", old, "--with", &name, "--yes"]);
    }
    let drain = ["member", "drain", "s1", "--dry-run"];
    assert_ne!(all.cluster.run(&drain).code, 0);
}

#[test]
fn two_servers_and_a_witness_outlive_the_leader() {
    let flags = &["--snapshot-entries", "40", "--snapshot-retain", "5"];
    let mut all = Growing::start_with(1, flags);
    let name = all.join(&["--witness"]);
    all.wait_caught_up(&name);
    all.step(&["member", "replace", "s3", "--with", &name, "--yes"]);
    all.cluster.take_server(2).wait();
    assert_eq!(all.voters(), ["n4", "s1", "s2"]);
    let value = "v".repeat(20_000);
    for number in 0..120 {
        all.step(&["kv", "put", &format!("large/{number}"), &value]);
    }
    eventually("the witness saves its place, and no state", || {
        let others = snapshot_bytes(all.cluster.data_dir(0))?;
        let own = snapshot_bytes(&all.joined[0].data)?;
        (others > 1_000_000 && own < 10_000).then_some(())
    });
    // Clients that ask the witness first continue with the others. Alone, it reports what it is.
    let witness = all.endpoints[3].clone();
    let first = format!("{witness},{}", all.endpoints[..2].join(","));
    let get = |endpoints: &str, arguments: &[&str]| {
        run(quorate()
            .args(["--endpoints", endpoints, "--timeout", "3s"])
            .args(arguments))
    };
    for _ in 0..4 {
        assert!(get(&first, &["kv", "get", "large/7"]).ok().contains("vvv"));
        get(&first, &["kv", "put", "small", "1"]).ok();
        get(&first, &["group", "list"]).ok();
    }
    for arguments in [&["kv", "get", "large/7"][..], &["group", "list"]] {
        get(&witness, arguments).fails(5, "is a witness, which holds no state");
    }
    let status = get(&witness, &["status", "--only-endpoints"]).ok();
    assert!(
        status.contains("witness") && !status.contains("too slow"),
        "{status}"
    );
    // The witness's vote and log are enough for the other server.
    let load = Load::start(&all.endpoints);
    load.goes_on();
    let members = all.members();
    let leads = |member: &&Value| member["role"] == "leader";
    let leader = members.iter().find(leads).expect("somebody leads");
    all.cluster.kill_server(usize::from(leader["name"] == "s2"));
    load.goes_on();
    load.goes_on();
    let (written, retries) = load.end();
    println!("{written} writes, {retries} of them retried");
    let keys = all
        .run(&["kv", "get", "load/", "--prefix", "-o", "json"])
        .ok();
    for number in 0..written {
        assert!(
            keys.contains(&format!("load/{number:06}")),
            "write {number} of {written} is lost"
        );
    }
}

#[test]
#[ignore = "variant"]
fn a_witness_keeps_the_log_for_an_absent_member_on_its_disk_alone() {
    let flags = &["--snapshot-entries", "10", "--snapshot-retain", "2"];
    let mut all = Growing::start_with(1, flags);
    let name = all.join(&["--witness"]);
    all.wait_caught_up(&name);
    all.step(&["member", "replace", "s3", "--with", &name, "--yes"]);
    all.cluster.take_server(2).wait();
    all.cluster.kill_server(1);
    let value = "v".repeat(50_000);
    for number in 0..60 {
        all.step(&["kv", "put", &format!("large/{number}"), &value]);
    }
    // Only the witness has these entries. It restarts without loading them.
    all.cluster.kill_server(0);
    all.joined[0].process.take().expect("it runs").kill();
    all.cluster.start_server(1);
    all.start_joined(0);
    let keys = eventually("the member that was away leads", || {
        let said = all.run(&["kv", "get", "large/", "--prefix", "--keys-only"]);
        (said.code == 0).then_some(said.out)
    });
    assert_eq!(keys.matches("large/").count(), 60);
    let log = std::fs::read_to_string(all.log_path(0)).unwrap();
    let loaded = log.rsplit_once(" entries=").unwrap().1.split(' ').next();
    assert!(loaded.unwrap().parse::<u64>().unwrap() < 30, "{log}");
}

#[test]
#[ignore = "variant"]
fn a_log_fetched_from_two_witnesses_is_compacted_without_a_further_snapshot() {
    let flags = &["--snapshot-entries", "40", "--snapshot-retain", "5"];
    let mut all = Growing::start_with(2, flags);
    for _ in 0..2 {
        let name = all.join(&["--witness"]);
        all.wait_caught_up(&name);
        all.step(&["member", "promote", &name]);
    }
    // Both witnesses have to store each entry.
    (1..3).for_each(|it| all.cluster.kill_server(it));
    (0..80).for_each(|_| all.step(&["kv", "put", "key", "1"]));
    all.cluster.kill_server(0);
    eventually("the server starts with a short log", || {
        all.cluster.start_server(2);
        all.step(&["kv", "put", "key", "2"]);
        all.cluster.kill_server(2);
        let log = std::fs::read_to_string(all.cluster.log_path(2)).unwrap();
        let (before, after) = log.rsplit_once(" entries=")?;
        let number = |text: &str| text.split_whitespace().next()?.parse::<u64>().ok();
        let (snapshot, entries) = (number(before.rsplit_once("snapshot=")?.1)?, number(after)?);
        (snapshot > 80).then(|| assert!(entries < 60, "{entries} entries"))
    });
}

#[test]
#[ignore = "variant"]
fn a_server_that_has_missed_a_new_member_does_not_deny_it() {
    let mut growing = Growing::start(1);
    growing.cluster.kill_server(0);
    let (client, peer) = growing.spare_ports[0];
    let (peer, client) = (format!("127.0.0.1:{peer}"), format!("127.0.0.1:{client}"));
    growing.step(&["member", "add", "n4", &peer, &client]);
    let cluster = &mut growing.cluster;
    (1..3).for_each(|it| cluster.kill_server(it));
    cluster.start_server(0);
    eventually("the server answers", || {
        (cluster.run(&["member", "list", "--timeout", "2s"]).code == 0).then_some(())
    });
    for command in [
        &["member", "remove", "n4"][..],
        &["member", "drain", "n4"],
        &["transfer-leader", "--to", "n4"],
    ] {
        let said = cluster.run(&[command, &["--yes", "--timeout", "1s"]].concat());
        said.fails(5, "read the status");
    }
}

#[test]
fn a_founder_that_lost_its_disk_rejoins_with_the_same_flags() {
    let mut cluster = Cluster::start();
    let flags = ["--join", &cluster.endpoint(0)].map(str::to_owned);
    let start = |cluster: &Cluster| {
        let mut server = cluster.server_command(2);
        Process::spawn(server.args(&flags).stderr(Stdio::null()))
    };
    let await_quorum_with_it = |cluster: &mut Cluster| {
        cluster.kill_server(1);
        eventually("two of three write", || {
            (cluster.run(&["kv", "put", "a", "b"]).code == 0).then_some(())
        });
        cluster.start_server(1);
    };
    cluster.kill_server(2);
    let founder = start(&cluster);
    await_quorum_with_it(&mut cluster);
    drop(founder);
    std::fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.start_server(2);
    eventually("status names it, and the way out", || {
        let words: Vec<String> = (cluster.run(&["status"]).out.split_whitespace())
            .map(str::to_owned)
            .collect();
        let said = words.join(" ");
        (said.contains("refuses server 3") && said.contains("member remove 3")).then_some(())
    });
    cluster.kill_server(2);
    let arguments = cluster.server_command(2);
    let mut arguments = arguments.get_args().map(|it| it.to_str().unwrap());
    let peer = arguments
        .find(|it| *it == "--peer-listen")
        .and_then(|_| arguments.next());
    let (peer, client) = (peer.unwrap(), cluster.endpoint(2).replace("http://", ""));
    eventually("it is removed", || {
        (cluster.run(&["member", "remove", "s3", "--yes"]).code == 0).then_some(())
    });
    std::fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.run(&["member", "add", "s3", peer, &client]).ok();
    let joiner = start(&cluster);
    eventually("it votes", || {
        (cluster.run(&["member", "promote", "s3"]).code == 0).then_some(())
    });
    drop(joiner);
    let _restarted = start(&cluster);
    await_quorum_with_it(&mut cluster);
    // The other founders lose theirs, and must not found an empty cluster beside it.
    for n in 0..2 {
        cluster.kill_server(n);
        std::fs::remove_dir_all(cluster.data_dir(n)).unwrap();
    }
    (0..2).for_each(|n| cluster.start_server(n));
    let put = cluster.run(&["kv", "put", "a", "c", "--timeout", "4s"]);
    assert_ne!(put.code, 0);
}
