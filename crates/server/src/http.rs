//! The client port: gRPC and HTTP on one address, with or without TLS.
//!
//! Accepts connections, enforces limits, and tells proxies who leads a group. The APIs themselves
//! are in `api` and `etcd`.

mod console;
mod gzip;
mod hangup;
pub(crate) mod headers;
mod identity;
pub(crate) mod limits;
pub(crate) mod meter;
pub(crate) mod oversize;
pub(crate) mod pacer;
mod record;
pub(crate) mod refusal;
mod request_size;
mod send_away;
pub(crate) mod slots;
mod socket;
mod upload;

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Request, StatusCode, header};
use axum::middleware::{from_fn_with_state, map_response_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use futures_util::FutureExt;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use quorate_replica::admission::{Source, Use};
use quorate_types::{Action, GroupName, Principal};
use quorate_wire::PolledLast;
use quorate_wire::api::{ApiError, Phase};
use serde::Serialize;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::codegen::Service as _;

use self::hangup::Hangup;
use self::meter::Meter;
use self::pacer::{Paced, Pacer, Pacers, yield_to_ready};
pub(crate) use self::send_away::Connection;
use self::send_away::{REDIAL_DELAY, Redials};
use self::slots::{Slot, Slots};
use self::socket::Socket;
use crate::admission::footprint::Footprint;
use crate::admission::{Admission, Origin};
use crate::api::{ApiState, ServerApi, group_state};
use crate::contact::NO_LEADER_TIME;
use crate::context::CallContext;
use crate::etcd::{Etcd, Gate};
use crate::metrics::Metrics;
use crate::policy::{Kind, Policy, Tag};
use crate::stop::{ErrorChain, Stop};
use crate::throttle::Throttle;
use crate::tls::{Names, Port};
use crate::traces::Traces;
use crate::{access, probes, witness};

/// Closes connections that neither finish their TLS handshake nor send a byte.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(10);
/// Thousands of clients may connect at once.
const ACCEPTS_TOGETHER: u64 = 16;

pub(crate) struct ClientListener {
    pub(crate) listener: TcpListener,
    pub(crate) tls: Option<Arc<Port>>,
    pub(crate) routes: Routes,
    pub(crate) connections_max: usize,
    /// When a connection last found this port full.
    pub(crate) full_at: Arc<arc_swap::ArcSwapOption<Instant>>,
    pub(crate) metrics: Arc<Metrics>,
}

/// What a port serves.
#[derive(Clone)]
pub(crate) struct Routes {
    pub(crate) router: Router,
    pub(crate) api: Arc<ApiState>,
    /// Serves the most frequent calls without the router.
    pub(crate) gate: Option<Gate>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) traces: Arc<Traces>,
}

/// Serves the calls of one connection.
struct Service {
    principal: Principal,
    connection: Connection,
    routes: Arc<Routes>,
    meter: Arc<Meter>,
    slot: Arc<Slot>,
    footprint: Arc<Footprint>,
}

impl hyper::service::Service<Request<Incoming>> for Service {
    type Response = Response;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response, Infallible>> + Send>>;

    fn call(&self, mut request: Request<Incoming>) -> Self::Future {
        request.extensions_mut().insert(self.principal.clone());
        let routes = Arc::clone(&self.routes);
        let number = |name| request.headers().get(name)?.to_str().ok()?.parse().ok();
        let origin = Origin {
            source: Source::Connection(self.connection.address),
            timeout: timeout_of(request.headers()),
            is_json: !access::is_grpc(request.headers()),
            retry_age_ms: number(&headers::RETRY_AGE),
            sent_after: number(&headers::CLUSTER_TIME).map(quorate_types::ClusterTime),
        };
        let policy = Policy::of(request.uri().path());
        if policy.has(Tag::ForLeases) {
            request.extensions_mut().insert(self.connection.clone());
        }
        // Behind a load balancer, only a new connection leads to another server.
        if routes.gate.as_ref().is_some_and(Gate::is_stuck) {
            self.connection.send_away(false);
        }
        let is_stream = policy.has(Tag::StreamsRequests);
        let expected = identity::expected_by(request.headers(), policy).cloned();
        let asked = expected.as_ref().map(|_| Arc::clone(&routes.api));
        // Boxed here, or each layer around it would copy its large future.
        let handler = move |request: Request<Body>| {
            // Thousands of a stream's messages can pass the check on arrival while they are
            // compressed. Other requests count inflated for as long as their call lasts.
            let admission = is_stream.then(|| Arc::clone(&routes.admission));
            let check_inflated = move |bytes| match &admission {
                Some(admission) => admission.check(Use::Decoding(bytes)),
                None => Ok(()),
            };
            let mut request = match gzip::is_used(request.headers()) {
                true => request.map(|body| gzip::inflated(body, check_inflated)),
                false => request,
            };
            Box::pin(async move {
                if let Some(expected) = expected
                    && let Err(error) = identity::check(&routes.api, policy, &expected).await
                {
                    return identity::response(error, access::is_grpc(request.headers()));
                }
                match &routes.gate {
                    Some(gate) if policy.is_direct() => gate.call(policy, request).await,
                    _ => {
                        request.extensions_mut().insert(policy);
                        routes.router.clone().call(request).await.into_response()
                    }
                }
            })
        };
        if policy.kind.is_vital() && self.routes.admission.memory.allows(Use::VitalConnection) {
            self.slot.protect();
        }
        // Probes, polls and the console would drown the calls that people look for.
        let is_api = !origin.is_json || policy.has(Tag::Gateway);
        let traced = match policy.kind {
            Kind::Vital | Kind::KeepAlive | Kind::Stream => None,
            _ => self.routes.traces.of_call(&request, is_api),
        };
        let context = CallContext {
            span: traced.as_ref().map(|traced| traced.span()),
            footprint: Some(Arc::clone(&self.footprint)),
            ..CallContext::detached(origin)
        };
        let serving = Arc::clone(&self.meter).serve(policy, context, request, handler);
        let answer = move |mut response| {
            if let Some(api) = asked {
                identity::tell(&api, &mut response);
            }
            Ok(response)
        };
        match traced {
            Some(traced) => Box::pin(traced.run(serving).map(answer)),
            None => Box::pin(serving.map(answer)),
        }
    }
}

/// Spawns the HTTP/2 calls of one connection.
#[derive(Clone)]
struct Executor(Arc<Footprint>);

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, call: F) {
        let open = self.0.count_call();
        tokio::spawn(Arc::clone(&self.0).measure(call).map(|()| drop(open)));
    }
}

/// How long a gRPC caller waits.
pub(crate) fn timeout_of(headers: &HeaderMap) -> Option<Duration> {
    quorate_wire::grpc_timeout(headers.get(&headers::GRPC_TIMEOUT)?.to_str().ok()?)
}

/// The task that serves clients. Dropping this abandons them without waiting.
pub(crate) struct Clients {
    leave: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Clients {
    /// Starts serving. Call this inside the runtime.
    pub(crate) fn serve(parts: ClientListener) -> Self {
        let (leave, left) = oneshot::channel();
        Self {
            leave,
            task: tokio::spawn(accept_until(parts, left)),
        }
    }

    /// Refuses new connections, tells clients to send new calls elsewhere, and waits until the
    /// calls under way are answered. It waits at most `at_most`, because watches and sessions'
    /// streams never end by themselves.
    pub(crate) async fn finish(self, at_most: Duration) {
        let Self { leave, task } = self;
        drop(leave);
        // A timeout or panic (already printed) doesn't matter: the server stops anyway.
        let _ = timeout(at_most, task).await;
    }
}

/// Accepts clients until `left`, then finishes the calls under way.
async fn accept_until(parts: ClientListener, left: oneshot::Receiver<()>) {
    let leaving = CancellationToken::new();
    let mut connections = JoinSet::new();
    let threads = tokio::runtime::Handle::current().metrics().num_workers();
    let pacers = Pacers {
        normal: Pacer::new(threads),
        vital: Pacer::for_vital_calls(threads),
    };
    let _pacing = [&pacers.normal, &pacers.vital]
        .map(|it| AbortOnDropHandle::new(tokio::spawn(Arc::clone(it).run())));
    tokio::select! {
        () = accept_forever(parts, &pacers, &leaving, &mut connections) => {}
        _ = left => {}
    }
    leaving.cancel();
    while connections.join_next().await.is_some() {}
}

async fn accept_forever(
    parts: ClientListener,
    pacers: &Pacers,
    leaving: &CancellationToken,
    connections: &mut JoinSet<()>,
) {
    let ClientListener {
        listener,
        tls,
        routes,
        connections_max,
        full_at,
        metrics,
    } = parts;
    let routes = Arc::new(routes);
    let slots = Slots::new(connections_max, metrics.http_connections.clone());
    let redials = Arc::<Redials>::default();
    let (full, closed) = (Throttle::default(), Arc::new(Throttle::default()));
    for accepted in 0..u64::MAX {
        while connections.try_join_next().is_some() {}
        if accepted.is_multiple_of(ACCEPTS_TOGETHER) {
            yield_to_ready().await;
        }
        let (stream, address) = match listener.accept().await {
            Ok(both) => both,
            Err(error) => {
                // Probably out of file descriptors: others may be closed soon.
                tracing::warn!(%error, "cannot accept a client's connection");
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        if slots.is_full(!routes.admission.memory.allows(Use::Connection)) {
            full_at.store(Some(Arc::new(Instant::now())));
            if full.allows() {
                tracing::warn!(
                    connections_max,
                    "the port is full: closing recent connections without a session; raise the limit of open files, or of memory"
                );
            }
            (metrics.http_limit_closures).increment(u64::from(slots.evict().await));
        }
        let footprint = routes.admission.footprints.open(address);
        let slot = slots.take(accepted, footprint.evicted.clone()).await;
        let tls = tls.as_ref().map(|port| port.acceptor());
        let (routes, metrics) = (Arc::clone(&routes), Arc::clone(&metrics));
        let connection = Connection {
            address,
            accepted_at: Instant::now(),
            closing: leaving.child_token(),
            redials: Arc::clone(&redials),
        };
        let (pacers, closed) = (pacers.clone(), Arc::clone(&closed));
        connections.spawn(async move {
            let (evicted, shares) = (footprint.evicted.clone(), (slot, Arc::clone(&footprint)));
            let serving = serve(stream, shares, tls, routes, &pacers, connection);
            if let Some(Err(error)) = evicted.run_until_cancelled(footprint.measure(serving)).await {
                metrics.http_garbage.increment(1);
                let is_limit = limits::is_exceeded(error.as_ref());
                metrics.http_limit_closures.increment(u64::from(is_limit));
                let error = ErrorChain(error.as_ref());
                if is_limit && closed.allows() {
                    tracing::warn!(%address, %error, "closed a client's connection, which exceeded a limit");
                } else {
                    tracing::debug!(%address, %error, "a client's connection failed");
                }
            }
        });
    }
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

async fn serve(
    stream: TcpStream,
    (slot, footprint): (Arc<Slot>, Arc<Footprint>),
    tls: Option<tokio_rustls::TlsAcceptor>,
    routes: Arc<Routes>,
    pacers: &Pacers,
    connection: Connection,
) -> Result<(), BoxError> {
    crate::peer::configure(&stream)?;
    let (mut stream, hangup) = hangup::split(stream);
    let (host, pacer) = (connection.address.ip(), &pacers.normal);
    let is_redial = connection.redials.is_expected(host, connection.accepted_at);
    // Only for HTTP/2, so that no probe waits.
    let delay_redial = async {
        if let Some(gate) = routes.gate.as_ref().filter(|_| is_redial) {
            gate.await_fitness(REDIAL_DELAY).await;
        }
    };
    let reserved = routes.admission.memory.count_new_connection();
    let service = |principal| Service {
        principal,
        connection,
        meter: Meter::new(
            Arc::clone(&routes.admission),
            pacers,
            Arc::clone(&footprint),
        ),
        slot: Arc::clone(&slot),
        footprint,
        routes: Arc::clone(&routes),
    };
    match tls {
        Some(tls) => {
            let handshake = Paced::new(pacer.lane()).run(tls.accept(stream));
            let stream = timeout(FIRST_BYTE_TIMEOUT, slot.during_handshake(handshake)).await??;
            if stream.get_ref().1.alpn_protocol() == Some(b"h2") {
                delay_redial.await;
            }
            let principal = Names::of(stream.get_ref().1.peer_certificates()).principal();
            serve_http(
                Socket::new(stream, pacer, Arc::clone(&slot), reserved),
                service(principal),
                hangup,
            )
            .await
        }
        None => {
            let mut first = [0; 3];
            if timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut first)).await?? == 0 {
                return Ok(());
            }
            if first == *b"PRI" {
                delay_redial.await;
            }
            let principal = crate::tls::anonymous();
            serve_http(
                Socket::new(stream, pacer, Arc::clone(&slot), reserved),
                service(principal),
                hangup,
            )
            .await
        }
    }
}

async fn serve_http<S>(socket: Socket<S>, service: Service, hangup: Hangup) -> Result<(), BoxError>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let builder = limits::builder(Executor(Arc::clone(&service.footprint)));
    let send_away = service.connection.closing.clone();
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(socket), service);
    let serving = async {
        let mut connection = std::pin::pin!(connection);
        if let Some(ended) = send_away.run_until_cancelled(connection.as_mut()).await {
            return ended;
        }
        connection.as_mut().graceful_shutdown();
        connection.await
    };
    tokio::select! {
        biased;
        ended = PolledLast::new(serving) => ended,
        () = hangup.wait() => Ok(()),
    }
}

async fn tell_cluster_time(State(api): State<Arc<ApiState>>, mut response: Response) -> Response {
    let time = api.publisher.version().state.cluster_time();
    (response.headers_mut()).insert(&headers::CLUSTER_TIME, time.0.into());
    response
}

/// All routes of the client port.
pub(crate) fn routes(api: Arc<ApiState>, etcd: &Etcd, stop: Stop) -> Routes {
    let (gate, admission) = (Gate::new(etcd), Arc::clone(&api.calls.admission));
    let traces = Arc::clone(&api.calls.traces);
    let state = Arc::clone(&api);
    let grpc = quorate_wire::routes_by_call(move |request| {
        Arc::new(ServerApi {
            state: Arc::clone(&state),
            context: CallContext::of(request).clone(),
        })
    })
    .into_axum_router()
    .reset_fallback()
    .layer(map_response_with_state(Arc::clone(&api), tell_cluster_time))
    .layer(from_fn_with_state(Arc::clone(&api), witness::guard));
    let leaders = Router::new()
        .route("/leader/{*group}", get(leader))
        .route("/.well-known/jwks.json", get(key_set))
        .with_state(Arc::clone(&api));
    let router = probes::routes(Arc::clone(&api), stop)
        .merge(leaders)
        .merge(record::routes(&api))
        .merge(crate::api::json::routes(&api))
        .merge(grpc)
        .layer(from_fn_with_state(Arc::clone(&api), access::guard))
        .merge(console::routes())
        .merge(crate::etcd::routes(etcd, gate.clone()))
        .fallback(async |request: Request<Body>| unknown_path(access::is_grpc(request.headers())));
    Routes {
        router,
        api,
        gate: Some(gate),
        traces,
        admission,
    }
}

/// Answers unknown paths: 404, or `Unimplemented` for gRPC.
pub(crate) fn unknown_path(is_grpc: bool) -> Response {
    if is_grpc {
        return tonic::Status::unimplemented("this server has no such method").into_http::<Body>();
    }
    (StatusCode::NOT_FOUND, "not found\n").into_response()
}

/// The body of `/leader/{group}` if there is no leader.
#[derive(Serialize)]
struct NoLeader {
    error: String,
    phase: Option<Phase>,
}

/// Tells proxies who leads a group: 200 with the holder's endpoints, 404 for an unknown group, 503
/// while nobody leads.
async fn leader(
    State(api): State<Arc<ApiState>>,
    caller: Option<Extension<Principal>>,
    Path(group): Path<String>,
) -> Response {
    let name = match GroupName::new(&group) {
        Ok(name) => name,
        Err(error) => {
            let body = NoLeader {
                error: error.to_string(),
                phase: None,
            };
            return (StatusCode::BAD_REQUEST, Json(body)).into_response();
        }
    };
    if let Err(refusal) = check_current(&api, &name).await {
        let body = NoLeader {
            error: refusal.to_string(),
            phase: None,
        };
        return (StatusCode::SERVICE_UNAVAILABLE, Json(body)).into_response();
    }
    let version = api.publisher.version();
    let caller = caller.map_or_else(crate::tls::anonymous, |Extension(caller)| caller);
    if let Err(denied) = access::allow(&version.state, &caller, Action::View, Some(name.as_str())) {
        let body = NoLeader {
            error: denied.to_string(),
            phase: None,
        };
        return (StatusCode::FORBIDDEN, Json(body)).into_response();
    }
    let revision = header_value(&version.state.revision().to_string());
    let mut headers = HeaderMap::new();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers
        .extend(revision.map(|revision| (HeaderName::from_static("quorate-revision"), revision)));
    let Some(group) = version.state.group(&name) else {
        let body = NoLeader {
            error: format!("group {name:?} does not exist"),
            phase: None,
        };
        return (StatusCode::NOT_FOUND, headers, Json(body)).into_response();
    };
    let state = group_state(group);
    let Some(node) = state.leader() else {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        let body = NoLeader {
            error: format!("nobody leads group {name:?}"),
            phase: Some(state.phase),
        };
        return (StatusCode::SERVICE_UNAVAILABLE, headers, Json(body)).into_response();
    };
    let fields = [
        ("quorate-leader", node.to_string()),
        ("quorate-endpoints", state.configuration.endpoints.join(",")),
        ("quorate-tenure", state.tenure.to_string()),
        ("quorate-fencing-token", state.token.to_string()),
    ];
    for (field, value) in fields {
        // Names that do not fit into a header are in the body.
        headers.extend(header_value(&value).map(|value| (HeaderName::from_static(field), value)));
    }
    (StatusCode::OK, headers, Json(state)).into_response()
}

/// Refuses if this server cannot know who leads. Without a leader of the backbone, a holder may go
/// on for its TTL, so proxies keep it for that long.
async fn check_current(api: &ApiState, name: &GroupName) -> Result<(), ApiError> {
    witness::refusal(api).map_or(Ok(()), Err)?;
    api.contact.caught_up().await?;
    let state = &api.publisher.version().state;
    let holder = state.group(name).and_then(|it| state.session(it.holder()?));
    let ttl = Duration::from_millis(holder.map_or(0, |it| it.ttl_ms));
    api.contact.check(ttl.max(NO_LEADER_TIME))?;
    api.contact.check_lag(ttl.max(NO_LEADER_TIME))
}

/// The keys that verify proofs of tenures, for the libraries of every language.
async fn key_set(State(api): State<Arc<ApiState>>) -> Response {
    if let Some(refusal) = witness::refusal(&api) {
        return (StatusCode::SERVICE_UNAVAILABLE, format!("{refusal}\n")).into_response();
    }
    let keys = api.proof_keys(&api.publisher.version().state);
    let kind = HeaderValue::from_static("application/jwk-set+json");
    ([(header::CONTENT_TYPE, kind)], keys.to_jwks()).into_response()
}

fn header_value(text: &str) -> Option<HeaderValue> {
    HeaderValue::from_str(text)
        .ok()
        .filter(|value| value.len() <= 8 * 1024)
}
