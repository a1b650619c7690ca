//! `cargo xtask`: checks of this repository, and long-running tests.
//!
//! [`arrows`], [`sources`] and similar modules check rules that rustc, clippy and cargo-deny cannot
//! express. They also run as tests, so `cargo test --workspace` finds violations.

mod arrows;
#[cfg(test)]
mod commands;
mod crashtest;
mod fuzz;
mod levels;
mod links;
mod manifest;
mod mutants;
mod package;
mod pages;
mod sources;
mod subsystems;
mod workspace;

use std::ffi::OsString;
use std::process::{Command, ExitCode};

use anyhow::{Context, bail};
use clap::Parser;

/// Checks this repository, and runs its long tests.
#[derive(Parser)]
#[command(name = "cargo xtask")]
enum Task {
    /// Checks formatting, lints, dependencies and repository rules; never writes.
    Verify,
    /// Checks only dependencies between crates and repository rules, in about a second.
    Check,
    /// Runs rustfmt and clippy's automatic fixes.
    Fix,
    Mutants(mutants::Options),
    Fuzz(fuzz::Options),
    Crashtest(crashtest::Options),
    /// Sends the same random operations to a real etcd and to Quorate, and compares the answers.
    #[command(disable_help_flag = true)]
    EtcdDiff(Trial),
    /// The same with a real ZooKeeper, which needs `java` and `mvn`.
    #[command(disable_help_flag = true)]
    ZookeeperDiff(Trial),
    /// Runs servers in network namespaces, injects faults, and measures how long writes stop.
    #[command(disable_help_flag = true)]
    Nettest(Trial),
    /// Restarts three servers in turn under load, beside etcd, and counts failed calls.
    #[command(disable_help_flag = true)]
    RollingRestart(Trial),
    /// Runs nodes in Rust, Go, Java and Python in the same groups through faults, or times them.
    #[command(disable_help_flag = true)]
    Sdks(Trial),
    /// Upgrades a cluster from the released program to this one and back, under load.
    #[command(disable_help_flag = true)]
    Upgrade(Trial),
    /// Lets three sessions contend in 200,000 groups on real servers, and ends two of them; takes
    /// minutes.
    ManyGroups,
    /// Runs 200 operations over six Redis servers while everything is killed and frozen; takes
    /// about twenty minutes.
    Operations,
    /// Builds the Debian package in target/debian.
    Package,
}

/// Arguments that are passed on to `quorate-trials`, including `--help`.
#[derive(clap::Args)]
struct Trial {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    words: Vec<OsString>,
}

fn main() -> ExitCode {
    match run(Task::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(task: Task) -> anyhow::Result<()> {
    match task {
        Task::Verify => verify(),
        Task::Check => check(),
        Task::Fix => fix(),
        Task::Mutants(options) => mutants::run(&options),
        Task::Fuzz(options) => fuzz::run(&options),
        Task::Crashtest(options) => crashtest::run(&options),
        Task::EtcdDiff(trial) => try_servers("etcd-diff", &trial),
        Task::ZookeeperDiff(trial) => try_servers("zookeeper-diff", &trial),
        Task::Nettest(trial) => try_servers("nettest", &trial),
        Task::RollingRestart(trial) => try_servers("rolling-restart", &trial),
        Task::Sdks(trial) => try_servers("sdks", &trial),
        Task::Upgrade(trial) => try_servers("upgrade", &trial),
        Task::ManyGroups => long_test("200_000_groups"),
        Task::Operations => long_test("200_operations"),
        Task::Package => package::run(),
    }
}

/// Builds and runs `quorate-trials`, which is separate because it takes longer to build than xtask.
fn try_servers(name: &str, trial: &Trial) -> anyhow::Result<()> {
    let status = Command::new("cargo")
        .args(["run", "--quiet", "--package", "quorate-trials", "--", name])
        .args(&trial.words)
        .status()
        .context("start `cargo run`")?;
    std::process::exit(status.code().unwrap_or(1));
}

fn verify() -> anyhow::Result<()> {
    cargo(&["fmt", "--all", "--check"])?;
    check()?;
    cargo(&[
        "clippy",
        "--workspace",
        "--all-targets",
        "--locked",
        "--",
        "-D",
        "warnings",
    ])?;
    if has_cargo_deny() {
        // Advisories are not checked; deny.toml says why.
        cargo(&[
            "deny",
            "--workspace",
            "check",
            "bans",
            "licenses",
            "sources",
        ])?;
    } else {
        eprintln!(
            "skipped: cargo-deny is not installed; `cargo install cargo-deny --locked` installs it"
        );
    }
    println!("verify: all checks passed");
    Ok(())
}

fn check() -> anyhow::Result<()> {
    let root = workspace::root();
    let problems: Vec<String> = [
        arrows::problems(&workspace::metadata(&root)?),
        subsystems::problems(&root)?,
        manifest::problems(&root)?,
        sources::problems(&root)?,
        levels::problems(&root)?,
        links::problems(&root)?,
        pages::problems(&root)?,
        mutants::problems(&root)?,
    ]
    .concat();
    if !problems.is_empty() {
        bail!(
            "{} rules of this repository are broken:\n  {}",
            problems.len(),
            problems.join("\n  ")
        );
    }
    println!("check: all repository rules hold");
    Ok(())
}

/// Runs a test that `cargo test` ignores, because it takes minutes.
fn long_test(name: &str) -> anyhow::Result<()> {
    cargo(&[
        "test",
        "--release",
        "--package",
        "quorate",
        "--test",
        "load",
        "--",
        "--ignored",
        "--nocapture",
        name,
    ])
}

fn fix() -> anyhow::Result<()> {
    cargo(&[
        "clippy",
        "--workspace",
        "--all-targets",
        "--fix",
        "--allow-dirty",
        "--allow-staged",
    ])?;
    cargo(&["fmt", "--all"])
}

fn has_cargo_deny() -> bool {
    Command::new("cargo")
        .args(["deny", "--version"])
        .output()
        .is_ok_and(|output| output.status.success())
}

fn cargo(arguments: &[&str]) -> anyhow::Result<()> {
    let command = format!("cargo {}", arguments.join(" "));
    println!("+ {command}");
    let status = Command::new("cargo")
        .args(arguments)
        .current_dir(workspace::root())
        .status()
        .with_context(|| format!("start `{command}`"))?;
    if !status.success() {
        bail!("`{command}` failed ({status})");
    }
    Ok(())
}

#[cfg(test)]
fn parsed(words: &str) -> Result<Task, clap::Error> {
    Task::try_parse_from(["cargo xtask"].into_iter().chain(words.split(' ')))
}

#[test]
fn trials_get_their_words_as_they_are() {
    let Ok(Task::Nettest(trial)) = parsed("nettest --cases kill --help") else {
        panic!("another task")
    };
    assert_eq!(trial.words, ["--cases", "kill", "--help"]);
    assert!(parsed("crashtest --rounds many").is_err());
}
