//! `quorate approvals`: changes that wait until others approve them.

use quorate_client::api::{ApprovalRule, ChangeList, Decision, Override, WaitingChange};
use quorate_types::ChangeNumber;

use super::access::needed;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::{Careful, shown};
use crate::output::{self, Table};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ApprovalsArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// List the changes that wait, and the last ones that were overridden.
    List,
    /// Show a change that waits.
    Show {
        /// Number of the change.
        number: u64,
    },
    /// Approve a change. It is applied once it has all its approvals.
    Approve {
        /// Number of the change.
        number: u64,
    },
    /// Reject a change, or withdraw your own.
    Reject {
        /// Number of the change.
        number: u64,
        #[command(flatten)]
        careful: Careful,
    },
    /// Apply a change without the missing approvals. For administrators, in an emergency.
    ///
    /// `quorate status` shows it to everybody for seven days.
    Override {
        /// Number of the change.
        number: u64,
        /// Why it cannot wait.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        #[command(flatten)]
        careful: Careful,
    },
}

impl ApprovalsArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        let decide = |number, decision| client.decide_change(ChangeNumber(number), decision);
        match &self.verb {
            Verb::List => context.print(&client.list_changes().await?, print_list),
            Verb::Show { number } => {
                let changes = client.list_changes().await?;
                show(context, find(&changes, *number)?)
            }
            Verb::Approve { number } => {
                let decided = decide(*number, Decision::Approve).await?;
                let said = match decided.missing {
                    0 => format!("change {number} is approved and made"),
                    missing => format!("approved; change {number} needs {missing} more"),
                };
                context.done(&decided, &said)
            }
            Verb::Reject { number, careful } => {
                let action = async {
                    let changes = client.list_changes().await?;
                    let WaitingChange { by, what, .. } = find(&changes, *number)?;
                    Ok(format!("drop change {number} of {by}: {what}"))
                };
                if !context.proceeds(careful.unasked(), action).await? {
                    return Ok(0);
                }
                let decided = decide(*number, Decision::Reject).await?;
                context.done(&decided, &format!("change {number} is dropped"))
            }
            Verb::Override {
                number,
                reason,
                careful,
            } => {
                let changes = client.list_changes().await?;
                let what = &find(&changes, *number)?.what;
                let action = async { Ok(format!("{what} without approval")) };
                if !context.proceeds(*careful, action).await? {
                    return Ok(0);
                }
                let reason = reason.clone();
                let decided = decide(*number, Decision::Override { reason }).await?;
                context.done(&decided, &format!("change {number} is made: {what}"))
            }
        }
    }
}

fn find(changes: &ChangeList, number: u64) -> anyhow::Result<&WaitingChange> {
    let mut waiting = changes.waiting.iter();
    let found = waiting.find(|change| change.number.0 == number);
    found.ok_or_else(|| {
        let message = format!("no change {number} waits for approvals");
        Failure::new(Code::NotFound, message)
            .with_hint("`quorate approvals list` lists them; it may have been made or dropped")
            .into()
    })
}

/// A time of the servers' clocks.
pub(crate) fn at(unix_ms: u64) -> String {
    quorate_times::format_timestamp(unix_ms).unwrap_or_else(|| "-".to_owned())
}

fn names<T: ToString>(names: &[T]) -> String {
    if names.is_empty() {
        return "nobody yet".to_owned();
    }
    output::join(names.iter().map(T::to_string), ", ")
}

fn left(change: &WaitingChange) -> String {
    shown(std::time::Duration::from_secs(change.left_ms / 1_000))
}

fn print_list(changes: &ChangeList) -> anyhow::Result<()> {
    if changes.waiting.is_empty() {
        output::line("nothing waits for approvals")?;
    } else {
        let needs = |rule: &ApprovalRule| format!("{} from {}", rule.approvals, rule.from);
        Table::of(&changes.waiting)
            .column("CHANGE", |change| change.number)
            .column("WHAT", |change| &change.what)
            .column("BY", |change| &change.by)
            .column("APPROVED BY", |change| names(&change.approved_by))
            .column("NEEDS", |change| needs(&change.needs.rule))
            .column("LEFT", left)
            .print()?;
    }
    output::lines(changes.overrides.iter().map(overridden))
}

fn show(context: &Context, change: &WaitingChange) -> anyhow::Result<u8> {
    let lines = [
        format!("change {}: {}", change.number, change.what),
        format!(
            "asked for by {} at {} UTC",
            change.by,
            at(change.asked_at_ms)
        ),
        format!(
            "{} needs {}",
            change.needs.action,
            needed(&change.needs.rule)
        ),
        format!("approved by {}", names(&change.approved_by)),
        format!("dropped in {}", left(change)),
    ];
    context.done_lines(change, lines)
}

/// Says that a change was made without its approvals.
pub(super) fn overridden(made: &Override) -> String {
    let Override {
        number,
        what,
        asked_by,
        by,
        reason,
        at_ms,
    } = made;
    let at = at(*at_ms);
    format!(
        "OVERRIDDEN: {by} allowed change {number} of {asked_by} without approval at {at} UTC: {what}. Reason: {reason}"
    )
}
