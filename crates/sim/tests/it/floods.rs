//! Floods against the rules of admission.

use quorate_sim::{floods, stores};

#[test]
fn vital_entries_and_quiet_callers_pass_and_the_mode_follows_the_load() {
    let mut seen = stores::Counts::new();
    for seed in 0..30 {
        let (mut counts, violation) = floods::run(seed, false);
        assert_eq!(violation, None, "seed {seed}");
        seen.append(&mut counts);
    }
    assert!(
        floods::EXPECTED.iter().all(|it| seen.contains_key(it)),
        "{seen:?}"
    );
}
