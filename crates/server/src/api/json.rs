//! The read-only JSON API at `/api/v1`, for the console and for scripts
//! (docs/reference/http-api.md).
//!
//! It answers from this server's own state, so it works without a quorum, and then says so.

mod audit;
mod cache;
mod commands;
mod groups;
mod lists;
mod nodes;
mod outages;
mod overview;
mod servers;
mod tree;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use quorate_types::{Action, Principal};
use quorate_wire::api::{ApiError, ApiErrorKind, Freshness};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::cache::Cache;
use super::{Caller, NativeApi};
use crate::context::CallContext;
use crate::publish::Version;

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 1_000;
/// A page ends after so many bytes.
const PAGE_BYTES: usize = 200 << 10;
/// How long a server may take to confirm that it is up to date.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(500);
const LOCAL: Freshness = Freshness {
    min_revision: quorate_types::Revision::ZERO,
    stale_ok: true,
};

type Answer = Result<Value, ApiError>;

/// The query of any route. An empty text is no filter.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Parameters {
    after: String,
    limit: Option<usize>,
    q: String,
    name: String,
    prefix: String,
    group: String,
    node: String,
    user: String,
    kind: String,
    troubled: bool,
    since_ms: u64,
}

/// One request, with the version that answers it.
struct Ask {
    api: Arc<NativeApi>,
    caller: Caller,
    version: Arc<Version>,
    query: Parameters,
}

/// Collects the items of one page.
#[derive(Serialize)]
struct Page {
    items: Vec<Value>,
    /// The `after` of the next page.
    next: Option<String>,
    #[serde(skip)]
    room: (usize, usize),
}

impl Page {
    /// Returns false, without the item, if the page is full.
    fn push(&mut self, cursor: String, item: impl Serialize) -> bool {
        let (items, bytes) = self.room;
        if items == 0 || bytes == 0 {
            return false;
        }
        let item = json!(item);
        self.room = (items - 1, bytes.saturating_sub(item.to_string().len()));
        self.items.push(item);
        self.next = Some(cursor);
        true
    }
}

fn parse<T, E: std::fmt::Display>(
    name: &str,
    text: &str,
    read: impl FnOnce(&str) -> Result<T, E>,
) -> Result<Option<T>, ApiError> {
    let read = (!text.is_empty()).then(|| read(text)).transpose();
    read.map_err(|error| ApiError::invalid(format!("`{name}` is {text:?}: {error}")))
}

impl Ask {
    fn empty_page(&self) -> Page {
        Page {
            items: Vec::new(),
            next: None,
            room: (self.query.limit.unwrap_or(LIMIT_DEFAULT), PAGE_BYTES),
        }
    }

    /// A page of items, each with its cursor.
    fn page(&self, mut items: impl Iterator<Item = (impl ToString, impl Serialize)>) -> Value {
        let mut page = self.empty_page();
        if items.all(|(cursor, item)| page.push(cursor.to_string(), item)) {
            page.next = None;
        }
        json!(page)
    }

    /// The parameter `name`, which the route needs.
    fn name<T, E: std::fmt::Display>(
        &self,
        read: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<T, ApiError> {
        parse("name", &self.query.name, read)?
            .ok_or_else(|| ApiError::invalid("this route needs `name`"))
    }

    fn after_number(&self) -> Result<Option<u64>, ApiError> {
        parse("after", &self.query.after, str::parse)
    }

    fn allow(&self, prefix: &str) -> Result<(), ApiError> {
        crate::access::allow(
            &self.version.state,
            &self.caller.principal,
            Action::View,
            Some(prefix),
        )
    }

    async fn answer(&self, route: &str) -> Answer {
        match route {
            "overview" => self.overview().await,
            "groups" => self.groups(),
            "group" => self.group(),
            "nodes" => Ok(self.nodes()),
            "node" => self.node(),
            "servers" => self.servers().await,
            "server" => self.server().await,
            "outages" => self.outages(),
            "sets" => self.sets(),
            "shards" => self.shards(),
            "databases" => Ok(self.databases()),
            "operations" => self.operations().await,
            "operation" => self.operation().await,
            "approvals" => self.approvals().await,
            "divergences" => self.divergences().await,
            "audit" => self.audit().await,
            "tree" => self.tree(),
            "history" => Ok(json!(
                self.api
                    .history
                    .report(&self.caller.principal, self.query.since_ms)?
            )),
            _ => Err(ApiError::invalid(format!(
                "there is no route {route:?}; see docs/reference/http-api.md"
            ))),
        }
    }
}

pub(crate) fn routes(api: &Arc<NativeApi>) -> Router {
    Router::new()
        .route("/api/v1/{route}", get(serve))
        .with_state((Arc::clone(api), Arc::default()))
}

async fn answer(
    api: Arc<NativeApi>,
    cache: &Arc<Cache>,
    context: &CallContext,
    principal: Principal,
    uri: Uri,
) -> Result<String, ApiError> {
    crate::witness::refusal(&api.replica).map_or(Ok(()), Err)?;
    // Until then its rights are those of its snapshot, which may be from before access control.
    api.replica.contact.caught_up().await?;
    let Query::<Parameters>(query) =
        Query::try_from_uri(&uri).map_err(|it| ApiError::invalid(it.body_text()))?;
    if query.limit.is_some_and(|it| !(1..=LIMIT_MAX).contains(&it)) {
        return Err(ApiError::invalid(format!(
            "`limit` must be 1 to {LIMIT_MAX}; follow `next` for more"
        )));
    }
    let confirmed = tokio::time::timeout(CONFIRM_TIMEOUT, api.replica.latest(context)).await;
    let is_stale = !confirmed.is_ok_and(|it| it.is_ok());
    let rights = {
        let state = &api.replica.version().state;
        api.replica
            .calls
            .admission
            .check_rate(&context.origin, state, principal.as_str())
            .map_err(super::refusal::of)?;
        (state.access().is_guarded(), state.auth().revision())
    };
    let key = format!("{principal:?} {rights:?} {is_stale} {uri}");
    let compute = async move || {
        let caller = Caller {
            principal,
            trace: Default::default(),
            // The answer is computed for all who ask the same.
            context: CallContext::NONE,
        };
        let ask = Ask {
            version: api.replica.version(),
            api,
            caller,
            query,
        };
        let began = std::time::Instant::now();
        let mut answer = ask
            .answer(uri.path().trim_start_matches("/api/v1/"))
            .await?;
        answer["meta"] = json!({
            "server": ask.api.replica.name,
            "user": ask.caller.principal,
            "revision": ask.version.state.revision(),
            "is_stale": is_stale,
        });
        ask.api
            .replica
            .metrics
            .console_seconds
            .record(began.elapsed());
        Ok(answer)
    };
    cache.answer(key, compute).await
}

async fn serve(
    State((api, cache)): State<(Arc<NativeApi>, Arc<Cache>)>,
    Extension(principal): Extension<Principal>,
    Extension(context): Extension<CallContext>,
    uri: Uri,
) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/json"),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    let error = match answer(api, &cache, &context, principal, uri).await {
        Ok(answer) => return (headers, answer).into_response(),
        Err(error) => error,
    };
    let status = match error.kind {
        ApiErrorKind::Invalid => StatusCode::BAD_REQUEST,
        ApiErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
        ApiErrorKind::UnknownGroup | ApiErrorKind::UnknownNode | ApiErrorKind::UnknownOperation => {
            StatusCode::NOT_FOUND
        }
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    (
        status,
        headers,
        Json(json!({ "code": error.kind.code(), "error": error.message })),
    )
        .into_response()
}
