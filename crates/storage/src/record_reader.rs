//! Reads the audit log's files, and returns only what the replicated tree proves.

use quorate_record::{
    Frontier, Hash, Item, continues, frontier_before, has_item, hash_of, prove_continuation,
    prove_item, root_of,
};
use quorate_types::WallTime;

use crate::record_folder::RecordFolder;
use crate::record_tree::WIDTH;

/// The files, as far as one version of the state seals them. `None` and empty results mean damage.
#[derive(Clone, Debug)]
pub struct RecordReader {
    /// The files.
    pub folder: RecordFolder,
    /// The state's tree.
    pub tree: Frontier,
}

impl RecordReader {
    fn head(&self) -> (u64, Hash) {
        (self.tree.size(), self.tree.root())
    }

    /// Proves that the item with this number is in the tree.
    #[must_use]
    pub fn prove_item(&self, number: u64) -> Option<Vec<Hash>> {
        let size = Some(self.tree.size()).filter(|it| number < *it)?;
        let Ok(proof) = prove_item(&self.folder, number, size);
        let hash = self.folder.read_hashes(0, number, 1)[0];
        has_item(&proof, (number, hash), self.head()).then_some(proof)
    }

    /// Proves that the tree continues the one over its first items.
    #[must_use]
    pub fn prove_continuation(&self, before: u64) -> Option<Vec<Hash>> {
        let Ok(root) = root_of(&self.folder, before);
        self.prove_root(before, root)
    }

    fn prove_root(&self, before: u64, root: Hash) -> Option<Vec<Hash>> {
        let size = Some(self.tree.size()).filter(|it| (1..=*it).contains(&before))?;
        let Ok(proof) = prove_continuation(&self.folder, before, size);
        continues(&proof, (before, root), self.head()).then_some(proof)
    }

    /// The tree over the items before one.
    #[must_use]
    pub fn frontier_before(&self, number: u64) -> Option<Frontier> {
        frontier_before(&self.prove_item(number)?, number, self.tree.size())
    }

    /// The first hashes of a tile. Those of the tree must cover them.
    #[must_use]
    pub fn tile(&self, level: u32, from: u64, count: u64) -> Option<Vec<Hash>> {
        // The earlier root takes all but the last of them, and the proof that one.
        self.prove_continuation((from + count - 1).max(1) * WIDTH.pow(level))?;
        Some(self.folder.read_hashes(level, from, count))
    }

    /// Keeps the items from number `from` up to the first that the tree does not prove.
    #[must_use]
    pub fn proven(&self, from: u64, mut items: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
        let Some(mut frontier) = self.frontier_before(from) else {
            return Vec::new();
        };
        let count = (self.tree.size() - from).min(items.len() as u64);
        let pairs = self
            .folder
            .read_hashes(0, from, count)
            .into_iter()
            .zip(&items);
        pairs
            .take_while(|(hash, item)| *hash == hash_of(item))
            .for_each(|(hash, _)| frontier.add(hash));
        let proof = self.prove_root(frontier.size(), frontier.root());
        items.truncate(proof.map_or(0, |_| (frontier.size() - from) as usize));
        items
    }

    /// Items from a number on: at most `items_max`, and about what fits into a message.
    #[must_use]
    pub fn read(&self, from: u64, items_max: usize) -> Vec<Vec<u8>> {
        const PAGE_BYTES: usize = 1 << 20;
        let mut bytes = 0;
        let page = self
            .folder
            .read_from(from)
            .into_iter()
            .take(items_max)
            .take_while(|it| {
                bytes += it.len();
                bytes <= PAGE_BYTES.max(it.len())
            });
        self.proven(from, page.collect())
    }

    /// Whether an item is proven to be older than a time, and with it all before it.
    #[must_use]
    pub fn is_older(&self, number: u64, time: WallTime) -> bool {
        time.0 > 0
            && self
                .read(number, 1)
                .iter()
                .flat_map(|it| Item::decode(it))
                .any(|it| it.at < time)
    }

    /// The first item that a reader can expect. Earlier ones count as expired only if that one is
    /// old enough itself, so a deleted file cannot pass for retention.
    #[must_use]
    pub fn first_kept(&self, expired_before: WallTime) -> u64 {
        let first = self.folder.firsts().first().copied();
        first
            .filter(|it| *it > 0 && self.is_older(*it, expired_before))
            .unwrap_or(0)
    }

    /// The first number after a damaged item at which reading can go on.
    #[must_use]
    pub fn next_readable(&self, damaged: u64) -> Option<u64> {
        let items = self.folder.read_from(damaged);
        let hashes = self.folder.read_hashes(0, damaged, items.len() as u64);
        let mut in_file = (damaged..).zip(items.iter().zip(hashes));
        let in_file = in_file
            .find(|(_, (item, hash))| hash_of(item) == *hash)
            .map(|it| it.0);
        let later = in_file
            .into_iter()
            .chain(self.folder.firsts())
            .filter(|it| *it > damaged);
        later
            .filter(|it| self.prove_item(*it).is_some())
            .find(|it| !self.read(*it, 1).is_empty())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::record_files::tests::{items, write};

    fn reader(dir: &tempfile::TempDir, size: u64) -> RecordReader {
        let (folder, mut tree) = (RecordFolder::of(dir.path()), Frontier::default());
        write(&folder, 0..size);
        items(0..size).iter().for_each(|it| tree.add(hash_of(it)));
        RecordReader { folder, tree }
    }

    #[test]
    fn a_forged_item_is_never_returned_even_with_its_checksum_and_hash() {
        let dir = tempfile::tempdir().unwrap();
        let reader = reader(&dir, 600);
        for from in [0, 1, 255, 256, 599] {
            assert_eq!(reader.read(from, usize::MAX), items(from..600));
        }
        let mut forged = items(0..600);
        forged[300] = vec![9];
        reader.folder.write_file(0, &forged).unwrap();
        assert_eq!(reader.read(0, usize::MAX), items(0..300));
        assert_eq!(reader.next_readable(300), Some(301));
        reader.folder.write_hashes(300, &[hash_of(&[9])]).unwrap();
        assert_eq!(reader.read(300, 1), items(0..0));
    }

    #[test]
    fn damage_anywhere_hides_only_the_items_that_it_touches() {
        let dir = tempfile::tempdir().unwrap();
        let reader = reader(&dir, 20);
        let path = reader.folder.path_of(0, "items");
        let whole = fs::read(&path).unwrap();
        for (at, length) in (8..whole.len() - 64).flat_map(|at| [(at, 1), (at, 40)]) {
            let mut damaged = whole.clone();
            damaged[at..at + length].iter_mut().for_each(|it| *it ^= 1);
            fs::write(&path, damaged).unwrap();
            let [first, last] = [at, at + length - 1].map(|it| (it as u64 - 8) / 16);
            assert!(reader.read(0, usize::MAX).starts_with(&items(0..first)));
            let later = reader.read(last + 1, usize::MAX);
            assert_eq!(later, items(last + 1..20), "{length} bytes at {at}");
        }
    }

    #[test]
    fn no_tile_is_returned_with_a_changed_hash() {
        let dir = tempfile::tempdir().unwrap();
        let reader = reader(&dir, 600);
        for (level, from, count) in [(0, 0, 1), (0, 256, 256), (0, 512, 88), (1, 0, 2)] {
            let path = reader.folder.0.join(format!("hashes-{level}"));
            let whole = fs::read(&path).unwrap();
            assert!(reader.tile(level, from, count).is_some());
            for at in [from, from + count - 1] {
                let mut changed = whole.clone();
                changed[at as usize * 32] ^= 1;
                fs::write(&path, changed).unwrap();
                assert_eq!(reader.tile(level, from, count), None);
            }
            fs::write(&path, whole).unwrap();
        }
    }
}
