//! Writes small files so that a reader or a crash never sees a part of one.

use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::exit::Failure;

/// The mode of a file with keys or passwords.
pub(crate) const PRIVATE: u32 = 0o600;

/// Creates or replaces a file, and creates its directory. Whoever has the old file open keeps it.
pub(crate) fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<(), Failure> {
    let attempt = || -> io::Result<()> {
        let path = std::path::absolute(path)?;
        let directory = path.parent().ok_or(io::ErrorKind::IsADirectory)?;
        std::fs::create_dir_all(directory)?;
        let mut file = tempfile::NamedTempFile::new_in(directory)?;
        file.write_all(bytes)?;
        (file.as_file()).set_permissions(Permissions::from_mode(mode))?;
        quorate_wire::rename_durably(file.as_file(), file.path(), &path)
    };
    attempt().map_err(|error| Failure::unwritable(path, error))
}
