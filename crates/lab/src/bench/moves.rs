//! Measures how much moving shards and a waiting operation slow down unrelated writes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_client::api::{AgentView, OperationStatus};
use quorate_client::{
    Client, ContenderSpec, GroupName, GroupSpec, NodeName, OperationOrder, OperationPlan,
    OperationStage, OperationStep, Position, Session, SessionEvent, SessionEvents, ShardOrder,
    ShardSpec, StepCondition, StepPlace,
};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::case::{Case, Operation};
use super::groups::{NODES, PATIENCE, PREFIX, REST, connect, options_of};
use super::load::{self, Settings};
use super::outcome::{Interference, Outcome, Slowdown};
use super::zones::stand;

/// Moving all shards would take this many times as long as one measurement. So after both kinds of
/// write and their warm-ups, nine tenths of the moves are left.
const MOVES_TAKE: u32 = 24;
const COMMAND: &str = "compact";
const POLL: Duration = Duration::from_millis(100);

/// `moves@N`: puts and lease grants at rest, then while N shards move and N steps wait.
pub(super) async fn measure(
    endpoints: &[String],
    case: Case,
    settings: Settings,
) -> anyhow::Result<Outcome> {
    let mut bench = Bench {
        endpoints,
        settings,
        client: connect(endpoints)?,
        set: GroupName::new(&format!("{PREFIX}-moves"))?,
        sole_group: GroupName::new(&format!("{PREFIX}-sole"))?,
        count: u32::try_from(case.count)?,
        sessions: Vec::new(),
    };
    // The first replicas load all at once.
    let spec = ShardSpec {
        loads_max: bench.count,
        ..spec()
    };
    bench
        .client
        .create_shards(&bench.set, bench.count, spec)
        .await?;
    let outcome = bench.run().await;
    let cleaned = bench.clean_up().await;
    let outcome = outcome?;
    cleaned.context("delete the shards of the measurement")?;
    Ok(Outcome { case, ..outcome })
}

fn spec() -> ShardSpec {
    ShardSpec {
        replicas: 2,
        spread: Some("zone".to_owned()),
        // No leadership may move while the servers are measured at rest.
        group: GroupSpec {
            spread: false,
            ..GroupSpec::default()
        },
        ..ShardSpec::default()
    }
}

struct Bench<'a> {
    endpoints: &'a [String],
    settings: Settings,
    client: Client,
    set: GroupName,
    /// A group with a single contender, whose node an operation therefore cannot take.
    sole_group: GroupName,
    count: u32,
    sessions: Vec<Session>,
}

struct Host {
    name: NodeName,
    session: Session,
    /// How many shards it was told to delete.
    unhosted: watch::Receiver<usize>,
}

impl Bench<'_> {
    async fn run(&mut self) -> anyhow::Result<Outcome> {
        let source = self.join("source", "a", Duration::ZERO).await?;
        self.until_hosted(&source).await?;
        let other = self.join("other", "b", Duration::ZERO).await?;
        self.until_hosted(&other).await?;
        let change = ShardOrder::Change {
            set: self.set.clone(),
            spec: spec(),
        };
        self.client.steer_shards(change).await?;
        let plan = self.waiting_plan(&other).await?;
        sleep(REST).await;
        let rest = self.measure_writes().await?;

        let number = self.client.start_operation(plan).await?.number;
        let outcome = self.measure_moves(source, &rest).await;
        let found = self.client.describe_operations(None).await?.operations;
        let aborted = self
            .client
            .steer_operation(number, OperationOrder::Abort)
            .await;
        let waited = found.iter().map(|it| &it.view).any(|it| {
            (it.number, it.status, it.steps_done) == (number, OperationStatus::Running, 0)
        });
        ensure!(
            waited,
            "operation {number} did not wait throughout the measurement"
        );
        aborted.context("abort the operation of the measurement")?;
        outcome
    }

    /// Moves every replica of `source` to a new node, and measures once the first has arrived.
    async fn measure_moves(
        &mut self,
        mut source: Host,
        rest: &[Outcome; 2],
    ) -> anyhow::Result<Outcome> {
        let load_time = self.settings.time * MOVES_TAKE * spec().loads_max / self.count;
        let drain = ShardOrder::Drain {
            node: source.name.clone(),
        };
        self.client.steer_shards(drain).await?;
        self.join("target", "a", load_time).await?;
        let first = timeout(
            PATIENCE + load_time,
            source.unhosted.wait_for(|count| *count > 0),
        );
        let before = *first.await.context("wait for the first move")??;
        let [put, grant] = self.measure_writes().await?;
        let after = *source.unhosted.borrow();
        self.client
            .steer_shards(ShardOrder::Fill { node: source.name })
            .await?;
        let interference = Interference {
            put: Slowdown::new(&rest[0], &put),
            grant: Slowdown::new(&rest[1], &grant),
            moves_done: after - before,
            moves_left: (self.count as usize).saturating_sub(after),
        };
        Ok(Outcome {
            refused: put.refused + grant.refused,
            interference: Some(interference),
            ..put
        })
    }

    /// Measures `put@1`, then `grant@1`.
    async fn measure_writes(&self) -> anyhow::Result<[Outcome; 2]> {
        let measure =
            |write| load::measure(self.endpoints, Case::repeat(write, 1), write, self.settings);
        Ok([
            measure(Operation::Put).await?,
            measure(Operation::Grant).await?,
        ])
    }

    /// A compaction of each shard on `host`. Every step passes all checks but the last and most
    /// costly one: that the node's groups can do without it.
    async fn waiting_plan(&self, host: &Host) -> anyhow::Result<OperationPlan> {
        let sole = &self.sole_group;
        self.client
            .create_missing_groups(vec![(sole.clone(), GroupSpec::default())])
            .await?;
        host.session
            .contend([(sole.clone(), ContenderSpec::default())])
            .await?;
        let agent = AgentView {
            node: host.name.clone(),
            labels: BTreeMap::new(),
            commands: BTreeSet::from([COMMAND.to_owned()]),
        };
        let session = host.session.clone();
        NODES.spawn(async move { session.serve_steps(agent, |_, _| async { Ok(()) }).await });
        let shards = self.client.list_shards(Some(&self.set)).await?.shards;
        let steps = shards.into_iter().map(|view| OperationStep {
            on: StepPlace::Node(host.name.clone()),
            run: COMMAND.to_owned(),
            arguments: vec![view.shard.to_string()],
            after: StepCondition::Follows(view.shard),
        });
        let stage = OperationStage {
            name: COMMAND.to_owned(),
            is_final: false,
            steps: steps.collect(),
        };
        Ok(OperationPlan {
            title: self.set.to_string(),
            stages: vec![stage],
            ..OperationPlan::default()
        })
    }

    /// Starts a node that takes `load_time` to load a shard. It runs off the measuring thread.
    async fn join(&mut self, name: &str, zone: &str, load_time: Duration) -> anyhow::Result<Host> {
        let (client, mut options) = (connect(self.endpoints)?, options_of(name)?);
        let node = options.node.as_mut().expect("these are a node's options");
        node.labels.insert("zone".to_owned(), zone.to_owned());
        let name = node.name.clone();
        let opened = NODES.spawn(async move { client.open_session(options).await });
        let (session, events) = opened.await??;
        self.sessions.push(session.clone());
        let (count, unhosted) = watch::channel(0);
        NODES.spawn(serve(session.clone(), events, load_time, count));
        session.host_shards(&self.set, []).await?;
        Ok(Host {
            name,
            session,
            unhosted,
        })
    }

    /// Waits until a node hosts all shards, and all are led.
    async fn until_hosted(&self, host: &Host) -> anyhow::Result<()> {
        let hosted = async {
            loop {
                let list = self.client.list_shards(None).await?;
                let (mut sets, mut hosts) = (list.sets.iter(), list.hosts.iter());
                if sets.any(|it| it.set == self.set && it.moving + it.unled == 0)
                    && hosts.any(|it| it.node == host.name && it.replicas == self.count)
                {
                    return Ok(());
                }
                sleep(POLL).await;
            }
        };
        let hosted = timeout(PATIENCE, hosted).await;
        hosted.with_context(|| format!("wait until {} hosts all shards", host.name))?
    }

    async fn clean_up(self) -> anyhow::Result<()> {
        for session in self.sessions {
            session.close().await?;
        }
        self.client
            .steer_shards(ShardOrder::Delete { set: self.set })
            .await?;
        self.client.delete_group(&self.sole_group, None).await?;
        Ok(())
    }
}

/// A node without data: loading is a timer, and handovers are answered at once.
async fn serve(
    session: Session,
    mut events: SessionEvents,
    load_time: Duration,
    unhosted: watch::Sender<usize>,
) {
    let (loaded, to_contend) = mpsc::unbounded_channel();
    let contending = tokio::spawn(stand(session, to_contend));
    let mut hosted = BTreeSet::new();
    while let Some(event) = events.next().await {
        match event {
            SessionEvent::Host { shard } if hosted.insert(shard.shard.clone()) => {
                let loaded = loaded.clone();
                tokio::spawn(async move {
                    sleep(load_time).await;
                    let _ = loaded.send(shard.shard); // the measurement may be over
                });
            }
            SessionEvent::Unhost { shard } if hosted.remove(&shard) => {
                unhosted.send_modify(|count| *count += 1);
            }
            SessionEvent::CatchUp { leadership } => drop(leadership.ready(Position(0))),
            SessionEvent::HandoverRequested { leadership, .. } => drop(leadership.release(None)),
            _ => {}
        }
    }
    contending.abort();
}
