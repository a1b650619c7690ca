//! A second, smaller world: nodes that keep real logs of writes under the rules of `replica.proto`
//! (docs/internals/simulation.md#stores).
//!
//! It runs the shipping `LeaseCore` and `ReplicaCore` against a `Cluster`, with many elections,
//! moves, splits and merges in a run.

mod checker;
mod log;
mod node;
mod operations;
mod operator;
mod servers;
mod sickness;

use std::collections::BTreeMap;

use fastrand::Rng;
use quorate_coord::{Command, State};
use quorate_types::{ClusterTime, GroupName, Revision};

use self::checker::Checker;
use self::node::{Message, Node};
use self::operations::Agent;
use crate::checkers::{Verdict, Violation};
use crate::cluster::{Cluster, LEADER_CHANGES, Settings};

/// How long faults and orders last, in milliseconds.
const FAULTY_MS: u64 = 20_000;
/// How long the shards may take to be whole again after that.
const CALM_MS: u64 = 90_000;
const TTL_MS: u64 = 600;

/// How often each thing happened.
pub type Counts = BTreeMap<&'static str, u64>;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 20] = [
    LEADER_CHANGES,
    "new leading servers during a poll",
    "new leading servers during a change of a replica set",
    "writes acknowledged",
    "writes found at later leaders",
    "copies deleted",
    "garbage removed",
    "disks wiped",
    "replica sets changed",
    "shards split",
    "shards merged",
    "restores",
    "nodes restarted by steps",
    "disks wiped by steps",
    "steps on nodes that are down",
    "reports of lag",
    "stands with new endpoints",
    "leaders replaced that were cut off",
    "handovers to a follower that hangs",
    "drains beside a follower that hangs",
];

/// A caller of the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Client {
    Node(usize),
    /// One life of a node, while it opens a session.
    Opening(usize, u32),
    Agent(usize),
    Operator,
    /// Sends invented plans, and late copies of nodes' commands.
    Stray,
}

#[derive(Debug)]
enum Event {
    /// A command reaches the servers.
    Command(Client, Box<Command>),
    /// A message reaches one life of a node.
    Message(usize, u32, Message),
    NodeTick(usize),
    /// A wrong plan may be invented.
    PlannerTick,
    OperatorTick,
    AgentsTick,
    /// The backup is restored, if there is one.
    Restore,
}

/// How far a world is with its one restore.
enum Backup {
    None,
    Taken(Box<State>),
    Restored,
}

struct World {
    random: Rng,
    now_ms: u64,
    queue: BTreeMap<(u64, u64), Event>,
    queued: u64,
    cluster: Cluster<Client>,
    /// When each cluster time was first committed.
    committed_ms: BTreeMap<ClusterTime, u64>,
    /// The revision at the last `PlannerTick`.
    planned: Revision,
    backup: Backup,
    nodes: Vec<Node>,
    /// One for each node, or none in a world without operations.
    agents: Vec<Agent>,
    checker: Checker,
    /// Which of the gravest faults this world has.
    wipes: bool,
    restores: bool,
    operates: bool,
    /// Whether leaders report the members that lag.
    reports_lag: bool,
    /// The shards were whole, and one more fault is tried. Writes go on, and the operator rests.
    is_in_trial: bool,
    counts: Counts,
    traces: bool,
}

fn set() -> GroupName {
    GroupName::new("s").expect("a valid name")
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut random = Rng::with_seed(seed);
    let operates = seed % 3 == 2;
    let mut world = World {
        nodes: (0..random.usize(4..=6)).map(Node::new).collect(),
        wipes: random.bool(),
        restores: random.u8(..4) == 0 && !operates,
        operates,
        random,
        now_ms: 0,
        queue: BTreeMap::new(),
        queued: 0,
        cluster: Cluster::new(Settings {
            seed,
            ttl_ms: TTL_MS,
            faulty_ms: 1_000..FAULTY_MS,
            traces,
        }),
        committed_ms: BTreeMap::new(),
        planned: Revision::ZERO,
        backup: Backup::None,
        agents: Vec::new(),
        checker: Checker::default(),
        reports_lag: true,
        is_in_trial: false,
        counts: Counts::new(),
        traces,
    };
    let played = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.play()));
    let verdict = played.unwrap_or_else(|_| {
        Err(Violation {
            checker: "panic",
            guarantee: "no command makes the shipping code panic",
            what: format!("at {} ms; the message is above", world.now_ms),
        })
    });
    (world.counts, verdict.err())
}

impl World {
    fn play(&mut self) -> Verdict {
        self.found_cluster()?;
        for node in 0..self.nodes.len() {
            let start_ms = self.random.u64(..1_500);
            self.after(start_ms, Event::NodeTick(node));
        }
        self.after(0, Event::PlannerTick);
        self.after(1_000, Event::OperatorTick);
        if self.operates {
            self.start_agents();
        }
        self.run_until(u64::MAX)?;
        self.try_sickness()
    }

    /// Runs until this time, or until the calm has made all shards whole.
    fn run_until(&mut self, end_ms: u64) -> Verdict {
        while let Some(&(at_ms, queued)) = self.queue.keys().next()
            && self.now_ms < end_ms
        {
            if let Some(notice) = self.cluster.next(at_ms, &mut self.counts)? {
                self.now_ms = self.cluster.now_ms();
                self.on_notice(notice)?;
                continue;
            }
            self.now_ms = at_ms;
            match self
                .queue
                .remove(&(at_ms, queued))
                .expect("it is the first")
            {
                Event::Command(client, command) => self.cluster.propose(client, *command),
                Event::Message(node, life, message) => self.on_message(node, life, message)?,
                Event::NodeTick(node) => self.on_node_tick(node)?,
                Event::PlannerTick => self.on_planner_tick(),
                Event::AgentsTick => self.on_agents_tick()?,
                Event::Restore if matches!(self.backup, Backup::Taken(_)) => {
                    self.back_up_or_restore();
                }
                Event::Restore => {}
                Event::OperatorTick if self.is_in_trial => {}
                Event::OperatorTick if self.is_calm() => {
                    if self.on_calm_tick()? {
                        break;
                    }
                }
                Event::OperatorTick => self.on_operator_tick(),
            }
        }
        Ok(())
    }

    fn is_calm(&self) -> bool {
        self.now_ms >= FAULTY_MS
    }

    fn is_restored(&self) -> bool {
        matches!(self.backup, Backup::Restored)
    }

    fn after(&mut self, ms: u64, event: Event) {
        self.queued += 1;
        self.queue.insert((self.now_ms + ms, self.queued), event);
    }

    /// The time that a message takes. Some take longer than a lease.
    fn delay_ms(&mut self) -> u64 {
        match self.random.u8(..100) {
            0 if !self.is_calm() => self.random.u64(..2 * TTL_MS),
            1..10 if !self.is_calm() => self.random.u64(..150),
            _ => self.random.u64(1..8),
        }
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn trace(&self, line: impl FnOnce() -> String) {
        if self.traces {
            println!("{:>6} {}", self.now_ms, line());
        }
    }
}
