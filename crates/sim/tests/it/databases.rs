//! Managed databases in random worlds.

use quorate_sim::{databases, stores};

#[test]
fn databases_have_one_primary_and_keep_confirmed_writes() {
    let mut seen = stores::Counts::new();
    for seed in 0..200 {
        let (mut counts, violation) = databases::run(seed, false);
        assert!(violation.is_none(), "seed {seed}: {violation:?}");
        seen.append(&mut counts);
    }
    for what in databases::EXPECTED {
        assert!(seen.contains_key(what), "no {what}");
    }
}
