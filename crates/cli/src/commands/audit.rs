//! `quorate audit`: the record of who led what, when and why.

mod evidence;
mod said;
mod witness;

pub(super) use said::Line;

use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_client::Client;
use quorate_client::api::{AccessChange, RecordPage};
use quorate_record::{Item, Subject};
use quorate_times::{TimeError, parse_timestamp};
use quorate_types::{GroupName, WallTime};

use crate::args::{duration, shown};
use crate::context::{Context, group_name, node_name};
use crate::exit::{Code, Failure};
use crate::output::{self, Format, Table};

/// How many items to ask for at once.
const PAGE: u32 = 10_000;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AuditArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Record changes from now on.
    On,
    /// Stop recording. What was recorded stays.
    Off,
    /// Show whether changes are recorded, how many were, and for how long they are kept.
    Status,
    /// Set for how long the record is kept.
    Keep {
        /// How long, such as `90d`, or `forever`.
        #[arg(value_name = "TIME", value_parser = keeping)]
        kept: Keeping,
    },
    /// Show everything that was recorded.
    All(When),
    /// Show who led a group, and what was ordered about it.
    Group {
        /// The group.
        group: String,
        #[command(flatten)]
        when: When,
    },
    /// Show what a node led, and the ends of its sessions.
    Node {
        /// The node.
        node: String,
        #[command(flatten)]
        when: When,
    },
    /// Show what a user ordered, and what was ordered about the user.
    User {
        /// The user.
        user: String,
        #[command(flatten)]
        when: When,
    },
    /// Show who put and deleted a key, if changes of it are recorded.
    Key {
        /// The key.
        #[arg(value_name = "KEY")]
        recorded_key: String,
        #[command(flatten)]
        when: When,
    },
    /// Record changes of the keys with a prefix, too.
    RecordKeys {
        /// The prefix.
        prefix: String,
        /// No longer record them.
        #[arg(long)]
        off: bool,
    },
    /// Show the elections of the servers, and changes of them.
    Elections(When),
    /// Save the record with a signed checkpoint, to verify it elsewhere.
    Export {
        /// Where to write it: one JSON object a line.
        file: PathBuf,
    },
    /// Save one item with a proof that it is in the record, which shows no other item.
    Prove {
        /// The item's number, as in `-o json`.
        number: u64,
        /// Where to write it: one JSON object a line.
        file: PathBuf,
    },
    /// Check that nothing in the record was changed, dropped or added.
    Verify {
        /// A file that `export` or `prove` wrote. Without it, a server's own record is checked.
        file: Option<PathBuf>,
        /// Verify the file without a server, with keys saved by `quorate proof keys`.
        #[arg(long, value_name = "FILE", requires = "file")]
        keys: Option<PathBuf>,
    },
    /// Watch from outside that no server rewrites the record, and fail if one does.
    Witness {
        /// Keeps the newest checkpoint that was seen.
        file: PathBuf,
        /// Look once instead of again and again.
        #[arg(long)]
        once: bool,
        /// How long to wait between two looks.
        #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
        every: Duration,
        /// Accept only checkpoints signed with these keys, saved by `quorate proof keys`.
        #[arg(long, value_name = "FILE")]
        keys: Option<PathBuf>,
    },
}

#[derive(Clone, Debug, clap::Args)]
struct When {
    /// Only from then on: `1d` ago, or a time in UTC such as `2026-12-01T10:00`.
    #[arg(long, value_name = "TIME", value_parser = moment)]
    since: Option<WallTime>,
    /// Only until then.
    #[arg(long, value_name = "TIME", value_parser = moment)]
    until: Option<WallTime>,
    /// Only the last change before then: who led at that time.
    #[arg(long, value_name = "TIME", value_parser = moment, conflicts_with_all = ["since", "until"])]
    at: Option<WallTime>,
}

/// For how many milliseconds the record is kept. `None`: for good.
#[derive(Clone, Copy, Debug)]
struct Keeping(Option<u64>);

impl fmt::Display for Keeping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            None => f.write_str("forever"),
            Some(ms) => write!(f, "for {}", shown(Duration::from_millis(ms))),
        }
    }
}

fn keeping(text: &str) -> Result<Keeping, String> {
    if text == "forever" {
        return Ok(Keeping(None));
    }
    let time = duration(text).map_err(|error| format!("{error}, or `forever`"))?;
    Ok(Keeping(u64::try_from(time.as_millis()).ok()))
}

pub(super) fn now() -> WallTime {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let ms = since.unwrap_or_default().as_millis();
    WallTime(u64::try_from(ms).unwrap_or(u64::MAX))
}

/// Reads how long ago, or a date with a time.
fn moment(text: &str) -> Result<WallTime, String> {
    match duration(text) {
        Ok(ago) => {
            let ago = u64::try_from(ago.as_millis()).unwrap_or(u64::MAX);
            Ok(WallTime(now().0.saturating_sub(ago)))
        }
        Err(TimeError::Duration(_)) => (parse_timestamp(text).map(WallTime))
            .map_err(|error| format!("{error}; or how long ago, as in 30m or 1d")),
        Err(error) => Err(error.to_string()),
    }
}

impl AuditArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = || context.client();
        match &self.verb {
            Verb::On => {
                let done = client()?.change_access(AccessChange::Record(true)).await?;
                context.done(&done, "changes are recorded from now on")
            }
            Verb::Off => {
                let done = client()?.change_access(AccessChange::Record(false)).await?;
                context.done(
                    &done,
                    "changes are no longer recorded; what was recorded stays",
                )
            }
            Verb::Status => status(context).await,
            Verb::Keep { kept } => {
                let change = AccessChange::KeepRecord { kept_ms: kept.0 };
                let done = client()?.change_access(change).await?;
                context.done(&done, &format!("the record is kept {kept}"))
            }
            Verb::All(when) => show(context, None, when).await,
            Verb::Group { group, when } => {
                show(context, Some(Subject::Group(group_name(group)?)), when).await
            }
            Verb::Node { node, when } => {
                show(context, Some(Subject::Node(node_name(node)?)), when).await
            }
            Verb::User { user, when } => {
                show(context, Some(Subject::User(user.clone())), when).await
            }
            Verb::Key { recorded_key, when } => {
                let key = recorded_key.clone().into_bytes();
                show(context, Some(Subject::Key(key)), when).await
            }
            Verb::RecordKeys { prefix, off } => {
                let change = AccessChange::RecordKeys {
                    prefix: prefix.clone(),
                    is_on: !off,
                };
                let done = client()?.change_access(change).await?;
                let said = match off {
                    true => format!("changes of keys below {prefix:?} are no longer recorded"),
                    false => format!(
                        "changes of keys below {prefix:?} are recorded while the record is on"
                    ),
                };
                context.done(&done, &said)
            }
            Verb::Elections(when) => show(context, Some(Subject::Servers), when).await,
            Verb::Export { file } => evidence::export(context, file).await,
            Verb::Prove { number, file } => evidence::prove(context, *number, file).await,
            Verb::Verify { file, keys } => {
                evidence::verify(context, file.as_deref(), keys.as_deref()).await
            }
            Verb::Witness {
                file,
                once,
                every,
                keys,
            } => witness::follow(context, file, (!once).then_some(*every), keys.as_deref()).await,
        }
    }
}

/// What to do about items that the server lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Gaps {
    /// Say so, and go on behind them.
    Noted,
    /// Fail.
    Refused,
}

/// Reads all items from a number on, or only those about something, and returns the first answer,
/// whose checkpoint is over the whole record.
async fn read_all(
    client: &Client,
    mut from: u64,
    about: Option<&Subject>,
    gaps: Gaps,
    mut each: impl FnMut(u64, &[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<RecordPage> {
    let mut page = client.read_record(from, PAGE, about).await?;
    let whole = RecordPage {
        items: Vec::new(),
        ..page.clone()
    };
    let lacking = whole.complete_from.min(whole.size);
    if lacking > from {
        let last = lacking - 1;
        let missing = format!("this server lacks some of the items {from} to {last} of the record");
        let hint = match whole.kept_ms {
            Some(_) => "they may be older than the record is kept: see `quorate audit status`",
            None => {
                "it may still copy them from the others: try again, or ask another one with --endpoints"
            }
        };
        if gaps == Gaps::Refused {
            let failure = Failure::new(Code::Unavailable, missing);
            return Err(failure.with_hint(hint).into());
        }
        eprintln!("note: {missing}: {hint}");
    }
    loop {
        for (number, item) in &page.items {
            if *number < whole.size {
                each(*number, item)?;
            }
        }
        if page.next <= from || page.next >= whole.size {
            return Ok(whole);
        }
        from = page.next;
        page = client.read_record(from, PAGE, about).await?;
    }
}

/// The number of the first item that is not older than a time. Items are in the order of time.
async fn first_since(client: &Client, since: WallTime) -> anyhow::Result<u64> {
    let (mut low, mut high) = (0, client.read_record(0, 1, None).await?.size);
    while low < high {
        let middle = low + (high - low) / 2;
        let page = client.read_record(middle, 1, None).await?;
        let item = page.items.first().map(|(_, item)| Item::decode(item));
        match item.transpose()? {
            Some(item) if item.at < since => low = middle + 1,
            _ => high = middle,
        }
    }
    Ok(low)
}

/// What the record says about a group, one line for each change. `None` if the caller may not read
/// it, or there is nothing.
pub(super) async fn about_group(client: &Client, group: &GroupName) -> Option<Vec<Line>> {
    let about = Subject::Group(group.clone());
    let mut lines = Vec::new();
    let read = read_all(client, 0, Some(&about), Gaps::Noted, |number, item| {
        let all = said::lines(number, &Item::decode(item)?)?;
        lines.extend(all.into_iter().filter(|line| line.is_about(&about)));
        Ok(())
    });
    read.await.ok().filter(|_| !lines.is_empty()).map(|_| lines)
}

fn print(context: &Context, line: &Line) -> anyhow::Result<()> {
    match context.format() {
        Format::Json => output::json_line(line),
        Format::Table => output::line(line.text()),
    }
}

async fn show(context: &Context, about: Option<Subject>, when: &When) -> anyhow::Result<u8> {
    let client = context.client()?;
    let from = match when.since {
        Some(since) => first_since(&client, since).await?,
        None => 0,
    };
    let until = when.until.or(when.at);
    let mut shown = 0;
    let mut last = None;
    let whole = read_all(
        &client,
        from,
        about.as_ref(),
        Gaps::Noted,
        |number, item| {
            let item = Item::decode(item)?;
            if until.is_some_and(|until| item.at > until) {
                return Ok(());
            }
            for line in said::lines(number, &item)? {
                if about.as_ref().is_some_and(|about| !line.is_about(about)) {
                    continue;
                }
                shown += 1;
                if when.at.is_some() {
                    last = Some(line);
                } else {
                    print(context, &line)?;
                }
            }
            Ok(())
        },
    )
    .await?;
    if let Some(line) = last {
        print(context, &line)?;
    }
    if shown == 0 && context.format() == Format::Table {
        output::line(match whole.is_on {
            true => "nothing was recorded about it",
            false => "nothing was recorded about it: `quorate audit on` turns the record on",
        })?;
    }
    Ok(0)
}

async fn status(context: &Context) -> anyhow::Result<u8> {
    let client = context.client()?;
    let page = client.read_record(u64::MAX, 1, None).await?;
    let kept = Keeping(page.kept_ms);
    let keys = client.proof_keys().await?;
    let verifiers = evidence::verifiers(&page.checkpoint, &keys);
    if context.format() == Format::Json {
        output::json(&serde_json::json!({
            "on": page.is_on, "items": page.size, "complete_from": page.complete_from,
            "kept_ms": page.kept_ms, "recorded_keys": page.key_prefixes,
            "checkpoint": page.checkpoint, "verifiers": verifiers,
        }))?;
        return Ok(0);
    }
    let is_on = if page.is_on { "on" } else { "off" };
    let mut table = Table::new(&["RECORD", is_on]);
    table.row(["ITEMS".to_owned(), page.size.to_string()]);
    if page.complete_from > 0 {
        let first = page.complete_from.to_string();
        table.row(["FIRST ITEM HERE".to_owned(), first]);
    }
    table.row(["KEPT".to_owned(), kept.to_string()]);
    for prefix in &page.key_prefixes {
        table.row(["KEYS BELOW".to_owned(), prefix.clone()]);
    }
    for verifier in verifiers {
        table.row(["VERIFIER".to_owned(), verifier]);
    }
    output::table(&table)?;
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_write_them() {
        let at = |seconds: u64| Ok(WallTime(seconds * 1_000));
        assert_eq!(moment("2026-12-01T10:00"), at(1_796_119_200));
        assert_eq!(moment("2026-12-01 10:00:05Z"), at(1_796_119_205));
        assert_eq!(moment("2026-12-01"), at(1_796_083_200));
        let day = 24 * 3_600_000;
        let ago = now().0 - moment("1d").unwrap().0;
        assert!((day - 1_000..=day + 1_000).contains(&ago), "{ago}");
        for wrong in ["", "soon", "2026-13-01", "2026-12-01T25:00", "10:00", "1x"] {
            assert!(moment(wrong).is_err(), "{wrong}");
        }
    }
}
