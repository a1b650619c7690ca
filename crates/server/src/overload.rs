//! Keeps admission's view of this server up to date, and tells the cluster of an overload.

mod trailing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_consensus::{PeerState, Role};
use quorate_replica::admission::Use;
use quorate_types::{ClusterMode, Revision};
use tokio::time::{sleep, timeout};

use self::trailing::Trailing;
use crate::admission::cgroup::Cgroups;
use crate::peer::Peers;
use crate::replica::ReplicaHandle;
use crate::tasks;
use crate::throttle::Throttle;

const MEMORY_INTERVAL: Duration = Duration::from_millis(25);
/// No flood takes this much within seconds, so with more left memory is read less often.
const AMPLE_BYTES: u64 = 4 << 30;
const LAG_INTERVAL: Duration = Duration::from_millis(20);
const PEER_SILENCE_MAX: Duration = Duration::from_secs(1);
const LIMIT_INTERVAL: Duration = Duration::from_secs(2);
const STREAMS_INTERVAL: Duration = Duration::from_secs(1);
const GROUPS_INTERVAL: Duration = Duration::from_millis(100);
/// A visit of all groups is followed by a rest that is this many times as long.
const GROUPS_REST: u32 = 20;
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Most users that get a series in the metrics.
const USERS_MAX: usize = 100;

/// Runs until it is dropped.
pub(crate) async fn follow_forever(replica: Arc<ReplicaHandle>, peers: Arc<Peers>) {
    tokio::join!(
        sample_memory(&replica),
        end_slow_streams(&replica),
        sample_groups(&replica),
        sample_queues(&replica, &peers),
        sample_lag(&replica),
        report(&replica)
    );
}

async fn sample_memory(replica: &ReplicaHandle) {
    let memory = &replica.calls.admission.memory;
    loop {
        // A container's limit can be changed while it runs.
        let cgroups = Cgroups::find();
        if memory.ledger().shortage().is_some() {
            release_free_pages();
        }
        let began = Instant::now();
        while began.elapsed() < LIMIT_INTERVAL {
            memory.set_limit(cgroups.limit());
            replica.calls.admission.footprints.check_memory();
            memory.note_leased_keys(replica.version().state.kv().leased_key_count());
            let ledger = memory.ledger();
            (replica.metrics.memory_limit_bytes).set(ledger.limit.unwrap_or(0) as f64);
            let is_ample = (ledger.limit).is_none_or(|limit| limit > ledger.in_use() + AMPLE_BYTES);
            sleep(if is_ample {
                LIMIT_INTERVAL
            } else {
                MEMORY_INTERVAL
            })
            .await;
        }
    }
}

/// Ends the streams of slow readers once memory is half full, or others cannot catch up.
async fn end_slow_streams(replica: &ReplicaHandle) {
    let (admission, warnings) = (&replica.calls.admission, Throttle::default());
    loop {
        sleep(STREAMS_INTERVAL).await;
        let streams = Arc::clone(&admission.slow_streams);
        streams.note_compacted(replica.version().state.kv().compacted());
        let are_others_refused = !admission.memory.allows(Use::LaggingStreams);
        let end_slow = move || streams.end(Instant::now(), are_others_refused);
        if !admission.memory.allows(Use::SlowStreams)
            && let Ok(count @ 1..) = tasks::spawn_blocking(end_slow).await
        {
            replica.metrics.http_slow_streams.increment(count as u64);
            if warnings.allows() {
                tracing::warn!(
                    count,
                    "reset streams that are read too slowly, to free their memory"
                );
            }
        }
    }
}

/// Keeps the reserve for elections, and the size of the groups in a snapshot, up to date.
async fn sample_groups(replica: &ReplicaHandle) {
    let (memory, mut seen) = (&replica.calls.admission.memory, None);
    let mut changes = replica.publisher.changes();
    loop {
        let (began, version) = (Instant::now(), replica.version());
        let revision = version.state.revision();
        let measure = move || {
            let state = &version.state;
            (
                state.groups().group_keys_bytes_max(),
                state.groups().stored_specs_bytes(),
            )
        };
        if seen.replace(revision) == Some(revision) {
            drop(measure);
        } else if let Ok((keys, specs)) = tasks::spawn_blocking(measure).await {
            memory.note_group_keys(keys);
            memory.note_stored_specs(specs);
        }
        sleep((began.elapsed() * GROUPS_REST).clamp(GROUPS_INTERVAL, LIMIT_INTERVAL)).await;
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// mimalloc returns free pages to the system only during later work, of which a server that
/// refuses writes has little. The end of a thread is such work, and needs no `unsafe`.
fn release_free_pages() {
    let thread = std::thread::Builder::new().name("release".into());
    // If no thread can be started, the next interval tries again.
    drop(thread.spawn(|| drop(std::hint::black_box(Box::new(0_u8)))));
}

/// Samples how long committed entries wait to be applied. It sleeps while nothing is applied.
async fn sample_lag(replica: &ReplicaHandle) {
    let lag = &replica.calls.admission.memory.lag;
    let mut changes = replica.publisher.changes();
    let (mut trailing, mut is_outrun) = (Trailing::default(), false);
    while is_outrun || changes.changed().await.is_ok() {
        let Some(status) = replica.calls.status().await else {
            return;
        };
        // A flood could compact the log behind each snapshot before that has arrived.
        let sends_snapshot = status.progress.iter().any(|peer| {
            matches!(peer.state, PeerState::Snapshot { .. })
                && crate::clock::now().since(peer.heard_at) < PEER_SILENCE_MAX
        });
        let round_trip = replica.calls.admission.round_trip();
        let configuration = Arc::clone(&replica.membership.borrow().configuration);
        let voters = (status.progress.iter())
            .filter(|peer| configuration.is_voter(peer.id) && !configuration.is_drained(peer.id));
        let stored = voters.clone().map(|peer| (peer.id, peer.matched));
        let trails = trailing.check(Instant::now(), round_trip, status.commit, stored);
        let mut silences = voters.map(|peer| crate::clock::now().since(peer.heard_at));
        let is_away = silences.any(|silence| trailing::is_briefly_away(silence, round_trip));
        is_outrun = sends_snapshot || trails || is_away;
        if is_outrun && replica.version().state.overload().mode() == ClusterMode::Degraded {
            lag.note_outrun(Instant::now());
        }
        let (since, mut applied) = (
            Instant::now(),
            std::pin::pin!(replica.publisher.reached(status.commit, Revision::ZERO)),
        );
        while crate::witness::refusal(replica).is_none()
            && timeout(LAG_INTERVAL, &mut applied).await.is_err()
        {
            lag.note_wait(since, Instant::now());
        }
        sleep(LAG_INTERVAL.saturating_sub(since.elapsed())).await;
    }
}

async fn sample_queues(replica: &ReplicaHandle, peers: &Peers) {
    let (admission, mut was_overloaded) = (&replica.calls.admission, false);
    let mut users = BTreeMap::new();
    loop {
        sleep(Duration::from_secs(1)).await;
        let round_trips = peers.round_trips(Instant::now());
        let farthest = round_trips.iter().map(|(_, trip)| trip.least).max();
        let farthest = farthest.unwrap_or_default();
        admission.note_round_trip(farthest);
        replica.contact.note_round_trip(farthest);
        admission.footprints.update_metric();
        let overload = admission.overload();
        replica.metrics.overloaded.set(u8::from(overload.is_some()));
        users.values_mut().for_each(|requests| *requests = 0);
        for (flow, requests) in overload.iter().flat_map(|_| admission.heaviest()) {
            if users.len() < USERS_MAX || users.contains_key(&flow.user) {
                *users.entry(flow.user).or_default() += requests;
            }
        }
        for (user, requests) in &users {
            (replica.metrics.heaviest_caller(user.as_str())).set(*requests as f64);
        }
        match (
            std::mem::replace(&mut was_overloaded, overload.is_some()),
            overload,
        ) {
            (false, Some(why)) => tracing::warn!(why, "this server is overloaded"),
            (true, None) => tracing::info!("the overload is over"),
            _ => {}
        }
    }
}

async fn report(replica: &ReplicaHandle) {
    loop {
        sleep(REPORT_INTERVAL).await;
        let leads = replica.role.borrow().role == Role::Leader;
        let due = {
            let version = replica.version();
            let (why, now) = (
                replica.calls.admission.overload(),
                version.cluster_time_now(),
            );
            (version.state.overload()).due_report((replica.own, leads), why, now)
        };
        if let Some(command) = due {
            replica.report_load(command).await;
        }
    }
}
