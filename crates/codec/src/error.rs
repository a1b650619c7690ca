//! [`CodecError`]: why bytes could not be decoded.

/// Bytes could not be decoded. Close the connection if they came from a peer; refuse to load a
/// file.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// There are no bytes.
    #[error("{what} is empty")]
    Empty {
        /// What was decoded.
        what: &'static str,
    },
    /// A newer release wrote them: upgrade this server.
    #[error(
        "{what} has format version {found}; this version reads up to {supported}: upgrade this server"
    )]
    Version {
        /// What was decoded.
        what: &'static str,
        /// The version found.
        found: u8,
        /// The newest version that this release reads.
        supported: u8,
    },
    /// They do not decode.
    #[error("{what} is malformed")]
    Malformed {
        /// What was decoded.
        what: &'static str,
        /// The decoder's error.
        #[source]
        source: postcard::Error,
    },
    /// A snapshot's state is refused.
    #[error(transparent)]
    State(#[from] quorate_coord::ImageError),
    /// Bytes are left over.
    #[error("{what} has {count} bytes too many")]
    Trailing {
        /// What was decoded.
        what: &'static str,
        /// How many are left over.
        count: usize,
    },
}
