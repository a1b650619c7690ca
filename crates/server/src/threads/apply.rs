//! The thread that applies large entries and frees large versions and outcomes, so that the step
//! thread is not held up.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_coord::Outcome;
use quorate_replica::{Input, LargeEntry};

use crate::entry_label::EntryLabel;
use crate::inbox::Inbox;
use crate::metrics::Metrics;
use crate::publish::Retired;
use crate::stop::{Stop, StopReason};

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
    let thread = super::spawn("quorate-apply", move || {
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
    let (mut retired, mut free_at) = (Vec::new(), Instant::now());
    loop {
        // A deadline, since other work may never pause.
        let next = match free_at.checked_duration_since(Instant::now()) {
            _ if retired.is_empty() => work.recv().map_err(RecvTimeoutError::from),
            Some(left) => work.recv_timeout(left),
            None => Err(RecvTimeoutError::Timeout),
        };
        match next {
            Ok(Work::Apply(entry)) => {
                let begun = Instant::now();
                let label = EntryLabel::of(entry.entry());
                let Ok(applied) = catch_unwind(AssertUnwindSafe(|| Box::new(entry.apply()))) else {
                    return stop.leave(StopReason::ApplyPanicked(label));
                };
                metrics.large_apply_seconds.record(begun.elapsed());
                inbox.push(Input::Applied(applied));
            }
            Ok(Work::Free(more)) => {
                retired.push(more);
                free_at = Instant::now() + FREE_AFTER;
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

#[cfg(test)]
mod tests {
    use quorate_coord::{Reply, State};
    use quorate_replica::Published;
    use quorate_types::Revision;

    use super::*;
    use crate::publish::Publisher;

    #[test]
    fn a_replaced_version_is_freed_although_other_work_never_pauses() {
        let metrics = Arc::new(Metrics::new("1"));
        let (work, _) = spawn(Arc::new(Inbox::new()), metrics, Stop::new()).unwrap();
        let publisher = Publisher::new(State::new(), None);
        let version = Arc::downgrade(&publisher.version());
        let retired = publisher.publish(Published {
            state: State::new(),
            applied: Vec::new(),
            reset: true,
            clocks: None,
        });
        work.send(Work::Free(retired.unwrap())).unwrap();
        let began = Instant::now();
        while version.strong_count() > 0 {
            assert!(began.elapsed() < 60 * FREE_AFTER);
            let revision = Revision::ZERO;
            (work.send(Work::FreeOutcome(Ok(Reply::Done { revision })))).unwrap();
            std::thread::sleep(FREE_AFTER / 50);
        }
    }
}
