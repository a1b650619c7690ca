//! A third world: operations over hosts whose real health the servers cannot see
//! (docs/internals/simulation.md#fleet).
//!
//! It runs the shipping state machine and scheduler, in ticks. The backbone is one log that never
//! fails. The checks look only at the hosts, and at what the operator was told and has decided.

mod host;
mod operator;

use std::collections::{BTreeMap, VecDeque};

use fastrand::Rng;
use quorate_coord::{Command, FEATURE_LEVEL_MAX, Group, Outcome, PlanInput, State};
use quorate_types::{
    ClusterTime, ElectionPolicy, GroupName, GroupSpec, OperationNumber, SessionId, SessionKey,
    Term, WallTime,
};

use self::host::Host;
use self::operator::Ordered;
use crate::checkers::{Verdict, Violation};
use crate::small_backbone::envelope;
use crate::stores::Counts;

const TICK_MS: u64 = 100;
const TTL_MS: u64 = 1_000;
const FAULTY_MS: u64 = 60_000;
/// How long operations may take to end after the faults. The operator acts only on paused ones.
const CALM_MS: u64 = 600_000;
/// Once the last operation is over, handovers that it delayed must finish within this time.
const REST_MS: u64 = 60_000;
/// The longest handover that hosts which answer can cause.
const LEADERLESS_MS_MAX: u64 = 1_000;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 14] = [
    "services stopped by steps",
    "services stopped beside a failed one",
    "services stopped by an undo",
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
];

struct World {
    random: Rng,
    now_ms: u64,
    state: State,
    /// When each session's last keep-alive arrived.
    heard_ms: BTreeMap<SessionKey, u64>,
    /// The keep-alive before that one, if any. The servers trust only this.
    alive_ms: BTreeMap<SessionId, ClusterTime>,
    /// Plans on their way to the log, with the time of their arrival.
    plans: VecDeque<(u64, Vec<Command>)>,
    hosts: Vec<Host>,
    /// How the servers can learn of a service's failure. At least one is true.
    has_sessions: bool,
    has_health: bool,
    /// A separate process, like `quorate contend`, holds each session. It keeps the session while
    /// its service is down, but cannot answer polls then.
    /// Leaders never fail in such a run, so every group must keep one.
    has_sidecars: bool,
    /// The answers that the freshest group demands; 1 stands for the default.
    answers_min: usize,
    /// When the freshest group last had a leader.
    led_ms: u64,
    /// Whether the operator's own transfer of the freshest group may be pending.
    has_transfer: bool,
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
    let signs = random.u8(1..=3);
    let mut world = World {
        hosts: (0..random.usize(3..=6)).map(Host::new).collect(),
        has_sessions: signs & 1 != 0,
        has_health: signs & 2 != 0,
        has_sidecars: signs == 3 && random.bool(),
        answers_min: 1,
        led_ms: 0,
        has_transfer: false,
        random,
        now_ms: 0,
        state: State::new(),
        heard_ms: BTreeMap::new(),
        alive_ms: BTreeMap::new(),
        plans: VecDeque::new(),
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
        let level = FEATURE_LEVEL_MAX;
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
        for command in [
            Command::RaiseFeatureLevel { level },
            Command::CreateGroups { groups },
        ] {
            self.apply(command).expect("a valid command");
        }
        let mut busy_ms = 0;
        while self.now_ms < FAULTY_MS + CALM_MS {
            self.now_ms += TICK_MS;
            self.tick_backbone();
            for at in 0..self.hosts.len() {
                let before = self.state.clone();
                self.tick_host(at)?;
                self.check_successor(&before)?;
            }
            self.tick_operator()?;
            self.check_leader()?;
            if !self.is_calm() || !self.ordered.is_empty() {
                busy_ms = self.now_ms;
            } else if !self.has_sidecars || self.is_at_rest() {
                return self.check_admissions();
            } else if self.now_ms > busy_ms + REST_MS {
                return broken("handovers_resume", format!("{:?}", self.freshest()));
            }
        }
        let left: Vec<_> = self
            .state
            .operations()
            .filter(|(_, it)| !it.is_over)
            .collect();
        broken("operations_end", format!("not over: {left:?}"))
    }

    fn freshest(&self) -> &Group {
        self.state.group(&groups()[1]).expect("it was created")
    }

    /// Whether the host of the highest priority leads the freshest group, and is to stay.
    fn is_at_rest(&self) -> bool {
        self.freshest().pending.is_none() && self.leads(0, &[groups()[1].to_string()])
    }

    fn check_leader(&mut self) -> Verdict {
        if !self.has_sidecars || self.freshest().holder().is_some() {
            self.led_ms = self.now_ms;
        } else if self.now_ms > self.led_ms + LEADERLESS_MS_MAX {
            let what = format!("no leader since {} ms", self.led_ms);
            return broken("steps_leave_a_leader", what);
        }
        Ok(())
    }

    fn is_calm(&self) -> bool {
        self.now_ms >= FAULTY_MS
    }

    /// Whether a fault happens that has this chance in each tick. The first ticks have none.
    fn strikes(&mut self, one_in: u32) -> bool {
        self.now_ms > TTL_MS && !self.is_calm() && self.random.u32(..one_in) == 0
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let envelope = envelope(self.now_ms, ClusterTime(self.now_ms), command);
        let index = self.state.applied().0.next();
        let outcome = self.state.apply(index, Term(1), &envelope, &mut Vec::new());
        crate::capture::applied(&self.state, &envelope);
        if envelope.command != Command::Advance {
            self.trace(|| format!("{:?} -> {outcome:?}", envelope.command));
        }
        outcome
    }

    fn tick_backbone(&mut self) {
        let now_ms = self.now_ms;
        let silent = self.heard_ms.extract_if(.., |_, at| *at + TTL_MS < now_ms);
        let sessions: Vec<_> = silent.map(|(session, _)| session).collect();
        let command = match sessions.is_empty() {
            true => Command::Advance,
            false => Command::ExpireSessions {
                term: Term(1),
                sessions,
            },
        };
        self.apply(command).expect("the leader's own command");
        if self.plans.is_empty() {
            let plan = self.state.plan(&PlanInput {
                wall: WallTime(now_ms),
                heard: self.alive_ms.clone(),
            });
            let delay_ms = if self.strikes(8) {
                self.random.u64(..3 * TTL_MS)
            } else {
                0
            };
            self.plans
                .extend((plan.actions > 0).then_some((now_ms + delay_ms, plan.commands)));
        }
        if let Some((_, commands)) = self.plans.pop_front_if(|(at_ms, _)| *at_ms <= now_ms) {
            for command in commands {
                self.apply(command).expect("a plan is never refused");
            }
        }
        if self.random.u8(..100) == 0 {
            // As after a restart from a snapshot.
            self.state.check_invariants();
            let bytes = postcard::to_extend(&self.state, Vec::new()).expect("plain data");
            let loaded: State = postcard::from_bytes(&bytes).expect("a stored state loads");
            assert!(
                loaded.operations().eq(self.state.operations()),
                "a snapshot lost something"
            );
            self.state = loaded;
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
