//! The output of commands: any bytes in any amount, kept in bounded memory and bounded files.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// As much as the servers keep.
const TAIL_BYTES: usize = 512;
/// A log of this size replaces the one before it, and a new one begins.
const LOG_BYTES_MAX: u64 = 2 << 20;

/// The end of a stream.
#[derive(Debug, Default)]
pub(crate) struct Tail(Vec<u8>);

impl Tail {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.0
            .extend(&bytes[bytes.len().saturating_sub(TAIL_BYTES)..]);
        self.0.drain(..self.0.len().saturating_sub(TAIL_BYTES));
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.0).into_owned()
    }
}

/// The last line that is not blank. Progress bars end their lines with a carriage return.
pub(crate) fn last_line(text: &str) -> Option<&str> {
    (text.rsplit(['\n', '\r']).map(str::trim)).find(|line| !line.is_empty())
}

/// The log of one step. Errors are ignored: a full disk must not fail a command halfway.
pub(crate) struct Log {
    path: PathBuf,
    file: Option<File>,
}

impl Log {
    pub(crate) fn open(path: &Path) -> Self {
        let file = OpenOptions::new()
            .create(true)
            .append(true)
            .mode(0o600)
            .open(path);
        Self {
            path: path.to_owned(),
            file: file.ok(),
        }
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) {
        let Some(file) = &mut self.file else { return };
        let _ = file.write_all(bytes);
        if file.metadata().is_ok_and(|it| it.len() >= LOG_BYTES_MAX) {
            // A daemon may write on after its step's log was deleted. Nothing is kept then.
            match fs::rename(&self.path, self.path.with_extension("log.1")) {
                Ok(()) => *self = Self::open(&self.path),
                Err(_) => self.file = None,
            }
        }
    }
}

/// The last line of a log from the offset `from` on.
pub(crate) fn last_line_of(log: &Path, from: u64) -> Option<String> {
    let mut file = File::open(log).ok()?;
    let length = file.metadata().ok()?.len();
    // A shorter log has been replaced since.
    let from = if from <= length { from } else { 0 };
    file.seek(SeekFrom::Start(
        from.max(length.saturating_sub(TAIL_BYTES as u64)),
    ))
    .ok()?;
    let mut bytes = Vec::new();
    file.take(TAIL_BYTES as u64).read_to_end(&mut bytes).ok()?;
    last_line(&String::from_utf8_lossy(&bytes)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_stays_bounded_and_keeps_its_end() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("1-0.log");
        let mut log = Log::open(&path);
        for _ in 0..200 {
            log.write(&[b'.'; 65_000]);
        }
        log.write(b"\n10 %\rcaf\xe9\n\n");
        let files = fs::read_dir(directory.path()).unwrap();
        let bytes: u64 = files.map(|it| it.unwrap().metadata().unwrap().len()).sum();
        assert!(
            (LOG_BYTES_MAX..2 * LOG_BYTES_MAX + 65_000).contains(&bytes),
            "{bytes}"
        );
        assert_eq!(last_line_of(&path, 0).unwrap(), "caf\u{fffd}");
    }
}
