//! Starts and stops the servers to compare, on free ports, with data in memory if possible.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Context;
use quorate_kit::{Layout, quorate_at};
use tempfile::TempDir;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    Etcd {
        path: PathBuf,
        /// Version 3.7 or later: checks more permissions, and reports progress of watches less
        /// often.
        is_newer: bool,
    },
    /// Our program, and the number of servers.
    Quorate(PathBuf, usize),
}

impl Program {
    /// The name in reports.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Etcd { .. } => "etcd",
            Self::Quorate(..) => "quorate",
        }
    }

    /// Whether this is etcd 3.7 or later.
    pub(crate) fn is_newer(&self) -> bool {
        matches!(self, Self::Etcd { is_newer: true, .. })
    }

    fn command(&self, layout: &Layout, at: usize) -> Command {
        let mut command;
        match self {
            Self::Etcd { path, .. } => {
                command = Command::new(path);
                layout.add_etcd_arguments(at, &mut command);
                // Allows leases of one second: the minimum is 1.5 election timeouts, rounded up.
                command.args(["--heartbeat-interval", "50", "--election-timeout", "500"]);
                command.args(["--quota-backend-bytes", "8589934592"]);
                command.args(["--logger", "zap", "--log-level", "error"]);
            }
            Self::Quorate(path, _) => {
                command = quorate_at(path);
                layout.add_quorate_arguments(at, &mut command);
            }
        }
        // Hashing would take most of the time.
        command.args(["--bcrypt-cost", "4"]);
        command
    }
}

/// Servers that run until this value is dropped.
#[derive(Debug)]
pub(crate) struct Servers {
    servers: quorate_kit::Servers,
    pub(crate) endpoints: Vec<String>,
    _directory: TempDir,
}

impl Servers {
    /// Starts the servers, which may need a moment before they answer.
    pub(crate) fn start(program: &Program) -> anyhow::Result<Self> {
        let count = match program {
            Program::Etcd { .. } => 1,
            Program::Quorate(_, count) => *count,
        };
        let directory = crate::programs::scratch("etcd-diff-")?;
        let mut servers = quorate_kit::Servers::new(Layout::on_loopback(directory.path(), count)?);
        for at in 0..count {
            let mut command = program.command(&servers.layout, at);
            let started = servers.start(at, &mut command);
            started.with_context(|| format!("start {}", command.get_program().display()))?;
        }
        Ok(Self {
            endpoints: servers.layout.endpoints(),
            servers,
            _directory: directory,
        })
    }

    /// The exit status and last output of a server that has ended, if one has.
    pub(crate) fn last_words(&mut self) -> Option<String> {
        let (server, status) = self.servers.ended()?;
        let log = std::fs::read_to_string(&server.log).unwrap_or_default();
        let panic = log.find("panic").unwrap_or(log.len());
        let from = log.floor_char_boundary(panic.min(log.len().saturating_sub(2_000)));
        let said: String = log[from..].chars().take(3_000).collect();
        Some(format!("server {} ended ({status}): {said}", server.name))
    }
}
