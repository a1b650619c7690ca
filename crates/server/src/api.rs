//! The client API on top of the replica: calls become its inputs, published versions become
//! answers.
//!
//! It decides what a caller is told, above all whether a command may have been applied. Protobuf
//! and gRPC are in `wire`, decisions about groups and sessions in `coord`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State as Extract;
use axum::middleware::{from_fn_with_state, map_response_with_state};
use futures_util::future::BoxFuture;
use quorate_coord::{AccessChange, CONTRACT_VERSIONS, Command, Outcome, Reply, RequestKey, State};
use quorate_keys::MemberKey;
use quorate_replica::admission::Class;
use quorate_replica::{Refusal, Request, Response};
use quorate_types::{
    Action, ContractVersion, DriftBound, LogIndex, Principal, Revision, SessionKey,
};
use quorate_wire::api::{self, ApiError, ApiErrorKind, Done, Freshness, Moving, Mutation};

mod answer_size;
mod approvals;
mod audit;
mod convert;
mod dispatch;
mod divergences;
mod explain;
mod handlers;
mod json;
mod lag;
mod late_retry;
mod members;
mod node_stream;
mod operations;
pub(crate) mod overdue;
mod overload;
mod proofs;
mod pulled;
mod replicas;
mod routes;
mod shards;
mod status;
mod team_view;
mod tiles;
mod tree;
mod watch;
mod web;

use self::convert::unexpected;
pub(crate) use self::status::StatusSources;
use crate::admission::Permit;
use crate::audit::AuditView;
use crate::config::CALL_TIMEOUT;
use crate::context::CallContext;
use crate::history::History;
use crate::http::headers;
use crate::member_changes::MemberChanges;
use crate::problems::Problems;
use crate::publish::Version;
use crate::publish::node_hub::NodeHub;
use crate::replica::{REACH_TIMEOUT, ReplicaHandle, refusal};
use crate::warnings::ServerWarnings;
use crate::zookeeper::ZooKeeperPort;
use crate::{access, witness};

/// Approximate maximum of specs and configurations in one page of groups, well below the largest
/// message.
const PAGE_BYTES: usize = 2 * 1024 * 1024;
/// How long a question for news waits: less than the SDK waits before it asks another server, too.
const NEWS_TIMEOUT: Duration = Duration::from_millis(400);

/// What the handlers of the native API and of the console work with.
pub(crate) struct NativeApi {
    pub(crate) replica: Arc<ReplicaHandle>,
    pub(crate) member_changes: Arc<MemberChanges>,
    pub(crate) audit: AuditView,
    /// Signs proofs and checkpoints.
    pub(crate) key: MemberKey,

    // For the streams of sessions.
    pub(crate) node_hub: Arc<NodeHub>,
    pub(crate) overdue: Arc<overdue::OverdueDirectives>,
    pub(crate) drift: DriftBound,
    pub(crate) ttl_ms_min_safe: u64,

    // Only shown.
    pub(crate) history: Arc<History>,
    pub(crate) warnings: Arc<ServerWarnings>,
    pub(crate) zookeeper: Option<Arc<ZooKeeperPort>>,
    pub(crate) sources: StatusSources,
    pub(crate) problems: Arc<Problems>,
}

/// The gRPC service, and the routes of plain HTTP.
pub(crate) fn routes(api: &Arc<NativeApi>) -> Router {
    let (state, replica) = (Arc::clone(api), || Arc::clone(&api.replica));
    let grpc = quorate_wire::routes_by_call(move |request| {
        Arc::new(ServerApi {
            state: Arc::clone(&state),
            context: CallContext::of(request).clone(),
        })
    })
    .into_axum_router()
    .reset_fallback()
    .layer(map_response_with_state(replica(), tell_cluster_time))
    .layer(from_fn_with_state(replica(), witness::guard));
    web::routes(api)
        .merge(tiles::routes(api))
        .merge(json::routes(api))
        .merge(grpc)
}

async fn tell_cluster_time(
    Extract(replica): Extract<Arc<ReplicaHandle>>,
    mut response: axum::response::Response,
) -> axum::response::Response {
    let time = replica.version().state.cluster_time();
    (response.headers_mut()).insert(&headers::CLUSTER_TIME, time.0.into());
    response
}

/// Serves one call. It has the call's context, since the API's released `Caller` cannot.
struct ServerApi {
    state: Arc<NativeApi>,
    context: CallContext,
}

/// Who calls the native API.
pub(crate) struct Caller {
    principal: Principal,
    /// For the call's commands; 0 if it is not traced.
    trace: quorate_types::TraceId,
    context: CallContext,
}

impl ServerApi {
    fn caller(&self, caller: api::Caller) -> Caller {
        let sent = Some(caller.trace).filter(|trace| trace.0 > 0);
        Caller {
            principal: caller.principal,
            trace: sent.unwrap_or_else(|| self.context.trace()),
            context: self.context.clone(),
        }
    }
}

/// Refuses a caller with a newer contract version before anything is proposed.
fn check_contract(contract: ContractVersion) -> Result<(), ApiError> {
    if CONTRACT_VERSIONS.contains(&contract.0) {
        return Ok(());
    }
    Err(ApiError::new(
        ApiErrorKind::NewerContract,
        format!(
            "the caller speaks contract version {contract}, this cluster {} to {}; upgrade the older side",
            CONTRACT_VERSIONS.start(),
            CONTRACT_VERSIONS.end()
        ),
    ))
}

impl NativeApi {
    /// Proposes a command and waits for its outcome.
    fn propose<'a>(
        &'a self,
        caller: &'a Caller,
        request: RequestKey,
        contract: ContractVersion,
        command: Command,
    ) -> BoxFuture<'a, Result<(Outcome, LogIndex), ApiError>> {
        Box::pin(async move {
            check_contract(contract)?;
            self.await_leader(caller).await?;
            if command.feature_level() > self.replica.version().state.feature_level() {
                // The refusal would be final, and a server that has just started is behind its log.
                self.replica.latest(&caller.context).await?;
            }
            let proposal = self.proposal(caller, request, contract, command);
            match self.replica.calls.call(&caller.context, proposal).await {
                Response::Applied { outcome, index } => Ok((outcome, index)),
                Response::Refused(refused) => Err(refusal::of(refused)),
                Response::Unknown => {
                    Err(ApiError::unknown_outcome("no outcome was reported in time"))
                }
                other => unreachable!("a proposal was answered with {other:?}"),
            }
        })
    }

    /// Like [`propose`](Self::propose), for a command that needs no request id.
    async fn propose_unkeyed(&self, caller: &Caller, command: Command) -> Result<Reply, ApiError> {
        let proposed = self.propose(caller, RequestKey::Unkeyed, api::CONTRACT, command);
        let (outcome, _) = proposed.await?;
        outcome.map_err(|rejection| refusal::of_rejection(&rejection))
    }

    /// Waits until a leader is known. It gives up before the caller's timeout, so that the caller
    /// learns that nothing was done.
    async fn await_leader(&self, caller: &Caller) -> Result<(), ApiError> {
        let mut role = self.replica.role.clone();
        let patience =
            (caller.context.origin.timeout).map_or(CALL_TIMEOUT, |at| at.min(CALL_TIMEOUT)) * 3 / 5;
        let known = role.wait_for(|role| role.leader.is_some());
        match tokio::time::timeout(patience, known).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(refusal::of(Refusal::NoLeader)),
        }
    }

    /// A node's report gets the trace of the failover that it continues.
    fn proposal(
        &self,
        caller: &Caller,
        request: RequestKey,
        contract: ContractVersion,
        command: Command,
    ) -> Request {
        let trace = self.history.trace_of(&command).unwrap_or(caller.trace);
        (self.replica).proposal(caller.principal.clone(), trace, request, contract, command)
    }

    /// Proposes a change by a caller without a session, and waits for its reply.
    fn change<'a>(
        &'a self,
        caller: &'a Caller,
        mutation: Mutation,
        command: Command,
    ) -> BoxFuture<'a, Result<Reply, ApiError>> {
        Box::pin(async move {
            if let Some(outcome) = self
                .recall_late_retry(&caller.context, mutation.request_id)
                .await?
            {
                return outcome.map_err(|rejection| refusal::of_rejection(&rejection));
            }
            let key = RequestKey::Caller(mutation.request_id);
            let (outcome, index) = self
                .propose(caller, key, mutation.contract, command)
                .await?;
            let reply = outcome.map_err(|rejection| refusal::of_rejection(&rejection))?;
            // Wait briefly for this server to apply the change, so that the caller reads its own
            // write. The change stands even if this server lags.
            let reached = self.replica.publisher.reached(index, Revision::ZERO);
            let _ = tokio::time::timeout(Duration::from_secs(1), reached).await;
            Ok(reply)
        })
    }

    async fn done(
        &self,
        caller: &Caller,
        mutation: Mutation,
        command: Command,
    ) -> Result<Done, ApiError> {
        match self.change(caller, mutation, command).await? {
            Reply::Done { revision } | Reply::Moving { revision, .. } => Ok(Done { revision }),
            reply => Err(unexpected(&reply)),
        }
    }

    /// This server's first version in which something changed after a revision, or the newest one
    /// after a moment. For questions that the caller's session repeats.
    async fn after(
        &self,
        caller: &Caller,
        session: SessionKey,
        known: Revision,
        changed_at: impl Fn(&State) -> Revision,
    ) -> Result<Arc<Version>, ApiError> {
        let mut changes = self.replica.publisher.assignments();
        let changed = async {
            loop {
                changes.borrow_and_update();
                let version = self.replica.version();
                if changed_at(&version.state) > known || changes.changed().await.is_err() {
                    return version;
                }
            }
        };
        let changed = tokio::time::timeout(NEWS_TIMEOUT, changed).await;
        let version = changed.unwrap_or_else(|_| self.replica.version());
        access::allow_waiter(&version.state, &caller.principal, session)?;
        if changed_at(&version.state) < known {
            // Another server has told more already.
            let why = "this server did not catch up in time";
            return Err(ApiError::new(ApiErrorKind::Behind, why));
        }
        Ok(version)
    }

    /// Returns a version of the state that is as fresh as requested, if by this version the caller
    /// may do `action` to the groups `on` ([`quorate_coord::State::allow`]).
    fn read<'a>(
        &'a self,
        caller: &'a Caller,
        freshness: Freshness,
        action: Action,
        on: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Arc<Version>, ApiError>> {
        Box::pin(async move {
            let user = caller.principal.as_str();
            let rate = (self.replica.calls.admission).check_rate(
                &caller.context.origin,
                &self.replica.version().state,
                user,
            );
            rate.map_err(refusal::of)?;
            let version = self.replica.version_at(&caller.context, freshness).await?;
            access::allow(&version.state, &caller.principal, action, on)?;
            Ok(version)
        })
    }

    /// Like [`read`](Self::read), with the right that most reads need.
    async fn view(
        &self,
        caller: &Caller,
        freshness: Freshness,
        on: Option<&str>,
    ) -> Result<Arc<Version>, ApiError> {
        self.read(caller, freshness, Action::View, on).await
    }

    /// Waits for the turn of a read that visits many groups.
    fn admit_list<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Permit, ApiError>> {
        Box::pin(async move {
            let admitted = self
                .replica
                .calls
                .admission
                .admit_read(
                    &caller.context.origin,
                    caller.context.backlog(),
                    Class::Lists,
                    &caller.principal,
                )
                .await;
            let permit = admitted.map_err(refusal::of)?;
            // The read never waits, so without this the next ones would not meet a taken permit.
            tokio::task::yield_now().await;
            Ok(permit)
        })
    }

    /// Checks the right to change what is not part of the state.
    async fn allow_now(&self, caller: &Caller, action: Action) -> Result<(), ApiError> {
        // A server that lags may not know of access control yet. A leader must still be able to
        // hand over while reads stall.
        if action == Action::ChangeMembers || self.replica.version().state.access().is_guarded() {
            self.read(caller, Freshness::default(), action, None)
                .await?;
        }
        Ok(())
    }
}

fn no_group(group: &quorate_types::GroupName) -> ApiError {
    ApiError::new(
        ApiErrorKind::UnknownGroup,
        format!("group {group:?} does not exist"),
    )
}
