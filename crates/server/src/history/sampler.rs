//! Notes this server's own growth, and the pauses that cost it the leadership.

use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::Role;
use tokio::time::{Instant, sleep};

use super::{EVENTS_MAX, LostElection, Sample, lock, push_bounded};
use crate::api::ApiState;
use crate::clock;

const SAVE_INTERVAL_S: u64 = 60;
/// A full list is thinned to every other sample, until they span about three days.
const SAMPLES_MAX: usize = 256;
const SAMPLE_INTERVAL_S_MAX: u64 = 1_024;
/// How exactly a leader's pauses are measured.
const TICK: Duration = Duration::from_millis(100);
/// A pause explains an election of which the server learns within this time.
const AFTERMATH: Duration = Duration::from_secs(1);

pub(super) fn sample(api: &ApiState) -> Sample {
    Sample {
        at_ms: clock::wall().0,
        key_space_bytes: api.publisher.version().state.kv().size_bytes(),
        memory_bytes: crate::metrics::resident_bytes().unwrap_or(0),
    }
}

pub(super) async fn sample_forever(api: Arc<ApiState>) {
    let mut interval_s = 1;
    for second in 1_u64.. {
        sleep(Duration::from_secs(1)).await;
        lock(&api.history.events).this_hour().observed_s += 1;
        if second.is_multiple_of(interval_s) && api.contact.has_caught_up() {
            let mut samples = lock(&api.history.samples);
            samples.push(sample(&api));
            if samples.len() > SAMPLES_MAX && interval_s < SAMPLE_INTERVAL_S_MAX {
                *samples = samples.iter().copied().step_by(2).collect();
                interval_s *= 2;
            } else if samples.len() > SAMPLES_MAX {
                samples.remove(0);
            }
        }
        if second.is_multiple_of(SAVE_INTERVAL_S) {
            let history = Arc::clone(&api.history);
            drop(tokio::task::spawn_blocking(move || history.save()).await);
        }
    }
}

/// Waits until this server no longer leads. Returns its longest pause just before that.
async fn lead(api: &ApiState) -> Duration {
    let (mut pause, mut paused_at) = (Duration::ZERO, Instant::now());
    while api.role.borrow().role == Role::Leader {
        let before = Instant::now();
        sleep(TICK).await;
        let late = before.elapsed().saturating_sub(TICK);
        if late > pause || paused_at.elapsed() > AFTERMATH {
            (pause, paused_at) = (late, Instant::now());
            let mut events = lock(&api.history.events);
            let hour = events.this_hour();
            hour.pause_ms_max = hour.pause_ms_max.max(late.as_millis() as u64);
        }
    }
    pause
}

pub(super) async fn follow_leadership(api: Arc<ApiState>) {
    let mut role = api.role.clone();
    while role.wait_for(|it| it.role == Role::Leader).await.is_ok() {
        let (pause, lost_at) = (lead(&api).await, Instant::now());
        drop(role.wait_for(|it| it.leader.is_some()).await);
        // A leader that is cut off steps down after a timeout. One that hands over knows the next.
        let silent = match lost_at.elapsed() {
            _ if pause >= TICK => pause + TICK,
            unled if unled >= TICK => unled + api.timing.detection_min,
            _ => continue,
        };
        let lost = LostElection {
            at_ms: clock::wall().0,
            silent_ms: silent.as_millis() as u64,
        };
        push_bounded(
            &mut lock(&api.history.events).lost_elections,
            lost,
            EVENTS_MAX,
        );
    }
}
