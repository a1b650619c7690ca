//! The client's side: the API of one server over one channel, in plain types. The SDK adds retries.

use std::net::IpAddr;
use std::pin::Pin;
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use prost::Message;
use tokio_stream::{Stream, StreamExt};
use tonic::client::Grpc;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity, Uri};
use tonic::{Request, Response, Status};
use tower::{ServiceExt, service_fn};

use crate::api::*;
use crate::convert::{Convert, bad_answer, error_of};
use crate::erased::{self, AnyMessage, Erased};
use crate::resolver::Lookup;
use crate::rpc::{Native, reply, request};
use crate::{Channel, ExpectedCluster, ProofKeys, SeenTime, SmallBuffers};

/// The longest deadline that gRPC's header can carry; tonic panics beyond it.
pub const TIMEOUT_MAX: Duration = Duration::from_hours(99_999_999);
const TCP_KEEP_ALIVE: Duration = Duration::from_secs(10);
/// The connection's flow-control window, at HTTP/2's maximum. Unread streams use it up, so with a
/// small one, a few unread watches would block all other calls.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

/// PEM contents for TLS.
#[derive(Clone, Default)]
pub struct ClientTls {
    /// The CA certificate that verifies the servers. If it is empty, the system's roots do, or
    /// those in `SSL_CERT_FILE` or `SSL_CERT_DIR`.
    pub ca_pem: Vec<u8>,
    /// The client's certificate and key, if the servers ask for one.
    pub identity: Option<ClientIdentity>,
    /// The name in the servers' certificates, if it differs from the endpoint's host.
    pub server_name: Option<String>,
}

/// A client's certificate with its key, as PEM.
#[derive(Clone)]
pub struct ClientIdentity {
    /// The certificate with its chain.
    pub cert_pem: Vec<u8>,
    /// The private key.
    pub key_pem: Vec<u8>,
}

/// Connection options.
#[derive(Clone)]
pub struct ConnectOptions {
    /// `None` for plaintext, or for the system's roots if the address begins with `https://`.
    pub tls: Option<ClientTls>,
    /// Time limit for connecting.
    pub connect_timeout: Duration,
}

impl Default for ConnectOptions {
    fn default() -> Self {
        Self {
            tls: None,
            connect_timeout: Duration::from_secs(2),
        }
    }
}

/// The API of one server.
#[derive(Clone, Debug)]
pub struct ApiClient {
    channel: Channel,
    token: Option<Token>,
    retry_age: Option<Duration>,
    seen_time: Option<SeenTime>,
}

/// A user's token; not shown when the client is printed.
#[derive(Clone)]
struct Token(MetadataValue<Ascii>);

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(secret)")
    }
}

fn unreachable(address: &str, why: &dyn std::error::Error) -> ApiError {
    let mut message = format!("connect to {address}: {why}");
    let mut cause = why.source();
    while let Some(error) = cause {
        message = format!("{message}: {error}");
        cause = error.source();
    }
    ApiError::new(ApiErrorKind::Unreachable, message)
}

/// gRPC would break off a larger request halfway, which leaves its outcome unknown.
fn within_limit(message: impl Message + 'static) -> Result<AnyMessage, ApiError> {
    match message.encoded_len() {
        ..=MESSAGE_BYTES_MAX => Ok(Box::new(message)),
        bytes => Err(ApiError::invalid(format!(
            "the request has {bytes} bytes, and the limit is {MESSAGE_BYTES_MAX}: send it in parts"
        ))),
    }
}

impl ApiClient {
    /// Creates a channel to `address` (`host:port`, or with `http://` or `https://`). It connects
    /// on first use, and again whenever the connection is lost.
    ///
    /// # Errors
    /// `Invalid`: the address or the certificates cannot be used.
    pub fn lazy(address: &str, options: &ConnectOptions) -> Result<Self, ApiError> {
        Self::lazy_observed(address, options, None, |_, _| {})
    }

    /// Like [`lazy`](Self::lazy). Calls `connected` with the time that each look-up and TCP
    /// connection took, and the address reached. Of a name's addresses, it tries `after` last.
    ///
    /// # Errors
    /// `Invalid`: the address or the certificates cannot be used.
    pub fn lazy_observed(
        address: &str,
        options: &ConnectOptions,
        after: Option<IpAddr>,
        connected: impl Fn(Duration, Option<IpAddr>) + Clone + Send + 'static,
    ) -> Result<Self, ApiError> {
        let endpoint = Self::endpoint(address, options)?;
        if address.starts_with("unix:") {
            return Ok(Self::over(endpoint.connect_lazy()));
        }
        // A session that has to change its server has no time for a first look-up.
        let lookup = Lookup::start(endpoint.uri().host().unwrap_or_default());
        let mut tcp = HttpConnector::new_with_resolver(service_fn(move |name: Name| async move {
            (Lookup::start(name.as_str()).live_addresses(after).await).map(Vec::into_iter)
        }));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(TCP_KEEP_ALIVE));
        // The endpoint's own timeout would include the look-up.
        tcp.set_connect_timeout(Some(options.connect_timeout));
        let connector = service_fn(move |uri: Uri| {
            let (tcp, connected, began) = (tcp.clone(), connected.clone(), Instant::now());
            let moved = lookup.clone().moved();
            async move {
                let stream = tokio::select! {
                    stream = tcp.clone().oneshot(uri.clone()) => stream,
                    // The former address of a restarted pod never answers.
                    () = moved => tcp.oneshot(uri).await,
                };
                stream.inspect(|stream| {
                    let reached = stream.inner().peer_addr().ok();
                    connected(began.elapsed(), reached.map(|address| address.ip()));
                })
            }
        });
        Ok(Self::over(endpoint.connect_with_connector_lazy(connector)))
    }

    /// Connects to `address` now.
    ///
    /// # Errors
    /// `Unreachable`: try another server. `Invalid`: the address or the certificates cannot be
    /// used.
    pub async fn connect(address: &str, options: &ConnectOptions) -> Result<Self, ApiError> {
        let endpoint = Self::endpoint(address, options)?.connect_timeout(options.connect_timeout);
        let channel = endpoint.connect().await;
        Ok(Self::over(
            channel.map_err(|why| unreachable(address, &why))?,
        ))
    }

    fn over(transport: tonic::transport::Channel) -> Self {
        Self {
            channel: Channel::new(transport),
            token: None,
            retry_age: None,
            seen_time: None,
        }
    }

    /// The same client for the endpoint at position `at` of a cluster. Other clusters refuse it.
    #[must_use]
    pub fn expecting(mut self, cluster: &std::sync::Arc<ExpectedCluster>, at: usize) -> Self {
        self.channel.expected = Some((cluster.clone(), at));
        self
    }

    /// Whether its calls show a user's token.
    #[must_use]
    pub fn has_token(&self) -> bool {
        self.token.is_some()
    }

    /// The same client on behalf of the user to whom servers gave this token.
    #[must_use]
    pub fn with_token(mut self, token: &str) -> Self {
        self.token = token.parse().ok().map(Token);
        self
    }

    /// The same client for a retry. `age` is the time since the first attempt was sent that may
    /// have been applied.
    #[must_use]
    pub fn with_retry_age(mut self, age: Option<Duration>) -> Self {
        self.retry_age = age;
        self
    }

    /// The same client, which stamps its calls with `seen`, and updates that from their responses.
    /// During a flood, a change with an old stamp gets `UnknownOutcome`: retry it.
    #[must_use]
    pub fn with_seen_time(mut self, seen: SeenTime) -> Self {
        self.seen_time = Some(seen);
        self
    }

    /// A request that shows who calls.
    fn signed<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(Token(token)) = &self.token {
            request.metadata_mut().insert("token", token.clone());
        }
        request
    }

    fn request<T>(&self, message: T, timeout: Duration) -> Request<T> {
        let mut request = self.signed(message);
        request.set_timeout(timeout.min(TIMEOUT_MAX));
        if let Some(age) = self.retry_age {
            let age_ms = age.as_millis() as u64;
            (request.metadata_mut()).insert("quorate-retry-age-ms", age_ms.into());
        }
        if let Some(seen) = &self.seen_time {
            seen.stamp(request.metadata_mut());
        }
        request
    }

    /// The underlying channel, for etcd's services on the same port.
    #[must_use]
    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }

    fn endpoint(address: &str, options: &ConnectOptions) -> Result<Endpoint, ApiError> {
        let bad =
            |why: &dyn std::fmt::Display| ApiError::invalid(format!("endpoint `{address}`: {why}"));
        let uri = match (address.contains("://"), &options.tls) {
            (true, _) => address.to_owned(),
            (false, Some(_)) => format!("https://{address}"),
            (false, None) => format!("http://{address}"),
        };
        let mut endpoint = Endpoint::from_shared(uri)
            .map_err(|why| bad(&why))?
            .tcp_nodelay(true)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .tcp_keepalive(Some(TCP_KEEP_ALIVE))
            .http2_keep_alive_interval(Duration::from_secs(5))
            .keep_alive_timeout(Duration::from_secs(5));
        let implied = (endpoint.uri().scheme_str() == Some("https")).then(ClientTls::default);
        if let Some(tls) = options.tls.as_ref().or(implied.as_ref()) {
            let mut config = match tls.ca_pem.is_empty() {
                true => ClientTlsConfig::new().with_native_roots(),
                false => ClientTlsConfig::new()
                    .ca_certificate(Certificate::from_pem(crate::strip_bom(&*tls.ca_pem))),
            };
            if let Some(identity) = &tls.identity {
                config = config.identity(Identity::from_pem(
                    crate::strip_bom(&*identity.cert_pem),
                    crate::strip_bom(&*identity.key_pem),
                ));
            }
            if let Some(name) = &tls.server_name {
                config = config.domain_name(name.clone());
            }
            endpoint = endpoint.tls_config(config).map_err(|error| {
                // The error itself only says "transport error".
                let why = std::error::Error::source(&error).unwrap_or(&error);
                bad(&format!("the certificates cannot be used: {why}"))
            })?;
        }
        Ok(endpoint)
    }

    /// Opens a session's stream. The first message of `up` must be `Open` or `Resume`.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn node(
        &self,
        up: impl Stream<Item = NodeUp> + Send + 'static,
    ) -> Result<ApiStream<NodeDown>, ApiError> {
        let down = self.session(up).await?;
        let plain = down.filter_map(|message| message.map(SessionDown::into_plain).transpose());
        Ok(Box::pin(plain))
    }

    /// [`node`](Self::node) with the messages about replica sets.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn session(
        &self,
        up: impl Stream<Item = NodeUp> + Send + 'static,
    ) -> Result<ApiStream<SessionDown>, ApiError> {
        self.open_session(Box::pin(up)).await
    }

    /// Watches the routes of a set.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn watch_routes(
        &self,
        request: WatchRoutes,
    ) -> Result<ApiStream<RouteUpdate>, ApiError> {
        let message: request::WatchRoutes = request.encode();
        (self.watch::<_, reply::WatchRoutes, _>(Native::WatchRoutes, message)).await
    }

    /// Watches groups.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn watch_groups(
        &self,
        request: WatchGroups,
    ) -> Result<ApiStream<WatchItem>, ApiError> {
        let message: request::WatchGroups = request.encode();
        (self.watch::<_, reply::WatchGroups, _>(Native::WatchGroups, message)).await
    }
}

// These return boxed futures, so that tonic's client is compiled here and not in every caller.
impl ApiClient {
    fn open_session(
        &self,
        up: Pin<Box<dyn Stream<Item = NodeUp> + Send>>,
    ) -> BoxFuture<ApiStream<SessionDown>, ApiError> {
        let (channel, request) = (self.channel(), self.signed(up.map(Convert::encode)));
        Box::pin(async move {
            let (mut grpc, path) = ready(channel, Native::Node).await?;
            let codec = SmallBuffers::<request::Node, reply::Node>::default();
            let down = body(grpc.streaming(request, path, codec).await)?;
            Ok(Box::pin(down.map(validate)) as ApiStream<_>)
        })
    }

    fn watch<Q, M, T>(&self, rpc: Native, message: Q) -> BoxFuture<ApiStream<T>, ApiError>
    where
        Q: Message + Default + 'static,
        M: Message + Default + 'static,
        T: Convert<M> + 'static,
    {
        let (channel, request) = (self.channel(), self.signed(message));
        Box::pin(async move {
            let (mut grpc, path) = ready(channel, rpc).await?;
            let codec = SmallBuffers::<Q, M>::default();
            let items = body(grpc.server_streaming(request, path, codec).await)?;
            Ok(Box::pin(items.map(validate)) as ApiStream<_>)
        })
    }

    fn unary(
        &self,
        rpc: Native,
        message: AnyMessage,
        timeout: Duration,
    ) -> BoxFuture<Bytes, ApiError> {
        let (channel, request) = (self.channel(), self.request(message, timeout));
        let seen_time = self.seen_time.clone();
        Box::pin(async move {
            let (mut grpc, path) = ready(channel, rpc).await?;
            let response = grpc.unary(request, path, Erased).await;
            if let Some(seen) = seen_time {
                seen.note((response.as_ref()).map_or_else(Status::metadata, Response::metadata));
            }
            body(response)
        })
    }
}

/// The message for a request, or the empty message of an RPC without one.
macro_rules! message {
    ($message:ty, $request:ident: $plain:ty) => {
        Convert::<$message>::encode($request)
    };
    ($message:ty) => {
        <$message>::default()
    };
}

macro_rules! unary_methods {
    ($streams:tt $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt;
    )*) => {
        impl ApiClient {$(
            $(#[$doc])*
            ///
            /// # Errors
            /// [`ApiError`]: its kind says what to do, and whether the call may have been applied.
            pub async fn $method(
                &self,
                $(request: $request,)?
                timeout: Duration,
            ) -> Result<$answer, ApiError> {
                let message = within_limit(message!(request::$rpc $(, request: $request)?))?;
                let answer = self.unary(Native::$rpc, message, timeout).await?;
                validate(erased::decode::<reply::$rpc>(answer))
            }
        )*}
    };
}
crate::native_calls!(unary_methods);

/// Waits until the channel takes a call.
async fn ready(channel: Channel, rpc: Native) -> Result<(Grpc<Channel>, PathAndQuery), ApiError> {
    let mut grpc = Grpc::new(channel)
        .max_decoding_message_size(NODE_DOWN_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let not_ready = |why| error_of(&Status::unknown(format!("Service was not ready: {why}")));
    grpc.ready().await.map_err(not_ready)?;
    Ok((grpc, PathAndQuery::from_static(rpc.path())))
}

fn body<T>(response: Result<Response<T>, Status>) -> Result<T, ApiError> {
    (response.map(Response::into_inner)).map_err(|status| error_of(&status))
}

fn validate<M, T: Convert<M>>(answer: Result<M, Status>) -> Result<T, ApiError> {
    let message = answer.map_err(|status| error_of(&status))?;
    T::decode(message).map_err(|why| bad_answer(&why))
}
