//! Runs `examples/node.rs`, kills and stops it, and checks what its nodes wrote.

use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::Signal;

use crate::support::{Cluster, Process, eventually, quorate, run};

/// The example next to the program under test. `cargo test --workspace` builds it.
fn node() -> Option<PathBuf> {
    let path = Path::new(env!("CARGO_BIN_EXE_quorate")).with_file_name("examples/node");
    if !path.exists() {
        assert!(std::env::var_os("CI").is_none(), "the example is not built");
        eprintln!("SKIPPED: no example `node`; `cargo test --workspace` builds it");
        return None;
    }
    Some(path)
}

#[test]
fn the_example_s_nodes_take_turns_and_none_writes_after_its_successor() {
    let Some(program) = node() else { return };
    let mut cluster = Cluster::start();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(cluster.leader());
    let directory = tempfile::tempdir().unwrap();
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
