//! The key space: keys with revisions, transactions, and history until compaction.
//!
//! It has a revision of its own, from 1 as in etcd, which sessions, marks and groups' inner changes
//! do not move (docs/internals/key-space.md#revisions). Watches are elsewhere: they read the
//! changes of a version.

mod auth;
mod blob;
mod error;
pub(crate) mod group_key;
mod request;
mod value;
mod weight;

mod check;
mod store;

pub(crate) mod compact;
pub(crate) mod effort;
mod hash;
mod history;
pub(crate) mod image;
mod index;
mod read;
mod trim;
mod txn;

#[cfg(test)]
mod tests;

pub use auth::{Access, AuthChange, AuthStore, LeaseKeys, Permission, ROOT, Role, Secret, User};
pub use blob::Blob;
pub(crate) use blob::Bytes;
pub use check::check;
pub use error::{AuthError, KvError};
pub use request::{
    Compare, CompareResult, CompareTarget, DeleteRange, KeyRange, KeyValue, KvCaller, KvChange,
    KvOp, KvOpReply, Put, Range, RangeReply, SortOrder, SortTarget, Txn, TxnReply,
};
pub use store::{KvStore, OWN_PREFIX};
pub use value::Value;
