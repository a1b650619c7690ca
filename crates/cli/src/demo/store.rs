//! `quorate demo store`: a small sharded database goes through a node's death, a join, a rolling
//! restart, a migration, a compaction, a split and a merge, while writers check that nothing is lost.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use quorate_agent::process;
use quorate_client::api::{OperationStatus, ShardList};
use quorate_client::{Client, ClientOptions, GroupName, NodeName, OperationPlan, ShardOrder};
use quorate_store::client::Store;
use quorate_store::log::{At, Entry, Log};
use quorate_store::node::NodeOptions;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::cluster::Cluster;
use crate::commands::moves::human;
use crate::commands::op::plans;
use crate::context::{Context, node_name};
use crate::exit::{Code, Failure};
use crate::signals::StopSignals;

const SHARDS: u32 = 12;
const WRITERS: u64 = 4;
/// Keys of each writer.
const KEYS: u64 = 100;
/// How long a node may be away before others get its replicas.
const AWAY_MAX_MS: u64 = 2_000;
/// How long a step may take.
const STEP: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_millis(50);

/// One node of the store; started by the demo.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct StoreNodeArgs {
    name: String,
    zone: String,
    directory: PathBuf,
}

impl StoreNodeArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let options = NodeOptions {
            name: node_name(&self.name)?,
            zone: self.zone.clone(),
            directory: self.directory.clone(),
            endpoints: context.endpoints().to_vec(),
            ttl: Duration::from_secs(1),
        };
        quorate_store::node::run(options, Arc::new(Notify::new())).await?;
        Ok(0)
    }
}

/// What the writers share.
#[derive(Debug, Default)]
struct Written {
    is_over: AtomicBool,
    count: AtomicU64,
    /// The longest write since the last step, in microseconds.
    longest_us: AtomicU64,
}

struct Stage {
    directory: PathBuf,
    cluster: Cluster,
    client: Client,
    nodes: BTreeMap<&'static str, (&'static str, Child)>,
    written: Arc<Written>,
    begun: Instant,
}

impl Drop for Stage {
    fn drop(&mut self) {
        for (_, child) in self.nodes.values_mut() {
            // Fails if it has ended already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Stage {
    fn spawn(&self, name: &str, zone: &str) -> anyhow::Result<Child> {
        let log = self.directory.join(format!("{name}.log"));
        let log = std::fs::File::options()
            .append(true)
            .create(true)
            .open(log)?;
        let child = process::dying_with_us()
            .args(["__demo-store", name, zone])
            .arg(self.directory.join(name))
            .args(["--endpoints", &self.cluster.endpoints().join(",")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn();
        child.with_context(|| format!("start node {name}"))
    }

    fn join(&mut self, name: &'static str, zone: &'static str) -> anyhow::Result<()> {
        let child = self.spawn(name, zone)?;
        self.nodes.insert(name, (zone, child));
        Ok(())
    }

    /// Starts nodes again that ended in order, as a service manager does.
    fn revive(&mut self) -> anyhow::Result<()> {
        if let Some(ended) = self.cluster.ended() {
            bail!(ended);
        }
        let mut ended = Vec::new();
        for (name, (zone, child)) in &mut self.nodes {
            match child.try_wait()? {
                None => {}
                Some(status) if status.success() => ended.push((*name, *zone)),
                Some(status) => bail!("node {name} ended on its own ({status})"),
            }
        }
        for (name, zone) in ended {
            self.join(name, zone)?;
        }
        Ok(())
    }

    /// Waits until the shards are as they should be.
    async fn until(
        &mut self,
        what: &str,
        is_so: impl Fn(&ShardList) -> bool,
    ) -> anyhow::Result<ShardList> {
        let until = Instant::now() + STEP;
        let set = quorate_store::set();
        loop {
            self.revive()?;
            let list = self.client.list_shards(Some(&set)).await?;
            let is_settled = |set: &quorate_client::api::ShardSetView| set.moving + set.unled == 0;
            if list.sets.iter().all(is_settled) && is_so(&list) {
                return Ok(list);
            }
            if Instant::now() > until {
                let waiting = list.shards.iter().find_map(|it| it.waits_for.as_ref());
                let waiting = waiting.map_or("", String::as_str);
                bail!("{what}: not after {}; {waiting}", human(STEP));
            }
            sleep(LOOK).await;
        }
    }

    async fn run(&mut self, plan: OperationPlan) -> anyhow::Result<()> {
        let until = Instant::now() + STEP;
        let number = self.client.start_operation(plan).await?.number;
        loop {
            self.revive()?;
            let found = self.client.list_operations(Some(number)).await?.operations;
            let operation = found.first().context("the operation is gone")?;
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

    /// How many entries all logs have. The nodes go on writing them.
    fn lines(&self) -> anyhow::Result<usize> {
        let mut lines = 0;
        for name in self.nodes.keys() {
            for file in std::fs::read_dir(self.directory.join(name))? {
                let text = std::fs::read(file?.path())?;
                lines += text.iter().filter(|byte| **byte == b'\n').count();
            }
        }
        Ok(lines)
    }

    /// Reports a step, and the longest write during it.
    fn say(&mut self, what: &str) {
        let longest = self.written.longest_us.swap(0, Ordering::Relaxed);
        let count = self.written.count.swap(0, Ordering::Relaxed);
        let took = self.begun.elapsed();
        println!(
            "{what}: {}; {count} writes, the slowest in {}",
            human(took),
            human(Duration::from_micros(longest))
        );
        self.begun = Instant::now();
    }
}

/// Writes ever higher numbers to its own keys, and returns the last that was acknowledged of each.
async fn write(
    client: Client,
    writer: u64,
    written: Arc<Written>,
) -> anyhow::Result<BTreeMap<String, u64>> {
    let mut store = Store::new(client, STEP);
    let mut acknowledged = BTreeMap::new();
    for number in 1.. {
        if written.is_over.load(Ordering::Relaxed) {
            break;
        }
        let key = format!("{writer}/{}", number % KEYS);
        let begun = Instant::now();
        store.put(&key, &number.to_string()).await?;
        acknowledged.insert(key, number);
        let took = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
        written.longest_us.fetch_max(took, Ordering::Relaxed);
        written.count.fetch_add(1, Ordering::Relaxed);
    }
    Ok(acknowledged)
}

/// Entries of one shard at the same place that differ, or one token that two nodes wrote under.
fn two_leaders(logs: &[(GroupName, Vec<Entry>)]) -> Option<String> {
    let mut entries: BTreeMap<(&GroupName, At), &Entry> = BTreeMap::new();
    let mut writers: BTreeMap<(&GroupName, u64), &NodeName> = BTreeMap::new();
    for (shard, entry) in logs
        .iter()
        .flat_map(|(shard, log)| log.iter().map(move |it| (shard, it)))
    {
        let other = entries.insert((shard, entry.at), entry);
        let writer = writers.insert((shard, entry.at.token()), &entry.by);
        let is_same = other.is_none_or(|other| other == entry);
        if !is_same || writer.is_some_and(|writer| *writer != entry.by) {
            return Some(format!("two nodes wrote {:?} of {shard}", entry.at));
        }
    }
    None
}

/// Runs the demonstration. An error if a write was lost, or a step did not finish.
pub(super) async fn run() -> anyhow::Result<u8> {
    let directory = tempfile::Builder::new()
        .prefix("quorate-store-")
        .tempdir()
        .context("make a temporary directory")?;
    let mut signals = StopSignals::listen()?;
    // A signal drops the stage, which kills all processes.
    let played = tokio::select! {
        played = play(directory.path()) => played,
        code = signals.next() => return Ok(code),
    };
    if let Err(error) = played {
        let kept = directory.keep();
        let hint = format!("all logs are in {}", kept.display());
        return Err(Failure::new(Code::Failed, format!("{error:#}"))
            .with_hint(hint)
            .into());
    }
    Ok(0)
}

async fn play(directory: &Path) -> anyhow::Result<()> {
    let cluster = Cluster::start(directory)?;
    let client = Client::connect(cluster.endpoints(), ClientOptions::default()).await?;
    let mut stage = Stage {
        directory: directory.to_owned(),
        cluster,
        client: client.clone(),
        nodes: BTreeMap::new(),
        written: Arc::default(),
        begun: Instant::now(),
    };
    let set = quorate_store::set();
    let until = Instant::now() + STEP;
    // New servers agree on what they can do first.
    while let Err(error) = client
        .create_shards(&set, SHARDS, quorate_store::spec(AWAY_MAX_MS))
        .await
    {
        if Instant::now() > until {
            return Err(error.into());
        }
        sleep(LOOK).await;
    }
    for (name, zone) in [("n1", "a"), ("n2", "b"), ("n3", "c"), ("n4", "a")] {
        stage.join(name, zone)?;
    }
    stage
        .until("all shards are led", |list| list.hosts.len() == 4)
        .await?;
    stage.say("3 servers and 4 nodes lead 12 shards");

    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        writers.spawn(write(client.clone(), writer, Arc::clone(&stage.written)));
    }
    let played = play_steps(&mut stage).await;
    stage.written.is_over.store(true, Ordering::Relaxed);
    played?;
    let mut acknowledged = BTreeMap::new();
    while let Some(ended) = writers.join_next().await {
        acknowledged.append(&mut ended??);
    }
    let mut store = Store::new(client, STEP);
    for (key, number) in &acknowledged {
        let found = store.get(key).await?;
        let found = found.and_then(|value| value.parse::<u64>().ok());
        if found.is_none_or(|found| found < *number) {
            bail!("{key} was acknowledged as {number}, and is {found:?}");
        }
    }
    let logs = logs(&stage)?;
    if let Some(two) = two_leaders(&logs) {
        bail!(two);
    }
    let entries: usize = logs.iter().map(|(_, log)| log.len()).sum();
    println!(
        "no acknowledged write of {} keys is lost, and no two nodes led a shard at once \
         ({entries} entries in {} logs)",
        acknowledged.len(),
        logs.len()
    );
    Ok(())
}

async fn play_steps(stage: &mut Stage) -> anyhow::Result<()> {
    if let Some((_, mut child)) = stage.nodes.remove("n1") {
        child.kill().context("kill a node")?;
        child.wait().context("wait for a killed node")?;
    }
    let is_left = |list: &ShardList| list.hosts.iter().all(|host| host.node.as_str() != "n1");
    stage.until("others host the shards of n1", is_left).await?;
    stage.say("n1 is killed for good, and others host its shards");

    stage.join("n5", "b")?;
    let hosts = |list: &ShardList| {
        let mut hosts = list.hosts.iter();
        hosts.any(|host| host.node.as_str() == "n5" && host.replicas * 2 == SHARDS)
    };
    let list = stage.until("n5 hosts its share", hosts).await?;
    stage.say("n5 joins, and hosts half the shards of its zone");

    let client = stage.client.clone();
    let restart = plans::rolling(&client, &[], true, &["restart".to_owned()]).await?;
    stage.run(restart).await?;
    stage.say("all nodes are restarted, one after the other");

    let shards = format!("{}/", quorate_store::set());
    let names = ["expand", "backfill", "contract"].map(str::to_owned);
    let mut migrate = plans::migrate(&client, &shards, None, names.each_ref()).await?;
    migrate.limits.at_once = 4;
    stage.run(migrate).await?;
    stage.say("all values are stored in a new format");

    let before = stage.lines()?;
    let compact = plans::compact(&client, &shards, "compact").await?;
    stage.run(compact).await?;
    let after = stage.lines()?;
    stage.say(&format!(
        "all logs are compacted, each while another node leads, from {before} entries to {after}"
    ));

    let first = &list.shards[0].shard;
    let split = ShardOrder::Split {
        shard: first.clone(),
    };
    stage.client.steer_shards(split).await?;
    let count = |wanted: u32| move |list: &ShardList| list.sets[0].shards == wanted;
    stage.until("a shard is split", count(SHARDS + 1)).await?;
    let merge = ShardOrder::Merge {
        shard: first.clone(),
    };
    stage.client.steer_shards(merge).await?;
    stage.until("both are merged again", count(SHARDS)).await?;
    stage.say("a shard is split in two, and merged again");
    Ok(())
}

/// The logs of all nodes.
fn logs(stage: &Stage) -> anyhow::Result<Vec<(GroupName, Vec<Entry>)>> {
    let mut logs = Vec::new();
    for name in stage.nodes.keys() {
        for file in std::fs::read_dir(stage.directory.join(name))? {
            let path = file?.path();
            let shard = GroupName::new(&path.file_stem().unwrap_or_default().to_string_lossy())?;
            logs.push((shard, Log::open(&path)?.entries().to_vec()));
        }
    }
    Ok(logs)
}

#[cfg(test)]
mod tests {
    use quorate_store::log::Change;

    use super::*;

    #[test]
    fn two_writers_under_one_token_are_found() {
        let entry = |by: &str, token| Entry {
            at: At(At::begin(token).0 + 1),
            by: NodeName::new(by).unwrap(),
            change: Change::Begin,
        };
        let shard = GroupName::new("0001").unwrap();
        let log = |entry| (shard.clone(), vec![entry]);
        let same = [
            log(entry("n1", 7)),
            log(entry("n1", 7)),
            log(entry("n2", 8)),
        ];
        assert_eq!(two_leaders(&same), None);
        assert!(two_leaders(&[log(entry("n1", 7)), log(entry("n2", 7))]).is_some());
    }
}
