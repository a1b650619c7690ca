//! `cargo xtask semver`: fails if the SDK breaks programs that were written for the last release.
//!
//! cargo-semver-checks does not follow re-exports into other crates. So it runs on each crate that
//! defines a part of the SDK, and this module compares the exported paths. Neither notices that a
//! field, parameter or constant changed its type.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, bail, ensure};
use serde_json::Value;

use crate::workspace;

/// The commit of the last release, 0.3.0.
const RELEASED: &str = "61c5b23";

/// The crates that define the SDK, each with the top-level items that the SDK exposes (`None`:
/// all). Their other items may change.
const SDK: &[(&str, Option<&[&str]>)] = &[
    ("client", None),
    ("types", None),
    (
        "wire",
        Some(&[
            "api",
            "etcd",
            "ClientIdentity",
            "ClientTls",
            "ProofError",
            "ProofKeys",
            "TenureProof",
        ]),
    ),
    ("record", Some(&["Hash", "Subject"])),
    ("keys", Some(&["MemberKey", "PublicKey", "Signature"])),
];

/// The flags with which cargo-semver-checks runs rustdoc. We run it ourselves, to use the lock file
/// and to compile dependencies once instead of once for each crate.
const RUSTDOC_FLAGS: &str = "-Zunstable-options --output-format=json --document-private-items \
                             --document-hidden-items --cap-lints=allow";

/// Compares the SDK's public items with those of the last release.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Prints SKIPPED instead of failing if the checkout lacks the release's commit.
    #[arg(long)]
    skip_without_history: bool,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let root = workspace::root();
    let scratch = tempfile::tempdir().context("create a temporary folder")?;
    let scratch = scratch.path();
    if !succeeds(
        Command::new("git")
            .args(["cat-file", "-e", RELEASED])
            .current_dir(&root),
    ) {
        let why = format!(
            "this checkout lacks commit {RELEASED}; use a full clone, or `git fetch --unshallow`"
        );
        ensure!(options.skip_without_history, why);
        println!("SKIPPED: the SDK was NOT compared with the last release: {why}");
        return Ok(());
    }
    ensure!(
        succeeds(Command::new("cargo").args(["semver-checks", "--version"])),
        "cargo-semver-checks is missing; `cargo install cargo-semver-checks --locked` installs it"
    );
    let archive = scratch.join("released.tar");
    run_command(
        Command::new("git")
            .args(["archive", RELEASED, "--output"])
            .arg(&archive)
            .current_dir(&root),
    )?;
    run_command(
        Command::new("tar")
            .arg("-xf")
            .arg(&archive)
            .current_dir(scratch),
    )?;

    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let target = root.join(target).join("semver");
    let (released, current) = (document(scratch, &target)?, document(&root, &target)?);
    let mut broken = Vec::new();
    for ((name, _), (released, current)) in SDK.iter().zip(released.iter().zip(&current)) {
        println!("+ quorate-{name}");
        if !is_compatible(released, current, scratch)? {
            broken.push(*name);
        }
    }
    ensure!(
        broken.is_empty(),
        "the comparison with {RELEASED} failed for {}: keep released items as they are, and add new ones",
        broken.join(", ")
    );
    println!("semver: no incompatible change since {RELEASED} was found");
    Ok(())
}

/// Returns rustdoc's JSON for each row of [`SDK`].
fn document(tree: &Path, target: &Path) -> anyhow::Result<Vec<Value>> {
    let cargo = |words: &[&str]| {
        let mut cargo = Command::new("cargo");
        cargo
            .args(words)
            .args(["--quiet", "--locked"])
            .current_dir(tree)
            .env("CARGO_TARGET_DIR", target)
            .env("RUSTC_BOOTSTRAP", "1")
            .env("RUSTDOCFLAGS", RUSTDOC_FLAGS);
        cargo.args(
            SDK.iter()
                .map(|(name, _)| format!("--package=quorate-{name}")),
        );
        run_command(&mut cargo)
    };
    // Both trees share the target folder, where cargo could take one's output for the other's.
    cargo(&["clean"])?;
    cargo(&["doc", "--lib", "--no-deps"])?;
    let mut crates = Vec::new();
    for (name, exposed) in SDK {
        let path = target.join(format!("doc/quorate_{name}.json"));
        let mut docs = serde_json::from_str(&workspace::read(&path)?)
            .with_context(|| format!("parse `{}`", path.display()))?;
        if let Some(exposed) = exposed {
            keep_only(&mut docs, exposed)?;
        }
        crates.push(docs);
    }
    Ok(crates)
}

/// The public items and re-exports of a module, with their names.
fn public_items<'a>(docs: &'a Value, module: &Value) -> Vec<(&'a str, &'a Value)> {
    let item = |id: &Value| &docs["index"][id.to_string()];
    let named = |item: &'a Value| {
        let name = item["name"]
            .as_str()
            .or(item["inner"]["use"]["name"].as_str())?;
        (item["visibility"] == "public").then_some((name, &item["id"]))
    };
    let ids = item(module)["inner"]["module"]["items"].as_array();
    ids.into_iter()
        .flatten()
        .map(item)
        .filter_map(named)
        .collect()
}

/// Removes all other items from the crate's top level.
fn keep_only(docs: &mut Value, names: &[&str]) -> anyhow::Result<()> {
    let items = public_items(docs, &docs["root"]);
    let mut kept = Vec::new();
    for name in names {
        let Some((_, id)) = items.iter().find(|(found, _)| found == name) else {
            bail!("`{name}` is part of the SDK, but its crate does not export it");
        };
        kept.push(Value::clone(id));
    }
    let root = docs["root"].to_string();
    docs["index"][root]["inner"]["module"]["items"] = kept.into();
    Ok(())
}

fn exported_paths(docs: &Value, module: &Value) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for (name, id) in public_items(docs, module) {
        paths.insert(name.to_owned());
        paths.extend(
            exported_paths(docs, id)
                .iter()
                .map(|rest| format!("{name}::{rest}")),
        );
    }
    paths
}

/// Compares two versions of a crate, and prints what is incompatible.
fn is_compatible(released: &Value, current: &Value, scratch: &Path) -> anyhow::Result<bool> {
    let [before, after] = [released, current].map(|docs| exported_paths(docs, &docs["root"]));
    ensure!(!before.is_empty(), "rustdoc's JSON has an unknown format");
    for path in before.difference(&after) {
        println!("`{path}` is no longer exported");
    }
    let mut check = Command::new("cargo");
    // By the version numbers alone, a step from 0.2 to 0.3 would permit everything.
    check.args(["semver-checks", "--release-type=minor"]);
    for (side, docs) in [("baseline", released), ("current", current)] {
        let path = scratch.join(format!("{side}.json"));
        fs::write(&path, docs.to_string())
            .with_context(|| format!("write `{}`", path.display()))?;
        check.arg(format!("--{side}-rustdoc")).arg(path);
    }
    let status = check.status().context("start `cargo semver-checks`")?;
    Ok(status.success() && before.is_subset(&after))
}

fn succeeds(command: &mut Command) -> bool {
    command.output().is_ok_and(|output| output.status.success())
}

fn run_command(command: &mut Command) -> anyhow::Result<()> {
    let status = command
        .status()
        .with_context(|| format!("start {command:?}"))?;
    ensure!(status.success(), "{command:?} failed ({status})");
    Ok(())
}
