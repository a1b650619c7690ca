//! Hashes the results of a replay, and compares them with the recorded ones.
//!
//! A hash covers the value's postcard encoding, so types, fields and variants may be renamed. It
//! has 16 bits to keep the files small: one differing result in 65,536 goes unnoticed.

use std::fmt::Debug;

use quorate_types::stable_hash;
use serde::Serialize;

use crate::recording::Hashes;

pub(crate) struct Results<'a> {
    log: &'a str,
    /// `None` while recording.
    expected: Option<&'a Hashes>,
    found: Hashes,
    /// The position in the log, from 0. Unlike an index, it does not repeat after a restore.
    step: usize,
    /// The step whose results are printed, from `REPLAY_STEP`.
    printed_step: Option<usize>,
}

impl<'a> Results<'a> {
    pub(crate) fn new(log: &'a str, expected: Option<&'a Hashes>) -> Self {
        let printed_step = std::env::var("REPLAY_STEP").ok();
        Self {
            log,
            expected,
            found: Hashes::new(),
            step: 0,
            printed_step: printed_step.map(|step| step.parse().unwrap()),
        }
    }

    pub(crate) fn begin_step(&mut self, step: usize) {
        self.step = step;
    }

    /// Prints a value if `REPLAY_STEP` names this step.
    pub(crate) fn print(&self, part: &str, value: &dyn Debug) {
        if self.printed_step == Some(self.step) {
            println!("{part}: {value:?}");
        }
    }

    /// Adds the next result of a part, and panics if the recording has another.
    pub(crate) fn pin(&mut self, part: &str, value: &(impl Serialize + Debug)) {
        self.pin_encoded(part, postcard::to_allocvec(value).unwrap(), value);
    }

    pub(crate) fn pin_all<T: Serialize + Debug>(
        &mut self,
        part: &str,
        values: impl IntoIterator<Item = T>,
    ) {
        self.pin(part, &values.into_iter().collect::<Vec<_>>());
    }

    pub(crate) fn pin_encoded(&mut self, part: &str, encoded: Vec<u8>, value: &dyn Debug) {
        self.print(part, value);
        let hash = stable_hash(encoded.into_iter());
        let hash = (hash ^ (hash >> 16) ^ (hash >> 32) ^ (hash >> 48)) as u16;
        let found = self.found.entry(part.to_owned()).or_default();
        if let Some(expected) = self.expected {
            assert!(
                expected.get(part).and_then(|all| all.get(found.len())) == Some(&hash),
                "log {}, step {}: `{part}` differs from the release; this build has {value:?}",
                self.log,
                self.step
            );
        }
        found.push(hash);
    }

    /// Checks that no recorded result was skipped, and returns the hashes.
    pub(crate) fn finish(mut self) -> Hashes {
        for (part, expected) in self.expected.into_iter().flatten() {
            let count = self.found.get(part).map_or(0, Vec::len);
            let log = self.log;
            assert_eq!(count, expected.len(), "log {log}: results of `{part}`");
        }
        std::mem::take(&mut self.found)
    }
}

/// Names the place of any failure, including a failed assertion of the state machine.
impl Drop for Results<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let (log, step) = (self.log, self.step);
            println!("to see the entry and all its results: REPLAY_LOG={log} REPLAY_STEP={step}");
        }
    }
}
