//! Verifies an exported file, or the servers' audit log. Every line and field must be proven.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_client::Client;
use quorate_record::{Checkpoint, Frontier, Hash, has_item, hash_of};
use serde_json::json;

use super::export::{Head, ItemLine, begin_at, extent};
use super::keys::{Trust, decode_history, parse_checkpoint};
use super::query::{read_lines, read_range, summary};
use super::witness::continuation;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::{input, output};

#[derive(Clone, Debug, clap::Args)]
pub(super) struct VerifyArgs {
    /// A file that `export` or `prove` wrote. Without it, the servers' audit log is checked.
    file: Option<PathBuf>,
    /// Verify the file without a server, with keys saved by `quorate proof keys`.
    #[arg(long, value_name = "FILE", requires = "file")]
    keys: Option<PathBuf>,
    /// Also check that the log once had this checkpoint, which a restored cluster's first item names.
    #[arg(long, value_name = "ITEMS:ROOT", requires = "file", value_parser = size_and_root)]
    checkpoint: Option<(u64, String)>,
}

fn size_and_root(text: &str) -> Result<(u64, String), &'static str> {
    let parts = text
        .trim()
        .split_once(':')
        .filter(|(_, root)| root.len() == 64);
    let parsed = parts.and_then(|(size, root)| Some((size.parse().ok()?, root.to_lowercase())));
    parsed.ok_or("write the number of items, a colon, and 64 hexadecimal digits")
}

fn changed(why: impl std::fmt::Display) -> Failure {
    Failure::new(Code::Conflict, format!("the audit log was changed: {why}"))
}

pub(super) fn check_root(checkpoint: &Checkpoint, tree: &Frontier) -> Result<(), Failure> {
    match (checkpoint.size, checkpoint.root) == (tree.size(), tree.root()) {
        true => Ok(()),
        false => Err(changed(format!(
            "its {} items do not give the root that was signed for {}",
            tree.size(),
            checkpoint.size
        ))),
    }
}

fn decode_hashes(hashes: &[String]) -> Option<Vec<Hash>> {
    hashes
        .iter()
        .map(|it| Some(Hash(BASE64.decode(it).ok()?.try_into().ok()?)))
        .collect()
}

/// Serde would take an array of the values too, which tools that read fields by name would miss.
fn parse_object<T: serde::de::DeserializeOwned>(line: &str) -> serde_json::Result<T> {
    match line.trim_start().starts_with('{') {
        true => serde_json::from_str(line),
        false => Err(serde::de::Error::custom("expected an object")),
    }
}

/// The number and the hash of a line's item.
fn read_item(at: usize, line: &str) -> Result<(u64, Hash), Failure> {
    let found: ItemLine =
        parse_object(line).map_err(|it| changed(format!("line {at} is no item: {it}")))?;
    let item = BASE64.decode(&found.item).unwrap_or_default();
    match ItemLine::new(found.number, &item) {
        Ok(expected) if expected == found => Ok((found.number, hash_of(&item))),
        Ok(_) => Err(changed(format!(
            "line {at} says something else than its item"
        ))),
        Err(error) => Err(changed(format!("line {at}: {error}"))),
    }
}

/// Whether the log's first items are from before feature level 3, from which on all keys are kept.
async fn is_of_level_2(client: &Client, size: u64) -> anyhow::Result<bool> {
    let (from, mut is_old, mut is_new) = (summary(client).await?.complete_from, false, false);
    let look = |line: super::Line| {
        is_old |= line.facts.is_of_level_2();
        is_new |= line.facts.is_of_level_3();
        Ok(())
    };
    read_lines(client, from..size, None, look).await?;
    Ok(is_old && !is_new)
}

/// What a checkpoint was found to prove.
enum Proven {
    Item(u64),
    From(u64),
}

impl VerifyArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (note, history, proven) = match &self.file {
            Some(path) => {
                let (head, proven) = self.read(path)?;
                (head.checkpoint, head.key_history, proven)
            }
            None => {
                let client = context.client()?;
                let (note, mut tree) = begin_at(&client, 0).await?;
                let (checkpoint, from) = (parse_checkpoint(&note)?, tree.size());
                let add = |_, item: &[u8]| {
                    tree.add(hash_of(item));
                    Ok(())
                };
                read_range(&client, from..checkpoint.size, add).await?;
                check_root(&checkpoint, &tree)?;
                (note, None, Proven::From(from))
            }
        };
        let signer = self.signer(context, &note, history.as_deref()).await?;
        let Checkpoint { size, root, .. } = parse_checkpoint(&note)?;
        let mut answer = json!({ "items": size, "root": format!("{root:?}"), "signed_by": signer });
        let sentence = match proven {
            Proven::Item(number) => {
                answer["item"] = number.into();
                format!("item {number} is in the audit log, as {signer} signed it for {size} items")
            }
            Proven::From(from) => {
                answer["from"] = from.into();
                format!(
                    "{}, as {signer} signed them; root {root:?}",
                    extent(from, size)
                )
            }
        };
        context.done(&answer, &sentence)
    }

    /// Checks a file against its own checkpoint.
    fn read(&self, path: &Path) -> anyhow::Result<(Head, Proven)> {
        let unusable = |why: String| Failure::unreadable(path, why);
        let mut lines = (1..)
            .zip(input::read_lines(path).map_err(|it| unusable(it.to_string()))?)
            .filter(|(_, line)| !line.as_ref().is_ok_and(|it| it.trim().is_empty()))
            .map(|(at, line)| {
                line.map(|it| (at, it)).map_err(|it| match it.kind() {
                    std::io::ErrorKind::InvalidData if at > 1 => {
                        changed(format!("line {at}: {it}"))
                    }
                    _ => unusable(it.to_string()),
                })
            });
        let (_, first) = lines.next().transpose()?.unwrap_or_default();
        let head: Head =
            parse_object(&first).map_err(|error| match first.contains("\"checkpoint\"") {
                true => changed(format!("its first line: {error}")),
                false => unusable(
                    "it does not begin with the checkpoint of an exported audit log".into(),
                ),
            })?;
        let checkpoint = parse_checkpoint(&head.checkpoint)?;
        let mut items = lines.map(|line| line.and_then(|(at, line)| read_item(at, &line)));
        let Some(proof) = &head.proof else {
            let (from, peaks) = head.earlier.clone().unwrap_or_default();
            let earlier = decode_hashes(&peaks)
                .and_then(|it| Frontier::new(from, it))
                .filter(|_| from < u64::MAX / 2 && head.earlier.is_some() == (from > 0));
            let tree = self.extend(
                earlier.ok_or_else(|| changed("`earlier` is damaged"))?,
                items,
            )?;
            check_root(&checkpoint, &tree)?;
            return Ok((head, Proven::From(from)));
        };
        if self.checkpoint.is_some() {
            return Err(unusable("--checkpoint needs an export, not one item".into()).into());
        }
        let (Some(item), None, None) = (items.next().transpose()?, items.next(), &head.earlier)
        else {
            return Err(changed("a proof covers exactly one item").into());
        };
        if !decode_hashes(proof)
            .is_some_and(|it| has_item(&it, item, (checkpoint.size, checkpoint.root)))
        {
            return Err(changed("the item is not in the one that was signed").into());
        }
        Ok((head, Proven::Item(item.0)))
    }

    fn extend(
        &self,
        mut tree: Frontier,
        items: impl Iterator<Item = Result<(u64, Hash), Failure>>,
    ) -> Result<Frontier, Failure> {
        let is_asked = |tree: &Frontier| {
            self.checkpoint.as_ref().is_none_or(|(size, root)| {
                tree.size() == *size && format!("{:?}", tree.root()) == *root
            })
        };
        let from = tree.size();
        let mut has_passed = is_asked(&tree);
        for item in items {
            let (number, hash) = item?;
            if number != tree.size() {
                return Err(changed(format!(
                    "item {number} stands in the place of item {}",
                    tree.size()
                )));
            }
            tree.add(hash);
            has_passed |= is_asked(&tree);
        }
        if let Some((size, _)) = self
            .checkpoint
            .as_ref()
            .filter(|it| !(from..=tree.size()).contains(&it.0))
        {
            return Err(Failure::new(
                Code::Conflict,
                format!(
                    "this file can prove checkpoints of {from} to {} items, not of {size}",
                    tree.size()
                ),
            ));
        }
        let message = format!(
            "this log of {} items never had that checkpoint",
            tree.size()
        );
        has_passed
            .then_some(tree)
            .ok_or_else(|| Failure::new(Code::Conflict, message))
    }

    async fn signer(
        &self,
        context: &Context,
        note: &str,
        history: Option<&str>,
    ) -> anyhow::Result<String> {
        let mut trust = match &self.keys {
            Some(path) => Trust::read(path)?,
            None => Trust::fetch(&context.client()?).await?,
        };
        let is_vouched =
            history.is_none_or(|it| decode_history(it).is_some_and(|it| trust.extend(&it)));
        match trust.signer(note) {
            Ok(_) if !is_vouched => {
                let message = "no trusted key vouches for all of `key_history`: it was changed, \
                               or has keys that a restored cluster does not know";
                let hint = "after a restore, pass the old cluster's key file as --keys";
                Err(Failure::new(Code::Conflict, message).with_hint(hint).into())
            }
            Ok(key) if key.is_retired => Ok(format!("server {} with a RETIRED key", key.member)),
            Ok(key) => Ok(format!("server {}", key.member)),
            // Its key may have gone before the history began. Then the cluster vouches for the items.
            Err(unknown)
                if history.is_none() && self.keys.is_none() && trust.lacks_key_of(note) =>
            {
                let (client, checkpoint) = (context.client()?, parse_checkpoint(note)?);
                let (current, is_continued) = continuation(&client, Some(&checkpoint)).await?;
                let is_old = is_continued && is_of_level_2(&client, checkpoint.size).await?;
                let key = trust.signer(&current).ok().filter(|_| is_old);
                let member = key.ok_or(unknown)?.member;
                output::note(format!(
                    "note: the file's own signature cannot be checked, because its key is gone; \
                     server {member} has proven the items instead"
                ));
                Ok(format!("server {member}"))
            }
            Err(unknown) => Err(unknown.into()),
        }
    }
}
