//! `cargo xtask zookeeper-diff`: sends the same random requests to a real ZooKeeper and to Quorate,
//! and compares every frame that comes back, in order.
//!
//! [`generate`] draws the requests, [`play`] the life of their sessions. [`pair`] sends them to
//! both sides, [`mapping`] translates what may differ, and [`known`] lists intended differences.
//!
//! One session sends at a time, so that there is one right answer. The simulator checks races.

mod generate;
mod known;
mod link;
mod mapping;
mod pair;
mod play;
mod servers;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, bail};

use crate::programs;
use pair::{Difference, Pair};
use play::Player;
use servers::Program;

/// Sends the same random requests to a real ZooKeeper and to Quorate, and compares the answers.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    /// Number of random requests.
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    ops: usize,
    /// The same seed gives the same requests.
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
    /// Number of Quorate servers; sessions move between them.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=5))]
    servers: u8,
    /// ZooKeeper's jars, as Java's class path (default: `mvn` fetches those of 3.9.7).
    #[arg(long, value_name = "JARS")]
    class_path: Option<String>,
    /// The quorate program (default: built from this tree).
    #[arg(long, value_name = "PATH")]
    quorate: Option<PathBuf>,
    /// Stops at this many differences. Later ones may be consequences of the first.
    #[arg(long, value_name = "N", default_value_t = 1)]
    differences: usize,
    /// Checks that ZooKeeper equals itself, and that a planted difference is found.
    #[arg(long)]
    self_check: bool,
    /// Prints all requests, and the answers of both sides.
    #[arg(long)]
    trace: bool,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let class_path = match &options.class_path {
        Some(class_path) => class_path.clone(),
        None => quorate_kit::fetch_zookeeper(tempfile::tempdir()?.path())
            .context("fetch ZooKeeper: install Maven, or name its jars with --class-path")?,
    };
    let zookeeper = |reaps| Program::ZooKeeper {
        class_path: &class_path,
        reaps,
    };
    if options.self_check {
        return self_check(Pair::start([zookeeper(false); 2], options)?, options.seed);
    }
    let path = programs::quorate(options.quorate.as_deref(), "dev")?;
    let quorate = Program::Quorate(&path, options.servers.into());
    let began = Instant::now();

    let mut pair = Pair::start([zookeeper(false), quorate], options)?;
    Player::new(&mut pair, options.seed).play(options.ops)?;
    let report = pair.into_report();
    let mut pair = Pair::start([zookeeper(true), quorate], options)?;
    play::expiries(&mut pair)?;

    print!("{report}");
    let differences = report.differences + pair.into_report().differences;
    if differences > 0 {
        bail!("{differences} unintended difference(s)");
    }
    let seconds = began.elapsed().as_secs();
    println!("no unintended difference, {seconds} s");
    Ok(())
}

/// Compares ZooKeeper with itself, which must show a planted loss of watches and nothing else.
fn self_check(mut pair: Pair, seed: u64) -> anyhow::Result<()> {
    const OPS: usize = 3_000;
    let played = Player::new(&mut pair, seed).play(OPS);
    played.context("ZooKeeper differs from itself: the comparison is wrong")?;
    pair.plant_lost_watches();
    match Player::new(&mut pair, seed).play(OPS) {
        Ok(()) => bail!("the planted difference was not found in {OPS} requests"),
        Err(error) => {
            let difference = error.downcast::<Difference>()?;
            println!("the planted difference was found:\n{difference}");
            Ok(())
        }
    }
}
