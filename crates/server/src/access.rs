//! Access control at the client port: who calls, and what each call needs.
//!
//! Every path has a row in [`CALLS`]; without one it is not served. Here a caller needs the role for
//! some groups at least. For which groups it is needed, the state decides: on apply for changes, and
//! in the version that answers for reads.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorate_coord::kv::{AuthError, ROOT};
use quorate_types::{Action, Principal, Revision};
use quorate_wire::api::{ApiError, ApiErrorKind};
use tokio::time::timeout;
use tonic::Status;

use crate::api::ApiState;
use crate::{etcd, witness};

/// What a call needs while access control is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Nothing: probes, and logging in.
    Nothing,
    /// To be a user. Rights to keys are checked with each key.
    User,
    /// To be an administrator.
    Admin,
    /// A role that allows this.
    Role(Action),
}

use Needs::{Admin, Nothing, Role, User};

/// Every call of the client port. Calls of the JSON gateway are those of etcd's services.
pub const CALLS: &[(&str, Needs)] = &[
    ("/livez", Nothing),
    ("/readyz", Nothing),
    ("/health", Nothing),
    ("/grpc.health.v1.Health/Check", Nothing),
    ("/grpc.health.v1.Health/Watch", Nothing),
    ("/version", Role(Action::View)),
    ("/metrics", Role(Action::View)),
    ("/leader/", Role(Action::View)),
    ("/.well-known/jwks.json", Role(Action::View)),
    ("/record/", Role(Action::View)),
    ("/api/", Role(Action::View)),
    ("/quorate.v1.Quorate/GetHistory", Role(Action::View)),
    ("/quorate.v1.Quorate/ReportLag", Role(Action::Contend)),
    ("/quorate.v1.Quorate/Node", Role(Action::Contend)),
    (
        "/quorate.v1.Quorate/CreateGroups",
        Role(Action::CreateGroup),
    ),
    ("/quorate.v1.Quorate/UpdateGroup", Role(Action::UpdateGroup)),
    ("/quorate.v1.Quorate/DeleteGroup", Role(Action::DeleteGroup)),
    ("/quorate.v1.Quorate/GetGroup", Role(Action::View)),
    ("/quorate.v1.Quorate/ListGroups", Role(Action::View)),
    ("/quorate.v1.Quorate/WatchGroups", Role(Action::View)),
    ("/quorate.v1.Quorate/ExplainGroup", Role(Action::View)),
    ("/quorate.v1.Quorate/TransferGroup", Role(Action::Transfer)),
    (
        "/quorate.v1.Quorate/AbortTransfer",
        Role(Action::AbortTransfer),
    ),
    ("/quorate.v1.Quorate/Rebalance", Role(Action::Rebalance)),
    ("/quorate.v1.Quorate/ListNodes", Role(Action::View)),
    ("/quorate.v1.Quorate/AdmitNode", Role(Action::AdmitNode)),
    (
        "/quorate.v1.Quorate/RevokeSession",
        Role(Action::RevokeSession),
    ),
    ("/quorate.v1.Quorate/Status", Role(Action::View)),
    ("/quorate.v1.Quorate/ListWarnings", Role(Action::View)),
    (
        "/quorate.v1.Quorate/TransferLeader",
        Role(Action::TransferLeader),
    ),
    (
        "/quorate.v1.Quorate/ChangeMembers",
        Role(Action::ChangeMembers),
    ),
    ("/quorate.v1.Quorate/Contract", Role(Action::View)),
    (
        "/quorate.v1.Quorate/ChangeAccess",
        Role(Action::ChangeAccess),
    ),
    ("/quorate.v1.Quorate/ListAccess", Role(Action::ChangeAccess)),
    ("/quorate.v1.Quorate/ListChanges", Role(Action::View)),
    // Who may decide depends on the change, so it is checked on apply.
    ("/quorate.v1.Quorate/DecideChange", User),
    // For who leads the group, and for operators: checked by the state that is proven.
    ("/quorate.v1.Quorate/ProveTenure", User),
    ("/quorate.v1.Quorate/ListKeys", Role(Action::View)),
    ("/quorate.v1.Quorate/ListKeyHistory", Role(Action::View)),
    ("/quorate.v1.Quorate/ReadRecord", Role(Action::View)),
    ("/quorate.v1.Quorate/ProveRecord", Role(Action::View)),
    ("/quorate.v1.Quorate/StartOperation", Role(Action::Operate)),
    ("/quorate.v1.Quorate/ListOperations", Role(Action::View)),
    ("/quorate.v1.Quorate/SteerOperation", Role(Action::Operate)),
    // For who has the session, which is checked with it.
    ("/quorate.v1.Quorate/OfferSteps", Role(Action::Contend)),
    ("/quorate.v1.Quorate/TakeSteps", Role(Action::Contend)),
    ("/quorate.v1.Quorate/ReportStep", Role(Action::Contend)),
    (
        "/quorate.v1.Quorate/CreateShards",
        Role(Action::CreateGroup),
    ),
    ("/quorate.v1.Quorate/ListShards", Role(Action::View)),
    // Deleting a set takes another right, which is checked on apply.
    ("/quorate.v1.Quorate/SteerShards", User),
    ("/quorate.v1.Quorate/HostShards", Role(Action::Contend)),
    ("/quorate.v1.Quorate/TakeShards", Role(Action::Contend)),
    ("/quorate.v1.Quorate/FinishMerge", Role(Action::Contend)),
    ("/quorate.v1.Quorate/HostReplicas", Role(Action::Contend)),
    ("/quorate.v1.Quorate/ReportReplicas", Role(Action::Contend)),
    ("/quorate.v1.Quorate/WatchRoutes", Role(Action::View)),
    ("/quorate.v1.Quorate/PageShards", Role(Action::View)),
    ("/quorate.v1.Quorate/ListBlocked", Role(Action::View)),
    (
        "/quorate.v1.Quorate/AcceptLoss",
        Role(Action::ForcedTransfer),
    ),
    ("/quorate.v1.Quorate/ListDivergences", Role(Action::View)),
    ("/quorate.v1.Quorate/ReportTail", Role(Action::Contend)),
    (
        "/quorate.v1.Quorate/SteerDivergence",
        Role(Action::Transfer),
    ),
    ("/quorate.v1.Quorate/GetOverload", Role(Action::View)),
    ("/quorate.v1.Quorate/ResizeSet", User),
    ("/quorate.v1.Quorate/PinMode", Role(Action::Operate)),
    ("/quorate.v1.Quorate/LimitRate", Role(Action::ChangeAccess)),
    (
        "/quorate.v1.Quorate/ReleaseName",
        Role(Action::ChangeAccess),
    ),
    (
        "/quorate.v1.Quorate/StartPacedOperation",
        Role(Action::Operate),
    ),
    ("/quorate.v1.Quorate/DescribeOperations", Role(Action::View)),
    ("/quorate.v1.Quorate/CancelOperation", Role(Action::Operate)),
    ("/quorate.v1.Quorate/ExcludeNode", Role(Action::Operate)),
    ("/quorate.v1.Quorate/ForgetAgent", Role(Action::Operate)),
    ("/quorate.v1.Quorate/ListSetAgents", Role(Action::View)),
    ("/quorate.v1.Quorate/OfferAgent", Role(Action::Contend)),
    ("/quorate.v1.Quorate/TakeOrders", Role(Action::Contend)),
    ("/quorate.v1.Quorate/EndStep", Role(Action::Contend)),
    ("/etcdserverpb.KV/Range", User),
    ("/etcdserverpb.KV/RangeStream", User),
    ("/etcdserverpb.KV/Put", User),
    ("/etcdserverpb.KV/DeleteRange", User),
    ("/etcdserverpb.KV/Txn", User),
    ("/etcdserverpb.KV/Compact", Admin),
    ("/etcdserverpb.Watch/Watch", User),
    ("/etcdserverpb.Lease/LeaseGrant", User),
    ("/etcdserverpb.Lease/LeaseRevoke", User),
    ("/etcdserverpb.Lease/LeaseKeepAlive", User),
    ("/etcdserverpb.Lease/LeaseTimeToLive", User),
    ("/etcdserverpb.Lease/LeaseLeases", User),
    ("/etcdserverpb.Cluster/MemberAdd", Admin),
    ("/etcdserverpb.Cluster/MemberRemove", Admin),
    ("/etcdserverpb.Cluster/MemberUpdate", Admin),
    ("/etcdserverpb.Cluster/MemberList", User),
    ("/etcdserverpb.Cluster/MemberPromote", Admin),
    // Users may list alarms; only administrators may change them.
    ("/etcdserverpb.Maintenance/Alarm", User),
    ("/etcdserverpb.Maintenance/Status", User),
    ("/etcdserverpb.Maintenance/Defragment", Admin),
    ("/etcdserverpb.Maintenance/Hash", Admin),
    ("/etcdserverpb.Maintenance/HashKV", Admin),
    ("/etcdserverpb.Maintenance/Snapshot", Admin),
    ("/etcdserverpb.Maintenance/MoveLeader", Admin),
    ("/etcdserverpb.Maintenance/Downgrade", Admin),
    ("/etcdserverpb.Auth/AuthEnable", Admin),
    ("/etcdserverpb.Auth/AuthDisable", Admin),
    ("/etcdserverpb.Auth/AuthStatus", Nothing),
    ("/etcdserverpb.Auth/Authenticate", Nothing),
    ("/etcdserverpb.Auth/UserAdd", Admin),
    // Users may look at themselves, and at their own roles.
    ("/etcdserverpb.Auth/UserGet", User),
    ("/etcdserverpb.Auth/UserList", Admin),
    ("/etcdserverpb.Auth/UserDelete", Admin),
    ("/etcdserverpb.Auth/UserChangePassword", Admin),
    ("/etcdserverpb.Auth/UserGrantRole", Admin),
    ("/etcdserverpb.Auth/UserRevokeRole", Admin),
    ("/etcdserverpb.Auth/RoleAdd", Admin),
    ("/etcdserverpb.Auth/RoleGet", User),
    ("/etcdserverpb.Auth/RoleList", Admin),
    ("/etcdserverpb.Auth/RoleDelete", Admin),
    ("/etcdserverpb.Auth/RoleGrantPermission", Admin),
    ("/etcdserverpb.Auth/RoleRevokePermission", Admin),
    ("/v3electionpb.Election/Campaign", User),
    ("/v3electionpb.Election/Proclaim", User),
    ("/v3electionpb.Election/Leader", User),
    ("/v3electionpb.Election/Observe", User),
    ("/v3electionpb.Election/Resign", User),
    ("/v3lockpb.Lock/Lock", User),
    ("/v3lockpb.Lock/Unlock", User),
];

static BY_PATH: LazyLock<HashMap<&str, Needs>> = LazyLock::new(|| CALLS.iter().copied().collect());

/// What a path needs; `None` if there is no such call.
pub(crate) fn needs(path: &str) -> Option<Needs> {
    let with_parameters = ["/leader/", "/record/", "/api/"];
    let call = with_parameters.iter().find(|call| path.starts_with(**call));
    BY_PATH.get(call.unwrap_or(&path)).copied()
}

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
    /// This server may not know the caller's rights yet.
    Behind(ApiError),
}

/// Calls by which operators look at a server, also at one without a majority.
pub(crate) const DIAGNOSES: &[&str] = &[
    "/version",
    "/metrics",
    "/quorate.v1.Quorate/Status",
    "/quorate.v1.Quorate/ListWarnings",
    "/quorate.v1.Quorate/Contract",
    "/etcdserverpb.Cluster/MemberList",
    "/etcdserverpb.Maintenance/Status",
];
/// Streams of keep-alives. Without credentials they need not wait for a server to catch up: a
/// delay could cost sessions, and they give no access to keys or groups.
pub(crate) const KEEP_ALIVES: &[&str] = &[
    "/quorate.v1.Quorate/Node",
    "/etcdserverpb.Lease/LeaseKeepAlive",
];
/// How long a refusal waits for this server to have all that is committed.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

fn shows_credentials(request: &Request) -> bool {
    let principal = request.extensions().get::<Principal>();
    etcd::shows_token(request.headers())
        || principal.is_some_and(|it| *it != crate::tls::anonymous())
}

/// Holds a caller back until this server has caught up after its start. Before that it has the
/// users and roles of its last snapshot, in which access control may even be off.
pub(crate) async fn await_rights(api: &ApiState, request: &mut Request) -> Result<(), Refused> {
    let path = request.uri().path();
    if api.contact.has_caught_up()
        || KEEP_ALIVES.contains(&path) && !shows_credentials(request)
        || needs(path).is_none_or(|it| it == Nothing)
        || DIAGNOSES.contains(&path)
        || witness::refusal(api).is_some()
    {
        return Ok(());
    }
    api.contact.caught_up().await.map_err(Refused::Behind)
}

/// Finds out who calls, notes it in the request, and refuses callers who may not.
///
/// # Errors
/// [`Refused`]: the call must not be served.
pub(crate) async fn admit(api: &ApiState, request: &mut Request) -> Result<(), Refused> {
    let judged = match judge(api, request).await {
        // Clients take a refusal as final, so it must not come from a server that lags.
        Err(Refused::Stranger | Refused::BadToken | Refused::Denied(_))
            if shows_credentials(request) && witness::refusal(api).is_none() =>
        {
            let current = async {
                let index = api.read_index().await.ok()?;
                Some(api.publisher.reached(index, Revision::ZERO).await)
            };
            if !matches!(timeout(CONFIRM_TIMEOUT, current).await, Ok(Some(_))) {
                let message =
                    "this server may not know the caller's rights yet: ask another server";
                let error = ApiError::new(ApiErrorKind::Behind, message);
                return Err(Refused::Behind(error.retry_after_ms(100)));
            }
            judge(api, request).await
        }
        judged => judged,
    };
    // Clients probe a server with this call before they log in.
    let is_probe =
        || request.uri().path() == "/quorate.v1.Quorate/Contract" && !shows_credentials(request);
    if matches!(judged, Err(Refused::Stranger | Refused::Denied(_))) && !is_probe() {
        api.note_denied(&caller_of(request), request.uri().path());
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
    pub(crate) fn note(self, api: &ApiState, response: &Response) {
        let status = Status::from_header_map(response.headers());
        match status.filter(|it| it.code() == tonic::Code::PermissionDenied) {
            Some(status) => {
                api.note_denied(&self.0, &format!("{}: {}", self.1.path(), status.message()));
            }
            None if response.status() == StatusCode::FORBIDDEN => {
                api.note_denied(&self.0, self.1.path());
            }
            None => {}
        }
    }
}

/// Like [`admit`], by this server's newest version.
async fn judge(api: &ApiState, request: &mut Request) -> Result<(), Refused> {
    let needs = needs(request.uri().path()).ok_or(Refused::Unknown)?;
    if needs == Nothing {
        return Ok(());
    }
    etcd::catch_up(api, request).await;
    let version = api.publisher.version();
    if version.state.auth().is_enabled() && etcd::shows_token(request.headers()) {
        match etcd::user_of_token(request, version.state.auth()) {
            Ok(user) => {
                let user = user.and_then(|user| Principal::new(&user).ok());
                request
                    .extensions_mut()
                    .insert(user.ok_or(Refused::BadToken)?);
            }
            Err(_) if version.state.is_guarded() => return Err(Refused::BadToken),
            Err(_) => {}
        }
    }
    let state = &version.state;
    if !state.is_guarded() {
        return Ok(());
    }
    let caller = caller_of(request);
    let Some(user) = state.auth().user(caller.as_str()) else {
        return Err(Refused::Stranger);
    };
    let allowed = match needs {
        Nothing | User => Ok(()),
        Admin if user.roles.contains(ROOT) => Ok(()),
        Admin => Err(format!("{caller:?} is no administrator")),
        // A forced transfer comes by the same call, and is checked on apply.
        Role(action) => state
            .allow(&caller, action, None)
            .map_err(|denied| denied.to_string()),
    };
    allowed.map_err(Refused::Denied)
}

pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE);
    kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// Guards the native calls and the HTTP routes.
pub(crate) async fn guard(
    State(api): State<Arc<ApiState>>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_grpc = is_grpc(request.headers());
    let admitted = match await_rights(&api, &mut request).await {
        Ok(()) => admit(&api, &mut request).await,
        behind => behind,
    };
    let Err(refused) = admitted else {
        let admitted = Admitted::of(&request);
        let response = next.run(request).await;
        admitted.note(&api, &response);
        return response;
    };
    let (status, kind, message) = match refused {
        Refused::Unknown => return crate::http::unknown_path(is_grpc),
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
        Refused::Behind(error) => (StatusCode::SERVICE_UNAVAILABLE, error.kind, error.message),
        Refused::Denied(why) => (StatusCode::FORBIDDEN, ApiErrorKind::PermissionDenied, why),
    };
    if is_grpc {
        return quorate_wire::refusal(ApiError::new(kind, message)).into_http::<Body>();
    }
    (status, format!("{message}\n")).into_response()
}

/// The refusal of a call of etcd's API, by its codes and texts.
pub(crate) fn refusal_as_etcd(refused: &Refused) -> Status {
    etcd::refused_by_auth(&match refused {
        Refused::Unknown => return Status::unimplemented("this server has no such method"),
        Refused::Behind(_) => return etcd::behind(),
        Refused::Stranger => AuthError::UserEmpty,
        Refused::BadToken => AuthError::InvalidToken,
        Refused::Denied(_) => AuthError::PermissionDenied,
    })
}

/// The caller of a stream, whose rights are checked again whenever users' roles change.
pub(crate) struct StandingRight {
    caller: Principal,
    action: Action,
    on: Option<String>,
    /// The revision of users and roles at the last check.
    checked: u64,
}

impl StandingRight {
    pub(crate) fn new(caller: Principal, action: Action, on: Option<String>) -> Self {
        Self {
            caller,
            action,
            on,
            checked: 0,
        }
    }

    /// Checks it against a version that the stream is about to tell of.
    ///
    /// # Errors
    /// `PermissionDenied`: end the stream.
    pub(crate) fn check(&mut self, state: &quorate_coord::State) -> Result<(), ApiError> {
        let now = state.auth().revision();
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
        .allow(caller, action, on)
        .map_err(|denied| ApiError::new(ApiErrorKind::PermissionDenied, denied.to_string()))
}

/// Checks that a caller who has waited for news may use a session. If access control came on
/// meanwhile, it is told to log in, since released clients take a denial as final.
pub(crate) fn allow_waiter(
    state: &quorate_coord::State,
    caller: &Principal,
    session: quorate_types::SessionKey,
) -> Result<(), ApiError> {
    state.allow_session(caller, session).map_err(|denied| {
        let kind = match *caller == crate::tls::anonymous() {
            true => ApiErrorKind::Unauthenticated,
            false => ApiErrorKind::PermissionDenied,
        };
        ApiError::new(kind, denied.to_string())
    })
}

/// Whether a caller may see the groups with this prefix.
pub(crate) fn may_view(state: &quorate_coord::State, caller: &Principal, on: &str) -> bool {
    state.allow(caller, Action::View, Some(on)).is_ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use prost_reflect::DescriptorPool;

    use super::*;

    #[test]
    fn every_call_of_the_protos_has_a_row_and_no_other() {
        let pool = DescriptorPool::decode(quorate_wire::etcd::FILE_DESCRIPTOR_SET).unwrap();
        let etcd = pool.services().flat_map(|service| {
            let name = service.full_name().to_owned();
            let paths = service
                .methods()
                .map(|method| format!("/{name}/{}", method.name()));
            paths.collect::<Vec<_>>()
        });
        let native = include_str!("../../../proto/quorate/v1/service.proto");
        let native = native
            .lines()
            .filter_map(|line| line.trim().strip_prefix("rpc ")?.split_once('('))
            .map(|(name, _)| format!("/quorate.v1.Quorate/{name}"));
        let expected: BTreeSet<String> = etcd.chain(native).collect();
        let others = ["/leader/", "/record/", "/api/", "/.well-known/jwks.json"];
        let is_of_protos = |path: &&str| {
            let is_call = path.matches('/').count() == 2 && !path.contains("Health");
            is_call && !others.contains(path)
        };
        let rows = CALLS.iter().map(|(path, _)| *path);
        let rows: BTreeSet<String> = rows.filter(is_of_protos).map(str::to_owned).collect();
        assert_eq!(rows, expected);
        assert_eq!(BY_PATH.len(), CALLS.len(), "a path has two rows");
    }
}
