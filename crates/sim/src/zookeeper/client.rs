//! A client with the timing of ZooKeeper's Java client, or of kazoo. It pipelines writes and reads
//! of its own znode, watches two shared ones, and competes for a lock as Curator does: it holds the
//! lock only while it is connected.

use std::collections::VecDeque;
use std::rc::Rc;

use fastrand::Rng;
use quorate_zookeeper::Incoming;
use quorate_zookeeper::tree::{Create, Write, Written, Zxid};
use quorate_zookeeper::wire::{
    Code, Hello, Read, ReadKind, Reply, Request, SetWatches, WatchEvent, WatchMode, Welcome,
    XID_PING,
};

use super::TIMEOUT_MS;
use super::checkers::{Fault, OneShot, Order, Persistent, connections_outlive_leaders};
use super::link::{Packet, SharedLink};
use super::port::Port;
use crate::stores::Counts;

const LOCK: &str = "/lock";
const ONE_SHOT: &str = "/once";
const PERSISTENT: &str = "/always";
/// After sending nothing for this long, kazoo pings; or it gives up, if its last ping has no reply.
/// It draws a time between these two after each request.
const KAZOO_IDLE_MS: [u64; 2] = [TIMEOUT_MS / 3 - 400, TIMEOUT_MS / 3 - 10];

/// What a request is for.
#[derive(Clone, Copy, Debug)]
enum Purpose {
    WriteOwn(u64),
    /// With the last value that was sent before.
    ReadOwn(u64),
    OneShot {
        sets_watch: bool,
    },
    ReadPersistent,
    /// Finds out who holds the lock, or tries to take it.
    Lock,
    Unlock,
    Close,
    Other,
}

struct Socket {
    link: SharedLink,
    server: usize,
    is_welcome: bool,
    /// Whether the link or the client has had a fault, which excuses the loss of the connection.
    is_struck: bool,
    has_seen_new_leader: bool,
    opened_ms: u64,
    sent_ms: u64,
    heard_ms: u64,
    /// When the next ping is due.
    ping_ms: u64,
    awaits_pong: bool,
    awaited: VecDeque<(i32, Request, Purpose)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lock {
    Free,
    /// A request about it is under way, or was when the connection ended.
    Unknown,
    Held,
}

pub(super) struct Client {
    name: usize,
    random: Rng,
    traces: bool,
    /// It acts in one of so many ticks.
    idleness: u32,
    is_kazoo: bool,
    hello: Hello,
    socket: Option<Socket>,
    server: usize,
    frozen_until_ms: u64,
    last_xid: i32,
    lock: Lock,
    covets_lock: bool,
    checkers: (Order, OneShot, Persistent),
    pub(super) wrote_ms: u64,
}

fn set(path: &str, value: u64) -> Request {
    Request::Write(Write::SetData {
        path: path.into(),
        data: Some(value.to_le_bytes().as_slice().into()),
        version: -1,
    })
}

fn create(path: &str, mode: i32) -> Request {
    Request::Write(Write::Create(Create::open(path, &[0; 8], mode)))
}

fn count(counts: &mut Counts, what: &'static str) {
    *counts.entry(what).or_default() += 1;
}

impl Client {
    pub(super) fn new(name: usize, mut random: Rng, traces: bool) -> Self {
        Self {
            name,
            idleness: [8, 40, 400][random.usize(..3)],
            is_kazoo: random.bool(),
            random,
            traces,
            hello: Hello::new(TIMEOUT_MS as i32),
            socket: None,
            server: name,
            frozen_until_ms: 0,
            last_xid: 0,
            lock: Lock::Free,
            covets_lock: false,
            checkers: Default::default(),
            wrote_ms: 0,
        }
    }

    pub(super) fn believes(&self) -> bool {
        self.lock == Lock::Held && self.socket.as_ref().is_some_and(|socket| socket.is_welcome)
    }

    /// The server that it has tried last.
    pub(super) fn server(&self) -> usize {
        self.server
    }

    /// From here on it keeps trying to take the lock, and never gives it up.
    pub(super) fn covet_lock(&mut self) {
        (self.covets_lock, self.idleness) = (true, 8);
    }

    /// Its host is away until then. It wakes up without a connection.
    pub(super) fn freeze(&mut self, until_ms: u64) {
        (self.socket, self.frozen_until_ms) = (None, until_ms);
    }

    pub(super) fn note_new_leader(&mut self) {
        if let Some(socket) = self.socket.as_mut().filter(|socket| socket.is_welcome) {
            socket.has_seen_new_leader = true;
        }
    }

    pub(super) fn run(
        &mut self,
        now_ms: u64,
        is_faulty: bool,
        ports: &mut [Port],
        counts: &mut Counts,
    ) -> Result<(), Fault> {
        if now_ms < self.frozen_until_ms {
            return Ok(());
        }
        let Some(socket) = &self.socket else {
            self.connect(now_ms, ports);
            return Ok(());
        };
        let (link, port) = (Rc::clone(&socket.link), &ports[socket.server]);
        while self.socket.is_some() {
            let packet = link.borrow_mut().to_client.receive(now_ms);
            match packet {
                Some(Packet::Frame(frame)) => self.on_frame(now_ms, &frame, counts)?,
                Some(Packet::Closed) => {
                    self.lose(now_ms, port, "the server closed a connection")?;
                }
                None => break,
            }
        }
        match &self.socket {
            Some(socket) if !socket.is_welcome && now_ms >= socket.opened_ms + TIMEOUT_MS / 3 => {
                self.disconnect(now_ms);
            }
            Some(socket) if now_ms >= socket.heard_ms + TIMEOUT_MS * 2 / 3 => {
                self.lose(now_ms, port, "a client heard nothing")?;
            }
            Some(socket) if self.is_kazoo && socket.awaits_pong && now_ms >= socket.ping_ms => {
                // Only the clients of the other servers are promised to stay.
                match port.paused_ms >= socket.sent_ms {
                    true => self.disconnect(now_ms),
                    false => self.lose(now_ms, port, "kazoo's ping had no reply")?,
                }
            }
            Some(socket) if socket.is_welcome => {
                self.act(now_ms, is_faulty, counts);
                if is_faulty {
                    self.suffer(now_ms);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn trace(&self, now_ms: u64, what: &dyn std::fmt::Debug) {
        if self.traces {
            println!("{now_ms:>6} client {}: {what:?}", self.name);
        }
    }

    fn connect(&mut self, now_ms: u64, ports: &mut [Port]) {
        self.server = (self.server + 1) % ports.len();
        self.trace(now_ms, &("connects to", self.server));
        let (link, mut bytes) = (SharedLink::default(), Vec::new());
        self.hello.encode(&mut bytes);
        link.borrow_mut().to_server.send(now_ms, &bytes);
        ports[self.server].accept(Rc::clone(&link));
        self.socket = Some(Socket {
            link,
            server: self.server,
            is_welcome: false,
            is_struck: false,
            has_seen_new_leader: false,
            opened_ms: now_ms,
            sent_ms: now_ms,
            heard_ms: now_ms,
            ping_ms: now_ms + TIMEOUT_MS / 3,
            awaits_pong: false,
            awaited: VecDeque::new(),
        });
    }

    fn disconnect(&mut self, now_ms: u64) {
        if let Some(socket) = self.socket.take() {
            socket.link.borrow_mut().to_server.close(now_ms);
        }
        self.frozen_until_ms = now_ms + self.random.u64(..200);
    }

    fn lose(&mut self, now_ms: u64, port: &Port, how: &str) -> Result<(), Fault> {
        self.trace(now_ms, &how);
        let socket = self.socket.as_ref().expect("it is connected");
        let is_excused =
            !socket.is_welcome || socket.is_struck || port.reset_ms >= socket.opened_ms;
        self.disconnect(now_ms);
        match is_excused {
            true => Ok(()),
            false => connections_outlive_leaders(port.outage_ms(), how),
        }
    }

    /// Faults of the client's own host and network.
    fn suffer(&mut self, now_ms: u64) {
        let socket = self.socket.as_mut().expect("it is connected");
        let mut link = socket.link.borrow_mut();
        // Giving up during a write leaves one that arrives late.
        let odds = if socket.awaited.is_empty() {
            12_000
        } else {
            1_500
        };
        let drawn = self.random.u32(..odds);
        match drawn {
            0 => link.to_client.is_cut = true,
            1 => (link.to_client.is_cut, link.to_server.is_cut) = (true, true),
            2 => link.to_server.delay_ms = self.random.u64(..TIMEOUT_MS),
            // The guarantee assumes a twelfth at most.
            3 => link.to_client.delay_ms = self.random.u64(..TIMEOUT_MS / 16),
            4..=7 => {}
            _ => return,
        }
        drop(link);
        socket.is_struck = true;
        self.trace(now_ms, &("suffers fault", drawn));
        match drawn {
            4 => {
                let away_ms = self.random.u64(..2 * TIMEOUT_MS);
                self.freeze(now_ms + away_ms);
            }
            5 => self.freeze(now_ms),
            6 | 7 => self.disconnect(now_ms),
            _ => {}
        }
    }

    fn send(&mut self, now_ms: u64, request: Request, purpose: Purpose) {
        self.trace(now_ms, &("sends", &request));
        let (socket, mut bytes) = (self.socket.as_mut().expect("it is connected"), Vec::new());
        if request == Request::Ping {
            request.encode(XID_PING, &mut bytes);
            socket.awaits_pong = true;
        } else {
            self.last_xid += 1;
            request.encode(self.last_xid, &mut bytes);
            socket.awaited.push_back((self.last_xid, request, purpose));
        }
        socket.link.borrow_mut().to_server.send(now_ms, &bytes);
        socket.sent_ms = now_ms;
        socket.ping_ms = now_ms
            + match self.is_kazoo {
                true => KAZOO_IDLE_MS[self.random.usize(..2)],
                false => TIMEOUT_MS / 3,
            };
    }

    fn own_path(&self) -> String {
        format!("/client{}", self.name)
    }

    fn act(&mut self, now_ms: u64, is_faulty: bool, counts: &mut Counts) {
        let socket = self.socket.as_ref().expect("it is connected");
        if matches!(socket.awaited.back(), Some((_, Request::Close, _))) {
            return;
        }
        if now_ms >= socket.ping_ms {
            self.send(now_ms, Request::Ping, Purpose::Other);
        }
        let idleness = if is_faulty { self.idleness } else { 20 };
        if self.random.u32(..idleness) > 0 {
            return;
        }
        for _ in 0..self.random.u32(1..6) {
            let Some((request, purpose)) = self.draw_request(counts) else {
                continue;
            };
            self.send(now_ms, request, purpose);
        }
        if is_faulty && self.random.u32(..300) == 0 {
            self.lock = Lock::Unknown;
            self.send(now_ms, Request::Close, Purpose::Close);
        }
    }

    fn draw_request(&mut self, counts: &mut Counts) -> Option<(Request, Purpose)> {
        let watch = self.random.bool();
        Some(match self.random.u8(..12) {
            0..=2 => {
                let value = self.checkers.0.next_value();
                (set(&self.own_path(), value), Purpose::WriteOwn(value))
            }
            3 | 4 => {
                let socket = self.socket.as_ref().expect("it is connected");
                if matches!(socket.awaited.back(), Some((_, _, Purpose::WriteOwn(_)))) {
                    count(counts, "reads behind writes");
                }
                // It skips a value, which only shows which writes came before.
                let sent = self.checkers.0.next_value() - 1;
                let read = Request::read(ReadKind::Data, &self.own_path());
                (read, Purpose::ReadOwn(sent))
            }
            5 => (set(ONE_SHOT, 0), Purpose::OneShot { sets_watch: false }),
            6 | 7 => {
                let (kind, path) = (ReadKind::Data, ONE_SHOT.into());
                let read = Request::Read(Read { kind, path, watch });
                (read, Purpose::OneShot { sets_watch: watch })
            }
            8 => (set(PERSISTENT, 0), Purpose::Other),
            9 if watch => (Request::Sync("/".into()), Purpose::Other),
            9 => {
                let read = Request::read(ReadKind::Data, PERSISTENT);
                (read, Purpose::ReadPersistent)
            }
            _ => return self.draw_lock_request(),
        })
    }

    fn draw_lock_request(&mut self) -> Option<(Request, Purpose)> {
        let drawn = match self.lock {
            Lock::Free => (create(LOCK, Create::EPHEMERAL), Purpose::Lock),
            Lock::Held if !self.covets_lock && self.random.u32(..400) < self.idleness => {
                let (path, version) = (LOCK.into(), -1);
                let delete = Request::Write(Write::Delete { path, version });
                (delete, Purpose::Unlock)
            }
            Lock::Held | Lock::Unknown => return None,
        };
        self.lock = Lock::Unknown;
        Some(drawn)
    }

    fn on_frame(&mut self, now_ms: u64, frame: &[u8], counts: &mut Counts) -> Result<(), Fault> {
        let socket = self.socket.as_mut().expect("it is connected");
        socket.heard_ms = now_ms;
        if !socket.is_welcome {
            let welcome = Welcome::decode(frame).expect("a handshake is answered first");
            self.on_welcome(now_ms, welcome, counts);
            return Ok(());
        }
        let awaited = socket.awaited.front();
        let incoming = Incoming::decode(frame, awaited.map(|(xid, request, _)| (*xid, request)));
        let incoming =
            incoming.map_err(|error| ("sessions_keep_their_order", error.to_string()))?;
        if matches!(incoming, Incoming::Reply(..))
            && std::mem::take(&mut socket.has_seen_new_leader)
        {
            count(counts, "connections that outlived a leader");
        }
        socket.awaits_pong &= incoming != Incoming::Pong;
        let purpose = matches!(incoming, Incoming::Reply(..)).then(|| socket.awaited.pop_front());
        self.trace(now_ms, &incoming);
        match (incoming, purpose.flatten()) {
            (Incoming::Reply(header, result), Some((_, _, purpose))) => {
                self.checkers.0.on_reply(header.zxid)?;
                self.hello.zxid_seen = header.zxid;
                self.on_reply(now_ms, purpose, result, counts)
            }
            (Incoming::Event(event), _) => self.on_event(&event, counts),
            _ => Ok(()),
        }
    }

    fn forget_session(&mut self, now_ms: u64) {
        self.hello = Hello::new(TIMEOUT_MS as i32);
        (self.lock, self.checkers.1) = (Lock::Free, OneShot::default());
        self.disconnect(now_ms);
    }

    fn on_welcome(&mut self, now_ms: u64, welcome: Welcome, counts: &mut Counts) {
        self.trace(now_ms, &welcome);
        if welcome.timeout_ms == 0 {
            count(counts, "sessions expired");
            return self.forget_session(now_ms);
        }
        if self.hello.session != 0 {
            count(counts, "sessions resumed");
        }
        (self.hello.session, self.hello.password) = (welcome.session, welcome.password);
        self.socket.as_mut().expect("it is connected").is_welcome = true;
        self.checkers.0.on_connected();
        self.checkers.2 = Persistent::default();
        let watches = SetWatches {
            zxid_seen: self.hello.zxid_seen,
            data: Vec::from_iter(self.checkers.1.is_set().then(|| ONE_SHOT.into())),
            ..SetWatches::default()
        };
        self.send(
            now_ms,
            Request::SetWatches(Box::new(watches)),
            Purpose::Other,
        );
        if self.lock == Lock::Unknown {
            self.send(now_ms, Request::read(ReadKind::Stat, LOCK), Purpose::Lock);
        }
        if self.wrote_ms == 0 {
            for path in [&self.own_path(), ONE_SHOT, PERSISTENT] {
                self.send(now_ms, create(path, Create::PERSISTENT), Purpose::Other);
            }
        }
        let watch = Request::AddWatch(PERSISTENT.into(), WatchMode::Persistent);
        self.send(now_ms, watch, Purpose::Other);
    }

    fn on_event(&mut self, event: &WatchEvent, counts: &mut Counts) -> Result<(), Fault> {
        count(counts, "events");
        if event.zxid == Zxid(-1) {
            count(counts, "events missed between connections");
        }
        if &*event.path == ONE_SHOT {
            return self.checkers.1.on_event();
        }
        self.checkers.2.on_event();
        Ok(())
    }

    fn on_reply(
        &mut self,
        now_ms: u64,
        purpose: Purpose,
        result: Result<Reply, Code>,
        counts: &mut Counts,
    ) -> Result<(), Fault> {
        let (order, one_shot, persistent) = &mut self.checkers;
        match (purpose, result) {
            (Purpose::WriteOwn(value), Ok(Reply::Written(Written::DataSet(stat)))) => {
                self.wrote_ms = now_ms;
                return order.on_written(value, stat.version);
            }
            (Purpose::ReadOwn(sent), Ok(Reply::Data(Some(data), stat))) => {
                let value = u64::from_le_bytes(data[..].try_into().expect("eight bytes"));
                return order.on_read((value, stat.version), sent);
            }
            (
                Purpose::OneShot { sets_watch },
                Ok(Reply::Data(_, stat) | Reply::Written(Written::DataSet(stat))),
            ) => return one_shot.on_version(stat.version, sets_watch),
            (Purpose::ReadPersistent, Ok(Reply::Data(_, stat))) => {
                return persistent.on_read(stat.version);
            }
            (Purpose::Lock, Ok(Reply::Written(Written::Created(..)))) => {
                count(counts, "locks taken");
                self.lock = Lock::Held;
            }
            (Purpose::Lock, Ok(Reply::Stat(stat)))
                if stat.ephemeral_owner == self.hello.session =>
            {
                self.lock = Lock::Held;
            }
            (Purpose::Lock, Ok(Reply::Stat(_)) | Err(Code::NODE_EXISTS | Code::NO_NODE))
            | (Purpose::Unlock, Ok(Reply::Written(Written::Deleted))) => self.lock = Lock::Free,
            (Purpose::Close, Ok(Reply::Empty)) => {
                count(counts, "sessions closed");
                self.forget_session(now_ms);
            }
            (Purpose::Other, _) => {}
            (_, result) => {
                let what = format!("a request for {purpose:?} was answered with {result:?}");
                return Err(("sessions_keep_their_order", what));
            }
        }
        // A client that has asked to close its session holds nothing.
        let awaited = self.socket.iter().flat_map(|socket| socket.awaited.back());
        if awaited.last().is_some_and(|last| last.1 == Request::Close) {
            self.lock = Lock::Unknown;
        }
        Ok(())
    }
}
