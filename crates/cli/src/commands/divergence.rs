//! `quorate divergence`: lists divergences, and gives orders about them.

mod writes;

use std::path::PathBuf;
use std::time::Duration;

use quorate_client::divergence::{Divergence, DivergenceOrder, Listing, SNAPSHOT_FILE, TailState};

use crate::context::{Context, word};
use crate::flags::{Careful, duration};
use crate::output::{self, Table, or_dash};
use quorate_frontend::tails::{find, open, open_directory, send_order};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct DivergenceArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Args)]
struct Ordered {
    /// Number of the divergence.
    id: u64,
    /// How long to wait for its node. The order stays in force afterwards.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = duration)]
    wait: Duration,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// List the open divergences.
    List {
        /// Also list the closed ones.
        #[arg(long)]
        all: bool,
    },
    /// Show a divergence. On the host of its node, also show the first held writes.
    Show {
        /// Number of the divergence.
        id: u64,
    },
    /// Apply the held writes to the current leader, following the merge rules on their node.
    Merge {
        #[command(flatten)]
        ordered: Ordered,
        #[command(flatten)]
        careful: Careful,
    },
    /// Discard the held writes, and close the divergence.
    Discard {
        #[command(flatten)]
        ordered: Ordered,
        /// Close the divergence without waiting for its node, for example if the node is gone.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        careful: Careful,
    },
    /// Print each write with its outcome, as a line of JSON. Run it on the node's host.
    Export {
        /// Number of the divergence.
        #[arg(required_unless_present = "directory")]
        id: Option<u64>,
        /// Read the saved writes from this directory, without contacting the servers.
        #[arg(long, value_name = "DIR", conflicts_with = "id")]
        directory: Option<PathBuf>,
        /// Only the held writes.
        #[arg(long)]
        held: bool,
    },
}

impl DivergenceArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        match &self.verb {
            Verb::List { all } => {
                let mut listed = client.divergences(None).await?;
                listed.retain(|it| *all || it.tail.state.is_open());
                context.print(&listed[..], print_list)
            }
            Verb::Show { id } => {
                let found = find(&client, *id).await?;
                context.done_lines(
                    &found,
                    (describe(&found) + &writes::first_held(&found, Listing::Outcomes)).lines(),
                )
            }
            Verb::Merge { ordered, careful } => {
                let order = if careful.dry_run {
                    DivergenceOrder::DryRun
                } else {
                    DivergenceOrder::Merge
                };
                let mut done = find(&client, ordered.id).await?;
                // Scripts may repeat the command.
                if done.tail.state != TailState::Resolved {
                    done = send_order(&client, &done, order, ordered.wait).await?;
                }
                let text = match done.tail.preview {
                    Some(counts) => format!(
                        "a merge would end with {counts}{}",
                        writes::first_held(&done, Listing::Preview)
                    ),
                    None => format!(
                        "{}{}",
                        done.tail.counts,
                        writes::first_held(&done, Listing::Outcomes)
                    ),
                };
                context.done_lines(&done, text.lines())
            }
            Verb::Discard {
                ordered,
                force,
                careful,
            } => {
                let found = find(&client, ordered.id).await?;
                let (order, what) = match found.tail.state {
                    TailState::Saved if !force => (
                        DivergenceOrder::Discard,
                        format!("{} held writes", found.tail.counts.held),
                    ),
                    _ => (DivergenceOrder::Abandon, "the unmerged writes".into()),
                };
                let what = format!("{what} of {} in {}", found.tail.node, found.tail.shard.name);
                if careful.dry_run {
                    return context.done(&found, &format!("would discard {what}"));
                }
                context
                    .confirm(*careful, &format!("Discard {what}?"))
                    .await?;
                let done = send_order(&client, &found, order, ordered.wait).await?;
                context.done_lines(&done, describe(&done).lines())
            }
            Verb::Export {
                id,
                directory,
                held,
            } => {
                let reader = match (id, directory) {
                    (Some(id), _) => open(&find(&client, *id).await?, Listing::Outcomes)?,
                    (None, directory) => {
                        open_directory(&directory.clone().unwrap_or_default(), Listing::Outcomes)?
                    }
                };
                writes::export(reader, *held).map(|()| 0)
            }
        }
    }
}

fn print_list(listed: &[Divergence]) -> anyhow::Result<()> {
    if listed.is_empty() {
        return output::line("no divergence is open");
    }
    Table::of(listed)
        .column("ID", |row| row.id)
        .column("GROUP", |row| &row.tail.shard.name)
        .column("NODE", |row| &row.tail.node)
        .column("STATE", |row| row.tail.state)
        .column("MERGED", |row| row.tail.counts.merged)
        .column("SUPERSEDED", |row| row.tail.counts.superseded)
        .column("DISCARDED", |row| row.tail.counts.discarded)
        .column("HELD", |row| row.tail.counts.held)
        .column("PROBLEM", |row| {
            or_dash(row.tail.problem.as_deref().map(quorate_text::printable))
        })
        .print()
}

fn describe(divergence: &Divergence) -> String {
    let (tail, range) = (&divergence.tail, divergence.tail.range);
    let path = quorate_text::printable(&tail.path);
    let mut lines = vec![
        format!(
            "divergence {} of {} in {} is {}",
            divergence.id, tail.node, tail.shard.name, tail.state
        ),
        format!(
            "found:    {}",
            or_dash(quorate_times::format_timestamp(divergence.found_at.0))
        ),
        format!(
            "tenures:  token {}, replaced by token {}",
            range.end.token, range.successor
        ),
        match range.fork.token.0 {
            0 => format!("range:    from an unknown position to {}", range.end),
            _ => format!("range:    from {} to {}", range.fork, range.end),
        },
    ];
    lines.push(match tail.state {
        TailState::Unsaved => {
            "the replica does not resync until the writes are saved, or you discard them".into()
        }
        TailState::Snapshot => format!(
            "its backlog lacked the writes, so all its data is kept in {path}/{SNAPSHOT_FILE}"
        ),
        _ => format!("writes:   {}\nfiles:    {path}", tail.counts),
    });
    lines.extend(
        divergence
            .order
            .map(|(order, _)| format!("order:    {}, not finished", word(&order))),
    );
    lines.extend(
        tail.problem
            .as_ref()
            .map(|it| format!("problem:  {}", quorate_text::printable(it))),
    );
    lines.join("\n")
}
