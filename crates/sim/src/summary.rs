//! The summary at the end of a run, as text and as JSON.

use std::fmt::Write as _;

use serde_json::json;

use crate::case::Case;
use crate::options::Options;
use crate::run::Summary;

/// Runs of this many seeds report kinds of faults that struck fewer than [`RARE`] times.
const MANY_SEEDS: u64 = 10_000;
/// See [`MANY_SEEDS`].
const RARE: u64 = 1_000;
/// From this many seeds on, a checker that had nothing to check is a failure.
const ENOUGH_SEEDS: u64 = 1_000;

fn percent(part: u64, whole: u64) -> f64 {
    100.0 * part as f64 / whole.max(1) as f64
}

/// The command that replays a case.
#[must_use]
pub fn replay(case: &Case) -> String {
    format!("cargo run --release -p quorate-sim -- {case} --trace")
}

impl Summary {
    /// Events per second of processor time.
    #[must_use]
    pub fn events_per_core(&self) -> f64 {
        self.stats.events as f64 / self.busy.as_secs_f64().max(1e-9)
    }

    /// Checkers that had nothing to check in many unlimited worlds: the worlds no longer contain
    /// what these checkers are for.
    #[must_use]
    pub fn idle(&self, options: &Options) -> Vec<&'static str> {
        // With fewer replicas, faults or callers, some checkers rightly have nothing to do.
        if self.stats.seeds < ENOUGH_SEEDS || options.case != Case::default() {
            return Vec::new();
        }
        let checks = self.stats.checks.iter();
        let idle = checks.filter(|(_, count)| **count == 0);
        idle.map(|(checker, _)| *checker).collect()
    }

    /// The summary as text.
    #[must_use]
    pub fn text(&self) -> String {
        let stats = &self.stats;
        let seconds = self.wall.as_secs_f64().max(1e-9);
        let simulated = stats.simulated.as_secs_f64();
        let seeds = stats.seeds.max(1) as f64;
        let mut text = String::new();
        let mut line = |label: &str, rest: String| {
            writeln!(text, "{label:<16} {rest}").expect("a string takes text");
        };
        line(
            "seeds",
            format!("{} ({} failed)", stats.seeds, self.failures.len()),
        );
        line(
            "simulated",
            format!(
                "{:.2} h ({:.1} s per seed)",
                simulated / 3600.0,
                simulated / seeds
            ),
        );
        line(
            "wall",
            format!(
                "{seconds:.1} s ({:.0} times real time)",
                simulated / seconds
            ),
        );
        line(
            "events",
            format!(
                "{} ({:.0} per seed, {:.0}/s per core), {} replica steps",
                stats.events,
                stats.events as f64 / seeds,
                self.events_per_core(),
                stats.steps
            ),
        );
        line(
            "operations",
            format!(
                "{}, {} keep-alives answered",
                stats.operations, stats.keep_alives
            ),
        );
        line(
            "entries",
            format!(
                "{} committed, {} cluster leaders",
                stats.entries, stats.leaders
            ),
        );
        let (first, elections) = stats.first_rounds();
        line(
            "elections",
            format!(
                "{:.2} % of {elections} in the first round of candidacies; not counted: {} disturbed by faults, and handovers",
                percent(first, elections),
                stats.elections_hindered
            ),
        );
        line(
            "resource writes",
            format!(
                "{} taken, {} fenced",
                stats.writes_taken, stats.writes_fenced
            ),
        );
        for (heading, counts) in [
            ("worlds:", &stats.worlds),
            ("checked:", &stats.checks),
            ("faults:", &stats.faults),
        ] {
            text.push_str(heading);
            text.push('\n');
            for (kind, count) in counts {
                writeln!(text, "  {count:>12}  {kind}").expect("a string takes text");
            }
        }
        if stats.seeds >= MANY_SEEDS {
            for (kind, count) in stats.faults.iter().filter(|(_, count)| **count < RARE) {
                writeln!(text, "rare: {kind} struck only {count} times")
                    .expect("a string takes text");
            }
        }
        writeln!(text, "trace hash       {:016x}", self.trace_hash).expect("a string takes text");
        text
    }

    /// The summary as one JSON object.
    #[must_use]
    pub fn json(&self, options: &Options) -> String {
        let stats = &self.stats;
        let (first, elections) = stats.first_rounds();
        let failures: Vec<_> = self
            .failures
            .iter()
            .map(|(seed, violation)| {
                json!({
                    "seed": seed,
                    "checker": violation.checker,
                    "guarantee": violation.guarantee,
                    "what": violation.what,
                    "replay": replay(&options.case(*seed)),
                })
            })
            .collect();
        json!({
            "seeds_run": stats.seeds,
            "failures": failures,
            "events": stats.events,
            "events_per_core": self.events_per_core(),
            "steps": stats.steps,
            "operations": stats.operations,
            "keep_alives": stats.keep_alives,
            "entries": stats.entries,
            "tenures": stats.tenures,
            "leaders": stats.leaders,
            "elections": {
                "first_round_percent": percent(first, elections),
                "by_rounds": stats.elections,
                "hindered": stats.elections_hindered,
            },
            "simulated_s": stats.simulated.as_secs_f64(),
            "wall_s": self.wall.as_secs_f64(),
            "worlds": stats.worlds,
            "checks": stats.checks,
            "idle": self.idle(options),
            "faults": stats.faults,
            "trace_hash": format!("{:016x}", self.trace_hash),
        })
        .to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checker_without_anything_to_look_at_is_told_after_enough_seeds() {
        let after = |seeds, line: &str| {
            let mut summary = Summary::default();
            summary.stats.seeds = seeds;
            summary.stats.checks = [("tokens_rise", 5), ("timing_adapts", 0)].into();
            let words = std::iter::once("quorate-sim").chain(line.split(' '));
            summary.idle(&Options::read(words).unwrap())
        };
        assert_eq!(after(ENOUGH_SEEDS, "--seeds 0..1000"), ["timing_adapts"]);
        assert!(after(ENOUGH_SEEDS - 1, "--seeds 0..999").is_empty());
        assert!(after(ENOUGH_SEEDS, "--seeds 0..1000 --replicas 1").is_empty());
    }
}
