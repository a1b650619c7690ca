//! Starts real Redis servers and their agents for tests.

use std::ffi::OsStr;
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use crate::support::{Cluster, Process, eventually, free_ports, reserve_processes, run};

pub(crate) fn has_redis() -> bool {
    let found = Command::new("redis-server").arg("--version").output();
    found
        .inspect_err(|_| eprintln!("SKIPPED: no redis-server"))
        .is_ok()
}

pub(crate) fn module() -> String {
    format!("loadmodule {:?}\n", env!("FENCE_MODULE"))
}

pub(crate) struct Node {
    pub(crate) home: PathBuf,
    pub(crate) port: u16,
    pub(crate) sentinel: u16,
    pub(crate) redis: Option<Process>,
    pub(crate) agent: Option<Process>,
}

pub(crate) struct Set {
    pub(crate) nodes: Vec<Node>,
    pub(crate) cluster: Cluster,
    /// For `redis-cli`.
    pub(crate) flags: Vec<String>,
    /// For the agents.
    pub(crate) environment: Vec<(&'static str, &'static str)>,
    /// Whether the agents' files ask for all that the guarantee needs, as they do by default.
    pub(crate) is_strict: bool,
}

const WAIVERS: &str = "redis.durability = 'cache'\nredis.fence = false\n";

impl Set {
    /// Writes the files of nodes that load the fence module, but does not start the nodes.
    pub(crate) fn prepare(count: usize) -> Self {
        Self::prepare_with_servers(count, 1)
    }

    pub(crate) fn prepare_with_servers(count: usize, servers: usize) -> Self {
        reserve_processes(2 * count);
        Self::prepare_on(Cluster::of(servers).started(&[]), count)
    }

    /// The caller has reserved the processes.
    pub(crate) fn prepare_on(cluster: Cluster, count: usize) -> Self {
        let ports = free_ports(2 * count);
        let node = |n: usize| Node {
            home: cluster.directory().join(format!("n{n}")),
            port: ports[2 * n],
            sentinel: ports[2 * n + 1],
            redis: None,
            agent: None,
        };
        let (nodes, flags) = ((0..count).map(node).collect(), Vec::new());
        let set = Self {
            nodes,
            cluster,
            flags,
            environment: Vec::new(),
            is_strict: false,
        };
        for n in 0..count {
            std::fs::create_dir(&set.nodes[n].home).unwrap();
            set.configure_redis(n, &module());
            set.configure_agent(
                n,
                "",
                &format!("redis.address = '127.0.0.1:{}'", set.nodes[n].port),
            );
        }
        set
    }

    pub(crate) fn configure_redis(&self, n: usize, more: &str) {
        let Node { home, port, .. } = &self.nodes[n];
        let text = format!(
            "bind 127.0.0.1\nport {port}\nsave ''\nrepl-diskless-sync-delay 0\nlogfile redis.log\n{more}"
        );
        std::fs::write(home.join("redis.conf"), text).unwrap();
    }

    pub(crate) fn configure_agent(&self, n: usize, sentinel: &str, database: &str) {
        let Node {
            home,
            sentinel: port,
            ..
        } = &self.nodes[n];
        // Most tests need no files, and some leave out the fence.
        let is_lax = database.contains("redis.address") && !self.is_strict;
        let waivers = if is_lax { WAIVERS } else { "" };
        let text = format!(
            "node = 'n{n}'\n[sentinel]\nlisten = '127.0.0.1:{port}'\n{sentinel}\n[databases.db]\n{waivers}{database}\n"
        );
        std::fs::write(home.join("agent.toml"), text).unwrap();
    }

    pub(crate) fn start_redis(&mut self, n: usize) {
        self.start_program(n, "redis-server".as_ref());
    }

    pub(crate) fn start_program(&mut self, n: usize, program: &OsStr) {
        let node = &mut self.nodes[n];
        node.redis = None;
        node.redis = Some(Process::spawn(
            Command::new(program)
                .arg("redis.conf")
                .current_dir(&node.home),
        ));
        eventually("Redis listens", || {
            TcpStream::connect(("127.0.0.1", node.port)).ok()
        });
    }

    pub(crate) fn spawn_agent(&mut self, n: usize) {
        let (mut command, node) = (
            self.cluster.quorate(&["agent", "--config", "agent.toml"]),
            &mut self.nodes[n],
        );
        node.agent = Some(Process::spawn(
            command
                .current_dir(&node.home)
                .envs(self.environment.clone())
                .env("STATE_DIRECTORY", &node.home),
        ));
    }

    pub(crate) fn start_agent(&mut self, n: usize) {
        self.spawn_agent(n);
        let is_listed = || {
            self.cluster
                .run(&["op", "agents"])
                .ok()
                .contains(&format!("n{n}.db"))
        };
        eventually("the agent is listed", || is_listed().then_some(()));
    }

    /// Starts the first three nodes, and creates the set.
    pub(crate) fn create(&mut self) {
        for n in 0..3 {
            self.start_redis(n);
            self.start_agent(n);
        }
        self.run(&["create", "db", "--primary", "n0"]).ok();
    }

    pub(crate) fn started(count: usize) -> Self {
        let mut set = Self::prepare(count);
        set.create();
        set.wait_well();
        set.write(0, "first");
        set
    }

    /// Three nodes with more lines in `redis.conf`, and in the agents' tables of the database.
    pub(crate) fn started_with(redis: &str, database: &str) -> Self {
        let mut set = Self::prepare(3);
        for (n, node) in set.nodes.iter().enumerate() {
            set.configure_redis(n, &(module() + redis));
            let address = format!("redis.address = '127.0.0.1:{}'", node.port);
            set.configure_agent(n, "", &format!("{address}\n{database}"));
        }
        set.create();
        assert_eq!(set.wait_well(), 0);
        set.write(0, "first");
        set
    }

    pub(crate) fn run(&self, words: &[&str]) -> crate::support::Said {
        run(self
            .cluster
            .quorate(&["redis", "--timeout", "30s"])
            .args(words))
    }

    pub(crate) fn wait_well(&self) -> usize {
        eventually("all is well", || {
            (self.run(&["status", "db"]).code == 0).then_some(())
        });
        self.wait_primary(usize::MAX)
    }

    /// Waits until the primary's fence has links, and returns the primary.
    pub(crate) fn wait_linked(&self) -> usize {
        eventually("the primary outlasts the agents", || {
            let status = self.run(&["status", "db"]);
            (status.code == 0 && status.out.contains("writes go on if all")).then_some(())
        });
        self.wait_primary(usize::MAX)
    }

    pub(crate) fn cli(&self, port: u16, words: &[&str]) -> String {
        let mut command = Command::new("timeout");
        command
            .args(["5", "redis-cli", "-p", &port.to_string()])
            .args(&self.flags);
        String::from_utf8_lossy(&command.args(words).output().unwrap().stdout)
            .trim()
            .into()
    }

    pub(crate) fn redis(&self, n: usize, words: &[&str]) -> String {
        self.cli(self.nodes[n].port, words)
    }

    /// Waits until the agents that run name one primary other than `old`.
    pub(crate) fn wait_primary(&self, old: usize) -> usize {
        eventually("a primary is named", || {
            let running = self
                .nodes
                .iter()
                .enumerate()
                .filter(|(n, it)| *n != old && it.agent.is_some());
            let mut named: Vec<_> = running
                .map(|(_, it)| {
                    self.cli(it.sentinel, &["sentinel", "get-master-addr-by-name", "db"])
                })
                .collect();
            named.dedup();
            let found = self
                .nodes
                .iter()
                .position(|it| named == [format!("127.0.0.1\n{}", it.port)]);
            found.filter(|n| *n != old && self.redis(*n, &["role"]).starts_with("master"))
        })
    }

    /// Writes a key, and waits until all attached replicas have it.
    pub(crate) fn write(&self, n: usize, key: &str) {
        assert_eq!(self.redis(n, &["set", key, "1"]), "OK");
        let others =
            (0..self.nodes.len()).filter(|it| self.redis(*it, &["role"]).contains("connected"));
        for other in others {
            eventually("it is replicated", || {
                (self.redis(other, &["get", key]) == "1").then_some(())
            });
        }
    }
}
