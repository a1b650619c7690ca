//! `quorate demo redis`: real Redis servers under Sentinel and under Quorate, judged from outside.

mod events;
mod lab;
mod network;
mod shop;
mod soak;
mod witness;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use clap::ValueEnum as _;
use futures_util::future::try_join_all;
use serde::Serialize;

use crate::exit::{Code, Failure};
use crate::output::{self, Table};
use crate::signals::StopSignals;
use events::Event;
use lab::{Files, Lab, Manager, Programs};
use witness::Findings;

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("merges").conflicts_with_all(["events", "faults", "switches", "json"]))]
pub(crate) struct RedisArgs {
    /// The events to run; all by default.
    #[arg(long, value_delimiter = ',', value_name = "EVENT")]
    events: Vec<Event>,
    /// Leave Sentinel out.
    #[arg(long)]
    without_sentinel: bool,
    /// Instead, run this many random faults of databases, agents, servers and links.
    #[arg(long, value_name = "N", conflicts_with_all = ["events", "switches"])]
    faults: Option<u32>,
    /// Instead, run this many planned switches.
    #[arg(long, value_name = "N", conflicts_with = "events")]
    switches: Option<u32>,
    /// Only show the shop that sells on both sides of a partition.
    #[arg(long, group = "merges")]
    shop: bool,
    /// Afterwards, keep the shop running until Ctrl-C.
    #[arg(long, conflicts_with_all = ["events", "faults", "switches", "json"])]
    keep: bool,
    /// Instead, run this many partitions of the shop, with faults during the merges.
    #[arg(long, value_name = "N", group = "merges")]
    partitions: Option<u32>,
    /// Instead, measure the merge of a tail with this many writes.
    #[arg(long, value_name = "N", group = "merges", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    tail: Option<u32>,
    /// Chooses the faults; random by default.
    #[arg(long, value_name = "N", requires = "faults")]
    seed: Option<u64>,
    /// Let instances restart empty in those faults, one at a time.
    #[arg(long, requires = "faults")]
    without_files: bool,
    /// The program of Redis or Valkey.
    #[arg(long, value_name = "FILE", default_value = "redis-server")]
    redis_server: PathBuf,
    /// Path of the fence module; by default the one that this program carries.
    #[arg(long, value_name = "FILE")]
    module: Option<PathBuf>,
    /// Print JSON at the end; progress goes to standard error.
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Run {
    event: String,
    manager: Manager,
    #[serde(flatten)]
    findings: Findings,
}

impl RedisArgs {
    fn programs(&self, directory: &Path) -> anyhow::Result<Programs> {
        let version = Command::new(&self.redis_server).arg("--version").output().map_err(|error| {
            Failure::usage(format!("run `{}`: {error}", self.redis_server.display()))
                .with_hint("install Redis 7 or later, as by `sudo apt install redis-server`, or name it or Valkey by --redis-server")
        })?;
        let version = String::from_utf8_lossy(&version.stdout);
        output::note(version.split(" sha=").next().unwrap_or_default());
        let module = match &self.module {
            Some(path) => {
                (path.canonicalize()).map_err(|error| Failure::unreadable(path, error))?
            }
            None => {
                let path = directory.join(quorate_fence::FILE_NAME);
                let mut fence = quorate_agent::process::dying_with_us();
                let written = fence.args(["redis", "fence"]).arg(&path).output()?;
                let said = String::from_utf8_lossy(&written.stderr);
                anyhow::ensure!(written.status.success(), "write the fence: {said}");
                path
            }
        };
        Ok(Programs {
            redis: self.redis_server.clone(),
            module,
        })
    }

    pub(crate) async fn run(&self) -> anyhow::Result<u8> {
        let directory = tempfile::Builder::new().prefix("quorate-demo-").tempdir();
        let directory = directory.context("make a temporary directory")?;
        let programs = self.programs(directory.path())?;
        let mut signals = StopSignals::listen()?;
        // A signal drops the labs, which kills all processes.
        let outcome = tokio::select! {
            outcome = self.play_all(&programs, directory.path()) => outcome,
            code = signals.next() => return Ok(code),
        };
        if let Ok(Some(lab)) = &outcome
            && let Some(cluster) = lab.cluster().filter(|_| self.keep)
        {
            cluster.keep_running(&mut signals).await;
        }
        outcome.map(|_| 0).map_err(|error| {
            let hint = format!("the processes' logs are in {}", directory.keep().display());
            Failure::new(Code::Failed, format!("{error:#}"))
                .with_hint(hint)
                .into()
        })
    }

    async fn play_all(&self, programs: &Programs, directory: &Path) -> anyhow::Result<Option<Lab>> {
        if !self.shop && self.partitions.or(self.tail).is_none() {
            self.report(&self.play(programs, directory).await?)?;
            if self.json || !self.events.is_empty() || self.faults.or(self.switches).is_some() {
                return Ok(None);
            }
            output::line("")?;
        }
        let mut lab = Lab::start(
            programs,
            &directory.join("shop"),
            Manager::Quorate,
            Files::None,
        )
        .await?;
        lab.cluster().inspect(|it| it.announce_console());
        let report = match (self.partitions, self.tail) {
            (Some(count), _) => shop::soak(&mut lab, count).await?,
            (_, Some(writes)) => shop::measure(&mut lab, writes).await?,
            _ => shop::show(&mut lab).await?,
        };
        output::lines(report.lines())?;
        Ok(Some(lab))
    }

    async fn play(&self, programs: &Programs, directory: &Path) -> anyhow::Result<Vec<Run>> {
        let only = |event, findings| {
            vec![Run {
                event,
                manager: Manager::Quorate,
                findings,
            }]
        };
        if let Some(count) = self.faults {
            let seed = self
                .seed
                .unwrap_or_else(|| quorate_client::boot_time().0 % 1_000_000);
            let files = match self.without_files {
                true => Files::None,
                false => Files::Synced,
            };
            let findings = soak::faults(programs, directory, (count, seed), files).await?;
            return Ok(only(format!("{count} faults of seed {seed}"), findings));
        }
        if let Some(count) = self.switches {
            return Ok(only(
                format!("{count} switches"),
                soak::switches(programs, directory, count).await?,
            ));
        }
        let events = if self.events.is_empty() {
            Event::value_variants()
        } else {
            &self.events
        };
        let managers = [Manager::Sentinel, Manager::SafestSentinel, Manager::Quorate];
        let managers = &managers[if self.without_sentinel { 2 } else { 0 }..];
        let mut runs = Vec::new();
        for (at, event) in events.iter().enumerate() {
            output::note(format!("{} ...", event.title()));
            let play = |&manager| async move {
                let directory = directory.join(format!("{at}-{manager:?}"));
                let findings = event.play(programs, &directory, manager).await;
                let findings =
                    findings.with_context(|| format!("{}, under {manager:?}", event.title()))?;
                anyhow::Ok(Run {
                    event: event.title().into(),
                    manager,
                    findings,
                })
            };
            runs.extend(try_join_all(managers.iter().map(play)).await?);
        }
        Ok(runs)
    }

    fn report(&self, runs: &[Run]) -> anyhow::Result<u8> {
        if self.json {
            output::json(&runs)?;
        } else {
            print(runs)?;
        }
        let is_wrong =
            |it: &&Run| it.findings.lost_confirmed > 0 || it.findings.two_primaries_s > 0.0;
        match runs
            .iter()
            .filter(|it| it.manager == Manager::Quorate)
            .find(is_wrong)
        {
            Some(run) => anyhow::bail!(
                "{}: Quorate lost a confirmed write, or had two primaries",
                run.event
            ),
            None => Ok(0),
        }
    }
}

fn print(runs: &[Run]) -> anyhow::Result<()> {
    let mut table = Table::new(&[
        "EVENT",
        "UNDER",
        "NO WRITES",
        "WRITES",
        "REFUSED",
        "LOST",
        "AFTER WAIT 1",
        "TWO PRIMARIES",
    ]);
    for (at, run) in runs.iter().enumerate() {
        let (it, is_repeated) = (&run.findings, at > 0 && runs[at - 1].event == run.event);
        table.row([
            if is_repeated {
                String::new()
            } else {
                run.event.clone()
            },
            run.manager.title().into(),
            format!("{:.2} s", it.gap_s),
            it.writes.to_string(),
            it.refused.to_string(),
            it.lost.to_string(),
            it.lost_confirmed.to_string(),
            format!("{:.1} s", it.two_primaries_s),
        ]);
    }
    output::table(&table)?;
    for it in runs.iter().filter_map(|it| it.findings.switches.as_ref()) {
        output::paragraph(format!(
            "without writes: median {:.3} s, p99 {:.3} s; {} full syncs",
            it.gap_median_s, it.gap_p99_s, it.full_syncs
        ))?;
    }
    Ok(())
}
