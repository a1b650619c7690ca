//! Two teams in one cluster.

use quorate_sim::{stores, teams};

#[test]
fn no_effect_lacks_its_role_or_its_approval() {
    let mut seen = stores::Counts::new();
    for seed in 0..100 {
        let (mut counts, violation) = teams::run(seed, false);
        assert_eq!(violation, None, "seed {seed}");
        seen.append(&mut counts);
    }
    let missing: Vec<_> = teams::EXPECTED
        .iter()
        .filter(|it| !seen.contains_key(*it))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}
