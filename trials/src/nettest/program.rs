//! The server processes of one cluster, each in its own namespace.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};
use quorate_kit::{Layout, Servers, remove_variables};
use rustix::process::Signal;
use tempfile::TempDir;

use super::lab::{address, hub_address, space};

pub(crate) const CLIENT_PORT: u16 = 2379;
pub(crate) const PEER_PORT: u16 = 2380;

#[derive(Clone, Debug)]
pub(crate) enum Program {
    Quorate(PathBuf),
    Etcd(PathBuf),
}

impl Program {
    /// The name in reports.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Quorate(_) => "quorate",
            Self::Etcd(_) => "etcd",
        }
    }

    /// The path of `quorate`, if it is the program under test.
    pub(crate) fn quorate(&self) -> Option<&Path> {
        match self {
            Self::Quorate(path) => Some(path),
            Self::Etcd(_) => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape<'a> {
    pub(crate) size: usize,
    /// Servers reach each other through proxies in this process.
    pub(crate) through_proxies: bool,
    pub(crate) data: Option<&'a Path>,
}

pub(crate) struct Processes {
    program: Program,
    servers: Servers,
    folder: TempDir,
}

impl Processes {
    pub(crate) fn start(program: &Program, shape: Shape<'_>) -> anyhow::Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("quorate-nettest-");
        let folder = match shape.data {
            Some(data) => builder.tempdir_in(data),
            None => builder.tempdir(),
        };
        let folder = folder.context("make a folder for the servers' data")?;
        let addresses = (0..shape.size).map(address).map(|host| {
            (
                format!("{host}:{CLIENT_PORT}"),
                format!("{host}:{PEER_PORT}"),
            )
        });
        let mut layout = Layout::new(folder.path(), addresses);
        if shape.through_proxies {
            for (at, member) in layout.members.iter_mut().enumerate() {
                member.peer_advertised = format!("{}:{PEER_PORT}", hub_address(at));
            }
        }
        let mut processes = Self {
            program: program.clone(),
            servers: Servers::new(layout),
            folder,
        };
        for at in 0..shape.size {
            processes.start_one(at)?;
        }
        Ok(processes)
    }

    /// Starts a server that is not running.
    pub(crate) fn start_one(&mut self, at: usize) -> anyhow::Result<()> {
        let started = self.servers.start(at, &mut self.command(at));
        started.with_context(|| format!("start a server of {}", self.program.name()))
    }

    /// `ip netns exec` replaces itself with the server, so signals reach the server.
    fn command(&self, at: usize) -> Command {
        let (layout, mut command) = (&self.servers.layout, Command::new("ip"));
        command.args(["netns", "exec", &space(at)]);
        match &self.program {
            Program::Quorate(path) => {
                remove_variables(&mut command, "QUORATE_");
                layout.add_quorate_arguments(at, command.arg(path));
                command.arg("--insecure");
                if let Ok(filter) = std::env::var("NETTEST_LOG") {
                    command.args(["--log-filter", &filter]);
                }
            }
            Program::Etcd(path) => layout.add_etcd_arguments(at, command.arg(path)),
        }
        command
    }

    /// Kills a server (SIGKILL).
    pub(crate) fn kill(&mut self, at: usize) -> anyhow::Result<()> {
        let server = self.servers.running[at].take();
        server.map(drop).context("the server runs")
    }

    pub(crate) fn signal(&self, at: usize, signal: Signal) -> anyhow::Result<()> {
        let server = self.servers.running[at]
            .as_ref()
            .context("the server runs")?;
        server.signal(signal).context("signal a server")
    }

    /// Whether a server has ended after SIGTERM, so that it can be started again.
    pub(crate) fn has_ended(&mut self, at: usize) -> anyhow::Result<bool> {
        let running = &mut self.servers.running[at];
        if let Some(server) = running
            && server.try_wait().context("look at a server")?.is_some()
        {
            *running = None;
        }
        Ok(running.is_none())
    }

    /// Fails with the end of its log if a server has ended by itself.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        if let Some((server, status)) = self.servers.ended() {
            let log = std::fs::read_to_string(&server.log).unwrap_or_default();
            let from = log.char_indices().rev().nth(2_000).map_or(0, |(at, _)| at);
            bail!("server {} ended ({status}): {}", server.name, &log[from..]);
        }
        Ok(())
    }

    /// Kills all servers.
    pub(crate) fn end(&mut self) {
        self.servers.running.fill_with(|| None);
    }

    /// Keeps the folder with data and logs.
    pub(crate) fn keep(&mut self) -> &Path {
        self.folder.disable_cleanup(true);
        self.folder.path()
    }
}
