//! `quorate op list`, `agents` and `show`.

use std::time::Duration;

use quorate_client::api::{OperationDetail, StepDetail, StepStatus};
use quorate_client::{NodeHealth, OperationNumber};

use super::{find, place, words};
use crate::commands::approvals;
use crate::context::{Context, word};
use crate::exit::{Code, Failure};
use crate::moves::human;
use crate::output::{self, Format, Table, or_dash};

/// Most failed steps whose output `op show` prints unasked.
const OUTPUTS_MAX: usize = 3;

fn status(operation: &OperationDetail) -> String {
    match (operation.is_cancelled, operation.is_over) {
        (true, true) => "cancelled".to_owned(),
        (true, false) if operation.view.paused.is_none() => "cancelling".to_owned(),
        (true, false) => "cancelling, paused".to_owned(),
        _ => word(&operation.view.status),
    }
}

pub(super) fn summary(operation: &OperationDetail) -> String {
    let view = &operation.view;
    let why = view.paused.as_ref().filter(|_| !operation.is_over);
    let why = why.map_or_else(String::new, |why| format!(": {why}"));
    let skipped = match operation.steps_skipped {
        0 => String::new(),
        count => format!(", {count} of them skipped"),
    };
    format!(
        "operation {} ({}) is {}{why}; {} of {} steps are over{skipped}",
        view.number,
        view.title,
        status(operation),
        view.steps_done,
        view.steps
    )
}

pub(super) async fn list(context: &Context) -> anyhow::Result<u8> {
    let found = context.client()?.describe_operations(None).await?;
    context.print(&found.operations, |operations| {
        Table::of(operations)
            .column("NUMBER", |op| op.view.number)
            .column("OPERATION", |op| &op.view.title)
            .column("STATUS", status)
            .column("DONE", |op| {
                format!("{} of {}", op.steps_succeeded, op.view.steps)
            })
            .column("BY", |op| &op.view.by)
            .column("BEGUN (UTC)", |op| approvals::at(op.view.at_ms))
            .column("SKIPPED", |op| op.steps_skipped)
            .print()
    })
}

/// Scripts wait for an agent by looking for its name here, so those that are away are only notes.
pub(super) async fn agents(context: &Context, all: bool) -> anyhow::Result<u8> {
    let found = context.client()?.describe_operations(None).await?;
    let (shown, away): (Vec<_>, Vec<_>) = found.agents.iter().partition(|it| all || it.is_present);
    context.print(&shown, |shown| {
        Table::of(shown)
            .column("NODE", |agent| &agent.view.node)
            .column("LABELS", |agent| output::labels(&agent.view.labels, " "))
            .column("COMMANDS", |agent| output::join(&agent.view.commands, " "))
            .column("STATE", |agent| match (&agent.unavailable, &agent.health) {
                (Some(why), _) => format!("unavailable: {why}"),
                (None, NodeHealth::Passing) => "healthy".to_owned(),
                (None, _) => "no health command".to_owned(),
            })
            .print()
    })?;
    if !away.is_empty() {
        output::note(format!(
            "note: {} more are away; `--all` lists them",
            away.len()
        ));
    }
    Ok(0)
}

pub(super) async fn operation(
    context: &Context,
    number: OperationNumber,
    step: Option<usize>,
) -> anyhow::Result<u8> {
    let operation = find(&context.client()?, number).await?;
    let count = operation.each.len();
    let steps: Vec<_> = (operation.each.iter().enumerate())
        .filter(|(at, _)| step.is_none_or(|it| it == *at))
        .collect();
    match (step, steps.first(), context.format()) {
        (Some(at), None, _) => {
            let message =
                format!("operation {number} has no step {at}: its {count} steps count from 0");
            return Err(Failure::new(Code::NotFound, message).into());
        }
        (Some(_), Some((_, found)), Format::Json) => output::json(found)?,
        (_, _, Format::Json) => output::json(&operation)?,
        _ => {
            output::line(summary(&operation))?;
            if !operation.excluded.is_empty() {
                let nodes = output::join(&operation.excluded, ", ");
                output::line(format!("not counted as unavailable: {nodes}"))?;
            }
            print_steps(&steps)?;
            let shown = steps
                .iter()
                .filter(|(_, it)| step.is_some() || it.view.status == StepStatus::Failed);
            for (at, step) in shown.take(OUTPUTS_MAX) {
                print_output(*at, step)?;
            }
        }
    }
    Ok(0)
}

fn print_steps(steps: &[(usize, &StepDetail)]) -> anyhow::Result<()> {
    let took = |step: &StepDetail| {
        let ms = step.ended_ms?.saturating_sub(step.began_ms?);
        (step.view.status != StepStatus::Running).then(|| human(Duration::from_millis(ms)))
    };
    Table::of(steps)
        .column("STEP", |(at, _)| at)
        .column("STAGE", |(_, step)| &step.view.stage)
        .column("ON", |(_, step)| match &step.view.node {
            Some(node) => node.to_string(),
            None => place(&step.view.step.on),
        })
        .column("COMMAND", |(_, step)| words(&step.view.step))
        .column("STATUS", |(_, step)| word(&step.view.status))
        .column("TRIES", |(_, step)| step.view.attempt)
        .column("BEGUN (UTC)", |(_, step)| {
            or_dash(step.began_ms.map(approvals::at))
        })
        .column("TOOK", |(_, step)| or_dash(took(step)))
        .column("SAID", |(_, step)| &step.view.said)
        .print()
}

fn print_output(at: usize, step: &StepDetail) -> anyhow::Result<()> {
    for (name, text) in [("output", &step.stdout), ("error", &step.stderr)] {
        if !text.trim().is_empty() {
            output::paragraph(format!("step {at}, the end of standard {name}:"))?;
            for line in text.lines() {
                output::line(format!("  {}", line.replace('\t', "    ")))?;
            }
        }
    }
    Ok(())
}
