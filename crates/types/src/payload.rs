//! The log's payload, as consensus sees it.

use std::fmt;

/// What the replicated state machine puts in log entries. Consensus knows only its size.
pub trait Payload: Clone + fmt::Debug + PartialEq {
    /// Its approximate size in memory. Flow control uses it for the encoded size too.
    fn size_bytes(&self) -> usize;
}
