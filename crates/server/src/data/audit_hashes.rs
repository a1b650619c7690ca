//! Computes the audit log's hashes from its items.

use std::ops::Range;

use quorate_record::{Frontier, Hash, hash_of};
use quorate_storage::{MISSING_HASH, RecordReader, StorageError};

/// How many hashes are read or sent at once.
pub(crate) const HASHES_TOGETHER: u64 = 16_384;

/// The hashes of this server's items in a range, where it has them.
pub(crate) fn hash_items(reader: &RecordReader, range: Range<u64>) -> Vec<Hash> {
    let mut hashes = vec![MISSING_HASH; (range.end - range.start) as usize];
    let firsts = reader
        .folder
        .firsts()
        .into_iter()
        .filter(|it| range.contains(it));
    for from in std::iter::once(range.start).chain(firsts) {
        let places = hashes[(from - range.start) as usize..].iter_mut();
        places
            .zip(reader.folder.read_from(from))
            .for_each(|(hash, item)| *hash = hash_of(&item));
    }
    hashes
}

pub(crate) fn extended(mut tree: Frontier, hashes: &[Hash]) -> Frontier {
    hashes.iter().for_each(|it| tree.add(*it));
    tree
}

/// Recomputes the hash files of a stopped server from its audit items. Writes them only if the
/// result matches the root hash in the server's state.
pub(crate) fn rebuild_hashes(reader: &RecordReader) -> Result<(), StorageError> {
    let size = reader.tree.size();
    // The hashes may not fit into memory, so they are computed twice.
    let mut chunks = (0..size).step_by(HASHES_TOGETHER as usize).map(|from| {
        let count = HASHES_TOGETHER.min(size - from);
        let stored = reader.folder.read_hashes(0, from, count).into_iter();
        let pairs = stored.zip(hash_items(reader, from..from + count));
        let best = pairs.map(|(old, new)| if new == MISSING_HASH { old } else { new });
        (from, Vec::from_iter(best))
    });
    let tree = (chunks.clone()).fold(Frontier::default(), |tree, it| extended(tree, &it.1));
    match tree == reader.tree {
        true => chunks.try_for_each(|(from, hashes)| reader.folder.write_hashes(from, &hashes)),
        false => Ok(()),
    }
}
