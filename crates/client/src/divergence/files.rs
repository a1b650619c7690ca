//! The files in a tail's directory (docs/reference/merge-rules.md#saved-tails).

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, BufWriter, Lines};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use quorate_merge::{Outcome, Verdict, Write};
use quorate_types::{DataPosition, TailReport};
use serde::{Deserialize, Serialize};

use super::refusal;

/// The file of a tail that is saved as a snapshot.
pub const SNAPSHOT_FILE: &str = "snapshot.rdb";
pub(super) const WRITES_FILE: &str = "writes.jsonl";
/// Exists from the start of a merge until its outcomes are stored.
pub(super) const UNFINISHED_FILE: &str = "unfinished";
/// Written last, so a directory without it is an unfinished attempt.
pub(super) const MANIFEST_FILE: &str = "tail.json";
/// Tails leave a twentieth of their disk free, up to this much.
const RESERVE_BYTES_MAX: u64 = 256 << 20;
/// The free space is checked whenever a file grows by this much, so a small one is always tried.
const SPACE_CHECK_BYTES: u64 = 256 << 10;

/// Which verdicts to read. Their files have a line for each write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listing {
    /// Those of the last complete merge.
    Outcomes,
    /// Those of the last dry run.
    Preview,
}

impl Listing {
    pub(super) fn file(self) -> &'static str {
        match self {
            Self::Outcomes => "outcomes.jsonl",
            Self::Preview => "preview.jsonl",
        }
    }
}

/// What a node knows about a tail.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) report: TailReport,
    /// The CRC-32C of its writes.
    pub(super) checksum: u32,
    /// Its last position in each tenure, beginning with the fork's.
    pub(super) tenures: Vec<DataPosition>,
    /// Whether an order was refused. As after a complete merge, no automatic one is due then.
    pub(super) is_refused: bool,
    /// Whether a merge was completed.
    pub(super) is_merged: bool,
    /// Whether the servers know that it is closed, so that it may be deleted.
    pub(super) is_finished: bool,
}

impl Manifest {
    pub(super) fn read(directory: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(
            directory.join(MANIFEST_FILE),
        )?)?)
    }

    /// Whether writes or a snapshot were saved.
    pub(super) fn has_data(&self) -> bool {
        self.checksum != 0
    }

    pub(super) fn write(&self, directory: &Path) -> io::Result<()> {
        let mut file = NewFile::create(directory.join(MANIFEST_FILE))?;
        file.append(&line_of(self)?)?;
        file.commit()
    }
}

pub(super) fn line_of(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    Ok(line)
}

/// How many bytes tails may still take on a disk. The rest is left to the databases and servers
/// there, which a full disk would stop.
pub(super) fn spare_bytes(directory: &Path) -> u64 {
    match rustix::fs::statvfs(directory) {
        // Some file systems report no size.
        Ok(disk) if disk.f_blocks > 0 => {
            let [free, size] = [disk.f_bavail, disk.f_blocks].map(|it| it * disk.f_frsize);
            free.saturating_sub((size / 20).min(RESERVE_BYTES_MAX))
        }
        _ => u64::MAX,
    }
}

/// A private file that appears whole or not at all, and does not fill its disk.
pub(super) struct NewFile {
    path: PathBuf,
    file: BufWriter<File>,
    bytes: u64,
}

impl NewFile {
    pub(super) fn create(path: PathBuf) -> io::Result<Self> {
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(path.with_extension("new"))?;
        Ok(Self {
            path,
            file: BufWriter::new(file),
            bytes: 0,
        })
    }

    pub(super) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let before = self.bytes;
        self.bytes += bytes.len() as u64;
        if self.bytes / SPACE_CHECK_BYTES > before / SPACE_CHECK_BYTES {
            self.check_space(bytes.len() as u64)?;
        }
        io::Write::write_all(&mut self.file, bytes)
    }

    fn check_space(&self, next_bytes: u64) -> io::Result<()> {
        let (needed, why) = match self.path.ends_with(SNAPSHOT_FILE) {
            // The full sync that follows writes a file of the same size.
            true => (
                self.bytes,
                "a snapshot needs twice its size, for the resync",
            ),
            false => (0, "the file does not fit"),
        };
        if spare_bytes(self.path.parent().expect("it has a name")) >= needed + next_bytes {
            return Ok(());
        }
        let why = format!(
            "too little disk space: {why}, and 5 % of the disk stays free, at most {} MiB",
            RESERVE_BYTES_MAX >> 20
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, why))
    }

    pub(super) fn commit(mut self) -> io::Result<()> {
        io::Write::flush(&mut self.file)?;
        let written = self.path.with_extension("new");
        quorate_wire::rename_durably(self.file.get_ref(), &written, &self.path)
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        // It is gone after a commit.
        let _ = fs::remove_file(self.path.with_extension("new"));
    }
}

/// Reads a saved tail's writes with their verdicts.
#[derive(Debug)]
pub struct TailReader {
    report: TailReport,
    is_unfinished: bool,
    writes: Lines<BufReader<File>>,
    verdicts: Option<Lines<BufReader<File>>>,
}

fn damaged() -> io::Error {
    refusal("a file of the tail is damaged")
}

impl TailReader {
    /// Opens a tail's directory, and verifies its checksum.
    ///
    /// # Errors
    /// A file is missing, unreadable or damaged.
    pub fn open(directory: &Path, listing: Listing) -> io::Result<Self> {
        let manifest = Manifest::read(directory)?;
        let open = |name| match File::open(directory.join(name)) {
            Ok(file) => Ok(BufReader::new(file)),
            Err(error) => Err(io::Error::new(error.kind(), format!("`{name}`: {error}"))),
        };
        let mut summed = crc32c::Crc32cReader::new(open(WRITES_FILE)?);
        io::copy(&mut summed, &mut io::sink())?;
        if summed.crc32c() != manifest.checksum {
            return Err(damaged());
        }
        let verdicts = match open(listing.file()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && !manifest.is_merged => None,
            opened => Some(opened?.lines()),
        };
        Ok(Self {
            report: manifest.report,
            is_unfinished: listing == Listing::Outcomes && directory.join(UNFINISHED_FILE).exists(),
            writes: open(WRITES_FILE)?.lines(),
            verdicts,
        })
    }

    /// Which tail this is.
    #[must_use]
    pub fn report(&self) -> &TailReport {
        &self.report
    }

    /// Returns no parse error, because its message could quote users' data.
    fn parse(&mut self, line: &str) -> Option<(Write, Verdict)> {
        let mut verdict = match &mut self.verdicts {
            Some(lines) => serde_json::from_str(&lines.next()?.ok()?).ok()?,
            None => Verdict::default(),
        };
        if self.is_unfinished && verdict.outcome == Outcome::Held {
            verdict.reason = "an unfinished merge may have applied it".into();
        }
        Some((serde_json::from_str(line).ok()?, verdict))
    }
}

impl Iterator for TailReader {
    type Item = io::Result<(Write, Verdict)>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(
            self.writes
                .next()?
                .and_then(|line| self.parse(&line).ok_or_else(damaged)),
        )
    }
}
