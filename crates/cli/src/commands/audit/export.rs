//! Writes the audit log, or one item with its proof, to a file: a head, and a line for each item.

use std::io::{BufWriter, Write};
use std::path::Path;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_client::Client;
use quorate_client::api::ProvenRecord;
use quorate_record::{Frontier, Hash, Item, KeyHistory, frontier_before, hash_of};
use quorate_server::{RescuedLog, audit_lines};
use serde::{Deserialize, Serialize};

use super::keys::{encode_history, fetch_history, parse_checkpoint};
use super::query::{read_range, summary};
use super::verify::check_root;
use super::witness::continuation;
use crate::aside::{Aside, Kind, irreplaceable};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::{input, output};

/// The first line. Hashes are in base64.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Head {
    pub(super) checkpoint: String,
    /// For a single item.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) proof: Option<Vec<String>>,
    /// How many items lie before the file's first, and the peaks of the tree over them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) earlier: Option<(u64, Vec<String>)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key_history: Option<String>,
}

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ItemLine {
    pub(super) item: String,
    pub(super) number: u64,
    said: Vec<String>,
}

impl ItemLine {
    pub(super) fn new(number: u64, item: &[u8]) -> anyhow::Result<Self> {
        Ok(Self {
            item: BASE64.encode(item),
            number,
            said: audit_lines::texts(number, &Item::decode(item)?)?,
        })
    }
}

fn encode_hashes(hashes: &[Hash]) -> Vec<String> {
    hashes.iter().map(|it| BASE64.encode(it.0)).collect()
}

impl Head {
    fn new(checkpoint: &str, earlier: &Frontier, keys: &KeyHistory) -> Self {
        Self {
            checkpoint: checkpoint.to_owned(),
            proof: None,
            earlier: (earlier.size() > 0).then(|| (earlier.size(), encode_hashes(earlier.peaks()))),
            key_history: encode_history(keys),
        }
    }
}

/// A file that gets its name only if `finish` is reached.
struct Export<'a> {
    path: &'a Path,
    aside: Aside,
    out: BufWriter<std::fs::File>,
}

fn unwritable(path: &Path) -> impl Fn(std::io::Error) -> anyhow::Error {
    move |error| Failure::unwritable(path, error).into()
}

impl<'a> Export<'a> {
    fn begin(path: &'a Path, head: &Head) -> anyhow::Result<Self> {
        let aside = Aside::create(path, Kind::AuditExport)?;
        let mut export = Self {
            path,
            out: BufWriter::new(aside.out.try_clone()?),
            aside,
        };
        export.write(head)?;
        Ok(export)
    }

    fn write(&mut self, line: &impl Serialize) -> anyhow::Result<()> {
        let line = output::escape_json(&serde_json::to_string(line)?);
        writeln!(self.out, "{line}").map_err(unwritable(self.path))
    }

    fn append(&mut self, tree: &mut Frontier, item: &[u8]) -> anyhow::Result<()> {
        self.write(&ItemLine::new(tree.size(), item)?)?;
        tree.add(hash_of(item));
        Ok(())
    }

    fn finish(mut self) -> anyhow::Result<()> {
        self.out
            .flush()
            .and_then(|()| self.aside.keep())
            .map_err(unwritable(self.path))
    }
}

/// A checkpoint, and the tree over the items before `from` and those that have expired.
pub(super) async fn begin_at(client: &Client, from: u64) -> anyhow::Result<(String, Frontier)> {
    let log = summary(client).await?;
    // A proof needs an existing item, so an export with no new items repeats the last one.
    let from = from.saturating_sub((from == log.size).into());
    let from = from.max(log.complete_from);
    if from == 0 {
        return Ok((log.checkpoint, Frontier::default()));
    }
    let proof = client.prove_record(ProvenRecord::Item(from)).await?;
    let earlier = frontier_before(
        &proof.hashes,
        from,
        parse_checkpoint(&proof.checkpoint)?.size,
    );
    let wrong = || Failure::new(Code::Conflict, "the server's proof has the wrong length");
    Ok((proof.checkpoint, earlier.ok_or_else(wrong)?))
}

/// "62 items", with those that are left out.
pub(super) fn extent(from: u64, size: u64) -> String {
    match from {
        0 => format!("{size} items"),
        _ => format!(
            "{} items from number {from} on, WITHOUT the {from} earlier ones",
            size - from
        ),
    }
}

/// The first line of the export or proof that a file holds; `None` if it is missing or empty.
/// Fails if the file holds anything else, such as keys, so that it is not overwritten.
fn saved_head(path: &Path) -> anyhow::Result<Option<Head>> {
    if !path.metadata().is_ok_and(|it| it.is_file() && it.len() > 0) {
        return Ok(None);
    }
    let lines = input::read_lines(path).into_iter().flatten();
    let first = lines.map_while(Result::ok).find(|it| !it.trim().is_empty());
    let head = first.and_then(|it| serde_json::from_str(&it).ok());
    (head.map(Some)).ok_or_else(|| irreplaceable(path, "something other than an export").into())
}

/// Refuses to replace an export of another log, or one that has items before number `from`.
async fn check_replaceable(client: &Client, path: &Path, from: u64) -> anyhow::Result<()> {
    let Some(head) = saved_head(path)? else {
        return Ok(());
    };
    let doing = || format!("compare the log with the export `{}`", path.display());
    let old = parse_checkpoint(&head.checkpoint).with_context(doing)?;
    let (_, is_continued) = continuation(client, Some(&old)).await.with_context(doing)?;
    if !is_continued {
        let has = "another audit log, such as the one before a restore";
        return Err(irreplaceable(path, has).into());
    }
    match head.earlier.map_or(0, |it| it.0) < from {
        true => Err(irreplaceable(path, &format!("items before number {from}")).into()),
        false => Ok(()),
    }
}

pub(super) async fn export(context: &Context, path: &Path, from: u64) -> anyhow::Result<u8> {
    let client = context.client()?;
    let (note, mut tree) = begin_at(&client, from).await?;
    let (checkpoint, from) = (parse_checkpoint(&note)?, tree.size());
    check_replaceable(&client, path, from).await?;
    let mut export = Export::begin(
        path,
        &Head::new(&note, &tree, &fetch_history(&client).await?),
    )?;
    let append = |_, item: &[u8]| export.append(&mut tree, item);
    read_range(&client, from..checkpoint.size, append).await?;
    check_root(&checkpoint, &tree)?;
    export.finish()?;
    let saved = serde_json::json!({ "file": path, "from": from, "items": checkpoint.size });
    context.done(
        &saved,
        &format!(
            "saved the audit log to `{}`: {}",
            path.display(),
            extent(from, checkpoint.size)
        ),
    )
}

/// Exports the log on a stopped member's disk, and says what it holds.
pub(crate) fn export_rescued(log: &RescuedLog, path: &Path) -> anyhow::Result<String> {
    let earlier = log.repair()?;
    let mut export = Export::begin(path, &Head::new(&log.checkpoint, &earlier, &log.keys))?;
    let mut tree = earlier.clone();
    log.items(&earlier)
        .try_for_each(|item| export.append(&mut tree, &item))?;
    check_root(&parse_checkpoint(&log.checkpoint)?, &tree)?;
    export.finish()?;
    Ok(extent(earlier.size(), tree.size()))
}

pub(super) async fn prove(context: &Context, number: u64, path: &Path) -> anyhow::Result<u8> {
    if saved_head(path)?.is_some_and(|it| it.proof.is_none()) {
        return Err(irreplaceable(path, "an export").into());
    }
    let client = context.client()?;
    check_replaceable(&client, path, 0).await?;
    let proof = client.prove_record(ProvenRecord::Item(number)).await?;
    let page = client.read_record(number, 1, None).await?;
    let found = page.items.first().filter(|(found, _)| *found == number);
    let (_, item) = found
        .ok_or_else(|| Failure::new(Code::NotFound, format!("item {number} is no longer kept")))?;
    let mut head = Head::new(
        &proof.checkpoint,
        &Frontier::default(),
        &fetch_history(&client).await?,
    );
    head.proof = Some(encode_hashes(&proof.hashes));
    let mut export = Export::begin(path, &head)?;
    export.write(&ItemLine::new(number, item)?)?;
    export.finish()?;
    context.done(
        &serde_json::json!({ "file": path }),
        &format!("saved the item and its proof to `{}`", path.display()),
    )
}
