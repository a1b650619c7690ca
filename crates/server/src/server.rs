//! Checks a server before its start, and stops it. `start` wires its parts together.

mod start;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_consensus::{FatalError, Role};
use quorate_coord::State;
use quorate_replica::Input;
use quorate_types::{LogIndex, ReplicaId};
use tokio::runtime::Runtime;
use tokio::sync::{Notify, oneshot};
use tokio_util::task::AbortOnDropHandle;

use crate::config::{ConfigError, ServerConfig};
use crate::data::boot::{self, BootError, SharedDataDir};
use crate::history::History;
use crate::http::limits::listen;
use crate::open_files::{OPEN_FILES_MIN, open_files_max};
use crate::peer::{self, Peers};
use crate::port::Clients;
use crate::replica::ReplicaHandle;
use crate::stop::{Stop, StopReason};
use crate::threads::scrub;
use crate::threads::step::RoleView;
use crate::tls::{Ports, TlsError};
use crate::{clock, tasks};

/// How long a removed member keeps running to send its last messages.
const LAST_WORDS: Duration = Duration::from_millis(500);
/// How often a stopping leader tries to hand over.
const HAND_OVER_EVERY: Duration = Duration::from_secs(1);
/// How long a stopping server waits for the calls under way.
const LAST_CALLS: Duration = Duration::from_millis(250);
/// How long a stopping server tries to add the calls that it has denied to the audit log.
const LAST_DENIALS: Duration = Duration::from_secs(2);

/// Why a server did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration cannot be used.
    #[error("the configuration cannot be used")]
    Config(#[from] ConfigError),
    /// The data directory cannot be used.
    #[error("the data directory cannot be used")]
    Boot(#[from] BootError),
    /// TLS cannot be set up.
    #[error("TLS of the {port} port cannot be set up")]
    Tls {
        /// Which port.
        port: &'static str,
        /// What is wrong.
        #[source]
        source: TlsError,
    },
    /// The process may open too few files.
    #[error(
        "this process may open {0} files, but a server needs {OPEN_FILES_MIN}: raise `ulimit -n` or `LimitNOFILE`"
    )]
    TooFewFiles(u64),
    /// A port cannot be listened on.
    #[error(
        "listen for {whom} on {address}: check `{field}`, and whether another process has that port"
    )]
    Listen {
        /// Clients or peers.
        whom: &'static str,
        /// The address.
        address: SocketAddr,
        /// The configuration field.
        field: &'static str,
        /// What the system said.
        #[source]
        source: std::io::Error,
    },
    /// The system provided no thread, runtime or random number.
    #[error("start the server's threads")]
    System(#[source] std::io::Error),
}

impl StartError {
    /// Whether the member was removed from its cluster, and so can never start again.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        use quorate_storage::StorageError::Removed;
        matches!(self, Self::Boot(BootError::Storage(Removed { .. })))
    }

    /// What the operator can do about it, in one line.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Boot(BootError::Storage(error)) => error.hint(),
            Self::Boot(BootError::Undecodable { .. }) => {
                Some("start the release that wrote it, or a newer one; else replace this member")
            }
            _ => None,
        }
    }
}

/// The two ports, bound first so that their addresses are known early.
#[derive(Debug)]
pub struct Listeners {
    /// For clients.
    pub client: TcpListener,
    /// For other servers.
    pub peer: TcpListener,
}

impl Listeners {
    /// Binds the configured addresses; port 0 takes a free one.
    ///
    /// # Errors
    /// [`StartError::Listen`]: choose another address, or stop the process that uses it.
    pub fn bind(config: &ServerConfig) -> Result<Self, StartError> {
        Ok(Self {
            client: bind("clients", "client_listen", config.client_listen)?,
            peer: bind("peers", "peer_listen", config.peer_listen).inspect(peer::limit_segments)?,
        })
    }
}

/// Starts servers.
pub struct Server;

impl Server {
    /// Binds the configured addresses and starts a server with its own threads and runtime.
    ///
    /// # Errors
    /// [`StartError`]: nothing was started. Correct what it names.
    pub fn start(config: &ServerConfig) -> Result<RunningServer, StartError> {
        config.check()?;
        let listeners = Listeners::bind(config)?;
        Self::start_on(config, listeners)
    }

    /// Checks a configuration and its certificates without starting a server.
    ///
    /// # Errors
    /// [`StartError`]: correct what it names.
    pub fn check(config: &ServerConfig) -> Result<(), StartError> {
        config.check()?;
        open_ports(config)?
            .check(clock::wall())
            .map_err(|(port, source)| StartError::Tls { port, source })
    }

    /// Starts a server on ports that are bound already.
    ///
    /// # Errors
    /// [`StartError`]: nothing was started. Correct what it names.
    pub fn start_on(
        config: &ServerConfig,
        listeners: Listeners,
    ) -> Result<RunningServer, StartError> {
        config.check()?;
        if let files @ ..OPEN_FILES_MIN = open_files_max() {
            return Err(StartError::TooFewFiles(files));
        }
        let tls = open_ports(config)?;
        let booted = boot::boot(config)?;
        start::start(config, listeners, tls, booted)
    }
}

fn bind(
    whom: &'static str,
    field: &'static str,
    address: SocketAddr,
) -> Result<TcpListener, StartError> {
    listen(address).map_err(|source| StartError::Listen {
        whom,
        address,
        field,
        source,
    })
}

fn open_ports(config: &ServerConfig) -> Result<Ports, StartError> {
    Ports::open(config).map_err(|(port, source)| StartError::Tls { port, source })
}

/// A running server. Dropping it stops it at once, like a crash, and frees its threads, ports and
/// data directory.
pub struct RunningServer {
    client_address: SocketAddr,
    peer_address: SocketAddr,
    shutdown_timeout: Duration,
    stop: Stop,
    replica: Arc<ReplicaHandle>,
    peers: Arc<Peers>,
    data_dir: SharedDataDir,
    runtime: Option<Runtime>,
    /// Connections to peers end when this is dropped.
    keep_peering: Option<oneshot::Sender<()>>,
    clients: Option<Clients>,
    /// The separate port for probes, if configured. It answers until the server has stopped.
    probes: Option<Clients>,
    metrics_address: Option<SocketAddr>,
    zookeeper: Option<AbortOnDropHandle<()>>,
    zookeeper_address: Option<SocketAddr>,
    refresh: Arc<Notify>,
    history: Arc<History>,
    scrub: Option<scrub::Wake>,
    threads: Vec<JoinHandle<()>>,
}

impl std::fmt::Debug for RunningServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunningServer")
            .field("own", &self.replica.own)
            .field("client_address", &self.client_address)
            .finish_non_exhaustive()
    }
}

impl RunningServer {
    /// The address for clients.
    #[must_use]
    pub fn client_address(&self) -> SocketAddr {
        self.client_address
    }

    /// The address of the separate port for probes, if configured.
    #[must_use]
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        self.metrics_address
    }

    /// The address of the port for ZooKeeper's clients, if configured.
    #[must_use]
    pub fn zookeeper_address(&self) -> Option<SocketAddr> {
        self.zookeeper_address
    }

    /// Reads changed certificates now instead of within seconds.
    pub fn refresh_certificates(&self) {
        self.refresh.notify_one();
    }

    /// The address for other servers.
    #[must_use]
    pub fn peer_address(&self) -> SocketAddr {
        self.peer_address
    }

    /// The member's id.
    #[must_use]
    pub fn id(&self) -> ReplicaId {
        self.replica.own
    }

    /// Role, term and leader, as this server knows them.
    #[must_use]
    pub fn role_view(&self) -> RoleView {
        *self.replica.role.borrow()
    }

    /// The last log index applied on this server.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.replica.version().applied
    }

    /// The state that this server has applied.
    #[must_use]
    pub fn state(&self) -> State {
        self.replica.version().state.clone()
    }

    /// The digest of the applied state, for comparison with other servers at the same index.
    #[must_use]
    pub fn digest(&self) -> (LogIndex, u64) {
        let version = self.replica.version();
        (version.applied, version.state.digest())
    }

    /// Waits until this server has applied an index.
    pub async fn wait_applied(&self, index: LogIndex) {
        drop(
            self.replica
                .publisher
                .reached(index, quorate_types::Revision::ZERO)
                .await,
        );
    }

    /// The metrics in Prometheus' text format.
    #[must_use]
    pub fn metrics_text(&self) -> String {
        self.replica.metrics.render()
    }

    /// Checks the log and snapshots for damage now instead of at the next scheduled time.
    pub fn scrub(&self) {
        if let Some(scrub) = &self.scrub {
            // Fails only while the server stops.
            let _ = scrub.send(());
        }
    }

    /// Waits until the server stops, and returns why. Unless it was asked to stop, the process
    /// should exit with a failure.
    pub async fn wait(&self) -> StopReason {
        let reason = self.stop.wait().await;
        if let StopReason::Replica(FatalError::Removed { .. }) = reason {
            // Its answers and the message to its successor still have to be sent.
            tokio::time::sleep(LAST_WORDS).await;
        }
        reason
    }

    /// Stops gracefully: [leaves](Self::leave), then ends all threads and frees what the server
    /// held.
    pub async fn shutdown(mut self) -> StopReason {
        self.leave().await;
        self.stop.leave(StopReason::Asked);
        let reason = self.stop.reason().expect("just left");
        // Dropping joins threads, which would block the runtime.
        let joined = tasks::spawn_blocking(move || drop(self)).await;
        joined.expect("stopping does not panic");
        reason
    }

    /// Hands over and finishes the calls under way. A leader stays until its successor has
    /// committed an entry: so nobody waits for a timeout, and every disk is available for the
    /// successor's first commit. Then this server refuses new calls and answers those under way.
    /// The process may end right after this without losing anything that was acknowledged.
    pub async fn leave(&mut self) {
        if self.role_view().role == Role::Leader && !self.possible_successors().is_empty() {
            tracing::info!("handing the cluster's leadership over");
            // An attempt fails while its successor lags.
            let asking = async {
                loop {
                    self.replica.calls.inbox.push(Input::HandOver);
                    tokio::time::sleep(HAND_OVER_EVERY).await;
                }
            };
            tokio::select! {
                () = asking => {}
                () = self.succeeded() => {}
                () = self.left_alone() => tracing::info!("the other servers have stopped, too"),
                // The peers cannot be reached, or are too far behind.
                () = tokio::time::sleep(self.shutdown_timeout) => tracing::warn!("no other server took over the leadership in time: stopping without a successor"),
                _ = self.stop.wait() => {}
            }
        }
        self.zookeeper.take();
        if let Some(clients) = self.clients.take() {
            clients.finish(LAST_CALLS).await;
            drop(tokio::time::timeout(LAST_DENIALS, self.replica.record_denials()).await);
            let (traces, history) = (
                Arc::clone(&self.replica.calls.traces),
                Arc::clone(&self.history),
            );
            // A file in an emptied directory would be in the way of a restore.
            let has_disk = !matches!(self.stop.reason(), Some(StopReason::Storage(_)));
            let flushing = tasks::spawn_blocking(move || {
                if has_disk {
                    history.save();
                }
                traces.stop();
            });
            drop(tokio::time::timeout(LAST_WORDS, flushing).await);
        }
    }

    /// The other members that may lead.
    fn possible_successors(&self) -> Vec<ReplicaId> {
        let known = self.replica.membership.borrow();
        let configuration = &known.configuration;
        let voters = configuration.voters().into_iter();
        voters
            .filter(|id| *id != self.replica.own && configuration.may_lead(*id))
            .collect()
    }

    /// Waits until the processes of all possible successors have ended.
    async fn left_alone(&self) {
        for id in self.possible_successors() {
            if let Some(path) = self.peers.path(id) {
                path.gone().await;
            }
        }
    }

    /// Waits until another server leads and an entry of its term is applied here.
    async fn succeeded(&self) {
        let mut role = self.replica.role.clone();
        let successor = role.wait_for(|now| now.role != Role::Leader && now.leader.is_some());
        let Ok(term) = successor.await.map(|now| now.term) else {
            return; // the step thread has ended; `stop` has the reason
        };
        let mut changes = self.replica.publisher.changes();
        while self.replica.version().state.applied().1 < term {
            if changes.changed().await.is_err() {
                return;
            }
        }
    }
}

impl Drop for RunningServer {
    fn drop(&mut self) {
        self.replica.calls.inbox.close();
        self.stop.leave(StopReason::Asked);
        if let Some(runtime) = self.runtime.take() {
            // A runtime must not be dropped inside a task of another one, so use a thread.
            let stopping =
                std::thread::spawn(move || runtime.shutdown_timeout(Duration::from_secs(2)));
            let _ = stopping.join(); // if it panicked, nothing more could be done
        }
        self.keep_peering.take();
        self.scrub.take();
        for thread in self.threads.drain(..) {
            let _ = thread.join(); // a panic was already reported
        }
        self.data_dir.close();
    }
}
