//! Appends the audit log's items and their hashes to the files.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::os::unix::fs::MetadataExt;

use quorate_record::hash_of;

use crate::StorageError;
use crate::record_folder::{RECORD_FILE_BYTES, RecordFolder, encode, failed, frame};

/// The one writer of a folder's last file.
#[derive(Debug)]
pub struct RecordFiles {
    folder: RecordFolder,
    file: Option<File>,
    /// The number of that file's first item.
    first: u64,
    bytes: usize,
    next: u64,
}

impl RecordFiles {
    /// Opens the files for a state with `durable` items. Later items are cut off, because the log
    /// makes them again. So no damaged content keeps a server from starting.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn open(folder: RecordFolder, durable: u64) -> Result<Self, StorageError> {
        let mut firsts = folder.firsts();
        while let Some(first) = firsts.pop_if(|it| *it >= durable) {
            folder.delete(first)?;
        }
        let (mut file, mut bytes) = (None, RECORD_FILE_BYTES);
        if let Some(&first) = firsts.last()
            && let Some(items) = folder.read_file(first).get(..(durable - first) as usize)
            && folder.begins_with(first, items)
        {
            let path = folder.path_of(first, "items");
            bytes = encode(items).len();
            let mut last = File::options()
                .append(true)
                .open(&path)
                .map_err(failed("open", &path))?;
            last.set_len(bytes as u64).map_err(failed("cut", &path))?;
            last.seek(SeekFrom::End(0))
                .map_err(failed("seek in", &path))?;
            file = Some(last);
        }
        Ok(Self {
            folder,
            file,
            first: firsts.last().copied().unwrap_or(0),
            bytes,
            next: durable,
        })
    }

    /// The number of the next item.
    #[must_use]
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Adds an item, unless it is there already.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    pub fn append(&mut self, number: u64, item: &[u8]) -> Result<(), StorageError> {
        if number < self.next {
            return Ok(());
        }
        self.skip_to(number);
        if self.bytes >= RECORD_FILE_BYTES {
            self.begin_file()?;
        } else if !self.is_in_place().unwrap_or(false) {
            // On a failure the item is missing, which is found and repaired like other damage.
            let _ = self.begin_file();
        }
        let frame = frame(item);
        let file = self.file.as_mut().expect("one is open, or was just begun");
        file.write_all(&frame)
            .map_err(failed("write", &self.folder.0))?;
        (self.bytes, self.next) = (self.bytes + frame.len(), number + 1);
        // A missing hash is found, reported and made again from its item.
        let _ = self.folder.write_hashes(number, &[hash_of(item)]);
        Ok(())
    }

    /// False if somebody has deleted, replaced or cut the open file.
    fn is_in_place(&self) -> io::Result<bool> {
        let mut file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let found = self.folder.path_of(self.first, "items").metadata()?;
        Ok(found.ino() == file.metadata()?.ino() && found.len() == file.stream_position()?)
    }

    /// Passes over items that this server never had, since another's snapshot replaced its state.
    pub fn skip_to(&mut self, number: u64) {
        if number > self.next {
            (self.next, self.bytes) = (number, RECORD_FILE_BYTES);
        }
    }

    /// Begins a file for the next item. All earlier files may then be replaced.
    ///
    /// # Errors
    /// [`StorageError`]: the last file is still in use.
    pub fn begin_file(&mut self) -> Result<(), StorageError> {
        self.sync()?;
        (self.file, self.bytes) = (Some(self.folder.write_file(self.next, &[])?), 0);
        self.first = self.next;
        Ok(())
    }

    /// Makes all items durable.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    pub fn sync(&mut self) -> Result<(), StorageError> {
        let synced = self.file.as_ref().map_or(Ok(()), File::sync_data);
        synced.map_err(|error| StorageError::sync(&self.folder.0.display().to_string(), error))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::fs;
    use std::ops::Range;

    use super::*;

    pub(crate) fn items(numbers: Range<u64>) -> Vec<Vec<u8>> {
        numbers.map(|it| it.to_le_bytes().to_vec()).collect()
    }

    pub(crate) fn write(folder: &RecordFolder, numbers: Range<u64>) {
        let mut files = RecordFiles::open(folder.clone(), numbers.start).unwrap();
        for (number, item) in numbers.clone().zip(items(numbers)) {
            files.append(number, &item).unwrap();
        }
    }

    #[test]
    fn items_after_the_snapshot_are_made_again_whatever_became_of_them() {
        let dir = tempfile::tempdir().unwrap();
        let folder = RecordFolder::of(dir.path());
        write(&folder, 0..10);
        let path = folder.path_of(0, "items");
        let whole = fs::read(&path).unwrap();
        for kept in 0..whole.len() {
            fs::write(&path, &whole[..kept]).unwrap();
            folder.write_file(99, &items(0..1)).unwrap();
            write(&folder, 4..10);
            assert_eq!(folder.read_from(4), items(4..10), "{kept}");
            assert_eq!(folder.read_from(99), items(0..0));
        }
        assert_eq!(
            (folder.firsts(), fs::read(&path).unwrap()),
            (vec![0], whole)
        );
    }

    #[test]
    fn no_item_goes_into_a_file_that_is_gone() {
        let dir = tempfile::tempdir().unwrap();
        let folder = RecordFolder::of(dir.path());
        write(&folder, 0..3);
        let mut files = RecordFiles::open(folder.clone(), 3).unwrap();
        fs::rename(&folder.0, dir.path().join("aside")).unwrap();
        files.append(3, b"new").unwrap();
        assert_eq!(folder.read_from(3), [b"new"]);
    }

    #[test]
    fn a_damaged_file_is_left_as_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let folder = RecordFolder::of(dir.path());
        write(&folder, 0..10);
        let path = folder.path_of(0, "items");
        let mut damaged = fs::read(&path).unwrap();
        damaged[0] ^= 1;
        fs::write(&path, &damaged).unwrap();
        write(&folder, 8..12);
        assert_eq!(fs::read(&path).unwrap(), damaged);
        assert_eq!(
            [3, 8].map(|it| folder.read_from(it)),
            [items(3..8), items(8..12)]
        );
    }
}
