//! Tries mutants in the scratch copy: most in one shared build, the others in a build each.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};

use super::Options;
use super::detect::{self, Built, Found, Run};
use super::list::{Detector, Mutant};
use super::report::{Outcome, Verdict};
use super::switches::Switches;
use super::tree::{self, Edited, Tree};

/// Seeds that must pass without a mutant.
const CLEAN_SEEDS: u64 = 50;

/// Call [`Self::prove_clean`] first, with all the mutants that will be tried.
pub(crate) struct Bench<'a> {
    pub(crate) tree: Tree,
    options: &'a Options,
    /// The files of the shared build that have switches.
    switched: BTreeMap<String, String>,
    /// The numbers of the mutants in the shared build, by name.
    numbers: BTreeMap<String, usize>,
    /// The detectors of the shared build. They run the original code unless a switch is set.
    programs: BTreeMap<Detector, PathBuf>,
}

impl<'a> Bench<'a> {
    /// The shared build holds `all` mutants, so that runs of different selections can reuse it.
    pub(crate) fn set_up(
        root: &Path,
        all: &[Mutant],
        options: &'a Options,
    ) -> anyhow::Result<Self> {
        let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or("target".into());
        let scratch = root.join(target).join("mutants");
        let tree = Tree::read(root, &scratch, options.committed)?;
        let (mut switches, mut numbers) = (Switches::default(), BTreeMap::new());
        for (number, mutant) in all.iter().enumerate() {
            let edits = tree::edited(|path| tree.text_of(path), mutant);
            if edits.is_ok_and(|edits| switches.add(number, &edits)) {
                numbers.insert(mutant.name.clone(), number);
            }
        }
        eprintln!(
            "{} of {} mutants share a build in {}",
            numbers.len(),
            all.len(),
            tree.root.display()
        );
        let switched = switches.into_texts();
        tree.write(&switched)?;
        Ok(Self {
            tree,
            options,
            switched,
            numbers,
            programs: BTreeMap::new(),
        })
    }

    pub(crate) fn needs_own_build(&self, mutant: &Mutant) -> bool {
        !self.numbers.contains_key(&mutant.name)
    }

    /// Builds the detectors of these mutants, and checks that the original code passes them.
    /// Returns the commands that were run.
    pub(crate) fn prove_clean<'m>(
        &mut self,
        mutants: impl Iterator<Item = &'m Mutant>,
    ) -> anyhow::Result<Vec<String>> {
        let ways: BTreeSet<_> = mutants
            .map(|mutant| (mutant.detector, &mutant.args))
            .collect();
        let mut proven = Vec::new();
        for (detector, args) in ways {
            if !self.programs.contains_key(&detector) {
                self.build_shared(detector)?;
            }
            let mut run = self.unmutated(detector, args);
            run.seeds.end = run.seeds.end.min(CLEAN_SEEDS);
            let command = run.shown();
            eprintln!("unmutated: {command}");
            match run.first_failure()? {
                Found::Nothing => proven.push(command),
                found => bail!("the unmutated copy fails `{command}`: {found:?}"),
            }
        }
        Ok(proven)
    }

    fn build_shared(&mut self, detector: Detector) -> anyhow::Result<()> {
        eprintln!("building for `{}`", detect::command_of(detector, &[]));
        let built = detect::build(&self.tree, detector)?
            .map_err(|why| anyhow!("the code or one of its mutants does not compile:\n{why}"))?;
        // A copy, because the builds of single mutants replace the program.
        let kept = self.tree.target.join(format!("shared-{detector:?}"));
        std::fs::copy(&built, &kept).with_context(|| format!("copy `{}`", built.display()))?;
        self.programs.insert(detector, kept);
        Ok(())
    }

    fn unmutated<'r>(&'r self, detector: Detector, args: &'r [String]) -> Run<'r> {
        Run {
            detector,
            program: &self.programs[&detector],
            args,
            switch: None,
            seeds: 0..self.options.seeds,
            jobs: self.options.jobs.get(),
        }
    }

    /// Runs a mutant's detector on it.
    pub(crate) fn try_mutant(&self, mutant: &Mutant) -> anyhow::Result<Outcome> {
        let began = Instant::now();
        let mut build = Duration::ZERO;
        let mut run = self.unmutated(mutant.detector, &mutant.args);
        run.switch = self.numbers.get(&mutant.name).copied();
        let verdict = match tree::edited(|path| self.tree.text_of(path), mutant) {
            Err(stale) => Verdict::Stale(format!("{stale:#}")),
            Ok(_) if run.switch.is_some() => self.judge(&run)?,
            Ok(edits) => {
                let built = self.build_alone(mutant.detector, edits)?;
                build = began.elapsed();
                match &built {
                    Ok(program) => self.judge(&Run { program, ..run })?,
                    Err(why) => Verdict::DoesNotBuild(why.clone()),
                }
            }
        };
        Ok(Outcome {
            name: mutant.name.clone(),
            source: mutant.source.clone(),
            detector: mutant.detector,
            verdict,
            build,
            ran: began.elapsed().saturating_sub(build),
        })
    }

    fn build_alone(
        &self,
        detector: Detector,
        edits: Vec<Edited>,
    ) -> anyhow::Result<Built<PathBuf>> {
        // The other files keep their switches, so that the compiler can reuse its work.
        let mut texts = self.switched.clone();
        texts.extend(edits.into_iter().map(|edit| (edit.path, edit.after)));
        self.tree.write(&texts)?;
        detect::build(&self.tree, detector)
    }

    /// A seed counts as catching a mutant only if it passes without the mutant.
    fn judge(&self, run: &Run) -> anyhow::Result<Verdict> {
        let (by, seed, what) = match run.first_failure()? {
            Found::Failure { by, seed, what } => (by, seed, what),
            Found::Endless => return Ok(Verdict::Endless),
            Found::Nothing => {
                let seeds = run.seeds.end;
                return Ok(Verdict::NotCaught { seeds });
            }
        };
        if let Some(seed) = seed {
            let mut unmutated = self.unmutated(run.detector, run.args);
            unmutated.seeds = seed..seed + 1;
            if let Found::Failure { by, what, .. } = unmutated.first_failure()? {
                let why = format!("seed {seed}: {by}: {what}");
                return Ok(Verdict::FailsUnmutated(why));
            }
        }
        Ok(Verdict::Caught { by, seed, what })
    }
}
