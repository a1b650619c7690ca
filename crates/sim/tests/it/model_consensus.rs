//! The exhaustive check of elections finds a planted mistake.

use quorate_sim::model::consensus::sizes;

#[test]
fn a_disk_that_forgets_the_vote_is_found_by_a_second_vote_in_its_term() {
    let report = sizes::run_forgetful();
    let violation = report.violation.expect("two votes in one term");
    assert!(
        violation.what.starts_with("a vote once per term"),
        "{violation}"
    );
    // The start, two candidacies, each with a delivered request, and the crash in between.
    assert!(violation.steps.len() <= 6, "{violation}");
}
