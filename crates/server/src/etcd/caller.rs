//! Who calls: the connection's principal, and the user that a token or a certificate names.
//!
//! As in etcd, the token is in the metadata `token` or `authorization`. Without one, the common
//! name of a verified client certificate is the user. Unlike in etcd, a token is valid on every
//! server at once, so a call with a token waits until this server has applied enough to check it.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::AUTHORIZATION;
use axum::http::{self, Extensions, HeaderMap};
use quorate_coord::Command;
use quorate_coord::kv::{AuthError, AuthStore, KvCaller, ROOT};
use quorate_types::{Principal, Revision};
use tonic::{Request, Status};

use super::elsewhere::Retries;
use super::token::Shown;
use super::{Etcd, errors};
use crate::admission::sharer;
use crate::api::ApiState;
use crate::context::CallContext;
use crate::http::headers::{MIN_REVISION, OWNERLESS, TOKEN};

/// How long a call waits for this server to have applied what its token needs.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// How a caller identifies itself.
#[derive(Clone)]
enum Credential {
    Nothing,
    /// The common name of a verified certificate.
    Certificate(String),
    Token(Arc<Shown>),
    /// A malformed token.
    Garbage,
    /// This server itself, which needs none.
    Own,
}

impl Credential {
    fn of(headers: &HeaderMap, extensions: &Extensions, principal: &Principal) -> Self {
        let noted = extensions.get().cloned();
        match noted.or_else(|| Self::shown(headers)) {
            Some(credential) => credential,
            None if principal.as_str() == quorate_coord::ANONYMOUS => Self::Nothing,
            None => Self::Certificate(principal.to_string()),
        }
    }

    /// The token in a call's metadata.
    fn shown(headers: &HeaderMap) -> Option<Self> {
        let text = headers.get(&TOKEN).or_else(|| headers.get(AUTHORIZATION))?;
        let text = text.to_str().unwrap_or_default();
        let text = text.strip_prefix("Bearer ").unwrap_or(text);
        let shown = Shown::parse(text);
        Some(shown.map_or(Self::Garbage, |shown| Self::Token(Arc::new(shown))))
    }

    /// The token of a request, which is read once.
    fn noted<B>(request: &mut http::Request<B>) -> Option<Self> {
        if let Some(noted) = request.extensions().get::<Self>() {
            return Some(noted.clone());
        }
        let shown = Self::shown(request.headers())?;
        request.extensions_mut().insert(shown.clone());
        Some(shown)
    }

    /// The user, by this version of users and roles; `None` if authentication is off or the caller
    /// showed nothing.
    fn user(&self, auth: &AuthStore) -> Result<Option<KvCaller>, AuthError> {
        let Some(key) = auth.token_key() else {
            return Ok(None);
        };
        let user = match self {
            Self::Nothing => return Ok(None),
            Self::Own => ROOT.to_owned(),
            Self::Certificate(name) => name.clone(),
            Self::Garbage => return Err(AuthError::InvalidToken),
            Self::Token(shown) => shown
                .verify(key.as_bytes(), crate::clock::wall())
                .filter(|token| auth.accepts_token_of(&token.user, token.revision))
                .map(|token| token.user.clone())
                .ok_or(AuthError::InvalidToken)?,
        };
        // Rights are not part of it: they are looked up with each call.
        Ok(Some(KvCaller {
            user,
            auth_revision: auth.revision(),
        }))
    }
}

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
        let headers: &HeaderMap = request.metadata().as_ref();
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
        let principal = request.extensions().get::<Principal>().cloned();
        let principal = principal.unwrap_or_else(crate::tls::anonymous);
        let credential = Credential::of(headers, request.extensions(), &principal);
        let version = self.api.publisher.version();
        let user = credential.user(version.state.auth());
        Ok(Caller {
            has_ownerless_leases: headers.contains_key(&OWNERLESS),
            retries: request.extensions().get::<Retries>().is_some(),
            principal,
            user: user.map_err(|error| errors::of_auth(&error))?,
            min_revision,
            context: CallContext::of(request.extensions()).clone(),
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

/// Whether a call shows a token, valid or not.
pub(crate) fn shows_token(headers: &HeaderMap) -> bool {
    headers.contains_key(&TOKEN) || headers.contains_key(AUTHORIZATION)
}

/// The user that a call's token names; `None` if authentication is off.
///
/// # Errors
/// [`AuthError::InvalidToken`].
pub(crate) fn user_of_token<B>(
    request: &mut http::Request<B>,
    auth: &AuthStore,
) -> Result<Option<String>, AuthError> {
    let credential = Credential::noted(request).unwrap_or(Credential::Garbage);
    Ok(credential.user(auth)?.map(|caller| caller.user))
}

/// Delays a call whose token this server does not accept, until it has applied as much as the
/// server that made the token.
pub(crate) async fn catch_up<B>(api: &ApiState, request: &mut http::Request<B>) {
    let credential = Credential::noted(request);
    if let Some(credential @ Credential::Token(shown)) = &credential
        && !matches!(
            credential.user(api.publisher.version().state.auth()),
            Ok(Some(_))
        )
    {
        // If that takes too long, the token's check fails.
        let reached = api.publisher.reached(shown.index(), Revision::ZERO);
        let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, reached).await;
    }
}
