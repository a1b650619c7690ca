//! [`Disk`], the few file system operations that this crate uses, on one directory of files.
//!
//! Owns: the trait, and its implementation on a real file system. Deliberately absent: formats,
//! buffering, retries, subdirectories.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{Advice, AtFlags, CWD, Mode, OFlags, StatxFlags};
use rustix::io::Errno;

use crate::StorageError;

/// An open file. Reads see writes at once, but writes are durable only after [`sync`](Self::sync).
pub trait DiskFile: Send {
    /// Writes all bytes at an offset. A gap before it reads as zeros.
    ///
    /// # Errors
    /// Any I/O error. Any part of the bytes may have been written.
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Reads `len` bytes from an offset, or fewer if the file ends.
    ///
    /// # Errors
    /// Any I/O error.
    fn read_at(&mut self, offset: u64, len: usize) -> io::Result<Vec<u8>>;

    /// The file's size in bytes.
    ///
    /// # Errors
    /// Any I/O error.
    fn size(&mut self) -> io::Result<u64>;

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    /// Any I/O error.
    fn truncate(&mut self, size: u64) -> io::Result<()>;

    /// Drops the system's cached copy, except pages not yet written back, so that the next reads go
    /// to the device.
    ///
    /// # Errors
    /// Any I/O error.
    fn forget_cached(&mut self) -> io::Result<()>;

    /// Reads the whole file from the device, past the system's cache if the file system allows it.
    ///
    /// # Errors
    /// Any I/O error.
    fn read_device(&mut self) -> io::Result<Vec<u8>>;

    /// Like [`read_device`](Self::read_device), for up to `len` bytes from an offset that is a
    /// multiple of 64 KiB.
    ///
    /// # Errors
    /// Any I/O error.
    fn read_device_at(&mut self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let whole = self.read_device()?.into_iter();
        Ok(whole.skip(offset as usize).take(len).collect())
    }

    /// Makes the file's bytes and size durable.
    ///
    /// # Errors
    /// Any I/O error. Never retry: the system may have dropped the dirty pages, and would report
    /// success.
    fn sync(&mut self) -> io::Result<()>;
}

/// A directory of files. Clones refer to the same directory.
///
/// Created, renamed and removed names are durable only after [`sync_dir`](Self::sync_dir).
pub trait Disk: Clone + Send {
    /// An open file of this disk.
    type File: DiskFile;

    /// Creates an empty file, replacing any file of that name.
    ///
    /// # Errors
    /// Any I/O error.
    fn create(&self, name: &str) -> io::Result<Self::File>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// `NotFound`, or any other I/O error.
    fn open(&self, name: &str) -> io::Result<Self::File>;

    /// Whether an open file was deleted, moved or replaced since it had this name. Writes to such a
    /// file succeed, but no restart finds them. Only a real directory can be changed by others.
    fn has_lost(&self, _file: &Self::File, _name: &str) -> bool {
        false
    }

    /// Stores the contents of a lost file under its name again, if only that file was deleted.
    ///
    /// # Errors
    /// Any I/O error.
    fn put_back(&self, _file: &mut Self::File, _name: &str) -> io::Result<()> {
        Ok(())
    }

    /// Renames a file, atomically replacing the target.
    ///
    /// # Errors
    /// Any I/O error.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// Any I/O error.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// The names of all files, sorted.
    ///
    /// # Errors
    /// Any I/O error.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Makes the names durable.
    ///
    /// # Errors
    /// Any I/O error. Never retry.
    fn sync_dir(&self) -> io::Result<()>;
}

/// Reads a whole file from the device, which an earlier process may have written.
///
/// After a failed sync the system keeps the lost pages in its cache as clean, so a cached read
/// would take them for durable (protocol, section 7). The file is synced first, because a killed
/// process may have left good pages that are not written yet.
pub(crate) fn read_durable(file: &mut impl DiskFile, name: &str) -> Result<Vec<u8>, StorageError> {
    file.sync().map_err(|e| StorageError::sync(name, e))?;
    file.read_device()
        .map_err(|e| StorageError::io("read", name, e))
}

/// Reads a file from the device, such as a saved snapshot: it must be good on disk, not only in the
/// system's cache.
///
/// # Errors
/// Any I/O error.
pub fn read_kept(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    if !file.metadata()?.is_file() {
        // A pipe, for example, which is not stored anywhere.
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        return Ok(bytes);
    }
    let mut file = OsFile(file);
    unless_refused(file.sync())?;
    file.read_device()
}

/// A real directory.
#[derive(Clone, Debug)]
pub struct OsDisk {
    dir: Arc<Dir>,
}

#[derive(Debug)]
struct Dir {
    path: PathBuf,
    fd: OwnedFd,
}

impl OsDisk {
    /// Opens a directory, creating it (durably) where it does not exist.
    ///
    /// # Errors
    /// What the system says: a parent is missing, a file is in the way, permissions.
    pub fn open(path: &Path) -> io::Result<Self> {
        match fs::create_dir(path) {
            Ok(()) => {
                inherit_owner(path);
                sync_parent(path)?;
            }
            // Perhaps an earlier process of ours died before it synced the name. If somebody else
            // made the directory, we may not be allowed to sync its parent.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                unless_refused(sync_parent(path))?;
            }
            Err(error) => return Err(error),
        }
        Ok(Self {
            dir: Arc::new(Dir {
                path: path.to_owned(),
                fd: open_dir(path)?,
            }),
        })
    }

    /// The directory's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.dir.path
    }
}

/// Ignores that a sync is not permitted or not supported: nothing was lost.
fn unless_refused(synced: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    match synced {
        Err(error)
            if matches!(
                error.kind(),
                InvalidInput | PermissionDenied | ReadOnlyFilesystem | Unsupported
            ) =>
        {
            Ok(())
        }
        done => done,
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    Ok(rustix::fs::fsync(open_dir(parent)?)?)
}

fn open_dir(path: &Path) -> io::Result<OwnedFd> {
    Ok(rustix::fs::open(
        path,
        OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC,
        Mode::empty(),
    )?)
}

/// Whether an error proves that a path leads nowhere. Others, such as a missing permission, do not.
pub(crate) fn is_gone(error: &io::Error) -> bool {
    use io::ErrorKind::{NotADirectory, NotFound, StaleNetworkFileHandle};
    matches!(
        error.kind(),
        NotFound | NotADirectory | StaleNetworkFileHandle
    )
}

/// Whether a path no longer leads to an open file.
pub(crate) fn has_left(file: &impl AsFd, path: &Path) -> bool {
    let open = inode(file.as_fd(), Path::new(""), AtFlags::EMPTY_PATH);
    match (open, inode(CWD, path, AtFlags::empty())) {
        (Ok(open), Ok(named)) => open != named,
        (Err(error), _) | (_, Err(error)) => is_gone(&error),
    }
}

/// A file's device and inode.
fn inode(from: BorrowedFd<'_>, path: &Path, flags: AtFlags) -> io::Result<(u64, u64)> {
    // `stat` also reads the times, which makes Linux 6.13 and later update the inode at the next
    // write. It only stands in where a sandbox forbids `statx`.
    match rustix::fs::statx(from, path, flags, StatxFlags::INO) {
        Ok(found) => {
            let device = rustix::fs::makedev(found.stx_dev_major, found.stx_dev_minor);
            Ok((device, found.stx_ino))
        }
        Err(Errno::NOSYS) => {
            let found = rustix::fs::statat(from, path, flags)?;
            Ok((found.st_dev, found.st_ino))
        }
        Err(error) => Err(error.into()),
    }
}

/// Gives a file that root has made to the user of its directory, who must be able to open it.
pub fn inherit_owner(path: &Path) {
    if rustix::process::geteuid().is_root()
        && let Some(Ok(directory)) = path.parent().map(rustix::fs::stat)
    {
        // Some file systems refuse this.
        std::os::unix::fs::lchown(path, Some(directory.st_uid), None).ok();
    }
}

impl Disk for OsDisk {
    type File = OsFile;

    fn create(&self, name: &str) -> io::Result<OsFile> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true);
        let path = self.dir.path.join(name);
        let file = options.open(&path)?;
        inherit_owner(&path);
        Ok(OsFile(file))
    }

    fn open(&self, name: &str) -> io::Result<OsFile> {
        Ok(OsFile(
            OpenOptions::new()
                .read(true)
                .write(true)
                .open(self.dir.path.join(name))?,
        ))
    }

    fn has_lost(&self, file: &OsFile, name: &str) -> bool {
        has_left(&file.0, &self.dir.path.join(name))
    }

    fn put_back(&self, file: &mut OsFile, name: &str) -> io::Result<()> {
        if has_left(&self.dir.fd, &self.dir.path) || self.dir.path.join(name).exists() {
            return Ok(());
        }
        let aside = format!("{name}.tmp");
        let mut copy = self.create(&aside)?;
        file.0.rewind()?;
        io::copy(&mut file.0, &mut copy.0)?;
        copy.sync()?;
        self.rename(&aside, name)?;
        self.sync_dir()
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.dir.path.join(from), self.dir.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.dir.path.join(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.dir.path)? {
            let entry = entry?;
            // Our names are ASCII, so a name that is not UTF-8 is not ours.
            if let (true, Ok(name)) = (
                entry.file_type()?.is_file(),
                entry.file_name().into_string(),
            ) {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn sync_dir(&self) -> io::Result<()> {
        Ok(rustix::fs::fsync(&self.dir.fd)?)
    }
}

/// A file of an [`OsDisk`].
#[derive(Debug)]
pub struct OsFile(File);

/// O_DIRECT needs offsets, lengths and memory aligned to the device's blocks. No device has larger
/// ones.
const BLOCK_BYTES_MAX: usize = 64 << 10;
/// Bytes per read, enough for the device to work on several requests.
const PIECE_BYTES: usize = 8 << 20;

/// Reads `size` bytes of a file with O_DIRECT. `InvalidInput`: the file system lacks it.
fn read_direct(file: &File, offset: u64, size: usize) -> io::Result<Vec<u8>> {
    let flags = rustix::fs::fcntl_getfl(file)?;
    rustix::fs::fcntl_setfl(file, flags | OFlags::DIRECT)?;
    let read = read_aligned(file, offset, size);
    rustix::fs::fcntl_setfl(file, flags)?;
    read
}

fn read_aligned(file: &File, offset: u64, size: usize) -> io::Result<Vec<u8>> {
    let piece_bytes = size.next_multiple_of(BLOCK_BYTES_MAX).min(PIECE_BYTES);
    let mut memory = vec![0; piece_bytes + BLOCK_BYTES_MAX];
    let aligned = memory.as_ptr().align_offset(BLOCK_BYTES_MAX);
    let piece = &mut memory[aligned..aligned + piece_bytes];
    let mut bytes = Vec::with_capacity(size);
    while bytes.len() < size {
        match file.read_at(piece, offset + bytes.len() as u64) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(read) => bytes.extend_from_slice(&piece[..read]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    bytes.truncate(size);
    Ok(bytes)
}

/// Longer writes are split. The kernel caches a long write in large pages, and then every later
/// write of a few bytes there, and its sync, takes a third longer (ext4, Linux 6.18).
const WRITE_BYTES_MAX: usize = 16 * 1024;

impl DiskFile for OsFile {
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut at = offset;
        for piece in bytes.chunks(WRITE_BYTES_MAX) {
            self.0.write_all_at(piece, at)?;
            at += piece.len() as u64;
        }
        Ok(())
    }

    fn read_at(&mut self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let left = self.size()?.saturating_sub(offset);
        let mut bytes = vec![0; len.min(usize::try_from(left).unwrap_or(usize::MAX))];
        self.0.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    fn size(&mut self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn truncate(&mut self, size: u64) -> io::Result<()> {
        self.0.set_len(size)
    }

    fn forget_cached(&mut self) -> io::Result<()> {
        Ok(rustix::fs::fadvise(&self.0, 0, None, Advice::DontNeed)?)
    }

    fn read_device(&mut self) -> io::Result<Vec<u8>> {
        self.read_device_at(0, usize::MAX)
    }

    fn read_device_at(&mut self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        // Do both, since each has gaps: mapped pages stay cached, and ext4 with `data=journal`
        // accepts O_DIRECT but reads from the cache.
        self.forget_cached().ok();
        let size = self.size()?.saturating_sub(offset).min(len as u64) as usize;
        match read_direct(&self.0, offset, size) {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => self.read_at(offset, size),
            done => done,
        }
    }

    fn sync(&mut self) -> io::Result<()> {
        // fdatasync also makes a changed size durable, which is the only metadata that we need.
        Ok(rustix::fs::fdatasync(&self.0)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim_disk::SimDisk;

    /// What every disk does, real or simulated.
    fn check_disk(disk: &impl Disk) {
        let sizes = [
            0,
            1,
            511,
            4096,
            70_000,
            WRITE_BYTES_MAX,
            WRITE_BYTES_MAX + 5,
        ];
        for (at, size) in sizes.into_iter().enumerate() {
            let bytes: Vec<u8> = (0..size).map(|byte| (byte * 7 + at) as u8).collect();
            let mut file = disk.create("a").unwrap();
            file.write_at(0, &bytes).unwrap();
            // Written but not synced: it must not get lost yet.
            assert!(
                file.read_device().unwrap() == bytes,
                "{size} bytes unsynced"
            );
            file.sync().unwrap();
            let mut again = disk.open("a").unwrap();
            assert!(again.read_device().unwrap() == bytes, "{size} bytes");
            again.write_at(size as u64, b"more").unwrap();
            again.forget_cached().unwrap();
            assert_eq!(file.read_at(size as u64, 9).unwrap(), b"more");
        }
    }

    #[test]
    fn the_device_is_read_past_the_cache_and_nothing_unsynced_is_lost() {
        check_disk(&SimDisk::new(1));
        let dir = tempfile::tempdir().unwrap();
        check_disk(&OsDisk::open(dir.path()).unwrap());
        // In memory, without a device.
        if let Ok(dir) = tempfile::tempdir_in("/dev/shm") {
            check_disk(&OsDisk::open(dir.path()).unwrap());
        }
    }
}
