//! The options of `cargo xtask upgrade`, and how to find the two programs.

use std::path::PathBuf;
use std::process::Command;

use super::Programs;
use crate::programs;

/// The commit of the last release, 0.4.0.
const RELEASE: &str = "6513855";

/// Upgrades a cluster from the released program to this one and back, under load.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    /// The released program (default: built from git's history, below target/).
    #[arg(long, value_name = "PATH")]
    released: Option<PathBuf>,
    /// This program (default: makes a release build).
    #[arg(long, value_name = "PATH")]
    quorate: Option<PathBuf>,
    /// Keeps the servers' logs even on success, and prints where they are.
    #[arg(long)]
    pub(crate) keep_logs: bool,
}

impl Options {
    /// Builds the programs that are not given.
    pub(crate) fn programs(&self) -> anyhow::Result<Programs> {
        Ok(Programs {
            released: match &self.released {
                Some(path) => programs::quorate(Some(path), "release")?,
                None => build_released()?,
            },
            this: programs::quorate(self.quorate.as_deref(), "release")?,
        })
    }
}

/// Builds the released commit in a git worktree of its own.
fn build_released() -> anyhow::Result<PathBuf> {
    let root = programs::root();
    let tree = root.join("target/released").join(RELEASE);
    if !tree.join("Cargo.toml").exists() {
        let mut command = Command::new("git");
        command.args(["worktree", "add", "--force", "--detach"]);
        programs::run(command.arg(&tree).arg(RELEASE).current_dir(&root))?;
    }
    programs::build(&tree, &root.join("target/released/target"), "release")
}

#[test]
fn words_name_the_released_program() {
    let parse = |words: &str| match crate::parsed(&format!("upgrade {words}"))? {
        crate::Trial::Upgrade(options) => Ok::<_, clap::Error>(options),
        _ => panic!("another trial"),
    };
    let options = parse("--released /old --keep-logs").unwrap();
    assert_eq!(options.released, Some(PathBuf::from("/old")));
    assert!(options.keep_logs && options.quorate.is_none());
    for wrong in ["--released", "--relaesed /old"] {
        assert!(parse(wrong).is_err(), "{wrong}");
    }
}
