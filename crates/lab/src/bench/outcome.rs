//! The result of a measurement.

use std::time::Duration;

use serde::Serialize;

use super::case::Case;
use super::flood::Strain;
use super::light::Refused;
use super::usage::Usage;
use crate::output;

/// Durations of operations, and failures.
#[derive(Debug, Default)]
pub(super) struct Samples {
    took: Vec<Duration>,
    refused: u64,
    /// The first failure.
    why: Option<Refused>,
}

impl Samples {
    pub(super) fn note(&mut self, took: Duration) {
        self.took.push(took);
    }

    pub(super) fn refuse(&mut self, refused: Refused) {
        self.refused += 1;
        self.why.get_or_insert(refused);
    }

    pub(super) fn add(&mut self, other: Self) {
        self.took.extend(other.took);
        self.refused += other.refused;
        self.why = self.why.take().or(other.why);
    }

    pub(super) fn len(&self) -> usize {
        self.took.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.took.is_empty()
    }

    /// The operations that were answered or failed.
    pub(super) fn attempts(&self) -> usize {
        self.took.len() + self.refused as usize
    }

    pub(super) fn longest(&self) -> Duration {
        self.took.iter().copied().max().unwrap_or_default()
    }

    /// The time within which this part of the operations was answered; NaN if none was.
    pub(super) fn percentile_ms(&mut self, part: f64) -> f64 {
        if self.is_empty() {
            return f64::NAN;
        }
        let at = ((self.took.len() - 1) as f64 * part) as usize;
        milliseconds(*self.took.select_nth_unstable(at).1)
    }

    pub(super) fn why(&self) -> String {
        self.why
            .as_ref()
            .map_or_else(|| "no time was left".to_owned(), ToString::to_string)
    }
}

/// The figures of one measurement.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Outcome {
    pub(crate) case: Case,
    /// Operations that were answered.
    pub(crate) operations: usize,
    /// Operations that failed.
    pub(crate) refused: u64,
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) max_ms: f64,
    /// Processor time of all servers for each operation, in microseconds.
    pub(crate) server_cpu_us: f64,
    /// Processor time of this process for each operation.
    pub(crate) load_cpu_us: f64,
    /// Memory of all servers afterwards.
    pub(crate) memory_bytes: u64,
    /// If a node left: the p99 of another client's keep-alives until its groups were led again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) keep_alive_p99_ms: Option<f64>,
    /// If shards moved: how much that slowed unrelated writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) interference: Option<Interference>,
    /// In a flood: what other clients felt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) strain: Option<Strain>,
}

/// Unrelated writes while shards move and an operation waits.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Interference {
    pub(crate) put: Slowdown,
    pub(crate) grant: Slowdown,
    /// Moves that finished during the measurement.
    pub(crate) moves_done: usize,
    /// Moves that had not finished at its end.
    pub(crate) moves_left: usize,
}

/// The p99 of one kind of write, at rest and on busy servers.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Slowdown {
    rest_p99_ms: f64,
    busy_p99_ms: f64,
    ratio: f64,
}

impl Slowdown {
    pub(super) fn new(rest: &Outcome, busy: &Outcome) -> Self {
        Self {
            rest_p99_ms: rest.p99_ms,
            busy_p99_ms: busy.p99_ms,
            ratio: busy.p99_ms / rest.p99_ms,
        }
    }
}

impl Interference {
    /// The run whose worse ratio is the median: a ratio has a meaning only within its run.
    fn median(runs: &[&Outcome]) -> Option<Self> {
        let worse = |run: &Self| run.put.ratio.max(run.grant.ratio);
        let mut all: Vec<Self> = runs.iter().filter_map(|run| run.interference).collect();
        all.sort_unstable_by(|a, b| worse(a).total_cmp(&worse(b)));
        all.get(all.len() / 2).copied()
    }

    fn print(&self, case: Case) {
        for (name, write) in [("put", self.put), ("grant", self.grant)] {
            output::note(format!(
                "{case}: p99 of {name}: {:.2} ms, {:.2} times the {:.2} ms at rest",
                write.busy_p99_ms, write.ratio, write.rest_p99_ms
            ));
        }
        let (done, left) = (self.moves_done, self.moves_left);
        output::note(format!(
            "{case}: {done} moves finished meanwhile, and {left} were left"
        ));
    }
}

impl Outcome {
    pub(super) fn new(
        case: Case,
        mut samples: Samples,
        time: Duration,
        before: &Usage,
        after: &Usage,
    ) -> Self {
        let count = samples.took.len();
        let each = |time: Duration| time.as_secs_f64() * 1e6 / count as f64;
        Self {
            case,
            operations: count,
            refused: samples.refused,
            per_second: count as f64 / time.as_secs_f64(),
            p50_ms: samples.percentile_ms(0.5),
            p99_ms: samples.percentile_ms(0.99),
            max_ms: samples.percentile_ms(1.0),
            server_cpu_us: each(after.servers.saturating_sub(before.servers)),
            load_cpu_us: each(after.load.saturating_sub(before.load)),
            memory_bytes: after.memory,
            keep_alive_p99_ms: None,
            interference: None,
            strain: None,
        }
    }

    /// Prints the figures that too few cases have for columns of their own.
    pub(super) fn print_notes(&self) {
        if let Some(interference) = &self.interference {
            interference.print(self.case);
        }
        if let Some(strain) = self.strain {
            output::note(format!("{}: {strain}", self.case));
        }
        if let Some(ms) = self.keep_alive_p99_ms {
            output::note(format!(
                "{}: p99 of keep-alives meanwhile: {ms:.1} ms",
                self.case
            ));
        }
    }

    /// The median of each figure.
    pub(super) fn median(runs: &[&Self]) -> Self {
        let middle = |figure: fn(&Self) -> f64| {
            let mut all: Vec<f64> = runs.iter().map(|run| figure(run)).collect();
            all.sort_unstable_by(f64::total_cmp);
            all[all.len() / 2]
        };
        Self {
            case: runs[0].case,
            operations: middle(|run| run.operations as f64) as usize,
            refused: runs.iter().map(|run| run.refused).sum(),
            per_second: middle(|run| run.per_second),
            p50_ms: middle(|run| run.p50_ms),
            p99_ms: middle(|run| run.p99_ms),
            max_ms: middle(|run| run.max_ms),
            server_cpu_us: middle(|run| run.server_cpu_us),
            load_cpu_us: middle(|run| run.load_cpu_us),
            memory_bytes: middle(|run| run.memory_bytes as f64) as u64,
            interference: Interference::median(runs),
            strain: Strain::worst(runs.iter().filter_map(|run| run.strain)),
            keep_alive_p99_ms: runs[0]
                .keep_alive_p99_ms
                .map(|_| middle(|run| run.keep_alive_p99_ms.unwrap_or_default())),
        }
    }
}

fn milliseconds(time: Duration) -> f64 {
    (time.as_secs_f64() * 1e6).round() / 1e3
}
