//! Which names occur in a file of the audit log, so that a query for one reads few files.
//!
//! ```text
//! record/N.names   beside N.items, once another file follows
//! magic [8] | number after the last item u64 | crc32c of the names u32 | name u32 *, sorted
//! ```

use std::collections::BTreeSet;
use std::fs;

use quorate_record::{Hash, Item, Subject, hash_of};

use crate::StorageError;
use crate::record_folder::{RecordFolder, failed, read_or_empty};

const MAGIC: &[u8; 8] = b"quornam1";
const HEADER_BYTES: usize = 20;

/// A file of names that this process has made from verified items. No other is trusted: the tree
/// does not seal them, and a wrong one would hide items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordNames {
    first: u64,
    /// The number after the file's last item.
    pub end: u64,
    hash: Hash,
}

impl RecordNames {
    /// Saves the names of a complete file, unless they are saved already.
    ///
    /// # Errors
    /// [`StorageError`]: the folder cannot be written.
    pub fn save(
        folder: &RecordFolder,
        first: u64,
        items: &[Vec<u8>],
    ) -> Result<Self, StorageError> {
        let subjects = items
            .iter()
            .flat_map(|it| Item::decode(it).and_then(|it| it.subjects()));
        let subjects: BTreeSet<_> = subjects.flatten().collect();
        let codes: BTreeSet<_> = subjects.iter().map(Subject::code).collect();
        let names: Vec<u8> = codes.iter().flat_map(|it| it.to_le_bytes()).collect();
        let end = first + items.len() as u64;
        let bytes = [
            &MAGIC[..],
            &end.to_le_bytes(),
            &crc32c::crc32c(&names).to_le_bytes(),
            &names,
        ]
        .concat();
        let path = folder.path_of(first, "names");
        if read_or_empty(&path) != bytes {
            fs::write(&path, &bytes).map_err(failed("write", &path))?;
            crate::disk::inherit_owner(&path);
        }
        Ok(Self {
            first,
            end,
            hash: hash_of(&bytes),
        })
    }

    /// Whether no item of the file can concern a subject.
    #[must_use]
    pub fn lacks(&self, folder: &RecordFolder, subject: &Subject) -> bool {
        let bytes = read_or_empty(&folder.path_of(self.first, "names"));
        hash_of(&bytes) == self.hash
            && !bytes[HEADER_BYTES..]
                .as_chunks()
                .0
                .contains(&subject.code().to_le_bytes())
    }
}
