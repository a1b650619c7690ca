//! A server in the test's process; the test gives every answer.

use std::sync::{Arc, Mutex};

use quorate_types::{DriftBound, NodeName};
use quorate_wire::ProofKeys;
use quorate_wire::api::*;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};

/// The node to which every session belongs.
pub(crate) const NODE: &str = "n1";

type Created = Box<dyn FnMut(CreateGroups) -> Result<Done, ApiError> + Send>;

/// A node's stream, seen from the server.
pub(crate) struct Conn {
    up: ApiStream<NodeUp>,
    down: mpsc::Sender<Result<NodeDown, ApiError>>,
}

impl Conn {
    pub(crate) async fn next(&mut self) -> Option<NodeUp> {
        self.up.next().await.and_then(Result::ok)
    }

    pub(crate) async fn send(&mut self, down: NodeDown) {
        self.down.send(Ok(down)).await.expect("the client listens");
    }
}

/// A watch, seen from the server.
pub(crate) struct Watching {
    pub(crate) request: WatchGroups,
    pub(crate) items: mpsc::Sender<Result<WatchItem, ApiError>>,
}

/// A running server. Dropping it ends all its connections.
pub(crate) struct Fake {
    pub(crate) address: String,
    nodes: mpsc::UnboundedReceiver<Conn>,
    watches: mpsc::UnboundedReceiver<Watching>,
    server: tokio::task::JoinHandle<()>,
}

impl Drop for Fake {
    fn drop(&mut self) {
        self.server.abort();
    }
}

impl Fake {
    pub(crate) async fn start() -> Self {
        Self::creating(|_| {
            Err(ApiError::new(
                ApiErrorKind::PermissionDenied,
                "not scripted",
            ))
        })
        .await
    }

    /// A server that answers `create_groups` by this function.
    pub(crate) async fn creating(
        created: impl FnMut(CreateGroups) -> Result<Done, ApiError> + Send + 'static,
    ) -> Self {
        let (nodes_tx, nodes) = mpsc::unbounded_channel();
        let (watches_tx, watches) = mpsc::unbounded_channel();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let script = Script {
            nodes: nodes_tx,
            watches: watches_tx,
            created: Mutex::new(Box::new(created)),
        };
        let routes = quorate_wire::routes(Arc::new(script));
        let server = tokio::spawn(async move {
            let incoming = TcpListenerStream::new(listener);
            tonic::transport::Server::builder()
                .add_routes(routes)
                .serve_with_incoming(incoming)
                .await
                .unwrap();
        });
        Self {
            address,
            nodes,
            watches,
            server,
        }
    }

    pub(crate) async fn node(&mut self) -> Conn {
        self.nodes.recv().await.expect("the server runs")
    }

    pub(crate) async fn watch(&mut self) -> Watching {
        self.watches.recv().await.expect("the server runs")
    }
}

struct Script {
    nodes: mpsc::UnboundedSender<Conn>,
    watches: mpsc::UnboundedSender<Watching>,
    created: Mutex<Created>,
}

fn not_scripted<T>() -> Result<T, ApiError> {
    Err(ApiError::new(
        ApiErrorKind::PermissionDenied,
        "not scripted",
    ))
}

impl Script {
    fn create_groups(&self, request: CreateGroups) -> Result<Done, ApiError> {
        (self.created.lock().unwrap())(request)
    }

    /// Adds what a server tells of the session's node.
    fn complete(down: NodeDown) -> SessionDown {
        match down {
            NodeDown::Opened { .. } => {
                SessionDown::Opened(down, DriftBound::default(), NodeName::new(NODE).ok())
            }
            _ => SessionDown::Plain(down),
        }
    }
}

/// The table needs one word for each type.
type Warnings = Vec<Warning>;

macro_rules! answer {
    ($script:ident create_groups $request:ident) => {
        $script.create_groups($request)
    };
    ($($other:tt)*) => {
        not_scripted()
    };
}

macro_rules! scripted {
    ($streams:tt $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt;
    )*) => {
        #[tonic::async_trait]
        impl Api for Script {
            async fn session(
                &self,
                _: Caller,
                up: ApiStream<NodeUp>,
            ) -> Result<ApiStream<SessionDown>, ApiError> {
                let (down, down_rx) = mpsc::channel(64);
                let _ = self.nodes.send(Conn { up, down });
                let down = ReceiverStream::new(down_rx);
                Ok(Box::pin(down.map(|message| message.map(Self::complete))))
            }

            async fn watch_groups(
                &self,
                _: Caller,
                request: WatchGroups,
            ) -> Result<ApiStream<WatchItem>, ApiError> {
                let (items, items_rx) = mpsc::channel(64);
                let _ = self.watches.send(Watching { request, items });
                Ok(Box::pin(ReceiverStream::new(items_rx)))
            }

            async fn watch_routes(
                &self,
                _: Caller,
                _: WatchRoutes,
            ) -> Result<ApiStream<RouteUpdate>, ApiError> {
                not_scripted()
            }

            $(async fn $method(
                &self,
                _: Caller,
                $(_request: $request,)?
            ) -> Result<$answer, ApiError> {
                answer!(self $method _request)
            })*
        }
    };
}
quorate_wire::native_calls!(scripted);
