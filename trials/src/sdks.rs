//! The four SDKs as real processes in the same groups: a trial with faults, and a benchmark. Each
//! SDK has a test program (docs/internals/sdks.md#the-trial-node).

mod faults;
mod judge;
mod nodes;
mod takeover;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use quorate_client::{Client, ClientOptions, GroupName, GroupSpec};
use quorate_kit::{Layout, Servers, quorate_at};
use tokio::time::sleep;

use self::nodes::{Language, Programs};
use crate::programs;

/// The longest wait for anything to happen.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs nodes in Rust, Go, Java and Python in the same groups, injects faults, and judges their
/// records.
///
/// Fails if two ever led at once, a token did not rise, or a drain lost work. Needs the toolchains
/// of all four.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// How many faults to inject; 24 give each language each kind.
    #[arg(long, default_value_t = 200)]
    faults: usize,
    /// Instead, measure how long one process of each SDK takes to take over this many groups.
    #[arg(long, value_name = "GROUPS", conflicts_with = "faults")]
    takeover: Option<usize>,
    /// How often to measure that.
    #[arg(long, default_value_t = 5, requires = "takeover", value_parser = clap::value_parser!(u16).range(1..))]
    runs: u16,
    /// The SDKs to run.
    #[arg(long, value_delimiter = ',', default_value = "rust,go,java,python")]
    languages: Vec<Language>,
    /// Our program [default: a release build of this tree].
    #[arg(long)]
    quorate: Option<PathBuf>,
    /// The example `trial-node` of the Rust SDK [default: a release build of this tree].
    #[arg(long)]
    rust_node: Option<PathBuf>,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let quorate = programs::quorate(options.quorate.as_deref(), "release")?;
    let programs = Programs::prepare(&options.languages, options.rust_node.as_deref())?;
    let directory = tempfile::Builder::new().prefix("quorate-sdks-").tempdir();
    let directory = directory.context("make a folder for the trial")?;
    let runtime = tokio::runtime::Runtime::new().context("start a runtime")?;
    let done = runtime.block_on(async {
        let cluster = Cluster::start(quorate, directory.path()).await?;
        match options.takeover {
            Some(groups) => takeover::run(&cluster, &programs, groups, options.runs).await,
            None => faults::run(cluster, &programs, options.faults).await,
        }
    });
    done.with_context(|| format!("the logs and records are in {}", directory.keep().display()))
}

/// Three servers.
struct Cluster {
    quorate: PathBuf,
    directory: PathBuf,
    servers: Servers,
    client: Client,
}

impl Cluster {
    async fn start(quorate: PathBuf, directory: &Path) -> anyhow::Result<Self> {
        let servers = Servers::new(Layout::on_loopback(directory, 3)?);
        let options = ClientOptions {
            timeout: TIMEOUT,
            ..ClientOptions::default()
        };
        let mut cluster = Self {
            client: Client::lazy(servers.layout.endpoints(), options)?,
            directory: directory.to_owned(),
            quorate,
            servers,
        };
        (0..3).try_for_each(|at| cluster.start_server(at))?;
        cluster.client.list_all_groups("").await?;
        Ok(cluster)
    }

    fn start_server(&mut self, at: usize) -> anyhow::Result<()> {
        let mut command = quorate_at(&self.quorate);
        self.servers.layout.add_quorate_arguments(at, &mut command);
        (self.servers.start(at, &mut command)).context("start a server")
    }

    /// Creates the groups of trial nodes. They move only when the trial makes them, and at once.
    async fn create_groups(&self, count: usize) -> anyhow::Result<Vec<GroupName>> {
        let spec = GroupSpec {
            spread: false,
            minimum_tenure_ms: 0,
            cooldown_ms: 0,
            cooldown_max_ms: 0,
            ..GroupSpec::default()
        };
        let names = (0..count).map(|number| GroupName::new(&format!("{}{number}", nodes::PREFIX)));
        let names = names.collect::<Result<Vec<_>, _>>()?;
        let groups = names.iter().map(|name| (name.clone(), spec.clone()));
        self.client.create_missing_groups(groups.collect()).await?;
        Ok(names)
    }
}

/// Waits until `is_so` holds.
async fn until(
    what: &str,
    mut is_so: impl AsyncFnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    while !is_so().await? {
        if Instant::now() > deadline {
            bail!("{what}: not after {TIMEOUT:?}");
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
