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
mod timeline;
mod tree;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use quorate_types::{Action, Principal, Revision};
use quorate_wire::api::{ApiError, ApiErrorKind, Freshness};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::cache::Cache;
use super::{Caller, NativeApi};
use crate::access::console_logins;
use crate::context::CallContext;
use crate::publish::Version;

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 1_000;
/// A page ends after so many bytes.
const PAGE_BYTES: usize = 200 << 10;
/// How long a server may take to confirm that it is up to date.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(500);
const LOCAL: Freshness = Freshness {
    min_revision: Revision::ZERO,
    stale_ok: true,
};

type Answer<T> = Result<T, ApiError>;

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
    /// `q` in lower case, without spaces around it.
    search: String,
}

/// Who answers, and how far to trust it.
#[derive(Serialize)]
struct Meta<'a> {
    server: &'a str,
    user: &'a Principal,
    /// Whether the user's roles cover only some prefixes.
    is_team: bool,
    revision: Revision,
    is_stale: bool,
    /// The other servers that have a console, by name.
    others: BTreeMap<String, String>,
}

#[derive(Serialize)]
struct Refusal {
    code: &'static str,
    error: String,
}

/// Collects the items of one page.
#[derive(Serialize)]
struct Page<T> {
    items: Vec<T>,
    /// The `after` of the next page.
    next: Option<String>,
    #[serde(skip)]
    room: (usize, usize),
}

impl<T: Serialize> Page<T> {
    /// Returns false, without the item, if the page is full.
    fn push(&mut self, cursor: String, item: T) -> bool {
        let (items, bytes) = self.room;
        if items == 0 || bytes == 0 {
            return false;
        }
        let size = serde_json::to_vec(&item).expect("it has a JSON form").len();
        self.room = (items - 1, bytes.saturating_sub(size));
        self.items.push(item);
        self.next = Some(cursor);
        true
    }
}

fn to_json(view: impl Serialize) -> Value {
    serde_json::to_value(view).expect("it has a JSON form")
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
    fn empty_page<T>(&self) -> Page<T> {
        Page {
            items: Vec::new(),
            next: None,
            room: (self.query.limit.unwrap_or(LIMIT_DEFAULT), PAGE_BYTES),
        }
    }

    /// A page of items, each with its cursor.
    fn page<T: Serialize>(&self, mut items: impl Iterator<Item = (impl ToString, T)>) -> Page<T> {
        let mut page = self.empty_page();
        if items.all(|(cursor, item)| page.push(cursor.to_string(), item)) {
            page.next = None;
        }
        page
    }

    /// Whether the search finds one of the texts that a row shows.
    fn finds(&self, texts: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
        let mut texts = texts.into_iter();
        self.search.is_empty() || texts.any(|it| it.as_ref().to_lowercase().contains(&self.search))
    }

    fn meta(&self, is_stale: bool) -> Meta<'_> {
        let replica = &self.api.replica;
        let members = super::members::members_of(&replica.membership.borrow().configuration);
        let others = (members.into_iter())
            .filter(|it| it.id != replica.own && !it.witness && !it.client_address.is_empty());
        Meta {
            server: &replica.name,
            user: &self.caller.principal,
            is_team: self.allow("").is_err(),
            revision: self.version.state.revision(),
            is_stale,
            others: others.map(|it| (it.name, it.client_address)).collect(),
        }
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

    async fn answer(&self, route: &str, is_stale: bool) -> Answer<Value> {
        let (history, caller) = (&self.api.history, &self.caller.principal);
        match route {
            "overview" => self.overview(is_stale).await.map(to_json),
            "groups" => self.groups().map(to_json),
            "group" => self.group().map(to_json),
            "nodes" => Ok(to_json(self.nodes())),
            "node" => self.node().map(to_json),
            "servers" => self.servers().await.map(to_json),
            "server" => self.server().await.map(to_json),
            "outages" => self.outages().map(to_json),
            "sets" => self.sets().map(to_json),
            "shards" => self.shards().map(to_json),
            "databases" => Ok(to_json(self.databases())),
            "operations" => self.operations().await.map(to_json),
            "operation" => self.operation().await.map(to_json),
            "approvals" => self.approvals().await.map(to_json),
            "divergences" => self.divergences().await.map(to_json),
            "audit" => self.audit().await.map(to_json),
            "tree" => self.tree().map(to_json),
            "history" => history.report(caller, self.query.since_ms).map(to_json),
            _ => Err(ApiError::invalid(format!(
                "there is no route {route:?}; see docs/reference/http-api.md"
            ))),
        }
    }
}

pub(crate) fn routes(api: &Arc<NativeApi>) -> Router {
    Router::new()
        .route("/api/v1/{route}", get(serve))
        .route("/api/v1/login", post(log_in))
        .route("/api/v1/logout", post(log_out))
        .with_state((Arc::clone(api), Arc::default()))
}

#[derive(Serialize)]
struct Login {
    token: String,
}

async fn log_in(
    State((api, _)): State<(Arc<NativeApi>, Arc<Cache>)>,
    Extension(user): Extension<Principal>,
) -> Result<Json<Login>, StatusCode> {
    let token = console_logins::open(user.as_str(), api.replica.version().state.auth());
    let token = token.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
    Ok(Json(Login { token }))
}

async fn log_out(headers: HeaderMap) -> StatusCode {
    console_logins::close(&headers);
    StatusCode::NO_CONTENT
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
            search: query.q.trim().to_lowercase(),
            query,
        };
        let began = std::time::Instant::now();
        let route = uri.path().trim_start_matches("/api/v1/");
        let mut answer = ask.answer(route, is_stale).await?;
        answer["meta"] = to_json(ask.meta(is_stale));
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
        Json(Refusal {
            code: error.kind.code(),
            error: error.message,
        }),
    )
        .into_response()
}
