//! The shipped agent file for MongoDB, over a real replica set. The test plays systemd.
//!
//! `mongod` and a `python3` with pymongo come from the directory `MONGODB_BIN`, or from the path.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::support::{Cluster, Process, free_ports, install_script, run};

const PACKAGING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../packaging/mongodb");

/// Asks the test for a restart, by a file in the member's directory.
const SYSTEMCTL: &str = r#"#!/bin/sh
[ "$1" = restart ] || exec test ! -e restarting
touch restarting
while [ -e restarting ]; do sleep 0.1; done
"#;

/// The first member has the highest priority, so that it would go first without `--leaders-last`.
const INITIATE: &str = r#"
import sys, pymongo
hosts = sys.argv[1].split(",")
members = [{"_id": n, "host": host, "priority": 1 + (n == 0)} for n, host in enumerate(hosts)]
first = pymongo.MongoClient(hosts[0], directConnection=True)
first.admin.command("replSetInitiate", {"_id": "rs", "members": members})
"#;

/// Writes until the file `enough` exists, and then reads each acknowledged write back.
const WRITE: &str = r#"
import itertools, os, sys, time, pymongo
writes = pymongo.MongoClient(sys.argv[1], replicaSet="rs", w="majority").test.writes
acknowledged = set()
for n in itertools.takewhile(lambda _: not os.path.exists("enough"), itertools.count()):
    try:
        acknowledged.add(writes.insert_one({"_id": n}).inserted_id)
        open("written", "w").close()
    except pymongo.errors.PyMongoError:
        pass
    time.sleep(0.05)
lost = acknowledged - {write["_id"] for write in writes.find()}
sys.exit(f"lost: {lost}" if lost else 0)
"#;

/// Elections and starts take longer than `eventually` waits.
#[track_caller]
fn patiently<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(240);
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "{what}: not so after 240 s");
        std::thread::sleep(Duration::from_millis(300));
    }
}

fn search_path(first: &Path) -> OsString {
    let given = ["MONGODB_BIN", "PATH"]
        .into_iter()
        .filter_map(std::env::var_os);
    let given = given.flat_map(|path| Vec::from_iter(std::env::split_paths(&path)));
    std::env::join_paths([first.into(), PACKAGING.into()].into_iter().chain(given)).unwrap()
}

struct Member {
    home: PathBuf,
    port: u16,
    path: OsString,
}

impl Member {
    fn prepare<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command
            .current_dir(&self.home)
            .env("PATH", &self.path)
            .env("MONGODB_URI", format!("mongodb://127.0.0.1:{}", self.port))
    }

    fn start_mongod(&self) -> Process {
        let flags = "--replSet rs --bind_ip 127.0.0.1 --nounixsocket --dbpath . --oplogSize 16 \
                     --wiredTigerCacheSizeGB 0.25 --setParameter shutdownTimeoutMillisForSignaledShutdown=500";
        let mut mongod = Command::new("mongod");
        mongod
            .args(flags.split(' '))
            .args(["--port", &self.port.to_string()]);
        Process::spawn(self.prepare(&mut mongod).stdout(Stdio::null()))
    }

    fn start_agent(&self, cluster: &Cluster, name: &str) -> Process {
        let shipped = std::fs::read_to_string(format!("{PACKAGING}/agent.toml")).unwrap();
        // On a busy machine the primary would time out, and a node that is down may go first.
        let config = shipped.replace("[health]\n", "[health]\ntimeout = '1m'\n");
        std::fs::write(
            self.home.join("agent.toml"),
            config.replace("mongodb-1", name),
        )
        .unwrap();
        let mut agent = cluster.quorate(&["agent", "--config", "agent.toml"]);
        Process::spawn(
            self.prepare(&mut agent)
                .env("STATE_DIRECTORY", self.home.join("agent")),
        )
    }

    fn python(&self, script: &str, hosts: &str) -> Command {
        let mut python = Command::new("python3");
        self.prepare(&mut python).args(["-c", script, hosts]);
        python
    }

    fn role(&self) -> String {
        let said = run(self.prepare(Command::new("quorate-mongodb").arg("role")));
        said.out.trim().to_owned()
    }

    fn is_asked_to_restart(&self) -> bool {
        self.home.join("restarting").exists()
    }
}

fn has_mongodb() -> bool {
    let works = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        command
            .args(arguments)
            .env("PATH", search_path(Path::new(PACKAGING)));
        command.output().is_ok_and(|output| output.status.success())
    };
    let has_both = works("mongod", &["--version"]) && works("python3", &["-c", "import pymongo"]);
    if !has_both {
        eprintln!("SKIPPED: this test needs mongod and pymongo; set MONGODB_BIN");
    }
    has_both
}

fn prepare_members(cluster: &Cluster) -> Vec<Member> {
    let systemctl = cluster.directory().join("systemctl");
    install_script(SYSTEMCTL, &systemctl);
    let member = |port: u16| {
        let home = cluster.directory().join(port.to_string());
        std::fs::create_dir(&home).unwrap();
        let path = search_path(cluster.directory());
        Member { home, port, path }
    };
    free_ports(3).into_iter().map(member).collect()
}

fn await_health(cluster: &Cluster) -> String {
    patiently("all members are healthy, and one is the primary", || {
        let agents = cluster.run(&["op", "agents"]).out;
        let is_whole = agents.matches(" healthy").count() == 3 && agents.contains("role=primary");
        is_whole.then_some(agents)
    })
}

#[test]
fn a_replica_set_restarts_its_primary_last_and_spares_the_others_after_a_host_died() {
    if !has_mongodb() {
        return;
    }
    let cluster = Cluster::single();
    let members = prepare_members(&cluster);
    let mut mongods: Vec<_> = members.iter().map(Member::start_mongod).collect();
    let hosts = Vec::from_iter(
        members
            .iter()
            .map(|member| format!("127.0.0.1:{}", member.port)),
    );
    let hosts = hosts.join(",");
    patiently("the set is founded", || {
        (run(&mut members[0].python(INITIATE, &hosts)).code == 0).then_some(())
    });
    patiently("the first member leads", || {
        (members[0].role() == "primary").then_some(())
    });
    let start_agent = |n: usize| members[n].start_agent(&cluster, &format!("m{n}"));
    let mut agents = [0, 1, 2].map(start_agent);
    let mut writer = Process::spawn(&mut members[0].python(WRITE, &hosts));
    let written = members[0].home.join("written");
    await_health(&cluster);

    let restart = "op run rolling restart --on service=mongodb --leaders-last --settle 2s";
    let restart = Vec::from_iter(restart.split(' '));
    let started = cluster.run(&restart);
    assert_eq!((started.code, started.err.as_str()), (0, ""));
    let mut order = Vec::new();
    for _ in 0..3 {
        let n = patiently("a step runs", || {
            members.iter().position(Member::is_asked_to_restart)
        });
        let mut roles = Vec::from_iter(members.iter().map(Member::role));
        assert_eq!(roles.remove(n), "secondary");
        roles.sort();
        assert_eq!(roles, ["primary", "secondary"]);
        mongods[n].signal(Signal::TERM);
        patiently("mongod ends", || mongods[n].0.try_wait().unwrap());
        drop(std::fs::remove_file(&written));
        patiently("the other two take writes", || {
            written.exists().then_some(())
        });
        mongods[n] = members[n].start_mongod();
        std::fs::remove_file(members[n].home.join("restarting")).unwrap();
        order.push(n);
    }
    assert_eq!(order, [1, 2, 0]);
    cluster.run(&["op", "watch", "1"]).ok();

    await_health(&cluster);
    agents[2].kill();
    mongods[2].kill();
    cluster.run(&restart).ok();
    patiently("the dead host is noticed", || {
        assert!(!members.iter().any(Member::is_asked_to_restart));
        let shown = cluster.run(&["op", "show", "2"]).ok();
        shown.contains("its agent is away").then_some(())
    });

    // MongoDB itself objects too, as it would if the dead member had no agent.
    patiently("the helper refuses", || {
        let said = run(members[0].prepare(Command::new("quorate-mongodb").arg("may-stop")));
        said.err.contains("no majority").then_some(())
    });

    std::fs::write(members[0].home.join("enough"), "").unwrap();
    assert_eq!(writer.wait(), 0, "acknowledged writes are lost");
}
