//! Marks that a data directory must not serve again. It can still be read offline.
//!
//! ```text
//! removed | differs | recovered    magic [8] | format u32 | number u64 | crc32c u32
//! ```

use std::path::Path;

use quorate_types::{ConfigEpoch, LogIndex};

use crate::StorageError;
use crate::bytes::Reader;
use crate::data_dir::{read_small, write_small};
use crate::disk::OsDisk;

const FORMAT: u32 = 1;

/// Why the directory's member must not return under its id: a file, and the file's magic bytes.
type Mark = (&'static str, &'static [u8; 8]);

/// This version of the membership, or an earlier one, removed the member, so its votes and
/// entries no longer count.
pub(crate) const REMOVED: Mark = ("removed", b"quorgone");
/// After this entry the member's state differed from the others'. It would give wrong answers
/// until the next comparison.
pub(crate) const DIFFERS: Mark = ("differs", b"quordiff");
/// A new cluster was made from its state as of this entry.
pub(crate) const RECOVERED: Mark = ("recovered", b"quorsave");

pub(crate) fn set(disk: &OsDisk, (file, magic): Mark, number: u64) -> Result<(), StorageError> {
    write_small(disk, file, magic, FORMAT, &number.to_le_bytes())
}

pub(crate) fn check(path: &Path, disk: &OsDisk) -> Result<(), StorageError> {
    let path = || path.to_owned();
    if let Some(epoch) = read(disk, REMOVED)? {
        let epoch = ConfigEpoch(epoch);
        return Err(StorageError::Removed {
            path: path(),
            epoch,
        });
    }
    if let Some(index) = read(disk, DIFFERS)? {
        let index = LogIndex(index);
        return Err(StorageError::StateDiffers {
            path: path(),
            index,
        });
    }
    if let Some(index) = read(disk, RECOVERED)? {
        let index = LogIndex(index);
        return Err(StorageError::Recovered {
            path: path(),
            index,
        });
    }
    Ok(())
}

fn read(disk: &OsDisk, (file, magic): Mark) -> Result<Option<u64>, StorageError> {
    let Some((_, body)) = read_small(disk, file, magic, FORMAT)? else {
        return Ok(None);
    };
    let number = Reader::new(&body).u64();
    number
        .map(Some)
        .ok_or_else(|| StorageError::rotten(file, 0, "the file is too short"))
}
