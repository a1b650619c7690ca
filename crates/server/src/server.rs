//! Starts a server, wires its parts together, and stops it.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_consensus::{Body, Entry, FatalError, Role};
use quorate_coord::{Envelope, State};
use quorate_keys::MemberKey;
use quorate_replica::{Boot, Input, Replica};
use quorate_types::{LogIndex, ReplicaId, Term};
use tokio::runtime::Runtime;
use tokio::sync::{Notify, oneshot, watch};

use crate::admission::cgroup::cgroup_limit;
use crate::admission::memory::Memory;
use crate::admission::{Admission, PROCESSORS};
use crate::api::{ApiState, Calls, TlsPorts, ttl_ms_min_safe};
use crate::config::{ConfigError, ServerConfig};
use crate::contact::{self, Contact};
use crate::data::boot::{self, BootError, Booted, SharedDataDir};
use crate::etcd::{self, Etcd};
use crate::history::{self, History};
use crate::http::limits::listen;
use crate::http::{self, ClientListener, Clients, Routes};
use crate::membership::{self, Known, Roster};
use crate::metrics::Metrics;
use crate::open_files::{OPEN_FILES_MIN, PortLimits, open_files_max};
use crate::peer::{self, Introduction, Levels, PeerListener, Peers};
use crate::publish::kv_hub::KvHub;
use crate::publish::node_hub::NodeHub;
use crate::publish::{Clocks, Publisher};
use crate::record::exchange::Exchange;
use crate::record::keeper::Keeper;
use crate::record::{RecordView, notes};
use crate::stop::{Stop, StopReason};
use crate::threads::inbox::Inbox;
use crate::threads::scrub::Scrubber;
use crate::threads::snapshot::SnapshotWorker;
use crate::threads::step::{Reach, RoleView, StepThread};
use crate::threads::watchdog::{self, Watched};
use crate::threads::{apply, planner, record as recording, scrub, snapshot, writer};
use crate::tls::{Ports, TlsError};
use crate::traces::Traces;
use crate::{clock, probes, upkeep};

/// How long a call may wait for a leader, or for its answer.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const CALLS_MAX: usize = 65_536;
/// A step that runs this late counts as a stall (protocol, section 2).
const STALL_MIN: Duration = Duration::from_millis(20);
/// How often the servers compare their states; less often if comparing takes more than a twentieth
/// of the time.
const COMPARE_EVERY: Duration = Duration::from_secs(60);
/// The step thread itself applies entries that change at most this many groups, sessions and keys:
/// some milliseconds of work.
const APPLY_EFFORT_MAX: usize = 500;
/// Blocking threads for backups and upkeep, beside those for admitted requests.
const SPARE_BLOCKING_THREADS: usize = 24;
const APPEND_BYTES_MAX: usize = 1024 * 1024;
/// How long a removed member keeps running to send its last messages.
const LAST_WORDS: Duration = Duration::from_millis(500);
/// How often a stopping leader tries to hand over.
const HAND_OVER_EVERY: Duration = Duration::from_secs(1);
/// How long a stopping server waits for the calls under way.
const LAST_CALLS: Duration = Duration::from_millis(250);
/// How long a stopping server tries to add the calls that it has denied to the audit log.
const LAST_DENIALS: Duration = Duration::from_secs(2);
const APPENDS_IN_FLIGHT_MAX: usize = 64;
const UNCOMMITTED_BYTES_MAX: usize = 64 * 1024 * 1024;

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
        let bind = |whom, field, address: SocketAddr| {
            listen(address).map_err(|source| StartError::Listen {
                whom,
                address,
                field,
                source,
            })
        };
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
            .check_expiry(clock::wall())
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
        start(config, listeners, tls, booted)
    }
}

fn open_ports(config: &ServerConfig) -> Result<Ports, StartError> {
    Ports::open(config).map_err(|(port, source)| StartError::Tls { port, source })
}

/// Cluster time and wall time of the last applied command that has a wall time.
fn clocks(boot: &quorate_consensus::Boot<Envelope>, state: &State) -> Option<Clocks> {
    let applied = |entry: &&Entry<Envelope>| entry.index <= state.applied().0;
    let applied = boot
        .entries
        .iter()
        .rev()
        .skip_while(|entry| !applied(entry));
    applied
        .filter_map(|entry| match &entry.body {
            Body::Command(envelope) => Some((envelope.cluster_time, envelope.wall)),
            Body::OwnTerm | Body::Configuration(_) => None,
        })
        .find(|(_, wall)| wall.0 > 0)
}

fn replica_config(
    config: &ServerConfig,
    key: MemberKey,
    (seed, incarnation): (u64, u64),
) -> quorate_replica::Config {
    quorate_replica::Config {
        consensus: quorate_consensus::Config {
            id: config.own_id(),
            timing: config.timing.initial(),
            timing_bounds: config.timing.bounds(),
            append_bytes_max: APPEND_BYTES_MAX,
            appends_in_flight_max: APPENDS_IN_FLIGHT_MAX,
            uncommitted_bytes_max: UNCOMMITTED_BYTES_MAX,
            seed,
        },
        key,
        drift: config.drift,
        incarnation,
        snapshot_entries: config.snapshot.entries,
        snapshot_retain: config.snapshot.retain,
        calls_max: CALLS_MAX,
        call_timeout: CALL_TIMEOUT,
        stall_min: STALL_MIN,
        replace_silent_after: config.replace_silent_after,
        disk_stall: config.disk_stall,
        compare_every: COMPARE_EVERY,
        apply_effort_max: APPLY_EFFORT_MAX,
        feature_level_max: config.feature_level_max,
    }
}

/// Number of threads that serve clients: one less than processors, because the step thread needs one.
fn net_threads() -> usize {
    (*PROCESSORS - 1).clamp(1, 8)
}

fn start(
    config: &ServerConfig,
    listeners: Listeners,
    tls: Ports,
    booted: Booted,
) -> Result<RunningServer, StartError> {
    let Booted {
        data_dir,
        disk_id,
        origin,
        key,
        epoch,
        log,
        snapshots,
        disks,
        consensus,
        state,
    } = booted;
    let own = config.own_id();
    let client_address = listeners.client.local_addr().map_err(StartError::System)?;
    let peer_address = listeners.peer.local_addr().map_err(StartError::System)?;
    let seed = clock::random_u64().map_err(StartError::System)?;
    let incarnation = clock::random_u64().map_err(StartError::System)?;

    let metrics = Arc::new(Metrics::new(crate::VERSION));
    let quota_bytes = config.key_space.quota_bytes;
    (metrics.kv_quota_bytes).set(quota_bytes.map_or(f64::INFINITY, |it| it as f64));
    let stop = Stop::new();
    let traces = Arc::new(Traces::from_environment(&config.name));
    let history = Arc::new(History::load(config));
    let inbox = Arc::new(Inbox::new());
    let memory = Arc::new(Memory::with_limit(cgroup_limit()));
    let peers = Arc::new(Peers::new(Arc::clone(&memory)));
    let publisher = Arc::new(Publisher::new(state.clone(), clocks(&consensus, &state)));
    let levels = Arc::new(Levels::new(state.feature_level(), config.feature_level_max));
    let (role_sender, role) = watch::channel(RoleView {
        role: Role::Follower,
        term: consensus.hard_state.term,
        leader: None,
    });

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(net_threads())
        // Each keeps over a megabyte, so the default of 512 could pass the memory limit.
        .max_blocking_threads(SPARE_BLOCKING_THREADS + 2 * *PROCESSORS)
        .thread_name("quorate-net")
        .enable_all()
        .build()
        .map_err(StartError::System)?;

    let watched = Arc::new(Watched::default());
    // Not joined: it ends when `watched` is dropped.
    watchdog::spawn(
        &watched,
        Arc::clone(&inbox),
        Arc::clone(&metrics),
        config.disk_stall,
    )
    .map_err(StartError::System)?;
    let (writer, writer_thread) = writer::spawn(
        log,
        Arc::clone(&inbox),
        Arc::clone(&metrics),
        Arc::clone(&watched),
        stop.clone(),
    )
    .map_err(StartError::System)?;
    let record_folder = quorate_storage::RecordFolder::of(&config.data_dir);
    let (record, readable, record_thread) =
        recording::spawn(record_folder.clone(), &state, stop.clone())
            .map_err(StartError::System)?;
    let recorder = record.recorder();
    let worker = SnapshotWorker {
        own,
        store: snapshots,
        recorder: recorder.clone(),
        inbox: Arc::clone(&inbox),
        peers: Arc::clone(&peers),
        metrics: Arc::clone(&metrics),
        stop: stop.clone(),
    };
    let (snapshot_jobs, snapshot_thread) = snapshot::spawn(worker).map_err(StartError::System)?;
    let (apply, apply_thread) =
        apply::spawn(Arc::clone(&inbox), Arc::clone(&metrics), stop.clone())
            .map_err(StartError::System)?;
    let planner =
        planner::spawn(Arc::clone(&inbox), Arc::clone(&metrics)).map_err(StartError::System)?;
    let scrubber = Scrubber {
        log: disks.0,
        snapshots: disks.1,
        inbox: Arc::clone(&inbox),
        jobs: snapshot_jobs.clone(),
        metrics: Arc::clone(&metrics),
        stop: stop.clone(),
    };
    let (scrub, scrub_thread) = scrub::spawn(scrubber).map_err(StartError::System)?;
    let is_empty = consensus.hard_state.term == Term::ZERO;
    let replica = Replica::new(
        replica_config(config, key.clone(), (seed, incarnation)),
        Boot { consensus, state },
        clock::now(),
    );
    let joined = config
        .joined
        .as_ref()
        .map_or(&[][..], |joined| &joined.members);
    let known = Known::new(Arc::clone(replica.configuration()), joined);
    let others = known.addresses().into_keys().filter(|it| *it != own);
    let probation = peer::Probation::new(
        others.filter(|_| is_empty).collect(),
        config.joined.is_none(),
    );
    let (membership_sender, membership) = watch::channel(Arc::new(known));
    let reach = Reach {
        traces: Arc::clone(&traces),
        writer,
        snapshots: snapshot_jobs,
        apply,
        planner,
        record,
        peers: Arc::clone(&peers),
        publisher: Arc::clone(&publisher),
        levels: Arc::clone(&levels),
        role: role_sender,
        membership: membership_sender.clone(),
        data_dir: data_dir.clone(),
        metrics: Arc::clone(&metrics),
        watched: Arc::clone(&watched),
        stop: stop.clone(),
    };
    let transport = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(StartError::System)?;
    let peering = transport.handle().clone();
    let (keep_peering, end_peering) = oneshot::channel();
    let step_thread = StepThread::new(replica, Arc::clone(&inbox), reach)
        .spawn(transport, end_peering)
        .map_err(StartError::System)?;

    let introduction = Arc::new(Introduction {
        cluster: config.cluster_id(),
        epoch,
        own,
        disk_id,
        process: peer::Process {
            incarnation,
            origin,
        },
        probation,
        levels: Arc::clone(&levels),
        members: membership.clone(),
        data_dir: data_dir.clone(),
        disks: std::sync::Mutex::default(),
        certificates: std::sync::Mutex::default(),
        origin: std::sync::OnceLock::new(),
    });
    let (record_exchange, fetcher) = Exchange::new(
        own,
        membership.clone(),
        RecordView::new(record_folder, readable),
        Arc::clone(&publisher),
        Arc::clone(&peers),
    );
    let keeper = Keeper::new(record_exchange.clone(), fetcher, recorder);
    let admission = Arc::new(Admission::new(Arc::clone(&metrics), memory));
    let kv_hub = KvHub::new(
        Arc::clone(&admission),
        Arc::clone(&publisher),
        Arc::clone(&metrics),
        config.key_space.watch_progress_notify_interval,
    );
    let (node_hub, dispatching) = NodeHub::new(Arc::clone(&publisher));
    runtime.spawn(dispatching);
    let api = Arc::new(ApiState {
        cluster: config.cluster_id(),
        own,
        name: config.name.clone(),
        epoch,
        membership: membership.clone(),
        tls: TlsPorts {
            client: config.client_tls.is_some(),
            peer: config.peer_tls.is_some(),
        },
        certificates: tls.clone(),
        introduction: Arc::clone(&introduction),
        key,
        drift: config.drift,
        record: record_exchange.view.clone(),
        ttl_ms_min_safe: ttl_ms_min_safe(config),
        timing: config.timing,
        calls: Calls {
            inbox: Arc::clone(&inbox),
            admission,
            traces: Arc::clone(&traces),
            publisher: Arc::clone(&publisher),
            metrics: Arc::clone(&metrics),
        },
        contact: Contact::default(),
        history: Arc::clone(&history),
        lags: Default::default(),
        overdue: Default::default(),
        denials: notes::Denials::default(),
        publisher: Arc::clone(&publisher),
        node_hub,
        kv_hub: Arc::clone(&kv_hub),
        role: role.clone(),
        metrics: Arc::clone(&metrics),
        peers: Arc::clone(&peers),
        levels,
        watched: Arc::clone(&watched),
        started: Instant::now(),
    });
    // From here on, dropping `running` stops everything, even on an early return.
    let mut running = RunningServer {
        client_address,
        peer_address,
        own,
        shutdown_timeout: config.shutdown_timeout,
        stop: stop.clone(),
        inbox: Arc::clone(&inbox),
        role,
        known: membership.clone(),
        publisher,
        peers: Arc::clone(&peers),
        metrics: Arc::clone(&metrics),
        data_dir,
        runtime: Some(runtime),
        keep_peering: Some(keep_peering),
        clients: None,
        probes: None,
        metrics_address: None,
        refresh: Arc::new(Notify::new()),
        scrub: Some(scrub),
        traces,
        history,
        api: Arc::downgrade(&api),
        // The others send jobs to the snapshot thread, and it to the record's, so these end last.
        threads: vec![
            step_thread,
            apply_thread,
            writer_thread,
            scrub_thread,
            snapshot_thread,
            record_thread,
        ],
    };
    let into_tokio = |listener: TcpListener| {
        listener.set_nonblocking(true)?;
        tokio::net::TcpListener::from_std(listener)
    };
    let runtime = running.runtime.as_ref().expect("just put there");
    let _inside = runtime.enter();
    let port_limits = PortLimits::of(open_files_max());
    runtime.spawn(peer::accept_forever(PeerListener {
        handshakes_max: port_limits.handshakes,
        listener: into_tokio(listeners.peer).map_err(StartError::System)?,
        introduction: Arc::clone(&introduction),
        members: membership_sender,
        tls: tls.peer.clone(),
        inbox: Arc::clone(&inbox),
        peers: Arc::clone(&peers),
        metrics: Arc::clone(&metrics),
        record: record_exchange,
        peering: peering.clone(),
    }));
    runtime.spawn(keeper.run_forever(Arc::clone(&api)));
    runtime.spawn(notes::propose_forever(Arc::clone(&api)));
    peering.spawn(membership::follow_forever(Roster {
        own,
        known: membership,
        peers: Arc::clone(&peers),
        introduction: Arc::clone(&introduction),
        tls: tls.peer.clone(),
        inbox: Arc::clone(&inbox),
        metrics: Arc::clone(&metrics),
    }));
    let client = into_tokio(listeners.client).map_err(StartError::System)?;
    runtime.spawn(kv_hub.dispatch_forever());
    runtime.spawn(contact::follow_forever(Arc::clone(&api)));
    runtime.spawn(crate::admission::report::follow_forever(Arc::clone(&api)));
    runtime.spawn(crate::slow_leader::follow_forever(Arc::clone(&api)));
    history::spawn_observers(&api);
    let etcd = Etcd::new(Arc::clone(&api), &config.key_space);
    runtime.spawn(etcd::trim_group_history_forever(etcd.clone()));
    runtime.spawn(etcd::compact_forever(
        etcd.clone(),
        config.key_space.auto_compaction,
    ));
    if let Some(address) = config.metrics_listen {
        let bound = TcpListener::bind(address).map_err(|source| StartError::Listen {
            whom: "probes",
            address,
            field: "metrics_listen",
            source,
        })?;
        running.metrics_address = bound.local_addr().ok();
        running.probes = Some(Clients::serve(ClientListener {
            listener: into_tokio(bound).map_err(StartError::System)?,
            tls: None,
            routes: Routes {
                router: probes::routes(Arc::clone(&api), stop.clone()),
                gate: None,
                traces: Arc::clone(&api.calls.traces),
                admission: Arc::clone(&api.calls.admission),
            },
            connections_max: port_limits.probes,
            full_at: Arc::default(),
            metrics: Arc::clone(&metrics),
        }));
    }
    running.clients = Some(Clients::serve(ClientListener {
        listener: client,
        tls: tls.client.clone(),
        routes: http::routes(api, &etcd, stop),
        connections_max: port_limits.clients,
        full_at: Arc::clone(&metrics.http_full_at),
        metrics: Arc::clone(&metrics),
    }));
    let publisher = Arc::clone(&running.publisher);
    runtime.spawn(crate::operation_watch::log_forever(Arc::clone(&publisher)));
    runtime.spawn(async move { publisher.forget_forever().await });
    runtime.spawn(upkeep::keep_up_forever(
        tls,
        metrics,
        Arc::clone(&running.refresh),
    ));
    tracing::info!(name = config.name, member = own.0, clients = %client_address, peers = %peer_address, "started");
    Ok(running)
}

/// A running server. Dropping it stops it at once, like a crash, and frees its threads, ports and
/// data directory.
pub struct RunningServer {
    client_address: SocketAddr,
    peer_address: SocketAddr,
    own: ReplicaId,
    shutdown_timeout: Duration,
    stop: Stop,
    inbox: Arc<Inbox>,
    role: watch::Receiver<RoleView>,
    known: watch::Receiver<Arc<Known>>,
    publisher: Arc<Publisher>,
    peers: Arc<Peers>,
    metrics: Arc<Metrics>,
    data_dir: SharedDataDir,
    runtime: Option<Runtime>,
    /// Connections to peers end when this is dropped.
    keep_peering: Option<oneshot::Sender<()>>,
    clients: Option<Clients>,
    /// The separate port for probes, if configured. It answers until the server has stopped.
    probes: Option<Clients>,
    metrics_address: Option<SocketAddr>,
    refresh: Arc<Notify>,
    traces: Arc<Traces>,
    history: Arc<History>,
    api: std::sync::Weak<ApiState>,
    scrub: Option<scrub::Wake>,
    threads: Vec<JoinHandle<()>>,
}

impl std::fmt::Debug for RunningServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunningServer")
            .field("own", &self.own)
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
        self.own
    }

    /// Role, term and leader, as this server knows them.
    #[must_use]
    pub fn role_view(&self) -> RoleView {
        *self.role.borrow()
    }

    /// A receiver that is notified of every change of role, term or leader.
    #[must_use]
    pub fn role_changes(&self) -> watch::Receiver<RoleView> {
        self.role.clone()
    }

    /// The last log index applied on this server.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.publisher.version().applied
    }

    /// The state that this server has applied.
    #[must_use]
    pub fn state(&self) -> State {
        self.publisher.version().state.clone()
    }

    /// The digest of the applied state, for comparison with other servers at the same index.
    #[must_use]
    pub fn digest(&self) -> (LogIndex, u64) {
        let version = self.publisher.version();
        (version.applied, version.state.digest())
    }

    /// Waits until this server has applied an index.
    pub async fn wait_applied(&self, index: LogIndex) {
        drop(
            self.publisher
                .reached(index, quorate_types::Revision::ZERO)
                .await,
        );
    }

    /// The metrics in Prometheus' text format.
    #[must_use]
    pub fn metrics_text(&self) -> String {
        self.metrics.render()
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
        let joined = tokio::task::spawn_blocking(move || drop(self)).await;
        joined.expect("stopping does not panic");
        reason
    }

    /// Hands over and finishes the calls under way. A leader stays until its successor has
    /// committed an entry: so nobody waits for a timeout, and every disk is available for the
    /// successor's first commit. Then this server refuses new calls and answers those under way.
    /// The process may end right after this without losing anything that was acknowledged.
    pub async fn leave(&mut self) {
        if self.role_view().role == Role::Leader && self.has_possible_successor() {
            tracing::info!("handing the backbone's leadership over");
            // An attempt fails while its successor lags.
            let asking = async {
                loop {
                    self.inbox.push(Input::HandOver);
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
        if let Some(clients) = self.clients.take() {
            clients.finish(LAST_CALLS).await;
            if let Some(api) = self.api.upgrade() {
                drop(tokio::time::timeout(LAST_DENIALS, api.record_denials()).await);
            }
            let (traces, history) = (Arc::clone(&self.traces), Arc::clone(&self.history));
            let flushing = tokio::task::spawn_blocking(move || {
                history.save();
                traces.stop();
            });
            drop(tokio::time::timeout(LAST_WORDS, flushing).await);
        }
    }

    fn has_possible_successor(&self) -> bool {
        !self.possible_successors().is_empty()
    }

    /// The other members that may lead.
    fn possible_successors(&self) -> Vec<ReplicaId> {
        let known = self.known.borrow();
        let configuration = &known.configuration;
        let voters = configuration.voters().into_iter();
        voters
            .filter(|id| *id != self.own && configuration.may_lead(*id))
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
        let mut role = self.role.clone();
        let successor = role.wait_for(|now| now.role != Role::Leader && now.leader.is_some());
        let Ok(term) = successor.await.map(|now| now.term) else {
            return; // the step thread has ended; `stop` has the reason
        };
        let mut changes = self.publisher.changes();
        while self.publisher.version().state.applied().1 < term {
            if changes.changed().await.is_err() {
                return;
            }
        }
    }
}

impl Drop for RunningServer {
    fn drop(&mut self) {
        self.inbox.close();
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
