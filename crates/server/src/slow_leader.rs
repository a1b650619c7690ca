//! Moves the cluster's leadership away from a server that is persistently slower than another
//! (docs/internals/timing.md#a-slow-leader).
//!
//! A leader cannot tell its own delay from its followers' by round trips. So it puts its own into
//! the log, and a follower that is much faster asks for the leadership.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_coord::OverloadCommand;
use quorate_replica::Request;
use tokio::time::sleep;

use crate::replica::ReplicaHandle;
use crate::tasks;
use crate::threads::watchdog::Watched;

/// The delay is the median of this many samples, one each second.
const SAMPLES: usize = 30;
const SLOW_FROM: Duration = Duration::from_millis(10);
/// A follower takes over if it is this many times faster.
const FASTER: u32 = 4;
/// A leader that is still slow says so again after this long.
const REPEAT_MS: u64 = 120_000;
/// Its successor says so only after this long, since leading itself may be what slows a server.
const PAUSE_MS: u64 = 1_800_000;
/// Followers ask one after the other, so that the second finds the work done.
const TURN: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Delays(VecDeque<Duration>);

impl Delays {
    /// Adds a sample, and returns the median once there are enough.
    fn note(&mut self, sample: Duration) -> Option<Duration> {
        if self.0.len() == SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(sample);
        let mut sorted = Vec::from(self.0.clone());
        sorted.sort_unstable();
        (sorted.len() == SAMPLES).then(|| sorted[SAMPLES / 2])
    }
}

/// How late a thread wakes at a random moment. A regular timer falls into step with a cgroup's
/// throttling, and misses most of it.
async fn oversleep() -> Duration {
    let measure = || {
        let (began, nap) = (Instant::now(), Duration::from_millis(fastrand::u64(..100)));
        std::thread::sleep(nap);
        began.elapsed().saturating_sub(nap)
    };
    tasks::spawn_blocking(measure).await.unwrap_or_default()
}

/// Runs until it is dropped.
pub(crate) async fn follow_forever(replica: Arc<ReplicaHandle>, watched: Arc<Watched>) {
    let (mut delays, mut answered) = (Delays::default(), None);
    loop {
        sleep(Duration::from_secs(1)).await;
        let syncs = watched.syncs.summary(Instant::now());
        let sample = watched.wake_delay().max(oversleep().await)
            + syncs.map_or(Duration::ZERO, |it| it.typical);
        let Some(delay) = delays.note(sample) else {
            continue;
        };
        replica.metrics.own_delay_seconds.set(delay.as_secs_f64());
        let leader = replica.role.borrow().leader;
        let (said, now) = {
            let version = replica.version();
            (
                version.state.overload().slow_leader,
                version.cluster_time_now(),
            )
        };
        if said.is_some_and(|it| Some(it.server) != leader && now.ms_since(it.at) < PAUSE_MS) {
            continue;
        }
        let said = said.filter(|it| now.ms_since(it.at) < REPEAT_MS);
        let configuration = replica.membership.borrow().configuration.clone();
        let voters = configuration.voters();
        match said {
            None if leader == Some(replica.own) && delay >= SLOW_FROM && voters.len() > 1 => {
                tracing::info!(
                    ?delay,
                    "this leader is slow: a much faster follower may take over"
                );
                let (server, delay_us) = (replica.own, delay.as_micros() as u64);
                (replica.report_load(OverloadCommand::SlowLeader { server, delay_us })).await;
            }
            Some(said) if answered.replace(said) != Some(said) => {
                let leader_delay = Duration::from_micros(said.delay_us);
                // A hung disk finishes no sync, so its median stays low.
                let syncing = watched.sync.lasts(crate::clock::now());
                let is_faster = (delay * FASTER).max(syncing) < leader_delay;
                if !is_faster || !configuration.may_relieve(replica.own, said.server) {
                    continue;
                }
                let before = voters
                    .iter()
                    .filter(|it| **it < replica.own && **it != said.server);
                sleep(TURN * before.count() as u32).await;
                if replica.role.borrow().leader == leader {
                    tracing::warn!(
                        ?delay,
                        leader_delay_us = said.delay_us,
                        "asking the slow leader to hand over"
                    );
                    let to = Some(replica.own);
                    replica.calls.ask(Request::TransferLeader { to }).await;
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_delay_that_lasts_counts() {
        let (mut delays, slow) = (Delays::default(), Duration::from_secs(1));
        let mut note = |sample, times| {
            (0..times)
                .map(|_| delays.note(sample))
                .fold(None, |_, it| it)
        };
        assert_eq!(note(slow, SAMPLES - 1), None);
        assert_eq!(note(Duration::ZERO, SAMPLES), Some(Duration::ZERO));
        assert_eq!(note(slow, SAMPLES / 2 - 1), Some(Duration::ZERO));
        assert_eq!(note(slow, 1), Some(slow));
    }
}
