//! `quorate kv watch`.

use clap::ValueEnum;
use quorate_client::Kv;
use quorate_client::kv::{KvWatchEvent, WatchOptions, pb};
use serde::Serialize;

use super::encoding::{Encoding, Field};
use super::{Pair, RangeArgs};
use crate::context::Context;
use crate::output;
use crate::signals::StopSignals;

pub(super) const HELP: &str = "\
The first line names the revision from which changes are shown, in JSON as {\"watching_from\": ...}.";

/// A kind of changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Only {
    /// Only puts.
    Puts,
    /// Only deletions.
    Deletes,
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct WatchArgs {
    #[command(flatten)]
    range: RangeArgs,
    /// Start from this revision instead of now.
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    rev: u64,
    /// Also print previous values.
    #[arg(long)]
    prev: bool,
    /// Only print changes of this kind.
    #[arg(long, value_enum)]
    only: Option<Only>,
    /// Exit after this many changes.
    #[arg(long, value_name = "COUNT")]
    changes: Option<u64>,
}

#[derive(Serialize)]
struct Change {
    change: &'static str,
    #[serde(flatten)]
    key: Field,
    #[serde(flatten)]
    value: Option<Field>,
    revision: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    create_revision: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    previous: Option<Pair>,
}

impl WatchArgs {
    /// Runs until stopped, or until `changes` were printed.
    pub(super) async fn run(
        &self,
        context: &Context,
        kv: &Kv,
        encoding: Encoding,
    ) -> anyhow::Result<u8> {
        output::exit_when_unread();
        let options = WatchOptions {
            start_revision: self.rev,
            prev_kv: self.prev,
            no_puts: self.only == Some(Only::Deletes),
            no_deletes: self.only == Some(Only::Puts),
            ..WatchOptions::of(self.range.range(encoding)?)
        };
        let mut stop = StopSignals::listen()?;
        let mut left = self.changes.unwrap_or(u64::MAX);
        let mut watch = kv.watch(options).await?;
        let watching_from = watch.start_revision();
        let said = format!("-- changes from revision {watching_from} on");
        context.event(
            &serde_json::json!({ "watching_from": watching_from }),
            &said,
        )?;
        while left > 0 {
            let event = tokio::select! {
                event = watch.next() => event,
                code = stop.next() => return Ok(code),
            };
            let Some(event) = event else { return Ok(0) };
            let KvWatchEvent::Changes { events, .. } = event? else {
                continue;
            };
            for event in events
                .iter()
                .take(usize::try_from(left).unwrap_or(usize::MAX))
            {
                let change = Change::of(event, encoding);
                context.event(&change, &change.sentence())?;
                left -= 1;
            }
        }
        Ok(0)
    }
}

impl Change {
    fn of(event: &pb::Event, encoding: Encoding) -> Self {
        let pair = event.kv.clone().unwrap_or_default();
        let is_put = event.r#type() == pb::EventType::Put;
        Self {
            change: if is_put { "put" } else { "delete" },
            key: Field::new("key", &pair.key, encoding),
            value: is_put.then(|| Field::new("value", &pair.value, encoding)),
            revision: pair.mod_revision,
            version: is_put.then_some(pair.version),
            create_revision: is_put.then_some(pair.create_revision),
            lease: (pair.lease != 0).then(|| format!("{:x}", pair.lease)),
            previous: event.prev_kv.as_ref().map(|pair| Pair::of(pair, encoding)),
        }
    }

    fn sentence(&self) -> String {
        let key = &self.key.text;
        let mut text = match &self.value {
            Some(value) => format!("{} put {key} = {}", self.revision, value.text),
            None => format!("{} delete {key}", self.revision),
        };
        if let Some(lease) = &self.lease {
            text.push_str(&format!(" (lease {lease})"));
        }
        if let Some(value) = self.previous.as_ref().and_then(|pair| pair.value.as_ref()) {
            text.push_str(&format!(" (was {})", value.text));
        }
        text
    }
}
