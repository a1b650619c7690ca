//! `quorate kv`: the key space of Quorate, or of any server that speaks etcd's API.

pub(crate) mod encoding;
mod read;
mod script;
mod txn;
mod watch;
mod write;

use quorate_client::kv::{KeyRange, pb};
use serde::Serialize;

use crate::context::Context;
use crate::exit::Failure;
use crate::output::{Table, or_dash};
use encoding::{Encoding, Field};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct KvArgs {
    /// Encoding of keys and values, in arguments and output.
    #[arg(long, global = true, value_enum, default_value_t)]
    encoding: Encoding,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Read keys.
    Get(read::GetArgs),
    /// List keys, without their values.
    List {
        /// Only keys that start with this.
        #[arg(default_value = "", hide_default_value = true)]
        prefix: String,
        /// Maximum number of keys.
        #[arg(long, value_name = "COUNT")]
        limit: Option<u64>,
    },
    /// Write a value.
    Put(write::PutArgs),
    /// Delete keys.
    Del {
        #[command(flatten)]
        del: write::DelArgs,
        #[command(flatten)]
        careful: crate::flags::Careful,
    },
    /// Read and write in one revision, under conditions.
    #[command(after_help = script::HELP)]
    Txn(script::Script),
    /// Print changes of keys as they happen, without gaps, even across reconnects.
    #[command(after_help = watch::HELP)]
    Watch(watch::WatchArgs),
    /// Discard the history before a revision; it can no longer be read or watched.
    Compact(write::CompactArgs),
}

impl KvArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let kv = context.client()?.kv();
        let encoding = self.encoding;
        match &self.verb {
            Verb::Get(args) => args.run(context, &kv, encoding).await,
            Verb::List { prefix, limit } => {
                let args = read::GetArgs::keys_below(prefix, *limit);
                args.run(context, &kv, encoding).await
            }
            Verb::Put(args) => args.run(context, &kv, encoding).await,
            Verb::Del { del, careful } => del.run(context, &kv, encoding, *careful).await,
            Verb::Txn(args) => args.run(context, &kv, encoding).await,
            Verb::Watch(args) => args.run(context, &kv, encoding).await,
            Verb::Compact(args) => args.run(context, &kv).await,
        }
    }
}

/// The keys that a command applies to.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct RangeArgs {
    /// The key, or the start of a range.
    #[arg(value_name = "KEY")]
    first: String,
    /// The end of the range, exclusive.
    #[arg(value_name = "END", conflicts_with_all = ["prefix", "from_key"])]
    end: Option<String>,
    /// All keys that start with KEY; all keys if KEY is empty.
    #[arg(long, conflicts_with = "from_key")]
    prefix: bool,
    /// All keys from KEY on.
    #[arg(long)]
    from_key: bool,
}

impl RangeArgs {
    pub(crate) fn range(&self, encoding: Encoding) -> anyhow::Result<KeyRange> {
        let first = encoding.read(&self.first)?;
        let range = match &self.end {
            _ if self.prefix => KeyRange::prefix(first),
            _ if self.from_key => KeyRange::from(first),
            _ if first.is_empty() => {
                let failure = Failure::usage("the key is empty");
                return Err(failure
                    .with_hint("--prefix with an empty key means all keys")
                    .into());
            }
            Some(end) => KeyRange::between(first, encoding.read(end)?),
            None => KeyRange::key(first),
        };
        Ok(range)
    }
}

/// Parses a lease's id: hexadecimal, as etcd's tools write it, or `s` and a session's decimal
/// number.
pub(crate) fn lease_id(text: &str) -> Result<i64, String> {
    let parsed = match text.strip_prefix('s') {
        Some(session) => session.parse().ok(),
        None => i64::from_str_radix(text.strip_prefix("0x").unwrap_or(text), 16).ok(),
    };
    parsed.filter(|id| *id > 0).ok_or_else(|| {
        format!(
            "`{text}` is not a lease: write its id in hexadecimal, or `s` and the number of a session"
        )
    })
}

/// A key with its value and metadata, as it is printed.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Pair {
    #[serde(flatten)]
    key: Field,
    #[serde(flatten)]
    value: Option<Field>,
    version: i64,
    create_revision: i64,
    mod_revision: i64,
    /// In hexadecimal.
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<String>,
}

impl Pair {
    pub(crate) fn of(pair: &pb::KeyValue, encoding: Encoding) -> Self {
        Self {
            key: Field::new("key", &pair.key, encoding),
            value: Some(Field::new("value", &pair.value, encoding)),
            version: pair.version,
            create_revision: pair.create_revision,
            mod_revision: pair.mod_revision,
            lease: (pair.lease != 0).then(|| format!("{:x}", pair.lease)),
        }
    }

    pub(crate) fn without_value(self) -> Self {
        Self {
            value: None,
            ..self
        }
    }

    /// Prints a table of pairs.
    pub(crate) fn print<'a>(pairs: impl IntoIterator<Item = &'a Self>) -> anyhow::Result<()> {
        Table::of(pairs)
            .column("KEY", |pair| &pair.key.text)
            .column("VALUE", |pair| {
                pair.value.as_ref().map_or("-", |value| &value.text)
            })
            .column("VERSION", |pair| pair.version)
            .column("CREATED", |pair| pair.create_revision)
            .column("CHANGED", |pair| pair.mod_revision)
            .column("LEASE", |pair| or_dash(pair.lease.as_ref()))
            .print()
    }
}

pub(crate) fn count_of(number: i64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_are_hexadecimal_and_sessions_decimal() {
        assert_eq!(lease_id("694d71f"), Ok(0x694_d71f));
        assert_eq!(lease_id("0x10"), Ok(16));
        assert_eq!(lease_id("s77"), Ok(77));
        for bad in ["", "0", "-1", "xyz", "s", "ffffffffffffffff"] {
            assert!(lease_id(bad).is_err(), "{bad}");
        }
    }
}
