//! Reading and replacing files. It is here because the SDK, the agent, the server and the command
//! line all depend on this crate, and the SDK must not export it.

use std::fs::File;
use std::io;
use std::ops::{Index, RangeFrom};
use std::path::Path;

/// Removes the byte order mark that some editors put in front of UTF-8, from a `str` or from bytes.
pub fn strip_bom<T>(text: &T) -> &T
where
    T: AsRef<[u8]> + Index<RangeFrom<usize>, Output = T> + ?Sized,
{
    const BOM: &[u8] = b"\xef\xbb\xbf";
    if text.as_ref().starts_with(BOM) {
        &text[BOM.len()..]
    } else {
        text
    }
}

/// Renames `file`, which was written at `from`, so that `to` has the old or the whole new content
/// even after a crash. The file keeps its permissions.
///
/// # Errors
/// Those of the file system. The rename may have happened.
pub fn rename_durably(file: &File, from: &Path, to: &Path) -> io::Result<()> {
    file.sync_all()?;
    std::fs::rename(from, to)?;
    // A rename is durable only once the directory is synced.
    let directory = to.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
}
