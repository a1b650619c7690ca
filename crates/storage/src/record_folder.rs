//! The audit log's files of items. Any of them may be damaged, so reading never fails: the tree
//! decides which items are right (`record_reader`).
//!
//! ```text
//! record/N.items   N: the number of the first item, in 20 digits
//! magic [8] | (length u32 | crc32c of the item u32 | item)*
//! ```
//! A file ends where the next begins, at the latest.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use quorate_record::{Hash, hash_of};

use crate::StorageError;

pub(crate) const MAGIC: &[u8; 8] = b"quorrec1";
/// A file of this size is followed by another, so that none takes long to read.
pub const RECORD_FILE_BYTES: usize = 4 << 20;
/// An item's length and checksum.
const HEADER_BYTES: usize = 8;
/// How much one read may examine to find the items after damage. Any offset could begin a long one.
const SEARCH_BYTES_MAX: usize = 256 << 20;
/// No file with its last item is longer.
const READ_BYTES_MAX: u64 = 72 << 20;

/// The folder `record` of a data directory.
#[derive(Clone, Debug)]
pub struct RecordFolder(pub(crate) PathBuf);

/// Changes whenever a file is written or replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileStamp(Option<(u64, u64, i64, i64)>);

pub(crate) fn failed(what: &'static str, path: &Path) -> impl Fn(io::Error) -> StorageError {
    move |error| StorageError::io(what, &path.display().to_string(), error)
}

/// An item with its length and checksum.
pub(crate) fn frame(item: &[u8]) -> Vec<u8> {
    let length = u32::try_from(item.len()).expect("items fit into messages");
    [
        &length.to_le_bytes()[..],
        &crc32c::crc32c(item).to_le_bytes(),
        item,
    ]
    .concat()
}

/// An item as a file has it.
struct Frame<'a> {
    checksum: u32,
    item: &'a [u8],
    /// The bytes after it.
    rest: &'a [u8],
}

impl<'a> Frame<'a> {
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (length, bytes) = bytes.split_first_chunk()?;
        let (checksum, bytes) = bytes.split_first_chunk()?;
        let length = Some(u32::from_le_bytes(*length) as usize).filter(|it| *it > 0)?;
        let (item, rest) = bytes.split_at_checked(length)?;
        Some(Self {
            checksum: u32::from_le_bytes(*checksum),
            item,
            rest,
        })
    }

    fn is_intact(&self) -> bool {
        crc32c::crc32c(self.item) == self.checksum
    }
}

pub(crate) fn encode(items: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    items.iter().for_each(|it| bytes.append(&mut frame(it)));
    bytes
}

pub(crate) fn read_or_empty(path: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    // What was read before an error may still be right.
    let _ = File::open(path).and_then(|it| it.take(READ_BYTES_MAX).read_to_end(&mut bytes));
    bytes
}

impl RecordFolder {
    /// The folder of this data directory. It is made with the first item.
    #[must_use]
    pub fn of(data_dir: &Path) -> Self {
        Self(data_dir.join("record"))
    }

    /// Where an operator may put a backup of any server's folder, as a source for repairs.
    #[must_use]
    pub fn backup(&self) -> Self {
        Self(self.0.with_file_name("record-backup"))
    }

    fn mark_path(&self) -> PathBuf {
        self.0.with_file_name("record-unexpired")
    }

    /// Whether the log's first item was here, and retention has deleted no file since.
    #[must_use]
    pub fn is_unexpired(&self) -> bool {
        self.mark_path().exists()
    }

    /// Sets what [`is_unexpired`](Self::is_unexpired) says.
    ///
    /// # Errors
    /// [`StorageError`]: the mark may be as it was.
    pub fn set_unexpired(&self, is_unexpired: bool) -> Result<(), StorageError> {
        let path = self.mark_path();
        let set = || {
            match is_unexpired {
                true => File::create(&path).map(|_| crate::disk::inherit_owner(&path))?,
                false => fs::remove_file(&path)?,
            }
            File::open(path.with_file_name("."))?.sync_all()
        };
        match self.is_unexpired() == is_unexpired {
            true => Ok(()),
            false => set().map_err(failed("update", &path)),
        }
    }

    pub(crate) fn path_of(&self, first: u64, ending: &str) -> PathBuf {
        self.0.join(format!("{first:020}.{ending}"))
    }

    /// The numbers with which the files begin, sorted.
    #[must_use]
    pub fn firsts(&self) -> Vec<u64> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let first_of = |entry: fs::DirEntry| {
            let first = entry.path().file_stem()?.to_str()?.parse().ok()?;
            (entry.path() == self.path_of(first, "items")).then_some(first)
        };
        let mut firsts: Vec<u64> = entries.filter_map(first_of).collect();
        firsts.sort_unstable();
        firsts
    }

    /// What one file holds, unverified. Damage does not hide the items after it: each item keeps
    /// its place, and one that cannot be found is empty.
    #[must_use]
    pub fn read_file(&self, first: u64) -> Vec<Vec<u8>> {
        let bytes = read_or_empty(&self.path_of(first, "items"));
        let mut rest = bytes.get(MAGIC.len()..).unwrap_or_default();
        let (mut items, mut budget_bytes) = (Vec::new(), SEARCH_BYTES_MAX);
        while !rest.is_empty() {
            let (frame, number) = (Frame::parse(rest), first + items.len() as u64);
            let next = match frame.as_ref().is_some_and(Frame::is_intact) {
                true => None,
                false => self.find_intact(rest, number, &mut budget_bytes),
            };
            items.extend(frame.as_ref().map(|it| it.item.to_vec()));
            match (next, frame) {
                (Some((offset, number)), _) => {
                    items.resize((number - first) as usize, Vec::new());
                    rest = &rest[offset..];
                }
                (None, Some(frame)) => rest = frame.rest,
                (None, None) => break,
            }
        }
        items
    }

    /// The offset and number of the first intact item after the damaged one that `bytes` begin
    /// with. The damage may cover several items, so only the stored hashes tell the number.
    fn find_intact(&self, bytes: &[u8], damaged: u64, budget: &mut usize) -> Option<(usize, u64)> {
        for offset in 1..bytes.len() {
            *budget = budget.checked_sub(1)?;
            let Some(frame) = Frame::parse(&bytes[offset..]) else {
                continue;
            };
            *budget = budget.saturating_sub(frame.item.len());
            if frame.is_intact() {
                let count = offset / HEADER_BYTES + 1;
                *budget = budget.saturating_sub(count * size_of::<Hash>());
                let (hashes, hash) = (
                    self.read_hashes(0, damaged, count as u64),
                    hash_of(frame.item),
                );
                if let Some(place) = hashes.iter().position(|it| *it == hash) {
                    return Some((offset, damaged + place as u64));
                }
            }
        }
        None
    }

    /// Whether a file is longer than it would be with these items, and so may have later ones.
    #[must_use]
    pub fn is_longer(&self, first: u64, items: &[Vec<u8>]) -> bool {
        let bytes: usize = items.iter().map(|it| HEADER_BYTES + it.len()).sum();
        let file = fs::metadata(self.path_of(first, "items"));
        file.is_ok_and(|it| it.len() > (MAGIC.len() + bytes) as u64)
    }

    /// The items from a number to the end of their file, unverified.
    #[must_use]
    pub fn read_from(&self, from: u64) -> Vec<Vec<u8>> {
        let firsts = self.firsts();
        let (begun, later) = firsts.split_at(firsts.partition_point(|it| *it <= from));
        let items = begun
            .last()
            .into_iter()
            .flat_map(|first| (*first..).zip(self.read_file(*first)));
        let wanted = from..later.first().copied().unwrap_or(u64::MAX);
        items
            .filter(|(number, _)| wanted.contains(number))
            .map(|it| it.1)
            .collect()
    }

    /// Whether a file begins with these items, with the right header and checksums.
    #[must_use]
    pub fn begins_with(&self, first: u64, items: &[Vec<u8>]) -> bool {
        read_or_empty(&self.path_of(first, "items")).starts_with(&encode(items))
    }

    /// The size of a file and its names.
    #[must_use]
    pub fn size_bytes(&self, first: u64) -> u64 {
        let stamps = self.stamps(first).into_iter().filter_map(|stamp| stamp.0);
        stamps.map(|(_, bytes, ..)| bytes).sum()
    }

    /// The stamps of a file and of its names.
    #[must_use]
    pub fn stamps(&self, first: u64) -> [FileStamp; 2] {
        ["items", "names"].map(|ending| {
            let found = fs::metadata(self.path_of(first, ending)).ok();
            FileStamp(found.map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec())))
        })
    }

    /// Creates or replaces a file at once, durably, and returns it for appending.
    ///
    /// # Errors
    /// [`StorageError`]: the old file, if any, is unchanged.
    pub fn write_file(&self, first: u64, items: &[Vec<u8>]) -> Result<File, StorageError> {
        let (path, new) = (self.path_of(first, "items"), self.path_of(first, "new"));
        let write = || {
            fs::create_dir_all(&self.0)?;
            let mut file = File::create(&new)?;
            crate::disk::inherit_owner(&self.0);
            crate::disk::inherit_owner(&new);
            file.write_all(&encode(items))?;
            file.sync_data()?;
            fs::rename(&new, &path)?;
            for folder in [self.0.clone(), self.0.join("..")] {
                File::open(folder)?.sync_all()?;
            }
            Ok(file)
        };
        write().map_err(failed("write", &path))
    }

    /// Deletes a file with its names.
    ///
    /// # Errors
    /// [`StorageError`]: it is still there.
    pub fn delete(&self, first: u64) -> Result<(), StorageError> {
        for path in ["names", "items"].map(|ending| self.path_of(first, ending)) {
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(failed("delete", &path)(error));
                }
                _ => {}
            }
        }
        Ok(())
    }
}
