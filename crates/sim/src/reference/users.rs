//! Users, roles, and their permissions on keys.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::kv::{
    Access, AuthChange, AuthError, AuthStore, KeyRange, KvCaller, KvOp, Permission, ROOT,
};

use super::keys::is_in;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct User {
    roles: BTreeSet<String>,
    tokens_from: u64,
}

/// Users and roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Users {
    is_enabled: bool,
    revision: u64,
    users: BTreeMap<String, User>,
    roles: BTreeMap<String, Vec<Permission>>,
}

impl Default for Users {
    fn default() -> Self {
        Self {
            is_enabled: false,
            revision: 1,
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
        }
    }
}

impl Users {
    /// The number of changes, starting at 1.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Applies a change.
    ///
    /// # Errors
    /// The refusal; nothing has changed.
    pub fn change(
        &mut self,
        caller: Option<&KvCaller>,
        change: &AuthChange,
    ) -> Result<(), AuthError> {
        self.check_root(caller)?;
        let mut next = self.clone();
        next.revision += 1;
        let revision = next.revision;
        let is_enabled = self.is_enabled;
        let is_taken_from_root = |taken: bool| match taken && is_enabled {
            true => Err(AuthError::InvalidManagement),
            false => Ok(()),
        };
        match change {
            AuthChange::Enable { .. } => {
                let root = self.users.get(ROOT).ok_or(AuthError::RootUserMissing);
                if !is_enabled && !root?.roles.contains(ROOT) {
                    return Err(AuthError::RootRoleMissing);
                }
                self.is_enabled = true;
                return Ok(());
            }
            AuthChange::Disable if !is_enabled => return Ok(()),
            AuthChange::Disable => next.is_enabled = false,
            AuthChange::AddUser { name, .. } => {
                let user = User {
                    roles: BTreeSet::new(),
                    tokens_from: revision,
                };
                if next.users.insert(name.clone(), user).is_some() {
                    return Err(AuthError::UserExists);
                }
            }
            AuthChange::DeleteUser { name } => {
                is_taken_from_root(name == ROOT)?;
                next.users.remove(name).ok_or(AuthError::UserNotFound)?;
            }
            AuthChange::ChangePassword { name, .. } => next.user(name)?.tokens_from = revision,
            AuthChange::GrantRole { user, role } => {
                let is_there = role == ROOT || self.roles.contains_key(role);
                let roles = &mut next.user(user)?.roles;
                if !is_there {
                    return Err(AuthError::RoleNotFound);
                }
                if !roles.insert(role.clone()) {
                    return Ok(());
                }
            }
            AuthChange::RevokeRole { user, role } => {
                is_taken_from_root(user == ROOT && role == ROOT)?;
                if !next.user(user)?.roles.remove(role) {
                    return Err(AuthError::RoleNotGranted);
                }
            }
            AuthChange::AddRole { name } => {
                if next.roles.insert(name.clone(), Vec::new()).is_some() {
                    return Err(AuthError::RoleExists);
                }
            }
            AuthChange::DeleteRole { name } => {
                is_taken_from_root(name == ROOT)?;
                next.roles.remove(name).ok_or(AuthError::RoleNotFound)?;
                for user in next.users.values_mut() {
                    user.roles.remove(name);
                }
            }
            AuthChange::GrantPermission { role, permission } => {
                let role = next.roles.get_mut(role).ok_or(AuthError::RoleNotFound)?;
                role.retain(|known| known.range != permission.range);
                role.push(permission.clone());
            }
            AuthChange::RevokePermission { role, range } => {
                let role = next.roles.get_mut(role).ok_or(AuthError::RoleNotFound)?;
                let before = role.len();
                role.retain(|known| known.range != *range);
                if role.len() == before {
                    return Err(AuthError::PermissionNotGranted);
                }
            }
        }
        *self = next;
        Ok(())
    }

    fn user(&mut self, name: &str) -> Result<&mut User, AuthError> {
        self.users.get_mut(name).ok_or(AuthError::UserNotFound)
    }

    fn roles_of(&self, user: &str) -> impl Iterator<Item = &str> {
        let user = self.users.get(user).into_iter();
        user.flat_map(|user| user.roles.iter().map(String::as_str))
    }

    /// Checks that the caller is known, if authentication is on.
    ///
    /// # Errors
    /// The refusal.
    pub fn check_known(&self, caller: Option<&KvCaller>) -> Result<(), AuthError> {
        match caller {
            None if self.is_enabled => Err(AuthError::UserEmpty),
            _ => Ok(()),
        }
    }

    fn check_root(&self, caller: Option<&KvCaller>) -> Result<(), AuthError> {
        self.check_known(caller)?;
        let user = caller.map_or("", |caller| &caller.user);
        let is_root = !self.is_enabled || self.roles_of(user).any(|role| role == ROOT);
        is_root.then_some(()).ok_or(AuthError::PermissionDenied)
    }

    /// Checks that the caller may read, or write, all keys of a range.
    ///
    /// # Errors
    /// The refusal.
    pub fn check_range(
        &self,
        caller: Option<&KvCaller>,
        range: &KeyRange,
        denied: Access,
    ) -> Result<(), AuthError> {
        self.check_known(caller)?;
        let Some(caller) = caller.filter(|_| self.is_enabled) else {
            return Ok(());
        };
        if caller.auth_revision < self.revision {
            return Err(AuthError::OldRevision);
        }
        if self.roles_of(&caller.user).any(|role| role == ROOT) {
            return Ok(());
        }
        let roles = self.roles_of(&caller.user);
        let granted: Vec<&KeyRange> = roles
            .filter_map(|role| self.roles.get(role))
            .flatten()
            .filter(|permission| permission.access != denied)
            .map(|permission| &permission.range)
            .collect();
        // Permissions only change where a granted range begins or ends.
        let mut points = vec![range.key.to_vec()];
        for granted in &granted {
            let next = [&*granted.key, &[0]].concat();
            points.extend([granted.key.to_vec(), granted.range_end.to_vec(), next]);
        }
        let mut asked = points.iter().filter(|key| is_in(range, key));
        let is_granted = |key: &Vec<u8>| granted.iter().any(|range| is_in(range, key));
        asked
            .all(is_granted)
            .then_some(())
            .ok_or(AuthError::PermissionDenied)
    }

    /// Checks that the caller may do an operation, whichever branch its conditions choose.
    ///
    /// # Errors
    /// The refusal.
    pub fn check_op(
        &self,
        caller: Option<&KvCaller>,
        op: &KvOp,
        keys_of: &dyn Fn(u64) -> Vec<KeyRange>,
    ) -> Result<(), AuthError> {
        let may_read = |range: &KeyRange| self.check_range(caller, range, Access::Write);
        let may_write = |range: &KeyRange| self.check_range(caller, range, Access::Read);
        match op {
            KvOp::Range(asked) => may_read(&asked.range),
            KvOp::Put(put) => {
                let key = KeyRange {
                    key: put.key.clone(),
                    ..KeyRange::default()
                };
                may_write(&key)?;
                self.check_lease(caller, &keys_of(put.lease.cast_unsigned()))?;
                if put.prev_kv { may_read(&key) } else { Ok(()) }
            }
            KvOp::DeleteRange(delete) => {
                may_write(&delete.range)?;
                if delete.prev_kv {
                    may_read(&delete.range)?;
                }
                Ok(())
            }
            KvOp::Txn(txn) => {
                let compared = txn.compare.iter();
                compared
                    .map(|compare| may_read(&compare.range))
                    .chain(
                        txn.success
                            .iter()
                            .chain(&txn.failure)
                            .map(|op| self.check_op(caller, op, keys_of)),
                    )
                    .collect()
            }
        }
    }

    /// Checks that the caller may revoke a lease or attach a key: it must have write permission on
    /// all of the lease's keys.
    ///
    /// # Errors
    /// The refusal.
    pub fn check_lease(
        &self,
        caller: Option<&KvCaller>,
        keys: &[KeyRange],
    ) -> Result<(), AuthError> {
        self.check_known(caller)?;
        if self.check_root(caller).is_ok() {
            return Ok(());
        }
        let mut keys = keys.iter();
        keys.try_for_each(|key| self.check_range(caller, key, Access::Read))
    }

    /// Describes how the shipping code's users differ from these, if they do.
    #[must_use]
    pub fn difference(&self, found: &AuthStore) -> Option<String> {
        let sorted = |permissions: &[Permission]| {
            let mut sorted: Vec<String> = permissions.iter().map(|p| format!("{p:?}")).collect();
            sorted.sort();
            sorted
        };
        let users: BTreeMap<String, User> = found
            .users()
            .map(|(name, user)| {
                let roles = user.roles.iter().map(ToString::to_string).collect();
                let tokens_from = user.tokens_from;
                (name.to_owned(), User { roles, tokens_from })
            })
            .collect();
        let roles: Vec<_> = found
            .roles()
            .map(|(name, role)| (name, sorted(role.permissions())))
            .collect();
        let expected: Vec<_> = self
            .roles
            .iter()
            .map(|(name, role)| (name.as_str(), sorted(role)))
            .collect();
        let is_same = users == self.users
            && roles == expected
            && (found.revision(), found.is_enabled()) == (self.revision, self.is_enabled);
        (!is_same).then(|| format!("{found:?} should be {self:?}"))
    }

    /// The users' names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.users.keys().map(String::as_str)
    }

    /// Whether a user's token, made at a revision, is still valid.
    #[must_use]
    pub fn accepts_token_of(&self, user: &str, revision: u64) -> bool {
        let from = self.users.get(user).map(|user| user.tokens_from);
        revision <= self.revision && from.is_some_and(|from| from <= revision)
    }
}
