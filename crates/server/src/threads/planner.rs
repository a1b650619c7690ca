//! The thread that runs the planners of shards and operations while this server leads.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::Instant;

use quorate_replica::{Input, PlanRequest, Planned};

use crate::inbox::Inbox;
use crate::metrics::Metrics;

pub(crate) type PlanSender = Sender<Box<PlanRequest>>;

/// Starts the thread. It ends when the sender is dropped. It owns no files, so a stopping server
/// does not wait for it.
pub(crate) fn spawn(inbox: Arc<Inbox>, metrics: Arc<Metrics>) -> std::io::Result<PlanSender> {
    let (sender, requests): (PlanSender, _) = channel();
    super::spawn("quorate-planner", move || {
        super::lower_priority();
        for request in requests {
            inbox.push(Input::Planned(run(&request, &metrics)));
        }
    })?;
    Ok(sender)
}

fn run(request: &PlanRequest, metrics: &Metrics) -> Planned {
    let begun = Instant::now();
    metrics.planner_busy.set(1.0);
    // A planner works on its own copy of the state, so its panic need not stop the server.
    let planned = catch_unwind(AssertUnwindSafe(|| request.run(crate::clock::wall())))
        .unwrap_or_else(|_| request.failed());
    metrics.planner_busy.set(0.0);
    metrics.planner_seconds.record(begun.elapsed());
    if let Some(plan) = &planned.plan {
        metrics.planner_actions.increment(plan.actions as u64);
    } else {
        metrics.planner_failures.increment(1);
        tracing::error!("a planner panicked: shard moves and operations wait, elections go on");
    }
    planned
}
