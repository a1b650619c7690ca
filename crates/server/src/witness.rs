//! What witnesses refuse to clients, and the warning about members for which witnesses keep too
//! much log.
//!
//! What a witness keeps, and for how long, is decided in `consensus`.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use quorate_consensus::Laggard;
use quorate_replica::Refusal;
use quorate_wire::api::{ApiError, ApiErrorKind};
use tonic::Status;

use crate::api::ApiState;
use crate::etcd;
use crate::policy::{Policy, Tag};

/// From this many committed entries kept for one member, operators are warned. It is several times
/// what any other server keeps.
const KEPT_MAX: u64 = 200_000;

/// Why this server cannot serve state, if so.
///
/// A server that is not yet a member in its own log may turn out to be a witness. It must not
/// answer from a state that it may then drop, or nodes would believe that their sessions are lost.
pub(crate) fn refusal(api: &ApiState) -> Option<ApiError> {
    let known = Arc::clone(&api.membership.borrow());
    let configuration = &known.configuration;
    if configuration.is_witness(api.own) {
        let message = Refusal::Witness.to_string();
        Some(ApiError::new(ApiErrorKind::Witness, message))
    } else if !configuration.is_member(api.own) {
        let message = "this server has not caught up with its own admission: ask another server";
        Some(ApiError::new(ApiErrorKind::Behind, message))
    } else {
        None
    }
}

/// Refuses calls of the native API that this server cannot serve.
pub(crate) async fn guard(
    State(api): State<Arc<ApiState>>,
    Extension(policy): Extension<&'static Policy>,
    request: Request,
    next: Next,
) -> Response {
    match refused(&api, policy) {
        Some(error) => quorate_wire::refusal(error).into_http::<Body>(),
        None => next.run(request).await,
    }
}

/// The refusal of a call of the etcd API that this server cannot serve, so that etcd's clients try
/// another server.
pub(crate) fn refuse_etcd(api: &ApiState, policy: &Policy, request: &Request) -> Option<Status> {
    refused(api, policy).map(|error| etcd::not_served(error, policy, request.headers()))
}

fn refused(api: &ApiState, policy: &Policy) -> Option<ApiError> {
    refusal(api).filter(|_| !policy.has(Tag::OnWitness))
}

/// The member for which witnesses keep too many entries, if any.
pub(crate) fn too_far_behind(laggard: Option<Laggard>) -> Option<Laggard> {
    laggard.filter(|laggard| laggard.entries >= KEPT_MAX)
}

/// Decides when to log a warning: once for each doubling.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    told: Option<u32>,
}

impl Alarm {
    /// Whether to log a warning about the laggard now.
    pub(crate) fn rings(&mut self, laggard: Option<Laggard>) -> bool {
        let level = too_far_behind(laggard).map(|laggard| (laggard.entries / KEPT_MAX).ilog2());
        let rings = level > self.told;
        // The number may shrink a little and grow again. Warn anew only after it has fallen below
        // the limit.
        self.told = level.and(level.max(self.told));
        rings
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::ReplicaId;

    use super::*;

    #[test]
    fn each_doubling_is_told_once_until_the_laggard_has_caught_up() {
        let mut alarm = Alarm::default();
        let mut rings = |entries| {
            let id = ReplicaId(2);
            alarm.rings(Some(Laggard { id, entries }))
        };
        let grows = [10, KEPT_MAX - 1, KEPT_MAX, 2 * KEPT_MAX - 1, 2 * KEPT_MAX];
        assert_eq!(grows.map(&mut rings), [false, false, true, false, true]);
        assert_eq!([KEPT_MAX, 2 * KEPT_MAX].map(&mut rings), [false, false]);
        assert_eq!([0, KEPT_MAX].map(&mut rings), [false, true]);
    }
}
