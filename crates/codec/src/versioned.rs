//! One format version byte, then postcard.
//!
//! The version follows from the feature level that the content needs. So until a cluster's level is
//! raised, nothing is written or sent that its older members cannot read (protocol, section 8).

use std::io::{BufWriter, Read, Write};
use std::ops::RangeInclusive;

use postcard::de_flavors::Flavor;
use quorate_consensus::{Entry, SnapshotMeta};
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, State, format_of};
use quorate_replica::{PeerMessage, level_of};
use quorate_types::FeatureLevel;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::CodecError;
use crate::streamed::Streamed;

/// The versions of entries, snapshots and peer messages.
const FORMATS: RangeInclusive<u8> = format_of(FEATURE_LEVEL_FIRST)..=format_of(FEATURE_LEVEL_MAX);
/// The version of handshakes. It never changes, so that older servers can read and refuse them.
const HANDSHAKE_FORMAT: u8 = 1;
/// Most entries and messages fit into this, so their buffer need not grow.
const USUAL_BYTES: usize = 512;

fn encode_as<T: Serialize>(format: u8, value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_BYTES);
    bytes.push(format);
    // `to_extend` would copy keys and values byte by byte.
    postcard::to_io(value, bytes).expect("encoding to memory of plain data cannot fail")
}

fn encode<T: Serialize>(level: FeatureLevel, value: &T) -> Vec<u8> {
    encode_as(format_of(level), value)
}

pub(crate) fn encode_handshake<T: Serialize>(value: &T) -> Vec<u8> {
    encode_as(HANDSHAKE_FORMAT, value)
}

fn check_format(
    formats: RangeInclusive<u8>,
    what: &'static str,
    found: u8,
) -> Result<(), CodecError> {
    match formats.contains(&found) {
        true => Ok(()),
        false => Err(CodecError::Version {
            what,
            found,
            supported: *formats.end(),
        }),
    }
}

fn decode_as<T: DeserializeOwned>(
    formats: RangeInclusive<u8>,
    what: &'static str,
    bytes: &[u8],
) -> Result<T, CodecError> {
    let (&found, body) = bytes.split_first().ok_or(CodecError::Empty { what })?;
    check_format(formats, what, found)?;
    let (value, rest) =
        postcard::take_from_bytes(body).map_err(|source| CodecError::Malformed { what, source })?;
    match rest.len() {
        0 => Ok(value),
        count => Err(CodecError::Trailing { what, count }),
    }
}

/// Decodes a value whose content determines the level that it needs.
fn decode<T: DeserializeOwned>(
    what: &'static str,
    bytes: &[u8],
    level: impl Fn(&T) -> FeatureLevel,
) -> Result<T, CodecError> {
    let value = decode_as(FORMATS, what, bytes)?;
    let (found, supported) = (format_of(level(&value)), *FORMATS.end());
    if found > supported {
        return Err(CodecError::Version {
            what,
            found,
            supported,
        });
    }
    Ok(value)
}

pub(crate) fn decode_handshake<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    decode_as(HANDSHAKE_FORMAT..=HANDSHAKE_FORMAT, "handshake", bytes)
}

/// Encodes a log entry.
#[must_use]
pub fn encode_entry(entry: &Entry<Envelope>) -> Vec<u8> {
    encode(level_of(entry), entry)
}

/// Decodes a log entry.
///
/// # Errors
/// [`CodecError`]: the log is damaged or from a newer release; do not start.
pub fn decode_entry(bytes: &[u8]) -> Result<Entry<Envelope>, CodecError> {
    decode("log entry", bytes, level_of)
}

/// A copy of a command that shares no memory with it.
///
/// # Errors
/// [`CodecError`]: the command exceeds a limit of its decoder.
pub fn copy_command(command: &Command) -> Result<Command, CodecError> {
    decode_as(FORMATS, "command", &encode(FEATURE_LEVEL_MAX, command))
}

/// Encodes a message to a peer.
#[must_use]
pub fn encode_peer(message: &PeerMessage) -> Vec<u8> {
    encode(message.feature_level(), message)
}

/// Decodes a peer's message.
///
/// # Errors
/// [`CodecError`]: close the connection.
pub fn decode_peer(bytes: &[u8]) -> Result<PeerMessage, CodecError> {
    decode("peer message", bytes, PeerMessage::feature_level)
}

/// Encodes a snapshot.
#[must_use]
pub fn encode_snapshot(meta: &SnapshotMeta, state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_snapshot(meta, state, &mut bytes).expect("writing to memory cannot fail");
    bytes
}

/// Writes an encoded snapshot piece by piece, so that it need not fit into memory as a whole.
///
/// # Errors
/// Those of the writer.
pub fn write_snapshot(
    meta: &SnapshotMeta,
    state: &State,
    to: &mut dyn Write,
) -> std::io::Result<()> {
    // Postcard writes byte by byte.
    let mut to = BufWriter::new(to);
    to.write_all(&[format_of(state.feature_level())])?;
    postcard::to_io(&(meta, state), &mut to).map_err(std::io::Error::other)?;
    to.flush()
}

/// Decodes a snapshot, and checks its state as a whole.
///
/// # Errors
/// [`CodecError`]: the snapshot is damaged or from a newer release; fetch another, or do not start.
pub fn decode_snapshot(mut bytes: &[u8]) -> Result<(SnapshotMeta, State), CodecError> {
    read_snapshot(&mut bytes)
}

/// Decodes a snapshot piece by piece, so that only its state takes memory.
///
/// # Errors
/// Those of [`decode_snapshot`]. A reader that fails counts as one that has ended.
pub fn read_snapshot(from: &mut dyn Read) -> Result<(SnapshotMeta, State), CodecError> {
    let what = "snapshot";
    let malformed = |source| CodecError::Malformed { what, source };
    let mut from = Streamed::new(from);
    let found = from.pop().map_err(|_| CodecError::Empty { what })?;
    check_format(FORMATS, what, found)?;
    let mut decoder = postcard::Deserializer::from_flavor(from);
    let meta = SnapshotMeta::deserialize(&mut decoder).map_err(malformed)?;
    let state = State::load(&mut decoder).map_err(malformed)??;
    match decoder.finalize().map_err(malformed)? as usize {
        0 => Ok((meta, state)),
        count => Err(CodecError::Trailing { what, count }),
    }
}
