//! Which crate may use which, and which external crates the cores may use (ARCHITECTURE.md).
//!
//! Development dependencies are not checked, because they do not ship. But even the tests of a core
//! must run without an async runtime.

use serde_json::Value;

/// A crate's folder below `crates/` (the example `store` lies below `examples/`), and the folders
/// that it may use.
struct Row {
    folder: &'static str,
    uses: &'static [&'static str],
}

const fn row(folder: &'static str, uses: &'static [&'static str]) -> Row {
    Row { folder, uses }
}

/// All allowed dependencies. Every crate must be listed.
const TABLE: &[Row] = &[
    row("types", &[]),
    row("text", &["types"]),
    row("times", &[]),
    row("settings", &[]),
    row("heap", &[]),
    row("lifeline", &[]),
    row("keys", &["types"]),
    row("record", &["types", "text", "keys"]),
    row("consensus", &["types"]),
    row("coord", &["types", "text", "keys", "record"]),
    row("replica", &["types", "text", "keys", "consensus", "coord"]),
    row("storage", &["types", "record"]),
    // The peer protocol forwards calls, which `replica` defines
    // (docs/internals/storage.md#formats).
    row("codec", &["types", "consensus", "coord", "replica"]),
    row("zookeeper", &["types", "coord", "replica"]),
    row("wire", &["types", "keys", "record"]),
    row(
        "server",
        &[
            "types",
            "times",
            "text",
            "keys",
            "record",
            "consensus",
            "coord",
            "replica",
            "storage",
            "codec",
            "heap",
            "wire",
            "zookeeper",
        ],
    ),
    row("merge", &["types", "settings"]),
    row("client", &["types", "wire", "merge"]),
    row("failover", &["types"]),
    row("fence", &[]),
    row(
        "agent",
        &[
            "times", "settings", "wire", "merge", "client", "failover", "lifeline",
        ],
    ),
    row("store", &["client"]),
    row("kit", &[]),
    row("frontend", &["types", "text", "wire", "client", "server"]),
    row(
        "lab",
        &[
            "types",
            "times",
            "wire",
            "client",
            "agent",
            "fence",
            "store",
            "kit",
            "zookeeper",
            "frontend",
        ],
    ),
    // The SDK's API uses `types` and `wire`; `member plan` gets quorum shapes from `consensus`.
    row(
        "cli",
        &[
            "types",
            "times",
            "settings",
            "text",
            "record",
            "consensus",
            "wire",
            "client",
            "server",
            "agent",
            "failover",
            "fence",
            "heap",
            "frontend",
            "lab",
            "kit",
            "zookeeper",
        ],
    ),
    row(
        "sim",
        &[
            "types",
            "text",
            "keys",
            "record",
            "consensus",
            "coord",
            "replica",
            "storage",
            "codec",
            "wire",
            "client",
            "failover",
            "merge",
            "zookeeper",
        ],
    ),
];

/// The crates without I/O, clock, async and OS randomness.
pub(crate) const CORES: &[&str] = &["consensus", "coord", "replica", "failover"];

/// External crates that the cores and `types` may use.
const CORES_MAY_USE: &[&str] = &[
    "thiserror",
    "serde",
    "imbl",
    "litemap",
    "fastrand",
    "crc32c",
];

/// Crates that not even a core's tests may use.
const NEVER_IN_CORES: &[&str] = &[
    "tokio",
    "tokio-util",
    "tokio-stream",
    "rustix",
    "futures-util",
];

fn package_of(folder: &str) -> String {
    if folder == "cli" {
        "quorate".to_owned()
    } else {
        format!("quorate-{folder}")
    }
}

/// Dependencies that the rules above forbid, and crates without a row.
pub(crate) fn problems(metadata: &Value) -> Vec<String> {
    let packages = metadata["packages"]
        .as_array()
        .expect("cargo metadata lists packages");
    packages
        .iter()
        .filter(|package| {
            let name = package["name"].as_str().unwrap_or("");
            !["xtask", "quorate-trials"].contains(&name) && !name.ends_with("-unit-tests")
        })
        .flat_map(problems_of)
        .collect()
}

fn problems_of(package: &Value) -> Vec<String> {
    let name = package["name"].as_str().expect("a package has a name");
    let Some(row) = TABLE.iter().find(|row| package_of(row.folder) == name) else {
        return vec![format!(
            "package `{name}` has no row in xtask/src/arrows.rs: add one, with its reason"
        )];
    };
    let mut problems = Vec::new();
    let manifest = package["manifest_path"]
        .as_str()
        .expect("a package has a manifest");
    let above = if row.folder == "store" {
        "examples"
    } else {
        "crates"
    };
    if !manifest.ends_with(&format!("{above}/{}/Cargo.toml", row.folder)) {
        problems.push(format!(
            "package `{name}` lies in `{manifest}`, not in `{above}/{}`",
            row.folder
        ));
    }
    let is_core = CORES.contains(&row.folder) || row.folder == "types";
    for dependency in package["dependencies"]
        .as_array()
        .expect("a package lists its dependencies")
    {
        let used = dependency["name"]
            .as_str()
            .expect("a dependency has a name");
        let is_ours = dependency["path"].is_string();
        let is_dev = dependency["kind"] == "dev";
        if is_ours && !is_dev && !row.uses.iter().any(|folder| package_of(folder) == used) {
            problems.push(format!(
                "`{name}` may not use `{used}`: the table in xtask/src/arrows.rs does not allow it"
            ));
        }
        if is_core && !is_ours && !is_dev && !CORES_MAY_USE.contains(&used) {
            problems.push(format!(
                "`{name}` is a core and may not use `{used}`: only {CORES_MAY_USE:?}"
            ));
        }
        if is_core && NEVER_IN_CORES.contains(&used) {
            problems.push(format!(
                "`{name}` is a core and not even its tests may use `{used}`"
            ));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workspace;

    #[test]
    fn arrows_of_this_workspace_are_those_of_the_table() {
        let metadata = workspace::metadata(&workspace::root()).unwrap();
        assert_eq!(problems(&metadata), Vec::<String>::new());
    }

    #[test]
    fn rows_use_only_rows_above_them() {
        for (at, row) in TABLE.iter().enumerate() {
            for used in row.uses {
                let above = TABLE[..at].iter().any(|other| other.folder == *used);
                assert!(
                    above,
                    "`{}` uses `{used}`, which is not above it",
                    row.folder
                );
            }
        }
    }

    #[track_caller]
    fn check(name: &str, folder: &str, dependency: &Value, expected: &str) {
        let metadata = json!({"packages": [{
            "name": name,
            "manifest_path": format!("/w/crates/{folder}/Cargo.toml"),
            "dependencies": [dependency],
        }]});
        let found = problems(&metadata);
        if expected.is_empty() {
            assert_eq!(found, Vec::<String>::new());
        } else {
            assert_eq!(found.len(), 1, "{found:?}");
            assert!(found[0].contains(expected), "{found:?}");
        }
    }

    #[test]
    fn missing_arrow_is_found() {
        let dependency =
            json!({"name": "quorate-server", "path": "/w/crates/server", "kind": null});
        check(
            "quorate-coord",
            "coord",
            &dependency,
            "may not use `quorate-server`",
        );
    }

    #[test]
    fn dev_dependency_is_no_arrow() {
        let dependency = json!({"name": "quorate-coord", "path": "/w/crates/coord", "kind": "dev"});
        check("quorate-consensus", "consensus", &dependency, "");
    }

    #[test]
    fn runtime_in_a_core_is_found_even_in_its_tests() {
        check(
            "quorate-coord",
            "coord",
            &json!({"name": "bytes", "kind": null}),
            "is a core and may not use `bytes`",
        );
        check(
            "quorate-coord",
            "coord",
            &json!({"name": "tokio", "kind": "dev"}),
            "not even its tests",
        );
        check(
            "quorate-coord",
            "coord",
            &json!({"name": "serde", "kind": null}),
            "",
        );
    }

    #[test]
    fn unlisted_package_is_found() {
        check(
            "quorate-utils",
            "utils",
            &json!({"name": "serde", "kind": null}),
            "has no row",
        );
    }
}
