//! Access control at the client port: who calls, and what each call needs.
//!
//! A path's [`Policy`] says what it needs. Here a caller must have the role for at least one group.
//! The state decides for which groups it is needed: on apply for changes, and in the version that
//! answers for reads.

pub(crate) mod console_logins;
pub(crate) mod credential;
pub(crate) mod token;

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorate_coord::kv::ROOT;
use quorate_types::{Action, Principal, Revision};
use quorate_wire::api::{ApiError, ApiErrorKind};
use tokio::time::timeout;
use tonic::Status;

use crate::context::CallContext;
use crate::http::headers::is_grpc;
use crate::http::refusal::unknown_path;
use crate::policy::Needs::{Admin, Nothing, Role, User};
use crate::policy::{Policy, Tag};
use crate::replica::ReplicaHandle;
use crate::witness;

/// Why a call was refused at the port.
pub(crate) enum Refused {
    /// There is no such call.
    Unknown,
    /// The caller shows neither a certificate nor a token of a user.
    Stranger,
    /// The token has ended, or is none of this cluster.
    BadToken,
    /// The caller lacks the role, as this says.
    Denied(String),
    /// The call is [`Unchecked`], and authentication is off.
    Unchecked,
    /// This server may not know the caller's rights yet.
    Behind(ApiError),
}

/// Marks a call from another host, at a port that asks for no certificate and is not `insecure`.
#[derive(Clone, Copy)]
pub(crate) struct Unchecked;

pub(crate) const UNCHECKED: &str = "this port checks no caller, so it serves only loopback: set \
    `client_tls.ca`, run `quorate access enable` over loopback, or set `insecure = true`";

/// How long a refusal waits for this server to have all that is committed.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

fn shows_credentials(request: &Request) -> bool {
    let principal = request.extensions().get::<Principal>();
    credential::shows_token(request.headers())
        || principal.is_some_and(|principal| *principal != crate::tls::anonymous())
}

/// Holds a caller back until this server has caught up after its start. Before that it has the
/// users and roles of its last snapshot, in which access control may even be off. Then refuses a
/// caller whom nothing would check.
pub(crate) async fn await_rights(
    replica: &ReplicaHandle,
    policy: &Policy,
    request: &mut Request,
) -> Result<(), Refused> {
    // A witness has no users, and no data.
    if request.extensions().get::<Unchecked>().is_some()
        && policy.needs.is_some_and(|needs| needs != Nothing)
        && witness::refusal(replica).is_none()
        && !replica.version().state.auth().is_enabled()
    {
        replica.contact.caught_up().await.map_err(Refused::Behind)?;
        if !replica.version().state.auth().is_enabled() {
            return Err(Refused::Unchecked);
        }
    }
    if replica.contact.has_caught_up()
        || policy.has(Tag::KeepAlives) && !shows_credentials(request)
        || policy.needs.is_none_or(|needs| needs == Nothing)
        || policy.has(Tag::Diagnosis)
        || witness::refusal(replica).is_some()
    {
        return Ok(());
    }
    replica.contact.caught_up().await.map_err(Refused::Behind)
}

/// Finds out who calls, notes it in the request, and refuses callers who may not.
///
/// # Errors
/// [`Refused`]: the call must not be served.
pub(crate) async fn admit(
    replica: &ReplicaHandle,
    policy: &Policy,
    request: &mut Request,
) -> Result<(), Refused> {
    let judged = match judge(replica, policy, request).await {
        // Clients take a refusal as final, so it must not come from a server that lags.
        Err(Refused::Stranger | Refused::BadToken | Refused::Denied(_))
            if shows_credentials(request) && witness::refusal(replica).is_none() =>
        {
            let context = CallContext::of(request.extensions());
            let current = async {
                let index = replica.read_index(context).await.ok()?;
                Some(replica.publisher.reached(index, Revision::ZERO).await)
            };
            if !matches!(timeout(CONFIRM_TIMEOUT, current).await, Ok(Some(_))) {
                let message =
                    "this server may not know the caller's rights yet: ask another server";
                let error = ApiError::new(ApiErrorKind::Behind, message);
                return Err(Refused::Behind(error.retry_after_ms(100)));
            }
            judge(replica, policy, request).await
        }
        judged => judged,
    };
    let is_probe = || policy.has(Tag::Probe) && !shows_credentials(request);
    if matches!(judged, Err(Refused::Stranger | Refused::Denied(_))) && !is_probe() {
        replica.note_denied(&caller_of(request), request.uri().path());
    }
    judged
}

fn caller_of(request: &Request) -> Principal {
    request
        .extensions()
        .get()
        .cloned()
        .unwrap_or_else(crate::tls::anonymous)
}

/// An admitted call, which its handler may still deny.
pub(crate) struct Admitted(Principal, axum::http::Uri);

impl Admitted {
    pub(crate) fn of(request: &Request) -> Self {
        Self(caller_of(request), request.uri().clone())
    }

    /// Has the call recorded if it was denied.
    pub(crate) fn note(self, replica: &ReplicaHandle, response: &Response) {
        let status = Status::from_header_map(response.headers());
        match status.filter(|status| status.code() == tonic::Code::PermissionDenied) {
            Some(status) => {
                replica.note_denied(&self.0, &format!("{}: {}", self.1.path(), status.message()));
            }
            None if response.status() == StatusCode::FORBIDDEN => {
                replica.note_denied(&self.0, self.1.path());
            }
            None => {}
        }
    }
}

/// Like [`admit`], by this server's newest version.
async fn judge(
    replica: &ReplicaHandle,
    policy: &Policy,
    request: &mut Request,
) -> Result<(), Refused> {
    let needs = policy.needs.ok_or(Refused::Unknown)?;
    if needs == Nothing {
        return Ok(());
    }
    credential::catch_up(replica, request).await;
    let version = replica.version();
    let state = &version.state;
    let is_open = policy.has(Tag::OpenInEtcd) && !state.access().is_guarded();
    if !state.auth().is_enabled() || is_open {
        return Ok(());
    }
    if credential::shows_token(request.headers()) {
        let user = console_logins::user_of(request, state.auth())
            .or_else(|| credential::user_of_token(request, state.auth()).ok()?);
        let user = user.and_then(|user| Principal::new(&user).ok());
        (request.extensions_mut()).insert(user.ok_or(Refused::BadToken)?);
    }
    let caller = caller_of(request);
    let Some(user) = state.auth().user(caller.as_str()) else {
        return Err(Refused::Stranger);
    };
    let allowed = match needs {
        _ if user.roles.contains(ROOT) => Ok(()),
        // Apply checks no role until then.
        _ if !state.access().is_guarded() => Err(format!(
            "{caller:?} is no administrator; other roles count after `quorate access enable`"
        )),
        Nothing | User => Ok(()),
        Admin => Err(format!("{caller:?} is no administrator")),
        // A forced transfer comes by the same call, and is checked on apply.
        Role(action) => (state.roles().allow(&caller, action, None)).map_err(|it| it.to_string()),
    };
    allowed.map_err(Refused::Denied)
}

/// Guards the native calls and the HTTP routes.
pub(crate) async fn guard(
    State(replica): State<Arc<ReplicaHandle>>,
    Extension(policy): Extension<&'static Policy>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_grpc = is_grpc(request.headers());
    let admitted = match await_rights(&replica, policy, &mut request).await {
        Ok(()) => admit(&replica, policy, &mut request).await,
        behind => behind,
    };
    let Err(refused) = admitted else {
        let admitted = Admitted::of(&request);
        let response = next.run(request).await;
        admitted.note(&replica, &response);
        return response;
    };
    let (status, kind, message) = match refused {
        Refused::Unknown => return unknown_path(is_grpc),
        Refused::Stranger if caller_of(&request) != crate::tls::anonymous() => (
            StatusCode::UNAUTHORIZED,
            ApiErrorKind::PermissionDenied,
            format!(
                "access control is on, and the certificate's name {:?} is no user",
                caller_of(&request)
            ),
        ),
        Refused::Stranger => (
            StatusCode::UNAUTHORIZED,
            ApiErrorKind::PermissionDenied,
            "access control is on: show a certificate or a token of a user".to_owned(),
        ),
        Refused::BadToken => (
            StatusCode::UNAUTHORIZED,
            ApiErrorKind::Unauthenticated,
            "the token has ended, or is none of this cluster: log in again".to_owned(),
        ),
        Refused::Unchecked => (
            StatusCode::FORBIDDEN,
            ApiErrorKind::PermissionDenied,
            UNCHECKED.to_owned(),
        ),
        Refused::Behind(error) => (StatusCode::SERVICE_UNAVAILABLE, error.kind, error.message),
        Refused::Denied(why) => (StatusCode::FORBIDDEN, ApiErrorKind::PermissionDenied, why),
    };
    if is_grpc {
        return quorate_wire::refusal(ApiError::new(kind, message)).into_http::<Body>();
    }
    (status, format!("{message}\n")).into_response()
}

/// The caller of a stream, whose rights are checked again whenever users' roles change.
pub(crate) struct StandingRight {
    caller: Principal,
    action: Action,
    on: Option<String>,
    /// The revision of users and roles at the last check, and whether authentication was on.
    checked: (u64, bool),
}

impl StandingRight {
    pub(crate) fn new(caller: Principal, action: Action, on: Option<String>) -> Self {
        Self {
            caller,
            action,
            on,
            checked: (0, false),
        }
    }

    /// Checks it against a version that the stream is about to tell of.
    ///
    /// # Errors
    /// `PermissionDenied`: end the stream.
    pub(crate) fn check(&mut self, state: &quorate_coord::State) -> Result<(), ApiError> {
        let now = (state.auth().revision(), state.auth().is_enabled());
        if self.checked != now {
            allow(state, &self.caller, self.action, self.on.as_deref())?;
            self.checked = now;
        }
        Ok(())
    }
}

/// [`quorate_coord::State::allow`], for answers.
pub(crate) fn allow(
    state: &quorate_coord::State,
    caller: &Principal,
    action: Action,
    on: Option<&str>,
) -> Result<(), ApiError> {
    state
        .roles()
        .admit(caller, action, on)
        .map_err(|denied| ApiError::new(ApiErrorKind::PermissionDenied, denied.to_string()))
}

/// Checks that a caller who has waited for news may use a session. If access control came on
/// meanwhile, it is told to log in, since released clients take a denial as final.
pub(crate) fn allow_waiter(
    state: &quorate_coord::State,
    caller: &Principal,
    session: quorate_types::SessionKey,
) -> Result<(), ApiError> {
    state
        .nodes()
        .allow_session(caller, session)
        .map_err(|denied| {
            let kind = match *caller == crate::tls::anonymous() {
                true => ApiErrorKind::Unauthenticated,
                false => ApiErrorKind::PermissionDenied,
            };
            ApiError::new(kind, denied.to_string())
        })
}

/// Whether a caller may see the groups with this prefix.
pub(crate) fn may_view(state: &quorate_coord::State, caller: &Principal, on: &str) -> bool {
    state.roles().admit(caller, Action::View, Some(on)).is_ok()
}
