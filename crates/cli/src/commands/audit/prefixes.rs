//! The periods in which the changes of a key were not recorded.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

use quorate_client::Client;
use quorate_text::Message;
use quorate_types::NAME_BYTES_MAX;
use quorate_zookeeper::tree::AUDIT_PREFIX;

use super::Line;
use super::query::{read_lines, turns_log};
use crate::exit::{Code, Failure};
use crate::output;

/// A line that may begin or end the recording of the key.
struct Switch<'a> {
    line: Line,
    /// The prefix, and whether it is recorded afterwards. `None` if the whole log is turned off.
    setting: Option<(&'a str, bool)>,
}

/// Points out a prefix that looks meant for znodes, but matches none. It still matches keys.
pub(super) fn note_if_no_path(prefix: &str) {
    if let Some(path) = prefix.strip_prefix(AUDIT_PREFIX)
        && !path.is_empty()
        && !path.starts_with('/')
    {
        output::note(format!(
            "note: no znode's path begins with {path:?}; for znodes, write `{AUDIT_PREFIX}/{path}`"
        ));
    }
}

/// The prefix of `key` that a line is about, and whether it is recorded afterwards.
fn setting_of<'a>(line: &Line, key: &'a [u8]) -> Option<(&'a str, bool)> {
    let text = key.utf8_chunks().next().map_or("", |it| it.valid());
    match &line.facts.change {
        Some(Message::RecordKeys { prefix, is_on }) => {
            (text.starts_with(prefix)).then(|| (&text[..prefix.len()], *is_on))
        }
        None if line.facts.is_of_level_2() => {
            // Feature level 2 stored a sentence, so try each prefix.
            let prefixes = (0..=NAME_BYTES_MAX).filter_map(|end| text.get(..end));
            let mut settings = prefixes.flat_map(|it| [(it, false), (it, true)]);
            settings.find(|&(prefix, is_on)| {
                let prefix = prefix.to_owned();
                line.facts.orders(&Message::RecordKeys { prefix, is_on })
            })
        }
        _ => None,
    }
}

/// Names the gaps within `times`. Returns whether the key was recorded at their end, and since
/// which item. `current` has the prefixes that are recorded at the end of the log.
pub(super) async fn note_gaps(
    client: &Client,
    range: Range<u64>,
    key: &[u8],
    current: &[String],
    times: &RangeInclusive<u64>,
) -> anyhow::Result<(u64, bool)> {
    let (mut changes, mut import) = (Vec::new(), None);
    let is_znode = key.starts_with(AUDIT_PREFIX.as_bytes());
    let keep = |line: Line| {
        if matches!(line.facts.change, Some(Message::ImportZnodes { .. })) {
            if is_znode && line.at_ms <= *times.end() {
                import = Some(line);
            }
            return Ok(());
        }
        let setting = setting_of(&line, key);
        if setting.is_some() || turns_log(&line) == Some(false) {
            changes.push(Switch { line, setting });
        }
        Ok(())
    };
    // Changes of prefixes have no subject.
    read_lines(client, range, None, keep).await?;
    // Prefixes may have changed before the first item, or while the log was off. Only one that
    // nothing has touched since is known from `current`.
    let unchanged_after = |later: &[Switch<'_>]| -> BTreeSet<&str> {
        let is_untouched = |prefix: &&str| {
            (later.iter()).all(|it| it.setting.is_some_and(|(other, _)| other != *prefix))
        };
        (current.iter().map(String::as_str))
            .filter(|it| key.starts_with(it.as_bytes()))
            .filter(is_untouched)
            .collect()
    };
    let (mut recorded, mut since) = (unchanged_after(&changes), 0);
    for (next, Switch { line, setting }) in (1..)
        .zip(&changes)
        .filter(|(_, it)| it.line.at_ms <= *times.end())
    {
        let had_gap = recorded.is_empty();
        match *setting {
            Some((prefix, true)) => recorded.extend([prefix]),
            Some((prefix, false)) => recorded.retain(|it| *it != prefix),
            None => recorded = unchanged_after(&changes[next..]),
        }
        if had_gap != recorded.is_empty() {
            since = line.number;
            if line.at_ms >= *times.start() {
                let side = if had_gap { "before" } else { "after" };
                output::note(format!(
                    "note: the key may be unrecorded just {side}: {}",
                    line.text()
                ));
            }
        }
    }
    if let Some(line) = import {
        since = since.max(line.number);
        if line.at_ms >= *times.start() {
            output::note(format!(
                "note: an import may have changed the znode, without an item for it: {}",
                line.text()
            ));
        }
    }
    if recorded.is_empty() {
        output::note(
            "note: no prefix of `quorate audit record-keys` is known to cover the key at the end of that time",
        );
    }
    Ok((since, !recorded.is_empty()))
}

/// Refuses to stop recording keys that a shorter prefix would go on recording.
pub(super) async fn check_uncovered(client: &Client, prefix: &str) -> anyhow::Result<()> {
    let recorded = super::query::summary(client).await?.key_prefixes;
    let mut covering = recorded.iter().filter(|it| prefix.starts_with(it.as_str()));
    match covering.next() {
        Some(shorter) if recorded.iter().all(|it| it != prefix) => {
            let message = format!("keys below {prefix:?} are recorded as part of {shorter:?}");
            let hint = "turn that prefix off, and record narrower ones instead";
            Err(Failure::new(Code::Conflict, message).with_hint(hint).into())
        }
        Some(shorter) if shorter != prefix => {
            output::note(format!("note: {shorter:?} still covers these keys"));
            Ok(())
        }
        _ => Ok(()),
    }
}
