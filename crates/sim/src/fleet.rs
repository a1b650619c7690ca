//! A third world: operations over hosts whose real health the servers cannot see
//! (docs/internals/simulation.md#fleet).
//!
//! It runs against a `Cluster`, in ticks. The checks look only at the hosts, and at what the
//! operator was told and has decided.

mod evidence;
mod failovers;
mod host;
mod operator;

use std::collections::BTreeMap;

use fastrand::Rng;
use quorate_coord::{Command, Group, State};
use quorate_types::{ElectionPolicy, GroupName, GroupSpec, OperationNumber};

use self::host::Host;
use self::operator::Ordered;
use crate::checkers::{Verdict, Violation};
use crate::cluster::{Cluster, LEADER_CHANGES, Notice, Settings};
use crate::stores::Counts;

const TICK_MS: u64 = 100;
/// Within a tick the hosts act one after the other, this far apart. The operator comes last.
const TURN_MS: u64 = 10;
const TTL_MS: u64 = 1_000;
const FAULTY_MS: u64 = 60_000;
/// How long operations may take to end after the faults. The operator acts only on paused ones.
const CALM_MS: u64 = 600_000;
/// Once the last operation is over, handovers that it delayed must finish within this time,
/// after the pause that follows a handover back to the same leader: twice as long as its tenure.
const REST_MS: u64 = 60_000;
const PAUSE_MS_MAX: u64 = 600_000;
/// The longest handover that hosts which answer can cause.
const LEADERLESS_MS_MAX: u64 = 1_000;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 26] = [
    LEADER_CHANGES,
    "new leading servers while a step runs",
    "services stopped by steps",
    "services stopped beside a failed one",
    "services stopped by an undo",
    "restarts that are done",
    "steps interrupted",
    "compactions",
    "steps confirmed",
    "pauses without progress",
    "nodes excluded",
    "sessions of crashing services",
    "followers that lag",
    "followers that fail before a handover",
    "followers that fail without their agent",
    "successors of handovers",
    "cancels during a handover",
    "hosts that fall sick",
    "sick leaders replaced",
    "hung leaders replaced",
    "failovers without writes",
    "polls that refuse wiped nodes",
    "steps that begin just after a failure",
    "services that fail during a handover",
    "services that crash after their step",
    "services stopped after a probation",
];

/// A caller of the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Client {
    Service(usize),
    Agent(usize),
    Operator,
}

struct World {
    random: Rng,
    /// When the current tick began.
    now_ms: u64,
    cluster: Cluster<Client>,
    hosts: Vec<Host>,
    /// How the servers can learn of a service's failure, other than from a step that fails.
    has_sessions: bool,
    has_health: bool,
    /// A separate process, like `quorate contend`, holds each session. It keeps the session while
    /// its service is down, but cannot answer polls then.
    /// Leaders never fail in such a run, so every group must keep one.
    has_sidecars: bool,
    /// Without health commands, the agents may be programs that offer only once.
    has_mute_agents: bool,
    /// The answers that the freshest group demands; 1 stands for the default.
    answers_min: usize,
    /// For how long the freshest group has had no leader, while the servers had one.
    leaderless_ms: u64,
    /// Whether the operator's own transfer of the freshest group may be pending.
    has_transfer: bool,
    /// Numbers the agents' offers.
    offers: u64,
    ordered: BTreeMap<OperationNumber, Ordered>,
    counts: Counts,
    traces: bool,
}

/// The second one has the freshest policy.
fn groups() -> [GroupName; 2] {
    ["a", "b"].map(|name| GroupName::new(name).expect("a valid name"))
}

fn broken(checker: &'static str, what: String) -> Verdict {
    Err(Violation {
        checker,
        guarantee: "11: an operation keeps its budget, reports only what was done, and ends",
        what,
    })
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut random = Rng::with_seed(seed);
    let signs = [0, 1, 1, 2, 2, 3, 3, 3][random.usize(..8)];
    let mut world = World {
        hosts: (0..random.usize(3..=6)).map(Host::new).collect(),
        has_sessions: signs & 1 != 0,
        has_health: signs & 2 != 0,
        has_sidecars: signs == 3 && random.bool(),
        has_mute_agents: signs & 2 == 0 && random.bool(),
        answers_min: 1,
        leaderless_ms: 0,
        has_transfer: false,
        random,
        now_ms: 0,
        cluster: Cluster::new(Settings {
            seed,
            ttl_ms: TTL_MS,
            faulty_ms: TTL_MS..FAULTY_MS,
            traces,
        }),
        offers: 0,
        ordered: BTreeMap::new(),
        counts: Counts::new(),
        traces,
    };
    let played = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.play()));
    let verdict = played.unwrap_or_else(|_| broken("panic", format!("at {} ms", world.now_ms)));
    (world.counts, verdict.err())
}

impl World {
    fn play(&mut self) -> Verdict {
        let spec = GroupSpec {
            minimum_tenure_ms: 200,
            handover_deadline_ms: 4_000,
            ..GroupSpec::default()
        };
        let mut groups = groups().map(|name| (name, spec.clone())).to_vec();
        let answers_min = self.random.u32(1..=self.hosts.len() as u32);
        self.answers_min = answers_min as usize;
        groups[1].1.policy = ElectionPolicy::Freshest {
            answers_min: (answers_min > 1).then_some(answers_min),
        };
        self.cluster
            .found(Client::Operator, None, [Command::CreateGroups { groups }])?;
        let mut busy_ms = 0;
        while self.now_ms < FAULTY_MS + CALM_MS {
            self.run_servers(self.now_ms + TICK_MS)?;
            self.now_ms += TICK_MS;
            for host in &mut self.hosts {
                host.restart_detection(self.now_ms, self.cluster.disturbed_ms());
            }
            if self.random.u8(..100) == 0 {
                self.check_stored_operations();
            }
            let mut turn_ms = self.now_ms;
            for at in 0..self.hosts.len() {
                self.tick_host(at)?;
                turn_ms += TURN_MS;
                self.run_servers(turn_ms)?;
            }
            if self.cluster.is_idle(Client::Operator) {
                self.tick_operator()?;
            }
            self.check_leader()?;
            let is_ordering = !self.cluster.is_idle(Client::Operator);
            if !self.is_calm() || !self.ordered.is_empty() || is_ordering {
                busy_ms = self.now_ms;
            } else if !self.has_sidecars || self.is_at_rest() {
                self.check_admissions()?;
                return self.try_failovers();
            } else if self.now_ms > busy_ms + (2 * busy_ms).min(PAUSE_MS_MAX) + REST_MS {
                return broken("handovers_resume", format!("{:?}", self.freshest()));
            }
        }
        let left: Vec<_> = self
            .cluster
            .state()
            .operations()
            .iter()
            .filter(|(_, it)| !it.is_over)
            .collect();
        broken("operations_end", format!("not over: {left:?}"))
    }

    fn freshest(&self) -> &Group {
        self.cluster
            .state()
            .group(&groups()[1])
            .expect("it was created")
    }

    /// Whether the host of the highest priority leads the freshest group, and is to stay.
    fn is_at_rest(&self) -> bool {
        self.freshest().pending.is_none() && self.leads(0, &[groups()[1].to_string()])
    }

    fn check_leader(&mut self) -> Verdict {
        if !self.has_sidecars || self.freshest().holder().is_some() {
            self.leaderless_ms = 0;
        } else if self.cluster.disturbed_ms() + TICK_MS < self.now_ms {
            self.leaderless_ms += TICK_MS;
        }
        if self.leaderless_ms > LEADERLESS_MS_MAX {
            let what = format!("no leader for {} ms", self.leaderless_ms);
            return broken("steps_leave_a_leader", what);
        }
        Ok(())
    }

    /// The servers compare digests of the stored form, which cannot show what that leaves out.
    fn check_stored_operations(&self) {
        let bytes = postcard::to_extend(self.state(), Vec::new()).expect("plain data");
        let loaded: State = postcard::from_bytes(&bytes).expect("a stored state loads");
        assert!(
            loaded
                .operations()
                .iter()
                .eq(self.state().operations().iter()),
            "a snapshot lost something"
        );
    }

    fn is_calm(&self) -> bool {
        self.now_ms >= FAULTY_MS
    }

    /// Whether a fault happens that has this chance in each tick. The first ticks have none.
    fn strikes(&mut self, one_in: u32) -> bool {
        self.now_ms > TTL_MS && !self.is_calm() && self.random.u32(..one_in) == 0
    }

    fn state(&self) -> &State {
        self.cluster.state()
    }

    fn run_servers(&mut self, until_ms: u64) -> Verdict {
        while let Some(notice) = self.cluster.next(until_ms, &mut self.counts)? {
            match notice {
                Notice::Committed(committed) => {
                    self.check_successor(&committed.before)?;
                    self.check_returns(&committed.before)?;
                    self.fail_announced(&committed);
                    self.follow_order(&committed);
                    self.follow_steps(&committed.before);
                }
                Notice::LeaderChanged if self.hosts.iter().any(Host::runs_a_step) => {
                    self.count("new leading servers while a step runs");
                }
                Notice::Answered { client, outcome } => self.on_answer(client, &outcome),
                _ => {}
            }
        }
        Ok(())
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
