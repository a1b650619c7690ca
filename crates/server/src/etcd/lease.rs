//! The Lease service: an etcd lease is a session without a node.
//!
//! Sessions of nodes are shown as leases, and keys can be attached to them. Only their node keeps
//! them alive, and this API does not revoke them.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt};
use quorate_coord::kv::{AuthStore, KvError};
use quorate_coord::{Command, Reply, State};
use quorate_replica::admission::Use;
use quorate_replica::{Refusal, Request as Call, Response as Answer};
use quorate_types::{Revision, SessionId, SessionKey};
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::lease_server::Lease;
use tokio_stream::Stream;
use tonic::{Code, Request, Response, Status, Streaming};

use super::{Caller, Etcd, convert, errors};
use crate::access::credential::shows_token;
use crate::context::CallContext;
use crate::http::send_away::Connection;
use crate::publish::Version;
use crate::replica::contact::Contact;
use crate::tasks;

/// etcd's limit for TTLs, in seconds.
const TTL_SECONDS_MAX: i64 = 9_000_000_000;
/// How long to wait until it is known whether a session ends, in steps of [`ENDING_STEP`]. That
/// takes an apply, which may be slow.
const ENDING_STEPS_MAX: usize = 1_200;
const ENDING_STEP: Duration = Duration::from_millis(50);
/// Attempts to find an id that is free.
const DRAWS_MAX: usize = 8;

/// A TTL in whole seconds, rounded down, but at least 1.
fn seconds(ttl_ms: u64) -> i64 {
    convert::signed((ttl_ms / 1_000).max(1))
}

/// The session of a lease, if there is one. Keeping it alive needs the right to write all its keys.
fn renewable(state: &State, caller: &Caller, id: SessionId) -> Result<Option<SessionKey>, Status> {
    let Some(session) = state.lease_or_node_session(id) else {
        return Ok(None);
    };
    caller.check(state.auth(), |auth, user| {
        auth.check_lease(user, id.0, &state.kv().lease_lookup())
    })?;
    // On a stream from before access control, only the token names the user.
    let owned = state.nodes().allow_session(&caller.sharer(), session.key);
    owned.map_err(|rejection| errors::of_rejection(&rejection))?;
    match &session.node {
        None => Ok(Some(session.key)),
        Some(node) => Err(errors::of_kv(&KvError::LeaseIsNode {
            lease: id.0,
            node: node.to_string(),
        })),
    }
}

impl Etcd {
    async fn grant(&self, caller: &Caller, id: u64, ttl: i64) -> Result<(SessionKey, u64), Status> {
        let ttl_ms = u64::try_from(ttl).unwrap_or(0) * 1_000;
        let command = Command::GrantLease {
            caller: caller.user.clone(),
            id,
            ttl_ms,
        };
        match self.apply(caller, command).await? {
            Reply::LeaseGranted { session, ttl_ms } => {
                let applied = self.replica.version().state.revision();
                self.granted.note(session, caller.sharer(), applied);
                Ok((session, ttl_ms))
            }
            other => Err(errors::unexpected(&other)),
        }
    }

    /// The session of a lease that the caller may keep alive. If this server knows none, and
    /// has granted none to the caller, it first catches up with what is committed.
    async fn session(&self, caller: &Caller, id: i64) -> Result<Option<SessionKey>, Status> {
        let Ok(id) = u64::try_from(id).map(SessionId) else {
            return Ok(None);
        };
        let version = self.replica.version();
        if let Some((session, user)) = self.granted.find(id, version.state.revision())
            && user == caller.sharer()
        {
            caller.check(version.state.auth(), AuthStore::check_known)?;
            return Ok(Some(session));
        }
        if let Some(found) = renewable(&version.state, caller, id)? {
            return Ok(Some(found));
        }
        // A waiting call must not keep an old version in memory.
        drop(version);
        renewable(&self.newest_unless_lagging(caller).await?.state, caller, id)
    }

    /// A version with everything that was committed when the call arrived. A server that lags sends
    /// the client to another one instead, since the lease could expire meanwhile.
    async fn newest_unless_lagging(&self, caller: &Caller) -> Result<Arc<Version>, Status> {
        let newest = async {
            // At a follower, even the index is answered only once it is applied.
            let index = self.read_index(&caller.context).await?;
            Ok(self.replica.publisher.reached(index, Revision::ZERO).await)
        };
        let newest = (self.replica.contact).unless(Contact::is_unfit_for_leases, newest);
        // The lag may have just begun.
        let newest = tokio::time::timeout(self.replica.contact.lease_patience(), newest).await;
        newest.ok().flatten().ok_or_else(errors::behind)?
    }

    /// Passes a keep-alive to the leader. Without one, a short lease soon tries another server.
    async fn renew(&self, session: SessionKey) -> Answer {
        let is_cut_off = |contact: &Contact| {
            let version = self.replica.version();
            let ttl_ms = version.state.session(session.id).map_or(0, |it| it.ttl_ms);
            let limit = Duration::from_millis(ttl_ms / 6).max(contact.lease_patience());
            contact.check(limit).is_err()
        };
        let call = self.replica.calls.ask(Call::KeepAlive { session, seq: 0 });
        match self.replica.contact.unless(is_cut_off, call).await {
            // Not "no leader", on which the Go client may give its leases up. A follower also says
            // that when its leader answers late.
            None | Some(Answer::Refused(Refusal::NoLeader)) => Answer::Unknown,
            Some(answer) => answer,
        }
    }

    /// Keeps a lease alive and returns its TTL; 0 if there is no such lease.
    async fn keep_alive(&self, caller: &Caller, id: i64) -> Result<i64, Status> {
        for _ in 0..ENDING_STEPS_MAX {
            let Some(session) = self.session(caller, id).await? else {
                return Ok(0);
            };
            if super::line::waits_in_vain(&self.replica, session.id) {
                return Err(errors::behind());
            }
            if !caller.has_ownerless_leases
                && self.replica.version().state.nodes().is_ownerless(session)
            {
                let (replica, user) = (self.replica.clone(), caller.sharer());
                let adopt = Command::Names(quorate_coord::NameCommand::Adopt { session });
                // The keep-alive does not wait for the log. If this fails, the next one tries again.
                tasks::spawn(async move {
                    replica.propose_as(&CallContext::NONE, user, adopt).await;
                });
            }
            match self.renew(session).await {
                Answer::KeptAlive { ttl_ms, .. } => return Ok(seconds(ttl_ms)),
                // This server may lag, and show a lease that ended and whose id was granted again.
                Answer::SessionGone { .. } => {
                    let now = self.newest_unless_lagging(caller).await?;
                    let found = now.state.session(session.id);
                    if found.is_none_or(|found| found.key == session) {
                        return Ok(0);
                    }
                }
                Answer::Refused(Refusal::SessionEnding) => tokio::time::sleep(ENDING_STEP).await,
                other => return Err(errors::of_failure("a keep-alive", other)),
            }
        }
        Err(errors::timed_out())
    }

    /// Milliseconds until a session expires, from the leader's memory.
    async fn remaining_ms(&self, session: SessionKey) -> Result<Option<u64>, Status> {
        match self.replica.calls.ask(Call::SessionAge { session }).await {
            Answer::SessionAge { remaining_ms, .. } => Ok(remaining_ms),
            other => Err(errors::of_failure("a question", other)),
        }
    }
}

#[tonic::async_trait]
impl Lease for Etcd {
    async fn lease_grant(
        &self,
        request: Request<pb::LeaseGrantRequest>,
    ) -> Result<Response<pb::LeaseGrantResponse>, Status> {
        let mut caller = self.caller(&request)?;
        if caller.has_ownerless_leases {
            // Rights and rate limits go by `user`.
            caller.principal = crate::tls::anonymous();
        }
        let pb::LeaseGrantRequest { ttl, id } = request.into_inner();
        if ttl > TTL_SECONDS_MAX {
            return Err(errors::of_kv(&KvError::TtlTooLarge));
        }
        self.check_quota(&caller, None, super::quota::OF_LEASE)
            .await?;
        let granted = if id == 0 {
            self.grant_any(&caller, ttl).await?
        } else {
            // The state machine refuses ids that were negative: they are above its limit.
            self.grant(&caller, id.cast_unsigned(), ttl).await?
        };
        let (session, ttl_ms) = granted;
        Ok(Response::new(pb::LeaseGrantResponse {
            header: Some(self.header(self.revision_now())),
            id: session.id.0.cast_signed(),
            ttl: seconds(ttl_ms),
            error: String::new(),
        }))
    }

    async fn lease_revoke(
        &self,
        request: Request<pb::LeaseRevokeRequest>,
    ) -> Result<Response<pb::LeaseRevokeResponse>, Status> {
        let caller = self.caller(&request)?;
        let command = Command::RevokeLease {
            caller: caller.user.clone(),
            id: request.get_ref().id.cast_unsigned(),
        };
        let revision = match self.apply(&caller, command).await? {
            Reply::LeaseRevoked { revision } => revision,
            other => return Err(errors::unexpected(&other)),
        };
        Ok(Response::new(pb::LeaseRevokeResponse {
            header: Some(self.header(revision)),
        }))
    }

    type LeaseKeepAliveStream =
        Pin<Box<dyn Stream<Item = Result<pb::LeaseKeepAliveResponse, Status>> + Send>>;

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<pb::LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let caller = self.caller(&request)?;
        let shared = Arc::new((self.clone(), caller));
        let connection = request.extensions().get::<Connection>().cloned();
        let has_password = shows_token(request.metadata().as_ref());
        let ids =
            (request.into_inner()).map(|it| it.map(|it| it.id).map_err(super::answers::name_limit));
        let answer = move |id| {
            let shared = Arc::clone(&shared);
            async move {
                let (etcd, caller) = &*shared;
                let ttl = etcd.keep_alive(caller, id).await?;
                let header = Some(etcd.header(etcd.revision_now()));
                Ok(pb::LeaseKeepAliveResponse { header, id, ttl })
            }
        };
        let admission = Arc::clone(&self.replica.calls.admission);
        let reserve = move || admission.memory.reserve(Use::Renewal).ok().flatten();
        let answers = super::keep_alives::answer_all(ids, answer, reserve);
        let answers = answers.inspect_err(move |status| {
            if let Some(connection) = connection
                .as_ref()
                .filter(|_| status.code() == Code::Unavailable)
            {
                connection.send_away(has_password);
            }
        });
        Ok(Response::new(Box::pin(answers)))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> Result<Response<pb::LeaseTimeToLiveResponse>, Status> {
        let caller = self.caller(&request)?;
        let pb::LeaseTimeToLiveRequest { id, keys } = request.into_inner();
        self.check_rate(&caller)?;
        let version = self.read(&caller, false).await?;
        caller.check(version.state.auth(), AuthStore::check_known)?;
        let session = u64::try_from(id)
            .ok()
            .and_then(|id| version.state.lease_or_node_session(SessionId(id)));
        let remaining_ms = match session {
            Some(session) => self.remaining_ms(session.key).await?,
            None => None,
        };
        let header = Some(self.header(version.state.kv().revision()));
        let (Some(session), Some(remaining_ms)) = (session, remaining_ms) else {
            return Ok(Response::new(pb::LeaseTimeToLiveResponse {
                header,
                id,
                ttl: -1,
                ..Default::default()
            }));
        };
        let lease = session.key.id.0;
        let mut answer = pb::LeaseTimeToLiveResponse {
            header,
            id,
            ttl: convert::signed(remaining_ms / 1_000),
            granted_ttl: seconds(session.ttl_ms),
            keys: Vec::new(),
        };
        if !keys {
            return Ok(Response::new(answer));
        }
        drop(version);
        let publisher = Arc::clone(&self.replica.publisher);
        let (admission, copies) = (
            Arc::clone(&self.replica.calls.admission),
            caller.context.answer_copies(),
        );
        self.aside(&caller.clone(), move || {
            let version = publisher.version();
            let keys = || version.state.kv().lease_keys(lease);
            caller.check(version.state.auth(), |auth, user| {
                auth.check_lease_read(user, lease, &version.state.kv().lease_lookup())
            })?;
            let needed: usize = keys().map(convert::answer_bytes).sum();
            let _reserved = admission.reserve(Use::ReservedAnswer(copies * needed))?;
            answer.keys = keys().map(convert::bytes).collect();
            let bytes = prost::Message::encoded_len(&answer);
            Ok((answer, bytes))
        })
        .await
    }

    async fn lease_leases(
        &self,
        request: Request<pb::LeaseLeasesRequest>,
    ) -> Result<Response<pb::LeaseLeasesResponse>, Status> {
        let caller = self.caller(&request)?;
        self.check_rate(&caller)?;
        let version = self.read(&caller, false).await?;
        let header = self.header(version.state.kv().revision());
        drop(version);
        let publisher = Arc::clone(&self.replica.publisher);
        self.aside(&caller.clone(), move || {
            let version = publisher.version();
            // As in etcd, this needs the right to read all keys of all leases.
            let keys = version.state.kv().lease_lookup();
            caller.check(version.state.auth(), |auth, user| {
                auth.check_known(user)?;
                version
                    .state
                    .sessions()
                    .iter()
                    .try_for_each(|it| auth.check_lease_read(user, it.key.id.0, &keys))
            })?;
            let leases: Vec<_> = version
                .state
                .sessions()
                .iter()
                .filter(|session| !session.revoked)
                .filter_map(|session| version.state.lease_or_node_session(session.key.id))
                .map(|session| pb::LeaseStatus {
                    id: session.key.id.0.cast_signed(),
                })
                .collect();
            let bytes = leases.len() * size_of::<pb::LeaseStatus>();
            let header = Some(header);
            Ok((pb::LeaseLeasesResponse { header, leases }, bytes))
        })
        .await
    }
}

impl Etcd {
    /// Grants a lease with an id that this server chooses.
    pub(super) async fn grant_any(
        &self,
        caller: &Caller,
        ttl: i64,
    ) -> Result<(SessionKey, u64), Status> {
        for _ in 0..DRAWS_MAX {
            let id = self
                .lease_ids
                .next()
                .map_err(|error| Status::unavailable(format!("quorate: draw an id: {error}")))?;
            match self.grant(caller, id, ttl).await {
                Err(error) if errors::Cause::LeaseExists.is_source_of(&error) => {
                    self.lease_ids.skip_run();
                }
                result => return result,
            }
        }
        Err(errors::of_kv(&KvError::LeaseExists { lease: 0 }))
    }
}
