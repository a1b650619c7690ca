//! Hands calls to the step thread.

use std::sync::Arc;

use quorate_replica::{Request, Response, Status};
use tokio::sync::oneshot;

use crate::admission::{Admission, WriteCost};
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
        let mut seat = None;
        if let Request::Propose(proposal) = &request {
            let cost = WriteCost::of(&proposal.command, &self.publisher.version().state);
            if let Some(cost) = cost {
                match self.admission.admit_write(&proposal.principal, cost).await {
                    Ok(admitted) => seat = Some(admitted),
                    Err(refusal) => return Response::Refused(refusal),
                }
            }
        }
        let (sender, receiver) = oneshot::channel();
        // The seat goes with the answer: a command stays in the log although its caller has left.
        let responder = move |response| drop(sender.send((response, seat)));
        self.submit(request, Box::new(responder));
        receiver
            .await
            .map_or(Response::Unknown, |(response, _)| response)
    }

    /// The replica's status.
    pub(crate) async fn status(&self) -> Option<Status> {
        let (sender, receiver) = oneshot::channel();
        self.inbox.push_status(sender);
        receiver.await.ok()
    }
}
