//! Encodings of the cores' types, on disk and between servers: log entries, snapshots, peer
//! messages, handshakes.
//!
//! An encoding is a format version, then postcard (docs/internals/storage.md#formats). Golden bytes
//! in `tests/golden/` keep old versions readable. Decoders expect hostile bytes: they limit sizes
//! and never panic. Deliberately absent: checksums (in `storage`) and framing (in the transport).

mod error;
mod handshake;
mod streamed;
mod versioned;

pub use error::CodecError;
pub use handshake::{Handshake, decode_handshake, encode_handshake};
pub use versioned::{
    copy_command, decode_entry, decode_peer, decode_snapshot, encode_entry, encode_peer,
    encode_snapshot, read_snapshot, write_snapshot,
};
