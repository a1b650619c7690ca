//! Shrinking a failure that a planted mistake causes.

use quorate_sim::case::Case;
use quorate_sim::checkers::Violation;
use quorate_sim::plant::Plant;
use quorate_sim::run::guard;
use quorate_sim::shrink::shrink;
use quorate_sim::world::World;

const CHECKER: &str = "believed_tenures_never_overlap";
/// How many failures to try. One may depend on most of its plan, through the timing.
const FAILURES_MAX: usize = 8;

/// A paused holder is enough to show this mistake, so few faults of a plan are needed.
fn run(case: &Case) -> Option<Violation> {
    let world = || World::with_setup(case.seed, case.setup(), false, Some(Plant::TtlFromReply));
    guard(|| world().run()).violation
}

#[test]
fn a_failure_is_shrunk_to_fewer_faults_that_still_fail_the_same_checker() {
    // Any start works. From this one the test takes a minute, and from 0 more than six.
    let failures = (707..3_000)
        .map(|seed| Case::whole(seed, Some(3)))
        .filter(|case| case.setup().plan.len() > 15)
        .filter_map(|case| {
            let violation = run(&case).filter(|violation| violation.checker == CHECKER)?;
            Some((case, violation))
        });
    let is_one_halved = failures.take(FAILURES_MAX).any(|(case, violation)| {
        let shrunk = shrink(&case, violation, run);
        println!("{}: {}\n{}", shrunk.case, shrunk.violation, shrunk.plan());
        // The replay command must give the same failure.
        let again = run(&shrunk.case).expect("a shrunk case fails");
        assert_eq!(again, shrunk.violation);
        assert_eq!(again.checker, CHECKER);
        shrunk.case.setup().plan.len() * 2 < case.setup().plan.len()
    });
    assert!(is_one_halved, "no failure lost half of its faults");
}
