//! `cargo xtask upgrade`: upgrades a released cluster to this program and back, under load.
//!
//! Fails if writes pause too long, states differ or anything is lost. Servers are real processes on
//! loopback, stopped with SIGTERM as operators do. Access control and the audit log are on, shards
//! move, and an operation runs throughout. Half of the nodes and agents run the released program,
//! and so its SDK.
//!
//! If this program has a higher feature level, the level rises at the end, and the released program
//! must refuse the data. Otherwise it must rejoin the cluster.

mod access;
mod clients;
mod operation;
mod options;
mod servers;
mod shards;

pub(crate) use options::Options;

use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use tokio::time::sleep;

use crate::nettest::load::{Asker, Load, Pace};
use clients::Clients;
use operation::Operation;
use servers::Servers;
use shards::Shards;

/// The longest allowed time without an acknowledged write.
const GAP_MAX: Duration = Duration::from_millis(250);
/// How long servers may take to agree on a leader or a feature level.
const SETTLE_MAX: Duration = Duration::from_secs(30);
/// How long other waits may take. Servers that miss a comparison of states repeat it in a minute.
const WAIT_MAX: Duration = Duration::from_secs(150);
/// How long the cluster runs after each exchange of a server.
const MIXED: Duration = Duration::from_secs(3);
/// Timeouts begin as for distant servers, and adapt to what is measured.
const YOUTH: Duration = Duration::from_secs(8);
/// Downtime after which a server needs entries that the others have compacted, and so a snapshot.
const AWAY: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Release {
    Released,
    /// This program, with the feature level held back or not.
    This {
        is_held: bool,
    },
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Released => "the released program",
            Self::This { is_held: true } => "this program, held back",
            Self::This { is_held: false } => "this program",
        })
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Programs {
    pub(crate) released: PathBuf,
    pub(crate) this: PathBuf,
}

/// Runs all steps; fails if a bound is exceeded.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let programs = options.programs()?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        // More than usual, because some threads block on commands.
        .worker_threads(4)
        .enable_all()
        .build()
        .context("start a runtime")?;
    runtime.block_on(async {
        let mut bench = Bench::start(programs).await?;
        let done = bench.play().await;
        if done.is_err() || options.keep_logs {
            eprintln!("logs: {}", bench.servers.keep().display());
        }
        done
    })
}

struct Bench {
    servers: Servers,
    asker: Asker,
    load: Load,
    clients: Clients,
    shards: Shards,
    operation: Operation,
    steps: Vec<(String, Duration)>,
}

impl Bench {
    async fn start(programs: Programs) -> anyhow::Result<Self> {
        let pace = Pace::of(0);
        let mut servers = Servers::start(programs)?;
        let asker = Asker::new(servers.addresses(), pace);
        settle(&asker).await?;
        servers.held_level = feature_level(&servers, "possible")?;
        expect_level(&servers, servers.held_level).await?;
        access::enable(&mut servers).await?;
        let clients = Clients::start(&servers).await?;
        let shards = Shards::start(&servers).await?;
        let operation = Operation::start(&servers, &shards).await?;
        let load = Load::start(servers.addresses(), pace);
        Ok(Self {
            servers,
            asker,
            load,
            clients,
            shards,
            operation,
            steps: Vec::new(),
        })
    }

    async fn play(&mut self) -> anyhow::Result<()> {
        let (released, held) = (Release::Released, Release::This { is_held: true });
        self.watch("released", async |_| sleep(YOUTH).await).await;
        for (to, order) in [(held, [0, 1, 2]), (released, [2, 0, 1]), (held, [1, 2, 0])] {
            for at in order {
                self.exchange(at, to).await?;
            }
        }
        self.cross_snapshots().await?;
        let has_risen = self.raise_level().await?;
        self.operation.finish().await?;
        self.shards.finish().await?;
        // Restarts from data of the new level, and compares the states that it led to.
        self.exchange(0, Release::This { is_held: false }).await?;
        access::verify_audit_log(&self.servers).await?;
        if !has_risen {
            self.exchange(2, released).await?;
        }
        // Check sessions before a refused server takes CPU time.
        let lost_sessions = self.clients.lost(&self.servers).await?;
        let (lost, written) = self.load.finish().await?;
        if has_risen {
            self.refuse_released().await?;
        }
        self.judge(&lost_sessions, lost, written)
    }

    /// Runs a step, and records the longest time without an acknowledged write since its start.
    async fn watch<T>(&mut self, what: &str, step: impl AsyncFnOnce(&mut Self) -> T) -> T {
        let begun = Instant::now();
        let done = step(self).await;
        let silence = self.load.longest_silence(begun, begun.elapsed());
        println!(
            "{:>7.1} ms without a write, {:.2} s after the start: {what}",
            silence.length.as_secs_f64() * 1e3,
            silence.since.saturating_duration_since(begun).as_secs_f64()
        );
        self.steps.push((what.to_owned(), silence.length));
        done
    }

    /// Replaces a server by another release on the same data.
    async fn exchange(&mut self, at: usize, to: Release) -> anyhow::Result<()> {
        let leads = self
            .asker
            .agreed()
            .await
            .is_ok_and(|view| view.leader == at);
        let part = if leads { "the leader" } else { "a follower" };
        let what = format!("s{} ({part}) becomes {to}", at + 1);
        self.watch(&what, async |bench: &mut Self| {
            bench.servers.stop(at).await?;
            bench.servers.start_one(at, to)?;
            settle(&bench.asker).await?;
            bench.compare_states(at).await?;
            access::check(&bench.servers)?;
            sleep(MIXED).await;
            anyhow::Ok(())
        })
        .await
        .with_context(|| what.clone())
    }

    /// Has a server lead that was just started: it begins with a comparison of all states.
    async fn compare_states(&self, started: usize) -> anyhow::Result<()> {
        let leader = self.asker.leader().await?;
        if leader != started {
            self.asker.transfer(leader, started).await?;
        }
        let agreed = async || {
            self.servers
                .metric(started, "quorate_state_agreed_index")
                .await
        };
        until("states are compared", async || Ok(agreed().await? > 0)).await?;
        self.servers.states_agree(agreed().await?).await
    }

    /// Makes a server of each release catch up from a snapshot of the other release's leader.
    async fn cross_snapshots(&mut self) -> anyhow::Result<()> {
        let (released, held) = (Release::Released, Release::This { is_held: true });
        for (leads, learns) in [(released, held), (held, released)] {
            // s1 leads, s2 is stopped and catches up, s3 runs s2's release.
            for (at, release) in [(0, leads), (2, learns)] {
                if self.servers.release(at) != release {
                    self.exchange(at, release).await?;
                }
            }
            let what =
                format!("s2, {learns}, catches up after {AWAY:?} by a snapshot from {leads}");
            self.watch(&what, async |bench: &mut Self| {
                bench.servers.stop(1).await?;
                sleep(AWAY).await;
                let now = bench.asker.leader().await?;
                if now != 0 {
                    bench.asker.transfer(now, 0).await?;
                }
                bench.servers.start_one(1, learns)?;
                settle(&bench.asker).await?;
                bench.servers.installed_a_snapshot(1).await
            })
            .await
            .with_context(|| what.clone())?;
        }
        Ok(())
    }

    /// Lets the feature level rise, with a move and the operation under way. Returns false if this
    /// program has no higher level than the release.
    async fn raise_level(&mut self) -> anyhow::Result<bool> {
        let free = Release::This { is_held: false };
        self.exchange(0, free).await?;
        self.exchange(1, free).await?;
        expect_level(&self.servers, self.servers.held_level).await?;
        let level = feature_level(&self.servers, "possible")?;
        if level < self.servers.held_level {
            bail!("this program's feature level {level} is below the release's");
        }
        self.shards.pause_loads().await?;
        self.exchange(2, free).await?;
        expect_level(&self.servers, level).await?;
        self.shards.resume_loads();
        Ok(level > self.servers.held_level)
    }

    /// Checks that the released program refuses the upgraded data, and says why.
    async fn refuse_released(&mut self) -> anyhow::Result<()> {
        self.servers.stop(2).await?;
        self.servers.start_one(2, Release::Released)?;
        let says = self.servers.says_last(2, SETTLE_MAX).await?;
        println!("the released program on the upgraded data: {says}");
        if !says.contains("upgrade this server") {
            bail!("a refused server does not say what to do");
        }
        Ok(())
    }

    fn judge(&self, lost_sessions: &[String], lost: usize, written: usize) -> anyhow::Result<()> {
        let longest = self.steps.iter().max_by_key(|(_, silence)| *silence);
        let (step, silence) = longest.context("no step was played")?;
        println!(
            "\nlongest time without an acknowledged write: {:.1} ms ({step})\n\
             writes lost: {lost} of {written}\nsessions lost: {} of {}",
            silence.as_secs_f64() * 1e3,
            lost_sessions.len(),
            self.clients.count(),
        );
        if !lost_sessions.is_empty() {
            println!("  {}", lost_sessions.join("\n  "));
        }
        if *silence >= GAP_MAX || lost > 0 || !lost_sessions.is_empty() {
            bail!(
                "out of bounds: writes must pause for less than {GAP_MAX:?}, and nothing may be lost"
            );
        }
        Ok(())
    }
}

/// Waits until all servers agree on a leader and each accepts a write.
async fn settle(asker: &Asker) -> anyhow::Result<()> {
    let begun = Instant::now();
    loop {
        match asker.agreed().await {
            Ok(_) => return Ok(()),
            Err(why) if begun.elapsed() > SETTLE_MAX => {
                bail!("the servers do not settle: {why}")
            }
            Err(_) => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// A field of the feature level in `quorate status`.
fn feature_level(servers: &Servers, field: &str) -> anyhow::Result<u64> {
    let level = servers.status()?["feature_level"][field].as_u64();
    level.context("read the feature level")
}

async fn expect_level(servers: &Servers, level: u64) -> anyhow::Result<()> {
    let what = format!("feature level {level} is in force");
    until(&what, async || {
        Ok(feature_level(servers, "in_force")? == level)
    })
    .await?;
    println!("{what}");
    Ok(())
}

/// Polls until a condition holds.
async fn until(
    what: &str,
    mut holds: impl AsyncFnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let begun = Instant::now();
    while !holds()
        .await
        .with_context(|| format!("wait until {what}"))?
    {
        if begun.elapsed() > WAIT_MAX {
            bail!("wait until {what}: not after {WAIT_MAX:?}");
        }
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}
