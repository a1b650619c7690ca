//! Fills and reads the audit log.

use crate::support::{Cluster, Process, Said, eventually};

/// Contends for a group until it is killed.
pub(crate) fn node(cluster: &Cluster, name: &str, ttl: &str) -> Process {
    let mut contend = cluster.quorate(&["contend", "orders/1", "--create", "--name", name]);
    Process::spawn(contend.args(["--ttl", ttl, "--", "sleep", "60"]))
}

pub(crate) fn recorded(cluster: &Cluster) {
    cluster.run(&["audit", "on"]).ok();
    // The leader records the servers' keys a moment later.
    eventually("every server has a verifier", || {
        let told = cluster.run(&["audit", "status"]).ok();
        (told.matches("VERIFIER").count() == cluster.size()).then_some(())
    });
}

pub(crate) fn led_by(cluster: &Cluster, name: &str) {
    eventually("a node leads", || {
        let listed = cluster.run(&["group", "list", "orders/"]);
        (listed.code == 0 && listed.ok().contains(name)).then_some(())
    });
}

/// Asks one server.
pub(crate) fn ask(cluster: &Cluster, server: usize, arguments: &[&str]) -> Said {
    let endpoint = cluster.endpoint(server);
    cluster.run(&[arguments, &["--endpoints", &endpoint]].concat())
}

pub(crate) fn create_groups(cluster: &Cluster, prefix: &str, count: u32) {
    let names: Vec<String> = (0..count).map(|at| format!("{prefix}/{at}")).collect();
    for name in &names {
        cluster.run(&["group", "create", name]).ok();
    }
}
