//! One server's ZooKeeper port: what `quorate-server` does around the shipped connections.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use fastrand::Rng;
use quorate_coord::State;
use quorate_replica::{Proposal, Request, Response};
use quorate_types::{ContractVersion, Principal, Time, TraceId, WallTime};
use quorate_zookeeper::{Call, Closed, Connection, ConnectionId, Output, Peer, View, Watches};

use super::link::{Packet, SharedLink};
use super::{TICK_MS, TIMEOUT_MS};
use crate::cluster::{Cluster, Published};

/// Who waits for a response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Caller {
    pub(super) server: usize,
    connection: u64,
    is_keep_alive: bool,
}

struct Served {
    link: SharedLink,
    connection: Connection,
    responses: Vec<(Response, bool)>,
    wake_at: Time,
    /// The log index that a response has named, until this server has applied it.
    awaits: Option<quorate_types::LogIndex>,
}

pub(super) struct Port {
    server: usize,
    boot: Option<u32>,
    state: State,
    watches: Watches,
    accepted: Vec<SharedLink>,
    served: BTreeMap<u64, Served>,
    last_connection: u64,
    /// The recent ticks in which this server had no working leader.
    out_of_touch: VecDeque<u64>,
    /// When it last started, or loaded a snapshot.
    pub(super) reset_ms: u64,
    /// The last tick in which it was paused.
    pub(super) paused_ms: u64,
}

fn user() -> Principal {
    Principal::new("sim").expect("a valid name")
}

impl Port {
    pub(super) fn new(server: usize) -> Self {
        Self {
            server,
            boot: None,
            state: State::new(),
            watches: Watches::default(),
            accepted: Vec::new(),
            served: BTreeMap::new(),
            last_connection: 0,
            out_of_touch: VecDeque::new(),
            reset_ms: 0,
            paused_ms: 0,
        }
    }

    pub(super) fn accept(&mut self, link: SharedLink) {
        self.accepted.push(link);
    }

    /// For how long this server was without a working leader within the last session timeout.
    pub(super) fn outage_ms(&self) -> u64 {
        self.out_of_touch.len() as u64 * TICK_MS
    }

    pub(super) fn on_published(&mut self, cluster: &Cluster<Caller>, published: Published) {
        self.follow_boot(cluster);
        if published.is_reset {
            self.reset_ms = cluster.now_ms();
            self.watches.note_gap();
        }
        (published.events.iter()).for_each(|event| self.watches.note(event));
        self.state = published.state;
    }

    pub(super) fn on_response(&mut self, caller: Caller, response: Response) {
        if let Some(served) = self.served.get_mut(&caller.connection) {
            served.responses.push((response, caller.is_keep_alive));
        }
    }

    /// A crash ends all connections. Half of the clients do not hear of it, as after a power cut.
    fn follow_boot(&mut self, cluster: &Cluster<Caller>) {
        let (boot, now_ms) = (cluster.boot_of(self.server), cluster.now_ms());
        if std::mem::replace(&mut self.boot, boot) != boot {
            for (number, served) in std::mem::take(&mut self.served) {
                if number.is_multiple_of(2) {
                    served.link.borrow_mut().to_client.close(now_ms);
                }
            }
            (self.state, self.watches) = (State::new(), Watches::default());
            self.reset_ms = now_ms;
        }
    }

    pub(super) fn run(&mut self, now_ms: u64, cluster: &mut Cluster<Caller>, random: &mut Rng) {
        self.follow_boot(cluster);
        while (self
            .out_of_touch
            .pop_front_if(|at| *at + TIMEOUT_MS < now_ms))
        .is_some()
        {}
        if !cluster.is_in_touch(self.server) {
            self.out_of_touch.push_back(now_ms);
        }
        if self.boot.is_none() {
            let refused = self.accepted.drain(..);
            return refused.for_each(|link| link.borrow_mut().to_client.close(now_ms));
        }
        let Some(now) = cluster.time_at(self.server) else {
            self.paused_ms = now_ms;
            return;
        };
        for link in std::mem::take(&mut self.accepted) {
            self.open(link, now, random);
        }
        let woken = self.watches.take_woken();
        for (number, mut served) in std::mem::take(&mut self.served) {
            let is_woken = woken.contains(&ConnectionId(number));
            let mut out = Output::default();
            let ran = self.advance(&mut served, (now, now_ms), is_woken, &mut out);
            let mut link = served.link.borrow_mut();
            link.to_client.send(now_ms, &out.bytes);
            for call in out.calls {
                self.call(cluster, number, call);
            }
            match ran {
                Ok(true) => {
                    drop(link);
                    self.served.insert(number, served);
                    continue;
                }
                // What cuts a server off from the others may cut it off from its clients, too.
                Err(Closed::Unanswered(_)) if random.bool() => {}
                Ok(false) | Err(_) => link.to_client.close(now_ms),
            }
            served.connection.release(&mut self.watches);
        }
    }

    fn open(&mut self, link: SharedLink, now: Time, random: &mut Rng) {
        self.last_connection += 1;
        let peer = Peer {
            id: ConnectionId(self.last_connection),
            address: SocketAddr::from(([127, 0, 0, 1], 1)),
            user: user(),
            subject: None,
            super_user: None,
            password: random.u128(..).to_le_bytes(),
            timeout_ms_max: TIMEOUT_MS,
        };
        let served = Served {
            link,
            connection: Connection::new(peer, now),
            responses: Vec::new(),
            wake_at: now,
            awaits: None,
        };
        self.served.insert(self.last_connection, served);
    }

    /// Advances a connection only when its documentation demands it, so that a lost wake-up shows.
    /// False if the client has closed it.
    fn advance(
        &mut self,
        served: &mut Served,
        (now, now_ms): (Time, u64),
        is_woken: bool,
        out: &mut Output,
    ) -> Result<bool, Closed> {
        let mut is_due = is_woken || now >= served.wake_at || !served.responses.is_empty();
        for (response, is_keep_alive) in served.responses.drain(..) {
            if let Response::Applied { index, .. } | Response::ReadAt { index } = response {
                served.awaits = Some(index);
            }
            match is_keep_alive {
                true => served.connection.on_keep_alive(now, &response),
                false => served.connection.on_response(now, response),
            }
        }
        let applied = self.state.applied().0;
        is_due |= served.awaits.take_if(|index| *index <= applied).is_some();
        while let Some(packet) = served.link.borrow_mut().to_server.receive(now_ms) {
            let Packet::Frame(frame) = packet else {
                return Ok(false);
            };
            served.connection.receive(now, &frame)?;
            served.connection.admit(|| true);
            is_due = true;
        }
        if is_due {
            let mut view = View {
                state: &self.state,
                watches: &mut self.watches,
                is_full: false,
            };
            served.wake_at = served.connection.advance(now, &mut view, out)?;
        }
        Ok(true)
    }

    fn call(&self, cluster: &mut Cluster<Caller>, connection: u64, call: Call) {
        let caller = Caller {
            server: self.server,
            connection,
            is_keep_alive: matches!(call, Call::KeepAlive { .. }),
        };
        let request = match call {
            Call::Read => Request::Read,
            Call::KeepAlive { session, seq } => Request::KeepAlive { session, seq },
            Call::Propose(request, command) => Request::Propose(Box::new(Proposal {
                principal: user(),
                request,
                trace: TraceId::default(),
                wall: WallTime(cluster.now_ms()),
                contract: ContractVersion(1),
                command: *command,
            })),
        };
        cluster.call_at(self.server, caller, request);
    }
}
