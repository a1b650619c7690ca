//! This release continues from data directories of earlier releases.
//!
//! `tests/released/README.md` says what they contain.

mod recorded;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use quorate_client::{Client, ClientOptions};
use serde_json::Value;

use crate::support::released::copy_released;
use crate::support::shard_host::host;
use crate::support::{Process, Said, eventually, free_ports, quorate, run};

/// The bytes of all files below a folder.
fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    if path.is_file() {
        return [(path.to_owned(), fs::read(path).unwrap())].into();
    }
    let files = fs::read_dir(path).unwrap();
    files.flat_map(|it| contents(&it.unwrap().path())).collect()
}

/// A copy of a fixture, and the addresses of its only server.
struct Fixture {
    folder: tempfile::TempDir,
    client: String,
    peer: String,
    user: Option<&'static str>,
}

impl Fixture {
    fn new(name: &str, user: Option<&'static str>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        copy_released(name, folder.path());
        let ports = free_ports(2);
        let [client, peer] = [0, 1].map(|at| format!("127.0.0.1:{}", ports[at]));
        Self {
            folder,
            client,
            peer,
            user,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn server(&self) -> Command {
        let mut command = quorate();
        command
            .args(["server", "--name", "s1", "--data-dir"])
            .arg(self.path("data"));
        // The cluster's id derives from this; nothing connects to these addresses.
        command.args(["--initial-cluster", "s1=127.0.0.1:18080/127.0.0.1:18079"]);
        command.args(["--client-listen", &self.client, "--peer-listen", &self.peer]);
        command
    }

    /// Starts the server, and waits until it serves.
    fn serve(&self) -> Process {
        let server = Process::spawn(&mut self.server());
        eventually("the server serves", || {
            (self.run("node list").code == 0).then_some(())
        });
        server
    }

    fn command(&self, user: Option<&str>, words: &str) -> Command {
        let mut command = quorate();
        command.current_dir(self.folder.path());
        command.env("XDG_STATE_HOME", self.folder.path());
        command
            .args(["--endpoints", &self.client])
            .args(words.split(' '));
        if let Some(user) = user {
            command.args(["--user", user]).env("QUORATE_PASSWORD", "pw");
        }
        command
    }

    fn run(&self, words: &str) -> Said {
        run(&mut self.command(self.user, words))
    }

    fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{words} -o json")).ok()).unwrap()
    }

    /// Checks that the output of a command begins with what the release printed.
    fn check_output(&self, words: &str) {
        let file = format!("{}.txt", words.replace(' ', "-"));
        let released = fs::read_to_string(self.path(&file)).unwrap();
        let found = self.run(words).ok();
        assert!(found.starts_with(&released), "{found}\nwas\n{released}");
    }

    fn check_audit_log(&self) {
        self.check_output("audit all");
        self.run("audit verify").ok();
        self.run("audit verify export.jsonl --keys keys.json").ok();
        self.run("audit verify prove.jsonl --keys keys.json").ok();
        self.run("audit witness checkpoint.txt --keys keys.json --once")
            .ok();
    }
}

#[test]
fn a_directory_on_which_the_release_panics_after_a_drain_starts() {
    let fixture = Fixture::new("8fac92f-drain", None);
    assert_eq!(fixture.json("recover --data-dir data")["groups"], 8);
    let _server = fixture.serve();
    let groups = fixture.json("group list");
    for n in 0..8 {
        let state = &groups[n]["state"];
        // The successor had reported ready for the first four only.
        let phase = if n < 4 { "active" } else { "preparing" };
        assert_eq!(state["phase"], phase, "{state}");
        assert_eq!(state["node"], "b", "{state}");
    }
    fixture.run("kv put after 1").ok();
}

#[test]
fn a_server_that_is_held_at_the_level_of_its_data_is_refused_and_writes_nothing() {
    let fixture = Fixture::new("8fac92f-drain", None);
    let before = contents(&fixture.path("data"));
    for flags in [&[][..], &["--check-config"]] {
        let mut held = fixture.server();
        let said = run(held.args(flags).env("QUORATE_FEATURE_LEVEL_MAX", "2"));
        said.fails(2, "first run 0.4.0 on all servers");
    }
    assert!(contents(&fixture.path("data")) == before);
}

#[tokio::test(flavor = "multi_thread")]
async fn moves_an_operation_and_an_approval_of_level_2_finish() {
    let fixture = Fixture::new("8fac92f-busy", Some("ada"));
    let server = fixture.serve();
    for words in ["access list", "shards list store", "kv get color"] {
        fixture.check_output(words);
    }
    fixture.check_audit_log();
    let by = |user, words| run(&mut fixture.command(user, words));
    by(None, "group list").fails(1, "access control is on");
    by(Some("service"), "group delete jobs/1").fails(1, "lacks the role `operator`");
    fixture.run("group show jobs/1").ok();
    by(Some("amy"), "approvals approve 1").ok();
    fixture.run("group show jobs/1").fails(3, "jobs/1");

    let start = |name| {
        let client = Client::lazy([&fixture.client], ClientOptions::default()).unwrap();
        host(
            client.with_user("service", "pw"),
            name,
            Duration::from_secs(30),
        )
    };
    let (source, other) = (start("n1"), start("n2"));
    eventually("the drained node keeps its shards", || {
        (source.borrow().hosted.len() == 4).then_some(())
    });
    let target = start("n3");
    eventually("the shards have moved", || {
        let hosted = [&source, &other, &target].map(|node| node.borrow().hosted.len());
        (hosted == [0, 4, 4]).then_some(())
    });

    let _agents = ["w1", "w2", "w3"].map(|node| {
        let config = format!(
            "node = '{node}'\n[commands.work]\nrun = ['sh', '-c', 'echo {node} >> journal']\n\
             done = ['false']"
        );
        fs::write(fixture.path(node), config).unwrap();
        Process::spawn(&mut fixture.command(Some("service"), &format!("agent --config {node}")))
    });
    eventually("the operation is done", || {
        (fixture.json("op show 1")["status"] == "done").then_some(())
    });
    // The step on w1 was done before, and the one on w2 was under way.
    assert_eq!(
        fs::read_to_string(fixture.path("journal")).unwrap(),
        "w2\nw3\n"
    );
    drop(server);

    let _server = fixture.serve();
    fixture.check_audit_log();
    assert_eq!(fixture.json("op show 1")["status"], "done");
}

#[test]
fn gaps_that_began_at_level_2_are_named() {
    let fixture = Fixture::new("level2-gaps", Some("ada"));
    let _server = fixture.serve();
    let at = |subject, moment| {
        let time = fs::read_to_string(fixture.path(&format!("{moment}.txt"))).unwrap();
        fixture.run(&format!("audit {subject} --at {}", time.trim()))
    };
    let said = at("key a/1", "recorded").ok();
    assert!(said.contains("was put"), "{said}");
    at("key a/1", "unrecorded").fails(3, "may not have been recorded");
    at("group store/0000", "off").fails(3, "it was off");

    // An order that changes nothing lists no leaders, so it does not show that nobody led.
    fixture.run("audit on").ok();
    let now = || std::time::UNIX_EPOCH.elapsed().unwrap().as_millis();
    // The servers' estimate of the time may be some milliseconds off.
    let time = now() + 100;
    eventually("the time has passed", || (now() > time + 100).then_some(()));
    let second = quorate_times::format_timestamp(time as u64).unwrap();
    let later = format!("{}.{:03}Z", second.replace(' ', "T"), time % 1_000);
    let query = format!("audit group store/0000 --at {later}");
    fixture.run(&query).fails(3, "does not cover");
}
