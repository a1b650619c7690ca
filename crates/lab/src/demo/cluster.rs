//! Servers of the demo and of benchmarks: processes of this program.

use std::path::Path;

use anyhow::Context as _;
use quorate_agent::process;
use quorate_kit::{Layout, Servers};
use quorate_types::ReplicaId;

use crate::output;

pub(crate) const SERVERS: u64 = 3;

/// Running servers. Dropping it kills them.
pub(crate) struct Cluster(Servers);

fn position(id: ReplicaId) -> usize {
    usize::try_from(id.0 - 1).expect("a small number")
}

impl Cluster {
    /// Starts three.
    pub(crate) fn start(directory: &Path) -> anyhow::Result<Self> {
        Self::of(SERVERS, directory)
    }

    pub(crate) fn of(servers: u64, directory: &Path) -> anyhow::Result<Self> {
        let layout = Layout::on_loopback(directory, usize::try_from(servers)?)?;
        let mut cluster = Self(Servers::new(layout));
        (1..=servers).try_for_each(|id| cluster.start_one(ReplicaId(id)))?;
        Ok(cluster)
    }

    /// Starts a server that is not running.
    pub(crate) fn start_one(&mut self, id: ReplicaId) -> anyhow::Result<()> {
        let (at, mut command) = (position(id), process::dying_with_us());
        self.0.layout.add_quorate_arguments(at, &mut command);
        command.args(["--cluster-token", "demo", "--log-filter", "info"]);
        let started = self.0.start(at, &mut command);
        started.with_context(|| format!("start server s{id}"))
    }

    pub(crate) fn is_running(&self, id: ReplicaId) -> bool {
        self.0.running[position(id)].is_some()
    }

    /// Kills a server as `kill -9` does.
    pub(crate) fn kill(&mut self, id: ReplicaId) {
        self.0.running[position(id)] = None;
    }

    /// Describes a server that ended on its own, which is an error.
    pub(crate) fn ended(&mut self) -> Option<String> {
        let (server, status) = self.0.ended()?;
        Some(format!(
            "server {} ended on its own ({status})",
            server.name
        ))
    }

    pub(crate) fn endpoint(&self, id: ReplicaId) -> String {
        self.endpoints().swap_remove(position(id))
    }

    pub(super) fn announce_console(&self) {
        output::note(format!("console: {}/ui", self.endpoint(ReplicaId(1))));
    }

    /// For `--keep`: waits for a signal.
    pub(super) async fn keep_running(&self, signals: &mut crate::signals::StopSignals) {
        output::progress("the servers and nodes keep running until Ctrl-C:");
        output::progress(format!(
            "export QUORATE_ENDPOINTS={}",
            self.endpoints().join(",")
        ));
        self.announce_console();
        signals.next().await;
    }

    pub(crate) fn endpoints(&self) -> Vec<String> {
        self.0.layout.endpoints()
    }
}
