//! The thread that applies large entries and frees large versions and outcomes, so that the step
//! thread is not held up.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_coord::Outcome;
use quorate_replica::{Input, LargeEntry};

use crate::entry_label::EntryLabel;
use crate::metrics::Metrics;
use crate::publish::Retired;
use crate::stop::{Stop, StopReason};
use crate::threads::inbox::Inbox;

pub(crate) enum Work {
    /// Apply the entry and give the result to the step thread.
    Apply(Box<LargeEntry>),
    /// Drop this: freeing a version can take as long as the changes that replaced it.
    Free(Retired),
    FreeOutcome(Outcome),
}

pub(crate) type WorkSender = Sender<Work>;

/// Starts the thread. It ends when the sender is dropped.
pub(crate) fn spawn(
    inbox: Arc<Inbox>,
    metrics: Arc<Metrics>,
    stop: Stop,
) -> std::io::Result<(WorkSender, JoinHandle<()>)> {
    let (sender, receiver) = channel();
    let thread = std::thread::Builder::new()
        .name("quorate-apply".to_owned())
        .spawn(move || {
            let _guard = stop.guard("apply");
            run(&receiver, &inbox, &metrics, &stop);
        })?;
    Ok((sender, thread))
}

/// How long to wait before freeing replaced versions of the state. Announcing a large change to
/// clients needs the processors first.
const FREE_AFTER: Duration = Duration::from_millis(500);
/// How many of them may wait: each can take as much memory as the state.
const RETIRED_MAX: usize = 2;

fn run(work: &Receiver<Work>, inbox: &Inbox, metrics: &Metrics, stop: &Stop) {
    let mut retired = Vec::new();
    loop {
        let next = if retired.is_empty() {
            work.recv().map_err(RecvTimeoutError::from)
        } else {
            work.recv_timeout(FREE_AFTER)
        };
        match next {
            Ok(Work::Apply(entry)) => {
                let begun = std::time::Instant::now();
                let label = EntryLabel::of(entry.entry());
                let Ok(applied) = catch_unwind(AssertUnwindSafe(|| Box::new(entry.apply()))) else {
                    return stop.leave(StopReason::ApplyPanicked(label));
                };
                metrics.large_apply_seconds.record(begun.elapsed());
                inbox.push(Input::Applied(applied));
            }
            Ok(Work::Free(more)) => {
                retired.push(more);
                if retired.len() > RETIRED_MAX {
                    retired.clear();
                }
            }
            Ok(Work::FreeOutcome(outcome)) => drop(outcome),
            Err(RecvTimeoutError::Timeout) => retired.clear(),
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
