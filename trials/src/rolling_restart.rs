//! A rolling restart of three servers with much data, for etcd and for Quorate. etcd's Go client
//! and our SDK know all addresses, and write, read and keep leases throughout.

mod clients;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_kit::{Layout, Servers, quorate_at};
use rustix::process::Signal;
use tokio::time::sleep;

use self::clients::{GoLoad, SdkLoad, Tally, kv_at};
use crate::programs;

const VALUE_BYTES: usize = 100_000;
/// How many values are stored at a time before the restarts.
const FILLERS: usize = 8;
/// The longest wait for a server to stop or to serve.
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Restarts three servers in turn under load, beside etcd, and counts failed calls.
///
/// Fails if a client loses a lease at Quorate, or sees more failed calls there than at etcd. Needs
/// Go.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// How much data the servers hold.
    #[arg(long, default_value_t = 500)]
    megabytes: usize,
    /// How often each server is restarted.
    #[arg(long, default_value_t = 2)]
    rounds: usize,
    /// For how many seconds each server stays down.
    #[arg(long, default_value_t = 3)]
    down: u64,
    /// Our program [default: a release build of this tree].
    #[arg(long)]
    quorate: Option<PathBuf>,
    /// The etcd program; `clients/etcd` builds 3.7 [default: the one in PATH].
    #[arg(long)]
    etcd: Option<PathBuf>,
}

enum Program {
    Etcd(PathBuf),
    Quorate(PathBuf),
}

impl Program {
    fn start(&self, servers: &mut Servers, at: usize) -> anyhow::Result<()> {
        let mut command;
        match self {
            Self::Etcd(path) => {
                command = Command::new(path);
                servers.layout.add_etcd_arguments(at, &mut command);
            }
            Self::Quorate(path) => {
                command = quorate_at(path);
                servers.layout.add_quorate_arguments(at, &mut command);
            }
        }
        command.args(["--quota-backend-bytes", "8589934592"]);
        let started = servers.start(at, &mut command);
        started.with_context(|| format!("start {}", command.get_program().display()))
    }
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let (etcd, version) = programs::etcd(options.etcd.as_deref())?;
    let quorate = programs::quorate(options.quorate.as_deref(), "release")?;
    let directory = tempfile::tempdir().context("make a folder for the Go client")?;
    let go = GoLoad::build(directory.path())?;
    let runtime = tokio::runtime::Runtime::new().context("start a runtime")?;
    println!("etcd {version}, {} MB", options.megabytes);
    let theirs = runtime.block_on(trial(&Program::Etcd(etcd), &go, options))?;
    println!("Quorate, {} MB", options.megabytes);
    let ours = runtime.block_on(trial(&Program::Quorate(quorate), &go, options))?;
    for (ours, theirs) in ours.iter().zip(&theirs) {
        let (client, failed, lost) = (ours.client, ours.failed(), ours.leases_lost);
        ensure!(lost == 0, "{client} lost {lost} leases");
        ensure!(
            failed <= theirs.failed(),
            "{failed} calls of {client} failed, and only {} with etcd",
            theirs.failed()
        );
    }
    println!("no lease was lost, and no more calls failed than with etcd");
    Ok(())
}

async fn trial(program: &Program, go: &Path, options: &Options) -> anyhow::Result<[Tally; 2]> {
    let directory = tempfile::tempdir().context("make a folder for the servers' data")?;
    let mut servers = Servers::new(Layout::on_loopback(directory.path(), 3)?);
    let endpoints = servers.layout.endpoints();
    (0..3).try_for_each(|at| program.start(&mut servers, at))?;
    await_serving(&mut servers, 0).await?;
    fill(&endpoints, options.megabytes).await?;
    for at in 0..3 {
        await_serving(&mut servers, at).await?;
    }
    let (go, sdk) = (
        GoLoad::start(go, &endpoints)?,
        SdkLoad::start(&endpoints).await?,
    );
    for at in (0..3).cycle().take(3 * options.rounds) {
        stop(&mut servers, at).await?;
        sleep(Duration::from_secs(options.down)).await;
        let began = Instant::now();
        program.start(&mut servers, at)?;
        await_serving(&mut servers, at).await?;
        println!(
            "  s{} serves {:.1?} after its start",
            at + 1,
            began.elapsed()
        );
    }
    // A lease that is no longer renewed shows only after its TTL.
    sleep(clients::LEASE_TTL + Duration::from_secs(2)).await;
    let tallies = [go.finish()?, sdk.finish().await?];
    for tally in &tallies {
        print!("{tally}");
    }
    Ok(tallies)
}

/// Stores values that no snapshot can compress.
async fn fill(endpoints: &[String], megabytes: usize) -> anyhow::Result<()> {
    let kv = &kv_at(endpoints)?;
    let store = async |number: usize| {
        let mut value = vec![0; VALUE_BYTES];
        fastrand::fill(&mut value);
        let began = Instant::now();
        // The servers may be overloaded.
        while let Err(error) = kv.put(format!("fill/{number}"), value.clone()).await {
            ensure!(began.elapsed() < TIMEOUT, "store the data: {error}");
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    let values = stream::iter(0..megabytes * 1_000_000 / VALUE_BYTES);
    values
        .map(store)
        .buffer_unordered(FILLERS)
        .try_collect()
        .await
}

async fn stop(servers: &mut Servers, at: usize) -> anyhow::Result<()> {
    let mut process = servers.running[at].take().expect("all servers run");
    process.signal(Signal::TERM).context("stop a server")?;
    let began = Instant::now();
    while process.try_wait()?.is_none() {
        ensure!(began.elapsed() < TIMEOUT, "s{} does not stop", at + 1);
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Waits until a server answers a linearizable read, as a readiness probe does.
async fn await_serving(servers: &mut Servers, at: usize) -> anyhow::Result<()> {
    let (kv, began) = (kv_at(&servers.layout.endpoints()[at..=at])?, Instant::now());
    while let Err(error) = kv.get("ready").await {
        if let Some((server, status)) = servers.ended() {
            let log = std::fs::read_to_string(&server.log).unwrap_or_default();
            let last = log.lines().last().unwrap_or_default();
            bail!("{} ended ({status}): {last}", server.name);
        }
        ensure!(
            began.elapsed() < TIMEOUT,
            "s{} does not serve: {error}",
            at + 1
        );
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
