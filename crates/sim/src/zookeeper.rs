//! ZooKeeper's clients use the shipped connections and watches on each server of a `Cluster`
//! (docs/internals/simulation.md#zookeeper).
//!
//! The checkers see only the bytes that clients receive. They never look at a server's state.

mod checkers;
mod client;
mod link;
mod port;

use std::time::Duration;

use fastrand::Rng;

use self::checkers::{Fault, locks_are_exclusive};
use self::client::Client;
use self::port::{Caller, Port};
use crate::checkers::{Verdict, Violation};
use crate::cluster::{Cluster, LEADER_CHANGES, Notice, Settings};
use crate::stores::Counts;

const CLIENTS: usize = 4;
const TICK_MS: u64 = 5;
const TIMEOUT_MS: u64 = quorate_zookeeper::TIMEOUT_MS_MIN;
const FAULTY_MS: u64 = 40_000;
/// After the faults, each client must get a write through within this time.
const RECOVERY_MS: u64 = 4 * TIMEOUT_MS;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 10] = [
    LEADER_CHANGES,
    "connections that outlived a leader",
    "servers of lock holders cut off",
    "sessions resumed",
    "sessions expired",
    "sessions closed",
    "locks taken",
    "reads behind writes",
    "events",
    "events missed between connections",
];

struct World {
    random: Rng,
    now_ms: u64,
    cluster: Cluster<Caller>,
    ports: Vec<Port>,
    clients: Vec<Client>,
    counts: Counts,
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut random = Rng::with_seed(seed);
    let mut world = World {
        now_ms: 0,
        cluster: Cluster::new(Settings {
            seed,
            // Elections are short against a session, or servers are cut off for longer than one.
            ttl_ms: [TIMEOUT_MS / 6, TIMEOUT_MS * 3 / 4][random.usize(..2)],
            faulty_ms: 0..FAULTY_MS,
            traces,
        }),
        ports: Vec::from_iter((0..Cluster::<Caller>::SERVERS).map(Port::new)),
        clients: Vec::from_iter((0..CLIENTS).map(|at| Client::new(at, random.fork(), traces))),
        random,
        counts: Counts::new(),
    };
    let played = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.play()));
    let panic = ("panic", "the message is above".to_owned());
    let verdict = played.unwrap_or_else(|_| Err(world.violation(panic)));
    (world.counts, verdict.err())
}

impl World {
    fn play(&mut self) -> Verdict {
        self.cluster.follow_versions();
        self.cluster.found(Caller::default(), None, [])?;
        while self.now_ms < FAULTY_MS + RECOVERY_MS {
            self.tick()?;
        }
        if let Some(at) = (self.clients.iter()).position(|client| client.wrote_ms <= FAULTY_MS) {
            let what = format!("client {at} has not written since the faults ended");
            return Err(self.violation(("clients_recover", what)));
        }
        // All but one fall silent, without closing their connections.
        let until_ms = self.now_ms + 3 * TIMEOUT_MS;
        for client in &mut self.clients[1..] {
            client.freeze(until_ms + TICK_MS);
        }
        self.clients[0].covet_lock();
        while !self.clients[0].believes() {
            if self.now_ms >= until_ms {
                let what = "the lock of a silent client is not released".to_owned();
                return Err(self.violation(("clients_recover", what)));
            }
            self.tick()?;
        }
        self.cluster.state().check_invariants();
        Ok(())
    }

    fn tick(&mut self) -> Verdict {
        self.now_ms += TICK_MS;
        while let Some(notice) = self.cluster.next(self.now_ms, &mut self.counts)? {
            match notice {
                Notice::Published(published) => {
                    self.ports[published.server].on_published(&self.cluster, *published);
                }
                Notice::Responded { client, response } => {
                    self.ports[client.server].on_response(client, *response);
                }
                Notice::LeaderChanged => self.clients.iter_mut().for_each(Client::note_new_leader),
                _ => {}
            }
        }
        for port in &mut self.ports {
            port.run(self.now_ms, &mut self.cluster, &mut self.random);
        }
        let is_faulty = self.now_ms < FAULTY_MS;
        if is_faulty && self.random.u32(..3_000) == 0 {
            self.cut_off_lock_holder();
        }
        if is_faulty && self.random.u32(..2_000) == 0 {
            self.cut_off_briefly();
        }
        let ran = (self.clients.iter_mut()).try_for_each(|client| {
            client.run(self.now_ms, is_faulty, &mut self.ports, &mut self.counts)
        });
        ran.and_then(|()| locks_are_exclusive(&self.clients))
            .map_err(|fault| self.violation(fault))
    }

    /// Cuts a server off for just under a third of the timeout. Simulated elections are much shorter,
    /// so this stands in for the slowest one that connections must survive.
    fn cut_off_briefly(&mut self) {
        let server = self.random.usize(..self.ports.len());
        let lasts_ms = self.random.u64(TIMEOUT_MS / 4..TIMEOUT_MS * 3 / 10);
        self.cluster
            .cut_off(server, Duration::from_millis(lasts_ms));
    }

    /// A new leader gives each session a fresh timeout. So a session expires soonest if its server
    /// is cut off while the leader stays.
    fn cut_off_lock_holder(&mut self) {
        let holder = self.clients.iter().find(|client| client.believes());
        if let Some(server) = holder.map(Client::server) {
            *self
                .counts
                .entry("servers of lock holders cut off")
                .or_default() += 1;
            let lasts = Duration::from_millis(self.random.u64(..2 * TIMEOUT_MS));
            self.cluster.cut_off(server, lasts);
        }
    }

    fn violation(&self, (checker, what): Fault) -> Violation {
        Violation {
            checker,
            guarantee: "15: ZooKeeper's clients keep their order, watches and locks",
            what: format!("at {} ms: {what}", self.now_ms),
        }
    }
}
