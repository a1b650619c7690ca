//! A small sharded key-value store, as an example of a database that Quorate runs.
//!
//! Each node keeps a log for each shard, and followers pull it from the leader. The SDK's
//! `ReplicaHost` does the rest: it says when a majority has a write, answers polls, hands over,
//! splits, merges and deletes.
//!
//! In the asynchronous mode a leader answers before others have a write. The SDK saves the writes
//! that a failover leaves behind, and merges them by rules.
//!
//! Start with [`node`]. A real store would sync many writes at once, off the async threads.

pub mod client;
mod disk;
pub mod journal;
mod log;
mod merge;
pub mod node;
mod replication;
mod steps;
mod wire;

use quorate_client::{GroupName, ShardSpec};

/// The set of shards that the store keeps its keys in.
#[must_use]
pub fn set() -> GroupName {
    GroupName::new("store").expect("a constant, valid name")
}

/// How the store's shards are placed: three replicas, in three zones.
#[must_use]
pub fn spec(away_max_ms: u64) -> ShardSpec {
    ShardSpec {
        spread: Some("zone".to_owned()),
        away_max_ms,
        ..ShardSpec::default()
    }
}
