//! Checks of rights. As in versions of etcd after 3.4, nested transactions, and leases and previous
//! values of puts within transactions, are checked like any other operation.

use std::collections::BTreeSet;

use super::cover::{Cover, End};
use super::{AuthStore, ROOT, User, cover};
use crate::kv::{AuthError, Blob, KeyRange, KvCaller, KvOp, Put};

/// Looks up a lease's first key from a key on.
pub type LeaseKeys<'a> = &'a dyn Fn(u64, Blob) -> Option<Blob>;

#[derive(Clone, Copy)]
enum Right {
    Read,
    Write,
}

fn is_root(user: &User) -> bool {
    user.roles.contains(ROOT)
}

impl AuthStore {
    /// Whether the caller is a user.
    ///
    /// # Errors
    /// [`AuthError::UserEmpty`]: authenticate first.
    pub fn check_known(&self, caller: Option<&KvCaller>) -> Result<(), AuthError> {
        if self.is_enabled() {
            known(caller)?;
        }
        Ok(())
    }

    /// Whether the caller has the role `root`.
    ///
    /// # Errors
    /// [`AuthError::UserEmpty`] or [`AuthError::PermissionDenied`].
    pub fn check_admin(&self, caller: Option<&KvCaller>) -> Result<(), AuthError> {
        if !self.is_enabled() {
            return Ok(());
        }
        let caller = known(caller)?;
        match self.user(&caller.user) {
            Some(user) if is_root(user) => Ok(()),
            _ => Err(AuthError::PermissionDenied),
        }
    }

    /// Whether the caller may read the keys.
    ///
    /// # Errors
    /// [`AuthError`]: the caller is unknown, or lacks the right.
    pub fn check_range(
        &self,
        caller: Option<&KvCaller>,
        range: &KeyRange,
    ) -> Result<(), AuthError> {
        self.check(caller, range, Right::Read)
    }

    /// Whether the caller may run the operation, with everything nested in it.
    ///
    /// # Errors
    /// [`AuthError`]: the caller is unknown, or lacks the right.
    pub fn check_op(
        &self,
        caller: Option<&KvCaller>,
        op: &KvOp,
        lease_keys: LeaseKeys<'_>,
    ) -> Result<(), AuthError> {
        if !self.is_enabled() {
            return Ok(());
        }
        self.check_nested(caller, op, lease_keys, &mut BTreeSet::new())
    }

    /// Skips the leases in `checked`, since checking one can take thousands of look-ups.
    fn check_nested(
        &self,
        caller: Option<&KvCaller>,
        op: &KvOp,
        lease_keys: LeaseKeys<'_>,
        checked: &mut BTreeSet<u64>,
    ) -> Result<(), AuthError> {
        match op {
            KvOp::Range(range) => self.check(caller, &range.range, Right::Read),
            KvOp::Put(put) => self.check_put(caller, put, lease_keys, checked),
            KvOp::DeleteRange(delete) => {
                self.check(caller, &delete.range, Right::Write)?;
                if delete.prev_kv {
                    self.check(caller, &delete.range, Right::Read)?;
                }
                Ok(())
            }
            KvOp::Txn(txn) => {
                for compare in &txn.compare {
                    self.check(caller, &compare.range, Right::Read)?;
                }
                txn.success
                    .iter()
                    .chain(&txn.failure)
                    .try_for_each(|op| self.check_nested(caller, op, lease_keys, checked))
            }
        }
    }

    /// Whether the caller may end a lease, keep it alive, or attach a key to it. That needs the
    /// right to write all its keys.
    ///
    /// # Errors
    /// [`AuthError`]: the caller is unknown, or lacks the right.
    pub fn check_lease(
        &self,
        caller: Option<&KvCaller>,
        lease: u64,
        lease_keys: LeaseKeys<'_>,
    ) -> Result<(), AuthError> {
        self.check_keys(caller, lease, lease_keys, Right::Write)
    }

    /// Whether the caller may see the keys of a lease.
    ///
    /// # Errors
    /// [`AuthError`]: the caller is unknown, or lacks the right.
    pub fn check_lease_read(
        &self,
        caller: Option<&KvCaller>,
        lease: u64,
        lease_keys: LeaseKeys<'_>,
    ) -> Result<(), AuthError> {
        self.check_keys(caller, lease, lease_keys, Right::Read)
    }

    /// Whether the caller may see a user: root may see all, others only themselves.
    ///
    /// # Errors
    /// [`AuthError`]: the caller is unknown, or lacks the right.
    pub fn check_user(&self, caller: Option<&KvCaller>, name: &str) -> Result<(), AuthError> {
        match self.check_admin(caller) {
            // As in etcd, a caller without a user may ask about the user without a name, who does
            // not exist.
            Err(_) if caller.map_or("", |caller| &caller.user) == name => Ok(()),
            result => result,
        }
    }

    /// Whether the caller may see a role: root may see all, others only their own.
    ///
    /// # Errors
    /// [`AuthError`]: the caller is unknown, or lacks the right.
    pub fn check_role(&self, caller: Option<&KvCaller>, role: &str) -> Result<(), AuthError> {
        let user = caller.and_then(|caller| self.user(&caller.user));
        match self.check_admin(caller) {
            Err(_) if user.is_some_and(|user| user.roles.contains(role)) => Ok(()),
            result => result,
        }
    }

    fn check_put(
        &self,
        caller: Option<&KvCaller>,
        put: &Put,
        lease_keys: LeaseKeys<'_>,
        checked: &mut BTreeSet<u64>,
    ) -> Result<(), AuthError> {
        let range = point(put.key.clone());
        self.check(caller, &range, Right::Write)?;
        // Callers who may not write all keys of a lease cannot revoke it, so they must not attach a
        // key to it either.
        if let Ok(lease) = u64::try_from(put.lease)
            && lease != 0
            && checked.insert(lease)
        {
            self.check_lease(caller, lease, lease_keys)?;
        }
        if put.prev_kv {
            self.check(caller, &range, Right::Read)?;
        }
        Ok(())
    }

    /// Whether a user who is not the caller may write a key.
    pub(crate) fn check_writer(&self, user: &str, key: &Blob) -> Result<(), AuthError> {
        let user = KvCaller {
            user: user.to_owned(),
            auth_revision: self.revision(),
        };
        self.check(Some(&user), &point(key.clone()), Right::Write)
    }

    fn check_keys(
        &self,
        caller: Option<&KvCaller>,
        lease: u64,
        lease_keys: LeaseKeys<'_>,
        right: Right,
    ) -> Result<(), AuthError> {
        if self.check_admin(caller).is_ok() {
            return Ok(());
        }
        self.check_known(caller)?;
        // One look-up for each permitted interval: a lease may have a million keys.
        let mut from = End::Before(Blob::default());
        while let End::Before(at) = from
            && let Some(key) = lease_keys(lease, at)
        {
            self.check(caller, &point(key.clone()), right)?;
            let user = self
                .user(&known(caller)?.user)
                .ok_or(AuthError::PermissionDenied)?;
            let ends = self
                .covers(user, right)
                .filter_map(|it| Some(it.holding(&key)?.1));
            from = ends.max().ok_or(AuthError::PermissionDenied)?.clone();
        }
        Ok(())
    }

    /// The number of the caller's roles, and of the key intervals that they may write. Every check
    /// visits each role, and the check of a lease does one look-up per interval at most.
    pub(crate) fn roles_and_intervals(&self, caller: Option<&KvCaller>) -> (usize, usize) {
        let user = caller.and_then(|it| self.user(&it.user));
        user.filter(|it| self.is_enabled() && !is_root(it))
            .map_or((0, 0), |user| {
                let intervals = self.covers(user, Right::Write).map(Cover::interval_count);
                (user.roles.len(), intervals.sum())
            })
    }

    fn covers<'a>(
        &'a self,
        user: &'a User,
        right: Right,
    ) -> impl Iterator<Item = &'a Cover> + Clone {
        let roles = user.roles.iter().filter_map(|name| self.role(name));
        roles.map(move |role| match right {
            Right::Read => &role.read,
            Right::Write => &role.write,
        })
    }

    fn check(
        &self,
        caller: Option<&KvCaller>,
        range: &KeyRange,
        right: Right,
    ) -> Result<(), AuthError> {
        if !self.is_enabled() {
            return Ok(());
        }
        let caller = known(caller)?;
        if caller.auth_revision < self.revision() {
            return Err(AuthError::OldRevision);
        }
        let user = self.user(&caller.user).ok_or(AuthError::PermissionDenied)?;
        if is_root(user) || cover::holds(&self.covers(user, right), range) {
            return Ok(());
        }
        Err(AuthError::PermissionDenied)
    }
}

fn known(caller: Option<&KvCaller>) -> Result<&KvCaller, AuthError> {
    caller
        .filter(|caller| !caller.user.is_empty())
        .ok_or(AuthError::UserEmpty)
}

fn point(key: Blob) -> KeyRange {
    KeyRange {
        key,
        range_end: Blob::default(),
    }
}
