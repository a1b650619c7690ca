//! `quorate bench compare`: runs the same load on two clusters in turn, on the same machine.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use serde::Serialize;
use tempfile::TempDir;

use super::case::{Case, Work};
use super::light::Connection;
use super::load::put_request;
use super::outcome::Outcome;
use super::servers::{Program, Servers};
use super::{LoadArgs, failover, measure, zookeeper};
use crate::Context;
use crate::exit::Failure;
use crate::output::{self, Format, Table};
use quorate_times::parse_duration;

/// Maximum time until all servers of a new cluster answer writes.
const READY: Duration = Duration::from_secs(30);

/// Start three servers of Quorate and of etcd or ZooKeeper in turn, and compare them.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct CompareArgs {
    #[command(flatten)]
    load: LoadArgs,
    /// The etcd to compare with: a path, or a name in PATH. `zookeeper` compares with ZooKeeper,
    /// which needs `java`.
    #[arg(long, value_name = "PROGRAM", default_value = "etcd")]
    with: PathBuf,
    /// Number of runs; the table shows medians.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
    /// Directory for the servers' data; by default the system's directory for temporary files.
    #[arg(long, value_name = "DIR")]
    directory: Option<PathBuf>,
    /// ZooKeeper's jars, as Java's class path; by default `mvn` fetches those of 3.9.7.
    #[arg(long, value_name = "JARS")]
    class_path: Option<String>,
    /// How long ZooKeeper gets load after each start, before it is measured.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_duration)]
    warm_up: Duration,
}

/// One case, measured with both.
#[derive(Debug, Serialize)]
struct Compared {
    quorate: Outcome,
    /// `None` if it needs groups.
    with: Option<Outcome>,
}

impl CompareArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let is_zookeeper = self.with.as_os_str() == "zookeeper";
        let cases = match is_zookeeper && self.load.cases.is_empty() {
            true => zookeeper::CASES.to_vec(),
            false => self.load.cases(),
        };
        let class_path = is_zookeeper.then(|| self.class_path(&cases)).transpose()?;
        let programs = [Program::Other(self.with.clone()), Program::Quorate];
        let mut found = [const { Vec::new() }; 2];
        for run in 1..=self.runs {
            for (program, found) in programs.iter().zip(&mut found) {
                output::note(format!("run {run} of {}: {program}", self.runs));
                let outcomes = match &class_path {
                    Some(class_path) => self.measure_znodes(program, class_path, &cases),
                    None => self.measure(program, &cases).await,
                };
                found.push(outcomes.with_context(|| format!("measure {program}"))?);
            }
        }
        let [with, quorate] = found.map(|runs| medians(&runs));
        let compared: Vec<Compared> = quorate
            .into_iter()
            .zip(with)
            .filter_map(|(quorate, with)| {
                let quorate = quorate?;
                Some(Compared { quorate, with })
            })
            .collect();
        let rate = if is_zookeeper {
            "ZOOKEEPER /S"
        } else {
            "ETCD /S"
        };
        output::show(context.format, &compared, || table(rate, &compared))?;
        if context.format == Format::Table {
            for Compared { quorate, with } in &compared {
                quorate.print_notes();
                if let Some(strain) = with.as_ref().and_then(|it| it.strain) {
                    output::note(format!("{} on etcd: {strain}", quorate.case));
                }
            }
        }
        Ok(0)
    }

    /// ZooKeeper's class path, if it can be measured in these cases.
    fn class_path(&self, cases: &[Case]) -> anyhow::Result<String> {
        zookeeper::check(cases, self.load.settings())?;
        if let Some(class_path) = &self.class_path {
            return Ok(class_path.clone());
        }
        let fetched = quorate_kit::fetch_zookeeper(temporary(self.directory.as_deref())?.path());
        fetched.context("fetch ZooKeeper: install Maven, or name its jars with --class-path")
    }

    /// Like [`Self::measure`], in ZooKeeper's protocol.
    fn measure_znodes(
        &self,
        program: &Program,
        class_path: &str,
        cases: &[Case],
    ) -> anyhow::Result<Vec<Option<Outcome>>> {
        let program = match program {
            Program::Quorate => zookeeper::Program::Quorate,
            Program::Other(_) => zookeeper::Program::ZooKeeper {
                class_path,
                warm_up: self.warm_up,
            },
        };
        let parent = self.directory.as_deref();
        zookeeper::measure(program, parent, cases, self.load.settings())
    }

    /// Starts a cluster, and measures all cases on it.
    async fn measure(
        &self,
        program: &Program,
        cases: &[Case],
    ) -> anyhow::Result<Vec<Option<Outcome>>> {
        let directory = temporary(self.directory.as_deref())?;
        let mut servers = Servers::start(program, directory.path())?;
        let endpoints = servers.endpoints();
        ready(&endpoints, directory.path()).await?;
        let mut outcomes = Vec::new();
        for case in cases {
            let settings = self.load.settings();
            outcomes.push(match (case.work, program) {
                (work, Program::Other(_)) if work.needs_groups() => None,
                (Work::Failover, _) => {
                    let directory = directory.path();
                    Some(failover::measure(&mut servers, directory, *case, settings).await?)
                }
                _ => Some(measure(&endpoints, *case, settings).await?),
            });
        }
        Ok(outcomes)
    }
}

/// A directory for the data of one cluster.
pub(super) fn temporary(parent: Option<&Path>) -> anyhow::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix("quorate-bench-");
    match parent {
        Some(parent) => builder.tempdir_in(parent).map_err(|error| {
            let what = format!("--directory {}: {error}", parent.display());
            Failure::usage(what).into()
        }),
        None => builder.tempdir().context("make a folder for the data"),
    }
}

/// Waits until every server answers writes.
pub(super) async fn ready(endpoints: &[String], directory: &Path) -> anyhow::Result<()> {
    let begin = Instant::now();
    for endpoint in endpoints {
        while let Err(error) = write(endpoint).await {
            if begin.elapsed() > READY {
                let said = std::fs::read_to_string(directory.join("s1.log")).unwrap_or_default();
                let said: Vec<&str> = said.lines().rev().take(5).collect();
                let said = said.join("\n");
                return Err(error.context(format!("wait for {endpoint}, whose log ends: {said}")));
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

async fn write(endpoint: &str) -> anyhow::Result<()> {
    let put = Connection::open(endpoint)
        .await?
        .method("etcdserverpb.KV/Put");
    let request = put_request(0, Vec::new());
    put.call::<quorate_wire::etcd::etcdserverpb::PutResponse>(&request)
        .await?;
    Ok(())
}

/// The median of each figure, case by case.
fn medians(runs: &[Vec<Option<Outcome>>]) -> Vec<Option<Outcome>> {
    let cases = runs[0].len();
    let of_case = |at: usize| {
        let runs: Option<Vec<&Outcome>> = runs.iter().map(|run| run[at].as_ref()).collect();
        runs.map(|runs| Outcome::median(&runs))
    };
    (0..cases).map(of_case).collect()
}

/// `rate` is the heading of the other program's operations per second.
fn table(rate: &'static str, compared: &[Compared]) -> Table {
    let mut table = Table::new(&[
        "CASE",
        rate,
        "QUORATE /S",
        "RATIO",
        "P50 MS",
        "RATIO",
        "P99 MS",
        "RATIO",
        "CPU US",
        "RATIO",
        "MEMORY MB",
        "RATIO",
        "FAILED",
    ]);
    for Compared { quorate, with } in compared {
        let ratio = |figure: fn(&Outcome) -> f64| match with {
            Some(with) if figure(with) > 0.0 => format!("{:.2}", figure(quorate) / figure(with)),
            _ => "-".to_owned(),
        };
        table.row([
            quorate.case.to_string(),
            with.as_ref()
                .map_or_else(|| "-".to_owned(), |with| format!("{:.0}", with.per_second)),
            format!("{:.0}", quorate.per_second),
            ratio(|outcome| outcome.per_second),
            format!("{:.2}", quorate.p50_ms),
            ratio(|outcome| outcome.p50_ms),
            format!("{:.2}", quorate.p99_ms),
            ratio(|outcome| outcome.p99_ms),
            format!("{:.0}", quorate.server_cpu_us),
            ratio(|outcome| outcome.server_cpu_us),
            (quorate.memory_bytes >> 20).to_string(),
            ratio(|outcome| outcome.memory_bytes as f64),
            quorate.refused.to_string(),
        ]);
    }
    table
}
