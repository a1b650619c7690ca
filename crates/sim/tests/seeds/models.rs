//! The exhaustive checks that take long even in small sizes. `quorate-model` runs bigger ones.

use quorate_sim::model::consensus::sizes;
use quorate_sim::model::{Wanted, links, recovery, sets};

#[test]
fn small_sizes_are_exhausted_without_a_violation() {
    let reports = sizes::run_small();
    for report in &reports {
        if let Some(violation) = &report.violation {
            panic!("{}: {violation}", report.name);
        }
        assert!(report.is_exhausted, "{} reached a bound", report.name);
        assert!(
            report.states > 1_000,
            "{} has only {} states: it explores nothing",
            report.name,
            report.states
        );
    }
    // Every guarantee must have been checked somewhere.
    for (guarantee, count) in reports.iter().flat_map(|report| &report.counts) {
        let looked_at: u64 = reports
            .iter()
            .flat_map(|report| &report.counts)
            .filter(|(name, _)| name == guarantee)
            .map(|(_, count)| count)
            .sum();
        assert!(looked_at > 0, "{guarantee}: {count} times");
    }
}

#[test]
fn rules_of_replica_sets_and_databases_hold_in_every_state() {
    let all = [sets::run, links::run, recovery::run].map(|run| run(&Wanted::default()));
    for report in all.into_iter().flatten() {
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
fn link_promises_and_recoveries_need_each_of_their_rules() {
    use links::Flaw::*;
    use recovery::Flaw::*;
    for flaw in [
        CountsStrangers,
        CountsWithoutPromise,
        CountsOldData,
        RestartForgets,
        EndsWithoutDemotion,
        ChangesUnderLinks,
    ] {
        let model = links::Links {
            acks: 1,
            has_stranger: true,
            flaw: Some(flaw),
        };
        let report = model.explore();
        assert!(report.violation.is_some(), "{flaw:?}");
    }
    for flaw in [
        RecoversEarly,
        EmptyVolumeAnswers,
        SettingIsProof,
        ShutdownIsProof,
        LoaderForgets,
    ]
    .map(Some)
    {
        let report = recovery::Recovery { flaw }.explore();
        assert!(report.violation.is_some(), "{flaw:?}");
    }
}
