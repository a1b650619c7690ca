//! Replica sets: random stores, and the model of their rules.

use quorate_sim::model::Wanted;
use quorate_sim::model::sets::{self, Counting, Flaw, Sets};
use quorate_sim::stores;

#[test]
fn stores_keep_every_acknowledged_write() {
    let mut seen = stores::Counts::new();
    for seed in 0..200 {
        let (mut counts, violation) = stores::run(seed, false);
        assert!(violation.is_none(), "seed {seed}: {violation:?}");
        seen.append(&mut counts);
    }
    for what in stores::EXPECTED {
        assert!(seen.contains_key(what), "no {what}");
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    assert_eq!(stores::run(7, false).0, stores::run(7, false).0);
}

#[test]
fn rules_of_replica_sets_hold_in_every_state() {
    for report in sets::run(&Wanted::default()) {
        assert!(
            report.violation.is_none(),
            "{}: {:?}",
            report.name,
            report.violation
        );
        assert!(report.is_exhausted, "{}", report.name);
    }
}

#[test]
fn model_needs_each_rule() {
    for (flaw, counting, budget, broken) in [
        (
            Flaw::OneSetAcks,
            Counting::Members,
            [1, 1, 1, 0],
            "writes_are_kept",
        ),
        (
            Flaw::NoBarrier,
            Counting::Members,
            [1, 1, 1, 0],
            "writes_are_kept",
        ),
        (
            Flaw::NoBarrier,
            Counting::Attached,
            [1, 1, 1, 0],
            "writes_are_kept",
        ),
        (
            Flaw::NoTokens,
            Counting::Members,
            [2, 0, 2, 0],
            "writes_are_kept",
        ),
        (
            Flaw::WipedVotes,
            Counting::Members,
            [1, 0, 1, 1],
            "writes_are_kept",
        ),
        (
            Flaw::StrangerAttaches,
            Counting::Attached,
            [1, 0, 1, 0],
            "writes_are_kept",
        ),
        (
            Flaw::OneSetPromises,
            Counting::Members,
            [0, 1, 1, 0],
            "one_leader",
        ),
    ] {
        let model = Sets {
            acks: 1,
            counting,
            has_promises: broken == "one_leader",
            budget,
            flaw: Some(flaw),
        };
        let found = model.explore().violation.map(|it| it.what);
        assert!(
            found.as_ref().is_some_and(|it| it.starts_with(broken)),
            "{flaw:?}: {found:?}"
        );
    }
}
