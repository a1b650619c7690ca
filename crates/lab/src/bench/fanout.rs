//! Measures how soon many clients hear of one change.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_wire::etcd::{etcdserverpb as pb, mvccpb};
use tokio::task::JoinSet;

use super::case::Case;
use super::light::{Connection, Down, Up};
use super::load::{Settings, connect, grant, methods};
use super::outcome::{Outcome, Samples};
use super::usage::Usage;

/// Writes a second while watchers are told.
const WRITES: u64 = 300;
/// The key that is watched.
const WATCHED: &str = "bench/watched";
/// Maximum time between two answers.
const PATIENCE: Duration = Duration::from_secs(30);

/// Measures from the moment a write is sent until each of the watchers has it.
pub(super) async fn watch(
    endpoints: &[String],
    case: Case,
    settings: Settings,
) -> anyhow::Result<Outcome> {
    let connections = connect(endpoints).await?;
    let put = methods(&connections, "etcdserverpb.KV/Put");
    let writes = settings.time.as_millis() as u64 * WRITES / 1_000;
    let sent: Arc<Mutex<Vec<Instant>>> = Arc::default();
    let mut watchers = JoinSet::new();
    for (up, down) in self::watchers(&connections, case.count, WATCHED).await? {
        watchers.spawn(hear(up, down, Arc::clone(&sent), writes));
    }
    let before = Usage::of(endpoints).await?;
    let begin = Instant::now();
    let mut writers = JoinSet::new();
    for n in 0..writes {
        tokio::time::sleep_until((begin + Duration::from_secs(n) / WRITES as u32).into()).await;
        let mut value = n.to_be_bytes().to_vec();
        value.resize(settings.size.max(8), b'v');
        let request = pb::PutRequest {
            key: WATCHED.into(),
            value: value.into(),
            ..Default::default()
        };
        sent.lock()
            .expect("nobody panics with it")
            .push(Instant::now());
        let put = put[n as usize % put.len()].clone();
        writers.spawn(async move { put.call::<pb::PutResponse>(&request).await });
    }
    while let Some(done) = writers.join_next().await {
        done?.context("write a watched key")?;
    }
    let mut samples = Samples::default();
    while let Some(done) = watchers.join_next().await {
        samples.add(done??);
    }
    let took = begin.elapsed();
    let after = Usage::of(endpoints).await?;
    Ok(Outcome::new(case, samples, took, &before, &after))
}

/// A watcher. Returns when it has received all writes.
async fn hear(
    _up: Up,
    mut down: Down,
    sent: Arc<Mutex<Vec<Instant>>>,
    writes: u64,
) -> anyhow::Result<Samples> {
    let mut samples = Samples::default();
    let mut heard = 0;
    while heard < writes {
        let told = next(&mut down).await?;
        let now = Instant::now();
        for event in told.events {
            let value = event.kv.context("an event without its key")?.value;
            let n = u64::from_be_bytes(value[..8].try_into().expect("eight bytes"));
            let sent = sent.lock().expect("nobody panics with it")[n as usize];
            samples.note(now - sent);
            heard += 1;
        }
    }
    Ok(samples)
}

/// Measures from the revocation of a leader's lease until each candidate has seen the leader's key
/// disappear, as in the elections of etcd's clients.
pub(super) async fn elect(
    endpoints: &[String],
    case: Case,
    settings: Settings,
) -> anyhow::Result<Outcome> {
    const LEADER: &str = "bench/leader";
    let connections = connect(endpoints).await?;
    let put = methods(&connections, "etcdserverpb.KV/Put");
    let revoke = methods(&connections, "etcdserverpb.Lease/LeaseRevoke");
    let mut candidates = watchers(&connections, case.count, LEADER).await?;
    let before = Usage::of(endpoints).await?;
    let begin = Instant::now();
    let mut samples = Samples::default();
    while begin.elapsed() < settings.time {
        let id = grant(&connections, 1).await?[0];
        let lead = pb::PutRequest {
            key: LEADER.into(),
            lease: id,
            ..Default::default()
        };
        put[0].call::<pb::PutResponse>(&lead).await?;
        // Or the revocation would queue behind these events.
        for (_, down) in &mut candidates {
            next(down).await?;
        }
        let mut told: FuturesUnordered<_> = candidates
            .iter_mut()
            .map(async |(_, down)| {
                while !deleted(&next(down).await?) {}
                anyhow::Ok(Instant::now())
            })
            .collect();
        // All candidates wait before the clock starts.
        let early = tokio::task::unconstrained(told.next()).now_or_never();
        ensure!(early.is_none(), "a watch of the leader's key ended early");
        let (request, asked) = (pb::LeaseRevokeRequest { id }, Instant::now());
        let revoked = revoke[0].call::<pb::LeaseRevokeResponse>(&request);
        let (revoked, told) = tokio::join!(revoked, told.collect::<Vec<_>>());
        revoked?;
        for at in told {
            samples.note(at? - asked);
        }
    }
    let after = Usage::of(endpoints).await?;
    Ok(Outcome::new(
        case,
        samples,
        begin.elapsed(),
        &before,
        &after,
    ))
}

fn deleted(told: &pb::WatchResponse) -> bool {
    let delete = i32::from(mvccpb::event::EventType::Delete);
    told.events.iter().any(|event| event.r#type == delete)
}

/// Opens watches of a key, spread over the servers.
pub(super) async fn watchers(
    connections: &[Connection],
    count: usize,
    key: &str,
) -> anyhow::Result<Vec<(Up, Down)>> {
    let watch = methods(connections, "etcdserverpb.Watch/Watch");
    let mut watchers = Vec::new();
    for at in 0..count {
        let create = pb::WatchCreateRequest {
            key: key.to_owned().into(),
            ..Default::default()
        };
        let request = pb::WatchRequest {
            request_union: Some(pb::watch_request::RequestUnion::CreateRequest(create)),
        };
        let (up, mut down) = watch[at % watch.len()].stream(&request).await?;
        next(&mut down).await?;
        watchers.push((up, down));
    }
    Ok(watchers)
}

/// The next message of a watch.
async fn next(down: &mut Down) -> anyhow::Result<pb::WatchResponse> {
    let next = tokio::time::timeout(PATIENCE, down.next()).await;
    next.context("wait for an event")??.context("a watch ended")
}
