//! `quorate kv get`.

use clap::ValueEnum;
use quorate_client::Kv;
use quorate_client::kv::pb::range_request::{SortOrder, SortTarget};
use quorate_client::kv::{Read, pb, revision_of};
use serde::Serialize;

use super::encoding::Encoding;
use super::{Pair, RangeArgs, count_of};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::output::{self, Format};

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Sort {
    Key,
    Version,
    Create,
    Mod,
    Value,
}

#[derive(Clone, Debug, Default, clap::Args)]
pub(super) struct GetArgs {
    #[command(flatten)]
    range: RangeArgs,
    /// Read the keys as they were at this revision, instead of now.
    #[arg(long, value_name = "REVISION")]
    rev: Option<u64>,
    /// Maximum number of keys.
    #[arg(long, value_name = "COUNT")]
    limit: Option<u64>,
    /// Sort by this instead of the key.
    #[arg(long, value_enum)]
    sort: Option<Sort>,
    /// Sort in descending order.
    #[arg(long)]
    descending: bool,
    /// Leave out the values.
    #[arg(long)]
    keys_only: bool,
    /// Print only the number of keys.
    #[arg(long, conflicts_with = "keys_only")]
    count_only: bool,
    /// Print only the values, byte for byte, separated by line breaks.
    #[arg(long, conflicts_with_all = ["keys_only", "count_only"])]
    value_only: bool,
    /// Answer from the state of any server, which may be outdated.
    #[arg(long)]
    stale_ok: bool,
    /// Wait for the server to reach this revision (only with Quorate's servers).
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    min_revision: u64,
}

#[derive(Serialize)]
struct Found {
    revision: u64,
    /// Number of matching keys, not limited by `limit`.
    count: i64,
    more: bool,
    pairs: Vec<Pair>,
}

impl GetArgs {
    /// The read of `kv list`.
    pub(super) fn keys_below(prefix: &str, limit: Option<u64>) -> Self {
        let range = RangeArgs {
            first: prefix.to_owned(),
            prefix: true,
            ..RangeArgs::default()
        };
        Self {
            range,
            limit,
            keys_only: true,
            ..Self::default()
        }
    }

    pub(super) fn read(&self, encoding: Encoding) -> anyhow::Result<Read> {
        let mut read = Read::of(self.range.range(encoding)?).min_revision(self.min_revision);
        if let Some(revision) = self.rev {
            read = read.at(revision);
        }
        if let Some(limit) = self.limit {
            read = read.limit(limit);
        }
        if self.sort.is_some() || self.descending {
            let target = match self.sort.unwrap_or(Sort::Key) {
                Sort::Key => SortTarget::Key,
                Sort::Version => SortTarget::Version,
                Sort::Create => SortTarget::Create,
                Sort::Mod => SortTarget::Mod,
                Sort::Value => SortTarget::Value,
            };
            let order = if self.descending {
                SortOrder::Descend
            } else {
                SortOrder::Ascend
            };
            read = read.sorted(target, order);
        }
        if self.keys_only {
            read = read.keys_only();
        }
        if self.count_only {
            read = read.count_only();
        }
        if self.stale_ok {
            read = read.serializable();
        }
        Ok(read)
    }

    pub(super) async fn run(
        &self,
        context: &Context,
        kv: &Kv,
        encoding: Encoding,
    ) -> anyhow::Result<u8> {
        let is_single = self.range.range(encoding)?.is_single();
        let answer = kv.range(self.read(encoding)?).await?;
        if is_single && answer.kvs.is_empty() && !self.count_only {
            let message = format!("key `{}` does not exist", self.range.first);
            let hint = "`quorate kv get KEY --prefix` shows all keys below KEY";
            return Err(Failure::new(Code::NotFound, message).with_hint(hint).into());
        }
        if self.value_only {
            print_values(&answer.kvs)?;
            return Ok(0);
        }
        let found = self.found(&answer, encoding);
        context.print(&found, |found| match self.count_only {
            true => output::line(found.count.to_string()),
            false => Pair::print(&found.pairs),
        })?;
        if found.more && context.format() == Format::Table {
            let all = count_of(found.count, "key");
            output::note(format!(
                "note: {} of {all}, because of --limit",
                found.pairs.len()
            ));
        }
        Ok(0)
    }

    fn found(&self, answer: &pb::RangeResponse, encoding: Encoding) -> Found {
        let pairs = answer.kvs.iter().map(|pair| Pair::of(pair, encoding));
        let pairs = if self.keys_only {
            pairs.map(Pair::without_value).collect()
        } else {
            pairs.collect()
        };
        Found {
            revision: revision_of(answer.header.as_ref()),
            count: answer.count,
            more: answer.more,
            pairs,
        }
    }
}

fn print_values(pairs: &[pb::KeyValue]) -> anyhow::Result<()> {
    let values: Vec<_> = pairs.iter().map(|pair| &pair.value[..]).collect();
    output::bytes(&values.join(&b'\n'))
}
