//! The events of the comparison.

use std::path::Path;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tokio::time::sleep;

use super::lab::{Files, Lab, Manager, NODES, Part, Programs};
use super::witness::{Findings, Witness, open};

/// So many accepted writes show that the writer is served.
const WRITES: usize = 50;
const SLOW_SCRIPT: &str = "local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end \
    redis.call('SET', 'script', 1) local start = now() while now() < start + 3 do end";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Event {
    Killed,
    Frozen,
    HostLost,
    CutOff,
    CutFromReplicas,
    Switch,
    RestartedEmpty,
    ServersDown,
    PowerCut,
    AgentRestarted,
    AgentsDown,
    SlowScript,
}

pub(super) async fn until_served(
    lab: &mut Lab,
    witness: &Witness,
    writes: usize,
) -> anyhow::Result<()> {
    let since = Instant::now();
    lab.until("writes", async |_: &Lab| {
        (witness.writes_since(since) >= writes).then_some(())
    })
    .await
}

impl Event {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Killed => "primary's process killed",
            Self::Frozen => "primary frozen for 6 s",
            Self::HostLost => "primary's host lost",
            Self::CutOff => "primary cut off with a client for 15 s",
            Self::CutFromReplicas => "primary reaches only Quorate's servers",
            Self::Switch => "planned switch",
            Self::RestartedEmpty => "primary restarts empty",
            Self::ServersDown => "all servers or Sentinels down for 60 s",
            Self::PowerCut => "power cut, with synced files",
            Self::AgentRestarted => "primary's agent or Sentinel restarted",
            Self::AgentsDown => "all agents or Sentinels down for 10 s",
            Self::SlowScript => "slow script of 3 s",
        }
    }

    pub(super) async fn play(
        self,
        programs: &Programs,
        directory: &Path,
        manager: Manager,
    ) -> anyhow::Result<Findings> {
        let files = match self {
            Self::PowerCut => Files::Synced,
            _ => Files::None,
        };
        let mut lab = Lab::start(programs, directory, manager, files).await?;
        let (old, mut witness) = (lab.settle().await?, Witness::start(&lab.nodes));
        until_served(&mut lab, &witness, WRITES).await?;
        let since = Instant::now();
        let lasts_s = match self {
            Self::Killed => {
                lab.kill(old, Part::Redis);
                None
            }
            Self::HostLost => {
                lab.isolate(old);
                lab.kill(old, Part::Manager);
                lab.kill(old, Part::Redis);
                None
            }
            Self::Frozen => {
                lab.signal(old, Part::Redis, Signal::STOP);
                Some(6)
            }
            Self::CutOff => {
                lab.isolate(old);
                witness.write_beside(lab.nodes[old]);
                Some(15)
            }
            Self::CutFromReplicas => {
                lab.cut_from_replicas(old);
                sleep(Duration::from_millis(500)).await;
                until_served(&mut lab, &witness, WRITES).await?;
                Some(0)
            }
            Self::Switch => {
                lab.switch_from(old).await?;
                None
            }
            Self::RestartedEmpty => {
                lab.kill(old, Part::Redis);
                Some(0)
            }
            Self::ServersDown => {
                (0..NODES).for_each(|at| lab.kill_server(at));
                Some(60)
            }
            Self::PowerCut => {
                lab.cut_power();
                Some(0)
            }
            Self::AgentRestarted => {
                lab.kill(old, Part::Manager);
                Some(0)
            }
            Self::AgentsDown => {
                (0..NODES).for_each(|at| lab.kill(at, Part::Manager));
                Some(10)
            }
            Self::SlowScript => {
                let mut client = open(lab.nodes[old].redis.direct).await?;
                // A failover may close the connection.
                drop(client.call(&["EVAL", SLOW_SCRIPT, "0"]).await);
                Some(0)
            }
        };
        if let Some(seconds) = lasts_s {
            sleep(Duration::from_secs(seconds)).await;
            lab.repair()?;
            lab.settle().await?;
        }
        until_served(&mut lab, &witness, WRITES).await?;
        let primary = lab.until("one primary", Lab::primary_in_sync).await?;
        witness.finish(since, lab.nodes[primary]).await
    }
}
