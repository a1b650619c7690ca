//! The clusters that `bench compare` starts: three servers each, with data on disk.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_agent::process;
use quorate_kit::Layout;
use quorate_types::ReplicaId;

use crate::demo::cluster::Cluster;

#[derive(Clone, Debug)]
pub(super) enum Program {
    /// This program.
    Quorate,
    /// What `--with` names.
    Other(PathBuf),
}

impl std::fmt::Display for Program {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Quorate => f.write_str("quorate"),
            Self::Other(path) => path.display().fmt(f),
        }
    }
}

/// Running servers; dropping this kills them.
pub(super) enum Servers {
    Quorate(Cluster),
    Etcd(Etcd),
}

impl Servers {
    /// Starts three, with their data below `directory`.
    pub(super) fn start(program: &Program, directory: &Path) -> anyhow::Result<Self> {
        match program {
            Program::Quorate => Cluster::start(directory).map(Self::Quorate),
            Program::Other(path) => Etcd::start(path, directory).map(Self::Etcd),
        }
    }

    pub(super) fn endpoints(&self) -> Vec<String> {
        match self {
            Self::Quorate(cluster) => cluster.endpoints(),
            Self::Etcd(etcd) => etcd.servers.layout.endpoints(),
        }
    }

    /// Kills the server with this position among the endpoints, as `kill -9` does.
    pub(super) fn kill(&mut self, at: usize) {
        match self {
            Self::Quorate(cluster) => cluster.kill(ReplicaId(at as u64 + 1)),
            Self::Etcd(etcd) => etcd.servers.running[at] = None,
        }
    }

    /// Starts a server that was killed.
    pub(super) fn restart(&mut self, at: usize) -> anyhow::Result<()> {
        match self {
            Self::Quorate(cluster) => cluster.start_one(ReplicaId(at as u64 + 1)),
            Self::Etcd(etcd) => etcd.start_one(at),
        }
    }
}

/// Three etcd servers with their defaults.
pub(super) struct Etcd {
    program: PathBuf,
    servers: quorate_kit::Servers,
}

impl Etcd {
    fn start(program: &Path, directory: &Path) -> anyhow::Result<Self> {
        let mut etcd = Self {
            program: program.to_owned(),
            servers: quorate_kit::Servers::new(Layout::on_loopback(directory, 3)?),
        };
        (0..3).try_for_each(|at| etcd.start_one(at))?;
        Ok(etcd)
    }

    fn start_one(&mut self, at: usize) -> anyhow::Result<()> {
        let mut command = process::dying_with_us();
        command.args(["__exec", "--"]).arg(&self.program);
        self.servers.layout.add_etcd_arguments(at, &mut command);
        command.args(["--log-level", "error"]);
        let started = self.servers.start(at, &mut command);
        started.with_context(|| format!("start {}", self.program.display()))
    }
}
