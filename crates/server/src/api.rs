//! The client API on top of the replica: calls become its inputs, published versions become
//! answers.
//!
//! It decides what a caller is told, above all whether a command may have been applied. Protobuf
//! and gRPC are in `wire`, decisions about groups and sessions in `coord`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_consensus::TimingBounds;
use quorate_coord::{AccessChange, CONTRACT_VERSIONS, Command, Outcome, Reply, RequestKey, State};
use quorate_keys::MemberKey;
use quorate_replica::admission::Class;
use quorate_replica::{Proposal, Refusal, Request, Response};
use quorate_types::{
    Action, ClusterEpoch, ClusterId, ClusterTime, ContractVersion, DriftBound, FeatureLevel,
    LogIndex, Principal, ReplicaId, Revision, SessionKey,
};
use quorate_wire::api::{self, ApiError, ApiErrorKind, Done, Freshness, Moving, Mutation};

mod answer_size;
mod approvals;
mod calls;
mod convert;
pub(crate) mod deltas;
mod dispatch;
pub(crate) mod divergences;
mod explain;
mod handlers;
pub(crate) mod json;
pub(crate) mod lag;
mod late_retry;
pub(crate) mod links;
mod members;
mod node_stream;
mod operations;
mod overdue;
mod overload;
mod proofs;
mod pulled;
mod record;
mod refusal;
mod replicas;
mod routes;
mod shards;
mod status;
mod team_view;
mod tree;
pub(crate) mod warnings;
mod watch;

pub(crate) use calls::Calls;
pub(crate) use convert::group_state;
pub(crate) use members::shape_of;
pub(crate) use operations::step_status;

use self::convert::unexpected;
use crate::access;
use crate::admission::Permit;
use crate::config::ServerConfig;
use crate::contact::Contact;
use crate::context::CallContext;
use crate::membership::Known;
use crate::metrics::Metrics;
use crate::peer::{Introduction, Levels, Peers};
use crate::publish::kv_hub::KvHub;
use crate::publish::node_hub::NodeHub;
use crate::publish::{Publisher, Version};
use crate::record::RecordView;
use crate::record::notes::Denials;
use crate::server::CALL_TIMEOUT;
use crate::threads::step::RoleView;
use crate::threads::watchdog::Watched;
use crate::tls::Ports;
use crate::zookeeper::ZooKeeperPort;

/// Approximate maximum of specs and configurations in one page of groups, well below the largest
/// message.
const PAGE_BYTES: usize = 2 * 1024 * 1024;
/// How long a read waits for this server to reach a revision or index.
const REACH_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a new cluster may take to raise its feature level.
const FOUNDING_TIME: Duration = Duration::from_secs(2);
/// How long a question for news waits: less than the SDK waits before it asks another server, too.
const NEWS_TIMEOUT: Duration = Duration::from_millis(400);

/// State shared by all calls.
pub(crate) struct ApiState {
    pub(crate) cluster: ClusterId,
    pub(crate) own: ReplicaId,
    pub(crate) name: String,
    pub(crate) epoch: ClusterEpoch,
    pub(crate) membership: tokio::sync::watch::Receiver<Arc<Known>>,
    pub(crate) certificates: Ports,
    /// For the names in the peers' certificates.
    pub(crate) introduction: Arc<Introduction>,
    /// This member's key, for proofs.
    pub(crate) key: MemberKey,
    pub(crate) drift: DriftBound,
    pub(crate) record: RecordView,
    pub(crate) denials: Denials,
    pub(crate) history: Arc<crate::history::History>,
    pub(crate) lags: lag::Lags,
    pub(crate) overdue: overdue::OverdueDirectives,
    pub(crate) ttl_ms_min_safe: u64,
    /// Bounds of the backbone's timing.
    pub(crate) timing: TimingBounds,
    pub(crate) calls: Calls,
    pub(crate) contact: Contact,
    pub(crate) publisher: Arc<Publisher>,
    pub(crate) node_hub: Arc<NodeHub>,
    pub(crate) kv_hub: Arc<KvHub>,
    pub(crate) zookeeper: Option<Arc<ZooKeeperPort>>,
    /// Of keys and znodes together.
    pub(crate) quota_bytes: Option<u64>,
    pub(crate) role: tokio::sync::watch::Receiver<RoleView>,
    pub(crate) metrics: Arc<Metrics>,
    /// For the round trips to the peers.
    pub(crate) peers: Arc<Peers>,
    pub(crate) levels: Arc<Levels>,
    /// For the duration of syncs.
    pub(crate) watched: Arc<Watched>,
    pub(crate) started: Instant,
}

/// The smallest TTL with which a holder should survive a change of the backbone's leader. When the
/// leader is lost, the holder's last answer may be a third of a TTL old. The next one comes after
/// detection and an election, with the timing of servers that are near each other.
pub(crate) fn ttl_ms_min_safe(config: &ServerConfig) -> u64 {
    let election = config.timing.heartbeat_min * 4;
    let failover = config.timing.detection_min + config.timing.detection_min / 2 + election;
    let ttl = config.drift.stretch(failover * 3 / 2);
    u64::try_from(ttl.as_millis())
        .unwrap_or(u64::MAX)
        .max(quorate_coord::TTL_MS_MIN)
}

/// Serves one call. It has the call's context, since the API's released `Caller` cannot.
pub(crate) struct ServerApi {
    pub(crate) state: Arc<ApiState>,
    pub(crate) context: CallContext,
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

impl ApiState {
    /// Proposes a command and waits for its outcome.
    async fn propose(
        &self,
        caller: &Caller,
        request: RequestKey,
        contract: ContractVersion,
        command: Command,
    ) -> Result<(Outcome, LogIndex), ApiError> {
        check_contract(contract)?;
        self.await_leader(caller).await?;
        if command.feature_level() > self.publisher.version().state.feature_level() {
            // The refusal would be final, and a server that has just started is behind its log.
            self.latest(&caller.context).await?;
            self.await_first_level(command.feature_level()).await;
        }
        let (principal, trace) = (caller.principal.clone(), caller.trace);
        let proposal = self.proposal(principal, trace, request, contract, command);
        match self.calls.call(&caller.context, proposal).await {
            Response::Applied { outcome, index } => Ok((outcome, index)),
            Response::Refused(refused) => Err(refusal::of(refused)),
            Response::Unknown => Err(ApiError::unknown_outcome("no outcome was reported in time")),
            other => unreachable!("a proposal was answered with {other:?}"),
        }
    }

    /// Like [`propose`](Self::propose), for a command that needs no request id.
    async fn propose_unkeyed(&self, caller: &Caller, command: Command) -> Result<Reply, ApiError> {
        let proposed = self.propose(caller, RequestKey::Unkeyed, api::CONTRACT, command);
        let (outcome, _) = proposed.await?;
        outcome.map_err(|rejection| refusal::of_rejection(&rejection))
    }

    /// A new cluster raises its feature level a moment after its first election.
    async fn await_first_level(&self, needed: FeatureLevel) {
        let mut changes = self.publisher.changes();
        let is_founding = |state: &State| {
            state.feature_level() < needed
                && needed <= self.levels.range().1
                && state.cluster_time() < ClusterTime(FOUNDING_TIME.as_millis() as u64)
        };
        let raised = async {
            while is_founding(&self.publisher.version().state) && changes.changed().await.is_ok() {}
        };
        // Otherwise the replica refuses the command.
        let _ = tokio::time::timeout(FOUNDING_TIME, raised).await;
    }

    /// Waits until a leader is known. It gives up before the caller's timeout, so that the caller
    /// learns that nothing was done.
    async fn await_leader(&self, caller: &Caller) -> Result<(), ApiError> {
        let mut role = self.role.clone();
        let patience =
            (caller.context.origin.timeout).map_or(CALL_TIMEOUT, |at| at.min(CALL_TIMEOUT)) * 3 / 5;
        let known = role.wait_for(|role| role.leader.is_some());
        match tokio::time::timeout(patience, known).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(refusal::of(Refusal::NoLeader)),
        }
    }

    pub(crate) fn proposal(
        &self,
        principal: Principal,
        trace: quorate_types::TraceId,
        request: RequestKey,
        contract: ContractVersion,
        command: Command,
    ) -> Request {
        let wall = crate::clock::wall();
        let trace = (self.history.trace_of(&command))
            .unwrap_or_else(|| crate::traces::trace_of(&command, trace));
        Request::Propose(Box::new(Proposal {
            principal,
            request,
            trace,
            wall,
            contract,
            command,
        }))
    }

    /// Like [`propose_as`](Self::propose_as), in the servers' own name.
    pub(crate) async fn propose_own(&self, context: &CallContext, command: Command) -> bool {
        let servers = Principal::new(quorate_coord::SERVERS).expect("a valid name");
        self.propose_as(context, servers, command).await
    }

    /// Proposes a command that no client has sent. True once this server sees its effect.
    pub(crate) async fn propose_as(
        &self,
        context: &CallContext,
        user: Principal,
        command: Command,
    ) -> bool {
        if self.publisher.version().state.feature_level() < command.feature_level() {
            return false;
        }
        let trace = context.trace();
        let request = self.proposal(user, trace, RequestKey::Unkeyed, api::CONTRACT, command);
        match self.calls.call(context, request).await {
            Response::Applied { index, outcome } if outcome.is_ok() => {
                self.reach(index, Revision::ZERO).await.is_ok()
            }
            _ => false,
        }
    }

    /// Proposes a change by a caller without a session, and waits for its reply.
    async fn change(
        &self,
        caller: &Caller,
        mutation: Mutation,
        command: Command,
    ) -> Result<Reply, ApiError> {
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
        // Wait briefly for this server to apply the change, so that the caller reads its own write.
        // The change stands even if this server lags.
        let reached = self.publisher.reached(index, Revision::ZERO);
        let _ = tokio::time::timeout(Duration::from_secs(1), reached).await;
        Ok(reply)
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
        let mut changes = self.publisher.assignments();
        let changed = async {
            loop {
                changes.borrow_and_update();
                let version = self.publisher.version();
                if changed_at(&version.state) > known || changes.changed().await.is_err() {
                    return version;
                }
            }
        };
        let changed = tokio::time::timeout(NEWS_TIMEOUT, changed).await;
        let version = changed.unwrap_or_else(|_| self.publisher.version());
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
    async fn read(
        &self,
        caller: &Caller,
        freshness: Freshness,
        action: Action,
        on: Option<&str>,
    ) -> Result<Arc<Version>, ApiError> {
        let user = caller.principal.as_str();
        let rate = (self.calls.admission).check_rate(
            &caller.context.origin,
            &self.publisher.version().state,
            user,
        );
        rate.map_err(refusal::of)?;
        let version = self.version_at(&caller.context, freshness).await?;
        access::allow(&version.state, &caller.principal, action, on)?;
        Ok(version)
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
    async fn admit_list(&self, caller: &Caller) -> Result<Permit, ApiError> {
        let admitted = self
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
    }

    /// Checks the right to change what is not part of the state.
    async fn allow_now(&self, caller: &Caller, action: Action) -> Result<(), ApiError> {
        // A server that lags may not know of access control yet. A leader must still be able to
        // hand over while reads stall.
        if action == Action::ChangeMembers || self.publisher.version().state.access().is_guarded() {
            self.read(caller, Freshness::default(), action, None)
                .await?;
        }
        Ok(())
    }

    async fn version_at(
        &self,
        context: &CallContext,
        freshness: Freshness,
    ) -> Result<Arc<Version>, ApiError> {
        let index = if freshness.stale_ok {
            self.contact.caught_up().await?;
            LogIndex::ZERO
        } else {
            self.read_index(context).await?
        };
        self.reach(index, freshness.min_revision).await
    }

    /// A version with everything that was committed before the call.
    async fn latest(&self, context: &CallContext) -> Result<Arc<Version>, ApiError> {
        self.version_at(context, Freshness::default()).await
    }

    /// Waits until this server has applied an index and a revision, or for [`REACH_TIMEOUT`].
    pub(crate) async fn reach(
        &self,
        index: LogIndex,
        revision: Revision,
    ) -> Result<Arc<Version>, ApiError> {
        let reached = tokio::time::timeout(REACH_TIMEOUT, self.publisher.reached(index, revision));
        reached.await.map_err(|_| {
            let at = self.publisher.version().state.revision();
            let message = format!("this server is at revision {at}, but {revision} was requested");
            ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(100)
        })
    }

    /// Returns an index that covers everything committed before the call.
    pub(crate) async fn read_index(&self, context: &CallContext) -> Result<LogIndex, ApiError> {
        match self.calls.call(context, Request::Read).await {
            Response::ReadAt { index } => Ok(index),
            Response::Refused(refused) => Err(refusal::of(refused)),
            // A read has no effect, so it can simply be repeated.
            Response::Unknown => Err(ApiError::new(
                ApiErrorKind::NoLeader,
                "no leader confirmed the read in time",
            )
            .retry_after_ms(100)),
            other => unreachable!("a read was answered with {other:?}"),
        }
    }
}

fn no_group(group: &quorate_types::GroupName) -> ApiError {
    ApiError::new(
        ApiErrorKind::UnknownGroup,
        format!("group {group:?} does not exist"),
    )
}
