//! The audit log's tree over HTTP in the formats of C2SP (`tlog-tiles`), for the tools of other
//! transparency logs.

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router, middleware};
use quorate_types::{Action, Principal};
use quorate_wire::api::{ApiError, ApiErrorKind};

use super::NativeApi;
use crate::context::CallContext;
use crate::{access, witness};

/// How many hashes a full tile has.
const WIDTH: u64 = 256;

pub(super) fn routes(api: &Arc<NativeApi>) -> Router {
    Router::new()
        .route("/record/checkpoint", get(checkpoint))
        .route("/record/tile/{*tile}", get(tile))
        .layer(middleware::from_fn_with_state(Arc::clone(api), guard))
        .with_state(Arc::clone(api))
}

fn refused(error: &ApiError) -> Response {
    let status = match error.kind {
        ApiErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    (status, format!("{error}\n")).into_response()
}

/// Reading the audit log needs cluster-wide access.
async fn guard(
    State(api): State<Arc<NativeApi>>,
    caller: Option<Extension<Principal>>,
    request: Request,
    next: Next,
) -> Response {
    if let Some(refusal) = witness::refusal(&api.replica) {
        return refused(&refusal);
    }
    let caller = caller.map_or_else(crate::tls::anonymous, |Extension(caller)| caller);
    let state = &api.replica.version().state;
    match access::allow(state, &caller, Action::View, Some("")) {
        Ok(()) => next.run(request).await,
        Err(denied) => refused(&denied),
    }
}

async fn checkpoint(State(api): State<Arc<NativeApi>>) -> Response {
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    match api.checkpoint().await {
        Ok(checkpoint) => ([(header::CONTENT_TYPE, kind)], checkpoint).into_response(),
        Err(error) => refused(&error),
    }
}

/// The level of a tile, and the places of its hashes there.
fn parse(tile: &str) -> Option<(u32, u64, u64)> {
    let (level, place) = tile.split_once('/')?;
    let (place, width) = match place.split_once(".p/") {
        Some((place, width)) => (place, width.parse().ok()?),
        None => (place, WIDTH),
    };
    let mut digits = String::new();
    let mut parts = place.split('/').peekable();
    while let Some(part) = parts.next() {
        // All but the last begin with an x.
        let part = match parts.peek() {
            Some(_) => part.strip_prefix('x')?,
            None => part,
        };
        let is_number = part.len() == 3 && part.bytes().all(|byte| byte.is_ascii_digit());
        digits.push_str(is_number.then_some(part)?);
    }
    let from = digits.parse::<u64>().ok()?.checked_mul(WIDTH)?;
    let is_tile = (1..=WIDTH).contains(&width);
    is_tile.then_some((level.parse().ok()?, from, width))
}

async fn tile(
    State(api): State<Arc<NativeApi>>,
    Extension(caller): Extension<Principal>,
    Extension(context): Extension<CallContext>,
    Path(tile): Path<String>,
) -> Response {
    let Some((level, from, width)) = parse(&tile) else {
        let message = format!("`{tile}` is not the path of a tile, such as 0/x001/234.p/5\n");
        return (StatusCode::BAD_REQUEST, message).into_response();
    };
    match api.hashes(&context, &caller, level, from, width).await {
        Err(error) => refused(&error),
        Ok(Some(hashes)) => {
            let kind = HeaderValue::from_static("application/octet-stream");
            ([(header::CONTENT_TYPE, kind)], hashes).into_response()
        }
        Ok(None) => (StatusCode::NOT_FOUND, "the tree has no such tile\n").into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_tiles_are_read_as_other_logs_write_them() {
        assert_eq!(parse("0/000"), Some((0, 0, 256)));
        assert_eq!(parse("1/067.p/5"), Some((1, 67 * 256, 5)));
        assert_eq!(parse("0/x001/x234/067"), Some((0, 1_234_067 * 256, 256)));
        for wrong in [
            "",
            "0",
            "0/1",
            "0/001/067",
            "0/x001",
            "a/000",
            "0/000.p/0",
            "0/000.p/257",
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
