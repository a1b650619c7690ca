//! `cargo xtask mutants`: plants known mistakes in the shipping code, one at a time, and reports
//! which checker catches each.
//!
//! This tests the checkers: one that has never failed proves little. The mistakes in
//! `xtask/mutants/` were made by real systems, or violate a rule that `docs/internals/protocol.md`
//! justifies by a trace. They are planted in a scratch copy; the work tree is only read.

mod detect;
mod journal;
mod list;
mod report;
mod tree;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use crate::workspace;
use detect::{Found, Simulator};
use journal::Journal;
use list::{Detector, Mutant};
use report::{Outcome, Verdict};
use tree::{Edited, Tree};

/// Seeds that must pass without a mutant.
const CLEAN_SEEDS: u64 = 50;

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
        if let Err(stale) = tree::edited(root, mutant) {
            problems.push(format!("mutant `{}`: {stale:#}", mutant.name));
        }
    }
    Ok(problems)
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let root = workspace::root();
    let mutants = chosen(list::read(&root)?, options)?;
    if options.list {
        report::print_list(&mutants);
        return Ok(());
    }
    let started = Instant::now();
    let mut bench = Bench::set_up(&root, options)?;
    let path = bench.tree.target.with_file_name("caught.jsonl");
    let conditions = (bench.tree.fingerprint, options.seeds);
    let mut journal = Journal::open(&path, conditions, options.resume)?;
    let is_left = |mutant: &&Mutant| journal.outcome_of(mutant).is_none();
    let clean = bench.prove_clean(mutants.iter().filter(is_left))?;
    let mut outcomes = Vec::new();
    for (at, mutant) in mutants.iter().enumerate() {
        let outcome = match journal.outcome_of(mutant) {
            Some(outcome) => outcome,
            None => {
                let mut outcome = bench.plant(mutant)?;
                bench.prove_innocent(mutant, &mut outcome)?;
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

struct Bench<'a> {
    tree: Tree,
    options: &'a Options,
    /// The unmutated simulator, to check that a seed fails only because of the mutant.
    clean: PathBuf,
}

impl<'a> Bench<'a> {
    fn set_up(root: &Path, options: &'a Options) -> anyhow::Result<Self> {
        let target =
            std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from);
        let scratch = root.join(target).join("mutants");
        eprintln!("copying to {}", scratch.join("tree").display());
        let tree = Tree::copy(root, &scratch, options.committed)?;
        let clean = scratch.join("quorate-sim-clean");
        Ok(Self {
            tree,
            options,
            clean,
        })
    }

    /// Checks that the unmutated code passes, and returns the commands that were run.
    fn prove_clean<'m>(
        &mut self,
        mutants: impl Iterator<Item = &'m Mutant>,
    ) -> anyhow::Result<Vec<String>> {
        let mut proven = Vec::new();
        let mut ways: Vec<_> = mutants
            .map(|mutant| (mutant.detector, mutant.args.clone()))
            .collect();
        ways.sort();
        ways.dedup();
        if ways
            .iter()
            .any(|(detector, _)| *detector == Detector::Simulator)
        {
            eprintln!("building the unmutated simulator");
            let built = detect::build_simulator(&self.tree)?
                .map_err(|why| anyhow::anyhow!("the unmutated copy does not build:\n{why}"))?;
            std::fs::copy(&built, &self.clean)
                .with_context(|| format!("copy `{}`", built.display()))?;
        }
        for (detector, args) in ways {
            let simulator = Simulator {
                binary: &self.clean,
                seeds: 0..CLEAN_SEEDS.min(self.options.seeds),
                jobs: self.options.jobs.get(),
                args: &args,
            };
            let (command, found) = if detector == Detector::Simulator {
                eprintln!("unmutated: {}", simulator.shown());
                (simulator.shown(), Ok(simulator.run()?))
            } else {
                let command = detect::command_of(detector, &args);
                eprintln!("unmutated: {command}");
                (command, detect::run_other(&self.tree, detector, &args)?)
            };
            match found {
                Ok(Found::Nothing) => proven.push(command),
                found => bail!("the unmutated copy fails `{command}`: {found:?}"),
            }
        }
        Ok(proven)
    }

    /// Plants one mutant, and runs its detector.
    fn plant(&mut self, mutant: &Mutant) -> anyhow::Result<Outcome> {
        let mut outcome = Outcome {
            name: mutant.name.clone(),
            source: mutant.source.clone(),
            detector: mutant.detector,
            verdict: Verdict::NotCaught { seeds: 0 },
            build: Duration::ZERO,
            ran: Duration::ZERO,
        };
        let edited: Vec<Edited> = match tree::edited(&self.tree.root, mutant) {
            Ok(edited) => edited,
            Err(stale) => {
                outcome.verdict = Verdict::Stale(format!("{stale:#}"));
                return Ok(outcome);
            }
        };
        self.tree.plant(edited)?;
        let began = Instant::now();
        let found = match mutant.detector {
            Detector::Simulator => match detect::build_simulator(&self.tree)? {
                Err(why) => Err(why),
                Ok(binary) => {
                    outcome.build = began.elapsed();
                    Ok(Simulator {
                        binary: &binary,
                        seeds: 0..self.options.seeds,
                        jobs: self.options.jobs.get(),
                        args: &mutant.args,
                    }
                    .run()?)
                }
            },
            detector => detect::run_other(&self.tree, detector, &mutant.args)?,
        };
        outcome.ran = began.elapsed().saturating_sub(outcome.build);
        outcome.verdict = match found {
            Err(why) => Verdict::DoesNotBuild(why),
            Ok(Found::Nothing) => Verdict::NotCaught {
                seeds: self.options.seeds,
            },
            Ok(Found::Failure { by, seed, what }) => Verdict::Caught { by, seed, what },
            Ok(Found::Endless) => Verdict::Endless,
        };
        self.tree.revert()?;
        Ok(outcome)
    }

    /// Runs the seed that caught a mutant on the unmutated simulator, where it must pass.
    fn prove_innocent(&self, mutant: &Mutant, outcome: &mut Outcome) -> anyhow::Result<()> {
        let Verdict::Caught {
            seed: Some(seed), ..
        } = outcome.verdict
        else {
            return Ok(());
        };
        let simulator = Simulator {
            binary: &self.clean,
            seeds: seed..seed + 1,
            jobs: 1,
            args: &mutant.args,
        };
        if let Found::Failure { by, what, .. } = simulator.run()? {
            outcome.verdict = Verdict::FailsUnmutated(format!("seed {seed}: {by}: {what}"));
        }
        Ok(())
    }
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
