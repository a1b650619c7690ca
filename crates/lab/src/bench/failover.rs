//! Measures how long writes stop when the leader among the servers is killed.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_wire::etcd::etcdserverpb as pb;
use tokio::sync::mpsc;

use super::case::Case;
use super::compare::ready;
use super::light::Connection;
use super::load::{Settings, connect, methods, put_request};
use super::outcome::{Outcome, Samples};
use super::servers::Servers;
use super::usage::Usage;

/// Time between two writes. It limits how exact the result is.
pub(super) const EVERY: Duration = Duration::from_millis(2);
/// How long writes succeed before the leader is killed.
pub(super) const CALM: Duration = Duration::from_secs(1);

/// `failover@N`: kills the leader N times, and restarts it. Each sample is the longest time without
/// an acknowledged write at the other servers.
pub(super) async fn measure(
    servers: &mut Servers,
    directory: &Path,
    case: Case,
    settings: Settings,
) -> anyhow::Result<Outcome> {
    let endpoints = servers.endpoints();
    let mut samples = Samples::default();
    let begin = Instant::now();
    for _ in 0..case.count {
        let leader = leader(&endpoints).await?;
        let mut others = endpoints.clone();
        others.remove(leader);
        let connections = connect(&others).await?;
        let writing = write(&connections, CALM + settings.time, settings.size);
        let killing = async {
            tokio::time::sleep(CALM).await;
            servers.kill(leader);
            Ok(())
        };
        samples.note(tokio::try_join!(writing, killing)?.0);
        servers.restart(leader)?;
        ready(&endpoints, directory).await?;
    }
    let took = begin.elapsed();
    // Restarted servers count their processor time from zero, so only their memory is reported.
    let usage = Usage::of(&endpoints).await?;
    Ok(Outcome::new(case, samples, took, &usage, &usage))
}

/// The position of the leader's endpoint.
async fn leader(endpoints: &[String]) -> anyhow::Result<usize> {
    for (at, endpoint) in endpoints.iter().enumerate() {
        let status = Connection::open(endpoint)
            .await?
            .method("etcdserverpb.Maintenance/Status");
        let status: pb::StatusResponse = status.call(&pb::StatusRequest {}).await?;
        let header = status.header.context("a status without a header")?;
        if status.leader == header.member_id {
            return Ok(at);
        }
    }
    anyhow::bail!("no server leads")
}

/// Writes for so long, and returns the longest time in which no write was acknowledged.
async fn write(
    connections: &[Connection],
    time: Duration,
    size: usize,
) -> anyhow::Result<Duration> {
    let put = methods(connections, "etcdserverpb.KV/Put");
    let (done, mut acknowledged) = mpsc::unbounded_channel();
    let begin = Instant::now();
    let mut next = tokio::time::interval(EVERY);
    next.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    for n in 0.. {
        next.tick().await;
        if begin.elapsed() > time {
            break;
        }
        let put = put[n % put.len()].clone();
        let done = done.clone();
        tokio::spawn(async move {
            let request = put_request(n as u64, vec![b'v'; size]);
            if put.call::<pb::PutResponse>(&request).await.is_ok() {
                // Nobody listens after the measurement.
                let _ = done.send(Instant::now());
            }
        });
    }
    let acknowledged = std::iter::from_fn(|| acknowledged.try_recv().ok());
    Ok(longest_gap(begin, acknowledged, Instant::now()))
}

/// The longest time between `begin` and `end` without one of the instants, which ascend.
pub(super) fn longest_gap(
    begin: Instant,
    instants: impl IntoIterator<Item = Instant>,
    end: Instant,
) -> Duration {
    let mut last = begin;
    let mut longest = Duration::ZERO;
    for at in instants {
        longest = longest.max(at.saturating_duration_since(last));
        last = at;
    }
    longest.max(end - last)
}
