//! etcd's v3 API, one file per service. The rules of the key space are in `coord`, gRPC's details
//! in `wire`.
//!
//! Codes and texts are etcd's. A definite refusal was not and will not be applied; an unknown
//! outcome is `UNAVAILABLE`.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use quorate_coord::kv::{AuthError, AuthStore, KvError};
use quorate_coord::{Command, Outcome, Rejection, Reply, RequestKey};
use quorate_replica::{Refusal, Request as Call, Response as Answer};
use quorate_types::{LogIndex, Revision};
use quorate_wire::api;
use quorate_wire::etcd::etcdserverpb as pb;
use tonic::Status;
use tonic::service::Routes;

mod answers;
mod auth;
mod backup;
mod caller;
mod cluster;
mod compaction;
mod convert;
mod dispatch;
mod election;
mod elsewhere;
mod errors;
mod gate;
mod gateway;
mod granted;
mod group_history;
mod keep_alives;
mod kv;
mod kv_hub;
mod lease;
mod lease_ids;
mod led;
pub(crate) mod line;
mod lock;
mod login;
mod maintenance;
mod observe;
mod passwords;
mod quota;
mod reading_right;
mod reservation;
mod restore;
mod waiting;
mod watch;

use crate::config::KeySpaceConfig;
use crate::context::CallContext;
use crate::member_changes::MemberChanges;
use crate::publish::Version;
use crate::replica::contact::Contact;
use crate::replica::{REACH_TIMEOUT, ReplicaHandle};
use crate::tasks;
use crate::tls::Ports;

pub(crate) use auth::draw_token_key;
use caller::Caller;
pub(crate) use compaction::COUNT_INTERVAL;
use errors::behind;
use futures_util::future::BoxFuture;
pub(crate) use gate::Gate;
pub(crate) use maintenance::alarm_name;

/// The version of etcd whose API this is. Clients ask for it before they use a feature.
pub(crate) const COMPATIBLE_VERSION: &str = "3.7.4";
/// The same for a whole cluster and for what is stored, which etcd counts by minor version.
pub(crate) const COMPATIBLE_CLUSTER_VERSION: &str = "3.7.0";
/// Largest request, as in etcd.
pub(crate) const REQUEST_BYTES_MAX: usize = 1536 * 1024;
/// Largest gRPC message, as in etcd: leaves room around a request.
const MESSAGE_BYTES_MAX: usize = REQUEST_BYTES_MAX + 512 * 1024;
/// Most operations in one list of a transaction, as in etcd.
pub(crate) const TXN_OPS_MAX: usize = 128;
/// How often a command is proposed again because users or roles changed before it was applied.
const OLD_REVISIONS_MAX: usize = 3;

/// The etcd API of one server; implements every service.
#[derive(Clone)]
pub(crate) struct Etcd {
    replica: Arc<ReplicaHandle>,
    member_changes: Arc<MemberChanges>,
    certificates: Ports,
    kv_hub: Arc<kv_hub::KvHub>,
    quota: Arc<quota::Quota>,
    /// The last compaction, and the memory that deletions have taken since while none was left.
    deleted: Arc<std::sync::Mutex<(u64, u64)>>,
    granted: Arc<granted::Granted>,
    lease_ids: Arc<lease_ids::LeaseIds>,
    passwords: passwords::Passwords,
    /// Calls that wait for keys to be deleted.
    waiting: Arc<waiting::Waiting>,
    restore_wait: Arc<restore::RestoreWait>,
}

impl Etcd {
    /// Also starts its background tasks. Call it inside the runtime.
    pub(crate) fn start(
        replica: Arc<ReplicaHandle>,
        member_changes: Arc<MemberChanges>,
        certificates: Ports,
        config: &KeySpaceConfig,
    ) -> Self {
        let admission = Arc::clone(&replica.calls.admission);
        let etcd = Self {
            waiting: waiting::Waiting::new(Arc::clone(&replica.publisher)),
            kv_hub: kv_hub::KvHub::new(
                Arc::clone(&admission),
                Arc::clone(&replica.publisher),
                Arc::clone(&replica.metrics),
                config.watch_progress_notify_interval,
            ),
            replica,
            member_changes,
            certificates,
            deleted: Arc::default(),
            granted: Arc::default(),
            lease_ids: Arc::default(),
            restore_wait: Arc::default(),
            quota: Arc::new(quota::Quota::new(config.quota_bytes)),
            passwords: passwords::Passwords::new(
                config.bcrypt_cost,
                config.auth_token_ttl,
                admission,
            ),
        };
        tasks::spawn(Arc::clone(&etcd.kv_hub).dispatch_forever());
        tasks::spawn(group_history::trim_group_history_forever(etcd.clone()));
        tasks::spawn(quota::keep_room_forever(etcd.clone()));
        tasks::spawn(compaction::compact_forever(
            etcd.clone(),
            config.auto_compaction,
        ));
        etcd
    }

    /// The header of every answer.
    pub(crate) fn header(&self, revision: u64) -> pb::ResponseHeader {
        pb::ResponseHeader {
            cluster_id: self.replica.cluster.0,
            member_id: self.replica.own.0,
            revision: convert::signed(revision),
            raft_term: self.replica.role.borrow().term.0,
        }
    }

    /// Refuses callers that are not administrators, if authentication is on.
    pub(crate) fn check_admin(&self, caller: &Caller) -> Result<(), Status> {
        let version = self.replica.version();
        caller.check(version.state.auth(), AuthStore::check_admin)
    }

    /// Like [`check_admin`](Self::check_admin), by the newest rights. For changes that the state
    /// machine does not check itself.
    pub(crate) async fn confirm_admin(&self, caller: &Caller) -> Result<(), Status> {
        let version = self.read(caller, false).await?;
        caller.check(version.state.auth(), AuthStore::check_admin)
    }

    /// Refuses callers without a user, if authentication is on.
    pub(crate) fn check_known(&self, caller: &Caller) -> Result<(), Status> {
        let version = self.replica.version();
        caller.check(version.state.auth(), AuthStore::check_known)
    }

    /// Proposes a command, and returns once this server has applied it, so that its own reads show
    /// it.
    pub(crate) fn apply<'a>(
        &'a self,
        caller: &'a Caller,
        command: Command,
    ) -> BoxFuture<'a, Result<Reply, Status>> {
        Box::pin(self.apply_inline(caller, command))
    }

    /// [`apply`](Self::apply) without an allocation, for writes of keys.
    async fn apply_inline(&self, caller: &Caller, command: Command) -> Result<Reply, Status> {
        // If users or roles changed before the command was applied, it did nothing: look up the
        // user and try again.
        let mut again = caller.user.is_some().then(|| command.clone());
        let mut outcome = self.apply_once(caller, command).await?;
        for _ in 0..OLD_REVISIONS_MAX {
            let is_old = matches!(
                outcome,
                Err(Rejection::Kv(KvError::Auth(AuthError::OldRevision)))
            );
            let Some(command) = again.as_mut().filter(|_| is_old) else {
                break;
            };
            let version = self.replica.version();
            let user = caller.user_at(version.state.auth());
            caller::replace(command, user.map_err(|error| errors::of_auth(&error))?);
            outcome = self.apply_once(caller, command.clone()).await?;
        }
        outcome.map_err(|rejection| errors::of_rejection(&rejection))
    }

    async fn apply_once(&self, caller: &Caller, command: Command) -> Result<Outcome, Status> {
        let lag_max = Duration::from_millis(match command {
            // The new lease's TTL is already running, so answer soon.
            Command::GrantLease { .. } => 100,
            _ => 1_000,
        });
        let lag_max = (caller.context.origin.timeout).map_or(lag_max, |it| lag_max.min(it / 4));
        let (outcome, index) = self.propose(caller, command).await?;
        // The change is applied already: don't wait long if this server lags.
        let reached = self.replica.publisher.reached(index, Revision::ZERO);
        let _ = tokio::time::timeout(lag_max, reached).await;
        Ok(outcome)
    }

    /// Proposes a command, and returns once the leader has applied it.
    async fn propose(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<(Outcome, LogIndex), Status> {
        self.await_leader(caller).await?;
        let principal = match command {
            // The principal becomes the lease's owner. Without access control it stays ownerless.
            Command::GrantLease { .. } => caller.principal.clone(),
            // Name the token's user, even if access control is off, or not yet on at this server.
            _ => caller.sharer(),
        };
        let proposal = self.replica.proposal(
            principal,
            caller.context.trace(),
            RequestKey::Unkeyed,
            api::CONTRACT,
            command,
        );
        match self.replica.calls.call(&caller.context, proposal).await {
            Answer::Applied { outcome, index } => Ok((outcome, index)),
            other => Err(errors::of_failure("a proposal", other)),
        }
    }

    /// Refuses a caller that can ask another server, if this one is cut off. Other calls wait for a
    /// leader in the replica.
    async fn await_leader(&self, caller: &Caller) -> Result<(), Status> {
        if caller.retries
            && !self
                .replica
                .contact
                .finds_leader(elsewhere::HOLD_TIME)
                .await
        {
            return Err(errors::of_refusal(Refusal::NoLeader));
        }
        Ok(())
    }

    /// Like [`read_index`](Self::read_index), but a caller that can ask another server keeps half
    /// of its time for that.
    async fn read_index_for(&self, caller: &Caller) -> Result<LogIndex, Status> {
        let index = self.read_index(&caller.context);
        if !caller.retries {
            return index.await;
        }
        self.await_leader(caller).await?;
        let patience = caller
            .context
            .origin
            .timeout
            .unwrap_or(REACH_TIMEOUT)
            .min(REACH_TIMEOUT)
            / 2;
        let began = tokio::time::Instant::now();
        let is_hopeless = |contact: &Contact| {
            let is_late = began.elapsed() >= patience || contact.check_lag(patience).is_err();
            contact.is_cut_off() || is_late && contact.is_unfit_for_leases()
        };
        let index = self.replica.contact.unless(is_hopeless, index).await;
        index.ok_or_else(behind)?
    }

    /// A version to read: this server's newest if `serializable`, otherwise one that holds
    /// everything acknowledged anywhere before.
    pub(crate) fn read<'a>(
        &'a self,
        caller: &'a Caller,
        serializable: bool,
    ) -> BoxFuture<'a, Result<Arc<Version>, Status>> {
        Box::pin(async move {
            let index = if serializable {
                (self.replica.contact.caught_up().await).map_err(|_| behind())?;
                LogIndex::ZERO
            } else if self.replica.contact.is_stuck() {
                return Err(behind());
            } else {
                self.read_index_for(caller).await?
            };
            let reached = async {
                drop(self.replica.publisher.reached(index, Revision::ZERO).await);
                self.reached(caller.min_revision).await
            };
            tokio::time::timeout(REACH_TIMEOUT, reached)
                .await
                .map_err(|_| behind())
        })
    }

    /// Waits for a version that has a key-value revision.
    async fn reached(&self, revision: u64) -> Arc<Version> {
        let mut changes = self.replica.publisher.changes();
        loop {
            let version = self.replica.version();
            if version.state.kv().revision() >= revision {
                return version;
            }
            // A waiting call must not keep an old version in memory.
            drop(version);
            changes
                .changed()
                .await
                .expect("the publisher holds the sender");
        }
    }

    /// The index of what was committed anywhere when the call arrived.
    pub(crate) async fn read_index(&self, context: &CallContext) -> Result<LogIndex, Status> {
        match self.replica.calls.call(context, Call::Read).await {
            Answer::ReadAt { index } => Ok(index),
            other => Err(errors::of_failure("a read", other)),
        }
    }

    /// The newest revision, for answers that concern no version in particular.
    pub(crate) fn revision_now(&self) -> u64 {
        self.replica.version().state.kv().revision()
    }
}

/// Refuses requests that are too large for the log.
fn check_size(request: &impl prost::Message) -> Result<(), Status> {
    if request.encoded_len() > REQUEST_BYTES_MAX {
        return Err(errors::too_large());
    }
    Ok(())
}

/// Turns a refusal by `kv::check` into a status.
fn checked(result: Result<(), KvError>) -> Result<(), Status> {
    result.map_err(|error| errors::of_kv(&error))
}

/// The JSON gateway, and gRPC's health service. The port passes etcd's own RPCs to the [`Gate`].
pub(crate) fn routes(etcd: &Etcd, gate: Gate) -> Router {
    let checked = axum::middleware::from_fn_with_state(gate, gate::pass);
    // The gate serves the gateway's calls itself, so none reaches this fallback.
    let behind_gateway = Router::new().fallback(async || ()).layer(checked.clone());
    Routes::new(tonic_health::server::health_reporter().1)
        .into_axum_router()
        .reset_fallback()
        .layer(checked)
        .merge(gateway::routes(
            &behind_gateway,
            &etcd.replica.calls.admission,
        ))
}
