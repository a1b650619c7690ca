//! The client API on top of the replica: calls become its inputs, published versions become
//! answers.
//!
//! It decides what a caller is told, above all whether a command may have been applied. Protobuf
//! and gRPC are in `wire`, decisions about groups and sessions in `coord`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_coord::{AccessChange, CONTRACT_VERSIONS, Command, Outcome, Reply, RequestKey, State};
use quorate_keys::MemberKey;
use quorate_replica::{Proposal, Refusal, Request, Response};
use quorate_types::{
    Action, ClusterEpoch, ClusterId, ContractVersion, DriftBound, LogIndex, Principal, ReplicaId,
    Revision, SessionKey,
};
use quorate_wire::ProofKeys;
use quorate_wire::api::{
    self, Api, ApiError, ApiErrorKind, ApiStream, Caller, Done, Freshness, Moving, Mutation,
};
use tokio_stream::StreamExt as _;

mod approvals;
mod calls;
mod convert;
pub(crate) mod deltas;
mod explain;
mod members;
mod node_stream;
mod operations;
mod proofs;
mod record;
mod refusal;
mod replicas;
mod routes;
mod shards;
mod status;
mod warnings;
mod watch;

pub(crate) use approvals::ask_for_members;
pub(crate) use calls::Calls;
pub(crate) use convert::group_state;

use self::convert::unexpected;
use crate::access;
use crate::config::{ServerConfig, TimingConfig};
use crate::membership::Known;
use crate::metrics::Metrics;
use crate::peer::{Levels, Peers};
use crate::publish::kv_hub::KvHub;
use crate::publish::node_hub::NodeHub;
use crate::publish::{Publisher, Version};
use crate::record::RecordView;
use crate::server::CALL_TIMEOUT;
use crate::threads::step::RoleView;
use crate::threads::watchdog::Watched;
use crate::tls::Ports;

/// Approximate maximum of specs and configurations in one page of groups, well below the largest
/// message.
const PAGE_BYTES: usize = 2 * 1024 * 1024;
/// How long a read waits for this server to reach a revision or index.
const REACH_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a question for news waits: less than the SDK waits before it asks another server, too.
const NEWS_TIMEOUT: Duration = Duration::from_millis(400);

/// Which ports use TLS.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TlsPorts {
    pub(crate) client: bool,
    pub(crate) peer: bool,
}

/// State shared by all calls.
pub(crate) struct ApiState {
    pub(crate) cluster: ClusterId,
    pub(crate) own: ReplicaId,
    pub(crate) name: String,
    pub(crate) epoch: ClusterEpoch,
    pub(crate) membership: tokio::sync::watch::Receiver<Arc<Known>>,
    pub(crate) tls: TlsPorts,
    pub(crate) certificates: Ports,
    /// This member's key, for proofs.
    pub(crate) key: MemberKey,
    pub(crate) drift: DriftBound,
    pub(crate) record: RecordView,
    pub(crate) ttl_ms_min_safe: u64,
    /// Bounds of the backbone's timing.
    pub(crate) timing: TimingConfig,
    pub(crate) calls: Calls,
    pub(crate) publisher: Arc<Publisher>,
    pub(crate) node_hub: Arc<NodeHub>,
    pub(crate) kv_hub: Arc<KvHub>,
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

#[derive(Clone)]
pub(crate) struct ServerApi {
    pub(crate) state: Arc<ApiState>,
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
            self.version_at(Freshness::default()).await?;
        }
        match self
            .calls
            .call(self.proposal(
                caller.principal.clone(),
                caller.trace,
                request,
                contract,
                command,
            ))
            .await
        {
            Response::Applied { outcome, index } => Ok((outcome, index)),
            Response::Refused(refused) => Err(refusal::of(refused)),
            Response::Unknown => Err(ApiError::unknown_outcome("no outcome was reported in time")),
            other => unreachable!("a proposal was answered with {other:?}"),
        }
    }

    /// Waits until a leader is known. It gives up before the caller's timeout, so that the caller
    /// learns that nothing was done.
    async fn await_leader(&self, caller: &Caller) -> Result<(), ApiError> {
        let mut role = self.role.clone();
        let patience = caller
            .timeout
            .map_or(CALL_TIMEOUT, |at| at.min(CALL_TIMEOUT))
            * 3
            / 5;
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
        Request::Propose(Box::new(Proposal {
            principal,
            request,
            trace,
            wall,
            contract,
            command,
        }))
    }

    /// Proposes a change by a caller without a session, and waits for its reply.
    async fn change(
        &self,
        caller: &Caller,
        mutation: Mutation,
        command: Command,
    ) -> Result<Reply, ApiError> {
        let key = RequestKey::Caller(mutation.request_id);
        let (outcome, index) = self
            .propose(caller, key, mutation.contract, command)
            .await?;
        let reply = outcome.map_err(|rejection| refusal::of_rejection(&rejection))?;
        // Wait briefly for this server to apply the change, so that the caller reads its own write.
        // The change stands even if this server lags.
        let _ = tokio::time::timeout(
            Duration::from_secs(1),
            self.publisher.reached(index, Revision::ZERO),
        )
        .await;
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
        let denied = version.state.allow_session(&caller.principal, session);
        denied
            .map_err(|denied| ApiError::new(ApiErrorKind::PermissionDenied, denied.to_string()))?;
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
        let version = self.version_at(freshness).await?;
        access::allow(&version.state, &caller.principal, action, on)?;
        Ok(version)
    }

    /// Checks the right to change what is not part of the state.
    async fn allow_now(&self, caller: &Caller, action: Action) -> Result<(), ApiError> {
        if self.publisher.version().state.is_guarded() {
            self.read(caller, Freshness::default(), action, None)
                .await?;
        }
        Ok(())
    }

    async fn version_at(&self, freshness: Freshness) -> Result<Arc<Version>, ApiError> {
        let index = if freshness.stale_ok {
            LogIndex::ZERO
        } else {
            self.read_index().await?
        };
        match tokio::time::timeout(
            REACH_TIMEOUT,
            self.publisher.reached(index, freshness.min_revision),
        )
        .await
        {
            Ok(version) => Ok(version),
            Err(_) => {
                let at = self.publisher.version().state.revision();
                let message = format!(
                    "this server is at revision {at}, but {} was requested",
                    freshness.min_revision
                );
                Err(ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(100))
            }
        }
    }

    /// Returns an index that covers everything committed before the call.
    pub(crate) async fn read_index(&self) -> Result<LogIndex, ApiError> {
        match self.calls.call(Request::Read).await {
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

#[tonic::async_trait]
impl Api for ServerApi {
    async fn node(
        &self,
        caller: Caller,
        up: ApiStream<api::NodeUp>,
    ) -> Result<ApiStream<api::NodeDown>, ApiError> {
        let down = self.session(caller, up).await?;
        let plain = down.filter_map(|it| it.map(api::SessionDown::into_plain).transpose());
        Ok(Box::pin(plain))
    }

    async fn session(
        &self,
        caller: Caller,
        up: ApiStream<api::NodeUp>,
    ) -> Result<ApiStream<api::SessionDown>, ApiError> {
        Ok(node_stream::start(Arc::clone(&self.state), caller, up))
    }

    async fn create_groups(
        &self,
        caller: Caller,
        request: api::CreateGroups,
    ) -> Result<Done, ApiError> {
        let groups = request.groups;
        self.state
            .done(&caller, request.mutation, Command::CreateGroups { groups })
            .await
    }

    async fn update_group(
        &self,
        caller: Caller,
        request: api::UpdateGroup,
    ) -> Result<Done, ApiError> {
        let api::UpdateGroup {
            mutation,
            group,
            spec,
            expected,
        } = request;
        self.state
            .done(
                &caller,
                mutation,
                Command::UpdateGroup {
                    group,
                    spec,
                    expected,
                },
            )
            .await
    }

    async fn delete_group(
        &self,
        caller: Caller,
        request: api::DeleteGroup,
    ) -> Result<Done, ApiError> {
        let api::DeleteGroup {
            mutation,
            group,
            expected,
        } = request;
        self.state
            .done(&caller, mutation, Command::DeleteGroup { group, expected })
            .await
    }

    async fn get_group(
        &self,
        caller: Caller,
        request: api::GetGroup,
    ) -> Result<api::GroupDetail, ApiError> {
        let name = Some(request.group.as_str());
        let version = self
            .state
            .read(&caller, request.freshness, Action::View, name)
            .await?;
        let group = version
            .state
            .group(&request.group)
            .ok_or_else(|| no_group(&request.group))?;
        Ok(api::GroupDetail {
            revision: version.state.revision(),
            group: convert::group_view(&version.state, group),
            contenders: convert::contenders(&version.state, group),
        })
    }

    async fn list_groups(
        &self,
        caller: Caller,
        request: api::ListGroups,
    ) -> Result<api::GroupPage, ApiError> {
        let prefix = Some(request.prefix.as_str());
        let version = self
            .state
            .read(&caller, request.freshness, Action::View, prefix)
            .await?;
        let limit =
            usize::try_from(request.limit.clamp(1, api::PAGE_MAX)).expect("a page is short");
        let mut groups = Vec::new();
        let (mut bytes, mut more) = (0, false);
        for group in version
            .state
            .groups_after(&request.prefix, request.after.as_ref())
        {
            let configuration = group.tenure.as_ref().map(|tenure| &tenure.configuration);
            bytes += group.spec.size_bytes() + configuration.map_or(0, |c| c.size_bytes()) + 1024;
            if groups.len() == limit || (bytes > PAGE_BYTES && !groups.is_empty()) {
                more = true;
                break;
            }
            groups.push(convert::group_view(&version.state, group));
        }
        Ok(api::GroupPage {
            revision: version.state.revision(),
            groups,
            more,
        })
    }

    async fn watch_groups(
        &self,
        caller: Caller,
        request: api::WatchGroups,
    ) -> Result<ApiStream<api::WatchItem>, ApiError> {
        watch::start(Arc::clone(&self.state), caller, request).await
    }

    async fn explain_group(
        &self,
        caller: Caller,
        request: api::ExplainGroup,
    ) -> Result<api::Explanation, ApiError> {
        let name = Some(request.group.as_str());
        let version = self
            .state
            .read(&caller, request.freshness, Action::View, name)
            .await?;
        explain::explain(&version, &request.group).ok_or_else(|| no_group(&request.group))
    }

    async fn transfer_group(
        &self,
        caller: Caller,
        request: api::TransferGroup,
    ) -> Result<Done, ApiError> {
        let api::TransferGroup {
            mutation,
            group,
            to,
            mode,
        } = request;
        self.state
            .done(&caller, mutation, Command::Transfer { group, to, mode })
            .await
    }

    async fn abort_transfer(
        &self,
        caller: Caller,
        request: api::AbortTransfer,
    ) -> Result<Done, ApiError> {
        let api::AbortTransfer { mutation, group } = request;
        self.state
            .done(&caller, mutation, Command::AbortTransfer { group })
            .await
    }

    async fn rebalance(&self, caller: Caller, request: api::Rebalance) -> Result<Moving, ApiError> {
        let api::Rebalance {
            mutation,
            prefix,
            moves_max,
        } = request;
        match self
            .state
            .change(&caller, mutation, Command::Rebalance { prefix, moves_max })
            .await?
        {
            Reply::Moving { revision, moves } => Ok(Moving { revision, moves }),
            Reply::Done { revision } => Ok(Moving { revision, moves: 0 }),
            reply => Err(unexpected(&reply)),
        }
    }

    async fn list_nodes(
        &self,
        caller: Caller,
        freshness: Freshness,
    ) -> Result<api::NodeList, ApiError> {
        let version = self
            .state
            .read(&caller, freshness, Action::View, None)
            .await?;
        let nodes = version
            .state
            .nodes()
            .map(|node| convert::node_view(&version.state, node))
            .collect();
        Ok(api::NodeList {
            revision: version.state.revision(),
            nodes,
        })
    }

    async fn admit_node(&self, caller: Caller, request: api::AdmitNode) -> Result<Done, ApiError> {
        let api::AdmitNode {
            mutation,
            node,
            admission,
        } = request;
        self.state
            .done(&caller, mutation, Command::AdmitNode { node, admission })
            .await
    }

    async fn revoke_session(
        &self,
        caller: Caller,
        request: api::RevokeSession,
    ) -> Result<Done, ApiError> {
        let api::RevokeSession { mutation, session } = request;
        self.state
            .done(&caller, mutation, Command::RevokeSession { session })
            .await
    }

    async fn status(&self, _caller: Caller) -> Result<api::ServerStatus, ApiError> {
        self.state.status().await
    }

    async fn list_warnings(&self, _caller: Caller) -> Result<Vec<api::Warning>, ApiError> {
        let status = self.state.replica_status().await?;
        Ok(warnings::of(&status, &self.state.publisher.version()))
    }

    async fn transfer_leader(
        &self,
        caller: Caller,
        request: api::TransferLeader,
    ) -> Result<(), ApiError> {
        self.state.await_leader(&caller).await?;
        self.state
            .allow_now(&caller, Action::TransferLeader)
            .await?;
        let known = Arc::clone(&self.state.membership.borrow());
        let members: BTreeSet<_> = known.members().keys().copied().collect();
        if let Some(to) = request.to
            && !members.contains(&to)
        {
            return Err(ApiError::new(
                ApiErrorKind::BadTransfer,
                format!("server {to} is not a member; the members are {members:?}"),
            ));
        }
        match self
            .state
            .calls
            .call(Request::TransferLeader { to: request.to })
            .await
        {
            Response::Transferring => Ok(()),
            Response::Refused(refused) => Err(refusal::of(refused)),
            Response::Unknown => Err(ApiError::unknown_outcome(
                "the leader did not answer in time",
            )),
            other => unreachable!("a transfer was answered with {other:?}"),
        }
    }

    async fn change_members(
        &self,
        caller: Caller,
        request: api::ChangeMembers,
    ) -> Result<api::Membership, ApiError> {
        self.state.await_leader(&caller).await?;
        self.state.allow_now(&caller, Action::ChangeMembers).await?;
        self.state.change_members(&caller, request).await
    }

    async fn contract(&self, _caller: Caller) -> Result<api::Contract, ApiError> {
        Ok(explain::contract(&self.state.publisher.version().state))
    }

    async fn change_access(
        &self,
        caller: Caller,
        request: api::ChangeAccess,
    ) -> Result<Done, ApiError> {
        let change = match request.change {
            api::AccessChange::Grant(api::UserRole { user, grant }) => {
                AccessChange::Grant { user, grant }
            }
            api::AccessChange::Revoke(api::UserRole { user, grant }) => {
                AccessChange::Revoke { user, grant }
            }
            api::AccessChange::Enable => {
                let token_key = crate::etcd::draw_token_key();
                let token_key = token_key.map_err(|error| {
                    ApiError::new(ApiErrorKind::ShuttingDown, error.message().to_owned())
                })?;
                AccessChange::Enable { token_key }
            }
            api::AccessChange::Disable => AccessChange::Disable,
            api::AccessChange::Record(is_on) => AccessChange::Record { is_on },
            api::AccessChange::RecordKeys { prefix, is_on } => {
                AccessChange::RecordKeys { prefix, is_on }
            }
            api::AccessChange::KeepRecord { kept_ms } => AccessChange::KeepRecord { kept_ms },
            api::AccessChange::Require { action, rule } => AccessChange::Require { action, rule },
        };
        self.state
            .done(&caller, request.mutation, Command::Access { change })
            .await
    }

    async fn list_access(
        &self,
        caller: Caller,
        request: api::ListAccess,
    ) -> Result<api::AccessList, ApiError> {
        let version = self
            .state
            .read(&caller, request.0, Action::ChangeAccess, None)
            .await?;
        let state = &version.state;
        let roles = state.grants().filter_map(|(user, grant)| {
            // Other names belong to users of the key space alone.
            let user = Principal::new(user).ok()?;
            Some(api::UserRole { user, grant })
        });
        Ok(api::AccessList {
            revision: state.revision(),
            enabled: state.is_guarded(),
            roles: roles.collect(),
            rules: state
                .approval_rules()
                .map(|(action, rule)| api::RequiredApproval { action, rule })
                .collect(),
        })
    }

    async fn list_changes(
        &self,
        caller: Caller,
        request: api::ListChanges,
    ) -> Result<api::ChangeList, ApiError> {
        self.state.list_changes(&caller, request).await
    }

    async fn decide_change(
        &self,
        caller: Caller,
        request: api::DecideChange,
    ) -> Result<api::Decided, ApiError> {
        self.state.decide_change(&caller, request).await
    }

    async fn prove_tenure(
        &self,
        caller: Caller,
        request: api::ProveTenure,
    ) -> Result<api::SignedProof, ApiError> {
        self.state.prove_tenure(&caller, &request).await
    }

    async fn list_keys(
        &self,
        caller: Caller,
        request: api::ListKeys,
    ) -> Result<ProofKeys, ApiError> {
        self.state.list_keys(&caller, request).await
    }

    async fn read_record(
        &self,
        caller: Caller,
        request: api::ReadRecord,
    ) -> Result<api::RecordPage, ApiError> {
        self.state.read_record(&caller, request).await
    }

    async fn prove_record(
        &self,
        caller: Caller,
        request: api::ProveRecord,
    ) -> Result<api::RecordProof, ApiError> {
        self.state.prove_record(&caller, request).await
    }

    async fn start_operation(
        &self,
        caller: Caller,
        request: api::StartOperation,
    ) -> Result<api::OperationStarted, ApiError> {
        self.state.start_operation(&caller, request).await
    }

    async fn list_operations(
        &self,
        caller: Caller,
        request: api::ListOperations,
    ) -> Result<api::OperationList, ApiError> {
        self.state.list_operations(&caller, request).await
    }

    async fn steer_operation(
        &self,
        caller: Caller,
        request: api::SteerOperation,
    ) -> Result<Done, ApiError> {
        self.state.steer_operation(&caller, request).await
    }

    async fn offer_steps(
        &self,
        caller: Caller,
        request: api::OfferSteps,
    ) -> Result<Done, ApiError> {
        self.state.offer_steps(&caller, request).await
    }

    async fn take_steps(
        &self,
        caller: Caller,
        request: api::TakeSteps,
    ) -> Result<api::StepOrders, ApiError> {
        self.state.take_steps(&caller, request).await
    }

    async fn report_step(
        &self,
        caller: Caller,
        request: api::ReportStep,
    ) -> Result<Done, ApiError> {
        self.state.report_step(&caller, request).await
    }

    async fn create_shards(
        &self,
        caller: Caller,
        request: api::CreateShards,
    ) -> Result<Done, ApiError> {
        self.state.create_shards(&caller, request).await
    }

    async fn list_shards(
        &self,
        caller: Caller,
        request: api::ListShards,
    ) -> Result<api::ShardList, ApiError> {
        self.state.list_shards(&caller, request).await
    }

    async fn steer_shards(
        &self,
        caller: Caller,
        request: api::SteerShards,
    ) -> Result<Done, ApiError> {
        self.state.steer_shards(&caller, request).await
    }

    async fn host_shards(
        &self,
        caller: Caller,
        request: api::HostShards,
    ) -> Result<Done, ApiError> {
        self.state.host_shards(&caller, request).await
    }

    async fn take_shards(
        &self,
        caller: Caller,
        request: api::TakeShards,
    ) -> Result<api::ShardNews, ApiError> {
        self.state.take_shards(&caller, request).await
    }

    async fn finish_merge(
        &self,
        caller: Caller,
        request: api::FinishMerge,
    ) -> Result<Done, ApiError> {
        self.state.finish_merge(&caller, request).await
    }

    async fn host_replicas(
        &self,
        caller: Caller,
        request: api::HostReplicas,
    ) -> Result<Done, ApiError> {
        self.state.host_replicas(&caller, request).await
    }

    async fn report_replicas(
        &self,
        caller: Caller,
        request: api::ReportReplicas,
    ) -> Result<api::RequestDone, ApiError> {
        self.state.report_replicas(&caller, request).await
    }

    async fn page_shards(
        &self,
        caller: Caller,
        request: api::PageShards,
    ) -> Result<api::ShardPage, ApiError> {
        self.state.page_shards(&caller, request).await
    }

    async fn list_blocked(
        &self,
        caller: Caller,
        request: api::ListBlocked,
    ) -> Result<api::BlockedList, ApiError> {
        self.state.list_blocked(&caller, request).await
    }

    async fn accept_loss(
        &self,
        caller: Caller,
        request: api::AcceptLoss,
    ) -> Result<Moving, ApiError> {
        self.state.accept_loss(&caller, request).await
    }

    async fn release_name(
        &self,
        caller: Caller,
        request: api::ReleaseName,
    ) -> Result<Done, ApiError> {
        self.state.release_name(&caller, request).await
    }

    async fn watch_routes(
        &self,
        caller: Caller,
        request: api::WatchRoutes,
    ) -> Result<ApiStream<api::RouteUpdate>, ApiError> {
        routes::start(Arc::clone(&self.state), caller, request).await
    }
}
