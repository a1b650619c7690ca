//! Reads the audit log for a question. The answer is complete, or says what it lacks.

use std::ops::{Range, RangeInclusive};

use quorate_client::api::RecordPage;
use quorate_client::{Client, ErrorKind};
use quorate_record::{Item, Subject};
use quorate_text::Message;
use quorate_types::{GroupName, WallTime};

use super::{Line, When, leaders};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::output::{self, Format};

/// How many items to ask for at once.
const PAGE: u32 = 10_000;
/// Successive leaders date the items, and their clocks may differ by this much.
pub(super) const CLOCK_SKEW_MS: u64 = 300_000;

/// The log's size, checkpoint and settings, without items.
pub(super) async fn summary(client: &Client) -> Result<RecordPage, quorate_client::Error> {
    client.read_record(u64::MAX, 1, None).await
}

/// Like [`summary`], also for a team.
async fn visible_summary(client: &Client) -> Result<RecordPage, quorate_client::Error> {
    client.query_record(u64::MAX, 1, None).await
}

/// Which form of the items to read.
#[derive(Clone, Copy)]
enum Form {
    /// As the tree seals them. That takes a role for the whole cluster.
    Sealed,
    /// With only the changes that the caller may see.
    Visible,
}

/// Reads all items in a range as they are sealed.
pub(super) async fn read_range(
    client: &Client,
    range: Range<u64>,
    each: impl FnMut(u64, &[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    read_items(client, Form::Sealed, range, None, each).await
}

async fn read_items(
    client: &Client,
    form: Form,
    mut range: Range<u64>,
    about: Option<&Subject>,
    mut each: impl FnMut(u64, &[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    while !range.is_empty() {
        let page = match form {
            Form::Sealed => client.read_record(range.start, PAGE, about).await?,
            Form::Visible => client.query_record(range.start, PAGE, about).await?,
        };
        // Items may expire meanwhile, and servers of the last release skip damaged ones.
        let has_gap = about.is_none() && page.next != range.start + page.items.len() as u64;
        if has_gap || page.complete_from > range.start || page.next <= range.start {
            let failure = Failure::new(
                Code::Unavailable,
                format!("the server lacks item {} of the audit log", range.start),
            );
            return Err(failure
                .with_hint("try again, or ask another server with --endpoints")
                .into());
        }
        let mut items = page
            .items
            .iter()
            .filter(|(number, _)| range.contains(number));
        items.try_for_each(|(number, item)| each(*number, item))?;
        range.start = page.next;
    }
    Ok(())
}

/// Reads the lines in a range that the caller may see, or those about a subject.
pub(super) async fn read_lines(
    client: &Client,
    range: Range<u64>,
    about: Option<&Subject>,
    mut each: impl FnMut(Line) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    read_items(client, Form::Visible, range, about, |number, item| {
        let item = Item::decode(item)?;
        let lines = quorate_server::audit_lines::lines(number, &item)?;
        lines
            .filter(|line| about.is_none_or(|it| line.is_about(it)))
            .try_for_each(&mut each)
    })
    .await
}

/// Reads the lines about the servers, which include each time that the log was turned on or off.
pub(super) async fn read_server_lines(
    client: &Client,
    mut range: Range<u64>,
    mut each: impl FnMut(Line) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    // At feature level 2 those orders have no subject, so read everything until level 3 shows.
    let (mut has_data, mut count) = (false, 1);
    while !has_data && !range.is_empty() {
        let end = range.end.min(range.start + count);
        let sift = |line: Line| {
            has_data |= line.facts.is_of_level_3();
            let is_old_switch = line.facts.is_of_level_2() && turns_log(&line).is_some();
            match line.is_about(&Subject::Servers) || is_old_switch {
                true => each(line),
                false => Ok(()),
            }
        };
        read_lines(client, range.start..end, None, sift).await?;
        (range.start, count) = (end, u64::from(PAGE));
    }
    read_lines(client, range, Some(&Subject::Servers), each).await
}

/// Whether the log is on after this line, if it turns the log on or off.
pub(super) fn turns_log(line: &Line) -> Option<bool> {
    let orders = |is_on: &bool| line.facts.orders(&Message::Record { is_on: *is_on });
    [false, true].into_iter().find(orders)
}

/// The number of the first item that may be as new as a time.
async fn first_since(
    client: &Client,
    mut range: Range<u64>,
    since: WallTime,
) -> anyhow::Result<u64> {
    while !range.is_empty() {
        let middle = range.start.midpoint(range.end);
        let page = client.query_record(middle, 1, None).await?;
        match page
            .items
            .first()
            .map(|(_, item)| Item::decode(item))
            .transpose()?
        {
            Some(item) if (1..since.0.saturating_sub(CLOCK_SKEW_MS)).contains(&item.at.0) => {
                range.start = middle + 1;
            }
            _ => range.end = middle,
        }
    }
    Ok(range.start)
}

/// What the audit log says about a group. `None` if there is nothing, or it cannot be read.
pub(crate) async fn about_group(client: &Client, group: &GroupName) -> Option<Vec<Line>> {
    let (about, mut lines) = (Subject::Group(group.clone()), Vec::new());
    let keep = |line: Line| {
        lines.push(line);
        Ok(())
    };
    let read = match visible_summary(client).await {
        Err(error) if matches!(error.kind(), ErrorKind::Denied | ErrorKind::Invalid) => {
            return None;
        }
        Err(error) => Err(error.into()),
        Ok(log) => {
            let kept = log.complete_from..log.size;
            let read = read_lines(client, kept.clone(), Some(&about), keep).await;
            match (read, lines.last()) {
                // Its last line may be outdated.
                (Ok(()), Some(last)) => note_gaps(client, kept, &(last.at_ms..=u64::MAX)).await,
                (read, _) => read,
            }
        }
    };
    read.inspect_err(|error| output::note(format!("note: {error:#}")))
        .ok()?;
    Some(lines).filter(|it| !it.is_empty())
}

pub(super) fn print(context: &Context, line: &Line) -> anyhow::Result<()> {
    match context.format() {
        Format::Json => output::json_line(line),
        Format::Table => output::line(line.text()),
    }
}

/// Prints a note if `--since` or `--until` is before the first item. At feature level 2 that item
/// need not be `audit on`.
async fn note_beginning(
    client: &Client,
    size: u64,
    times: &RangeInclusive<u64>,
) -> anyhow::Result<()> {
    let mut first = None;
    let keep = |line: Line| {
        first.get_or_insert(line);
        Ok(())
    };
    read_lines(client, 0..size.min(1), None, keep).await?;
    let before = 1..first.as_ref().map_or(u64::MAX, |it| it.at_ms);
    if before.contains(times.start()) || before.contains(times.end()) {
        let text = first.map_or("it has no item yet".into(), |it| it.text());
        output::note(format!("note: the audit log begins later: {text}"));
    }
    Ok(())
}

/// Names the periods within `times` for which the log has nothing.
async fn note_gaps(
    client: &Client,
    range: Range<u64>,
    times: &RangeInclusive<u64>,
) -> anyhow::Result<()> {
    if range.start == 0 {
        note_beginning(client, range.end, times).await?;
    }
    let mut gap: Option<Line> = None;
    // `next` is the servers' line after the gap. A restored log that is on has an election there.
    let note = |gap: Option<Line>, next: Option<&Line>| {
        let end_ms = next.map_or(u64::MAX, |it| it.at_ms);
        if let Some(gap) = gap.filter(|it| it.at_ms <= *times.end() && end_ms >= *times.start()) {
            output::note(match gap.facts.change {
                Some(Message::Restored { .. }) => {
                    let was_off = next.is_none_or(|it| turns_log(it) == Some(true));
                    let off = if was_off {
                        ", and then has a gap, since it was off"
                    } else {
                        ""
                    };
                    format!(
                        "note: the audit log begins with a restore{off}; earlier items are in the old cluster's export"
                    )
                }
                _ => format!(
                    "note: the audit log has a gap, since it was turned off: {}",
                    gap.text()
                ),
            });
        }
    };
    let follow = |line: Line| {
        note(gap.take(), Some(&line));
        let is_restore = matches!(line.facts.change, Some(Message::Restored { .. }));
        gap = (is_restore || turns_log(&line) == Some(false)).then_some(line);
        Ok(())
    };
    read_server_lines(client, range, follow).await?;
    note(gap, None);
    Ok(())
}

pub(super) async fn show(
    context: &Context,
    about: Option<Subject>,
    when: &When,
) -> anyhow::Result<u8> {
    if when
        .since
        .zip(when.until)
        .is_some_and(|(since, until)| since > until)
    {
        return Err(Failure::usage("--since is later than --until").into());
    }
    output::exit_when_unread();
    let client = context.client()?;
    let log = visible_summary(&client).await?;
    if log.checkpoint.is_empty() && !matches!(about, Some(Subject::Group(_) | Subject::Servers)) {
        output::note("note: this shows only what concerns the groups that your roles reach");
    }
    if when.from_item > log.size {
        let message = format!(
            "--from-item is {}, but the audit log has {} items",
            when.from_item, log.size
        );
        return Err(Failure::new(Code::NotFound, message).into());
    }
    let mut range = when.from_item.max(log.complete_from)..log.size;
    if let Some(since) = when.since {
        range.start = first_since(&client, range.clone(), since).await?;
    }
    if range.start == log.complete_from && range.start > when.from_item {
        output::note(format!(
            "note: the first {} items are no longer kept: see `quorate audit status`",
            range.start
        ));
    }
    if let (Some(at), None | Some(Subject::Group(_) | Subject::Node(_))) = (when.at, &about) {
        return leaders::show(context, &client, range, about.as_ref(), at).await;
    }
    let times =
        when.since.map_or(0, |it| it.0)..=when.until.or(when.at).map_or(u64::MAX, |it| it.0);
    let kept = when.from_item.max(log.complete_from)..log.size;
    note_gaps(&client, kept.clone(), &times).await?;
    if let Some(Subject::Key(key)) = &about {
        let (from, is_recorded) =
            super::prefixes::note_gaps(&client, kept, key, &log.key_prefixes, &times).await?;
        if when.at.is_some() {
            anyhow::ensure!(
                is_recorded,
                leaders::unknown("that key may not have been recorded")
            );
            range.start = range.start.max(from);
        }
    }
    let wants_leader = when.at.is_some() && about == Some(Subject::Servers);
    if let Some(at) = when.at {
        // What came before a gap may have been undone in it.
        range.start = leaders::covered_from(&client, range.clone(), at).await?.0;
    }
    let mut last = None;
    let take = |line: Line| {
        // An item without a time may be of any.
        let is_wanted = (times.contains(&line.at_ms) || line.at_ms == 0)
            && (!wants_leader || line.facts.kind == "elected");
        match is_wanted.then(|| last.insert(line)) {
            Some(line) if when.at.is_none() => print(context, line),
            _ => Ok(()),
        }
    };
    read_lines(&client, range, about.as_ref(), take).await?;
    match last {
        Some(line) if when.at.is_some() => print(context, &line)?,
        // The last change may have come before the log, or in a gap.
        None if when.at.is_some() => {
            return Err(leaders::unknown("it has no such item before it"));
        }
        None if context.format() == Format::Table => output::line(match log.is_on {
            _ if log.complete_from > when.from_item => {
                "the items that are kept have nothing about it"
            }
            _ if when.from_item > 0 => "nothing was recorded about it from that item on",
            true => "nothing was recorded about it",
            false => "nothing was recorded about it: `quorate audit on` turns the audit log on",
        })?,
        None if !log.is_on => output::note("note: the audit log is off"),
        _ => {}
    }
    Ok(0)
}
