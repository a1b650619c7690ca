//! Notes this server's own growth, and the pauses and cuts that cost it the leadership.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_consensus::Role;
use quorate_replica::Status;
use quorate_types::Time;
use tokio::time::{Instant, sleep};

use super::{EVENTS_MAX, History, LostElection, Sample, lock, push_bounded};
use crate::admission::memory::EXPIRY_BYTES;
use crate::peer::Peers;
use crate::warnings::ServerWarnings;
use crate::{clock, tasks};

const SAVE_INTERVAL_S: u64 = 60;
/// An outage is saved sooner, since another one may follow.
const NEWS_INTERVAL_S: u64 = 3;
/// Samples are kept for three days, about this many for each doubling of their age.
const SAMPLES_PER_DOUBLING: u64 = 32;
const SAMPLE_AGE_S_MAX: u64 = 3 * 86_400;
/// For how many minutes the histogram of syncs is remembered.
const SYNC_MINUTES: usize = 60;
/// A leader's pauses are measured to this, or to half of a shorter election timeout.
const TICK_MAX: Duration = Duration::from_millis(100);
/// A pause explains an election of which the server learns within this time.
const AFTERMATH: Duration = Duration::from_secs(1);

pub(super) fn sample(history: &History) -> Sample {
    let version = history.replica.version();
    let reserved = version.state.kv().leased_key_count() as u64 * EXPIRY_BYTES;
    Sample {
        at_ms: clock::wall().0,
        key_space_bytes: version.state.kv().size_bytes(),
        memory_bytes: crate::metrics::resident_bytes().unwrap_or(0) + reserved,
    }
}

pub(super) async fn sample_forever(history: Arc<History>, warnings: Arc<ServerWarnings>) {
    let mut saving: Option<tasks::Blocking<()>> = None;
    let mut placed_at = quorate_types::Revision::ZERO;
    let mut servers = super::timelines::ServerWatch::default();
    history.note_calls(&history.replica.metrics, clock::wall().0);
    for second in 1..u64::MAX {
        sleep(Duration::from_secs(1)).await;
        lock(&history.events).this_hour().observed_s += 1;
        history.note_calls(&history.replica.metrics, clock::wall().0);
        if let Some(status) = history.replica.calls.status().await {
            let own = warnings.for_console(&status);
            servers.look(&history, &warnings, &status, &own);
            let has_warning = status.leader.is_none() || !own.is_empty();
            (warnings.peers.own_trouble).set(status.disk_stalled.is_some(), has_warning);
            warnings.record_log_end(status.last);
        }
        let version = history.replica.version();
        if std::mem::replace(&mut placed_at, version.state.revision()) != placed_at {
            lock(&history.tracker).note_places(&version.state);
        }
        drop(version);
        if history.replica.contact.has_caught_up() {
            let mut samples = lock(&history.samples);
            samples.push((second, sample(&history)));
            samples.retain(|(at, _)| {
                let interval_s = ((second - at) / SAMPLES_PER_DOUBLING / 2).next_power_of_two();
                at.is_multiple_of(interval_s) && second - at < SAMPLE_AGE_S_MAX
            });
        }
        if second.is_multiple_of(SAVE_INTERVAL_S) {
            let syncs = (
                clock::wall().0,
                super::report::sync_buckets(&history.replica.metrics.render()),
            );
            push_bounded(&mut lock(&history.syncs), syncs, SYNC_MINUTES + 1);
        }
        // The first save makes the file that keeps the time of the last quorum.
        let is_first = saving.is_none() && history.replica.contact.has_caught_up();
        let has_news = history.has_news.load(Ordering::Relaxed);
        let interval_s = if has_news {
            NEWS_INTERVAL_S
        } else {
            SAVE_INTERVAL_S
        };
        if (is_first || second.is_multiple_of(interval_s))
            // Not awaited, since this loop tells the others of a stalled disk.
            && saving.as_ref().is_none_or(tasks::Blocking::is_finished)
        {
            let history = Arc::clone(&history);
            saving = Some(tasks::spawn_blocking(move || history.save()));
        }
    }
}

/// What a leader has noticed just before it lost its office.
#[derive(Default)]
struct Stall {
    /// Its own longest pause.
    pause: Duration,
    /// When a quorum last answered, if the next answer was overdue.
    cut_off_at: Option<Time>,
}

/// When a commit quorum last answered this leader.
fn quorum_heard_at(history: &History, status: &Status) -> Time {
    let heard_at = |id| match status.progress.iter().find(|it| it.id == id) {
        Some(peer) => peer.heard_at,
        None => clock::now(),
    };
    let known = history.replica.membership.borrow();
    known.configuration.commit_quorum_reached(heard_at)
}

fn longest_round_trip(peers: &Peers) -> Duration {
    let round_trips = peers.round_trips(std::time::Instant::now());
    let typical = round_trips.iter().map(|it| it.1.typical);
    typical.max().unwrap_or_default()
}

/// Waits until this server no longer leads.
async fn lead(history: &History, peers: &Peers, tick: Duration) -> Stall {
    let (mut stall, mut paused_at) = (Stall::default(), Instant::now());
    while history.replica.role.borrow().role == Role::Leader {
        let before = Instant::now();
        sleep(tick).await;
        let status = history.replica.calls.status().await;
        let mut late = before.elapsed().saturating_sub(tick);
        if late > stall.pause || paused_at.elapsed() > AFTERMATH {
            (stall.pause, paused_at) = (late, Instant::now());
        }
        if let Some(status) = status.filter(|it| it.role == Role::Leader) {
            let (heard_at, interval) = (
                quorum_heard_at(history, &status),
                status.pace.heartbeat_interval,
            );
            let usual = interval + longest_round_trip(peers);
            let overdue = clock::now().since(heard_at).saturating_sub(usual);
            stall.cut_off_at = (overdue > interval / 2).then_some(heard_at);
            late = late.max(overdue);
        }
        let mut events = lock(&history.events);
        let hour = events.this_hour();
        hour.pause_ms_max = hour.pause_ms_max.max(late.as_millis() as u64);
    }
    stall
}

pub(super) async fn follow_leadership(history: Arc<History>, peers: Arc<Peers>) {
    let mut role = history.replica.role.clone();
    let tick = TICK_MAX.min(history.timing.detection_min / 2);
    while role.wait_for(|it| it.role == Role::Leader).await.is_ok() {
        let stall = lead(&history, &peers, tick).await;
        if peers.has_handed_over.swap(false, Ordering::Relaxed) {
            continue;
        }
        drop(role.wait_for(|it| it.leader.is_some()).await);
        let is_replaced = role.borrow().leader != Some(history.replica.own);
        let silent = match stall.cut_off_at {
            _ if is_replaced && stall.pause >= tick => stall.pause + tick,
            Some(since) => clock::now().since(since),
            None => continue,
        };
        let lost = LostElection {
            at_ms: clock::wall().0,
            silent_ms: silent.as_millis() as u64,
        };
        push_bounded(&mut lock(&history.events).lost_elections, lost, EVENTS_MAX);
    }
}
