//! Long trials of Quorate alone: random faults, and many planned switches.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_agent::resp::{info_field, text_of};
use rustix::process::Signal;

use super::events::until_served;
use super::lab::{Files, Lab, Manager, NODES, Part, Programs};
use super::network::Host;
use super::witness::{Findings, Switches, Witness, call};
use crate::output;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    KillRedis,
    RestartRedis,
    KillHost,
    PowerCut,
    FreezeRedis,
    FreezeAgent,
    FreezeHost,
    KillAgent,
    KillAllAgents,
    RestartAgent,
    Isolate,
    CutFromNext,
    CutFromServers,
    KillServer,
    KillAllServers,
    Switch,
}

impl Fault {
    const ALL: [Self; 16] = [
        Self::KillRedis,
        Self::RestartRedis,
        Self::KillHost,
        Self::PowerCut,
        Self::FreezeRedis,
        Self::FreezeAgent,
        Self::FreezeHost,
        Self::KillAgent,
        Self::KillAllAgents,
        Self::RestartAgent,
        Self::Isolate,
        Self::CutFromNext,
        Self::CutFromServers,
        Self::KillServer,
        Self::KillAllServers,
        Self::Switch,
    ];

    fn restarts_redis(self) -> bool {
        use Fault::{KillHost, KillRedis, PowerCut, RestartRedis};
        matches!(self, KillRedis | RestartRedis | KillHost | PowerCut)
    }

    async fn inflict(self, lab: &mut Lab, at: usize) -> anyhow::Result<()> {
        let parts: &[Part] = match self {
            Self::KillRedis | Self::RestartRedis | Self::FreezeRedis => &[Part::Redis],
            Self::KillHost | Self::FreezeHost => &[Part::Manager, Part::Redis],
            _ => &[Part::Manager],
        };
        match self {
            Self::KillRedis | Self::KillHost | Self::KillAgent => {
                parts.iter().for_each(|it| lab.kill(at, *it));
            }
            Self::RestartRedis | Self::RestartAgent => {
                lab.kill(at, parts[0]);
                lab.run(at, parts[0])?;
            }
            Self::FreezeRedis | Self::FreezeAgent | Self::FreezeHost => parts
                .iter()
                .for_each(|it| lab.signal(at, *it, Signal::STOP)),
            Self::KillAllAgents => (0..NODES).for_each(|at| lab.kill(at, Part::Manager)),
            Self::PowerCut => lab.cut_power(),
            Self::Isolate => lab.isolate(at),
            Self::CutFromNext => lab
                .network
                .cut(Host::Node(at), Host::Node((at + 1) % NODES)),
            Self::CutFromServers => lab.network.cut(Host::Node(at), Host::Servers),
            Self::KillServer => lab.kill_server(at),
            Self::KillAllServers => (0..NODES).for_each(|at| lab.kill_server(at)),
            // Another fault may be in its way.
            Self::Switch => drop(lab.switch().await),
        }
        Ok(())
    }
}

/// Rounds of up to three overlapping faults. With files, any of them may restart instances. Without,
/// at most one does, and only one instance.
pub(super) async fn faults(
    programs: &Programs,
    directory: &Path,
    (count, seed): (u32, u64),
    files: Files,
) -> anyhow::Result<Findings> {
    let mut lab = Lab::start(programs, directory, Manager::Quorate, files).await?;
    let (mut witness, mut random) = (Witness::start(&lab.nodes), fastrand::Rng::with_seed(seed));
    lab.nodes.iter().for_each(|it| witness.write_beside(*it));
    let (since, mut done, mut primary) = (Instant::now(), 0, lab.settle().await?);
    while done < count {
        let mut allowed = Fault::ALL.to_vec();
        allowed.retain(|fault| files == Files::Synced || *fault != Fault::PowerCut);
        for _ in 0..random.u32(1..=3).min(count - done) {
            let fault = allowed[random.usize(..allowed.len())];
            if files == Files::None && fault.restarts_redis() {
                allowed.retain(|fault| !fault.restarts_redis());
            }
            let at = if random.bool() {
                primary
            } else {
                random.usize(..NODES)
            };
            done += 1;
            output::note(format!(
                "{:7.1} s  fault {done}: {fault:?} n{at}; n{primary} led",
                since.elapsed().as_secs_f64()
            ));
            fault.inflict(&mut lab, at).await?;
            // Often in the middle of what the fault sets off, or at the end of the lease.
            let pauses_ms = [0..150, 0..1_000, 1_500..3_000];
            let pause_ms = pauses_ms[random.usize(..pauses_ms.len())].clone();
            tokio::time::sleep(Duration::from_millis(random.u64(pause_ms))).await;
        }
        lab.repair()?;
        let recovered = async {
            until_served(&mut lab, &witness, 5).await?;
            lab.settle().await
        };
        primary = recovered
            .await
            .with_context(|| format!("after fault {done} of seed {seed}"))?;
    }
    witness.finish(since, lab.nodes[primary]).await
}

async fn full_syncs(lab: &Lab) -> anyhow::Result<u64> {
    let mut count = 0;
    for node in &lab.nodes {
        let info = text_of(&call(node.redis.direct, &["INFO", "stats"]).await?);
        count += info_field(&info, "sync_full")
            .context("INFO has no `sync_full`")?
            .parse::<u64>()?;
    }
    Ok(count)
}

pub(super) async fn switches(
    programs: &Programs,
    directory: &Path,
    count: u32,
) -> anyhow::Result<Findings> {
    let mut lab = Lab::start(programs, directory, Manager::Quorate, Files::None).await?;
    let (mut primary, witness) = (lab.settle().await?, Witness::start(&lab.nodes));
    until_served(&mut lab, &witness, 5).await?;
    let (began, syncs, mut gaps) = (Instant::now(), full_syncs(&lab).await?, Vec::new());
    for _ in 0..count {
        let since = Instant::now();
        lab.switch_from(primary).await?;
        until_served(&mut lab, &witness, 5).await?;
        gaps.push(witness.gap_since(since).as_secs_f64());
        primary = lab.settle().await?;
    }
    gaps.sort_by(f64::total_cmp);
    let quantile = |percent: usize| {
        gaps.get((gaps.len() * percent).div_ceil(100).saturating_sub(1))
            .copied()
            .unwrap_or(0.0)
    };
    let switches = Some(Switches {
        gap_median_s: quantile(50),
        gap_p99_s: quantile(99),
        full_syncs: full_syncs(&lab).await? - syncs,
    });
    Ok(Findings {
        switches,
        ..witness.finish(began, lab.nodes[primary]).await?
    })
}
