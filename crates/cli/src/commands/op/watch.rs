//! `quorate op watch`: what happens, line by line.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_client::OperationNumber;
use quorate_client::api::{OperationDetail, OperationStatus, StepDetail, StepStatus, StepView};
use serde::Serialize;
use tokio::time::sleep;

use super::show::summary;
use super::{find, words};
use crate::context::Context;
use crate::exit::{Code, Failure};

const INTERVAL: Duration = Duration::from_millis(300);

/// A step that changed, as JSON.
#[derive(Serialize)]
struct Changed<'a> {
    number: usize,
    #[serde(flatten)]
    step: &'a StepDetail,
}

/// What a step does, in one line.
fn news(step: &StepView, undoes: bool) -> Option<String> {
    let node = step.node.as_ref()?;
    let command = words(&step.step);
    let runs = if undoes { "undoes" } else { "runs" };
    let what = match step.status {
        StepStatus::Waiting | StepStatus::Skipped => return None,
        StepStatus::Clearing => match step.said.strip_prefix("its node ") {
            Some(what) => what.to_owned(),
            None => format!("waits: {}", step.said),
        },
        StepStatus::Running if step.said.is_empty() => format!("{runs} {command}"),
        StepStatus::Running => format!("{runs} {command}: {}", step.said),
        StepStatus::Returning => step.said.trim_start_matches("its node ").to_owned(),
        StepStatus::Done => format!("has done {command}"),
        StepStatus::Failed => format!("failed at {command}: {}", step.said),
        StepStatus::Undone => format!("has undone {command}"),
    };
    Some(format!("{node} {what}"))
}

/// What the first waiting step waits for, if no step is under way.
fn wait(operation: &OperationDetail) -> Option<(usize, String)> {
    let is_busy = |step: &StepView| {
        matches!(
            step.status,
            StepStatus::Clearing | StepStatus::Running | StepStatus::Returning
        )
    };
    let views = || operation.each.iter().map(|it| &it.view);
    let mut steps = views().enumerate();
    let first = steps.find(|(_, it)| it.status == StepStatus::Waiting && !it.said.is_empty());
    let is_idle = !views().any(is_busy);
    let (at, step) = first.filter(|_| is_idle && operation.view.paused.is_none())?;
    Some((at, format!("waits: {}", step.said)))
}

/// Prints what changes, until the operation is over or somebody has to decide how it goes on.
pub(super) async fn run(context: &Context, number: OperationNumber) -> anyhow::Result<u8> {
    let client = context.client()?;
    let mut told: BTreeMap<usize, String> = BTreeMap::new();
    loop {
        let mut operation = find(&client, number).await?;
        let undoes = operation.view.status == OperationStatus::Undoing;
        let steps = operation.each.iter().enumerate();
        let changes = steps.filter_map(|(at, step)| Some((at, news(&step.view, undoes)?)));
        for (at, news) in changes.chain(wait(&operation)).collect::<Vec<_>>() {
            if told.get(&at) == Some(&news) {
                continue;
            }
            let step = &operation.each[at];
            context.event(&Changed { number: at, step }, &format!("step {at}: {news}"))?;
            told.insert(at, news);
        }
        if matches!(
            operation.view.status,
            OperationStatus::Running | OperationStatus::Undoing
        ) {
            sleep(INTERVAL).await;
            continue;
        }
        let summary = summary(&operation);
        operation.each.clear();
        context.event(&operation, &summary)?;
        return match operation.view.status {
            OperationStatus::Done => Ok(0),
            OperationStatus::Paused if !operation.is_over => Err(Failure::new(Code::Failed, "it waits for a decision")
                .with_hint(format!(
                    "`quorate op show {number}`; then `resume`, `retry`, `skip`, `exclude`, `abort` or `cancel`"
                ))
                .into()),
            _ => Ok(Code::Failed as u8),
        };
    }
}
