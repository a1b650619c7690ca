//! No seed of a small world fails, and everything that its checks are about happens.

use quorate_sim::checkers::Violation;
use quorate_sim::stores::Counts;
use quorate_sim::{databases, fleet, floods, stores, teams, zookeeper};

fn check(world: fn(u64, bool) -> (Counts, Option<Violation>), seeds: u64, expected: &[&str]) {
    let mut seen = Counts::new();
    for seed in 0..seeds {
        let (mut counts, violation) = world(seed, false);
        assert_eq!(violation, None, "seed {seed}");
        seen.append(&mut counts);
    }
    let missing: Vec<_> = expected
        .iter()
        .filter(|what| !seen.contains_key(*what))
        .collect();
    assert!(missing.is_empty(), "never happened: {missing:?}");
}

#[test]
fn stores_keep_every_acknowledged_write() {
    check(stores::run, 200, &stores::EXPECTED);
}

#[test]
fn databases_have_one_primary_and_keep_confirmed_writes() {
    check(databases::run, 200, &databases::EXPECTED);
}

#[test]
fn operations_keep_their_budget_report_the_truth_and_end() {
    check(fleet::run, 300, &fleet::EXPECTED);
}

#[test]
fn no_effect_lacks_its_role_or_its_approval() {
    check(teams::run, 100, &teams::EXPECTED);
}

#[test]
fn zookeeper_clients_keep_their_order_watches_and_locks() {
    check(zookeeper::run, 100, &zookeeper::EXPECTED);
}

#[test]
fn vital_entries_and_quiet_callers_pass_and_the_mode_follows_the_load() {
    check(floods::run, 30, &floods::EXPECTED);
}
