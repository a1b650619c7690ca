//! The format of a backup: one snapshot in a separate file, to be stored elsewhere.
//!
//! ```text
//! "QRTBACK1" | plain length u64 | packed length u64 | zstd | zeros up to a multiple of 512
//! | blake3 of all before [32]
//! ```
//! Little endian. The zeros and the checksum at the end let etcd's tools accept such a file: they
//! expect whole pages, followed by a checksum of 32 bytes.
//!
//! If the cluster has an identity, the zstd data begin with a skippable frame that holds it as a
//! u128. So the start of a file tells whose it is, and decoders pass over that.

use std::io::{self, Write};

use quorate_types::ClusterIdentity;

const MAGIC: &[u8; 8] = b"QRTBACK1";
const HEADER: usize = 24;
const PAGE: usize = 512;
const CHECKSUM: usize = 32;
const LEVEL: i32 = 1;
/// The magic number and the length of the skippable frame.
const IDENTITY_FRAME: &[u8; 8] = b"\x50\x2a\x4d\x18\x10\0\0\0";

/// Why a file is not a usable backup.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// It does not start like a backup.
    #[error("this is not a backup of Quorate: it begins with something else")]
    Foreign,
    /// It is too short or too long.
    #[error(
        "the backup has {found} bytes, but should have {expected}: it was truncated or extended"
    )]
    Length {
        /// Its length in bytes.
        found: u64,
        /// The expected length.
        expected: u64,
    },
    /// The checksum is wrong.
    #[error("the backup's checksum is wrong: it changed after it was made")]
    Rotten,
    /// Decompression failed.
    #[error("the backup cannot be decompressed")]
    Unpack(#[source] io::Error),
}

/// Counts and hashes what passes through it.
struct Tally<W> {
    to: W,
    bytes: usize,
    hasher: blake3::Hasher,
}

impl<W> Tally<W> {
    fn new(to: W) -> Self {
        let (bytes, hasher) = (0, blake3::Hasher::new());
        Self { to, bytes, hasher }
    }
}

impl<W: Write> Write for Tally<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.to.write(bytes)?;
        self.hasher.update(&bytes[..written]);
        self.bytes += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// Writes a backup without holding it in memory. The header names the lengths, so `snapshot` runs
/// twice, and must write the same each time.
pub struct BackupWriter<F> {
    snapshot: F,
    identity: Option<ClusterIdentity>,
    plain: usize,
    packed: usize,
}

/// Returns the length before compression.
fn compress(
    snapshot: impl Fn(&mut dyn Write) -> io::Result<()>,
    identity: Option<ClusterIdentity>,
    mut to: impl Write,
) -> io::Result<usize> {
    if let Some(identity) = identity {
        to.write_all(IDENTITY_FRAME)?;
        to.write_all(&identity.0.to_le_bytes())?;
    }
    let mut plain = Tally::new(zstd::Encoder::new(to, LEVEL)?);
    snapshot(&mut plain)?;
    plain.to.finish()?;
    Ok(plain.bytes)
}

impl<F: Fn(&mut dyn Write) -> io::Result<()>> BackupWriter<F> {
    /// Measures the snapshot.
    ///
    /// # Errors
    /// Those of `snapshot`.
    pub fn new(snapshot: F, identity: Option<ClusterIdentity>) -> io::Result<Self> {
        let mut packed = Tally::new(io::sink());
        Ok(Self {
            plain: compress(&snapshot, identity, &mut packed)?,
            packed: packed.bytes,
            snapshot,
            identity,
        })
    }

    /// The length of the backup.
    pub fn size_bytes(&self) -> usize {
        length(self.packed)
    }

    /// Writes the backup.
    ///
    /// # Errors
    /// Those of `snapshot` and `to`, or the snapshot has changed its length.
    pub fn write(&self, to: impl Write) -> io::Result<()> {
        let mut content = Tally::new(to);
        content.write_all(MAGIC)?;
        content.write_all(&(self.plain as u64).to_le_bytes())?;
        content.write_all(&(self.packed as u64).to_le_bytes())?;
        let plain = compress(&self.snapshot, self.identity, &mut content)?;
        if (plain, content.bytes) != (self.plain, HEADER + self.packed) {
            return Err(io::Error::other(
                "the snapshot changed while it was written",
            ));
        }
        content.write_all(&[0; PAGE][..self.size_bytes() - CHECKSUM - content.bytes])?;
        content.to.write_all(content.hasher.finalize().as_bytes())?;
        content.to.flush()
    }
}

/// Encodes a snapshot as a backup.
///
/// # Errors
/// The compressor's; none are expected.
pub fn pack_backup(plain: &[u8], identity: Option<ClusterIdentity>) -> io::Result<Vec<u8>> {
    let writer = BackupWriter::new(|to| to.write_all(plain), identity)?;
    let mut bytes = Vec::with_capacity(writer.size_bytes());
    writer.write(&mut bytes)?;
    Ok(bytes)
}

/// The identity of the cluster whose backup begins with these bytes; it takes the first 48.
#[must_use]
pub fn backup_identity(start: &[u8]) -> Option<ClusterIdentity> {
    let frame = start.get(HEADER..)?.strip_prefix(IDENTITY_FRAME)?;
    Some(ClusterIdentity(u128::from_le_bytes(*frame.first_chunk()?)))
}

/// Verifies a backup and returns the snapshot in it.
///
/// # Errors
/// [`BackupError`]: use another backup.
pub fn unpack_backup(bytes: &[u8]) -> Result<Vec<u8>, BackupError> {
    if bytes.len() < HEADER || &bytes[..MAGIC.len()] != MAGIC {
        return Err(BackupError::Foreign);
    }
    let number = |at: usize| {
        let bytes = bytes[at..at + 8].try_into().expect("eight bytes");
        usize::try_from(u64::from_le_bytes(bytes)).unwrap_or(usize::MAX)
    };
    let (plain, packed) = (number(8), number(16));
    // Compare the length in the header with the real one before using it.
    let expected = (packed <= bytes.len()).then(|| length(packed));
    if expected != Some(bytes.len()) {
        return Err(BackupError::Length {
            found: bytes.len() as u64,
            expected: expected.map_or(packed as u64, |expected| expected as u64),
        });
    }
    let (content, checksum) = bytes.split_at(bytes.len() - CHECKSUM);
    if blake3::hash(content).as_bytes().as_slice() != checksum {
        return Err(BackupError::Rotten);
    }
    zstd::bulk::decompress(&content[HEADER..HEADER + packed], plain).map_err(BackupError::Unpack)
}

/// Checks a backup that arrives in pieces without storing it: its start, length and checksum. It
/// does not decompress, since a right checksum proves that the backup is what was sent.
///
/// # Invariants
/// - `held` has the last bytes received, at most the length of a checksum. `hasher` has seen all
///   bytes before them.
#[derive(Clone, Debug, Default)]
pub struct BackupCheck {
    hasher: blake3::Hasher,
    head: Vec<u8>,
    held: Vec<u8>,
    bytes: u64,
}

impl BackupCheck {
    /// Takes the next piece.
    ///
    /// # Errors
    /// [`BackupError::Foreign`]: this is not a backup, so stop.
    pub fn take(&mut self, piece: &[u8]) -> Result<(), BackupError> {
        let missing = HEADER - self.head.len();
        self.head
            .extend_from_slice(&piece[..missing.min(piece.len())]);
        let begun = self.head.len().min(MAGIC.len());
        if self.head[..begun] != MAGIC[..begun] {
            return Err(BackupError::Foreign);
        }
        self.bytes += piece.len() as u64;
        self.held.extend_from_slice(piece);
        let seen = self.held.len().saturating_sub(CHECKSUM);
        self.hasher.update(&self.held[..seen]);
        self.held.drain(..seen);
        Ok(())
    }

    /// Judges the backup after the last piece.
    ///
    /// # Errors
    /// [`BackupError`]: it is incomplete or damaged.
    pub fn finish(self) -> Result<(), BackupError> {
        let packed = self.head.get(16..HEADER).ok_or(BackupError::Foreign)?;
        let packed = u64::from_le_bytes(packed.try_into().expect("eight bytes"));
        let expected = match usize::try_from(packed) {
            // A length beyond everything received is wrong, and could overflow the calculation.
            Ok(known) if packed <= self.bytes => length(known) as u64,
            _ => packed,
        };
        if expected != self.bytes {
            let found = self.bytes;
            return Err(BackupError::Length { found, expected });
        }
        if self.hasher.finalize().as_bytes().as_slice() != self.held {
            return Err(BackupError::Rotten);
        }
        Ok(())
    }
}

/// The length of a backup with `packed` compressed bytes.
fn length(packed: usize) -> usize {
    (HEADER + packed).next_multiple_of(PAGE) + CHECKSUM
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_gives_back_what_went_in() {
        for length in [0, 1, 700, 100_000] {
            let plain: Vec<u8> = (0..length).map(|n: u32| (n * 7) as u8).collect();
            let bytes = pack_backup(&plain, None).unwrap();
            assert_eq!(bytes.len() % PAGE, CHECKSUM);
            assert_eq!(unpack_backup(&bytes).unwrap(), plain);
        }
    }

    /// The verdict on a backup that arrives in pieces of this length.
    fn in_pieces(bytes: &[u8], length: usize) -> Result<(), BackupError> {
        let mut check = BackupCheck::default();
        for piece in bytes.chunks(length) {
            check.take(piece)?;
        }
        check.finish()
    }

    #[test]
    fn a_backup_in_pieces_is_found_whole_or_not_as_the_whole_is() {
        let plain: Vec<u8> = (0..5_000_u32).map(|n| (n * n) as u8).collect();
        let bytes = pack_backup(&plain, None).unwrap();
        for length in [1, 7, 32, 33, 512, bytes.len()] {
            in_pieces(&bytes, length).unwrap();
            let longer = [&bytes[..], &[0]].concat();
            in_pieces(&longer, length).unwrap_err();
            for at in (0..bytes.len())
                .step_by(11)
                .chain([0, 8, 16, bytes.len() - 1])
            {
                let mut changed = bytes.clone();
                changed[at] ^= 1;
                // This also hits the plain length, which only the checksum covers here.
                in_pieces(&changed, length).unwrap_err();
                in_pieces(&bytes[..at], length).unwrap_err();
            }
        }
        let foreign = in_pieces(b"bolt", 1).unwrap_err();
        assert!(matches!(foreign, BackupError::Foreign), "{foreign}");
    }

    #[test]
    fn every_changed_byte_and_every_cut_is_found() {
        let bytes = pack_backup(b"the state of a small cluster", None).unwrap();
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(unpack_backup(&changed).is_err(), "byte {at}");
            assert!(unpack_backup(&bytes[..at]).is_err(), "cut at {at}");
        }
        let longer = [bytes, vec![0]].concat();
        assert!(matches!(
            unpack_backup(&longer),
            Err(BackupError::Length { .. })
        ));
        assert!(matches!(unpack_backup(b"bolt"), Err(BackupError::Foreign)));
    }

    #[test]
    fn the_start_of_a_backup_names_its_cluster() {
        for identity in [None, Some(ClusterIdentity(7))] {
            let bytes = pack_backup(b"state", identity).unwrap();
            assert_eq!(backup_identity(&bytes[..48]), identity);
            assert_eq!(unpack_backup(&bytes).unwrap(), b"state");
        }
    }
}
