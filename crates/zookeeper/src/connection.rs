//! One client's connection to one server, from its handshake to its end.
//!
//! The connection outlives a change of the servers' leader: it repeats its calls, and keeps silent
//! meanwhile (docs/internals/zookeeper.md#connections).

mod call;
mod handshake;
mod identities;
mod lease;
mod reads;
mod serving;

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use quorate_coord::tree::{Id, TREE_SCOPE, Zxid};
use quorate_coord::{Command, Rejection, RequestKey, State};
use quorate_replica::{Refusal, Response};
use quorate_types::{Action, Principal, SessionKey, Time};

use self::handshake::Handshake;
pub use self::identities::digest_of;
use self::serving::Serving;
use crate::watches::{ConnectionId, Watches};
use crate::wire::{Hello, Malformed, Request};

/// The shortest session timeout, as in ZooKeeper's default configuration.
pub const TIMEOUT_MS_MIN: u64 = 4_000;
/// ZooKeeper's default for the longest one.
pub const TIMEOUT_MS_MAX: u64 = 40_000;
/// How long a client may take to send its handshake.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// With this many unanswered requests, or bytes of them, the connection takes no more.
const QUEUE_REQUESTS_MAX: usize = 4_096;
const QUEUE_BYTES_MAX: usize = 1 << 20;

/// What the server knows about a connection when it has accepted it.
#[derive(Clone, Debug)]
pub struct Peer {
    /// Unique at this server.
    pub id: ConnectionId,
    /// The client's address.
    pub address: SocketAddr,
    /// The user in whose name its commands are proposed.
    pub user: Principal,
    /// The subject of its verified certificate, as RFC 2253 writes it.
    pub subject: Option<String>,
    /// The digest login that no ACL binds.
    pub super_user: Option<Id>,
    /// Random bytes: the password, if it opens a session.
    pub password: [u8; 16],
    /// The longest timeout that such a session gets.
    pub timeout_ms_max: u64,
}

/// One version of the state, and the watches, which have seen all events up to it and no others.
pub struct View<'a> {
    /// The version.
    pub state: &'a State,
    /// The server's watches.
    pub watches: &'a mut Watches,
    /// Whether the server's quota is used up.
    pub is_full: bool,
}

/// A call to the replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Pass its response to [`Connection::on_response`].
    Read,
    /// Propose it as the peer's user, and pass its response to [`Connection::on_response`].
    Propose(RequestKey, Box<Command>),
    /// Pass its response to [`Connection::on_keep_alive`]. Several may be under way.
    KeepAlive {
        /// The session.
        session: SessionKey,
        /// Comes back in the response.
        seq: u64,
    },
}

/// What a connection wants done.
#[derive(Debug, Default)]
pub struct Output {
    /// For the client. Remove what was sent: the connection pauses while many bytes are left.
    pub bytes: Vec<u8>,
    /// For the replica.
    pub calls: Vec<Call>,
}

/// Why a connection has ended. The protocol cannot tell the client, which simply reconnects.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Closed {
    /// The client has closed its session.
    #[error("the client has closed its session")]
    ByClient,
    /// The session has expired, was revoked, or never was.
    #[error("the session has ended")]
    SessionEnded,
    /// The client has resumed its session elsewhere.
    #[error("the session has moved to another connection")]
    SessionMoved,
    /// It sent something that is no message.
    #[error("{0}")]
    Malformed(#[from] Malformed),
    /// It sent no handshake.
    #[error("the client sent no handshake in time")]
    NoHello,
    /// It asked for something that is not offered.
    #[error("the client asked for {0}, which is not supported")]
    Unsupported(&'static str),
    /// It was a client of another cluster.
    #[error(
        "the client has seen zxid {:#x}, and the tree is at {:#x}: import its ensemble, or restart it",
        seen.0, reached.0
    )]
    AheadOfTree {
        /// The client's zxid.
        seen: Zxid,
        /// The tree's.
        reached: Zxid,
    },
    /// Its user lacks the role, or its command was refused.
    #[error("{0}")]
    Rejected(Box<Rejection>),
    /// The cluster cannot serve the protocol yet.
    #[error("{0}")]
    Refused(Refusal),
    /// No leader has answered. Another server may reach one.
    #[error("no leader has answered in time{}", .0.map(|why| format!(": {why}")).unwrap_or_default())]
    Unanswered(Option<Refusal>),
    /// It could not be given all events.
    #[error("the client reads its events too slowly, or this server had to load a snapshot")]
    MissedEvents,
}

impl From<Rejection> for Closed {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::UnknownSession { .. } | Rejection::SessionRevoked { .. } => {
                Self::SessionEnded
            }
            Rejection::TreeSessionMoved | Rejection::RequestOutOfOrder { .. } => Self::SessionMoved,
            other => Self::Rejected(Box::new(other)),
        }
    }
}

/// Requests that have arrived, in order, with their xids and sizes.
#[derive(Debug, Default)]
struct Inbox {
    requests: VecDeque<(i32, Request, usize)>,
    bytes: usize,
    /// How many of the last ones wait for the rate limit.
    unadmitted: usize,
    /// Pings are answered out of turn, or a slow write would end the session.
    pings: usize,
    heard_at: Time,
}

impl Inbox {
    fn has_next(&self) -> bool {
        self.requests.len() > self.unadmitted
    }

    fn pop_if(&mut self, wanted: impl FnOnce(&Request, usize) -> bool) -> Option<(i32, Request)> {
        if !self.has_next() {
            return None;
        }
        let next = self.requests.pop_front_if(|next| wanted(&next.1, next.2));
        let (xid, request, bytes) = next?;
        self.bytes -= bytes;
        Some((xid, request))
    }
}

#[derive(Debug)]
enum Stage {
    AwaitsHello { until: Time },
    Handshake(Box<Handshake>),
    Serving(Box<Serving>),
}

/// Pass it each frame by [`receive`](Self::receive) and [`admit`](Self::admit), and each response by
/// [`on_response`](Self::on_response) or [`on_keep_alive`](Self::on_keep_alive). Call
/// [`advance`](Self::advance) after any of these, when output was sent, when [`Watches`] wakes the
/// connection, and at the time that it has returned. After an error, send the output that is left,
/// close the socket, and call [`release`](Self::release).
#[derive(Debug)]
pub struct Connection {
    peer: Peer,
    stage: Stage,
    inbox: Inbox,
}

impl Connection {
    /// A connection that has just been accepted.
    #[must_use]
    pub fn new(peer: Peer, now: Time) -> Self {
        let until = now + HELLO_TIMEOUT;
        Self {
            peer,
            stage: Stage::AwaitsHello { until },
            inbox: Inbox::default(),
        }
    }

    /// The session that it serves.
    #[must_use]
    pub fn session(&self) -> Option<SessionKey> {
        match &self.stage {
            Stage::Serving(serving) => Some(serving.session()),
            _ => None,
        }
    }

    /// Whether it takes more frames.
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.inbox.requests.len() < QUEUE_REQUESTS_MAX && self.inbox.bytes < QUEUE_BYTES_MAX
    }

    /// The size of the requests that wait.
    #[must_use]
    pub fn queued_bytes(&self) -> usize {
        self.inbox.bytes
    }

    /// Whether it has requests to carry out. Those of a client that has hung up still count: some
    /// clients close their session without waiting for the reply.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        matches!(&self.stage, Stage::Serving(serving) if serving.has_call() || self.inbox.has_next())
    }

    /// Takes a frame without its length.
    ///
    /// # Errors
    /// The frame is malformed.
    pub fn receive(&mut self, now: Time, frame: &[u8]) -> Result<(), Closed> {
        self.inbox.heard_at = now;
        if let Stage::AwaitsHello { .. } = self.stage {
            let handshake = Handshake::new(Hello::decode(frame)?, &self.peer, now);
            self.stage = Stage::Handshake(Box::new(handshake));
            return Ok(());
        }
        let (xid, request) = Request::decode(frame)?;
        if request == Request::Ping {
            self.inbox.pings += 1;
            return Ok(());
        }
        self.inbox.bytes += frame.len();
        self.inbox.unadmitted += 1;
        self.inbox.requests.push_back((xid, request, frame.len()));
        Ok(())
    }

    /// Lets the received requests go on, in order, as long as the rate limit allows one more. Pings
    /// need no admission.
    pub fn admit(&mut self, mut allows: impl FnMut() -> bool) {
        while self.inbox.unadmitted > 0 && allows() {
            self.inbox.unadmitted -= 1;
        }
    }

    /// Takes the response to a read or a proposal. It has an effect once a [`View`] includes the
    /// response's index.
    pub fn on_response(&mut self, now: Time, response: Response) {
        match &mut self.stage {
            Stage::AwaitsHello { .. } => unreachable!("no call was made"),
            Stage::Handshake(handshake) => handshake.on_response(now, response),
            Stage::Serving(serving) => serving.on_response(now, response),
        }
    }

    /// Takes the response to a keep-alive.
    pub fn on_keep_alive(&mut self, now: Time, response: &Response) {
        if let Stage::Serving(serving) = &mut self.stage {
            serving.on_keep_alive(now, response);
        }
    }

    /// Does all that can be done, and returns when to call it again at the latest.
    ///
    /// # Errors
    /// The connection has ended.
    pub fn advance(
        &mut self,
        now: Time,
        view: &mut View<'_>,
        out: &mut Output,
    ) -> Result<Time, Closed> {
        loop {
            match &mut self.stage {
                Stage::AwaitsHello { until } if now >= *until => return Err(Closed::NoHello),
                Stage::AwaitsHello { until } => return Ok(*until),
                Stage::Handshake(handshake) => {
                    let Some(serving) = handshake.advance(now, &self.peer, view.state, out)? else {
                        return Ok(handshake.wake_at());
                    };
                    view.watches.attach(self.peer.id, serving.session().id);
                    self.stage = Stage::Serving(Box::new(serving));
                }
                Stage::Serving(serving) => {
                    check_role(view.state, &self.peer.user)?;
                    return serving.advance(now, &mut self.inbox, view, out);
                }
            }
        }
    }

    /// Removes its watches. Its session stays until it expires, or is resumed.
    pub fn release(&self, watches: &mut Watches) {
        if let Some(session) = self.session() {
            watches.forget(self.peer.id, session.id);
        }
    }
}

/// Apply checks the same for each command. This also covers reads and events.
fn check_role(state: &State, user: &Principal) -> Result<(), Rejection> {
    (state.roles()).admit(user, Action::Contend, Some(TREE_SCOPE))
}
