//! The hashes of the audit log's tree in files, so that proofs need no item.
//!
//! ```text
//! record/hashes-L   the hash of each complete subtree over 256^L items, in order, 32 bytes each
//! ```
//! Each hash has a fixed place, so a repair can write beside the appending thread. They can be made
//! again from the items, and are synced only before items are deleted.

use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use quorate_record::{Frontier, Hash, Subtrees};

use crate::StorageError;
use crate::record_folder::{RecordFolder, failed};

/// What is read in place of a hash that the files lack.
pub const MISSING_HASH: Hash = Hash([0; 32]);
const HASH_BYTES: u64 = 32;
/// How many hashes of one file make one of the next.
pub(crate) const WIDTH: u64 = 256;

fn root(hashes: &[Hash]) -> Hash {
    let mut frontier = Frontier::default();
    hashes.iter().for_each(|hash| frontier.add(*hash));
    frontier.root()
}

impl RecordFolder {
    fn hashes_path(&self, level: u32) -> PathBuf {
        self.0.join(format!("hashes-{level}"))
    }

    /// Hashes of complete subtrees over 256^`level` items each, unverified.
    #[must_use]
    pub fn read_hashes(&self, level: u32, from: u64, count: u64) -> Vec<Hash> {
        let mut bytes = Vec::with_capacity((count * HASH_BYTES) as usize);
        // An error leaves hashes missing.
        let _ = File::open(self.hashes_path(level)).and_then(|mut file| {
            file.seek(SeekFrom::Start(from.saturating_mul(HASH_BYTES)))?;
            file.take(count * HASH_BYTES).read_to_end(&mut bytes)
        });
        let mut hashes: Vec<_> = bytes.as_chunks().0.iter().map(|it| Hash(*it)).collect();
        hashes.resize(count as usize, MISSING_HASH);
        hashes
    }

    /// Writes the hashes of items from a number on, and those of the subtrees that they complete.
    ///
    /// # Errors
    /// [`StorageError`]: the files cannot be written.
    pub fn write_hashes(&self, from: u64, hashes: &[Hash]) -> Result<(), StorageError> {
        self.write_level(0, from, hashes)
            .map_err(failed("write hashes in", &self.0))
    }

    fn write_level(&self, level: u32, from: u64, hashes: &[Hash]) -> io::Result<()> {
        if hashes.is_empty() {
            return Ok(());
        }
        // A scrub passes all hashes, and most are right.
        if hashes.len() == 1 || self.read_hashes(level, from, hashes.len() as u64) != hashes {
            let open = || {
                File::options()
                    .write(true)
                    .create(true)
                    .truncate(false)
                    .open(self.hashes_path(level))
            };
            let file = open().or_else(|_| fs::create_dir_all(&self.0).and_then(|()| open()))?;
            if from == 0 {
                crate::disk::inherit_owner(&self.hashes_path(level));
            }
            file.write_all_at(
                &Vec::from_iter(hashes.iter().flat_map(|it| it.0)),
                from * HASH_BYTES,
            )?;
        }
        let completed = from / WIDTH..(from + hashes.len() as u64) / WIDTH;
        let above = completed.map(|at| root(&self.read_hashes(level, at * WIDTH, WIDTH)));
        self.write_level(level + 1, from / WIDTH, &Vec::from_iter(above))
    }

    /// Makes the items' hashes durable.
    ///
    /// # Errors
    /// [`StorageError`]: keep the items.
    pub fn sync_hashes(&self) -> Result<(), StorageError> {
        let path = self.hashes_path(0);
        File::open(&path)
            .and_then(|it| it.sync_data())
            .map_err(failed("sync", &path))
    }
}

impl Subtrees for RecordFolder {
    type Error = Infallible;

    fn subtree(&self, level: u32, at: u64) -> Result<Hash, Infallible> {
        let bits = WIDTH.trailing_zeros();
        let (file, above) = (level / bits, level % bits);
        Ok(root(&self.read_hashes(file, at << above, 1 << above)))
    }
}

#[cfg(test)]
mod tests {
    use quorate_record::{hash_of, root_of};

    use super::*;

    #[test]
    fn the_root_is_right_however_the_hashes_are_batched() {
        let dir = tempfile::tempdir().unwrap();
        let (folder, mut frontier) = (RecordFolder::of(dir.path()), Frontier::default());
        for count in [1, 254, 1, 1, 9_973, 55_305, 1, 700] {
            let hashes = Vec::from_iter(
                (frontier.size()..)
                    .take(count)
                    .map(|it| hash_of(&it.to_le_bytes())),
            );
            folder.write_hashes(frontier.size(), &hashes).unwrap();
            hashes.iter().for_each(|it| frontier.add(*it));
            assert_eq!(root_of(&folder, frontier.size()), Ok(frontier.root()));
        }
    }
}
