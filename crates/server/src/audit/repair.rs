//! Repairs the audit log's files. Nothing is overwritten before its replacement is proven.

use std::ops::Range;

use quorate_record::{Frontier, Hash};
use quorate_replica::RecordPart;
use quorate_storage::{MISSING_HASH, RECORD_FILE_BYTES, RecordReader, StorageError};
use quorate_types::ReplicaId;

use super::blocking;
use super::exchange::{Fetcher, Pieces};
use crate::data::audit_hashes::{HASHES_TOGETHER, extended, hash_items};

/// One guess at where the right hashes are.
#[derive(Clone, Copy)]
struct Source {
    /// `None`: this server's items, and its backup.
    peer: Option<ReplicaId>,
    /// Whether stored hashes are replaced too, or only the missing ones.
    replaces: bool,
}

/// The backup's hashes in a range, and beyond those the hashes of this server's items.
fn local_hashes(reader: &RecordReader, range: Range<u64>) -> Vec<Hash> {
    let saved = (reader.folder.backup()).read_hashes(0, range.start, range.end - range.start);
    let pairs = saved.into_iter().zip(hash_items(reader, range));
    Vec::from_iter(pairs.map(|(saved, own)| if saved == MISSING_HASH { own } else { saved }))
}

/// The backup's proven items from a number on, or else from its nearest later file.
fn backup_items(reader: &RecordReader, from: u64) -> Option<Pieces> {
    let backup = reader.folder.backup();
    let later = backup.firsts().into_iter().filter(|it| *it > from);
    std::iter::once(from)
        .chain(later)
        .map(|first| (first, reader.proven(first, backup.read_from(first))))
        .find(|(_, items)| !items.is_empty())
}

impl Fetcher {
    async fn hashes_from(&mut self, reader: &RecordReader, source: Source, from: u64) -> Vec<Hash> {
        let count = HASHES_TOGETHER.min(reader.tree.size() - from);
        let mut hashes = blocking(reader, move |it| it.folder.read_hashes(0, from, count)).await;
        let is_replaced = |hash: &Hash| source.replaces || *hash == MISSING_HASH;
        let others = match source.peer {
            _ if !hashes.iter().any(is_replaced) => Vec::new(),
            None => blocking(reader, move |it| local_hashes(it, from..from + count)).await,
            Some(peer) => {
                let (_, pieces) = self
                    .ask(peer, RecordPart::Hashes, from)
                    .await
                    .unwrap_or_default();
                pieces
                    .into_iter()
                    .map(|it| it.try_into().map_or(MISSING_HASH, Hash))
                    .collect()
            }
        };
        for (hash, other) in hashes.iter_mut().zip(others) {
            if is_replaced(hash) && other != MISSING_HASH {
                *hash = other;
            }
        }
        hashes
    }

    /// Rewrites the hashes from the first source that gives the state's root. False if none does.
    pub(super) async fn repair_hashes(
        &mut self,
        reader: &RecordReader,
    ) -> Result<bool, StorageError> {
        let peers = std::iter::once(None).chain(self.others().into_iter().map(Some));
        let sources: Vec<_> = [false, true]
            .into_iter()
            .flat_map(|replaces| peers.clone().map(move |peer| Source { peer, replaces }))
            .collect();
        let chunks = (0..reader.tree.size()).step_by(HASHES_TOGETHER as usize);
        for source in sources {
            // The hashes may not fit into memory, so they are read twice.
            let mut trees = vec![Frontier::default()];
            for from in chunks.clone() {
                let hashes = self.hashes_from(reader, source, from).await;
                let before = trees.last().expect("it begins with one").clone();
                trees.push(blocking(reader, move |_| extended(before, &hashes)).await);
            }
            if trees.last() != Some(&reader.tree) {
                continue;
            }
            for two in trees.windows(2) {
                let (before, after, from) = (two[0].clone(), two[1].clone(), two[0].size());
                let hashes = self.hashes_from(reader, source, from).await;
                let write = move |it: &RecordReader| match extended(before, &hashes) == after {
                    true => it.folder.write_hashes(from, &hashes).map(|()| true),
                    false => Ok(false),
                };
                if !blocking(reader, write).await? {
                    return Ok(false);
                }
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Proven items from a number on, or else the nearest later ones that a peer or the backup has.
    async fn fetch(&mut self, reader: &RecordReader, from: u64) -> Option<Pieces> {
        let mut later = Vec::new();
        for peer in self.others() {
            let (first, items) = self
                .ask(peer, RecordPart::Items, from)
                .await
                .unwrap_or_default();
            let items = blocking(reader, move |it| it.proven(first, items)).await;
            match items.is_empty() {
                false if first == from => return Some((first, items)),
                false if first > from => later.push((first, items)),
                _ => {}
            }
        }
        later.extend(blocking(reader, move |it| backup_items(it, from)).await);
        later.into_iter().min()
    }

    /// Writes the items of one closed file, or of a gap. False if some are still lacking.
    pub(super) async fn repair_items(
        &mut self,
        reader: &RecordReader,
        span: Range<u64>,
    ) -> Result<bool, StorageError> {
        let (mut first, mut items, mut is_whole) = (span.start, Vec::new(), true);
        let own_end =
            first + blocking(reader, move |it| it.folder.read_from(first).len()).await as u64;
        while first < span.end {
            let next = first + items.len() as u64;
            let (at, mut more) = match next < span.end {
                true => match blocking(reader, move |it| it.read(next, usize::MAX)).await {
                    own if own.is_empty() => {
                        self.fetch(reader, next).await.unwrap_or((span.end, own))
                    }
                    own => (next, own),
                },
                false => (next, Vec::new()),
            };
            more.truncate(span.end.saturating_sub(at) as usize);
            if at > next && (next < own_end || reader.folder.is_longer(first, &items)) {
                // Replacing the file would lose its items after the damage, even unreadable ones.
                return Ok(false);
            }
            is_whole &= at == next;
            let is_full =
                items.iter().map(Vec::len).sum::<usize>() >= RECORD_FILE_BYTES && next >= own_end;
            if at > next || at == span.end || is_full {
                let done = std::mem::take(&mut items);
                if !done.is_empty() && (next > own_end || at == next) {
                    blocking(reader, move |it| it.folder.write_file(first, &done)).await?;
                }
                first = at;
            }
            items.append(&mut more);
        }
        Ok(is_whole)
    }
}
