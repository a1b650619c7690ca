//! Two teams share a cluster, with the same node names, while roles and approval rules change
//! (docs/internals/simulation.md#teams). It runs against a `Cluster`.

mod checker;
mod users;

use std::collections::BTreeSet;

use fastrand::Rng;
use quorate_coord::{Command, Envelope, RequestKey, State};
use quorate_types::SessionId;

use self::checker::Checker;
use crate::checkers::{Verdict, Violation};
use crate::cluster::{Cluster, Committed, LEADER_CHANGES, Notice, Settings};
use crate::stores::Counts;

const TICK_MS: u64 = 100;
const TICKS: u64 = 1_500;
const TTL_MS: u64 = 1_000;
const KEEP_ALIVE_MS: u64 = 3 * TICK_MS;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 12] = [
    LEADER_CHANGES,
    "new leading servers while a change waits for approval",
    "names refused",
    "tenures cut for a lost role",
    "tenures cut with approval",
    "replicas placed",
    "steps on leaders",
    "drains with approval",
    "drains by a team",
    "steps of a team",
    "sessions ended with approval",
    "rules removed with approval",
];

/// A caller of the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Client {
    User(&'static str),
    Session(SessionId),
}

struct World {
    random: Rng,
    now_ms: u64,
    cluster: Cluster<Client>,
    /// The sessions whose process has died.
    silent: BTreeSet<SessionId>,
    checker: Checker,
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut world = World {
        random: Rng::with_seed(seed),
        now_ms: 0,
        cluster: Cluster::new(Settings {
            seed,
            ttl_ms: TTL_MS,
            faulty_ms: 0..TICKS * TICK_MS,
            traces,
        }),
        silent: BTreeSet::new(),
        checker: Checker::default(),
    };
    let played = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.play()));
    let verdict = played.unwrap_or_else(|_| Err(world.violation("panic", "the message is above")));
    (world.checker.counts, verdict.err())
}

impl World {
    fn play(&mut self) -> Verdict {
        self.cluster
            .found(Client::User("ada"), Some("ada"), users::setup())?;
        for _ in 0..TICKS {
            self.now_ms += TICK_MS;
            while let Some(notice) = self.cluster.next(self.now_ms, &mut self.checker.counts)? {
                match notice {
                    Notice::Committed(committed) => self.on_committed(&committed)?,
                    Notice::LeaderChanged if self.has_waiting_change() => {
                        self.checker
                            .count("new leading servers while a change waits for approval");
                    }
                    _ => {}
                }
            }
            self.keep_sessions_alive();
            if let Some((user, command)) = self.draw_command() {
                self.cluster.propose_as(Client::User(user), user, command);
            }
        }
        self.state().check_invariants();
        Ok(())
    }

    fn state(&self) -> &State {
        self.cluster.state()
    }

    fn has_waiting_change(&self) -> bool {
        let state = self.state();
        state
            .access()
            .waiting_changes(state.cluster_time())
            .next()
            .is_some()
    }

    fn keep_sessions_alive(&mut self) {
        if !self.now_ms.is_multiple_of(KEEP_ALIVE_MS) {
            return;
        }
        for session in Vec::from_iter(self.state().sessions().iter().map(|session| session.key)) {
            if self.random.u8(..100) == 0 {
                self.silent.insert(session.id);
            }
            if !self.silent.contains(&session.id) {
                self.cluster
                    .keep_alive(Client::Session(session.id), session, self.now_ms);
            }
        }
    }

    fn on_committed(&mut self, committed: &Committed) -> Verdict {
        let Committed {
            envelope,
            outcome,
            before,
            after,
            ..
        } = committed;
        // A retry is nobody's order, so it must not have an effect that needs one.
        let is_order = envelope.request != RequestKey::Internal && !committed.is_retry;
        let user = is_order.then(|| users::named(&envelope.principal));
        // Deadlines fire before a user's command, and are not its effect.
        let mut overdue = before.clone();
        let mut checked = Ok(());
        if is_order
            && before
                .next_deadline()
                .is_some_and(|at| at <= envelope.cluster_time)
        {
            let advance = Envelope {
                request: RequestKey::Internal,
                command: Command::Advance,
                ..Envelope::clone(envelope)
            };
            let (index, term) = after.applied();
            let advanced = overdue.apply(index, term, &advance, &mut Vec::new());
            checked = self
                .checker
                .on_applied(None, advance.command, &advanced, (before, &overdue));
        }
        let command = envelope.command.clone();
        checked
            .and_then(|()| {
                self.checker
                    .on_applied(user, command, outcome, (&overdue, after))
            })
            .map_err(|(checker, what)| self.violation(checker, &what))
    }

    fn violation(&self, checker: &'static str, what: &str) -> Violation {
        Violation {
            checker,
            guarantee: "10: permissions and approvals follow the effect",
            what: format!("at {} ms: {what}", self.cluster.now_ms()),
        }
    }
}
