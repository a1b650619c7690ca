//! The programs under test: those named by options, or else a build of this tree and the etcd in
//! `PATH`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};
use tempfile::TempDir;

/// The workspace's root.
pub(crate) fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.parent()
        .expect("trials lie in the workspace")
        .to_path_buf()
}

/// Our program: the named one, or a build with `profile` (`release` or `dev`).
pub(crate) fn quorate(named: Option<&Path>, profile: &str) -> anyhow::Result<PathBuf> {
    if let Some(path) = named {
        // Absolute, because servers start in other folders.
        return std::fs::canonicalize(path).with_context(|| format!("look for {}", path.display()));
    }
    build(&root(), &target()?, profile)
}

/// The target directory in which this program was built.
fn target() -> anyhow::Result<PathBuf> {
    let this = std::env::current_exe().context("find this program")?;
    let target = this.ancestors().nth(2).map(Path::to_owned);
    target.context("this program is not in a target directory")
}

/// A release build of an example of this tree.
pub(crate) fn example(package: &str, name: &str) -> anyhow::Result<PathBuf> {
    let (mut command, target) = (Command::new("cargo"), target()?);
    command
        .args(["build", "--locked", "--release"])
        .args(["--package", package, "--example", name])
        .env("CARGO_TARGET_DIR", &target)
        .current_dir(root());
    run(&mut command)?;
    Ok(target.join("release/examples").join(name))
}

/// Builds `quorate` from a source tree.
pub(crate) fn build(tree: &Path, target: &Path, profile: &str) -> anyhow::Result<PathBuf> {
    let mut command = Command::new("cargo");
    command
        .args(["build", "--locked", "--package", "quorate"])
        .args(["--profile", profile])
        .env("CARGO_TARGET_DIR", target)
        .current_dir(tree);
    run(&mut command)?;
    let folder = if profile == "dev" { "debug" } else { profile };
    Ok(target.join(folder).join("quorate"))
}

/// Runs a command, and fails if it does.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<()> {
    let status = command.status();
    let status = status.with_context(|| format!("start {command:?}"))?;
    if !status.success() {
        bail!("{command:?} failed ({status})");
    }
    Ok(())
}

/// The etcd program and its version.
pub(crate) fn etcd(named: Option<&Path>) -> anyhow::Result<(PathBuf, String)> {
    let path = named.unwrap_or(Path::new("etcd"));
    let output = Command::new(path).arg("--version").output();
    let output = output.with_context(|| {
        format!(
            "start {}: `apt-get install etcd-server` installs one, `--etcd PATH` names another",
            path.display()
        )
    })?;
    let text = String::from_utf8_lossy(&output.stdout);
    let Some(version) = text.strip_prefix("etcd Version: ") else {
        bail!(
            "{} is not etcd: `--version` printed {text:?}",
            path.display()
        );
    };
    let version = version.lines().next().unwrap_or_default().to_owned();
    Ok((path.to_path_buf(), version))
}

/// A folder in memory if possible, because waiting for disks would only slow a comparison.
pub(crate) fn scratch(prefix: &str) -> anyhow::Result<TempDir> {
    let memory = Path::new("/dev/shm");
    let mut builder = tempfile::Builder::new();
    builder.prefix(prefix);
    if memory.is_dir() {
        builder.tempdir_in(memory)
    } else {
        builder.tempdir()
    }
    .context("make a folder for the servers' data")
}
