//! Servers of different releases in one cluster: upgrades, downgrades, and the handshake that
//! separates incompatible ones.
//!
//! All servers run this code; the older release supports only the minimum feature level. The
//! replicas decide when to raise the level in force.

use std::time::Duration;

use quorate_consensus::{Body, Entry};
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN};
use quorate_replica::{Input, PeerMessage, Response, level_of};
use quorate_types::FeatureLevel;

use crate::checkers::levels_are_followed::Raise;
use crate::faults::Fault;
use crate::machine::replica_id;
use crate::setup::Setup;
use crate::world::{Event, World};

/// A closed connection is noticed soon. A machine without power is noticed later.
const NOTICED_AFTER: Duration = Duration::from_millis(1);
const MISSED_AFTER: Duration = Duration::from_secs(3);
/// How long it takes to start a server with another release.
const EXCHANGED_WITHIN: Duration = Duration::from_millis(200);

impl Setup {
    /// Lets some worlds start with servers of the older release, which are upgraded and downgraded
    /// during the run. A separate generator keeps all other draws the same.
    pub(crate) fn let_releases_mix(&mut self, seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed ^ 0x2e_1ea5);
        // Moves and operations that are under way must continue when the level rises.
        let has_work = self.shards > 0 || self.operates;
        if random.u8(..if has_work { 2 } else { 3 }) > 0 {
            return;
        }
        self.older = (0..self.replicas).filter(|_| random.u8(..4) > 0).collect();
        let (begin, end) = (
            1_000,
            u64::try_from(self.faulty_for.as_millis()).expect("short"),
        );
        let mut change = |at, server, is_older| {
            let fault = Fault::ChangeRelease { server, is_older };
            self.plan.push((Duration::from_millis(at), fault));
        };
        for _ in 0..random.usize(..=self.replicas * 2) {
            let server = random.usize(..self.replicas);
            change(random.u64(begin..end), server, random.bool());
        }
        if random.u8(..4) > 0 {
            // A rolling upgrade of all servers. Later downgrades are refused.
            let (from, every) = (random.u64(begin..end), random.u64(1..2_000));
            for (server, at) in (0..self.replicas).zip(0..) {
                change(from + every * at, server, false);
            }
        }
        let founders = self.replicas - self.spares;
        if founders >= 3 && random.u8(..3) == 0 {
            // One founder misses the bootstrap. It may be the only one with the older release.
            let server = random.usize(..founders);
            if random.bool() {
                self.older = [server].into();
            }
            let (power, down) = (false, Duration::from_millis(random.u64(500..5_000)));
            let fault = Fault::Crash {
                server,
                power,
                down,
            };
            self.plan.push((Duration::from_millis(1), fault));
        }
        self.plan.sort_by_key(|(at, _)| *at);
    }
}

impl World {
    /// Stops a server, and starts it with another release.
    pub(crate) fn change_release(&mut self, server: usize, is_older: bool) {
        let level = if is_older {
            FEATURE_LEVEL_MIN
        } else {
            FEATURE_LEVEL_MAX
        };
        if self.servers[server].level_max == level || self.servers[server].gone {
            return;
        }
        self.stats.fault(if is_older {
            "server sent back to the older release"
        } else {
            "server upgraded"
        });
        self.servers[server].level_max = level;
        self.crash(server, false, EXCHANGED_WITHIN);
    }

    /// An operator upgrades a server whose release is too old for its disk or a peer.
    pub(crate) fn upgrade_refused(&mut self, server: usize, why: &'static str) {
        self.stats.fault(why);
        self.servers[server].level_max = FEATURE_LEVEL_MAX;
        self.crash(server, false, EXCHANGED_WITHIN);
    }

    /// Whether one of two servers must refuse the other, which does not support the level in force.
    pub(crate) fn refuses_older(&mut self, a: usize, b: usize) -> bool {
        for (server, peer) in [(a, b), (b, a)] {
            if self.level_at(peer) > self.servers[server].level_max {
                self.upgrade_refused(server, "older release refused by a peer");
                return true;
            }
        }
        false
    }

    /// Two connected servers exchange the levels that they support.
    pub(crate) fn introduce(&mut self, a: usize, b: usize) {
        for (server, peer) in [(a, b), (b, a)] {
            let level = Some(self.servers[peer].level_max);
            self.tell_level(server, peer, level);
        }
    }

    fn level_at(&self, server: usize) -> FeatureLevel {
        let running = self.servers[server].running.as_ref();
        running.map_or(FEATURE_LEVEL_MIN, |running| {
            running.replica.state().feature_level()
        })
    }

    fn tell_level(&mut self, server: usize, peer: usize, level: Option<FeatureLevel>) {
        let peer = replica_id(peer);
        let Some(running) = self.running(server) else {
            return;
        };
        running.peer_levels.retain(|(known, _)| *known != peer);
        running.peer_levels.extend(level.map(|level| (peer, level)));
        self.step(server, Input::PeerLevel { peer, level });
    }

    /// Schedules when two servers notice that their connection broke.
    pub(crate) fn plan_lost(&mut self, a: usize, b: usize, is_silent: bool) {
        let generation = self.network.generation(a, b);
        let after = if is_silent {
            MISSED_AFTER
        } else {
            NOTICED_AFTER
        };
        for (server, peer) in [(a, b), (b, a)] {
            let lost = Event::Lost {
                server,
                peer,
                generation,
            };
            self.at(self.now + after, lost);
        }
    }

    pub(crate) fn on_lost(&mut self, server: usize, peer: usize, generation: u32) {
        if let Some(waiting) = &mut self.servers[server].paused {
            waiting.push_back(Event::Lost {
                server,
                peer,
                generation,
            });
        } else if self.network.generation(server, peer) == generation
            && !self.network.is_connected(server, peer)
        {
            self.tell_level(server, peer, None);
        }
    }

    /// Disconnects a server from peers that do not support the level it has just applied.
    pub(crate) fn leave_older(&mut self, server: usize, level: FeatureLevel) {
        for other in 0..self.servers.len() {
            if self.servers[other].level_max < level && self.network.is_connected(server, other) {
                self.break_connection(server, other);
            }
        }
    }

    /// Checks that the receiver of a message can read it.
    pub(crate) fn observe_read(&mut self, server: usize, message: &PeerMessage) {
        let (level, most) = (message.feature_level(), self.servers[server].level_max);
        let verdict = self.checkers.levels.on_read(server, level, most);
        self.judge(verdict);
    }

    /// Checks that a server can read an entry that it logs, and how far a leader raises the level.
    pub(crate) fn observe_logged(&mut self, server: usize, entry: &Entry<Envelope>, is_new: bool) {
        let most = self.servers[server].level_max;
        let verdict = self.checkers.levels.on_read(server, level_of(entry), most);
        self.judge(verdict);
        let raised = match &entry.body {
            Body::Command(envelope) => match envelope.command {
                Command::RaiseFeatureLevel { level } => Some(level),
                _ => None,
            },
            _ => None,
        };
        let (Some(level), Some(running)) = (raised.filter(|_| is_new), self.running(server)) else {
            return;
        };
        let members = running.replica.configuration().replicas();
        let told = |id| running.peer_levels.iter().find(|(peer, _)| *peer == id);
        let supported = |id| match id == replica_id(server) {
            true => Some(most),
            false => told(id).map(|(_, level)| *level),
        };
        let raise = Raise {
            level,
            // No simulated cluster has data from below the minimum.
            is_first: running.replica.state().feature_level() < FEATURE_LEVEL_MIN,
            members: members.into_iter().map(|id| (id, supported(id))).collect(),
        };
        let verdict = self.checkers.levels.on_raise(&raise);
        self.judge(verdict);
    }

    /// Checks the state of a server that answers a client.
    pub(crate) fn observe_answer(&mut self, server: usize, response: &Response) {
        let running = self.servers[server].running.as_deref();
        let replica = &running.expect("it is running").replica;
        let state = replica.state();
        if !matches!(response, Response::Refused(_)) && !replica.is_witness() {
            let (level, identity) = (state.feature_level(), state.identity());
            let verdict = self.checkers.levels.on_served(server, level, identity);
            self.judge(verdict);
        }
    }
}
