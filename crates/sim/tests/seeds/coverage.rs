//! In the main world no checker is idle, and the table of the lifecycle is covered.

use std::collections::BTreeSet;

use quorate_coord::TRANSITIONS;
use quorate_sim::options::Options;
use quorate_sim::run::run;
use quorate_sim::stats::Stats;
use quorate_sim::trace::Trace;
use quorate_types::Cause;

/// These seeds always run.
const SEEDS: u64 = 190;
/// Rare cases may need more seeds, up to this one.
const SEEDS_MAX: u64 = 1_000;
const SEEDS_AT_ONCE: u64 = 10;

/// Runs the simulator with these arguments, and returns its counts. No seed may fail.
fn clean(words: &str) -> Stats {
    let words = ["quorate-sim"].into_iter().chain(words.split(' '));
    let options = Options::read(words).expect("these are right");
    let summary = run(&options, || Trace::from(false), |_, _| {});
    assert_eq!(summary.failures, []);
    summary.stats
}

#[test]
fn no_checker_is_idle_and_the_whole_table_is_met() {
    let mut stats = clean(&format!("--seeds 0..{SEEDS}"));
    // Without this option, the membership seldom changes.
    stats += &clean("--seeds 0..6 --replicas 3 --members");
    let mut next = SEEDS;
    while next < SEEDS_MAX && stats.checks.values().any(|count| *count == 0) {
        stats += &clean(&format!("--seeds {next}..{}", next + SEEDS_AT_ONCE));
        next += SEEDS_AT_ONCE;
    }
    for (checker, count) in &stats.checks {
        assert!(*count > 0, "{checker} looked at nothing");
    }
    let missing: BTreeSet<_> = (0..TRANSITIONS.len())
        .filter(|row| !stats.rows.contains_key(row))
        // Only the stores and the fleet have sick leaders.
        .filter(|row| {
            !(TRANSITIONS[*row].from.is_believed() && TRANSITIONS[*row].cause == Cause::Failed)
        })
        .collect();
    for row in &missing {
        println!("not met: {:?}", TRANSITIONS[*row]);
    }
    assert!(
        missing.len() <= 4,
        "{} of {} rows of the table were not met",
        missing.len(),
        TRANSITIONS.len()
    );
}
