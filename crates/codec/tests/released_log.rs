//! Replays a log that release 0.2.0 wrote, to pin feature level 2: its behaviour and its texts.
//!
//! The log places, moves, splits and merges shards while nodes come and go. It runs operations that
//! fail, pause and are aborted, decides approvals, and provokes refusals, with the audit log on.
//!
//! | File in `golden/` | Contains |
//! |---|---|
//! | `log_v5.zst` | the encoded entries, as a compressed postcard list |
//! | `log_v5_digests.txt` | at each checkpoint: the state's digest, and a hash of the outcomes |
//! | `log_v5_texts.txt` | stored texts, each with the index at which it first appears |
//! | `random_logs_v5.zst` | random short logs, half of them with approvals, and their last digests |
//!
//! The release computed all of them, so nothing rewrites them. A failure means that this build
//! would diverge from released servers: move the change to a new feature level.

#![expect(clippy::unwrap_used, reason = "in a test a panic is the report")]

use std::collections::BTreeSet;

use quorate_codec::{decode_entry, decode_snapshot, encode_entry, encode_snapshot};
use quorate_consensus::{Body, SnapshotMeta};
use quorate_coord::{Event, Outcome, Reply, Restore, State};
use quorate_record::{Change, Item};
use quorate_types::{DriftBound, FeatureLevel, stable_hash};
use serde::Serialize;

const LOG: &[u8] = include_bytes!("golden/log_v5.zst");
const RANDOM_LOGS: &[u8] = include_bytes!("golden/random_logs_v5.zst");
const DIGESTS: &str = include_str!("golden/log_v5_digests.txt");
const TEXTS: &str = include_str!("golden/log_v5_texts.txt");

/// Entries between two checkpoints.
const CHECKPOINT_INTERVAL: usize = 50;

fn encoded_entries() -> Vec<Vec<u8>> {
    postcard::from_bytes(&zstd::decode_all(LOG).unwrap()).unwrap()
}

fn apply(state: &mut State, encoded: &[u8]) -> (Outcome, Vec<Event>) {
    let entry = decode_entry(encoded).unwrap();
    let Body::Command(envelope) = &entry.body else {
        panic!("entry {} is not a command", entry.index)
    };
    let mut events = Vec::new();
    let outcome = state.apply(entry.index, entry.term, envelope, &mut events);
    (outcome, events)
}

fn restore(state: State) -> State {
    state.restored(&Restore {
        ttl_ms_longest: 0,
        drift: DriftBound::default(),
    })
}

/// Replays the log, and returns a line for each checkpoint.
fn digests(at_checkpoint: impl Fn(&mut State)) -> Vec<String> {
    let mut state = State::new();
    let mut lines = Vec::new();
    for entries in encoded_entries().chunks(CHECKPOINT_INTERVAL) {
        let outcomes: Vec<_> = entries.iter().map(|it| apply(&mut state, it).0).collect();
        let outcomes = stable_hash(postcard::to_allocvec(&outcomes).unwrap().into_iter());
        at_checkpoint(&mut state);
        let (index, digest) = (state.applied().0, state.digest());
        lines.push(format!(
            "{index} state {digest:016x} outcomes {outcomes:016x}"
        ));
    }
    lines.push(format!("restored {:016x}", restore(state).digest()));
    lines
}

/// Stored texts in their serialized form. Of those that differ only in digits, the first is kept.
#[derive(Default)]
struct Texts {
    seen: BTreeSet<String>,
    lines: Vec<String>,
}

impl Texts {
    fn add(&mut self, state: &State, kind: &str, stored: &impl Serialize) {
        let line = format!("{kind} {}", serde_json::to_string(stored).unwrap());
        if self.seen.insert(line.replace(char::is_numeric, "")) {
            self.lines.push(format!("{} {line}", state.applied().0));
        }
    }

    fn add_refusals(&mut self, state: &State, outcome: &Outcome) {
        match outcome {
            Err(rejection) => self.add(state, "refusal", rejection),
            Ok(Reply::Partly { refused, .. }) => {
                for (_, rejection) in refused {
                    self.add(state, "refusal", rejection);
                }
            }
            Ok(_) => {}
        }
    }

    fn add_audit_items(&mut self, state: &State, events: &[Event]) {
        for event in events {
            let Event::Recorded { item, .. } = event else {
                continue;
            };
            for change in Item::decode(&item.encode()).unwrap().changes {
                if let Change::Ordered { what, .. } | Change::Step { what, .. } = change {
                    self.add(state, "audit", &what);
                }
            }
        }
    }

    fn add_state(&mut self, state: &State) {
        for reason in state
            .operations()
            .iter()
            .filter_map(|(_, it)| it.paused.as_ref())
        {
            self.add(state, "pause", reason);
        }
        if let Some(last) = state.access().overrides().last() {
            self.add(state, "override", &last.what);
        }
    }
}

#[track_caller]
fn assert_released(found: &[String], released: &str) {
    for (found, released) in found.iter().zip(released.lines()) {
        assert_eq!(found, released, "this build (left) differs from the file");
    }
    assert_eq!(found.len(), released.lines().count());
}

#[test]
fn released_log_gives_the_released_digests() {
    assert_released(&digests(|state| state.check_invariants()), DIGESTS);
}

#[test]
fn random_logs_give_the_released_digests() {
    let logs = zstd::decode_all(RANDOM_LOGS).unwrap();
    let logs: Vec<(Vec<Vec<u8>>, u64)> = postcard::from_bytes(&logs).unwrap();
    assert!(logs.len() >= 200);
    for (number, (entries, digest)) in logs.into_iter().enumerate() {
        let mut state = State::new();
        for entry in entries {
            let (index, term, envelope) = postcard::from_bytes(&entry).unwrap();
            drop(state.apply(index, term, &envelope, &mut Vec::new()));
        }
        assert_eq!(state.digest(), digest, "log {number}");
    }
}

#[test]
fn restarts_from_snapshots_do_not_change_the_digests() {
    let restart = |state: &mut State| {
        let snapshot = encode_snapshot(&SnapshotMeta::default(), state);
        *state = decode_snapshot(&snapshot).unwrap().1;
    };
    assert_released(&digests(restart), DIGESTS);
}

#[test]
fn released_log_stores_the_released_texts() {
    let mut state = State::new();
    let mut texts = Texts::default();
    for encoded in encoded_entries() {
        let (outcome, events) = apply(&mut state, &encoded);
        texts.add_refusals(&state, &outcome);
        texts.add_audit_items(&state, &events);
        texts.add_state(&state);
    }
    texts.add_state(&restore(state));
    assert_released(&texts.lines, TEXTS);
}

#[test]
fn released_entries_encode_to_the_same_bytes() {
    for encoded in encoded_entries() {
        let entry = decode_entry(&encoded).unwrap();
        assert_eq!(encode_entry(&entry), encoded, "entry {}", entry.index);
    }
}

/// Pins the names in stored messages. `UPDATE_EXPECT=1` writes the file only if it is missing.
#[test]
fn the_same_commands_store_data_and_no_sentence_at_level_3() {
    let mut state = State::new();
    let mut texts = Texts::default();
    for encoded in encoded_entries() {
        let mut raised = state.clone();
        raised.note_feature_level(FeatureLevel(3));
        let (outcome, events) = apply(&mut raised, &encoded);
        // A retry gets the answer that level 2 has stored, and a denial has no message.
        let is_denied = matches!(outcome, Err(quorate_coord::Rejection::Denied { .. }));
        if outcome != apply(&mut state, &encoded).0 && !is_denied {
            texts.add_refusals(&raised, &outcome);
        }
        texts.add_audit_items(&raised, &events);
    }
    for line in &texts.lines {
        assert!(line.contains(r#""{\"kind\":"#), "{line}");
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/texts_v6.txt");
    if std::env::var_os("UPDATE_EXPECT").is_some() && !std::fs::exists(path).unwrap() {
        std::fs::write(path, texts.lines.join("\n") + "\n").unwrap();
    }
    assert_released(&texts.lines, &std::fs::read_to_string(path).unwrap());
}
