//! Finds a server that opens or resumes a session.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_types::{DriftBound, NodeName};
use quorate_wire::ApiClient;
use quorate_wire::api::{ApiError, ApiErrorKind, ApiStream, NodeDown, NodeUp, SessionDown};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_stream::wrappers::ReceiverStream;

use super::Opened;
use crate::client::{Client, Traffic};

/// Most messages queued for the server.
const UP_MAX: usize = 256;

/// A stream on which the session is open.
pub(super) struct Stream {
    pub(super) up: mpsc::Sender<NodeUp>,
    pub(super) down: ApiStream<SessionDown>,
    /// The server's bound on clock rates.
    pub(super) drift: DriftBound,
    /// The session's node.
    pub(super) node: Option<NodeName>,
    /// Asks this server for the cluster's identity; dropping the stream ends that.
    pub(super) learning: tokio::task::JoinSet<()>,
}

/// A server, and its answer.
pub(super) type Connected = (usize, Result<(Stream, Opened), ApiError>);

/// When to send the same request to the other servers too. Trying them one by one would spend
/// the session's TTL on timeouts at unreachable servers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Hedge {
    None,
    /// One more server after each interval, until one accepts or the first refuses.
    After(Duration),
    /// All at once. Each waits for a leader, so the session is heard as soon as there is one.
    All,
}

pub(super) async fn ask_servers(
    client: Client,
    first: usize,
    hello: NodeUp,
    timeout: Duration,
    hedge: Hedge,
) -> Connected {
    let (count, delay) = match hedge {
        Hedge::None => (1, Duration::ZERO),
        Hedge::After(delay) => (client.server_count(), delay),
        Hedge::All => (client.server_count(), Duration::ZERO),
    };
    let (client, hello, deadline) = (&client, &hello, Instant::now() + timeout);
    let ask = |later: usize| async move {
        if later > 0 {
            sleep(delay * later as u32).await;
        }
        let at = first + later;
        match client.connection_as_user(at, Traffic::Sessions).await {
            Ok(api) => (at, connect(api, hello.clone()).await),
            Err(error) => (at, Err(error)),
        }
    };
    let mut asked: FuturesUnordered<_> = (0..count).map(ask).collect();
    let mut failure = ApiError::new(
        ApiErrorKind::Unreachable,
        format!("no answer within {timeout:?}"),
    );
    while let Ok(Some((at, answer))) = timeout_at(deadline, asked.next()).await {
        match answer {
            Err(error) if error.kind == ApiErrorKind::OtherCluster => return (at, Err(error)),
            Err(_) if at != first => {}
            Err(error) if hedge == Hedge::All && error.kind.is_transient() => failure = error,
            answer => return (at, answer),
        }
    }
    (first, Err(failure))
}

/// Opens a stream and sends the first message.
async fn connect(api: ApiClient, hello: NodeUp) -> Result<(Stream, Opened), ApiError> {
    let (up, up_rx) = mpsc::channel(UP_MAX);
    up.try_send(hello).expect("a new channel has room");
    let mut down = api.session(ReceiverStream::new(up_rx)).await?;
    let first = match down.next().await {
        Some(Ok(SessionDown::Opened(
            NodeDown::Opened {
                session,
                ttl_ms,
                ttl_ms_min_safe,
                cluster,
                ..
            },
            drift,
            node,
        ))) => {
            let stream = Stream {
                up,
                down,
                drift,
                node,
                learning: tokio::task::JoinSet::new(),
            };
            let opened = Opened {
                session,
                ttl: Duration::from_millis(ttl_ms),
                ttl_min_safe: Duration::from_millis(ttl_ms_min_safe),
                cluster,
            };
            return Ok((stream, opened));
        }
        other => other.and_then(|it| it.map(SessionDown::into_plain).transpose()),
    };
    match first {
        Some(Ok(NodeDown::SessionGone)) => Err(ApiError::new(
            ApiErrorKind::UnknownSession,
            "the session is over",
        )),
        Some(Ok(NodeDown::Refused { error, .. }) | Err(error)) => Err(error),
        Some(Ok(other)) => Err(ApiError::new(
            ApiErrorKind::Internal,
            format!("the server began with {other:?}"),
        )),
        None => Err(ApiError::new(
            ApiErrorKind::ShuttingDown,
            "the server ended the stream",
        )),
    }
}
