//! Refuses the calls of clients that expect another cluster, and tells them this one's identity.

use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use quorate_types::{ClusterIdentity, Revision};
use quorate_wire::api::{ApiError, ApiErrorKind};
use quorate_wire::{IDENTITY_HEADER, IDENTITY_UNKNOWN, identity_value};

use crate::context::CallContext;
use crate::http::refusal::json_error;
use crate::policy::{Policy, Tag};
use crate::replica::ReplicaHandle;
use crate::witness;

fn own(replica: &ReplicaHandle) -> Option<ClusterIdentity> {
    replica.version().state.identity()
}

/// Adds this cluster's identity to an answer.
pub(super) fn tell(replica: &ReplicaHandle, response: &mut Response) {
    let value = identity_value(own(replica));
    response.headers_mut().insert(&IDENTITY_HEADER, value);
}

/// The identity header of a request. The JSON gateway also accepts a `Grpc-Metadata-` prefix.
pub(super) fn expected_by<'a>(headers: &'a HeaderMap, policy: &Policy) -> Option<&'a HeaderValue> {
    let as_metadata = || headers.get("grpc-metadata-quorate-cluster-identity");
    (headers.get(&IDENTITY_HEADER)).or_else(|| policy.has(Tag::Gateway).then(as_metadata)?)
}

/// Checks the header of a request.
pub(super) async fn check(
    replica: &ReplicaHandle,
    policy: &Policy,
    value: &HeaderValue,
) -> Result<(), ApiError> {
    // A client of 0.4.0 sends `none` if it has met this cluster before it had an identity.
    if value == IDENTITY_UNKNOWN || value == "none" {
        return Ok(());
    }
    let expected: ClusterIdentity = (value.to_str().unwrap_or_default().parse())
        .map_err(|error| ApiError::invalid(format!("header `{IDENTITY_HEADER}`: {error}")))?;
    if own(replica).is_none() {
        // Operators must see a server that cannot tell, and change nothing by that.
        let is_diagnosis = policy.has(Tag::Diagnosis);
        if is_diagnosis && replica.role.borrow().leader.is_none() {
            return Ok(());
        }
        if let Err(error) = Box::pin(catch_up(replica)).await {
            return if is_diagnosis { Ok(()) } else { Err(error) };
        }
    }
    let found = match own(replica) {
        Some(own) if own == expected => return Ok(()),
        Some(own) => format!("its identity is {own}"),
        None => "it has no identity yet".to_owned(),
    };
    let message =
        format!("this server belongs to another cluster: {found}, but {expected} is expected");
    Err(ApiError::new(ApiErrorKind::OtherCluster, message))
}

/// A server that has just started or joined may not have applied the entry with the identity.
async fn catch_up(replica: &ReplicaHandle) -> Result<(), ApiError> {
    witness::refusal(replica).map_or(Ok(()), Err)?;
    let read = async {
        let index = replica.read_index(&CallContext::NONE).await?;
        replica.reach(index, Revision::ZERO).await
    };
    let has_identity = |_: &_| own(replica).is_some();
    let read = replica.contact.unless(has_identity, read).await;
    read.transpose().map(drop)
}

/// A refusal as a whole response.
pub(super) fn response(error: ApiError, is_grpc: bool) -> Response {
    let status = quorate_wire::refusal(error);
    if is_grpc {
        return status.into_http();
    }
    let quoted = serde_json::Value::from(status.message()).to_string();
    json_error(status.code(), &quoted)
}
