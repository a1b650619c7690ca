//! The handle through which APIs and background tasks reach this server's replica: they send it
//! calls, and read the versions that it publishes.
//!
//! Functions with many callers return boxed futures, here and in the APIs. Otherwise each caller
//! would contain a copy of their code.

mod calls;
pub(crate) mod contact;
mod notes;
pub(crate) mod refusal;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use quorate_coord::{Command, OverloadCommand, RequestKey};
use quorate_replica::{Proposal, Request, Response};
use quorate_types::{ClusterId, ContractVersion, LogIndex, Principal, ReplicaId, Revision};
use quorate_wire::api::{self, ApiError, ApiErrorKind, Freshness};
use tokio::sync::watch;

pub(crate) use self::calls::Calls;
use self::contact::Contact;
use self::notes::Denials;
use crate::context::CallContext;
use crate::membership::Known;
use crate::metrics::Metrics;
use crate::publish::{Publisher, Version};
use crate::threads::step::RoleView;

/// How long a read waits for this server to reach a revision or index.
pub(crate) const REACH_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct ReplicaHandle {
    pub(crate) cluster: ClusterId,
    pub(crate) own: ReplicaId,
    pub(crate) name: String,
    pub(crate) started: Instant,

    pub(crate) calls: Calls,
    pub(crate) denials: Denials,

    pub(crate) publisher: Arc<Publisher>,
    pub(crate) membership: watch::Receiver<Arc<Known>>,
    pub(crate) role: watch::Receiver<RoleView>,
    pub(crate) contact: Contact,
    pub(crate) metrics: Arc<Metrics>,
}

impl ReplicaHandle {
    /// The newest version that this server has applied.
    pub(crate) fn version(&self) -> Arc<Version> {
        self.publisher.version()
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
        let trace = crate::traces::trace_of(&command, trace);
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
    pub(crate) fn propose_as<'a>(
        &'a self,
        context: &'a CallContext,
        user: Principal,
        command: Command,
    ) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            if self.version().state.feature_level() < command.feature_level() {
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
        })
    }

    pub(crate) fn version_at<'a>(
        &'a self,
        context: &'a CallContext,
        freshness: Freshness,
    ) -> BoxFuture<'a, Result<Arc<Version>, ApiError>> {
        Box::pin(async move {
            let index = if freshness.stale_ok {
                self.contact.caught_up().await?;
                LogIndex::ZERO
            } else {
                self.read_index(context).await?
            };
            self.reach(index, freshness.min_revision).await
        })
    }

    /// A version with everything that was committed before the call.
    pub(crate) async fn latest(&self, context: &CallContext) -> Result<Arc<Version>, ApiError> {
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
            let at = self.version().state.revision();
            let message = format!("this server is at revision {at}, but {revision} was requested");
            ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(100)
        })
    }

    /// Returns an index that covers everything committed before the call.
    pub(crate) fn read_index<'a>(
        &'a self,
        context: &'a CallContext,
    ) -> BoxFuture<'a, Result<LogIndex, ApiError>> {
        Box::pin(async move {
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
        })
    }

    /// Proposes this server's own word about load, and waits until it sees the effect. The caller
    /// tries again if there is none.
    pub(crate) async fn report_load(&self, command: OverloadCommand) {
        self.propose_own(&CallContext::NONE, Command::Overload(command))
            .await;
    }
}
