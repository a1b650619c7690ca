//! The model of `coord`: real commands, applied to the real state machine, by an environment that
//! may do anything at any time.
//!
//! A state is the shipping [`State`] and a few ghosts: who believes to lead, and which positions
//! were reported and released. An action is a [`Command`] from the log, at the state's cluster time
//! or some ticks later. So deadlines can fire alone, together, or with another command's entry.
//! Only the size limits the environment: its nodes, groups, priorities, positions, and allowed
//! commands. The fingerprint (`canon.rs`) makes the number of states finite, and a size is done
//! when all are expanded.
//!
//! Leases are abstract. A holder believes without a break from its activation until it releases or
//! closes, or until the leader expires its session or vacates its revoked tenure. Leaders first
//! wait for leases to lapse, which the simulator checks (guarantee 3).
//!
//! `actions.rs` is the environment, `checks.rs` the invariants, `sizes.rs` what is run, and
//! `canon.rs` the fingerprint.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::Hasher as _;

use quorate_coord::{
    Command, Envelope, Event, FEATURE_LEVEL_MAX, NodeSpec, Outcome, RequestKey, SharedDirective,
    State,
};
use quorate_types::{
    ClusterTime, ContractVersion, GroupName, GroupSpec, LogIndex, NodeName, Principal, SessionKey,
    Term, TraceId, WallTime,
};

use self::canon::Scale;
use self::checks::Tally;
use super::explorer::{Hash128, Model};

pub mod actions;
pub mod canon;
pub mod checks;
pub mod sizes;

/// One tick of cluster time. All durations in the models' specs are multiples of it, so ticks reach
/// every order of deadlines. It equals the constant pause after a failed handover.
pub const TICK_MS: u64 = 1_000;

/// The term of every entry. The state machine only compares stamps with it.
pub const TERM: Term = Term(5);

/// Commands that the environment may use.
#[derive(Clone, Copy, Debug, Default)]
pub struct Allowed {
    /// Others revoke sessions.
    pub revoke_session: bool,
    /// Owners close sessions, and two sessions may expire at once.
    pub close: bool,
    /// Contenders withdraw.
    pub withdraw: bool,
    /// Orderly transfers, and aborting them.
    pub transfer: bool,
    /// Forced transfers.
    pub force: bool,
    /// Groups are deleted and recreated.
    pub delete: bool,
    /// Nodes are cordoned and opened.
    pub cordon: bool,
    /// Nodes are drained and opened.
    pub drain: bool,
    /// Contenders report the holder as faulty, and withdraw reports.
    pub depose: bool,
    /// Preparations fail, and handovers are declined.
    pub fail: bool,
    /// Any command may come one tick after the last entry, and two ticks may pass at once.
    pub late: bool,
}

/// What liveness assumes about some contender.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Promise {
    /// The node that stands, stays, and answers before time passes.
    pub good: usize,
    /// Whether all other contenders also answer.
    pub others_answer: bool,
    /// Whether to consider only groups whose last tenure was released at a known position.
    pub after_release: bool,
}

/// A size to explore.
#[derive(Clone, Debug)]
pub struct Coord {
    /// The groups and their specs.
    pub groups: Vec<(GroupName, GroupSpec)>,
    /// The nodes.
    pub nodes: Vec<NodeSpec>,
    /// Priorities that contenders can have.
    pub priorities: Vec<i32>,
    /// Positions that contenders can report.
    pub positions: Vec<u64>,
    /// Commands that the environment may use.
    pub allowed: Allowed,
    /// What the environment promises.
    pub promise: Option<Promise>,
    /// A planted mistake: time never passes.
    pub is_time_frozen: bool,
    pub(crate) scale: Scale,
    pub(crate) tally: Tally,
}

/// What the model remembers of a group in addition to its state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ghost {
    /// The session that believes to lead it.
    pub believes: Option<SessionKey>,
    /// Positions by session id, as reported in the current poll, preparation or handover.
    pub reported: BTreeMap<u64, u64>,
    /// The position of the last release.
    pub released: Option<u64>,
    /// Whether the last tenure ended with that release, so that nothing acknowledged is missing.
    pub is_complete: bool,
    /// The last token granted under this name. The fingerprint leaves it out (`canon.rs`).
    pub token: u64,
}

/// A state of the model.
#[derive(Clone, Debug)]
pub struct World {
    /// The shipping state machine.
    pub state: State,
    /// The index of the last entry.
    pub index: LogIndex,
    /// A ghost for each group.
    pub ghosts: Vec<Ghost>,
}

/// An entry of the log.
#[derive(Clone)]
pub struct Action {
    /// What it carries.
    pub command: Command,
    /// Ticks since the last entry.
    pub ticks: u64,
}

impl fmt::Debug for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.ticks > 0 {
            write!(f, "{} tick(s) later ", self.ticks)?;
        }
        write!(f, "{:?}", self.command)
    }
}

/// The result of applying an entry.
pub struct Applied {
    /// The state after it.
    pub state: State,
    /// The events.
    pub events: Vec<Event>,
    /// The answer to the caller.
    pub outcome: Outcome,
}

/// Applies an entry to a copy of the state.
#[must_use]
pub fn apply(before: &State, index: LogIndex, now: ClusterTime, command: &Command) -> Applied {
    let envelope = Envelope {
        principal: Principal::new("model").expect("a short name without control characters"),
        request: RequestKey::Internal,
        trace: TraceId::default(),
        wall: WallTime(0),
        cluster_time: now,
        contract: ContractVersion(1),
        command: command.clone(),
    };
    let mut state = before.clone();
    let mut events = Vec::new();
    let outcome = state.apply(index, TERM, &envelope, &mut events);
    Applied {
        state,
        events,
        outcome,
    }
}

impl Coord {
    /// The position of a group in the size.
    pub(crate) fn number_of(&self, name: &GroupName) -> usize {
        self.groups
            .iter()
            .position(|(known, _)| known == name)
            .expect("only the size's groups are created")
    }

    /// The live session of a node.
    pub(crate) fn session_of(state: &State, name: &NodeName) -> Option<SessionKey> {
        let id = state.node(name)?.session?;
        state.session(id).map(|session| session.key)
    }

    fn then(&self, world: &World, action: &Action) -> Result<Option<World>, String> {
        let now = world.state.cluster_time().plus_ms(action.ticks * TICK_MS);
        let index = world.index.next();
        let applied = apply(&world.state, index, now, &action.command);
        self.check_twin(world, index, now, action, &applied)?;
        let ghosts = self.check_step(world, action, &applied)?;
        if applied.outcome.is_err() && applied.events.is_empty() {
            return Ok(None);
        }
        Ok(Some(World {
            state: applied.state,
            index,
            ghosts,
        }))
    }
}

impl Model for Coord {
    type State = World;
    type Action = Action;

    fn initial(&self) -> World {
        let mut world = World {
            state: State::new(),
            index: LogIndex::ZERO,
            ghosts: vec![Ghost::default(); self.groups.len()],
        };
        let (level, groups) = (FEATURE_LEVEL_MAX, self.groups.clone());
        let mut commands = vec![
            Command::RaiseFeatureLevel { level },
            Command::CreateGroups { groups },
        ];
        if let Some(promise) = self.promise {
            commands.push(self.open(promise.good));
        }
        let mut step = |command: Command| {
            let action = Action { command, ticks: 0 };
            // Time starts above zero, so that "long ago" differs from "never".
            world = match self.then(&world, &action) {
                Ok(Some(next)) => next,
                other => panic!("{action:?} at the start: {other:?}"),
            };
            world.state.clone()
        };
        let mut state = step(Command::Advance);
        for command in commands {
            state = step(command);
        }
        if let Some(promise) = self.promise {
            let key = Self::session_of(&state, &self.nodes[promise.good].name);
            let key = key.expect("it was opened just above");
            for (name, _) in &self.groups {
                step(self.contend(key, name, self.priorities[0]));
            }
        }
        world
    }

    fn actions(&self, world: &World, out: &mut Vec<Action>) {
        self.list(world, out);
    }

    fn next(&self, world: &World, action: &Action) -> Result<Option<World>, String> {
        self.then(world, action)
    }

    fn fingerprint(&self, world: &World) -> u128 {
        let mut hash = Hash128::default();
        canon::hash_state(&world.state, &self.scale, &mut hash);
        let rank = |id| canon::session_rank(&world.state, id);
        for ghost in &world.ghosts {
            hash.write_u64(ghost.believes.map_or(u64::MAX, |key| rank(key.id.0)));
            hash.write_u64(ghost.released.unwrap_or(u64::MAX));
            hash.write_u64(u64::from(ghost.is_complete));
            hash.write_u64(ghost.reported.len() as u64);
            for (session, position) in &ghost.reported {
                hash.write_u64(rank(*session));
                hash.write_u64(*position);
            }
        }
        hash.finish128()
    }

    fn invariant(&self, world: &World) -> Result<(), String> {
        self.check_state(world)
    }

    fn describe(&self, world: &World) -> String {
        let state = &world.state;
        let mut text = format!("at {:?}:", state.cluster_time());
        for group in state.groups().iter() {
            let tenure = group.tenure.as_ref();
            let node = tenure.and_then(|t| t.node.as_ref());
            text.push_str(&format!(
                " {:?} {:?} tenure {} of {node:?}",
                group.key.name, group.phase, group.number_last
            ));
            for (session, contender) in &group.contenders {
                let asked = tenure.and_then(|t| t.asked.get(session));
                text.push_str(&format!(
                    ", s{session} (priority {}{}{})",
                    contender.priority,
                    if contender.withdrawing {
                        ", withdrawing"
                    } else {
                        ""
                    },
                    match asked {
                        Some(Some(position)) => format!(", answered {}", position.0),
                        Some(None) => ", asked".to_owned(),
                        None => String::new(),
                    }
                ));
            }
            for cooldown in group.cooldowns.iter() {
                text.push_str(&format!(
                    ", {:?} cools down until {:?}",
                    cooldown.node, cooldown.until
                ));
            }
            if let Some(pending) = &group.pending {
                text.push_str(&format!(", pending {:?}", pending.kind));
            }
        }
        text
    }

    fn label(&self, world: &World) -> u64 {
        self.hungry(world)
    }

    fn class(&self, world: &World, action: &Action) -> u8 {
        self.class_of(world, action)
    }

    fn counts(&self) -> Vec<(&'static str, u64)> {
        self.tally.counts()
    }
}

/// The directives among the events, with their sessions.
pub(crate) fn directives(events: &[Event]) -> impl Iterator<Item = (SessionKey, &SharedDirective)> {
    events.iter().filter_map(|event| match event {
        Event::Directive { session, directive } => Some((*session, directive)),
        _ => None,
    })
}
