//! One seed of every named scenario is clean. `tests/seeds` checks that they show what they tell.

use quorate_sim::scenarios::ALL;

#[test]
fn scenarios_are_clean() {
    for scenario in ALL {
        let violation = scenario.run_seed(0, false).violation;
        assert_eq!(violation, None, "{}", scenario.name);
    }
}
