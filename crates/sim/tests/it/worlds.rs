//! A few seeds of each world are clean.

use quorate_sim::checkers::Violation;
use quorate_sim::run::run_seed;
use quorate_sim::stores::Counts;
use quorate_sim::{databases, fleet, floods, stores, teams, zookeeper};

const SEEDS: u64 = 20;
const LEADER_CHANGES: &str = "changes of the servers' leader";

/// Runs the seeds of a small world. Returns what has happened in them.
fn run_clean(world: fn(u64, bool) -> (Counts, Option<Violation>)) -> Counts {
    let mut seen = Counts::new();
    for seed in 0..SEEDS {
        let (mut counts, violation) = world(seed, false);
        assert_eq!(violation, None, "seed {seed}");
        seen.append(&mut counts);
    }
    seen
}

#[test]
fn every_guarantee_holds_in_the_main_world() {
    for seed in 0..SEEDS {
        assert_eq!(run_seed(seed, None, false).violation, None, "seed {seed}");
    }
}

#[test]
fn stores_keep_every_acknowledged_write() {
    assert!(run_clean(stores::run).contains_key(LEADER_CHANGES));
}

#[test]
fn databases_have_one_primary_and_keep_confirmed_writes() {
    assert!(run_clean(databases::run).contains_key(LEADER_CHANGES));
}

#[test]
fn operations_keep_their_budget_report_the_truth_and_end() {
    assert!(run_clean(fleet::run).contains_key(LEADER_CHANGES));
}

#[test]
fn no_effect_lacks_its_role_or_its_approval() {
    assert!(run_clean(teams::run).contains_key(LEADER_CHANGES));
}

#[test]
fn zookeeper_clients_keep_their_order_watches_and_locks() {
    assert!(run_clean(zookeeper::run).contains_key(LEADER_CHANGES));
}

#[test]
fn vital_entries_and_quiet_callers_pass_and_the_mode_follows_the_load() {
    run_clean(floods::run);
}
