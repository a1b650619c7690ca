//! `quorate op list`, `agents` and `show`.

use std::time::Duration;

use quorate_client::api::{OperationDetail, StepDetail, StepStatus};
use quorate_client::{NodeHealth, OperationNumber};

use super::{find, place, words};
use crate::commands::approvals;
use crate::commands::moves::human;
use crate::context::{Context, word};
use crate::exit::{Code, Failure};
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
    output::show(context.format(), &found.operations, || {
        let headings = [
            "NUMBER",
            "OPERATION",
            "STATUS",
            "DONE",
            "BY",
            "BEGUN (UTC)",
            "SKIPPED",
        ];
        let mut table = Table::new(&headings);
        for operation in &found.operations {
            let view = &operation.view;
            table.row([
                view.number.to_string(),
                view.title.clone(),
                status(operation),
                format!("{} of {}", operation.steps_succeeded, view.steps),
                view.by.to_string(),
                approvals::at(view.at_ms),
                operation.steps_skipped.to_string(),
            ]);
        }
        table
    })?;
    Ok(0)
}

/// Scripts wait for an agent by looking for its name here, so those that are away are only notes.
pub(super) async fn agents(context: &Context, all: bool) -> anyhow::Result<u8> {
    let found = context.client()?.describe_operations(None).await?;
    let (shown, away): (Vec<_>, Vec<_>) = found.agents.iter().partition(|it| all || it.is_present);
    output::show(context.format(), &shown, || {
        let mut table = Table::new(&["NODE", "LABELS", "COMMANDS", "STATE"]);
        for agent in &shown {
            let labels = agent.view.labels.iter();
            let labels: Vec<_> = labels
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            let commands: Vec<_> = agent.view.commands.iter().cloned().collect();
            let state = match (&agent.unavailable, &agent.health) {
                (Some(why), _) => format!("unavailable: {why}"),
                (None, NodeHealth::Passing) => "healthy".to_owned(),
                (None, _) => "no health command".to_owned(),
            };
            table.row([
                agent.view.node.to_string(),
                labels.join(" "),
                commands.join(" "),
                state,
            ]);
        }
        table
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
                let nodes: Vec<_> = operation.excluded.iter().map(|it| it.as_str()).collect();
                output::line(format!("not counted as unavailable: {}", nodes.join(", ")))?;
            }
            output::table(&table(&steps))?;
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

fn table(steps: &[(usize, &StepDetail)]) -> Table {
    let headings = [
        "STEP",
        "STAGE",
        "ON",
        "COMMAND",
        "STATUS",
        "TRIES",
        "BEGUN (UTC)",
        "TOOK",
        "SAID",
    ];
    let mut table = Table::new(&headings);
    for (at, step) in steps {
        let view = &step.view;
        let took = step
            .began_ms
            .zip(step.ended_ms)
            .filter(|_| view.status != StepStatus::Running);
        table.row([
            at.to_string(),
            view.stage.clone(),
            view.node
                .as_ref()
                .map_or_else(|| place(&view.step.on), ToString::to_string),
            words(&view.step),
            word(&view.status),
            view.attempt.to_string(),
            or_dash(step.began_ms.map(approvals::at)),
            or_dash(
                took.map(|(began, ended)| {
                    human(Duration::from_millis(ended.saturating_sub(began)))
                }),
            ),
            view.said.clone(),
        ]);
    }
    table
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
