//! `quorate bench growth`: how much writes slow down as a cluster grows.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_types::ReplicaId;
use serde::Serialize;

use super::case::{Case, Operation, Work};
use super::chart;
use super::compare::{ready, temporary};
use super::fanout;
use super::groups::{Nodes, idle_nodes};
use super::load::{self, Settings, connect};
use super::outcome::Outcome;
use crate::Context;
use crate::aside::Kind;
use crate::demo::cluster::{Cluster, SERVERS};
use crate::output::{self, Table};
use quorate_times::parse_duration;

/// Show how latency, processor time, memory and the time of a restart grow with groups, sessions,
/// nodes, watchers and voters.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct GrowthArgs {
    /// What to grow; by default all of them, one after the other.
    #[arg(value_name = "WHAT", value_enum)]
    dimensions: Vec<Dimension>,
    /// The picture to write.
    #[arg(long, value_name = "FILE", default_value = "growth.svg")]
    picture: PathBuf,
    /// How long to write at each size.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    time: Duration,
    /// How long to leave the servers alone at each size before the writes. After 30s, they have
    /// freed what growing left in their memory.
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    rest: Option<Duration>,
    /// Divides all sizes but that of voters, for a quick look.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    divide: u32,
    /// Directory for the servers' data; by default the system's directory for temporary files.
    #[arg(long, value_name = "DIR")]
    directory: Option<PathBuf>,
}

/// What a cluster has more and more of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(super) enum Dimension {
    /// Groups, with three contenders each.
    Groups,
    /// Sessions; each is a lease of etcd's API.
    Sessions,
    /// Nodes that keep their sessions alive, and stand in no group.
    Nodes,
    /// Watches of a key that does not change.
    Watchers,
    /// Servers that vote.
    Voters,
}

impl Dimension {
    pub(super) const ALL: [Self; 5] = [
        Self::Groups,
        Self::Sessions,
        Self::Nodes,
        Self::Watchers,
        Self::Voters,
    ];

    const fn sizes(self) -> [usize; 4] {
        match self {
            Self::Groups | Self::Sessions => [0, 10_000, 100_000, 1_000_000],
            Self::Nodes => [0, 100, 300, 1_000],
            Self::Watchers => [0, 1_000, 3_000, 10_000],
            Self::Voters => [1, 3, 5, 7],
        }
    }
}

/// A size, and how fast the servers were at it.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Point {
    pub(super) dimension: Dimension,
    pub(super) size: usize,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
    /// How long a killed server takes from its start until it answers a write. `None` for watchers,
    /// which would be gone.
    pub(super) restart_ms: Option<f64>,
}

/// The writes at each size.
const WRITES: Case = Case {
    work: Work::Repeat(Operation::Put),
    count: 16,
};

impl GrowthArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        Kind::Picture.check_replaceable(&self.picture)?;
        let mut points = Vec::new();
        let is_asked = |it: &Dimension| self.dimensions.is_empty() || self.dimensions.contains(it);
        for dimension in Dimension::ALL.into_iter().filter(is_asked) {
            self.grow(dimension, &mut points).await?;
        }
        chart::draw(&self.picture, &points)?;
        output::note(format!("wrote {}", self.picture.display()));
        output::show(context.format, &points, || table(&points))?;
        Ok(0)
    }

    async fn grow(&self, dimension: Dimension, points: &mut Vec<Point>) -> anyhow::Result<()> {
        let sizes = dimension.sizes();
        if dimension == Dimension::Voters {
            for voters in sizes {
                let mut cluster = self.start(voters as u64).await?;
                self.look(dimension, voters, &mut cluster, points).await?;
            }
            return Ok(());
        }
        let mut cluster = self.start(SERVERS).await?;
        let endpoints = cluster.endpoints.clone();
        let connections = connect(&endpoints).await?;
        let mut nodes = Nodes::start(&endpoints).await?;
        let (mut idle, mut watchers) = (Vec::new(), Vec::new());
        let mut has = 0;
        for size in sizes.map(|size| size / self.divide as usize) {
            match dimension {
                Dimension::Groups => nodes.add(has..size).await?,
                Dimension::Sessions => {
                    load::grant(&connections, size - has).await?;
                }
                Dimension::Nodes => idle.extend(idle_nodes(&endpoints, has..size).await?),
                Dimension::Watchers => {
                    let more = fanout::watchers(&connections, size - has, "quiet").await;
                    watchers.extend(more?);
                }
                Dimension::Voters => unreachable!("each number needs a cluster of its own"),
            }
            has = size;
            self.look(dimension, size, &mut cluster, points).await?;
        }
        Ok(())
    }

    async fn look(
        &self,
        dimension: Dimension,
        size: usize,
        cluster: &mut Started,
        points: &mut Vec<Point>,
    ) -> anyhow::Result<()> {
        output::note(format!("{size} {}", chart::title(dimension).to_lowercase()));
        tokio::time::sleep(self.rest.unwrap_or_default()).await;
        let settings = Settings {
            time: self.time,
            size: 256,
            by_sdk: false,
        };
        let measured = super::measure(&cluster.endpoints, WRITES, settings).await;
        let outcome = measured.with_context(|| format!("write with {size} {dimension:?}"))?;
        let mut restart_ms = None;
        if dimension != Dimension::Watchers {
            let restarted = cluster.restart().await;
            let took = restarted.with_context(|| format!("restart with {size} {dimension:?}"))?;
            restart_ms = Some(took.as_secs_f64() * 1e3);
        }
        points.push(Point {
            dimension,
            size,
            outcome,
            restart_ms,
        });
        Ok(())
    }

    async fn start(&self, voters: u64) -> anyhow::Result<Started> {
        let data = temporary(self.directory.as_deref())?;
        let cluster = Cluster::of(voters, data.path())?;
        let endpoints = cluster.endpoints();
        ready(&endpoints, data.path()).await?;
        Ok(Started {
            endpoints,
            cluster,
            data,
        })
    }
}

/// A cluster with its data, which go with it.
struct Started {
    endpoints: Vec<String>,
    cluster: Cluster,
    data: tempfile::TempDir,
}

impl Started {
    /// Kills the last server, and returns how long it takes from its start until it answers.
    async fn restart(&mut self) -> anyhow::Result<Duration> {
        let last = ReplicaId(self.endpoints.len() as u64);
        self.cluster.kill(last);
        let begin = Instant::now();
        self.cluster.start_one(last)?;
        ready(
            &self.endpoints[self.endpoints.len() - 1..],
            self.data.path(),
        )
        .await?;
        Ok(begin.elapsed())
    }
}

fn table(points: &[Point]) -> Table {
    let mut table = Table::new(&[
        "",
        "SIZE",
        "PER S",
        "P50 MS",
        "P99 MS",
        "CPU US",
        "MEMORY MB",
        "RESTART MS",
    ]);
    for point in points {
        let outcome = &point.outcome;
        table.row([
            chart::title(point.dimension).to_owned(),
            point.size.to_string(),
            format!("{:.0}", outcome.per_second),
            format!("{:.2}", outcome.p50_ms),
            format!("{:.2}", outcome.p99_ms),
            format!("{:.0}", outcome.server_cpu_us),
            (outcome.memory_bytes >> 20).to_string(),
            point
                .restart_ms
                .map_or_else(|| "-".to_owned(), |ms| format!("{ms:.0}")),
        ]);
    }
    table
}
