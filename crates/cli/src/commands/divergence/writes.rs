//! Shows a tail's writes. They are read from the node's files, because the servers never get them.

use std::path::Path;

use quorate_client::divergence::{
    Divergence, Listing, Outcome, SNAPSHOT_FILE, TailReader, TailState, Verdict, Write,
};
use quorate_text::printable;
use serde::Serialize;

use crate::exit::{Code, Failure};
use crate::output::{self, Table};

const ROWS_MAX: usize = 20;
const COMMAND_CHARS_MAX: usize = 70;

pub(super) fn open_directory(directory: &Path, listing: Listing) -> Result<TailReader, Failure> {
    let shown = printable(&directory.to_string_lossy()).into_owned();
    if directory.join(SNAPSHOT_FILE).exists() {
        let message =
            format!("only a snapshot is saved: load `{shown}/{SNAPSHOT_FILE}` into a spare server");
        return Err(Failure::new(Code::Conflict, message));
    }
    TailReader::open(directory, listing)
        .map_err(|why| Failure::new(Code::Failed, format!("read the tail in `{shown}`: {why}")))
}

pub(crate) fn open(divergence: &Divergence, listing: Listing) -> Result<TailReader, Failure> {
    let tail = &divergence.tail;
    let opened = open_directory(Path::new(&tail.path), listing).and_then(|it| {
        match it.report().is_same_tail(tail) {
            true => Ok(it),
            false => Err(Failure::new(
                Code::NotFound,
                "this host has another node's tail in that place",
            )),
        }
    });
    opened.map_err(|it| {
        it.with_hint(format!(
            "the files are on the host of {}, and only its user may read them",
            tail.node
        ))
    })
}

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
            .map(|it| Vec::from_iter(it.command.iter().map(|word| word.text())).join(" "));
        let text: String = Vec::from_iter(commands)
            .join("; ")
            .chars()
            .take(COMMAND_CHARS_MAX)
            .collect();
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
