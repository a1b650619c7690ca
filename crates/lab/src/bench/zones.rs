//! Measures how soon all shards are led again after a zone is lost.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use quorate_client::api::{ContenderSpec, GroupSpec, NodeSpec, ShardHostView};
use quorate_client::{Client, Session, SessionEvent, SessionOptions, ShardOrder, ShardSpec};
use quorate_types::{GroupName, NodeName};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::case::Case;
use super::groups::{Led, PATIENCE, PREFIX, connect, hear};
use super::outcome::Outcome;
use super::usage::Usage;

const ZONES: [&str; 3] = ["a", "b", "c"];
const NODES_PER_ZONE: usize = 4;
/// TTL of the nodes that are lost. The figures contain it.
const LOST_TTL: Duration = Duration::from_secs(5);
/// None of the others may expire while all processors are busy.
const TTL: Duration = Duration::from_secs(30);
const LOOK: Duration = Duration::from_millis(100);

/// `lose-zone@N`: three zones with four nodes each host N shards. The one that leads them all is lost.
pub(super) async fn measure(endpoints: &[String], case: Case) -> anyhow::Result<Outcome> {
    let client = connect(endpoints)?;
    let set = GroupName::new(PREFIX)?;
    let spec = ShardSpec {
        spread: Some("zone".to_owned()),
        loads_max: u32::try_from(case.count)?,
        // The first zone is to go on leading them all.
        group: GroupSpec {
            spread: false,
            ..GroupSpec::default()
        },
        ..ShardSpec::default()
    };
    client
        .create_shards(&set, u32::try_from(case.count)?, spec)
        .await?;
    let outcome = lose_zone(endpoints, case, &client, &set).await;
    let deleted = client.steer_shards(ShardOrder::Delete { set }).await;
    let outcome = outcome?;
    deleted.context("delete the shards of the measurement")?;
    Ok(outcome)
}

async fn lose_zone(
    endpoints: &[String],
    case: Case,
    client: &Client,
    set: &GroupName,
) -> anyhow::Result<Outcome> {
    let (told, mut heard) = mpsc::unbounded_channel();
    // All that runs on it ends at once, as if its machines had lost power.
    let lost_zone = Runtime::new().context("start a runtime for the zone")?;
    let lost = join(connect(endpoints)?, set.clone(), ZONES[0], LOST_TTL, None);
    let lost = lost_zone.spawn(lost).await??;
    until_settled(client, lost.len()).await?;
    let mut sessions = Vec::new();
    for zone in &ZONES[1..] {
        let (client, told) = (client.clone(), Some(told.clone()));
        sessions.extend(join(client, set.clone(), zone, TTL, told).await?);
    }
    until_settled(client, ZONES.len() * NODES_PER_ZONE).await?;
    while heard.try_recv().is_ok() {}
    let (before, begin) = (Usage::of(endpoints).await?, Instant::now());
    lost_zone.shutdown_background();
    let samples = hear(&mut heard, case.count).await?;
    let (took, after) = (begin.elapsed(), Usage::of(endpoints).await?);
    drop(lost);
    for session in sessions {
        session.close().await?;
    }
    Ok(Outcome::new(case, samples, took, &before, &after))
}

/// Waits until so many nodes host the shards, and all are led.
async fn until_settled(client: &Client, nodes: usize) -> anyhow::Result<()> {
    let until = Instant::now() + PATIENCE;
    while Instant::now() < until {
        let list = client.list_shards(None).await?;
        let is_settled = list.sets.iter().all(|set| set.moving + set.unled == 0);
        let is_used = |host: &ShardHostView| host.replicas > 0;
        if is_settled && list.hosts.len() == nodes && list.hosts.iter().all(is_used) {
            return Ok(());
        }
        sleep(LOOK).await;
    }
    bail!("the shards are not all hosted and led after {PATIENCE:?}")
}

/// Starts the nodes of a zone. They tell when they begin to lead a shard.
async fn join(
    client: Client,
    set: GroupName,
    zone: &str,
    ttl: Duration,
    told: Option<mpsc::UnboundedSender<Led>>,
) -> anyhow::Result<Vec<Session>> {
    let mut sessions = Vec::new();
    for number in 0..NODES_PER_ZONE {
        let mut spec = NodeSpec::new(NodeName::new(&format!("{PREFIX}-{zone}{number}"))?);
        spec.labels.insert("zone".to_owned(), zone.to_owned());
        let options = SessionOptions {
            ttl,
            ..SessionOptions::for_node(spec)
        };
        let (session, mut events) = client.open_session(options).await?;
        let (host, hosted) = mpsc::unbounded_channel();
        tokio::spawn(stand(session.clone(), hosted));
        let told = told.clone();
        tokio::spawn(async move {
            while let Some(event) = events.next().await {
                match (event, &told) {
                    (SessionEvent::Host { shard }, _) => drop(host.send(shard.shard)),
                    (SessionEvent::Active { .. }, Some(told)) => {
                        // Nobody listens after the measurement.
                        let _ = told.send((Instant::now(), 1));
                    }
                    _ => {}
                }
            }
        });
        session.host_shards(&set, []).await?;
        sessions.push(session);
    }
    Ok(sessions)
}

/// Stands for all shards that a node hosts, many at a time.
pub(super) async fn stand(session: Session, mut hosted: mpsc::UnboundedReceiver<GroupName>) {
    let mut shards = Vec::new();
    while hosted.recv_many(&mut shards, usize::MAX).await > 0 {
        let entries = shards.drain(..).map(|it| (it, ContenderSpec::default()));
        if let Err(error) = session.contend(entries).await {
            tracing::warn!(%error, "a node of the measurement cannot stand for its shards");
        }
    }
}
