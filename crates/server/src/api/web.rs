//! Plain HTTP for proxies and for the libraries that verify proofs.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use quorate_types::{Action, GroupName, Principal};
use quorate_wire::api::{ApiError, Phase};
use serde::Serialize;

use super::NativeApi;
use crate::publish::deltas::group_state;
use crate::replica::contact::NO_LEADER_TIME;
use crate::{access, witness};

pub(super) fn routes(api: &Arc<NativeApi>) -> Router {
    Router::new()
        .route("/leader/{*group}", get(leader))
        .route("/.well-known/jwks.json", get(key_set))
        .with_state(Arc::clone(api))
}

/// The body of `/leader/{group}` if there is no leader.
#[derive(Serialize)]
struct NoLeader {
    error: String,
    phase: Option<Phase>,
}

fn no_leader(error: String, phase: Option<Phase>) -> Json<NoLeader> {
    Json(NoLeader { error, phase })
}

/// Tells proxies who leads a group: 200 with the holder's endpoints, 404 for an unknown group, 503
/// while nobody leads.
async fn leader(
    State(api): State<Arc<NativeApi>>,
    caller: Option<Extension<Principal>>,
    Path(group): Path<String>,
) -> Response {
    let name = match GroupName::new(&group) {
        Ok(name) => name,
        Err(error) => {
            let body = no_leader(error.to_string(), None);
            return (StatusCode::BAD_REQUEST, body).into_response();
        }
    };
    if let Err(refusal) = check_current(&api, &name).await {
        let body = no_leader(refusal.to_string(), None);
        return (StatusCode::SERVICE_UNAVAILABLE, body).into_response();
    }
    let version = api.replica.version();
    let caller = caller.map_or_else(crate::tls::anonymous, |Extension(caller)| caller);
    if let Err(denied) = access::allow(&version.state, &caller, Action::View, Some(name.as_str())) {
        let body = no_leader(denied.to_string(), None);
        return (StatusCode::FORBIDDEN, body).into_response();
    }
    let revision = header_value(&version.state.revision().to_string());
    let mut headers = HeaderMap::new();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers
        .extend(revision.map(|revision| (HeaderName::from_static("quorate-revision"), revision)));
    let Some(group) = version.state.group(&name) else {
        let body = no_leader(format!("group {name:?} does not exist"), None);
        return (StatusCode::NOT_FOUND, headers, body).into_response();
    };
    let state = group_state(group);
    let Some(node) = state.leader() else {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        let body = no_leader(format!("nobody leads group {name:?}"), Some(state.phase));
        return (StatusCode::SERVICE_UNAVAILABLE, headers, body).into_response();
    };
    let fields = [
        ("quorate-leader", node.to_string()),
        ("quorate-endpoints", state.configuration.endpoints.join(",")),
        ("quorate-tenure", state.tenure.to_string()),
        ("quorate-fencing-token", state.token.to_string()),
    ];
    for (field, value) in fields {
        // Names that do not fit into a header are in the body.
        headers.extend(header_value(&value).map(|value| (HeaderName::from_static(field), value)));
    }
    (StatusCode::OK, headers, Json(state)).into_response()
}

/// Refuses if this server cannot know who leads. While the servers have no leader, a group's leader
/// may go on for its TTL, so proxies keep it for that long.
async fn check_current(api: &NativeApi, name: &GroupName) -> Result<(), ApiError> {
    witness::refusal(&api.replica).map_or(Ok(()), Err)?;
    api.replica.contact.caught_up().await?;
    let state = &api.replica.version().state;
    let holder = state.group(name).and_then(|it| state.session(it.holder()?));
    let ttl = Duration::from_millis(holder.map_or(0, |it| it.ttl_ms));
    api.replica.contact.check(ttl.max(NO_LEADER_TIME))?;
    api.replica.contact.check_lag(ttl.max(NO_LEADER_TIME))
}

/// The keys that verify proofs of tenures, for the libraries of every language.
async fn key_set(State(api): State<Arc<NativeApi>>) -> Response {
    if let Some(refusal) = witness::refusal(&api.replica) {
        return (StatusCode::SERVICE_UNAVAILABLE, format!("{refusal}\n")).into_response();
    }
    let keys = api.proof_keys(&api.replica.version().state);
    let kind = HeaderValue::from_static("application/jwk-set+json");
    ([(header::CONTENT_TYPE, kind)], keys.to_jwks()).into_response()
}

fn header_value(text: &str) -> Option<HeaderValue> {
    HeaderValue::from_str(text)
        .ok()
        .filter(|value| value.len() <= 8 * 1024)
}
