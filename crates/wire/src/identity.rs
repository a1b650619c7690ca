//! Keeps a client with one cluster.
//!
//! Each request names the identity that the client expects, and each answer the server's. A server
//! of another cluster refuses the request before it does anything. The check is part of the
//! channel, so that it covers every call of both APIs.

use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use quorate_types::ClusterIdentity;
use tokio::sync::SetOnce;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{HeaderName, HeaderValue, Request, Response, StatusCode};
use tower::Service;

use crate::api::{ApiError, ApiErrorKind};
use crate::convert::{CODE_KEY, status_of};

/// The header with an identity, or [`IDENTITY_UNKNOWN`].
pub static IDENTITY_HEADER: HeaderName = HeaderName::from_static("quorate-cluster-identity");
/// The header's value while the sender knows no identity.
pub const IDENTITY_UNKNOWN: &str = "unknown";

/// How long an endpoint counts as another cluster's. Longer than a round of retries.
const FOREIGN_FOR: Duration = Duration::from_secs(10);
/// gRPC's status for a method that a program does not have.
const UNIMPLEMENTED: &str = "12";
const POISON: &str = "no holder of this lock panics";

/// The header's value.
#[must_use]
pub fn identity_value(identity: Option<ClusterIdentity>) -> HeaderValue {
    identity.map_or(HeaderValue::from_static(IDENTITY_UNKNOWN), |it| {
        HeaderValue::try_from(it.to_string()).expect("it consists of digits")
    })
}

/// The cluster to which a client belongs: the one that it was given, or else the first it learns.
#[derive(Debug)]
pub struct ExpectedCluster {
    identity: SetOnce<(ClusterIdentity, HeaderValue)>,
    /// When an answer was last refused, and why.
    last_refusal: Mutex<Option<(Instant, String)>>,
    endpoints: Vec<Endpoint>,
}

// The SDK's `Client` must stay unwind safe. A panic cannot leave the identity half set.
impl std::panic::RefUnwindSafe for ExpectedCluster {}

#[derive(Debug, Default)]
struct Endpoint {
    address: String,
    /// When it last answered as another cluster.
    foreign_at: Mutex<Option<Instant>>,
}

impl ExpectedCluster {
    /// For a client of these endpoints.
    #[must_use]
    pub fn new(identity: Option<ClusterIdentity>, endpoints: Vec<String>) -> Arc<Self> {
        let endpoints = endpoints.into_iter().map(|address| Endpoint {
            address,
            ..Endpoint::default()
        });
        Arc::new(Self {
            identity: SetOnce::new_with(identity.map(|it| (it, identity_value(Some(it))))),
            last_refusal: Mutex::default(),
            endpoints: endpoints.collect(),
        })
    }

    /// The identity, if it is known.
    #[must_use]
    pub fn identity(&self) -> Option<ClusterIdentity> {
        self.identity.get().map(|(identity, _)| *identity)
    }

    /// Waits until the identity is known.
    pub async fn known(&self) -> ClusterIdentity {
        self.identity.wait().await.0
    }

    /// Takes this identity, unless one is known.
    pub fn learn(&self, identity: ClusterIdentity) {
        let value = identity_value(Some(identity));
        drop(self.identity.set((identity, value)));
    }

    /// Why an endpoint's answer was refused, if that was recently.
    #[must_use]
    pub fn last_refusal(&self) -> Option<String> {
        let (at, why) = self.last_refusal.lock().expect(POISON).clone()?;
        (at.elapsed() < FOREIGN_FOR).then_some(why)
    }

    /// The identity in a request, and its header.
    fn header(&self) -> (Option<ClusterIdentity>, HeaderValue) {
        match self.identity.get() {
            Some((identity, value)) => (Some(*identity), value.clone()),
            None => (None, identity_value(None)),
        }
    }

    /// Learns from the answer of an endpoint, or refuses it. `sent` is the identity in the request.
    fn check<B>(
        &self,
        at: usize,
        sent: Option<ClusterIdentity>,
        answer: &Response<B>,
    ) -> Result<(), ApiError> {
        let headers = answer.headers();
        let code = headers.get(CODE_KEY);
        let is_refused = code.is_some_and(|it| it == ApiErrorKind::OtherCluster.code());
        // A proxy's own errors have no identity either.
        let is_servers = answer.status() == StatusCode::OK
            && (code.is_some() || !headers.contains_key("grpc-status"));
        let Some(value) = headers.get(&IDENTITY_HEADER) else {
            let is_unknown_call = answer.status() == StatusCode::NOT_FOUND
                || headers
                    .get("grpc-status")
                    .is_some_and(|it| it == UNIMPLEMENTED);
            if sent.is_some() && is_unknown_call {
                let message = format!("{} is no server of Quorate", self.endpoints[at].address);
                return Err(ApiError::new(ApiErrorKind::Unreachable, message));
            }
            return match sent.filter(|_| is_servers) {
                None => Ok(()),
                // The request's header may have been dropped too.
                Some(ours) => Err(ApiError::unknown_outcome(format!(
                    "{} does not confirm the cluster identity {ours}: a proxy may be dropping the header `{IDENTITY_HEADER}`",
                    self.endpoints[at].address
                ))),
            };
        };
        let theirs: Option<ClusterIdentity> = value.to_str().ok().and_then(|it| it.parse().ok());
        if let Some(theirs) = theirs.filter(|_| !self.identity.initialized()) {
            self.learn(theirs);
        }
        let Some(ours) = self.identity() else {
            return Ok(());
        };
        let found = match theirs {
            Some(theirs) if theirs != ours => format!("its identity is {theirs}"),
            None if is_refused => "it has no identity yet".to_owned(),
            _ => return Ok(()),
        };
        Err(self.note_foreign(at, &format!("{found}, but {ours} is expected")))
    }

    /// One endpoint of another cluster is passed over like one that is down. The client stops only
    /// when all are.
    fn note_foreign(&self, at: usize, why: &str) -> ApiError {
        let address = &self.endpoints[at].address;
        *self.endpoints[at].foreign_at.lock().expect(POISON) = Some(Instant::now());
        let are_all_foreign = self.endpoints.iter().all(|endpoint| {
            let foreign_at = *endpoint.foreign_at.lock().expect(POISON);
            foreign_at.is_some_and(|it| it.elapsed() < FOREIGN_FOR)
        });
        let kind = match are_all_foreign {
            true => ApiErrorKind::OtherCluster,
            false => ApiErrorKind::Unreachable,
        };
        ApiError::new(kind, format!("{address} belongs to another cluster: {why}"))
    }
}

/// A gRPC channel to one endpoint, which refuses the answers of other clusters.
#[derive(Clone, Debug)]
pub struct Channel {
    transport: tonic::transport::Channel,
    /// With the position of this endpoint. `None`: any cluster may answer.
    pub(crate) expected: Option<(Arc<ExpectedCluster>, usize)>,
}

impl Channel {
    pub(crate) fn new(transport: tonic::transport::Channel) -> Self {
        Self {
            transport,
            expected: None,
        }
    }

    /// The channel without the check.
    #[must_use]
    pub fn into_transport(self) -> tonic::transport::Channel {
        self.transport
    }
}

impl Service<Request<Body>> for Channel {
    type Response = Response<Body>;
    type Error = tonic::transport::Error;
    type Future = BoxFuture<Self::Response, Self::Error>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.transport.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let Some((expected, at)) = self.expected.clone() else {
            return Box::pin(self.transport.call(request));
        };
        let (sent, value) = expected.header();
        request.headers_mut().insert(&IDENTITY_HEADER, value);
        let answer = self.transport.call(request);
        Box::pin(async move {
            let answer = answer.await?;
            Ok(match expected.check(at, sent, &answer) {
                Ok(()) => answer,
                Err(error) => {
                    let refusal = (Instant::now(), error.message.clone());
                    *expected.last_refusal.lock().expect(POISON) = Some(refusal);
                    status_of(error).into_http()
                }
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: ClusterIdentity = ClusterIdentity(1);

    fn check(
        expected: &ExpectedCluster,
        at: usize,
        headers: &[(&str, &str)],
    ) -> Option<ApiErrorKind> {
        let answer = (headers.iter()).fold(Response::builder(), |it, (name, value)| {
            it.header(*name, *value)
        });
        let checked = expected.check(at, expected.identity(), &answer.body(()).unwrap());
        checked.err().map(|it| it.kind)
    }

    #[test]
    fn the_first_identity_is_kept_and_another_is_final_once_all_endpoints_have_it() {
        let expected = ExpectedCluster::new(None, vec!["a".into(), "b".into()]);
        let shows = |at, value: &str| check(&expected, at, &[(IDENTITY_HEADER.as_str(), value)]);
        let other = ClusterIdentity(2).to_string();
        assert_eq!(
            (shows(0, IDENTITY_UNKNOWN), expected.identity()),
            (None, None)
        );
        assert_eq!(shows(0, &OURS.to_string()), None);
        assert_eq!(shows(1, IDENTITY_UNKNOWN), None);
        assert_eq!(shows(1, &other), Some(ApiErrorKind::Unreachable));
        assert_eq!(shows(0, &other), Some(ApiErrorKind::OtherCluster));
        assert_eq!(expected.identity(), Some(OURS));
    }

    #[test]
    fn an_answer_without_the_header_is_believed_only_by_a_client_without_an_identity() {
        let endpoints = || vec!["a".to_owned()];
        assert_eq!(
            check(&ExpectedCluster::new(None, endpoints()), 0, &[]),
            None
        );
        let expected = ExpectedCluster::new(Some(OURS), endpoints());
        assert_eq!(check(&expected, 0, &[]), Some(ApiErrorKind::UnknownOutcome));
        // A proxy that reaches no server.
        assert_eq!(check(&expected, 0, &[("grpc-status", "14")]), None);
    }
}
