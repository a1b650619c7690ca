//! Runs `examples/node.rs`, kills and stops it, and checks what its nodes wrote.

use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::Signal;

use crate::harness::{Cluster, Process, eventually, quorate, run};

/// The example next to the program under test; built if necessary.
fn node() -> PathBuf {
    let debug = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let target = debug.parent().unwrap();
    let mut cargo = Command::new(env!("CARGO"));
    // `ring` watches these, so it and all that uses it would be compiled again.
    for (name, _) in std::env::vars()
        .filter(|(it, _)| it.starts_with("CARGO_PKG_") || it.starts_with("CARGO_MANIFEST_"))
    {
        cargo.env_remove(name);
    }
    let built = cargo
        // Same packages as `cargo test --workspace`. Another choice would compile the network
        // crates again.
        .args(["build", "--workspace", "--example", "node"])
        .arg("--target-dir")
        .arg(target)
        .status();
    assert!(built.unwrap().success());
    debug.join("examples/node")
}

#[test]
fn the_example_s_nodes_take_turns_and_none_writes_after_its_successor() {
    let mut cluster = Cluster::start();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(cluster.leader());
    let (program, directory) = (node(), tempfile::tempdir().unwrap());
    let endpoints: Vec<String> = (0..3).map(|n| cluster.endpoint(n)).collect();
    let start = |name: &str| {
        Process::spawn(
            Command::new(&program)
                .arg(name)
                .arg(directory.path())
                .args(["orders/1", "orders/2"])
                .env("QUORATE_ENDPOINTS", endpoints.join(",")),
        )
    };
    let lines = |group: &str| -> Vec<(u64, String)> {
        let text = std::fs::read_to_string(directory.path().join(group)).unwrap_or_default();
        let lines = text.lines().filter_map(|line| line.split_once(' '));
        lines
            .map(|(token, node)| (token.parse().unwrap(), node.to_owned()))
            .collect()
    };
    let writes = |name: &str, group: &str| {
        let after = lines(group).len();
        eventually("its writes", || {
            let lines = lines(group);
            (lines.len() > after && lines.last()?.1 == name).then_some(())
        });
    };
    let groups = ["orders-1", "orders-2"];
    let mut first = start("n1");
    groups.into_iter().for_each(|group| writes("n1", group));
    let mut second = start("n2");
    // It gets the first node's groups by handover only if it contends already.
    eventually("the second one's standing", || {
        let mut why = quorate();
        why.args(["--endpoints", &endpoints.join(","), "why", "orders/2"]);
        run(&mut why).ok().contains("n2").then_some(())
    });
    first.signal(Signal::TERM);
    assert_eq!(first.wait(), 0);
    groups.into_iter().for_each(|group| writes("n2", group));
    let third = start("n3");
    cluster.kill_server(0);
    second.signal(Signal::KILL);
    second.wait();
    groups.into_iter().for_each(|group| writes("n3", group));
    drop(third);
    for group in groups {
        let lines = lines(group);
        assert!(lines.is_sorted_by_key(|(token, _)| *token), "{lines:?}");
    }
}
