//! The conformance vectors in `sdk/vectors`: writes them from simulated runs, and replays them
//! against the Rust SDK. Their README has the format.
//!
//! The simulator supplies only inputs. Results always come from a replay of the written lines, so
//! that a line holds all that its results depend on.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests are tests, too, but clippy exempts only the functions themselves"
)]

mod hindrance;
mod json;
mod lease;
mod replica;
mod select;

use std::path::{Path, PathBuf};

use quorate_sim::case::Case;
use quorate_sim::cores::inputs_of;
use quorate_sim::run::run_case;
use quorate_sim::stores;
use serde_json::Value;

/// Feeds lines to a core.
trait Replay: Default {
    /// The fields that [`step`](Self::step) adds.
    const RESULTS: &[&str];

    /// Takes a line without results, and adds them.
    fn step(&mut self, line: &mut Value);
}

fn path(name: &str) -> PathBuf {
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../sdk/vectors");
    vectors.join(name)
}

/// A line without its results.
fn inputs<R: Replay>(line: &Value) -> Value {
    let mut line = line.clone();
    let fields = line.as_object_mut().unwrap();
    fields.retain(|name, _| !R::RESULTS.contains(&name.as_str()));
    line
}

fn replay<R: Replay>(name: &str) {
    let (text, mut replay) = (std::fs::read_to_string(path(name)).unwrap(), R::default());
    assert!(text.lines().count() > 1_000);
    for (number, text) in (1..).zip(text.lines()) {
        let expected: Value = serde_json::from_str(text).unwrap();
        let mut line = inputs::<R>(&expected);
        replay.step(&mut line);
        assert_eq!(line, expected, "{name}, line {number}");
    }
}

#[test]
fn lease_core_answers_as_the_vectors_say() {
    replay::<lease::Session>("lease.jsonl");
}

#[test]
fn replica_core_answers_as_the_vectors_say() {
    replay::<replica::Copies>("replica.jsonl");
}

/// The mistakes are planted where the core's inputs enter it.
#[test]
fn lease_vectors_catch_planted_mistakes() {
    let text = std::fs::read_to_string(path("lease.jsonl")).unwrap();
    type Plant = fn(&mut Value);
    let mistakes: [(&str, Plant); 3] = [
        ("no drift", |line| line["drift_ppm"] = 0.into()),
        ("extends before its directives", |line| {
            if let Some(seq) = line.pointer_mut("/message/keptAlive/directiveSeq") {
                *seq = 0.into();
            }
        }),
        ("believes after a release", |line| {
            if let Some(group) = line.pointer_mut("/tenure/group") {
                *group = "another".into();
            }
        }),
    ];
    for (name, plant) in mistakes {
        let (mut sound, mut mistaken) = <(lease::Session, lease::Session)>::default();
        let is_caught = text.lines().any(|text| {
            let mut expected = inputs::<lease::Session>(&serde_json::from_str(text).unwrap());
            let mut line = expected.clone();
            plant(&mut line);
            sound.step(&mut expected);
            mistaken.step(&mut line);
            line["state"] != expected["state"]
        });
        assert!(is_caught, "{name}");
    }
}

#[test]
#[ignore = "rewrites sdk/vectors"]
fn write_vectors() {
    let (mut leases, mut replicas) = (Vec::new(), Vec::new());
    for seed in 0..12 {
        let case = Case {
            seed,
            ..Case::default()
        };
        let inputs = inputs_of(|| assert!(run_case(&case, false).violation.is_none()));
        leases.extend(lease::traces(&format!("seed {seed}"), &inputs.leases));
    }
    for seed in 0..12 {
        let inputs = inputs_of(|| assert!(stores::run(seed, false).1.is_none()));
        let name = format!("stores, seed {seed}");
        leases.extend(lease::traces(&name, &inputs.leases[..4]));
        replicas.extend(replica::traces(&name, &inputs.replicas));
    }
    std::fs::write(path("lease.jsonl"), select::text(leases, 700_000)).unwrap();
    std::fs::write(path("replica.jsonl"), select::text(replicas, 1_200_000)).unwrap();
}
