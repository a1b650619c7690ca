//! Two teams share a cluster, with the same node names, while roles and approval rules change
//! (docs/internals/simulation.md#teams). It runs the shipping state machine and planners on one
//! log.

mod checker;
mod users;

use std::collections::BTreeMap;

use fastrand::Rng;
use quorate_coord::{Command, Event, PlanInput, RequestKey, State};
use quorate_types::{ClusterTime, Phase, Principal, TenureId, WallTime};

use self::checker::Checker;
use crate::checkers::{Verdict, Violation};
use crate::small_backbone::{TERM, envelope, take_expired};
use crate::stores::Counts;

const TICK_MS: u64 = 100;
const TICKS: u64 = 1_500;
const TTL_MS: u64 = 1_000;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 8] = [
    "names refused",
    "tenures cut for a lost role",
    "tenures cut with approval",
    "replicas placed",
    "steps on leaders",
    "drains with approval",
    "sessions ended with approval",
    "rules removed with approval",
];

struct World {
    random: Rng,
    now_ms: u64,
    state: State,
    /// When each tenure was revoked.
    revoked_ms: BTreeMap<TenureId, u64>,
    checker: Checker,
    traces: bool,
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut world = World {
        random: Rng::with_seed(seed),
        now_ms: 0,
        state: State::new(),
        revoked_ms: BTreeMap::new(),
        checker: Checker::default(),
        traces,
    };
    let verdict = users::setup()
        .into_iter()
        .try_for_each(|it| world.apply(Some("ada"), it));
    let verdict = verdict.and_then(|()| (0..TICKS).try_for_each(|_| world.tick()));
    world.state.check_invariants();
    (world.checker.counts, verdict.err())
}

impl World {
    fn tick(&mut self) -> Verdict {
        self.now_ms += TICK_MS;
        let now_ms = self.now_ms;
        let mut commands = take_expired(&mut BTreeMap::new(), &mut self.revoked_ms, |at| {
            at + TTL_MS < now_ms
        });
        let sessions = self
            .state
            .sessions()
            .filter(|it| self.random.u16(..if it.revoked { 10 } else { 300 }) == 0);
        commands.push(Command::ExpireSessions {
            term: TERM,
            sessions: sessions.map(|it| it.key).collect(),
        });
        commands
            .into_iter()
            .try_for_each(|it| self.apply(None, it))?;
        let heard = self
            .state
            .sessions()
            .map(|it| (it.key.id, ClusterTime(now_ms)))
            .collect();
        // The plan is applied after a user's command, which may outdate it.
        let plan = self.state.plan(&PlanInput {
            wall: WallTime(now_ms),
            heard,
        });
        if let Some((user, command)) = self.draw_command() {
            self.apply(Some(user), command)?;
        }
        plan.commands
            .into_iter()
            .try_for_each(|it| self.apply(None, it))
    }

    /// `user` is `None` for the servers' own commands.
    fn apply(&mut self, user: Option<&'static str>, command: Command) -> Verdict {
        let mut envelope = envelope(self.now_ms, ClusterTime(self.now_ms), command);
        match user {
            Some(user) => envelope.principal = Principal::new(user).expect("a valid name"),
            None => envelope.request = RequestKey::Internal,
        }
        let (before, mut events) = (self.state.clone(), Vec::new());
        let outcome = self
            .state
            .apply(before.applied().0.next(), TERM, &envelope, &mut events);
        crate::capture::applied(&self.state, &envelope);
        if self.traces && (user.is_some() || !events.is_empty()) {
            println!(
                "{:>6} {user:?} {:?}: {outcome:?}",
                self.now_ms, envelope.command
            );
        }
        for event in &events {
            if let Event::Transition {
                to: Phase::Revoking,
                tenure,
                ..
            } = event
            {
                self.revoked_ms.insert(tenure.key.clone(), self.now_ms);
            }
        }
        let checked =
            self.checker
                .on_applied(user, envelope.command, &outcome, (&before, &self.state));
        checked.map_err(|(checker, what)| Violation {
            checker,
            guarantee: "10: permissions and approvals follow the effect",
            what: format!("at {} ms: {what}", self.now_ms),
        })
    }
}
