//! `quorate audit`: the audit log of who led what, when and why.

mod export;
mod keys;
mod leaders;
mod prefixes;
mod query;
mod verify;
mod witness;

pub(super) use export::export_rescued;
pub(super) use keys::{encode_history, fetch_history};
pub(super) use query::about_group;
pub(super) use quorate_server::audit_lines::Line;

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use quorate_client::api::AccessChange;
use quorate_record::{Subject, verifier};
use quorate_server::RECORD_KEPT_WHILE_ROOM;
use quorate_times::{TimeError, parse_timestamp};
use quorate_types::WallTime;

use self::query::show;
use crate::clock;
use crate::context::{Context, group_name, node_name};
use crate::flags::{Careful, duration, shown};
use crate::output::{self, Format, Table};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AuditArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Turn the audit log on.
    On,
    /// Turn the audit log off. Its items stay.
    Off(Careful),
    /// Show whether the audit log is on, its size, and for how long it is kept.
    Status,
    /// Set for how long the audit log is kept. Older items are deleted.
    Keep {
        /// How long, such as `90d`; `forever`; or `default`, which keeps the newest 1 GiB.
        #[arg(value_name = "TIME", value_parser = keeping)]
        kept: Keeping,
        #[command(flatten)]
        careful: Careful,
    },
    /// Show the whole audit log.
    #[command(visible_alias = "list")]
    All(When),
    /// Show who led a group, and the requests that changed it.
    Group {
        /// The group.
        group: String,
        #[command(flatten)]
        when: When,
    },
    /// Show which groups a node led, and when its sessions ended.
    Node {
        /// The node.
        node: String,
        #[command(flatten)]
        when: When,
    },
    /// Show the changes that a user made, and changes of the user's rights.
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
        /// Stop recording them.
        #[arg(long)]
        off: bool,
        #[command(flatten)]
        careful: Careful,
    },
    /// Show the elections of the leading server, and changes of membership.
    Elections(When),
    /// Save the audit log with a signed checkpoint, to verify it elsewhere.
    Export {
        /// Leave out the items before this number.
        #[arg(long, value_name = "NUMBER", default_value_t = 0)]
        from_item: u64,
        /// Where to write it: one JSON object a line.
        file: PathBuf,
    },
    /// Save one item with a proof that it is in the audit log. The proof reveals no other item.
    Prove {
        /// The item's number, as in `-o json`.
        number: u64,
        /// Where to write it: one JSON object a line.
        file: PathBuf,
    },
    /// Check that nothing in the audit log was changed, dropped or added.
    Verify(verify::VerifyArgs),
    /// Check the audit log from outside at intervals, and fail if a server rewrites it.
    Witness {
        /// File that stores the newest checkpoint.
        file: PathBuf,
        /// Check once, and exit.
        #[arg(long)]
        once: bool,
        /// Time between two checks.
        #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
        every: Duration,
        /// Accept only checkpoints signed with these keys, saved by `quorate proof keys`.
        #[arg(long, value_name = "FILE")]
        keys: Option<PathBuf>,
    },
}

#[derive(Clone, Debug, clap::Args)]
struct When {
    /// Start of the period: `1d` ago, or `2026-12-01T10:00`, in UTC or with an offset.
    #[arg(long, value_name = "TIME", value_parser = moment)]
    since: Option<WallTime>,
    /// Only until then.
    #[arg(long, value_name = "TIME", value_parser = moment)]
    until: Option<WallTime>,
    /// Leave out the items before this number, such as damaged ones.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    from_item: u64,
    /// Who led at that time; for users and keys, the last change before it.
    #[arg(long, value_name = "TIME", value_parser = moment, conflicts_with_all = ["since", "until"])]
    at: Option<WallTime>,
}

/// For how many milliseconds the audit log is kept. `None`: for good.
#[derive(Clone, Copy, Debug)]
struct Keeping(Option<u64>);

impl fmt::Display for Keeping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            None => f.write_str("forever"),
            Some(RECORD_KEPT_WHILE_ROOM) => f.write_str("up to 1 GiB"),
            Some(ms) => write!(f, "for {}", shown(Duration::from_millis(ms))),
        }
    }
}

fn keeping(text: &str) -> Result<Keeping, String> {
    if text == "forever" {
        return Ok(Keeping(None));
    }
    if text == "default" {
        return Ok(Keeping(Some(RECORD_KEPT_WHILE_ROOM)));
    }
    let time = duration(text).map_err(|error| format!("{error}, or `forever`"))?;
    Ok(Keeping(u64::try_from(time.as_millis()).ok()))
}

/// Reads how long ago, or a date with a time.
pub(super) fn moment(text: &str) -> Result<WallTime, String> {
    match duration(text.trim_end().strip_suffix(" ago").unwrap_or(text)) {
        Ok(ago) => {
            let ago = u64::try_from(ago.as_millis()).unwrap_or(u64::MAX);
            Ok(WallTime(clock::wall().0.saturating_sub(ago)))
        }
        Err(TimeError::Unit(_)) => Err(
            "this may be a date, a Unix time or how long ago: write a date with dashes, or add a unit"
                .into(),
        ),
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
            Verb::Off(careful) => turn_off(context, *careful).await,
            Verb::Status => status(context).await,
            Verb::Keep { kept, careful } => keep(context, *kept, *careful).await,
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
            Verb::RecordKeys {
                prefix,
                off,
                careful,
            } => {
                if *off {
                    prefixes::check_uncovered(&client()?, prefix).await?;
                } else {
                    prefixes::note_if_no_path(prefix);
                }
                let careful = Careful {
                    yes: careful.yes || !off,
                    ..*careful
                };
                if !context
                    .proceeds(careful.unasked(), recording(context, prefix, *off))
                    .await?
                {
                    return Ok(0);
                }
                let change = AccessChange::RecordKeys {
                    prefix: prefix.clone(),
                    is_on: !off,
                };
                let done = client()?.change_access(change).await?;
                let said = match off {
                    true => format!("changes of keys below {prefix:?} are no longer recorded"),
                    false => format!(
                        "changes of keys below {prefix:?} are recorded while the audit log is on (`quorate audit on`)"
                    ),
                };
                context.done(&done, &said)
            }
            Verb::Elections(when) => show(context, Some(Subject::Servers), when).await,
            Verb::Export { file, from_item } => export::export(context, file, *from_item).await,
            Verb::Prove { number, file } => export::prove(context, *number, file).await,
            Verb::Verify(verify) => verify.run(context).await,
            Verb::Witness {
                file,
                once,
                every,
                keys,
            } => witness::follow(context, file, (!once).then_some(*every), keys.as_deref()).await,
        }
    }
}

async fn turn_off(context: &Context, careful: Careful) -> anyhow::Result<u8> {
    let client = context.client()?;
    let action = async {
        let page = query::summary(&client).await?;
        Ok(match page.is_on {
            true => format!(
                "turn the audit log off after {} items, which stay",
                page.size
            ),
            false => "leave the audit log off".to_owned(),
        })
    };
    if !context.proceeds(careful.unasked(), action).await? {
        return Ok(0);
    }
    let done = client.change_access(AccessChange::Record(false)).await?;
    context.done(
        &done,
        "changes are no longer recorded; what was recorded stays",
    )
}

async fn keep(context: &Context, kept: Keeping, careful: Careful) -> anyhow::Result<u8> {
    let client = context.client()?;
    let action = async {
        let page = query::summary(&client).await?;
        let change = format!(
            "keep the audit log {kept} instead of {}",
            Keeping(page.kept_ms)
        );
        let Some(kept_ms) = kept.0.filter(|ms| *ms != RECORD_KEPT_WHILE_ROOM) else {
            return Ok(change);
        };
        let items = page.size.saturating_sub(page.complete_from);
        let oldest = super::approvals::at(clock::wall().0.saturating_sub(kept_ms));
        Ok(format!(
            "{change}, and delete those of its {items} items that are from before {oldest} UTC"
        ))
    };
    if !context.proceeds(careful.unasked(), action).await? {
        return Ok(0);
    }
    let change = AccessChange::KeepRecord { kept_ms: kept.0 };
    let done = client.change_access(change).await?;
    context.done(&done, &format!("the audit log is kept {kept}"))
}

/// What `record-keys` would do.
async fn recording(context: &Context, prefix: &str, is_off: bool) -> anyhow::Result<String> {
    let recorded = query::summary(&context.client()?).await?.key_prefixes;
    let verb = match (recorded.iter().any(|known| known == prefix), is_off) {
        (true, true) => "stop recording",
        (true, false) => "go on recording",
        (false, true) => "still not record",
        (false, false) => "record",
    };
    Ok(format!("{verb} changes of keys below {prefix:?}"))
}

async fn status(context: &Context) -> anyhow::Result<u8> {
    let client = context.client()?;
    let page = query::summary(&client).await?;
    let kept = Keeping(page.kept_ms);
    let keys = client.proof_keys().await?;
    let origin = keys::parse_checkpoint(&page.checkpoint)?.origin;
    let verifiers = Vec::from_iter(keys.keys.values().map(|key| verifier(&origin, key)));
    if context.format() == Format::Json {
        output::json(&serde_json::json!({
            "on": page.is_on, "items": page.size, "complete_from": page.complete_from,
            "kept_ms": page.kept_ms, "recorded_keys": page.key_prefixes,
            "checkpoint": page.checkpoint, "verifiers": verifiers,
        }))?;
        return Ok(0);
    }
    let is_on = if page.is_on { "on" } else { "off" };
    let mut table = Table::new(&["AUDIT LOG", is_on]);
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
        for text in ["1d", "1d ago", "24 hours ago"] {
            let ago = clock::wall().0 - moment(text).unwrap().0;
            assert!((day - 1_000..=day + 1_000).contains(&ago), "{text}: {ago}");
        }
        for wrong in [
            "",
            "soon",
            "2026-13-01",
            "2026-12-01T25:00",
            "10:00",
            "1x",
            "1798600000",
        ] {
            assert!(moment(wrong).is_err(), "{wrong}");
        }
    }
}
