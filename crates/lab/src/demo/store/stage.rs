//! The processes of `demo store`, and what can be done to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use quorate_agent::process;
use quorate_client::api::{OperationStatus, ShardList};
use quorate_client::{Client, ClientOptions, OperationPlan};
use quorate_kit::Process;
use quorate_kit::relay::{Cut, Link};
use rustix::process::Signal;
use tokio::time::sleep;

use crate::demo::cluster::Cluster;
use crate::moves::human;

/// How long a step may take.
pub(super) const STEP: Duration = Duration::from_secs(90);
pub(super) const LOOK: Duration = Duration::from_millis(50);

pub(super) struct StoreNode {
    pub(super) zone: &'static str,
    child: Option<Process>,
    /// Its way to the servers. Clients and other nodes still reach a node that is cut off, so only
    /// its lease stops it.
    pub(super) link: Link,
}

/// Three servers and the store's nodes. Dropping it kills them.
pub(super) struct Stage {
    pub(super) directory: PathBuf,
    pub(super) nodes: BTreeMap<String, StoreNode>,
    pub(super) cluster: Cluster,
    pub(super) client: Client,
    /// Runs the nodes instead of the built-in store.
    pub(super) program: Option<PathBuf>,
}

impl Stage {
    /// Starts the servers, and creates the store's shards.
    pub(super) async fn start(
        directory: &Path,
        shards: u32,
        away_max: Duration,
    ) -> anyhow::Result<Self> {
        let cluster = Cluster::start(directory)?;
        cluster.announce_console();
        let client = Client::connect(cluster.endpoints(), ClientOptions::default()).await?;
        let spec = quorate_store::spec(u64::try_from(away_max.as_millis())?);
        let until = Instant::now() + STEP;
        // New servers elect their leader first.
        while let Err(error) = client
            .create_shards(&quorate_store::set(), shards, spec.clone())
            .await
        {
            if Instant::now() > until {
                return Err(error.into());
            }
            sleep(LOOK).await;
        }
        Ok(Self {
            directory: directory.to_owned(),
            cluster,
            client,
            nodes: BTreeMap::new(),
            program: None,
        })
    }

    fn node(&mut self, name: &str) -> anyhow::Result<&mut StoreNode> {
        self.nodes
            .get_mut(name)
            .with_context(|| format!("there is no node {name}"))
    }

    pub(super) fn spawn(&self, name: &str) -> anyhow::Result<Process> {
        let (node, mut command) = (&self.nodes[name], process::dying_with_us());
        command
            .args(["__demo-store", name, node.zone])
            .arg(self.directory.join(name))
            .args(["--endpoints", &node.link.endpoints.join(",")]);
        if let Some(program) = &self.program {
            command.arg("--program").arg(program);
        }
        let log = self.directory.join(format!("{name}.log"));
        Process::spawn_logged(&mut command, &log).with_context(|| format!("start node {name}"))
    }

    pub(super) async fn join(&mut self, name: &str, zone: &'static str) -> anyhow::Result<()> {
        let link = Link::to(&self.cluster.endpoints(), Cut::Silent).await?;
        let child = None;
        self.nodes
            .insert(name.to_owned(), StoreNode { zone, link, child });
        self.restart(name)
    }

    /// Starts a node that was killed.
    pub(super) fn restart(&mut self, name: &str) -> anyhow::Result<()> {
        self.node(name)?.child = Some(self.spawn(name)?);
        Ok(())
    }

    /// Kills a node as `kill -9` does.
    pub(super) fn kill(&mut self, name: &str) -> anyhow::Result<()> {
        self.node(name)?.child = None;
        Ok(())
    }

    pub(super) fn signal(&mut self, name: &str, signal: Signal) -> anyhow::Result<()> {
        let child = self
            .node(name)?
            .child
            .as_ref()
            .context("the node is down")?;
        child
            .signal(signal)
            .with_context(|| format!("signal node {name}"))
    }

    /// Starts nodes again that ended in order, as a service manager does.
    fn revive(&mut self) -> anyhow::Result<()> {
        if let Some(ended) = self.cluster.ended() {
            bail!(ended);
        }
        let mut ended = Vec::new();
        for (name, node) in &mut self.nodes {
            match node
                .child
                .as_mut()
                .map(|child| child.try_wait())
                .transpose()?
                .flatten()
            {
                None => {}
                Some(status) if status.success() => ended.push(name.clone()),
                Some(status) => bail!("node {name} ended on its own ({status})"),
            }
        }
        ended.iter().try_for_each(|name| self.restart(name))
    }

    /// Waits until the shards are as they should be.
    pub(super) async fn until(
        &mut self,
        what: &str,
        is_so: impl Fn(&ShardList) -> bool,
    ) -> anyhow::Result<ShardList> {
        let until = Instant::now() + STEP;
        loop {
            self.revive()?;
            let list = self.client.list_shards(Some(&quorate_store::set())).await;
            match list {
                Ok(list) if is_so(&list) => return Ok(list),
                _ if Instant::now() < until => sleep(LOOK).await,
                list => {
                    let mut shards = list?.shards.into_iter();
                    let waiting =
                        shards.find_map(|it| Some(format!("{}: {}", it.shard, it.waits_for?)));
                    bail!(
                        "{what}: not after {}; {}",
                        human(STEP),
                        waiting.unwrap_or_default()
                    );
                }
            }
        }
    }

    /// Waits until all shards are led and have all their replicas, and `is_so` holds.
    pub(super) async fn settle(
        &mut self,
        what: &str,
        is_so: impl Fn(&ShardList) -> bool,
    ) -> anyhow::Result<ShardList> {
        self.until(what, |list| {
            list.sets.iter().all(|set| set.moving + set.unled == 0)
                && list.shards.iter().all(|shard| shard.waits_for.is_none())
                && is_so(list)
        })
        .await
    }

    /// Waits until other nodes lead all shards.
    pub(super) async fn until_replaced(&mut self, name: &str) -> anyhow::Result<()> {
        let is_replaced = |list: &ShardList| {
            let mut hosts = list.hosts.iter();
            hosts.all(|it| it.node.as_str() != name || it.is_away)
                && list.sets.iter().all(|set| set.unled == 0)
        };
        let what = format!("others lead the shards of {name}");
        self.until(&what, is_replaced).await.map(drop)
    }

    pub(super) async fn run(&mut self, plan: OperationPlan) -> anyhow::Result<()> {
        let until = Instant::now() + STEP;
        let number = self.client.start_operation(plan).await?.number;
        loop {
            self.revive()?;
            let found = self
                .client
                .describe_operations(Some(number))
                .await?
                .operations;
            let operation = &found.first().context("the operation is gone")?.view;
            match &operation.paused {
                _ if operation.status == OperationStatus::Done => return Ok(()),
                Some(why) => bail!("{} paused: {why}", operation.title),
                None if Instant::now() > until => {
                    bail!("{}: not after {}", operation.title, human(STEP))
                }
                None => sleep(LOOK).await,
            }
        }
    }

    /// The logs on the disks of all nodes.
    pub(super) fn logs(&self) -> anyhow::Result<Vec<PathBuf>> {
        let mut logs = Vec::new();
        for name in self.nodes.keys() {
            for file in std::fs::read_dir(self.directory.join(name))? {
                logs.push(file?.path());
            }
        }
        logs.retain(|path| path.extension().is_some_and(|it| it == "log"));
        Ok(logs)
    }
}
