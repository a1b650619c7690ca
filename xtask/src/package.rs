//! `cargo xtask package`: builds the Debian package, with shell completions and man pages.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, bail};

use crate::workspace;

/// The build profile of programs that others run.
const PROFILE: &str = "dist";
/// The folder for generated files of the package; `crates/cli/Cargo.toml` lists them.
const PARTS: &str = "target/package";

pub(crate) fn run() -> anyhow::Result<()> {
    let root = workspace::root();
    let cargo = |words: &[&str]| {
        let mut command = Command::new("cargo");
        command.args(words).current_dir(&root);
        command
    };
    let has_tool = cargo(&["deb", "--version"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    if !has_tool.context("start cargo")?.success() {
        bail!("`cargo deb` is missing: cargo install cargo-deb --locked");
    }
    finish(&mut cargo(&[
        "build",
        "--profile",
        PROFILE,
        "--locked",
        "--package",
        "quorate",
        "--package",
        "quorate-fence",
    ]))?;
    let metadata = workspace::metadata(&root)?;
    let target = metadata["target_directory"]
        .as_str()
        .context("cargo names its target directory")?;
    write_parts(&Path::new(target).join(PROFILE).join("quorate"), &root)?;
    // Debug symbols get a package of their own, because they are six times as large as the program.
    finish(&mut cargo(&[
        "deb",
        "--no-build",
        "--profile",
        PROFILE,
        "--dbgsym",
        "--package",
        "quorate",
    ]))
}

fn write_parts(program: &Path, root: &Path) -> anyhow::Result<()> {
    let quorate = || Command::new(program);
    let parts = root.join(PARTS);
    std::fs::create_dir_all(&parts).context("make room for the package's parts")?;
    for shell in ["bash", "zsh", "fish"] {
        let script = quorate().args(["completion", shell]).output()?;
        if !script.status.success() {
            bail!("no completion for {shell}");
        }
        std::fs::write(parts.join(format!("quorate.{shell}")), script.stdout)?;
    }
    finish(quorate().arg("__man").arg(parts.join("man")))
}

fn finish(command: &mut Command) -> anyhow::Result<()> {
    let status = command.status().with_context(|| format!("{command:?}"))?;
    if !status.success() {
        bail!("{command:?} failed");
    }
    Ok(())
}
