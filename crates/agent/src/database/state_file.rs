//! The file of a database's [`Stored`]. A failover has to write it, so it works on a full disk.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use quorate_failover::Stored;
use rustix::fs::{CWD, RenameFlags, renameat_with};

use crate::journal::create_private_dir;

/// More than the state ever takes. The rest is spaces, which JSON ignores.
const FILE_BYTES: usize = 16 * 1024;

pub(super) struct StateFile {
    pub(super) path: PathBuf,
    /// Keeps a second agent out.
    lock: File,
}

impl StateFile {
    /// Reads the state, and takes the disk space for all later writes.
    pub(super) fn open(path: &Path) -> io::Result<(Self, Stored)> {
        let directory = path.parent().expect("it has a name");
        create_private_dir(directory)?;
        let lock = File::create(path.with_extension("lock"))?;
        lock.try_lock()
            .map_err(|_| io::Error::other("another agent manages this database"))?;
        let stored = match std::fs::read(path) {
            Ok(bytes) => serde_json::from_slice(&bytes)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Stored::default(),
            Err(error) => return Err(error),
        };
        let file = Self {
            path: path.into(),
            lock,
        };
        // Once for the file, and once for its spare.
        (0..2).try_for_each(|_| file.write(&stored))?;
        Ok((file, stored))
    }

    /// The lock's device and inode. A copy of the directory has others.
    pub(super) fn lock_inode(&self) -> Option<(u64, u64)> {
        let lock = self.lock.metadata().ok()?;
        Some((lock.dev(), lock.ino()))
    }

    /// Overwrites the spare file in place, and swaps the two.
    pub(super) fn write(&self, stored: &Stored) -> io::Result<()> {
        let mut bytes = serde_json::to_vec(stored)?;
        bytes.resize(bytes.len().max(FILE_BYTES), b' ');
        let spare = self.path.with_extension("spare");
        let mut options = File::options();
        let mut file = (options.write(true).create(true).truncate(false)).open(&spare)?;
        file.write_all(&bytes)?;
        file.set_len(bytes.len() as u64)?;
        file.sync_all()?;
        // It fails for the first write, and on file systems that cannot swap.
        if renameat_with(CWD, &spare, CWD, &self.path, RenameFlags::EXCHANGE).is_err() {
            std::fs::rename(&spare, &self.path)?;
        }
        File::open(self.path.parent().expect("it has a name"))?.sync_all()
    }
}

impl Drop for StateFile {
    fn drop(&mut self) {
        // A child between fork and exec shares this file, so closing would not unlock it.
        let _ = self.lock.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_state_of_a_vote_keeps_the_fields_that_the_previous_release_reads() {
        use serde_json::{Value, json};
        let at = json!({"token": 7, "offset": 50});
        for (complete_at, restarts, claim) in [
            (&Value::Null, 0, None),
            (&at, 2, Some("00000000000000ff")),
            (&at, 2, None),
            (&at, 0, None),
        ] {
            let mut file = serde_json::to_value(Stored::default()).unwrap();
            file["copy"] = json!({
                "data": "51ea14fc10ab87b2", "run": "r", "origin": null, "fork": null, "is_settled": true,
                "followed": 7, "pin": null, "saved": null, "lacks_files": false,
                "complete_at": complete_at, "restarts": restarts, "claim": claim,
            });
            let stored: Stored = serde_json::from_str(&file.to_string()).unwrap();
            assert_eq!(serde_json::to_value(stored).unwrap(), file);
        }
    }

    #[test]
    fn writes_reuse_the_space_of_two_files() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db.json");
        let (file, stored) = StateFile::open(&path).unwrap();
        let space = |path: &Path| path.metadata().map(|it| (it.ino(), it.len())).unwrap();
        let before = [space(&path), space(&path.with_extension("spare"))];
        file.write(&stored).unwrap();
        assert_eq!([space(&path.with_extension("spare")), space(&path)], before);
    }

    #[test]
    fn the_lock_ends_with_its_owner_although_a_starting_child_shares_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db.json");
        let (file, stored) = StateFile::open(&path).unwrap();
        let _inherited = file.lock.try_clone().unwrap();
        assert!(StateFile::open(&path).is_err());
        drop(file);
        assert_eq!(StateFile::open(&path).unwrap().1, stored);
    }
}
