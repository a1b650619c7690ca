//! The dialling side of one lane: it connects, introduces itself, sends messages, and reconnects
//! when the connection is lost.
//!
//! While a peer does not answer, new attempts are started beside the old ones. A new attempt sends
//! packets at once, an old one only after ever longer pauses, so the peer is found as soon as the
//! network works again. The same is done for a connection that no longer gets through ([`Pulse`]).

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_consensus::Message;
use quorate_replica::{Input, Lane, PeerMessage};
use quorate_types::{FeatureLevel, ReplicaId, Term};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::frame::{address_frame, put_frame, read_hello, write_hello};
use super::handshake::{Answer, Introduction, RefusedPeer};
use super::link::Link;
use super::path::Path;
use super::pulse::Pulse;
use super::stream::Stream;
use super::{lane_name, listen};
use crate::admission::memory::Memory;
use crate::inbox::Inbox;
use crate::metrics::Metrics;
use crate::tls::{Names, Port};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const NEXT_ADDRESS: Duration = Duration::from_millis(250);
/// Reconnect if the peer accepts no data for this long.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause after a refused attempt; it grows up to `BACKOFF_MAX`.
const BACKOFF_FIRST: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(250);
/// Redial at once after losing a connection this old, to learn whether the peer is gone or only
/// something between.
const LIVED_LONG: Duration = Duration::from_secs(1);
/// While a process ends, its system may accept connections and reset them; soon it refuses them.
const AMBIGUOUS_MAX: u32 = 5;
const AMBIGUOUS_PAUSE: Duration = Duration::from_millis(1);
/// Interval of new attempts while a peer does not answer.
const TRY_AGAIN: Duration = Duration::from_millis(100);
/// The same for a peer that accepted the connection but is silent: it is busy or stalled, and more
/// attempts would not help.
const TRY_AGAIN_REACHED: Duration = Duration::from_secs(1);
/// An idle connection still asks this often, to measure the round trip; more often at first.
const ASK_IDLE: Duration = Duration::from_secs(10);
const ASK_IDLE_YOUNG: Duration = Duration::from_millis(500);
/// A peer that was only paused answers on both connections, and the old one has calls in it.
const LAST_CHANCE: Duration = Duration::from_millis(50);
/// How often a connection that fell back to plaintext tries TLS again.
const TRY_TLS_AGAIN: Duration = Duration::from_secs(1);
const MESSAGES_PER_WRITE: usize = 64;
/// A write ends at this size, even if more messages wait.
const WRITE_BYTES: usize = 1024 * 1024;

pub(crate) struct Dialler {
    pub(crate) peer: ReplicaId,
    pub(crate) lane: Lane,
    pub(crate) address: String,
    pub(crate) link: Arc<Link>,
    pub(crate) path: Arc<Path>,
    pub(crate) introduction: Arc<Introduction>,
    pub(crate) tls: Option<Arc<Port>>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) memory: Arc<Memory>,
}

#[derive(Debug, thiserror::Error)]
enum DialError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("no answer in time")]
    Timeout,
    #[error("this server refused the peer: {0}")]
    Refused(#[from] RefusedPeer),
    #[error("the peer refused this server: {0}")]
    WasRefused(String),
}

/// A connection after the handshake.
struct Connection {
    stream: Box<dyn Stream>,
    /// Whether it is in plaintext although this server has certificates.
    is_fallback: bool,
    /// The highest feature level that the peer supports.
    level: FeatureLevel,
    /// The incarnation of the peer's process.
    process: u64,
}

/// How a connection ended.
enum Ended {
    Lost(io::Error),
    /// It no longer got through; this connection does.
    Replaced(Connection),
    /// The vital lane has reconnected, so older connections are not trusted.
    Renewed,
}

/// Keeps one lane connected until the task is dropped.
pub(crate) async fn dial_forever(dialler: Dialler) {
    let is_vital = dialler.lane == Lane::Vital;
    let mut backoff = BACKOFF_FIRST;
    let mut said = String::new();
    let mut random = fastrand::Rng::with_seed(crate::clock::random_u64().unwrap_or(dialler.peer.0));
    // How many more resets to ignore: after a connection is lost, a dying process may still accept
    // new ones.
    let mut ambiguous = 0;
    if is_vital && !dialler.introduction.probation.is_over() {
        tokio::select! {
            () = dialler.introduction.probation.over() => {}
            () = dialler.ask_forever(&mut said) => {}
        }
    }
    loop {
        let renewals = if is_vital { 0 } else { dialler.path.up().await };
        match dialler.reach(&mut random, &mut said).await {
            Ok(mut connection) => {
                said.clear();
                backoff = BACKOFF_FIRST;
                let began = Instant::now();
                let lost = loop {
                    match dialler.serve(connection, renewals, &mut random).await {
                        Ended::Replaced(better) => connection = better,
                        Ended::Renewed => break None,
                        Ended::Lost(error) => break Some(error),
                    }
                };
                let Some(lost) = lost else { continue };
                if is_vital {
                    dialler.path.lose();
                    tracing::info!(peer = dialler.peer.0, why = %lost, "lost the connection to a peer");
                }
                if began.elapsed() >= LIVED_LONG {
                    ambiguous = AMBIGUOUS_MAX;
                    continue;
                }
            }
            Err(DialError::Io(error)) if ambiguous > 0 && is_ambiguous(&error) => {
                ambiguous -= 1;
                sleep(AMBIGUOUS_PAUSE).await;
                continue;
            }
            Err(error) => {
                ambiguous = 0;
                if is_vital
                    && matches!(&error, DialError::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
                {
                    dialler.path.refuse();
                }
                dialler.report(&error, &mut said);
            }
        }
        // Jitter, so that servers do not all reconnect at the same moment.
        let pause = backoff.mul_f64(0.5 + random.f64() / 2.0);
        tokio::select! {
            () = sleep(pause) => {}
            // The peer has just connected here, so it can be reached.
            () = dialler.path.visited(), if is_vital => {}
        }
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}

impl Dialler {
    /// Logs a failure unless it is the same as the last one.
    fn report(&self, error: &DialError, said: &mut String) {
        if let DialError::Refused(refused) = error {
            self.metrics.peer_refused(refused.label()).increment(1);
        }
        if let DialError::WasRefused(_) = error {
            self.metrics.peer_refused("by_peer").increment(1);
        }
        let text = match error {
            DialError::Io(error) if self.tls.is_none() && is_ambiguous(error) => {
                format!("{error}: it is stopping, or it has `peer_tls` and this server has not")
            }
            _ => error.to_string(),
        };
        if self.lane == Lane::Vital && *said != text {
            tracing::warn!(peer = self.peer.0, address = self.address, error = %text, "cannot connect to a peer");
            *said = text;
        }
    }

    /// Asks the peer about this server's disk. It asks again, to learn if this member is removed.
    async fn ask_forever(&self, said: &mut String) {
        // A slow name server must not count as a peer that is away.
        drop(quorate_wire::resolve(&self.address).await);
        loop {
            let tried = timeout(CONNECT_TIMEOUT, self.connect(&AtomicBool::new(false))).await;
            let error = tried.map_or(Some(DialError::Timeout), Result::err);
            let probation = &self.introduction.probation;
            match &error {
                None => probation.note(self.peer, false),
                Some(DialError::WasRefused(words)) if self.introduction.refuses_disk(words) => {
                    probation.note(self.peer, true);
                }
                Some(DialError::WasRefused(words)) => {
                    probation.note_undecided(self.peer, Introduction::shows_survivor(words));
                }
                Some(_) => probation.note_undecided(self.peer, false),
            }
            if let Some(error) = &error {
                self.report(error, said);
            }
            sleep(TRY_AGAIN_REACHED).await;
        }
    }

    /// Connects. Starts further attempts while there is no answer; a refused attempt ends them all.
    async fn reach(
        &self,
        random: &mut fastrand::Rng,
        said: &mut String,
    ) -> Result<Connection, DialError> {
        let is_reached = AtomicBool::new(false);
        let mut tries = FuturesUnordered::new();
        loop {
            tries.push(timeout(CONNECT_TIMEOUT, self.connect(&is_reached)));
            let reached = is_reached.load(Ordering::Relaxed);
            let next = if reached {
                TRY_AGAIN_REACHED
            } else {
                TRY_AGAIN
            };
            let next = sleep(next.mul_f64(0.5 + random.f64() / 2.0));
            tokio::pin!(next);
            loop {
                tokio::select! {
                    Some(tried) = tries.next() => match tried {
                        Ok(Ok(connection)) => return Ok(connection),
                        Ok(Err(error)) => return Err(error),
                        Err(_) => {
                            is_reached.store(false, Ordering::Relaxed);
                            self.report(&DialError::Timeout, said);
                        }
                    },
                    () = &mut next => break,
                    // The peer has connected here, so a new attempt will probably succeed.
                    () = self.path.visited() => break,
                }
            }
        }
    }

    /// Makes one attempt. While TLS is being turned on, it falls back to plaintext.
    async fn connect(&self, is_reached: &AtomicBool) -> Result<Connection, DialError> {
        let rollout = &self.introduction.tls_rollout;
        match self.connect_with(self.tls.as_deref(), is_reached).await {
            Err(DialError::Io(_)) if rollout.allows_plaintext() => {
                self.connect_with(None, is_reached).await
            }
            connected => connected,
        }
    }

    /// Replaces a connection that fell back to plaintext, once TLS works or is required.
    async fn upgrade(&self) -> Ended {
        let trying = async {
            let (mut said, is_reached) = (String::new(), AtomicBool::new(false));
            loop {
                sleep(TRY_TLS_AGAIN).await;
                let tried = self.connect_with(self.tls.as_deref(), &is_reached);
                let error = match timeout(CONNECT_TIMEOUT, tried).await {
                    Ok(Ok(connection)) => return connection,
                    Ok(Err(DialError::Io(error))) if is_ambiguous(&error) => {
                        "it closes the connection, as a server without `peer_tls` does".to_owned()
                    }
                    Ok(Err(error)) => error.to_string(),
                    Err(_) => DialError::Timeout.to_string(),
                };
                if self.lane == Lane::Vital && said != error {
                    tracing::warn!(peer = self.peer.0, %error, "TLS does not work with a peer yet: using plaintext");
                    said = error;
                }
            }
        };
        tokio::select! {
            better = trying => Ended::Replaced(better),
            () = self.introduction.tls_rollout.over() => Ended::Lost(io::Error::other("plaintext is no longer allowed")),
        }
    }

    async fn connect_with(
        &self,
        tls: Option<&Port>,
        is_reached: &AtomicBool,
    ) -> Result<Connection, DialError> {
        let tcp = connect_any(&quorate_wire::resolve(&self.address).await?).await?;
        is_reached.store(true, Ordering::Relaxed);
        listen::configure(&tcp)?;
        if self.lane != Lane::Vital {
            // If a firewall forgets only this connection, TCP would retry for a quarter of an hour.
            // Some sandboxes lack the option.
            drop(socket2::SockRef::from(&tcp).set_tcp_user_timeout(Some(WRITE_TIMEOUT)));
        }
        let mut names = Names::default();
        let mut stream: Box<dyn Stream> = match tls {
            Some(tls) => {
                let host = crate::config::host_of(&self.address).trim_matches(['[', ']']);
                let name = ServerName::try_from(host.to_owned())
                    .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
                let stream = tls.connector().connect(name, tcp).await?;
                names = Names::of(stream.get_ref().1.peer_certificates());
                Box::new(stream)
            }
            None => Box::new(tcp),
        };
        write_hello(
            &mut *stream,
            &self.introduction.request(self.peer, self.lane),
        )
        .await?;
        let answer = read_hello(&mut *stream).await?;
        match self
            .introduction
            .on_answer(&answer, self.peer, &names)
            .await?
        {
            Answer::Welcome { level, process } => {
                // First, so that both sides can log a refusal.
                write_hello(&mut *stream, &self.introduction.process.to_bytes()).await?;
                self.introduction.check_origin(process)?;
                (self.introduction.tls_rollout).note_dialled(self.peer, tls.is_some());
                Ok(Connection {
                    stream,
                    is_fallback: tls.is_none() && self.tls.is_some(),
                    level,
                    process: process.incarnation,
                })
            }
            Answer::Refused(words) => Err(DialError::WasRefused(words)),
            Answer::Removed { epoch, words } => {
                // The replica decides whether to believe it.
                self.inbox.push(Input::Peer {
                    from: self.peer,
                    message: PeerMessage::Consensus(Message::Removed {
                        term: Term::ZERO,
                        epoch,
                    }),
                });
                Err(DialError::WasRefused(words))
            }
        }
    }

    /// Tells the replica the highest feature level that the peer supports; `None` if it is away.
    fn tell_level(&self, level: Option<FeatureLevel>) {
        let peer = self.peer;
        self.inbox.push(Input::PeerLevel { peer, level });
    }

    async fn serve(
        &self,
        connection: Connection,
        renewals: u64,
        random: &mut fastrand::Rng,
    ) -> Ended {
        if self.lane == Lane::Vital {
            self.tell_level(Some(connection.level));
        }
        self.link.open();
        self.metrics.peer_connections.increment(1.0);
        let _open = OpenLink(self);
        if self.lane == Lane::Vital {
            tracing::info!(
                peer = self.peer.0,
                address = self.address,
                "connected to a peer"
            );
            self.path.renew(connection.process);
        }
        if self.lane != Lane::Bulk {
            // Also when the lane of appends opens, so that a leader's first messages get through.
            self.inbox.push(Input::PeerConnected { peer: self.peer });
        }
        let Connection {
            stream,
            is_fallback,
            level,
            process,
        } = connection;
        let (reader, writer) = tokio::io::split(stream);
        let pulse = Pulse::new();
        let is_vital = self.lane == Lane::Vital;
        let ending = async {
            tokio::select! {
                error = self.read_forever(reader, &pulse) => Ended::Lost(error),
                better = self.replace(&pulse, random), if is_vital => Ended::Replaced(better),
                better = self.verify(process), if is_vital => Ended::Replaced(better),
                ended = self.upgrade(), if is_fallback => ended,
                () = self.path.renewed_since(renewals), if !is_vital => Ended::Renewed,
                // Reconnecting gives both sides the reason for the refusal.
                () = self.introduction.levels.above(level) => Ended::Lost(io::Error::other("the peer runs an older release than the cluster requires")),
            }
        };
        // The set polls it only when it is woken, and not for each message that is sent.
        let mut ending = FuturesUnordered::from_iter([ending]);
        tokio::select! {
            Err(error) = self.write_forever(writer, &pulse, level) => Ended::Lost(error),
            Some(ended) = ending.next() => ended,
        }
    }

    /// Looks who listens at the peer's address whenever another process claims to be the peer.
    /// Returns the new connection if the peer has restarted.
    async fn verify(&self, process: u64) -> Connection {
        loop {
            self.path.challenged().await;
            match timeout(CONNECT_TIMEOUT, self.connect(&AtomicBool::new(false))).await {
                Ok(Ok(found)) if found.process != process => return found,
                Ok(Ok(_)) => self.path.confirm(),
                _ => {}
            }
        }
    }

    /// Returns a new connection once the current one no longer gets through.
    async fn replace(&self, pulse: &Pulse, random: &mut fastrand::Rng) -> Connection {
        let mut said = String::new();
        loop {
            if !pulse.is_doubted() {
                self.path.set_doubt(false);
            }
            pulse.doubted().await;
            self.path.set_doubt(true);
            tracing::debug!(peer = self.peer.0, "a peer does not answer");
            tokio::select! {
                () = pulse.calm() => {}
                reached = self.reach(random, &mut said) => match reached {
                    Ok(connection) => {
                        if timeout(LAST_CHANCE, pulse.calm()).await.is_ok() {
                            continue;
                        }
                        tracing::info!(peer = self.peer.0, "replacing a connection on which the peer does not answer");
                        return connection;
                    }
                    Err(error) => {
                        self.report(&error, &mut said);
                        sleep(BACKOFF_MAX).await;
                    }
                }
            }
        }
    }

    async fn write_forever(
        &self,
        mut writer: WriteHalf<Box<dyn Stream>>,
        pulse: &Pulse,
        level: FeatureLevel,
    ) -> io::Result<Infallible> {
        let mut buffer = BytesMut::new();
        // On reading this, the acceptor takes the connection into use. Abandoned attempts never
        // send it.
        pulse.ask(Instant::now());
        put_frame(&mut buffer, &[]);
        if self.lane == Lane::Vital
            && let Some((epoch, address)) = self.introduction.address()
        {
            put_frame(&mut buffer, &address_frame(epoch, &address));
        }
        self.write(&mut writer, &buffer).await?;
        loop {
            let messages = tokio::select! {
                biased;
                messages = self.link.take(MESSAGES_PER_WRITE) => messages,
                () = self.question_due(), if self.lane == Lane::Vital => {
                    if pulse.ask(Instant::now()) {
                        buffer.clear();
                        put_frame(&mut buffer, &[]);
                        self.write(&mut writer, &buffer).await?;
                    }
                    continue;
                }
            };
            let mut messages = messages.into_iter().peekable();
            while messages.peek().is_some() {
                buffer.clear();
                while buffer.len() < WRITE_BYTES
                    && let Some(message) = messages.next()
                {
                    if message.feature_level() > level {
                        // Queued before the replica knew this peer's feature level.
                        continue;
                    }
                    if !put_frame(&mut buffer, &quorate_codec::encode_peer(&message)) {
                        tracing::error!(
                            peer = self.peer.0,
                            lane = lane_name(self.lane),
                            "dropped a message that is too long to send"
                        );
                    }
                }
                if pulse.ask(Instant::now()) {
                    put_frame(&mut buffer, &[]);
                }
                self.link.sent_bytes.increment(buffer.len() as u64);
                self.write(&mut writer, &buffer).await?;
            }
        }
    }

    async fn question_due(&self) {
        if timeout(self.ask_idle(), self.path.probed()).await.is_ok() {
            sleep(super::pulse::ASK_INTERVAL).await;
        }
    }

    /// How long the connection may be idle before it asks.
    fn ask_idle(&self) -> Duration {
        if self.path.round_trips.is_full() {
            ASK_IDLE
        } else {
            ASK_IDLE_YOUNG
        }
    }

    /// Reads answers to questions, the only data that comes back. Returns when the connection ends.
    async fn read_forever(
        &self,
        mut reader: ReadHalf<Box<dyn Stream>>,
        pulse: &Pulse,
    ) -> io::Error {
        let mut bytes = [0; 16];
        loop {
            match reader.read(&mut bytes).await {
                Ok(0) => {
                    return io::Error::new(
                        io::ErrorKind::ConnectionReset,
                        "the peer closed the connection",
                    );
                }
                Ok(read) => {
                    self.path.trouble.note(bytes[read - 1]);
                    self.path.note_answer();
                    self.memory.note_report(bytes[read - 1]);
                    let now = Instant::now();
                    // On the other lanes, questions wait behind large messages.
                    if let Some(round_trip) = pulse.answered(now)
                        && self.lane == Lane::Vital
                    {
                        self.path.round_trips.note(now, round_trip);
                    }
                }
                Err(error) => return error,
            }
        }
    }

    async fn write(&self, writer: &mut WriteHalf<Box<dyn Stream>>, bytes: &[u8]) -> io::Result<()> {
        let written = timeout(WRITE_TIMEOUT, async {
            writer.write_all(bytes).await?;
            writer.flush().await
        });
        written
            .await
            .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "the peer accepts no data"))?
    }
}

/// Tries the addresses in order. A silent one holds up the next only for a moment (RFC 8305).
async fn connect_any(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let (mut waiting, mut tries) = (addresses.iter(), FuturesUnordered::new());
    loop {
        tries.extend(waiting.next().map(TcpStream::connect));
        tokio::select! {
            tried = tries.next() => match tried {
                Some(Err(_)) if waiting.len() + tries.len() > 0 => {}
                Some(tried) => return tried,
                None => return Err(io::Error::other("its name has no address")),
            },
            () = sleep(NEXT_ADDRESS), if waiting.len() > 0 => {}
        }
    }
}

/// Whether the error leaves open if the peer's process still runs.
fn is_ambiguous(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionAborted
            | io::ErrorKind::BrokenPipe
            | io::ErrorKind::UnexpectedEof
    )
}

/// Closes the link when the connection ends, however it ends.
struct OpenLink<'a>(&'a Dialler);

impl Drop for OpenLink<'_> {
    fn drop(&mut self) {
        self.0.link.close();
        if self.0.lane == Lane::Vital {
            self.0.tell_level(None);
        }
        self.0.metrics.peer_connections.decrement(1.0);
    }
}
