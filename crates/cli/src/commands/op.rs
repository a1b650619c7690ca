//! `quorate op`: routine work on many nodes, one step after another.

mod file;
mod pacing;
mod preview;
mod show;
mod start;
mod watch;

use quorate_client::api::{OperationDetail, StepDetail, StepStatus};
use quorate_client::{Client, OperationNumber, OperationOrder, OperationStep, StepPlace};

use crate::context::{Context, node_name};
use crate::exit::{Code, Failure};
use crate::flags::Careful;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct OpArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Start an operation.
    #[command(subcommand)]
    Run(Box<start::Kind>),
    /// List operations.
    List,
    /// List the agents with their commands, and which nodes are unavailable.
    Agents {
        /// Also list the agents that are not connected.
        #[arg(long)]
        all: bool,
    },
    /// Show an operation with its steps, and what they wait for.
    Show {
        /// Number of the operation.
        number: u64,
        /// Only this step, with its output.
        step: Option<usize>,
    },
    /// Follow an operation until it is over, or waits for a decision.
    Watch {
        /// Number of the operation.
        number: u64,
    },
    /// Pause an operation. Running steps finish, and no new ones start.
    Pause {
        /// Number of the operation.
        number: u64,
    },
    /// Resume a paused operation.
    Resume {
        /// Number of the operation.
        number: u64,
    },
    /// Retry the failed steps of an operation, and resume it.
    Retry {
        /// Number of the operation.
        number: u64,
    },
    /// Skip a step that is not running. If its node is down, continue without that node.
    Skip {
        /// Number of the operation.
        number: u64,
        /// Number of the step, as in `op show`.
        step: u32,
        #[command(flatten)]
        careful: Careful,
    },
    /// Roll an operation back: undo its steps in reverse order.
    Abort {
        /// Number of the operation.
        number: u64,
        #[command(flatten)]
        careful: Careful,
    },
    /// End an operation without undoing it. Running steps finish, unless you cancel again.
    Cancel {
        /// Number of the operation.
        number: u64,
        #[command(flatten)]
        careful: Careful,
    },
    /// Skip all steps of a node, and stop counting the node as unavailable in this operation.
    Exclude {
        /// Number of the operation.
        number: u64,
        /// The node.
        node: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Forget a node whose agent is gone for good, so that new operations do not wait for it.
    Forget {
        /// The node. If its agent is running, operations only stop waiting for its service's session.
        node: String,
        #[command(flatten)]
        careful: Careful,
    },
}

impl Verb {
    /// `None` unless the verb is destructive.
    fn careful(&self) -> Option<Careful> {
        match self {
            Self::Skip { careful, .. }
            | Self::Abort { careful, .. }
            | Self::Cancel { careful, .. }
            | Self::Exclude { careful, .. }
            | Self::Forget { careful, .. } => Some(*careful),
            _ => None,
        }
    }
}

impl OpArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        if let Some(careful) = self.verb.careful()
            && !context
                .proceeds(careful.unasked(), preview::action(context, &self.verb))
                .await?
        {
            return Ok(0);
        }
        let steer = |number: &u64, order| steer(context, OperationNumber(*number), order);
        match &self.verb {
            Verb::Run(kind) => start::run(context, kind).await,
            Verb::List => show::list(context).await,
            Verb::Agents { all } => show::agents(context, *all).await,
            Verb::Show { number, step } => {
                show::operation(context, OperationNumber(*number), *step).await
            }
            Verb::Watch { number } => watch::run(context, OperationNumber(*number)).await,
            Verb::Pause { number } => steer(number, OperationOrder::Pause).await,
            Verb::Resume { number } => steer(number, OperationOrder::Resume).await,
            Verb::Retry { number } => steer(number, OperationOrder::Retry).await,
            Verb::Skip { number, step, .. } => skip(context, OperationNumber(*number), *step).await,
            Verb::Abort { number, .. } => steer(number, OperationOrder::Abort).await,
            Verb::Cancel { number, .. } => cancel(context, OperationNumber(*number)).await,
            Verb::Exclude { number, node, .. } => {
                let (number, node) = (OperationNumber(*number), node_name(node)?);
                let done = context.client()?.exclude_node(number, &node).await?;
                context.done(
                    &done,
                    &format!("operation {number} goes on without node `{node}`"),
                )
            }
            Verb::Forget { node, .. } => {
                let done = context.client()?.forget_agent(&node_name(node)?).await?;
                context.done(
                    &done,
                    &format!("node `{node}` is forgotten, except what a running agent offers"),
                )
            }
        }
    }
}

fn place(on: &StepPlace) -> String {
    match on {
        StepPlace::Node(node) => node.to_string(),
        StepPlace::Leader(group) => format!("leader of {group}"),
    }
}

/// The command with its arguments.
fn words(step: &OperationStep) -> String {
    crate::output::join([&step.run].into_iter().chain(&step.arguments), " ")
}

async fn steer(
    context: &Context,
    number: OperationNumber,
    order: OperationOrder,
) -> anyhow::Result<u8> {
    let client = context.client()?;
    let done = client.steer_operation(number, order).await?;
    let is_paused = async || (find(&client, number).await).is_ok_and(|it| it.view.paused.is_some());
    let said = match order {
        OperationOrder::Pause => format!("operation {number} begins no more steps"),
        OperationOrder::Retry if is_paused().await => {
            format!("operation {number} is still paused; see `quorate op show {number}`")
        }
        OperationOrder::Resume | OperationOrder::Retry => format!("operation {number} goes on"),
        OperationOrder::Skip(step) => format!("operation {number} leaves out step {step}"),
        OperationOrder::Abort => format!("operation {number} undoes what was done"),
    };
    context.done(&done, &said)
}

async fn cancel(context: &Context, number: OperationNumber) -> anyhow::Result<u8> {
    let client = context.client()?;
    let done = client.cancel_operation(number).await?;
    let is_under_way =
        |it: &StepDetail| matches!(it.view.status, StepStatus::Running | StepStatus::Returning);
    if (find(&client, number).await).is_ok_and(|it| it.each.iter().any(is_under_way)) {
        crate::output::note(
            "note: it waits for the steps that are under way; cancel again to stop them",
        );
    }
    context.done(
        &done,
        &format!("operation {number} is cancelled; nothing is undone"),
    )
}

async fn skip(context: &Context, number: OperationNumber, step: u32) -> anyhow::Result<u8> {
    let code = steer(context, number, OperationOrder::Skip(step)).await?;
    // The step is skipped, whether or not this note can be given.
    if let Ok(operation) = find(&context.client()?, number).await
        && let Some(StepPlace::Node(node)) =
            operation.each.get(step as usize).map(|it| &it.view.step.on)
        && operation.excluded.contains(node)
    {
        crate::output::note(format!(
            "note: node `{node}` is down, and no longer counts as unavailable in this operation"
        ));
    }
    Ok(code)
}

async fn find(client: &Client, number: OperationNumber) -> anyhow::Result<OperationDetail> {
    let found = client.describe_operations(Some(number)).await?;
    let missing = || Failure::new(Code::NotFound, format!("there is no operation {number}"));
    Ok(found.operations.into_iter().next().ok_or_else(missing)?)
}
