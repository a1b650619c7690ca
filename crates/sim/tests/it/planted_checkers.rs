//! More planted mistakes.

use quorate_sim::plant::Plant;
use quorate_sim::run::hunt;
use quorate_sim::setup::Setup;

/// Runs seeds with the mistake until the checker reports it.
fn check(plant: Plant, checker: &str, seeds_max: u64, bend: impl Fn(&mut Setup)) {
    hunt(plant, checker, seeds_max, |seed| {
        let mut setup = Setup::from_seed(seed, Some(3));
        bend(&mut setup);
        setup
    });
}

#[test]
fn a_release_with_work_in_flight_is_caught() {
    check(
        Plant::ReleaseWithOpenWork,
        "drained_work_is_settled",
        20,
        |setup| setup.habits.resign = 10,
    );
}

#[test]
fn a_watcher_that_goes_back_in_time_is_caught() {
    check(
        Plant::WatchForgetsRevision,
        "watch_streams_unbroken",
        40,
        |_| {},
    );
}

#[test]
fn a_watcher_that_is_not_told_of_a_gap_is_caught() {
    check(
        Plant::WatchSkipsLagged,
        "watch_streams_unbroken",
        20,
        |_| {},
    );
}

#[test]
fn a_snapshot_of_another_state_is_caught_on_its_disk() {
    check(Plant::SnapshotIsEmpty, "snapshots_equal_log", 40, |setup| {
        setup.snapshot_entries = 24;
    });
}

#[test]
fn servers_that_expire_sessions_late_are_caught() {
    check(
        Plant::ServersCountSlowly,
        "sessions_end_in_time",
        20,
        |_| {},
    );
}

#[test]
fn conditional_writes_without_their_conditions_are_caught() {
    check(Plant::DropConditions, "keys_are_linearizable", 40, |_| {});
}

#[test]
fn a_watcher_of_keys_that_forgets_where_it_was_is_caught() {
    check(
        Plant::KeyWatchForgetsRevision,
        "key_watches_unbroken",
        20,
        |_| {},
    );
}
