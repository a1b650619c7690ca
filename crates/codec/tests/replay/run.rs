//! Applies a log, and decides which results are pinned when. The recorded hashes depend on all of
//! this file's constants and on the order of its calls.

use std::collections::{BTreeMap, BTreeSet};

use quorate_codec::{decode_entry, decode_snapshot, encode_snapshot};
use quorate_consensus::{Body, Entry, SnapshotMeta};
use quorate_coord::{Command, Envelope, Event, OperationCommand, Restore, ShardCommand, State};
use quorate_record::Item;
use quorate_replica::apply_configuration;
use quorate_types::{DriftBound, Principal, WallTime};

use crate::recording::Step;
use crate::results::Results;
use crate::{probes, queries, rise, walks};

/// A checkpoint is due after this many points. Busy stretches of a log get more checkpoints.
const CHECKPOINT_POINTS: usize = 32;
/// The points of an entry with events. Any other entry has one.
const EVENTFUL_POINTS: usize = 8;
/// Every so many checkpoints, the replay restarts from a snapshot.
const RESTART_INTERVAL: usize = 8;

/// A state, with what the queries need to know about the log that led to it.
#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) state: State,
    /// The wall clock of the last command.
    pub(crate) wall: WallTime,
    /// The senders of all commands so far.
    pub(crate) users: BTreeSet<Principal>,
    /// The number of checkpoints so far.
    checkpoints: usize,
}

impl Cluster {
    /// Picks one of the items, and another at the next checkpoint.
    pub(crate) fn pick<T>(&self, salt: u8, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.into_iter().collect();
        let seed = (self.checkpoints as u64).to_le_bytes();
        let random = quorate_types::stable_hash([salt].into_iter().chain(seed)) >> 32;
        let at = (random as usize).checked_rem(items.len())?;
        items.into_iter().nth(at)
    }

    /// Applies an entry, and returns whether it had events.
    fn apply(&mut self, entry: &Entry<Envelope>, results: &mut Results<'_>) -> bool {
        results.print("entry", entry);
        let mut events = Vec::new();
        match &entry.body {
            Body::OwnTerm => self.state.note_applied(entry.index, entry.term),
            Body::Configuration(configuration) => {
                apply_configuration(&mut self.state, entry, configuration, &mut events);
            }
            Body::Command(envelope) => {
                self.wall = envelope.wall;
                self.users.insert(envelope.principal.clone());
                if is_planned(&envelope.command) {
                    // The planners have work here, unlike at most checkpoints.
                    queries::plan(self, true, results);
                }
                results.pin("effort", &self.state.effort(envelope, 1_000));
                let state = &mut self.state;
                let outcome = state.apply(entry.index, entry.term, envelope, &mut events);
                results.pin("outcome", &outcome);
            }
        }
        pin_events(["events", "audit items"], &events, results);
        let next_deadline = self.state.next_deadline();
        results.pin(
            "revision and deadline",
            &(self.state.revision(), next_deadline),
        );
        !events.is_empty()
    }

    fn checkpoint(&mut self, results: &mut Results<'_>) {
        self.checkpoints += 1;
        results.print("state", &self.state);
        results.pin("digest", &self.state.digest());
        queries::pin_answers(self, results);
        probes::pin_effects(self, results);
        walks::pin_walk(self, results);
        if self.checkpoints.is_multiple_of(RESTART_INTERVAL) {
            self.state.check_invariants();
            let restored = restore(self.state.clone(), 0);
            results.pin("digest after a restore", &restored.digest());
            let snapshot = encode_snapshot(&SnapshotMeta::default(), &self.state);
            self.state = decode_snapshot(&snapshot).unwrap().1;
        }
    }
}

fn is_planned(command: &Command) -> bool {
    matches!(
        command,
        Command::Shards(ShardCommand::Planned(_))
            | Command::Operations(OperationCommand::Planned(_))
    )
}

fn restore(state: State, ttl_ms_longest: u64) -> State {
    state.restored(&Restore {
        ttl_ms_longest,
        drift: DriftBound::default(),
    })
}

/// Pins events in order, and audit items in the form that the audit log stores.
pub(crate) fn pin_events(parts: [&str; 2], events: &[Event], results: &mut Results<'_>) {
    let mut items = Vec::new();
    let numbered = events.iter().map(|event| match event {
        Event::Recorded { number, item } => {
            items.push(item.encode());
            Err(number)
        }
        other => Ok(other),
    });
    results.pin_all(parts[0], numbered);
    let decoded: Vec<_> = items.iter().map(|item| Item::decode(item)).collect();
    results.pin_encoded(parts[1], items.concat(), &decoded);
}

pub(crate) fn run(steps: &[Step], results: &mut Results<'_>) {
    let mut snapshots = BTreeMap::new();
    for step in steps {
        if let Step::Restore { index, .. } = step {
            snapshots.insert(*index, State::new());
        }
    }
    let (mut cluster, mut points) = (Cluster::default(), 0);
    for (position, step) in steps.iter().enumerate() {
        results.begin_step(position);
        match step {
            Step::Entry(encoded) => {
                let entry = decode_entry(encoded).unwrap();
                let has_events = cluster.apply(&entry, results);
                points += if has_events { EVENTFUL_POINTS } else { 1 };
                if let Some(snapshot) = snapshots.get_mut(&entry.index.0) {
                    *snapshot = cluster.state.clone();
                }
            }
            Step::Restore {
                index,
                ttl_ms_longest,
            } => {
                cluster.state = restore(snapshots[index].clone(), *ttl_ms_longest);
                points = CHECKPOINT_POINTS;
            }
        }
        if points >= CHECKPOINT_POINTS || position + 1 == steps.len() {
            cluster.checkpoint(results);
            points = 0;
        }
    }
    rise::check(&cluster);
}
