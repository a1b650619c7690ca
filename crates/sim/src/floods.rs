//! A fourth world: floods of writes against three servers' admission
//! (docs/internals/simulation.md#floods).
//!
//! Costs, queues, the ledger of memory, overload and the mode are the shipping code. The log is one
//! queue that takes time by its own measure. The checks see only what callers waited or were told,
//! whether a server outgrew its memory, and the mode that operators saw.

mod memory;

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;
use quorate_coord::kv::{DeleteRange, KvOp, Put};
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_MAX, RequestKey, State};
use quorate_replica::admission::{
    Class, FairQueue, Flow, Source, Strain, Ticket, Use, Work, WriteCost, wait_limit,
};
use quorate_types::{
    ClusterMode, ClusterTime, ContractVersion, GroupName, Principal, ReplicaId, Revision,
    SessionId, SessionKey, Term, Time, TraceId, WallTime,
};

use self::memory::{Memory, READING_US, REPORT_US};
use crate::checkers::{Verdict, Violation};
use crate::stores::Counts;

const SERVERS: usize = 3;
const MS: u64 = 1_000;
const FLOOD_FROM_US: u64 = 1_000 * MS;
const LOOK_US: u64 = 500 * MS;
const VITAL_MAX_US: u64 = 250 * MS;
const QUIET_MAX_US: u64 = 300 * MS;
/// How long after the flood's last answer the mode may still be degraded.
const RECOVERY_MAX_US: u64 = 10_000 * MS;
/// The caller that writes ten times a second.
const QUIET: usize = 0;
/// Under a memory limit, the caller that deletes a key ten times a second.
const DELETER: usize = 1;
/// A small write may be refused only if some server has lately been this full.
const CROWDED_PERCENT: u64 = 79;
const CROWDED_US: u64 = 500 * MS;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 10] = [
    "vital entries",
    "quiet writes",
    "refusals",
    "degraded modes",
    "servers lost while degraded",
    "writes refused for memory",
    "writes refused for a peer's memory",
    "quiet writes refused for memory",
    "deletions while writes are refused",
    "answers refused for memory",
];

enum Event {
    Ask(usize),
    /// A caller's wait for admission is over, if it still has this place.
    GiveUp(usize, Ticket),
    Applied(usize),
    Reported(Box<Command>),
    Look,
    /// A client asks a server for an answer of this size.
    Read(usize, u64),
    /// It has read the answer.
    Sent(usize, u64),
    Measure,
}

/// A client with one request under way.
struct Caller {
    server: usize,
    flow: Flow,
    bytes: u64,
    is_put: bool,
    cost: WriteCost,
    asked_us: u64,
}

struct Server {
    classes: [(FairQueue<usize>, Strain); Class::ALL.len()],
    memory: Memory,
    is_lost: bool,
}

struct World {
    random: Rng,
    now_us: u64,
    queue: BTreeMap<(u64, u64), Event>,
    queued: u64,
    state: State,
    servers: Vec<Server>,
    callers: Vec<Caller>,
    bytes_per_us: u64,
    /// When the log has applied all that it holds.
    log_free_us: u64,
    flood_until_us: u64,
    /// The first and last time that the flood's callers waited a second, and its last answer.
    suffered_us: Option<(u64, u64)>,
    answered_us: u64,
    mode_changes: u32,
    has_memory_limit: bool,
    /// When a server last had [`CROWDED_PERCENT`] of its memory in use.
    crowded_us: Option<u64>,
    counts: Counts,
    traces: bool,
}

fn broken(checker: &'static str, what: String) -> Verdict {
    Err(Violation {
        checker,
        guarantee: "8: vital requests keep their latency under overload, and the mode follows it",
        what,
    })
}

fn put(bytes: usize) -> Command {
    let op = KvOp::Put(Put {
        key: "k".into(),
        value: vec![0; bytes].into(),
        ..Put::default()
    });
    Command::Kv { caller: None, op }
}

/// A vital command, which nodes can send in a flood too.
fn withdrawal(groups: usize) -> Command {
    let group = GroupName::new("orders/shard-0001").expect("a valid name");
    let session = SessionKey {
        id: SessionId(1),
        created: Revision(1),
    };
    let groups = vec![group; groups];
    Command::Withdraw { session, groups }
}

/// Runs one seed: a flood without a memory limit, then one with a limit.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut world = World::new(Rng::with_seed(seed), Counts::new(), traces);
    let mut verdict = world.play();
    if verdict.is_ok() {
        world = World::new(world.random, world.counts, traces);
        world.limit_memory();
        verdict = world.play();
    }
    (world.counts, verdict.err())
}

impl World {
    fn new(mut random: Rng, counts: Counts, traces: bool) -> Self {
        let queue = |class: Class| FairQueue::new(class.capacity(2, Duration::ZERO));
        let server = |_| Server {
            classes: Class::ALL.map(|class| (queue(class), Strain::default())),
            memory: Memory::default(),
            is_lost: false,
        };
        Self {
            now_us: 0,
            queue: BTreeMap::new(),
            queued: 0,
            state: State::new(),
            servers: (0..SERVERS).map(server).collect(),
            callers: Vec::new(),
            bytes_per_us: random.u64(40..200),
            log_free_us: 0,
            flood_until_us: random.u64(8_000..15_000) * MS,
            suffered_us: None,
            answered_us: 0,
            mode_changes: 0,
            has_memory_limit: false,
            crowded_us: None,
            counts,
            traces,
            random,
        }
    }

    /// Gives all servers the same limit, and in some worlds one of them clients that read slowly.
    fn limit_memory(&mut self) {
        let limit = self.random.u64(512..2_048) << 20;
        for server in &mut self.servers {
            server.memory = Memory::with_limit(limit, &mut self.random);
        }
        self.has_memory_limit = true;
        self.at(0, Event::Measure);
        if self.random.bool() {
            let (server, bytes) = (
                self.random.usize(..SERVERS),
                self.random.u64(1..3_000) << 10,
            );
            for _ in 0..4_000 {
                let at_us = FLOOD_FROM_US + self.random.u64(..500 * MS);
                self.at(at_us, Event::Read(server, bytes));
            }
        }
    }

    fn play(&mut self) -> Verdict {
        let level = FEATURE_LEVEL_MAX;
        self.apply(Command::RaiseFeatureLevel { level });
        self.add_callers(1, &put(10), 0);
        if self.has_memory_limit {
            let op = KvOp::DeleteRange(DeleteRange::default());
            self.add_callers(1, &Command::Kv { caller: None, op }, 0);
        }
        for _ in 0..self.random.u8(1..=3) {
            let random = &mut self.random;
            let (count, command) = match random.u8(..4) {
                0 => (random.usize(2_000..10_000), put(random.usize(1..1_000))),
                1 => (random.usize(500..4_000), put(random.usize(1_000..40_000))),
                2 => (
                    random.usize(100..2_000),
                    put(random.usize(40_000..1_500_000)),
                ),
                _ => (
                    random.usize(500..4_000),
                    withdrawal(random.usize(1..10_000)),
                ),
            };
            self.add_callers(count, &command, FLOOD_FROM_US);
        }
        self.at(0, Event::Look);
        while let Some(((at_us, _), event)) = self.queue.pop_first() {
            self.now_us = at_us;
            match event {
                Event::Ask(caller) => self.on_ask(caller)?,
                Event::GiveUp(caller, ticket) => self.on_give_up(caller, ticket)?,
                Event::Applied(caller) => self.on_applied(caller)?,
                Event::Reported(command) => self.on_reported(*command)?,
                Event::Look if at_us > self.flood_until_us + 2 * RECOVERY_MAX_US => break,
                Event::Look => self.on_look()?,
                Event::Read(server, bytes) => self.on_read(server, bytes),
                Event::Sent(server, bytes) => {
                    self.servers[server].memory.unsent -= bytes;
                    self.at(at_us + MS, Event::Read(server, bytes));
                }
                Event::Measure => self.on_measure(),
            }
            self.check_memory()?;
        }
        Ok(())
    }

    /// Callers on one connection to each server. All are the same user.
    fn add_callers(&mut self, count: usize, command: &Command, from_us: u64) {
        let (cost, bytes) = (
            WriteCost::of(command, &self.state),
            command.size_bytes() as u64,
        );
        let flow = Flow {
            user: Principal::new("sim").expect("a valid name"),
            source: Source::Connection(([127, 0, 0, 1], self.callers.len() as u16).into()),
        };
        let servers = self.random.usize(1..=SERVERS);
        for at in 0..count {
            self.at(from_us, Event::Ask(self.callers.len()));
            self.callers.push(Caller {
                server: at % servers,
                flow: flow.clone(),
                bytes,
                is_put: matches!(
                    command,
                    Command::Kv {
                        op: KvOp::Put(_),
                        ..
                    }
                ),
                cost,
                asked_us: 0,
            });
        }
    }

    fn at(&mut self, at_us: u64, event: Event) {
        self.queued += 1;
        self.queue.insert((at_us, self.queued), event);
    }

    fn now(&self) -> Time {
        Time::ZERO + Duration::from_micros(self.now_us)
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// Returns when the entry is applied.
    fn append(&mut self, bytes: u64) -> u64 {
        self.log_free_us = self.log_free_us.max(self.now_us) + 50 + bytes / self.bytes_per_us;
        self.log_free_us
    }

    fn class_of(&mut self, caller: usize) -> &mut (FairQueue<usize>, Strain) {
        let Caller { server, cost, .. } = &self.callers[caller];
        &mut self.servers[*server].classes[cost.class as usize]
    }

    fn memory_of(&mut self, caller: usize) -> &mut Memory {
        &mut self.servers[self.callers[caller].server].memory
    }

    fn on_ask(&mut self, caller: usize) -> Verdict {
        let Caller {
            server, flow, cost, ..
        } = &self.callers[caller];
        if self.now_us >= self.flood_until_us || self.servers[*server].is_lost {
            return Ok(());
        }
        let (flow, cost) = (flow.clone(), cost.cost);
        self.callers[caller].asked_us = self.now_us;
        if !self.fits(caller) {
            return self.refuse(caller);
        }
        self.memory_of(caller).requests += cost.bytes;
        let ticket = self.class_of(caller).0.push(flow, cost, caller);
        let bytes_max = self.memory_of(caller).ledger().room(Work::Waiting) as u64;
        // Without a limit the queues stay long, which tests their order.
        while self.has_memory_limit
            && let Some(shed) = self.class_of(caller).0.shed(bytes_max)
        {
            self.free_request(shed);
            self.refuse(shed)?;
        }
        let limit = wait_limit(Some(Duration::from_secs(5)));
        self.dispatch(caller)?;
        self.at(
            self.now_us + limit.as_micros() as u64,
            Event::GiveUp(caller, ticket),
        );
        Ok(())
    }

    /// Asks the ledger of the caller's server.
    fn fits(&mut self, caller: usize) -> bool {
        let wanted = Use::Write(self.callers[caller].cost);
        let mut ledger = self.memory_of(caller).ledger();
        if ledger.allows(wanted) {
            return true;
        }
        ledger.peer = Default::default();
        self.count(if ledger.allows(wanted) {
            "writes refused for a peer's memory"
        } else {
            "writes refused for memory"
        });
        false
    }

    fn free_request(&mut self, caller: usize) {
        self.memory_of(caller).requests -= self.callers[caller].cost.cost.bytes;
    }

    /// Admits what fits in a caller's queue.
    fn dispatch(&mut self, beside: usize) -> Verdict {
        while let Some(caller) = self.class_of(beside).0.pop() {
            let (now, waited_us) = (self.now(), self.now_us - self.callers[caller].asked_us);
            (self.class_of(caller).1).note(now, Some(Duration::from_micros(waited_us)));
            if self.fits(caller) {
                let applied_us = self.append(self.callers[caller].bytes);
                self.at(applied_us, Event::Applied(caller));
            } else {
                self.give_back(caller);
                self.refuse(caller)?;
            }
        }
        Ok(())
    }

    fn give_back(&mut self, caller: usize) {
        let cost = self.callers[caller].cost.cost;
        self.class_of(caller).0.give_back(cost);
        self.free_request(caller);
    }

    fn on_give_up(&mut self, caller: usize, ticket: Ticket) -> Verdict {
        if self.class_of(caller).0.remove(ticket).is_none() {
            return Ok(());
        }
        self.count("refusals");
        self.free_request(caller);
        self.dispatch(caller)?;
        self.refuse(caller)
    }

    fn refuse(&mut self, caller: usize) -> Verdict {
        let now = self.now();
        self.class_of(caller).1.note(now, None);
        if self.is_deleter(caller) {
            return broken("deletions_pass", "a small deletion was refused".into());
        }
        if caller == QUIET {
            if !self.is_crowded() {
                let what = "a quiet write was refused, although all servers have memory left";
                return broken("quiet_callers_pass", what.into());
            }
            self.count("quiet writes refused for memory");
        }
        let retry_us = self.random.u64(100..500) * MS;
        self.answer(caller, retry_us)
    }

    fn is_deleter(&self, caller: usize) -> bool {
        self.has_memory_limit && caller == DELETER
    }

    fn is_crowded(&self) -> bool {
        (self.crowded_us).is_some_and(|at_us| self.now_us <= at_us + CROWDED_US)
    }

    /// Every server stores what one has admitted.
    fn on_applied(&mut self, caller: usize) -> Verdict {
        if self.callers[caller].is_put {
            for server in &mut self.servers {
                server.memory.stored += self.callers[caller].bytes;
            }
        }
        self.give_back(caller);
        self.dispatch(caller)?;
        let small_put = Use::Write(self.callers[QUIET].cost);
        if self.is_deleter(caller) && !self.memory_of(caller).ledger().allows(small_put) {
            self.count("deletions while writes are refused");
        }
        let is_quiet = caller == QUIET || self.is_deleter(caller);
        self.answer(caller, if is_quiet { 100 * MS } else { MS })
    }

    /// The client takes seconds to read an answer.
    fn on_read(&mut self, index: usize, bytes: u64) {
        let (now, server) = (self.now(), &mut self.servers[index]);
        if self.now_us >= self.flood_until_us || server.is_lost {
            return;
        }
        self.answered_us = self.now_us;
        if server.memory.ledger().allows(Use::Answer(bytes as usize)) {
            server.memory.unsent += bytes;
            let sent_us = self.now_us + self.random.u64(1_000..4_000) * MS;
            self.at(sent_us, Event::Sent(index, bytes));
        } else {
            server.classes[Class::RangeReads as usize].1.note(now, None);
            self.count("answers refused for memory");
            let retry_us = self.now_us + self.random.u64(100..500) * MS;
            self.at(retry_us, Event::Read(index, bytes));
        }
    }

    fn on_measure(&mut self) {
        self.at(self.now_us + READING_US, Event::Measure);
        for server in &mut self.servers {
            server.memory.take_reading();
        }
        if self.now_us.is_multiple_of(REPORT_US) {
            for index in 0..SERVERS {
                let peers = (self.servers.iter().enumerate())
                    .filter(|(other, server)| *other != index && !server.is_lost);
                let highest = peers.map(|(_, server)| server.memory.report()).max();
                (self.servers[index].memory).note_report(highest.unwrap_or_default());
            }
        }
    }

    /// The kernel kills a server at its limit.
    fn check_memory(&mut self) -> Verdict {
        let running = self.servers.iter().filter(|server| !server.is_lost);
        match running.map(|server| server.memory.percent()).max() {
            Some(100..) => {
                let what = "a server has outgrown its memory limit";
                return broken("servers_outlive_floods", what.into());
            }
            Some(CROWDED_PERCENT..) => self.crowded_us = Some(self.now_us),
            _ => {}
        }
        Ok(())
    }

    fn answer(&mut self, caller: usize, pause_us: u64) -> Verdict {
        let (now_us, took_us) = (self.now_us, self.now_us - self.callers[caller].asked_us);
        self.at(now_us + pause_us, Event::Ask(caller));
        self.answered_us = now_us;
        if caller == QUIET {
            self.count("quiet writes");
            if took_us > QUIET_MAX_US {
                return broken(
                    "quiet_callers_pass",
                    format!("a quiet write took {took_us} us"),
                );
            }
        } else if took_us > 1_000 * MS && !self.servers[self.callers[caller].server].is_lost {
            self.suffered_us = Some((self.suffered_us.map_or(now_us, |it| it.0), now_us));
        }
        Ok(())
    }

    fn apply(&mut self, command: Command) {
        let envelope = Envelope {
            principal: Principal::new("sim").expect("a valid name"),
            request: RequestKey::Unkeyed,
            trace: TraceId::default(),
            wall: WallTime(self.now_us / MS),
            cluster_time: ClusterTime(self.now_us / MS),
            contract: ContractVersion(1),
            command,
        };
        if self.traces {
            println!("{:>9} {:?}", self.now_us, envelope.command);
        }
        let index = self.state.applied().0.next();
        let outcome = self.state.apply(index, Term(1), &envelope, &mut Vec::new());
        crate::capture::applied(&self.state, &envelope);
        outcome.expect("the servers' own command");
    }

    fn is_degraded(&self) -> bool {
        self.state.overload().mode() == ClusterMode::Degraded
    }

    fn on_reported(&mut self, command: Command) -> Verdict {
        let was_degraded = self.is_degraded();
        self.apply(command);
        self.mode_changes += u32::from(self.is_degraded() != was_degraded);
        if self.is_degraded() && !was_degraded {
            self.count("degraded modes");
        }
        match self.mode_changes {
            ..=2 => Ok(()),
            _ => broken(
                "modes_follow_load",
                "one flood degraded the cluster twice".into(),
            ),
        }
    }

    /// A vital entry goes to the log, and each server reports what is due.
    fn on_look(&mut self) -> Verdict {
        let now_us = self.now_us;
        self.at(now_us + LOOK_US, Event::Look);
        self.count("vital entries");
        let took_us = self.append(100) - now_us;
        if took_us > VITAL_MAX_US {
            return broken("vital_entries_are_fast", format!("one took {took_us} us"));
        }
        for index in 0..SERVERS {
            let Server {
                classes, is_lost, ..
            } = &self.servers[index];
            let is_overloaded = classes.iter().any(|(_, it)| it.is_overloaded(self.now()));
            let (server, why) = (ReplicaId(index as u64 + 1), is_overloaded.then(String::new));
            let due = (self.state.overload()).due_report(
                (server, index == 0),
                why,
                ClusterTime(now_us / MS),
            );
            if let Some(command) = due.filter(|_| !is_lost) {
                let applied_us = self.append(100);
                self.at(
                    applied_us,
                    Event::Reported(Box::new(Command::Overload(command))),
                );
            }
        }
        if self.is_degraded() && now_us < self.flood_until_us && self.random.u8(..40) == 0 {
            self.servers[SERVERS - 1].is_lost = true;
            self.count("servers lost while degraded");
        }
        let is_suffering = (self.suffered_us)
            .is_some_and(|(first, last)| last > first + 3_000 * MS && now_us < last + LOOK_US);
        match self.is_degraded() {
            false if is_suffering => broken(
                "modes_follow_load",
                "callers wait, and the mode is normal".into(),
            ),
            true if now_us > self.answered_us + RECOVERY_MAX_US => broken(
                "modes_follow_load",
                "the flood is over, and the mode is degraded".into(),
            ),
            _ => Ok(()),
        }
    }
}
