//! ZooKeeper's protocol on top of the replicated [`tree`] (docs/internals/zookeeper.md).
//!
//! [`wire`] has the messages. A server drives one [`Connection`] for each socket, and one
//! [`Watches`] for all of them. [`Client`] is for imports, benchmarks and tests.
//!
//! Deliberately absent: sockets, clocks and randomness, so that the simulator runs this code.

mod client;
mod connection;
mod watches;
pub mod wire;

pub use client::{Client, ClientError, Incoming};
pub use connection::{
    Call, Closed, Connection, Output, Peer, TIMEOUT_MS_MAX, TIMEOUT_MS_MIN, View, digest_of,
};
pub use quorate_coord::tree;
pub use watches::{ConnectionId, Watches};
