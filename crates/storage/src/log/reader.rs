//! Reads records from the files of a log that is in use. A witness keeps the entries for an absent
//! member on its disk alone (docs/internals/storage.md#a-witnesss-log).
//!
//! Owns: where in the segments a record is. Deliberately absent: the chain of batches, which the
//! start and the scrub verify. A batch's checksum and place prove that it is the one written there.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};

use quorate_types::LogIndex;

use super::frame::{self, FRAME_HEADER, Frame, FrameKind, Operation, Place};
use super::segment::{self, HEADER, Header};
use crate::StorageError;
use crate::bytes::Reader;
use crate::disk::{Disk, DiskFile};
use crate::log_store::Record;

/// The distance between two bookmarks, and so about how much a read passes over.
const SPACING_BYTES: u64 = 256 << 10;

/// The records from `first` to the next bookmark's are in the batches of one segment from `place`
/// on.
#[derive(Clone, Copy, Debug)]
struct Bookmark {
    first: LogIndex,
    place: Place,
}

/// A sparse index of the durable records.
///
/// # Invariants
/// - `first` rises strictly.
#[derive(Debug, Default)]
pub(super) struct Bookmarks(VecDeque<Bookmark>);

impl Bookmarks {
    /// Notes a durable batch. It changed the log from `first` on, which had ended before `next`.
    pub(super) fn note_batch(&mut self, place: Place, first: LogIndex, next: LogIndex) {
        let is_near = self.0.back().is_some_and(|last| {
            last.place.segment == place.segment && place.offset < last.place.offset + SPACING_BYTES
        });
        if is_near && first == next {
            return;
        }
        (self.0).truncate(self.0.partition_point(|mark| mark.first < first));
        self.0.push_back(Bookmark { first, place });
    }

    pub(super) fn note_purged(&mut self, through: LogIndex) {
        let passed = self.0.partition_point(|mark| mark.first <= through.next());
        self.0.drain(..passed.saturating_sub(1));
    }

    /// The batch at which to begin looking for a record, and the first record that is elsewhere.
    fn find(&self, index: LogIndex) -> Option<(Place, Option<LogIndex>)> {
        let after = self.0.partition_point(|mark| mark.first <= index);
        let mark = self.0.get(after.checked_sub(1)?)?;
        Some((mark.place, self.0.get(after).map(|next| next.first)))
    }
}

/// Reads the records of a [`FileLog`](crate::FileLog).
#[derive(Clone)]
pub struct LogReader<D> {
    disk: D,
    bookmarks: Arc<Mutex<Bookmarks>>,
    /// The segments that the log needs.
    needed: Arc<Mutex<Vec<u64>>>,
}

impl<D: Disk> LogReader<D> {
    pub(super) fn new(disk: D) -> Self {
        Self {
            disk,
            bookmarks: Arc::default(),
            needed: Arc::default(),
        }
    }

    pub(super) fn needed(&self) -> MutexGuard<'_, Vec<u64>> {
        self.needed.lock().expect("no holder panics")
    }

    /// The name of a segment that is still in use, but missing from the directory.
    #[must_use]
    pub fn find_deleted(&self) -> Option<String> {
        let before = self.needed().clone();
        let names = self.disk.list().ok()?;
        // The log may have removed some meanwhile.
        let after = self.needed().clone();
        let needed = before.into_iter().filter(|it| after.contains(it));
        (needed.map(segment::file_name)).find(|name| !names.contains(name))
    }

    pub(super) fn bookmarks(&self) -> MutexGuard<'_, Bookmarks> {
        self.bookmarks.lock().expect("no holder panics")
    }

    /// Reads the first of these records, up to `bytes_max`, but at least one. They must be durable,
    /// and never be truncated. Returns none if they were purged meanwhile.
    ///
    /// # Errors
    /// [`StorageError`]: they are unreadable or damaged. The log itself stays usable.
    pub fn read(
        &self,
        indexes: RangeInclusive<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<Record>, StorageError> {
        let (mut next, last) = indexes.into_inner();
        let (mut records, mut bytes) = (Vec::new(), 0);
        while next <= last {
            let Some((place, elsewhere)) = self.bookmarks().find(next) else {
                break;
            };
            let end = elsewhere.map_or(last.next(), |index| index.min(last.next()));
            let Some(mut file) = SegmentFile::open(&self.disk, place.segment)? else {
                break;
            };
            for record in file.records(place.offset, next, end)? {
                bytes += record.bytes.len();
                if bytes > bytes_max && !records.is_empty() {
                    return Ok(records);
                }
                records.push(record);
            }
            next = end;
        }
        Ok(records)
    }
}

struct SegmentFile<F> {
    file: F,
    name: String,
    header: Header,
}

impl<F: DiskFile> SegmentFile<F> {
    /// `None` if the segment was removed.
    fn open(disk: &impl Disk<File = F>, segment: u64) -> Result<Option<Self>, StorageError> {
        let name = segment::file_name(segment);
        let mut file = match disk.open(&name) {
            Ok(file) => file,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(StorageError::io("open", &name, error)),
        };
        let first = file.read_at(0, HEADER);
        let first = first.map_err(|e| StorageError::io("read", &name, e))?;
        let header = Header::decode(&name, &first)?;
        Ok(Some(Self { file, name, header }))
    }

    /// The records from `from` to before `end`, which are in the batches from `offset` on.
    fn records(
        &mut self,
        mut offset: u64,
        from: LogIndex,
        end: LogIndex,
    ) -> Result<Vec<Record>, StorageError> {
        let mut records: Vec<Record> = Vec::new();
        while (records.len() as u64) < end.0 - from.0 {
            let (operations, size) = self.batch(offset)?;
            for operation in operations {
                match operation {
                    Operation::Append(record) if (from..end).contains(&record.index) => {
                        records.push(record);
                    }
                    Operation::Truncate { from } => records.retain(|record| record.index < from),
                    Operation::Append(_) | Operation::Purge { .. } | Operation::Vote(_) => {}
                }
            }
            offset = Header::after(offset, size);
        }
        Ok(records)
    }

    /// The operations of the batch at `offset`, and its size. After a crash, the last batch of a
    /// segment may be whole only in its mirror slot.
    fn batch(&mut self, offset: u64) -> Result<(Vec<Operation>, u64), StorageError> {
        for at in [offset, self.header.slot_at(0), self.header.slot_at(1)] {
            let bytes = self.frame_bytes(at);
            let bytes = bytes.map_err(|e| StorageError::io("read", &self.name, e))?;
            let is_wanted = |frame: &Frame<'_>| {
                frame.kind == FrameKind::Batch
                    && (frame.place.segment, frame.place.offset) == (self.header.segment, offset)
            };
            if let Some(batch) = Frame::decode(&bytes).filter(is_wanted) {
                let mut reader = Reader::new(batch.payload);
                let operations = std::iter::from_fn(|| frame::decode_operation(&mut reader));
                return Ok((operations.collect(), batch.size()));
            }
        }
        let what = "an acknowledged batch is damaged";
        Err(StorageError::rotten(&self.name, offset, what))
    }

    fn frame_bytes(&mut self, at: u64) -> std::io::Result<Vec<u8>> {
        let header = self.file.read_at(at, FRAME_HEADER)?;
        // The length is not verified yet.
        let size = frame::announced_size(&header).min(self.file.size()?.saturating_sub(at));
        self.file.read_at(at, size as usize)
    }
}
