//! The last hour by the minute, for the console's graphs.

use std::sync::Arc;

use quorate_types::Outage;
use serde::Serialize;

use super::report::{Buckets, buckets_of};
use super::{History, lock, push_bounded};
use crate::metrics::Metrics;

pub(super) const MINUTE_MS: u64 = 60_000;
const MINUTES: u64 = 60;

/// One minute. What concerns requests is `None` if this server did not run then.
#[derive(Debug, Default, PartialEq, Serialize)]
pub(crate) struct Minute {
    at_ms: u64,
    requests_per_second: Option<f64>,
    latency_p50_ms: Option<f64>,
    latency_p99_ms: Option<f64>,
    /// The groups that lost their leader unplanned.
    failovers: u64,
    /// Time in which a group had no leader or the servers had no quorum.
    leaderless_ms: u64,
}

/// The histogram of calls at a moment.
pub(super) type Reading = (u64, Buckets);

fn read(metrics: &Metrics, now_ms: u64) -> Reading {
    (
        now_ms,
        buckets_of(&metrics.render(), "quorate_call_seconds"),
    )
}

/// Interpolates within a bucket, as Prometheus does.
fn quantile_ms(buckets: &Buckets, share: f64) -> Option<f64> {
    let total = buckets.last()?.1;
    let rank = total as f64 * share;
    let place = (buckets.iter()).position(|(_, count)| *count > 0 && *count as f64 >= rank)?;
    let (low_us, below) = place.checked_sub(1).map_or((0, 0), |at| buckets[at]);
    // The last bucket has no upper bound.
    let (high_us, count) = buckets[place];
    let width_us = if place + 1 == buckets.len() {
        0
    } else {
        high_us - low_us
    };
    let within = (rank - below as f64) / (count - below) as f64;
    Some((low_us as f64 + width_us as f64 * within) / 1e3)
}

impl Minute {
    fn add_calls(&mut self, (from_ms, before): &Reading, (to_ms, after): &Reading) {
        let mut calls = after.clone();
        for (now, then) in calls.iter_mut().zip(before) {
            now.1 = now.1.saturating_sub(then.1);
        }
        let seconds = to_ms.saturating_sub(*from_ms).max(1_000) as f64 / 1e3;
        self.requests_per_second = Some(calls.last().map_or(0, |all| all.1) as f64 / seconds);
        self.latency_p50_ms = quantile_ms(&calls, 0.5);
        self.latency_p99_ms = quantile_ms(&calls, 0.99);
    }

    /// `outages` are sorted by their beginning. Those that overlap count once.
    fn add_outages(&mut self, outages: &[Arc<Outage>]) {
        let (mut counted_to, end_ms) = (self.at_ms, self.at_ms + MINUTE_MS);
        for outage in outages {
            let began_ms = outage.began_ms.0;
            if (self.at_ms..end_ms).contains(&began_ms) {
                self.failovers += outage.groups;
            }
            let length_ms = outage.length_ms().max(outage.servers_down_ms);
            let until_ms = began_ms.saturating_add(length_ms).min(end_ms);
            self.leaderless_ms += until_ms.saturating_sub(began_ms.max(counted_to));
            counted_to = counted_to.max(until_ms);
        }
    }
}

impl History {
    /// Call it every second. It takes a reading once a minute.
    pub(super) fn note_calls(&self, metrics: &Metrics, now_ms: u64) {
        let last_ms = lock(&self.calls).back().map(|reading| reading.0);
        if last_ms.is_none_or(|at_ms| at_ms / MINUTE_MS != now_ms / MINUTE_MS) {
            let reading = read(metrics, now_ms);
            push_bounded(&mut lock(&self.calls), reading, MINUTES as usize + 1);
        }
    }

    pub(crate) fn last_hour(
        &self,
        metrics: &Metrics,
        mut outages: Vec<Arc<Outage>>,
        now_ms: u64,
    ) -> Vec<Minute> {
        let mut readings = Vec::from(lock(&self.calls).clone());
        readings.push(read(metrics, now_ms));
        outages.sort_by_key(|outage| outage.began_ms);
        let minutes = (0..MINUTES).rev().map(|age| {
            let number = now_ms / MINUTE_MS - age;
            let mut minute = Minute {
                at_ms: number * MINUTE_MS,
                ..Minute::default()
            };
            if let Some(pair) = (readings.windows(2)).find(|pair| pair[0].0 / MINUTE_MS == number) {
                minute.add_calls(&pair[0], &pair[1]);
            }
            minute.add_outages(&outages);
            minute
        });
        minutes.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minute_has_only_its_own_calls() {
        let before = (0, vec![(1_000, 500), (3_000, 500), (u64::MAX, 500)]);
        let after = (50_000, vec![(1_000, 500), (3_000, 598), (u64::MAX, 600)]);
        let mut minute = Minute::default();
        minute.add_calls(&before, &after);
        assert_eq!(minute.requests_per_second, Some(2.0));
        assert_eq!(minute.latency_p50_ms.map(f64::round), Some(2.0));
        assert_eq!(minute.latency_p99_ms, Some(3.0));
        minute.add_calls(&after, &after);
        assert_eq!(minute.latency_p50_ms, None);
    }
}
