//! Any sequence of commands: `apply` never panics, invariants hold after each command, and a state
//! that was stored and loaded behaves the same.

mod access;
mod audit;
mod divergences;
mod fleet;
mod groups;
mod kv;
mod operations;
mod overload;
mod plans;
mod replicas;
mod shards;
#[cfg(test)]
mod tests;
mod tree;

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_consensus::{Body, Entry, SnapshotMeta};
use quorate_coord::tree::TreeCommand;
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_MAX, Outcome, RequestKey, State};
use quorate_types::{
    ClusterTime, ContractVersion, FeatureLevel, LogIndex, RequestId, Term, TraceId, WallTime,
};

use crate::input::Input;

/// Commands per input. Invariants are checked after each, and long repetitive inputs find nothing.
const COMMANDS_MAX: usize = 96;

/// Applies the input's commands: made to fit the state, or decoded as they are.
pub fn run(data: &[u8]) {
    play(data).check_stored();
}

/// The entries that an input applies, for the replay tests in `crates/codec/tests/replay/`.
pub fn log_of(data: &[u8]) -> Vec<Entry<Envelope>> {
    play(data).log
}

fn play(data: &[u8]) -> World {
    let mut input = Input::new(data);
    let mut world = World::new();
    // Some inputs hold only decoded commands, so that the encoders' seeds stay useful.
    let only_decoded = input.below(8) == 1;
    let level = FeatureLevel(input.pick((1..=FEATURE_LEVEL_MAX.0).rev()));
    world.apply_internal(Command::RaiseFeatureLevel { level });
    if input.below(4) > 0 {
        world.start_fleet(&mut input);
    }
    for _ in 0..COMMANDS_MAX {
        if input.is_empty() {
            break;
        }
        let command = match if only_decoded { 0 } else { input.below(32) } {
            0 => match input.decode() {
                Some(command) => command,
                None => continue,
            },
            1..=3 => {
                world.obey();
                continue;
            }
            4..=8 => {
                world.plan(&mut input);
                continue;
            }
            _ => world.command(&mut input),
        };
        let request = match command {
            Command::Tree(TreeCommand::Write { .. }) => world.session_request(&mut input),
            _ => world.request(&mut input),
        };
        world.apply(request, command, &mut input);
    }
    world
}

/// Fires a state's next deadlines, as its replica would, and checks the invariants.
pub(crate) fn go_on(state: State) {
    let (index, term) = state.applied();
    // No real replica gets near the end of its counters.
    if index.0 > u64::MAX / 2 || state.revision().0 > u64::MAX / 2 {
        return;
    }
    let mut world = World {
        now: state.cluster_time(),
        state,
        index,
        term,
        ..World::new()
    };
    for _ in 0..8 {
        let Some(at) = world.state.next_deadline() else {
            break;
        };
        world.now = world.now.max(at);
        world.apply_internal(Command::Advance);
    }
}

struct World {
    state: State,
    index: LogIndex,
    term: Term,
    now: ClusterTime,
    /// All commands that the planners made, to be applied again when they are stale.
    planned: Vec<Command>,
    log: Vec<Entry<Envelope>>,
}

impl World {
    fn new() -> Self {
        Self {
            state: State::new(),
            index: LogIndex::ZERO,
            term: Term(2),
            now: ClusterTime(1_000),
            planned: Vec::new(),
            log: Vec::new(),
        }
    }

    fn apply(&mut self, request: RequestKey, command: Command, input: &mut Input<'_>) {
        // A replica never appends a command before its level is in force.
        let is_raise = matches!(command, Command::RaiseFeatureLevel { .. });
        if !is_raise && command.feature_level() > self.state.feature_level() {
            return;
        }
        match input.below(16) {
            1..=6 => self.now = self.now.plus_ms(10 * input.below(256)),
            7 => self.now = self.now.plus_ms(input.u64() >> 20),
            8 => self.term = self.term.next(),
            _ => {}
        }
        let envelope = Envelope {
            principal: Self::user(input),
            request,
            trace: TraceId(0),
            wall: WallTime(0),
            cluster_time: self.now,
            contract: ContractVersion(1),
            command,
        };
        let before = (self.state.revision(), self.state.cluster_time());
        let outcome = self.commit(&envelope);
        assert!(
            before <= (self.state.revision(), self.state.cluster_time()),
            "the revision or the time went back"
        );
        assert!(
            self.state.revision().0 <= before.0.0.saturating_add(2),
            "one entry made more than two revisions: one for deadlines, one for the command"
        );
        if !matches!(request, RequestKey::Internal | RequestKey::Unkeyed) && outcome.is_ok() {
            let retried = self.commit(&envelope);
            // If the request closed its own session, the session's answers are forgotten too.
            if self.state.sessions().dedup_lookup(&request).is_some() {
                assert_eq!(retried, outcome, "a retry got another answer");
            }
        }
    }

    /// Appends an entry to the log, applies it, and checks the invariants.
    fn commit(&mut self, envelope: &Envelope) -> Outcome {
        self.index = self.index.next();
        let (index, term) = (self.index, self.term);
        let body = Body::Command(envelope.clone().into());
        self.log.push(Entry { index, term, body });
        let outcome = self.state.apply(index, term, envelope, &mut Vec::new());
        self.state.check_invariants();
        outcome
    }

    /// Checks that a state survives storing and loading.
    fn check_stored(&self) {
        let (index, term) = self.state.applied();
        let meta = SnapshotMeta {
            last: quorate_consensus::LogPosition { term, index },
            ..SnapshotMeta::default()
        };
        let (_, loaded) =
            decode_snapshot(&encode_snapshot(&meta, &self.state)).expect("what we encode decodes");
        assert_eq!(
            loaded.digest(),
            self.state.digest(),
            "a state changed when stored and loaded"
        );
        go_on(loaded);
    }

    fn command(&self, input: &mut Input<'_>) -> Command {
        match input.below(12) {
            11 => self.tree_command(input),
            10 => self.replica_command(input),
            0 => self.kv_command(input),
            1 => Self::access_command(input),
            2 => self.operation_command(input),
            3 | 4 => self.shard_command(input),
            5 | 6 => self.planner_command(input),
            _ => self.group_command(input),
        }
    }

    fn session_request(&self, input: &mut Input<'_>) -> RequestKey {
        let session = self.session(input);
        let last = self.state.session(session.id).map_or(0, |s| s.request_seq);
        RequestKey::Session {
            session,
            seq: input.number(last.wrapping_add(1)),
        }
    }

    fn request(&self, input: &mut Input<'_>) -> RequestKey {
        match input.below(16) {
            1 => RequestKey::Caller(RequestId(u128::from(input.u8()))),
            2 => self.session_request(input),
            3..=8 => RequestKey::Unkeyed,
            _ => RequestKey::Internal,
        }
    }
}
