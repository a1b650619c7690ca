//! The options of `cargo xtask nettest`.

use std::path::PathBuf;
use std::time::Duration;

use super::case::{self, Case};
use super::program::Program;
use crate::programs;

/// Runs servers in network namespaces, injects faults, and measures how long writes stop.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    /// Runs only these cases (default: all).
    #[arg(long, value_name = "A,B", value_delimiter = ',', value_parser = case::named)]
    cases: Vec<&'static Case>,
    /// Size of the clusters (default: each case's own sizes).
    #[arg(long, value_name = "3|5", value_parser = servers)]
    pub(crate) servers: Option<usize>,
    /// How often to inject each fault (default: 20 for crashes, 5 for cuts).
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    runs: Option<u32>,
    /// Duration of the cases that watch for unneeded elections, in minutes.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// Adds this many writers, each of which writes again as soon as it has an answer.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) writers: usize,
    /// Whether to measure etcd too (default: if it is installed).
    #[arg(long, value_enum)]
    peer: Option<Peer>,
    /// Prints JSON instead of the table.
    #[arg(long)]
    pub(crate) json: bool,
    /// Runs a short set with generous bounds, without etcd.
    #[arg(long)]
    pub(crate) smoke: bool,
    /// Keeps the servers' logs and prints where they are.
    #[arg(long)]
    pub(crate) keep_logs: bool,
    /// The quorate program (default: makes a release build).
    #[arg(long, value_name = "PATH")]
    quorate: Option<PathBuf>,
    /// The etcd program (default: the one in PATH).
    #[arg(long, value_name = "PATH")]
    etcd: Option<PathBuf>,
    /// Folder for the servers' data (default: the system's temporary folder).
    #[arg(long, value_name = "FOLDER")]
    pub(crate) data: Option<PathBuf>,
    /// Succeeds with a warning if network namespaces cannot be created.
    #[arg(long)]
    pub(crate) skip_unsupported: bool,
    /// Lists the cases and their bounds.
    #[arg(long)]
    pub(crate) list: bool,
    /// Set for the copy of this program that runs inside the namespaces.
    #[arg(long, hide = true)]
    pub(crate) inside: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Peer {
    Etcd,
    None,
}

fn servers(text: &str) -> Result<usize, &'static str> {
    match text {
        "3" => Ok(3),
        "5" => Ok(5),
        _ => Err("only 3 or 5"),
    }
}

impl Options {
    pub(crate) fn cases(&self) -> Vec<&'static Case> {
        if !self.cases.is_empty() {
            return self.cases.clone();
        }
        let wanted = |case: &&Case| !self.smoke || case.in_smoke;
        case::CASES.iter().filter(wanted).collect()
    }

    pub(crate) fn runs(&self, case: &Case) -> usize {
        if case.is_watched() {
            return 1;
        }
        let usual = if self.smoke { 2 } else { case.runs };
        self.runs.map_or(usual, |runs| runs as usize)
    }

    /// How long to watch for unneeded elections.
    pub(crate) fn watched(&self) -> Duration {
        Duration::from_secs(60 * self.minutes)
    }

    /// The etcd to compare with, if any.
    pub(crate) fn peer(&self) -> anyhow::Result<Option<Program>> {
        if self.peer == Some(Peer::None) || (self.smoke && self.peer.is_none()) {
            return Ok(None);
        }
        match programs::etcd(self.etcd.as_deref()) {
            Ok((path, _)) => Ok(Some(Program::Etcd(path))),
            Err(why) if self.peer.is_none() && self.etcd.is_none() => {
                eprintln!("{why:#}");
                Ok(None)
            }
            Err(why) => Err(why),
        }
    }

    pub(crate) fn quorate(&self) -> anyhow::Result<PathBuf> {
        programs::quorate(self.quorate.as_deref(), "release")
    }
}

#[test]
fn words_set_what_is_measured() {
    use clap::Parser;
    let parse = |words: &[&str]| -> Result<Options, clap::Error> {
        let words = ["cargo xtask", "nettest"].iter().chain(words);
        match crate::Trial::try_parse_from(words)? {
            crate::Trial::Nettest(options) => Ok(options),
            _ => panic!("another trial"),
        }
    };
    let options = parse(&["--cases", "kill,chained", "--runs", "7", "--json"]).unwrap();
    let cases = options.cases();
    assert_eq!(cases.len(), 2);
    assert_eq!(options.runs(cases[1]), 7);
    assert!(options.json && !options.smoke);
    let smoke = parse(&["--smoke"]).unwrap();
    assert!(smoke.cases().len() < case::CASES.len());
    for wrong in [
        &["--cases", "kil"][..],
        &["--servers", "4"],
        &["--runs", "0"],
        &["--peer", "zk"],
        &["--runs"],
        &["--rums", "5"],
    ] {
        assert!(parse(wrong).is_err(), "{wrong:?}");
    }
}
