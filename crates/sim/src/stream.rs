//! Messages between servers and clients: nodes use streams, callers send one request at a time.
//!
//! The server's side is minimal: it passes calls to the replica, and returns answers and
//! directives. Messages of a stream arrive in order unless a fault reorders them, and never after
//! the stream broke.

use std::time::Duration;

use quorate_coord::{DirectiveCursor, Event as CoordEvent, Place, SharedDirective};
use quorate_replica::{AppliedEntry, CallId, Refusal, Request, Response};
use quorate_types::{Directive, DirectiveSeq, LogIndex, SessionKey, StandingTenure};

use crate::clock::Moment;
use crate::plant::Plant;
use crate::world::{Event, World};

/// The sender of a message to a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sender {
    /// A node's process, over a stream.
    Node { node: usize, life: u32, stream: u64 },
    /// A caller's operation.
    Caller { caller: usize, operation: u64 },
}

/// Messages from clients.
#[derive(Clone, Debug)]
pub(crate) enum Up {
    /// Opens a stream, for an existing session if there is one.
    Attach { session: Option<SessionKey> },
    /// A keep-alive. A stray one goes to another server than the stream's.
    KeepAlive {
        session: SessionKey,
        seq: u64,
        stray: bool,
    },
    /// A node's request. `tag` matches answers to requests.
    Ask { tag: u64, request: Request },
    /// A caller's request. `floor` is the newest index acknowledged before it began.
    Call { floor: LogIndex, request: Request },
}

/// Messages from servers to nodes.
#[derive(Clone, Debug)]
pub(crate) enum Down {
    /// A keep-alive is answered.
    KeptAlive {
        seq: u64,
        ttl: Duration,
        directive_seq: DirectiveSeq,
    },
    /// The session is over.
    Gone { session: SessionKey },
    /// The next directive.
    Directive {
        session: SessionKey,
        directive: Directive,
    },
    /// The session's complete standing.
    Standing {
        session: SessionKey,
        directive_seq: DirectiveSeq,
        parts: Vec<StandingTenure>,
    },
    /// A request is answered.
    Answer { tag: u64, response: Response },
    /// The stream broke.
    HungUp,
}

/// The recipient of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Nobody awaits the answer.
    Nobody,
    /// A node waits for its keep-alive.
    KeepAlive { node: usize, life: u32, stream: u64 },
    /// A node waits for its request.
    Ask {
        node: usize,
        life: u32,
        stream: u64,
        tag: u64,
    },
    /// A caller waits.
    Caller {
        caller: usize,
        operation: u64,
        floor: LogIndex,
    },
    /// A node's request for its shards waits for a linearizable read.
    ShardPoll(crate::shard_polls::ShardPoll),
    /// The operator waits.
    Operator { asked: u64 },
    /// A client of a small world waits. The number is that of its call.
    SmallWorld(u64),
}

/// A node's stream at a server.
#[derive(Clone, Debug)]
pub(crate) struct Stream {
    pub(crate) node: usize,
    pub(crate) life: u32,
    pub(crate) id: u64,
    cursor: Option<DirectiveCursor>,
    answers_last: Moment,
    directives_last: Moment,
}

impl World {
    /// Sends a client's message to a server.
    pub(crate) fn send_up(&mut self, from: Sender, server: usize, message: Up) {
        if let Sender::Node { node, .. } = from
            && self.network.is_node_cut(node, server)
        {
            self.network.cut_off += 1;
            return;
        }
        if self.network.loses() {
            return;
        }
        let mut at = self.now + self.network.delay();
        let is_stray = matches!(message, Up::KeepAlive { stray: true, .. });
        if let Sender::Node { node, stream, .. } = from
            && !is_stray
        {
            // A stream is a connection, so messages do not overtake each other.
            at = self.nodes[node].said_last(stream, at);
        }
        self.at(
            at,
            Event::Up {
                server,
                from,
                message: Box::new(message),
            },
        );
    }

    pub(crate) fn on_up(&mut self, server: usize, from: Sender, message: Box<Up>) {
        if self.servers[server].running.is_none() {
            // Connection refused: certainly nothing was done.
            match from {
                Sender::Node { node, life, stream } => self.hang_up(server, node, life, stream),
                Sender::Caller { caller, operation } => {
                    let response = Response::Refused(Refusal::NoLeader);
                    self.answer_caller(server, caller, operation, response);
                }
            }
            return;
        }
        if let Some(waiting) = &mut self.servers[server].paused {
            waiting.push_back(Event::Up {
                server,
                from,
                message,
            });
            return;
        }
        if !self.serves(server) {
            // The server refuses, and the client tries another one.
            match from {
                Sender::Node { node, life, stream } => self.hang_up(server, node, life, stream),
                Sender::Caller { caller, operation } => {
                    let response = Response::Refused(Refusal::Witness);
                    self.answer_caller(server, caller, operation, response);
                }
            }
            return;
        }
        if let Sender::Node { node, life, stream } = from
            && !matches!(
                *message,
                Up::Attach { .. } | Up::KeepAlive { stray: true, .. }
            )
            && !self
                .running(server)
                .expect("it is running")
                .streams
                .iter()
                .any(|known| known.id == stream)
        {
            // The stream's first message was lost, or the stream broke. Streams are connections,
            // which cannot lose single messages.
            self.hang_up(server, node, life, stream);
            return;
        }
        match (from, *message) {
            (Sender::Node { node, life, stream }, Up::Attach { session }) => {
                self.attach(server, node, life, stream, session);
            }
            (Sender::Node { node, life, stream }, Up::KeepAlive { session, seq, .. }) => {
                let origin = Origin::KeepAlive { node, life, stream };
                self.call(server, origin, Request::KeepAlive { session, seq });
            }
            (Sender::Node { node, life, stream }, Up::Ask { tag, request }) => {
                self.call(
                    server,
                    Origin::Ask {
                        node,
                        life,
                        stream,
                        tag,
                    },
                    request,
                );
            }
            (Sender::Caller { caller, operation }, Up::Call { floor, request }) => {
                if self.is_planted(Plant::ReadWithoutRound) && request == Request::Read {
                    let index = self
                        .running(server)
                        .expect("it is running")
                        .replica
                        .applied();
                    let verdict = self.checkers.reads.on_answer(server, floor, index, index);
                    self.judge(verdict);
                    self.read_key(server, caller, operation);
                    self.answer_caller(server, caller, operation, Response::ReadAt { index });
                    return;
                }
                self.call(
                    server,
                    Origin::Caller {
                        caller,
                        operation,
                        floor,
                    },
                    request,
                );
            }
            (from, message) => unreachable!("{from:?} says {message:?}"),
        }
    }

    /// Opens a stream, and tells the node its standing as far as this server knows it.
    fn attach(
        &mut self,
        server: usize,
        node: usize,
        life: u32,
        id: u64,
        session: Option<SessionKey>,
    ) {
        let running = self.running(server).expect("it is running");
        running.streams.retain(|stream| stream.node != node);
        running.streams.push(Stream {
            node,
            life,
            id,
            cursor: session.map(DirectiveCursor::new),
            answers_last: Moment::default(),
            directives_last: Moment::default(),
        });
        self.send_standing(server, id);
    }

    fn send_standing(&mut self, server: usize, id: u64) {
        let running = self.running(server).expect("it is running");
        let state = running.replica.state();
        let Some(stream) = running.streams.iter_mut().find(|stream| stream.id == id) else {
            return;
        };
        let (node, life) = (stream.node, stream.life);
        // A server that lags may not know the session yet. It sends the directives once it does.
        let Some(cursor) = &mut stream.cursor else {
            return;
        };
        let Some(standing) = cursor.start(state.group_reader()) else {
            return;
        };
        let message = Down::Standing {
            session: cursor.session(),
            directive_seq: standing.directive_seq,
            parts: standing.parts,
        };
        self.send_down(server, node, life, id, message);
    }

    fn send_down(&mut self, server: usize, node: usize, life: u32, id: u64, message: Down) {
        let cut = self.network.is_node_cut(node, server);
        if cut || self.network.loses() {
            self.network.cut_off += u64::from(cut);
            if matches!(message, Down::Directive { .. } | Down::Standing { .. }) {
                // A lost message breaks the connection.
                let running = self.running(server).expect("it is running");
                running.streams.retain(|stream| stream.id != id);
                self.hang_up(server, node, life, id);
            }
            return;
        }
        let mut at = self.now + self.network.delay();
        let late = self.servers[server].directives_late;
        let ordered = !late.is_zero() && matches!(message, Down::Directive { .. });
        if ordered {
            let by = self
                .random
                .u64(0..=u64::try_from(late.as_nanos()).expect("short"));
            at = at + Duration::from_nanos(by);
        }
        if let Some(running) = self.running(server)
            && let Some(stream) = running.streams.iter_mut().find(|stream| stream.id == id)
        {
            let last = if matches!(message, Down::Directive { .. }) {
                &mut stream.directives_last
            } else {
                &mut stream.answers_last
            };
            at = at.max(*last + Duration::from_nanos(1));
            *last = at;
            if !matches!(message, Down::Directive { .. }) && late.is_zero() {
                // Later messages of the stream must not overtake a directive.
                at = at.max(stream.directives_last + Duration::from_nanos(1));
                stream.answers_last = at;
            }
        }
        self.at(
            at,
            Event::Down {
                node,
                life,
                stream: id,
                message: Box::new(message),
            },
        );
    }

    /// Tells a node that its stream broke.
    pub(crate) fn hang_up(&mut self, server: usize, node: usize, life: u32, stream: u64) {
        if self.network.is_node_cut(node, server) {
            return;
        }
        let at = self.now + self.network.delay();
        self.at(
            at,
            Event::Down {
                node,
                life,
                stream,
                message: Box::new(Down::HungUp),
            },
        );
    }

    /// Breaks the streams of all nodes at once.
    pub(crate) fn break_streams(&mut self) -> usize {
        let mut broken = 0;
        for server in 0..self.servers.len() {
            let Some(running) = self.running(server) else {
                continue;
            };
            for stream in std::mem::take(&mut running.streams) {
                broken += 1;
                self.hang_up(server, stream.node, stream.life, stream.id);
            }
        }
        broken
    }

    /// Sends the directives of newly applied entries to the nodes connected here.
    pub(crate) fn tell_nodes(&mut self, server: usize, applied: &[AppliedEntry], reset: bool) {
        let running = self.running(server).expect("it is running");
        if running.streams.is_empty() {
            return;
        }
        if reset {
            for id in running
                .streams
                .iter()
                .map(|stream| stream.id)
                .collect::<Vec<_>>()
            {
                self.send_standing(server, id);
            }
            return;
        }
        for entry in applied {
            for event in &entry.events {
                if let CoordEvent::Directive { session, directive } = event {
                    self.tell_directive(server, *session, directive);
                }
            }
        }
    }

    fn tell_directive(&mut self, server: usize, session: SessionKey, directive: &SharedDirective) {
        let running = self.running(server).expect("it is running");
        let listens = |cursor: &DirectiveCursor| cursor.session() == session;
        let mut streams = running.streams.iter_mut();
        let Some(stream) = streams.find(|stream| stream.cursor.as_ref().is_some_and(listens))
        else {
            return;
        };
        let (node, life, id) = (stream.node, stream.life, stream.id);
        let cursor = stream.cursor.as_mut().expect("it listens");
        match cursor.place(directive.seq) {
            Place::Known => {}
            Place::Next => {
                let directive = directive.into();
                let message = Down::Directive { session, directive };
                self.send_down(server, node, life, id, message);
            }
            Place::Gap => self.send_standing(server, id),
        }
    }

    /// Sends the replica's answer to the client that waits for it.
    pub(crate) fn answer(&mut self, server: usize, call: CallId, mut response: Response) {
        let now = self.now;
        self.trace.note(now, 5, [server as u64, call.0, 0], || {
            format!("s{} answers {call:?}: {response:?}", server + 1)
        });
        let running = self.running(server).expect("it is running");
        let applied = running.replica.applied();
        let Some(origin) = running.origins.remove(&call) else {
            return;
        };
        if self.is_planted(Plant::UnknownAsApplied) && response == Response::Unknown {
            let outcome = Ok(quorate_coord::Reply::Done {
                revision: quorate_types::Revision(0),
            });
            response = Response::Applied {
                outcome,
                index: applied.next(),
            };
        }
        match origin {
            Origin::Nobody => {}
            Origin::SmallWorld(call) => self.tap_answer(call, response),
            Origin::ShardPoll(poll) => self.on_shard_poll_read(server, poll, &response),
            Origin::Operator { asked } => self.operator_answered(server, asked, &response),
            Origin::KeepAlive { node, life, stream } => {
                let message = match response {
                    Response::KeptAlive {
                        seq,
                        ttl_ms,
                        directive_seq,
                        ..
                    } => {
                        self.stats.keep_alives += 1;
                        Down::KeptAlive {
                            seq,
                            ttl: Duration::from_millis(ttl_ms),
                            directive_seq,
                        }
                    }
                    Response::SessionGone { session, .. } => Down::Gone { session },
                    // There is no leader. The node will try again by itself.
                    _ => return,
                };
                self.send_down(server, node, life, stream, message);
            }
            Origin::Ask {
                node,
                life,
                stream,
                tag,
            } => {
                self.send_down(server, node, life, stream, Down::Answer { tag, response });
            }
            Origin::Caller {
                caller,
                operation,
                floor,
            } => {
                if let Response::ReadAt { index } = response {
                    let verdict = self.checkers.reads.on_answer(server, floor, index, applied);
                    self.judge(verdict);
                    self.read_key(server, caller, operation);
                }
                self.answer_caller(server, caller, operation, response);
            }
        }
    }

    fn answer_caller(&mut self, server: usize, caller: usize, operation: u64, response: Response) {
        if self.network.loses() {
            return;
        }
        let at = self.now + self.network.delay();
        self.at(
            at,
            Event::Answer {
                caller,
                operation,
                server,
                response: Box::new(response),
            },
        );
    }
}
