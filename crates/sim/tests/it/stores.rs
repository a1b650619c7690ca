//! The model of the rules of replica sets.

use quorate_sim::model::sets::{Counting, Flaw, Sets};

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
