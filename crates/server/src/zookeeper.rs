//! The port for ZooKeeper's clients: sockets, TLS and admission around [`quorate_zookeeper`], which
//! decides everything about the protocol (docs/internals/zookeeper.md).

mod hub;
mod socket;
mod words;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use quorate_coord::tree::{Id, TREE_SCOPE};
use quorate_coord::{Rejection, State};
use quorate_replica::admission::Use;
use quorate_types::Principal;
use quorate_zookeeper::wire::Malformed;
use quorate_zookeeper::{Closed, ConnectionId, Peer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use self::hub::Hub;
use self::socket::{Accepted, Ended};
use crate::admission::footprint::Footprint;
use crate::config::ZooKeeperConfig;
use crate::http::pacer::yield_to_ready;
use crate::http::slots::{Slot, Slots};
use crate::replica::ReplicaHandle;
use crate::throttle::Throttle;
use crate::tls::{Names, Port, anonymous, subject_of};

const TLS_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long `quorate status` names a client that was turned away.
const REFUSAL_SHOWN: Duration = Duration::from_secs(60);

/// What the port's connections share. The rest of the server reads it for status and metrics.
pub(crate) struct ZooKeeperPort {
    pub(crate) config: ZooKeeperConfig,
    tls: Option<Arc<Port>>,
    /// Of keys and znodes together.
    quota_bytes: Option<u64>,
    hub: Hub,
    /// The last client that was turned away for a reason that reconnecting does not cure.
    refusal: ArcSwapOption<(Instant, String)>,
    warnings: Throttle,
}

impl ZooKeeperPort {
    pub(crate) fn new(
        config: ZooKeeperConfig,
        tls: Option<Arc<Port>>,
        quota_bytes: Option<u64>,
    ) -> Arc<Self> {
        Arc::new(Self {
            tls: tls.filter(|_| config.tls),
            quota_bytes,
            config,
            hub: Hub::default(),
            refusal: ArcSwapOption::empty(),
            warnings: Throttle::default(),
        })
    }

    /// Whether writes that add data are refused. Unlike the key space's alarm, this ends by itself.
    pub(crate) fn is_full(&self, state: &State) -> bool {
        self.quota_bytes
            .is_some_and(|max| state.data_bytes() >= max)
    }

    /// How many connections have a session, and how many paths they watch.
    pub(crate) fn usage(&self) -> (usize, usize) {
        self.hub.usage()
    }

    /// How long ago a client was turned away, and why, if that was recently.
    pub(crate) fn recent_refusal(&self) -> Option<(Duration, String)> {
        let refusal = self.refusal.load_full()?;
        let age = refusal.0.elapsed();
        (age < REFUSAL_SHOWN).then(|| (age, refusal.1.clone()))
    }

    /// The protocol cannot say why a connection is closed, so the log and `quorate status` do.
    fn note_end(
        &self,
        replica: &ReplicaHandle,
        address: SocketAddr,
        user: &Principal,
        ended: &Ended,
    ) {
        let why = match ended {
            Ended::Protocol(Closed::Rejected(rejection))
                if matches!(**rejection, Rejection::Denied { .. }) =>
            {
                replica.note_denied(user, "a connection to the ZooKeeper port");
                format!(
                    "its user {user:?} lacks the role `node` for `{TREE_SCOPE}`; see docs/guides/zookeeper.md#access-control"
                )
            }
            // `quorate status` derives these warnings from the state, so they end with their cause.
            Ended::Protocol(Closed::Rejected(rejection))
                if matches!(
                    **rejection,
                    Rejection::TreeIncomplete | Rejection::TreeRestored { .. }
                ) =>
            {
                return self.count_refusal(replica, address, &ended.to_string());
            }
            Ended::Protocol(Closed::Malformed(Malformed::TooLarge { .. })) => format!(
                "{ended}; raise `zookeeper.request_bytes_max`, or check that both sides agree on TLS"
            ),
            Ended::Protocol(
                Closed::Rejected(_)
                | Closed::AheadOfTree { .. }
                | Closed::Unsupported(_)
                | Closed::Refused(_),
            ) => ended.to_string(),
            Ended::Protocol(Closed::Unanswered(_) | Closed::MissedEvents)
            | Ended::NoMemory
            | Ended::Lags => {
                replica.metrics.zookeeper_dropped.increment(1);
                if self.warnings.allows() {
                    tracing::warn!(%address, error = %ended, "closed a ZooKeeper connection");
                }
                return;
            }
            _ => return tracing::debug!(%address, cause = %ended, "a ZooKeeper connection ended"),
        };
        self.note_refusal(replica, address, &why);
    }

    fn note_refusal(&self, replica: &ReplicaHandle, address: SocketAddr, why: &str) {
        self.count_refusal(replica, address, why);
        let why = format!("{}: {why}", address.ip());
        self.refusal.store(Some(Arc::new((Instant::now(), why))));
    }

    fn count_refusal(&self, replica: &ReplicaHandle, address: SocketAddr, why: &str) {
        replica.metrics.zookeeper_refused.increment(1);
        if self.warnings.allows() {
            tracing::warn!(%address, error = why, "turned away a ZooKeeper client");
        }
    }
}

/// Serves the port until it is dropped, which closes all connections. Their clients then resume
/// their sessions at other servers.
pub(crate) async fn serve_forever(
    replica: Arc<ReplicaHandle>,
    port: Arc<ZooKeeperPort>,
    listener: TcpListener,
    connections_max: usize,
) {
    let mut tasks = JoinSet::new();
    tasks.spawn({
        let (replica, port) = (Arc::clone(&replica), Arc::clone(&port));
        async move { port.hub.dispatch_forever(&replica.publisher).await }
    });
    let slots = Slots::new(
        connections_max,
        replica.metrics.zookeeper_connections.clone(),
    );
    let admission = &replica.calls.admission;
    for serial in 0..u64::MAX {
        while tasks.try_join_next().is_some() {}
        yield_to_ready().await;
        let (stream, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Probably out of file descriptors: others may be closed soon.
                tracing::warn!(%error, "cannot accept a ZooKeeper client's connection");
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        if slots.is_full(!admission.memory.allows(Use::Connection)) {
            (replica.metrics.http_full_at).store(Some(Arc::new(Instant::now())));
            (replica.metrics.zookeeper_dropped).increment(u64::from(slots.evict().await));
        }
        let footprint = admission.footprints.open(address);
        let slot = slots.take(serial, footprint.evicted.clone()).await;
        let (replica, port) = (Arc::clone(&replica), Arc::clone(&port));
        tasks.spawn(async move {
            let shares = (slot, Arc::clone(&footprint));
            let serving = serve(
                &replica,
                &port,
                stream,
                (ConnectionId(serial), address),
                shares,
            );
            let evicted = footprint.evicted.clone();
            let served = evicted
                .run_until_cancelled(footprint.measure(serving))
                .await;
            if let Some(Err(error)) = served {
                tracing::debug!(%address, %error, "a ZooKeeper connection failed");
            }
        });
    }
}

async fn serve(
    replica: &ReplicaHandle,
    port: &ZooKeeperPort,
    stream: TcpStream,
    (id, address): (ConnectionId, SocketAddr),
    (slot, footprint): (Arc<Slot>, Arc<Footprint>),
) -> io::Result<()> {
    crate::peer::configure(&stream)?;
    let password = crate::clock::random_bytes()?;
    let accepted = |user: Principal, subject| Accepted {
        replica,
        port,
        slot: &slot,
        footprint: &footprint,
        peer: Peer {
            id,
            address,
            user: match &port.config.user {
                Some(configured) if user == anonymous() => configured.clone(),
                _ => user,
            },
            subject,
            super_user: (port.config.super_digest.as_ref()).map(|name| Id::new("digest", name)),
            password,
            timeout_ms_max: port.config.session_timeout_ms_max,
        },
    };
    match &port.tls {
        Some(tls) => {
            let handshake = slot.during_handshake(tls.acceptor().accept(stream));
            let stream = timeout(TLS_HANDSHAKE_TIMEOUT, handshake).await?;
            let stream = stream.inspect_err(|error| {
                // Other errors come from probes that only connect.
                if error.kind() == io::ErrorKind::InvalidData {
                    let way_out =
                        "check its certificate, or set `zookeeper.tls = false` for plaintext";
                    port.note_refusal(replica, address, &format!("TLS fails: {error}; {way_out}"));
                }
            })?;
            let chain = stream.get_ref().1.peer_certificates();
            let accepted = accepted(Names::of(chain).principal(), subject_of(chain));
            accepted.serve(Box::new(stream)).await
        }
        None => accepted(anonymous(), None).serve(Box::new(stream)).await,
    }
}
