//! `quorate op run`: makes a plan from flags or a file, checks it, and starts or shows it.

use std::path::PathBuf;

use quorate_client::{Client, GroupName, OperationPacing, OperationPlan, StepCondition};

use super::pacing::PacingArgs;
use super::{file, place, words};
use crate::context::{Context, group_name};
use crate::exit::Failure;
use crate::input::pair;
use crate::output::{self, Table};
use crate::plans::{self, Rolling};

#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Kind {
    /// Run COMMAND on node after node, such as a restart or an upgrade.
    Rolling {
        #[command(flatten)]
        limits: LimitArgs,
        /// Only nodes with this label, as `NAME=VALUE`.
        #[arg(long, value_name = "LABEL", value_parser = pair)]
        on: Vec<(String, String)>,
        /// Finish all nodes with one value of this label, such as a zone, before the next value.
        #[arg(long, value_name = "LABEL")]
        by: Option<String>,
        /// Do not drain each node before its step.
        #[arg(long)]
        no_drain: bool,
        /// A command from the agents' files, and its arguments. Write `--` before arguments that
        /// begin with a dash.
        #[arg(required = true, value_name = "COMMAND")]
        command: Vec<String>,
    },
    /// Run COMMAND on each replica of each group below a prefix, never on the one that leads.
    ///
    /// COMMAND gets the group's name. The nodes that contend in a group count as its replicas.
    Compact {
        #[command(flatten)]
        limits: LimitArgs,
        /// Only groups whose name starts with this.
        prefix: String,
        /// A command from the agents' files.
        command: String,
    },
    /// Change a schema: expand it, work through the groups below a prefix, then contract it.
    ///
    /// Each step runs on a group's leader, and can be undone until `contract` begins.
    Migrate {
        #[command(flatten)]
        limits: LimitArgs,
        /// Only groups whose name starts with this.
        prefix: String,
        /// The group whose leader expands and contracts; by default the first one below the prefix.
        #[arg(long, value_name = "GROUP")]
        by: Option<String>,
        /// The command that adds the new schema beside the old one.
        #[arg(long, value_name = "COMMAND")]
        expand: String,
        /// The command that converts a group's data. It gets the group's name.
        #[arg(long, value_name = "COMMAND")]
        backfill: String,
        /// The command that removes the old schema. It cannot be undone.
        #[arg(long, value_name = "COMMAND")]
        contract: String,
    },
    /// Start the operation in a file: TOML, or JSON as `--dry-run -o json` shows it.
    Plan {
        /// The file.
        file: PathBuf,
        /// Show the steps without starting them.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct LimitArgs {
    /// Start no step that would leave more than N nodes unavailable, whatever the cause.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    max_unavailable: u32,
    /// Also allow only one unavailable node for each value of this label, or N with `LABEL=N`.
    #[arg(long, value_name = "LABEL", value_parser = file::parse_per)]
    per: Option<(String, u32)>,
    /// How many steps may fail before the operation pauses.
    #[arg(long, value_name = "N", default_value_t = 0)]
    failures: u32,
    /// How often a step is tried before it has failed.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    tries: u32,
    /// Continue even if a step leaves a group without a contender.
    #[arg(long)]
    may_strand: bool,
    #[command(flatten)]
    pacing: PacingArgs,
    /// Show the steps without starting them.
    #[arg(long)]
    dry_run: bool,
}

/// A plan, and what is to happen with it.
struct Request {
    plan: OperationPlan,
    pacing: PacingArgs,
    dry_run: bool,
}

impl LimitArgs {
    fn of(&self, mut plan: OperationPlan) -> Request {
        plan.limits.at_once = self.max_unavailable;
        plan.limits.per_label = self.per.clone();
        plan.limits.failures = self.failures;
        plan.limits.tries = self.tries;
        plan.limits.may_strand = self.may_strand;
        Request {
            plan,
            pacing: self.pacing.clone(),
            dry_run: self.dry_run,
        }
    }
}

async fn request(client: &Client, kind: &Kind) -> anyhow::Result<Request> {
    Ok(match kind {
        Kind::Rolling {
            limits,
            on,
            by,
            no_drain,
            command,
        } => {
            let rolling = Rolling {
                on,
                by: by.as_deref(),
                drains: !no_drain,
                leaders_last: limits.pacing.leaders_last,
            };
            limits.of(plans::rolling(client, &rolling, command).await?)
        }
        Kind::Compact {
            limits,
            prefix,
            command,
        } => limits.of(plans::compact(client, prefix, command).await?),
        Kind::Migrate {
            limits,
            prefix,
            by,
            expand,
            backfill,
            contract,
        } => {
            let by: Option<GroupName> = by.as_deref().map(group_name).transpose()?;
            let commands = [expand, backfill, contract];
            let mut request = limits.of(plans::migrate(client, prefix, by, commands).await?);
            request.pacing.covers = Some(prefix.clone());
            request
        }
        Kind::Plan { file, dry_run } => {
            let (plan, pacing) = file::read(file)?;
            Request {
                plan,
                pacing,
                dry_run: *dry_run,
            }
        }
    })
}

pub(super) async fn run(context: &Context, kind: &Kind) -> anyhow::Result<u8> {
    let client = context.client()?;
    let Request {
        plan,
        pacing,
        dry_run,
    } = request(&client, kind).await?;
    let paced = pacing.parse().map_err(Failure::usage)?;
    check_counts(&plan)?;
    let mut checked = plans::check(&client, &plan).await;
    if let (Ok(()), Kind::Plan { .. }, Some(prefix)) = (&checked, kind, &paced.covers) {
        // A misspelt prefix would guard nothing.
        checked = plans::groups(&client, prefix).await.map(drop);
    }
    if dry_run {
        // A file can be looked at without servers.
        match checked {
            Err(error) if error.is::<Failure>() => return Err(error),
            Err(error) => output::note(format!("warning: the plan is not checked: {error:#}")),
            Ok(()) => {}
        }
        return preview(context, &plan, &pacing);
    }
    checked?;
    let steps = plan.steps().count();
    let started = if paced == OperationPacing::default() {
        client.start_operation(plan).await?
    } else {
        client.start_paced_operation(plan, paced).await?
    };
    let number = started.number;
    context.done(
        &started,
        &format!("operation {number} has {steps} steps: quorate op watch {number}"),
    )
}

/// The servers check this too, but a dry run does not ask them.
fn check_counts(plan: &OperationPlan) -> Result<(), Failure> {
    let limits = &plan.limits;
    let counts = [
        ("the number of steps", plan.steps().count()),
        ("max-unavailable", limits.at_once as usize),
        ("tries", limits.tries as usize),
    ];
    match counts.into_iter().find(|(_, count)| *count == 0) {
        Some((what, _)) => Err(Failure::usage(format!(
            "{what} is 0; it must be at least 1"
        ))),
        None => Ok(()),
    }
}

fn preview(context: &Context, plan: &OperationPlan, pacing: &PacingArgs) -> anyhow::Result<u8> {
    let stages = plan.stages.iter();
    let steps = stages.flat_map(|stage| stage.steps.iter().map(move |step| (stage, step)));
    context.print(&file::Shown { plan, pacing }, |_| {
        Table::of(steps.enumerate())
            .column("STEP", |(at, _)| at)
            .column("STAGE", |(_, (stage, _))| &stage.name)
            .column("ON", |(_, (_, step))| place(&step.on))
            .column("COMMAND", |(_, (_, step))| words(step))
            .column("FIRST", |(_, (_, step))| match &step.after {
                StepCondition::Nothing => "-".to_owned(),
                StepCondition::Drained => "it hands over all that it leads".to_owned(),
                StepCondition::Follows(group) => format!("another node leads {group}"),
            })
            .print()
    })
}
