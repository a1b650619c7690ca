//! `quorate accept-loss`: elects a leader although nodes with newer data may be missing.

use quorate_client::api::BlockedList;

use crate::context::{Context, group_name};
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::output::{self, Format, Table, or_dash};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AcceptLossArgs {
    /// A group, or a set of shards.
    name: String,
    #[command(flatten)]
    careful: Careful,
    /// Only for groups that have not changed since this revision, which the preview printed.
    #[arg(long, value_name = "REVISION", requires = "yes")]
    seen: Option<u64>,
}

impl AcceptLossArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (name, client) = (group_name(&self.name)?, context.client()?);
        let blocked = client.blocked_groups(&name).await?;
        if self.careful.dry_run || !self.careful.yes {
            return context.print(&blocked, preview);
        }
        if blocked.groups.is_empty() {
            let message = format!("no group of `{name}` is blocked for lack of data");
            return Err(Failure::new(Code::Conflict, message)
                .with_hint("`quorate why GROUP` explains who leads, or why nobody does")
                .into());
        }
        if context.format() != Format::Json {
            print_table(&blocked)?;
        }
        let seen = self.seen.map_or(blocked.revision, quorate_client::Revision);
        let done = client.accept_loss(&name, seen).await?;
        let said = format!(
            "{} of {} blocked groups have a leader as of revision {}",
            done.moves,
            blocked.groups.len(),
            done.revision
        );
        if context.format() != Format::Json {
            output::note(
                "note: shards wait for lost nodes until you run `quorate shards drain NODE`",
            );
        }
        context.done(&done, &said)
    }
}

fn preview(blocked: &BlockedList) -> anyhow::Result<()> {
    if blocked.groups.is_empty() {
        return output::line("no group is blocked for lack of data");
    }
    print_table(blocked)?;
    if blocked.groups.iter().all(|group| group.survivor.is_none()) {
        return output::paragraph("Nobody could lead yet; `quorate why GROUP` tells more.");
    }
    output::paragraph(
        "Writes after these positions would be lost, even if their nodes return. If those nodes are gone for",
    )?;
    output::line(format!(
        "good, and stopped, run this command again with `--yes --seen {}`.",
        blocked.revision
    ))
}

fn print_table(blocked: &BlockedList) -> anyhow::Result<()> {
    Table::of(&blocked.groups)
        .column("GROUP", |row| &row.group)
        .column("WOULD LEAD", |row| or_dash(row.survivor.as_ref()))
        .column("AT POSITION", |row| {
            or_dash(row.survivor.as_ref().map(|_| row.position))
        })
        .column("BLOCKED BECAUSE", |row| &row.reason)
        .print()
}
