//! Replays logs of the simulator and the fuzz generator, to pin a released feature level.
//!
//! `golden/levelN/` holds logs with hashes of what that level's release made of them: each entry's
//! outcome, events and audit items, and at checkpoints the state's digest, the plans and the
//! answers to queries. Some logs begin at an older level.
//!
//! Nothing rewrites these files. If an outcome, an event, an audit item or a digest differs, this
//! build would diverge from released servers: move the change to a new feature level.
//! `docs/internals/simulation.md#recorded-logs` says how to read a failure and to record a level.

#![expect(clippy::unwrap_used, reason = "in a test a panic is the report")]

mod probes;
mod queries;
mod recording;
mod results;
mod rise;
mod run;
mod walks;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use quorate_coord::FEATURE_LEVEL_MAX;

use recording::Recording;
use results::Results;

fn folder_of(level: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/level{level}"))
}

fn files_in(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap();
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

fn replay(recording: &Recording) {
    let mut results = Results::new(&recording.name, Some(&recording.hashes));
    run::run(&recording.steps, &mut results);
    results.finish();
}

#[test]
fn level_3_logs_give_the_released_results() {
    replay_level(3);
}

#[test]
fn level_4_logs_give_the_released_results() {
    replay_level(4);
}

/// `REPLAY_LOG=NAME` replays only that log.
fn replay_level(level: u32) {
    let files = files_in(&folder_of(level));
    let mut recordings: Vec<_> = files
        .iter()
        .flat_map(|file| recording::read(file))
        .collect();
    assert!(!recordings.is_empty(), "no log to replay");
    if let Ok(name) = std::env::var("REPLAY_LOG") {
        recordings.retain(|recording| recording.name == name);
        println!("level {level} has {} logs of that name", recordings.len());
    }
    // Short logs come first: they fail sooner, and are easier to read.
    recordings.sort_by_key(|recording| std::cmp::Reverse(recording.steps.len()));
    let queue = Mutex::new(recordings);
    let next = || queue.lock().unwrap().pop();
    let work = || {
        while let Some(recording) = next() {
            if let Err(failure) = std::panic::catch_unwind(|| replay(&recording)) {
                queue.lock().unwrap().clear();
                std::panic::resume_unwind(failure);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
}

#[test]
#[should_panic(expected = "log fuzz-")]
fn a_changed_result_fails_and_names_its_log() {
    let mut recording = recording::read(&folder_of(3).join("fuzz.zst")).remove(0);
    *recording
        .hashes
        .get_mut("events")
        .unwrap()
        .last_mut()
        .unwrap() ^= 1;
    replay(&recording);
}

/// Records the files `WORLD-SEED.log` of the folder `CAPTURED_LOGS` for the newest feature level.
#[test]
#[ignore = "run once for each release"]
fn record() {
    let captured = std::env::var_os("CAPTURED_LOGS").expect("CAPTURED_LOGS names a folder");
    let mut worlds: BTreeMap<String, Vec<Recording>> = BTreeMap::new();
    for file in files_in(Path::new(&captured)) {
        let name = file.file_stem().unwrap().to_str().unwrap().to_owned();
        let steps = recording::parse_capture(&std::fs::read_to_string(&file).unwrap());
        let mut results = Results::new(&name, None);
        run::run(&steps, &mut results);
        let hashes = results.finish();
        let world = name.rsplit_once('-').unwrap().0.to_owned();
        worlds.entry(world).or_default().push(Recording {
            name,
            steps,
            hashes,
        });
    }
    let folder = folder_of(FEATURE_LEVEL_MAX.0);
    std::fs::create_dir(&folder).expect("a level is recorded only once");
    for (world, recordings) in worlds {
        recording::write(&folder.join(format!("{world}.zst")), &recordings);
    }
}
