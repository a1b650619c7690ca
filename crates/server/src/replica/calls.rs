//! Hands calls to the step thread.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use quorate_coord::kv::KvOp;
use quorate_coord::tree::TreeCommand;
use quorate_coord::{Command, State};
use quorate_heap::{BUFFER_BYTES_MIN, uncharged};
use quorate_replica::admission::{Class, Source, WriteCost};
use quorate_replica::{Proposal, Refusal, Request, Response, Status};
use quorate_types::{LogIndex, Revision, SessionId};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::admission::{Admission, Origin, Permit, sharer};
use crate::context::CallContext;
use crate::inbox::{Call, Inbox, Responder};
use crate::metrics::Metrics;
use crate::publish::Publisher;
use crate::tasks;

const STATUS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub(crate) struct Calls {
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) publisher: Arc<Publisher>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) traces: Arc<crate::traces::Traces>,
}

/// Whether a command may release a lock. Refusing that would block other users.
fn releases(command: &Command, state: &State) -> bool {
    let deletes_leased = |op: &KvOp| {
        matches!(op, KvOp::DeleteRange(it) if it.range.range_end.is_empty()
            && state.kv().get(it.range.key.as_bytes()).is_some_and(|it| it.lease != 0))
    };
    // An election's `Resign`.
    let resigns = |op: &KvOp| {
        let KvOp::Txn(txn) = op else { return false };
        let ([compare], [op], []) = (&txn.compare[..], &txn.success[..], &txn.failure[..]) else {
            return false;
        };
        deletes_leased(op) && compare.range.range_end.is_empty() && state.kv().holds(compare)
    };
    let (auth, lease_keys) = (state.auth(), state.kv().lease_lookup());
    match command {
        Command::RevokeLease { caller, id } => {
            state.session(SessionId(*id)).is_some()
                && auth.check_lease(caller.as_ref(), *id, &lease_keys).is_ok()
        }
        Command::Kv { caller, op } => {
            (deletes_leased(op) || resigns(op))
                && auth.check_op(caller.as_ref(), op, &lease_keys).is_ok()
        }
        _ => false,
    }
}

/// Moves a command out of its connection's buffers. The log and the state keep its bytes, so
/// closing the connection would not free them. A clone would share them.
fn detach(command: &mut Command) {
    let copy = uncharged(|| quorate_codec::copy_command(command));
    if let Ok(copy) = copy {
        *command = copy;
    }
}

impl Calls {
    /// Submits a call that needs no admission, or refuses it as overload if too many wait.
    pub(crate) fn submit(&self, request: Request, responder: Responder) {
        if let Err(refused) = self.inbox.push_call(Call { request, responder }) {
            self.metrics.refused_overloaded.increment(1);
            (refused.responder)(Response::Refused(Refusal::NO_ROOM));
        }
    }

    /// Like [`call`](Self::call), for requests that are neither admitted nor traced.
    pub(crate) fn ask(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            assert!(
                !matches!(request, Request::Propose(_) | Request::Read),
                "it needs a context"
            );
            self.call(&CallContext::NONE, request).await
        })
    }

    /// Submits a call once it is admitted, and waits for its answer. If the server stops meanwhile,
    /// the outcome is unknown.
    pub(crate) async fn call(&self, context: &CallContext, mut request: Request) -> Response {
        let began = Instant::now();
        let mut traced = self.traces.of_request(context.span);
        let permit = match &mut request {
            Request::Propose(proposal) => match self.admit(&context.origin, proposal).await {
                Ok(permit) => Some(permit),
                Err(refusal) => return Response::Refused(refusal),
            },
            _ => None,
        };
        if let Some(traced) = &mut traced {
            traced.note_admitted();
        }
        let (sender, receiver) = oneshot::channel();
        // The permit goes with the answer: a command stays in the log although its caller has left.
        let may_be_slow = permit
            .as_ref()
            .is_some_and(|it| it.class() != Class::Writes);
        let later = may_be_slow.then(|| (self.clone(), Handle::current()));
        let responder = move |response, mut permit: Option<Permit>| {
            let Some((calls, runtime)) = later else {
                return drop(sender.send((response, permit)));
            };
            if matches!(response, Response::Unknown) {
                tasks::spawn_on(&runtime, calls.hold_until_applied(permit.take()));
            }
            // This runs on the step thread, and an abandoned answer may hold a million keys.
            if let Err(abandoned) = sender.send((response, permit)) {
                tasks::spawn_blocking_on(&runtime, || drop(abandoned));
            }
        };
        self.submit(request, Box::new(|response| responder(response, permit)));
        let response = receiver
            .await
            .map_or(Response::Unknown, |(response, _)| response);
        if context.origin.source != Source::Server {
            self.metrics.call_seconds.record(began.elapsed());
        }
        if let Some(traced) = traced {
            traced.finish(&response, &self.publisher);
        }
        response
    }

    /// A command that timed out may still be in the log. If its permit were free, each retry would
    /// put another slow command ahead of the vital ones.
    async fn hold_until_applied(self, _permit: Option<Permit>) {
        let mut last = LogIndex(u64::MAX);
        // Without a leader, callers must be told so, and not wait here.
        while let Some(status) = self.status().await.filter(|it| it.leader.is_some()) {
            // A new leader may have cut the log.
            last = last.min(status.last);
            let applied = self.publisher.reached(last, Revision::ZERO);
            if tokio::time::timeout(STATUS_INTERVAL, applied).await.is_ok() {
                return;
            }
        }
    }

    async fn admit(&self, origin: &Origin, proposal: &mut Proposal) -> Result<Permit, Refusal> {
        let version = self.publisher.version();
        let cost = WriteCost::of(&proposal.command, &version.state);
        let user = match &proposal.command {
            Command::Kv { caller, .. }
            | Command::GrantLease { caller, .. }
            | Command::RevokeLease { caller, .. } => caller.as_ref(),
            _ => None,
        };
        let user = sharer(user, &proposal.principal);
        let is_release = releases(&proposal.command, &version.state);
        // The ZooKeeper port counts each request, since one command holds many.
        let is_counted = matches!(proposal.command, Command::Tree(TreeCommand::Write { .. }));
        if cost.class != Class::VitalWrites && !is_release && !is_counted {
            self.admission
                .check_rate(origin, &version.state, user.as_str())?;
        }
        // A waiting call must not keep an old version in memory.
        drop(version);
        let permit = match is_release {
            // Boxed, or the future of every write would be larger.
            true => Box::pin(self.admission.admit_release(*origin, &user, cost)).await?,
            false => self.admission.admit_write(origin, &user, cost).await?,
        };
        // A list's capacity can be twice its content, and its items larger than their encoding.
        if cost.content_bytes() >= BUFFER_BYTES_MIN as u64 / 4 {
            detach(&mut proposal.command);
        }
        Ok(permit)
    }

    /// The replica's status.
    pub(crate) async fn status(&self) -> Option<Status> {
        self.inbox.status().await
    }
}
