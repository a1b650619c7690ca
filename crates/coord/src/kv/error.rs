//! Why the key space refused a request. Nothing was changed then. The server turns each into the
//! code and text that etcd's clients match on.

use quorate_text::AUTHENTICATION_FAILED;
use quorate_types::READ_ONLY_KEY_WORDS;
use serde::{Deserialize, Serialize};

/// A refusal by the key space, its leases or its users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum KvError {
    /// The key is empty.
    #[error("the key is empty")]
    EmptyKey,
    /// A put with `ignore_value` has a value.
    #[error("a value was given together with ignore_value")]
    ValueProvided,
    /// A put with `ignore_lease` has a lease.
    #[error("a lease was given together with ignore_lease")]
    LeaseProvided,
    /// A put with `ignore_value` or `ignore_lease` names a key that does not exist.
    #[error("the key does not exist")]
    KeyNotFound,
    /// A transaction writes a key twice.
    #[error("the transaction writes a key twice")]
    DuplicateKey,
    /// The transaction, or one nested in it, has too many operations.
    #[error("the transaction holds {found} operations, at most {max} are allowed")]
    TooManyOps {
        /// The number found.
        found: u64,
        /// The number allowed.
        max: u64,
    },
    /// The revision was compacted.
    #[error("revision {asked} was compacted (through {compacted})")]
    Compacted {
        /// The requested revision.
        asked: u64,
        /// The last compaction's revision.
        compacted: u64,
    },
    /// The revision does not exist yet.
    #[error("revision {asked} is in the future (now {now})")]
    FutureRevision {
        /// The requested revision.
        asked: u64,
        /// The newest revision.
        now: u64,
    },
    /// The lease does not exist, or has ended.
    #[error("lease {lease} does not exist")]
    LeaseNotFound {
        /// Its id.
        lease: u64,
    },
    /// A lease or session with that id exists.
    #[error("lease {lease} already exists")]
    LeaseExists {
        /// Its id.
        lease: u64,
    },
    /// The lease is a node's session, which this API neither revokes nor keeps alive. Use `quorate
    /// session revoke`.
    #[error("lease {lease} is the session of node {node}; this API cannot end or renew it")]
    LeaseIsNode {
        /// Its id.
        lease: u64,
        /// The node.
        node: String,
    },
    /// The TTL is over the limit.
    #[error("the TTL is too large")]
    TtlTooLarge,
    /// Only the state machine writes this key.
    #[error("{key:?} is below /quorate/, {READ_ONLY_KEY_WORDS}")]
    ReadOnlyKey {
        /// The key, as text.
        key: String,
    },
    /// The key space is full: a server raised the alarm `NOSPACE`. Delete, compact, then disarm the
    /// alarm.
    #[error("the key space is full: it holds {found} bytes")]
    NoSpace {
        /// The bytes in use.
        found: u64,
    },
    /// The alarm `CORRUPT` is on, because a server's data differ from the others'. Writes are
    /// refused until it is disarmed.
    #[error("the alarm CORRUPT is on: the key space accepts no writes")]
    Corrupt,
    /// The id of a lease is not a positive signed number. For 0, the server draws one before this
    /// check.
    #[error("the id of a lease is from 1 to {max}, not {found}")]
    LeaseIdOutOfBounds {
        /// The id.
        found: u64,
        /// The largest id allowed.
        max: u64,
    },
    /// A refusal by the rules of users and roles.
    #[error(transparent)]
    Auth(#[from] AuthError),
}

/// A refusal by the rules of users and roles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AuthError {
    /// Authentication cannot be enabled without the user `root`.
    #[error("root user does not exist")]
    RootUserMissing,
    /// Authentication cannot be enabled while the user `root` lacks the role `root`.
    #[error("root user does not have root role")]
    RootRoleMissing,
    /// The user exists.
    #[error("user name already exists")]
    UserExists,
    /// The user's name is empty, or the caller is not a user.
    #[error("user name is empty")]
    UserEmpty,
    /// There is no such user.
    #[error("user name not found")]
    UserNotFound,
    /// The role exists.
    #[error("role name already exists")]
    RoleExists,
    /// There is no such role.
    #[error("role name not found")]
    RoleNotFound,
    /// The role's name is empty.
    #[error("role name is empty")]
    RoleEmpty,
    /// The name or the password is wrong.
    #[error("{AUTHENTICATION_FAILED}, invalid user ID or password")]
    AuthFailed,
    /// A password is missing where one is needed.
    #[error("no password given for the user")]
    NoPasswordUser,
    /// The caller lacks the right.
    #[error("permission denied")]
    PermissionDenied,
    /// The user does not have the role.
    #[error("role is not granted to the user")]
    RoleNotGranted,
    /// The role does not have the permission.
    #[error("permission is not granted to the role")]
    PermissionNotGranted,
    /// The permission is missing or malformed.
    #[error("permission not given")]
    PermissionNotGiven,
    /// Authentication is not enabled.
    #[error("authentication is not enabled")]
    NotEnabled,
    /// The token is not valid, or has ended.
    #[error("invalid auth token")]
    InvalidToken,
    /// Users or roles changed after the caller's rights were looked up.
    #[error("revision of auth store is old")]
    OldRevision,
    /// The user or role `root` cannot be removed while authentication is on, or a permission's
    /// range is invalid.
    #[error("invalid auth management")]
    InvalidManagement,
}
