//! Three Redis servers, each with a Sentinel or an agent beside it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use quorate_agent::database::node_of;
use quorate_agent::process;
use quorate_agent::resp::{Frame, info_field, text_of};
use quorate_client::{Client, ClientOptions, GroupName, NodeName};
use quorate_kit::{Process, free_ports};
use quorate_types::ReplicaId;
use rustix::process::Signal;
use serde::Serialize;

use super::network::{Host, Network};
use super::witness::call;
use crate::demo::cluster::{Cluster, SERVERS};

pub(super) const NODES: usize = 3;
pub(super) const SET: &str = "demo";
/// Quorate's TTL, and Sentinel's detection time.
const TTL_MS: u64 = 2_000;
const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Programs {
    pub(super) redis: PathBuf,
    pub(super) module: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Manager {
    Sentinel,
    /// Writes need a replica that lags at most a second, and switches are coordinated if possible.
    SafestSentinel,
    Quorate,
}

impl Manager {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Sentinel => "Sentinel",
            Self::SafestSentinel => "Sentinel, safest",
            Self::Quorate => "Quorate",
        }
    }
}

/// What Redis restarts from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Files {
    None,
    /// An append-only file that has each write before it is confirmed.
    Synced,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Redis,
    /// The Sentinel or the agent.
    Manager,
}

/// A port as its own host reaches it, and as others do.
#[derive(Clone, Copy, Debug)]
pub(super) struct Port {
    pub(super) direct: u16,
    pub(super) public: u16,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    pub(super) redis: Port,
    pub(super) sentinel: Port,
}

pub(super) struct Lab {
    pub(super) nodes: Vec<Node>,
    pub(super) network: Network,
    pub(super) manager: Manager,
    directory: PathBuf,
    redis: PathBuf,
    children: BTreeMap<(usize, Part), Process>,
    /// Reserved, so that nothing takes the port of a stopped Redis.
    _ports: Vec<quorate_kit::Port>,
    /// The servers, and the endpoints at which agents reach them.
    quorate: Option<(Cluster, String)>,
    client: Option<Client>,
}

impl Lab {
    pub(super) fn cluster(&self) -> Option<&Cluster> {
        self.quorate.as_ref().map(|it| &it.0)
    }

    pub(super) async fn start(
        programs: &Programs,
        directory: &Path,
        manager: Manager,
        files: Files,
    ) -> anyhow::Result<Self> {
        fs::create_dir_all(directory)?;
        let reserved = free_ports(2 * NODES)?;
        let ports = Vec::from_iter(reserved.iter().map(|port| port.number));
        let mut lab = Self {
            _ports: reserved,
            nodes: Vec::new(),
            network: Network::default(),
            manager,
            directory: directory.into(),
            redis: programs.redis.clone(),
            children: BTreeMap::new(),
            quorate: None,
            client: None,
        };
        for (at, ports) in ports.chunks(2).enumerate() {
            let mut expose = async |direct| {
                anyhow::Ok(Port {
                    direct,
                    public: lab.network.expose(Host::Node(at), direct).await?,
                })
            };
            let (redis, sentinel) = (expose(ports[0]).await?, expose(ports[1]).await?);
            lab.nodes.push(Node { redis, sentinel });
        }
        for at in 0..NODES {
            lab.write_files(at, &programs.module, files)?;
            lab.run(at, Part::Redis)?;
        }
        match manager {
            Manager::Quorate => lab.start_servers().await?,
            // Sentinel looks for replicas at its start, and then only every ten seconds.
            _ => drop(lab.until("replication", Self::primary_in_sync).await?),
        }
        (0..NODES).try_for_each(|at| lab.run(at, Part::Manager))?;
        lab.settle().await?;
        Ok(lab)
    }

    async fn start_servers(&mut self) -> anyhow::Result<()> {
        let (cluster, mut endpoints) = (Cluster::start(&self.directory)?, Vec::new());
        for endpoint in cluster.endpoints() {
            let port = endpoint.rsplit(':').next().unwrap_or_default().parse()?;
            endpoints.push(format!(
                "http://127.0.0.1:{}",
                self.network.expose(Host::Servers, port).await?
            ));
        }
        let client = Client::connect(cluster.endpoints(), ClientOptions::default()).await?;
        self.quorate = Some((cluster, endpoints.join(",")));
        let spec = crate::sets::new_spec(&NodeName::new(&node_of("n0", SET))?, NODES as u32, 1)?;
        client.create_shards(&GroupName::new(SET)?, 1, spec).await?;
        self.client = Some(client);
        Ok(())
    }

    pub(super) fn client(&self) -> &Client {
        self.client.as_ref().expect("it runs under Quorate")
    }

    /// The most memory that a node's Sentinel or agent has had.
    pub(super) fn manager_peak_kib(&self, at: usize) -> u64 {
        let pid = self.children[&(at, Part::Manager)].id();
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        let peak = info_field(&status, "VmHWM").and_then(|it| it.split_whitespace().next());
        peak.and_then(|it| it.parse().ok()).unwrap_or(0)
    }

    fn home(&self, at: usize) -> PathBuf {
        self.directory.join(format!("n{at}"))
    }

    fn write_files(&self, at: usize, module: &Path, files: Files) -> anyhow::Result<()> {
        let (Node { redis, sentinel }, first) = (self.nodes[at], self.nodes[0].redis.public);
        let mut server = format!(
            "bind 127.0.0.1\nport {}\nreplica-announce-port {}\nsave \"\"\nrepl-diskless-sync-delay 0\nrepl-backlog-size 64mb\n",
            redis.direct, redis.public
        );
        match self.manager {
            Manager::Quorate => server += &format!("loadmodule {module:?}\n"),
            _ if at > 0 => server += &format!("replicaof 127.0.0.1 {first}\n"),
            _ => {}
        }
        if files == Files::Synced {
            server += "appendonly yes\nappendfsync always\n";
        }
        if self.manager == Manager::SafestSentinel {
            server += "min-replicas-to-write 1\nmin-replicas-max-lag 1\n";
        }
        let Port { direct, public } = sentinel;
        let manager = match self.manager {
            Manager::Quorate => format!(
                "node = 'n{at}'\nstate_dir = '.'\n\
                 sentinel = {{ listen = '127.0.0.1:{direct}', announce = '127.0.0.1:{public}' }}\n\
                 databases.{SET} = {{ ttl = '{TTL_MS}ms', merge_rules = 'rules.toml', redis.durability = 'cache', redis.address = '127.0.0.1:{}' }}\n",
                redis.direct
            ),
            // The default of three minutes would keep a split vote from being repeated.
            _ => format!(
                "bind 127.0.0.1\nport {direct}\nsentinel announce-port {public}\nsentinel monitor {SET} 127.0.0.1 {first} 2\n\
                 sentinel down-after-milliseconds {SET} {TTL_MS}\nsentinel failover-timeout {SET} 5000\n"
            ),
        };
        fs::create_dir_all(self.home(at))?;
        fs::write(self.home(at).join("rules.toml"), super::shop::RULES)?;
        fs::write(self.home(at).join("redis.conf"), server)?;
        Ok(fs::write(self.home(at).join("manager.conf"), manager)?)
    }

    /// Starts a process unless it runs. Without an append-only file, Redis starts empty.
    pub(super) fn run(&mut self, at: usize, part: Part) -> anyhow::Result<()> {
        if self.children.contains_key(&(at, part)) {
            return Ok(());
        }
        let (home, mut command) = (self.home(at), process::dying_with_us());
        // Links stay as they are: Debian's server is one, to a program that goes by its name.
        let redis = match self.redis.exists() {
            true => std::path::absolute(&self.redis)?,
            false => self.redis.clone(),
        };
        match (part, &self.quorate) {
            (Part::Redis, _) => {
                // A full sync leaves this file.
                drop(fs::remove_file(home.join("dump.rdb")));
                command.args(["__exec", "--"]).arg(redis).arg("redis.conf")
            }
            (Part::Manager, None) => command
                .args(["__exec", "--"])
                .arg(redis)
                .args(["manager.conf", "--sentinel"]),
            (Part::Manager, Some((_, endpoints))) => command.args([
                "agent",
                "--config",
                "manager.conf",
                "--endpoints",
                endpoints,
            ]),
        };
        let log = File::options()
            .append(true)
            .create(true)
            .open(home.join(format!("{part:?}.log").to_lowercase()))?;
        command
            .current_dir(home)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let child =
            Process::spawn(&mut command).with_context(|| format!("start {part:?} of n{at}"))?;
        self.network.place(child.id(), Host::Node(at));
        self.children.insert((at, part), child);
        Ok(())
    }

    pub(super) fn signal(&self, at: usize, part: Part, signal: Signal) {
        if let Some(child) = self.children.get(&(at, part)) {
            // Fails if it has ended.
            drop(child.signal(signal));
        }
    }

    pub(super) fn kill(&mut self, at: usize, part: Part) {
        if let Some(child) = self.children.remove(&(at, part)) {
            self.network.forget(child.id());
        }
    }

    pub(super) fn isolate(&self, at: usize) {
        self.cut_from_replicas(at);
        self.network.cut(Host::Node(at), Host::Servers);
    }

    /// Also cuts it from the clients.
    pub(super) fn cut_from_replicas(&self, at: usize) {
        let others = (0..NODES).filter(|it| *it != at).map(Host::Node);
        for other in others.chain([Host::Outside]) {
            self.network.cut(Host::Node(at), other);
        }
    }

    /// Kills one of Quorate's servers, or a Sentinel.
    pub(super) fn kill_server(&mut self, at: usize) {
        match &mut self.quorate {
            Some((cluster, _)) => cluster.kill(ReplicaId(at as u64 + 1)),
            None => self.kill(at, Part::Manager),
        }
    }

    /// Kills every process.
    pub(super) fn cut_power(&mut self) {
        for at in 0..NODES {
            self.signal(at, Part::Redis, Signal::KILL);
            self.signal(at, Part::Manager, Signal::KILL);
        }
        for at in 0..NODES {
            self.kill(at, Part::Redis);
            self.kill(at, Part::Manager);
            self.kill_server(at);
        }
    }

    /// Ends all faults.
    pub(super) fn repair(&mut self) -> anyhow::Result<()> {
        self.network.heal();
        if let Some((cluster, _)) = &mut self.quorate {
            (1..=SERVERS).map(ReplicaId).try_for_each(|id| {
                if cluster.is_running(id) {
                    Ok(())
                } else {
                    cluster.start_one(id)
                }
            })?;
        }
        for (at, part) in (0..NODES).flat_map(|at| [(at, Part::Redis), (at, Part::Manager)]) {
            self.signal(at, part, Signal::CONT);
            self.run(at, part)?;
        }
        Ok(())
    }

    /// Orders a planned switch, as an operator of Sentinel would.
    pub(super) async fn switch(&self) -> anyhow::Result<()> {
        let (port, words) = (
            self.nodes[0].sentinel.direct,
            ["SENTINEL", "FAILOVER", SET, "COORDINATED"],
        );
        if self.manager != Manager::SafestSentinel || call(port, &words).await.is_err() {
            call(port, &words[..3]).await?;
        }
        Ok(())
    }

    /// Orders a switch, and returns once all servers follow another primary.
    pub(super) async fn switch_from(&mut self, old: usize) -> anyhow::Result<()> {
        self.until("a replica that may take over", async |lab: &Self| {
            lab.switch().await.ok()
        })
        .await?;
        self.until("another primary", async |lab: &Self| {
            lab.primary_in_sync()
                .await
                .filter(|it| *it != old)
                .map(drop)
        })
        .await
    }

    pub(super) async fn until<T>(
        &mut self,
        what: &str,
        look: impl AsyncFn(&Self) -> Option<T>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        while Instant::now() < deadline {
            if let Some(found) = look(self).await {
                return Ok(found);
            }
            for ((at, part), child) in &mut self.children {
                if let Some(status) = child.try_wait()? {
                    bail!("{part:?} of n{at} ended on its own ({status})");
                }
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        bail!("waited {SETTLE_TIMEOUT:?} for {what}")
    }

    /// The only primary, if all other running servers replicate its history.
    pub(super) async fn primary_in_sync(&self) -> Option<usize> {
        let (mut primaries, mut histories) = (Vec::new(), Vec::new());
        for at in (0..NODES).filter(|at| self.children.contains_key(&(*at, Part::Redis))) {
            let info = text_of(
                &call(self.nodes[at].redis.direct, &["INFO", "replication"])
                    .await
                    .ok()?,
            );
            histories.push(info_field(&info, "master_replid")?.to_owned());
            match info_field(&info, "master_link_status") {
                None => primaries.push(at),
                Some(link) => (link == "up").then_some(())?,
            }
        }
        histories.dedup();
        (primaries.len() == 1 && histories.len() == 1).then(|| primaries[0])
    }

    /// Waits until the set could survive the next fault, and returns its primary.
    pub(super) async fn settle(&mut self) -> anyhow::Result<usize> {
        self.until(
            "a primary, its replicas and a quorum",
            async |lab: &Self| {
                for port in lab.nodes.iter().map(|it| it.sentinel.direct) {
                    call(port, &["SENTINEL", "CKQUORUM", SET]).await.ok()?;
                    for list in ["REPLICAS", "SENTINELS"] {
                        let others = call(port, &["SENTINEL", list, SET]).await.ok()?;
                        matches!(others, Frame::Array(it) if it.len() == NODES - 1).then_some(())?;
                    }
                }
                lab.primary_in_sync().await
            },
        )
        .await
    }
}
