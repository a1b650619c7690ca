//! The mutants that were caught, one line of JSON each, so that `--resume` can continue a run.

use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{Read, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use serde::{Deserialize, Serialize};

use super::list::Mutant;
use super::report::{Outcome, Verdict};

#[derive(Serialize, Deserialize)]
struct Caught {
    /// See [`Journal::key`].
    key: u64,
    by: String,
    seed: Option<u64>,
    what: String,
    build: Duration,
    ran: Duration,
}

pub(crate) struct Journal {
    file: File,
    fingerprint: u64,
    earlier: BTreeMap<u64, Caught>,
}

impl Journal {
    /// Opens the journal for a tree with this fingerprint. Only `resume` reads earlier results.
    pub(crate) fn open(path: &Path, fingerprint: u64, resume: bool) -> anyhow::Result<Self> {
        let mut options = File::options();
        let opened = options.read(true).append(true).create(true).open(path);
        let mut file = opened.with_context(|| format!("open `{}`", path.display()))?;
        let mut text = String::new();
        if resume {
            file.read_to_string(&mut text)
                .with_context(|| format!("read `{}`", path.display()))?;
        }
        // A line that was cut off only means that its mutant runs again.
        let lines = text.lines();
        let earlier = lines.filter_map(|line| serde_json::from_str::<Caught>(line).ok());
        Ok(Self {
            file,
            fingerprint,
            earlier: earlier.map(|caught| (caught.key, caught)).collect(),
        })
    }

    /// A hash of everything that the verdict on a mutant depends on.
    fn key(&self, mutant: &Mutant) -> u64 {
        let mut hasher = DefaultHasher::new();
        (
            self.fingerprint,
            mutant.detector,
            &mutant.args,
            mutant.changes(),
        )
            .hash(&mut hasher);
        hasher.finish()
    }

    /// The outcome of an earlier run that caught this mutant in the same code.
    pub(crate) fn outcome_of(&self, mutant: &Mutant) -> Option<Outcome> {
        let caught = self.earlier.get(&self.key(mutant))?;
        Some(Outcome {
            name: mutant.name.clone(),
            source: mutant.source.clone(),
            detector: mutant.detector,
            verdict: Verdict::Caught {
                by: caught.by.clone(),
                seed: caught.seed,
                what: caught.what.clone(),
            },
            build: caught.build,
            ran: caught.ran,
        })
    }

    /// Notes the outcome, if the mutant was caught.
    pub(crate) fn append(&mut self, mutant: &Mutant, outcome: &Outcome) -> anyhow::Result<()> {
        let Verdict::Caught { by, seed, what } = &outcome.verdict else {
            return Ok(());
        };
        let line = serde_json::to_string(&Caught {
            key: self.key(mutant),
            by: by.clone(),
            seed: *seed,
            what: what.clone(),
            build: outcome.build,
            ran: outcome.ran,
        })?;
        writeln!(self.file, "{line}").context("append to the journal of caught mutants")
    }
}

#[test]
fn only_mutants_caught_in_the_same_code_are_resumed() {
    let folder = tempfile::tempdir().unwrap();
    let open = |fingerprint, resume| {
        Journal::open(&folder.path().join("caught.jsonl"), fingerprint, resume).unwrap()
    };
    let mutants = super::list::read(&crate::workspace::root()).unwrap();
    let caught = Verdict::Caught {
        by: "logs_agree".to_owned(),
        seed: Some(3),
        what: String::new(),
    };
    let mut journal = open(1, false);
    for (mutant, verdict) in mutants.iter().zip([caught, Verdict::Endless]) {
        let outcome = Outcome {
            name: mutant.name.clone(),
            source: mutant.source.clone(),
            detector: mutant.detector,
            verdict,
            build: Duration::ZERO,
            ran: Duration::ZERO,
        };
        journal.append(mutant, &outcome).unwrap();
    }
    let resumed = open(1, true);
    assert!(resumed.outcome_of(&mutants[0]).unwrap().is_caught());
    assert!(resumed.outcome_of(&mutants[1]).is_none());
    for (fingerprint, resume) in [(1, false), (2, true)] {
        assert!(open(fingerprint, resume).outcome_of(&mutants[0]).is_none());
    }
}
