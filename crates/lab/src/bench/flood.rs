//! Floods, and what they do to a client that keeps a lease alive and to a quiet writer.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::ensure;
use quorate_wire::etcd::etcdserverpb as pb;
use serde::Serialize;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::bystander::Bystander;
use super::case::{Case, Flood};
use super::groups;
use super::light::{Connection, Method, Refused};
use super::load::{Settings, connect, methods};
use super::outcome::{Outcome, Samples};
use super::usage::Usage;
use crate::output;

const KEYS: usize = 40_000;
/// The most operations in one transaction.
const BATCH: usize = 128;
const LARGE_BYTES: usize = 200_000;
/// The deadline of each request of a flood.
const DEADLINE: Duration = Duration::from_secs(5);
const CALM_TIMEOUT: Duration = Duration::from_secs(120);
const QUIET_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// What other clients felt of a flood.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Strain {
    /// `None` if the lease or its stream ended.
    keep_alive_p99_ms: Option<f64>,
    /// A write that failed counts with the deadline.
    writer_p99_ms: f64,
    /// Answers a second, as a part of those with few requests under way.
    goodput: f64,
    /// By how much the servers' term rose.
    elections: u64,
}

impl Strain {
    /// The run in which the quiet writer waited longest.
    pub(super) fn worst(runs: impl Iterator<Item = Self>) -> Option<Self> {
        runs.max_by(|a, b| a.writer_p99_ms.total_cmp(&b.writer_p99_ms))
    }
}

impl std::fmt::Display for Strain {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kept = (self.keep_alive_p99_ms).map_or("failed".to_owned(), |it| format!("{it:.0} ms"));
        write!(
            f,
            "p99 of keep-alives {kept}, of a quiet writer {:.0} ms; goodput {:.0} %; {} elections",
            self.writer_p99_ms,
            self.goodput * 100.0,
            self.elections
        )
    }
}

fn put(key: String, bytes: usize) -> pb::PutRequest {
    // Snapshots compress a repeated value to nothing, which would spare the disk.
    let mut value = vec![0; bytes];
    fastrand::fill(&mut value);
    pb::PutRequest {
        key: key.into(),
        value: value.into(),
        ..Default::default()
    }
}

fn all_keys() -> pb::RangeRequest {
    pb::RangeRequest {
        key: "bench/flood/".into(),
        range_end: "bench/flood0".into(),
        ..Default::default()
    }
}

fn txn(requests: impl IntoIterator<Item = pb::request_op::Request>) -> pb::TxnRequest {
    let ops = requests
        .into_iter()
        .map(|it| pb::RequestOp { request: Some(it) });
    pb::TxnRequest {
        success: ops.collect(),
        ..Default::default()
    }
}

/// What all requests of a flood need to know.
#[derive(Clone, Copy)]
struct Load {
    settings: Settings,
    /// The revision of the first of the keys.
    filled_from: i64,
}

/// `ListGroupsRequest`, for a full page.
#[derive(prost::Message)]
struct ListGroups {
    #[prost(string, tag = "2")]
    prefix: String,
}

/// `WatchResponse`, with events that are only counted.
#[derive(prost::Message)]
struct Events {
    #[prost(bool, tag = "4")]
    canceled: bool,
    #[prost(message, repeated, tag = "11")]
    events: Vec<()>,
}

/// Watches until the creation of each key has arrived.
async fn watch_all(method: &Method, start_revision: i64) -> Result<(), Refused> {
    let pb::RangeRequest { key, range_end, .. } = all_keys();
    let create = pb::WatchCreateRequest {
        key,
        range_end,
        start_revision,
        ..Default::default()
    };
    let request = pb::WatchRequest {
        request_union: Some(pb::watch_request::RequestUnion::CreateRequest(create)),
    };
    let ((_up, mut down), mut count) = (method.stream(&request).await?, 0);
    while count < KEYS {
        let told = down.next::<Events>().await?.filter(|it| !it.canceled);
        count += told
            .ok_or_else(|| Refused("the watch ended".into()))?
            .events
            .len();
    }
    Ok(())
}

/// `WatchGroupsRequest`.
#[derive(prost::Message)]
struct WatchGroups {
    #[prost(string, tag = "1")]
    prefix: String,
}

/// `WatchItem`, without its groups.
#[derive(prost::Message)]
struct WatchItem {
    #[prost(message, optional, tag = "2")]
    snapshot_end: Option<()>,
}

/// Watches the groups until their snapshot has arrived.
async fn watch_groups(method: &Method) -> Result<(), Refused> {
    let prefix = groups::PREFIX.to_owned();
    let mut down = method.answers(&WatchGroups { prefix }).await?;
    while let Some(item) = down.next::<WatchItem>().await? {
        if item.snapshot_end.is_some() {
            return Ok(());
        }
    }
    Err(Refused("the watch ended".into()))
}

/// Servers do not end a watch at its deadline.
async fn within_deadline(watch: impl Future<Output = Result<(), Refused>>) -> Result<(), Refused> {
    let ended = tokio::time::timeout(DEADLINE, watch).await;
    ended.unwrap_or_else(|_| Err(Refused("the watch was too slow".into())))
}

impl Flood {
    /// Whether it drops the history of all keys while it runs.
    pub(super) fn compacts(self) -> bool {
        matches!(self, Self::Large | Self::Small)
    }

    fn method(self) -> &'static str {
        match self {
            Self::Large | Self::Small => "etcdserverpb.KV/Put",
            Self::Txn => "etcdserverpb.KV/Txn",
            Self::Read => "etcdserverpb.KV/Range",
            Self::Watch => "etcdserverpb.Watch/Watch",
            Self::List => "quorate.v1.Quorate/ListGroups",
            Self::Groups => "quorate.v1.Quorate/WatchGroups",
        }
    }

    fn group_count(self) -> usize {
        match self {
            Self::List => 1_000,
            Self::Groups => 10_000,
            _ => 0,
        }
    }

    /// Enough requests under way to keep the servers busy.
    fn light_count(self) -> usize {
        match self {
            Self::Small => 128,
            _ => 6,
        }
    }

    /// Sends one request. Its answer is not decoded, to leave the processors to the servers.
    async fn send(self, method: &Method, worker: usize, load: Load) -> Result<(), Refused> {
        use pb::request_op::Request::{RequestPut, RequestRange};
        let (key, size) = (
            format!("bench/written/{}", worker % 100),
            load.settings.size,
        );
        match self {
            Self::Large => method.call(&put(key, LARGE_BYTES)).await,
            Self::Small => method.call(&put(key, size)).await,
            Self::Read => method.call(&all_keys()).await,
            Self::Watch => within_deadline(watch_all(method, load.filled_from)).await,
            Self::Groups => within_deadline(watch_groups(method)).await,
            Self::List => {
                let prefix = groups::PREFIX.to_owned();
                method.call(&ListGroups { prefix }).await
            }
            Self::Txn => {
                let newest = pb::RangeRequest {
                    limit: 1,
                    sort_order: pb::range_request::SortOrder::Descend.into(),
                    sort_target: pb::range_request::SortTarget::Mod.into(),
                    ..all_keys()
                };
                let ops = [RequestRange(newest), RequestPut(put(key, size))];
                method.call(&txn(ops)).await
            }
        }
    }

    /// Keeps `count` requests under way, on connections of their own. Counts what ends in time.
    async fn run(self, endpoints: &[String], count: usize, load: Load) -> anyhow::Result<Samples> {
        let settings = load.settings;
        let methods = methods(&connect(endpoints).await?, self.method());
        let begin = Instant::now() + settings.time / 5;
        let (end, mut workers) = (begin + settings.time, JoinSet::new());
        for worker in 0..count {
            let method = methods[worker % methods.len()]
                .clone()
                .with_deadline(DEADLINE);
            workers.spawn(async move {
                let mut samples = Samples::default();
                while Instant::now() < end {
                    let asked = Instant::now();
                    match self.send(&method, worker, load).await {
                        Ok(()) if (begin..end).contains(&Instant::now()) => {
                            samples.note(asked.elapsed());
                        }
                        Ok(()) => {}
                        Err(refused) => {
                            samples.refuse(refused);
                            tokio::time::sleep(RETRY_INTERVAL).await;
                        }
                    }
                }
                samples
            });
        }
        let mut all = Samples::default();
        workers
            .join_all()
            .await
            .into_iter()
            .for_each(|it| all.add(it));
        Ok(all)
    }
}

/// Writes ten times a second until `done`. Returns the durations, and how far the term rose.
async fn write_quietly(connections: &[Connection], done: &Cell<bool>) -> (Samples, u64) {
    let (mut samples, mut terms) = (Samples::default(), Vec::new());
    for method in methods(connections, "etcdserverpb.KV/Put").iter().cycle() {
        let (method, asked) = (method.clone().with_deadline(DEADLINE), Instant::now());
        let answer = method
            .call::<pb::PutResponse>(&put("bench/quiet".into(), 1))
            .await;
        samples.note(if answer.is_ok() {
            asked.elapsed()
        } else {
            DEADLINE
        });
        terms.extend(answer.ok().and_then(|it| Some(it.header?.raft_term)));
        if done.get() {
            break;
        }
        tokio::time::sleep_until((asked + QUIET_INTERVAL).into()).await;
    }
    let rise = terms.iter().max().zip(terms.iter().min());
    (samples, rise.map_or(0, |(last, first)| last - first))
}

/// Waits until the servers have worked off what an earlier flood has left.
async fn await_calm(connections: &[Connection]) -> anyhow::Result<()> {
    let end = Instant::now() + CALM_TIMEOUT;
    for method in methods(connections, "etcdserverpb.KV/Put").iter() {
        let (method, request) = (
            method.clone().with_deadline(DEADLINE),
            put("bench/quiet".into(), 1),
        );
        while let Err(refused) = method.call::<()>(&request).await {
            ensure!(Instant::now() < end, "the servers take no write: {refused}");
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
    Ok(())
}

/// Runs both bystanders until `ebbed`. On the flood's thread, they would wait for its tasks.
fn observe(
    endpoints: &[String],
    ready: oneshot::Sender<()>,
    ebbed: oneshot::Receiver<()>,
) -> anyhow::Result<Strain> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let (bystander, connections) = (
            Bystander::connect(endpoints).await?,
            connect(endpoints).await?,
        );
        let _ = ready.send(());
        let done = Cell::new(false);
        let ending = async {
            let _ = ebbed.await;
            done.set(true);
        };
        let (kept, (mut written, elections), ()) = tokio::join!(
            bystander.keep_alive(&done),
            write_quietly(&connections, &done),
            ending
        );
        Ok(Strain {
            keep_alive_p99_ms: kept.ok().map(|mut it| it.percentile_ms(0.99)),
            writer_p99_ms: written.percentile_ms(0.99),
            goodput: 0.0,
            elections,
        })
    })
}

pub(super) async fn measure(
    endpoints: &[String],
    case: Case,
    flood: Flood,
    settings: Settings,
) -> anyhow::Result<Outcome> {
    let connections = connect(endpoints).await?;
    await_calm(&connections).await?;
    let fill = connections[0].method("etcdserverpb.KV/Txn");
    let mut filled_from = None;
    for first in (0..KEYS).step_by(BATCH) {
        let keys = (first..KEYS.min(first + BATCH)).map(|it| format!("bench/flood/{it:05}"));
        let puts = keys.map(|key| pb::request_op::Request::RequestPut(put(key, settings.size)));
        let answer: pb::TxnResponse = fill.call(&txn(puts)).await?;
        filled_from = filled_from.or(answer.header.map(|it| it.revision));
    }
    let load = |time| Load {
        settings: Settings { time, ..settings },
        filled_from: filled_from.unwrap_or(1),
    };
    let listed = groups::names(0..flood.group_count());
    let client = groups::connect(endpoints)?;
    if !listed.is_empty() {
        groups::create(&client, &listed).await?;
    }
    let measuring = async {
        let time = settings.time.min(Duration::from_secs(5));
        let light = flood
            .run(endpoints, flood.light_count(), load(time))
            .await?;
        await_calm(&connections).await?;
        let (before, (ebbing, ebbed)) = (Usage::of(endpoints).await?, oneshot::channel());
        let observed = endpoints.to_vec();
        let (ready, is_ready) = oneshot::channel();
        let observing = tokio::task::spawn_blocking(move || observe(&observed, ready, ebbed));
        // If it fails instead, its error is returned below.
        let _ = is_ready.await;
        let samples = flood.run(endpoints, case.count, load(settings.time)).await;
        drop(ebbing);
        let strain = observing.await??;
        let samples = samples?;
        if samples.is_empty() {
            output::note(format!("{case}: nothing was answered: {}", samples.why()));
        }
        let after = Usage::of(endpoints).await?;
        let mut outcome = Outcome::new(case, samples, settings.time, &before, &after);
        outcome.strain = Some(Strain {
            goodput: outcome.per_second * time.as_secs_f64() / light.len().max(1) as f64,
            ..strain
        });
        Ok(outcome)
    };
    let outcome = tokio::select! {
        outcome = measuring => outcome,
        never = compact_forever(&connections[0]), if flood.compacts() => match never {},
    };
    groups::delete(&client, listed).await?;
    outcome
}

/// Compacts once a second. Otherwise large values fill the quota, and a growing history slows small
/// puts, which skews the comparison with the earlier light load.
async fn compact_forever(connection: &Connection) -> std::convert::Infallible {
    let [status, compact] = ["Maintenance/Status", "KV/Compact"]
        .map(|it| connection.method(&format!("etcdserverpb.{it}")));
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let answer = status
            .call::<pb::StatusResponse>(&pb::StatusRequest {})
            .await;
        if let Some(pb::ResponseHeader { revision, .. }) = answer.ok().and_then(|it| it.header) {
            let request = pb::CompactionRequest {
                revision,
                physical: false,
            };
            // The next round tries again.
            let _ = compact.call::<()>(&request).await;
        }
    }
}
