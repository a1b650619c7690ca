//! The clients' side of a cluster. As in the SDK, a client has one command under way at a time, and
//! repeats an unanswered call at the next server.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use quorate_coord::{Command, Rejection, RequestKey, ShardCommand};
use quorate_replica::{Proposal, Request, Response};
use quorate_types::{ContractVersion, Principal, RequestId, SessionKey, TraceId, WallTime};

use super::{Cluster, Notice, SERVERS, USER};
use crate::clock::Moment;
use crate::stream::Origin;

/// How long a client waits after a refusal.
const BACKOFF: Duration = Duration::from_millis(10);
/// An attempt times out after a TTL divided by this.
const ATTEMPTS_PER_TTL: u64 = 10;

struct Call<C> {
    client: C,
    request: Request,
    /// Whether only the end of its session excuses a refusal.
    is_valid: bool,
    /// The server of the last attempt.
    server: Option<usize>,
    /// When to make the next attempt. Never, while it waits for the client's earlier command.
    due: Moment,
}

impl<C> Call<C> {
    fn command(&self) -> Option<&Command> {
        match &self.request {
            Request::Propose(proposal) => Some(&proposal.command),
            _ => None,
        }
    }
}

pub(super) struct Calls<C> {
    /// The unanswered calls, by number.
    open: BTreeMap<u64, Call<C>>,
    /// The same, of those that are never repeated.
    single: BTreeMap<u64, C>,
    last_number: u64,
    /// The server that each client talks to.
    servers: BTreeMap<C, usize>,
    /// Where new clients begin. Calls at one server share its steps, which keeps a run cheap.
    answered_last: usize,
}

impl<C> Default for Calls<C> {
    fn default() -> Self {
        Self {
            open: BTreeMap::new(),
            single: BTreeMap::new(),
            last_number: 0,
            servers: BTreeMap::new(),
            answered_last: 0,
        }
    }
}

impl<C> Calls<C> {
    /// Numbers a call that is never repeated.
    pub(super) fn open_single(&mut self, client: C) -> u64 {
        self.last_number += 1;
        self.single.insert(self.last_number, client);
        self.last_number
    }

    /// Forgets all calls but those that open sessions, which are due at once.
    pub(super) fn keep_openings(&mut self) {
        self.open.retain(|_, call| {
            call.due = Moment(0);
            matches!(call.command(), Some(Command::OpenSession { .. }))
        });
    }
}

impl<C: Copy + Debug + Ord> Cluster<C> {
    /// Sends a command after the client's earlier ones, until it is answered.
    pub(crate) fn propose(&mut self, client: C, command: Command) {
        self.submit(client, USER, command, false);
    }

    /// As [`propose`](Self::propose). Panics if it is refused, unless its session has ended.
    pub(crate) fn propose_valid(&mut self, client: C, command: Command) {
        self.submit(client, USER, command, true);
    }

    /// As [`propose`](Self::propose), in the name of a user.
    pub(crate) fn propose_as(&mut self, client: C, user: &str, command: Command) {
        self.submit(client, user, command, false);
    }

    pub(super) fn submit(&mut self, client: C, user: &str, command: Command, is_valid: bool) {
        let request = match command {
            // Reports may be repeated. Remembering them all would slow down digests and snapshots.
            Command::Report { .. } | Command::Shards(ShardCommand::Report { .. }) => {
                RequestKey::Unkeyed
            }
            _ => RequestKey::Caller(RequestId(u128::from(self.calls.last_number + 1))),
        };
        let proposal = Proposal {
            principal: Principal::new(user).expect("a valid name"),
            request,
            trace: TraceId::default(),
            wall: WallTime(self.now_ms()),
            contract: ContractVersion(1),
            command,
        };
        self.open_call(client, Request::Propose(Box::new(proposal)), is_valid);
    }

    /// Sends a keep-alive, until it is answered or the client sends the next.
    pub(crate) fn keep_alive(&mut self, client: C, session: SessionKey, seq: u64) {
        self.open_call(client, Request::KeepAlive { session, seq }, false);
    }

    /// Sends a linearizable read, until it is answered or the client sends the next.
    pub(crate) fn read(&mut self, client: C) {
        self.open_call(client, Request::Read, false);
    }

    fn open_call(&mut self, client: C, request: Request, is_valid: bool) {
        let waits = matches!(request, Request::Propose(_)) && !self.is_idle(client);
        let call = Call {
            client,
            request,
            is_valid,
            server: None,
            due: if waits {
                Moment::NEVER
            } else {
                self.servers.now
            },
        };
        self.calls.last_number += 1;
        self.calls.open.insert(self.calls.last_number, call);
    }

    /// Whether all commands of a client are answered.
    pub(crate) fn is_idle(&self, client: C) -> bool {
        let mut calls = self.calls.open.values();
        !calls.any(|call| call.client == client && call.command().is_some())
    }

    /// A client's process has died. A command that it has sent may still be committed.
    pub(crate) fn disconnect(&mut self, client: C) {
        self.calls.open.retain(|_, call| call.client != client);
    }

    /// Makes the attempts that are due. Returns when the next one is.
    pub(super) fn send_due_calls(&mut self) -> Moment {
        let now = self.servers.now;
        while let Some((&number, _)) = self.calls.open.iter().find(|(_, call)| call.due <= now) {
            self.attempt(number);
        }
        let due = self.calls.open.values().map(|call| call.due);
        due.min().unwrap_or(Moment::NEVER)
    }

    fn attempt(&mut self, number: u64) {
        let (open, servers) = (&mut self.calls.open, &mut self.calls.servers);
        let call = &open[&number];
        let server = servers
            .entry(call.client)
            .or_insert(self.calls.answered_last);
        if call.server == Some(*server) {
            *server = (*server + 1) % SERVERS;
        }
        let mut later = open.range(number + 1..).map(|(_, later)| later);
        let is_outdated = call.server.is_some()
            && call.command().is_none()
            && later.any(|later| later.client == call.client && later.command().is_none());
        if is_outdated {
            open.remove(&number);
            return;
        }
        let call = open.get_mut(&number).expect("it was found above");
        let wait = match self.servers.running(*server) {
            Some(_) => Duration::from_millis(self.settings.ttl_ms / ATTEMPTS_PER_TTL),
            None => BACKOFF,
        };
        (call.server, call.due) = (Some(*server), self.servers.now + wait);
        (self.servers).call(*server, Origin::SmallWorld(number), call.request.clone());
    }

    pub(super) fn on_response(&mut self, number: u64, response: Response) {
        if let Some(client) = self.calls.single.remove(&number) {
            let response = Box::new(response);
            return (self.notices).push_back(Notice::Responded { client, response });
        }
        let now = self.servers.now;
        let Some(call) = self.calls.open.get_mut(&number) else {
            return;
        };
        let client = call.client;
        let notice = match response {
            Response::Applied { outcome, .. } => {
                let is_excused = matches!(outcome, Ok(_) | Err(Rejection::UnknownSession { .. }));
                assert!(
                    is_excused || !call.is_valid,
                    "{:?}: {outcome:?}",
                    call.request
                );
                Notice::Answered { client, outcome }
            }
            Response::KeptAlive {
                session,
                seq,
                directive_seq,
                ..
            } => Notice::KeptAlive {
                client,
                session,
                seq,
                directive_seq,
            },
            Response::SessionGone { session, .. } => Notice::SessionGone { session },
            Response::ReadAt { .. } => Notice::Read { client },
            Response::Refused(_) | Response::Unknown => {
                call.due = call.due.min(now + BACKOFF);
                return;
            }
            other => unreachable!("{other:?} does not answer {:?}", call.request),
        };
        self.calls.answered_last = call.server.unwrap_or_default();
        self.calls.open.remove(&number);
        self.notices.push_back(notice);
        let mut calls = self.calls.open.values_mut();
        let next = calls.find(|call| call.client == client && call.command().is_some());
        if let Some(next) = next.filter(|next| next.due == Moment::NEVER) {
            next.due = now;
        }
    }
}
