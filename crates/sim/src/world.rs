//! The event loop: one queue, ordered by true time, handled one event at a time. The handlers are
//! in `machine.rs`, `node.rs`, `caller.rs`, `faults.rs` and `calm.rs`.

use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;

use quorate_coord::State;
use quorate_replica::{Output, PeerMessage, Response};
use quorate_types::{GroupName, SessionKey, Time};

use crate::caller::Caller;
use crate::calm::Calm;
use crate::checkers::snapshots_equal_log::FullLog;
use crate::checkers::{Checkers, Verdict, Violation};
use crate::clock::{Clock, Moment};
use crate::cluster::Tap;
use crate::elections::Elections;
use crate::faults::{OldDisk, SnapshotCut};
use crate::forger::Forger;
use crate::key_watch::{KEY_WATCHERS, KeyWatcher};
use crate::machine::{Job, Server};
use crate::network::Network;
use crate::node::{Node, Timer};
use crate::operator::Operator;
use crate::plant::Plant;
use crate::resource::Resource;
use crate::setup::{Clocks, Setup};
use crate::shard_polls::ShardPoll;
use crate::stats::Stats;
use crate::stream::{Down, Sender, Up};
use crate::trace::Trace;
use crate::watch::{WATCHERS, Watcher};

/// Checkers of guarantees that hold only while clocks keep their bound
/// (docs/reference/guarantees.md).
const REST_ON_CLOCKS: [&str; 5] = [
    "believed_tenures_never_overlap",
    "sessions_never_expire_early",
    "sessions_end_in_time",
    "changes_hands_bounded",
    "timing_adapts",
];

/// More events at one instant are an endless loop, such as a server that always wakes at once.
const EVENTS_AT_ONCE_MAX: u64 = 100_000;

/// An event in the queue.
#[derive(Debug)]
pub(crate) enum Event {
    /// A message between servers arrives.
    Peer {
        from: usize,
        to: usize,
        generation: u32,
        message: Box<PeerMessage>,
    },
    /// A replica's deadline may have come.
    Tick { server: usize, boot: u32 },
    /// A server's log writer finished a sync.
    Synced { server: usize, boot: u32 },
    /// A server's background job finished.
    Job {
        server: usize,
        boot: u32,
        job: Box<Job>,
    },
    /// A server passes the calls that it has collected to its replica.
    Calls { server: usize, boot: u32 },
    /// Two servers try to connect.
    Connect { a: usize, b: usize, generation: u32 },
    /// A server notices a lost connection.
    Lost {
        server: usize,
        peer: usize,
        generation: u32,
    },
    /// A server finds a peer's connections closed, and new ones refused.
    Gone { server: usize, peer: usize },
    /// A server starts again.
    Restart { server: usize },
    /// A paused server resumes.
    ResumeServer { server: usize },
    /// A client's message reaches a server.
    Up {
        server: usize,
        from: Sender,
        message: Box<Up>,
    },
    /// A server's message reaches a node.
    Down {
        node: usize,
        life: u32,
        stream: u64,
        message: Box<Down>,
    },
    /// A server's answer reaches a caller.
    Answer {
        caller: usize,
        operation: u64,
        server: usize,
        response: Box<Response>,
    },
    /// A node's request for its shards reaches a server.
    ShardPoll { server: usize, poll: ShardPoll },
    /// A node's timer fires.
    Node {
        node: usize,
        life: u32,
        timer: Timer,
    },
    /// A paused node resumes.
    ResumeNode { node: usize, life: u32 },
    /// A dead node starts again.
    StartNode { node: usize },
    /// A caller begins its next operation, or gives up waiting for the last one.
    Caller { caller: usize, operation: u64 },
    /// A write reaches a group's resource.
    Write {
        group: usize,
        write: crate::resource::ResourceWrite,
    },
    /// A watcher polls.
    Watch { watcher: usize },
    /// A watcher of keys polls.
    KeyWatch { watcher: usize },
    /// A planned fault strikes.
    Fault(usize),
    /// The operator asks again, or begins something new.
    Operator { asked: u64 },
    /// A lasting fault ends.
    FaultEnds(usize),
    /// The next step of a fault that has several.
    FaultStep { at: usize, step: u32 },
    /// Faults cease.
    Heal,
    /// A periodic check after the faults have ceased.
    Calm,
}

#[derive(Debug)]
struct Scheduled {
    at: Moment,
    seq: u64,
    event: Event,
}

impl PartialEq for Scheduled {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.seq) == (other.at, other.seq)
    }
}
impl Eq for Scheduled {}
impl PartialOrd for Scheduled {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Scheduled {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.seq).cmp(&(other.at, other.seq))
    }
}

/// One seed's world.
///
/// # Invariants
/// - Everything random comes from generators seeded by `seed`; nothing iterates in a random order.
/// - `now` never decreases.
#[derive(Debug)]
pub struct World {
    pub(crate) now: Moment,
    queue: BinaryHeap<Reverse<Scheduled>>,
    queue_seq: u64,
    /// How many events were handled since time last passed.
    events_at_once: u64,
    pub(crate) setup: Setup,
    pub(crate) random: fastrand::Rng,
    pub(crate) servers: Vec<Server>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) callers: Vec<Caller>,
    pub(crate) operator: Operator,
    /// Plain groups, then equal groups, then the shards that any node was told to host.
    pub(crate) groups: Vec<GroupName>,
    pub(crate) group_index: BTreeMap<GroupName, usize>,
    pub(crate) resources: Vec<Resource>,
    pub(crate) network: Network,
    pub(crate) checkers: Checkers,
    pub(crate) trace: Trace,
    pub(crate) stats: Stats,
    pub(crate) elections: Elections,
    pub(crate) calm: Option<Calm>,
    pub(crate) plant: Option<Plant>,
    pub(crate) violation: Option<Violation>,
    pub(crate) over: bool,
    pub(crate) outputs: Vec<Output>,
    pub(crate) stream_next: u64,
    pub(crate) call_next: u64,
    pub(crate) watchers: Vec<Watcher>,
    pub(crate) key_watchers: Vec<KeyWatcher>,
    /// Numbers pieces of holders' work.
    pub(crate) piece_next: u64,
    /// Numbers the writes of callers' shared keys.
    pub(crate) key_tag: u64,
    /// The key in the key space that callers write at present.
    pub(crate) kv_key: usize,
    /// Sessions without a node, which callers opened.
    pub(crate) loose_sessions: Vec<SessionKey>,
    /// Groups with a change that waited for approval. An approver is then a second writer.
    pub(crate) shared_groups: std::collections::BTreeSet<usize>,
    /// Links cut by each fault of the plan.
    pub(crate) cuts: Vec<(usize, Vec<(usize, usize)>)>,
    /// The fault that will cut off the next elected server.
    pub(crate) cut_winner: Option<usize>,
    /// How the next snapshot transfers are interrupted.
    pub(crate) snapshot_cuts: Vec<SnapshotCut>,
    pub(crate) old_disks: Vec<OldDisk>,
    pub(crate) forger: Forger,
    /// No fault strikes before this.
    pub(crate) quiet_until: Moment,
    /// Present if these servers are a small world's [`Cluster`](crate::cluster::Cluster).
    pub(crate) tap: Option<Tap>,
}

/// The result of one run.
#[derive(Debug)]
pub struct Ended {
    /// The first broken guarantee.
    pub violation: Option<Violation>,
    /// What happened, counted.
    pub stats: Stats,
    /// The trace's hash.
    pub trace_hash: u64,
}

impl World {
    /// Draws a world from a seed.
    #[must_use]
    pub fn new(seed: u64, replicas: Option<usize>, trace: bool) -> Self {
        Self::with_setup(seed, Setup::from_seed(seed, replicas), trace, None)
    }

    /// Builds a world from a setup, with a planted mistake if one is given.
    #[must_use]
    pub fn with_setup(
        seed: u64,
        setup: Setup,
        trace: impl Into<Trace>,
        plant: Option<Plant>,
    ) -> Self {
        let mut world = Self::with_servers(seed, setup, trace.into(), plant);
        for node in 0..world.setup.nodes {
            let mut clock = world.draw_clock();
            if plant == Some(Plant::ClockBeyondBound) {
                clock.set_rate(Moment::default(), -500_000);
            }
            let mut created = Node::new(node, clock, &mut world.random);
            if let Some(most) = world.setup.tenures_max {
                created.spec.max_tenures = most;
            }
            world.nodes.push(created);
            let start = Duration::from_millis(world.random.u64(100..3_000));
            world.at(Moment::default() + start, Event::StartNode { node });
        }
        for watcher in 0..WATCHERS {
            world.watchers.push(Watcher::default());
            let start = Duration::from_millis(world.random.u64(100..2_000));
            world.at(Moment::default() + start, Event::Watch { watcher });
        }
        for watcher in 0..KEY_WATCHERS {
            world.key_watchers.push(KeyWatcher::default());
            let start = Duration::from_millis(world.random.u64(100..2_000));
            world.at(Moment::default() + start, Event::KeyWatch { watcher });
        }
        for caller in 0..world.setup.callers {
            world.callers.push(Caller::new());
            let start = Duration::from_millis(world.random.u64(50..500));
            world.at(
                Moment::default() + start,
                Event::Caller {
                    caller,
                    operation: 0,
                },
            );
        }
        for at in 0..world.setup.plan.len() {
            let when = Moment::default() + world.setup.plan[at].0;
            world.at(when, Event::Fault(at));
        }
        let heal = Moment::default() + world.setup.faulty_for;
        world.at(heal, Event::Heal);
        world
    }

    /// Builds a world with only its servers: no clients, no faults and no end.
    pub(crate) fn with_servers(
        seed: u64,
        setup: Setup,
        trace: Trace,
        plant: Option<Plant>,
    ) -> Self {
        let mut random = fastrand::Rng::with_seed(seed ^ 0x3013);
        let groups: Vec<GroupName> = (0..setup.groups)
            .map(|at| format!("g{at:02}"))
            .chain((0..setup.equal_groups).map(|at| format!("e{at:02}")))
            .map(|name| GroupName::new(&name).expect("a short name"))
            .collect();
        let group_index = groups
            .iter()
            .cloned()
            .enumerate()
            .map(|(at, name)| (name, at))
            .collect();
        let mut world = Self {
            now: Moment::default(),
            queue: BinaryHeap::new(),
            queue_seq: 0,
            events_at_once: 0,
            servers: Vec::new(),
            nodes: Vec::new(),
            callers: Vec::new(),
            operator: Operator::default(),
            resources: groups.iter().map(|_| Resource::default()).collect(),
            groups,
            group_index,
            network: Network::new(setup.replicas, setup.nodes, setup.quality, random.u64(..)),
            checkers: Checkers::default(),
            trace,
            stats: Stats {
                seeds: 1,
                ..Stats::default()
            },
            elections: Elections::default(),
            calm: None,
            plant,
            violation: None,
            over: false,
            outputs: Vec::new(),
            stream_next: 0,
            // Starts anywhere, so that a run covers both ends of the windows that tell calls apart.
            call_next: random.u64(..200_000),
            watchers: Vec::new(),
            key_watchers: Vec::new(),
            piece_next: 0,
            key_tag: 0,
            kv_key: crate::caller::keys::GROUPS,
            loose_sessions: Vec::new(),
            shared_groups: Default::default(),
            cuts: Vec::new(),
            cut_winner: None,
            snapshot_cuts: Vec::new(),
            old_disks: Vec::new(),
            forger: Forger::default(),
            quiet_until: Moment::default(),
            tap: None,
            setup,
            random,
        };
        for server in 0..world.setup.replicas {
            let mut clock = world.draw_clock();
            if plant == Some(Plant::ServersCountSlowly) {
                clock.set_rate(Moment::default(), -500_000);
            }
            let seed = world.random.u64(..);
            let mut created = Server::new(server, clock, seed);
            if world.setup.older.contains(&server) {
                created.level_max = quorate_coord::FEATURE_LEVEL_MIN;
            }
            world.servers.push(created);
            // The spares start when they are added.
            if server < world.founders() {
                world.at(Moment::default(), Event::Restart { server });
            }
        }
        world.checkers.full = FullLog::new(State::new(), world.setup.digest_rarity);
        world.checkers.ends.election = world.setup.election;
        if world.setup.replicas > 2 && world.setup.quality.loss_ppm == 0 {
            // Time to notice the stall, to offer leadership, and to offer it again if the first
            // server did not take it.
            let timeout = world.setup.timing_bounds.detection_max;
            let timeout = timeout.max(world.setup.timing.election_timeout);
            let gone_after = world.setup.disk_stall() * 6 + timeout * 3 + Duration::from_secs(1);
            world.checkers.stalls.bounds = Some((world.setup.disk_stall(), gone_after));
        }
        let founding = crate::restart::initial(world.founders(), world.setup.has_witness);
        world.checkers.memberships.begin(founding);
        if world.setup.clocks == Clocks::BeyondBound {
            world.checkers.excused = &REST_ON_CLOCKS;
        }
        world
    }

    /// How many servers found the cluster.
    pub(crate) fn founders(&self) -> usize {
        self.setup.replicas - self.setup.spares
    }

    /// The positions of the equal groups in `groups`.
    pub(crate) fn equal_groups(&self) -> std::ops::Range<usize> {
        self.setup.groups..self.setup.groups + self.setup.equal_groups
    }

    /// Draws a plain group or a shard. Changing a single one of the equal groups would make them
    /// differ for good.
    pub(crate) fn draw_group(&mut self) -> usize {
        let equal = self.equal_groups();
        let at = self.random.usize(..self.groups.len() - equal.len());
        if at < equal.start {
            at
        } else {
            at + equal.len()
        }
    }

    fn draw_clock(&mut self) -> Clock {
        let most = self.setup.rate_ppm_max;
        // The extremes matter most.
        let rate_ppm = match self.random.u8(..4) {
            0 => most,
            1 => -most,
            _ => self.random.i32(-most..=most),
        };
        Clock::new(Time(self.random.u64(0..1 << 45)), rate_ppm)
    }

    pub(crate) fn at(&mut self, at: Moment, event: Event) {
        if at == Moment::NEVER {
            return;
        }
        self.queue_seq += 1;
        self.queue.push(Reverse(Scheduled {
            at: at.max(self.now),
            seq: self.queue_seq,
            event,
        }));
    }

    /// Runs until the end or the first violation.
    #[must_use]
    pub fn run(mut self) -> Ended {
        while self.violation.is_none() && !self.over && self.handle_next(Moment::NEVER) {}
        self.finish()
    }

    /// Handles the next event, if it is due by `until`. Returns whether there was one.
    pub(crate) fn handle_next(&mut self, until: Moment) -> bool {
        let due = self.queue.peek_mut().filter(|next| next.0.at <= until);
        let Some(Reverse(Scheduled { at, event, .. })) = due.map(PeekMut::pop) else {
            return false;
        };
        self.events_at_once = if at == self.now {
            self.events_at_once + 1
        } else {
            0
        };
        self.now = at;
        self.stats.events += 1;
        self.handle(event);
        if self.events_at_once > EVENTS_AT_ONCE_MAX {
            self.judge(Err(Violation {
                checker: "progress",
                guarantee: "7: the service goes on",
                what: format!(
                    "{} events happened without any time passing",
                    self.events_at_once
                ),
            }));
        }
        true
    }

    fn finish(mut self) -> Ended {
        self.stats.simulated = self.now.since(Moment::default());
        self.stats.entries = self.checkers.log.last().0;
        self.stats.leaders = self.checkers.leaders.count();
        let network = &self.network;
        let counts = [
            ("message lost", network.lost),
            ("message duplicated", network.duplicated),
            ("message reordered", network.reordered),
            ("message cut off", network.cut_off),
        ];
        for (kind, count) in counts {
            self.stats.faults(kind, count);
        }
        for server in &self.servers {
            let counts = server.disk.fault_counts();
            self.stats.faults("write lost", counts.writes_lost);
            self.stats.faults("write torn", counts.writes_torn);
            self.stats.faults("write misdirected", counts.misdirected);
            self.stats
                .faults("write refused by a full disk", counts.full);
            self.stats.faults("failed sync", counts.failed_syncs);
        }
        self.stats.worlds.insert(
            match self.servers.len() {
                _ if self.setup.spares > 0 => "changing membership",
                _ if self.setup.has_witness => "one of them a witness",
                1 => "1 replica",
                3 => "3 replicas",
                5 => "5 replicas",
                7 => "7 replicas",
                _ => "other sizes",
            },
            1,
        );
        self.stats.worlds.insert(
            match self.setup.clocks {
                Clocks::WithinBound => "clocks within the bound",
                Clocks::BeyondBound => "clocks beyond the bound",
            },
            1,
        );
        let state = self.checkers.full.state();
        if state.access().is_guarded()
            && state.record().is_recorded()
            && state.shard_reader().iter().next().is_some()
            && state.operations().iter().next().is_some()
        {
            self.stats
                .worlds
                .insert("access control, audit log, shards and operations", 1);
        }
        self.stats.checks = self.checkers.counts();
        self.stats.rows = std::mem::take(&mut self.checkers.lifecycle.rows);
        self.stats.tenures = self.checkers.tokens.granted_count;
        Ended {
            violation: self.violation,
            stats: self.stats,
            trace_hash: self.trace.hash(),
        }
    }

    /// Records a checker's verdict.
    pub(crate) fn judge(&mut self, verdict: Verdict) {
        if let Err(violation) = verdict
            && self.violation.is_none()
            && !self.excuses(&violation)
        {
            let now = self.now;
            self.trace
                .note(now, 2, [0; 3], || format!("VIOLATION {violation}"));
            self.violation = Some(violation);
        }
    }

    /// Whether a violation is expected because clocks break their bound.
    fn excuses(&self, violation: &Violation) -> bool {
        self.setup.clocks == Clocks::BeyondBound && REST_ON_CLOCKS.contains(&violation.checker)
    }

    pub(crate) fn is_planted(&self, plant: Plant) -> bool {
        self.plant == Some(plant)
    }

    fn handle(&mut self, event: Event) {
        let moves_links = matches!(
            event,
            Event::Connect { .. }
                | Event::Restart { .. }
                | Event::ResumeServer { .. }
                | Event::Fault(_)
                | Event::FaultEnds(_)
                | Event::FaultStep { .. }
                | Event::Heal
        );
        match event {
            Event::Peer {
                from,
                to,
                generation,
                message,
            } => self.on_peer(from, to, generation, message),
            Event::Tick { server, boot } => self.on_tick(server, boot),
            Event::Synced { server, boot } => self.on_synced(server, boot),
            Event::Job { server, boot, job } => self.on_job(server, boot, job),
            Event::Calls { server, boot } => self.on_calls(server, boot),
            Event::Connect { a, b, generation } => self.on_connect(a, b, generation),
            Event::Lost {
                server,
                peer,
                generation,
            } => self.on_lost(server, peer, generation),
            Event::Gone { server, peer } => self.on_gone(server, peer),
            Event::Restart { server } => self.restart(server),
            Event::ResumeServer { server } => self.resume_server(server),
            Event::Up {
                server,
                from,
                message,
            } => self.on_up(server, from, message),
            Event::Down {
                node,
                life,
                stream,
                message,
            } => self.on_down(node, life, stream, message),
            Event::Answer {
                caller,
                operation,
                server,
                response,
            } => {
                self.on_answer(caller, operation, server, *response);
            }
            Event::Node { node, life, timer } => self.on_node_timer(node, life, timer),
            Event::ShardPoll { server, poll } => self.on_shard_poll(server, poll),
            Event::ResumeNode { node, life } => self.resume_node(node, life),
            Event::StartNode { node } => self.start_node(node),
            Event::Caller { caller, operation } => self.on_caller(caller, operation),
            Event::Write { group, write } => self.on_resource_write(group, &write),
            Event::Watch { watcher } => self.on_watch(watcher),
            Event::KeyWatch { watcher } => self.on_key_watch(watcher),
            Event::Fault(at) => self.strike(at),
            Event::Operator { asked } => self.on_operator(asked),
            Event::FaultEnds(at) => self.relent(at),
            Event::FaultStep { at, step } => self.fault_goes_on(at, step),
            Event::Heal => self.heal(),
            Event::Calm => self.look_at_calm(),
        }
        if moves_links {
            self.observe_links();
        }
    }
}
