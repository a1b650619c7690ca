//! Writes a file that a user named: never half of it, and never over a file of another kind.

use std::io::{Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use quorate_server::BackupCheck;

use crate::exit::{Code, Failure};

/// Enough of a file's start to tell its kind.
const START_BYTES: u64 = 64;

/// What a file holds.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Snapshot,
    AuditExport,
    Checkpoint,
    Picture,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Snapshot => "a snapshot",
            Self::AuditExport => "an export",
            Self::Checkpoint => "a checkpoint",
            Self::Picture => "an SVG picture",
        }
    }

    /// The permissions of a new file. Keys, passwords and steps' arguments are for its owner alone.
    fn mode(self) -> u32 {
        match self {
            Self::Snapshot | Self::AuditExport => 0o600,
            Self::Checkpoint | Self::Picture => 0o666,
        }
    }

    fn may_begin_with(self, start: &[u8]) -> bool {
        let text = quorate_wire::strip_bom(start).trim_ascii_start();
        let begins = |word: &[u8]| text.starts_with(word) || word.starts_with(text);
        match self {
            Self::Snapshot => BackupCheck::default().take(start).is_ok(),
            Self::AuditExport => begins(b"{"),
            Self::Checkpoint => begins(b"quorate/"),
            Self::Picture => begins(b"<svg"),
        }
    }

    /// Refuses a regular file that is neither empty nor of this kind.
    pub fn check_replaceable(self, file: &Path) -> Result<(), Failure> {
        match self.may_begin_with(&start_of(file)?) {
            true => Ok(()),
            false => Err(irreplaceable(
                file,
                &format!("something other than {}", self.name()),
            )),
        }
    }
}

/// The first bytes of a regular file.
pub fn start_of(file: &Path) -> Result<Vec<u8>, Failure> {
    let mut start = Vec::new();
    if file.is_file() {
        std::fs::File::open(file)
            .and_then(|found| found.take(START_BYTES).read_to_end(&mut start))
            .map_err(|error| Failure::unreadable(file, error))?;
    }
    Ok(start)
}

/// The refusal to replace a file because of what it `has`.
pub fn irreplaceable(file: &Path, has: &str) -> Failure {
    let message = format!("`{}` has {has}, and may be the only copy", file.display());
    Failure::new(Code::Conflict, message).with_hint("name another file, or move that one away")
}

/// A file that gets its name once it is complete. Dropped before, it is deleted.
pub struct Aside {
    /// The temporary and the final name; `None` for a pipe or a device, which is written directly.
    names: Option<(PathBuf, PathBuf)>,
    pub out: std::fs::File,
}

impl Aside {
    pub fn create(file: &Path, kind: Kind) -> Result<Self, Failure> {
        let unwritable = |error| Failure::unwritable(file, error);
        let found = std::fs::metadata(file);
        if found
            .as_ref()
            .is_ok_and(|found| !found.is_file() && !found.is_dir())
        {
            let out = std::fs::File::options().write(true).open(file);
            return Ok(Self {
                names: None,
                out: out.map_err(unwritable)?,
            });
        }
        kind.check_replaceable(file)?;
        // Replace the target of a symbolic link, not the link.
        let file = match found {
            Err(_) if !file.is_symlink() => file.to_owned(),
            _ => std::fs::canonicalize(file).map_err(unwritable)?,
        };
        let mut aside = file.as_os_str().to_owned();
        aside.push(".part");
        let aside = PathBuf::from(aside);
        // A power cut can leave zeros in place of what was not synced.
        if start_of(&aside)?.iter().any(|byte| *byte != 0) {
            kind.check_replaceable(&aside)?;
        }
        let out = create_locked(&aside, kind.mode()).map_err(unwritable)?;
        Ok(Self {
            names: Some((aside, file)),
            out,
        })
    }

    /// Writes a whole file.
    pub fn write(file: &Path, kind: Kind, bytes: &[u8]) -> Result<(), Failure> {
        let mut aside = Self::create(file, kind)?;
        let written = aside.out.write_all(bytes).and_then(|()| aside.keep());
        written.map_err(|error| Failure::unwritable(file, error))
    }

    /// Whether this is a regular file, not a pipe or a device.
    pub fn is_file(&self) -> bool {
        self.names.is_some()
    }

    /// Syncs the file and gives it its final name.
    pub fn keep(mut self) -> std::io::Result<()> {
        let Some((aside, file)) = &self.names else {
            return Ok(());
        };
        quorate_wire::rename_durably(&self.out, aside, file)?;
        self.names = None;
        Ok(())
    }
}

/// Creates or empties a file, unless another process is writing it.
fn create_locked(path: &Path, mode: u32) -> std::io::Result<std::fs::File> {
    let mut options = std::fs::File::options();
    let out = options
        .write(true)
        .create(true)
        .truncate(false)
        .mode(mode)
        .open(path)?;
    // Some file systems have no locks.
    let is_locked = matches!(out.try_lock(), Err(std::fs::TryLockError::WouldBlock));
    // Another process may have renamed the file between our open and our lock.
    let own = out.metadata()?.ino();
    if is_locked || !std::fs::metadata(path).is_ok_and(|it| it.ino() == own) {
        return Err(std::io::Error::other(
            "another command is writing it; wait for that, or choose another name",
        ));
    }
    out.set_len(0).map(|()| out)
}

impl Drop for Aside {
    fn drop(&mut self) {
        if let Some((aside, _)) = &self.names {
            // Best effort: a leftover file does no harm.
            let _ = std::fs::remove_file(aside);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_kind_replaces_a_key_or_another_kind_even_under_the_temporary_name() {
        let dir = tempfile::tempdir().unwrap();
        let (file, part) = (dir.path().join("f"), dir.path().join("f.part"));
        let kinds = [
            (Kind::Snapshot, "QRTBACK1\0"),
            (Kind::AuditExport, "\u{feff}{\"checkpoint\""),
            (Kind::Checkpoint, "quorate/1"),
            (Kind::Picture, "<svg "),
        ];
        let contents = kinds.map(|(_, content)| content);
        for (kind, own) in kinds {
            for old in contents
                .into_iter()
                .chain(["", "-----BEGIN PRIVATE KEY-----"])
            {
                for taken in [&file, &part] {
                    std::fs::write(taken, old).unwrap();
                    let is_written = Aside::write(&file, kind, own.as_bytes()).is_ok();
                    assert_eq!(is_written, old == own || old.is_empty(), "{kind:?} {old}");
                    let (kept, content) = if is_written {
                        (&file, own)
                    } else {
                        (taken, old)
                    };
                    assert_eq!(std::fs::read_to_string(kept).unwrap(), content);
                    std::fs::remove_file(kept).unwrap();
                }
            }
        }
    }

    #[test]
    fn a_second_writer_is_refused_and_harms_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("backup");
        let mut first = Aside::create(&file, Kind::Picture).unwrap();
        first.out.write_all(b"<svg whole").unwrap();
        assert!(Aside::create(&file, Kind::Picture).is_err());
        first.keep().unwrap();
        drop(Aside::create(&file, Kind::Picture).unwrap());
        assert_eq!(std::fs::read(&file).unwrap(), b"<svg whole");
    }
}
