//! `quorate demo store`: a small sharded database goes through faults and routine work, while
//! writers check that nothing is lost.

mod check;
mod shop;
mod soak;
mod stage;

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_client::api::ShardList;
use quorate_client::{NodeName, ShardOrder};
use quorate_store::node::NodeOptions;
use rustix::process::Signal;
use tokio::sync::Notify;

use self::check::Writers;
use self::stage::Stage;
use crate::Context;
use crate::exit::{Code, Failure};
use crate::output;
use crate::plans;
use crate::signals::StopSignals;
use quorate_times::parse_duration;

const SHARDS: u32 = 12;
const TTL: Duration = Duration::from_secs(1);
/// How long a node may be away before others get its replicas.
const AWAY_MAX: Duration = Duration::from_secs(3);

/// One node of the store; started by the demo.
#[derive(Clone, Debug, clap::Args)]
pub struct StoreNodeArgs {
    name: String,
    zone: String,
    directory: PathBuf,
    /// Becomes this program instead, which then dies with the demo too.
    #[arg(long)]
    program: Option<PathBuf>,
}

impl StoreNodeArgs {
    pub async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let journal = self.directory.with_extension("journal");
        if let Some(program) = &self.program {
            let error = std::process::Command::new(program)
                .args([&self.name, &self.zone])
                .arg(&self.directory)
                .env("QUORATE_ENDPOINTS", context.endpoints.join(","))
                .env("STORE_TTL_MS", TTL.as_millis().to_string())
                .env("STORE_JOURNAL", journal)
                .exec();
            return Err(error).with_context(|| format!("run `{}`", program.display()));
        }
        let options = NodeOptions {
            name: NodeName::new(&self.name)?,
            zone: self.zone.clone(),
            directory: self.directory.clone(),
            endpoints: context.endpoints.clone(),
            ttl: TTL,
            journal: Some(journal),
            rules: Some(self.directory.with_file_name(shop::RULES_FILE)).filter(|it| it.exists()),
        };
        let (stop, mut signals) = (Arc::new(Notify::new()), StopSignals::listen()?);
        let stopped = Arc::clone(&stop);
        tokio::spawn(async move {
            signals.next().await;
            stopped.notify_one();
        });
        quorate_store::node::run(options, stop).await?;
        Ok(0)
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct StoreArgs {
    /// Instead of the usual steps, give random orders and inject faults for this long, such as
    /// `20m`.
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    soak: Option<Duration>,
    /// Soak another store's nodes, such as `sdk/go/examples/store`. They are started as `PROGRAM
    /// NAME ZONE DIRECTORY`.
    #[arg(long, value_name = "PROGRAM", requires = "soak", value_parser = program)]
    node_program: Option<PathBuf>,
    /// Instead, sell on both sides of a partition in the asynchronous mode, and merge the writes.
    #[arg(long, conflicts_with = "soak")]
    shop: bool,
    /// Afterwards, keep everything running until Ctrl-C.
    #[arg(long)]
    keep: bool,
}

fn program(path: &str) -> Result<PathBuf, String> {
    std::fs::canonicalize(path).map_err(|error| error.to_string())
}

impl StoreArgs {
    /// An error if a write was lost, or a step did not finish.
    pub(super) async fn run(&self) -> anyhow::Result<u8> {
        let directory = tempfile::Builder::new()
            .prefix("quorate-store-")
            .tempdir()
            .context("make a temporary directory")?;
        let mut signals = StopSignals::listen()?;
        // A signal drops the stage, which kills all processes.
        let played = tokio::select! {
            played = self.play(directory.path()) => played,
            code = signals.next() => return Ok(code),
        };
        if let Ok(stage) = &played
            && self.keep
        {
            stage.cluster.keep_running(&mut signals).await;
        }
        if let Err(error) = played.map(drop) {
            let kept = directory.keep();
            let hint = format!("all logs are in {}", kept.display());
            return Err(Failure::new(Code::Failed, format!("{error:#}"))
                .with_hint(hint)
                .into());
        }
        Ok(0)
    }

    async fn play(&self, directory: &Path) -> anyhow::Result<Stage> {
        if self.shop {
            return shop::play(directory).await;
        }
        let mut stage = Stage::start(directory, SHARDS, AWAY_MAX).await?;
        stage.program = self.node_program.clone();
        for (name, zone) in [("n1", "a"), ("n2", "b"), ("n3", "c"), ("n4", "a")] {
            stage.join(name, zone).await?;
        }
        let is_spread =
            |list: &ShardList| list.hosts.iter().filter(|it| it.replicas > 0).count() == 4;
        stage.settle("all shards are led", is_spread).await?;
        output::progress(format!("3 servers and 4 nodes lead {SHARDS} shards"));
        let mut writers = Writers::start(&stage.client).await?;
        match self.soak {
            Some(lasts) => soak::play(&mut stage, &mut writers, lasts).await?,
            None => {
                play_faults(&mut stage, &mut writers).await?;
                play_routine(&mut stage, &mut writers).await?;
            }
        }
        let writes = writers.check().await?;
        let list = stage
            .settle("all shards have their replicas", |_| true)
            .await?;
        let (shards, logs) = (list.shards.len(), stage.logs()?.len());
        anyhow::ensure!(
            logs >= 3 * shards,
            "{shards} shards have only {logs} logs on disk"
        );
        // The nodes' journals are complete only while they do not run.
        let nodes = Vec::from_iter(stage.nodes.keys().cloned());
        nodes.iter().try_for_each(|it| stage.kill(it))?;
        let tenures = check::check_leaders(directory)?;
        output::progress(format!(
            "no acknowledged write of {writes} is lost, and no two nodes led a shard at once \
             ({tenures} tenures); {shards} shards have {logs} logs"
        ));
        nodes
            .iter()
            .filter(|_| self.keep)
            .try_for_each(|it| stage.restart(it))?;
        Ok(stage)
    }
}

async fn play_faults(stage: &mut Stage, writers: &mut Writers) -> anyhow::Result<()> {
    stage.signal("n2", Signal::STOP)?;
    stage.until_replaced("n2").await?;
    stage.signal("n2", Signal::CONT)?;
    stage.settle("n2 is back", |_| true).await?;
    writers.say("n2 is frozen beyond its TTL, and wakes up");

    stage.nodes["n3"].link.cut(true);
    stage.until_replaced("n3").await?;
    stage.nodes["n3"].link.cut(false);
    stage.settle("n3 is back", |_| true).await?;
    writers.say("n3 is cut off from the servers, and returns");

    stage.kill("n1")?;
    stage.nodes.remove("n1");
    let is_left = |list: &ShardList| list.hosts.iter().all(|host| host.node.as_str() != "n1");
    stage
        .settle("others host the shards of n1", is_left)
        .await?;
    // Operations would wait for it.
    let gone = NodeName::new("n1")?;
    stage.client.forget_agent(&gone).await?;
    writers.say("n1 is killed for good, and others host its shards");

    stage.join("n5", "b").await?;
    let hosts = |list: &ShardList| {
        let mut hosts = list.hosts.iter();
        hosts.any(|host| host.node.as_str() == "n5" && host.replicas * 2 == SHARDS)
    };
    stage.settle("n5 hosts its share", hosts).await?;
    writers.say("n5 joins, and hosts half the shards of its zone");
    Ok(())
}

async fn play_routine(stage: &mut Stage, writers: &mut Writers) -> anyhow::Result<()> {
    let client = stage.client.clone();
    let restart =
        plans::rolling(&client, &plans::Rolling::default(), &["restart".to_owned()]).await?;
    stage.run(restart).await?;
    stage.settle("all nodes are back", |_| true).await?;
    writers.say("all nodes are restarted, one after the other");

    let shards = format!("{}/", quorate_store::set());
    let names = ["expand", "backfill", "contract"].map(str::to_owned);
    let mut migrate = plans::migrate(&client, &shards, None, names.each_ref()).await?;
    migrate.limits.at_once = 4;
    stage.run(migrate).await?;
    writers.say("all values are stored in a new format");

    let before = entries(stage)?;
    stage
        .run(plans::compact(&client, &shards, "compact").await?)
        .await?;
    let after = entries(stage)?;
    writers.say(&format!(
        "all logs are compacted, each while another node leads, from {before} entries to {after}"
    ));

    let list = stage.settle("nothing moves", |_| true).await?;
    let shard = list.shards[0].shard.clone();
    let count = |wanted: u32| move |list: &ShardList| list.sets[0].shards == wanted;
    let split = ShardOrder::Split {
        shard: shard.clone(),
    };
    client.steer_shards(split).await?;
    stage.settle("a shard is split", count(SHARDS + 1)).await?;
    client.steer_shards(ShardOrder::Merge { shard }).await?;
    stage.settle("both are merged again", count(SHARDS)).await?;
    writers.say("a shard is split in two, and merged again");
    Ok(())
}

/// How many entries all logs have. The nodes go on writing and deleting them.
fn entries(stage: &Stage) -> anyhow::Result<usize> {
    let logs = stage.logs()?.into_iter();
    let texts = logs.filter_map(|path| std::fs::read_to_string(path).ok());
    Ok(texts.map(|text| text.lines().count()).sum())
}
