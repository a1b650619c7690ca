//! The JSON gateway: etcd's RPCs as `POST /v3/...`, and those with streams also over WebSocket.
//!
//! Each call goes to the gRPC service inside the process. Messages are converted by their
//! descriptors, so no RPC needs code of its own.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::uri::PathAndQuery;
use axum::http::{Extensions, HeaderMap, StatusCode, header};
use axum::response::Response;
use axum::routing::post;
use bytes::Bytes;
use futures_util::{FutureExt, Stream, StreamExt};
use prost_reflect::{DescriptorPool, MessageDescriptor};
use quorate_types::Principal;
use quorate_wire::rpc::{ETCD, Etcd, Rpc};
use quorate_wire::{AnyMessage, Encoded, Erased};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::metadata::{AsciiMetadataKey, AsciiMetadataValue, MetadataMap};
use tonic::{Status, Streaming};

mod base64;
mod body;
mod json;
mod read;
mod websocket;

use super::answers::Large;
use super::watch::Mailbox;
use crate::admission::Admission;
use crate::admission::blocking::run_admitted;
use crate::context::CallContext;
use crate::http::meter::Meter;
use crate::http::pacer::{Lane, Paced};
use crate::http::refusal::{http_status, json_error, with_json};
use crate::policy::{Policy, gateway_paths};
use crate::tasks;
use body::{Limit, Trouble, Values};

/// Larger answers are converted to JSON on a blocking thread.
const LARGE_BYTES: usize = 256 * 1024;
/// Thousands of watches may have such an answer at once.
static CONVERSIONS: Semaphore = Semaphore::const_new(2);
/// Messages of a caller's stream that may wait for the service.
const QUEUE_MESSAGES: usize = 16;

struct Method {
    path: PathAndQuery,
    policy: &'static Policy,
    input: MessageDescriptor,
    output: MessageDescriptor,
    takes_stream: bool,
    gives_stream: bool,
    /// Whether the service still answers after the caller's last message. Only watches do.
    outlives_input: bool,
    admission: Arc<Admission>,
}

/// The gateway's routes, in front of the gRPC services of `grpc`.
pub(super) fn routes(grpc: &Router, admission: &Arc<Admission>) -> Router {
    let pool = DescriptorPool::decode(quorate_wire::etcd::FILE_DESCRIPTOR_SET)
        .expect("it was compiled into this program");
    let mut router = Router::new();
    for rpc in ETCD {
        let method = Arc::new(method(&pool, rpc, admission));
        for path in gateway_paths(rpc.id) {
            let (grpc, method) = (grpc.clone(), Arc::clone(&method));
            let takes_stream = method.takes_stream;
            let answer = move |request: Request| answer(grpc.clone(), Arc::clone(&method), request);
            let mut verbs = post(answer.clone());
            if takes_stream {
                verbs = verbs.get(move |request| websocket::serve(request, answer));
            }
            router = router.route(&path, verbs);
        }
    }
    router
}

fn method(pool: &DescriptorPool, rpc: &Rpc<Etcd>, admission: &Arc<Admission>) -> Method {
    let (service, name) = rpc.names();
    let found = pool
        .get_service_by_name(service)
        .and_then(|service| service.methods().find(|method| method.name() == name))
        .unwrap_or_else(|| panic!("{service}/{name} is in the protos"));
    Method {
        path: PathAndQuery::from_static(rpc.path),
        policy: Policy::of(rpc.path),
        input: found.input(),
        output: found.output(),
        takes_stream: found.is_client_streaming(),
        gives_stream: found.is_server_streaming(),
        outlives_input: rpc.id == Etcd::Watch,
        admission: Arc::clone(admission),
    }
}

type Client = tonic::client::Grpc<Router>;

async fn answer(grpc: Router, method: Arc<Method>, request: Request) -> Response {
    let (mut parts, body) = request.into_parts();
    let values = Values::new(body, parts.extensions.remove::<Arc<Lane>>().map(Paced::new));
    // What the call takes along beside its messages.
    let mut extensions = Extensions::new();
    extensions.insert(method.policy);
    extensions.insert(CallContext::of(&parts.extensions).clone());
    if let Some(principal) = parts.extensions.remove::<Principal>() {
        extensions.insert(principal);
    }
    if let Some(unchecked) = parts.extensions.remove::<crate::access::Unchecked>() {
        extensions.insert(unchecked);
    }
    if let Some(meter) = parts.extensions.remove::<Arc<Meter>>() {
        extensions.insert(meter);
    }
    let head = (metadata(&parts.headers), extensions);
    // Calls inside the process need only the limits that the service sets.
    let mut client = Client::new(grpc).max_decoding_message_size(usize::MAX);
    let Ok(()) = client.ready().await;
    let answered = if method.takes_stream {
        exchange(client, &method, head, values, parts.method == "POST").await
    } else {
        ask(client, &method, head, values).await
    };
    answered.unwrap_or_else(|refused| refused)
}

/// The headers to pass on: the token, `traceparent`, and those marked with `Grpc-Metadata-`.
fn metadata(headers: &HeaderMap) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    let mut add = |name: &str, value: &header::HeaderValue| {
        let name = AsciiMetadataKey::from_bytes(name.as_bytes());
        let value = AsciiMetadataValue::try_from(value.as_bytes());
        if let (Ok(name), Ok(value)) = (name, value) {
            metadata.append(name, value);
        }
    };
    for (name, value) in headers {
        let name = name.as_str();
        if name == "authorization" {
            add("token", value);
        } else if name == "traceparent" || name == "grpc-timeout" {
            add(name, value);
        } else if let Some(name) = name.strip_prefix("grpc-metadata-") {
            add(name, value);
        }
    }
    metadata
}

/// One message in; one message or a stream out.
async fn ask(
    mut client: Client,
    method: &Arc<Method>,
    (metadata, extensions): (MetadataMap, Extensions),
    values: Values,
) -> Result<Response, Response> {
    let message = values.only(|json| encode(method, json)).await;
    let message = message.and_then(|it| it.unwrap_or_else(|| encode(method, b"{}")));
    let message = message.map_err(|it| error(&Status::invalid_argument(it.into_message())))?;
    let request = tonic::Request::from_parts(metadata, extensions, message);
    if method.gives_stream {
        let answered = client
            .server_streaming(request, method.path.clone(), Erased)
            .await;
        let stream = answered.map_err(|status| stream_error(&status))?;
        let stream = results(stream, Arc::clone(method), ());
        return Ok(streamed(stream));
    }
    let answered = client.unary(request, method.path.clone(), Erased).await;
    let (_, message, mut extensions) = answered.map_err(|status| error(&status))?.into_parts();
    let text = transcode(message, method, extensions.remove())
        .await
        .map_err(|status| error(&status))?;
    Ok(with_json(StatusCode::OK, text.into()))
}

/// Streams in both directions. The first message is read before the answer begins, so that a
/// malformed one gets an HTTP status.
async fn exchange(
    mut client: Client,
    method: &Arc<Method>,
    (metadata, extensions): (MetadataMap, Extensions),
    mut values: Values,
    is_post: bool,
) -> Result<Response, Response> {
    let (sender, receiver) = mpsc::channel(QUEUE_MESSAGES);
    let refuse = |trouble| match trouble {
        Trouble::Exceeds(limit) => error(&exceeded(limit)),
        // etcd's gateway returns `UNKNOWN` here, but `INVALID_ARGUMENT` for calls without a stream.
        other => error(&Status::unknown(other.into_message())),
    };
    let first = next_message(method, &mut values).await.map_err(refuse)?;
    if let Some(message) = first {
        let queued = sender.try_send(message);
        assert!(queued.is_ok(), "the queue is new");
    }
    let kept = method.outlives_input.then(|| sender.clone());
    let (end, ended) = oneshot::channel();
    let feeding = {
        let method = Arc::clone(method);
        tasks::spawn(CallContext::of(&extensions).charge(async move {
            let last_line = match feed(&method, &mut values, &sender).await {
                Ok(()) => return,
                Err(Trouble::Exceeds(limit)) => Some(stream_error_line(&exceeded(limit))),
                Err(Trouble::Gone) => None,
                // Only the reader of an incomplete HTTP/1 body learns that the caller has left.
                Err(Trouble::Malformed(_)) => {
                    drop(sender);
                    if !is_post || values.skip_rest().await.is_ok() {
                        return;
                    }
                    None
                }
            };
            let _ = end.send(last_line); // the answer may have ended
        }))
    };
    // Dropped with the answer: then the service's input ends, and the body is no longer read.
    let guard = (AbortOnDropHandle::new(feeding), kept);
    let request = tonic::Request::from_parts(metadata, extensions, ReceiverStream::new(receiver));
    let answered = client.streaming(request, method.path.clone(), Erased).await;
    let stream = answered.map_err(|status| stream_error(&status))?;
    let lines = results(stream, Arc::clone(method), guard);
    Ok(streamed(until(lines, ended)))
}

fn exceeded(limit: Limit) -> Status {
    Status::invalid_argument(limit.to_string())
}

/// Ends the lines early if the receiver gets a value, which may be a last line.
fn until(
    lines: impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static,
    ended: oneshot::Receiver<Option<String>>,
) -> impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static {
    let begin = Some((Box::pin(lines), ended.fuse()));
    futures_util::stream::unfold(begin, |going| async {
        let (mut lines, mut ended) = going?;
        let line = tokio::select! {
            biased;
            Ok(last) = &mut ended => return Some((Ok(last?.into()), None)),
            line = lines.next() => line,
        };
        match line {
            Some(line) => Some((line, Some((lines, ended)))),
            // The service may have ended because its input did.
            None => Some((Ok(ended.now_or_never()?.ok()??.into()), None)),
        }
    })
}

/// Passes the caller's further messages on. A malformed one ends the input, and the caller gets no
/// error, as in etcd.
async fn feed(
    method: &Method,
    values: &mut Values,
    to: &mpsc::Sender<AnyMessage>,
) -> Result<(), Trouble> {
    while let Some(message) = next_message(method, values).await? {
        if to.send(message).await.is_err() {
            break;
        }
    }
    Ok(())
}

async fn next_message(method: &Method, values: &mut Values) -> Result<Option<AnyMessage>, Trouble> {
    values.next(|it| encode(method, it)).await?.transpose()
}

fn encode(method: &Method, json: &[u8]) -> Result<AnyMessage, Trouble> {
    let message = read::encode(json, &method.input).map_err(Trouble::Malformed)?;
    Ok(Box::new(Encoded(message)))
}

/// A large read keeps its permit until this is done.
async fn transcode(
    message: Bytes,
    method: &Arc<Method>,
    large: Option<Large>,
) -> Result<String, Status> {
    let transcoded = if large.is_some() || message.len() > LARGE_BYTES {
        // The message, and its text.
        let _unsent =
            (large.is_none()).then(|| method.admission.memory.count_unsent(3 * message.len()));
        let permit = async move {
            let turn = match large {
                Some(_) => None,
                None => CONVERSIONS.acquire().await.ok(),
            };
            Ok::<_, Infallible>((large, turn))
        };
        let method = Arc::clone(method);
        let Ok(text) = run_admitted(permit, move || json::transcode(message, &method.output)).await;
        text
    } else {
        json::transcode(message, &method.output)
    };
    transcoded.map_err(|error| Status::internal(error.to_string()))
}

/// The lines of a streamed answer. `guard` is dropped with the stream.
fn results<G: Send + 'static>(
    response: tonic::Response<Streaming<Bytes>>,
    method: Arc<Method>,
    guard: G,
) -> impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static {
    let (_, stream, mut extensions) = response.into_parts();
    let mailbox = extensions
        .remove::<Option<Mailbox>>()
        .flatten()
        .unwrap_or_default();
    let begin = Some((stream, mailbox, method, guard));
    futures_util::stream::unfold(begin, |going| async {
        let (mut stream, mailbox, method, guard) = going?;
        let line = match stream.next().await? {
            Ok(message) => {
                let (message, _memory) = mailbox.take().unwrap_or((message, None));
                transcode(message, &method, None).await
            }
            Err(status) => Err(status),
        };
        Some(match line {
            Ok(text) => {
                let line = Bytes::from(format!("{{\"result\":{text}}}\n"));
                (Ok(line), Some((stream, mailbox, method, guard)))
            }
            Err(status) => (Ok(stream_error_line(&status).into()), None),
        })
    })
}

fn streamed(lines: impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static) -> Response {
    with_json(StatusCode::OK, Body::from_stream(lines))
}

/// An error in the format of etcd's gateway.
fn error(status: &Status) -> Response {
    let mut said = String::new();
    json::write_string(status.message(), &mut said);
    json_error(status.code(), &said)
}

/// The error of a stream that did not begin.
fn stream_error(status: &Status) -> Response {
    let line = stream_error_line(status);
    with_json(http_status(status.code()), line.into())
}

fn stream_error_line(status: &Status) -> String {
    let mut said = String::new();
    json::write_string(status.message(), &mut said);
    let http = http_status(status.code());
    format!(
        "{{\"error\":{{\"grpc_code\":{},\"http_code\":{},\"message\":{said},\"http_status\":\"{}\"}}}}\n",
        status.code() as i32,
        http.as_u16(),
        http.canonical_reason().unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests;
