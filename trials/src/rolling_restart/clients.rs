//! The same load by etcd's Go client (`clients/go/load`) and by our SDK. Neither repeats a call
//! that its library reports as failed.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use quorate_client::{Client, ClientOptions, Kv};
use quorate_kit::Process;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::programs;

const WORKERS: usize = 4;
const LEASES: usize = 20;
pub(super) const LEASE_TTL: Duration = Duration::from_secs(10);
/// The default of `etcdctl`.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A worker's pause after each put and get.
const PAUSE: Duration = Duration::from_millis(10);
const VALUE_BYTES: usize = 1_000;

/// What one client saw.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) client: &'static str,
    pub(super) leases_lost: u64,
    calls: u64,
    slowest: Duration,
    /// How often each error occurred.
    errors: BTreeMap<String, u64>,
}

impl Tally {
    pub(super) fn failed(&self) -> u64 {
        self.errors.values().sum()
    }

    fn add(&mut self, other: Self) {
        self.leases_lost += other.leases_lost;
        self.calls += other.calls;
        self.slowest = self.slowest.max(other.slowest);
        for (error, count) in other.errors {
            *self.errors.entry(error).or_default() += count;
        }
    }

    async fn count<T>(&mut self, call: impl Future<Output = Result<T, quorate_client::Error>>) {
        let began = Instant::now();
        if let Err(error) = call.await {
            let with_causes = format!("{:#}", anyhow::Error::new(error));
            *self.errors.entry(with_causes).or_default() += 1;
        }
        self.calls += 1;
        self.slowest = self.slowest.max(began.elapsed());
    }
}

impl std::fmt::Display for Tally {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            client,
            leases_lost,
            calls,
            slowest,
            errors,
        } = self;
        let failed = self.failed();
        writeln!(
            f,
            "  {client}: {failed} of {calls} calls failed, the slowest took {slowest:.1?}; {leases_lost} of {LEASES} leases lost"
        )?;
        (errors.iter()).try_for_each(|(error, count)| writeln!(f, "    {count} x {error}"))
    }
}

pub(super) fn kv_at(endpoints: &[String]) -> anyhow::Result<Kv> {
    let options = ClientOptions {
        timeout: CALL_TIMEOUT,
        ..ClientOptions::default()
    };
    Ok(Client::lazy(endpoints, options)?.kv())
}

pub(super) struct GoLoad {
    process: Process,
    output: BufReader<ChildStdout>,
}

impl GoLoad {
    pub(super) fn build(directory: &Path) -> anyhow::Result<PathBuf> {
        let (program, mut go) = (directory.join("load"), Command::new("go"));
        go.args(["build", "-o"]).arg(&program).arg("./load");
        programs::run(go.current_dir(programs::root().join("clients/go")))?;
        Ok(program)
    }

    /// Returns once it holds its leases.
    pub(super) fn start(program: &Path, endpoints: &[String]) -> anyhow::Result<Self> {
        let mut command = Command::new(program);
        command
            .arg(format!("-endpoints={}", endpoints.join(",")))
            .args([format!("-workers={WORKERS}"), format!("-leases={LEASES}")])
            .args([
                format!("-ttl={LEASE_TTL:?}"),
                format!("-timeout={CALL_TIMEOUT:?}"),
            ])
            .args([format!("-pause={PAUSE:?}"), format!("-bytes={VALUE_BYTES}")]);
        let process = Process::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let mut process = process.context("start the Go client")?;
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let mut load = Self { process, output };
        load.read_line()?;
        Ok(load)
    }

    pub(super) fn finish(mut self) -> anyhow::Result<Tally> {
        drop(self.process.stdin.take());
        let report: serde_json::Value = serde_json::from_str(&self.read_line()?)?;
        let number = |name| report[name].as_u64().context("read the Go client's report");
        Ok(Tally {
            client: "etcd's Go client",
            leases_lost: number("leases_lost")?,
            calls: number("calls")?,
            slowest: Duration::from_nanos(number("slowest_ns")?),
            errors: serde_json::from_value(report["errors"].clone())?,
        })
    }

    fn read_line(&mut self) -> anyhow::Result<String> {
        let mut line = String::new();
        let length = self.output.read_line(&mut line)?;
        ensure!(length > 0, "the Go client has ended");
        Ok(line)
    }
}

pub(super) struct SdkLoad {
    is_over: Arc<AtomicBool>,
    tasks: JoinSet<Tally>,
}

impl SdkLoad {
    pub(super) async fn start(endpoints: &[String]) -> anyhow::Result<Self> {
        let (is_over, mut tasks) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
        let kv = kv_at(endpoints)?;
        for _ in 0..LEASES {
            let (lease, _) = kv.grant_lease(0, LEASE_TTL.as_secs().cast_signed()).await?;
            tasks.spawn(keep(kv.clone(), lease, Arc::clone(&is_over)));
        }
        for worker in 0..WORKERS {
            tasks.spawn(work(kv.clone(), worker, Arc::clone(&is_over)));
        }
        Ok(Self { is_over, tasks })
    }

    pub(super) async fn finish(mut self) -> anyhow::Result<Tally> {
        self.is_over.store(true, Ordering::Relaxed);
        let mut sum = Tally {
            client: "our SDK",
            ..Tally::default()
        };
        while let Some(tally) = self.tasks.join_next().await {
            sum.add(tally?);
        }
        Ok(sum)
    }
}

async fn work(kv: Kv, worker: usize, is_over: Arc<AtomicBool>) -> Tally {
    let (key, mut tally) = (format!("sdk/{worker}"), Tally::default());
    while !is_over.load(Ordering::Relaxed) {
        tally.count(kv.put(key.clone(), vec![0; VALUE_BYTES])).await;
        tally.count(kv.get(key.clone())).await;
        sleep(PAUSE).await;
    }
    tally
}

/// Renews a lease at the Go client's pace. As there, a failed renewal counts only if it costs the
/// lease.
async fn keep(kv: Kv, lease: i64, is_over: Arc<AtomicBool>) -> Tally {
    let mut tally = Tally::default();
    while tally.leases_lost == 0 {
        match kv.keep_lease(lease).await {
            Ok(Some(_)) if is_over.load(Ordering::Relaxed) => break,
            Ok(Some(_)) => sleep(LEASE_TTL / 3).await,
            Err(_) if !is_over.load(Ordering::Relaxed) => sleep(PAUSE).await,
            Ok(None) | Err(_) => tally.leases_lost = 1,
        }
    }
    tally
}
