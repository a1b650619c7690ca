//! What witnesses refuse to clients.
//!
//! What a witness keeps, and for how long, is decided in `consensus`.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use quorate_replica::Refusal;
use quorate_wire::api::{ApiError, ApiErrorKind};

use crate::policy::{Policy, Tag};
use crate::replica::ReplicaHandle;

/// Why this server cannot serve state, if so.
///
/// A server that is not yet a member in its own log may turn out to be a witness. It must not
/// answer from a state that it may then drop, or nodes would believe that their sessions are lost.
pub(crate) fn refusal(replica: &ReplicaHandle) -> Option<ApiError> {
    let known = Arc::clone(&replica.membership.borrow());
    let configuration = &known.configuration;
    if configuration.is_witness(replica.own) {
        let message = Refusal::Witness.to_string();
        Some(ApiError::new(ApiErrorKind::Witness, message))
    } else if !configuration.is_member(replica.own) {
        let message = "this server has not caught up with its own admission: ask another server";
        Some(ApiError::new(ApiErrorKind::Behind, message))
    } else {
        None
    }
}

/// Refuses calls of the native API that this server cannot serve.
pub(crate) async fn guard(
    State(replica): State<Arc<ReplicaHandle>>,
    Extension(policy): Extension<&'static Policy>,
    request: Request,
    next: Next,
) -> Response {
    match refusal_of(&replica, policy) {
        Some(error) => quorate_wire::refusal(error).into_http::<Body>(),
        None => next.run(request).await,
    }
}

/// Like [`refusal`], for one kind of call.
pub(crate) fn refusal_of(replica: &ReplicaHandle, policy: &Policy) -> Option<ApiError> {
    refusal(replica).filter(|_| !policy.has(Tag::OnWitness))
}
