//! `quorate demo`: elections, failovers and handovers of real processes, checked for two leaders at
//! once.

pub(crate) mod cluster;
mod fleet;
pub(crate) mod node;
mod record;
mod redis;
mod report;
mod resource;
mod stage;
mod steps;
pub(crate) mod store;

use anyhow::Context as _;

use crate::exit::{Code, Failure};
use crate::signals::StopSignals;
use report::Reporter;
use stage::Stage;

#[derive(Clone, Debug, clap::Subcommand)]
enum Other {
    /// Run a small sharded database through a freeze, a partition, a node's death, a join, a
    /// rolling restart, a migration, a split and a merge, and check that no acknowledged write is
    /// lost.
    Store(store::StoreArgs),
    /// Run the same writer against Redis under Sentinel and under Quorate, through the same faults.
    Redis(redis::RedisArgs),
}

#[derive(Clone, Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct DemoArgs {
    #[command(subcommand)]
    other: Option<Other>,
    /// Number of groups.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    groups: u32,
    /// Number of nodes, at least three: one is killed, one drained, one paused.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(3..=100))]
    nodes: u32,
    /// Session TTL of the nodes in milliseconds.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(100..=60_000))]
    ttl_ms: u64,
    /// Afterwards, keep everything running until Ctrl-C, and print the endpoints.
    #[arg(long)]
    keep: bool,
    /// Print one JSON object at the end; progress goes to standard error.
    #[arg(long)]
    json: bool,
}

impl DemoArgs {
    pub async fn run(&self) -> anyhow::Result<u8> {
        match &self.other {
            Some(Other::Store(store)) => return store.run().await,
            Some(Other::Redis(redis)) => return redis.run().await,
            None => {}
        }
        let directory = tempfile::Builder::new()
            .prefix("quorate-demo-")
            .tempdir()
            .context("make a temporary directory")?;
        let mut reporter = Reporter::new(self.json);
        let mut signals = StopSignals::listen()?;
        // A signal drops the stage, which kills all processes.
        let outcome = tokio::select! {
            outcome = self.play(directory.path(), &mut reporter) => outcome,
            code = signals.next() => return Ok(code),
        };
        match outcome {
            Ok(stage) => {
                if self.keep {
                    let endpoints = stage.endpoints().join(",");
                    reporter.say("the servers and nodes keep running until Ctrl-C:");
                    reporter.say(&format!("export QUORATE_ENDPOINTS={endpoints}"));
                    stage.cluster.announce_console();
                    signals.next().await;
                }
                Ok(0)
            }
            Err(error) => {
                // Keep the files for analysis.
                let kept = directory.keep();
                let hint = format!("the processes' logs and records are in {}", kept.display());
                Err(Failure::new(Code::Failed, format!("{error:#}"))
                    .with_hint(hint)
                    .into())
            }
        }
    }

    /// Runs and checks the demo; returns the running stage if all is well.
    async fn play(
        &self,
        directory: &std::path::Path,
        reporter: &mut Reporter,
    ) -> anyhow::Result<Stage> {
        let mut stage = Stage::new(directory, self.groups, self.nodes, self.ttl_ms).await?;
        stage.cluster.announce_console();
        let played = steps::play(&mut stage, reporter).await;
        let findings = match (stage.findings().await, &played) {
            (Ok(findings), _) => findings,
            // Report the first error.
            (Err(_), Err(_)) => record::Findings::default(),
            (Err(error), Ok(())) => return Err(error),
        };
        let fenced = stage.stale_writes_fenced();
        let summary = reporter.summary(self.groups, findings, fenced, played.as_ref().err());
        reporter.print(&summary)?;
        played?;
        if !summary.ok {
            return Err(Failure::new(Code::Failed, "a guarantee was violated").into());
        }
        Ok(stage)
    }
}

/// Checks records of nodes, as the demo does at the end.
#[derive(Clone, Debug, clap::Args)]
pub struct DemoCheckArgs {
    #[arg(required = true)]
    records: Vec<std::path::PathBuf>,
}

impl DemoCheckArgs {
    pub fn run(&self) -> anyhow::Result<u8> {
        let mut beliefs = Vec::new();
        for path in &self.records {
            let text = std::fs::read_to_string(path)
                .with_context(|| format!("read `{}`", path.display()))?;
            beliefs.extend(
                record::read(&path.display().to_string(), &text).map_err(anyhow::Error::msg)?,
            );
        }
        let findings = record::check(beliefs);
        crate::output::json_line(&findings)?;
        Ok(u8::from(findings.overlaps + findings.order_violations > 0))
    }
}
