//! Counts of what happened in a run, which show that it tested what it claims to test.

use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::time::Duration;

/// Counts of one or many runs.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// Seeds run.
    pub seeds: u64,
    /// True time simulated.
    pub simulated: Duration,
    /// Events handled.
    pub events: u64,
    /// Steps of replicas.
    pub steps: u64,
    /// Operations of callers and nodes that were answered.
    pub operations: u64,
    /// Keep-alives answered.
    pub keep_alives: u64,
    /// Entries committed.
    pub entries: u64,
    /// Tenures granted.
    pub tenures: u64,
    /// Cluster leaders elected.
    pub leaders: u64,
    /// Elections without faults, by the number of terms in which a server stood.
    pub elections: BTreeMap<usize, u64>,
    /// Elections that a fault disturbed.
    pub elections_hindered: u64,
    /// Writes that the fenced resources accepted.
    pub writes_taken: u64,
    /// Writes that the fenced resources refused because of their tokens.
    pub writes_fenced: u64,
    /// Worlds by kind.
    pub worlds: BTreeMap<&'static str, u64>,
    /// How often each checker had something to check.
    pub checks: BTreeMap<&'static str, u64>,
    /// How often each row of the lifecycle table was used, by its position.
    pub rows: BTreeMap<usize, u64>,
    /// Faults that took effect, by kind.
    pub faults: BTreeMap<&'static str, u64>,
}

impl Stats {
    /// Elections without faults: those decided in the first round, and all.
    #[must_use]
    pub fn first_rounds(&self) -> (u64, u64) {
        let first = self.elections.get(&1).copied().unwrap_or(0);
        (first, self.elections.values().sum())
    }

    /// Counts a fault.
    pub fn fault(&mut self, kind: &'static str) {
        *self.faults.entry(kind).or_default() += 1;
    }

    /// Counts faults.
    pub fn faults(&mut self, kind: &'static str, count: u64) {
        if count > 0 {
            *self.faults.entry(kind).or_default() += count;
        }
    }
}

impl AddAssign<&Stats> for Stats {
    fn add_assign(&mut self, other: &Stats) {
        self.seeds += other.seeds;
        self.simulated += other.simulated;
        self.events += other.events;
        self.steps += other.steps;
        self.operations += other.operations;
        self.keep_alives += other.keep_alives;
        self.entries += other.entries;
        self.tenures += other.tenures;
        self.leaders += other.leaders;
        for (rounds, count) in &other.elections {
            *self.elections.entry(*rounds).or_default() += count;
        }
        self.elections_hindered += other.elections_hindered;
        self.writes_taken += other.writes_taken;
        self.writes_fenced += other.writes_fenced;
        for (kind, count) in &other.worlds {
            *self.worlds.entry(kind).or_default() += count;
        }
        for (kind, count) in &other.checks {
            *self.checks.entry(kind).or_default() += count;
        }
        for (row, count) in &other.rows {
            *self.rows.entry(*row).or_default() += count;
        }
        for (kind, count) in &other.faults {
            *self.faults.entry(kind).or_default() += count;
        }
    }
}
