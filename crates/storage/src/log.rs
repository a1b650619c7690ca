//! The durable log: segment files of chained batches, written by group commit, read back at start.
//!
//! Owns: the order of writes and syncs. Deliberately absent: the meaning of entries, the search for
//! rot in a running server (`scrub.rs`), and reads of entries (`reader.rs`).
//!
//! # One batch per sync, stored twice
//!
//! Everything between two syncs is one batch, so it becomes durable as a whole or not at all
//! (adoption relies on that: protocol, section 5). [`sync`](LogStore::sync) writes the batch to the
//! end of the segment, and a copy to the mirror slot for even or odd batch numbers near the
//! segment's start. Then it syncs the file *once*. This tells a torn tail from a rotten one
//! (protocol, section 7):
//!
//! - An acknowledged batch is durable in both places. If one copy is damaged, the other is read.
//!   The newest batch is lost only if both are.
//! - A crash during the write of batch n can damage only the two copies of n: batches share no
//!   sector, and batch n - 1 uses the other slot. If both copies are unreadable, n was not
//!   acknowledged and is cut off.
//! - Older batches have no second copy. If one is damaged, later batches do not continue its chain,
//!   and the log refuses to open.
//!
//! A batch that is too large for its slot is synced first. Then a marker in the slot proves it,
//! with a second sync. Alternatives and measurements: docs/internals/storage.md#the-log.
//!
//! # Segments
//!
//! A new segment is written under a temporary name, synced and renamed, and the directory is
//! synced, all before its first batch. Its header repeats the vote, the purged position and the
//! chain, so that older segments can be removed whole. Each opening of the log starts a new segment
//! and never writes to old ones, so it cannot damage what it has read.
//!
//! To repair a damaged log, the replica writes all of it from memory, as one batch in a new
//! segment: truncate everything, append everything. Older segments then no longer matter
//! (docs/internals/storage.md#looking-for-rot).

mod frame;
mod reader;
pub(crate) mod segment;
mod skipped;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use quorate_types::{LogIndex, Term};

use self::frame::{Chain, FRAME_HEADER, FrameKind, Place};
pub use self::reader::LogReader;
use self::segment::{HEADER, Header, PAGE, Replay, Summary};
use crate::StorageError;
use crate::disk::{Disk, DiskFile, read_durable};
use crate::log_store::{LogStore, Record, Recovered, Vote};

/// The layout of a log's files. Each segment stores its own, so it may change between runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOptions {
    /// A segment that would grow beyond this size is followed by a new one.
    pub segment_bytes: u64,
    /// Batches up to this size are mirrored (one sync), larger ones get a marker (two syncs). A
    /// multiple of 4,096.
    pub mirror_bytes: u32,
    /// How far ahead of the data to write zeros, so that most syncs change neither the file's size
    /// nor its block map. Zero disables this.
    pub preallocate_bytes: u64,
    /// Whether to create a log in an empty directory. Never for a replica that had one.
    pub create_if_missing: bool,
    /// Records up to this index are checked but not loaded when the log is opened: a witness's log
    /// may be larger than its memory. See [`Recovered::skipped`].
    pub skip_through: LogIndex,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            segment_bytes: 64 << 20,
            mirror_bytes: 256 << 10,
            // Writes wait for the zeros, and all servers reach their end with the same entry.
            preallocate_bytes: 512 << 10,
            create_if_missing: true,
            skip_through: LogIndex::ZERO,
        }
    }
}

impl LogOptions {
    /// Small files for tests and simulation, so that a few batches reach every code path.
    #[must_use]
    pub fn small() -> Self {
        Self {
            segment_bytes: 24 << 10,
            mirror_bytes: 4 << 10,
            preallocate_bytes: 0,
            create_if_missing: true,
            skip_through: LogIndex::ZERO,
        }
    }
}

/// A [`LogStore`] on a [`Disk`].
///
/// # Invariants
/// - `durable` is what reopening would find; `given` is `durable` plus the buffered operations.
/// - `buffer` starts with room for a frame's header. If it holds nothing else, `given == durable`.
/// - `closed` is sorted, and its segments precede `current`.
pub struct FileLog<D: Disk> {
    disk: D,
    options: LogOptions,
    closed: VecDeque<Closed>,
    current: Current<D::File>,
    number: u64,
    chain: Chain,
    durable: Summary,
    given: Summary,
    /// The highest index of the buffered records.
    given_index_max: LogIndex,
    /// The lowest index that the buffered operations change.
    given_index_min: LogIndex,
    reader: LogReader<D>,
    buffer: Vec<u8>,
    /// The buffer repeats the whole log.
    is_rewritten: bool,
    is_poisoned: bool,
}

#[derive(Clone, Copy, Debug)]
struct Closed {
    segment: u64,
    index_max: LogIndex,
}

struct Current<F> {
    file: F,
    name: String,
    header: Header,
    end: u64,
    /// The file's size, including preallocated zeros.
    allocated: u64,
    index_max: LogIndex,
}

/// What was read back from consecutive segments.
struct Found {
    replay: Replay,
    closed: Vec<Closed>,
    torn_bytes: u64,
    next_segment: u64,
}

impl Found {
    /// Reads these segments, which must include the newest, and makes them durable.
    fn read(
        disk: &impl Disk,
        numbers: &[u64],
        skip_through: LogIndex,
    ) -> Result<Self, StorageError> {
        let mut replay = None;
        let mut closed = Vec::new();
        let mut torn_bytes = 0;
        let mut next_segment = 0;
        let last = numbers.last().copied();
        for (at, segment) in numbers.iter().copied().enumerate() {
            let name = segment::file_name(segment);
            if at > 0 && segment != numbers[at - 1] + 1 {
                let missing = segment::file_name(numbers[at - 1] + 1);
                return Err(StorageError::rotten(
                    &missing,
                    0,
                    "this segment is missing between two others",
                ));
            }
            let mut file = disk
                .open(&name)
                .map_err(|e| StorageError::io("open", &name, e))?;
            let bytes = read_durable(&mut file, &name)?;
            let scanned = segment::scan(segment, &bytes, &mut replay, skip_through)?;
            if Some(segment) == last {
                let number = replay.as_ref().map_or(0, |replay| replay.number);
                torn_bytes = scanned.check_tail(&bytes, number)?;
                // An empty last segment is replaced under the same number, so restarts leave no
                // empty files.
                next_segment = if scanned.batches == 0 {
                    segment
                } else {
                    segment + 1
                };
            }
            if scanned.batches > 0 {
                closed.push(Closed {
                    segment,
                    index_max: scanned.index_max,
                });
            } else if Some(segment) != last {
                return Err(StorageError::rotten(
                    &name,
                    scanned.header.data_at(),
                    "a segment before the last holds no batch",
                ));
            }
        }
        Ok(Self {
            replay: replay.expect("there is at least one segment"),
            closed,
            torn_bytes,
            next_segment,
        })
    }
}

/// A larger buffer is shrunk to this after each batch.
const BUFFER_BYTES_KEPT: usize = 4 << 20;
/// What preallocation writes, piece by piece.
static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

impl<D: Disk> FileLog<D> {
    /// Opens the log in a directory. Everything it returns is durable.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint. Acknowledged data is unchanged.
    ///
    /// # Panics
    /// If `options.mirror_bytes` is zero or not a multiple of 4,096.
    pub fn open(disk: D, options: LogOptions) -> Result<(Self, Recovered), StorageError> {
        let mirror = u64::from(options.mirror_bytes);
        assert!(
            mirror > 0 && mirror.is_multiple_of(PAGE),
            "mirror slots are whole pages, not {mirror} bytes"
        );
        let mut numbers = Vec::new();
        for name in disk
            .list()
            .map_err(|e| StorageError::io("list", "log directory", e))?
        {
            if let Some(segment) = segment::parse_name(&name) {
                numbers.push(segment);
            } else if name
                .strip_suffix(".tmp")
                .and_then(segment::parse_name)
                .is_some()
            {
                // An unfinished new segment: nothing in it was acknowledged.
                disk.remove(&name)
                    .map_err(|e| StorageError::io("remove", &name, e))?;
            }
        }
        numbers.sort_unstable();
        if numbers.is_empty() {
            return Self::create(disk, options);
        }
        Self::recover(disk, options, &numbers)
    }

    fn create(disk: D, options: LogOptions) -> Result<(Self, Recovered), StorageError> {
        if !options.create_if_missing {
            return Err(StorageError::LogMissing);
        }
        let header = Header {
            segment: 1,
            slot_bytes: options.mirror_bytes,
            number: 0,
            chain: [0; 32],
            summary: Summary::EMPTY,
        };
        let log = Self::start(disk, options, VecDeque::new(), header)?;
        Ok((log, Recovered::default()))
    }

    fn recover(
        disk: D,
        options: LogOptions,
        numbers: &[u64],
    ) -> Result<(Self, Recovered), StorageError> {
        let mut damage = None;
        for (at, oldest) in numbers.iter().enumerate() {
            match Found::read(&disk, &numbers[at..], options.skip_through) {
                Ok(found) if found.replay.is_contiguous() => {
                    return Self::go_on(disk, options, &numbers[..at], found);
                }
                Ok(found) => {
                    let what = format!(
                        "the oldest segment does not reach back to entry {}: an older one is missing",
                        found.replay.summary.purged.0.next()
                    );
                    let error = StorageError::rotten(&segment::file_name(*oldest), 0, what);
                    // Later segments reach back even less.
                    return Err(damage.unwrap_or(error));
                }
                // The damaged segment may be obsolete: its contents were purged or rewritten, and a
                // crash came before its removal. So try without it.
                Err(error @ StorageError::Rotten { .. }) => {
                    damage.get_or_insert(error);
                }
                Err(error) => return Err(error),
            }
        }
        Err(damage.expect("there is at least one segment"))
    }

    /// Starts the next segment after those found, and removes the `obsolete` ones before them.
    fn go_on(
        disk: D,
        options: LogOptions,
        obsolete: &[u64],
        found: Found,
    ) -> Result<(Self, Recovered), StorageError> {
        let Found {
            replay,
            closed,
            torn_bytes,
            next_segment,
        } = found;
        let header = Header {
            segment: next_segment,
            slot_bytes: options.mirror_bytes,
            number: replay.number,
            chain: replay.chain,
            summary: replay.summary,
        };
        // Otherwise the next opening would refuse the new segment.
        header
            .check()
            .map_err(|what| StorageError::rotten(&segment::file_name(next_segment), 0, what))?;
        let obsolete = obsolete.iter().map(|segment| Closed {
            segment: *segment,
            index_max: LogIndex::ZERO,
        });
        let closed = obsolete.chain(closed).collect();
        let mut log = Self::start(disk, options, closed, header)?;
        *log.reader.bookmarks() = replay.bookmarks;
        log.remove_obsolete()?;
        let recovered = Recovered {
            vote: replay.summary.vote,
            purged: replay.summary.purged,
            skipped: replay.skipped.term_ends(),
            records: replay.records.into(),
            torn_bytes,
        };
        Ok((log, recovered))
    }

    fn start(
        disk: D,
        options: LogOptions,
        closed: VecDeque<Closed>,
        header: Header,
    ) -> Result<Self, StorageError> {
        let current = create_segment(&disk, options, header)?;
        let reader = LogReader::new(disk.clone());
        let segments = closed.iter().map(|it| it.segment);
        reader.needed().extend(segments.chain([header.segment]));
        Ok(Self {
            reader,
            disk,
            options,
            closed,
            current,
            number: header.number,
            chain: header.chain,
            durable: header.summary,
            given: header.summary,
            given_index_max: LogIndex::ZERO,
            given_index_min: header.summary.next,
            buffer: vec![0; FRAME_HEADER],
            is_rewritten: false,
            is_poisoned: false,
        })
    }

    /// The index and term of the last purged entry; the log starts after it.
    #[must_use]
    pub fn purged(&self) -> (LogIndex, Term) {
        self.given.purged
    }

    /// The index that the next record must have.
    #[must_use]
    pub fn next_index(&self) -> LogIndex {
        self.given.next
    }

    /// Reads durable records while this log is being written, on any thread.
    #[must_use]
    pub fn reader(&self) -> LogReader<D> {
        self.reader.clone()
    }

    /// Whether nothing was ever written to this log.
    pub(crate) fn is_untouched(&self) -> bool {
        self.number == 0 && self.buffer.len() == FRAME_HEADER
    }

    fn check_usable(&self) -> Result<(), StorageError> {
        if self.is_poisoned {
            Err(StorageError::Poisoned)
        } else {
            Ok(())
        }
    }

    /// Writes the buffered operations as one batch and makes it durable.
    fn commit(&mut self) -> Result<(), StorageError> {
        let bytes = self.buffer.len() as u64;
        let is_full = self.current.end + bytes > self.options.segment_bytes;
        if self.current.end > self.current.header.data_at() && (is_full || self.is_rewritten) {
            self.roll()?;
        }
        let current = &mut self.current;
        let place = Place {
            segment: current.header.segment,
            offset: current.end,
            number: self.number + 1,
        };
        let chain = frame::seal(&mut self.buffer, FrameKind::Batch, place, &self.chain);
        let end = Header::after(current.end, bytes);
        current.preallocate(end, self.options.preallocate_bytes)?;
        current.write(place.offset, &self.buffer)?;
        let slot = current.header.slot_at(place.number);
        if current.header.is_mirrored(bytes) {
            current.write(slot, &self.buffer)?;
        } else {
            current.sync()?;
            let mut marker = vec![0; FRAME_HEADER];
            marker.extend(chain);
            frame::seal(&mut marker, FrameKind::Marker, place, &chain);
            current.write(slot, &marker)?;
        }
        current.sync()?;
        if self.disk.has_lost(&current.file, &current.name) {
            // Otherwise the next start would take the segment before it for the newest.
            (self.disk.put_back(&mut current.file, &current.name))
                .map_err(|e| StorageError::io("put back the deleted", &current.name, e))?;
            let file = format!("log/{}", current.name);
            return Err(StorageError::Deleted { file });
        }
        current.end = end;
        current.index_max = current.index_max.max(self.given_index_max);
        self.number = place.number;
        self.chain = chain;
        self.given_index_max = LogIndex::ZERO;
        let changed = std::mem::replace(&mut self.given_index_min, self.given.next);
        (self.reader.bookmarks()).note_batch(place, changed, self.durable.next);
        self.buffer.truncate(FRAME_HEADER);
        self.buffer.shrink_to(BUFFER_BYTES_KEPT);
        let has_purged = self.durable.purged != self.given.purged;
        self.durable = self.given;
        let is_rewritten = std::mem::take(&mut self.is_rewritten);
        if is_rewritten {
            for closed in &mut self.closed {
                closed.index_max = LogIndex::ZERO;
            }
        }
        if has_purged || is_rewritten {
            self.remove_obsolete()?;
        }
        Ok(())
    }

    /// Starts a new segment from the durable state.
    fn roll(&mut self) -> Result<(), StorageError> {
        let header = Header {
            segment: self.current.header.segment + 1,
            slot_bytes: self.options.mirror_bytes,
            number: self.number,
            chain: self.chain,
            summary: self.durable,
        };
        let next = create_segment(&self.disk, self.options, header)?;
        let full = std::mem::replace(&mut self.current, next);
        self.reader.needed().push(header.segment);
        self.closed.push_back(Closed {
            segment: full.header.segment,
            index_max: full.index_max,
        });
        Ok(())
    }

    /// Removes the oldest segments while none of their records is needed. The next segment's header
    /// repeats their votes, purges and truncations.
    fn remove_obsolete(&mut self) -> Result<(), StorageError> {
        self.reader.bookmarks().note_purged(self.durable.purged.0);
        let purged = self.durable.purged.0;
        while let Some(closed) = self.closed.pop_front_if(|old| old.index_max <= purged) {
            self.reader.needed().retain(|it| *it != closed.segment);
            let name = segment::file_name(closed.segment);
            match self.disk.remove(&name) {
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
                    return Err(StorageError::io("remove", &name, e));
                }
                _ => {}
            }
            // Synced one by one, so that a crash never leaves a gap.
            self.disk
                .sync_dir()
                .map_err(|e| StorageError::sync("log directory", e))?;
        }
        Ok(())
    }
}

fn create_segment<D: Disk>(
    disk: &D,
    options: LogOptions,
    header: Header,
) -> Result<Current<D::File>, StorageError> {
    let name = segment::file_name(header.segment);
    let aside = format!("{name}.tmp");
    let mut file = disk
        .create(&aside)
        .map_err(|e| StorageError::io("create", &aside, e))?;
    let mut first = header.encode();
    assert_eq!(first.len(), HEADER, "a header has a fixed size");
    let data_at = header.data_at();
    let allocated = if options.preallocate_bytes == 0 {
        first.len() as u64
    } else {
        // Also zero the slots and the first data: the first write into a hole would change the
        // block map.
        (data_at + options.preallocate_bytes).next_multiple_of(PAGE)
    };
    first.resize(
        usize::try_from(allocated).expect("preallocation is bounded by options"),
        0,
    );
    file.write_at(0, &first)
        .map_err(|e| StorageError::io("write", &aside, e))?;
    file.sync().map_err(|e| StorageError::sync(&aside, e))?;
    disk.rename(&aside, &name)
        .map_err(|e| StorageError::io("rename", &aside, e))?;
    disk.sync_dir()
        .map_err(|e| StorageError::sync("log directory", e))?;
    Ok(Current {
        file,
        name,
        header,
        end: data_at,
        allocated,
        index_max: LogIndex::ZERO,
    })
}

impl<F: DiskFile> Current<F> {
    fn preallocate(&mut self, end: u64, ahead: u64) -> Result<(), StorageError> {
        if ahead == 0 || end <= self.allocated {
            return Ok(());
        }
        let target = (end + ahead).next_multiple_of(PAGE);
        while self.allocated < target {
            let bytes = (target - self.allocated).min(ZEROS.len() as u64);
            self.write(self.allocated, &ZEROS[..bytes as usize])?;
            self.allocated += bytes;
        }
        Ok(())
    }

    fn write(&mut self, offset: u64, bytes: &[u8]) -> Result<(), StorageError> {
        self.file
            .write_at(offset, bytes)
            .map_err(|e| StorageError::io("write", &self.name, e))
    }

    fn sync(&mut self) -> Result<(), StorageError> {
        self.file
            .sync()
            .map_err(|e| StorageError::sync(&self.name, e))
    }
}

impl<D: Disk> LogStore for FileLog<D> {
    fn append(&mut self, records: &[Record]) -> Result<(), StorageError> {
        self.check_usable()?;
        for record in records {
            assert_eq!(
                record.index, self.given.next,
                "append a record: its index does not follow the last one"
            );
            frame::put_append(&mut self.buffer, record);
            self.given_index_max = self.given_index_max.max(record.index);
            self.given.next = record.index.next();
        }
        Ok(())
    }

    fn truncate_suffix(&mut self, from: LogIndex) -> Result<(), StorageError> {
        self.check_usable()?;
        let purged = self.given.purged.0;
        assert!(
            from > purged,
            "truncate from {from}: entries up to {purged} are in a snapshot, hence committed"
        );
        if from < self.given.next {
            frame::put_truncate(&mut self.buffer, from);
            self.given.next = from;
            self.given_index_min = self.given_index_min.min(from);
        }
        Ok(())
    }

    fn purge_prefix(&mut self, through: LogIndex, term: Term) -> Result<(), StorageError> {
        self.check_usable()?;
        if through > self.given.purged.0 {
            frame::put_purge(&mut self.buffer, through, term);
            self.given.purged = (through, term);
            self.given.next = self.given.next.max(through.next());
        }
        Ok(())
    }

    fn save_vote(&mut self, vote: Vote) -> Result<(), StorageError> {
        self.check_usable()?;
        if vote != self.given.vote {
            frame::put_vote(&mut self.buffer, vote);
            self.given.vote = vote;
        }
        Ok(())
    }

    fn rewrite(&mut self, records: &[Record]) -> Result<(), StorageError> {
        self.check_usable()?;
        let (first, next) = (self.given.purged.0.next(), self.given.next);
        assert_eq!(
            records.len() as u64,
            next.0 - first.0,
            "rewrite the log: expected exactly the records from {first} to before {next}"
        );
        // Otherwise the batch of an empty log would be empty.
        frame::put_vote(&mut self.buffer, self.given.vote);
        self.truncate_suffix(first)?;
        self.append(records)?;
        self.is_rewritten = true;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StorageError> {
        self.check_usable()?;
        if self.buffer.len() == FRAME_HEADER {
            assert_eq!(
                self.given, self.durable,
                "the buffer is empty, but not everything is durable"
            );
            return Ok(());
        }
        let result = self.commit();
        self.is_poisoned = result.is_err();
        result
    }
}
