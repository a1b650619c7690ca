//! What every gRPC call of the etcd API passes.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::State as Extract;
use axum::http::{Request, Response};
use axum::middleware::Next;
use futures_util::FutureExt;
use futures_util::future::Either;
use tonic::Status;

use super::elsewhere::{HOLD_TIME, Retries};
use super::{Etcd, answers, dispatch, errors, led};
use crate::access::{self, credential};
use crate::http::send_away::Connection;
use crate::policy::{Policy, Tag};
use crate::replica::contact::{Contact, NO_LEADER_TIME};
use crate::witness;

/// The checks before each call.
#[derive(Clone)]
pub(crate) struct Gate {
    etcd: Arc<Etcd>,
}

impl Gate {
    pub(crate) fn new(etcd: &Etcd) -> Self {
        let etcd = Arc::new(etcd.clone());
        Self { etcd }
    }

    pub(crate) fn is_stuck(&self) -> bool {
        self.etcd.replica.contact.is_stuck()
    }

    /// Waits until this server has a leader, keeps up with it, and is no witness.
    pub(crate) async fn await_fitness(&self, at_most: Duration) {
        let replica = &self.etcd.replica;
        let is_fit = |contact: &Contact| {
            !contact.is_unfit_for_leases() && witness::refusal(replica).is_none()
        };
        replica
            .contact
            .unless(is_fit, tokio::time::sleep(at_most))
            .await;
    }

    /// Serves a call, unless this server cannot. `next` serves it if it is no RPC of etcd.
    pub(crate) async fn call(
        &self,
        policy: &Policy,
        request: Request<Body>,
        next: Option<Next>,
    ) -> Response<Body> {
        if !policy.has(Tag::ForLeases) {
            return self.check_and_serve(policy, request, next).await;
        }
        let has_password = policy.has(Tag::Login) || credential::shows_token(request.headers());
        let connection = request.extensions().get::<Connection>().cloned();
        let served = Box::pin(self.check_and_serve(policy, request, next));
        let replica = &self.etcd.replica;
        let is_hopeless = |contact: &Contact| match policy.has(Tag::Login) {
            // The leader confirms a login at a server that lags.
            true if contact.has_caught_up() => contact.is_cut_off(),
            _ => contact.is_unfit_for_leases(),
        };
        let served = replica.contact.unless(is_hopeless, served).await;
        // Without a leader, a call may also be refused at once.
        let is_refused =
            served.is_none() || replica.contact.is_cut_off() || witness::refusal(replica).is_some();
        if let Some(connection) = connection.filter(|_| is_refused) {
            connection.send_away(has_password);
        }
        served.unwrap_or_else(|| errors::behind().into_http())
    }

    /// Waits until this server has caught up after its start: briefly, if the client can ask
    /// another. Notes that for the call's handler.
    async fn await_rights(
        &self,
        policy: &Policy,
        retries: Option<Retries>,
        request: &mut Request<Body>,
    ) -> Result<(), Status> {
        let retries = retries.filter(|it| *it != Retries::Unknown);
        if let Some(retries) = retries {
            request.extensions_mut().insert(retries);
        }
        let known = access::await_rights(&self.etcd.replica, policy, request);
        let known = match retries {
            Some(_) => {
                (tokio::time::timeout(HOLD_TIME, known).await).map_err(|_| errors::behind())?
            }
            None => known.await,
        };
        known.map_err(|refused| errors::of_refused_caller(&refused))
    }

    async fn check_and_serve(
        &self,
        policy: &Policy,
        mut request: Request<Body>,
        next: Option<Next>,
    ) -> Response<Body> {
        if let Some(why) = witness::refusal_of(&self.etcd.replica, policy) {
            return errors::not_served(why, policy, request.headers()).into_http();
        }
        let retries = Retries::of(policy, request.headers());
        let reword = |response| match retries {
            Some(retries) => retries.reword(response),
            None => response,
        };
        if let Err(refused) = self.await_rights(policy, retries, &mut request).await {
            return reword(refused.into_http());
        }
        credential::catch_up(&self.etcd.replica, &mut request).await;
        let is_guarded = self.etcd.replica.version().state.access().is_guarded();
        // Boxing this wait keeps the future of every call small.
        if is_guarded
            && let Err(refused) =
                Box::pin(access::admit(&self.etcd.replica, policy, &mut request)).await
        {
            return reword(errors::of_refused_caller(&refused).into_http());
        }
        let admitted = is_guarded.then(|| access::Admitted::of(&request));
        let needs_leader = led::is_required(request.headers());
        if needs_leader && self.etcd.replica.contact.check(NO_LEADER_TIME).is_err() {
            return led::refusal().into_http();
        }
        let is_watch = policy.has(Tag::Watch);
        let limit = crate::http::headers::timeout_of(request.headers());
        let serving = match policy.etcd_rpc {
            Some(rpc) => {
                Either::Left(dispatch::serve(&self.etcd, rpc, request).map(|it| it.map(Body::new)))
            }
            None => Either::Right(next.expect("the router has sent it").run(request).boxed()),
        };
        let response = match limit {
            // Not every client cancels a call at its deadline, and a `Lock` would stay in line.
            Some(limit) => match tokio::time::timeout(limit, serving).await {
                Ok(response) => response,
                Err(_) => Status::deadline_exceeded("context deadline exceeded").into_http(),
            },
            None => serving.await,
        };
        if let Some(admitted) = admitted {
            admitted.note(&self.etcd.replica, &response);
        }
        let response = answers::finish(reword(response));
        match needs_leader {
            true => led::end_without_leader(response, Arc::clone(&self.etcd.replica), is_watch),
            false if is_watch => led::end_when_stuck(response, Arc::clone(&self.etcd.replica)),
            false => response,
        }
    }
}

/// The layer for the services behind the router.
pub(super) async fn pass(
    Extract(gate): Extract<Gate>,
    Extension(policy): Extension<&'static Policy>,
    request: Request<Body>,
    next: Next,
) -> Response<Body> {
    gate.call(policy, request, Some(next)).await
}
