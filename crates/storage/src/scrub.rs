//! Searches for rot in the files of a running server, before a restart or a follower needs them.
//!
//! Owns: checking the files as a start would, piece by piece, while the server writes them.
//! Deliberately absent: when and how fast to read, and repairs.
//!
//! Closed segments never change. In the newest one the mirror slots are read first, since they are
//! at its start. The data was written before its slot, so every batch that the slots name must be
//! there. Later batches are checked in the next pass. If the slots are unchanged after the read,
//! nothing was written meanwhile, and the end of the log is judged as at the next start.

use std::collections::VecDeque;
use std::io;

use crate::StorageError;
use crate::disk::{Disk, DiskFile};
use crate::log::segment::{self, Replay};
use crate::snapshot_file;
use crate::snapshot_store::{self, SnapshotMeta};

/// What was found damaged.
#[derive(Debug, thiserror::Error)]
pub enum Damage {
    /// The log. Rewrite it while memory still has all of it.
    #[error("the log is damaged")]
    Log(#[source] StorageError),
    /// A snapshot.
    #[error("the snapshot at entry {} is damaged", meta.index)]
    Snapshot {
        /// Which snapshot.
        meta: SnapshotMeta,
        /// If it is the newest, a new snapshot must be saved. An older one is no longer needed.
        is_newest: bool,
        /// What is wrong with it.
        #[source]
        source: StorageError,
    },
}

/// The newest snapshot in a directory.
///
/// # Errors
/// [`StorageError`]: it cannot be read.
pub fn newest_snapshot(snapshots: &impl Disk) -> Result<Option<SnapshotMeta>, StorageError> {
    Ok(snapshot_store::list_metas(snapshots)?.pop())
}

/// One pass over all files.
#[derive(Debug)]
pub struct Scrub<D: Disk> {
    log: D,
    snapshots: D,
    left: VecDeque<Item>,
    reading: Option<Reading<D::File>>,
    /// The log as read so far.
    replay: Option<Replay>,
}

#[derive(Clone, Copy, Debug)]
enum Item {
    Segment(u64),
    Snapshot { meta: SnapshotMeta, is_newest: bool },
}

#[derive(Debug)]
struct Reading<F> {
    item: Item,
    file: F,
    offset: u64,
    /// A segment is checked as a whole, a snapshot piece by piece.
    bytes: Vec<u8>,
    checksum: snapshot_file::Checksum,
}

impl<D: Disk> Scrub<D> {
    /// Starts a pass over the files that are now in these directories.
    ///
    /// # Errors
    /// [`StorageError`]: a directory cannot be read.
    pub fn begin(log: D, snapshots: D) -> Result<Self, StorageError> {
        let names = log
            .list()
            .map_err(|e| StorageError::io("list", "log directory", e))?;
        let mut segments: Vec<u64> = names
            .iter()
            .filter_map(|name| segment::parse_name(name))
            .collect();
        segments.sort_unstable();
        let metas = snapshot_store::list_metas(&snapshots)?;
        let newest = metas.last().copied();
        let snapshot = |meta| Item::Snapshot {
            meta,
            is_newest: Some(meta) == newest,
        };
        Ok(Self {
            log,
            snapshots,
            left: segments
                .into_iter()
                .map(Item::Segment)
                .chain(metas.into_iter().map(snapshot))
                .collect(),
            reading: None,
            replay: None,
        })
    }

    /// Reads up to `bytes_max` more bytes. Returns how many, or `None` at the end of the pass.
    ///
    /// # Errors
    /// [`Damage`]: what was found. The pass skips the rest of a damaged log, and goes on with the
    /// snapshots.
    pub fn read_on(&mut self, bytes_max: usize) -> Result<Option<usize>, Damage> {
        if self.reading.is_none() {
            let Some(item) = self.left.pop_front() else {
                return Ok(None);
            };
            self.reading = match self.open(item) {
                Ok(file) => Some(Reading {
                    item,
                    file,
                    offset: 0,
                    bytes: Vec::new(),
                    checksum: snapshot_file::Checksum::default(),
                }),
                // The file was removed since the pass started. Segments are removed from the front,
                // so start the log again with the next one.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    self.replay = None;
                    return Ok(Some(0));
                }
                Err(error) => {
                    return Err(self.damage(item, StorageError::io("open", &item.name(), error)));
                }
            };
        }
        let reading = self.reading.as_mut().expect("it was just opened");
        let (item, at) = (reading.item, reading.offset);
        // An unreadable sector is lost, just like a wrong one.
        let piece = match reading.file.read_at(at, bytes_max) {
            Ok(piece) => piece,
            Err(error) => {
                return Err(self.damage(item, StorageError::io("read", &item.name(), error)));
            }
        };
        let read = piece.len();
        reading.offset += read as u64;
        match item {
            Item::Segment(_) => reading.bytes.extend(piece),
            Item::Snapshot { .. } => reading.checksum.update(&piece),
        }
        if read == bytes_max {
            return Ok(Some(read));
        }
        let Reading {
            mut file,
            bytes,
            checksum,
            ..
        } = self.reading.take().expect("it is being read");
        let checked = match item {
            Item::Segment(number) => {
                let is_newest = !matches!(self.left.front(), Some(Item::Segment(_)));
                let again = is_newest.then_some(|head| file.read_at(0, head));
                segment::check_in_use(number, &bytes, &mut self.replay, again)
            }
            Item::Snapshot { meta, .. } => checksum.check(meta),
        };
        match checked {
            Ok(()) => Ok(Some(read)),
            Err(error) => Err(self.damage(item, error)),
        }
    }

    fn open(&self, item: Item) -> io::Result<D::File> {
        let disk = match item {
            Item::Segment(_) => &self.log,
            Item::Snapshot { .. } => &self.snapshots,
        };
        let mut file = disk.open(&item.name())?;
        // If the system cannot drop its cache, the cached copy is checked.
        file.forget_cached().ok();
        Ok(file)
    }

    fn damage(&mut self, item: Item, source: StorageError) -> Damage {
        self.reading = None;
        match item {
            Item::Segment(_) => {
                self.left.retain(|item| !matches!(item, Item::Segment(_)));
                Damage::Log(source)
            }
            Item::Snapshot { meta, is_newest } => Damage::Snapshot {
                meta,
                is_newest,
                source,
            },
        }
    }
}

impl Item {
    fn name(self) -> String {
        match self {
            Self::Segment(number) => segment::file_name(number),
            Self::Snapshot { meta, .. } => snapshot_store::file_name(meta),
        }
    }
}

#[cfg(test)]
mod tests;
