//! The server's side: serves an [`Api`] over gRPC.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use quorate_types::{Principal, TraceId};
use tokio_stream::StreamExt;
use tonic::body::Body;
use tonic::codec::{Codec, CompressionEncoding};
use tonic::codegen::{BoxFuture, BoxStream, http};
use tonic::server::{Grpc, NamedService};
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};
use tower::service_fn;

use crate::SmallBuffers;
use crate::api::*;
use crate::convert::{Convert, MalformedRequests, error_of, is_oversize, sift_reports, status_of};
use crate::erased::{AnyMessage, Encode, Erased, decode_request};
use crate::rpc::{NATIVE, Native, reply, request};

/// The routes of the API. [`into_axum_router`](Routes::into_axum_router) turns them into an axum
/// router.
///
/// An outer layer can put a [`Principal`] into a request's extensions; otherwise the caller is
/// `anonymous`.
pub fn routes(api: Arc<dyn Api>) -> Routes {
    routes_by_call(move |_| Arc::clone(&api))
}

/// Like [`routes`], with an [`Api`] for each call, which can keep what outer layers have put into
/// the request's extensions.
pub fn routes_by_call(
    api_for: impl Fn(&http::Extensions) -> Arc<dyn Api> + Send + Sync + 'static,
) -> Routes {
    let api_for = Arc::new(api_for);
    Routes::new(Service { api_for })
}

type ApiFor = dyn Fn(&http::Extensions) -> Arc<dyn Api> + Send + Sync;

#[derive(Clone)]
struct Service {
    api_for: Arc<ApiFor>,
}

impl NamedService for Service {
    const NAME: &str = "quorate.v1.Quorate";
}

impl tower::Service<http::Request<Body>> for Service {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, call: http::Request<Body>) -> Self::Future {
        let api = (self.api_for)(call.extensions());
        let rpc = NATIVE.iter().find(|rpc| rpc.path == call.uri().path());
        match rpc.map(|rpc| handler(rpc.id)) {
            Some(Handler::Unary(handle)) => Box::pin(async move {
                let method = service_fn(|request| respond(&api, handle, request));
                Ok(name_limit(grpc(Erased).unary(method, call).await))
            }),
            Some(Handler::Watch(handle)) => Box::pin(async move {
                let method = service_fn(|request| respond(&api, handle, request));
                Ok(name_limit(
                    grpc(Erased).server_streaming(method, call).await,
                ))
            }),
            Some(Handler::Session) => Box::pin(async move {
                let method = service_fn(|request| session(Arc::clone(&api), request));
                Ok(grpc(SmallBuffers::default()).streaming(method, call).await)
            }),
            None => Box::pin(async { Ok(Status::unimplemented("").into_http()) }),
        }
    }
}

fn grpc<C: Codec>(codec: C) -> Grpc<C> {
    Grpc::new(codec)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .accept_compressed(CompressionEncoding::Gzip)
        .max_encoding_message_size(NODE_DOWN_BYTES_MAX)
}

fn too_large() -> ApiError {
    ApiError::invalid(format!(
        "a request may have {MESSAGE_BYTES_MAX} bytes: send it in parts"
    ))
}

/// Replaces gRPC's refusal of an oversized request. Its status means `newer-contract` or
/// `overloaded` in this API.
fn name_limit(response: http::Response<Body>) -> http::Response<Body> {
    match Status::from_header_map(response.headers()) {
        Some(status) if is_oversize(&status) => status_of(too_large()).into_http(),
        _ => response,
    }
}

/// Decodes and validates a request, calls the API, and converts its answer.
type Handle<T> = fn(Arc<dyn Api>, Caller, Bytes) -> BoxFuture<T, Status>;

enum Handler {
    Unary(Handle<AnyMessage>),
    Watch(Handle<BoxStream<AnyMessage>>),
    Session,
}

macro_rules! handlers {
    ($streams:tt $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt;
    )*) => {
        #[expect(unused_variables, reason = "some requests are empty")]
        fn handler(rpc: Native) -> Handler {
            match rpc {
                Native::Node => Handler::Session,
                Native::WatchGroups => Handler::Watch(|api, caller, bytes| Box::pin(async move {
                    let request = validate(decode_request::<request::WatchGroups>(bytes)?)?;
                    items::<_, reply::WatchGroups>(api.watch_groups(caller, request).await)
                })),
                Native::WatchRoutes => Handler::Watch(|api, caller, bytes| Box::pin(async move {
                    let request = validate(decode_request::<request::WatchRoutes>(bytes)?)?;
                    items::<_, reply::WatchRoutes>(api.watch_routes(caller, request).await)
                })),
                // With a guard, so that its row below does not count as unreachable.
                _ if rpc == Native::ReportReplicas => Handler::Unary(|api, caller, bytes| {
                    Box::pin(report_replicas(api, caller, bytes))
                }),
                $(Native::$rpc => Handler::Unary(|api, caller, bytes| Box::pin(async move {
                    let message = decode_request::<request::$rpc>(bytes)?;
                    let answer = api.$method(caller, $(validate::<_, $request>(message)?)?);
                    erase::<_, reply::$rpc>(answer.await)
                })),)*
            }
        }
    };
}
crate::native_calls!(handlers);

fn respond<T>(
    api: &Arc<dyn Api>,
    handle: Handle<T>,
    request: Request<Bytes>,
) -> impl Future<Output = Result<Response<T>, Status>> + use<T> {
    let answer = handle(Arc::clone(api), caller(&request), request.into_inner());
    async move { answer.await.map(Response::new) }
}

fn validate<M, T: Convert<M>>(message: M) -> Result<T, Status> {
    T::decode(message).map_err(status_of)
}

fn erase<T: Convert<M>, M: Encode + 'static>(
    answer: Result<T, ApiError>,
) -> Result<AnyMessage, Status> {
    Ok(Box::new(answer.map_err(status_of)?.encode()))
}

fn items<T: Convert<M> + 'static, M: Encode + 'static>(
    watch: Result<ApiStream<T>, ApiError>,
) -> Result<BoxStream<AnyMessage>, Status> {
    Ok(Box::pin(watch.map_err(status_of)?.map(erase::<T, M>)))
}

async fn report_replicas(
    api: Arc<dyn Api>,
    caller: Caller,
    bytes: Bytes,
) -> Result<AnyMessage, Status> {
    let (request, malformed) = sift_reports(decode_request(bytes)?).map_err(status_of)?;
    let done = api.report_replicas(caller, request).await;
    erase::<_, reply::ReportReplicas>(done.map(|done| malformed.restore(done)))
}

async fn session(
    api: Arc<dyn Api>,
    request: Request<Streaming<request::Node>>,
) -> Result<Response<BoxStream<reply::Node>>, Status> {
    let caller = caller(&request);
    let malformed = MalformedRequests::default();
    let sieve = malformed.clone();
    let up = request.into_inner().map(move |message| match message {
        Ok(message) => sieve.sift(message),
        Err(status) if is_oversize(&status) => Err(too_large()),
        Err(status) => Err(error_of(&status)),
    });
    let down = api.session(caller, Box::pin(up)).await.map_err(status_of)?;
    let down = down.map(move |message| Ok(malformed.restore(message.map_err(status_of)?).encode()));
    Ok(Response::new(Box::pin(down)))
}

fn caller<T>(request: &Request<T>) -> Caller {
    let text = |key: &str| {
        request
            .metadata()
            .get(key)
            .and_then(|value| value.to_str().ok())
    };
    let principal = request.extensions().get::<Principal>().cloned();
    Caller {
        principal: principal
            .unwrap_or_else(|| Principal::new("anonymous").expect("it is a valid name")),
        trace: text("traceparent").and_then(trace).unwrap_or_default(),
        timeout: text("grpc-timeout").and_then(grpc_timeout),
    }
}

/// The trace id in a W3C `traceparent`: `version-trace-parent-flags`.
fn trace(traceparent: &str) -> Option<TraceId> {
    let id = traceparent.split('-').nth(1)?;
    if id.len() != 32 {
        return None;
    }
    u128::from_str_radix(id, 16).ok().map(TraceId)
}

/// A gRPC timeout: up to eight digits and a unit.
#[must_use]
pub fn grpc_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(count * 3_600)),
        "M" => Some(Duration::from_secs(count * 60)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

/// The status for a request that was refused before it reached the API, such as an unknown path.
pub fn refusal(error: ApiError) -> Status {
    status_of(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_and_traces_are_read_as_their_formats_say() {
        assert_eq!(grpc_timeout("250m"), Some(Duration::from_millis(250)));
        assert_eq!(grpc_timeout("3S"), Some(Duration::from_secs(3)));
        assert_eq!(grpc_timeout("S"), None);
        assert_eq!(grpc_timeout(""), None);
        assert_eq!(grpc_timeout("999999999S"), None);
        assert_eq!(grpc_timeout("1é"), None);
        let id = "4bf92f3577b34da6a3ce929d0e0e4736";
        assert_eq!(
            trace(&format!("00-{id}-00f067aa0ba902b7-01")).map(|id| id.to_string()),
            Some(id.to_owned())
        );
        assert_eq!(trace("garbage"), None);
    }
}
