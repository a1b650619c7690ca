//! What the destructive verbs of `quorate op` would do.

use quorate_client::api::{OperationDetail, StepStatus, StepView};
use quorate_client::{Client, NodeName, OperationNumber, StepPlace};

use super::{Verb, find, place, words};
use crate::context::{Context, node_name, word};
use crate::exit::{Code, Failure};
use crate::output::{counted, some_of};

/// Completes "would ...".
pub(super) async fn action(context: &Context, verb: &Verb) -> anyhow::Result<String> {
    let client = context.client()?;
    match verb {
        Verb::Skip { number, step, .. } => Ok(skip(&open(&client, *number).await?, *step)?),
        Verb::Abort { number, .. } => Ok(abort(&open(&client, *number).await?)?),
        Verb::Cancel { number, .. } => Ok(cancel(&open(&client, *number).await?)),
        Verb::Exclude { number, node, .. } => exclude(&client, *number, &node_name(node)?).await,
        Verb::Forget { node, .. } => forget(&client, &node_name(node)?).await,
        _ => unreachable!("`Verb::careful` names only these"),
    }
}

/// An operation that is not over.
async fn open(client: &Client, number: u64) -> anyhow::Result<OperationDetail> {
    let operation = find(client, OperationNumber(number)).await?;
    if operation.is_over {
        let message = format!("operation {number} is over");
        return Err(Failure::new(Code::NotFound, message).into());
    }
    Ok(operation)
}

fn called(operation: &OperationDetail) -> String {
    let view = &operation.view;
    format!("operation {} ({})", view.number, view.title)
}

fn is_over(step: &StepView) -> bool {
    matches!(
        step.status,
        StepStatus::Done | StepStatus::Undone | StepStatus::Skipped
    )
}

/// "2 steps (on a, b)".
fn steps(operation: &OperationDetail, is_chosen: impl Fn(&StepView) -> bool) -> String {
    let chosen = operation.each.iter().filter(|step| is_chosen(&step.view));
    let places = Vec::from_iter(chosen.map(|step| place(&step.view.step.on)));
    match places.len() {
        0 => "no step".to_owned(),
        count => format!("{} (on {})", counted(count, "step"), some_of(places, count)),
    }
}

fn skip(operation: &OperationDetail, at: u32) -> Result<String, Failure> {
    let called = called(operation);
    let Some(step) = operation.each.get(at as usize).map(|step| &step.view) else {
        let count = operation.each.len();
        let message = format!("{called} has no step {at}: its {count} steps count from 0");
        return Err(Failure::usage(message));
    };
    if step.status == StepStatus::Running {
        return Err(Failure::usage(format!("step {at} of {called} is running")));
    }
    let (command, on, status) = (words(&step.step), place(&step.step.on), word(&step.status));
    Ok(match is_over(step) {
        true => {
            format!("continue {called} without {on}, if that node is down; step {at} is {status}")
        }
        false => format!("skip step {at} of {called}: `{command}` on {on}, which is {status}"),
    })
}

fn abort(operation: &OperationDetail) -> Result<String, Failure> {
    let called = called(operation);
    if operation.is_cancelled {
        return Err(Failure::usage(format!("{called} is cancelled")));
    }
    Ok(format!(
        "abort {called}: undo {}, and skip {}",
        steps(operation, |step| step.attempt > 0
            && step.status != StepStatus::Undone),
        steps(operation, |step| step.attempt == 0 && !is_over(step))
    ))
}

fn cancel(operation: &OperationDetail) -> String {
    let runs = |step: &StepView| matches!(step.status, StepStatus::Running | StepStatus::Returning);
    format!(
        "cancel {}: skip {}, {} {}, and undo nothing",
        called(operation),
        steps(operation, |step| !runs(step) && !is_over(step)),
        if operation.is_cancelled {
            "stop"
        } else {
            "wait for"
        },
        steps(operation, runs)
    )
}

async fn exclude(client: &Client, number: u64, node: &NodeName) -> anyhow::Result<String> {
    let operation = open(client, number).await?;
    let is_its = |step: &StepView| {
        matches!(&step.step.on, StepPlace::Node(on) if on == node)
            || step.node.as_ref() == Some(node)
    };
    if !operation.each.iter().any(|step| is_its(&step.view)) {
        is_agent_present(client, node).await?;
    }
    let skipped = steps(&operation, |step| is_its(step) && !is_over(step));
    Ok(format!(
        "continue {} without node `{node}`, and skip {skipped}",
        called(&operation)
    ))
}

async fn forget(client: &Client, node: &NodeName) -> anyhow::Result<String> {
    Ok(match is_agent_present(client, node).await? {
        true => format!(
            "forget only that the service of `{node}` had a session, since its agent is running"
        ),
        false => format!(
            "forget node `{node}`, whose agent is not connected, so that new operations leave it out"
        ),
    })
}

/// Fails for a node that the servers know no agent of.
async fn is_agent_present(client: &Client, node: &NodeName) -> anyhow::Result<bool> {
    let agents = client.describe_operations(None).await?.agents;
    let Some(agent) = agents.iter().find(|agent| agent.view.node == *node) else {
        let failure = Failure::new(Code::NotFound, format!("node `{node}` has no agent"));
        return Err(failure
            .with_hint("`quorate op agents --all` lists the agents")
            .into());
    };
    Ok(agent.is_present)
}
