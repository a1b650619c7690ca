//! The records that are not loaded when a log is opened. Only their terms are kept.

use quorate_types::{LogIndex, Term};

use crate::log_store::Record;

/// Consecutive records of one term.
#[derive(Debug)]
struct Run {
    first: LogIndex,
    last: LogIndex,
    term: Term,
}

#[derive(Debug)]
pub(super) struct Skipped {
    through: LogIndex,
    runs: Vec<Run>,
}

impl Skipped {
    pub(super) fn through(through: LogIndex) -> Self {
        let runs = Vec::new();
        Self { through, runs }
    }

    /// Counts the next record if it is to be skipped, and returns whether it is.
    pub(super) fn skips(&mut self, record: &Record) -> bool {
        let Record { index, term, .. } = *record;
        if index > self.through {
            return false;
        }
        match self.runs.last_mut() {
            Some(run) if run.term == term && run.last.next() == index => run.last = index,
            _ => self.runs.push(Run {
                first: index,
                last: index,
                term,
            }),
        }
        true
    }

    pub(super) fn truncate(&mut self, from: LogIndex) {
        self.runs.retain(|run| run.first < from);
        if let Some(run) = self.runs.last_mut() {
            run.last = run.last.min(LogIndex(from.0 - 1));
        }
    }

    pub(super) fn purge(&mut self, through: LogIndex) {
        self.runs.retain(|run| run.last > through);
        if let Some(run) = self.runs.first_mut() {
            run.first = run.first.max(through.next());
        }
    }

    pub(super) fn first(&self) -> Option<LogIndex> {
        self.runs.first().map(|run| run.first)
    }

    pub(super) fn count(&self) -> u64 {
        let lengths = self.runs.iter().map(|run| run.last.0 - run.first.0 + 1);
        lengths.sum()
    }

    /// The last index of each term.
    pub(super) fn term_ends(&self) -> Vec<(LogIndex, Term)> {
        self.runs.iter().map(|run| (run.last, run.term)).collect()
    }
}
