//! A snapshot's file: header, checksum and compressed content.
//!
//! ```text
//! magic [8] | format u32 | reserved u32 | index u64 | term u64 | plain_bytes u64
//! | packed_bytes u64 | blake3 [32] | zstd
//! ```
//! Numbers are little endian. The hash covers the fields before it and the compressed content.
//!
//! Files are written and read in pieces, since a state may take most of the memory.

use std::io::{self, Cursor, Read, Write};

use crate::StorageError;
use crate::bytes::Reader;
use crate::disk::DiskFile;
use crate::snapshot_store::{SnapshotMeta, file_name};

const MAGIC: &[u8; 8] = b"quorsnap";
/// The newest format.
pub(crate) const FORMAT: u32 = 1;
const HASH_AT: usize = 48;
/// The header's length.
pub(crate) const HEADER: usize = HASH_AT + 32;
/// zstd's fastest level that still halves typical state: a snapshot must not hold up the replica.
const LEVEL: i32 = 1;
pub(crate) const PIECE_BYTES: usize = 4 << 20;

/// The header up to its hash.
pub(crate) fn encode_fields(meta: SnapshotMeta, plain_bytes: u64, packed_bytes: u64) -> Vec<u8> {
    let mut header = Vec::with_capacity(HEADER);
    header.extend(MAGIC);
    header.extend(FORMAT.to_le_bytes());
    header.extend(0_u32.to_le_bytes());
    for field in [meta.index.0, meta.term.0, plain_bytes, packed_bytes] {
        header.extend(field.to_le_bytes());
    }
    assert_eq!(
        header.len(),
        HASH_AT,
        "the header's fields have fixed sizes"
    );
    header
}

/// Checks a file from its start, without decompressing it.
#[derive(Debug, Default)]
pub(crate) struct Checksum {
    header: Vec<u8>,
    hasher: blake3::Hasher,
}

impl Checksum {
    pub(crate) fn update(&mut self, piece: &[u8]) {
        let (header, packed) = piece.split_at(piece.len().min(HEADER - self.header.len()));
        let fields = header.len().min(HASH_AT.saturating_sub(self.header.len()));
        self.hasher.update(&header[..fields]).update(packed);
        self.header.extend(header);
    }

    fn matches(&self) -> bool {
        self.header.get(HASH_AT..) == Some(self.hasher.finalize().as_bytes())
    }

    pub(crate) fn check(&self, meta: SnapshotMeta) -> Result<(), StorageError> {
        let rotten = || StorageError::rotten(&file_name(meta), 0, "the checksum does not match");
        self.matches().then_some(()).ok_or_else(rotten)
    }
}

/// Why a file is no snapshot that can be read.
pub(crate) enum Bad {
    Format(u32),
    TooLarge(u64),
    Damaged(u64, &'static str),
    Unreadable(io::Error),
}

/// Reads so many bytes of a file at an offset.
type ReadAt<'a> = dyn FnMut(u64, usize) -> io::Result<Vec<u8>> + 'a;

/// One pass over a file's compressed content. It ends early if the disk fails, and
/// [`verify`](Self::verify) says so: a decoder would report that as damage.
struct Packed<'a> {
    read_at: &'a mut ReadAt<'a>,
    piece: Cursor<Vec<u8>>,
    offset: u64,
    checksum: Checksum,
    error: Option<io::Error>,
}

impl<'a> Packed<'a> {
    fn new(first: Vec<u8>, read_at: &'a mut ReadAt<'a>) -> Self {
        let mut packed = Self {
            read_at,
            piece: Cursor::default(),
            offset: 0,
            checksum: Checksum::default(),
            error: None,
        };
        packed.push(first);
        packed.piece.set_position(HEADER as u64);
        packed
    }

    fn push(&mut self, piece: Vec<u8>) {
        self.offset += piece.len() as u64;
        self.checksum.update(&piece);
        self.piece = Cursor::new(piece);
    }

    /// Reads the rest, and returns the size of the content.
    fn verify(mut self) -> Result<u64, Bad> {
        io::copy(&mut self, &mut io::sink()).map_err(Bad::Unreadable)?;
        match self.error {
            Some(error) => Err(Bad::Unreadable(error)),
            None if self.checksum.matches() => Ok(self.offset - HEADER as u64),
            None => Err(Bad::Damaged(0, "the checksum does not match")),
        }
    }
}

impl Read for Packed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.piece.position() == PIECE_BYTES as u64 && self.error.is_none() {
            match (self.read_at)(self.offset, PIECE_BYTES) {
                Ok(piece) => self.push(piece),
                Err(error) => self.error = Some(error),
            }
        }
        self.piece.read(buffer)
    }
}

/// Checks a snapshot's file, and passes it to `decode` decompressed, up to its declared size.
pub(crate) fn unpack<T>(
    meta: SnapshotMeta,
    mut read_at: impl FnMut(u64, usize) -> io::Result<Vec<u8>>,
    plain_bytes_max: u64,
    decode: impl FnOnce(&mut dyn Read) -> T,
) -> Result<T, Bad> {
    let first = read_at(0, PIECE_BYTES).map_err(Bad::Unreadable)?;
    let header = (first.get(..HEADER)).ok_or(Bad::Damaged(0, "the file is too short"))?;
    if !header.starts_with(MAGIC) {
        return Err(Bad::Damaged(0, "this is not a snapshot"));
    }
    let packed_bytes = Packed::new(first.clone(), &mut read_at).verify()?;
    let plain_bytes = check_header(meta, header, packed_bytes)?;
    if plain_bytes > plain_bytes_max {
        return Err(Bad::TooLarge(plain_bytes));
    }
    let mut packed = Packed::new(first, &mut read_at);
    let decompressed = zstd::Decoder::new(&mut packed).and_then(|decoder| {
        // One byte more than declared, to notice that there are more.
        let mut plain = decoder.take(plain_bytes + 1);
        let decoded = decode(&mut plain);
        io::copy(&mut plain, &mut io::sink())?;
        Ok((decoded, plain.limit()))
    });
    // The disk may have returned other bytes this time.
    packed.verify()?;
    match decompressed {
        Ok((decoded, 1)) => Ok(decoded),
        Ok(_) => Err(Bad::Damaged(
            32,
            "it decompresses to another size than declared",
        )),
        Err(_) => Err(Bad::Damaged(HEADER as u64, "it cannot be decompressed")),
    }
}

/// Returns the declared size of the decompressed content.
fn check_header(meta: SnapshotMeta, header: &[u8], found_bytes: u64) -> Result<u64, Bad> {
    let mut reader = Reader::new(&header[MAGIC.len()..]);
    let mut read = || {
        Some((
            reader.u32()?,
            reader.u32()?,
            reader.u64()?,
            reader.u64()?,
            reader.u64()?,
            reader.u64()?,
        ))
    };
    let (format, _, index, term, plain_bytes, packed_bytes) =
        read().ok_or(Bad::Damaged(0, "the file is too short"))?;
    if format > FORMAT {
        return Err(Bad::Format(format));
    }
    if (index, term) != (meta.index.0, meta.term.0) {
        return Err(Bad::Damaged(
            16,
            "its header has an unexpected index or term",
        ));
    }
    if packed_bytes != found_bytes {
        return Err(Bad::Damaged(40, "its size differs from the declared one"));
    }
    Ok(plain_bytes)
}

/// Compresses what is written to it into a file, and counts it. Beyond a limit it only counts.
struct Packer<'a, F> {
    file: &'a mut F,
    /// Holds what is not yet in the file.
    encoder: zstd::Encoder<'static, Vec<u8>>,
    /// The size and CRC of each piece in the file.
    pieces: Vec<(usize, u32)>,
    offset: u64,
    plain_bytes: u64,
    plain_bytes_max: u64,
    /// Kept here, since a serializer hides that the disk is full.
    error: Option<io::Error>,
}

impl<F: DiskFile> Write for Packer<'_, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.plain_bytes += bytes.len() as u64;
        if self.plain_bytes <= self.plain_bytes_max && self.error.is_none() {
            self.encoder.write_all(bytes)?;
        }
        let piece = self.encoder.get_mut();
        if piece.len() >= PIECE_BYTES {
            // One sync of the whole file would stall the log on the same disk.
            self.error = self
                .file
                .write_at(self.offset, piece)
                .and_then(|()| self.file.sync())
                .err();
            self.pieces.push((piece.len(), crc32c::crc32c(piece)));
            self.offset += piece.len() as u64;
            piece.clear();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Fills an empty file with what `write` produces, and returns its size before compression. If
/// that is above the limit, the file is unusable.
pub(crate) fn pack(
    meta: SnapshotMeta,
    file: &mut impl DiskFile,
    plain_bytes_max: u64,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<u64> {
    let mut packer = Packer {
        file,
        encoder: zstd::Encoder::new(Vec::new(), LEVEL)?,
        pieces: Vec::new(),
        offset: HEADER as u64,
        plain_bytes: 0,
        plain_bytes_max,
        error: None,
    };
    write(&mut packer)?;
    packer.error.map_or(Ok(()), Err)?;
    let last = packer.encoder.finish()?;
    let mut offset = HEADER as u64;
    let packed_bytes = packer.offset - offset + last.len() as u64;
    let mut header = encode_fields(meta, packer.plain_bytes, packed_bytes);
    // The hash begins with the sizes, so the pieces have to be read back.
    let mut hasher = blake3::Hasher::new();
    hasher.update(&header);
    for (size, crc) in packer.pieces {
        let piece = packer.file.read_at(offset, size)?;
        if crc32c::crc32c(&piece) != crc {
            return Err(io::Error::other("it reads back differently"));
        }
        hasher.update(&piece);
        offset += size as u64;
    }
    header.extend(hasher.update(&last).finalize().as_bytes());
    packer.file.write_at(0, &header)?;
    packer.file.write_at(offset, &last)?;
    Ok(packer.plain_bytes)
}
