//! Wires a server's parts together: first its threads, then its tasks and APIs, then its ports.

use std::io;
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_consensus::{Body, Entry, Role};
use quorate_coord::{Envelope, State};
use quorate_keys::MemberKey;
use quorate_replica::{Boot, Replica};
use quorate_storage::{FileLog, OsDisk, RecordFolder, SnapshotStore};
use quorate_types::Term;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{Notify, oneshot, watch};
use tokio_util::task::AbortOnDropHandle;

use super::{Listeners, RunningServer, StartError, bind};
use crate::admission::cgroup::cgroup_limit;
use crate::admission::memory::Memory;
use crate::admission::{Admission, PROCESSORS};
use crate::api::overdue::OverdueDirectives;
use crate::api::{NativeApi, StatusSources};
use crate::audit::exchange::Exchange;
use crate::audit::keeper::Keeper;
use crate::audit::{AuditView, notes};
use crate::config::{CALL_TIMEOUT, ServerConfig};
use crate::data::boot::Booted;
use crate::data::presence::stop_when_deleted;
use crate::etcd::Etcd;
use crate::history::{self, History};
use crate::inbox::Inbox;
use crate::member_changes::MemberChanges;
use crate::membership::Known;
use crate::metrics::Metrics;
use crate::open_files::{PortLimits, open_files_max};
use crate::peer::roster::{self, Roster};
use crate::peer::tls_rollout::{self, TlsRollout};
use crate::peer::{self, Introduction, Levels, PeerListener, Peers, Probation};
use crate::port::{ClientListener, Clients, Routes};
use crate::probes::{self, Probes};
use crate::problems::Problems;
use crate::publish::node_hub::NodeHub;
use crate::publish::{Clocks, Publisher};
use crate::replica::contact::{self, ContactEvent};
use crate::replica::{Calls, ReplicaHandle};
use crate::stop::Stop;
use crate::threads::scrub::Scrubber;
use crate::threads::snapshot::SnapshotWorker;
use crate::threads::step::{Handles, RoleView, StepThread};
use crate::threads::watchdog::{self, Watched};
use crate::threads::{apply, audit, planner, scrub, snapshot, writer};
use crate::tls::Ports;
use crate::traces::Traces;
use crate::warnings::ServerWarnings;
use crate::zookeeper::{self, ZooKeeperPort};
use crate::{clock, operation_watch, overload, slow_leader, tasks, upkeep};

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
/// The log that waits for a follower to catch up may take this part of the memory limit.
const CATCH_UP_PARTS: u64 = 4;
const APPEND_BYTES_MAX: usize = 1024 * 1024;
const APPENDS_IN_FLIGHT_MAX: usize = 64;
const UNCOMMITTED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// What the threads and the tasks share.
struct Shared {
    metrics: Arc<Metrics>,
    stop: Stop,
    traces: Arc<Traces>,
    inbox: Arc<Inbox>,
    memory: Arc<Memory>,
    peers: Arc<Peers>,
    publisher: Arc<Publisher>,
    levels: Arc<Levels>,
    watched: Arc<Watched>,
}

/// The threads that work for the step thread.
struct Workers {
    writer: writer::WriteSender,
    snapshots: snapshot::JobSender,
    apply: apply::WorkSender,
    planner: planner::PlanSender,
    audit: audit::Feed,
    audit_view: AuditView,
    scrub: scrub::Wake,
    /// In the order in which they end.
    threads: Vec<JoinHandle<()>>,
}

pub(super) fn start(
    config: &ServerConfig,
    listeners: Listeners,
    tls: Ports,
    booted: Booted,
) -> Result<RunningServer, StartError> {
    let (mut running, parts, peering) =
        assemble(config, &listeners, tls, booted).map_err(StartError::System)?;
    // From here on, dropping `running` stops everything, even on an early return.
    let runtime = running.runtime.as_ref().expect("it has just started");
    let _inside = runtime.enter();
    let (replica, mut limits) = (&parts.replica, PortLimits::of(open_files_max()));
    parts.serve_peers(peering, into_tokio(listeners.peer)?, limits.handshakes);
    let listener = into_tokio(listeners.client)?;
    let (api, etcd) = parts.start_apis(config, &running);
    parts.spawn_tasks(&running, &api);
    let probes = probes::routes(Probes {
        replica: Arc::clone(replica),
        introduction: Arc::clone(&parts.introduction),
        zookeeper: api.zookeeper.clone(),
        problems: Arc::clone(&api.problems),
        stop: running.stop.clone(),
    });
    if let Some(address) = config.metrics_listen {
        let bound = TcpListener::bind(address).map_err(|source| StartError::Listen {
            whom: "probes",
            address,
            field: "metrics_listen",
            source,
        })?;
        running.metrics_address = bound.local_addr().ok();
        running.probes = Some(Clients::serve(ClientListener {
            listener: into_tokio(bound)?,
            tls: None,
            routes: Routes {
                router: probes.clone(),
                replica: Arc::clone(replica),
                gate: None,
                needs_login: false,
            },
            connections_max: limits.probes,
            full_at: Arc::default(),
        }));
    }
    if let Some(port) = api.zookeeper.clone() {
        let address = port.config.listen;
        let bound = bind("ZooKeeper's clients", "zookeeper.listen", address)?;
        running.zookeeper_address = bound.local_addr().ok();
        // The two ports share the file descriptors.
        limits.clients /= 2;
        let listener = into_tokio(bound)?;
        let serving = zookeeper::serve_forever(Arc::clone(replica), port, listener, limits.clients);
        running.zookeeper = Some(AbortOnDropHandle::new(tasks::spawn(serving)));
    }
    running.clients = Some(Clients::serve(ClientListener {
        listener,
        tls: parts.certificates.client.clone(),
        connections_max: limits.clients,
        full_at: Arc::clone(&replica.metrics.http_full_at),
        routes: Routes::of_clients(probes, &api, &etcd, config.needs_login()),
    }));
    let (clients, peers) = (running.client_address, running.peer_address);
    tracing::info!(name = config.name, member = replica.own.0, %clients, %peers, "started");
    Ok(running)
}

/// What the tasks and the APIs are made of. Each gets only the parts that it uses.
struct Parts {
    replica: Arc<ReplicaHandle>,
    peers: Arc<Peers>,
    introduction: Arc<Introduction>,
    certificates: Ports,
    key: MemberKey,
    audit: AuditView,
    watched: Arc<Watched>,
}

/// What only the peer port needs.
struct Peering {
    members: watch::Sender<Arc<Known>>,
    exchange: Exchange,
    keeper: Keeper,
    /// The step thread's runtime, which runs the connections.
    transport: Handle,
}

/// Starts the threads, and returns a server that serves no port yet.
fn assemble(
    config: &ServerConfig,
    listeners: &Listeners,
    tls: Ports,
    booted: Booted,
) -> io::Result<(RunningServer, Parts, Peering)> {
    let Booted {
        data_dir,
        key,
        consensus,
        state,
        ..
    } = booted;
    let (client_address, peer_address) =
        (listeners.client.local_addr()?, listeners.peer.local_addr()?);
    let (own, seed, incarnation) = (config.own_id(), clock::random_u64()?, clock::random_u64()?);
    let (shared, runtime) = (Shared::new(config, &consensus, &state), net_runtime()?);
    let workers =
        shared.spawn_workers(config, &state, booted.log, booted.snapshots, booted.disks)?;
    let recorder = workers.audit.recorder();

    let term = consensus.hard_state.term;
    let (role_sender, role) = watch::channel(RoleView {
        role: Role::Follower,
        term,
        leader: None,
    });
    let replica = Replica::new(
        replica_config(config, key.clone(), (seed, incarnation)),
        Boot { consensus, state },
        clock::now(),
    );
    let (known, probation) = first_members(config, &replica, term);
    let (members, membership) = watch::channel(Arc::new(known));
    let handles = Handles {
        traces: Arc::clone(&shared.traces),
        writer: workers.writer,
        snapshots: workers.snapshots,
        apply: workers.apply,
        planner: workers.planner,
        audit: workers.audit,
        peers: Arc::clone(&shared.peers),
        publisher: Arc::clone(&shared.publisher),
        levels: Arc::clone(&shared.levels),
        role: role_sender,
        membership: members.clone(),
        data_dir: data_dir.clone(),
        metrics: Arc::clone(&shared.metrics),
        watched: Arc::clone(&shared.watched),
        stop: shared.stop.clone(),
    };
    let step_runtime = Builder::new_current_thread().enable_all().build()?;
    let transport = step_runtime.handle().clone();
    let (keep_peering, end_peering) = oneshot::channel();
    let step = StepThread::new(replica, Arc::clone(&shared.inbox), handles);
    let mut threads = vec![step.spawn(step_runtime, end_peering)?];
    threads.extend(workers.threads);

    let origin = booted.origin;
    let introduction = Introduction {
        cluster: config.cluster_id(),
        epoch: booted.epoch,
        own,
        disk_id: booted.disk_id,
        process: peer::Process {
            incarnation,
            origin,
        },
        probation,
        lost_disks: peer::LostDisks::default(),
        levels: Arc::clone(&shared.levels),
        members: membership.clone(),
        data_dir: data_dir.clone(),
        disks: Mutex::default(),
        certificates: Mutex::default(),
        tls_rollout: TlsRollout::new(config, booted.has_plaintext_peers),
        origin: std::sync::OnceLock::new(),
    };
    let (exchange, fetcher) = Exchange::new(
        own,
        membership.clone(),
        workers.audit_view,
        Arc::clone(&shared.publisher),
        Arc::clone(&shared.peers),
    );
    let keeper = Keeper::new(exchange.clone(), fetcher, recorder);
    let replica = Arc::new(shared.replica_handle(config, membership, role));
    let running = RunningServer {
        client_address,
        peer_address,
        shutdown_timeout: config.shutdown_timeout,
        stop: shared.stop,
        replica: Arc::clone(&replica),
        peers: Arc::clone(&shared.peers),
        data_dir,
        runtime: Some(runtime),
        keep_peering: Some(keep_peering),
        clients: None,
        probes: None,
        metrics_address: None,
        zookeeper: None,
        zookeeper_address: None,
        refresh: Arc::new(Notify::new()),
        scrub: Some(workers.scrub),
        history: Arc::new(History::load(config, Arc::clone(&replica))),
        threads,
    };
    let parts = Parts {
        replica,
        peers: shared.peers,
        introduction: Arc::new(introduction),
        certificates: tls,
        key,
        audit: exchange.view.clone(),
        watched: shared.watched,
    };
    let peering = Peering {
        members,
        exchange,
        keeper,
        transport,
    };
    Ok((running, parts, peering))
}

impl Shared {
    fn new(config: &ServerConfig, boot: &quorate_consensus::Boot<Envelope>, state: &State) -> Self {
        let metrics = Arc::new(Metrics::new(crate::VERSION));
        let quota_bytes = config.key_space.quota_bytes;
        (metrics.kv_quota_bytes).set(quota_bytes.map_or(f64::INFINITY, |bytes| bytes as f64));
        let memory = Arc::new(Memory::with_limit(cgroup_limit()));
        Self {
            metrics,
            stop: Stop::new(),
            traces: Arc::new(Traces::from_environment(&config.name)),
            inbox: Arc::new(Inbox::new()),
            peers: Arc::new(Peers::new(Arc::clone(&memory))),
            memory,
            publisher: Arc::new(Publisher::new(state.clone(), clocks(boot, state))),
            levels: Arc::new(Levels::new(state.feature_level(), config.feature_level_max)),
            watched: Arc::default(),
        }
    }

    fn spawn_workers(
        &self,
        config: &ServerConfig,
        state: &State,
        log: FileLog<OsDisk>,
        store: SnapshotStore<OsDisk>,
        (log_disk, snapshot_disk): (OsDisk, OsDisk),
    ) -> io::Result<Workers> {
        let (inbox, metrics) = (|| Arc::clone(&self.inbox), || Arc::clone(&self.metrics));
        let (stop, watched) = (|| self.stop.clone(), Arc::clone(&self.watched));
        // Not joined: it ends when `watched` is dropped.
        watchdog::spawn(&watched, inbox(), metrics(), config.disk_stall)?;
        let log_reader = log.reader();
        let (writer, writer_thread) = writer::spawn(log, inbox(), metrics(), watched, stop())?;
        let folder = RecordFolder::of(&config.data_dir);
        let (audit, readable, audit_thread) = audit::spawn(folder.clone(), state, stop())?;
        let last_stored = snapshot::LastStored::default();
        let (snapshots, snapshot_thread) = snapshot::spawn(SnapshotWorker {
            own: config.own_id(),
            store,
            last_stored: Arc::clone(&last_stored),
            log: log_reader.clone(),
            recorder: audit.recorder(),
            inbox: inbox(),
            peers: Arc::clone(&self.peers),
            metrics: metrics(),
            stop: stop(),
        })?;
        let (apply, apply_thread) = apply::spawn(inbox(), metrics(), stop())?;
        let planner = planner::spawn(inbox(), metrics())?;
        let (scrub, scrub_thread) = scrub::spawn(Scrubber {
            log: log_disk,
            log_reader,
            snapshots: snapshot_disk,
            last_stored,
            inbox: inbox(),
            jobs: snapshots.clone(),
            metrics: metrics(),
            stop: stop(),
        })?;
        Ok(Workers {
            writer,
            snapshots,
            apply,
            planner,
            audit,
            audit_view: AuditView::new(folder, readable),
            scrub,
            // The last two get jobs from the threads before them.
            threads: vec![
                apply_thread,
                writer_thread,
                scrub_thread,
                snapshot_thread,
                audit_thread,
            ],
        })
    }

    fn replica_handle(
        &self,
        config: &ServerConfig,
        membership: watch::Receiver<Arc<Known>>,
        role: watch::Receiver<RoleView>,
    ) -> ReplicaHandle {
        let (metrics, publisher) = (|| Arc::clone(&self.metrics), || Arc::clone(&self.publisher));
        ReplicaHandle {
            cluster: config.cluster_id(),
            own: config.own_id(),
            name: config.name.clone(),
            started: Instant::now(),
            calls: Calls {
                inbox: Arc::clone(&self.inbox),
                admission: Arc::new(Admission::new(metrics(), Arc::clone(&self.memory))),
                traces: Arc::clone(&self.traces),
                publisher: publisher(),
                metrics: metrics(),
            },
            denials: Default::default(),
            publisher: publisher(),
            membership,
            role,
            contact: Default::default(),
            metrics: metrics(),
        }
    }
}

// Call these inside the runtime.
impl Parts {
    /// Accepts the other servers, and dials them.
    fn serve_peers(
        &self,
        peering: Peering,
        listener: tokio::net::TcpListener,
        handshakes_max: usize,
    ) {
        let (replica, exchange) = (&self.replica, peering.exchange);
        let port = Arc::new(PeerListener {
            introduction: Arc::clone(&self.introduction),
            members: peering.members,
            tls: self.certificates.peer.clone(),
            inbox: Arc::clone(&replica.calls.inbox),
            peers: Arc::clone(&self.peers),
            metrics: Arc::clone(&replica.metrics),
            intercept: Box::new(move |peer, message| exchange.take(peer, message)),
            peering: peering.transport.clone(),
            readers: Mutex::default(),
            logged: Mutex::default(),
        });
        tasks::spawn(peer::accept_forever(port, listener, handshakes_max));
        tasks::spawn(peering.keeper.run_forever(Arc::clone(replica)));
        tasks::spawn_on(
            &peering.transport,
            roster::follow_forever(Roster {
                own: replica.own,
                known: replica.membership.clone(),
                peers: Arc::clone(&self.peers),
                introduction: Arc::clone(&self.introduction),
                tls: self.certificates.peer.clone(),
                inbox: Arc::clone(&replica.calls.inbox),
                metrics: Arc::clone(&replica.metrics),
            }),
        );
    }

    fn start_apis(&self, config: &ServerConfig, running: &RunningServer) -> (Arc<NativeApi>, Etcd) {
        let (replica, peers) = (|| Arc::clone(&self.replica), || Arc::clone(&self.peers));
        let (certificates, key_space) = (&self.certificates, &config.key_space);
        let member_changes = Arc::new(MemberChanges {
            replica: replica(),
            peers: peers(),
            introduction: Arc::clone(&self.introduction),
            peer_tls: certificates.peer.clone(),
            audit: self.audit.clone(),
        });
        let etcd = Etcd::start(
            replica(),
            Arc::clone(&member_changes),
            certificates.clone(),
            key_space,
        );
        let zookeeper = (config.zookeeper.clone()).map(|port| {
            ZooKeeperPort::new(port, certificates.client.clone(), key_space.quota_bytes)
        });
        let (node_hub, dispatching) = NodeHub::new(Arc::clone(&self.replica.publisher));
        tasks::spawn(dispatching);
        let api = NativeApi {
            replica: replica(),
            member_changes,
            audit: self.audit.clone(),
            key: self.key.clone(),
            node_hub,
            overdue: Arc::default(),
            drift: config.drift,
            ttl_ms_min_safe: config.ttl_ms_min_safe(),
            history: Arc::clone(&running.history),
            warnings: Arc::new(ServerWarnings {
                replica: replica(),
                peers: peers(),
                introduction: Arc::clone(&self.introduction),
                certificates: certificates.clone(),
                audit: self.audit.clone(),
                zookeeper: zookeeper.clone(),
                log_ends: Default::default(),
            }),
            zookeeper,
            sources: StatusSources {
                epoch: self.introduction.epoch,
                timing: config.timing,
                certificates: certificates.clone(),
                levels: Arc::clone(&self.introduction.levels),
                peers: peers(),
                watched: Arc::clone(&self.watched),
            },
            problems: Arc::new(Problems {
                replica: replica(),
                history: Arc::clone(&running.history),
                reports: Default::default(),
            }),
        };
        (Arc::new(api), etcd)
    }

    fn spawn_tasks(&self, running: &RunningServer, api: &NativeApi) {
        let replica = || Arc::clone(&self.replica);
        let (metrics, stop) = (
            || Arc::clone(&self.replica.metrics),
            || running.stop.clone(),
        );
        let (history, overdue) = (Arc::clone(&api.history), Arc::clone(&api.overdue));
        tasks::spawn(follow_contact(replica(), history, overdue));
        tasks::spawn(notes::propose_forever(
            replica(),
            self.key.clone(),
            self.audit.clone(),
        ));
        tasks::spawn(overload::follow_forever(replica(), Arc::clone(&self.peers)));
        tasks::spawn(slow_leader::follow_forever(
            replica(),
            Arc::clone(&self.watched),
        ));
        history::spawn_observers(&api.history, Arc::clone(&api.warnings));
        let publisher = Arc::clone(&self.replica.publisher);
        tasks::spawn(operation_watch::log_forever(Arc::clone(&publisher)));
        tasks::spawn(async move { publisher.forget_forever().await });
        let (tls, refresh) = (self.certificates.clone(), Arc::clone(&running.refresh));
        tasks::spawn(upkeep::keep_up_forever(tls, metrics(), refresh));
        tasks::spawn(stop_when_deleted(running.data_dir.clone(), stop()));
        tasks::spawn(tls_rollout::finish(
            Arc::clone(&self.introduction),
            metrics(),
            stop(),
        ));
    }
}

async fn follow_contact(
    replica: Arc<ReplicaHandle>,
    history: Arc<History>,
    overdue: Arc<OverdueDirectives>,
) {
    let notify = |event| match event {
        ContactEvent::QuorumConfirmed => {
            overdue.forget_applied(&replica.version().state);
            history::on_quorum_confirmed(&history);
        }
        ContactEvent::LeaderLost => history::on_leader_lost(&history),
    };
    contact::follow_forever(Arc::clone(&replica), notify).await;
}

/// The members known at the start. A server with an empty disk is on probation with the others.
fn first_members(config: &ServerConfig, replica: &Replica, term: Term) -> (Known, Probation) {
    let joined = config.joined.as_ref();
    let members = joined.map_or(&[][..], |joined| &joined.members);
    let known = Known::new(Arc::clone(replica.configuration()), members);
    let ids = known.addresses().into_keys();
    let others = ids.filter(|id| term == Term::ZERO && *id != config.own_id());
    let bootstrap = joined.is_none().then_some(config.found_with);
    let probation = Probation::new(others.collect(), bootstrap);
    if let Some(waits) = probation.describe() {
        tracing::info!("this server waits: {waits}");
    }
    (known, probation)
}

fn into_tokio(listener: TcpListener) -> Result<tokio::net::TcpListener, StartError> {
    listener.set_nonblocking(true).map_err(StartError::System)?;
    tokio::net::TcpListener::from_std(listener).map_err(StartError::System)
}

/// The runtime that serves clients.
fn net_runtime() -> io::Result<Runtime> {
    Builder::new_multi_thread()
        // The step thread needs a processor too.
        .worker_threads((*PROCESSORS - 1).clamp(1, 8))
        // Each keeps over a megabyte, so the default of 512 could pass the memory limit.
        .max_blocking_threads(SPARE_BLOCKING_THREADS + 2 * *PROCESSORS)
        .thread_name("quorate-net")
        .enable_all()
        .build()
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
            timing: config.initial_timing(),
            timing_bounds: config.timing,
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
        catch_up_bytes_max: cgroup_limit().map_or(u64::MAX, |limit| limit / CATCH_UP_PARTS),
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
