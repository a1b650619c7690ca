//! A gRPC client that needs little processor time: plain HTTP/2 frames, without tonic's layers.

use std::future::poll_fn;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::client::{ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Request, Uri};
use prost::Message;
use quorate_client::Client;
use quorate_wire::etcd::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use quorate_wire::{PolledLast, Unvectored};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Flow control windows, large enough that nothing waits for an update.
const WINDOW: u32 = 16 << 20;
/// Length of the header of each gRPC message: a flag and the message's length.
const PREFIX: usize = 5;

/// The user as whom this process makes all calls, if it has logged in.
static USER: OnceLock<User> = OnceLock::new();

struct User {
    name: String,
    password: String,
    token: HeaderValue,
}

/// Logs in. Every later call is made as this user.
pub(super) async fn log_in(endpoint: &str, name: &str, password: &str) -> anyhow::Result<()> {
    let request = AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    };
    let connection = Connection::open(endpoint).await?;
    let authenticate = connection.method("etcdserverpb.Auth/Authenticate");
    let answer: AuthenticateResponse = authenticate
        .call(&request)
        .await
        .with_context(|| format!("log in as `{name}`"))?;
    USER.get_or_init(|| User {
        name: request.name,
        password: request.password,
        token: HeaderValue::from_str(&answer.token).expect("a token is plain text"),
    });
    Ok(())
}

/// Has a client of the SDK log in as the same user.
pub(super) fn as_user(client: Client) -> Client {
    match USER.get() {
        Some(user) => client.with_user(&user.name, &user.password),
        None => client,
    }
}

/// A connection to one server.
pub(super) struct Connection {
    sender: SendRequest<Bytes>,
    authority: Authority,
}

/// One method of one server. Clones share the connection.
#[derive(Clone)]
pub(super) struct Method {
    sender: SendRequest<Bytes>,
    uri: Uri,
    deadline: Option<Duration>,
}

/// A failed call, with the server's message.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Refused(pub(super) String);

impl From<h2::Error> for Refused {
    fn from(error: h2::Error) -> Self {
        Self(error.to_string())
    }
}

impl Connection {
    /// Connects to an `http://` endpoint.
    pub(super) async fn open(endpoint: &str) -> anyhow::Result<Self> {
        let authority = authority(endpoint)?;
        let stream = TcpStream::connect(authority.as_str()).await;
        let stream = stream.with_context(|| format!("connect to {endpoint}"))?;
        stream.set_nodelay(true)?;
        let (sender, connection) = h2::client::Builder::new()
            .initial_window_size(WINDOW)
            .initial_connection_window_size(WINDOW)
            .max_concurrent_streams(0)
            .handshake(Unvectored(stream))
            .await
            .with_context(|| format!("speak HTTP/2 with {endpoint}"))?;
        // The task ends when the last sender is dropped.
        tokio::spawn(PolledLast::new(connection));
        Ok(Self { sender, authority })
    }

    /// A method, such as `etcdserverpb.KV/Put`.
    pub(super) fn method(&self, name: &str) -> Method {
        let uri = format!("http://{}/{name}", self.authority);
        Method {
            sender: self.sender.clone(),
            uri: uri.parse().expect("an endpoint and a name make an address"),
            deadline: None,
        }
    }
}

impl Method {
    /// The same method, whose calls tell the server this deadline, and fail after it.
    pub(super) fn with_deadline(self, deadline: Duration) -> Self {
        Self {
            deadline: Some(deadline),
            ..self
        }
    }

    async fn begin(&self) -> Result<(ResponseFuture, SendStream<Bytes>), Refused> {
        let mut request = Request::new(());
        *request.method_mut() = http::Method::POST;
        *request.uri_mut() = self.uri.clone();
        let headers = request.headers_mut();
        headers.insert("te", HeaderValue::from_static("trailers"));
        headers.insert("content-type", HeaderValue::from_static("application/grpc"));
        if let Some(user) = USER.get() {
            headers.insert("token", user.token.clone());
        }
        if let Some(deadline) = self.deadline {
            let value = format!("{}m", deadline.as_millis()).try_into();
            headers.insert("grpc-timeout", value.expect("it is plain text"));
        }
        let mut sender = self.sender.clone().ready().await?;
        Ok(sender.send_request(request, false)?)
    }

    /// One request, one answer.
    pub(super) async fn call<R: Message + Default>(
        &self,
        request: &impl Message,
    ) -> Result<R, Refused> {
        let call = async {
            let (answer, mut up) = self.begin().await?;
            up.send_data(framed(request), true)?;
            let mut down = Down::new(answer).await?;
            let answer = down.next().await?;
            down.end().await?;
            answer.ok_or_else(|| Refused("the answer is empty".to_owned()))
        };
        match self.deadline {
            Some(deadline) => (tokio::time::timeout(deadline, call).await)
                .unwrap_or_else(|_| Err(Refused(format!("no answer within {deadline:?}")))),
            None => call.await,
        }
    }

    /// A bidirectional stream.
    pub(super) async fn stream(&self, first: &impl Message) -> Result<(Up, Down), Refused> {
        let (answer, mut up) = self.begin().await?;
        up.send_data(framed(first), false)?;
        Ok((Up(up), Down::new(answer).await?))
    }

    /// Sends one request that has a stream of answers.
    pub(super) async fn answers(&self, request: &impl Message) -> Result<Down, Refused> {
        let (answer, mut up) = self.begin().await?;
        up.send_data(framed(request), true)?;
        Down::new(answer).await
    }
}

/// The sending half of a stream. Dropping it resets the stream.
pub(super) struct Up(SendStream<Bytes>);

impl Up {
    pub(super) fn send(&mut self, message: &impl Message) -> Result<(), Refused> {
        Ok(self.0.send_data(framed(message), false)?)
    }
}

/// The receiving half of a stream.
pub(super) struct Down {
    body: RecvStream,
    read: BytesMut,
}

impl Down {
    async fn new(answer: ResponseFuture) -> Result<Self, Refused> {
        let answer = answer.await?;
        check(answer.headers())?;
        Ok(Self {
            body: answer.into_body(),
            read: BytesMut::new(),
        })
    }

    /// The next message; `None` at the end of the stream.
    pub(super) async fn next<R: Message + Default>(&mut self) -> Result<Option<R>, Refused> {
        loop {
            if let Some(length) = self.read.get(1..PREFIX) {
                let length = u32::from_be_bytes(length.try_into().expect("four bytes")) as usize;
                if self.read.len() >= PREFIX + length {
                    self.read.advance(PREFIX);
                    let message = self.read.split_to(length);
                    return match R::decode(message) {
                        Ok(message) => Ok(Some(message)),
                        Err(error) => Err(Refused(error.to_string())),
                    };
                }
            }
            let Some(data) = self.body.data().await else {
                self.end().await?;
                return Ok(None);
            };
            let data = data?;
            self.body.flow_control().release_capacity(data.len())?;
            self.read.extend_from_slice(&data);
        }
    }

    async fn end(&mut self) -> Result<(), Refused> {
        let trailers = poll_fn(|cx| self.body.poll_trailers(cx)).await?;
        trailers.map_or(Ok(()), |trailers| check(&trailers))
    }
}

fn framed(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut bytes = BytesMut::with_capacity(PREFIX + length);
    bytes.put_u8(0);
    bytes.put_u32(u32::try_from(length).expect("requests are small"));
    message.encode(&mut bytes).expect("there is room for it");
    bytes.freeze()
}

fn check(headers: &HeaderMap) -> Result<(), Refused> {
    let text = |name| {
        let value = headers.get(name)?;
        Some(String::from_utf8_lossy(value.as_bytes()).into_owned())
    };
    match text("grpc-status").as_deref() {
        None | Some("0") => Ok(()),
        Some(code) => Err(Refused(text("grpc-message").map_or_else(
            || format!("gRPC status {code}"),
            |said| quorate_wire::without_etcd_prefix(&said.replace("%20", " ")).to_owned(),
        ))),
    }
}

/// `host:port` of an endpoint.
fn authority(endpoint: &str) -> anyhow::Result<Authority> {
    let rest = endpoint.strip_prefix("http://").unwrap_or(endpoint);
    if rest.contains("://") {
        bail!("{endpoint}: the load goes to `http://` endpoints only");
    }
    let authority = rest.trim_end_matches('/').parse();
    authority.with_context(|| format!("{endpoint}: expected `host:port` or `http://host:port`"))
}

/// Reads a server's `/metrics`.
pub(super) async fn metrics(endpoint: &str) -> anyhow::Result<String> {
    let host = authority(endpoint)?;
    let mut stream = TcpStream::connect(host.as_str()).await?;
    let mut request = format!("GET /metrics HTTP/1.0\r\nHost: {host}\r\n");
    if let Some(token) = USER.get().and_then(|user| user.token.to_str().ok()) {
        request.push_str(&format!("Authorization: {token}\r\n"));
    }
    request.push_str("\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}
