//! That a small command makes no large copies unless admission can tell.

use quorate_types::{
    ContenderSpec, GroupSpec, Payload, ShardOrder, ShardSpec, TransferMode, heap_bytes,
};

use super::world::{World, done, group, node, plain};
use crate::{Command, RequestKey};

fn requiring(value: &str) -> GroupSpec {
    GroupSpec {
        require: [("zone".to_owned(), value.to_owned())].into(),
        ..plain()
    }
}

#[test]
fn refusals_repeat_only_the_start_of_a_label_from_level_3_on() {
    for (level, is_short) in [(2, false), (3, true)] {
        let mut w = World::new();
        w.raise(level);
        w.create("g", plain());
        let session = w.open("a");
        w.contend(session, "g");
        done(&w.apply(Command::UpdateGroup {
            group: group("g"),
            spec: requiring(&"語".repeat(20_000)),
            expected: None,
        }));
        let groups = vec![(group("g"), ContenderSpec::default())];
        let transfer = Command::Transfer {
            group: group("g"),
            to: Some(node("a")),
            mode: TransferMode::Handover,
        };
        for command in [Command::Contend { session, groups }, transfer] {
            let outcome = w.apply(command);
            assert!(format!("{outcome:?}").contains("語語語"), "{outcome:?}");
            assert_eq!(heap_bytes(&outcome) < 500, is_short);
        }
    }
}

#[test]
fn a_spec_counts_for_each_shard_that_gets_it() {
    let mut w = World::new();
    w.raise(3);
    let spec = |group| ShardSpec {
        group,
        ..ShardSpec::default()
    };
    let create = |spec| Command::CreateShards {
        set: group("s"),
        count: 20,
        spec,
    };
    let change = |spec| Command::SteerShards {
        order: ShardOrder::Change {
            set: group("s"),
            spec,
        },
    };
    let large = requiring(&"x".repeat(50_000));
    let in_labels = |w: &World, command| w.state.copied_bytes(&command) / 50_000;
    assert_eq!(in_labels(&w, create(spec(large.clone()))), 20);
    done(&w.apply(create(spec(plain()))));
    assert_eq!(in_labels(&w, change(spec(large.clone()))), 40);
    // A shard keeps its own labels, so a change of another field copies them.
    done(&w.apply(Command::UpdateGroup {
        group: group("s/0007"),
        spec: large,
        expected: None,
    }));
    let heavier = GroupSpec {
        weight: 2,
        ..plain()
    };
    assert_eq!(in_labels(&w, change(spec(heavier))), 2);
    assert_eq!(in_labels(&w, change(spec(plain()))), 0);
}

#[test]
fn an_entry_counts_as_decoded() {
    let groups = vec![(group("g"), requiring("a")); 100];
    let envelope = World::new().envelope(RequestKey::Unkeyed, Command::CreateGroups { groups });
    assert!(envelope.command.size_bytes() < 10_000 && envelope.size_bytes() > 70_000);
}
