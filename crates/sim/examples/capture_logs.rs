//! Writes the logs of simulated runs, as input for the recorder in `crates/codec/tests/replay/`.

use std::path::PathBuf;

use clap::Parser;
use quorate_sim::checkers::Violation;
use quorate_sim::run::run_seed;
use quorate_sim::{capture, databases, fleet, floods, scenarios, stores, teams, zookeeper};

/// Writes one file `WORLD-SEED.log` for each seed.
#[derive(Parser)]
struct Options {
    /// Where to write.
    folder: PathBuf,
    /// main, stores, fleet, teams, databases, floods, zookeeper, or the name of a scenario.
    world: String,
    /// The seeds to run.
    #[arg(required = true)]
    seeds: Vec<u64>,
}

fn run(world: &str, seed: u64) -> Option<Violation> {
    match world {
        "main" => run_seed(seed, None, false).violation,
        "stores" => stores::run(seed, false).1,
        "fleet" => fleet::run(seed, false).1,
        "teams" => teams::run(seed, false).1,
        "databases" => databases::run(seed, false).1,
        "floods" => floods::run(seed, false).1,
        "zookeeper" => zookeeper::run(seed, false).1,
        name => match scenarios::named(name)[..] {
            [scenario] => scenario.run_seed(seed, false).violation,
            _ => panic!("`{name}` is neither a world nor one scenario"),
        },
    }
}

fn main() -> std::io::Result<()> {
    let options = Options::parse();
    let world = &options.world;
    std::fs::create_dir_all(&options.folder)?;
    for seed in options.seeds {
        let log = capture::log_of(|| {
            if let Some(violation) = run(world, seed) {
                panic!("seed {seed} fails: {violation}");
            }
        });
        std::fs::write(options.folder.join(format!("{world}-{seed}.log")), log)?;
    }
    Ok(())
}
