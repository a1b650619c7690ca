//! Hands calls to the step thread.

use std::sync::Arc;

use quorate_coord::Command;
use quorate_replica::admission::WriteCost;
use quorate_replica::{Proposal, Refusal, Request, Response, Status};
use tokio::sync::oneshot;

use crate::admission::{Admission, Seat, sharer};
use crate::metrics::Metrics;
use crate::publish::Publisher;
use crate::threads::inbox::{Call, Inbox, REFUSED, Responder};

#[derive(Clone)]
pub(crate) struct Calls {
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) publisher: Arc<Publisher>,
    pub(crate) metrics: Arc<Metrics>,
}

impl Calls {
    /// Submits a vital call, or refuses it as overload if too many wait.
    pub(crate) fn submit(&self, request: Request, responder: Responder) {
        if let Err(refused) = self.inbox.push_call(Call { request, responder }) {
            self.metrics.refused_overloaded.increment(1);
            (refused.responder)(Response::Refused(REFUSED));
        }
    }

    /// Submits a call once it is admitted, and waits for its answer. If the server stops meanwhile,
    /// the outcome is unknown.
    pub(crate) async fn call(&self, request: Request) -> Response {
        let seat = match &request {
            Request::Propose(proposal) => match self.admit(proposal).await {
                Ok(seat) => seat,
                Err(refusal) => return Response::Refused(refusal),
            },
            _ => None,
        };
        let (sender, receiver) = oneshot::channel();
        // The seat goes with the answer: a command stays in the log although its caller has left.
        let responder = move |response| drop(sender.send((response, seat)));
        self.submit(request, Box::new(responder));
        receiver
            .await
            .map_or(Response::Unknown, |(response, _)| response)
    }

    /// A vital command needs no seat.
    async fn admit(&self, proposal: &Proposal) -> Result<Option<Seat>, Refusal> {
        let version = self.publisher.version();
        let Some(cost) = WriteCost::of(&proposal.command, &version.state) else {
            return Ok(None);
        };
        let user = match &proposal.command {
            Command::Kv { caller, .. } | Command::GrantLease { caller, .. } => caller.as_ref(),
            _ => None,
        };
        let user = sharer(user, &proposal.principal);
        self.admission.check_rate(&version.state, user.as_str())?;
        // A waiting call must not keep an old version in memory.
        drop(version);
        let seat = self.admission.admit_write(&user, cost);
        seat.await.map(Some)
    }

    /// The replica's status.
    pub(crate) async fn status(&self) -> Option<Status> {
        let (sender, receiver) = oneshot::channel();
        self.inbox.push_status(sender);
        receiver.await.ok()
    }
}
