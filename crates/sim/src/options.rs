//! The command line: which seeds to run, and how.

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::{ArgGroup, CommandFactory, Parser};

use crate::calm::{CONVERGE_BOUND, LED_BOUND, WORK_BOUND, WRITE_BOUND};
use crate::case::Case;
use crate::checkers::calm_is_served::{CALL_MAX, SETTLED};
use crate::scenarios;

/// Runs Quorate in a simulated world full of faults, drawn from a seed.
///
/// Exit status: 0 if all runs are clean, 1 if a guarantee was violated, 2 for wrong usage.
#[derive(Clone, Debug, PartialEq, Eq, Parser)]
#[command(name = "quorate-sim", after_help = bounds())]
#[command(group = ArgGroup::new("wanted").args(["seed", "range", "scenario"]).required(true).multiple(true))]
pub struct Options {
    /// Run one seed.
    #[arg(long, value_name = "N", conflicts_with = "range")]
    seed: Option<u64>,
    /// Run the seeds from A up to, but not including, B.
    #[arg(long = "seeds", id = "range", value_name = "A..B", value_parser = range)]
    range: Option<Range<u64>>,
    /// Limits on each seed's world; its `seed` is ignored.
    #[command(flatten)]
    pub case: Case,
    /// How many seeds to run at once (default: one per processor).
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Stop after this many failures.
    #[arg(long, value_name = "N", default_value = "20")]
    pub failures_max: NonZeroUsize,
    /// Print the summary as one JSON object, and nothing else.
    #[arg(long)]
    pub json: bool,
    /// Reduce the first failure to the faults, nodes and callers that it needs.
    #[arg(long)]
    pub shrink: bool,
    /// Print every event in order: the time, the source (s: server, n: node, c: caller), and what
    /// happened. Faults count servers from 0, so their server 0 is s1.
    #[arg(long)]
    trace: bool,
    /// Write the trace to a file.
    #[arg(long, value_name = "F")]
    pub trace_file: Option<PathBuf>,
    /// Run worlds of stores with replica sets instead.
    #[arg(long, conflicts_with = "scenario")]
    pub stores: bool,
    /// Run operations over nodes whose real health is hidden.
    #[arg(long, conflicts_with_all = ["scenario", "stores"])]
    pub fleet: bool,
    /// Simulate request floods, to check admission control and the degraded mode.
    #[arg(long, conflicts_with_all = ["scenario", "stores", "fleet"])]
    pub floods: bool,
    /// Run agents that manage a model of Redis.
    #[arg(long, conflicts_with_all = ["scenario", "stores", "fleet", "floods"])]
    pub databases: bool,
    /// Run two teams whose roles and approval rules change.
    #[arg(long, conflicts_with_all = ["scenario", "stores", "fleet", "floods", "databases"])]
    pub teams: bool,
    /// Run ZooKeeper's clients against the servers' ports.
    #[arg(long, conflicts_with_all = ["scenario", "stores", "fleet", "floods", "databases", "teams"])]
    pub zookeeper: bool,
    /// Run a named scenario instead of random worlds (`all`: every one; `list`: their names).
    #[arg(long, value_name = "NAME", value_parser = scenario)]
    pub scenario: Option<String>,
}

fn bounds() -> String {
    format!(
        "\
Faults cease before the end of each run. From then on:
  a write is acknowledged within                            {WRITE_BOUND:?}
  a group that somebody can lead has a leader within        {LED_BOUND:?}
  moves of shards and operations end within                 {WORK_BOUND:?}
  all replicas have caught up, once callers pause, within   {CONVERGE_BOUND:?}
{SETTLED:?} after the faults, every call is answered within {CALL_MAX:?}."
    )
}

impl Options {
    /// Parses the command line, including the program's name.
    ///
    /// # Errors
    /// A usage error or a request for help; call `exit` on it.
    pub fn read(
        words: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    ) -> Result<Self, clap::Error> {
        let options = Self::try_parse_from(words)?;
        let is_one = options.scenario.is_some() || options.seeds().count() == 1;
        let wrong = if options.case.keep.is_some() && !is_one {
            "--keep needs a single seed, since plans of faults differ"
        } else if options.trace_file.is_some() && !is_one {
            "--trace-file needs a single seed"
        } else if options.json && options.trace && options.trace_file.is_none() {
            "--json and --trace both use standard output: add --trace-file"
        } else {
            return Ok(options);
        };
        Err(Self::command().error(ErrorKind::ArgumentConflict, wrong))
    }

    /// The seeds to run.
    #[must_use]
    pub fn seeds(&self) -> Range<u64> {
        match (self.seed, &self.range) {
            (Some(seed), _) => seed..seed + 1,
            (None, Some(range)) => range.clone(),
            (None, None) => 0..scenarios::SEEDS,
        }
    }

    /// How many seeds to run at once.
    #[must_use]
    pub fn jobs(&self) -> usize {
        let all = std::thread::available_parallelism();
        self.jobs.or(all.ok()).map_or(1, usize::from)
    }

    /// Whether to record a trace.
    #[must_use]
    pub fn traces(&self) -> bool {
        self.trace || self.trace_file.is_some()
    }

    /// The case of one seed.
    #[must_use]
    pub fn case(&self, seed: u64) -> Case {
        Case {
            seed,
            ..self.case.clone()
        }
    }
}

fn range(text: &str) -> Result<Range<u64>, String> {
    let ends = text
        .split_once("..")
        .and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    let range = ends.ok_or("expected A..B")?;
    if range.is_empty() {
        return Err("the range is empty".to_owned());
    }
    Ok(range)
}

fn scenario(name: &str) -> Result<String, &'static str> {
    if name != "list" && scenarios::named(name).is_empty() {
        return Err("unknown scenario: see --scenario list");
    }
    Ok(name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Options, clap::Error> {
        Options::read(["quorate-sim"].into_iter().chain(text.split_whitespace()))
    }

    #[test]
    fn arguments_are_read_and_wrong_ones_say_why() {
        let options = parse("--seeds 3..7 --replicas 5 --trace --jobs 1 --failures-max 2").unwrap();
        assert_eq!(options.seeds(), 3..7);
        assert_eq!(options.case, Case::whole(0, Some(5)));
        assert_eq!((options.jobs(), options.failures_max.get()), (1, 2));
        assert!(options.traces() && !options.json && !options.shrink);
        assert_eq!(parse("--seed 9").unwrap().seeds(), 9..10);
        for wrong in [
            "",
            "--seed",
            "--seed x",
            "--seeds 4",
            "--seeds 4..4",
            "--seed 1 --replicas 2",
            "--seed 1 --fast",
            "--seeds 1..4 --keep 1",
            "--seeds 1..4 --trace-file x",
            "--seed 1 --json --trace",
            "--seed 1 --keep 1,,2",
            "--scenario nothing",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_case_prints_the_arguments_that_it_is_read_from() {
        for text in [
            "--seed 9",
            "--seed 9 --replicas 5 --keep 1,4,7 --nodes 2 --callers 1 --faulty-ms 4500",
            "--seed 9 --keep none",
        ] {
            let options = parse(text).unwrap();
            assert_eq!(options.case(9).to_string(), text);
        }
    }
}
