//! The periods in which the changes of a key were not recorded.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

use quorate_client::Client;
use quorate_text::Message;

use super::Line;
use super::query::read_lines;
use crate::output;

/// Names the gaps within `times`. Returns whether the key was recorded at their end, and since
/// which item. `current` has the prefixes that are recorded at the end of the log.
pub(super) async fn note_gaps(
    client: &Client,
    range: Range<u64>,
    key: &[u8],
    current: &[String],
    times: &RangeInclusive<u64>,
) -> anyhow::Result<(u64, bool)> {
    let covers = |prefix: &String| key.starts_with(prefix.as_bytes());
    let mut changes = Vec::new();
    let keep = |line: Line| {
        match &line.facts.change {
            Some(Message::RecordKeys { prefix, .. }) if covers(prefix) => changes.push(line),
            Some(Message::Record { is_on: false }) => changes.push(line),
            _ => {}
        }
        Ok(())
    };
    // Changes of prefixes have no subject.
    read_lines(client, range, None, keep).await?;
    // Prefixes may have changed before the first item, or while the log was off. Only one that
    // nothing has touched since is known from `current`.
    let unchanged_after = |later: &[Line]| -> BTreeSet<&String> {
        let spares = |line: &Line, of: &String| matches!(&line.facts.change, Some(Message::RecordKeys { prefix, .. }) if prefix != of);
        current
            .iter()
            .filter(|it| covers(it) && later.iter().all(|line| spares(line, it)))
            .collect()
    };
    let (mut recorded, mut since) = (unchanged_after(&changes), 0);
    for (next, line) in (1..)
        .zip(&changes)
        .filter(|(_, it)| it.at_ms <= *times.end())
    {
        let had_gap = recorded.is_empty();
        match &line.facts.change {
            Some(Message::RecordKeys {
                prefix,
                is_on: true,
            }) => recorded.extend([prefix]),
            Some(Message::RecordKeys { prefix, .. }) => recorded.retain(|it| *it != prefix),
            _ => recorded = unchanged_after(&changes[next..]),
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
    if recorded.is_empty() {
        output::note(
            "note: no prefix of `quorate audit record-keys` is known to cover the key at the end of that time",
        );
    }
    Ok((since, !recorded.is_empty()))
}
