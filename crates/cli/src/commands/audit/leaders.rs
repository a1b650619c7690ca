//! Who led a group at a time, or what a node led.

use std::collections::BTreeMap;
use std::ops::Range;

use quorate_client::Client;
use quorate_record::Subject;
use quorate_types::WallTime;

use super::Line;
use super::query::{CLOCK_SKEW_MS, print, read_lines, read_server_lines, turns_log};
use crate::clock;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::output::{self, Format};

/// What the log knows of the tenures at a time.
#[derive(Clone, Copy)]
enum Coverage {
    /// It was off.
    None { since_ms: u64 },
    /// Only those that began or ended from this item on: the log's beginning has expired, or did
    /// not list the leaders.
    Changes(u64),
    /// All, from the item with this number on.
    All(u64),
}

/// Of an `audit on` that needed approvals, feature level 2 records only the last one. So the log
/// counts as complete only after a recorded `audit on`, even after a restore. A later item about
/// the servers shows that the log is on again after `audit off`.
async fn coverage(client: &Client, range: Range<u64>, at: WallTime) -> anyhow::Result<Coverage> {
    let mut coverage = Coverage::Changes(range.start);
    let follow = |line: Line| {
        coverage = match (turns_log(&line), coverage) {
            _ if line.at_ms > at.0 => coverage,
            (Some(false), _) => Coverage::None {
                since_ms: line.at_ms,
            },
            (Some(true), _) if line.facts.change.is_some() => Coverage::All(line.number),
            // Feature level 2 did not list the leaders.
            (Some(true), _) => Coverage::Changes(line.number),
            (None, Coverage::None { since_ms }) if line.at_ms > since_ms => {
                Coverage::Changes(line.number)
            }
            (None, _) => coverage,
        };
        Ok(())
    };
    read_server_lines(client, range, follow).await?;
    Ok(coverage)
}

pub(super) fn unknown(why: &str) -> anyhow::Error {
    Failure::new(
        Code::NotFound,
        format!("the audit log does not cover that time: {why}"),
    )
    .into()
}

/// The first item that matters for a time, and whether the log has all tenures from there on. Fails
/// if the log knows nothing of that time.
pub(super) async fn covered_from(
    client: &Client,
    range: Range<u64>,
    at: WallTime,
) -> anyhow::Result<(u64, bool)> {
    if at.0 > clock::wall().0 + CLOCK_SKEW_MS {
        return Err(unknown("that time is in the future"));
    }
    if at > clock::wall() {
        output::note(
            "note: that time is in the future by this host's clock, so the answer may change",
        );
    }
    match coverage(client, range, at).await? {
        Coverage::None { .. } => Err(unknown("it was off")),
        Coverage::Changes(from) => Ok((from, false)),
        Coverage::All(from) => Ok((from, true)),
    }
}

/// Warns if the servers may have had no quorum at a time, which is so if the next item is an
/// election of theirs. Items are dated when they are proposed, not when they commit.
async fn note_outage(client: &Client, range: Range<u64>, at: WallTime) -> anyhow::Result<()> {
    let mut election = None;
    let find = |line: Line| {
        if line.at_ms > at.0 && line.facts.kind == "elected" {
            election.get_or_insert(line.number);
        }
        Ok(())
    };
    read_server_lines(client, range.clone(), find).await?;
    let Some(election) = election.filter(|it| *it > range.start) else {
        return Ok(());
    };
    let mut was_quiet = false;
    let look = |line: Line| {
        was_quiet = line.at_ms <= at.0;
        Ok(())
    };
    read_lines(client, election - 1..election, None, look).await?;
    if was_quiet {
        output::note(format!(
            "note: the next item, {election}, is an election of the servers. If they had no quorum at that time, \
             tenures may have lapsed, and the last items took effect only with that election"
        ));
    }
    Ok(())
}

pub(super) async fn show(
    context: &Context,
    client: &Client,
    range: Range<u64>,
    about: Option<&Subject>,
    at: WallTime,
) -> anyhow::Result<u8> {
    let (from, has_all) = covered_from(client, range.clone(), at).await?;
    let mut newest = BTreeMap::new();
    let follow = |line: Line| {
        if let Some(group) = line.facts.group.clone().filter(|_| line.at_ms <= at.0) {
            newest.insert(group, line);
        }
        Ok(())
    };
    read_lines(client, from..range.end, about, follow).await?;
    let is_group = matches!(about, Some(Subject::Group(_)));
    let is_open = |line: &Line| line.facts.token.is_some();
    // In an incomplete log, an ended tenure does not prove that no other group was led.
    if !has_all && !newest.values().any(|it| is_open(it) || is_group) {
        return Err(unknown("it has no tenure of it before that time"));
    }
    note_outage(client, from..range.end, at).await?;
    if !is_group && !has_all {
        output::note(
            "note: tenures that began before the first item, or while the log was off, are not shown",
        );
    }
    newest
        .values()
        .filter(|it| is_open(it) || is_group)
        .try_for_each(|it| print(context, it))?;
    if !newest.values().any(is_open) && context.format() == Format::Table {
        output::line(match about {
            Some(Subject::Node(_)) if newest.is_empty() => {
                "it led nothing then, or there was no such node (a database's are named like AGENT.SET)"
            }
            Some(Subject::Node(_)) => "it led nothing then",
            Some(_) if newest.is_empty() => {
                "nobody led it then, or there was no such group (a set's groups are named like SET/0000)"
            }
            Some(_) => "nobody led it then",
            None => "no group was led then",
        })?;
    }
    // A managed database is the only shard of its set.
    if (newest.iter()).any(|(group, it)| group.as_str().ends_with("/0000") && !is_open(it)) {
        output::note(
            "note: the primary of a managed database can outlast an expired tenure by its replicas' promises; see its agent's log",
        );
    }
    Ok(0)
}
