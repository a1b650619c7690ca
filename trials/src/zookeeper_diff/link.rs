//! One connection to one side. Unlike the crate's client, it can send any bytes.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use quorate_zookeeper::Incoming;
use quorate_zookeeper::tree::Zxid;
use quorate_zookeeper::wire::{
    Code, Hello, Reply, Request, WatchEvent, Welcome, XID_AUTH, XID_PING, XID_SET_WATCHES,
    frame_length,
};

/// How long a server may keep silent.
const TIMEOUT: Duration = Duration::from_secs(20);
/// ZooKeeper's answer to a request that has caused an exception.
pub(super) const MARSHALLING_ERROR: Code = Code(-5);

/// A request to send.
#[derive(Clone, Debug)]
pub(super) struct Op {
    /// Its row in the report.
    pub(super) name: &'static str,
    pub(super) request: Request,
    pub(super) edit: Option<Edit>,
}

/// Turns a request's frame into one that [`Request`] cannot express.
#[derive(Clone, Debug)]
pub(super) enum Edit {
    Opcode(i32),
    Append(Vec<u8>),
    /// Fills the frame up to this length.
    Pad(usize),
    /// Drops the last byte.
    Truncate,
    /// Claims this length, and sends nothing more.
    Length(i32),
}

impl Op {
    pub(super) fn new(name: &'static str, request: Request) -> Self {
        let edit = None;
        Self {
            name,
            request,
            edit,
        }
    }

    pub(super) fn edited(self, edit: Edit) -> Self {
        let edit = Some(edit);
        Self { edit, ..self }
    }

    fn opcode(&self) -> i32 {
        if let Some(Edit::Opcode(opcode)) = self.edit {
            return opcode;
        }
        let mut frame = Vec::new();
        self.request.encode(0, &mut frame);
        i32::from_be_bytes(*frame[8..].first_chunk().expect("a request has an opcode"))
    }

    fn xid(&self, position: usize) -> i32 {
        match self.request {
            Request::Ping => XID_PING,
            Request::Auth { .. } => XID_AUTH,
            Request::SetWatches(_) => XID_SET_WATCHES,
            _ => position as i32 + 1,
        }
    }

    fn frame(&self, position: usize) -> Vec<u8> {
        let mut frame = Vec::new();
        self.request.encode(self.xid(position), &mut frame);
        match &self.edit {
            None => {}
            Some(Edit::Opcode(opcode)) => frame[8..12].copy_from_slice(&opcode.to_be_bytes()),
            Some(Edit::Append(bytes)) => frame.extend(bytes),
            Some(Edit::Pad(length)) => frame.resize(4 + length, 0),
            Some(Edit::Truncate) => frame.truncate(frame.len() - 1),
            Some(Edit::Length(length)) => return length.to_be_bytes().to_vec(),
        }
        let length = frame.len() as i32 - 4;
        frame[..4].copy_from_slice(&length.to_be_bytes());
        frame
    }
}

/// What came from a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Seen {
    Welcome(Welcome),
    /// The request's position, the header's zxid, and the result.
    Reply(usize, Zxid, Result<Reply, Code>),
    Event(WatchEvent),
    /// A frame out of turn, or with other bytes than our encoder would write.
    Unexpected(Vec<u8>),
    Closed,
    Silent,
}

#[derive(Debug)]
pub(super) struct Link(BufReader<TcpStream>);

impl Link {
    /// Sends a handshake, and returns its answer.
    pub(super) fn open(address: &str, hello: &Hello) -> io::Result<(Self, Seen)> {
        let mut stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut bytes = Vec::new();
        hello.encode(&mut bytes);
        stream.write_all(&bytes)?;
        let mut link = Self(BufReader::new(stream));
        let seen = link.frame().map(|frame| match Welcome::decode(&frame) {
            Ok(welcome) => Seen::Welcome(welcome),
            Err(_) => Seen::Unexpected(frame),
        });
        Ok((link, seen.unwrap_or_else(|end| end)))
    }

    /// Sends requests at once. [`Self::receive`] reports a broken connection.
    pub(super) fn send(&mut self, ops: &[Op]) {
        let frames = ops.iter().enumerate().flat_map(|(at, op)| op.frame(at));
        drop(self.0.get_mut().write_all(&Vec::from_iter(frames)));
    }

    /// Waits until the server sends something by itself.
    pub(super) fn await_frame(&mut self) {
        drop(self.0.fill_buf());
    }

    /// Waits for the end of a connection that has nothing more to get.
    pub(super) fn await_end(&mut self) -> Seen {
        self.frame().map_or_else(|end| end, Seen::Unexpected)
    }

    /// The replies to these requests, and the events before the last one. Pongs are only counted.
    pub(super) fn receive(&mut self, ops: &[Op]) -> Vec<Seen> {
        let (pings, mut awaited): (Vec<_>, Vec<_>) =
            (ops.iter().enumerate().rev()).partition(|(_, op)| op.request == Request::Ping);
        let (mut pings, mut all) = (pings.len(), Vec::new());
        while pings > 0 || !awaited.is_empty() {
            let mut frame = match self.frame() {
                Ok(frame) => frame,
                Err(end) => return [all, vec![end]].concat(),
            };
            let next =
                (awaited.last()).map(|(at, op)| (op.xid(*at), Request::Unknown(op.opcode())));
            let next = next.as_ref().map(|(xid, request)| (*xid, request));
            let mut encoded = Vec::new();
            let seen = match Incoming::decode(&frame, next) {
                Ok(Incoming::Pong) if pings > 0 => {
                    pings -= 1;
                    continue;
                }
                Ok(Incoming::Reply(header, result)) => {
                    header.encode(&result, &mut encoded);
                    if result == Err(MARSHALLING_ERROR) {
                        // ZooKeeper appends as much of the body as it has.
                        frame.truncate(encoded.len() - 4);
                    }
                    let (at, _) = awaited.pop().expect("its xid has matched");
                    Some(Seen::Reply(at, header.zxid, result))
                }
                Ok(Incoming::Event(event)) => {
                    event.encode(&mut encoded);
                    Some(Seen::Event(event))
                }
                Ok(Incoming::Pong) | Err(_) => None,
            };
            match seen.filter(|_| encoded[4..] == frame) {
                Some(seen) => all.push(seen),
                None => return [all, vec![Seen::Unexpected(frame)]].concat(),
            }
        }
        let is_last = match all.last() {
            Some(Seen::Reply(_, _, Err(Code::UNIMPLEMENTED | Code::AUTH_FAILED))) => true,
            _ => ops.last().is_some_and(|op| op.request == Request::Close),
        };
        all.extend(is_last.then(|| self.await_end()));
        all
    }

    fn frame(&mut self) -> Result<Vec<u8>, Seen> {
        let end = |error: io::Error| match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => Seen::Silent,
            _ => Seen::Closed,
        };
        let mut first = [0; 4];
        self.0.read_exact(&mut first).map_err(end)?;
        let length = frame_length(first, 1 << 24).map_err(|_| Seen::Unexpected(first.to_vec()))?;
        let mut frame = vec![0; length];
        self.0.read_exact(&mut frame).map_err(end)?;
        Ok(frame)
    }
}
