//! Drives one [`Connection`]: moves its bytes, makes its calls, and counts its memory.
//!
//! No error code of the protocol means "later". So requests above the rate limit wait, and a
//! connection that exceeds its memory is not read for a while.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_replica::admission::{Budget, COUNTED_BYTES, SMALL_REQUEST_BYTES, Source, Use};
use quorate_replica::{Request, Response};
use quorate_types::{Time, TraceId};
use quorate_wire::api::CONTRACT;
use quorate_zookeeper::wire::frame_length;
use quorate_zookeeper::{Call, Closed, Connection, Output, Peer, View};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::{ZooKeeperPort, words};
use crate::admission::footprint::Footprint;
use crate::admission::{Counted, Intake, Origin, Overloaded};
use crate::context::CallContext;
use crate::http::pacer::yield_to_ready;
use crate::http::slots::Slot;
use crate::replica::ReplicaHandle;
use crate::replica::contact::WATCH_LAG_MAX;
use crate::tls::Stream;
use crate::{clock, witness};

const FIRST_BYTES_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the last reply may take before the socket is closed.
const LAST_BYTES_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the requests of a client that has hung up are still carried out.
const HANGUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Most clients are idle, so buffers begin small, and shrink again after large frames.
const BUFFER_BYTES_MIN: usize = 2 << 10;
const BUFFER_BYTES_KEPT: usize = 64 << 10;
/// A timer must have an end.
const SLEEP_MAX: Duration = Duration::from_secs(3_600);

/// Why a connection was closed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Ended {
    #[error("{0}")]
    Protocol(#[from] Closed),
    #[error("{0}")]
    Socket(#[from] io::Error),
    #[error("memory is too short for its watches or answers; see docs/guides/memory.md")]
    NoMemory,
    #[error("this server lags behind the leader")]
    Lags,
}

/// A connection whose user is known.
pub(super) struct Accepted<'a> {
    pub(super) replica: &'a ReplicaHandle,
    pub(super) port: &'a ZooKeeperPort,
    pub(super) slot: &'a Slot,
    pub(super) footprint: &'a Arc<Footprint>,
    pub(super) peer: Peer,
}

/// The bytes that have arrived, and have not been passed on as frames.
struct Input {
    bytes: Vec<u8>,
    intake: Intake,
    paused_until: Time,
    /// Until then, the rate limit admits nothing.
    limited_until: Time,
}

struct Driver<'a> {
    accepted: &'a Accepted<'a>,
    context: &'a CallContext,
    connection: Connection,
    input: Input,
    output: Output,
    /// How much of the output was written.
    written: usize,
    unsent: Option<Counted>,
    watches: usize,
}

/// A response, and whether it is a keep-alive's.
type Answer = (Response, bool);

impl Accepted<'_> {
    pub(super) async fn serve(self, mut stream: Box<dyn Stream>) -> io::Result<()> {
        let mut first = [0; 4];
        timeout(FIRST_BYTES_TIMEOUT, stream.read_exact(&mut first)).await??;
        let last_bytes = match words::answer(&self, first).await {
            Some(text) => text.into_bytes(),
            // The client tries another server at once.
            None if !self.is_serving() => Vec::new(),
            None => self.serve_session(&mut stream, first).await,
        };
        let closing = async {
            stream.write_all(&last_bytes).await?;
            stream.shutdown().await?;
            // Closing with unread bytes resets the connection, which may discard what was sent.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        timeout(LAST_BYTES_TIMEOUT, closing).await?.map(drop)
    }

    pub(super) fn is_serving(&self) -> bool {
        let contact = &self.replica.contact;
        witness::refusal(self.replica).is_none()
            && !contact.is_cut_off()
            && contact.check_lag(WATCH_LAG_MAX).is_ok()
    }

    /// Returns the bytes that are left to send.
    async fn serve_session(&self, stream: &mut Box<dyn Stream>, first: [u8; 4]) -> Vec<u8> {
        let context = CallContext::detached(Origin {
            source: Source::Connection(self.peer.address),
            ..Origin::SERVER
        });
        let held = self.footprint.intake_bytes(Budget::Other);
        let mut driver = Driver {
            accepted: self,
            context: &context,
            connection: Connection::new(self.peer.clone(), clock::now()),
            input: Input {
                bytes: first.to_vec(),
                intake: Intake::new(&self.replica.calls.admission, Budget::Other, held),
                paused_until: Time::ZERO,
                limited_until: Time::ZERO,
            },
            output: Output::default(),
            written: 0,
            unsent: None,
            watches: 0,
        };
        let Err(ended) = driver.run(stream).await;
        (self.port).note_end(self.replica, self.peer.address, &self.peer.user, &ended);
        match ended {
            Ended::Protocol(Closed::Unanswered(_)) => Vec::new(),
            Ended::Protocol(_) => driver.output.bytes.split_off(driver.written),
            _ => Vec::new(),
        }
    }

    /// Waits until this server has applied what the response reports, since only that wakes the
    /// connection.
    async fn call(&self, context: &CallContext, call: Call) -> Answer {
        let request = match call {
            Call::KeepAlive { session, seq } => {
                let request = Request::KeepAlive { session, seq };
                return (self.replica.calls.ask(request).await, true);
            }
            Call::Read => Request::Read,
            Call::Propose(key, command) => {
                let (user, trace) = (self.peer.user.clone(), TraceId::default());
                self.replica.proposal(user, trace, key, CONTRACT, *command)
            }
        };
        let response = self.replica.calls.call(context, request).await;
        if let Response::Applied { index, .. } | Response::ReadAt { index } = response {
            self.replica
                .publisher
                .reached(index, Default::default())
                .await;
        }
        (response, false)
    }
}

impl Driver<'_> {
    async fn run(
        &mut self,
        stream: &mut Box<dyn Stream>,
    ) -> Result<std::convert::Infallible, Ended> {
        let (accepted, context) = (self.accepted, self.context);
        let woken = accepted
            .port
            .hub
            .join(accepted.peer.id, accepted.peer.address);
        let (mut reader, mut writer) = tokio::io::split(stream);
        let mut calls = FuturesUnordered::new();
        let (mut timer, mut timer_at) = (pin!(sleep(SLEEP_MAX)), Time::MAX);
        let mut is_flushed = true;
        let mut hangup: Option<(Time, io::Error)> = None;
        loop {
            let now = clock::now();
            let may_read = self.take_frames(now)? && hangup.is_none();
            let was_full = !self.connection.has_room();
            let mut wake_at = self.advance(now)?;
            if was_full && self.connection.has_room() {
                wake_at = now;
            }
            let ends = [self.input.paused_until, self.input.limited_until].into_iter();
            wake_at = ends.filter(|end| *end > now).fold(wake_at, Time::min);
            if let Some((until, error)) = hangup.take() {
                if now >= until || !self.connection.is_busy() {
                    return Err(error.into());
                }
                self.note_written(self.output.bytes.len() - self.written);
                (wake_at, hangup) = (wake_at.min(until), Some((until, error)));
            }
            calls.extend((self.output.calls.drain(..)).map(|call| accepted.call(context, call)));
            // It has used up its turn. Its socket is always ready, so it would not yield there.
            if wake_at <= clock::now() {
                yield_to_ready().await;
            }
            // A timer that fires too early does no harm, and moving it takes a lock.
            if wake_at < timer_at {
                (timer.as_mut()).reset(Instant::now() + wake_at.since(now).min(SLEEP_MAX));
                timer_at = wake_at;
            }
            let unsent = &self.output.bytes[self.written..];
            let writing = async {
                match unsent.is_empty() {
                    true => writer.flush().await.map(|()| 0),
                    false => writer.write(unsent).await,
                }
            };
            tokio::select! {
                written = writing, if hangup.is_none() && (!unsent.is_empty() || !is_flushed) => {
                    match written {
                        Ok(written) => {
                            is_flushed = written == 0 || !accepted.port.config.tls;
                            self.note_written(written);
                        }
                        Err(error) => hangup = Some((clock::now() + HANGUP_TIMEOUT, error)),
                    }
                }
                read = reader.read_buf(&mut self.input.bytes), if may_read => {
                    if !matches!(read, Ok(1..)) {
                        let error = read.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into());
                        hangup = Some((clock::now() + HANGUP_TIMEOUT, error));
                    }
                }
                Some((response, is_keep_alive)) = calls.next() => match is_keep_alive {
                    true => self.connection.on_keep_alive(clock::now(), &response),
                    false => self.connection.on_response(clock::now(), response),
                },
                () = woken.notified() => {}
                () = &mut timer => {
                    timer.as_mut().reset(Instant::now() + SLEEP_MAX);
                    timer_at = Time::MAX;
                }
            }
        }
    }

    /// Moves the rest of a large answer only when it has halved.
    fn note_written(&mut self, bytes: usize) {
        self.written += bytes;
        if 2 * self.written >= self.output.bytes.len() {
            self.output.bytes.drain(..std::mem::take(&mut self.written));
            shrink(&mut self.output.bytes);
        }
    }

    /// Passes whole frames to the connection. Says whether to read more.
    fn take_frames(&mut self, now: Time) -> Result<bool, Closed> {
        let Accepted {
            replica,
            port,
            peer,
            ..
        } = self.accepted;
        let (version, admission) = (replica.version(), &replica.calls.admission);
        let (input, mut taken, mut requests) = (&mut self.input, 0, 0);
        let mut next_bytes = 0;
        while now >= input.paused_until
            && self.connection.has_room()
            && let Some((first, rest)) = input.bytes[taken..].split_first_chunk()
        {
            let length = frame_length(*first, port.config.request_bytes_max)?;
            let Some(frame) = rest.get(..length) else {
                next_bytes = 4 + length;
                break;
            };
            taken += 4 + length;
            self.connection.receive(now, frame)?;
        }
        if now >= input.limited_until {
            let (origin, user) = (&self.context.origin, peer.user.as_str());
            self.connection.admit(|| {
                match admission.check_rate(origin, &version.state, user) {
                    Ok(()) => requests += 1,
                    Err(refusal) => input.limited_until = retry_time(now, refusal),
                }
                now >= input.limited_until
            });
        }
        replica.metrics.zookeeper_requests.increment(requests);
        input.bytes.drain(..taken);
        shrink(&mut input.bytes);
        input.count(now, self.connection.queued_bytes() + next_bytes);
        let may_read = now >= input.paused_until && self.connection.has_room();
        if may_read {
            // It grows while the client sends faster than it is read.
            let wanted = (2 * taken).clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_KEPT / 2);
            input.bytes.reserve(wanted);
        }
        Ok(may_read)
    }

    fn advance(&mut self, now: Time) -> Result<Time, Ended> {
        let Accepted {
            replica,
            port,
            peer,
            ..
        } = self.accepted;
        let (had_session, before) = (self.connection.session().is_some(), self.output.bytes.len());
        let (advanced, watches, timeout_ms) =
            port.hub.with(&replica.publisher, |state, watches| {
                let is_full = port.is_full(state);
                let mut view = View {
                    state,
                    watches,
                    is_full,
                };
                // The lock may have taken long, and an old time would let the connection speak
                // late.
                let now = now.max(clock::now());
                let advanced = self.connection.advance(now, &mut view, &mut self.output);
                let session = self.connection.session();
                let timeout_ms = session.and_then(|key| Some(state.session(key.id)?.ttl_ms));
                (advanced, watches.count_of(peer.id), timeout_ms)
            });
        // Keep-alives pass the log, so nothing else shows that reads and events are old. The limit
        // outlasts a change of the leader.
        let lag_max = timeout_ms.map(|ms| WATCH_LAG_MAX.max(Duration::from_millis(ms / 2)));
        if lag_max.is_some_and(|max| replica.contact.check_lag(max).is_err()) {
            return Err(Ended::Lags);
        }
        let (admission, unsent) = (&replica.calls.admission, self.output.bytes.len());
        if !had_session
            && self.connection.session().is_some()
            && admission.memory.allows(Use::VitalConnection)
        {
            self.accepted.slot.protect_within_share(peer.address.ip());
        }
        let siblings = std::mem::replace(&mut self.watches, watches);
        let has_memory = (watches <= siblings || admission.check(Use::Watch { siblings }).is_ok())
            && admission.check(Use::Answer(unsent - before)).is_ok();
        if !has_memory {
            return Err(Ended::NoMemory);
        }
        if unsent < COUNTED_BYTES {
            self.unsent = None;
        } else if (self.unsent.as_ref()).is_none_or(|counted| counted.bytes() != unsent) {
            self.unsent = Some(self.accepted.footprint.count_unsent(unsent));
        }
        Ok(advanced?)
    }
}

impl Drop for Driver<'_> {
    fn drop(&mut self) {
        let Accepted { port, peer, .. } = self.accepted;
        (port.hub).leave(peer.id, |watches| self.connection.release(watches));
    }
}

fn retry_time(now: Time, refusal: Overloaded) -> Time {
    now + Duration::from_millis(refusal.retry_after_ms)
}

impl Input {
    /// Counts the requests that wait or are arriving against the memory for calls.
    fn count(&mut self, now: Time, bytes: usize) {
        if now >= self.paused_until {
            self.intake.clear();
            if bytes >= SMALL_REQUEST_BYTES
                && let Err(refusal) = self.intake.grow_to(bytes)
            {
                self.intake.clear();
                self.paused_until = retry_time(now, refusal);
            }
        }
    }
}

fn shrink(buffer: &mut Vec<u8>) {
    if buffer.is_empty() && buffer.capacity() > BUFFER_BYTES_KEPT {
        *buffer = Vec::new();
    }
}
