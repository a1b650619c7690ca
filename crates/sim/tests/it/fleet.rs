//! Operations over hosts whose real health the servers cannot see.

use quorate_sim::{fleet, stores};

#[test]
fn operations_keep_their_budget_report_the_truth_and_end() {
    let mut seen = stores::Counts::new();
    for seed in 0..300 {
        let (mut counts, violation) = fleet::run(seed, false);
        assert_eq!(violation, None, "seed {seed}");
        seen.append(&mut counts);
    }
    let missing: Vec<_> = fleet::EXPECTED
        .iter()
        .filter(|it| !seen.contains_key(*it))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}
