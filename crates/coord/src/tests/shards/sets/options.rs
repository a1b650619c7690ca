//! The options of sets, as labels and typed.

use quorate_types::{GroupSpec, SetOptions};

use super::*;

const DATABASE: [(&str, &str); 2] = [("quorate/first-primary", "a"), ("quorate/recovers", "true")];
const PAUSED: (&str, &str) = ("quorate/paused", "true");
const ZONE: (&str, &str) = ("zone", "b");

fn prefer(labels: &[(&str, &str)]) -> Vec<(String, String)> {
    let labels = labels.iter();
    labels
        .map(|(key, value)| ((*key).into(), (*value).into()))
        .collect()
}

/// A set that was created with the labels of a managed database.
fn database(level: u32, count: u32) -> World {
    let mut world = World::new();
    world.raise(level);
    let (set, mut spec) = (group("s"), spec());
    spec.group.prefer = prefer(&DATABASE);
    done(&world.apply(Command::CreateShards { set, count, spec }));
    world
}

fn relabel(world: &World, shard: &str, labels: &[(&str, &str)]) -> Command {
    let spec = GroupSpec {
        prefer: prefer(labels),
        ..GroupSpec::clone(&world.group(shard).spec)
    };
    Command::UpdateGroup {
        group: group(shard),
        spec,
        expected: None,
    }
}

fn options(world: &World) -> SetOptions {
    world.state.shards().options_of(world.group(LOWER))
}

fn pause(world: &World, expected: Option<Revision>) -> Command {
    let (set, mut options) = (group("s"), options(world));
    options.is_paused = true;
    Command::Shards(ShardCommand::UpdateOptions {
        set,
        options,
        expected,
    })
}

#[test]
fn rise_turns_labels_into_options() {
    let mut world = database(4, 1);
    let labels = [DATABASE[0], ZONE, PAUSED, ("quorate/winner", "b")];
    done(&world.apply(relabel(&world, LOWER, &labels)));
    let revision = world.group(LOWER).spec_revision;
    world.raise(5);
    world.state = world.stored();

    // The shard's labels count: its recovery was turned off, unlike that in the set's spec.
    let mut expected = SetOptions::default();
    (expected.first_primary, expected.winner) = (Some(node("a")), Some(node("b")));
    expected.is_paused = true;
    assert_eq!(options(&world), expected);
    assert!(world.state.shards().is_database(world.group(LOWER)));
    assert_eq!(world.group(LOWER).spec.prefer, prefer(&[ZONE]));
    assert_eq!(world.group(LOWER).spec_revision, revision);
    let of_set = world.state.shards().spec_of(&group("s")).unwrap();
    assert_eq!(of_set.group.prefer, []);

    world.raise(5);
    assert_eq!(options(&world), expected, "a repeated raise");
}

#[test]
fn set_recovers_after_the_rise_only_if_all_its_shards_did() {
    let mut world = database(4, 2);
    done(&world.apply(relabel(&world, UPPER, &DATABASE[..1])));
    world.raise(5);
    assert!(!options(&world).recovers);
}

#[test]
fn command_changes_options_from_level_5_on_if_nobody_else_has() {
    let mut world = database(4, 1);
    world.apply(pause(&world, None)).unwrap_err();
    world.raise(5);
    let read = world.group(LOWER).spec_revision;
    done(&world.apply(pause(&world, Some(read))));
    assert!(options(&world).is_paused && options(&world).recovers);
    let stale = world.apply(pause(&world, Some(read)));
    assert!(matches!(stale, Err(Rejection::RevisionMismatch { .. })));
}

#[test]
fn labels_in_an_update_still_pause_and_resume() {
    let mut world = database(5, 1);
    let created = options(&world);
    done(&world.apply(relabel(&world, LOWER, &[DATABASE[0], DATABASE[1], PAUSED])));
    assert!(options(&world).is_paused);
    assert_eq!(world.group(LOWER).spec.prefer, []);

    done(&world.apply(relabel(&world, LOWER, &[ZONE])));
    assert!(options(&world).is_paused, "a spec without such labels");

    done(&world.apply(relabel(&world, LOWER, &DATABASE)));
    assert_eq!(options(&world), created);
}

#[test]
fn update_of_one_shard_changes_no_options_of_others() {
    let mut world = database(5, 2);
    done(&world.apply(relabel(&world, UPPER, &[DATABASE[0], DATABASE[1], ZONE])));
    world.apply(relabel(&world, UPPER, &[PAUSED])).unwrap_err();
    assert!(!options(&world).is_paused);
}

#[test]
fn options_outlast_a_change_of_their_set_and_end_with_it() {
    let mut world = database(5, 1);
    done(&world.apply(pause(&world, None)));
    let (set, paused) = (group("s"), options(&world));
    let mut changed = world.state.shards().labelled_spec(&set).unwrap();
    changed.group.prefer = prefer(&[ZONE]);
    let order = ShardOrder::Change {
        set: set.clone(),
        spec: changed,
    };
    done(&world.apply(Command::SteerShards { order }));
    assert_eq!(options(&world), paused);

    let order = ShardOrder::Delete { set: set.clone() };
    done(&world.apply(Command::SteerShards { order }));
    let (count, spec) = (1, spec());
    done(&world.apply(Command::CreateShards { set, count, spec }));
    assert_eq!(options(&world), SetOptions::default());
}

#[test]
fn only_a_real_change_of_options_needs_approvals() {
    let mut world = database(5, 1);
    guard_forced_transfers(&mut world);
    for labels in [&[ZONE][..], &DATABASE] {
        world.by("ada", relabel(&world, LOWER, labels)).unwrap();
    }
    for command in [pause(&world, None), relabel(&world, LOWER, &DATABASE[..1])] {
        let outcome = world.by("ada", command);
        assert!(
            matches!(outcome, Err(Rejection::NeedsApproval { .. })),
            "{outcome:?}"
        );
    }
}
