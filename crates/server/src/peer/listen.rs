//! The accepting side: checks each peer, then reads its messages.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use futures_util::StreamExt;
use quorate_consensus::Message;
use quorate_replica::admission::Use;
use quorate_replica::{Input, Lane, PeerMessage};
use quorate_types::{ConfigEpoch, FeatureLevel, ReplicaId};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};
use tokio_util::task::AbortOnDropHandle;

use super::frame::{FRAME_BYTES_MAX, read_address, read_hello, write_hello};
use super::handshake::{Introduction, Process, RefusedPeer};
use super::path::Path;
use super::stream::{Stream, adopt};
use super::{Peers, lane_name};
use crate::inbox::Inbox;
use crate::lock;
use crate::membership::{FAREWELL, Known};
use crate::metrics::Metrics;
use crate::tasks;
use crate::tls::{Names, Port};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a clone's connection stays open and unread, so that it does not dial again at once.
const CLONE_PAUSE: Duration = Duration::from_secs(2);
/// Such segments fit IPv6's least MTU. A tunnel that drops larger ones would pass a leader's
/// heartbeats but not its entries.
const SEGMENT_BYTES: u32 = 1_200;
/// The first byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 0x16;
/// Minimum time between two log lines for the same reason of refusal.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The size is announced to each later dialler, so it holds in both directions.
pub(crate) fn limit_segments(listener: &std::net::TcpListener) {
    if let Err(error) = socket2::SockRef::from(listener).set_tcp_mss(SEGMENT_BYTES) {
        tracing::debug!(%error, "cannot limit the size of segments");
    }
}

/// Takes the messages that are not for the replica, and returns any other.
type Intercept = Box<dyn Fn(ReplicaId, PeerMessage) -> Option<PeerMessage> + Send + Sync>;

pub(crate) struct PeerListener {
    pub(crate) introduction: Arc<Introduction>,
    /// Receives addresses of peers that the log does not have yet.
    pub(crate) members: watch::Sender<Arc<Known>>,
    pub(crate) tls: Option<Arc<Port>>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) intercept: Intercept,
    /// Runs the tasks that read peers' messages. Strangers must not take up its thread, so
    /// handshakes stay on the runtime that accepts.
    pub(crate) peering: Handle,
    /// The connection in use for each peer and lane. A new one replaces it, so that they do not
    /// pile up.
    pub(crate) readers: Mutex<BTreeMap<(ReplicaId, Lane), AbortHandle>>,
    pub(crate) logged: Mutex<HashMap<&'static str, Instant>>,
}

/// Sends small packets at once, and detects peers that vanish silently.
pub(crate) fn configure(stream: &TcpStream) -> io::Result<()> {
    use rustix::net::sockopt;
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, Duration::from_secs(5))?;
    sockopt::set_tcp_keepintvl(stream, Duration::from_secs(2))?;
    sockopt::set_tcp_keepcnt(stream, 3)?;
    Ok(())
}

/// Accepts peers until the task is dropped.
///
/// At most `handshakes_max` handshakes run at once; further connections are closed.
pub(crate) async fn accept_forever(
    shared: Arc<PeerListener>,
    listener: TcpListener,
    handshakes_max: usize,
) {
    let handshakes = Arc::new(Semaphore::new(handshakes_max));
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let (stream, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Probably out of file descriptors: others may be closed soon.
                tracing::warn!(%error, "cannot accept a peer's connection");
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        let Ok(permit) = Arc::clone(&handshakes).try_acquire_owned() else {
            shared.metrics.peer_refused("too_many").increment(1);
            continue;
        };
        let shared = Arc::clone(&shared);
        connections.spawn(async move {
            let introduced = timeout(HANDSHAKE_TIMEOUT, shared.introduce(stream, address)).await;
            drop(permit);
            let Ok(Some(accepted)) = introduced else {
                if introduced.is_err() {
                    shared.metrics.peer_refused("timeout").increment(1);
                }
                return;
            };
            let Some(accepted) = accepted.begun(shared.peers.memory.report()).await else {
                return;
            };
            if accepted.is_fallback && !shared.introduction.tls_rollout.allows_plaintext() {
                return;
            }
            let (place, level) = ((accepted.peer, accepted.lane), accepted.level);
            let path = shared.peers.path(accepted.peer);
            if let Some(path) = &path
                && path.is_clone(accepted.process).await
            {
                let why = RefusedPeer::Clone {
                    member: accepted.peer,
                };
                shared.refuse_process(accepted.peer, address, &why);
                return tokio::time::sleep(CLONE_PAUSE).await;
            }
            let visit = path
                .filter(|_| accepted.lane == Lane::Vital)
                .as_ref()
                .map(Path::visit);
            let lost_disks = &shared.introduction.lost_disks;
            let _connected = (visit.is_some()).then(|| lost_disks.note_connected(accepted.peer));
            if visit.is_some() {
                // The peer may have answered earlier messages while it had no way back, so they
                // must be sent again.
                let peer = accepted.peer;
                shared.inbox.push(Input::PeerConnected { peer });
            }
            let is_fallback = accepted.is_fallback;
            let reader = tasks::spawn_on(&shared.peering, Arc::clone(&shared).read(accepted));
            let mut reader = AbortOnDropHandle::new(reader);
            let before = lock(&shared.readers).insert(place, reader.abort_handle());
            if let Some(before) = before {
                before.abort();
            }
            tokio::select! {
                _ = &mut reader => {} // ended, or replaced
                // The peer has to reconnect, and then learns why it is refused.
                () = shared.removed(place.0) => {}
                () = shared.introduction.levels.above(level) => {}
                () = shared.introduction.tls_rollout.over(), if is_fallback => {}
            }
            drop(visit);
        });
    }
}

/// A connection after the handshake.
struct Accepted {
    stream: Box<dyn Stream>,
    /// Whether it is in plaintext although this server has certificates.
    is_fallback: bool,
    peer: ReplicaId,
    lane: Lane,
    /// The highest feature level that the dialler supports.
    level: FeatureLevel,
    /// The incarnation of the dialler's process.
    process: u64,
}

impl Accepted {
    /// Waits until the dialler uses the connection. It may have opened several and uses the first
    /// that works; only that one may replace an earlier connection.
    async fn begun(mut self, answer: u8) -> Option<Self> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length).await.ok()?;
        if u32::from_be_bytes(length) != 0 {
            return None;
        }
        self.stream.write_all(&[answer]).await.ok()?;
        self.stream.flush().await.ok()?;
        Some(self)
    }
}

/// Whether the other side closed the connection, as opposed to sending unreadable data.
fn has_left(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset
    )
}

impl PeerListener {
    async fn introduce(&self, tcp: TcpStream, address: SocketAddr) -> Option<Accepted> {
        configure(&tcp).ok()?;
        let mut names = Names::default();
        let mut first = [0];
        tcp.peek(&mut first).await.ok()?;
        let rollout = &self.introduction.tls_rollout;
        let is_fallback = first != [TLS_HANDSHAKE] && rollout.allows_plaintext();
        let tls = self.tls.as_ref().filter(|_| !is_fallback);
        let mut stream: Box<dyn Stream> = match tls {
            Some(tls) => match tls.acceptor().accept(tcp).await {
                Ok(stream) => {
                    names = Names::of(stream.get_ref().1.peer_certificates());
                    Box::new(stream)
                }
                Err(error) if has_left(&error) => return None,
                Err(error) => {
                    self.refuse("tls", address, &error);
                    return None;
                }
            },
            // No refusal: a peer that has just got certificates falls back to plaintext.
            None if first == [TLS_HANDSHAKE] => {
                tracing::debug!(%address, "a peer offers TLS, but `peer_tls` is not set");
                return None;
            }
            None => Box::new(tcp),
        };
        let frame = match read_hello(&mut *stream).await {
            Ok(frame) => frame,
            // Closed before the handshake: a dialler that uses another connection, or a port probe.
            Err(error) if has_left(&error) => {
                tracing::debug!(%address, %error, "a connection on the peer port ended before its handshake");
                return None;
            }
            Err(error) => {
                self.refuse("garbage", address, &error);
                return None;
            }
        };
        match self.introduction.on_request(&frame, &names).await {
            Ok((theirs, lane)) => {
                write_hello(&mut *stream, &self.introduction.welcome(&theirs))
                    .await
                    .ok()?;
                let frame = read_hello(&mut *stream).await.ok()?;
                let (process, _) = Process::read(&frame)
                    .inspect_err(|why| self.refuse(why.label(), address, why))
                    .ok()?;
                (self.introduction.check_origin(process))
                    .inspect_err(|why| self.refuse_process(theirs.from, address, why))
                    .ok()?;
                // A dialler sends this frame only once it has accepted this server's disk.
                self.introduction.probation.note(theirs.from, false);
                if tls.is_some() {
                    rollout.note_accepted(theirs.from);
                }
                Some(Accepted {
                    stream,
                    is_fallback,
                    peer: theirs.from,
                    lane,
                    level: theirs.features.1,
                    process: process.incarnation,
                })
            }
            Err(refused) => {
                match refused {
                    // Here this server is the one that lags.
                    RefusedPeer::OlderRelease { member, .. } if member == self.introduction.own => {
                        self.refuse(refused.label(), address, &refused);
                    }
                    RefusedPeer::DiskChanged { peer, .. }
                    | RefusedPeer::OtherEpoch { peer, .. }
                    | RefusedPeer::OlderRelease { member: peer, .. }
                    | RefusedPeer::BelowMinimum { member: peer, .. } => {
                        self.refuse_process(peer, address, &refused);
                    }
                    _ => self.refuse(refused.label(), address, &refused),
                }
                if !matches!(refused, RefusedPeer::Garbage { .. }) {
                    let _ = write_hello(&mut *stream, &Introduction::refusal(&refused)).await; // it may be gone
                }
                None
            }
        }
    }

    /// Refuses a process that has this member's identity.
    fn refuse_process(&self, member: ReplicaId, address: SocketAddr, why: &RefusedPeer) {
        self.peers.last_refusal.note(member, address.ip(), why);
        self.refuse(why.label(), address, why);
    }

    fn refuse(&self, reason: &'static str, address: SocketAddr, why: &dyn std::fmt::Display) {
        self.metrics.peer_refused(reason).increment(1);
        let mut logged = lock(&self.logged);
        if logged
            .get(reason)
            .is_none_or(|at| at.elapsed() >= REFUSAL_LOG_INTERVAL)
        {
            logged.insert(reason, Instant::now());
            tracing::warn!(%address, reason, %why, "refused a connection on the peer port");
        }
    }

    /// Waits until a peer was removed and nobody connects to it any more.
    async fn removed(&self, peer: ReplicaId) {
        let mut members = self.members.subscribe();
        let removed = members.wait_for(|known| known.removed(peer).is_some());
        // Fails only when the server stops, and this task with it.
        drop(removed.await);
        tokio::time::sleep(FAREWELL).await;
    }

    /// Records the address that a peer sent for itself.
    fn note_address(&self, peer: ReplicaId, epoch: ConfigEpoch, address: &str) {
        let is_news = self.members.send_if_modified(|known| {
            let mut next = Known::clone(known);
            let is_news = next.introduce(peer, epoch, address);
            if is_news {
                *known = Arc::new(next);
            }
            is_news
        });
        if is_news {
            tracing::info!(
                peer = peer.0,
                address,
                "learned the address of a member that joined or moved while this server was away"
            );
        }
    }

    /// Whether to drop a piece of a witness's long log, because memory is tight and work
    /// under way will free the earlier pieces. The next round of the election fetches it again.
    async fn outruns_snapshot(&self, peer: ReplicaId, message: &PeerMessage) -> bool {
        let PeerMessage::Consensus(Message::Suffix { entries, end, .. }) = message else {
            return false;
        };
        let is_witness = self.members.borrow().configuration.is_witness(peer);
        let has_more = entries.last().is_some_and(|it| it.index < end.index);
        if !(is_witness && has_more) || self.peers.memory.allows(Use::Recovery) {
            return false;
        }
        self.inbox.status().await.is_some_and(|it| it.will_free_log)
    }

    async fn read(self: Arc<Self>, accepted: Accepted) {
        let Accepted {
            mut stream,
            peer,
            lane,
            ..
        } = accepted;
        if let Err(error) = adopt(&mut *stream) {
            tracing::warn!(peer = peer.0, %error, "cannot read from a peer's connection");
            return;
        }
        let (stream, mut answers) = tokio::io::split(stream);
        let codec = LengthDelimitedCodec::builder()
            .max_frame_length(FRAME_BYTES_MAX)
            .new_codec();
        let mut frames = FramedRead::new(stream, codec);
        while let Some(frame) = frames.next().await {
            let frame: BytesMut = match frame {
                Ok(frame) => frame,
                Err(error) => {
                    tracing::debug!(peer = peer.0, lane = lane_name(lane), %error, "a peer's connection failed");
                    return;
                }
            };
            if frame.is_empty() {
                let answer = [self.peers.memory.report() | self.peers.own_trouble.bits()];
                if answers.write_all(&answer).await.is_err() || answers.flush().await.is_err() {
                    return;
                }
                continue;
            }
            if let Some((epoch, address)) = read_address(&frame) {
                self.note_address(peer, epoch, address);
                continue;
            }
            match quorate_codec::decode_peer(&frame) {
                Ok(message) => {
                    if self.outruns_snapshot(peer, &message).await {
                        continue;
                    }
                    if let Some(message) = (self.intercept)(peer, message) {
                        self.inbox.push_peer(peer, message, frame.len()).await;
                    }
                }
                Err(error) => {
                    self.metrics.peer_refused("garbage").increment(1);
                    tracing::warn!(peer = peer.0, lane = lane_name(lane), %error, "closing a peer's connection: cannot read its message");
                    return;
                }
            }
        }
    }
}
