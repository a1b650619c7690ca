//! Who calls: the connection's principal, and the user that a token or a certificate names.
//!
//! As in etcd, the token is in the metadata `token` or `authorization`. Without one, the common
//! name of a verified client certificate is the user. Unlike in etcd, a token is valid on every
//! server at once, so a call with a token waits until this server has applied enough to check it.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::AUTHORIZATION;
use axum::http::{self, Extensions, HeaderMap};
use quorate_coord::kv::{AuthError, AuthStore, KvCaller, ROOT};
use quorate_types::{Principal, Revision};

use super::token::Shown;
use crate::http::headers::TOKEN;
use crate::replica::ReplicaHandle;

/// How long a call waits for this server to have applied what its token needs.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// How a caller identifies itself.
#[derive(Clone)]
pub(crate) enum Credential {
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
    pub(crate) fn of(headers: &HeaderMap, extensions: &Extensions, principal: &Principal) -> Self {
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
    pub(crate) fn user(&self, auth: &AuthStore) -> Result<Option<KvCaller>, AuthError> {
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
pub(crate) async fn catch_up<B>(replica: &ReplicaHandle, request: &mut http::Request<B>) {
    let credential = Credential::noted(request);
    if let Some(credential @ Credential::Token(shown)) = &credential
        && !matches!(credential.user(replica.version().state.auth()), Ok(Some(_)))
    {
        // If that takes too long, the token's check fails.
        let reached = replica.publisher.reached(shown.index(), Revision::ZERO);
        let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, reached).await;
    }
}
