//! The client port: gRPC and HTTP on one address, with or without TLS.
//!
//! Accepts connections, enforces the limits of `http`, and passes each call to its API.

mod console;
mod cross_origin;
mod gzip;
mod hangup;
mod identity;
mod socket;

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::http::Request;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use quorate_replica::admission::{Source, Use};
use quorate_types::Principal;
use quorate_wire::PolledLast;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::codegen::Service as _;

use self::hangup::Hangup;
use self::socket::Socket;
use crate::admission::Origin;
use crate::admission::footprint::Footprint;
use crate::api::NativeApi;
use crate::context::CallContext;
use crate::etcd::{Etcd, Gate};
use crate::http::headers::{self, is_grpc, timeout_of};
use crate::http::limits;
use crate::http::meter::Meter;
use crate::http::pacer::{Paced, Pacer, Pacers, yield_to_ready};
use crate::http::refusal::unknown_path;
use crate::http::send_away::{Connection, REDIAL_DELAY, Redials};
use crate::http::slots::{Slot, Slots};
use crate::policy::{Kind, Policy, Tag};
use crate::replica::ReplicaHandle;
use crate::stop::ErrorChain;
use crate::throttle::Throttle;
use crate::tls::{Names, Port, Stream};
use crate::{access, tasks};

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
}

/// What a port serves.
#[derive(Clone)]
pub(crate) struct Routes {
    pub(crate) router: Router,
    pub(crate) replica: Arc<ReplicaHandle>,
    /// Serves etcd's RPCs without the router, which would take a tenth of a put's time.
    pub(crate) gate: Option<Gate>,
    /// Whether only a password can admit a caller from another host.
    pub(crate) needs_login: bool,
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
        // gRPC needs no check: its content type takes a CORS preflight, which we never pass.
        let is_json = !is_grpc(request.headers());
        if is_json && cross_origin::is_foreign(&request) {
            return Box::pin(std::future::ready(Ok(cross_origin::refusal())));
        }
        request.extensions_mut().insert(self.principal.clone());
        if self.routes.needs_login && !self.connection.address.ip().to_canonical().is_loopback() {
            request.extensions_mut().insert(access::Unchecked);
        }
        let routes = Arc::clone(&self.routes);
        let number = |name| request.headers().get(name)?.to_str().ok()?.parse().ok();
        let origin = Origin {
            source: Source::Connection(self.connection.address),
            timeout: timeout_of(request.headers()),
            is_json,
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
        let asked = expected.as_ref().map(|_| Arc::clone(&routes.replica));
        // Boxed here, or each layer around it would copy its large future.
        let handler = move |request: Request<Body>| {
            // Thousands of a stream's messages can pass the check on arrival while they are
            // compressed. Other requests count inflated for as long as their call lasts.
            let admission = is_stream.then(|| Arc::clone(&routes.replica.calls.admission));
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
                    && let Err(error) = identity::check(&routes.replica, policy, &expected).await
                {
                    return identity::response(error, is_grpc(request.headers()));
                }
                match &routes.gate {
                    Some(gate) if policy.etcd_rpc.is_some() => {
                        gate.call(policy, request, None).await
                    }
                    _ => {
                        request.extensions_mut().insert(policy);
                        routes.router.clone().call(request).await.into_response()
                    }
                }
            })
        };
        if policy.kind.is_vital()
            && self
                .routes
                .replica
                .calls
                .admission
                .memory
                .allows(Use::VitalConnection)
        {
            self.slot.protect();
        }
        // Probes, polls and the console would drown the calls that people look for.
        let is_api = !origin.is_json || policy.has(Tag::Gateway);
        let traced = match policy.kind {
            Kind::Vital | Kind::KeepAlive | Kind::Stream => None,
            _ => self.routes.replica.calls.traces.of_call(&request, is_api),
        };
        let context = CallContext {
            span: traced.as_ref().map(|traced| traced.span()),
            footprint: Some(Arc::clone(&self.footprint)),
            ..CallContext::detached(origin)
        };
        let serving = Arc::clone(&self.meter).serve(policy, context, request, handler);
        let answer = move |mut response| {
            if let Some(replica) = asked {
                identity::tell(&replica, &mut response);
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
            task: tasks::spawn(accept_until(parts, left)),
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
        .map(|it| AbortOnDropHandle::new(tasks::spawn(Arc::clone(it).run())));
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
    let (listener, connections_max) = (parts.listener, parts.connections_max);
    let routes = Arc::new(parts.routes);
    let (metrics, admission) = (&routes.replica.metrics, &routes.replica.calls.admission);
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
        if slots.is_full(!admission.memory.allows(Use::Connection)) {
            parts.full_at.store(Some(Arc::new(Instant::now())));
            if full.allows() {
                tracing::warn!(
                    connections_max,
                    "the port is full: closing recent connections without a session; raise the limit of open files, or of memory"
                );
            }
            (metrics.http_limit_closures).increment(u64::from(slots.evict().await));
        }
        let footprint = admission.footprints.open(address);
        let slot = slots.take(accepted, footprint.evicted.clone()).await;
        let tls = parts.tls.as_ref().map(|port| port.acceptor());
        let (routes, metrics) = (Arc::clone(&routes), Arc::clone(metrics));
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
    let reserved = routes.replica.calls.admission.memory.count_new_connection();
    let (stream, principal): (Box<dyn Stream>, _) = match tls {
        Some(tls) => {
            let handshake = Paced::new(pacer.lane()).run(tls.accept(stream));
            let stream = timeout(FIRST_BYTE_TIMEOUT, slot.during_handshake(handshake)).await??;
            if stream.get_ref().1.alpn_protocol() == Some(b"h2") {
                delay_redial.await;
            }
            let principal = Names::of(stream.get_ref().1.peer_certificates()).principal();
            (Box::new(stream), principal)
        }
        None => {
            let mut first = [0; 3];
            if timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut first)).await?? == 0 {
                return Ok(());
            }
            if first == *b"PRI" {
                delay_redial.await;
            }
            (Box::new(stream), crate::tls::anonymous())
        }
    };
    let socket = Socket::new(stream, pacer, Arc::clone(&slot), reserved);
    let admission = Arc::clone(&routes.replica.calls.admission);
    let service = Service {
        principal,
        connection,
        meter: Meter::new(admission, pacers, Arc::clone(&footprint)),
        slot: Arc::clone(&slot),
        footprint,
        routes: Arc::clone(&routes),
    };
    serve_http(socket, service, hangup).await
}

async fn serve_http(socket: Socket, service: Service, hangup: Hangup) -> Result<(), BoxError> {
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

impl Routes {
    /// All routes of the client port.
    pub(crate) fn of_clients(
        probes: Router,
        api: &Arc<NativeApi>,
        etcd: &Etcd,
        needs_login: bool,
    ) -> Self {
        let (replica, gate) = (Arc::clone(&api.replica), Gate::new(etcd));
        let router = probes
            .merge(crate::api::routes(api))
            .layer(from_fn_with_state(Arc::clone(&replica), access::guard))
            .merge(console::routes())
            .merge(crate::etcd::routes(etcd, gate.clone()))
            .fallback(async |request: Request<Body>| unknown_path(is_grpc(request.headers())));
        Self {
            router,
            replica,
            gate: Some(gate),
            needs_login,
        }
    }
}
