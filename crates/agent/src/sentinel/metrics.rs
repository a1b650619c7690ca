//! The agent's `/metrics`. It has a registry of its own, since `quorate redis run` has a server in
//! the same process.

use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use metrics::{describe_gauge, gauge, with_local_recorder};
use metrics_exporter_prometheus::PrometheusBuilder;
use quorate_failover::Status;
use tokio::net::TcpListener;

use super::queries::obstacle;
use crate::database::Handle;

#[rustfmt::skip]
fn set_gauges(database: &Handle) {
    let published = database.published.borrow();
    let (view, own) = (&published.view, &published.view.own);
    let set = |name: &str, help: &'static str, value: f64| {
        let name = format!("quorate_database_{name}");
        describe_gauge!(name.clone(), help);
        gauge!(name, "set" => database.set.to_string()).set(value);
    };
    let serving = own.serving.as_ref();
    let is_full = own.warning.as_deref() == Some(Status::IS_FULL);
    for (name, help, value) in [
        ("up", "1 while the database answers", own.role.is_some()),
        ("healthy", "1 while it is a member, and in sync", own.problem.is_none()),
        ("spare", "1 while it answers, but its set does not need it", own.is_spare()),
        ("primary", "1 while it is the primary", serving.is_some()),
        ("primary_known", "1 while this agent can name a primary", published.primary().is_some()),
        ("fenced", "1 if it stops writes without its agent", own.has_fence),
        ("weak", "1 while it lacks what its owner asks for the guarantee", own.weakness.is_some()),
        ("on_promises", "1 while only promises keep it writable",
            serving.is_some_and(|serving| serving.is_on_promises)),
        ("outlasts_agents", "1 while it is a primary that would go on without any agent",
            serving.is_some_and(|serving| serving.outlasts_agents)),
        ("failover_possible", "1 while the primary's loss would be repaired",
            obstacle(&published).is_none()),
        ("paused", "1 while failover is paused", view.is_paused),
        ("login_fails", "1 while one of its passwords is refused",
            own.warning.is_some() && !is_full),
        ("full", "1 while it has reached its memory limit", is_full),
    ] {
        set(name, help, u8::from(value).into());
    }
    let primary = view.peers.iter().find(|peer| peer.serving.is_some());
    let end = primary.and_then(|primary| primary.position).unwrap_or_default();
    let lag = end.offset.saturating_sub(own.position.unwrap_or_default().offset);
    set("lag_bytes", "How far it is behind the primary", lag as f64);
}

/// Call it before any database is managed: the first registry blocks while it calibrates a clock.
pub(super) fn start(listener: TcpListener, databases: Vec<Handle>) {
    let recorder = Arc::new(PrometheusBuilder::new().build_recorder());
    let render = get(move || {
        with_local_recorder(&*recorder, || databases.iter().for_each(set_gauges));
        std::future::ready(recorder.handle().render())
    });
    // It goes on after errors of `accept`, and so never returns.
    tokio::spawn(axum::serve(listener, Router::new().route("/metrics", render)).into_future());
}
