//! A small blocking client on a stream that the caller has opened. It neither reconnects nor pings
//! by itself.

use std::collections::VecDeque;
use std::io::{self, BufReader, Read, Write};

use quorate_coord::tree::Zxid;

use crate::wire::{
    Code, Hello, Malformed, Reply, ReplyHeader, Request, WatchEvent, Welcome, XID_AUTH, XID_EVENT,
    XID_PING, XID_SET_WATCHES, frame_length,
};

/// The names of a znode's children come in one frame, however many they are.
const REPLY_BYTES_MAX: usize = 1 << 30;

/// Why a connection is of no further use. Writes without a reply may have been applied.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The connection broke, was closed, or timed out.
    #[error("the connection failed")]
    Io(#[from] io::Error),
    /// The server speaks another protocol.
    #[error("the server's answer is not in ZooKeeper's protocol")]
    Malformed(#[from] Malformed),
    /// The server does not know the session, or the password is wrong.
    #[error("the session has expired")]
    Expired,
    /// A reply came out of order.
    #[error("the server answered xid {found}, which is not the next request")]
    UnexpectedXid {
        /// The reply's xid.
        found: i32,
    },
}

/// A frame from the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Incoming {
    /// The reply to the oldest request without one.
    Reply(ReplyHeader, Result<Reply, Code>),
    /// A watch has fired.
    Event(WatchEvent),
    /// The reply to a ping, which may overtake others.
    Pong,
}

impl Incoming {
    /// Decodes a frame. `awaited` is the oldest request without a reply, with its xid.
    ///
    /// # Errors
    /// The frame is malformed, or answers another request.
    pub fn decode(frame: &[u8], awaited: Option<(i32, &Request)>) -> Result<Self, ClientError> {
        Self::decode_for(frame, awaited.map(|(xid, request)| (xid, request.opcode())))
    }

    fn decode_for(frame: &[u8], awaited: Option<(i32, i32)>) -> Result<Self, ClientError> {
        let (header, body) = ReplyHeader::decode(frame)?;
        Ok(match (header.xid, awaited, body) {
            (XID_PING, ..) => Self::Pong,
            (XID_EVENT, _, Ok(body)) => Self::Event(WatchEvent::decode(header.zxid, body)?),
            (xid, Some((awaited, opcode)), body) if xid == awaited => match body {
                Ok(body) => Self::Reply(header, Ok(Reply::decode(body, opcode)?)),
                Err(code) => Self::Reply(header, Err(code)),
            },
            (found, ..) => return Err(ClientError::UnexpectedXid { found }),
        })
    }
}

/// One connection. [`send`](Self::send) any number of requests, then [`receive`](Self::receive)
/// their replies in order; or [`call`](Self::call) one at a time.
#[derive(Debug)]
pub struct Client<S> {
    stream: BufReader<S>,
    welcome: Welcome,
    zxid_seen: Zxid,
    xid_last: i32,
    /// The xid and the opcode of each request without a reply.
    awaited: VecDeque<(i32, i32)>,
    unsent: Vec<u8>,
    /// The events that [`reply`](Self::reply) and [`call`](Self::call) have passed over.
    pub events: Vec<WatchEvent>,
}

fn read_frame(stream: &mut impl Read) -> Result<Vec<u8>, ClientError> {
    let mut first = [0; 4];
    stream.read_exact(&mut first)?;
    let mut frame = vec![0; frame_length(first, REPLY_BYTES_MAX)?];
    stream.read_exact(&mut frame)?;
    Ok(frame)
}

impl<S: Read + Write> Client<S> {
    /// Opens or resumes a session.
    ///
    /// # Errors
    /// The server did not accept it.
    pub fn connect(mut stream: S, hello: &Hello) -> Result<Self, ClientError> {
        let mut unsent = Vec::new();
        hello.encode(&mut unsent);
        stream.write_all(&unsent)?;
        stream.flush()?;
        unsent.clear();
        let mut stream = BufReader::with_capacity(64 << 10, stream);
        let welcome = Welcome::decode(&read_frame(&mut stream)?)?;
        if welcome.timeout_ms <= 0 {
            return Err(ClientError::Expired);
        }
        Ok(Self {
            stream,
            welcome,
            zxid_seen: hello.zxid_seen,
            xid_last: 0,
            awaited: VecDeque::new(),
            unsent,
            events: Vec::new(),
        })
    }

    /// The session and its timeout.
    pub fn welcome(&self) -> &Welcome {
        &self.welcome
    }

    /// The handshake that resumes this session on another connection.
    pub fn resumption(&self) -> Hello {
        Hello {
            zxid_seen: self.zxid_seen,
            session: self.welcome.session,
            password: self.welcome.password.clone(),
            ..Hello::new(self.welcome.timeout_ms)
        }
    }

    /// How many requests have no reply yet. Pings do not count.
    pub fn in_flight(&self) -> usize {
        self.awaited.len()
    }

    /// Queues a request. It is sent when the client next has to wait for the server.
    pub fn send(&mut self, request: &Request) {
        let xid = match request {
            Request::Ping => return request.encode(XID_PING, &mut self.unsent),
            Request::Auth { .. } => XID_AUTH,
            Request::SetWatches(_) => XID_SET_WATCHES,
            _ => {
                self.xid_last = self.xid_last.checked_add(1).unwrap_or(1);
                self.xid_last
            }
        };
        request.encode(xid, &mut self.unsent);
        self.awaited.push_back((xid, request.opcode()));
    }

    /// Sends the queued requests.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn flush(&mut self) -> Result<(), ClientError> {
        if !self.unsent.is_empty() {
            self.stream.get_mut().write_all(&self.unsent)?;
            self.stream.get_mut().flush()?;
            self.unsent.clear();
        }
        Ok(())
    }

    /// Waits for the next frame.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn receive(&mut self) -> Result<Incoming, ClientError> {
        if self.stream.buffer().is_empty() {
            self.flush()?;
        }
        let frame = read_frame(&mut self.stream)?;
        let incoming = Incoming::decode_for(&frame, self.awaited.front().copied())?;
        if let Incoming::Reply(header, _) = &incoming {
            self.awaited.pop_front();
            self.zxid_seen = self.zxid_seen.max(header.zxid);
        }
        Ok(incoming)
    }

    /// Waits for the next reply, and keeps the events before it.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn reply(&mut self) -> Result<Result<Reply, Code>, ClientError> {
        loop {
            match self.receive()? {
                Incoming::Reply(_, result) => return Ok(result),
                Incoming::Event(event) => self.events.push(event),
                Incoming::Pong => {}
            }
        }
    }

    /// Sends a request other than a ping, and waits for the next reply.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn call(&mut self, request: &Request) -> Result<Result<Reply, Code>, ClientError> {
        self.send(request);
        self.reply()
    }
}
