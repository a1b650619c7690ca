//! `quorate op` and `quorate agent`: routine work that finishes or is undone, whatever dies.

use std::path::PathBuf;

use crate::support::{Cluster, Process, eventually};

/// Nodes that stand in one group, each with an agent that writes down what it does.
struct Store {
    cluster: Cluster,
    nodes: Vec<Process>,
    agents: Vec<Process>,
}

const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// Of nodes and agents. Some tests wait for a killed agent's session to expire.
const TTL: &str = "3s";

impl Store {
    fn start(commands: &str) -> Self {
        Self::start_on(Cluster::single(), commands)
    }

    fn start_on(cluster: Cluster, commands: &str) -> Self {
        eventually("the servers know operations", || {
            (cluster.run(&["audit", "on"]).code == 0).then_some(())
        });
        let mut store = Self {
            cluster,
            nodes: Vec::new(),
            agents: Vec::new(),
        };
        for name in NODES {
            let mut contend = store.cluster.quorate(&["contend", "store/1", "--create"]);
            contend.args(["--name", name, "--ttl", TTL, "--", "sleep", "600"]);
            store.nodes.push(Process::spawn(&mut contend));
            let log = store.log_path();
            let log = log.display();
            let config = format!("node = '{name}'\n{commands}").replace("LOG", &log.to_string());
            std::fs::write(store.config(name), config).unwrap();
            let agent = store.agent(name);
            store.agents.push(agent);
        }
        eventually("all agents and nodes are there", || {
            let agents = store.cluster.run(&["op", "agents"]).ok();
            let nodes = store.cluster.run(&["node", "list"]).ok();
            let is_there = |name: &&str| agents.contains(*name) && nodes.contains(*name);
            NODES.iter().all(is_there).then_some(())
        });
        store
    }

    fn config(&self, name: &str) -> PathBuf {
        self.cluster.directory().join(format!("{name}.toml"))
    }

    fn log_path(&self) -> PathBuf {
        self.cluster.directory().join("log")
    }

    fn log(&self) -> Vec<String> {
        let log = std::fs::read_to_string(self.log_path()).unwrap_or_default();
        log.lines().map(str::to_owned).collect()
    }

    fn agent(&self, name: &str) -> Process {
        let config = self.config(name);
        let config = config.to_str().unwrap();
        let mut agent = self
            .cluster
            .quorate(&["agent", "--ttl", TTL, "--config", config]);
        Process::spawn(&mut agent)
    }

    fn status(&self, number: u32) -> String {
        let said = self
            .cluster
            .run(&["op", "show", &number.to_string(), "-o", "json"]);
        let said: serde_json::Value = serde_json::from_str(&said.out).unwrap_or_default();
        said["status"].as_str().unwrap_or_default().to_owned()
    }

    fn reaches(&self, number: u32, status: &str) {
        eventually(status, || (self.status(number) == status).then_some(()));
    }
}

#[test]
fn a_rolling_restart_goes_on_whatever_dies_and_never_takes_two_nodes_at_once() {
    let mut store = Store::start_on(
        Cluster::start(),
        "[commands.restart]\nrun = ['sh', '-c', 'echo begin $QUORATE_NODE >> LOG; sleep 0.5; echo end $QUORATE_NODE >> LOG']\n\
         done = ['sh', '-c', 'grep -q \"end $QUORATE_NODE\" LOG']\n",
    );
    let said = store
        .cluster
        .run(&["op", "run", "rolling", "--settle", "0s", "restart"])
        .ok();
    assert!(said.contains("operation 1 has 3 steps"), "{said}");
    let first = eventually("the first step runs", || store.log().first().cloned());
    let at = NODES.iter().position(|name| first.ends_with(name)).unwrap();
    store.agents[at].kill();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let leader = runtime.block_on(store.cluster.leader());
    store.cluster.kill_server(leader);
    store.agents[at] = store.agent(NODES[at]);
    store.reaches(1, "done");
    store.cluster.start_server(leader);

    let log = store.log();
    let mut busy: Option<&str> = None;
    for line in &log {
        let (what, node) = line.split_once(' ').unwrap();
        assert!(busy.is_none_or(|busy| busy == node), "{log:?}");
        busy = (what == "begin").then_some(node);
    }
    for name in NODES {
        let ended = log.iter().filter(|line| **line == format!("end {name}"));
        assert_eq!(ended.count(), 1, "{log:?}");
    }
    eventually("all nodes may lead again", || {
        let nodes = store.cluster.run(&["node", "list"]);
        (nodes.code == 0 && !nodes.out.contains("draining")).then_some(())
    });
}

#[test]
fn a_migration_that_fails_asks_and_is_undone_in_reverse_order() {
    let store = Store::start(
        "[commands.expand]\nrun = ['sh', '-c', 'echo expand >> LOG']\nundo = ['sh', '-c', 'echo shrink >> LOG']\n\
         [commands.fill]\nrun = ['sh', '-c', 'echo fill $1 >> LOG; echo no room >&2; exit 3', 'x']\nundo = ['sh', '-c', 'echo empty $1 >> LOG', 'x']\n\
         [commands.contract]\nrun = ['sh', '-c', 'echo contract >> LOG']\n",
    );
    let migrate = "op run migrate store/ --expand expand --backfill fill --contract contract";
    let migrate: Vec<_> = migrate.split(' ').collect();
    let shown = store
        .cluster
        .run(&[&migrate[..], &["--dry-run"]].concat())
        .ok();
    assert!(shown.contains("leader of store/1"), "{shown}");
    store.cluster.run(&migrate).ok();
    store.reaches(1, "paused");
    let shown = store.cluster.run(&["op", "show", "1"]).ok();
    assert!(shown.contains("no room"), "{shown}");
    store.cluster.run(&["op", "abort", "1"]).ok();
    assert_eq!(store.cluster.run(&["op", "watch", "1"]).code, 1);
    let log = store.log();
    assert_eq!(log[0], "expand", "{log:?}");
    assert_eq!(log[log.len() - 2..], ["empty store/1", "shrink"], "{log:?}");
    let told = store.cluster.run(&["audit", "all"]).ok();
    assert!(
        told.contains("operation 1 (migrate store/) is undone"),
        "{told}"
    );

    store.cluster.run(&migrate).ok();
    store.reaches(2, "paused");
    let watched = store.cluster.run(&["op", "watch", "2"]);
    assert_eq!(watched.code, 1);
    let failed = "failed at fill store/1: ";
    assert!(watched.out.contains(failed), "{}", watched.out);
    store.cluster.run(&["op", "skip", "2", "1"]).ok();
    store.reaches(2, "done");
    assert_eq!(store.log().last().unwrap(), "contract");
    store
        .cluster
        .run(&["op", "abort", "2"])
        .fails(3, "is over, or never was");
}

#[test]
#[ignore = "variant"]
fn what_cannot_run_is_refused_with_a_hint() {
    let store = Store::start("[commands.restart]\nrun = ['true']\n");
    let unknown = store.cluster.run(&["op", "run", "rolling", "reboot"]);
    unknown.fails(3, "knows no `reboot`");
    let nowhere = store
        .cluster
        .run(&["op", "run", "rolling", "--on", "zone=b", "restart"]);
    nowhere.fails(3, "no agent works on a node with these labels");
    store
        .cluster
        .run(&["op", "show", "9"])
        .fails(3, "there is no operation 9");
    let per = store
        .cluster
        .run(&["op", "run", "rolling", "--per", "zoen", "restart"]);
    per.fails(3, "has the label `zoen`");
    let plan = store.cluster.directory().join("plan.toml");
    for (step, why) in [
        (
            "on.node = 'n9'\nrun = 'restart'",
            "no agent is known on node n9",
        ),
        ("on.node = 'n1'\nrun = 'restrat'", "knows no `restrat`"),
        (
            "on.leader = 'store/9'\nrun = 'restart'",
            "`store/9` does not exist",
        ),
    ] {
        let text = format!("title = 't'\n[[stages]]\nname = 's'\n[[stages.steps]]\n{step}\n");
        std::fs::write(&plan, text).unwrap();
        store
            .cluster
            .run(&["op", "run", "plan", plan.to_str().unwrap()])
            .fails(3, why);
    }
    let config = store.config("n1");
    std::fs::write(&config, "node = 'n1'\n[commands.a]\nrun = 'a b'\n").unwrap();
    let agent = store
        .cluster
        .run(&["agent", "--config", config.to_str().unwrap()]);
    agent.fails(2, "n1.toml");
}

#[test]
#[ignore = "variant"]
fn a_node_whose_agent_is_away_is_planned_and_counted_until_it_is_excluded() {
    let mut store =
        Store::start("[commands.restart]\nrun = ['sh', '-c', 'echo $QUORATE_NODE >> LOG']\n");
    store.agents[2].kill();
    eventually("status tells of the agent", || {
        (store
            .cluster
            .run(&["status"])
            .out
            .contains("its agent is away"))
        .then_some(())
    });
    let started = store.cluster.run(&[
        "op",
        "run",
        "rolling",
        "--wait-max=1s",
        "--settle=0s",
        "restart",
    ]);
    assert!(started.err.contains("unavailable: n3"), "{started:?}");
    store.reaches(1, "paused");
    assert_eq!(store.log(), [""; 0]);
    store.cluster.run(&["op", "exclude", "1", "n3"]).ok();
    eventually("the others are done", || {
        // The deadline is so short that a busy machine may miss it.
        store.cluster.run(&["op", "resume", "1"]);
        (store.status(1) == "done").then_some(())
    });
    let shown = store.cluster.run(&["op", "watch", "1"]).ok();
    assert!(shown.contains("1 of them skipped"), "{shown}");
    assert_eq!(store.log(), ["n1", "n2"]);

    store.cluster.run(&["op", "forget", "n3"]).ok();
    let started = store
        .cluster
        .run(&["op", "run", "rolling", "--canary", "1", "restart"]);
    assert!(started.ok().contains("has 2 steps"));
    store.reaches(2, "paused");
    store.cluster.run(&["op", "cancel", "2"]).ok();
    let watched = store.cluster.run(&["op", "watch", "2"]);
    assert!(
        watched.code == 1 && watched.out.contains("is cancelled"),
        "{watched:?}"
    );
    assert_eq!(store.log().len(), 3);
    let listed = store.cluster.run(&["op", "list"]).ok();
    assert!(
        listed.contains("2 of 3") && listed.contains("1 of 2"),
        "{listed}"
    );
}
