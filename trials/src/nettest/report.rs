//! Prints the measurements as a table or JSON, and checks them against the bounds.

use std::time::Duration;

use serde_json::{Value, json};

use super::case::{Bound, Case, Fault, HEAL_MAX, HEAL_ROUND_TRIPS, Partition};
use super::options::Options;
use super::trial::{Measured, Run};

/// Used if no election timeout was reported: the shortest that our servers choose by default.
const DETECTION_CONFIGURED: Duration = Duration::from_millis(200);
/// The bound of `--smoke`, which runs on machines of unknown speed.
const SMOKE_MAX: Duration = Duration::from_secs(5);
/// The share of crashes that the first election round must resolve, given enough runs.
const FIRST_ROUNDS_MIN: f64 = 0.95;
const FIRST_ROUNDS_FROM: usize = 20;

struct Row {
    case: &'static Case,
    size: usize,
    program: &'static str,
    measured: anyhow::Result<Measured>,
}

pub(crate) struct Report {
    rows: Vec<Row>,
    is_smoke: bool,
    begun: Option<ProcessorTime>,
}

/// Processor time since boot, in ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ProcessorTime {
    all: u64,
    /// Time in which the host did not run this machine, though it had work.
    stolen: u64,
}

impl ProcessorTime {
    fn now() -> Option<Self> {
        Self::read(&std::fs::read_to_string("/proc/stat").ok()?)
    }

    /// Parses the first line of `/proc/stat` (proc_stat(5)): user, nice, system, idle, iowait, irq,
    /// softirq, steal, then guest times, which user and nice include.
    fn read(stat: &str) -> Option<Self> {
        let counts = stat.lines().next()?.strip_prefix("cpu ")?;
        let counts: Vec<u64> = counts
            .split_whitespace()
            .take(8)
            .map_while(|count| count.parse().ok())
            .collect();
        Some(Self {
            all: counts.iter().sum(),
            stolen: *counts.get(7)?,
        })
    }

    /// The stolen share of the time since `begun`, in percent.
    fn stolen_since(self, begun: Self) -> f64 {
        let all = self.all.saturating_sub(begun.all).max(1);
        100.0 * self.stolen.saturating_sub(begun.stolen) as f64 / all as f64
    }
}

/// Median and maximum.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Spread {
    median: Duration,
    max: Duration,
    /// Some durations had not ended when measured.
    is_open: bool,
}

impl Spread {
    fn of(lengths: impl Iterator<Item = (Duration, bool)>) -> Option<Self> {
        let mut all: Vec<(Duration, bool)> = lengths.collect();
        all.sort_unstable();
        let (max, _) = *all.last()?;
        let upper = all[all.len() / 2].0;
        let lower = all[(all.len() - 1) / 2].0;
        Some(Self {
            median: (lower + upper) / 2,
            max,
            is_open: all.iter().any(|(_, is_open)| *is_open),
        })
    }

    fn shown(spread: Option<Self>) -> String {
        let Some(spread) = spread else {
            return "-".to_owned();
        };
        let more = if spread.is_open { "> " } else { "" };
        format!("{} / {more}{}", ms(spread.median), ms(spread.max))
    }

    fn json(spread: Option<Self>) -> Value {
        spread.map_or(
            Value::Null,
            |spread| json!({"median_ms": millis(spread.median), "max_ms": millis(spread.max), "ended": !spread.is_open}),
        )
    }
}

fn millis(length: Duration) -> f64 {
    (length.as_secs_f64() * 10_000.0).round() / 10.0
}

fn ms(length: Duration) -> String {
    let length = millis(length);
    if length < 100.0 {
        format!("{length:.1}")
    } else {
        format!("{length:.0}")
    }
}

impl Measured {
    fn silence(&self) -> Option<Spread> {
        Spread::of(
            self.runs
                .iter()
                .map(|run| (run.silence.length, run.silence.is_open)),
        )
    }

    fn calm(&self) -> Option<Spread> {
        Spread::of(self.runs.iter().map(|run| (run.calm, false)))
    }

    fn heal(&self) -> Option<Spread> {
        let never = Duration::from_secs(20);
        Spread::of(self.runs.iter().filter_map(|run| {
            run.heal
                .map(|after| (after.unwrap_or(never), after.is_none()))
        }))
    }

    fn detection(&self) -> Duration {
        Spread::of(self.detections.iter().map(|one| (*one, false)))
            .map_or(DETECTION_CONFIGURED, |spread| spread.median)
    }

    fn prediction(&self) -> Option<Duration> {
        let spread = Spread::of(self.predictions.iter().map(|one| (*one, false)))?;
        Some(spread.median)
    }

    fn sum(&self, of: impl Fn(&Run) -> u64) -> u64 {
        self.runs.iter().map(of).sum()
    }

    fn first_rounds(&self) -> usize {
        self.runs.iter().filter(|run| run.elections == 1).count()
    }
}

impl Row {
    fn bound(&self, measured: &Measured) -> Option<Duration> {
        match self.case.bound {
            Bound::Ms(ms) | Bound::EachMs(ms) => Some(Duration::from_millis(ms)),
            Bound::Detections(count) => Some(measured.detection() * count),
            Bound::Predicted(count) => {
                let most = measured.detection() * count;
                Some(measured.prediction().map_or(most, |of| of.min(most)))
            }
            Bound::NoElection | Bound::Told => None,
        }
    }

    fn heal_bound(&self) -> Duration {
        HEAL_MAX + HEAL_ROUND_TRIPS * Duration::from_millis(self.case.net.rtt_ms().into())
    }

    /// Everything that is out of bounds.
    fn problems(&self, is_smoke: bool) -> Vec<String> {
        let measured = match &self.measured {
            Ok(measured) => measured,
            Err(error) => return vec![format!("{error:#}")],
        };
        let mut problems = Vec::new();
        let mut within = |what: &str, spread: Option<Spread>, bound: Duration, is_max: bool| {
            let bound = if is_smoke { SMOKE_MAX } else { bound };
            let Some(spread) = spread else { return };
            let length = if is_max { spread.max } else { spread.median };
            if length > bound || (is_max && spread.is_open) {
                let (length, bound) = (ms(length), ms(bound));
                problems.push(format!(
                    "{what} {length} ms, at most {bound} ms are allowed"
                ));
            }
        };
        if let Some(bound) = self.bound(measured) {
            let is_max = matches!(self.case.bound, Bound::EachMs(_));
            within("writes stopped for", measured.silence(), bound, is_max);
        }
        within(
            "after the heal the last server served after",
            measured.heal(),
            self.heal_bound(),
            true,
        );
        if measured.lost > 0 {
            problems.push(format!(
                "{} of {} acknowledged writes are lost",
                measured.lost, measured.written
            ));
        }
        let elections = measured.sum(|run| run.elections);
        if self.case.bound == Bound::NoElection && elections > 0 {
            problems.push(format!("the term rose by {elections}"));
        }
        let on_heal = measured.sum(|run| run.elections_on_heal);
        if self.case.fault == Fault::Cut(Partition::Region) && on_heal > 0 {
            problems.push(format!(
                "the region that came back cost {on_heal} elections"
            ));
        }
        let is_crash = matches!(self.case.fault, Fault::Kill | Fault::Pause);
        let (first, all) = (measured.first_rounds(), measured.runs.len());
        if is_crash && all >= FIRST_ROUNDS_FROM && (first as f64) < FIRST_ROUNDS_MIN * all as f64 {
            problems.push(format!("only {first} of {all} first rounds elected"));
        }
        problems
    }
}

impl Report {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            rows: Vec::new(),
            is_smoke: options.smoke,
            begun: ProcessorTime::now(),
        }
    }

    pub(crate) fn add(
        &mut self,
        case: &'static Case,
        size: usize,
        program: &'static str,
        measured: anyhow::Result<Measured>,
    ) {
        let row = Row {
            case,
            size,
            program,
            measured,
        };
        if program == "quorate" || row.measured.is_err() {
            for problem in row.problems(self.is_smoke) {
                eprintln!("  {program}: {problem}");
            }
        }
        self.rows.push(row);
    }

    /// The number of failed rows. Results of etcd never fail.
    pub(crate) fn failures(&self) -> usize {
        let ours = self.rows.iter().filter(|row| row.program == "quorate");
        ours.filter(|row| !row.problems(self.is_smoke).is_empty())
            .count()
    }

    pub(crate) fn print(&self, as_json: bool) -> anyhow::Result<()> {
        if as_json {
            let rows: Vec<Value> = self.rows.iter().map(|row| self.json(row)).collect();
            let failures = self.failures();
            let all = json!({
                "rows": rows,
                "failures": failures,
                "ok": failures == 0,
                "stolen_percent": self.stolen(),
            });
            println!("{}", serde_json::to_string_pretty(&all)?);
        } else {
            self.print_table();
        }
        Ok(())
    }

    /// Processor time that the host withheld during the measurement, in percent.
    fn stolen(&self) -> Option<f64> {
        Some(ProcessorTime::now()?.stolen_since(self.begun?))
    }

    fn json(&self, row: &Row) -> Value {
        let problems = row.problems(self.is_smoke);
        let mut all = json!({
            "case": row.case.name,
            "servers": row.size,
            "program": row.program,
            "ok": problems.is_empty(),
            "problems": problems,
        });
        if let Ok(measured) = &row.measured {
            all["silence"] = Spread::json(measured.silence());
            all["before"] = Spread::json(measured.calm());
            all["heal"] = Spread::json(measured.heal());
            all["bound_ms"] = row
                .bound(measured)
                .map_or(Value::Null, |b| json!(millis(b)));
            all["predicted_ms"] = measured
                .prediction()
                .map_or(Value::Null, |of| json!(millis(of)));
            all["detection_timeout_ms"] = json!(millis(measured.detection()));
            all["elections"] = json!(measured.sum(|run| run.elections));
            all["elections_on_heal"] = json!(measured.sum(|run| run.elections_on_heal));
            all["runs"] = json!(measured.runs.len());
            all["first_rounds"] = json!(measured.first_rounds());
            all["written"] = json!(measured.written);
            all["lost"] = json!(measured.lost);
            all["notes"] = json!(measured.notes);
            let silences = measured.runs.iter().map(|run| millis(run.silence.length));
            all["silences_ms"] = silences.collect();
        }
        all
    }

    fn print_table(&self) {
        println!(
            "Milliseconds, median / max of all runs. `writes`: longest time without an acknowledged write. `heal`: until every server accepted writes again."
        );
        let all = self.rows.iter().filter(|row| row.program == "quorate");
        let runs = all
            .filter_map(|row| row.measured.as_ref().ok())
            .flat_map(|measured| &measured.runs);
        let calm = Spread::of(runs.map(|run| (run.calm, false)));
        println!(
            "The longest time between two acknowledged writes in the second before a fault: {}.",
            Spread::shown(calm)
        );
        if let Some(stolen) = self.stolen().filter(|percent| *percent >= 0.1) {
            println!(
                "The host withheld {stolen:.1} % of the processors' time: servers and client stood still in that time."
            );
        }
        println!();
        println!(
            "| case | servers | runs | writes: quorate | writes: etcd | bound | heal: quorate | heal: etcd | terms: quorate, etcd | |"
        );
        println!("|---|---|---|---|---|---|---|---|---|---|");
        for row in self.rows.iter().filter(|row| row.program == "quorate") {
            let peer = self.rows.iter().find(|other| {
                other.program == "etcd"
                    && other.case.name == row.case.name
                    && other.size == row.size
            });
            let of = |row: Option<&Row>, show: &dyn Fn(&Measured) -> String| match row {
                None => "-".to_owned(),
                Some(row) => row
                    .measured
                    .as_ref()
                    .map_or_else(|_| "failed".to_owned(), show),
            };
            let silence = |measured: &Measured| Spread::shown(measured.silence());
            let heal = |measured: &Measured| Spread::shown(measured.heal());
            let terms = |measured: &Measured| {
                let (during, after) = (
                    measured.sum(|run| run.elections),
                    measured.sum(|run| run.elections_on_heal),
                );
                match measured.heal() {
                    Some(_) => format!("{during} + {after}"),
                    None => during.to_string(),
                }
            };
            let bound = |measured: &Measured| match row.case.bound {
                Bound::NoElection => "no election".to_owned(),
                Bound::Told => "-".to_owned(),
                _ => row.bound(measured).map_or_else(|| "-".to_owned(), ms),
            };
            let problems = row.problems(self.is_smoke);
            let verdict = if problems.is_empty() { "pass" } else { "FAIL" };
            println!(
                "| {} | {} | {} | {} | {} | {} | {} | {} | {}, {} | {verdict} |",
                row.case.name,
                row.size,
                of(Some(row), &|measured| measured.runs.len().to_string()),
                of(Some(row), &silence),
                of(peer, &silence),
                of(Some(row), &bound),
                of(Some(row), &heal),
                of(peer, &heal),
                of(Some(row), &terms),
                of(peer, &terms),
            );
        }
        println!();
        for row in &self.rows {
            // The table already shows where etcd exceeds our bounds.
            let is_told = row.program == "quorate" || row.measured.is_err();
            for problem in row.problems(self.is_smoke).iter().filter(|_| is_told) {
                println!(
                    "- {} {}, {}: {problem}",
                    row.case.name, row.size, row.program
                );
            }
            if let Ok(measured) = &row.measured {
                for note in &measured.notes {
                    println!("- {} {}, {}: {note}", row.case.name, row.size, row.program);
                }
            }
        }
        let written: usize = self
            .rows
            .iter()
            .filter_map(|row| Some(row.measured.as_ref().ok()?.written))
            .sum();
        let lost: usize = self
            .rows
            .iter()
            .filter_map(|row| Some(row.measured.as_ref().ok()?.lost))
            .sum();
        println!("- {written} acknowledged writes were read back, {lost} of them were missing");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_of_an_even_number_lies_between_the_middle_two() {
        let ms = Duration::from_millis;
        let lengths = [40, 10, 20, 30].map(|length| (ms(length), length == 40));
        let spread = Spread::of(lengths.into_iter()).unwrap();
        assert_eq!((spread.median, spread.max), (ms(25), ms(40)));
        assert!(spread.is_open);
        assert_eq!(Spread::of(std::iter::empty()), None);
    }
}
