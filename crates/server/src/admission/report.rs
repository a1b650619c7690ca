//! Keeps admission's view of this server up to date, and tells the cluster of an overload.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_consensus::{PeerState, Role};
use quorate_replica::admission::Use;
use quorate_types::{ClusterMode, Revision};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::cgroup::Cgroups;
use super::trailing::{self, Trailing};
use crate::api::ApiState;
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
pub(crate) async fn follow_forever(api: Arc<ApiState>) {
    tokio::join!(
        sample_memory(&api),
        end_slow_streams(&api),
        sample_groups(&api),
        sample_queues(&api),
        sample_lag(&api),
        report(&api)
    );
}

async fn sample_memory(api: &ApiState) {
    let memory = &api.calls.admission.memory;
    loop {
        // A container's limit can be changed while it runs.
        let cgroups = Cgroups::find();
        if memory.ledger().shortage().is_some() {
            release_free_pages();
        }
        let began = Instant::now();
        while began.elapsed() < LIMIT_INTERVAL {
            memory.set_limit(cgroups.limit());
            api.calls.admission.footprints.check_memory();
            memory.note_leased_keys(api.publisher.version().state.kv().leased_key_count());
            let ledger = memory.ledger();
            (api.metrics.memory_limit_bytes).set(ledger.limit.unwrap_or(0) as f64);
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
async fn end_slow_streams(api: &ApiState) {
    let (admission, warnings) = (&api.calls.admission, Throttle::default());
    loop {
        sleep(STREAMS_INTERVAL).await;
        let streams = Arc::clone(&admission.slow_streams);
        streams.note_compacted(api.publisher.version().state.kv().compacted());
        let are_others_refused = !admission.memory.allows(Use::LaggingStreams);
        let end_slow = move || streams.end(Instant::now(), are_others_refused);
        if !admission.memory.allows(Use::SlowStreams)
            && let Ok(count @ 1..) = spawn_blocking(end_slow).await
        {
            api.metrics.http_slow_streams.increment(count as u64);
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
async fn sample_groups(api: &ApiState) {
    let (memory, mut seen) = (&api.calls.admission.memory, None);
    let mut changes = api.publisher.changes();
    loop {
        let (began, version) = (Instant::now(), api.publisher.version());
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
        } else if let Ok((keys, specs)) = spawn_blocking(measure).await {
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
async fn sample_lag(api: &ApiState) {
    let mut changes = api.publisher.changes();
    let (mut trailing, mut is_outrun) = (Trailing::default(), false);
    while is_outrun || changes.changed().await.is_ok() {
        let Some(status) = api.calls.status().await else {
            return;
        };
        // A flood could compact the log behind each snapshot before that has arrived.
        let sends_snapshot = status.progress.iter().any(|peer| {
            matches!(peer.state, PeerState::Snapshot { .. })
                && crate::clock::now().since(peer.heard_at) < PEER_SILENCE_MAX
        });
        let round_trip = api.calls.admission.round_trip();
        let configuration = Arc::clone(&api.membership.borrow().configuration);
        let voters = (status.progress.iter())
            .filter(|peer| configuration.is_voter(peer.id) && !configuration.is_drained(peer.id));
        let stored = voters.clone().map(|peer| (peer.id, peer.matched));
        let trails = trailing.check(Instant::now(), round_trip, status.commit, stored);
        let mut silences = voters.map(|peer| crate::clock::now().since(peer.heard_at));
        let is_away = silences.any(|silence| trailing::is_briefly_away(silence, round_trip));
        is_outrun = sends_snapshot || trails || is_away;
        if is_outrun && api.publisher.version().state.overload().mode() == ClusterMode::Degraded {
            api.calls.admission.memory.lag.note_outrun(Instant::now());
        }
        let (since, mut applied) = (
            Instant::now(),
            std::pin::pin!(api.publisher.reached(status.commit, Revision::ZERO)),
        );
        while crate::witness::refusal(api).is_none()
            && timeout(LAG_INTERVAL, &mut applied).await.is_err()
        {
            api.calls
                .admission
                .memory
                .lag
                .note_wait(since, Instant::now());
        }
        sleep(LAG_INTERVAL.saturating_sub(since.elapsed())).await;
    }
}

async fn sample_queues(api: &ApiState) {
    let (admission, mut was_overloaded) = (&api.calls.admission, false);
    let mut users = BTreeMap::new();
    loop {
        sleep(Duration::from_secs(1)).await;
        let round_trips = api.peers.round_trips(Instant::now());
        let farthest = round_trips.iter().map(|(_, trip)| trip.least).max();
        admission.note_round_trip(farthest.unwrap_or_default());
        api.contact.note_round_trip(farthest.unwrap_or_default());
        admission.footprints.update_metric();
        let overload = admission.overload();
        api.metrics.overloaded.set(u8::from(overload.is_some()));
        users.values_mut().for_each(|requests| *requests = 0);
        for (flow, requests) in overload.iter().flat_map(|_| admission.heaviest()) {
            if users.len() < USERS_MAX || users.contains_key(&flow.user) {
                *users.entry(flow.user).or_default() += requests;
            }
        }
        for (user, requests) in &users {
            (api.metrics.heaviest_caller(user.as_str())).set(*requests as f64);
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

async fn report(api: &ApiState) {
    loop {
        sleep(REPORT_INTERVAL).await;
        let leads = api.role.borrow().role == Role::Leader;
        let due = {
            let version = api.publisher.version();
            let (why, now) = (api.calls.admission.overload(), version.cluster_time_now());
            (version.state.overload()).due_report((api.own, leads), why, now)
        };
        if let Some(command) = due {
            api.report_load(command).await;
        }
    }
}
