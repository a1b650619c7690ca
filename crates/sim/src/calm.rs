//! The calm at the end of each run: faults cease, clients behave well, and the service must recover
//! within fixed bounds (the liveness of guarantees 7 and 9).

use std::time::Duration;

use quorate_consensus::{Role, Standing, VOTERS_MAX};
use quorate_coord::Command;
use quorate_types::{LogIndex, NodeAdmission};

use crate::checkers::Violation;
use crate::checkers::calm_is_served::SETTLED;
use crate::clock::Moment;
use crate::key_watch::{ALL, KEY_WATCHERS};
use crate::machine::{Server, replica_id};
use crate::plant::Plant;
use crate::setup::Clocks;
use crate::watch::WATCHERS;
use crate::world::{Event, World};

/// The longest time from the end of faults to an acknowledged write. It covers restarts, four
/// election timeouts and clients' patience.
pub const WRITE_BOUND: Duration = Duration::from_secs(12);
/// The longest time that a group with an eligible contender has no leader. It covers the TTLs of a
/// takeover and a revocation, one or two preparation deadlines, and the longest cool-down.
pub const LED_BOUND: Duration = Duration::from_secs(14);
/// The longest time until all replicas have caught up, once callers pause. The slowest case is a
/// snapshot of 200 KB in pieces of 300 bytes, each of which waits for the one before. That takes
/// three seconds, and may be needed twice.
pub const CONVERGE_BOUND: Duration = Duration::from_secs(8);
/// The longest time from the end of faults until all moves of shards and all operations have ended.
pub const WORK_BOUND: Duration = Duration::from_secs(45);
/// The longest that the calm is extended until clients have had enough operations answered.
const CALM_MAX: Duration = Duration::from_secs(120);

/// The state of the calm.
#[derive(Debug)]
pub(crate) struct Calm {
    since: Moment,
    acknowledged: LogIndex,
    quiet: Option<Quiet>,
}

/// Callers begin nothing new, and everybody must learn what is committed at this point.
#[derive(Clone, Copy, Debug)]
struct Quiet {
    since: Moment,
    committed: LogIndex,
    /// The revision of the key space.
    revision: u64,
}

impl World {
    /// Whether faults have ceased.
    pub(crate) fn is_calm(&self) -> bool {
        self.calm.is_some()
    }

    /// Whether faults ceased at least this long ago.
    pub(crate) fn is_calm_for(&self, time: Duration) -> bool {
        let calm = self.calm.as_ref();
        calm.is_some_and(|calm| self.now.since(calm.since) >= time)
    }

    /// Whether callers begin nothing new.
    pub(crate) fn is_quiet(&self) -> bool {
        self.calm.as_ref().is_some_and(|calm| calm.quiet.is_some())
    }

    /// Ends all faults.
    pub(crate) fn heal(&mut self) {
        self.heal_servers();
        self.resume_nodes();
        self.snapshot_cuts.clear();
        self.cut_winner = None;
        if self.setup.clocks == Clocks::BeyondBound {
            self.set_clocks_right();
        }
        for node in 0..self.nodes.len() {
            let node = self.nodes[node].spec.name.clone();
            self.callers[0].tasks.push_back(Command::AdmitNode {
                node,
                admission: NodeAdmission::Open,
            });
        }
        self.calm_operator();
        self.at(self.now, Event::Calm);
    }

    /// Ends the faults of servers and of the network. No more strike.
    pub(crate) fn heal_servers(&mut self) {
        let now = self.now;
        self.trace
            .note(now, 40, [0; 3], || "faults cease".to_owned());
        self.calm = Some(Calm {
            since: now,
            acknowledged: self.checkers.acknowledged.newest(),
            quiet: None,
        });
        if !self.is_planted(Plant::NeverHeals) {
            self.network.heal();
        }
        for server in 0..self.servers.len() {
            let this = &mut self.servers[server];
            this.disk.heal();
            this.directives_late = Duration::ZERO;
            this.crash_at = None;
            self.resume_server(server);
        }
    }

    /// Checks whether the service has recovered.
    pub(crate) fn look_at_calm(&mut self) {
        let now = self.now;
        let calm = self.calm.as_ref().expect("it is calm");
        let (since, acknowledged, quiet) = (calm.since, calm.acknowledged, calm.quiet);
        let lasted = now.since(since);
        if lasted > WRITE_BOUND && self.checkers.acknowledged.newest() <= acknowledged {
            let what = format!(
                "no write was acknowledged in {lasted:?} of calm: {}",
                self.picture()
            );
            self.judge(not_live(what));
            return;
        }
        if let Some(state) = self.newest_state() {
            let verdict = self.checkers.changes.on_calm(now, since, LED_BOUND, &state);
            self.judge(verdict);
        }
        self.look_who_waits(since);
        let is_finished = quiet.is_some() || self.look_at_work(lasted);
        match quiet {
            None if lasted >= self.setup.calm_for
                && is_finished
                && self.stats.operations >= self.setup.operations_min
                && self.checkers.acknowledged.newest() > acknowledged
                && (self.checkers.changes.is_settled() || lasted > LED_BOUND) =>
            {
                self.stop_removed();
                self.calm.as_mut().expect("it is calm").quiet = Some(Quiet {
                    since: now,
                    committed: self.checkers.log.last(),
                    revision: self.checkers.key_space.revision(),
                });
            }
            None if lasted > CALM_MAX => {
                let what = format!(
                    "only {} operations were answered in {lasted:?} of calm",
                    self.stats.operations
                );
                self.judge(not_live(what));
                return;
            }
            None => {}
            Some(quiet) => {
                let idle = self.callers.iter().all(crate::caller::Caller::is_idle)
                    && self.operator.waits_since().is_none();
                let told = self.has_told_all(quiet);
                if idle && told && self.has_converged(quiet.committed) {
                    self.end();
                    return;
                }
                // A lagging watcher may have to replay every revision, so allow time for each.
                let replay = Duration::from_millis(if told { 0 } else { 20 * quiet.revision });
                let bound = CONVERGE_BOUND + replay;
                if now.since(quiet.since) > bound {
                    let what = format!(
                        "{bound:?} after callers paused (idle: {idle}, watchers up to date: {told}), some replicas have not applied {}: {}",
                        quiet.committed,
                        self.picture()
                    );
                    self.judge(not_live(what));
                    return;
                }
            }
        }
        self.at(now + Duration::from_millis(500), Event::Calm);
    }

    /// Checks that moves and operations end in time. Returns whether they have.
    fn look_at_work(&mut self, lasted: Duration) -> bool {
        let nodes: Vec<_> = self.nodes.iter().map(|node| &node.spec).collect();
        let has_loaded = |node: usize, shard: &_| self.nodes[node].host.has_loaded(shard, self.now);
        let verdict = self
            .checkers
            .endings
            .on_calm(self.checkers.full.state(), &nodes, has_loaded);
        let is_finished = verdict.is_ok();
        if lasted > WORK_BOUND {
            self.judge(verdict);
        }
        is_finished
    }

    /// Switches off servers that were removed while nobody could tell them, as people have to.
    fn stop_removed(&mut self) {
        for server in 0..self.servers.len() {
            let this = &self.servers[server];
            if !this.gone && this.running.is_some() && self.is_removed(server) {
                self.stop_for_good(server, "removed member switched off");
            }
        }
    }

    /// The members that have not stopped for good.
    fn staying(&self) -> impl Iterator<Item = &Server> {
        let members = self.checkers.memberships.current().replicas();
        self.servers
            .iter()
            .filter(move |server| !server.gone && members.contains(&replica_id(server.index)))
    }

    /// Checks that nobody waits too long, once the service has had time to recover.
    fn look_who_waits(&mut self, calm_since: Moment) {
        let (now, last) = (self.now, self.checkers.log.last());
        self.checkers.served.on_commit(now, last);
        if now.since(calm_since) < SETTLED {
            return;
        }
        let settled = calm_since + SETTLED;
        let callers = self.callers.iter().enumerate();
        let waiting = callers.filter_map(|(at, caller)| {
            let since = caller.waits_since()?;
            Some((format!("caller {at} waits for its answer"), since))
        });
        let nodes = self.nodes.iter().enumerate();
        let unanswered = nodes.filter_map(|(at, node)| {
            let since = node.unanswered_since()?;
            Some((format!("no keep-alive of node {at} was answered"), since))
        });
        let operator = self.operator.waits_since();
        let operator = operator.map(|since| ("the operator waits".to_owned(), since));
        let waiting: Vec<_> = waiting.chain(unanswered).chain(operator).collect();
        let staying = self.staying().filter_map(|server| {
            let running = server.running.as_ref()?;
            Some((server.index, running.replica.applied()))
        });
        let staying: Vec<_> = staying.collect();
        let served = &mut self.checkers.served;
        let mut verdicts = Vec::new();
        for (who, since) in waiting {
            verdicts.push(served.on_waiting(now, &who, since.max(settled)));
        }
        for (server, applied) in staying {
            verdicts.push(served.on_server(now, server, applied));
        }
        for verdict in verdicts {
            self.judge(verdict);
        }
        self.look_at_timing();
    }

    /// Checks that all voters use the timing that the leader chose.
    fn look_at_timing(&mut self) {
        let Some(leader) = self.leader() else { return };
        let running = self.servers[leader].running.as_ref();
        let consensus = running.expect("it leads").replica.consensus();
        let (pace, current) = (consensus.pace(), consensus.configuration());
        let id = replica_id(leader);
        // As measured by the fastest clock.
        let round_trip = self.setup.quality.delay_min * 2 * 98 / 100;
        let voters: Vec<_> = self
            .staying()
            .filter(|server| current.is_voter(replica_id(server.index)))
            .filter_map(|server| {
                let replica = &server.running.as_ref()?.replica;
                Some((server.index, replica.consensus().pace().version))
            })
            .collect();
        let timing = &mut self.checkers.timing;
        let followed = timing.on_calm(self.now, pace.version, &voters);
        let settled = timing.on_settled(id, pace, current, round_trip);
        self.judge(followed);
        // Until a newly promoted voter has answered, the leader cannot measure a quorum with it.
        if self.setup.spares == 0 {
            self.judge(settled);
        }
    }

    /// Whether all watchers have learned everything up to the moment when callers paused.
    fn has_told_all(&self, quiet: Quiet) -> bool {
        let (watches, log) = (&self.checkers.watches, &self.checkers.log);
        let (keys, space) = (&self.checkers.key_watches, &self.checkers.key_space);
        (0..WATCHERS).all(|watcher| !watches.lacks(watcher, quiet.committed, log))
            && (0..KEY_WATCHERS).all(|watcher| !keys.lacks((watcher, ALL), quiet.revision, space))
    }

    fn has_converged(&self, target: LogIndex) -> bool {
        self.staying().all(|server| {
            server
                .running
                .as_ref()
                .is_some_and(|r| r.replica.applied() >= target)
        })
    }

    fn newest_state(&self) -> Option<quorate_coord::State> {
        let replicas = self
            .servers
            .iter()
            .filter_map(|server| server.running.as_ref())
            .map(|r| &r.replica)
            .filter(|replica| !replica.is_witness());
        replicas
            .max_by_key(|replica| replica.applied())
            .map(|replica| replica.state().clone())
    }

    /// Counts how the leader's timeouts fit the network, for the scenarios about timing.
    fn note_pace(&mut self) {
        let replicas = self.servers.iter().filter_map(|it| it.running.as_ref());
        let mut leading = replicas.filter(|running| running.replica.role() == Role::Leader);
        let Some(leader) = leading.next() else { return };
        let pace = leader.replica.consensus().pace();
        let timeouts = pace.voters.values().map(|voter| voter.election_timeout);
        let (shortest, longest) = (timeouts.clone().min(), timeouts.max());
        let heartbeats = pace.heartbeat_interval * 5;
        if longest == Some(self.setup.timing_bounds.detection_min) && Some(heartbeats) <= shortest {
            self.stats.fault("timeouts at their least");
        }
        if shortest >= Some(self.setup.quality.delay_min * 4) {
            self.stats.fault("timeouts of two round trips");
        }
    }

    /// Checks that learners were promoted once they had caught up, if that was asked for.
    fn look_at_learners(&mut self) {
        let current = self.checkers.memberships.current();
        let has_room = current.incoming.voters.len() < VOTERS_MAX;
        let late = current.members.iter().find(|(id, member)| {
            let server = self.servers.iter().find(|at| replica_id(at.index) == **id);
            let is_up = server.is_some_and(|server| server.running.is_some() && !server.gone);
            current.is_learner(**id) && is_up && member.standing == Standing::Promoted
        });
        if let Some((id, member)) = late.filter(|_| has_room && !current.is_joint()) {
            let what = format!("{id} has caught up, but was never promoted: {member:?}");
            self.judge(not_live(what));
        }
    }

    /// Final checks, after everything has settled.
    fn end(&mut self) {
        self.over = true;
        self.note_pace();
        self.look_at_learners();
        let staying: Vec<usize> = self.staying().map(|server| server.index).collect();
        for server in staying {
            let running = self.servers[server]
                .running
                .as_ref()
                .expect("all have converged");
            running.replica.check_invariants();
            if running.replica.is_witness() {
                continue;
            }
            running.replica.state().check_invariants();
            let verdict = self
                .checkers
                .digests
                .on_state(server, running.replica.state());
            self.judge(verdict);
        }
        for server in 0..self.servers.len() {
            self.rebuild(server);
        }
        let verdict = self.checkers.on_end();
        self.judge(verdict);
    }

    /// The state of all replicas, as text.
    fn picture(&self) -> String {
        let each = self.servers.iter().map(|server| match &server.running {
            None if server.gone => format!("s{}: gone", server.index + 1),
            None => format!("s{}: down", server.index + 1),
            Some(running) => {
                let replica = &running.replica;
                format!(
                    "s{}: {:?} {:?} leader {:?} applied {} last {}",
                    server.index + 1,
                    replica.role(),
                    replica.term(),
                    replica.leader(),
                    replica.applied(),
                    replica.last_index()
                )
            }
        });
        each.collect::<Vec<_>>().join("; ")
    }
}

fn not_live(what: String) -> Result<(), Violation> {
    Err(Violation {
        checker: "progress",
        guarantee: "7: if a commit quorum can be reached, the cluster leads, and the service goes on",
        what,
    })
}
