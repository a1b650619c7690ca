//! `cargo xtask` starts these tests with real servers: etcd or ZooKeeper beside ours, broken
//! networks, upgrades.
//!
//! A separate program, because it needs the network stack and everyday checks do not.

mod etcd_diff;
mod nettest;
mod programs;
mod rolling_restart;
mod sdks;
mod upgrade;
mod zookeeper_diff;

use std::process::ExitCode;

use clap::Parser;

/// Tests real servers.
#[derive(Parser)]
#[command(name = "cargo xtask", args_override_self = true)]
enum Trial {
    EtcdDiff(etcd_diff::Options),
    Nettest(nettest::Options),
    RollingRestart(rolling_restart::Options),
    Sdks(sdks::Options),
    Upgrade(upgrade::Options),
    ZookeeperDiff(zookeeper_diff::Options),
}

fn main() -> ExitCode {
    tracing_subscriber::fmt()
        .with_env_filter("quorate_client=warn,quorate_client::unreachable=off")
        .with_ansi(false)
        .with_writer(std::io::stderr)
        .init();
    let done = match Trial::parse() {
        Trial::EtcdDiff(options) => etcd_diff::run(&options),
        Trial::Nettest(options) => nettest::run(&options),
        Trial::RollingRestart(options) => rolling_restart::run(&options),
        Trial::Sdks(options) => sdks::run(&options),
        Trial::Upgrade(options) => upgrade::run(&options),
        Trial::ZookeeperDiff(options) => zookeeper_diff::run(&options),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
fn parsed(words: &str) -> Result<Trial, clap::Error> {
    Trial::try_parse_from(["cargo xtask"].into_iter().chain(words.split(' ')))
}
