//! Access control: who has which role, who owns which name, and which changes wait for approvals.
//! What each command takes is in `policy`.
//!
//! Users are those of the key space, and administrators are those with its role `root`. Deliberately
//! absent: the rights to keys, whose rules are in `kv`.

pub(crate) mod approvals;

mod nodes;
pub(crate) mod owners;
pub(crate) mod stored;

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use quorate_text::{Message, Quantity};
use quorate_types::{AccessGrant, AccessRole, Action, ApprovalRule, NAME_BYTES_MAX, Principal};
use serde::{Deserialize, Serialize};

use crate::access::approvals::ApprovalStore;
use crate::command::validate;
use crate::kv::{AuthChange, AuthError, AuthStore, KvCaller, KvError, ROOT, Secret};
use crate::level::{Now, Rule};
use crate::reply::{Outcome, Rejection, Reply, refuse, verbatim};

/// The name of callers that show neither a certificate nor a token. It gets no roles.
pub const ANONYMOUS: &str = "anonymous";

/// The name under which the servers appear in the audit log.
pub const SERVERS: &str = "quorate";

/// Stands for all groups.
pub(crate) const EVERYWHERE: Option<&str> = Some("");

/// A change of users' roles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessChange {
    /// Gives a user a role. Adds the user if there is none with this name; it has no password.
    Grant {
        /// The user.
        user: Principal,
        /// The role.
        grant: AccessGrant,
    },
    /// Takes a role away.
    Revoke {
        /// The user.
        user: Principal,
        /// The role.
        grant: AccessGrant,
    },
    /// Turns access control on, and with it the key space's authentication.
    Enable {
        /// The key that signs tokens, drawn by the server. Ignored if authentication is already on.
        token_key: Secret,
    },
    /// Turns access control off, and the key space's authentication if it was off before.
    Disable,
    /// Makes an action need approvals from now on, or if `rule` is `None`, no longer.
    Require {
        /// The action.
        action: Action,
        /// What it needs.
        rule: Option<ApprovalRule>,
    },
    /// Turns the record on or off.
    Record {
        /// Whether changes are recorded from now on.
        is_on: bool,
    },
    /// Starts or stops recording changes of keys in the audit log.
    RecordKeys {
        /// The keys' prefix.
        prefix: String,
        /// Whether their changes are recorded from now on.
        is_on: bool,
    },
    /// Sets how long the record is kept.
    KeepRecord {
        /// In milliseconds; `None`: for good.
        kept_ms: Option<u64>,
    },
}

impl AccessChange {
    pub(crate) fn is_about_record(&self) -> bool {
        matches!(
            self,
            Self::Record { .. } | Self::RecordKeys { .. } | Self::KeepRecord { .. }
        )
    }
}

/// Users' roles, except for `admin`.
///
/// # Invariants
/// - Each user has a role here, and exists in the key space's store.
/// - While access control is on, so is the key space's authentication.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessStore {
    is_on: bool,
    /// Whether the key space's authentication was off before.
    turned_auth_on: bool,
    grants: OrdMap<String, BTreeSet<AccessGrant>>,
    approvals: Arc<ApprovalStore>,
    owners: owners::Owners,
    /// For each waiting change that was asked for from level 3 on.
    bases: Arc<approvals::Bases>,
}

/// Answers who may do what, in one version of the state.
#[derive(Clone, Copy)]
pub struct Roles<'a> {
    pub(crate) access: &'a AccessStore,
    pub(crate) auth: &'a AuthStore,
    pub(crate) now: Now,
}

/// Changes users and their roles. Afterwards, `apply` makes nodes and agents follow the change.
pub(crate) struct AccessWriter<'a> {
    pub(crate) access: &'a mut AccessStore,
    pub(crate) auth: &'a mut AuthStore,
    pub(crate) now: Now,
}

impl<'a> Roles<'a> {
    pub(crate) fn new(access: &'a AccessStore, auth: &'a AuthStore, now: Now) -> Self {
        Self { access, auth, now }
    }
}

impl AccessStore {
    /// Whether it has never been used.
    pub(crate) fn is_unused(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn check(&self, auth: &AuthStore) -> Result<(), String> {
        if self.is_on && !auth.is_enabled() {
            return Err("access control is on, and authentication off".into());
        }
        for (user, grants) in &self.grants {
            let has_admin = grants.iter().any(|grant| grant.role == AccessRole::Admin);
            if grants.is_empty() || has_admin || auth.user(user).is_none() {
                return Err(format!("the roles of {user:?} are misfiled"));
            }
        }
        self.approvals.check()
    }

    /// Whether access control is on.
    #[must_use]
    pub fn is_guarded(&self) -> bool {
        self.is_on
    }
}

impl<'a> Roles<'a> {
    /// Whether somebody would still be an administrator who can certainly log in: with a password,
    /// or as the caller just did.
    fn has_admin(&self, auth: &AuthStore, caller: &str) -> bool {
        // etcd's API takes any name, but access control accepts only principals.
        let is_usable =
            |name| !self.now.has(Rule::AdminLockoutChecks) || Principal::new(name).is_ok();
        auth.users().any(|(name, user)| {
            user.roles.contains(ROOT)
                && (user.password.is_some() || name == caller)
                && is_usable(name)
        })
    }

    /// All users' roles, by user.
    pub fn grants(self) -> impl Iterator<Item = (&'a str, AccessGrant)> {
        let admin = AccessGrant {
            role: AccessRole::Admin,
            prefix: String::new(),
        };
        self.auth.users().flat_map(move |(name, user)| {
            let is_admin = user.roles.contains(ROOT).then(|| admin.clone());
            let others = self.access.grants.get(name).into_iter().flatten().cloned();
            others.chain(is_admin).map(move |grant| (name, grant))
        })
    }

    /// Whether a caller may do something to all groups whose names start with `on`, or to some
    /// group at least (`None`).
    ///
    /// # Errors
    /// `Denied`: access control is on, and the caller lacks the role.
    pub fn allow(
        &self,
        caller: &Principal,
        action: Action,
        on: Option<&str>,
    ) -> Result<(), Rejection> {
        if !self.access.is_on || self.is_admin(caller) {
            return Ok(());
        }
        let grants = self.access.grants.get(caller.as_str());
        if grants.is_some_and(|grants| grants.iter().any(|grant| grant.allows(action, on))) {
            return Ok(());
        }
        Err(denied(caller, action, on))
    }

    /// Like [`allow`](Self::allow), for a port. Authentication closes every port, also if etcd's
    /// API has turned it on. Until access control gives roles their meaning, only administrators
    /// pass then. Apply must not ask this.
    ///
    /// # Errors
    /// `Denied`: the caller lacks the role.
    pub fn admit(
        &self,
        caller: &Principal,
        action: Action,
        on: Option<&str>,
    ) -> Result<(), Rejection> {
        if self.auth.is_enabled() && !self.access.is_on && !self.is_admin(caller) {
            return Err(Rejection::Denied {
                caller: caller.clone(),
                action,
                role: AccessRole::Admin,
                on: None,
            });
        }
        self.allow(caller, action, on)
    }

    /// Whether a caller is a user with the role `admin`. Without access control, too, few are.
    #[must_use]
    pub fn is_admin(&self, caller: &Principal) -> bool {
        let user = self.auth.user(caller.as_str());
        user.is_some_and(|user| user.roles.contains(ROOT))
    }

    /// A user with a reserved name would lend its rights to strangers, or pass for the servers.
    fn check_new_user(&self, name: &str) -> Result<(), Rejection> {
        if self.now.has(Rule::ReservedUserNames)
            && [ANONYMOUS, SERVERS].contains(&name)
            && self.auth.user(name).is_none()
        {
            let found = Message::Quoted { value: name.into() };
            return refuse(Quantity::User, found, Message::NoReservedUser);
        }
        Ok(())
    }

    /// Whether a user has a role for the groups with a prefix, or a higher one.
    pub(crate) fn has_role(&self, user: &Principal, role: AccessRole, on: Option<&str>) -> bool {
        let mut grants = self.access.grants.get(user.as_str()).into_iter().flatten();
        self.is_admin(user) || grants.any(|grant| grant.includes(role) && grant.reaches(on))
    }
}

impl AccessWriter<'_> {
    fn roles(&self) -> Roles<'_> {
        Roles::new(self.access, self.auth, self.now)
    }

    /// False if the user has the role already.
    pub(crate) fn grant_access(
        &mut self,
        user: &Principal,
        grant: &AccessGrant,
    ) -> Result<bool, Rejection> {
        check_grant(grant)?;
        if user.as_str() == ANONYMOUS {
            let found = verbatim(ANONYMOUS);
            return refuse(Quantity::User, found, Message::NoAnonymousUser);
        }
        let name = user.as_str();
        self.roles().check_new_user(name)?;
        self.auth.add_if_missing(name);
        if grant.role == AccessRole::Admin {
            return Ok(self.auth.set_root(name, true));
        }
        let grants = self.access.grants.entry(name.to_owned()).or_default();
        Ok(grants.insert(grant.clone()))
    }

    pub(crate) fn revoke_access(
        &mut self,
        caller: &Principal,
        user: &Principal,
        grant: &AccessGrant,
    ) -> Result<(), Rejection> {
        let name = user.as_str();
        let missing = || Rejection::NotGranted {
            user: user.clone(),
            grant: grant.clone(),
        };
        if grant.role == AccessRole::Admin {
            let mut auth = self.auth.clone();
            if !grant.prefix.is_empty() || !auth.set_root(name, false) {
                return Err(missing());
            }
            // The servers themselves act as this user.
            let is_needed = name == ROOT && self.auth.is_enabled();
            let checks_lockout =
                self.access.is_on || is_needed && self.now.has(Rule::AdminLockoutChecks);
            if checks_lockout && (is_needed || !self.roles().has_admin(&auth, caller.as_str())) {
                return Err(Rejection::NoAdmin);
            }
            *self.auth = auth;
            return Ok(());
        }
        let grants = self.access.grants.get_mut(name).ok_or_else(missing)?;
        if !grants.remove(grant) {
            return Err(missing());
        }
        if grants.is_empty() {
            self.access.grants.remove(name);
        }
        Ok(())
    }

    /// Changes users and roles through the key space's API.
    pub(crate) fn change_auth(
        &mut self,
        caller: Option<&KvCaller>,
        change: &AuthChange,
    ) -> Outcome {
        let mut auth = self.auth.clone();
        auth.change(caller, change).map_err(KvError::from)?;
        match change {
            AuthChange::AddUser { name, .. } => self.roles().check_new_user(name)?,
            AuthChange::ChangePassword { name, password }
                if self.now.has(Rule::PasswordForAnyUser) =>
            {
                auth.set_password(name, password);
            }
            _ => {}
        }
        if self.access.is_on {
            let caller = caller.map_or("", |caller| &caller.user);
            // Turn access control off first; it is what protects the rest.
            if !auth.is_enabled() || !self.roles().has_admin(&auth, caller) {
                return Err(AuthError::InvalidManagement.into());
            }
        }
        if let AuthChange::DeleteUser { name } = change {
            self.access.grants.remove(name);
            if self.now.has(Rule::ApprovalsLapse) {
                Arc::make_mut(&mut self.access.approvals).forget_user(name);
            }
        }
        *self.auth = auth;
        Ok(Reply::AuthChanged {
            auth_revision: self.auth.revision(),
        })
    }

    /// Turns access control on, and with it the key space's authentication.
    pub(crate) fn enable(
        &mut self,
        caller: &Principal,
        token_key: &Secret,
    ) -> Result<(), Rejection> {
        if !self.roles().has_admin(self.auth, caller.as_str()) {
            return Err(Rejection::NoAdmin);
        }
        self.access.turned_auth_on = self.auth.turn_on(token_key);
        self.access.is_on = true;
        Ok(())
    }

    pub(crate) fn disable(&mut self) {
        self.access.is_on = false;
        // Nobody has a role any more by which a waiting change could be approved.
        self.access.drop_waiting_changes();
        if std::mem::take(&mut self.access.turned_auth_on) {
            self.auth.turn_off();
        }
    }
}

pub(crate) fn denied(caller: &Principal, action: Action, on: Option<&str>) -> Rejection {
    Rejection::Denied {
        caller: caller.clone(),
        action,
        role: action.role(),
        on: on.map(str::to_owned),
    }
}

fn check_grant(grant: &AccessGrant) -> Result<(), Rejection> {
    let bytes = grant.prefix.len();
    if grant.role == AccessRole::Admin && bytes > 0 {
        let value = grant.prefix.clone();
        let found = Message::Quoted { value };
        return refuse(Quantity::AdminPrefix, found, Message::NoAdminPrefix);
    }
    validate::at_most(Quantity::GrantPrefixSize, bytes, NAME_BYTES_MAX)
}
