//! `quorate-sim`: runs seeds, and prints failures with their replay command, then a summary.

use std::process::ExitCode;
use std::sync::Mutex;

use quorate_sim::checkers::Violation;
use quorate_sim::options::Options;
use quorate_sim::run::{run, run_case};
use quorate_sim::scenarios;
use quorate_sim::shrink::shrink;
use quorate_sim::summary::replay;
use quorate_sim::trace::Trace;
use quorate_sim::{databases, fleet, floods, stores, teams, zookeeper};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let options = Options::read(std::env::args_os()).unwrap_or_else(|wrong| wrong.exit());
    match &options.scenario {
        Some(name) => run_scenarios(&options, name),
        None if options.stores => run_small(&options, "stores", stores::run, &stores::EXPECTED),
        None if options.fleet => run_small(&options, "fleet", fleet::run, &fleet::EXPECTED),
        None if options.teams => run_small(&options, "teams", teams::run, &teams::EXPECTED),
        None if options.floods => run_small(&options, "floods", floods::run, &floods::EXPECTED),
        None if options.databases => {
            run_small(&options, "databases", databases::run, &databases::EXPECTED)
        }
        None if options.zookeeper => {
            run_small(&options, "zookeeper", zookeeper::run, &zookeeper::EXPECTED)
        }
        None => run_seeds(&options),
    }
}

fn run_scenarios(options: &Options, name: &str) -> ExitCode {
    if name == "list" {
        for scenario in scenarios::ALL {
            println!(
                "{:<28} protocol.md, section {}",
                scenario.name, scenario.rule
            );
        }
        return ExitCode::SUCCESS;
    }
    let mut clean = true;
    for scenario in scenarios::named(name) {
        if options.traces() {
            // Print one seed.
            let ended = scenario.run_seed(options.seeds().start, true);
            clean &= ended.violation.is_none();
            continue;
        }
        let outcome = scenario.run(scenarios::SEEDS);
        let seen: Vec<String> = (scenario.shows)(&outcome.stats)
            .iter()
            .map(|(what, seen, _)| format!("{what} {seen}"))
            .collect();
        println!("{:<28} {}", scenario.name, seen.join(", "));
        if let Some((seed, violation)) = &outcome.failure {
            println!("FAILED seed {seed}: {violation}");
            println!(
                "  replay: cargo run --release -p quorate-sim -- --scenario {} --seed {seed} --trace",
                scenario.name
            );
        }
        for missing in &outcome.missing {
            println!("FAILED: {missing}");
        }
        clean &= outcome.failure.is_none() && outcome.missing.is_empty();
    }
    if clean {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Runs the seeds of a small world. `flag` selects it; `expected` must happen in it.
fn run_small(
    options: &Options,
    flag: &str,
    world: fn(u64, bool) -> (stores::Counts, Option<Violation>),
    expected: &[&'static str],
) -> ExitCode {
    let (seeds, jobs) = (options.seeds(), options.jobs());
    let found = Mutex::new((stores::Counts::new(), 0));
    let run = |job: usize| {
        for seed in seeds.clone().skip(job).step_by(jobs) {
            let (counts, violation) = world(seed, options.traces());
            let (sums, failures) = &mut *found.lock().expect("no holder of this lock panics");
            for (what, count) in counts {
                *sums.entry(what).or_default() += count;
            }
            if let Some(violation) = violation {
                *failures += 1;
                println!("FAILED seed {seed}: {violation}");
                println!(
                    "  replay: cargo run --release -p quorate-sim -- --{flag} --seed {seed} --trace"
                );
            }
            if *failures >= options.failures_max.get() {
                return;
            }
        }
    };
    std::thread::scope(|scope| (0..jobs).for_each(|job| drop(scope.spawn(move || run(job)))));
    let (sums, failures) = found.into_inner().expect("no holder of this lock panics");
    for (what, count) in &sums {
        println!("{count:>14}  {what}");
    }
    let is_long = seeds.clone().count() >= 100 && failures == 0;
    let idle = expected
        .iter()
        .find(|it| is_long && !sums.contains_key(*it));
    idle.iter().for_each(|what| println!("FAILED: no {what}"));
    println!("seeds {seeds:?}: {failures} failed");
    ExitCode::from(u8::from(failures > 0 || idle.is_some()))
}

fn run_seeds(options: &Options) -> ExitCode {
    if !options.json {
        match options.seeds().end - options.seeds().start {
            1 => println!("seed {}", options.seeds().start),
            count => println!(
                "seeds {}..{} ({count}), {} at once",
                options.seeds().start,
                options.seeds().end,
                options.jobs()
            ),
        }
    }
    // Open it early, to report an error before the run.
    if let Some(file) = &options.trace_file
        && let Err(error) = std::fs::File::create(file)
    {
        eprintln!("quorate-sim: cannot write {}: {error}", file.display());
        return ExitCode::from(2);
    }
    let trace = || match &options.trace_file {
        Some(file) => Trace::to_file(file).expect("the file was made just now"),
        None => Trace::from(options.traces()),
    };
    let summary = run(options, trace, |case, violation| {
        let text = format!(
            "FAILED seed {}: {violation}\n  replay: {}",
            case.seed,
            replay(case)
        );
        if options.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    });
    if options.shrink
        && let Some((seed, violation)) = summary.failures.first()
    {
        let case = options.case(*seed);
        let shrunk = shrink(&case, violation.clone(), |case| {
            run_case(case, false).violation
        });
        eprintln!(
            "shrunk in {} runs, still {}\nplan:\n{}  replay: {}",
            shrunk.runs,
            shrunk.violation,
            shrunk.plan(),
            replay(&shrunk.case)
        );
    }
    let idle = summary.idle(options);
    if options.json {
        println!("{}", summary.json(options));
    } else {
        for checker in &idle {
            println!("FAILED: {checker} found nothing to look at");
        }
        print!("{}", summary.text());
    }
    if summary.failures.is_empty() && idle.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
