//! The load: concurrent workers, each with one outstanding operation.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use bytes::Bytes;
use quorate_wire::etcd::etcdserverpb as pb;
use tokio::task::JoinSet;

use super::case::{Case, Operation};
use super::light::{Connection, Down, Method, Refused, Up};
use super::outcome::{Outcome, Samples};
use super::sdk::{self, Sdk};
use super::usage::Usage;

/// Number of keys that are written and read.
const KEYS: u64 = 10_000;
/// Their common prefix.
const PREFIX: &str = "bench/";
/// Leases that are granted for each second in which they are revoked.
const LEASES_PER_SECOND: f64 = 4_000.0;
/// TTL of the leases in seconds: none expires during a measurement.
const LEASE_TTL: i64 = 600;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    /// How long to measure; a fifth of this is added to warm up.
    pub(crate) time: Duration,
    /// Bytes in a value.
    pub(crate) size: usize,
    /// Whether operations go through the SDK.
    pub(crate) by_sdk: bool,
}

/// A connection to each server.
pub(super) async fn connect(endpoints: &[String]) -> anyhow::Result<Vec<Connection>> {
    let mut connections = Vec::new();
    for endpoint in endpoints {
        connections.push(Connection::open(endpoint).await?);
    }
    Ok(connections)
}

/// The same method at each server.
pub(super) fn methods(connections: &[Connection], name: &str) -> Arc<[Method]> {
    connections.iter().map(|c| c.method(name)).collect()
}

/// Measures operations that follow each other without a pause.
pub(super) async fn measure(
    endpoints: &[String],
    case: Case,
    operation: Operation,
    settings: Settings,
) -> anyhow::Result<Outcome> {
    let connections = connect(endpoints).await?;
    let mut workers = Vec::new();
    let leases = match operation {
        Operation::Revoke => {
            let count = settings.time.as_secs_f64() * LEASES_PER_SECOND;
            grant(&connections, count as usize + case.count).await?
        }
        Operation::KeepAlive => grant(&connections, case.count).await?,
        _ => Vec::new(),
    };
    if matches!(operation, Operation::Range | Operation::Serializable) {
        fill(&connections, settings.size).await?;
    }
    let leases = Arc::new(Mutex::new(leases));
    let sdk = if settings.by_sdk {
        Some(Sdk::connect(endpoints)?)
    } else {
        None
    };
    let methods = methods(&connections, method_of(operation));
    for at in 0..case.count {
        let mut worker = Worker {
            operation,
            random: fastrand::Rng::with_seed(at as u64),
            methods: Arc::clone(&methods),
            value: vec![b'v'; settings.size],
            leases: Arc::clone(&leases),
            kept: None,
            sdk: sdk.clone(),
        };
        if operation == Operation::KeepAlive {
            worker.keep().await.context("keep a lease alive")?;
        }
        workers.push(worker);
    }
    let warm_up = match operation {
        // It would use up the leases.
        Operation::Revoke => Duration::ZERO,
        _ => settings.time / 5,
    };
    let begin = Instant::now() + warm_up;
    let end = begin + settings.time;
    let mut running = JoinSet::new();
    for (at, worker) in workers.into_iter().enumerate() {
        // A stall can outlast a short measurement, which must still have a result.
        running.spawn(worker.run(begin, end, usize::from(at == 0)));
    }
    tokio::time::sleep_until(begin.into()).await;
    let before = Usage::of(endpoints).await?;
    let mut samples = Samples::default();
    while let Some(done) = running.join_next().await {
        samples.add(done.context("run a worker")?);
    }
    // The leases to revoke may run out early.
    let took = begin.elapsed().min(settings.time).max(samples.longest());
    let after = Usage::of(endpoints).await?;
    if samples.is_empty() {
        bail!("{case}: nothing was answered: {}", samples.why());
    }
    Ok(Outcome::new(case, samples, took, &before, &after))
}

const fn method_of(operation: Operation) -> &'static str {
    match operation {
        Operation::Put => "etcdserverpb.KV/Put",
        Operation::Range | Operation::Serializable => "etcdserverpb.KV/Range",
        Operation::Txn => "etcdserverpb.KV/Txn",
        Operation::KeepAlive => "etcdserverpb.Lease/LeaseKeepAlive",
        Operation::Grant => "etcdserverpb.Lease/LeaseGrant",
        Operation::Revoke => "etcdserverpb.Lease/LeaseRevoke",
    }
}

/// Writes every key once.
async fn fill(connections: &[Connection], size: usize) -> anyhow::Result<()> {
    let put = methods(connections, method_of(Operation::Put));
    let mut running = JoinSet::new();
    for part in 0..128 {
        let put = Arc::clone(&put);
        running.spawn(async move {
            for n in (part..KEYS).step_by(128) {
                let request = put_request(n, vec![b'v'; size]);
                put[0].call::<pb::PutResponse>(&request).await?;
            }
            Ok::<_, Refused>(())
        });
    }
    while let Some(done) = running.join_next().await {
        done?.context("write the keys to read")?;
    }
    Ok(())
}

/// Grants leases, and returns their ids.
pub(super) async fn grant(connections: &[Connection], count: usize) -> anyhow::Result<Vec<i64>> {
    let grant = methods(connections, method_of(Operation::Grant));
    let mut running = JoinSet::new();
    for part in 0..count.min(256) {
        let grant = Arc::clone(&grant);
        running.spawn(async move {
            let mut ids = Vec::new();
            for _ in (part..count).step_by(256) {
                let granted: pb::LeaseGrantResponse = grant[0].call(&grant_request()).await?;
                ids.push(granted.id);
            }
            Ok::<_, Refused>(ids)
        });
    }
    let mut all = Vec::new();
    while let Some(done) = running.join_next().await {
        all.extend(done?.context("grant leases")?);
    }
    Ok(all)
}

const fn grant_request() -> pb::LeaseGrantRequest {
    pb::LeaseGrantRequest {
        ttl: LEASE_TTL,
        id: 0,
    }
}

/// Writes key `n`.
pub(super) fn put_request(n: u64, value: Vec<u8>) -> pb::PutRequest {
    pb::PutRequest {
        key: key(n),
        value: value.into(),
        ..Default::default()
    }
}

fn key(n: u64) -> Bytes {
    format!("{PREFIX}{:05}", n % KEYS).into()
}

struct Worker {
    operation: Operation,
    /// Chooses the server and key of each operation. If each worker went through the servers in the
    /// same order, all of them would soon ask the same server at the same time.
    random: fastrand::Rng,
    methods: Arc<[Method]>,
    value: Vec<u8>,
    /// Leases left to revoke or to keep alive.
    leases: Arc<Mutex<Vec<i64>>>,
    kept: Option<(i64, Up, Down)>,
    /// Set if operations go through it.
    sdk: Option<Sdk>,
}

impl Worker {
    fn lease(&self) -> Option<i64> {
        self.leases.lock().expect("nobody panics with it").pop()
    }

    /// Opens a stream that keeps one lease alive.
    async fn keep(&mut self) -> Result<(), Refused> {
        let id = self.lease().expect("there is one for each worker");
        let method = &self.methods[self.random.usize(..self.methods.len())];
        let (up, mut down) = method.stream(&pb::LeaseKeepAliveRequest { id }).await?;
        down.next::<pb::LeaseKeepAliveResponse>().await?;
        self.kept = Some((id, up, down));
        Ok(())
    }

    async fn run(mut self, begin: Instant, end: Instant, attempts_min: usize) -> Samples {
        let mut samples = Samples::default();
        loop {
            let asked = Instant::now();
            if asked >= end && samples.attempts() >= attempts_min {
                return samples;
            }
            match self.operate().await {
                Ok(true) if asked >= begin => samples.note(asked.elapsed()),
                Ok(true) => {}
                Ok(false) => return samples,
                Err(refused) => samples.refuse(refused),
            }
        }
    }

    /// One operation. `false` if nothing is left to do.
    async fn operate(&mut self) -> Result<bool, Refused> {
        let server = self.random.usize(..self.methods.len());
        let n = self.random.u64(..KEYS);
        let method = &self.methods[server];
        let sdk = self.sdk.as_ref().map(|sdk| sdk.server(server));
        match self.operation {
            Operation::Put => {
                let request = put_request(n, self.value.clone());
                match sdk {
                    Some(kv) => drop(kv.put_with(request).await?),
                    None => drop(method.call::<pb::PutResponse>(&request).await?),
                }
            }
            Operation::Range | Operation::Serializable => {
                let serializable = self.operation == Operation::Serializable;
                let answer = match sdk {
                    Some(kv) => kv.range(sdk::read(key(n), serializable)).await?,
                    None => {
                        let request = pb::RangeRequest {
                            key: key(n),
                            serializable,
                            ..Default::default()
                        };
                        method.call(&request).await?
                    }
                };
                if answer.kvs.is_empty() {
                    return Err(Refused("a key that was written is missing".to_owned()));
                }
            }
            Operation::Txn => match sdk {
                Some(kv) => drop(kv.txn(self.txn(n)).await?),
                None => drop(method.call::<pb::TxnResponse>(&self.txn(n)).await?),
            },
            Operation::Grant => match sdk {
                Some(kv) => drop(kv.grant_lease(0, LEASE_TTL).await?),
                None => drop(
                    method
                        .call::<pb::LeaseGrantResponse>(&grant_request())
                        .await?,
                ),
            },
            Operation::Revoke => {
                let Some(id) = self.lease() else {
                    return Ok(false);
                };
                let request = pb::LeaseRevokeRequest { id };
                match sdk {
                    Some(kv) => drop(kv.revoke_lease(id).await?),
                    None => drop(method.call::<pb::LeaseRevokeResponse>(&request).await?),
                }
            }
            Operation::KeepAlive => {
                let (id, up, down) = self.kept.as_mut().expect("it was opened");
                up.send(&pb::LeaseKeepAliveRequest { id: *id })?;
                let answer = down.next::<pb::LeaseKeepAliveResponse>().await?;
                if answer.is_none_or(|answer| answer.ttl <= 0) {
                    return Err(Refused("a lease ended although it was kept".to_owned()));
                }
            }
        }
        Ok(true)
    }

    /// Writes a key if another one, which never exists, is missing.
    fn txn(&self, n: u64) -> pb::TxnRequest {
        let is_missing = pb::Compare {
            result: pb::compare::CompareResult::Equal.into(),
            target: pb::compare::CompareTarget::Create.into(),
            key: format!("{PREFIX}missing").into(),
            target_union: Some(pb::compare::TargetUnion::CreateRevision(0)),
            ..Default::default()
        };
        let put = pb::request_op::Request::RequestPut(put_request(n, self.value.clone()));
        pb::TxnRequest {
            compare: vec![is_missing],
            success: vec![pb::RequestOp { request: Some(put) }],
            failure: Vec::new(),
        }
    }
}
