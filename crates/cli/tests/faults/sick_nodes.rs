//! Nodes that keep their sessions but cannot work neither keep nor get a leadership.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::replica::{HostOptions, ReplicaHost, ReplicaLog, ReplicaStorage, new_data_id};
use quorate_client::{DataId, DataPosition, FencingToken, GroupName, NodeName, NodeSpec};
use quorate_client::{Revision, ShardKey, Slots};
use tokio::sync::watch;

use crate::support::{Cluster, Process, eventually, reserve_processes};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const SHARD: &str = "store/0000";

fn leader(cluster: &Cluster, group: &str) -> Option<String> {
    let why = cluster.run(&["why", group]).ok();
    let (_, rest) = why.lines().next()?.split_once(": active, ")?;
    Some(rest.split(' ').next()?.to_owned())
}

fn await_other_leader(cluster: &Cluster, group: &str, old: &str) -> String {
    eventually("another node leads", || {
        leader(cluster, group).filter(|node| node != old)
    })
}

/// A log that only counts its writes.
struct Counter(DataId, DataPosition, Revision);

impl ReplicaLog for Counter {
    fn data_id(&self) -> DataId {
        self.0
    }

    fn position(&self) -> DataPosition {
        self.1
    }

    fn begin(&mut self, token: FencingToken) -> std::io::Result<()> {
        (self.1.token, self.1.offset) = (token, self.1.offset + 1);
        Ok(())
    }

    fn take_slots(&mut self, _: Slots, _: &Self) -> std::io::Result<()> {
        unreachable!("nothing splits here")
    }

    fn confirmed(&self) -> Revision {
        self.2
    }

    fn store_confirmed(&mut self, version: Revision) -> std::io::Result<()> {
        self.2 = version;
        Ok(())
    }
}

struct Memory;

impl ReplicaStorage for Memory {
    type Log = Counter;

    fn list(&self) -> std::io::Result<Vec<ShardKey>> {
        Ok(Vec::new())
    }

    fn open(&self, _: &ShardKey) -> std::io::Result<Counter> {
        let position = DataPosition::default();
        Ok(Counter(new_data_id(), position, Revision::ZERO))
    }

    fn delete(&self, _: &ShardKey) -> std::io::Result<()> {
        Ok(())
    }
}

/// The leader writes once, and each follower copies from it, unless one of the two is isolated.
fn replicate(hosts: &[ReplicaHost<Memory>], isolated: &str) {
    let replicas: Vec<_> = hosts.iter().flat_map(ReplicaHost::replicas).collect();
    for from in &replicas {
        let written = from.write(0, |log| {
            log.1.offset += 1;
            Ok(())
        });
        written.unwrap();
        let Some(((), end)) = from.serve_follower(|_| ()) else {
            continue;
        };
        for to in replicas.iter().filter(|to| !Arc::ptr_eq(to, from)) {
            if [from, to]
                .iter()
                .all(|it| it.member().node.as_str() != isolated)
            {
                let copied = to.follow(end, |log| {
                    log.1 = end;
                    Ok(())
                });
                copied.unwrap();
                from.note_follower(&to.member(), to.position());
            }
        }
    }
}

/// Runs three hosts of one shard. The sender names the one that reaches no other.
fn start_hosts(cluster: &Cluster) -> watch::Sender<String> {
    let create = ["shards", "create", "store", "--count", "1"];
    eventually("the set exists", || {
        (cluster.run(&create).code == 0).then_some(())
    });
    let hosts = NODES.map(|name| {
        let node = NodeSpec::new(NodeName::new(name).unwrap());
        let mut options = HostOptions::new(GroupName::new("store").unwrap(), node, name);
        options.session.ttl = Duration::from_secs(8);
        let host = ReplicaHost::new(Memory, options);
        let (running, client) = (host.clone(), cluster.client());
        tokio::spawn(async move { running.run(&client, drop, std::future::pending()).await });
        host
    });
    let (isolate, isolated) = watch::channel(String::new());
    tokio::spawn(async move {
        let mut tick = tokio::time::interval(Duration::from_millis(50));
        loop {
            tick.tick().await;
            replicate(&hosts, &isolated.borrow());
        }
    });
    eventually("all three are members", || {
        let shown = cluster.run(&["shards", "show", SHARD]).ok();
        (shown.matches("ready").count() == 2).then_some(())
    });
    isolate
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn follower_that_hangs_is_shown_and_a_drain_passes_it_over() {
    let cluster = Cluster::single();
    let isolate = start_hosts(&cluster);
    let first = await_other_leader(&cluster, SHARD, "");
    let hung = NODES.into_iter().find(|node| *node != first).unwrap();
    isolate.send_replace(hung.to_owned());
    eventually("the list shows it", || {
        let list = cluster.run(&["shards", "list", "store"]).ok();
        list.contains(&format!("node {hung:?} lags")).then_some(())
    });
    assert!(cluster.run(&["status"]).out.contains("short of replicas"));
    let refused = cluster.run(&["group", "transfer", SHARD, "--to", hung]);
    assert!(refused.err.contains("lags behind"), "{refused:?}");
    cluster.run(&["node", "drain", &first, "--yes"]).ok();
    assert_ne!(await_other_leader(&cluster, SHARD, &first), hung);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "variant"]
async fn leader_that_reaches_no_follower_is_replaced() {
    let cluster = Cluster::single();
    let isolate = start_hosts(&cluster);
    let first = await_other_leader(&cluster, SHARD, "");
    isolate.send_replace(first.clone());
    eventually("`why` says so", || {
        let why = cluster.run(&["why", SHARD]).ok();
        why.contains("reaches no follower").then_some(())
    });
    await_other_leader(&cluster, SHARD, &first);
}

/// Adds a contender to `g`. Its position is in the file with its name.
fn contend(cluster: &Cluster, name: &str) -> Process {
    std::fs::write(cluster.directory().join(name), "0 0").unwrap();
    let position = format!("echo >> {name}.runs; cat {name}");
    let mut command = cluster.quorate(&["contend", "g", "--name", name, "--ttl", "3s"]);
    command.args(["--position-command", &position, "--", "sleep", "600"]);
    command.current_dir(cluster.directory());
    let process = Process::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
    eventually("it contends", || {
        cluster.run(&["why", "g"]).ok().contains(name).then_some(())
    });
    await_other_leader(cluster, "g", "");
    process
}

fn start_freshest(cluster: &Cluster) -> [Process; 3] {
    let create = ["group", "create", "g", "--policy", "freshest"];
    cluster.run(&create).ok();
    let nodes = NODES.map(|name| contend(cluster, name));
    // Followers count once the leader has reported since they joined. It looks at the group before
    // each run of its position command, and reports before the next.
    let runs = || std::fs::read(cluster.directory().join("n1.runs")).map_or(0, |it| it.len());
    let before = runs();
    eventually("the leader reports", || {
        (runs() >= before + 3).then_some(())
    });
    nodes
}

#[test]
#[ignore = "variant"]
fn freshest_group_without_writes_survives_its_first_leader() {
    let cluster = Cluster::single();
    let mut nodes = start_freshest(&cluster);
    nodes[0].kill();
    await_other_leader(&cluster, "g", "n1");
}

#[test]
#[ignore = "variant"]
fn empty_followers_do_not_replace_a_first_leader_that_had_writes() {
    let cluster = Cluster::single();
    let mut nodes = start_freshest(&cluster);
    // The leader's next run of its position command reads from this pipe.
    let (file, pipe) = (
        cluster.directory().join("n1"),
        cluster.directory().join("pipe"),
    );
    let made = std::process::Command::new("mkfifo").arg(&pipe).status();
    assert!(made.unwrap().success());
    std::fs::rename(&pipe, &file).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let applied = || runtime.block_on(cluster.status()).applied;
    let before = applied();
    std::fs::write(&file, "0 100").unwrap();
    eventually("it is reported", || (applied() > before).then_some(()));
    nodes[0].kill();
    eventually("the poll refuses them", || {
        let why = cluster.run(&["why", "g"]).ok();
        why.contains("restarted copy on n2, n3").then_some(())
    });
}

#[test]
fn leader_whose_health_command_keeps_failing_is_replaced() {
    reserve_processes(6);
    let cluster = Cluster::single();
    let _nodes = start_freshest(&cluster);
    let _agents = NODES.map(|name| {
        let file = format!("{name}.toml");
        let config = format!(
            "node = '{name}'\n[commands.restart]\nrun = ['true']\n\
             [health]\nrun = ['test', '!', '-e', '{name}.sick']\n"
        );
        std::fs::write(cluster.directory().join(&file), config).unwrap();
        let mut agent = cluster.quorate(&["agent", "--config", &file]);
        Process::spawn(agent.current_dir(cluster.directory()).stderr(Stdio::null()))
    });
    std::fs::write(cluster.directory().join("n1.sick"), "").unwrap();
    await_other_leader(&cluster, "g", "n1");
}
