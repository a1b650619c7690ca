//! The caller of etcd's API.

use axum::http::{Extensions, HeaderMap};
use quorate_coord::Command;
use quorate_coord::kv::{AuthError, AuthStore, KvCaller};
use quorate_types::Principal;
use tonic::{Request, Status};

use super::elsewhere::Retries;
use super::{Etcd, errors};
use crate::access::credential::Credential;
use crate::admission::sharer;
use crate::context::CallContext;
use crate::http::headers::{MIN_REVISION, OWNERLESS};

/// Who calls, and which revision it has seen.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    /// The user when the call arrived, if authentication is on.
    pub(crate) user: Option<KvCaller>,
    /// Reads wait for this key-value revision.
    pub(crate) min_revision: u64,
    pub(crate) has_ownerless_leases: bool,
    /// Whether it asks another server if this one refuses.
    pub(crate) retries: bool,
    pub(crate) context: CallContext,
    credential: Credential,
}

impl Caller {
    /// The server itself, with the rights of root.
    pub(crate) fn own(context: CallContext) -> Self {
        Self {
            context,
            principal: crate::tls::anonymous(),
            user: Some(KvCaller::server()),
            min_revision: 0,
            has_ownerless_leases: false,
            retries: false,
            credential: Credential::Own,
        }
    }

    /// The same caller, for work outside its call.
    pub(crate) fn with_context(&self, context: CallContext) -> Self {
        Self {
            context,
            ..self.clone()
        }
    }

    /// Its user's name, which may be none while authentication is off.
    pub(crate) fn name(&self) -> String {
        (self.user.as_ref()).map_or_else(|| self.principal.to_string(), |it| it.user.clone())
    }

    /// Whose share of the server's capacity the call uses.
    pub(crate) fn sharer(&self) -> Principal {
        sharer(self.user.as_ref(), &self.principal)
    }

    /// The user by a given version of users and roles. A read is checked against the version that
    /// it reads.
    ///
    /// # Errors
    /// [`AuthError::InvalidToken`].
    pub(crate) fn user_at(&self, auth: &AuthStore) -> Result<Option<KvCaller>, AuthError> {
        self.credential.user(auth)
    }

    /// Checks a right of this caller against a version of users and roles.
    pub(crate) fn check(
        &self,
        auth: &AuthStore,
        question: impl FnOnce(&AuthStore, Option<&KvCaller>) -> Result<(), AuthError>,
    ) -> Result<(), Status> {
        let user = self.user_at(auth);
        user.and_then(|user| question(auth, user.as_ref()))
            .map_err(|error| errors::of_auth(&error))
    }
}

impl Etcd {
    /// The caller of a request.
    ///
    /// # Errors
    /// `UNAUTHENTICATED`: the token is not valid; `INVALID_ARGUMENT`: a malformed minimum revision.
    pub(crate) fn caller<T>(&self, request: &Request<T>) -> Result<Caller, Status> {
        self.caller_of(request.metadata().as_ref(), request.extensions())
    }

    fn caller_of(&self, headers: &HeaderMap, extensions: &Extensions) -> Result<Caller, Status> {
        let min_revision = match headers.get(&MIN_REVISION) {
            None => 0,
            Some(text) => text
                .to_str()
                .ok()
                .and_then(|text| text.parse().ok())
                .ok_or_else(|| {
                    Status::invalid_argument(format!("quorate: `{MIN_REVISION}` is not a number"))
                })?,
        };
        let principal = extensions.get::<Principal>().cloned();
        let principal = principal.unwrap_or_else(crate::tls::anonymous);
        let credential = Credential::of(headers, extensions, &principal);
        let version = self.replica.version();
        let user = credential.user(version.state.auth());
        Ok(Caller {
            has_ownerless_leases: headers.contains_key(&OWNERLESS),
            retries: extensions.get::<Retries>().is_some(),
            principal,
            user: user.map_err(|error| errors::of_auth(&error))?,
            min_revision,
            context: CallContext::of(extensions).clone(),
            credential,
        })
    }
}

/// Replaces the user on whose behalf a command runs.
pub(super) fn replace(command: &mut Command, user: Option<KvCaller>) {
    match command {
        Command::Kv { caller, .. }
        | Command::CompactKv { caller, .. }
        | Command::GrantLease { caller, .. }
        | Command::RevokeLease { caller, .. }
        | Command::Auth { caller, .. } => *caller = user,
        other => unreachable!("{other:?} has no caller"),
    }
}
