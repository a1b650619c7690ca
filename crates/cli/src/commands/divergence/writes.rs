//! Shows a tail's writes. They are read from the node's files, because the servers never get them.

use quorate_client::divergence::{
    Divergence, Listing, Outcome, TailReader, TailState, Verdict, Write,
};
use quorate_frontend::tails::open;
use serde::Serialize;

use crate::output::{self, Table};

const ROWS_MAX: usize = 20;
const COMMAND_CHARS_MAX: usize = 70;

/// A table of the first held writes after an empty line, or where to get it.
pub(super) fn first_held(divergence: &Divergence, listing: Listing) -> String {
    let tail = &divergence.tail;
    let held = tail
        .preview
        .filter(|_| listing == Listing::Preview)
        .unwrap_or(tail.counts)
        .held;
    if held == 0 || tail.state != TailState::Saved {
        return String::new();
    }
    let reader = match open(divergence, listing) {
        Ok(reader) => reader,
        Err(why) => {
            return format!(
                "\n\nthe writes can be read on the host of {}, as its user ({why})",
                tail.node
            );
        }
    };
    let mut table = Table::new(&["POSITION", "WRITE", "HELD BECAUSE"]);
    for (write, verdict) in reader
        .map_while(Result::ok)
        .filter(|(_, it)| it.outcome == Outcome::Held)
        .take(ROWS_MAX)
    {
        let commands = write
            .changes
            .iter()
            .map(|it| output::join(it.command.iter().map(|word| word.text()), " "));
        let text = String::from_iter(output::join(commands, "; ").chars().take(COMMAND_CHARS_MAX));
        let reason = if verdict.reason.is_empty() {
            "no merge has finished"
        } else {
            &verdict.reason
        };
        table.row([write.position.to_string(), text, reason.to_owned()]);
    }
    let more = held.saturating_sub(ROWS_MAX as u64);
    let more = (more > 0).then(|| format!("\nand {more} more"));
    format!(
        "\n\n{}{}",
        table.render(None).trim_end(),
        more.unwrap_or_default()
    )
}

pub(super) fn export(reader: TailReader, only_held: bool) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct Line {
        #[serde(flatten)]
        verdict: Verdict,
        #[serde(flatten)]
        write: Write,
    }
    for item in reader {
        let (write, verdict) = item?;
        if !only_held || verdict.outcome == Outcome::Held {
            output::json_line(&Line { verdict, write })?;
        }
    }
    Ok(())
}
