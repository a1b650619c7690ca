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
        if let Some(Message::RecordKeys { prefix, is_on }) = &line.facts.change
            && covers(prefix)
        {
            changes.push((prefix.clone(), *is_on, line));
        }
        Ok(())
    };
    // These items have no subject.
    read_lines(client, range, None, keep).await?;
    // Backwards, since the first ones may have expired.
    let mut recorded: BTreeSet<_> = current.iter().filter(|it| covers(it)).cloned().collect();
    let mut at_end = None;
    for (prefix, is_on, line) in changes.into_iter().rev() {
        let is_recorded = !recorded.is_empty();
        if is_on {
            recorded.remove(&prefix);
        } else {
            recorded.insert(prefix);
        }
        if is_recorded == recorded.is_empty() && line.at_ms <= *times.end() {
            at_end.get_or_insert((line.number, is_recorded));
            if line.at_ms >= *times.start() {
                let side = if is_recorded { "before" } else { "after" };
                output::note(format!(
                    "note: the key was not recorded just {side}: {}",
                    line.text()
                ));
            }
        }
    }
    let at_end = at_end.unwrap_or((0, !recorded.is_empty()));
    if !at_end.1 {
        output::note(
            "note: no prefix of `quorate audit record-keys` covers the key at the end of that time",
        );
    }
    Ok(at_end)
}
