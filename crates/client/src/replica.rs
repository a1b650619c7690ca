//! Hosts shards so that no acknowledged write is lost (docs/guides/replica-sets.md).
//!
//! A store brings its logs and its own way to copy them: it implements [`ReplicaStorage`] and
//! [`ReplicaLog`]. A [`ReplicaHost`] keeps the rules of `replica.proto` for it: it reopens
//! sessions, answers polls, confirms changes, hands over, splits, merges and deletes. Each copy is
//! a [`Replica`], through which the store reads, writes and follows.

mod core;
mod driver;
mod giving;
mod handle;
mod host;
mod lag;

use std::io;

use quorate_types::{DataId, DataPosition, FencingToken, Revision, ShardKey, Slots};

// For the simulator; not part of the stable API.
#[doc(hidden)]
pub use self::core::ReplicaCore;
pub use handle::Replica;
pub use host::{HostEvent, HostOptions, ReplicaHost};

/// A random id for a new copy.
#[must_use]
pub fn new_data_id() -> DataId {
    DataId(crate::backoff::random().u64(1..))
}

/// One copy of a shard. Whatever a method stores must be durable when it returns. After an error
/// the copy is not used again.
pub trait ReplicaLog {
    /// The id that [`new_data_id`] gave this copy when it was created.
    fn data_id(&self) -> DataId;

    /// The token of the last tenure that this copy joined, and the offset of its last write.
    fn position(&self) -> DataPosition;

    /// Joins this node's own tenure: the position gets this token, and keeps all writes.
    ///
    /// # Errors
    /// If the disk fails.
    fn begin(&mut self, token: FencingToken) -> io::Result<()>;

    /// Replaces all keys in `slots` by those of `from`, by writes that followers copy. The offset
    /// must rise, even if there are no keys. The node answers no poll meanwhile, so for large
    /// shards link files instead of copying keys.
    ///
    /// # Errors
    /// If the disk fails.
    fn take_slots(&mut self, slots: Slots, from: &Self) -> io::Result<()>;

    /// The last value of [`store_confirmed`](Self::store_confirmed), or zero.
    fn confirmed(&self) -> Revision;

    /// Stores a number, by which a restored cluster notices that its snapshot is out of date.
    ///
    /// # Errors
    /// If the disk fails.
    fn store_confirmed(&mut self, version: Revision) -> io::Result<()>;
}

/// A node's disk. Its methods may block.
pub trait ReplicaStorage: Send + Sync + 'static {
    /// A copy on it.
    type Log: ReplicaLog + Send + 'static;

    /// All copies of the set.
    ///
    /// # Errors
    /// If the disk fails.
    fn list(&self) -> io::Result<Vec<ShardKey>>;

    /// Opens a copy, or creates an empty one with a new [`DataId`].
    ///
    /// # Errors
    /// If the disk fails.
    fn open(&self, shard: &ShardKey) -> io::Result<Self::Log>;

    /// Deletes a copy, if it exists.
    ///
    /// # Errors
    /// If the disk fails, or its tail cannot be saved. The host tries again every ten seconds.
    fn delete(&self, shard: &ShardKey) -> io::Result<()>;
}
