//! Reads and checks the list of mutants in `xtask/mutants/*.toml`.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Context;
use serde::Deserialize;

use crate::workspace;

/// The simulator must catch at least this many mutants; fewer would say little about it.
const SIMULATOR_MIN: usize = 25;

/// What must catch the mutant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Detector {
    /// `quorate-sim` over seeds.
    #[default]
    Simulator,
    /// `quorate-model`, which explores states exhaustively.
    Model,
    /// The tests of `quorate-storage`.
    Storage,
    /// The replay of the released logs.
    Replay,
}

/// One replacement in the code.
#[derive(Clone, Debug, Hash, Deserialize)]
pub(crate) struct Change {
    /// The file's path from the root.
    pub(crate) file: String,
    /// The text to replace, which must occur exactly once.
    pub(crate) find: String,
    pub(crate) replace: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mutant {
    /// The mistake in a few words.
    pub(crate) name: String,
    /// The rule that it breaks, or where it was made.
    pub(crate) source: String,
    file: String,
    find: String,
    replace: String,
    /// Further replacements that belong to the same mistake.
    #[serde(default)]
    also: Vec<Change>,
    /// Checkers that are expected to catch it; for information only.
    #[serde(default)]
    pub(crate) expect: Vec<String>,
    #[serde(default)]
    pub(crate) detector: Detector,
    /// Extra arguments of the detector, to create a rare situation or to reduce its work.
    #[serde(default)]
    pub(crate) args: Vec<String>,
    /// Whether `--smoke` includes it.
    #[serde(default)]
    pub(crate) smoke: bool,
}

impl Mutant {
    /// The same mistake for the replay to catch, if it is in the replicated state machine.
    pub(crate) fn for_replay(self) -> Option<Self> {
        let is_in_coord = |change: &Change| change.file.starts_with("crates/coord/");
        self.changes().iter().any(is_in_coord).then(|| Self {
            detector: Detector::Replay,
            args: Vec::new(),
            expect: Vec::new(),
            ..self
        })
    }

    /// All of its replacements.
    pub(crate) fn changes(&self) -> Vec<Change> {
        let first = Change {
            file: self.file.clone(),
            find: self.find.clone(),
            replace: self.replace.clone(),
        };
        std::iter::once(first).chain(self.also.clone()).collect()
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListFile {
    mutant: Vec<Mutant>,
}

/// Reads all lists, one per crate and in order, so that little must be rebuilt between two mutants.
pub(crate) fn read(root: &Path) -> anyhow::Result<Vec<Mutant>> {
    let mut mutants = Vec::new();
    for path in workspace::files(&root.join("xtask/mutants"), ".toml")? {
        let file: ListFile = toml::from_str(&workspace::read(&path)?)
            .with_context(|| format!("read `{}`", workspace::shown(&path, root)))?;
        mutants.extend(file.mutant);
    }
    Ok(mutants)
}

pub(crate) fn problems(mutants: &[Mutant]) -> Vec<String> {
    let mut problems = Vec::new();
    let mut names = BTreeSet::new();
    for mutant in mutants {
        if !names.insert(&mutant.name) {
            problems.push(format!("two mutants are named `{}`", mutant.name));
        }
        if mutant.source.is_empty() {
            problems.push(format!("mutant `{}` names no source", mutant.name));
        }
    }
    let simulated = mutants
        .iter()
        .filter(|mutant| mutant.detector == Detector::Simulator)
        .count();
    if simulated < SIMULATOR_MIN {
        problems.push(format!(
            "{simulated} mutants are for the simulator, at least {SIMULATOR_MIN} must be"
        ));
    }
    problems
}
