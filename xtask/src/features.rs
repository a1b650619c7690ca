//! Checks that `cargo test --workspace` can reuse what `cargo run` has built.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// Each package that a selection builds, with its features.
fn built(root: &Path, selection: &[&str]) -> anyhow::Result<BTreeSet<String>> {
    let output = Command::new("cargo")
        .current_dir(root)
        .args(["tree", "--locked", "--prefix=none", "--format={p} {f}"])
        .args(selection)
        .output()?;
    anyhow::ensure!(
        output.status.success(),
        "cargo tree: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?
        .lines()
        .map(|it| it.trim_end_matches(" (*)").to_owned())
        .collect())
}

pub(crate) fn problems(root: &Path) -> anyhow::Result<Vec<String>> {
    let program = built(root, &["--package=quorate", "--edges=no-dev"])?;
    let tests = built(root, &["--workspace"])?;
    let problem = |it| {
        format!(
            "the tests build `{it}` with more features: add those to `shared-build` in crates/cli/Cargo.toml"
        )
    };
    Ok(program.difference(&tests).map(problem).collect())
}
