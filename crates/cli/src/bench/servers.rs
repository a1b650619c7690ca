//! The clusters that `bench compare` starts: three servers each, with data on disk.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use anyhow::Context as _;
use quorate_agent::process;

use quorate_types::ReplicaId;

use crate::commands::ports::free_ports;
use crate::demo::cluster::Cluster;

#[derive(Clone, Debug)]
pub(super) enum Program {
    /// This program.
    Quorate,
    /// An etcd at this path.
    Etcd(PathBuf),
}

impl std::fmt::Display for Program {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Quorate => f.write_str("quorate"),
            Self::Etcd(path) => path.display().fmt(f),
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
            Program::Etcd(path) => Etcd::start(path, directory).map(Self::Etcd),
        }
    }

    pub(super) fn endpoints(&self) -> Vec<String> {
        match self {
            Self::Quorate(cluster) => cluster.endpoints(),
            Self::Etcd(etcd) => etcd.endpoints.clone(),
        }
    }

    /// Kills the server with this position among the endpoints, as `kill -9` does.
    pub(super) fn kill(&mut self, at: usize) -> anyhow::Result<()> {
        match self {
            Self::Quorate(cluster) => cluster.kill(ReplicaId(at as u64 + 1)),
            Self::Etcd(etcd) => etcd.kill(at),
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
    directory: PathBuf,
    /// The URLs of each server for peers.
    peers: Vec<String>,
    endpoints: Vec<String>,
    children: Vec<Option<Child>>,
}

impl Etcd {
    fn start(program: &Path, directory: &Path) -> anyhow::Result<Self> {
        let ports = free_ports(6)?;
        let url = |port: &u16| format!("http://127.0.0.1:{port}");
        let mut servers = Self {
            program: program.to_owned(),
            directory: directory.to_owned(),
            peers: ports[3..].iter().map(url).collect(),
            endpoints: ports[..3].iter().map(url).collect(),
            children: vec![None, None, None],
        };
        for at in 0..3 {
            servers.start_one(at)?;
        }
        Ok(servers)
    }

    fn start_one(&mut self, at: usize) -> anyhow::Result<()> {
        let name = |at: usize| format!("s{}", at + 1);
        let members: Vec<String> = (0..)
            .zip(&self.peers)
            .map(|(at, url)| format!("{}={url}", name(at)))
            .collect();
        let (client, peer) = (&self.endpoints[at], &self.peers[at]);
        let log = File::options()
            .append(true)
            .create(true)
            .open(self.directory.join(format!("{}.log", name(at))))
            .context("open a log file")?;
        let mut command = process::dying_with_us();
        command.args(["__exec", "--"]).arg(&self.program);
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("ETCD_")) {
            command.env_remove(name);
        }
        let child = command
            .args(["--name", &name(at)])
            .arg("--data-dir")
            .arg(self.directory.join(name(at)))
            .args(["--listen-client-urls", client])
            .args(["--advertise-client-urls", client])
            .args(["--listen-peer-urls", peer])
            .args(["--initial-advertise-peer-urls", peer])
            .args(["--initial-cluster", &members.join(",")])
            .args(["--log-level", "error"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .with_context(|| format!("start {}", self.program.display()))?;
        self.children[at] = Some(child);
        Ok(())
    }

    fn kill(&mut self, at: usize) -> anyhow::Result<()> {
        if let Some(mut child) = self.children[at].take() {
            child.kill().context("kill a server")?;
            child.wait().context("wait for a killed server")?;
        }
        Ok(())
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for at in 0..self.children.len() {
            // Gone already: what was wanted.
            let _ = self.kill(at);
        }
    }
}
