//! A connection with a session: it answers requests in order, and sends events in between.
//!
//! Writes that have queued up go into one command. A read waits for the writes before it, and holds
//! back those after it. An event is sent before any reply that shows its change.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_coord::tree::{Id, Path, Perms, TreeCommand, TreeReply, TxnResult, Zxid, allows};
use quorate_coord::{self as coord, Command, RequestKey};
use quorate_replica::Response;
use quorate_types::{SessionKey, Time};

use crate::connection::call::Attempts;
use crate::connection::lease::{Lease, Ready};
use crate::connection::reads::Reader;
use crate::connection::{Call, Closed, Inbox, Output, Peer, View, handshake, identities};
use crate::watches::{ConnectionId, Modes};
use crate::wire::{Code, Reply, ReplyHeader, Request, WatchMode, Welcome, XID_PING};

/// The connection pauses while this much of its output is unsent.
const OUTPUT_BYTES_MAX: usize = 128 << 10;
/// Bounds of the requests in one command, unless it has only one. Admission treats a larger command
/// as bulk, and the session keeps its outcome.
const BATCH_BYTES_MAX: usize = 14 << 10;
const BATCH_REQUESTS_MAX: usize = 128;
/// After visiting this many znodes, a connection lets the others have their turn.
const VISITS_PER_TURN: usize = 10_000;

/// What a handshake has got.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attachment {
    pub(super) session: SessionKey,
    pub(super) generation: u64,
    /// The number of the session's last request.
    pub(super) request_seq: u64,
    pub(super) timeout: Duration,
}

/// A write without a reply.
#[derive(Clone, Copy, Debug)]
struct Submitted {
    xid: i32,
    /// For a multi, the number of its steps.
    steps: Option<usize>,
}

/// What the call under way is for.
#[derive(Debug)]
enum Purpose {
    Writes(Vec<Submitted>),
    Sync(i32, Path),
    Close(i32),
}

#[derive(Debug)]
pub(super) struct Serving {
    id: ConnectionId,
    attachment: Attachment,
    identities: Arc<[Id]>,
    super_user: Option<Id>,
    lease: Lease,
    /// Until it is sent. It makes the client believe in its session, so it needs the lease, too.
    welcome: Option<Welcome>,
    call: Option<(Attempts, Purpose)>,
    /// Results that are yet to be sent, each with the zxid of its reply.
    replies: VecDeque<(ReplyHeader, Result<Reply, Code>)>,
    /// The zxid of the last reply.
    zxid_sent: Zxid,
    /// The znodes that the reads of this turn have visited.
    visits: usize,
}

impl Serving {
    pub(super) fn new(peer: &Peer, attachment: Attachment, welcome: Welcome) -> Self {
        Self {
            id: peer.id,
            attachment,
            identities: identities::of_peer(peer),
            super_user: peer.super_user.clone(),
            lease: Lease::new(attachment.session, attachment.timeout),
            welcome: Some(welcome),
            call: None,
            replies: VecDeque::new(),
            zxid_sent: Zxid(0),
            visits: 0,
        }
    }

    pub(super) fn session(&self) -> SessionKey {
        self.attachment.session
    }

    pub(super) fn has_call(&self) -> bool {
        self.call.is_some()
    }

    pub(super) fn on_response(&mut self, now: Time, response: Response) {
        let (call, _) = self.call.as_mut().expect("a call is under way");
        call.on_response(now, response);
    }

    pub(super) fn on_keep_alive(&mut self, now: Time, response: &Response) {
        self.lease.on_response(now, response);
    }

    pub(super) fn advance(
        &mut self,
        now: Time,
        inbox: &mut Inbox,
        view: &mut View<'_>,
        out: &mut Output,
    ) -> Result<Time, Closed> {
        if let Err(closed) = self.check_session(now, view) {
            return Err(self.say_goodbye(closed, view, out));
        }
        self.poll_call(now, view, out)?;
        self.visits = 0;
        if self.lease.may_send(now) {
            self.serve(now, inbox, view, out)?;
        }
        let has_replies = self.welcome.is_some()
            || inbox.pings > 0
            || !self.replies.is_empty()
            || self.call.is_none() && inbox.has_next();
        let ready = match (has_replies, view.watches.has_unsent(self.id)) {
            (true, _) if has_room(out) => Ready::Replies,
            (_, true) => Ready::Events,
            _ => Ready::Nothing,
        };
        let renew_at = self.lease.renew(now, inbox.heard_at, ready, out);
        if self.visits >= VISITS_PER_TURN {
            return Ok(now);
        }
        Ok((self.call.as_ref()).map_or(renew_at, |(call, _)| renew_at.min(call.wake_at())))
    }

    fn check_session(&self, now: Time, view: &View<'_>) -> Result<(), Closed> {
        let client = view.state.tree().client(self.session().id);
        if client.ok_or(Closed::SessionEnded)?.generation != self.attachment.generation {
            return Err(Closed::SessionMoved);
        }
        if view.watches.has_missed_events(self.id) {
            return Err(Closed::MissedEvents);
        }
        match (self.lease.check(now), &self.call) {
            // The leader says so before this server has applied the close.
            (Err(Closed::SessionEnded), Some((_, Purpose::Close(_)))) => Ok(()),
            (checked, _) => checked,
        }
    }

    /// Tells a client that waits for it that its session has ended.
    fn say_goodbye(&mut self, closed: Closed, view: &mut View<'_>, out: &mut Output) -> Closed {
        match (&closed, &self.welcome, &self.call) {
            (Closed::SessionEnded, Some(welcome), _) => {
                handshake::expired(welcome.read_only).encode(&mut out.bytes);
                closed
            }
            (Closed::SessionEnded, _, &Some((_, Purpose::Close(xid)))) => {
                let zxid = view.state.tree().zxid();
                self.send_events(zxid, view, out);
                ReplyHeader { xid, zxid }.encode(&Ok(Reply::Empty), &mut out.bytes);
                Closed::ByClient
            }
            _ => closed,
        }
    }

    fn poll_call(&mut self, now: Time, view: &View<'_>, out: &mut Output) -> Result<(), Closed> {
        let Some((call, _)) = &mut self.call else {
            return Ok(());
        };
        let Some(reply) = call.poll(now, view.state, out)? else {
            return Ok(());
        };
        match (self.call.take().map(|(_, purpose)| purpose), reply) {
            (
                Some(Purpose::Writes(writes)),
                Some(coord::Reply::Tree(TreeReply::Written(results))),
            ) => {
                assert_eq!(writes.len(), results.len(), "each write has a result");
                let replies = writes.into_iter().zip(&*results);
                (self.replies).extend(replies.map(|(write, result)| write.reply(result)));
            }
            (Some(Purpose::Sync(xid, path)), None) => {
                let header = ReplyHeader {
                    xid,
                    zxid: view.state.tree().zxid(),
                };
                self.replies.push_back((header, Ok(Reply::Synced(path))));
            }
            // Only somebody who uses the session through another API can cause this.
            _ => return Err(Closed::SessionMoved),
        }
        Ok(())
    }

    fn serve(
        &mut self,
        now: Time,
        inbox: &mut Inbox,
        view: &mut View<'_>,
        out: &mut Output,
    ) -> Result<(), Closed> {
        if let Some(welcome) = self.welcome.take() {
            welcome.encode(&mut out.bytes);
        }
        while inbox.pings > 0 && has_room(out) {
            inbox.pings -= 1;
            let (xid, zxid) = (XID_PING, self.zxid_sent);
            ReplyHeader { xid, zxid }.encode(&Ok(Reply::Empty), &mut out.bytes);
        }
        while let Some(&(header, _)) = self.replies.front() {
            if !self.send_events(header.zxid, view, out) {
                return Ok(());
            }
            let (header, result) = self.replies.pop_front().expect("it was just seen");
            self.send(header, &result, out);
        }
        // A version may come before the response. Its events must not overtake earlier replies.
        if let Some((_, Purpose::Writes(_))) = self.call {
            return Ok(());
        }
        let zxid = view.state.tree().zxid();
        if !self.send_events(zxid, view, out) {
            return Ok(());
        }
        while self.call.is_none()
            && has_room(out)
            && inbox.has_next()
            && self.visits < VISITS_PER_TURN
        {
            if !self.submit_writes(now, inbox, view.is_full) {
                let (xid, request) = inbox.pop_if(|_, _| true).expect("it is not empty");
                self.handle(now, ReplyHeader { xid, zxid }, request, view, out)?;
            }
        }
        self.poll_call(now, view, out)
    }

    fn send(&mut self, header: ReplyHeader, result: &Result<Reply, Code>, out: &mut Output) {
        self.zxid_sent = header.zxid;
        header.encode(result, &mut out.bytes);
    }

    /// Sends the events up to a transaction. False if the output is full: some may be left.
    fn send_events(&self, through: Zxid, view: &mut View<'_>, out: &mut Output) -> bool {
        while has_room(out)
            && let Some(fired) = view.watches.pop(self.id, through)
        {
            if allows(&fired.acl, Perms::READ, &self.identities) {
                fired.event.encode(&mut out.bytes);
            }
        }
        has_room(out)
    }

    fn begin(&mut self, now: Time, call: Call, purpose: Purpose) {
        let give_up_at = now + self.attachment.timeout;
        self.call = Some((Attempts::new(call, give_up_at), purpose));
    }

    fn propose(&mut self, now: Time, command: Command, purpose: Purpose) {
        self.attachment.request_seq += 1;
        let (session, seq) = (self.session(), self.attachment.request_seq);
        let call = Call::Propose(RequestKey::Session { session, seq }, Box::new(command));
        self.begin(now, call, purpose);
    }

    /// Proposes the writes at the front of the inbox. False if there are none.
    fn submit_writes(&mut self, now: Time, inbox: &mut Inbox, is_full: bool) -> bool {
        let (mut submitted, mut txns, mut bytes) = (Vec::new(), Vec::new(), 0);
        while txns.len() < BATCH_REQUESTS_MAX
            && let Some((xid, request)) = inbox.pop_if(|request, size| {
                bytes += size;
                matches!(request, Request::Write(_) | Request::Multi(_))
                    && (txns.is_empty() || bytes <= BATCH_BYTES_MAX)
            })
        {
            let (steps, txn) = match request {
                Request::Write(write) => (None, vec![write]),
                Request::Multi(writes) => (Some(writes.len()), writes),
                other => unreachable!("{other:?} was taken for a write"),
            };
            submitted.push(Submitted { xid, steps });
            txns.push(txn);
        }
        if txns.is_empty() {
            return false;
        }
        let command = TreeCommand::Write {
            identities: Arc::clone(&self.identities),
            is_full,
            txns: txns.into(),
        };
        self.propose(now, Command::Tree(command), Purpose::Writes(submitted));
        true
    }

    /// Answers a request other than a write, or begins its call.
    fn handle(
        &mut self,
        now: Time,
        mut header: ReplyHeader,
        request: Request,
        view: &mut View<'_>,
        out: &mut Output,
    ) -> Result<(), Closed> {
        let mut reader = Reader {
            tree: view.state.tree(),
            watches: view.watches,
            connection: self.id,
            session: self.attachment.session.id,
            identities: &self.identities,
            visits: &mut self.visits,
        };
        let found = |is_there: bool| is_there.then_some(Reply::Empty).ok_or(Code::NO_WATCHER);
        let mut refuse = |code, closed| {
            header.encode(&Err(code), &mut out.bytes);
            Err(closed)
        };
        let result = match request {
            Request::Read(read) => reader.read(&read),
            Request::MultiRead(reads) => reader.read_all(&reads).ok_or(Code::BAD_ARGUMENTS),
            Request::AddWatch(path, mode) => {
                let mode = match mode {
                    WatchMode::Persistent => Modes::PERSISTENT,
                    WatchMode::Recursive => Modes::RECURSIVE,
                };
                view.watches.add(self.id, &path, mode);
                Ok(Reply::Number(0))
            }
            Request::CheckWatches(path, kind) => {
                found(view.watches.has(self.id, &path, kind.into()))
            }
            Request::RemoveWatches(path, kind) => {
                found(view.watches.remove(self.id, &path, kind.into()))
            }
            Request::SetWatches(set) => {
                let missed = reader.restore(&set);
                missed.iter().for_each(|event| event.encode(&mut out.bytes));
                Ok(Reply::Empty)
            }
            Request::WhoAmI => {
                let names = self.identities.iter();
                let names = names.map(|id| identities::without_hash(id, ""));
                Ok(Reply::Identities(names.collect()))
            }
            Request::Auth { scheme, secret } => {
                let (ids, super_user) = (&mut self.identities, self.super_user.as_ref());
                if let Err(closed) = identities::log_in(ids, super_user, &scheme, &secret) {
                    return refuse(Code::AUTH_FAILED, closed);
                }
                // The client's watches are not restored yet, so its zxid must not rise.
                header.zxid = Zxid(0);
                Ok(Reply::Empty)
            }
            Request::Sync(path) => {
                self.begin(now, Call::Read, Purpose::Sync(header.xid, path));
                return Ok(());
            }
            Request::Close => {
                let session = self.session();
                let close = Command::CloseSession { session };
                self.propose(now, close, Purpose::Close(header.xid));
                return Ok(());
            }
            Request::Reconfig => Err(Code::RECONFIG_DISABLED),
            Request::Sasl => return refuse(Code::AUTH_FAILED, Closed::Unsupported("a SASL login")),
            Request::Unknown(_) => {
                return refuse(
                    Code::UNIMPLEMENTED,
                    Closed::Unsupported("an unknown opcode"),
                );
            }
            Request::Write(_) | Request::Multi(_) | Request::Ping => {
                unreachable!("writes and pings take other ways")
            }
        };
        self.send(header, &result, out);
        Ok(())
    }
}

fn has_room(out: &Output) -> bool {
    out.bytes.len() < OUTPUT_BYTES_MAX
}

impl Submitted {
    fn reply(self, result: &TxnResult) -> (ReplyHeader, Result<Reply, Code>) {
        let reply = match (self.steps, &result.outcome) {
            (None, Ok(written)) => Ok(Reply::Written(written[0].clone())),
            (None, Err(failure)) => Err(failure.code.into()),
            (Some(_), Ok(written)) => {
                let steps = written.iter().cloned().map(Reply::Written);
                Ok(Reply::Multi(steps.map(Ok).collect()))
            }
            // A multi's own header never has an error.
            (Some(steps), Err(failure)) => {
                let mut codes = vec![Err(Code::ROLLED_BACK); failure.step as usize];
                codes.push(Err(failure.code.into()));
                codes.resize(steps, Err(Code::NOT_TRIED));
                Ok(Reply::Multi(codes))
            }
        };
        let (xid, zxid) = (self.xid, result.zxid);
        (ReplyHeader { xid, zxid }, reply)
    }
}
