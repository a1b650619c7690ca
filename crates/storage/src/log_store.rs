//! [`LogStore`], the trait through which a server makes its log and vote durable.
//!
//! Owns: the contract that every implementation passes (`contract.rs`). Deliberately absent:
//! transactions, reads of entries ([`LogReader`](crate::LogReader)), and the meaning of entries.

use std::sync::Arc;

use quorate_types::{LogIndex, ReplicaId, Term};

use crate::StorageError;

/// One log entry as storage sees it: its position, and bytes that only the codec understands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its position. Consecutive records have consecutive indexes.
    pub index: LogIndex,
    /// The term in which it was proposed.
    pub term: Term,
    /// The encoded entry.
    pub bytes: Arc<[u8]>,
}

/// What a replica must never forget about elections (Raft thesis, section 3.8).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Vote {
    /// The highest term seen.
    pub term: Term,
    /// The candidate voted for in that term.
    pub voted_for: Option<ReplicaId>,
}

/// The durable state of a log when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// The last vote saved.
    pub vote: Vote,
    /// The index and term of the last purged entry, or zero. The log starts after it.
    pub purged: (LogIndex, Term),
    /// The records after `purged` that were [not loaded](crate::LogOptions::skip_through): the last
    /// index of each term among them.
    pub skipped: Vec<(LogIndex, Term)>,
    /// Every record after those, in order.
    pub records: Vec<Record>,
    /// Bytes cut off the end: the torn write of an unacknowledged batch.
    pub torn_bytes: u64,
}

/// A durable log that also stores the vote.
///
/// Operations become durable when [`sync`](Self::sync) returns, not before. After any error the
/// store is poisoned: stop the process, and reopen the log to learn what is durable. A failed sync
/// is never retried (protocol, section 7).
pub trait LogStore: Send {
    /// Appends records after the last one.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    ///
    /// # Panics
    /// If an index does not follow the last one.
    fn append(&mut self, records: &[Record]) -> Result<(), StorageError>;

    /// Removes every record from `from` on.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    fn truncate_suffix(&mut self, from: LogIndex) -> Result<(), StorageError>;

    /// Removes every record up to and including `through`, which has the term `term` and is covered
    /// by a durable snapshot. If `through` is beyond the last record, the log is then empty and
    /// starts after `through`.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    fn purge_prefix(&mut self, through: LogIndex, term: Term) -> Result<(), StorageError>;

    /// Replaces the vote.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    fn save_vote(&mut self, vote: Vote) -> Result<(), StorageError>;

    /// Rewrites the whole log, because its files are damaged; `records` are all its records. The
    /// next sync replaces the old files.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    ///
    /// # Panics
    /// If `records` are more or fewer than the log holds.
    fn rewrite(&mut self, records: &[Record]) -> Result<(), StorageError>;

    /// Makes everything given so far durable.
    ///
    /// # Errors
    /// [`StorageError`]: stop the process.
    fn sync(&mut self) -> Result<(), StorageError>;
}
