//! Requests to the key space, and its replies. Numbers that are signed in etcd are signed here, and
//! negative ones mean the same.

use std::cell::Cell;

use serde::{Deserialize, Deserializer, Serialize};

use super::{Blob, Value};

/// How deep transactions may be nested.
pub(super) const NESTED_MAX: usize = 100;

/// The user on whose behalf an operation runs, if authentication is on. Rights are checked when the
/// operation is applied, since they may change before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvCaller {
    /// The user's name.
    pub user: String,
    /// The revision of users and roles when the server identified the user. Refused if it is older
    /// than the current one.
    pub auth_revision: u64,
}

impl KvCaller {
    /// A server itself, with the rights of root. No client has this revision.
    #[must_use]
    pub fn server() -> Self {
        Self {
            user: super::ROOT.to_owned(),
            auth_revision: u64::MAX,
        }
    }
}

/// A key with its value and numbers.
#[derive(Clone, Debug, Default)]
pub struct KeyValue {
    /// The key.
    pub key: Blob,
    /// The value, whose bytes [`value`](Self::value) returns.
    pub value: Value,
    /// The revision that created the key after its last deletion.
    pub create_revision: u64,
    /// The revision that last changed the key.
    pub mod_revision: u64,
    /// How often the key was put since its creation, from 1.
    pub version: u64,
    /// The lease (session) that the key is attached to; 0 for none.
    pub lease: u64,
}

/// A range of keys, `[key, range_end)`, by etcd's rules: an empty end means the one key, an end of
/// one zero byte means no upper bound.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// The only or the first key.
    pub key: Blob,
    /// The end.
    pub range_end: Blob,
}

/// The order of an answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SortOrder {
    /// By key if the target is the key, otherwise ascending.
    #[default]
    None,
    /// Smallest first.
    Ascend,
    /// Largest first.
    Descend,
}

/// What an answer is sorted by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SortTarget {
    /// The key.
    #[default]
    Key,
    /// The version.
    Version,
    /// The create revision.
    Create,
    /// The mod revision.
    Mod,
    /// The value.
    Value,
}

/// A read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The keys.
    pub range: KeyRange,
    /// The revision to read at; the newest if not positive.
    pub revision: i64,
    /// The most keys to return; all if not positive.
    pub limit: i64,
    /// The order.
    pub sort_order: SortOrder,
    /// What to sort by.
    pub sort_target: SortTarget,
    /// Leave out the values.
    pub keys_only: bool,
    /// Return only the number of keys.
    pub count_only: bool,
    /// Only keys changed at or after this revision; 0 for all.
    pub min_mod_revision: i64,
    /// Only keys changed at or before this revision; 0 for all.
    pub max_mod_revision: i64,
    /// Only keys created at or after this revision; 0 for all.
    pub min_create_revision: i64,
    /// Only keys created at or before this revision; 0 for all.
    pub max_create_revision: i64,
}

/// A write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Put {
    /// The key.
    pub key: Blob,
    /// The value.
    pub value: Blob,
    /// The lease to attach the key to; 0 for none.
    pub lease: i64,
    /// Return the previous version.
    pub prev_kv: bool,
    /// Keep the current value.
    pub ignore_value: bool,
    /// Keep the current lease.
    pub ignore_lease: bool,
}

/// A deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteRange {
    /// The keys.
    pub range: KeyRange,
    /// Return the deleted versions.
    pub prev_kv: bool,
}

/// The result that a comparison must have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CompareResult {
    /// Equal.
    #[default]
    Equal,
    /// What the key has is greater.
    Greater,
    /// What the key has is less.
    Less,
    /// Different.
    NotEqual,
}

/// What to compare, and the value to compare it with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CompareTarget {
    /// The version.
    Version(i64),
    /// The create revision.
    Create(i64),
    /// The mod revision.
    Mod(i64),
    /// The value.
    Value(Blob),
    /// The lease.
    Lease(i64),
}

/// A condition. It must hold for all keys of the range. The numbers of a missing key count as 0,
/// and a comparison with its value always fails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compare {
    /// The expected result.
    pub result: CompareResult,
    /// What to compare.
    pub target: CompareTarget,
    /// The keys.
    pub range: KeyRange,
}

/// Reads and writes in one revision, on conditions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Txn {
    /// The conditions, which must all hold.
    pub compare: Vec<Compare>,
    /// The operations if they hold.
    pub success: Vec<KvOp>,
    /// The operations if they do not.
    pub failure: Vec<KvOp>,
}

thread_local! {
    /// How deep the transaction being decoded is. Without a limit, a few bytes per level would
    /// exhaust the stack.
    static NESTED: Cell<usize> = const { Cell::new(0) };
}

/// One level of nesting, until dropped.
struct Deeper;

impl Deeper {
    fn enter() -> Option<Self> {
        let depth = NESTED.get();
        (depth < NESTED_MAX).then(|| {
            NESTED.set(depth + 1);
            Self
        })
    }
}

impl Drop for Deeper {
    fn drop(&mut self) {
        NESTED.set(NESTED.get() - 1);
    }
}

impl<'de> Deserialize<'de> for Txn {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(rename = "Txn")]
        struct Read {
            compare: Vec<Compare>,
            success: Vec<KvOp>,
            failure: Vec<KvOp>,
        }
        let too_deep = || serde::de::Error::custom("transactions are nested too deeply");
        let _deeper = Deeper::enter().ok_or_else(too_deep)?;
        let read = Read::deserialize(from)?;
        Ok(Self {
            compare: read.compare,
            success: read.success,
            failure: read.failure,
        })
    }
}

/// An operation, alone or in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KvOp {
    /// A read.
    Range(Range),
    /// A write.
    Put(Put),
    /// A deletion.
    DeleteRange(DeleteRange),
    /// A nested transaction.
    Txn(Txn),
}

/// The result of a read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeReply {
    /// The versions found, in the requested order.
    pub kvs: Vec<KeyValue>,
    /// Whether the limit left some out.
    pub more: bool,
    /// How many keys the range has. As in etcd, the filters by revision do not count.
    pub count: u64,
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KvOpReply {
    /// A read's answer.
    Range(RangeReply),
    /// A put's.
    Put {
        /// The previous version, if requested.
        prev_kv: Option<KeyValue>,
    },
    /// A deletion's.
    DeleteRange {
        /// The number of deleted keys.
        deleted: u64,
        /// The deleted versions, if requested.
        prev_kvs: Vec<KeyValue>,
    },
    /// A nested transaction's.
    Txn(TxnReply),
}

/// The result of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxnReply {
    /// Whether the conditions held.
    pub succeeded: bool,
    /// The result of each operation.
    pub responses: Vec<KvOpReply>,
}

/// A change of one key, as watches receive it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KvChange {
    /// The key was put; this is its new version.
    Put(KeyValue),
    /// The key was deleted.
    Delete {
        /// The key.
        key: Blob,
        /// The revision that deleted it.
        mod_revision: u64,
    },
}
