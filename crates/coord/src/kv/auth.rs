//! Users, roles and their rights: part of the replicated state, by the rules of etcd's auth store
//! (docs/internals/key-space.md#users-and-tokens).
//!
//! The server hashes passwords, and makes and checks tokens. Here a hash is opaque bytes.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::{Blob, KeyRange};

mod change;
mod check;
mod cover;

#[cfg(test)]
mod tests;

pub use check::LeaseKeys;
use cover::Cover;

/// The name of the user, and of the role, with all rights.
pub const ROOT: &str = "root";

/// Bytes that are never logged or shown: a password's hash, or the key that signs tokens.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(Blob);

impl Secret {
    /// The bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl From<&[u8]> for Secret {
    fn from(bytes: &[u8]) -> Self {
        Self(Blob::from(bytes))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "({} secret bytes)", self.0.len())
    }
}

/// What a permission allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access {
    /// Reading.
    Read,
    /// Writing.
    Write,
    /// Both.
    ReadWrite,
}

/// A role's right to a range of keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permission {
    /// What it allows.
    pub access: Access,
    /// The keys.
    pub range: KeyRange,
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The hash of the password. `None`: the user can only authenticate by certificate.
    pub password: Option<Secret>,
    /// The names of the user's roles. `root` may be among them without existing as a role.
    pub roles: BTreeSet<Arc<str>>,
    /// Tokens made at an earlier revision of users and roles are void. Adding the user or changing
    /// the password sets this.
    pub tokens_from: u64,
}

/// A named set of permissions.
///
/// # Invariants
/// - `read` and `write` are derived from `permissions`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    permissions: Vec<Permission>,
    read: Cover,
    write: Cover,
}

impl Role {
    fn new(permissions: Vec<Permission>) -> Self {
        let ranges = |denied: Access| {
            let granted = permissions.iter().filter(move |p| p.access != denied);
            Cover::new(granted.map(|permission| &permission.range))
        };
        let (read, write) = (ranges(Access::Write), ranges(Access::Read));
        Self {
            permissions,
            read,
            write,
        }
    }

    /// The permissions, by key, and for one key in the order in which they were granted.
    #[must_use]
    pub fn permissions(&self) -> &[Permission] {
        &self.permissions
    }
}

/// A change of users and roles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthChange {
    /// Turns authentication on. Needs the user `root` with the role `root`.
    Enable {
        /// The key that signs tokens, drawn by the server. Ignored if authentication is already on.
        token_key: Secret,
    },
    /// Turns authentication off, which voids all tokens.
    Disable,
    /// Adds a user.
    AddUser {
        /// Its name.
        name: String,
        /// The hash of its password; `None` if it only authenticates by certificate.
        password: Option<Secret>,
    },
    /// Removes a user and voids its tokens.
    DeleteUser {
        /// Its name.
        name: String,
    },
    /// Changes a user's password and voids its tokens. A user without a password gets none.
    ChangePassword {
        /// Its name.
        name: String,
        /// The hash of the new password.
        password: Secret,
    },
    /// Gives a user a role.
    GrantRole {
        /// The user.
        user: String,
        /// The role.
        role: String,
    },
    /// Takes a role away from a user.
    RevokeRole {
        /// The user.
        user: String,
        /// The role.
        role: String,
    },
    /// Adds a role without permissions.
    AddRole {
        /// Its name.
        name: String,
    },
    /// Removes a role, also from its users.
    DeleteRole {
        /// Its name.
        name: String,
    },
    /// Gives a role a permission. Replaces the one for the same range.
    GrantPermission {
        /// The role.
        role: String,
        /// The permission.
        permission: Permission,
    },
    /// Removes a role's permission for exactly this range.
    RevokePermission {
        /// The role.
        role: String,
        /// The range.
        range: KeyRange,
    },
}

impl AuthChange {
    /// Roughly its encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let range_bytes = |range: &KeyRange| range.key.len() + range.range_end.len() + 16;
        let bytes = match self {
            Self::Enable { token_key } => token_key.0.len(),
            Self::Disable => 0,
            Self::AddUser { name, password } => {
                name.len() + password.as_ref().map_or(0, |hash| hash.0.len())
            }
            Self::ChangePassword { name, password } => name.len() + password.0.len(),
            Self::GrantRole { user, role } | Self::RevokeRole { user, role } => {
                user.len() + role.len()
            }
            Self::DeleteUser { name } | Self::AddRole { name } | Self::DeleteRole { name } => {
                name.len()
            }
            Self::GrantPermission { role, permission } => {
                role.len() + range_bytes(&permission.range)
            }
            Self::RevokePermission { role, range } => role.len() + range_bytes(range),
        };
        bytes + 16
    }
}

/// Users and roles. A clone shares structure, and the names, which can be long.
///
/// # Invariants
/// - `revision` starts at 1 and rises with every change but enabling, as in etcd.
/// - `token_key` is set exactly while authentication is on.
/// - No name is empty. No permission has an empty range or an empty key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub struct AuthStore {
    revision: u64,
    token_key: Option<Secret>,
    users: OrdMap<Arc<str>, Arc<User>>,
    roles: OrdMap<Arc<str>, Arc<Role>>,
}

impl Default for AuthStore {
    fn default() -> Self {
        Self::new()
    }
}

impl AuthStore {
    /// No users or roles; authentication is off.
    #[must_use]
    pub fn new() -> Self {
        Self {
            revision: 1,
            token_key: None,
            users: OrdMap::new(),
            roles: OrdMap::new(),
        }
    }

    /// Whether authentication is on, so that every caller must be a user.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.token_key.is_some()
    }

    /// How often users or roles changed, from 1.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The key that signs tokens, while authentication is on.
    #[must_use]
    pub fn token_key(&self) -> Option<&Secret> {
        self.token_key.as_ref()
    }

    /// A user.
    #[must_use]
    pub fn user(&self, name: &str) -> Option<&User> {
        self.users.get(name).map(Arc::as_ref)
    }

    /// All users, by name.
    pub fn users(&self) -> impl Iterator<Item = (&str, &User)> {
        self.users
            .iter()
            .map(|(name, user)| (name.as_ref(), user.as_ref()))
    }

    /// A role.
    #[must_use]
    pub fn role(&self, name: &str) -> Option<&Role> {
        self.roles.get(name).map(Arc::as_ref)
    }

    /// All roles, by name.
    pub fn roles(&self) -> impl Iterator<Item = (&str, &Role)> {
        self.roles
            .iter()
            .map(|(name, role)| (name.as_ref(), role.as_ref()))
    }

    /// Roughly how many users, roles or permissions a change copies or visits.
    pub(crate) fn effort(&self, change: &AuthChange) -> usize {
        match change {
            AuthChange::GrantRole { user, .. } | AuthChange::RevokeRole { user, .. } => {
                self.user(user).map_or(0, |it| it.roles.len())
            }
            AuthChange::GrantPermission { role, .. }
            | AuthChange::RevokePermission { role, .. } => {
                self.role(role).map_or(0, |it| it.permissions.len())
            }
            AuthChange::DeleteRole { .. } => self.users.len(),
            _ => 0,
        }
    }

    /// Skips revisions at a restore. Tokens name a revision, so both clusters must not reuse the
    /// same numbers.
    pub(crate) fn raise(&mut self, by: u64) {
        self.revision += by;
    }

    /// Whether a token made for the user at that revision is still valid.
    #[must_use]
    pub fn accepts_token_of(&self, user: &str, revision: u64) -> bool {
        revision <= self.revision
            && self
                .user(user)
                .is_some_and(|user| revision >= user.tokens_from)
    }
}

/// The stored form, without anything derived.
#[derive(Serialize, Deserialize)]
struct Stored {
    revision: u64,
    token_key: Option<Secret>,
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    users: OrdMap<Arc<str>, Arc<User>>,
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    roles: OrdMap<Arc<str>, Vec<Permission>>,
}

impl From<AuthStore> for Stored {
    fn from(store: AuthStore) -> Self {
        let roles = store.roles.iter();
        let roles = roles.map(|(name, role)| (name.clone(), role.permissions.clone()));
        Self {
            revision: store.revision,
            token_key: store.token_key,
            users: store.users,
            roles: roles.collect(),
        }
    }
}

impl TryFrom<Stored> for AuthStore {
    type Error = String;

    fn try_from(stored: Stored) -> Result<Self, String> {
        let Stored {
            revision,
            token_key,
            users,
            roles,
        } = stored;
        if revision == 0 {
            return Err("users and roles are at revision 0".into());
        }
        for (name, user) in &users {
            if name.is_empty() || user.tokens_from > revision {
                return Err(format!(
                    "user {name:?}: the name is empty, or its tokens are from a future revision"
                ));
            }
        }
        let mut filed = OrdMap::new();
        for (name, permissions) in roles {
            let sorted = permissions.is_sorted_by(|a, b| a.range.key <= b.range.key);
            let sound = permissions
                .iter()
                .all(|permission| cover::is_sound(&permission.range));
            if name.is_empty() || !sorted || !sound {
                return Err(format!(
                    "role {name:?}: the name is empty, or a permission is invalid"
                ));
            }
            filed.insert(name, Arc::new(Role::new(permissions)));
        }
        Ok(Self {
            revision,
            token_key,
            users,
            roles: filed,
        })
    }
}
