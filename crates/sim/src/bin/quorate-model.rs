//! `quorate-model`: explores the models exhaustively, and prints sizes and violations.

use std::process::ExitCode;

use clap::Parser;
use quorate_sim::model::explorer::Report;
use quorate_sim::model::{self, Wanted};

/// Runs the selected sizes of a model.
type Suite = fn(&Wanted) -> Vec<Report>;

/// The models by name.
const SUITES: &[(&str, Suite)] = &[
    ("coord", model::coord::sizes::run),
    ("consensus", model::consensus::sizes::run),
    ("sets", model::sets::run),
    ("links", model::links::run),
    ("recovery", model::recovery::run),
];

/// Explores all states of small models: of the state machine (coord), of the cluster's elections
/// (consensus), of the rules of replica sets (sets), and of managed databases (links, recovery).
///
/// Exits with 1 if an invariant is violated, and prints the shortest trace that leads to it.
#[derive(Parser)]
struct Options {
    /// The model to run.
    #[arg(default_value = "all", value_parser = ["coord", "consensus", "sets", "links", "recovery", "all"])]
    model: String,
    /// Include bigger sizes, which need minutes and gigabytes of memory.
    #[arg(long)]
    deep: bool,
    /// Run only the sizes whose name contains TEXT.
    #[arg(long, value_name = "TEXT")]
    size: Option<String>,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let sizes = Wanted {
        is_deep: options.deep,
        only: options.size,
    };
    let mut reports = Vec::new();
    for (name, run) in SUITES {
        if options.model == "all" || options.model == *name {
            reports.extend(run(&sizes));
        }
    }
    if reports.is_empty() {
        eprintln!("quorate-model: no size has such a name");
        return ExitCode::from(2);
    }
    print!("{}", model::table(&reports));
    let mut is_clean = true;
    for report in &reports {
        if let Some(violation) = &report.violation {
            is_clean = false;
            println!("\nVIOLATED in {}: {violation}", report.name);
        }
    }
    if is_clean {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
