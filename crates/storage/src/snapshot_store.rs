//! The stored snapshots, and the one being received.
//!
//! Owns: the newest two files, transfer in chunks. Deliberately absent: the file format
//! (`snapshot_file.rs`), the meaning of a snapshot, and when to take one.
//!
//! A snapshot is written under a temporary name, synced and renamed, and the directory is synced.
//! So a file with its final name was complete once, and a wrong checksum means that it is rotten,
//! not torn. Peers transfer the file as it is, checksum included.

use std::io::{Read, Write};

use quorate_types::{LogIndex, Term};

use crate::StorageError;
use crate::disk::{Disk, DiskFile};
use crate::snapshot_file::{Bad, FORMAT, HEADER, pack, unpack};

/// Two, so that a transfer of the older one can finish, and one is left if the newest rots.
const KEPT: usize = 2;
/// Default limit on a snapshot's uncompressed size.
const PLAIN_BYTES_MAX: u64 = 8 << 30;

/// Identifies a snapshot by the last entry that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotMeta {
    /// The index of the last entry it covers.
    pub index: LogIndex,
    /// That entry's term.
    pub term: Term,
}

/// The snapshots of one replica on a [`Disk`].
///
/// # Invariants
/// - At most one snapshot is being received. Its file is named `incoming-*` until it was checked.
pub struct SnapshotStore<D: Disk> {
    disk: D,
    plain_bytes_max: u64,
    incoming: Option<Incoming<D::File>>,
    is_poisoned: bool,
}

struct Incoming<F> {
    meta: SnapshotMeta,
    file: F,
    received: u64,
}

impl<D: Disk> SnapshotStore<D> {
    /// Opens the snapshots in a directory, makes them durable, and removes unfinished saves and
    /// transfers.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn open(disk: D) -> Result<Self, StorageError> {
        for name in list(&disk)? {
            if (name.starts_with("snap-") && name.ends_with(".tmp"))
                || name.starts_with("incoming-")
            {
                remove(&disk, &name)?;
            }
        }
        // If an earlier process died right after a rename, the name may be only in the cache. The
        // log before this snapshot may be purged now, so the name must survive a power cut.
        disk.sync_dir()
            .map_err(|e| StorageError::sync("snapshot directory", e))?;
        Ok(Self {
            disk,
            plain_bytes_max: PLAIN_BYTES_MAX,
            incoming: None,
            is_poisoned: false,
        })
    }

    /// Limits the uncompressed size of a snapshot.
    #[must_use]
    pub fn with_limit(mut self, plain_bytes_max: u64) -> Self {
        self.plain_bytes_max = plain_bytes_max;
        self
    }

    /// Stores a snapshot durably, then removes all but the newest two.
    ///
    /// # Errors
    /// [`StorageError::Full`] and [`StorageError::SnapshotTooLarge`]: the older snapshots are
    /// unchanged; go on with them and try again later. Any other: stop the process.
    pub fn save(&mut self, meta: SnapshotMeta, bytes: &[u8]) -> Result<(), StorageError> {
        self.save_written(meta, |to| to.write_all(bytes))?;
        Ok(())
    }

    /// Like [`save`](Self::save), for a snapshot that `write` writes piece by piece, so that it is
    /// never in memory as a whole. Returns its uncompressed size.
    ///
    /// # Errors
    /// Those of [`save`](Self::save).
    pub fn save_written(
        &mut self,
        meta: SnapshotMeta,
        write: impl FnOnce(&mut dyn Write) -> std::io::Result<()>,
    ) -> Result<u64, StorageError> {
        self.check_usable()?;
        let result = self.save_aside(meta, write);
        self.settle(result)
    }

    fn save_aside(
        &self,
        meta: SnapshotMeta,
        write: impl FnOnce(&mut dyn Write) -> std::io::Result<()>,
    ) -> Result<u64, StorageError> {
        let (name, bytes_max) = (file_name(meta), self.plain_bytes_max);
        let aside = format!("{name}.tmp");
        let mut file = self
            .disk
            .create(&aside)
            .map_err(|e| StorageError::io("create", &aside, e))?;
        let error = match pack(meta, &mut file, bytes_max, write) {
            Ok(bytes) if bytes > bytes_max => StorageError::SnapshotTooLarge { bytes, bytes_max },
            Ok(bytes) => return self.publish(&mut file, &aside, &name).map(|()| bytes),
            Err(error) => StorageError::io("write", &aside, error),
        };
        // Frees the space. If that fails too, the next start does it.
        self.disk.remove(&aside).ok();
        Err(error)
    }

    fn publish(&self, file: &mut D::File, aside: &str, name: &str) -> Result<(), StorageError> {
        file.sync().map_err(|e| StorageError::sync(aside, e))?;
        self.disk
            .rename(aside, name)
            .map_err(|e| StorageError::io("rename", aside, e))?;
        self.disk
            .sync_dir()
            .map_err(|e| StorageError::sync("snapshot directory", e))?;
        let kept = self.metas()?;
        for meta in kept.iter().rev().skip(KEPT) {
            remove(&self.disk, &file_name(*meta))?;
        }
        Ok(())
    }

    /// All stored snapshots, oldest first.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    pub fn metas(&self) -> Result<Vec<SnapshotMeta>, StorageError> {
        list_metas(&self.disk)
    }

    /// Loads and checks the newest snapshot.
    ///
    /// # Errors
    /// [`StorageError::Rotten`] if it is damaged: [`load_covering`](Self::load_covering) may find
    /// an older one.
    pub fn load_newest(&self) -> Result<Option<(SnapshotMeta, Vec<u8>)>, StorageError> {
        match self.metas()?.last() {
            Some(meta) => Ok(Some((*meta, self.load(*meta)?))),
            None => Ok(None),
        }
    }

    /// Loads the newest undamaged snapshot that covers all entries up to `purged`, where the log
    /// starts. `None` if there is none and the log is complete.
    ///
    /// # Errors
    /// [`StorageError::Rotten`] if such a snapshot is needed but damaged or missing: the member
    /// must be replaced.
    pub fn load_covering(
        &self,
        purged: LogIndex,
    ) -> Result<Option<(SnapshotMeta, Vec<u8>)>, StorageError> {
        self.decode_covering(purged, read_all)
    }

    /// Like [`load_covering`](Self::load_covering), but streams the snapshot to `decode`.
    ///
    /// # Errors
    /// Those of [`load_covering`](Self::load_covering).
    pub fn decode_covering<T>(
        &self,
        purged: LogIndex,
        decode: impl Fn(&mut dyn Read) -> T,
    ) -> Result<Option<(SnapshotMeta, T)>, StorageError> {
        let mut first_error = None;
        for meta in self
            .metas()?
            .into_iter()
            .rev()
            .take_while(|meta| meta.index >= purged)
        {
            match self.decode(meta, &decode) {
                Ok(decoded) => return Ok(Some((meta, decoded))),
                Err(error @ StorageError::Rotten { .. }) => {
                    first_error = first_error.or(Some(error));
                }
                Err(error) => return Err(error),
            }
        }
        if purged == LogIndex::ZERO {
            return Ok(None);
        }
        let missing = || {
            let what = format!(
                "the log starts after entry {purged}, and no snapshot covers the entries before"
            );
            StorageError::rotten("snapshot directory", 0, what)
        };
        Err(first_error.unwrap_or_else(missing))
    }

    /// Removes a damaged snapshot after a newer one replaced it. Does nothing if it is already
    /// gone.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    pub fn forget(&mut self, meta: SnapshotMeta) -> Result<(), StorageError> {
        let metas = self.metas()?;
        if !metas.contains(&meta) || metas.last() == Some(&meta) {
            return Ok(());
        }
        remove(&self.disk, &file_name(meta))
    }

    /// Loads and checks one snapshot.
    ///
    /// # Errors
    /// [`StorageError::SnapshotUnknown`] if there is none; [`StorageError::Rotten`] if it is
    /// damaged.
    pub fn load(&self, meta: SnapshotMeta) -> Result<Vec<u8>, StorageError> {
        self.decode(meta, read_all)
    }

    /// Like [`load`](Self::load), but streams the snapshot to `decode`.
    ///
    /// # Errors
    /// Those of [`load`](Self::load).
    pub fn decode<T>(
        &self,
        meta: SnapshotMeta,
        decode: impl FnOnce(&mut dyn Read) -> T,
    ) -> Result<T, StorageError> {
        let (name, mut file) = (file_name(meta), self.open_file(meta)?);
        // Past the cache, for the reasons of `disk::read_durable`.
        file.sync().map_err(|e| StorageError::sync(&name, e))?;
        let read_at = |offset, len| file.read_device_at(offset, len);
        unpack(meta, read_at, self.plain_bytes_max, decode).map_err(|bad| self.error_of(bad, &name))
    }

    fn error_of(&self, bad: Bad, name: &str) -> StorageError {
        match bad {
            Bad::Format(found) => StorageError::NewerFormat {
                file: name.to_owned(),
                found,
                supported: FORMAT,
            },
            Bad::TooLarge(bytes) => StorageError::SnapshotTooLarge {
                bytes,
                bytes_max: self.plain_bytes_max,
            },
            Bad::Damaged(offset, what) => StorageError::rotten(name, offset, what),
            Bad::Unreadable(error) => StorageError::io("read", name, error),
        }
    }

    /// Reads part of a snapshot's *file*, as peers transfer it. Also returns the file's size.
    ///
    /// # Errors
    /// [`StorageError::SnapshotUnknown`]: newer snapshots replaced it; send the newest from the
    /// start.
    pub fn read_chunk(
        &self,
        meta: SnapshotMeta,
        offset: u64,
        bytes_max: usize,
    ) -> Result<(Vec<u8>, u64), StorageError> {
        let mut file = self.open_file(meta)?;
        let size = file.size();
        size.and_then(|size| Ok((file.read_at(offset, bytes_max)?, size)))
            .map_err(|e| StorageError::io("read", &file_name(meta), e))
    }

    fn open_file(&self, meta: SnapshotMeta) -> Result<D::File, StorageError> {
        let name = file_name(meta);
        self.disk.open(&name).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => unknown(meta),
            _ => StorageError::io("open", &name, error),
        })
    }

    /// Starts to receive a snapshot, and discards any unfinished transfer.
    ///
    /// # Errors
    /// [`StorageError::Full`]: refuse the transfer. Any other: stop the process.
    pub fn begin_incoming(&mut self, meta: SnapshotMeta) -> Result<(), StorageError> {
        self.check_usable()?;
        self.discard_incoming()?;
        let name = incoming_name(meta);
        let file = self
            .disk
            .create(&name)
            .map_err(|e| StorageError::io("create", &name, e))?;
        self.incoming = Some(Incoming {
            meta,
            file,
            received: 0,
        });
        Ok(())
    }

    /// Writes the next chunk, and returns the offset of the one after it. A chunk at offset zero
    /// restarts the transfer.
    ///
    /// # Errors
    /// [`StorageError::SnapshotUnknown`]: the transfer was not started.
    /// [`StorageError::IncomingOutOfOrder`]: ask for the right chunk. [`StorageError::Full`],
    /// [`StorageError::SnapshotTooLarge`]: the transfer was discarded. Any other: stop.
    pub fn write_incoming(
        &mut self,
        meta: SnapshotMeta,
        offset: u64,
        bytes: &[u8],
    ) -> Result<u64, StorageError> {
        self.check_usable()?;
        if offset == 0
            && self
                .incoming
                .as_ref()
                .is_some_and(|incoming| incoming.meta == meta && incoming.received > 0)
        {
            self.begin_incoming(meta)?;
        }
        let incoming = self
            .incoming
            .as_mut()
            .filter(|incoming| incoming.meta == meta)
            .ok_or_else(|| unknown(meta))?;
        if offset != incoming.received {
            return Err(StorageError::IncomingOutOfOrder {
                expected: incoming.received,
                found: offset,
            });
        }
        let end = offset + bytes.len() as u64;
        // zstd enlarges incompressible data by a few per mille at most. Anything larger is not a
        // snapshot of ours.
        let bytes_max = self
            .plain_bytes_max
            .saturating_add(self.plain_bytes_max / 64 + (HEADER as u64) + 1024);
        let result = if end > bytes_max {
            Err(StorageError::SnapshotTooLarge {
                bytes: end,
                bytes_max,
            })
        } else {
            let piece_of = |at: u64| at / crate::snapshot_file::PIECE_BYTES as u64;
            incoming
                .file
                .write_at(offset, bytes)
                .and_then(|()| {
                    if piece_of(offset) < piece_of(end) {
                        incoming.file.sync()
                    } else {
                        Ok(())
                    }
                })
                .map_err(|e| StorageError::io("write", &incoming_name(meta), e))
        };
        if let Err(error) = result {
            self.discard_incoming()?;
            return Err(error);
        }
        incoming.received = end;
        Ok(end)
    }

    /// Checks the received snapshot, stores it durably, and returns it uncompressed.
    ///
    /// # Errors
    /// [`StorageError::SnapshotUnknown`]: not started. [`StorageError::IncomingRotten`],
    /// [`StorageError::SnapshotTooLarge`], [`StorageError::NewerFormat`]: it was discarded; start
    /// again, or use another sender. Any other: stop the process.
    pub fn finish_incoming(&mut self, meta: SnapshotMeta) -> Result<Vec<u8>, StorageError> {
        self.finish_incoming_with(meta, read_all)
    }

    /// Like [`finish_incoming`](Self::finish_incoming), but streams the snapshot to `decode`.
    ///
    /// # Errors
    /// Those of [`finish_incoming`](Self::finish_incoming).
    pub fn finish_incoming_with<T>(
        &mut self,
        meta: SnapshotMeta,
        decode: impl FnOnce(&mut dyn Read) -> T,
    ) -> Result<T, StorageError> {
        self.check_usable()?;
        let Some(mut incoming) = self.incoming.take_if(|incoming| incoming.meta == meta) else {
            return Err(unknown(meta));
        };
        let aside = incoming_name(meta);
        // Read it back, to check what was written.
        let read_at = |offset, len| incoming.file.read_at(offset, len);
        let result = unpack(meta, read_at, self.plain_bytes_max, decode).map_err(|bad| match bad {
            Bad::Damaged(_, what) => StorageError::IncomingRotten {
                what: what.to_owned(),
            },
            bad => self.error_of(bad, &aside),
        });
        if result.is_err() {
            remove(&self.disk, &aside)?;
            return result;
        }
        let published = self.publish(&mut incoming.file, &aside, &file_name(meta));
        self.settle(published)?;
        result
    }

    /// Discards the snapshot that is being received, if any.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    pub fn discard_incoming(&mut self) -> Result<(), StorageError> {
        let Some(incoming) = self.incoming.take() else {
            return Ok(());
        };
        remove(&self.disk, &incoming_name(incoming.meta))
    }

    fn check_usable(&self) -> Result<(), StorageError> {
        if self.is_poisoned {
            Err(StorageError::Poisoned)
        } else {
            Ok(())
        }
    }

    /// A lack of room leaves the older snapshots unchanged. After any other failure their state is
    /// unknown.
    fn settle<T>(&mut self, result: Result<T, StorageError>) -> Result<T, StorageError> {
        use StorageError::{Full, SnapshotTooLarge};
        self.is_poisoned = !matches!(result, Ok(_) | Err(Full { .. } | SnapshotTooLarge { .. }));
        result
    }
}

fn read_all(from: &mut dyn Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    // `unpack` reports a snapshot that cannot be read to its end.
    from.read_to_end(&mut bytes).ok();
    bytes
}

fn unknown(SnapshotMeta { index, term }: SnapshotMeta) -> StorageError {
    StorageError::SnapshotUnknown { index, term }
}

fn remove(disk: &impl Disk, name: &str) -> Result<(), StorageError> {
    disk.remove(name)
        .map_err(|e| StorageError::io("remove", name, e))
}

/// The stored snapshots, oldest first.
pub(crate) fn list_metas(disk: &impl Disk) -> Result<Vec<SnapshotMeta>, StorageError> {
    let mut metas = Vec::from_iter(list(disk)?.iter().filter_map(|name| parse_name(name)));
    metas.sort_unstable();
    Ok(metas)
}

fn list<D: Disk>(disk: &D) -> Result<Vec<String>, StorageError> {
    disk.list()
        .map_err(|e| StorageError::io("list", "snapshot directory", e))
}

pub(crate) fn file_name(meta: SnapshotMeta) -> String {
    format!("snap-{:016x}-{:016x}.zst", meta.index.0, meta.term.0)
}

fn incoming_name(meta: SnapshotMeta) -> String {
    format!("incoming-{:016x}-{:016x}.tmp", meta.index.0, meta.term.0)
}

pub(crate) fn parse_name(name: &str) -> Option<SnapshotMeta> {
    let (index, term) = name
        .strip_prefix("snap-")?
        .strip_suffix(".zst")?
        .split_once('-')?;
    let index = LogIndex(u64::from_str_radix(index, 16).ok()?);
    let meta = SnapshotMeta {
        index,
        term: Term(u64::from_str_radix(term, 16).ok()?),
    };
    (file_name(meta) == name).then_some(meta)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::OsDisk;
    use crate::sim_disk::SimDisk;

    fn meta(index: u64) -> SnapshotMeta {
        SnapshotMeta {
            index: LogIndex(index),
            term: Term(2),
        }
    }

    fn image(index: u64, size: usize) -> Vec<u8> {
        let mut random = fastrand::Rng::with_seed(index);
        (0..size).map(|_| random.u8(..20)).collect()
    }

    fn transfer<D: Disk, E: Disk>(
        from: &SnapshotStore<D>,
        to: &mut SnapshotStore<E>,
        meta: SnapshotMeta,
        alter: impl Fn(u64, &mut Vec<u8>),
    ) -> Result<Vec<u8>, StorageError> {
        to.begin_incoming(meta)?;
        let mut offset = 0;
        loop {
            let (mut bytes, total) = from.read_chunk(meta, offset, 700)?;
            alter(offset, &mut bytes);
            offset = to.write_incoming(meta, offset, &bytes)?;
            if offset >= total {
                return to.finish_incoming(meta);
            }
        }
    }

    fn check_store<D: Disk>(make: impl Fn() -> D) {
        let disk = make();
        let mut store = SnapshotStore::open(disk.clone()).unwrap();
        assert!(store.load_newest().unwrap().is_none());
        for index in [10, 20, 30] {
            store.save(meta(index), &image(index, 5_000)).unwrap();
        }
        let store = SnapshotStore::open(disk).unwrap();
        assert_eq!(store.metas().unwrap(), [meta(20), meta(30)]);
        assert_eq!(
            store.load_newest().unwrap(),
            Some((meta(30), image(30, 5_000)))
        );
        assert_eq!(store.load(meta(20)).unwrap(), image(20, 5_000));
        assert!(matches!(
            store.load(meta(10)),
            Err(StorageError::SnapshotUnknown { .. })
        ));

        let disk = make();
        let mut other = SnapshotStore::open(disk.clone()).unwrap();
        assert_eq!(
            transfer(&store, &mut other, meta(30), |_, _| {}).unwrap(),
            image(30, 5_000)
        );
        let other = SnapshotStore::open(disk).unwrap();
        assert_eq!(
            other.load_newest().unwrap(),
            Some((meta(30), image(30, 5_000)))
        );
    }

    #[test]
    fn snapshots_are_kept_and_transferred_on_simulated_and_real_disks() {
        check_store(|| SimDisk::new(1));
        let dir = tempfile::tempdir().unwrap();
        let count = std::cell::Cell::new(0);
        check_store(|| {
            count.set(count.get() + 1);
            OsDisk::open(&dir.path().join(count.get().to_string())).unwrap()
        });
    }

    #[test]
    fn any_single_byte_corrupted_is_refused_or_an_older_snapshot_is_used() {
        let disk = SimDisk::new(1);
        let mut store = SnapshotStore::open(disk.clone()).unwrap();
        store.save(meta(10), &image(10, 300)).unwrap();
        store.save(meta(20), &image(20, 300)).unwrap();
        let (name, size) = disk.files().pop().unwrap();
        for byte in 0..size {
            let copy = disk.fork();
            copy.rot(&name, byte, 0x10);
            let store = SnapshotStore::open(copy).unwrap();
            let error = store.load_newest().unwrap_err();
            assert!(
                matches!(&error, StorageError::Rotten { file, .. } if *file == name),
                "byte {byte}: {error}"
            );
            assert!(
                matches!(
                    store.load_covering(LogIndex(11)),
                    Err(StorageError::Rotten { .. })
                ),
                "byte {byte}"
            );
            let (older, bytes) = store.load_covering(LogIndex(10)).unwrap().unwrap();
            assert_eq!((older, bytes), (meta(10), image(10, 300)));
        }
    }

    #[test]
    fn a_missing_snapshot_that_the_log_needs_is_an_error() {
        let mut store = SnapshotStore::open(SimDisk::new(1)).unwrap();
        assert!(store.load_covering(LogIndex::ZERO).unwrap().is_none());
        assert!(matches!(
            store.load_covering(LogIndex(5)),
            Err(StorageError::Rotten { .. })
        ));
        store.save(meta(4), b"old").unwrap();
        assert!(matches!(
            store.load_covering(LogIndex(5)),
            Err(StorageError::Rotten { .. })
        ));
    }

    #[test]
    fn a_crash_during_a_save_leaves_the_snapshots_before_it() {
        let mut saved = 0;
        for seed in 0..500 {
            let mut random = fastrand::Rng::with_seed(seed);
            let disk = SimDisk::new(seed);
            let mut store = SnapshotStore::open(disk.clone()).unwrap();
            store.save(meta(10), &image(10, 3_000)).unwrap();
            store.save(meta(20), &image(20, 3_000)).unwrap();
            disk.cut_power_after(random.u64(..8));
            let result = store.save(meta(30), &image(30, 3_000));
            disk.crash(&mut random);
            let store = SnapshotStore::open(disk.clone()).unwrap();
            let (newest, bytes) = store.load_newest().unwrap().unwrap();
            assert_eq!(bytes, image(newest.index.0, 3_000), "seed {seed}");
            assert!(
                newest == meta(30) || result.is_err() && newest == meta(20),
                "seed {seed}: {newest:?}"
            );
            saved += u32::from(newest == meta(30));
            assert!(
                disk.files().iter().all(|(name, _)| name.ends_with(".zst")),
                "seed {seed}"
            );
        }
        assert!((100..450).contains(&saved), "{saved}");
    }

    #[test]
    fn a_transfer_may_begin_anew_and_what_is_damaged_or_out_of_order_is_refused() {
        let mut from = SnapshotStore::open(SimDisk::new(1)).unwrap();
        from.save(meta(10), &image(10, 5_000)).unwrap();
        let disk = SimDisk::new(2);
        let mut to = SnapshotStore::open(disk.clone()).unwrap();
        let damaged = transfer(&from, &mut to, meta(10), |offset, bytes| {
            if offset == 700 {
                bytes[3] ^= 1;
            }
        });
        assert!(
            matches!(damaged, Err(StorageError::IncomingRotten { .. })),
            "{damaged:?}"
        );
        assert!(disk.files().is_empty(), "it was discarded");
        assert!(matches!(
            to.finish_incoming(meta(10)),
            Err(StorageError::SnapshotUnknown { .. })
        ));

        to.begin_incoming(meta(10)).unwrap();
        let (chunk, _) = from.read_chunk(meta(10), 0, 700).unwrap();
        assert_eq!(to.write_incoming(meta(10), 0, &chunk).unwrap(), 700);
        let error = to.write_incoming(meta(10), 900, &chunk).unwrap_err();
        assert!(matches!(
            error,
            StorageError::IncomingOutOfOrder {
                expected: 700,
                found: 900
            }
        ));
        assert!(matches!(
            to.write_incoming(meta(11), 700, &chunk),
            Err(StorageError::SnapshotUnknown { .. })
        ));
        assert_eq!(to.write_incoming(meta(10), 0, &chunk).unwrap(), 700, "anew");
        assert!(
            matches!(
                to.finish_incoming(meta(10)),
                Err(StorageError::IncomingRotten { .. })
            ),
            "cut short"
        );

        to.begin_incoming(meta(9)).unwrap();
        let whole = from.read_chunk(meta(10), 0, 1 << 20).unwrap().0;
        to.write_incoming(meta(9), 0, &whole).unwrap();
        assert!(
            matches!(
                to.finish_incoming(meta(9)),
                Err(StorageError::IncomingRotten { .. })
            ),
            "another index"
        );
        assert_eq!(
            transfer(&from, &mut to, meta(10), |_, _| {}).unwrap(),
            image(10, 5_000)
        );
    }

    fn encode_header(meta: SnapshotMeta, plain_bytes: u64, packed: &[u8]) -> Vec<u8> {
        let fields = crate::snapshot_file::encode_fields(meta, plain_bytes, packed.len() as u64);
        let hash = blake3::hash(&[&fields, packed].concat());
        [&fields[..], hash.as_bytes()].concat()
    }

    #[test]
    fn a_file_of_several_pieces_keeps_its_format_and_shows_damage_in_the_last() {
        let folder = tempfile::tempdir().unwrap();
        let mut store = SnapshotStore::open(OsDisk::open(folder.path()).unwrap()).unwrap();
        let mut noise = vec![0; 9_000_000];
        blake3::Hasher::new().finalize_xof().fill(&mut noise);
        let write = |to: &mut dyn Write| noise.chunks(5_000).try_for_each(|it| to.write_all(it));
        assert_eq!(store.save_written(meta(1), write).unwrap(), 9_000_000);
        assert!(store.load(meta(1)).unwrap() == noise);
        let path = folder.path().join(file_name(meta(1)));
        let mut file = std::fs::read(&path).unwrap();
        assert_eq!(
            file[..HEADER],
            encode_header(meta(1), 9_000_000, &file[HEADER..])
        );
        file[8_900_000] ^= 1;
        std::fs::write(&path, file).unwrap();
        let decoded = store.decode(meta(1), |_| panic!("damage must not reach the decoder"));
        assert!(matches!(decoded, Err::<(), _>(StorageError::Rotten { .. })));
    }

    #[test]
    fn a_bomb_does_not_unpack() {
        // Declares 100 bytes, but decompresses to ten million.
        let packed = zstd::bulk::compress(&vec![0; 10_000_000], 1).unwrap();
        let mut bomb = encode_header(meta(1), 100, &packed);
        bomb.extend(&packed);
        let mut store = SnapshotStore::open(SimDisk::new(1))
            .unwrap()
            .with_limit(1_000);
        store.begin_incoming(meta(1)).unwrap();
        store.write_incoming(meta(1), 0, &bomb).unwrap();
        assert!(matches!(
            store.finish_incoming(meta(1)),
            Err(StorageError::IncomingRotten { .. })
        ));

        let mut honest = encode_header(meta(1), 10_000_000, &packed);
        honest.extend(&packed);
        store.begin_incoming(meta(1)).unwrap();
        store.write_incoming(meta(1), 0, &honest).unwrap();
        let error = store.finish_incoming(meta(1)).unwrap_err();
        assert!(
            matches!(
                error,
                StorageError::SnapshotTooLarge {
                    bytes: 10_000_000,
                    bytes_max: 1_000
                }
            ),
            "{error}"
        );
        assert!(matches!(
            store.save(meta(1), &[0; 1_001]),
            Err(StorageError::SnapshotTooLarge { .. })
        ));
        store.begin_incoming(meta(1)).unwrap();
        assert!(matches!(
            store.write_incoming(meta(1), 0, &[0; 9_000]),
            Err(StorageError::SnapshotTooLarge { .. })
        ));
    }

    #[test]
    fn a_full_disk_keeps_the_older_snapshots_and_a_failed_sync_stops() {
        let disk = SimDisk::new(1);
        let mut store = SnapshotStore::open(disk.clone()).unwrap();
        store.save(meta(10), &image(10, 3_000)).unwrap();
        disk.set_capacity(Some(3_000));
        assert!(matches!(
            store.save(meta(20), &image(20, 3_000)),
            Err(StorageError::Full { .. })
        ));
        assert_eq!(disk.files().len(), 1, "the room is given back");
        disk.set_capacity(None);
        store.save(meta(20), &image(20, 3_000)).unwrap();
        disk.fail_syncs(1);
        assert!(matches!(
            store.save(meta(30), b"x"),
            Err(StorageError::SyncFailed { .. })
        ));
        assert!(matches!(
            store.save(meta(30), b"x"),
            Err(StorageError::Poisoned)
        ));
    }
}
