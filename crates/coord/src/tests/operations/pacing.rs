//! Canaries, delays, windows, the order of nodes, and plans that their groups have outgrown.

use quorate_types::{MaintenanceWindow, OperationPacing, ShardOrder, ShardSpec};

use super::*;

impl Store {
    fn pace(&mut self, plan: OperationPlan, change: impl FnOnce(&mut OperationPacing)) -> Outcome {
        let mut pacing = OperationPacing::default();
        change(&mut pacing);
        self.command(OperationCommand::Start(Box::new((plan, pacing))))
    }
}

const FIRST: OperationNumber = OperationNumber(1);

fn rolling() -> OperationPlan {
    plan(vec![NODES.map(restart).to_vec()])
}

#[test]
fn canary_runs_alone_and_pauses_once() {
    let mut store = Store::new();
    let mut wide = rolling();
    wide.limits.at_once = 2;
    store.pace(wide, |it| it.canary = 1).unwrap();
    store.hand_over();
    // A pause and its end before the canary is done do not let the others begin.
    store.steer(FIRST, OperationOrder::Resume).unwrap();
    store.finish();
    store
        .command(OperationCommand::Exclude(FIRST, node("n1")))
        .unwrap();
    for order in [OperationOrder::Pause, OperationOrder::Retry] {
        store.steer(FIRST, order).unwrap();
    }
    assert_eq!(store.paused(FIRST).unwrap(), "the canary step is done");
    store.steer(FIRST, OperationOrder::Resume).unwrap();
    store.hand_over();
    assert_eq!(store.orders().len(), 2);
}

#[test]
fn skip_does_not_end_an_operators_pause() {
    let mut store = Store::new();
    store.start(rolling());
    for order in [OperationOrder::Pause, OperationOrder::Skip(2)] {
        store.steer(FIRST, order).unwrap();
    }
    assert!(store.paused(FIRST).is_some());
}

#[test]
fn leaders_come_last_and_a_delay_is_no_lack_of_progress() {
    let mut store = Store::new();
    let start = store.pace(rolling(), |it| {
        (it.leaders_last, it.delay_ms, it.wait_max_ms) = (true, 60_000, 10_000);
    });
    start.unwrap();
    assert_eq!(store.finish(), 1);
    store.world.advance(59_000);
    assert_eq!((store.orders(), store.paused(FIRST)), (vec![], None));
    store.world.advance(1_000);
    assert_eq!(store.finish(), 2);
}

#[test]
fn steps_begin_only_in_the_window_and_undo_at_any_time() {
    let mut store = Store::new();
    let window = MaintenanceWindow {
        days: MaintenanceWindow::EVERY_DAY,
        opens_minute: 60,
        minutes: 1,
    };
    store
        .pace(rolling(), |it| it.window = Some(window))
        .unwrap();
    store.world.advance(3_000_000);
    assert_eq!(
        store.waits(FIRST, 0),
        "the maintenance window opens in 10 min"
    );
    store.world.advance(600_000);
    store.hand_over();
    store.world.advance(60_000);
    store.finish();
    assert_eq!((store.orders(), store.paused(FIRST)), (vec![], None));
    store.steer(FIRST, OperationOrder::Abort).unwrap();
    store.hand_over();
    assert!(store.order().1.undoes);
}

#[test]
fn migration_that_would_miss_a_group_is_refused() {
    let mut store = Store::new();
    let on = |name| {
        step(
            StepPlace::Leader(group(name)),
            "expand",
            StepCondition::Nothing,
        )
    };
    for (names, wrong) in [
        (vec!["a", "b"], "\"c\""),
        (vec!["a", "b", "c", "d"], "\"d\""),
    ] {
        let plan = plan(vec![names.into_iter().map(on).collect()]);
        let refused = store.pace(plan, |it| it.covers = Some(String::new()));
        assert!(refused.unwrap_err().to_string().contains(wrong));
    }
}

#[test]
fn shard_neither_splits_nor_merges_under_an_operation_and_the_reverse() {
    let mut store = Store::new();
    let (set, spec) = (
        group("s"),
        ShardSpec {
            replicas: 1,
            spread: None,
            ..ShardSpec::default()
        },
    );
    store
        .world
        .apply(Command::CreateShards {
            set: set.clone(),
            count: 2,
            spec,
        })
        .unwrap();
    let (session, loads) = (store.nodes[0], Default::default());
    store
        .world
        .apply(Command::HostShards {
            session,
            set,
            loads,
        })
        .unwrap();
    store.world.advance(60_000);
    ["s/0000", "s/0001"]
        .into_iter()
        .for_each(|it| store.world.contend(session, it));
    let on = step(
        StepPlace::Leader(group("s/0001")),
        "expand",
        StepCondition::Nothing,
    );
    store.start(plan(vec![vec![on.clone()]]));
    let split = ShardOrder::Split {
        shard: group("s/0001"),
    };
    for order in [
        split.clone(),
        ShardOrder::Merge {
            shard: group("s/0000"),
        },
    ] {
        let refused = store
            .world
            .apply(Command::SteerShards { order })
            .unwrap_err();
        assert!(refused.to_string().contains("operation 1"), "{refused}");
    }
    store.finish();
    store
        .world
        .apply(Command::SteerShards { order: split })
        .unwrap();
    let refused = store.pace(plan(vec![vec![on]]), |_| ()).unwrap_err();
    assert!(refused.to_string().contains("being split"), "{refused}");
}

#[test]
fn degraded_cluster_lets_a_step_end_begins_no_other_and_does_not_pause() {
    let mut store = Store::new();
    store.pace(rolling(), |it| it.wait_max_ms = 10_000).unwrap();
    store.hand_over();
    store.world.pin(Some(quorate_types::ClusterMode::Degraded));
    store.finish();
    store.world.advance(600_000);
    assert_eq!((store.orders(), store.paused(FIRST)), (vec![], None));
    assert!(store.waits(FIRST, 1).contains("degraded"));
    store.world.pin(None);
    assert_eq!(store.finish(), 1);
}
