//! `quorate kv put | del | compact`.

use std::io::Read as _;

use anyhow::Context as _;
use quorate_client::Kv;
use quorate_client::kv::{KeyRange, Read, pb, revision_of};
use serde::Serialize;

use super::encoding::Encoding;
use super::{Pair, RangeArgs, count_of, lease_id};
use crate::commands::import::RESERVED;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct PutArgs {
    /// The key.
    #[arg(value_name = "KEY")]
    at: String,
    /// The value; by default read from standard input.
    #[arg(
        value_name = "VALUE",
        conflicts_with = "ignore_value",
        allow_hyphen_values = true
    )]
    value: Option<String>,
    /// Delete the key when this lease ends: a hexadecimal id, or `s` and the number of a session.
    #[arg(long, value_name = "LEASE", value_parser = lease_id, conflicts_with = "ignore_lease")]
    lease: Option<i64>,
    /// Print the previous value.
    #[arg(long)]
    prev: bool,
    /// Keep the current value; only set the lease.
    #[arg(long)]
    ignore_value: bool,
    /// Keep the current lease. Without this flag, a put detaches the key from its lease.
    #[arg(long)]
    ignore_lease: bool,
}

#[derive(Serialize)]
struct Written {
    revision: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    previous: Option<Pair>,
}

impl PutArgs {
    /// Builds the request; `stdin` supplies a missing value.
    pub(super) fn request(
        &self,
        encoding: Encoding,
        stdin: impl FnOnce() -> anyhow::Result<Vec<u8>>,
    ) -> anyhow::Result<pb::PutRequest> {
        let value = match &self.value {
            Some(value) => encoding.read(value)?,
            None if self.ignore_value => Vec::new(),
            None => stdin()?,
        };
        Ok(pb::PutRequest {
            key: encoding.read(&self.at)?.into(),
            value: value.into(),
            lease: self.lease.unwrap_or(0),
            prev_kv: self.prev,
            ignore_value: self.ignore_value,
            ignore_lease: self.ignore_lease,
        })
    }

    pub(super) async fn run(
        &self,
        context: &Context,
        kv: &Kv,
        encoding: Encoding,
    ) -> anyhow::Result<u8> {
        let answer = kv.put_with(self.request(encoding, read_stdin)?).await?;
        let written = Written {
            revision: revision_of(answer.header.as_ref()),
            previous: answer.prev_kv.map(|pair| Pair::of(&pair, encoding)),
        };
        context.print(&written, |Written { revision, previous }| {
            output::line(format!("put `{}` at revision {revision}", self.at))?;
            previous.iter().try_for_each(|pair| Pair::print([pair]))
        })
    }
}

fn read_stdin() -> anyhow::Result<Vec<u8>> {
    let mut value = Vec::new();
    let mut stdin = std::io::stdin().lock();
    stdin
        .read_to_end(&mut value)
        .context("read the value from standard input")?;
    Ok(value)
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct DelArgs {
    #[command(flatten)]
    range: RangeArgs,
    /// Print the previous values.
    #[arg(long)]
    prev: bool,
}

#[derive(Serialize)]
struct Deleted {
    revision: u64,
    deleted: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    previous: Vec<Pair>,
}

impl DelArgs {
    pub(super) fn request(&self, encoding: Encoding) -> anyhow::Result<pb::DeleteRangeRequest> {
        let (key, range_end) = self.range.range(encoding)?.into_parts();
        Ok(pb::DeleteRangeRequest {
            key,
            range_end,
            prev_kv: self.prev,
        })
    }

    pub(super) async fn run(
        &self,
        context: &Context,
        kv: &Kv,
        encoding: Encoding,
        careful: Careful,
    ) -> anyhow::Result<u8> {
        let range = self.range.range(encoding)?;
        let is_single = range.is_single();
        let action = async {
            refuse_reserved(kv, &range).await?;
            let read = Read::of(range.clone()).keys_only();
            let found = kv.range(read.limit(output::NAMES_SHOWN as u64)).await?;
            let keys = found.kvs.iter().map(|pair| pair.key.escape_ascii());
            let keys = output::some_of(keys, usize::try_from(found.count)?);
            match found.count {
                0 => Ok("delete 0 keys".to_owned()),
                count => Ok(format!("delete {}: {keys}", count_of(count, "key"))),
            }
        };
        let careful = if is_single {
            careful.unasked()
        } else {
            careful.require_consent("deleting a range of keys")?;
            careful
        };
        if !context.proceeds(careful, action).await? {
            return Ok(0);
        }
        let answer = kv.delete(range, self.prev).await?;
        if is_single && answer.deleted == 0 {
            let message = format!("key `{}` does not exist", self.range.first);
            return Err(Failure::new(Code::NotFound, message).into());
        }
        let previous = answer.prev_kvs.iter();
        let deleted = Deleted {
            revision: revision_of(answer.header.as_ref()),
            deleted: answer.deleted,
            previous: previous.map(|pair| Pair::of(pair, encoding)).collect(),
        };
        context.print(&deleted, |deleted| {
            let count = count_of(deleted.deleted, "key");
            output::line(format!("deleted {count} at revision {}", deleted.revision))?;
            if !deleted.previous.is_empty() {
                Pair::print(&deleted.previous)?;
            }
            Ok(())
        })
    }
}

/// Fails like the deletion of a range that includes one of the servers' own keys.
async fn refuse_reserved(kv: &Kv, range: &KeyRange) -> anyhow::Result<()> {
    let (own_start, own_end) = KeyRange::prefix(RESERVED).into_parts();
    let (start, end) = range.clone().into_parts();
    // A user may have no right to read anything outside the range.
    let common = match &end[..] {
        [] if start.starts_with(RESERVED) => range.clone(),
        [0] if start < own_end => KeyRange::between(start.max(own_start), own_end),
        _ if start < own_end && end > own_start => {
            KeyRange::between(start.max(own_start), end.min(own_end))
        }
        _ => return Ok(()),
    };
    let found = kv.range(Read::of(common).keys_only().limit(1)).await?;
    if let Some(pair) = found.kvs.first() {
        let key = pair.key.escape_ascii();
        anyhow::bail!("key `{key}` is read-only: only the servers write keys below /quorate/");
    }
    Ok(())
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct CompactArgs {
    /// The oldest revision that stays readable.
    revision: u64,
    /// Wait until the storage is freed.
    #[arg(long)]
    physical: bool,
    #[command(flatten)]
    careful: Careful,
}

impl CompactArgs {
    pub(super) async fn run(&self, context: &Context, kv: &Kv) -> anyhow::Result<u8> {
        let revision = self.revision;
        let action = async {
            // A read fails in the future, and before an earlier compaction, as this one would.
            let read_at = |revision| kv.range(Read::of(KeyRange::key("/")).at(revision));
            let what = || format!("compact to revision {revision}");
            read_at(revision.saturating_sub(1))
                .await
                .with_context(what)?;
            let found = read_at(revision).await.with_context(what)?;
            let newest = revision_of(found.header.as_ref());
            Ok(format!(
                "compact to revision {revision} of {newest}, and discard the history before it"
            ))
        };
        if !context.proceeds(self.careful, action).await? {
            return Ok(0);
        }
        let now = kv.compact(revision, self.physical).await?;
        let written = Written {
            revision: now,
            previous: None,
        };
        let sentence = format!("compacted to revision {revision}; now at {now}");
        context.done(&written, &sentence)
    }
}
