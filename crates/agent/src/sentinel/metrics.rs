//! The agent's `/metrics`, in Prometheus' text format.

use axum::Router;
use axum::routing::get;
use quorate_failover::Status;
use tokio::net::TcpListener;

use super::queries::obstacle;
use crate::database::{Handle, Published};

/// A gauge's name after `quorate_database_`, its help, and its value.
type Gauge = (&'static str, &'static str, fn(&Published) -> u64);

const GAUGES: [Gauge; 13] = [
    ("up", "1 while the database answers", |it| {
        it.view.own.role.is_some().into()
    }),
    ("healthy", "1 while it is a member, and in sync", |it| {
        it.view.own.problem.is_none().into()
    }),
    (
        "spare",
        "1 while it answers, but its set does not need it",
        |it| (it.view.own.problem.as_deref() == Some(Status::NO_REPLICA)).into(),
    ),
    ("primary", "1 while it is the primary", |it| {
        it.view.own.serving.is_some().into()
    }),
    (
        "primary_known",
        "1 while this agent can name a primary",
        |it| it.primary().is_some().into(),
    ),
    ("fenced", "1 if it stops writes without its agent", |it| {
        it.view.own.has_fence.into()
    }),
    (
        "on_promises",
        "1 while only promises keep it writable",
        |it| {
            it.view
                .own
                .serving
                .as_ref()
                .is_some_and(|it| it.is_on_promises)
                .into()
        },
    ),
    (
        "outlasts_agents",
        "1 while it is a primary that would go on without any agent",
        |it| {
            let serving = it.view.own.serving.as_ref();
            serving
                .is_some_and(|serving| serving.outlasts_agents)
                .into()
        },
    ),
    (
        "failover_possible",
        "1 while the primary's loss would be repaired",
        |it| obstacle(it).is_none().into(),
    ),
    ("paused", "1 while failover is paused", |it| {
        it.view.is_paused.into()
    }),
    (
        "login_fails",
        "1 while one of its passwords is refused",
        |it| (it.view.own.warning.is_some() && !is_full(it)).into(),
    ),
    ("full", "1 while it has reached its memory limit", |it| {
        is_full(it).into()
    }),
    ("lag_bytes", "How far it is behind the primary", lag),
];

fn is_full(published: &Published) -> bool {
    published.view.own.warning.as_deref() == Some(Status::IS_FULL)
}

fn lag(published: &Published) -> u64 {
    let primary = published.view.peers.iter().find(|it| it.serving.is_some());
    let end = primary.and_then(|it| it.position).unwrap_or_default();
    end.offset
        .saturating_sub(published.view.own.position.unwrap_or_default().offset)
}

fn render(databases: &[Handle]) -> String {
    let mut text = String::new();
    for (name, help, value) in GAUGES {
        let name = format!("quorate_database_{name}");
        text += &format!("# HELP {name} {help}\n# TYPE {name} gauge\n");
        for database in databases {
            let set = database
                .set
                .as_str()
                .replace('\\', "\\\\")
                .replace('"', "\\\"");
            text += &format!(
                "{name}{{set=\"{set}\"}} {}\n",
                value(&database.published.borrow())
            );
        }
    }
    text
}

pub(super) async fn serve(listener: TcpListener, databases: Vec<Handle>) {
    let metrics = get(move || std::future::ready(render(&databases)));
    // It goes on after errors of `accept`, and so never returns.
    drop(axum::serve(listener, Router::new().route("/metrics", metrics)).await);
}
