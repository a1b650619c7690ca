//! Endpoints for probes, load balancers and Prometheus, on the client port and on an optional port
//! of their own.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use quorate_coord::{AlarmKind, FEATURE_LEVEL_MIN};
use quorate_types::Phase;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::context::CallContext;
use crate::peer::Introduction;
use crate::problems::{List, Problems};
use crate::replica::ReplicaHandle;
use crate::stop::Stop;
use crate::zookeeper::ZooKeeperPort;
use crate::{tasks, witness};

const READY_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Probes {
    pub(crate) replica: Arc<ReplicaHandle>,
    pub(crate) introduction: Arc<Introduction>,
    pub(crate) zookeeper: Option<Arc<ZooKeeperPort>>,
    pub(crate) problems: Arc<Problems>,
    pub(crate) stop: Stop,
}

pub(crate) fn routes(probes: Probes) -> Router {
    Router::new()
        .route("/livez", get(livez))
        .route("/readyz", get(readyz))
        .route("/health", get(health))
        .route("/version", get(version))
        .route("/metrics", get(metrics))
        .with_state(probes)
}

/// Answers whether the process works: its step thread answers and its disk has not failed. It may
/// be cut off from the others, because a restart would not help against that.
async fn livez(State(probes): State<Probes>) -> Response {
    match failure(&probes).await {
        None => "ok\n".into_response(),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}

/// The reason why the process does not work, if any.
async fn failure(probes: &Probes) -> Option<String> {
    if let Some(reason) = probes.stop.reason() {
        return Some(reason.to_string());
    }
    let status = timeout(READY_TIMEOUT, probes.replica.calls.status()).await;
    status
        .is_err()
        .then(|| "the step thread does not answer".to_owned())
}

#[derive(Deserialize)]
struct Verbose {
    verbose: Option<String>,
}

/// The name of each check, and why it has failed.
async fn checks(probes: &Probes) -> [(&'static str, Option<String>); 3] {
    let status = timeout(READY_TIMEOUT, probes.replica.calls.status()).await;
    let stalled = status.ok().flatten().and_then(|status| status.disk_stalled);
    let stalled =
        stalled.map(|lasts| format!("it has finished no write for {:.1} s", lasts.as_secs_f64()));
    let disk = probes.stop.reason().map(|reason| reason.to_string());
    let disk = disk.or(stalled);
    let leader = probes
        .replica
        .role
        .borrow()
        .leader
        .is_none()
        .then(|| "no leader is known".to_owned());
    let level = || probes.replica.version().state.feature_level();
    // A linearizable read proves that a leader can be reached and has applied an entry of its own
    // term, and that this server keeps up.
    let read = match witness::refusal(&probes.replica) {
        Some(refusal) => Some(refusal.to_string()),
        None => match timeout(READY_TIMEOUT, probes.replica.read_index(&CallContext::NONE)).await {
            Ok(Ok(_)) => None,
            _ if leader.is_none() && level() < FEATURE_LEVEL_MIN => Some(format!(
                "this server is at feature level {}, and serves from {FEATURE_LEVEL_MIN} on: see docs/guides/upgrading.md",
                level()
            )),
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => Some("no answer in time".to_owned()),
        },
    };
    [("disk", disk), ("leader", leader), ("read", read)]
}

/// Answers whether the server can take calls now.
async fn readyz(State(probes): State<Probes>, Query(query): Query<Verbose>) -> Response {
    let checks = checks(&probes).await;
    let ready = checks.iter().all(|(_, failure)| failure.is_none());
    let status = if ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    if query.verbose.is_none() && ready {
        return "ok\n".into_response();
    }
    let mut text = String::new();
    for (name, failure) in checks {
        match failure {
            None => text.push_str(&format!("[+] {name} ok\n")),
            Some(why) => text.push_str(&format!("[-] {name} failed: {why}\n")),
        }
    }
    text.push_str(if ready { "ready\n" } else { "not ready\n" });
    (status, text).into_response()
}

#[derive(Serialize)]
struct Health {
    health: &'static str,
    reason: String,
}

/// Query parameters of `/health`, as in etcd.
#[derive(Debug, Default, PartialEq, Eq)]
struct HealthAsked {
    /// Whether to check this server only, with or without a majority.
    serializable: bool,
    /// Alarms to ignore.
    excluded: Vec<String>,
}

impl HealthAsked {
    fn parse(query: &str) -> Self {
        let mut asked = Self::default();
        for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
            match name {
                "serializable" => asked.serializable = value == "true",
                "exclude" => asked.excluded.push(value.to_owned()),
                _ => {}
            }
        }
        asked
    }
}

/// Answers like `/readyz` (or `/livez`) in the format of etcd's `/health`, and fails while an alarm
/// is on.
async fn health(State(probes): State<Probes>, RawQuery(query): RawQuery) -> Response {
    let asked = HealthAsked::parse(&query.unwrap_or_default());
    let version = probes.replica.version();
    let alarms = version.state.alarms();
    let alarms = alarms.map(|(kind, _)| crate::etcd::alarm_name(kind));
    let alarms = alarms.filter(|alarm| !asked.excluded.iter().any(|excluded| excluded == alarm));
    let mut failed: Vec<_> = alarms.map(|alarm| format!("ALARM {alarm}")).collect();
    failed.dedup();
    if asked.serializable {
        failed.extend(failure(&probes).await);
    } else {
        let checks = checks(&probes).await.into_iter();
        failed.extend(checks.filter_map(|(_, failure)| failure));
    }
    let (status, health) = if failed.is_empty() {
        (StatusCode::OK, "true")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "false")
    };
    let reason = failed.join("; ");
    (status, Json(Health { health, reason })).into_response()
}

#[derive(Serialize)]
struct Version {
    // As in etcd, for clients that check the version before they use a feature.
    etcdserver: &'static str,
    etcdcluster: &'static str,
    storage: &'static str,
    version: &'static str,
    contract_min: u32,
    contract_max: u32,
    feature_level: u32,
}

async fn version(State(probes): State<Probes>) -> Json<Version> {
    Json(Version {
        etcdserver: crate::etcd::COMPATIBLE_VERSION,
        etcdcluster: crate::etcd::COMPATIBLE_CLUSTER_VERSION,
        storage: crate::etcd::COMPATIBLE_CLUSTER_VERSION,
        version: crate::VERSION,
        contract_min: *quorate_coord::CONTRACT_VERSIONS.start(),
        contract_max: *quorate_coord::CONTRACT_VERSIONS.end(),
        feature_level: probes.replica.version().state.feature_level().0,
    })
}

/// Sets the gauges that count problems, so that each agrees with `quorate status`.
fn count_problems(metrics: &crate::metrics::Metrics, list: &List) {
    metrics.set_problems(&list.counts);
    for (gauge, codes) in [
        (
            &metrics.groups_leaderless,
            &["group_leaderless", "leader_failed"][..],
        ),
        (
            &metrics.shards_leaderless,
            &["shards_leaderless", "no_primary", "primary_unknown"],
        ),
        (
            &metrics.shards_under_replicated,
            &["shards_under_replicated"],
        ),
        (&metrics.shards_stuck, &["shards_stuck"]),
        (&metrics.sets_recovered, &["set_recovered"]),
        (
            &metrics.divergences_open,
            &["divergences_open", "divergences_unsaved"],
        ),
        (&metrics.divergences_unsaved, &["divergences_unsaved"]),
        (&metrics.operations_paused, &["operations_paused"]),
        (&metrics.agents_missing, &["agents_missing"]),
        (&metrics.nodes_unhealthy, &["nodes_unhealthy"]),
    ] {
        gauge.set(list.count(codes) as f64);
    }
}

async fn metrics(State(probes): State<Probes>) -> Response {
    let (metrics, version) = (&probes.replica.metrics, probes.replica.version());
    for phase in Phase::ALL {
        let count = version.state.groups().count_in(phase);
        metrics.set_groups(phase.name(), count);
    }
    let (problems, listed) = (Arc::clone(&probes.problems), Arc::clone(&version));
    if let Ok(list) = tasks::spawn_blocking(move || problems.list(&listed, None)).await {
        count_problems(metrics, &list);
    }
    metrics
        .members
        .set(probes.replica.membership.borrow().members().len() as f64);
    metrics
        .trace_export_failing
        .set(u8::from(probes.replica.calls.traces.is_failing()));
    (metrics.majority_lost).set(u8::from(probes.introduction.is_survivor()));
    let overload = version.state.overload();
    let is_degraded = overload.mode() == quorate_types::ClusterMode::Degraded;
    metrics.degraded.set(u8::from(is_degraded));
    metrics.mode_pinned.set(u8::from(overload.pin.is_some()));
    let running = crate::operation_watch::count_running(&version.state);
    metrics.operations_running.set(running as f64);
    metrics
        .kv_size_bytes
        .set(version.state.kv().size_bytes() as f64);
    let tree = version.state.tree();
    metrics.zookeeper_sessions.set(tree.sessions().len() as f64);
    metrics.zookeeper_znodes.set(tree.count() as f64);
    metrics.zookeeper_size_bytes.set(tree.size_bytes() as f64);
    if let Some(port) = &probes.zookeeper {
        metrics.zookeeper_watches.set(port.usage().1 as f64);
    }
    for kind in [AlarmKind::NoSpace, AlarmKind::Corrupt] {
        metrics.set_alarm(
            crate::etcd::alarm_name(kind),
            version.state.is_alarmed(kind),
        );
    }
    metrics.set_sessions(version.state.sessions().count());
    if let Ok(Some(status)) = timeout(READY_TIMEOUT, probes.replica.calls.status()).await {
        metrics
            .expiry_lag_seconds
            .set(status.expiry_lag.unwrap_or_default().as_secs_f64());
        metrics.waiting_calls.set(status.calls as f64);
        metrics.witness_kept.set(status.kept as f64);
    }
    let kind = [(
        header::CONTENT_TYPE,
        "text/plain; version=0.0.4; charset=utf-8",
    )];
    (kind, metrics.render()).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_is_asked_for_as_of_etcd() {
        let asked = HealthAsked::parse("serializable=true&exclude=NOSPACE&exclude=CORRUPT&x");
        assert!(asked.serializable);
        assert_eq!(asked.excluded, ["NOSPACE", "CORRUPT"]);
        assert_eq!(HealthAsked::parse("serializable=1"), HealthAsked::default());
    }
}
