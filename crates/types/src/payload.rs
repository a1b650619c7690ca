//! The log's payload, as consensus sees it.

use std::fmt;

/// What the replicated state machine puts in log entries. Consensus knows only its size.
pub trait Payload: Clone + fmt::Debug + PartialEq {
    /// About the memory that it takes, which is no less than its encoded size.
    fn size_bytes(&self) -> usize;
}
