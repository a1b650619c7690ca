//! Builds the scratch copy, and runs the detectors on it.

use std::io::Read;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, bail};
use serde_json::Value;

use super::list::Detector;
use super::switches;
use super::tree::Tree;

/// Time limit of a run, because a mutant may cause an endless loop.
const PATIENCE: Duration = Duration::from_secs(1_800);

/// The result of a run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Found {
    Nothing,
    Failure {
        /// The checker or test that failed.
        by: String,
        /// The simulator's seed.
        seed: Option<u64>,
        /// The failure's message.
        what: String,
    },
    /// The run exceeded [`PATIENCE`].
    Endless,
}

/// A result, or the compiler's errors.
pub(crate) type Built<T> = Result<T, String>;

/// Builds a detector from the copy, and returns its program.
pub(crate) fn build(tree: &Tree, detector: Detector) -> anyhow::Result<Built<PathBuf>> {
    // With the same packages selected, cargo picks the same features and compiles `coord` once.
    let arguments = match detector {
        Detector::Simulator => "build -p quorate-sim -p quorate-codec --bin quorate-sim",
        Detector::Model => "build -p quorate-sim -p quorate-codec --bin quorate-model",
        Detector::Storage => "test --no-run -p quorate-storage --lib",
        Detector::Replay => "build -p quorate-sim -p quorate-codec --test replay",
    };
    let output = Command::new("cargo")
        .args(arguments.split(' '))
        .args(["--quiet", "--profile=test"])
        .arg("--message-format=json-render-diagnostics")
        .current_dir(&tree.root)
        .env("CARGO_TARGET_DIR", &tree.target)
        // Few functions change between two builds. A CI script may have disabled this.
        .env("CARGO_INCREMENTAL", "1")
        // Mutants leave much code unused, and the warnings would hide an error.
        .env("RUSTFLAGS", "--allow=warnings")
        .output()
        .with_context(|| format!("start `cargo {arguments}`"))?;
    if !output.status.success() {
        return Ok(Err(String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    let messages = String::from_utf8_lossy(&output.stdout);
    let program = messages.lines().rev().find_map(|line| {
        let message: Value = serde_json::from_str(line).ok()?;
        message["executable"].as_str().map(PathBuf::from)
    });
    program
        .map(Ok)
        .with_context(|| format!("`cargo {arguments}` built no program"))
}

/// A detector's command as people would type it.
pub(crate) fn command_of(detector: Detector, args: &[String]) -> String {
    let program = match detector {
        Detector::Simulator => "quorate-sim",
        Detector::Model => "quorate-model",
        Detector::Storage => "cargo test -p quorate-storage --lib",
        Detector::Replay => "cargo test -p quorate-codec --test replay",
    };
    std::iter::once(program)
        .chain(args.iter().map(String::as_str))
        .collect::<Vec<_>>()
        .join(" ")
}

/// One run of a detector.
pub(crate) struct Run<'a> {
    pub(crate) detector: Detector,
    pub(crate) program: &'a Path,
    pub(crate) args: &'a [String],
    /// The number of the mutant to switch on.
    pub(crate) switch: Option<usize>,
    /// The simulator's seeds, and how many run at once.
    pub(crate) seeds: Range<u64>,
    pub(crate) jobs: usize,
}

impl Run<'_> {
    /// The named scenario that runs instead of seeds.
    fn scenario(&self) -> Option<&str> {
        let mut arguments = self.args.iter();
        arguments.find(|argument| *argument == "--scenario")?;
        arguments.next().map(String::as_str)
    }

    fn arguments(&self) -> Vec<String> {
        let mut arguments = self.args.to_vec();
        match self.detector {
            Detector::Simulator => {
                if self.scenario().is_none() {
                    arguments.push("--seeds".to_owned());
                    arguments.push(format!("{}..{}", self.seeds.start, self.seeds.end));
                }
                let jobs = self.jobs.to_string();
                let common = ["--failures-max", "1", "--json", "--jobs", &jobs];
                arguments.extend(common.map(str::to_owned));
            }
            Detector::Replay => arguments.push("released_results".to_owned()),
            Detector::Model | Detector::Storage => {}
        }
        arguments
    }

    /// The command for messages.
    pub(crate) fn shown(&self) -> String {
        command_of(self.detector, &self.arguments())
    }

    /// Runs until the first failure.
    pub(crate) fn first_failure(&self) -> anyhow::Result<Found> {
        let switch = self.switch.map(|number| number.to_string());
        let mut command = Command::new(self.program);
        command.args(self.arguments());
        command.env(switches::VARIABLE, switch.unwrap_or_default());
        let found = watch(&mut command, |printed| match self.detector {
            Detector::Simulator => first_failed_seed(printed).or_else(|| failed_scenario(printed)),
            Detector::Model => violated_invariant(printed),
            Detector::Storage => failed_test(printed),
            Detector::Replay => failed_replay(printed),
        })?;
        Ok(match (found, self.scenario()) {
            (Found::Failure { by, seed, what }, Some(name)) => Found::Failure {
                by: format!("{by} in {name}"),
                seed,
                what,
            },
            (found, _) => found,
        })
    }
}

/// Runs a detector for at most [`PATIENCE`], and parses its output.
fn watch(command: &mut Command, read: impl Fn(&str) -> Option<Found>) -> anyhow::Result<Found> {
    let program = command.get_program().to_string_lossy().into_owned();
    // The simulator reports panics as violations, so standard error would only repeat them.
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .with_context(|| format!("start `{program}`"))?;
    let mut stdout = child.stdout.take().expect("it is piped");
    let (send, received) = mpsc::channel();
    let reader = std::thread::spawn(move || {
        let mut text = String::new();
        // On invalid UTF-8 the exit status still tells the result.
        let _ = stdout.read_to_string(&mut text);
        let _ = send.send(text);
    });
    let printed = received.recv_timeout(PATIENCE).ok();
    if printed.is_none() {
        // It may have ended by itself.
        let _ = child.kill();
    }
    let status = child
        .wait()
        .with_context(|| format!("wait for `{program}`"))?;
    reader.join().expect("the reader does not panic");
    let Some(printed) = printed else {
        return Ok(Found::Endless);
    };
    match (read(&printed), status.code()) {
        (Some(found), _) => Ok(found),
        (None, Some(0)) => Ok(Found::Nothing),
        (None, Some(2)) => bail!("`{program}` rejected its arguments"),
        (None, _) => Ok(Found::Failure {
            by: "process".to_owned(),
            seed: None,
            what: format!("it died: {status}"),
        }),
    }
}

/// The failure with the lowest seed in the output of `quorate-sim --json`.
fn first_failed_seed(printed: &str) -> Option<Found> {
    let summary: Value = serde_json::from_str(printed).ok()?;
    let failures = summary["failures"].as_array()?;
    let first = failures
        .iter()
        .min_by_key(|failure| failure["seed"].as_u64())?;
    let text = |key: &str| first[key].as_str().unwrap_or_default().to_owned();
    Some(Found::Failure {
        by: text("checker"),
        seed: first["seed"].as_u64(),
        what: text("what"),
    })
}

/// Parses the first line `FAILED seed N: checker: what` of `quorate-sim --scenario`, or `FAILED:
/// what` if the scenario did not play out.
fn failed_scenario(printed: &str) -> Option<Found> {
    let line = printed
        .lines()
        .find_map(|line| line.strip_prefix("FAILED"))?;
    let Some((seed, failure)) = line
        .strip_prefix(" seed ")
        .and_then(|line| line.split_once(": "))
    else {
        return Some(Found::Failure {
            by: "story".to_owned(),
            seed: None,
            what: line.trim_start_matches(": ").to_owned(),
        });
    };
    let (by, what) = failure.split_once(": ").unwrap_or((failure, ""));
    Some(Found::Failure {
        by: by.to_owned(),
        seed: seed.parse().ok(),
        what: what.to_owned(),
    })
}

/// Parses the first line `VIOLATED in model: invariant: what` of `quorate-model`.
fn violated_invariant(printed: &str) -> Option<Found> {
    let line = printed
        .lines()
        .find_map(|line| line.strip_prefix("VIOLATED in "))?;
    Some(Found::Failure {
        by: line.split(": ").take(2).collect::<Vec<_>>().join(": "),
        seed: None,
        what: line.to_owned(),
    })
}

/// Parses the first line `test path::name ... FAILED`, or the first name in the list of failures,
/// which is all that a quiet test harness prints.
fn failed_test(printed: &str) -> Option<Found> {
    let told = printed
        .lines()
        .find_map(|line| line.strip_prefix("test ")?.strip_suffix(" ... FAILED"));
    let listed = || {
        printed.lines().find_map(|line| {
            line.strip_prefix("    ")
                .filter(|name| name.contains("::") && !name.contains(' '))
        })
    };
    let name = told.or_else(listed)?;
    Some(Found::Failure {
        by: name.rsplit("::").next().unwrap_or(name).to_owned(),
        seed: None,
        what: name.to_owned(),
    })
}

/// Parses the replay's line ``log NAME, step N: `PART` differs``, or the place of another panic.
fn failed_replay(printed: &str) -> Option<Found> {
    let differing = printed.lines().find_map(|line| {
        let (place, rest) = line.strip_prefix("log ")?.split_once(": `")?;
        Some((rest.split_once("` differs")?.0, place))
    });
    let panicked = || {
        Some((
            "assertion",
            printed.split_once("REPLAY_LOG=")?.1.lines().next()?,
        ))
    };
    let (by, what) = differing.or_else(panicked)?;
    Some(Found::Failure {
        by: by.to_owned(),
        seed: None,
        what: what.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_replay_names_the_part_and_the_place() {
        let failure = |by: &str, what: &str| Found::Failure {
            by: by.to_owned(),
            seed: None,
            what: what.to_owned(),
        };
        let hint = "to see the entry and all its results: REPLAY_LOG=main-3 REPLAY_STEP=7\n";
        let differs = format!("log main-3, step 7: `events` differs from the release\n{hint}");
        assert_eq!(
            failed_replay(&differs),
            Some(failure("events", "main-3, step 7"))
        );
        assert_eq!(
            failed_replay(hint),
            Some(failure("assertion", "main-3 REPLAY_STEP=7"))
        );
        assert_eq!(failed_replay("test result: ok. 1 passed"), None);
    }

    #[test]
    fn failures_are_read_from_what_detectors_print() {
        let printed = r#"{"failures":[{"seed":12,"checker":"logs_agree","what":"server 2"},{"seed":3,"checker":"tokens_rise","what":"g"}]}"#;
        let expected = Found::Failure {
            by: "tokens_rise".to_owned(),
            seed: Some(3),
            what: "g".to_owned(),
        };
        assert_eq!(first_failed_seed(printed), Some(expected));
        assert_eq!(first_failed_seed(r#"{"failures":[]}"#), None);
        let printed = "late-directive               late 36\nFAILED seed 7: logs_agree: server 2: it differs\n  guarantee: 1\n";
        let expected = Found::Failure {
            by: "logs_agree".to_owned(),
            seed: Some(7),
            what: "server 2: it differs".to_owned(),
        };
        assert_eq!(failed_scenario(printed), Some(expected));
        assert_eq!(
            failed_scenario("late-directive               late 36\n"),
            None
        );
        assert!(failed_test("running 2 tests\ntest log::tests::torn ... FAILED").is_some());
        assert!(failed_test("test log::tests::torn ... ok").is_none());
        assert!(
            failed_test("..F\n\nfailures:\n    log::tests::torn\n\ntest result: FAILED.").is_some()
        );
    }
}
