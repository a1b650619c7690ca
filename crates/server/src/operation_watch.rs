//! What a server shows of operations without being asked: log lines, and a count.

use std::sync::Arc;

use quorate_coord::{Operation, State, StepPhase};
use quorate_types::OperationNumber;
use quorate_wire::api::StepStatus;

use crate::publish::Publisher;

pub(crate) fn count_running(state: &State) -> usize {
    let operations = state.operations().iter().map(|(_, operation)| operation);
    (operations.filter(|operation| !operation.is_over && operation.paused.is_none())).count()
}

/// Logs how steps advance. It compares versions, so a phase that passes at once may be left out.
pub(crate) async fn log_forever(publisher: Arc<Publisher>) {
    let mut changes = publisher.assignments();
    // Only the operations are kept: a whole version would hold on to replaced keys.
    let mut before = running(&publisher.version().state);
    while changes.changed().await.is_ok() {
        let version = publisher.version();
        for (number, operation) in version.state.operations().iter() {
            let old = before
                .iter()
                .find(|(it, _)| *it == number)
                .map(|(_, it)| it);
            if old.is_some() || !operation.is_over {
                log_changes(number, old, operation);
            }
        }
        before = running(&version.state);
    }
}

fn running(state: &State) -> Vec<(OperationNumber, Operation)> {
    let running = state.operations().iter().filter(|(_, it)| !it.is_over);
    running.map(|(number, it)| (number, it.clone())).collect()
}

fn log_changes(number: OperationNumber, old: Option<&Operation>, new: &Operation) {
    let operation = number.0;
    if old.is_none() {
        tracing::info!(operation, title = ?new.plan.title, steps = new.steps.len(), "operation started");
    }
    if old.is_none_or(|it| !it.steps.ptr_eq(&new.steps)) {
        let mut old_steps = old.into_iter().flat_map(|it| &it.steps);
        for (at, step) in new.steps.iter().enumerate() {
            let was = old_steps.next().map_or(StepPhase::Waiting, |it| it.phase);
            if let Some(node) = step.node.as_ref().filter(|_| was != step.phase) {
                let status = step_status(step.phase);
                tracing::info!(operation, step = at, ?node, attempt = step.attempt, ?status, said = ?step.said, "step changed");
            }
        }
    }
    if let Some(why) = new
        .paused
        .as_ref()
        .filter(|_| old.is_none_or(|it| it.paused != new.paused))
    {
        tracing::warn!(operation, reason = ?why.render(), "operation paused");
    }
    if new.is_over {
        let (undone, cancelled) = (new.undoes, new.progress.is_cancelled);
        tracing::info!(
            operation,
            undone,
            cancelled,
            skipped = new.steps_skipped(),
            "operation ended"
        );
    }
}

pub(crate) fn step_status(phase: StepPhase) -> StepStatus {
    match phase {
        StepPhase::Waiting => StepStatus::Waiting,
        StepPhase::Clearing => StepStatus::Clearing,
        StepPhase::Ordered { .. } => StepStatus::Running,
        StepPhase::Returning => StepStatus::Returning,
        StepPhase::Done => StepStatus::Done,
        StepPhase::Failed => StepStatus::Failed,
        StepPhase::Undone => StepStatus::Undone,
        StepPhase::Skipped => StepStatus::Skipped,
    }
}
