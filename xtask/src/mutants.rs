//! `cargo xtask mutants`: plants known mistakes in the shipping code, one at a time, and reports
//! which checker catches each.
//!
//! This tests the checkers: one that has never failed proves little. The mistakes in
//! `xtask/mutants/` were made by real systems, or violate a rule that `docs/internals/protocol.md`
//! justifies by a trace. They are planted in a scratch copy; the work tree is only read.

mod bench;
mod detect;
mod journal;
mod list;
mod report;
mod switches;
mod tree;

use std::num::NonZeroUsize;
use std::path::Path;
use std::time::Instant;

use anyhow::bail;

use crate::workspace;
use bench::Bench;
use journal::Journal;
use list::Mutant;

/// Plants known mistakes in a copy of the code, and reports what catches each.
///
/// Fails if one is not caught, does not build, or no longer applies.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Only lists the mutants.
    #[arg(long)]
    list: bool,
    /// Runs only the quick ones: one or two per crate, caught within the first few seeds.
    #[arg(long)]
    smoke: bool,
    /// Runs only this mutant; may be repeated.
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Plants only the mutants of `coord`, and expects the replay of the released logs to fail.
    #[arg(long)]
    replay: bool,
    /// Skips the mutants that an earlier run caught in the same code.
    #[arg(long)]
    resume: bool,
    /// Largest number of seeds per mutant.
    #[arg(long, value_name = "N", default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Seeds to run at once (default: one per processor).
    #[arg(long, value_name = "N", default_value_t = workspace::processors(), hide_default_value = true)]
    jobs: NonZeroUsize,
    /// Uses the last commit instead of the work tree.
    #[arg(long)]
    committed: bool,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Mistakes in the list, and mutants that no longer apply. Part of `cargo xtask check`.
pub(crate) fn problems(root: &Path) -> anyhow::Result<Vec<String>> {
    let mutants = list::read(root)?;
    let mut problems = list::problems(&mutants);
    for mutant in &mutants {
        if let Err(stale) = tree::edited(|path| workspace::read(&root.join(path)), mutant) {
            problems.push(format!("mutant `{}`: {stale:#}", mutant.name));
        }
    }
    Ok(problems)
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let root = workspace::root();
    let all = list::read(&root)?;
    let mut mutants = chosen(all.clone(), options)?;
    if options.list {
        report::print_list(&mutants);
        return Ok(());
    }
    let started = Instant::now();
    let mut bench = Bench::set_up(&root, &all, options)?;
    // Those of the shared build come first, because they give their verdicts soonest.
    mutants.sort_by_key(|mutant| bench.needs_own_build(mutant));
    let path = bench.tree.target.with_file_name("caught.jsonl");
    let mut journal = Journal::open(&path, bench.tree.fingerprint, options.resume)?;
    let is_left = |mutant: &&Mutant| journal.outcome_of(mutant).is_none();
    let clean = bench.prove_clean(mutants.iter().filter(is_left))?;
    let mut outcomes = Vec::new();
    for (at, mutant) in mutants.iter().enumerate() {
        let outcome = match journal.outcome_of(mutant) {
            Some(outcome) => outcome,
            None => {
                let outcome = bench.try_mutant(mutant)?;
                journal.append(mutant, &outcome)?;
                outcome
            }
        };
        eprintln!("[{}/{}] {}", at + 1, mutants.len(), report::line(&outcome));
        outcomes.push(outcome);
    }
    let failures = outcomes
        .iter()
        .filter(|outcome| !outcome.is_caught())
        .count();
    if options.json {
        println!(
            "{}",
            report::json(&outcomes, &clean, options.seeds, started.elapsed())
        );
    } else {
        report::print_table(&outcomes, started.elapsed());
    }
    if failures > 0 {
        bail!("{failures} of {} mutants are not caught", outcomes.len());
    }
    Ok(())
}

fn chosen(mutants: Vec<Mutant>, options: &Options) -> anyhow::Result<Vec<Mutant>> {
    for name in &options.only {
        if !mutants.iter().any(|mutant| mutant.name == *name) {
            bail!("no mutant `{name}`: see `cargo xtask mutants --list`");
        }
    }
    let is_chosen = |mutant: &Mutant| {
        (!options.smoke || mutant.smoke)
            && (options.only.is_empty() || options.only.contains(&mutant.name))
    };
    let mut chosen: Vec<_> = mutants.into_iter().filter(is_chosen).collect();
    if options.replay {
        chosen = chosen.into_iter().filter_map(Mutant::for_replay).collect();
    }
    if chosen.is_empty() {
        bail!("no mutant matches all of `--smoke`, `--only` and `--replay` that are given");
    }
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_read_and_wrong_ones_say_why() {
        let task = crate::parsed("mutants --only a --only b --seeds 7 --json").unwrap();
        let crate::Task::Mutants(options) = task else {
            panic!("another task")
        };
        assert_eq!(
            (options.only, options.seeds, options.json),
            (vec!["a".to_owned(), "b".to_owned()], 7, true)
        );
        for wrong in ["--only", "--seeds 0", "--fast"] {
            assert!(
                crate::parsed(&format!("mutants {wrong}")).is_err(),
                "{wrong}"
            );
        }
    }

    #[test]
    fn every_mutant_still_applies() {
        assert_eq!(problems(&workspace::root()).unwrap(), Vec::<String>::new());
    }
}
