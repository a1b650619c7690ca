//! Every named scenario is clean, and what it describes happens.

use std::sync::Mutex;
use std::thread::{available_parallelism, scope};

use quorate_sim::scenarios::{ALL, Scenario};

/// Enough to show what a scenario describes; `quorate-sim --scenario all` runs more.
const SEEDS: u64 = 6;

/// What is wrong with a scenario, one problem per line.
fn wrong(scenario: &Scenario) -> Vec<String> {
    let outcome = scenario.run(SEEDS);
    let failure = outcome.failure.iter();
    let failures = failure.map(|(seed, violation)| format!("seed {seed}: {violation}"));
    let missing = outcome.missing.iter().map(ToString::to_string);
    let all = failures.chain(missing);
    all.map(|what| format!("{}: {what}", scenario.name))
        .collect()
}

#[test]
fn scenarios_are_clean_and_show_what_they_tell() {
    let left = Mutex::new(ALL.iter());
    let next = || left.lock().expect("no holder panics").next();
    let run = || std::iter::from_fn(next).flat_map(wrong).collect::<Vec<_>>();
    let threads = available_parallelism().map_or(1, Into::into);
    let found: Vec<String> = scope(|scope| {
        let running: Vec<_> = (0..threads).map(|_| scope.spawn(run)).collect();
        let ended = running.into_iter().map(|thread| thread.join());
        ended.flat_map(|found| found.expect("it runs")).collect()
    });
    assert!(found.is_empty(), "{}", found.join("\n"));
}
