//! That a small command makes no large copies.

use std::sync::Arc;

use quorate_types::{
    ContenderSpec, GroupSpec, Payload, ShardOrder, ShardSpec, TransferMode, heap_bytes,
};

use super::world::{World, done, group, node, node_spec, plain};
use crate::kv::{Compare, CompareResult, CompareTarget, KeyRange, KvOp, Put, Range, Txn};
use crate::{Command, Rejection, RequestKey};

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
fn a_write_with_too_many_overlapping_reads_is_refused_whole_from_level_3_on() {
    let put = |key: &str| {
        KvOp::Put(Put {
            key: key.into(),
            ..Put::default()
        })
    };
    let txn = |success| Command::Kv {
        caller: None,
        op: KvOp::Txn(Txn {
            success,
            ..Txn::default()
        }),
    };
    let mut all = Range::default();
    (all.range.key, all.range.range_end) = ("k".into(), "l".into());
    for (level, reads, is_applied) in [(2, 102, true), (3, 101, true), (3, 102, false)] {
        let mut w = World::new();
        w.raise(level);
        let keys = (0..5_000).map(|it| put(&format!("k{it}")));
        w.apply(txn(keys.collect())).unwrap();
        let ops = [vec![put("new")], vec![KvOp::Range(all.clone()); reads]];
        assert_eq!(w.apply(txn(ops.concat())).is_ok(), is_applied);
        assert_eq!(w.state.kv().get(b"new").is_some(), is_applied);
    }
}

/// A state at a feature level, in which the key `k` has a value of 1 MiB.
fn with_large_value(level: u32) -> World {
    let mut w = World::new();
    w.raise(level);
    let op = KvOp::Put(Put {
        key: "k".into(),
        value: vec![0; 1 << 20].into(),
        ..Put::default()
    });
    w.apply(Command::Kv { caller: None, op }).unwrap();
    w
}

#[test]
fn a_write_that_visits_too_much_is_refused_whole_from_level_3_on() {
    let compare = Compare {
        result: CompareResult::Greater,
        target: CompareTarget::Value("".into()),
        range: KeyRange {
            key: "k".into(),
            range_end: "l".into(),
        },
    };
    for (level, comparisons, is_applied) in [(2, 5_000, true), (3, 4_800, true), (3, 5_000, false)]
    {
        let mut w = with_large_value(level);
        let op = KvOp::Txn(Txn {
            compare: vec![compare.clone(); comparisons],
            success: vec![KvOp::Put(Put {
                key: "new".into(),
                ..Put::default()
            })],
            failure: Vec::new(),
        });
        assert_eq!(
            w.apply(Command::Kv { caller: None, op }).is_ok(),
            is_applied
        );
        assert_eq!(w.state.kv().get(b"new").is_some(), is_applied);
    }
}

#[test]
fn kept_values_cannot_outgrow_a_snapshot() {
    let mut state = with_large_value(3).state;
    let keep = KvOp::Put(Put {
        key: "k".into(),
        ignore_value: true,
        ..Put::default()
    });
    let puts = (0..8_192).filter(|_| state.execute_kv(&RequestKey::Unkeyed, None, &keep).is_ok());
    assert_eq!(puts.count(), 7_166);
}

fn create(count: u32, group_spec: GroupSpec) -> Command {
    Command::CreateShards {
        set: group("s"),
        count,
        spec: of_shards(group_spec),
    }
}

fn of_shards(group: GroupSpec) -> ShardSpec {
    ShardSpec {
        group,
        ..ShardSpec::default()
    }
}

fn change(spec: GroupSpec) -> ShardOrder {
    ShardOrder::Change {
        set: group("s"),
        spec: of_shards(spec),
    }
}

#[test]
fn the_specs_of_a_set_are_bounded_together_and_shared() {
    let mut w = World::new();
    w.raise(3);
    let large = requiring(&"x".repeat(60_000));
    let is_refused = |it: Rejection| it.to_string().contains("all shards' specs");
    assert!(is_refused(w.apply(create(600, large.clone())).unwrap_err()));
    done(&w.apply(create(600, plain())));
    let order = change(large);
    assert!(is_refused(
        w.state.shard_reader().preview_shards(&order).unwrap_err()
    ));
    assert!(is_refused(
        w.apply(Command::SteerShards { order }).unwrap_err()
    ));
    let order = change(requiring(&"x".repeat(1_000)));
    done(&w.apply(Command::SteerShards { order }));
    assert_eq!(w.state.groups().stored_specs_bytes() / 600, 64 + 1_008);
    let spec = |name| &w.group(name).spec;
    assert!(Arc::strong_count(spec("s/0599")) > 1 && spec("s/0000") == spec("s/0599"));
}

#[test]
fn a_host_has_few_labels_and_a_shard_names_only_the_start_of_one() {
    let mut w = World::new();
    w.raise(3);
    done(&w.apply(Command::CreateShards {
        set: group("s"),
        count: 1,
        spec: ShardSpec {
            spread: Some("x".repeat(100_000)),
            ..ShardSpec::default()
        },
    }));
    let (name, shard) = w.state.shard_reader().iter().next().unwrap();
    let why = w.state.shard_reader().shard_waits_for(name, shard).unwrap();
    assert!(why.contains("xxx...") && why.len() < 300, "{why}");
    for (name, labels, fits) in [("a", 500, true), ("b", 1_000, false)] {
        let mut spec = node_spec(name);
        spec.labels = (0..labels).map(|it| (it.to_string(), "v".into())).collect();
        let (session, set, loads) = (w.open_spec(spec), group("s"), Vec::new());
        let outcome = w.apply(Command::HostShards {
            session,
            set,
            loads,
        });
        assert_eq!(outcome.is_ok(), fits);
    }
}

#[test]
fn an_entry_counts_as_decoded() {
    let groups = vec![(group("g"), requiring("a")); 100];
    let envelope = World::new().envelope(RequestKey::Unkeyed, Command::CreateGroups { groups });
    assert!(envelope.command.size_bytes() < 10_000 && envelope.size_bytes() > 70_000);
}
