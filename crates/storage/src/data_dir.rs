//! One member's data directory: its identity, its lock, and the disk ids of the member's peers.
//!
//! Owns: the files `identity`, `peers`, `key`, `plaintext` and `lock`, and the subdirectories of log
//! and snapshots.
//! Deliberately absent: their contents; whether a cluster may be bootstrapped.
//!
//! A new directory gets its log first and its identity last. So if there is an identity but no log,
//! the member has forgotten its votes, and must not start with an empty log.
//!
//! ```text
//! identity   magic [8] | format u32 | cluster u64 | member u64 | disk u64
//!            | (format 2: epoch u64) | crc32c u32
//! peers      magic [8] | format u32 | count u32 | (member u64, disk u64)* | crc32c u32
//! key        magic [8] | format u32 | seed [32] | crc32c u32
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use quorate_types::{ClusterEpoch, ClusterId, ConfigEpoch, LogIndex, ReplicaId};
use rustix::fs::FlockOperation;

use crate::StorageError;
use crate::bytes::Reader;
use crate::disk::{Disk, DiskFile, OsDisk, has_left, is_gone, read_durable};
use crate::log::{FileLog, LogOptions};
use crate::log_store::Recovered;
use crate::marks;
use crate::snapshot_store::SnapshotStore;
use crate::volume::belongs_to_volume;

const FORMAT: u32 = 1;
/// Identities of restored clusters have this format, so that releases without epochs refuse them.
const IDENTITY_FORMAT: u32 = 2;
const IDENTITY: &str = "identity";
const PEERS: &str = "peers";
const LOCK: &str = "lock";
const KEY: &str = "key";
/// An empty file.
const PLAINTEXT: &str = "plaintext";
const IDENTITY_MAGIC: &[u8; 8] = b"quor-id\n";
const PEERS_MAGIC: &[u8; 8] = b"quorpeer";
const KEY_MAGIC: &[u8; 8] = b"quor-key";

/// The owner of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The member.
    pub member: ReplicaId,
    /// A random number drawn when the directory is created. If a member returns with another one,
    /// it has lost its disk.
    pub disk: u64,
    /// How often the cluster was restored. Not compared when an existing directory is opened.
    pub epoch: ClusterEpoch,
}

/// An open, locked data directory. Dropping it, or the end of the process, releases the lock.
#[derive(Debug)]
pub struct DataDir {
    disk: OsDisk,
    identity: Identity,
    is_new: bool,
    peers: BTreeMap<ReplicaId, u64>,
    lock: File,
}

impl Drop for DataDir {
    fn drop(&mut self) {
        // A child between fork and exec shares this file, so closing would not unlock it.
        let _ = self.lock.unlock();
    }
}

impl DataDir {
    /// Opens a directory that belongs to this cluster and member, or creates it with that identity.
    /// An existing directory keeps its disk id.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn open_or_create(path: &Path, identity: Identity) -> Result<Self, StorageError> {
        let (disk, lock) = lock_dir(path, true)?;
        marks::check(path, &disk)?;
        let Some(found) = read_identity(&disk)? else {
            return Self::create(disk, lock, identity);
        };
        if found.cluster != identity.cluster {
            let (found, expected) = (found.cluster, identity.cluster);
            return Err(StorageError::ForeignCluster {
                path: path.to_owned(),
                found,
                expected,
            });
        }
        if found.member != identity.member {
            let (found, expected) = (found.member, identity.member);
            return Err(StorageError::WrongMember {
                path: path.to_owned(),
                found,
                expected,
            });
        }
        Self::opened(disk, lock, found)
    }

    /// Opens an existing directory of any owner.
    ///
    /// # Errors
    /// [`StorageError::NotInitialized`] if there is none. Any other: stop, and show its hint.
    pub fn open(path: &Path) -> Result<Self, StorageError> {
        if !path.is_dir() {
            return Err(StorageError::NotInitialized {
                path: path.to_owned(),
            });
        }
        let (disk, lock) = lock_dir(path, false)?;
        match read_identity(&disk)? {
            Some(identity) => Self::opened(disk, lock, identity),
            None => Err(StorageError::NotInitialized {
                path: path.to_owned(),
            }),
        }
    }

    fn opened(disk: OsDisk, lock: File, identity: Identity) -> Result<Self, StorageError> {
        let peers = read_peers(&disk)?;
        Ok(Self {
            disk,
            identity,
            is_new: false,
            peers,
            lock,
        })
    }

    fn create(disk: OsDisk, lock: File, identity: Identity) -> Result<Self, StorageError> {
        let dir = Self {
            disk,
            identity,
            is_new: true,
            peers: BTreeMap::new(),
            lock,
        };
        dir.clear_unfinished()?;
        // Before the identity, which then proves that there was a log.
        open_unallocated(dir.log_disk()?)?;
        dir.snapshot_disk()?;
        let mut body = Vec::new();
        for field in [identity.cluster.0, identity.member.0, identity.disk] {
            body.extend(field.to_le_bytes());
        }
        let format = if identity.epoch == ClusterEpoch::ZERO {
            FORMAT
        } else {
            body.extend(identity.epoch.0.to_le_bytes());
            IDENTITY_FORMAT
        };
        write_small(&dir.disk, IDENTITY, IDENTITY_MAGIC, format, &body)?;
        Ok(dir)
    }

    /// Accepts what a crash during creation left behind: a log that was never written to. Anything
    /// else without an identity is somebody's data.
    fn clear_unfinished(&self) -> Result<(), StorageError> {
        let foreign = |found: String| StorageError::IdentityMissing {
            path: self.path().to_owned(),
            found,
        };
        let entries = fs::read_dir(self.path()).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        for entry in entries.map_err(|e| StorageError::io("list", &self.shown(), e))? {
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_ours = ["log", "snapshots", LOCK, "identity.tmp"].contains(&name.as_str());
            if !is_ours && !belongs_to_volume(&name) {
                return Err(foreign(name));
            }
        }
        let snapshots = self.snapshot_disk()?;
        if let Some(found) = snapshots
            .list()
            .map_err(|e| StorageError::io("list", "snapshots", e))?
            .iter()
            .find(|name| !belongs_to_volume(name))
        {
            return Err(foreign(format!("snapshots/{found}")));
        }
        let log = self.log_disk()?;
        if log
            .list()
            .map_err(|e| StorageError::io("list", "log", e))?
            .iter()
            .all(|name| belongs_to_volume(name))
        {
            return Ok(());
        }
        let (log, found) = open_unallocated(log)?;
        if found == Recovered::default() && log.is_untouched() {
            Ok(())
        } else {
            Err(foreign("log".to_owned()))
        }
    }

    /// The directory's owner.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Whether this call created the directory.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// The directory's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.disk.path()
    }

    /// Checks that the path still leads to this directory, and that its parts are there.
    ///
    /// # Errors
    /// [`StorageError::Deleted`]: stop, and show its hint.
    pub fn check_present(&self) -> Result<(), StorageError> {
        let is_missing =
            |part: &&str| fs::metadata(self.path().join(part)).is_err_and(|error| is_gone(&error));
        let missing = [IDENTITY, "log", "snapshots"].into_iter().find(is_missing);
        let replaced = || has_left(&self.lock, &self.path().join(LOCK)).then_some(LOCK);
        match missing.or_else(replaced) {
            Some(file) => Err(StorageError::Deleted { file: file.into() }),
            None => Ok(()),
        }
    }

    /// Opens the log, which must exist.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn open_log(
        &self,
        options: LogOptions,
    ) -> Result<(FileLog<OsDisk>, Recovered), StorageError> {
        FileLog::open(
            self.log_disk()?,
            LogOptions {
                create_if_missing: false,
                ..options
            },
        )
    }

    /// Opens the snapshots.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn open_snapshots(&self) -> Result<SnapshotStore<OsDisk>, StorageError> {
        SnapshotStore::open(self.snapshot_disk()?)
    }

    /// The directories of log and snapshots, for a [`Scrub`](crate::Scrub).
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn disks(&self) -> Result<(OsDisk, OsDisk), StorageError> {
        Ok((self.log_disk()?, self.snapshot_disk()?))
    }

    fn log_disk(&self) -> Result<OsDisk, StorageError> {
        self.subdirectory("log")
    }

    fn snapshot_disk(&self) -> Result<OsDisk, StorageError> {
        self.subdirectory("snapshots")
    }

    fn subdirectory(&self, name: &str) -> Result<OsDisk, StorageError> {
        let path = self.path().join(name);
        OsDisk::open(&path).map_err(|e| StorageError::io("open", &path.display().to_string(), e))
    }

    fn shown(&self) -> String {
        self.path().display().to_string()
    }

    /// The disk id first seen from each other member.
    #[must_use]
    pub fn peers(&self) -> &BTreeMap<ReplicaId, u64> {
        &self.peers
    }

    /// Durably records a member's disk id, or compares it with the recorded one.
    ///
    /// # Errors
    /// [`StorageError::PeerChanged`]: do not count that member's votes and acknowledgements; it has
    /// lost its disk and forgotten its promises. Any other: stop the process.
    pub fn remember_peer(&mut self, peer: ReplicaId, disk: u64) -> Result<(), StorageError> {
        match self.peers.get(&peer) {
            Some(known) if *known == disk => Ok(()),
            Some(known) => Err(StorageError::PeerChanged {
                peer,
                known: *known,
                presented: disk,
            }),
            None => {
                let mut peers = self.peers.clone();
                peers.insert(peer, disk);
                write_peers(&self.disk, &peers)?;
                self.peers = peers;
                Ok(())
            }
        }
    }

    /// Whether the member has run without TLS to its peers, and has not yet used it with all.
    #[must_use]
    pub fn has_plaintext_peers(&self) -> bool {
        self.path().join(PLAINTEXT).exists()
    }

    /// Durably sets what [`has_plaintext_peers`](Self::has_plaintext_peers) returns.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn set_plaintext_peers(&mut self, has_any: bool) -> Result<(), StorageError> {
        let (op, changed) = match (self.has_plaintext_peers(), has_any) {
            (false, true) => ("create", self.disk.create(PLAINTEXT).map(drop)),
            (true, false) => ("remove", self.disk.remove(PLAINTEXT)),
            _ => return Ok(()),
        };
        changed.map_err(|e| StorageError::io(op, PLAINTEXT, e))?;
        let synced = self.disk.sync_dir();
        synced.map_err(|e| StorageError::sync("data directory", e))
    }

    /// The secret from which the member's key is made. The first call stores `new`, readable by its
    /// owner only.
    ///
    /// # Errors
    /// [`StorageError`]: stop, and show its hint.
    pub fn key_seed(&self, new: [u8; 32]) -> Result<[u8; 32], StorageError> {
        if let Some((_, found)) = read_small(&self.disk, KEY, KEY_MAGIC, FORMAT)? {
            let seed = found.try_into();
            return seed.map_err(|_| StorageError::rotten(KEY, 0, "the file has a wrong length"));
        }
        // Writing to an existing file keeps its mode.
        let aside = format!("{KEY}.tmp");
        OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(self.path().join(&aside))
            .map_err(|e| StorageError::io("create", &aside, e))?;
        write_small(&self.disk, KEY, KEY_MAGIC, FORMAT, &new)?;
        Ok(new)
    }

    /// Marks the directory as that of a removed member, so that it never serves again.
    ///
    /// # Errors
    /// [`StorageError`]: the mark may be missing; stop the member all the same.
    pub fn mark_removed(&mut self, epoch: ConfigEpoch) -> Result<(), StorageError> {
        marks::set(&self.disk, marks::REMOVED, epoch.0)
    }

    /// Marks the directory as that of a member whose state differed from the others' after an
    /// entry, so that it never serves again.
    ///
    /// # Errors
    /// [`StorageError`]: the mark may be missing; stop the member all the same.
    pub fn mark_differs(&mut self, index: LogIndex) -> Result<(), StorageError> {
        marks::set(&self.disk, marks::DIFFERS, index.0)
    }

    /// Records that a new cluster was made from this state as of an entry, so that the directory
    /// does not serve again.
    ///
    /// # Errors
    /// [`StorageError`]: the mark may be missing; make sure that the member is not started.
    pub fn mark_recovered(&mut self, index: LogIndex) -> Result<(), StorageError> {
        marks::set(&self.disk, marks::RECOVERED, index.0)
    }

    /// Forgets the disk id of a removed member.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    pub fn forget_peer(&mut self, peer: ReplicaId) -> Result<(), StorageError> {
        let mut peers = self.peers.clone();
        if peers.remove(&peer).is_some() {
            write_peers(&self.disk, &peers)?;
            self.peers = peers;
        }
        Ok(())
    }
}

fn open_unallocated(disk: OsDisk) -> Result<(FileLog<OsDisk>, Recovered), StorageError> {
    let options = LogOptions {
        preallocate_bytes: 0,
        ..LogOptions::default()
    };
    FileLog::open(disk, options)
}

fn lock_dir(path: &Path, create: bool) -> Result<(OsDisk, File), StorageError> {
    let shown = path.display().to_string();
    let disk = OsDisk::open(path)
        .map_err(|e| StorageError::io(if create { "create" } else { "open" }, &shown, e))?;
    let lock_path = path.join(LOCK);
    let failed = |e| StorageError::io("lock", &lock_path.display().to_string(), e);
    let mut lock = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(&lock_path)
        .map_err(failed)?;
    match rustix::fs::flock(&lock, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => crate::disk::inherit_owner(&lock_path),
        Err(rustix::io::Errno::WOULDBLOCK) => return Err(in_use(path, &lock_path)),
        Err(error) => return Err(failed(error.into())),
    }
    // Only for the error message of another process, so a full disk is no obstacle. The kernel
    // holds the lock.
    let _ = lock
        .set_len(0)
        .and_then(|()| writeln!(lock, "{}", std::process::id()));
    // If an earlier process died right after a rename, the name may be only in the cache. We rely
    // on these files from now on, so their names must survive a power cut.
    disk.sync_dir()
        .map_err(|e| StorageError::sync("data directory", e))?;
    Ok((disk, lock))
}

fn in_use(path: &Path, lock_path: &Path) -> StorageError {
    let pid = fs::read_to_string(lock_path)
        .ok()
        .and_then(|text| text.trim().parse().ok());
    StorageError::InUse {
        path: PathBuf::from(path),
        pid,
    }
}

/// Writes a small file under a temporary name, syncs and renames it, so that it is never torn.
pub(crate) fn write_small(
    disk: &OsDisk,
    name: &str,
    magic: &[u8; 8],
    format: u32,
    body: &[u8],
) -> Result<(), StorageError> {
    let mut bytes = magic.to_vec();
    bytes.extend(format.to_le_bytes());
    bytes.extend_from_slice(body);
    let crc = crc32c::crc32c(&bytes);
    bytes.extend(crc.to_le_bytes());
    let aside = format!("{name}.tmp");
    let mut file = disk
        .create(&aside)
        .map_err(|e| StorageError::io("create", &aside, e))?;
    file.write_at(0, &bytes)
        .map_err(|e| StorageError::io("write", &aside, e))?;
    file.sync().map_err(|e| StorageError::sync(&aside, e))?;
    disk.rename(&aside, name)
        .map_err(|e| StorageError::io("rename", &aside, e))?;
    disk.sync_dir()
        .map_err(|e| StorageError::sync("data directory", e))
}

/// Reads the format and body of a small file, or `None` if it does not exist.
pub(crate) fn read_small(
    disk: &OsDisk,
    name: &str,
    magic: &[u8; 8],
    supported: u32,
) -> Result<Option<(u32, Vec<u8>)>, StorageError> {
    let mut file = match disk.open(name) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StorageError::io("open", name, error)),
    };
    let bytes = read_durable(&mut file, name)?;
    let damaged = || StorageError::rotten(name, 0, "the checksum does not match");
    let (fields, crc) = bytes.split_last_chunk::<4>().ok_or_else(damaged)?;
    if crc32c::crc32c(fields) != u32::from_le_bytes(*crc) {
        return Err(damaged());
    }
    let body = fields.strip_prefix(magic).ok_or_else(damaged)?;
    let (found, body) = body.split_first_chunk::<4>().ok_or_else(damaged)?;
    let found = u32::from_le_bytes(*found);
    if found > supported {
        return Err(StorageError::NewerFormat {
            file: name.to_owned(),
            found,
            supported,
        });
    }
    Ok(Some((found, body.to_vec())))
}

/// The owner of a directory in which a server has run, or still runs. `None` for anything else,
/// and if it cannot be read. Takes no lock, and changes nothing.
#[must_use]
pub fn past_owner(path: &Path) -> Option<Identity> {
    // A restore leaves the key to the first start.
    if !(path.join(IDENTITY).is_file() && path.join(KEY).is_file()) {
        return None;
    }
    read_identity(&OsDisk::open(path).ok()?).ok()?
}

fn read_identity(disk: &OsDisk) -> Result<Option<Identity>, StorageError> {
    let Some((format, body)) = read_small(disk, IDENTITY, IDENTITY_MAGIC, IDENTITY_FORMAT)? else {
        return Ok(None);
    };
    let mut reader = Reader::new(&body);
    let mut read = || {
        Some(Identity {
            cluster: ClusterId(reader.u64()?),
            member: ReplicaId(reader.u64()?),
            disk: reader.u64()?,
            epoch: match format {
                FORMAT => ClusterEpoch::ZERO,
                _ => ClusterEpoch(reader.u64()?),
            },
        })
    };
    read()
        .map(Some)
        .ok_or_else(|| StorageError::rotten(IDENTITY, 0, "the file is too short"))
}

fn read_peers(disk: &OsDisk) -> Result<BTreeMap<ReplicaId, u64>, StorageError> {
    let Some((_, body)) = read_small(disk, PEERS, PEERS_MAGIC, FORMAT)? else {
        return Ok(BTreeMap::new());
    };
    let mut reader = Reader::new(&body);
    let mut read = || {
        let count = reader.u32()?;
        (0..count)
            .map(|_| Some((ReplicaId(reader.u64()?), reader.u64()?)))
            .collect::<Option<_>>()
    };
    read().ok_or_else(|| StorageError::rotten(PEERS, 0, "the file is too short"))
}

fn write_peers(disk: &OsDisk, peers: &BTreeMap<ReplicaId, u64>) -> Result<(), StorageError> {
    let count = u32::try_from(peers.len()).expect("a cluster has few members");
    let mut body = count.to_le_bytes().to_vec();
    for (peer, disk) in peers {
        body.extend(peer.0.to_le_bytes());
        body.extend(disk.to_le_bytes());
    }
    write_small(disk, PEERS, PEERS_MAGIC, FORMAT, &body)
}

#[cfg(test)]
mod tests {
    use quorate_types::Term;

    use super::*;
    use crate::log_store::{LogStore, Vote};

    const MINE: Identity = Identity {
        cluster: ClusterId(7),
        member: ReplicaId(2),
        disk: 99,
        epoch: ClusterEpoch::ZERO,
    };

    fn temporary() -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("data");
        (dir, path)
    }

    /// The error on opening a marked directory to serve from it. It can still be read offline.
    fn refusal_after(mark: impl FnOnce(&mut DataDir)) -> StorageError {
        let (_keep, path) = temporary();
        mark(&mut DataDir::open_or_create(&path, MINE).unwrap());
        let refusal = DataDir::open_or_create(&path, MINE).unwrap_err();
        assert_eq!(DataDir::open(&path).unwrap().identity().member, MINE.member);
        refusal
    }

    #[test]
    fn a_key_is_stored_once_and_only_its_owner_may_read_it() {
        use std::os::unix::fs::PermissionsExt as _;
        let (_keep, path) = temporary();
        let dir = DataDir::open_or_create(&path, MINE).unwrap();
        assert_eq!(dir.key_seed([1; 32]).unwrap(), [1; 32]);
        assert_eq!(dir.key_seed([2; 32]).unwrap(), [1; 32]);
        let mode = fs::metadata(path.join(KEY)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn a_marked_directory_is_kept_and_not_opened_to_serve_again() {
        let (epoch, index) = (ConfigEpoch(6), LogIndex(60));
        let removed = refusal_after(|dir| dir.mark_removed(epoch).unwrap());
        assert!(
            matches!(removed, StorageError::Removed { epoch: found, .. } if found == epoch),
            "{removed}"
        );
        let differs = refusal_after(|dir| dir.mark_differs(index).unwrap());
        assert!(
            matches!(differs, StorageError::StateDiffers { index: found, .. } if found == index),
            "{differs}"
        );
        let recovered = refusal_after(|dir| dir.mark_recovered(index).unwrap());
        assert!(
            matches!(recovered, StorageError::Recovered { index: found, .. } if found == index),
            "{recovered}"
        );
    }

    #[test]
    fn a_directory_remembers_whose_it_is() {
        let (_keep, path) = temporary();
        assert!(matches!(
            DataDir::open(&path),
            Err(StorageError::NotInitialized { .. })
        ));
        let dir = DataDir::open_or_create(&path, MINE).unwrap();
        assert!(dir.is_new());
        drop(dir);
        let dir = DataDir::open_or_create(&path, Identity { disk: 1, ..MINE }).unwrap();
        assert_eq!(
            (dir.is_new(), dir.identity()),
            (false, MINE),
            "the disk id stays"
        );
        drop(dir);
        assert_eq!(DataDir::open(&path).unwrap().identity(), MINE);
    }

    #[test]
    fn the_epoch_of_a_restored_cluster_is_remembered_and_only_then_needs_the_newer_format() {
        for epoch in [ClusterEpoch::ZERO, ClusterEpoch(3)] {
            let (_keep, path) = temporary();
            let restored = Identity { epoch, ..MINE };
            drop(DataDir::open_or_create(&path, restored).unwrap());
            let format = fs::read(path.join(IDENTITY)).unwrap()[8];
            assert_eq!(format == 2, epoch != ClusterEpoch::ZERO);
            // The caller learns the epoch from the directory.
            let dir = DataDir::open_or_create(&path, MINE).unwrap();
            assert_eq!(dir.identity(), restored);
        }
    }

    #[test]
    fn a_foreign_cluster_another_member_and_a_second_process_are_refused() {
        let (_keep, path) = temporary();
        let dir = DataDir::open_or_create(&path, MINE).unwrap();
        let error = DataDir::open(&path).unwrap_err();
        assert!(
            matches!(&error, StorageError::InUse { pid: Some(pid), .. } if *pid == std::process::id()),
            "{error}"
        );
        drop(dir);
        let error = DataDir::open_or_create(
            &path,
            Identity {
                cluster: ClusterId(8),
                ..MINE
            },
        )
        .unwrap_err();
        assert!(matches!(error, StorageError::ForeignCluster { .. }));
        let shown = format!(
            "open data directory `{}`: it belongs to cluster 0000000000000007, expected 0000000000000008",
            path.display()
        );
        assert_eq!(error.to_string(), shown);
        assert!(error.hint().is_some());
        let error = DataDir::open_or_create(
            &path,
            Identity {
                member: ReplicaId(3),
                ..MINE
            },
        )
        .unwrap_err();
        assert!(matches!(error, StorageError::WrongMember { .. }), "{error}");
    }

    #[test]
    fn any_byte_of_identity_or_peers_corrupted_is_refused() {
        let (_keep, path) = temporary();
        let mut dir = DataDir::open_or_create(&path, MINE).unwrap();
        dir.remember_peer(ReplicaId(1), 11).unwrap();
        drop(dir);
        for name in [IDENTITY, PEERS] {
            let good = fs::read(path.join(name)).unwrap();
            for byte in 0..good.len() {
                let mut bad = good.clone();
                bad[byte] ^= 0x20;
                fs::write(path.join(name), bad).unwrap();
                let error = DataDir::open_or_create(&path, MINE).unwrap_err();
                assert!(
                    matches!(error, StorageError::Rotten { .. }),
                    "{name} byte {byte}: {error}"
                );
            }
            fs::write(path.join(name), good).unwrap();
        }
        assert_eq!(
            DataDir::open(&path).unwrap().peers().get(&ReplicaId(1)),
            Some(&11)
        );
    }

    #[test]
    fn a_newer_format_says_so() {
        let (_keep, path) = temporary();
        drop(DataDir::open_or_create(&path, MINE).unwrap());
        let mut bytes = fs::read(path.join(IDENTITY)).unwrap();
        bytes[8] = 9;
        let end = bytes.len() - 4;
        let crc = crc32c::crc32c(&bytes[..end]).to_le_bytes();
        bytes[end..].copy_from_slice(&crc);
        fs::write(path.join(IDENTITY), bytes).unwrap();
        assert!(matches!(
            DataDir::open(&path),
            Err(StorageError::NewerFormat {
                found: 9,
                supported: IDENTITY_FORMAT,
                ..
            })
        ));
    }

    #[test]
    fn a_member_that_lost_its_log_does_not_start_with_an_empty_one() {
        let (_keep, path) = temporary();
        let dir = DataDir::open_or_create(&path, MINE).unwrap();
        let (mut log, _) = dir.open_log(LogOptions::default()).unwrap();
        log.save_vote(Vote {
            term: Term(4),
            voted_for: Some(MINE.member),
        })
        .unwrap();
        log.sync().unwrap();
        drop(log);
        let (log, found) = dir.open_log(LogOptions::default()).unwrap();
        assert_eq!(found.vote.term, Term(4));
        drop(log);
        fs::remove_dir_all(path.join("log")).unwrap();
        assert!(matches!(
            dir.open_log(LogOptions::default()),
            Err(StorageError::LogMissing)
        ));
    }

    #[test]
    fn data_without_an_identity_is_refused_but_an_unfinished_creation_is_finished() {
        let (_keep, path) = temporary();
        drop(DataDir::open_or_create(&path, MINE).unwrap());
        fs::remove_file(path.join(IDENTITY)).unwrap();
        let dir = DataDir::open_or_create(&path, MINE).expect("nothing was ever written");
        assert!(dir.is_new());
        let (mut log, _) = dir.open_log(LogOptions::default()).unwrap();
        // A log that was written to counts even if it is now as empty as a new one.
        log.save_vote(Vote {
            term: Term(4),
            voted_for: None,
        })
        .unwrap();
        log.sync().unwrap();
        log.save_vote(Vote::default()).unwrap();
        log.sync().unwrap();
        drop((log, dir));
        fs::remove_file(path.join(IDENTITY)).unwrap();
        let error = DataDir::open_or_create(&path, MINE).unwrap_err();
        assert!(
            matches!(error, StorageError::IdentityMissing { .. }),
            "{error}"
        );
        let (_keep, path) = temporary();
        fs::create_dir(&path).unwrap();
        fs::write(path.join("holiday.jpg"), "x").unwrap();
        let error = DataDir::open_or_create(&path, MINE).unwrap_err();
        assert!(
            matches!(&error, StorageError::IdentityMissing { found, .. } if found == "holiday.jpg"),
            "{error}"
        );
    }

    #[test]
    fn entries_of_a_new_volume_are_no_data_and_stay() {
        let (_keep, path) = temporary();
        let folders = ["lost+found", ".snapshot", ".zfs", "#recycle", "@eaDir"];
        let files = ["aquota.user", ".DS_Store", "snapshots/.keep", "log/.keep"];
        for folder in folders.iter().chain(&["log/lost+found", "snapshots"]) {
            fs::create_dir_all(path.join(folder)).unwrap();
        }
        for file in files {
            fs::write(path.join(file), "x").unwrap();
        }
        let dir = DataDir::open_or_create(&path, MINE).unwrap();
        dir.open_log(LogOptions::small()).unwrap();
        dir.open_snapshots().unwrap();
        assert!(dir.is_new());
        let mut entries = folders.iter().chain(&files);
        assert!(entries.all(|name| path.join(name).exists()));
    }

    #[test]
    fn no_sync_succeeds_in_a_directory_that_is_gone() {
        let replace = |path: &Path| {
            fs::rename(path, path.with_extension("old")).unwrap();
            DataDir::open_or_create(path, MINE).unwrap();
        };
        let accidents: [fn(&Path); 4] = [
            |path| fs::remove_dir_all(path).unwrap(),
            |path| fs::remove_dir_all(path.join("log")).unwrap(),
            |path| fs::rename(path, path.with_extension("old")).unwrap(),
            replace,
        ];
        for accident in accidents {
            let (_keep, path) = temporary();
            let dir = DataDir::open_or_create(&path, MINE).unwrap();
            let (mut log, _) = dir.open_log(LogOptions::small()).unwrap();
            dir.check_present().unwrap();
            accident(&path);
            let (term, voted_for) = (Term(1), None);
            log.save_vote(Vote { term, voted_for }).unwrap();
            for error in [log.sync(), dir.check_present()].map(Result::unwrap_err) {
                assert!(matches!(error, StorageError::Deleted { .. }), "{error}");
            }
        }
    }

    #[test]
    fn a_peer_with_another_disk_than_the_first_is_refused() {
        let (_keep, path) = temporary();
        let mut dir = DataDir::open_or_create(&path, MINE).unwrap();
        dir.remember_peer(ReplicaId(1), 11).unwrap();
        dir.remember_peer(ReplicaId(3), 33).unwrap();
        drop(dir);
        let mut dir = DataDir::open(&path).unwrap();
        dir.remember_peer(ReplicaId(1), 11).unwrap();
        let error = dir.remember_peer(ReplicaId(1), 12).unwrap_err();
        assert!(
            matches!(
                error,
                StorageError::PeerChanged {
                    known: 11,
                    presented: 12,
                    ..
                }
            ),
            "{error}"
        );
        dir.forget_peer(ReplicaId(1)).unwrap();
        drop(dir);
        let mut dir = DataDir::open(&path).unwrap();
        dir.remember_peer(ReplicaId(1), 12).unwrap();
    }
}
